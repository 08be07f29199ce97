"""What a lone device answered before a restore, it answers in the ledger that follows."""

from __future__ import annotations

from contextlib import AsyncExitStack, asynccontextmanager

import pytest

from p2pmed.app.admin.stopped_status import status_at_rest
from p2pmed.errors import Conflict
from p2pmed.testing.homes import LocalNetwork, local_network, until
from tests.node.test_province import GTIN, Land, patient_at


@pytest.fixture
async def network(monkeypatch):
    monkeypatch.setattr("p2pmed.replica.membership.restart.LISTEN_MS", 0)
    monkeypatch.setattr("p2pmed.medical.care.prescriptions.service.WAIT_S", 20.0)
    async with local_network() as made:
        yield made


@asynccontextmanager
async def first_life(home, folder):
    async with AsyncExitStack() as stack:
        node = await LocalNetwork(folder, stack).open(home)
        await node.found_mesh()
        yield node
        await until(lambda: not node.status()["pending"], "all is final")
    (home / "boot").unlink()  # as a restore leaves it


async def second_life(network, home):
    node = await network.open(home, connect=False)
    await until(lambda: not node.status()["muted"], "the restart", seconds=60)
    return node


async def test_heights_stay_and_nothing_is_taken_for_another_meshs(network, tmp_path):
    home = network.home("clinic")
    async with first_life(home, tmp_path) as node:
        await patient_at(node)
        await node.drugs.commission(GTIN, "L1", "2090-03-31", ["A"])
        entry = node.find(node.desk.logs.author_log(node.desk.own_log).head)
        place = await node.receipt(entry.id).final()
    height = status_at_rest(home)["height"]
    node = await second_life(network, home)
    assert node.ledger != place.ledger
    assert (node.final_place(entry), node.final_height(entry)) == (place, place.height)
    assert node.mesh.status()["restarted_from"] == {place.ledger.hex(): height}
    for status in (node.status(), node.mesh.status(), status_at_rest(home)):
        assert status["height"] >= height > 1
    assert not node.drugs.stock().judged_elsewhere


async def test_earlier_prescriptions_are_filled_here_and_in_the_next_village(network, tmp_path):
    home = network.home("clinic", place="shan/mu")
    async with first_life(home, tmp_path) as node:
        here, there = [
            await node.prescriptions.issue(
                await patient_at(node), "Metformin 500 mg", "1", times=2, days=30, controlled=True
            )
            for _ in range(2)
        ]
    node = await second_life(network, home)
    south = await network.open(network.home("pharmacy", place="shan/south"))
    await south.found_mesh([south.key])
    await until(lambda: south.desk.chains.height(node.ledger), "it hears of the restart")
    await until(lambda: south.find(there.receipt.id), "the prescription")
    for giver, issued in ((node, here), (south, there)):
        gave = await giver.prescriptions.give(issued.code)
        assert (gave.alone, gave.gave) == (False, "60\u00a0tablets")
    with pytest.raises(Conflict, match=r"Given in full|has been preparing"):
        await south.prescriptions.give(here.code)


async def test_a_recall_from_before_the_restore_reaches_the_province(network, tmp_path):
    land, home = Land(network), network.home("county", place="shan/east")
    land.province = await land.node("authority", "shan", founds=False)
    await land.province.service("province").invite(invitation := land.file())
    async with first_life(home, tmp_path) as county:
        await county.service("province").join(invitation)
        await county.drugs.recall(GTIN, "L9", "sterility")
    county = await second_life(network, home)
    await land.letters(county, county)
    assert land.province.drugs.verify(f"(01){GTIN}(10)L9(21)Z1").recalled
    current = [
        each.ledger for each in county.service("province").show().counties if not each.replaced
    ]
    assert current == [county.ledger]
