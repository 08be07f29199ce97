"""Load, fill in and save every FHIR Questionnaire in some folders, and count how it goes.

``python tools/count_forms.py FOLDER...`` uses a clinic in a temporary folder. It ends with 1 unless
nine in ten load, and each that loads is saved or names what it lacks.
"""

from __future__ import annotations

import asyncio
import json
import sys
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import suppress
from datetime import date
from decimal import Decimal
from pathlib import Path
from typing import Any, Final

from p2pmed import Node
from p2pmed.errors import P2pmedError
from p2pmed.medical import Demographics, PatientName
from p2pmed.medical.care.forms.filled_form import FilledItem
from p2pmed.testing import local_network

ROUNDS_MAX: Final = 30
TYPED: Final = {
    "boolean": ("yes", "no"),
    "time": ("10:30",),
    "url": ("https://clinic.example",),
    **dict.fromkeys(("date", "dateTime"), (str(date.today()), "2020-03-01")),
    **dict.fromkeys(
        ("string", "text", "open-choice"),
        ("A", "An answer", "0123456789012", "An answer of some length"),
    ),
}


def forms_in(folders: Sequence[str]) -> Iterator[Path]:
    """Files that are one Questionnaire each; a copy of another is left out."""
    seen = set()
    for path in sorted(each for folder in folders for each in Path(folder).rglob("*.json")):
        raw = path.read_bytes()
        with suppress(ValueError, AttributeError):
            if json.loads(raw).get("resourceType") == "Questionnaire" and raw not in seen:
                seen.add(raw)
                yield path


def _answers(asked: FilledItem) -> Sequence[Any]:
    """What somebody might answer, the likeliest first."""
    item = asked.item
    if asked.offer.options:
        keys, least = [e.key for e in asked.offer.options], item.says("questionnaire-minOccurs")
        return [keys[:least]] if least else keys
    if item.type in ("integer", "decimal", "quantity"):
        limits = [item.says(name) for name in ("minValue", "maxValue")]
        numbers = [*(each for each in limits if isinstance(each, int | Decimal)), 50, 2, 170]
        unit = item.units[0].code if item.type == "quantity" and item.units else ""
        return [f"{number} {unit}".strip() for number in numbers]
    return TYPED.get(item.type, ())


def _put(answers: dict[str, Any], asked: FilledItem, answer: Any) -> None:
    for group in asked.path[:-1:2]:
        answers = answers.setdefault(str(group), [{}])[0]
    answers[asked.item.link_id] = answer


async def _fill(node: Node, patient: bytes, url: str) -> None:
    """Answer all that is asked, and what is marked otherwise; then save. Raises if that fails."""
    form, answers, tried = await node.forms.form(url), dict[str, Any](), Counter[str]()
    for _ in range(ROUNDS_MAX):
        before = tried.total()
        for asked in (await node.forms.filled(form, answers, patient)).every():
            is_open = asked.is_asked and asked.item.is_question and not asked.is_fixed
            is_wanted = asked.fault or not (asked.answers or tried[asked.name])
            if asked.is_contradicted:
                _put(answers, asked, None)
                tried[asked.name] += 1
                break
            if is_open and is_wanted and (left := _answers(asked)[tried[asked.name] :]):
                _put(answers, asked, left[0])
                tried[asked.name] += 1
        if tried.total() == before:
            break
    await node.forms.fill(patient, url, answers)


async def tried(node: Node, patient: bytes, path: Path) -> tuple[str, str]:
    """How it went with one form, and why if it was not saved."""
    try:
        [form] = (await node.forms.take(await asyncio.to_thread(path.read_bytes), path.name)).forms
    except P2pmedError as error:
        return "refused", str(error)
    try:
        await _fill(node, patient, form.url)
    except P2pmedError as error:
        return "names what it lacks" if form.lacks else "WRONG", str(error)
    finally:
        await node.forms.remove(form.url)
    return "saved", ""


async def main(folders: Sequence[str]) -> int:
    """Print each form that was not saved, and the counts."""
    counts = Counter[str]()
    async with local_network("hospital") as network:
        [node] = network.nodes
        who = Demographics(
            patient=node.patients.new_pseudonym(), names=(PatientName(text="Wang Mei"),)
        )
        patient, _ = await node.patients.register(who)
        for path in forms_in(folders):
            how, why = await tried(node, patient, path)
            counts[how] += 1
            if why:
                print(f"{how}: {path}: {why[:200]}")
    print(f"{counts.total()} forms:", ", ".join(f"{n} {how}" for how, n in counts.most_common()))
    return int(bool(counts["WRONG"]) or 10 * counts["refused"] > counts.total())


if __name__ == "__main__":
    sys.exit(asyncio.run(main(sys.argv[1:])))
