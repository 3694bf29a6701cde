"""Finds the secret key that belongs to the agency's present card. Only the log decides which card that is.

A key file names each secret after its use, such as ``witness``. After a change of keys the file also has
``witness.3``, with the number of the card that introduces the key. A new secret is in the file before the new
card is signed, and an old secret stays in the file after that. So a node has the right secret, whether the
log ends before or after the new card. Sealing and system secrets stay for ever, because data that was sealed
to them must still be decrypted.
"""

from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress

from ledger.crypto import SigningKey
from ledger.errors import Conflict, LedgerError
from ledger.governance.public_records import Card
from node.own_log.sequencer import SequencerKeys
from pledger.base.keyfile import SEALING, public_key_of, use_of


class Keyring:
    """The secret keys of a node, by use and public key."""

    def __init__(
        self, secrets: Mapping[str, bytes], read_again: Callable[[], Mapping[str, bytes]] = dict
    ) -> None:
        """Index ``secrets``, the named secrets of a key file, by use and public key.

        ``read_again`` unlocks the file anew, for a card with keys that a command has added to it.
        """
        self._read_again = read_again
        self._read_for: Card | None = None
        self._seeds: dict[tuple[str, bytes], bytes] = {}
        self._first = secrets
        self.add(secrets)

    def add(self, secrets: Mapping[str, bytes]) -> None:
        """Add the secrets of a reloaded key file, after a command has written the keys of a new era to it."""
        added = {(use_of(name), public_key_of(name, seed)): seed for name, seed in secrets.items()}
        self._seeds = self._seeds | added  # replaced, because two threads read it

    def holds(self, use: str, public_key: bytes) -> bool:
        """Return whether the node has the secret of a public key."""
        return (use, public_key) in self._seeds

    def signer(self, use: str, public_key: bytes) -> SigningKey:
        """Return the signing key for a public key; raise `Conflict` if the secret is missing."""
        self._check_held(use, public_key)
        return SigningKey(self._seeds[use, public_key])

    def signer_under(self, card: Card | None, use: str) -> SigningKey:
        """Return the signing key that the agency's card names for ``use``, e.g. "witness".

        Without a card, return the first key for this use.
        """
        if card is None:
            return SigningKey(self._first[use])
        return self.signer(use, dict(needed_keys(card))[use])

    def sealing_seeds(self, newest: bytes) -> tuple[bytes, ...]:
        """Return the secrets that decrypt messages to this node, the secret of the key ``newest`` first."""
        seeds = [(public, seed) for (use, public), seed in self._seeds.items() if use == SEALING]
        return tuple(seed for _, seed in sorted(seeds, key=lambda pair: pair[0] != newest))

    def missing_keys(self, card: Card) -> list[str]:
        """Return the uses (e.g. "log") of the card's keys for which this node has no secret."""
        return [use for use, public in needed_keys(card) if not self.holds(use, public)]

    def check_in_force(self, card: Card) -> None:
        """Raise `Conflict` if the node lacks the secret of a public key on the agency's current card."""
        for use, public_key in needed_keys(card):
            self._check_held(use, public_key)

    def _check_held(self, use: str, public_key: bytes) -> None:
        if not self.holds(use, public_key):
            raise Conflict(
                "the node has not loaded the {use} key {public_key}… that the agency's card lists: restart "
                "the node. If this error remains, its operator should run the doctor",
                use=use,
                public_key=public_key.hex()[:16],
            )

    def check_card(self, card: Card) -> None:
        """Raise `Conflict` if the node lacks the secret of a public key on a new card of the agency.

        After this card the node could write nothing. Only a card that the root key has signed comes here.
        """
        if self.missing_keys(card) and card != self._read_for:
            self._read_for = card  # once, because unlocking costs time and memory
            with suppress(
                LedgerError
            ):  # the file may have a new passphrase: the refusal below says what to do
                self.add(self._read_again())
        if missing := self.missing_keys(card):
            raise Conflict(
                "card {number} lists a new {lacking} key that this node has not loaded: restart the node so "
                "that it reads its key file, then send the card again",
                number=card.number,
                lacking=", ".join(missing),
            )


def needed_keys(card: Card) -> Iterable[tuple[str, bytes]]:
    """List the card's (use, public key) pairs for which the node must have the secret."""
    return (
        ("log", card.log_key),
        ("witness", card.witness_key),
        ("node", card.node_key),
        ("system", card.system_keys[0]),
        (SEALING, card.sealing_key),
    )


def signing_keys(keyring: Keyring, card: Card | None, new: SigningKey) -> SequencerKeys:
    """Return the keys with which the sequencer signs and decrypts.

    ``card`` is the present card. Without a card, ``new`` is the log key, because the log's first entry will
    name it. Raise `Conflict` if a secret of the card is missing.
    """
    log = new
    if card is not None:
        keyring.check_in_force(card)
        log = keyring.signer("log", card.log_key)
    return SequencerKeys(log=log, sealing_seeds=keyring.sealing_seeds, check_card=keyring.check_card)
