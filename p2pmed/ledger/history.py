"""Old entries and blocks that a disk has dropped, read as if they were still there.

They are dropped in *runs*: of 32 places of one log or ledger, those that may go. A run leaves one
row with the hash of what went, and with its loose keys, which no copy has. So a copy need not be
trusted, and an erasure need not reach it.

Rules:

* A dropped row is never absent: reading it gives its bytes, or raises ``OutOfReach``.
* Writing a dropped row takes it out of its run and destroys its key there, in the same commit.

Implements ``spec/store.md``, section 7.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from itertools import islice
from typing import Final, Protocol

from msgspec import msgpack

from p2pmed.errors import OutOfReach
from p2pmed.values import Redacted, replace
from p2pmed.wire import cose
from p2pmed.wire.hashing import labelled_digest
from p2pmed.world import Space

RUN: Final = 32
KEY_BYTES: Final = {Space.ENTRY: 12, Space.BLOCK: 40}
"""The spaces whose rows are dropped; their keys end with a number of 8 bytes."""
_STAYS, _DROPPED, _REPLACED = range(3)
_END: Final = b"\xff" * 41


class Rows(Protocol):
    """The reading half of a ``world.Disk``."""

    def get(self, space: Space, key: bytes) -> bytes | None:
        """The value, or ``None``."""

    def scan(
        self, space: Space, start: bytes, end: bytes, *, limit: int, reverse: bool = False
    ) -> list[tuple[bytes, bytes]]:
        """At most ``limit`` rows in key order."""


class Run(Redacted, array_like=True):
    """A row of ``Space.HISTORY``. It keeps its length, so that it is overwritten where it lies."""

    digest: bytes
    piece: bytes
    """Names where its copy is; empty if all its rows stay."""
    places: bytes
    """For each place: whether its row stays, is dropped, or was replaced after that."""
    keys: tuple[bytes, ...]
    """For each place: the loose key of a dropped entry, if it had one."""

    @classmethod
    def of(cls, rows: Mapping[int, bytes], keys: Mapping[int, bytes], piece: bytes) -> Run:
        """The run that drops ``rows``, which have no loose keys, by their places in it."""
        places = bytes(_DROPPED if at in rows else _STAYS for at in range(RUN))
        return cls(
            hash_of(rows.values()), piece, places, tuple(keys.get(n, b"") for n in range(RUN))
        )

    @property
    def copied(self) -> list[int]:
        """The places that its hash and its copies cover."""
        return [at for at, state in enumerate(self.places) if state != _STAYS]

    @property
    def dropped(self) -> list[int]:
        """Those of them that have not been written since."""
        return [at for at, state in enumerate(self.places) if state == _DROPPED]


class Copies(Protocol):
    """Where dropped rows are."""

    def read(self, near: Rows, name: bytes, run: Run) -> Mapping[int, bytes]:
        """A run's rows by place, checked against its hash. Raises ``OutOfReach``."""

    def close(self) -> None:
        """End its connections."""


def hash_of(rows: Iterable[bytes]) -> bytes:
    """Of a run's rows, in their order."""
    return labelled_digest("p2pmed run", b"".join(len(row).to_bytes(4) + row for row in rows))


def run_name(space: Space, key: bytes) -> bytes:
    """The key of the run that a row belongs to."""
    return bytes([space]) + key[:-1] + bytes([key[-1] - key[-1] % RUN])


def key_in(name: bytes, at: int) -> bytes:
    """The key of the row at a place of the run ``name``."""
    return name[1:-1] + bytes([name[-1] + at])


def run_at(near: Rows, name: bytes) -> Run | None:
    """The run with this key."""
    raw = near.get(Space.HISTORY, name)
    return None if raw is None else msgpack.decode(raw, type=Run)


def runs_of(
    near: Rows, space: Space, start: bytes = b"", end: bytes = _END, *, reverse: bool = False
) -> Iterator[tuple[bytes, Run]]:
    """The runs that may have rows with ``start <= key < end``."""
    size, head = KEY_BYTES[space], bytes([space])
    low, high = run_name(space, start[:size]) if len(start) >= size else head + start, head + end
    while rows := near.scan(Space.HISTORY, low, high, limit=4, reverse=reverse):
        yield from ((name, msgpack.decode(raw, type=Run)) for name, raw in rows)
        if len(rows) < 4:
            return
        low, high = (low, rows[-1][0]) if reverse else (rows[-1][0] + b"\x00", high)


def holding(near: Rows, space: Space, key: bytes) -> Run | None:
    """The run that has dropped a row; ``None`` if reading it needs no copy."""
    run = run_at(near, run_name(space, key)) if KEY_BYTES.get(space) == len(key) else None
    return run if run is not None and run.places[key[-1] % RUN] == _DROPPED else None


def near_rows(disk: Rows) -> Rows:
    """The rows of a disk without those that it has dropped."""
    return getattr(disk, "near", disk)


class History:
    """The rows of ``near``, with those that it has dropped."""

    def __init__(self, near: Rows, copies: Copies | None) -> None:
        self._near, self._copies = near, copies

    def get(self, space: Space, key: bytes) -> bytes | None:
        """As ``world.Disk.get``. Raises ``OutOfReach``."""
        value = self._near.get(space, key)
        if value is None and (run := holding(self._near, space, key)) is not None:
            return self._read(run_name(space, key), run, key[-1] % RUN)
        return value

    def scan(
        self, space: Space, start: bytes, end: bytes, *, limit: int, reverse: bool = False
    ) -> list[tuple[bytes, bytes]]:
        """As ``world.Disk.scan``; only rows of the answer are fetched. Raises ``OutOfReach``."""
        rows = self._near.scan(space, start, end, limit=limit, reverse=reverse)
        if space not in KEY_BYTES:
            return rows
        if rows and len(rows) == limit:  # nothing beyond them can be in the answer
            start, end = (rows[-1][0], end) if reverse else (start, rows[-1][0])
        dropped = (
            (key, (name, run, at))
            for name, run in runs_of(self._near, space, start, end, reverse=reverse)
            for at in sorted(run.dropped, reverse=reverse)
            if start <= (key := key_in(name, at)) < end
        )
        if not (far := dict(islice(dropped, limit))):
            return rows
        near = dict(rows)
        keys = sorted(near.keys() | far.keys(), reverse=reverse)[:limit]
        return [(key, near[key] if key in near else self._read(*far[key])) for key in keys]

    def without(self, space: Space, key: bytes) -> tuple[bytes, bytes] | None:
        """The row of ``Space.HISTORY`` to stage with a write of this row, if it is dropped."""
        if (run := holding(self._near, space, key)) is None:
            return None
        at, places, keys = key[-1] % RUN, bytearray(run.places), list(run.keys)
        places[at], keys[at] = _REPLACED, bytes(len(keys[at]))
        changed = replace(run, places=bytes(places), keys=tuple(keys))
        return run_name(space, key), msgpack.encode(changed)

    def _read(self, name: bytes, run: Run, at: int) -> bytes:
        if self._copies is None:
            raise OutOfReach
        raw = self._copies.read(self._near, name, run)[at]
        return cose.with_loose(raw, run.keys[at]) if run.keys[at] else raw
