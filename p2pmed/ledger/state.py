"""The seam between order and meaning: what a state machine sees, and what it answers.

The ledger calls a ``StateMachine`` it does not know. It hands over entries in the decided
order, each with a ``View`` of the state so far; the machine writes through the view and
answers with a ``Verdict``. A refused entry has written nothing and blocks none behind it.

Layers: the durable state, one layer per executed but not yet final block, and one overlay
for what is provisional. A layer reads through to the one below.
"""

from __future__ import annotations

from bisect import bisect_left, insort
from collections.abc import Callable, Iterator, Mapping, Sequence
from enum import StrEnum
from functools import partial
from itertools import islice
from typing import Final, Protocol, TypeAlias, runtime_checkable

from p2pmed.ledger.ranges import EmptyRanges, Step, merge_step, walk
from p2pmed.ledger.transaction import Entry
from p2pmed.ledger.verdict_replay import Replay
from p2pmed.values import Value, field

__all__ = [
    "APPLIED",
    "BlockContext",
    "Layer",
    "Readable",
    "StateMachine",
    "Verdict",
    "VerdictStatus",
    "View",
]

APPLIED: Final = "applied"
CARRIED: Final = "carried"
UNSORTED_MAX: Final = 512
"""Written keys that a scan walks one by one before it sorts them in."""
_INSERTED_MAX: Final = 32
"""So few keys are put into their places one by one, which is cheaper than sorting all."""


class VerdictStatus(StrEnum):
    """Whether a ledger applied a transaction, rejected it, or is not the one to judge it."""

    APPLIED = "applied"
    REFUSED = "refused"
    ELSEWHERE = "elsewhere"
    """Another ledger executes it. This one has not applied it, and does not know that verdict."""

    @classmethod
    def of(cls, code: str) -> VerdictStatus:
        """Map a transaction's result code to its status, such as applied or refused."""
        return cls.APPLIED if code == APPLIED else cls.ELSEWHERE if code == CARRIED else cls.REFUSED


class Verdict(Value, kw_only=True):
    """The outcome of executing a ledger transaction, such as applied or rejected with a reason.

    It is the same on every node.
    A transaction may also be left for another ledger to execute.
    """

    code: str
    """``applied``, or the name of the rejection."""
    other: bytes = b""
    """The id of the transaction that this one contradicts, if one does."""

    @property
    def applied(self) -> bool:
        """Whether the transaction took effect in this ledger.

        ``False`` does not mean that it was refused: see ``status``.
        """
        return self.code == APPLIED

    @property
    def is_refused(self) -> bool:
        """Whether a ledger rule rejected the transaction.

        ``False`` does not mean that it was applied: see ``status``.
        """
        return self.status is VerdictStatus.REFUSED

    @property
    def status(self) -> VerdictStatus:
        """Whether the ledger applied the transaction, rejected it, or does not judge it."""
        return VerdictStatus.of(self.code)


class Effects(Value):
    """What an application's code did in one block, by entry id (``spec/machines.md``, 5).

    A proposer sends them with its block, for validators that do not run that code themselves.
    """

    given: Mapping[bytes, bytes] = field(default_factory=dict)
    """From the proposer."""
    made: dict[bytes, bytes] = field(default_factory=dict)
    """Filled in by the types that ran the code here."""
    is_binding: bool = True
    """Whether ``given`` replaces running the code (Raft), or only code that cannot run (BFT)."""
    omits: bool = False
    """Whether a command without a given effect is left unrun, as an unfit proposer left it."""


class BlockContext(Value, kw_only=True):
    """Where and when an entry is applied."""

    network: bytes
    ledger: bytes
    """Empty on a node that has no ledger yet."""
    height: int
    time_ms: int
    """Block time; on the overlay the best estimate of it, which may only restrict."""
    provisional: bool
    """On the overlay of what is not yet final."""
    rules: bytes = b""
    """Names the rules in force (32 bytes); empty without a ledger."""
    effects: Effects | None = None
    """Set while a block of a Raft ledger is executed."""
    line: tuple[bytes, ...] = ()
    """In a county's anchor: the ledger whose order is followed, and those that it succeeds."""
    imported: tuple[tuple[bytes, ...], ...] = ()
    """In a merge: the imported ledger, then any that it had imported; each like ``line``."""
    is_recovered: bool = False
    """Whether the executing ledger is the successor of another."""
    replay: Replay | None = None
    """Internal: set while a block is built or checked."""


class Readable(Protocol):
    """Read-only access to the ledger's key-value state."""

    def get(self, key: bytes) -> bytes | None:
        """The value under ``key``."""

    def scan(self, prefix: bytes) -> Iterator[tuple[bytes, bytes]]:
        """All rows whose key begins with ``prefix``, in key order."""


class View(Readable, Protocol):
    """The ledger's key-value state, as a type's rules read and write it."""

    def put(self, key: bytes, value: bytes) -> None:
        """Set a row."""

    def add(self, key: bytes, value: bytes) -> None:
        """Insert a row that is certainly new, because its key includes the transaction's id."""

    def delete(self, key: bytes) -> None:
        """Remove a row; nothing happens if there is none."""


class StateMachine(Protocol):
    """What gives the sequence its meaning; deterministic, without clock or dice."""

    @property
    def rules_hash(self) -> bytes:
        """Names the exact rules (32 bytes); validators that do not know them do not vote."""

    @property
    def edition(self) -> int:
        """The edition of p2pmed's own rules that it judges by."""

    @property
    def rules_known(self) -> tuple[bytes, ...]:
        """All rules that this program can judge by, newest first."""

    def under(self, rules: bytes) -> StateMachine | None:
        """The same machine judging by ``rules``; ``None`` if this program does not know them."""

    def apply(self, entry: Entry, view: View, context: BlockContext) -> Verdict:
        """Apply one entry. Refused: nothing was written. Never raises on an entry's account."""


@runtime_checkable
class WaitingMachine(Protocol):
    """A ``StateMachine`` that can execute an entry later, once what it refers to has come."""

    def note_absent(
        self, entry: Entry, absent: Sequence[bytes], view: View, context: BlockContext
    ) -> None:
        """Called instead of ``apply`` if the ``refs`` in ``absent`` are not ordered."""


Weight: TypeAlias = Callable[[Entry, Readable], int]
"""How many ordinary entries this one counts for; it only paces the work."""


def ordinary(entry: Entry, state: Readable) -> int:
    """The ``Weight`` where all entries cost about the same."""
    return 1


class EmptyState:
    """A ``Readable`` with no rows."""

    def get(self, key: bytes) -> bytes | None:
        """Always ``None``."""
        return None

    def scan(self, prefix: bytes) -> Iterator[tuple[bytes, bytes]]:
        """No rows."""
        return iter(())


class Layer:
    """Writes over a ``Readable``, which stays as it is; also a ``View``."""

    def __init__(self, below: Readable) -> None:
        self.below = below
        self.writes: dict[bytes, bytes | None] = {}
        self.added: dict[bytes, None] = {}
        """Written keys that nothing below has: nobody need look for them there."""
        self._sorted: list[bytes] = []
        """The oldest keys of ``writes``, in order; a dict keeps its order, so the rest is newer."""
        self._sorted_of = self.writes
        self._walked = 0
        """Unsorted keys that scans have walked: once that has cost a sorting, they are sorted."""
        self._empty: EmptyRanges | None = None
        """What ``step`` has found deleted, here or below."""

    def get(self, key: bytes) -> bytes | None:
        """The newest value: this layer's, else what lies below."""
        at: Readable = self
        while isinstance(at, Layer):  # blocks that wait for the disk are dozens of layers
            if key in at.writes:
                return at.writes[key]
            at = at.below
        return at.get(key)

    def put(self, key: bytes, value: bytes) -> None:
        """Set a row in this layer."""
        self.writes[key] = value
        if self._empty is not None:
            self._empty.fill(key)

    def add(self, key: bytes, value: bytes) -> None:
        """Set a row that is new, in this layer."""
        self.put(key, value)
        self.added[key] = None

    def delete(self, key: bytes) -> None:
        """Hide a row in this layer."""
        self.writes[key] = None

    def scan(self, prefix: bytes) -> Iterator[tuple[bytes, bytes]]:
        """Merge of this layer and what lies below, in key order.

        It reads all rows first, so a rule may write while it iterates; ``scan_from`` is lazy.
        """
        bottom, layers = layers_of(self)
        if not layers:  # all is final, as mostly between two writes
            yield from [*bottom.scan(prefix)]
            return
        rows = dict(bottom.scan(prefix))
        for layer in layers:
            for key in layer._keys(prefix):
                value = layer.writes[key]
                if value is None:
                    rows.pop(key, None)
                else:
                    rows[key] = value
        yield from sorted(rows.items())

    def step(self, prefix: bytes, start: bytes, count: int) -> Step:
        """Read the next few rows of ``scan_from``."""
        bottom, layers = layers_of(self)
        starts = []
        for layer in reversed(layers):  # what is empty in a layer need not be read below it
            layer._sort()
            starts.append(start := layer._empty.skip(start) if layer._empty else start)
        found = _step_of(bottom, prefix, start, count) if start.startswith(prefix) else ([], None)
        for layer, first in zip(layers, reversed(starts), strict=True):
            found = merge_step(found, [(layer._sorted, layer.writes)], prefix, first, count)
            if not found[0] and found[1] is not None:
                layer._empty = layer._empty or EmptyRanges()
                layer._empty.note(first, found)
        return found

    def _unsorted(self) -> int:
        """Count the newest keys of ``writes``, which ``_sorted`` lacks."""
        if self._sorted_of is not self.writes:
            self._sorted, self._sorted_of, self._empty = [], self.writes, None
        return len(self.writes) - len(self._sorted)

    def _sort(self) -> None:
        newer, self._walked = self._unsorted(), 0
        if newer > _INSERTED_MAX:
            self._sorted += islice(reversed(self.writes), newer)
            self._sorted.sort()
        else:
            for key in islice(reversed(self.writes), newer):
                insort(self._sorted, key)

    def _keys(self, prefix: bytes) -> Iterator[bytes]:
        """Written keys that begin with ``prefix``: an overlay of a long import has many."""
        newer = self._unsorted()
        self._walked += newer
        if newer > UNSORTED_MAX or (newer and self._walked > len(self.writes) + UNSORTED_MAX):
            self._sort()
            newer = 0
        for place in range(bisect_left(self._sorted, prefix), len(self._sorted)):
            if not self._sorted[place].startswith(prefix):
                break
            yield self._sorted[place]
        for key in islice(reversed(self.writes), newer):
            if key.startswith(prefix):
                yield key


def layers_of(state: Readable) -> tuple[Readable, list[Layer]]:
    """Split a ledger state into its base and its overlays of writes, the lowest first."""
    layers = []
    while isinstance(state, Layer):
        if state.writes:
            layers.append(state)
        state = state.below
    return state, layers[::-1]


def scan_from(
    state: Readable, prefix: bytes, start: bytes = b"", wanted: int = 0
) -> Iterator[tuple[bytes, bytes]]:
    """Iterate lazily over the rows with ``prefix`` from the key ``start``, in key order.

    Over an application's rows it costs what it returns. Rows that are written meanwhile may or may
    not be seen.
    """
    return walk(partial(_step_of, state), prefix, start, wanted)


def _step_of(state: Readable, prefix: bytes, start: bytes, count: int) -> Step:
    """A state that cannot seek gives all its rows in one step."""
    if (step := getattr(state, "step", None)) is not None:
        found: Step = step(prefix, start, count)
        return found
    return [row for row in state.scan(prefix) if row[0] >= start], None
