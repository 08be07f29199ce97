"""What a county can execute only after an anchor of blocks that came before."""

from __future__ import annotations

from p2pmed.app.drives.bundle_export import export_bundle
from p2pmed.app.drives.bundle_import import import_bundle
from p2pmed.medical import Demographics, PatientName
from p2pmed.medical.care.prescriptions.rules import GIVEN
from p2pmed.medical.supply.drugs.packs import Dispense
from p2pmed.medical.supply.drugs.rows import OPENED_PACK_TABLE, PACK_TABLE
from p2pmed.mesh.county import anchored_height
from p2pmed.mesh.discrepancies import open_discrepancies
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


async def _carry(village, county, stick) -> None:
    await export_bundle(village, stick)
    await import_bundle(county, stick)


async def _patient(village):
    details = Demographics(patient=village.patients.new_pseudonym(), names=(PatientName(text="W"),))
    return (await village.patients.register(details))[0]


async def _stick_is_anchored(village, county, stick) -> None:
    height = village.status()["height"]
    await _carry(village, county, stick)
    await until(lambda: anchored_height(county.final_state(), village.ledger) >= height, "it")


def _packs(node):
    state = node.final_state()
    return dict(PACK_TABLE.scan(state)), dict(OPENED_PACK_TABLE.scan(state))


async def test_what_follows_a_dispensing_on_the_same_stick(tmp_path) -> None:
    """The county ends with the village's packs, step for step, and with no contradiction."""
    async with local_network() as network:
        county, village = await _county_and_village(network)
        await _stick_is_anchored(village, county, tmp_path / "first")
        await _carry(county, village, tmp_path / "back")
        drugs, wang = village.drugs, await _patient(village)
        await drugs.commission(GTIN, "L", "2040-03-31", list("BCDEF"))
        for serial in "ABC":
            await drugs.dispense(GTIN, serial, wang, because="asked")
            await drugs.take_back(GTIN, serial, "not-needed", on_counter=serial != "A")
        for serial in "DEF":
            await drugs.dispense(GTIN, serial, wang, quantity=10, full=30, because="asked")
        steps = [
            await drugs.destroy(GTIN, "returned", ("A",)),
            await drugs.count(GTIN, "L", 4, missing=("B",), reason="broken"),
            await drugs.ship(county.key, GTIN, ["C", "D"]),
            await drugs.count_opened(GTIN, "E", 15, "spilled"),
            await drugs.destroy(GTIN, "wet", ("F",)),
        ]
        await steps[-1].receipt.final()
        await _stick_is_anchored(village, county, tmp_path / "stick")
        assert _packs(county) == _packs(village)
        assert {county.receipt(each.receipt.id).verdict.code for each in steps} == {"applied"}
        assert not open_discrepancies(county.final_state())


async def test_a_prescription_is_given_and_undone_on_the_same_stick(tmp_path) -> None:
    """Its pack is on the shelf again, and can be destroyed."""
    async with local_network() as network:
        county = await network.open(network.home("county", place="shan"))
        await county.found_mesh()
        village = await network.open(network.home("clinic", place="shan/mu"), connect=False)
        await village.found_mesh()
        await village.drugs.commission(GTIN, "L", "2040-03-31", ["A"])
        book, wang = village.prescriptions, await _patient(village)
        issued = await book.issue(wang, "Zinc 20 mg tablet", "1", days=10, because="asked")
        await issued.receipt.final()
        name = issued.receipt.id.hex()
        await book.give(name, scan=(f"(01){GTIN}(21)A",), pack=10, because="asked")
        await book.undo(name)
        await (await village.drugs.destroy(GTIN, "wet", ("A",))).receipt.final()
        await _stick_is_anchored(village, county, tmp_path / "stick")
        assert _packs(county) == _packs(village)
        assert [bool(row.undone) for _, row in GIVEN.scan(county.final_state())] == [True]
        assert not open_discrepancies(county.final_state())
