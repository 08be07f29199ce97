"""A process is killed while it loads a file; loading the file again doubles nothing."""

from __future__ import annotations

import asyncio
import subprocess
import sys
from datetime import UTC, datetime, timedelta

import pytest

from p2pmed.node.home.setup import init_home, self_enrol
from p2pmed.node.node import open_node

PASSPHRASE = "for these tests only"
LOADING = """
import asyncio, os, sys
from pathlib import Path
import p2pmed

async def main(home, passphrase, kind, file, entries):
    async with p2pmed.open_node(home, passphrase=passphrase, network=False) as node:
        async def kill():
            while node.tables.loads().loads[0].state != "interrupted":
                await asyncio.sleep(0)
            enough = node.status()["entries"] + int(entries)
            while node.status()["entries"] < enough:
                await asyncio.sleep(0)
            os.kill(os.getpid(), 9)  # SIGKILL; Windows ends it with this status

        killing = asyncio.create_task(kill())
        given, patient = ("currency=KES",) * (kind == "statement"), node.patients.known()[0]
        await node.tables.load(kind, Path(file).read_text(), patient=patient, given=given)

asyncio.run(main(*sys.argv[1:]))
"""


def file_of(kind, lines):
    moments = (datetime.now(UTC) - timedelta(days=2, minutes=5 * at) for at in range(lines))
    if kind == "meter":
        return "date,pulse\n" + "".join(f"{each:%Y-%m-%d %H:%M},70\n" for each in moments)
    if kind == "statement":
        return "Date,Text,Debit\n" + "".join(f"{each:%Y-%m-%d,Tea %H%M},1\n" for each in moments)
    return "name,born\n" + "".join(
        f"{chr(0x4E00 + 97 * at) * 3},{1930 + at}\n" for at in range(lines)
    )


async def count(node, kind):
    if kind == "meter":
        records = node.patients.about(await node.desk.patient("Ana"))
        return sum(each.kind == "record.add" for each in records)
    if kind == "statement":
        return len((await node.payments.books()).open)
    return len(node.patients.known()) - 1


def new_home(authority, home):
    roles = ["clinic", "insurer"]
    init_home(home, name="Mu", roles=roles, place="shan/mu", passphrase=PASSPHRASE, cheap=True)
    self_enrol(authority, PASSPHRASE, home, PASSPHRASE)
    return home


async def test_readings_are_taken_back_after_a_restart_without_reading_each(
    care_authority, tmp_path
):
    """That would audit and commit once for each of a sensor's 26,000 readings."""
    home = new_home(care_authority, tmp_path / "home")
    async with open_node(home, passphrase=PASSPHRASE, network=False) as node:
        await node.roster.add("name,born\nAna,1970\n")
        [ana] = node.patients.known()
        done = await node.tables.load("meter", file_of("meter", 20), patient=ana)
    async with open_node(home, passphrase=PASSPHRASE, network=False) as node:
        assert (await node.tables.undo(done.load)).told == ("Lines undone: 20",)
        assert sum(each.kind.startswith("audit.") for each in node.patients.about(ana)) < 5


@pytest.mark.slow
@pytest.mark.timeout(600)
@pytest.mark.parametrize(
    ("kind", "lines", "entries"),
    [("meter", 900, 300), ("register", 60, 30), ("statement", 3_000, 1)],
)
async def test_a_killed_load_is_finished_by_loading_again(
    care_authority, tmp_path, kind, lines, entries
):
    """It is listed as interrupted until then, and stays one load."""
    home, file = new_home(care_authority, tmp_path / "home"), tmp_path / "file.csv"
    async with open_node(home, passphrase=PASSPHRASE, network=False) as node:
        await node.roster.add("name,born\nAna,1970\n")
        [ana] = node.patients.known()
    file.write_text(text := file_of(kind, lines), "utf-8")
    program = [sys.executable, "-X", "utf8", "-c", LOADING, home, PASSPHRASE, kind, file]
    ended = await asyncio.to_thread(subprocess.run, [*program, str(entries)], check=False)
    assert abs(ended.returncode) == 9
    async with open_node(home, passphrase=PASSPHRASE, network=False) as node:
        half, had = node.tables.loads().loads[0], await count(node, kind)
        assert half.state == "interrupted"
        assert 0 < had < lines or kind == "statement"
        given = ("currency=KES",) * (kind == "statement")
        done = await node.tables.load(kind, text, patient=ana, given=given)
        assert (done.load, done.state, await count(node, kind)) == (half.load, "loaded", lines)
