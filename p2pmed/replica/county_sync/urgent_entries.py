"""Send urgent transactions ahead of their logs: announced first, shown at once, ordered later.

A clinic comes back after a week and has four thousand transactions to tell over 30 kbit/s; the
last one is an emergency referral. Its log stays gapless: nothing is appended out of turn. But the
entry proves itself, so it travels ahead in the control lane, and whoever gets it keeps and shows
it as *not connected yet* until its log arrives there. Sending its log first would not do: it is
that very log that takes a quarter of an hour.

What is urgent its type says (``Kind.urgent``), at whoever has the entry; nobody can claim it.

===========  =================================================================================
message      when
===========  =================================================================================
UrgentNames  an urgent entry is durable here, and newest first when a channel opens
UrgentRequest    one of the names is not here ``GRACE_MS`` later: what is pushed comes by itself
UrgentEntry  the answer; with the log's first entry, which proves its author
===========  =================================================================================

Rule: an entry ahead of its log is seen, and may restrict: a revocation or a recall acts on the
overlay at once. It counts for nothing else: no receipt, no ``Have`` and no
block speaks of it.

Failure table: names that nobody asks for are forgotten with the channel; an answer that was not
asked for, is not urgent, is too long or not signed by a member is dropped; a power cut keeps
what was shown; without room the oldest makes way, and comes again with its log.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from itertools import islice
from typing import Annotated, Final, TypeAlias

import msgspec

from p2pmed.engine import Instant
from p2pmed.errors import DecodeError, StorageError
from p2pmed.gossip.events import Grew
from p2pmed.identity.revocation import Revocation
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.transaction import Entry, open_entry
from p2pmed.quorum.certificate import VerifySignature
from p2pmed.replica import events
from p2pmed.replica.component import Component, MessageType
from p2pmed.replica.county_sync.routing import is_alert
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.events import LinkUp
from p2pmed.replica.network.authentication import CredentialVerifier, Linked
from p2pmed.values import MutableStruct
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes16, Wire
from p2pmed.world import Disk, Space

GRACE_MS: Final = 200
"""As in gossip: the usual way is faster on any LAN."""
NAMES_MAX: Final = 16
"""Told at once: 300 bytes when a channel opens."""
KNOWN_MAX: Final = 256
"""Urgent entries that are told of; older ones have had their time."""
AHEAD_MAX: Final = 256
AHEAD_PER_AUTHOR_MAX: Final = 32
"""Kept before their logs are here: 4 MB at most."""
AHEAD_BYTES_MAX: Final = 16 * 1024
"""A longer one waits with its log: it would itself hold up votes for many seconds."""
OPENING_BYTES_MAX: Final = 12 * 1024
"""A log's first entry: a chain of three credentials and some vote keys."""

_KNOWN: Final = b"urgent"
"""Row of ``Space.LOCAL``, before hybrid clock (8) and id: an urgent entry that is told of."""
_AHEAD: Final = b"ahead of log"
"""Row of ``Space.LOCAL``, before an id: an entry whose log is not here so far."""

Names = Annotated[tuple[Bytes16, ...], msgspec.Meta(min_length=1, max_length=NAMES_MAX)]


class UrgentNames(Wire, tag=64):
    """These urgent entries are here: the first halves of their ids."""

    names: Names


class UrgentRequest(Wire, tag=65):
    """These are not here."""

    names: Names


class UrgentEntry(Wire, tag=66):
    """One of them, and the first entry of its log."""

    opening: Annotated[bytes, msgspec.Meta(min_length=1, max_length=OPENING_BYTES_MAX)]
    entry: Annotated[bytes, msgspec.Meta(min_length=1, max_length=AHEAD_BYTES_MAX)]


UrgentMessage: TypeAlias = UrgentNames | UrgentRequest | UrgentEntry


class _Wish(MutableStruct):
    """A name that peers told and that is not here."""

    peers: list[bytes]
    """Who told it; the first is asked."""
    due: Instant | None
    """When to ask; ``None`` once that was done."""


class UrgentEntries(Component):
    """Urgent entries of one node, and those that came before their logs."""

    messages = (
        MessageType(UrgentNames, price=32),
        MessageType(UrgentRequest, price=32),
        MessageType(UrgentEntry, price=32),
    )

    def __init__(
        self,
        *,
        disk: Disk,
        network: bytes,
        verify: VerifySignature,
        logs: AuthorLogs,
        trust: CredentialVerifier,
        links: Linked,
        concerns: Callable[[bytes, bytes], bool],
    ) -> None:
        self._concerns = concerns
        """Whether a peer is told of a name: some want their own part only."""
        self._disk = disk
        self._network = network
        self._verify = verify
        self._registry = trust.registry
        self._logs = logs
        self._trust = trust
        self._links = links
        self._known: dict[bytes, bytes] = {}
        """Name -> row, the newest last."""
        self._ahead: dict[bytes, tuple[Entry, bytes]] = {}
        """Name -> entry and its log's opening."""
        self._introduces = False
        """Whether a log's opening counts ahead too, with the first entry that needs it."""
        self._wishes: dict[bytes, _Wish] = {}
        self.came = 0
        """Counts urgent entries that were new here."""
        self._given: dict[bytes, set[bytes]] = {}
        """Names that a peer has been answered on this channel."""
        rows = disk.scan(Space.LOCAL, _KNOWN, _KNOWN + b"\xff" * 41, limit=2 * KNOWN_MAX)
        for key, _ in rows:
            self._known[key[-32:-16]] = key
        for _, raw in disk.scan(Space.LOCAL, _AHEAD, _AHEAD + b"\xff" * 33, limit=AHEAD_MAX):
            size = int.from_bytes(raw[:2], "big")
            entry = open_entry(raw[2 + size :], network=network)
            self._keep(entry, raw[2 : 2 + size])

    # --- what is asked ----------------------------------------------------------------------

    @property
    def ahead(self) -> list[Entry]:
        """Entries whose logs are not here so far, in the order of their coming."""
        return [entry for entry, _ in self._ahead.values()]

    @property
    def deadline(self) -> Instant | None:
        """When to ask for what was told and did not come."""
        if not self._wishes:
            return None
        return min((wish.due for wish in self._wishes.values() if wish.due), default=None)

    # --- what happens -----------------------------------------------------------------------

    def introduce_authors(self) -> None:
        """For a node that is not told of all logs: what is ahead counts only by a known member."""
        self._introduces = True
        self._logs.ahead.clear()
        for entry, opening in list(self._ahead.values()):
            self._keep(entry, opening)

    def peer_up(self, effects: StepEffects, up: LinkUp) -> None:
        """Urgent entries go first, whatever else a new peer lacks."""
        self.announce(effects, up.peer)

    def announce(self, effects: StepEffects, peer: bytes) -> None:
        """Tell ``peer`` of the newest urgent entries that concern it."""
        announced = (name for name in reversed(self._known) if self._concerns(peer, name))
        if names := tuple(islice(announced, NAMES_MAX)):
            effects.send(peer, UrgentNames(names), control=True)

    def peer_down(self, effects: StepEffects, peer: bytes) -> None:
        """What it was to give is asked of others who told it."""
        self._given.pop(peer, None)
        for name, wish in list(self._wishes.items()):
            if peer in wish.peers:
                if wish.peers[0] == peer:
                    wish.due = Instant(0)
                wish.peers.remove(peer)
                if not wish.peers:
                    del self._wishes[name]

    def grew(self, effects: StepEffects, grown: Iterable[Grew]) -> None:
        """Entries are durable in their logs: tell of the urgent ones, and keep none twice."""
        for grew in grown:
            # They were just stored, so they are at hand and decoded.
            entries = (self._logs.entry(log_key, seq) for log_key, seq, _ in grew.entries)
            self.stored(effects, filter(None, entries), grew.source)

    def stored(self, effects: StepEffects, entries: Iterable[Entry], source: bytes | None) -> None:
        """The same for entries that are durable in their logs or as copies."""
        fresh = []
        for entry in entries:
            if entry.seq == 0:
                self._logs.ahead.pop(entry.id, None)
            if self._registry.is_urgent(entry):
                fresh.append(entry)
                if entry.id[:16] in self._ahead:
                    self._forget(entry)
                    effects.staged = True
        self._announce(effects, fresh, source)

    def _announce(self, effects: StepEffects, entries: list[Entry], source: bytes | None) -> None:
        new = [
            entry
            for entry in entries
            if entry.id[:16] not in self._known and len(entry.raw) <= AHEAD_BYTES_MAX
        ]
        for entry in new:
            key = _KNOWN + entry.envelope.hlc.to_bytes(8, "big") + entry.id
            self._known[entry.id[:16]] = key
            self._disk.stage(Space.LOCAL, key, b"")
            self._wishes.pop(entry.id[:16], None)
            effects.staged = True
        while len(self._known) > KNOWN_MAX:
            self._disk.stage(Space.LOCAL, self._known.pop(next(iter(self._known))), None)
        self.came += len(new)
        for peer in self._links if new else ():
            names = [entry.id[:16] for entry in new if self._concerns(peer, entry.id[:16])]
            if names and peer != source:
                effects.send(peer, UrgentNames(tuple(names[-NAMES_MAX:])), control=True)

    def receive(self, effects: StepEffects, peer: bytes, message: UrgentMessage) -> None:
        """A peer says something of urgent entries."""
        match message:
            case UrgentNames(names):
                for name in names:
                    self._wish(effects, peer, name)
            case UrgentRequest(names):
                for name in names:
                    self._answer(effects, peer, name)
            case UrgentEntry():
                self._take(effects, peer, message)

    def _wish(self, effects: StepEffects, peer: bytes, name: bytes) -> None:
        if name in self._known:
            return
        if name in self._wishes:
            if peer not in self._wishes[name].peers:
                self._wishes[name].peers.append(peer)
            return
        announced = [known for known, wish in self._wishes.items() if wish.peers[0] == peer]
        if len(announced) >= NAMES_MAX:
            del self._wishes[announced[0]]
        self._wishes[name] = _Wish([peer], Instant(effects.now + GRACE_MS))

    def on_deadline(self, effects: StepEffects) -> None:
        """Ask for what was told a while ago and did not come."""
        requests: dict[bytes, list[bytes]] = {}
        for name, wish in self._wishes.items():
            if effects.due(wish.due):
                wish.due = None
                requests.setdefault(wish.peers[0], []).append(name)
        for peer, names in requests.items():
            for at in range(0, len(names), NAMES_MAX):
                effects.send(peer, UrgentRequest(tuple(names[at : at + NAMES_MAX])), control=True)

    # --- by name ----------------------------------------------------------------------------

    def _answer(self, effects: StepEffects, peer: bytes, name: bytes) -> None:
        given = self._given.setdefault(peer, set())
        if name in given:
            return
        if (entry := self.find(name)) and (message := self._with_opening(entry)):
            given.add(name)
            effects.send(peer, message, control=True)

    def _with_opening(self, entry: Entry) -> UrgentEntry | None:
        if entry.id[:16] in self._ahead:
            return UrgentEntry(self._ahead[entry.id[:16]][1], entry.raw)
        first = self._logs.opening(entry.log_key)
        fits = first is not None and len(first.raw) <= OPENING_BYTES_MAX
        return UrgentEntry(first.raw, entry.raw) if first and fits else None

    def for_all(self) -> Iterator[tuple[Entry, UrgentEntry]]:
        """For a drive: the newest urgent entries that count in every ledger."""
        for entry in self.entries():
            if is_alert(self._registry, entry) and (message := self._with_opening(entry)):
                yield entry, message

    def take(self, effects: StepEffects, message: UrgentEntry) -> None:
        """Keep and show an entry that came without a channel, if it is what it says."""
        entry = self._read(message.entry)
        if entry is not None and self.find(entry.id[:16]) is None and self._is_signed(entry):
            self._show(effects, entry, message.opening, None)

    def revocation_for(self, device: bytes) -> bytes:
        """A device's revocation as an encoded ``UrgentEntry``; empty if none can be shown."""
        with suppress(StorageError):  # damaged or out of reach: another peer may have it
            for each in self._trust.revocations_of(device):
                entry = self.find(each[:16]) or self._logs.find(each)
                fits = entry is not None and len(entry.raw) <= AHEAD_BYTES_MAX
                if entry and fits and (message := self._with_opening(entry)):
                    return codec.encode(message)
        return b""

    def take_revocation(self, effects: StepEffects, shown: bytes, me: bytes) -> None:
        """``take`` what anybody has shown, if it is a revocation of the device ``me``."""
        try:
            message = codec.decode(shown, UrgentEntry)
        except DecodeError:
            return
        entry = self._read(message.entry)
        body = self._registry.body(entry) if entry else None
        if isinstance(body, Revocation) and body.subject == me:
            self.take(effects, message)

    def _take(self, effects: StepEffects, peer: bytes, message: UrgentEntry) -> None:
        """Keep and show an entry that was asked for, if it is what it says."""
        entry = self._read(message.entry)
        wish = self._wishes.get(entry.id[:16]) if entry else None
        if entry is None or wish is None or peer not in wish.peers or wish.due is not None:
            return  # nobody pays for a signature that was not asked for
        if not self._is_signed(entry):
            self._trust.shun(effects, peer)  # with its channel gone, others who told it are asked
            effects.drop(peer, "an urgent entry with a false signature")
            return
        del self._wishes[entry.id[:16]]
        self._show(effects, entry, message.opening, peer)

    def _show(self, effects: StepEffects, entry: Entry, opening: bytes, peer: bytes | None) -> None:
        if (
            self._logs.has(entry.id)
            or not self._registry.is_urgent(entry)
            or not self._is_members(entry, opening)
            or not self._free_up_space(entry)
        ):
            return
        self._keep(entry, opening)
        row = len(opening).to_bytes(2, "big") + opening + entry.raw
        self._disk.stage(Space.LOCAL, _AHEAD + entry.id, row)

        def then(later: StepEffects) -> None:
            later.notify(events.CameAhead(entry))
            self._trust.enforce(later, [entry], self._links)
            self._announce(later, [entry], peer)

        effects.when_durable(then)

    def entries(self) -> Iterator[Entry]:
        """The newest urgent entries, whether or not their logs are here."""
        return filter(None, map(self.find, self._known))

    def find(self, name: bytes) -> Entry | None:
        """The urgent entry with this name, if it is among the newest and is here."""
        if name in self._ahead:
            return self._ahead[name][0]
        return self._logs.find(self._known[name][-32:]) if name in self._known else None

    def _keep(self, entry: Entry, opening: bytes) -> None:
        self._ahead[entry.id[:16]] = entry, opening
        kind = self._registry.find(entry.envelope.kind, entry.envelope.kind_version)
        # A recall of loose goods is mergeable, so every ledger executes that too.
        if kind is not None and (kind.everywhere or kind.concerns.is_awaited):
            is_unknown = self._introduces and self._logs.opening(entry.log_key) is None
            if is_unknown and (first := self._read(opening)) is not None:
                self._logs.ahead.setdefault(first.id, first)
            self._logs.ahead[entry.id] = entry  # recalls and revocations act at once

    def _free_up_space(self, entry: Entry) -> bool:
        """An author with too many loses its oldest of that type: its log may never be fetched."""
        mine = [other for other in self.ahead if other.author == entry.author]
        if len(mine) >= AHEAD_PER_AUTHOR_MAX:
            alike = [entry, *(other for other in mine if other.kind == entry.kind)]
            oldest = min(alike, key=lambda each: each.envelope.hlc)
            if oldest is entry:
                return False
            self._forget(oldest)
        elif len(self._ahead) >= AHEAD_MAX:
            self._forget(self.ahead[0])
        return True

    def _forget(self, entry: Entry) -> None:
        del self._ahead[entry.id[:16]]
        self._logs.ahead.pop(entry.id, None)
        left = [each for each in self._logs.ahead.values() if each.log_key == entry.log_key]
        if len(left) == 1 and left[0].seq == 0:
            del self._logs.ahead[left[0].id]
        self._disk.stage(Space.LOCAL, _AHEAD + entry.id, None)

    def _is_members(self, entry: Entry, raw: bytes) -> bool:
        """Whether a member signed it that may write this type, and is not known to be revoked."""
        opening = self._read(raw)
        if opening is None or opening.log_key != entry.log_key or opening.seq != 0:
            return False
        if not self._is_signed(opening):
            return False
        member = self._trust.opened_by(opening)
        kind = self._registry.find(entry.envelope.kind, entry.envelope.kind_version)
        if member is None or kind is None or self._trust.is_revoked(entry.author):
            return False
        return not kind.roles or not kind.roles.isdisjoint(member.roles)

    def _read(self, raw: bytes) -> Entry | None:
        """The entry, if it is spelled like one."""
        try:
            return open_entry(raw, network=self._network)
        except DecodeError:
            return None

    def _is_signed(self, entry: Entry) -> bool:
        return self._verify(entry.author, entry.signature, entry.to_be_signed)
