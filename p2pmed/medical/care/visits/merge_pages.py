"""Merge a visit's correction with what a colleague has saved since its form was shown."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any, TypeAlias

from p2pmed.app.web.pages.edits import merged
from p2pmed.medical.care.visits.usual_values import usual_clinic_values
from p2pmed.medical.care.visits.value import (
    ClinicVisit,
    Measurements,
    MedicationOrder,
    by_form_name,
)
from p2pmed.medical.supply.medicines import MedicineLookup, read_medicine_order
from p2pmed.values import asdict, replace

Clashes: TypeAlias = list[tuple[str, str]]
"""The label and the colleague's value of each field that both have changed."""


def merged_visit(
    shown: ClinicVisit, typed: ClinicVisit, now: ClinicVisit, row_of: MedicineLookup
) -> tuple[ClinicVisit, Clashes]:
    """The visit ``now`` with the user's changes, which win where both changed the same."""
    fields, both = merged(*(asdict(replace(each, shown=None)) for each in (shown, typed, now)))
    clashes: Clashes = []
    for name in both:
        versions = [getattr(each, name) for each in (shown, typed, now)]
        if name == "measurements":
            fields[name], found = _merged_numbers(*versions)
        elif isinstance(versions[0], tuple):
            fields[name], found = _merged_list(versions, row_of)
        else:
            found = [("", str(versions[-1] or ""))]
        clashes += found
    return replace(ClinicVisit(**fields), shown=shown.shown), clashes


def _merged_numbers(*versions: Measurements) -> tuple[Measurements, Clashes]:
    """Compared as the form shows them, since a typed number is still text."""
    names = [each.name for each in usual_clinic_values().measurements]
    shown, typed, now = (dict.fromkeys(names, "") | each.as_typed() for each in versions)
    both = merged(*({name: each[name] for name in names} for each in (shown, typed, now)))[1]
    clashes = [(usual_clinic_values().measurement(name).label, now[name]) for name in both]
    own, theirs = map(by_form_name, versions[1:])
    values = {name: (theirs if typed[name] == shown[name] else own).get(name) for name in names}
    meal = versions[2 if typed.get("meal") == shown.get("meal") else 1].meal
    return replace(
        Measurements.typed(values | {"meal": meal}), confirmed=versions[1].confirmed
    ), clashes


def _merged_list(
    versions: Sequence[Sequence[Any]], row_of: MedicineLookup
) -> tuple[tuple[Any, ...], Clashes]:
    """Each medicine, test or diagnosis is a field of its own, under its name."""
    names = dict.fromkeys(_name(each) for some in versions for each in some)
    shown, typed, now = (
        {name: [each for each in some if _name(each) == name] for name in names}
        for some in versions
    )
    found, both = merged(shown, typed, now)
    for name in _rivals(shown, typed, now):
        found[name] = []
        both.append(name)
    entries = tuple(each for some in found.values() for each in some)
    return entries, [(name, _text_of(now[name], row_of)) for name in both]


def _rivals(*versions: dict[str, list[Any]]) -> list[str]:
    """What the colleague put in place of an entry that the user has replaced by something else."""
    shown, typed, now = ({name for name, some in each.items() if some} for each in versions)
    return sorted(now - shown - typed) if shown - typed - now and typed - shown - now else []


def _name(entry: Any) -> str:
    if isinstance(entry, MedicationOrder):
        return entry.medicine
    return entry if isinstance(entry, str) else str(entry.name).partition(":")[0]


def _text_of(entries: Iterable[Any], row_of: MedicineLookup) -> str:
    return "; ".join(
        read_medicine_order(each, row_of).order.directions() or each.medicine
        if isinstance(each, MedicationOrder)
        else getattr(each, "text", each)
        for each in entries
    )
