"""A village that has changed over drops the keys of strangers, and no others."""

from __future__ import annotations

import asyncio
from contextlib import asynccontextmanager
from types import SimpleNamespace

import pytest
import skipping_time

from p2pmed.replica.county_sync.anchors.anchor_tracker import AnchorWatch
from p2pmed.replica.county_sync.copies.copy_server import CopyServer
from p2pmed.replica.logs.key_backfill import KeyBackfill
from p2pmed.testing import local_network
from p2pmed.values import replace
from tests.node.test_by_need import VILLAGE, register, rest, result
from tests.node.test_sync_times import ask


def keys_of(node, subject):
    """For each of a subject's entries that had a key: whether that is here."""
    return {bool(each.loose) for each in node.desk.logs.about(subject) if each.mark}


@asynccontextmanager
async def changed_over(monkeypatch):
    """The village has the hospital's whole log, with a stranger and a patient that it may read."""
    can_serve = CopyServer.can_serve
    monkeypatch.setattr(CopyServer, "can_serve", False)
    async with local_network() as network, asyncio.timeout(7_200):
        town = await network.open(network.home("hospital", place="shan/town"))
        mu = await network.open(network.home("clinic", place="shan/mu"), mesh=VILLAGE)
        for node in (town, mu):
            await node.found_mesh()
        stranger, shared = await register(town, "Stranger"), await register(town, "Shared")
        await town.prescriptions.issue(stranger, "Zinc 20 mg", "1", days=10)
        own = await register(mu, "Sai")
        await rest()
        sent = await mu.referrals.send(own, "shan/town", reason="A swollen knee")
        await rest()
        await town.referrals.return_result(sent.receipt.id, result(own, "Urea"))
        await town.consent.share(shared, mu.keys.box_public)
        await rest()
        assert keys_of(mu, stranger) == {True}
        monkeypatch.setattr(CopyServer, "can_serve", can_serve)
        for is_online in (False, True):
            town.inner.shell.set_online(is_online)
            await asyncio.sleep(30)
        patients = {"own": own, "shared": shared, "stranger": stranger}
        yield SimpleNamespace(network=network, town=town, mu=mu, **patients)


@pytest.mark.lengthy
def test_only_a_strangers_keys_go_and_a_later_grant_brings_them_back(monkeypatch):
    async def story(move_wall):
        async with changed_over(monkeypatch) as it:
            mu, stranger = it.mu, it.stranger
            assert keys_of(mu, stranger) == {False}
            assert (
                keys_of(mu, it.own)
                == keys_of(mu, it.shared)
                == keys_of(it.town, stranger)
                == {True}
            )
            issued = [
                e
                for log_key, end in mu.desk.logs.frontier()
                for e in mu.desk.logs.entries(log_key, 0, end)
            ]
            assert [bool(e.loose) for e in issued if e.kind == "prescription.issue"] == [True]
            with monkeypatch.context() as nobody_answers:
                nobody_answers.setattr(KeyBackfill, "put_back", lambda *_: False)
                await it.town.consent.share(stranger, mu.keys.box_public)
                await rest()
                assert (await ask(mu, "chart.show", patient=stranger.hex()))["missing"]
            await asyncio.sleep(40)
            assert keys_of(mu, stranger) == {True}
            assert not (await ask(mu, "chart.show", patient=stranger.hex()))["missing"]

    skipping_time.run(story, 1)


@pytest.mark.lengthy
def test_no_key_goes_before_the_county_has_confirmed_and_hold_all_brings_them_back(monkeypatch):
    async def story(move_wall):
        covers = AnchorWatch.covers
        monkeypatch.setattr(AnchorWatch, "covers", lambda *_, **__: False)
        async with changed_over(monkeypatch) as it:
            assert keys_of(it.mu, it.stranger) == {True}
            monkeypatch.setattr(AnchorWatch, "covers", covers)
            await asyncio.sleep(140)
            assert keys_of(it.mu, it.stranger) == {False}
            home = await it.network.close(it.mu)
            holds_all = await it.network.open(home, mesh=replace(VILLAGE, own_part=False))
            await rest()
            assert keys_of(holds_all, it.stranger) == {True}

    skipping_time.run(story, 1)
