// The form of /check, which takes a link or a saved file. A lasting certificate is judged by the node that served the
// page, whoever has issued it (judged.js). Any other link is shown by its own page (check.js).

/* global hex -- bytes.js */
/* global check, show -- check.js */
/* global whomToAskAbout -- diploma.js */
/* global el -- elements.js */
/* global busy, Wrong -- frame.js */
/* global judged, judgedPage -- judged.js */
/* global PAGE_URL, agencies, formerAgencies, hostOf, loadLedger, mayHaveLasting, nodeOf -- nodes.js */
/* global button, buttons, field, formOf, heading, note, paragraphs, soft -- parts.js */
/* global openLink, refusalOf -- reading.js */
/* global certificateIn -- saved_certificate.js */
/* global typedSecret -- secret_field.js */
/* global n, t, translated -- words.js */
/* exported showForm */

const UNANSWERED = ["lost", "busy", "strange"];

// `isCutShort` says that the page was opened by a link that lacks its end.
async function showForm({isCutShort}) {
  await loadLedger(PAGE_URL).catch(() => null); // the next request will say that the node is silent
  show(mayHaveLasting() ? diplomaForm : digitsForm);
  if (isCutShort)
    throw new Wrong(t("This link is incomplete. Copy all of it, or ask for it again."), document.getElementById("code"));
}

function digitsForm() {
  const hint = t("Type the digits with or without spaces, or paste the whole address.");
  const code = field("code", t("8 groups of 6 digits"), hint, {rows: 3});
  return {main: [heading(t("What is printed beside the QR code?")), formOf(code, t("Check"), takeCode)]};
}

function diplomaForm() {
  const code = field("code", t("Link"), t("Paste it, or type what is printed beside the QR code."), {rows: 3});
  const change = ({target}) => busy(() => takeFile(target));
  const file = field("file", t("Or the saved file"), "certificate.json", {type: "file", change});
  return {
    main: el("div", {class: "stack"}, heading(t("Check a diploma")), formOf(code, t("Check"), takeCode), file),
    footer: soft(t("This agency checks the diplomas of all agencies in its ledger. It sees the record, but not the holder's name, and stores nothing."))
  };
}

function showResult(page) {
  const another = () => el("p", {class: "screen"}, button(t("Check another"), () => showForm({})));
  show(() => Object.assign(page(), {footer: another()}));
  document.querySelector("h1").focus();
}

async function takeFile(input) {
  const [file] = input.files;
  if (!file) return;
  try {
    const result = await judged(await certificateIn(file, input));
    showResult(() => judgedPage(result, n("The name has not left this browser, and no other server was asked.")));
  } finally {
    input.value = ""; // or choosing the same file again would do nothing
  }
}

async function takeCode({elements: {code}}) {
  const {secret, address, url} = typedSecret(code);
  if (/\/family/i.test(address))
    throw new Wrong(t("This is a private access slip, not a certificate. Do not show it to anyone."), code);
  if (!url) return check(secret);
  await loadLedger(PAGE_URL);
  const issuer = issuerAt(url, mayHaveLasting() ? [...agencies(), ...formerAgencies()] : agencies());
  if (issuer && mayHaveLasting()) return judgeLink(issuer, secret, code);
  if (url === PAGE_URL) return check(secret);
  if (issuer) return openAt(issuer.url, secret);
  const unknown = t("{host} does not belong to any agency in this ledger.", {host: hostOf(url)});
  const advice = t("If the issuer has moved, ask the holder for the saved file.");
  throw new Wrong(mayHaveLasting() ? unknown + " " + advice : unknown, code);
}

// Returns {agency, url} for a typed address, which may have lacked its scheme; undefined if no agency has signed it.
function issuerAt(typed, candidates) {
  const bare = (url) => url.toLowerCase().replace(/^https?:\/\/|\/$/g, "");
  const addresses = candidates.map((agency) => agency.urls.map((url) => ({agency, url: url + "/"})));
  return [].concat(...addresses).find(({url}) => bare(url) === bare(typed));
}

// A link is shown by its own node, so that the printed code names the right node.
function openAt(url, secret) {
  location.assign(url + "check#" + hex(secret));
}

// Opens a link at its issuer, and has its proof judged here. The reader came for this agency's verdict, so the page says
// whenever it has only the issuer's word, and never leads to the issuer's page by itself.
async function judgeLink({agency, url}, secret, input) {
  const shown = await openLink(nodeOf(agency, url), secret).catch((problem) => {
    if (UNANSWERED.includes(problem.code)) throw new Wrong(unansweredText(agency), input);
    showIssuersWord(agency, refusalOf(problem), () => whomToAskAbout(problem.details));
  });
  if (!shown) return;
  if (shown.proof) {
    const result = await judged(shown);
    showResult(() => judgedPage(result, n("The name has not left this browser. The issuer has counted that the link was opened.")));
  } else {
    const open = () => buttons(button(t("Open it at {host}", {host: hostOf(url)}), () => openAt(url, secret)));
    const text = n("It comes without a proof, so only its own page can show it.");
    showIssuersWord(agency, [n("This link cannot be checked here"), text], open);
  }
}

function unansweredText(agency) {
  const values = {agency: agency.title};
  return formerAgencies().includes(agency)
    ? t("{agency} has left the ledger, and its server does not answer. Its diplomas can still be checked here: ask the holder for the saved file, certificate.json.", values)
    : t("The server of {agency} does not answer, which says nothing about the diploma. Try again later, or ask the holder for the saved file.", values);
}

function showIssuersWord({title: agency}, [title, text, colour = "wait"], more) {
  const word = () => soft(t("This is only the word of {agency}. Nothing else was checked.", {agency}));
  const verdict = () => note(colour + " after", paragraphs(translated(text)), word());
  showResult(() => ({main: [heading(translated(title)), verdict(), el("div", {class: "after"}, more())]}));
}
