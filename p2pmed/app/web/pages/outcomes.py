"""What the page after a form shows: lines, warnings apart, codes to print, and who is who."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping
from functools import partial
from itertools import islice
from typing import Any, Final

from markupsafe import Markup

from p2pmed.app.web.pages.answer_terms import with_terms
from p2pmed.app.web.pages.patient_digits import with_patient_names
from p2pmed.app.web.pages.references import References
from p2pmed.app.web.pages.site import Site
from p2pmed.app.web.pages.square_codes import draw_square_code
from p2pmed.app.web.pages.task_search import is_technical
from p2pmed.functions.columns import EMPTY, field_lines, verdict_lines
from p2pmed.functions.function import DeclaredOperation
from p2pmed.sentences import Row, say, severity_of, with_values

RECEIPT: Final = frozenset({"id", "level", "verdict", "contradicts", "height", "ledger", "meaning"})
"""Fields of whatever an act has written."""
PATIENTS: Final = frozenset({"patient", "one", "other"})
"""Fields of answers in which a patient's number stands."""
PSEUDONYM: Final = re.compile(r"[0-9a-f]{32}")
ID: Final = re.compile(r"(?:[0-9a-f]{32}){1,2}")
PEOPLE_MAX: Final = 50
DIGITS_MIN: Final = 8
"""Answers shorten a number to no less; a shorter value may be a count."""


async def outcome(
    site: Site, operation: DeclaredOperation, answer: Mapping[str, Any]
) -> dict[str, Any]:
    """What ``answer.html`` needs."""
    good, lines = outcome_lines(operation, answer or {})
    people = await site.frame.people(islice(_unnamed(answer), PEOPLE_MAX))
    names = {each.hex(): person.name for each, person in people.items()}
    lines = [with_values(each, partial(_named, names)) for each in lines]
    references = _references({} if is_technical(operation) else answer)
    lines = [references.marked(each) for each in lines]
    if operation.operation == "import.fhir":  # other forms for programs show ids on purpose
        lines = await with_patient_names(site, lines)
    plain, warnings = _parted(lines) if good else (lines, [])
    return {
        "good": good,
        "lines": plain,
        "warnings": warnings,
        "references": references.notes,
        "codes": list(_codes(answer, site.frame.printed)),
        "people": [(site.handles.handle(each), person) for each, person in people.items()],
    }


def outcome_lines(
    operation: DeclaredOperation, answer: Mapping[str, Any]
) -> tuple[bool, list[str]]:
    """Whether it is as hoped for, and lines without the receipt: the page says that itself."""
    good, answer = operation.is_good(answer), with_terms(answer, operation.response())
    if not operation.writes:
        return good, operation.lines(answer)
    usual = verdict_lines(answer)
    if not good:
        more = [line for line in operation.lines(answer) if line not in usual]
        return good, [say(answer["meaning"]), *more]
    if operation.words in (None, field_lines):
        own = {name: each for name, each in answer.items() if _is_for_people(name, each)}
        return good, field_lines(own)
    return good, [line for line in operation.lines(answer) if line not in usual]


def _is_for_people(name: str, value: Any) -> bool:
    """Of what a step has written, the receipt and the ids of other entries are for programs."""
    values = value if isinstance(value, list) else [value]
    are_ids = name not in PATIENTS and all(ID.fullmatch(str(each)) for each in values)
    return name not in RECEIPT and value not in EMPTY and not are_ids


def _named(names: Mapping[str, str], value: str) -> str:
    """A patient's name in place of her number, or of its first digits."""
    number = value.strip()
    if len(number) < DIGITS_MIN:
        return value
    return next((name for each, name in names.items() if name and each.startswith(number)), value)


def _references(answer: Any) -> References:
    """The answer's ids, those of its patients who have a name there, and its papers' numbers."""
    fields = [*_each(answer)]
    values = (e for _, _, each in fields for e in (each if isinstance(each, list) else [each]))
    return References(
        {*_vials(answer), *(e for e in values if isinstance(e, str) and ID.fullmatch(e))},
        (str(each) for of, name, each in fields if name == "patient" and of.get("name")),
        (each for _, name, each in fields if name == "number" and len(str(each)) == DIGITS_MIN),
    )


def _vials(answer: Any) -> Iterator[str]:
    """Answers have only the first digits of a vial's id."""
    return (each for _, name, each in _each(answer) if name == "vial" and isinstance(each, str))


def _parted(lines: Iterable[str]) -> tuple[list[str], list[list[str]]]:
    """Lines, and warnings, each with the rows that it announces."""
    plain, warnings, announced = list[str](), list[list[str]](), False
    for line in lines:
        if announced and isinstance(line, Row):
            warnings[-1].append(line)
        elif severity_of(line):
            warnings.append([line])
            announced = line.endswith(":")
        else:
            plain.append(line)
            announced = False
    return plain, warnings


def _each(answer: Any) -> Iterator[tuple[Mapping[str, Any], str, Any]]:
    """Every field of an answer, with the object in which it stands."""
    if isinstance(answer, list):
        for each in answer:
            yield from _each(each)
    elif isinstance(answer, dict):
        for name, each in answer.items():
            yield answer, name, each
            yield from _each(each)


def _unnamed(answer: Any) -> Iterator[bytes]:
    """Patients whom an answer names by their numbers only."""
    for of, name, each in _each(answer):
        if name in PATIENTS and "name" not in of and PSEUDONYM.fullmatch(str(each)):
            yield bytes.fromhex(each)


def _codes(answer: Any, printed: tuple[str, ...]) -> Iterator[Markup]:
    """What somebody scans: drawn, to be printed."""
    for _, _, each in _each(answer):
        if isinstance(each, str) and each.startswith(printed):
            yield draw_square_code(each)
