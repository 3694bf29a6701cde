"""Saves a family's file at a school's node in this process, and checks such files against the node's log."""

from __future__ import annotations

import json

from ledger.errors import VerificationError
from ledger.proofs.inventory import Conviction
from ledger.proofs.saved_file import SavedRecords, parse_saved
from tests.simulator.rereading import Tree
from tests.support.family_slips import in_json
from tests.support.record_proofs import verify_saved
from tests.support.school import Parent, School


def save(parent: Parent) -> bytes:
    """Return the file that a family saves."""
    answer = parent.ask("see", proofs=1)
    assert isinstance(answer, dict), answer
    return json.dumps(in_json(answer)).encode()


def judge(school: School, *files: bytes | SavedRecords) -> list[Conviction]:
    """Return the convictions that the files prove, given the node's log; raise for any other problem."""
    school.node.replicas.publish()
    parsed = {
        str(at): file if isinstance(file, SavedRecords) else parse_saved(file)
        for at, file in enumerate(files)
    }
    source = Tree(school.node.replicas.published.read)
    report = verify_saved(parsed, source, school.agency.world.ledger_id)
    if report.problems and not report.convicted:
        raise VerificationError("; ".join(map(str, report.problems)))
    return list(report.convicted)
