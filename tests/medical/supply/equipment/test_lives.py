"""How a device stands after all that happened to it."""

from __future__ import annotations

from datetime import date
from typing import Any

from p2pmed.medical.supply.equipment.rules import (
    EquipmentLifecycle,
    EquipmentStatus,
    Event,
    Happened,
    due_day,
    lifecycle_of,
)


def day(text: str) -> int:
    return (date.fromisoformat(text) - date(1970, 1, 1)).days


def after(*events: tuple[Event, int, str], **more: Any) -> EquipmentLifecycle:
    return lifecycle_of(
        Happened(event=event, day=at, place=place, **more) for event, at, place in events
    )


def test_a_device_is_out_of_use_from_its_first_fault() -> None:
    """The days go on while somebody repairs it, and end when it was released."""
    steps = [(Event.TAKEN, 1, "mu"), (Event.FAULT, 10, "mu"), (Event.REPAIR, 20, "mu")]
    found = after(*steps)
    assert (found.standing, found.since) == (EquipmentStatus.IN_REPAIR, 10)
    assert after(*steps, (Event.FAULT, 22, "mu")).since == 10
    works = after(*steps, (Event.RELEASED, 25, "mu"))
    assert (works.standing, works.since) == (EquipmentStatus.IN_USE, 25)


def test_a_fault_that_is_noted_after_its_end_changes_nothing() -> None:
    """By a ward that had not heard that the device was retired."""
    ended = [(Event.TAKEN, 1, "mu"), (Event.RETIRED, 10, "mu")]
    for late in (Event.FAULT, Event.REPAIR):
        found = after(*ended, (late, 11, "mu"))
        assert (found.standing, found.since) == (EquipmentStatus.RETIRED, 10)


def test_a_move_is_signed_by_both_places() -> None:
    """Sent and taken; one that takes what nobody sent is named beside the other, until that one
    says that it gave it.
    """
    taken = Happened(event=Event.TAKEN, day=1, place="mu")
    sent = Happened(event=Event.SENT, day=2, place="mu", to="north")
    there = Happened(event=Event.TAKEN, day=3, place="north")
    assert lifecycle_of([taken, sent]).standing is EquipmentStatus.SENT
    moved = lifecycle_of([taken, sent, there])
    assert (moved.place, moved.standing, moved.claimed) == ("north", EquipmentStatus.IN_USE, "")
    claimed = lifecycle_of([taken, there])
    assert (claimed.place, claimed.claimed) == ("north", "mu")
    assert lifecycle_of([taken, there, there]).claimed == "mu"
    assert lifecycle_of([taken, there, sent]).claimed == ""
    assert lifecycle_of([taken, there, taken]).claimed == "north"


def test_a_broken_device_stays_broken_on_its_way() -> None:
    """It goes to the workshop and comes back unrepaired."""
    steps = [
        Happened(event=Event.TAKEN, day=1, place="mu"),
        Happened(event=Event.FAULT, day=2, place="mu", note="does not cool"),
        Happened(event=Event.SENT, day=3, place="mu", to="north"),
        Happened(event=Event.TAKEN, day=4, place="north"),
    ]
    found = lifecycle_of(steps)
    assert (found.standing, found.since, found.note) == (EquipmentStatus.FAULTY, 2, "does not cool")


def test_the_next_check_is_so_many_months_after_the_last() -> None:
    """Counted from the first day where there was none; a day that the month lacks is its last."""
    life = after((Event.TAKEN, day("2026-08-31"), "mu"))
    assert due_day(life, 6) == day("2027-02-28")
    assert due_day(life, 12) == day("2027-08-31")
    assert due_day(life, 0) is None
    checked = after(
        (Event.TAKEN, day("2026-08-31"), "mu"), (Event.CHECKED, day("2026-12-01"), "mu")
    )
    assert due_day(checked, 6) == day("2027-06-01")
