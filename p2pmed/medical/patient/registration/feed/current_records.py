"""Reads a patient's current records for ``changes``, and finds whom a transaction concerns."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from datetime import date
from typing import TYPE_CHECKING

from p2pmed.errors import Denied, NotFound
from p2pmed.functions.purposes import reads_to
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.fhir.application_records import RESOURCE_TYPE
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.patient import chart
from p2pmed.medical.patient.chart import OF_FILES, status_today
from p2pmed.medical.patient.registration.feed import cases
from p2pmed.medical.patient.registration.feed.events import (
    CurrentRecord,
    PatientChanged,
    with_typed,
)
from p2pmed.medical.patient.registration.feed.owners import Owners, undone_by
from p2pmed.medical.patient.registration.feed.stream import own_places, typed_as
from p2pmed.medical.patient.timelines import TimelineItem
from p2pmed.medical.record.access.grant_times import grant_times
from p2pmed.medical.record.access.medicine_list import is_list_awaited, is_list_closed
from p2pmed.medical.record.consent import patient_grants
from p2pmed.medical.record.declines import DECLINE
from p2pmed.medical.record.erasure_rules import is_erased
from p2pmed.medical.record.links import linked_pseudonyms, links_of
from p2pmed.medical.record.patients import patient_row
from p2pmed.medical.record.referrals import REFERRAL_TABLE
from p2pmed.medical.record.timeline import TimelineMark
from p2pmed.mesh.files import FILE_TABLE, AttachmentDrop, may_be_encrypted
from p2pmed.values import asdict, replace

if TYPE_CHECKING:
    from p2pmed.medical.patient.chart import OpenedChart, PatientChart
    from p2pmed.medical.patient.registration.context import RegistrationContext


class CurrentRecords:
    """Patients' records of some FHIR ``types``, as they stand now."""

    def __init__(
        self,
        node: RegistrationContext,
        types: Collection[str],
        forms: Sequence[type] = (),
        *,
        with_chart: bool = False,
    ) -> None:
        self._forms = forms
        """The classes that were asked for among those stored as a QuestionnaireResponse."""
        self._node, self._types, self._with_chart = node, types, with_chart
        self._needs_chart = with_chart or not chart.CHARTED.isdisjoint(types)
        self.is_dated = with_chart or not chart.DATED.isdisjoint(types)
        """Whether a new day alone can change an event."""
        self._owners = Owners(node)

    async def of(self, patient: bytes, *, even_empty: bool) -> PatientChanged | None:
        """The event without its cursor; ``None`` for a patient who was never open here."""
        node, items = self._node, list[TimelineItem]()
        if was_open := self._was_ever_open(patient):
            self._owners.recent.append(patient)
            items = await node.timelines.held_items(patient)
        items += await cases.of_patient(node, patient, self._types)
        if not (was_open or items or even_empty):
            return None
        wanted = (each for each in items if each.kind in self._types and each.resource)
        records = [
            await self._merged(e) for e in wanted if chart.WITHDRAWN_MARKS.isdisjoint(e.marks)
        ]
        is_partial = self._is_incomplete(patient, items)  # before the next reading resets the count
        opened = await self._open(patient, items, records)
        return PatientChanged(
            patient=patient,
            records=tuple(self._as_asked(await self._with_statuses(records, opened))),
            person=linked_pseudonyms(state := node.state(), patient),
            is_erased=is_erased(state, patient),
            is_partial=is_partial,
            cursor=b"",
            chart=await self._chart(patient, opened),
        )

    def _as_asked(self, records: Iterable[CurrentRecord]) -> Iterator[CurrentRecord]:
        """Leave out the forms and application records of other types than were asked for."""
        for record in records:
            if record.kind != RESOURCE_TYPE or not self._forms:
                yield record
                continue
            values = (typed_as(record, each) for each in self._forms)
            if (typed := next((each for each in values if each is not None), None)) is not None:
                yield with_typed(record, typed)

    async def has_aged(self, patient: bytes, since: date) -> bool:
        """Whether time alone has changed a patient's event since a day."""
        charts = self._node.charts
        if self._with_chart or not self._was_ever_open(patient):
            return self._with_chart
        with reads_to("select"):
            opened = await charts._open(patient)
        wanted = [each.id for each in opened.items if each.kind in self._types]
        if not wanted:
            return False
        then, now = (
            await charts._record_statuses(opened, since),
            await charts._record_statuses(opened),
        )
        return any(then.get(each) != now.get(each) for each in wanted)

    async def _open(
        self, patient: bytes, items: Iterable[TimelineItem], wanted: Iterable[TimelineItem]
    ) -> OpenedChart | None:
        """The person's whole record, if any of it is open here and the event needs it."""
        is_open = any(each.resource and each.kind not in cases.KINDS.values() for each in items)
        is_needed = self._with_chart or any(each.kind != "Patient" for each in wanted)
        return await self._node.charts._open(patient) if is_open and is_needed else None

    async def _chart(self, patient: bytes, opened: OpenedChart | None) -> PatientChart | None:
        if opened is None or not self._with_chart:
            return None
        return await self._node.charts._shown(patient, opened)

    async def _with_statuses(
        self, items: Sequence[TimelineItem], opened: OpenedChart | None
    ) -> tuple[CurrentRecord, ...]:
        node, day = self._node, clinic_today(self._node)
        statuses = (
            await node.charts._record_statuses(opened) if opened and self._needs_chart else {}
        )
        visits = dict[bytes, bytes]()
        if opened:
            origins, visits = chart.chart_origins(opened), _visits_of(opened)
            # Of a visit that two laptops corrected apart, ``visits.read`` gives one version.
            versions = (each.id for each in items if each.kind == "Encounter")
            others = (each for each in versions if origins.event.get(each, each) != each)
            statuses |= dict.fromkeys(others, chart.Standing("ended", ""))
        return tuple(
            CurrentRecord(
                **asdict(replace(each, standing=status_today(node.state(), each, day, statuses))),
                visit=visits.get(each.id, b""),
            )
            for each in node.timelines.with_writers(items)
        )

    def _is_incomplete(self, patient: bytes, items: Iterable[TimelineItem]) -> bool:
        state = self._node.state()
        names = [
            patient,
            *(e for e in linked_pseudonyms(state, patient) if not is_erased(state, e)),
        ]
        try:  # a linked registration that is closed may hold her allergy
            held = set.intersection(*({*self._node.opener.ring(e).categories} for e in names))
        except Denied, NotFound:
            return True
        # Without these keys, prescriptions and bookings are not even found.
        if Category.GENERAL not in held or is_list_closed(self._node, patient):
            return True
        if is_list_awaited(self._node, patient):
            return True
        if self._node.timelines.as_of(patient).is_set_by_gap:
            return True
        closed = (each.resource is None and TimelineMark.ERASED not in each.marks for each in items)
        return any(closed) or self._node.timelines.missing(patient) > 0

    async def _merged(self, item: TimelineItem) -> TimelineItem:
        """Two laptops may each have corrected another detail of a registration."""
        people = self._node.people
        if item.supersedes and people.is_about(self._node.find(item.id)):
            return replace(item, resource=await people.known(item.patient) or item.resource)
        return item

    def _was_ever_open(self, patient: bytes) -> bool:
        """Whether a grant, a referral or another case may have opened anything of hers here."""
        node, state = self._node, self._node.state()
        keys, places = node.opener.secrets(), set(own_places(node))
        return (
            any(each.row.grantee in keys for each in patient_grants(state, patient))
            or any(places & {row.place, row.to} for _, row in REFERRAL_TABLE.scan(state, patient))
            or any(e.kind in node.timelines.apart.kinds for e in node.timelines.entries(patient))
        )

    def deletes_a_file(self, entry: Entry | None) -> bool:
        """Whether a transaction may end a wanted record; it does not say whose file it deletes."""
        body = self._node.body(entry) if entry and entry.kind == "attachment.drop" else None
        if not isinstance(body, AttachmentDrop) or OF_FILES.isdisjoint(self._types):
            return False
        row = FILE_TABLE.get(self._node.state(), body.file, body.added_by)
        return row is not None and may_be_encrypted(row.size)

    def times(self, patient: bytes) -> Iterator[int]:
        """The moments at which a patient's records change by the clock alone, past ones too."""
        node = self._node
        yield from (row.until for _, row in REFERRAL_TABLE.scan(node.state(), patient))
        yield from grant_times(node, patient)

    async def concerned(self, kind: str, subject: bytes, entry: Entry | None) -> list[bytes]:
        """The patients whose records a transaction of this type and subject may have changed."""
        node = self._node
        # A refused registration has no row, and neither has a visitor whose record is gone.
        if kind in ("patient.register", "") or (subject and patient_row(node.state(), subject)):
            is_persons = kind.endswith("link") or kind in (DECLINE, "access.grant", "access.revoke")
            return self._linked(subject) if is_persons else self._sharing([subject])
        owners = [await self._owner(each) for each in self._affected(subject, entry)]
        return self._sharing([*dict.fromkeys(filter(None, owners))])

    def _sharing(self, patients: list[bytes]) -> list[bytes]:
        """With those who share their charts: a stop under one registration ends another's order."""
        if not self._needs_chart:
            return patients
        linked = (each for one in patients for each in linked_pseudonyms(self._node.state(), one))
        return [*dict.fromkeys((*patients, *linked))]

    def _linked(self, patient: bytes) -> list[bytes]:
        """All who are one person with ``patient``, or were."""
        state = self._node.state()
        ends = [end for link in links_of(state, patient) for end in (link.row.one, link.row.other)]
        return sorted({each for end in (patient, *ends) for each in linked_pseudonyms(state, end)})

    def _affected(self, subject: bytes, entry: Entry | None) -> Iterable[Entry]:
        """The entries that a transaction without a patient's pseudonym is about."""
        node = self._node
        if entry is None:
            return list(node.desk.about(subject))
        body = node.body(entry)
        names = [*undone_by(entry, body), *node.timelines.apart.changed_by(entry)]
        if "Claim" in self._types:
            names += cases.claims_in(entry, body)
        return [entry, *filter(None, map(node.find, names))]

    async def _owner(self, entry: Entry) -> bytes:
        if entry.kind in self._node.timelines.apart.nameless:
            return await self._owners.of(entry)
        if cases.KINDS.get(entry.kind) in self._types:
            item = await cases.case_item(self._node, entry)
            return item.patient if item else b""
        return b""


def _visits_of(opened: OpenedChart) -> dict[bytes, bytes]:
    """By record: the id with which its visit was first saved."""
    origins = chart.chart_origins(opened)
    return {at: origins.first_saved.get(of, of) for at, of in origins.visit.items()}
