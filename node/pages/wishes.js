// Lets the family object, forbid, have records erased, and undo each of these wishes.

/* global WORDS -- page.py */
/* global hex -- bytes.js */
/* global el, flat -- elements.js */
/* global Wrong -- frame.js */
/* global done, go, sure, to, toHome -- navigation.js */
/* global unlessRefused -- nodes.js */
/* global choices, chosen, facts, field, grouped, heading, link, paragraphs, question, row, section, soft, typedIn,
   unique -- parts.js */
/* global isPaused -- paused.js */
/* global askerText, flagText, kindsText, lineOf, stateNote, stateNotes, statesOf, valueOfMark,
   wrongFieldText -- record_page.js */
/* global isAchievement, isMark, ownFields -- records.js */
/* global decides, loadRecords, recordOf, schoolOf, sendWish, slips -- slips.js */
/* global flagWord, hasFlag, isCurrent, may -- state.js */
/* global capital, daysAfter, dayText, has, n, t, titleOf, translated, yearText -- words.js */
/* exported agree, dispute, erasurePlan, hiddenBy, hideOrErase, undo, wishRows, wishText */

const REASONS = ["wrong_fact", "wrong_child", "outdated", "unlawful"];
const EVERYTHING = "everything";
const DAYS_TO_ERASE = 7;
// What can be undone, by a field that it has. The record that undoes it is of the same kind, without this field.
const UNDONE_BY_FIELD = {objection: "target", restriction: "scope", request: "kinds", consent: "purpose"};

// Objections

// Returns the other values that a mark could have, where there are only a few.
function otherMarks({fields: {scale, value}}) {
  const all = {ru5: ["2", "3", "4", "5"], pass_fail: ["pass", "fail"]};
  return has(all, scale) ? all[scale].filter((other) => other !== value) : [];
}

// An objection has no free text. It names the right mark, or the field of an achievement that is wrong.
function dispute(slip, record) {
  const {fields} = record;
  const marks = isMark(record) ? otherMarks(record) : [];
  const shared = Object.keys(WORDS.titles.wrong_field);
  const wrongFields = isAchievement(record)
    ? [...shared.filter((name) => has(fields, name) || name === "result"), ...ownFields(record)]
    : [];
  const answers = [
    ...marks.map((right) => [
      t("should be {value}", {value: valueOfMark(right, fields.scale)}),
      {reason: "wrong_fact", right}
    ]),
    ...wrongFields.map((name) => [
      t("wrong: {field}", {field: wrongFieldText(name)}),
      {reason: "wrong_fact", wrong_field: name}
    ]),
    ...REASONS.map((reason) => [titleOf("reason_code", reason), {reason}])
  ];
  const content = [
    facts([[t("What"), lineOf(record)]]),
    paragraphs(
      t(
        "The office will see your objection, and will correct the record or reply here. Until you undo the objection, no other agency can see this record."
      )
    ),
    choices(
      "radio",
      t("Reason"),
      answers.map(([text], at) => [at, text])
    ),
    isMark(record) &&
      !marks.length &&
      field("right", t("The correct value, if you know it"), "", {type: "text", maxlength: 24})
  ];
  const send = async (form) => {
    const details = Object.assign({record: record.record}, answers[chosen(form)[0]][1]);
    const input = form.querySelector("[name=right]");
    if (input && input.value.trim() && details.reason === "wrong_fact") details.right = typedIn(input).trim();
    await sendWish(slip, "dispute", details).catch((problem) => {
      throw details.right && problem.code === "node.unreadable"
        ? new Wrong(t("The organisation's scale has no such mark."), input)
        : problem;
    });
    done(() => [
      t("The record is marked as disputed"),
      t("The office's answer will appear on the first page. You can also undo your request there.")
    ]);
  };
  return question(
    t("What is wrong with this record?"),
    content,
    t("Report the mistake"),
    send,
    t("Leave it as it is"),
    toHome
  );
}

// Bans and erasures

// After a restore the node accepts restrictions but no erasures, until the school has resent its requests.
function hideOrErase(slip) {
  const rows = [
    row(t("Show nothing outside the organisation, or record less"), to(restrict, slip)),
    !slip.seen.waits && row(t("Have records erased"), to(erase, slip))
  ];
  return [heading(t("Hide or erase records")), soft(schoolOf(slip)), section("", rows)];
}

function restrict(slip) {
  const scopes = {
    showing: n("Do not show the records to anyone outside the organisation"),
    recording: n("Record only what the law requires")
  };
  const effect = (scope) =>
    scope === "showing" &&
    t("While this restriction applies, all links, certificates and access numbers for these records are disabled, even those already handed out.");
  const confirm = (scope) =>
    sure(
      slip,
      t("Apply this restriction?"),
      [[t("From now on"), translated(scopes[scope])]],
      [effect(scope), t("The restriction applies until you undo it.")],
      t("Forbid it"),
      async () => {
        await sendWish(slip, "restrict", {scope});
        done(() => [t("The restriction now applies"), effect(scope), t("You can undo the restriction on the first page.")]);
      }
    );
  const content = [
    paragraphs(
      t("Nobody outside the organisation sees anything unless you share it. If you forbid nothing, nothing changes.")
    ),
    choices(
      "radio",
      t("From now on"),
      Object.keys(scopes).map((scope) => [scope, translated(scopes[scope])])
    )
  ];
  const next = (form) => go(confirm.bind(null, chosen(form)[0]));
  return question(t("What do you want to forbid?"), content, t("Continue"), next, t("Leave it as it is"), toHome);
}

function erase(slip) {
  const {records, erasable} = slip.seen;
  const live = records.filter((record) => may(record, "read"));
  const kinds = erasable
    .filter((kind) => live.some((record) => record.kind === kind))
    .map((kind) => [kind, titleOf("kind", kind)]);
  const content = [
    paragraphs(
      t(
        "The records are hidden at once and destroyed after 7 days. Until then you can undo this; after that nobody can. The organisation is not allowed to record them again."
      ),
      t(
        "Records that the law requires are kept, for example the enrolment. If you erase nothing, nothing changes."
      )
    ),
    choices("checkbox", t("Kinds of record"), [
      ...kinds,
      [EVERYTHING, t("Everything that the law does not require, including future records")]
    ])
  ];
  const next = (form) => {
    const some = chosen(form);
    const years = unique(flat(live.filter(({kind}) => some.includes(kind)).map(({period}) => period)))
      .sort()
      .reverse();
    go(() => (some.includes(EVERYTHING) ? confirmErasure(slip, erasable, "") : eraseYears(slip, some, years)));
  };
  return question(t("What is to be erased?"), content, t("Continue"), next, t("Erase nothing"), toHome);
}

function eraseYears(slip, kinds, years) {
  const content = choices("radio", t("Year"), [
    ...years.map((year) => [year, year]),
    ["", t("All years, including future years")]
  ]);
  const next = (form) => go(confirmErasure.bind(null, slip, kinds, chosen(form)[0]));
  return question(t("For which year?"), content, t("Continue"), next, t("Erase nothing"), toHome);
}

// `after` is more work, which follows the request.
function confirmErasure(slip, kinds, period, after) {
  const last = daysAfter(slip.seen.today, DAYS_TO_ERASE);
  const day = dayText(last);
  const hasSay = (key) => key.scope === "full" && !key.is_ended && !(key.until && key.until < last); // as at the node
  const isAlone = slip.seen.keys.filter(hasSay).length < 2;
  const both = n("The records will be destroyed only when the other parent asks for this too.");
  const pairs = [
    [t("Kinds of record"), kindsText(kinds)],
    [t("Year"), period || t("All years, including future years")],
    [t("Destroyed on"), isAlone && day],
    [t("Gone from all backups by"), isAlone && dayText(daysAfter(last, 30))]
  ];
  const warning = t(
    "You can undo this until {day}. After that nobody can restore the records. If you may need them, download them first.",
    {day}
  );
  const send = async () => {
    await sendWish(slip, "erase", {kinds: kinds.slice().sort(), period});
    if (after) await after();
    const text = isAlone ? n("They will be destroyed on {day}. Until then you can undo this on the first page.") : both;
    done(() => [t("The records are hidden"), translated(text, {day: dayText(last)})]);
  };
  const replicas = t(
    "Other agencies may hold an encrypted copy, which they cannot read. Destroyed records leave that copy within 30 days, or within 90 days if copying to that agency has stopped."
  );
  const texts = [isAlone ? warning : translated(both), replicas];
  return sure(slip, t("Erase these records?"), pairs, texts, t("Erase"), send, erasureList(slip, {kinds, period}));
}

// Returns the records that a request with these fields erases. What a law requires stays.
function coveredBy({seen}, {kinds, period}) {
  return seen.records.filter(
    (record) => kinds.includes(record.kind) && (!period || record.period === period) && record.basis !== "law"
  );
}

function erasureList(slip, request) {
  const covered = coveredBy(slip, request);
  const mayAsk = (record) => may(record, "object");
  const listed = (record) =>
    row(
      [lineOf(record), soft(titleOf("kind", record.kind) + ", " + yearText(record.period)), stateNotes(slip, record)],
      mayAsk(record) && to(askAboutOne, slip, record)
    );
  return [
    el("h2", {}, t("What will be erased ({size})", {size: covered.length})),
    paragraphs(
      covered.some(mayAsk) && t("To have only one of these records removed, press that record and ask the office.")
    ),
    section("", covered.map(listed), "erased")
  ];
}

// A request to erase cannot name a single record, but an objection can.
function askAboutOne(slip, record) {
  const text = t(
    "Nobody outside the organisation will see this record until you undo this request. The office will withdraw the record or reply here. A withdrawn record is no longer valid, but is not destroyed. Your other records stay as they are."
  );
  const pairs = [[t("What"), lineOf(record)]];
  return sure(slip, t("Ask the office to remove this record?"), pairs, text, t("Ask the office"), async () => {
    await sendWish(slip, "dispute", {record: record.record, reason: "unlawful"});
    done(() => [
      t("The office has been asked"),
      t("The office's answer will appear on the first page. You can also undo your request there.")
    ]);
  });
}

function agree(slip, {fields}) {
  const pairs = [
    [t("What"), kindsText(fields.kinds)],
    [t("Year"), fields.period]
  ];
  const text = n("The records will be destroyed after 7 days. Until then you can undo this; after that nobody can.");
  const send = async () => {
    await sendWish(slip, "erase", {kinds: fields.kinds, period: fields.period || ""});
    done(() => [t("You have agreed to the erasure"), translated(text)]);
  };
  const list = erasureList(slip, fields);
  return sure(slip, t("Have these records erased?"), pairs, translated(text), t("Agree"), send, list);
}

// The new request replaces the slip's suspended request, so that one undo is enough later.
function askAgain(slip, wish) {
  return confirmErasure(slip, wish.fields.kinds, wish.fields.period || "", async () => {
    await loadRecords(slip);
    const old = recordOf(slip, hex(wish.record));
    if (old.is_suspended && old.asked_by === slip.seen.key.slip)
      await sendWish(slip, "withdraw", {record: wish.record});
  });
}

// Returns a record that a request to erase hides, and that is not destroyed yet.
function hiddenBy(slip, wish) {
  return wish.kind === "request" && coveredBy(slip, wish.fields).find((record) => hasFlag(record, "hidden"));
}

// Returns when, or on what condition, a hidden record is destroyed. If there are two parents, both must agree.
function erasurePlan(slip, hidden) {
  if (hidden.destroyed_on) return t("will be destroyed on {day}", {day: dayText(hidden.destroyed_on)});
  const requests = slip.seen.records.filter(
    (wish) => wish.kind === "request" && isCurrent(wish) && wish.fields.kinds.includes(hidden.kind)
  );
  const sound = requests.filter((wish) => !hasFlag(wish, "suspect"));
  if (sound.some(({asked_by}) => asked_by === slip.seen.key.slip)) return t("will be destroyed when the other parent agrees");
  if (requests.length && !sound.length) return t("will not be destroyed until the office has checked the request");
  return decides(slip) && t("will be destroyed only if you agree");
}

// Undoing

function wishText(slip, wish) {
  const about = recordOf(slip, wish.fields.target);
  return titleOf("kind", wish.kind) + ": " + (about ? lineOf(about) + " · " : "") + lineOf(wish);
}

// Returns what the family asked for and can still undo. After a restore the node lists nothing else.
function standingWishes(slip) {
  const {records, shares, today, waits} = slip.seen;
  if (waits) return records;
  const ended = shares.filter((share) => share.ended).map((share) => hex(share.record)); // their consents stay live
  const stands = (wish) => isCurrent(wish) && !wish.is_settled && !ended.includes(hex(wish.record));
  const isOpen = (wish) =>
    has(wish.fields, UNDONE_BY_FIELD[wish.kind]) && (!(wish.fields.deadline <= today) || hiddenBy(slip, wish));
  return records.filter((wish) => wish.asked_by && stands(wish) && isOpen(wish));
}

// Says which requests to erase are carried out. That follows from the records that the family sees, so it reveals
// nothing about records that a former school withholds.
function erasedRows(slip) {
  const {records, today, waits} = slip.seen;
  const isDone = ({kind, fields, is_suspended}) =>
    kind === "request" && !is_suspended && fields.deadline <= today && !coveredBy(slip, fields).length;
  const doneRow = ({fields}) =>
    row([
      el("b", {}, t("Erased: {kinds}", {kinds: kindsText(fields.kinds)})),
      soft(flat([fields.period ? yearText(fields.period) : t("All years"), slips.length > 1 && schoolOf(slip)]).join(" · ")),
      paragraphs(t("These records have been destroyed, as the family asked on {day}.", {day: dayText(fields.received_on)}))
    ]);
  const requests = grouped(waits ? [] : records.filter(isCurrent).filter(isDone), ({fields}) => fields.kinds + fields.period);
  return requests.map(([, [first]]) => doneRow(first)); // both parents may have asked for the same
}

function takenBackRows(slip) {
  const asked = slip.seen.records.filter(({fields, is_settled}) => is_settled && fields.reason_code === "unlawful");
  return unique(flat(asked.map(({fields}) => recordOf(slip, fields.target))))
    .filter((record) => hasFlag(record, "withdrawn") && !record.is_end_suspect)
    .map((record) => row([el("b", {}, t("Withdrawn by the organisation")), paragraphs(lineOf(record))]));
}

function wishRows(slip) {
  return [standingRows(slip), erasedRows(slip), takenBackRows(slip)];
}

function standingRows(slip) {
  return standingWishes(slip).map((wish) => {
    const hidden = hiddenBy(slip, wish);
    const state = wish.is_suspended
      ? flagWord("hidden") + "; " + t("will not be destroyed unless you ask again")
      : hidden && flagText(slip, hidden, "hidden");
    const mayRepeat = wish.is_suspended && !slip.seen.waits && decides(slip);
    const links = [
      mayRepeat && link(t("Ask again"), to(askAgain, slip, wish)),
      (slip.seen.waits || wish.may_undo) && link(t("Undo"), to(undo, slip, wish))
    ];
    const whose = flat([capital(askerText(slip, wish.asked_by)), slips.length > 1 && schoolOf(slip)]).join(" · ");
    const states = flat([statesOf(slip, wish), state, isPaused(slip, "share", wish.record) && t("Paused")]).map(stateNote);
    return row([wishText(slip, wish), soft(whose), states, el("p", {class: "actions"}, links)]);
  });
}

function undo(slip, wish) {
  const pairs = [
    [t("What"), wishText(slip, wish)],
    [t("Asked for by"), askerText(slip, wish.asked_by)]
  ];
  // The node may destroy the records while this page is open.
  const ofErasure = wish.kind === "request" && t("Records that have already been destroyed cannot be restored.");
  const ofShare = wish.kind === "consent" && t("The recipient will no longer see the records.");
  const effect = ofErasure || ofShare || t("The records will then be shown as before.");
  return sure(slip, t("Undo this request?"), pairs, effect, t("Undo"), async () => {
    const isUndone = await unlessRefused(
      sendWish(slip, "withdraw", {record: wish.record}).then(() => true),
      false
    );
    if (!isUndone) throw new Wrong(t("A request can be undone only with the slip that was used to make it."));
    done(() => [t("The request is undone"), ofErasure || ofShare || t("Everything is as it was before.")]);
  });
}
