// Fills in the sheet of a diploma (sheet.html), for the office and for the page of the diploma's link.
// The office has none of the families' scripts, so this one uses no other.

/* exported diplomaSheet */

const AGENCIES_NAMED = [32, 16, 8, 4, 2]; // a sheet names fewer agencies rather than go below TYPE_READABLE
const TYPE_STEP = 0.95;
const TYPE_READABLE = 0.6;
const TYPE_MIN = 0.2; // the longest texts that a record can have need about a third of the full size

// Returns a diploma's sheet, which fits on one A4 page.
// `diploma` is {name, link, code, kind, level, fields, issuer, emblem, today}: `code` and `emblem` are the addresses of
// pictures, and `kind` and `level` are in words. `ledger` is the answer of the issuer's node to /v1/agencies.
// An award that does not last also has {until, host, digits, warning, isFamilys}. Only its own page can check it.
function diplomaSheet(diploma, ledger, language) {
  const template = document.querySelector(`[data-sheet][lang=${language}]`);
  const values = sheetValues(diploma, ledger, language);
  let sheet = null;
  for (const most of AGENCIES_NAMED) {
    sheet = document.importNode(template.content.firstElementChild, true);
    fillSheetPart(sheet, Object.assign(values, otherAgenciesOnSheet(ledger, most, !diploma.until)));
    if (fitSheet(sheet) >= TYPE_READABLE) break;
  }
  sheet.querySelector("a").href = diploma.link;
  return sheet;
}

function sheetValues(diploma, ledger, language) {
  const {fields, issuer} = diploma;
  const inWords = (value) => sheetDayText(value, language) || String(value);
  const own = Object.entries(ledger.titles.label)
    .filter(([name]) => Object.keys(fields).includes(name))
    .map(([name, label]) => ({label: label[language] || Object.values(label)[0], value: inWords(fields[name])}));
  const {title, result, category, hours, awarded_by, document_no} = fields;
  return Object.assign({title, result, category, hours, awarded_by, document_no, own}, diploma, {
    date: inWords(fields.date),
    expired: sheetDayText(fields.expires, language) && fields.expires < diploma.today && inWords(fields.expires),
    issuer: issuer.title || issuer.registered_by,
    town: issuer.town,
    // An agency can give an organisation any name, even that of another agency. So a sheet names both.
    agency: issuer.title && issuer.title !== issuer.registered_by && issuer.registered_by,
    lacksEmblem: !diploma.emblem,
    until: diploma.until && inWords(diploma.until),
    isSigned: !diploma.isFamilys
  });
}

// Returns a date with its month in full; "" for any other value.
function sheetDayText(value, language) {
  const date = new Date(value + "T00:00:00Z");
  if (isNaN(date) || date.toISOString().slice(0, 10) !== value) return "";
  const form = {day: "numeric", month: "long", year: "numeric", timeZone: "UTC"};
  return date.toLocaleDateString(language === "ru" ? "ru-RU" : "en-GB", form).replace(/\s*г\./, " года");
}

function otherAgenciesOnSheet({agency, agencies}, most, isLasting) {
  const all = agencies
    .filter(({id, urls}) => isLasting && id !== agency && urls.length)
    .map(({title, urls}) => ({title, address: urls[0].replace(/^https:\/\//, "") + "/check"}));
  const others = all.slice(0, most);
  return {others, hasOthers: all.length > 0, unnamed: all.length - others.length, isAlone: agencies.length === 1};
}

// Each value is set as text, in an element that gives it the direction of its own script.
function fillSheetPart(part, values) {
  if (part.nodeType === part.TEXT_NODE) {
    const isolated = (name) => Object.assign(document.createElement("bdi"), {textContent: values[name]});
    part.replaceWith(...part.data.split(/\{(\w+)\}/).map((piece, at) => (at % 2 ? isolated(piece) : piece)));
  } else if (part.dataset.each) {
    for (const item of values[part.dataset.each]) {
      const copy = part.cloneNode(true);
      delete copy.dataset.each;
      part.before(copy, " ");
      fillSheetPart(copy, item);
    }
    part.remove();
  } else if (part.dataset.if && !values[part.dataset.if]) {
    part.remove();
  } else {
    if (part.dataset.src) part.src = values[part.dataset.src];
    Array.from(part.childNodes).forEach((child) => fillSheetPart(child, values));
  }
}

// Makes the type smaller until everything fits, and returns its size, which is 1 at most. A sheet has the same measures
// on a screen as on paper.
function fitSheet(sheet) {
  const bench = document.body.appendChild(Object.assign(document.createElement("div"), {className: "measured"}));
  bench.append(sheet);
  let size = 1;
  while (size > TYPE_MIN && sheet.scrollHeight > sheet.clientHeight) {
    size *= TYPE_STEP;
    sheet.style.setProperty("--type", size);
  }
  bench.remove();
  return size;
}
