"""The calls that ``p2pmed bench clinic`` times, in a process of its own. It needs Linux.

    python -P clinic_work.py python|served FOLDER

``python`` calls a node in this process; ``served`` asks ``p2pmed run`` by pages, HTTP, FHIR and
commands. Operations, pages and FHIR types are taken from their declarations. It prints, by row, the
node's processor time in ms for the first call and for a repeated one, or why there is none. It is
run by its path, and uses only names that version 0.9.0 has.
"""

from __future__ import annotations

import asyncio
import json
import os
import re
import socket
import sys
import tempfile
import time
from collections.abc import Awaitable, Callable, Iterator
from contextlib import suppress
from datetime import date, timedelta
from functools import partial
from itertools import cycle
from pathlib import Path
from subprocess import DEVNULL
from typing import TYPE_CHECKING, Any, Final, TypeAlias

import aiohttp

from p2pmed import Node, join
from p2pmed.bench.nurse import Nurse, nurse_at
from p2pmed.bench.people import villagers
from p2pmed.bench.worker import PASSPHRASE
from p2pmed.errors import P2pmedError
from p2pmed.functions.arguments import Arguments
from p2pmed.medical import ClinicVisit, Measurements, MedicationOrder, VisitDiagnosis, replace
from p2pmed.medical.functions import functions
from p2pmed.medical.pages.first import listed_pages
from p2pmed.system.processes import start_in_loop

if TYPE_CHECKING:
    from p2pmed.functions.function import DeclaredOperation, Function

Call: TypeAlias = Callable[[], Awaitable[object]]

MEDICINE: Final = "Paracetamol 500 mg tablet"
FURTHER_PAGES: Final = ("/today", "/cashier?unpaid=", "/cashier?month=")
"""What the table of routes does not list."""
COMMANDS: Final = ("--help", "status", "patient list", "chart show {}", "stock show", "cashier day")
REPEATS: Final = 2
LONG_MS: Final = 300
"""A longer call is repeated only once."""
QUIET_S, QUIET_MS, LOOKS_MAX = 0.02, 1, 3_000
WAKES_MAX, WAKES_S, WAKES_LOOKS_MAX = 45, 5, 360
"""A node that reads all its rows, as it does once after its start, wakes ten times a second."""


def _family(pid: int) -> Iterator[int]:
    yield pid
    for file in Path(f"/proc/{pid}/task").glob("*/children"):
        with suppress(OSError):
            for child in file.read_text().split():
                yield from _family(int(child))


class Stopwatch:
    """Times the processor time of a process and its children, the vault's among them."""

    def __init__(self, pid: int) -> None:
        self._pid, self._pids = pid, [*_family(pid)]
        self.rows: dict[str, list[float] | str] = {}

    def used_ms(self) -> float:
        """Since they started."""
        clocks = ((~pid << 3) | 2 for pid in self._pids)  # what clock_getcpuclockid() gives
        return sum(map(time.clock_gettime, clocks)) * 1_000

    def memory_mb(self) -> float:
        """Resident, of all of them."""
        pages = (Path(f"/proc/{e}/statm").read_text().split()[1] for e in _family(self._pid))
        return sum(map(int, pages)) * os.sysconf("SC_PAGE_SIZE") / 1e6

    async def settle(self) -> None:
        """Wait for work that goes on behind, so that the next call is not charged with it."""
        self._pids = [*_family(self._pid)]
        for _ in range(LOOKS_MAX):
            if await self._ms(partial(asyncio.sleep, QUIET_S)) < QUIET_MS:
                return

    async def time_rest(self, name: str) -> None:
        """Time a minute in which nobody asks, once the node has stopped reading its rows."""
        for _ in range(WAKES_LOOKS_MAX):
            before = self._wakes()
            await asyncio.sleep(WAKES_S)
            if self._wakes() - before < WAKES_MAX:
                self.rows[name] = [await self._ms(partial(asyncio.sleep, 60))] * 2
                return
        self.rows[name] = "the node did not come to rest"

    def _wakes(self) -> int:
        """How often the main thread has gone to sleep, which does not depend on the processor."""
        status = Path(f"/proc/{self._pid}/status").read_text()
        return int(status.partition("\nvoluntary_ctxt_switches:")[2].split()[0])

    async def time(self, name: str, call: Call, *, repeats: int = REPEATS) -> None:
        """A call that is refused says so in its row, and the run goes on."""
        try:
            first = await self._ms(call)
            await self.settle()
            again = [await self._ms(call) for _ in range(1 if first > LONG_MS else repeats)]
            self.rows[name] = [first, min(again, default=first)]
        except P2pmedError as error:
            self.rows[name] = f"refused: {error}"

    async def _ms(self, call: Call) -> float:
        before = self.used_ms() + sum(os.times()[2:4]) * 1_000  # a command is an ended child
        await call()
        return self.used_ms() + sum(os.times()[2:4]) * 1_000 - before


def readings(
    told: dict[str, Any],
) -> Iterator[tuple[Function, DeclaredOperation, dict[str, Any] | str]]:
    """Each operation that changes nothing, with its arguments, or with what it lacks of them."""
    patient, last_week = told["patients"][0], str(date.today() - timedelta(7))
    known = {"patient": patient, "patients": [patient], "record": told["visits"][0]}
    known |= {"medicine": MEDICINE, "text": "hyperten", "code": "I10"}
    special: dict[str, dict[str, Any]] = {
        "chart.find": {"diagnosis": ["I10"]},
        "chart.latest": {"kind": "weight"},
        "find.patient": {"name": told["family"]},
        "find.record": {"code": "I10"},
        "patient.alike": {"family": told["family"]},
    }
    for function in functions():
        for act in (each for each in function.acts() if not each.changes):
            given = {e.name: known.get(e.name) for e in act.parameters if e.needed}
            given |= {e.name: last_week[:7] for e in act.parameters if e.name == "month"}
            given |= special.get(act.operation, {})
            lacking = [name for name, value in given.items() if value is None]
            yield function, act, f"needs {', '.join(lacking)}" if lacking else given


async def by_python(folder: Path, told: dict[str, Any]) -> Stopwatch:
    """The readings, the daily writes and an export."""
    async with join(folder / "home", passphrase=PASSPHRASE, loopback=True) as node:
        watch = Stopwatch(os.getpid())
        await watch.settle()
        for function, act, given in readings(told):
            if isinstance(given, str):
                watch.rows[f"python: {act.operation}"] = given
            elif function in node.offered():
                call = partial(act.call, node.services.serving(function), node.desk)
                await watch.time(f"python: {act.operation}", partial(call, Arguments(given)))
        await _time_writes(watch, node, told)
        with tempfile.TemporaryDirectory(dir=folder) as place:
            before, done = watch.used_ms(), await node.exports.fhir(Path(place))
            each_ms = (watch.used_ms() - before) / done.patients
            watch.rows["python: export.fhir, for each patient"] = [each_ms, each_ms]
        told["person"] = node.sessions.name
    return watch


async def _time_writes(watch: Stopwatch, node: Node, told: dict[str, Any]) -> None:
    """Each is repeated for another patient, whose record is not in memory."""
    people = [*map(bytes.fromhex, told["patients"][1:] or told["patients"])][: 1 + REPEATS]
    seen, earlier = cycle(people), cycle(map(bytes.fromhex, told["visits"][::-1]))
    visit = ClinicVisit(
        diagnoses=(VisitDiagnosis("Headache"),),
        measurements=Measurements(systolic=128, diastolic=82, weight=61),
        orders=(MedicationOrder(medicine=MEDICINE, dose=1, times=3, days=3),),
    )

    async def amend() -> None:
        stored = await node.visits.read(next(earlier))
        await node.visits.amend(stored.record, replace(stored.visit, note=f"Seen at {time.time()}"))

    register = partial(node.patients.register, family="Tamang", another_person=True)
    for name, call in {
        "patient.register": lambda: register(birth_date="1980-01-01"),
        "visits.arrive": lambda: node.visits.arrive(next(seen)),
        "visits.save": lambda: node.visits.save(next(seen), visit, happened=True),
        "cashier.take": lambda: node.cashier.take(next(seen)),
        "visits.amend": amend,
        "stock.receive": lambda: node.stockbook.receive(MEDICINE, "10", lot=str(time.time_ns())),
    }.items():
        await watch.time(f"python: {name}", call)


async def _command(home: Path, *words: str) -> str:
    environment = os.environ | {"P2PMED_HOME": str(home)}
    program = sys.executable, "-m", "p2pmed", *words
    process = await start_in_loop(program, env=environment, stdin=DEVNULL, stderr=DEVNULL)
    said, _ = await process.communicate()
    if process.returncode:
        raise P2pmedError(f"status {process.returncode}")
    return said.decode()


async def served(folder: Path, told: dict[str, Any]) -> Stopwatch:
    """Start ``p2pmed run`` on loopback, and ask it in each way."""
    home, os.environ["P2PMED_PASSPHRASE"] = folder / "home", PASSPHRASE
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    settings = home / "p2pmed.toml"
    before = settings.read_text() if settings.exists() else ""
    kept = re.sub(r"(?m)^(host|discovery|port|web) = .*\n", "", before)
    settings.write_text(f'host = "127.0.0.1"\nport = 0\ndiscovery = false\nweb = {port}\n{kept}')
    program = sys.executable, "-u", "-m", "p2pmed", "run", "--home", str(home), "--idle", "0"
    node = await start_in_loop(program, stdin=DEVNULL, stderr=DEVNULL)
    try:
        assert node.stdout
        while str(port).encode() not in (line := await node.stdout.readline()):
            if not line:
                raise P2pmedError("a node of the bench did not start")
        async with nurse_at(port, told["person"], 0) as nurse:
            watch = Stopwatch(node.pid)
            watch.rows["run: from the start until Today"] = [watch.used_ms()] * 2
            await watch.settle()
            watch.rows["memory: after Today"] = [watch.memory_mb()] * 2
            await _time_pages(watch, nurse, told)
        watch.rows["memory: after all pages"] = [watch.memory_mb()] * 2
        await _time_programs(watch, home, port, told)
        await watch.time_rest("run: a minute at rest")
    finally:
        with suppress(ProcessLookupError):
            node.terminate()
        await node.communicate()
        settings.write_text(before)
    return watch


async def _time_pages(watch: Stopwatch, nurse: Nurse, told: dict[str, Any]) -> None:
    everybody = villagers(told["count"])
    adults = [await nurse.find(everybody[each]) for each in told["numbers"][: 2 + REPEATS]]
    hooks = (pages for hook, pages in listed_pages().items() if hook.startswith("p2pmed.medical."))
    for path in (*FURTHER_PAGES, *(e.path for pages in hooks for e in pages if e.access)):
        if lacking := re.search(r"\{(?!handle)(\w+)", path):
            watch.rows[f"page: {path}"] = f"needs {lacking[1]}"
        elif not path.endswith(".xlsx"):  # the nurse reads text
            address = path.replace("/p/{handle}", adults[0])
            await watch.time(f"page: {path}", partial(nurse._click, "page", address))
    await nurse._click("page", "/find")
    find = partial(nurse._click, "find", "/find", {"who": told["family"]})
    await watch.time("page: find a family name", find)
    people = cycle(adults[::-1])

    async def visit() -> None:
        await nurse.save_visit(patient := next(people), await nurse.begin_visit(patient))

    await watch.time("page: a visit's form, its draft, saving and Today", visit)


async def _time_programs(watch: Stopwatch, home: Path, port: int, told: dict[str, Any]) -> None:
    rights = "--may", "*", "--may", "fhir.*", "--staff", told["person"], "--json"
    token = json.loads(await _command(home, "token", "create", f"bench{time.time_ns()}", *rights))
    headers = {"Authorization": f"Bearer {token['secret']}"}
    async with aiohttp.ClientSession(f"http://127.0.0.1:{port}", headers=headers) as client:

        async def ask(path: str, values: object = None) -> Any:
            async with client.request(
                "GET" if values is None else "POST", path, json=values
            ) as got:
                if not got.ok:
                    raise P2pmedError(f"status {got.status}")
                return json.loads(await got.read())

        await watch.time("http: openapi.json", partial(ask, "/v1/openapi.json"))
        for _, act, given in readings(told):
            if not isinstance(given, str):
                call = partial(ask, f"/v1/{act.operation}", given)
                await watch.time(f"http: {act.operation}", call, repeats=1)
        await watch.time("fhir: metadata", partial(ask, "/fhir/metadata"))
        async for path, address in _fhir_searches(ask, told["family"]):
            await watch.time(f"fhir: {path}", partial(ask, f"/fhir/{address}"), repeats=1)
    for each in COMMANDS:
        call = partial(_command, home, *each.format(told["patients"][0]).split())
        await watch.time(f"command: {each.format('PATIENT')}", call, repeats=1)


async def _fhir_searches(ask: Callable[[str], Awaitable[Any]], family: str) -> Any:
    """Yield the name and address of a search for each type that the server declares."""
    [rest] = (await ask("/fhir/metadata"))["rest"]
    yield "Patient?family", f"Patient?family={family}&_count=1"
    patient = (await ask("/fhir/Patient?_count=1"))["entry"][0]["resource"]["id"]
    for each in ("$everything", "$summary"):
        yield f"Patient/{each}", f"Patient/{patient}/{each}"
    for each in rest["resource"]:
        if any(one["name"] == "patient" for one in each.get("searchParam", ())):
            yield f"{each['type']}?patient", f"{each['type']}?patient={patient}"
        yield f"{each['type']}?_count=10", f"{each['type']}?_count=10"


if __name__ == "__main__":
    where = Path(sys.argv[2])
    facts = json.loads((where / "clinic.json").read_text())
    if sys.argv[1] == "python":
        measured = asyncio.run(by_python(where, facts))
        (where / "clinic.json").write_text(json.dumps(facts))
    else:
        measured = asyncio.run(served(where, facts))
    print(json.dumps(measured.rows))
