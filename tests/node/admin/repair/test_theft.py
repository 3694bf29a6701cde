"""A thief has the node's folder and its passphrase, and tries to keep his rights after the repair."""

import datetime
import re
import shlex
import shutil
from pathlib import Path

import pytest

from cli.commands.agency.theft_text import GRANTS_SHOWN
from cli.terminal import output
from node.admin.folder.cards import read_entry_file
from node.admin.repair.theft import report_theft
from node.own_log.keyring import needed_keys
from node.records.store.wrapping_keys import newest_number
from node.service.agency_files import card_in_force
from node.service.file_inventory import NODE_KEY_FILE, REGISTRAR_KEY_FILE, WRAPPING_KEYS_FILE
from pledger.base.keyfile import read_public_keys
from pledger.protocol.messages import ProblemDocument
from tests.support.agencies import Agency, Nodes, wait_for
from tests.support.clerks import grant
from tests.support.memory_ledger import key
from tests.support.operator_commands import accept, answer_to, ask, back_up, founded, grant_by_command, say
from tests.support.rest import at_rest
from tests.support.school import ANNA, School
from tests.support.town import NAMES

pytestmark = pytest.mark.slow

STOLEN = ("--reason", "key_stolen")


def keys_in_files(agency: Agency) -> set[bytes]:
    files = (agency.directory / name for name in (NODE_KEY_FILE, REGISTRAR_KEY_FILE))
    return {public for path in files for public in read_public_keys(path).keys.values()}


def repair(agency: Agency, *words: object) -> str:
    return say("repair", *words, "--dir", agency.directory, "--yes")


def follow(said: str, start: str) -> None:
    """Type the printed command that begins with these words. Confirm a revocation."""
    [command] = re.findall(f"pledger ({start}.*)", said)
    say(*shlex.split(command), *(["--yes"] if start.startswith("staff revoke") else []))


def check_shut_out(agency: Agency, stolen: set[bytes]) -> None:
    """No stolen key is in force, and the agency's own registrar can admit a clerk."""
    card = card_in_force(agency.config()).card
    assert not stolen & {*dict(needed_keys(card)).values(), *card.registrar_keys}
    assert isinstance(answer_to(agency, agency.grant("accomplice")), ProblemDocument)
    grant_by_command(agency, "newcomer")


@pytest.mark.parametrize("way", ["repair", "interrupted", "no registrar file"])
def test_no_key_of_the_folder_stays_in_force(tmp_path: Path, nodes: Nodes, way: str) -> None:
    """That includes the keys of a draft from before the theft. An honest clerk goes on recording."""
    district = founded(tmp_path)["district"]
    nodes.serve(district)
    grant(district, "clerk")
    draft = ("--dir", district.directory, "-o", tmp_path / "draft")
    ask("repair", "--reason", "key_lost", "--rotate", "registrar", *draft)
    stolen = keys_in_files(district)
    if way == "no registrar file":
        (district.directory / REGISTRAR_KEY_FILE).unlink()
    if way == "interrupted":
        ask("repair", *STOLEN, "--dir", district.directory, "-o", tmp_path / "interrupted")
        assert isinstance(answer_to(district, district.grant("accomplice")), ProblemDocument)
    repair(district, *(() if way == "interrupted" else STOLEN))
    check_shut_out(district, stolen)
    accept(district, district.enrol("anna"))


def test_the_doctor_names_an_unfinished_repair(tmp_path: Path, nodes: Nodes) -> None:
    district = founded(tmp_path)["district"]
    nodes.serve(district)
    here = ("--dir", district.directory)
    ask("repair", *STOLEN, *here, "-o", tmp_path / "draft")
    said = say("node", "doctor", *here, code=None)
    assert "reported as stolen" in said
    assert f"pledger repair --dir {district.directory}" in said
    repair(district)
    assert "reported as stolen" not in say("node", "doctor", *here, code=None)


def test_an_opening_from_before_the_theft_is_refused(tmp_path: Path, nodes: Nodes) -> None:
    district = founded(tmp_path)["district"]
    nodes.serve(district).stop()
    here = ("--dir", district.directory)
    shown = ask("repair", "--reason", "key_lost", *here, "-o", tmp_path / "draft")
    ask(
        "agency",
        "sign",
        tmp_path / "draft",
        *here,
        "-o",
        tmp_path / "entry",
        "--registrar",
        *shown["registrars"],
    )
    repair(district, *STOLEN)
    assert "stolen key" in say("agency", "post", tmp_path / "entry", *here, code=output.USAGE)


def test_the_stolen_wrapping_key_is_replaced(tmp_path: Path, nodes: Nodes) -> None:
    """It would open every later backup."""
    district = founded(tmp_path)["district"]
    nodes.serve(district)
    repair(district, *STOLEN)
    assert newest_number(district.directory / WRAPPING_KEYS_FILE) == 2


def test_the_new_registrar_key_knows_the_schools(tmp_path: Path, nodes: Nodes) -> None:
    district = founded(tmp_path)["district"]
    nodes.serve(district)
    grant_by_command(district, "clerk")
    repair(district, *STOLEN)
    terms = ("--role=clerk", "--school=school-1", "--kinds=all", "--since=2024-01-01", "--until=2099-01-01")
    granted = ask("staff", "grant", key("head").public_key.hex(), *terms, "--dir", district.directory)
    assert granted["about"]["title"] == "Oakfield Community School"


def test_a_backdated_grant_is_listed_even_among_many(tmp_path: Path, nodes: Nodes) -> None:
    district = founded(tmp_path)["district"]
    today = datetime.datetime.now(datetime.UTC).date()
    nodes.serve(district)
    grant(district, "thief", *map(str, range(GRANTS_SHOWN)))
    assert f"({GRANTS_SHOWN} of {GRANTS_SHOWN + 1})" in repair(district, *STOLEN)
    plan = ("repair", "--dry-run", *STOLEN, "--dir", district.directory, "--stolen-on")
    say(*plan, today + datetime.timedelta(2), code=output.USAGE)
    follow(say(*plan, today), f"staff revoke {key('district thief').public_key.hex()}")
    at_rest(nodes)
    assert len(ask(*plan, today)["grants_to_check"]) == GRANTS_SHOWN
    opening = read_entry_file(district.directory / "era.entry").bodies
    assert not report_theft(district.config(), opening, today + datetime.timedelta(2)).grants


@pytest.mark.parametrize("survivor", ["folder", pytest.param("copy of the keys", marks=pytest.mark.long)])
def test_an_old_backup_of_the_only_agency_brings_no_thief_back(
    tmp_path: Path, nodes: Nodes, survivor: str
) -> None:
    district = founded(tmp_path)["district"]
    running = nodes.serve(district)
    stolen = keys_in_files(district)
    grant(district, "clerk", "thief")
    restore = back_up(district, tmp_path / "backups")
    follow(repair(district, *STOLEN), f"staff revoke {key('district thief').public_key.hex()}")
    running.stop()
    if survivor != "folder":
        (tmp_path / "later").mkdir()
        places = ("--to", tmp_path / "later", "--keys", tmp_path / "backups.keys")
        ask("node", "backup", "--dir", district.directory, *places)
        shutil.rmtree(district.directory)
    ask(*restore)
    nodes.serve(district)
    at_rest(nodes)
    check_shut_out(district, stolen)
    refusal = answer_to(district, district.enrol("anna", by="thief"))
    assert isinstance(refusal, ProblemDocument) and refusal.code == "author.revoked"
    accept(district, district.enrol("anna"))


@pytest.mark.parametrize(
    "source",
    [
        "backup",
        pytest.param("snapshot", marks=pytest.mark.long),
        pytest.param("key files", marks=pytest.mark.long),
    ],
)
def test_files_from_before_the_theft_need_one_more_repair(tmp_path: Path, nodes: Nodes, source: str) -> None:
    """The new keys are lost, and so are the bans, unless only the key files are old."""
    agencies = founded(tmp_path, NAMES)
    district = agencies["district"]
    running = {name: nodes.serve(agency) for name, agency in agencies.items()}
    at_rest(nodes)
    stolen = keys_in_files(district)
    running["district"].stop()
    restore = back_up(district, tmp_path / "backups")
    snapshot = shutil.copytree(district.directory, tmp_path / "snapshot")
    repair(district, *STOLEN)
    repaired = nodes.serve(district)
    at_rest(nodes)
    repaired.stop()
    if source == "backup":
        shutil.rmtree(district.directory)
        ask(*restore)
    elif source == "snapshot":
        shutil.rmtree(district.directory)
        shutil.copytree(snapshot, district.directory)
        repair(district)
    else:
        for name in (NODE_KEY_FILE, REGISTRAR_KEY_FILE):
            shutil.copy(snapshot / name, district.directory / name)
        repair(district)
    nodes.serve(district)
    at_rest(nodes)
    check_shut_out(district, stolen)


def test_the_repair_of_a_restored_server_keeps_what_the_others_hold(tmp_path: Path, nodes: Nodes) -> None:
    """The server itself was carried off."""
    agencies = founded(tmp_path, NAMES)
    district = agencies["district"]
    running = {name: nodes.serve(agency) for name, agency in agencies.items()}
    at_rest(nodes)
    *restore, option, root, _ = back_up(district, tmp_path / "backups")
    grant(district, "thief")
    at_rest(nodes)
    running["district"].stop()
    shutil.rmtree(district.directory)
    ask(*restore)
    said = repair(district, *STOLEN, option, root)
    assert f"staff revoke {key('district thief').public_key.hex()}" in said
    assert "The root key is not in the node's folder" in said


@pytest.mark.parametrize("names", [pytest.param(NAMES, marks=pytest.mark.long), ("district",)])
def test_the_printed_commands_replace_a_root_key_that_was_there_too(
    tmp_path: Path, nodes: Nodes, monkeypatch: pytest.MonkeyPatch, names: tuple[str, ...]
) -> None:
    monkeypatch.chdir(tmp_path)
    agencies = founded(tmp_path, names)
    district = agencies["district"]
    for agency in agencies.values():
        nodes.serve(agency)
    at_rest(nodes)
    stolen = keys_in_files(district)
    said = repair(district, *STOLEN)
    assert "The root key is on this server too" in said
    at_rest(nodes)
    follow(said, "agency new")
    follow(said, "roster draft")
    for name in set(names) - {"district"} or names:
        ask("agency", "sign", "--yes", "roster.json", "--dir", agencies[name].directory, "-o", f"{name}.sig")
    ask("agency", "post", "roster.json", *tmp_path.glob("*.sig"), "--dir", district.directory)
    wait_for((district.directory / "roster" / "2.json").exists, "the new roster")
    follow(said.replace("root.key\n", "root.key --yes\n"), "repair --dir")
    at_rest(nodes)
    assert district.status()["era"] == 3
    check_shut_out(district, stolen)


def test_an_agency_that_has_left_shuts_out_a_stolen_staff_key(school: School, tmp_path: Path) -> None:
    """The ban holds at once, and after a backup from before it is restored."""
    directory = school.agency.directory
    revoke = ("staff", "revoke", "--yes", "--dir", directory)
    school.take(school.agency.grant("honest"))
    school.leave()
    (tmp_path / "backups").mkdir()
    places = ("--dir", directory, "--keys", tmp_path / "apart")
    backup = ask("node", "backup", *places, "--to", tmp_path / "backups")["backup"]
    assert school.reads("clerk", ANNA[0])
    ask(*revoke, key("mistyped").public_key.hex(), code=output.USAGE)
    ask(*revoke, key("district clerk").public_key.hex())
    assert not school.reads("clerk", ANNA[0])
    school.node.close()
    ask("node", "restore", backup, *places, "--yes")
    school.node = school.agency.node(found=False)
    assert not school.reads("clerk", ANNA[0])
    assert school.reads("honest", ANNA[0])
