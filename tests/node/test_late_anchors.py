"""What a county can execute only after an anchor of blocks that came before."""

from __future__ import annotations

from p2pmed.medical.supply.drugs.packs import Dispense
from p2pmed.mesh.county import anchored_height
from p2pmed.node.stick.reading import import_bundle
from p2pmed.node.stick.writing import export_bundle
from p2pmed.testing.homes import local_network, until

GTIN = "09506000134352"


async def _county_and_village(network):
    county = await network.open(network.home("county", place="shan"))
    await county.found_mesh()
    village = await network.open(network.home("pharmacy", place="shan/mu"), connect=False)
    await village.found_mesh()
    await (await village.drugs.commission(GTIN, "L", "2040-03-31", ["A"])).receipt.final()
    return county, village


async def test_a_successor_is_anchored_after_blocks_of_anchors_only() -> None:
    """A connected village's last blocks order nothing but the county's anchors."""
    async with local_network() as network:
        county, village = await _county_and_village(network)
        lost = village.ledger
        village.dial(f"127.0.0.1:{county.port}")

        def rests() -> bool:
            rows = county.inner.replica.anchoring.village_progress()
            return any(0 < row["executed"] < row["height"] and not row["due"] for row in rows)

        await until(rests, "blocks that wait")
        assert anchored_height(county.final_state(), lost) < village.status()["height"]
        await village.found_mesh([], successor=True)
        spent = await village.submit(Dispense(gtin=GTIN, serial="A"), patient=b"p" * 16)
        await spent.anchored(timeout=12)


async def test_a_pack_is_given_and_taken_back_before_the_county_hears(tmp_path) -> None:
    """The county orders the return before the anchor that executes the dispensing."""
    async with local_network() as network:
        county, village = await _county_and_village(network)
        await (await village.submit(Dispense(gtin=GTIN, serial="A"), patient=b"p" * 16)).final()
        back = (await village.drugs.take_back(GTIN, "A", "not-needed")).receipt
        await back.final()
        await export_bundle(village, tmp_path / "stick")
        await import_bundle(county, tmp_path / "stick")
        height = village.status()["height"]
        await until(lambda: anchored_height(county.final_state(), village.ledger) == height, "it")
        assert county.receipt(back.id).verdict.code == "applied"
