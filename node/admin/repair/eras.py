"""Plans, signs and installs a new era of the agency's log. This repairs a damaged log.

A plan says which entries the new era keeps, moves and rejects. The root key signs the era's opening, on any
machine. A running node finds the installed opening within a second.

After a theft the new era replaces all keys on the card, and the old keys are banned. No later era has a
banned key, even if it continues an old backup.

The first era of a new root key takes over only what this folder or a person confirms.
"""

import datetime
import os
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import takewhile
from pathlib import Path
from typing import Any

from ledger.crypto import SEED_BYTES
from ledger.days import SECONDS_IN_HOUR
from ledger.errors import MissingData
from ledger.forks.new_root import ConfirmedKeys, Inheritance, is_root_new, registrars_of
from ledger.forks.reasons import KEY_STOLEN
from ledger.governance.authorization import Authority, PlacedCard
from ledger.governance.public_records import KEYS_MAX, Card, Reconcile, Revoke, card_in, parse_governance
from ledger.log.chain import ChainState
from ledger.origin import Head, Origin, Place, parse_origin
from node.admin.folder.file_checks import CARD_SECRETS
from node.admin.folder.keys import (
    REGISTRAR,
    ROTATED,
    RootKey,
    Rotation,
    apply_rotation,
    lacking_uses,
    plan_rotation,
    stored_keys,
)
from node.admin.reach.clone_check import CopyCheck
from node.admin.repair.limits import check_room_for_era
from node.admin.staff.lone_rights import keep_rights
from node.directory.banned_keys import BANNED_DIRECTORY, ban_keys, is_banned
from node.directory.config import Config
from node.directory.kept_rights import forgotten_revocations
from node.directory.opening_file import SignedRepair, load_opening, save_era_opening
from node.directory.own_cards import is_own_card
from node.own_log.keyring import needed_keys
from node.reconcile import new_era
from node.service.agency_files import AgencyFiles, has_new_root_key
from node.service.file_inventory import NODE_KEY_FILE, REGISTRAR_KEY_FILE
from node.witness.cosignature_history import CosignatureHistory
from pledger.base.files import is_present
from pledger.base.keyfile import SEALING, public_key_of, read_public_keys, use_of
from pledger.errors import Usage

FORK = "fork"
_NEED_NEW_WITNESS_KEY = (FORK, "restored")
"""Repair reasons that require a new witness key. Another copy of the node may have cosigned checkpoints that
this database does not know, so signing with the same key could contradict them."""


@dataclass(frozen=True, slots=True, kw_only=True)
class EraDecision:
    """The operator's decisions about a new era."""

    reason_code: str
    rotate: Sequence[str]
    """Uses of the keys to replace together with the log key."""
    revoke: Sequence[bytes]
    """Staff keys to revoke."""
    registrars: Sequence[bytes] = ()
    """For a new root key: the registrars that a person has confirmed."""
    drops_other_registrars: bool = False
    """Whether a person has said that no other registrar in doubt is the agency's."""


@dataclass(frozen=True, slots=True, kw_only=True)
class EraPlan:
    """A planned era, and the new keys that its opening names."""

    era: new_era.PlannedEra
    rotation: Rotation
    directory: Path
    stolen: Sequence[bytes]
    """The keys to ban."""


def preview_era(config: Config, decision: EraDecision, now: datetime.datetime) -> new_era.PlannedEra:
    """Return the kept, moved and rejected entries of a new era. Needs no key file, and changes nothing.

    The result is only for display, because its keys are throwaway placeholders. Raises as `plan_era` does.
    """
    with AgencyFiles(config) as files:
        return _preview(files.history, _find_start(files.history, config, decision, now), now)


def registrars_in_doubt(config: Config, decision: EraDecision, now: datetime.datetime) -> Mapping[bytes, int]:
    """Return the registrars that a new root key would drop, with the number of grants that would end."""
    with AgencyFiles(config) as files:
        return _find_start(files.history, config, decision, now).in_doubt


def plan_era(config: Config, decision: EraDecision, now: datetime.datetime) -> EraPlan:
    """Plan a new era of the agency's log, with new keys. Changes nothing.

    Raises `MissingData` if the node has nothing of its log, and `Usage` if the node's key file is missing,
    or if grants depend on a registrar about whom nobody has decided.
    """
    with AgencyFiles(config) as files:
        history = files.history
        start = _find_start(history, config, decision, now)
        path = config.directory / NODE_KEY_FILE
        if not is_present(path):
            raise Usage(
                "{path} is missing: restore it from your separate copy of the keys, even an old copy. A "
                "repair can replace the log key, but no record can be decrypted without the master key in "
                "this file",
                path,
            )
        number = new_era.next_number(history.logs, start.origin)
        stolen = _newly_stolen(config.directory, start.card) if start.reason_code == KEY_STOLEN else []
        in_force = None if start.confirmed else start.card  # a thief's card must not retire our secrets
        rotation = plan_rotation(config, in_force, start.rotate, number, stolen)
        era = _plan_repair(history, start, rotation.public, now)
        if not decision.drops_other_registrars:
            _check_no_grant_in_doubt(start.in_doubt, era)
        return EraPlan(era=era, rotation=rotation, directory=config.directory, stolen=stolen)


def _check_no_grant_in_doubt(in_doubt: Mapping[bytes, int], era: new_era.PlannedEra) -> None:
    """Raise `Usage` if dropping the registrars in doubt would end a kept grant, or reject a later one."""
    rejected = {entry.leaf.header.author for entry in era.plan.lists.rejected}
    if undecided := [key for key, grants in in_doubt.items() if grants or key in rejected]:
        raise Usage(
            "these registrar keys have granted rights, but may be a thief's: {keys}. Run pledger repair "
            "with --registrar KEY for each key that is yours. Add --drop-other-registrars to end the "
            "grants of all others for good",
            ", ".join(key.hex() for key in undecided),
        )


def apply_era(plan: EraPlan, passphrase: str | None) -> bytes:
    """Ban stolen keys, store new keys as `apply_rotation` does, and return the draft for `sign_opening`."""
    if plan.stolen:
        ban_keys(plan.directory, plan.stolen)
    apply_rotation(plan.rotation, passphrase)
    return new_era.format_draft(plan.era)


def sign_opening(draft: bytes, root: RootKey) -> SignedRepair:
    """Sign the drafted opening of an era with the root key. Needs no file and no network.

    The caller shows the draft first. If it comes from a file, a person has to confirm its registrar keys.
    """
    return SignedRepair(
        new_era.sign_draft(draft, root.signer), new_era.sign_further_revokes(draft, root.signer)
    )


def install_opening(config: Config, signed: SignedRepair, *, copies: CopyCheck) -> Origin:
    """Store the signed first entry of a new era where the node reads it; return the name of the era.

    Raises `Usage` if the entry is for another node, is outdated, or names keys that this node lacks. Raises
    the errors of ``copies`` while another copy of the node may be running.
    """
    card, reconcile = opening_parts(signed.opening.bodies)
    origin = parse_origin(card.origin)
    if (origin.ledger, origin.agency) != (config.ledger, config.agency):
        raise Usage(
            "this file contains the first entry of the log {origin}, but {directory} belongs to "
            "{ledger}/{agency}",
            origin=origin,
            directory=config.directory,
            ledger=config.ledger,
            agency=config.agency,
        )
    with AgencyFiles(config) as files:
        check_room_for_era(files.rosters, origin)
        newest = files.history.logs.fork_choice(config.agency).last_era
    if origin.era <= newest:
        raise Usage(
            "this node already has era {newest} of {agency}, so the opening entry for era {era} is out of "
            "date, or was posted before. For the next step, type: pledger node doctor",
            newest=newest,
            agency=config.agency,
            era=origin.era,
        )
    path = config.directory / NODE_KEY_FILE
    if missing := lacking_uses(read_public_keys(path).keys, card):
        raise Usage(
            "{path} lacks the {lacking} key for the new era: copy in the key file that `pledger repair "
            "-o` updated, or plan the repair again",
            path=path,
            lacking=", ".join(missing),
        )
    if _has_banned_key(config.directory, card):
        raise Usage("this opening entry would keep a stolen key in force: plan and sign the repair again")
    revoked = [record.key for record in map(parse_governance, signed.bodies) if isinstance(record, Revoke)]
    if has_new_root_key(config) and _admitted_by_root(config, card, reconcile.kept) - set(revoked):
        raise Usage("this repair lacks revocations that its plan had: plan and sign the repair again")
    copies.check(config, *card.urls)  # the other branch may have a newer address
    if reconcile.reason_code == KEY_STOLEN:
        ban_keys(config.directory, revoked)
    if revoked:
        bodies = tuple(body for body in signed.bodies if isinstance(parse_governance(body), Revoke))
        keep_rights(config, origin.era, bodies)
    save_era_opening(config.directory, signed.opening, signed.revocations, ignores_copy=copies.is_ignored)
    return origin


def _admitted_by_root(config: Config, card: Card, kept: Head) -> set[bytes]:
    """Return the staff keys that a new root key has to revoke, whichever registrars are confirmed."""
    with AgencyFiles(config) as files:
        authority = files.history.logs.open_era(parse_origin(card.origin), kept).authority
    everybody = ConfirmedKeys(urls=(), named_registrars=registrars_of(authority))
    return {revoke.key for revoke in Inheritance(authority, everybody).revokes(card)}


def opening_parts(bodies: Sequence[bytes]) -> tuple[Card, Reconcile]:
    """Return the card and the `Reconcile` record in the first entry of a repaired log; else raise `Usage`."""
    records = [parse_governance(body) for body in bodies]
    reconcile = next((record for record in records if isinstance(record, Reconcile)), None)
    if reconcile is None:
        raise Usage("this entry cannot start a new era: it does not state which entries the repair keeps")
    return card_in(bodies), reconcile


@dataclass(frozen=True, slots=True, kw_only=True)
class _RepairStart:
    """The era to repair, its card, and the complete decision about the repair."""

    origin: Origin
    card: Card
    reason_code: str
    rotate: Sequence[str]
    revokes: Sequence[Revoke]
    confirmed: ConfirmedKeys | None = None
    in_doubt: Mapping[bytes, int] = field(default_factory=dict)
    repeated: Mapping[str, Any] = field(default_factory=dict)
    """The fields by which the new card repeats what a vote has cut off."""


def _find_start(
    history: CosignatureHistory, config: Config, decision: EraDecision, now: datetime.datetime
) -> _RepairStart:
    newest = history.logs.last_era(config.agency)
    if newest is None and len(history.rosters()[-1].agencies) == 1:
        raise MissingData(
            "the log of {agency} is missing, and no other agency has a copy: run pledger node "
            "doctor. If an interrupted restore has left the databases in a folder "
            "NAME.lost-TIME, move them back beside that folder instead, and type the command again",
            config.agency,
        )
    if newest is None:
        raise MissingData(
            "the log of {agency} is missing: start the node first (pledger node run), so that it downloads "
            "the log from the other agencies",
            config.agency,
        )
    reason = decision.reason_code
    inherited = _inherited(history, newest, reason, now)
    before = (inherited and inherited.card) or history.logs.state(newest).authority.card
    if before is None:
        raise MissingData(
            "the stored copy of {own} contains no card: start the node first, so that it downloads its log "
            "from the other agencies",
            newest,
        )
    key_file = config.directory / NODE_KEY_FILE
    lacking = lacking_uses(stored_keys(key_file), before.card) if is_present(key_file) else []
    rotate = ["log", *decision.rotate, *lacking, *(["witness"] if reason in _NEED_NEW_WITNESS_KEY else [])]
    revokes = _revocations(config.directory, history.logs.state(newest), decision.revoke)
    start = _RepairStart(origin=newest, card=before.card, reason_code=reason, rotate=rotate, revokes=revokes)
    if inherited:
        start = _repeat_cut_cards(start, config.directory, history.logs.cards(config.agency), inherited)
        start = _for_new_root(start, inherited, _confirmed(config, inherited, decision.registrars))
    elif decision.registrars or decision.drops_other_registrars:
        raise Usage(
            "--registrar and --drop-other-registrars are only for the first repair with a new root key"
        )
    # Key files that lack all keys of the owner's card are from before a theft, and so is the registrar's.
    is_outdated = set(lacking) == CARD_SECRETS and not inherited
    if reason == KEY_STOLEN or is_outdated or _would_keep_banned_key(history, config.directory, start, now):
        return replace(start, rotate=["log", *ROTATED])
    return start


def _revocations(directory: Path, state: ChainState, named: Sequence[bytes]) -> list[Revoke]:
    """Return the revocations of the ``named`` keys, and those that a lone agency's log has lost."""
    forgotten = forgotten_revocations(directory, state.authority, Place(state.origin.era, state.size))
    revokes = [*(Revoke(key=key, suspect_from=None) for key in named), *forgotten]
    return list({revoke.key: revoke for revoke in revokes}.values())


def _inherited(
    history: CosignatureHistory, own: Origin, reason: str, now: datetime.datetime
) -> Authority | None:
    """Return the rights that a repair would take over from a replaced root key, if there is one."""
    limits = history.logs.limits(own.agency)
    if limits.end is None:
        return None
    kept = new_era.choose_start(history, own, _hour_of(now), reason).authority
    *_, root_key = limits.member.root_keys.values()
    return kept if is_root_new(kept, root_key) else None


def _confirmed(config: Config, kept: Authority, named: Sequence[bytes]) -> ConfirmedKeys:
    """Collect what the folder knows to be the agency's. Raise `Usage` for an unknown ``named`` key."""
    registrars = registrars_of(kept)
    if unknown := set(named) - registrars:
        raise Usage(
            "--registrar {key}: no card in the kept part of the log has this registrar", min(unknown).hex()
        )
    directory = config.directory
    held = stored_keys(directory / NODE_KEY_FILE)
    return ConfirmedKeys(
        urls=(config.url,),
        log_keys={key for name, key in held.items() if use_of(name) == "log"},
        system_keys={key for name, key in held.items() if use_of(name) == "system"},
        own_registrars={
            *card_in(load_opening(directory).bodies).registrar_keys,
            *stored_keys(directory / REGISTRAR_KEY_FILE).values(),
            *(key for key in registrars if is_banned(directory, key)),  # replaced after an earlier theft
        },
        named_registrars=named,
    )


def _repeat_cut_cards(
    start: _RepairStart, directory: Path, stored: Sequence[PlacedCard], kept: Authority
) -> _RepairStart:
    """Repeat the owner's cards that a vote has cut off, or the keys that they replaced would come back."""
    own = (placed for placed in reversed(stored) if is_own_card(directory, placed.card))
    cut_off = [placed.card for placed in takewhile(lambda placed: placed not in kept.cards, own)]
    if not cut_off or kept.card is None:
        return start
    newest = cut_off[0]
    before = set(start.card.registrar_keys)
    held = stored_keys(directory / REGISTRAR_KEY_FILE).values()
    usable = before | {key for key in held if not kept.knows(key)}
    registrars = tuple(key for key in newest.registrar_keys if key in usable)
    removed = before - set(registrars)
    void_from = {key: since for card in cut_off for key, since in card.void_from.items() if key in removed}
    replaced = [use for use, _ in set(needed_keys(start.card)) - set(needed_keys(newest))]
    repeated = {"registrar_keys": registrars, "void_from": void_from}
    return replace(start, rotate=[*start.rotate, *replaced], repeated=repeated)


def _for_new_root(start: _RepairStart, kept: Authority, confirmed: ConfirmedKeys) -> _RepairStart:
    inheritance = Inheritance(kept, confirmed)
    registrars = start.repeated.get("registrar_keys", start.card.registrar_keys)
    has_registrar = bool(set(registrars) - set(inheritance.dropped_registrars()))
    return replace(
        start,
        rotate=start.rotate if has_registrar else [*start.rotate, REGISTRAR],
        confirmed=confirmed,
        in_doubt=inheritance.registrars_in_doubt(),
    )


def _would_keep_banned_key(
    history: CosignatureHistory, directory: Path, start: _RepairStart, now: datetime.datetime
) -> bool:
    """Try the repair out, because the history that it keeps may have an older card than the node's own."""
    if not is_present(directory / BANNED_DIRECTORY):
        return False
    return _has_banned_key(directory, card_in(_preview(history, start, now).plan.bodies))


def _has_banned_key(directory: Path, card: Card) -> bool:
    in_force = [*(key for _, key in needed_keys(card)), *card.registrar_keys]
    return any(is_banned(directory, key) for key in in_force)


def _newly_stolen(directory: Path, card: Card) -> list[bytes]:
    """Return the node's keys on a card, and all keys in the key files, also those of an unused draft.

    The log key comes last. Once it is banned, further keys in the files were made for this very repair.
    A sealing key counts only from the files: a thief's card can name any key there, even a registrar's.
    """
    if is_banned(directory, card.log_key):
        return []
    keys = {key for use, key in needed_keys(card) if use != SEALING}
    for file in (NODE_KEY_FILE, REGISTRAR_KEY_FILE):
        keys.update(stored_keys(directory / file).values())
    return [*sorted(keys - {card.log_key}), card.log_key]


def _preview(history: CosignatureHistory, start: _RepairStart, now: datetime.datetime) -> new_era.PlannedEra:
    placeholders = {use: public_key_of(use, os.urandom(SEED_BYTES)) for use in start.rotate}
    return _plan_repair(history, start, placeholders, now)


def _plan_repair(
    history: CosignatureHistory, start: _RepairStart, made: Mapping[str, bytes], now: datetime.datetime
) -> new_era.PlannedEra:
    changes = new_era.EraChanges(
        log_key=made["log"],
        reason_code=start.reason_code,
        card={**start.repeated, **_card_changes(start.card, made)},
        revokes=tuple(start.revokes),
        confirmed=start.confirmed,
    )
    era = new_era.plan(history, start.origin, _hour_of(now), changes)
    check_room_for_era(history.rosters(), era.origin)
    return era


def _hour_of(now: datetime.datetime) -> int:
    return int(now.timestamp()) // SECONDS_IN_HOUR


def _card_changes(card: Card, made: Mapping[str, bytes]) -> dict[str, Any]:
    """Return the card fields that change because of the new keys in ``made``, except the log key."""
    changed: dict[str, Any] = {}
    for use in ("witness", "node", SEALING):
        if use in made:
            changed[f"{use}_key"] = made[use]
    if "system" in made:
        changed["system_keys"] = (made["system"], *card.system_keys)[:KEYS_MAX]
    if "registrar" in made:
        changed["registrar_keys"] = (made["registrar"],)
    return changed
