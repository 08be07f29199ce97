"""Each patient's summary against what the imported file says, read by code of this test alone.

Nothing here uses the program's own reading of FHIR: the file is plain JSON, and what a line must
say is put together from it by hand.
"""

from __future__ import annotations

import gzip
import json
from collections import Counter, defaultdict
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from published import DATA

from p2pmed.medical.patient.summaries.ips_profile import profile_faults
from p2pmed.node.operations import Arguments, operations
from p2pmed.testing.homes import local_network

FILES = sorted((DATA / "synthea-r4" / "patients").glob("*.json.gz"), key=lambda p: p.stat().st_size)
SHOWN_MAX, OF_EACH = 100, 3
UNITS = {"h": "hours", "d": "days", "wk": "weeks", "mo": "months"}

pytestmark = pytest.mark.skipif(not FILES, reason="no sample patients; set P2PMED_DATA")

Told = tuple[str, str, str, str]
"""Heading, moment, what it is about, and the line."""


def words(concept: dict[str, Any]) -> str:
    return str(concept["text"]).replace("\u200b", "")  # it has no width, and no line has it


def amount(value: dict[str, Any]) -> str:
    unit = value.get("unit", "").replace("{", "").replace("}", "")
    unit = {"mm[Hg]": "mmHg", "Cel": "°C"}.get(unit, unit)
    return f"{value['value']} {unit}".strip()


def value_of(part: dict[str, Any]) -> str:
    if "valueQuantity" in part:
        return amount(part["valueQuantity"])
    if "valueCodeableConcept" in part:
        return words(part["valueCodeableConcept"])
    if "valueString" in part:
        return str(part["valueString"])
    return "; ".join(f"{words(c['code'])} {value_of(c)}" for c in part.get("component", []))


def dose(order: dict[str, Any]) -> str:
    told = []
    for each in order.get("dosageInstruction", []):
        parts = [d["doseQuantity"]["value"] for d in each.get("doseAndRate", [])]
        if "timing" in each:
            repeat = each["timing"]["repeat"]
            times = "once" if repeat["frequency"] == "1" else f"{repeat['frequency']} times"
            unit = UNITS[repeat["periodUnit"]]
            every = unit[:-1] if repeat["period"] in ("1", "1.0") else f"{repeat['period']} {unit}"
            parts.append(f"{times} every {every}")
        if each.get("asNeededBoolean"):
            parts.append("as needed")
        parts += [words(note) for note in each.get("additionalInstruction", [])]
        told.append(", ".join(parts))
    return "; ".join(told)


def line(day: str, about: str, *parts: str, mark: str = "") -> str:
    value = "; ".join(filter(None, parts))
    said = f"{day[:10]} {about}: {value}" if value else f"{day[:10]} {about}"
    return f"{said} [{mark}]" if mark else said


def ends(period: dict[str, str]) -> str:
    end = period.get("end", "")[:10]
    return f"until {end}" if end and end != period["start"][:10] else ""


def told_by(r: dict[str, Any]) -> Told | None:
    """What a summary must say of one resource; ``None`` if it is no part of one."""
    match r["resourceType"]:
        case "Observation":
            kind = r["category"][0]["coding"][0]["code"]
            heading = {"vital-signs": "vital_signs", "social-history": "social_history"}
            code, at = words(r["code"]), r["effectiveDateTime"]
            return heading.get(kind, "results"), at, code, line(at, code, value_of(r))
        case "DiagnosticReport":
            code, at = words(r["code"]), r["effectiveDateTime"]
            return "results", at, code, line(at, code)
        case "Condition":
            code, at = words(r["code"]), r["onsetDateTime"]
            if r["clinicalStatus"]["coding"][0]["code"] == "active":
                if code == "Normal pregnancy" and at >= "2020-07":  # going on at the export
                    return "past_problems", at, code, line(at, code, mark="past")
                return "problems", at, code, line(at, code)
            over = f"until {r['abatementDateTime'][:10]}"
            return "past_problems", at, code, line(at, code, over, mark="resolved")
        case "AllergyIntolerance":
            code, at = words(r["code"]), r["recordedDate"]
            status = r["clinicalStatus"]["coding"][0]["code"].replace("active", "", 1)
            risk = "high risk" if r["criticality"] == "high" else ""
            mark = "inactive" if status else ""
            return "allergies", at, code, line(at, code, risk, mark=mark)
        case "MedicationRequest" if r["status"] == "active":
            code, at = words(r["medicationCodeableConcept"]), r["authoredOn"]
            return "medications", at, code, line(at, code, dose(r))
        case "Immunization":
            code, at = words(r["vaccineCode"]), r["occurrenceDateTime"]
            return "immunizations", at, code, line(at, code)
        case "Procedure":
            code, at = words(r["code"]), r["performedPeriod"]["start"]
            return "procedures", at, code, line(at, code, ends(r["performedPeriod"]))
        case "CarePlan":
            code, at = words(r["category"][0]), r["period"]["start"]
            steps = [
                f"{words(a['detail']['code'])} ({a['detail']['status'].replace('-', ' ')})"
                if a["detail"]["status"] != "completed"
                else words(a["detail"]["code"])
                for a in r["activity"]
            ]
            mark = "completed" if r["status"] == "completed" else ""
            steps = list(dict.fromkeys(steps))
            return "plan", at, code, line(at, code, *steps, ends(r["period"]), mark=mark)
    return None


def expected(document: dict[str, Any]) -> dict[str, list[Told]]:
    found = defaultdict(list)
    for entry in document["entry"]:
        if told := told_by(entry["resource"]):
            found[told[0]].append(told)
    return found


def faults(said: list[Told], shown: tuple[str, ...], left_out: int) -> Iterator[str]:
    """What a heading lacks, has from elsewhere, or leaves out although it is new."""
    lines = Counter(each[3] for each in said)
    yield from (f"from elsewhere: {each}" for each in Counter(shown) - lines)
    if len(said) <= SHOWN_MAX:
        yield from (f"missing: {each}" for each in lines - Counter(shown))
        return
    if len(shown) + left_out != len(said):
        yield f"{left_out} left out of {len(said)}, and {len(shown)} shown"
    kinds = defaultdict(list)
    for _, at, about, text in said:
        kinds[about].append((at[:10], text))
    for about, several in kinds.items():
        days = sorted((day for day, _ in several), reverse=True)[:OF_EACH]
        texts = {text for _, text in several}
        there = sorted((each[:10] for each in shown if each in texts), reverse=True)
        if there != days:
            yield f"{about}: of {there}, not {days}"


async def compared(paths: list[Path]) -> int:
    """Import each patient and compare the summary with the file; how many lines agreed."""
    agreed, wrong = 0, []
    async with local_network("clinic") as network:
        (node,) = network.nodes
        known: set[bytes] = set()
        for path in paths:
            await operations()["import.fhir"](node, Arguments({"paths": [str(path)]}), print)
            (patient,) = set(node.patients.known()) - known
            known.add(patient)
            summary = await node.summaries.assemble(patient)
            raw = gzip.decompress(path.read_bytes())
            said = expected(json.loads(raw, parse_float=str, parse_int=str))
            shown = {each.section.name: each for each in summary.headings}
            found = profile_faults(summary.document)
            for name in {*said, *shown}:
                heading = shown.get(name)
                lines, left = (heading.lines, heading.left_out) if heading else ((), 0)
                found += [f"{name}: {fault}" for fault in faults(said[name], lines, left)]
                agreed += len(lines)
            wrong += [f"{path.name}: {fault}" for fault in found]
    assert wrong == [], "\n".join(wrong[:50])
    return agreed


async def test_a_summary_says_what_the_file_says() -> None:
    """Of patients of all sizes: no value is missing, and none is from elsewhere."""
    assert await compared([FILES[0], FILES[len(FILES) // 2], FILES[-1]]) > 300


@pytest.mark.slow
@pytest.mark.timeout(3_600)
async def test_every_summary_says_what_its_file_says() -> None:
    """The same of all of them, in one home."""
    assert await compared(FILES) > 20_000
