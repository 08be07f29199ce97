"""Laptops that are too old to connect are named, and lose nothing by an update in place."""

import asyncio
import json
import subprocess
import sys
from pathlib import Path

import pytest

from p2pmed import Config, open_node
from p2pmed.app.verify import audit_home
from p2pmed.kinds.editions import OLDEST_EDITION, release_of
from p2pmed.kinds.registry import Registry
from p2pmed.medical import ClinicVisit, kinds
from p2pmed.testing.homes import PASSPHRASE, until
from p2pmed.transport.channel import NOT_ACCEPTED
from tests.released.processes import PROGRAMS, county_of
from tests.released.test_any_order import Region

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]


async def test_they_are_named_go_on_working_and_lose_nothing_by_an_update(environment, tmp_path):
    newest_too_old = release_of(OLDEST_EDITION - 1)
    old, new = environment(newest_too_old), environment()
    villages = {"east": "shan/mu", "west": "shan/mu", "north": "shan/tam"}
    (drive := tmp_path / "drive").mkdir()
    async with county_of(old, tmp_path, **villages) as laptops:
        region, (county, east, west, _) = Region(laptops, drive), laptops
        await region.begin(old)
        for name in ("county", "east"):
            await region.start(name, new)
        for each in (county, east):
            await each.wait_for(True, "has", "peer_too_old")
            told = (await each.do("findings"))["peer_too_old"]
            assert "west" in told
            assert "update it, and keep its home" in told
        assert "shan/tam" in (await county.do("findings"))["villages_too_old"]
        for name in region.written:
            await region.save(name)
        await region.carry_until("north", [], "unconfirmed", *region.written["north"])
        assert NOT_ACCEPTED not in await west.do("dials")
        assert "refused_by_peers" not in await west.do("findings")

        for name in ("west", "north"):
            await region.start(name, new)
        await region.check()
        for name, each in region.laptops.items():
            ledger, seats, _ = await each.do("mesh")
            await region.carry_until(name, [ledger, seats, Registry(kinds()).edition], "mesh")
        for name in ("county", "east"):
            await region.carry_until(name, {}, "findings", "peer_too_old", "villages_too_old")
    for laptop in laptops:
        assert not audit_home(laptop.words[0]).found


async def test_care_goes_on_while_a_mesh_of_the_first_release_waits(environment, tmp_path):
    command = sys.executable, "-P", PROGRAMS / "apart.py", tmp_path
    printed = await asyncio.to_thread(subprocess.check_output, command, env=environment("0.1.0"))
    unsent = {home: [*map(bytes.fromhex, each)] for home, each in json.loads(printed).items()}
    (first, (patient, ours)), (last, (_, theirs)) = unsent.items()
    how = {"passphrase": PASSPHRASE, "config": Config(host="127.0.0.1", port=0, discovery=False)}
    async with open_node(first, **how) as east:
        assert east.mesh.status().edition == 4
        visit = ClinicVisit(note="Cough", takes=("Warfarin 5 mg",))
        saved = await east.visits.save(patient, visit)
        assert len((await east.charts.show(patient)).medicines.lines) == 1
        async with open_node(last, **how) as west:
            west.dial(f"127.0.0.1:{east.port}")
            newest, written = Registry(kinds()).edition, (ours, theirs, saved.receipt.id)
            for node in (east, west):
                await until(lambda e=node: e.mesh.status().edition == newest, "the newest rules")
                await until(lambda e=node: all(map(e.find, written)), "the unsent entries")
                for each in written:
                    await node.receipt(each).final(timeout=60)
                assert len(node.patients.known()) == 3
    for home in unsent:
        assert not audit_home(Path(home)).found
