// Shows where the family's erasures, restrictions and objections stand, and asks before each further step.
//
// The node finds every state, day and action, also those that a step would lead to (PROTOCOL 7.3). This file only
// puts them into words.

/* global hex -- bytes.js */
/* global el, flat -- elements.js */
/* global back, done, go, goHome, sure -- navigation.js */
/* global ask -- nodes.js */
/* global olderOutlook -- older_node.js */
/* global button, buttons, grouped, heading, note, paragraphs, row, section, soft, unique -- parts.js */
/* global askerText, kindsText, lineOf, stateNote, statesOf -- record_page.js */
/* global shareRows -- shares.js */
/* global decides, loadRecords, recordOf, schoolOf, sendWish, slips, watching -- slips.js */
/* global flagWord, hasFlag -- state.js */
/* global agree, askAgain -- wishes.js */
/* global capital, dayText, n, t, titleOf, translated, yearText -- words.js */
/* exported decide, erasurePlan, gapsText, propose, restrictionNote, standingText, waitingNotices, wishRows, wishText,
   yearsText */

const WAITS_FOR = {
  you: n("will be destroyed only if you agree"),
  other_parent: n("will be destroyed when the other parent agrees"),
  parents: n("will be destroyed only when every parent with a slip has asked"),
  office: n("will not be destroyed until the office has checked the request")
};
const STATES = {
  empty: n("No such records are held, and none may be added."),
  ended: n("This request no longer applies, because its slip was cancelled."),
  in_force: n("Applies since {day}."),
  open: n("Waiting for the office's answer."),
  replied: n("The organisation replied on {day} that the record is correct."),
  changed: n("The organisation has changed the record, and the objection still stands."),
  corrected: n("The organisation has corrected the record as the family asked."),
  matches: n("The record has the mark that the family named."),
  withdrawn: n("The organisation has withdrawn the record."),
  gone: n("The record is no longer held."),
  closed: n("This objection is closed.")
};

// Words

function wishOf(slip, decision) {
  return recordOf(slip, hex(decision.record));
}

function yearsText(period) {
  return period ? yearText(period) : t("All years, including future years");
}

function wishText(slip, wish) {
  if (wish.kind === "request") return t("Request to erase: {kinds}", {kinds: coverageText(slip, wish)});
  const about = recordOf(slip, wish.fields.target);
  return flat([titleOf("kind", wish.kind), about ? lineOf(about) : titleOf("scope", wish.fields.scope || "")]).join(": ");
}

function coverageText({seen: {erasable = []}}, {fields: {kinds, period}}) {
  const isAll = erasable.length > 1 && erasable.every((kind) => kinds.includes(kind));
  return `${isAll ? t("everything that the law does not require") : kindsText(kinds)} (${period ? yearText(period) : t("all years, including future years")})`;
}

// Says when, or on what condition, a hidden record or the records of a request are destroyed.
function erasurePlan({state, turn, day, first_day = day}) {
  const days = {day: dayText(day), first: dayText(first_day)};
  if (state === "scheduled")
    return first_day === day ? t("will be destroyed on {day}", days) : t("will be destroyed between {first} and {day}", days);
  const plan =
    state === "suspended" && turn === "you" ? t("will not be destroyed unless you ask again") : translated(WAITS_FOR[turn]);
  return first_day ? t("will be destroyed in part on {first}; the rest {plan}", {first: days.first, plan}) : plan;
}

function isHiding({state}) {
  return ["scheduled", "waits", "suspended", "suspect"].includes(state);
}

// These attributes let a program read what the page shows.
function dataOf({kind, record, state, turn, day, first_day, by}) {
  const data = {"data-decision": kind, "data-record": hex(record), "data-state": state, "data-turn": turn};
  return Object.assign(data, {"data-day": day, "data-first-day": first_day, "data-by": by});
}

// Says in a sentence where the decision with this hash stands now.
function standingText(slip, record) {
  const decision = slip.seen.decisions.find((one) => hex(one.record) === hex(record));
  if (!decision) return t("This request has been undone since.");
  const text = isHiding(decision) ? t("The records {plan}.", {plan: erasurePlan(decision)}) : stateText(slip, decision);
  return el("span", dataOf(decision), text);
}

function stateText(slip, decision) {
  const {state, day} = decision;
  if (state === "erased") {
    const askedOn = dayText(wishOf(slip, decision).fields.received_on);
    return t("These records have been destroyed, as the family asked on {day}.", {day: askedOn});
  }
  const text = translated(STATES[state], {day: dayText(day)});
  return day && !STATES[state].includes("{day}") ? dayText(day) + ": " + text : text;
}

// Returns the present version of an objected record, if the organisation has changed it.
function correctionText(slip, decision) {
  const [now] = decision.kind === "objection" ? decision.records.map(hex) : [];
  return now && now !== wishOf(slip, decision).fields.target && t("Now: {record}", {record: lineOf(recordOf(slip, now))});
}

function gapsText(years) {
  const text = n("Links and certificates with marks of {years} will warn their readers that marks may be missing.");
  return years.length > 0 && translated(text, {years: years.map(yearText).join(", ")});
}

// Says who has forbidden showing the records, and so who can allow it again.
function restrictionNote(slip) {
  const showing = slip.seen.decisions.filter((decision) => wishOf(slip, decision).fields.scope === "showing");
  const text = (decision) => {
    if (decision.by === "you") return t("You have forbidden showing the records. To share them, first undo your restriction.");
    if (decision.by === "paper") return t("The family has forbidden showing the records on paper. Nothing can be shared until that is undone.");
    const who = capital(askerText(slip, wishOf(slip, decision).asked_by));
    return t("{who} has forbidden showing the records. Nothing can be shared until that is undone.", {who});
  };
  return unique(showing.map(text)).join(" ");
}

// The first page

// Requests to erase the same records share a row, whose buttons are about the reader's own request.
function wishRows(slip) {
  const sameAs = (decision) => {
    const wish = wishOf(slip, decision);
    return wish.kind === "request" ? [wish.fields.kinds, wish.fields.period, decision.state, wish.flags].join() : hex(wish.record);
  };
  const ofAlike = ([, alike]) => decisionRow(slip, alike.find(({by}) => by === "you") || alike[0], {alike});
  return [grouped(slip.seen.decisions, sameAs).map(ofAlike), shareRows(slip)];
}

function decisionRow(slip, decision, {isPassive, alike = [decision]}) {
  const wish = wishOf(slip, decision);
  const {kinds, period} = wish.fields;
  const isErased = decision.state === "erased";
  const title = isErased ? t("Erased: {kinds}", {kinds: kindsText(kinds)}) : wishText(slip, wish);
  const years = period ? yearText(period) : t("All years");
  const asking = ({asked_by, fields}) => flat([askerText(slip, asked_by), fields.received_on && dayText(fields.received_on)]).join(", ");
  const whose = isErased ? years : capital(alike.map((one) => asking(wishOf(slip, one))).join("; "));
  const details = wish.kind === "objection" && lineOf(wish);
  const offered = (action) => !isPassive && decision.actions.includes(action);
  const isOrphaned = decision.state === "in_force" && decision.by === "family" && !decision.actions.length && decides(slip);
  const actions = flat([
    offered("ask_again") && button(t("Ask again"), () => askAgain(slip, wish)),
    offered("undo") && button(t("Undo"), () => undo(slip, wish))
  ]);
  const item = row([
    el("b", {}, title),
    soft(flat([whose, details, slips.length > 1 && schoolOf(slip)]).join(" · ")),
    hasFlag(wish, "suspect") && statesOf(slip, wish).map(stateNote),
    isHiding(decision)
      ? stateNote(flagWord("hidden") + "; " + erasurePlan(decision))
      : paragraphs(stateText(slip, decision), correctionText(slip, decision)),
    isOrphaned && soft(t("That slip was cancelled. To undo this, sign a form at the office.")),
    actions.length > 0 && el("p", {class: "buttons after"}, actions)
  ]);
  return el("li", dataOf(decision), item);
}

// Returns the notices of what waits for this parent's answer. `whose` names the organisation.
function waitingNotices(slip, whose) {
  const notice = (decision) => {
    const wish = wishOf(slip, decision);
    const answers = (...some) => el("p", {class: "buttons", "data-waiting": hex(decision.record)}, some);
    if (decision.state === "changed") {
      const text = t("The organisation has changed a record that you objected to. Nobody outside sees it until you accept the change.");
      return note("wait", whose(), paragraphs(text, correctionText(slip, decision)), answers(button(t("It is right now"), () => undo(slip, wish))));
    }
    if (!decision.actions.includes("agree")) return null;
    const values = {who: capital(askerText(slip, wish.asked_by)), kinds: coverageText(slip, wish)};
    const asked = decision.by === "paper" ? n("The family has asked on paper to erase: {kinds}.") : n("{who} has asked to erase: {kinds}.");
    const plan = decision.first_day
      ? t("The records {plan}.", {plan: erasurePlan(decision)})
      : t("Nothing will be destroyed unless you agree.");
    const both = answers(button(t("Agree"), () => agree(slip, wish)), button(t("Keep them"), () => undo(slip, wish)));
    return note("wait", whose(), el("p", {}, translated(asked, values), " ", plan), both);
  };
  return slip.seen.decisions.filter(({turn}) => turn === "you").map(notice);
}

// Steps

// Asks the node what a step would lead to, and goes to `page(outlook, send)` for the family's confirmation.
// A step is {action, details}, and has `answers` if it is an `offer` of that wish's decision.
async function propose(slip, step, page) {
  await loadRecords(slip);
  if (!isOffered(slip, step)) return goHome(() => changedPage(slip));
  let outlook = await outlookOf(slip, step);
  const isPresent = () => hex(outlook.version) === hex(slip.seen.version) && isOffered(slip, step);
  const areDecisionsSame = watching(slip, ({decisions}) => decisions);
  const holds = async () => {
    const now = !isPresent() && areDecisionsSame() && (await outlookOf(slip, step));
    if (now && promiseOf(now) === promiseOf(outlook)) outlook = now;
    return isPresent();
  };
  const changed = () => changedPage(slip, isOffered(slip, step) && (() => propose(slip, step, page)));
  const send = (said) => decide(slip, step, {version: outlook.version, holds}, said, changed);
  return go(Object.assign(() => (isPresent() ? page(outlook, send) : changed()), {prepare: holds}));
}

function isOffered({seen}, {answers, offer}) {
  return !answers || seen.decisions.some(({record, actions}) => hex(record) === hex(answers.record) && actions.includes(offer));
}

async function outlookOf(slip, {action, details}) {
  if (!slip.seen.version.length) return olderOutlook(slip.seen, action, details);
  const outlook = await ask(slip.node, slip.key, "foresee", {action, arguments: details});
  if (hex(outlook.version) !== hex(slip.seen.version)) await loadRecords(slip);
  return outlook;
}

// Returns all that a confirmation says. The hash of a foreseen decision is random.
function promiseOf(outlook) {
  return JSON.stringify(outlook, (name, value) => (["version", "record"].includes(name) ? null : value));
}

// Sends a step with its `version` and `holds` (see `sendWish`). `said` gets the new record's hash, and words the result.
async function decide(slip, step, {version, holds}, said, changed = () => changedPage(slip)) {
  const {action, details, afterwards} = step;
  const known = slip.seen.decisions.map(({record}) => hex(record));
  let answer;
  try {
    answer = await sendWish(slip, action, details, version, holds);
  } catch (problem) {
    if (problem.code !== "limit.changed") throw problem;
    return goHome(changed);
  }
  await loadRecords(slip);
  const [made] = slip.seen.decisions.filter(({record, by}) => by === "you" && !known.includes(hex(record)));
  const record = answer.record || (made || step.answers || {record: []}).record; // the answer may have been lost
  if (afterwards) await afterwards(record);
  const isStillTrue = watching(slip, ({decisions}) => decisions);
  const outdated = () => [t("Something has changed since"), t("The first page shows how the family's requests stand now.")];
  return done(() => (isStillTrue() ? said(record) : outdated()));
}

function changedPage(slip, again) {
  return [
    heading(t("Nothing was done")),
    paragraphs(t("Something has changed since you opened that page. This is how the family's requests stand now.")),
    slip.seen.decisions.length ? passiveRows(slip, slip.seen.decisions) : paragraphs(t("No objection, restriction or request to erase applies.")),
    again ? buttons(button(t("Try again"), again)) : back()
  ];
}

function passiveRows(slip, decisions) {
  return section("", decisions.map((decision) => decisionRow(slip, decision, {isPassive: true})));
}

// What an undo leads to: if no other request stands against it, and if one does.
const UNDOING = {
  request: [
    n("Without this request, the records are not hidden, and will not be destroyed."),
    n("The records stay hidden as far as another request covers them.")
  ],
  objection: [
    n("No other objection to this record stands."),
    n("Another objection to this record still stands.")
  ],
  showing: [
    n("Without this restriction, links, certificates and access numbers work again."),
    n("Links, certificates and access numbers stay disabled, because another restriction applies.")
  ],
  recording: [
    n("Without this restriction, the organisation may also record what the law does not require."),
    n("The organisation still records only what the law requires, because another restriction applies.")
  ]
};

function undo(slip, wish) {
  const sort = wish.fields.scope || wish.kind;
  const step = {action: "withdraw", details: {record: wish.record}, answers: wish, offer: "undo"};
  return propose(slip, step, ({others, gaps, is_late}, send) => {
    const pairs = [
      [t("What"), wishText(slip, wish)],
      [t("Asked for by"), askerText(slip, wish.asked_by)]
    ];
    const correction = slip.seen.decisions.filter((one) => hex(one.record) === hex(wish.record)).map((one) => correctionText(slip, one));
    const texts = () => [
      translated(UNDOING[sort][others.length ? 1 : 0]),
      is_late > 0 && t("Records that have already been destroyed cannot be restored."),
      sort === "recording" && t("Anything that was refused in the meantime is missing until the organisation enters it."),
      gapsText(gaps)
    ];
    const said = () => [t("The request is undone"), texts()];
    return sure(slip, t("Undo this request?"), pairs, [correction, texts()], t("Undo"), () => send(said), passiveRows(slip, others));
  });
}
