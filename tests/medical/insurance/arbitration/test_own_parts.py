"""A dispute between villages as ``init`` makes them: each holds only its own part."""

from __future__ import annotations

import asyncio

import pytest
import skipping_time

from p2pmed.medical.insurance.arbitration.rules import CLAIM_SCOPE
from p2pmed.replica.county_sync.whole_logs.shared_logs import SharedLogs
from p2pmed.testing import local_network
from p2pmed.testing.homes import ACCEPTS
from p2pmed.values import replace
from tests.medical.insurance.arbitration.court import ARBITERS, PLACES, arbiter, court, qualify


async def rest(*nodes):
    await asyncio.sleep(20)


@pytest.mark.parametrize("by_need", [True, False])
def test_parties_and_arbiters_get_their_dispute_however_late_its_logs_come(
    monkeypatch, request, by_need
):
    if not by_need:
        request.getfixturevalue("whole_logs")

    async def story(move_wall):
        async with local_network() as network:
            nodes = {}
            for key, (name, role, place) in PLACES.items():
                home = network.home(role, name=name, place=place)
                policy = replace(ACCEPTS, own_part=True)
                nodes[key] = await network.open(home, mesh=policy, connect=False)
                await nodes[key].found_mesh()
            for node in (each for each in nodes.values() if each is not nodes["office"]):
                node.dial(f"127.0.0.1:{nodes['office'].port}")
            it = await court(nodes, rest, arbiters=1)
            await qualify(it, CLAIM_SCOPE)
            asked = {"claim": it.claim, "office": it.office.key, "words": "It was urgent"}
            dispute = (await it.clinic.arbitration.open(**asked, amount="72.00")).id
            await rest()
            await it.insurer.arbitration.evidence(dispute, words="We keep the cut")
            await rest()

            async def stage():
                return (await it.clinic.arbitration.show(dispute)).stage

            assert await stage() == "panel"
            with monkeypatch.context() as slow:  # the seat comes long before what it rests on
                slow.setattr(SharedLogs, "_announce_all", lambda logs, turn: None)
                await it.office.arbitration.seat(dispute, arbiters=tuple(it.people.values()))
                await rest()
                assert await stage() == ("votes" if by_need else "not_known")
            await asyncio.sleep(90)
            assert await stage() == "votes"
            async with arbiter(it, ARBITERS[0]) as acts:
                await acts.vote(dispute, reasons="Not needed", reject=True)
            await rest()
            assert await stage() == "decided"

    skipping_time.run(story, 1)
