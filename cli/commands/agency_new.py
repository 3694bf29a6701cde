"""Creates an agency's directory: keys, configuration, and the public file for the roster.

The public file contains no secrets. The root key can be moved to another place.
"""

from __future__ import annotations

import json
import os
from pathlib import Path

import click

from cli.errors import Usage
from cli.terminal import output
from cli.terminal.options import command, directory_option, passphrase_option
from cli.terminal.prompts import take_passphrase
from ledger.crypto import SigningKey
from ledger.origin import check_name
from node.agency_node import NODE_KEY_FILE
from node.config import FILE_NAME, format_config, parse_config
from node.files import create_file, make_folder
from node.keyfile import read_key_file, write_key_file

ROOT_KEY_FILE = "keys/root.key"
REGISTRAR_KEY_FILE = "keys/registrar.key"
PUBLIC_FILE = "agency.json"
NODE_SECRETS = ("log", "witness", "node", "desk", "sealing", "master")


@command(
    "new", "pledger agency new district-7 --ledger portfolio --url http://10.0.0.7:8700 --dir district-7"
)
@click.argument("agency")
@click.option("--ledger", required=True, help="Name of the ledger, the same for all its agencies.")
@click.option("--url", required=True, help="Where the other agencies reach this node.")
@click.option("--listen", help="Address and port to bind, if not those of --url.")
@directory_option
@passphrase_option
def new(
    agency: str, ledger: str, url: str, listen: str | None, directory: Path, passphrase_file: Path | None
) -> None:
    """Make an agency: its directory, its keys (under one passphrase) and its configuration."""
    check_name(agency, "agency")
    check_name(ledger, "ledger")
    if (directory / FILE_NAME).exists():
        raise Usage("{directory} is an agency already: choose another --dir", directory)
    config = format_config(ledger=ledger, agency=agency, url=url, listen=listen or listen_of(url), peers={})
    parse_config(config.encode(), directory, "these options")
    passphrase = take_passphrase(passphrase_file, f"the keys of {agency}", is_new=True)
    make_folder(directory / "keys", mode=0o700)
    root = os.urandom(32)
    write_key_file(directory / ROOT_KEY_FILE, agency, {"root": root}, passphrase, os.urandom)
    make_keys(directory, agency, passphrase)
    root_key = SigningKey(root).public_key.hex()
    public = {"ledger": ledger, "agency": agency, "root_key": root_key, "url": url}
    create_file(directory / PUBLIC_FILE, (json.dumps(public, indent=1) + "\n").encode())
    create_file(directory / FILE_NAME, config.encode())
    output.show(
        public | {"directory": str(directory)},
        f"made agency {agency} in {directory}",
        f"  keep {directory / ROOT_KEY_FILE} apart from the node: it only founds and mends the log",
        f"  send {directory / PUBLIC_FILE} to whoever drafts the roster (pledger roster draft)",
    )


def make_keys(directory: Path, agency: str, passphrase: str) -> None:
    """Make the keys of an agency's registrar and node, and store them encrypted with a passphrase."""
    for path, names in ((REGISTRAR_KEY_FILE, ("registrar",)), (NODE_KEY_FILE, NODE_SECRETS)):
        secrets = {name: os.urandom(32) for name in names}
        write_key_file(directory / path, agency, secrets, passphrase, os.urandom)


def read_root_key(path: Path, passphrase_file: Path | None) -> SigningKey:
    """Return the agency's root key from a key file. Without a passphrase file the user is asked for the
    passphrase."""
    return SigningKey(
        read_key_file(path, take_passphrase(passphrase_file, f"the root key in {path}"))["root"]
    )


def listen_of(url: str) -> str:
    """Return the host and port on which the node with this URL listens."""
    host = url.split("://", 1)[-1].split("/", 1)[0]
    return host if ":" in host else f"{host}:{443 if url.startswith('https') else 80}"
