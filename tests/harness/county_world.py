"""A county of whole nodes, whose shape a seed draws, and what can happen to its machines.

``county_story.py`` has what people do in it, and ``county_truth.py`` judges the answers.
"""

from __future__ import annotations

import asyncio
import shutil
import socket
import time
from contextlib import AsyncExitStack, ExitStack
from dataclasses import dataclass, field
from datetime import date
from math import inf
from pathlib import Path
from typing import Any

from county_truth import Truth
from terminal import work_as

import p2pmed
from p2pmed import Config, MeshPolicy, open_node
from p2pmed.aio.clock import SystemClock
from p2pmed.aio.links import Links
from p2pmed.app.backup.backup_file import back_up_stopped, restore_home
from p2pmed.app.drives import exchange
from p2pmed.app.health.reports import report_health
from p2pmed.discovery import surroundings
from p2pmed.engine import DeadlineReached
from p2pmed.medical.exchange.province import upkeep as province_upkeep
from p2pmed.node.home import drive_watch
from p2pmed.node.home.recovery_words import show_recovery_words, take_over
from p2pmed.node.joining.mesh_settlement import ANYBODY, Village, belong
from p2pmed.node.lifecycle import assembly, node_run
from p2pmed.node.operations import Arguments, operation_of
from p2pmed.node.sessions import Sessions
from p2pmed.replica.network import attachments
from p2pmed.replica.network.gossip import GossipDriver
from p2pmed.testing.homes import PASSPHRASE

HOUR_MS = 3_600_000
CLERK = "the passphrase for adding laptops"
NURSE = "Ma Aye"
COUNTY = "shan"
BAD_LINES = {
    "carries nothing": (0, 0),
    "carries only to the county": (inf, 0),
    "carries only to the village": (0, inf),
    "stalls on large frames": (1_200, 1_200),
    "is dead": (0, 0),
}
"""The longest message that passes to the county, and back. On all but the last a channel opens."""

RARE_LOOKS = (
    (surroundings, "LOOK_MS"),
    (node_run, "HALT_PAUSE_S"),
    (province_upkeep, "COMPARE_S"),
    (attachments, "WALK_MS"),
)
"""Pauses between two looks at what no story has: new interfaces, halts to log, adopted villages
and attachments. They are made longer."""


class Stalled(Exception):
    """Something that must happen in a calm time did not."""


@dataclass(eq=False)
class Device(SystemClock):
    """A computer, which is also its node's clock."""

    name: str
    site: Site
    home: Path
    node: Any = None
    """``None`` while it is switched off."""
    stack: AsyncExitStack = field(default_factory=AsyncExitStack)
    key: str = ""
    port: int = 0
    is_online: bool = True
    error_ms: int = 0
    words: str = ""
    qualification: str = ""

    def wall_ms(self):
        return super().wall_ms() + self.error_ms

    @property
    def place(self):
        return self.site.place

    @property
    def is_up(self):
        return self.node is not None and self.is_online

    async def ask(self, operation, /, **given):
        run = operation_of(self.node, operation)
        return await run(self.node, Arguments(given), lambda told: None)


@dataclass(eq=False)
class Site:
    """The county's office, or a village."""

    place: str
    count: int
    by_line: bool = True
    own_part: bool = True
    origin: str = "files"
    """How its laptops began: by ``files``, from a ``kit``, or each ``apart`` from the others."""
    validator: int = 0
    """The one that its line or drive goes to."""
    bad_line: str = ""
    """One of ``BAD_LINES``, while its line is so."""
    kit: Any = None
    """The one that the county has made in place of a stolen laptop."""
    devices: list[Device] = field(default_factory=list)

    @property
    def name(self):
        return self.place.rpartition("/")[2]

    @property
    def first(self):
        """It has the line or the drive, and validates."""
        return self.devices[0]


async def together(*jobs):
    """All run to their ends; then the first error is raised."""
    for result in await asyncio.gather(*jobs, return_exceptions=True):
        if isinstance(result, BaseException):
            raise result


def draw_shape(dice):
    """The office and three villages, of which the last two have a line more often than not."""
    office = Site(COUNTY, dice.choice([1, 1, 3]))
    villages = []
    for name, lines in (("mu", 0.3), ("tam", 1), ("loi", 0.7)):
        origin, count = dice.choice(
            [("kit", 1)] * 4 + [("files", 1)] * 3 + [("files", 2)] * 3 + [("files", 3)]
        )
        by_line, own_part = dice.random() < lines, origin == "kit" or dice.random() < 0.7
        validator = dice.randrange(office.count)
        villages.append(Site(f"{COUNTY}/{name}", count, by_line, own_part, origin, validator))
    if dice.random() < 0.15:
        villages[2].origin, villages[2].count = "apart", 3
    return office, villages


class World:
    def __init__(self, dice, network, patch, move_wall):
        self.dice, self.network, self.patch, self.move_wall = dice, network, patch, move_wall
        self.truth = Truth(lambda: time.time_ns() // 1_000_000)
        self.office, self.villages = draw_shape(dice)
        self.every: list[Device] = []
        self.written: list[tuple[Device, str]] = []
        self._ports = ExitStack()
        self._stalled: dict[tuple[Links, bytes], object] = {}
        """By sender and receiver: the connection on which a message is stuck."""
        send, settle = Links.send, Links._settle

        def send_on_line(links, peer, message, **log_key):
            return self._is_stuck(links, peer, message) or send(links, peer, message, **log_key)

        def settle_on_line(links, peer, new):
            is_dead = self._line_of(links, peer)[0] == "is dead"
            return "timeout" if is_dead else settle(links, peer, new)

        patch.setattr(Links, "send", send_on_line)
        patch.setattr(Links, "_settle", settle_on_line)
        for module, pause in RARE_LOOKS:
            patch.setattr(module, pause, 30 * getattr(module, pause))
        patch.setitem(Sessions._watch.__kwdefaults__, "look_s", 30)
        patch.setattr(
            drive_watch, "mounted_drives", list
        )  # those of the machine that runs the test

    def __str__(self):
        return "; ".join(
            f"{e.place}: {e.count} by {e.origin}, line={e.by_line}, own_part={e.own_part}"
            for e in (self.office, *self.villages)
        )

    @property
    def county(self):
        """A validator that runs."""
        return next(each for each in self.office.devices if each.is_up)

    @property
    def laptops(self):
        return [each for site in self.villages for each in site.devices]

    # --- setting up -----------------------------------------------------------------------------

    async def begin(self):
        office = self.office
        for _ in range(office.count):
            device = self.enrol(office)
            if device is office.first:
                authority = self.network.folder / "authority"
                p2pmed.create_issuing_key(device.home, authority, PASSPHRASE, CLERK, cheap=True)
            await self.start(device)
        await self.network.found_mesh(*(each.node for each in office.devices), liars=0)
        await self.do(self.county, "vaccines.schedule", since="2000-01-01")
        await self.county.ask("medicines.adopt")
        await self.qualify(self.county)
        if kits := [each for each in self.villages if each.origin == "kit"]:
            await self.county.node.kits.plan("\n".join(["village", *(e.name for e in kits)]))
        for site in self.villages:
            await {"kit": self.from_kit, "files": self.by_files, "apart": self.apart}[site.origin](
                site
            )
        for site in self.villages:
            if site.origin != "kit":
                await self.qualify(site.first)
        await self.spread()

    def enrol(self, site):
        role, name = "county" if site is self.office else "clinic", self._next_name(site)
        return self._add(site, name, self.network.home(role, name=name, place=site.place))

    def _next_name(self, site):
        return f"{site.name}-{sum(each.site is site for each in self.every)}"

    def _add(self, site, name, home):
        device = Device(name, site, home)
        site.devices.append(device)
        self.every.append(device)
        return device

    async def qualify(self, device):
        who = {"person": device.key, "role": "doctor", "scopes": ["any"]}
        device.qualification = (await self.do(self.county, "qual.issue", **who))["id"]

    async def by_files(self, site):
        for _ in range(site.count):
            await self.start(device := self.enrol(site))
            if device is site.first:
                await device.node.found_mesh()
                await asyncio.sleep(0.01)  # the clinic is the laptop that began first
            else:
                await self.until(lambda e=device: e.node.inner.core.chains.ledgers, "its mesh")
                await asyncio.sleep(1)
                if device.node.ledger is None:
                    await device.node.follow(site.first.node.ledger)
        await self.share_key(site)

    async def share_key(self, site):
        if site.count > 1:
            await asyncio.sleep(1)
            await self.do(site.first, "patient.facility")

    async def apart(self, site):
        """Three laptops each found a ledger. A fourth follows the last, and misses both merges."""
        for _ in range(site.count):
            belong((device := self.enrol(site)).home, Village(site.name, ANYBODY, 1))
            await self.start(device, alone=True)
            await self.until(lambda e=device: e.node.ledger, "a ledger of its own")
            await self.stop(device)
        oldest, middle, newest = site.devices
        belong((bag := self.enrol(site)).home, Village(site.name, ANYBODY, 1))
        for device in (newest, bag):
            await self.start(device)
        await self.until(lambda: bag.node.ledger == newest.node.ledger, "the fourth follows")
        await self.stop(bag)
        for device in (middle, oldest, bag):
            await self.start(device)
            nodes = [each.node for each in site.devices if each.node]
            await self.until(lambda e=nodes: len({n.ledger for n in e}) == 1, "one ledger")
        await self.share_key(site)

    async def from_kit(self, site, words=""):
        folder, name = self.network.folder / "kits", self._next_name(site)
        made = site.kit or await self.office.first.node.kits.make(folder, CLERK, only=site.name)
        device = self._add(site, name, self.network.folder / name)
        who = {"person": NURSE, "passphrase": PASSPHRASE, "words": words, "cheap": True}
        await p2pmed.start_from_kit(device.home, folder, made.slips[0].code, **who)
        await self.start(device)

    # --- machines -------------------------------------------------------------------------------

    def _dials(self, device):
        site = device.site
        others = [each for each in site.devices if each is not device and each.port]
        has_line = site.by_line and site.bad_line != "is dead"
        if site is not self.office and has_line and device is site.first:
            others.append(self.office.devices[site.validator])
        return others

    async def start(self, device, *, alone=False):
        site, peers = device.site, [] if alone else self._dials(device)
        policy = MeshPolicy(own_part=site.own_part, follow=site.origin == "files")
        if site is self.office:
            policy = MeshPolicy(auto=True, size=16, roles=(), follow=False)
        device.port = device.port or self._reserve_port()
        addresses = tuple(f"127.0.0.1:{each.port}" for each in peers)
        config = Config(
            host="127.0.0.1", port=device.port, discovery=False, mesh=policy, peers=addresses
        )
        self.patch.setattr(assembly, "SystemClock", lambda: device)
        opening = open_node(device.home, passphrase=PASSPHRASE, config=config, commands=False)
        node = device.node = await device.stack.enter_async_context(opening)
        device.key, device.is_online = node.key.hex(), True
        if not node.sessions.unlocked:
            await work_as(node.sessions, PASSPHRASE, name=NURSE if site.origin == "kit" else "")
        device.words = device.words or show_recovery_words(device.home, PASSPHRASE)
        node.findings.reports_begin.set()  # as under `p2pmed run`
        await self._confirm_date(device)

    def _reserve_port(self):
        """A port that no other program gets while its device is off; a node may listen on it."""
        held = self._ports.enter_context(socket.socket())
        held.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        held.bind(("127.0.0.1", 0))
        return held.getsockname()[1]

    async def _confirm_date(self, device):
        if not device.error_ms and (await device.ask("clock.show"))["unconfirmed_since"]:
            await device.node.clock.confirm(date.fromtimestamp(time.time()))

    async def stop(self, device):
        device.node = None
        await device.stack.aclose()

    async def close(self):
        for device in self.every:
            await self.stop(device)
        self._ports.close()

    async def plug(self, device, *, is_online):
        device.is_online = is_online
        await device.ask("general.online", on=is_online)

    def _line_of(self, links, peer):
        """What is wrong between a node and its peer, and whether this is the way to the village."""
        if not any(site.bad_line for site in self.villages):
            return "", False
        sites = {each.key: each.site for each in self.every}
        here, there = sites[links._identity.device.hex()], sites[peer.hex()]
        if self.office not in (here, there):
            return "", False
        return here.bad_line or there.bad_line, here is self.office

    def _is_stuck(self, links, peer, message):
        """As in TCP, nothing passes behind a message that does not, until the next connection."""
        line, is_down = self._line_of(links, peer)
        if not line or peer not in links._links:
            return False
        if len(message) > BAD_LINES[line][is_down]:
            self._stalled[links, peer] = links._links[peer][0]
        return self._stalled.get((links, peer)) is links._links[peer][0]

    async def spoil_line(self, site, how):
        """From now on the village's line is one of ``BAD_LINES``; or, without ``how``, good."""
        site.bad_line = how
        await self.plug(site.first, is_online=False)
        await self.plug(site.first, is_online=True)

    async def bring_visitor(self, site):
        """A hospital's new laptop, which knows nothing, joins the village's Wi-Fi."""
        van = Site(COUNTY, 1, by_line=False)
        name = self._next_name(site) + "-van"
        device = self._add(van, name, self.network.home("hospital", name=name, place=COUNTY))
        await self.start(device, alone=True)
        await device.ask("general.dial", address=f"127.0.0.1:{site.devices[-1].port}")
        await self.until(device.node.neighbours.now, "the visitor's link")
        return device

    async def back_up(self, device):
        file = device.home.with_suffix(f".{time.time_ns()}")
        await device.ask("backup.make", file=str(file), same_disk=True)
        return file

    async def restore(self, device, backup=None):
        """Its disk breaks; without a ``backup``, right after it has made one."""
        await self.stop(device)
        if backup is None:
            back_up_stopped(device.home, backup := device.home.with_suffix(f".{time.time_ns()}"))
        shutil.rmtree(device.home)
        restore_home(backup, device.home)
        await self.start(device)

    async def replace(self, stolen, meanwhile=None):
        """A village whose only laptop is revoked gets another, and enters the recovery words.

        ``meanwhile`` is called with the new one before its records can have come.
        """
        site = stolen.site
        if site.origin == "kit":
            await self.from_kit(site, stolen.words)
        else:
            take_over(self.enrol(site).home, stolen.words, PASSPHRASE)
            await self.start(site.first)
        if meanwhile:
            await meanwhile(site.first)
        if site.origin != "kit":
            await self.qualify(site.first)
            await self.spread(site)
            await self.do(self.county, "general.replace", old=stolen.key, new=site.first.key)
        await self.settle()

    async def promote(self, device):
        """It gets the line or the drive of its village's first laptop, which is gone."""
        await self.stop(device)
        await self.start(device)
        await self.qualify(device)

    async def settle(self):
        """Time for a village to continue its ledger with another validator."""
        for _ in range(3):
            await self.spread()
            await asyncio.sleep(3)

    # --- time, lines and drives -----------------------------------------------------------------

    async def until(self, question, what, seconds=150):
        end = time.monotonic() + seconds
        while not question():
            if time.monotonic() > end:
                raise Stalled(what)
            await asyncio.sleep(0.1)

    def is_connected(self, device):
        """Whether its cables lead to a validator that has a quorum."""
        site, office = device.site, self.office
        if 2 * sum(each.is_up for each in office.devices) <= office.count or not device.is_up:
            return False
        has_line = site.by_line and site.first.is_up and office.devices[site.validator].is_up
        return site is office or (has_line and not site.bad_line)

    async def rest(self, seconds=2.5):
        """Every cable that is plugged in carries what was written."""

        def is_linked(device):
            near = {peer.device.hex() for peer in device.node.neighbours.now()}
            return all(each.key in near for each in self._dials(device) if each.is_up)

        up = [each for each in (*self.office.devices, *self.laptops) if each.is_up]
        await self.until(lambda: all(map(is_linked, up)), "the links")
        await asyncio.sleep(seconds)
        self._note_arrivals()

    def _note_arrivals(self):
        for device in self.laptops:
            if self.is_connected(device):
                self.truth.county_hears(device.name)
        nodes = [each.node for each in self.office.devices if each.node]
        self.truth.county_has(lambda name: all(e.find(bytes.fromhex(name)) for e in nodes))

    async def wait(self, hours):
        await self.rest(1.5)
        self.move_wall(hours * HOUR_MS)
        for device in self.every:
            if device.node:  # a timer would have run in the skipped hours
                device.node.inner.shell._driver.put(DeadlineReached())
                await self._confirm_date(device)
        await self.rest()
        await self._report()

    async def _report(self):
        """What timers would have done in skipped hours: peers tell their clocks, and the daily
        report is written, which is an idle laptop's only news if it is behind a neighbour.
        """

        def has_heard(device):
            theirs = device.node.inner.core.component(GossipDriver).common_wall()
            return abs(theirs - device.wall_ms()) < 60_000

        colleagues = [e for e in self.laptops if e.node and e is not e.site.first]
        await self.until(lambda: all(map(has_heard, colleagues)), "their neighbours' clocks")
        if any([await report_health(each.node) for each in colleagues]):
            await self.rest()

    def drive(self, site, which="drives"):
        (folder := self.network.folder / which / site.name).mkdir(parents=True, exist_ok=True)
        return folder

    async def plug_drive(self, device, site, which="drives"):
        await exchange.exchange(device.node, self.drive(site, which))

    async def carry(self, site, hours=0, *, is_lost=False):
        """A drive goes to the county, which takes ``hours``, and comes back."""
        await self.plug_drive(site.first, site)
        left = self.truth.now
        if hours:
            await self.wait(hours)
        if is_lost:
            shutil.rmtree(self.drive(site))
            return
        await self._at_county(site, left)
        await self.plug_drive(site.first, site)

    async def _at_county(self, site, left):
        validator = self.office.devices[site.validator]
        await self.plug_drive(validator if validator.is_up else self.county, site)
        for device in (each for each in site.devices if each.is_up):
            self.truth.county_hears(device.name, left)
        self._note_arrivals()

    async def spread(self, *sites):
        """These villages, or all, hear the county's news, and it hears theirs.

        Their drives travel at the same time, for every second costs each node's timers.
        """
        by_drive = [e for e in dict.fromkeys(sites or self.villages) if not e.by_line and e.devices]

        async def plug_at_home():
            await together(self.rest(), *(self.plug_drive(e.first, e) for e in by_drive))

        if any(len(each.devices) > 1 for each in by_drive):  # else the drive may leave too early
            await self.rest()
        left = self.truth.now
        await plug_at_home()
        if by_drive:
            await together(*(self._at_county(each, left) for each in by_drive))
            await plug_at_home()

    async def do(self, device, operation, /, **given):
        """Write something, which must have a verdict in the end."""
        told = await device.ask(operation, **given)
        self.written.append((device, told["id"]))
        await asyncio.sleep(0.2)
        return told
