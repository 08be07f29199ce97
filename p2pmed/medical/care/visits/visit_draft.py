"""Turn a ``ClinicVisit`` into FHIR resources, and assess it for its patient, without saving.

Saving, correcting and checking a form all start from the same draft.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import MAXYEAR, MINYEAR, date, datetime
from decimal import Decimal
from functools import partial
from itertools import chain, filterfalse
from typing import TYPE_CHECKING, Any, Final, TypeAlias

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.errors import Invalid, InvalidArgument
from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.functions.purposes import reads_to
from p2pmed.medical.care.visits import resources as fhir
from p2pmed.medical.care.visits.argument_types import NEVER
from p2pmed.medical.care.visits.findings import Findings, doubts_of_tests, findings_of
from p2pmed.medical.care.visits.follow_up import is_urgent, needs_of
from p2pmed.medical.care.visits.form_answers import answers_of
from p2pmed.medical.care.visits.known_history import coded_problems
from p2pmed.medical.care.visits.measurements.danger_signs import (
    PREGNANT,
    Danger,
    measured_by,
    signs_in,
    signs_of,
)
from p2pmed.medical.care.visits.measurements.number_checks import (
    MeasuredValue,
    Question,
    bounded,
    doubt_of_period,
)
from p2pmed.medical.care.visits.measurements.urgency import (
    danger_with_check_in,
    doubts_of_names,
    measured_at_door,
    pregnancy_of,
    unsaid,
)
from p2pmed.medical.care.visits.orders.course_doses import read_with_doses
from p2pmed.medical.care.visits.patient_context import PatientContext, read_typed
from p2pmed.medical.care.visits.value import (
    ClinicVisit,
    MedicationOrder,
    bare_names,
    by_form_name,
    confirmed_names,
)
from p2pmed.medical.catalogue import Certainty, Diagnosis, LabResult, typed_diagnosis
from p2pmed.medical.clinic_time import local_time
from p2pmed.medical.fhir.display.parts import stripped
from p2pmed.medical.fhir.meals import split_meal
from p2pmed.medical.patient.chart import OpenedChart, Pregnancy, could_be_pregnant
from p2pmed.medical.supply.medicines import (
    AssignedTests,
    ProductOrder,
    parts_in,
    read_ahead,
    read_medicine_order,
)
from p2pmed.medical.supply.medicines.skin_tests import (
    assigned,
    is_positive,
    results_of,
    unconfirmed,
)
from p2pmed.sentences import say
from p2pmed.values import Redacted, replace

if TYPE_CHECKING:
    from p2pmed.medical.care.visits.context import VisitsContext
    from p2pmed.medical.context import Records


START_DAYS_MAX: Final = 366
Texts: TypeAlias = tuple[str, ...]


class VisitDraft(Redacted, kw_only=True):
    """A visit's FHIR resources and assessment, ready to save, except for its medicines."""

    visit: ClinicVisit
    now: PatientContext
    said: Findings
    signs: Texts
    """The danger signs that were entered, and those that its tests and reasons are."""
    ordered: tuple[tuple[ProductOrder, ...], ...]
    """For each of its orders, the medicine and its additives."""
    readings: tuple[MeasuredValue, ...]
    danger: Danger
    numbers: tuple[tuple[Texts, bytes], ...]
    """The Observations of the ``readings``, each with the names of its measurements."""
    entries: tuple[bytes, ...]
    """The resources of its texts and answers."""
    findings: tuple[bytes, ...]
    """Its complaints, diagnoses, tests and last period, as the chart reads them."""
    appointment: bytes
    """Empty without a next visit."""
    opened: OpenedChart | None
    """In a correction, the record without the parts that the draft stands for."""
    doubts: Texts = ()
    """Warnings about skin tests of which the substance is not certain."""
    unnamed: tuple[Question, ...] = ()
    """About results that may be dangerous, and of which nobody has said which test they are."""
    unlisted: Texts = ()
    """The medicines of which nothing tells whether they refill a restricted one."""
    telling: tuple[Mapping[str, Any], ...] = ()
    """The complaints that inherit a restriction, and so stay out of its Encounter."""

    @property
    def facts(self) -> list[bytes]:
        """The unsaved visit's FHIR resources that the medication safety checks must consider."""
        numbers = (raw for _, raw in self.numbers)
        return [*numbers, *self.entries, *self.findings]

    @property
    def products(self) -> list[ProductOrder]:
        """Its medicines and additives, one by one."""
        return [*chain(*self.ordered)]

    @property
    def told(self) -> tuple[str | Diagnosis | LabResult, ...]:
        """The entries that are closed to others if they tell a secret."""
        said, visit = self.said, self.visit
        pregnant = PREGNANT if visit.pregnant or said.period else ""
        texts = (*visit.procedures, visit.note, pregnant)
        return (*said.reasons, *said.diagnoses, *said.tests, *filter(None, texts))

    @property
    def next_day(self) -> int | None:
        """The date of the follow-up visit as days since 1970; ``None`` if none is planned."""
        return (self.visit.next_visit - DAY_ZERO).days if self.visit.next_visit else None

    @property
    def questions(self) -> tuple[Question, ...]:
        """Prompts that ask the user to confirm measurements and dates that look mistyped."""
        period = self.said.period
        doubts = doubt_of_period(period, self.now.about.at) if period else ()
        doubts += (*doubts_of_tests(self.said), *self.unnamed)
        return (*(each.question for each in self.readings if each.question), *doubts)


def moment_of(node: Records, at: datetime | date | None) -> int | None:
    """Convert a visit's datetime, or the start of its date, to Unix milliseconds."""
    if at is not None and not MINYEAR < at.year < MAXYEAR:
        raise InvalidArgument.of("at", say("a date is needed, such as 2027-03-31"))
    if isinstance(at, datetime):
        return round(at.timestamp() * 1_000)
    return None if at is None else node.desk.days.begins_ms((at - DAY_ZERO).days)


def readings_in(
    node: Records, now: PatientContext, visit: ClinicVisit, *, sure: bool
) -> list[MeasuredValue]:
    """Check a visit's measurements against the patient's age and history."""
    given, bounds = dict[str, str | Decimal](), list[MeasuredValue]()
    for name, each in by_form_name(visit.measurements).items():
        if isinstance(each, str):
            given[name] = each
        elif each.comparator:
            bounds.append(bounded(name, each.comparator, Decimal(each.value)))
        else:
            given[name] = Decimal(each.value)
    confirmed, bare = confirmed_names(visit.measurements), bare_names(visit.measurements)
    meal = visit.measurements.meal
    if isinstance(sugar := given.get("sugar"), str):  # such as "fasting 6.5"
        typed, given["sugar"] = split_meal(sugar)
        meal = typed or meal
    found = read_typed(node, given, now, sure=sure, confirmed=confirmed, bare=bare) + bounds
    return [replace(each, meal=meal) if each.name == "sugar" else each for each in found]


async def draft_of(
    node: VisitsContext,
    now: PatientContext,
    visit: ClinicVisit,
    readings: Sequence[MeasuredValue],
    opened: OpenedChart | None = None,
    *,
    whole: OpenedChart | None = None,
) -> VisitDraft:
    """Assess a visit for danger signs, and build its FHIR resources without saving them.

    In a correction ``opened`` lacks what is withdrawn, and ``whole`` has it.
    Raises ``Invalid`` for a wrong date.
    """
    for start in filter(None, (each.start for each in visit.orders)):
        if abs((start - DAY_ZERO).days - now.day) > START_DAYS_MAX:
            raise InvalidArgument.of("start", say("that is more than a year from the visit"))
    await _read_rules(node, now, visit)
    coded = partial(_as_coded, node, now, whole or opened)
    said = findings_of(now.about.catalogue, visit, await coded(visit.complaints))
    if said.reasons or now.came_for:
        now = replace(now, came_for=() if said.reasons else await coded(now.came_for))
    findings = said.resources(now.about)
    pregnancy = await pregnancy_of(node, now, findings, opened)
    at_door = await measured_at_door(node, now, readings, opened)
    signs, danger, expects = _judge(node, now, visit, said, readings, at_door, pregnancy)
    entries = list[bytes]()
    for raw in _entries(now, visit, said, unsaid(now, signs, danger, pregnant=visit.pregnant)):
        await yield_to_loop()  # coding a long visit must not hold the loop
        entries.append(raw)
    given, left_out = assigned(node, visit.orders), assigned(node, visit.left_out)
    ordered = tuple(map(tuple, await read_with_doses(node, now, given.orders, opened)))
    allergies = [*dict.fromkeys((*_allergies(node, now, given), *_allergies(node, now, left_out)))]
    negative = filterfalse(is_positive, tested_products(node, left_out.orders))
    entries += skin_results(node, now, negative)
    entries += await _answers(node, now, visit, allergies, opened)
    problems = [*fhir.problems_in(now.about.catalogue, said.reasons), *said.diagnoses]
    day = visit.next_visit
    return VisitDraft(
        visit=visit,
        now=now,
        said=said,
        signs=signs,
        ordered=ordered,
        doubts=(*given.questions, *left_out.questions),
        unnamed=(*doubts_of_names(node, now, (*said.tests, *said.closed)),),
        readings=tuple(readings),
        danger=danger,
        numbers=tuple(fhir.numbers(now.about, readings)),
        entries=tuple(entries),
        findings=tuple(findings),
        appointment=next_appointment(node, now, (day - DAY_ZERO).days, problems, pregnant=expects)
        if day
        else b"",
        opened=opened,
    )


def tested_products(node: VisitsContext, orders: Sequence[MedicationOrder]) -> list[ProductOrder]:
    """The products that have a skin test, by name alone; a scanned pack has that of its product."""
    tested = (each.order for each in parts_in(orders) if each.order.skin_test)
    named = ((e.medicine or (e.pack and node.drugs.name_of(e.pack)), e.skin_test) for e in tested)
    bare = (MedicationOrder(medicine=name, skin_test=result) for name, result in named if name)
    return [read_medicine_order(each, node.medicines.row_of) for each in bare]


def skin_results(
    node: VisitsContext, now: PatientContext, products: Iterable[ProductOrder]
) -> list[bytes]:
    """Build the records of these products' skin tests, as parts of a visit."""
    return results_of(node, products, now.about.patient, now.about.at, now.about.encounter)


async def _read_rules(node: Records, now: PatientContext, visit: ClinicVisit) -> None:
    """Load the medicine rules off the loop, for the visits whose checks or chart need them."""
    if visit.orders or visit.tests or visit.takes or could_be_pregnant(now.person.gender, now.age):
        await read_ahead(node.desk)


def _allergies(node: VisitsContext, now: PatientContext, tests: AssignedTests) -> Iterator[bytes]:
    for each in filter(is_positive, tested_products(node, tests.orders)):
        found = skin_results(node, now, [each])
        yield from map(unconfirmed, found) if each.medicine in tests.guessed else found


async def _answers(
    node: VisitsContext,
    now: PatientContext,
    visit: ClinicVisit,
    allergies: list[bytes],
    opened: OpenedChart | None,
) -> list[bytes]:
    """What was asked of allergies and pregnancy. A positive skin test outweighs "none known"."""
    if not visit.no_known_allergy and visit.pregnancy_status is None:
        return allergies
    with reads_to("select"):
        chart = await node.charts._build(opened or await node.charts._open(now.about.patient))
    none = "none" if visit.no_known_allergy and not allergies else ""
    answer = {True: "yes", False: "no", None: ""}[visit.pregnancy_status]
    return [*allergies, *answers_of(now.about, chart, allergies=none, pregnancy=answer)]


def _entries(
    now: PatientContext, visit: ClinicVisit, said: Findings, signs: Iterable[str]
) -> Iterator[bytes]:
    about = now.about
    yield from (fhir.condition(about, each) for each in said.diagnoses)
    yield from (fhir.lab_test(about, each) for each in said.tests)
    yield from (fhir.lab_test(about, each, closed=True) for each in said.closed)
    for make, texts in (
        (fhir.procedure, visit.procedures),
        (fhir.note, (visit.note,)),
        (fhir.taken, visit.takes),
        (fhir.last_period, (said.period,)),
        (fhir.sign, signs),
        (fhir.secret_reason, filter(about.is_secret_reason, said.reasons)),
    ):
        yield from (make(about, text) for text in filter(None, map(stripped, texts)))


async def _as_coded(
    node: VisitsContext, now: PatientContext, opened: OpenedChart | None, reasons: Texts
) -> Texts:
    """A reason that repeats one of the patient's problems has its code."""
    if not any(typed_diagnosis(now.about.catalogue, each).waits for each in reasons):
        return reasons
    with reads_to("select"):
        opened = opened or await node.charts._open(now.about.patient)
        known = coded_problems(await node.charts._build(opened))
    return tuple(known.get(each, each) for each in reasons)


def _judge(
    node: VisitsContext,
    now: PatientContext,
    visit: ClinicVisit,
    said: Findings,
    readings: Sequence[MeasuredValue],
    at_door: Sequence[MeasuredValue],
    pregnancy: Pregnancy,
) -> tuple[Texts, Danger, bool]:
    """The signs, with those that results are; the danger; and whether the limits of a pregnant
    woman hold.
    """
    expects = visit.pregnant or pregnancy.alarms or PREGNANT in now.told
    catalogue, signs, tests = now.about.catalogue, visit.danger_signs, said.tests
    reasons = [typed_diagnosis(catalogue, each) for each in said.reasons]
    readings = [*readings, *measured_by(catalogue, tests)]
    if tests:  # only they need the medicine rules, which are slow to load
        is_grave = node.medicines.tables.is_grave
        signs = (*signs, *signs_of(catalogue, tests, is_grave, now.age, pregnant=expects))
    signs += (*signs_in((each.counts_as() for each in reasons), now.age, pregnant=expects),)
    now = replace(now, came_for=(*now.came_for, *(e.row.name() for e in reasons if e.row)))
    danger = danger_with_check_in(now, pregnancy, signs, readings, at_door, pregnant=visit.pregnant)
    return signs, danger, expects


def next_appointment(
    node: Records, now: PatientContext, day: int, problems: Sequence[Diagnosis], *, pregnant: bool
) -> bytes:
    """Build the FHIR Appointment for a follow-up visit.

    Raises ``Invalid`` unless ``day`` is after the day of this visit.
    """
    if not now.day < day < NEVER:
        raise Invalid.of("next", "the next visit must be after this one", hint="choose a later day")
    codes = [
        c for each in problems if each.certainty is not Certainty.RULED_OUT for c in each.codes
    ]
    days, months = node.desk.days, now.age.youngest if now.age.is_known else None
    planned = fhir.Next(
        start=local_time(days.begins_ms(day)),
        end=local_time(days.begins_ms(day + 1) - 1_000),
        needs=needs_of(codes),
        reasons=tuple(problems),
        urgent=is_urgent(codes, months, pregnant=pregnant),
    )
    return fhir.appointment(now.about, planned)
