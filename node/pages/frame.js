// Draws a page into the frame that all pages share, and says what went wrong.

/* global RELAY_PAGE, WORDS -- page.py */
/* global el, flat, keepingEntries, svg -- elements.js */
/* global runScriptsWith -- keys.js */
/* global fetchWith -- network.js */
/* global PAGE_URL, ledgersLanguage, loadLedger -- nodes.js */
/* global Problem -- problem.js */
/* global BROWSERS_LANGUAGE, has, language, n, setLanguage, t, translated -- words.js */
/* exported busy, coverHeading, draw, problemText, takeLedgersLanguage, wordmark, Wrong */

// Draws a page: {main, cover, menu, brand, footer, back, title, isWide}. `cover` and `menu` go into the header, where a
// `brand` replaces ours. `back` leads to the first page. `again` redraws the page after a change of language.
function draw({main, cover, menu, brand, footer, back, title, isWide}, again) {
  const other = languageButton(again);
  const top = el("div", {class: "row"}, back ? [back, wordmark()] : [brand || wordmark(), menu, other]);
  replaceContent(
    "header",
    el("div", {class: "in"}, cover && !brand && rosette(), top, cover && el("div", {class: "cover"}, cover))
  );
  replaceContent("main", main);
  replaceContent("footer", footer, back && el("p", {class: "screen"}, other));
  document.documentElement.lang = language;
  document.body.className = isWide ? "wide" : "";
  document.title = (title || document.querySelector("h1").textContent) + " – pledger";
}

function replaceContent(selector, ...content) {
  const place = document.querySelector(selector);
  place.textContent = "";
  place.append(...flat(content));
}

// The heading in the page's header.
function coverHeading(text, dir) {
  return el("h1", {class: text.length > 24 && "long", tabindex: "-1", dir}, text);
}

function wordmark() {
  const path = svg("path", {"fill-rule": "evenodd", d: WORDS.icons.wordmark});
  return el("p", {class: "wordmark"}, svg("svg", {viewBox: "0 0 24 24", "aria-hidden": "true"}, path), "pledger");
}

function rosette() {
  const petals = Array.from({length: 18}, (_, at) => svg("ellipse", {rx: 49, ry: 21, transform: `rotate(${10 * at})`}));
  const middle = svg("path", {class: "paper", transform: "translate(-12 -11)", d: WORDS.icons.wordmark});
  return svg("svg", {class: "rosette", viewBox: "-50 -50 100 100", "aria-hidden": "true"}, petals, middle);
}

// The button redraws the page in the other language, and keeps what was typed and selected.
function languageButton(again) {
  const [code, name] = language === "ru" ? ["en", "English"] : ["ru", "Русский"];
  const click = () => {
    setLanguage(code);
    keepingEntries(again);
    document.getElementById("language").focus();
  };
  return el("button", {type: "button", class: "link", id: "language", lang: code, click}, name);
}

async function takeLedgersLanguage() {
  if (BROWSERS_LANGUAGE || !PAGE_URL) return;
  await loadLedger(PAGE_URL).catch(() => null); // the next request will say that the node is silent
  if (ledgersLanguage() === "ru") setLanguage("ru");
}

// An error in the user's input. The page shows it beside the field, which gets the focus.
class Wrong extends Error {
  constructor(text, place) {
    super(text);
    this.place = place;
  }
}

const PROBLEMS = {
  lost: n("The server did not respond. Check your internet connection, then try again."),
  old_browser: n("This browser is too old for this page. Open it on a newer phone or a computer."),
  busy: n("The server is busy. Try again in a few minutes."),
  stopped: n("The server shows no records until its operator has repaired a fault. Try again in a day or two."),
  undone: n("The server did not respond, and nothing has been changed so far. You can try again."),
  ended: n("The organisation has cancelled this slip. If it is yours, ask the office for a new one."),
  stolen: n("This slip no longer works. It is not your fault: the office will give you a new one."),
  too_long: n("The chosen records do not fit into one link. Choose fewer organisations."),
  "node.damaged": n(
    "Some of the data needed for this is damaged on the server. Tell the office, which can have it repaired, and try again later."
  ),
  "node.left": n("This is no longer possible: the organisation's agency has permanently left the ledger."),
  "node.undecided": n("The server is not ready yet. Try again in a few days."),
  "node.unreadable": n("You cannot do that with this slip."),
  "limit.changed": n("Nothing was done, because something has changed since you opened this page. Go back, and look again."),
  "limit.requests": n(
    "Nothing was changed: this slip has too many active shares and erasure requests. Undo one of them first. You can still report mistakes and restrict the records."
  ),
  "limit.repeats": n(
    "Nothing was added: this request has been repeated too often from this slip. Your earlier requests still apply."
  ),
  "limit.today": n(
    "Nothing was changed: this slip has reached its limit for changes of this kind. Try again tomorrow. You can still report mistakes and restrict the records."
  )
};

function problemText(problem) {
  if (problem instanceof Wrong) return problem.message;
  if (!(problem instanceof Problem)) return t("The browser reports an error: {error}", {error: String(problem)});
  if (has(PROBLEMS, problem.code)) return translated(PROBLEMS[problem.code]);
  return t(
    "The server sent an unexpected response. Try again later. If that does not help, tell the office."
  );
}

// Shows an error, or takes the last error away if `text` is "".
function showError(text, place) {
  const main = document.querySelector("main");
  main.querySelectorAll(".error").forEach((error) => error.remove());
  main.querySelectorAll("[aria-invalid]").forEach((input) => input.removeAttribute("aria-invalid"));
  if (!text) return;
  const error = el("p", {class: "error", id: "error", role: "alert", tabindex: "-1"}, text);
  const near = (place && place.closest("fieldset, .field")) || main.querySelector("form > .buttons, h1 ~ .buttons");
  if (near) near.before(error);
  else main.prepend(error);
  if (place) {
    place.setAttribute("aria-invalid", "true");
    place.setAttribute("aria-describedby", "error " + place.id + "-hint");
  }
  (place || error).focus();
}

let isSlow = false; // whether the running piece of work has taken a while
let pausing = 0; // the requests that wait for their next try
let pauses = 0; // the pauses since the page last waited for nothing

// The line has the role "status". Its text changes with each try, so a screen reader announces the progress too.
function showProgress() {
  if (!isSlow && !pausing) pauses = 0;
  const text = progressText();
  const line = document.getElementById("progress");
  if (line && line.textContent !== text) line.textContent = text; // a page that has forgotten everything has no line
}

function progressText() {
  if (!pauses) return isSlow ? t("One moment…") : "";
  return t("The server is busy. Keep this page open: it will retry automatically (attempt {number}).", {
    number: pauses + 1
  });
}

// Shows that the node is busy until the pause is over.
async function showWaiting(pause) {
  pausing += 1;
  pauses += 1;
  showProgress();
  await pause;
  pausing -= 1;
  showProgress();
}

// Runs a task unless another is still running, and shows any error that it throws.
async function busy(work) {
  const main = document.querySelector("main");
  if (main.hasAttribute("aria-busy")) return;
  main.setAttribute("aria-busy", "true");
  showError("");
  const slow = setTimeout(() => {
    isSlow = true;
    showProgress();
  }, 300);
  try {
    await work();
  } catch (problem) {
    if (!(problem instanceof Wrong || problem instanceof Problem)) console.error(problem);
    showError(problemText(problem), problem.place);
  } finally {
    clearTimeout(slow);
    isSlow = false;
    showProgress();
    main.removeAttribute("aria-busy");
  }
}

// Only for an inline script can the policy of an old browser demand a hash.
function runInline(text) {
  document.head.appendChild(document.createElement("script")).textContent = text;
}

let relayLoaded = null;

// Fetches without telling another node, such as a former school's, which node served this page (ADR 14).
async function fetchPrivately(url, options) {
  if (self.origin === "null" || new URL(url, location.href).origin === location.origin) return fetch(url, options);
  relayLoaded = relayLoaded || new Promise((resolve) => {
    const frame = el("iframe", {sandbox: "allow-scripts", srcdoc: RELAY_PAGE, load: () => resolve(frame)});
    document.head.append(frame);
  });
  const {port1, port2} = new MessageChannel();
  (await relayLoaded).contentWindow.postMessage([url, options], "*", [port2]);
  const {data} = await new Promise((resolve) => (port1.onmessage = resolve));
  if (!data) throw new Problem("lost");
  return new Response(...data);
}

fetchWith(fetchPrivately, showWaiting);
runScriptsWith(runInline);
