"""A visit as a whole: withdrawn, or moved to the right patient, in one submission.

Its parts are the records of this place that name its Encounter as their origin. Its scanned packs
follow their records, and its prescriptions are cancelled. What cannot go with it, or may be another
visit's, is named. Its later treatments move with it, and stay if it is withdrawn.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Container, Iterator, Mapping, Sequence
from datetime import date
from functools import partial, reduce
from typing import TYPE_CHECKING, Any, Final, TypeAlias

from p2pmed.errors import Conflict, Invalid, NotFound
from p2pmed.functions.argument_types import Patient, Record
from p2pmed.functions.function import act
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.roles import CARE
from p2pmed.medical.care.prescriptions import was_given
from p2pmed.medical.care.visits import formatters
from p2pmed.medical.care.visits.answers import Undone, VisitEntry
from p2pmed.medical.care.visits.argument_types import FINISHED
from p2pmed.medical.care.visits.corrections.moved_doses import (
    MovedDoses,
    doses_under,
    origins_among,
)
from p2pmed.medical.care.visits.corrections.rival_corrections import is_withdrawn_apart
from p2pmed.medical.care.visits.measurements.danger_signs import Danger
from p2pmed.medical.care.visits.orders.course_doses import courses_of
from p2pmed.medical.care.visits.orders.signed_orders import is_signed_for
from p2pmed.medical.care.visits.patient_context import patient_context_of
from p2pmed.medical.clinic_time import local_time
from p2pmed.medical.fhir.common_elements import resource_codes
from p2pmed.medical.fhir.display.absence import NONE_KNOWN
from p2pmed.medical.fhir.display.codes import concept_text
from p2pmed.medical.fhir.display.parts import text_or_empty
from p2pmed.medical.fhir.json import encode_json, parse_json
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.patient.chart import (
    MEDICATION_FIELD,
    WITHDRAWN_MARKS,
    OpenedChart,
    chart_origins,
    is_prescribed_at,
    orders_of,
    resource_moment_ms,
)
from p2pmed.medical.patient.importing import restricting_after
from p2pmed.medical.patient.timelines import TimelineItem
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.record_batch import RecordBatch, must_be_short
from p2pmed.medical.record.access.refiled_categories import as_refiled
from p2pmed.medical.record.access.returned_records import RESULT_RETURN_TYPE
from p2pmed.medical.record.access.shared_rows import shares_rows
from p2pmed.medical.record.operations import PLANNED
from p2pmed.medical.record.origins import (
    VISIT_ID_PATTERN,
    EntryOrigin,
    is_dose_under_order,
    origin_event_in,
    original_order_id,
    resource_origin,
    with_origin,
)
from p2pmed.medical.record.public_reasons import CareReason
from p2pmed.medical.record.unlinkable_notes import RECORD_NOTE_TYPE
from p2pmed.medical.supply.medicines import unanswered
from p2pmed.medical.supply.medicines.dispense_reversal import returning
from p2pmed.sentences import say
from p2pmed.values import Redacted, replace

if TYPE_CHECKING:
    from p2pmed.functions.receipts import Receipt
    from p2pmed.medical.care.prescriptions import Voiding
    from p2pmed.medical.care.visits.context import VisitsContext
    from p2pmed.medical.context import Records

WRITTEN: Final = frozenset({"record.add", "record.amend", RESULT_RETURN_TYPE, PLANNED})
MOVED: Final = "wrong-patient"
REQUEST: Final = "MedicationRequest"
FORMULA: Final = "CarePlan"
ALLERGY: Final = "AllergyIntolerance"
PRESCRIBED: Final = "prescription.issue"
TWICE: Final = "written-twice"

Rejudge: TypeAlias = Callable[
    [RecordBatch, bytes, str, Sequence[bytes]], Awaitable[tuple[Danger, tuple[str, ...]]]
]
"""Judges the resources of a visit, with its id, for another patient, and adds the marks."""
Restage: TypeAlias = Callable[[RecordBatch, bytes, Sequence[str], bytes, str], list[str]]
"""Moves the unsigned orders of a patient's visit to another's; returns what is to sign."""


class Whole(Redacted, kw_only=True):
    """A visit in a record."""

    visit: TimelineItem
    parts: tuple[TimelineItem, ...]
    stays: tuple[TimelineItem, ...]
    """What is or may be of it, and cannot be withdrawn with it."""
    prescriptions: tuple[TimelineItem, ...] = ()
    """Open ones that were written here with it."""
    dispensed: tuple[TimelineItem, ...] = ()
    """Its prescriptions, open or not, of which a pharmacy has handed something out."""
    other_versions: tuple[TimelineItem, ...] = ()
    """Current versions of its Encounter that other devices wrote without knowing of this one."""
    is_withdrawn_apart: bool = False
    """Another device withdrew it without knowing of this version."""

    @property
    def is_changed_apart(self) -> bool:
        """Whether two devices changed this visit concurrently, unaware of each other."""
        return bool(self.other_versions) or self.is_withdrawn_apart

    def left_by(self, opened: OpenedChart, reason: str) -> list[TimelineItem]:
        """Of ``stays``, what to check after a withdrawal.

        An answer about allergies from its own page is in doubt only if it was the wrong patient,
        and its computer shared that mistake: it is the visit's, or a check-in led both to her.
        One from before an earlier visit that stands belongs to that visit.
        """
        since_ms = _last_visit_before(opened, self.visit.recorded_ms)

        def shares_mistake(answer: TimelineItem) -> bool:
            is_same_desk = answer.author == self.visit.author or bool(self.visit.replaces)
            return reason == MOVED and is_same_desk and answer.recorded_ms >= since_ms

        return [
            each
            for each in self.stays
            if each.kind != ALLERGY or _visit_named(opened, each.id) or shares_mistake(each)
        ]

    def with_parts(self, more: Sequence[TimelineItem]) -> Whole:
        """Return this visit with further entries added to it."""
        stays = tuple(each for each in self.stays if each not in more)
        return replace(self, parts=(*self.parts, *more), stays=stays)

    def with_event(self, later: Whole) -> Whole:
        """Return this visit with a later treatment added to it."""
        both = self.with_parts((*later.parts, later.visit))
        return replace(
            both,
            stays=(*both.stays, *(each for each in later.stays if each not in both.stays)),
            prescriptions=(*self.prescriptions, *later.prescriptions),
            dispensed=(*self.dispensed, *later.dispensed),
            other_versions=(*self.other_versions, *later.other_versions),
        )

    @property
    def going(self) -> tuple[TimelineItem, ...]:
        """All that ends with the visit."""
        return (*self.parts, *self.prescriptions, *self.other_versions)


class WholeVisits:
    """The part of ``node.visits`` that undoes a visit."""

    def __init__(
        self,
        node: VisitsContext,
        rejudge: Rejudge,
        restage: Restage,
    ) -> None:
        self._node = node
        self._rejudge = rejudge
        self._restage = restage

    @act(
        CARE,
        example="77c0 --reason written-twice",
        words=formatters.undone,
        does="Withdraw",
        reads_to="show",
    )
    async def withdraw(self, visit: Record, *, reason: CareReason) -> Undone:
        """Withdraw a visit and all its entries; they stay visible, marked as withdrawn."""
        return await self._withdraw(visit, reason)

    async def _withdraw(self, visit: bytes, reason: str) -> Undone:
        node = self._node
        opened, whole = await self._open(visit, is_twice=reason == TWICE)
        records = [each.id for each in (*whole.parts, *whole.other_versions, whole.visit)]
        patient = whole.visit.patient
        whole, void = await self._cancelled(opened, whole, reason)
        async with returning(node, _members(opened, whole)) as rows:
            receipt = await node.patients._take_back_all(
                patient, records, reason=reason, rows=[*rows, *void.rows], also=void.drafts
            )
        return await self._undone(receipt, opened, whole, reason)

    @act(CARE, example="77c0 9b1e", words=formatters.undone, does="Move", reads_to="show")
    async def move(self, visit: Record, patient: Patient) -> Undone:
        """Move a visit that was recorded for the wrong person to the right patient.

        Its measurements and medicines are checked again, for that patient. Its prescriptions are
        cancelled, and must be written again.
        """
        return await self._move(visit, patient)

    async def _move(self, visit: bytes, patient: bytes) -> Undone:
        node = self._node
        opened, whole = await self._open(visit)
        wrong, old = whole.visit.patient, _visit_named(opened, whole.visit.id)
        if patient in (wrong, *node.linking.person(wrong)):
            raise Conflict("the visit is in this patient's record already")
        if not VISIT_ID_PATTERN.fullmatch(old):
            hint = "withdraw it, and add it to the right record"
            raise Invalid("only a visit that was recorded here can be moved", hint=hint)
        later = self._treatments_after(opened, old)
        whole = reduce(Whole.with_event, later.values(), whole)
        names = {each: node.desk.entropy.token(16).hex() for each in (old, *later)}
        check_in, new, times = await self._check_in_of(patient, opened, whole.visit)
        new = names[old] = new or names[old]
        copied = [each for each in whole.parts if each.kind != "DetectedIssue"]  # checked again
        copied = await self._true_of(patient, opened, copied)
        own = filter(partial(self.is_own, opened), doses_under(opened, whole.parts))
        doses = MovedDoses(opened, [*own])
        origins = await self._origins_with(patient, opened, whole, doses)
        origins |= origins_among(opened, copied)

        def hers(raw: bytes) -> bytes:
            raw = raw.replace(
                f"Patient/{wrong.hex()}".encode(), f"Patient/{patient.hex()}".encode()
            )
            for before, after in names.items():
                raw = raw.replace(before.encode(), after.encode())
            return raw

        copies = [hers(_for_another(each, origins[each.id])) for each in (*copied, whole.visit)]
        written = RecordBatch(node, patient)
        for raw, each in zip(copies, copied, strict=False):
            written.add(raw, about=each.id)
        danger, against = await self._rejudge(written, patient, new, copies)
        for raw, about in doses.copies(old, lambda: node.desk.entropy.token(16).hex()):
            written.add(hers(raw), about=about)
        encounter = encode_json(parse_json(copies[-1], "record") | times)
        written.add(encounter, about=whole.visit.id, instead=check_in, reason=FINISHED)
        whole = whole.with_parts(doses.withdrawn())
        for each in (*whole.parts, *whole.other_versions, whole.visit):
            written.withdraw(each.id, wrong, reason=MOVED)
        whole, void = await self._cancelled(opened, whole, MOVED)
        written.also(void.drafts)
        to_do = self._restage(written, wrong, [*names], patient, new)
        with restricting_after(node.desk, patient, written):
            async with node.drugs.undoing(_members(opened, whole), to=patient) as rows:
                written.local += [*rows, *void.rows]
                receipt = (await written.write())[-1]
            moved = await self._undone(receipt, opened, whole, MOVED)
            await node.closing.close_pregnancies(patient, written.filed)
        rewrite = _lines(opened, whole.prescriptions)
        moved = replace(moved, to_do=(*moved.to_do, *to_do))
        return replace(moved, moved_to=patient, danger=danger, against=against, rewrite=rewrite)

    async def _check_in_of(
        self, patient: bytes, opened: OpenedChart, item: TimelineItem
    ) -> tuple[bytes, str, dict[str, Any]]:
        """The check-in that a moved visit completes: its record, its id, and their joint period."""
        if item.is_restricted:  # in the check-in's place it would get that one's category
            return b"", "", {}
        visit = opened.said.members[item.id]
        with reads_to("select"):
            now = await patient_context_of(self._node, patient, resource_moment_ms(visit))
        period = visit.get("period", {})
        seen = period.get("end") or period.get("start", "")
        # If she came after that visit, she waits for another.
        if not now.arrived or now.start[:10] != seen[:10] or now.start[: len(seen)] > seen:
            return b"", "", {}
        return now.arrived, now.about.visit, {"period": {"start": now.start, "end": seen}}

    def _treatments_after(self, opened: OpenedChart, visit: str) -> dict[str, Whole]:
        """A visit's later treatments, by their ids. One that only has doses follows their order."""
        members, found = opened.said.members, dict[str, Whole]()
        for each in filter(partial(self.is_own, opened), events_after(opened, visit)):
            later = self.whole(opened, each)
            doses = {
                is_dose_under_order(members[e.id])
                for e in later.going
                if MEDICATION_FIELD in members[e.id]
            }
            if doses != {True}:
                found[_visit_named(opened, each.id)] = later
        return found

    async def _true_of(
        self, patient: bytes, opened: OpenedChart, parts: list[TimelineItem]
    ) -> list[TimelineItem]:
        """The parts without "no known allergy", if the right patient has one."""
        if not any(each.kind == ALLERGY for each in parts):
            return parts
        with reads_to("select"):
            is_allergic = bool((await self._node.charts.read(patient)).must_not_have.items)
        return [e for e in parts if not (is_allergic and _knows_no_allergy(opened, e))]

    async def _origins_with(
        self, patient: bytes, opened: OpenedChart, whole: Whole, doses: MovedDoses
    ) -> dict[bytes, EntryOrigin]:
        """By record, what a moved visit's entries follow from in the right patient's record.

        A dose that was ticked for the wrong patient joins the right one's course, if she has one.
        """
        members, visit = opened.said.members, whole.visit.id
        found = {each.id: doses.origin_of(each) for each in (*whole.parts, whole.visit)}
        if not (
            given := [each.id for each in whole.parts if is_dose_under_order(members[each.id])]
        ):
            return found
        day, charts = date.fromisoformat(occurred_day(members[visit])), self._node.charts
        with reads_to("select"):
            courses = courses_of(await charts._build(await charts._open(patient), day=day))
        hers = {
            e.name: original_order_id(e.record, e.resource) for c in courses[::-1] for e in c.parts
        }
        found |= {
            e: EntryOrigin(order=hers.get(concept_text(members[e][MEDICATION_FIELD]), b""))
            for e in given
        }
        if resource_origin(members[visit]).follows:  # it has no fee there either
            found[visit] = EntryOrigin(follows=origin_event_in(members[visit]))
        return found

    async def _cancelled(
        self, opened: OpenedChart, whole: Whole, reason: str
    ) -> tuple[Whole, Voiding]:
        """What cancels a visit's prescriptions; one that cannot be cancelled stays.

        Raises ``Denied`` if the visit has an order that the current user may not withdraw.
        """
        going = (each.id for each in whole.going)
        await self._node.patients._must_have_role(whole.visit.patient, going)
        async with self._node.drugs.undoing(_members(opened, whole)):
            pass  # a pack that cannot follow stops it before anything is written
        ids = [each.id for each in whole.prescriptions]
        void, stay = await self._node.prescriptions.with_visit(whole.visit.patient, ids, reason)
        ended = tuple(each for each in whole.prescriptions if each.id not in stay)
        kept = (each for each in whole.prescriptions if each.id in stay)
        return replace(whole, prescriptions=ended, stays=(*whole.stays, *kept)), void

    def whole(self, opened: OpenedChart, visit: TimelineItem, *, is_twice: bool = False) -> Whole:
        """Preview the withdrawal of a visit or another entry: which records would go, and which
        would stay. Of a visit that ``is_twice`` in the record, packs and prescriptions stay: they
        were written once.
        """
        if visit.kind != "Encounter":
            return Whole(visit=visit, parts=(), stays=())
        current = [
            e for e in opened.items if e.id in opened.said and WITHDRAWN_MARKS.isdisjoint(e.marks)
        ]
        name = _visit_named(opened, visit.id)
        before = {each.id: each.replaces for each in opened.items}
        first, stands = [*_versions(before, visit.id)][-1], WITHDRAWN_MARKS.isdisjoint(visit.marks)
        twins = [
            each
            for each in current
            if stands and each.replaces and each.id != visit.id and _is_visit(opened, each)
            if [*_versions(before, each.id)][-1] == first
        ]
        origins = chart_origins(opened)
        parts = [
            each
            for each in current
            if VISIT_ID_PATTERN.fullmatch(name) and each.kind != "Encounter"
            if each.patient == visit.patient
            if (versions := list(_versions(before, each.id)))
            if _visit_named(opened, origins.event.get(versions[-1], b"")) == name
            if self._all_ours(versions)
        ]
        day = occurred_day(opened.said.members[visit.id])
        today = [e for e in current if occurred_day(opened.said.members[e.id]) == day]
        rivals = [e for e in today if _is_visit(opened, e) and e not in (visit, *twins)]
        prescribed = self._prescribed(opened, visit, current, rivals)
        prescriptions = [e for e in prescribed if stands and _status(opened, e) == "active"]
        dispensed = [each for each in prescribed if was_given(self._node.state(), each.id)]
        if is_twice and rivals:
            pack_in, prescriptions, dispensed = self._node.drugs.pack_in, [], []
            parts = [each for each in parts if not pack_in(opened.said.members[each.id])]
        going = {visit.id, *(each.id for each in (*parts, *prescriptions, *twins))}
        going |= {each.id for each in current if self._is_note_of(each, going)}
        others = {_visit_named(opened, e.id) for e in opened.items if e.kind == "Encounter"}
        stays = [
            each
            for each in current
            if each.id not in going and each.kind != "Patient"
            if (each.kind, _status(opened, each)) != (REQUEST, "cancelled")
            if (named := _visit_named(opened, each.id)) not in others - {name, ""}
            if (name and named == name)
            or each in dispensed
            or (day and occurred_day(opened.said.members[each.id]) == day)
            or local_time(each.recorded_ms)[:10] == local_time(visit.recorded_ms)[:10]
        ]
        return Whole(
            visit=visit,
            parts=tuple(parts),
            stays=_near(opened, visit, stays, dispensed),
            prescriptions=tuple(prescriptions),
            dispensed=tuple(dispensed),
            other_versions=tuple(twins),
            is_withdrawn_apart=is_withdrawn_apart(self._node.state(), visit.id),
        )

    def left_to_do(self, opened: OpenedChart, whole: Whole, reason: str) -> list[str]:
        """List the manual follow-up tasks for the medicines of a visit that is withdrawn."""
        names = (
            concept_text(opened.said.members[e.id].get(MEDICATION_FIELD)) for e in whole.dispensed
        )
        found = [*map(dispensed_already, names)]
        if not VISIT_ID_PATTERN.fullmatch(name := _visit_named(opened, whole.visit.id)):
            return found
        plans = (e for e in opened.items if e.kind == FORMULA and not e.superseded)
        found += (
            say(
                "If the herbs of this formula were handed out, tell the patient and count the "
                "stock: {0}",
                title,
            )
            for each in (plans if reason not in (TWICE, MOVED) else ())
            if _visit_named(opened, each.id) == name
            if (title := text_or_empty(opened.said.members[each.id].get("title")))
        )
        return [
            *found,
            *self._to_count(opened, whole, reason),
            *_later_treatments(opened, name, whole),
            *on_other_devices(self._node, opened, whole),
        ]

    def _to_count(self, opened: OpenedChart, whole: Whole, reason: str) -> list[str]:
        """Name what the visit's withdrawal returns, or has returned, to a lot counted since."""
        name, members = _visit_named(opened, whole.visit.id), opened.said.members
        ended = (e for e in opened.items if e.withdrawal and e.withdrawal.reason == reason)
        parts = (e for e in ended if _visit_named(opened, e.id) == name)
        given = [members[each.id] for each in (parts if whole.visit.retracted else whole.parts)]
        return [] if reason == MOVED else self._node.medicines.loose.counted_since(given)

    def _is_note_of(self, item: TimelineItem, prescriptions: Container[bytes]) -> bool:
        """Whether it is the stop of a medicine that one of ``prescriptions`` replaced."""
        entry = self._node.find(item.id)
        refs = entry.envelope.refs if entry and entry.kind == RECORD_NOTE_TYPE else ()
        return any(each in prescriptions for each in refs)

    def _prescribed(
        self,
        opened: OpenedChart,
        visit: TimelineItem,
        current: Sequence[TimelineItem],
        rivals: Sequence[TimelineItem],
    ) -> list[TimelineItem]:
        """A visit's prescriptions: those that name it, or were signed for it, or else a guess."""
        if not _is_visit(opened, visit):
            return []
        order = {each.id: at for at, each in enumerate(opened.items)}
        saved, name = saved_versions(opened, visit), _visit_named(opened, visit.id)
        first, day = order[saved[-1].id], occurred_day(opened.said.members[visit.id])
        is_last = all(order[saved_versions(opened, each)[-1].id] < first for each in rivals)
        names = [_visit_named(opened, e.id) for e in (*current, visit) if e.kind == "Encounter"]

        def is_of_it(each: TimelineItem) -> bool:
            if stored := _visit_named(opened, each.id):
                return self._goes_with(opened, each, saved[-1], is_named=stored == name)
            if signed := [e for e in names if is_signed_for(self._node.desk, e, each.id)]:
                return name in signed
            is_after = not rivals or (is_last and order[each.id] > first)
            times = [e.recorded_ms for e in saved]
            is_near = is_prescribed_at(each.recorded_ms, times, is_after_others=is_after)
            return is_near and occurred_day(opened.said.members[each.id]) == day

        return [
            each
            for each in current
            if each.kind == REQUEST
            if each.patient == visit.patient
            and clinic_of(self._node.desk).shares_place(each.author)
            if (entry := self._node.find(each.id)) and entry.kind == PRESCRIBED
            if is_of_it(each)
        ]

    def _goes_with(
        self, opened: OpenedChart, issued: TimelineItem, visit: TimelineItem, *, is_named: bool
    ) -> bool:
        """Whether a prescription ends with a visit; not one that a colleague issued separately."""
        entries = filter(None, (self._node.find(each.id) for each in (issued, visit)))
        writers = {(each.author, each.envelope.actor) for each in entries}
        is_separate = bool(resource_origin(opened.said.members[issued.id]).follows)
        return is_named and not (is_separate and len(writers) > 1)

    def is_own(self, opened: OpenedChart, item: TimelineItem) -> bool:
        """Whether a record is current, and all its versions were written at this facility."""
        before = {each.id: each.replaces for each in opened.items}
        return WITHDRAWN_MARKS.isdisjoint(item.marks) and self._all_ours(
            list(_versions(before, item.id))
        )

    def _all_ours(self, versions: Sequence[bytes]) -> bool:
        entries = map(self._node.find, versions)
        return all(
            e is not None
            and e.kind in WRITTEN
            and clinic_of(self._node.desk).shares_place(e.author)
            for e in entries
        )

    async def record_of(self, visit: bytes) -> OpenedChart:
        """Load and decrypt the medical record of the patient to whom a visit belongs.

        Raises ``NotFound`` for any other entry.
        """
        return await self._node.charts._open(self.patient_of(visit))

    def patient_of(self, visit: bytes) -> bytes:
        """Find the patient to whom a visit belongs. Raises ``NotFound`` for any other entry."""
        if (entry := self._node.find(as_refiled(self._node, visit))) and entry.kind in WRITTEN:
            return entry.envelope.subject
        if entry is None:
            raise NotFound.of("visit", "this visit has not reached this computer yet")
        raise _no_visit()

    def newest(
        self, opened: OpenedChart, visit: bytes, *, must_be_it: bool = False
    ) -> TimelineItem:
        """Find the current version of a visit that was saved at this facility.

        Raises ``NotFound``; and ``Conflict`` for an earlier version, if ``must_be_it``.
        """
        visit = as_refiled(self._node, visit)
        for item in (e for e in opened.items if e.id in opened.said and _is_visit(opened, e)):
            is_it = WITHDRAWN_MARKS.isdisjoint(item.marks) and any(
                each.id == visit for each in saved_versions(opened, item)
            )
            if (
                is_it
                and self.is_own(opened, item)
                and VISIT_ID_PATTERN.fullmatch(_visit_named(opened, item.id))
            ):
                if must_be_it and item.id != visit:
                    raise Conflict("this visit was corrected in the meantime", hint="open it again")
                return item
        raise _no_visit()

    async def _open(self, visit: bytes, *, is_twice: bool = False) -> tuple[OpenedChart, Whole]:
        """Raises ``Conflict`` unless it is an Encounter of this place that stands."""
        opened, visit = await self.record_of(visit), as_refiled(self._node, visit)
        same = (e for e in opened.items if e.id == visit and e.kind == "Encounter")
        item = next((e for e in same if self.is_own(opened, e)), None) or self.newest(opened, visit)
        return opened, self.whole(opened, item, is_twice=is_twice)

    async def _undone(
        self, receipt: Receipt, opened: OpenedChart, whole: Whole, reason: str
    ) -> Undone:
        if not receipt.verdict.applied:
            raise Conflict(receipt.meaning, code="refused")
        money = await self._node.hooks.money_to_settle(whole.visit.patient, whole.visit.id)
        return Undone(
            receipt=receipt,
            parts=_lines(opened, whole.going),
            stays=_lines(opened, whole.left_by(opened, reason)),
            closed=opened.has_unread,
            withheld=self._node.visits.withheld(patient=whole.visit.patient).entries,
            to_do=(*self.left_to_do(opened, whole, reason), *money),
        )


def _last_visit_before(opened: OpenedChart, end_ms: int) -> int:
    """When the last standing visit before a moment was recorded; 0 if there is none."""
    current = (
        e for e in opened.items if e.id in opened.said and WITHDRAWN_MARKS.isdisjoint(e.marks)
    )
    times = (each.recorded_ms for each in current if _is_visit(opened, each))
    return max((each for each in times if each < end_ms), default=0)


def _near(
    opened: OpenedChart,
    visit: TimelineItem,
    stays: Sequence[TimelineItem],
    dispensed: Sequence[TimelineItem],
) -> tuple[TimelineItem, ...]:
    """Of ``stays``, what may be of an event. The day's other entries are no later treatment's."""
    if not resource_origin(opened.said.members[visit.id]).follows:
        return tuple(stays)
    name = _visit_named(opened, visit.id)
    return tuple(e for e in stays if e in dispensed or _visit_named(opened, e.id) == name)


def events_after(opened: OpenedChart, visit: str) -> list[TimelineItem]:
    """The standing Encounters of the later treatments that follow the visit with this id."""
    later = {
        at for at, e in opened.records if resource_origin(e).follows == visit != origin_event_in(e)
    }
    return [each for each in opened.items if each.id in later and each.kind == "Encounter"]


def _later_treatments(opened: OpenedChart, visit: str, whole: Whole) -> Iterator[str]:
    """Name the medicines and doses that followed a visit, and stay when it goes."""
    later = {
        origin_event_in(e) for _, e in opened.records if resource_origin(e).follows == visit
    } - {
        "",
        visit,
    }
    found = {
        at for at, e in opened.records if MEDICATION_FIELD in e and origin_event_in(e) in later
    }
    own = (each for each in opened.items if _visit_named(opened, each.id) == visit)
    found |= {each.id for each in doses_under(opened, own)}
    found -= {each.id for each in whole.going}
    for record in filter(found.__contains__, dict(opened.records)):
        entry = opened.said[record][0].shown()
        yield say("This was not changed. Check that it is still right: {0}", entry)


def other_orders(opened: OpenedChart, whole: Whole) -> list[TimelineItem]:
    """List a visit's medication orders and dispenses that undoing the visit would not retract.

    The visit's own prescriptions are not included.
    """
    return [
        each
        for each in whole.stays
        if each.kind in (REQUEST, "MedicationDispense") and each not in whole.dispensed
        if _status(opened, each) in ("active", "completed")
        if not orders_of(opened.said.members[each.id]) or each.kind == REQUEST
    ]


def dispensed_already(medicine: str) -> str:
    """Build the warning that a prescription being corrected was already dispensed."""
    return say(
        "A pharmacy has already handed out this medicine. Tell the patient, and stop the "
        "medicine if it is wrong: {0}",
        medicine,
    )


def on_other_devices(node: Records, opened: OpenedChart, whole: Whole) -> list[str]:
    """Build reminders to check for unsigned prescriptions on other devices that saved a visit.

    Only computers that have become one clinic share their unsigned orders.
    """
    if shares_rows(node.desk):
        return []
    versions = (e for v in (whole.visit, *whole.other_versions) for e in saved_versions(opened, v))
    return [
        say(
            "Check whether a prescription from this visit is still waiting for a signature on {0}.",
            node.desk.describe(author).name or "?",
        )
        for author in dict.fromkeys(each.author for each in versions)
        if author != node.key
    ]


def _no_visit() -> NotFound:
    hint = "see `p2pmed patient timeline`"
    return NotFound(
        "that visit was not recorded at this facility, or it is withdrawn already", hint=hint
    )


def saved_versions(opened: OpenedChart, visit: TimelineItem) -> list[TimelineItem]:
    """List a finished visit and its earlier, corrected versions, the newest first.

    The Encounter of the patient's arrival does not count as a version.
    """
    if not visit.replaces:
        return [visit]
    items = {each.id: each for each in opened.items if each.id in opened.said}
    versions = _versions({key: each.replaces for key, each in items.items()}, visit.id)
    return [items[each] for each in versions if each in items and _is_visit(opened, items[each])]


def _lines(opened: OpenedChart, items: Sequence[TimelineItem]) -> tuple[VisitEntry, ...]:
    return tuple(VisitEntry(record=e.id, text=opened.said[e.id][0].shown()) for e in items)


def _members(opened: OpenedChart, whole: Whole) -> list[tuple[bytes, Mapping[str, Any]]]:
    return [(each.id, opened.said.members[each.id]) for each in whole.parts]


def _status(opened: OpenedChart, item: TimelineItem) -> str:
    return text_or_empty(opened.said.members[item.id].get("status"))


def _is_visit(opened: OpenedChart, item: TimelineItem) -> bool:
    """Whether the patient was seen, and did not only wait."""
    return (item.kind, _status(opened, item)) == ("Encounter", "finished")


def _knows_no_allergy(opened: OpenedChart, item: TimelineItem) -> bool:
    return item.kind == ALLERGY and NONE_KNOWN in resource_codes(opened.said.members[item.id])


def _for_another(item: TimelineItem, origin: EntryOrigin) -> bytes:
    """A part's resource, without the gate's findings and its origins in the wrong record."""
    must_be_short(raw := item.resource or b"")
    is_plan = item.kind == "Appointment"  # it has no other place for its visit's id
    raw = with_origin(
        raw, EntryOrigin(event=origin_event_in(parse_json(raw, "record"))) if is_plan else origin
    )
    return (
        encode_json(unanswered(parse_json(raw, "record")))
        if item.kind in ("MedicationDispense", "MedicationAdministration")
        else raw
    )


def _visit_named(opened: OpenedChart, record: bytes) -> str:
    """The id of the visit that a record is, or belongs to; empty if there is none."""
    return origin_event_in(opened.said.members.get(record, {}))


def _versions(before: dict[bytes, bytes], record: bytes) -> Iterator[bytes]:
    """A record and those whose place it took, the newest first."""
    seen = set()
    while record and record not in seen:
        yield record
        seen.add(record)
        record = before.get(record, b"")
