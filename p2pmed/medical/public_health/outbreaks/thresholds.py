"""The table of thresholds: its spreadsheet, its reader, and the one that ships. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from functools import cache, lru_cache
from importlib.resources import files
from typing import Final

import msgspec

from p2pmed.errors import INPUT_ERRORS
from p2pmed.functions.importing.cells import RowCells, invalid_cell_error
from p2pmed.functions.sheet_tables import Sheet
from p2pmed.functions.table_files import IgnoredContent
from p2pmed.medical.catalogue import ConceptCatalogue, ConceptRow, shipped_catalogue
from p2pmed.medical.oversight.reports import (
    FEVER,
    Line,
    ReportDefine,
    codes_in,
    has_illness,
    has_name,
    months_of,
    must_be_understood,
)
from p2pmed.medical.public_health.outbreaks.rules import (
    LONG_THRESHOLDS_MAX,
    OutbreakDefine,
    Threshold,
)
from p2pmed.medical.public_health.outbreaks.signals import BASELINES
from p2pmed.wire.hashing import labelled_digest

EPISODE_DAYS: Final = 28
"""After so long without a record, the same illness is a new case, as in the weekly report."""
_OF_CASES: Final = ("label", "count", "codes", "words", "age", "follow")
"""Columns in which the rows of one illness agree."""

SHEET: Final = Sheet(
    vocabulary="thresholds",
    columns=Threshold.__struct_fields__,
    needed=("illness", "codes", "rule", "number", "level", "source"),
    example=files(__package__).joinpath("thresholds.csv").read_text("utf-8"),
    lines_max=LONG_THRESHOLDS_MAX,
    loaded_by="outbreaks.publish",
)


@cache
def shipped() -> OutbreakDefine:
    """What counts where no county has published a table. No clinician has confirmed it."""
    return OutbreakDefine(thresholds=read_thresholds(SHEET.example)[0])


@lru_cache(maxsize=4)
def with_notified(
    table: tuple[Threshold, ...],
    catalogue: ConceptCatalogue,
    classes: tuple[tuple[str, ...], ...] = (),
) -> tuple[Threshold, ...]:
    """A table, and a row for each notifiable illness, and each test for one, that it lacks.

    ``classes`` has the ids of the illnesses in each class of the law. Raises as ``must_fit``.
    """
    must_fit(("outbreak.define", row) for row in table)
    rows, notified = list(table), [each for each in catalogue.rows.values() if each.notify]
    for illness in notified:
        is_classed = any(illness.id in each for each in classes)
        if (
            row := _by_law(illness, rows, classes)
            if is_classed
            else _missing_threshold(illness, rows)
        ):
            rows.append(row)
    for test in (each for each in catalogue.of("test") if each.about):
        wider = (catalogue.by_code(each.partition("-")[0]) for each in test.about)
        within = (e for e in notified if has_illness(test.about, [e.code.replace(".", "")]))
        proven = next((each for each in (*wider, *within) if each and each.notify), None)
        wanted = (each for row in rows if row.count == "tests" for each in row.codes)
        is_counted = any(each in (test.id, test.code) or has_name(test, each) for each in wanted)
        if proven and not is_counted and (row := one_case_of(proven)):
            own = {"illness": test.id.replace(".", "_")[:24], "label": test.name()[:80]}
            rows.append(msgspec.structs.replace(row, **own, count="tests", codes=(test.id,)))
    return tuple(rows)


def _missing_threshold(illness: ConceptRow, rows: Sequence[Threshold]) -> Threshold | None:
    row, is_watched = one_case_of(illness), any(_watches(each, illness) for each in rows)
    return row if row and row.illness not in illnesses_of(rows) and not is_watched else None


def _warns_of_one_case(
    illness: ConceptRow, rows: Sequence[Threshold], classes: Iterable[tuple[str, ...]]
) -> bool:
    others = {name[:24] for each in classes if illness.id not in each for name in each}
    warning = (e for e in rows if e.level == "warn" and e.illness not in others)
    return any(_takes_one(each) and _counts(each, illness) for each in warning)


def _by_law(
    illness: ConceptRow, rows: Sequence[Threshold], classes: Iterable[tuple[str, ...]]
) -> Threshold | None:
    """The row that is lacking for an illness of which the law wants to hear of every case.

    A threshold for an outbreak of it is not enough, nor one of an illness in another class.
    """
    if _warns_of_one_case(illness, rows, classes):
        return None
    if not (row := one_case_of(illness)) or not (same := illnesses_of(rows).get(row.illness)):
        return row
    if same.age or same.words or not _counts(same, illness):
        return msgspec.structs.replace(row, illness=_id_of_cases(illness))
    return msgspec.structs.replace(row, **{name: getattr(same, name) for name in _OF_CASES})


def _id_of_cases(illness: ConceptRow) -> str:
    """For a row of all its cases, where its own id counts something else."""
    return f"{illness.id.replace('.', '_')[:19]}_case"


def _watches(row: Threshold, illness: ConceptRow) -> bool:
    """Whether a threshold stands for an illness. Of what a place made notifiable, it wants to hear
    of every case.
    """
    usual = shipped_catalogue().by_code(illness.code)
    return _counts(row, illness) and (_takes_one(row) or bool(usual and usual.notify))


def _takes_one(row: Threshold) -> bool:
    return (row.rule, row.number) == ("cases", 1) and not (row.age or row.words)


def _counts(row: Threshold, illness: ConceptRow) -> bool:
    return row.count == "cases" and has_illness(row.codes, [illness.code.replace(".", "")])


def notified_by(row: Threshold, catalogue: ConceptCatalogue) -> list[ConceptRow]:
    """The notifiable illness that a threshold is named after, or else those that it takes in."""
    notified = [each for each in catalogue.rows.values() if each.notify]
    own = [each for each in notified if row.illness in (each.id[:24], _id_of_cases(each))]
    return own or [each for each in notified if _takes_one(row) and _counts(row, each)]


def one_case_of(illness: ConceptRow) -> Threshold | None:
    """The threshold that a single case reaches; ``None`` without a code of ICD-10."""
    codes = (re.match(r"[A-Z]\d\d(\.\d\d?)?", each) for each in (illness.code, *illness.also))
    row = Threshold(
        illness=illness.id.replace(".", "_")[:24],
        label=illness.name()[:80],
        count="cases",
        codes=tuple(each[0] for each in codes if each)[:24],
        rule="cases",
        number=1,
        level="warn",
        source=illness.source,
    )
    return row if row.codes else None


def read_thresholds(text: str) -> tuple[tuple[Threshold, ...], IgnoredContent]:
    """The rows of a spreadsheet. Raises ``Invalid`` that names the line."""
    rows, left_out = SHEET.read(text, lambda cells: (cells.where, _threshold(cells)))
    must_fit(rows)
    return tuple(row for _, row in rows), left_out


def _threshold(cells: RowCells) -> Threshold:
    return cells.made(
        Threshold,
        label=cells["label"] or cells["illness"],
        count=(count := cells["count"].lower() or "cases"),
        codes=codes_in(cells["codes"], count),
        **{name: cells[name].casefold() for name in ("words", "age", "rule", "level")},
        **{name: cells.count(name) or 0 for name in ("number", "people", "follow")},
    )


def must_fit(rows: Iterable[tuple[str, Threshold]]) -> None:
    """Raises ``Invalid`` for a row that this program cannot judge by."""
    first: dict[str, Threshold] = {}
    for where, row in rows:
        if row.rule not in BASELINES:
            raise invalid_cell_error(where, "rule", row.rule, BASELINES)
        if row.count not in ("cases", "tests"):
            raise invalid_cell_error(where, "count", row.count, ("cases", "tests"))
        if row.age and months_of(row.age) is None:
            raise invalid_cell_error(where, "age", row.age, ("0-<5y", "5y+"))
        if not row.number:
            raise invalid_cell_error(where, "number", 0)
        if row.rule == "rate" and not row.people:
            raise invalid_cell_error(where, "people", 0)
        for name in _OF_CASES:
            if getattr(first.setdefault(row.illness, row), name) != getattr(row, name):
                raise invalid_cell_error(where, name, getattr(row, name))
        try:
            must_be_understood(definition_of([row]))
        except INPUT_ERRORS:
            raise invalid_cell_error(
                where, "illness, codes", " ".join((row.illness, *row.codes))
            ) from None


def illnesses_of(rows: Iterable[Threshold]) -> dict[str, Threshold]:
    """One row of each illness, which says what counts as its case."""
    return {row.illness: row for row in rows}


def is_fever(row: Threshold) -> bool:
    """Whether a row is about fever, which counts as in the reports: by visits, measured or told."""
    return row.count == "cases" and bool(row.codes) and all(e.startswith(FEVER) for e in row.codes)


def definition_of(rows: Iterable[Threshold]) -> ReportDefine:
    """The illnesses as the rows of a weekly report, by whose rules they are counted."""
    lines = tuple(
        Line(
            row=row.illness,
            label=row.label,
            count="visits" if is_fever(row) else row.count,
            codes=row.codes,
            only=("positive",) if row.count == "tests" else (),
            days=0 if row.count == "tests" or is_fever(row) else EPISODE_DAYS,
        )
        for row in illnesses_of(rows).values()
    )
    return ReportDefine(weekly=True, calendar="gregorian", since=0, lines=lines)


def mark_of(rows: Iterable[Threshold]) -> str:
    """Stands for what counts as a case: counts under different marks are not added up."""
    cases = sorted({(row.illness, row.count, row.codes, row.words, row.age) for row in rows})
    return labelled_digest("outbreak cases", msgspec.json.encode(cases)).hex()[:16]
