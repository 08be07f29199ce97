"""Stock and gifts in a mesh that orders them: the same sums and verdicts at both places."""

from __future__ import annotations

import asyncio
from typing import Any

from p2pmed.identity.persons import PersonKeys
from p2pmed.testing import local_network


async def known(node: Any, receipt: Any) -> None:
    """Wait until an entry is there, and final."""
    for _ in range(100):
        if node.find(receipt.id) is not None:
            break
        await asyncio.sleep(0.05)
    verdict = (await node.receipt(receipt.id).final(timeout=10)).verdict
    assert verdict.applied, verdict.code


async def test_two_places_keep_one_book() -> None:
    """A gift is accepted, approved and sent; what left one store lies in the other, and what nobody
    may have twice is ordered.
    """
    async with local_network() as network:
        homes = [
            network.home("clinic", name="Mu", place="shan/mu"),
            network.home("clinic", name="North", place="shan/north"),
        ]
        mu, north = [await network.open(home) for home in homes]
        await network.found_mesh()
        named = await mu.stock.item("net", "Bed net")
        await known(north, named.receipt)
        pledged = await mu.supplies.pledge("Rotary", ("net=100",))
        gift = pledged.receipt.id
        accepted = await mu.supplies.accept(gift, reason="the rains")
        await mu.supplies.receive(gift, "net", "100")
        asked = await mu.supplies.request(gift, "net", "20", "ward 2")
        matron = PersonKeys.generate(mu.desk.entropy)
        approved = await mu.supplies.approve(asked.id, second=(matron,))
        quota = await mu.supplies.quota(gift, "net", "50", "shan/north")
        sent = await mu.supplies.hand_out(gift, "net", "50", "shan/north")
        for answer in (accepted, approved, quota, sent):
            await known(north, answer.receipt)
        came = await north.stock.receive("net", "50", sent=True)
        await known(mu, came.receipt)
        for node in (mu, north):
            lying = {each.place: each.quantity for each in node.stock.show("shan").lying}
            assert lying == {"shan/mu": 50, "shan/north": 50}
        assert (await north.supplies.hand_out(gift, "net", "50", "ward 1")).warnings == ()
        assert mu.discrepancies() == []
