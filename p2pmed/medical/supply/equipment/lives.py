"""The life of a device, worked out from all that happened to it.

Rule: events are put in the order in which they were written, whatever order they come in. So a
fault that a ward noted while it was cut off does not undo a later repair. A place that takes a
device which nobody sent there claims it: both places are asked, and the last one to scan it has it.
"""

from __future__ import annotations

from calendar import monthrange
from collections.abc import Iterable
from datetime import date, timedelta
from enum import StrEnum
from typing import Final

from p2pmed.medical.supply.equipment.bodies import Event
from p2pmed.values import Value, replace

EPOCH: Final = date(1970, 1, 1)


class Standing(StrEnum):
    """Where a device is in its life."""

    IN_USE = "in use"
    SENT = "on its way"
    FAULTY = "faulty"
    IN_REPAIR = "in repair"
    RETIRED = "retired"


class Happened(Value, kw_only=True):
    """One event."""

    event: Event
    day: int
    place: str
    """Whose word it is."""
    ward: str = ""
    to: str = ""
    note: str = ""


class Life(Value, kw_only=True):
    """How a device stands after all events."""

    place: str = ""
    ward: str = ""
    standing: Standing = Standing.IN_USE
    since: int = 0
    """The day on which it began to stand like that."""
    note: str = ""
    checked: int = 0
    """The day of its last check, or of the first event."""
    awaited: str = ""
    """The place that it was sent to."""
    claimed: str = ""
    """The place that had it, and did not send it; empty if all is well."""


_NEXT: Final = {
    Event.FAULT: Standing.FAULTY,
    Event.REPAIR: Standing.IN_REPAIR,
    Event.RELEASED: Standing.IN_USE,
    Event.RETIRED: Standing.RETIRED,
}
OUT_OF_USE: Final = (Standing.FAULTY, Standing.IN_REPAIR, Standing.RETIRED)


def life_of(events: Iterable[Happened]) -> Life:
    """Events in the order in which they were written."""
    life = Life()
    for number, each in enumerate(events):
        if number == 0:
            life = replace(life, checked=each.day, since=each.day)
        life = _after(life, each)
    return life


def _after(life: Life, happened: Happened) -> Life:
    day, event = happened.day, happened.event
    if event is Event.TAKEN:
        came = not life.place or life.awaited == happened.place
        claimed = "" if came else life.claimed if life.place == happened.place else life.place
        back = Standing.IN_USE if life.standing is Standing.SENT else life.standing
        return replace(
            life,
            place=happened.place,
            ward=happened.ward,
            standing=back,
            awaited="",
            claimed=claimed,
        )
    if event is Event.SENT and happened.place != life.place:
        gave = happened.place == life.claimed and happened.to == life.place
        return replace(life, claimed="") if gave else life
    if event is Event.SENT:
        standing = life.standing if life.standing in OUT_OF_USE else Standing.SENT
        return replace(life, awaited=happened.to, standing=standing)
    if event is Event.CHECKED:
        return replace(life, checked=max(life.checked, day))
    after = _NEXT[event]
    if life.standing is Standing.RETIRED and after in (Standing.FAULTY, Standing.IN_REPAIR):
        return life  # noted by somebody who had not heard of it
    # A device is out of use from the first fault on, also while somebody repairs it.
    still = after is life.standing or {after, life.standing} == {
        Standing.FAULTY,
        Standing.IN_REPAIR,
    }
    since = life.since if still else day
    return replace(life, standing=after, since=since, note=happened.note or life.note)


def due_day(life: Life, months: int) -> int | None:
    """The day of the next check; ``None`` if there is none."""
    if not months or life.standing is Standing.RETIRED:
        return None
    last = EPOCH + timedelta(days=life.checked)
    at = last.year * 12 + last.month - 1 + months
    year, month = at // 12, at % 12 + 1
    day = min(last.day, monthrange(year, month)[1])
    return (date(year, month, day) - EPOCH).days
