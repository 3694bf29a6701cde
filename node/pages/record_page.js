// Shows one record to the family: its fields, its state, who recorded it, and by which law.

/* global WORDS -- page.py */
/* global hex -- bytes.js */
/* global erasurePlan, standingText, yearsText -- decisions.js */
/* global el, flat -- elements.js */
/* global saveAward -- files.js */
/* global coverHeading -- frame.js */
/* global choiceName, mayShow -- link_form.js */
/* global to -- navigation.js */
/* global facts, grouped, heading, note, paragraphs, row, section, soft -- parts.js */
/* global shareButton -- portfolio.js */
/* global agencyTitle, columnOf, columnsOf, columnTitle, isAchievement, isMark, levelText, markText, organisationTitle,
   ownDetails, ownFields, ownValue, resultOf, soleAgencyText -- records.js */
/* global childName, decides, schoolOf -- slips.js */
/* global flagSentence, flagWord, hasFlag, isCurrent, may -- state.js */
/* global dispute, hideOrErase -- wishes.js */
/* global capital, dayText, has, n, numberText, t, titleOf, translated, yearText -- words.js */
/* exported ASKERS, askerText, fieldTitle, kindsText, lineOf, listedFlags, recordPage, recordRow, stateNote, stateNotes,
   statesOf, subjectPage, valueOfMark, valueText, wrongFieldText */

const LINES = ["title", "category", "result", "awarded_by", "document_no", "subject_title"];
// The fields that distinguish records of the same kind, in reading order.
const SUMMARY_FIELDS = (
  "result title category subject_title term class_level type recipient kinds valid_until value present exit_type purpose reason_code " +
  "wrong_field right scope date shown_on received_on from"
).split(" ");
const SHORT_LABELS = {category: n("Category"), document_no: n("Document")};
const LANGUAGES = {en: "English", ru: "Русский"};

function fieldTitle(name) {
  if (has(SHORT_LABELS, name)) return translated(SHORT_LABELS[name]);
  return titleOf("label", name).replace(/_/g, " ");
}

function kindsText(kinds) {
  return kinds.map((kind) => titleOf("kind", kind)).join("; ");
}

// Returns a field's value in words; "" for hashes and the codes of schools, which tell a parent nothing.
function valueText(name, value, fields = {}) {
  if (LINES.includes(name)) return String(value);
  if (ownFields({fields}).includes(name)) return ownValue(value);
  if (
    value === null ||
    value instanceof Uint8Array ||
    /^[0-9a-f]{32,}$/.test(value) ||
    /^(org_id|from_org)$/.test(name)
  )
    return "";
  if (Array.isArray(value)) return value.map((item) => valueText(name, item, fields)).join("; ");
  if (typeof value === "object")
    return Object.keys(value)
      .map((key) => fieldTitle(key) + ": " + valueText(key, value[key], value))
      .join(", ");
  if (name === "lang" && has(LANGUAGES, value)) return LANGUAGES[value];
  if (name === "recipient") return agencyTitle(value);
  if (name === "value") return valueOfMark(value, fields.scale);
  if (/^\d{4}-\d\d-\d\d$/.test(value)) return dayText(value);
  if (name === "wrong_field") return wrongFieldText(value);
  return titleOf(name === "kinds" ? "kind" : name, value);
}

function wrongFieldText(name) {
  return titleOf(has(WORDS.titles.wrong_field, name) ? "wrong_field" : "label", name);
}

function valueOfMark(value, scale) {
  if (scale === "ru5") return value + " (" + titleOf("value", value) + ")";
  return scale === "pass_fail" ? titleOf("value", value) : value;
}

// Returns a record of any kind in a line. A kind that is newer than this page shows its first fields.
function lineOf({kind, fields}) {
  const said = (names) => names.filter((name) => has(fields, name) && valueText(name, fields[name], fields));
  const known = said(SUMMARY_FIELDS);
  const texts = (known.length ? known : said(Object.keys(fields))).slice(0, 3).map((name) => {
    const isPlain = known.length && typeof fields[name] !== "number" && name !== "right";
    return (isPlain ? "" : fieldTitle(name) + ": ") + valueText(name, fields[name], fields);
  });
  return flat([texts, ownDetails({fields})]).join(" · ") || titleOf("kind", kind);
}

// A restriction holds for all records, so lists do not repeat it.
function listedFlags({flags}) {
  return flags.filter((flag) => flag !== "restricted");
}

// Returns the words for a record's flags.
function statesOf(slip, record) {
  const words = listedFlags(record).map((flag) => flagText(slip, record, flag));
  return flat([words, record.is_end_suspect && t("the change is suspect")]);
}

// Returns a flag's word, with what has followed from it.
function flagText(slip, record, flag) {
  return flat([flagWord(flag), flagDetail(slip, record, flag)]).join("; ");
}

function flagDetail(slip, record, flag) {
  if (flag === "hidden") return record.erasure && erasurePlan(record.erasure);
  const day = flag === "objected" && record.answered_on && dayText(record.answered_on);
  return day && t("the organisation replied on {day} that the record is correct", {day});
}

// Explains each flag of a record, and what the family can do about a theft.
function stateSentences(slip, record) {
  const explained = (flag) => {
    const detail = flagDetail(slip, record, flag);
    return flagSentence(flag) + (detail ? " " + capital(flagText(slip, record, flag)) + "." : "");
  };
  const isInDoubt = record.is_end_suspect || (hasFlag(record, "suspect") && isCurrent(record));
  return flat([
    record.flags.map(explained),
    record.is_end_suspect && t("That change is suspect, because it was signed with a key that has been reported stolen."),
    isInDoubt && t("It may be false. Ask the office to check it.")
  ]);
}

function stateNote(text) {
  return el("span", {class: "state"}, text);
}

function stateNotes(slip, record) {
  return statesOf(slip, record).map(stateNote);
}

// A request to erase is filed under the year of asking, but is about other years.
function yearsAbout({kind, fields, period}) {
  return kind === "request" ? yearsText(fields.period) : yearText(period);
}

function recordRow(slip, record) {
  return row([lineOf(record), soft(yearsAbout(record)), stateNotes(slip, record)], to(recordPage, slip, record));
}

function subjectPage(slip, subject, period) {
  const marks = slip.seen.records.filter(
    (mark) => isMark(mark) && mark.fields.subject_title === subject && mark.period === period
  );
  const order = columnsOf(marks);
  marks.sort((one, other) => order.indexOf(columnOf(one)) - order.indexOf(columnOf(other)));
  return marks.length === 1
    ? recordPage(slip, marks[0])
    : [
        heading(subject),
        section(
          "",
          marks.map((mark) => recordRow(slip, mark))
        )
      ];
}

function rightsRows(slip, record, mayShare) {
  const forWallet = [t("Save for a wallet (Open Badges)"), soft(t("The file names the organisation."))];
  return [
    may(record, "object") && !record.asked_by && row(t("Something here is wrong"), to(dispute, slip, record)),
    row(t("Who may read this record, and under which law"), to(lawPage, slip, record)),
    mayShare && row(forWallet, () => saveAward(slip, record)),
    decides(slip) && row(t("Hide or erase records"), to(hideOrErase, slip))
  ];
}

// The cover has a mark's term and a request's years. A request's deadline is not the day of the erasure.
function isSaidBetter(record, name) {
  if (record.kind === "request") return ["period", "deadline"].includes(name);
  return name === "result_type" && columnOf(record) !== "exam";
}

function recordPage(slip, record) {
  const {fields, kind} = record;
  const isAward = isAchievement(record);
  const title = isAward ? resultOf(record) || fields.title : fields.subject_title || titleOf("kind", kind);
  const inCover = isAward ? ["title", "result", "level", "date"] : ["subject_title", "school_year"];
  const order = [...ownFields(record), ...Object.keys(WORDS.titles.label)];
  const names = Object.keys(fields)
    .filter((name) => !inCover.includes(name) && !isSaidBetter(record, name))
    .sort((one, other) => order.indexOf(one) - order.indexOf(other));
  const pairs = names.map((name) => [fieldTitle(name), valueText(name, fields[name], fields)]);
  const mayShare = mayShow(slip, record) && decides(slip);
  const states = stateSentences(slip, record);
  return {
    title: fields.title || title,
    cover: [
      el(
        "p",
        {class: "over"},
        flat([isAward || isMark(record) ? titleOf("kind", kind) : schoolOf(slip), levelText(fields.level)]).join(" · ")
      ),
      coverHeading(title),
      isAward && title !== fields.title && paragraphs(fields.title),
      isMark(record) && el("p", {}, capital(columnTitle(columnOf(record))), ": ", el("b", {}, markText(record))),
      soft(flat([childName(slip.child), isAward ? dayText(fields.date) : yearsAbout(record)]).join(" · ")),
      mayShare && el("div", {class: "actions screen"}, shareButton([choiceName(slip, record)]))
    ],
    main: [
      el(
        "div",
        {class: "stack"},
        states.length > 0 && note("wait", paragraphs(states)),
        slip.seen.decisions.some((one) => hex(one.record) === hex(record.record)) && el("p", {}, standingText(slip, record.record)),
        facts(pairs),
        certification(record)
      ),
      section(t("Your rights"), rightsRows(slip, record, mayShare))
    ],
    footer: paragraphs(record.until && t("Kept until {day}.", {day: dayText(record.until)}))
  };
}

// Says who recorded it. The box is green only for a record that stands, and a thief's record is nobody's.
function certification(record) {
  if (!record.by || hasFlag(record, "suspect")) return null;
  const recorded = t("{who} recorded this on {day}.", {who: organisationTitle(record.by), day: dayText(record.on)});
  if (!record.is_certified || !may(record, "stand")) {
    return el("div", {class: "card pad"}, paragraphs(recorded, soleAgencyText()));
  }
  const why = t("It says that other agencies keep this record's fingerprint, so nobody can change it unnoticed.");
  return note("good", el("strong", {}, t("Certified, according to the server.")), " ", why, el("p", {class: "after"}, recorded));
}

function lawPage(slip, record) {
  const readerText = ([role, pairs]) =>
    titleOf("role", role) + " (" + pairs.map(([, purpose]) => titleOf("purpose", purpose)).join(", ") + ")";
  const programs = {system: t("the agency's own computer"), feed: t("from the organisation's own system")};
  const roleText = ({role}) => programs[role] || titleOf("role", role);
  return [
    heading(t("Who may read this record, and under which law")),
    facts([
      [t("What"), titleOf("kind", record.kind) + ": " + lineOf(record)],
      [
        t("Recorded"),
        flat([dayText(record.on), roleText(record.author), record.by && organisationTitle(record.by)]).join(", ")
      ],
      [t("Asked for by"), record.asked_by && askerText(slip, record.asked_by)],
      [t("Entered by"), record.staff.map(roleText).join("; ")],
      [t("Law"), record.act && titleOf("act", record.act) + ", " + titleOf("article", record.article)],
      [t("Kept until"), record.until && dayText(record.until)],
      [
        t("Who may read it"),
        grouped(record.readers, ([role]) => role)
          .map(readerText)
          .join("; ")
      ],
      [t("Number"), numberText(hex(record.record))]
    ])
  ];
}

const ASKERS = {
  you: n("you"),
  other_parent: n("the other parent"),
  parent: n("a parent"),
  pupil: n("the pupil"),
  paper: n("the family, on paper"),
  family: n("the family"),
  school: n("the organisation")
};

function askerText({seen}, asker) {
  const who = new Map(seen.askers).get(asker) || "family";
  return who === "family" ? t("the holder of slip {number}", {number: numberText(asker)}) : translated(ASKERS[who]);
}
