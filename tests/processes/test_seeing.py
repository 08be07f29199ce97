"""Real nodes on a real LAN find each other, lose each other and say why, in network namespaces.

Times are printed and not asserted: a busy machine is late, a broken one never arrives.
"""

from __future__ import annotations

import asyncio
import json
import os
import sys
import time
from collections.abc import Awaitable, Callable
from functools import cache
from pathlib import Path
from typing import Any

import pytest

from p2pmed.node.home.config import Config
from p2pmed.testing.homes import PASSPHRASE
from p2pmed.testing.namespaces import Lan, lan, why_not
from p2pmed.testing.processes import RealNode, real_neighbours, until

reason = cache(why_not)
pytestmark = [pytest.mark.netns, pytest.mark.timeout(240)]
MDNS = "udp dport 5353"
BEACON = "udp dport 7420"


@pytest.fixture(autouse=True)
def permitted() -> None:
    """The machine lets us make a LAN."""
    if reason():
        pytest.skip(reason())


async def peers(node: RealNode) -> list[dict[str, Any]]:
    """Who is connected to ``node``."""
    return list((await node.ask("general.peers", 30))["peers"])


async def took(what: str, question: Callable[[], Awaitable[bool]]) -> None:
    """Wait for it and print how long it took."""
    began = time.monotonic()
    await until(question, what, 60)
    print(f"{what}: {time.monotonic() - began:.2f} s")


def sees(count: int, *nodes: RealNode) -> Callable[[], Awaitable[bool]]:
    """Whether each of ``nodes`` is connected to ``count`` others."""

    async def question() -> bool:
        return all([len(await peers(node)) == count for node in nodes])

    return question


@pytest.mark.promise("near.md", "Peers on one LAN find each other")
async def test_a_village_lan_heals_by_itself(tmp_path: Path) -> None:
    """Join, power cut, no link at the start, cable out and in, another address, a pause, a cut
    switch: always back.

    What was written meanwhile is on every node afterwards.
    """
    with lan(3) as wires:
        async with real_neighbours(tmp_path, wires, Config()) as mesh:
            one, two, three = mesh.nodes
            await asyncio.gather(one.start(), two.start())
            await took("two nodes meet", sees(1, one, two))
            await three.start()
            await took("a newcomer sees all", sees(2, one, two, three))

            await three.kill()
            wires.pull(2)
            await three.start()
            wires.plug(2)
            await took(
                "back after a power cut and a start without a link", sees(2, one, two, three)
            )

            await asyncio.sleep(2)  # a cable that is out again before a look is noticed by silence
            wires.pull(2)
            await took("a pulled cable is noticed", sees(0, three))
            for node in (one, three):
                await node.ask("general.submit", 20, **RECALL)
            wires.plug(2)
            await took("back after the cable", sees(2, one, two, three))
            await took("equal after the cable", _equal(one, two, three))

            wires.readdress(2, "10.77.0.99/24")
            await took("back under another address", _reached_by(three, "10.77.0.99", one, two))

            three.pause()
            await took("a sleeper is given up", sees(1, one, two))
            three.resume()
            await took("back after sleep", sees(2, one, two, three))

            wires.split([0, 1], [2])
            await took("a cut switch is noticed", sees(0, three))
            await two.ask("general.submit", 20, **RECALL)
            wires.heal()
            await took("back after the cut", sees(2, one, two, three))
            await took("equal after the cut", _equal(one, two, three))


RECALL = {
    "kind": "drug.recall",
    "fields": {"gtin": "09506000134352", "lot": "L1", "reason": "contamination"},
}


def _equal(*nodes: RealNode) -> Callable[[], Awaitable[bool]]:
    async def question() -> bool:
        held = [(await node.ask("general.logs", 10))["logs"] for node in nodes]
        return all(logs == held[0] for logs in held)

    return question


def _reached_by(node: RealNode, host: str, *others: RealNode) -> Callable[[], Awaitable[bool]]:
    async def question() -> bool:
        found = [row for other in others for row in await peers(other)]
        addresses = [row["address"] for row in found if row["device"] == node.device]
        return len(addresses) == len(others) and all(host in a or "fe80" in a for a in addresses)

    return question


@pytest.mark.slow
@pytest.mark.parametrize(
    ("dropped", "found_by"),
    [((MDNS,), "beacon"), ((BEACON,), "mDNS"), ((MDNS, f"ether type ip {BEACON}"), "beacon")],
    ids=["mDNS filtered", "beacon filtered", "only IPv6 multicast passes"],
)
@pytest.mark.promise("near.md", "Peers on one LAN find each other")
async def test_either_channel_is_enough(
    dropped: tuple[str, ...], found_by: str, tmp_path: Path
) -> None:
    """Where the router drops the one, the other brings them together."""
    with lan(2) as wires:
        wires.drop(*dropped)
        async with real_neighbours(tmp_path, wires, Config()) as mesh:
            one, two = mesh.nodes
            await asyncio.gather(one.start(), two.start())
            await took(f"two nodes meet by the {found_by}", sees(1, one, two))
            rows = [*(await peers(one)), *(await peers(two))]
            assert {row["found_by"] for row in rows} <= {found_by, "it called us"}


@pytest.mark.slow
async def test_with_all_multicast_filtered_remembered_addresses_carry_it(tmp_path: Path) -> None:
    """Nodes that once met find each other again when nothing announces them any more."""
    with lan(2) as wires:
        async with real_neighbours(tmp_path, wires, Config()) as mesh:
            one, two = mesh.nodes
            await asyncio.gather(one.start(), two.start())
            await took("two nodes meet", sees(1, one, two))
            await one.stop()
            await two.stop()
            wires.drop(MDNS, BEACON)
            await asyncio.gather(one.start(), two.start())
            await took("they meet again", sees(1, one, two))
            rows = [*(await peers(one)), *(await peers(two))]
            assert {row["found_by"] for row in rows} == {"remembered", "it called us"}


@pytest.mark.slow
async def test_addresses_of_different_networks_on_one_wire_are_no_obstacle(tmp_path: Path) -> None:
    """Two machines that were given addresses by hand, and badly, meet over IPv6 link-local."""
    with lan(2) as wires:
        wires.readdress(1, "192.168.7.7/24")
        async with real_neighbours(tmp_path, wires, Config()) as mesh:
            one, two = mesh.nodes
            await asyncio.gather(one.start(), two.start())
            await took("two nodes meet", sees(1, one, two))
            assert "fe80::" in (await peers(one))[0]["address"]


@pytest.mark.slow
async def test_a_node_with_two_interfaces_has_neighbours_on_both(tmp_path: Path) -> None:
    """The clinic's cable and the hospital's Wi-Fi: a cable that is pulled takes only its own."""
    with lan(2) as village, lan(1, net=78) as hospital:
        village.join(1, hospital)
        async with real_neighbours(tmp_path, village, Config()) as mesh:
            home, gateway = mesh.nodes
            ward = RealNode(0, mesh.home("ward", Config()), hospital.command(0), {})
            try:
                await asyncio.gather(home.start(), gateway.start(), ward.start())
                await took("both sides are seen", sees(2, gateway))
                since = {row["device"]: row["up_s"] for row in await peers(gateway)}
                await asyncio.sleep(1)
                village.pull(1)
                await took("one side is lost", sees(1, gateway))
                (left,) = await peers(gateway)
                assert left["device"] == ward.device
                assert left["up_s"] >= since[ward.device]
                village.plug(1)
                await took("and found again", sees(2, gateway))
            finally:
                await ward.stop()


@pytest.mark.slow
async def test_one_address_on_two_machines_is_told_to_people(tmp_path: Path) -> None:
    """They reach each other over IPv6 all the same; whoever hears both says what is wrong."""
    with lan(3) as wires:
        wires.readdress(2, f"{wires.address(1)}/24")
        async with real_neighbours(tmp_path, wires, Config()) as mesh:
            one, *_ = mesh.nodes
            await asyncio.gather(*(node.start() for node in mesh.nodes))
            await took("all are seen", sees(2, one))

            async def is_told() -> bool:
                told = (await one.ask("general.peers", 10))["alarms"]
                return [alarm["text"] for alarm in told] == ["two machines use 10.77.0.2:7420"]

            await took("the double address is told", is_told)


# --- the doctor -----------------------------------------------------------------------------


async def doctor(wires: Lan, node: RealNode, *addresses: str) -> dict[str, str]:
    """What ``p2pmed doctor`` says on ``node``'s machine, by what it is about."""
    asked = [word for address in addresses for word in ("--peer", address)]
    process = await asyncio.create_subprocess_exec(
        *wires.command(node.host),
        *(sys.executable, "-m", "p2pmed", "doctor", "--home", str(node.home), "--json", *asked),
        stdout=asyncio.subprocess.PIPE,
        env={**os.environ, "P2PMED_PASSPHRASE": PASSPHRASE},
    )
    out, _ = await process.communicate()
    told: dict[str, str] = {}
    for row in json.loads(out)["checks"]:
        about, _, says = row["says"].partition(": ") if row["check"] == "peer" else ("", "", "")
        told[about or row["check"]] = f"{told.get(row['check'], '')} {says or row['says']}".strip()
    return told


@pytest.mark.lengthy
async def test_the_doctor_says_what_is_between_two_nodes(tmp_path: Path) -> None:
    """Each cause is made on a real LAN, and the sentence names it."""
    (tmp_path / "ours").mkdir()
    (tmp_path / "foreign").mkdir()
    with lan(4) as wires:
        wires.isolate(1, 0)
        wires.shield(3, "tcp dport 7420")
        wires.route(1, "10.99.0.0/24", by=2)
        async with (
            real_neighbours(tmp_path / "ours", wires, Config()) as mesh,
            real_neighbours(tmp_path / "foreign", wires, Config()) as others,
        ):
            one, two, foreign = mesh.nodes[0], mesh.nodes[1], others.nodes[2]
            await asyncio.gather(one.start(), foreign.start())
            told = await doctor(wires, two)
            assert "client isolation" in told["10.77.0.1:7420"]
            assert "of another network" in told["peers"]

            wires.drop(MDNS)
            await two.start()
            await took("two nodes meet", sees(1, two))
            asked = {
                "10.77.0.1:7420": "both nodes accept each other",
                "10.77.0.1:9": "no node listens",
                "10.77.0.2:7420": "own address",
                "10.77.0.3:7420": "another network",
                "10.77.0.4:7420": "firewall",
                "10.77.0.9:7420": "nobody answers",
                "10.99.0.1:7420": "another subnet",
                "192.0.2.1:7420": "no route",
            }
            told = await doctor(wires, two, *asked)
            assert {address: words in told[address] for address, words in asked.items()} == (
                dict.fromkeys(asked, True)
            )
            assert "drops multicast DNS" in told["multicast"]
            assert "1 connected: clinic-1" in told["peers"]
