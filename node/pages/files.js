// Saves files on the family's device: all records of a slip with their proofs, or one award for a wallet.

/* global hex -- bytes.js */
/* global el, save -- elements.js */
/* global tell, to, toHome -- navigation.js */
/* global ask -- nodes.js */
/* global button, buttons, grouped, note, paragraphs, question, soft -- parts.js */
/* global loadRecords, schoolOf, slips -- slips.js */
/* global may -- state.js */
/* global daysAfter, dayText, language, n, numberText, t, titleOf, translated, yearText -- words.js */
/* exported download, expiryNotice, saveAward */

const HOUSEKEEPING = ["notice", "handover", "alias", "reply"];

function showSaved(more) {
  tell(() => [t("The file is saved"), t("You will find it in your browser's downloads."), translated(more)]);
}

// Warns a year in advance about records whose retention period ends, while the family can still save them.
function expiryNotice(slip) {
  const inAYear = daysAfter(slip.seen.today, 366);
  const isAboutChild = ({kind, asked_by}) => !asked_by && !HOUSEKEEPING.includes(kind);
  const expiring = slip.seen.records
    .filter((record) => isAboutChild(record) && may(record, "read"))
    .filter(({until}) => until && until <= inAYear)
    .sort((one, other) => one.until.localeCompare(other.until));
  const line = ([, some]) =>
    t("{kind}, {year}: kept until {day}.", {
      kind: titleOf("kind", some[0].kind),
      year: yearText(some[0].period),
      day: dayText(some[0].until)
    });
  const lines = grouped(expiring, ({kind, period}) => kind + period).map(line);
  const advice = t("These records will be destroyed within a year. Save the file if you want to keep them.");
  return (
    lines.length > 0 &&
    note(
      "wait screen",
      slips.length > 1 && el("strong", {}, schoolOf(slip)),
      paragraphs(advice, lines),
      buttons(button(t("Save these records"), to(download, slip)))
    )
  );
}

function download(slip) {
  const saveAll = async () => {
    await loadRecords(slip, {proofs: 1});
    const text = JSON.stringify(slip.seen, (_, value) => (value instanceof Uint8Array ? hex(value) : value), 2);
    save("records-" + numberText(slip.number).replace(/\s/, "") + "-" + slip.seen.today + ".json", text);
    showSaved(n("Any organisation or auditor can check each record in the file."));
  };
  const content = paragraphs(
    t(
      "The file contains everything on this page, with proofs, in a format that people and programs can read (JSON). Anyone who gets the file can read it, so keep it private."
    ),
    t("The file names the organisation.")
  );
  return question(
    t("Save everything as a file?"),
    [soft(schoolOf(slip)), content],
    t("Save the file"),
    saveAll,
    t("Save nothing"),
    toHome
  );
}

async function saveAward(slip, {record}) {
  const {file} = await ask(slip.node, slip.key, "award", {record, lang: language});
  save("award-" + hex(record).slice(0, 8) + ".json", file);
  showSaved(n("The file does not contain a name."));
}
