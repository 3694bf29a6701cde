// The page that a family opens from its printed slip. No name of a pupil, no record and no address stands in it:
// what it shows comes sealed from the node, and is set as text, never as HTML. Nothing is kept: the digits, the keys
// and the answers live in this tab until it is closed or loaded anew. An old phone has to run it: ES2017, no more.

// Pages are functions that return what is on them. The browser's Back goes to the one before.
const visited = [];
let current = 0;

function go(page) {
  visited.length = current + 1;
  visited.push(page);
  current += 1;
  history.pushState(current, "");
  show();
}

// After an act the way back leads home, not to the question that was answered.
function goHome(page) {
  visited.fill(home);
  go(page || home);
}

function show(isFirst) {
  const main = document.getElementById("page");
  const content = visited[current]();
  main.textContent = "";
  main.append(...content);
  const title = main.querySelector("h1");
  document.title = title.textContent + " – pledger";
  if (isFirst) return;
  window.scrollTo(0, 0);
  title.focus();
}

function whose() {
  const parts = [tab.child, schoolName()].filter(Boolean);
  if (tab.seen && !tab.seen.waits) parts.push(t("year of study {level}", {level: tab.seen.pupil.level}));
  if (tab.slipNumber) parts.push(t("slip {number}", {number: tab.slipNumber}));
  const whole = parts.map((part) => part.replace(/ /g, "\u00a0")); // a line breaks between them only
  document.getElementById("whose").textContent = whole.join(" · ") || t("School records of your child");
}

// As the slip's link calls the school; else its code, once the node has told it.
function schoolName() {
  return tab.school || (tab.seen || tab.state || {}).school || (tab.seen ? tab.seen.pupil.school : "");
}

function unitName(unit) {
  return tab.seen && unit === tab.seen.pupil.school ? schoolName() : unit;
}

function frame() {
  document.documentElement.lang = language;
  whose();
  document.getElementById("promise").textContent = t(
    "Tell your 16 digits to nobody, not even the school. We never ask for passwords, passports or SMS codes."
  );
  drawLanguages(speak);
}

// Say the page again in another language, with what was typed and chosen.
function speak(code) {
  const before = document.querySelectorAll("#page input, #page textarea");
  language = code;
  frame();
  show(true);
  before.forEach(({id, value, checked}) => Object.assign(document.getElementById(id) || {}, {value, checked}));
  document.querySelector("#languages [aria-pressed=true]").focus();
}

// Before the records are seen

// The seed in what was typed: the slip's address, or its groups of digits.
function readSlip(text) {
  const address = /^\s*(?:(https?:\/\/[^#]*?\/)family[^#]*)?#?([0-9a-f]{32})(?:\+([\w-]*))?\s*$/i.exec(text);
  if (address) return {seed: address[2].toLowerCase(), node: address[1], names: address[3]};
  return readGroups(text);
}

function start() {
  if (window.crypto && crypto.subtle) return tab.seed ? slipPage() : whichSlip();
  const isSafe = "isSecureContext" in window ? isSecureContext : location.protocol !== "http:"; // old ones do not say
  return isSafe ? tooOld() : needsHttps();
}

function tooOld() {
  return [
    heading(t("This phone is too old for this page")),
    ...paragraphs(t("Open the slip on a newer phone or a computer. You can also do everything on paper at the school."))
  ];
}

function needsHttps() {
  return [
    heading(t("This address is not safe")),
    ...paragraphs(
      t("This page works only at an address that begins with https://, or saved as a file and opened from there."),
      t("Type the address exactly as on the slip. If the slip has this address, tell the school.")
    )
  ];
}

function whichSlip() {
  const isFile = location.protocol === "file:";
  const node = field("node", t("Address"), t("As on the slip, for example https://school.example"), {
    type: "url",
    value: tab.node
  });
  const content = [
    ...paragraphs(t("The slip from the school has 8 groups of 6 digits, beside the QR code.")),
    field("slip", t("Digits of the slip"), t("With or without spaces. You can also paste the whole address."), {
      rows: 3,
      inputmode: "text"
    }),
    isFile ? node : el("details", {}, el("summary", {}, t("The slip names another address")), node)
  ];
  const form = formOf(content, t("Continue"), takeSlip);
  form.elements.slip.value = slips.some((slip) => slip.seed) ? "" : location.hash.slice(1);
  return [heading(t("What is printed on your slip?")), form, ...refusal()];
}

async function takeSlip(form) {
  const typed = readSlip(typedIn(form.elements.slip));
  if (typed.wrong) throw new Wrong(typed.wrong, form.elements.slip);
  const address = (typed.node || typedIn(form.elements.node))
    .trim()
    .replace(/[?#].*/, "")
    .replace(/\/*(family)?$/, "");
  if (!/^(https?:\/\/)?[^\s:\/]+(:\d+)?(\/\S*)?$/i.test(address)) {
    throw new Wrong(t("Type the address that is printed on the slip."), form.elements.node);
  }
  tab.node = (/^https?:\/\//i.test(address) ? "" : "https://") + address + "/";
  tab.status = null;
  await useSeed(typed.seed, typed.names);
  if (slips.length > 1) history.replaceState(history.state, "", addressOf());
  await goToSlip();
}

// The page's own address, with the slips behind "#": no browser sends that to a node. Each slip is its seed, "+" and the
// names of child and school, and "@" and the address of its node where another node serves the page.
function addressOf() {
  const parts = slips
    .filter((slip) => slip.seed)
    .map(
      ({seed, names, node}) =>
        hex(seed) + (names ? "+" + names : "") + (node === pageNode() ? "" : "@" + encodeURIComponent(node))
    );
  return "#" + parts.join(",");
}

function slipsIn(address) {
  const found = address
    .slice(1)
    .split(",")
    .map((part) => /^([0-9a-f]{32})(?:\+([\w-]*))?(?:@(.+))?$/i.exec(part));
  return found.every(Boolean)
    ? found.map(([, seed, names, node]) => ({seed, names, node: decodeURIComponent(node || "")}))
    : [];
}

// Anybody can write a link. So a name with a telephone number or an address in it is not shown.
function namesIn(text) {
  try {
    const names = new TextDecoder().decode(fromBase64url(text || "")).split("\n");
    return names.map((name) => (name.length > 120 || /[:/@\\]|(\d\D*){6}/.test(name) ? "" : name));
  } catch (error) {
    return [];
  }
}

function pageNode() {
  return location.protocol === "file:" ? "" : new URL(".", location.href).href;
}

async function useSeed(seed, names) {
  const [child, school] = namesIn(names);
  Object.assign(tab, {seed: unhex(seed), names, child, school});
  tab.slip = await slipKey(tab.seed);
  tab.slipNumber = await numberOf(tab.slip);
  whose();
}

function refusal() {
  return paragraphs(t("You need not do this. If you refuse, nothing changes at school: close the page."));
}

// Go to the page of a slip. Its node says what became of the slip, before any digits are drawn or asked for.
async function goToSlip() {
  goHome(start);
  await askState();
}

async function askState() {
  try {
    tab.state = await ask(tab.slip, "slip_state", {});
  } catch (problem) {
    if (problem.code !== "node.unreadable") throw problem;
    tab.state = {state: "unknown"};
  }
  if (tab.state.state === "opened" && !tab.key && digitsOfOthers()) {
    try {
      await lookWith(digitsOfOthers());
      return goHome();
    } catch (problem) {
      if (problem.code !== "node.unreadable") throw problem;
    }
  }
  show();
}

// One set of digits opens all slips of a family: each key follows from digits and slip.
function digitsOfOthers() {
  const other = slips.find((slip) => slip !== tab && slip.seen);
  return other && other.digits;
}

function slipPage() {
  const {state, on, until} = tab.state || {};
  const day = dayText(on || until);
  const slip = t("Slip {number}", {number: tab.slipNumber});
  const said = (title, ...texts) => [heading(title), ...paragraphs(...texts)];
  switch (state) {
    case undefined:
      return [heading(slip), buttons(button(t("Continue"), askState)), ...refusal()];
    case "ready":
      return [
        ...said(
          tab.child || slip,
          t("Nobody has opened this slip yet."),
          t("You will see marks, awards, and who looked at them. You need a pen."),
          t("Not your child? Do not open it: give the slip back to the school.")
        ),
        ...restores(tab.state),
        ...(digitsOfOthers()
          ? [
              ...paragraphs(t("The digits of your other slip open this one too: write them on it. If somebody else may know them, get new digits.")),
              buttons(button(t("Open it with the same digits"), () => openWith(digitsOfOthers())), button(t("Take new digits"), () => go(firstTime)))
            ]
          : [buttons(button(t("Open it"), () => go(firstTime)))]),
        ...refusal()
      ];
    case "opened":
      return typeDigits();
    case "restored":
      return [...said(t("The slip is not ready yet")), ...restores(tab.state), ...paragraphs(t("Try again in a few days."))];
    case "waits":
      return said(
        t("The slip is not ready yet"),
        t("Nothing is wrong with it. A second member of staff has to confirm it, by {day}.", {day}),
        t("Open it tomorrow. You need not ask for a new one.")
      );
    case "ended":
      return said(
        t("This slip no longer works"),
        t("The school ended it on {day}. The school office can tell you why, and what to do. The child's records are still there.", {day})
      );
    case "of_age":
      return said(
        t("Your child is eighteen"),
        t("From eighteen, your child decides about the records, so your slip ended on {day}. Nothing was wrong with it.", {day}),
        t("Is your child younger? Call the school.")
      );
    case "lapsed":
      return said(t("This slip no longer works"), t("It could be opened until {day}. Ask the school for a new one.", {day}));
    case "other_opened":
      return said(
        t("Another slip of this child was opened on {day}", {day}),
        t("If it was not your family, tell the school today. It ends that slip and gives you a new one."),
        t("If it was your family and you want a second slip, ask the school. Two members of staff make it.")
      );
    case "unknown":
      return said(t("The school does not know this slip"), t("Compare the number with your slip: {number}. If it is the same, ask the school for a new slip.", {number: tab.slipNumber}));
    default:
      return said(t("This slip no longer works"), t("It is not your fault: the school will give you a new one."));
  }
}

function digitsField(label, hint) {
  const input = field("digits", label, hint, {type: "password", inputmode: "numeric"});
  const box = input.querySelector("input");
  const toggle = (event) => {
    box.type = event.target.checked ? "text" : "password";
  };
  return [
    input,
    el(
      "p",
      {class: "choice"},
      el("input", {type: "checkbox", id: "shown", change: toggle}),
      el("label", {for: "shown"}, t("Show the digits"))
    )
  ];
}

function typedDigits(form) {
  const input = form.elements.digits;
  const digits = typedIn(input).replace(/\D/g, "");
  if (digits.length !== DIGITS) {
    throw new Wrong(t("There must be 16 digits. You typed {size}.", {size: digits.length}), input);
  }
  if (luhn(digits)) throw new Wrong(t("One digit differs from the slip. Compare them."), input);
  return digits;
}

function typeDigits() {
  const {on, hour} = tab.state;
  const clock = (at) => new Date(at * 3600000).toLocaleTimeString(language, {hour: "2-digit", minute: "2-digit"});
  return [
    heading(t("Which 16 digits did you write on the slip?")),
    formOf(digitsField(t("Your 16 digits"), t("With or without spaces.")), t("Show the records"), withDigits),
    el("h2", {}, t("No digits on the slip?")),
    ...paragraphs(
      t(
        "It was opened on {day}, between {from} and {to}. If that was not your family, ring the school today: it ends this slip and gives you a new one.",
        {day: dayText(on), from: clock(hour), to: clock(hour + 1)}
      ),
      t("If you lost the digits, ask the school for a new slip. Nobody there knows them.")
    )
  ];
}

async function withDigits(form) {
  try {
    await lookWith(typedDigits(form));
  } catch (problem) {
    if (problem.code !== "node.unreadable") throw problem;
    const [restore] = (tab.state.restores || []).slice(-1);
    throw new Wrong(
      t("These digits do not belong to slip {number}. Compare both with your slip.", {number: tab.slipNumber}) +
        (restore ? " " + t("If you took new digits shortly before {day}, try the old ones.", {day: dayText(restore.on)}) : ""),
      form.elements.digits
    );
  }
  goHome();
}

async function lookWith(digits) {
  const before = {key: tab.key, digits: tab.digits};
  await useDigits(digits);
  try {
    await look();
  } catch (problem) {
    Object.assign(tab, before);
    throw problem;
  }
}

async function useDigits(digits) {
  tab.key = await familyKey(tab.seed, digits);
  tab.digits = digits;
}

// The key of the family looks different from a number that is told to others.
function secret(digits) {
  return el(
    "div",
    {class: "secret"},
    el("strong", {}, t("Tell these 16 digits to nobody")),
    el("p", {class: "digits"}, ...digits.match(/.{4}/g).map((group) => el("span", {}, group + " ")))
  );
}

function numberToTell(number, recipient) {
  const pairs = number.match(/../g);
  return el(
    "p",
    {class: "tell"},
    el("strong", {}, t("For {recipient}", {recipient})),
    el("span", {}, pairs.slice(0, 4).join("-") + "-"),
    " ",
    el("span", {}, pairs.slice(4).join("-"))
  );
}

function firstTime() {
  tab.drawn = tab.drawn || drawDigits();
  return [
    heading(t("Write these 16 digits on your slip")),
    secret(tab.drawn),
    ...paragraphs(
      t(
        "This is your key. Type it on this page only. Nobody else will ask for it: not the school, a teacher or an office. Anybody who asks is a fraud."
      ),
      tab.key
        ? t("Cross out the old digits: they stop working when you have typed the new digits.")
        : t("Do not send a photo of the slip.")
    ),
    buttons(
      button(t("I have written them down"), () => go(typeOnce)),
      button(t("Not now"), () => {
        tab.drawn = "";
        go(home);
      })
    )
  ];
}

function typeOnce() {
  return question(
    t("Read the digits from your slip and type them"),
    digitsField(t("The 16 digits that you wrote down"), t("This checks that you wrote them down correctly.")),
    t("Open the slip"),
    openSlip,
    t("Show me the digits again"),
    () => go(firstTime)
  );
}

async function openSlip(form) {
  const digits = typedDigits(form);
  if (digits !== tab.drawn)
    throw new Wrong(
      t("The page showed different digits. Correct them on the slip too."),
      form.elements.digits
    );
  await openWith(digits);
}

async function openWith(digits) {
  const before = {key: tab.key, digits: tab.digits};
  const opener = tab.key || tab.slip; // the slip's own key, or that of the digits before
  let answer = {};
  try {
    await useDigits(digits);
    const signed = joined(utf8("pledger/open/v1\0"), opener.publicKey);
    const details = {key: tab.key.publicKey, key_signature: await signatureOf(tab.key, signed)};
    answer = await once("open", () => ask(opener, "open", details), isOpen);
    if (!answer.opened && !answer.other_opened) await look();
  } catch (problem) {
    Object.assign(tab, before);
    if (problem.code !== "node.unreadable") throw problem;
    throw new Wrong(t("The school does not know this slip, or it no longer works. Ask for a new one."));
  }
  tab.drawn = "";
  if (tab.seen) return goHome();
  Object.assign(tab, before);
  await goToSlip(); // somebody was faster
}

// Whether the new digits open the slip.
async function isOpen() {
  try {
    await look();
    return true;
  } catch (problem) {
    if (problem.code !== "node.unreadable") throw problem;
    return false;
  }
}

// The records are seen

// What is saved is shown too: a node cannot tell who only looks, and hide something from them.
async function look(details) {
  tab.seen = await ask(tab.key, "see", details || {});
  tab.asked = "";
  whose();
}

// Ask for something once. If the answer is lost, `isDone` looks whether it was done, now or when the same is tried
// again.
async function once(what, asked, isDone) {
  if (tab.asked === what && (await isDone())) return {};
  tab.asked = what;
  try {
    return await asked();
  } catch (problem) {
    if (problem.code !== "lost") throw problem;
    if (await isDone()) return {};
    throw new Problem("undone");
  }
}

async function act(action, details) {
  const what = JSON.stringify([action, details]);
  if (tab.asked && tab.asked !== what) await look(); // what came of another wish
  const before = recordStatus(details.record);
  await once(
    what,
    () => ask(tab.key, action, details),
    async () => {
      await look();
      return recordStatus(details.record) !== before;
    }
  );
}

// This slip's acts, and the one that is to be undone.
function recordStatus(record) {
  const acts = tab.seen.records.filter(
    (one) => one.asked_by === tab.seen.key.slip || (record && hex(one.record) === hex(record))
  );
  return acts
    .map((one) => hex(one.record) + one.state)
    .sort()
    .join();
}

// The first page: what is new, the child's marks and awards, what the family asked for, and what it can do.

const AWARDS = ["contest_award", "sport_award", "gto_badge"];

function home() {
  if (!tab.seen) return start();
  if (tab.seen.waits) return waitingPage();
  const {pupil, records} = tab.seen;
  const marks = records.filter((record) => record.kind === "subject_result");
  const awards = records.filter((record) => AWARDS.includes(record.kind) && record.state === "live");
  const others = records.filter((record) => !marks.includes(record) && !awards.includes(record));
  return [
    heading(tab.child || t("Records of your child")),
    ...(pupil.left_on
      ? paragraphs(t("Left this school on {day}. This slip still works. The new school gives a slip of its own.", {day: dayText(pupil.left_on)}))
      : []),
    ...restores(tab.seen),
    ...wishesToErase(),
    ...shorterRetention(),
    ...news(),
    el("h2", {}, t("Marks")),
    ...(marks.length ? byYear(marks, (some) => markTable(some, subjectHead)) : paragraphs(t("No marks are recorded yet."))),
    el("h2", {}, t("Awards")),
    awards.length ? el("ul", {class: "plain"}, ...awards.sort(newestFirst).map(awardLine)) : el("p", {}, t("No awards are recorded yet.")),
    others.length ? el("p", {}, link(t("Other records: {size}", {size: others.length}), () => visit(() => recorded(others)))) : null,
    ...wishes(),
    el("h2", {}, t("What you can do")),
    menu([
      {title: t("Show to others, or save"), page: give},
      {title: t("Who looked"), page: looked},
      {title: t("Do not show, or erase"), page: refuse, isFull: true}
    ]),
    el(
      "p",
      {class: "hint"},
      t("This page shows what {school} recorded. Other schools give slips of their own.", {school: schoolName()}) + " ",
      link(t("Another child, or another school"), () => visit(schools))
    ),
    buttons(button(t("Finish"), finish)),
    ...paragraphs(t("“Finish” makes this page forget your digits and all that it showed."))
  ].filter(Boolean);
}

// The node may have forgotten what the family said, and cannot know what that was.
function restores(answer) {
  return (answer.restores || []).map(({on, since}) =>
    el(
      "div",
      {class: "asks"},
      ...paragraphs(
        t("The school's computer was restored on {day}.", {day: dayText(on)}),
        since
          ? t("Please repeat what you did here since {day}: it may be lost.", {day: dayText(since)})
          : t("Please repeat what you did here before: it may be lost.")
      )
    )
  );
}

// Until the school has sent everything again, the node shows no record and takes only a no.
function waitingPage() {
  const {key, records} = tab.seen;
  const wish = (act) => el("li", {}, wishText(act) + " ", suspendedNote(act), link(t("Undo"), () => visit(() => undo(act))));
  return [
    heading(tab.child || t("Records of your child")),
    ...restores(tab.seen),
    ...paragraphs(t("For a few days nothing is shown here or to outsiders, and nothing is erased. You can still say no.")),
    ...(records.length ? [el("h2", {}, t("What the family asked for")), el("ul", {class: "plain"}, ...records.map(wish))] : []),
    ...openLinks(),
    key.scope === "full" ? menu([{title: t("What do you want to forbid?"), page: restrict}]) : null,
    buttons(button(t("Finish"), finish))
  ].filter(Boolean);
}

function suspendedNote(act) {
  return act.is_suspended ? markNote(t("hidden; not destroyed unless you ask again") + " ") : null;
}

// The new request replaces the slip's suspended one, so that one undo is enough later.
function askAgain(wish) {
  const {kinds, period} = wish.fields;
  return eraseSure(kinds, period || "", async () => {
    await look();
    const old = recordOf(hex(wish.record));
    if (old.is_suspended && old.asked_by === tab.seen.key.slip) await act("withdraw", {record: wish.record});
  });
}

function link(text, pressed) {
  const made = button(text, pressed);
  made.className = "link";
  return made;
}

// A slip that does not decide is not offered what only those can ask for that do.
function menu(steps) {
  const some = steps.filter((step) => !step.isFull || tab.seen.key.scope === "full");
  return el("ul", {class: "plain steps"}, ...some.map((step) => el("li", {}, link(step.title, () => visit(step.page)))));
}

function newestFirst(one, other) {
  return (other.fields.date || other.on).localeCompare(one.fields.date || one.on);
}

function recordOf(name) {
  return tab.seen.records.find((record) => hex(record.record) === name);
}

// What the school answered or corrected is said in words.
function newLine(record) {
  const about = record.kind === "reply" && recordOf(record.fields.target);
  if (about) return t("{record}: the school says that it is right. If you disagree, ask to see the teacher's mark book.", {record: lineOf(about)});
  const old = recordOf(hex(record.replaces));
  return old ? t("{record}: the school has corrected it. Before: {old}", {record: lineOf(record), old: lineOf(old)}) : lineOf(record);
}

// What another parent wants erased stands above all else: nothing is destroyed before this slip agrees.
function wishesToErase() {
  const {records, key} = tab.seen;
  const open = records.filter(
    (act) => act.state === "live" && act.asked_by !== key.slip && !act.is_suspended && hides(act) && !hides(act).destroyed_on
  );
  const isMine = (kind) => records.some((act) => act.state === "live" && !act.is_suspended && act.asked_by === key.slip && (act.fields.kinds || []).includes(kind));
  return key.scope === "full"
    ? open
        .filter((act) => !act.fields.kinds.every(isMine))
        .map((act) =>
          el(
            "div",
            {class: "asks"},
            ...paragraphs(
              t("{who} asks to erase: {kinds}. Nothing is destroyed without you.", {
                who: capital(askerText(act.asked_by)),
                kinds: valueText("kinds", act.fields.kinds)
              })
            ),
            buttons(button(t("Agree"), () => visit(() => agree(act))), button(t("Keep them"), () => visit(() => undo(act))))
          )
        )
    : [];
}

// The agencies will keep some records for a shorter time: said while the family can still save them.
function shorterRetention() {
  const lines = tab.seen.shorter_retention.map(({kind, months_before, months_after, after}) =>
    t("{kind}: the time of keeping is cut from {before} months to {now}. Older records are destroyed after {day}.", {
      kind: titleOf("kind", kind),
      before: months_before,
      now: months_after,
      day: dayText(after)
    })
  );
  return lines.length ? [el("div", {class: "asks"}, ...paragraphs(...lines, t("Save the records that you want to keep.")))] : [];
}

function agree({fields}) {
  const pairs = [[t("What"), valueText("kinds", fields.kinds)], [t("School year"), fields.period]];
  const text = t("They are destroyed after 7 days. Until then you can undo it, later nobody can.");
  return sure(t("Have these records erased?"), pairs, text, t("Agree"), async () => {
    await act("erase", {kinds: fields.kinds, period: fields.period || ""});
    done(() => [t("You have agreed"), text]);
  });
}

function dayOf(hour) {
  return new Date(hour * 3600000).toISOString().slice(0, 10);
}

// All since the last earlier day on which this slip was used: something may be new twice, never not at all.
function news() {
  const {visits, today, records, looks, key} = tab.seen;
  const day = visits.map(dayOf).filter((one) => one < today).pop();
  if (!day) return [];
  const fresh = records.filter((record) => record.on >= day && record.state === "live" && record.asked_by !== key.slip);
  const asked = fresh.filter((record) => record.asked_by);
  const kinds = grouped(fresh.filter((record) => !record.asked_by), (record) => record.kind);
  const askers = grouped(looks.filter((look) => dayOf(look.hour) >= day).sort((one, other) => one.hour - other.hour), whoText);
  const items = [
    ...asked.map((record) =>
      el("li", {class: "asks"}, el("strong", {}, capital(askerText(record.asked_by))), wishText(record))
    ),
    ...Array.from(kinds, ([kind, some]) =>
      el("li", {}, el("strong", {}, titleOf("kind", kind)), some.length > 3 ? t("New records: {size}", {size: some.length}) : some.map(newLine).join("; "))
    ),
    ...Array.from(askers, ([who, some]) =>
      el(
        "li",
        {},
        link(t("Who looked") + ": " + who, () => visit(looked)),
        ...some.slice(-1).map((look) => hourText(look.hour) + ", " + titleOf("outcome", look.outcome))
      )
    )
  ];
  return [
    el("h2", {}, t("New since {day}", {day: dayText(day)})),
    items.length ? el("ul", {class: "news"}, ...items) : el("p", {}, t("Nothing is new."))
  ];
}

// A list or table for each school year; the newest is open.
function byYear(records, shown) {
  const years = Array.from(grouped(records, (record) => record.period || "")).sort((one, other) => (one[0] < other[0] ? 1 : -1));
  return years.map(([year, some], at) =>
    year
      ? el("details", {class: "year", open: at === 0}, el("summary", {}, t("School year {year}", {year})), shown(some))
      : shown(some)
  );
}

function markNote(mark) {
  return el("span", {class: "mark"}, " " + mark);
}

function subjectHead(subject, some) {
  const live = some.filter((record) => record.state === "live");
  const marks = new Set([].concat(...(live.length ? live : some).map(marksOf)));
  return [link(capital(subject), () => visit(() => ofSubject(subject))), ...Array.from(marks, markNote)];
}

function ofSubject(subject) {
  const some = tab.seen.records.filter(
    ({kind, fields}) => kind === "subject_result" && valueText("subject_title", fields.subject_title) === subject
  );
  return [heading(capital(subject)), ...byYear(some, (ofYear) => recordList(ofYear, ofYear.length === 1)), back()];
}

function awardLine(award) {
  const said = (names) => names.filter((name) => award.fields[name]).map((name) => valueText(name, award.fields[name]));
  const title = said(["result", "title"]).join(" · ");
  return el(
    "li",
    {},
    link(title, () => visit(() => [heading(title), ...marksOf(award).map(markNote), ...restOf(award).filter(Boolean), back()])),
    said(["level", "date"]).join(", "),
    ...marksOf(award).map(markNote)
  );
}

function give() {
  return [
    heading(t("Show to others, or save")),
    menu([
      {title: t("Take along a certificate or a link"), page: takeAlong, isFull: true},
      {title: t("Let one other office see some records"), page: share, isFull: true},
      {title: t("Save everything as a file"), page: download}
    ]),
    ...openLinks(),
    back()
  ];
}

function refuse() {
  return [
    heading(t("Do not show, or erase")),
    menu([
      {title: t("Show nothing outside the school, or record less"), page: restrict},
      {title: t("Have records erased"), page: erase}
    ]),
    back()
  ];
}

function schools() {
  const others = slips.filter((one) => one !== tab && one.seed);
  return [
    heading(t("Another child, or another school")),
    ...others.map((one) => buttons(button(one.child || t("slip {number}", {number: one.slipNumber}), () => turnTo(one)))),
    ...paragraphs(
      t("Always open the slip of the present school first, and add older slips there."),
      t("Never the other way round: the earlier school's computer would learn where your child is."),
      t("The address of this page then has all these slips: keep it as a bookmark.")
    ),
    buttons(button(t("Add a slip"), () => turnTo(newSlip(pageNode()))), button(t("Back"), () => visit(home)))
  ];
}

function turnTo(slip) {
  if (!slips.includes(slip)) slips.push(slip);
  tab = slip;
  whose();
  return slip.seed && !slip.seen ? goToSlip() : goHome();
}

// A page about what stands now: after an act that is asked anew.
async function visit(page) {
  if (tab.asked) await look();
  go(page);
}

function back() {
  return buttons(button(t("Back"), () => visit(home)));
}

function done(said) {
  goHome(() => {
    const [title, ...texts] = said();
    return [heading(title), ...paragraphs(...texts), back()];
  });
}

function recorded(records) {
  const order = Object.keys(WORDS.titles.kind);
  const place = (kind) => (order.indexOf(kind) + order.length + 1) % (order.length + 1);
  const kinds = Array.from(grouped(records, (one) => one.kind)).sort((one, other) => place(one[0]) - place(other[0]));
  return [
    heading(t("Other records")),
    ...[].concat(...kinds.map(([kind, some]) => [el("h2", {}, titleOf("kind", kind)), ...byYear(some, recordList)])),
    back()
  ];
}

function recordList(records, isOpen) {
  const lines = records.map((one) => [lineOf(one), one]).sort((one, other) => one[0].localeCompare(other[0]));
  return el("ul", {class: "records"}, ...lines.map(([line, one]) => el("li", {}, recordLine(line, one, isOpen))));
}

const STATES = {corrected: n("was corrected later"), withdrawn: n("was taken back")};

function marksOf(record) {
  return [
    STATES[record.state] ? translated(STATES[record.state]) : "",
    record.disputed
      ? record.answered_on
        ? t("disputed; the school answered on {day} that it is right", {day: dayText(record.answered_on)})
        : t("disputed")
      : "",
    record.is_hidden && fate(record)
  ].filter(Boolean);
}

// A record in a line; the rest is made when it is opened, as an old phone takes seconds for hundreds.
function recordLine(line, record, isOpen) {
  const marks = marksOf(record).map(markNote);
  const whole = el("details", {toggle: () => whole.lastChild === summary && whole.append(...restOf(record).filter(Boolean))});
  const summary = whole.appendChild(el("summary", {}, line, ...marks));
  if (isOpen) {
    whole.append(...restOf(record).filter(Boolean));
    whole.open = true;
  }
  return whole;
}

function restOf(record) {
  const order = Object.keys(WORDS.titles.label);
  const names = Object.keys(record.fields).sort((one, other) => order.indexOf(one) - order.indexOf(other));
  const readers = Array.from(grouped(record.readers, (pair) => pair[0]));
  const stands = record.state === "live" && !record.asked_by && !record.is_hidden;
  return [
    stands &&
      buttons(
        !record.disputed && button(t("This is wrong"), () => visit(() => dispute(record))),
        mayShow(record) && tab.seen.key.scope === "full" && button(t("Prove it to others"), () => showSome([record]))
      ),
    facts([
      ...names.map((name) => [
        fieldTitle(name),
        name === "org_id" ? unitName(record.fields[name]) : valueText(name, record.fields[name], record.fields)
      ]),
      [t("Recorded"), dayText(record.on) + ", " + authorText(record.author)],
      [t("Asked for by"), record.asked_by && askerText(record.asked_by)],
      [t("Entered by"), record.staff.map(authorText).join("; ")],
      [t("Law"), titleOf("act", record.act) + ", " + titleOf("article", record.article)],
      [t("Kept until"), record.until && dayText(record.until)],
      [t("Who may read it"), readers.map(readerText).join("; ")],
      [t("Number"), hex(record.record).slice(0, 8)]
    ])
  ];
}

function authorText(author) {
  if (author.role === "system") return t("the agency's own computer");
  return [titleOf("role", author.role), unitName(author.school)].filter(Boolean).join(", ");
}

function askerText(slip) {
  if (slip === "paper") return t("the family, on paper");
  if (slip === tab.seen.key.slip) return t("you");
  const others = tab.seen.keys.filter((key) => key.holder === "guardian" && key.slip !== tab.seen.key.slip);
  const isParent = others.length === 1 && others[0].slip === slip && !others[0].is_ended; // not an own slip that was lost
  return isParent ? t("the other parent") : t("the family, {number}", {number: slip.slice(0, 8)});
}

function readerText([role, pairs]) {
  return titleOf("role", role) + " (" + pairs.map((pair) => titleOf("purpose", pair[1])).join(", ") + ")";
}

const REASONS = ["wrong_fact", "wrong_child", "outdated", "unlawful"];
const RESULTS = {subject_result: "value"};

// The other results that a record could have, where there are only a few.
function otherResults(record) {
  const name = RESULTS[record.kind];
  const {scale} = record.fields;
  const all = name === "value" && !/^(ru5|pass_fail)$/.test(scale) ? [] : Object.keys(WORDS.titles[name] || {});
  return all.filter((one) => one !== record.fields[name] && (name !== "value" || /\d/.test(one) === (scale === "ru5")));
}

function dispute(record) {
  const name = RESULTS[record.kind];
  const others = otherResults(record);
  const isTyped = record.fields[name] !== undefined && !others.length;
  const inputmode = /^\d/.test(record.fields[name]) ? "decimal" : "text";
  const right = (one) => ["right " + one, t("should be {value}", {value: valueText(name, one, record.fields)})];
  return question(
    t("What is wrong with this record?"),
    [
      facts([[titleOf("kind", record.kind), lineOf(record)]]),
      ...paragraphs(
        t(
          "The school sees it, and corrects the record or answers you here. Until you undo this, no other agency sees this record."
        )
      ),
      choices("radio", t("Reason"), [...others.map(right), ...REASONS.map((reason) => [reason, titleOf("reason_code", reason)])]),
      ...(isTyped ? [field("right", t("The correct value, if you know it"), "", {inputmode, maxlength: 6})] : [])
    ],
    t("Say that it is wrong"),
    async (form) => {
      const [reason, named] = chosen(form)[0].split(" ");
      const value = named || (isTyped && reason === "wrong_fact" && form.querySelector("[name=right]").value.trim());
      const details = {record: record.record, reason: named ? "wrong_fact" : reason};
      await act("dispute", value ? Object.assign(details, {right: value}) : details);
      done(() => [t("It is marked as disputed"), t("The school's answer will appear on the first page. You can undo this there.")]);
    },
    t("Leave it as it is"),
    () => visit(home)
  );
}

function hourText(hour) {
  return dateText(new Date(hour * 3600000), {hour: "2-digit", minute: "2-digit"});
}

const UNTOLD = n("somebody to whom another slip shows records");

function whoText(look) {
  return [titleOf("role", look.role), unitName(look.school), look.agency].filter(Boolean).join(", ") || translated(UNTOLD);
}

function looked() {
  const looks = tab.seen.looks.slice().sort((one, other) => other.hour - one.hour);
  const keys = tab.seen.keys.map((key) =>
    el(
      "li",
      {},
      [
        key.slip === tab.seen.key.slip ? tab.slipNumber + " (" + t("this one") + ")" : key.number,
        titleOf("holder", key.holder),
        titleOf("scope", key.scope),
        key.is_open ? t("opened") : t("not opened yet"),
        ...(key.is_ended ? [t("ended by the school")] : [])
      ].join(", ")
    )
  );
  return [
    heading(t("Who looked")),
    ...paragraphs(
      t("The school works with copies of its own records. This list does not show who looks at the copies."),
      looks.length ? t("To ask why, give the school this number. The school has to answer.") : t("Nobody else has looked yet.")
    ),
    el(
      "ul",
      {class: "looks"},
      ...looks.map((one) =>
        el(
          "li",
          {},
          el("h2", {}, whoText(one)),
          facts([
            [t("When"), t("{hour}, within the hour", {hour: hourText(one.hour)})],
            [t("What for"), titleOf("purpose", one.purpose)],
            [t("What"), one.kinds.map((kind) => titleOf("kind", kind)).join("; ")],
            [t("Answer"), titleOf("outcome", one.outcome)],
            [t("Law"), valueText("act", one.act)],
            [t("Number"), one.number]
          ])
        )
      )
    ),
    el("h2", {}, t("Slips of the family")),
    ...paragraphs(t("Anybody who has one of these slips and its digits sees this page too.")),
    el("ul", {}, ...keys),
    el("h2", {}, t("When this slip was used")),
    el("ul", {}, ...tab.seen.visits.map((hour) => el("li", {}, t("{hour}, within the hour", {hour: hourText(hour)}))).reverse()),
    ...paragraphs(t("If it was not you, somebody has seen your digits. Get new digits.")),
    buttons(button(t("New digits"), () => visit(firstTime)), button(t("Back"), () => visit(home)))
  ];
}

// Sharing: one question a page, then all of it once more. Nobody else has the number that comes out.
function share() {
  return forbidden() || shareStep(0, []);
}

function shareStep(at, said) {
  const {agencies, purposes} = tab.seen.sharing;
  const named = (list, words) => words.map((word) => [word, titleOf(list, word)]);
  const [title, legend, options] = [
    () => [t("Who may see records?"), t("Recipient"), named("", agencies)],
    () => [t("What for?"), t("Purpose"), named("purpose", Object.keys(purposes))],
    () => [t("Which records?"), t("Kinds of record"), named("kind", purposes[said[1]])],
    () => [t("For how long?"), t("Until"), [30, 90, 365].map((days) => [days, t("{days} days", {days})])]
  ][at]();
  return question(
    title,
    [
      ...(at
        ? []
        : paragraphs(
            t("Choose the office that asked you. If you share nothing, nothing changes."),
            t("Holders of other slips see that you share, but not with whom. Nobody is told if you save a file.")
          )),
      choices(at === 2 ? "checkbox" : "radio", legend, options),
      ...(at ? [] : tab.seen.shares.map(shared))
    ],
    t("Continue"),
    async (form) => {
      const all = said.concat([chosen(form)]);
      const number = drawDigits(); // the same when it is tried again
      go(() => (at < 3 ? shareStep(at + 1, all) : shareSure(all, number)));
    },
    t("Share nothing"),
    () => visit(home)
  );
}

// What was shared before, and who still has notes of it.
function shared(one) {
  const {fields} = tab.seen.records.find((record) => hex(record.record) === hex(one.record));
  return facts([
    [t("Shared with"), fields.recipient ? fields.recipient + ", " + titleOf("purpose", fields.purpose) : translated(UNTOLD)],
    [t("Until"), dayText(one.ended || fields.valid_until)],
    [t("Still has notes"), one.keeping.map(([role, unit]) => titleOf("role", role) + " " + unit).join("; ")]
  ]);
}

function shareSure([[recipient], [purpose], kinds, [days]], number) {
  const until = daysAfter(tab.seen.today, days);
  const terms = [
    [t("Recipient"), recipient],
    [t("Purpose"), titleOf("purpose", purpose)],
    [t("Kinds of record"), kinds.map((kind) => titleOf("kind", kind)).join("; ")],
    [t("Until"), dayText(until)]
  ];
  const text = t("You see who looks and when, and can end it on the first page whenever you like.");
  return sure(t("Share this?"), terms, text, t("Share"), async () => {
    const details = {recipient, purpose, kinds: kinds.sort(), until, lang: language, share: await shareOf(number)};
    details.text = hex(await sha256(encode([...terms, text])));
    await act("allow", details);
    goHome(() => [
      heading(t("Give them this number")),
      numberToTell(number, recipient),
      ...paragraphs(
        t("They do not need your 16 digits from the slip. If they ask for those, hang up."),
        t("Tell them too that the records are at “{agency}”.", {agency: tab.seen.agency}),
        t("Write it down now: it is not shown again. Without it nobody sees anything.")
      ),
      back()
    ]);
  });
}

function restrict() {
  const scopes = () => [
    ["showing", t("Show the records to nobody outside the school")],
    ["recording", t("Record nothing that no law requires")]
  ];
  return question(
    t("What do you want to forbid?"),
    [
      ...paragraphs(t("Nobody outside the school sees anything unless you share it. If you forbid nothing, nothing changes.")),
      choices("radio", t("From now on"), scopes())
    ],
    t("Continue"),
    async (form) => {
      const scope = chosen(form)[0];
      go(() =>
        sure(
          t("Forbid this?"),
          [[t("From now on"), scopes().find((one) => one[0] === scope)[1]]],
          t("It applies until you undo it."),
          t("Forbid it"),
          async () => {
            await act("restrict", {scope});
            done(() => [t("It is forbidden"), t("On the first page you can undo it.")]);
          }
        )
      );
    },
    t("Leave it as it is"),
    () => visit(home)
  );
}

// The page before an act that is not small: what exactly will be asked.
function sure(title, pairs, text, yes, answered) {
  return question(title, [facts(pairs), ...paragraphs(text)], yes, answered, t("Leave it as it is"), () =>
    visit(home)
  );
}

const ALL = "*";

function erase() {
  const live = tab.seen.records.filter((one) => one.state === "live" && !one.is_hidden);
  const kinds = tab.seen.erasable.filter((kind) => live.some((one) => one.kind === kind));
  return question(
    t("What is to be erased?"),
    [
      ...paragraphs(
        t(
          "It is hidden at once and destroyed after 7 days. Until then you can undo it, later nobody can. The school may not record it again."
        ),
        t(
          "What a law requires stays, for example that your child goes to this school. If you erase nothing, nothing changes."
        )
      ),
      choices(
        "checkbox",
        t("Kinds of record"),
        kinds
          .map((kind) => [kind, titleOf("kind", kind)])
          .concat([[ALL, t("Everything that no law requires, including future records")]])
      )
    ],
    t("Continue"),
    async (form) => {
      const some = chosen(form);
      if (some.includes(ALL)) return go(() => eraseSure(tab.seen.erasable, ""));
      const years = Array.from(new Set(live.filter((one) => some.includes(one.kind)).map((one) => one.period)))
        .filter(Boolean)
        .sort()
        .reverse();
      return go(() => eraseYears(some, years));
    },
    t("Erase nothing"),
    () => visit(home)
  );
}

function eraseYears(kinds, years) {
  return question(
    t("For which school year?"),
    [
      choices(
        "radio",
        t("School year"),
        years.map((year) => [year, year]).concat([["", t("All years, and those to come")]])
      )
    ],
    t("Continue"),
    async (form) => {
      const year = chosen(form)[0];
      go(() => eraseSure(kinds, year));
    },
    t("Erase nothing"),
    () => visit(home)
  );
}

function eraseSure(kinds, period, after) {
  const day = daysAfter(tab.seen.today, 7);
  const decides = (key) => key.scope === "full" && !key.is_ended && !(key.until && key.until < day); // as at the node
  const isAlone = tab.seen.keys.filter(decides).length < 2;
  const both = t("They are destroyed when the other parent has asked for it too.");
  const days = [
    [t("Destroyed on"), dayText(day)],
    [t("Gone from all backups by"), dayText(daysAfter(day, 30))]
  ];
  return sure(
    t("Erase this?"),
    [
      [t("Kinds of record"), kinds.map((kind) => titleOf("kind", kind)).join("; ")],
      [t("School year"), period || t("All years, and those to come")],
      ...(isAlone ? days : [])
    ],
    isAlone
      ? t("Until {day} you can undo it. After that nobody can bring it back. If you may need it, download it first.", {
          day: dayText(day)
        })
      : both,
    t("Erase"),
    async () => {
      await act("erase", {kinds: kinds.slice().sort(), period});
      if (after) await after();
      done(() => [
        t("The records are hidden"),
        isAlone
          ? t("They are destroyed on {day}. Until then you can undo it on the first page.", {day: dayText(day)})
          : both
      ]);
    }
  );
}

// What can be taken back, by a field that it has: the record that takes it back is of the same kind.
const TAKEN_BACK = {objection: "target", restriction: "scope", request: "kinds", consent: "purpose"};

// A record that an erasure hides, for it has not been destroyed yet.
function hides(act) {
  return act.kind === "request" && tab.seen.records.find((one) => one.is_hidden && act.fields.kinds.includes(one.kind));
}

// What becomes of a record that somebody wants erased: no parent destroys it alone.
function fate(hidden) {
  if (hidden.destroyed_on) return t("hidden, destroyed on {day}", {day: dayText(hidden.destroyed_on)});
  const own = tab.seen.records.filter((act) => act.state === "live" && act.asked_by === tab.seen.key.slip);
  if (own.some((act) => act.kind === "request" && act.fields.kinds.includes(hidden.kind))) {
    return t("hidden; destroyed when the other parent agrees");
  }
  return tab.seen.key.scope === "full" ? t("hidden; destroyed only if you agree") : t("hidden");
}

function wishText(act) {
  const about = recordOf(act.fields.target);
  return titleOf("kind", act.kind) + ": " + (about ? lineOf(about) + " · " : "") + lineOf(act);
}

// What the family asked for and can still take back, each with its button.
function wishes() {
  const ended = tab.seen.shares.filter((one) => one.ended).map((one) => hex(one.record)); // they stay `live`
  const acts = tab.seen.records.filter(
    (one) =>
      one.state === "live" &&
      !one.is_settled &&
      !ended.includes(hex(one.record)) &&
      one.asked_by &&
      one.fields[TAKEN_BACK[one.kind]] !== undefined &&
      (!(one.fields.deadline <= tab.seen.today) || hides(one))
  );
  if (!acts.length) return [];
  const wish = (act) =>
    el(
      "li",
      {},
      wishText(act) + " (" + askerText(act.asked_by) + ") ",
      hides(act) && (suspendedNote(act) || markNote(fate(hides(act)) + " ")),
      act.is_suspended && tab.seen.key.scope === "full" ? link(t("Ask again"), () => visit(() => askAgain(act))) : null,
      act.is_suspended ? " " : null,
      mayUndo(act) && link(t("Undo"), () => visit(() => undo(act)))
    );
  return [el("h2", {}, t("What the family asked for")), el("ul", {class: "plain"}, ...acts.map(wish))];
}

// Each slip takes back its own; one that decides also what has records shown or erased, and what one clerk entered.
function mayUndo(act) {
  const {key} = tab.seen;
  const isOpenToAll = key.holder === "pupil" || act.staff.length === 1 || ["request", "consent"].includes(act.kind);
  return act.asked_by === key.slip || (key.scope === "full" && isOpenToAll);
}

function undo(wish) {
  const pairs = [[titleOf("kind", wish.kind), lineOf(wish)], [t("Asked for by"), askerText(wish.asked_by)]];
  return sure(t("Undo this?"), pairs, t("After that the records are shown as before."), t("Undo"), async () => {
    await act("withdraw", {record: wish.record}).catch((problem) => {
      if (problem.code !== "node.unreadable") throw problem;
      throw new Wrong(t("Only the slip that asked for this can undo it."));
    });
    done(() => [t("It is undone"), t("Everything is as it was before.")]);
  });
}

function download() {
  return question(
    t("Save everything as a file?"),
    paragraphs(
      t(
        "The file has all that this page shows, with proofs, in a form that people and programs can read (JSON). Anybody who gets the file can read it, so keep it private."
      )
    ),
    t("Save the file"),
    async () => {
      await look({proofs: 1});
      const all = tab.seen;
      const text = JSON.stringify(all, (_, value) => (value instanceof Uint8Array ? hex(value) : value), 2);
      save("records-" + tab.slipNumber + "-" + all.today + ".json", text);
      done(() => [
        t("The file is saved"),
        t("You find it in your browser's downloads."),
        all.inventory.length
          ? t("The school's computer has signed it. If it ever hides a record from you, this file proves it.")
          : t("The school's computer has not signed it this time. Save the file again in an hour.")
      ]);
    },
    t("Save nothing"),
    () => visit(home)
  );
}

// Whoever uses the device next finds nothing, even if the node is silent and the page cannot be loaded anew.
function forget() {
  document.body.textContent = "";
  visited.length = 0;
  slips.forEach((slip) =>
    Object.keys(slip).forEach((name) => {
      slip[name] = null;
    })
  );
}

function finish() {
  forget();
  location.reload();
}

// The first page

async function begin() {
  tab.node = pageNode();
  if (tab.node && window.crypto && crypto.subtle) {
    for (const {seed, names, node} of slipsIn(location.hash).reverse()) {
      if (tab.seed) slips.unshift((tab = newSlip(tab.node)));
      tab.node = node || pageNode();
      await useSeed(seed, names);
    }
  }
  window.addEventListener("hashchange", finish);
  window.addEventListener("pagehide", forget);
  window.addEventListener("pageshow", (event) => event.persisted && location.reload());
  window.addEventListener("popstate", (event) => {
    current = Math.min(event.state || 0, visited.length - 1);
    busy(async () => {
      if (tab.asked && visited[current] === home) await look();
      show();
    });
  });
  history.replaceState(0, "");
  visited.push(start);
  frame();
  show(true);
  if (tab.seed) busy(askState);
}

begin();
