"""The lists of a clinic's day, worked out from what records say of each patient.

Rule: pure, and a list is never kept: tidying one changes no record. The day is the calendar day of
the clinic. The dead are on no list of visits or calls. New results come from ``node.inbox``.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from enum import StrEnum
from itertools import islice
from typing import Final, NamedTuple

from p2pmed.medical.care.inbox import Headline
from p2pmed.medical.care.visits.day_lists.facts import DayFact, DayFactKind, until, when
from p2pmed.medical.care.visits.privacy import (
    IN_THE_RECORD,
    is_private,
    is_usual_reason,
    shown_danger,
)
from p2pmed.medical.care.visits.usual_values import usual_clinic_values
from p2pmed.medical.catalogue.medicines import ProductCode
from p2pmed.medical.fhir.display.parts import join_parts
from p2pmed.medical.patient.chart import (
    CALLED_OFF,
    ENDED,
    Booking,
    Contact,
    Writing,
    came_on,
    moved_on,
    needless_on,
    supply_end,
)
from p2pmed.sentences import say, say_as
from p2pmed.values import Redacted, replace

__all__ = [
    "IN_THE_RECORD",
    "DayList",
    "DayListRow",
    "expected_for",
    "expected_row",
    "last_plan",
    "longest_grace",
    "may_have_died",
    "needed_plans",
    "open_plans",
    "order",
    "overdue_birth",
    "rows_of",
    "supplies_end",
]

LONG_DAYS: Final = 365
"""After a year a missed visit is on no list."""
HIDDEN_DAYS: Final = 7
"""After "will come" without a day."""
TRIES: Final = 3
GRACE_DAYS: Final = 3
PLANNED: Final = "Planned visit"
SERIOUS: Final = {"upper": 180, "lower": 110}
"""The last pressure of somebody who is called before others."""


class DayList(StrEnum):
    """On which list a row stands."""

    WAITING = "waiting"
    OPEN = "open"
    """Came on an earlier day, and nobody wrote how that visit ended."""
    MISSED = "missed"
    RESULT = "result"
    CALL = "call"
    """Somebody read a result, and said that the person must be called."""
    ASKED = "asked"
    """The patient left a question."""
    CONFIRM = "confirm"
    """Somebody said on the telephone that the person has died."""
    APART = "apart"
    """Two devices changed a visit without knowing of each other."""
    CLASH = "clashes"
    """What two devices wrote without knowing of each other does not fit together."""
    TWICE = "twice"
    """Two devices entered the same medicine, or a fee each, without knowing of each other."""


class DayListRow(Redacted, kw_only=True):
    """One line of a list."""

    on: DayList
    record: bytes
    """What says so."""
    day: int
    at: int = 0
    told: int = 0
    text: str = ""
    level: str = ""
    """``first`` or ``next`` if the patient is seen before others."""
    danger: tuple[str, ...] = ()
    late: int = 0
    """Days since the planned one."""
    home: bool = False
    """Nobody reaches the person by telephone: somebody goes there."""
    more: int = 0
    """Further unseen items of the same person."""
    headlines: tuple[Headline, ...] = ()
    agreed: bool = False
    """On the telephone, the person agreed to come today."""
    ran_out: tuple[ProductCode, ...] = ()
    """The medicines whose supply has ended; no list shows them."""
    taken_by: str = ""
    other: bytes | None = None


def rows_of(facts: Sequence[DayFact], today: int) -> Iterator[DayListRow]:
    """Where one patient stands today."""
    facts = until(facts, today)
    yield from _question_rows(facts)
    calls = _of(facts, DayFactKind.CALLED)
    died = _of(facts, DayFactKind.DIED)
    reported = calls[0] if calls and calls[0].code == "died" else None
    if reported is not None and not died:
        yield DayListRow(
            on=DayList.CONFIRM, record=reported.record, day=reported.day, told=reported.told
        )
    if died or reported is not None:
        return
    yield from _waiting(facts, today)
    yield from [*_missed(facts, today)] or _ran_out(facts, today)
    yield from _to_call(facts)


def order(row: DayListRow) -> tuple[int, ...]:
    """How rows of one list follow each other."""
    urgent = {"first": 0, "next": 1}.get(row.level, 2)
    match row.on:
        case DayList.MISSED:
            return (urgent, row.late)
    return (urgent, row.day, row.at or row.told)


def _of(facts: Sequence[DayFact], what: DayFactKind) -> list[DayFact]:
    """Those of one kind, the newest first."""
    found = sorted((each for each in facts if each.what is what), key=lambda each: each.record)
    return sorted(found, key=when, reverse=True)


def _question_rows(facts: Sequence[DayFact]) -> Iterator[DayListRow]:
    seen = {each.code for each in _of(facts, DayFactKind.SEEN)}
    for fact in _of(facts, DayFactKind.ASKED):
        if fact.mine and fact.record.hex() not in seen:
            text = IN_THE_RECORD if is_private(fact.text) else fact.text
            yield DayListRow(
                on=DayList.ASKED,
                record=fact.record,
                day=fact.day,
                told=fact.told,
                text=text,
                level="first" if fact.urgent else "",
            )


def _to_call(facts: Sequence[DayFact]) -> Iterator[DayListRow]:
    requested = [
        each
        for each in _of(facts, DayFactKind.SEEN)
        if each.mine and each.text in ("call", "visit")
    ]
    done = [*_of(facts, DayFactKind.CALLED), *_of(facts, DayFactKind.VISIT)]
    for fact in requested[:1]:
        if not any(each.told > fact.told for each in done):
            yield DayListRow(on=DayList.CALL, record=fact.record, day=fact.day, told=fact.told)


def _waiting(facts: Sequence[DayFact], today: int) -> Iterator[DayListRow]:
    dangers = [each for each in _of(facts, DayFactKind.DANGER) if each.mine]
    level = "first" if any(each.code == "first" for each in dangers) else "next" if dangers else ""
    danger = tuple(dict.fromkeys(shown_danger(each.said) for each in dangers))
    came = [each for each in _of(facts, DayFactKind.ARRIVED) if each.mine]
    now = [each for each in came if each.day >= today]
    for fact in now[:1] or dangers[:1]:
        yield DayListRow(
            on=DayList.WAITING,
            record=fact.record,
            day=fact.day,
            at=fact.at,
            told=fact.told,
            text=_shown(fact) if fact.what is DayFactKind.ARRIVED else "",
            level=level,
            danger=danger,
            taken_by=fact.by,
        )
    for fact in came:
        if fact.day < today:
            text, at = _shown(fact), fact.at
            yield DayListRow(on=DayList.OPEN, record=fact.record, day=fact.day, at=at, text=text)


def _shown(fact: DayFact) -> str:
    """Why somebody comes, as others may read it on the screen."""
    if not fact.private and is_usual_reason(fact.text):
        return fact.text
    return PLANNED if fact.what is DayFactKind.PLANNED else IN_THE_RECORD


def expected_for(facts: Sequence[DayFact], day: int) -> str | None:
    """Why somebody is to come on a day; ``None`` if no appointment is for it."""
    return next((_shown(each) for each in open_plans(facts) if each.day == day), None)


def _booking(plan: DayFact) -> Booking:
    return Booking(
        record=plan.record,
        day=plan.day,
        created=plan.until,
        writing=Writing("", plan.told),
        is_plan=plan.is_plan,
        needs=tuple(plan.code.split()) if plan.is_plan else (),
        is_antenatal=plan.is_antenatal,
        visit=plan.visit,
    )


def needed_plans(facts: Sequence[DayFact]) -> list[DayFact]:
    """The appointments of any place, without those for a pregnancy that has ended."""
    ends = [(each.day, each.told) for each in facts if each.what is DayFactKind.PREGNANCY_ENDED]
    return [
        e for e in facts if e.what is DayFactKind.PLANNED and not needless_on(_booking(e), ends)
    ]


def open_plans(facts: Sequence[DayFact]) -> list[DayFact]:
    """This place's appointments that still stand, by the chart's rule; the earliest first."""
    own = {
        _booking(each): each for each in _of(facts, DayFactKind.PLANNED) if each.mine and each.day
    }
    needed = needed_plans(facts)
    left = (each for it, each in own.items() if each in needed and not moved_on(it, own))
    return sorted(left, key=lambda each: each.day)


def last_plan(facts: Sequence[DayFact]) -> DayFact | None:
    """The visit that this place planned last."""
    return max(open_plans(facts), key=lambda each: _booking(each).made, default=None)


class AwaitedVisit(NamedTuple):
    """The visit for which a patient is expected next."""

    day: int = 0
    """0 if there is none."""
    is_overdue: bool = False


def awaited_visit(facts: Sequence[DayFact], today: int) -> AwaitedVisit:
    """The first appointment that is still open, and overdue from the same day as on *Today*."""
    facts = until(facts, today)
    for plan in open_plans(facts):
        calls = _calls(facts, plan)
        result = calls[0].code if calls else ""
        if result in CALLED_OFF or (plan.day <= today and _has_come(plan, facts, today)):
            continue
        has_promised = result == "comes" and today <= _hidden_until(calls)
        return AwaitedVisit(plan.day, today - plan.day > _grace(plan, facts) and not has_promised)
    return AwaitedVisit()


def _was_seen(plan: DayFact, facts: Sequence[DayFact], today: int) -> bool:
    """Also by a visit without the planned measurement: nobody waits for her after it."""
    return _was_here_since(plan, facts) or _has_come(plan, facts, today)


def _was_here_since(plan: DayFact, facts: Sequence[DayFact]) -> bool:
    return any(each.mine and each.day >= plan.day for each in _of(facts, DayFactKind.VISIT))


def longest_grace() -> int:
    """The most days after a planned one on which anybody is not late yet."""
    return max(
        GRACE_DAYS,
        usual_clinic_values().pregnancy.late,
        *(each.late for each in usual_clinic_values().plans),
    )


def _grace(plan: DayFact, facts: Sequence[DayFact]) -> int:
    """Days after the planned one on which nobody is late yet."""
    needs, expects = plan.code.split(), usual_clinic_values().pregnancy
    period = next((each.until for each in _of(facts, DayFactKind.PERIOD)), 0)
    if period and 0 < plan.day - period <= expects.days:
        is_near = plan.day - period >= 7 * expects.late_from_week
        return expects.late_near_birth if is_near else expects.late
    late = [each.late for each in usual_clinic_values().plans if set(each.needs) & set(needs)]
    return min(late, default=GRACE_DAYS)


def _calls(facts: Sequence[DayFact], plan: DayFact) -> list[DayFact]:
    return [each for each in _of(facts, DayFactKind.CALLED) if each.told > plan.told]


def _hidden_until(calls: Sequence[DayFact]) -> int:
    """The day from which on somebody calls again, by the last call."""
    if not calls:
        return 0
    last = calls[0]
    usually = {"comes": HIDDEN_DAYS, "again": 1, "unanswered": 1}.get(last.code, 0)
    return (last.until if last.code == "comes" else 0) or last.day + usually


def _missed(facts: Sequence[DayFact], today: int) -> Iterator[DayListRow]:
    late = (e for e in open_plans(facts) if _grace(e, facts) < today - e.day <= LONG_DAYS)
    missed = (each for each in late if not _has_come(each, facts, today))
    rows = (_explained(row, each, facts) for each in missed for row in _overdue(each, facts, today))
    return islice(rows, 1)


def _explained(row: DayListRow, plan: DayFact, facts: Sequence[DayFact]) -> DayListRow:
    """Say why somebody is overdue although she has been here."""
    if not _was_here_since(plan, facts):
        return row
    return replace(row, text=join_parts(", ", (row.text, say("came, but was not measured"))))


def expected_row(facts: Sequence[DayFact], today: int) -> DayListRow | None:
    """The row of somebody whose planned day has come, and who is neither seen nor overdue yet."""
    facts = until(facts, today)
    due = (e for e in open_plans(facts) if 0 <= today - e.day <= _grace(e, facts))
    plan = next((each for each in due if not _was_seen(each, facts, today)), None)
    if plan is None or may_have_died(facts):
        return None
    return next(_overdue(plan, facts, today), None)


def may_have_died(facts: Sequence[DayFact]) -> bool:
    """Whether a death is recorded, or was reported at the last call."""
    return bool(_of(facts, DayFactKind.DIED)) or "died" in [
        e.code for e in _of(facts, DayFactKind.CALLED)[:1]
    ]


def _has_come(plan: DayFact, facts: Sequence[DayFact], today: int) -> bool:
    contacts = (
        Contact(each.day, "" if each.mine else "/", each.code)
        for each in facts
        if each.what in (DayFactKind.VISIT, DayFactKind.MEASURED)
    )
    return bool(came_on(_booking(plan), contacts, today))


def supplies_end(facts: Sequence[DayFact]) -> list[DayFact]:
    """The last supply of each lasting treatment from here, dated on the day on which it runs out.

    A visit changes nothing: only a refill or a stop does.
    """
    treatments: dict[str, list[DayFact]] = {}
    for fact in reversed(_of(facts, DayFactKind.SUPPLY)):
        treatments.setdefault(fact.code, []).append(fact)
    ends = []
    for some in treatments.values():
        end, dose = 0, ""
        for each in some:
            is_refill, dose = bool(dose) and each.text == dose, each.text
            end = (
                0
                if each.until == ENDED
                else supply_end(each.day, each.until, end, is_refill=is_refill)
            )
        ends.append(replace(some[-1], day=end, code="", text=""))
    return sorted((each for each in ends if each.mine and each.day), key=when)


def _ran_out(facts: Sequence[DayFact], today: int) -> Iterator[DayListRow]:
    """The list does not say which medicine: others see the screen."""
    due = [each for each in supplies_end(facts) if GRACE_DAYS < today - each.day <= LONG_DAYS]
    products = tuple(each.product for each in due if each.product)
    for row in _overdue(due[0], facts, today) if due else ():
        yield replace(row, text=say("Medicine has run out"), ran_out=products)


def overdue_birth(due: DayFact, facts: Sequence[DayFact], today: int) -> DayListRow | None:
    """Build the worklist row for a woman who is past her ``due`` date.

    The row does not mention the pregnancy, because other people see it.
    """
    if may_have_died(facts):
        return None
    row = next(_overdue(due, facts, today), None)
    return row and replace(row, text=say("Must be seen today: the chart says why"))


def _overdue(plan: DayFact, facts: Sequence[DayFact], today: int) -> Iterator[DayListRow]:
    """The row of somebody who should have come on the day of ``plan``, unless a call settled it."""
    calls = _calls(facts, plan)
    ended = bool(calls) and calls[0].code in CALLED_OFF
    if ended or today < _hidden_until(calls):
        return
    codes = [each.code for each in calls]
    last = {each.code: each for each in reversed(_of(facts, DayFactKind.MEASURED))}
    serious = any(
        (found := last.get(name)) is not None and found.value is not None and found.value >= least
        for name, least in SERIOUS.items()
    )
    yield DayListRow(
        on=DayList.MISSED,
        record=plan.record,
        day=plan.day,
        told=plan.told,
        text=_due(plan, last),
        level="first" if plan.urgent or serious else "",
        late=today - plan.day,
        agreed=[(each.code, each.until) for each in calls[:1]] == [("comes", today)],
        home="wrong" in codes[:1] or codes[:TRIES].count("unanswered") >= TRIES,
    )


def _due(plan: DayFact, last: dict[str, DayFact]) -> str:
    """Why the person should have come, and what was measured last."""
    needs, reported = plan.code.split(), ""
    if plan.private:
        return _shown(plan)
    upper, lower = (last.get(name) for name in ("upper", "lower"))
    together = upper and lower and (upper.day, upper.at) == (lower.day, lower.at)
    if "upper" in needs and upper and lower and together:
        reported = say("last {0}", f"{upper.text.split()[0]}/{lower.text.split()[0]}")
    elif found := next((last[name] for name in needs if name in last), None):
        reported = say("last {0}", found.said)
    return join_parts(", ", (say_as("complaint", _shown(plan)), reported))
