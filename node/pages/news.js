// Shows at the top of the first page what the family has to know or to decide, and what is new.

/* global hex -- bytes.js */
/* global changeText, newRecordText, recordName -- changes.js */
/* global waitingNotices, wishText -- decisions.js */
/* global disablingNotices -- disabling.js */
/* global el, flat -- elements.js */
/* global endingNotice -- endings.js */
/* global looksOf, whoLooked -- looks.js */
/* global to -- navigation.js */
/* global grouped, heading, note, paragraphs, row, section, soft, unique -- parts.js */
/* global pausedTasks -- paused.js */
/* global askerText, lineOf, recordPage, recordRow, stateNotes -- record_page.js */
/* global isAchievement -- records.js */
/* global recordOf, schoolOf, slips -- slips.js */
/* global flagWord, hasFlag, isCurrent -- state.js */
/* global capital, dayOf, dayText, has, n, t, titleOf, translated -- words.js */
/* exported causeText, folded, news, notices, restores */

// A family has been handed the notice, and knows which class the child is in. The end of a share has a notice of its own.
const NEVER_NEW = ["notice", "enrolment", "consent_withdrawal"];
const CAUSES = {
  restore: n("The server was restored from a copy on {day}."),
  rollback: n("On {day}, the database on the server went back to an earlier state."),
  fork: n("A fault on the server was repaired on {day}."),
  keys: n("On {day}, the server lost the keys to some of its records."),
  repair: n("The history of records on the server was repaired on {day}.")
};

// Draws the first two notices, and folds the rest. Those with something to press come first.
function folded(...some) {
  const all = flat(some);
  const tasks = all.filter((notice) => notice.querySelector("button"));
  const [first, second, ...rest] = unique([...tasks, ...all]);
  const summary = el("summary", {}, t("More notices: {number}", {number: rest.length}));
  return [first, second, rest.length > 0 && el("details", {class: "stack"}, summary, rest)];
}

// Returns the notices of a child's slips. Slips whose nodes have had the same loss share one notice of it.
function notices(ofChild) {
  const troubled = ofChild.filter(({seen}) => seen && (seen.waits || lossesOf(seen).length));
  const event = ({seen}) => lossesOf(seen).map(causeText).pop();
  return [grouped(troubled, event).map(lossNotice), ofChild.map(noticesOf)];
}

function whose(...some) {
  return slips.length > 1 && el("strong", {}, some.map(schoolOf).join(", "));
}

function noticesOf(slip) {
  const {seen, problem} = slip;
  if (!seen) {
    if (problem && problem.code === "node.damaged") {
      const agency = schoolOf(slip);
      return note("wait", t("{agency} cannot show its records now, because data on the server is damaged.", {agency}));
    }
    const isSilent = problem && !/waits|ended|stolen/.test(problem.code);
    return (
      isSilent && note("wait", t("{agency} did not answer, so its records are missing.", {agency: schoolOf(slip)}))
    );
  }
  const left = t(
    "The organisation's agency has left the ledger. Nothing new is recorded, and you cannot share records or create links. You can still read, object to, restrict and erase records, and undo your requests."
  );
  return [
    seen.has_left && note("wait", whose(slip), paragraphs(left)),
    disablingNotices(slip),
    !seen.waits && [waitingNotices(slip, () => whose(slip)), endingNotice(slip, whose(slip)), shorterRetention(slip)]
  ];
}

// Returns the losses that a node reports, the newest last.
function lossesOf({restores, paused}) {
  return flat([restores, paused]);
}

// Says what the family has to do after a loss, and then why.
function lossNotice([cause, some]) {
  const waits = t(
    "Viewing, sharing and erasing records are paused for a few days. You can still restrict the records and undo your sharing or erasure requests."
  );
  const safe = t("Your results and awards are safe: the server has checked that none is missing.");
  return note(
    "wait",
    whose(...some),
    pausedTasks(some),
    paragraphs(
      repeatText(flat(some.map(({seen}) => seen.restores))),
      some.some(({seen}) => seen.waits) && waits,
      cause && flat([cause, some.every(({isWhole}) => isWhole) && safe]).join(" ")
    )
  );
}

// Says why a node may have lost data. A loss that was stored before release 0.5.0 has no reason.
function causeText({on, reason}) {
  const text = has(CAUSES, reason) ? CAUSES[reason] : n("The server was restored or repaired on {day}.");
  return translated(text, {day: dayText(on)});
}

// Asks the family to repeat its recent requests, which may be lost. The node cannot know which.
function repeatText(losses) {
  if (!losses.length) return null;
  const [since] = losses.map((loss) => loss.since).sort();
  return since
    ? t("Any changes that you made here since {day} may have been lost. Please make them again.", {day: dayText(since)})
    : t("Any changes that you made here earlier may have been lost. Please make them again.");
}

// Returns the notice of a loss for a slip that is not opened yet.
function restores(state) {
  const losses = lossesOf(state);
  return losses.length > 0 && note("wait", paragraphs(repeatText(losses), losses.map(causeText).pop()));
}

// Warns that the agencies are shortening a retention period, while the family can still save them.
function shorterRetention(slip) {
  const lines = slip.seen.shorter_retention.map(({kind, months_before, months_after, after}) =>
    t("{kind}: the retention period is being reduced from {before} months to {now}. Older records will be destroyed after {day}.", {
      kind: titleOf("kind", kind),
      before: months_before,
      now: months_after,
      day: dayText(after)
    })
  );
  return lines.length > 0 && note("wait", whose(slip), paragraphs(lines, t("Save the records that you want to keep.")));
}

// `shown` are the achievements that the first page has at its top.
function news(open, shown) {
  return section(t("Since your last visit"), open.map((slip) => newsOf(slip, shown)), "news");
}

// Returns what has come since the slip's last visit before today.
function newsOf(slip, shown) {
  const {visits, today, records, key} = slip.seen;
  const lastVisit = visits.filter((hour) => dayOf(hour) < today).pop();
  if (!lastVisit) return [];
  const isNew = (record) => record.on >= dayOf(lastVisit) && !record.was_seen && !NEVER_NEW.includes(record.kind);
  const fresh = records.filter((record) => isNew(record) && isCurrent(record) && record.asked_by !== key.slip);
  const recent = looksOf(slip).filter(({hour}) => hour >= lastVisit);
  const newsRow = (title, text, pressed) => row([el("b", {}, title), soft(text)], pressed);
  const ofKind = ([kind, some]) => {
    const title = t("New: {what}", {what: titleOf("kind", kind)});
    const text =
      some.length > 3 || isAchievement(some[0]) // an achievement is named once, under its year
        ? t("New records: {size}", {size: some.length})
        : some.map((record) => newLine(slip, record)).join("; ");
    return newsRow(
      title,
      text,
      to(() => [
        heading(title),
        section(
          "",
          some.map((record) => recordRow(slip, record))
        )
      ])
    );
  };
  const corrections = fresh.filter((record) => !record.asked_by && recordOf(slip, hex(record.replaces)));
  return [
    corrections.map((record) => correctionRow(slip, record)),
    fresh
      .filter(({asked_by}) => asked_by)
      .map((wish) => newsRow(capital(askerText(slip, wish.asked_by)), wishText(slip, wish))),
    grouped(
      fresh.filter((record) => !record.asked_by && !corrections.includes(record) && !shown.includes(record)),
      ({kind}) => kind
    ).map(ofKind),
    grouped(recent, ({sort, who, outcome}) => who + (sort === "staff" && outcome)).map(([, [{who, when, outcome}]]) =>
      newsRow(t("Who looked") + ": " + who, capital(when) + ": " + outcome, to(whoLooked, slip))
    )
  ];
}

function correctionRow(slip, record) {
  const old = recordOf(slip, hex(record.replaces));
  const title = el("b", {}, t("Changed: {what}", {what: recordName(old)}));
  return row([title, soft(changeText(record, old)), stateNotes(slip, record)], to(recordPage, slip, record));
}

// Says in words what the school recorded or answered.
function newLine(slip, record) {
  if (hasFlag(record, "suspect")) return lineOf(record) + ": " + flagWord("suspect");
  const about = record.kind === "reply" && recordOf(slip, record.fields.target);
  if (about)
    return t("{record}: the organisation has replied that the record is correct. If you disagree, ask to see the original, such as the mark book.", {
      record: lineOf(about)
    });
  return newRecordText(record);
}
