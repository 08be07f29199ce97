"""Fetch missing per-record keys from peers.

An entry without its loose key is as valid as one with it, for that is how erasure works; so a
peer that leaves the key out does not break the protocol, and whoever has only that peer would hold
a record that never opens. Such entries are noted as they are stored, and whoever is connected is
asked for their keys, those who connect later too. A key proves itself: the entry has its mark.

Failure table: a peer that has none is not asked again until it connects again; what was erased
meanwhile is neither asked for nor taken; a restart goes on with what is noted on the disk.

Implements ``spec/erasure.md``, clauses 14 to 16.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from typing import Annotated, Final

import msgspec

from p2pmed.engine import Instant
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.transaction import Entry
from p2pmed.replica.component import Component, MessageType
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.events import LinkUp
from p2pmed.wire.codec import Bytes32, Wire
from p2pmed.world import Disk, Space, rows_under

REQUESTED_MAX: Final = 256
"""Keys in one message: 17 kB."""
ANSWERS_MAX: Final = 32
"""To one peer within ``ANSWERS_MS``: 8,192 keys; whoever lacks more asks at the next contact."""
ANSWERS_MS: Final = 1_000
MISSING_KEY: Final = b"lacking"
"""Row of ``Space.LOCAL``, before the id of an entry whose loose key is not here. It holds the
entry's time if this device wrote it and may have to write it again, else nothing."""
_DROPPED: Final = b"dropped key "
"""Empty row of ``Space.LOCAL``, before a patient and the id of an entry whose loose key this device
has destroyed as a stranger's (``replica/county_sync/copies/stranger_keys.py``). Nobody is asked for
it."""


class LooseRequest(Wire, tag=43):
    """The loose keys of these entries, please."""

    ids: Annotated[tuple[Bytes32, ...], msgspec.Meta(min_length=1, max_length=REQUESTED_MAX)]


class LooseKeys(Wire, tag=44):
    """Those that are here, each with its entry's id."""

    keys: Annotated[tuple[tuple[Bytes32, Bytes32], ...], msgspec.Meta(max_length=REQUESTED_MAX)]


def count_missing(disk: Disk, since_ms: int, limit: int) -> int:
    """How many entries that this device wrote since then lack their key, of ``limit`` looked at."""
    rows = disk.scan(Space.LOCAL, MISSING_KEY, MISSING_KEY + b"\xff" * 33, limit=limit)
    return sum(bool(wall) and int.from_bytes(wall) >= since_ms for _, wall in rows)


def _rows_of(entry: Entry) -> tuple[bytes, bytes]:
    return MISSING_KEY + entry.id, _DROPPED + entry.envelope.subject + entry.id


class KeyBackfill(Component):
    """Notes missing keys, and asks for them; ``is_erased(entry)`` keeps a key from coming back."""

    messages = (
        MessageType(LooseRequest, "answer", price=64, is_retried=True),
        MessageType(LooseKeys, "take", price=0),
    )

    def __init__(
        self, disk: Disk, logs: AuthorLogs, device: bytes, is_erased: Callable[[Entry], bool]
    ) -> None:
        self._disk = disk
        self._device = device
        self._logs = logs
        self._is_erased = is_erased
        self._requested: dict[bytes, bytes] = {}
        """By peer: the last id it was asked for."""
        self._answered: dict[bytes, tuple[Instant, int]] = {}
        """By peer: since when answers are counted, and how many there were."""
        self._may_miss = True
        """False from a scan that found nothing until the next ``note``: each operation asks."""
        self.has_dropped = bool(self._dropped(b"", limit=1))
        """Whether a stranger's key may have been dropped here."""

    def note(self, entry: Entry, *, others_have_it: bool = False) -> None:
        """An entry is being stored without its key, or has lost it to an erasure that is void."""
        is_own = entry.author == self._device and not others_have_it
        wall = entry.envelope.wall.to_bytes(8) if is_own else b""
        self._disk.stage(Space.LOCAL, MISSING_KEY + entry.id, wall)
        self._may_miss = True

    @property
    def is_missing_any(self) -> bool:
        """Whether any key lacks here that nobody erased."""
        return self.has_dropped or self.is_asking

    @property
    def is_asking(self) -> bool:
        """Whether any key lacks for which peers are asked."""
        if self._may_miss:
            rows = self._disk.scan(Space.LOCAL, MISSING_KEY, MISSING_KEY + b"\xff" * 33, limit=1)
            self._may_miss = bool(rows)
        return self._may_miss

    def lacks(self, entry: Entry) -> bool:
        """Whether nobody erased what lacks here of ``entry``."""
        rows = _rows_of(entry) if entry.is_blank else ()
        return any(self._disk.get(Space.LOCAL, each) is not None for each in rows)

    def drop(self, entry: Entry) -> None:
        """Destroy a stranger's key, and ask nobody for it."""
        if entry.loose:
            self._logs.blank(entry)
            self._disk.scrub()
        missing, dropped = _rows_of(entry)
        self._disk.stage(Space.LOCAL, missing, None)
        self._disk.stage(Space.LOCAL, dropped, b"")
        self.has_dropped = True

    def _dropped(self, first: bytes, *, limit: int, after: bytes = b"") -> list[bytes]:
        start, end = _DROPPED + first + after, _DROPPED + first + b"\xff" * 50
        return [key for key, _ in self._disk.scan(Space.LOCAL, start, end, limit=limit)]

    def has_dropped_of(self, patient: bytes) -> bool:
        """Whether a key of this patient is dropped."""
        return self.has_dropped and bool(self._dropped(patient, limit=1))

    def dropped_patients(self) -> Iterator[bytes]:
        """Each patient of whom a key is dropped."""
        after = b""
        while rows := self._dropped(b"", limit=1, after=after):
            yield (patient := rows[0][len(_DROPPED) : -32])
            after = patient + b"\xff" * 33

    def need_again(self, patient: bytes) -> bool:
        """Note a patient's dropped keys as lacking, so that peers are asked; whether any was."""
        rows = [name for name, _ in rows_under(self._disk, Space.LOCAL, _DROPPED + patient)]
        for name in rows:
            self._disk.stage(Space.LOCAL, _DROPPED + patient + name, None)
            self._disk.stage(Space.LOCAL, MISSING_KEY + name, b"")
            self._may_miss = True
        return bool(rows)

    def put_back(self, name: bytes, key: bytes) -> bool:
        """Store the key of an entry that lacks it; ``False`` if it does not, or that is not it."""
        entry = self._logs.find(name) if key else None
        if entry is None or not entry.is_blank or self._is_erased(entry):
            return False
        if is_stored := self._logs.unblank(entry, key):
            self._unnote(entry)
        return is_stored

    def _unnote(self, entry: Entry) -> None:
        for row in _rows_of(entry):
            self._disk.stage(Space.LOCAL, row, None)

    def peer_up(self, effects: StepEffects, up: LinkUp) -> None:
        """Ask a new peer for the missing keys."""
        self.met(effects, up.peer)

    def met(self, effects: StepEffects, peer: bytes) -> None:
        """``peer`` may have what lacks: ask for it, from the first id on."""
        self._requested.pop(peer, None)
        self._send_request(effects, peer)

    def _send_request(self, effects: StepEffects, peer: bytes) -> None:
        start = MISSING_KEY + self._requested.get(peer, b"") + b"\x00" * (peer in self._requested)
        rows = self._disk.scan(Space.LOCAL, start, MISSING_KEY + b"\xff" * 33, limit=REQUESTED_MAX)
        if rows:
            ids = tuple(key[len(MISSING_KEY) :] for key, _ in rows)
            self._requested[peer] = ids[-1]
            effects.send(peer, LooseRequest(ids=ids), control=False)
        else:
            self._requested.pop(peer, None)  # more from it would be unasked

    def answer(self, effects: StepEffects, peer: bytes, request: LooseRequest) -> None:
        """Give what is here; nothing to a peer that asks all the time."""
        since, count = self._answered.get(peer, (effects.now, 0))
        if effects.now >= since + ANSWERS_MS:
            since, count = effects.now, 0
        if count >= ANSWERS_MAX:
            return
        self._answered[peer] = (since, count + 1)
        found = [self._logs.find(name) for name in request.ids]
        keys = tuple((entry.id, entry.loose) for entry in found if entry and entry.loose)
        effects.send(peer, LooseKeys(keys=keys), control=False)

    def take(self, effects: StepEffects, peer: bytes, message: LooseKeys) -> None:
        """Put keys back where they lack, and ask on; one that does not fit is passed over."""
        if peer not in self._requested:
            return
        for name, key in message.keys:
            effects.staged |= self.put_back(name, key)
        self._send_request(effects, peer)

    def forget(self, entries: Iterable[Entry]) -> None:
        """These were erased: nobody is asked for them."""
        for entry in entries:
            if self.lacks(entry):
                self._unnote(entry)

    def peer_down(self, effects: StepEffects, peer: bytes) -> None:
        """No channel to this peer any more."""
        self._answered.pop(peer, None)
        self._requested.pop(peer, None)
