"""Gives the same excerpts to our judge and to the independent verifier, and asserts that they agree."""

from __future__ import annotations

from contextlib import suppress
from functools import lru_cache

from ledger.errors import LedgerError
from ledger.excerpt.form import Question, format_message, parse_excerpt
from ledger.excerpt.view import Informant, LogView, check_excerpt
from ledger.excerpt.whole import Answers
from ledger.origin import Place
from ledger.proofs.claim import Claim, claim_of_id, parse_claim
from ledger.proofs.judge import judge
from ledger.verify.report import Level
from ledger.verify.trust import TrustedSource
from tests.independent_verifier import record
from tests.independent_verifier.excerpt import Excerpt
from tests.independent_verifier.formats import Bad
from tests.independent_verifier.roster import parse_roster

ID_BYTES = 32

Verdict = set[str] | Place
"""The broken rules, or else the place at which the entry is proven."""

_parse_once = lru_cache(64)(parse_roster)


def claim_in(data: bytes) -> Claim:
    """Return the claim of a file, or of an entry's id."""
    return claim_of_id(data) if len(data) == ID_BYTES else parse_claim(data)


def view_of(excerpt: bytes, question: Question, ledger: TrustedSource) -> LogView:
    return check_excerpt(parse_excerpt(excerpt), question, ledger, Informant("a node"))


def verdict_by(answers: Answers, data: bytes, level: Level) -> Verdict:
    """Return our verdict on a file or an id."""
    result = judge(claim_in(data), answers, level)
    return {problem.code for problem in result} if isinstance(result, list) else result.logged.place


class BothJudges:
    """Two readers who have asked one question, and got the same answers from some informants."""

    def __init__(self, question: Question, ledger: TrustedSource, *excerpts: bytes) -> None:
        versions = [_parse_once(roster.raw) for roster in ledger.rosters]
        self._ledger = ledger
        self._theirs: list[Excerpt] = []
        self.accepted: list[LogView] = []
        for excerpt in excerpts:
            with suppress(LedgerError):
                self.accepted.append(view_of(excerpt, question, ledger))
            with suppress(Bad):
                self._theirs.append(Excerpt(excerpt, format_message(question), versions))
        ours = [view.confirmed_end for view in self.accepted]
        theirs = [Place(*excerpt.confirmed_end) for excerpt in self._theirs]
        assert ours == theirs, f"the accepted excerpts are confirmed up to {ours}, or up to {theirs}"

    def verdict(self, data: bytes, level: Level = "certified") -> Verdict:
        """Return the verdict of both on a file or an id."""
        ours = verdict_by(Answers(ledger=self._ledger, views=self.accepted), data, level)
        claim = record.Claim(data) if len(data) == ID_BYTES else record.parse_claim(data)
        result = record.judge(claim, self._theirs, level)
        theirs = result if isinstance(result, set) else Place(*result)
        assert ours == theirs, f"our verdict is {ours}, and the second verifier's {theirs}"
        return ours
