"""The life of a prescription: spent once, also in villages that had not heard of each other."""

from __future__ import annotations

from itertools import permutations
from typing import Any

import msgspec
import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from p2pmed.ledger.state import Layer
from p2pmed.medical.care.prescriptions.bodies import (
    PrescriptionEnd,
    PrescriptionGive,
    PrescriptionHold,
    PrescriptionIssue,
    PrescriptionRelease,
    PrescriptionUndo,
)
from p2pmed.medical.care.prescriptions.rows import State, Terms, prescription_facts
from p2pmed.medical.care.prescriptions.rules import _follows
from p2pmed.medical.record.sealed_body import SealedContent
from p2pmed.mesh.discrepancies import open_discrepancies
from p2pmed.mesh.qualifications import QualificationIssue

NAME = bytes([7] * 16)
SEALED = SealedContent(
    suite=1, key_id=bytes(16), nonce=bytes(16), commitment=bytes(32), data=b"x", parts=()
)


class Nothing:
    """The state below the first layer."""

    def get(self, key: bytes) -> bytes | None:
        return None

    def scan(self, prefix: bytes) -> Any:
        return iter(())


class Counter:
    """A clinic and two pharmacies over one ledger; each may be cut off from the others' news."""

    def __init__(self, hamlet: Any) -> None:
        self.h = hamlet
        hamlet.join("clinic", "clinic", place="shan/mu")
        hamlet.join("north", "pharmacy", place="shan/north")
        hamlet.join("till", "pharmacy", place="shan/north")
        hamlet.join("south", "pharmacy", place="shan/south")
        self.today = hamlet.time_ms // hamlet.DAY_MS

    def issue(self, who: str = "clinic", **terms: Any) -> Any:
        usual = Terms(
            quantity=21,
            supplies=1,
            days=7,
            written=self.today,
            until=self.today + 90,
            controlled=False,
            pharmacy="",
        )
        body = PrescriptionIssue(
            terms=msgspec.structs.replace(usual, **terms), told=(), sealed=SEALED
        )
        return self.h.write(who, body, subject=NAME)

    def do(self, who: str, body: Any, *, knows: bool = True) -> Any:
        """Write it, with what the author knows by now, as the node adds it; or apart from all."""
        refs = tuple(ref for ref in _follows(body, self.h.view) if ref) if knows else ()
        return self.h.write(who, body, subject=NAME, refs=refs)

    def give(self, who: str, rx: bytes, quantity: int, *, day: int = 0, knows: bool = True) -> Any:
        body = PrescriptionGive(
            prescription=rx, day=self.today + day, quantity=quantity, told=(), sealed=SEALED
        )
        return self.do(who, body, knows=knows)

    def hold(self, who: str, rx: bytes, *, day: int = 0) -> Any:
        return self.do(who, PrescriptionHold(prescription=rx, day=self.today + day, told=()))

    def end(self, who: str, rx: bytes, *, cancelled: bool = True, knows: bool = True) -> Any:
        body = PrescriptionEnd(
            prescription=rx, day=self.today, cancelled=cancelled, reason="typing-error"
        )
        return self.do(who, body, knows=knows)

    def state(self, rx: bytes, day: int = 0) -> State:
        return prescription_facts(self.h.view, rx).state(self.today + day)

    def quarrels(self) -> set[tuple[str, frozenset[bytes]]]:
        return {
            (each.reason, frozenset({each.first, each.second}))
            for each in open_discrepancies(self.h.view)
        }


@pytest.fixture
def c(hamlet: Any) -> Counter:
    return Counter(hamlet)


def test_the_whole_way_of_a_prescription(c: Counter) -> None:
    """Issued, held, given in part, the rest owed: 10 more are refused, and 7 complete it."""
    rx = c.issue().id
    assert c.state(rx) is State.ISSUED
    assert c.hold("north", rx).code == "applied"
    assert c.state(rx) is State.HELD
    assert c.give("till", rx, 14).code == "applied"  # the hold is the shelf's, not one till's
    assert c.state(rx) is State.PART
    assert c.give("north", rx, 10).code == "quantity_over"
    assert c.give("south", rx, 7).code == "applied"
    assert c.state(rx) is State.FILLED
    assert c.give("north", rx, 1).code == "prescription_filled"
    assert c.hold("north", rx).code == "prescription_filled"
    assert c.quarrels() == set()


def test_one_pharmacy_prepares_it(c: Counter) -> None:
    """Another one is told to call; a hold ends by letting go, or by itself after two days."""
    rx = c.issue().id
    assert c.hold("north", rx).code == "applied"
    assert c.hold("south", rx).code == "prescription_held"
    assert c.give("south", rx, 21).code == "prescription_held"
    assert c.do("south", PrescriptionRelease(prescription=rx)).code == "prescription_not_held"
    assert c.do("till", PrescriptionRelease(prescription=rx)).code == "applied"
    assert c.hold("south", rx).code == "applied"
    assert c.hold("north", rx, day=9).code == "prescription_held"  # a clock that is ahead
    c.h.time_ms += 3 * c.h.DAY_MS
    assert c.hold("north", rx, day=3).code == "applied"


def test_only_the_pharmacy_that_is_named_holds_it(c: Counter) -> None:
    """The sheet names one: the others are refused."""
    rx = c.issue(pharmacy="shan/north").id
    assert c.hold("south", rx).code == "prescription_elsewhere"
    assert c.hold("north", rx).code == "applied"


def test_a_controlled_medicine_is_not_repeated(c: Counter) -> None:
    """Each supply needs a new prescription."""
    assert c.issue(controlled=True, supplies=2).code == "repeat_not_allowed"
    assert c.issue(controlled=True).code == "applied"


def test_repeats_come_when_they_are_due(c: Counter) -> None:
    """Four supplies in all; the second is refused until a week before the first runs out."""
    rx = c.issue(quantity=30, days=30, supplies=4, until=c.today + 180).id
    assert c.give("north", rx, 30).code == "applied"
    assert c.give("north", rx, 30, day=22).code == "prescription_early"
    assert c.give("south", rx, 30, day=23).code == "applied"


def test_nothing_is_given_after_the_last_day(c: Counter) -> None:
    """It holds on its last day, and no longer."""
    rx = c.issue(until=c.today + 28).id
    assert c.give("north", rx, 1, day=28).code == "applied"
    assert c.give("north", rx, 1, day=29).code == "prescription_expired"


def test_who_may_prescribe_cancel_and_close(c: Counter) -> None:
    """No pharmacy prescribes or cancels; it closes the rest of what it was filling."""
    assert c.issue("north").code == "role_missing"
    rx = c.issue().id
    assert c.end("north", rx).code == "not_the_party"
    assert c.end("north", rx, cancelled=False).code == "prescription_not_held"
    assert c.give("north", rx, 14).code == "applied"
    assert c.end("north", rx, cancelled=False).code == "applied"
    assert c.state(rx) is State.CLOSED
    assert c.give("north", rx, 7).code == "prescription_closed"
    other = c.issue().id
    assert c.end("clinic", other).code == "applied"
    assert c.end("clinic", other).code == "prescription_cancelled"
    assert c.give("north", other, 7).code == "prescription_cancelled"
    assert c.state(other) is State.CANCELLED


def test_a_prescriber_must_be_qualified(c: Counter) -> None:
    """Once there is a register, whoever is not in it prescribes nothing."""
    c.h.join("county", "county", place="shan")
    qualified = QualificationIssue(
        holder=c.h.key("clinic"),
        role="doctor",
        scope=("record",),
        facility="",
        valid_from=0,
        valid_until=2**50,
    )
    assert c.h.write("county", qualified).code == "applied"
    assert c.issue().code == "qualification_out_of_scope"
    scope = msgspec.structs.replace(qualified, scope=("prescribe",))
    assert c.h.write("county", scope).code == "applied"
    assert c.issue().code == "applied"


def test_a_hand_over_is_undone_once(c: Counter) -> None:
    """What is still on the counter goes back, by the same place, and not twice."""
    rx = c.issue().id
    gift = c.give("north", rx, 21).id
    undo = PrescriptionUndo(prescription=rx, given=gift)
    assert c.do("south", undo).code == "not_the_party"
    assert c.do("till", undo).code == "applied"
    assert c.do("north", undo).code == "dispense_undone"
    assert c.state(rx) is State.ISSUED
    assert c.give("south", rx, 21).code == "applied"


def test_two_pharmacies_that_were_cut_off_are_both_named(c: Counter) -> None:
    """Both gave all of it in good faith: both count, and people are told to call the patient."""
    rx = c.issue().id
    first = c.give("north", rx, 21, knows=False)
    second = c.give("south", rx, 21, knows=False)
    assert (first.code, second.code) == ("applied", "applied")
    assert c.quarrels() == {("prescription_twice", frozenset({first.id, second.id}))}
    assert prescription_facts(c.h.view, rx).standing(c.today).given == 42


def test_what_was_given_after_a_cancellation_names_both(c: Counter) -> None:
    """The pharmacy had not heard of it, or the clinic not of the pharmacy."""
    rx = c.issue().id
    ended = c.end("clinic", rx)
    gift = c.give("north", rx, 21, knows=False)
    assert gift.code == "applied"
    assert c.quarrels() == {("prescription_after_end", frozenset({ended.id, gift.id}))}


def test_every_ledger_says_the_same_in_every_order(c: Counter) -> None:
    """Four acts written apart: whichever a village hears first, verdicts, sums and contradictions
    are alike, also where the prescription itself comes last.
    """
    issued = c.issue()
    apart = [
        c.give("north", issued.id, 21, knows=False).entry,
        c.give("south", issued.id, 14, knows=False).entry,
        c.end("clinic", issued.id, knows=False).entry,
    ]
    opening = [entry for entry, _ in c.h.past if entry.kind == "log.open"]
    seen = set()
    for order in permutations([issued.entry, *apart]):
        if order.index(apart[2]) < order.index(issued.entry):
            continue  # one author's log has one order
        view = Layer(Nothing())
        for entry in (*opening, *order):
            assert c.h.machine.apply(entry, view, c.h.context()).code == "applied"
        facts = prescription_facts(view, issued.id)
        seen.add((facts.given, facts.ended, frozenset(open_discrepancies_of(view))))
    assert len(seen) == 1


def open_discrepancies_of(view: Any) -> set[bytes]:
    return {each.id for each in open_discrepancies(view)}


ACTS = st.lists(
    st.tuples(
        st.sampled_from(["north", "till", "south", "clinic"]),
        st.sampled_from(["give", "hold", "release", "cancel", "close"]),
        st.integers(1, 30),
        st.integers(0, 1),
    ),
    max_size=25,
)


@settings(suppress_health_check=[HealthCheck.function_scoped_fixture], max_examples=60)
@given(acts=ACTS)
def test_whoever_knows_of_the_others_never_gives_too_much(
    new_hamlet: Any, acts: list[tuple[str, str, int, int]]
) -> None:
    """In any history in which news travels, the sum stays within what was prescribed, nothing
    follows an end, and nobody is accused.
    """
    c = Counter(new_hamlet())
    rx, day = c.issue(quantity=30, days=30, supplies=2).id, 0
    for who, what, quantity, later in acts:
        day += later
        c.h.time_ms += later * c.h.DAY_MS
        ended = prescription_facts(c.h.view, rx).ended
        if what == "give":
            done = c.give(who, rx, quantity, day=day)
            assert not (ended and done.code == "applied")
        elif what == "hold":
            c.hold(who, rx, day=day)
        elif what == "release":
            c.do(who, PrescriptionRelease(prescription=rx))
        else:
            c.end(who, rx, cancelled=what == "cancel")
    assert prescription_facts(c.h.view, rx).standing(c.today + day).given <= 60
    assert c.quarrels() == set()
    verdicts, rows = c.h.replay()
    assert len(verdicts) == len(c.h.past)
    assert rows == c.h.rows()
