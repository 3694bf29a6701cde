"""Tests the files of ``docker/prometheus`` and ``docker/grafana`` with a real Prometheus and a real node."""

from __future__ import annotations

import json
import shutil
import subprocess
import urllib.parse
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import pytest

from tests.support.agencies import REPOSITORY, Nodes, found_agencies, wait_for
from tests.support.ports import free_ports

DOCKER = REPOSITORY / "docker"
CHANGES = {
    '"district:9700", "sport:9700", "centre:9700"': '"127.0.0.1:{port}"',
    "_interval: 30s": "_interval: 1s",
}
"""Replacements for the container names and intervals of the configuration."""


def ask(port: int, path: str, **query: str) -> Any:
    """Return the answer of Prometheus; raise for a query that it does not understand."""
    address = f"http://127.0.0.1:{port}/api/v1/{path}?{urllib.parse.urlencode(query)}"
    with urllib.request.urlopen(address, timeout=10) as answer:
        return json.load(answer)["data"]


@contextmanager
def prometheus(folder: Path, node_port: int) -> Iterator[int]:
    """Run Prometheus with our files; yield its port."""
    if shutil.which("prometheus") is None:
        pytest.skip("no prometheus on PATH (Debian: apt install prometheus)")
    [port] = free_ports(1)
    text = (DOCKER / "prometheus" / "prometheus.yaml").read_text()
    for old, new in CHANGES.items():
        assert old in text
        text = text.replace(old, new.format(port=node_port))
    (folder / "prometheus.yaml").write_text(text)
    shutil.copy(DOCKER / "prometheus" / "alerts.yaml", folder)
    options = [f"--config.file={folder}/prometheus.yaml", f"--storage.tsdb.path={folder}/data"]
    with (folder / "log").open("wb") as log:
        running = subprocess.Popen(
            ["prometheus", *options, f"--web.listen-address=127.0.0.1:{port}"], stderr=log
        )
    try:
        yield port
    finally:
        running.terminate()
        running.wait(30)


@pytest.mark.slow
def test_prometheus_reads_a_node_and_understands_alerts_and_dashboard(tmp_path: Path, nodes: Nodes) -> None:
    agency, [port] = found_agencies(tmp_path)["district"], free_ports(1)
    agency.change_config('metrics = ""', f'metrics = "127.0.0.1:{port}"')
    nodes.serve(agency)
    with prometheus(tmp_path, port) as asked:

        def is_read() -> bool:
            with suppress(OSError):
                return bool(ask(asked, "query", query='up{job="pledger"} == 1')["result"])
            return False

        wait_for(is_read, "the first look at the node")
        dashboard = json.loads((DOCKER / "grafana" / "pledger.json").read_text())
        for panel in dashboard["panels"]:
            for target in panel["targets"]:
                ask(asked, "query", query=target["expr"])

        def rules() -> dict[str, str]:
            [group] = ask(asked, "rules")["groups"]
            return {rule["name"]: rule["state"] for rule in group["rules"] if rule["health"] == "ok"}

        wait_for(lambda: rules().get("BackupOld") == "pending", "the alert about backups")
        assert set(rules().values()) <= {"inactive", "pending"} and len(rules()) > 9
