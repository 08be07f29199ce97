"""What undoes a quoted entry goes where the letter went, whoever carries it."""

from __future__ import annotations

import asyncio
from contextlib import asynccontextmanager

import pytest
import skipping_time

from p2pmed.medical import ClinicVisit, VisitDiagnosis
from p2pmed.node import county_questions
from p2pmed.testing import local_network
from tests.node.test_by_need import VILLAGE, referred, register, rest, two_villages
from tests.node.test_neighbour_lists import neighbours, parcel
from tests.node.test_sync_times import ask


async def medicines(node, patient):
    return [each.text.split()[0] for each in (await node.charts.show(patient)).medicines.lines]


async def refer_with_warfarin(sender, receiver):
    patient = await register(sender, "Hla")
    issued = await sender.prescriptions.issue(patient, "Warfarin 5 mg", "1", days=30)
    await sender.referrals.send(patient, receiver.desk.scope.own_place, reason="A knee")
    await rest()
    return patient, issued.receipt.id


@pytest.mark.parametrize("way", ["line", "parcel"])
def test_a_cancellation_follows_the_letter_to_a_neighbour_without_the_county(way, tmp_path):
    async def story(move_wall):
        async with neighbours() as (county, mu, tam, _):
            county.inner.shell.set_online(False)
            tam.inner.shell.set_online(way == "line")

            async def carry():
                await (rest() if way == "line" else parcel(tam, mu, tmp_path))

            patient, prescription = await refer_with_warfarin(tam, mu)
            await carry()
            assert await medicines(mu, patient) == ["Warfarin"]
            await tam.prescriptions.cancel(prescription, "typing-error")
            await carry()
            assert await medicines(mu, patient) == []
            assert len((await mu.visits.today()).results) == 1

    skipping_time.run(story, 1)


def test_a_cancellation_is_in_a_countys_next_parcel(tmp_path):
    """The village has had no way to ask for it."""

    async def story(move_wall):
        async with referred() as (town, mu, *_):
            mu.inner.shell.set_online(False)
            patient, prescription = await refer_with_warfarin(town, mu)
            await parcel(town, mu, tmp_path)
            assert await medicines(mu, patient) == ["Warfarin"]
            await town.prescriptions.cancel(prescription, "typing-error")
            await parcel(town, mu, tmp_path)
            assert await medicines(mu, patient) == []

    skipping_time.run(story, 1)


def test_a_cancellation_reaches_a_neighbour_that_is_known_only_from_the_countys_list(tmp_path):
    async def story(move_wall):
        async with two_villages() as (mu, tam):
            await asyncio.sleep(county_questions.SHOWING_MS / 1000 + 120)
            for node in (mu, tam):
                node.inner.shell.set_online(False)
            assert not tam.desk.describe(mu.key).place
            patient, prescription = await refer_with_warfarin(tam, mu)
            await parcel(tam, mu, tmp_path)
            assert await medicines(mu, patient) == ["Warfarin"]
            await tam.prescriptions.cancel(prescription, "typing-error")
            await parcel(tam, mu, tmp_path)
            assert await medicines(mu, patient) == []

    skipping_time.run(story, 1)


@asynccontextmanager
async def referred_onward(refer=refer_with_warfarin):
    """Tam refers its patient to Mu, and Mu to the hospital."""
    async with local_network() as network, asyncio.timeout(7_200):
        town = await network.open(network.home("hospital", place="shan/town"))
        homes = (network.home("clinic", place=each) for each in ("shan/mu", "shan/tam"))
        mu, tam = [await network.open(each, mesh=VILLAGE) for each in homes]
        for node in (town, mu, tam):
            await node.found_mesh()
        await rest()
        patient, prescription = await refer(tam, mu)
        await mu.referrals.send(patient, "shan/town", reason="A knee")
        await rest()
        yield tam, mu, town, patient, prescription


async def headlines(node):
    return [each.text for row in (await node.visits.today()).results for each in row.headlines]


def test_an_onward_letter_says_who_comes():
    async def story(move_wall):
        async with referred_onward() as (tam, _, town, patient, _):
            assert [each.name for each in (await town.visits.today()).came] == ["Hla"]
            await ask(tam, "patient.correct", patient=patient.hex(), family="Hlaing")
            await rest()
            assert [each.name for each in (await town.visits.today()).came] == ["Hlaing"]

    skipping_time.run(story, 1)


@pytest.mark.parametrize("change", ["cancelled", "stopped", "restricted", "filled"])
def test_a_change_follows_an_onward_letter(change):
    async def story(move_wall):
        async with referred_onward() as (tam, mu, town, patient, prescription):
            assert await medicines(town, patient) == ["Warfarin"]
            if change == "cancelled":
                await tam.prescriptions.cancel(prescription, "typing-error")
            elif change == "restricted":
                await tam.closing.close(patient, prescription)
            else:
                await tam.prescriptions.give(prescription, box_empty=True, because="known")
            if change == "stopped":
                await tam.episodes.stop(patient, "Warfarin")
            await rest()
            for node in (mu, town):
                assert await medicines(node, patient) == ["Warfarin"] * (change == "filled")
                assert len((await node.inbox.of(patient)).items) == (change != "filled")
                assert len((await node.visits.today()).results) == (change != "filled")
                lines = " ".join(await headlines(node))
                assert ("Warfarin" in lines) == (change in ("cancelled", "stopped"))
                assert lines.startswith("Withdrawn") == (change == "cancelled")

    skipping_time.run(story, 1)


def test_the_end_of_an_illness_or_of_a_reported_medicine_follows_an_onward_letter():
    """Unlike a prescription, these came to the clinic in between with their keys."""

    async def refer(sender, receiver):
        patient = await register(sender, "Hla")
        visit = ClinicVisit(diagnoses=(VisitDiagnosis("Asthma"),), takes=("Warfarin 5 mg",))
        await sender.visits.save(patient, visit)
        await sender.referrals.send(patient, receiver.desk.scope.own_place, reason="A knee")
        await rest()
        return patient, None

    async def counts(node, patient):
        chart = await node.charts.show(patient)
        return len(chart.problems.lines), len(chart.medicines.lines)

    async def story(move_wall):
        async with referred_onward(refer) as (tam, mu, town, patient, _):
            assert await counts(town, patient) == (1, 1)
            await tam.episodes.cure(patient, "Asthma")
            await rest()
            assert [await counts(each, patient) for each in (mu, town)] == [(0, 1)] * 2
            await tam.episodes.stop(patient, "Warfarin")
            await rest()
            assert [await counts(each, patient) for each in (mu, town)] == [(0, 0)] * 2
            for node in (mu, town):
                cure, stop = sorted(await headlines(node), key=lambda line: "Warfarin" in line)
                assert ("Asthma" in cure, "Warfarin" in stop) == (True, True)

    skipping_time.run(story, 1)


def test_the_receiver_of_an_onward_letter_is_told_that_it_was_cancelled():
    async def story(move_wall):
        async with referred_onward() as (_, mu, town, patient, _):
            [referral] = mu.referrals.all(patient=patient, place="shan/town")
            await mu.referrals.close(referral.id, reason="cancelled")
            await rest()
            [row] = (await town.visits.today()).cancelled
            assert (row.record, row.name, row.birth_date) == (referral.id, "", "")
            await town.visits.seen(row.record)
            assert not (await town.visits.today()).cancelled

    skipping_time.run(story, 1)
