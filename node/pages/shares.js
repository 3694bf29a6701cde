// Shows records to one office of another agency, and lists who looked at the records.

/* global hex, unhex, utf8 -- bytes.js */
/* global el, flat -- elements.js */
/* global sha256 -- keys.js */
/* global visitLinks -- links.js */
/* global back, go, goHome, sure, to, toHome -- navigation.js */
/* global newDigits -- opening.js */
/* global button, buttons, choices, chosen, facts, heading, paragraphs, question, row, section, soft -- parts.js */
/* global derived, drawDigits, encode -- protocol.js */
/* global kindsText, valueText -- record_page.js */
/* global agencyTitle -- records.js */
/* global recordOf, schoolOf, sendWish, slipText -- slips.js */
/* global hasFlag -- state.js */
/* global capital, daysAfter, dayText, hourText, language, n, numberText, t, titleOf, translated -- words.js */
/* exported isShowingForbidden, share, shareSummary, whoLooked, whoText */

const UNNAMED = n("a recipient chosen by the holder of another slip");

function isShowingForbidden({seen}) {
  return seen.records.some((record) => hasFlag(record, "restricted"));
}

function share(slip) {
  if (!isShowingForbidden(slip)) return shareStep(slip, []);
  return [
    heading(t("You have forbidden showing the records")),
    paragraphs(t("To share records, first undo your restriction on showing them.")),
    back()
  ];
}

// Asks one question a page. `said` has the answers so far.
function shareStep(slip, said) {
  const {agencies: recipients, purposes} = slip.seen.sharing;
  const named = (list, words) => words.map((word) => [word, titleOf(list, word)]);
  const steps = [
    () => [t("Who may see records?"), t("Recipient"), "radio", recipients.map((id) => [id, agencyTitle(id)])],
    () => [t("For what purpose?"), t("Purpose"), "radio", named("purpose", Object.keys(purposes))],
    () => [t("Which records?"), t("Kinds of record"), "checkbox", named("kind", purposes[said[1]])],
    () => [t("For how long?"), t("Until"), "radio", [30, 90, 365].map((days) => [days, t("{days} days", {days})])]
  ];
  const [title, legend, type, options] = steps[said.length]();
  const advice = paragraphs(
    t("Choose the office that asked you for the records. If you share nothing, nothing changes."),
    t(
      "Anyone with another slip for these records can see that you are sharing records, but not with whom. Nobody is told if you save a file."
    )
  );
  const list = choices(type, legend, options);
  const content = said.length ? list : [advice, list, slip.seen.shares.map((earlier) => earlierShare(slip, earlier))];
  const next = (form) => {
    const all = [...said, chosen(form)];
    const number = drawDigits(); // the same when the request is tried again
    go(() => (all.length < steps.length ? shareStep(slip, all) : confirmShare(slip, all, number)));
  };
  return question(title, content, t("Continue"), next, t("Share nothing"), toHome);
}

function recipientText({recipient, purpose}) {
  return recipient ? agencyTitle(recipient) + ", " + titleOf("purpose", purpose) : translated(UNNAMED);
}

// Describes a paused share, which is either this slip's own or from a paper form.
function shareSummary({fields}) {
  const recipient = fields.recipient ? recipientText(fields) : t("the recipient named on the paper form");
  return [
    el("b", {}, t("Shared with") + ": " + recipient),
    soft(kindsText(fields.kinds)),
    soft(t("Until {day}", {day: dayText(fields.valid_until)}))
  ];
}

function earlierShare(slip, {record, ended, keeping}) {
  const {fields} = recordOf(slip, hex(record));
  return facts([
    [t("Shared with"), recipientText(fields)],
    [t("Until"), dayText(ended || fields.valid_until)],
    [
      t("Staff who have not yet confirmed destroying their notes on the records"),
      keeping.map(([role]) => titleOf("role", role)).join("; ")
    ]
  ]);
}

// Returns the hash of the access number that the consent stores. The hash itself gives no access.
async function shareOf({ledger_id, agency}, number) {
  return hex(await sha256(await derived(number, utf8("pledger/share/v1\0"), unhex(ledger_id), utf8(agency))));
}

function confirmShare(slip, [[recipient], [purpose], kinds, [days]], number) {
  const until = daysAfter(slip.seen.today, days);
  const terms = [
    [t("Recipient"), agencyTitle(recipient)],
    [t("Purpose"), titleOf("purpose", purpose)],
    [t("Kinds of record"), kindsText(kinds)],
    [t("Until"), dayText(until)]
  ];
  const text = t("You will see who looks at the records and when. You can stop sharing on the first page at " +
    "any time.");
  return sure(slip, t("Share these records?"), terms, text, t("Share"), async () => {
    const details = {
      recipient,
      purpose,
      kinds: kinds.sort(),
      until,
      lang: language,
      share: await shareOf(slip.node.status, number)
    };
    details.text = hex(await sha256(encode([...terms, text])));
    await sendWish(slip, "allow", details);
    goHome(() => numberToTell(slip, number, recipient));
  });
}

// This number looks different from the family's own digits.
function numberToTell(slip, number, recipient) {
  const pairs = number.match(/../g);
  const halves = [el("span", {}, pairs.slice(0, 4).join("-") + "-"), " ", el("span", {}, pairs.slice(4).join("-"))];
  return [
    heading(t("Give the recipient this number")),
    el("p", {class: "tell"}, el("strong", {}, t("For {recipient}", {recipient: agencyTitle(recipient)})), halves),
    paragraphs(
      t("The recipient does not need the 16 digits from your slip. If anyone asks for those, " +
        "hang up."),
      t("Also tell the recipient that the records are kept by “{agency}”.", {
        agency: slip.seen.about.registered_by
      }),
      t("Write the number down now: it will not be shown again. Without it the recipient cannot see the records.")
    ),
    back()
  ];
}

// Who looked

function whoText({role, about}) {
  return flat([titleOf("role", role), about && (about.title || about.registered_by)]).join(", ") || translated(UNNAMED);
}

function whoLooked(slip) {
  const {looks, keys, key: own, visits} = slip.seen;
  const hourly = (hour) => t("during the hour from {hour}", {hour: hourText(hour)});
  const copied = t("to copy the organisation's own records to a staff computer that lacked them, such as a new one");
  const lookFacts = (access) => [
    el("h2", {}, capital(whoText(access))),
    facts([
      [t("When"), hourly(access.hour)],
      [t("What for"), access.is_copy ? copied : titleOf("purpose", access.purpose)],
      [t("What"), kindsText(access.kinds)],
      [t("Answer"), titleOf("outcome", access.outcome)],
      [t("Law"), valueText("act", access.act) || t("the family's consent")],
      [t("Number"), numberText(access.number)]
    ])
  ];
  const keyRow = (key) => {
    const title = slipText({number: key.slip}) + (key.slip === own.slip ? " (" + t("this one") + ")" : "");
    const state = [key.is_open ? t("opened") : t("not opened yet"), key.is_ended && t("cancelled by the organisation")];
    return row([
      el("b", {}, title),
      soft(flat([titleOf("holder", key.holder), titleOf("scope", key.scope), state]).join(", "))
    ]);
  };
  return [
    heading(t("Who looked")),
    soft(schoolOf(slip)),
    paragraphs(
      t("The organisation works with copies of its own records. This list does not show who looks at the copies."),
      looks.length
        ? t("To ask why someone looked, give the office the number shown below. The office has to answer.")
        : t("Nobody else has looked yet, not counting visitors to links and certificates."),
      t("Visits to your links and certificates are not listed here. They are counted separately:")
    ),
    buttons(button(t("Your links and certificates"), visitLinks)),
    looks
      .slice()
      .sort((one, other) => other.hour - one.hour)
      .map(lookFacts),
    section(t("Slips of the family"), keys.map(keyRow)),
    soft(t("Anybody who has one of these slips and its digits sees this page too.")),
    section(t("When this slip was used"), visits.map((hour) => row(hourly(hour))).reverse()),
    paragraphs(t("If you did not use the slip at these times, somebody has seen your 16 digits. Get new " +
      "digits.")),
    buttons(button(t("New digits"), to(newDigits, slip)))
  ];
}
