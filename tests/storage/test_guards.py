"""What the disk refuses, frees, flushes and takes back, one rule at a time."""

from __future__ import annotations

import errno
import os
import sqlite3
import sys
from contextlib import closing

import pytest

from p2pmed.errors import Closed, ConfigError, DiskFull, StorageError
from p2pmed.storage import files, fragments, home, schema, shelf
from p2pmed.storage.connections import open_reader, transact
from p2pmed.storage.home import HomeFile, create_home, look_into, open_home, read_disk
from p2pmed.storage.journal import Journal, JournalLimits, as_first_schema
from p2pmed.storage.key_filter import KeyFilter
from p2pmed.storage.mark import Mark, Traces
from p2pmed.storage.memory import MemoryDisk, StagedMap
from p2pmed.storage.reader import DatabaseReader
from p2pmed.storage.report import sample
from p2pmed.storage.runs import FAN_IN
from p2pmed.storage.schema import DamagedPages, migrate
from p2pmed.storage.shelf import Shelf
from p2pmed.storage.sqlite import LOCK_WAIT_MS, open_disk
from p2pmed.testing.files import made_file
from p2pmed.wire.chunks import stored_bytes
from p2pmed.world import Space

LOCAL = Space.LOCAL


def committed(path, key):
    with read_disk(path) as disk:
        return disk.get(LOCAL, key)


def count(connection, table):
    return connection.execute(f"SELECT count(*) FROM {table}").fetchone()[0]


# --- the disk ---------------------------------------------------------------------------------


async def test_a_step_that_failed_half_way_is_taken_back(tmp_path):
    async with open_disk(tmp_path / "db", create=True) as disk:
        disk.stage(LOCAL, b"kept", b"whole")
        size = disk.staged_bytes
        disk.mark()
        disk.stage(LOCAL, b"kept", b"half")
        disk.stage(LOCAL, b"new", b"half")
        disk.undo()
        assert disk.scan(LOCAL, b"", b"z", limit=9) == [(b"kept", b"whole")]
        assert (disk.staged_bytes, await disk.commit(), await disk.commit()) == (size, 1, 0)
    with pytest.raises(Closed, match="closed"):
        disk.get(LOCAL, b"other")


async def test_settling_empties_the_journal_and_an_abandoned_disk_writes_nothing(tmp_path):
    async with open_disk(path := tmp_path / "db", create=True) as disk:
        disk.stage(LOCAL, b"key", b"value")
        await disk.commit()
        await disk.settle()
        with closing(open_reader(path)) as reader:
            assert count(reader, "fresh") == 0
        disk.abandon("a driver failed")
        for write in (disk.commit, disk.settle):
            with pytest.raises(StorageError, match="a driver failed"):
                await write()


async def test_an_erasure_leaves_nothing_in_the_wal_and_the_writer_as_patient_as_before(tmp_path):
    async with open_disk(tmp_path / "db", create=True) as disk:
        disk.stage(LOCAL, b"key", b"value")
        disk.scrub()
        await disk.commit()
        assert (disk.holds_erased, (tmp_path / "db-wal").stat().st_size) == (False, 0)
        assert disk._raw.execute("PRAGMA busy_timeout").fetchone() == (LOCK_WAIT_MS,)


async def test_a_file_whose_check_fails_is_refused_at_the_opening_and_later(tmp_path):
    """Here a free page belongs to nothing, which no read would notice."""
    async with open_disk(path := tmp_path / "db", create=True) as disk:
        disk._raw.execute("CREATE TABLE lost (value)")
        disk._raw.execute("PRAGMA writable_schema = 1")
        disk._raw.execute("DELETE FROM sqlite_schema WHERE name = 'lost'")
        disk._raw.execute("PRAGMA writable_schema = RESET")
        with pytest.raises(DamagedPages):
            await disk.check()
    with pytest.raises(DamagedPages):
        async with open_disk(path, create=False):
            pass


def test_a_newer_database_is_not_migrated_and_an_older_one_is_known_by_its_header(tmp_path):
    with closing(sqlite3.connect(path := tmp_path / "db", isolation_level=None)) as connection:
        migrate(connection, target=1)
    assert schema.is_older(path)
    with closing(open_reader(path)) as reader:
        assert reader.execute("PRAGMA query_only").fetchone() == (1,)
    with closing(sqlite3.connect(path, isolation_level=None)) as connection:
        as_first_schema(connection)
        migrate(connection)
        with pytest.raises(StorageError, match="this program knows 1"):
            migrate(connection, target=1)
    assert not schema.is_older(path)


async def test_an_old_sqlite_opens_no_database(tmp_path, monkeypatch):
    monkeypatch.setattr(sqlite3, "sqlite_version_info", (3, 1))
    with pytest.raises(ConfigError, match="p2pmed needs"):
        async with open_disk(tmp_path / "db", create=True):
            pass


@pytest.mark.parametrize("step", ["write", "flush"])
def test_a_refused_write_is_tried_again_to_learn_that_the_quota_is_used(
    tmp_path, monkeypatch, step
):
    def refuse(*_):
        raise OSError(errno.EDQUOT, "quota")

    monkeypatch.setattr(files.PartFile if step == "write" else files, step, refuse)
    error = sqlite3.OperationalError()
    error.sqlite_errorname = "SQLITE_IOERR_WRITE"
    assert isinstance(schema.storage_error(error, "x", written=tmp_path / "db"), DiskFull)
    assert [*tmp_path.iterdir()] == []


async def test_a_sample_has_the_newest_value_of_each_entry(tmp_path):
    async with open_disk(path := tmp_path / "db", create=True) as disk:
        for key in (b"a", b"b"):
            disk.stage(Space.ENTRY, key, b"old " + key)
        await disk.commit()
        await disk.settle()
        disk.stage(Space.ENTRY, b"b", b"new b")
        await disk.commit()
        assert [*sample(path, Space.ENTRY, 9)] == [b"old a", b"new b"]


async def test_a_reader_beside_the_node_sees_one_moment(tmp_path):
    path = tmp_path / "db"
    assert committed(path, b"key") is None
    async with open_disk(path, create=True) as disk:
        with read_disk(path) as before:
            disk.stage(LOCAL, b"key", b"value")
            await disk.commit()
            await disk.settle()
            assert (before.get(LOCAL, b"key"), committed(path, b"key")) == (None, b"value")


def test_a_written_batch_leaves_memory_and_a_forgotten_one_is_not_waited_for():
    staged = StagedMap(MemoryDisk())
    staged.stage(LOCAL, b"lost", b"value")
    staged.seal()
    staged.forget()
    staged.stage(LOCAL, b"key", b"value")
    staged.done(staged.seal())
    assert [*staged.staged_keys(LOCAL, b"", b"z")] == []


def test_a_key_filter_says_whether_it_had_a_key():
    keys = KeyFilter(100)
    assert [keys.add(b"key"), keys.add(b"key")] == [False, True]


# --- the journal ------------------------------------------------------------------------------


class Sorting:
    """A journal whose every fold of two rows makes a run."""

    def __init__(self, connection):
        migrate(connection)
        self.connection, self.reader = connection, DatabaseReader(connection)
        limits = JournalLimits(rows=2, run_rows=1, small_file=0)
        self.journal = Journal(self.reader, limits, lambda: 1)

    def do(self, piece):
        transact(piece.write, self.connection)
        piece.done()

    def write(self, **rows):
        staged = StagedMap(self.reader)
        for key, value in rows.items():
            staged.stage(LOCAL, key.encode(), value)
        self.do(self.journal.append(staged.seal()))

    def sort(self):
        while piece := self.journal.next_piece(1):
            self.do(piece)

    def seen(self, reader=None):
        reader = reader or self.reader
        found = dict(reader.scan(LOCAL, b"", b"\xff", limit=99))
        assert {key: reader.get(LOCAL, key) for key in found} == found
        return found


@pytest.fixture
def sorting():
    with closing(sqlite3.connect(":memory:", isolation_level=None)) as connection:
        yield Sorting(connection)


def test_folds_and_merges_keep_each_key_once_and_the_journal_short(sorting):
    wanted = {}
    for number in range(FAN_IN):
        rows = {f"own{number}": b"%d" % number, "shared": b"%d" % number}
        sorting.write(**rows)
        sorting.sort()
        wanted |= {key.encode(): value for key, value in rows.items()}
        assert sorting.seen() == sorting.seen(DatabaseReader(sorting.connection)) == wanted
        assert (len(sorting.reader.recent[LOCAL]), count(sorting.connection, "fresh") <= 3) == (
            0,
            True,
        )
    assert (len(sorting.reader.runs), count(sorting.connection, "runs")) == (1, len(wanted))
    sorting.write(shared=None)
    sorting.do(sorting.journal.settle())
    assert (len(sorting.reader.recent[LOCAL]), sorting.journal.has_rows) == (0, False)
    assert sorting.reader.get(LOCAL, b"shared") is None


def test_a_row_that_is_written_again_during_a_fold_stays_in_the_journal(sorting):
    sorting.write(a=b"old", b=b"old")
    sorting.do(sorting.journal.next_piece(1))
    sorting.write(b=b"new")
    sorting.sort()
    assert (sorting.seen(), count(sorting.connection, "runs")) == ({b"a": b"old", b"b": b"new"}, 1)


def test_a_journal_that_an_earlier_run_left_is_sorted_at_once(sorting):
    sorting.write(a=b"1", b=b"2")
    again = Sorting(sorting.connection)
    again.do(again.journal.next_piece(1))
    assert (count(again.connection, "fresh"), len(again.seen())) == (0, 2)


def test_after_many_looks_in_vain_a_filter_answers_for_keys_that_no_run_has(sorting):
    sorting.reader.misses = 99
    sorting.write(a=b"1", b=b"2")
    sorting.sort()
    while sorting.journal.has_work:
        sorting.journal.fill_filter()
    sorting.connection.set_trace_callback((statements := []).append)
    assert {sorting.reader.get(LOCAL, b"none %d" % number) for number in range(100)} == {None}
    assert (len(statements) < 100, sorting.reader.get(LOCAL, b"a")) == (True, b"1")


# --- homes and files --------------------------------------------------------------------------


async def test_a_gateways_home_one_on_a_share_and_no_home_are_refused(tmp_path, monkeypatch):
    def on_a_share(path):
        raise ConfigError("on a network share")

    with pytest.raises(ConfigError, match=r"no p2pmed\.toml"), look_into(tmp_path):
        pass
    create_home(path := tmp_path / "home", {}, incarnation=bytes(16))
    (path / files.GATEWAY).touch()
    for cause in ("a gateway's home", "on a network share"):
        with pytest.raises(ConfigError, match=cause):
            async with open_home(path):
                pass
        monkeypatch.setattr(home, "must_keep_a_home", on_a_share)
    assert not (path / home.DATABASE).exists()


async def test_a_home_whose_step_was_cut_off_before_its_last_write_is_not_restored(
    tmp_path, monkeypatch
):
    create_home(path := tmp_path / "home", {}, incarnation=bytes(16))
    async with open_home(path) as opened:
        opened.write(HomeFile.CHAIN, b"chain")
        assert opened.read(HomeFile.CHAIN) == b"chain"

        def cut_off(folder, boot, store=home._store_boot):
            if boot.phase == home._Phase.STEADY:
                raise StorageError("the power failed")
            store(folder, boot)

        monkeypatch.setattr(home, "_store_boot", cut_off)
    monkeypatch.undo()
    async with open_home(path) as opened:
        assert not opened.restored


def test_a_mark_in_another_file_tells_of_a_copy():
    mark = Mark(1, b"file", b"time", False)
    found = [Traces({1: Mark(1, file, b"later", False)}, False) for file in (b"file", b"other")]
    assert [each.report_copy(mark, 1) for each in found] == [False, True]


def test_no_folder_is_left_where_permissions_are_not_kept(tmp_path, monkeypatch):
    monkeypatch.setattr(files, "is_private", lambda path: False)
    with pytest.raises(ConfigError, match="keeps no permissions"):
        files.make_folder(tmp_path / "home")
    assert [*tmp_path.iterdir()] == []


@pytest.mark.skipif(sys.platform == "win32", reason="a locked file cannot be read there")
def test_a_lock_names_only_its_present_owner(tmp_path):
    (path := tmp_path / "lock").write_bytes(b"12345678901234567890\n")
    with files.exclusive(path, "home"):
        assert path.read_bytes() == b"%d\n" % os.getpid()


@pytest.mark.promise("threats.md", "a power cut, or a kill")
def test_the_shelf_flushes_its_folder_whenever_a_name_comes_or_goes(tmp_path, monkeypatch):
    monkeypatch.setattr(shelf, "flush_folder", (flushed := []).append)
    made = Shelf(folder := tmp_path / "files")
    made.told([bytes(32)])
    made.drop(bytes(32))
    assert flushed == [tmp_path, folder, folder]


@pytest.mark.promise("threats.md", "flipped bits, damaged files")
def test_a_part_that_is_too_long_is_cut_and_a_wrong_tail_fails_the_check(tmp_path):
    made, (name, whole) = Shelf(tmp_path / "files"), made_file(b"content")
    (part := tmp_path / "files" / (name.hex() + shelf.PART)).write_bytes(whole + b"more")
    made.begin(name, 7)
    assert (part.stat().st_size, made.check(name, 7, 0, 1)) == (stored_bytes(7), True)
    part.write_bytes(made_file(b"another")[1])
    assert not made.check(name, 7, 0, 1)


@pytest.mark.linux("counts the open files in /proc")
def test_reading_a_file_or_a_mark_leaves_no_handle_open(tmp_path):
    made, (name, whole) = Shelf(tmp_path / "files"), made_file(b"content")
    (tmp_path / "files" / name.hex()).write_bytes(whole)
    before = len(os.listdir("/proc/self/fd"))
    made.read(name, 0, 7)
    home.make_mark(tmp_path, 1, running=True)
    assert len(os.listdir("/proc/self/fd")) <= before


def test_fragments_that_cannot_all_be_begun_leave_none_behind(tmp_path):
    made = Shelf(tmp_path / "files")
    create = made.create

    def full_at_the_second(label):
        if label == b"2":
            raise DiskFull("no room")
        return create(label)

    made.create = full_at_the_second
    with pytest.raises(DiskFull):
        fragments.FragmentWriter(made, [b"1", b"2"], 1, lambda place, name: True)
    assert [*(tmp_path / "files").iterdir()] == []
