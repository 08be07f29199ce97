"""Which doses count, and when the next one may, should and must be given.

Rule: pure, and without advice. A dose is judged by the dates that people stated, whatever order
they arrived in. Being late never blocks a dose, and a series that was interrupted goes on where it
stopped. Dates follow the CDC's logic specification: months first, then days; a day that a month
does not have is the first of the next one. Implements ``spec/vaccines.md``, clauses 1 to 3.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from datetime import date, timedelta
from enum import StrEnum
from itertools import pairwise
from typing import Final

from p2pmed.medical.care.vaccines.schedule import Course, DoseRule, Span, Vaccine
from p2pmed.medical.countries import vaccine_relations
from p2pmed.values import Redacted, Value, replace

LIVE_DAYS: Final = 28
"""Between two injected live vaccines."""
AFTER_DAYS: Final = 28
"""Between a series and one that follows it."""
LATE_DAYS: Final = 28
"""After it was due, where the schedule does not say when a dose is late."""


class Verdict(StrEnum):
    """What a past dose is worth."""

    VALID = "valid"
    TOO_YOUNG = "too-young"
    TOO_SOON = "too-soon"
    LIVE = "too-near-live"
    """Less than 28 days after another live vaccine."""
    ZERO = "dose-0"
    EXTRA = "extra"
    AHEAD = "dated-ahead"
    """Of a day that has not come: nobody knows when it was given."""


class Shot(Redacted, kw_only=True):
    """A dose that was given."""

    day: date
    products: frozenset[str]
    """Its codes and names, in small letters."""
    record: bytes = b""


class Judged(Redacted, kw_only=True):
    """A dose, and what it is worth for one vaccine."""

    shot: Shot
    verdict: Verdict
    dose: int
    """Its number in the series; of one that does not count, the number that it missed."""


class Next(Value, kw_only=True):
    """The next dose of a vaccine."""

    dose: int
    earliest: date
    due: date
    late: date
    until: date | None
    """From this day on it is no longer given."""

    def is_possible(self, day: date) -> bool:
        """Whether it may be given on ``day``."""
        return self.earliest <= day and not self.is_over(day)

    def is_over(self, day: date) -> bool:
        """Whether it can no longer be given on ``day`` or later."""
        return self.until is not None and max(day, self.earliest) >= self.until


class VaccineProgress(Redacted, kw_only=True):
    """How far somebody has come with one vaccine."""

    vaccine: Vaccine
    judged: tuple[Judged, ...]
    next: Next | None
    """``None``: the series is complete."""

    @property
    def valid(self) -> int:
        """How many doses count."""
        return sum(each.verdict is Verdict.VALID and each.dose > 0 for each in self.judged)


def later(day: date, span: Span) -> date:
    """``day`` and a span."""
    months = day.year * 12 + day.month - 1 + span.months
    year, month = divmod(months, 12)
    try:
        moved = date(year, month + 1, day.day)
    except ValueError:
        moved = date(year + (month == 11), (month + 1) % 12 + 1, 1)
    return moved + timedelta(days=span.days)


def accepts(vaccine: Vaccine, products: frozenset[str]) -> bool:
    """Whether a dose counts for ``vaccine``."""
    return not products.isdisjoint(vaccine.products)


def schedule_progress(
    vaccines: Sequence[Vaccine], birth: date, shots: Iterable[Shot], today: date
) -> tuple[VaccineProgress, ...]:
    """How somebody stands on ``today`` with each vaccine of a schedule."""
    ordered = sorted(shots, key=lambda shot: (shot.day, shot.record))
    live = [each for each in vaccines if each.live]
    alive = [shot for shot in ordered if any(accepts(each, shot.products) for each in live)]
    found = {
        e.code: _vaccine_progress(e, birth, ordered, alive, today) for e in vaccines if e.courses
    }
    for vaccine in vaccines:
        related, code = vaccine_relations(vaccine.source), vaccine.code
        if related is None or code not in found:
            continue
        if (usual := related.instead.get(code, "")) in found:
            if not found[code].judged:
                del found[code]
            elif not found[usual].judged:
                del found[usual]
        elif (first := related.after.get(code, "")) in found:
            more = [each.shot for each in found[first].judged if each.verdict is Verdict.EXTRA]
            if more and code in related.spared:
                own = frozenset(vaccine.products)
                counted = [replace(e, products=own) if e in more else e for e in ordered]
                found[code] = _vaccine_progress(vaccine, birth, counted, alive, today)
                if found[first].valid + len({each.day for each in more}) >= related.spared[code]:
                    judged = (
                        e
                        for e in found[code].judged
                        if e.verdict is Verdict.VALID or e.shot in ordered
                    )
                    found[code] = replace(found[code], judged=tuple(judged), next=None)
            found[code] = _behind(found[code], found[first], today)
    return tuple(found.values())


def _behind(status: VaccineProgress, first: VaccineProgress, today: date) -> VaccineProgress:
    """With its next dose no earlier than four weeks after the last, or the next, of ``first``."""
    days = [each.shot.day for each in first.judged]
    if first.next and not first.next.is_over(today):
        days.append(max(first.next.earliest, today))
    if status.next is None or not days:
        return status
    own, day = status.next, max(days) + timedelta(days=AFTER_DAYS)
    moved = {name: max(getattr(own, name), day) for name in ("earliest", "due", "late")}
    return replace(status, next=replace(own, **moved))


def missed(status: VaccineProgress, birth: date, today: date) -> int:
    """How many doses of a vaccine somebody lacks who had been given each when it was due."""
    shots, count = [each.shot for each in status.judged], 0
    while (ahead := status.next) and ahead.late <= today and not ahead.is_over(today):
        shots.append(Shot(day=ahead.due, products=frozenset(status.vaccine.products)))
        status, count = _vaccine_progress(status.vaccine, birth, shots, (), today), count + 1
    return count


def _vaccine_progress(
    vaccine: Vaccine, birth: date, shots: Sequence[Shot], alive: Sequence[Shot], today: date
) -> VaccineProgress:
    own = [shot for shot in shots if accepts(vaccine, shot.products)]
    others = [shot.day for shot in alive if vaccine.live and not accepts(vaccine, shot.products)]
    course = _course(vaccine, birth, own, today)
    judged: list[Judged] = []
    at = valid = 0
    for previous, shot in pairwise([None, *own]):
        assert shot is not None
        at = _without_skipped(course, at, birth, shot.day, previous)
        verdict = Verdict.EXTRA
        if at < len(course.doses) and (previous is None or previous.day < shot.day):
            rule, counted = course.doses[at], not judged or judged[-1].verdict is Verdict.VALID
            verdict = _verdict(vaccine, rule, birth, shot.day, previous, others, counted=counted)
        at_birth = at == 0 and _is_birth_dose(course.doses[0])
        judged.append(Judged(shot=shot, verdict=verdict, dose=0 if at_birth else valid + 1))
        if verdict is Verdict.VALID:
            at, valid = at + 1, valid + (not at_birth)
    at = _without_skipped(course, at, birth, today)
    while at < len(course.doses) and course.doses[at].optional:
        at += 1
    following = None
    if at < len(course.doses):
        last = own[-1].day if own else None
        following = _next(course.doses[at], valid + 1, birth, last, others, today)
    return VaccineProgress(vaccine=vaccine, judged=tuple(judged), next=following)


def _is_birth_dose(rule: DoseRule) -> bool:
    """Whether a first dose is an optional one in the first days, which is number 0."""
    return rule.optional and not rule.min_age and bool(rule.skip_age)


def _course(vaccine: Vaccine, birth: date, own: Sequence[Shot], today: date) -> Course:
    """The doses that hold for somebody who began when ``own`` did, or begins today."""
    began = own[0].day if own else today
    fitting = [
        course
        for course in vaccine.courses
        if later(birth, course.from_age) <= began
        and all(not course.products or shot.products & {*course.products} for shot in own)
    ]
    return max(fitting or vaccine.courses[:1], key=lambda course: later(birth, course.from_age))


def _without_skipped(
    course: Course, at: int, birth: date, day: date, previous: Shot | None = None
) -> int:
    """The place in ``course`` of the dose that is given on ``day``.

    A few days too young, only a dose that is not too soon after ``previous`` takes another's place.
    """
    while at < len(course.doses) - 1 and (rule := course.doses[at]).skip_age:
        early, grace = day < later(birth, rule.skip_age), timedelta(days=rule.grace_days)
        following = later(previous.day, course.doses[at + 1].min_interval) if previous else day
        if early and (day + grace < later(birth, rule.skip_age) or day + grace < following):
            break
        at += 1
    return at


def _verdict(
    vaccine: Vaccine,
    rule: DoseRule,
    birth: date,
    day: date,
    previous: Shot | None,
    others: Sequence[date],
    *,
    counted: bool,
) -> Verdict:
    """What a dose on ``day`` is worth; ``counted``: the one before it was valid."""
    grace = timedelta(days=rule.grace_days)
    if day + grace < later(birth, rule.min_age):
        early = vaccine.zero_age and day >= later(birth, vaccine.zero_age)
        return Verdict.ZERO if early else Verdict.TOO_YOUNG
    if previous is not None:
        # Grace is given once: not for a repetition of a dose that was too early itself.
        apart = day + (grace if counted else timedelta())
        if apart < later(previous.day, rule.min_interval):
            return Verdict.TOO_SOON
    if any(0 < (day - other).days < LIVE_DAYS for other in others):
        return Verdict.LIVE
    return Verdict.VALID


def _next(
    rule: DoseRule,
    dose: int,
    birth: date,
    last: date | None,
    others: Sequence[date],
    today: date,
) -> Next:
    earliest, due = later(birth, rule.min_age), later(birth, rule.due_age)
    if last is not None:
        earliest = max(earliest, later(last, rule.min_interval))
        due = max(due, later(last, rule.due_interval))
    for other in others:  # by their days
        if other != today or earliest > today:
            earliest = max(earliest, other + timedelta(days=LIVE_DAYS))
    due = max(earliest, due)
    late = later(birth, rule.late_age) if rule.late_age else due + timedelta(days=LATE_DAYS)
    until = later(birth, rule.max_age) if rule.max_age else None
    return Next(dose=dose, earliest=earliest, due=due, late=max(due, late), until=until)
