// Disables a link, and repeats the request for each of its parts until the part's node has confirmed it.
//
// The first link ends at once, and its list of parts ends with it. So while parts are left, the first node keeps that
// list in a *reminder*: a link without records, whose secret nobody has. A later visit finds it there, and goes on.
// `slip.disabling` has the unfinished links of a slip: {label, until, parts, reminder}, with the reminder's key.

/* global hex -- bytes.js */
/* global addSlip -- adding.js */
/* global flat -- elements.js */
/* global endAt, linkTitle, sendLink -- links.js */
/* global back, current, goHome, isUnsaved, redraw, sure, to, visited -- navigation.js */
/* global ask -- nodes.js */
/* global digitsFor, goToSlip -- opening.js */
/* global button, buttons, heading, note, paragraphs -- parts.js */
/* global home -- portfolio.js */
/* global random -- protocol.js */
/* global agencyTitle -- records.js */
/* global linkKey -- secrets.js */
/* global loadRecords, loadWithDigits, schoolOf, slips -- slips.js */
/* global n, t, translated -- words.js */
/* exported confirmEnd, disablingNotices, elapsed, isReminder, resumeDisabling */

const FIRST_TRY_MS = 2000; // how long the page waits for the parts before it stores a reminder
const REPEAT_MS = 5000;
const EFFECT = n("Anyone who opens the link will see that it can no longer be checked.");

function isReminder({secret, parts}) {
  return !secret && parts.length > 0;
}

function slipOfPart([, , number]) {
  return slips.find((slip) => slip.number === number);
}

// Returns whether the page may ask a part's slip without a question to the family.
function mayAsk(slip) {
  return Boolean(slip && (slip.seen || (slip.isChosen && digitsFor(slip))));
}

function elapsed(ms) {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

// The question names the other organisations, so the answer is the family's permission to contact them.
function confirmEnd(link) {
  const others = flat(link.parts.map(slipOfPart)).filter((slip) => slip.seen || !slip.isFormer);
  const pairs = [
    [t("What"), linkTitle(link)],
    [t("This page will also contact"), others.map(schoolOf).join("; ")]
  ];
  const warning = translated(EFFECT) + " " + t("You cannot undo this. Copies that people have saved stay with them.");
  return sure(link.slip, t("Disable this link?"), pairs, warning, t("Disable the link"), () => {
    others.forEach((slip) => (slip.isChosen = true));
    return disable(link);
  });
}

async function disable(link) {
  const {slip, until, parts} = link;
  await ask(slip.node, slip.key, "end_link", {key: link.key});
  if (slip.seen.paused) slip.asked = "end_link"; // the first page may have nothing left to confirm
  const task = {label: linkTitle(link), until, parts, reminder: null};
  slip.disabling.push(task);
  await Promise.race([Promise.all(parts.map((part) => endUntilConfirmed(slip, task, part))), elapsed(FIRST_TRY_MS)]);
  if (task.parts.length) await Promise.race([storeReminder(slip, task), elapsed(FIRST_TRY_MS)]);
  task.page = () => resultPage(task);
  goHome(task.page);
}

function resultPage(task) {
  if (task.parts.length) return [heading(t("The link is not fully disabled yet")), taskNotice(task), back()];
  const texts = [t("The link is disabled"), translated(EFFECT)];
  const [title, ...rest] = isUnsaved() ? [t("Not saved safely yet"), ...texts] : texts;
  return [heading(title), paragraphs(rest), back()];
}

// A node that takes no new links, as after a restore, keeps no reminder. The notice then says so.
async function storeReminder(slip, task) {
  const secret = random(16);
  const empty = {slip, records: [], name: "", nameSecret: random(16), secret};
  try {
    await sendLink(empty, task.until, {note: [task.label, "", task.parts]});
  } catch (problem) {
    return;
  }
  task.reminder = (await linkKey(secret)).publicKey;
  slip.asked = "link"; // new digits have to find its note
  await settle(slip, task);
}

// Goes on with the reminders of a slip whose records have just been loaded.
function resumeDisabling(slip) {
  const isKnown = ({key}) => slip.disabling.some(({reminder}) => reminder && hex(reminder) === hex(key));
  const reminders = slip.links.filter((link) => isReminder(link) && link.state !== "ended");
  for (const {key, label, until, parts} of reminders.filter((link) => !isKnown(link))) {
    const task = {label, until, parts, reminder: key};
    slip.disabling.push(task);
    parts.forEach((part) => endUntilConfirmed(slip, task, part));
  }
}

// Stops early only if the page has forgotten its slips.
async function endUntilConfirmed(slip, task, part) {
  while (!(await endPart(part).catch(() => false))) {
    await elapsed(REPEAT_MS);
    if (!slips.length) return;
  }
  task.parts = task.parts.filter((other) => other !== part);
  await settle(slip, task);
}

// Returns whether the part's node confirms that the part has ended. A part also ends with its slip.
async function endPart(part) {
  const slip = slipOfPart(part);
  if (!mayAsk(slip)) return false;
  const key = hex((await linkKey(part[1])).publicKey);
  try {
    if (!slip.seen && !(await loadWithDigits(slip, digitsFor(slip)))) return false;
    await endAt(slip, part[1]);
    return true;
  } catch (problem) {
    if (problem.code !== "node.unreadable") return /^(ended|stolen)$/.test(problem.code);
    await loadRecords(slip); // the node may have lost the part
    return !slip.seen.links.some((link) => hex(link.key) === key);
  }
}

// Shows the progress, and ends the reminder after the last part. If that fails, the next visit does it.
async function settle(slip, task) {
  if (!slips.length) return;
  if ([home, task.page].includes(visited[current])) redraw();
  if (task.reminder && !task.parts.length) await ask(slip.node, slip.key, "end_link", {key: task.reminder}).catch(() => null);
}

function disablingNotices(slip) {
  return slip.disabling.filter(({parts}) => parts.length).map(taskNotice);
}

function taskNotice({label, parts, reminder}) {
  const status = (part) => {
    const slip = slipOfPart(part);
    const agency = slip ? schoolOf(slip) : agencyTitle(part[0]);
    const isTried = mayAsk(slip);
    const open = button(t("Open that slip"), slip ? () => goToSlip(slip) : to(addSlip));
    return [
      paragraphs(
        t("{link}: people who opened it earlier may still see the records at {agency}.", {link: label, agency}),
        isTried
          ? t("That server has not confirmed yet. This page keeps asking it.")
          : t("Open the slip for those records, and this page will disable that part of the link too.")
      ),
      !isTried && buttons(open)
    ];
  };
  const later = reminder
    ? t("If you close this page, it will go on at your next visit.")
    : t("Keep this page open, or later disable that part under “Your links and certificates”.");
  return note("wait", parts.map(status), paragraphs(later));
}
