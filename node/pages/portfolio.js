// Draws the first page: what waits for the family, one child's newest and earlier records from all slips, and who keeps them.

/* global addSlip, slipSettings -- adding.js */
/* global hex -- bytes.js */
/* global wishRows -- decisions.js */
/* global el, flat -- elements.js */
/* global endedRequests -- endings.js */
/* global finish, start -- family.js */
/* global download, expiryNotice -- files.js */
/* global coverHeading -- frame.js */
/* global linkForm, newDraft -- link_form.js */
/* global visitLinks -- links.js */
/* global whoLookedRow -- looks.js */
/* global rowForOneOf, shownChild, to -- navigation.js */
/* global folded, news, notices -- news.js */
/* global goToSlip, newDigits, showChild, showSlip -- opening.js */
/* global otherSlipsOpened -- other_slips.js */
/* global button, disc, facts, grouped, heading, icon, link, paragraphs, row, section, soft, unique -- parts.js */
/* global recordPage, recordRow, stateNote, stateNotes, statesOf, subjectPage -- record_page.js */
/* global achievementRow, colouring, isAchievement, isMark, levelOf, markTable, newestFirst, soleAgencyText,
   studyYearText, whereabouts -- records.js */
/* global share -- shares.js */
/* global childName, decides, isAtKnownNode, openSlipsOf, recordsOf, schoolOf, slips, slipsOf,
   slipText -- slips.js */
/* global hasFlag, isCurrent -- state.js */
/* global attendancePage, isAttendance, latestMarks -- terms.js */
/* global hideOrErase -- wishes.js */
/* global capital, dayText, numberText, t, titleOf, yearText -- words.js */
/* exported colouringOf, home, shareButton */

const LATEST_MAX = 2; // achievements that leave room for marks on the first screen of a phone

function home() {
  const ofChild = slipsOf(shownChild);
  if (!slips.some((slip) => slip.seen)) return start();
  const records = recordsOf(shownChild);
  const open = openSlipsOf(shownChild);
  const colourOf = colouringOf(shownChild);
  const achievements = records
    .filter(({slip, record}) => isAchievement(record) && isNewestShown(slip, record))
    .sort((one, other) => newestFirst(one.record, other.record));
  const drawn = ({slip, record}) =>
    achievementRow(record, {
      colour: colourOf(record.by),
      more: stateNotes(slip, record),
      pressed: to(recordPage, slip, record)
    });
  const unasked = section("", ofChild.filter(isUnasked).map(offerToShow), "unasked");
  const shieldMeans = t("Certified, according to the server. Next to this symbol is who made the record.");
  const legend = el("p", {class: "soft after"}, icon("shield"), " ", shieldMeans);
  const urgent = flat([notices(ofChild), open.map(expiryNotice)]);
  const opened = flat(open.map(otherSlipsOpened)); // never folded; after the marks if the top is taken
  const waiting = urgent.length ? flat(folded(urgent)) : opened;
  const latest = achievements
    .filter(({slip, record}) => !statesOf(slip, record).length)
    .slice(0, waiting.length ? 1 : LATEST_MAX);
  const earlier = achievements.filter((achievement) => !latest.includes(achievement));
  return {
    menu: link(t("Your rights"), () => document.getElementById("rights").focus()),
    cover: portfolioCover(records, open),
    main: [
      el("div", {class: "stack"}, waiting),
      el("div", {class: "newest"}, section(t("Latest achievements"), latest.map(drawn), "latest"), latestMarks(records)),
      el("div", {class: "stack after"}, urgent.length > 0 && opened, unasked),
      news(open, latest.map(({record}) => record)),
      section(t("What the family asked for"), ofChild.filter((slip) => slip.seen).map(wishRows)),
      endedRequests(open),
      yearByYear(records, earlier, drawn, latest.length > 0),
      achievements.some(({record}) => record.is_certified) && legend,
      soleAgencyText() && el("p", {class: "soft after"}, soleAgencyText()),
      whomToAsk(open),
      section(t("Who keeps these records"), [
        ofChild.map((slip) => keeperRow(slip, colourOf)),
        row(t("Add a slip"), to(addSlip))
      ]),
      section(t("Others in your family"), unique(slips.map(({child}) => child)).map(childRow)),
      rights(
        ofChild.filter((slip) => slip.seen),
        open
      ),
      el("p", {class: "buttons after screen"}, button(t("Close the portfolio"), finish))
    ]
  };
}

// A correction that is dated after the leaving is withheld. The result then stays in its place, marked as corrected.
// So does a result that a thief has withdrawn.
function isNewestShown({seen}, record) {
  const hasCorrection = () => seen.records.some(({replaces}) => hex(replaces) === hex(record.record));
  return isCurrent(record) || ((hasFlag(record, "corrected") || record.is_end_suspect) && !hasCorrection());
}

function colouringOf(child) {
  return colouring(
    flat([openSlipsOf(child).map(({seen}) => seen.about), recordsOf(child).map(({record}) => record.by)])
  );
}

function portfolioCover(records, open) {
  const present = open.find((slip) => !slip.isFormer);
  const [year] = flat(records.map(({record}) => record.period)).sort();
  const facts = [
    present && studyYearText(present.seen.pupil.level),
    year && t("records since {year}", {year: year.slice(0, 4)})
  ];
  const mayShare = open.some((slip) => decides(slip) && !slip.seen.has_left);
  const attends = records.some(({record}) => isMark(record) || isAttendance(record) || record.fields.class_level);
  return [
    coverHeading(childName(shownChild) || t("Your records")),
    soft(capital(flat(facts).join(" · "))),
    el("div", {class: "buttons screen"}, attends && button(t("Attendance"), to(attendancePage)), mayShare && shareButton([]))
  ];
}

// Says where to bring a diploma. A former school is never named: a diploma could tell it where the child lives now.
function whomToAsk(open) {
  const slip = open.find(({isFormer}) => !isFormer);
  if (!slip) return null;
  const advice = t("Is an achievement missing? Take the diploma to the office of {school}, and ask them to record it.", {
    school: schoolOf(slip)
  });
  const number = slip.seen.about.telephone;
  return el("p", {class: "soft after screen"}, advice, number && " " + t("Telephone: {number}.", {number}));
}

function shareButton(ticked) {
  return button([icon("share"), t("Share or print")], to(linkForm, newDraft(ticked)), "main");
}

// Returns the child's year of study in a school year, or 0 unless all its enrolments and marks agree.
// An enrolment in summer does not count, because it may state the class of the next school year.
function levelIn(records, period) {
  const live = records.filter(({record}) => record.period === period && isCurrent(record));
  const entered = live
    .filter(({record}) => record.kind === "enrolment" && record.fields.date < period.slice(-4) + "-06-01")
    .map(({record}) => record.fields.class_level);
  const marks = live.filter(({record}) => isMark(record));
  const levels = unique([...entered, ...marks.map(({slip, record}) => levelOf(slip.seen, [record]))]);
  return levels.length === 1 ? levels[0] : 0;
}

// `achievements` are those that the page does not show already.
function yearByYear(records, achievements, drawn, hasLatest) {
  const marks = records.filter(({record}) => isMark(record));
  const periods = unique([...achievements, ...marks].map(({record}) => record.period))
    .sort()
    .reverse();
  const year = (period) => {
    const ofYear = (some) => some.filter(({record}) => record.period === period);
    const level = studyYearText(levelIn(records, period));
    const tables = grouped(ofYear(marks), ({slip}) => slip).map(([slip, ofSlip]) =>
      foldedMarks(
        slip,
        ofSlip.map(({record}) => record),
        marks.some((mark) => mark.slip !== slip)
      )
    );
    const title = level ? [level, " ", el("span", {class: "soft"}, yearText(period))] : yearText(period);
    return el("li", {}, el("h3", {}, title), section("", [ofYear(achievements).map(drawn), tables]));
  };
  const ofChild = slipsOf(shownChild);
  const elsewhere = section("", earlierRecordsRows(ofChild, records));
  const open = openSlipsOf(shownChild);
  const hasNothing = !hasLatest && !periods.length && !elsewhere.length;
  const isEmpty = hasNothing && open.length === ofChild.length && !open.some(hasLeft);
  const expired = t("Each record is destroyed when its retention period ends. This page warns you a year in advance.");
  const content = flat([
    periods.length > 0 && el("ol", {class: "years"}, periods.map(year)),
    isEmpty && paragraphs(t("No results or awards are recorded yet.")),
    elsewhere,
    open.some(hasLeft) && [soft(afterLeavingText()), soft(expired)]
  ]);
  return content.length > 0 && [el("h2", {}, t("Year by year")), el("div", {class: "stack"}, content)];
}

// Offers each former school whose records are not shown, or the form for its slip if the page has none.
function earlierRecordsRows(ofChild, records) {
  const former = ofChild.filter((slip) => slip.isFormer);
  const hasMoved = records.some(
    ({record}) => isCurrent(record) && /^(transfer|re_entry)$/.test(record.fields.entry_type)
  );
  if (!former.length && !ofChild.some(isUnasked) && hasMoved && !slips[0].isFormer) {
    const advice = t(
      "If you have a slip from a former organisation, or an earlier slip from this organisation, press here to add it."
    );
    return [offer(t("Records from earlier years"), advice, to(addSlip))];
  }
  return former.filter((slip) => !slip.seen).map(offerToShow);
}

// Returns whether a slip that is not known as a former school's waits for the family's press.
function isUnasked(slip) {
  return !slip.seen && !slip.isFormer && !slip.isChosen;
}

function offerToShow(slip) {
  const why = slip.isFormer ? whyNotShown(slip) : t("This page contacts it only if you press here.");
  return offer(t("Show the records from {school}", {school: schoolOf(slip)}), why, () => showSlip(slip));
}

function offer(title, text, pressed) {
  return row([el("b", {}, title), soft(text)], pressed, {classes: "screen", picture: disc("school", true)});
}

function hasLeft({seen}) {
  return Boolean(seen.pupil.left_on);
}

// The text is the same whether or not anything is withheld.
function afterLeavingText() {
  return t(
    "A former organisation does not show what clubs and examination offices record after a pupil has left, except a graduate's examination results, because that could reveal where the pupil lives now."
  );
}

// The table is made when it is opened, because an old phone takes seconds for hundreds of marks.
function foldedMarks(slip, marks, isNamed) {
  const live = marks.filter(isOpenMatter);
  const subjectHead = (subject, some) => [
    link(subject, to(subjectPage, slip, subject, some[0].period)),
    statesOfMarks(slip, some)
  ];
  const content = [el("b", {}, t("Marks")), isNamed && soft(schoolOf(slip)), statesOfMarks(slip, live)];
  const summary = el("summary", {class: "item"}, disc("marks"), el("div", {}, content));
  const fill = () => details.lastChild === summary && details.append(markTable(marks, subjectHead));
  const details = el("details", {class: colouringOf(slip.child)(slip.seen.about), toggle: fill}, summary);
  return details;
}

// Earlier versions of a mark are history, unless a thief has withdrawn the mark.
function isOpenMatter(mark) {
  return isCurrent(mark) || (mark.is_end_suspect && hasFlag(mark, "withdrawn"));
}

function statesOfMarks(slip, marks) {
  const live = marks.filter(isOpenMatter);
  return unique(flat((live.length ? live : marks).map((mark) => statesOf(slip, mark)))).map(stateNote);
}

// Organisations

function keeperRow(slip, colourOf) {
  const title = el("b", {}, schoolOf(slip));
  if (slip.seen) {
    const content = [title, soft(whereabouts(slip.seen.about)), slip.isFormer && soft(t("A former organisation"))];
    return row(content, to(keeperPage, slip), {classes: colourOf(slip.seen.about), picture: disc("school")});
  }
  return row([title, soft(whyNotShown(slip))], () => goToSlip(slip), {picture: disc("school", true)});
}

function whyNotShown({isFormer, problem}) {
  if (isFormer) return t("A former organisation. This page contacts it only if you press here.");
  if (!problem) return t("Press here to open this slip.");
  if (problem.code === "waits") return t("Waiting for a response…");
  if (problem.code === "node.damaged") return t("Data on the server is damaged. Press here to try again.");
  return /ended|stolen/.test(problem.code)
    ? t("This slip no longer works")
    : t("No response. Press here to try again.");
}

// Returns the page about one slip: its organisation, and the records that are neither marks nor achievements.
function keeperPage(slip) {
  const {about, pupil, records} = slip.seen;
  const others = records.filter((record) => !isMark(record) && !(isAchievement(record) && isCurrent(record)));
  others.sort((one, other) => other.period.localeCompare(one.period));
  const ofKind = ([kind, some]) =>
    section(
      titleOf("kind", kind),
      some.map((record) => recordRow(slip, record))
    );
  const left =
    pupil.left_on &&
    t("The pupil left this organisation on {day}. This slip still works. The new organisation will give you its own slip.", {
      day: dayText(pupil.left_on)
    });
  return [
    heading(schoolOf(slip)),
    paragraphs(left, left && afterLeavingText()),
    facts([
      [t("Town"), about.town],
      [t("Telephone"), about.telephone],
      [t("Registered by"), about.registered_by],
      [t("Your slip"), numberText(slip.number)]
    ]),
    section("", [!slip.seen.waits && row(t("New digits"), to(newDigits, slip)), slipSettings(slip)]),
    grouped(others, ({kind}) => kind).map(ofKind)
  ];
}

// If a child has a single slip, a press on the child is a press on that slip.
function childRow(child) {
  const [first, second] = slipsOf(child);
  const pressed = () => (second || first.seen || first.isFormer || !isAtKnownNode(first) ? showChild(child) : showSlip(first));
  return child !== shownChild && row(childName(child) || slipText(first), pressed);
}

// Lists the family's rights. A view-only slip is offered only the actions that it may use.
function rights(seen, open) {
  const sharing = open.filter((slip) => decides(slip) && !slip.seen.has_left);
  const rows = [
    seen.length > 0 && row(t("Your links and certificates"), visitLinks),
    rowForOneOf(sharing, t("Let one other office see some records"), share),
    whoLookedRow(open),
    rowForOneOf(seen.filter(decides), t("Hide or erase records"), hideOrErase),
    rowForOneOf(open, t("Save everything"), download)
  ];
  return el("div", {class: "screen"}, el("h2", {id: "rights", tabindex: "-1"}, t("Your rights")), section("", rows));
}
