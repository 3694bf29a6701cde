"""Tests the nginx configuration of docs/OPERATOR.md with a real nginx before the node's HTTP server."""

from __future__ import annotations

import shutil
import socket
import ssl
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest

from node.admin.install import web_configuration
from node.web.page import PAGE_TYPE, page_at
from pledger.protocol.messages import Request, Response
from tests.support.agencies import wait_for
from tests.support.http_servers import http_server
from tests.support.ports import free_ports

ASKER = "127.0.0.7"
AROUND = """
daemon off;
user root;
pid nginx.pid;
error_log start.log;
events {{}}
http {{
    access_log access.log;
    error_log error.log info;
    client_body_temp_path body;
    proxy_temp_path proxy;
    fastcgi_temp_path fastcgi;
    uwsgi_temp_path uwsgi;
    scgi_temp_path scgi;
{server}
}}
"""
"""The rest of an operator's configuration, with both logs switched on."""


async def _who(request: Request) -> Response:
    """Answer with the client's address, the path and the body's length; or with the family's page."""
    if request.path == "/page":
        return Response(status=200, body=page_at("/family"), content_type=PAGE_TYPE)
    return Response(status=200, body=f"{request.address} {request.path} {len(request.body)}".encode())


def written(folder: Path, node_port: int, port: int) -> str:
    """Return the lines that ``pledger node install`` prints, with the certificate of this test."""
    server = web_configuration("nginx", f"https://school.example:{port}", f"127.0.0.1:{node_port}")
    return AROUND.format(server=server.replace("/etc/letsencrypt/live/school.example", str(folder)))


@contextmanager
def nginx(folder: Path, node_port: int) -> Iterator[int]:
    """Run nginx with a new certificate; yield its port."""
    if shutil.which("nginx") is None or shutil.which("openssl") is None:
        pytest.skip("no nginx and openssl on PATH (Debian: apt install nginx-light openssl)")
    [port] = free_ports(1)
    names = [f"{folder}/{name}.pem" for name in ("privkey", "fullchain")]
    subject = ["-subj", "/CN=school.example", "-days", "1", "-keyout", names[0], "-out", names[1]]
    subprocess.run(
        ["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", *subject],
        check=True,
        capture_output=True,
    )
    (folder / "nginx.conf").write_text(written(folder, node_port, port))
    running = subprocess.Popen(["nginx", "-p", str(folder), "-c", str(folder / "nginx.conf")])
    try:
        wait_for(lambda: running.poll() is None and _answers(port), "nginx")
        yield port
    finally:
        running.terminate()
        running.wait(10)


def _answers(port: int) -> bool:
    with suppress(OSError), socket.create_connection(("127.0.0.1", port), timeout=5):
        return True
    return False


def ask(port: int, head: str, body: bytes = b"") -> str:
    """Send a request from the address `ASKER`; return the answer."""
    context = ssl.create_default_context()
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    with (
        socket.create_connection(("127.0.0.1", port), timeout=20, source_address=(ASKER, 0)) as raw,
        context.wrap_socket(raw, server_hostname="school.example") as line,
    ):
        more = f"Host: school.example\r\nConnection: close\r\nContent-Length: {len(body)}\r\n\r\n"
        line.sendall(f"{head}\r\n{more}".encode() + body)
        return b"".join(iter(lambda: line.recv(65536), b"")).decode("latin-1")


@pytest.mark.slow
def test_the_web_server_tells_the_node_who_asks_and_nobody_else(tmp_path: Path) -> None:
    """A forged header is ignored, and no log holds a family's address, even when the node is down."""
    with http_server(_who, "127.0.0.1") as node_port, nginx(tmp_path, node_port) as port:
        forged = "X-Forwarded-For: 203.0.113.1"
        page = ask(port, f"GET /family HTTP/1.1\r\n{forged}")
        assert page.endswith(f"{ASKER} /family 0") and "Strict-Transport-Security" in page
        packed = ask(port, "GET /page HTTP/1.1\r\nAccept-Encoding: gzip")
        assert "Content-Encoding: gzip" in packed and len(packed) < 100_000
        large = bytes(100_000)
        assert ask(port, "POST /v1/requests HTTP/1.1", large).endswith(f"{ASKER} /v1/requests 100000")
    with nginx(tmp_path, node_port) as port:
        assert " 502 " in ask(port, "POST /v1/requests HTTP/1.1", b"x").splitlines()[0]
    logs = "".join(path.read_text() for path in tmp_path.glob("*.log"))
    assert ASKER not in logs and "/family" not in logs and "/v1/requests" not in logs
