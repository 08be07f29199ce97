"""Correct a saved visit, leaving the record as if the corrected visit had been saved at first.

The new value is drafted as a new visit is. A stored part stays if the draft makes it again; any
other is withdrawn, or gets a new version. An unchanged order is neither checked nor booked again.

Rule: one submission holds the records, the return to stock and the cancelled prescriptions. It is
refused as a whole while a new or changed order is held, since its old one would be lost.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterator, Mapping, Sequence
from datetime import date, datetime, timedelta
from itertools import chain
from typing import TYPE_CHECKING, Any, Final, Self

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.errors import Conflict, Invalid
from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.medical.care.inbox import as_colleagues
from p2pmed.medical.care.visits import resources as fhir
from p2pmed.medical.care.visits import visit_writer
from p2pmed.medical.care.visits.answers import Amended, OrderVerdict, VisitCheck, VisitEntry
from p2pmed.medical.care.visits.corrections.whole_visit import (
    FORMULA,
    dispensed_already,
    on_other_devices,
    other_orders,
    saved_versions,
)
from p2pmed.medical.care.visits.findings import read_diagnosis, read_test
from p2pmed.medical.care.visits.inherited_restrictions import with_restrictions
from p2pmed.medical.care.visits.measurements.number_checks import MeasuredValue
from p2pmed.medical.care.visits.measurements.urgency import mark
from p2pmed.medical.care.visits.orders import unsigned_orders
from p2pmed.medical.care.visits.orders.dispensation import (
    DispensedOrders,
    Overrides,
    Wanted,
    hand_out,
    pack_line,
)
from p2pmed.medical.care.visits.orders.stored_orders import StoredOrder
from p2pmed.medical.care.visits.patient_context import PatientContext, patient_context_of
from p2pmed.medical.care.visits.stored_visit import OTHER, VisitParts, diagnosis_of, test_of
from p2pmed.medical.care.visits.value import ClinicVisit, MedicationOrder
from p2pmed.medical.care.visits.visit_draft import (
    VisitDraft,
    draft_of,
    moment_of,
    readings_in,
    tested_products,
)
from p2pmed.medical.care.visits.withheld_findings import VisitRecords
from p2pmed.medical.catalogue.lookup import concept_wording
from p2pmed.medical.catalogue.medicines import codes_of_system
from p2pmed.medical.catalogue.rows import SUBSTANCE_SYSTEM
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.common_elements import resource_status
from p2pmed.medical.fhir.display.codes import concept_codes
from p2pmed.medical.fhir.display.parts import json_objects, member_text, text_or_empty
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.patient.chart import (
    MEDICATION_FIELD,
    SourceRecord,
    chart_origins,
    names_illness,
    not_among,
    passed_in,
    tested_in,
)
from p2pmed.medical.record.attendance import attendance_in
from p2pmed.medical.record.origins import EntryOrigin, original_order_id, resource_origin
from p2pmed.medical.record.records import own_versions
from p2pmed.medical.record.retractions import retraction
from p2pmed.medical.supply.drugs import parse_scanned_pack
from p2pmed.medical.supply.medicines import (
    LOT,
    CheckedMedicine,
    PrescriptionTerms,
    ProductOrder,
    booking_of,
    dispense_json,
    is_dispense_done,
    medicine_order_in,
    planned,
    read_orders,
    was_given,
    with_infusions,
)
from p2pmed.medical.supply.medicines.dispense_reversal import returning
from p2pmed.medical.supply.medicines.skin_tests import assigned, is_positive
from p2pmed.sentences import join_sentences, say
from p2pmed.values import asdict, replace

if TYPE_CHECKING:
    from p2pmed.medical.care.visits.context import VisitsContext
    from p2pmed.medical.context import Records
    from p2pmed.medical.patient.chart import OpenedChart
    from p2pmed.medical.supply.medicines.lots.stock_deductions import StockDeductions

DRAFTED: Final = (
    *("measurements", "complaints", "diagnoses", "tests", "procedures", "note", "takes"),
    *("danger_signs", "last_period", "pregnancy_status", "no_known_allergy", "next_visit"),
)
"""The fields whose records a draft makes again."""
GOODS_RETURNED: Final = "goods-returned"
"""The reason of a correction that lowers an order's total to what was used."""
STAYS_RESTRICTED: Final = say(
    "Confidential items stay confidential. You can change that in the record."
)
PRINT_AGAIN: Final = say("Print the sheet again, and take the old one back from the patient.")


def _not_changed(entry: str) -> str:
    """The sentence about an entry of the visit that a correction has left as it was."""
    return say("This was not changed. Check that it is still right: {0}", entry)


def _follower(gone: Sequence[SourceRecord], reason: str) -> Callable[[bytes], dict[str, Any]]:
    """Make a new resource follow the withdrawn one of the same subject, if there is one.

    It is then shown as its correction, and is as restricted as that was.
    """
    earlier = {_subject(members): (record, members) for record, members in gone}

    def follows(raw: bytes) -> dict[str, Any]:
        subject = _subject(parse_json(raw, "record"))
        if subject is None or (before := earlier.pop(subject, None)) is None:
            return {}
        if is_dispense_done(before[1]):  # its stock returns with its retraction
            origin = EntryOrigin(
                order=resource_origin(before[1]).order, corrects=original_order_id(*before)
            )
            return {"about": before[0], "origin": origin}
        return {"instead": before[0], "reason": reason, "origin": _first_diagnosis(before[1])}

    return follows


def _first_diagnosis(members: Mapping[str, Any]) -> EntryOrigin:
    """What a referred patient's diagnosis continues; once the referral ends, nobody can look."""
    was = resource_origin(members)
    return EntryOrigin(
        first_diagnosed=was.first_diagnosed,
        first_diagnosis=was.first_diagnosis,
        first_certainty=was.first_certainty,
    )


def _is_same_medicine(one: Mapping[str, Any], other: Mapping[str, Any]) -> bool:
    """Whether two records have the same substances, or else the same name."""
    own, its = (
        codes_of_system(e.get(MEDICATION_FIELD), SUBSTANCE_SYSTEM)
        or concept_wording(e.get(MEDICATION_FIELD))
        for e in (one, other)
    )
    return own == its


def _subject(members: Mapping[str, Any]) -> Hashable:
    """What a part of a visit is about; ``None`` for a flag or a warning."""
    kind, concept = (
        members.get("resourceType"),
        members.get("code") or members.get(MEDICATION_FIELD),
    )
    if kind in ("Flag", "DetectedIssue"):
        return None
    return (
        kind,
        resource_status(members) == "stopped",
        (*concept_codes(concept),) or concept_wording(concept),
    )


class VisitCorrection:
    """The difference between a stored visit and its corrected value."""

    def __init__(
        self, node: VisitsContext, stored: VisitParts, visit: ClinicVisit, now: PatientContext
    ) -> None:
        self._node, self._stored, self._now, self._visit = node, stored, now, visit
        self._is_redated = now.about.at != stored.at
        self._matched = self._match(visit.orders)
        self._kept = [e for e in stored.orders if any(e is same for same in self._matched)]
        self._separate = [each for each in stored.orders if self._may_be_unseen(each)]
        self._kept += self._separate
        self._gone = [e for e in stored.orders if not any(e is kept for kept in self._kept)]
        ended = {*visit.stopped, *(e.replaces for o in visit.orders for e in (o, *o.additives))}
        stops = stored.parts["stopped"]
        self._stops = [
            each for each in stops if concept_wording(each[1].get(MEDICATION_FIELD)) in ended
        ]
        self._draft: VisitDraft
        self._before: VisitDraft

    @classmethod
    async def of(
        cls, node: VisitsContext, stored: VisitParts, visit: ClinicVisit, *, sure: bool
    ) -> Self:
        """Compute the changes needed to turn a saved clinic visit into its edited version."""
        self = cls(node, stored, visit, await _patient_before(node, stored, visit.at))
        now, old = self._now, replace(stored.answer.visit, next_visit=None, orders=())
        opened = _without(stored, self._untouched | {each.prescription for each in self._kept})
        opened = self._before_successors(opened)
        readings = self._confirmed(readings_in(node, now, visit, sure=sure))
        self._draft = await draft_of(
            node, now, self._changes(), readings, opened, whole=stored.opened
        )
        held = [r for _, each in stored.parts["measurements"] for r in fhir.readings_of(each)]
        self._before = await draft_of(node, now, old, held, opened, whole=stored.opened)
        return self

    def _may_be_unseen(self, stored: StoredOrder) -> bool:
        """Whether a separate prescription stays, since the caller may not know of it."""
        if not stored.is_separate or stored in self._kept:
            return False
        if self._visit.shown is not None:
            return stored.prescription.hex() not in self._visit.shown
        # A value that was built afresh replaces it only by another order of that medicine.
        pairs = zip(self._visit.orders, self._matched, strict=True)
        requested = {self._medicine(order) for order, same in pairs if same is None}
        own = (e for e in self._stored.orders if not e.is_separate and e not in self._kept)
        return self._medicine(stored.order) not in requested - {
            self._medicine(e.order) for e in own
        }

    def _medicine(self, order: MedicationOrder) -> str:
        return self._node.medicines.code_of(order.medicine) or order.medicine

    def _before_successors(self, opened: OpenedChart) -> OpenedChart:
        """The record without what later repeated or changed the orders that are corrected.

        An order and its successor are one treatment, so they are not checked against each other.
        """
        members, follows = opened.said.members, chart_origins(self._stored.opened).order
        left_out = {record for each in self._gone for record, _ in each.given}
        left_out |= {each.prescription for each in self._gone}
        for record in (each.id for each in opened.items if each.id in follows):  # oldest first
            if follows[record] in left_out and _is_same_medicine(
                members[record], members[follows[record]]
            ):
                left_out.add(record)
        return replace(
            opened, items=tuple(each for each in opened.items if each.id not in left_out)
        )

    @property
    def _untouched(self) -> set[bytes]:
        """The parts that stay, and that the draft does not make again."""
        given = (part for each in self._kept for part in each.given)
        tested = self._tested_again()
        others = (each for each in self._stored.parts[OTHER] if _skin_tested(each[1]) not in tested)
        return {record for record, _ in (*others, *self._stops, *given)} - {*self._stored.rivals}

    def _tested_again(self) -> set[str]:
        """The products whose skin test is entered again, which replaces the earlier result."""
        node, changes = self._node, self._changes()
        orders = (*assigned(node, changes.orders).orders, *assigned(node, changes.left_out).orders)
        return {each.product for each in tested_products(node, orders)}

    def _match(self, orders: Sequence[MedicationOrder]) -> list[StoredOrder | None]:
        """For each order, the stored one that says the same. On another day loose goods are booked
        again.
        """
        left = [
            (self._key(each.order), each)
            for each in self._stored.orders
            if not (self._is_redated and any(booking_of(e) for _, e in each.given))
        ]
        found = list[StoredOrder | None]()
        for order in orders:
            keys = [*map(self._key, {order, *assigned(self._node, [order]).orders})]
            at = next((at for at, (other, _) in enumerate(left) if other in keys), None)
            found.append(None if at is None else left.pop(at)[1])
        return found

    def _key(self, order: MedicationOrder) -> list[object]:
        """Equal for two orders that make the same records, however their fields are spelled."""
        node, about = self._node, self._now.about
        codes = node.medicines.resolver()
        return [
            (self._pack(each.pack), str(pack_line(each)))
            if each.pack
            else (
                dispense_json(planned(each), about.patient, codes, at=""),
                (each.lot, each.elsewhere, each.terms or PrescriptionTerms()),
            )
            for each in with_infusions(read_orders([order], node.medicines.row_of)[0])
        ]

    def _pack(self, code: str) -> tuple[str, str]:
        pack = parse_scanned_pack(self._node.desk, code, needed=("serial",))
        return pack.gtin, pack.serial

    def _changes(self) -> ClinicVisit:
        """The value without the orders and stops that are stored already."""
        done = {concept_wording(members.get(MEDICATION_FIELD)) for _, members in self._stops}
        pairs = zip(self._visit.orders, self._matched, strict=True)
        new = [order for order, stored in pairs if stored is None]
        ends = (e.replaces for e in self._visit.orders if e not in new and not e.at_pharmacy)
        return replace(
            self._visit,
            orders=tuple(replace(e, replaces="") if e.replaces in done else e for e in new),
            stopped=tuple(e for e in (*self._visit.stopped, *ends) if e and e not in done),
        )

    def _confirmed(self, readings: list[MeasuredValue]) -> list[MeasuredValue]:
        """A number that is stored as certain raises no question again."""
        for _, members in self._stored.parts["measurements"]:
            held = fhir.readings_of(members)
            names = {each.name for each in held}
            names |= fhir.PRESSURES if names & fhir.PRESSURES else set()
            new = [each for each in readings if each.name in names]
            now, was = ({_value(replace(e, meal=None)) for e in some} for some in (new, held))
            if now == was and resource_status(members) != "preliminary":
                readings = [replace(e, question=None) if e in new else e for e in readings]
        return readings

    def _remade(self) -> Iterator[tuple[bytes, bytes]]:
        """Pairs of a resource that a draft may make, and the stored record that it stands for."""
        about, parts = self._now.about, self._stored.parts
        for record, _ in chain(*(parts[name] for name in DRAFTED)):
            yield self._redated(record), record
        yield from self._same_skin_tests()
        for record, members in parts["diagnoses"]:
            meant = read_diagnosis(about.catalogue, diagnosis_of(about.catalogue, members))
            yield fhir.condition(about, meant), record
        for record, members in parts["tests"]:
            test = test_of(about.catalogue, members)
            yield (
                fhir.lab_test(about, read_test(about.catalogue, test), closed=test.restricted),
                record,
            )
        for record, members in parts["procedures"]:
            yield fhir.procedure(about, concept_wording(members.get("code"))), record
        for record, members in parts["takes"]:
            yield fhir.taken(about, concept_wording(members.get(MEDICATION_FIELD))), record
        for record, members in parts["note"]:
            yield fhir.note(about, text_or_empty(members.get("summary")).strip()), record
        for record, members in parts["measurements"]:
            held = {*map(_value, fhir.readings_of(members))}
            for names, raw in self._draft.numbers:
                is_same = held == {_value(e) for e in self._draft.readings if e.name in names}
                if is_same and resource_status(parse_json(raw, "record")) == resource_status(
                    members
                ):
                    yield raw, record
        yield from self._same_next_date()

    def _same_skin_tests(self) -> Iterator[tuple[bytes, bytes]]:
        tests = (record for record, each in self._stored.parts[OTHER] if _skin_tested(each))
        return ((self._redated(record), record) for record in tests)

    def _same_next_date(self) -> Iterator[tuple[bytes, bytes]]:
        for record, members in self._stored.parts["next_visit"] if self._draft.appointment else ():
            if self._redated(record) == visit_writer.appointment_of(self._draft):
                yield self._draft.appointment, record
            new = parse_json(self._draft.appointment, "record")
            if self._is_planned_alike and new.get("priority") == members.get("priority"):
                yield self._draft.appointment, record
            is_booked = any(new[name] != members.get(name) for name in ("start", "status"))
            if is_booked and text_or_empty(members.get("start"))[:10] == new["start"][:10]:
                yield self._draft.appointment, record  # somebody has given it an hour since

    @property
    def _is_planned_alike(self) -> bool:
        """The values are compared, since a check-in's reason is read back as a complaint."""
        both = self._visit, self._stored.answer.visit
        new, old = ((each.next_visit, each.complaints, each.diagnoses) for each in both)
        return new == old and not self._is_redated

    def _redated(self, record: bytes) -> bytes:
        raw = next(each.resource for each in self._stored.whole.parts if each.id == record) or b""
        return raw.replace(f'"{self._stored.at}"'.encode(), f'"{self._now.about.at}"'.encode())

    @property
    def _is_danger_same(self) -> bool:
        new, old = ((e.danger.level, {*e.danger.words}, e.visit.danger_handled) for e in self._both)
        return new == old

    @property
    def _both(self) -> tuple[VisitDraft, VisitDraft]:
        return self._draft, self._before

    def _staying(self, made: Sequence[bytes]) -> tuple[set[bytes], set[bytes]]:
        """The records that stay, and those of the resources ``made`` that they stand for."""
        same, parts = [each for each in self._remade() if each[0] in made], self._stored.parts
        staying = [*parts["flags"]] if self._is_danger_same else []
        names = [e.medicine for each in self._gone for e in (each.order, *each.order.additives)]
        staying += (
            (record, members)
            for record, members in parts["warnings"]
            if not any(text_or_empty(members.get("detail")).startswith(name[:40]) for name in names)
        )
        records = {record for _, record in same} | {record for record, _ in staying}
        return records | self._untouched, {raw for raw, _ in same}

    def _returned(self) -> StockDeductions:
        return self._taken([members for each in self._gone for _, members in each.given])

    def _taken(self, supplies: Sequence[Mapping[str, Any]]) -> StockDeductions:
        numbers = {*map(booking_of, supplies)}
        since = (date.fromisoformat(self._stored.at[:10]) - DAY_ZERO).days
        return self._node.medicines.loose.taken_under(numbers - {b""}, since)

    async def check(self) -> VisitCheck:
        """Run the safety checks of the correction, without writing anything."""
        draft = self._draft
        new = iter(await visit_writer.verdicts_of(self._node, draft, self._returned()))
        orders = (
            replace(next(new), order=order)
            if stored is None
            else OrderVerdict(order=order, is_unchanged=True)
            for order, stored in zip(self._visit.orders, self._matched, strict=True)
        )
        return VisitCheck(orders=tuple(orders), questions=draft.questions, danger=draft.danger)

    async def write(self, overrides: Overrides, reason: str) -> Amended:
        """Save the correction of the visit.

        Raises ``Against`` if the safety checks block an order, and ``Invalid`` or ``Conflict``.
        """
        node, draft, stored, patient = (
            self._node,
            self._draft,
            self._stored,
            self._now.about.patient,
        )
        if replace(self._visit, at=None) == ClinicVisit() and not stored.parts[OTHER]:
            raise Invalid(
                "nothing was recorded", hint="to remove a whole visit, use `p2pmed visits withdraw`"
            )
        written = VisitRecords(node, patient)
        draft = self._draft = await self._restricted(written)
        made = [*(raw for _, raw in draft.numbers), *draft.entries, draft.appointment]
        staying, there = self._staying(made)
        staying |= self._same_complaints(written) | self._beside_return(reason)
        staying |= self._unseen_rivals(reason)
        gone = [(e.id, stored.opened.said.members[e.id]) for e in stored.whole.parts]
        gone = [each for each in gone if each[0] not in staying]
        is_open = [each.id for each in stored.whole.prescriptions]
        cancelled = [each.prescription for each in self._gone if each.prescription in is_open]
        await node.patients._must_have_role(patient, [*(e for e, _ in gone), *cancelled])
        written.follows = _follower([e for e in gone if e[0] not in stored.rivals], reason)
        written.corrects = self._may_stay(has_withdrawals=bool(gone))
        measured, to_do = await self._add_facts(written, staying, there, reason)
        to_do += await self._prescribe(written, overrides)
        dispensed, reworded = await self._hand_out(written, overrides, reason)
        visit_writer.keep_negative_tests(node, written, draft, dispensed)
        written.offer_apart(draft.now.about.visit)
        if gone or self._gone or draft.visit.orders or set(made) - there - {b""}:
            to_do += [*await self._against_kept(), *self._out_of_reach()]
        to_do += self._orders_left_alone()
        self._withdraw(written, gone, reason)
        async with returning(node, [each for each in gone if each[0] not in reworded]) as rows:
            void, stay = await node.prescriptions.with_visit(patient, cancelled, reason)
            written.also(void.drafts)
            written.local += [*rows, *void.rows]
            self._add_encounter(written, reason)
            receipts = await written.write()
        if refused := next((each for each in receipts if not each.verdict.applied), None):
            raise Conflict(refused.meaning, code="refused")
        answer = await visit_writer.answer_of(node, draft, written, receipts, measured, dispensed)
        removed = (*(record for record, _ in gone), *(e for e in cancelled if e not in stay))
        entries = (VisitEntry(record=e, text=stored.opened.said[e][0].shown()) for e in removed)
        to_do += await node.hooks.money_to_settle(patient, answer.receipt.id)
        to_do += (*answer.to_do, *self._left_to_do(written, gone, stay))
        return Amended(**asdict(replace(answer, to_do=tuple(to_do))), removed=tuple(entries))

    def _unseen_rivals(self, reason: str) -> set[bytes]:
        """A late result or a return of goods does not say which of two versions is right."""
        was = self._stored.answer.visit
        rest = replace(self._visit, tests=was.tests, pregnancy_status=was.pregnancy_status)
        is_result = self._visit != was and rest == was
        return {*self._stored.rivals} if is_result or reason == GOODS_RETURNED else set()

    def _withdraw(self, written: VisitRecords, gone: Sequence[SourceRecord], reason: str) -> None:
        """Withdraw the parts that get no new version. Of a rival, the shared versions stay."""
        node, state, patient = self._node, self._node.state(), self._now.about.patient
        theirs = list[bytes]()
        for record, _ in gone:
            if own := self._stored.rivals.get(record):
                shared = own_versions(state, own)
                theirs += (each for each in own_versions(state, record) if each not in shared)
            elif record not in written.replaced:
                written.withdraw(record, patient, reason=reason)
        written.also(retraction(node, e, patient, reason=reason) for e in dict.fromkeys(theirs))

    def _add_encounter(self, written: VisitRecords, reason: str) -> None:
        """Write the Encounter's next version, and withdraw those that other devices made apart.

        A visit that another device has withdrawn begins anew.
        """
        node, whole, draft = self._node, self._stored.whole, self._draft
        kept = own_versions(node.state(), whole.visit.id)
        others = [e for each in whole.other_versions for e in own_versions(node.state(), each.id)]
        if whole.is_withdrawn_apart:
            draft = replace(draft, now=replace(draft.now, arrived=b""))
            others, kept = others + kept, []
        written.also(
            retraction(node, each, whole.visit.patient, reason=reason)
            for each in dict.fromkeys(others)
            if each not in kept
        )
        visit_writer.add_encounter(node, written, draft, reason)

    def _out_of_reach(self) -> Iterator[str]:
        """Name the entries that are or may be of the visit, and that its value does not hold."""
        stored, said = self._stored, self._stored.opened.said
        has_formula = any(e.get("resourceType") == FORMULA for _, e in stored.parts[OTHER])
        others = (each for each in stored.parts[OTHER] if not fhir.readings_of(each[1]))
        left = [r for r, e in others if not (has_formula and is_dispense_done(e))]
        left = [*filter(self._untouched.__contains__, left)]  # a skin test may be entered again
        yield from (_not_changed(said[record][0].shown()) for record in left)
        # A test's result alone corrects nothing on which a prescription rested.
        if replace(self._visit, tests=(), at=None) != replace(
            self._before.visit, tests=(), at=None
        ):
            yield from on_other_devices(self._node, stored.opened, stored.whole)

    def _orders_left_alone(self) -> list[str]:
        """Name the orders beside the value, even if nothing changes: it may mean to drop them."""
        opened = self._stored.opened
        left = [each.id for each in other_orders(opened, self._stored.whole)]
        left += (each.prescription for each in self._separate)
        return [_not_changed(opened.said[record][0].shown()) for record in left]

    def _category_among(self, parts: Sequence[SourceRecord]) -> Category | None:
        items = (each for each in self._stored.opened.items if each.id in dict(parts))
        return next((each.restriction for each in items if each.restriction), None)

    async def _restricted(self, written: VisitRecords) -> VisitDraft:
        """New notes and medicines are restricted by a diagnosis that is new, or that stays."""
        parts, staying = self._stored.parts, self._staying(self._draft.entries)[0]
        written.restrict_by(self._draft.findings)
        kept = [each for each in parts["diagnoses"] if each[0] in staying]
        written.restricted = written.restricted or self._category_among(kept)
        # Like a note, a complaint stays restricted when its cause is corrected away.
        written.noted = self._category_among(self._inherited_complaints())
        return await with_restrictions(self._node, written, self._draft)

    def _inherited_complaints(self) -> list[SourceRecord]:
        return [each for each in self._stored.parts["complaints"] if not names_illness(each[1])]

    def _same_complaints(self, written: VisitRecords) -> set[bytes]:
        """The stored entries of restricted complaints that are not written again."""
        revealing, stored = self._draft.telling, self._inherited_complaints()
        same = {at: each for at, each in stored if each.get("valueCodeableConcept") in revealing}
        written.apart = not_among(written.apart, same.values())
        return {*same}

    def _may_stay(self, *, has_withdrawals: bool) -> tuple[bytes, bytes] | None:
        """The stored Encounter's id and FHIR, if the correction may turn out to change nothing."""
        whole = self._stored.whole
        # Saving a visit that was changed apart says which version stands, even unchanged.
        if has_withdrawals or self._gone or whole.is_changed_apart:
            return None
        return whole.visit.id, whole.visit.resource or b""

    async def _add_facts(
        self, written: VisitRecords, staying: set[bytes], there: set[bytes], reason: str
    ) -> tuple[dict[int, tuple[str, ...]], list[str]]:
        """Add all but the medicines; the measurements by their receipt, and what is left to do."""
        draft, done = self._draft, self._visit.danger_handled
        for part in self._stored.whole.parts if self._is_redated else ():
            if part.id in staying and (raw := self._redated(part.id)) != part.resource:
                written.add(raw, instead=part.id, reason=reason)
        offered = ((written.offer(raw), of) for of, raw in draft.numbers if raw not in there)
        measured = {at: of for at, of in offered if at is not None}
        stops, to_do = await visit_writer.stops_in(self._node, draft, self._visit.stopped)
        stamped = {draft.appointment: visit_writer.appointment_of(draft), **self._for_colleague()}
        for raw in (*draft.entries, *stops, draft.appointment):
            if raw and raw not in there:
                await yield_to_loop()
                written.offer(stamped.get(raw, raw))
        if not self._is_danger_same:
            is_new = done != self._before.visit.danger_handled  # else later flags would end too
            mark(
                written, draft.now if is_new else replace(draft.now, dangers=()), draft.danger, done
            )
        return measured, to_do

    def _for_colleague(self) -> dict[bytes, bytes]:
        """The entries as they are written, if somebody else saved the visit: results are news."""
        node, stored = self._node, self._stored
        first = node.find(saved_versions(stored.opened, stored.whole.visit)[-1].id)
        if not first or (first.author, first.envelope.actor) == (node.key, node.sessions._actor):
            return {}
        return {} if self._is_redated else {e: as_colleagues(e) for e in self._draft.entries if e}

    async def _prescribe(self, written: VisitRecords, answers: Overrides) -> list[str]:
        about, products = self._now.about, self._draft.products
        if not (any(e.elsewhere for e in products) or any(e.to_sign for e in self._gone)):
            return []
        kept = [each.to_sign for each in self._kept if each.to_sign]
        kept += (
            e
            for e in unsigned_orders.kept(self._node, about.patient)[1]
            if e.encounter == about.visit
        )
        return await visit_writer.prescribe(self._node, written, self._draft, answers, kept)

    async def _hand_out(
        self, written: VisitRecords, answers: Overrides, reason: str
    ) -> tuple[DispensedOrders, set[bytes]]:
        """Add the new and changed orders; also the records of packs that only get other words."""
        node, draft = self._node, self._draft
        products = self._products(reason)
        given = (part for each in self._gone for part in each.given)
        packs = {(e.gtin, e.serial): part for part in given if (e := node.drugs.pack_in(part[1]))}
        same = {
            e.pack: packs[at] for e in products if e.pack and (at := self._pack(e.pack)) in packs
        }
        if draft.now.day < node.desk.days.this_day():
            answers = replace(answers, happened=True)
        reworded = {code: members for code, (_, members) in same.items()}
        wanted = Wanted(products, answers, draft.opened, self._returned(), reworded)
        facts = [each for each in draft.facts if each not in written.resources]
        dispensed = await hand_out(node, written, draft.now.about, wanted, facts)
        if dispensed.refused:
            raise Conflict(join_sentences(" ", dispensed.refused), code="refused")
        if held := self._unforeseen(dispensed):
            if not held[0].against:
                raise Conflict(say("CHECK FIRST: {0}", join_sentences("; ", held[0].to_check)))
            raise held[0].refusal(answers.because, seconded=bool(answers.second))
        return dispensed, {record for record, _ in same.values()}

    def _products(self, reason: str) -> Sequence[ProductOrder]:
        products = self._draft.products
        return [*map(self._as_given, products)] if reason == GOODS_RETURNED else products

    def _beside_return(self, reason: str) -> set[bytes]:
        """A return withdraws no fact, even one that the record has contradicted since."""
        was, parts = self._stored.answer.visit, self._stored.parts
        if reason != GOODS_RETURNED or replace(self._visit, orders=was.orders) != was:
            return set()
        return {record for name in DRAFTED for record, _ in parts[name]}

    def _as_given(self, ordered: ProductOrder) -> ProductOrder:
        """Keep the answers and lots of a product of which no more is handed out, at the same dose.

        What is known since, such as the allergy that stopped it, did not speak against it then.
        """
        for _, members in (part for each in self._gone for part in each.given):
            was, now = medicine_order_in(members), ordered.order
            is_same = (was.name, was.order.directions()) == (ordered.text, now.directions())
            if is_same and now.amount <= (was.quantity or 0):
                notes = (member_text(each, "text") for each in json_objects(members.get("note")))
                lots = tuple(self._first_lots(members, now.amount))
                return replace(ordered, given_with=next(notes, ""), given_lots=lots)
        return ordered

    def _first_lots(self, members: Mapping[str, Any], amount: int) -> Iterator[tuple[str, int]]:
        """The lots of the first ``amount`` units of a supply: a recall must still find her."""
        taken = {lot: count for (_, _, lot), count in self._taken([members]).items()}
        named = (e for e in json_objects(members.get("identifier")) if e.get("system") == LOT)
        for lot in dict.fromkeys((*(text_or_empty(each.get("value")) for each in named), *taken)):
            if amount > 0:
                yield lot, min(amount, taken.get(lot, 0))
            amount -= taken.get(lot, 0)

    def _unforeseen(self, dispensed: DispensedOrders) -> list[CheckedMedicine]:
        """What is held, but for an order that its own skin test stops: that result is saved."""
        stopped = (each for each in self._draft.ordered if any(map(is_positive, each)))
        foreseen = [*chain(*stopped)]
        return [each for each in dispensed.giving.stopped if each.ordered not in foreseen]

    async def _against_kept(self) -> list[str]:
        """What the corrected facts newly say against the orders that stay, as a weight may."""
        kept = (each.order for each in self._kept if not each.to_sign)
        herbs = (
            medicine_order_in(e).product
            for _, e in self._stored.parts[OTHER]
            if is_dispense_done(e)
        )
        given = (*kept, *(MedicationOrder(medicine=each) for each in herbs))
        # As if prescribed: they have left the stock already.
        orders = (replace(each, at_pharmacy=True, is_dose=False) for each in given)
        if not (products := [*chain(*read_orders(orders, self._node.medicines.row_of))]):
            return []
        opened = _without(self._stored, {e for e, _ in (*self._stored.parts[OTHER], *self._stops)})
        patient, day = self._now.about.patient, DAY_ZERO + timedelta(self._now.day)

        async def against(draft: VisitDraft) -> list[str]:
            judged = await self._node.medicines.judge(
                patient, products, extra=draft.facts, day=day, opened=opened
            )
            return [was_given(e.text, text) for e in judged for text in e.against]

        found = await against(self._draft)
        known = await against(self._before) if found else []
        return [say("Check it again: {0}", each) for each in found if each not in known]

    def _left_to_do(
        self, written: VisitRecords, gone: Sequence[SourceRecord], uncancelled: set[bytes]
    ) -> Iterator[str]:
        dispensed = [each.id for each in self._stored.whole.dispensed]
        for each in (e for e in self._gone if e.prescription):
            if each.prescription in dispensed:
                yield dispensed_already(each.order.medicine)
            if each.prescription in uncancelled:
                yield say("Cancel the old prescription: {0}", each.order.medicine)
            elif each.prescription not in dispensed:
                yield say("Take the cancelled prescription back: {0}", each.order.medicine)
        yield from self._node.medicines.loose.counted_since(dict(gone).values())
        if self._gone or self._draft.visit.orders:
            yield PRINT_AGAIN
        ill = [each for each in self._stored.parts["diagnoses"] if each in gone]
        if not written.restricted and self._category_among(ill):
            yield STAYS_RESTRICTED
        for entry in self._node.visits.withheld(patient=self._now.about.patient).entries:
            yield say("not saved until the patient's card is scanned: {0}", entry.text)
        if self._stored.opened.has_unread:
            yield say("Some records are hidden here: ask the patient.")


def _skin_tested(members: Mapping[str, Any]) -> str:
    """The product whose skin test a record is, whatever its result."""
    return tested_in(members) or passed_in(members)


def _value(reading: MeasuredValue) -> tuple[str, object]:
    value = (reading.word or reading.typed) if reading.value is None else reading.value
    return reading.name, (value, reading.meal)


def _without(stored: VisitParts, staying: set[bytes]) -> OpenedChart:
    """The patient's record without the visit's parts and prescriptions, but for ``staying``."""
    hidden = {each.id for each in (*stored.whole.going, stored.whole.visit)} - staying
    return replace(stored.opened, items=tuple(e for e in stored.opened.items if e.id not in hidden))


async def _patient_before(
    node: VisitsContext, stored: VisitParts, at: datetime | date | None
) -> PatientContext:
    """The patient at the time of the visit, as if it had not been saved."""
    answer, parts = stored.answer, {each.id for each in (*stored.whole.parts, stored.whole.visit)}
    is_same = at is None or _is_same_time(node, at, stored)
    moment = moment_of(node, answer.visit.at if is_same else at)
    now = await patient_context_of(node, answer.patient, moment, without=parts)
    about = replace(now.about, visit=answer.encounter, at=stored.at if is_same else now.about.at)
    start = stored.arrived if is_same else ""
    encounter = stored.opened.said.members[answer.record]
    origin = replace(resource_origin(encounter), event="")
    now = replace(now, origin=origin, attendance=attendance_in(encounter))
    return replace(now, about=about, arrived=answer.record, start=start, came_for=())


def _is_same_time(node: Records, at: datetime | date, stored: VisitParts) -> bool:
    """A form shows no seconds, and may show the day alone."""
    if not isinstance(at, datetime):
        return at.isoformat() == stored.at[:10]
    new, old = (moment_of(node, each) or 0 for each in (at, stored.answer.visit.at))
    return new in (old, old - old % 60_000)
