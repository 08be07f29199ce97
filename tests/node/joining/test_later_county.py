"""A mesh that began alone comes under a county later, whatever role it began with."""

from __future__ import annotations

import asyncio
from contextlib import AsyncExitStack
from pathlib import Path
from typing import Any

import pytest

import p2pmed
from p2pmed.app.drives import exchange
from p2pmed.errors import LocalProtocolError
from p2pmed.kinds import Table, Wire, transaction
from p2pmed.node.joining import anchor_writer
from p2pmed.node.machines import purge
from p2pmed.replica.events import Prune
from p2pmed.testing import PASSPHRASE, until

CONFIG = p2pmed.Config(
    host="127.0.0.1", port=0, discovery=False, mesh=p2pmed.MeshPolicy(quiet_ms=0)
)


class Freezer(p2pmed.Machine[str]):
    @p2pmed.command
    def store(self, place: str, sample: str) -> None:
        self.rows[place] = sample


class Vans(p2pmed.Machine[str]):
    @p2pmed.command
    def book(self, van: str) -> None:
        self.rows[van] = "booked"


class Collected(Wire):
    number: str


class Shipped(Wire):
    number: str


SAMPLES = Table("depot.samples", Collected)


@transaction("depot.collected", Collected)
def collected(act: Any, view: Any) -> None:
    SAMPLES.put(view, act.body, act.body.number.encode())


@transaction("depot.shipped", Shipped)
def shipped(act: Any, view: Any) -> None:
    """Only another village has it."""


@pytest.fixture(autouse=True)
def quick(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("P2PMED_CHEAP_KEYSTORE", "1")
    monkeypatch.setattr(purge, "GRACE_S", 0)
    monkeypatch.setattr(anchor_writer, "LOOK_S", 0.05)
    monkeypatch.setattr(exchange, "QUIET_S", 0.4)
    monkeypatch.chdir(tmp_path)


def depot(folder: str = "depot", text: str = "", **more: Any) -> Any:
    text = text or p2pmed.invite(folder)
    return p2pmed.join(folder, text, Freezer, kinds=[collected], config=CONFIG, **more)


def county() -> Any:
    """Its program has more machines and types than the depot's."""
    p2pmed.invite("shan", role="county", place="shan", passphrase=PASSPHRASE)
    more = {"kinds": [collected, shipped], "config": CONFIG, "passphrase": PASSPHRASE}
    return p2pmed.join("shan", None, Freezer, Vans, **more)


async def adopted(shan: p2pmed.Node, folder: str = "depot", **more: Any) -> p2pmed.Node:
    made = await shan.mesh.adopt(p2pmed.invite(folder, role="county", **more))
    return shan.mesh.adopted[made.name]


async def work(node: p2pmed.Node, sample: str, *, purges: bool) -> list[p2pmed.Receipt]:
    """An own transaction between calls, of which a purge then deletes all but the last."""
    freezer = node.machine(Freezer)
    await freezer.store("A", "old")
    own = await node.submit(Collected(sample))
    first = await freezer.store.with_receipt("A", sample)
    if purges:
        await freezer.purge()
        assert node.find(first.receipt.id) is None
    return [own, first.receipt, (await freezer.store.with_receipt(sample, "B")).receipt]


async def has_rows(office: p2pmed.Node, *samples: str) -> None:
    (place,) = office.machine(Freezer).places()
    rows = {"A": samples[-1]} | dict.fromkeys(samples, "B")
    assert dict(await office.machine(Freezer, place=place).read()) == rows
    assert dict(await office.machine(Freezer).read()) == rows
    assert [row.number for _, row in SAMPLES.scan(office.final_state())] == list(samples)


@pytest.mark.parametrize("purges", [False, True])
async def test_a_mesh_without_medicine_is_anchored_by_line(purges: bool) -> None:
    async with depot() as first, county() as shan:
        receipts = await work(first, "S1", purges=purges)
        assert {each.level for each in receipts} == {"final"}
        office = await adopted(shan)
        assert not office.has_medicine
        assert office.machine(Freezer).places() == []
        with pytest.raises(p2pmed.NotFound):
            await office.machine(Freezer).read()
        first.dial(f"127.0.0.1:{office.port}")
        for each in receipts:
            await each.anchored(timeout=40)
        await has_rows(office, "S1")
        with pytest.raises(LocalProtocolError, match="only reads"):
            await office.machine(Freezer).store("A", "the county's")
        await first.close_invitation(role="county")
        await work(first, "S2", purges=False)
        assert (await asyncio.wait_for(first.sync.anchored(), 60)).unanchored_ms is None
        await has_rows(office, "S1", "S2")

        height = first.status().height
        await asyncio.sleep(1)
        assert first.status().height == height, "an anchor calls for no further one"
        assert len(first.mesh.status()["seats"]) == 1
        assert not shan.desk.adopted(), "it is no place in the county's totals"
        assert [row["adopted"] for row in shan.mesh.villages().villages] == ["depot"]
        with pytest.raises(p2pmed.ConfigError, match="without medicine"):
            await first.sync.received()


@pytest.mark.parametrize("purges", [False, True])
async def test_a_mesh_without_medicine_is_anchored_by_drive(purges: bool) -> None:
    """Each round brings all that waits, also what was deleted since the last one."""
    (drive := Path("drive")).mkdir()
    async with depot() as first, county() as shan:
        office, samples = await adopted(shan), []
        for sample in ("S1", "S2"):
            samples.append(sample)
            receipts = await work(first, sample, purges=purges)
            await exchange.exchange(first, drive)
            taken = (await exchange.exchange(shan, drive))["imported"]
            assert [(each["whole"], each["more"]) for each in taken] == [(True, False)]
            await has_rows(office, *samples)
            assert {each.level for each in receipts} == {"final"}
            assert (await exchange.exchange(first, drive))["confirmed"]
            assert {each.level for each in receipts} == {"anchored"}
        assert not office.inner.core.links


async def test_another_meshs_bundle_is_not_called_damaged() -> None:
    (drive := Path("drive")).mkdir()
    async with depot() as first, depot("other") as other:
        theirs = Path((await exchange.exchange(other, drive))["file"]).name
        told = await exchange.exchange(first, drive)
        assert (told["imported"], told["other_networks"]) == ([], [theirs])


async def test_anchors_outlast_a_restart_and_a_recovery() -> None:
    async with AsyncExitStack() as stack:
        async with depot() as first, county() as shan:
            near = [f"127.0.0.1:{first.port}"]
            second = await stack.enter_async_context(depot("b", p2pmed.invite("depot"), peers=near))
            second.dial(f"127.0.0.1:{(await adopted(shan)).port}")
            before = await work(second, "S1", purges=False)
            await before[-1].anchored(timeout=40)
        await second.mesh.recover()
        after = await work(second, "S2", purges=False)
        assert {each.level for each in before} == {"anchored"}
        assert {each.level for each in after} == {"final"}
        async with county() as shan:
            second.dial(f"127.0.0.1:{shan.mesh.adopted['depot'].port}")
            await after[-1].anchored(timeout=40)
            await has_rows(shan.mesh.adopted["depot"], "S1", "S2")


async def test_topics_reach_the_county_and_no_other_village() -> None:
    async with depot() as first, depot("other") as other, county() as shan:
        offices = [await adopted(shan), await adopted(shan, "other")]
        sent = []
        for node, office in zip((first, other), offices, strict=True):
            node.dial(f"127.0.0.1:{office.port}")
            sent.append(await node.topic("news").publish(node.key))
        other.dial(f"127.0.0.1:{offices[0].port}")
        for receipt in sent:
            await receipt.anchored(timeout=40)
        assert (await anext(offices[0].topic("news").subscribe("county"))).data == first.key
        assert [each.find(sent[0].id) for each in (other, offices[1], shan)] == [None] * 3


@pytest.mark.parametrize(
    "role",
    [
        "clinic",
        *(
            pytest.param(each, marks=pytest.mark.lengthy)
            for each in ("pharmacy", "hospital", "practitioner", "manufacturer", "insurer")
        ),
        *(pytest.param(each, marks=pytest.mark.lengthy) for each in ("regulator", "county")),
    ],
)
async def test_a_mesh_of_any_other_role_is_anchored_and_gives_no_keys(role: str) -> None:
    text = p2pmed.invite("mu", role=role, place="mu", passphrase=PASSPHRASE)
    async with depot("mu", text, passphrase=PASSPHRASE) as mu, county() as shan:
        receipts = await work(mu, "S1", purges=False)
        if role == "clinic":
            patient, registered = await mu.patients.register(family="Rai")
            visit = await mu.visits.record(patient, upper="128", lower="82")
            receipts += [registered, visit.receipt]
        office = await adopted(shan, "mu", passphrase=PASSPHRASE)
        mu.dial(f"127.0.0.1:{office.port}")
        for each in receipts:
            await each.anchored(timeout=40)
        await until(lambda: office.is_anchored(receipts[2].entry), "the last call", seconds=20)
        place = next(iter(office.machine(Freezer).places()), None)
        assert dict(await office.machine(Freezer, place=place).read()) == {"A": "S1", "S1": "B"}
        assert [row.number for _, row in SAMPLES.scan(office.final_state())] == ["S1"]
        if role == "clinic":
            assert office.find(registered.id) is not None
            assert "128 mmHg" not in str(p2pmed.to_json(await office.timelines.by_date(patient)))
            assert not (await office.search.find_people("Rai")).patients
            assert "128 mmHg" in str(p2pmed.to_json(await mu.timelines.by_date(patient)))


def test_a_mesh_has_medicine_on_all_of_its_devices_or_on_none() -> None:
    p2pmed.invite("depot")
    p2pmed.invite("shan", role="county", place="shan", passphrase=PASSPHRASE)
    with pytest.raises(p2pmed.ConfigError, match="cannot give the role clinic"):
        p2pmed.invite("depot", role="clinic")
    with pytest.raises(p2pmed.ConfigError, match="cannot give the role device") as refused:
        p2pmed.invite("shan", passphrase=PASSPHRASE)
    assert "invites a county" in refused.value.hint
    assert p2pmed.invite("depot", role="county") == p2pmed.invite("depot", role="county")


async def test_a_following_county_reads_a_map_that_came_by_drive_after_its_expiry() -> None:
    (drive := Path("drive")).mkdir()
    async with depot() as first, county() as shan:
        office, vans = await adopted(shan), first.map("vans", str)
        with pytest.raises(p2pmed.NotFound):
            await office.map("vans").read()
        expired = await vans.set("V1", "booked")
        await (await vans.set("V2", "free")).final()
        await first.inner.ask(lambda request: Prune(request, {"map.write": 0}, 0, False))
        assert first.find(expired.id) is None
        await exchange.exchange(first, drive)
        await exchange.exchange(shan, drive)
        assert await office.map("vans", str).read() == {"V1": "booked", "V2": "free"}
        assert await shan.map("vans", str).read() == {}
        with pytest.raises(p2pmed.Denied):
            await office.map("vans", str).delete("V1")
