"""What a hospital writes under a referral is a record like the others, and so is a death."""

from __future__ import annotations

import pytest
from referred_judge import Stay, dies_in_an_operation
from served_pages import pages_of

from p2pmed.errors import Conflict
from p2pmed.medical import ClinicVisit, Correction
from p2pmed.medical.care.referrals.entry_watch import CorrectionWatch
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.record.access.returned_records import RESULT_RETURN_TYPE


@pytest.fixture
async def stay(opened_at, meet):
    found = Stay(await opened_at("h", "hospital", "shan/h"), await opened_at("mu"), meet)
    await found.begin()
    return found


async def counted(node, row):
    report = await node.reports.show(clinic_today(node).isoformat()[:7])
    return sum(each.total for each in report.rows if each.row == row)


async def alarms(node):
    return len((await node.monitoring.alarms()).alarms)


async def died(node, patient):
    """Whether she is dead, on which the chart, the list and the search must agree."""
    chart = await node.charts.show(patient)
    [listed] = (await node.patients.everybody()).patients
    assert listed.died == chart.died == await node.people.died(patient)
    return chart.died


async def referral_of(stay):
    [referral] = stay.hospital.referrals.all(patient=stay.patient)
    return referral.id


async def test_each_place_counts_its_own_visits_and_both_hear_of_an_alarm(stay):
    mu, hospital = stay.home, stay.hospital
    await mu.monitoring.record(stay.patient, pressure="120/80")  # so it follows her readings
    assert await alarms(mu) == 0
    await hospital.visits.save(stay.patient, ClinicVisit(diagnoses=("Pneumonia",)))
    await hospital.monitoring.record(stay.patient, sugar="2.5")
    await stay.sync()
    assert (await counted(hospital, "visits"), await counted(mu, "visits")) == (1, 0)
    assert (await alarms(hospital), await alarms(mu)) == (1, 1)
    await hospital.patients.retract(await stay.entry_with(hospital, "2.5"), reason="typing-error")
    await hospital.referrals.close(await referral_of(stay))
    await stay.sync()
    assert (await alarms(hospital), await alarms(mu)) == (0, 0)
    assert await counted(hospital, "visits") == 1


async def test_a_death_shows_with_its_source_counts_once_and_can_be_contradicted(stay):
    mu, hospital, patient = stay.home, stay.hospital, stay.patient
    await mu.monitoring.record(patient, pressure="185/112")
    assert (await alarms(mu), await died(mu, patient)) == (1, "")
    await dies_in_an_operation(stay)
    await mu.patients.put_right(patient, address="By the well")  # made apart: it denies nothing
    await stay.sync()
    today = clinic_today(mu).isoformat()
    assert (await died(mu, patient), await died(hospital, patient)) == (today, today)
    assert (await mu.charts.show(patient)).death_recorded_at == "shan/h"
    [row] = (await mu.visits.today()).results
    assert (row.headlines[0].gravity, await alarms(mu)) == ("critical", 0)
    assert (await counted(hospital, "deaths"), await counted(mu, "deaths")) == (1, 0)
    async with pages_of(mu) as site:
        link = (await site.get("/today")).partition('href="/p/')[2].partition('"')[0]
        page = await site.get(f"/p/{link.partition('/')[0]}")
    assert "shan/h" in page.partition('id="death"')[2].partition("</p>")[0]

    denial = await mu.patients._correct(patient, Correction(died=""))
    await stay.sync()
    assert (await died(mu, patient), await died(hospital, patient)) == ("", "")
    assert (await alarms(mu), await counted(hospital, "deaths")) == (1, 0)
    await mu.patients.retract(denial.id, reason="typing-error")
    assert await died(mu, patient) == today


async def test_a_hospital_records_corrects_and_withdraws_a_death_also_after_the_end(stay):
    mu, hospital, patient = stay.home, stay.hospital, stay.patient
    today = clinic_today(mu).isoformat()
    await hospital.patients.put_right(patient, died="yes")
    with pytest.raises(Conflict) as refusal:
        await hospital.patients.put_right(patient, died="yes")
    assert refusal.value.code == "unchanged"
    await hospital.referrals.close(await referral_of(stay))
    await hospital.patients.put_right(patient, died=today)
    await stay.sync()
    assert (await died(mu, patient), await hospital.people.died(patient)) == (today, today)
    assert (await counted(hospital, "deaths"), await counted(mu, "deaths")) == (1, 0)
    await hospital.patients._correct(patient, Correction(died=""))
    await stay.sync()
    assert (await died(mu, patient), await counted(hospital, "deaths")) == ("", 0)


async def test_a_death_at_home_counts_at_home(stay):
    await stay.hospital.visits.save(stay.patient, ClinicVisit(diagnoses=("Pneumonia",)))
    await stay.home.patients.put_right(stay.patient, died=clinic_today(stay.home).isoformat())
    await stay.sync()
    assert (await stay.hospital.charts.show(stay.patient)).death_recorded_at == "shan/mu"
    assert (await counted(stay.hospital, "deaths"), await counted(stay.home, "deaths")) == (0, 1)


async def test_another_reader_of_her_details_learns_of_the_death(stay, opened_at, meet):
    mu, patient = stay.home, stay.patient
    other = await opened_at("k", "hospital", "shan/k")
    await meet(mu, other)
    await mu.consent.grant(patient, other.consent.own_key(), categories=["demographics"])
    await stay.hospital.patients.put_right(patient, died="yes")
    await stay.sync()
    await CorrectionWatch(mu)._follow()  # a node without a network has no background task
    await meet(mu, stay.hospital, other)
    assert await other.people.died(patient) == "yes"


async def test_her_card_opens_the_answers_of_its_categories_elsewhere(stay, opened_at, meet):
    hospital, patient = stay.hospital, stay.patient
    visit = ClinicVisit(diagnoses=("Gout", "Asthma"), takes=("Warfarin 5 mg",))
    await hospital.visits.save(patient, visit)
    await hospital.patients.retract(await stay.entry_with(hospital, "Gout"), reason="typing-error")
    secret = await stay.home.referrals.send(patient, "shan/h", reason="HIV infection")
    await stay.sync()
    await hospital.referrals.accept(secret.receipt.id)
    await hospital.visits.save(patient, ClinicVisit(diagnoses=("Oral thrush",)))
    other = await opened_at("k", "hospital", "shan/k")
    await meet(stay.home, hospital, other)

    async def names(**more):
        await other.consent.treat(patient, card=stay.card, **more)
        chart = await other.charts.show(patient)
        return sorted(e.text.split()[0] for e in (*chart.medicines.lines, *chart.problems.lines))

    assert await names() == ["Asthma", "Warfarin"]
    assert await names(categories=["hiv_sti"]) == ["Asthma", "Oral", "Warfarin"]


@pytest.mark.parametrize("how", ["in words", "by withdrawing"])
async def test_the_hospital_answers_her_dispute(stay, how):
    mu, hospital, patient = stay.home, stay.hospital, stay.patient
    await hospital.visits.save(patient, ClinicVisit(diagnoses=("Gallstones",)))
    await stay.sync()
    entry = await stay.entry_with(mu, "Gallstones")
    assert mu.find(entry).kind == RESULT_RETURN_TYPE
    await mu.disputes.object_to(entry.hex(), words="I never had stones", card=stay.card)
    await stay.sync()
    [dispute] = await hospital.disputes.waiting()
    assert dispute.words == "I never had stones"
    if how == "in words":
        await hospital.disputes.answer(dispute.id, "The scan shows them")
    else:
        await hospital.patients.retract(entry, reason="typing-error", answers=dispute.id)
    await stay.sync()
    [seen] = await mu.disputes.of(patient)
    assert not seen.is_open
    assert seen.answer_words == ("The scan shows them" if how == "in words" else None)


async def test_an_objection_that_names_a_secret_is_not_for_the_hospital(stay):
    await stay.hospital.visits.save(stay.patient, ClinicVisit(diagnoses=("Gallstones",)))
    await stay.sync()
    entry = await stay.entry_with(stay.home, "Gallstones")
    await stay.home.disputes.object_to(entry.hex(), words="It is my HIV infection", card=stay.card)
    await stay.sync()
    [at_home], [there] = [await each.disputes.waiting() for each in (stay.home, stay.hospital)]
    assert (at_home.words, there.words) == ("It is my HIV infection", None)
