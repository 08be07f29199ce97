"""Whole nodes that find each other by real announcements on one machine."""

from __future__ import annotations

from typing import Any

import pytest

import p2pmed
from p2pmed.aio import finder
from p2pmed.aio.interfaces import reachable
from p2pmed.discovery.diagnosis import Cause, Probe, diagnose
from p2pmed.discovery.surroundings import Interface
from p2pmed.errors import CredentialError
from p2pmed.identity.revocation import EVERY_SERIAL, Revocation, RevocationReason
from p2pmed.node.operations import Arguments, operations
from p2pmed.testing.homes import PASSPHRASE, local_network, until
from tests.aio.test_mdns import needs_multicast

FINDS = p2pmed.Config(host="127.0.0.1", port=0, loopback=True)


async def ask(node: p2pmed.Node, operation: str, **values: Any) -> dict[str, Any]:
    return await operations()[operation](node, Arguments(values), lambda progress: None)


async def test_two_devices_with_one_name_are_two() -> None:
    """Two laptops set up from one image, both called `clinic`: found, connected, told apart."""
    async with local_network() as network:
        homes = [network.home("clinic", name="clinic") for _ in range(3)]
        async with (
            p2pmed.open_node(homes[0], passphrase=PASSPHRASE, config=FINDS) as one,
            p2pmed.open_node(homes[1], passphrase=PASSPHRASE, config=FINDS),
            p2pmed.open_node(homes[2], passphrase=PASSPHRASE, config=FINDS),
        ):
            await until(lambda: len(one.neighbours.now()) == 2, "both found")
            rows = (await ask(one, "general.peers"))["peers"]
            assert [row["name"] for row in rows] == ["clinic", "clinic"]
            assert len({row["short"] for row in rows}) == 2
            assert {row["found_by"] for row in rows} <= {"mDNS", "beacon", "it called us"}
            assert not one.inner.news.alarms


async def test_an_error_of_ours_in_finding_others_does_not_end_it(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """What fails starts again: a node that stopped looking would be alone for ever."""
    fails = iter([True, True])

    def broken(host: str, *, nearby: bool) -> tuple[Interface, ...]:
        if next(fails, False):
            raise ZeroDivisionError
        return reachable(host, nearby=nearby)

    monkeypatch.setattr(finder, "reachable", broken)
    monkeypatch.setattr(finder, "RESTART_S", 0.1)
    async with local_network() as network:
        homes = [network.home("clinic") for _ in range(2)]
        async with (
            p2pmed.open_node(homes[0], passphrase=PASSPHRASE, config=FINDS) as one,
            p2pmed.open_node(homes[1], passphrase=PASSPHRASE, config=FINDS),
        ):
            await until(lambda: len(one.neighbours.now()) == 1, "the other is found")
    assert not next(fails, False)


@pytest.mark.promise("near.md", "A neighbour has proved a credential")
async def test_a_revoked_device_and_whoever_refuses_it_both_learn_why() -> None:
    """The doctor's sentence is right on either side."""
    async with local_network("county", "clinic", "clinic") as network:
        county, clinic, stolen = network.nodes
        await network.in_sight()
        body = Revocation(
            subject=stolen.key,
            serial=EVERY_SERIAL,
            reason=RevocationReason.KEY_COMPROMISED,
            text="",
        )
        await county.submit(body)
        await until(
            lambda: stolen.key not in clinic.inner.shell.links.peers, "the stolen one is out"
        )
        causes = []
        for node, other in ((clinic, stolen), (stolen, clinic)):
            address = f"127.0.0.1:{other.port}"
            why = (await ask(node, "general.attempt", address=address))["why"]
            causes.append(diagnose(Probe(address=address, handshake=why)).cause)
        assert causes == [Cause.REFUSED_BY_US, Cause.REFUSED_BY_THEM]


@pytest.mark.parametrize("way", ["beacon", pytest.param("mDNS", marks=needs_multicast)])
@pytest.mark.promise("near.md", "Peers on one LAN find each other")
async def test_either_announcement_alone_connects_two_nodes(way, monkeypatch) -> None:
    blocked = "mdns.Mdns.follow" if way == "beacon" else "beacon.BeaconSockets.send"
    monkeypatch.setattr(f"p2pmed.aio.{blocked}", lambda *_: None)
    async with (
        local_network() as network,
        p2pmed.open_node(network.home("clinic"), passphrase=PASSPHRASE, config=FINDS) as one,
        p2pmed.open_node(network.home("clinic"), passphrase=PASSPHRASE, config=FINDS),
    ):
        await until(one.neighbours.now, f"found by {way}", seconds=15)


@pytest.mark.promise("near.md", "A neighbour has proved")
async def test_a_credential_admits_only_its_own_device_to_its_own_network() -> None:
    async with local_network("clinic") as ours, local_network("clinic") as theirs:
        (node,), (stranger,) = ours.nodes, theirs.nodes
        core = node.inner.core
        core.authenticate(node.key, core.identity.chain)
        for chain in (stranger.inner.core.identity.chain, core.identity.chain, ()):
            with pytest.raises(CredentialError):
                core.authenticate(stranger.key, chain)
