"""Two villages that sync by need have a line to each other, and lose the one to their county."""

from __future__ import annotations

import asyncio
from contextlib import asynccontextmanager

import pytest
import skipping_time

from p2pmed.aio.links import Links
from p2pmed.errors import NotFound
from p2pmed.node import county_questions
from p2pmed.replica.county_sync.copies import need_mode
from p2pmed.replica.county_sync.copies.copy_client import CopyClient
from p2pmed.replica.county_sync.questions.kept_answers import slot_of
from p2pmed.testing import local_network
from p2pmed.values import replace
from tests.node.test_by_need import VILLAGE, knows_of, referred, register, rest, result
from tests.node.test_drive_files import SIZE, attach, holds
from tests.node.test_sync_times import ask


@asynccontextmanager
async def neighbours():
    """Mu shares a patient with Tam."""
    async with local_network() as network, asyncio.timeout(7_200):
        county = await network.open(network.home("county", place="shan"))
        await county.found_mesh()
        homes = (network.home("clinic", place=each) for each in ("shan/mu", "shan/tam"))
        mu, tam = [await network.open(each, mesh=VILLAGE, connect=False) for each in homes]
        for node in (mu, tam):
            await node.found_mesh()
            node.dial(f"127.0.0.1:{county.port}")
        patient = await register(mu, "Sai")
        await rest()
        await mu.consent.share(patient, tam.keys.box_public)
        mu.dial(f"127.0.0.1:{tam.port}")
        await rest()
        yield county, mu, tam, patient


@pytest.mark.lengthy
def test_a_neighbours_prescription_comes_while_the_county_is_away():
    async def story(move_wall):
        async with neighbours() as (county, mu, tam, patient):
            county.inner.shell.set_online(False)
            stranger = await register(tam, "Stranger")
            await tam.prescriptions.issue(stranger, "Iron 60 mg", "1", days=10)
            await tam.prescriptions.issue(patient, "Zinc 20 mg", "1", days=10)
            await rest()
            copies = mu.desk.logs.copies
            every = copies.between(0, copies.log_key.next_seq)
            [issued] = [each for each in every if each.kind == "prescription.issue"]
            [line] = (await mu.charts.show(patient)).medicines.lines
            assert line.text.startswith("Zinc")
            assert not knows_of(mu, stranger)
            assert not mu.is_anchored(issued)
            await tam.consent.share(stranger, mu.keys.box_public)
            await rest()
            [line] = (await mu.charts.show(stranger)).medicines.lines
            assert line.text.startswith("Iron")

    skipping_time.run(story, 1)


@pytest.mark.lengthy
def test_a_neighbour_carries_a_villages_work_only_after_a_long_absence(monkeypatch):
    monkeypatch.setattr(need_mode, "CARRY_AFTER_MS", 90_000)

    async def story(move_wall):
        async with neighbours() as (county, mu, tam, _):
            settle = Links._settle

            def cut(own, peer, new):
                is_cut = {own._identity.device, peer} == {county.key, mu.key}
                return "timeout" if is_cut else settle(own, peer, new)

            monkeypatch.setattr(Links, "_settle", cut)
            for is_online in (False, True):
                mu.inner.shell.set_online(is_online)
                await asyncio.sleep(1)
            later = await register(mu, "Later")
            await asyncio.sleep(40)
            assert not knows_of(tam, later)
            await asyncio.sleep(150)
            assert knows_of(county, later)

    skipping_time.run(story, 1)


def test_neighbours_that_met_before_their_county_complete_a_referral_at_once():
    async def story(move_wall):
        async with local_network() as network, asyncio.timeout(7_200):
            homes = (network.home("clinic", place=each) for each in ("shan/mu", "shan/tam"))
            mu, tam = [await network.open(each, mesh=VILLAGE) for each in homes]
            county = await network.open(network.home("county", place="shan"), connect=False)
            for node in (county, mu, tam):
                await node.found_mesh()
            for node in (mu, tam):
                node.dial(f"127.0.0.1:{county.port}")
            await asyncio.sleep(10)
            assert tam.desk.syncs_by_need
            county.inner.shell.set_online(False)
            sent = await mu.referrals.send(await register(mu, "Sai"), "shan/tam", reason="A knee")
            await asyncio.sleep(5)
            assert (await tam.referrals.accept(sent.receipt.id)).verdict.code == "applied"

    skipping_time.run(story, 1)


def test_a_referral_that_has_only_come_ahead_cannot_be_accepted_yet(monkeypatch):
    async def story(move_wall):
        async with neighbours() as (county, mu, tam, _):
            county.inner.shell.set_online(False)
            with monkeypatch.context() as late:
                late.setattr(CopyClient, "take", lambda *_, **__: False)
                patient = await register(mu, "Later")
                referral = (await mu.referrals.send(patient, "shan/tam", reason="A knee")).receipt
                await rest()
                assert referral.id in [each.id for each in tam.urgent()]
                with pytest.raises(NotFound, match="no such case"):
                    await tam.referrals.accept(referral.id)
            await rest()
            assert (await tam.referrals.accept(referral.id)).verdict.code == "applied"

    skipping_time.run(story, 1)


async def parcel(sender, receiver, folder):
    """Its size, once it is taken in whole."""
    folder.mkdir(exist_ok=True)
    place = receiver.desk.scope.own_place
    packed = await ask(sender, "courier.pack", to=place, file=str(folder))
    assert (await ask(receiver, "courier.take", file=packed["file"]))["whole"]
    return packed["size"]


@pytest.mark.parametrize(
    ("has_line", "is_new", "own_part"),
    [(True, True, True), (False, False, True), (False, True, True), (False, False, False)],
)
def test_a_first_parcel_brings_a_neighbour_strangers_only_if_it_holds_all(
    has_line, is_new, own_part, tmp_path
):
    """The county has said, now or when it named the neighbour, that it needs no whole logs."""

    async def story(move_wall):
        async with local_network() as network, asyncio.timeout(7_200):
            county = await network.open(network.home("county", place="shan"))
            await county.found_mesh()
            meshes = {"shan/mu": VILLAGE, "shan/tam": replace(VILLAGE, own_part=own_part)}
            mu, tam = [
                await network.open(network.home("clinic", place=place), mesh=mesh, connect=False)
                for place, mesh in meshes.items()
            ]
            for node in (mu, tam) if is_new else (tam, mu):
                await node.found_mesh()
                node.dial(f"127.0.0.1:{county.port}")
                await rest()
            await ask(mu, "mesh.fetch", place="shan/tam")
            await asyncio.sleep(county_questions.SHOWING_MS / 1000)
            tam.inner.shell.set_online(False)
            mu.inner.shell.set_online(has_line)
            *strangers, patient = [await register(mu, f"Sai{each}") for each in range(20)]
            sent = await mu.referrals.send(patient, "shan/tam", reason="A knee")
            await rest()
            size = await parcel(mu, tam, tmp_path)
            assert (size < 20_000) is own_part
            assert any(knows_of(tam, each) for each in strangers) is not own_part
            await ask(tam, "refer.accept", referral=sent.receipt.id.hex())

    skipping_time.run(story, 1)


def test_a_parcel_brings_the_files_of_the_records_that_go_there(tmp_path):
    """No stranger's, and none that was attached after the referral's end."""

    async def story(move_wall):
        async with neighbours() as (_, mu, tam, _shared):
            for node in (mu, tam):
                node.inner.shell.set_online(False)
            patient, stranger = await register(mu, "Hla"), await register(mu, "Stranger")
            (x_ray, record), (other, _) = [
                await attach(mu, e, tmp_path) for e in (patient, stranger)
            ]
            sent = await mu.referrals.send(patient, "shan/tam", reason="A knee", records=[record])
            await rest()
            assert await parcel(mu, tam, tmp_path) < 2 * SIZE
            assert holds(tam, x_ray, other) == [True, False]
            assert other.file not in tam.desk.files.wanted
            await parcel(tam, mu, tmp_path)
            await mu.referrals.close(sent.receipt.id)
            await rest()
            await attach(mu, patient, tmp_path)
            assert await parcel(mu, tam, tmp_path) < SIZE

    skipping_time.run(story, 1)


def test_a_countys_first_parcel_has_no_strangers(tmp_path):
    async def story(move_wall):
        async with referred() as (town, mu, patient, referral, _):
            mu.inner.shell.set_online(False)
            sent = await town.referrals.return_result(referral, result(patient, "Urea"))
            await rest()
            before = await ask(town, "courier.pack", to="shan/mu", file=str(tmp_path))
            unlike = ({"family": f"Wang{e}", "birth_date": f"20{e:02}-03-04"} for e in range(20))
            strangers = [(await town.registration.receive(**each)).patient for each in unlike]
            await rest()
            assert await parcel(town, mu, tmp_path) < 1.1 * before["size"]
            assert mu.find(sent.id)
            assert not any(knows_of(mu, each) for each in strangers)

    skipping_time.run(story, 1)


@pytest.mark.parametrize("has_shared_key", [False, True])
def test_a_parcel_reaches_a_neighbour_that_is_known_only_from_the_countys_list(
    has_shared_key, tmp_path
):
    async def story(move_wall):
        async with local_network() as network, asyncio.timeout(7_200):
            county = await network.open(network.home("county", place="shan"))
            await county.found_mesh()
            homes = (network.home("clinic", place=each) for each in ("shan/mu", "shan/tam"))
            mu, tam = [await network.open(each, mesh=VILLAGE, connect=False) for each in homes]
            for node in (mu, tam):
                await node.found_mesh()
                node.dial(f"127.0.0.1:{county.port}")
            if has_shared_key:
                await tam.consent.renew()
            await asyncio.sleep(county_questions.SHOWING_MS / 1000 + 120)
            for node in (mu, tam):
                node.inner.shell.set_online(False)
            assert not mu.desk.describe(tam.key).place
            listed = mu.desk.listed_places()["shan/tam"].keys
            assert (tam.keys.box_public in listed) is not has_shared_key
            stranger, patient = await register(mu, "Stranger"), await register(mu, "Sai")
            referral = (await mu.referrals.send(patient, "shan/tam", reason="A knee")).receipt.id
            await rest()
            await parcel(mu, tam, tmp_path)
            await tam.referrals.accept(referral)
            answer = await tam.referrals.return_result(referral, result(patient, "Urea"))
            await rest()
            await parcel(tam, mu, tmp_path)
            assert mu.find(answer.id)
            assert (await mu.charts.show(patient)).awaited
            for _ in range(2):
                assert (await mu.prescriptions.listed(patient=patient)).record_incomplete
            assert not knows_of(tam, stranger)

    skipping_time.run(story, 1)


def test_a_countys_parcel_brings_the_hospitals_file_that_a_village_lacks(tmp_path):
    async def story(move_wall):
        async with local_network() as network, asyncio.timeout(7_200):
            county = await network.open(network.home("county", place="shan"))
            await county.found_mesh()
            town = await network.open(network.home("hospital", place="shan/town"), connect=False)
            home = network.home("clinic", place="shan/mu")
            mu = await network.open(home, mesh=VILLAGE, connect=False)
            for node in (town, mu):
                await node.found_mesh()
                node.dial(f"127.0.0.1:{county.port}")
            patient, stranger = await register(mu, "Sai"), await register(town, "Stranger")
            await asyncio.sleep(120)
            referral = (await mu.referrals.send(patient, "shan/town", reason="A knee")).receipt.id
            await rest()
            mu.inner.shell.set_online(False)
            await town.referrals.accept(referral)
            x_ray, other = [(await attach(town, e, tmp_path))[0] for e in (patient, stranger)]
            await asyncio.sleep(120)
            assert holds(county, x_ray, other) == [True, True]
            for _ in range(2):  # the first brings the record, which names the file
                await parcel(mu, county, tmp_path)
                await parcel(county, mu, tmp_path)
            assert holds(mu, x_ray, other) == [True, False]

    skipping_time.run(story, 1)


def test_a_neighbour_that_takes_no_listings_is_asked_about_ever_more_seldom():
    async def story(move_wall):
        async with local_network() as network, asyncio.timeout(7_200):
            county = await network.open(network.home("county", place="shan"))
            await county.found_mesh()
            meshes = {"shan/tam": replace(VILLAGE, own_part=False), "shan/mu": VILLAGE}
            for place, mesh in meshes.items():
                home = network.home("clinic", place=place)
                village = await network.open(home, mesh=mesh, connect=False)
                await village.found_mesh()
                village.dial(f"127.0.0.1:{county.port}")
                await rest()
            await rest()
            kept, times = village.inner.core.kept_answers.kept, set()
            for _ in range(30):
                times.add(kept[slot_of(need_mode.listings_thing())].asked.time)
                await asyncio.sleep(county_questions.VERDICTS_S)
            assert 2 <= len(times) <= 8

    skipping_time.run(story, 1)
