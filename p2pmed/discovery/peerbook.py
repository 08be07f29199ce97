"""Where peers may be found, and when to dial there: indefinitely, but gently.

Hints come in (an advertisement, a typed address, an address that worked before), dials go
out. Rules:

* a hint is never more than a reason to dial soon; it evicts no address that a person typed
  or that once led to a peer;
* every address is redialled indefinitely, with full jitter between 0.5 and 60 s; nothing is
  given up after N failures (hashicorp/memberlist#222, n0-computer/iroh#1844);
* a far address is dialled about once a minute in the end, and every five minutes if something
  answers there in vain, such as a proxy without its node: that dial costs kilobytes of mobile data;
* where a channel has lasted, the first dial after its end leaves at once: on a bad line each cut
  would cost half a second more;
* never two dials to one address at once, and none to an address whose peer is connected;
* a process that is connected is not dialled at its other addresses, and one with several
  addresses is tried at them one after the other;
* an address at which two machines answer in turn is told once and dialled seldom;
* addresses, dials at once and the share of both that strangers can take are bounded.

Not here: sockets, and liveness, which comes from
authenticated channels only; which of two channels is kept (``channel_choice.py``).
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Final

from p2pmed.discovery.doubles import Doubles
from p2pmed.discovery.events import (
    Connected,
    Contested,
    DialEnded,
    DialNow,
    Disconnected,
    Forget,
    Hint,
    Listed,
    NetworkMoved,
    PeerBookEffect,
    PeerBookEvent,
    Remember,
    Sought,
    Source,
    Via,
)
from p2pmed.engine import Instant, Rng
from p2pmed.limits import ADDRESSES_REMEMBERED_MAX, REDIAL_MS_MAX, REDIAL_MS_MIN

DISCOVERED_MAX: Final = 256
"""Addresses kept on a stranger's word: four times a full cell."""

DIALS_MAX: Final = 24
DISCOVERED_DIALS_MAX: Final = 16
"""Dials at once, and how many of them strangers' hints may take."""

RECHECK_MS: Final = 600_000
"""A hint for a second address of a connected peer is followed this seldom: routers reassign
addresses, and another node may live there now."""

OTHER_ADDRESS_MS: Final = 1_000
"""Head start of a process's first address before its next one is tried."""

MISSING_MS: Final = 2_000
"""About one peer that is missing is dialled in this time, however often that failed."""

COSTLY_REDIAL_MS: Final = 360_000
"""With jitter 320 dials a day: 2.3 MB, if each is a TLS handshake of 7 kB."""
STRANGERS_MAX: Final = 32
STRANGER_MS: Final = 600_000
"""Failed dials to far addresses that only the overlay knows: at once, and then one in this time."""
CACHED_MS: Final = 120_000
"""For so long mDNS may tell of an address that its holder has left (RFC 6762, section 10)."""

LASTED_MS: Final = 10_000
AT_ONCE_MS: Final = 50
"""A channel that was dialled so long ago is dialled again within this time when it ends."""

assert DISCOVERED_MAX < ADDRESSES_REMEMBERED_MAX
assert DISCOVERED_DIALS_MAX < DIALS_MAX
assert REDIAL_MS_MIN < REDIAL_MS_MAX


class _Place:
    """One address and how it has fared."""

    __slots__ = (
        *("dialled_at", "dialling", "failures", "hinted_at"),
        *("next_at", "peer", "source", "start", "via"),
        *("beacon_at", "is_far", "is_sought", "stalls"),
    )

    def __init__(self, source: Source, peer: bytes | None, now: Instant, via: Via) -> None:
        self.source = source
        self.peer = peer
        self.via = via
        self.start = b""
        self.failures = 0
        self.dialling = False
        self.dialled_at: Instant | None = None
        self.hinted_at = now
        self.next_at = now
        self.beacon_at: Instant | None = None
        self.is_far = self.is_sought = False
        self.stalls = 0
        """Channels in a row that opened and carried nothing."""


def _is_same(place: _Place, hint: Hint) -> bool:
    """Whether both speak of one node."""
    if hint.start and place.start == hint.start:
        return True
    return hint.peer is not None and place.peer == hint.peer


class PeerBook:
    """The core; one per node.

    ``wants(peer)`` says whether a channel to ``peer``, or to whoever is at a new address, is of
    use; what is not is looked at again in ``REDIAL_MS_MAX``. A peer that ``is_awaited`` by
    consensus is dialled eagerly, however far it is.
    """

    def __init__(
        self,
        *,
        own_key: bytes,
        rng: Rng,
        wants: Callable[[bytes | None], bool] = lambda peer: True,
        is_awaited: Callable[[bytes | None], bool] = lambda peer: False,
    ) -> None:
        self._is_awaited = is_awaited
        self._strangers_at = Instant(0)
        """When the overlay's failed dials will have been paid off."""
        self._own_key = own_key
        self._wants = wants
        self._rng = rng
        self._places: dict[str, _Place] = {}
        self._connected: dict[bytes, str | None] = {}
        """Peers with a channel, and the address it was dialled at."""
        self._starts: dict[bytes, bytes] = {}
        """The connected processes, and whose they are."""
        self._doubles = Doubles(ADDRESSES_REMEMBERED_MAX)

    def __len__(self) -> int:
        return len(self._places)

    @property
    def addresses(self) -> tuple[str, ...]:
        """All known addresses, the oldest first."""
        return tuple(self._places)

    def found_by(self, peer: bytes) -> Via:
        """What led to the channel with ``peer``."""
        place = self._places.get(self._connected.get(peer) or "")
        return place.via if place is not None else Via.CALLED

    def misses(self, address: str) -> bool:
        """Whether it is dialled, and nobody who is connected, or this node, is known to be there.

        For people: a peer that called us leaves its address undialled, and is no loss.
        """
        place = self._places.get(address)
        return place is not None and place.peer not in {self._own_key, *self._connected}

    def listed(self) -> list[Listed]:
        """Each typed address, and each other device or process once, at its newest address."""
        found: dict[object, Listed] = {}
        for address, place in sorted(self._places.items(), key=lambda each: each[1].hinted_at):
            is_typed = place.source is Source.TYPED
            name = address if is_typed else place.peer or self._peer_of(place.start) or address
            found[name] = Listed(address, place.peer, is_typed, place.is_far)
        return list(found.values())

    def _peer_of(self, start: bytes) -> bytes:
        """The device of a process, if it was reached at any address; else the process."""
        peers = (each.peer for each in self._places.values() if start and each.start == start)
        return next(filter(None, peers), start)

    @property
    def deadline(self) -> Instant | None:
        """When the next dial is due; ``None`` while none may start."""
        trusted, discovered = self._dials_left()
        waiting = [
            place.next_at
            for place in self._places.values()
            if self._may_dial(place)
            and (discovered if place.source is Source.DISCOVERED else trusted) > 0
        ]
        return min(waiting) if waiting else None

    def step(self, event: PeerBookEvent, now: Instant) -> Sequence[PeerBookEffect]:
        """Take one event; return effects, to be carried out in this order."""
        effects: list[PeerBookEffect] = []
        if isinstance(event, Hint):
            self._on_hint(event, now, effects)
            self._note_source(event, now)
        elif isinstance(event, Sought):
            effects += self._on_sought(event, now)
        elif isinstance(event, Connected):
            self._on_connected(event, now, effects)
        elif isinstance(event, Disconnected):
            self._on_disconnected(event, now)
        elif isinstance(event, DialEnded):
            self._on_dial_ended(event, now)
        elif isinstance(event, Forget):
            self._places.pop(event.address, None)
        elif isinstance(event, NetworkMoved):
            for place in self._places.values():
                place.failures, place.next_at = 0, now
        effects.extend(self._dials(now))
        return effects

    # --- events -----------------------------------------------------------------------------

    def _on_hint(self, hint: Hint, now: Instant, effects: list[PeerBookEffect]) -> None:
        is_contested = self._is_contested(hint.address, self._holder(hint, now), now, effects)
        place = self._places.get(hint.address)
        if hint.start in self._starts:
            # That very process is connected. It may have called us: keep where to call it back.
            if place is None and self._free_up_space(hint.source):
                place = _Place(hint.source, self._starts[hint.start], now, hint.via)
                place.start = hint.start
                self._places[hint.address] = place
            return
        if place is None:
            if self._free_up_space(hint.source):
                new = _Place(hint.source, hint.peer, now, hint.via)
                new.next_at = self._turn_of(hint, now)
                new.start = hint.start
                self._places[hint.address] = new
            return
        place.source = max(place.source, hint.source)
        place.hinted_at = now
        place.via = hint.via
        if hint.peer is not None and place.peer is None:
            place.peer = hint.peer
        if place.peer == self._own_key:
            return  # redialled now and then by itself; nothing new to learn
        if is_contested:
            return
        place.start = hint.start or place.start
        place.failures = 0
        soonest = self._turn_of(hint, now)
        if place.dialled_at is not None:
            # However often strangers hint, an address is not hammered.
            soonest = Instant(max(soonest, place.dialled_at + REDIAL_MS_MIN))
        if place.peer in self._connected:
            self._recheck(hint.address, place, now)
        else:
            place.next_at = min(place.next_at, soonest)

    def _note_source(self, hint: Hint, now: Instant) -> None:
        if (place := self._places.get(hint.address)) is not None:
            place.beacon_at = now if hint.via is Via.BEACON else place.beacon_at
            place.is_far = hint.is_far if place.dialled_at is None else place.is_far

    def _holder(self, hint: Hint, now: Instant) -> bytes:
        """The process that has the address now. Where beacons tell that, mDNS may be outdated."""
        place = self._places.get(hint.address)
        beacon_at = place.beacon_at if place else None
        is_known = beacon_at is not None and now - beacon_at < CACHED_MS
        return b"" if is_known and hint.via is Via.MDNS else hint.start

    def _on_sought(self, sought: Sought, now: Instant) -> list[DialNow]:
        """A known address keeps its own pauses. Others share a budget, which a link pays back."""
        if (place := self._places.get(sought.address)) is not None:
            place.is_sought = True
            return []
        paid_at = max(self._strangers_at, now) + STRANGER_MS
        if paid_at > now + STRANGERS_MAX * STRANGER_MS:
            return []
        self._strangers_at = Instant(paid_at)
        return [DialNow(sought.address, sought.peer)]

    def _turn_of(self, hint: Hint, now: Instant) -> Instant:
        """At once, or a little later if the same node is being dialled elsewhere."""
        busy = any(
            (place.dialling or place.next_at <= now) and _is_same(place, hint)
            for address, place in self._places.items()
            if address != hint.address
        )
        return Instant(now + OTHER_ADDRESS_MS) if busy else now

    def _is_contested(
        self, address: str, holder: bytes, now: Instant, effects: list[PeerBookEffect]
    ) -> bool:
        name = address.encode()
        if holder and self._doubles.seen(name, holder, now):
            effects.append(Contested(address))
        return self._doubles.is_double(name, now)

    def _recheck(self, address: str, place: _Place, now: Instant) -> None:
        """Somebody else may have got an address that a connected peer had before."""
        assert place.peer is not None
        at_home = self._connected[place.peer] == address
        rested = place.dialled_at is None or now - place.dialled_at >= RECHECK_MS
        if not at_home and rested and not place.dialling:
            place.peer = None
            place.next_at = now

    def _on_connected(self, event: Connected, now: Instant, effects: list[PeerBookEffect]) -> None:
        self._connected[event.peer] = event.address
        if event.start:
            self._starts = {s: peer for s, peer in self._starts.items() if peer != event.peer}
            self._starts[event.start] = event.peer
            for other in self._places.values():
                if other.start == event.start:
                    other.peer = event.peer
        if event.address is None:
            return
        place = self._places.get(event.address)
        if place is None:
            self._strangers_at = Instant(self._strangers_at - STRANGER_MS)
            if not self._free_up_space(Source.REMEMBERED):
                return
            place = _Place(Source.REMEMBERED, event.peer, now, Via.REMEMBERED)
            self._places[event.address] = place
        place.source = max(place.source, Source.REMEMBERED)
        place.peer, place.is_far, place.hinted_at = event.peer, event.is_far, now
        place.dialling = False
        place.failures = 0
        self._is_contested(event.address, event.start, now, effects)
        effects.append(Remember(event.peer, event.address))

    def _on_disconnected(self, event: Disconnected, now: Instant) -> None:
        peer = event.peer
        called = self._places.get(self._connected.pop(peer, None) or "")
        self._starts = {start: who for start, who in self._starts.items() if who != peer}
        for place in self._places.values():
            if place.peer == peer and not place.dialling:
                place.failures = 0
                place.next_at = self._after_failure(place, now)
        if called is not None and called.peer == peer:
            called.stalls = called.stalls + 1 if event.has_stalled else 0
            self._call_again(called, now)

    def _call_again(self, called: _Place, now: Instant) -> None:
        if called.is_far and called.stalls > 1:  # each of these channels costs a handshake
            called.failures = 2 * called.stalls
            called.next_at = self._after_failure(called, now, was_answered=True)
        elif called.dialled_at is not None and now - called.dialled_at >= LASTED_MS:
            called.next_at = Instant(now + self._rng.randint(1, AT_ONCE_MS))

    def _on_dial_ended(self, event: DialEnded, now: Instant) -> None:
        place = self._places.get(event.address)
        if place is None:
            return
        place.dialling = False
        if event.peer is not None:
            place.peer = event.peer
        if event.peer == self._own_key:
            place.next_at = Instant(now + REDIAL_MS_MAX)
            return
        place.next_at = self._after_failure(place, now, was_answered=event.was_answered)
        place.failures += 1

    # --- dialling ---------------------------------------------------------------------------

    def _after_failure(self, place: _Place, now: Instant, *, was_answered: bool = False) -> Instant:
        """Full jitter below a ceiling that doubles with each failure in a row.

        Where a near peer was before, the ceiling follows how many such peers are missing: about one
        of them is dialled in ``MISSING_MS``, so that a cut of any length ends soon after its cause.
        """
        ceiling = (2 * REDIAL_MS_MIN) << min(place.failures, 16)
        if place.is_far and not self._is_awaited(place.peer):
            most = (
                min(4 * ceiling, COSTLY_REDIAL_MS) if was_answered else min(ceiling, REDIAL_MS_MAX)
            )
            return Instant(now + self._rng.randint(most // 2, most))
        ceiling = min(ceiling, REDIAL_MS_MAX)
        if place.peer is not None:
            missing = sum(
                other.peer is not None and other.peer not in self._connected
                for other in self._places.values()
            )
            ceiling = min(ceiling, MISSING_MS * max(2, missing))
        return Instant(now + self._rng.randint(REDIAL_MS_MIN, ceiling))

    def _dials(self, now: Instant) -> list[DialNow]:
        """Start what is due, the least failed first, within the bounds."""
        trusted, discovered = self._dials_left()
        if trusted <= 0:
            return []
        due = [
            (place.failures, place.next_at, order, address, place)
            for order, (address, place) in enumerate(self._places.items())
            if place.next_at <= now
            and self._may_dial(place)
            and (discovered > 0 or place.source is not Source.DISCOVERED)
        ]
        due.sort(key=lambda item: item[:3])
        dials: list[DialNow] = []
        for *_, address, place in due:
            if not (place.is_sought or self._wants(place.peer)):
                place.next_at = Instant(now + REDIAL_MS_MAX)
                continue
            stranger = place.source is Source.DISCOVERED
            if trusted <= 0 or (stranger and discovered <= 0):
                continue
            trusted -= 1
            discovered -= stranger
            place.dialling, place.is_sought = True, False
            place.dialled_at = now
            dials.append(DialNow(address))
        return dials

    def _may_dial(self, place: _Place) -> bool:
        return not place.dialling and (place.peer is None or place.peer not in self._connected)

    def _dials_left(self) -> tuple[int, int]:
        """Dials that may still start: in all, and on strangers' hints."""
        dialling = [place.source for place in self._places.values() if place.dialling]
        space = DIALS_MAX - len(dialling)
        return space, min(space, DISCOVERED_DIALS_MAX - dialling.count(Source.DISCOVERED))

    def _free_up_space(self, source: Source) -> bool:
        """Whether an address of ``source`` may be added, evicting a lesser one if need be."""
        strangers = [
            (place.hinted_at, order, address)
            for order, (address, place) in enumerate(self._places.items())
            if place.source is Source.DISCOVERED and not place.dialling
        ]
        if source is Source.DISCOVERED:
            full = len(strangers) >= DISCOVERED_MAX - DISCOVERED_DIALS_MAX
        else:
            full = False
        if not full and len(self._places) < ADDRESSES_REMEMBERED_MAX:
            return True
        victim: str | None = min(strangers)[2] if strangers else None
        if victim is None and source is Source.TYPED:
            remembered = [
                (place.hinted_at, order, address)
                for order, (address, place) in enumerate(self._places.items())
                if place.source is Source.REMEMBERED
                and not place.dialling
                and (place.peer is None or place.peer not in self._connected)
            ]
            victim = min(remembered)[2] if remembered else None
        if victim is None:
            return False
        del self._places[victim]
        return True
