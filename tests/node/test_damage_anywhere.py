"""A lone clinic without a backup, beside its county: each page and each sort of row is spoilt."""

from __future__ import annotations

import asyncio
import os
from functools import partial

import pytest

from p2pmed.app.verify import audit_home
from p2pmed.node.home.config import Config
from p2pmed.node.node import open_node
from p2pmed.storage.rescue import rescue
from p2pmed.storage.schema import PAGE_BYTES
from p2pmed.storage.sqlite import open_disk
from p2pmed.testing.homes import PASSPHRASE, local_network, until
from p2pmed.world import Space
from tests.node.test_damage import damage, register, rows, spoil
from tests.storage.test_journal import END, TINY, cut_off


def zero(home, page):
    with (home / "node.db").open("r+b") as file:
        file.seek(page * PAGE_BYTES)
        file.write(bytes(PAGE_BYTES))


def damages(home):
    size = (home / "node.db").stat().st_size
    yield partial(os.truncate, home / "node.db", size * 2 // 3)
    yield from (partial(zero, home, page) for page in range(size // PAGE_BYTES))
    for space in Space:
        count = len(rows(home, space))
        for at in range(count if space in (Space.META, Space.LOCAL, Space.LEDGER) else bool(count)):
            yield from (partial(spoil, home, space, column, at) for column in ("value", "both"))


@pytest.mark.timeout(1_800)
@pytest.mark.parametrize("step", [23, pytest.param(1, marks=pytest.mark.slow)])
async def test_every_record_is_back_and_the_county_anchors_new_work(step, monkeypatch):
    monkeypatch.setattr("p2pmed.replica.membership.restart.LISTEN_MS", 0)
    monkeypatch.setattr("p2pmed.replica.membership.restart.LOOK_MS", 50)
    async with local_network() as network:
        homes = network.home("clinic"), network.home("county", place="county")
        await live(*homes, first=True)
        whole = {each / "node.db": (each / "node.db").read_bytes() for each in homes}
        for spoils in list(damages(homes[0]))[::step]:
            for file, content in whole.items():
                file.write_bytes(content)
            print(spoils)
            spoils()
            await live(*homes)
            assert not (await asyncio.to_thread(audit_home, homes[0])).found


async def live(home, county_home, *, first=False):
    config = Config(host="127.0.0.1", port=0, discovery=False)
    async with (
        open_node(county_home, passphrase=PASSPHRASE, config=config) as county,
        open_node(home, passphrase=PASSPHRASE, config=config) as node,
    ):
        for each in (county, node) if first else ():
            await each.found_mesh()
        for _ in range(5 * first):
            await register(node)
        node.dial(f"127.0.0.1:{county.port}")
        await until(lambda: not node.status()["muted"], "its voice", seconds=60)
        await until(lambda: {*damage(node.status()["findings"])} <= {"rows_dropped"}, "the repair")
        await until(lambda: len(node.patients.known()) == 5, "all patients")
        for patient in node.patients.known():
            assert b"Hla" in await node.people.details(patient)
        await node.drugs.commission("09506000134352", "L1", "2090-03-31", [f"A{first}"])
        head = node.receipt(node.desk.logs.author_log(node.desk.own_log).head)
        await until(lambda: head.level == "anchored", "the county", seconds=60)


async def test_a_rescue_of_a_whole_file_keeps_every_row(tmp_path):
    """Long rows, runs, and a journal with deletions, as a power cut leaves them."""
    spaces = (Space.ENTRY, Space.LOCAL)
    async with open_disk(tmp_path / "node.db", create=True, limits=TINY) as disk:
        for step in range(150):
            disk.stage(Space.ENTRY, step.to_bytes(2), os.urandom(61 * step))
            disk.stage(Space.LOCAL, bytes([step % 43]), os.urandom(59 * step) if step % 5 else None)
            await disk.commit()
        whole = [disk.scan(space, b"", END, limit=999) for space in spaces]
        async with disk._lock:
            left = cut_off(tmp_path / "node.db", tmp_path / "left.db")
    async with open_disk(rescue(left), create=False) as disk:
        assert [disk.scan(space, b"", END, limit=999) for space in spaces] == whole
