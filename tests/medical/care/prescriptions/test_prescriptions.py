"""A day with prescriptions: doctor, patient and pharmacists, together and cut off."""

from __future__ import annotations

import asyncio
from typing import Any
from unittest.mock import Mock

import msgspec
import pytest

from p2pmed.errors import INPUT_ERRORS, Conflict, DiskFull, Invalid, NotFound
from p2pmed.functions.typed_lookups import day_text
from p2pmed.identity.persons import PersonKeys
from p2pmed.medical import AllergyIntolerance, Demographics, PatientName
from p2pmed.medical.care.prescriptions.rows import State
from p2pmed.medical.care.prescriptions.sheet import number_of
from p2pmed.medical.care.visits.argument_types import After
from p2pmed.medical.supply.medicines.table_file import example
from p2pmed.node.home.config import Config
from p2pmed.node.node import open_node
from p2pmed.testing import local_network, until
from p2pmed.testing.homes import ACCEPTS, PASSPHRASE
from tests.medical.record.test_who_can_link import known_to_all, standing_with, values

GTIN = "09506000134352"


async def registered(clinic: Any) -> bytes:
    who = Demographics(
        patient=clinic.patients.new_pseudonym(),
        names=(PatientName(family="Wang", given=("Mei",)),),
        birth_date="1968-05-01",
        phones=("0991 234",),
    )
    patient, _ = await clinic.patients.register(who)
    return patient


async def test_a_day_with_a_connection() -> None:
    """The doctor prescribes, the patient shows the sheet, one pharmacy gives part of it and owes
    the rest; another one is told who prepares it; the record has all of it as FHIR.
    """
    async with local_network() as network:
        homes = [
            network.home("clinic", name="Mu clinic", place="shan/mu"),
            network.home("pharmacy", name="North", place="shan/north"),
            network.home("pharmacy", name="South", place="shan/south"),
        ]
        clinic, north, south = [await network.open(home) for home in homes]
        await network.found_mesh()
        patient = await registered(clinic)
        issued = await clinic.prescriptions.issue(
            patient, "Amoxicillin 250 mg", "500 mg", times=3, days=7, phone="0991 100"
        )
        assert issued.quantity == "42\u00a0tablets"
        await issued.receipt.final(timeout=10)
        for pharmacy in (north, south):
            receipt = await until_known(pharmacy, issued.receipt.id)
            assert receipt is not None
        seen = north.prescriptions.show(issued.code)
        assert (seen.patient, seen.medicine, seen.left) == ("Mei Wang", "Amoxicillin 250 mg", 42)
        assert seen.dose == "2\u00a0tablets 3 times a day"
        gave = await north.prescriptions.give(issued.code, 14)
        assert (gave.alone, gave.owed) == (False, "28\u00a0tablets")
        held = await north.prescriptions.hold(issued.code)
        await held.receipt.final(timeout=10)
        await until_known(south, held.receipt.id)
        with pytest.raises(Conflict, match="shan/north has been preparing it"):
            await south.prescriptions.give(issued.code, 28)
        with pytest.raises(Conflict, match="Only 28\u00a0tablets are left"):
            await north.prescriptions.give(issued.number, 42)  # the hold made the number enough
        last = await north.prescriptions.give(issued.number)
        assert (last.gave, last.owed) == ("28\u00a0tablets", "")
        await until_known(clinic, last.receipt.id)
        [row] = clinic.prescriptions.unfinished(patient=patient).prescriptions
        assert row.state is State.FILLED
        items = await clinic.timelines.of(patient)
        told = [msgspec.json.decode(item.resource) for item in items if "Medic" in item.kind]
        assert [each["status"] for each in told] == ["completed"] * 3
        assert [each.get("quantity", {}).get("value") for each in told] == [None, 14, 28]


async def until_known(node: Any, entry_id: bytes) -> Any:
    for _ in range(500):
        if node.find(entry_id) is not None and node.final_height(node.find(entry_id)) is not None:
            await node.catch_up()
            return node.receipt(entry_id)
        await asyncio.sleep(0.02)
    raise TimeoutError("a transaction that did not come")


async def test_two_villages_that_are_cut_off(opened_at: Any, meet: Any) -> None:
    """Each pharmacy works from the sheet: the one that is named gives all of it, the other one a
    week's supply. When they meet, both are told, and the patient's record has both.
    """
    clinic = await opened_at("clinic", "clinic", "shan/mu")
    north = await opened_at("north", "pharmacy", "shan/north")
    south = await opened_at("south", "pharmacy", "shan/south")
    for node in (clinic, north, south):
        await node.found_mesh(name="alone")
    await meet(clinic, north, south)
    patient = await registered(clinic)
    issued = await clinic.prescriptions.issue(
        patient, "Metformin 500 mg", "1", times=2, days=30, pharmacy="shan/north"
    )
    assert clinic.prescriptions.sheet(issued.receipt.id.hex()).shown.why_not == ""  # north reads it
    seen = south.prescriptions.show(issued.code)
    assert (seen.known, seen.left, seen.why_not) == (
        False,
        60,
        "Only shan/north may fill this one.",
    )
    with pytest.raises(Conflict, match="14\u00a0tablets may be given now"):
        await south.prescriptions.give(issued.code)
    with pytest.raises(Invalid, match="box on the paper prescription empty"):
        await south.prescriptions.give(issued.code, 14)
    week = await south.prescriptions.give(issued.code, 14, box_empty=True)
    with pytest.raises(Conflict, match="none may be given now, after 14"):
        await south.prescriptions.give(issued.code, 1, box_empty=True)
    whole = await north.prescriptions.give(issued.code)
    assert (week.alone, whole.alone, whole.gave) == (True, False, "60\u00a0tablets")
    await meet(clinic, north, south)
    sides = {week.receipt.id, whole.receipt.id}
    for node in (clinic, north, south):
        [row] = node.contradictions.unresolved().discrepancies
        assert {row.first, row.second} == sides
        assert row.reason == "prescription_twice"
        assert row.about == (f"prescription number {issued.number}",)
        seen = node.prescriptions.show(issued.code)
        assert seen.given == 74
        assert seen.why_not.startswith("74 of 60\u00a0tablets were given, at shan/")
        await until(
            lambda node=node: (
                {alarm.text for alarm in node.inner.news.alarms} >= {"prescription_twice"}
            ),
            "the double filling raises an alarm",
        )
    kinds = [item.kind for item in await clinic.timelines.of(patient)]
    assert kinds.count("MedicationDispense") == 2


async def test_a_pharmacy_of_another_mesh_is_told_why(opened_at: Any, meet: Any) -> None:
    """It has heard of the prescription by stick, and is told what is missing."""
    clinic = await opened_at("clinic", "clinic", "shan/mu")
    south = await opened_at("south", "pharmacy", "shan/south")
    for node in (clinic, south):
        await node.found_mesh(name="alone")
    issued = await clinic.prescriptions.issue(
        await registered(clinic), "Metformin 500 mg", "1", times=2, days=30
    )
    await meet(clinic, south)
    assert [n.prescriptions.show(issued.code).needs_answer for n in (clinic, south)] == [
        False,
        True,
    ]
    for quantity, says in (
        (0, "14\u00a0tablets may be given now"),
        (14, "is the pharmacy's box on the paper prescription empty"),
    ):
        with pytest.raises((Conflict, Invalid), match=f"another village: {says}") as raised:
            await south.prescriptions.give(issued.code, quantity)
        assert raised.value.written == ()  # its reservation is released again


async def two_villages(network: Any) -> tuple[Any, Any]:
    """A clinic, and a pharmacy in a mesh of its own, connected."""
    clinic = await network.open(network.home("clinic", place="shan/mu"))
    south = await network.open(network.home("pharmacy", place="shan/south"), connect=False)
    await clinic.found_mesh(name="mu")
    await south.found_mesh(name="south")
    south.dial(f"127.0.0.1:{clinic.port}")
    return clinic, south


async def known_in(south: Any, clinic: Any, **how: Any) -> Any:
    issued = await clinic.prescriptions.issue(
        await registered(clinic), "Metformin 500 mg", "1", times=2, days=30, **how
    )
    await until(lambda: south.find(issued.receipt.id), "the prescription")
    return issued


async def test_the_next_village_fills_it_once_while_connected(monkeypatch: Any) -> None:
    """The prescriber's ledger orders the hold: all is given, a controlled medicine too, and of
    two who ask at once only one gives.
    """
    monkeypatch.setattr("p2pmed.medical.care.prescriptions.service.WAIT_S", 30.0)
    async with local_network() as network:
        clinic, south = await two_villages(network)
        issued = await known_in(south, clinic, controlled=True)
        gave = await south.prescriptions.give(issued.code)
        assert (gave.alone, gave.gave) == (False, "60\u00a0tablets")
        with pytest.raises(Conflict, match=r"Given in full|has been preparing"):
            await clinic.prescriptions.give(issued.code)

        issued = await known_in(south, clinic)
        both = [node.prescriptions.give(issued.code) for node in (south, clinic)]
        done = await asyncio.gather(*both, return_exceptions=True)
        [lost] = [each for each in done if isinstance(each, BaseException)]
        assert isinstance(lost, INPUT_ERRORS)
        for node in (clinic, south):
            await until(lambda n=node: n.prescriptions.show(issued.code).given == 60, "the gift")
            assert not node.discrepancies()


async def test_the_prescribers_order_decides_against_the_own(monkeypatch: Any) -> None:
    """A hold that came first in the pharmacy's own ledger, and second in the prescriber's, gives
    nothing, and keeps nobody waiting.
    """
    monkeypatch.setattr("p2pmed.medical.care.prescriptions.service.WAIT_S", 30.0)
    async with local_network() as network:
        clinic, south = await two_villages(network)
        issued = await known_in(south, clinic)
        south.service("itself").online(False)
        await until(lambda: not clinic.desk.has_peers, "the cut")
        for node in (clinic, south):
            held = (await node.prescriptions.hold(issued.code)).receipt
            assert (await held.final()).verdict.applied
        south.service("itself").online(True)
        south.dial(f"127.0.0.1:{clinic.port}")
        with pytest.raises(Conflict, match="Another pharmacy is preparing this prescription"):
            await south.prescriptions.give(issued.code)
        gave = await clinic.prescriptions.give(issued.code)
        await until(lambda: south.find(gave.receipt.id), "the gift")
        assert (await south.receipt(gave.receipt.id).final()).verdict.applied


async def test_after_a_merge_an_older_prescription_is_given_in_full():
    """The ledger that took the prescriber's in now decides who holds it."""
    async with local_network() as network:
        clinic = await network.open(network.home("clinic", place="shan/mu"))
        south = await network.open(network.home("pharmacy", place="shan/south"), connect=False)
        await clinic.found_mesh(name="mu")
        await south.found_mesh(name="south")
        issued = await clinic.prescriptions.issue(
            await registered(clinic), "Metformin 500 mg", "1", times=2, days=30
        )
        south.dial(f"127.0.0.1:{clinic.port}")
        await until(lambda: south.mesh.status()["could_merge"], "the other mesh")
        admitted, blocks = (
            (await south.mesh.admit("mu")).receipt,
            clinic.inner.replica.village_blocks,
        )
        await until(lambda: blocks.height_of(south.ledger, admitted.entry), "the admission")
        await until(
            lambda: clinic.inner.replica.logs.next_seq(admitted.entry.log_key) > admitted.entry.seq,
            "its entry",
        )
        await clinic.mesh.merge("south")
        await until(lambda: south.mesh.status()["learners"], "the merge")
        assert (await south.prescriptions.give(issued.code)).gave == "60\u00a0tablets"


async def test_a_controlled_medicine_without_a_connection(opened_at: Any, meet: Any) -> None:
    """Nobody but the pharmacy that is named gives any of it; if none is, only its writer."""
    clinic = await opened_at("clinic", "clinic", "shan/mu")
    south = await opened_at("south", "pharmacy", "shan/south")
    await meet(clinic, south)
    issued = await clinic.prescriptions.issue(
        await registered(clinic), "Morphine 10 mg", "1", times=2, days=5, controlled=True
    )
    with pytest.raises(Conflict, match=": a controlled medicine cannot"):
        await south.prescriptions.give(issued.code, 1, box_empty=True)
    assert (await clinic.prescriptions.give(issued.code)).gave == "10\u00a0pieces"


async def test_a_cancelled_prescription(opened_at: Any, meet: Any) -> None:
    """The clinic takes it back; a pharmacy that hears of it gives nothing and says why."""
    clinic = await opened_at("clinic", "clinic", "shan/mu")
    north = await opened_at("north", "pharmacy", "shan/north")
    patient = await registered(clinic)
    issued = await clinic.prescriptions.issue(patient, "Ibuprofen 400 mg", "1", times=3, days=5)
    ended = await clinic.prescriptions.cancel(issued.number, "wrong-patient")
    assert ended.receipt.verdict.applied
    await meet(clinic, north)
    with pytest.raises(Conflict, match=r"Cancelled on .*: wrong patient. Do not give it"):
        await north.prescriptions.give(issued.code)
    [item] = [i for i in await clinic.timelines.of(patient) if i.kind == "MedicationRequest"]
    assert msgspec.json.decode(item.resource)["status"] == "cancelled"


async def test_packs_of_a_prescription_are_found_after_a_recall(
    opened_at: Any, meet: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The pharmacy does not know the patient's record, and calls the person on the sheet. A pack
    that left the shelf before the disk was full counts when the same is done again.
    """
    clinic = await opened_at("clinic", "clinic", "shan/mu")
    north = await opened_at("north", "pharmacy", "shan/north")
    await meet(clinic, north)
    patient = await registered(clinic)
    issued = await clinic.prescriptions.issue(
        patient, "Amoxicillin 250 mg", "1", times=3, days=7, pharmacy="shan/north"
    )
    await north.drugs.commission(GTIN, "L1", "2090-03", count=2, prefix="A")
    scan = f"(01){GTIN}(17)900331(10)L1(21)A0001"
    with monkeypatch.context() as patch:
        patch.setattr(north.prescriptions, "_write", Mock(side_effect=DiskFull("no space left")))
        with pytest.raises(DiskFull):
            await north.prescriptions.give(issued.code, scan=(scan,))
    gave = await north.prescriptions.give(issued.code, scan=(scan,))
    assert gave.receipt.verdict.applied
    with pytest.raises(Conflict, match="Given in full"):
        await north.prescriptions.give(issued.code, scan=(scan,))
    [called] = (await north.drugs.patients(GTIN, "L1")).patients
    assert (called.name, called.phone) == ("Mei Wang", "0991 234")


async def test_a_colleague_reads_the_number_by_telephone(opened_at: Any) -> None:
    """A slip in one sign is found by the letter at its end."""
    clinic = await opened_at("clinic", "clinic", "shan/mu")
    patient = await registered(clinic)
    issued = await clinic.prescriptions.issue(patient, "Ibuprofen 400 mg", "1", times=3, days=5)
    number = number_of(issued.receipt.id)
    assert clinic.prescriptions.show(number.upper()).medicine == "Ibuprofen 400 mg"
    slip = ("1" if number[0] == "0" else "0") + number[1:]
    with pytest.raises(Invalid, match="one character of the number is wrong"):
        clinic.prescriptions.show(slip)


async def test_what_speaks_against_it(opened_at: Any, meet: Any) -> None:
    """An allergy stops it, until a second person signs; the pharmacy reads why."""
    clinic = await opened_at("clinic", "clinic", "shan/mu")
    county = await opened_at("county", "county", "shan")
    patient = await registered(clinic)
    blind = await clinic.prescriptions.issue(patient, "Amoxicillin 500 mg", "1", times=3, days=5)
    assert "the table of amoxicillin is confirmed by nobody" in blind.unchecked
    with pytest.raises(Invalid, match="only a health authority, a county or a regulator"):
        await clinic.prescriptions.publish(example())
    with pytest.raises(Invalid, match="a file is needed"):
        await county.prescriptions.publish()
    published = await county.prescriptions.publish(example())
    assert published.unconfirmed == published.substances > 10
    await meet(clinic, county)
    allergy = AllergyIntolerance(
        patient=patient, substance="Penicillin", reaction="face swelled", recorded="2019-04-01"
    )
    await clinic.submit(allergy)
    order = {"times": 3, "days": 5}
    with pytest.raises(Conflict, match="CHECK FIRST: The patient had face swelled from"):
        await clinic.prescriptions.issue(patient, "Amoxicillin 500 mg", "1", **order)
    with pytest.raises(Conflict, match="DO NOT PRESCRIBE WITHOUT A SECOND PRESCRIBER"):
        await clinic.prescriptions.issue(
            patient, "Amoxicillin 500 mg", "1", because="tolerated in 2024", **order
        )
    second = PersonKeys.generate(clinic.inner.world.entropy)
    issued = await clinic.prescriptions.issue(
        patient,
        "Amoxicillin 500 mg",
        "1",
        because="Tolerated in 2024.",
        second=(second,),
        **order,
    )
    assert issued.accepted[0].endswith("This contains it. Reason: Tolerated in 2024.")
    seen = clinic.prescriptions.show(issued.code)
    assert seen.accepted == issued.accepted


@pytest.mark.promise("threats.md", "joining packs and prescriptions")
async def test_no_value_joins_a_prescription_to_its_patient(opened_at: Any, meet: Any) -> None:
    """A full copy shows how much was prescribed; not for whom, nor that two are one patient's."""
    clinic, insurer = await opened_at("clinic"), await opened_at("insurer", "insurer", "city")
    patient = await registered(clinic)
    issued = [
        await clinic.prescriptions.issue(patient, medicine, "1", times=2, days=5)
        for medicine in ("Amoxicillin 250 mg", "Metformin 500 mg")
    ]
    await clinic.prescriptions.give(issued[0].code, 4, box_empty=True)
    await clinic.medicines.adopt()
    await clinic.stock.receive("Metformin 500 mg", "100", lot="L1", expiry="2099-03")
    await clinic.prescriptions.give(issued[1].code, 4, box_empty=True)  # from loose stock
    await meet(clinic, insurer)
    public, told = known_to_all(insurer), []
    for each in issued:
        entry = insurer.find(each.receipt.id)
        assert entry is not None
        told.append({entry.envelope.subject, *values(entry.envelope.body)} - public)
    record = standing_with(insurer, patient) | {patient}
    assert all(not one & record for one in told)
    assert told[0].isdisjoint(told[1])
    record |= {entry.id for entry in insurer.desk.about(patient)}
    for each in issued:
        for entry in insurer.desk.about(each.receipt.entry.envelope.subject):
            assert (record - public).isdisjoint(
                {*entry.envelope.refs, *values(entry.envelope.body)}
            )
    assert insurer.prescriptions.unfinished(patient=patient).prescriptions == ()
    shown = insurer.prescriptions.show(issued[0].receipt.id.hex())
    assert (shown.patient, shown.quantity) == ("", 10)
    assert "closed to this place" in shown.medicine


async def test_a_hold_that_has_lapsed_keeps_nobody_away() -> None:
    """Three days later, and cut off by then, the pharmacy gives no more than a week's supply:
    another one may be giving the rest.
    """
    async with local_network() as network:
        north = await network.open(network.home("pharmacy", place="shan/north"))
        config = Config(
            host="127.0.0.1",
            port=0,
            discovery=False,
            mesh=ACCEPTS,
            peers=(f"127.0.0.1:{north.port}",),
        )
        home = network.home("clinic", place="shan/mu")
        async with open_node(home, passphrase=PASSPHRASE, config=config) as clinic:
            await network.found_mesh(clinic, north)
            issued = await clinic.prescriptions.issue(
                await registered(clinic), "Metformin 500 mg", "1", times=2, days=30
            )
            await until_known(north, issued.receipt.id)
            held = await north.prescriptions.hold(issued.code)
            await held.receipt.final(timeout=10)
        later = north.inner.world.clock.wall_ms() + 3 * 86_400_000
        north.inner.world.clock.wall_ms = lambda: later
        with pytest.raises(Conflict, match="There is no connection: 14\u00a0tablets"):
            await north.prescriptions.give(issued.code)


async def test_only_the_pharmacy_on_the_sheet_with_a_connection() -> None:
    """Another one of the same ledger is told whose it is, and gives nothing."""
    async with local_network() as network:
        places = {"clinic": "shan/mu", "pharmacy": "shan/north", "hospital": "shan/south"}
        homes = [network.home(role, place=place) for role, place in places.items()]
        clinic, _, other = [await network.open(home) for home in homes]
        await network.found_mesh()
        patient = await registered(clinic)
        issued = await clinic.prescriptions.issue(
            patient, "Metformin 500 mg", "1", times=2, days=5, pharmacy="shan/north"
        )
        await until_known(other, issued.receipt.id)
        with pytest.raises(Conflict, match="Only shan/north may fill this one"):
            await other.prescriptions.give(issued.code, 2, box_empty=True)
        [row] = clinic.prescriptions.unfinished().prescriptions
        assert row.state is State.ISSUED


async def test_a_clinic_that_hands_out_medicines_itself(opened_at: Any, meet: Any) -> None:
    """Far from any mesh it gives all of it; a pharmacy that is not named, a week's supply."""
    clinic = await opened_at("clinic", "clinic", "shan/mu")
    patient, order = await registered(clinic), {"times": 2, "days": 30}
    own = await clinic.prescriptions.issue(
        patient, "Metformin 500 mg", "1", pharmacy="shan/mu", **order
    )
    gave = await clinic.prescriptions.give(own.number)
    assert (gave.gave, gave.alone) == ("60\u00a0tablets", False)
    with pytest.raises(NotFound, match="no pharmacy is known at 'shan/x'"):
        await clinic.prescriptions.issue(
            patient, "Amlodipine 5 mg", "1", pharmacy="shan/x", **order
        )
    spray = await clinic.prescriptions.issue(
        patient, "Salbutamol spray", quantity=1, directions="2 puffs when breath is short"
    )
    await meet(clinic, south := await opened_at("south", "pharmacy", "shan/south"))
    with pytest.raises(Invalid, match="nobody can say for how long this is enough"):
        await south.prescriptions.give(spray.code, box_empty=True)
    assert (await south.prescriptions.give(spray.code, pack=1, box_empty=True)).owed == ""


async def test_part_of_a_pack_fills_a_prescription_and_comes_back(
    opened_at: Any, meet: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    """21 of 100 tablets are given, and 100 are in the pack again after an undo. Another substance
    is the prescriber's to decide, by its name or by the pack that is scanned.
    """
    clinic = await opened_at("clinic", "clinic", "shan/mu")
    north = await opened_at("north", "pharmacy", "shan/north")
    county = await opened_at("county", "county", "shan")
    await meet(clinic, north, county)
    table = f"gtin,name,unit,units\n{GTIN},Amoxicillin 250 mg,tablet,100\n"
    await county.products.publish(table + "09506000134369,Ibuprofen 400 mg,tablet,20\n")
    await county.prescriptions.publish(example())
    await meet(clinic, north, county)
    patient = await registered(clinic)
    issued = await clinic.prescriptions.issue(
        patient,
        "Amoxicillin 250 mg",
        "1",
        times=3,
        days=7,
        pharmacy="shan/north",
        because="asked",
    )
    await north.drugs.commission(GTIN, "L1", "2090-03", count=1, prefix="A")
    await north.drugs.commission("09506000134369", "L2", "2090-03", count=1, prefix="B")
    with pytest.raises(Invalid, match="another substance"):
        await north.prescriptions.give(issued.code, medicine="Ibuprofen 400 mg", reason="none left")
    with pytest.raises(Invalid, match="pack B0001 is Ibuprofen 400 mg"):
        await north.prescriptions.give(issued.code, scan=("(01)09506000134369(21)B0001",))
    scan = f"(01){GTIN}(21)A0001"
    with pytest.raises(Invalid, match="scanned twice"):
        await north.prescriptions.give(issued.code, pack=100, scan=(scan, scan))
    with monkeypatch.context() as patch:
        patch.setattr(north.prescriptions, "_write", Mock(side_effect=DiskFull("no space left")))
        with pytest.raises(DiskFull):
            await north.prescriptions.give(issued.code, 1, scan=(scan,))
    for quantity in (2, 5, 14):  # of the first two, one had left the pack already
        await north.prescriptions.give(issued.code, quantity, scan=(scan,))
    stock = {lot.lot: lot.left for lot in north.drugs.stock().lots}
    assert stock == {"L1": 79, "L2": 20}
    reached = (await north.drugs.patients(GTIN, "L1")).patients
    assert {row.name for row in reached} == {"Mei Wang"}
    for given in (7, 2, 0):  # the last one first
        assert (await north.prescriptions.undo(issued.code)).verdict.applied
        assert north.prescriptions.show(issued.code).given == given
        left = {lot.lot: lot.left for lot in north.drugs.stock().lots}
        assert left == {"L1": 100 - given, "L2": 20}


async def test_another_strength_is_the_same_dose(opened_at: Any) -> None:
    """The answer and the record count what was handed over; nothing is owed at the end."""
    clinic = await opened_at("clinic", "clinic", "shan/mu")
    patient = await registered(clinic)
    issued = await clinic.prescriptions.issue(
        patient, "Amoxicillin 250 mg", "500 mg", times=3, days=7, pharmacy="shan/mu"
    )
    other = {"medicine": "Amoxicillin 500 mg", "reason": "none left"}
    part = await clinic.prescriptions.give(issued.number, 6, **other)
    assert (part.gave, part.owed) == ("6\u00a0tablets", "15\u00a0tablets")
    assert (part.dose, part.unchecked[1:]) == ("1\u00a0tablet 3 times a day", ())
    assert (await clinic.prescriptions.give(issued.number, **other)).owed == ""
    items = await clinic.timelines.of(patient)
    told = [msgspec.json.decode(one.resource) for one in items if one.kind == "MedicationDispense"]
    assert sorted(each["quantity"]["value"] for each in told) == [6, 15]
    assert {each["dosageInstruction"][0]["text"] for each in told} == {"1 tablet 3 times a day"}


async def test_an_allergy_recorded_since_is_heeded_at_the_counter(opened_at: Any) -> None:
    """One that cannot be compared needs a reason, a grave one a new prescription; what the
    prescriber has answered for is not asked again.
    """
    clinic = await opened_at("clinic", "clinic", "shan/mu")
    patient, rx = await registered(clinic), clinic.prescriptions
    await clinic.patients.add(AllergyIntolerance(patient=patient, substance="Sulfa"))
    issued = await rx.issue(
        patient, "Metronidazole 400 mg", "1", days=9, pharmacy="shan/mu", because="unrelated"
    )
    assert (await rx.give(issued.number, 1)).unchecked == ()
    await clinic.patients.add(AllergyIntolerance(patient=patient, substance="Zorblax"))
    with pytest.raises(Conflict, match="CHECK FIRST: Allergic to Zorblax"):
        await rx.give(issued.number, 1)
    await rx.give(issued.number, 1, because="asked the doctor")
    await clinic.patients.add(AllergyIntolerance(patient=patient, substance="Metronidazole"))
    with pytest.raises(Conflict, match=r"DO NOT GIVE IT: .*Allergic to Metronidazole"):
        await rx.give(issued.number, 1, because="asked the doctor")
    assert rx.show(issued.number).given == 2


async def test_weeks_to_the_next_visit_count_from_the_visit(opened_at: Any) -> None:
    """Also where the visit is entered ten days later."""
    clinic = await opened_at("clinic")
    patient, days = await registered(clinic), clinic.desk.days
    at, day = days.begins_ms(days.this_day() - 10), days.this_day()
    said = await clinic.visits.record(patient, note="well", at=at, next_visit=After(day + 28))
    assert said.planned == day_text(day + 18)
