"""The peer book: a simulated street of addresses, and the rule for double connections."""

from __future__ import annotations

import random

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from p2pmed.discovery.events import (
    Connected,
    Contested,
    DialEnded,
    DialNow,
    Disconnected,
    Forget,
    Hint,
    NetworkMoved,
    PeerBookEvent,
    Remember,
    Sought,
    Source,
    Via,
)
from p2pmed.discovery.peerbook import (
    AT_ONCE_MS,
    DIALS_MAX,
    DISCOVERED_DIALS_MAX,
    DISCOVERED_MAX,
    OTHER_ADDRESS_MS,
    RECHECK_MS,
    PeerBook,
)
from p2pmed.engine import DeadlineReached, Instant
from p2pmed.limits import ADDRESSES_REMEMBERED_MAX, REDIAL_MS_MAX, REDIAL_MS_MIN

OWN = b"\x00" * 32
PEER = b"\x01" * 32
OTHER = b"\x02" * 32
HOME = "10.0.0.1:7420"


class Book:
    """A peer book with a clock."""

    def __init__(self, seed: int = 1) -> None:
        self.core = PeerBook(own_key=OWN, rng=random.Random(seed))
        self.now = 0
        self.remembered: list[tuple[bytes, str]] = []
        self.contested: list[str] = []

    def step(self, event: PeerBookEvent) -> list[str]:
        dials = []
        for effect in self.core.step(event, Instant(self.now)):
            if isinstance(effect, DialNow):
                dials.append(effect.address)
            elif isinstance(effect, Contested):
                self.contested.append(effect.address)
            else:
                assert isinstance(effect, Remember)
                self.remembered.append((effect.peer, effect.address))
        return dials

    def hint(self, address: str = HOME, source: Source = Source.DISCOVERED) -> list[str]:
        return self.step(Hint(address, source))

    def wait(self) -> list[str]:
        """Go to the deadline."""
        assert self.core.deadline is not None
        self.now = max(self.now, self.core.deadline)
        return self.step(DeadlineReached())


def test_a_hint_is_dialled_at_once_and_never_twice_at_a_time() -> None:
    """However often an address is hinted, one dial is under way."""
    book = Book()
    assert book.hint() == [HOME]
    for source in Source:
        assert book.hint(source=source) == []
    assert book.core.deadline is None


@pytest.mark.promise("near.md", "Peers on one LAN find each other")
def test_redialling_never_ends_and_stays_within_the_jitter() -> None:
    """500 failures in a row: each pause is between 0.5 and 60 s, long ones come to prevail."""
    book = Book()
    book.hint()
    pauses = []
    for _ in range(500):
        assert book.step(DialEnded(HOME)) == []
        before = book.now
        assert book.wait() == [HOME]
        pauses.append(book.now - before)
    assert all(REDIAL_MS_MIN <= pause <= REDIAL_MS_MAX for pause in pauses)
    assert pauses[0] <= 2 * REDIAL_MS_MIN
    assert 25_000 < sum(pauses[20:]) / len(pauses[20:]) < 35_000
    assert len(set(pauses)) > 400


def test_a_hint_resets_the_pause_but_cannot_hammer() -> None:
    """After long failure a fresh hint dials at once, yet not within 0.5 s of the last dial."""
    book = Book()
    book.hint()
    for _ in range(12):
        book.step(DialEnded(HOME))
        book.wait()
    book.step(DialEnded(HOME))
    assert book.hint() == []
    assert book.core.deadline == book.now + REDIAL_MS_MIN
    assert book.wait() == [HOME]
    book.now += 5_000
    book.step(DialEnded(HOME))
    assert book.hint() == [HOME]
    book.step(DialEnded(HOME))
    assert book.core.deadline is not None
    assert book.core.deadline - book.now <= 2 * REDIAL_MS_MIN


@pytest.mark.promise("near.md", "Peers on one LAN find each other")
def test_a_connected_peer_is_not_dialled_and_a_lost_one_is_at_once() -> None:
    """No dial while the peer behind an address is connected; one as soon as it is lost.

    If that fails, or the channel did not last, the next comes 0.5 to 1 s later.
    """
    book = Book()
    book.hint()
    assert book.step(Connected(PEER, HOME)) == []
    assert book.remembered == [(PEER, HOME)]
    book.now += 3_600_000
    assert book.hint() == []
    assert book.step(DeadlineReached()) == []
    assert book.core.deadline is None
    lost_at = book.now
    book.step(Disconnected(PEER))
    assert book.wait() == [HOME]
    assert book.now - lost_at <= AT_ONCE_MS
    for end in (DialEnded(HOME), Disconnected(PEER)):
        lost_at = book.now
        book.step(end)
        assert book.wait() == [HOME]
        assert REDIAL_MS_MIN <= book.now - lost_at <= 2 * REDIAL_MS_MIN
        book.step(Connected(PEER, HOME))


def test_who_was_called_leaves_the_next_call_to_the_caller() -> None:
    """Else both would dial at the same moment, and one channel would be for nothing."""
    book = Book()
    book.hint()
    book.step(DialEnded(HOME, PEER))
    book.step(Connected(PEER, None))
    book.now += 3_600_000
    lost_at = book.now
    book.step(Disconnected(PEER))
    assert book.wait() == [HOME]
    assert book.now - lost_at >= REDIAL_MS_MIN


def test_an_inbound_link_also_stops_the_dialling() -> None:
    """A remembered address of a peer that dialled us meanwhile is left alone."""
    book = Book()
    assert book.step(Hint(HOME, Source.REMEMBERED, PEER)) == [HOME]
    book.step(DialEnded(HOME))
    book.step(Connected(PEER, None))
    assert book.core.deadline is None
    assert book.remembered == []


def test_nobody_is_missed_where_a_connected_peer_or_this_node_lives() -> None:
    """A dial that failed before the peer called us is no news for people, nor one to oneself."""
    book = Book()
    book.step(Hint(HOME, Source.REMEMBERED, PEER))
    book.step(DialEnded(HOME))
    assert book.core.misses(HOME)
    book.step(Connected(PEER, None))
    assert not book.core.misses(HOME)
    book.step(Disconnected(PEER))
    assert book.core.misses(HOME)
    book.hint("10.0.0.9:1")
    book.step(DialEnded("10.0.0.9:1", OWN))
    assert not book.core.misses("10.0.0.9:1")
    assert not book.core.misses("10.0.0.8:1")


def test_a_second_address_of_a_connected_peer_is_learned_once() -> None:
    """A duplicate is dialled once, then only after ten minutes and on a hint: DHCP moves."""
    book = Book()
    book.hint()
    book.step(Connected(PEER, HOME))
    alias = "10.0.0.2:7420"
    assert book.hint(alias) == [alias]
    book.step(DialEnded(alias, PEER))
    assert book.core.deadline is None
    book.now += RECHECK_MS - 1
    assert book.hint(alias) == []
    book.now += 1
    assert book.hint(alias) == [alias]
    book.step(Connected(OTHER, alias))
    assert book.remembered == [(PEER, HOME), (OTHER, alias)]


def sighting(address: str, start: bytes, via: Via = Via.BEACON) -> Hint:
    return Hint(address, Source.DISCOVERED, None, via, start)


def test_the_addresses_of_one_process_are_tried_one_after_the_other() -> None:
    """IPv4 and IPv6 of a newcomer are no two dials, unless the first leads nowhere."""
    book = Book()
    alias = "[fe80::1%eth0]:7420"
    assert book.step(sighting(HOME, b"p")) == [HOME]
    assert book.step(sighting(alias, b"p")) == []
    assert book.wait() == [alias]
    assert book.now == OTHER_ADDRESS_MS


def test_a_connected_process_is_dialled_at_none_of_its_addresses() -> None:
    """Its announcements on other channels and interfaces are no news; a new process's are."""
    book = Book()
    alias = "[fe80::1%eth0]:7420"
    book.step(sighting(HOME, b"p"))
    book.step(sighting(alias, b"p"))
    book.step(Connected(PEER, HOME, b"p"))
    assert book.core.found_by(PEER) is Via.BEACON
    book.now += RECHECK_MS
    assert book.step(sighting(alias, b"p")) == []
    assert book.step(sighting("10.0.0.9:7420", b"p")) == []
    assert book.core.deadline is None
    assert book.step(sighting("10.0.0.9:7420", b"q")) == ["10.0.0.9:7420"]
    book.step(Disconnected(PEER))
    assert book.core.found_by(PEER) is Via.CALLED
    assert book.wait() in ([HOME], [alias])


def test_a_network_that_moved_makes_everything_worth_a_dial_at_once() -> None:
    """After days of failures the pause is a minute; a new cable ends it."""
    book = Book()
    book.hint()
    for _ in range(12):
        book.step(DialEnded(HOME))
        book.wait()
    book.step(DialEnded(HOME))
    assert book.step(NetworkMoved()) == [HOME]
    book.step(Connected(PEER, HOME))
    assert book.step(NetworkMoved()) == []


def test_whoever_called_us_is_called_back_when_the_network_moves() -> None:
    """It still believes in the old channel and will not dial; where it is was announced."""
    book = Book()
    book.step(Connected(PEER, None, b"p"))
    assert book.step(sighting(HOME, b"p")) == []
    assert book.core.deadline is None
    book.step(Disconnected(PEER))
    assert book.step(NetworkMoved()) == [HOME]


@pytest.mark.promise("threats.md", "one identity or address on two machines")
def test_an_address_that_two_machines_use_is_told_and_left_alone() -> None:
    """Hints for it come from both in turn, and must not make us dial at each of them."""
    book = Book()
    for turn in range(12):
        book.now += 5_000
        book.step(sighting(HOME, (b"p", b"q")[turn % 2]))
        book.step(DialEnded(HOME))
    assert book.contested == [HOME]
    book.now += 5_000
    dialled = sum(bool(book.step(sighting(HOME, (b"p", b"q")[turn % 2]))) for turn in range(20))
    assert dialled <= 1


def test_ones_own_address_is_dialled_rarely() -> None:
    """An address where we met ourselves is looked at once a minute, hints or not."""
    book = Book()
    book.hint(source=Source.TYPED)
    book.step(DialEnded(HOME, OWN))
    assert book.hint() == []
    assert book.core.deadline == book.now + REDIAL_MS_MAX


def test_forgotten_addresses_are_gone() -> None:
    """A person's word ends the redialling, even with a dial under way."""
    book = Book()
    book.hint()
    book.step(Forget(HOME))
    assert book.step(DialEnded(HOME)) == []
    assert book.core.deadline is None
    assert len(book.core) == 0


@pytest.mark.promise("threats.md", "false mDNS")
def test_dials_at_once_are_bounded_and_strangers_cannot_take_them_all() -> None:
    """Of 200 adverts a bounded number is tried at once; a typed address still gets its turn."""
    book = Book()
    started: list[str] = []
    for number in range(200):
        started += book.hint(f"10.0.1.{number}:1")
    assert len(started) == DISCOVERED_DIALS_MAX
    assert book.core.deadline is None
    for number in range(20):
        started += book.hint(f"10.0.2.{number}:1", Source.TYPED)
    assert len(started) == DIALS_MAX
    assert sum(address.startswith("10.0.2.") for address in started) == (
        DIALS_MAX - DISCOVERED_DIALS_MAX
    )
    assert book.step(DialEnded(started[0])) != []


@pytest.mark.promise("threats.md", "false mDNS and beacons")
def test_the_one_honest_among_200_adverts_is_reached() -> None:
    """Threats row 13: fresh addresses go before failed ones, so everyone has a turn."""
    book = Book(seed=7)
    honest = "10.0.1.199:1"
    under_way: list[str] = []
    for number in range(200):
        under_way += book.hint(f"10.0.1.{number}:1")
    while honest not in under_way:
        book.now += 3_000  # every false address costs a whole timeout
        under_way = [dial for address in under_way for dial in book.step(DialEnded(address))]
        assert under_way
        assert book.now < 60_000


@pytest.mark.promise("threats.md", "false mDNS and beacons")
def test_the_book_is_bounded_and_hints_evict_nothing_better() -> None:
    """Floods of advertisements and remembered addresses never push a typed one out."""
    book = Book()
    typed = [f"10.9.0.{n}:1" for n in range(3)]
    for address in typed:
        book.hint(address, Source.TYPED)
        book.step(DialEnded(address))  # nobody is there now, and nothing is under way
    for number in range(ADDRESSES_REMEMBERED_MAX + 500):
        book.step(Hint(f"10.1.{number // 250}.{number % 250}:1", Source.REMEMBERED))
    assert len(book.core) == ADDRESSES_REMEMBERED_MAX
    for number in range(3_000):
        book.hint(f"10.2.{number // 250}.{number % 250}:2")
    assert len(book.core) <= ADDRESSES_REMEMBERED_MAX
    assert set(typed) <= set(book.core.addresses)
    late = "10.9.0.99:1"
    book.hint(late, Source.TYPED)
    assert late in book.core.addresses
    assert len(book.core) == ADDRESSES_REMEMBERED_MAX
    other = Book()
    other.hint(typed[0], Source.TYPED)
    other.step(DialEnded(typed[0]))
    other.hint(typed[1])
    other.step(Connected(PEER, typed[1]))
    other.step(Disconnected(PEER))
    for address in typed[:2]:  # an advertisement does not lower an address's rank
        other.hint(address)
        other.step(DialEnded(address))
    for number in range(3_000):
        other.hint(f"10.2.{number // 250}.{number % 250}:2")
    assert len(other.core) <= DISCOVERED_MAX + 2
    assert {typed[0], typed[1]} <= set(other.core.addresses)


@settings(max_examples=80, deadline=None)
@given(st.integers(0, 2**32), st.lists(st.integers(0, 9), min_size=20, max_size=120))
def test_invariants_hold_in_any_order_of_events(seed: int, script: list[int]) -> None:
    """One dial per address, none to a connected peer, same seed same trace, deadline honest."""
    traces = []
    for _ in range(2):
        book, dice = Book(seed), random.Random(seed)
        dialling: set[str] = set()
        hinted: set[str] = set()
        behind: dict[str, bytes] = {}
        connected: set[bytes] = set()
        trace: list[list[str]] = []
        for choice in script:
            address = f"10.0.0.{dice.randint(1, 5)}:1"
            peer = bytes([dice.randint(1, 3)]) * 32
            if choice <= 3:
                event: PeerBookEvent = Hint(address, Source(dice.randint(1, 3)))
                hinted.add(address)
            elif choice <= 5 and dialling:
                address = sorted(dialling)[0]
                dialling.discard(address)
                event = DialEnded(address)
            elif choice == 6 and dialling:
                address = sorted(dialling)[-1]
                dialling.discard(address)
                connected.add(peer)
                behind[address] = peer
                event = Connected(peer, address)
            elif choice == 7:
                connected.discard(peer)
                event = Disconnected(peer)
            else:
                book.now += dice.randint(0, 40_000)
                event = DeadlineReached()
            dials = book.step(event)
            trace.append(dials)
            for dial in dials:
                assert dial not in dialling
                # A hint may ask who lives at another address of a connected peer now. If nobody
                # answers, it is an address like any other.
                assert behind.pop(dial, None) not in connected or dial in hinted
                hinted.discard(dial)
                dialling.add(dial)
            assert book.core.deadline is None or book.core.deadline > book.now
        traces.append(trace)
    assert traces[0] == traces[1]


@pytest.mark.promise("threats.md", "one identity or address")
def test_hints_for_a_contested_address_do_not_shorten_its_pauses() -> None:
    def dials(*processes: bytes) -> int:
        book, count = Book(), 0
        for turn in range(200):
            book.now += 1_000
            count += len(book.step(sighting(HOME, processes[turn % len(processes)])))
            book.step(DialEnded(HOME))
        return count

    assert dials(b"p", b"q") < dials(b"p") // 2


def dials_in_a_day(book: Book, *, was_answered: bool) -> int:
    dials, end = 0, book.now + 86_400_000
    while book.now < end:
        book.step(DialEnded(HOME, was_answered=was_answered))
        assert book.wait() == [HOME]
        dials += 1
    return dials


def lost_county() -> Book:
    book = Book()
    book.step(Hint(HOME, Source.TYPED, is_far=True))
    book.step(Connected(PEER, HOME, is_far=True))
    book.now += 600_000
    book.step(Disconnected(PEER))
    assert book.wait() == [HOME]
    return book


def test_a_lost_far_peer_is_dialled_each_minute_and_seldom_where_that_costs_a_handshake() -> None:
    assert 1_440 <= dials_in_a_day(lost_county(), was_answered=False) <= 2_000
    assert 240 <= dials_in_a_day(lost_county(), was_answered=True) <= 3_000_000 // 8_000


def test_a_far_validator_is_dialled_as_eagerly_as_a_neighbour() -> None:
    book = lost_county()
    book.core._is_awaited = lambda peer: peer == PEER
    assert dials_in_a_day(book, was_answered=False) > 20_000


def test_a_far_line_that_only_stalls_is_dialled_ever_more_seldom() -> None:
    book = lost_county()
    for _ in range(6):
        book.step(Connected(PEER, HOME, is_far=True))
        ended = book.now = book.now + 54_000
        book.step(Disconnected(PEER, has_stalled=True))
        assert book.wait() == [HOME]
    assert book.now - ended >= 180_000


def test_the_overlay_neither_hastens_a_known_far_address_nor_dials_strangers_without_end() -> None:
    book = lost_county()
    book.step(DialEnded(HOME))
    assert book.step(Sought(HOME, PEER)) == []
    book.step(Forget(HOME))
    dials = 0
    for second in range(0, 86_400, 2):
        book.now += 2_000
        dials += len(book.step(Sought(f"198.51.100.{second % 7}:7420", OTHER)))
    assert 144 <= dials <= 180


def test_a_device_that_changed_its_address_is_listed_once_at_the_newest() -> None:
    book = Book()
    for last in (1, 2, 3):
        book.now += 1_000
        book.step(Hint(f"10.0.0.{last}:7420", Source.DISCOVERED, start=b"process!"))
    assert [each.address for each in book.core.listed()] == ["10.0.0.3:7420"]


def test_an_advertisement_from_before_a_swap_of_addresses_raises_no_alarm() -> None:
    book = Book()
    for _ in range(5):
        book.now += 1_000
        book.step(Hint(HOME, Source.DISCOVERED, via=Via.BEACON, start=b"new here"))
        book.step(Hint(HOME, Source.DISCOVERED, via=Via.MDNS, start=b"was here"))
    assert book.contested == []
