// Draws what the reader of a link sees. On paper this page is the certificate, and the family's page has it as a preview.

/* global coverHeading, wordmark -- frame.js */
/* global disc, el, flat, note, row, section, soft, unique -- parts.js */
/* global achievementRow, colouring, columnsOf, columnTitle, isAchievement, markTable, newestFirst, organisationTitle,
   scanComparison, studyYearText, whereabouts -- records.js */
/* global marksCountText, organisationsOf, verdict, yearsOf -- verdict.js */
/* global capital, dayText, t, titleOf, yearText -- words.js */
/* exported certificate */

// Returns the page for a reading (verdict.js). `extra` is {code, action, footer}: what only the real link has.
function certificate(reading, extra = {}) {
  const [first] = reading.parts;
  const issuer = first.by_school ? first.about : null;
  const organisations = organisationsOf(reading);
  const colourOf = colouring(organisations);
  const achievements = flat(reading.parts.map((part) => part.records.filter(isAchievement))).sort(newestFirst);
  const drawn = (record) => {
    const {evidence_hash} = record.fields;
    return achievementRow(record, {
      colour: colourOf(record.by),
      isFull: true,
      more: evidence_hash && scanComparison(evidence_hash)
    });
  };
  const marks = yearsOf(reading).map(yearOfMarks);
  const authors = () =>
    section(
      t("Who recorded this"),
      organisations.map((organisation) => authorRow(organisation, colourOf))
    );
  const left = section(t("Achievements"), achievements.map(drawn));
  const columns = left.length ? [[left], [marks]] : [[marks], []];
  // On paper the organisations fill the shorter column, so that one sheet is enough more often.
  if (left.length && 3 * achievements.length < linesOfMarks(reading)) {
    columns[0].push(el("div", {class: "paper"}, authors()));
    columns[1].push(el("div", {class: "screen"}, authors()));
  } else columns[1].push(authors());
  columns[1].push(extra.action);
  return {
    title: t("Record of achievement"),
    isWide: true,
    cover: [
      el("div", {class: "paper letterhead"}, issuer ? organisationTitle(issuer) : wordmark()),
      el("p", {class: "over"}, t("Record of achievement")),
      coverHeading(first.name),
      soft(issuer ? issuedText(issuer) : t("Chosen by the family."), " ", t("Other records may exist.")),
      el("p", {class: "paper soft"}, t("Printed on {day}.", {day: dayText(first.today)})),
      extra.code
    ],
    main: [
      verdict(reading),
      el(
        "div",
        {class: "columns"},
        columns.map((content) => el("section", {}, content))
      ),
      issuer && signatureLines()
    ],
    footer: extra.footer
  };
}

// Estimates how many lines the tables of marks take, with their headings.
function linesOfMarks(reading) {
  return yearsOf(reading).reduce(
    (sum, {marks}) => sum + 7 + unique(marks.map(({fields}) => fields.subject_title)).length,
    0
  );
}

function issuedText(issuer) {
  return t("Issued by {school}.", {school: flat([organisationTitle(issuer), issuer.town]).join(", ")});
}

function signatureLines() {
  const lines = [t("Head teacher"), t("Date"), t("School stamp")].map((text) => el("p", {class: "sign"}, text));
  return el("div", {class: "paper"}, el("div", {class: "three soft"}, lines));
}

function authorRow(organisation, colourOf) {
  const content = [
    el("b", {}, organisationTitle(organisation)),
    soft(whereabouts(organisation, ", ")),
    soft(t("Registered by {agency}", {agency: organisation.registered_by}))
  ];
  return row(content, null, {classes: colourOf(organisation), picture: disc("school")});
}

// Draws the marks of a school year, and says how many the school holds today.
function yearOfMarks({year, marks}) {
  const isShort = marks.length < year.held;
  const gap = () => el("span", {class: isShort && "is-wait"}, "–");
  const scales = unique(marks.map(({fields}) => fields.scale)).map((scale) => capital(titleOf("scale", scale)) + ". ");
  const terms = t("Covered: {terms}.", {terms: columnsOf(marks).map(columnTitle).join(", ")});
  const authors = unique(marks.map(({by}) => organisationTitle(by))).join(", ");
  return [
    el("h2", {}, t("Marks"), " ", el("small", {}, flat([studyYearText(year.level), yearText(year.period)]).join(", "))),
    countOfMarks(marks.length, year),
    marks.length > 0 && [
      el(
        "div",
        {class: "card after"},
        markTable(marks, (subject) => subject, gap)
      ),
      el("p", {class: "soft after"}, authors, ". ", scales, terms)
    ]
  ];
}

function countOfMarks(shown, {held, has_gaps}) {
  const rest = t("{marks} that the school holds for this year.", {marks: ""});
  if (shown < held || has_gaps || !held) {
    const gaps = has_gaps > 0 && " " + t("It may have given more.");
    return note("wait", el("strong", {}, marksCountText(shown, held)), rest, gaps);
  }
  return el("p", {}, el("b", {}, held === 1 ? t("The only mark") : t("All {count} marks", {count: held})), rest);
}
