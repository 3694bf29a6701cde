"""Tests the nginx configuration of OPERATOR.md with a real nginx before the node's HTTP server."""

import os
import socket
import ssl
from collections import Counter
from pathlib import Path

import pytest

from ledger.crypto import sealing_public_key
from node.api.routes import too_many
from node.pages.page import PAGE_TYPE, page_at
from pledger.protocol.messages import Request, Response
from pledger.protocol.signed_request import Asker
from tests.support.family_client import ask_family
from tests.support.http_servers import http_server
from tests.support.memory_ledger import key, seed
from tests.support.nginx import nginx
from tests.support.raw_requests import ask_staff

ASKER = "127.0.0.7"


async def _who(request: Request) -> Response:
    """Answer with the client's address, the path and the body's length; or with the family's page."""
    if request.path == "/page":
        return Response(status=200, body=page_at("/family"), content_type=PAGE_TYPE)
    return Response(status=200, body=f"{request.address} {request.path} {len(request.body)}".encode())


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
        assert "Content-Encoding: gzip" in packed and len(packed) < 120_000
        large = bytes(100_000)
        assert ask(port, "POST /v1/requests HTTP/1.1", large).endswith(f"{ASKER} /v1/requests 100000")
    with nginx(tmp_path, node_port) as port:
        away = ask(port, "POST /v1/requests HTTP/1.1", b"x")
        assert " 502 " in away.splitlines()[0] and "Access-Control-Allow-Origin: *" in away
    logs = "".join(path.read_text() for path in tmp_path.glob("*.log"))
    assert ASKER not in logs and "/family" not in logs and "/v1/requests" not in logs


@pytest.mark.slow
def test_the_web_server_passes_on_whom_a_trusted_load_balancer_names(tmp_path: Path) -> None:
    with http_server(_who, "127.0.0.0/29") as node_port, nginx(tmp_path, node_port) as port:
        page = ask(port, "GET /family HTTP/1.1\r\nX-Forwarded-For: 203.0.113.1, 198.51.100.7")
    assert page.endswith("198.51.100.7 /family 0")


@pytest.mark.slow
def test_the_node_learns_which_of_its_addresses_a_wallet_has_asked(tmp_path: Path) -> None:
    async def host(request: Request) -> Response:
        return Response(status=200, body=request.headers["Host"].encode())

    with http_server(host, "127.0.0.1") as node_port, nginx(tmp_path, node_port) as port:
        assert ask(port, "GET /.well-known/did.json HTTP/1.1").endswith("\r\n\r\nschool.example")


@pytest.mark.slow
def test_staff_never_wait_for_a_reader(tmp_path: Path) -> None:
    """A reader may be frozen or flooded. The node gets the same body, and the true address."""
    asker = Asker(
        signer=key("anybody"),
        ledger_id=bytes(32),
        agency="district",
        sealing_key=sealing_public_key(seed("node")),
        now_ms=0,
        random=os.urandom,
    )

    async def flooded(request: Request) -> Response:
        return too_many(1)

    def post(request: Request) -> str:
        headers = [f"{name}: {value}" for name, value in request.headers.items()]
        head = ["POST /v1/requests HTTP/1.1", "X-Forwarded-For: 203.0.113.1", *headers]
        return ask(port, "\r\n".join(head), request.body)

    with (
        http_server(_who, "127.0.0.1") as node_port,
        http_server(flooded, "127.0.0.1") as reader_port,
        nginx(tmp_path, node_port, [reader_port]) as port,
    ):
        assert " 429 " in post(next(ask_family("see", {}, asker)))
        of_staff = next(ask_staff("end_slip", {}, asker))
        assert post(of_staff).endswith(f"{ASKER} /v1/requests {len(of_staff.body)}")


SHARED = ("/family", "/check", "/tweetnacl.js", "/v1/agencies", "/v1/status?cached")
FRESH = (
    *("/", "/v1/status", "/v1/cards", "/v1/heads", "/v1/requests", "/v1/entries/00", "/v1/applicant?code=1"),
    *("/log/district/1/checkpoint", "/log/district/1/tile/0/000", "/roster/2.json", "/award/status/1"),
    *("/family?from=anna", "/family%23secret", "/v1/cards/../../family", "/v1/status?cached=1"),
)


@pytest.mark.slow
def test_the_web_server_caches_what_every_page_fetches_and_nothing_else(tmp_path: Path) -> None:
    """Not even an answer that allows it is cached, nor a refusal, nor the answer to a body."""
    asked = Counter[str]()

    async def count(request: Request) -> Response:
        asked[request.method] += 1
        status = 429 if asked.total() == 1 else 200
        return Response(status=status, body=b"answer", headers={"Cache-Control": "public, max-age=600"})

    def passed(method: str, path: str) -> int:
        """Ask twice, and return how many requests have reached the node."""
        before = asked[method]
        assert all(ask(port, f"{method} {path} HTTP/1.1").endswith("answer") for _ in range(2))
        return asked[method] - before

    with http_server(count, "127.0.0.1") as node_port, nginx(tmp_path, node_port) as port:
        assert " 429 " in ask(port, "GET /family HTTP/1.1")
        assert {path: passed("GET", path) for path in SHARED} == dict.fromkeys(SHARED, 1)
        assert {path: passed("GET", path) for path in FRESH} == dict.fromkeys(FRESH, 2)
        assert passed("POST", "/family") == passed("POST", "/v1/requests") == 2
    cached = [path.read_bytes() for path in tmp_path.glob("school.example-*/*")]
    assert len(cached) == len(SHARED) and not any(ASKER.encode() in data for data in cached)
