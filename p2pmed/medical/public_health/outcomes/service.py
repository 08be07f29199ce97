"""``node.outcomes``: ask patients after an operation or rehabilitation, and count the answers.

Rule: who is to be asked follows from the operations in the ledger, and not from who was asked.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from enum import StrEnum
from typing import TYPE_CHECKING, Annotated, Final

from p2pmed.errors import Conflict, Invalid, NotFound
from p2pmed.functions.argument_types import Day, Patient
from p2pmed.functions.decision_reads import showing_nothing
from p2pmed.functions.function import Says, act
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import CARE
from p2pmed.functions.typed_lookups import clinic_day_at, day_text, find_by_id_prefix, own_place
from p2pmed.medical.care.surgery import is_cancelled
from p2pmed.medical.public_health.outcomes import formatters, outcome_totals, records
from p2pmed.medical.public_health.outcomes.answers import (
    OutcomeCourse,
    OutcomeCourses,
    OutcomeKept,
    OutcomeTable,
)
from p2pmed.medical.public_health.outcomes.outcome_totals import BEFORE, Course, Said
from p2pmed.medical.public_health.outcomes.records import OUTCOMES
from p2pmed.medical.record.access.record_batch import RecordBatch
from p2pmed.medical.record.erasure_rules import is_erased
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.sentences import say
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.public_health.outcomes.context import OutcomesContext

SHOWN_DAYS: Final = 730
AHEAD_DAYS: Final = 730
"""A later planned end is taken for a mistyped year: its patient would never be asked."""


class YesNo(StrEnum):
    """A patient's answer, yes or no, to a question about the outcome of her treatment."""

    YES = "yes"
    NO = "no"


class Outcomes:
    """Pain, usual work and regret, as patients tell them."""

    def __init__(self, node: OutcomesContext) -> None:
        self._node = node
        self._performed: dict[bytes, int] = {}
        """By closed operation: when it took place."""

    @act(CARE, words=formatters.table, reads_to="list")
    async def show(
        self,
        *,
        since: Annotated[
            Day | None, Says(help="treatments from this day on; else the last two years")
        ] = None,
    ) -> OutcomeTable:
        """Show the outcomes of this facility's patients, each with its response rate."""
        today = self._node.desk.days.this_day()
        first = today - SHOWN_DAYS if since is None else since
        begun = [
            each
            for each in await self._courses()
            if each.day is not None
            if each.day >= first or (since is None and (each.ends or 0) >= first)
        ]
        closed = self._node.views.closed(OUTCOMES, ours=True)
        return OutcomeTable(rows=tuple(outcome_totals.rows(begun, today)), closed=closed)

    @act(CARE, words=formatters.courses, reads_to="list")
    async def due(self) -> OutcomeCourses:
        """List the patients who should be asked now."""
        due = [each for each in await self._courses() if self._due(each)]
        listed = await self._listed(due)
        return OutcomeCourses(courses=tuple(sorted(listed, key=lambda each: each.until)))

    @act(CARE, name="list", example="3f2a", words=formatters.courses, reads=True, reads_to="list")
    async def of(self, patient: Patient) -> OutcomeCourses:
        """List a patient's operations and rehabilitations."""
        return OutcomeCourses(courses=tuple(await self._listed(await self._courses(patient))))

    @act(CARE, example="3f2a 2027-06-30 --of 'after a stroke'", reads_to="decide")
    async def begin(
        self,
        patient: Patient,
        until: Annotated[Day, Says(help="the day on which it should end")],
        *,
        of: Annotated[str, Says(help="what it is for", limit=200)] = "",
        day: Annotated[Day | None, Says(help="the first day; else today")] = None,
    ) -> Receipt:
        """Start a course of rehabilitation, or change its planned last day."""
        desk, first = self._node.desk, await self._node.charts._lived_day(patient, day)
        if until > desk.days.this_day() + AHEAD_DAYS:
            raise showing_nothing(
                Invalid.of(
                    "until",
                    "that is more than two years from now",
                    hint="check the year; a planned end can be moved later",
                )
            )
        courses = await self._courses(patient)
        if day is None and until <= first:  # it has ended early
            first = min(
                (e.day or first for e in courses if e.goes_on_in(until, until, of)), default=first
            )
            courses = [each for each in courses if each.goes_on_in(until, until, of)]
        if until <= first:
            raise showing_nothing(Invalid.of("until", "not later than since"))
        same = [each for each in courses if each.goes_on_in(first, until, of)]
        if any(e.ends == until and (e.day or 0) <= first for e in same):
            raise Conflict("this rehabilitation is in the record already")
        if len(same) > 1:
            raise Invalid(
                say("this patient has {0} operations and rehabilitations to ask about", len(same)),
                hint="say what it is for",
            )
        of = of.strip() or (same[0].purpose if same else "")  # so it is as closed as the first
        plan = records.rehabilitation(patient, desk.entropy.token(16), of, first, until)
        return await self._node.patients.add(plan, patient=patient)

    @act(
        CARE, example="3f2a --pain 3 --work yes --regret no", words=formatters.kept, reads_to="show"
    )
    async def answer(
        self,
        patient: Patient,
        *,
        pain: Annotated[int | None, Says(help="0 is none, 10 the worst")] = None,
        work: Annotated[YesNo | None, Says(help="can do their usual work")] = None,
        regret: Annotated[YesNo | None, Says(help="regrets the treatment")] = None,
        day: Annotated[Day | None, Says(help="when the patient answered; else today")] = None,
        course: Annotated[str, Says(help="its first digits, if the patient has several")] = "",
    ) -> OutcomeKept:
        """Write down how a patient is, before or after an operation or rehabilitation."""
        requested = await self._node.charts._lived_day(patient, day)
        if pain is None and work is None and regret is None:
            raise Invalid("nothing was answered")
        if pain is not None and (type(pain) is not int or not 0 <= pain <= records.PAIN_MAX):
            raise Invalid.of("pain", "a whole number from 0 to 10")
        if not self._node.patients.is_known(patient):
            raise NotFound("no such patient is registered here", code="unknown-patient")
        one = _chosen(await self._courses(patient), course, requested)
        can, regrets = (None if each is None else _is_yes(each) for each in (work, regret))
        raw = records.answered(patient, one.id, requested, pain=pain, work=can, regret=regrets)
        together = RecordBatch(self._node, patient)
        together.add(raw, about=one.record)
        [receipt] = await together.write()
        said = Said(requested, pain, can, regrets, self._node.desk.now_ms())
        return OutcomeKept(receipt=receipt, counts=one.time_of(said))

    def _due(self, course: Course) -> str:
        if course.day is None:
            is_asked = course.answer(BEFORE) or course.died is not None or not course.is_readable
            return "" if is_asked else BEFORE
        today = self._node.desk.days.this_day()
        times = BEFORE, *course.windows()
        return next((e for e in times if course.state(e, today) == "due"), "")

    async def _listed(self, courses: list[Course]) -> list[OutcomeCourse]:
        node = self._node
        async with node.reader.reading(filter(None, (node.find(each.record) for each in courses))):
            people = await node.visits._people([each.patient for each in courses])
        return [
            OutcomeCourse(
                course=each.id,
                patient=each.patient,
                name=who.name,
                phone=who.phone,
                title=each.title if each.ends is None else records.title_of(each.purpose),
                day="" if each.day is None else day_text(each.day),
                due=(due := self._due(each)),
                until=day_text(each.windows()[due][1]) if due in each.windows() else "",
                doubt=formatters.DIED if each.said_dead and each.died is None else "",
            )
            for each in courses
            if (who := people.get(each.patient))
        ]

    async def _courses(self, patient: bytes = b"") -> list[Course]:
        """Of one person; else all that were done here, or concern this facility's patients."""
        node, views, own = self._node, self._node.views, own_place(self._node.desk)
        names = linked_pseudonyms(node.state(), patient) if patient else None
        await views.refresh(OUTCOMES, patients=names)
        sql = """SELECT count(*), max(died), max(ours) FROM outcome_person
            JOIN registration USING (patient)
            WHERE person = (SELECT person FROM registration WHERE patient = ?)"""
        found: dict[tuple[bytes, ...], list[Course]] = defaultdict(list)
        async for each in node.desk.paced((*self._operations(), *self._rehabilitations()), 20):
            if (names and each.patient not in names) or is_erased(node.state(), each.patient):
                continue
            [(known, died, is_ours)] = views.query(OUTCOMES, sql, (each.patient,))
            if names or is_ours or each.place == own:
                one = replace(self._dated(each), is_readable=bool(known), died=died)
                found[linked_pseudonyms(node.state(), each.patient)].append(one)
        return [
            each
            async for person, some in node.desk.paced(found.items(), 50)
            for each in outcome_totals.joined(some, self._said(person))
        ]

    def _said(self, person: tuple[bytes, ...]) -> Iterator[tuple[bytes, Said]]:
        """A person's answers, each with the course that it was given for."""
        sql = """SELECT course, day, pain, work, regret, written_ms FROM outcome_answer
            WHERE patient = ? AND day IS NOT NULL"""
        for each in person:
            for course, *values in self._node.views.query(OUTCOMES, sql, (each,)):
                yield course, Said(*values)

    def _dated(self, course: Course) -> Course:
        """A closed operation with the day on which it took place."""
        if course.at_ms is None:
            return course
        if course.id not in self._performed:
            self._performed[course.id] = self._node.surgery.performed_ms(course.id, course.at_ms)
        at_ms = self._performed[course.id]
        return replace(course, at_ms=at_ms, day=clinic_day_at(self._node.desk.days, at_ms))

    def _operations(self) -> Iterator[Course]:
        node, title = self._node, say("Operation")
        for plan in filter(None, map(node.find, node.surgery.waiting())):
            place, who = node.desk.describe(plan.author).place or "", plan.envelope.subject
            yield Course(
                id=plan.id, record=plan.id, patient=who, title=title, place=place, day=None
            )
        for each in node.surgery.closed():
            if not is_cancelled(each.outcome):
                yield Course(
                    id=each.surgery,
                    record=each.surgery,
                    patient=each.patient,
                    title=title,
                    place=node.desk.describe(each.author).place or "",
                    day=None,
                    said_dead=each.has_died,
                    at_ms=each.occurred_ms,
                )

    def _rehabilitations(self) -> Iterator[Course]:
        sql = """SELECT course, record, patient, title, author, first, last FROM outcome_course
            WHERE first AND last GROUP BY course ORDER BY at_ms"""
        for name, record, who, title, author, first, last in self._node.views.query(OUTCOMES, sql):
            place = self._node.desk.describe(author).place or ""
            yield Course(
                id=name, record=record, patient=who, title=title, place=place, day=first, ends=last
            )


def _is_yes(said: str) -> bool:
    if said not in tuple(YesNo):
        raise Invalid("choose one of the answers")
    return said == YesNo.YES


def _chosen(courses: list[Course], digits: str, day: int) -> Course:
    """The named one; else the only one, or the only one not over.

    Raises ``Invalid`` or ``NotFound``.
    """
    hint = "see `p2pmed outcomes list`"
    if digits:
        name = find_by_id_prefix((each.id for each in courses), digits, "entry", hint, "course")
        return next(each for each in courses if each.id == name)
    going = [e for e in courses if day <= max((b for _, b in e.windows().values()), default=day)]
    going = going or courses  # a late answer is kept, and not counted
    if len(going) != 1:
        raise Invalid(
            say("this patient has {0} operations and rehabilitations to ask about", len(going)),
            hint=hint,
        )
    return going[0]
