"""A patient goes from village to county; what was referred is read there, and nothing else."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from decimal import Decimal
from pathlib import Path
from typing import Any

import pytest

from p2pmed.errors import (
    Conflict,
    Denied,
    Invalid,
    InvalidArgument,
    InvalidTransaction,
    NotFound,
)
from p2pmed.medical import (
    AllergyIntolerance,
    Demographics,
    Observation,
    PatientName,
    Quantity,
)
from p2pmed.medical.care.referrals.exams import DUPLICATE
from p2pmed.medical.exchange.fhir_files.file_export import Exporter
from p2pmed.medical.fhir.display.stored_summary import describe_person
from p2pmed.medical.pages.person import open_patient_for_page
from p2pmed.medical.pages.story import story, story_entries
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.person import Correction
from p2pmed.medical.record.referrals import ReferralRow, Urgency
from p2pmed.node.node import Node

Meet = Callable[..., Awaitable[None]]
HBA1C = "4548-4"


async def registered(node: Node) -> bytes:
    pseudonym = node.patients.new_pseudonym()
    demographics = Demographics(
        patient=pseudonym, names=(PatientName(family="Wang", given=("Xiu",)),)
    )
    await node.patients.register(demographics)
    return pseudonym


def lab(patient: bytes, code: str, value: str = "7.1", when: str = "2026-11-18") -> Observation:
    return Observation(
        patient=patient,
        code=code,
        value=Quantity(value=Decimal(value), unit="%"),
        effective=when,
        category="laboratory",
    )


@pytest.fixture
async def village(opened_at: Any) -> Node:
    node: Node = await opened_at("village", "clinic", "shan/mu")
    return node


@pytest.fixture
async def county(opened_at: Any) -> Node:
    node: Node = await opened_at("county", "hospital", "shan/county")
    return node


@pytest.fixture
async def other(opened_at: Any) -> Node:
    """It holds everything, so what it cannot read is sealed and not merely absent."""
    node: Node = await opened_at("other", "clinic", "shan/other", holds_all=True)
    return node


async def test_the_county_reads_what_was_referred_and_nothing_else(
    village: Node, county: Node, other: Node, meet: Meet
) -> None:
    """One record goes along by its own key: that one opens, no other does, for nobody else."""
    patient = await registered(village)
    sent = await village.patients.add(lab(patient, HBA1C))
    kept = await village.patients.add(lab(patient, "718-7", "13"))
    await meet(village, county, other)
    told = await village.referrals.send(
        patient,
        "shan/county",
        reason="E11",
        text="please see her feet",
        records=[sent.id],
        urgency=Urgency.URGENT,
    )
    await meet(village, county, other)
    (found,) = county.referrals.all(place="shan/county")
    assert (found.id, found.patient, found.row.urgency) == (told.receipt.id, patient, 1)
    letter = await county.referrals._letter(found.id)
    assert (letter.reason, letter.text) == ("E11", "please see her feet")
    (record,) = await county.referrals.records(found.id)
    assert record.id == sent.id
    assert b"4548-4" in record.resource
    items = {item.id: item.resource for item in await county.patients.timeline(patient)}
    assert items[kept.id] is None
    with pytest.raises(Denied):
        await other.referrals._letter(found.id)
    with pytest.raises(Denied):
        await other.referrals.records(found.id)


async def test_reading_a_referral_is_told_to_the_patient(
    village: Node, county: Node, meet: Meet
) -> None:
    """Before the letter and the records open, entries that name the referral are on the disk."""
    patient = await registered(village)
    sent = await village.patients.add(lab(patient, HBA1C))
    await meet(village, county)
    told = await village.referrals.send(patient, "shan/county", reason="E11", records=[sent.id])
    await meet(village, county)
    await county.referrals.records(told.receipt.id)
    reads = [event for event in county.audit.of(patient) if event.author == county.key]
    assert [event.purpose for event in reads] == ["TREAT"]


async def test_a_category_is_lent_until_the_referral_is_closed(
    village: Node, county: Node, meet: Meet
) -> None:
    """A grant comes along; closing ends it, and new records stay closed to the county."""
    patient = await registered(village)
    first = await village.patients.add(lab(patient, HBA1C))
    await meet(village, county)
    told = await village.referrals.send(
        patient, "shan/county", reason="E11", categories=[Category.LABORATORY]
    )
    await meet(village, county)
    opened = {item.id: item.resource for item in await county.patients.timeline(patient)}
    assert opened[first.id] is not None
    assert (await county.referrals._letter(told.receipt.id)).categories == (Category.LABORATORY,)
    await village.referrals.close(told.receipt.id)
    await meet(village, county)
    closed = {item.id: item.resource for item in await county.patients.timeline(patient)}
    assert closed[first.id] is None
    with pytest.raises(Denied, match="closed"):
        await county.referrals._letter(told.receipt.id)


async def test_closing_a_referral_ends_no_other_leave(
    village: Node, county: Node, meet: Meet
) -> None:
    """The clinic's own leave, and what the patient gave the county just before, are not the
    referral's to end, whether a category went along or not.
    """
    patient = await registered(village)
    await meet(village, county)
    given = await village.consent.grant(patient, county.keys.box_public)
    # The letter quotes a prescription, and its copy is written in the same submission.
    await village.prescriptions.issue(patient, "Zinc 20 mg tablet", "1", days=10)
    for categories in ([], [Category.LABORATORY]):
        before = {grant.id for grant in village.patients._readers(patient)}
        told = await village.referrals.send(
            patient, "shan/county", reason="E11", categories=categories
        )
        await village.referrals.close(told.receipt.id)
        assert {grant.id for grant in village.patients._readers(patient)} == before
    assert given.id in before
    await village.patients.add(lab(patient, HBA1C))


@pytest.mark.promise("privacy.md", "If a reader ends its own grant")
async def test_who_received_a_patient_can_close_the_referral_too(
    village: Node, county: Node, meet: Meet
) -> None:
    """The county's own word ends what it was lent, and nothing of the clinic's."""
    patient = await registered(village)
    first = await village.patients.add(lab(patient, HBA1C))
    await meet(village, county)
    told = await village.referrals.send(
        patient, "shan/county", reason="E11", categories=[Category.LABORATORY]
    )
    await meet(village, county)
    await county.referrals.close(told.receipt.id)
    await meet(village, county)
    for node, reads in ((village, True), (county, False)):
        items = {item.id: item.resource for item in await node.patients.timeline(patient)}
        assert (items[first.id] is not None) is reads
        assert len(node.patients._readers(patient)) == 1
    # The county cannot make keys for the others: who registered the patient does.
    kept = [key.key_id for key in village.opener.ring(patient)]
    await village.catch_up()
    assert (county.consent.turning.due(), village.consent.turning.due()) == ([], [patient])
    assert await village.consent.turning.run() == 1
    later = await village.patients.add(lab(patient, HBA1C))
    assert village.body(village.find(later.id)).sealed.key_id not in kept
    assert village.consent.turning.due() == []


async def test_results_come_back_to_the_village_and_to_nobody_else(
    village: Node, county: Node, other: Node, meet: Meet
) -> None:
    """What the county returns under the referral's key is in the village's timeline, and closed
    to others."""
    patient = await registered(village)
    await meet(village, county, other)
    told = await village.referrals.send(patient, "shan/county", reason="E11", orders=[HBA1C])
    assert told.warnings == ()
    await meet(village, county, other)
    referral = told.receipt.id
    await county.referrals.accept(referral)
    for wrong in ("HbA1c 8.2 %", {"resourceType": "Observation"}, None):
        with pytest.raises(InvalidArgument) as refused:
            await county.referrals.return_result(referral, wrong)
        assert refused.value.code == "wrong-type"
    await county.referrals.return_result(referral, lab(patient, HBA1C, "8.2"))
    await meet(village, county, other)
    (result,) = await village.referrals._results(patient)
    assert b"8.2" in result.resource
    assert result.author == county.key
    assert village.referrals.all(patient=patient)[0].row.accepted
    shown = {item.id: item.resource for item in await village.patients.timeline(patient)}
    assert shown[result.id] == result.resource
    hidden = {item.id: item.resource for item in await other.patients.timeline(patient)}
    assert hidden[result.id] is None
    assert await other.referrals._results(patient) == []
    await county.referrals.close(referral)
    await meet(village, county)
    assert len(await village.referrals._results(patient)) == 1
    assert [each.resource for each in await county.referrals._results(patient)] == [result.resource]


async def test_an_examination_that_exists_is_told_before_it_is_ordered_again(
    village: Node, county: Node, meet: Meet
) -> None:
    """``exam.duplicate`` speaks of records and of returned results that this device may open."""
    patient = await registered(village)
    done = await village.patients.add(lab(patient, HBA1C, when="2026-11-01"))
    old = await village.patients.add(lab(patient, "57698-3", when="2020-01-01"))
    village.inner.world.clock.wall_ms = lambda: 1_794_700_800_000  # type: ignore[method-assign]
    found = await village.referrals._duplicates(patient, [HBA1C, "57698-3", "2160-0"])
    assert [(each.name, each.code, each.record) for each in found] == [(DUPLICATE, HBA1C, done.id)]
    assert found[0].within == 90
    await meet(village, county)
    assert await county.referrals._duplicates(patient, [HBA1C]) == []
    cannot_know = await county.referrals.examinations(patient, [HBA1C])
    assert (cannot_know.closed, cannot_know.is_complete) == (2, False)
    known = await village.referrals.examinations(patient, [HBA1C, "57698-3", "2160-0"])
    assert [each.record for each in known.older] == [old.id]
    assert known.is_complete
    await village.referrals._set_windows({HBA1C: 1, "57698-3": 36_500}, 30)
    again = await village.referrals._duplicates(patient, [HBA1C, "57698-3"])
    assert [each.record for each in again] == [old.id]


async def test_who_is_not_the_receiver_returns_nothing(
    village: Node, county: Node, other: Node, meet: Meet
) -> None:
    """Acceptance and results are the receiving facility's word; others are refused by name."""
    patient = await registered(village)
    await meet(village, county, other)
    told = await village.referrals.send(patient, "shan/county", reason="E11")
    await meet(village, county, other)
    receipt = await other.referrals.accept(told.receipt.id)
    entry = other.find(receipt.id)
    assert entry is not None
    assert other.inner.replica.overlay.verdict_of(entry).code == "not_the_party"
    with pytest.raises(Denied):
        await other.referrals.return_result(told.receipt.id, lab(patient, HBA1C))
    with pytest.raises(NotFound, match="nowhere"):
        await village.referrals.send(patient, "nowhere", reason="E11")


async def test_a_county_s_office_neither_takes_patients_nor_sends_any(
    village: Node, opened_at: Any, meet: Meet
) -> None:
    """At a county the hospital receives. The office is told so before anything is written: no
    leave to read is left behind by a referral that never counted.
    """
    office = await opened_at("office", "county", "shan/county")
    patient = await registered(village)
    await meet(village, office)
    with pytest.raises(NotFound, match="no clinic, hospital") as refused:
        await village.referrals.send(patient, "shan/county", reason="E11")
    assert "refer to its hospital" in str(refused.value.hint)
    hospital = await opened_at("hospital", "hospital", "shan/county")
    await meet(village, office, hospital)
    sent = await village.referrals.send(patient, "shan/county", reason="E11")
    own = await registered(office)
    await meet(village, office, hospital)
    before = office.status()["entries"]
    for attempt in (
        office.referrals.send(own, "shan/mu", reason="E11", categories=[Category.GENERAL]),
        office.referrals.accept(sent.receipt.id),
        office.referrals.close(sent.receipt.id),
        office.referrals.return_result(sent.receipt.id, lab(patient, HBA1C)),
        office.consultations.ask(own, village.keys.box_public, "what is it?"),
    ):
        with pytest.raises(Denied, match="set up as county, and cannot record treatment"):
            await attempt
    assert office.status()["entries"] == before
    assert (await hospital.referrals.accept(sent.receipt.id)).verdict.code == "applied"
    assert set(hospital.consent.facility.staff()) == {hospital.key}


async def test_the_hospital_finds_the_examination_that_came_along(
    village: Node, county: Node, meet: Meet
) -> None:
    """What came with the letter is not ordered again; of all else it cannot know."""
    patient = await registered(village)
    done = await village.patients.add(lab(patient, HBA1C))
    await village.patients.add(lab(patient, "718-7", "13"))
    await meet(village, county)
    sent = await village.referrals.send(patient, "shan/county", reason="E11", records=[done.id])
    await meet(village, county)
    found = await county.referrals.examinations(patient, [HBA1C, "718-7"], within=36_500)
    assert [each.record for each in found.warnings] == [done.id]
    assert found.closed == 1
    assert county.key in [event.author for event in county.audit.of(patient)]
    await village.referrals.close(sent.receipt.id)
    await meet(village, county)
    after = await county.referrals.examinations(patient, [HBA1C], within=36_500)
    assert (after.warnings, after.closed) == ((), 2)


async def test_the_letter_says_who_comes(
    village: Node, county: Node, other: Node, meet: Meet
) -> None:
    """The hospital knows the patient by today's name while the referral is open, and no other
    place does; of the records it is sent those that were chosen.
    """
    patient = await registered(village)
    await village.patients._correct(patient, Correction(family="Wong", birth_date="1985-03-12"))
    await meet(village, county, other)
    sent = await village.referrals.send(patient, "shan/county", reason="E11")
    assert sent.says_who
    await meet(village, county, other)
    person = describe_person(await county.people.known(patient) or b"")
    assert (person["name"], person["birth_date"]) == ("Xiu Wong", "1985-03-12")
    assert await county.referrals.records(sent.receipt.id) == []
    assert await other.people.known(patient) is None
    await county.referrals.close(sent.receipt.id)
    assert await county.people.known(patient) is None


async def test_a_hospital_with_a_referral_alone_records_the_visit(
    village: Node, county: Node, other: Node, meet: Meet
) -> None:
    """It was given no key of the record: what it writes goes back under the referral's, and both
    places read it, also after the referral is closed.
    """
    patient = await registered(village)
    await meet(village, county, other)
    sent = await village.referrals.send(patient, "shan/county", reason="E11")
    await meet(village, county, other)
    visit = await county.patients.add(lab(patient, "8480-6", "142"))
    with pytest.raises(Denied):
        await other.patients.add(lab(patient, "8480-6", "99"))
    await county.referrals.close(sent.receipt.id)
    await meet(village, county)
    for node in (village, county):
        items = {item.id: item.resource for item in await node.patients.timeline(patient)}
        assert b"142" in (items[visit.id] or b"")


async def test_a_result_of_somebody_else_is_asked_about(
    village: Node, county: Node, meet: Meet
) -> None:
    """The laboratory's file names Moe Kyaw; the referral is Xiu Wang's. A person may say that the
    two were compared.
    """
    patient = await registered(village)
    await meet(village, county)
    sent = await village.referrals.send(patient, "shan/county", reason="E11")
    await meet(village, county)
    raw = lab(patient, "2160-0", "6.4").to_fhir()
    theirs = raw.replace(f'"reference":"Patient/{patient.hex()}"'.encode(), b'"display":"Moe Kyaw"')
    assert theirs != raw
    with pytest.raises(InvalidTransaction, match="somebody else"):
        await county.referrals.return_result(sent.receipt.id, theirs)
    assert county.referrals.all()[0].results == ()
    await county.referrals.return_result(sent.receipt.id, theirs, same_person=True)
    await county.referrals.return_result(sent.receipt.id, raw)
    assert len(county.referrals.all()[0].results) == 2


async def test_what_came_back_is_exported(
    village: Node, county: Node, meet: Meet, tmp_path: Path
) -> None:
    """A result returned by a referral is in the village's export, and in the hospital's own."""
    patient = await registered(village)
    await meet(village, county)
    sent = await village.referrals.send(patient, "shan/county", reason="E11")
    await meet(village, county)
    await county.referrals.return_result(sent.receipt.id, lab(patient, HBA1C, "8.2"))
    await meet(village, county)
    for node in (village, county):
        folder = tmp_path / node.key.hex()[:8]
        exporter = Exporter(node, folder, lambda told: None)
        await exporter.run()
        written = "".join(path.read_text() for path in folder.rglob("*.json"))
        assert "8.2" in written
        assert "Wang" in written
        assert exporter.unreadable == {"patients": 0, "records": 0}


async def test_a_result_dated_ahead_is_as_old_as_its_record(village: Node) -> None:
    """A slip of the year would else make every examination unneeded until that day."""
    patient = await registered(village)
    await village.submit(lab(patient, HBA1C, when="2199-05-01"))
    (found,) = await village.referrals._duplicates(patient, [HBA1C])
    assert found.occurred_ms <= village.inner.world.clock.wall_ms()


async def test_what_has_no_key_of_its_own_goes_along_in_words(
    village: Node, county: Node, meet: Meet
) -> None:
    """A prescription is sealed apart from the record: its line stands in the letter."""
    patient = await registered(village)
    allergy = await village.patients.add(
        AllergyIntolerance(patient=patient, substance="penicillin", reaction="face swelled")
    )
    issued = await village.prescriptions.issue(
        patient, "Amlodipine 5 mg", "1", days=30, because="unrelated"
    )
    await meet(village, county)
    chosen = [allergy.id, issued.receipt.id]
    told = await village.referrals.send(patient, "shan/county", reason="I10", records=chosen)
    asked = await village.consultations.ask(patient, county.keys.box_public, "?", records=chosen)
    await meet(village, county)
    letter = await county.referrals._letter(told.receipt.id)
    assert letter.text.startswith("Medication Summary: ")
    assert "Amlodipine 5 mg" in letter.text
    assert [each.id for each in await county.referrals.records(told.receipt.id)] == [allergy.id]
    copied = (await county.consultations.question(asked.id)).attachments
    assert [each.name for each in copied] == ["AllergyIntolerance", "MedicationRequest"]
    entry = village.find(asked.id)
    assert entry is not None
    assert allergy.id in entry.envelope.refs
    assert issued.receipt.id not in entry.envelope.refs  # it would say whose it is


async def test_an_allergy_under_a_linked_pseudonym_goes_along(
    village: Node, county: Node, meet: Meet
) -> None:
    """Registered twice, and one person: what either record warns of is in the letter."""
    first, second = await registered(village), await registered(village)
    allergy = await village.patients.add(
        AllergyIntolerance(patient=second, substance="penicillin", reaction="face swelled")
    )
    await meet(village, county)
    with pytest.raises(InvalidTransaction, match="another patient"):
        await village.referrals.send(first, "shan/county", reason="I10", records=[allergy.id])
    await village.linking.link(first, second, reason="asked-the-patient", score=90)
    told = await village.referrals.send(first, "shan/county", reason="I10", records=[allergy.id])
    letter = await village.referrals._letter(told.receipt.id)
    assert letter.text == "Allergies and Intolerances: penicillin: face swelled"


async def test_a_hospital_corrects_and_withdraws_its_visit_of_a_referred_patient(
    village: Node, county: Node, meet: Meet
) -> None:
    """The village's chart, timeline and FHIR index follow; it cannot withdraw that visit itself."""
    patient = await registered(village)
    await meet(village, county)
    await village.referrals.send(patient, "shan/county", reason="I10")
    await meet(village, county)
    visit = await county.visits.record(patient, weight="67", diagnoses=("Gout",))

    async def seen() -> tuple[object, ...]:
        await meet(village, county)
        await village.resources.whole([patient])
        chart, items = await village.charts.read(patient), await village.timelines.of(patient)
        assert all(each.resource for each in items)
        rows = [village.resources.table.row(e.kind, e.id.hex()) for e in items if e.retracted]
        assert all(row is None or row.how for row in rows)
        return chart.weight.grams, len(chart.problems.items), len(rows)

    assert await seen() == (67_000, 1, 0)
    weight = visit.measured[0].record
    await county.visits._amend_measurement(weight, weight="76")
    assert await seen() == (76_000, 1, 1)
    with pytest.raises(Invalid):
        await county.visits._amend_measurement(weight, weight="77")
    with pytest.raises(Conflict, match="cannot be changed here"):
        await village.patients.retract(visit.receipt.id, reason="typing-error")
    await county.visits.withdraw(visit.receipt.id, reason="wrong-patient")
    assert await seen() == (None, 0, 4)
    assert await village.referrals._results(patient) == []
    page = story(
        village, person := await open_patient_for_page(village, patient, ""), story_entries(person)
    )
    reasons = {each.withdrawn.reason for each in page if each.withdrawn}
    assert reasons == {"typing error", "wrong patient"}


@pytest.mark.parametrize(
    ("closed", "until", "has_ended"),
    [(b"", 0, False), (b"", 6, False), (b"", 5, True), (b"", -1, True), (bytes(32), 0, True)],
)
def test_a_referral_ends_when_it_is_closed_or_its_leave_runs_out(
    closed: bytes, until: int, has_ended: bool
) -> None:
    row = ReferralRow(bytes(32), "shan/mu", "shan/county", Urgency.ROUTINE, until, b"", closed)
    assert row.has_ended(5) is has_ended
