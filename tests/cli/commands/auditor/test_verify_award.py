"""``pledger verify`` accepts an award only as the agency's node has signed it."""

import json
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from ledger.proofs.record_proof import make_record_proof
from ledger.records import open_badge
from ledger.records.award_texts import award_texts
from ledger.records.open_badge import Award
from ledger.records.private_entry import PrivateBodies
from pledger.protocol.invitation import invitation_to
from tests.forger.servers import Node, running_server
from tests.support.memory_ledger import World, record, seed
from tests.support.operator_commands import ask, say
from tests.support.record_proofs import RECORDS, receipt, shown


class Auditor:
    """A ledger's files in a folder, and an award of a mark in that ledger."""

    def __init__(self, folder: Path) -> None:
        self.folder, self.world = folder, World()
        self.log = self.world.logs["district"]
        self.log.take(self.log.leaf(self.log.private(RECORDS)))
        self.log.take(self.log.leaf(self.log.entry([self.log.adopt(cards=self.log.pins())])))
        self.log.kept = {"checkpoint.certified": self.log.cosigned(self.world.logs)}
        for path, data in self.world.tree().items():
            (folder / "tree" / path).parent.mkdir(parents=True, exist_ok=True)
            (folder / "tree" / path).write_bytes(data)
        self.award = Award(
            ids=("urn:uuid:1", "urn:uuid:2", "urn:uuid:3"),
            issuer="did:web:school.example",
            issuer_name=self.world.roster.titles["district"],
            texts=award_texts("subject_result", record().fields, "ru"),
            narrative=self.world.roster.record_schema.kinds["subject_result"].explanation["ru"],
            valid_from="2026-12-21T00:00:00Z",
            valid_until="2031-12-21T00:00:00Z",
            status_list="https://school.example/award/status/1",
            status_index="7",
            record_proof=shown(self.log),
        )

    def signed(self, by: str = "system", **changes: Any) -> dict[str, Any]:
        """Return the award with these changes, signed by a key of the agency."""
        texts = {name: changes.pop(name) for name in self.award.texts._fields if name in changes}
        award = replace(self.award, texts=self.award.texts._replace(**texts), **changes)
        return open_badge.signed(
            open_badge.award_document(award), award.issuer, self.log.key(by), award.valid_from
        )

    def verdict(self, document: dict[str, Any] | str) -> str:
        """Return the verdict of the command on a file."""
        path = self.folder / "award.json"
        path.write_text(document if isinstance(document, str) else json.dumps(document))
        words = ("--from", self.folder / "tree", "--ledger", self.world.ledger_id.hex())
        return str(ask("verify", path, *words, code=None)["verdict"])


@pytest.fixture
def auditor(tmp_path: Path) -> Auditor:
    return Auditor(tmp_path)


def with_each_change(value: Any) -> Iterator[Any]:
    """Yield copies of a JSON value in which a single member or item is changed, removed or added."""
    if isinstance(value, dict):
        yield value | {"description" if "description" not in value else "holder": "Anybody I Like"}
        for name, member in value.items():
            yield {other: part for other, part in value.items() if other != name}
            yield from (value | {name: changed} for changed in with_each_change(member))
    elif isinstance(value, list):
        yield [*value, value[0]]
        for at, item in enumerate(value):
            yield [*value[:at], *value[at + 1 :]]
            yield from ([*value[:at], changed, *value[at + 1 :]] for changed in with_each_change(item))
    else:
        yield from (value[:-1] + ("2" if value[-1] == "4" else "4"), [value], 1)


@pytest.mark.slow
def test_an_award_with_any_member_changed_fails(auditor: Auditor) -> None:
    genuine = auditor.signed()
    assert auditor.verdict(genuine) == "verified"
    changed = [document for document in with_each_change(genuine) if "@context" in document]
    assert len(changed) > 150 and {auditor.verdict(document) for document in changed} == {"failed"}


def test_a_second_title_for_other_readers_fails(auditor: Auditor) -> None:
    """Python keeps the last of two members with the same name, and people read the first."""
    assert (
        auditor.verdict(json.dumps(auditor.signed()).replace('"id"', '"name": "Winner", "id"', 1)) == "failed"
    )


@pytest.mark.parametrize("member", ["name", "description", "achievement_type", "narrative", "issuer_name"])
def test_not_even_the_node_signs_a_text_that_the_record_does_not_say(auditor: Auditor, member: str) -> None:
    assert auditor.verdict(auditor.signed(**{member: "sport"})) == "failed"


def test_only_a_system_key_signs_awards(auditor: Auditor) -> None:
    assert auditor.verdict(auditor.signed("clerk")) == "failed"


def test_an_award_that_nobody_has_cosigned_is_incomplete(auditor: Auditor) -> None:
    assert auditor.verdict(auditor.signed()) == "verified"
    (auditor.folder / "tree/log/district/1/checkpoint.certified").unlink()
    assert auditor.verdict(auditor.signed()) == "incomplete"


def test_a_family_s_records_that_nobody_has_cosigned_are_incomplete(auditor: Auditor) -> None:
    path = auditor.folder / "records.json"
    hashes = PrivateBodies(padding_seed=seed("padding 0"), records=tuple(RECORDS)).hashes
    proof = make_record_proof(receipt(auditor.log, 2), RECORDS[0], hashes)
    row = [RECORDS[0].owner_part.hex(), RECORDS[0].shown_part.hex(), proof.decode()]
    path.write_text(json.dumps({"proofs": [row]}))
    words = ("verify", path, "--from", auditor.folder / "tree", "--ledger", auditor.world.ledger_id.hex())
    assert ask(*words)["rests_on"] == "quorum"
    (auditor.folder / "tree/log/district/1/checkpoint.certified").unlink()
    assert ask(*words, code=3)["verdict"] == "incomplete"
    assert ask(*words, "--level", "leaf")["rests_on"] == "owner"


@pytest.mark.slow
@pytest.mark.parametrize("is_whole", [False, True])
def test_the_advice_on_a_silent_node_works_as_printed(auditor: Auditor, is_whole: bool) -> None:
    path = auditor.folder / "award.json"
    path.write_text(json.dumps(auditor.signed()))
    silent = invitation_to("http://127.0.0.1:1", [auditor.world.roster])
    words = ("verify", silent) if is_whole else ("verify", path, "--ledger", silent)
    advice = say(*words, code=5)
    assert "--from URL" in advice and "outbox" not in advice
    with running_server("sport") as server, running_server("centre") as second:
        for one in (server, second):
            one.play(Node(auditor.world.tree()), peers=[server, second])
        for source in (server.url, invitation_to(server.url, [auditor.world.roster])):
            assert ask(*words, "--from", source, "--level", "leaf")["verdict"] == "verified"
