// Sends proposals to the school's desk, shows what became of them, and takes them back (PROTOCOL.md, section 11).

/* global hex -- bytes.js */
/* global el, flat -- elements.js */
/* global Wrong -- frame.js */
/* global done, sure, to -- navigation.js */
/* global ask, unlessRefused -- nodes.js */
/* global button, buttons, disc, facts, heading, icon, note, paragraphs, row, section, soft -- parts.js */
/* global Problem -- problem.js */
/* global newProposal, proposalForm -- proposal_form.js */
/* global encode, seal -- protocol.js */
/* global recordPage, valueText -- record_page.js */
/* global SEALED_ROOM, openPadded, sealPadded -- secrets.js */
/* global loadRecords, once, recordOf, schoolOf -- slips.js */
/* global dayText, has, n, t, titleOf, translated -- words.js */
/* exported addButton, confirmTakeBack, openedProposals, proposalsSection, proposalTitle, sendProposal, whyNoProposal */

const PROPOSAL_LIMITS = {
  left: n("The child has left {school}, so that school no longer accepts your proposals."),
  no_recording: n(
    "Your family has told {school} not to record achievements. To add an achievement, undo that restriction first."
  ),
  no_desk: n("Is an achievement missing? Take the diploma to the office of {school}, and ask them to record it."),
  muted: n("{school} no longer accepts proposals from this slip. Please talk to the school office."),
  undecided: n("Too many of your proposals are waiting. Wait until {school} answers, or take one back."),
  yearly: n(
    "You have reached the yearly limit of proposals for this slip. Take the diploma to the office of {school}."
  ),
  full: n("{school} has too many proposals waiting. Try again in a few days, or take the diploma to the office."),
  desk_changed: n("Somebody else at {school} now receives the proposals. Please send yours once more.")
};
const PROPOSAL_STATES = {
  waiting: n("Waiting for the school"),
  paused: n("Paused until you confirm"),
  recorded: n("Recorded by the school"),
  declined: n("Declined by the school"),
  lost: n("Not received by the school"),
  dropped: n("Deleted before the school answered")
};
const PROPOSAL_REASONS = {
  original: n("Please bring the original to the school office."),
  unreadable: n("The photo cannot be read. Please take a new one."),
  mismatch: n("The details or the name do not match the diploma."),
  duplicate: n("This achievement is already recorded."),
  too_early: n("The achievement dates from before the child was enrolled at this school."),
  not_kept: n("The school does not record achievements of this kind."),
  muted: n("The school no longer accepts proposals from this slip."),
  desk: n("The member of staff to whom it was sent no longer handles proposals."),
  restored: n("The proposal was lost when the school's computer was restored or repaired."),
  unconfirmed: n("The proposal was paused, and was not confirmed in time."),
  expired: n("Nobody at the school answered within 90 days."),
  no_recording: n("Your family told the school not to record achievements."),
  erasure: n("Your family asked to have records erased."),
  digits: n("The 16 digits of this slip were changed."),
  left: n("The child has left the school.")
};
const FINAL_REASONS = ["duplicate", "too_early", "not_kept", "muted"]; // sending the same again would not help

function limitText(slip, limit) {
  const school = schoolOf(slip);
  return translated(PROPOSAL_LIMITS[has(PROPOSAL_LIMITS, limit) ? limit : "no_desk"], {school});
}

// Returns why a slip cannot propose now, and whom to ask; "" if it can. A node of 0.1.0 knows no proposals.
function whyNoProposal(slip) {
  const {proposing, about} = slip.seen;
  if (proposing && !proposing.limit && Object.keys(proposing.kinds).length) return "";
  const telephone = about.telephone && t("Telephone: {number}.", {number: about.telephone});
  return flat([limitText(slip, proposing ? proposing.limit : "no_desk"), telephone]).join(" ");
}

// A former school is never offered, because a diploma could tell it where the child lives now.
function presentSlips(open) {
  return open.filter((slip) => !slip.isFormer);
}

function hasDesk({seen}) {
  return Boolean(seen.proposing) && seen.proposing.desk.length > 0;
}

function toForm(slip, replaces) {
  return () => to(proposalForm, slip, newProposal(replaces))();
}

// Returns the button of the first page, if one of a child's open slips leads to a desk.
function addButton(open) {
  const takers = presentSlips(open).filter(hasDesk);
  const slipRow = (slip) => row(schoolOf(slip), toForm(slip));
  const choose = () => [heading(t("Who should record the achievement?")), section("", takers.map(slipRow))];
  const pressed = takers.length > 1 ? to(choose) : toForm(takers[0]);
  return takers.length > 0 && button([icon("plus"), t("Add an achievement")], pressed, "second");
}

// Lists what a child's open slips have sent. If none leads to a desk, it says whom to ask.
function proposalsSection(open) {
  const present = presentSlips(open);
  const rows = open.map((slip) => slip.proposals.map((proposal) => proposalRow(slip, proposal, open.length > 1)));
  const whomToAsk = present.length > 0 && !present.some(hasDesk) && whyNoProposal(present[0]);
  return el(
    "div",
    {class: "screen"},
    whomToAsk && el("p", {class: "soft after"}, whomToAsk),
    section(t("Your proposals"), rows, "proposals")
  );
}

// Returns the proposals in a slip's answer, each with `kind` and `fields` from its record or its note.
function openedProposals({key}, {proposals, records}) {
  const opened = async (proposal) => {
    const record = records.find(({record}) => hex(record) === hex(proposal.record));
    const [kind = "", title = "", more = {}] = proposal.note.length ? await openPadded("note", key, proposal.note) : [];
    const sent = record ? {kind: record.kind, fields: record.fields} : {kind, fields: Object.assign({title}, more)};
    return Object.assign(sent, proposal);
  };
  return Promise.all((proposals || []).map(opened));
}

function proposalTitle({fields}) {
  return fields.title || t("A proposal");
}

function stateText({state}) {
  return has(PROPOSAL_STATES, state) ? translated(PROPOSAL_STATES[state]) : state;
}

function reasonText({reason}) {
  return has(PROPOSAL_REASONS, reason) ? translated(PROPOSAL_REASONS[reason]) : reason;
}

function proposalRow(slip, proposal, namesSchool) {
  const record = recordOf(slip, hex(proposal.record));
  const colour = {recorded: "is-good", waiting: "is-wait", paused: "is-wait"}[proposal.state] || "is-bad";
  const content = [
    el("b", {}, proposalTitle(proposal)),
    soft(t("Sent on {day}", {day: dayText(proposal.sent_on, "short")}), namesSchool && " · " + schoolOf(slip)),
    el("p", {class: colour, "data-state": proposal.state}, stateText(proposal)),
    soft(reasonText(proposal))
  ];
  const pressed = record ? to(recordPage, slip, record) : to(proposalPage, slip, proposal);
  return row(content, pressed, {picture: disc(proposal.kind, true)});
}

function proposalPage(slip, proposal) {
  const {state, reason, kind, fields} = proposal;
  const details = Object.keys(fields)
    .filter((name) => name !== "title")
    .map((name) => [titleOf("label", name), valueText(name, fields[name], fields)]);
  const obstacle = whyNoProposal(slip);
  const isUnanswered = state === "waiting" || state === "paused";
  const mayRepeat = !isUnanswered && !FINAL_REASONS.includes(reason) && !slip.isFormer;
  return [
    heading(proposalTitle(proposal)),
    note("wait", el("strong", {}, stateText(proposal)), paragraphs(reasonText(proposal))),
    facts([
      [t("What"), kind && titleOf("kind", kind)],
      ...details,
      [t("Sent to"), schoolOf(slip) + ", " + dayText(proposal.sent_on)]
    ]),
    mayRepeat && obstacle && soft(obstacle),
    buttons(
      mayRepeat && !obstacle && button(t("Send it again"), toForm(slip, proposal), "main"),
      isUnanswered
        ? button(t("Take back the proposal"), to(confirmTakeBack, slip, proposal))
        : button(t("Remove it from the list"), () => takeBack(slip, proposal))
    )
  ];
}

// Sending

async function sendProposal(slip, {kind, photo, replaces}, fields) {
  const known = slip.proposals.map(({proposal}) => hex(proposal));
  const hasArrived = async () => {
    await loadRecords(slip);
    return slip.proposals.some(({proposal}) => !known.includes(hex(proposal)));
  };
  const send = async () => {
    const {desk} = slip.seen.proposing;
    const sealed = await seal("proposal", desk, encode([slip.seen.key.slip, kind, fields, photo.bytes]));
    return ask(slip.node, slip.key, "propose", {desk, sealed, note: await noteOf(slip, kind, fields)});
  };
  if (!hasDesk(slip)) await loadRecords(slip); // an earlier try has found the desk closed
  if (!hasDesk(slip)) throw new Wrong(whyNoProposal(slip));
  try {
    await once(slip, "propose", send, hasArrived);
  } catch (problem) {
    if (!(problem instanceof Problem && problem.code.startsWith("limit."))) throw problem;
    await loadRecords(slip); // the next try is sealed to the present desk
    throw new Wrong(limitText(slip, problem.code.replace("limit.", "")));
  }
  // If the earlier proposal cannot be removed, it stays in the list, where the family can remove it.
  if (replaces) await destroyProposal(slip, replaces).catch(() => null);
  done(() => [
    t("Your proposal is sent"),
    t("{school} will check it, and may ask to see the original. Its answer will appear in the portfolio.", {
      school: schoolOf(slip)
    })
  ]);
}

// Seals what the family will read of its proposal. The other fields are left out if they are too long for a note.
function noteOf(slip, kind, fields) {
  const more = Object.assign({}, fields);
  delete more.title;
  const whole = [kind, fields.title || "", more];
  return sealPadded("note", slip.key, encode(whole).length <= SEALED_ROOM ? whole : whole.slice(0, 2));
}

// Taking back

function confirmTakeBack(slip, proposal) {
  return sure(
    slip,
    t("Take this proposal back?"),
    [[t("What"), proposalTitle(proposal)]],
    t("The proposal and its photo will be deleted. The school may already have looked at them."),
    t("Take back the proposal"),
    () => takeBack(slip, proposal)
  );
}

// Returns {state}: the state that the proposal had, unless the answer was lost or the proposal was gone already.
function destroyProposal(slip, {proposal}) {
  const isGone = async () => {
    await loadRecords(slip);
    return slip.proposals.every((listed) => hex(listed.proposal) !== hex(proposal));
  };
  const asked = () => ask(slip.node, slip.key, "take_back", {proposal});
  return unlessRefused(once(slip, "take back " + hex(proposal), asked, isGone), {});
}

async function takeBack(slip, proposal) {
  const {state} = await destroyProposal(slip, proposal);
  done(() =>
    state === "recorded"
      ? [
          t("The school has already recorded the achievement"),
          t("The record is in the portfolio. You can ask to have it erased.")
        ]
      : [t("The proposal is deleted")]
  );
}
