"""The order in which one laptop wrote a patient's records; it decides between equal times. Pure.

Rule: only the order of separate acts counts. The parts of one visit share a position, and a
correction keeps that of what it corrects. An imported file's order says nothing, and neither does
the order of two laptops. A chart is made within ``changed(positions=...)``.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any, NamedTuple

from p2pmed.medical.record.origins import VISIT_ID_PATTERN, origin_event_in
from p2pmed.request import current_request

if TYPE_CHECKING:
    from p2pmed.medical.patient.timelines import TimelineItem


class Position(NamedTuple):
    """Where a record stands in the timeline, and which device put it there."""

    number: int
    author: bytes


def positions_of(
    items: Sequence[TimelineItem], members: Mapping[bytes, Mapping[str, Any]]
) -> dict[bytes, Position]:
    """The position of each open record whose order is known; ``items`` are in causal order."""
    has_imports = any("/" in each.kind for each in items)
    visits, found = dict[str, Position](), dict[bytes, Position]()
    for number, item in enumerate(items):
        if item.id not in members:
            continue
        own, visit = Position(number, item.author), origin_event_in(members[item.id])
        if VISIT_ID_PATTERN.fullmatch(visit):
            found[item.id] = visits.setdefault(visit, own)
        elif not has_imports:
            found[item.id] = found.get(item.replaces, own)
    return found


def number_of(record: bytes) -> int:
    """A key that sorts records as they were written; those without a position come first."""
    position = (current_request().positions or {}).get(record)
    return position.number if position else -1


def is_written_before(one: bytes, other: bytes) -> bool | None:
    """Whether a laptop wrote the record ``one`` before ``other``; ``None`` if no log tells."""
    first, second = ((current_request().positions or {}).get(each) for each in (one, other))
    if first is None or second is None or first == second or first.author != second.author:
        return None
    return bool(first.number < second.number)
