"""Deals with confirmed decisions that a partner has brought back too late (`node.partners.late_replicas`).

The replica is opened in a scratch folder, and compared with the node's databases. The node then tells each
school whose families' requests and links differ. It may keep running.
"""

import os
from collections.abc import Iterator, Set
from contextlib import closing

from ledger.days import day_number
from ledger.log.leaf import parse_leaf
from ledger.records.record import Record, parse_record
from node.admin.folder.keys import RootKey, check_root_key
from node.admin.folder.scratch import scratch_folder
from node.admin.repair.offers import Offer, Offers
from node.admin.repair.plan import LostDecisions, Operator, Wishes
from node.admin.repair.recovery import check_heard
from node.admin.repair.replicas import asked_offers, downloaded, in_scratch, unpack_replica
from node.directory.config import Config
from node.records.family.stored_links import link_table
from node.records.store.access_journal import ACCESS
from node.records.store.datakeys import KeyStore
from node.records.store.families_to_ask import lock_pupils, pupils_to_ask
from node.records.store.lost_keys import system_keys
from node.records.store.record_places import RecordPlaces
from node.records.store.sealed_table import SealedTable
from node.service.agency_files import AgencyFiles
from node.service.node import Node, open_node
from node.store.database import Database
from node.store.status_files import (
    TOLD_FILE,
    ToldNote,
    late_name,
    read_told_note,
    unsettled_replicas,
    write_note,
)
from pledger.errors import Usage


def settle_lost_decisions(config: Config, wishes: Wishes, operator: Operator) -> LostDecisions | None:
    """Find the families that have to be asked, and end the doctor's finding; None if there is no finding."""
    if not (unsettled := unsettled_replicas(config.data)):
        return None
    holders = {name.partition("/")[0]: time_s for name, time_s in sorted(unsettled.items())}
    if wishes.goal != "sign" and operator.root_key() is None:
        return LostDecisions(replicas=holders, families=None)
    with AgencyFiles(config) as files:
        log, keys_database = files.databases
        wrapping = files.wrapping_keys(operator.passphrase())
        keys = KeyStore(keys_database, wrapping, os.urandom, is_read_only=True)
        found = [
            {*_with_lost_requests(late, log, keys), *_with_lost_links(late, log, keys)}
            for late in _late_replicas(config, unsettled.keys(), wishes, operator)
        ]
        pupils = set[bytes]().union(*found)
        plan = LostDecisions(replicas=holders, families=len(pupils) if found else None)
        if wishes.goal == "sign":
            operator.approve(plan)
            today = day_number(operator.now().date())
            told = read_told_note(config.data)
            locked = lock_pupils(keys, pupils | pupils_to_ask(keys, told, today))
            note = ToldNote(settled=[*told.settled, *unsettled], day=today, pupils=locked)
            write_note(config.data / TOLD_FILE, note)
    return plan


def _late_replicas(config: Config, names: Set[str], wishes: Wishes, operator: Operator) -> Iterator[Node]:
    """Open each of the named replicas in turn, unless it is given up or has expired."""
    if wishes.ignores_replicas:
        return
    with asked_offers(config, config, operator) as offers:
        holders = {name.partition("/")[0] for name in names}
        check_heard({agency: why for agency, why in offers.silent.items() if agency in holders}, wishes)
        for offer in _late_offers(offers, names):
            root = _root_key(config, operator)
            with scratch_folder(config.data) as folder:
                stage = in_scratch(config, folder)
                with downloaded(offers, offer, folder, operator) as download:
                    unpack_replica(download, stage, root, operator)
                with closing(open_node(stage, operator.passphrase(), is_vouched=False)) as late:
                    yield late


def _late_offers(offers: Offers, names: Set[str]) -> list[Offer]:
    """Return each named copy as a replica of its own, because two copies of a generation may differ."""
    copies = ((offer, copy) for offer in offers.replicas for copy in offer.copies)
    late = (pair for pair in copies if late_name(pair[1].source.agency, pair[1].head.generation) in names)
    return list({copy.head: Offer(rank=offer.rank, copies=[copy]) for offer, copy in late}.values())


def _root_key(config: Config, operator: Operator) -> RootKey:
    if (root := operator.root_key()) is None:
        raise Usage("only the root key opens the replica with the lost decisions: add --root-key FILE")
    check_root_key(config, root)
    return root


def _with_lost_requests(late: Node, log: Database, keys: KeyStore) -> Iterator[bytes]:
    places = RecordPlaces(log, keys)
    waiting = {
        parse_record(*parts).hash for parts, _ in SealedTable(log, keys, "access_journal").find("TRUE")
    }
    for record in (*late.stores.journal.pending(), *_logged_only_there(late, places)):
        if record.kind != ACCESS and record.hash not in waiting and not places.of_record(record.hash):
            yield record.pseudonym


def _logged_only_there(late: Node, places: RecordPlaces) -> Iterator[Record]:
    """Yield the records of the replica's hourly entries, back to the last whose content the node has."""
    state = late.own.sequencer.state
    own_keys = system_keys(state)
    for index in reversed(range(state.size)):
        header = parse_leaf(late.stores.leaves.leaf(str(state.origin), index)).header
        if header.author in own_keys:
            if places.of_entry(header.entry_id) is not None:
                return
            yield from late.stores.bodies.records_of(header.entry_id) or ()


def _with_lost_links(late: Node, log: Database, keys: KeyStore) -> Iterator[bytes]:
    """Yield the pupils of the links that the node lacks, or that have ended only in the replica."""
    tables = link_table(log, keys), link_table(late.stores.database, late.stores.data_keys)
    for key, until in late.stores.database.rows("SELECT key, until FROM link"):
        own = log.row("SELECT until FROM link WHERE key = ?", (key,))
        if (until >= 0) if own is None else (until < 0 <= own[0]):
            yield from (pupil for table in tables for (pupil, _), _ in table.find("key = ?", key))
