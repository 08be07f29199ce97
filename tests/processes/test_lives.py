"""Meshes of real processes merge, and homes of the last release update (``tox -e lives``).

All the while people register patients and hand out packs. Whatever a node has acknowledged must be
applied in the end, and the packs on the shelves and with the patients must add up.
"""

from __future__ import annotations

import asyncio
import io
import os
import shutil
import subprocess
import sys
import tarfile
from contextlib import asynccontextmanager, suppress
from functools import partial

import pytest

from p2pmed.errors import P2pmedError
from p2pmed.node.home.config import DEFAULT_PORT
from p2pmed.testing.census import take_census
from p2pmed.testing.homes import PASSPHRASE
from p2pmed.testing.namespaces import Loopback
from p2pmed.testing.processes import NotKnown, NotRequested, RealNode, until
from tests.released.releases import LAST, RELEASES, ROOT

pytestmark = [
    pytest.mark.slow,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(sys.platform != "linux", reason="needs all of 127.0.0.0/8"),
]

GTIN, EXPIRY = "09506000134352", "2099-12-31"
PACKS = 40
REQUEST_S = 120


class Place:
    """One laptop, and what it has acknowledged."""

    def __init__(self, folder, host, name, python=sys.executable):
        self.node = RealNode(host, folder / name, [], {}, python=python)
        self.address = f"{Loopback(8).address(host)}:{DEFAULT_PORT}"
        self.shelf, self.handed, self.doubtful, self.acknowledged = [], [], [], []

    async def ask(self, operation, **values):
        return await self.node.ask(operation, REQUEST_S, **values)

    async def write(self, operation, **values):
        told = await self.ask(operation, **values)
        self.acknowledged.append(told.get("receipt", told)["id"])
        return told

    async def status(self):
        with suppress(P2pmedError):
            return await self.ask("general.status")
        return {}

    async def stock(self):
        """Make packs of its own."""
        lot = self.node.name
        self.shelf = [f"{lot}-{number}" for number in range(PACKS)]
        await self.write(
            "drugs.commission",
            gtin=GTIN,
            lot=lot,
            expiry=EXPIRY,
            serials=self.shelf,
            wait_s=REQUEST_S,
        )

    async def treat(self):
        """Register somebody and hand out a pack; the power may fail meanwhile."""
        with suppress(NotRequested, NotKnown):
            name = f"{self.node.name}{chr(97 + len(self.acknowledged) % 26)}"
            who = await self.write(
                "patient.register", family=name, given=[name], another_person=True
            )
            if self.shelf:
                self.doubtful.append(self.shelf.pop())
                serial = self.doubtful[-1]
                await self.write("drugs.dispense", gtin=GTIN, serial=serial, patient=who["patient"])
                self.handed.append(self.doubtful.pop())

    async def await_applied(self, places, levels=("final", "anchored")):
        """Wait until all that ``places`` acknowledged is applied here, or anchored at a county."""
        told = {}

        async def is_applied(name):
            with suppress(P2pmedError):
                told.update(await self.ask("general.show", id=name))
                is_anchored = (told["level"], told["verdict"]) == ("anchored", "carried")
                return is_anchored or (told["verdict"] == "applied" and told["level"] in levels)

        for name in [name for place in places for name in place.acknowledged]:
            try:
                await until(partial(is_applied, name), f"all applied at {self.node.name}")
            except TimeoutError as error:
                error.add_note(str(told))
                raise

    async def check_packs(self, places):
        for place in places:
            for serials, states in (
                (place.handed, {"dispensed"}),
                (place.shelf, {"held"}),
                (place.doubtful, {"held", "dispensed"}),
            ):
                for serial in serials:
                    told = await self.ask(
                        "drugs.verify", gtin=GTIN, serial=serial, lot=place.node.name, expiry=EXPIRY
                    )
                    assert told["status"] in states, (self.node.name, serial, told)


def run(python, *words):
    environment = {**os.environ, "P2PMED_PASSPHRASE": PASSPHRASE, "P2PMED_CHEAP_KEYSTORE": "1"}
    command = [python, "-m", "p2pmed", *map(str, words)]
    subprocess.run(
        command, check=True, env=environment, stdout=subprocess.DEVNULL, timeout=REQUEST_S
    )


def make(folder, python, roles):
    """Enrolled homes, by name, made by the program of ``python``."""
    folder.mkdir(exist_ok=True)
    authority = folder / "authority"
    run(python, "network", "create", authority, "--name", "Trial")
    places = [Place(folder, host, name, python) for host, name in enumerate(roles)]
    for place in places:
        home, answer = place.node.home, folder / "answer.txt"
        where = "shan" if "county" in roles[home.name] else f"shan/{home.name}"
        words = [word for role in roles[home.name] for word in ("--role", role)]
        words += ["--host", place.address.partition(":")[0], "--place", where]
        run(python, "init", home, "--name", home.name, *words)
        run(python, "network", "answer", authority, home / "request.txt", "--out", answer)
        run(python, "enrol", home, answer)
        answer.unlink()
        settings = home / "p2pmed.toml"
        settings.write_text(settings.read_text().replace("discovery = true", "discovery = false"))
    return places


async def dial(places):
    for number, place in enumerate(places):
        for other in places[:number]:
            await place.ask("general.dial", address=other.address)


async def found(places, name, engine):
    first, *others = places
    await dial(places)

    async def in_sight():
        return all([(await place.status())["entries"] >= len(places) for place in places])

    await until(in_sight, "the others in sight")
    members = [place.node.device for place in others]
    founding = asyncio.create_task(
        first.ask("mesh.found", name=name, members=members, engine=engine, patience_s=REQUEST_S - 5)
    )

    async def accept(place):
        with suppress(P2pmedError):
            await place.ask("mesh.accept", proposer=first.node.device)

    async def all_in():
        await asyncio.gather(*map(accept, others))  # each waits for the founding
        return founding.done() and all([(await place.status())["ledger"] for place in places])

    await until(all_in, f"mesh {name}", REQUEST_S)
    await founding


@asynccontextmanager
async def running(places):
    try:
        await asyncio.gather(*(place.node.start() for place in places))
        yield
        assert not any(place.node.has_died() for place in places)
    finally:
        await asyncio.gather(*(place.node.stop() for place in places))


@asynccontextmanager
async def working(places):
    """Everybody treats a patient every few seconds."""
    is_over = asyncio.Event()

    async def work(place):
        while not is_over.is_set():
            await place.treat()
            await asyncio.sleep(4)

    async with asyncio.TaskGroup() as group:
        for place in places:
            group.create_task(work(place))
        yield
        is_over.set()


async def check_homes(places, network):
    census = await take_census({p.node.name: p.node.home for p in places}, bytes.fromhex(network))
    assert census.diverged == 0
    assert [fault for home in census.homes.values() for fault in home.faults] == []


async def test_two_meshes_merge_while_a_laptop_is_off_and_the_power_fails(tmp_path):
    """After a week's work in each, every record is applied everywhere and the packs add up."""
    names = ("tam1", "tam2", "tam3", "mu1", "mu2", "mu3")
    places = make(tmp_path, sys.executable, dict.fromkeys(names, ("clinic", "manufacturer")))
    tam, mu = places[:3], places[3:]
    async with running(places):
        await found(tam, "Tam", "bft")
        await found(mu, "Mu", "raft")
        await asyncio.gather(*(place.stock() for place in places))
        for _ in range(7 * 2):
            await asyncio.gather(*(place.treat() for place in places))
        await dial(places)
        host, guest = tam[0], mu[0]

        async def says(place, name):
            return bool((await place.ask("mesh.show"))[name])

        await until(lambda: says(host, "could_merge"), "the other mesh in sight")
        await mu[2].treat()
        await mu[2].node.kill()
        async with working(places):
            await host.ask("mesh.admit", mesh="Mu", wait_s=REQUEST_S)

            async def merges():
                with suppress(P2pmedError):
                    return await guest.ask("mesh.merge", mesh="Tam", wait_s=REQUEST_S)

            await until(merges, "the admission heard of")
            assert await says(host, "expects"), "the merge is to be cut half-way"
            await asyncio.gather(*(place.node.kill() for place in places))
            await asyncio.gather(*(place.node.start() for place in places[:5]))
            await dial(places[:5])
            status = await host.status()

            async def have_come(them):
                return all([(await p.status()).get("ledger") == status["ledger"] for p in them])

            await until(lambda: have_come(mu[:2]), "two laptops in the other mesh")
            await mu[2].node.start()
            await mu[2].treat()
            await dial(places)
            await until(lambda: have_come(mu), "the laptop that was off")
        for place in (host, tam[2], mu[2]):
            await place.await_applied(places)
            await place.check_packs(places)
        assert (await host.ask("mesh.show"))["expects"] == []
    await check_homes(places, status["network"])
    print(f"{sum(len(place.acknowledged) for place in places)} acknowledged, all applied")


@pytest.fixture(scope="module")
def released(tmp_path_factory):
    """The last release as a Python to run, and a folder of homes that it made."""
    folder = tmp_path_factory.mktemp("release")
    command = ["git", "-C", ROOT, "archive", RELEASES[LAST], "p2pmed"]
    packed = subprocess.run(command, capture_output=True, check=False)
    if packed.returncode:
        pytest.skip("the released programs are taken from the history of a full clone")
    with tarfile.open(fileobj=io.BytesIO(packed.stdout)) as archive:
        archive.extractall(folder, filter="data")
    (folder / "p2pmed/_version.py").write_text(f'__version__ = version = "{LAST}"\n')
    python = folder / "python"
    python.write_text(f'#!/bin/sh\nPYTHONPATH="{folder}" exec "{sys.executable}" -P "$@"\n')
    python.chmod(0o755)
    roles = dict.fromkeys(("v1", "v2", "v3"), ("clinic", "manufacturer"))
    make(
        folder / "homes",
        str(python),
        {**roles, "county": ("county", "hospital"), "v4": ("clinic",)},
    )
    return str(python), folder / "homes"


async def test_released_villages_are_anchored_beside_one_that_gets_its_own_part(released, tmp_path):
    """The county is updated; two villages are not, and a third is and sets ``own_part``."""
    python, homes = released
    shutil.copytree(homes, tmp_path / "homes")
    names = ("v1", "v2", "v3", "county")
    places = [Place(tmp_path / "homes", host, name, python) for host, name in enumerate(names)]
    *villages, county = places
    new = villages[2]
    new.node.python = sys.executable
    settings = new.node.home / "p2pmed.toml"
    text = settings.read_text().replace('hold = ""\n', "")
    settings.write_text(text.replace("[mesh]\n", '[mesh]\nhold = "shan/v3"\nown_part = true\n'))

    async def treat_until_anchored(some):
        for village in some:
            await village.ask("general.dial", address=county.address)
            await village.treat()
        for village in some:
            await village.await_applied([village], ("anchored",))

    async with running(places):
        for place in places:
            await found([place], place.node.name, "bft")
        await asyncio.gather(*(village.stock() for village in villages))
        await treat_until_anchored(villages[:2])
        await county.node.stop()
        county.node.python = sys.executable
        await county.node.start()
        for _ in range(2):
            await treat_until_anchored(villages)
        await county.write("drugs.recall", gtin=GTIN, lot="other", reason="contaminated")
        for village in villages:
            await village.await_applied([county])
        await county.check_packs(villages)
        told = await new.status()
        assert (told["logs"], sorted(told["ledgers"].values())[:-1]) == (2, [0])
        assert (await villages[0].status())["logs"] == 5


ORDERS = {
    "county first": ("county", "v1", "v2", "v3"),
    "village first": ("v3", "v2", "v1", "county"),
    "one seat never": ("v1", "county", "v2"),
}


@pytest.mark.parametrize("order", ORDERS)
async def test_released_homes_update_under_writes(released, order, tmp_path):
    """Nothing acknowledged is lost, nor what was written in types that the others did not know."""
    python, homes = released
    shutil.copytree(homes, tmp_path / "homes")
    names = ("v1", "v2", "v3", "county")
    places = [Place(tmp_path / "homes", host, name, python) for host, name in enumerate(names)]
    *village, county = places
    updated = [places[names.index(name)] for name in ORDERS[order]]
    async with running(places):
        await found(village, "V", "raft" if order == "village first" else "bft")
        await found([county], "C", "bft")
        await dial(places)
        await asyncio.gather(*(place.stock() for place in village))
        old = {place: (await place.ask("mesh.show"))["rules"] for place in places}

        async def has_new_rules(place):
            return (await place.ask("mesh.show"))["rules"] != old[place]

        async with working(village):
            for place in updated:
                await asyncio.sleep(3)
                await place.node.stop()
                place.node.python = sys.executable
                await place.node.start()
                await dial(places)
                if place is county:
                    await until(lambda: has_new_rules(county), "the county's new rules")
                    await county.write("vaccines.schedule", confirmed_by="Trial office")
                    await county.write("medicines.adopt")
            if len(updated) < len(places):
                await village[1].await_applied(village[:1])
                await village[0].ask("mesh.update", wait_s=REQUEST_S)
            await until(lambda: has_new_rules(village[0]), "the village's new rules")
        for place in (village[0], county):
            await place.await_applied(places)
            await place.check_packs(village)
        await village[0].await_applied(village[:1], ("anchored",))
        network = (await county.status())["network"]
    await check_homes(places, network)
    print(f"{sum(len(place.acknowledged) for place in places)} acknowledged, all applied")


@pytest.mark.parametrize("engine", ["bft", "raft"])
async def test_a_mesh_of_two_programs_decides_under_either_as_leader(released, tmp_path, engine):
    """Two seats are updated under a released leader; then that one is away, and follows."""
    python, homes = released
    shutil.copytree(homes, tmp_path / "homes")
    hosts = {"v1": 0, "v2": 1, "v3": 2} | ({"v4": 4} if engine == "bft" else {})
    places = [Place(tmp_path / "homes", host, name, python) for name, host in hosts.items()]
    led = set()

    async def leader():
        found = []

        async def is_known():
            for place in places:
                status = await place.status()
                if status.get("consensus") and status["consensus"]["leader"] == status["seat"]:
                    found.append(place)
            return bool(found)

        await until(is_known, "a leader")
        return found[0]

    async def restart(place, program):
        await place.node.stop()
        place.node.python = program
        await place.node.start()
        await dial(places)

    async def treat_in_turn():
        for place in places[:3]:
            led.add((await leader()).node.python)
            await place.treat()
            await place.await_applied([place])

    async with running(places):
        await found(places, "Mixed", engine)
        first = await leader()
        for place in [each for each in places if each is not first][:2]:
            await restart(place, sys.executable)
        await treat_in_turn()
        await restart(first, python)
        await treat_in_turn()
        for place in places:
            await place.await_applied(places)
        network = (await first.status())["network"]
    assert led == {python, sys.executable}
    await check_homes(places, network)
