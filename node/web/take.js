// What a family takes along: a certificate to print, or a link with a last day.

function mayShow(record) {
  const kinds = tab.seen.sharing.purposes.admission || [];
  return kinds.includes(record.kind) && record.state === "live" && !record.disputed && !record.is_hidden;
}

// The page in place of another, while the family forbids to show records.
function forbidden() {
  if (!tab.seen.records.some((one) => one.fields.scope === "showing" && one.state === "live")) return null;
  return [
    heading(t("You have forbidden showing the records")),
    ...paragraphs(t("Undo that first, then you can share some of them.")),
    back()
  ];
}

function takeAlong() {
  const some = tab.seen.records.filter(mayShow);
  const isMark = (record) => record.kind === "subject_result";
  const nameOf = (record) => (isMark(record) ? record.period : hex(record.record));
  const years = Array.from(new Set(some.filter(isMark).map(nameOf))).sort().reverse();
  const others = some.filter((record) => !isMark(record));
  const options = years
    .map((year) => [year, t("Marks of the school year {year}", {year})])
    .concat(others.map((record) => [nameOf(record), titleOf("kind", record.kind) + ": " + lineOf(record)]));
  if (!options.length) return [heading(t("There is nothing to take along yet")), back()];
  return (
    forbidden() ||
    question(
      t("What do you want to take along?"),
      [choices("checkbox", t("Records"), options)],
      t("Continue"),
      async (form) => {
        const names = chosen(form);
        await showSome(some.filter((record) => names.includes(nameOf(record))));
      },
      t("Show nothing"),
      () => visit(home)
    )
  );
}

function showSome(records) {
  const secret = random(16); // the same when it is tried again
  return visit(() => forbidden() || howToShow(records, secret));
}

const PAPER = "paper";
const WALLET = "wallet";
const PAPER_DAYS = 365;

function howToShow(records, secret) {
  const ways = [[PAPER, t("A certificate to print, good for a year")]].concat(
    [30, 90, 365].map((days) => [days, t("A link to send, good for {days} days", {days})]),
    records.length === 1 ? [[WALLET, t("A file for a wallet (Open Badges), without a name")]] : []
  );
  return question(
    t("How do you want to show it?"),
    [
      ...paragraphs(
        t("Anybody who gets it sees the child's name and these records while they are in force. You can end access later, but people may keep what they have read."),
        t("A certificate or link also ends when the school cancels your slip, for example if you lose the slip or the child turns 18. A certificate from the school does not depend on a slip."),
        t("Records: {size}", {size: records.length})
      ),
      choices("radio", t("What you get"), ways),
      field("child", t("The child's name"), t("As on the slip. It is not sent to the school's computer."), {value: tab.child || ""})
    ],
    t("Continue"),
    async (form) => {
      const [way] = chosen(form);
      await (way === WALLET ? saveAward(records[0]) : makeLink(records, secret, way, form.elements.child));
    },
    t("Show nothing"),
    () => visit(home)
  );
}

async function saveAward({record}) {
  const {file} = await ask(tab.key, "award", {record, lang: language});
  save("award-" + hex(record).slice(0, 8) + ".json", file);
  done(() => [t("The file is saved"), t("You find it in your browser's downloads."), t("It does not say whose award it is.")]);
}

async function makeLink(records, secret, way, input) {
  const name = input.value.trim().replace(/\s+/g, " ").normalize("NFC");
  const nameSecret = (await sha256(joined(utf8("pledger/name-secret/v1\0"), tab.seed))).slice(0, 16);
  if ((await nameHash(name, nameSecret)) !== tab.seen.who)
    throw new Wrong(t("The slip has another name. Type it exactly as it is printed there."), input);
  tab.child = name;
  const key = await linkKey(secret);
  const sealing = await sharedSecret((await sha512(key.seed)).slice(0, 32), BASE_POINT);
  await ask(tab.key, "link", {
    key: key.publicKey,
    sealed_name: await seal("name", sealing, encode([nameSecret, name])),
    records: joined(...records.map((record) => record.record)),
    until: Date.parse(tab.seen.today) / 86400000 + Number(way === PAPER ? PAPER_DAYS : way),
    is_paper: way === PAPER ? 1 : 0
  });
  await look();
  const shown = await askLink(secret); // as whoever gets it will
  goHome(() => (way === PAPER ? certificate(shown, secret).concat(back()) : linkToSend(shown, secret)));
}

function linkToSend(shown, secret) {
  const address = field("address", t("Address"), "", {rows: 3, readonly: true});
  const text = address.querySelector("textarea");
  text.value = tab.node + "check#" + hex(secret);
  return [
    heading(t("Send this address")),
    address,
    buttons(
      button(t("Copy"), () => {
        text.select();
        document.execCommand("copy");
      }),
      button(t("Back"), () => visit(home))
    ),
    ...paragraphs(
      t("It works until {day}. Under “Show to others, or save” you see how often it was opened, and can end it earlier.", {
        day: dayText(shown.until)
      }),
      t("Copy it now: it is not shown again.")
    )
  ];
}

// The certificates and links that still work, each with a button that ends it.
function openLinks() {
  const {links, records} = tab.seen;
  const about = (one) => {
    const hashes = one.records.map(hex);
    const kinds = records.filter((record) => hashes.includes(hex(record.record))).map((record) => titleOf("kind", record.kind));
    return Array.from(new Set(kinds)).join("; ");
  };
  const line = (one) =>
    el(
      "li",
      {},
      (one.is_paper ? t("Certificate") : t("Link")) + ": " + about(one) + ". ",
      t("Until {day}. Opened: {openings}", {day: dayText(one.until), openings: one.openings}) + " ",
      tab.seen.key.scope === "full" && link(t("End it"), () => visit(() => endLink(one, about(one))))
    );
  return links.length ? [el("h2", {}, t("Certificates and links that still work")), el("ul", {class: "plain"}, ...links.map(line))] : [];
}

function endLink(one, about) {
  const text = t("Anybody who opens it will see that it can no longer be checked.");
  return sure(t("End it?"), [[one.is_paper ? t("Certificate") : t("Link"), about]], text, t("End it"), async () => {
    await ask(tab.key, "end_link", {key: one.key});
    await look();
    done(() => [t("It has ended"), text]);
  });
}
