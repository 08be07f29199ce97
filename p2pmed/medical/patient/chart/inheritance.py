"""Which entries are restricted by their origin: a referral, a visit, or an order. Pure.

Writing, closing by hand and reading another facility's entries all ask ``inherited``.
What the next clinic could do harm without never inherits: an allergy, a vaccination, a danger
sign, a pregnancy. Nor do vital signs and common tests, which say the same without their origin.
Implements ``spec/clinical.md``, "Restriction by origin".
"""

from __future__ import annotations

import re
from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from typing import Any, Final, TypeAlias

from p2pmed.medical.catalogue import starter, typed_result
from p2pmed.medical.catalogue.diagnoses import REASON
from p2pmed.medical.catalogue.medicines import MedicineCodes
from p2pmed.medical.catalogue.proposals import allergies_named
from p2pmed.medical.fhir.categories import LABORATORY_TESTS
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.derived import is_common
from p2pmed.medical.fhir.display.codes import codes_in, concept_text
from p2pmed.medical.fhir.display.parts import objects, plain
from p2pmed.medical.fhir.reading import own_codes
from p2pmed.medical.fhir.secrecy import choosing, hints_at, is_danger_sign
from p2pmed.medical.patient.chart.assembling import barred_by
from p2pmed.medical.patient.chart.medicines import (
    ADMINISTERED,
    MEDICINES,
    UNSAID_DAYS,
    is_stop,
    medicine_item,
    ordered_days,
)
from p2pmed.medical.patient.chart.pregnancy_clues import clues_in
from p2pmed.medical.patient.chart.sources import Item, first_day
from p2pmed.medical.patient.chart.treatments import is_usually_a_course, says_lasting, supply_days
from p2pmed.medical.record.origins import VISIT_ID, event_in, origin_in
from p2pmed.values import Discreet, replace

Members: TypeAlias = Mapping[str, Any]
ORDERS: Final = frozenset({*MEDICINES, ADMINISTERED})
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
COURSE_DAYS_MAX: Final = 14
"""After a supply for longer than this, a refill may come late and still be one."""
_SENTENCE: Final = re.compile(r"(?:[^\W\d]{2,}\W+){2}[^\W\d]{2}|[\u3400-\u9fff]{5}")
"""Three words in a row, or five Chinese characters: more than a value with its unit."""


class Heir(Discreet, kw_only=True):
    """The newest version of an entry, or one that is about to be written."""

    names: tuple[bytes, ...]
    """Its id, and then those of its earlier versions."""
    members: Members
    restriction: Category | None = None
    """What it has by itself."""
    referral: Category | None = None
    """The restriction of the referral that it answers."""
    is_settled: bool = False
    """It inherits nothing, as when somebody opened it by hand."""
    is_withdrawn: bool = False
    """Then no later medicine continues it."""
    is_foreign: bool = False
    """Another facility wrote it."""


def inherited(entries: Sequence[Heir], codes: MedicineCodes | None) -> dict[bytes, Category]:
    """By id, the category of each unrestricted entry whose origin is restricted.

    ``entries`` are in the order of writing. ``codes`` is needed only with medicines among them.
    """
    own = {each.names[0]: each.restriction for each in entries if each.restriction}
    heirs = [each for each in entries if not (each.restriction or each.is_settled)]
    found = {e.names[0]: e.referral for e in heirs if e.referral and follows_referral(e.members)}
    found = _of_visits(heirs, _restricted_visits(entries, own | found)) | found
    refills = _refills(entries, own | found, codes)
    return _beside_refills(heirs, refills) | refills | found


def _beside_refills(
    heirs: Sequence[Heir], refills: Mapping[bytes, Category]
) -> dict[bytes, Category]:
    """The note and the warnings of a visit with a restricted refill are likely to name it."""
    visits = {event_in(e.members): refills[e.names[0]] for e in heirs if e.names[0] in refills}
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
    return kind in ANSWERS and not _stays_open(members)


def follows_visit(members: Members) -> bool:
    """Whether a resource is as restricted as the diagnoses and reasons of its visit."""
    kind = members.get("resourceType")
    kinds = (code for each in objects(members.get("category")) for code in codes_in(each))
    is_detail = kind in DETAILS and (kind != "Observation" or "laboratory" in kinds)
    return is_detail and not _stays_open(members)


def names_illness(members: Members) -> bool:
    """Whether a resource is a diagnosis or the reason for a visit."""
    return members.get("resourceType") == "Condition" or REASON in own_codes(members)


def _stays_open(members: Members) -> bool:
    is_vital = is_danger_sign(members) or barred_by(members) or any(clues_in(b"", members))
    name = concept_text(members.get("code"))[:NAME_CHARS_MAX]
    return bool(is_vital or allergies_named(name)) or _is_plain_result(members, name)


def _is_plain_result(members: Members, name: str) -> bool:
    """Whether it is a vital sign or a common test without a remark.

    A test of the catalogue that confirms no illness is a common one.
    """
    if members.get("resourceType") not in ("Observation", "DiagnosticReport"):
        return False
    remarks = "note" in members or "conclusion" in members
    if remarks or _SENTENCE.search(plain(members.get("valueString"))[:1_000]):
        return False
    if is_common(members):
        return True
    row = typed_result(starter(), name).row
    return row is not None and (row.code in LABORATORY_TESTS or not row.about)


def _restricted_visits(
    entries: Iterable[Heir], now: Mapping[bytes, Category]
) -> dict[str, Category]:
    """By its id, each visit with a restricted diagnosis or reason, and its later treatments."""
    found, later = dict[str, Category](), dict[str, str]()
    for each in entries:
        is_event = each.members.get("resourceType") == "Encounter"
        is_source = each.names[0] in now and (is_event or names_illness(each.members))
        # An empty id means "no visit". As a key it would match every visit that follows none.
        if not ((is_event or is_source) and (event := event_in(each.members))):
            continue
        if is_event:
            later[event] = origin_in(each.members).follows
        if is_source:
            found.setdefault(event, now[each.names[0]])
    return {name: found[first] for name, first in later.items() if first in found} | found


def _of_visits(heirs: Iterable[Heir], visits: Mapping[str, Category]) -> dict[bytes, Category]:
    """Another program's encounter may be a stay of weeks, so only p2pmed's visits count."""
    found, own = dict[bytes, Category](), {e: visits[e] for e in filter(VISIT_ID.fullmatch, visits)}
    for each in heirs if own else ():
        origin = origin_in(each.members)
        category = own.get(origin.event) or own.get(origin.follows)
        if category and follows_visit(each.members):
            found[each.names[0]] = category
    return found


def _refills(
    entries: Sequence[Heir],
    restricted: Mapping[bytes, Category],
    codes: MedicineCodes | None,
) -> dict[bytes, Category]:
    """The medicines that repeat or replace a restricted order, or that continue one.

    A treatment that began openly is for another illness, even if a restricted visit refilled it.
    """
    orders = [each for each in entries if each.members.get("resourceType") in ORDERS]
    if codes is None or not any(each.names[0] in restricted for each in orders):
        return {}
    now, found = dict(restricted), dict[bytes, Category]()
    visits, ordinary = _restricted_visits(entries, restricted), set[bytes]()
    for each, item, named, before in _with_sources(orders, codes):
        name = each.names[0]
        category = now.get(named) or (None if before in ordinary else now.get(before))
        if category and _may_follow(each, now):
            now[name] = found[name] = category
        if _is_ordinary(each, named, before, now, visits, ordinary) and not _tells_illness(item):
            ordinary.add(name)
    return found


def _is_ordinary(
    order: Heir,
    named: bytes,
    before: bytes,
    restricted: Container[bytes],
    visits: Container[str],
    ordinary: Container[bytes],
) -> bool:
    """Whether an order begins a treatment openly, or goes on with an ``ordinary`` one.

    One that is restricted for itself, and not by its visit or the order that it names, does not.
    """
    if order.names[0] not in restricted:
        return not before or before in ordinary
    inherits = event_in(order.members) in visits or (named in restricted and named in ordinary)
    return inherits and before in ordinary


def _may_follow(order: Heir, restricted: Container[bytes]) -> bool:
    return not (order.names[0] in restricted or order.is_settled or _stays_open(order.members))


def _with_sources(
    orders: Sequence[Heir], codes: MedicineCodes
) -> Iterator[tuple[Heir, Item, bytes, bytes]]:
    """Each medicine, the oldest first, with the order that it names and the one it continues."""
    ids = {name: each.names[0] for each in orders for name in each.names}
    ids |= {first: e.names[0] for e in orders if (first := origin_in(e.members).corrects)}
    items = [(medicine_item(each.names[0], each.members, codes), each) for each in orders]
    last = dict[str, Item]()
    for item, each in sorted(items, key=lambda pair: pair[0].day):
        named, before = ids.get(origin_in(each.members).order, b""), last.get(item.product.base)
        yield each, item, named, before.record if before and _continues(item, before) else b""
        if not (is_stop(each.members) or each.is_withdrawn):
            last[item.product.base] = item


def _continues(order: Item, before: Item) -> bool:
    """Whether an order of the same substance, typed again, belongs to the same treatment.

    A course of paracetamol is over after its days; a medicine that is given for little else than
    one illness always tells that illness.
    """
    begun, day = first_day(before.day), first_day(order.day)
    days = supply_days(before.resource) or ordered_days(before.resource) or 0
    if not days and is_usually_a_course(before.product) and not says_lasting(before.resource):
        days = COURSE_DAYS_MAX
    lasts = days if 0 < days <= COURSE_DAYS_MAX else days + UNSAID_DAYS
    return not (begun and day) or (day - begun).days <= lasts or _tells_illness(before)


def _tells_illness(order: Item) -> bool:
    with choosing():  # by the name alone, whatever a writer is choosing
        return bool(hints_at(order.name))
