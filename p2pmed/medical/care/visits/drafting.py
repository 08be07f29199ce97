"""Turn a ``ClinicVisit`` into FHIR resources, and assess it for its patient, without saving.

Saving, correcting and checking a form all start from the same draft.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from datetime import MAXYEAR, MINYEAR, date, datetime
from typing import TYPE_CHECKING, Final, TypeAlias

from p2pmed.aio.turns import give_way
from p2pmed.errors import Invalid, InvalidArgument
from p2pmed.functions.calendars import EPOCH
from p2pmed.functions.purposes import reads_to
from p2pmed.medical.care.visits import resources as fhir
from p2pmed.medical.care.visits.asked import (
    NEVER,
)
from p2pmed.medical.care.visits.danger import (
    PREGNANT,
    Danger,
    measured_by,
    signs_in,
    signs_of,
)
from p2pmed.medical.care.visits.follow_up import (
    is_urgent,
    needs_of,
)
from p2pmed.medical.care.visits.form_answers import answers_of
from p2pmed.medical.care.visits.known import coded_problems
from p2pmed.medical.care.visits.numbers import (
    Question,
    Reading,
    doubt_of_period,
)
from p2pmed.medical.care.visits.resources import About
from p2pmed.medical.care.visits.standing import Standing, read_typed
from p2pmed.medical.care.visits.typed_words import (
    diagnoses_of,
)
from p2pmed.medical.care.visits.urgency import danger_of, pregnancy_of, unsaid
from p2pmed.medical.care.visits.value import SHORT_NAMES, ClinicVisit, VisitDiagnosis
from p2pmed.medical.catalogue import Catalogue, Certainty, typed_diagnosis, typed_result
from p2pmed.medical.clinic_time import local_time
from p2pmed.medical.fhir.display.parts import stripped
from p2pmed.medical.patient.chart import Pregnancy
from p2pmed.medical.patient.chart.service import Opened
from p2pmed.sentences import say
from p2pmed.values import Discreet, replace

if TYPE_CHECKING:
    from p2pmed.medical.ports import Records


START_DAYS_MAX: Final = 366
Texts: TypeAlias = tuple[str, ...]
Maker: TypeAlias = Callable[[About, str], bytes]
"""Makes the FHIR resource of one text of a visit."""


class VisitWords(Discreet):
    """A visit's free-text fields, such as complaints and diagnoses, with their clinical codes."""

    reasons: Texts
    diagnoses: Texts = ()
    signs: Texts = ()
    tests: Texts = ()
    closed: Texts = ()
    note: str = ""
    takes: Texts = ()
    period: str = ""
    pregnant: bool = False
    procedures: Texts = ()

    @property
    def texts(self) -> Texts:
        """Those that are closed to others if they tell a secret."""
        pregnant = PREGNANT if self.pregnant or self.period else ""
        return (*self.reasons, *self.diagnoses, *self.tests, *self.procedures, self.note, pregnant)

    def findings(self, about: About) -> list[bytes]:
        """Build the FHIR resources of the visit's complaints, diagnoses, tests and last period.

        Beside a diagnosis, a complaint in free words is the Encounter's, and so needs no code.
        """
        uncoded = (e for e in self.reasons if typed_diagnosis(about.catalogue, e).waits)
        free = [each for each in uncoded if not about.secret_of(each)] if self.diagnoses else []
        makers = (
            (fhir.condition, (*(e for e in self.reasons if e not in free), *self.diagnoses)),
            (fhir.test, (*self.tests, *self.closed)),
            (fhir.last_period, (self.period,)),
        )
        found = [make(about, e.strip()) for make, texts in makers for e in texts if e.strip()]
        if free:
            found.append(fhir.encounter(about, status="finished", start=about.at, reasons=free))
        return found


class VisitDraft(Discreet, kw_only=True):
    """A visit's FHIR resources and assessment, ready to save, except for its medicines."""

    visit: ClinicVisit
    now: Standing
    said: VisitWords
    readings: tuple[Reading, ...]
    danger: Danger
    numbers: tuple[tuple[Texts, bytes], ...]
    """The Observations of the ``readings``, each with the names of its measurements."""
    entries: tuple[bytes, ...]
    """The resources of its texts and answers."""
    findings: tuple[bytes, ...]
    """Its complaints, diagnoses, tests and last period, as the chart reads them."""
    appointment: bytes
    """Empty without a next visit."""
    opened: Opened | None
    """In a correction, the record without the parts that the draft stands for."""

    @property
    def facts(self) -> list[bytes]:
        """The unsaved visit's FHIR resources that the medication safety checks must consider."""
        numbers = (raw for _, raw in self.numbers)
        return [*numbers, *self.entries, *self.findings]

    @property
    def next_day(self) -> int | None:
        """The date of the follow-up visit as days since 1970; ``None`` if none is planned."""
        return (self.visit.next_visit - EPOCH).days if self.visit.next_visit else None

    @property
    def questions(self) -> tuple[Question, ...]:
        """Prompts that ask the user to confirm measurements and dates that look mistyped."""
        period = self.said.period
        doubts = doubt_of_period(period, self.now.about.at) if period else ()
        return (*(each.question for each in self.readings if each.question), *doubts)


def moment_of(node: Records, at: datetime | date | None) -> int | None:
    """Convert a visit's datetime, or the start of its date, to Unix milliseconds."""
    if at is not None and not MINYEAR < at.year < MAXYEAR:
        raise InvalidArgument.of("at", say("a date is needed, such as 2027-03-31"))
    if isinstance(at, datetime):
        return round(at.timestamp() * 1_000)
    return None if at is None else node.desk.days.begins_ms((at - EPOCH).days)


def diagnosis_text(catalogue: Catalogue, diagnosis: VisitDiagnosis) -> str:
    """Format a diagnosis with its code and certainty as one string.

    Raises ``InvalidArgument`` for an unknown code.
    """
    if diagnosis.code and typed_diagnosis(catalogue, diagnosis.text).waits:
        raise InvalidArgument.of("code", say("no such choice"), hint="such as J06.9")
    if diagnosis.code:
        return diagnosis.text
    if diagnosis.certainty is Certainty.DIAGNOSED or not diagnosis.name.strip():
        return diagnosis.name
    return replace(typed_diagnosis(catalogue, diagnosis.name), certainty=diagnosis.certainty).choice


def readings_in(node: Records, now: Standing, visit: ClinicVisit, *, sure: bool) -> list[Reading]:
    """Parse a visit's measurements, and check them against the patient's age and history.

    A weight given as a quantity is in kilograms, and is never read as jin (500 g).
    """
    measured = visit.measurements
    typed = measured.as_typed()
    if not isinstance(measured.weight, str | None):
        typed["weight"] += " kg"
    readings = read_typed(node, typed, now, sure=sure)
    if not (names := {SHORT_NAMES[each] for each in measured.confirmed}):
        return readings
    names |= fhir.PRESSURES if names & fhir.PRESSURES else set()
    confirmed = [e for e in read_typed(node, typed, now, sure=True) if e.name in names]
    return [*(each for each in readings if each.name not in names), *confirmed]


async def draft_of(
    node: Records,
    now: Standing,
    visit: ClinicVisit,
    readings: Sequence[Reading],
    opened: Opened | None = None,
) -> VisitDraft:
    """Assess a visit for danger signs, and build its FHIR resources without saving them.

    Raises ``ConfigError`` for a wrong date.
    """
    for start in filter(None, (each.start for each in visit.orders)):
        if abs((start - EPOCH).days - now.day) > START_DAYS_MAX:
            raise InvalidArgument.of("start", say("that is more than a year from the visit"))
    said = await _words_of(node, now, visit)
    if said.reasons or now.came_for:
        now = replace(
            now, came_for=() if said.reasons else await _as_coded(node, now, now.came_for)
        )
    findings = said.findings(now.about)
    pregnancy = await pregnancy_of(node, now, findings, opened)
    said, danger, expects = _judge(node, now, said, readings, pregnancy)
    entries = list[bytes]()
    for make, texts in (
        (fhir.condition, said.diagnoses),
        (fhir.test, said.tests),
        (fhir.closed_test, said.closed),
        (fhir.procedure, said.procedures),
        (fhir.note, (said.note,)),
        (fhir.taken, said.takes),
        (fhir.last_period, (said.period,)),
        (fhir.sign, unsaid(now, said.signs, danger, pregnant=said.pregnant)),
        (fhir.secret_reason, [*filter(now.about.secret_of, said.reasons)]),
    ):
        for text in filter(None, map(stripped, texts)):
            await give_way()  # coding a long visit must not hold the loop
            entries.append(make(now.about, text))
    if visit.no_known_allergy or visit.pregnancy_status is not None:
        with reads_to("select"):
            chart = await node.charts.build(opened or await node.charts.open(now.about.patient))
        allergies = "none" if visit.no_known_allergy else ""
        answer = {True: "yes", False: "no", None: ""}[visit.pregnancy_status]
        entries += answers_of(now.about, chart, allergies=allergies, pregnancy=answer)
    problems, day = [*said.reasons, *said.diagnoses], visit.next_visit
    return VisitDraft(
        visit=visit,
        now=now,
        said=said,
        readings=tuple(readings),
        danger=danger,
        numbers=tuple(fhir.numbers(now.about, readings)),
        entries=tuple(entries),
        findings=tuple(findings),
        appointment=next_appointment(node, now, (day - EPOCH).days, problems, pregnant=expects)
        if day
        else b"",
        opened=opened,
    )


async def _words_of(node: Records, now: Standing, visit: ClinicVisit) -> VisitWords:
    catalogue = now.about.catalogue
    diagnoses = (diagnosis_text(catalogue, each) for each in visit.diagnoses)
    return VisitWords(
        reasons=await _as_coded(node, now, visit.complaints),
        diagnoses=diagnoses_of(catalogue, visit.complaints, diagnoses),
        signs=visit.danger_signs,
        tests=tuple(each.text for each in visit.tests if not each.restricted),
        closed=tuple(each.text for each in visit.tests if each.restricted),
        note=visit.note,
        takes=visit.takes,
        period=visit.last_period.isoformat() if visit.last_period else "",
        pregnant=visit.pregnant,
        procedures=visit.procedures,
    )


async def _as_coded(node: Records, now: Standing, reasons: Texts) -> Texts:
    """A reason that repeats one of the patient's problems has its code."""
    if not any(typed_diagnosis(now.about.catalogue, each).waits for each in reasons):
        return reasons
    with reads_to("select"):
        known = coded_problems(await node.charts.read(now.about.patient))
    return tuple(known.get(each, each) for each in reasons)


def _judge(
    node: Records,
    now: Standing,
    said: VisitWords,
    readings: Sequence[Reading],
    pregnancy: Pregnancy,
) -> tuple[VisitWords, Danger, bool]:
    """What was said, with the signs that results are; the danger; and whether the limits of a
    pregnant woman hold.
    """
    expects = said.pregnant or pregnancy.alarms or PREGNANT in now.told
    catalogue, signs = now.about.catalogue, tuple(said.signs)
    tests = [typed_result(catalogue, each) for each in said.tests]
    reasons = [typed_diagnosis(catalogue, each) for each in said.reasons]
    readings = [*readings, *measured_by(catalogue, tests)]
    if tests:  # only they need the medicine rules, which are slow to load
        is_grave = node.medicines.tables.is_grave
        signs = (*signs, *signs_of(catalogue, tests, is_grave, now.age, pregnant=expects))
    signs += (*signs_in((each.counts_as() for each in reasons), now.age, pregnant=expects),)
    now = replace(now, came_for=(*now.came_for, *(e.row.name() for e in reasons if e.row)))
    danger = danger_of(now, pregnancy, signs, readings, pregnant=said.pregnant)
    return replace(said, signs=signs), danger, expects


def next_appointment(
    node: Records, now: Standing, day: int, problems: Sequence[str], *, pregnant: bool
) -> bytes:
    """Build the FHIR Appointment for a follow-up visit.

    Raises ``ConfigError`` unless ``day`` is after the day of this visit.
    """
    if not now.day < day < NEVER:
        raise Invalid.of("next", "that is no later day", hint="such as 4w, or 2027-03-31")
    codes = [code for each in problems for code in fhir.codes_of(each, now.about.catalogue)]
    days, months = node.desk.days, now.age.youngest if now.age.is_known else None
    planned = fhir.Next(
        start=local_time(days.begins_ms(day)),
        end=local_time(days.begins_ms(day + 1) - 1_000),
        needs=needs_of(codes),
        reasons=tuple(problems),
        urgent=is_urgent(codes, months, pregnant=pregnant),
    )
    return fhir.appointment(now.about, planned)
