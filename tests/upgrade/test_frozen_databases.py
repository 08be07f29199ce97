"""A release's PostgreSQL database and its archived month open whole, and the county goes on."""

import asyncio
from pathlib import Path

import pytest

pytest.importorskip("psycopg", reason="psycopg: pip install 'p2pmed[postgres]'")
pytest.importorskip("obstore", reason="obstore: pip install 'p2pmed[s3]'")

import psycopg
from counties import new_database
from frozen_county import PASSPHRASE, WAIT_S, register
from frozen_database import (
    DUMP,
    command,
    connect_seat,
    running,
    stored_hashes,
    views,
    wait_until_fed,
)
from samples import DATABASES, NEWEST_RELEASED, edition_of, releases
from thawing import assert_answers, assert_verified, store_from, thaw

from p2pmed.county import months, schema, store_backups
from p2pmed.county.database import Database
from p2pmed.county.feeder import Feeder
from p2pmed.county.store_months import lost_months

each_release = pytest.mark.parametrize("release", releases(DATABASES))


@pytest.fixture
def stored(release, tmp_path, monkeypatch):
    """Unpacks the county, and returns its release's answers."""
    monkeypatch.setenv("P2PMED_PASSPHRASE", PASSPHRASE)
    return thaw(DATABASES / f"{release}.tar.xz", tmp_path, monkeypatch)


@pytest.fixture
def url(stored, server):
    """The address of a new database into which the dump was restored."""
    address = server.url(new_database(server))
    with psycopg.connect(address) as sql:
        sql.execute(Path(DUMP).read_bytes())
    return address


@pytest.fixture
def store(stored, url, access):
    """The restored store. The seat's settings name it and the database."""
    restored = store_from(Path("store"), access, stored["key"])
    connect_seat(url, restored.access)
    return restored


@pytest.fixture
async def database(url):
    async with Database(url) as opened:
        yield opened


async def assert_views(database, expected):
    """A later version may add views and columns."""
    for name, rows in (await views(database, expected)).items():
        then = expected[name]
        assert len(rows) == len(then), name
        for new, old in zip(rows, then, strict=True):
            assert new.items() >= old.items(), name


async def verify_seat():
    """This reads the entries and blocks that the seat has dropped, and executes them again."""
    await asyncio.to_thread(assert_verified, Path("shan").absolute())


async def open_records_to(shan, mu, expected):
    """Mu lets the county read its patients. Returns the receipt of a new visit that follows."""
    for patient in expected:
        await mu.consent.grant(bytes.fromhex(patient), shan.box_key)
    _, receipt = await register(mu, "Hla")
    await receipt.anchored(timeout=WAIT_S)
    return receipt


def test_the_last_release_has_a_database():
    assert edition_of(releases(DATABASES)[-1]) >= NEWEST_RELEASED


@each_release
async def test_a_county_reads_its_old_records_and_writes_on(stored, url, store, database):
    """The first month is not in the database, so its records come from the store."""
    await assert_views(database, stored["views"])
    await database.run(months.must_be_whole)
    await verify_seat()
    async with running(url) as (shan, mu):
        await database.run(Feeder(shan, database).prepare)  # the seat would only try again
        await database.run(schema.must_have_views)
        await assert_answers(mu, stored["answers"])
        receipt = await open_records_to(shan, mu, stored["answers"])
        await assert_answers(shan, stored["answers"])
        await wait_until_fed(database, shan)
    now = await views(database)
    assert receipt.id.hex() in {row["id"] for row in now["transactions"]}
    assert now["progress"][0]["blocks"] > stored["views"]["progress"][0]["blocks"]
    written_again = "devices", "packs", "recalls", "stock", "stock_moves", "stock_recalls"
    await assert_views(database, {name: stored["views"][name] for name in written_again})
    await database.run(months.must_be_whole)


@each_release
async def test_an_archived_month_comes_back_and_is_read(stored, url, store, database):
    """The seat's own copies are deleted from the store, so only the database has these records."""
    month, seat = stored["archived"]["month"], store_backups.seat_of(Path("shan"))
    states = [each["state"] for each in (await command("county", "status"))["months"]]
    assert states == ["dropped", "open"]
    assert [*store_backups.months_in(store)] == [month]
    assert await lost_months(database, store, [seat], WAIT_S) == []

    assert await command("county", "unarchive", month) == stored["archived"]
    assert await stored_hashes(database) == stored["whole"]["hashes"]
    await assert_views(database, stored["whole"]["views"])
    exported = await command("county", "export", "month.bundle", "--month", month)
    for count in ("entries", "blocks"):
        assert exported[count] == stored["archived"][count]

    pieces = store.sizes(f"{seat}/history")
    assert pieces
    for name in pieces:
        store.delete(f"{seat}/history/{name}")
    await verify_seat()
    async with running(url) as (shan, mu):
        await open_records_to(shan, mu, stored["answers"])
        await assert_answers(shan, stored["answers"])
