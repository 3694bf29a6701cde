// Opens a slip: shows its status, asks for the family's 16 digits, or generates new digits.

/* global waysBack -- adding.js */
/* global joined, utf8 -- bytes.js */
/* global resumeDisabling -- disabling.js */
/* global el, flat -- elements.js */
/* global coverHeading, Wrong -- frame.js */
/* global signatureOf -- keys.js */
/* global sealNotesAgain -- links.js */
/* global current, goHome, redraw, setShownChild, show, toHome, turnTo, visited -- navigation.js */
/* global restores -- news.js */
/* global PAGE_URL, ask, hostOf, loadLedger, unlessRefused -- nodes.js */
/* global button, buttons, field, formOf, heading, note, paragraphs, question, soft, typedIn, unique -- parts.js */
/* global home -- portfolio.js */
/* global Problem -- problem.js */
/* global DIGITS, drawDigits, familyKey, luhn -- protocol.js */
/* global refresh -- refreshing.js */
/* global isAtKnownNode, loadWithDigits, once, schoolOf, slips, slipsOf, slipText, writeAddress -- slips.js */
/* global dayText, localDayText, numberText, t -- words.js */
/* exported askState, digitsFor, goToSlip, newDigits, optionalNote, showChild, showSlip, slipPage */

const WITH_OTHER_DIGITS = {problem: null, isChosen: false, hasSameDigits: false};
const OTHERS_MS = 2000; // how long the first page waits for the other slips' nodes before it is drawn without them

// Goes to the page of a slip. The slip's status is fetched before any digits are generated or asked for.
async function goToSlip(slip) {
  goHome(() => slipPage(slip));
  await askState(slip);
}

// Adds a slip's records to the first page. If its digits are known, the family stays on that page, even if the node is silent.
// If they no longer fit, because another slip has got new digits, the page asks for them.
async function showSlip(slip) {
  if (slip.isFormer || !digitsFor(slip)) return goToSlip(slip);
  slip.isChosen = true;
  await showChild(slip.child);
  return slip.isChosen || goToSlip(slip);
}

async function askState(slip) {
  slip.isChosen = true;
  await loadLedger(PAGE_URL || slip.node.url).catch(() => null);
  slip.state = await unlessRefused(ask(slip.node, slip.printedKey, "slip_state"), {state: "unknown"});
  const digits = slip.state.state === "opened" && digitsFor(slip);
  if (digits && (await loadWithDigits(slip, digits))) await enter(slip, digits);
  else show();
}

// Returns the digits that the family has typed on this page, or "".
function knownDigits() {
  return flat(slips.map((slip) => slip.seen && slip.digits))[0] || "";
}

// Returns the digits that may be tried on a slip without a question, or "". The family has to agree once for each node,
// and every time for a node outside the ledger, because anybody can write the page's address.
function digitsFor(slip) {
  if (slip.hasSameDigits && isAtKnownNode(slip)) return knownDigits();
  const neighbour = slips.find((other) => other.seen && other.node.url === slip.node.url);
  return neighbour ? neighbour.digits : "";
}

// Shows the portfolio of a slip that has just answered.
async function enter(slip, digits) {
  slip.hasSameDigits = slip !== slips[0] && digits === slips[0].digits;
  writeAddress();
  resumeDisabling(slip);
  await showChild(slip.child, slip);
}

// Shows a child's portfolio, with the slips that the family has pressed. A bookmark can be older than a move, and
// then does not know that a school is a former one. So no other slip is used.
async function showChild(child, justLoaded = null) {
  setShownChild(child);
  const refreshed = refresh([], justLoaded);
  const others = slipsOf(child).filter((slip) => !slip.seen && !slip.isFormer && slip.isChosen && digitsFor(slip));
  const answers = others.map(async (slip) => {
    slip.problem = new Problem("waits");
    try {
      if (!(await loadWithDigits(slip, digitsFor(slip)))) Object.assign(slip, WITH_OTHER_DIGITS);
    } catch (problem) {
      slip.problem = problem;
    }
    if (slip.seen) resumeDisabling(slip);
    if (visited[current] === home) redraw();
  });
  await Promise.race([Promise.all(answers), new Promise((resolve) => setTimeout(resolve, OTHERS_MS))]);
  if (!(await refreshed)) return;
  const [first] = slipsOf(child);
  if (slipsOf(child).some((slip) => slip.seen) || first.isFormer || first.problem || !first.isChosen) goHome();
  else await goToSlip(first);
}

function optionalNote() {
  return soft(t("Using this page is optional. If you would rather not, just close it: that makes no difference to anything else."));
}

// Returns the page header for a slip whose records are not shown yet.
function slipCover(slip, title) {
  const whose = unique(flat([slip.name !== title && slip.name, schoolOf(slip), slipText(slip)])).filter(
    (text) => text !== title
  );
  return [el("p", {class: "over"}, t("Portfolio")), coverHeading(title), soft(whose.join(" · "))];
}

function slipPage(slip) {
  const [title, ...content] = slipStatus(slip);
  const host = hostOf(slip.node.url);
  const warning = t(
    "This slip leads to {host}, which does not belong to any agency in this ledger. Continue only if that address is printed on the slip.",
    {host}
  );
  const main = el("div", {class: "stack"}, !isAtKnownNode(slip) && PAGE_URL && note("wait", warning), content, waysBack(slip));
  return {cover: slipCover(slip, title), main};
}

// Returns the heading and the content of a slip's page.
function slipStatus(slip) {
  const {state, on, until, hour} = slip.state || {};
  const day = hour ? localDayText(hour) : dayText(on || until);
  const said = (title, ...texts) => [title, paragraphs(texts)];
  switch (state) {
    case undefined:
      return [slipText(slip), buttons(button(t("Continue"), () => askState(slip))), optionalNote()];
    case "ready":
      return [slip.name || slipText(slip), unopened(slip)];
    case "opened":
      return [t("Which 16 digits did you write on the slip?"), typeDigits(slip)];
    case "restored":
      return [
        t("The slip is not ready yet"),
        restores(slip.state),
        paragraphs(t("The server is not ready yet. Try again in a few days."))
      ];
    case "waits":
      return said(
        t("The slip is not ready yet"),
        t("Nothing is wrong with the slip. A second member of staff still has to confirm it, by {day}.", {day}),
        t("Try again tomorrow. You do not need a new slip.")
      );
    case "ended":
      return said(
        t("This slip no longer works"),
        t(
          "This slip was cancelled on {day}. The office can tell you why, and what to do. The records have been kept.",
          {day}
        )
      );
    case "of_age":
      return said(
        t("The pupil is now eighteen"),
        t(
          "From the age of 18 everybody controls their own records, so your slip stopped working on {day}. Nothing was wrong with it.",
          {day}
        ),
        t("If the pupil is under 18, call the office.")
      );
    case "lapsed":
      return said(
        t("This slip no longer works"),
        t("The slip had to be opened by {day}. Ask the office for a new one.", {day})
      );
    case "unknown":
      return said(
        t("This slip is not registered"),
        t("Check that your slip has the number {number} and the address {address}. If it does, ask the office for a new slip.", {
          number: numberText(slip.number),
          address: slip.node.url + "family"
        })
      );
    default:
      return said(t("This slip no longer works"), t("It is not your fault: the office will give you a new slip."));
  }
}

function unopened(slip) {
  const takeNew = () => turnTo(() => newDigits(slip));
  const withKnown = [
    paragraphs(
      t(
        "You can use the digits of your other slip for this slip too: write them on it. If someone else may know them, get new digits."
      )
    ),
    buttons(
      button(t("Open it with the same digits"), () => openWith(slip, knownDigits())),
      button(t("Get new digits"), takeNew)
    )
  ];
  return [
    paragraphs(
      t("Nobody has opened this slip yet."),
      t("You will see results, awards, and who looked at them. Have a pen ready."),
      t("If this slip was not meant for you, do not open it: give it back to the office.")
    ),
    restores(slip.state),
    knownDigits() ? withKnown : buttons(button(t("Open it"), takeNew)),
    optionalNote()
  ];
}

// Digits

// The class "screen" keeps the secret off printouts. Browsers offer to save any password field, so until the family
// chooses that, the digits go into a text field that the style sheet masks.
function digitsField(slip, label, hint) {
  const autocomplete = slip.seen ? "new-password" : "current-password"; // old digits must not be filled in for new ones
  const kind = slip.usesManager ? {type: "password", autocomplete} : {type: "text"};
  const input = field("digits", label, hint, Object.assign({inputmode: "numeric", class: "screen masked"}, kind));
  const digits = input.querySelector("input");
  const reveal = ({target}) => {
    digits.type = target.checked ? "text" : kind.type;
    digits.classList.toggle("masked", !target.checked);
  };
  const choose = ({target}) => {
    slip.usesManager = target.checked;
    // The form stays. Chromium forgets the digits only if it sees the same form without a password field.
    parts[0].before(...digitsField(slip, label, hint));
    parts.forEach((part) => part.remove());
    document.getElementById("digits").focus();
    document.execCommand("insertText", false, digits.value); // browsers save only what counts as typed
  };
  const tick = (text, attributes) => el("label", {class: "tick"}, el("input", attributes), text);
  const number = numberText(slip.number).replace(/\s/, " ");
  const parts = flat([
    slip.usesManager && el("input", {name: "username", autocomplete: "username", value: number, hidden: true}),
    input,
    tick(t("Show the digits"), {type: "checkbox", id: "shown", change: reveal}),
    soft(t(
      "Your browser can save the digits and fill them in. Do not use this on a shared phone, or with a shared Google, Apple or browser account: the other people could then open the records and act as you."
    )),
    tick(t("Use this browser's password manager"), {type: "checkbox", id: "manager", checked: slip.usesManager, change: choose})
  ]);
  return parts;
}

function typedDigits({elements}) {
  const digits = typedIn(elements.digits).replace(/\D/g, "");
  if (digits.length !== DIGITS)
    throw new Wrong(t("There must be 16 digits. You typed {size}.", {size: digits.length}), elements.digits);
  if (luhn(digits))
    throw new Wrong(t("At least one digit is wrong. Check the digits against your slip."), elements.digits);
  return digits;
}

function typeDigits(slip) {
  const {hour} = slip.state;
  const clock = (at) => new Date(at * 3600000).toLocaleTimeString("en-GB", {hour: "2-digit", minute: "2-digit"});
  const input = digitsField(slip, t("Your 16 digits"), t("Type the digits with or without spaces."));
  const offer = knownDigits() &&
    !digitsFor(slip) && [
      paragraphs(
        t("Does this slip have the same digits as your other slip? The page will use them at {host} only if you agree.", {
          host: hostOf(slip.node.url)
        })
      ),
      buttons(button(t("Use the same digits"), () => withDigits(slip, knownDigits())))
    ];
  return [
    offer,
    formOf(input, t("Show the records"), (form) => withDigits(slip, typedDigits(form))),
    el("h2", {}, t("Nobody wrote the 16 digits on your slip?")),
    paragraphs(
      t(
        "This slip was first opened on {day}, between {from} and {to}. If that was not your family, ring the office today: it will cancel this slip and give you a new one.",
        {day: localDayText(hour), from: clock(hour), to: clock(hour + 1)}
      ),
      t("If you lost the digits, ask the office for a new slip. Nobody there knows them.")
    )
  ];
}

async function withDigits(slip, digits) {
  if (await loadWithDigits(slip, digits)) return enter(slip, digits);
  const [restore] = (slip.state.restores || []).slice(-1);
  const texts = [
    t(
      "These digits do not match slip {number}. Check both the digits and the number on your slip.",
      {number: numberText(slip.number)}
    ),
    restore && t("If you changed your digits shortly before {day}, try the old ones.", {day: dayText(restore.on)})
  ];
  throw new Wrong(flat(texts).join(" "), document.getElementById("digits"));
}

function newDigits(slip) {
  slip.drawn = slip.drawn || drawDigits();
  const digits = el(
    "p",
    {class: "digits"},
    slip.drawn.match(/.{4}/g).map((group) => el("span", {}, group + " "))
  );
  const notNow = () => {
    slip.drawn = "";
    return toHome();
  };
  return [
    heading(t("Write these 16 digits on your slip")),
    el("div", {class: "secret screen"}, el("strong", {}, t("Never tell anyone these 16 digits")), digits),
    paragraphs(
      t(
        "These digits are your key. Type them on this page only. Staff and officials will never ask for them. Anyone who asks is a fraudster."
      ),
      slip.key
        ? t("Cross out the old digits: they stop working when you have typed the new digits.")
        : t("Do not send anyone a photo of the slip."),
      t("If you wrote down other digits just now, before the page was loaded again, cross them out: they will not work."),
      slip.key && slips.length > 1 && t("Your other slips keep their digits until you change them too.")
    ),
    buttons(
      button(t("I have written them down"), () => turnTo(() => typeOnce(slip))),
      button(t("Not now"), notNow)
    )
  ];
}

function typeOnce(slip) {
  const typed = (form) => {
    const digits = typedDigits(form);
    if (digits !== slip.drawn)
      throw new Wrong(t(
        "These are not the digits that the page showed you. Look at them again, and correct them on the slip too."
      ), form.elements.digits);
    return openWith(slip, digits);
  };
  return question(
    t("Read the digits from your slip and type them"),
    digitsField(slip, t("The 16 digits that you wrote down"), t("This checks that you wrote the digits down correctly.")),
    t("Open the slip"),
    typed,
    t("Show me the digits again"),
    () => turnTo(() => newDigits(slip))
  );
}

// Replaces the key that is printed on the slip, or that of the digits before, by the key of these digits.
async function openWith(slip, digits) {
  const opener = slip.key || slip.printedKey;
  const {links} = slip;
  const key = await familyKey(slip.seed, digits);
  const details = {
    key: key.publicKey,
    key_signature: await signatureOf(key, joined(utf8("pledger/open/v1\0"), opener.publicKey))
  };
  const asked = once(
    slip,
    "open",
    () => ask(slip.node, opener, "open", details),
    () => loadWithDigits(slip, digits)
  );
  const answer = await unlessRefused(asked, null);
  if (!answer)
    throw new Wrong(t("This slip is not registered, or no longer works. Ask for a new one."));
  const isOurs = !answer.opened && (slip.digits === digits || (await loadWithDigits(slip, digits)));
  slip.drawn = "";
  if (!isOurs) return goToSlip(slip); // somebody else opened the slip first
  await enter(slip, digits);
  return sealNotesAgain(slip, links);
}
