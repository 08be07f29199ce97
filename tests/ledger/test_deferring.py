"""A log that comes back before the one it refers to: nothing it holds is refused for good."""

from __future__ import annotations

from dataclasses import dataclass, field

import pytest
from toy_ledger import ToyNode, Writer, devices, genesis_of

from p2pmed.engine import Instant
from p2pmed.ledger import entry_choice
from p2pmed.ledger.chain import Decided
from p2pmed.ledger.deferrals import AWAY_MS, LOOK_LATER_MS, LOOK_MS, VAIN_MS, WAIT_MS
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.wire.hashing import hash_bytes

SEATS = devices(4)
GENESIS = genesis_of(SEATS)


@dataclass
class Builder:
    """A node that builds, a clock that goes when told, and logs that a quorum holds only so far."""

    at_ms: int = 0
    held: dict[LogKey, int] = field(default_factory=dict)
    claimed: int = 0
    """How much of each log somebody in reach says he holds."""
    halfway: bool = False
    """Whether a village's ledger is still to tell more."""

    def __post_init__(self) -> None:
        self.node = ToyNode(
            GENESIS,
            now=lambda: Instant(self.at_ms),
            available=self.available,
            heard=lambda log_key: self.claimed,
            halfway=lambda entry: self.halfway,
        )

    def available(self, log_key: LogKey) -> int:
        return self.held.get(log_key, self.node.logs.next_seq(log_key))

    def wait(self, ms: int) -> None:
        """As a node does: come back at each deadline, and not before."""
        patience, end = self.node.chain.patience, self.at_ms + ms
        while patience.deadline is not None and patience.deadline <= end:
            self.at_ms = patience.deadline
            patience.expire(patience.deadline)
        self.at_ms = end

    def order(self) -> dict[bytes, str]:
        """Blocks until nothing is pending; codes by id."""
        said: dict[bytes, str] = {}
        while self.node.chain.pending():
            said.update(codes(self.node.order()))
        assert self.node.propose() is None, "built although nothing is pending"
        return said


def codes(decided: Decided) -> dict[bytes, str]:
    return {e.id: v.code for e, v in zip(decided.entries, decided.verdicts, strict=True)}


def applied(*entries: Entry) -> dict[bytes, str]:
    return {entry.id: "applied" for entry in entries}


@pytest.mark.promise("threats.md", "a log that arrives before")
def test_a_log_is_ordered_up_to_what_refers_to_something_on_its_way() -> None:
    """What comes before goes on, and so do other logs; the rest is ordered when that is here."""
    clinic, away, other = map(Writer, SEATS[:3])
    builder = Builder(claimed=9)
    named = away.write()
    before, about, behind = clinic.write(), clinic.write(refs=(named.id,)), clinic.write()
    strange = other.write()
    builder.node.hold(before, about, behind, strange)
    assert builder.order() == applied(before, strange)
    builder.wait(WAIT_MS - 1)
    assert builder.order() == {}
    builder.node.hold(named)
    assert builder.order() == applied(named, about, behind)
    assert builder.node.chain.patience.deadline is None


def test_what_is_here_and_not_at_a_quorum_is_waited_for() -> None:
    """The entry that is named may be on this very disk."""
    clinic, away = map(Writer, SEATS[:2])
    builder = Builder(held={away.log_key: 0})
    named = away.write()
    builder.node.hold(named, about := clinic.write(refs=(named.id,)))
    assert builder.order() == {}
    builder.held[away.log_key] = 1
    assert builder.order() == applied(named, about)


def test_logs_that_refer_to_each_other_in_turn_are_ordered_by_one_block() -> None:
    """A block that stops at each reference would need as many blocks as there are answers."""
    one, two = map(Writer, SEATS[:2])
    builder = Builder()
    talk = [one.write()]
    for turn in range(10):
        talk.append((one, two)[turn % 2 == 0].write(refs=(talk[-1].id,)))
    builder.node.hold(*talk)
    assert codes(builder.node.order()) == applied(*talk)


def test_what_refers_beyond_the_room_of_a_block_waits_for_the_next(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """A short log and one with more than a block holds: the short one refers to its end."""
    monkeypatch.setattr(entry_choice, "PROPOSED_ENTRIES_MAX", 32)
    clinic, away = map(Writer, SEATS[:2])
    builder = Builder()
    many = away.many(40)
    builder.node.hold(*many, about := clinic.write(refs=(many[-1].id,)))
    assert codes(builder.node.order()) == applied(*many[:32])
    assert builder.order() == applied(*many[32:], about)


@pytest.mark.parametrize(("claimed", "patience_ms"), [(0, VAIN_MS), (1 << 40, WAIT_MS)])
@pytest.mark.promise("threats.md", "a log that arrives before")
def test_who_refers_to_nothing_is_waited_for_a_bounded_time(claimed: int, patience_ms: int) -> None:
    """A liar refers to nothing, another claims to hold it: who builds on that waits, not long."""
    liar, honest = map(Writer, SEATS[:2])
    builder = Builder(claimed=claimed)
    for lie in range(30):
        dangling = liar.write(refs=(hash_bytes(bytes([lie])),))
        relying = honest.write(refs=(dangling.id,))
        builder.node.hold(dangling, relying)
        while not (said := builder.order()):
            deadline = builder.node.chain.patience.deadline
            assert deadline is not None
            assert deadline <= patience_ms + LOOK_MS
            builder.wait(deadline - builder.at_ms)
        assert said == {dangling.id: "reference_missing", relying.id: "applied"}
    assert patience_ms <= builder.at_ms <= patience_ms + LOOK_MS
    builder.wait(60 * patience_ms)
    builder.node.hold(liar.write(refs=(hash_bytes(b"much later"),)))
    assert builder.order() == {}


def test_what_was_given_up_is_not_waited_for_again() -> None:
    """A patient registered in a ledger that never came: her clinic writes about her for years."""
    clinic, away = map(Writer, SEATS[:2])
    builder = Builder()
    refs = (away.write().id,)
    builder.node.hold(first := clinic.write(refs=refs))
    assert builder.order() == {}
    builder.wait(LOOK_MS)
    assert builder.order() == {first.id: "reference_missing"}
    builder.node.hold(second := clinic.write(refs=refs))
    assert builder.order() == {second.id: "reference_missing"}


def test_entries_that_came_together_wait_together():
    """A pharmacy's log names much of third villages; its last entry must not wait for each."""
    pharmacy, builder = Writer(SEATS[0]), Builder()
    first, second, third, late, later = (
        pharmacy.write(refs=(hash_bytes(bytes([each])),)) for each in range(5)
    )
    builder.node.hold(first, second)
    assert builder.order() == {}
    builder.wait(LOOK_MS // 2)
    builder.node.hold(third)
    assert builder.order() == {}
    builder.wait(1)
    builder.node.hold(late, later)
    assert builder.order() == {}
    assert builder.node.chain.patience.is_looking
    builder.wait(LOOK_MS // 2 - 1)
    assert list(builder.order()) == [first.id, second.id, third.id]
    builder.wait(LOOK_MS)
    assert list(builder.order()) == [late.id, later.id]
    assert not builder.node.chain.patience.is_looking


def test_an_entry_that_waited_with_others_waits_again_while_more_is_coming():
    clinic, away = map(Writer, SEATS[:2])
    builder, named = Builder(), away.write()
    lost, about = clinic.write(refs=(hash_bytes(b"lost"),)), clinic.write(refs=(named.id,))
    builder.node.hold(lost, about)
    assert builder.order() == {}
    builder.wait(LOOK_MS)
    builder.claimed = 9
    assert builder.order() == {lost.id: "reference_missing"}
    builder.wait(LOOK_MS)
    assert not builder.node.chain.patience.is_looking
    builder.node.hold(named)
    assert builder.order() == applied(named, about)


def test_what_gets_here_late_is_waited_for_anew() -> None:
    """A long log is on its way for an hour: its last entry is here, and not ordered yet."""
    clinic, away = map(Writer, SEATS[:2])
    builder = Builder(held={away.log_key: 0}, claimed=9)
    named = away.write()
    builder.node.hold(about := clinic.write(refs=(named.id,)))
    assert builder.order() == {}
    builder.wait(WAIT_MS - 1)
    builder.node.hold(named)
    assert builder.order() == {}
    builder.wait(LOOK_MS)
    assert builder.order() == {}
    builder.held[away.log_key] = 1
    assert builder.order() == applied(named, about)


def test_the_fork_of_a_log_is_not_waited_for() -> None:
    """Nothing above it is ordered: what refers to that is refused at once, and holds up nobody."""
    clinic, cloned = map(Writer, SEATS[:2])
    builder = Builder(claimed=9)
    twin = cloned.fork()
    left, right = cloned.write(body=[b"k", b"1"]), twin.write(body=[b"k", b"2"])
    builder.node.hold(left)
    builder.node.logs.freeze(right)
    builder.node.hold(about := clinic.write(refs=(left.id,)))
    assert builder.order() == {about.id: "reference_missing"}


def test_a_county_waits_for_the_next_van() -> None:
    """It left midway: a week later the rest is here, and neither of two who build on it is refused.

    What their own ledger never ordered either is waited for no longer than that takes to tell.
    """
    clinic, away, other = map(Writer, SEATS[:3])
    builder = Builder(halfway=True)
    named = away.write()
    about = clinic.write(refs=(named.id,))
    builder.node.hold(about, relying := other.write(refs=(about.id,)))
    assert builder.order() == {}
    builder.wait(7 * 86_400_000)
    assert builder.order() == {}
    builder.node.hold(named)
    assert builder.order() == applied(named, about, relying)
    nothing = clinic.write(refs=(hash_bytes(b"nowhere"),))
    builder.node.hold(nothing, relying := other.write(refs=(nothing.id,)))
    assert builder.order() == {}
    builder.wait(7 * 86_400_000)
    assert builder.order() == {}
    builder.halfway = False
    builder.wait(LOOK_LATER_MS)
    assert builder.order() == {nothing.id: "reference_missing", relying.id: "applied"}


@pytest.mark.promise("threats.md", "a log that arrives before")
def test_a_village_that_is_gone_holds_up_a_county_for_a_month() -> None:
    """Its ledger never tells what it ordered: then the log goes on without."""
    clinic = Writer(SEATS[0])
    builder = Builder(halfway=True)
    builder.node.hold(about := clinic.write(refs=(hash_bytes(b"lost"),)))
    assert builder.order() == {}
    builder.wait(AWAY_MS - 1)
    assert builder.order() == {}
    builder.wait(LOOK_LATER_MS)
    assert builder.order() == {about.id: "reference_missing"}


@pytest.mark.promise("threats.md", "a log that arrives before")
def test_what_never_reaches_a_quorum_is_waited_for_a_bounded_time() -> None:
    clinic, away = map(Writer, SEATS[:2])
    builder = Builder(held={away.log_key: 0})
    named = away.write()
    builder.node.hold(named, about := clinic.write(refs=(named.id,)))
    assert builder.order() == {}
    builder.wait(WAIT_MS + LOOK_MS)
    assert builder.order() == {about.id: "reference_missing"}
