"""One pack of a published shipment, from its maker to a patient, over two counties and by stick."""

from __future__ import annotations

import json

import pytest
from published import DATA

from p2pmed.medical import Demographics, PatientName

FILE = DATA / "openepcis/derived/GS1_US_Pharma_Example_2_2_1_1.epcis20.json"
PACK, PALLET = "urn:epc:id:sgtin:030001.0012345.11", "urn:epc:id:sscc:030001.41234567890"
CASE = "urn:epc:id:sgtin:030001.1012345"


@pytest.mark.skipif(not FILE.exists(), reason="no EPCIS sample data; set P2PMED_DATA")
async def test_a_pack_goes_over_two_counties_to_a_patient(opened_at, meet):
    """Each county has a ledger of its own and sees every step; only the clinic knows to whom."""
    maker = await opened_at("maker", "manufacturer", "east/maker")
    store = await opened_at("store", "county", "east")
    clinic = await opened_at("clinic", "clinic", "west/mu")
    everybody = (maker, store, clinic)
    await meet(*everybody)
    await store.found_mesh(name="east")
    await clinic.found_mesh(name="west")

    for event in json.loads(FILE.read_text())["epcisBody"]["eventList"]:
        packs = event.get("epcList", [])
        if event["bizStep"] == "commissioning" and not packs[0].startswith((CASE, PALLET)):
            lot = event["ilmd"]["cbvmda:lotNumber"]
            for pack in packs:  # they are past their date: the ledger is told a later one
                await maker.drugs.commission(pack, lot, "2090-03-27")
        if event["bizStep"] == "packing":
            box, inside = event["parentID"], tuple(event["childEPCs"])
            assert (await maker.drugs.pack(maker.drugs.box_of(box), inside)).receipt.verdict.applied
    assert len(maker.drugs.box(maker.drugs.box_of(PALLET)).lots[0].serials) == 12

    sent = await maker.drugs.ship(store.key, PALLET)
    await meet(*everybody)
    await store.drugs.receive(sent.receipt.id)
    onwards = await store.drugs.ship(clinic.key, f"{CASE}.110")  # one case of the three
    assert onwards.packs == 4
    await meet(*everybody)
    await clinic.drugs.receive(onwards.receipt.id)
    who = Demographics(patient=clinic.patients.new_pseudonym(), names=(PatientName(family="Htun"),))
    patient, _ = await clinic.patients.register(who)
    given = await clinic.drugs.dispense(PACK, None, patient)
    assert given.receipt.verdict.applied
    await given.receipt.final(timeout=10)
    await meet(*everybody)

    for node in everybody:
        traced = node.drugs.trace(PACK)
        assert [(step.what, step.by.name) for step in traced.steps][:5] == [
            ("commissioned", "maker"),
            ("shipped", "maker"),
            ("received", "store"),
            ("shipped", "store"),
            ("received", "clinic"),
        ]
    assert clinic.drugs.trace(PACK).steps[-1].patient == patient
    assert store.drugs.patient_of(given.receipt.id) is None
    assert len(store.drugs.stock().lots[0].serials) == 8
