"""From events to the cells of a report, and from cells to its rows. Pure.

A cell is named ``row`` (the total), ``row:0-<5y:f`` (a part), or ``row:item:measure`` (stock).
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final, TypeAlias

import msgspec

from p2pmed.medical.care.vaccines import Vaccine
from p2pmed.medical.catalogue.name_spelling import normalised_name
from p2pmed.medical.fhir.repeats import caching_by_resource
from p2pmed.medical.oversight.reports.answers import NotCounted, Report, ReportRow, StockRow
from p2pmed.medical.oversight.reports.definitions import (
    OTHER,
    UNKNOWN,
    columns_of,
    has_illness,
    months_of,
    rows_of,
)
from p2pmed.medical.oversight.reports.events import Event, History, illness_of
from p2pmed.medical.oversight.reports.facts import ReportFact
from p2pmed.medical.oversight.reports.periods import Period
from p2pmed.medical.oversight.reports.rules import Line, ReportDefine
from p2pmed.medical.supply.medicines import shipped_substances
from p2pmed.medical.supply.stockbook import RARE
from p2pmed.values import replace
from p2pmed.wire.hashing import labelled_digest

Cells: TypeAlias = Mapping[str, int | None]
"""``None``: nobody can say."""
MEASURES: Final = (
    *("opening", "received", "used", "discarded", *RARE, "adjusted", "closing"),
    *("days_out", "monthly", "order"),
)
_SEX: Final = {"female": "f", "male": "m"}


class Count:
    """A period's cells, as the people are added one by one."""

    def __init__(
        self, definition: ReportDefine, period: Period, vaccines: Sequence[Vaccine]
    ) -> None:
        self.period, self._definition, self._vaccines = period, definition, vaccines
        self._lines = {line.row: line for line in rows_of(definition)}
        self._undecided = self._no_outcome = 0
        self.cells = zeros(definition)
        self.proposed = Counter[str]()
        """By row, how many count by a proposal."""
        self.people: set[bytes] = set()
        self.records: set[bytes] = set()
        """Those of the people, up to the period's end."""

    def add(self, history: History) -> None:
        """Count one person."""
        definition, period = self._definition, self.period
        self.people.add(history.person.patient)
        self.records.update(e.record for e in history.facts if e.day <= period.last.toordinal())
        with caching_by_resource():  # each visit asks again what the earlier diagnoses mean
            found = [*counted(definition, period, history, self._vaccines)]
        for cell, event in found:
            self.cells[cell] = (self.cells[cell] or 0) + 1
            if cell in self._lines and is_proposed(self._lines[cell], event):
                self.proposed[cell] += 1
        self._undecided += undecided(definition, period, history)
        self._no_outcome += sum(not fact.mark for fact, _ in history.ends(period))

    def gaps(self, known: NotCounted) -> NotCounted:
        """``known``, with what the count has found."""
        return replace(
            known,
            uncoded=known.uncoded + self._undecided,
            no_outcome=known.no_outcome + self._no_outcome,
            proposed=self.proposed.total(),
        )


def vaccines_left_out(definition: ReportDefine, vaccines: Sequence[Vaccine]) -> tuple[str, ...]:
    """Name the schedule's vaccines that no row counts, unless the report counts no doses at all."""
    rows = [line for line in definition.lines if line.count == "doses"]
    if not rows or not all(line.codes for line in rows):
        return ()
    codes = {code for line in rows for code in line.codes}
    return tuple(each.name for each in vaccines if each.code not in codes)


def counted(
    definition: ReportDefine, period: Period, history: History, vaccines: Sequence[Vaccine]
) -> Iterator[tuple[str, Event]]:
    """Each cell to which a person adds one, with the reason."""
    events: dict[str, list[Event]] = {}
    for event in history.events(period, vaccines):
        events.setdefault(event.count, []).append(event)
    cases, placed = events.get("cases", []), list[Event]()
    for line in rows_of(definition):
        if line.count not in events and line.count not in ("people", "cohort", "cohort6"):
            continue
        if line.count == "cases":
            found = [each for each in cases if _fits(line, each, line.only or ("new",))]
            if line.row == OTHER:
                found = [each for each in found if _is_other_illness(each, placed)]
            placed += found
        elif line.count in ("cohort", "cohort6"):
            cohort = history.cohort(period, line.codes, line.count)
            found = [each for each in cohort if _fits(line, each, line.only)]
        else:
            some = events.get("visits" if line.count == "people" else line.count, ())
            found = [each for each in some if _fits(line, each, line.only)]
            if line.count in ("tests", "given"):
                found = [e for e in found if e.fact and history.is_called(e.fact, line.codes)]
            if line.count in ("tests", "given", "doses"):  # typed twice, or by two devices
                found = list({(each.day, each.codes): each for each in found}.values())
        for event in found[:1] if line.count == "people" else found:
            yield line.row, event
            if part := _part(line, history, event.day):
                yield f"{line.row}:{part}", event


def is_proposed(line: Line, event: Event) -> bool:
    """Whether a row counts an event only by a proposal for words that wait to be coded."""
    if event.count == "visits":
        return not has_illness(line.codes, (e for e in event.codes if e not in event.proposed))
    return bool(line.codes and event.fact and event.fact.is_proposed)


def undecided(definition: ReportDefine, period: Period, history: History) -> int:
    """How many of a person's medicines a row might mean, although no code or exact name says so."""
    lines = [line for line in definition.lines if line.count == "given"]
    return sum(
        any(_fits(line, event, line.only) and _may_mean(line, fact, history) for line in lines)
        for event in history.given(period)
        if (fact := event.fact)
    )


def _may_mean(line: Line, fact: ReportFact, history: History) -> bool:
    """A definition may give only a part of a name. That never counts, and must not vanish."""
    parts = (e for e in line.codes if not shipped_substances().called(e, ["allergen"]))
    is_alike = any(normalised_name(each) in normalised_name(fact.text) for each in parts)
    return fact.mark == "waits" or (is_alike and not history.is_called(fact, line.codes))


def _is_other_illness(case: Event, placed: Sequence[Event]) -> bool:
    """A birth is no illness: it is a case only in a row that names its code."""
    is_birth = case.fact and case.fact.row == "childbirth" and not case.fact.is_proposed
    return not (is_birth or _is_placed(case, placed))


def _is_placed(case: Event, placed: Sequence[Event]) -> bool:
    """Whether a row has a case, or has the later record that confirmed it."""
    if case.marks != ("new",) or case.fact is None:
        return case in placed
    return any(each.fact and illness_of(each.fact) == illness_of(case.fact) for each in placed)


def _fits(line: Line, event: Event, wanted: Sequence[str]) -> bool:
    if not all(word in event.marks for word in wanted):
        return False
    if line.count in ("doses", "infants"):
        return event.codes[0] in line.codes
    return line.count in ("tests", "given") or has_illness(line.codes, event.codes)


def _part(line: Line, history: History, day: int) -> str:
    band = UNKNOWN if line.ages else ""
    if line.ages and (months := history.months(day)) is not None:
        band = [each for each in line.ages if (months_of(each) or (0,))[0] <= months][-1]
    sex = _SEX.get(history.person.gender, UNKNOWN) if line.by_sex else ""
    return f"{band}:{sex}".strip(":")


def zeros(definition: ReportDefine) -> dict[str, int | None]:
    """Every cell that counts people or their visits."""
    lines = (line for line in rows_of(definition) if line.count != "stock")
    parts = ((line.row, part) for line in lines for part in ("", *columns_of(line)))
    return {f"{row}:{part}".rstrip(":"): 0 for row, part in parts}


def added(several: Iterable[Cells]) -> dict[str, int | None]:
    """Cell by cell; a sum with an unknown part is unknown."""
    total: dict[str, int | None] = {}
    for cells in several:
        for name, value in cells.items():
            held = total.get(name, 0)
            total[name] = None if value is None or held is None else held + value
    return total


def report_rows(
    definition: ReportDefine, cells: Cells, proposed: Mapping[str, int] | None = None
) -> Iterator[ReportRow]:
    """The rows that are not stock. ``proposed`` has, by row, how many count by a proposal."""
    for line in (each for each in rows_of(definition) if each.count != "stock"):
        total, whole = cells.get(line.row), cells.get(line.of)
        yield ReportRow(
            row=line.row,
            label=line.label,
            count=line.count,
            total=total,
            parts={part: cells.get(f"{line.row}:{part}") for part in columns_of(line)},
            of=whole,
            proposed=(proposed or {}).get(line.row, 0),
            percent=(200 * total + whole) // (2 * whole) if whole and total is not None else None,
        )


def stock_rows(cells: Cells, names: Mapping[str, str]) -> Iterator[StockRow]:
    """A row for each item."""
    for cell in sorted(
        each.removesuffix(":opening") for each in cells if each.endswith(":opening")
    ):
        name = names.get(item := cell.partition(":")[2], item)
        figures = {each: cells.get(f"{cell}:{each}") for each in MEASURES}
        if figures["received"] is not None:  # a report stores these only where there were any
            figures |= {each: cells.get(f"{cell}:{each}", 0) for each in RARE}
        yield StockRow(row=cell, name=name, **figures)


def mark(report: Report) -> str:
    """Stands for the numbers that a page has shown."""
    return labelled_digest("shown", msgspec.json.encode((report.rows, report.stock))).hex()[:16]
