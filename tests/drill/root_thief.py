"""A thief who has the district's root key and its passphrase, and no other secret."""

import datetime
import shutil
from dataclasses import replace

from ledger.origin import Place
from node.admin.folder.cards import CardChanges, plan_card, post_entry, sign_card
from node.admin.folder.keys import read_root_key
from node.directory.config import load_config
from node.directory.stored_passphrase import store_passphrase
from node.service.file_inventory import REGISTRAR_KEY_FILE
from tests.drill.program import THIEFS_REGISTRAR
from tests.drill.region import INTERVAL_S, Region
from tests.drill.web_server import HOST, WebServer
from tests.support.agencies import PASSPHRASE, ROOT_PASSPHRASE, wait_for
from tests.support.memory_ledger import key
from tests.support.operator_commands import accept, write_secret

_REGISTRAR = key(THIEFS_REGISTRAR).public_key


def post_card(region: Region) -> None:
    """Send the honest node a card with the thief's registrar. Both of his keys then admit an accomplice."""
    _post(region, CardChanges(rotate=(), add=[_REGISTRAR], drop=(), void_from=None, urls=()))

    hideout = region.copy_district("hideout")
    region.hideouts.append(hideout)
    for path in (hideout.directory / "keys").iterdir():
        path.unlink()
    write_secret(hideout.directory / REGISTRAR_KEY_FILE, THIEFS_REGISTRAR, "registrar")
    store_passphrase(hideout.directory, PASSPHRASE)
    forger = region.new_computer("forger")
    assert region.admit(forger, hideout) and region.record(forger)
    friend = region.new_computer("friend")
    district = replace(friend.agency, directory=region.district.directory)
    accept(district, district.grant(friend.name, by="root"))
    assert region.record(friend)
    region.thieves += [forger, friend]


def void_grants(region: Region) -> None:
    """Send a card without the thief's registrar, which declares all her grants void."""
    _post(region, CardChanges(rotate=(), add=(), drop=[_REGISTRAR], void_from=Place(1, 0), urls=()))


def _post(region: Region, changes: CardChanges) -> None:
    config = load_config(region.copy_district("public").directory)  # for the public log
    root = read_root_key(region.district.root_key, ROOT_PASSPHRASE)
    card = sign_card(plan_card(config, changes).draft, root, datetime.datetime.now(datetime.UTC))
    post_entry(config, card, url=region.district.web.url)
    region.wait_for_rest()


def open_era(region: Region) -> None:
    """Rebuild the agency on the thief's machine, and move it to his address. His node stays up to the end."""
    copy = region.district.copy(f"hideout{next(region.numbers)}")
    shutil.rmtree(copy.directory)
    hideout = replace(copy, web=WebServer(copy.port, None))
    region.callback(hideout.web.close)
    region.callback(hideout.power_off)
    region.hideouts.append(hideout)
    store_passphrase(hideout.directory, PASSPHRASE)

    partner = region.servers[1]
    here = f"--url {hideout.web.url} --dir {hideout.directory} --root-key {hideout.root_key}"
    source = f"--from {partner.web.url} --ledger {region.world.ledger_id.hex()}"
    restore = f"pledger repair {here} {source} --listen {HOST}:{hideout.port} --new-keys --ignore-other-copy"
    assert hideout.type(restore).code == 0
    hideout.configure(publish_interval_s=INTERVAL_S, pull_interval_s=INTERVAL_S)
    hideout.systemctl("start")
    wait_for(lambda: hideout.status()["is_sequencing"], "the thief's era")
    assert hideout.type(f"pledger agency card {here}").code == 0
    status = hideout.status()

    def has_spread() -> bool:
        sizes = (
            {log["origin"]: log["certified_size"] for log in server.status()["logs"]}
            for server in region.servers
            if server.is_running
        )
        return all(certified.get(status["origin"], 0) > 1 for certified in sizes)

    wait_for(has_spread, "the thief's address to spread")
