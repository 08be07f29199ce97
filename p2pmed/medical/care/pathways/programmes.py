"""Who belongs to a programme, whose form is due, and the counts of a year.

Rule: pure. Periods are those of the calendar: a quarter, a year. A form counts for the period in
which it was filled in. It may say more in three answers, which it usually calculates:

- ``counts``: false if it stands for no period, as a telephone call does not;
- ``at-goal``: whether the illness is under control;
- ``again``: within how many days the patient is to be followed up, whatever the period.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from datetime import date, timedelta
from typing import Any, Final

from p2pmed.medical.care.pathways.answers import Due, ProgrammeCounts
from p2pmed.medical.care.pathways.plan import Programme
from p2pmed.medical.catalogue import Certainty, ConceptCatalogue, diagnosis_in
from p2pmed.medical.fhir.common_elements import resource_status
from p2pmed.medical.fhir.display.codes import concept_text
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.display.record_status import belongs_in_summary, is_about_other_person
from p2pmed.medical.fhir.json import decimal_of
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.patient.chart import (
    SourceRecord,
    age_of,
    fhir_date_range,
    problems_of,
    resource_moment_ms,
)
from p2pmed.values import Redacted, replace

AGAIN_MAX: Final = 366
DOUBTED: Final = (Certainty.SUSPECTED, Certainty.RULED_OUT)


class Contact(Redacted, kw_only=True):
    """A form that was filled in."""

    form: str
    day: date
    at: int = 0
    """The moment, which orders those of one day."""
    counts: bool = True
    at_goal: bool | None = None
    again: int = 0
    here: bool = True
    """Whether this facility filled it in."""


class Resident(Redacted, kw_only=True):
    """What the programmes need to know of a person, on one day."""

    birth_date: str
    died: str = ""
    codes: tuple[str, ...] = ()
    """Of the illnesses that go on."""
    contacts: tuple[Contact, ...] = ()
    registered_here: bool = True
    moved: tuple[tuple[date, int], ...] = ()
    """Day and moment at which this facility noted that the person lives elsewhere."""


def contact_in(members: Mapping[str, Any], *, here: bool) -> Contact | None:
    """What a QuestionnaireResponse says; ``None`` for any other resource, or an unfinished one."""
    if members.get("resourceType") != "QuestionnaireResponse":
        return None
    days = fhir_date_range(text_or_empty(members.get("authored"))[:10])
    if not days or resource_status(members) not in ("completed", "amended"):
        return None
    said = {
        text_or_empty(item.get("linkId")): answer
        for item in json_objects(members.get("item"))
        for answer in json_objects(item.get("answer"))
    }
    at_goal = said.get("at-goal", {}).get("valueBoolean")
    again = decimal_of(said.get("again", {}).get("valueInteger")) or 0
    return Contact(
        form=text_or_empty(members.get("questionnaire")).partition("|")[0],
        day=days[0],
        at=resource_moment_ms({"authoredOn": members["authored"]}),
        counts=said.get("counts", {}).get("valueBoolean") is not False,
        at_goal=at_goal if isinstance(at_goal, bool) else None,
        again=int(again) if 0 < again <= AGAIN_MAX else 0,
        here=here,
    )


def move_in(members: Mapping[str, Any]) -> tuple[date, int] | None:
    """When a call, or a vaccine that was not given, says that the person lives elsewhere."""
    match members.get("resourceType"), resource_status(members):
        case "Task", "completed":
            said = [each.get("valueCode") for each in json_objects(members.get("output"))]
        case "Immunization", "not-done":
            said = [concept_text(members.get("statusReason"))]
        case _:
            return None
    days = fhir_date_range(occurred_day(members))
    return (days[0], resource_moment_ms(members)) if days and "moved" in said else None


def lives_here(who: Resident, every: Iterable[Programme], day: date) -> bool:
    """By the later of a programme's form that was filled in here and a note of a move; without
    either, by where the person was registered. A visit says nothing: visitors have them too.
    """
    forms = {each.form for each in every}
    said = [(e.day, e.at, False) for e in who.contacts if e.here and e.form in forms]
    said += [(*each, True) for each in who.moved]
    last = max((each for each in said if each[0] <= day), default=None)
    return not last[2] if last else who.registered_here


def illness_codes(
    records: Iterable[SourceRecord], day: date, catalogue: ConceptCatalogue
) -> tuple[str, ...]:
    """The codes of what is diagnosed by ``day`` and has not ended, as the chart reads it."""
    own = [e for e in records if belongs_in_summary(e[1]) and not is_about_other_person(e[1])]
    problems = problems_of(own, day, closed=False, catalogue=catalogue).items
    meant = (diagnosis_in(catalogue, each.resource) for each in problems if each.day <= str(day))
    return tuple(
        code.replace(".", "")
        for each in meant
        if each.certainty not in DOUBTED
        for code in each.codes
    )


def belongs(programme: Programme, who: Resident, day: date) -> bool | None:
    """Whether somebody is on a programme; ``None`` if only the unknown age could tell.

    Who may be old enough counts as such, and so does whoever has the illness at an unknown age.
    """
    died, born = fhir_date_range(who.died), fhir_date_range(who.birth_date)
    if (who.died and (not died or died[0] <= day)) or (born and born[0] > day):
        return False
    if programme.codes and not any(each.startswith(programme.codes) for each in who.codes):
        return False
    age = age_of(who.birth_date, day)
    if programme.youngest and not age.is_known and not programme.codes:
        return None
    return age.may_be(programme.youngest)


def period_of(programme: Programme, day: date) -> int:
    """The number of the period that has ``day``; a programme without periods has only one."""
    return (day.year * 12 + day.month - 1) // programme.months if programme.months else 0


def last_day(programme: Programme, period: int) -> date:
    """Of a period."""
    year, month = divmod((period + 1) * programme.months, 12)
    return date(year, month + 1, 1) - timedelta(days=1)


def _contacts(programme: Programme, who: Resident, day: date) -> list[Contact]:
    own = (each for each in who.contacts if each.form == programme.form and each.day <= day)
    return sorted(own, key=lambda each: (each.day, each.at))


def due_of(programme: Programme, who: Resident, day: date) -> Due | None:
    """The form that somebody on the programme still needs on ``day``.

    Only who has had one can be overdue: since the day that it named, or since the end of the first
    period without one.
    """
    contacts, now = _contacts(programme, who, day), period_of(programme, day)
    counted = [period_of(programme, each.day) for each in contacts if each.counts]
    last, ends = contacts[-1] if contacts else None, []
    is_open = now not in counted
    if is_open and programme.months:
        ends.append(last_day(programme, counted[-1] + 1 if counted else now))
    if last and last.again:
        ends.append(last.day + timedelta(days=last.again))
    if not is_open and not ends:
        return None
    return Due(
        title=programme.title,
        form=programme.form,
        until=str(min(ends)) if ends else "",
        overdue=bool(ends) and min(ends) < day,
        again=bool(last and last.again),
        last=str(last.day) if last else "",
    )


def _left_on(programme: Programme, who: Resident, day: date) -> date | None:
    """When somebody died or moved away who was on the programme, and has a form of this year."""
    own = [each.day for each in _contacts(programme, who, day) if each.day.year == day.year]
    if not own:
        return None
    ends = [on for on, _ in who.moved if on >= own[-1]] + [*(fhir_date_range(who.died) or ())[:1]]
    left = max(own[-1], min([day, *ends]))
    return left if belongs(programme, replace(who, died=""), left) else None


def counts_of(
    programme: Programme, people: Sequence[Resident], day: date, others: Iterable[Resident] = ()
) -> ProgrammeCounts:
    """The figures of the year up to ``day``; the ``others`` live elsewhere.

    People who died or moved away keep this year's work in the counts, but nothing is due for them.
    """
    members = [each for each in people if belongs(programme, each, day)]
    dead = [each for each in people if each.died and not belongs(programme, each, day)]
    away = [replace(e, contacts=tuple(c for c in e.contacts if c.here)) for e in others]
    gone = [(each, left) for each in dead + away if (left := _left_on(programme, each, day))]
    now, due = period_of(programme, day), [due_of(programme, each, day) for each in members]
    served = [(each, day) for each in members] + gone
    every = [(_contacts(programme, who, day), end) for who, end in served]
    years = [[e for e in s if e.day.year == day.year or not programme.months] for s, _ in every]
    judged = [[each.at_goal for each in some if each.at_goal is not None] for some in years]
    done = [any(e.counts and period_of(programme, e.day) == now for e in some) for some in years]
    kept = sum(done[len(members) :])
    left_out = (each for each in away if not _left_on(programme, each, day))
    return ProgrammeCounts(
        people=len(members) + kept,
        left=len(gone) - kept,
        age_unknown=sum(belongs(programme, each, day) is None for each in people),
        elsewhere=sum(bool(belongs(programme, each, day)) for each in left_out),
        done=sum(done),
        due=sum(each is not None for each in due),
        overdue=sum(each is not None and each.overdue for each in due),
        forms=sum(map(len, years)),
        managed=sum(map(bool, years)),
        complete=sum(_is_complete(programme, some, end) for some, end in every),
        judged=sum(map(bool, judged)),
        at_goal=sum(some[-1] for some in judged if some),
    )


def _is_complete(programme: Programme, contacts: Sequence[Contact], day: date) -> bool:
    """Whether the year has a form that counts, and no period of it has ended without one since the
    person's first.
    """
    counted = {period_of(programme, each.day) for each in contacts if each.counts}
    first = period_of(programme, day.replace(month=1, day=1))
    if not programme.months or not counted or max(counted) < first:
        return bool(counted) and not programme.months
    running = period_of(programme, day + timedelta(days=1))
    return counted.issuperset(range(max(first, period_of(programme, contacts[0].day)), running))
