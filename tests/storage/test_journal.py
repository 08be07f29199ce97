"""The journal, its folds and its runs: a dict says what every reader must see at every moment."""

import asyncio
import shutil
import sqlite3
from contextlib import closing
from random import Random
from types import SimpleNamespace

import pytest

from p2pmed.app.verify.findings import Findings
from p2pmed.app.verify.source import open_source
from p2pmed.errors import CorruptRow, StorageError
from p2pmed.storage import journal, pace, runs
from p2pmed.storage import sqlite as sqlite_module
from p2pmed.storage.home import read_disk
from p2pmed.storage.journal import JournalLimits, as_first_schema
from p2pmed.storage.key_filter import KeyFilter
from p2pmed.storage.report import ROW_BYTES, measure
from p2pmed.storage.schema import PAGE_BYTES
from p2pmed.storage.sqlite import open_disk
from p2pmed.testing.homes import until
from p2pmed.world import LONG_ROWS, Space

TINY = JournalLimits(rows=24, run_rows=8, small_file=0, slice_rows=10)
SPACES = (Space.STATE, Space.LOCAL, Space.ENTRY)
END = b"\xff" * 9


@pytest.fixture(autouse=True)
def merge_often(monkeypatch):
    monkeypatch.setattr(runs, "FAN_IN", 3)
    monkeypatch.setattr(journal, "DIRECT_BYTES", 150)
    monkeypatch.setattr(journal, "KEYS_A_LOOK", 7)
    monkeypatch.setattr(pace, "SLOW_S", 1e9)


def stage_some(disk, model, dice):
    for _ in range(dice.randint(1, 12)):
        space, key = dice.choice(SPACES), dice.randrange(300).to_bytes(2)
        value = None if dice.random() < 0.25 else dice.randbytes(dice.randrange(40))
        disk.stage(space, key, value)
        model[space].pop(key, None)
        if value is not None:
            model[space][key] = value


def assert_reads(disk, model, dice):
    for space in SPACES:
        rows = sorted(model[space].items())
        assert disk.scan(space, b"", END, limit=999) == rows
        start, end = sorted(dice.randrange(300).to_bytes(2) for _ in range(2))
        within, limit = [row for row in rows if start <= row[0] < end], dice.randint(1, 5)
        assert disk.scan(space, start, end, limit=limit) == within[:limit]
        assert disk.scan(space, start, end, limit=limit, reverse=True) == within[::-1][:limit]
        for key in (dice.randrange(400).to_bytes(2) for _ in range(10)):
            assert disk.get(space, key) == model[space].get(key)


def cut_off(path, to):
    """What a power cut leaves, when no transaction is under way."""
    for ending in ("", "-wal"):
        shutil.copy(f"{path}{ending}", f"{to}{ending}")
    return to


def counted(path, table):
    with closing(sqlite3.connect(f"file:{path}?mode=ro", uri=True)) as connection:
        return connection.execute(f"SELECT count(*) FROM {table}").fetchone()[0]


async def rested(disk):
    while disk._writing:
        await asyncio.wait(disk._writing)


@pytest.mark.parametrize("seed", range(3))
async def test_every_reader_sees_the_same_rows_through_folds_and_merges(tmp_path, seed):
    """The node, a reader beside it, `verify`, the report, a backup, and a start after a cut."""
    path, dice = tmp_path / "node.db", Random(seed)
    model, levels = {space: {} for space in SPACES}, set()
    async with open_disk(path, create=True, limits=TINY) as disk:
        for step in range(1, 161):
            stage_some(disk, model, dice)
            await disk.commit()
            assert_reads(disk, model, dice)
            levels |= {run % runs.LEVELS for run in disk._rows.runs}
            if step % 16:
                continue
            async with disk._lock:
                left = cut_off(path, tmp_path / f"{step}.db")
            with read_disk(path) as beside:
                assert_reads(beside, model, dice)
            room, findings = measure(path), Findings()
            with closing(open_source(path, findings, alone=False)) as source:
                source.check_file()
                source.sweep()
                for space, rows in model.items():
                    size = sum(len(key) + len(value) + ROW_BYTES for key, value in rows.items())
                    assert room.spaces[space] == (source.count(space), size)
                    assert source.count(space) == len(rows)
            assert not findings.found
            if step % 32:
                with closing(sqlite3.connect(left, isolation_level=None)) as copy:
                    as_first_schema(copy)
                    assert copy.execute("PRAGMA user_version").fetchone() == (1,)
                assert counted(left, "kv") == len(model[Space.STATE]) + len(model[Space.LOCAL]) + 1
            async with open_disk(left, create=False, limits=TINY) as again:
                assert_reads(again, model, dice)
        assert disk._rows.filter is not None
        assert levels >= {0, 1, 2}
        assert counted(path, "fresh") < 6 * TINY.rows
    assert counted(path, "fresh") == 0


def without_gaps(file):
    """Without the unused middle of index pages, where SQLite may leave a row that it moved."""
    pages = [file[at : at + PAGE_BYTES] for at in range(0, len(file), PAGE_BYTES)]
    return b"".join(
        page[int.from_bytes(page[5:7]) :] if page[0] in (2, 10) else page for page in pages
    )


async def test_what_is_erased_is_in_no_run_and_no_journal(tmp_path):
    """Secrets of every age, some written twice: no row, free page or log has them afterwards."""
    path, dice = tmp_path / "node.db", Random(1)
    model, secrets = {space: {} for space in SPACES}, []
    async with open_disk(path, create=True, limits=TINY) as disk:
        for step in range(100):
            stage_some(disk, model, dice)
            secrets.append(dice.randbytes(32))
            disk.stage(SPACES[step % 3], b"secret %d" % (step % 60), secrets[-1])
            await disk.commit()
        for step in range(60):
            disk.stage(SPACES[step % 3], b"secret %d" % step, None if step % 2 else b"blank")
        disk.scrub()
        disk.low = True  # or the sorting that follows a commit writes to the emptied log at once
        await disk.commit()
        assert path.with_name("node.db-wal").stat().st_size == 0
        whole = path.read_bytes()
        assert [secret for secret in secrets[2::3] if secret in whole] == []
        assert [secret for secret in secrets if secret in without_gaps(whole)] == []


@pytest.mark.promise("threats.md", "flipped bits, damaged files")
async def test_a_rotten_row_of_the_journal_stays_rotten_until_it_is_written_again(tmp_path):
    """Sorting it does not give it a checksum that fits; nor is a rotten deletion believed."""
    path = tmp_path / "node.db"
    async with open_disk(path, create=True) as disk:
        disk.stage(Space.STATE, b"value", b"right")
        disk.stage(Space.STATE, b"gone", None)
        await disk.commit()
        left = cut_off(path, tmp_path / "left.db")
    with closing(sqlite3.connect(left, isolation_level=None)) as connection:
        connection.execute("UPDATE fresh SET value = ? WHERE key = ?", (b"wrong", b"value"))
        connection.execute("UPDATE fresh SET key = ? WHERE key = ?", (b"gona", b"gone"))
    async with open_disk(left, create=False) as disk:
        for key in (b"value", b"gona"):
            with pytest.raises(CorruptRow):
                disk.get(Space.STATE, key)
            disk.stage(Space.STATE, key, b"healed")
        await disk.commit()
        assert [value for _, value in disk.scan(Space.STATE, b"", END, limit=9)] == [b"healed"] * 2


async def test_a_rotten_key_stops_one_merge_and_not_the_node(tmp_path, monkeypatch):
    """A row that its key does not find cannot be moved: all rows stay, and commits go on."""

    def refuses(connection, into, sources, rows):
        runs.move_rows(connection, into, sources, rows)
        raise runs.OutOfOrder

    monkeypatch.setattr(journal, "move_rows", refuses)
    dice, model = Random(2), {space: {} for space in SPACES}
    async with open_disk(tmp_path / "node.db", create=True, limits=TINY) as disk:
        for _ in range(40):
            stage_some(disk, model, dice)
            await disk.commit()
        await rested(disk)
        assert disk._journal._stuck
        assert_reads(disk, model, dice)


async def test_a_quiet_node_empties_its_journal(tmp_path, monkeypatch):
    """A replaced row does not wait for the next erasure; then nothing more is written."""
    monkeypatch.setattr(sqlite_module, "QUIET_S", 0.02)
    path = tmp_path / "node.db"
    async with open_disk(path, create=True) as disk:
        for value in (b"old", b"new"):
            disk.stage(Space.LOCAL, b"key", value)
            await disk.commit()
        async with asyncio.timeout(30):
            while disk._journal.has_rows or disk._sorting:
                await asyncio.sleep(0.01)
        assert counted(path, "fresh WHERE space > 0") == 0
        assert (disk.get(Space.LOCAL, b"key"), disk._timer) == (b"new", None)


async def test_on_a_slow_disk_sorting_waits_for_a_pause_but_not_for_ever(tmp_path, monkeypatch):
    """The journal keeps its bound under any load."""
    monkeypatch.setattr(pace, "SLOW_S", -1)
    monkeypatch.setattr(sqlite_module, "PAUSE_S", 3_000)
    path = tmp_path / "node.db"
    async with open_disk(path, create=True, limits=TINY) as disk:
        for number in range(300):
            disk.stage(Space.STATE, number.to_bytes(2), b"")
            await disk.commit()
            if number == TINY.rows + 5:
                assert counted(path, "runs") == 0
            assert len(disk._rows.recent[Space.STATE]) <= 4 * TINY.rows


def test_a_commit_in_the_last_moment_of_a_pause_is_written(tmp_path, monkeypatch):
    """On uvloop, whose timer for under a millisecond is another kind of object."""
    uvloop = pytest.importorskip("uvloop")
    monkeypatch.setattr(pace, "SLOW_S", -1)
    monkeypatch.setattr(sqlite_module, "PAUSE_S", 0.0001)
    monkeypatch.setattr(sqlite_module, "time", SimpleNamespace(monotonic=lambda: 0.0))

    async def commits():
        async with open_disk(tmp_path / "node.db", create=True, limits=TINY) as disk:
            for number in range(TINY.rows + 3):
                disk.stage(Space.STATE, number.to_bytes(2), b"")
                assert await disk.commit() == 1

    uvloop.run(commits())


async def test_on_a_slow_disk_checkpoints_are_small_and_rarer_after_tiny_commits(
    tmp_path, monkeypatch
):
    monkeypatch.setattr(pace, "SLOW_S", -1)
    async with open_disk(tmp_path / "node.db", create=True) as disk:
        pages = []
        for size in [1] * pace.SAMPLES_MIN + [1, sqlite_module.TINY_BYTES + 1, 1]:
            disk.stage(Space.STATE, b"key", bytes(size))
            await disk.commit()
            pages += disk._raw.execute("PRAGMA wal_autocheckpoint").fetchone()
        assert (pages[0], *pages[-3:]) == (1_000, 64, 24, 64)


@pytest.mark.parametrize("is_slow", [True, False])
async def test_a_slow_disk_checkpoints_when_it_rests(tmp_path, monkeypatch, is_slow):
    """The database's file itself is written only by a checkpoint."""
    monkeypatch.setattr(pace, "SLOW_S", -1 if is_slow else 3_000)
    monkeypatch.setattr(sqlite_module, "REST_S", 0)
    async with open_disk(path := tmp_path / "node.db", create=True) as disk:
        written = []
        for number in range(pace.SAMPLES_MIN - 1 + 2 * sqlite_module.REST_COMMITS):
            before = path.read_bytes()
            disk.stage(Space.STATE, number.to_bytes(2), b"")
            await disk.commit()
            await asyncio.sleep(0.002)
            await disk.commit()  # nothing is staged: it only waits for its turn
            written += [number] * (path.read_bytes() != before)
        assert written == ([8, 14] if is_slow else [])


async def test_a_pause_within_a_click_is_no_rest(tmp_path, monkeypatch):
    """The checkpoint comes after the click, without a further commit."""
    monkeypatch.setattr(pace, "SLOW_S", -1)
    monkeypatch.setattr(sqlite_module, "REST_S", 0.001)
    async with open_disk(path := tmp_path / "node.db", create=True) as disk:
        disk.is_awaited, before = lambda: True, path.read_bytes()
        for number in range(pace.SAMPLES_MIN + sqlite_module.REST_COMMITS):
            disk.stage(Space.STATE, number.to_bytes(2), b"")
            await disk.commit()
            await asyncio.sleep(0.003)
        assert path.read_bytes() == before
        disk.is_awaited = lambda: False
        await until(lambda: path.read_bytes() != before, "the checkpoint")


@pytest.mark.parametrize(
    ("state", "value"), [("low", True), ("_closing", True), ("_broken", StorageError("gone"))]
)
async def test_no_sorting_begins_on_a_disk_that_is_low_closing_or_broken(
    tmp_path, monkeypatch, state, value
):
    """The same rows are sorted as soon as the disk is well."""
    monkeypatch.setattr(sqlite_module, "QUIET_S", 3_000)
    async with open_disk(tmp_path / "node.db", create=True, limits=TINY) as disk:
        disk.stage(Space.STATE, b"key", b"row")
        await disk.commit()
        monkeypatch.setattr(sqlite_module, "QUIET_S", 0)
        with monkeypatch.context() as patch:
            patch.setattr(disk, state, value)
            disk._sort_when_due()
            assert not disk._sorting
        disk._sort_when_due()
        assert disk._sorting


@pytest.mark.parametrize(
    ("times", "size", "quick", "slow"),
    [
        ([0.0003] * 3, 900, False, False),
        ([0.0003] * 15 + [0.006], 900, True, False),
        ([0.0003] * 15 + [0.2], 900, False, False),
        ([0.002] * 16, 900, True, False),
        ([0.0035] * 16, 900, False, False),
        ([0.012] * 4, 900, False, True),
        ([0.012] * 16, 500_000, False, False),
        ([0.26] * 16, 500_000, False, True),
    ],
)
def test_what_a_quick_and_a_slow_disk_is(times, size, quick, slow, monkeypatch):
    """One hiccup sends commits back to the thread; a large commit may take its time."""
    monkeypatch.undo()
    judged = pace.Pace()
    for seconds in times:
        judged.note(seconds, size)
    assert (judged.is_quick, judged.is_slow) == (quick, slow)


@pytest.mark.parametrize(
    ("times", "size", "is_brief"),
    [
        ([0.0025] * 4 + [0.02] * 12, 200_000, True),
        ([0.0025] * 3 + [0.02] * 13, 200_000, False),
        ([0.0025] * 15, 200_000, False),
        ([0.0025] * 15 + [0.2], 200_000, False),
        ([0.0055] * 16, 200_000, False),
        ([0.0005] * 4 + [0.02] * 12, 1_000, False),
    ],
)
def test_under_load_a_quick_disk_takes_large_commits_on_the_loop(
    times, size, is_brief, monkeypatch
):
    monkeypatch.undo()
    judged = pace.Pace()
    for seconds in times:
        judged.note(seconds, size)
    assert [judged.is_brief(each) for each in (1, 1_000_000, 1_100_000)] == [
        is_brief,
        is_brief,
        False,
    ]
    assert [judged.is_brief(200_000, rows) for rows in (128, 129)] == [is_brief, False]


def test_a_merge_that_was_cut_off_goes_on():
    """Folds 1 to 3 become run 3 of level 1, also if only one of them is left."""
    assert runs.merge_due([16, 32]) is None
    assert runs.merge_due([16, 32, 48]) == (49, [16, 32, 48])
    assert runs.merge_due([32, 49, 64]) == (49, [32])
    assert runs.merge_due([49, 97, 145]) == (146, [49, 97, 145])


def test_the_filter_knows_every_key_and_few_others():
    """When it is full, fewer than one new key in twenty is taken for an old one."""
    dice, keys = Random(3), KeyFilter(8_000)
    added = [dice.randbytes(32) for _ in range(8_000)]
    for key in added:
        keys.add(key)
    assert all(map(keys.may_hold, added))
    assert sum(keys.may_hold(dice.randbytes(32)) for _ in range(4_000)) < 200


async def test_long_rows_of_a_state_stand_in_bulk_and_are_read_among_the_others(tmp_path):
    dice, model, path = Random(1), {}, tmp_path / "node.db"
    kinds = (b"\x00k", LONG_ROWS, b"\x00m", b"x/")
    keys = [bytes([n] * 32) + kind + bytes([m]) for n in (1, 2) for kind in kinds for m in range(9)]
    async with open_disk(path, create=True, limits=TINY) as disk:
        for _ in range(80):
            for key in dice.sample(keys, dice.randint(1, 8)):
                model[key] = None if dice.random() < 0.25 else dice.randbytes(dice.randrange(40))
                disk.stage(Space.STATE, key, model[key])
            await disk.commit()
            await rested(disk)
            start, end = sorted(key[: dice.choice((1, 33, 34, 35))] for key in dice.sample(keys, 2))
            rows = sorted(row for row in model.items() if row[1] is not None)
            within = [row for row in rows if start <= row[0] < end]
            assert disk.scan(Space.STATE, start, end, limit=99) == within
            some = keys[(at := dice.randrange(60)) : at + 12]
            expected = [model.get(key) for key in some]
            assert [disk.get(Space.STATE, key) for key in some] == expected
            assert disk.get_all(Space.STATE, some) == expected
    assert counted(path, "bulk") == sum(key[32:34] == LONG_ROWS for key, _ in rows) > 0
