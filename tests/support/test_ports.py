"""Tests of `tests.support.ports`: a port is held before, and between, the starts of its server."""

import socket

import pytest

from node.api.listen_address import bind
from tests.support.ports import free_ports


def test_a_held_port_is_only_for_its_server() -> None:
    address = ("127.0.0.1", *free_ports(1))
    for _ in range(2):
        with socket.socket() as other_holder, pytest.raises(OSError):
            other_holder.bind(address)
        with pytest.raises(ConnectionRefusedError):
            socket.create_connection(address)
        with bind(*address):
            socket.create_connection(address).close()
