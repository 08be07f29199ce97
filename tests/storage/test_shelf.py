"""Attachments' files on a real disk: whole or not there, whatever happened before."""

from __future__ import annotations

import errno
import os
import sys
from pathlib import Path
from random import Random
from unittest.mock import Mock

import pytest

from p2pmed.errors import DiskFull
from p2pmed.storage.shelf import Shelf
from p2pmed.testing.files import SimFiles, made_file
from p2pmed.wire.chunks import CHUNK_BYTES, stored_bytes

CONTENT = Random(5).randbytes(5 * CHUNK_BYTES + 4_096)
NAME, WHOLE = made_file(CONTENT)
SIZE = len(CONTENT)
TAIL = WHOLE[SIZE:]


@pytest.fixture
def shelf(tmp_path: Path) -> Shelf:
    return Shelf(tmp_path / "files")


def write_chunks(shelf: Shelf, *indices: int) -> None:
    for index in indices:
        start = index * CHUNK_BYTES
        shelf.write(NAME, start, CONTENT[start : start + CHUNK_BYTES])


def test_a_file_comes_in_pieces_and_has_its_name_at_the_end(shelf: Shelf, tmp_path: Path) -> None:
    """Before ``finish`` nobody is told that it is here."""
    assert shelf.begin(NAME, SIZE) == (b"", tuple(range(6)))
    shelf.write(NAME, SIZE, TAIL)
    write_chunks(shelf, 5, 0, 3)
    assert shelf.held() == {}
    assert shelf.begin(NAME, SIZE) == (TAIL, (1, 2, 4))
    write_chunks(shelf, 1, 2, 4)
    assert shelf.begin(NAME, SIZE) == (TAIL, ())
    shelf.finish(NAME)
    assert shelf.held() == {NAME: SIZE}
    assert (tmp_path / "files" / NAME.hex()).read_bytes() == WHOLE
    if sys.platform != "win32":  # which has access lists: tests/system
        assert (tmp_path / "files").stat().st_mode & 0o777 == 0o700


@pytest.mark.parametrize("seed", range(40))
@pytest.mark.promise("threats.md", "a power cut, or a kill")
def test_what_a_power_cut_leaves_of_a_part_is_worth_what_it_proves(
    shelf: Shelf, tmp_path: Path, seed: int
) -> None:
    """Sectors lost, kept, torn and misplaced: exactly the good chunks are not fetched again."""
    shelf.begin(NAME, SIZE)
    shelf.write(NAME, SIZE, TAIL)
    write_chunks(shelf, *range(6))
    part = tmp_path / "files" / f"{NAME.hex()}.part"
    raw, dice, hurt = bytearray(part.read_bytes()), Random(seed), set()
    for _ in range(dice.randint(0, 8)):
        sector = dice.randrange(0, SIZE // 512) * 512
        raw[sector : sector + 512] = dice.choice((bytes(512), b"\xff" * 512))
        hurt.add(sector // CHUNK_BYTES)
    if dice.randint(0, 3) == 0:
        raw = raw[: dice.randrange(len(raw))]
        hurt = set(range(6))  # the tail went with the end
    part.write_bytes(raw)
    tail, lacking = Shelf(tmp_path / "files").begin(NAME, SIZE)
    assert tail == (b"" if len(raw) < stored_bytes(SIZE) else TAIL)
    assert set(lacking) == hurt


def test_a_made_file_is_named_by_its_bytes_and_half_of_one_is_forgotten(
    shelf: Shelf, tmp_path: Path
) -> None:
    """What was being written when the power went is gone at the next start."""
    incoming = shelf.create(b"r" * 32)
    for start in range(0, SIZE, CHUNK_BYTES):
        incoming.write(CONTENT[start : start + CHUNK_BYTES])
    assert incoming.keep() == NAME
    incoming.close()
    shelf.told([NAME])
    half = shelf.create(b"s" * 32)
    half.write(CONTENT[:CHUNK_BYTES])
    half._file.close()  # as the end of a process does
    assert len(list((tmp_path / "files").iterdir())) == 2
    again = Shelf(tmp_path / "files")
    assert again.held() == {NAME: SIZE}
    assert [path.name for path in (tmp_path / "files").iterdir()] == [NAME.hex()]


def test_a_start_deletes_what_was_made_and_never_told_of(tmp_path: Path) -> None:
    """What was told of stays, and so does a mark that is none of ours."""
    shelf, names = Shelf(tmp_path), []
    for content in (b"told", b"told, but the mark stayed", b"never told"):
        incoming = shelf.create(b"r" * 32)
        incoming.write(content)
        names.append(incoming.keep())
        incoming.close()
    shelf.told(names[:1])
    (tmp_path / "notes.untold").touch()
    shelf.settle(lambda file: file == names[1])
    assert {path.name for path in tmp_path.iterdir()} == {
        "notes.untold",
        *(name.hex() for name in names[:2]),
    }


@pytest.mark.promise("threats.md", "flipped bits, damaged files")
@pytest.mark.promise("attachments.md", "Each minute")
def test_a_flipped_bit_is_found_and_the_rest_is_kept(shelf: Shelf, tmp_path: Path) -> None:
    """Checked a few chunks at a time; a doubted file is a part that lacks one chunk."""
    test_a_file_comes_in_pieces_and_has_its_name_at_the_end(shelf, tmp_path)
    path = tmp_path / "files" / NAME.hex()
    raw = bytearray(path.read_bytes())
    for at in (0, SIZE - 1, len(raw) - 1):  # the first chunk, the last one, the tail
        path.write_bytes(raw[:at] + bytes([raw[at] ^ 1]) + raw[at + 1 :])
        assert not shelf.check(NAME, SIZE, 0, 6)
    raw[2 * CHUNK_BYTES + 7] ^= 4
    path.write_bytes(raw)
    assert shelf.check(NAME, SIZE, 0, 2)
    assert not shelf.check(NAME, SIZE, 2, 2)
    shelf.doubt(NAME)
    assert shelf.held() == {}
    assert shelf.begin(NAME, SIZE) == (TAIL, (2,))


@pytest.mark.promise("threats.md", "a full disk, a failing flush")
def test_a_full_disk_refuses_before_the_first_byte(
    shelf: Shelf, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Room for the whole file is taken when it begins."""

    def full(*asked: object) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    with monkeypatch.context() as patch, pytest.raises(DiskFull):  # noqa: PT012
        patch.setattr(os, "posix_fallocate" if sys.platform == "linux" else "write", full)
        shelf.begin(NAME, SIZE)


def test_the_simulated_files_do_as_the_real_ones(shelf: Shelf) -> None:
    """What simulations prove rests on this."""
    simulated = SimFiles()
    for files in (shelf, simulated):
        assert files.begin(NAME, SIZE) == (b"", tuple(range(6)))
        files.write(NAME, SIZE, TAIL)
        files.write(NAME, 0, CONTENT[:CHUNK_BYTES])
        assert files.begin(NAME, SIZE) == (TAIL, (1, 2, 3, 4, 5))
        files.write(NAME, 0, CONTENT)
        files.finish(NAME)
        assert files.held() == {NAME: SIZE}
        assert files.read(NAME, SIZE - 5, 10) == WHOLE[SIZE - 5 : SIZE + 5]
        assert files.read(b"n" * 32, 0, 10) == b""
        assert files.check(NAME, SIZE, 0, 10)
        files.drop(NAME)
        files.drop(NAME)
        assert files.held() == {}


@pytest.mark.linux("other systems flush by other calls")
@pytest.mark.promise("threats.md", "a power cut, or a kill")
def test_a_fetched_file_is_flushed_and_then_its_folder(
    shelf: Shelf, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Others may delete their copies once this node says that it keeps one."""
    path, flushed = tmp_path / "files" / NAME.hex(), []
    monkeypatch.setattr(
        os, "fsync", lambda at: flushed.append((os.fstat(at).st_ino, path.exists()))
    )
    test_a_file_comes_in_pieces_and_has_its_name_at_the_end(shelf, tmp_path)
    assert flushed[-2:] == [(path.stat().st_ino, False), (path.parent.stat().st_ino, True)]


@pytest.mark.promise("threats.md", "flipped bits, damaged files")
def test_a_file_that_cannot_be_read_is_rotten(
    shelf: Shelf, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    test_a_file_comes_in_pieces_and_has_its_name_at_the_end(shelf, tmp_path)
    monkeypatch.setattr("p2pmed.storage.shelf.read_at", Mock(side_effect=OSError(errno.EIO, "")))
    assert not shelf.check(NAME, SIZE, 0, 2)
