// Makes the parts of pages: icons, rows and forms.

/* global WORDS -- page.py */
/* global el, flat, svg -- elements.js */
/* global busy, Wrong -- frame.js */
/* global has, t -- words.js */
/* exported button, buttons, choice, choices, chosen, disc, facts, field, formOf, grouped, heading, icon, link, note,
   paragraphs, question, row, section, soft, typedIn, unique */

function unique(items) {
  return Array.from(new Set(items));
}

// Returns pairs of a name and the items of this name.
function grouped(items, nameOf) {
  const groups = new Map(items.map((item) => [nameOf(item), []]));
  items.forEach((item) => groups.get(nameOf(item)).push(item));
  return Array.from(groups);
}

// A kind of record that is newer than this page gets the icon of a document.
function icon(name) {
  const path = svg("path", {d: WORDS.icons[has(WORDS.icons, name) ? name : "certificate"]});
  return svg("svg", {class: "icon", viewBox: "0 0 24 24", "aria-hidden": "true"}, path);
}

function disc(name, isOff) {
  return el("span", {class: isOff ? "disc off" : "disc"}, icon(name));
}

function paragraphs(...texts) {
  return flat(texts).map((text) => el("p", {}, text));
}

function soft(...content) {
  return flat(content).length ? el("p", {class: "soft"}, content) : null;
}

function heading(text) {
  return el("h1", {class: "long", tabindex: "-1"}, text);
}

// Returns a heading with a card of rows, or nothing if there are no rows.
function section(title, rows, classes = "") {
  const items = flat(rows).map((item) => (item.localName === "li" ? item : el("li", {}, item)));
  return items.length ? [title && el("h2", {}, title), el("ul", {class: "card list " + classes}, items)] : [];
}

// A row of a card. It is a button if there is something to do.
function row(content, pressed, {classes = "", picture = null} = {}) {
  const attributes = {
    class: "item " + classes,
    type: pressed ? "button" : undefined,
    click: pressed ? () => busy(pressed) : undefined
  };
  return el(pressed ? "button" : "div", attributes, picture, el("div", {}, content));
}

// `sort` is "good", "wait" or "bad", and may be followed by more classes.
function note(sort, ...content) {
  return el(
    "div",
    {class: "note " + sort},
    icon(sort.startsWith("good") ? "shield" : "warning"),
    el("div", {}, content)
  );
}

function buttons(...some) {
  return el("p", {class: "buttons"}, some);
}

function button(content, pressed, classes) {
  return el("button", {type: "button", class: classes, click: () => busy(pressed)}, content);
}

function link(text, pressed) {
  return button(text, pressed, "link");
}

function facts(pairs) {
  const fact = ([name, text]) => el("div", {}, el("dt", {}, name), el("dd", {}, text));
  const known = pairs.filter(([, text]) => text);
  return known.length ? el("dl", {class: "card list facts"}, known.map(fact)) : null;
}

// Forms

function formOf(content, yes, answered, ...others) {
  const submit = (event) => {
    event.preventDefault();
    busy(() => answered(form));
  };
  const form = el(
    "form",
    {class: "stack", novalidate: true, submit},
    content,
    buttons(el("button", {type: "submit"}, yes), others)
  );
  return form;
}

// Returns a page with one question. The buttons for yes and no look alike, so that neither answer is favoured.
function question(title, content, yes, answered, no, refused) {
  return [heading(title), formOf(content, yes, answered, button(no, refused))];
}

// `options` are the pairs of value and text of a list to select from.
function field(name, label, hint, attributes, options) {
  const all = {
    id: name,
    name,
    autocomplete: "off",
    spellcheck: "false",
    "aria-describedby": hint ? name + "-hint" : undefined
  };
  const items = (options || []).map(([value, text]) => el("option", {value}, text));
  const textTag = attributes.rows ? "textarea" : "input";
  const input = el(options ? "select" : textTag, Object.assign(all, attributes), items);
  const about = hint && el("span", {id: name + "-hint", class: "soft"}, hint);
  return el("p", {class: "field"}, el("label", {for: name}, label), about, input);
}

function choice(type, name, value, content) {
  return el(
    "label",
    {class: "item"},
    el("input", {type, name, value, id: name + "-" + value}),
    el("span", {}, content)
  );
}

function choices(type, legend, options, name = "choice") {
  const rows = options.map(([value, content]) => choice(type, name, value, content));
  return el("fieldset", {}, el("legend", {}, legend), el("div", {class: "card list"}, rows));
}

function chosen(form, name = "choice") {
  const inputs = Array.from(form.querySelectorAll(`[name=${name}]`));
  const values = inputs.filter((input) => input.checked).map((input) => input.value);
  if (!values.length) throw new Wrong(t("Choose an answer, or go back."), inputs[0]);
  return values;
}

// Returns what was typed into a field, with 0 to 9 for the digits of Arabic, Persian and wide keyboards.
function typedIn(input) {
  return input.value.replace(/[\u0660-\u0669\u06f0-\u06f9\uff10-\uff19]/g, (digit) => digit.charCodeAt(0) & 15);
}
