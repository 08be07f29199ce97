"""Guess the visit of an entry that names none. Pure.

Up to version 0.6 no next date and no prescription named its visit. Nothing else may group entries
by their time or their position.
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import pairwise
from typing import TYPE_CHECKING, Final

from p2pmed.medical.record.origins import origin_event_in

if TYPE_CHECKING:
    from p2pmed.medical.patient.chart.service import OpenedChart

KINDS_OF_A_PLAN: Final = ("Appointment", "Encounter")
"""As a visit with a next date writes them."""
NEAR_MS: Final = 2 * 3_600_000
"""A prescription that was written so close to the saving of a visit is of that visit."""


def next_dates(opened: OpenedChart) -> dict[bytes, bytes]:
    """By Encounter, the appointment that was saved with it, if that names no visit.

    It is the last one since its author's previous visit, and was made at the time of this one.
    """
    members = opened.said.members
    written = [e for e in opened.items if e.kind in KINDS_OF_A_PLAN and e.id in members]
    written.sort(key=lambda each: each.author)  # stable: each log stays in its order
    found = {}
    for plan, visit in pairwise(written):
        if plan.author == visit.author and (plan.kind, visit.kind) == KINDS_OF_A_PLAN:
            period, said = members[visit.id].get("period", {}), members[plan.id]
            is_at_once = said.get("created") == (period.get("end") or period.get("start"))
            if is_at_once and not origin_event_in(said):
                found[visit.id] = plan.id
    return found


def is_prescribed_at(written_ms: int, saved_ms: Sequence[int], *, is_after_others: bool) -> bool:
    """Whether a prescription is surely of a visit of its day, so that it may be cancelled with it.

    ``saved_ms`` are the times of the visit's versions. If its day has other visits, only a
    prescription after the last of them is sure to be that one's.
    """
    return is_after_others and any(abs(written_ms - each) <= NEAR_MS for each in saved_ms)


def visit_before(written_ms: int, saved_ms: Sequence[int]) -> int:
    """The visit under which a prescription is listed: the last one before it, or else the first.

    ``saved_ms`` are the visits' times in ascending order; the result is an index of it.
    """
    return max(0, sum(each <= written_ms for each in saved_ms) - 1)
