"""An index of all charts, by which a question about all patients costs only what it finds.

It is a view that is made at the first question. A patient's rows are made again whenever her chart
may have changed. What only a card, an emergency or a passphrase opens is in no view, and is read
at each question.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Collection, Iterable, Iterator, Mapping, Sequence
from heapq import merge
from itertools import groupby, islice
from operator import attrgetter
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from p2pmed.errors import InvalidArgument
from p2pmed.functions.answers import notes_of
from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.typed_lookups import day_number_of
from p2pmed.functions.views import View
from p2pmed.medical.catalogue import diagnosis_in
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.common_elements import resource_status
from p2pmed.medical.patient.chart import terms
from p2pmed.medical.patient.chart.appointments import APPOINTMENT, OPEN
from p2pmed.medical.patient.chart.newest_records import newest_records, record_terms
from p2pmed.medical.patient.chart.record_status import Standing
from p2pmed.medical.patient.chart.sources import FactState, item_of
from p2pmed.medical.patient.chart.terms import Topic
from p2pmed.medical.patient.search import PAGE_MAX, RecordFound
from p2pmed.medical.record.access import lookups
from p2pmed.medical.record.access.role_limit import role_shows
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.request import running_call
from p2pmed.sentences import say
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.patient.chart import Chart
    from p2pmed.medical.patient.chart.context import ChartsContext
    from p2pmed.medical.patient.chart.service import OpenedChart
    from p2pmed.medical.patient.timelines import TimelineItem

PSEUDONYM_BYTES: Final = 16
_LAST: Final = b"\xff" * 64
"""After every rank."""
CLOSED: Final = f"{Topic.GAP} closed"
CLOSED_HERE: Final = f"{Topic.GAP} closed here"
"""Of a patient about whom this facility has written."""
MISSING: Final = f"{Topic.GAP} missing"
UNCODED_TERMS: Final = frozenset(f"{each} {terms.UNCODED}" for each in Topic)
DUE: Final = f"{Topic.DUE} open"


class Hit(NamedTuple):
    """A record under one term."""

    rank: bytes
    """Its place among those of the term: by person and record; of an appointment, by day."""
    category: Category
    found: RecordFound


class Page(NamedTuple):
    """Some hits, in groups that no page divides."""

    groups: list[list[RecordFound]]
    cursor: str
    """Empty if there are no more."""


class IndexedPregnancy(NamedTuple):
    """A pregnancy that a chart has now."""

    is_sure: bool
    begun: int | None
    """The first day of the last period, counted from 1970."""


class _Filed(NamedTuple):
    """What the index has of one registration."""

    hits: list[tuple[str, Hit]]
    marks: set[str]
    """Terms that only say that there is something."""
    until: int | None
    """The first day on which it may be outdated."""
    pregnancy: IndexedPregnancy | None


def day_rank(day: int) -> bytes:
    """The rank before all appointments of a day."""
    return min(max(day, 0), 2**32 - 1).to_bytes(4, "big")


async def _filed(node: ChartsContext, patient: bytes, *, is_announced: bool) -> _Filed:
    charts = node.charts
    opened = await charts._open_for_view(patient, is_announced=is_announced)
    chart = await charts._build(opened)  # once: nothing is kept of what a view reads
    statuses, found = await charts._statuses_in(chart, opened), await _terms(node, opened, chart)
    person = linked_pseudonyms(node.state(), patient)[0]
    hits, marks = list[tuple[str, Hit]](), _gaps(node, patient, opened)
    own = (each for each in opened.items if each.patient == patient and found.get(each.id))
    async for item in node.desk.paced(own):
        if hit := _hit_of(item, opened, statuses[item.id], person):
            hits += ((term, hit) for term in sorted(found[item.id] - UNCODED_TERMS))
            marks |= set() if item.is_restricted else found[item.id] & UNCODED_TERMS
    hits += _newest_hits(patient, opened, statuses, person)
    changes = await charts._next_change(opened, statuses, chart), chart.pregnancy.lapses
    until = min(filter(None, changes), default=None)
    return _Filed(hits, marks, (until - DAY_ZERO).days if until else None, _pregnancy_in(chart))


def _pregnancy_in(chart: Chart) -> IndexedPregnancy | None:
    pregnancy = chart.pregnancy
    if not pregnancy.is_likely:
        return None
    begun = (pregnancy.begun - DAY_ZERO).days if pregnancy.begun else None
    return IndexedPregnancy(pregnancy.state is FactState.KNOWN, begun)


def _newest_hits(
    patient: bytes, opened: OpenedChart, statuses: Mapping[bytes, Standing], person: bytes
) -> Iterator[tuple[str, Hit]]:
    """The person's newest records of application types, as far as they are this registration's.

    Their ``text`` is their FHIR, so that an answer has their values without opening each chart.
    """
    for items, is_sure in newest_records(opened).values():
        for item in (each for each in items if each.patient == patient):
            standing = replace(statuses[item.id], is_sure=is_sure)
            if hit := _hit_of(item, opened, standing, person):
                hit = hit._replace(found=replace(hit.found, text=(item.resource or b"").decode()))
                yield from ((term, hit) for term in record_terms(opened.said.members[item.id]))


def _hit_of(item: TimelineItem, opened: OpenedChart, status: Standing, person: bytes) -> Hit | None:
    """``None`` for a suspicion that was ruled out, and for an appointment that is over."""
    said, is_appointment = item_of(item.id, opened.said.members[item.id]), item.kind == APPOINTMENT
    is_over = status.state not in ("current", "not-begun")
    if status.status == "refuted" or (is_appointment and is_over):
        return None
    record = RecordFound(
        patient=item.patient,
        record=item.id,
        type=item.kind,
        text="" if is_appointment else str(said.name),
        day=said.day,
        standing=status,
        restricted=item.is_restricted,
    )
    first = day_rank(day_number_of(said.day) or 0) if is_appointment else person
    return Hit(first + item.id, item.restriction or Category.GENERAL, record)


async def _terms(node: ChartsContext, opened: OpenedChart, chart: Chart) -> dict[bytes, set[str]]:
    """The terms of each record of a person. The dead have no illness and no medicine now."""
    found = dict[bytes, set[str]]()
    writings, codes = node.charts._writings(opened), node.hooks.resolver()
    async for record, members in node.desk.paced(chart.records):
        if members.get("resourceType") != APPOINTMENT:
            found[record] = terms.of_record(members, chart.catalogue, codes)
        elif record in writings and not writings[record].place and resource_status(members) in OPEN:
            found[record] = {DUE}
    for record, more in () if chart.died else _current_terms(chart):
        found[record] |= more
    return found


def _current_terms(chart: Chart) -> Iterator[tuple[bytes, set[str]]]:
    """The records that tell of what a person has or takes now, each with its terms."""
    for item in chart.problems.items:
        values = terms.of_diagnosis(diagnosis_in(chart.catalogue, item.resource))
        yield item.record, Topic.DIAGNOSIS.terms(values)
    for item in chart.medicines.items:
        yield item.record, Topic.MEDICINE.terms(terms.of_medicine(item.resource, item.product))
    for record in chart.pregnancy.records if chart.pregnancy.is_likely else ():
        yield record, Topic.DIAGNOSIS.terms(terms.PREGNANCY)


def _gaps(node: ChartsContext, patient: bytes, opened: OpenedChart) -> set[str]:
    """A missing key counts whether or not a record needs it, so that this betrays none."""
    is_closed = lookups.lacks_key(node, patient) or opened.has_closed
    is_missing = bool(opened.missing) or opened.awaited
    gaps = {CLOSED: is_closed, CLOSED_HERE: is_closed and bool(opened.own_devices)}
    return {gap for gap, is_so in {**gaps, MISSING: is_missing}.items() if is_so}


async def fill(
    node: ChartsContext, patient: bytes, queued: object, pause: Callable[[], Awaitable[None]]
) -> int | None:
    """Make the rows of one registration."""
    filed = await _filed(node, patient, is_announced=True)
    await pause()
    sql = node.views.connection(CHARTS)
    sql.execute("DELETE FROM chart_term WHERE patient = ?", (patient,))
    sql.execute("DELETE FROM chart_record WHERE patient = ?", (patient,))
    sql.execute("DELETE FROM chart_pregnancy WHERE patient = ?", (patient,))
    if filed.pregnancy:
        sql.execute(
            "INSERT INTO chart_pregnancy VALUES (?, ?, ?, ?, ?)",
            (patient, b"", "", *filed.pregnancy),
        )
    rows = [(patient, e.found.record, e.category.value, term, e.rank) for term, e in filed.hits]
    rows += ((patient, b"", "", term, b"") for term in sorted(filed.marks))
    sql.executemany("INSERT INTO chart_term VALUES (?, ?, ?, ?, ?)", rows)
    for _, category, it in {hit.found.record: hit for _, hit in filed.hits}.values():
        now = it.standing.state, it.standing.day, it.standing.is_sure, it.standing.status
        row = patient, it.record, category.value, it.type, it.text, it.day, *now
        sql.execute("INSERT INTO chart_record VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?)", row)
    return filed.until


CHARTS: Final = View(
    name="charts",
    version=2,
    tables={
        "chart_term": "term TEXT, rank BLOB",
        "chart_record": "type TEXT, text TEXT, day TEXT, state TEXT, since TEXT, is_sure INT, "
        "status TEXT",
        "chart_pregnancy": "is_sure INT, begun INT",
    },
    indexes=("chart_term (term, rank)", "chart_record (record)"),
    fill=fill,
    of_chart=True,
)
_HITS: Final = """SELECT rank, r.category, r.patient, r.record, type, text, day,
    state, since, is_sure, status FROM chart_term t CROSS JOIN chart_record r ON r.record = t.record
    WHERE term = ? AND rank > ? AND rank < ? ORDER BY rank LIMIT ?"""


class ChartIndex:
    """The index as one question sees it; ``opened`` makes one."""

    def __init__(self, node: ChartsContext, beyond: dict[bytes, _Filed]) -> None:
        self._node = node
        self._beyond = beyond
        """What takes the place of the rows of patients of whom this task reads more."""

    @classmethod
    async def opened(cls, node: ChartsContext) -> ChartIndex:
        """Wait until the index has every patient, and note on the answer what it may lack."""
        opener = node.opener
        names = {e for each in opener.beyond_views() for e in linked_pseudonyms(node.state(), each)}
        with reads_to("select"):
            beyond = {each: await _filed(node, each, is_announced=False) for each in sorted(names)}
        await node.views.refresh(CHARTS)
        index, county_queries = cls(node, beyond), node.desk.asking
        as_of = county_queries.with_absent(county_queries.as_of_own())
        if county_queries.has_lost:
            as_of = as_of.with_other(county_queries.losses_under(node.desk.scope.own_place, 0))
        if call := running_call():
            call.as_of = as_of
            call.notes |= notes_of(as_of)
            if node.desk.is_restoring or index.has(MISSING):
                call.notes["record_incomplete"] = True
        return index

    def has(self, mark: str) -> bool:
        """Whether any patient has a mark, such as ``CLOSED``."""
        sql = "SELECT patient FROM chart_term WHERE term = ? LIMIT ?"
        rows = self._node.views.query(CHARTS, sql, (mark, len(self._beyond) + 1))
        is_in_view = any(patient not in self._beyond for (patient,) in rows)
        return is_in_view or any(mark in each.marks for each in self._beyond.values())

    def pregnancy(self, patient: bytes) -> IndexedPregnancy | None:
        """The pregnancy that a patient's chart has now."""
        if patient in self._beyond:
            return self._beyond[patient].pregnancy
        sql = "SELECT is_sure, begun FROM chart_pregnancy WHERE patient = ?"
        rows = self._node.views.query(CHARTS, sql, (patient,))
        return next((IndexedPregnancy(bool(is_sure), begun) for is_sure, begun in rows), None)

    async def page(
        self,
        wanted: Collection[str],
        limit: int,
        cursor: str,
        *,
        by_person: bool = False,
        between: tuple[bytes, bytes] = (b"", _LAST),
        only: Callable[[RecordFound], bool] | None = None,
    ) -> Page:
        """The next records that have one of the ``wanted`` terms; their reading is audited."""
        if not 1 <= limit <= PAGE_MAX:
            raise InvalidArgument(
                say("the limit is {0}, but must be from 1 to {1}", limit, PAGE_MAX), field="limit"
            )
        hits = self._merged(wanted, max(between[0], _rank_in(cursor)), between[1], limit + 1)
        if only is not None:
            hits = (each for each in hits if only(each.found))
        length = PSEUDONYM_BYTES if by_person else None
        grouped = groupby(hits, lambda each: each.rank[:length])
        groups = [(key, {e.rank: e for e in some}) for key, some in islice(grouped, limit + 1)]
        await self._audit([hit for _, some in groups[:limit] for hit in some.values()])
        return Page(
            [[hit.found for hit in some.values()] for _, some in groups[:limit]],
            groups[limit - 1][0].hex() if groups[limit:] else "",
        )

    def _merged(
        self, wanted: Collection[str], after: bytes, before: bytes, at_once: int
    ) -> Iterator[Hit]:
        """The hits of several terms that this task may see, in the order of their ranks."""
        own = (e for each in self._beyond.values() for term, e in each.hits if term in wanted)
        beyond = sorted((each for each in own if after < each.rank < before), key=_RANK)
        several = (self._hits(term, after, before, at_once) for term in wanted)
        return filter(self._is_shown, merge(beyond, *several, key=_RANK))

    def _hits(self, term: str, after: bytes, before: bytes, at_once: int) -> Iterator[Hit]:
        while True:
            rows = self._node.views.query(CHARTS, _HITS, (term, after, before, at_once))
            yield from (_hit(each) for each in rows if each[2] not in self._beyond)
            if len(rows) < at_once:
                return
            after = rows[-1][0]

    def _is_shown(self, hit: Hit) -> bool:
        return role_shows(hit.category) and not self._node.opener.is_beyond_card(hit.found.patient)

    async def _audit(self, hits: Iterable[Hit]) -> None:
        """A prescription names nobody, so it is audited as a line about its patient."""
        node, entries, lines = self._node, [], []
        for _, category, found in hits:
            entry = node.find(found.record)
            is_record = entry and entry.kind not in node.timelines.apart.kinds
            if entry and is_record and node.desk.reads_records():
                entries.append(entry)
            else:
                lines.append((found.patient, category))
        async with node.reader.reading(entries):
            await node.reader.reading(lines=lines)


_RANK: Final = attrgetter("rank")


def _hit(row: Sequence[Any]) -> Hit:
    rank, category, patient, record, kind, text, day, state, since, is_sure, status = row
    found = RecordFound(
        patient=patient,
        record=record,
        type=kind,
        text=text,
        day=day,
        standing=Standing(state, since, bool(is_sure), status),
        restricted=category != Category.GENERAL.value,
    )
    return Hit(rank, Category(category), found)


def _rank_in(cursor: str) -> bytes:
    """The rank after all that a page has given."""
    try:
        return bytes.fromhex(cursor) + _LAST if cursor else b""
    except ValueError:
        raise InvalidArgument("this is not the cursor of a page", field="cursor") from None
