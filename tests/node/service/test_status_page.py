"""A node's public page shows the logs, their cosignatures, forks, and the commands to check them."""

import re
from html.parser import HTMLParser
from pathlib import Path

import pytest

from ledger.forks.reasons import REASON_TEXTS
from ledger.governance import public_records
from node.service.status import status_of
from node.service.status_page import StatusPage, page_health
from pledger.protocol.messages import Request
from pledger.theme.fork_drawing import fork_lines
from pledger.theme.style import source_hash
from tests.support.forking_nodes import (
    FIRST,
    OWNER,
    SECOND,
    certified,
    enrol,
    fork_by_restoring,
    mend,
    open_second_era,
    plan,
    start_certified,
)
from tests.support.virtual_network import Net, Peer, net_of

pytestmark = pytest.mark.slow


class PageParser(HTMLParser):
    """Collects the text and the tags of a page, and checks that each tag is closed."""

    def __init__(self) -> None:
        super().__init__()
        self.open, self.tags, self.text = list[str](), set[str](), ""

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.tags.add(tag)
        assert not [name for name, _ in attrs if name.startswith("on") or name == "style"]
        if tag in ("th", "td"):
            self.text += "|"
        if tag not in ("meta", "link", "br"):
            self.open.append(tag)

    def handle_endtag(self, tag: str) -> None:
        assert self.open.pop() == tag

    def handle_data(self, data: str) -> None:
        self.text += data


def look(peer: Peer, path: str = "/status/en") -> tuple[str, str]:
    """Return the text and the HTML of the page."""
    answer = peer.net.run(peer.service.answer(Request(method="GET", path=path)))
    page, reader = answer.body.decode(), PageParser()
    reader.feed(page)
    assert answer.status == 200 and not reader.open and "script" not in reader.tags
    style = re.search(r"(?s)<style>(.*)</style>", page)
    assert style and source_hash(style[1]) in answer.headers["Content-Security-Policy"]
    return " ".join(reader.text.split()), page


def settled(net: Net) -> Peer:
    net.start_all()
    net.wait(10)
    return net.peers["district"]


def test_the_page_shows_each_log_with_its_months_and_cosigners_in_both_languages(tmp_path: Path) -> None:
    with net_of(tmp_path, "district", "sport", "centre") as net:
        peer = settled(net)
        text, page = look(peer)
        assert "All logs agree and are certified" in text and "<title>Public status – district" in page
        assert "Все журналы совпадают и заверены" in look(peer, "/")[0]
        assert f"pledger verify dossier.zip --ledger {peer.node.rosters.ledger_id.hex()}" in text
        assert f"pledger export --from {peer.agency.url}" in text
        assert page.count('class="is-good whole"') == 3 * 2
        size = peer.node.own.sequencer.state.size
        assert peer.submit(peer.agency.grant("clerk")) == 200
        net.wait(10)
        assert re.search(rf"districtthis node ?\|all ?\|{size + 1}checkpoint", look(peer)[0])
        for days, months in ((0, [size + 1]), (366, [])):
            hour = peer.node.own.sequencer.state.hour + 24 * days
            health = page_health(status_of(peer.node, hour), peer.node.peers)
            page = StatusPage(peer.node).draw(hour, health, "en").decode()
            counts = re.search('(?s)this node</span>.*?role="img" aria-label="([^"]*)', page)
            assert counts and list(map(int, counts[1].split(", "))) == [0] * (12 - len(months)) + months


def test_the_links_to_the_checkpoints_and_the_api_work(tmp_path: Path) -> None:
    with net_of(tmp_path, "district", "sport", "centre") as net:
        peer = settled(net)
        links = set(re.findall('<a href="(/[^"]*)', look(peer)[1]))
        assert links >= {"/v1/openapi.json", *(f"/log/{name}/1/checkpoint" for name in net.peers)}
        for path in links:
            assert net.run(peer.service.answer(Request(method="GET", path=path))).status == 200


def test_entries_without_a_quorum_are_not_called_certified(tmp_path: Path) -> None:
    with net_of(tmp_path, "district", "sport", "centre") as net:
        peer = settled(net)
        net.stop("sport")
        assert peer.submit(peer.agency.grant("clerk")) == 200
        net.wait(10)
        text, _ = look(peer)
        assert "1 entry is waiting to be certified" in text and "all but 1" in text
        assert "newest entries not cosigned" in text


def test_each_reason_for_a_repair_has_words() -> None:
    assert REASON_TEXTS.keys() == set(public_records.REASONS)


def test_a_fork_is_shown_to_everybody_with_its_evidence(tmp_path: Path) -> None:
    """A node that only heard of the fork links to the evidence too."""
    with net_of(tmp_path, "district", "sport", "centre") as net:
        fork_by_restoring(net)
        other = next(peer for name, peer in net.peers.items() if name != OWNER)
        assert "two histories" not in look(other)[0]
        net.blocked.clear()
        net.wait_for(lambda: other.node.all_logs.forks.is_forked(FIRST), 120)
        net.wait(5)
        text, page = look(other)
        assert "1 log has forked and is not repaired yet" in text
        [place] = re.findall(r'href="(/log/[^"]*/evidence/[^"]*)"', page)
        assert net.run(other.service.answer(Request(method="GET", path=place))).status == 200


def test_a_restore_is_not_counted_as_a_fork(tmp_path: Path) -> None:
    with net_of(tmp_path, "district", "sport", "centre") as net:
        start_certified(net)
        open_second_era(net, plan(net, reason_code="restored"))
        net.wait_for(lambda: certified(net, SECOND), 120)
        for peer in net.peers.values():
            text, page = look(peer)
            assert "open: 0, repaired: 0" in text and "This node knows of no forks" in text
            assert "began era 2 of its log. The agency gave the reason “the node was restored" in text
            assert "two versions" not in text and 'class="fork"' not in page


def test_a_repair_is_drawn_as_planned_and_then_as_published(tmp_path: Path) -> None:
    with net_of(tmp_path, "district", "sport", "centre") as net:
        fork_by_restoring(net)
        assert 'class="fork"' not in look(net.peers["sport"])[1]
        drawn = "\n".join(fork_lines(mend(net).graph, "en"))
        assert "would be closed" in drawn and re.search(
            "o<--' +moved: 2 entries +district/2/1-2, planned", drawn
        )
        net.wait_for(lambda: certified(net, SECOND), 120)
        for peer in net.peers.values():
            text, _ = look(peer)
            assert "moved: 2 entries; district/2/1-2, certified" in text and "closed by a repair" in text
            assert "open: 0, repaired: 1" in text and "without a fork" not in text
        enrol(net, [200, 201])
        owner = net.peers[OWNER]
        last = owner.node.own.sequencer.state.size - 1
        newest = rf"district/2/(\d+-)?{last},"
        assert not re.search(newest, look(owner, "/status/ru")[0])
        net.wait(10)
        assert re.search(newest, look(owner, "/status/ru")[0])


def test_the_page_links_the_other_nodes_and_says_which_answer(tmp_path: Path) -> None:
    with net_of(tmp_path, "district", "sport", "centre") as net:
        peer = settled(net)
        text, page = look(peer)
        assert text.count("node answers") == 2
        assert re.findall('<a href="(http[^"]*)', page) == [
            net.agencies[name].url for name in ("sport", "centre")
        ]
        net.stop("sport")
        net.wait_for(lambda: "sport" in peer.node.peers.outages, 120)
        text, _ = look(peer)
        assert "sportnode does not answer" in text and "centrenode answers" in text
