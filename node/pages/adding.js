// Reads a slip that is typed or pasted: the first slip, or a further slip of this child or of another child.

/* global el -- elements.js */
/* global Wrong -- frame.js */
/* global back, toHome -- navigation.js */
/* global PAGE_URL, agencies -- nodes.js */
/* global goToSlip, optionalNote, showChild -- opening.js */
/* global choices, chosen, field, formOf, heading, note, paragraphs, question, row, soft, typedIn, unique -- parts.js */
/* global typedSecret -- secret_field.js */
/* global behindHash -- secrets.js */
/* global childName, namesIn, newSlip, schoolOf, slips, slipsOf, slipText, writeAddress -- slips.js */
/* global t -- words.js */
/* exported addSlip, firstSlip, slipSettings */

const OTHER = "other";

function slipFields(hint) {
  const listed = agencies().filter(({urls}) => urls.length);
  const options = [["", t("Choose")], ...listed.map(({urls, title}) => [urls[0] + "/", title])];
  const address = field("node", t("Address"), t("As on the slip, for example https://records.example"), {type: "url"});
  const agencyHint = t("Choose the agency only if you typed the slip's digits instead of pasting its address.");
  return [
    field("slip", t("Digits of the slip"), hint, {rows: 3, class: "screen"}),
    slips.length > 0 && field("agency", t("Which agency is named on the slip?"), agencyHint, {}, options),
    PAGE_URL ? el("details", {}, el("summary", {}, t("The slip shows a different address")), address) : address
  ];
}

// Returns the slip in a form. `usualUrl` is its node if the form names none.
function typedSlip({elements}, usualUrl, statements) {
  const {secret, address, url} = typedSecret(elements.slip);
  if (/\/check/i.test(address)) throw new Wrong(t("This link is for a certificate, not for a slip."), elements.slip);
  const typed = url || typedIn(elements.node).trim() || usualUrl;
  const [, scheme, host] = /^(https?:\/\/)?([^\s:/?#]+(?::\d+)?)(?:[/?#]\S*)?$/i.exec(typed) || [];
  if (!typed && elements.agency) throw new Wrong(t("Choose the agency that is named on the slip."), elements.agency);
  if (!host) throw new Wrong(t("Type the address that is printed on the slip."), elements.node);
  const [name] = namesIn((/^[0-9a-f]{32}(?:\+|%2B)([\w-]*)/i.exec(behindHash(address)) || [])[1]);
  return newSlip(secret, ((scheme || "https://") + host + "/").toLowerCase(), Object.assign({name}, statements));
}

function firstSlip() {
  const take = async (form) => {
    slips.splice(0, 1, await typedSlip(form, PAGE_URL));
    await goToSlip(slips[0]);
  };
  return [
    heading(t("What is printed on your slip?")),
    paragraphs(t("The slip has 8 groups of 6 digits, beside the QR code.")),
    formOf(slipFields(t("Type the digits with or without spaces, or paste the whole address.")), t("Continue"), take),
    optionalNote()
  ];
}

// Refuses to add slips on a former school's page, because the node that serves a page could read what is typed into it.
function formerSchoolWarning() {
  return [
    heading(t("Start from the new slip")),
    paragraphs(
      t(
        "You opened this page with the slip of an organisation that the pupil has left. Open the current organisation's slip instead, and add this slip there."
      ),
      t("Never add the new slip here: the former organisation's server could find out where the pupil is now.")
    ),
    back()
  ];
}

function addSlip() {
  if (slips[0].isFormer) return formerSchoolWarning();
  const children = unique(slips.map(({child}) => child));
  const whose = children.map((child) => [child, childName(child) || slipText(slipsOf(child)[0])]);
  const take = async (form) => {
    const slip = await typedSlip(form, form.elements.agency.value);
    if (slips.some(({number}) => number === slip.number))
      throw new Wrong(t("You have already added this slip."), form.elements.slip);
    const [child] = chosen(form, "child");
    slip.child = child === OTHER ? Math.max(...children) + 1 : Number(child);
    slip.isFormer = chosen(form, "goes")[0] === "no";
    slips.push(slip);
    writeAddress();
    await (slip.isFormer ? showChild(slip.child) : goToSlip(slip));
  };
  const content = [
    note(
      "wait",
      t("Has the pupil left {school}? If so, do not add slips here: open the current organisation's slip and add them there.", {
        school: schoolOf(slips[0])
      })
    ),
    slipFields(t("Type the digits with or without spaces, or paste the whole address.")),
    choices("radio", t("Whose slip is it?"), [...whose, [OTHER, t("Somebody else's")]], "child"),
    choices(
      "radio",
      t("Is the pupil still enrolled there?"),
      [
        ["yes", t("Yes")],
        ["no", t("No, not any more")]
      ],
      "goes"
    ),
    soft(t("Bookmark this page afterwards: its address will include all the slips that you have added."))
  ];
  return question(t("Add a slip"), content, t("Add it"), take, t("Add nothing"), toHome);
}

// Returns the rows with which the family marks an added slip as a former school's, or removes it.
function slipSettings(slip) {
  const leave = () => {
    slip.isFormer = true;
    writeAddress();
    return toHome();
  };
  const remove = () => {
    slips.splice(slips.indexOf(slip), 1);
    writeAddress();
    return showChild(slipsOf(slip.child).length ? slip.child : slips[0].child);
  };
  const rows = [
    !slip.isFormer && row(t("The pupil has left this organisation"), leave),
    row(t("Remove this slip from the page"), remove)
  ];
  return slip === slips[0] ? [] : rows;
}
