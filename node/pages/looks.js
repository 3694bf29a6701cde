// Lists who looked at the records: staff, other agencies, and the visitors of each link.

/* global el, flat -- elements.js */
/* global linkTitle, openingsText -- links.js */
/* global to -- navigation.js */
/* global newDigits -- opening.js */
/* global slipStateText -- other_slips.js */
/* global button, buttons, grouped, heading, paragraphs, row, section, soft -- parts.js */
/* global kindsText, valueText -- record_page.js */
/* global recipientText -- shares.js */
/* global schoolOf, slipText -- slips.js */
/* global capital, hourText, localDayText, numberText, t, titleOf -- words.js */
/* exported looksOf, whoLooked, whoLookedRow */

// This node does not know the names of another agency's offices, so such an office is named by its code.
function whoText({role, about, school, by}) {
  const office = about && (about.title || flat([school, about.registered_by]).join(", "));
  return flat([titleOf("role", role), office]).join(", ") || recipientText({by});
}

// Returns a reader's purpose; "" unless a share has stated it, or it follows from what the reader did.
function purposeText({is_copy, is_certificate, purpose}) {
  if (is_copy) return t("to copy the organisation's own records to a staff computer that lacked them, such as a new one");
  return is_certificate ? t("to issue a certificate") : titleOf("purpose", purpose);
}

function duringText(hour) {
  return t("during the hour from {hour}", {hour: hourText(hour)});
}

function lookOfStaff(look) {
  const details = [
    [t("What"), kindsText(look.kinds)],
    [t("What for"), purposeText(look)],
    [t("Law"), valueText("act", look.act) || t("the family's consent")],
    [t("Number"), numberText(look.number)]
  ];
  const outcome = look.is_certificate ? t("the certificate was issued") : titleOf("outcome", look.outcome);
  return {sort: "staff", who: whoText(look), hour: look.hour, when: duringText(look.hour), outcome, details};
}

// Returns a look for each day on which a link was opened, and one for the visits whose days the node does not have.
function looksAt(link) {
  const total = (visits) => visits.reduce((sum, [, count]) => sum + count, 0);
  const look = (when, hour, count) => ({sort: "link", who: linkTitle(link), hour, when, outcome: openingsText(count), details: []});
  const visits = link.visits || [];
  const ofDay = ([day, some]) => look(day, some[some.length - 1][0], total(some));
  const undated = link.openings - total(visits);
  return [grouped(visits, ([hour]) => localDayText(hour)).map(ofDay), undated > 0 && look(t("on earlier days"), 0, undated)];
}

// Returns all looks that a slip may know of, the newest first: {sort, who, hour, when, outcome, details}.
function looksOf(slip) {
  return flat([slip.seen.looks.map(lookOfStaff), slip.links.map(looksAt)]).sort((one, other) => other.hour - one.hour);
}

function lookRow({sort, who, when, outcome, details, whose}) {
  const title = sort === "link" ? [who, " ", el("span", {class: "soft"}, t("(by your link or certificate)"))] : capital(who);
  const lines = details.filter(([, text]) => text).map(([name, text]) => soft(name + ": " + text));
  return el("li", {"data-look": sort}, row([el("b", {}, title), paragraphs(capital(when) + ": " + outcome), lines, whose && soft(whose)]));
}

// Returns the one list of several slips.
function lookList(some) {
  const withSchool = (slip) => looksOf(slip).map((look) => Object.assign(look, {whose: some.length > 1 && look.sort === "staff" && schoolOf(slip)}));
  const looks = flat(some.map(withSchool)).sort((one, other) => other.hour - one.hour);
  const any = (test) => some.some(({seen}) => test(seen));
  return [
    paragraphs(t("The organisation's own staff read their own copies of the records, and that is not listed.")),
    looks.length ? section("", looks.map(lookRow)) : paragraphs(t("Nobody else has looked yet.")),
    any(({looks}) => looks.length) && soft(t("To ask why someone looked, give the office the number in the list. The office has to answer.")),
    any(({keys}) => keys.length > 1) && soft(t("The links of another slip, and their visits, are shown only to its holder."))
  ];
}

// Returns the row of the first page. It leads to the looks at all of these slips' records.
function whoLookedRow(some) {
  const slipRows = () => some.map((slip) => row(schoolOf(slip), to(whoLooked, slip)));
  const together = () => [heading(t("Who looked")), lookList(some), section(t("Slips of the family"), slipRows())];
  return some.length > 0 && row(t("Who looked"), some.length > 1 ? to(together) : to(whoLooked, some[0]));
}

function whoLooked(slip) {
  const {keys, key: own, visits} = slip.seen;
  const keyRow = (key) => {
    const title = slipText({number: key.slip}) + (key.slip === own.slip ? " (" + t("this one") + ")" : "");
    const about = [titleOf("holder", key.holder), titleOf("scope", key.scope), slipStateText(key)];
    return row([el("b", {}, title), soft(flat(about).join(", "))]);
  };
  return [
    heading(t("Who looked")),
    soft(schoolOf(slip)),
    lookList([slip]),
    section(t("Slips of the family"), keys.map(keyRow)),
    soft(t("Anybody who has one of these slips and its digits sees this page too.")),
    section(t("When this slip was used"), visits.map((hour) => row(duringText(hour))).reverse()),
    paragraphs(t("If you did not use the slip at these times, somebody has seen your 16 digits. Get new digits.")),
    buttons(button(t("New digits"), to(newDigits, slip)))
  ];
}
