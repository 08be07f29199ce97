"""What a county makes of its villages: import in the village's own order, verdicts, anchors.

A county's ledger orders the same author logs as its villages do. Mergeable facts and control
facts (recalls, revocations) count there as soon as the county orders them. What can be spent
once was written for a village's ledger, and the county does not reorder it: it is *carried*
until a ``county.anchor`` brings that ledger's certified blocks, which are then executed in the
village's order on the county's state. Two villages that each dispensed the same pack meet here:
the later one is refused with the id of the earlier, a discrepancy that people resolve.

An anchor names what it covers and what was refused. Every county validator executes it again
and refuses it if the result differs, so its certificate certifies the verdicts.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Annotated, Final, Protocol

import msgspec

from p2pmed.kinds.concerns import CONCERNS_LOCAL
from p2pmed.kinds.declarations import transaction
from p2pmed.kinds.entry_ids import EntryId, OptionalEntryId
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Kind
from p2pmed.kinds.tables import Table
from p2pmed.kinds.traits import TransactionTrait
from p2pmed.ledger.epochs import epoch_of
from p2pmed.ledger.state import BlockContext, Layer, Readable, Verdict, View
from p2pmed.ledger.tombstones import without_lost
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.ledger.verdict_replay import FAILURES_KEPT_SINCE, Replay
from p2pmed.limits import PROPOSED_ENTRIES_MAX
from p2pmed.mesh import postponed_steps
from p2pmed.mesh.failed_spends import failed_in
from p2pmed.mesh.membership import is_revoked, revocations_of
from p2pmed.mesh.merged_calls import MergedCalls
from p2pmed.mesh.news import NEWS
from p2pmed.mesh.outcomes import (
    awaited_by,
    execute_cut_off,
    execute_spend,
    is_awaited,
    is_spend,
    keeps_outcomes,
    note_refused_spend,
    outcome_of,
    take_witness,
    waits_for_witness,
)
from p2pmed.mesh.reclaims import RECLAIM_TYPE, execute_reclaimed, reclaims
from p2pmed.quorum.certificate import Epoch, Validator
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes32, NonNegativeInt, Text, Wire
from p2pmed.wire.hashing import labelled_digest

if TYPE_CHECKING:
    from p2pmed.mesh.machine import MedicalMachine

ANCHOR_TYPE: Final = "county.anchor"
_COUNTYS_OWN: Final = (ANCHOR_TYPE, NEWS)
"""The county's transaction types that need no anchor, though a full replica orders them too."""
REFUSED_PER_ANCHOR_MAX: Final = 512
REFUSALS_KEPT_SINCE: Final = 8
BLOCKS_PER_ANCHOR_MAX: Final = 256
ENTRIES_PER_ANCHOR_MAX: Final = 4_096
"""Executed at one go, while everything else on the node waits: as many as one block orders."""
_TABLE: Final = b"an"
_NOBODY: Final = labelled_digest("closed ledger", b"")
"""A public vote key whose secret half nobody has."""
_PLANNED: Final = bytes(32)
"""Stands for the id of an anchor that is not written yet."""


class Refused(Wire):
    """One village transaction that the county refuses."""

    id: EntryId
    code: Text
    other: OptionalEntryId
    """The transaction it contradicts; empty if none."""


class Anchor(Wire):
    """The county has executed ``ledger`` from above ``start`` up to ``height``."""

    ledger: Bytes32
    start: NonNegativeInt
    height: NonNegativeInt
    head: Bytes32
    """Digest of the village's header at ``height``."""
    refused: Annotated[tuple[Refused, ...], msgspec.Meta(max_length=REFUSED_PER_ANCHOR_MAX)]


class _Row(Wire):
    height: NonNegativeInt
    head: Bytes32


class _Closed(Wire):
    into: Bytes32


_CLOSED: Final = Table("closed_ledger", _Closed, b"cz")
"""Key: ledger (32)."""


class VillageBlock(Protocol):
    """One certified block of a village, its entries in the decided order."""

    @property
    def height(self) -> int: ...
    @property
    def time_ms(self) -> int: ...
    @property
    def digest(self) -> bytes: ...
    @property
    def entries(self) -> list[Entry]: ...
    @property
    def tips(self) -> list[tuple[LogKey, int]]:
        """The last seq of each log that the block orders."""
        ...

    @property
    def verdict_root(self) -> bytes: ...
    @property
    def next_epoch(self) -> Epoch | None: ...


class Villages(Protocol):
    """Certified village blocks that this node holds with their bodies."""

    def blocks(self, ledger: bytes, start: int, height: int) -> Iterator[VillageBlock]:
        """Blocks ``start < h <= height`` in order; stops early where one is not here."""

    def line(self, ledger: bytes) -> tuple[bytes, ...]:
        """A ledger and those that it succeeds, the oldest last."""

    def first_verdict(self, home: bytes, entry_id: bytes) -> str:
        """Why a decided block of the home ledger refused an entry; empty if none did."""

    def epoch_at(self, ledger: bytes, height: int) -> Epoch:
        """The seats that certified a block which is here."""

    def ordered_below(self, ledger: bytes, entry_id: bytes, height: int) -> bool:
        """Whether ``ledger`` ordered an entry in a block below ``height``."""

    def find(self, entry_id: bytes) -> Entry | None:
        """An entry, if its body is here."""

    def place(self, entry_id: bytes) -> tuple[LogKey, int] | None:
        """The log and seq of an entry, also of one whose body is not here."""

    def height_of(self, ledger: bytes, entry: Entry) -> int | None:
        """The height at which ``ledger`` ordered ``entry``, if that block is here."""


def anchored_height(view: Readable, ledger: bytes) -> int:
    """Height up to which the county has executed ``ledger``."""
    raw = view.get(_TABLE + ledger)
    return codec.decode(raw, _Row).height if raw else 0


def closing_epoch(epoch: Epoch, into: bytes) -> Epoch:
    """The epoch that ends a ledger: its one seat names the ledger that takes it in."""
    validator = Validator(node=into, vote_key=_NOBODY)
    return Epoch(ledger=epoch.ledger, number=epoch.number + 1, liars=0, validators=(validator,))


def absorbing_ledger(epoch: Epoch | None) -> bytes:
    """The ledger that takes in the one whose next epoch this is; empty if that one goes on."""
    closes = epoch is not None and [validator.vote_key for validator in epoch.validators] == [
        _NOBODY
    ]
    return epoch.validators[0].node if epoch is not None and closes else b""


class Lines(Protocol):
    """How the known ledgers follow each other."""

    def relatives(self, ledger: bytes) -> Sequence[bytes]:
        """A ledger and those that it was restored from or as, the newest last."""

    def epoch(self, ledger: bytes) -> Epoch | None:
        """Who decides next in a ledger."""


def open_ledger(lines: Lines, ledger: bytes) -> bytes:
    """Return the id of the ledger that ``ledger`` was finally merged into, or else its own id."""
    seen = []
    while ledger not in seen and (into := absorbing_ledger(lines.epoch(ledger))):
        seen.append(ledger)
        ledger = into
    return ledger


def deciding_ledger(lines: Lines, ledger: bytes, home: bytes) -> bytes:
    """The ledger in which ``ledger`` goes on after restores and merges, for a node in ``home``."""
    seen = []
    while ledger not in seen:
        seen.append(ledger)
        relatives = lines.relatives(ledger)
        latest = home if home and home in relatives else relatives[-1]
        ledger = absorbing_ledger(lines.epoch(latest)) or latest
    return ledger


def is_closed(view: Readable, ledger: bytes) -> bool:
    """Whether ``ledger`` has closed, and was executed here to its end."""
    return _CLOSED.get(view, ledger) is not None


def continued_in(view: Readable, ledger: bytes) -> bytes:
    """The ledger that now decides for ``ledger``: itself, or the one that it has merged into."""
    seen = []
    while ledger not in seen and (row := _CLOSED.get(view, ledger)) is not None:
        seen.append(ledger)
        ledger = row.into
    return ledger


def closed_ledgers(view: Readable) -> list[bytes]:
    """All ledgers that have closed, and were executed here to their ends."""
    return [ledger for ledger, _ in _CLOSED.scan(view)]


def note_executed(view: View, ledger: bytes, block: VillageBlock) -> None:
    """Store that another ledger was executed here up to ``block``."""
    view.put(_TABLE + ledger, codec.encode(_Row(height=block.height, head=block.digest)))
    if into := absorbing_ledger(block.next_epoch):
        _CLOSED.put(view, _Closed(into), ledger)


def is_witnessed(entry: Entry, height: int, state: Readable, villages: Villages) -> bool:
    """Whether a village ordered a revoked device's entry before it heard of the revocation.

    Its word counts only if the revoked seats could not have certified that block alone.
    """
    if not is_revoked(state, entry.author):
        return False
    ledger = entry.envelope.ledger
    epoch = villages.epoch_at(ledger, height)
    if sum(is_revoked(state, validator.node) for validator in epoch.validators) >= epoch.quorum:
        return False
    revocations = revocations_of(state, entry.author)
    return not any(villages.ordered_below(ledger, each, height + 1) for each in revocations)


def _check(act: Act[Anchor], view: View) -> Rejection | None:
    if anchored_height(view, act.body.ledger) != act.body.start:
        return Rejection.ANCHOR_STALE
    blocks = act.body.height - act.body.start
    return None if 0 < blocks <= BLOCKS_PER_ANCHOR_MAX else Rejection.ANCHOR_STALE


@transaction(
    ANCHOR_TYPE,
    Anchor,
    _check,
    roles=frozenset({"county", "hospital"}),
    concerns=CONCERNS_LOCAL,
    traits=(TransactionTrait.AUTOMATIC, TransactionTrait.READ_TO_LOOK_BACK),
)
def _anchor(act: Act[Anchor], view: View) -> None:
    """Refused if it does not start where the last one of that ledger ended, if it covers more than
    256 blocks, or if executing the blocks gives other verdicts than it states.
    """
    row = _Row(height=act.body.height, head=act.body.head)
    view.put(_TABLE + act.body.ledger, codec.encode(row))


KINDS: Final[tuple[Kind[Anchor], ...]] = (_anchor,)


class CountyMachine:
    """The state machine of a county: the medical one, and anchors executed."""

    def __init__(self, inner: MedicalMachine, villages: Villages) -> None:
        self._inner = inner
        self._registry = inner.registry
        self._villages = villages
        self._keeps_outcomes = keeps_outcomes(inner.registry)
        self._reclaims = reclaims(inner.registry)
        self._postpones = postponed_steps.postpones(inner.registry)
        self.merged = MergedCalls(inner.registry, villages, self._run_again)

    @property
    def rules_hash(self) -> bytes:
        """As the medical machine's."""
        return self._inner.rules_hash

    @property
    def edition(self) -> int:
        """The edition of p2pmed's own rules that it judges by."""
        return self._inner.edition

    @property
    def rules_known(self) -> tuple[bytes, ...]:
        """As the medical machine's."""
        return self._inner.rules_known

    def under(self, rules: bytes) -> CountyMachine | None:
        """A county's machine that judges by ``rules``; ``None`` if they are unknown here."""
        if rules == self.rules_hash:
            return self
        inner = self._inner.under(rules)
        return None if inner is None else CountyMachine(inner, self._villages)

    def apply(self, entry: Entry, view: View, context: BlockContext) -> Verdict:
        """Apply one entry; an anchor applies its village's blocks first."""
        if entry.kind != ANCHOR_TYPE or context.provisional:
            return self._inner.apply(entry, view, context)
        body = self._registry.body(entry)
        if not isinstance(body, Anchor):
            return Verdict(code=Rejection.MALFORMED.value)
        layer = Layer(view)
        verdict = self._inner.apply(entry, layer, context)
        if not verdict.applied:
            return verdict
        again = self.execute(
            layer, context.network, body.ledger, body.start, body.height, entry.id, context.replay
        )
        if again is None or again != body:
            return Verdict(code=Rejection.ANCHOR_MISMATCH.value)
        for key, value in layer.writes.items():
            if value is None:
                view.delete(key)
            else:
                view.put(key, value)
        return verdict

    def plan(
        self,
        state: Layer,
        network: bytes,
        ledger: bytes,
        height: int,
        *,
        needed: int = 0,
    ) -> Anchor | None:
        """The next anchor of ``ledger`` on ``state``, up to ``height``; ``None`` if nothing.

        Blocks that order nothing but anchors wait for one that does, or until they fill an
        anchor: a village orders the county's anchors, too, and each would call for the next.
        Those up to ``needed``, which a successor begins with, do not wait.
        The anchor is executed on ``state``, so that the next one can be planned on top of it.
        """
        start = anchored_height(state, ledger)
        end = min(height, start + BLOCKS_PER_ANCHOR_MAX)
        news = (e for block in self._villages.blocks(ledger, start, end) for e in block.entries)
        may_wait = needed <= start and end - start < BLOCKS_PER_ANCHOR_MAX
        if may_wait and all(entry.kind in _COUNTYS_OWN for entry in news):
            return None
        return self.execute(
            state, network, ledger, start, self._light_end(state, ledger, start, end)
        )

    def _light_end(self, state: Readable, ledger: bytes, start: int, end: int) -> int:
        """Where an anchor ends so that its heavy entries take as long as one block at most."""
        extra = 0
        for block in self._villages.blocks(ledger, start, end):
            extra += sum(self._registry.weight(entry, state) - 1 for entry in block.entries)
            if extra > PROPOSED_ENTRIES_MAX:
                return max(start + 1, block.height - 1)
        return end

    def is_due(self, state: Readable, ledger: bytes, height: int) -> bool:
        """Whether blocks of ``ledger`` up to ``height`` hold what a county should anchor."""
        start = anchored_height(state, ledger)
        held = start
        for block in self._villages.blocks(ledger, start, height):
            if any(entry.kind not in _COUNTYS_OWN for entry in block.entries):
                return True
            held = block.height
        return held < height

    def execute(
        self,
        layer: Layer,
        network: bytes,
        ledger: bytes,
        start: int,
        height: int,
        by: bytes = _PLANNED,
        replay: Replay | None = None,
    ) -> Anchor | None:
        """Run blocks ``start < h <= height`` on ``layer``, as far as the county is ready.

        It stops before a block whose entries the county's own ledger has not ordered yet.
        """
        refused: list[Refused] = []
        done, head, executed = start, b"", 0
        for block in self._villages.blocks(ledger, start, height):
            executed += len(block.entries)
            large = len(refused) + len(block.entries) > REFUSED_PER_ANCHOR_MAX
            if done > start and (large or executed > ENTRIES_PER_ANCHOR_MAX):
                break
            if not all(is_ordered_here(layer, log_key, seq) for log_key, seq in block.tips):
                break
            if (entries := without_lost(layer, block.entries)) is None:
                break
            if any(self.merged.lacking(entries, ledger, layer)):
                break
            context = BlockContext(
                network=network,
                ledger=ledger,
                height=block.height,
                time_ms=block.time_ms,
                provisional=False,
                line=self.merged.line(ledger),
                replay=replay,
            )
            for entry, verdict in self._verdicts(block, entries, layer, context, by):
                if verdict is not None and not verdict.applied:
                    refused.append(Refused(id=entry.id, code=verdict.code, other=verdict.other))
                    if self._inner.edition >= REFUSALS_KEPT_SINCE:
                        note_refused_spend(layer, entry, verdict)
                self.merged.follow(entry, layer, context)
            if self._keeps_outcomes and absorbing_ledger(block.next_epoch):
                note_executed(layer, ledger, block)
            done, head = block.height, block.digest
        if done == start:
            return None
        self.merged.catch_up(layer, context, start)
        kept = tuple(refused[:REFUSED_PER_ANCHOR_MAX])
        return Anchor(ledger=ledger, start=start, height=done, head=head, refused=kept)

    def _verdicts(
        self,
        block: VillageBlock,
        entries: Sequence[Entry],
        layer: Layer,
        context: BlockContext,
        by: bytes,
    ) -> Iterator[tuple[Entry, Verdict | None]]:
        """Execute a village block's ``entries`` one by one, but for those that an error refused."""
        failed = failed_in(self._registry, context.ledger, block.entries, block.verdict_root)
        for entry in entries:
            if entry.id in failed and self.edition >= FAILURES_KEPT_SINCE:
                yield entry, self._keep_refusal(entry, layer, by)
            else:
                yield entry, self._spend(entry, layer, context, by)

    def _keep_refusal(self, entry: Entry, layer: Layer, by: bytes) -> Verdict | None:
        """Refuse an entry that is still to be executed here; ``None`` if it has its verdict."""
        waits = is_awaited(layer, entry.id) or self._was_unknown(entry, layer)
        if not waits or outcome_of(layer, entry.id) is not None:
            return None
        if waits_for_witness(layer, entry.id):
            take_witness(layer, entry, by=by, witnessed=False)
        return postponed_steps.give_up(layer, entry, by=by, reason=Rejection.MALFORMED)

    def _was_unknown(self, entry: Entry, state: Readable) -> bool:
        """Whether the county's rules lacked an entry's type when it was ordered here."""
        epoch = epoch_of(state)
        first = self._villages.first_verdict(epoch.ledger if epoch else b"", entry.id)
        return first == Rejection.UNKNOWN_TYPE

    def _run_again(self, entry: Entry, view: View, context: BlockContext) -> None:
        witnessed = is_witnessed(entry, context.height, view, self._villages)
        execute_spend(self._inner, entry, view, context, witnessed=witnessed)

    def _waits_in_vain(self, entry: Entry, state: Readable, ledger: bytes) -> bool:
        """Whether a waiting entry of ``ledger`` names one that the county has not ordered.

        The county has ordered all that the anchored blocks do, so that ledger refused it too.
        """
        if entry.envelope.ledger != ledger or not is_awaited(state, entry.id):
            return False
        places = map(self._villages.place, entry.envelope.refs)
        return not all(place and is_ordered_here(state, *place) for place in places)

    def _spend(
        self, entry: Entry, layer: Layer, context: BlockContext, by: bytes
    ) -> Verdict | None:
        """Execute an entry that counts only by its village's order or word; else ``None``.

        One whose type the county did not know when it ordered it is left to ``entry.resume``.
        One that follows an awaited step is postponed; one that was, and has its turn, is executed.
        """
        if self._postpones and self._waits_in_vain(entry, layer, context.ledger):
            return postponed_steps.give_up(layer, entry, by=by)
        if self._postpones and postponed_steps.is_postponed(layer, entry.id):
            if not postponed_steps.is_step_due(layer, entry.id):
                return None
            return postponed_steps.release(self._inner, entry, layer, context, by=by)
        kind = self._registry.find(entry.envelope.kind, entry.envelope.kind_version)
        if entry.envelope.ledger != context.ledger:
            return None
        if self._reclaims and kind and entry.kind == RECLAIM_TYPE:
            execute_reclaimed(
                self._inner, self._villages, entry, layer, context, anchored=anchored_height
            )
        if self._reclaims and is_spend(kind) and outcome_of(layer, entry.id) is not None:
            return None  # its author had reclaimed it before this block came
        if not self._keeps_outcomes:
            return self._inner.apply(entry, layer, context) if is_spend(kind) else None
        if kind is None or not kind.ordered:
            return None
        if is_spend(kind):
            if self._was_unknown(entry, layer):
                return None
        elif not waits_for_witness(layer, entry.id):
            return None
        witnessed = is_witnessed(entry, context.height, layer, self._villages)
        if self._postpones and (after := awaited_by(layer, entry)):
            if not is_spend(kind):
                witnessed = take_witness(layer, entry, by=by, witnessed=witnessed)
            postponed_steps.postpone(layer, entry, after, context, witnessed=witnessed)
            return None
        if is_spend(kind):
            return execute_spend(self._inner, entry, layer, context, witnessed=witnessed)
        return execute_cut_off(self._inner, entry, layer, context, by=by, witnessed=witnessed)


def is_ordered_here(view: Readable, log_key: LogKey, seq: int) -> bool:
    """Whether the county's own ledger has ordered the log up to ``seq`` (ledger/chain.py)."""
    raw = view.get(b"\x00t" + log_key.to_bytes())
    return raw is not None and int.from_bytes(raw[:8], "big") > seq
