"""A doubt names the argument which answers it, and only what is still missing."""

import ast
import re
from pathlib import Path

import pytest
from situations import by_command, by_http, new_clinic

import p2pmed
from p2pmed.medical import ClinicVisit, MedicationOrder
from p2pmed.medical.care.visits.formatters import recorded

AMOXICILLIN, TABLETS = "Amoxicillin 500 mg capsule", "Paracetamol 500 mg tablet"
ASKS = re.compile(r"(?<!can )\bconfirm (that|it|th)|\bsay why\b|\b(give|enter) (a|the) reason(?!,)")
NAMES = re.compile(r"\(--|field=|\.of\(|`p2pmed |hint=hint")


def unanswerable(path):
    """The errors of a module that ask for a confirmation, and name no option or field."""
    for call in ast.walk(ast.parse(path.read_text("utf-8"))):
        text = ast.unparse(call) if isinstance(call, ast.Raise) else ""
        if ASKS.search(text) and not NAMES.search(text):
            yield f"{path.name}:{call.lineno}"


def test_no_error_asks_for_a_confirmation_without_naming_its_argument():
    modules = (Path(p2pmed.__file__).parent / "medical").rglob("*.py")
    asked = [e for path in modules if "pages" not in path.name for e in unanswerable(path)]
    assert asked == []


async def refusal(call):
    with pytest.raises(p2pmed.P2pmedError) as caught:
        await call
    return caught.value.field, re.findall(r"`(\w+)=`", caught.value.hint)


async def test_a_stop_asks_for_all_that_is_missing(tmp_path):
    async with new_clinic(tmp_path) as clinic:
        node, order = clinic.node, {"medicine": AMOXICILLIN, "dose": "1", "times": 3, "days": 5}
        patient, _ = await node.patients.register(family="Wang", birth_date="1970-01-01")
        await node.medicines.add_allergy(patient, "Penicillin")
        for call in (node.medicines.give, node.prescriptions.issue):
            assert await refusal(call(patient, **order)) == ("because", ["because", "second"])
            assert await refusal(call(patient, **order, because="mild")) == ("second", ["second"])
        for way in (by_command, by_http):
            told = await way(clinic, "medicines.give", {"patient": patient.hex(), **order})
            assert re.findall(r"--\w+", told.text) == ["--because", "--person"]
        visit = ClinicVisit(orders=(MedicationOrder(**order),))
        assert (await node.visits.save(patient, visit)).held_needs == ("because", "second")
        saved = await node.visits.save(patient, visit, because="mild")
        assert saved.held_needs == ("second",)
        lines = "\n".join(recorded(p2pmed.to_json(saved)))
        assert ("--person" in lines, "give a reason" in lines) == (True, False)
        assert (await node.visits.save(patient, visit, happened=True)).held_needs == ()


async def test_a_doubtful_movement_names_happened(tmp_path):
    async with new_clinic(tmp_path) as clinic:
        stock = clinic.node.stock
        await clinic.node.medicines.adopt()
        await stock.receive(TABLETS, "80", lot="L1", expiry="2090-06")
        await stock.receive(AMOXICILLIN, "50", lot="E1", expiry="2020-06", sure=True)
        for moved in ((TABLETS, "500"), (AMOXICILLIN, "10")):
            assert await refusal(stock.move(*moved, "ward 2")) == ("happened", ["happened"])
