"""A seat with an empty disk, rebuilt from PostgreSQL and SeaweedFS on loopback."""

from __future__ import annotations

import asyncio
import json
import shutil
from functools import partial

import pytest

pytest.importorskip("obstore", reason="obstore: pip install 'p2pmed[s3]'")

from counties import ask, eventually, ids_of, packs

from p2pmed.app.backup import rotation
from p2pmed.county import history_keeping, store_keeping
from p2pmed.county import store_backups as seats
from p2pmed.county.local_store import local_store
from p2pmed.county.store import Store
from p2pmed.errors import Denied
from p2pmed.identity.persons import PersonKeys
from p2pmed.medical.record.erasure_rules import ShredReason
from p2pmed.replica.logs.key_backfill import count_missing
from tests.county.test_history import _nothing_waits, found, new_seat, register, start, write  # noqa: F401


async def allergy(node, patient: bytes):
    resource = {"resourceType": "AllergyIntolerance", "code": {"text": "Penicillin"}}
    resource["patient"] = {"reference": f"Patient/{patient.hex()}"}
    await (
        receipt := await node.patients.add(json.dumps(resource).encode(), patient=patient)
    ).final()
    return receipt.id


async def backed_up(county, access, seat):
    """The seat, started again after a backup."""
    await county.close(seat)
    await asyncio.to_thread(rotation.add, seats.ServerBackups(Store(access), county.homes[seat]))
    return await start(county, county.homes[seat])


async def fed(county, seat) -> None:
    """Until the database is at the seat's ledger, and has all its entries and blocks."""

    async def is_equal() -> bool:
        status = seat.status()
        query = "SELECT ledger, transactions, blocks FROM p2pmed.county, county.progress"
        own = seat.ledger, status["entries"], sum(status["ledgers"].values())
        return not status["pending"] and await county.database.rows(query) == [own]

    await eventually(is_equal, "the database equal to the seat")


async def lost(county, access, seat, to):
    """Its home, as the store gives it back."""
    await fed(county, seat)
    folder = seats.seat_of(home := county.homes[seat])
    await county.close(seat)
    shutil.rmtree(home)
    await asyncio.to_thread(seats.restore, Store(access), folder, to)
    return to


async def goes_on(seat) -> None:
    await eventually(
        lambda: not seat.status()["muted"] and not seat.desk.is_restoring, "it goes on"
    )


async def erase(seat, patient: bytes, *records: bytes) -> None:
    staff = [PersonKeys.generate(seat.inner.world.entropy) for _ in range(2)]
    await (
        await seat.erasure.shred(patient, records, reason=ShredReason.UNLAWFUL, staff=staff)
    ).final()


def no_backups(monkeypatch) -> None:
    """The disk is lost before the next one is due."""

    async def salvage_only(keeper):
        await keeper._salvage()
        return 3_600

    monkeypatch.setattr(store_keeping.Keeper, "back_up", salvage_only)


@pytest.mark.lengthy
async def test_a_record_without_its_key_is_missing_and_not_erased(
    county, access, tmp_path, monkeypatch
):
    """Until a device gives the key, or the record is erased. An erased one stays so."""
    seat, _ = await new_seat(county, access, "county")
    shared, alone, erased = [await register(seat) for _ in range(3)]
    no_backups(monkeypatch)
    seat = await backed_up(county, access, seat)
    await erase(seat, erased, await allergy(seat, erased))
    first = await allergy(seat, shared)
    mu = await county.village(peers=[seat.port])
    await eventually(lambda: mu.find(first), "the village has it")
    await county.close(mu)
    second = await allergy(seat, alone)
    seat = await start(county, await lost(county, access, seat, tmp_path / "again"))
    await goes_on(seat)

    async def read(patient):
        told = await ask(seat, "patient.timeline", patient=patient.hex())
        return [each["type"] for each in told["records"]], told["missing"], told["closed"]

    assert await read(erased) == (["Patient", "erased"], 0, 0)
    assert await read(shared) == await read(alone) == (["Patient"], 1, 0)
    assert (await seat.timelines.by_date(alone)).keyless == (second,)
    assert (await seat.charts.show(alone)).missing == 1
    assert (await ask(seat, "vaccines.show", patient=alone.hex()))["record_incomplete"]
    assert "record_incomplete" not in await ask(seat, "vaccines.show", patient=erased.hex())
    told = await ask(seat, "medicines.check", patient=alone.hex(), medicine="Ibuprofen 400 mg")
    known = {e["name"]: e["outcome"] for e in told["checks"] if e["outcome"] != "unknown"}
    assert known == {"pregnancy": "found"}  # asked of any woman of her age
    with pytest.raises(Denied) as refusal:
        await ask(seat, "card.emergency", patient=alone.hex(), out=str(tmp_path / "card.svg"))
    assert refusal.value.code == "record_not_here"
    with pytest.raises(Denied) as refusal:
        await seat.timelines.in_full(alone, second)
    assert refusal.value.code == "record_not_here"
    assert "keys_missing" in found(seat)

    mu = await county.open(county.homes[mu], peers=[seat.port], database="")
    await eventually(lambda: seat.find(first).loose and mu.find(second), "the key")
    assert await read(shared) == (["Patient", "AllergyIntolerance"], 0, 0)
    assert (await mu.timelines.by_date(alone)).missing == 1
    assert "keys_missing" not in found(mu)  # only the seat can write it again
    assert count_missing(seat.desk.disk, seat.find(second).envelope.wall + 60_000, 10) == 0
    await erase(seat, alone, second)
    assert await read(alone) == (["Patient", "erased"], 0, 0)
    await eventually(lambda: "keys_missing" not in found(seat) | found(mu), "no finding")

    await seat.service("bundles").export(tmp_path / "all")
    tam = await county.village(name="Tam")
    await tam.service("bundles").take_in(tmp_path / "all")
    assert tam.find(second).is_blank
    assert not (await tam.timelines.by_date(alone)).missing
    assert "keys_missing" not in found(tam)


@pytest.mark.lengthy
async def test_any_backup_goes_on_with_the_database(county, access, tmp_path, monkeypatch):
    """Twice the same, so that both successors follow one ledger. Until the seat has compared
    itself with the database, its records may be incomplete.
    """
    seat, _ = await new_seat(county, access)
    patient = await register(seat)
    no_backups(monkeypatch)
    seat = await backed_up(county, access, seat)
    is_away, take = asyncio.Lock(), history_keeping.HistoryKeeper._import

    async def later(keeper):
        async with is_away:
            await take(keeper)

    async def is_at(ledger) -> bool:
        return await county.database.rows("SELECT ledger FROM p2pmed.county") == [(ledger,)]

    monkeypatch.setattr(history_keeping.HistoryKeeper, "_import", later)
    for number in range(2):
        await write(seat, patient, 2)
        mu = await county.village(name=f"Mu{number}", peers=[seat.port])
        await (await packs(mu, f"A{number}-")).anchored(timeout=60)
        await county.close_village(mu, seat)
        names, before = ids_of(seat), seat.ledger
        home = await lost(county, access, seat, tmp_path / f"again-{number}")
        async with is_away:
            seat = await start(county, home)
            await eventually(lambda at=seat: not at.status()["muted"], "a successor")
            await eventually(partial(is_at, seat.ledger), "the database goes on with it")
            assert (await seat.charts.show(patient)).awaited
            assert (await seat.timelines.by_date(patient)).awaited
            assert (await ask(seat, "vaccines.show", patient=patient.hex()))["record_incomplete"]
        await goes_on(seat)
        await write(seat, await register(seat), 1)
        written = ids_of(seat)  # the seat goes on writing by itself, also once it is fed
        await fed(county, seat)
        assert names < written <= await county.ids()
        assert not (await seat.charts.show(patient)).awaited
    assert seat.inner.replica.home.founding.genesis.predecessor != before
    assert "database_failed" not in found(seat)
    progress = seat.inner.replica.anchoring.village_progress
    await eventually(lambda: [bool(e["executed"]) for e in progress()] == [True] * 2, "anchored")


@pytest.mark.lengthy
async def test_findings_end_with_the_outage(county, tmp_path, monkeypatch):
    """A try that failed at its first question has cost nothing, so no long rest follows it."""
    monkeypatch.setattr(store_keeping, "REST", 10**6)
    monkeypatch.setattr(store_keeping, "READ_REST", 10**6)
    failures = {"month_unread", "backup_failed"}
    async with local_store(tmp_path / "store") as weed:
        seat, home = await new_seat(county, weed.access)
        await county.close(seat)
        await weed.stop()
        seat = await start(county, home)
        await eventually(lambda: failures <= found(seat), "both findings")
        await weed.start()
        await eventually(lambda: not failures & found(seat), "neither")
        await county.close(seat)
