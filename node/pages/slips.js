// Keeps the slips of this tab and their place in the page's address, and asks each slip's node.
//
// The page stores nothing: digits, keys and answers live in this tab until it is closed or loaded anew. Each node is asked
// with the keys of its own slip, and hears nothing of the other slips.

/* global fromBase64url, hex, unhex, utf8 -- bytes.js */
/* global flat -- elements.js */
/* global notesIn, withNotes -- links.js */
/* global presentStatus -- network.js */
/* global PAGE_URL, agencyAt, ask, nodeAt, unlessRefused -- nodes.js */
/* global withSharing, withStates -- older_node.js */
/* global Problem -- problem.js */
/* global familyKey, numberOf, slipKey -- protocol.js */
/* global organisationTitle, withAuthors -- records.js */
/* global behindHash -- secrets.js */
/* global isCurrent -- state.js */
/* global has, numberText, t -- words.js */
/* exported childName, decides, isAtKnownNode, loadRecords, loadWithDigits, namesIn, newSlip, once, openSlipsOf,
   recordOf, recordsOf, schoolOf, sendWish, slips, slipsIn, slipsOf, slipText, watching, writeAddress */

// The first slip is the one with which the page was opened.
const slips = [];

// `given` has `name` and `school` for display, and the family's statements: the number of the `child` on this page,
// `isFormer` for a school that the child has left, and `hasSameDigits` as the first slip. `isChosen` says that
// the family has asked for the slip since the page was loaded.
async function newSlip(seed, url, given) {
  const printedKey = await slipKey(seed);
  const statements = {name: "", school: "", child: 0, isFormer: false, hasSameDigits: false, usesManager: false, isChosen: false};
  const answers = {state: null, seen: null, problem: null, asked: "", drawn: "", key: null, digits: "", disabling: [], links: []};
  return Object.assign(
    {seed, node: nodeAt(url), printedKey, number: await numberOf(printedKey)},
    statements,
    given,
    answers,
    {known: "", loads: 0, loaded: 0, refreshing: null, staleness: null}
  );
}

function slipsOf(child) {
  return slips.filter((slip) => slip.child === child);
}

// Returns a child's slips whose records the page has.
function openSlipsOf(child) {
  return slipsOf(child).filter((slip) => slip.seen && !slip.seen.waits);
}

// Returns a child's records from all open slips, each as {slip, record}.
function recordsOf(child) {
  return flat(openSlipsOf(child).map((slip) => slip.seen.records.map((record) => ({slip, record}))));
}

function recordOf(slip, name) {
  return slip.seen.records.find((record) => hex(record.record) === name);
}

function decides(slip) {
  return slip.seen.key.scope === "full";
}

function childName(child) {
  return flat(slipsOf(child).map((slip) => slip.name))[0] || "";
}

function slipText(slip) {
  return t("Slip {number}", {number: numberText(slip.number)});
}

function schoolOf(slip) {
  const {about} = slip.seen || slip.state || {};
  const agency = agencyAt(slip.node.url);
  if (about) return organisationTitle(about);
  return slip.school || (agency ? organisationTitle({registered_by: agency.title}) : slipText(slip));
}

// Returns whether a slip's node served this page, or belongs to the same ledger.
function isAtKnownNode(slip) {
  return slip.node.url === PAGE_URL || Boolean(agencyAt(slip.node.url));
}

// The address

// Writes the slips behind the "#" of the page's address, which no browser sends to a node. A slip is its seed, "+" and
// its names, "@" and the address of another node, "~" and the number of the child, "f" if former, "s" for the same digits.
function writeAddress() {
  const written = slips.map(({seed, name, school, node, child, isFormer, hasSameDigits}, at) => {
    const names = base64url(utf8(name + (isFormer || at > 0 ? "\n" + school : "")));
    const url = node.url === PAGE_URL ? "" : "@" + encodeURIComponent(node.url).replace(/~/g, "%7E");
    return hex(seed) + "+" + names + url + "~" + child + (isFormer ? "f" : "") + (hasSameDigits ? "s" : "");
  });
  if (PAGE_URL && (slips.length > 1 || location.hash.includes(",")))
    history.replaceState(history.state, "", "#" + written.join(","));
}

// Returns the slips in an address. What a messenger added at the end is ignored.
function slipsIn(address) {
  const form = /^([0-9a-f]{32})(?:(?:\+|%2B)([\w-]*))?(?:@([^~]+))?(?:~(\d{1,2})(f?)(s?))?/i;
  const found = behindHash(address)
    .split(",")
    .map((part) => form.exec(part))
    .filter((match) => match && urlIn(match[3]));
  return Promise.all(
    found.map(([, seed, names, url, child, former, same], at) => {
      const [name, school] = namesIn(names);
      const statements = {
        name,
        school,
        child: child ? Number(child) : at,
        isFormer: Boolean(former),
        hasSameDigits: Boolean(same)
      };
      return newSlip(unhex(seed), urlIn(url), statements);
    })
  );
}

// Returns the node that an address names for a slip; "" for anything but a host, because the page shows this text.
function urlIn(text) {
  try {
    const url = text ? decodeURIComponent(text) : PAGE_URL;
    return !text || /^https?:\/\/[\w.:[\]\u0400-\u04ff-]+\/$/.test(url) ? url : "";
  } catch (error) {
    return "";
  }
}

// Anybody can write an address. So a name with a telephone number or a web address in it is not shown.
function namesIn(text) {
  try {
    const names = (new TextDecoder().decode(fromBase64url(text || "")) + "\n").split("\n");
    return names.map((name) => (name.length > 120 || /[:/@\\]|(\d\D*){6}/.test(name) ? "" : name));
  } catch (error) {
    return ["", ""];
  }
}

function base64url(bytes) {
  return btoa(String.fromCharCode(...bytes))
    .replace(/\+/g, "-")
    .replace(/\//g, "_")
    .replace(/=/g, "");
}

// The node

// The node sends records that are alike as one, with `more`: the hash of each other, and the fields that differ.
function expandRecords(first) {
  const more = first.more || [];
  delete first.more;
  const others = more.map(([record, changes]) => {
    const fields = Object.assign({}, first.fields, changes);
    for (const name in changes) if (changes[name] === null) delete fields[name];
    return Object.assign({}, first, {record, fields});
  });
  return [first, ...others];
}

// Returns whether a node that has repaired a fork holds the contents of every entry of both histories.
// After any other loss, it cannot know of all entries that it has lost.
async function isWholeAfterFork(node, {restores, paused, waits}) {
  const losses = flat([restores, paused]);
  if (waits || !losses.length || losses.some(({reason}) => reason !== "fork")) return false;
  const {condition = {}, late_entries = {}} = await presentStatus(node);
  return condition.missing_bodies === 0 && !Object.keys(late_entries).length;
}

// Fetches a slip's records. A download also updates the page, so a node cannot show one version and sign another.
// `known` names the answer that the page has; the node then says only whether that has changed.
async function loadRecords(slip, details) {
  const turn = (slip.loads += 1);
  const seen = await ask(slip.node, slip.key, "see", Object.assign({short: 1}, details || {known: slip.known}));
  const isWhole = await isWholeAfterFork(slip.node, seen.unchanged ? slip.seen : seen);
  const notes = seen.unchanged ? null : await notesIn(slip, seen);
  if (turn < slip.loaded) return; // a later request was answered first
  Object.assign(slip, {loaded: turn, loadedAt: new Date(), known: details ? slip.known : seen.known || "", isWhole});
  Object.assign(slip, {asked: "", problem: null, staleness: null});
  if (!details) slip.isAtOlderNode = !has(seen, "known");
  if (seen.unchanged) return;
  seen.records = flat(seen.records.map(expandRecords));
  slip.seen = withStates(withAuthors(seen));
  if (slip.isAtOlderNode) withSharing(seen);
  slip.links = withNotes(slip, notes); // not in `seen`, which the family may save as a file
  if (slip.seen.pupil.left_on) slip.isFormer = true; // no answer ever clears this flag
  slip.school = schoolOf(slip);
  writeAddress();
}

// Fetches the records with these digits; returns false if the digits do not belong to the slip.
async function loadWithDigits(slip, digits) {
  const before = {key: slip.key, digits: slip.digits};
  Object.assign(slip, {key: await familyKey(slip.seed, digits), digits});
  const tried = loadRecords(slip).catch((problem) => {
    Object.assign(slip, before);
    throw problem;
  });
  return unlessRefused(
    tried.then(() => true),
    false
  );
}

// Sends a request at most once. If the response is lost, `isDone` checks whether it took effect, now or on a retry.
async function once(slip, what, asked, isDone) {
  if (slip.asked === what && (await isDone())) return {};
  slip.asked = what;
  try {
    return await asked();
  } catch (problem) {
    if (problem.code !== "lost") throw problem;
    if (await isDone()) return {};
    throw new Problem("undone");
  }
}

// Sends a wish of the family to the node that holds the slip's records, and to no other.
// If the records are no longer those of `version`, the page gets the new ones. The wish is then sent again if
// `holds` finds that the change does not concern it. Otherwise this throws "limit.changed".
async function sendWish(slip, action, details, version, holds = () => false) {
  const what = JSON.stringify([action, details]);
  if (slip.asked && slip.asked !== what) await loadRecords(slip); // learn the outcome of the previous request
  const before = statesOfWishes(slip, details.record);
  const isDone = async () => {
    await loadRecords(slip);
    return statesOfWishes(slip, details.record) !== before;
  };
  return once(slip, what, () => ask(slip.node, slip.key, action, details, version), isDone).catch(async (problem) => {
    if (problem.code !== "limit.changed") throw problem;
    await loadRecords(slip);
    if (await holds()) return sendWish(slip, action, details, slip.seen.version);
    throw problem;
  });
}

// Returns a function that says whether `part` of the slip's answer is still what it is now.
function watching(slip, part) {
  const before = JSON.stringify(part(slip.seen));
  return () => JSON.stringify(part(slip.seen)) === before;
}

// Returns a text that changes when this slip makes a wish, or when the wish `undone` ends.
function statesOfWishes({seen}, undone) {
  const wishes = seen.records.filter(
    ({asked_by, record}) => asked_by === seen.key.slip || (undone && hex(record) === hex(undone))
  );
  return wishes
    .map((wish) => hex(wish.record) + isCurrent(wish))
    .sort()
    .join();
}
