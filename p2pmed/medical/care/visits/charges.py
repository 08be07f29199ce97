"""Derive a visit's billable items from its stored records, in their recorded units. Pure.

This is the only list of a visit's charges.

The sheet, the claim and the cashier all start from ``charges_of``. It knows no price and no
insurer: ``insurance/scheme/charge_items.py`` finds each charge in an insurer's list, and
``insurance/cashier/visit_bill.py`` adds the money.
"""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from enum import StrEnum
from fractions import Fraction
from math import ceil
from typing import TYPE_CHECKING, Any, Final, TypeAlias

from p2pmed.functions.typed_lookups import day_number_of
from p2pmed.medical.care.visits.resources import is_called_in
from p2pmed.medical.catalogue import (
    ConceptCatalogue,
    LabResult,
    is_lab_test,
    lab_result_in,
    lab_result_of,
)
from p2pmed.medical.catalogue.results import key_of_test
from p2pmed.medical.fhir.common_elements import resource_codes, resource_status
from p2pmed.medical.fhir.display.codes import codings_of, concept_codes, concept_text
from p2pmed.medical.fhir.display.parts import join_parts, json_objects, text_or_empty
from p2pmed.medical.fhir.display.record_status import is_empty
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.fhir.secrecy import is_kept_off_sheets
from p2pmed.medical.patient.chart import (
    COMPLAINT,
    NEGATIVE_SKIN_TEST,
    Origins,
    SourceRecord,
    chart_origins,
    fills_order,
)
from p2pmed.medical.record.attendance import attendance_in
from p2pmed.medical.record.implants import implants_in
from p2pmed.medical.record.origins import origin_event_in, resource_origin
from p2pmed.medical.supply.drugs import GTIN_SYSTEM
from p2pmed.medical.supply.medicines import is_from_its_order, medicine_order_in
from p2pmed.values import Redacted, replace

if TYPE_CHECKING:
    from p2pmed.medical.patient.chart import OpenedChart

Members: TypeAlias = Mapping[str, Any]
CONSULTATION_FEE_TEXT: Final = "Consultation fee"
NIGHTS: Final = "Nights in hospital"


class ChargeKind(StrEnum):
    """What a charge is for."""

    FEE = "fee"
    NIGHTS = "nights"
    MEDICINE = "medicine"
    """A medicine or herb that was handed out."""
    DOSE = "dose"
    """A vaccine, or a dose that was given on the spot."""
    DEVICE = "device"
    TEST = "test"
    PROCEDURE = "procedure"
    MEASUREMENT = "measurement"
    """Part of the fee, unless the patient's insurer lists it."""


_KINDS: Final = {
    "MedicationDispense": (ChargeKind.MEDICINE, "medicationCodeableConcept"),
    "MedicationAdministration": (ChargeKind.DOSE, "medicationCodeableConcept"),
    "Immunization": (ChargeKind.DOSE, "vaccineCode"),
    "DeviceUseStatement": (ChargeKind.DEVICE, ""),
    "Procedure": (ChargeKind.PROCEDURE, "code"),
    "DiagnosticReport": (ChargeKind.TEST, "code"),
    "Observation": (ChargeKind.TEST, "code"),
}
"""By FHIR resource type: the kind of charge, and the element that names it."""
_DONE: Final = ("completed", "final", "amended", "corrected", "preliminary")
_NO_CARE_YET: Final = ("planned", "arrived", "triaged", "cancelled", "entered-in-error")
_INPATIENT: Final = ("IMP", "ACUTE", "NONAC")


class Charge(Redacted, kw_only=True):
    """One billable item: something that was done or given at a visit."""

    kind: ChargeKind
    record: bytes
    """The record that says it; the Encounter for the fee and the nights."""
    name: str
    quantity: int | None = 1
    """In the record's own unit; ``None`` if it does not say, or it is no whole number."""
    weighed: Fraction | None = None
    """The exact amount of a herb, by which it is priced. Receipts and claims count whole units."""
    amount: str = ""
    """The quantity in words, such as ``63 grams``; empty where things are only counted."""
    result: str = ""
    """A test's result, as it was written."""
    gtins: tuple[str, ...] = ()
    is_whole_pack: bool = False
    is_restricted: bool = False
    is_done: bool = True
    """``False`` for a test that has no result yet, or was not done. Nobody pays for that."""
    waits: bool = False
    """A test whose result waits to be coded, so that it may not have been done."""
    concept: Any = None
    """The record's FHIR CodeableConcept."""
    row: str = ""
    """The id of a test's row in the catalogue."""

    @property
    def exact(self) -> int | Fraction:
        """The amount by which it is priced."""
        return self.weighed or self.quantity or 1


class ChargedVisit(Redacted, kw_only=True):
    """A billable encounter, or one day's medicines that were given without an encounter."""

    record: bytes
    first_day: int
    last_day: int
    emergency: bool
    parts: tuple[SourceRecord, ...]
    at_counter: bool = False
    """Whether there was no encounter; ``record`` is then the first thing that was given."""
    is_later: bool = False
    """Whether it is a later treatment whose visit was withdrawn. It has no fee."""
    restricted: frozenset[bytes] = frozenset()
    """Those of its ``parts`` that are restricted."""
    is_attendance: bool = False
    """Whether its Encounter stores an ``Attendance``, so that a repeated test is charged once."""


def charges_of(
    visit: ChargedVisit, catalogue: ConceptCatalogue, restricted: Container[bytes] = ()
) -> list[Charge]:
    """List a visit's charges: its fee or inpatient nights, then its items in record order.

    ``restricted`` are the records that are sealed in a restricted category.
    """
    nights = visit.last_day - visit.first_day
    kind, name = (ChargeKind.NIGHTS, NIGHTS) if nights else (ChargeKind.FEE, CONSULTATION_FEE_TEXT)
    own = Charge(kind=kind, record=visit.record, name=name, quantity=max(1, nights))
    return [
        *([] if visit.at_counter or visit.is_later else [own]),
        *charges_of_parts(visit.parts, catalogue, restricted, is_attendance=visit.is_attendance),
    ]


def charges_of_parts(
    parts: Sequence[SourceRecord],
    catalogue: ConceptCatalogue,
    restricted: Container[bytes],
    *,
    is_attendance: bool = False,
) -> list[Charge]:
    """List the charges of one visit's records. A repeated test is one, with all its results.

    Bills of earlier releases stay as they were paid.
    """
    charges = charges_in(parts, catalogue, restricted)
    if not (is_attendance or any(attendance_in(members) for _, members in parts)):
        return [*charges]
    same = dict[object, list[Charge]]()
    for each in charges:
        is_reading = each.kind in (ChargeKind.TEST, ChargeKind.MEASUREMENT) and each.is_done
        test = key_of_test(catalogue, each.row, each.name, each.result), each.is_restricted
        same.setdefault(test if is_reading else each.record, []).append(each)
    return [
        replace(some[0], result=join_parts("; ", (e.result for e in some))) if some[1:] else some[0]
        for some in same.values()
    ]


def charges_in(
    parts: Iterable[SourceRecord], catalogue: ConceptCatalogue, restricted: Container[bytes] = ()
) -> Iterator[Charge]:
    """Yield the billable items in some records, at most one for each record."""
    for record, members in parts:
        if not {COMPLAINT, NEGATIVE_SKIN_TEST}.isdisjoint(resource_codes(members)):
            continue  # a part of the Encounter or of an order, which is kept apart
        if is_from_its_order(members):
            continue
        if charge := _charge(record, members, catalogue):
            text = concept_text(charge.concept)
            yield replace(
                charge, is_restricted=record in restricted or is_kept_off_sheets(text, members)
            )


def _charge(
    record: bytes, members: Mapping[str, Any], catalogue: ConceptCatalogue
) -> Charge | None:
    if (resource := text_or_empty(members.get("resourceType"))) not in _KINDS:
        return None
    kind, element = _KINDS[resource]
    if kind is ChargeKind.DEVICE:
        return _device(record, members)
    is_ordered = resource_status(members) == "registered" and is_lab_test(members)
    if not (is_ordered or resource_status(members) in _DONE) or is_empty(members):
        return None
    concept = members.get(element)
    charge = Charge(kind=kind, record=record, name=concept_text(concept), concept=concept)
    if kind is ChargeKind.MEDICINE:
        return _medicine(charge, members)
    test = lab_result_in(catalogue, members)
    return replace(
        charge,
        kind=ChargeKind.MEASUREMENT
        if resource == "Observation" and not is_lab_test(members)
        else kind,
        result=_as_written(catalogue, members, test),
        is_done=test.was_done and not (is_ordered and not test.said),
        waits=bool(test.row and test.waits and not test.said[:1].isdecimal()),  # a unit may wait
        row=test.row.id if test.row else "",
    )


def _as_written(catalogue: ConceptCatalogue, members: Mapping[str, Any], test: LabResult) -> str:
    """A result in its writer's unit, which a note keeps if the record has another."""
    notes = (text_or_empty(each.get("text")) for each in json_objects(members.get("note")))
    if test.row is None or test.value is None:
        return test.said
    same = (note for note in notes if lab_result_of(catalogue, test.row, note).value == test.value)
    return next(same, test.said)


def _medicine(charge: Charge, members: Mapping[str, Any]) -> Charge:
    stored = medicine_order_in(members)
    coded = (e.get("code") for e in codings_of(charge.concept) if e.get("system") == GTIN_SYSTEM)
    gtins = tuple(dict.fromkeys(filter(None, (*map(text_or_empty, coded), stored.gtin))))
    is_whole_pack = bool(gtins) and not members.get("quantity")
    return replace(
        charge,
        name=stored.product,
        quantity=1 if is_whole_pack else ceil(stored.weighed or 0) or stored.quantity,
        weighed=stored.weighed,
        amount=stored.amount,
        gtins=gtins,
        is_whole_pack=is_whole_pack,
    )


def _device(record: bytes, members: Mapping[str, Any]) -> Charge | None:
    if (implant := next(implants_in([members]), None)) is None:
        return None
    gtins = (implant.gtin,) if implant.gtin else ()
    coding = [{"system": GTIN_SYSTEM, "code": each} for each in gtins]
    return Charge(
        kind=ChargeKind.DEVICE,
        record=record,
        name=implant.name or implant.gtin,
        gtins=gtins,
        is_whole_pack=bool(gtins),
        concept={"coding": coding, "text": implant.name},
    )


def charged_visits(
    opened: OpenedChart,
    records: Sequence[SourceRecord],
    *,
    claimed: Container[bytes | int] = (),
    stays: Mapping[bytes, int] | None = None,
) -> list[ChargedVisit]:
    """Group one facility's current ``records`` into billable visits, the newest first.

    Its origin says which visit a record is of. What has none, such as an operation or a medicine at
    the counter, is charged with the first visit of its day, or alone if the day has none.

    A claim fixes that choice. ``claimed`` has the visits, and the days alone, that were claimed.
    ``stays`` are the last days that claims give to encounters: such a stay takes what was given
    on its further days, unless a claimed visit has that.
    """
    visits = {each.record: each for each in filter(None, map(_encounter, records))}
    origins = chart_origins(opened)
    # Neither a later treatment has a bill of its own, nor a version that another device wrote.
    joined = {e for e in visits if origins.visit.get(e, e) != e and origins.visit[e] in visits}
    visits = {record: each for record, each in visits.items() if record not in joined}
    parts, loose = _sorted_out(origins, records, visits)
    alone = []
    for day, some in loose.items():
        given = [record for record, members in some if _is_given(members)]
        if day not in claimed and (owner := _visit_on(day, visits, claimed, stays or {})):
            parts[owner] += some
        elif given:
            days: dict[str, Any] = {"first_day": day, "last_day": day, "emergency": False}
            alone.append(ChargedVisit(record=given[0], parts=tuple(some), at_counter=True, **days))
    found = [replace(each, parts=tuple(parts[each.record])) for each in visits.values()]
    return _with_restricted(opened, sorted((*found, *alone), key=lambda each: each.first_day)[::-1])


def _with_restricted(opened: OpenedChart, visits: Iterable[ChargedVisit]) -> list[ChargedVisit]:
    known = opened.unrestricted
    return [replace(e, restricted=frozenset(dict(e.parts).keys() - known)) for e in visits]


def _sorted_out(
    origins: Origins, records: Sequence[SourceRecord], visits: Mapping[bytes, ChargedVisit]
) -> tuple[dict[bytes, list[SourceRecord]], dict[int, list[SourceRecord]]]:
    """The records that are of each visit; and by day, the chargeable ones that are of none."""
    parts: dict[bytes, list[SourceRecord]] = {record: [] for record in visits}
    loose: dict[int, list[SourceRecord]] = {}
    current = dict(records)
    # A result may come days after an imported visit.
    by_id = {origin_event_in(current[record]): record for record in visits}
    for record, members in (each for each in records if each[0] not in visits):
        head = _charged_with(origins, current, record)
        owner = origins.visit.get(head)
        if owner or current[head].get("encounter") or current[head].get("context"):
            parts.get(owner or by_id.get(origin_event_in(current[head]), b""), []).append(
                (record, members)
            )
        elif (
            members.get("resourceType") in _KINDS
            and (day := day_of_care(current[head])) is not None
        ):
            loose.setdefault(day, []).append((record, members))
    return parts, loose


def _charged_with(origins: Origins, current: Mapping[bytes, Members], record: bytes) -> bytes:
    """The record whose bill an entry shares: an implant's operation, or the prescription that was
    filled on the day of its visit; else the entry itself.

    Those of version 0.6 state no origin, so their bills stay as they are.
    """
    kind = current[record].get("resourceType")
    if kind == "DeviceUseStatement":
        operation = origins.operation.get(record, b"")
        return operation if operation in current and origin_event_in(current[operation]) else record
    order = origins.order.get(record, b"") if fills_order(current[record]) else b""
    visit = origins.visit.get(order, b"")
    is_same_day = visit in current and day_of_care(current[visit]) == day_of_care(current[record])
    return visit if is_same_day else record


def _encounter(source: SourceRecord) -> ChargedVisit | None:
    record, members = source
    if members.get("resourceType") != "Encounter" or resource_status(members) in _NO_CARE_YET:
        return None
    if (first := day_of_care(members)) is None or is_called_in(members):
        return None
    kind = next(concept_codes(members.get("class")), "")
    ends = [
        day_number_of(text_or_empty(each.get("end")))
        for each in json_objects([members.get("period")])
    ]
    last = (ends[0] if ends and kind in _INPATIENT else None) or first
    return ChargedVisit(
        record=record,
        first_day=first,
        last_day=last,
        emergency=kind == "EMER",
        parts=(),
        is_later=bool(resource_origin(members).follows),
        is_attendance=attendance_in(members) is not None,
    )


def _visit_on(
    day: int,
    visits: Mapping[bytes, ChargedVisit],
    claimed: Container[bytes | int],
    stays: Mapping[bytes, int],
) -> bytes:
    own = next((e.record for e in visits.values() if e.first_day <= day <= e.last_day), b"")
    longer = (e for e in stays if e in visits and visits[e].last_day < day <= stays[e])
    return own if own and own in claimed else next(longer, own)


def day_of_care(members: Mapping[str, Any]) -> int | None:
    """The day on which a record says that something was done or given."""
    starts = (
        text_or_empty(each.get("start"))[:10]
        for each in json_objects([members.get("timingPeriod")])
    )
    return day_number_of(occurred_day(members) or next(starts, ""))


def _is_given(members: Mapping[str, Any]) -> bool:
    """Whether it is charged even on a day without a visit."""
    return _KINDS[members["resourceType"]][0] is not ChargeKind.TEST
