"""From empty machines to a county and its village, in a browser."""

from __future__ import annotations

import asyncio
import os
import re
import shutil
import subprocess
import sys
from contextlib import AsyncExitStack, asynccontextmanager
from datetime import date
from pathlib import Path

import aiohttp
import pytest
from person import faults
from window import PASSPHRASE, PHONE

from p2pmed import Config, open_node
from p2pmed.app.admin.control_client import call_running_node
from p2pmed.app.backup import daily_backup
from p2pmed.app.provisioning.laptops.first_run import FirstRun
from p2pmed.app.web.pages import first_run
from p2pmed.app.web.server import serve_site
from p2pmed.node.home.recovery_words import show_recovery_words
from p2pmed.node.home.setup import load_issuer
from p2pmed.node.joining import issuing_keys

CLERK = "the clerk's own words"


class Volunteer:
    """Walks between the machines; each has a tab of one browser."""

    def __init__(self, browser, *, checks=False):
        self.browser, self._checks, self._seen = browser, checks, set()

    async def look(self, name):
        if not self._checks or name in self._seen:
            return
        self._seen.add(name)
        assert await faults(self.browser) == [], name
        if folder := os.environ.get("P2PMED_PICTURES"):
            await self.browser.picture(Path(folder) / f"{len(self._seen):02} {name}.png")

    async def send(self, button, /, **typed):
        script = ""
        for name, value in typed.items():
            if name in ("kind", "village", "sure", "stick", "country"):
                for each in value if isinstance(value, list) else [value]:
                    await self.browser.click(f"[name={name}]" + f"[value='{each}']" * bool(each))
            else:  # a date field's keys differ by country
                script += f"document.querySelector('[name={name}]').value = {value!r};"
        if script:
            await self.browser.run(script)
        await self.browser.press(button)

    async def about(self, name, kind, today=""):
        await self.look("about")
        await self.send(
            "[action='/about'] .go",
            kind=kind,
            name=name,
            person="Ma Aye",
            today=today or date.today().isoformat(),
            passphrase=PASSPHRASE,
            words_again=PASSPHRASE,
        )

    async def keys(self, place, sticks, unplug):
        await self.send("[value=look]")
        await self.look("keys")
        ticked = {"stick": list(map(str, sticks))} if len(sticks) > 1 else {}
        await self.send("[value=save]", place=place, passphrase=CLERK, words_again=CLERK, **ticked)
        await self.send("#unplug .go")
        await self.look("unplug")
        unplug()
        await self.send("#unplug .go")

    async def finish(self, plug, **country):
        """Words, backup and starter set; the address of the page at which that ends."""
        await self.browser.find("#words")
        await self.look("words")
        await self.send("[value=written]", sure="")
        plug()
        await self.send("[value=look]")
        await self.look("backup")
        await self.send("[value=save]")
        await self.browser.find("#starter")
        await self.look("starter")
        await self.send("[value=adopt]", **country)
        assert await self.browser.count("[action='/lock']"), await self.browser.text()
        return await self.browser.address()

    async def open_window(self):
        await self.look("the county's first page")
        await self.browser.press("[href='/laptops']")
        await self.look("add laptops")
        await self.send("[value=open]", passphrase=CLERK)
        return await self.browser.address()

    async def pair(self, county, village, **address):
        """Both codes; for a new village each is mistyped once."""
        laptop = await self.browser.address()
        await self.look("find the county")
        await self.send("[value=ask]", **address)
        code = await self.browser.text("#code")
        await self.look("the first code")
        await self.browser.go(county)
        await self.browser.find("#asking")
        await self.look(f"a laptop asks, {next(iter(village))}")
        if "new" in village:
            await self.send("[value=accept]", code=mistyped(code), **village)
            assert "Wrong code" in await self.browser.text("[role=alert]")
            await self.look("a wrong code")
        await self.send("[value=accept]", code=code, **village)
        code = await self.browser.text("#code")
        await self.browser.go(laptop)
        if "new" in village:
            await self.send("[value=confirm]", code=mistyped(code))
            assert "Wrong code" in await self.browser.text("[role=alert]")
        await self.send("[value=confirm]", code=code)


def mistyped(code):
    return str((int(code[0]) + 1) % 10) + code[1:]


@pytest.fixture
def media(tmp_path, monkeypatch):
    """Each folder in it is a stick."""
    (folder := tmp_path / "media").mkdir()
    monkeypatch.setattr(first_run, "mounted_drives", lambda: sorted(folder.iterdir()))
    monkeypatch.setattr(daily_backup, "mount_of", lambda stick: stick)
    for module in (first_run, issuing_keys, daily_backup):
        monkeypatch.setattr(module, "share_a_disk", lambda stick, home: stick.parent != folder)
    return folder


@asynccontextmanager
async def started(home):
    """What ``p2pmed start`` does, in this process; its page, and a list that gets its node."""
    config = Config(host="127.0.0.1", port=0, discovery=False, functions=())
    page, nodes = first_run.FirstRunPage(FirstRun(home, config, cheap=True)), []

    async def run():
        async with (
            open_node(home, passphrase=await page.passphrase) as node,
            serve_site(node, 0) as (site, port),
        ):
            nodes.append(node)
            page.lead_to(site, port)
            await node.ended()

    async with page.served():
        running = asyncio.create_task(run())
        try:
            yield page, nodes
        finally:
            running.cancel()
            await asyncio.gather(running, return_exceptions=True)


@pytest.mark.lengthy
@pytest.mark.timeout(300)
async def test_a_county_and_a_laptop_that_is_switched_off_half_way(browser, tmp_path, media):
    """Both end signed in, with a ledger, words, a backup and the starter set."""
    me, home, root = Volunteer(browser), tmp_path / "laptop", media / "root"
    async with started(tmp_path / "county") as (page, nodes):
        await browser.go(page.address)
        await me.about("Shan county", "county", today="2020-01-01")
        assert "not 2020-01-01" in await browser.text("[role=alert]")
        await me.about("Shan county", "county")
        root.mkdir()
        await me.keys("Shan", [root], lambda: root.rename(tmp_path / "drawer"))
        assert (await me.finish((media / "backups").mkdir)).endswith("/county")
        window = await me.open_window()
        async with started(home) as (page, _):
            await browser.go(page.address)
            await me.about("Mu clinic", "clinic")
            await me.pair(window, {"new": "Mu"}, address=f"127.0.0.1:{nodes[0].port}")
            envelope = await browser.text("#envelope")
            await browser.ask("POST", "/refresh")
            assert await browser.text("#envelope") == envelope
        async with started(home) as (page, clinics):
            await browser.go(page.address)
            await me.send("#unlock [action='/unlock'] .go", passphrase=PASSPHRASE)
            words = await browser.text("#recovery")
            assert (await me.finish(lambda: None)).endswith("/today")
            assert all(part.adopted for part in clinics[0].medicines.starter().parts)
            assert None is not clinics[0].ledger != nodes[0].ledger is not None
    assert words.split() == show_recovery_words(home, PASSPHRASE).split("-")
    assert len(list((media / "backups").iterdir())) == 2
    assert not load_issuer(next((tmp_path / "drawer").iterdir()), CLERK).chain, "it is the root"
    assert issuing_keys.open_key(tmp_path / "county", CLERK).chain, "and this one is not"
    assert not list((tmp_path / "county").rglob("authority"))


async def test_the_page_is_for_the_browser_that_came_first(tmp_path):
    """Its token works once; other hosts' names and other sites' forms are refused."""
    jar = aiohttp.CookieJar(unsafe=True)
    async with (
        started(tmp_path / "home") as (page, _),
        aiohttp.ClientSession(cookie_jar=jar) as first,
        aiohttp.ClientSession() as second,
    ):
        url = page.address.partition("/?")[0]
        form = {"name": "Mu", "kind": "alone", "today": date.today().isoformat()}
        form |= {"passphrase": PASSPHRASE, "words_again": PASSPHRASE}
        assert (await second.get(f"{url}/?token=é")).status == 403
        assert (await first.get(page.address)).status == 200
        assert (await second.get(page.address)).status == 403
        assert (await first.get(url, headers={"Host": "example.org"})).status == 421
        assert (await first.post(f"{url}/about", data=form)).status == 403
        ours = {"Origin": url}
        assert (await second.post(f"{url}/about", data=form, headers=ours)).status == 403
        assert not (tmp_path / "home").exists()
        assert (
            'id="keys"' in await (await first.post(f"{url}/about", data=form, headers=ours)).text()
        )
        same_disk = {
            "place": "Mu",
            "folder": str(tmp_path),
            "passphrase": CLERK,
            "words_again": CLERK,
        }
        refused = await first.post(f"{url}/keys", data=same_disk, headers=ours)
        assert "on the same disk" in await refused.text()
        back = await first.post(f"{url}/keys", data={"act": "discard"}, headers=ours)
        assert 'id="about"' in await back.text()


class Machine:
    """An empty user's folder, and mounts of its own: no other machine sees its sticks."""

    def __init__(self, folder):
        folder.mkdir()
        self.folder, self.home, self.commands = folder, folder / "p2pmed-home", 0

    async def start(self, stack):
        """The one command; the address that it prints."""
        mounts = "mount -t tmpfs none /media && mount -t tmpfs -o ro none /mnt"
        script = f"{mounts} && exec {sys.executable} -m p2pmed start --loopback"
        self.commands += 1
        self.process = process = await asyncio.create_subprocess_exec(
            *("unshare", "-m", "sh", "-c", script),
            env={
                "HOME": str(self.folder),
                "PATH": os.environ["PATH"],
                "P2PMED_CHEAP_KEYSTORE": "1",
            },
            cwd=self.folder,
            stdout=subprocess.PIPE,
        )
        stack.push_async_callback(process.wait)
        stack.callback(lambda: process.returncode is None and process.terminate())
        return re.search(r"http\S+", (await process.stdout.readline()).decode())[0]

    def _inside(self, script):
        command = ["nsenter", "-t", str(self.process.pid), "-m", "sh", "-c", script]
        return subprocess.run(command, check=True, capture_output=True, text=True).stdout

    def plug(self, name="backups", carried=None):
        """An empty stick, or one with the files that ``pull`` has left in ``carried``."""
        self._inside(f"mkdir /media/{name} && mount -t tmpfs none /media/{name}")
        if carried:
            self._inside(f"cp -a {carried}/. /media/{name}")
        return f"/media/{name}"

    def pull(self, name, carried=None):
        if carried:
            self._inside(f"rm -r {carried} && cp -a /media/{name} {carried}")
        self._inside(f"umount /media/{name} && rmdir /media/{name}")

    def unplug(self):
        assert "authority" in self._inside("ls /media/*/*")
        self._inside("umount /media/*")

    async def mesh(self):
        return await call_running_node(self.home, "mesh.show", {}, lambda progress: None)


@pytest.fixture
def machines(tmp_path):
    if not shutil.which("unshare") or subprocess.run(["unshare", "-m", "true"]).returncode:
        pytest.skip("no mount namespaces here: it needs Linux and root")
    return [Machine(tmp_path / name) for name in "abcde"]


async def seated(laptops):
    """Wait until all have a seat in one and the same mesh; of two laptops only one has."""
    for _ in range(240):
        meshes = [await each.mesh() for each in laptops]
        seats = 1 if len(laptops) == 2 else len(laptops)
        if {len(each.get("seats") or ()) for each in meshes} == {seats}:
            assert len({each["ledger"] for each in meshes}) == 1
            return meshes[0]
        await asyncio.sleep(0.5)
    raise AssertionError(meshes)


@pytest.mark.slow
@pytest.mark.timeout(900)
async def test_a_county_and_four_laptops_take_five_commands(browser, machines):
    """Real processes that find each other by mDNS, and share no file."""
    me, (county, *laptops) = Volunteer(browser, checks=True), machines
    await browser.size(*PHONE)
    async with AsyncExitStack() as stack:
        await browser.go(await county.start(stack))
        await me.about("Shan county", "county")
        await me.keys("Shan", [county.plug("one"), county.plug("two")], county.unplug)
        await me.finish(county.plug)
        window = await me.open_window()
        for number, laptop in enumerate(laptops):
            await browser.go(await laptop.start(stack))
            await me.about(f"Mu {number + 1}", "pharmacy" if number == 3 else "clinic")
            await me.pair(window, {"village": "Mu"} if number else {"new": "Mu"})
            await me.finish(laptop.plug)
            await me.look("a laptop's first page")
        mesh = await seated(laptops)
        assert (mesh["name"], mesh["quorum"]) == ("Mu", 3)
        await browser.go(window)
        await me.send("[value=close]")
        assert await browser.count(".done") == 4
        await me.look("four were added")
        villages = await call_running_node(county.home, "mesh.villages", {}, lambda progress: None)
        assert [each["ledger"] for each in villages["villages"]] == [mesh["ledger"]]
    assert sum(each.commands for each in machines) == 5


@pytest.mark.slow
@pytest.mark.timeout(900)
async def test_a_clinic_begins_alone_is_killed_and_adds_a_laptop(browser, machines):
    """After ``kill -9`` the same command goes on, and on later days it signs in."""
    me, (clinic, laptop, *_) = Volunteer(browser), machines

    async def killed_and_started():
        clinic.process.kill()
        await clinic.process.wait()
        await browser.go(await clinic.start(stack))
        await me.send("[action='/unlock'] .go", passphrase=PASSPHRASE)

    async with AsyncExitStack() as stack:
        await browser.go(await clinic.start(stack))
        await me.about("Mu clinic", "alone")
        await killed_and_started()
        await me.keys("Mu", [clinic.plug("one")], clinic.unplug)
        await killed_and_started()
        await me.finish(clinic.plug)
        await killed_and_started()
        await browser.press("nav [href='/staff']")
        await browser.press("nav [href='/mesh']")
        window = await me.open_window()
        await browser.go(await laptop.start(stack))
        await me.about("Mu pharmacy", "pharmacy")
        await me.pair(window, {"village": "Mu"})
        await me.finish(laptop.plug)
        await seated([clinic, laptop])
