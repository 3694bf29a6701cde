// Completes the answer of a node of release 0.7.0 or earlier. Agencies upgrade one by one, and a page shows the slips
// of several. Such a node does not say which records are suspect.

/* global ALLOWED_DESPITE -- page.py */
/* global flat -- elements.js */
/* global unique -- parts.js */
/* global isExpired, isMark -- records.js */
/* exported withStates */

// Adds `flags`, `may` and `years` to an answer to "see" that lacks them.
function withStates(seen) {
  const {records, today, years_with_gaps = []} = seen;
  const live = records.filter(({state}) => state === "live");
  const isRestricted = live.some(({fields}) => fields.scope === "showing");
  for (const record of records.filter(({flags}) => !flags)) {
    record.flags = flat([
      record.state !== "live" && record.state,
      record.is_hidden && "hidden",
      record.disputed && "objected",
      isRestricted && "restricted",
      isExpired(record, today) && "expired"
    ]);
    record.may = Object.keys(ALLOWED_DESPITE).filter((use) => record.flags.every((flag) => ALLOWED_DESPITE[use].includes(flag)));
  }
  const periods = live.filter(isMark).map(({period}) => period);
  const year = (period) => ({
    period,
    held: periods.filter((other) => other === period).length,
    later: 0,
    has_gaps: Number(years_with_gaps.includes(period))
  });
  seen.years = seen.years || unique(periods).map(year);
  return seen;
}
