// Keeps what has ended in the family's view, and reports what somebody else has refused or stopped.

/* global hex -- bytes.js */
/* global wishText -- decisions.js */
/* global el, flat -- elements.js */
/* global linkTitle -- links.js */
/* global note, row, section, soft -- parts.js */
/* global ASKERS, kindsText, stateNote -- record_page.js */
/* global shareTitle, withStanding -- shares.js */
/* global recordOf, schoolOf, slips -- slips.js */
/* global capital, dayOf, dayText, localDayText, n, t, translated -- words.js */
/* exported endedRequests, endingNotice, endingText, newestEndedFirst */

const ENDED_UNFOLDED = 3;
const ENDED_BY = {
  link: n("Disabled by {who} on {day}"),
  share: n("Stopped by {who} on {day}"),
  refused: n("Refused by {who} on {day}"),
  undone: n("Undone by {who} on {day}")
};

// Says who has ended a link, a share or a request, and when.
function endingText({sort = "link", ended_by, ended_hour, day}) {
  if (ended_by) return translated(ENDED_BY[sort], {who: translated(ASKERS[ended_by]), day: localDayText(ended_hour)});
  return day ? t("Ended on {day}", {day: dayText(day)}) : t("Ended");
}

function newestEndedFirst(one, other) {
  const hour = ({ended_hour, day}) => ended_hour || Date.parse(day) / 3600000 || 0;
  return hour(other) - hour(one);
}

// Returns a slip's requests and shares that have ended, each with `slip`, `sort`, `title` and `details`.
function endedOf(slip) {
  const request = (undone) => {
    const sort = undone.kind === "request" && undone.ended_by !== undone.by ? "refused" : "undone";
    return Object.assign({slip, sort, state: "undone", day: "", title: wishText(slip, recordOf(slip, hex(undone.record)))}, undone);
  };
  const share = (ended) => Object.assign({slip, sort: "share", kind: "share", title: shareTitle(ended), details: kindsText(ended.kinds)}, ended);
  return [...(slip.seen.undone || []).map(request), ...slip.seen.shares.filter(({state}) => state === "ended").map(share)];
}

// Returns the section of the first page. Only the newest are unfolded.
function endedRequests(open) {
  const endedRow = (ended) => {
    const whose = flat([ended.details, capital(translated(ASKERS[ended.by])), slips.length > 1 && schoolOf(ended.slip)]);
    return withStanding(row([el("b", {}, ended.title), soft(whose.join(" · ")), stateNote(endingText(ended))]), ended.kind, ended);
  };
  const rows = flat(open.map(endedOf)).sort(newestEndedFirst).map(endedRow);
  const older = rows.slice(ENDED_UNFOLDED);
  const summary = el("summary", {}, t("{size} more", {size: older.length}));
  return [section(t("Ended"), rows.slice(0, ENDED_UNFOLDED)), older.length > 0 && el("details", {}, summary, section("", older))];
}

// Returns the notice of what others have ended since this slip's last visit before today, or else since its first.
function endingNotice(slip, whose) {
  const {visits, today} = slip.seen;
  const since = visits.filter((hour) => dayOf(hour) < today).pop() || visits[0];
  const links = slip.links.map((link) => Object.assign({title: linkTitle(link)}, link));
  const lines = [...endedOf(slip), ...links]
    .filter(({ended_by, ended_hour}) => ended_by && ended_by !== "you" && ended_hour >= since)
    .sort(newestEndedFirst)
    .map((ended) => el("p", {"data-ended": ended.sort || "link"}, el("b", {}, endingText(ended), ": "), ended.title));
  return lines.length > 0 && note("wait", whose, lines);
}
