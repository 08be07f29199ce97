"""Gather the patient's context for a visit: age, arrival, last measurements and flags."""

from __future__ import annotations

from collections.abc import Collection, Container, Mapping, Sequence
from datetime import date, timedelta
from decimal import Decimal
from functools import cached_property
from typing import TYPE_CHECKING, Any, Final

import msgspec

from p2pmed.errors import Invalid
from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.functions.local import LocalTable
from p2pmed.functions.typed_lookups import day_text
from p2pmed.medical.care.visits.answers import Person
from p2pmed.medical.care.visits.day_lists.facts import DayFact, DayFactKind, until, when
from p2pmed.medical.care.visits.day_lists.lists import needed_plans, open_plans
from p2pmed.medical.care.visits.measurements.danger_signs import CHILD_MONTHS
from p2pmed.medical.care.visits.measurements.entered_values import Given, text_for
from p2pmed.medical.care.visits.measurements.growth import GrowthTables
from p2pmed.medical.care.visits.measurements.number_checks import (
    Before,
    MeasuredValue,
    compare_pressures,
    read_numbers,
)
from p2pmed.medical.care.visits.resources import VisitSubject
from p2pmed.medical.clinic_time import doubts_of_today, local_time
from p2pmed.medical.countries import country_of
from p2pmed.medical.patient.chart import EARLY_DAYS, Age, age_of
from p2pmed.medical.record.access import lookups
from p2pmed.medical.record.access.record_category import answers_restricted
from p2pmed.medical.record.attendance import Attendance, writer_name
from p2pmed.medical.record.origins import NO_ORIGIN, EntryOrigin
from p2pmed.values import Redacted, replace

if TYPE_CHECKING:
    from p2pmed.medical.care.visits.context import VisitsContext
    from p2pmed.medical.catalogue.medicines import MedicineCodes, ProductCode
    from p2pmed.medical.context import Records


GROWTH: Final = LocalTable(b"growth-tables", erased="never")
"""The row of ``Space.LOCAL`` that holds them."""


class PatientContext(Redacted, kw_only=True):
    """One patient, as an act about a visit finds them."""

    person: Person
    age: Age
    about: VisitSubject
    day: int
    """The visit's, by the clinic's calendar."""
    facts: tuple[DayFact, ...]
    arrived: bytes
    """The record that says that they came on that day, or empty."""
    start: str
    """When that was."""
    came_for: tuple[str, ...]
    """And why."""
    planned_for: tuple[str, ...]
    """Why the patient was to come about now."""
    dangers: tuple[DayFact, ...]
    last: Mapping[str, Before]
    earlier: Mapping[str, Decimal]
    """Values of the same day."""
    told: tuple[str, ...]
    """Danger signs of that day that put nobody first by themselves."""
    growth: GrowthTables | None
    """For a child that may be under five, where they are loaded."""
    origin: EntryOrigin = NO_ORIGIN
    """What the visit's Encounter follows from."""
    attendance: Attendance | None = None
    """What that Encounter stores of its writer and its form."""

    @property
    def coming(self) -> int:
        """The later day that this place has planned already; 0 if there is none."""
        return next((each.day for each in open_plans(self.facts) if each.day > self.day), 0)

    @property
    def is_early(self) -> bool:
        """Whether she comes a few days before the day of a plan that was no short recheck."""
        plan = next((each for each in open_plans(self.facts) if each.day > self.day), None)
        if plan is None or not plan.is_plan:
            return False
        return plan.day - self.day <= EARLY_DAYS < plan.day - plan.until

    @property
    def taken_by(self) -> str:
        """Who has called the patient in; empty while she waits, or has not come."""
        came = (f for f in self.facts if f.what is DayFactKind.ARRIVED and f.record == self.arrived)
        return next((each.by for each in came), "")


def own_attendance(node: Records, shown: Sequence[bytes] = ()) -> Attendance:
    """What the current user's check-in or visit stores, if its form has ``shown`` these results."""
    writer = writer_name(node.key + node.sessions._actor)
    return Attendance(writer=writer, results=tuple(each.hex() for each in shown))


def undoubted(node: Records, at_ms: int | None) -> int | None:
    """Require an explicit visit time if this device's clock seems to be wrong.

    Returns ``at_ms``, or raises ``Invalid`` if it is ``None`` and the clock is suspect.
    The clock is suspect if other devices show that it is wrong.
    """
    if at_ms is None and (doubt := next(doubts_of_today(node), "")):
        hint = (
            "correct the date on the computer that has it wrong; until then, type the "
            "visit's date (--at)"
        )
        raise Invalid(doubt, hint=hint)
    return at_ms


class _CodesOnDemand:
    """A place's ``MedicineCodes``, whose tables are loaded only for a visit that has a medicine."""

    def __init__(self, node: VisitsContext) -> None:
        self._node = node

    @cached_property
    def _codes(self) -> MedicineCodes:
        return self._node.medicines.resolver()

    def medicine(self, concept: Any) -> ProductCode:
        return self._codes.medicine(concept)

    def allergen(self, concept: Any) -> ProductCode:
        return self._codes.allergen(concept)

    def mentioned(self, words: Collection[str]) -> set[str]:
        return self._codes.mentioned(words)


async def patient_context_of(
    node: VisitsContext, patient: bytes, at_ms: int | None, *, without: Container[bytes] = ()
) -> PatientContext:
    """Gather a patient's context for a visit, such as her age and last measurements.

    It is as of ``at_ms``, or else now, and ``without`` the records that are being corrected. Raises
    ``NotFound``, and ``Denied`` if this device cannot read who the patient is.
    """
    days = node.desk.days
    moment = at_ms or node.desk.now_ms()
    catalogue, noted = await node.codes.current(), await node.visits._agenda.of_person(patient)
    person = (await node.visits._people([patient])).get(patient)
    if person is None:
        raise lookups.unreadable(node, patient)
    text = local_time(moment)
    day = (date.fromisoformat(text[:10]) - DAY_ZERO).days
    text = text[:10] if at_ms == days.begins_ms(day) else text  # a date was typed, and no hour
    every = until(noted, days.this_day())
    facts = tuple(fact for fact in every if fact.record not in without)
    mine = [fact for fact in facts if fact.mine]
    came = next((f for f in mine if f.what is DayFactKind.ARRIVED and f.day == day), None)
    visit = came.code if came else node.desk.entropy.token(16).hex()
    plans = [f for f in needed_plans(facts) if f.mine and abs(f.day - day) <= EARLY_DAYS]
    known = [f for f in facts if f.what is DayFactKind.MEASURED and f.value is not None]
    known.sort(key=when)
    restricted = await node.restricted.with_others(patient)
    age = age_of(person.birth_date, DAY_ZERO + timedelta(days=day))
    return PatientContext(
        person=person,
        age=age,
        growth=_growth(node) if age.may_be(0, CHILD_MONTHS) else None,
        about=VisitSubject(
            patient=patient,
            visit=visit,
            at=text,
            catalogue=catalogue,
            codes=_CodesOnDemand(node),
            restricted=restricted,
            is_answer=answers_restricted(node, patient),
        ),
        day=day,
        facts=facts,
        arrived=came.record if came else b"",
        start=time_of_fact(came) if came else "",
        came_for=(came.text,) if came and came.text else (),
        planned_for=tuple(fact.text for fact in plans[:1] if fact.text),
        dangers=tuple(fact for fact in mine if fact.what is DayFactKind.DANGER),
        last={
            fact.code: Before(value=fact.value, days=day - fact.day, confirmed=not fact.doubted)
            for fact in known
            if fact.value is not None and fact.day <= day
        },
        earlier={f.code: f.value for f in known if f.value is not None and f.day == day},
        told=tuple(f.text for f in mine if f.what is DayFactKind.SIGN and f.day == day),
    )


def time_of_fact(fact: DayFact) -> str:
    """Format a clinical fact's time as a FHIR dateTime, or as a date if only the day is known."""
    return local_time(fact.at) if fact.at else day_text(fact.day)


def _growth(node: Records) -> GrowthTables | None:
    raw = GROWTH.get(node.desk.disk)
    return msgspec.msgpack.decode(raw, type=GrowthTables) if raw else None


def read_typed(
    node: Records,
    given: Given,
    now: PatientContext,
    *,
    sure: bool,
    confirmed: Collection[str] = (),
    bare: Collection[str] = (),
) -> list[MeasuredValue]:
    """Check entered measurements against the patient's age and last values."""
    jin = country_of(node.desk).weighs_in_jin
    return read_numbers(
        given,
        months=now.age,
        last=now.last,
        sure=sure,
        confirmed=confirmed,
        bare=bare,
        jin=jin,
        is_male=now.person.gender == "male",
    )


def corrected_readings(
    node: Records, stored: Sequence[MeasuredValue], given: Given, now: PatientContext, *, sure: bool
) -> list[MeasuredValue]:
    """Judge the measurements of a record that are ``given`` anew, and confirm its others."""
    held = {each.name: each.value for each in stored if each.value is not None}
    # "158.67 is right" sends back the text of a value, which must not be parsed.
    same = {name: e for name, e in held.items() if given.get(name) == text_for(name, e)}
    impossible = {each.name: held[each.name] for each in stored if each.is_impossible}
    fresh = read_typed(node, impossible, now, sure=True)
    fresh += read_typed(node, {**given, **same}, now, sure=sure)
    meals = {each.name: each.meal for each in stored}
    readings = {e.name: replace(e, meal=meals.get(e.name)) for e in (*stored, *fresh)}
    if not sure and len(given.keys() & {"upper", "lower"}) == 1:  # it must fit the stored other
        compare_pressures(readings)
    return [*readings.values()]
