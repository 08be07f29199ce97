"""What goes along with a referral by itself, as its receiver sees it."""

import json

import pytest

from p2pmed.medical import AllergyIntolerance, ClinicVisit, MedicationOrder, VisitDiagnosis
from p2pmed.medical.care.referrals import contents, service
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.testing import local_network
from tests.medical.record.access.patients import observation

AMOXICILLIN = "Amoxicillin 500 mg capsule"


@pytest.fixture
async def places():
    """A clinic, two hospitals, and a patient with an allergy to penicillin."""
    async with local_network() as network:
        homes = [network.home("clinic", name=e, place=f"shan/{e}") for e in ("mu", "h", "far")]
        mu, hospital, far = [await network.open(each) for each in homes]
        await network.found_mesh()
        patient, _ = await mu.patients.register(family="Wang", birth_date="1975-03-04")
        await mu.submit(AllergyIntolerance(patient=patient, substance="Penicillin"))
        yield mu, hospital, far, patient


async def diagnose(node, patient, *names, **more):
    visit = ClinicVisit(diagnoses=tuple(map(VisitDiagnosis, names)), **more)
    return (await node.visits.save(patient, visit)).receipt.id


async def received(sender, receiver, patient, to="shan/h", **more):
    sent = await sender.referrals.send(patient, to, reason="Cough", **more)
    await sent.receipt.replicated(2)
    case = await receiver.referrals.show(sent.receipt.id)
    return sent, " ".join((case.text, *case.records))


async def is_warned(node, patient):
    return "penicillin" in str((await node.medicines.check(patient, AMOXICILLIN)).against).lower()


async def test_restricted_entries_stay_and_the_sender_is_told(places):
    mu, hospital, _, patient = places
    visit = await diagnose(mu, patient, "HIV infection", "Gout", takes=("Tenofovir",))
    sent, words = await received(mu, hospital, patient, records=[visit])
    assert [each in words for each in ("Gout", "HIV", "Tenofovir")] == [True, False, False]
    assert {"HIV infection", "Tenofovir"} <= {*sent.left_out}
    assert await is_warned(hospital, patient)
    assert (sent.has_unread, sent.did_not_fit) == (False, 0)

    sent, _ = await received(mu, hospital, patient, leave_out=["illnesses", "medicines"])
    assert sent.left_out == ()
    sent, _ = await received(mu, hospital, patient, categories=[Category.HIV_STI])
    assert sent.left_out == ()


async def test_a_corrected_visit_goes_as_it_stands_and_without_its_files(places):
    mu, hospital, _, patient = places
    zinc = MedicationOrder(medicine="Zinc 20 mg tablet", dose=1, times=1, days=10)
    visit = await diagnose(mu, patient, "Gout", orders=(zinc,))
    await mu.visits.amend(visit, ClinicVisit(diagnoses=(VisitDiagnosis("Asthma"),), orders=(zinc,)))
    await mu.patients.add(observation("Ferritin"), patient=patient)
    await mu.patients.add(observation("ECG", valueSampledData=CURVE), patient=patient)
    _, words = await received(mu, hospital, patient, records=[visit], leave_out="medicines")
    found = [each for each in ("Asthma", "Gout", "Zinc", "Ferritin", "ECG") if each in words]
    assert found == ["Asthma"]


CURVE = {"origin": {"value": 0}, "period": 1, "dimensions": 1, "data": "1 2 3"}


async def test_a_long_chart_loses_no_entry_in_silence(places, monkeypatch):
    mu, hospital, _, patient = places
    for names in (["Hypertension"],) * 4 + (["Gout", "Asthma"],):
        await diagnose(mu, patient, *names)
    await mu.visits.record(patient, takes=("Warfarin 5 mg",))
    monkeypatch.setattr(contents, "KEYS_MAX", 2)
    sent, words = await received(mu, hospital, patient)
    letter = await hospital.referrals._letter(sent.receipt.id)
    assert [letter.text.count(e) for e in ("Hypertension", "Gout", "Asthma")] == [1, 1, 1]
    assert ("Warfarin" in words, "Warfarin" in letter.text, sent.did_not_fit) == (True, False, 0)
    assert await is_warned(hospital, patient)

    monkeypatch.setattr(service, "TEXT_CHARS_MAX", len(letter.text) - 1)
    assert (await received(mu, hospital, patient))[0].did_not_fit == 1


async def test_a_hospital_that_refers_on_names_the_allergy(places):
    mu, hospital, far, patient = places
    sent, _ = await received(mu, hospital, patient)
    await hospital.referrals.accept(sent.receipt.id)
    await mu.patients.add(observation("Ferritin"), patient=patient)
    sent, words = await received(hospital, far, patient, to="shan/far")
    assert ("Penicillin" in words, sent.has_unread) == (True, True)


WARFARIN = "Warfarin 5 mg tablet"


async def prescribe(node, patient, medicine=WARFARIN):
    issued = await node.prescriptions.issue(patient, medicine, "1", times=1, days=30, because="Due")
    return issued.receipt.id


async def medicines(node, patient):
    return [each.text for each in (await node.charts.show(patient)).medicines.lines]


async def knows_warfarin(node, patient):
    check = await node.medicines.check(patient, "Ibuprofen 400 mg tablet")
    return "warfarin" in str(check.against).lower()


async def arrived(sender):
    """Wait until the others have all that ``sender`` has written."""
    await (await sender.patients.register(family="Last", birth_date="1990-01-01"))[1].replicated(2)


async def test_the_receivers_chart_has_a_quoted_prescription_until_it_is_cancelled(places):
    mu, hospital, _, patient = places
    prescription = await prescribe(mu, patient)
    await received(mu, hospital, patient, leave_out="medicines")
    assert await medicines(hospital, patient) == []

    for _ in range(2):
        await received(mu, hospital, patient)
    [line] = (await hospital.charts.show(patient)).medicines.lines
    assert f"(from the referral letter of shan/mu, {clinic_today(mu)})" in line.text
    assert (line.records, line.restricted) == ((prescription,), False)
    assert await knows_warfarin(hospital, patient)

    await mu.prescriptions.cancel(prescription.hex(), "medicine-stopped")
    await arrived(mu)
    assert await medicines(hospital, patient) == []
    assert not await knows_warfarin(hospital, patient)


async def test_a_quoted_entry_counts_once_when_it_is_readable_and_ends_with_the_referral(places):
    mu, hospital, _, patient = places
    await prescribe(mu, patient)
    sent, _ = await received(mu, hospital, patient, categories=[Category.MEDICATION])
    assert await medicines(hospital, patient) == await medicines(mu, patient)
    assert (await hospital.charts._open(patient)).quoted == {}

    other, _ = await received(mu, hospital, patient)
    await (await mu.referrals.close(sent.receipt.id)).replicated(2)
    assert await knows_warfarin(hospital, patient)
    await (await mu.referrals.close(other.receipt.id)).replicated(2)
    assert (await hospital.charts._open(patient)).quoted == {}


async def test_quoted_entries_reach_the_chart_of_a_second_hospital(places):
    mu, hospital, far, patient = places
    await diagnose(mu, patient, "Asthma")
    await prescribe(mu, patient)
    sent, _ = await received(mu, hospital, patient)
    await hospital.referrals.accept(sent.receipt.id)
    await received(hospital, far, patient, to="shan/far")
    chart = await far.charts.show(patient)
    assert ["Asthma" in each.text for each in chart.problems.lines] == [True]
    assert await is_warned(far, patient)
    assert await knows_warfarin(far, patient)


async def test_the_chart_follows_the_correction_of_an_entry_without_room_for_a_key(
    places, monkeypatch
):
    mu, hospital, _, patient = places
    await diagnose(mu, patient, "Gout")
    monkeypatch.setattr(contents, "KEYS_MAX", 1)
    await received(mu, hospital, patient)
    [line] = (await hospital.charts.show(patient)).problems.lines
    assert "Gout" in line.text
    gout = json.loads((await mu.timelines.in_full(patient, line.records[0])).resource)
    asthma = json.dumps(gout | {"code": {"text": "Asthma"}}).encode()
    await mu.patients.amend(line.records[0], asthma, reason="typing-error")
    await arrived(mu)
    lines = (await hospital.charts.show(patient)).problems.lines
    assert ["Asthma" in each.text for each in lines] == [True]


async def test_the_receiver_stops_a_quoted_medicine(places):
    mu, hospital, _, patient = places
    await prescribe(mu, patient)
    sent, _ = await received(mu, hospital, patient)
    await hospital.referrals.accept(sent.receipt.id)
    await diagnose(hospital, patient, "Gout")
    stopped = await hospital.episodes.stop(patient, "Warfarin")
    assert (len(stopped.still_open), stopped.cancelled) == (1, ())
    await stopped.receipt.replicated(2)
    assert await medicines(mu, patient) == []
    assert await medicines(hospital, patient) == []


@pytest.mark.parametrize(
    ("earlier", "medicine", "goes"),
    [
        (["Type 2 diabetes"], "Metformin 500 mg tablet", True),
        (["Type 2 diabetes"], "Sertraline 50 mg tablet", False),
        ([], "Zinc 20 mg tablet", False),
    ],
)
async def test_a_later_restricted_visit_takes_only_its_own_prescriptions(
    places, earlier, medicine, goes
):
    mu, hospital, _, patient = places
    await diagnose(mu, patient, *earlier, takes=("Iron",))
    await prescribe(mu, patient, medicine)
    await diagnose(mu, patient, "Depression")
    await prescribe(mu, patient, "Folic acid 5 mg tablet")
    _, words = await received(mu, hospital, patient)
    told = words + str(await medicines(hospital, patient))
    assert (medicine in told, "Folic" in told) == (goes, False)
