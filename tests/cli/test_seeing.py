"""What the doctor says of clocks, credentials and filters, from what a node told it."""

from __future__ import annotations

import argparse
import socket
import time
from pathlib import Path

from p2pmed.aio.probe import AnnouncingNode
from p2pmed.app.admin.peer_formatters import names_of
from p2pmed.cli import doctor_peers as seeing
from p2pmed.cli.doctor_peers import Patient
from p2pmed.discovery.diagnosis import Port, Probe, diagnose
from p2pmed.node.home.config import Config

DAY_MS = 86_400_000


def now_ms() -> int:
    return time.time_ns() // 1_000_000


PEER = {"name": "clinic-b", "short": "ABCD", "expires_ms": now_ms() + DAY_MS}


def test_a_neighbour_s_credential_that_ended_is_told() -> None:
    """It is connected all the same, and nobody would notice otherwise. A clock that is years ahead
    blames nobody's credential.
    """
    ended = {**PEER, "name": "clinic-c", "expires_ms": now_ms() - 1}
    told = {"peers": [PEER, ended], "wall_ms": now_ms()}
    for clock in (now_ms(), now_ms() + 9_000 * DAY_MS):
        (line,) = seeing._credentials(told, clock)
        assert line.says.startswith("the credential of clinic-c ended ")
        assert line.do


def test_two_peers_of_one_name_are_told_apart() -> None:
    """By their short numbers, which other commands take; who has no name has only that."""
    others = [{**PEER, "short": "EFGH"}, {**PEER, "name": "clinic-c"}, {**PEER, "name": None}]
    told = {"peers": [PEER, *others]}
    assert names_of(told["peers"]) == ["clinic-b ABCD", "clinic-b EFGH", "clinic-c", "ABCD"]


def test_only_beacons_heard_means_that_multicast_is_filtered() -> None:
    """One node heard by mDNS is enough to say that it passes."""
    beacon = AnnouncingNode("00" * 8, ("10.0.0.7",), 7420, b"p", by_beacon=True)
    both = AnnouncingNode("00" * 8, ("10.0.0.8",), 7420, b"q", by_beacon=True, by_mdns=True)
    assert [line.check for line in seeing._filtered([beacon])] == ["multicast"]
    assert not list(seeing._filtered([beacon, both]))
    assert not list(seeing._filtered([]))


def test_another_node_of_this_machine_is_not_this_one() -> None:
    """Only this machine's address with this node's port is the node itself."""
    with socket.create_server(("127.0.0.1", 0)) as other:
        port = other.getsockname()[1]
        for own, check in ((port, "own address"), (port - 1, "")):
            patient = Patient(
                argparse.Namespace(), Path(), config=Config(host="127.0.0.1", port=own)
            )
            (line,) = seeing._probe(patient, [f"127.0.0.1:{port}"], frozenset())
            assert ("own address" in line.says) is bool(check), line


def test_a_node_that_resets_ipv6_callers_is_not_taken_for_a_dead_line(monkeypatch) -> None:
    monkeypatch.setattr(
        seeing, "call_node", lambda *_: {"why": "unreachable", "cause": "turned away"}
    )
    patient = Patient(argparse.Namespace(), Path(), status={})
    far = Probe(address="[2a0f:fff0:1::2]:7420", port=Port.SILENT, on_our_lan=False, is_line=True)
    assert 'host = "::"' in diagnose(seeing._dialled(patient, far)).do
