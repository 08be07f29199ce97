"""Files that are written whole or not at all, files that people name, and scratch rows."""

from __future__ import annotations

import gc
import sqlite3
from pathlib import Path

import pytest

from p2pmed.errors import ConfigError, StorageError
from p2pmed.storage import new_file
from p2pmed.storage.named_files import given_path, read_named_file, uploaded
from p2pmed.storage.new_file import NewFile, keep_file, temporary_name, write_new_file
from p2pmed.storage.scratch import Scratch
from p2pmed.world import Space


def test_a_new_file_replaces_nothing_unless_forced(tmp_path):
    path = tmp_path / "bundle"
    write_new_file(path, b"first")
    for target, cause in (
        (path, "there already"),
        (tmp_path, "is a folder"),
        (tmp_path / "none" / "bundle", "no folder"),
    ):
        with pytest.raises(ConfigError, match=cause), NewFile(target):
            pass
    write_new_file(path, b"second", force=True)
    assert (path.read_bytes(), [*tmp_path.iterdir()]) == (b"second", [path])


def test_a_file_that_appeared_meanwhile_stays_and_nothing_half_is_left(tmp_path):
    path = tmp_path / "bundle"
    with NewFile(path) as file:
        file.write(b"ours")
        path.write_bytes(b"theirs")
        with pytest.raises(ConfigError, match="there already"):
            file.keep()
    assert (path.read_bytes(), [*tmp_path.iterdir()]) == (b"theirs", [path])


def test_a_file_is_read_back_from_the_medium_before_it_gets_its_name(tmp_path, monkeypatch):
    """Here the medium, once the cache is dropped, has other bytes."""
    path = tmp_path / "bundle"
    monkeypatch.setattr(new_file, "drop_cache", lambda _: temporary_name(path).write_bytes(b"bad"))
    with pytest.raises(StorageError, match="did not keep"):
        write_new_file(path, b"good")
    assert [*tmp_path.iterdir()] == []


def test_what_another_writer_left_under_the_temporary_name_is_kept(tmp_path):
    temporary_name(path := tmp_path / "backup").write_bytes(b"rows")
    keep_file(path, force=False)
    assert (path.read_bytes(), [*tmp_path.iterdir()]) == (b"rows", [path])


def test_an_upload_is_on_no_disk_reads_only_and_ends_with_its_request():
    with uploaded("list.csv", b"four") as path:
        assert (path.name, path.stat().st_size, Path(path).exists()) == ("list.csv", 4, False)
        assert read_named_file(given_path(str(path)), 4, "list") == b"four"
        with pytest.raises(ConfigError, match="longer than any list"):
            read_named_file(path, 3, "list")
        with pytest.raises(FileNotFoundError):
            path.open("wb")
    assert (path.exists(), type(given_path(str(path)))) == (False, type(Path()))


@pytest.mark.linux("a folder in memory")
def test_an_upload_for_other_code_is_a_real_file_in_memory():
    with uploaded("list.csv", b"four", real=True) as path:
        assert Path(path).read_bytes() == b"four"
    assert not Path(path).exists()


def test_scratch_rows_are_set_replaced_deleted_and_go_with_their_owner():
    scratch = Scratch()
    for key, value in ((b"a", b"1"), (b"b", b"2"), (b"c", b"3"), (b"a", b"4"), (b"b", None)):
        scratch.stage(Space.LOCAL, key, value)
    assert scratch.scan(Space.LOCAL, b"", b"z", limit=9) == [(b"a", b"4"), (b"c", b"3")]
    assert (scratch.get(Space.LOCAL, b"c"), scratch.get(Space.META, b"c")) == (b"3", None)
    connection = scratch._connection
    del scratch
    gc.collect()
    with pytest.raises(sqlite3.ProgrammingError, match="closed"):
        connection.execute("SELECT 1")
