"""Creates an agency's directory: keys, configuration, and the public file for the roster.

The public file contains no secrets. The root key has its own passphrase, because the node's passphrase is
stored on the server.
"""

from __future__ import annotations

import json
import os
from pathlib import Path
from unicodedata import normalize

import click

from cli.terminal import output
from cli.terminal.options import FILE, command, directory_option, passphrase_option, root_passphrase_option
from cli.terminal.prompts import take_passphrase
from ledger.crypto import SigningKey
from ledger.origin import check_name
from node.directory.config import FILE_NAME, format_config, parse_config
from node.service.node import NODE_KEY_FILE
from pledger.base import keyfile, system
from pledger.base.files import create_file, make_folder
from pledger.base.keyfile import ROOT, read_key_file, read_public_keys, write_key_file
from pledger.errors import Usage

ROOT_KEY_FILE = "keys/root.key"
REGISTRAR_KEY_FILE = "keys/registrar.key"
PUBLIC_FILE = "agency.json"
NODE_SECRETS = ("log", "witness", "node", "desk", "sealing", "master")
NODE_KEYS = "the node's keys"
"""How commands name the keys of node and registrar when they ask for the passphrase."""


@command(
    "new",
    "pledger agency new district-7 --ledger portfolio --url http://10.0.0.7:8700 --dir district-7 "
    "--root-key /media/stick/root.key",
)
@click.argument("agency")
@click.option("--ledger", required=True, help="Name of the ledger, the same for all its agencies.")
@click.option("--url", required=True, help="Where the other agencies reach this node.")
@click.option("--listen", help="Address and port to bind, if not those of --url.")
@click.option(
    "--root-key", "root_key_file", type=FILE, help="Where to write the root key; otherwise into --dir."
)
@directory_option
@passphrase_option
@root_passphrase_option
def new(
    agency: str,
    ledger: str,
    url: str,
    listen: str | None,
    root_key_file: Path | None,
    directory: Path,
    passphrase_file: Path | None,
    root_passphrase_file: Path | None,
) -> None:
    """Make an agency: its directory, its configuration, the node's keys and the root key."""
    check_name(agency, "agency")
    check_name(ledger, "ledger")
    if (directory / FILE_NAME).exists():
        raise Usage("{directory} is an agency already: choose another --dir", directory)
    config = format_config(
        ledger=ledger, agency=agency, url=url, listen=listen or listen_address(url), peers={}
    )
    parse_config(config.encode(), directory, "these options")
    if root_key_file is not None and (root_key_file.exists() or not root_key_file.parent.is_dir()):
        raise Usage("{path} must be a new file in an existing folder: is the stick mounted?", root_key_file)
    passphrase = take_passphrase(passphrase_file, NODE_KEYS, is_new=True)
    root_passphrase = take_passphrase(root_passphrase_file, "the root key", is_new=True, is_root=True)
    if normalize("NFC", passphrase) == normalize("NFC", root_passphrase):
        raise same_passphrase_error()
    make_folder(directory / "keys", mode=0o700)
    root, root_key_file = os.urandom(32), root_key_file or directory / ROOT_KEY_FILE
    write_key_file(root_key_file, agency, {ROOT: root}, root_passphrase, os.urandom, cost=keyfile.OFFLINE)
    make_keys(directory, agency, passphrase)
    root_key = SigningKey(root).public_key.hex()
    public = {"ledger": ledger, "agency": agency, "root_key": root_key, "url": url}
    create_file(directory / PUBLIC_FILE, (json.dumps(public, indent=1) + "\n").encode())
    create_file(directory / FILE_NAME, config.encode())
    is_on_server = system.is_on_one_disk(root_key_file, directory)
    output.show(
        public | {"directory": str(directory), "is_root_key_on_server": is_on_server},
        f"made agency {agency} in {directory}",
        f"  the root key is {root_key_file}: keep it and its passphrase away from the server, in two copies",
        *(
            ["  warning: that is the node's own disk, and no stick: move the file now"]
            if is_on_server
            else []
        ),
        f"  send {directory / PUBLIC_FILE} to the colleague who drafts the roster (pledger roster draft)",
    )


def make_keys(directory: Path, agency: str, passphrase: str) -> None:
    """Make the keys of an agency's registrar and node, and store them encrypted with a passphrase."""
    make_folder(directory / "keys", mode=0o700)
    for path, names in ((REGISTRAR_KEY_FILE, ("registrar",)), (NODE_KEY_FILE, NODE_SECRETS)):
        secrets = {name: os.urandom(32) for name in names}
        write_key_file(directory / path, agency, secrets, passphrase, os.urandom)


def read_root_key(path: Path, root_passphrase_file: Path | None) -> SigningKey:
    """Return the root key in a key file; raise `Usage` if the file is missing or has other keys."""
    if not path.is_file() or ROOT not in read_public_keys(path).keys:
        raise Usage("there is no root key in {path}: name the root key's file with --root-key", path)
    passphrase = take_passphrase(root_passphrase_file, f"the root key in {path}", is_root=True)
    return SigningKey(read_key_file(path, passphrase)[ROOT])


def same_passphrase_error() -> Usage:
    """Return the error for a root key that would have the passphrase of the node."""
    return Usage(
        "the root key and the node need different passphrases, because the node's is stored on the server"
    )


def listen_address(url: str) -> str:
    """Return the host and port on which the node with this URL listens."""
    host = url.split("://", 1)[-1].split("/", 1)[0]
    return host if ":" in host else f"{host}:{443 if url.startswith('https') else 80}"
