// Opens a link and its parts as its reader does. The family's page does the same, to show what the reader sees.

/* global hex -- bytes.js */
/* global certificate -- certificate.js */
/* global flat -- elements.js */
/* global ask, nodeOfAgency -- nodes.js */
/* global unique -- parts.js */
/* global Problem -- problem.js */
/* global agencyTitle, isAchievement, isMark, withAuthors -- records.js */
/* global PARTS_MAX, linkKey, nameHash, openPadded -- secrets.js */
/* global has, n -- words.js */
/* exported openLink, readLink, refusalOf */

// More than any pupil has of marks in a year, or of records in a link.
const COUNT_MAX = 10000;

// What an ended link says. Only the link of a lasting record tells what has become of the record.
const ENDINGS = {
  withdrawn: [
    n("This record was withdrawn"),
    n("The organisation has withdrawn it. Do not rely on this certificate."),
    "bad"
  ],
  replaced: [n("This record was corrected"), n("The organisation has changed it since. Ask its holder for the new certificate.")],
  renewed: [
    n("This certificate has a new link"),
    n("The organisation has signed the same record again, for example under its holder's new name. Title, result and all other details are unchanged. Ask its holder for the new link.")
  ],
  suspect: [
    n("Do not rely on this certificate"),
    n("It was made with a key that has been reported stolen, so it may be forged. If it is right, the organisation can issue a new one."),
    "bad"
  ],
  unknown: [
    n("No longer checkable"),
    n("This code has expired or was disabled. The certificate may still be genuine: ask for a new one.")
  ]
};

const REFUSALS = {
  "node.undecided": [
    n("This link is paused"),
    n("The server may have lost recent changes, so this link has to be confirmed again. Ask whoever gave it to you, or the organisation that issued the certificate. The same address will then work again.")
  ],
  stopped: [
    n("This cannot be checked at the moment"),
    n("The server shows no records until its operator has repaired a fault. That says nothing about this certificate. Try again in a day or two, or ask the organisation that keeps the records.")
  ],
  "node.damaged": [
    n("This cannot be checked at the moment"),
    n("Some of the data needed for this check is damaged on the server. That says nothing about this certificate. Try again later, or ask the organisation that keeps the records.")
  ],
  misnamed: [n("Not confirmed"), n("The name on this certificate does not match the name that the organisation recorded."), "bad"],
  "node.unreadable": [
    n("Not confirmed, or mistyped"),
    n("This agency has nothing under that code. Compare each digit with what you were given. If the certificate names another address, type that address before the code."),
    "bad"
  ]
};

// Returns a node's answer about a link, with `name`, the list of its `parts`, and `partOf`: the `who` of the first link
// for which a part was made. The name is "" unless the school recorded it. With the family's code `own`, the node
// notes no visit.
async function openLink(node, secret, own) {
  const key = await linkKey(secret);
  const shown = withAuthors(await ask(node, key, "shown", own ? {own} : {}));
  const [nameSecret, name, parts, partOf] = await openPadded("name", key, shown.sealed_name);
  const isVouched =
    isSecret(nameSecret) && typeof name === "string" && (await nameHash(name, nameSecret)) === shown.who;
  return Object.assign(shown, {name: isVouched ? name : "", nameSecret, parts, partOf});
}

function isSecret(value) {
  return value instanceof Uint8Array && value.length === 16;
}

// Returns whether a family's list of parts has the right form. The family wrote it, and no node could check it.
function isListOfParts(parts) {
  const isPart = (part) => Array.isArray(part) && typeof part[0] === "string" && isSecret(part[1]);
  if (!Array.isArray(parts) || parts.length > PARTS_MAX || !parts.every(isPart)) return false;
  return unique(parts.map(([, secret]) => hex(secret))).length === parts.length;
}

// Returns {shown}, or {why, agency} for a part that shows nothing. Only a link that was made as a part for the slip of
// the `first` link counts: otherwise a family could list the certificate of a namesake, or a part of it.
// A forged name invalidates only this part, because the part's node can send one too.
async function openPart([agency, secret], first) {
  const node = nodeOfAgency(agency);
  if (!node) return {why: "unknown", agency};
  try {
    const shown = await openLink(node, secret);
    const isOurs = shown.is_part && !shown.by_school && shown.partOf === first.who && shown.name;
    return isOurs ? {shown: checkedPart(shown, agency, first.today)} : {why: "refused", agency};
  } catch (problem) {
    if (problem.code === "ended") return {why: "ended", agency};
    if (problem.code === "node.undecided") return {why: "paused", agency};
    if (problem.code === "node.damaged") return {why: "damaged", agency};
    // The first link has opened in this browser, so any error that is no Problem comes from the part's answer.
    return {why: problem instanceof Problem && problem.code !== "node.unreadable" ? "silent" : "refused", agency};
  }
}

// Returns whether a part's counts match its records. False counts could hide that another part lacks marks.
function addsUp({years, records, missing}) {
  const isCount = (count) => Number.isInteger(count) && count >= 0 && count <= COUNT_MAX;
  const periods = years.map(({period}) => period);
  const marks = records.filter(isMark).map(({period}) => period);
  const shownIn = (period) => marks.filter((other) => other === period).length;
  return (
    isCount(missing) &&
    unique(periods).length === periods.length &&
    marks.every((period) => periods.includes(period)) &&
    years.every(({period, held, later}) => isCount(held) && isCount(later) && held - later >= shownIn(period))
  );
}

// Returns a part's answer with the agency's title from the ledger, whatever the node calls itself. Throws if the answer
// could spoil what the page adds up, sorts or draws of the other parts.
function checkedPart(shown, agency, today) {
  const dates = shown.records.filter(isAchievement).map(({fields}) => fields.date);
  const texts = [shown.until, ...dates, ...shown.years.map(({period}) => period)];
  const isInForce = /^\d{4}-\d\d-\d\d$/.test(shown.until) && shown.until >= today;
  if (texts.some((text) => typeof text !== "string") || !isInForce || !addsUp(shown)) throw new TypeError(agency);
  for (const organisation of flat([shown.about, shown.records.map(({by}) => by)])) {
    organisation.registered_by = agencyTitle(agency);
  }
  certificate({parts: [shown], failures: [], checkedAt: new Date()});
  return shown;
}

// Returns the reading of a link (verdict.js). `mayOpen` can leave out some of the parts.
async function readLink(node, secret, own, mayOpen = () => true) {
  const first = await openLink(node, secret, own);
  const listed = first.by_school || first.is_part ? [] : first.parts;
  if (!first.name || !isListOfParts(listed)) throw new Problem("misnamed");
  const opened = await Promise.all(listed.filter(mayOpen).map((part) => openPart(part, first)));
  const parts = flat([first, opened.map(({shown}) => shown)]);
  return {parts, failures: opened.filter(({why}) => why), checkedAt: new Date()};
}

// Returns the title, the text and the colour for a node's refusal to show a link. Throws any other problem.
function refusalOf(problem) {
  if (problem.code === "ended") return ENDINGS[problem.details.is_unchanged ? "renewed" : problem.details.fate || "unknown"];
  if (has(REFUSALS, problem.code)) return REFUSALS[problem.code];
  throw problem;
}
