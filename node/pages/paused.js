// Lists the links and shares that a data loss has paused, and lets the family confirm them.

/* global hex -- bytes.js */
/* global confirmEnd -- disabling.js */
/* global el, flat -- elements.js */
/* global linkSummary -- links.js */
/* global back, done, to, turnTo -- navigation.js */
/* global causeText -- news.js */
/* global ask -- nodes.js */
/* global button, buttons, heading, link, note, paragraphs, row, section, soft -- parts.js */
/* global shareSummary, stopSharing -- shares.js */
/* global loadRecords, once, schoolOf -- slips.js */
/* global dayText, t -- words.js */
/* exported pausedTasks */

function isPaused({seen}, kind, name) {
  const items = seen.paused ? seen.paused.items : [];
  return items.some(([listedKind, listedName]) => listedKind === kind && hex(listedName) === hex(name));
}

// Returns the request to confirm, with a button for each of these slips that has paused items.
function pausedTasks(some) {
  const text = t("What you shared earlier is paused until you confirm it.");
  const paused = some.filter(({seen}) => seen.paused);
  const title = (slip) => flat([t("See what is paused"), paused.length > 1 && schoolOf(slip)]).join(": ");
  const review = (slip) => button(title(slip), () => visitPaused(slip));
  return paused.length > 0 && [paragraphs(text), buttons(paused.map(review))];
}

// The page keeps the list that it shows, so its button confirms nothing that has been fetched since.
async function visitPaused(slip, hasChanged = false) {
  await loadRecords(slip);
  const {paused, waits} = slip.seen;
  if (waits) return turnTo(() => [heading(t("The server is not ready yet. Try again in a few days.")), back()]);
  if (!paused) return done(() => [t("Nothing is paused any more")]);
  const rows = paused.items.map((item) => pausedRow(slip, item));
  return turnTo(() => [
    heading(t("Paused until you confirm")),
    soft(schoolOf(slip)),
    hasChanged && note("bad", t("The list has changed, so nothing was confirmed. Please check it again.")),
    note("wait", paragraphs(causeText(paused), lostText(paused))),
    section("", rows.map((drawn) => drawn())),
    paragraphs(t("Addresses and access numbers stay the same, so printed certificates will work again.")),
    buttons(button(t("Confirm everything in this list"), () => resume(slip, paused), "main"))
  ]);
}

function lostText({since}) {
  const lost = since
    ? t("Withdrawals and restrictions made since {day} may have been lost.", {day: dayText(since)})
    : t("Earlier withdrawals and restrictions may have been lost.");
  return lost + " " + t("Before you confirm, disable anything that you or the other parent no longer want to share.");
}

// Returns a function that draws an item in the page's language, with a way to end the item.
function pausedRow(slip, [kind, name]) {
  const withEnd = (content, text, pressed) => row([content, el("p", {class: "actions"}, link(text, pressed))]);
  if (kind === "link") {
    const found = slip.links.find(({key}) => hex(key) === hex(name));
    return () => withEnd(linkSummary(found), t("Disable the link"), to(confirmEnd, found));
  }
  const share = slip.seen.shares.find(({record}) => hex(record) === hex(name));
  return () => withEnd(shareSummary(share), t("Stop sharing"), to(stopSharing, slip, share));
}

async function resume(slip, {loss, items}) {
  const isDone = async () => {
    await loadRecords(slip);
    return !slip.seen.waits && !items.some(([kind, name]) => isPaused(slip, kind, name));
  };
  try {
    await once(slip, "resume", () => ask(slip.node, slip.key, "resume", {loss, items}), isDone);
  } catch (problem) {
    if (problem.code !== "limit.list_changed") throw problem;
    return visitPaused(slip, true);
  }
  return done(() => [t("The list is confirmed"), t("Nothing in it is paused any more.")]);
}
