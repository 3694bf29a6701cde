"use strict";
// Updates the progress bar: polls the same page until it shows the job's result.
const line = document.querySelector("[data-running]");
const look = async () => {
  const answer = await fetch(location.href, {redirect: "manual"}).catch(() => null);  // some pages can be opened only once
  if (answer && answer.headers.has("Content-Disposition")) {  // a download leaves this page open, so say that it is done
    const saved = document.querySelector("[data-saved]");
    saved.hidden = false;
    line.parentNode.replaceChildren(saved);
    return location.reload();
  }
  const text = answer && (await answer.text());
  const page = new DOMParser().parseFromString(text || "", "text/html");
  const next = page.querySelector("[data-running]");
  if (answer && !next) {
    history.scrollRestoration = "manual";  // the result may open further down, where it has the focus
    location.reload();
  } else {
    if (next) line.replaceChildren(...next.childNodes);
    setTimeout(look, 500);
  }
};
if (line) setTimeout(look, 500);
else addEventListener("load", () => setTimeout(() => { history.scrollRestoration = "auto"; }));  // for Back
for (const button of document.querySelectorAll("[data-print]")) {
  button.hidden = false;
  button.addEventListener("click", () => print());
}
for (const label of document.querySelectorAll("[data-show]")) {
  const fields = label.closest("form").querySelectorAll("[type=password]");
  label.hidden = false;
  label.firstChild.addEventListener("change", ({target}) => {
    for (const field of fields) field.type = target.checked ? "text" : "password";
  });
}
// In a column of marks, Enter and the arrow keys go from pupil to pupil, as in a spreadsheet.
const cells = [...document.querySelectorAll("[data-column] [type=text]")];
cells.forEach((cell, place) => cell.addEventListener("keydown", (event) => {
  const next = cells[place + {Enter: 1, ArrowDown: 1, ArrowUp: -1}[event.key]];
  if (!next || event.isComposing) return;  // so Enter in the last cell sends the form
  event.preventDefault();
  next.focus();
  next.select();
}));
// The fields and the suggestions of an import depend on the kind, so the file is read again.
// Each arrow key changes the choice, so a choice by keyboard counts when the list loses the focus.
for (const kind of document.querySelectorAll("#form #kind")) {
  let isByKeys = false;
  const read = () => kind.selectedOptions[0].defaultSelected || !kind.value || kind.form.querySelector("[name=do][value=kind]").click();
  kind.addEventListener("keydown", () => { isByKeys = true; });
  kind.addEventListener("pointerdown", () => { isByKeys = false; });
  kind.addEventListener("change", () => isByKeys || read());
  kind.addEventListener("blur", () => {
    if (isByKeys) read();
    isByKeys = false;
  });
}
// The first page asks for the school only if the pasted invitation is of the short form, which names none.
for (const part of document.querySelectorAll("[data-school]")) {
  const {invitation, unit} = part.closest("form").elements;
  const show = () => { part.hidden = !unit.value && !/#\w{106}$/.test(invitation.value.replace(/\s/g, "")); };
  invitation.addEventListener("input", show);
  show();
}

// Hide every page once the office is locked or has quit, and reload a page that is reached with Back. The unlock page
// is reloaded after quitting too: otherwise the browser keeps an unanswered passphrase, and sends it again.
addEventListener("pagehide", () => { document.documentElement.hidden = true; });
addEventListener("pageshow", ({persisted}) => persisted && location.reload());
const {session} = document.documentElement.dataset;
const home = document.currentScript.src.replace("static/office.js", "");
const carried = document.querySelector("[name=filled]");  // a preview has the form that it came from
let [typed, isUsed, isLeaving, failed] = [carried && carried.form, false, false, 0];
addEventListener("input", ({target}) => { [typed, isUsed] = [target.form, true]; });
const begin = performance.now();
addEventListener("submit", (event) => {
  isLeaving = true;
  if (document.querySelector("[data-again]") && performance.now() - begin < 1000) event.preventDefault();
});  // a double click on "Open" must not submit a form that nobody has read
// Any page that keeps the user waiting shows a bar. A download leaves this page open, so `watch` ends the bar.
const waiting = document.querySelector("[data-waiting]");
let waitTimer;
addEventListener("beforeunload", () => {
  clearTimeout(waitTimer);
  if (waiting && !line) waitTimer = setTimeout(() => { waiting.hidden = false; }, 1000);
});
const joining = document.querySelector("[data-joining]");  // a new user is waiting for their classes
const watch = async () => {
  const answer = await fetch(`${home}session${isUsed ? "?used" : ""}`).catch(() => null);
  const now = answer && answer.ok ? await answer.text() : "";
  if (now && joining && answer.headers.get("Joining") !== joining.dataset.joining) return location.reload();
  if (now && answer.headers.get("Answering") === "0") waiting.hidden = true;
  isUsed = false;
  failed = now ? 0 : failed + 1;
  if ((now && (!session || now === session)) || isLeaving || failed === 1) {
    isLeaving = false;
    setTimeout(watch, 2000);
  } else if (now && typed) {
    typed.action += "?keep";  // what was typed comes back after the passphrase
    typed.submit();
  } else location.reload();
};
if (session !== undefined) setTimeout(watch, 2000);
