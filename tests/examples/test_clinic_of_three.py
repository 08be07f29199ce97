"""``examples/web/clinic.py`` as three processes from real invitations; one is lost and replaced."""

import asyncio
import os
import re
import shutil
import sys
from contextlib import AsyncExitStack
from pathlib import Path

import aiohttp
import pytest

import p2pmed
from p2pmed.cli import main
from p2pmed.testing import PASSPHRASE, until

PROGRAM = Path(__file__).parents[2] / "examples" / "web" / "clinic.py"
ON_LOOPBACK = """
import functools, runpy, sys, p2pmed
p2pmed.join = functools.partial(p2pmed.join, loopback=True)
sys.argv = sys.argv[1:]
runpy.run_path(sys.argv[0], run_name="__main__")
"""
WAIT_S = 180
NURSES_WORDS = "the nurse has other words"


class Laptop:
    """One running program, and a person who is signed in to it."""

    def __init__(self, process, http):
        self.process, self.http = process, http

    async def call(self, method, path, body=None):
        async with self.http.request(method, path, json=body) as answer:
            assert answer.status == 200, await answer.text()
            return await answer.json()

    async def admission(self):
        return (await self.call("POST", "/admissions"))["text"]

    async def register_high_risk(self, family):
        who = {"family": family, "given": "Mei", "born": "1995-03-12"}
        patient = (await self.call("POST", "/patients", who))["id"]
        await self.call("POST", f"/patients/{patient}/risk", {"level": "high"})

    async def high_risk(self):
        answer = await self.call("GET", "/high-risk")
        return {each["name"].split()[-1] for each in answer["patients"]}

    async def comes_to_list(self, *families):
        """Wait until both the question and the program's own table have these patients."""
        async with asyncio.timeout(WAIT_S):
            while True:
                table = {each["name"].split()[-1] for each in await self.call("GET", "/patients")}
                if table == await self.high_risk() == {*families}:
                    return
                await asyncio.sleep(0.5)

    async def kill(self):
        if self.process.returncode is None:
            self.process.kill()
        await self.process.wait()


async def start(stack, folder, **variables):
    process = await asyncio.create_subprocess_exec(
        *(sys.executable, "-c", ON_LOOPBACK, str(PROGRAM), "--port", "0"),
        env=os.environ | {"FOLDER": folder, **variables},
        stdout=asyncio.subprocess.DEVNULL,
        stderr=asyncio.subprocess.PIPE,
    )
    laptop, said = Laptop(process, None), ""
    stack.push_async_callback(laptop.kill)
    while not (address := re.search(r"running on (http://\S+)", said)):
        line = await asyncio.wait_for(process.stderr.readline(), WAIT_S)
        assert line, said
        said += line.decode()
    laptop.http = await stack.enter_async_context(aiohttp.ClientSession(address[1]))
    name = f"Nurse {folder}"
    adding = ["staff", "add", name, "--role", "nurse", "--role", "administrator", "--given", "off"]
    adding += ["--new-passphrase-file", "nurse.txt", "--home", folder]
    assert await asyncio.to_thread(main, adding) == 0
    signed_in = await laptop.call("POST", "/unlock", {"name": name, "passphrase": NURSES_WORDS})
    laptop.http.headers["Authorization"] = f"Bearer {signed_in['token']}"
    return laptop


@pytest.mark.timeout(600)
async def test_three_laptops_are_one_clinic_and_outlast_the_loss_of_the_first(
    tmp_path, monkeypatch
):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "nurse.txt").write_text(NURSES_WORDS)
    monkeypatch.setenv("P2PMED_CHEAP_KEYSTORE", "1")
    monkeypatch.setenv("P2PMED_PASSPHRASE", PASSPHRASE)
    p2pmed.invite("shan", role="county", place="shan", passphrase=PASSPHRASE)
    invitation = p2pmed.invite("shan", role="clinic", place="shan/mu", passphrase=PASSPHRASE)
    monkeypatch.setenv("INVITATION", invitation)
    async with p2pmed.join("east", invitation, passphrase=PASSPHRASE, loopback=True) as first:
        words = first.recovery_words

    async with AsyncExitStack() as stack:
        east = await start(stack, "east")
        await east.register_high_risk("Wang")
        west = await start(stack, "west", ADMISSION=await east.admission())
        assert await west.high_risk() == {"Wang"}  # without a wait, and with the county off
        await west.register_high_risk("Li")
        north = await start(stack, "north", ADMISSION=await west.admission())
        assert await north.high_risk() == {"Wang", "Li"}

        county = await stack.enter_async_context(
            p2pmed.join("shan", passphrase=PASSPHRASE, loopback=True)
        )

        def devices_at(place):
            return {e.name: e.device for e in county.devices.known() if e.place == place}

        await until(lambda: len(devices_at("shan/mu/east")) == 3, "synced", seconds=WAIT_S)
        await east.kill()
        shutil.rmtree("east")
        spare = await start(stack, "spare", RECOVERY_WORDS=words)
        await until(lambda: devices_at("shan/mu/spare"), "the spare is known", seconds=WAIT_S)
        keys = devices_at("shan/mu/east") | devices_at("shan/mu/spare")
        with pytest.raises(p2pmed.Conflict) as raised:
            await county.devices.revoke(keys["east"])
        assert raised.value.code == "who-stays"
        staying = [keys["west"], keys["north"]]
        await county.devices.revoke(keys["east"], keep=staying, successor=keys["spare"])

        await spare.comes_to_list("Wang", "Li")
        await spare.register_high_risk("Zhao")
        await north.register_high_risk("Luo")
        for laptop in (spare, west, north):
            await laptop.comes_to_list("Wang", "Li", "Zhao", "Luo")
