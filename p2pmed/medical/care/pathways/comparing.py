"""A patient's record beside a pathway: what was done, what is due, and what went another way.

Rule: nothing is guessed. A step is done if a record has one of its codes, or answers its form.
Where somebody did otherwise for a reason, the reason stands beside the step.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from datetime import date
from enum import StrEnum

from p2pmed.medical.care.pathways.plan import Plan, Step
from p2pmed.values import Value, replace

__all__ = ["Compared", "Done", "How", "compare"]


class How(StrEnum):
    """How a step stands."""

    DONE = "done"
    EARLY = "done too early"
    LATE = "done late"
    NOT_DONE = "not done"
    MISSED = "missing"
    DUE = "due"
    COMING = "coming"
    INSTEAD = "another was done instead"
    MAYBE = "only in some cases"
    UNKNOWN = "not recognized"
    """It has no code: somebody has to look."""


DEVIATIONS = frozenset({How.EARLY, How.LATE, How.NOT_DONE, How.MISSED})


class Done(Value, kw_only=True):
    """A record that may be of a step."""

    id: bytes
    day: date
    codes: tuple[tuple[str, str], ...]
    """System and code."""
    form: str = ""
    """The form that it answers."""
    reason: str | None = None
    """Why it was not done; ``None`` if it was."""


class Compared(Value, kw_only=True):
    """One step."""

    step: str
    title: str
    how: How
    day: str | None
    """When it was done, or decided against."""
    since: str | None
    """The first day on which it is due."""
    until: str | None
    days: int
    """Late or early by so many."""
    reason: str
    record: bytes | None
    only_if: str

    @property
    def deviates(self) -> bool:
        """Whether care went another way here."""
        return self.how in DEVIATIONS


def _is_of(step: Step, done: Done) -> bool:
    if step.form and done.form.partition("|")[0] == step.form.partition("|")[0]:
        return True
    return any((each.system, each.code) in done.codes for each in step.codes)


def compare(plan: Plan, begun: date, records: Iterable[Done], today: date) -> tuple[Compared, ...]:
    """Every step, in the pathway's order. A record counts for one step: the first that it fits."""
    left = sorted((each for each in records if each.day >= begun), key=lambda each: each.day)
    records_of: dict[str, Done] = {}
    for step in plan.steps:
        fits = next((each for each in left if _is_of(step, each)), None)
        if fits is not None:
            left.remove(fits)
            records_of[step.id] = fits
    days = {name: record.day for name, record in records_of.items()}
    found: dict[str, Compared] = {}
    for step in plan.steps:
        start = begun if not step.after else days.get(step.after)
        since, until = step.wait.from_day(start) if step.wait and start else (None, None)
        done = records_of.get(step.id)
        how, by = _how(step, done, since, until, today, waits=bool(step.after) and start is None)
        found[step.id] = Compared(
            step=step.id,
            title=step.title,
            how=how,
            day=done.day.isoformat() if done else None,
            since=since.isoformat() if since else None,
            until=until.isoformat() if until else None,
            days=by,
            reason=(done.reason or "") if done else "",
            record=done.id if done else None,
            only_if=step.only_if,
        )
    return tuple(_instead(plan.steps, found))


def _how(
    step: Step,
    done: Done | None,
    since: date | None,
    until: date | None,
    today: date,
    *,
    waits: bool,
) -> tuple[How, int]:
    if done is not None:
        if done.reason is not None:
            return How.NOT_DONE, 0
        if since and done.day < since:
            return How.EARLY, (since - done.day).days
        if until and done.day > until:
            return How.LATE, (done.day - until).days
        return How.DONE, 0
    if not step.codes and not step.form:
        return How.UNKNOWN, 0
    if step.only_if or step.optional:
        return How.MAYBE, 0
    if until and today > until:
        return How.MISSED, (today - until).days
    if waits or (since and today < since):
        return How.COMING, 0
    return How.DUE, 0


def _instead(steps: Sequence[Step], found: Mapping[str, Compared]) -> Iterable[Compared]:
    """Of a choice in which one was done, the others need not be."""
    done = (step for step in steps if found[step.id].day and found[step.id].how is not How.NOT_DONE)
    chosen = {step.choice for step in done if step.choice}
    for step in steps:
        compared = found[step.id]
        is_left = step.choice in chosen and not compared.day
        yield replace(compared, how=How.INSTEAD, days=0) if is_left else compared
