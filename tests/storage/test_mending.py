"""Rows with one small damage are put right, and a database with torn pages gives up its rows."""

from __future__ import annotations

import shutil
import sqlite3
from contextlib import closing

import pytest

from p2pmed.storage import row_repair
from p2pmed.storage.home import DATABASE, create_home, damaged_at_rest, open_home
from p2pmed.storage.rescue import UNKNOWN_KEY, rescue, take_place
from p2pmed.storage.row_repair import damaged_rows, repair_rows
from p2pmed.storage.schema import (
    PAGE_BYTES,
    checksum,
    corrupt_rows,
    deletion_sum,
    migrate,
)
from p2pmed.world import Space

TABLES = ("settled", "runs", "fresh", "bulk")
ENTRY, LOCAL = int(Space.ENTRY), int(Space.LOCAL)


def put(connection, table, space, key, value):
    total = deletion_sum(space, key) if value is None else checksum(space, key, value)
    marks = "1, " * (table == "runs") + "?, ?, ?, ?"
    connection.execute(f"INSERT INTO {table} VALUES ({marks})", (space, key, value, total))


def rows(connection):
    select = "SELECT space, key, value, sum FROM {} NOT INDEXED"
    return {table: sorted(connection.execute(select.format(table)), key=repr) for table in TABLES}


def connect(path):
    return closing(sqlite3.connect(path, isolation_level=None))


@pytest.fixture
def database(tmp_path):
    """Three rows in each table, a deletion, and the journal's mark of what is sorted."""
    with connect(tmp_path / DATABASE) as connection:
        migrate(connection)
        connection.execute("INSERT INTO fresh VALUES (0, x'', NULL, 0)")
        for table in TABLES:
            for number in (1, 2, 3):
                key = table.encode() + bytes([0, number])
                put(connection, table, ENTRY if table == "bulk" else LOCAL, key, b"value")
        put(connection, "fresh", LOCAL, b"deleted", None)
        yield connection


def damage(connection, table, change, value):
    key = table.encode() + bytes([0, 2])
    connection.execute(f"UPDATE {table} SET {change} WHERE key = ?", (value, key))


@pytest.mark.parametrize("table", TABLES)
@pytest.mark.parametrize("column", ["space", "key", "value", "sum"])
def test_one_small_change_is_corrected_but_not_in_an_entrys_value(database, table, column):
    before = rows(database)
    wrong_key = table.encode() + bytes([0x5A, 2])
    change, value = {
        "space": ("space = space + ?", 64),
        "key": ("key = ?", wrong_key),
        "value": ("value = ?", b"valud"),
        "sum": ("sum = (sum | ?1) - (sum & ?1)", 4),
    }[column]
    damage(database, table, change, value)
    assert [each.table for each in damaged_rows(database)] == [table]
    damaged, stays = rows(database), table == "bulk" and column in ("value", "sum")
    assert (repair_rows(database), rows(database)) == ((1, damaged) if stays else (0, before))
    assert database.execute("SELECT 1 FROM sqlite_schema WHERE name = 'damaged'").fetchall() == []


def test_an_entry_with_a_lost_key_goes_back_between_its_neighbours(database):
    before = rows(database)
    damage(database, "bulk", "key = ?", b"nonsense")
    assert (repair_rows(database), rows(database)) == (0, before)


def test_other_damage_stays_beside_what_is_corrected(database):
    database.execute("UPDATE settled SET value = x'00' WHERE key = ?", (b"settled\0\1",))
    database.execute("UPDATE runs SET sum = 'text' WHERE key = ?", (b"runs\0\1",))
    before = rows(database)
    damage(database, "settled", "value = ?", b"valud")
    database.execute("UPDATE fresh SET key = ? WHERE key = ?", (b"deletes", b"deleted"))
    assert (repair_rows(database), rows(database)) == (2, before)


def test_a_row_that_was_written_again_meanwhile_is_the_newer_one(database):
    damage(database, "settled", "key = ?", b"settled\x5a\2")
    put(database, "runs", LOCAL, b"settled\0\2", b"newer")
    assert repair_rows(database) == 0
    found = [row[2] for some in rows(database).values() for row in some if row[1] == b"settled\0\2"]
    assert found == [b"newer"]


def test_of_two_corrections_the_one_like_its_neighbours_is_taken(database):
    """To the checksum, a change of the space and one of the key's first byte are the same."""
    before, mask = rows(database), LOCAL ^ Space.META
    damage(database, "fresh", "key = ?", bytes([ord("f") ^ mask]) + b"resh\0\2")
    assert (repair_rows(database), rows(database)) == (0, before)
    assert (row_repair._alike(b"abc", b"abd"), row_repair._alike(b"abc", b"xbc")) == (2, 0)


def tear(path, table):
    """Spoil the root page of a table or an index."""
    with connect(path) as connection:
        select = "SELECT rootpage FROM sqlite_schema WHERE name = ?"
        [(page,)] = connection.execute(select, (table,))
    with path.open("r+b") as file:
        file.seek((page - 1) * PAGE_BYTES)
        file.write(b"\xff" * PAGE_BYTES)


def test_a_torn_page_is_not_for_mending(database, tmp_path):
    tear(tmp_path / DATABASE, "runs")
    with connect(tmp_path / DATABASE) as connection, pytest.raises(sqlite3.DatabaseError):
        repair_rows(connection)


def test_a_rescue_keeps_every_sound_row_of_many_pages_and_the_journals_order(database, tmp_path):
    """Of the journal it leaves out what was sorted already."""
    database.execute("BEGIN")
    for number in range(120):
        put(database, "settled", LOCAL, b"many" + bytes([number]), bytes([number]) * 100)
    put(database, "settled", LOCAL, b"long", bytes(range(256)) * 20)
    put(database, "bulk", ENTRY, b"long", bytes(range(256)) * 40)
    database.execute("INSERT INTO fresh VALUES (0, x'', NULL, 0)")
    journal = [(LOCAL, b"twice", b"first"), (LOCAL, b"twice", None), (ENTRY, b"gone", None)]
    for row in journal:
        put(database, "fresh", *row)
    database.execute("COMMIT")
    before, path = rows(database), tmp_path / DATABASE
    database.close()
    path.with_name(DATABASE + ".rescued").write_bytes(b"of a rescue that was cut off")
    path.with_name(DATABASE + "-shm").touch()
    take_place(rescue(path), path)
    assert [each.name for each in tmp_path.iterdir()] == [DATABASE]
    with connect(path) as connection:
        after = rows(connection)
        assert [*connection.execute("SELECT space, key, value FROM fresh")] == journal
    assert after["settled"] == sorted(before["settled"] + before["runs"], key=repr)
    assert after["bulk"] == before["bulk"]


@pytest.mark.linux("permissions are modes")
def test_a_rescued_database_is_private(database, tmp_path):
    assert rescue(tmp_path / DATABASE).stat().st_mode & 0o077 == 0


def test_what_a_rescue_cannot_read_is_marked_as_damaged(database, tmp_path):
    """An entry under its key, which the index still has; a space of small rows as a whole."""
    for number in range(3):
        put(database, "bulk", ENTRY, b"page" + bytes([number]), bytes([number + 1]) * 3_000)
    damage(database, "settled", "value = ?", b"other")
    path = tmp_path / DATABASE
    raw = path.read_bytes()
    start = raw.index(b"\3" * 3_000) // PAGE_BYTES * PAGE_BYTES
    path.write_bytes(raw[:start] + bytes(PAGE_BYTES) + raw[start + PAGE_BYTES :])
    with connect(rescue(path)) as connection:
        found = [(each.space, each.key) for each in damaged_rows(connection)]
    assert found == [(LOCAL, UNKNOWN_KEY), (ENTRY, b"page\2")]


def test_a_rescue_reads_the_wal_and_a_file_that_was_cut_short(database, tmp_path):
    database.execute("PRAGMA journal_mode = WAL")
    put(database, "bulk", ENTRY, b"in the WAL", b"value")
    (copy := tmp_path / "copy").mkdir()
    for name in (DATABASE, DATABASE + "-wal"):
        shutil.copy(tmp_path / name, copy)
    with connect(rescue(copy / DATABASE)) as connection:
        assert rows(connection)["bulk"] == rows(database)["bulk"]

    put(database, "bulk", ENTRY, b"last", bytes(3 * PAGE_BYTES))
    database.close()
    (path := tmp_path / DATABASE).write_bytes(path.read_bytes()[:-PAGE_BYTES])
    with connect(rescue(path)) as connection:
        assert [each.key for each in damaged_rows(connection)] == [b"last"]


def test_a_database_without_an_entry_is_not_rescued(database, tmp_path):
    database.execute("DELETE FROM bulk")
    tear(tmp_path / DATABASE, "bulk")
    assert rescue(tmp_path / DATABASE) is None
    assert [each.name for each in tmp_path.iterdir()] == [DATABASE]


async def test_a_home_with_torn_pages_opens_as_restored(tmp_path):
    create_home(home := tmp_path / "home", {}, incarnation=bytes(16))
    assert damaged_at_rest(home) == []
    async with open_home(home) as opened:
        opened.disk.stage(Space.ENTRY, b"key", b"entry")
        opened.disk.stage(Space.LOCAL, b"key", b"value")
        await opened.disk.commit()
    with connect(home / DATABASE) as connection:
        connection.execute("UPDATE settled SET value = 'other' WHERE key = ?", (b"key",))
    assert [each.key for each in damaged_at_rest(home)] == [b"key"]
    tear(home / DATABASE, "runs")
    async with open_home(home) as opened:
        assert (opened.restored, opened.disk.get(Space.ENTRY, b"key")) == (True, b"entry")
    assert (home / row_repair.MARK).exists()


def test_rotten_rows_of_a_backup_are_counted():
    with connect(":memory:") as connection:
        migrate(connection, target=1)
        put(connection, "bulk", ENTRY, b"key", b"value")
        connection.execute("INSERT INTO kv VALUES (1, x'01', x'02', 3)")
        assert corrupt_rows(connection) == 1
