"""A clinic of three laptops that a real 0.8.0 made: the update changes nobody's rights unasked."""

import asyncio
import json
import re
from contextlib import AsyncExitStack, asynccontextmanager

import pytest

from p2pmed.functions.roles import EVERY_ROLE
from p2pmed.medical.record.access.colleague_notes import ENTRIES_AT_ONCE
from tests.released.processes import Member

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]

STAFF = {
    "East": {"Hla": [], "Aye": ["reception"], "Lin": ["nurse"], "Zaw": ["nurse"]},
    "West": {"Mya": [], "Aye": ["pharmacist"], "Lin": ["nurse"], "Kyi": ["reception"]},
    "North": {"Nu": [], "Aye": [], "Zaw": ["prescriber"]},
    "Later": {"Tun": ["prescriber", "administrator"]},
}
"""The first of each laptop has set it up."""
PATIENTS = "Khin", "Soe", "Win"
DIFFERS, REMOVED = (
    r"gave (\w+) different (?:roles|rights)",
    r"(\w+) was removed from the staff before",
)


class Laptop(Member):
    program = "colleague.py"

    async def do(self, *step):
        return await self.ask(json.dumps(step))

    async def questions(self):
        """Whom *Today* names as having different roles, and as removed on another laptop."""
        _, page = await self.do("page", "/today")
        return re.findall(DIFFERS, page), re.findall(REMOVED, page)

    async def answer(self, name, button):
        """Press a button of *Today*'s question about a person, and confirm."""
        forms = re.findall(r"<form.*?</form>", (await self.do("page", "/today"))[1])
        [form] = (each for each in forms if f'value="{name}"' in each and f">{button}<" in each)
        fields = dict(re.findall(r'name="(\w+)" value="(\w+)"', form))
        for more in ({}, {"sure": "1"}) if button == "Remove" else ({},):
            status, page = await self.do("page", "/staff", fields | more)
            assert status == 200, page


class Clinic:
    def __init__(self, folder, stack):
        self._folder, self._stack, self.laptops = folder, stack, {}

    async def set_up(self, environment, name):
        laptop = self.laptops[name] = Laptop(self._folder / name, "")
        self._stack.push_async_callback(laptop.stop)
        await laptop.start(environment, self.laptops.values())
        for person, roles in STAFF[name].items():
            await laptop.do("hire", person, *roles)
        await laptop.do("unlock", next(iter(STAFF[name])))
        await laptop.do("remove", "keeper")
        return laptop

    async def start(self, environment, *names):
        for name in names:
            await self.laptops[name].start(environment, self.laptops.values())
            await self.laptops[name].do("unlock", next(iter(STAFF[name])))
        await self.sync()

    async def sync(self):
        """Wait until the running laptops hold the same entries, and write no more."""
        running = [each for each in self.laptops.values() if each.process.returncode is None]
        before = None
        async with asyncio.timeout(180):
            while (now := [await e.do("ends") for e in running]) != [before] * len(running):
                before = now[0]
                await asyncio.sleep(0.5)

    async def take(self, *steps):
        for name, *step in steps:
            await self.sync()
            await self.laptops[name].do(*step)
        await self.sync()

    async def ask_all(self, *step):
        """Each laptop's answer about each of its accounts."""
        found = {at: await each.do(*step) for at, each in self.laptops.items()}
        return {(at, name): told for at, some in found.items() for name, told in some.items()}

    async def rights(self):
        return await self.ask_all("rights", PATIENTS[0])

    async def check_colleagues(self, *families):
        """Each laptop treats one of these; all then read them, and the patients of 0.8.0."""
        for laptop, family in zip(self.laptops.values(), families, strict=True):
            await laptop.do("treat", family)
        await self.sync()
        every = sorted({*PATIENTS, *families})
        for laptop in self.laptops.values():
            assert await laptop.do("reads", *every) == every


@asynccontextmanager
async def clinic_of_0_8(old, folder):
    """East has admitted West. North got the key by ``patient facility``, and shares no staff."""
    async with AsyncExitStack() as stack:
        clinic = Clinic(folder, stack)
        for name in ("East", "West", "North"):
            await clinic.set_up(old, name)
        await clinic.take(
            ("East", "found"), ("West", "ask"), ("East", "admit", "West"), ("East", "share_key")
        )
        await clinic.check_colleagues(*PATIENTS)
        await clinic.take(
            ("East", "work", ENTRIES_AT_ONCE),
            ("East", "remove", "Zaw"),  # she stays at North
            ("East", "role", "Lin", "reception"),
        )
        yield clinic


async def wait_for_edition_12(clinic):
    async with asyncio.timeout(180):
        for laptop in clinic.laptops.values():
            while not await laptop.do("has_edition_12"):
                await asyncio.sleep(0.5)
    await clinic.sync()


async def test_the_update_keeps_all_rights_until_today_is_answered(environment, tmp_path):
    async with clinic_of_0_8(environment("0.8.0"), tmp_path) as clinic:
        east, _, north = clinic.laptops.values()
        await clinic.take(("East", "role", "Mya", "nurse"))
        before = await clinic.rights()
        assert before["West", "Mya"][0] == ["nurse", "administrator"]  # West has no other
        assert before["East", "Aye"][1:] != before["North", "Aye"][1:]
        for each in clinic.laptops.values():
            await each.stop()
        await clinic.start(environment(), "East", "West", "North")
        await wait_for_edition_12(clinic)
        assert await clinic.rights() == before
        assert await east.questions() == await north.questions() == (["Aye", "Mya"], ["Zaw"])
        await east.answer("Aye", "Reception")
        await east.answer("Zaw", "Doctor")
        await north.answer("Mya", "Nurse · Administrator")
        await clinic.check_colleagues("Phyo", "Kyaw", "Lwin")
        decided = {(at, "Aye"): before["East", "Aye"] for at in clinic.laptops}
        assert await clinic.rights() == before | decided
        assert await east.questions() == await north.questions() == ([], [])


async def test_what_0_8_decided_is_not_decided_again(environment, tmp_path):
    """All update while they are apart; a laptop that is admitted later reads the old notes too."""
    async with clinic_of_0_8(environment("0.8.0"), tmp_path) as clinic:
        east, west, north = clinic.laptops.values()
        for each in (east, north):
            await each.stop()
        await clinic.take(("West", "role", "Kyi", "nurse"))
        await west.stop()
        await clinic.start(environment(), "East", "North", "West")
        await clinic.take(("East", "work", ENTRIES_AT_ONCE), ("East", "role", "Lin", "prescriber"))
        roles = {(at, name): held for at in clinic.laptops for name, held in STAFF[at].items()}
        del roles["East", "Zaw"]
        roles |= {(at, "Lin"): ["prescriber"] for at in ("East", "West")}
        roles["West", "Kyi"] = ["nurse"]
        assert await clinic.ask_all("roles") == roles
        await clinic.set_up(environment(), "Later")
        await clinic.take(("Later", "ask"), ("East", "admit", "Later"))
        assert await clinic.ask_all("roles") == roles | {("Later", "Tun"): STAFF["Later"]["Tun"]}
        assert await east.questions() == (["Aye"], ["Zaw"])


async def test_all_roles_are_the_same_beside_0_9_which_stores_them_as_none(environment, tmp_path):
    async with AsyncExitStack() as stack:
        clinic = Clinic(tmp_path, stack)
        east, west = [await clinic.set_up(environment("0.9.0"), e) for e in ("East", "West")]
        await clinic.take(("East", "found"), ("West", "ask"), ("East", "admit", "West"))
        before, asked = await clinic.ask_all("roles"), await east.questions()
        await clinic.start(environment(), "East")  # each sync waits until nobody writes any more
        assert (await clinic.ask_all("roles"), await east.questions()) == (before, asked)
        await clinic.take(("East", "role", "Lin", *EVERY_ROLE), ("West", "role", "Aye"))
        everything = {(at, name): [] for at in clinic.laptops for name in ("Lin", "Aye")}
        assert await clinic.ask_all("roles") == before | everything
        assert await east.questions() == await west.questions() == ([], [])
