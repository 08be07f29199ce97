"""Times at a hospital: given to one device, and never booked twice by those who know of it."""

from __future__ import annotations

from typing import Any

import pytest

from p2pmed.medical.care.appointments.rules import (
    NOTES_MAX,
    Note,
    SlotBook,
    SlotNote,
    SlotOffer,
    State,
    _follows,
    find_slot,
    slot_id,
)
from p2pmed.medical.record.sealed_body import SealedContent
from p2pmed.mesh.discrepancies import open_discrepancies

NAME = bytes([7] * 16)
SEALED = SealedContent(
    suite=1, key_id=bytes(16), nonce=bytes(16), commitment=bytes(32), data=b"x", parts=()
)


class Calendar:
    """A hospital, the village that owns its times, and another village."""

    def __init__(self, hamlet: Any) -> None:
        self.h = hamlet
        for name, role in (("county", "hospital"), ("mu", "clinic"), ("tablet", "clinic")):
            hamlet.join(name, role, place="shan/county" if name == "county" else "shan/mu")
        hamlet.join("far", "clinic", place="shan/far")
        offer = SlotOffer(
            to=hamlet.key("mu"),
            to_place="shan/mu",
            service="Eye clinic",
            minutes=20,
            bring="",
            starts=(hamlet.time_ms + 1, hamlet.time_ms + 2),
        )
        self.offer = hamlet.write("county", offer).id
        self.slot = slot_id(self.offer, 0)

    def do(self, who: str, body: Any, *, knows: bool = True) -> Any:
        """Write it, with what the author knows, as the node adds it; or apart from all."""
        refs = tuple(_follows(body, self.h.view)) if knows else (self.offer,)
        return self.h.write(who, body, subject=NAME, refs=refs)

    def book(self, who: str = "mu", **how: Any) -> Any:
        return self.do(who, SlotBook(slot=self.slot, told=(), sealed=SEALED), **how)

    def note(self, who: str, what: Note, about: bytes = b"", **how: Any) -> str:
        body = SlotNote(slot=self.slot, what=what, about=about, reason="a-reason")
        return str(self.do(who, body, **how).code)

    @property
    def state(self) -> State:
        return find_slot(self.h.view, self.slot).state


@pytest.fixture
def c(hamlet: Any) -> Calendar:
    return Calendar(hamlet)


def test_a_time_from_offer_to_visit(c: Calendar) -> None:
    """Free, booked, arrived, done; taken meanwhile for everybody, its owner too."""
    assert c.state is State.FREE
    booking = c.book()
    assert (booking.code, c.state) == ("applied", State.BOOKED)
    assert c.book().code == "slot_booked"
    assert c.note("county", Note.ARRIVED, booking.id) == "applied"
    assert c.state is State.ARRIVED
    assert c.note("county", Note.DONE, booking.id) == "applied"
    assert c.state is State.DONE
    assert find_slot(c.h.view, slot_id(c.offer, 1)).state is State.FREE


def test_any_device_of_its_clinic_books_a_time(c: Calendar) -> None:
    assert [c.book(each).code for each in ("far", "tablet", "mu")] == [
        "slot_not_yours",
        "applied",
        "slot_booked",
    ]


def test_in_earlier_editions_only_its_owner_books_a_time(c: Calendar, monkeypatch) -> None:
    """Neither another village nor a second device of the same clinic, until it was passed on."""
    monkeypatch.setattr("p2pmed.medical.care.appointments.rules.SINCE", 99)
    assert c.book("far").code == c.book("tablet").code == "slot_not_yours"
    assert c.note("tablet", Note.PASSED, c.h.key("tablet")) == "slot_not_yours"
    assert c.note("mu", Note.PASSED, c.h.key("tablet")) == "applied"
    assert c.book("mu").code == "slot_not_yours"
    assert c.book("tablet").code == "applied"


def test_a_cancelled_time_is_free_for_its_owner(c: Calendar) -> None:
    """The owner's place and the hospital may cancel; others may not, and nobody what is free."""
    first = c.book()
    assert c.note("far", Note.CANCELLED, first.id) == "not_the_party"
    assert c.note("tablet", Note.CANCELLED, first.id) == "applied"
    assert c.note("mu", Note.CANCELLED, first.id) == "slot_not_booked"
    assert c.state is State.FREE
    second = c.book()
    assert c.note("county", Note.CANCELLED, second.id) == "applied"
    assert c.state is State.FREE


def test_what_was_given_back_or_withdrawn_is_booked_no_more(c: Calendar) -> None:
    """Each by those who may, with a refusal of its own for later requests."""
    assert c.note("mu", Note.WITHDRAWN) == "not_the_party"
    assert c.note("county", Note.RETURNED) == "slot_not_yours"
    assert c.note("mu", Note.RETURNED) == "applied"
    assert (c.state, c.book().code) == (State.RETURNED, "slot_returned")
    assert c.note("county", Note.WITHDRAWN) == "applied"
    assert (c.state, c.book().code) == (State.WITHDRAWN, "slot_withdrawn")
    assert c.note("county", Note.WITHDRAWN) == "slot_withdrawn"


def test_a_booking_and_a_withdrawal_that_crossed(c: Calendar) -> None:
    """The village had not heard of it: the booking stands, so that somebody tells the patient."""
    assert c.note("county", Note.WITHDRAWN) == "applied"
    booking = c.book(knows=False)
    assert booking.code == "applied"
    slot = find_slot(c.h.view, c.slot)
    assert (slot.state, slot.bookings) == (State.WITHDRAWN, [booking.id])
    assert not open_discrepancies(c.h.view)


def test_two_people_booked_by_a_device_and_its_copy(c: Calendar) -> None:
    """Both bookings stand, the discrepancy names both, and whom the hospital saw has the time."""
    first = c.book()
    c.h.author_logs.pop("mu")
    copy = {"incarnation": bytes([1] * 16)}
    opened = c.h.sign("mu", c.h.opening("mu"), **copy)
    assert c.h.apply(opened).code == "applied"
    body = SlotBook(slot=c.slot, told=(), sealed=SEALED)
    second = c.h.write("mu", body, subject=NAME, refs=(c.offer,), **copy)
    assert second.code == "applied"
    [found] = open_discrepancies(c.h.view)
    assert (found.reason, {found.first, found.second}) == ("slot_twice", {first.id, second.id})
    assert find_slot(c.h.view, c.slot).bookings == sorted([first.id, second.id])
    later = max(first.id, second.id)
    assert c.note("county", Note.ARRIVED, later) == "applied"
    slot = find_slot(c.h.view, c.slot)
    assert (slot.bookings[0], slot.state) == (later, State.ARRIVED)


def test_the_desk_takes_a_slip_that_its_ledger_has_not_heard_of(c: Calendar) -> None:
    """The patient arrives before the village's entries do; when these come, the time is theirs."""
    entry = c.h.sign(
        "mu", SlotBook(slot=c.slot, told=(), sealed=SEALED), subject=NAME, refs=(c.offer,)
    )
    assert c.note("county", Note.ARRIVED, entry.id) == "applied"
    assert c.state is State.ARRIVED
    assert c.h.apply(entry).code == "applied"
    slot = find_slot(c.h.view, c.slot)
    assert (slot.bookings, slot.state) == ([entry.id], State.ARRIVED)


def test_what_its_author_did_not_know_refuses_nothing(c: Calendar) -> None:
    """A hospital's ledger may have more notes of a time than the village's, and must agree."""
    for _ in range(NOTES_MAX // 2):
        assert c.note("county", Note.CANCELLED, c.book().id) == "applied"
    assert c.book(knows=False).code != "slot_worn"
    assert c.book().code == "slot_worn"


def test_a_second_machine_agrees(c: Calendar) -> None:
    """The same entries give the same verdicts and rows."""
    booking = c.book()
    c.note("mu", Note.CANCELLED, booking.id)
    c.book("far")
    c.book()
    verdicts, rows = c.h.replay()
    assert rows == c.h.rows()
    assert [each.code for each in verdicts][-3:] == ["applied", "slot_not_yours", "applied"]
