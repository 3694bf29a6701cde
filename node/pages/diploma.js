// Draws what the reader of a lasting record's link sees: the issuer's page, with the diploma's sheet. A link that shows one
// award alone is printed on the same sheet.

/* global hex -- bytes.js */
/* global certificate, issuedText -- certificate.js */
/* global el, flat, save -- elements.js */
/* global coverHeading -- frame.js */
/* global PAGE_URL, ask, hostOf, loadedLedger, nodeAt -- nodes.js */
/* global button, facts, paragraphs, soft -- parts.js */
/* global qrCodePicture -- qr.js */
/* global isAchievement, organisationTitle -- records.js */
/* global groupsOf, linkKey -- secrets.js */
/* global diplomaSheet -- sheet.js */
/* global shortcomings, verdict -- verdict.js */
/* global dayText, language, t, titleOf -- words.js */
/* exported diplomaPage, issuersBrand, whomToAskAbout, withAwardSheet */

// Returns the values of the sheet (sheet.js) for a node's answer that has one record.
function diplomaOf({name, records: [{kind, fields, by}], issuer = by, emblem, today}, secret) {
  const link = PAGE_URL + "check#" + hex(secret);
  const level = fields.level && titleOf("level", fields.level);
  return {name, link, code: qrCodePicture(link), kind: titleOf("kind", kind), level, fields, issuer, emblem, today};
}

// Returns the page for a reading (verdict.js). `ways` is {action, footer}: how to print, save and check it.
function diplomaPage(reading, secret, ways) {
  const [shown] = reading.parts;
  const diploma = diplomaOf(shown, secret);
  const {fields} = diploma;
  const sheet = diplomaSheet(diploma, loadedLedger(), language);
  const details = Array.from(sheet.querySelectorAll("dt"), (label) => [
    el("bdi", {}, label.textContent),
    el("bdi", {}, label.nextSibling.textContent)
  ]);
  return {
    title: diploma.kind,
    brand: issuersBrand(shown),
    cover: [
      el("p", {class: "over"}, diploma.kind),
      coverHeading(shown.name, "auto"),
      el("p", {class: "conferred", dir: "auto"}, fields.title),
      soft(issuedText(shown.issuer))
    ],
    main: [
      el("div", {class: "screen"}, verdict(reading)),
      el("div", {class: "shrunk"}, sheet),
      el(
        "div",
        {class: "screen stack after"},
        facts([[t("Date"), dayText(fields.date)], ...details]),
        ways.action,
        wayToWallet(shown, secret),
        wayToLinkedIn(diploma)
      )
    ],
    footer: ways.footer
  };
}

// Returns the page of any other link. If it shows one award and nothing else, its paper is that award's sheet.
function withAwardSheet(reading, secret, ways) {
  const page = certificate(reading, ways);
  const [part, ...others] = reading.parts.filter(({records, years}) => records.length || years.length);
  if (!part || others.length || part.years.length || part.records.length > 1 || !isAchievement(part.records[0])) return page;
  const [first] = reading.parts;
  const award = Object.assign(diplomaOf(part, secret), {
    name: first.name,
    today: "", // the warning says if it has expired
    warning: shortcomings(reading).map(([, text]) => text).join(" "),
    until: reading.parts.map(({until}) => until).sort()[0],
    host: hostOf(PAGE_URL),
    digits: groupsOf(secret).join(" "),
    isFamilys: !first.by_school
  });
  const sheet = el("div", {class: "paper"}, diplomaSheet(award, loadedLedger(), language));
  return Object.assign(page, {main: [el("div", {class: "screen after"}, page.main), sheet]});
}

// Returns the name and the emblem that head the page; nothing if the node's answer names no issuer.
function issuersBrand({issuer, emblem}) {
  const name = issuer && el("bdi", {}, organisationTitle(issuer));
  return name && el("p", {class: "wordmark issuer"}, emblem && el("img", {src: emblem, alt: ""}), name);
}

function whomToAskAbout({issuer}) {
  if (!issuer) return null;
  const pairs = [
    [t("Issued by"), el("bdi", {}, flat([organisationTitle(issuer), issuer.town]).join(", "))],
    [t("Telephone"), issuer.telephone],
    [t("Registered by"), issuer.title !== issuer.registered_by && el("bdi", {}, issuer.registered_by)]
  ];
  return [el("h2", {}, t("Whom to ask")), facts(pairs)];
}

// Wallets know only the node's signature, so the node has to see the name. The reader is told that before she presses.
function wayToWallet({name, nameSecret, about}, secret) {
  const saveFile = async () => {
    const asked = {name, name_secret: nameSecret, lang: language};
    save("award.json", (await ask(nodeAt(PAGE_URL), await linkKey(secret), "named_award", asked)).file);
  };
  const warning = t(
    "The file names the holder. To sign it, the server of {agency} is told the name, which it does not know otherwise, and does not store.",
    {agency: about.registered_by}
  );
  return afterWarning(t("Save for a wallet (Open Badges)"), warning, button(t("Send the name, and save the file"), saveFile));
}

// A plain link to LinkedIn's form "Add to profile", so nothing is fetched before a press. A new tab would inherit this
// page's sandbox, in which nobody can log in.
function wayToLinkedIn({fields, issuer, link}) {
  const [issueYear, issueMonth] = fields.date.split("-").map(Number);
  const [expirationYear, expirationMonth] = String(fields.expires).split("-").map(Number);
  const values = {
    startTask: "CERTIFICATION_NAME",
    name: fields.title,
    organizationName: organisationTitle(issuer),
    issueYear,
    issueMonth,
    expirationYear: expirationMonth && expirationYear,
    expirationMonth,
    certUrl: link,
    certId: fields.document_no
  };
  const query = Object.entries(values)
    .filter(([, value]) => value)
    .map(([name, value]) => name + "=" + encodeURIComponent(value));
  const href = "https://www.linkedin.com/profile/add?" + query.join("&");
  const warning = t("LinkedIn gets this link. Whoever sees your profile can then open it, and keep a proof of name and record.");
  const opening = el("a", {class: "button", href, rel: "noreferrer"}, t("Open LinkedIn"));
  return afterWarning(t("Add to LinkedIn"), warning, opening);
}

function afterWarning(title, ...content) {
  return el("details", {}, el("summary", {}, title), el("div", {class: "stack"}, paragraphs(content)));
}

// Chromium's PDF has no clickable link to the very page that it prints. So the page has another address meanwhile.
window.addEventListener("beforeprint", () => history.replaceState(null, "", "?print" + location.hash));
window.addEventListener("afterprint", () => history.replaceState(null, "", location.pathname + location.hash));
