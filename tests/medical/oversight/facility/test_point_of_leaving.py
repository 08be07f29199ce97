"""What a laptop changes beyond its point of leaving waits for an administrator."""

import asyncio
import json
from datetime import UTC, datetime, timedelta
from functools import partial

import pytest
from served_pages import pages_of

from p2pmed.errors import Conflict, Denied, P2pmedError
from p2pmed.functions.answers import plain
from p2pmed.identity.persons import PersonKeys
from p2pmed.medical import AllergyIntolerance
from p2pmed.medical.care.monitoring.resources import Done
from p2pmed.medical.record.emergency import Reason
from p2pmed.medical.record.timeline import TimelineMark
from p2pmed.mesh.files import FILE_TABLE, AttachmentDrop, are_dropped

pytestmark = pytest.mark.parametrize("way", ["one place"])
DRUG = "Amoxicillin 500 mg capsule"
TOWN = "shan/town"


async def clinic(laptops, letters):
    """Its laptops, a patient of the last one, and her allergy by the first one."""
    first, *others = every = [await laptops.open(each) for each in letters]
    for each in others:
        await laptops.admit(first, each, *(e for e in others if e is not each))
    person = {"given": ["Su"], "birth_date": "1985-04-05", "gender": "female"}
    patient = (await every[-1].registration.receive(family="Khin", **person)).patient
    await laptops.sync(*every)
    allergy = await first.patients.add(AllergyIntolerance(patient=patient, substance="penicillin"))
    await laptops.sync(*every)
    return *every, patient, allergy.id


async def barred(node, patient):
    return [each.text for each in (await node.charts.show(patient)).must_not_have.lines]


async def changes(node):
    return (await node.facility.show()).changes


@pytest.mark.parametrize("agrees", [True, False])
async def test_a_withdrawal_waits_until_an_administrator_decides(laptops, agrees):
    a, b, patient, allergy = await clinic(laptops, "AB")
    await b.patients.retract(allergy, reason="typing-error")
    await b.visits.record(patient, diagnoses=["Gout"])
    await a.facility.put_out(b.key)
    await laptops.sync(a, b)
    chart = await a.charts.show(patient)
    assert chart.has_waiting_change
    assert "a change needs" in chart.must_not_have.lines[0].text
    assert "Gout" in (line := chart.problems.lines[0].text) and "has left" in line  # noqa: PT018
    [change] = await changes(a)
    async with pages_of(a) as pages:
        assert "An administrator must accept or reject" in await pages.get("/today")
        assert "An administrator must decide" in (await pages.post("/find", who="Khin"))[2]
        address = "/acts/facility.agree" if agrees else "/acts/facility.dismiss"
        assert (await pages.post(address, change=change.change.hex()))[0] == 200
    await laptops.sync(a, b)
    assert await changes(a) == ()
    assert not (await a.charts.show(patient)).has_waiting_change
    assert bool(await barred(a, patient)) != agrees
    assert a.receipt(change.change).verdict.applied == agrees


async def test_a_correction_stays_waiting_after_a_new_admission_and_later_ones_count(laptops):
    a, b, patient, allergy = await clinic(laptops, "AB")
    await a.facility.put_out(b.key)
    await laptops.sync(a, b)
    await b.patients.amend(
        allergy, AllergyIntolerance(patient=patient, substance="latex"), reason="typing-error"
    )
    await laptops.admit(a, b)
    assert [each[:10] for each in await barred(a, patient)] == ["penicillin"]
    assert len(await changes(a)) == 1
    await b.patients.retract(allergy, reason="typing-error")
    await laptops.sync(a, b)
    assert await barred(a, patient) == []
    with pytest.raises(Conflict, match="cannot take effect"):
        await a.facility.agree((await changes(a))[0].change)


@pytest.mark.parametrize("had_come", [True, False])
async def test_what_any_remaining_laptop_held_counts(laptops, had_come):
    a, b, c, patient, allergy = await clinic(laptops, "ABC")
    await c.patients.retract(allergy, reason="typing-error")
    if had_come:
        await laptops.sync(b, c)
        await asyncio.sleep(0.01)
    await a.facility.put_out(c.key)
    await laptops.sync(a, b, c)
    for each in a, b:
        assert bool(await barred(each, patient)) == bool(await changes(each)) != had_come


async def test_a_leavers_new_entry_clears_no_warning(laptops):
    a, b, patient, _ = await clinic(laptops, "AB")
    await a.medicines.adopt()
    await a.facility.put_out(b.key)
    over = AllergyIntolerance(patient=patient, substance="penicillin", clinical_status="resolved")
    await b.patients.add(over)
    await laptops.sync(a, b)
    assert any(
        TimelineMark.FROM_LEAVER in each.marks for each in await a.patients.timeline(patient)
    )
    assert await barred(a, patient)
    with pytest.raises(P2pmedError, match="penicillin"):
        await a.medicines.give(patient, DRUG, "1", times=3, days=5)


async def test_a_visit_after_an_unheard_first_card_still_arrives(laptops):
    a, b, patient, _ = await clinic(laptops, "AB")
    await a.facility.put_out(b.key)
    await b.cards.make(patient)
    await b.visits.record(patient, diagnoses=["Gout"])
    await laptops.sync(a, b)
    assert "Gout" in (await a.charts.show(patient)).problems.lines[0].text
    assert a.cards.known(patient) == {}


async def test_a_leavers_count_leaves_the_shelf_alone(laptops):
    a, b, _, _ = await clinic(laptops, "AB")
    await a.medicines.adopt()
    await a.stockbook.receive(DRUG, "100", lot="L1")
    await laptops.sync(a, b)
    before = str(a.stockbook.show())
    await b.stockbook.count(DRUG, "0", lot="L1", sure=True)
    await a.facility.put_out(b.key)
    await laptops.sync(a, b)
    assert str(a.stockbook.show()) == before


async def test_two_that_put_each_other_out_both_change_their_records(laptops):
    a, b, patient, allergy = await clinic(laptops, "AB")
    await a.facility.put_out(b.key)
    await b.facility.put_out(a.key)
    await b.patients.retract(allergy, reason="typing-error")
    await laptops.sync(a, b)
    assert [await barred(each, patient) for each in (a, b)] == [[], []]


@pytest.mark.parametrize("reason", ["key_compromised", "superseded"])
async def test_the_time_of_a_theft_moves_the_point_back(laptops, opened_at, reason):
    a, b, patient, allergy = await clinic(laptops, "AB")
    county = await opened_at("Shan", "county", "shan")
    await laptops.sync(county, a, b)
    await asyncio.sleep(0.01)
    since = a.desk.now_ms()
    await b.patients.retract(allergy, reason="typing-error")
    await laptops.sync(a, b)
    assert await barred(a, patient) == []
    revoke = county.service("itself").revoke
    await revoke(b.key, reason=reason, keep=(a.key,), since=since)
    await laptops.sync(county, a)
    assert bool(await barred(a, patient)) == (reason == "key_compromised")
    await revoke(b.key, reason=reason, keep=(a.key,), since=0)
    await laptops.sync(county, a)
    assert (await barred(a, patient), await changes(a)) == ([], ())


def filtration(patient, value, days_ago, now_ms):
    moment = datetime.fromtimestamp(now_ms / 1_000, UTC) - timedelta(days=days_ago)
    members = {
        "resourceType": "Observation",
        "status": "final",
        "code": {"coding": [{"system": "http://loinc.org", "code": "62238-1"}]},
        "subject": {"reference": f"Patient/{patient.hex()}"},
        "effectiveDateTime": moment.date().isoformat(),
        "valueQuantity": {"value": value, "unit": "mL/min/1.73m2"},
    }
    return json.dumps(members).encode()


async def test_a_leavers_better_result_takes_no_finding_away(laptops):
    a, b, patient, allergy = await clinic(laptops, "AB")
    await a.medicines.adopt()
    await a.patients.add(filtration(patient, 15, 3, a.desk.now_ms()), patient=patient)
    await laptops.sync(a, b)
    await a.facility.put_out(b.key)
    await b.patients.add(filtration(patient, 95, 1, a.desk.now_ms()), patient=patient)
    await b.patients.retract(allergy, reason="typing-error")
    await laptops.sync(a, b)
    with pytest.raises(P2pmedError, match="Kidney value 15"):
        await a.medicines.give(patient, "Metformin 500 mg tablet", "1", times=2, days=5)
    checked = await a.medicines.check(patient, "Paracetamol 500 mg tablet")
    assert "An administrator must decide" in str(plain(checked))


async def with_hospital(laptops, opened_at):
    a, b, patient, _ = await clinic(laptops, "AB")
    town = await opened_at("Town", "hospital", TOWN)
    await laptops.sync(a, b, town)
    return a, b, town, patient


def cases_of(node, patient):
    rows = node.consent.overview(patient).readers
    return sorted(each.basis for each in rows if each.basis in ("referral", "consultation"))


async def test_a_laptop_that_knows_it_is_out_refers_only_its_own_patients(laptops, opened_at):
    a, b, town, patient = await with_hospital(laptops, opened_at)
    await a.facility.put_out(b.key)
    await laptops.sync(a, b)
    with pytest.raises(Denied, match="not one of the clinic"):
        await b.referrals.send(patient, TOWN, reason="diagnosis")
    with pytest.raises(Denied, match="not one of the clinic"):
        await b.consultations.ask(patient, town.box_key, "What is this rash?")
    own = (await b.registration.receive(family="Moe", birth_date="1990-01-02")).patient
    await b.referrals.send(own, TOWN, reason="diagnosis")
    await laptops.sync(a, b, town)
    assert ([each.patient for each in town.referrals.all()], await changes(a)) == ([own], ())


async def test_a_leavers_referral_and_question_open_nothing_until_agreed(laptops, opened_at):
    a, b, town, patient = await with_hospital(laptops, opened_at)
    await a.facility.put_out(b.key)
    referral = (await b.referrals.send(patient, TOWN, reason="diagnosis", text="a lump")).receipt.id
    await b.consultations.ask(patient, town.box_key, "What is this rash?")
    await laptops.sync(a, b, town)
    assert (town.referrals.all(), town.consultations.all(), cases_of(a, patient)) == ([], [], [])
    assert (await a.charts.show(patient)).has_waiting_change
    for each in await changes(a):
        await a.facility.agree(each.change)
    await laptops.sync(a, b, town)
    assert cases_of(a, patient) == ["consultation", "referral"]
    assert (await town.referrals.show(referral)).text.startswith("a lump")
    await town.referrals.return_result(referral, filtration(patient, 15, 1, a.desk.now_ms()))
    await laptops.sync(a, b, town)
    assert "62238-1" in str([each.resource for each in await a.patients.timeline(patient)])


@pytest.mark.parametrize("answer_comes_first", [False, True])
async def test_an_answered_referral_stands_and_its_answer_arrives(
    laptops, opened_at, answer_comes_first
):
    a, b, town, patient = await with_hospital(laptops, opened_at)
    if not answer_comes_first:
        await a.facility.put_out(b.key)
    referral = (await b.referrals.send(patient, TOWN, reason="diagnosis")).receipt.id
    await laptops.sync(b, town)
    await town.referrals.return_result(referral, filtration(patient, 15, 1, a.desk.now_ms()))
    if answer_comes_first:
        await a.facility.put_out(b.key)
    await laptops.sync(a, b, town)
    assert [(each.change, each.has_taken_effect) for each in await changes(a)] == [(referral, True)]
    assert "62238-1" in str([each.resource for each in await a.patients.timeline(patient)])


async def test_a_leavers_emergency_is_named_for_review_and_opens_nothing_new(laptops):
    a, b, patient, _ = await clinic(laptops, "AB")
    people = [PersonKeys.generate(a.desk.entropy) for _ in range(2)]
    await a.emergency.publish({each.person: each.box_public for each in people})
    await a.catch_up()
    await a.emergency.admit(patient)
    await laptops.sync(a, b)
    await a.facility.put_out(b.key)
    event = await b.emergency.open(patient, people, reason=Reason.UNCONSCIOUS)
    await a.visits.record(patient, diagnoses=["Gout"])
    await laptops.sync(a, b)
    assert [each.opening for each in a.emergency.known()] == [event.opening]
    assert [(e.change, e.has_taken_effect) for e in await changes(a)] == [(event.opening, True)]
    assert b.opener.glass.row(patient) is None
    for attempt in (partial(b.emergency.open, staff=people), b.emergency.asks.ask):
        with pytest.raises(Denied, match="not one of the clinic"):
            await attempt(patient, reason=Reason.LIFE_THREAT)
    assert await a.emergency.open(patient, people, reason=Reason.LIFE_THREAT)


@pytest.mark.parametrize("leaves", [True, False])
async def test_a_leaver_ends_no_illness_medicine_or_alarm(laptops, leaves):
    a, b, patient, _ = await clinic(laptops, "AB")
    await a.visits.record(patient, diagnoses=["Asthma"], takes=["Amlodipine 5 mg"])
    [alarm] = (await a.monitoring.record(patient, oxygen="85")).alarms
    await laptops.sync(a, b)
    await b.episodes.cure(patient, "Asthma")
    await b.episodes.stop(patient, "amlodipine")
    await b.monitoring.close(alarm.reading.record, next(iter(Done)))
    if leaves:
        await a.facility.put_out(b.key)
    await laptops.sync(a, b)
    chart = await a.charts.show(patient)
    lines = (*chart.problems.lines, *chart.medicines.lines)
    assert ["marked as ended" in each.text for each in lines] == [True] * 2 * leaves
    assert len((await a.monitoring.show(patient)).alarms) == leaves
    async with pages_of(a) as pages:
        page = (await pages.post("/find", who="Khin"))[2]
    assert page.count("marked as ended") == 2 * leaves


async def test_a_leavers_write_off_waits_and_its_delivery_counts(laptops):
    a, b, _, _ = await clinic(laptops, "AB")
    await a.medicines.adopt()
    await a.stockbook.receive(DRUG, "100", lot="L1")
    await laptops.sync(a, b)
    await b.stockbook.move(DRUG, "100", to="waste", reason="broken", lot="L1")
    await b.stockbook.receive(DRUG, "7", lot="L2")
    await a.facility.put_out(b.key)
    await laptops.sync(a, b)
    assert sorted(each.lot for each in a.stockbook.show().lying) == ["L1", "L2"]
    [change] = await changes(a)
    await a.facility.agree(change.change)
    assert [each.lot for each in a.stockbook.show().lying] == ["L2"]


async def test_a_leaver_deletes_no_file(laptops, tmp_path):
    a, b, patient, _ = await clinic(laptops, "AB")
    (file := tmp_path / "note.txt").write_text("a note")
    await a.attachments.attach_file(patient, file)
    await laptops.sync(a, b)
    [(name, _)] = FILE_TABLE.scan(a.state())
    await b.submit(AttachmentDrop(name[:32], a.key))
    await a.facility.put_out(b.key)
    await laptops.sync(a, b)
    assert not are_dropped(a.state(), [name[:32]])
    await a.facility.agree((await changes(a))[0].change)
    assert are_dropped(a.state(), [name[:32]])


@pytest.mark.parametrize("leaves", [True, False])
async def test_a_leaver_marks_no_result_as_seen(laptops, opened_at, leaves):
    a, b, town, patient = await with_hospital(laptops, opened_at)
    referral = (await a.referrals.send(patient, TOWN, reason="diagnosis")).receipt.id
    await laptops.sync(a, b, town)
    result = await town.referrals.return_result(
        referral, filtration(patient, 15, 1, a.desk.now_ms())
    )
    await laptops.sync(a, b, town)
    await b.visits.seen(result.id)
    if leaves:
        await a.facility.put_out(b.key)
    await laptops.sync(a, b)
    assert (result.id.hex() in str(plain(await a.visits.today()))) == leaves


async def test_a_leaver_neither_renames_a_patient_nor_hides_her_from_a_search(laptops):
    a, b, patient, _ = await clinic(laptops, "AB")
    await b.registration.put_right(patient, family="Zaw")
    await a.facility.put_out(b.key)
    await laptops.sync(a, b)
    found = [str(plain(await a.search.find_people([each]))) for each in ("Khin", "Zaw")]
    assert [patient.hex() in each for each in found] == [True, False]


@pytest.mark.parametrize("leaves", [True, False])
async def test_a_leaver_strikes_no_quoted_entry_out_at_the_hospital(laptops, opened_at, leaves):
    a, b, town, patient = await with_hospital(laptops, opened_at)
    person = {"family": "Khin", "birth_date": "1985-04-05", "another_person": True}
    second = (await a.registration.receive(**person)).patient
    entry = await a.patients.add(AllergyIntolerance(patient=second, substance="latex"))
    await a.linking.link(patient, second, reason="same-person")
    await a.referrals.send(patient, TOWN, reason="diagnosis")
    await laptops.sync(a, b, town)
    await b.patients.retract(entry.id, reason="typing-error")
    if leaves:
        await a.facility.put_out(b.key)
    for _ in range(2):  # the receiver first asks for the quote's name
        await laptops.sync(a, b, town)
    assert ("latex" in str(await barred(town, patient))) == leaves
