"""A patient's records as people read them: a line each, or one in full. ``node.timelines``.

Answers hold what this device's keys open: they are for the requester, and for no log.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Annotated, Any, Final

from p2pmed.errors import Denied
from p2pmed.medical.asked import Patient, PatientRecord, Until
from p2pmed.medical.clinic_time import today
from p2pmed.medical.fhir.display.long_texts import long_texts
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.finding import moment_text
from p2pmed.medical.function import Says, act
from p2pmed.medical.patient.timelines import words
from p2pmed.medical.patient.timelines.answers import RecordRow, ShownRecord, Timeline
from p2pmed.medical.patient.timelines.timeline import Timelines
from p2pmed.medical.patient.timelines.wording import describe_items, read_together
from p2pmed.medical.record.access.deaths import died
from p2pmed.medical.record.timeline import Mark
from p2pmed.values import Moment

ROWS_MAX: Final = 100_000
OWN: Final = frozenset({"encounter", "patient", "subject"})
"""References that say where a record belongs; all others may name what it is about."""


class Reading(Timelines):
    """``node.timelines``: a patient's records in order, with corrections marked."""

    @act(name="timeline", example="3f2a", reads=True, words=words.timeline)
    async def by_date(
        self,
        patient: Patient,
        *,
        as_of_ms: Annotated[
            Until | None, Says(name="as_of", help="as it was recorded up to then")
        ] = None,
        known_ms: Annotated[
            Until | None, Says(name="known_at", help="as this computer had it then")
        ] = None,
        type: Annotated[str, Says(help="only this FHIR type, such as Observation")] = "",
        limit: Annotated[int, Says(help="only so many of the newest", limit=ROWS_MAX)] = ROWS_MAX,
    ) -> Timeline:
        """A patient's records by date."""
        node = self._node
        found = await self.of(
            patient, as_of_ms=as_of_ms, known_ms=known_ms, person=True, bundles=True
        )
        told = await describe_items(node, found, today(node).isoformat())
        items = [item for item in found if "/" not in item.kind]
        rows = [
            RecordRow(
                id=item.id,
                date=Moment(item.recorded_ms if item.occurred_ms is None else item.occurred_ms),
                day=occurred_day(told[item.id][1]) if item.id in told else "",
                recorded=Moment(item.recorded_ms),
                type=item.kind or ("erased" if Mark.ERASED in item.marks else "closed"),
                text=told[item.id][0].line() if item.id in told else "",
                level=node.receipt(item.id).level,
                retracted=item.retracted,
                superseded=item.superseded,
                marks=item.marks,
                rivals=item.rivals,
                disputes=item.disputes,
                refusal=item.refusal,
                patient=item.patient,
                author=node.desk.describe(item.author).name,
            )
            for item in items
            if not type or item.kind == type
        ]
        # Stable: those of one second stay in causal order.
        rows.sort(key=lambda row: moment_text(row.date))
        closed = sum(item.resource is None and Mark.ERASED not in item.marks for item in items)
        return Timeline(
            patient=patient,
            died=await died(node, patient),
            records=tuple(rows[max(0, len(rows) - limit) :]),
            of=len(rows),
            closed=closed,
            absent=node.desk.gaps.about(patient),
            awaited=bool(node.desk.gaps.holes),
        )

    @act(name="show", example="3f2a 77c0", reads=True, words=words.shown)
    async def in_full(self, patient: Patient, record: PatientRecord) -> ShownRecord:
        """All that one record says."""
        node = self._node
        items = await self.of(patient, person=True, only={record})
        [item] = items
        if item.resource is None:
            erased = Mark.ERASED in item.marks
            raise Denied(
                "this was erased, and opens to nobody any more"
                if erased
                else "this record is closed to this place",
                hint="" if erased else "ask the patient for a grant, or the record's author",
            )
        references = await read_together(node, items)
        members = references[record].members
        if any(_pointed(members)):  # a drug, a device or a colleague whom another record names
            items = await self.of(patient, person=True, bundles=True)
            references = await read_together(node, items)
        found = references[record]
        return ShownRecord(
            record=item.id,
            patient=item.patient,
            type=item.kind,
            day=occurred_day(members),
            recorded=Moment(item.recorded_ms),
            by=node.desk.describe(item.author),
            level=node.receipt(item.id).level,
            marks=item.marks,
            supersedes=item.supersedes,
            refusal=item.refusal,
            died=await died(node, patient),
            text=references.describe(found, today(node).isoformat()).line(),
            details=tuple(references.details(found)),
            texts=tuple(long_texts(members)),
            resource=item.resource.decode("utf-8", "replace"),
        )


def _pointed(members: Mapping[str, Any]) -> Iterator[str]:
    for name, value in members.items():
        found = value.get("reference") if isinstance(value, dict) and name not in OWN else None
        if isinstance(found, str) and not found.startswith("#") and "display" not in value:
            yield found
