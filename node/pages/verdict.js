// Reports what is missing from an opened link. The verdict is green only if nothing is missing.
// The page checks no signature, so the verdict names the agencies whose word it repeats.
//
// A *reading* is {parts, failures, ...}. `parts` are the nodes' answers to "shown", each with its checked `name`; the
// first link comes first. `failures` are the parts that showed nothing, each {why, agency}.

/* global el, flat -- elements.js */
/* global grouped, link, note, paragraphs, soft, unique -- parts.js */
/* global agencyTitle, isAchievement, isExpired, isMark, organisationKey, organisationTitle,
   soleAgencyText -- records.js */
/* global isSameName -- secrets.js */
/* global dateText, dayText, n, t, translated, yearText -- words.js */
/* exported laterMarksText, marksCountText, organisationsOf, shortcomings, verdict, verdictTitle, yearsOf */

const FAILURES = {
  silent: n("{agency} did not answer, so its records are missing."),
  paused: n("The records at {agency} are paused. Ask whoever gave you this link to confirm it again."),
  damaged: n("{agency} cannot show its records now, because data on the server is damaged."),
  ended: n("The records at {agency} are no longer shown."),
  refused: n("Some records in this link are not shown: {agency} does not confirm them."),
  unknown: n("Some records in this link are not shown: their agency cannot be checked from here.")
};

function marksOfYear(part, year) {
  return part.records.filter((record) => isMark(record) && record.period === year.period);
}

// Adds `due`: the number of marks that a complete link shows.
function counted(year) {
  return Object.assign({}, year, {due: year.held - year.later});
}

// Returns each school year of marks in a reading, the newest first: {part, year, marks}.
function yearsOf({parts}) {
  const ofPart = (part) => part.years.map((year) => ({part, year: counted(year), marks: marksOfYear(part, year)}));
  const years = flat(parts.map(ofPart));
  return years.sort((one, other) => other.year.period.localeCompare(one.year.period));
}

function organisationsOf({parts}) {
  const all = flat(parts.map((part) => [part.years.length > 0 && part.about, part.records.map((record) => record.by)]));
  return grouped(all, organisationKey).map(([, [first]]) => first);
}

// Returns the parts that show records. A family's link begins at its school, even if it shows only a club's award.
function partsShown({parts}) {
  return parts.filter((part) => part.records.length);
}

function namesAgree({parts}) {
  return parts.every(({name}) => isSameName(name, parts[0].name));
}

// Returns how many records an earlier part shows too. A slip can put the same prize into several parts.
function repeatsIn({parts}) {
  const records = flat(parts.map((part) => part.records)).filter((record) => isMark(record) || isAchievement(record));
  const fact = (fields) => Object.assign({}, fields, {value: "", scale: ""}); // two stays may differ about a mark
  const texts = records.map(({by, kind, fields}) => JSON.stringify([organisationKey(by), kind, fact(fields)]));
  return texts.length - unique(texts).length;
}

function marksCountText(shown, due) {
  return t("{shown} of {count} marks", {shown, count: due});
}

function laterMarksText(years) {
  const size = years.reduce((sum, {year}) => sum + year.later, 0);
  return size > 0 && t("Marks for later terms, recorded after this was issued: {size}.", {size});
}

// Returns what is missing, the gravest first: pairs of a verdict and a sentence.
function shortcomings(reading) {
  const {parts, failures} = reading;
  const years = yearsOf(reading);
  const unshown = years.reduce((sum, {year, marks}) => sum + year.due - marks.length, 0);
  const ended = parts.reduce((sum, part) => sum + part.missing, 0);
  const found = failures.map(({why, agency}) => [
    t("Only partly checked"),
    translated(FAILURES[why], {agency: agencyTitle(agency)})
  ]);
  if (!failures.length && !parts.some((part) => part.records.length)) {
    found.push([t("No longer valid"), t("None of the chosen records can be shown any more.")]);
  }
  const records = flat(parts.map((part) => part.records));
  const expired = records.filter((record) => isExpired(record, parts[0].today));
  for (const {fields} of expired) {
    found.push([
      expired.length === records.length ? t("Expired") : t("Confirmed, but some records are no longer valid"),
      t("{title} was valid only until {day}.", {title: fields.title, day: dayText(fields.expires)})
    ]);
  }
  if (!namesAgree(reading)) {
    const names = parts.map(({name, about}) => name + " (" + organisationTitle(about) + ")").join("; ");
    found.push([
      t("Confirmed, but the names differ"),
      t("The records are held under different names: {names}.", {names})
    ]);
  }
  const repeats = repeatsIn(reading);
  if (repeats) {
    found.push([t("Confirmed, but records are repeated"), t("Duplicate records: {size}.", {size: repeats})]);
  }
  const fewer =
    unshown === 1
      ? t("Confirmed, but one mark is not shown")
      : t("Confirmed, but {count} marks are not shown", {count: unshown});
  for (const {year, marks} of years.filter(({year, marks}) => marks.length < year.due)) {
    found.push([fewer, yearText(year.period) + ": " + marksCountText(marks.length, year.due) + "."]);
  }
  for (const {year} of years.filter(({year}) => year.has_gaps)) {
    const text = t(
      "{year}: the school may have given other marks that were not recorded or have been erased.",
      {year: yearText(year.period)}
    );
    found.push([t("Confirmed, but marks may be missing"), text]);
  }
  if (ended) {
    found.push([
      t("Confirmed, but some records are no longer valid"),
      t("Chosen records that are no longer shown: {size}.", {size: ended})
    ]);
  }
  const uncertified = records.filter((record) => !record.is_certified).length;
  if (uncertified && !soleAgencyText()) {
    found.push([
      t("Confirmed, but not yet certified"),
      t("Records that other agencies have not yet certified: {size} of {all}.", {size: uncertified, all: records.length})
    ]);
  }
  return found;
}

function agenciesOf(parts) {
  return unique(parts.map(({about}) => about.registered_by));
}

function confirmedText(reading) {
  const titles = agenciesOf(partsShown(reading));
  const who = titles.join(", ");
  return titles.length > 1 ? t("These records are confirmed by {who}", {who}) : t("{who} confirms these records", {who});
}

function verdictTitle(reading) {
  const [gravest] = shortcomings(reading);
  return gravest ? gravest[0] : confirmedText(reading);
}

function samePersonText(reading) {
  return (
    partsShown(reading).length > 1 &&
    namesAgree(reading) &&
    t("Each organisation keeps its records under this name. That they are about one person is the word of whoever made this link.")
  );
}

// Folds away what the verdict rests on, and how to check more.
function howChecked(reading) {
  const shown = partsShown(reading);
  const who = agenciesOf(shown.length ? shown : reading.parts).join(", ");
  const when = dateText(reading.checkedAt, {month: "short", hour: "2-digit", minute: "2-digit"});
  const texts = [
    reading.isPreview ? t("This is a preview.") : t("This page shows the answer of {who}, given on {when}.", {who, when}),
    reading.parts[0].proof
      ? t("The name was signed together with the record.")
      : t("The organisation gave the name separately from the records."),
    samePersonText(reading),
    soleAgencyText(),
    t("To check the signatures as well, an auditor needs the records as a saved file.")
  ];
  return el("details", {class: "stack"}, el("summary", {}, t("How this was checked")), paragraphs(texts));
}

// Draws the verdict for the screen, and for paper what is missing. A printout never claims to be confirmed.
function verdict(reading) {
  const found = shortcomings(reading);
  const missing = paragraphs(found.map(([, text]) => text));
  const onScreen = note(
    (found.length ? "wait" : "good") + " verdict screen",
    el("strong", {}, verdictTitle(reading)),
    missing,
    reading.again && reading.failures.some(({why}) => why === "silent") && link(t("Try again"), reading.again),
    howChecked(reading)
  );
  onScreen.setAttribute("role", "status");
  const onPaper = note(
    "wait",
    el("strong", {}, t("Please note")),
    missing.map((text) => text.cloneNode(true))
  );
  const remarks = [soft(samePersonText(reading)), soft(soleAgencyText())];
  return [onScreen, el("div", {class: "paper"}, found.length > 0 && onPaper, remarks)];
}
