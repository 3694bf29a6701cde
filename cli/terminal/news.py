"""Puts the news of a workspace (`pledger.news`) into words, for commands and pages."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ledger.records.erasure import DAYS_HIDDEN
from ledger.sentence import Sentence, placeholders
from pledger.i18n import say, translated, translated_under
from pledger.news import News, NewsCode

SENTENCES: Mapping[NewsCode, Sentence] = {
    "clock.wrong": Sentence("this computer's clock says {here}, the node's {there} (UTC)"),
    "colleagues.failed": Sentence("nothing was exchanged with colleagues: {problem}"),
    "colleagues.file_refused": Sentence("a file in the shared folder was not taken: {problem}"),
    "colleagues.second_greeting": Sentence(
        "two different people have used your check code, so this computer exchanges nothing with either of "
        "them. Get a new code, and read it out to one colleague only"
    ),
    "entry.dropped": Sentence(
        "entry {entry}, which had waited, has records that the node calls recorded already. They "
        "were dropped here: {records}"
    ),
    "entry.recorded": Sentence("entry {entry}, which had waited, is recorded now"),
    "entry.refused": Sentence("entry {entry}, which had waited, was refused: {detail}"),
    "entry.unproven": Sentence(
        "entry {entry} still waits, because the node's answer proves nothing ({detail}). Tell the agency's "
        "operator"
    ),
    "entry.withdrawn": Sentence("entry {entry}: {detail}"),
    "erasure.destroyed": Sentence(
        "{count} record was destroyed in the outbox too: its family had it erased, or the retention period "
        "has ended",
        plural="{count} records were destroyed in the outbox too: their families had them erased, or the "
        "retention period has ended",
    ),
    "erasure.downloaded": Sentence(
        "these downloaded files contain records that are erased now. Delete them and all copies: {detail}"
    ),
    "erasure.hidden": Sentence(
        "records hidden here, because the family had them erased or their last day is over: {records}. They "
        "are destroyed after {days} days"
    ),
    "erasure.requested": Sentence(
        "records hidden here, because the node says that a parent has asked to erase them: {records}"
    ),
    "erasure.taken_back": Sentence(
        "hidden records that are shown again, because the node shows them again: {records}"
    ),
    "erasure.unproven": Sentence(
        "pupils whose records the node calls destroyed without proof: {pupils}. The records are hidden here "
        "until you decide: pledger outbox hidden"
    ),
    "family.declined": Sentence("these families want nothing recorded but what a law requires: {names}"),
    "family.disputed": Sentence(
        "{count} record signed here is disputed by its family. The pupil's page in pledger office shows "
        "which",
        plural="{count} records signed here are disputed by their families. The pupils' pages in pledger "
        "office show which",
    ),
    "family.not_fetched": Sentence(
        "erasures and objections of families could not be fetched, and may be missing here: {problem}"
    ),
    "log.new_era": Sentence(
        "the agency's log continues in {origin}, signed by its root key; this workspace "
        "follows it. You need not do anything"
    ),
    "node.behind": Sentence(
        "the node shows {shown}, but the log was in {known} already: it may be an old copy, "
        "or not the agency's node. Its answer is ignored; tell the agency's operator. After "
        "a restore from an older backup the operator opens a new era: pledger repair --reason restored"
    ),
    "node.moved": Sentence(
        "this workspace now uses {url} instead of {former}: the agency has signed that address for its node. "
        "Slips that were printed with another address may no longer open"
    ),
    "node.not_asked": Sentence("the node could not be asked: {reason}"),
    "node.restored": Sentence(
        "the node was restored on {day}: what you have signed for families was sent again"
    ),
    "node.unrecorded": Sentence(
        "the node could not record a form or slip of these pupils again: {names}. Check what their families "
        "asked for in pledger office"
    ),
    "receipt.bodies_refused": Sentence(
        "the node lost the content of entry {entry} and cannot accept it now ({detail}); it is kept "
        "here: type pledger outbox send again later"
    ),
    "receipt.bodies_sent": Sentence(
        "the node had lost the content of {count} entry, and it was sent again; you need not do anything",
        plural="the node had lost the content of {count} entries, and it was sent again; you need not do "
        "anything",
    ),
    "receipt.contradicts": Sentence(
        "the node shows entry {entry} in another history than it did before: both receipts are kept "
        "as evidence (pledger show {entry}); tell the agency's operator"
    ),
    "receipt.cut_off": Sentence(
        "{count} entry was accepted, but does not count: the agency has left the ledger, and its log ends "
        "before it. It is kept here, to be recorded wherever the school keeps its records from now on",
        plural="{count} entries were accepted, but do not count: the agency has left the ledger, and its log "
        "ends before them. They are kept here, to be recorded wherever the school keeps its records from now "
        "on",
    ),
    "receipt.false": Sentence(
        "the node's new receipt of entry {entry} proves nothing ({detail}); the old receipt is kept. "
        "Tell the agency's operator"
    ),
    "receipt.lost": Sentence(
        "the node has lost entry {entry}, and accepts nothing now ({detail}); it is kept here: type "
        "pledger outbox send again later"
    ),
    "receipt.moved": Sentence(
        "the agency's log continues in a new era: {count} entry got a new place and receipt there; "
        "you need not do anything",
        plural="the agency's log continues in a new era: {count} entries got a new place and receipt there; "
        "you need not do anything",
    ),
    "receipt.refused": Sentence(
        "the node had lost entry {entry}, and refuses it now: {detail}. See pledger outbox list"
    ),
    "receipt.sent_again": Sentence(
        "the log lacked entry {entry}, as happens after a restore or a fork: it was sent again and is "
        "recorded"
    ),
    "receipt.unconfirmed": Sentence(
        "{count} entry was accepted, but the node does not show it now, so it may be in no log. It is kept "
        "here: type pledger outbox send again later",
        plural="{count} entries were accepted, but the node does not show them now, so they may be in no "
        "log. They are kept here: type pledger outbox send again later",
    ),
    "recovery.old_node": Sentence(
        "pupils whose records may be missing on this computer: {pupils}. The node is too old to send them: "
        "ask the agency's operator to upgrade it. Until then pledger portfolio shows a pupil's records"
    ),
    "recovery.stopped": Sentence(
        "pupils whose records could not be fetched yet: {pupils} ({problem}). Type pledger outbox send again "
        "later"
    ),
    "recovery.unproven": Sentence(
        "the node refused the records of these pupils, or could not prove that your school signed them: "
        "{names}. They are missing on this computer. Tell the agency's operator, and then try again in "
        "pledger office"
    ),
}


def news_text(news: News) -> str:
    """Return the sentence about a piece of news, in the current language."""
    detail = translated(news.detail)
    if news.rule:
        detail = f"{news.rule}: {translated_under(news.rule, news.detail)}"
    values: dict[str, Any] = {
        **dict.fromkeys(("count", "records", "pupils"), news.count),
        **dict.fromkeys(("detail", "problem", "reason"), detail),
        **dict.fromkeys(("origin", "shown", "day", "there", "url"), news.found),
        **dict.fromkeys(("known", "here", "former"), news.expected),
        "entry": news.entry[:16],
        "names": ", ".join(news.names),
        "days": DAYS_HIDDEN,
    }
    sentence = SENTENCES[news.code]
    return say(sentence, **{name: values[name] for name in placeholders(sentence)})
