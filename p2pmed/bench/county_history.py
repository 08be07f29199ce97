"""A seat that drops its history: what ten times the history costs, with the same patients.

Rule: it is the county of ``p2pmed county trial``, with one seat, one gateway, PostgreSQL and
SeaweedFS. Its window is 0 days, so all that it takes in is dropped while it does.
"""

from __future__ import annotations

import asyncio
import mmap
import secrets
import time
from itertools import cycle, islice
from pathlib import Path
from typing import Final

from p2pmed.app.backup import rotation
from p2pmed.app.provisioning.practice_network import practice_issuer
from p2pmed.bench.county_postgres import AT_ONCE, LOOK_S, post_bundles
from p2pmed.bench.hamlets import Core, Road
from p2pmed.bench.load import records, registration
from p2pmed.bench.machine import BenchMachine
from p2pmed.bench.results import BenchResult
from p2pmed.bench.size import SuiteSize
from p2pmed.county.database import Database
from p2pmed.county.history_keeping import LOOK_S as DROP_S
from p2pmed.county.store_backups import CATALOGUE, ServerBackups, seat_of, store_of
from p2pmed.county.trial import Trial, trial
from p2pmed.errors import ConfigError
from p2pmed.identity.authority import CredentialIssuer
from p2pmed.identity.manifest import open_manifest
from p2pmed.ledger.history import RUN
from p2pmed.replica.events import Submit
from p2pmed.storage.home import DATABASE, HomeFile, read_home, write_home
from p2pmed.storage.report import count_dropped, measure
from p2pmed.world import Space

PATIENTS: Final = 10
"""Of each village."""
VISIT: Final = 12
BLOCK: Final = 4
"""Transactions of a visit, and visits in a block."""
KEPT: Final = {
    "state": Space.STATE,
    "ids": Space.ENTRY_ID,
    "subjects": Space.SUBJECT,
    "keys_and_hashes": Space.HISTORY,
}
BESIDES: Final = ("other_rows", "unused_in_pages", "backup_list", "database", "store")


async def history_bench(machine: BenchMachine, size: SuiteSize) -> list[BenchResult]:
    """Take in ``size.history`` transactions, a day's, nine times as many, and another day's."""
    machine.folder.chmod(0o711)  # root runs the server as another user
    async with (
        trial(machine.folder / "history", seats=1, gateways=1, villages=0) as county,
        Database(county.server.url()) as database,
    ):
        if county.store is None:
            raise ConfigError(county.no_store)
        [validator] = county.seats
        await validator.stop()
        settings = read_home(validator.home, HomeFile.CONFIG)
        write_home(validator.home, HomeFile.CONFIG, b"window_days = 0\n" + settings)
        manifest, _ = open_manifest(read_home(validator.home, HomeFile.MANIFEST))
        each, day = size.history // size.villages, max(size.history // size.villages // 10, 2 * RUN)
        parts = (each, day, 9 * each - day, day)
        bundles = make_history(practice_issuer(manifest.name), county.folder, size.villages, parts)
        short, short_day, long, long_day = [
            await _take_in(county, database, *bundles[at], size.villages)
            for at in range(len(parts))
        ]
    more = long["transactions"] - short["transactions"]
    grown = {name: (long[name] - short[name]) / more for name in short}
    names = f"after {long['transactions']:,.0f}", f"after {short['transactions']:,.0f}"

    def compared(name: str, values: list[float], unit: str, goal: str = "") -> BenchResult:
        value, limit = values
        return BenchResult(
            name=f"{name} {names[0]}", value=value, unit=unit, limit=limit, limit_name=names[1],
            goal=goal, details={"times": round(value / limit, 2)},
        )  # fmt: skip

    memory, rates = ([each[name] for each in (long, short)] for name in ("rss_mb", "rate"))
    uploads = [each["uploaded"] / 1e6 for each in (long_day, short_day)]
    day_name = f"upload for a day of {day * size.villages:,} transactions"
    return [
        BenchResult(
            name="a seat's disk grows for each transaction",
            value=grown["disk"],
            unit="B",
            details={name: round(grown[name]) for name in (*KEPT, *BESIDES)},
        ),
        compared("its memory", memory, "MB", "<= 1.5 times that"),
        compared(day_name, uploads, "MB", "<= 1.5 times that"),
        compared("intake until anchored, while it drops,", rates, "tx/s"),
    ]


def make_history(
    issuer: CredentialIssuer, folder: Path, villages: int, parts: tuple[int, ...]
) -> list[tuple[list[Path], int]]:
    """For each part of so many transactions: a bundle of each village, and their blocks so far."""
    road, heights = Road(issuer), [0] * len(parts)
    paths = [[folder / f"{n}-{at}.p2pmed" for n in range(villages)] for at in range(len(parts))]
    for number in range(villages):
        hamlet = Core(road, f"county/{number}")
        patients = [secrets.token_bytes(16) for _ in range(PATIENTS)]
        hamlet.take(Submit(0, tuple(map(registration, patients))))
        visits = (draft for patient in cycle(patients) for draft in records(patient, VISIT))
        for at, count in enumerate(parts):
            drafts = islice(visits, count)
            while block := tuple(islice(drafts, VISIT * BLOCK)):
                hamlet.take(Submit(0, block))
            with paths[at][number].open("wb") as file:
                file.writelines(hamlet.bundle())
            heights[at] += hamlet.replica.home.chain.height if hamlet.replica.home else 0
    return list(zip(paths, heights, strict=True))


async def _take_in(
    county: Trial, database: Database, bundles: list[Path], blocks: int, villages: int
) -> dict[str, float]:
    """Start the seat, let it take in and drop, stop it, back it up, and measure."""
    [validator], [gateway] = county.seats, county.gateways
    store, folder, file = (
        store_of(validator.home),
        seat_of(validator.home),
        validator.home / DATABASE,
    )
    before = store.sizes(folder)
    await validator.start()
    start, paths = time.monotonic(), iter(bundles)
    query = "SELECT transactions, (SELECT sum(anchored) FROM county.villages) FROM county.progress"
    [(first, _)] = await database.rows(query)
    await asyncio.gather(*(post_bundles(county, gateway.ready, paths) for _ in range(2 * AT_ONCE)))
    while ((row := (await database.rows(query))[0])[1] or 0) < blocks:  # noqa: ASYNC110
        await asyncio.sleep(LOOK_S)
    count, took_s, dropped = row[0], time.monotonic() - start, -1
    staying = (villages + 2) * (PATIENTS + RUN + 2)
    while dropped != (now := count_dropped(file)["entries"]) or count - now > staying:
        dropped = now
        await asyncio.sleep(DROP_S + 1)
    pages = int(Path(f"/proc/{validator.pid}/statm").read_text(encoding="ascii").split()[1])  # noqa: ASYNC240
    await validator.stop()
    await asyncio.to_thread(rotation.add, ServerBackups(store, validator.home))
    capacity, there = measure(file), store.sizes(folder)
    listed = (validator.home / CATALOGUE).stat().st_size
    [(kept,)] = await database.rows("SELECT pg_database_size(current_database())")
    parts = {name: capacity.spaces.get(space, (0, 0))[1] for name, space in KEPT.items()}
    rows = sum(size for _, size in capacity.spaces.values())
    return {
        "transactions": count,
        "rate": (count - first) / took_s,
        "rss_mb": pages * mmap.PAGESIZE / 1e6,
        "disk": capacity.file - capacity.free + listed,
        **parts,
        "other_rows": rows - sum(parts.values()),
        "unused_in_pages": capacity.file - capacity.free - rows,
        "backup_list": listed,
        "database": kept,
        "store": sum(size for name, size in there.items() if name.startswith("history/")),
        "uploaded": sum(size for name, size in there.items() if name not in before),
    }
