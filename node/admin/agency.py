"""Creates an agency's directory: keys, configuration, and the public file for the roster."""

from __future__ import annotations

import json
import os
import re
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from unicodedata import normalize

from ledger.crypto import SEED_BYTES, SigningKey
from ledger.errors import Malformed
from ledger.governance.names import check_title
from ledger.json_reader import parse_json
from ledger.origin import check_name
from ledger.records.vocabulary import plain_digits
from node.admin.keys import ROOT_KEY_FILE, make_keys, same_passphrase_error
from node.directory.config import FILE_NAME, format_config, parse_config
from pledger.base import keyfile, system
from pledger.base.files import create_file, make_folder, read_file
from pledger.base.keyfile import ROOT, write_key_file
from pledger.errors import Usage

PUBLIC_FILE = "agency.json"
PUBLIC_BYTES_MAX = 10_000
"""Most bytes in an ``agency.json``. The file has five short fields."""


@dataclass(frozen=True, slots=True, kw_only=True)
class PublicFile:
    """The content of an ``agency.json``: what a roster needs to know of an agency. It has no secrets."""

    ledger: str
    agency: str
    title: str
    root_key: bytes


@dataclass(frozen=True, slots=True, kw_only=True)
class AgencyPlan:
    """The checked settings of a new agency."""

    directory: Path
    ledger: str
    agency: str
    title: str
    url: str
    config_text: str
    root_key_file: Path


@dataclass(frozen=True, slots=True, kw_only=True)
class NewAgency:
    """The public data of an agency that was just made."""

    public: PublicFile
    is_root_key_on_server: bool


def plan_agency(
    directory: Path,
    *,
    ledger: str,
    agency: str,
    title: str,
    url: str,
    listen: str | None,
    root_key_file: Path | None,
) -> AgencyPlan:
    """Check the settings of a new agency; raise `Usage` or `Malformed` if they are invalid. Changes nothing.

    By default the node listens at the host and port of ``url``, and the root key goes into ``directory``.
    """
    check_name(agency, "agency")
    check_name(ledger, "ledger")
    check_title(title)
    if (directory / FILE_NAME).exists():
        raise Usage("{directory} is an agency already: choose another --dir", directory)
    config = format_config(
        ledger=ledger, agency=agency, url=url, listen=listen or listen_address(url), peers={}
    )
    parse_config(config.encode(), directory, "these options")
    if root_key_file is not None and (root_key_file.exists() or not root_key_file.parent.is_dir()):
        raise Usage("{path} must be a new file in an existing folder: is the stick mounted?", root_key_file)
    return AgencyPlan(
        directory=directory,
        ledger=ledger,
        agency=agency,
        title=title,
        url=url,
        config_text=config,
        root_key_file=root_key_file or directory / ROOT_KEY_FILE,
    )


def apply_agency(plan: AgencyPlan, passphrase: str, root_passphrase: str) -> NewAgency:
    """Write the keys, the public file and the settings of a new agency.

    Raises `Usage` if the two passphrases are the same.
    """
    if normalize("NFC", passphrase) == normalize("NFC", root_passphrase):
        raise same_passphrase_error()
    directory, root = plan.directory, os.urandom(SEED_BYTES)
    make_folder(directory / "keys", mode=0o700)
    write_key_file(
        plan.root_key_file, plan.agency, {ROOT: root}, root_passphrase, os.urandom, cost=keyfile.OFFLINE
    )
    make_keys(directory, plan.agency, passphrase)
    public = PublicFile(
        ledger=plan.ledger, agency=plan.agency, title=plan.title, root_key=SigningKey(root).public_key
    )
    text = json.dumps(public_value(public, plan.url), indent=1)
    create_file(directory / PUBLIC_FILE, f"{text}\n".encode())
    create_file(directory / FILE_NAME, plan.config_text.encode())
    return NewAgency(
        public=public, is_root_key_on_server=system.is_on_one_disk(plan.root_key_file, directory)
    )


def public_value(public: PublicFile, url: str) -> dict[str, str]:
    """Return the JSON value of the ``agency.json`` of an agency whose node is at ``url``."""
    return {
        "ledger": public.ledger,
        "agency": public.agency,
        "title": public.title,
        "root_key": public.root_key.hex(),
        "url": url,
    }


def read_public_files(paths: Sequence[Path]) -> list[PublicFile]:
    """Read the ``agency.json`` of several agencies.

    Raises `Malformed` for an invalid file, and `Usage` if two files are of the same agency.
    """
    public = [_read_public_file(path) for path in paths]
    if len({file.agency for file in public}) != len(public):
        raise Usage("an agency is named twice")
    return public


def _read_public_file(path: Path) -> PublicFile:
    match parse_json(read_file(path, bytes_max=PUBLIC_BYTES_MAX), str(path)):
        case {"ledger": str(ledger), "agency": str(agency), "title": str(title), "root_key": str(key)}:
            return PublicFile(
                ledger=ledger, agency=check_name(agency, "agency"), title=title, root_key=_parse_key(key)
            )
    raise Malformed("{path}: an agency.json must have ledger, agency, title and root_key", path)


def _parse_key(text: str) -> bytes:
    digits = plain_digits(text).strip().lower()
    if not re.fullmatch("[0-9a-f]{64}", digits):
        raise Usage("{value} is not 32 bytes in hex (64 digits 0-9 and a-f)", repr(text))
    return bytes.fromhex(digits)


def listen_address(url: str) -> str:
    """Return the host and port on which the node with this URL listens."""
    host = url.split("://", 1)[-1].split("/", 1)[0]
    return host if ":" in host else f"{host}:{443 if url.startswith('https') else 80}"
