"""An admission between real processes: during an update from 0.7.0, and with kills."""

import asyncio
import json
import subprocess
import sys
from contextlib import AsyncExitStack, asynccontextmanager
from itertools import permutations

import pytest

from p2pmed.testing import PASSPHRASE
from tests.released.processes import Member

pytestmark = [pytest.mark.slow, pytest.mark.timeout(1800)]

PATIENTS = 5_000
ORDERS = list(
    zip(
        permutations(("clinic", "neighbour", "county")),
        ("shan/mu", "shan/tam", "shan/tam", "shan/mu", "shan/mu", "shan/tam"),
        strict=True,
    )
)
"""Each with the neighbour's village: the clinic's own, or another."""
NOTES = "Mistyped", "Still wrong", "Corrected"


class Laptop(Member):
    program = "laptop.py"
    patience_s = 600

    async def do(self, *step):
        return await self.ask(json.dumps(step))

    async def wait_for(self, expected, *step):
        answer = None
        for _ in range(150):
            if (answer := await self.do(*step)) == expected:
                break
            await asyncio.sleep(2)
        assert answer == expected

    async def kill(self):
        self.process.kill()
        await self.process.wait()


@asynccontextmanager
async def county_of(environment, folder, **villages):
    """The county's laptop, and one of each name in its village; none is started."""
    roles = {"shan": "county"} | dict.fromkeys(villages.values(), "clinic")
    home = str(folder / "shan")
    code = f"""import p2pmed
for place, role in {roles}.items():
    print(p2pmed.invite({home!r}, role=role, place=place, passphrase={PASSPHRASE!r}))"""
    command = sys.executable, "-P", "-c", code
    printed = await asyncio.to_thread(subprocess.check_output, command, env=environment, text=True)
    texts = dict(zip(roles, printed.split(), strict=True))
    every = [Laptop(folder / "shan", "")]
    every += [Laptop(folder / name, texts[place]) for name, place in villages.items()]
    async with AsyncExitStack() as stack:
        for each in every:
            stack.push_async_callback(each.stop)
        yield every


async def wait_for_refusal(host, newcomer, awaited):
    """The step is refused all the time, and comes to name who is ``awaited``."""
    for _ in range(60):
        asked = await newcomer.do("ask", "east")
        refusal = await host.do("admit") if asked is True else asked
        assert refusal["code"] == "older-rules"
        if awaited in refusal["says"]:
            break
        await asyncio.sleep(2)
    assert awaited in refusal["says"]


async def admit_and_correct(host, newcomer, visit):
    await newcomer.wait_for(True, "ask", "east")
    await host.wait_for(True, "admit")
    await newcomer.wait_for(True, "finds", 0)
    for note in NOTES[1:]:
        await newcomer.wait_for(True, "amend", visit, note)


@pytest.mark.parametrize(("order", "village"), ORDERS, ids=["-".join(each) for each, _ in ORDERS])
async def test_a_clinic_its_neighbour_and_its_county_update_in_any_order(
    environment, tmp_path, order, village
):
    old = environment("0.7.0")
    async with county_of(old, tmp_path, east="shan/mu", west="shan/mu", north=village) as every:
        county, east, west, north = every
        groups = {"clinic": (east, west), "neighbour": (north,), "county": (county,)}
        for each in every:
            await each.start(old, every)
        patient = await east.do("register", 0, 1)
        await east.wait_for(True, "grant", patient, f"{village}/north")
        visit = await east.do("save", patient, NOTES[0])
        for step, name in enumerate(order, 1):
            await east.do("save", patient, f"Before update {step}")
            await north.wait_for(
                [f"Before update {step}"], "reads", patient, f"Before update {step}"
            )
            for each in groups[name]:
                await each.start(environment(), every)
            if "clinic" in order[:step] and (outdated := order[step:]):
                # The county hears of another village's update, and tells it only after its own.
                is_north = "neighbour" in outdated and (
                    village == "shan/mu" or "county" not in outdated
                )
                await wait_for_refusal(east, west, "north" if is_north else ": shan")
        await admit_and_correct(east, west, visit)
        for each in (east, north):
            await each.wait_for(["Corrected"], "reads", patient, *NOTES)


async def test_a_village_that_began_on_0_7_later_has_the_corrections_once_updated(
    environment, tmp_path
):
    old, new = environment("0.7.0"), environment()
    async with county_of(old, tmp_path, east="shan/mu", west="shan/mu", north="shan/tam") as every:
        county, east, west, north = every
        await county.start(old, every)
        for each in (county, east, west):
            await each.start(new, every)
        patient = await east.do("register", 0, 1)
        await admit_and_correct(east, west, await east.do("save", patient, NOTES[0]))
        await north.start(old, every)
        await east.wait_for(True, "grant", patient, "shan/tam/north")
        await north.wait_for(["Corrected"], "reads", patient, *NOTES)  # by its county's answer
        await north.wait_for(True, "refused", patient)
        await north.start(new, every)
        await north.wait_for(False, "refused", patient)
        await north.wait_for(["Corrected"], "reads", patient, *NOTES)


async def test_a_large_clinic_admits_a_laptop_although_both_are_killed(environment, tmp_path):
    async with county_of(environment(), tmp_path, east="shan/mu", west="shan/mu") as (_, *both):
        east, west = both
        await east.start(environment(), both)
        await east.do("register", 0, PATIENTS)
        await east.wait_for(True, "finds", 0, PATIENTS - 1)
        await west.start(environment(), both)
        await west.wait_for(True, "ask", "east")
        assert await east.do("admit") is True
        left = PATIENTS
        for each in both:
            while not 0 < (count := await west.do("to_come")) < left:
                await asyncio.sleep(1)
            await each.kill()
            left = count
            await each.start(environment(), both)
        await west.wait_for(0, "to_come")
        await west.wait_for(True, "finds", *range(0, PATIENTS, 250), PATIENTS - 1)
        assert [await each.do("readable") for each in both] == [PATIENTS, PATIENTS]
