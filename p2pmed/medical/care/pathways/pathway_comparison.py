"""A patient's record beside a pathway: what was done, what is due, and what went another way.

Rule: nothing is guessed. A step is done if a record has one of its codes, or answers its form.
Where somebody did otherwise for a reason, the reason stands beside the step.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from datetime import date
from enum import StrEnum
from typing import Any, Final

from p2pmed.medical.care.pathways.plan import Plan, Step, codings_of
from p2pmed.medical.fhir.common_elements import resource_status
from p2pmed.values import Value, replace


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
    kind: str = ""
    """Its resource type."""
    links: frozenset[str] = frozenset()
    """References to itself, and to the orders and results that it belongs to."""


class Compared(Value, kw_only=True):
    """One step."""

    step: str
    """The step's id in the pathway."""
    title: str
    how: How
    """How the care compares with the step."""
    day: str | None
    """When it was done, or decided against."""
    since: str | None
    """The first day on which it is due."""
    until: str | None
    """The last day for it."""
    days: int
    """Late or early by so many."""
    reason: str
    """The reason that was recorded with it."""
    record: bytes | None
    """The record that fulfils it."""
    only_if: str
    """The condition under which the step applies."""

    @property
    def deviates(self) -> bool:
        """Whether care went another way here."""
        return self.how in DEVIATIONS


def _is_of(step: Step, done: Done) -> bool:
    if step.form and done.form.partition("|")[0] == step.form.partition("|")[0]:
        return True
    return any((each.system, each.code) in done.codes for each in step.codes)


def _records_of(plan: Plan, begun: date, records: Iterable[Done]) -> dict[str, Done]:
    """The record of each step that has one: the first that fits and is not used up."""
    left = sorted((each for each in records if each.day >= begun), key=lambda each: each.day)
    found: dict[str, Done] = {}
    for step in plan.steps:
        start = found[step.after].day if step.after in found else None if step.after else begun
        since = step.wait.from_day(start)[0] if step.wait and start else begun
        used = {each.day for each in found.values() if _is_of(step, each)}
        fitting = [each for each in left if _is_of(step, each)]
        # What was written twice on one day is not also a later step, done too early.
        first = next((each for each in fitting if each.day >= since or each.day not in used), None)
        if first is not None:
            found[step.id] = first
            same = {each.kind: each for each in reversed(fitting) if _is_same(first, each)}
            for each in (first, *same.values()):
                left.remove(each)
    return found


def _is_same(one: Done, other: Done) -> bool:
    """Whether two records tell of one thing, as a result and its report do."""
    is_alike = one.kind != other.kind and (one.reason is None) is (other.reason is None)
    return is_alike and (one.day == other.day or not one.links.isdisjoint(other.links))


def compare(plan: Plan, begun: date, records: Iterable[Done], today: date) -> tuple[Compared, ...]:
    """Every step, in the pathway's order. A thing that was done counts for one step."""
    records_of = _records_of(plan, begun, records)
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
            only_if=step.only_if or ("its time is not understood" if step.time_unknown else ""),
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
    if step.only_if or step.optional or step.time_unknown:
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


# --- which records say that something has happened, or that it was decided against ------------
# Rule: only what is listed here counts. An order, a proposal, an appointment and a result that is
# still awaited are neither.

_RESULT: Final = ("preliminary", "final", "amended", "corrected")
HAPPENED: Final[Mapping[str, tuple[str, ...]]] = {
    "Observation": _RESULT,
    "DiagnosticReport": (*_RESULT, "appended"),
    "Procedure": ("completed",),
    "Immunization": ("completed",),
    "MedicationRequest": ("active", "completed"),
    "MedicationDispense": ("completed",),
    "MedicationAdministration": ("in-progress", "completed"),
    "MedicationStatement": ("active", "completed"),
    "Encounter": ("in-progress", "finished"),
    "QuestionnaireResponse": ("completed", "amended"),
    "Task": ("completed",),
}
"""Statuses, by type. Of a medicine, the prescription is what the clinic does."""
NOT_DONE: Final = frozenset({"not-done", "not-taken", "cancelled", "declined"})
_ORDERS: Final = ("order", "original-order", "reflex-order", "filler-order", "instance-order")
_LINKS: Final = ("basedOn", "result", "partOf", "report", "authorizingPrescription", "request")


def done_of(resource: Mapping[str, Any], record: bytes, day: date) -> Done | None:
    """What a record says was done or not done on ``day``; ``None`` if it says neither."""
    kind, status = str(resource.get("resourceType")), resource_status(resource)
    if kind not in HAPPENED:
        return None
    is_order = resource.get("intent") in _ORDERS and not resource.get("doNotPerform")
    if kind == "MedicationRequest" and not is_order:
        return None
    if status in NOT_DONE:
        reason: str | None = _reason(resource)
    elif status in HAPPENED[kind] and not resource.get("dataAbsentReason"):
        reason = None
    else:
        return None
    links = {str(each.get("reference")) for name in _LINKS for each in _all(resource, name)}
    links |= {f"{kind}/{name}" for name in (resource.get("id"), record.hex()) if name}
    return Done(
        id=record,
        day=day,
        codes=tuple(codings_of(resource)),
        form=str(resource.get("questionnaire", "")),
        reason=reason,
        kind=kind,
        links=frozenset(links - {"None"}),
    )


def _all(resource: Mapping[str, Any], name: str) -> list[Mapping[str, Any]]:
    found = resource.get(name)
    return [e for e in (found if isinstance(found, list) else [found]) if isinstance(e, Mapping)]


def _reason(resource: Mapping[str, Any]) -> str:
    said = _all(resource, "statusReason") or _all(resource, "reasonCode")
    return str(said[0].get("text", "")) if said else ""
