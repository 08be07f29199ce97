"""A shipment of medicines, as GS1 US publishes it in XML, from its maker to a patient."""

from __future__ import annotations

import json
from typing import Any

import pytest
from epcis_events import CONTEXT, event
from epcis_events import document as document_of
from published import DATA

from p2pmed.medical import Demographics, PatientName
from p2pmed.medical.exchange.epcis import service
from p2pmed.medical.exchange.epcis.documents import as_json, read_document
from p2pmed.medical.exchange.epcis.members import EpcisFieldError
from p2pmed.node.node import Node
from p2pmed.testing import local_network, until

FILE = DATA / "openepcis/1.2/EPCIS/XML/Capture/Documents/GS1_US_Pharma_Example_2_2_1_1.xml"
PACK = ("00300010123455", "11")
PALLET = "00403000112345678901"
ADDRESSEE = "0399999999991"


async def steps(node: Node, epc: str) -> list[tuple[str, str]]:
    """What happened to something, the oldest first, and how it is known."""
    asked = (f"MATCH_anyEPC={epc}", "orderDirection=ASC", "orderBy=recordTime")
    found = await node.epcis.events(asked)
    return [(each.step, each.id.partition(":")[0]) for each in found.events]


@pytest.mark.skipif(not FILE.exists(), reason="no EPCIS sample data; set P2PMED_DATA")
async def test_a_pack_is_followed_from_its_maker_to_a_patient() -> None:
    """The maker's events move its packs, the clinic's ledger goes on, and EPCIS tells all of it."""
    raw = FILE.read_bytes().replace(b"2025-03-27", b"2035-03-27")
    async with local_network("manufacturer", "clinic", place="") as network:
        maker, clinic = network.nodes
        await network.in_sight()
        stands = (await clinic.epcis.place(ADDRESSEE)).receipt
        await until(lambda: maker.find(stands.id), "the clinic's number is known")
        document = read_document(raw, xml=True)
        assert await maker.epcis.keep(document, proceed=False) == []
        assert maker.drugs.stock().lots == ()
        assert maker.drugs.box(PALLET).lots[0].serials[0] == "11"
        (leaving,) = maker.drugs.stock().leaving
        assert leaving.packs == 12  # in 3 cases on one pallet

        await until(lambda: clinic.drugs.stock().coming, "the shipment is announced")
        (coming,) = clinic.drugs.stock().coming
        await clinic.drugs.receive(coming.shipment)
        who = Demographics(
            patient=clinic.patients.new_pseudonym(), names=(PatientName(family="Htun"),)
        )
        patient, _ = await clinic.patients.register(who)
        handed = await clinic.drugs.dispense(*PACK, patient)
        assert handed.receipt.verdict.applied, handed.receipt.meaning

        pack = "urn:epc:id:sgtin:030001.0012345.11"
        lived = [("commissioning", "ni"), ("packing", "ni"), ("receiving", "urn")]
        assert await steps(clinic, pack) == [*lived, ("dispensing", "urn")]
        pallet = "urn:epc:id:sscc:030001.41234567890"
        assert [step for step, _ in await steps(clinic, pallet)] == [
            *("commissioning", "packing", "shipping"),
        ]
        told = await clinic.epcis.events(("EQ_bizStep=dispensing",))
        assert patient.hex() not in repr(told)


@pytest.mark.skipif(not FILE.exists(), reason="no EPCIS sample data; set P2PMED_DATA")
async def test_packs_of_a_maker_outside_the_mesh_are_taken_in_as_they_come() -> None:
    """The wholesaler's file alone moves nothing: it tells of packs that are elsewhere."""
    came = {
        "@context": CONTEXT,
        "type": "ObjectEvent",
        "action": "OBSERVE",
        "bizStep": "receiving",
        "eventTime": "2026-12-01T10:00:00Z",
        "eventTimeZoneOffset": "+00:00",
        "epcList": ["urn:epc:id:sgtin:030001.1012345.110"],  # one case of three
    }
    async with local_network("clinic") as network:
        (clinic,) = network.nodes
        sent = read_document(FILE.read_bytes(), xml=True)
        assert await clinic.epcis.keep(sent, proceed=False) == []
        assert clinic.drugs.stock().lots == ()
        assert await clinic.epcis.keep(read_document(as_json(came)), proceed=False) == []
        (lot,) = clinic.drugs.stock().lots
        assert (lot.gtin, lot.lot, lot.expiry) == (PACK[0], "A123", "2025-03-27")
        assert lot.serials == ("11", "12", "13", "14")
        bad = {**came, "action": "DELETE", "bizStep": "destroying"}
        assert await clinic.epcis.keep(read_document(as_json(bad)), proceed=False) == []
        assert clinic.drugs.stock().lots == ()


async def test_one_delivery_of_many_lots_moves_whole_or_not_at_all(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """What one event cannot name is refused with the reason, and nothing of it is kept."""
    serials = [f"urn:epc:id:sgtin:030001.0012345.{number}" for number in range(66)]
    made = [
        event(0, action="ADD", bizStep="commissioning", epcList=[serial])
        | {"ilmd": {"cbvmda:lotNumber": f"L{at}", "cbvmda:itemExpirationDate": "2035-01-31"}}
        for at, serial in enumerate(serials)
    ]
    sent = event(1, epcList=serials)
    come = event(2, bizStep="receiving", epcList=serials)
    async with local_network("clinic") as network:
        (clinic,) = network.nodes

        async def keep(*events: Any) -> None:
            document = read_document(json.dumps(document_of(*events)).encode())
            assert await clinic.epcis.keep(document, proceed=False) == []

        await keep(*made, sent)
        assert clinic.drugs.stock().lots == ()
        with monkeypatch.context() as patch:
            patch.setattr(service, "ACTS_MAX", 65)
            with pytest.raises(EpcisFieldError, match="more than 65 shipments or lots"):
                await keep(come)
        assert clinic.drugs.stock().lots == ()
        await keep(come)
        assert len(clinic.drugs.stock().lots) == 66
