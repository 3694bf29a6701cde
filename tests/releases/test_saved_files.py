"""The files that 0.5.0 made for a family are still genuine, but their ledger logs no endings.

Their inventory is ignored.
Release 0.5.0 wrote the files in ``tests/vectors/saved``: a node's answer to ``see``, the output of
``prove --for-family``, and the dossier.
"""

import json
from pathlib import Path

from tests.support.operator_commands import ask, say
from tests.support.source_texts import ROOT

FOLDER = ROOT / "tests/vectors/saved"
SAVED = FOLDER / "records.json"
PROOF = FOLDER / "proof-with-owner.json"
LEDGER_ID = "095d24152bc8bb80d1ae9854bd1e051c017c96f93c76d19fa04e177ec11ac78f"
TRUST = ("--from", FOLDER / "dossier.zip", "--ledger", LEDGER_ID)


def test_an_old_saved_file_proves_each_record_and_no_completeness() -> None:
    report = ask("verify", SAVED, *TRUST, code=3)
    kinds = [proven["kind"] for proven in report["proven"]]
    assert report["is_genuine"]
    assert kinds == ["notice", "enrolment", "subject_result", "family_key"]
    assert "whether the file has all of the person's records" in report["unchecked"]


def test_an_inventory_changes_no_verdict(tmp_path: Path) -> None:
    members = json.loads(SAVED.read_bytes())
    raw, _ = members["inventory"]
    changed = tmp_path / "records.json"
    changed.write_text(json.dumps(members | {"inventory": [raw, "00" * 64]}))
    assert say("verify", changed, *TRUST, code=3) == say("verify", SAVED, *TRUST, code=3)


def test_an_old_proof_with_the_owner_part_is_genuine() -> None:
    report = ask("verify", PROOF, *TRUST, code=3)
    assert report["is_genuine"]
    assert report["proven"][0]["fields"]["subject_title"] == "Алгебра"
