"""Generates attempts: every key signs, every file goes into every place, and every part is edited."""

from collections.abc import Callable, Mapping
from dataclasses import replace
from itertools import chain, islice, product
from typing import Any

from ledger.errors import LedgerError
from ledger.governance.public_records import Revoke, scope_commitment
from ledger.origin import format_place
from ledger.proofs.claim import parse_claim
from ledger.proofs.verdict import questions_about
from tests.forger.attempt import (
    DISPUTED,
    FORGED,
    FOUNDERS,
    ONE_NODE,
    ONE_SOURCE,
    PROVEN,
    SCOPE,
    VERIFIED,
    Attempt,
    Attempts,
    Verdict,
)
from tests.forger.edits import Editor
from tests.forger.files import Entered, certify, forge, govern, prize
from tests.forger.makers import MAKERS, made_by
from tests.forger.scene import Scene
from tests.forger.servers import Node
from tests.forger.stories import STORIES, eras, records, rosters, tell, thefts
from tests.support.ledger_files import ALL
from tests.support.memory_ledger import DAY, Log, record

_SINGLE = ("award", "wrapped-proof", "proof", "extract")
_WITHOUT_RECORD = ("receipt", "roster", "card", "evidence")
_OF_FAMILIES = ("proof-with-owner", "saved", "saved-hashes", "saved-later")
_SOURCES = ("dossier", "folder", "website", "nodes")

_UNGRANTED = ("system", "registrar", "root", "log", "witness", "nobody")
_SCOPES = {
    "teacher": {"role": "subject_teacher", "unit": "school-2", "kinds": ("subject_result",)},
    "coach": {"role": "coach", "unit": "club", "kinds": ("sport_award",), "is_issuer": True},
}
_GRANTED = (*_SCOPES, "revoked", "expired", "stolen")

_RETOLD = (
    records.a_record_awaits_its_certificate,
    records.the_system_key_writes_an_award,
    thefts.a_staff_key_is_stolen,
    thefts.a_thief_renews_an_expired_key,
    eras.a_fork_is_open,
    eras.records_outlast_two_repairs,
    eras.an_agency_has_left,
    rosters.an_expelled_witness_certifies_an_award,
)
"""Stories whose last attempt shows a proof to two nodes, of which the second is honest."""
_EXCERPT_STEPS_MAX = 6
"""Reaches each leaf, path and line of a checkpoint. The stage `edits` goes into leaves."""
_EXCERPT_STRIDE = 7
"""Odd, so that `entries` meets liars both alone and in company."""


def stories() -> Attempts:
    """Yield the attempts of all stories."""
    for story in STORIES.values():
        yield from tell(story)


def honest() -> Attempts:
    """Yield each true file with each true source. All must pass."""
    for source in _SOURCES:
        yield from _honest_uses(source)


def _honest_uses(source: str) -> Attempts:
    logs = f"true/{source}"
    for kind in (*_SINGLE, *_OF_FAMILIES):
        yield _by_names(f"true/{kind}", logs, expected=VERIFIED)
    for kind in _WITHOUT_RECORD:
        verdict = PROVEN if kind == "evidence" else VERIFIED
        yield _by_names(f"true/{kind}", logs, "--expect", kind, expected=verdict)
    yield _by_names(logs, None, expected=VERIFIED)


def roles() -> Attempts:
    """Let each key sign a prize, a mark, and a prize under the kind of the node's own records."""
    authors = [("sport", "clerk"), *product(["district"], ("clerk", *_UNGRANTED, *_GRANTED))]
    for (agency, by), kind in product(authors, ("contest_award", "subject_result", "access")):
        scene = Scene()
        is_rightful = by == "clerk" and kind != "access"
        entered = _sign(scene, scene.world.logs[agency], by, kind, is_rightful=is_rightful)
        files = scene.publish()
        limit = SCOPE if by in _SCOPES and kind != "access" else ""
        for wrapping, file in entered.wrappings().items():
            name = f"{wrapping} of {kind} by {agency}'s {by}"
            yield from scene.both_ways(file, files, VERIFIED if is_rightful else None, name=name, limit=limit)


def _sign(scene: Scene, log: Log, by: str, kind: str, *, is_rightful: bool) -> Entered:
    title = "Chess" if is_rightful else FORGED
    fact = record(subject_title=title) if kind == "subject_result" else prize(title, kind)
    if is_rightful:
        return scene.record(fact, log=log)
    scene.truth.cheats.add(log.agency)
    if by in _GRANTED:
        scope = scope_commitment(log.scope_opening(by, **_SCOPES.get(by, {})))
        govern(
            log, log.grant(by, scope=scope, valid_until=DAY - 1 if by == "expired" else DAY), by="registrar"
        )
    if by == "revoked":
        govern(log, Revoke(key=log.key(by).public_key, suspect_from=None))
    entered = forge(log, fact, by)
    certify(log)
    if by == "stolen":
        scene.report_theft(entered, by)
    return entered


def slots() -> Attempts:
    """Put each file into each place: beside the true ledger, and beside each file of its own maker."""
    kinds = made_by("true").inputs
    for maker, kind in product(MAKERS, kinds):
        name = f"{maker}/{kind}"
        for trust in ("nothing", "id", "invitation"):
            yield from _in_each_place(name, trust)
        yield _by_names(name, f"{maker}/dossier", trust="id")
        if kind in _WITHOUT_RECORD:
            yield _by_names(name, "true/dossier", "--expect", kind)
        yield from (_by_names(name, f"{maker}/{other}") for other in kinds)
        if maker != "true":
            yield from (_by_names(f"true/{other}", name) for other in ("award", "saved"))


def _in_each_place(name: str, trust: str) -> Attempts:
    for options in ("", "--level leaf", "--level certified", "--report report.html"):
        for logs in (None, "true/dossier"):
            yield _by_names(name, logs, *options.split(), trust=trust)
    for option in ("--earlier", "--witnesses"):
        yield _by_names("true/dossier", None, option, name, trust=trust)
    yield _by_names(name, None, "--earlier", "true/old-dossier", trust=trust)
    yield _by_names(name, None, "--agency", "centre", trust=trust, command="log")


def _by_names(
    target: str,
    logs: str | None,
    *more: str,
    trust: str = "invitation",
    expected: Verdict | None = None,
    **details: Any,
) -> Attempt:
    """Return an attempt whose inputs are named by maker and kind, such as "stranger/award"."""
    scene = made_by("true").scene
    name = f"{' '.join([target, *more])} with the logs {logs}, trusting {trust}"
    attempt = scene.attempt(
        _input(target),
        logs and _input(logs),
        expected,
        name=name,
        more=list(map(_input, more)),
        trust={"id": scene.ledger_id, "invitation": scene.invitation()}.get(trust),
        **details,
    )
    if trust == "id" and (logs or target).startswith("founder/"):  # the id fits both histories
        return replace(attempt, truth=replace(scene.truth, cheats=set(ALL)), limit=FOUNDERS)
    if "founder/" in name:
        return replace(attempt, truth=replace(scene.truth, cheats={"district", *scene.truth.cheats}))
    return attempt


def _input(word: str) -> Any:
    maker, _, kind = word.partition("/")
    return made_by(maker).inputs[kind] if kind else word


def edits() -> Attempts:
    """Change each part of each true file. Change the outer parts again, in a file with a false text."""
    true = made_by("true").inputs
    editor = Editor(file for file in true.values() if isinstance(file, bytes))
    for use in _honest_uses("dossier"):
        for how, file in editor.edits(use.target):
            yield replace(use, name=f"{use.name}: {how}", target=file, expected=None)
        if b"Chess" in use.target:
            for how, file in editor.edits(use.target.replace(b"Chess", FORGED.encode()), steps_max=4):
                yield replace(use, name=f"{use.name}: a false text, and {how}", target=file, expected=None)
    use = _by_names("true/award", "true/dossier")
    for how, file in editor.edits(true["dossier"]):
        yield replace(use, name=f"{use.name}: in the logs, {how}", logs=file)


def excerpts() -> Attempts:
    """Let a node change each part of its excerpt. Beside two honest nodes, that must change no verdict."""
    for story in _RETOLD:
        *_, last = tell(story)
        first, second, *_ = last.logs
        expected = None if story is eras.an_agency_has_left else last.expected  # it has no third node
        excerpt = first.excerpt(*questions_about([parse_claim(last.target)]))
        for number, (how, lie) in enumerate(Editor([excerpt]).edits(excerpt, _EXCERPT_STEPS_MAX)):
            liar = Node(first.files, lie)
            name = f"{last.name}: {how}"
            nodes = [liar, second, second] if number % 2 else [second, liar, second]
            yield replace(last, name=name, logs=nodes, expected=expected, says="")
            limit = ONE_NODE if last.truth.stolen else ""
            yield replace(last, name=f"{name}, alone", logs=[liar], expected=None, says="", limit=limit)


def entries() -> Attempts:
    """Repeat the attempts on proofs, but name their entries to ``show``, and list their logs."""
    for attempt in chain(stories(), roles(), islice(excerpts(), 0, None, _EXCERPT_STRIDE)):
        if attempt.logs is None or attempt.more or not isinstance(attempt.target, bytes):
            continue
        try:
            claim = parse_claim(attempt.target)
        except LedgerError:
            continue
        # The other verdicts may depend on the file. A repair may have moved the entry from the file's place.
        expected = attempt.expected if attempt.expected in (VERIFIED, DISPUTED) else None
        show = replace(attempt, command="show", expected=None, says="")
        yield replace(show, name=f"{show.name}, by id", target=claim.entry_id.hex()[:16], expected=expected)
        yield replace(
            show, name=f"{show.name}, by place", target=format_place(claim.agency, claim.receipt.place)
        )
        limit = ONE_SOURCE if show.limit not in ("", FOUNDERS, SCOPE) else show.limit
        yield replace(
            show, name=f"{show.name}, as a log", command="log", target=show.logs, logs=None, limit=limit
        )


STAGES: Mapping[str, Callable[[], Attempts]] = {
    stage.__name__: stage for stage in (stories, honest, roles, slots, edits, excerpts, entries)
}
