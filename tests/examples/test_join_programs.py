"""The programs of ``examples/join``: from the built wheel, each in a network namespace.

The bridge drops every datagram but those of mDNS, and ports change at each start, so the programs
have no other way to meet. Programs are ended by ``kill -9`` and run again in their folders.
``tests/docs/test_newcomer.py`` runs ``rural_clinic.py``, in the village of the examples' README.
"""

from __future__ import annotations

import asyncio
import json
import os
import re
import subprocess
import sys
from collections.abc import AsyncIterator, Callable
from pathlib import Path
from typing import Any
from zipfile import ZipFile

import pytest

from p2pmed.testing.namespaces import Lan, lan, why_not
from tests.examples.test_examples import AS_MAIN
from tests.test_extras import WITHOUT

ROOT = Path(__file__).parents[2]
FOLDER = ROOT / "examples" / "join"
PAGES = {"near": "near", "topic": "topics", "machine": "machines", "clinics": "records"}
HOSTS = ("mu", "tam", "lo", "new")
WAIT_S = 180
slow = pytest.mark.slow
pytestmark = pytest.mark.timeout(900)


@pytest.mark.parametrize("name", PAGES)
def test_a_program_stands_on_its_page(name: str) -> None:
    """All of its ``main``, word for word."""
    page = (ROOT / "docs" / "library" / f"{PAGES[name]}.md").read_text(encoding="utf-8")
    assert main_of(FOLDER / f"{name}.py") in page


def main_of(program: Path) -> str:
    source = program.read_text(encoding="utf-8")
    return source[source.index("async def main") : source.index("\n\nif __name__")]


@pytest.fixture(scope="module")
def wheel(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The unpacked wheel."""
    folder = tmp_path_factory.mktemp("wheel")
    build = [sys.executable, "-m", "hatchling", "build", "-t", "wheel", "-d", str(folder)]
    subprocess.run(build, cwd=ROOT, check=True, capture_output=True)
    with ZipFile(next(folder.glob("*.whl"))) as built:
        built.extractall(folder)
    return folder


def test_a_later_county(wheel: Path, tmp_path: Path) -> None:
    """From the wheel, without extras, in an empty folder; its nodes meet by mDNS on loopback."""
    code = f"{WITHOUT}import p2pmed; print(p2pmed.__file__)\n{AS_MAIN}"
    done = subprocess.run(
        [sys.executable, "-W", "error", "-c", code, ROOT / "examples" / "later_county.py"],
        cwd=tmp_path,
        env={"PYTHONPATH": str(wheel), "P2PMED_CHEAP_KEYSTORE": "1"},
        capture_output=True,
        text=True,
        check=False,
    )
    assert (done.returncode, done.stderr) == (0, "")
    where, *said = done.stdout.splitlines()
    assert Path(where).is_relative_to(wheel)
    assert said == ["alone: final", "with the county: anchored", "{'A1': 'S-1'}"]


class Village:
    """Runs Python on the hosts of one LAN."""

    def __init__(self, net: Lan, folder: Path, wheel: Path) -> None:
        self.net, self.folder = net, folder
        self.environment = {
            "PYTHONPATH": str(wheel),
            "P2PMED_PASSPHRASE": "six words or more",
            "P2PMED_CHEAP_KEYSTORE": "1",
        }
        self.running: list[asyncio.subprocess.Process] = []

    async def start(self, host: str, *words: Any) -> asyncio.subprocess.Process:
        process = await asyncio.create_subprocess_exec(
            *(*self.net.command(HOSTS.index(host)), sys.executable, "-u", *map(str, words)),
            cwd=self.folder,
            env=os.environ | self.environment,
            stdout=subprocess.PIPE,
        )
        self.running.append(process)
        return process

    async def run(self, program: str, host: str, *words: str) -> asyncio.subprocess.Process:
        """Start an example, without any extra."""
        return await self.start(host, "-c", WITHOUT + AS_MAIN, FOLDER / program, host, *words)

    async def said(self, host: str, *words: str) -> str:
        process = await self.start(host, *words)
        return (await process.communicate())[0].decode().strip()

    async def invite(self, *words: str) -> str:
        return await self.said("mu", "-m", "p2pmed", "invite", "mu", *words)

    async def until(self, host: str, done: Callable[[Any], bool], *words: str) -> Any:
        """Ask the node inside the program of ``host`` until its answer will do."""
        async with asyncio.timeout(WAIT_S):
            while True:
                text = await self.said(host, "-m", "p2pmed", *words, "--home", host, "--json")
                if done(answer := json.loads(text)):
                    return answer
                await asyncio.sleep(1)


async def line(process: asyncio.subprocess.Process) -> str:
    text = await asyncio.wait_for(process.stdout.readline(), WAIT_S)
    assert text, "the program has ended"
    return text.decode().strip()


async def lines_until(process: asyncio.subprocess.Process, *wanted: str) -> set[str]:
    found: set[str] = set()
    while not found.issuperset(wanted):
        found.add(await line(process))
    return found


async def kill(*processes: asyncio.subprocess.Process) -> None:
    for process in processes:
        if process.returncode is None:
            process.kill()
        await process.communicate()


@pytest.fixture
async def village(tmp_path: Path, wheel: Path) -> AsyncIterator[Village]:
    if reason := why_not():
        assert not os.environ.get("CI"), f"CI must run the examples: {reason}"
        pytest.skip(reason)
    with lan(len(HOSTS)) as net:
        net.drop("udp dport != 5353")
        made = Village(net, tmp_path, wheel)
        try:
            where = await made.said("mu", "-c", "import p2pmed; print(p2pmed.__file__)")
            assert Path(where).is_relative_to(wheel)
            yield made
        finally:
            await kill(*made.running)


async def test_who_is_near(village: Village) -> None:
    """Each sees the other come, go and come back."""
    invitation = await village.invite()
    mu = await village.run("near.py", "mu", invitation)
    for _ in range(2):
        tam = await village.run("near.py", "tam", invitation)
        assert (await line(mu), await line(tam)) == ("PeerUp tam", "PeerUp mu")
        await kill(tam)
        assert await line(mu) == "PeerDown tam"


async def test_a_topic(village: Village) -> None:
    """A newcomer gets a killed sender's message from a third node; the sender then resumes."""
    invitation = await village.invite()
    mu, tam = [await village.run("topic.py", host, invitation, "one") for host in HOSTS[:2]]
    for process in (mu, tam):
        await lines_until(process, "mu one", "tam one")
    await village.until("mu", lambda status: status["pending"] == 0, "status")
    await kill(mu)
    late = await village.run("topic.py", "lo", invitation, "one")
    await lines_until(late, "mu one", "tam one", "lo one")
    await lines_until(tam, "lo one")
    await kill(late)
    mu = await village.run("topic.py", "mu", invitation, "two")
    assert await lines_until(mu, "lo one", "mu two") == {"lo one", "mu two"}


@pytest.mark.parametrize("engine", ["raft", pytest.param("bft", marks=slow)])
async def test_a_state_machine(village: Village, engine: str) -> None:
    """One gets the bed; a dead seat is replaced, and the rest go on without the first device."""
    program = str(village.folder / "beds.py")
    Path(program).write_text((FOLDER / "machine.py").read_text().replace("raft", engine))
    invitation = await village.invite()
    mu, tam, lo = [await village.run(program, host, invitation) for host in HOSTS[:3]]
    (said,) = {await line(process) for process in (mu, tam, lo)}

    def seats(*names: str) -> Callable[[Any], bool]:
        return lambda status: {seat["name"] for seat in status["seats"]} == set(names)

    status = await village.until("tam", seats("mu", "tam", "lo"), "mesh", "status")
    gone = next(seat["device"] for seat in status["seats"] if seat["name"] == "lo")
    await kill(tam, lo)
    tam = await village.run(program, "tam", invitation, gone)
    new = await village.run(program, "new", invitation)
    assert await line(tam) == await line(new) == said
    for host in ("tam", "new"):
        await village.until(host, seats("mu", "tam", "new"), "mesh", "status")
    await kill(mu, new)
    assert await line(await village.run(program, "new", invitation)) == said


@pytest.mark.parametrize("starts", [1, pytest.param(2, marks=slow)])
async def test_two_clinics(village: Village, starts: int) -> None:
    """The one that is named reads the visits of both, also those from before the kill."""
    invitation = await village.invite("--role", "clinic", "--place", "shan")
    for runs in range(1, starts + 1):
        mu = await village.run("clinics.py", "mu", invitation)
        tam = await village.run("clinics.py", "tam", invitation, (await line(mu)).split()[-1])
        await line(tam)
        own = {await line(tam) for _ in range(runs)}
        assert own < {await line(mu) for _ in range(2 * runs)}
        await kill(mu, tam)


async def test_villages_and_their_county(village: Village) -> None:
    """Two clinics begin in one ledger while the county is away; it comes, anchors and reads."""
    invite = ("-m", "p2pmed", "invite", "new", "--role")
    await village.said("new", *invite, "county", "--place", "shan")
    invitation = await village.said("new", *invite, "clinic", "--place", "shan/mu")
    key = (await line(county := await village.run("county.py", "new"))).split()[-1]
    await kill(county)
    clinics = [await village.run("village.py", host, invitation, key) for host in HOSTS[:2]]
    assert [await line(each) for each in clinics] == ["final", "final"]
    ours = await village.until("mu", lambda status: len(status["seats"]) == 1, "mesh", "status")
    await village.until("tam", lambda status: status["ledger"] == ours["ledger"], "status")
    county = await village.run("county.py", "new")
    assert (await line(county)).endswith(key)
    assert [await line(each) for each in clinics] == ["anchored", "anchored"]
    for _ in clinics:
        assert await line(county) == "Blood pressure: upper 128 mmHg; lower 82 mmHg"


SHELL = "import os, sys; os.execvp('sh', ['sh', '-c', sys.argv[1]])"


COMMANDS = {
    page.stem: commands
    for page in sorted((ROOT / "docs" / "library").glob("*.md"))
    if (commands := re.findall(r"(?m)^\$ (.*)$", page.read_text(encoding="utf-8")))
}
PRINTED = {"near.py tam": "PeerUp mu", "village.py east": "anchored"}
"""What to wait for after starting a program."""


@slow
@pytest.mark.parametrize("page", COMMANDS)
async def test_the_commands_of_a_page(village: Village, page: str) -> None:
    """As they are printed, with each program on a host of its own."""
    (village.folder / "examples").symlink_to(ROOT / "examples")
    exports = f'export PYTHONUNBUFFERED=1 PATH="{Path(sys.executable).parent}:$PATH"\n'
    exports += "unset P2PMED_PASSPHRASE\n"
    hosts = iter(HOSTS)
    for command in COMMANDS[page]:
        if command.startswith("export "):
            exports += f"{command}\n"
            continue
        stays = command.startswith("python ")
        host = next(hosts) if stays else HOSTS[0]
        process = await village.start(host, "-c", SHELL, f"{exports}exec {command}")
        if stays:
            await lines_until(process, *(PRINTED[each] for each in PRINTED if each in command))
        else:
            assert await process.wait() == 0, command
