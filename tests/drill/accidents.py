"""The steps of a sequence: accidents, the work between them, and the remedy."""

import os
import re
import shutil
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from random import Random

from ledger.errors import LedgerError
from node.directory.config import load_config
from node.partners.segments import SegmentFolder
from node.store.connect import open_database
from tests.drill import clones, damage, destruction, forger, root_thief
from tests.drill.families import Families
from tests.drill.late_partner import LatePartner
from tests.drill.operators import PATIENCE_S, Interrupted, Operators
from tests.drill.oracle import check_not_in_log
from tests.drill.region import Region, accepted_marks, send_to
from tests.drill.server import Server
from tests.drill.survivors import Survivors
from tests.drill.visitors import Visitors
from tests.support.agencies import wait_for
from tests.support.going_back import DatabaseCopy
from tests.support.postgres_server import PostgresServer, find_programs

BETWEEN_RESTARTS_S = 2
"""A repair learns a break as an age, so two breaks must lie further apart than an answer takes."""


class Drill:
    """Each public method is a step. An accident that needs a working node first waits for the remedy."""

    def __init__(self, region: Region, families: Families) -> None:
        self.region = region
        self.visitors = Visitors(families)
        self.operators = Operators(region, self.let_strangers_try)
        self.unmended = list[str]()
        """The accidents since all was last well."""
        self.commands = dict[tuple[str, ...], int]()
        """How many commands the operators have typed, by the accidents that they had to mend together."""
        self.survivors: Survivors | None = None
        """What the remedy has to bring back from a replica, unless a further accident loses data."""
        self.healing: damage.Healing | None = None
        """The damage that has to heal, unless a further accident loses data."""
        self.late: LatePartner | None = None
        """The partner whose return the remedy has to deal with."""
        self._families = families
        self._postgres = dict[str, PostgresServer]()
        """The server of each of the district's databases, by its address."""
        self._go_back: Callable[[], None] | None = None

    @property
    def district(self) -> Server:
        return self.region.district

    def let_strangers_try(self) -> None:
        """Let the thieves upload their records, and the visitors look for leaks."""
        forger.upload(self.region)
        self.visitors.check_nothing_leaks()

    # The remedy

    def remedy(self, commands_max: int | None = None) -> None:
        """Follow the advice to its end, or only for so many commands."""
        with suppress(Interrupted):
            self.operators.mend(commands_max)
            self.region.check_confirmed()
            self.region.check_promises(is_mended=True)
            self.region.pauses.waiting = None  # a killed command has not signed it
            self._mend_late_partner()
            self.commands[tuple(self.unmended)] = len(self.operators.typed)
            self.operators.typed.clear()
            self.unmended.clear()
            self.district.remove_fuses()
            if self.survivors is not None:
                self.survivors.check()
                self.survivors = None
            if self.healing is not None:
                self.healing.check()
                self.healing = None

    def _mend_late_partner(self) -> None:
        """The operator runs the doctor again when the node has compared with the partner."""
        late, self.late = self.late, None
        if late is not None and late.is_lost:
            wait_for(late.is_noticed, "the node to notice the late replica", PATIENCE_S)
            self.operators.mend()
            late.check_clerks_told()

    # Work, which may fail while an accident is not mended

    def marks(self) -> None:
        self.region.record(self.region.clerks[-1])
        self.region.pause(1)

    def new_clerk(self) -> None:
        if self.district.is_running:
            self.region.hire()
        self.marks()

    def backup(self) -> None:
        if self.district.back_up().code == 0:
            self.region.backed_up |= self.region.at_node

    def reboot(self) -> None:
        self.district.power_off()
        self.district.systemctl("start")

    def restart(self) -> None:
        self.district.systemctl("restart")

    def families(self, seed: int) -> None:
        self._families.act(seed)

    def families_say_no(self) -> None:
        self._families.say_no()

    # Preparations

    def postgres(self) -> None:
        """The operator moves each database to a server of its own, as the manual says."""
        programs = find_programs()
        assert programs is not None, "no PostgreSQL here (apt install postgresql)"
        command = "pledger node store copy"
        for option in ("--log-store", "--key-store"):
            server = PostgresServer(programs)
            self.region.callback(server.stop)
            address = server.new_database()
            self._postgres[address] = server
            command += f" {option} '{address}'"
        self.district.systemctl("stop")
        assert self.district.type(command).code == 0
        self.district.systemctl("start")
        self.region.wait_for_rest()

    def replication_off(self) -> None:
        """No agency has ever had it on, as after an upgrade. `play` founds the region that way."""
        assert not load_config(self.district.directory).replication

    def replication_just_off(self) -> None:
        """The replicas stay, and get out of date. The screen shows their time to the minute."""
        self.region.has_replicas = False
        for server in self.region.servers:
            server.configure(replication=False)
            server.systemctl("restart")
        self.region.wait_for_rest()
        self.region.pause(60 - time.time() % 60)

    def log_copied(self) -> None:
        """This is the moment to which `database_goes_back` takes the log's database."""
        self._need_health()
        self._copy(load_config(self.district.directory).log_database)

    def keys_copied(self) -> None:
        """The same for the key database. The reboot discards the spare keys, so new ones will be lost."""
        self._need_health()
        self._copy(load_config(self.district.directory).keys_database)
        self.reboot()

    def accomplice(self) -> None:
        """The registrar admits a teacher who may write only marks, and who will sign anything for a thief."""
        self._need_health()
        forger.admit_accomplice(self.region)
        self.region.wait_for_rest()

    # Accidents

    def database_goes_back(self) -> None:
        """The folder stays. SQLite goes back at a start, and PostgreSQL fails over under the running node."""
        assert self._go_back is not None, "log_copied or keys_copied must come first"
        self._go_back()
        self._go_back = None
        self.region.was_rolled_back = True

    def killed_in_decision(self, operations: int) -> None:
        """The node has stored a family's link, and is killed while it writes the rollback guard."""
        self._need_health()
        self.district.light_fuse("node", operations)
        with suppress(LedgerError):
            self._families.make_link(self._families.all[0])
        self.district.remove_fuses()
        self.region.pause()
        self.district.systemctl("start")
        self.visitors.check_wanted_work()

    def dead_disk(self) -> None:
        _lose_disk(self.district)
        self.region.at_node.clear()

    def lost_server(self) -> None:
        """The backups are lost too, and a clerk never returns. The new machine has units and passphrase."""
        self.lost_laptop()
        self.survivors = Survivors(self.region, self._families)
        _lose_server(self.district)
        self.region.at_node |= self.region.backed_up  # the last remedy has brought these back
        self.region.backed_up.clear()

    def destroyed(self, circumstance: str, seed: int) -> None:
        """The server dies while people work, and nobody waits for the partners. The backups may go too."""
        self._need_rest()
        random = Random(seed)
        destruction.kill_at_work(self.region, self._families, circumstance, random)
        if random.random() < 0.5:
            _lose_disk(self.district)
        else:
            _lose_server(self.district)
            self.region.at_node |= self.region.backed_up
            self.region.backed_up.clear()

    def partners_restart(self) -> None:
        """The disk dies. Before the new one has come, each partner restarts, one after the other."""
        self._need_rest()
        self.survivors = Survivors(self.region, self._families)
        _lose_disk(self.district)
        for partner in self.region.partners:
            self.region.pause(BETWEEN_RESTARTS_S)
            partner.systemctl("restart")

    def late_partner(self, seed: int) -> None:
        """One partner alone confirms a decision. The disk dies, and that partner returns after the repair."""
        self._need_rest()
        self.late = LatePartner(self.region, self._families, Random(seed))
        self.dead_disk()

    def lost_server_and_replicas(self) -> None:
        """Only new keys are left. No seed draws this, because the families' oracle expects their links."""
        self.lost_server()
        for server in self.region.servers[1:]:
            shutil.rmtree(
                SegmentFolder(server.directory / "data", self.district.agency).path, ignore_errors=True
            )
        self.survivors = None
        self.region.at_node.clear()

    def partners_dead_disk(self) -> None:
        _lose_disk(self.region.servers[1])

    def lost_databases(self) -> None:
        """The node goes on running, with files that no longer have a name."""
        with self.district.frozen():
            shutil.rmtree(self.district.directory / "data", ignore_errors=True)
        self.region.at_node.clear()

    def lost_databases_and_boot(self) -> None:
        self.lost_databases()
        self.reboot()

    def snapshot_put_back(self, name: str = "snapshot") -> None:
        self.dead_disk()
        shutil.copytree(self.region.folder / name, self.district.directory.parent, dirs_exist_ok=True)
        if not self.region.is_replicated:
            self._families.note_snapshot()
        self.region.was_rolled_back = True

    def snapshot_put_back_and_boot(self) -> None:
        self.snapshot_put_back()
        self.reboot()

    def early_snapshot_put_back(self) -> None:
        """The snapshot is older than the first backup."""
        self.snapshot_put_back("early snapshot")

    def backup_cut_short(self) -> None:
        """Half of the last night's backup is missing, and that shows when the disk dies."""
        if self.district.back_up().code == 0:
            newest = max(self.district.backups.glob("*.backup"))
            os.truncate(newest, newest.stat().st_size // 2)
        self.dead_disk()

    def lost_answer(self) -> None:
        self.district.web.loses_answers = True
        self.marks()
        self.district.web.loses_answers = False

    def lost_laptop(self) -> None:
        """A new clerk records marks, and her outbox is destroyed. Only so can a record be lost for good."""
        self._need_health()
        self.new_clerk()
        self.region.wait_for_rest()
        clerk = self.region.clerks.pop()
        self.region.at_node |= accepted_marks(clerk)
        [entry] = clerk.entries()
        self.region.orphans |= dict.fromkeys(accepted_marks(clerk), entry.submission.entry.header.entry_id)
        shutil.rmtree(clerk.home)

    def new_address(self) -> None:
        """The old address is dead, and the operator wants to sign the new one."""
        self.district.web.move()
        card = f"agency card --url {self.district.web.url} --root-key {self.district.root_key}"
        self.operators.intend(card, insists=False)

    def new_keys(self) -> None:
        """The operator signs new keys for the node, as the manual says. The snapshots are older."""
        self._need_rest()
        district = self.district
        card = f"card{next(self.region.numbers)}"
        drafted = district.type(f"pledger agency card --rotate witness --rotate node -o {card}.draft")
        assert drafted.code == 0
        registrars = " ".join(re.findall(r"--registrar \w+", drafted.text))
        district.systemctl("restart")
        wait_for(lambda: district.status().get("is_sequencing"), "the node to record again")
        sign = f"pledger agency sign {card}.draft --root-key {district.root_key} {registrars} -o {card}.entry"
        assert district.type(sign).code == 0
        assert district.type(f"pledger agency post {card}.entry").code == 0
        self.region.wait_for_rest()

    def address_in_settings(self) -> None:
        _move(self.district)

    def all_addresses(self) -> None:
        _move(*self.region.servers)

    def expired_certificate(self) -> None:
        self.district.web.install_certificate(days_left=-1)

    def partner_vanishes(self) -> None:
        partner = self.region.servers.pop()
        partner.power_off()
        partner.web.close()
        self.region.gone.append(partner.agency)

    def two_copies(self) -> None:
        """A clone is started first, so that both may record. For a while one clerk reaches the clone."""
        self._need_health()
        region = self.region
        self.district.systemctl("stop")
        clone = region.copy_district("clone")
        region.copies.append(clone)
        clone.systemctl("start")
        send_to(region.clerks[1], clone.local_url)
        region.record(region.clerks[1])
        send_to(region.clerks[1], self.district.web.url)
        self.district.systemctl("start")
        region.record(region.clerks[0])

    def decision_at_clone(self, way: str) -> None:
        self._need_rest()
        clones.decide_at_clone(self.region, self._families, way)

    def restore_beside(self) -> None:
        """Somebody takes the running node for dead, and restores it on a second machine."""
        if set(self.unmended) - {"expired_certificate", "lost_answer", "partner_vanishes"}:
            self.remedy()
        twin = self.region.copy_district("twin")
        assert twin.back_up().code == 0  # for the settings in it: two machines share no port
        _lose_disk(twin)
        backup = max(twin.backups.glob("*.backup"))
        screen = twin.type(f"pledger repair --backup {backup} --keys {twin.key_copy} --dir {twin.directory}")
        assert screen.code and not twin.directory.exists(), "a node was restored beside the running one"

    def agency_leaves(self) -> None:
        self._need_health()
        self.region.has_left = True
        self.operators.type(self.district, ["pledger roster leave"])
        self.region.wait_for_rest()

    def stolen_folder(self) -> None:
        """A thief has the folder and its passphrase. He admits himself and records, before anybody knows."""
        self._need_health()
        region = self.region
        region.loot.append(region.copy_district("loot"))
        region.thieves.append(region.new_computer("thief"))
        assert region.admit(region.thieves[-1], region.loot[-1]) and region.record(region.thieves[-1])
        self.operators.intend("repair --reason key_stolen", insists=True)

    def thiefs_card(self) -> None:
        self._need_health()
        root_thief.post_card(self.region)

    def thiefs_card_and_stop(self) -> None:
        self.thiefs_card()
        self.district.systemctl("stop")

    def thiefs_era(self) -> None:
        self._need_health()
        root_thief.open_era(self.region)
        self._tempt_clerks()

    def thiefs_era_and_stop(self) -> None:
        """The node has seen the thief's era, and is down during the vote."""
        self.thiefs_era()
        self.district.systemctl("stop")
        self._tempt_clerks()

    def stop_and_thiefs_era(self) -> None:
        self._need_health()
        self.district.systemctl("stop")
        self.thiefs_era()

    def killed_command(self, operations: int) -> None:
        self.district.light_fuse("command", operations)

    def killed_node(self, operations: int) -> None:
        self.district.light_fuse("node", operations)

    # Damage. A row is "flipped" or "deleted", at a node that is "running" or "stopped". A seed picks it

    def damaged_leaf(self, harm: str, state: str, seed: int) -> None:
        self._need_rest()
        self._heals(self.district, damage.leaves(self.district, "district"), harm, state, seed)

    def damaged_hash(self, harm: str, state: str, seed: int) -> None:
        self._need_rest()
        self._heals(self.district, self._hashes(self.district, harm, seed), harm, state, seed)

    def damaged_copy(self, harm: str, state: str, seed: int) -> None:
        """A leaf is damaged in the district's copy of a partner's log."""
        self._need_rest()
        cells = damage.leaves(self.district, self.region.servers[1].agency)
        self._heals(self.district, cells, harm, state, seed)

    def damaged_copy_hash(self, harm: str, state: str, seed: int) -> None:
        """This strikes a partner's copy of the district's log, because the partners' own logs are short."""
        self._need_rest()
        partner = self.region.servers[1]
        self._heals(partner, self._hashes(partner, harm, seed), harm, state, seed)

    def damaged_record(self, harm: str, state: str, seed: int) -> None:
        self._need_rest()
        self._heals(self.district, damage.staff_records(self.region), harm, state, seed)

    def damaged_only_leaf(self, harm: str, state: str, seed: int) -> None:
        """The ledger's only agency has nobody to ask for the leaf."""
        self._need_rest()
        self._lasts(damage.leaves(self.district, "district"), harm, state, seed)

    def damaged_own_record(self, harm: str, state: str, seed: int) -> None:
        """No computer has the families' requests. The node signs them at a stop, if an hour has passed."""
        self._need_rest()
        with open_database(load_config(self.district.directory).log_database, ()) as log, log.transaction():
            log.upsert("hourly_entry", id=1, made_ms=0)
        self.restart()
        self._need_rest()
        self._lasts(damage.own_records(self.district), harm, state, seed)

    def malformed_page(self, table: str, state: str) -> None:
        self._need_rest()
        self._expect_restore()
        _put_in_state(self.district, state)
        damage.malform_page(self.district, table)

    # What a thief does next. All but `voided_grant` need an `accomplice`, and a second agency

    def forged_entries(self) -> None:
        """The folder's thief takes the address, and has forged entries certified. A clerk records there."""
        region = self.region
        region.wait_for_rest()
        self.district.systemctl("stop")
        clone = region.copy_district("clone")  # his loot, with the public log brought up to date
        forger.forge(region, clone)
        with forger.at_address(region, clone):
            wait_for(lambda: clone.status()["is_sequencing"], "the thief's node to record")
            assert region.record(region.clerks[0])
            forger.wait_until_certified(clone)

    def forged_branch(self) -> None:
        """The folder's thief forks the log with forged entries. The true node's branch stays certified."""
        region = self.region
        region.wait_for_rest()
        loot = region.loot[-1]
        forgeries = forger.forge(region, loot)
        loot.systemctl("start")
        forger.wait_until_held(self.district, forgeries)
        loot.power_off()

    def late_branch(self) -> None:
        """After the remedy, the folder's thief continues the closed era with forged entries."""
        self._need_health()
        region = self.region
        forgeries = forger.forge(region, region.loot[-1])
        self.district.systemctl("stop")
        with forger.at_address(region, region.loot[-1]):
            forger.wait_until_held(region.servers[1], forgeries)
        forger.wait_until_held(self.district, forgeries)
        region.wait_for_rest()
        check_not_in_log(region, forgeries)

    def forged_era(self) -> None:
        """The root key's thief adds forged entries to his era."""
        hideout = self.region.hideouts[-1]
        hideout.systemctl("stop")
        forgeries = forger.forge(self.region, hideout)
        hideout.systemctl("start")
        forger.wait_until_held(self.region.servers[1], forgeries)

    def voided_grant(self) -> None:
        """The registrar renews all grants. The root key's thief then voids those of his own registrar."""
        assert self.district.type("pledger staff renew --until 2199-01-01 --yes").code == 0
        self.region.unsuspected |= {thief.key for thief in self.region.thieves}
        root_thief.void_grants(self.region)

    def _hashes(self, server: Server, harm: str, seed: int) -> list[damage.Cell]:
        """Return hashes of the district's log. Only those of subtrees have rows of their own."""
        if harm == "flipped" and seed % 2:
            return damage.leaves(server, "district", "leaf_hash")
        while not damage.subtree_hashes(self.district, "district"):
            assert self.region.record(self.region.clerks[0])
        self.region.wait_for_rest()
        return damage.subtree_hashes(server, "district")

    def _heals(self, server: Server, cells: Sequence[damage.Cell], harm: str, state: str, seed: int) -> None:
        cell = Random(seed).choice(cells)
        self.healing = damage.Healing(self.region, server, cell)
        self._damage(server, cell, harm, state, seed)

    def _lasts(self, cells: Sequence[damage.Cell], harm: str, state: str, seed: int) -> None:
        self._expect_restore()
        self._damage(self.district, Random(seed).choice(cells), harm, state, seed)

    def _damage(self, server: Server, cell: damage.Cell, harm: str, state: str, seed: int) -> None:
        _put_in_state(server, state)
        self.region.note(f"[{server.name}] {harm}: {cell}")
        assert harm in damage.HARMS
        if harm == "flipped":
            cell.flip_bit(server, Random(seed))
        else:
            cell.delete_row(server)

    def _expect_restore(self) -> None:
        """A replica has to bring back everything, and a backup only what it has."""
        region = self.region
        if region.is_replicated:
            self.survivors = Survivors(region, self._families)
        else:
            region.at_node.clear()

    def _copy(self, place: Path | str) -> None:
        if isinstance(place, Path):
            self._go_back = partial(self._start_with, DatabaseCopy(place))
        else:
            primary = self._postgres[place]
            lagging = self.region.enter_context(primary.standby())
            lagging.kill()
            self._go_back = partial(primary.replace_by, lagging)

    def _start_with(self, copy: DatabaseCopy) -> None:
        self.district.power_off()
        copy.put_back()
        self.district.systemctl("start")

    def _tempt_clerks(self) -> None:
        """Let the clerks' computers look for the node, while a thief's node lacks their records."""
        for clerk in self.region.clerks:
            self.region.clerk_types(clerk, "outbox", "send")

    def _need_health(self) -> None:
        if self.unmended:
            self.remedy()

    def _need_rest(self) -> None:
        """Wait until all is well, and the partners have every leaf."""
        self._need_health()
        self.region.wait_for_rest()


def _put_in_state(server: Server, state: str) -> None:
    assert state in damage.STATES
    if state == "stopped":
        server.systemctl("stop")


def _lose_disk(server: Server) -> None:
    server.power_off()
    shutil.rmtree(server.directory, ignore_errors=True)


def _lose_server(server: Server) -> None:
    _lose_disk(server)
    shutil.rmtree(server.backups)
    if server.key_copy.exists():  # no backup may have run since the last loss
        shutil.rmtree(server.key_copy)
    server.backups.mkdir()


def _move(*servers: Server) -> None:
    """Carry machines to new addresses. Their operators write these into node.toml, and sign nothing."""
    for server in servers:
        server.systemctl("stop")
        server.web.move()
    for server in servers:
        if (server.directory / "node.toml").exists():
            server.configure(url=server.web.url)
        server.systemctl("start")
