// Asks for an achievement and a photo of its diploma. `proposals.js` sends them to the school.

/* global WORDS -- page.py */
/* global el -- elements.js */
/* global busy, coverHeading, Wrong -- frame.js */
/* global redraw, toHome -- navigation.js */
/* global button, field, formOf, heading, icon, link, paragraphs, soft, typedIn, unique -- parts.js */
/* global readPicture, smallPhoto -- photo.js */
/* global sendProposal, whyNoProposal -- proposals.js */
/* global LEVELS, levelText -- records.js */
/* global childName, schoolOf -- slips.js */
/* global dayText, has, n, t, titleOf, translated -- words.js */
/* exported newProposal, proposalForm */

// The fields that a proposal can have, with the lengths of the shipped record schemas. The clerk checks the wording.
const PROPOSAL_FIELDS = {
  title: {type: "text", maxlength: 120},
  category: {type: "text", maxlength: 80},
  result: {type: "text", maxlength: 60},
  date: {type: "date", maxlength: 10, placeholder: "2026-11-14"},
  level: {},
  awarded_by: {type: "text", maxlength: 120},
  hours: {type: "text", maxlength: 4, inputmode: "numeric"},
  document_no: {type: "text", maxlength: 40}
};
const FIELD_HINTS = {title: n("As on the diploma, without the child's name"), result: n("For example: 2nd place")};
const USUAL_FIELDS = ["title", "result", "date"];

// What the family has entered. `replaces` is an earlier proposal that is sent again.
function newProposal(replaces = null) {
  const {kind, fields} = replaces || {kind: "", fields: {}};
  return {kind, fields: Object.assign({}, fields), picture: null, turns: 0, photo: null, replaces};
}

function proposalForm(slip, draft) {
  const obstacle = whyNoProposal(slip);
  if (obstacle) return [heading(t("Add an achievement")), paragraphs(obstacle)];
  const {kinds} = slip.seen.proposing;
  const required = has(kinds, draft.kind) ? kinds[draft.kind] : [];
  const names = Object.keys(PROPOSAL_FIELDS);
  const upFront = names.filter((name) => USUAL_FIELDS.includes(name) || required.includes(name));
  const folded = names.filter((name) => !upFront.includes(name));
  const content = [
    photoCard(draft),
    kindField(Object.keys(kinds), draft),
    upFront.map((name) => proposalField(slip, name)),
    el(
      "details",
      {class: "stack", open: folded.some((name) => draft.fields[name])},
      el("summary", {}, t("More details, if you have them")),
      folded.map((name) => proposalField(slip, name))
    ),
    soft(
      t(
        "The photo is encrypted for the school office, which keeps it as long as the record. Links and certificates do not show it."
      )
    )
  ];
  const read = () => names.forEach((name) => (draft.fields[name] = form.elements[name].value));
  const send = () => {
    read();
    if (!draft.photo) throw new Wrong(t("Add a photo of the diploma first."), form.elements.photo);
    if (!has(kinds, draft.kind)) throw new Wrong(t("Choose what kind of achievement this is."), form.elements.kind);
    return sendProposal(slip, draft, checkedFields(slip, form, required));
  };
  const form = formOf(content, t("Send it to the school"), send, button(t("Cancel"), toHome));
  form.querySelector("[type=submit]").className = "main";
  form.addEventListener("input", read);
  form.addEventListener("change", read);
  names.forEach((name) => (form.elements[name].value = draft.fields[name] || ""));
  return {
    cover: [
      childName(slip.child) && el("p", {class: "over"}, childName(slip.child)),
      coverHeading(t("Add an achievement")),
      soft(t(
        "{school} will check your proposal. It becomes a record once the school signs it.",
        {school: schoolOf(slip)}
      ))
    ],
    main: form
  };
}

// The form is drawn anew for each kind, because some kinds require more fields.
function kindField(kinds, draft) {
  const change = ({target}) => {
    draft.kind = target.value;
    redrawWithFocus("kind");
  };
  const inUsualOrder = Object.keys(WORDS.titles.kind).filter((kind) => kinds.includes(kind));
  const options = unique([...inUsualOrder, ...kinds]).map((kind) => [kind, titleOf("kind", kind)]);
  const drawn = field("kind", t("What kind of achievement?"), "", {change}, [["", t("Choose…")], ...options]);
  drawn.querySelector("select").value = kinds.includes(draft.kind) ? draft.kind : "";
  return drawn;
}

function redrawWithFocus(id) {
  redraw();
  document.getElementById(id).focus();
}

function proposalField({seen}, name) {
  const label = titleOf("label", name);
  const {earliest} = seen.proposing;
  if (name === "level") {
    const levels = Object.keys(LEVELS).map((level) => [level, levelText(level)]);
    return field(name, label, "", {}, [["", t("Not stated")], ...levels]);
  }
  if (name === "date") {
    const hint = earliest && t("{day} or later", {day: dayText(earliest)});
    return field(name, label, hint, Object.assign({min: earliest, max: seen.today}, PROPOSAL_FIELDS.date));
  }
  return field(name, label, has(FIELD_HINTS, name) && translated(FIELD_HINTS[name]), PROPOSAL_FIELDS[name]);
}

// Returns the fields that are filled in, or throws at the first that cannot be right.
function checkedFields({seen}, {elements}, required) {
  const fields = {};
  for (const name of Object.keys(PROPOSAL_FIELDS)) {
    const text = typedIn(elements[name]).trim().replace(/\s+/g, " ").normalize("NFC");
    const fault = text ? faultOfField(seen, name, text) : required.includes(name) && t("Fill in this field.");
    if (fault) {
      if (elements[name].closest("details")) elements[name].closest("details").open = true;
      throw new Wrong(fault, elements[name]);
    }
    if (text) fields[name] = text;
  }
  return fields;
}

function faultOfField({today, proposing: {earliest}}, name, text) {
  const {maxlength} = PROPOSAL_FIELDS[name];
  if (name === "hours") return !/^[1-9]\d{0,3}$/.test(text) && t("Type the hours as a whole number, such as 24.");
  if (name !== "date") return text.length > maxlength && t("This is too long. Please shorten it.");
  if (!/^\d{4}-\d\d-\d\d$/.test(text) || isNaN(Date.parse(text))) return t("Type the date like this: 2026-11-14.");
  if (text > today) return t("This date is in the future.");
  const tooEarly = t(
    "The school can record achievements only from {day}, when it enrolled the child. If that date is wrong, tell the school office.",
    {day: dayText(earliest)}
  );
  return text < earliest && tooEarly;
}

// The photo

function photoCard(draft) {
  const show = (picture, turns, focused) => {
    Object.assign(draft, {photo: smallPhoto(picture, turns), picture, turns});
    redrawWithFocus(focused);
  };
  const take = async () => input.files.length && show(await readPicture(input), 0, "photo");
  const attributes = {type: "file", accept: "image/*", id: "photo", name: "photo", class: "unseen"};
  const input = el("input", Object.assign(attributes, {change: () => busy(take)}));
  const advice = soft(t("The photo should show the whole document, and no people."));
  if (!draft.photo) {
    const choose = el("label", {class: "button"}, input, icon("plus"), t("Take or choose a photo"));
    return el("div", {class: "card pad stack field"}, el("b", {}, t("Photo of the diploma")), advice, choose);
  }
  const turn = link(t("Rotate"), () => show(draft.picture, draft.turns + 1, "rotate"));
  turn.id = "rotate";
  const another = el("label", {class: "another"}, input, t("Use another photo"));
  return el(
    "div",
    {class: "card pad stack with-photo field"},
    el("b", {}, t("Can you read the text in the photo?")),
    el("img", {src: draft.photo.address, alt: t("Photo of the diploma")}),
    advice,
    el("p", {class: "row"}, another, turn)
  );
}
