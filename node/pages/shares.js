// Shows records to one office of another agency.

/* global hex, unhex, utf8 -- bytes.js */
/* global restrictionNote -- decisions.js */
/* global el, flat -- elements.js */
/* global sha256 -- keys.js */
/* global back, done, go, goHome, sure, to, toHome, turnTo -- navigation.js */
/* global button, choices, chosen, facts, heading, paragraphs, question, row, soft -- parts.js */
/* global derived, drawDigits, encode -- protocol.js */
/* global ASKERS, kindsText, stateNote -- record_page.js */
/* global agencyTitle -- records.js */
/* global showChange -- refreshing.js */
/* global schoolOf, sendWish, slips, watching -- slips.js */
/* global hasFlag -- state.js */
/* global capital, daysAfter, dayText, language, n, t, titleOf, translated -- words.js */
/* exported isShowingForbidden, recipientText, share, shareRows, shareSummary, shareTitle, stoppedText, stopSharing,
   withStanding */

const UNNAMED = n("a recipient chosen by the holder of another slip");
const CHOSEN_BY = {other_parent: n("a recipient chosen by the other parent"), paper: n("the recipient named on the paper form")};

function isShowingForbidden({seen}) {
  return seen.records.some((record) => hasFlag(record, "restricted"));
}

function share(slip) {
  if (!isShowingForbidden(slip)) return shareStep(slip, []);
  return [heading(t("Showing the records is forbidden")), paragraphs(restrictionNote(slip)), back()];
}

// Asks one question a page. `said` has the answers so far.
function shareStep(slip, said) {
  const {agencies: recipients, purposes} = slip.seen.sharing;
  const named = (list, words) => words.map((word) => [word, titleOf(list, word)]);
  const steps = [
    () => [t("Who may see records?"), t("Recipient"), "radio", recipients.map((id) => [id, agencyTitle(id)])],
    () => [t("For what purpose?"), t("Purpose"), "radio", named("purpose", Object.keys(purposes))],
    () => [t("Which records?"), t("Kinds of record"), "checkbox", named("kind", purposes[said[1]])],
    () => [t("For how long?"), t("Length of time"), "radio", [30, 90, 365].map((days) => [days, t("{days} days", {days})])]
  ];
  const [title, legend, type, options] = steps[said.length]();
  const advice = paragraphs(
    t("Choose the office that asked you for the records. If you share nothing, nothing changes."),
    t(
      "Anyone with another slip for these records can see that you are sharing records, but not with whom. Nobody is told if you save a file."
    )
  );
  const list = choices(type, legend, options);
  const content = said.length ? list : [advice, list, slip.seen.shares.map(earlierShare)];
  const next = (form) => {
    const all = [...said, chosen(form)];
    const number = drawDigits(); // the same when the request is tried again
    return all.length < steps.length ? turnTo(() => shareStep(slip, all)) : go(() => confirmShare(slip, all, number), [slip]);
  };
  return question(title, content, t("Continue"), next, t("Share nothing"), toHome);
}

function recipientText({recipient, purpose, by}) {
  if (recipient) return agencyTitle(recipient) + ", " + titleOf("purpose", purpose);
  return translated(CHOSEN_BY[by] || UNNAMED);
}

// Says why a share or a link shows nothing for now; undefined if it works.
function stoppedText({state}) {
  return {restricted: t("Disabled while the restriction on showing the records applies"), paused: t("Paused")}[state];
}

// Marks the row of a share or a link with what the node has said of it.
function withStanding(element, decision, {state, turn = "", day, by = ""}) {
  Object.assign(element.dataset, {decision, state, turn, day, by});
  return element;
}

function shareTitle(share) {
  return t("Shared with") + ": " + recipientText(share);
}

function shareSummary(share) {
  return [
    el("b", {}, shareTitle(share)),
    soft(kindsText(share.kinds)),
    soft(t("Until {day}", {day: dayText(share.day)}))
  ];
}

// Returns the rows of the shares that have not ended, for the first page.
function shareRows(slip) {
  const shareRow = (share) => {
    const whose = flat([capital(translated(ASKERS[share.by])), slips.length > 1 && schoolOf(slip)]).join(" · ");
    const stop = share.actions.includes("undo") && button(t("Undo"), to(stopSharing, slip, share));
    const state = stoppedText(share) && stateNote(stoppedText(share));
    const content = [shareSummary(share), soft(whose), state, stop && el("p", {class: "buttons after"}, stop)];
    return withStanding(row(content), "share", share);
  };
  return slip.seen.shares.filter(({state}) => state !== "ended").map(shareRow);
}

function shareFacts(share) {
  return [
    [t("Shared with"), recipientText(share)],
    [t("Kinds of record"), kindsText(share.kinds)],
    [t("Until"), dayText(share.day)]
  ];
}

function stopSharing(slip, share) {
  if (share.state === "ended") return [heading(t("This sharing has already ended")), facts(shareFacts(share)), back()];
  const {version} = slip.seen;
  const holds = watching(slip, ({shares}) => shares);
  const pairs = [...shareFacts(share), [t("Asked for by"), translated(ASKERS[share.by])]];
  const effect = () => t("The recipient will no longer see the records.");
  const texts = [effect(), t("The access number will never work again.")];
  return sure(slip, t("Undo this request?"), pairs, texts, t("Undo"), async () => {
    await sendWish(slip, "withdraw", {record: share.record}, version, holds).catch((problem) => showChange(slip, problem));
    done(() => [t("The request is undone"), shareTitle(share) + ".", effect()]);
  });
}

function earlierShare(share) {
  const keeping = share.keeping.map(([role]) => titleOf("role", role)).join("; ");
  return facts([...shareFacts(share), [t("Staff who have not yet confirmed destroying their notes on the records"), keeping]]);
}

// Returns the hash of the access number that the consent stores. The hash itself gives no access.
async function shareOf({ledger_id, agency}, number) {
  return hex(await sha256(await derived(number, utf8("pledger/share/v1\0"), unhex(ledger_id), utf8(agency))));
}

function confirmShare(slip, [[recipient], [purpose], kinds, [days]], number) {
  if (isShowingForbidden(slip)) return share(slip);
  const {today, version} = slip.seen;
  const holds = watching(slip, (seen) => [seen.today, seen.decisions, seen.shares]);
  const until = daysAfter(today, days);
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
    await sendWish(slip, "allow", details, version, holds).catch((problem) => showChange(slip, problem));
    goHome(() => numberToTell(slip, number, recipient, until));
  });
}

// This number looks different from the family's own digits.
function numberToTell(slip, number, recipient, until) {
  const pairs = number.match(/../g);
  const halves = [el("span", {}, pairs.slice(0, 4).join("-") + "-"), " ", el("span", {}, pairs.slice(4).join("-"))];
  return [
    heading(t("Give the recipient this number")),
    el("p", {class: "tell"}, el("strong", {}, t("For {recipient}", {recipient: agencyTitle(recipient)})), halves),
    soft(t("Until {day}", {day: dayText(until)})),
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
