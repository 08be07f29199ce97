"""An erasure's list has each village laptop that holds everything now, and no other stranger."""

from __future__ import annotations

import asyncio
from contextlib import asynccontextmanager

import pytest
import skipping_time

from p2pmed.app.drives.bundle_export import export_bundle
from p2pmed.app.drives.bundle_import import import_bundle
from p2pmed.medical import Demographics, PatientName
from p2pmed.values import replace
from tests.node.test_by_need import VILLAGE, rest, result
from tests.node.test_stranger_keys import changed_over, keys_of

HOLDS_ALL = replace(VILLAGE, own_part=False)


@asynccontextmanager
async def syncing_by_need(monkeypatch):
    async with changed_over(monkeypatch) as it:
        await it.town.patients.add(result(it.shared, "Urea"), patient=it.shared)
        await rest()
        assert "shan/mu" in it.town.desk.scope.without_entries_of({it.stranger})
        yield it


async def enrol(node):
    name = PatientName(family="Stranger")
    return await node.cards.enrol(
        Demographics(patient=node.patients.new_pseudonym(), names=(name,))
    )


async def stranger_by_drive(town, node):
    """The county does not learn that the node has her: no block of it comes back."""
    made, bundle = await enrol(town), node.sessions.folder.parent / "town.bundle"
    await rest()
    await export_bundle(town, bundle)
    await import_bundle(node, bundle)
    assert keys_of(node, made.patient) == {True}
    return made


async def erase(node, made):
    async with node.cards.present(made.card.text) as card:
        await node.erasure.erase_patient(
            made.patient, reason="patient-wish", for_good=True, by=card
        )
    await rest()


def unconfirmed(node, made):
    (erasure,) = node.erasure.known(made.patient)
    return {each.device for each in erasure.waiting}


async def restart(network, node, policy):
    node = await network.open(await network.close(node), mesh=policy)
    await rest()
    return node


@pytest.mark.parametrize("policy", [HOLDS_ALL, replace(HOLDS_ALL, hold="shan/mu")])
def test_a_village_that_went_back_to_whole_logs_is_awaited(monkeypatch, policy):
    async def story(move_wall):
        async with syncing_by_need(monkeypatch) as it:
            mu = await restart(it.network, it.mu, policy)
            mu.inner.shell.set_online(False)
            made = await stranger_by_drive(it.town, mu)
            await erase(it.town, made)
            assert unconfirmed(it.town, made) == {mu.key}
            mu.inner.shell.set_online(True)
            await asyncio.sleep(120)
            assert keys_of(mu, made.patient) == {False}
            assert not unconfirmed(it.town, made)

    skipping_time.run(story, 1)


def test_back_at_its_own_part_it_drops_the_keys_again_and_is_not_awaited(monkeypatch):
    async def story(move_wall):
        async with syncing_by_need(monkeypatch) as it:
            mu, made = await restart(it.network, it.mu, HOLDS_ALL), await enrol(it.town)
            await rest()
            assert keys_of(mu, it.stranger) == keys_of(mu, made.patient) == {True}
            mu = await restart(it.network, mu, VILLAGE)
            await asyncio.sleep(140)
            assert keys_of(mu, it.stranger) == keys_of(mu, made.patient) == {False}
            assert keys_of(mu, it.own) == keys_of(mu, it.shared) == {True}
            await erase(it.town, made)
            assert not unconfirmed(it.town, made)

    skipping_time.run(story, 1)


def test_a_new_laptop_that_holds_all_is_awaited_beside_a_colleague_that_does_not(monkeypatch):
    async def story(move_wall):
        async with syncing_by_need(monkeypatch) as it:
            home = it.network.home("clinic", place="shan/mu")
            second = await it.network.open(home, mesh=HOLDS_ALL)
            await asyncio.sleep(120)
            for node in (it.mu, second):
                node.inner.shell.set_online(False)
            made = await stranger_by_drive(it.town, second)
            await erase(it.town, made)
            assert unconfirmed(it.town, made) == {second.key}

    skipping_time.run(story, 1)


def notices(node):
    logs = node.desk.logs
    entries = (e for log in logs.of_author(node.key) for e in logs.entries(log.key, 0, 10**6))
    bodies = (node.body(each) for each in entries if each.kind == "entry.want")
    return [body.is_wanted for body in bodies if not body.subjects]


def test_each_change_is_written_once(monkeypatch):
    async def story(move_wall):
        async with syncing_by_need(monkeypatch) as it:
            mu = it.mu
            assert notices(mu) == []
            for policy in (VILLAGE, HOLDS_ALL, HOLDS_ALL, VILLAGE, VILLAGE):
                mu = await restart(it.network, mu, policy)
            assert notices(mu) == [True, False]

    skipping_time.run(story, 1)


def test_a_village_that_never_synced_by_need_writes_none(monkeypatch):
    async def story(move_wall):
        async with syncing_by_need(monkeypatch) as it:
            tam = await it.network.open(it.network.home("clinic", place="shan/tam"), mesh=HOLDS_ALL)
            await tam.found_mesh()
            await rest()
            tam = await restart(it.network, tam, HOLDS_ALL)
            assert tam.inner.core.by_need.places() == {"shan/mu"}
            assert notices(tam) == []

    skipping_time.run(story, 1)
