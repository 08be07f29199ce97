"""A facility's cases, as the reports count them; and its weekly counts, as the county gets them.

Rule: only a published village, or else the facility's place, stands for where somebody lives: an
address may name a person. A case in a closed part of a record is in no count.
"""

from __future__ import annotations

import re
import unicodedata
from collections.abc import AsyncIterator, Collection, Iterable, Sequence
from functools import lru_cache
from operator import attrgetter
from typing import TYPE_CHECKING, Final

import msgspec

from p2pmed.functions.calendars import DAY_ZERO, Calendar
from p2pmed.medical.fhir.repeats import caching_by_resource
from p2pmed.medical.oversight.reports import (
    REPORT_FACTS_VIEW,
    Cell,
    History,
    Period,
    Person,
    ReportFact,
    has_illness,
    illness_of,
    months_of,
    ordinal,
    period_reader,
    tally,
)
from p2pmed.medical.patient.chart import fhir_date_range
from p2pmed.medical.public_health.outbreaks.rules import VILLAGES_MAX, Threshold
from p2pmed.medical.public_health.outbreaks.signals import Counts, date_of, monday, runs
from p2pmed.medical.public_health.outbreaks.thresholds import (
    EPISODE_DAYS,
    definition_of,
    illnesses_of,
    is_fever,
)
from p2pmed.values import Redacted
from p2pmed.wire.hashing import labelled_digest

if TYPE_CHECKING:
    from p2pmed.medical.context import Records
    from p2pmed.medical.public_health.outbreaks.context import OutbreaksContext

_DAY_ZERO: Final = DAY_ZERO.toordinal()
AGAIN_DAYS: Final = 14
"""Another code of the same row, or another positive test, so soon after is no second case."""


class Case(Redacted, kw_only=True):
    """One person's episode of a notifiable illness."""

    illness: str
    onset: int
    """The day of care, unless the record has an earlier day of onset."""
    person: Person
    fact: ReportFact
    months: int | None
    is_confirmed: bool
    died: bool
    """Of this illness, as somebody has recorded."""
    no_cause: bool = False
    """Died uncured within ``EPISODE_DAYS``, or on an unknown day; nobody recorded of what."""
    is_proposed: bool = False
    """It counts only by a proposal for words that wait to be coded."""
    is_diagnosed: bool = False
    """Somebody has diagnosed it without a doubt."""

    @property
    def name(self) -> bytes:
        """Its contacts know it by this; the visit's id is sealed, and goes with an erasure."""
        return labelled_digest("outbreak case", self.fact.first + self.fact.visit.encode())[:8]


def span(first: int, last: int) -> Period:
    """Some days as a period of the reports."""
    return Period(name="", first=date_of(first), last=date_of(last), calendar=Calendar.GREGORIAN)


async def cases_in(
    node: OutbreaksContext, rows: Sequence[Threshold], weeks: Collection[int]
) -> list[Case]:
    """Those seen here in some weeks, by their onset; also the secret ones."""

    async def counted() -> tuple[Case, ...]:
        found = [case for run in runs(weeks) async for case in _cases(node, rows, span(*run))]
        return (*sorted(found, key=lambda each: (each.onset, each.fact.at, each.fact.record)),)

    requested = (*rows,), {*weeks}, node.codes.catalogue(), node.medicines.tables
    return [*await node.timelines.kept.across("outbreak cases", requested, counted)]


async def _cases(
    node: OutbreaksContext, rows: Sequence[Threshold], period: Period
) -> AsyncIterator[Case]:
    definition, illnesses = definition_of(rows), illnesses_of(rows)
    codes = [code for row in illnesses.values() if row.count == "cases" for code in row.codes]
    async for history in period_reader.histories_with(node, period, definition.lines, codes):
        with caching_by_resource():  # each visit asks again what the earlier diagnoses mean
            counted = [*tally.counted(definition, period, history, ())]
        for cell, event in counted:
            row, fact = illnesses.get(cell), event.fact
            if row is None or fact is None or _is_again(row, history, fact):
                continue
            if case := _case(row, history, fact):
                yield case


def _is_again(row: Threshold, history: History, fact: ReportFact) -> bool:
    """Whether this facility has just counted the person: for diarrhoea, say, that is cholera."""
    if is_fever(row):
        return False
    earlier = history.facts[: history.facts.index(fact)]
    recent = (e for e in earlier if e.here and not e.is_closed and fact.day - e.day <= AGAIN_DAYS)
    if row.count == "tests":
        positive = (each for each in recent if each.mark == "positive" and each.day < fact.day)
        return any(history.is_called(each, row.codes) for each in positive)
    ill = (each for each in recent if each.what == "illness" and has_illness(row.codes, each.codes))
    return any(illness_of(e) != illness_of(fact) and not e.is_ruled_out for e in ill)


def _causes(history: History) -> list[ReportFact]:
    """The cause of death that any place wrote last, if it is coded and not ruled out since."""
    said = [each for each in history.of("illness") if each.is_fatal]
    last = max((each.written_ms for each in said), default=0)
    denied = [e.codes for e in history.of("denial") if e.is_fatal and e.written_ms > last]
    return [
        e
        for e in said
        if e.written_ms == last
        and (e.codes or e.row)
        and e.codes not in denied
        and not e.is_proposed
    ]


def _case(row: Threshold, history: History, fact: ReportFact) -> Case | None:
    """Somebody of unknown age counts in every band: a missed case costs more than a false one."""
    months, (least, under) = history.months(fact.day), months_of(row.age) or (0, None)
    if months is not None and not least <= months < (under or months + 1):
        return None
    episode = [
        each
        for each in history.illnesses()
        if 0 <= each.day - fact.day <= EPISODE_DAYS and has_illness(row.codes, each.codes)
    ]
    reported = [each for each in episode if not each.is_closed]
    days = {each.day for each in reported}
    beside = (each for each in history.of("illness") if each.day in days and not each.is_closed)
    if row.words and not any(history.is_called(each, [row.words]) for each in (fact, *beside)):
        return None
    onset = ordinal(str(msgspec.json.decode(fact.dates or b"{}").get("onsetDateTime", "")))
    died = fhir_date_range(history.person.died)
    is_soon = died[0].toordinal() - fact.day <= EPISODE_DAYS if died else bool(history.person.died)
    causes = _causes(history)
    test = history.row(fact) if row.count == "tests" else None
    codes = test.about if test and test.about else row.codes
    later = [e for e in history.of("illness", "cure") if has_illness(codes, e.codes)]
    is_cured = bool(later) and later[-1].what == "cure" and later[-1].day >= fact.day
    return Case(
        illness=row.illness,
        onset=min(onset or fact.day, fact.day) - _DAY_ZERO,
        person=history.person,
        fact=fact,
        months=months,
        is_confirmed=(row.count == "tests" and not fact.is_proposed)
        or any(each.mark == "confirmed" for each in reported if row.count != "tests"),
        is_proposed=fact.is_proposed
        and (row.count == "tests" or all(e.is_proposed for e in reported)),
        is_diagnosed="diagnosed" in map(attrgetter("mark"), reported),
        died=is_soon and any(has_illness(codes, e.codes) and not e.is_closed for e in causes),
        no_cause=is_soon and not (causes or is_cured),
    )


def village_of(address: str, villages: Iterable[str], place: str) -> str:
    """The one published village that an address names, or else the facility's place."""
    text = _normalised_text(address)
    named = [each for each in villages if _sought(each) in text]
    longest = max(named, key=len, default=place)
    return longest if all(_sought(each) in _normalised_text(longest) for each in named) else place


@lru_cache(maxsize=VILLAGES_MAX)
def _sought(village: str) -> str:
    """Latin names and numbers are whole words; other scripts may be written without spaces."""
    return re.sub(r"^ (?=[^a-z\d ])|(?<=[^a-z\d ]) $", "", _normalised_text(village))


def _normalised_text(text: str) -> str:
    """Words between spaces, without case, punctuation or Latin accents."""
    bare = re.sub("[\u0300-\u036f]", "", unicodedata.normalize("NFKD", text.casefold()))
    apart = re.sub(r"([a-z]+|\d+)", r" \1 ", bare)
    kept = (" " if unicodedata.category(each)[0] in "PZ" else each for each in apart)
    return f" {' '.join(''.join(kept).split())} "


def own_counts(
    node: Records, cases: Iterable[Case], weeks: Iterable[int], villages: Sequence[str], place: str
) -> Counts:
    """An earlier week in which nothing at all was recorded here is unknown."""
    counts, today = Counts(), node.desk.days.this_day()
    counts.places[place] = {place}
    sql = "SELECT 1 FROM report_fact WHERE here = 1 AND day BETWEEN ?1 AND ?1 + 6 LIMIT 1"
    for week in weeks:
        if week == monday(today) or node.views.query(REPORT_FACTS_VIEW, sql, (week + _DAY_ZERO,)):
            counts.until[place, week] = min(week + 6, today)
    for case in (each for each in cases if not each.fact.is_closed):
        village = village_of(case.person.village, villages, place)
        counts.places[village] = {place}
        key = case.illness, village, case.onset
        counts.cases[key] += 1
        counts.deaths[key] += case.died
        counts.proposed[key] += case.is_proposed
        counts.written[key] = max(counts.written.get(key, 0), case.fact.written_ms)
    return counts


def _tables(counts: Counts) -> dict[str, dict[tuple[str, str, int], int]]:
    return {"cases": counts.cases, "deaths": counts.deaths, "proposed": counts.proposed}


def cells_of(counts: Counts, place: str, week: int) -> tuple[Cell, ...]:
    """One week for the county: ``cases:measles:3:Mu`` is Thursday's; and the last counted day."""
    cells = [
        Cell(f"{what}:{illness}:{day - week}:{village}", number, True)
        for what, table in _tables(counts).items()
        for (illness, village, day), number in sorted(table.items())
        if number and monday(day) == week
    ]
    return (*cells, Cell("until", counts.until.get((place, week), week - 1) - week, True))


def add_cells(
    counts: Counts, place: str, week: int, cells: Iterable[Cell], own: str | None = None
) -> None:
    """Take in what ``cells_of`` made at a facility; an adopted one calls its place ``own``."""
    for cell in cells:
        if cell.name == "until":
            counts.until[place, week] = week + cell.value
        elif match := re.fullmatch(r"(cases|deaths|proposed):([^:]+):([0-6]):(.*)", cell.name):
            table = _tables(counts)[match[1]]
            village = place if match[4] == own else match[4]
            table[match[2], village, week + int(match[3])] += max(cell.value, 0)
            counts.places.setdefault(village, set()).add(place)
