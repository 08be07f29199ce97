"""A pallet of 20,000 packs, and the largest shipment, move in a mesh without holding the loop."""

from __future__ import annotations

import asyncio
import json
import sys
from contextlib import asynccontextmanager

import pytest
from test_parsers_at_size import not_held

from p2pmed import Config, open_node
from p2pmed.bench import worker
from p2pmed.bench.village import village
from p2pmed.medical.exchange.epcis.documents import read_document
from p2pmed.medical.supply.drugs.custody import PACKS_PER_ENTRY_MAX
from p2pmed.testing import until
from tests.medical.exchange.epcis_server.epcis_events import document, event

pytestmark = [
    pytest.mark.slow,
    pytest.mark.timeout(1_800),
    pytest.mark.skipif(sys.platform != "linux", reason="other clocks of a thread are too coarse"),
]

PALLET = "urn:epc:id:sscc:0614141.1234567890"
PACK = "urn:epc:id:sgtin:0614141.007346."
LOT = {"cbvmda:lotNumber": "L", "cbvmda:itemExpirationDate": "2099-01-01"}
HALVES = [[f"{PACK}{n}" for n in range(first, first + 10_000)] for first in (0, 10_000)]


async def captured(node, said):
    """Until the event is final."""
    parsed = await asyncio.to_thread(read_document, json.dumps(document(said)).encode())
    logs, log = node.desk.logs, node.desk.own_log
    async with not_held(said["bizStep"]):
        assert await node.epcis.keep(parsed, proceed=False) == []
        await node.receipt(logs.id_at(log, logs.next_seq(log) - 1)).final(timeout=600)


@asynccontextmanager
async def in_a_mesh(tmp_path):
    """The neighbour has its own process, so that the loop runs one node, as in a clinic."""
    config = Config(host="127.0.0.1", port=0, discovery=False)
    async with (
        village(tmp_path / "village", 1) as mesh,
        open_node(mesh.home(), passphrase=worker.PASSPHRASE, config=config) as node,
    ):
        await mesh.nodes[0].ask("dial", address=f"127.0.0.1:{node.port}")
        formation = node.inner.replica.bootstrap.formation
        await until(lambda: len(formation.in_sight) == 2, "the neighbour")
        await node.found_mesh(formation.in_sight, engine="raft")
        yield node, bytes.fromhex((await mesh.nodes[0].ask("status"))["key"])


async def test_the_largest_shipment_leaves_in_its_box_and_comes_back(tmp_path) -> None:
    """Each step is one transaction, which no block can divide."""
    gtin, box = "09506000134352", "00106141412345678908"
    serials = tuple(f"{n:020}" for n in range(PACKS_PER_ENTRY_MAX))

    async def final(what, act):
        async with not_held(what):
            receipt = (await act).receipt
            await receipt.final(timeout=600)
        assert receipt.verdict.code == "applied"
        return receipt.id

    async with in_a_mesh(tmp_path) as (node, neighbour):
        drugs = node.drugs
        await drugs.commission(gtin, "L", "2099-01-01", ("first",))  # loads the code
        await drugs.pack("00106141412345678915", (f"(01){gtin}(21)first",))
        await final("commission", drugs.commission(gtin, "L", "2099-01-01", serials))
        await final("pack", drugs.pack(box, tuple(f"(01){gtin}(21){each}" for each in serials)))
        shipment = await final("ship", drugs.ship(neighbour, box))
        await final("receive", drugs.receive(shipment))
        await final("destroy", drugs.destroy(gtin, "expired", serials))
        assert [each for lot in drugs.stock().lots for each in lot.serials] == ["first"]


async def test_a_pallet_is_made_and_destroyed(tmp_path) -> None:
    """Over EPCIS, which writes it in many transactions."""
    async with in_a_mesh(tmp_path) as (node, _):
        await node.epcis.events()  # loads the code
        for number, packs in enumerate(HALVES):
            await captured(
                node, event(number, epcList=packs, action="ADD", bizStep="commissioning", ilmd=LOT)
            )
            packed = event(2 + number, type="AggregationEvent", action="ADD", bizStep="packing")
            del packed["epcList"]
            await captured(node, packed | {"parentID": PALLET, "childEPCs": packs})
        assert sum(len(lot.serials) for lot in node.drugs.stock().lots) == 20_000
        await captured(node, event(4, epcList=[PALLET], bizStep="destroying", action="DELETE"))
        async with not_held("the views afterwards"):
            await node.views.refresh(*(each for each in node.views.declared() if each.is_public))
        assert not any(lot.serials for lot in node.drugs.stock().lots)
