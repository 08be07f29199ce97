"""Check what a clinic's laptops wrote while they were cut off from each other.

A medicine that the other's allergy or medicine speaks against, and a patient whom both registered,
are listed on *Today*. Marking the later entry as seen settles that on every laptop.
``double_entries.py`` adds what both have entered.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from datetime import date
from functools import partial
from typing import TYPE_CHECKING, Final

from p2pmed.errors import Denied, NotFound
from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.views import OpenedRecord, View
from p2pmed.kinds.fields import DAY_MS
from p2pmed.medical.care.prescriptions import prescribed_for
from p2pmed.medical.care.visits.corrections.double_entries import answer_name, doubled_rows
from p2pmed.medical.care.visits.corrections.unseen_pairs import (
    TimedRecord,
    UnseenPair,
    unseen_pairs,
)
from p2pmed.medical.care.visits.day_lists.lists import DayList, DayListRow
from p2pmed.medical.fhir.display.codes import concept_text
from p2pmed.medical.fhir.display.sections import CERTIFICATES, is_certificate
from p2pmed.medical.patient.chart import (
    ALLERGY,
    MEDICATION_TYPES,
    Chart,
    ChartItem,
    ChartItems,
    EndReason,
    FactState,
    OpenedChart,
)
from p2pmed.medical.patient.search.namesakes import namesakes
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.concurrent_writes import TimeApart, times_apart
from p2pmed.medical.record.access.shared_rows import read_rows
from p2pmed.medical.record.links import LINKED, linked_pseudonyms, links_of
from p2pmed.medical.record.patients import patient_row
from p2pmed.sentences import say
from p2pmed.system.local_time import local_datetime
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.care.visits.context import VisitsContext

WATCHED_DAYS: Final = 62
ENTRIES_MAX: Final = 200
"""The newest of one patient, or the newest registrations, that are compared."""
NOTICES: Final = ("Notification of a birth", "Notification of a death")
TABLES: Final = {"day_written": "is_person INT, author BLOB, written INT"}
INDEX: Final = "day_written (written)"
_REGISTERED: Final = """SELECT patient, author FROM day_written
    WHERE written >= ? AND is_person ORDER BY written DESC, patient LIMIT ?"""
_TREATED: Final = """SELECT patient, record FROM day_written
    WHERE written >= ?1 AND NOT is_person AND (instr(?2, patient) OR patient IN (
        SELECT patient FROM day_written WHERE written >= ?1 AND NOT is_person
        GROUP BY +patient HAVING count(DISTINCT author) > 1
    )) ORDER BY written, record"""
"""Without the ``+``, SQLite reads all years in the order of the patients' index."""
_TREATED_BETWEEN: Final = """SELECT DISTINCT patient FROM day_written
    WHERE written BETWEEN ? AND ? AND NOT is_person"""


def view_rows(record: OpenedRecord) -> Iterator[tuple[object, ...]]:
    """Yield an index row of a record that can clash. An Encounter stands for its prescriptions."""
    is_notice = record.type == "DocumentReference" and CERTIFICATES.encode() in record.raw
    if record.ours and (
        is_notice or record.type in ("Patient", "Encounter", ALLERGY, *MEDICATION_TYPES)
    ):
        yield "day_written", record.type == "Patient", record.author, record.written_ms


class Clashes:
    """Finds clashes between laptops' work, and caches each until its entries change."""

    def __init__(self, node: VisitsContext, view: View) -> None:
        self._node, self._view = node, view
        self._found: dict[tuple[bytes, ...], list[DayListRow]] = {}
        self._prescribed: dict[tuple[bytes, int], list[bytes]] = {}
        self._cuts: dict[TimeApart, set[bytes]] = {}

    def forget(self) -> None:
        """Drop the results: the session is over, or something was erased."""
        self._found, self._prescribed, self._cuts = {}, {}, {}

    async def unsettled(self) -> list[tuple[bytes, DayListRow]]:
        """List the clashes that nobody has answered, each with its patient."""
        node = self._node
        if not node.desk.reads_records():
            return []
        await read_rows(node)
        since = node.desk.now_ms() - WATCHED_DAYS * DAY_MS
        with reads_to("select"):
            found = await self._treated(since) | await self._registered(since)
        self._found = found
        rows = [(key[0], row) for key, some in found.items() for row in some]
        seen = await node.inbox.seen() if rows else ()
        return [e for e in rows if _answered_by(e[1]) not in seen and not self._is_linked(*e)]

    def _is_linked(self, patient: bytes, row: DayListRow) -> bool:
        """A link decides it, even one that was undone."""
        links = links_of(self._node.state(), patient)
        return any(row.other in (each.row.one, each.row.other) for each in links)

    async def _treated(self, since: int) -> dict[tuple[bytes, ...], list[DayListRow]]:
        node, found = self._node, dict[tuple[bytes, ...], list[DayListRow]]()
        async for patient, records in node.desk.paced((await self._records(since)).items(), 8):
            if pairs := unseen_pairs(node, records[-ENTRIES_MAX:]):
                # A writer's word on what it lacked may come after the entries themselves.
                key = patient, bytes(each.is_sure for each in pairs), *records
                with suppress(Denied, NotFound):
                    known = self._found.get(key)
                    found[key] = await self._medicines(patient, since) if known is None else known
        return found

    async def _records(self, since: int) -> dict[bytes, list[bytes]]:
        """By person, the recent entries of those whom several laptops may have treated."""
        node, prescribed = self._node, await self._prescriptions(since)
        linked = {key[:16] for key, _ in LINKED.scan(node.state())}
        rows = node.views.query(self._view, _TREATED, (since, b"".join({*linked, *prescribed})))
        rows += [(who, each) for who, some in prescribed.items() for each in some]
        found, names = dict[bytes, list[bytes]](), dict[bytes, bytes]()
        for who, record in rows:
            person = linked_pseudonyms(node.state(), who)[0] if who in linked else who
            found.setdefault(names.setdefault(person, who), []).append(record)
        return found

    async def _prescriptions(self, since: int) -> dict[bytes, list[bytes]]:
        """Those of the patients who were treated during a cut. No index can say whose one is."""
        node, found = self._node, dict[tuple[bytes, int], list[bytes]]()
        cuts = sorted(times_apart(node, since), key=lambda each: each.last_ms)
        self._cuts = prescribed = {each: await self._prescribed_in(each) for each in cuts}
        last = dict[bytes, int]()
        for cut in cuts:
            rows = node.views.query(self._view, _TREATED_BETWEEN, (cut.first_ms, cut.last_ms))
            last |= dict.fromkeys((*(who for (who,) in rows), *prescribed[cut]), cut.last_ms)
        async for key in node.desk.paced(last.items(), 8):
            if key not in self._prescribed:
                entries = filter(None, map(node.find, node.timelines.names(key[0])))
                self._prescribed[key] = [e.id for e in entries if e.kind == "prescription.issue"]
            found[key] = self._prescribed[key]
        self._prescribed = found
        return {who: some for (who, _), some in found.items() if some}

    async def _prescribed_in(self, cut: TimeApart) -> set[bytes]:
        """Who got a prescription during a cut: outside a visit, no record shows it."""
        if cut in self._cuts:
            return self._cuts[cut]
        entries = self._node.desk.paced(cut.entries(self._node), 200)
        issued = [each.id async for each in entries if each.kind == "prescription.issue"]
        return await prescribed_for(self._node, issued)

    async def _medicines(self, patient: bytes, since: int) -> list[DayListRow]:
        opened = await self._node.charts._open(patient)
        chart = await self._node.charts._build(opened)
        # A short course may be over when the laptops meet; only a recorded stop is an answer.
        taken = _not_stopped(chart)
        names = {each.record: each.name for each in taken.values()}
        names |= {each.record: each.name for each in chart.must_not_have.items}
        pairs = unseen_pairs(self._node, [*names][-ENTRIES_MAX:])
        recent = (each for each in pairs if each.later.hlc >> 16 >= since)
        found = [each for each in recent if await self._is_clash(patient, opened, taken, each)]
        # One answer settles all of a patient's, so her one row names them all.
        rows = [_row(found[-1].later, _clash_text(opened, names, found))] if found else []
        rows += self._notices(opened)
        return [*rows, *doubled_rows(self._node, opened, since // DAY_MS)]

    def _notices(self, opened: OpenedChart) -> list[DayListRow]:
        """A birth or a death that two laptops have notified: each paper has its own number."""
        papers = {at: concept_text(e.get("type")) for at, e in opened.records if is_certificate(e)}
        pairs = unseen_pairs(self._node, (at for at in papers if papers[at] in NOTICES))
        text = say(
            "Two papers for the registrar. If they tell of one birth or death, withdraw one."
        )
        return [
            _row(each.later, text)
            for each in pairs
            if papers.get(each.earlier.record) == papers.get(each.later.record)
        ]

    async def as_directed(self, patient: bytes, opened: OpenedChart, chart: Chart) -> ChartItems:
        """Return a chart's medicines for a paper: an allergy that their giver lacked ends them.

        The chart takes a medicine that is newer than its allergy for a deliberate one.
        """
        medicines, allergies = chart.medicines, [e.record for e in chart.must_not_have.items]
        doubted = {
            each.record: each for each in medicines.items if each.state is FactState.CONFLICT
        }
        if not (doubted and allergies):
            return medicines
        await read_rows(self._node)
        pairs = unseen_pairs(self._node, [*doubted, *allergies])
        pairs = [each for each in pairs if each.earlier.record in allergies]
        barred = [
            e.later.record for e in pairs if await self._is_clash(patient, opened, doubted, e)
        ]
        return _with_barred(medicines, barred)

    async def _is_clash(
        self, patient: bytes, opened: OpenedChart, taken: dict[bytes, ChartItem], pair: UnseenPair
    ) -> bool:
        """Whether the check says more against one of two entries if it has the other."""
        earlier, later, is_sure = pair
        medicine, other = (later, earlier) if later.record in taken else (earlier, later)
        item = taken.get(medicine.record)
        clinic = clinic_of(self._node.desk)
        if item is None or not all(
            clinic.shares_place(each.entry.author) for each in (earlier, later)
        ):
            return False
        # In doubt, only a medicine without any answer to a warning shows that there was none.
        if not is_sure and (medicine is earlier or item.is_order or "note" in item.resource):
            return False
        against = partial(
            self._against, patient, opened, item, local_datetime(later.hlc >> 16).date()
        )
        found = await against()
        found -= await against(other.record) if found else set()
        return any(each not in str(item.resource.get("note")) for each in sorted(found))

    async def _against(
        self, patient: bytes, opened: OpenedChart, item: ChartItem, day: date, gone: bytes = b""
    ) -> set[str]:
        rest = replace(
            opened, items=tuple(e for e in opened.items if e.id not in (item.record, gone))
        )
        return {
            *(await self._node.medicines.screen(patient, item.name, day=day, opened=rest)).against
        }

    async def _registered(self, since: int) -> dict[tuple[bytes, ...], list[DayListRow]]:
        node, found = self._node, dict[tuple[bytes, ...], list[DayListRow]]()
        rows = node.views.query(self._view, _REGISTERED, (since, ENTRIES_MAX))
        if len({author for _, author in rows}) < 2:
            return found
        whose = {row.entry: who for who, _ in rows if (row := patient_row(node.state(), who))}
        unseen = dict[TimedRecord, list[bytes]]()
        for earlier, later, _ in (each for each in unseen_pairs(node, [*whose]) if each.is_sure):
            unseen.setdefault(later, []).append(whose[earlier.record])
        for later, others in unseen.items():
            key = whose[later.record], *others
            found[key] = self._found[key] if key in self._found else await self._twice(later, *key)
        return found

    async def _twice(
        self, written: TimedRecord, patient: bytes, *others: bytes
    ) -> list[DayListRow]:
        raw, _ = await self._node.people.details_and_death(patient)
        alike = [each.patient for each in await namesakes(self._node, raw)] if raw else []
        row = _row(written, say("Perhaps registered twice"))
        return [replace(row, other=each) for each in alike if each in others][:1]


def _answered_by(row: DayListRow) -> str:
    return (answer_name(row.record) if row.on is DayList.TWICE else row.record).hex()


def _with_barred(medicines: ChartItems, barred: list[bytes]) -> ChartItems:
    ended = (replace(e, ended=EndReason.ALLERGY) for e in medicines.items if e.record in barred)
    going_on = tuple(each for each in medicines.items if each.record not in barred)
    return replace(medicines, items=going_on, past=(*ended, *medicines.past))


def _not_stopped(chart: Chart) -> dict[bytes, ChartItem]:
    medicines = chart.medicines
    stopped = {
        e.record for e in (*medicines.past, *medicines.replaced) if e.ended is EndReason.RECORD
    }
    every = (*medicines.past, *medicines.items, *chart.given_today)
    return {each.record: each for each in every if each.record not in stopped}


def _clash_text(opened: OpenedChart, names: dict[bytes, str], pairs: list[UnseenPair]) -> str:
    """It names the entries, unless one is restricted: others see the screen."""
    text = say("A medicine clashes with an allergy or another medicine")
    records = dict.fromkeys(e.record for pair in pairs for e in (pair.earlier, pair.later))
    if any(each.is_restricted for each in opened.items if each.id in records):
        return text
    return say("{0}: {1}", text, " + ".join(names[each] for each in records))


def _row(written: TimedRecord, text: str) -> DayListRow:
    day = (local_datetime(written.hlc >> 16).date() - DAY_ZERO).days
    return DayListRow(on=DayList.CLASH, record=written.record, day=day, text=text)
