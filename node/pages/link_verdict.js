// Shows the family the verdict that the reader of a link gets, and says why it has changed.
//
// The page opens the link as a reader does (reading.js), and words the verdict with the reader's functions (verdict.js).

/* global hex -- bytes.js */
/* global elapsed -- disabling.js */
/* global el, flat -- elements.js */
/* global choiceName, linkForm, mayShow, newDraft -- link_form.js */
/* global withParts -- links.js */
/* global to -- navigation.js */
/* global ask -- nodes.js */
/* global button, buttons, note, paragraphs, row, section, soft, unique -- parts.js */
/* global readLink, refusalOf -- reading.js */
/* global lineOf, stateNote, stateNotes -- record_page.js */
/* global agencyTitle, isMark, withAuthors -- records.js */
/* global stoppedText -- shares.js */
/* global decides, recordOf, slips -- slips.js */
/* global may -- state.js */
/* global shortcomings, verdict, verdictTitle -- verdict.js */
/* global t, translated -- words.js */
/* exported askAsReader, readersVerdict, readersWords */

const VERDICT_MS = 4000; // how long a screen waits for the verdicts

// Another organisation's node is asked only if the family has opened its slip on this page.
function uncheckedParts({parts = []}) {
  return parts.filter(([, , number]) => !slips.some((slip) => slip.number === number && slip.seen));
}

// Only the school has the secret of its certificate, so the slip asks for that answer. Neither way counts as a visit.
async function readingOf(link) {
  const {slip, key, secret, own} = link;
  const unchecked = uncheckedParts(link).map(([, partSecret]) => hex(partSecret));
  if (secret) return readLink(slip.node, secret, own, ([, partSecret]) => !unchecked.includes(hex(partSecret)));
  const shown = await ask(slip.node, slip.key, "preview", {link: key});
  return {parts: [Object.assign(withAuthors(shown), {name: ""})], failures: [], checkedAt: new Date()};
}

// Sets a link's `reading` or `refusal`, or neither if there is no answer. They hold until a slip has another answer.
async function askAsReader(link) {
  const basis = slips.map(({seen}) => seen);
  const isKnown = link.basis && basis.every((seen, at) => seen === link.basis[at]);
  if (isKnown || !link.own || link.is_part || link.state === "paused" || link.slip.staleness) return;
  const refused = (problem) => (link.secret || problem.code === "ended" ? {refusal: refusalOf(problem)} : {});
  const asked = readingOf(link).then((reading) => ({reading}), refused);
  const {reading, refusal} = (await Promise.race([asked, elapsed(VERDICT_MS)]).catch(() => null)) || {};
  const isWhole = refusal || (reading && !reading.failures.some(({why}) => why === "silent"));
  Object.assign(link, {reading, refusal, basis: isWhole && basis});
}

// Returns whether the reading says anything that is true of the whole link. A part that was not opened may change it.
function isTelling(link) {
  const {reading} = link;
  if (!reading || !uncheckedParts(link).length) return Boolean(reading);
  return shortcomings(reading).length > 0 && reading.parts.some(({records}) => records.length);
}

// Returns what keeps the page from showing the verdict, or all of it.
function caveats(link) {
  const advice = ([agency]) => t("To check the part at {agency}, open its slip on this page.", {agency: agencyTitle(agency)});
  const isSilent = link.state === "active" && link.own && !link.is_part && !link.reading && !link.refusal;
  const silent = t("The server has not said what a reader sees. Try again later.");
  return flat([stoppedText(link), isSilent && silent, link.reading && uncheckedParts(link).map(advice)]).map(stateNote);
}

// Returns the verdict for a link's row.
function readersWords(link) {
  const readerSees = (title) => t("A reader sees: {verdict}", {verdict: title});
  if (link.refusal) return [stateNote(readerSees(translated(link.refusal[0]))), caveats(link)];
  if (!isTelling(link)) return caveats(link);
  const texts = shortcomings(link.reading).map(([, text]) => text);
  const title = readerSees(verdictTitle(link.reading));
  return [texts.length ? [title, ...texts].map(stateNote) : soft(title), caveats(link)];
}

// Returns the verdict for a link's page: the reader's own box, and what has changed.
function readersVerdict(link) {
  const [title, text, sort = "wait"] = link.refusal || [];
  const box = title ? note(sort, el("strong", {}, translated(title)), paragraphs(translated(text))) : isTelling(link) && verdict(link.reading)[0];
  const hasChanged = isTelling(link) && shortcomings(link.reading).length > 0;
  return [box && el("h2", {}, t("What a reader sees")), box, caveats(link), hasChanged && changesOf(link)];
}

// Returns the records that a link no longer shows, and those that it would show if it were made now.
function changesIn({slip, records: hashes}) {
  const names = hashes.map(hex);
  const chosen = flat(names.map((name) => recordOf(slip, name)));
  const years = chosen.filter(isMark).map(({period}) => period);
  const followsChosen = ({replaces}) => {
    const old = recordOf(slip, hex(replaces));
    return names.includes(hex(replaces)) || Boolean(old && followsChosen(old));
  };
  const belongs = (record) => (isMark(record) ? years.includes(record.period) : followsChosen(record));
  const lacking = slip.seen.records.filter((record) => !names.includes(hex(record.record)) && belongs(record) && mayShow(slip, record));
  return {slip, chosen, lacking, lost: chosen.filter((record) => !may(record, "show"))};
}

function changesOf(link) {
  const parts = withParts(link).map(changesIn);
  const rowsOf = (name) => parts.map((part) => part[name].map((record) => row([lineOf(record), stateNotes(part.slip, record)])));
  const ticked = parts.map(({slip, chosen, lacking}) => [...chosen, ...lacking].map((record) => choiceName(slip, record)));
  const draft = Object.assign(newDraft(unique(flat(ticked))), {label: link.label || ""});
  const remedy = link.by_school
    ? paragraphs(t("A certificate keeps its choice of records. To show these too, ask the office for a new one."))
    : [
        paragraphs(t("A link keeps its choice of records. To show these too, make a new link, and send it instead.")),
        decides(link.slip) && buttons(button(t("Make a new link"), to(linkForm, draft)))
      ];
  return [
    section(t("No longer shown"), rowsOf("lost")),
    section(t("Recorded or changed since, and not in this link"), rowsOf("lacking")),
    parts.some(({lacking}) => lacking.length) && remedy
  ];
}
