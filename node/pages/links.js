// Creates, lists, sends and disables links.
//
// A link over several slips is an ordinary link at each slip's node. The first link has the list of the others, its
// parts, sealed for the reader. It also has a note, sealed for the family: [label, secret, parts]. A note with parts and
// without a secret is a reminder (disabling.js).

/* global hex, joined -- bytes.js */
/* global confirmEnd, isReminder -- disabling.js */
/* global el, flat -- elements.js */
/* global endingText, newestEndedFirst -- endings.js */
/* global problemText, Wrong -- frame.js */
/* global askAsReader, readersVerdict, readersWords -- link_verdict.js */
/* global go, goHome, shownChild, to -- navigation.js */
/* global PAGE_URL, ask -- nodes.js */
/* global button, buttons, heading, icon, paragraphs, row, section, soft, unique -- parts.js */
/* global Problem -- problem.js */
/* global random -- protocol.js */
/* global lineOf, stateNote -- record_page.js */
/* global isMark -- records.js */
/* global refresh, showChange -- refreshing.js */
/* global linkKey, openPadded, sealPadded -- secrets.js */
/* global stoppedText, withStanding -- shares.js */
/* global loadRecords, recordOf, recordsOf, schoolOf, slipsOf -- slips.js */
/* global flagSentence, may -- state.js */
/* global dayText, localDayText, t, yearText -- words.js */
/* exported endAt, linkSummary, linkTitle, makeLink, notesIn, openingsText, sealNotesAgain, sendLink, visitLinks, withNotes,
   withParts */

async function makeLink({label, until, parts}) {
  const [first, ...others] = parts.map((part) => Object.assign({secret: random(16)}, part));
  const listed = others.map(({slip, secret}) => [slip.seen.agency, secret]);
  const noted = others.map(({slip, secret}) => [slip.seen.agency, secret, slip.number]);
  const sent = [];
  try {
    for (const part of [...others, first]) {
      sent.push(part);
      await (part === first
        ? sendLink(part, until, {listed, note: [label, first.secret, noted]})
        : sendLink(part, until, {partOf: first.slip.seen.who}));
    }
  } catch (problem) {
    sent.forEach(({slip, secret}) => endAt(slip, secret).catch(() => null)); // nobody has a leftover part's secret
    if (!(problem instanceof Problem) || problem.code === "too_long") throw problem; // no school's fault
    const last = sent.pop();
    await showChange(last.slip, problem).catch(() => null);
    const isRefusal = ["node.unreadable", "limit.changed"].includes(problem.code);
    const why = isRefusal ? await whyRefused(last, problem).catch(problemText) : problemText(problem);
    throw new Wrong(t("The link was not created.") + " " + schoolOf(last.slip) + ": " + why);
  }
  await refresh(parts.map(({slip}) => slip));
  const key = (await linkKey(first.secret)).publicKey;
  const records = flat(parts.map((part) => part.records.map(({record}) => record)));
  const hoped = {slip: first.slip, key, label, secret: first.secret, day: until, openings: 0, records, partKeys: []};
  const page = withVerdicts(() => {
    const made = present(hoped) || hoped; // the node may be silent now
    const others = linksOfChild().filter((link) => link !== made);
    return made.state === "ended" ? linkPage(made) : [heading(t("Your link is ready")), linkDetails(made), linkLists(others, t("Your other links"))];
  });
  await page.prepare();
  goHome(page);
}

// Returns a page that first asks what the readers of the child's links see.
function withVerdicts(drawn) {
  return Object.assign(drawn, {prepare: () => Promise.all(linksOfChild().map(askAsReader))});
}

// Returns a link as its slip's newest answer has it.
function present({slip, key}) {
  return slip.links.find((link) => hex(link.key) === hex(key));
}

// Says why a node has refused a part. A refusal is not encrypted and so gives no reason, but the present records do.
async function whyRefused({slip, records}, problem) {
  await loadRecords(slip);
  for (const chosen of records) {
    const now = recordOf(slip, hex(chosen.record));
    if (!now) return lineOf(chosen) + ". " + t("This record is no longer available.");
    if (!may(now, "show")) return lineOf(now) + ". " + flagSentence(now.flags[0]);
  }
  if (problem.code === "limit.changed") return problemText(problem);
  return t("This slip has too many links. Disable one that you no longer need, and try again in an hour.");
}

// Makes a link at one node. A part has only `partOf`: the hash of the name on the slip of the first link.
async function sendLink({slip, records, name, nameSecret, secret, version}, until, {listed = [], note = [], partOf = ""}) {
  const key = await linkKey(secret);
  const terms = {
    key: key.publicKey,
    sealed_name: await sealPadded("name", key, [nameSecret, name, listed, partOf]),
    note: await sealPadded("note", slip.key, note),
    records: joined(...records.map(({record}) => record)),
    until: Date.parse(until) / 86400000,
    is_part: partOf ? 1 : 0
  };
  await ask(slip.node, slip.key, "link", terms, version);
}

async function endAt(slip, secret) {
  await ask(slip.node, slip.key, "end_link", {key: (await linkKey(secret)).publicKey});
}

function listedIn({links, ended_links = []}) {
  return [...links, ...ended_links];
}

// Opens the notes of the links in an answer, unless the slip has them already. Returns {label, secret, parts, partKeys} of each.
function notesIn({key, links: known}, seen) {
  const opened = async (link) => {
    const same = known.find((other) => other.secret && hex(other.note) === hex(link.note));
    const unsealed = async () => (link.by_school || link.is_part ? [] : openPadded("note", key, link.note));
    const [label, secret, parts = []] = same ? [same.label, same.secret, same.parts] : await unsealed();
    const partKeys = await Promise.all(parts.map(async ([, partSecret]) => hex((await linkKey(partSecret)).publicKey)));
    return {label, secret, parts, partKeys};
  };
  return Promise.all(listedIn(seen).map(opened));
}

// Returns all links of a slip, ended ones too, each with `slip` and its note.
function withNotes(slip, notes) {
  return listedIn(slip.seen).map((link, at) => Object.assign({slip}, notes[at], link));
}

// Returns the links of the child that is shown. A part is listed only if its first link is not, or has ended without it.
function linksOfChild() {
  const links = flat(slipsOf(shownChild).map((slip) => slip.seen && slip.links));
  const covers = (first, part) => first.partKeys.includes(hex(part.key)) && (first.state !== "ended" || part.state === "ended");
  return links.filter((link) => !isReminder(link) && !(link.is_part && links.some((first) => covers(first, link))));
}

// Seals the notes of links to the key of the slip's new digits.
async function sealNotesAgain(slip, links) {
  for (const {key, label, secret, parts} of links.filter((link) => link.secret || link.parts.length)) {
    await ask(slip.node, slip.key, "link", {key, note: await sealPadded("note", slip.key, [label, secret, parts])});
    slip.asked = "link";
  }
}

function visitLinks() {
  const page = () => [
    heading(t("Your links and certificates")),
    linksOfChild().length ? linkLists(linksOfChild(), "") : paragraphs(t("You have no links yet."))
  ];
  return go(withVerdicts(page), slipsOf(shownChild));
}

function linkLists(links, title) {
  const ended = links.filter(({state}) => state === "ended").sort(newestEndedFirst);
  return [section(title, links.filter((link) => !ended.includes(link)).map(linkRow)), section(t("Ended"), ended.map(linkRow))];
}

// A link without a label is named after its single achievement, because a person can hold many.
function linkTitle({slip, records, label, by_school, is_part}) {
  if (is_part) return t("Records included in a link that was made with another slip");
  const only = records.length === 1 && recordOf(slip, hex(records[0]));
  return label || flat([by_school ? t("Official certificate") : t("Link"), only && only.fields.title]).join(": ");
}

function linkFacts(link) {
  const {slip, state, day, openings, visits = [], is_part} = link;
  const last = visits.length > 0 && t("last on {day}", {day: localDayText(visits[visits.length - 1][0])});
  const use = is_part ? schoolOf(slip) : flat([openingsText(openings), last]).join(", ");
  return (state === "ended" ? endingText(link) : t("Until {day}", {day: dayText(day)})) + " · " + use;
}

function linkSummary(link) {
  const state = stoppedText(link) && stateNote(stoppedText(link));
  return [el("b", {}, linkTitle(link)), state, soft(contentsText(recordsIn(link))), soft(linkFacts(link))];
}

function openingsText(count) {
  if (count > 1) return t("opened {count} times", {count});
  return count ? t("opened once") : t("not opened yet");
}

function linkRow(link) {
  const content = [el("b", {}, linkTitle(link)), readersWords(link), soft(linkFacts(link))];
  const visit = () => go(withVerdicts(() => linkPage(present(link) || link)), [link.slip]);
  return withStanding(row(content, link.state !== "ended" && visit), "link", link);
}

function linkPage(link) {
  if (link.state === "ended") return [heading(t("The link is disabled")), section("", [linkRow(link)])];
  const end = link.actions.includes("undo") && buttons(button(t("Disable the link"), to(confirmEnd, link)));
  return [heading(linkTitle(link)), linkDetails(link), end];
}

// Returns a link and its parts, as far as the page has them.
function withParts(link) {
  const all = flat(slipsOf(link.slip.child).map((slip) => slip.seen && slip.links));
  return [link, ...all.filter(({key}) => link.partKeys.includes(hex(key)))];
}

function recordsIn(link) {
  const names = flat(withParts(link).map(({records}) => records.map(hex)));
  return recordsOf(shownChild)
    .map(({record}) => record)
    .filter((record) => names.includes(hex(record.record)));
}

function contentsText(records) {
  const size = records.filter((record) => !isMark(record)).length;
  const years = unique(records.filter(isMark).map(({period}) => yearText(period)))
    .sort()
    .join(", ");
  return flat([size && t("Achievements: {size}.", {size}), years && t("Marks of {year}", {year: years}) + "."]).join(
    " "
  );
}

function linkDetails(link) {
  const about = el("div", {}, el("b", {}, linkTitle(link)), soft(contentsText(recordsIn(link))), soft(linkFacts(link)));
  return [el("div", {class: "card pad stack"}, about, link.secret && waysToSend(link)), readersVerdict(link)];
}

// The address is sent alone, without the child's name. Printing is left to /check, whose address has no slip in it.
// With `own`, the node does not count that opening.
function waysToSend({slip, secret, own}) {
  const url = slip.node.url + "check#" + hex(secret);
  const mayFollow = slip.node.url === PAGE_URL; // a click tells a node whether it shares this page's domain
  const address = el("p", {class: "soft address"}, url.slice(0, -32), el("wbr", {}), url.slice(-32));
  const send = () => navigator.share({url}).catch((error) => error.name === "AbortError" || copy());
  const copy = () => {
    getSelection().selectAllChildren(address);
    if (!document.execCommand("copy"))
      throw new Wrong(t("Your browser blocked copying. Copy the highlighted address yourself."));
    copyButton.textContent = "";
    copyButton.append(icon("tick"), t("Copied"));
  };
  const copyButton = button(t("Copy"), copy);
  const printLink = el(
    "a",
    {class: "button", href: own ? url + "~" + hex(own) : url, target: "_blank", rel: "noopener noreferrer"},
    icon("print"),
    t("Print")
  );
  return [
    navigator.share && buttons(button([icon("share"), t("Send")], send, "main")),
    buttons(copyButton, mayFollow && printLink),
    !mayFollow && soft(t("To print, copy the address and open it in a new tab.")),
    address
  ];
}
