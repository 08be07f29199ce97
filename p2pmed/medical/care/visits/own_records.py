"""Open one saved visit without decrypting the patient's other visits.

The view ``DAYS`` notes the visit that each record names. It only says what may be left out: a
record that it has not read yet, a corrected one and a closed one are always looked at.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from typing import TYPE_CHECKING, Final

import msgspec

from p2pmed.functions.views import OpenedRecord, View
from p2pmed.medical.patient.chart import KINDS_OF_A_PLAN
from p2pmed.medical.record.access.role_limit import role_limit
from p2pmed.medical.record.origins import VISIT_ID_PATTERN, origin_event_in
from p2pmed.values import Value

if TYPE_CHECKING:
    from p2pmed.medical.care.visits.context import VisitsContext
    from p2pmed.medical.patient.chart import OpenedChart

TABLES: Final = {"day_part": "visit TEXT, type TEXT"}
_NOTED: Final = "SELECT record, visit, type FROM day_part WHERE patient = ?"
_GUESSED: Final = ("Appointment", "MedicationRequest")
"""If one of these names no visit, the times of all visits decide whose it is."""
_JSON: Final = msgspec.json.Decoder(float_hook=str)


class _AllBut(Value):
    records: Collection[bytes]

    def __contains__(self, record: object) -> bool:
        return record not in self.records


def view_rows(record: OpenedRecord) -> Iterator[tuple[object, ...]]:
    """Yield an index row for a record that was saved here with a visit, and never corrected."""
    if record.ours and record.first == record.id:
        try:
            visit = origin_event_in(_JSON.decode(record.raw))
        except ValueError:  # such as half a surrogate pair; without a row it is always opened
            return
        if VISIT_ID_PATTERN.fullmatch(visit):
            yield "day_part", visit, record.type


async def open_visit(node: VisitsContext, view: View, patient: bytes, record: bytes) -> OpenedChart:
    """Decrypt a patient's record, but for the entries of other visits than that of ``record``."""
    # What a role may see of an entry depends on the whole record.
    noted = [] if role_limit() else node.views.query(view, _NOTED, (patient,))
    name = next((visit for each, visit, _ in noted if each == record), "")
    with node.reader.once():
        others = {each for each, visit, _ in noted if visit != name}
        opened = await _open_without(node, patient, others)
        if needed := others.intersection(_needed(opened, record, noted)):
            return await _open_without(node, patient, others - needed)
    return opened


def _needed(opened: OpenedChart, record: bytes, noted: list[tuple[bytes, str, str]]) -> list[bytes]:
    """The noted entries on which the visit depends, now that its name is known for certain."""
    members = opened.said.members
    name = origin_event_in(members.get(record, {}))
    is_guessed = any(
        e.get("resourceType") in _GUESSED and not origin_event_in(e) for e in members.values()
    )
    kinds = KINDS_OF_A_PLAN if is_guessed else ()
    return [each for each, visit, kind in noted if visit == name or kind in kinds]


async def _open_without(
    node: VisitsContext, patient: bytes, others: Collection[bytes]
) -> OpenedChart:
    only = _AllBut(others) if others else None
    items = await node.timelines.held_items(patient, person=True, bundles=True, only=only)
    return await node.charts._open(patient, items)
