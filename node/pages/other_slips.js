// Tells a family of its other slips. One clerk can print several, so none may be opened without the family hearing of it.

/* global flat -- elements.js */
/* global note, paragraphs -- parts.js */
/* global schoolOf -- slips.js */
/* global dayOf, dayText, localDayText, numberText, t -- words.js */
/* exported otherSlipsOpened, slipStateText */

// Returns the notice of the slips that were opened since this slip's last visit before today, also of cancelled ones.
function otherSlipsOpened(slip) {
  const {keys, key: own, visits, today} = slip.seen;
  const since = visits.map(dayOf).filter((day) => day < today).pop() || "";
  const lines = keys
    .filter((key) => key.slip !== own.slip && key.opened_on && key.opened_on >= since)
    .map((key) => t("Another slip, {number}, was opened on {day}.", {number: numberText(key.slip), day: openedText(key)}));
  const advice = t("If that was not somebody in your family, tell {school} today.", {school: schoolOf(slip)});
  return lines.length > 0 && note("wait", paragraphs([...lines, advice].join(" ")));
}

// Nodes of release 0.8.0 send only the day in UTC.
function openedText({opened_hour, opened_on}) {
  return opened_hour ? localDayText(opened_hour) : dayText(opened_on);
}

function slipStateText(key) {
  const {state, is_open, is_ended, opened_on} = key;
  if (state === "lapsed") return t("expired unopened");
  const opened = opened_on ? t("opened on {day}", {day: openedText(key)}) : t("opened"); // older nodes send no day
  const unopened = is_ended ? t("never opened") : t("not opened yet");
  return flat([is_open ? opened : unopened, is_ended && t("cancelled by the organisation")]).join(", ");
}
