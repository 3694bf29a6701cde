"""A node's public page shows the logs, their cosignatures, forks, and the commands to check them."""

from __future__ import annotations

import re
from html.parser import HTMLParser
from pathlib import Path

import pytest

from pledger.look.style import source_hash
from pledger.protocol.messages import Request
from tests.support.forking_nodes import FIRST, OWNER, fork_by_restoring
from tests.support.virtual_network import Net, Peer, net_of


class PageParser(HTMLParser):
    """Collects the text and the tags of a page, and checks that each tag is closed."""

    def __init__(self) -> None:
        super().__init__()
        self.open, self.tags, self.text = list[str](), set[str](), ""

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.tags.add(tag)
        assert not [name for name, _ in attrs if name.startswith("on") or name == "style"]
        if tag not in ("meta", "link", "br"):
            self.open.append(tag)

    def handle_endtag(self, tag: str) -> None:
        assert self.open.pop() == tag

    def handle_data(self, data: str) -> None:
        self.text += data


def look(peer: Peer) -> tuple[str, str]:
    """Return the text and the HTML of the page."""
    answer = peer.net.run(peer.service.answer(Request(method="GET", path="/")))
    page, reader = answer.body.decode(), PageParser()
    reader.feed(page)
    assert answer.status == 200 and not reader.open and "script" not in reader.tags
    style = re.search(r"(?s)<style>(.*)</style>", page)
    assert style and source_hash(style[1]) in answer.headers["Content-Security-Policy"]
    return reader.text, page


def settled(net: Net) -> Peer:
    net.start_all()
    net.wait(10)
    return net.peers["district"]


def test_the_page_names_each_log_and_its_cosigners_in_both_languages(tmp_path: Path) -> None:
    with net_of(tmp_path, "district", "sport", "centre") as net:
        peer = settled(net)
        text, _ = look(peer)
        assert "Узел ведомства district" in text and "The node of district" in text
        assert text.count(f"pledger verify dossier.zip --ledger {peer.node.rosters.ledger_id.hex()}") == 2
        assert text.count(f"pledger export --from {peer.agency.url}") == 2
        for name in net.agencies:
            assert f"test/{name}/1" in text
        assert text.count("h: centre, district, sport") == 3
        size = peer.node.own.sequencer.state.size
        assert peer.submit(peer.agency.grant("clerk")) == 200
        net.wait(10)
        assert re.search(rf"test/district/1{size + 1}{size + 1}", look(peer)[0])


@pytest.mark.slow
def test_a_fork_is_shown_to_everybody_with_its_evidence(tmp_path: Path) -> None:
    """A node that only heard of the fork links to the evidence too."""
    with net_of(tmp_path, "district", "sport", "centre") as net:
        fork_by_restoring(net)
        other = next(peer for name, peer in net.peers.items() if name != OWNER)
        assert "two histories" not in look(other)[0]
        net.blocked.clear()
        net.wait_for(lambda: other.node.replicas.forks.is_forked(FIRST), 120)
        net.wait(5)
        text, page = look(other)
        assert text.count("two histories") == 1
        [place] = re.findall(r'href="(/log/[^"]*)"', page)
        assert net.run(other.service.answer(Request(method="GET", path=place))).status == 200
