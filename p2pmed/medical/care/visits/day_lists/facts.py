"""What a record says that matters to the clinic's day, in a few words: from these come its lists.

Rule: pure, and one way only: a fact is worked out from a record of the patient, and never written
beside it. Records of others are read as they come, by any program that writes FHIR; only who comes,
is called or is planned here is told by our own.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from decimal import Decimal
from enum import IntEnum
from typing import Any, Final, TypeAlias

from p2pmed.errors import InvalidTransaction
from p2pmed.functions.typed_lookups import day_number_of
from p2pmed.medical.care.inbox import TASKS, seen_record
from p2pmed.medical.care.visits.measurements.units import Measurement
from p2pmed.medical.care.visits.privacy import is_private
from p2pmed.medical.care.visits.usual_values import usual_clinic_values
from p2pmed.medical.catalogue import lab_result_in, shipped_catalogue
from p2pmed.medical.catalogue.medicines import ProductCode
from p2pmed.medical.fhir.common_elements import resource_codes, resource_status, resource_time
from p2pmed.medical.fhir.display.codes import concept_codes, concept_text
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.display.record import flag_texts
from p2pmed.medical.fhir.display.record_status import belongs_in_summary, is_about_other_person
from p2pmed.medical.fhir.display.sections import is_from_home
from p2pmed.medical.fhir.display.stored_summary import death_of
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.fhir.meals import Meal, meal_in
from p2pmed.medical.fhir.observations import number_in, observations_in
from p2pmed.medical.fhir.resources import occurred_day, occurred_ms
from p2pmed.medical.fhir.subject import names_own_patient
from p2pmed.medical.patient.chart import (
    MEDICATION_TYPES,
    appointments,
    is_impossible,
    measured_codes,
    supply_in,
)
from p2pmed.medical.record.origins import origin_event_in
from p2pmed.medical.record.typed.fields import Coding
from p2pmed.medical.supply.medicines import MedicineResolver
from p2pmed.sentences import packed, unpacked
from p2pmed.values import Redacted

NEEDS_NO_ANSWER: Final = Coding("notice", "urn:p2pmed:message")
"""The category of a Communication that is no question: a reminder, or a yes to one."""
LAST_PERIOD: Final = "8665-2"
"""LOINC: last menstrual period start date."""
PROTEIN: Final = "20454-5"
"""LOINC: protein in urine, by a strip."""
TEMPERATURE: Final = "8310-5"
"""LOINC: body temperature."""
FEVER_FROM: Final = Decimal("37.5")
"""The same from which a young baby is seen first; no clinician has confirmed it."""
FEVER_UNDER: Final = 45
"""More is a slip of the hand."""
SIGN: Final = "danger-sign"
"""Code of what somebody saw or was told, by us."""
LABORATORY: Final = "laboratory"


class DayFactKind(IntEnum):
    """Kinds of facts."""

    ARRIVED = 1
    DANGER = 2
    VISIT = 3
    MEASURED = 4
    PLANNED = 5
    CALLED = 6
    SEEN = 8
    DIED = 9
    PERIOD = 10
    ASKED = 11
    """A question that the patient left for the clinic."""
    SIGN = 12
    """A danger sign that puts nobody first by itself."""
    PREGNANCY_ENDED = 13
    SUPPLY = 20
    """Of a lasting treatment: ``code`` names it, ``text`` is its dose, and ``until`` its days."""


KEPT: Final = {
    DayFactKind.ARRIVED: 8,
    DayFactKind.DANGER: 8,
    DayFactKind.MEASURED: 8,  # two visits, each with several readings
    DayFactKind.PLANNED: 32,  # a program may book a series
    DayFactKind.CALLED: 8,
    DayFactKind.SEEN: 32,
    DayFactKind.ASKED: 8,
    DayFactKind.SIGN: 16,
    DayFactKind.SUPPLY: 12,
}
"""The newest of each kind and code; of the others two, in case one is taken back."""


DATED: Final = frozenset(
    {
        DayFactKind.VISIT,
        DayFactKind.MEASURED,
        DayFactKind.PERIOD,
        DayFactKind.PREGNANCY_ENDED,
        DayFactKind.SUPPLY,
    }
)
"""Kinds of which the newest is what was last, and not what was written last: old records may come
late."""


class DayFact(Redacted, kw_only=True):
    """One of them, with the record that says it."""

    what: DayFactKind
    record: bytes
    day: int
    """The day on which it was, by its author's calendar; of a plan, the day that is planned."""
    at: int = 0
    """The moment, in milliseconds since 1970, where the record says one."""
    told: int = 0
    """When it was written."""
    mine: bool = True
    """Whether somebody of this place wrote it."""
    code: str = ""
    """Which measurement; how soon (``Level``); the result of a call; what a plan needs; the record
    that was seen."""
    text: str = ""
    """In words; of a result that was seen, what follows."""
    value: Decimal | None = None
    """In our unit; ``None`` in another."""
    private: bool = False
    """Whether ``text`` stands on no list that others may see."""
    urgent: bool = False
    until: int = 0
    """Of a call, the day until which nobody calls again; of a plan, the day when it was made; of a
    last period, its first day."""
    doubted: bool = False
    """Of a measurement, that nobody has confirmed it."""
    parts: str = ""
    """``text`` as ``packed`` keeps a sentence."""
    product: ProductCode | None = None
    """Of a supply."""
    visit: str = ""
    """Of a visit, its id; of a danger sign or a plan, that of the visit that wrote it."""
    by: str = ""
    """Of a check-in, who has called the patient in."""
    meal: Meal | None = None
    """Of a sugar."""
    begun: int = 0
    """Of a check-in, when its first version was written."""
    is_plan: bool = True
    """Of an appointment, whether it is the next visit which a clinic has set."""
    is_antenatal: bool = False
    """Of an appointment, whether it ends with the pregnancy."""

    @property
    def said(self) -> str:
        """``text`` as a sentence, which a page can say in its language."""
        return unpacked(self.parts, self.text)


Members: TypeAlias = Mapping[str, Any]


def has_facts(resource_type: str) -> bool:
    """Whether resources of a type can say anything that matters to a day."""
    return resource_type in _READERS


def _packed(result: dict[str, Any]) -> dict[str, Any]:
    text = result.get("text", "")
    return result | {"text": str(text), "parts": packed(text)}


def facts_of(
    raw: bytes, *, record: bytes, told: int, mine: bool, finished: int = 0
) -> list[DayFact]:
    """What the resource ``raw`` says, written at ``told`` by the transaction ``record``.

    A corrected visit keeps the time at which it was ``finished``, so it ends no later check-in.
    """
    try:
        members = parse_json(raw, "record")
    except InvalidTransaction:  # taken in by the rules of another day
        return []
    kind = text_or_empty(members.get("resourceType"))
    if not has_facts(kind) or resource_status(members) in ("entered-in-error", "cancelled"):
        return []
    day, ours = _day(occurred_day(members)), mine and names_own_patient(members)
    times = {DayFactKind.VISIT: finished or told}
    return [
        DayFact(
            what=what,
            record=record,
            told=times.get(what, told),
            begun=(finished or told) if what is DayFactKind.ARRIVED else 0,
            mine=ours,
            **{"day": day, **_packed(more)},
        )
        for what, more in _READERS[kind](members)
    ]


def when(fact: DayFact) -> tuple[int, int, int]:
    """By which facts of one kind follow each other, the oldest first."""
    return (fact.day, fact.at, fact.told) if fact.what in DATED else (0, 0, fact.told)


def until(facts: Sequence[DayFact], today: int) -> tuple[DayFact, ...]:
    """Without visits and measurements of a day that has begun nowhere: a wrong clock dated them."""
    return tuple(each for each in facts if each.what not in DATED or each.day <= today + 1)


def kept(facts: Sequence[DayFact], today: int | None = None) -> tuple[DayFact, ...]:
    """Those that may still matter, in a fixed order; none dated after ``today`` ousts another."""
    if today is not None:
        come = until(facts, today)
        if len(come) < len(facts):
            return (*kept(come), *kept([each for each in facts if each not in come]))
    found: list[DayFact] = []
    newest_first = sorted(
        sorted(_not_overtaken(facts), key=lambda e: e.record), key=when, reverse=True
    )
    shelves: dict[tuple[DayFactKind, str], list[DayFact]] = {}
    for each in newest_first:
        shelves.setdefault((each.what, _shelf(each)), []).append(each)
    for what, shelf in sorted(shelves):
        found += shelves[what, shelf][: KEPT.get(what, 2)]
    return tuple(found)


def _not_overtaken(facts: Sequence[DayFact]) -> list[DayFact]:
    """Without a check-in whose visit is saved, though one of the two computers did not know it."""
    visits = [each for each in facts if each.what is DayFactKind.VISIT and each.mine]
    done, last = (
        {each.visit for each in visits} - {""},
        dict(sorted((e.day, e.told) for e in visits)),
    )

    def is_over(came: DayFact) -> bool:
        return came.code in done or (came.mine and came.begun < last.get(came.day, 0))

    return [each for each in facts if not (each.what is DayFactKind.ARRIVED and is_over(each))]


def _shelf(fact: DayFact) -> str:
    return fact.code if fact.what in (DayFactKind.MEASURED, DayFactKind.SUPPLY) else str(fact.mine)


def _day(text: str) -> int:
    """Days since 1970 of a date as it is written; 0 if it is not whole."""
    return day_number_of(text) or 0


def _at(value: Any) -> int:
    """A moment in milliseconds since 1970; 0 where only the day is known."""
    text = text_or_empty(value)
    try:
        return occurred_ms(text, "time") if "T" in text else 0
    except InvalidTransaction:
        return 0


def _text_of(concepts: Any) -> str:
    return ", ".join(filter(None, map(concept_text, json_objects(concepts))))


def _reasons(members: Members) -> dict[str, Any]:
    """Why somebody comes, and whether others may see it."""
    concepts = json_objects(members.get("reasonCode"))
    text = _text_of(concepts)
    codes = [code for each in concepts for code in concept_codes(each)]
    private = any(code.startswith(usual_clinic_values().private) for code in codes) or is_private(
        text
    )
    return {"text": text, "private": private}


def _inner(members: Any, *names: str) -> Any:
    """A member of a member; ``None`` where there is none."""
    for name in names:
        members = members.get(name) if isinstance(members, dict) else None
    return members


Read: TypeAlias = Iterator[tuple[DayFactKind, dict[str, Any]]]


def _encounter(members: Members) -> Read:
    reported = {"at": _at(_inner(members, "period", "start")), **_reasons(members)}
    if resource_status(members) in ("arrived", "triaged", "in-progress"):
        staff = (
            _inner(e, "individual", "display") for e in json_objects(members.get("participant"))
        )
        yield (
            DayFactKind.ARRIVED,
            reported
            | {"code": text_or_empty(members.get("id")), "by": text_or_empty(next(staff, ""))},
        )
    elif resource_status(members) == "finished":
        yield DayFactKind.VISIT, reported | {"visit": text_or_empty(members.get("id"))}
    yield from _pregnancy_end(members)


def _pregnancy_end(members: Members) -> Read:
    for day in appointments.pregnancy_ends(members):
        yield DayFactKind.PREGNANCY_ENDED, {"day": day}


def _observation(members: Members) -> Read:
    for each in observations_in(members):
        if belongs_in_summary(each) and not is_about_other_person(
            each
        ):  # a baby's weight is not hers
            day = _day(occurred_day(each))
            yield from (
                (what, reported | {"day": day}) for what, reported in _one_observation(each)
            )


def _one_observation(members: Members) -> Read:
    if LAST_PERIOD in resource_codes(members):
        yield DayFactKind.PERIOD, {"until": _day(text_or_empty(members.get("valueDateTime")))}
    if SIGN in resource_codes(members):
        yield DayFactKind.SIGN, {"text": text_or_empty(members.get("valueString"))}
    protein = (
        lab_result_in(shipped_catalogue(), members).counts_as()
        if PROTEIN in resource_codes(members)
        else ""
    )
    if sign := usual_clinic_values().results.get(protein):
        yield DayFactKind.SIGN, {"text": sign}
    if is_from_home(members):  # it takes the place of no visit, and is no laboratory's result
        return
    by_code, number = (
        {each.code: each for each in usual_clinic_values().measurements},
        number_in(members),
    )
    text = number.text if number else text_or_empty(members.get("valueString"))
    for known in filter(None, map(by_code.get, measured_codes(members) if text else ())):
        value = _comparable(members, known)
        result: dict[str, Any] = {
            "at": _at(resource_time(members)),
            "code": known.name,
            "text": text,
        }
        result["value"] = value
        result["meal"] = meal_in(members) if known.name == "sugar" else None
        yield (
            DayFactKind.MEASURED,
            result | {"doubted": resource_status(members) == "preliminary"},
        )


def _comparable(members: Members, known: Measurement) -> Decimal | None:
    """An Observation's value, if a later one can be compared with it."""
    number = None if is_impossible(members) else number_in(members)
    return number.exact if number and number.unit in (known.unit, known.shown) else None


def has_fever(members: Members) -> bool:
    """Whether an Observation is a body temperature of ``FEVER_FROM`` °C or more."""
    number = number_in(members) if TEMPERATURE in measured_codes(members) else None
    if number is None or number.comparator.startswith("<"):
        return False
    degrees = (number.value - 32) * 5 / 9 if "F" in number.unit else number.value
    return FEVER_FROM <= degrees < FEVER_UNDER


def _appointment(members: Members) -> Read:
    if resource_status(members) not in appointments.OPEN:
        return
    by_code = {each.code: each.name for each in usual_clinic_values().measurements}
    due = [
        code for each in json_objects(members.get("serviceType")) for code in concept_codes(each)
    ]
    yield (
        DayFactKind.PLANNED,
        {
            "code": " ".join(by_code[code] for code in due if code in by_code),
            **_reasons(members),
            "is_plan": appointments.is_plan(members),
            "is_antenatal": appointments.is_antenatal(members),
            "urgent": str(members.get("priority")) == "1",
            "visit": origin_event_in(members),
            "until": _day(text_or_empty(members.get("created"))),
        },
    )


def _flag(members: Members) -> Read:
    codes = {code for each in json_objects(members.get("category")) for code in concept_codes(each)}
    if resource_status(members) == "active" and "safety" in codes:
        level = next(resource_codes(members), "first")
        reported = {"at": _at(_inner(members, "period", "start")), "code": level}
        visit = text_or_empty(_inner(members, "encounter", "reference")).rpartition("/")[2]
        yield DayFactKind.DANGER, reported | {"text": flag_texts(members), "visit": visit}


def _task(members: Members) -> Read:
    codings = json_objects(_inner(members, "code", "coding"))
    ours = {text_or_empty(each.get("code")) for each in codings if each.get("system") == TASKS}
    said = next(iter(json_objects(members.get("output"))), {}).get("valueCode")
    if "call" in ours:
        until = _day(text_or_empty(_inner(members, "restriction", "period", "start")))
        yield DayFactKind.CALLED, {"code": text_or_empty(said), "until": until}
    elif record := seen_record(members):
        yield DayFactKind.SEEN, {"code": record, "text": text_or_empty(said)}


def _communication(members: Members) -> Read:
    """A question, or an answer, which ends it."""
    answered = [
        text_or_empty(_inner(each, "identifier", "value"))
        for each in json_objects(members.get("inResponseTo"))
    ]
    for record in answered:
        yield DayFactKind.SEEN, {"code": record, "text": "answered"}
    kinds = {code for each in json_objects(members.get("category")) for code in concept_codes(each)}
    if not answered and NEEDS_NO_ANSWER.code not in kinds:
        words = [
            text_or_empty(each.get("contentString"))
            for each in json_objects(members.get("payload"))
        ]
        urgent = members.get("priority") in ("urgent", "asap", "stat")
        yield DayFactKind.ASKED, {"text": " ".join(filter(None, words)), "urgent": urgent}


def _medicine(members: Members) -> Read:
    if supply := supply_in(members, MedicineResolver({}, shipped_catalogue())):
        product, dose, days = supply
        at = _at(members.get("whenHandedOver") or members.get("effectiveDateTime"))
        reported = {"code": f"{product.base}|{product.form}", "text": dose, "product": product}
        yield DayFactKind.SUPPLY, reported | {"until": days, "at": at, "private": True}


def _patient(members: Members) -> Read:
    if death_of(members):
        yield DayFactKind.DIED, {}


_READERS: Final[Mapping[str, Callable[[Members], Read]]] = {
    **dict.fromkeys(appointments.ENDS_PREGNANCY, _pregnancy_end),
    "Encounter": _encounter,
    **dict.fromkeys(("Observation", "DiagnosticReport"), _observation),
    "Appointment": _appointment,
    "Flag": _flag,
    "Task": _task,
    "Communication": _communication,
    "Patient": _patient,
    **dict.fromkeys(MEDICATION_TYPES, _medicine),
}
