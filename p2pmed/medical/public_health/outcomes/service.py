"""``node.outcomes``: ask patients after an operation or rehabilitation, and count the answers.

Rule: who is to be asked follows from the operations in the ledger, and not from who was asked.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterator
from datetime import datetime
from enum import StrEnum
from typing import TYPE_CHECKING, Annotated, Final

from p2pmed.errors import ConfigError
from p2pmed.functions.asked import Day, Patient
from p2pmed.functions.calendars import EPOCH
from p2pmed.functions.desk import Receipt
from p2pmed.functions.finding import day_text, find_one, own_place
from p2pmed.functions.function import Says, act
from p2pmed.medical.public_health.outcomes import counting, records, words
from p2pmed.medical.public_health.outcomes.answers import (
    OutcomeCourse,
    OutcomeCourses,
    OutcomeKept,
    OutcomeTable,
)
from p2pmed.medical.public_health.outcomes.counting import BEFORE, Course, Said
from p2pmed.medical.public_health.outcomes.records import OUTCOMES
from p2pmed.medical.record.access.writing import Together
from p2pmed.medical.record.links import person_of
from p2pmed.medical.record.shredding import is_erased
from p2pmed.sentences import say
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.ports import Records

SHOWN_DAYS: Final = 730
_CANCELLED: Final = ("cancel", "not-done", "postponed")
_DIED: Final = re.compile(r"(?:patient-)?(?:died(?:-.*)?|dead|death|deceased|fatal)")
"""Outcomes of an operation that say the patient's own death; `fetal-death` does not."""


class YesNo(StrEnum):
    """A patient's answer."""

    YES = "yes"
    NO = "no"


class Outcomes:
    """Pain, usual work and regret, as patients tell them."""

    def __init__(self, node: Records) -> None:
        self._node = node

    @act(words=words.table)
    async def show(self, *, since: Day | None = None) -> OutcomeTable:
        """Show the outcomes of this facility's patients, each with its response rate."""
        today = self._node.desk.days.this_day()
        first = today - SHOWN_DAYS if since is None else since
        begun = [e for e in await self._courses() if e.day is not None and e.day >= first]
        unread = self._node.views.closed(OUTCOMES, ours=True)
        return OutcomeTable(rows=tuple(counting.rows(begun, today)), unread=unread)

    @act(words=words.courses)
    async def due(self) -> OutcomeCourses:
        """List the patients who should be asked now."""
        due = [each for each in await self._courses() if self._due(each)]
        listed = await self._listed(due)
        return OutcomeCourses(courses=tuple(sorted(listed, key=lambda each: each.until)))

    @act(name="list", example="3f2a", words=words.courses, reads=True)
    async def of(self, patient: Patient) -> OutcomeCourses:
        """List a patient's operations and rehabilitations."""
        return OutcomeCourses(courses=tuple(await self._listed(await self._courses(patient))))

    @act(example="3f2a 2027-06-30 --of 'after a stroke'")
    async def begin(
        self,
        patient: Patient,
        until: Day,
        *,
        of: Annotated[str, Says(help="what it is for", limit=200)] = "",
        day: Day | None = None,
    ) -> Receipt:
        """Begin a rehabilitation, with the day on which it should end; again, to move that."""
        desk, first = self._node.desk, self._past(day)
        if until <= first:
            raise ConfigError("until: not later than since")
        await self._must_live(patient, first)
        same = [e for e in await self._courses(patient) if e.goes_on_in(first, until, of)]
        if any(e.ends == until and (e.day or 0) <= first for e in same):
            raise ConfigError("this rehabilitation is in the record already")
        if len(same) > 1:
            raise ConfigError(
                say("this patient has {0} operations and rehabilitations to ask about", len(same)),
                hint="say what it is for",
            )
        of = of.strip() or (same[0].purpose if same else "")  # so it is as closed as the first
        plan = records.rehabilitation(patient, desk.entropy.token(16), of, first, until)
        return await self._node.patients.add(plan, patient=patient)

    @act(example="3f2a --pain 3 --work yes --regret no", words=words.kept)
    async def answer(
        self,
        patient: Patient,
        *,
        pain: Annotated[int | None, Says(help="0 is none, 10 the worst")] = None,
        work: Annotated[YesNo | None, Says(help="can do their usual work")] = None,
        regret: Annotated[YesNo | None, Says(help="regrets the treatment")] = None,
        day: Day | None = None,
        course: Annotated[str, Says(help="its first digits, if the patient has several")] = "",
    ) -> OutcomeKept:
        """Write down how a patient is, before or after an operation or rehabilitation."""
        asked = self._past(day)
        if pain is None and work is None and regret is None:
            raise ConfigError("nothing was answered")
        if pain is not None and not 0 <= pain <= records.PAIN_MAX:
            raise ConfigError("pain: a whole number from 0 to 10")
        one = _chosen(await self._courses(patient), course, asked)
        await self._must_live(patient, asked)
        can, regrets = (None if each is None else each == YesNo.YES for each in (work, regret))
        raw = records.answered(patient, one.id, asked, pain=pain, work=can, regret=regrets)
        together = Together(self._node, patient)
        together.add(raw, about=one.record)
        [receipt] = await together.write()
        said = Said(asked, pain, can, regrets, self._node.desk.now_ms())
        return OutcomeKept(receipt=receipt, counts=one.time_of(said))

    async def _must_live(self, patient: bytes, day: int) -> None:
        chart, on = await self._node.charts.show(patient), day_text(day)
        if on < chart.birth_date:
            raise ConfigError("day: that is before the patient's birth")
        is_over = any(e.died is not None and e.died < day for e in await self._courses(patient))
        died = chart.died[:10]
        if (not died[:4].isdecimal() or died < on[: len(died)]) if died else is_over:
            raise ConfigError("the record says that this patient had died by then")

    def _past(self, day: int | None) -> int:
        today = self._node.desk.days.this_day()
        if day is not None and day > today:
            raise ConfigError("day: that is in the future")
        return today if day is None else day

    def _due(self, course: Course) -> str:
        if course.day is None:
            is_asked = course.answer(BEFORE) or course.died is not None or not course.is_readable
            return "" if is_asked else BEFORE
        today = self._node.desk.days.this_day()
        return next((e for e in course.windows() if course.state(e, today) == "due"), "")

    async def _listed(self, courses: list[Course]) -> list[OutcomeCourse]:
        node = self._node
        async with node.reads.searched(filter(None, (node.find(each.record) for each in courses))):
            people = await node.visits.people([each.patient for each in courses])
        return [
            OutcomeCourse(
                course=each.id,
                patient=each.patient,
                name=who.name,
                phone=who.phone,
                title=each.title,
                day="" if each.day is None else day_text(each.day),
                due=(due := self._due(each)),
                until=day_text(each.windows()[due][1]) if due in each.windows() else "",
            )
            for each in courses
            if (who := people.get(each.patient))
        ]

    async def _courses(self, patient: bytes = b"") -> list[Course]:
        """Of one person; else all that were done here, or concern this facility's patients."""
        node, views, own = self._node, self._node.views, own_place(self._node.desk)
        names = person_of(node.state(), patient) if patient else None
        await views.refresh(OUTCOMES, patients=names)
        said: dict[bytes, list[Said]] = defaultdict(list)
        sql = "SELECT course, day, pain, work, regret, written_ms FROM outcome_answer"
        for course, *values in views.query(OUTCOMES, f"{sql} WHERE day IS NOT NULL"):
            said[course].append(Said(*values))
        sql = """SELECT count(*), min(died), max(ours) FROM outcome_person JOIN registration
            USING (patient) WHERE person = (SELECT person FROM registration WHERE patient = ?)"""
        found: dict[bytes, list[Course]] = defaultdict(list)
        for each in (*self._operations(), *self._rehabilitations()):
            if (names and each.patient not in names) or is_erased(node.state(), each.patient):
                continue
            [(known, died, is_ours)] = views.query(OUTCOMES, sql, (each.patient,))
            if names or is_ours or each.place == own:
                one = replace(each, is_readable=bool(known), said=tuple(said[each.id]))
                one = one if died is None else replace(one, died=died)
                found[min(person_of(node.state(), each.patient))].append(one)
        return [each for some in found.values() for each in counting.joined(some)]

    def _operations(self) -> Iterator[Course]:
        node, title = self._node, say("Operation")
        for plan in filter(None, map(node.find, node.surgery.waiting())):
            place, who = node.desk.describe(plan.author).place or "", plan.envelope.subject
            yield Course(
                id=plan.id, record=plan.id, patient=who, title=title, place=place, day=None
            )
        for each in node.surgery.closed():
            if not each.outcome.startswith(_CANCELLED):
                day = (datetime.fromtimestamp(each.occurred_ms / 1_000).date() - EPOCH).days
                yield Course(
                    id=each.surgery,
                    record=each.surgery,
                    patient=each.patient,
                    title=title,
                    place=node.desk.describe(each.author).place or "",
                    day=day,
                    died=day if _DIED.fullmatch(each.outcome) else None,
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


def _chosen(courses: list[Course], digits: str, day: int) -> Course:
    """The one that is named, or the only one that is not over. Raises ``ConfigError``."""
    hint = "see `p2pmed outcomes list`"
    if digits:
        name = find_one((each.id for each in courses), digits, "number", hint)
        return next(each for each in courses if each.id == name)
    going = [e for e in courses if day <= max((b for _, b in e.windows().values()), default=day)]
    if len(going) != 1:
        raise ConfigError(
            say("this patient has {0} operations and rehabilitations to ask about", len(going)),
            hint=hint,
        )
    return going[0]
