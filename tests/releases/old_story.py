"""Runs in the checkout of a release, and lets that release store what its folder in ``tests/releases`` lacks.

That is a colleague's file, a folder of ``watch``, families' proposals, and databases on PostgreSQL::

    python old_story.py FOLDER DISTRICT_URL SPORT_URL [LOG_STORE KEY_STORE]

All imports are that release's modules. They are loaded by name, because they differ from ours.
"""

import datetime
import json
import sys
import time
from contextlib import nullcontext
from importlib import import_module
from importlib.util import find_spec
from pathlib import Path

NOW = datetime.datetime.fromtimestamp(time.time(), datetime.UTC)
story = import_module("tests.releases.__main__")
RELEASE = story.VERSION
COLLEAGUES = ("staff" if RELEASE < "0.4.0" else "workspace", "colleagues")
SHARED = ("--folder" if RELEASE < "0.4.0" else "--shared-folder", "drive")


def main(folder, district, sport, *stores):
    story.URLS.update(district=district, sport=sport)
    folder.mkdir()
    with story.people_in(folder, NOW - datetime.timedelta(hours=1)) as people:
        ledger_id = story._found(people)
        story._enrol(people)
        people.award("Bebras")
        invitation = people.ask("invite", "--dir", "district")["invitation"]
        facts = {"ledger_id": ledger_id, "invitation": invitation, "passphrases": people.passphrases}
        facts["proposals"] = propose(people)
        write_to_colleague(people, invitation)
        people.user.run("watch", "watched", invitation, code=None)
        facts["names"] = story.PUPILS
        facts["shown"] = {pupil: people.ask("portfolio", pupil)["records"] for pupil in story.PUPILS}
        people.stop()
        if stores:
            places = ("--log-store", stores[0], "--key-store", stores[1])
            people.ask("node", "store", "copy", *places, "--dir", "district")
    (folder / "facts.json").write_text(json.dumps(facts))


def propose(people):
    """Let each family propose a prize, if the release takes proposals; return their slips by pupil."""
    if not (find_spec("tests.support.proposals") and find_spec("pledger.workspace.sync.desk")):
        return {}
    proposals = import_module("tests.support.proposals")
    with story._clerk() as clerk:
        import_module("pledger.workspace.sync.desk").set_desk(clerk, is_open=True)
    slips = {}
    for pupil in story.PUPILS:
        address, slip = story._opened_slip(pupil)
        proposals.propose_with(slip, photo=proposals.jpeg(f"the diploma of {pupil}".encode()))
        slips[pupil] = {"address": address, "digits": slip.digits}
    return slips


def write_to_colleague(people, invitation):
    """Admit a second clerk. The first leaves a file for her, which she does not read yet."""
    home = ("--home", "colleague")
    code = people.ask("join", invitation, "--school", "oakfield", *home)["check_code"]
    until = NOW.date() + datetime.timedelta(days=300)
    people.ask("admit", code, "--role", "clerk", "--until", until, "--yes", "--dir", "district")
    people.ask("join", *home)
    read_public_keys = import_module("pledger.base.keyfile").read_public_keys
    first, second = (read_public_keys(Path(name, "staff.key")).keys for name in ("clerk", "colleague"))
    Path("drive").mkdir()
    people.ask(*COLLEAGUES, "--add", first["staff"].hex(), "--name", "First", *SHARED, *home)
    people.ask(*COLLEAGUES, "--add", second["staff"].hex(), "--name", "Second", *SHARED)
    people.ask(*COLLEAGUES)


if __name__ == "__main__":
    with getattr(story, "empty_backup_folder", nullcontext)():  # from 0.8.0 on, an enrolment needs one
        main(Path(sys.argv[1]), *sys.argv[2:])
