"""Executing a block: entries on the state of its parent, and the content that says what came.

Rule: the same parent, tips, entries and clocks give the same content on every node, bit for bit.
The epoch is an argument: whoever calls knows which epoch a block on that parent belongs to.

What the ledger itself keeps in the state begins with a zero byte: ``00 74 lane`` (the next seq
that is not ordered yet, and the last id), ``00 63 node`` (a validator's newest clock reading),
``00 6b`` (the time to which the next block goes back),
and who decides (``epochs.py``). Byte-exact: ``spec/block.md``, sections 4 to 6.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from contextlib import nullcontext
from typing import Final

from p2pmed.consensus.interface import Header
from p2pmed.errors import InvariantError
from p2pmed.exports import collector_paused
from p2pmed.ledger import lthash
from p2pmed.ledger.block import (
    BlockBody,
    Summary,
    Tip,
    content_hash,
    order_entries,
    tips_root,
    verdict_leaf,
)
from p2pmed.ledger.epochs import begin, next_epoch_of, note_block, rules_of
from p2pmed.ledger.genesis import Genesis, ledger_id
from p2pmed.ledger.merkle import merkle_root
from p2pmed.ledger.packed.log import HEAD, PACKED, PACKED_SINCE, WriteLog, pack
from p2pmed.ledger.state import (
    BlockContext,
    Effects,
    Layer,
    Readable,
    StateMachine,
    Verdict,
    View,
    WaitingMachine,
)
from p2pmed.ledger.tombstones import LOST_ROWS
from p2pmed.ledger.transaction import GENESIS_PREV, LOST, Entry, LogKey
from p2pmed.ledger.verdict_replay import Replay
from p2pmed.limits import HLC_AHEAD_MS_MAX
from p2pmed.quorum.certificate import Epoch, epoch_digest
from p2pmed.values import MutableStruct, Value
from p2pmed.world import Disk, many_reads

TIP_ROWS: Final = b"\x00t"
_CLOCK: Final = b"\x00c"
_VOUCHED: Final = b"\x00v"
_BACK: Final = b"\x00k"
_BYTES_A_READ: Final = 512
"""Transactions read about one row for so many of their bytes."""
_LONG_READS: Final = 16
PRESENT_SINCE: Final = 7
"""From this edition on a proposer may move block time up to the seats' present time."""
BFT_EFFECTS_SINCE: Final = 8
REFERENCE_MISSING: Final = "reference_missing"


class Below(Value):
    """What a block stands on: its parent, executed."""

    parent: bytes
    state: Readable
    height: int
    time_ms: int
    total: lthash.StateHash
    stored: Readable
    """The rows that ``total`` is the sum of: packed ones as their log and pages."""
    log: WriteLog | None = None
    """That of the newest undecided block which has packed rows, if there is one."""


class Executed(MutableStruct):
    """A block that was executed and is not decided yet."""

    header: Header
    body: BlockBody
    entries: list[Entry]
    verdicts: list[Verdict]
    layer: Layer
    total: lthash.StateHash
    is_moved: bool
    """Whether its time rests on the proposer's word, which a BFT voter checks by its own clock."""
    effects: Mapping[bytes, bytes] | None
    """What an application's code did here; ``None`` if the block may carry no effects."""
    stored: Layer
    log: WriteLog | None
    """These two are as in ``Below``."""


class Executor:
    """Executes blocks of one ledger; ``is_ordered(id, state)`` says what references may name."""

    def __init__(
        self,
        genesis: Genesis,
        machine: StateMachine,
        is_ordered: Callable[[bytes, Readable], bool],
        disk: Disk,
        decided_log: Callable[[], WriteLog],
    ) -> None:
        self._decided_log = decided_log
        self._disk = disk
        self._genesis = genesis
        self._ledger = ledger_id(genesis)
        self._machine = machine
        self._is_ordered = is_ordered

    def run(
        self,
        below: Below,
        epoch: Epoch,
        *,
        view: int,
        seat: int,
        clock: int,
        tips: tuple[Tip, ...] = (),
        entries: Sequence[Entry] = (),
        tail: bool = False,
        present: int | None = None,
        effects: Effects | None = None,
        replay: Replay | None = None,
    ) -> Executed:
        """Execute ``entries``; the header names no parent view, which the engine knows.

        A ``tail`` only proves the seal below it, and leaves the state as it is but for time.
        ``present`` is the time on a quorum's clocks, and ``effects`` are the proposer's.
        """
        layer = Layer(below.state)
        if not tail:
            begin(layer, epoch, self._genesis.engine)
            note_block(layer, below.height, below.parent)
        machine = self._machine.under(rules := rules_of(layer, self._genesis.rules))
        if machine is None:
            raise InvariantError("a block under rules that this program does not know")
        ordered = order_entries(entries)
        _note_tips(layer, tips, ordered)
        self._read_clocks(layer, epoch, ordered)
        parent_ms = below.time_ms if tail else _take_parent_time(layer, below)
        least_ms = self._block_time(layer, epoch, seat, clock, parent_ms)
        time_ms = _moved_up(least_ms, present, machine.edition)
        shared = (effects or Effects()) if self._carries_effects(machine) else None
        context = BlockContext(
            network=self._genesis.network,
            ledger=self._ledger,
            height=below.height + 1,
            time_ms=time_ms,
            provisional=False,
            rules=rules,
            effects=shared,
            is_recovered=bool(self._genesis.predecessor),
            replay=replay,
        )
        reads = sum(len(entry.raw) for entry in ordered) // _BYTES_A_READ
        # A long block makes thousands of objects that end with it; each 700 would start a search.
        with collector_paused() if reads >= _LONG_READS else nullcontext():
            with many_reads(self._disk, reads):
                verdicts = [self._apply(machine, entry, layer, context) for entry in ordered]
            stored, log = self._store(layer, below, machine.edition)
        total = _total(stored, below)
        body = _content(layer, total, tips, ordered, verdicts, clock, time_ms)
        header = Header(
            version=1,
            ledger=self._ledger,
            epoch=epoch.number,
            view=view,
            height=below.height + 1,
            parent=below.parent,
            parent_view=0,
            proposer=seat,
            content=content_hash(body.summary),
        )
        made, is_moved = shared.made if shared else None, time_ms > least_ms
        return Executed(header, body, ordered, verdicts, layer, total, is_moved, made, stored, log)

    def _store(self, layer: Layer, below: Below, edition: int) -> tuple[Layer, WriteLog | None]:
        """The stored rows that a block's writes change, and the log of packed rows after it."""
        stored = Layer(below.stored)
        stored.writes, stored.added = layer.writes, layer.added
        packed = {key: value for key, value in layer.writes.items() if key[:2] == PACKED}
        if not packed or (edition < PACKED_SINCE and stored.get(HEAD) is None):
            return stored, below.log
        stored.writes = {key: value for key, value in layer.writes.items() if key not in packed}
        stored.added = {key: None for key in layer.added if key[:2] != PACKED}
        return stored, pack(packed, stored, below.log or self._decided_log(), edition)

    def _carries_effects(self, machine: StateMachine) -> bool:
        return self._genesis.engine == "raft" or machine.edition >= BFT_EFFECTS_SINCE

    def _apply(
        self, machine: StateMachine, entry: Entry, layer: Layer, context: BlockContext
    ) -> Verdict:
        if entry.is_tombstone:
            return Verdict(code=LOST, other=entry.link)
        absent = [
            ref
            for ref in entry.envelope.refs
            if not (self._is_ordered(ref, layer) or any(layer.scan(LOST_ROWS + ref)))
            and not is_vouched(layer, ref)
        ]
        if not absent:
            return machine.apply(entry, layer, context)
        if isinstance(machine, WaitingMachine):
            machine.note_absent(entry, absent, layer, context)
        return Verdict(code=REFERENCE_MISSING, other=b"")

    # --- time -----------------------------------------------------------------------------

    def _block_time(
        self, layer: Layer, epoch: Epoch, validator_index: int, clock: int, parent_ms: int
    ) -> int:
        """Median of the seats' newest readings, above the parent's time.

        A seat that has not proposed yet reads as the genesis: among few readings one faulty seat
        would be the median. In Raft nobody lies and only the leader proposes: its reading counts,
        not the stale ones of leaders before it. But a clock may be wrong and time never goes back,
        so it runs ahead of the newest reading of any other seat by a day at most.
        """
        proposer = epoch.validators[validator_index].node
        layer.put(_CLOCK + proposer, clock.to_bytes(8, "big", signed=True))
        nodes = [validator.node for validator in epoch.validators]
        if self._genesis.engine == "raft":
            others = [self._reading(layer, node) for node in nodes if node != proposer]
            latest = max(others) + HLC_AHEAD_MS_MAX if others else clock
            return max(parent_ms + 1, min(clock, latest))
        readings = sorted(self._reading(layer, node) for node in nodes)
        return max(parent_ms + 1, readings[(len(readings) - 1) // 2])

    def _reading(self, state: Readable, node: bytes) -> int:
        """The validator's newest clock reading; the genesis' time if it has given none."""
        reading = clock_in(state, node)
        return self._genesis.created if reading is None else reading

    def _read_clocks(self, layer: Layer, epoch: Epoch, ordered: Sequence[Entry]) -> None:
        """In Raft, members that do not lead tell their clock by what they write."""
        if self._genesis.engine != "raft":
            return
        walls = {entry.author: entry.envelope.wall for entry in ordered if not entry.is_tombstone}
        for validator in epoch.validators:
            wall = walls.get(validator.node)
            if wall is not None:
                layer.put(_CLOCK + validator.node, wall.to_bytes(8, "big", signed=True))


def _note_tips(layer: Layer, tips: Sequence[Tip], entries: Sequence[Entry]) -> None:
    """Store how far each log is ordered; after a tombstone it goes on from the lost id."""
    lost = {entry.id: entry.link for entry in entries if entry.is_tombstone}
    for tip in tips:
        log = tip.log_key.to_bytes()
        layer.put(TIP_ROWS + log, (tip.seq + 1).to_bytes(8, "big") + lost.get(tip.id, tip.id))
        if tip.id in lost:
            layer.put(LOST_ROWS + lost[tip.id] + log, tip.id)


def _take_parent_time(layer: Layer, below: Below) -> int:
    """The parent's time, or the one that it was set back to, which counts once."""
    if (back := layer.get(_BACK)) is None:
        return below.time_ms
    layer.delete(_BACK)
    return int.from_bytes(back, "big", signed=True)


def _moved_up(least_ms: int, present: int | None, edition: int) -> int:
    """A block's time: ``least_ms``, or the validators' later present time if the rules allow it."""
    return max(least_ms, present) if present is not None and edition >= PRESENT_SINCE else least_ms


def _total(layer: Layer, below: Below) -> lthash.StateHash:
    """The sum of the state after the writes of ``layer``."""
    old, added = below.stored.get, layer.added  # of most rows the disk need not be asked
    changes = [(key, None if key in added else old(key), new) for key, new in layer.writes.items()]
    return lthash.changed(below.total, changes)


def set_time_back(view: View, epoch: Epoch, time_ms: int) -> None:
    """Let the next block follow ``time_ms`` instead of this one's time, with new clock readings."""
    raw = time_ms.to_bytes(8, "big", signed=True)
    for key, _ in list(view.scan(_CLOCK)):
        view.put(key, raw)
    for validator in epoch.validators:
        view.put(_CLOCK + validator.node, raw)
    view.put(_BACK, raw)


def vouch(view: View, entry_id: bytes, *, holds: bool = True) -> None:
    """Let references to an entry count as met: a rule has put its rows in its stead."""
    if holds:
        view.put(_VOUCHED + entry_id, b"\x01")
    else:
        view.delete(_VOUCHED + entry_id)


def is_vouched(state: Readable, entry_id: bytes) -> bool:
    """Whether rows stand in for an entry (``vouch``)."""
    return state.get(_VOUCHED + entry_id) is not None


def clock_in(state: Readable, node: bytes) -> int | None:
    """The newest clock reading of a validator that ``state`` knows."""
    raw = state.get(_CLOCK + node)
    return None if raw is None else int.from_bytes(raw, "big", signed=True)


def ordered_log_tip(state: Readable, log_key: LogKey) -> tuple[int, bytes]:
    """The first seq of ``log_key`` that ``state`` does not order, and the id of the one before."""
    raw = state.get(TIP_ROWS + log_key.to_bytes())
    return (int.from_bytes(raw[:8], "big"), raw[8:]) if raw else (0, GENESIS_PREV)


def _content(
    layer: Layer,
    total: lthash.StateHash,
    tips: tuple[Tip, ...],
    ordered: Sequence[Entry],
    verdicts: Sequence[Verdict],
    clock: int,
    time_ms: int,
) -> BlockBody:
    """What a block says of its own execution."""
    leaves = [verdict_leaf(e.id, v) for e, v in zip(ordered, verdicts, strict=True)]
    following = next_epoch_of(layer)
    summary = Summary(
        version=1,
        clock=clock,
        time=time_ms,
        tips=tips_root(tips),
        entries=merkle_root([entry.id for entry in ordered]),
        count=len(ordered),
        verdicts=merkle_root(leaves),
        state=lthash.state_root(total),
        next_epoch=b"" if following is None else epoch_digest(following),
    )
    return BlockBody(summary=summary, tips=tips, next_epoch=following)
