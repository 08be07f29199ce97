"""While a referral is open, the receiver's allergies, medicines and illnesses are current."""

from __future__ import annotations

from datetime import date

import pytest
import skipping_time
from served_pages import pages_of

from p2pmed.medical import ClinicVisit
from p2pmed.medical.care.referrals import later_entries
from tests.medical.care.referrals.test_corrections import at, changes, everything, ferritin
from tests.node.test_medicine_list import county, interactions, prescribe

__all__ = ["at"]


async def send(at, **more):
    return (await at.mu.referrals.send(at.patient, "shan/h", reason="Tired", **more)).receipt.id


async def names(node, patient):
    chart = await node.charts.show(patient)
    lists = chart.must_not_have, chart.medicines, chart.problems
    return sorted(line.text.split()[0].strip(":") for each in lists for line in each.lines)


async def test_new_entries_follow_and_today_names_them(at):
    mu, hospital, patient = at.mu, at.hospital, at.patient
    referral = await send(at)
    await at.sync()
    await mu.visits.save(patient, ClinicVisit(diagnoses=("HIV infection",), at=date(2026, 1, 5)))
    allergy = await mu.medicines.add_allergy(patient, "Penicillin", reaction="anaphylaxis")
    issued = await mu.prescriptions.issue(patient, "Warfarin 5 mg", "1", days=30, because="known")
    for _ in range(2):
        await mu.visits.save(patient, ClinicVisit(diagnoses=("Asthma",)))
    await mu.patients.add(ferritin(77.125), patient=patient)
    await at.sync()
    assert await names(hospital, patient) == ["Asthma", "Penicillin", "Warfarin"]
    assert [change for change, *_ in await changes(hospital, referral)] == ["new"] * 3
    [row] = (await hospital.visits.today()).results
    told = " ".join(each.text for each in row.headlines)
    assert all(each in told for each in ("Asthma", "Penicillin", "Warfarin"))
    held = await everything(hospital, patient, referral)
    assert ("HIV" in held, "77.125" in held) == (False, False)
    case = await mu.referrals.show(referral)
    assert (case.left_behind, case.others_behind) == (("HIV infection",), 1)
    for each in (await hospital.inbox.of(patient)).items:
        await hospital.visits.seen(each.id)
    assert (await hospital.visits.today()).results == ()

    await mu.patients.retract(allergy.id, reason="typing-error")
    await mu.prescriptions.cancel(issued.receipt.id, "typing-error")
    await mu.episodes.cure(patient, "Asthma")
    await at.sync()
    assert await names(hospital, patient) == []
    assert len(await changes(hospital, referral)) == 3
    assert (await hospital.visits.today()).results


async def test_a_prescription_in_place_of_a_stopped_medicine_follows_with_the_stop(at):
    mu, patient = at.mu, at.patient
    await mu.visits.save(patient, ClinicVisit(takes=("Warfarin 5 mg",)))
    await send(at)
    await mu.episodes.stop(patient, "Warfarin")
    await mu.prescriptions.issue(patient, "Warfarin 3 mg", "1", days=30, because="known")
    await at.sync()
    [line] = (await at.hospital.charts.show(patient)).medicines.lines
    assert line.text.startswith("Warfarin 3 mg")


async def test_what_the_receiver_wrote_does_not_come_back(at):
    referral = await send(at)
    await at.sync()
    await at.hospital.visits.save(at.patient, ClinicVisit(diagnoses=("Gout",)))
    await at.hospital.prescriptions.issue(at.patient, "Zinc 20 mg", "1", days=9, because="known")
    await at.sync()
    await at.mu.medicines.add_allergy(at.patient, "Penicillin")
    await at.sync()
    assert [text for _, text, _ in await changes(at.hospital, referral)] == ["Penicillin"]
    assert (await at.mu.referrals.show(referral)).left_behind == ()


async def test_a_list_that_was_left_out_stays_behind_and_the_sender_is_told(at):
    referral = await send(at, leave_out=["illnesses"])
    await at.mu.visits.save(at.patient, ClinicVisit(diagnoses=("Gout",), takes=("Zinc 20 mg",)))
    await at.sync()
    assert await names(at.hospital, at.patient) == ["Zinc"]
    case = await at.mu.referrals.show(referral)
    assert (case.follows, case.left_behind) == (("allergies", "medicines"), ("Gout",))
    async with pages_of(at.mu) as site:
        listed = await site.get("/refer")
        link = listed.partition('href="/refer/')[2].partition('"')[0]
        page = await site.get(f"/refer/{link}")
    assert "Gout" in page.partition('id="left-behind"')[2].partition("</p>")[0]


@pytest.mark.parametrize("end", ["closed", "revoked"])
async def test_nothing_new_follows_after_the_end(at, end):
    referral = await send(at)
    if end == "closed":
        await at.mu.referrals.close(referral)
    else:
        await at.mu.consent.withdraw(at.patient, referral)
    await at.mu.medicines.add_allergy(at.patient, "Penicillin")
    assert not at.mu.opener.lent_records.sent(at.patient, referral).added


def test_entries_follow_by_drive_but_not_an_old_referral_until_it_is_accepted(monkeypatch):
    async def story(move_wall):
        async with county(has_line=False) as (town, mu, _, patient, _card, carry):
            referral = (await mu.referrals.send(patient, "shan/town", reason="A knee")).receipt.id
            await carry()
            await prescribe(mu, patient)
            await carry()
            assert await interactions(town, patient) == "found"
            monkeypatch.setattr(later_entries, "UNACCEPTED_DAYS", 0)
            await mu.medicines.add_allergy(patient, "Penicillin")
            await carry()
            assert await names(town, patient) == ["Warfarin"]
            assert (await mu.referrals.show(referral)).left_behind == ("Penicillin",)
            await town.referrals.accept(referral)
            await carry()
            await carry()
            assert await names(town, patient) == ["Penicillin", "Warfarin"]

    skipping_time.run(story, 1)
