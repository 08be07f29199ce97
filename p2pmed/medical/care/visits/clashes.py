"""Check what a clinic's laptops wrote while they were cut off from each other.

A medicine that the other's allergy or medicine speaks against, and a patient whom both registered,
are listed on *Today*. Marking the later entry as seen settles that on every laptop.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import combinations, groupby
from typing import TYPE_CHECKING, Final, NamedTuple

from p2pmed.errors import Denied
from p2pmed.functions.calendars import EPOCH
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.views import OpenedRecord, View
from p2pmed.kinds.fields import DAY_MS
from p2pmed.medical.care.visits.lists import DayList, Row
from p2pmed.medical.patient.chart import ALLERGY, MEDICINES, Ended, Item
from p2pmed.medical.patient.chart.service import Opened
from p2pmed.medical.patient.search.namesakes import namesakes
from p2pmed.medical.record.links import links_of
from p2pmed.medical.record.patients import patient_row
from p2pmed.medical.record.records import first_version
from p2pmed.sentences import say
from p2pmed.system.local_time import local
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.care.visits.context import VisitsContext

WATCHED_DAYS: Final = 62
ENTRIES_MAX: Final = 200
"""The newest of one patient, or the newest registrations, that are compared."""
LATE_MS: Final = 120_000
"""Arrivals are noted each minute, so an entry that took longer was held up."""
TABLES: Final = {"day_written": "is_person INT, author BLOB, written INT"}
INDEX: Final = "day_written (written)"
_REGISTERED: Final = """SELECT patient, author FROM day_written
    WHERE written >= ? AND is_person ORDER BY written DESC, patient LIMIT ?"""
_TREATED: Final = """SELECT patient, record FROM day_written
    WHERE written >= ?1 AND NOT is_person AND patient IN (
        SELECT patient FROM day_written WHERE written >= ?1 AND NOT is_person
        GROUP BY patient HAVING count(DISTINCT author) > 1
    ) ORDER BY patient, written, record"""


def view_rows(record: OpenedRecord) -> Iterator[tuple[object, ...]]:
    """Yield an index row of a record that can clash. An Encounter stands for its prescriptions."""
    if record.ours and record.type in ("Patient", "Encounter", ALLERGY, *MEDICINES):
        yield "day_written", record.type == "Patient", record.author, record.written_ms


class _Written(NamedTuple):
    """When an entry was written, and when it came here. All laptops sort these alike."""

    hlc: int
    record: bytes
    author: bytes
    came_ms: int
    knew_until_ms: int
    """Its writer may have lacked whatever came here after this time."""

    def missed(self, earlier: _Written, by_ms: int = 0) -> bool:
        return self.author != earlier.author and earlier.came_ms > self.knew_until_ms + by_ms


class Clashes:
    """Finds them, and remembers each result until the entries behind it change."""

    def __init__(self, node: VisitsContext, view: View) -> None:
        self._node, self._view = node, view
        self._found: dict[tuple[bytes, ...], list[Row]] = {}

    def forget(self) -> None:
        """Drop the results: the session is over, or something was erased."""
        self._found = {}

    async def unsettled(self) -> list[tuple[bytes, Row]]:
        """List the clashes that nobody has answered, each with its patient."""
        node = self._node
        if not node.desk.reads_records():
            return []
        since = node.desk.now_ms() - WATCHED_DAYS * DAY_MS
        with reads_to("select"):
            found = await self._treated(since) | await self._registered(since)
        self._found = found
        rows = [(key[0], row) for key, some in found.items() for row in some]
        seen = node.inbox.seen() if rows else ()
        return [e for e in rows if e[1].record.hex() not in seen and not self._is_linked(*e)]

    def _is_linked(self, patient: bytes, row: Row) -> bool:
        """A link decides it, even one that was undone."""
        links = links_of(self._node.state(), patient)
        return any(row.other in (each.row.one, each.row.other) for each in links)

    def _written(self, records: Sequence[bytes]) -> list[_Written]:
        node, found = self._node, []
        for record in records[-ENTRIES_MAX:]:
            if entry := node.find(first_version(node.state(), record)):
                came, wall = node.arrivals.came_ms(entry), entry.envelope.wall
                if entry.author == node.key:
                    came = wall
                is_late = came - wall > LATE_MS
                knew = node.arrivals.heard_before_ms(entry) if is_late else came
                found.append(_Written(entry.envelope.hlc, record, entry.author, came, knew))
        return sorted(found)

    def _apart(self, records: Sequence[bytes]) -> list[tuple[_Written, _Written]]:
        pairs = combinations(self._written(records), 2)
        return [(earlier, later) for earlier, later in pairs if later.missed(earlier)]

    async def _treated(self, since: int) -> dict[tuple[bytes, ...], list[Row]]:
        node, found = self._node, dict[tuple[bytes, ...], list[Row]]()
        rows = groupby(node.views.query(self._view, _TREATED, (since,)), lambda row: row[0])
        async for key in node.desk.paced([(who, *(e for _, e in some)) for who, some in rows], 8):
            found[key] = self._found.get(key, [])
            if key not in self._found and self._apart(key[1:]):
                with suppress(Denied):
                    found[key] = await self._medicines(key[0])
        return found

    async def _medicines(self, patient: bytes) -> list[Row]:
        opened = await self._node.charts.open(patient)
        chart = await self._node.charts.build(opened)
        barred = (each for each in chart.medicines.past if each.ended is Ended.ALLERGY)
        taken = {e.record: e for e in (*chart.medicines.items, *barred, *chart.given_today)}
        allergies = (each.record for each in chart.must_not_have.items)
        found = dict[bytes, Row]()
        for earlier, later in self._apart([*dict.fromkeys((*taken, *allergies))]):
            if await self._is_clash(patient, opened, taken, earlier, later):
                text = say("A medicine clashes with an allergy or another medicine")
                found[later.record] = _row(later, text)
        return [*found.values()][-1:]

    async def _is_clash(
        self, patient: bytes, opened: Opened, taken: dict[bytes, Item], *pair: _Written
    ) -> bool:
        """Whether the check says more against one of two entries if it has the other."""
        earlier, later = pair
        medicine, other = (later, earlier) if later.record in taken else pair
        item, is_ours = taken.get(medicine.record), self._node.visits.agenda.is_ours
        if item is None or not (is_ours(earlier.author) and is_ours(later.author)):
            return False
        may_be_answered = medicine is later and (item.is_order or "note" in item.resource)
        if may_be_answered and not later.missed(earlier, LATE_MS):
            return False  # within a minute, its writer may have seen the warning
        found = await self._against(patient, opened, item)
        found -= await self._against(patient, opened, item, other.record) if found else set()
        return any(each not in str(item.resource.get("note")) for each in sorted(found))

    async def _against(
        self, patient: bytes, opened: Opened, item: Item, gone: bytes = b""
    ) -> set[str]:
        rest = tuple(each for each in opened.items if each.id not in (item.record, gone))
        screen = self._node.medicines.screen
        return {*(await screen(patient, item.name, opened=replace(opened, items=rest))).against}

    async def _registered(self, since: int) -> dict[tuple[bytes, ...], list[Row]]:
        node, found = self._node, dict[tuple[bytes, ...], list[Row]]()
        rows = node.views.query(self._view, _REGISTERED, (since, ENTRIES_MAX))
        if len({author for _, author in rows}) < 2:
            return found
        whose = {row.entry: who for who, _ in rows if (row := patient_row(node.state(), who))}
        unseen = dict[_Written, list[bytes]]()
        for earlier, later in self._apart([*whose]):
            unseen.setdefault(later, []).append(whose[earlier.record])
        for later, others in unseen.items():
            key = whose[later.record], *others
            found[key] = self._found[key] if key in self._found else await self._twice(later, *key)
        return found

    async def _twice(self, written: _Written, patient: bytes, *others: bytes) -> list[Row]:
        raw, _ = await self._node.people.details_and_death(patient)
        alike = [each.patient for each in await namesakes(self._node, raw)] if raw else []
        row = _row(written, say("Perhaps registered twice"))
        return [replace(row, other=each) for each in alike if each in others][:1]


def _row(written: _Written, text: str) -> Row:
    """It names no medicine: others see the screen."""
    day = (local(written.hlc >> 16).date() - EPOCH).days
    return Row(on=DayList.CLASH, record=written.record, day=day, text=text)
