"""A neighbour's disk says of nothing that was handed out, booked or thrown away whose it was."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from p2pmed.identity.persons import PersonKeys
from p2pmed.kinds.registry import Registry
from p2pmed.medical import Demographics, PatientName, kinds
from p2pmed.medical.care.vaccines.events import SeriousReaction
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.supply.coldchain import ColdItem, ColdOutside
from p2pmed.medical.supply.coldchain.rules import ColdWithdraw
from p2pmed.medical.supply.drugs.alerts import CallOutcome
from p2pmed.medical.supply.drugs.pack_alerts import CopyFinding
from p2pmed.medical.supply.equipment.service import find_device
from p2pmed.medical.supply.medicines.table_file import example
from p2pmed.medical.supply.stockbook.norms import read_norms
from tests.medical.patient.search.test_search_raw_copy import every_row
from tests.medical.record.test_who_can_link import standing_with, values

GTIN, OTHER = "09506000134352", "09506000134369"
LABEL = f"(01){OTHER}(21)SN77"
CANARIES = ("Quetzalwang", "0991777234")
FOLDERS = (
    *("appointments", "coldchain", "drugs", "equipment", "prescriptions", "prices", "products"),
    *("stockbook", "supplies", "vaccines", "waste"),
)


NAMES = {
    kind.name for kind in Registry(kinds()) if set(kind.body.__module__.split(".")) & set(FOLDERS)
} - {"prescription.void"}
"""Types of all that can be spent only once; a void names the patient and no prescription."""


async def registered(clinic: Any, family: str, phone: str) -> bytes:
    who = Demographics(
        patient=clinic.patients.new_pseudonym(),
        names=(PatientName(family=family),),
        birth_date=f"{clinic_today(clinic).year}-01-01",
        phone=phone,
    )
    patient, _ = await clinic.patients.register(who)
    return patient


async def publish(county: Any) -> None:
    """Tables of an office: they know no patient."""
    await county.products.publish(f"gtin,name,unit,units\n{GTIN},Amoxicillin 250 mg,tablet,100\n")
    await county.prices.publish(f"gtin,amount,currency\n{GTIN},250.00,CNY\n")
    await county.medicines.adopt()
    await county.prices.set("Zinc 20 mg tablet", "35.00", currency="CNY", per=100)
    await county.prices.set("Zinc 20 mg tablet", "3.50", currency="CNY", per=100, mistake=True)
    await county.prescriptions.publish(example())
    await county.vaccines.publish(since=0)
    await county.cold.publish()
    await county.submit(
        read_norms({"source": "x", "norms": [{"name": "gift.patients", "value": 5, "text": ""}]})
    )


async def hand_out(clinic: Any, north: Any, county: Any, patient: bytes, meet: Any) -> None:
    """Packs: to a patient, in part, back again, and from place to place."""
    drugs = clinic.drugs
    await drugs.commission(GTIN, "L1", "2090-03", count=9, prefix="A")
    await drugs.redate(GTIN, "L1", "2090-04")
    for serial in ("A0001", "A0002"):
        await drugs.dispense(GTIN, serial, patient)
    await drugs.dispense(GTIN, "A0003", patient, quantity=20)
    await drugs.take_back(GTIN, "A0002", "not-needed")
    await drugs.destroy(GTIN, "expired", ("A0002",))
    await drugs.count(GTIN, "L1", 6, missing=("A0004",), reason="broken")
    await clinic.prices.paid(GTIN, "A0001", "250.00")
    await drugs.pack("00106141412345678908", (f"(01){GTIN}(21)A0005",))
    await drugs.unpack("00106141412345678908")
    sent = [await drugs.ship(north.key, GTIN, (serial,)) for serial in ("A0003", "A0007")]
    await meet(clinic, north, county)
    for each in sent:
        await north.drugs.receive(each.receipt.id)


async def recall(clinic: Any, north: Any, county: Any, maker: Any, meet: Any, file: Path) -> None:
    """A lot is released, seen where it cannot be, recalled, and its patients are called."""
    file.write_text("sterile")
    await maker.drugs.commit_record(OTHER, "L9", "sterility-test", str(file))
    await maker.drugs.release(OTHER, "L9")
    await north.drugs.scan(f"(01){GTIN}(21)A0008")
    await meet(clinic, north)
    (alert,) = north.drugs.alerts().packs
    await north.drugs.settle(alert.id, CopyFinding.WRONG_SCAN)
    await county.drugs.recall(GTIN, "L1", "mould")
    await meet(clinic, north, county, maker)
    await clinic.drugs.called(GTIN, "L1", "A0001", CallOutcome.STOPPED)


async def prescribe(clinic: Any, patient: bytes) -> None:
    """Three sheets: given in part and taken back, prepared and released, and cancelled."""
    plan = {"times": 2, "days": 5, "because": "She is not here to be weighed."}
    first, second = [
        await clinic.prescriptions.issue(patient, "Metformin 500 mg", "1", **plan) for _ in range(2)
    ]
    await clinic.prescriptions.give(first.code, 4, box_empty=True)
    await clinic.prescriptions.undo(first.code)
    await clinic.prescriptions.hold(second.code)
    await clinic.prescriptions.release(second.code)
    await clinic.prescriptions.cancel(second.code, "allergy")


async def use_up(clinic: Any, patient: bytes) -> None:
    """A gift that the patient gets some of, stock, and a vaccine that made her ill."""
    stock, supplies = clinic.stock, clinic.supplies
    await stock.item("net", "Bed net")
    await stock.least("net", "10")
    gift = (await supplies.pledge("Rotary", ("net=100",))).receipt.id
    await supplies.accept(gift, reason="the rains")
    await supplies.receive(gift, "net", "100")
    asked = await supplies.request(gift, "net", "20", "ward 2")
    second = PersonKeys.generate(clinic.desk.entropy)
    await supplies.approve(asked.id, second=(second,))
    await supplies.hand_out(gift, "net", "20", "ward 2")
    given = await stock.move("net", "2", source="ward 2", patient=patient)
    await stock.undo(given.receipt.id)
    note = await stock.delivery("item,name,unit,quantity\ntape,Tape,roll,5\nlint,Lint,roll,5\n")
    await stock.count("tape", "2")
    await stock.undo(note.receipt.id, item="tape")
    await stock.count("net", "79")
    for size in (10, 20):
        await stock.receive("lint", "1 box", lot=f"B{size}", pack=size)
    await stock.item("penta", "Pentavalent", unit="dose", packs=("vial=10",))
    await stock.receive("penta", "1 vial", lot="L42")
    await clinic.vaccines.open_vial("penta")
    dose = await clinic.vaccines.give(patient, "penta", because="She leaves tomorrow.")
    ill = SeriousReaction.HOSPITAL
    await clinic.vaccines.reaction(dose.receipt.id, "fever", serious=ill)
    await clinic.vaccines.evening()


async def keep(clinic: Any, county: Any, meet: Any) -> None:
    """Refrigerators, devices and waste."""
    await clinic.cold.read("fridge-1", clinic.cold.degrees("4"))
    await clinic.submit(ColdWithdraw("fridge-1", clinic.desk.now_ms(), (), None))
    kept = ColdItem(GTIN, "L1")
    await clinic.submit(ColdOutside((kept,), team="A", since=1, until=2))
    held = await clinic.cold.hold(GTIN, "L1", "frozen")
    await clinic.cold.discard(held.receipt.id, "frozen")
    pump = await clinic.equipment.register("Pump", "pump", LABEL)
    device = find_device(clinic.desk, pump.number)
    await clinic.equipment.fault(device, "it is loud")
    await clinic.equipment.release(device, "new bearing")
    await county.equipment.recall(OTHER, "battery burns")
    if hasattr(clinic, "waste"):
        for number in ("0010", "0011", "0012"):
            await clinic.waste.seal(number, "sharps", "2.1")
        await clinic.waste.settle("0011", "it was opened")
        given = await clinic.waste.give("Truck 7", ("0010",))
        await clinic.waste.take(given.receipt.id)
        await clinic.waste.treat("burnt")
    await meet(clinic, county)
    for event in county.vaccines.events().events:
        await county.vaccines.investigate(event.event, "vial-good", usable=True)
        await clinic.vaccines.retract(event.event)


async def book(clinic: Any, patient: bytes) -> None:
    """A bed of the clinic's own, which is not needed after all."""
    day = clinic.desk.days.this_day() + 7
    await clinic.appointments.offer(clinic.key, "Maternity bed", day, at=(540,), weeks=1)
    (free,) = clinic.appointments.free().times
    booked = await clinic.appointments.book(patient, free.slot)
    await clinic.appointments.cancel(booked.receipt.id.hex(), "better")


@pytest.mark.promise("threats.md", "joining packs and prescriptions")
@pytest.mark.usefixtures("whole_logs")
async def test_a_neighbours_disk_tells_of_nothing_whose_it_was(
    opened_at: Any, meet: Any, tmp_path: Path
) -> None:
    """One patient gets all that a clinic gives. What stands with her record stands in no entry
    of stock, packs, appointments and so on, and her name nowhere on the neighbour's disk.
    """
    clinic, north = await opened_at("clinic"), await opened_at("north", place="shan/north")
    county = await opened_at("county", "county", "shan")
    maker = await opened_at("maker", "manufacturer", "city/maker")
    await publish(county)
    await meet(clinic, north, county, maker)
    patient = await registered(clinic, *CANARIES)
    other = await registered(clinic, "Li", "0991555111")
    await prescribe(clinic, patient)
    await hand_out(clinic, north, county, patient, meet)
    await recall(clinic, north, county, maker, meet, tmp_path / "test.txt")
    await use_up(clinic, patient)
    await keep(clinic, county, meet)
    await book(clinic, patient)
    await meet(clinic, north, county, maker)
    assert "drug.dispense" in NAMES
    told = [entry for entry in entries(north) if entry.kind in NAMES]
    assert {entry.kind for entry in told} == NAMES, "write the missing ones in this story"
    hers = beside(north, patient) - beside(north, other)  # what stands with both names nobody
    assert patient in hers
    for entry in told:
        envelope = entry.envelope
        found = hers & {entry.id, envelope.subject, *envelope.refs, *values(envelope.body)}
        assert not found, f"{entry.kind} says whose it was"
        assert patient not in entry.raw, f"{entry.kind} names her"
    rows = b"\0".join(every_row(north))
    assert not [word for word in CANARIES if word.encode() in rows]


def beside(node: Any, patient: bytes) -> set[bytes]:
    """A patient's pseudonym, the entries under it, and all that stands in them."""
    own = {entry.id for entry in node.patients._entries(patient)}
    return standing_with(node, patient) | own | {patient}


def entries(node: Any) -> list[Any]:
    """All that a node's disk holds."""
    logs = node.inner.replica.logs
    return [entry for log_key in logs for entry in logs.entries(log_key.key, 0, log_key.next_seq)]
