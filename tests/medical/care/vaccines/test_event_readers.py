"""The words of a reported reaction follow the rules of the patient's record."""

from __future__ import annotations

import json

import pytest
from homes import PASSPHRASE

from p2pmed.app.staff.staff_roles import StaffRole
from p2pmed.medical.care.vaccines.events import Reaction, SeriousReaction
from p2pmed.medical.fhir.secrecy import with_restriction_choices
from p2pmed.medical.record.erasure_rules import ShredReason
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from tests.medical.care.vaccines.test_vaccines import born


async def fell_ill(clinic, child, symptoms):
    dose = (await clinic.vaccines.give(child, "penta", lot="L42")).receipt.id
    await clinic.vaccines.reaction(dose, symptoms)
    return dose


def symptoms_at(node):
    details = (line for each in node.vaccines.events().events for line in each.details)
    return sorted(each.removeprefix("symptoms: ") for each in details if "symptoms" in each)


@pytest.fixture
async def places(opened_at, meet):
    """A county, and two devices of one clinic."""
    office = await opened_at("office", "county", "shan")
    nodes = office, *[await opened_at(name, "clinic", "shan/mu") for name in ("clinic", "tablet")]
    await office.vaccines.publish(since=0)
    await meet(*nodes)
    await nodes[1].consent.renew()
    await meet(*nodes)
    return nodes


async def test_a_nurse_reads_them_and_is_audited_and_a_storekeeper_neither(places):
    """The storekeeper still sees the lot."""
    _, clinic, _ = places
    child, bystander = await born(clinic, 60), await born(clinic, 61, "Lan")
    await fell_ill(clinic, child, "seizure")
    for role, shown in ((StaffRole.STOREKEEPER, []), (StaffRole.NURSE, ["seizure"])):
        added = await clinic.service("staff").add(role.value, words=PASSPHRASE, roles=(role,))
        with clinic.tokens.using(
            clinic.tokens.create(role.value, staff=role.value, may=("*",)).token
        ):
            assert symptoms_at(clinic) == shown
            assert [each.lot for each in clinic.vaccines.events().events] == ["L42"]
        for patient, is_read in ((child, bool(shown)), (bystander, False)):
            readers = {each.actor for each in await clinic.audit.all_of(patient)}
            assert (added.person in readers) == is_read


@pytest.mark.promise("privacy.md", "An entry that mentions a sensitive topic")
async def test_a_secret_is_listed_for_its_writer_and_the_county(places, meet):
    """Another device of the clinic gets only what its writer left open, also by ``report``."""
    office, clinic, tablet = places
    for name, symptoms in (("Mei", "HIV positive"), ("Lan", "seizure")):
        await fell_ill(clinic, await born(clinic, 60, name), symptoms)
    with with_restriction_choices(leave_open=["HIV leaflet"]):
        await fell_ill(clinic, await born(clinic, 60, "Nu"), "HIV leaflet")
    blank = dict.fromkeys(Reaction.__struct_fields__, "")
    for symptoms, closed in (("AIDS", False), ("rash", True), ("fever", False)):
        told = Reaction(**blank | {"symptoms": symptoms})
        await clinic.vaccines.report(told, "penta", clinic.desk.days.this_day(), "", closed=closed)
    await meet(*places)
    ordinary = ["HIV leaflet", "fever", "seizure"]
    every = sorted([*ordinary, "HIV positive", "AIDS", "rash"])
    assert symptoms_at(clinic) == symptoms_at(office) == every
    assert symptoms_at(tablet) == ordinary


async def test_they_end_with_a_revocation(places, opened_at, meet):
    """Also those of a corrected report that is not sent yet."""
    _, clinic, _ = places
    north = await opened_at("north", "clinic", "shan/north")
    await meet(*places, north)
    child = await born(clinic, 60)
    await clinic.consent.grant(child, north.keys.box_public)
    await meet(clinic, north)
    await north.vaccines.correct(await fell_ill(north, child, "seizure"), lot="L43")
    assert symptoms_at(north) == ["seizure", "seizure"]
    await clinic.consent.revoke(child, north.opener.grants(child)[0].id)
    await meet(clinic, north)
    assert symptoms_at(north) == []


@pytest.mark.parametrize("erases_itself", [True, False])
async def test_an_erasure_reaches_a_report_that_is_not_sent_yet(places, meet, ask, erases_itself):
    """The county still learns the corrected lot."""
    office, clinic, tablet = places
    made = await ask(clinic, "card.enrol", family="Wang", age="3m", gender="female")
    child, card = bytes.fromhex(made["patient"]), made["printed"]["text"]
    await clinic.vaccines.correct(await fell_ill(clinic, child, "seizure"), lot="L43")
    await meet(*places)
    eraser = clinic if erases_itself else tablet
    hand = await eraser.cards.open(card)
    await eraser.erasure.shred(child, reason=ShredReason.PATIENT_WISH, by=hand)
    await meet(*places)
    assert symptoms_at(clinic) == []
    if not erases_itself:
        [waiting] = [e for e in clinic.desk.held_back.entries() if e.kind == "vaccine.event"]
        assert set(clinic.body(waiting).sealed.data) == {0}
        await clinic.medicines.book_earlier_days()
        await meet(*places)
    assert clinic.desk.held_back.entries() == []
    events = office.vaccines.events().events
    assert sorted(each.lot for each in events) == ["L42", "L43"]
    assert all(node.find(each.event).is_blank for each in events for node in places)


@pytest.fixture
async def shared(places, opened_at, meet):
    """A child of the clinic, whose open categories a neighbour reads."""
    clinic, north = places[1], await opened_at("north", "clinic", "shan/north")
    await meet(*places, north)
    child = await born(clinic, 100)
    await clinic.consent.grant(
        child, north.keys.box_public, categories=set(Category) - RESTRICTED_CATEGORIES
    )
    await meet(clinic, north)
    return clinic, north, child


async def given_a_month_ago(node, child):
    day = node.desk.days.this_day() - 35
    return (await node.vaccines.give(child, "penta", lot="L42", on=day)).receipt.id


async def in_record(node, child):
    items = [e for e in await node.timelines.of(child) if e.kind == "AdverseEvent" and e.resource]
    return [json.loads(each.resource)["event"]["text"].split(" (")[0] for each in items]


async def is_barred(node, child):
    card = await node.vaccines.show(child)
    return any("Pentavalent" in each for each in card.against)


@pytest.mark.parametrize("serious", [None, SeriousReaction.HOSPITAL])
@pytest.mark.parametrize("words", ["seizure", "HIV positive"])
async def test_a_report_is_closed_and_opened_with_its_correction(shared, meet, words, serious):
    """A serious one bars the next dose at the neighbour all the while."""
    clinic, north, child = shared
    dose = await given_a_month_ago(clinic, child)
    report = (await clinic.vaccines.reaction(dose, words, serious=serious)).receipt.id
    redacted = ["Serious reaction"] if serious else []
    await meet(clinic, north)
    assert await in_record(north, child) == ([words] if words == "seizure" else redacted)
    await clinic.vaccines.correct(dose, lot="L43")
    await clinic.desk.held_back.release(lambda each: True)
    for change, shown in 2 * ((clinic.closing.close, redacted), (clinic.closing.open, [words])):
        done = await change(child, report)
        await meet(clinic, north)
        assert "the county office of shan" in done.readers
        assert await in_record(clinic, child) == [words] * 2
        assert await in_record(north, child) == shown * 2
        assert await is_barred(north, child) == bool(serious)


async def test_a_secret_without_its_key_reaches_only_the_county(shared, places, meet):
    """The report is neither refused nor left open."""
    clinic, north, child = shared
    dose = await given_a_month_ago(north, child)
    await north.vaccines.reaction(dose, "HIV positive", serious=SeriousReaction.HOSPITAL)
    await meet(*places, north)
    assert symptoms_at(north) == symptoms_at(places[0]) == ["HIV positive"]
    assert await in_record(clinic, child) == ["Serious reaction"]
    assert await is_barred(clinic, child)


async def test_words_closed_before_saving_are_not_listed_at_another_device(places, meet):
    """That device cannot tell by the words that they are closed."""
    _, clinic, tablet = places
    with with_restriction_choices(close=["seizure"]):
        await fell_ill(clinic, await born(clinic, 60), "seizure")
    await meet(*places)
    assert (symptoms_at(clinic), symptoms_at(tablet)) == (["seizure"], [])


async def test_no_other_entry_keeps_the_words_of_a_closed_report(shared, meet):
    """Not an earlier or later report, nor the warning of a dose that was given in spite of it."""
    clinic, north, child = shared
    dose, serious = await given_a_month_ago(clinic, child), SeriousReaction.HOSPITAL
    await clinic.vaccines.reaction(dose, "seizure")
    worse = await clinic.vaccines.reaction(dose, "long seizure", serious=serious)
    given = await clinic.vaccines.give(child, "penta", lot="L50", happened=True)
    assert "long seizure" in str(given.doubts)
    await clinic.closing.close(child, worse.receipt.id)
    await clinic.vaccines.reaction(dose, "another seizure")
    await meet(clinic, north)
    read = b"".join(each.resource or b"" for each in await north.timelines.of(child))
    assert b"had a serious reaction" in read
    assert b"seizure" not in read
    assert "north" in {*north.closing.audience(child).open_to}
    assert "north" not in north.closing.audience(child).closed_to
