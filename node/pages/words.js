// Translates sentences and titles, and formats dates, in the language of the page.
//
// `t` translates a sentence, and `n` marks one for `translated` to use later. `make texts` collects both into the
// catalogue, and writes their Russian into words.json, which page.py puts here as WORDS.

/* global WORDS -- page.py */
/* global ledgersTitles -- nodes.js */
/* exported BROWSERS_LANGUAGE, capital, dateText, dayOf, daysAfter, dayText, has, hourText, language, localDayText, n,
   numberText, setLanguage, t, titleOf, translated, yearText */

// "" if the browser wants a third language. Then the page takes the language of the ledger.
const BROWSERS_LANGUAGE = (/^(en|ru)\b/.exec((navigator.language || "").toLowerCase()) || ["", ""])[1];
let language = BROWSERS_LANGUAGE || "en";

function setLanguage(code) {
  language = code;
}

function n(sentence) {
  return sentence;
}

function t(sentence, values) {
  return translated(sentence, values);
}

// The Russian of a sentence with {count} has three forms, as in gettext.
function translated(sentence, values) {
  const forms = (language === "ru" ? WORDS.said[sentence] : sentence).split("~");
  const form = forms.length > 1 ? forms[russianForm(values.count)] : forms[0];
  return form.replace(/\{(\w+)\}/g, (whole, name) => String(values[name]));
}

function russianForm(count) {
  const last = count % 100 > 10 && count % 100 < 20 ? 0 : count % 10;
  if (last === 1) return 0;
  return last >= 2 && last <= 4 ? 1 : 2;
}

function has(map, key) {
  return Object.prototype.hasOwnProperty.call(map, key);
}

// Returns the title of a word of a list: a kind, role, purpose, legal act, or a word of a field.
function titleOf(list, word) {
  const titles = WORDS.titles[list];
  const isKnown = titles && has(titles, word);
  const signed = ledgersTitles(list === "kind" ? "title" : list);
  const isTranslatedLaw = isKnown && list === "act"; // a roster has a law's title in one language only
  if (has(signed, word) && !isTranslatedLaw) return signed[word][language] || Object.values(signed[word])[0];
  if (!isKnown) return String(word);
  // An article is its own English title, so only its Russian is listed.
  const [english, russian] = Array.isArray(titles[word]) ? titles[word] : [word, titles[word]];
  return language === "ru" ? russian : english;
}

function capital(text) {
  return text.charAt(0).toUpperCase() + text.slice(1);
}

function dateText(date, more) {
  const form = Object.assign({day: "numeric", month: "long", year: "numeric"}, more);
  return date.toLocaleString(language === "ru" ? "ru-RU" : "en-GB", form).replace(/\s*г\./, "");
}

// `month` is "long" or "short".
function dayText(day, month = "long") {
  const date = new Date(day + "T00:00:00Z");
  return isNaN(date) ? String(day) : dateText(date, {timeZone: "UTC", month});
}

function hourText(hour) {
  return dateText(new Date(hour * 3600000), {hour: "2-digit", minute: "2-digit"});
}

// Returns the day of an hour in the browser's zone, as `hourText` has it. `dayOf` is for the node's days, which are in UTC.
function localDayText(hour) {
  return dateText(new Date(hour * 3600000));
}

function dayOf(hour) {
  return new Date(hour * 3600000).toISOString().slice(0, 10);
}

function daysAfter(day, days) {
  return dayOf(Date.parse(day) / 3600000 + days * 24);
}

// "2025/26" for "2025/2026".
function yearText(period) {
  return period.replace(/\/\d\d(\d\d)$/, "/$1");
}

// Returns a number that people read out, such as that of a slip, in two halves: the first four bytes of a hex id, in decimal.
function numberText(id) {
  const digits = String(1e10 + parseInt(id.slice(0, 8), 16));
  return digits.slice(1, 6) + "\u00a0" + digits.slice(6);
}
