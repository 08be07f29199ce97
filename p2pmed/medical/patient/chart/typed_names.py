"""Finds the chart's item that somebody means by its name, or by a part of it. Pure."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence

from p2pmed.errors import Invalid, NotFound
from p2pmed.medical.patient.chart.medicines import may_still_be_taken, medicine_of
from p2pmed.medical.patient.chart.sources import ChartItem, ChartItems, EndReason


def items_named(
    items: Sequence[ChartItem], text: str, same: Callable[[ChartItem], str]
) -> list[ChartItem]:
    """The items with the name ``text``; else those that have them, if all are the ``same``."""
    wanted = _spaced(text)
    part = f" {wanted} " if wanted[-1:].isdecimal() else f" {wanted}"  # 50 is no part of 500
    found = [each for each in items if _spaced(each.name) == wanted] or [
        each for each in items if wanted and part in f" {_spaced(each.name)} "
    ]
    if not found:
        raise NotFound("the current chart has no entry with that name", hint="`p2pmed chart show`")
    if len(set(map(same, found))) > 1:
        raise Invalid(
            "several entries in the chart match these words",
            hint="type the full name",
            code="ambiguous",
        )
    return found


def medicines_named(medicines: ChartItems, text: str) -> list[ChartItem]:
    """The one medicine that the patient takes, or may take despite an allergy or a guessed end.

    Raises ``NotFound`` if the words name none, and ``Invalid`` if they name several.
    """
    barred = (each for each in medicines.past if each.ended is EndReason.ALLERGY)
    try:
        return items_named([*medicines.items, *barred], text, medicine_of)
    except NotFound:  # only now, so that an old order makes no word ambiguous
        return items_named(may_still_be_taken(medicines), text, medicine_of)


def _spaced(name: str) -> str:
    """``500mg`` is ``500 mg``."""
    return " ".join(re.sub(r"(?<=\d)(?=[^\W\d])", " ", name.casefold()).split())
