"""``pledger verify`` on a whole ledger: what it demands beyond the files, and how it says the result."""

from __future__ import annotations

from pathlib import Path

from pledger.dossier.audit import verify_place
from tests.support.memory_ledger import World
from tests.support.operator_commands import ask, say
from tests.support.rewrites import folder_with, rewritten


def words_for(folder: Path, removed: int, added: int) -> list[object]:
    """Return the command that verifies a ledger since the state before a rewrite."""
    ledger_id, before, after = rewritten(removed, added)
    old, new = folder_with(before, folder / "old"), folder_with(after, folder / "new")
    return ["verify", new, "--ledger", ledger_id.hex(), "--since", old]


def test_since_says_what_was_added(tmp_path: Path) -> None:
    words = words_for(tmp_path, 0, 2)
    assert ask(*words)["added"] == [{"code": "entries", "text": "district: new entries: 2"}]
    assert "Every log continues the earlier dossier" in say(*words)


def test_since_fails_on_a_rewrite(tmp_path: Path) -> None:
    printed = say(*words_for(tmp_path, 1, 2), code=1)
    assert "log.rewritten" in printed and "continues" not in printed


def test_an_earlier_dossier_that_is_cut_proves_nothing(tmp_path: Path) -> None:
    words = words_for(tmp_path, 1, 2)
    next((tmp_path / "old/log/district").rglob("entries/*/*")).unlink()
    assert "cannot be the earlier dossier" in say(*words, code=1)


def test_the_verdict_is_said_in_plain_words(tmp_path: Path) -> None:
    printed = say(*words_for(tmp_path, 0, 0)[:4])
    assert "7 entries in the logs of 3 agencies" in printed and "No entry was changed" in printed
    assert "bodies" not in printed and "withheld" not in printed


def test_a_later_format_asks_for_an_upgrade(tmp_path: Path) -> None:
    world = World()
    world.logs["sport"].append(b"\x97\x02 whatever a later program writes")
    printed = say("verify", folder_with(world.tree(), tmp_path), "--ledger", world.ledger_id.hex(), code=3)
    assert printed.startswith("INCOMPLETE") and printed.splitlines()[1].startswith("Upgrade this program")


def test_progress_counts_all_logs_together(tmp_path: Path) -> None:
    world, told = World(), list[tuple[int, int]]()
    place = str(folder_with(world.tree(), tmp_path))
    verify_place(place, world.ledger_id, "leaf", progress=lambda _, *numbers: told.append(numbers))
    assert told == [(2, 6), (4, 6), (6, 6)]
