// The parts of which pages are made, for the family's page and the page of a link.

function el(name, attributes, ...children) {
  const made = document.createElement(name);
  for (const key of Object.keys(attributes || {})) {
    const value = attributes[key];
    if (typeof value === "function") made.addEventListener(key, value);
    else if (value !== false && value !== undefined) made.setAttribute(key, value === true ? "" : value);
  }
  made.append(...children.filter((one) => one !== null && one !== false));
  return made;
}

function paragraphs(...texts) {
  return texts.map((text) => el("p", {}, text));
}

function heading(text) {
  return el("h1", {tabindex: "-1"}, text);
}

function buttons(...some) {
  return el("p", {class: "buttons"}, ...some);
}

function button(text, pressed) {
  return el("button", {type: "button", click: () => busy(pressed)}, text);
}

function formOf(content, yes, answered, ...others) {
  const form = el("form", {
    novalidate: true,
    submit: (event) => {
      event.preventDefault();
      busy(() => answered(form));
    }
  });
  form.append(...content, buttons(el("button", {type: "submit"}, yes), ...others));
  return form;
}

// A page with one question: yes sends what was chosen, no is as short a way back.
function question(title, content, yes, answered, no, refused) {
  return [heading(title), formOf(content, yes, answered, button(no, refused))];
}

function field(name, label, hint, attributes) {
  const about = hint ? el("span", {id: name + "-hint", class: "hint"}, hint) : null;
  const input = el(
    attributes.rows ? "textarea" : "input",
    Object.assign(
      {
        id: name,
        name,
        autocomplete: "off",
        spellcheck: "false",
        "aria-describedby": hint ? name + "-hint" : undefined
      },
      attributes
    )
  );
  return el("p", {class: "field"}, el("label", {for: name}, label), about, input);
}

function choices(type, legend, options) {
  const rows = options.map(([value, text]) => {
    const id = "choice-" + value;
    return el("p", {class: "choice"}, el("input", {type, name: "choice", value, id}), el("label", {for: id}, text));
  });
  return el("fieldset", {}, el("legend", {}, legend), ...rows);
}

function chosen(form) {
  const found = Array.from(form.querySelectorAll("[name=choice]:checked"), (one) => one.value);
  if (!found.length) throw new Wrong(t("Choose an answer, or go back."), form.querySelector("[name=choice]"));
  return found;
}

function facts(pairs) {
  return el(
    "dl",
    {},
    ...pairs.filter(([, text]) => text).map(([name, text]) => el("div", {}, el("dt", {}, name), el("dd", {}, text)))
  );
}

// What was typed cannot be right: said beside the field, which gets the focus.
class Wrong extends Error {
  constructor(text, place) {
    super(text);
    this.place = place;
  }
}

function problemText(problem) {
  switch (problem.code) {
    case "lost":
      return t("No answer came from the school's computer. Check the connection to the internet, then try again.");
    case "busy":
      return t("The school's computer is busy. Try again in a few minutes.");
    case "node.undecided":
      return t("Try again in a few days.");
    case "undone":
      return t("No answer came, and so far nothing was done. You can try again.");
    case "node.unreadable":
      return t("This slip does not allow that.");
    case "limit.requests":
      return t(
        "Nothing was done: this slip has too many shares and requests to erase. End or undo one of them first. You can still object and forbid."
      );
    case "limit.repeats":
      return t(
        "Nothing was added: this slip has said this too often. What you said before still holds."
      );
    case "limit.today":
      return t(
        "Nothing was done: this slip has made too many changes of this sort. Try again tomorrow. You can still object and forbid."
      );
    case "ended":
      return t("The school has ended this slip. If it is yours, ask there for a new one.");
    case "stolen":
      return t("This slip no longer works. It is not your fault: the school will give you a new one.");
    default:
      return t(
        "The school's computer gave a wrong answer. Try again later. If that does not help, tell the school."
      );
  }
}

function complain(text, place) {
  const main = document.getElementById("page");
  main.querySelectorAll(".error").forEach((one) => one.remove());
  main.querySelectorAll("[aria-invalid]").forEach((one) => one.removeAttribute("aria-invalid"));
  if (!text) return;
  const error = el("p", {class: "error", id: "error", role: "alert", tabindex: "-1"}, text);
  const around = place && place.closest("fieldset, .field");
  (around || main.querySelector(".buttons") || main.lastChild).before(error);
  if (place) {
    place.setAttribute("aria-invalid", "true");
    place.setAttribute("aria-describedby", "error " + (place.id + "-hint"));
  }
  (place || error).focus();
}

let isBusy = false;

async function busy(work) {
  if (isBusy) return;
  isBusy = true;
  complain("");
  const progress = document.getElementById("progress");
  const slow = setTimeout(() => {
    progress.textContent = t("One moment…");
  }, 300);
  try {
    await work();
  } catch (problem) {
    if (!(problem instanceof Wrong || problem instanceof Problem)) console.error(problem);
    complain(problem instanceof Wrong ? problem.message : problemText(problem), problem.place);
  } finally {
    clearTimeout(slow);
    progress.textContent = "";
    isBusy = false;
  }
}

// What was typed into a field, with 0 to 9 for the digits of Arabic, Persian and wide keyboards.
function typedIn(input) {
  return input.value.replace(/[\u0660-\u0669\u06f0-\u06f9\uff10-\uff19]/g, (digit) => digit.charCodeAt(0) & 15);
}

function grouped(items, name) {
  const groups = new Map();
  items.forEach((one) => groups.set(name(one), (groups.get(name(one)) || []).concat([one])));
  return groups;
}

function capital(text) {
  return text.charAt(0).toUpperCase() + text.slice(1);
}

function save(name, text) {
  const address = URL.createObjectURL(new Blob([text], {type: "application/octet-stream"}));
  el("a", {href: address, download: name}).click();
  setTimeout(() => URL.revokeObjectURL(address), 60000);
}

// 16 bytes as people type them: 8 groups of 6 digits, each a number of 16 bits times 11.
function groupsOf(bytes) {
  const groups = Array.from({length: 8}, (_, at) => String((bytes[2 * at] * 256 + bytes[2 * at + 1]) * 11));
  return groups.map((group) => "0".repeat(6 - group.length) + group).join(" ");
}

function readGroups(text) {
  const digits = text.replace(/\D/g, "");
  if (digits.length !== 48) return {wrong: t("There are 8 groups of 6 digits. You typed {size} digits.", {size: digits.length})};
  const groups = digits.match(/.{6}/g).map(Number);
  const bad = groups.findIndex((one) => one % 11 || one / 11 > 65535);
  if (bad >= 0) return {wrong: t("Group {number} differs from the paper. Compare its digits.", {number: bad + 1})};
  return {seed: hex(joined(...groups.map((one) => bigEndian(one / 11, 2))))};
}

function drawLanguages(speak) {
  const place = document.getElementById("languages");
  place.textContent = "";
  for (const [code, name] of [["ru", "Русский"], ["en", "English"]]) {
    const pressed = String(code === language);
    place.append(el("button", {type: "button", lang: code, "aria-pressed": pressed, click: () => speak(code)}, name));
  }
}
