"""The library's pages show no code that no test runs.

``test_tutorials.py`` runs the blocks marked ``python``, and ``tests/examples`` the examples and the
commands. A block marked ``py`` is part of an example, or runs here.
"""

import ast
import asyncio
import dataclasses
import functools
import re
import sys
import textwrap
from pathlib import Path
from types import ModuleType

import pytest

import p2pmed
from p2pmed.functions import Function, Patient, Value, act
from p2pmed.medical import (
    ClinicVisit,
    Demographics,
    LabTest,
    MedicationOrder,
    PatientName,
    VisitDiagnosis,
    replace,
)
from p2pmed.medical.ports import Records
from p2pmed.node.operations import Arguments, operation_of
from p2pmed.testing import PASSPHRASE, local_network, until

ROOT = Path(__file__).parents[2]
EXAMPLES = "".join(path.read_text("utf-8") for path in (ROOT / "examples").rglob("*.py"))
FRAGMENTS = {
    page.stem: [
        block
        for block in re.findall(r"(?ms)^```py\n(.*?)^```$", page.read_text("utf-8"))
        if block not in EXAMPLES
    ]
    for page in (ROOT / "docs" / "library").glob("*.md")
}
BEDS = (ROOT / "examples" / "web" / "beds.py").read_text("utf-8").partition("\n\nasync def")[0]
"""The example up to the end of its class, so that a test can add a command."""
QUIET = p2pmed.Config(host="127.0.0.1", port=0, discovery=False)


async def run(source, **names):
    """Run code that may await; the names that it leaves."""
    names |= {"p2pmed": p2pmed, "dataclasses": dataclasses, "__name__": __name__}
    if waits := eval(compile(source, "page", "exec", ast.PyCF_ALLOW_TOP_LEVEL_AWAIT), names):
        await waits
    return names


@pytest.fixture
def join(tmp_path):
    """Opens a node of one network."""
    invitation = p2pmed.invite(tmp_path / "mu")
    return lambda machine, name="mu", **more: p2pmed.join(
        tmp_path / name, invitation, machine, config=QUIET, **more
    )


def test_no_page_has_fragments_that_do_not_run():
    """Each of these has a test below, which unpacks all of them."""
    pages = {page for page, fragments in FRAGMENTS.items() if fragments}
    about_machines = {"machines", "coordination", "changes", "overturned", "county-rows"}
    # See tests/consensus/member/test_member_pages.py.
    pages -= {"consensus", "consensus-members", "consensus-recovery"}
    assert pages == about_machines | {"deleting", "join", "files", "add-a-function"} | {
        "visits",
        "orders",
        "start",
        "laptops",
        "questions",
        "topics",
        "maps",
        "testing",
    }


async def test_the_front_door_joins_and_works_for_a_person(tmp_path, monkeypatch):
    """With the page's visit in JSON, which is saved under her name."""

    async def run(source, **names):
        code = compile(source, "start.md", "exec", flags=ast.PyCF_ALLOW_TOP_LEVEL_AWAIT)
        await eval(code, names)

    async def work(node):
        await node.staff.add("Li", words=words, roles=["nurse"])
        patient, _ = await node.patients.register(family="Wang", birth_date="1975-03-04")
        await run(personal, node=node, passphrase=words, patient=patient, visit=visit)
        event = await anext(node.patients.changes())
        writers.update(each.written_by for each in event.records if each.visit)
        for items in (await node.patients.timeline(patient), await node.timelines.of(patient)):
            assert {each.written_by for each in items if each.kind == "Encounter"} == {"Li"}

    joining, _, personal = FRAGMENTS["start"]
    page = (Path(__file__).parents[2] / "docs/library/start.md").read_text(encoding="utf-8")
    visit = p2pmed.from_json(ClinicVisit, page.partition("```json")[2].partition("```")[0])
    words, writers = "six random words are best", set()
    quiet = p2pmed.Config(host="127.0.0.1", port=0, discovery=False)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("P2PMED_CHEAP_KEYSTORE", "1")
    monkeypatch.setattr(p2pmed, "join", functools.partial(p2pmed.join, config=quiet))
    await run(joining.replace("...", "await work(node)"), p2pmed=p2pmed, WORDS=words, work=work)
    assert writers == {"Li"}


async def test_further_laptops(tmp_path, monkeypatch):
    """A laptop comes by an admission, one by asking, and a spare; each then has the patient."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(p2pmed, "join", functools.partial(p2pmed.join, loopback=True))
    p2pmed.invite("shan", role="county", place="shan", passphrase=PASSPHRASE)
    invitation = p2pmed.invite("shan", role="clinic", place="shan/mu", passphrase=PASSPHRASE)
    by_admission, [by_asking, loss], [search] = (
        FRAGMENTS["start"][1],
        FRAGMENTS["laptops"],
        FRAGMENTS["questions"],
    )

    async def check(node):
        found = (await run(search, node=node))["found"]
        assert (len(found.patients), found.is_complete) == (1, True)

    async with p2pmed.join("east", invitation, passphrase=PASSPHRASE) as east:
        await east.patients.register(family="Devi")
        names = {"invitation": invitation, "WORDS": PASSPHRASE, "check": check}
        await run(by_admission.replace("...", "await check(west)"), node=east, **names)
        async with p2pmed.join("north", invitation, passphrase=PASSPHRASE) as north:
            await run(by_asking, east=east, west=north)
            await check(north)
        words = east.recovery_words
    async with (
        p2pmed.join("shan", passphrase=PASSPHRASE) as county,
        p2pmed.join("west", passphrase=PASSPHRASE) as west,
    ):
        await until(lambda: {"east", "west"} <= {e.name for e in county.devices.known()}, "met")
        await until(lambda: county.desk.describe(west.key).place == "shan/mu/east", "admitted")
        checked = loss + "    assert (await spare.search.find_people('Devi')).patients"
        await run(checked, county=county, words=words, **names)


async def test_visits_and_orders():
    """The visit has one pending test, and the order hands out 15 tablets."""
    [visit], [order] = FRAGMENTS["visits"], FRAGMENTS["orders"]
    names = {e.__name__: e for e in (ClinicVisit, LabTest, MedicationOrder, VisitDiagnosis)}
    async with local_network("clinic") as network:
        [clinic] = network.nodes
        patient, _ = await clinic.patients.register(family="Wang")
        both = replace(eval(visit, names), orders=(eval(order, names),))
        saved = await clinic.visits.save(patient, both)
        stored = (await clinic.visits.read(saved.receipt.id)).visit
        assert [bool(each.result) for each in stored.tests] == [True, False]
        assert "15 tablets" in str(p2pmed.to_json(await clinic.charts.show(patient))).replace(
            "\\xa0", " "
        )


async def test_machines():
    """The page's unit test passes."""
    (test,) = FRAGMENTS["machines"]
    await (await run(BEDS + test))["test_a_bed_is_taken_once"]()


async def test_coordination(join):
    """The watch sees the call, and the lease's token is accepted."""
    read, watch, once, lease, command = FRAGMENTS["coordination"]
    machine = (await run(BEDS + textwrap.indent(command, "    ")))["Beds"]
    async with join(machine) as node:
        beds, seen = node.machine(machine), []
        first, rest = watch.split("\n", 1)
        names = await run(first, beds=beds, print=lambda *words: seen.append(words[1:]))
        watching = asyncio.create_task(run(rest, **names))
        await run(once + once + lease, beds=beds)
        await until(lambda: seen, "a change")
        assert seen == [("B3", "Wang", False)]
        assert (await run(read, beds=beds))["rows"].may_be_stale
        assert await beds.read() == {"B3": "Wang", "report": "all quiet"}
    await watching


async def test_deleting(join):
    command, purge = FRAGMENTS["deleting"]
    machine = (await run(BEDS + textwrap.indent(command, "    ")))["Beds"]
    async with join(machine) as node:
        log = node.machine(machine)
        await log.take("visits/1/a", "Wang"), await log.take("visits/2/a", "Li")
        assert await log.drop_day("1") == 1
        await run(purge, log=log)
        assert await log.read() == {"visits/2/a": "Li"}


async def test_changes(join):
    """A row of the first version is read in the second's form."""
    (second,) = FRAGMENTS["changes"]
    first = "@dataclasses.dataclass\nclass Bed:\n    who: str\nclass Ward(p2pmed.Machine[Bed]):\n"
    take = "    @p2pmed.command\n    def take(self) -> None: self.rows['B3'] = Bed('Wang')\n"
    old, new = [(await run(source + take))["Ward"] for source in (first, second)]
    async with join(old) as node:
        await node.machine(old).take()
    async with join(new) as node:
        assert (await node.machine(new).read())["B3"].patient == "Wang"


async def test_join(join):
    """The survivor goes on with the rows after the only validator is lost."""
    (recover,) = FRAGMENTS["join"]
    machine = (await run(BEDS))["Beds"]
    async with join(machine) as mu, join(machine, "tam", peers=[f"127.0.0.1:{mu.port}"]) as tam:
        await tam.machine(machine).take("B3", "Wang")
    async with join(machine, "tam") as tam:
        await run(recover, node=tam)
        assert await tam.machine(machine).take("B3", "Li") == "Wang"


async def test_files_and_overturned(join):
    """The file comes back; the call has a receipt, and nothing overturns it."""
    (files, _), (stream,) = FRAGMENTS["files"], FRAGMENTS["overturned"]
    receipt, _ = FRAGMENTS["county-rows"]
    machine, said = (await run(BEDS))["Beds"], []
    async with join(machine) as node:
        names = {"beds": node.machine(machine), "print": lambda *words: said.append(words)}
        listening = asyncio.create_task(run(stream, doses=names["beds"], **names))
        await run(files + receipt, node=node, **names)
    await listening
    assert said == [("Wang", "final")]


async def test_a_later_county_reads_the_rows(tmp_path, monkeypatch):
    _, adopting = FRAGMENTS["county-rows"]
    inviting, reading = adopting.rsplit("rows =", 1)
    machine, words = (await run(BEDS))["Beds"], {"passphrase": PASSPHRASE}
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("P2PMED_CHEAP_KEYSTORE", "1")
    p2pmed.invite("shan", role="county", place="shan", **words)
    async with (
        p2pmed.join("depot", p2pmed.invite("depot"), machine, loopback=True) as depot,
        p2pmed.join("shan", None, machine, loopback=True, **words) as county,
    ):
        taken = await depot.machine(machine).take.with_receipt("B3", "Wang")
        await run(inviting, county=county)
        await taken.receipt.anchored(timeout=60)
        assert (await run("rows =" + reading, county=county, Beds=machine))["rows"] == {
            "B3": "Wang"
        }


async def test_a_patients_file_comes_back():
    _, attaching = FRAGMENTS["files"]
    async with local_network("clinic") as network:
        [node] = network.nodes
        patient, _ = await node.patients.register(family="Wang")
        names = await run(attaching, node=node, patient=patient, upload=b"a picture")
    assert names["data"] == b"a picture"


@dataclasses.dataclass
class Reading:
    fridge: str
    celsius: float


async def test_topics(join):
    """The typed and the live message are read, and the question is answered by the other node."""
    typed, live, question = FRAGMENTS["topics"]
    machine, said = (await run(BEDS))["Beds"], []
    declared, answering, asking = question.split("\n\n")
    async with join(machine) as mu, join(machine, "tam", peers=[f"127.0.0.1:{mu.port}"]) as tam:
        await run(typed + "    break\n", node=mu, Reading=Reading, print=said.append)
        position = dataclasses.make_dataclass("Position", [("lat", float), ("lon", float)])
        seen = await run(live + "    break\n", node=mu, Position=position, print=lambda *_: None)
        assert seen["message"].value == position(21.0, 96.1)
        serving = asyncio.create_task(run(f"{declared}\n{answering}", node=mu, shelf={"gloves": 7}))
        names = await run(f"{declared}\n{asking}", node=tam)
    await serving
    assert (said, names["count"]) == ([4.5], 7)


@dataclasses.dataclass
class Ambulance:
    status: str = "free"


async def test_maps(tmp_path, monkeypatch):
    """A script changes the board of a running node, which watches it."""
    watching, conflicts, script, _ = FRAGMENTS["maps"]
    monkeypatch.chdir(tmp_path)
    invitation, said = p2pmed.invite("mu"), []
    async with p2pmed.join("mu", invitation, config=QUIET) as mu:
        board = mu.map("ambulances", Ambulance)
        await board.set("A1", Ambulance("busy"))
        show = {"print": lambda *values: said.append(values), "board": board}
        watcher = asyncio.create_task(run(watching + "    break\n", **show))
        near = functools.partial(p2pmed.join, config=QUIET, peers=[f"127.0.0.1:{mu.port}"])
        monkeypatch.setattr(p2pmed, "join", near)
        await run(script, invitation=invitation, asyncio=asyncio, Ambulance=Ambulance, **show)
        await watcher
        await run(conflicts, **show)
    assert said == [({"A1": Ambulance("busy")},), ("A1", Ambulance("free"))]


async def test_maps_at_the_county():
    *_, reading = FRAGMENTS["maps"]
    said = []
    async with local_network("clinic", "county") as network:
        clinic, county = network.nodes
        for node in network.nodes:
            await network.found_mesh(node)
        written = await clinic.map("ambulances", Ambulance).set("A1", Ambulance())
        await until(lambda: county.find(written.id), "the write")
        await run(reading, county=county, Ambulance=Ambulance, print=lambda *e: said.append(e))
    assert said == [("county/village", {"A1": Ambulance()})]


async def test_testing():
    """The node that was cut off learns of the call after the repair."""
    (cutting,) = FRAGMENTS["testing"]
    read = "    again = await a.machine(Beds).take('B3', 'Li')\n"
    names = await run(BEDS + cutting + read, local_network=local_network)
    assert names["again"] == "Wang"


async def test_add_a_function(monkeypatch):
    """Its reading is audited, and an operation may answer nothing."""
    module = ModuleType("counts")
    monkeypatch.setitem(sys.modules, "counts", module)
    vars(module).update(act=act, Function=Function, Patient=Patient, Records=Records, Value=Value)
    (source,) = FRAGMENTS["add-a-function"]
    nothing = '\n    @act()\n    async def rest(self) -> None:\n        """Do nothing."""\n'
    exec(source.replace("\n\n\nCOUNTS", f"\n{nothing}\n\nCOUNTS"), vars(module))
    async with local_network() as network:
        home, config = network.home("clinic"), QUIET
        options = {"passphrase": PASSPHRASE, "config": config, "functions": [module.COUNTS]}
        async with p2pmed.open_node(home, **options) as node:
            who = Demographics(
                patient=node.patients.new_pseudonym(), names=(PatientName(text="Li"),)
            )
            patient, _ = await node.patients.register(who)
        async with p2pmed.open_node(home, **options) as node:
            assert (await node.service("counts").of(patient)).records == 1
            assert [each.count for each in node.audit.of(patient)] == [1]
            assert await operation_of(node, "counts.rest")(node, Arguments({}), print) == {}
