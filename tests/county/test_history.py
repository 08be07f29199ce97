"""A seat that drops its history, against PostgreSQL and SeaweedFS on loopback."""

from __future__ import annotations

import asyncio
import contextlib
import json
import os
import shutil
import signal
import sqlite3
import sys
from contextlib import asynccontextmanager

import pytest

pytest.importorskip("obstore", reason="obstore: pip install 'p2pmed[s3]'")

from counties import GTIN, ask, county_on, eventually, ids_of, need_postgres, packs

from p2pmed.app.backup import rotation
from p2pmed.app.verify.home import audit_home
from p2pmed.county import history_copies, history_keeping, store_keeping
from p2pmed.county import store_backups as seats
from p2pmed.county.history_copies import pieces_of
from p2pmed.county.local_server import local_server
from p2pmed.county.local_store import local_store
from p2pmed.county.store import Store, StoreError
from p2pmed.errors import OutOfReach
from p2pmed.identity.persons import PersonKeys
from p2pmed.ledger.history import runs_of
from p2pmed.medical import Demographics, PatientName
from p2pmed.medical.record.erasure_rules import ShredReason, receipts
from p2pmed.medical.runtime.proofs.service import prove
from p2pmed.storage.report import count_dropped
from p2pmed.testing.homes import ACCEPTS, PASSPHRASE
from p2pmed.values import replace
from p2pmed.world import Space, rows_under

RECORDS = 70


@pytest.fixture(autouse=True)
def _nothing_waits(monkeypatch):
    monkeypatch.setattr("p2pmed.county.store.BACKOFF_S", 0.001)
    monkeypatch.setattr("p2pmed.medical.patient.erasure.service.WAIT_S", 1)
    monkeypatch.setattr(history_copies, "AGAIN_S", 0.05)
    monkeypatch.setattr(history_copies, "CACHED", 2)
    monkeypatch.setattr(history_keeping, "LOOK_S", 0.1)
    monkeypatch.setattr(history_keeping, "ROUND_S", 0.1)
    monkeypatch.setattr(history_keeping, "READ_REST", 0)
    monkeypatch.setattr(store_keeping, "LOOK_S", 0.1)
    monkeypatch.setattr(store_keeping, "REST", 0)


@pytest.fixture(autouse=True)
def _keeps_no_part(monkeypatch):
    """To compare timelines, the seat must read what it dropped. Really it does so only between a
    grant and its next look, which no test can hold open; ``test_outage.py`` has its own part.
    """
    monkeypatch.setattr(history_keeping.OwnHistory, "keeps", lambda *_: False)
    monkeypatch.setattr(history_keeping.OwnHistory, "bring_back", lambda _: asyncio.sleep(0))


async def start(county, home, **settings):
    settings = {"database": county.url, "store": seats.FILE, "window_days": 0} | settings
    return await county.open(home, **settings)


async def new_seat(county, access, role="hospital", **settings):
    home = county.network.home(role, place="county")
    (home.parent / "store.toml").write_bytes(access.text())
    await asyncio.to_thread(seats.connect, home, home.parent / "store.toml")
    seat = await start(county, home, **settings)
    await seat.found_mesh(name="County")
    return seat, home


async def restarted(county, seat, **settings):
    """Without what it had in memory."""
    await county.close(seat)
    return await start(county, county.homes[seat], **settings)


async def register(node) -> bytes:
    name = PatientName(family="Aung", given=("Mya",))
    person = Demographics(patient=node.patients.new_pseudonym(), names=(name,), birth_date="1980")
    return (await node.patients.register(person))[0]


async def write(node, patient: bytes, count: int = RECORDS):
    """Each record in a block of its own; their receipts."""
    written = []
    for number in range(count):
        note = {"resourceType": "Basic", "code": {"text": f"note {number}"}}
        note["subject"] = {"reference": f"Patient/{patient.hex()}"}
        written.append(
            receipt := await node.patients.add(json.dumps(note).encode(), patient=patient)
        )
        await receipt.final(timeout=60)
    return written


def dropped(seat, space=Space.ENTRY) -> int:
    return sum(len(run.dropped) for _, run in runs_of(seat.desk.disk.near, space))


async def until_dropped(seat, count: int = 60) -> None:
    await eventually(lambda: min(dropped(seat), dropped(seat, Space.BLOCK)) >= count, "dropped")


def all_rows(seat) -> dict:
    spaces = Space.ENTRY, Space.BLOCK
    return {(s, k): v for s in spaces for k, v in rows_under(seat.desk.disk, s, b"")}


def by_patient(seat, patient: bytes) -> set[bytes]:
    return {key for key, _ in rows_under(seat.desk.disk, Space.SUBJECT, patient)}


async def timeline(seat, patient: bytes) -> tuple[int, int]:
    answer = await ask(seat, "patient.timeline", patient=patient.hex())
    assert not answer["closed"]
    return answer["of"], answer["missing"]


def villages(seat) -> list[dict]:
    return seat.inner.replica.anchoring.village_progress()


def found(seat) -> set[str]:
    return {each.code for each in seat.findings.now()}


@asynccontextmanager
async def hanging(*pids):
    for pid in pids:
        os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        for pid in pids:
            os.kill(pid, signal.SIGCONT)


@pytest.mark.lengthy
async def test_what_was_dropped_reads_as_before(county, access):
    """Rows, a timeline, a proof, a new village's sync and an audit; and all comes back to the disk
    when the seat leaves the store. Within its window, or without a database, it drops nothing.
    """
    seat, home = await new_seat(county, access, window_days=1)
    patient = await register(seat)
    first, *_ = await write(seat, patient)
    await county.caught_up(seat)
    rows, whole, proof = (
        all_rows(seat),
        await timeline(seat, patient),
        await prove(seat, seat.find(first.id)),
    )
    index = by_patient(seat, patient)
    for settings in ({"window_days": 1}, {"database": ""}):
        seat = await restarted(county, seat, **settings)
        await write(seat, await register(seat), 3)
        assert not dropped(seat)
    await until_dropped(seat := await restarted(county, seat))
    assert len(by_patient(seat, patient)) < len(index) - 50
    for settings in ({"database": ""}, {}):
        seat = await restarted(county, seat, **settings)
        assert rows.items() <= all_rows(seat).items()
        assert await timeline(seat, patient) == whole
        assert await prove(seat, seat.find(first.id)) == proof
    other = await county.seat(seat, found=False, database="")
    await eventually(lambda: ids_of(other) >= {first.id}, "old entries at a new device")
    await eventually(lambda: other.desk.chains.height(seat.ledger) > RECORDS, "and old blocks")
    assert other.find(first.id).loose == seat.find(first.id).loose != b""
    await county.close(seat)
    assert not (await asyncio.to_thread(audit_home, home)).found
    assert (await asyncio.to_thread(seats.disconnect, home))["old_rows"] >= 120
    seat = await county.open(home)
    assert not list(rows_under(seat.desk.disk, Space.HISTORY, b""))
    assert index <= by_patient(seat, patient)
    assert {len(place) for place in by_patient(seat, patient)} == {12}  # as 0.3.0 reads them
    assert rows.items() <= all_rows(seat).items()


@pytest.mark.lengthy
async def test_nothing_is_dropped_on_one_copy_and_a_lost_one_is_made_again(county, access):
    """An altered row of the database is neither counted as a copy, nor read."""
    seat, home = await new_seat(county, access, window_days=1)
    await write(seat, patient := await register(seat))
    await county.caught_up(seat)
    rows, whole, store = all_rows(seat), await timeline(seat, patient), Store(access)
    flip = "UPDATE p2pmed.entry SET raw = set_byte(raw, 200, get_byte(raw, 200) # 1) WHERE seq = 9"
    await county.database.run(lambda sql: sql.execute(flip))
    seat = await restarted(county, seat)
    await eventually(lambda: dropped(seat, Space.BLOCK), "blocks, which are whole")
    assert not dropped(seat)
    await county.database.run(lambda sql: sql.execute(flip))
    await until_dropped(seat)

    def pieces():
        return {piece.name for _, piece, _ in pieces_of(seat.desk.disk.near)}

    for name in (lost := pieces()):
        store.delete(name)
    await eventually(lambda: pieces().isdisjoint(lost), "new pieces")
    await county.database.run(lambda sql: sql.execute(flip))
    await eventually(lambda: "history_copy" in found(seat), "a finding")
    seat = await restarted(county, seat)
    assert rows.items() <= all_rows(seat).items()

    assert not seats.lost_history(store, home)
    names = pieces()
    await county.close(seat)
    for name in names:
        store.delete(name)
    assert len(seats.lost_history(store, home)) == len(names)
    seat = await start(county, home)
    count, missing = await timeline(seat, patient)
    assert 0 < missing <= 32
    assert count + missing == whole[0]
    with pytest.raises(StoreError):  # `county rebuild` and `county drop` ask this first
        await asyncio.to_thread(seats.must_have_history, home)


async def test_a_start_makes_lost_pieces_again_before_their_turn(county, access, monkeypatch):
    """The round that reads each piece takes an hour; until then there would be one copy."""
    seat, home = await new_seat(county, access)
    await write(seat, await register(seat))
    await until_dropped(seat)
    await county.close(seat)
    store = Store(access)
    for name in store.sizes(folder := f"{seats.seat_of(home)}/history"):
        store.delete(f"{folder}/{name}")
    assert seats.lost_history(store, home)
    monkeypatch.setattr(history_keeping.HistoryKeeper, "check", lambda _: asyncio.sleep(0, 3_600))
    await start(county, home)
    await eventually(lambda: not seats.lost_history(store, home), "all made again")


@pytest.mark.lengthy
async def test_work_goes_on_while_both_copies_are_out_of_reach(access, seaweed, tmp_path):
    """The database is down and the store hangs. Reads say so, a village is anchored, and an
    erasure's receipt waits.
    """
    need_postgres()
    async with local_server() as server, county_on(server.url()) as county:
        seat, _ = await new_seat(county, access)
        await write(seat, erased := await register(seat), 3)
        old = await write(seat, patient := await register(seat))
        await until_dropped(seat)
        whole, _ = await timeline(seat, patient)
        staff = [PersonKeys.generate(seat.inner.world.entropy) for _ in range(2)]
        await seat.service("bundles").export(tmp_path / "all")
        await server.stop(crash=True)
        seat = await restarted(county, seat)
        async with hanging(seaweed.pid):
            count, missing = await timeline(seat, patient)
            assert missing >= 50
            assert count + missing == whole
            assert (await ask(seat, "chart.show", patient=patient.hex()))["missing"] == missing
            with pytest.raises(OutOfReach):
                await seat.timelines.of(patient)
            await write(seat, patient, 2)
            await seat.service("bundles").take_in(tmp_path / "all")
            with pytest.raises(OutOfReach):
                await seat.service("bundles").export(tmp_path / "short")
            assert not (tmp_path / "short").exists()
            why = ShredReason.WRONG_PATIENT
            shred = await seat.erasure.shred(erased, (), reason=why, staff=staff)
            mu = await county.village(peers=[seat.port])
            await (last := await packs(mu, "A")).final(timeout=60)
            has_packs = mu.inner.replica.home.chain.height_of(mu.find(last.id))
            await eventually(
                lambda: any(each["executed"] >= has_packs for each in villages(seat)), "anchored"
            )
            assert mu.find(old[0].id) is None
            assert not receipts(seat.state(), shred.id)
        await eventually(lambda: seat.key in receipts(seat.state(), shred.id), "its own receipt")
        assert [entry.kind for entry in seat.desk.logs.about(erased) if entry.loose] == []
        await eventually(lambda: mu.find(old[0].id), "the village has old entries after all")
        assert await timeline(seat, patient) == (whole + 2, 0)
        assert seat.inner.shell.lives.number == 1


async def test_an_erasure_reaches_what_was_dropped(county, access):
    """No loose key is in a copy, and those of an erased patient are in no file of the seat."""
    seat, home = await new_seat(county, access)
    erased, kept = await register(seat), await register(seat)
    for _ in range(RECORDS // 2):
        await write(seat, erased, 1)
        await write(seat, kept, 1)
    await until_dropped(seat)
    keys = {who: [e.loose for e in seat.desk.logs.about(who) if e.loose] for who in (erased, kept)}
    store = Store(access)
    copies = [raw for (raw,) in await county.database.rows("SELECT raw FROM p2pmed.entry")]
    for _, piece, _ in pieces_of(seat.desk.disk.near):
        copies += seats.read_piece(store, piece)
    assert not any(key in raw for raw in copies for key in (*keys[erased], *keys[kept]))
    staff = [PersonKeys.generate(seat.inner.world.entropy) for _ in range(2)]
    await seat.erasure.shred(erased, (), reason=ShredReason.WRONG_PATIENT, staff=staff)
    await eventually(
        lambda: "shred.receipt" in {e.kind for e in seat.desk.logs.about(erased)}, "it"
    )
    files = b"".join(path.read_bytes() for path in home.glob("node.db*"))
    seat = await restarted(county, seat)
    assert len(keys[erased]) >= RECORDS // 2
    assert not any(key in files for key in keys[erased])
    assert not any(entry.loose for entry in seat.desk.logs.about(erased))
    assert [e.loose for e in seat.desk.logs.about(kept) if e.loose] == keys[kept]


@pytest.mark.lengthy
async def test_a_failover_that_lost_dropped_rows_loses_nothing(access):
    """The standby never saw them, and the seat no longer has them: they come from the store."""
    need_postgres()
    async with local_server() as primary:
        standby = await primary.standby(primary.sockets / "standby")
        async with county_on(primary.url("postgres", standby)) as county:
            seat, _ = await new_seat(county, access)
            await write(seat, patient := await register(seat), 10)
            await county.caught_up(seat)
            await standby.start()
            await eventually(lambda: standby_has(standby), "the standby follows")
            await standby.stop()
            await write(seat, patient)
            await until_dropped(seat)
            rows, names = all_rows(seat), ids_of(seat)
            await primary.stop(crash=True)
            seat = await restarted(county, seat)
            await standby.start()
            try:
                assert standby_has(standby) < 32
                await standby.promote()
                await county.caught_up(seat)
                assert names <= await county.ids()
                store = Store(access)
                await county.close(seat)
                for name in store.sizes(folder := f"{seats.seat_of(county.homes[seat])}/history"):
                    store.delete(f"{folder}/{name}")
                assert rows.items() <= all_rows(await start(county, county.homes[seat])).items()
            finally:
                await standby.stop()


def standby_has(standby) -> int:
    import psycopg

    with psycopg.connect(standby.url()) as sql, contextlib.suppress(psycopg.errors.UndefinedTable):
        return sql.execute("SELECT count(*) FROM county.transactions").fetchone()[0]
    return 0


@pytest.mark.lengthy
async def test_an_empty_disk_is_rebuilt_from_the_store_and_the_database(county, access, tmp_path):
    """The only seat: its backup has the state, and the database what came after that."""
    seat, home = await new_seat(county, access)
    await write(seat, patient := await register(seat))
    await until_dropped(seat)
    whole, store = await timeline(seat, patient), Store(access)
    await county.close(seat)
    backup = await asyncio.to_thread(rotation.add, seats.ServerBackups(store, home))
    assert not backup.damaged
    public = [e for e in seats.read_index(store, backup.name) if e.holds is seats.Holds.PUBLIC]
    with seats.read_disk(home / "node.db") as near:
        rows = sum(1 for space in seats._PUBLIC for _ in rows_under(near, space, b""))
    assert sum(each.rows for each in public) < rows - 2 * RECORDS + 20  # ids and records, by runs
    seat = await start(county, home)
    mu = await county.village(peers=[seat.port])
    for number in range(40):
        await (await packs(mu, f"A{number}-")).final(timeout=60)
    await (await packs(mu, "B")).anchored(timeout=60)
    await county.close_village(mu, seat)
    await county.caught_up(seat)
    [height] = [each["executed"] for each in villages(seat)]
    names, folder = ids_of(seat), seats.seat_of(home)
    await county.close(seat)
    shutil.rmtree(home)

    answer = await asyncio.to_thread(seats.restore, store, folder, tmp_path / "again")
    assert answer["made"] == backup.made
    seat = await start(county, tmp_path / "again")
    await eventually(lambda: ids_of(seat) >= names, "all entries")
    await eventually(lambda: seat.ledger and not seat.status()["muted"], "it goes on")
    await write(seat, await register(seat), 1)
    await eventually(lambda: ids_of(seat) - names and not seat.status()["pending"], "all ordered")
    assert [each["executed"] for each in villages(seat)] == [height]
    assert await timeline(seat, patient) == whole


DYING = """
import os, signal, sys
from p2pmed.cli import main
from p2pmed.county import history_keeping
from p2pmed.storage import journal

def dying_after(work, is_time):
    def dying(*given):
        done = work(*given)
        if is_time(*given):
            os.kill(os.getpid(), signal.SIGKILL)
        return done
    return dying

def append(self, batch, append=journal.Journal.append):
    write, done = append(self, batch)
    drops = lambda *_: journal.Space.HISTORY in batch.rows
    if sys.argv[1] == "in the commit":
        return journal.Piece(dying_after(write, drops), done)
    return journal.Piece(write, dying_after(done, drops))

history_keeping.PIECE_BYTES = 1
history_keeping.OwnHistory.keeps = lambda *_: False
history_keeping.OwnHistory._opened = lambda *_: ()
if sys.argv[1] == "after the upload":
    history_keeping.put_piece = dying_after(history_keeping.put_piece, lambda *_: True)
else:
    journal.Journal.append = append
main(["run", "--home", sys.argv[2]])
"""


@pytest.mark.lengthy
async def test_killing_any_process_while_it_drops_loses_nothing(tmp_path, monkeypatch):
    """The seat at each step of a drop; then the store and the database, just as they have
    confirmed their copies. Each copy alone then gives every row.
    """
    need_postgres()
    async with (
        local_server() as server,
        local_store(tmp_path / "store") as weed,
        county_on(server.url()) as county,
    ):
        seat, home = await new_seat(county, weed.access, window_days=1)
        await write(seat, await register(seat), 100)
        await county.caught_up(seat)
        rows = all_rows(seat)
        await county.close(seat)
        settings = home / "p2pmed.toml"
        settings.write_text(settings.read_text().replace("window_days = 1", "window_days = 0"))
        counts = []
        for moment in ("after the upload", "in the commit", "after the commit"):
            environment = os.environ | {"P2PMED_PASSPHRASE": PASSPHRASE}
            process = await asyncio.create_subprocess_exec(
                sys.executable, "-c", DYING, moment, home, env=environment
            )
            assert await process.wait() == -signal.SIGKILL
            counts.append(count_dropped(home / "node.db")["entries"])
        assert counts[0] == counts[1] == 0 < counts[2] <= 32

        upload, killed = history_keeping.HistoryKeeper._upload, asyncio.Event()

        async def killing(*given):
            await upload(*given)
            if not killed.is_set():
                await weed.stop()
                await server.stop(crash=True)
                killed.set()

        monkeypatch.setattr(history_keeping, "PIECE_BYTES", 1)
        monkeypatch.setattr(history_keeping.HistoryKeeper, "_upload", killing)
        seat = await start(county, home)
        await killed.wait()
        await eventually(lambda: "history_stays" in found(seat), "it stops dropping")
        assert counts[2] < dropped(seat) <= 64
        await asyncio.gather(weed.start(), server.start())
        await until_dropped(seat, 90)
        seat = await restarted(county, seat, database="")
        assert rows.items() <= all_rows(seat).items()
        await weed.stop()
        assert rows.items() <= all_rows(await restarted(county, seat)).items()


async def test_a_damaged_run_comes_back_through_a_backup(county, access):
    """It has the only loose keys of its entries, and a lone seat has no peer to ask."""
    seat, home = await new_seat(county, access)
    await write(seat, await register(seat))
    await until_dropped(seat)
    rows = all_rows(seat)
    await county.close(seat)
    await asyncio.to_thread(rotation.add, seats.ServerBackups(Store(access), home))
    with contextlib.closing(sqlite3.connect(home / "node.db")) as file, file:
        file.execute(
            "UPDATE bulk SET value = zeroblob(9) WHERE space = ?1"
            " AND key = (SELECT max(key) FROM bulk WHERE space = ?1 AND key < x'03')",
            (Space.HISTORY,),
        )
    seat = await start(county, home)
    await eventually(lambda: rows.items() <= all_rows(seat).items(), "all entries, with keys")


async def test_a_wrong_or_damaged_span_of_the_index_is_found_and_made_again(county, access):
    """It stands for many of a patient's entries."""
    seat, home = await new_seat(county, access)
    await write(seat, patient := await register(seat))
    await until_dropped(seat)
    whole, span = (
        await timeline(seat, patient),
        min(by_patient(seat, patient), key=lambda k: -len(k)),
    )
    seat.desk.disk.stage(Space.SUBJECT, stray := bytes(16) + span, b"")
    await seat.desk.flush()
    await county.close(seat)
    assert (await asyncio.to_thread(audit_home, home)).found
    with contextlib.closing(sqlite3.connect(home / "node.db")) as file, file:
        file.execute("DELETE FROM settled WHERE key = ?", (stray,))
        file.execute("UPDATE settled SET value = zeroblob(9) WHERE key = ?", (patient + span,))
    seat = await start(county, home)
    assert span not in by_patient(seat, patient)
    assert await timeline(seat, patient) == whole
    await county.close(seat)
    assert not (await asyncio.to_thread(audit_home, home)).found


@pytest.mark.lengthy
async def test_villages_with_their_own_part_are_served_in_an_outage(county, access, monkeypatch):
    """Their patient is shared, a new one contradicts an old pack, and a recall goes out."""
    seat, _ = await new_seat(county, access, "county")
    own = {"peers": [seat.port], "mesh": replace(ACCEPTS, own_part=True)}
    home = county.network.home("clinic", name="Mu", place="county/mu")
    mu = await county.open(home, **own)
    await mu.found_mesh(name="Mu")
    await packs(mu, "A")
    patient = await register(mu)
    await mu.consent.grant(patient, seat.box_key)
    await (await write(mu, patient))[-1].anchored(timeout=60)
    await eventually(lambda: dropped(seat) >= 50, "dropped")

    def unanswered(*_):  # both servers are real in the test above; here only the seat matters
        raise OutOfReach

    monkeypatch.setattr(history_copies.Copies, "read", unanswered)
    seat = await restarted(county, seat, port=seat.port)
    await (await write(mu, patient, 1))[0].anchored(timeout=60)
    tam = await county.village(name="Tam", **own)
    await packs(tam, "A")
    await (await packs(tam, "B")).anchored(timeout=60)
    await seat.drugs.recall(GTIN, "L1", "contamination")
    for each in (mu, tam):
        await eventually(lambda at=each: at.drugs.verify(GTIN, "X", "L1").recalled, "the recall")
    told = await ask(seat, "medicines.check", patient=patient.hex(), medicine="Amoxicillin 500 mg")
    assert "out of reach" in str(told)
    assert seat.inner.shell.lives.number == 1
