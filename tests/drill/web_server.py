"""The web server in front of a node. It owns the public address and the certificate."""

import datetime
import select
import socket
import ssl
import threading
from contextlib import ExitStack, suppress

import trustme

from pledger.protocol.entries import ENTRIES_PATH
from tests.support.ports import free_ports

HOST = "127.0.0.1"
BAD_GATEWAY = b"HTTP/1.1 502 Bad Gateway\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"
SUBMISSION = f"POST {ENTRIES_PATH} ".encode()
CHUNK_BYTES = 1 << 16
"""More than a TLS record, so that no decrypted bytes wait where ``select`` cannot see them."""


class WebServer:
    """Passes connections on to the port of a node. With an ``authority`` it speaks TLS."""

    def __init__(self, node_port: int, authority: trustme.CA | None) -> None:
        self.node_port = node_port
        self.loses_answers = False
        self.has_moved = False
        self._authority = authority
        self._tls: ssl.SSLContext | None = None
        self._clients = set[socket.socket]()
        self._listen()
        if authority:
            self.install_certificate(days_left=90)

    def install_certificate(self, days_left: int) -> None:
        assert self._authority is not None
        end = datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=days_left)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self._authority.issue_cert(HOST, not_after=end).configure_cert(context)
        self._tls = context
        _hang_up(*self._clients)

    def move(self) -> None:
        """Answer at a new address, and no longer at the old one."""
        self.close()
        self.has_moved = True
        self._listen()

    def lead_to(self, node_port: int) -> None:
        """Pass all requests on to another machine, also those of clients that are connected."""
        self.node_port = node_port
        _hang_up(*self._clients)

    def close(self) -> None:
        _hang_up(self._listening)
        self._accepting.join()
        self._listening.close()
        _hang_up(*self._clients)

    def _listen(self) -> None:
        [port] = free_ports(1)
        self.url = f"{'https' if self._authority else 'http'}://{HOST}:{port}"
        self._listening = socket.create_server((HOST, port))
        self._listening.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._accepting = threading.Thread(target=self._accept, daemon=True)
        self._accepting.start()

    def _accept(self) -> None:
        with suppress(OSError):  # `close` has ended the socket
            while True:
                client, _ = self._listening.accept()
                self._clients.add(client)
                threading.Thread(target=self._serve, args=(client,), daemon=True).start()

    def _serve(self, client: socket.socket) -> None:
        with suppress(OSError), client, ExitStack() as stack:  # either side may hang up at any time
            stack.callback(self._clients.remove, client)
            if self._tls:
                client = stack.enter_context(self._tls.wrap_socket(client.dup(), server_side=True))
            node = stack.enter_context(socket.socket())
            node.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            if node.connect_ex((HOST, self.node_port)):
                client.recv(CHUNK_BYTES)
                client.sendall(BAD_GATEWAY)
            else:
                self._relay(client, node)

    def _relay(self, client: socket.socket, node: socket.socket) -> None:
        is_lost = False
        while True:
            for source in select.select([client, node], [], [])[0]:
                data = source.recv(CHUNK_BYTES)
                if not data or (is_lost and source is node):
                    return
                is_lost |= self.loses_answers and data.startswith(SUBMISSION)
                (node if source is client else client).sendall(data)


def _hang_up(*sockets: socket.socket) -> None:
    for end in sockets:
        with suppress(OSError):  # it has ended already
            end.shutdown(socket.SHUT_RDWR)
