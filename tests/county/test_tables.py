"""Logs, months and seats in the database: forks, stubs, wrong clocks, export and taking over."""

from __future__ import annotations

from functools import partial

import pytest
from counties import GTIN, all_views, ask, eventually, ids_of, packs
from msgspec.structs import replace

from p2pmed.county import entries, facts, feeder, first_load, months
from p2pmed.county.database import DatabaseError
from p2pmed.county.entries import Place, place_of
from p2pmed.county.export import export
from p2pmed.errors import ConfigError
from p2pmed.ledger.transaction import sign_entry
from p2pmed.mesh.discrepancies import Ruling
from p2pmed.replica.transfer.chains import LedgerChains
from p2pmed.storage.home import look_into
from p2pmed.testing import until


def _own(node):
    logs, log_key = node.inner.replica.logs, node.inner.replica.local_log.key
    return log_key, list(logs.entries(log_key, 0, logs.next_seq(log_key)))


def _signed(node, entry, **changes):
    envelope = replace(entry.envelope, **changes)
    return sign_entry(envelope, seed=node.keys.signing_seed, author=node.key, network=node.network)


async def test_the_seats_branch_counts_and_stubs_are_filled(county):
    """What a gateway wrote and no seat took becomes a fork; an id gets its entry later."""
    seat, mu, li = await county.seat(), await county.village(), await county.village(name="Li")
    await county.caught_up(seat)
    for village in (mu, li):
        await packs(village, "A")
        await packs(village, "B")
    (log_key, own), (li_lane, li_own) = _own(mu), _own(li)
    other = _signed(mu, own[-2], wall=own[-2].envelope.wall + 1)
    stub = Place(*place_of(li_own[1])[:3], None)
    runs = {
        log_key: [*map(place_of, own[:-2]), place_of(other), place_of(own[-1])],
        li_lane: [place_of(li_own[0]), stub, *map(place_of, li_own[2:])],
    }
    for _ in range(2):
        found = await county.database.run(partial(entries.append, runs=runs))
        assert (found[log_key].head, found[li_lane].head) == (other.id, li_own[-1].id)
    assert await county.database.rows("SELECT missing FROM county.progress") == [(1,)]

    await seat.import_entries([entry.raw for entry in (*own, *li_own)])
    await county.database.rows("UPDATE p2pmed.county SET generation = DEFAULT RETURNING 1")

    async def is_equal() -> bool:
        return await county.ids() == ids_of(seat)

    await eventually(is_equal, "the seat's entries")
    assert await county.database.rows("SELECT id FROM county.forks") == [(other.id,)]
    assert await county.database.rows("SELECT missing FROM county.progress") == [(0,)]


async def test_a_month_is_closed_exported_and_dropped(county, tmp_path):
    """Wrong clocks make no table, late rows pass a closed month by, and intake goes on after it."""
    seat, mu = await county.seat(), await county.village()
    await county.caught_up(seat)
    run, rows = county.database.run, county.database.rows
    await rows("UPDATE p2pmed.county SET first_open = 202001 RETURNING 1")
    log_key, [last] = _own(mu)[0], _own(mu)[1][:1]
    written = [last]

    async def write(wall: int) -> int:
        last = written[-1]
        written.append(_signed(mu, last, seq=last.seq + 1, prev=last.id, wall=wall))
        await run(partial(entries.append, runs={log_key: [*map(place_of, written)]}))
        return (
            await rows("SELECT month FROM county.transactions WHERE id = %s", [written[-1].id])
        )[0][0]

    [(now,)], december = await rows("SELECT to_char(now(), 'YYYYMM')::int"), 1_607_000_000_000
    assert [await write(wall) for wall in (-(2**53), december, 2**53)] == [202001, 202012, now]
    with pytest.raises(ConfigError, match="still takes rows"):
        await run(partial(months.drop_month, month=202012))
    with pytest.raises(ConfigError, match="not over"):
        await run(partial(months.close_month, month=now))
    await run(partial(months.close_month, month=202012))
    assert await write(december) == 202101

    pieces: list[bytes] = []

    async def keep(piece: bytes) -> None:
        pieces.append(piece)

    counts = await run(
        partial(export, write=keep, keys=seat.keys, network=seat.network, month=202012)
    )
    assert counts == {"entries": 1, "blocks": 0}
    assert written[2].raw in b"".join(pieces)
    await run(partial(months.drop_month, month=202012))
    states = {each["month"]: each["state"] for each in await run(months.list_months)}
    assert [states[each] for each in ("2020-01", "2020-12", "2021-01")] == [
        "closed",
        "dropped",
        "open",
    ]
    assert await write(december) == 202101
    assert {entry.id for entry in written} - await county.ids() == {written[2].id}

    await run(months.must_be_whole)  # a dropped month is not lost
    await rows("DELETE FROM p2pmed.entry WHERE month = 202101 RETURNING 1")
    with pytest.raises(DatabaseError, match="lost transactions or blocks: 2"):
        await run(months.must_be_whole)


async def test_another_seat_takes_the_views_over(county, monkeypatch, tmp_path):
    """Three seats feed at once and double nothing; and the database alone gives a new node the
    county's state.
    """
    monkeypatch.setattr(facts, "TAKE_OVER_S", 0.2)
    monkeypatch.setattr(facts, "PAGE", 2)
    seats = [await county.seat(found=False)]
    seats += [await county.seat(*seats, found=False)]
    seats += [await county.seat(*seats, found=False)]
    await county.network.found_mesh(*seats, engine="raft")
    village = await county.village(await county.gateway(*seats))
    await (await packs(village, "A", 5)).anchored(timeout=60)
    await county.caught_up(seats[0])
    [(writer,)] = await county.database.rows("SELECT seat FROM p2pmed.facts")
    gone = next(seat for seat in seats if seat.key == writer)
    await county.close(gone)
    seats.remove(gone)
    await (await packs(village, "B", 2)).anchored(timeout=60)
    await county.close(village)
    await county.caught_up(*seats)
    views = await all_views(county.database)
    assert len(views["packs"]) == 7
    assert sorted(row[0] for row in views["transactions"]) == sorted(ids_of(seats[0]))

    with (tmp_path / "all.bundle").open("wb") as file:

        async def write(piece: bytes) -> None:
            file.write(piece)

        keys, network = seats[0].keys, seats[0].network
        await county.database.run(partial(export, write=write, keys=keys, network=network))
    new = await county.seat(found=False, database="")
    assert (await ask(new, "bundle.import", file=file.name))["whole"]
    await new.follow(seats[0].ledger)
    root = seats[0].status()["state_root"]
    await eventually(lambda: new.status()["state_root"] == root, "the county's state")


async def test_an_interrupted_move_goes_on_where_it_was(county, monkeypatch):
    """What was committed stays, and is not written again."""
    seat, mu = await county.seat(database=""), await county.village()
    for prefix in "ABCDEF":
        await packs(mu, prefix)
    await seat.import_entries([entry.raw for entry in _own(mu)[1]])
    monkeypatch.setattr(feeder, "ENTRIES_AT_ONCE", 2)
    await county.database.run(feeder.Feeder(seat, county.database).prepare)
    refuse = "ALTER TABLE p2pmed.log ADD CONSTRAINT stop CHECK (next_seq < 5)"
    await county.database.run(lambda sql: sql.execute(refuse))
    with pytest.raises(DatabaseError):
        await first_load.fill(seat, county.database, lambda progress: None)
    first = await county.database.rows("SELECT id, xmin::text FROM p2pmed.entry")
    assert 0 < len(first) < len(ids_of(seat))

    await county.database.run(
        lambda sql: sql.execute("ALTER TABLE p2pmed.log DROP CONSTRAINT stop")
    )
    await first_load.fill(seat, county.database, lambda progress: None)
    rows = await county.database.rows("SELECT id, xmin::text FROM p2pmed.entry")
    assert set(first) < set(rows)
    assert sorted(row[0] for row in rows) == sorted(ids_of(seat))


async def test_the_view_of_packs_follows_a_ruling(county):
    """Two villages took in one pack; a pack beside it is not touched."""
    seat = await county.seat()
    mu, li = await county.village(), await county.village(name="Li")
    made = [
        (await village.drugs.commission(GTIN, lot, "2040-03-31", serials)).receipt
        for village, lot, serials in ((mu, "L1", ["A1", "A2"]), (li, "L2", ["A1"]))
    ]
    for village, receipt in zip((mu, li), made, strict=True):
        await receipt.final()
        await seat.import_entries([entry.raw for entry in _own(village)[1]])
        await until(lambda: seat.final_place(seat.find(receipt.id)), "ordered")
    [found] = seat.contradictions.unresolved().discrepancies
    query = "SELECT lot, state, device, ruling FROM county.packs ORDER BY serial"
    for ruling, state, device in (
        (Ruling.SECOND_STANDS, "held", li.key),
        (Ruling.NEITHER_STANDS, "unknown", None),
        (Ruling.BOTH_STAND, "held", mu.key),
        (Ruling.FIRST_STANDS, "held", mu.key),
    ):
        await (await seat.contradictions.resolve(found.id, ruling, "counted")).receipt.final()

        async def follows() -> bool:
            rows = await county.database.rows(query)
            lot = "L2" if device == li.key else "L1"
            return rows == [(lot, state, device, ruling.value), ("L1", "held", mu.key, None)]

        await eventually(follows, ruling.value)


async def test_a_ledger_that_ended_names_the_next_and_takes_no_room(county):
    """One village merges into another, and a third founds a successor while the county is full."""
    seat = await county.seat()
    chains = seat.inner.replica.chains
    mu, li, lo = [await county.village(name=name) for name in ("Mu", "Li", "Lo")]
    merged, lost = mu.ledger, lo.ledger
    for village in (mu, li, lo):
        village.dial(f"127.0.0.1:{seat.port}")
    await until(lambda: chains.villages == 3, "the villages")
    chains.villages_max = 3
    lo.inner.shell.set_online(False)  # a successor follows only a ledger that has stopped
    await until(lambda: not lo.inner.replica.links, "the line to end")
    await lo.catch_up()
    await until(lambda: not lo.inner.replica.home.chain.pending(), "the last block")
    await lo.read_barrier()
    successor = await lo.found_mesh([], successor=True)
    lo.inner.shell.set_online(True)
    lo.dial(f"127.0.0.1:{seat.port}")
    await until(lambda: chains.founding(successor), "the successor")
    assert chains.villages == 3

    mu.dial(f"127.0.0.1:{li.port}")
    await until(lambda: li.mesh.status()["could_merge"], "the other mesh")
    admitted, theirs = (await li.mesh.admit("Mu")).receipt.entry, mu.inner.replica
    await until(lambda: theirs.village_blocks.height_of(li.ledger, admitted), "the admission")
    await until(lambda: theirs.logs.next_seq(admitted.log_key) > admitted.seq, "its entry")
    await mu.mesh.merge("Li")
    query = "SELECT ledger, continued_in FROM county.villages WHERE continued_in IS NOT NULL"

    async def is_told() -> bool:
        return dict(await county.database.rows(query)) == {merged: li.ledger, lost: successor}

    await eventually(is_told, "both ends")
    assert seat.mesh.status()["villages"] == 2
    await county.close(seat)
    with look_into(county.homes[seat]) as (disk, _, _):
        assert (
            LedgerChains(disk=disk, network=seat.network, open_chain=bytes, me=seat.key).villages
            == 2
        )
