"""Which entries are restricted by their origin: a referral, a visit, or an order. Pure.

Writing, closing by hand and reading another facility's entries all ask ``inherited``.
What the next clinic could do harm without never inherits: an allergy, a vaccination, a danger
sign, a pregnancy. Nor do vital signs and common tests, which say the same without their origin.
Implements ``spec/clinical.md``, "Restriction by origin".
"""

from __future__ import annotations

import re
from collections.abc import Container, Iterable, Mapping, Sequence
from typing import Any, Final, TypeAlias

from p2pmed.medical.catalogue import parse_lab_result, shipped_catalogue
from p2pmed.medical.catalogue.diagnoses import VISIT_REASON_CODE
from p2pmed.medical.catalogue.medicines import MedicineCodes
from p2pmed.medical.catalogue.proposals import allergies_named
from p2pmed.medical.fhir.application_records import record_type_name
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.common_elements import resource_codes
from p2pmed.medical.fhir.derived_findings import is_common
from p2pmed.medical.fhir.display.codes import concept_codes, concept_text
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.loinc import LABORATORY_TESTS
from p2pmed.medical.fhir.secrecy import is_danger_sign
from p2pmed.medical.patient.chart.chart_builder import barred_by
from p2pmed.medical.patient.chart.illnesses import passed_in
from p2pmed.medical.patient.chart.pregnancy_clues import pregnancy_clues_in
from p2pmed.medical.patient.chart.refills import ORDERS, OrderHistory, OrderLink
from p2pmed.medical.patient.chart.refills import Heir as Heir
from p2pmed.medical.record.origins import VISIT_ID_PATTERN, origin_event_in, resource_origin
from p2pmed.values import replace

Members: TypeAlias = Mapping[str, Any]
NOTES: Final = frozenset({"CarePlan", "ClinicalImpression", "DetectedIssue"})
DETAILS: Final = frozenset(
    {*ORDERS, *NOTES, "DiagnosticReport", "Observation", "Procedure", "ServiceRequest"}
)
"""The types that inherit from a visit. Its other diagnoses are origins of their own."""
ANSWERS: Final = DETAILS | {
    *("Appointment", "Condition", "Encounter"),
    *("DocumentReference", "ImagingStudy", "Media", "QuestionnaireResponse", "Specimen"),
}
"""The types that inherit from a referral."""
NAME_CHARS_MAX: Final = 200
COMPLAINT: Final = "10154-3"
"""LOINC: chief complaint. It marks a reason that has its visit's restriction, and causes none."""
_SENTENCE: Final = re.compile(r"(?:[^\W\d]{2,}\W+){2}[^\W\d]{2}|[\u3400-\u9fff]{5}")
"""Three words in a row, or five Chinese characters: more than a value with its unit."""


def inherited(entries: Sequence[Heir], codes: MedicineCodes | None) -> dict[bytes, Category]:
    """By id, the category of each unrestricted entry whose origin is restricted.

    ``entries`` are in the order of writing. ``codes`` is needed only with medicines among them.
    """
    own = {each.names[0]: each.restriction for each in entries if each.restriction}
    heirs = [each for each in entries if not (each.restriction or each.is_settled)]
    found = {e.names[0]: e.referral for e in heirs if e.referral and follows_referral(e.members)}
    return _by_visit_and_order(entries, heirs, own | found, codes) | found


def _by_visit_and_order(
    entries: Sequence[Heir],
    heirs: Sequence[Heir],
    restricted: dict[bytes, Category],
    codes: MedicineCodes | None,
) -> dict[bytes, Category]:
    """A refill inherits from its order alone, and any other entry from its visit first."""
    links = OrderHistory(entries, codes).links() if codes and restricted else []
    visits = restricted_visits(entries, restricted)
    refilled = {each.order.names[0] for each in links if each.refilled}
    found = _of_visits((each for each in heirs if each.names[0] not in refilled), visits)
    refills = _refills(links, found | restricted, visits)
    return _beside_refills(heirs, refills) | refills | found


def _beside_refills(
    heirs: Sequence[Heir], refills: Mapping[bytes, Category]
) -> dict[bytes, Category]:
    """The note and the warnings of a visit with a restricted refill are likely to name it."""
    visits = {
        origin_event_in(e.members): refills[e.names[0]] for e in heirs if e.names[0] in refills
    }
    return _of_visits((e for e in heirs if e.members.get("resourceType") in NOTES), visits)


def has_medicines(entries: Iterable[Heir]) -> bool:
    """Whether ``inherited`` needs the codes of medicines, which are slow to load."""
    return any(each.members.get("resourceType") in ORDERS for each in entries)


def with_warnings(new: Sequence[Heir], found: Mapping[bytes, Category]) -> dict[bytes, Category]:
    """``found``, and the warnings that are written together with a restricted medicine.

    Outside a visit a warning has no origin, and it names its medicine.
    """
    orders = (each for each in new if each.members.get("resourceType") in ORDERS)
    category = next(filter(None, (e.restriction or found.get(e.names[0]) for e in orders)), None)
    warnings = (each for each in new if each.members.get("resourceType") == "DetectedIssue")
    return {e.names[0]: category for e in warnings if category and not e.restriction} | dict(found)


def with_restriction(entries: Iterable[Heir], found: Mapping[bytes, Category]) -> list[Heir]:
    """``entries``, of which those that are ``found`` have that category."""
    return [
        replace(e, restriction=found[e.names[0]]) if e.names[0] in found else e for e in entries
    ]


def follows_referral(members: Members) -> bool:
    """Whether a resource is as restricted as the referral that it answers."""
    kind = members.get("resourceType")
    if kind in ("Appointment", "Encounter") and "reasonCode" not in members:
        return False  # other places need the dates
    return kind in ANSWERS and not stays_open(members)


def follows_visit(members: Members) -> bool:
    """Whether a resource is as restricted as the diagnoses and reasons of its visit."""
    kind = members.get("resourceType")
    kinds = (code for each in json_objects(members.get("category")) for code in concept_codes(each))
    is_test = "laboratory" in kinds or bool(passed_in(members))
    is_detail = kind in DETAILS and (kind != "Observation" or is_test)
    return bool(record_type_name(members)) or (is_detail and not stays_open(members))


def names_illness(members: Members) -> bool:
    """Whether a resource is a diagnosis, or a reason that can restrict its visit."""
    if members.get("resourceType") == "Condition":
        return True
    return VISIT_REASON_CODE in resource_codes(members) and COMPLAINT not in resource_codes(members)


def stays_open(members: Members) -> bool:
    """Whether a resource never inherits a restriction."""
    is_vital = (
        is_danger_sign(members) or barred_by(members) or any(pregnancy_clues_in(b"", members))
    )
    name = concept_text(members.get("code"))[:NAME_CHARS_MAX]
    return bool(is_vital or allergies_named(name)) or _is_plain_result(members, name)


def _is_plain_result(members: Members, name: str) -> bool:
    """Whether it is a vital sign or a common test without a remark.

    A test of the catalogue that confirms no illness is a common one.
    """
    if members.get("resourceType") not in ("Observation", "DiagnosticReport"):
        return False
    remarks = "note" in members or "conclusion" in members
    if remarks or _SENTENCE.search(text_or_empty(members.get("valueString"))[:1_000]):
        return False
    if is_common(members):
        return True
    row = parse_lab_result(shipped_catalogue(), name).row
    return row is not None and (row.code in LABORATORY_TESTS or not row.about)


def restricted_visits(
    entries: Iterable[Heir], now: Mapping[bytes, Category]
) -> dict[str, Category]:
    """Find the visits with a restricted diagnosis or reason, and their later treatments."""
    found, later = dict[str, Category](), dict[str, str]()
    for each in entries:
        is_event = each.members.get("resourceType") == "Encounter"
        is_source = each.names[0] in now and (is_event or names_illness(each.members))
        # An empty id means "no visit". As a key it would match every visit that follows none.
        if not ((is_event or is_source) and (event := origin_event_in(each.members))):
            continue
        if is_event:
            later[event] = resource_origin(each.members).follows
        if is_source:
            found.setdefault(event, now[each.names[0]])
    return {name: found[first] for name, first in later.items() if first in found} | found


def _of_visits(heirs: Iterable[Heir], visits: Mapping[str, Category]) -> dict[bytes, Category]:
    """Another program's encounter may be a stay of weeks, so only p2pmed's visits count."""
    found, own = (
        dict[bytes, Category](),
        {e: visits[e] for e in filter(VISIT_ID_PATTERN.fullmatch, visits)},
    )
    for each in heirs if own else ():
        origin = resource_origin(each.members)
        category = own.get(origin.event) or own.get(origin.follows)
        if category and (follows_visit(each.members) or _has_foreign_complaint(each)):
            found[each.names[0]] = category
    return found


def _has_foreign_complaint(entry: Heir) -> bool:
    """Only its writer can take a complaint out of an Encounter, so here it is restricted whole."""
    is_visit = entry.members.get("resourceType") in ("Appointment", "Encounter")
    return entry.is_foreign and is_visit and follows_referral(entry.members)


def _refills(
    links: Sequence[OrderLink], restricted: Mapping[bytes, Category], visits: Container[str]
) -> dict[bytes, Category]:
    """The medicines that repeat, replace or continue a restricted order."""
    passed, found = dict(restricted), dict[bytes, Category]()
    for order, named, continued, refilled in links:
        name = order.names[0]
        category = next(filter(None, map(passed.get, (named, *continued, refilled))), None)
        if category is None:
            # Another facility may have restricted an open treatment without knowing its order.
            if order.is_foreign and refilled and origin_event_in(order.members) in visits:
                passed.pop(name, None)
        elif not (name in passed or order.is_settled or stays_open(order.members)):
            passed[name] = found[name] = category
    return found
