"""A county on PostgreSQL, with a gateway, a village, and a month that is archived in its store.

As a program it runs under a release, and fills the current folder. Later versions use its
functions to start the same county and to ask the same questions.
"""

import asyncio
import hashlib
import io
import json
import os
import re
import shutil
import subprocess
import tempfile
import time
from contextlib import asynccontextmanager, redirect_stdout
from functools import partial
from pathlib import Path

from frozen_county import PASSPHRASE, WAIT_S, answers, register

from p2pmed import cli, open_node
from p2pmed.county import store_backups
from p2pmed.county.database import Database
from p2pmed.county.gateway import open_gateway
from p2pmed.county.local_server import local_server, programs
from p2pmed.county.local_store import local_store
from p2pmed.county.queries import VIEWS, read_view
from p2pmed.county.store import Store
from p2pmed.ledger.history import RUN, runs_of
from p2pmed.medical import Observation, Quantity
from p2pmed.node.home.setup import create_network, init_home, load_keys, self_enrol
from p2pmed.testing.homes import until
from p2pmed.world import Space

HOMES = {
    "shan": ("shan", ["county", "hospital"]),
    "gateway": ("shan", ["county"]),
    "mu": ("shan/mu", ["clinic", "pharmacy"]),
}
DUMP = "county.sql"
GTIN = "09506000134352"
MONTH_NS = 32 * 86_400 * 1_000_000_000
"""Longer than any month."""
NOT_PORTABLE = re.compile(r"(?m)^(?:\\(?:un)?restrict |SET transaction_timeout ).*\n")
"""Lines of a dump that only psql, or only a recent server, understands."""


def write_settings(home, **settings):
    settings = {"host": "127.0.0.1", "port": 0, "web": 0, "discovery": False} | settings
    lines = (f"{name} = {json.dumps(value)}\n" for name, value in settings.items())
    Path(home, "p2pmed.toml").write_text("".join(lines))


def connect_seat(url, access):
    """Give the seat a database and a store. With both, it drops old records at once."""
    Path("shan", store_backups.FILE).write_bytes(access.text())
    write_settings("shan", database=url, store=store_backups.FILE, window_days=0)


@asynccontextmanager
async def running(url):
    """Yields the seat and the village, which reaches it only through the gateway."""
    async with open_node("shan", passphrase=PASSPHRASE) as shan:
        if shan.ledger is None:
            await shan.found_mesh(name="Shan")
        home = Path("gateway")
        write_settings(home, database=url, peers=[f"127.0.0.1:{shan.port}"])
        async with open_gateway(home, load_keys(home, PASSPHRASE)) as gateway:
            write_settings("mu", peers=[f"127.0.0.1:{gateway.links.port}"])
            async with open_node("mu", passphrase=PASSPHRASE) as mu:
                if mu.ledger is None:
                    await mu.found_mesh(name="Mu")
                yield shan, mu


async def command(*words):
    """The answer of a command at the seat. It runs in this process, so it has the same clock."""
    with redirect_stdout(io.StringIO()) as printed:
        failed = await asyncio.to_thread(cli.main, [*words, "--home", "shan", "--json"])
    assert not failed, printed.getvalue()
    return json.loads(printed.getvalue())


async def views(database, names=VIEWS):
    """By name, the rows of the analysts' views. Their times are in UTC."""

    async def read(name, sql):
        await sql.execute("SET LOCAL TIME ZONE 'UTC'")
        return await read_view(sql, name, {"limit": "1000"})

    return {name: (await database.run(partial(read, name)))["rows"] for name in names}


async def stored_hashes(database):
    """A hash of each entry and block that the database has."""
    query = "SELECT raw FROM p2pmed.entry UNION ALL SELECT raw FROM p2pmed.block"
    return sorted(hashlib.sha256(raw).hexdigest()[:16] for (raw,) in await database.rows(query))


async def wait_until_fed(database, seat):
    """Wait until the database has all entries and blocks of the seat, and its newest views."""
    query = "SELECT transactions, blocks, views_height FROM county.progress"
    async with asyncio.timeout(WAIT_S):
        while True:
            [there] = await database.rows(query)
            status = seat.status()
            heights = status["ledgers"]
            here = status["entries"], sum(heights.values()), heights.get(status["ledger"])
            if there == here and not status["pending"]:
                return
            await asyncio.sleep(0.05)


def count_dropped(seat, space):
    return sum(len(run.dropped) for _, run in runs_of(seat.desk.disk.near, space))


async def treat(village, name):
    """A patient with more readings than a seat drops at once, each in a block of its own."""
    patient, receipt = await register(village, name)
    for minute in range(RUN + 4):
        value, moment = Quantity(value=60 + minute, unit="/min"), f"2026-03-01T10:{minute:02}:00Z"
        pulse = Observation(patient=patient, code="8867-4", value=value, effective=moment)
        receipt = await village.submit(pulse)
        await receipt.final(timeout=WAIT_S)
    await receipt.anchored(timeout=WAIT_S)


async def first_month(url, database):
    async with running(url) as (shan, mu):
        await mu.medicines.adopt()
        await mu.stock.receive("Amlodipine 5 mg tablet", "200", lot="A1")
        await mu.drugs.commission(gtin=GTIN, lot="L1", expiry="2040-03-31", prefix="A", count=2)
        await treat(mu, "Li")
        await wait_until_fed(database, shan)


async def second_month(url, database):
    """Returns what the village reads of its two patients."""
    async with running(url) as (shan, mu):
        await shan.drugs.recall(gtin=GTIN, lot="L1", reason="contamination")
        await shan.medicines.recall("Amlodipine 5 mg tablet", "A1", "contamination")
        await treat(mu, "Wang")

        def has_dropped_both_months():
            return all(count_dropped(shan, each) > RUN for each in (Space.ENTRY, Space.BLOCK))

        await until(has_dropped_both_months, "old records leave the seat", seconds=WAIT_S)
        await wait_until_fed(database, shan)
        return await answers(mu)


def make_homes():
    authority = Path("authority")
    create_network(authority, "Shan", PASSPHRASE, cheap=True)
    for name, (place, roles) in HOMES.items():
        how = {"name": name.title(), "roles": roles, "place": place, "passphrase": PASSPHRASE}
        init_home(Path(name), **how, cheap=True)
        self_enrol(authority, PASSPHRASE, Path(name), PASSPHRASE)
    shutil.rmtree(authority)


def save_database(url):
    """As plain SQL, which any supported server takes through any client."""
    words = programs() / "pg_dump", "--no-owner", "--no-privileges", "--inserts", url
    dump = subprocess.check_output(words, encoding="utf-8")
    Path(DUMP).write_text(NOT_PORTABLE.sub("", dump), encoding="utf-8")


def save_store(store):
    """The archived month and the dropped records. ``frozen_county.py`` has a seat's backup."""
    for folder in ("months", "month-pieces", f"{store_backups.seat_of(Path('shan'))}/history"):
        for name, size in store.sizes(folder).items():
            file = Path("store", folder, name)
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_bytes(store.read(f"{folder}/{name}", 0, size))


def trim_homes():
    """Take out this machine's addresses, the notes of backups, and the large derived tables."""
    for home in HOMES:
        write_settings(home)
        for file in Path(home).glob("*views.db*"):
            file.unlink()
    for name in (store_backups.FILE, store_backups.CATALOGUE, "backed-up"):
        Path("shan", name).unlink(missing_ok=True)


async def fill(url, access, database):
    """Only a month that is over can be closed, so the county begins with its clock set back."""
    now_ns = time.time_ns
    time.time_ns = lambda: now_ns() - MONTH_NS
    month = time.strftime("%Y-%m", time.gmtime(time.time_ns() / 1e9))
    make_homes()
    connect_seat(url, access)
    await first_month(url, database)
    time.time_ns = now_ns
    await command("county", "close", month)
    expected = {"key": access.key, "answers": await second_month(url, database)}
    expected["whole"] = {"views": await views(database), "hashes": await stored_hashes(database)}
    expected["archived"] = await command("county", "archive", month)
    return expected | {"views": await views(database), "time_ms": int(time.time() * 1000)}


async def main():
    os.environ.update(P2PMED_PASSPHRASE=PASSPHRASE, P2PMED_CHEAP_KEYSTORE="1")
    with tempfile.TemporaryDirectory() as scratch:
        async with (
            local_server() as server,
            local_store(Path(scratch, "store")) as bucket,
            Database(server.url()) as database,
        ):
            expected = await fill(server.url(), bucket.access, database)
            save_database(server.url())
            save_store(Store(bucket.access))
    trim_homes()
    Path("expected.json").write_text(json.dumps(expected, indent=1))


if __name__ == "__main__":
    asyncio.run(main())
