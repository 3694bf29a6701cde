// Keeps an open page up to date: asks the nodes again before each screen, when the page returns to the foreground, and
// each minute while the first page is in front.
//
// A node that does not answer holds up one screen for a moment. Its last answer then stays, under a notice.

/* global keepingEntries -- elements.js */
/* global problemText -- frame.js */
/* global current, goHome, redraw, shownChild, visited -- navigation.js */
/* global goToSlip -- opening.js */
/* global link, note, paragraphs -- parts.js */
/* global home -- portfolio.js */
/* global Problem -- problem.js */
/* global loadRecords, schoolOf, slips, slipsOf -- slips.js */
/* global dateText, t -- words.js */
/* exported prepare, refresh, showChange, staleNotes, watchForeground */

const PATIENCE_MS = 4000;
const IDLE_MS = 60000;
const SLIP_ENDED = ["ended", "stolen", "node.unreadable"]; // the last means that the digits were changed elsewhere

// An added slip of a former school is used only on a press: the phone may be at the family's new home by now.
function followedSlips() {
  return slipsOf(shownChild).filter((slip) => slip === slips[0] || !slip.isFormer);
}

// Fetches what has changed at the slips that are followed or `named`. Returns false if that has led to another page.
async function refresh(named = [], justLoaded = null) {
  refreshLater();
  const wanted = [...followedSlips(), ...named];
  const some = slips.filter((slip) => slip.seen && slip !== justLoaded && (slip.asked || wanted.includes(slip)));
  some.forEach((slip) => (slip.refreshing = slip.refreshing || refreshPatiently(slip)));
  return (await Promise.all(some.map((slip) => slip.refreshing))).every(Boolean);
}

function refreshPatiently(slip) {
  return new Promise((resolve) => {
    let isLate = false;
    const timer = setTimeout(() => {
      isLate = true;
      slip.staleness = new Problem("lost");
      resolve(true);
    }, PATIENCE_MS);
    refreshSlip(slip, () => clearTimeout(timer)).then((stays) => {
      slip.refreshing = null;
      resolve(stays);
      return isLate && stays && redrawInPlace();
    });
  });
}

// Returns false if the screens of the slip's last answer can no longer be drawn.
async function refreshSlip(slip, answered) {
  const {key, seen} = slip;
  const problem = await loadRecords(slip).catch((failure) => failure);
  answered();
  if (slip.key !== key || !slips.includes(slip)) return true;
  if (problem && SLIP_ENDED.includes(problem.code)) {
    Object.assign(slip, {seen: null, state: null, known: "", problem});
    await goToSlip(slip).catch(() => null); // that page has a button to ask again
    return false;
  }
  slip.staleness = problem;
  if (slip.seen.waits === seen.waits) return true;
  goHome();
  return false;
}

// A page may have `prepare`, which works out what it cannot while it is drawn.
function prepare(page) {
  return Promise.resolve(page && page.prepare && page.prepare());
}

async function redrawInPlace() {
  await prepare(visited[current]).catch(() => null);
  if (slips.length) keepingEntries(redraw);
}

// Draws the same screen again, but only if it may look different: that could swallow a press.
async function refreshInPlace() {
  const shown = () => slips.map(({seen, staleness, node}) => [seen, Boolean(staleness), node.isUnsaved]);
  const before = [].concat(...shown());
  if ((await refresh()) && [].concat(...shown()).some((part, at) => part !== before[at])) await redrawInPlace();
}

// Draws the screen with the new state if a node has refused a request because of that; then throws the problem.
async function showChange(slip, problem) {
  if (problem.code === "limit.changed" && (await refresh([slip]))) await redrawInPlace();
  throw problem;
}

function refreshIfInFront() {
  return !document.hidden && !document.querySelector("[aria-busy]") && refreshInPlace();
}

let idleTimer = 0;

function refreshLater() {
  clearTimeout(idleTimer);
  idleTimer = setTimeout(() => (visited[current] === home && refreshIfInFront()) || refreshLater(), IDLE_MS);
}

function watchForeground() {
  document.addEventListener("visibilitychange", refreshIfInFront);
  window.addEventListener("focus", refreshIfInFront);
  window.addEventListener("online", refreshIfInFront);
}

function staleNotes() {
  const staleNote = (slip) => {
    const when = dateText(slip.loadedAt, {month: "short", hour: "2-digit", minute: "2-digit"});
    const text = t("{school}: this page could not be updated. It shows what was true on {when}.", {school: schoolOf(slip), when});
    const again = async () => (await refresh([slip])) && redrawInPlace();
    return note("wait stale", paragraphs(text, problemText(slip.staleness)), link(t("Try again"), again));
  };
  return slipsOf(shownChild)
    .filter((slip) => slip.seen && slip.staleness)
    .map(staleNote);
}
