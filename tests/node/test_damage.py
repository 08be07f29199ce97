"""Damage anywhere in a lone clinic's database: corrected, made again, or taken from a backup."""

from __future__ import annotations

import asyncio
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from p2pmed.app.admin.stopped_status import status_at_rest
from p2pmed.app.backup import rotation
from p2pmed.app.backup.daily_backup import Drive
from p2pmed.app.backup.salvage import salvage
from p2pmed.app.verify import audit_home
from p2pmed.medical import Demographics, PatientName
from p2pmed.medical.record.erasure_rules import ShredReason
from p2pmed.node.home.config import Config
from p2pmed.node.node import open_node
from p2pmed.storage.row_repair import repair_rows
from p2pmed.storage.schema import table_of
from p2pmed.testing.homes import PASSPHRASE, local_network, until
from p2pmed.world import Space
from tests.medical.patient.erasure.test_erasure import answered, two

CONFIG = Config(host="127.0.0.1", port=0, discovery=False)


@pytest.fixture
async def home(monkeypatch):
    """A lone clinic with its own ledger and five patients."""
    monkeypatch.setattr("p2pmed.app.backup.daily_backup.refuse_as_drive", lambda *_: None)
    monkeypatch.setattr("p2pmed.replica.membership.restart.LISTEN_MS", 0)
    async with local_network() as network:
        made = network.home("clinic")
        async with open_node(made, passphrase=PASSPHRASE, config=CONFIG) as node:
            await node.found_mesh()
            for _ in range(5):
                await register(node)
        yield made


async def register(node):
    name = PatientName(family="Hla")
    person = Demographics(patient=node.patients.new_pseudonym(), names=(name,))
    _, receipt = await node.patients.register(person)
    assert (await receipt.final(timeout=60)).verdict.applied


def opened(home: Path):
    return closing(sqlite3.connect(home / "node.db", isolation_level=None))


def rows(home: Path, *spaces: Space):
    with opened(home) as db:
        found = db.execute("SELECT * FROM settled UNION ALL SELECT * FROM bulk").fetchall()
    return sorted(row for row in found if not spaces or row[0] in spaces)


def spoil(home: Path, space: Space, column: str, at: int = -1) -> None:
    """Garble a row's key or value beyond correction; ``both`` defeats the search for its key."""
    _, key, value, _ = rows(home, space)[at]
    changed = {"key": bytes(b ^ 0x55 for b in key), "value": bytes(b ^ 3 for b in value) + b"?"}
    columns = list(changed) if column == "both" else [column]
    with opened(home) as db:
        db.execute(
            f"UPDATE {table_of(space)} SET {', '.join(f'{each} = ?' for each in columns)}"
            " WHERE space = ? AND key = ?",
            (*map(changed.get, columns), int(space), key),
        )


def damage(findings) -> list[str]:
    return [each["code"] for each in findings if each["check"] == "damage"]


@pytest.mark.promise("threats.md", "flipped bits, damaged files")
def test_a_flipped_bit_in_any_key_of_the_file_is_corrected(home: Path, tmp_path: Path) -> None:
    """In the bytes themselves, so also in an index alone, and with rows out of order."""
    whole, content, tried = rows(home), (home / "node.db").read_bytes(), 0
    values = b"".join(row[2] for row in whole)
    for key in (row[1] for row in whole[::2] if row[1] not in values and any(row[1])):
        for at in (content.find(key), content.rfind(key)):
            copy = bytearray(content)
            copy[at + tried % len(key)] ^= 1 << tried % 8
            (tmp_path / "node.db").write_bytes(copy)
            with opened(tmp_path) as db:
                assert repair_rows(db) == 0
                assert db.execute("PRAGMA integrity_check").fetchall() == [("ok",)]
            assert rows(tmp_path) == whole
            tried += 1
    assert tried > 20


def test_spaces_first_bytes_and_counted_keys_are_corrected(home: Path) -> None:
    """The checksum alone cannot tell a space from a key's first byte."""
    whole = rows(home)
    with opened(home) as db:
        for space, other in ((Space.SUBJECT, 12), (Space.STATE, 7), (Space.BLOCK, 99)):
            db.execute(
                f"UPDATE {table_of(space)} SET space = ? WHERE space = ? AND key = ?",
                (other, int(space), rows(home, space)[-1][1]),
            )
        key = rows(home, Space.ENTRY_ID)[0][1]
        db.execute("UPDATE settled SET key = ? WHERE key = ?", (bytes([key[0] ^ 2]) + key[1:], key))
    spoil(home, Space.ENTRY, "key", 3)
    assert damage(status_at_rest(home)["findings"]) == ["damaged_rows"]
    with opened(home) as db:
        assert repair_rows(db) == 0
    assert rows(home) == whole


@pytest.mark.parametrize("column", ["key", "value"])
async def test_logs_and_their_indexes_are_made_again(home: Path, column: str) -> None:
    spaces = (Space.LANE, Space.ENTRY_ID, Space.SUBJECT)
    whole = rows(home, *spaces)
    for space in spaces:
        spoil(home, space, column)
    async with open_node(home, passphrase=PASSPHRASE, network=False) as node:
        assert not damage(node.status()["findings"])
    assert rows(home, *spaces) == whole


async def test_a_lone_seat_makes_its_state_again(home: Path) -> None:
    """Twice: the second time its ledger is a restart, whose first state is in no block."""
    for column in ("key", "value"):
        async with open_node(home, passphrase=PASSPHRASE, network=False) as node:
            ledger, state = node.ledger, list(node.final_state().scan(b"p"))
        assert state
        mine = [at for at, row in enumerate(rows(home, Space.STATE)) if row[1].startswith(ledger)]
        spoil(home, Space.STATE, column, mine[len(mine) // 2])
        async with open_node(home, passphrase=PASSPHRASE, config=CONFIG) as node:
            await until(lambda: not node.status()["muted"], "its voice", seconds=60)
            await register(node)
            assert set(state) < set(node.final_state().scan(b"p"))
            assert not damage(node.status()["findings"])
    assert not (await asyncio.to_thread(audit_home, home)).found


async def test_damaged_entries_come_back_from_a_backup(home: Path, tmp_path: Path) -> None:
    """The log's first, two neighbours, and one without a row. Work goes on meanwhile."""
    whole = rows(home, Space.ENTRY)
    rotation.add(drive := Drive(home, tmp_path))
    for at, column in ((0, "value"), (2, "value"), (3, "value"), (-1, "both")):
        spoil(home, Space.ENTRY, column, at)
    async with open_node(home, passphrase=PASSPHRASE, config=CONFIG) as node:
        [found] = [each for each in node.findings.now() if each.check == "damage"]
        assert (found.code, found.says[-3:]) == ("damaged_entries", ": 4")
        await register(node)
        assert (await asyncio.to_thread(rotation.add, drive)).damaged
        await salvage(node, drive, drive.backups())
        assert not damage(node.status()["findings"])
    assert rows(home, Space.ENTRY)[: len(whole)] == whole


async def test_blocks_the_founding_and_settings_come_back_from_a_backup(home, tmp_path) -> None:
    async with open_node(home, passphrase=PASSPHRASE, network=False) as node:
        node.desk.disk.stage(Space.LOCAL, b"~setting", b"only here")
        await node.desk.flush()
    whole = rows(home, Space.BLOCK, Space.LEDGER)
    rotation.add(drive := Drive(home, tmp_path))
    for space, at in ((Space.BLOCK, 0), (Space.LOCAL, -1), (Space.LEDGER, 0)):
        spoil(home, space, "value", at)
        async with open_node(home, passphrase=PASSPHRASE, config=CONFIG) as node:
            code = "rows_dropped" if space is Space.LOCAL else "damaged_entries"
            assert damage(node.status()["findings"]) == [code]
            made = await asyncio.to_thread(rotation.add, drive)
            assert made.damaged == (space is not Space.LOCAL)
            await salvage(node, drive, drive.backups())
            await register(node)
            assert not damage(node.status()["findings"])
            assert node.desk.disk.get(Space.LOCAL, b"~setting") == b"only here"
            await asyncio.to_thread(rotation.add, drive)
    assert set(whole) <= set(rows(home, Space.BLOCK, Space.LEDGER))


async def test_no_repair_brings_an_erased_key_back(home, tmp_path) -> None:
    """Not even if the row that remembers the erasure is damaged with the entry."""
    rotation.add(drive := Drive(home, tmp_path))
    async with open_node(home, passphrase=PASSPHRASE, config=CONFIG) as node:
        patient = node.patients.known()[0]
        entry = next(each for each in node.patients._entries(patient) if each.loose)
        await node.erasure.shred(patient, reason=ShredReason.UNLAWFUL, staff=two(node))
        await answered(node, patient)
    spoil(home, Space.ENTRY, "value", entry.seq)
    spoil(home, Space.LOCAL, "value", [e[1][:5] for e in rows(home, Space.LOCAL)].index(b"shred"))
    async with open_node(home, passphrase=PASSPHRASE, config=CONFIG) as node:
        await salvage(node, drive, drive.backups())
        assert node.find(entry.id).is_blank


async def test_a_ledger_goes_on_below_a_block_that_no_backup_has(home, tmp_path) -> None:
    """Else a county could never execute what came after it."""
    rotation.add(drive := Drive(home, tmp_path))
    async with open_node(home, passphrase=PASSPHRASE, config=CONFIG) as node:
        ledger, height = node.ledger, node.status()["height"]
        for _ in range(3):
            await register(node)
    spoil(home, Space.BLOCK, "value", height)
    async with open_node(home, passphrase=PASSPHRASE, config=CONFIG) as node:
        await salvage(node, drive, drive.backups())
        assert damage(node.status()["findings"]) == ["damaged_rows"]
    async with open_node(home, passphrase=PASSPHRASE, config=CONFIG) as node:
        await register(node)
        assert node.mesh.status()["restarted_from"] == {ledger.hex(): height}
        assert len(node.patients.known()) == 9
        assert not damage(node.status()["findings"])


async def test_a_running_node_finds_what_its_opening_did_not_check(home, monkeypatch) -> None:
    """A large database is read bit by bit; the next start then repairs it."""
    monkeypatch.setattr("p2pmed.storage.home.ALWAYS_BYTES_MAX", 0)
    monkeypatch.setattr("p2pmed.replica.maintenance.scrubber.FIRST_MS", 1)
    spoil(home, Space.SUBJECT, "key")
    spoil(home, Space.ENTRY, "both", 2)
    async with open_node(home, passphrase=PASSPHRASE, config=CONFIG) as node:
        await until(lambda: len(damage(node.status()["findings"])) == 2, "both", seconds=60)
    async with open_node(home, passphrase=PASSPHRASE, network=False) as node:
        assert damage(node.status()["findings"]) == ["damaged_entries"]


async def test_a_damaged_entry_that_is_not_ordered_yet_comes_from_a_peer() -> None:
    """Its log is ordered up to it, and the rest when it is back."""
    async with local_network("clinic") as network:
        [other], home = network.nodes, network.home("clinic")
        config = Config(
            host="127.0.0.1", port=0, discovery=False, peers=(f"127.0.0.1:{other.port}",)
        )
        async with open_node(home, passphrase=PASSPHRASE, config=config) as node:
            await until(lambda: node.neighbours.now(), "connected")
            receipts = []
            for _ in range(3):
                person = Demographics(
                    patient=node.patients.new_pseudonym(), names=(PatientName(family="Hla"),)
                )
                receipts.append((await node.patients.register(person))[1])
            await receipts[-1].replicated(1, timeout=60)
        hurt = receipts[1].entry
        spoil(
            home, Space.ENTRY, "value", [row[2] for row in rows(home, Space.ENTRY)].index(hurt.raw)
        )
        other.inner.shell.set_online(False)
        async with open_node(home, passphrase=PASSPHRASE, config=config) as node:
            await node.found_mesh()
            await node.receipt(receipts[0].id).final(timeout=60)
            assert node.final_height(receipts[2].entry) is None
            other.inner.shell.set_online(True)
            other.dial(f"127.0.0.1:{node.port}")
            assert (await node.receipt(receipts[2].id).final(timeout=60)).verdict.applied
            assert node.final_height(hurt)
