"""Asks the other agencies for this agency's replicas, and unpacks the chosen one for an operator."""

from collections import deque
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from tempfile import TemporaryFile

from ledger.crypto import Signer
from ledger.errors import LaterVersion, Malformed, MissingData, VerificationError, WrongPassphrase
from ledger.governance.public_records import Card
from ledger.origin import Origin
from ledger.sentence import Sentence
from node.admin.folder.keys import RootKey
from node.admin.repair.offers import Offer, Offers, SealedReplica, find_offers
from node.admin.repair.plan import NeedsStop, Operator
from node.admin.repair.unpacking import check_passphrase, check_unpacked, store_last_decision, unpack
from node.directory.config import Config
from node.directory.rosters import load_rosters
from node.directory.running import running_process
from node.own_log.keyring import Keyring
from node.partners.segments import Batch, open_batches, partners_of
from node.service.file_inventory import NODE_KEY_FILE, files_in, is_damaged
from node.store.database import Damaged
from pledger.base.files import disk_errors
from pledger.base.keyfile import read_key_file
from pledger.errors import Usage

_LACKS_KEY = Sentence(
    "this folder lacks the node's present key, so a partner answers only the root key, while the node is off"
)


@dataclass(frozen=True, slots=True, kw_only=True)
class UnpackedReplica:
    """A replica whose files and rows have all been checked."""

    records: int
    settings: dict[str, bytes]
    confirming_roster: int
    """As in the last batch."""


@contextmanager
def asked_offers(
    config: Config, own: Config | None, operator: Operator, *, by_root: bool = False, is_lenient: bool = False
) -> Iterator[Offers]:
    """Ask all other agencies for their replicas. ``own`` are the settings of the node's folder, if any.

    A partner answers the node's key at any time, and the root key only while the node is off. ``by_root``
    prefers the root key, because the folder's key file may be unusable. If neither key will do, raise
    `NeedsStop`; with ``is_lenient`` those partners count as silent.
    """

    def usable_root() -> RootKey | None:
        return None if own and running_process(own.data) else operator.root_key()

    if not (by_root and usable_root()):
        keyring = _keyring(own, operator.passphrase)
        unknown = list[Card | None]()

        def signer_under(card: Card | None) -> Signer:
            if card is None or not keyring.holds("node", card.node_key):
                unknown.append(card)
                raise Usage(_LACKS_KEY)
            return keyring.signer("node", card.node_key)

        with find_offers(config, signer_under) as offers:
            if not unknown or ((is_lenient or not any(unknown)) and not usable_root()):
                yield offers
                return
    if (root := usable_root()) is None:
        raise NeedsStop(_LACKS_KEY)
    with find_offers(config, lambda _: root.signer) as offers:
        yield offers


def _keyring(own: Config | None, passphrase: Callable[[], str]) -> Keyring:
    files = files_in(own.directory) if own else {}
    has_keys = NODE_KEY_FILE in files and not is_damaged(NODE_KEY_FILE, files)
    return Keyring(read_key_file(files[NODE_KEY_FILE], passphrase()) if has_keys else {})


def partners_without(config: Config, offers: Offers, replicas: Sequence[Offer]) -> list[str]:
    """Return the agency's present partners that have answered, and show none of these replicas."""
    holders = {copy.source.agency for offer in replicas for copy in offer.copies}
    partners = partners_of(config.agency, load_rosters(config)[0][-1].agencies)
    return [name for name in partners if name in offers.answered - holders]


def choose_replica(config: Config, offers: Offers, number: int, operator: Operator) -> Offer:
    """Show all replicas, and return the one with this number; raise with the way out if there is none."""
    operator.see_replicas(offers, partners_without(config, offers, offers.replicas))
    if number <= len(offers.replicas):
        return offers.replicas[number - 1]
    operator.see_faults(offers)
    if offers.replicas:
        raise Usage("there is no replica {number}: choose one from the list above", number)
    if offers.has_earlier_root:
        raise MissingData(
            "the replicas are sealed to the agency's earlier root key, and cannot be used: restore a backup, "
            "or else restore with --new-keys"
        )
    if offers.silent:
        raise MissingData(
            "no agency has given a replica, and nothing was changed. These may have one: {agencies}",
            ", ".join(offers.silent),
        ).with_advice("restore.silent")
    raise MissingData(
        "no agency has a replica of this node: restore a backup. If there is none, restore with --new-keys, "
        "which gives up the node's keys, and all that staff cannot send again"
    )


@contextmanager
def downloaded(offers: Offers, offer: Offer, place: Path, operator: Operator) -> Iterator[SealedReplica]:
    """Download a replica into a nameless file in the folder ``place``.

    With the root key, first raise `WrongPassphrase` if the replica's last segments can tell.
    """
    if root := operator.root_key():
        check_passphrase(open_batches(offers.last_bodies(offer), root.signer), operator.passphrase(), place)
    with disk_errors(place), TemporaryFile(dir=place) as scratch:
        try:
            with operator.step("downloading") as progress:
                download = offers.download(offer, scratch, progress)
        finally:
            operator.see_faults(offers)
        yield download


def unpack_replica(
    download: SealedReplica, stage: Config, root: RootKey, operator: Operator
) -> UnpackedReplica:
    """Unpack and check a replica in the folders of ``stage``."""
    last = deque[Batch](maxlen=1)

    def noted(batch: Batch) -> Batch:
        last.append(batch)
        return batch

    try:
        with operator.step("unpacking") as progress:
            batches = map(noted, open_batches(download.bodies(progress), root.signer))
            settings = unpack(batches, Origin(stage.ledger, stage.agency), stage.directory, stage.data)
            records = check_unpacked(stage.directory, stage.data, operator.passphrase(), progress)
            store_last_decision(stage.data, download.last.decisions, download.imprint.stamp_id)
    except WrongPassphrase, LaterVersion:
        raise
    except (Damaged, Malformed, VerificationError) as error:
        raise VerificationError(
            "this replica cannot be restored, and nothing was changed ({problem}): choose an older replica "
            "with --replica, or restore a backup",
            error,
        ) from error
    return UnpackedReplica(records=records, settings=settings, confirming_roster=last[0].confirming_roster)


def in_scratch(config: Config, folder: Path) -> Config:
    """Return the settings for a replica that is unpacked in a scratch folder, only to be read."""
    return replace(config, directory=folder, data=folder, log_store="", key_store="", witnesses=None)
