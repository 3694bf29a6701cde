// The page of a link, which is also behind the code of a certificate. It opens the link at the node that served the page,
// and each of its parts at the node that the ledger names for the part's agency (reading.js). Without a link, it shows a
// form (check_form.js).

/* global hex, unhex -- bytes.js */
/* global diplomaPage, issuersBrand, whomToAskAbout, withAwardSheet -- diploma.js */
/* global showForm -- check_form.js */
/* global el, save -- elements.js */
/* global busy, draw, takeLedgersLanguage -- frame.js */
/* global PAGE_URL, agencies, agencyAt, hostOf, loadLedger, nodeAt -- nodes.js */
/* global button, buttons, heading, icon, note, paragraphs, row, section, soft -- parts.js */
/* global qrCodePicture -- qr.js */
/* global readLink, refusalOf -- reading.js */
/* global groupsOf, secretIn -- secrets.js */
/* global dayText, n, t, translated -- words.js */
/* exported check, show */

// A longer list of agencies is folded.
const UNFOLDED_MAX = 4;

function show(page) {
  draw(Object.assign({footer: soft(t("The organisation is not told who opened this page."))}, page()), () => show(page));
}

// The answer about a lasting record that no longer stands names its issuer.
function showMessage([title, text, sort = "wait"], answer = {}) {
  show(() => ({
    brand: issuersBrand(answer),
    main: [heading(translated(title)), note(sort + " after", translated(text)), whomToAskAbout(answer)]
  }));
}

async function check(secret) {
  show(() => ({main: [heading(t("Checking")), buttons(button(t("Try again"), () => check(secret)))]}));
  try {
    await loadLedger(PAGE_URL);
    const reading = await readLink(nodeAt(PAGE_URL), secret, history.state && unhex(history.state));
    reading.again = () => check(secret);
    const page = reading.parts[0].issuer ? diplomaPage : withAwardSheet;
    show(() => page(reading, secret, waysToCheck(reading, secret)));
  } catch (problem) {
    showMessage(refusalOf(problem), problem.details);
  }
}

// Returns the parts of a certificate that lead back to this page: the QR code, the digits and the last day.
// The footer is printed on every sheet.
function waysToCheck({parts}, secret) {
  const host = hostOf(PAGE_URL);
  const day = dayText(parts.map(({until}) => until).sort()[0]);
  const groups = groupsOf(secret);
  const picture = el("img", {alt: t("QR code"), src: qrCodePicture(PAGE_URL + "check#" + hex(secret))});
  const advice = t("The QR code must open {host} and show these records of {name}. It works until {day}.", {
    host,
    name: parts[0].name,
    day
  });
  const digits = [groups.slice(0, 4), groups.slice(4)].map((half) => [el("br", {}), el("b", {}, half.join(" "))]);
  const onPaper = [
    el("p", {}, el("b", {}, t("Check this certificate before you rely on it.")), " ", advice),
    el("p", {}, t("No camera? Open {host}/check and type:", {host}), digits)
  ];
  return {
    code: el("p", {class: "paper code soft"}, picture, t("Check this certificate at"), el("br", {}), el("b", {}, host)),
    action: el(
      "div",
      {class: "after screen stack"},
      el("p", {}, button([icon("print"), t("Print, or save as PDF")], () => print())),
      Boolean(parts[0].proof) && [wayToSave(parts[0]), otherAgencies()]
    ),
    footer: [
      el(
        "p",
        {class: "screen"},
        t("This link works until {day}. Its holder can see when it was opened, but not by whom.", {day})
      ),
      el("div", {class: "paper"}, el("div", {class: "columns"}, onPaper))
    ]
  };
}

// Offers the file of a lasting certificate (FORMAT.md 14.5).
function wayToSave({name, nameSecret, proof}) {
  const file = JSON.stringify({name, name_secret: hex(nameSecret), record: proof}, null, 1);
  return [
    el("p", {}, button(t("Save as a file with its proof"), () => save("certificate.json", file))),
    soft(t("Keep this file: it can be checked even if this page is gone."))
  ];
}

// Names the agencies that can judge a lasting certificate. Their addresses are not links, because a forged page would
// link to forged agencies.
function otherAgencies() {
  const others = agencies().filter((agency) => agency.urls.length && agency !== agencyAt(PAGE_URL));
  const rows = others.map(({title, urls}) => row([el("b", {dir: "auto"}, title), soft(hostOf(urls[0]) + "/check")]));
  const advice = t("Any of these agencies checks it in its own copy of the ledger. Go to one that you know, and enter this link or choose the file.");
  const summary = el("summary", {}, t("Check it at another agency"));
  const attributes = {class: "stack", open: rows.length <= UNFOLDED_MAX};
  return rows.length > 0 && el("details", attributes, summary, paragraphs(advice), section("", rows));
}

function begin() {
  const secret = secretIn(location.hash);
  const [, own] = /~([0-9a-f]{16})$/.exec(location.hash) || []; // from the family's Print, which is not counted
  if (secret && own) history.replaceState(own, "", "#" + hex(secret));
  if (!window.crypto || !crypto.subtle)
    showMessage([n("This browser is too old for this page"), n("Open the page on a newer phone or a computer.")]);
  else if (secret) busy(() => check(secret));
  else busy(() => showForm({isCutShort: location.href.includes("#")}));
}

// Opening another link in the same tab reloads the page, even while the page still waits for a node.
window.addEventListener("hashchange", () => location.reload());
takeLedgersLanguage().then(begin);
