"""``p2pmed doctor`` at a county: its database, its store, and a gateway's way to each seat."""

from __future__ import annotations

import time
from collections.abc import Iterator
from typing import TYPE_CHECKING, Final

from p2pmed.cli.county import own_ledger
from p2pmed.cli.doctor_peers import FAIL, OK, WARN, Line, Patient
from p2pmed.cli.session import run_async
from p2pmed.extras import OptionalExtra
from p2pmed.functions.columns import size_text

if TYPE_CHECKING:
    from p2pmed.county.database import Sql
    from p2pmed.county.store import Store

PATIENCE_S: Final = 5.0
NAMED_S: Final = 5.0
"""How long a seat may take to name a gateway in the database."""
SLOW_S: Final = 1.0
STALE_S: Final = 3 * 86_400
BEHIND_MAX: Final = 10_000
"""Transactions: some seconds of the busiest intake."""
_SERVER: Final = """SELECT current_setting('fsync')::bool, pg_database_size(current_database()),
    (SELECT count(*) FROM pg_stat_activity WHERE datname = current_database()
        AND wait_event_type = 'Lock' AND now() - query_start > '3s')"""


def check_database(patient: Patient) -> Iterator[Line]:
    """Whether the county's database answers, takes writes, and has what this seat has."""
    if not patient.config.database:
        return
    OptionalExtra.POSTGRES.require()
    from p2pmed.county.database import DatabaseError, noted_trouble

    try:
        lines = run_async(_look(patient, own_ledger(patient.parsed)))
    except DatabaseError as error:
        lines = [Line("database", FAIL, str(error), error.hint or "")]
    trouble = None if patient.status else noted_trouble(patient.home)  # else it is a finding
    if trouble and all(trouble[0] != each.says for each in lines):
        yield Line("database", FAIL, f"the last write failed: {trouble[0]}", trouble[1])
    yield from lines


async def _look(patient: Patient, line: list[bytes]) -> list[Line]:
    from p2pmed.county import schema
    from p2pmed.county.database import RIGHTS, UNCONFIRMED, Database, fetch_rows, waits_for_standby
    from p2pmed.county.first_load import progress

    async with Database(patient.config.database) as database:
        began = time.monotonic()
        [(flushes, size, locked)] = await database.run(
            lambda sql: fetch_rows(sql, _SERVER), patience_s=PATIENCE_S
        )
        took_s = time.monotonic() - began
        if await database.run(waits_for_standby, patience_s=PATIENCE_S):
            return [Line("database", FAIL, *UNCONFIRMED)]  # first: such a commit keeps its locks
        if locked:
            do = "end the session that holds it: see pg_blocking_pids() in pg_stat_activity"
            return [Line("database", FAIL, "writes wait for a lock", do)]
        owns = await database.run(
            lambda sql: schema.examine(sql, patient.network, line), patience_s=PATIENCE_S
        )
        await database.run(schema.must_have_views, patience_s=PATIENCE_S)
        there = await progress(database)
        is_counted = await database.run(_count_rows, patience_s=PATIENCE_S)
    says = f"it answers; {there['transactions']} transactions, {size_text(size)}"
    if not is_counted:
        says += "; too many to count them now"
    lines = [Line("database", OK, says)]
    if database.passed_over and database.connected_in_s > SLOW_S:
        took_s -= database.connected_in_s
        says = f"a later server answered only after a wait for {', '.join(database.passed_over)}"
        do = "start that server, or name it last in the setting `database`"
        lines.append(Line("database", WARN, says, do))
    if took_s > SLOW_S:
        do = "look at the server's load, and the way to it"
        lines.append(Line("database", WARN, f"it is slow: a question took {took_s:.1f} s", do))
    if not owns:
        says = "its tables belong to another user, so no new month can begin"
        lines.append(Line("database", FAIL, says, RIGHTS[1]))
    if not flushes:
        lines.append(Line("database", FAIL, "it does not flush its commits", "set fsync = on"))
    behind = patient.status["entries"] - there["transactions"] if patient.status else 0
    if behind > BEHIND_MAX:
        do = "villages wait until this seat has written them"
        lines.append(Line("database", WARN, f"it lacks {behind} transactions", do))
    return lines


async def _count_rows(sql: Sql) -> bool:
    """Whether all rows could be counted in time. Raises ``DatabaseError`` if some are lost."""
    from psycopg.errors import QueryCanceled

    from p2pmed.county.months import must_be_whole

    await sql.execute("SET LOCAL statement_timeout = '3s'")
    try:
        async with sql.transaction():
            await must_be_whole(sql)
    except QueryCanceled:
        return False
    return True


def check_county_servers(patient: Patient) -> Iterator[Line]:
    """Whether each seat serves this gateway: asked as ``/health`` asks, if the keys are open."""
    OptionalExtra.POSTGRES.require()
    from p2pmed.county.gateway import try_servers
    from p2pmed.county.relay import NO_RELAYS, UNREACHABLE

    found = run_async(try_servers(patient.home, patient.keys, patient.config))
    level = FAIL if all(found.values()) else WARN
    if not found:
        yield Line("seats", FAIL, "none is named", "put their addresses into the setting `peers`")
    for address, reason in found.items():
        if not reason:
            whom = "this gateway" if patient.keys else "gateways; this one's key was not tried"
            yield Line("seats", OK, f"{address} serves {whom}")
        elif reason == UNREACHABLE:
            yield Line("seats", level, f"{address} does not answer", "start it: p2pmed run")
        elif reason == NO_RELAYS:
            yield Line("seats", level, f"{address}: {reason}", "there: p2pmed county move")
        else:
            do = "see whether it is of this network, and whether this gateway was revoked"
            yield Line("seats", level, f"{address} refuses this gateway: {reason}", do)
    if patient.keys and not all(found.values()) and run_async(_is_unnamed(patient)):
        says = "this gateway's seats do not write to it: it may be a copy, or another county's"
        yield Line("database", FAIL, says, "give seats and gateways the same `database`")


async def _is_unnamed(patient: Patient) -> bool:
    """Whether the database lacks this gateway, which a seat writes there when it has served it.

    ``False`` if the database fails, or takes no writes: ``check_database`` has said so.
    """
    import asyncio

    from p2pmed.county import schema
    from p2pmed.county.database import Database, DatabaseError, waits_for_standby

    query, end = "SELECT 1 FROM p2pmed.gateway WHERE key = %s", time.monotonic() + NAMED_S
    try:
        async with Database(patient.config.database) as database, asyncio.timeout(PATIENCE_S * 3):
            await database.run(lambda sql: schema.examine(sql, patient.network))
            while not await database.rows(query, (patient.keys.node_id,)):
                if time.monotonic() > end:
                    return not await database.run(waits_for_standby)
                await asyncio.sleep(0.1)
    except DatabaseError, TimeoutError:
        pass
    return False


def check_store(patient: Patient) -> Iterator[Line]:
    """Whether the store answers, takes writes and really deletes, and what waits for it."""
    if not patient.config.store:
        if (patient.home / "stored").is_dir():
            says = "this home had a store: its attachments are out of reach, and are not erased"
            yield Line("store", WARN, says, "p2pmed store connect; or delete the folder `stored`")
        return
    OptionalExtra.S3.require()
    from p2pmed.county import store_backups as servers
    from p2pmed.county.store_keeping import OWED
    from p2pmed.county.store_shelf import files_in, marks_in
    from p2pmed.storage.shelf import FOLDER, NAMED, PART, held_in

    home = patient.home
    if (home / OWED).exists():
        do = "let the seat run: it replaces them as soon as it has made a whole one"
        yield Line("store", WARN, "its backups still hold what was erased", do)
    store, began = servers.store_of(home, patience_s=PATIENCE_S), time.monotonic()
    store.folders("seats")
    if (took_s := time.monotonic() - began) > SLOW_S:
        do = "look at the server's load, and the way to it"
        yield Line("store", WARN, f"it is slow: a question took {took_s:.1f} s", do)
    others = [
        e for e in servers.servers_in(store) if f"seats/{e['device']}" != servers.seat_of(home)
    ]
    if servers.probe(store, home):
        yield Line("store", FAIL, *servers.VERSIONS)
    elif days := store.access.versions_days:
        says = f"what is erased stays in old versions for {days} days; their expiry was not checked"
        yield Line("store", OK, says)
    server, before = servers.seat_of(home), marks_in(home)[0]
    there = files_in(store, server)
    stored, gone, missed = marks_in(home)
    lost = sum(file in stored and file not in there for file in before)
    parts = (home / FOLDER).glob(f"{NAMED}{PART}")
    corrupt = sum(bytes.fromhex(part.stem) in there for part in parts)
    all_lost = lost + sum(file not in there and file not in gone for file in missed)
    if all_lost or corrupt:
        says = f"it has lost {all_lost} attachments and damaged {corrupt}"
        do = "look at its disks and expiry rules; the seat asks other nodes for them"
        yield Line("store", FAIL, says, f"{do}. To give them up, delete stored/*.lost")
    if pieces := servers.lost_history(store, home):
        says = f"it has lost {len(pieces)} pieces of old records"
        yield Line("store", FAIL, says, "restart the seat: it makes them again from the database")
    yield from _check_backups(store, server)
    yield from _check_months(patient, store, [server, *(f"seats/{e['device']}" for e in others)])
    here = held_in(home / FOLDER) if (home / FOLDER).is_dir() else {}
    waiting = sum(file not in stored for file in here)
    counts = f"{len(stored) - lost} there, {waiting} to upload, {len(gone)} to delete"
    yield Line("store", OK, f"it answers; attachments: {counts}")
    old = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() - STALE_S))
    for each in others:
        if each["backups"] and each["backups"][-1] < old:
            says = f"{each['home']} has not backed up since {each['backups'][-1]}"
            do = f"erasures do not reach its backups: start it, or `store forget` {each['device']}"
            yield Line("store", WARN, says, do)


def _check_backups(store: Store, server: str) -> Iterator[Line]:
    from p2pmed.county.store_backups import backups_of, damaged_among

    if not (backups := backups_of(store, server)):
        do = "a running seat makes one at its start, and within an hour of a loss"
        yield Line("store", WARN, "it has no backup of this seat", do)
        return
    names = [each.name for each in reversed(backups)]
    damaged, unread = damaged_among(store, store.keys, names, PATIENCE_S)
    for each in (each for each in backups if each.name in damaged):
        says = f"the backup of {each.made} is damaged"
        if each >= backups[-1]:
            yield Line("store", FAIL, says, "look at its disks; restart the seat to replace it now")
        else:
            yield Line("store", WARN, says, "look at its disks; restore from a newer one")
    if names[0] in unread:
        yield Line("store", OK, "the newest backup is too large to read now; the seat reads it")


def _check_months(patient: Patient, store: Store, servers: list[str]) -> Iterator[Line]:
    from p2pmed.county.store_backups import damaged_among, damaged_months, months_in

    months = months_in(store)
    damaged, unread = damaged_among(store, store, months.values(), PATIENCE_S)
    if damaged:
        fault = damaged_months(month for month, name in months.items() if name in damaged)
        yield Line("store", FAIL, str(fault), fault.hint or "")
    if unread:
        yield Line("store", OK, "archived months are too large to read now; the seat reads them")
    if not (patient.config.database and OptionalExtra.POSTGRES.is_installed):
        return
    from p2pmed.county.database import Database, DatabaseError
    from p2pmed.county.store_months import lost_months

    async def look() -> list[str]:
        async with Database(patient.config.database) as database:
            return await lost_months(database, store, servers, PATIENCE_S)

    try:
        lost = run_async(look())
    except DatabaseError as error:
        yield Line("store", WARN, f"archived months were not checked: {error}", error.hint or "")
        return
    if lost:
        do = "look at its expiry rules; copy them back, or `p2pmed county rebuild` at a seat"
        yield Line("store", FAIL, f"it has lost archived months: {', '.join(lost)}", do)
