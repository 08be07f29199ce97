"""A visit on the pages: taken back as a whole."""

from __future__ import annotations

import re
from typing import Any

from p2pmed.medical.record.timeline import Mark


async def _registered(clinic: Any) -> tuple[str, bytes]:
    _, path, _ = await clinic.post("/register", name="Khin Oo", sex="male", years="37")
    [entry] = [
        each
        for each in clinic.node.desk.logs.entries(
            clinic.node.desk.own_log, 0, clinic.node.desk.logs.next_seq(clinic.node.desk.own_log)
        )
        if each.kind == "patient.register"
    ]
    return path, entry.envelope.subject


async def _entry(clinic: Any, path: str, words: str) -> str:
    link = rf'href="([^"]*/e/[^"]*)"[^>]*>(?:\s|<[^>]*>)*{words}'
    found = re.search(link, await clinic.get(path))
    assert found
    return found[1]


async def test_a_visit_is_taken_back_with_all_that_it_recorded(clinic: Any) -> None:
    """Numbers, illnesses, medicines and next date go. Another visit of that day stays, and what
    was written beside the visit is named.
    """
    path, patient = await _registered(clinic)
    node = clinic.node
    day = node.desk.days.this_day()
    await node.visits.record(patient, reasons=("Cough",), pulse="70", next_visit=day + 7)
    await clinic.post(f"{path}/allergy", to="peanut", reaction="rash")
    right = {each.id for each in await node.timelines.of(patient)}
    saved = await node.visits.record(
        patient,
        reasons=("Thirsty",),
        diagnoses=("Diabetes",),
        gives=("Metformin 500 mg, 60 tablets",),
        weight="70",
        next_visit=day + 28,
    )
    await node.visits.correct(saved.measured[0].record, weight="71")
    entry = await _entry(clinic, path, "Thirsty")
    assert "Metformin" in (await clinic.get(entry)).partition("with the visit:")[2]
    _, _, page = await clinic.post(entry, act="error", reason="wrong-patient")
    items = await node.timelines.of(patient)
    assert {each.id for each in items if Mark.RETRACTED not in each.marks} == right
    left = page.partition("but this was not")[2].partition("</ul>")[0]
    assert "peanut" in left
    assert not re.search("Metformin|Diabetes|Pulse|Weight", left)
