"""Type checkers catch misspelt names, although the packages load theirs on demand."""

import os
import re
import subprocess
import sys
import textwrap
from pathlib import Path

import pytest

PROGRAM = """\
import p2pmed
from p2pmed.medical import Dispense, Encounter
from p2pmed.medical import Encountr  # wrong
from p2pmed.testing import Simulaton  # wrong

class Beds(p2pmed.Machine[str]):
    @p2pmed.command
    def take(self, bed: str) -> str:
        return self.rows.setdefault(bed, "Wang")

async def main(node: p2pmed.Node) -> None:
    p2pmed.join("folder", "invitation")
    p2pmed.jion  # wrong
    node.machin  # wrong
    await node.machine(Beds).once("key").take("B3")
    await node.machine(Beds).take(3)  # wrong
    async for event in node.events(kinds=[Dispense]):
        if event.body:
            print(event.body.gtin)
            print(event.body.gtn)  # wrong

from p2pmed.medical import ClinicVisit, Measurements, MedicationOrder, Quantity, Unit, replace

async def visit(node: p2pmed.Node, record: bytes) -> None:
    stored = (await node.visits.read(record)).visit
    if temperature := stored.measurements.temperature:
        print(temperature.value, temperature.unit)
        print(temperature.valeu)  # wrong
    order = stored.orders[0]
    if order.unit and order.frequency and order.route:
        print(order.unit.value, order.frequency.value, order.route.snomed)
        print(order.route.snowed)  # wrong
    replace(order, dose=1.5, frequency="bd")
    replace(stored.measurements, weight=70.5, pulse=Quantity(value=72.0, unit="/min"))
    MedicationOrder(medicine="Zinc", dose=1, unit=Unit.TABLET)
    MedicationOrder(medicine="Zinc", dosis=1)  # wrong
    MedicationOrder(medicine="Zinc", days="five")  # wrong
    Measurements(weight=[70])  # wrong
    Quantity(value="70", unit="kg")  # wrong
    ClinicVisit(orders=("Zinc",))  # wrong
    async for seen in node.patients.follow(Encounter):
        print(seen.typed.period_strat)  # wrong
        print(seen.typed.period_start[:10])
    Encounter(patient=record, period_start=20270301)  # wrong

from p2pmed.medical import VisitDiagnosis

async def conversions(node: p2pmed.Node, patient: str) -> None:
    visit = ClinicVisit(complaints=["Cough"], takes="Warfarin")
    print(visit.complaints + ("Fever",))
    print(VisitDiagnosis("Gout", certainty="suspected").certainty.value)
    ClinicVisit(danger_handled="sent", orders=MedicationOrder(medicine="X", skin_test="negative"))
    await node.visits.save(patient, visit, close=["Cough"], leave_open="Fever")
    await node.visits.save(patient, {"complaints": ["Cough"]})
    await node.visits.record(patient, reasons=["Cough"])
    await node.visits.record(patient, reasons=[3])  # wrong
    await node.patients.register(family="Wang", given="Mei")
    await node.patients.register(famly="Wang")  # wrong
    node.service("mesh").stauts  # wrong
    node.service("beds").anything
    p2pmed.from_json(ClinicVisit, {}).ordres  # wrong

from dataclasses import dataclass
from p2pmed.medical import missing_fields, record_type

@record_type("anc.risk", category="general")
@dataclass(frozen=True)
class Risk:
    weeks: int

async def own_records(node: p2pmed.Node, patient: str) -> None:
    Risk(weeks="ten")  # wrong
    added = await node.patients.add(Risk(10), patient=patient)
    await node.patients.add({"weeks": 10}, patient=patient)  # wrong
    await node.patients.amend(added.id, replace(Risk(10), weeks=11), reason="typing-error")
    await node.visits.save(patient, ClinicVisit(), records=[Risk(10)])
    await node.visits.save(patient, ClinicVisit(), records=["ten"])  # wrong
    newest = await node.charts.newest(patient, Risk)
    print(newest.typed.weeks)  # wrong
    for match in (await node.charts.find_newest(Risk, {"weeks": 10})).patients:
        print(match.typed.weeks + 1, missing_fields(match.typed))
        print(match.typed.weesk)  # wrong
    async for seen in node.patients.follow(Risk):
        print(seen.typed.weesk)  # wrong
    for item in await node.patients.timeline(patient):
        if isinstance(typed := item.typed, Risk):
            print(typed.weeks + 1)

from p2pmed.functions import Patient

def own_operation(patient: Patient) -> str:
    return patient.hex()

from p2pmed.medical import Records
from p2pmed.testing import local_network

class Quota(p2pmed.Application):
    def attach(self, node: p2pmed.Node) -> None:
        node.patients.is_known(b"")

async def every_way_to_a_node(records: Records) -> None:
    records.visits.raed  # wrong
    records.desk.ring(b"").nothing  # wrong
    async with p2pmed.open_node("home", applications=[Quota()]) as opened:
        opened.patients.is_known(b"")
        opened.patients.is_known(3)  # wrong
        opened.mesh.adopted["mu"].patients.is_known(b"")
    p2pmed.open_node("home", pasphrase="")  # wrong
    (await p2pmed.connect("home")).cashier.nothing  # wrong
    p2pmed.NodeThread(p2pmed.join("folder", "invitation")).node.patients.is_known(b"")
    async with local_network("clinic") as network:
        network.nodes[0].patients.is_known(b"")
"""
ROOT = Path(__file__).parents[1]
EXAMPLES = [
    each for name in ("function", "join", "web") for each in ROOT.glob(f"examples/{name}/*.py")
]
FRAGMENT = """\
import p2pmed
async def main(node: p2pmed.Node) -> None:
"""


def programs():
    """Each page's ``python`` blocks, which run as one program, and its calls on a ``node``."""
    for page in (ROOT / "README.md", *ROOT.glob("docs/library/*.md")):
        text, name = page.read_text("utf-8"), page.stem.replace("-", "_")
        yield name, "".join(re.findall(r"(?ms)^```python\n(.*?)^```$", text))
        for number, block in enumerate(re.findall(r"(?ms)^```py\n(.*?)^```$", text)):
            if re.match(r"(\w+ = )?await node\.", block):
                yield f"{name}{number}", FRAGMENT + textwrap.indent(block, "    ")


CHECKERS = {
    "mypy": [
        "--follow-imports=silent",
        "--check-untyped-defs",
        "--config-file=",
        "--cache-dir=.mypy_cache/callers",
    ],
    "pyright": ["--pythonpath", sys.executable],
}


@pytest.mark.slow
@pytest.mark.timeout(900)
@pytest.mark.parametrize("checker", CHECKERS)
def test_exactly_the_wrong_lines_are_reported(checker, tmp_path):
    """``tox -e types`` runs it. The manual's programs and the examples have no wrong line."""
    pytest.importorskip(checker)
    (tmp_path / "program.py").write_text(PROGRAM)
    for name, text in programs():
        (tmp_path / f"page_{name}.py").write_text(text, "utf-8")
    for each in EXAMPLES:
        (tmp_path / each.name).write_bytes(each.read_bytes())
    done = subprocess.run(
        [sys.executable, "-m", checker, *CHECKERS[checker], *tmp_path.glob("*.py")],
        cwd=Path(__file__).parents[1],
        # Pyright asks no registry then, and finds what the examples import.
        env=os.environ
        | {"PYRIGHT_PYTHON_IGNORE_WARNINGS": "1", "PYTHONPATH": str(ROOT / "examples/web")},
        capture_output=True,
        text=True,
        check=False,
    )
    reported = {int(line) for line in re.findall(r"program\.py:(\d+):.* error", done.stdout)}
    wrong = {n for n, line in enumerate(PROGRAM.splitlines(), 1) if line.endswith("# wrong")}
    assert reported == wrong, done.stdout + done.stderr
    assert not re.findall(r".*(?<!program)\.py:\d+:.* error.*", done.stdout)
