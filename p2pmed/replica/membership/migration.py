"""Migrate a device to another ledger, when its mesh has merged or it moves alone.

=============  ================================================================================
step           what happens
=============  ================================================================================
importing      it writes ``mesh.import`` for its ledger's blocks: to the seal, or to its last spend
waiting        it records on in the old ledger, until the new one has ordered the last import
arriving       it executes the new ledger, and imports again what that has not taken
settling       it gives up all vote keys that it published before, and asks for a seat
=============  ================================================================================

One row keeps the step, so a power cut repeats at most an import, which does no harm. Every device
imports for itself: any one of them completes a merge. A device that was off during further merges
goes straight to the ledger that is open now, and lets its blocks arrive there through those merges.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from p2pmed.engine import Instant, earliest_deadline
from p2pmed.errors import REQUEST_ERRORS, Conflict
from p2pmed.gossip.scopes import NO_END
from p2pmed.kinds.reasons import Rejection
from p2pmed.ledger.block import decode_block_body
from p2pmed.ledger.block_order import ordering_of
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.genesis import FoundingProof
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.state import APPLIED, Verdict
from p2pmed.ledger.stored_blocks import STATE_SUM, DurableState
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.limits import BLOCK_CONTENT_BYTES_MAX, REFS_MAX
from p2pmed.mesh.county import (
    BLOCKS_PER_ANCHOR_MAX,
    absorbing_ledger,
    anchored_height,
    is_closed,
    open_ledger,
)
from p2pmed.mesh.ledger_merge import MeshImport, admitted_ledgers
from p2pmed.mesh.membership import member
from p2pmed.mesh.outcomes import is_spend, missing_type, outcome_of
from p2pmed.mesh.seat_changes import MeshJoin, MeshKeys
from p2pmed.mesh.seats import KEYS_AHEAD, keys_ahead, validator_keys
from p2pmed.replica.component import Component
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.ordering.local_ledger import LocalLedger
from p2pmed.values import replace
from p2pmed.wire import cbor, codec
from p2pmed.wire.codec import Bytes32, NonNegativeInt, OptionalId, Wire
from p2pmed.world import Disk, Space

if TYPE_CHECKING:
    from p2pmed.replica.county_sync.anchors.rounds import AnchorRounds
    from p2pmed.replica.ordering.ledgers import Ledgers

LOOK_MS: Final = 500
ENTRIES_PER_IMPORT: Final = 1_024
"""Read in one turn, unless a single block has more."""
_ROW: Final = b"moving"
"""Row of ``Space.LOCAL``."""


class Move(Wire):
    """A device's way from one ledger into another."""

    source: Bytes32
    target: Bytes32
    height: NonNegativeInt
    """Of the source, up to which it must be imported."""
    ledger: OptionalId = b""
    """The ledger of the last import written: the source, or one that the source continues."""
    written: NonNegativeInt = 0
    last: OptionalId = b""
    """The id of that import, or of the new vote keys."""
    keyed: bool = False
    """Whether the new vote keys were written."""


class Migration(Component):
    """The migration of this device, if one is under way."""

    def __init__(
        self,
        *,
        disk: Disk,
        logs: AuthorLogs,
        ledgers: Ledgers,
        anchoring: AnchorRounds,
        write: Callable[[StepEffects, tuple[Draft, ...]], Sequence[Entry]],
    ) -> None:
        self.deadline: Instant | None = None
        self._me = ledgers.identity.keys.node_id
        self._disk = disk
        self._logs = logs
        self._ledgers = ledgers
        self._anchoring = anchoring
        self._write = write
        raw = disk.get(Space.LOCAL, _ROW)
        self.move = None if raw is None else codec.decode(raw, Move)
        self._repeated = -1
        """How far the target had imported when imports were last written again."""

    def begin(self, effects: StepEffects, target: bytes) -> None:
        """Move this device alone. Raises ``Conflict`` while it has a seat."""
        home = self._ledgers.home
        if home is None or home.seat is not None or self._has_arrived(home):
            raise Conflict("this node has a seat, no ledger, or is moving already")
        self._keep(effects, Move(source=home.ledger, target=target, height=home.chain.height))
        self.soon(effects)

    def final_place(self, entry: Entry, height: int | None) -> tuple[bytes, int, Verdict] | None:
        """Ledger, height and verdict for a receipt; ``height`` is where the home ordered it."""
        home = self._ledgers.home
        if home is None or (height is None and entry.envelope.ledger in (b"", home.ledger)):
            return None
        verdict = None if height is None else home.chain.verdict_of(entry)
        if verdict is not None and verdict.applied:
            return *self.first_block(home, entry, height or 0), verdict
        later = outcome_of(home.chain.state, entry.id) if verdict else None
        if verdict is None or _is_undecided(entry, verdict):
            former = self._former_place(entry)
            if former and not (later and former[2].code == Rejection.UNKNOWN_TYPE):
                return former
            if later is None and self._is_left_over(entry):
                return None
        return (*self.first_block(home, entry, height or 0), later or verdict) if verdict else None

    def first_block(self, home: LocalLedger, entry: Entry, height: int) -> tuple[bytes, int]:
        """Ledger and height of the block that ordered what the home has at ``height``.

        A successor has all that it inherited at 0. That stays if the block is not here.
        """
        for ledger, end in () if height else self._ledgers.succession.elders(home.founding):
            if 0 < (there := self._anchoring.village_blocks.height_of(ledger, entry) or 0) <= end:
                return ledger, there
        return home.ledger, height

    def _former_place(self, entry: Entry) -> tuple[bytes, int, Verdict] | None:
        """Ledger, height and verdict of an entry that a former home of this device decided."""
        home, ledger = self._ledgers.home, entry.envelope.ledger
        if home is None or ledger in (b"", home.ledger):
            return None
        executed = self._disk.get(Space.META, STATE_SUM + ledger)
        if executed is None:
            return None
        height = self._anchoring.village_blocks.height_of(ledger, entry)
        if height and height <= int.from_bytes(executed[-8:], "big"):
            raw = self._disk.get(Space.VERDICT, ledger + entry.id)
            code, other = (APPLIED, b"") if raw is None else cbor.decode(raw)
            if code != Rejection.UNKNOWN_TYPE:
                return ledger, height, Verdict(code=code, other=other)
        return self._former_outcome(entry, home) or (
            (ledger, height, Verdict(code=Rejection.UNKNOWN_TYPE.value)) if height else None
        )

    def _former_outcome(self, entry: Entry, home: LocalLedger) -> tuple[bytes, int, Verdict] | None:
        """The first verdict that it got later, in its own ledger or one that took that in."""
        ledger = entry.envelope.ledger
        for _ in self._ledgers.chains.heads():
            if ledger in (b"", home.ledger):
                break
            if verdict := outcome_of(DurableState(self._disk, ledger), entry.id):
                return ledger, self._anchoring.village_blocks.height_of(ledger, entry) or 0, verdict
            ledger = absorbing_ledger(self._ledgers.chains.epoch(ledger))
        return None

    def _is_left_over(self, entry: Entry) -> bool:
        """Whether it is a spend for a former home that closed: the new home will execute it."""
        ledger = entry.envelope.ledger
        kind = self._anchoring.registry.find(entry.kind, entry.envelope.kind_version)
        closed = is_spend(kind) and absorbing_ledger(self._ledgers.chains.epoch(ledger))
        return bool(closed) and self._disk.get(Space.META, STATE_SUM + ledger) is not None

    def soon(self, effects: StepEffects) -> None:
        """A block has come, or this node has started: look before long, if a move is under way."""
        home = self._ledgers.home
        if home is None:
            return
        for ledger in admitted_ledgers(home.chain.state):
            self.fetch_logs(ledger)
        if self.move is not None or absorbing_ledger(home.epoch):
            self.deadline = earliest_deadline(self.deadline, Instant(effects.now + LOOK_MS))

    def fetch_logs(self, ledger: bytes) -> None:
        """Hold the logs of another mesh's seats, also on a device that holds only its own place."""
        epochs = self._ledgers.chains.epochs(ledger)
        height = self._ledgers.chains.height(ledger)
        validators = validator_keys(epochs.at(max(1, height))) if epochs else []
        self._logs.ordered |= {
            log.key: NO_END for log in self._logs if log.key.author in validators
        }

    def on_deadline(self, effects: StepEffects) -> None:
        """Take the next step."""
        if not effects.due(self.deadline):
            return
        self.deadline, home = None, self._ledgers.home
        if home is None or home.halted:
            return
        if (due := self._due_move(home)) != self.move:
            self._keep(effects, due)
        with suppress(*REQUEST_ERRORS):  # a log that forked takes nothing more
            if self.move is not None and home.ledger == self.move.source:
                self._leave(effects, home, self.move)
            elif self.move is not None and home.ledger == self.move.target:
                self._arrive(effects, home, self.move)

    def _due_move(self, home: LocalLedger) -> Move | None:
        """The move as it stands, or a new one if the home or the target has ended meanwhile."""
        move, chains = self.move, self._ledgers.chains
        if into := absorbing_ledger(home.epoch):
            due = Move(home.ledger, open_ledger(chains, into), home.chain.height)
        elif move and move.source == home.ledger:
            due = Move(move.source, open_ledger(chains, move.target), move.height)
        elif move and move.target in dict(self._ledgers.succession.elders(home.founding)):
            due = Move(move.source, home.ledger, move.height)
        else:
            return move
        is_same = move and Move(move.source, move.target, move.height) == due
        return move if is_same else due

    def _has_arrived(self, home: LocalLedger) -> bool:
        return self.move is not None and self.move.source != home.ledger

    def _keep(self, effects: StepEffects, move: Move | None) -> None:
        self.move, effects.staged = move, True
        self._disk.stage(Space.LOCAL, _ROW, codec.encode(move) if move else None)

    # --- in the old ledger ------------------------------------------------------------------

    def _leave(self, effects: StepEffects, home: LocalLedger, move: Move) -> None:
        if not absorbing_ledger(home.epoch):
            height = self._last_spend(home, move.height)
            if height is None or home.seat is not None:
                return
            move = replace(move, height=height)
        if self._import(effects, move, self._first_host(move)):
            return
        founding = self._ledgers.chains.founding(move.target)
        last = self._logs.find(move.last)
        is_ordered = last is None or self._anchoring.village_blocks.height_of(move.target, last)
        # A ledger that was recovered orders nothing more; its successor is followed from there.
        if founding and (is_ordered or self._ledgers.chains.successors(move.target)):
            self._keep(effects, move)
            self._ledgers.change_home(effects, founding)

    def _last_spend(self, home: LocalLedger, height: int) -> int | None:
        """The height of this device's last spend, at least ``height``; ``None`` until final."""
        registry, last = self._anchoring.registry, height
        for log in self._logs:
            for seq in range(log.next_seq - 1, 0, -1) if log.key.author == self._me else ():
                entry = self._logs.entry(log.key, seq)
                at = home.chain.height_of(entry) if entry else None
                if entry is None or (at is not None and at <= height):
                    break
                if is_spend(registry.find(entry.kind, entry.envelope.kind_version)):
                    if at is None:
                        return None
                    last = max(last, at)
        return last

    def _first_host(self, move: Move) -> bytes:
        """The ledger that took the source in; it may have merged into the target since.

        The target must get the source's blocks in that ledger's order, to replay its calls exactly.
        """
        chains = self._ledgers.chains
        host = absorbing_ledger(chains.epoch(move.source))
        return host if host and open_ledger(chains, host) == move.target else move.target

    def _import(self, effects: StepEffects, move: Move, into: bytes) -> bool:
        """Write the next import; whether one was due."""
        founding = self._ledgers.chains.founding(move.source)
        assert founding is not None  # this node has lived in it
        line = self._line(founding, move)
        names = [name for name, _ in line]
        for ledger, end in line[names.index(move.ledger) if move.ledger in names else 0 :]:
            start = move.written if ledger == move.ledger else 0
            if start < end:
                draft, height = self._draft(into, ledger, start, end)
                if draft is not None:
                    last = self._write(effects, (draft,))[-1].id
                    self._keep(effects, replace(move, ledger=ledger, written=height, last=last))
                self.deadline = Instant(effects.now + (0 if draft else 20 * LOOK_MS))
                return True
        return False

    def _line(self, founding: FoundingProof, move: Move) -> list[tuple[bytes, int]]:
        """The ledgers to import, the oldest first, each with its last height."""
        elders = list(self._ledgers.succession.elders(founding))
        return [*reversed(elders), (move.source, move.height)]

    def _draft(self, into: bytes, ledger: bytes, start: int, end: int) -> tuple[Draft | None, int]:
        """The import of the next blocks, and its height; ``None`` while their entries lack."""
        verdicts: list[Verdict] = []
        tips: dict[LogKey, bytes] = {}
        height = start
        while height < min(end, start + BLOCKS_PER_ANCHOR_MAX):
            stored = self._ledgers.chains.block_at(ledger, height + 1)
            if stored is None:
                break
            body = decode_block_body(stored.block.content, limit=BLOCK_CONTENT_BYTES_MAX)
            if verdicts and len(verdicts) + body.summary.count > ENTRIES_PER_IMPORT:
                break
            ordering = ordering_of(self._disk, self._logs, ledger, height + 1, body)
            if ordering is None:
                break
            verdicts += ordering.verdicts()
            tips |= {tip.log_key: tip.id for tip in body.tips}
            height += 1
        if height == start:
            return None, start
        announced = MeshImport.of(into, ledger, start, height, verdicts)
        return Draft(body=announced, refs=tuple(tips.values())[:REFS_MAX]), height

    # --- in the new ledger ------------------------------------------------------------------

    def _arrive(self, effects: StepEffects, home: LocalLedger, move: Move) -> None:
        state, last = home.chain.state, self._logs.find(move.last)
        behind = home.chain.height < self._ledgers.chains.height(home.ledger)
        if behind or (last is not None and home.chain.verdict_of(last) is None):
            return
        if anchored_height(state, move.source) < move.height:
            self._import_again(effects, home, move)
        elif member(state, self._me) is None:
            return
        elif not move.keyed:
            self._renew_keys(effects, home, move)
        else:
            joins = MeshJoin(height=home.chain.height, digest=home.chain.head_digest)
            self._write(effects, (Draft(body=joins),))
            self._keep(effects, None)

    def _import_again(self, effects: StepEffects, home: LocalLedger, move: Move) -> None:
        """Go on from where the target stands: it refused imports that came too early."""
        state, founding = home.chain.state, self._ledgers.chains.founding(move.source)
        assert founding is not None  # this node has lived in it
        if (host := self._first_host(move)) != move.target and not is_closed(state, host):
            return
        line = [
            (name, anchored_height(state, name), end) for name, end in self._line(founding, move)
        ]
        done = sum(height for _, height, _ in line)
        if move.source in admitted_ledgers(state) and done != self._repeated:
            self._repeated = done
            ledger, height, _ = next(each for each in line if each[1] < each[2])
            self._import(effects, replace(move, ledger=ledger, written=height), move.target)

    def _renew_keys(self, effects: StepEffects, home: LocalLedger, move: Move) -> None:
        """Give up the vote keys that it published: it may have signed with them elsewhere."""
        keys, lost = self._ledgers.validators.vote_keys, keys_ahead(home.chain.state, self._me)
        made = keys.make(KEYS_AHEAD + 1, network=self._ledgers.identity.network, ledger=home.ledger)
        last = self._write(effects, (Draft(body=MeshKeys(keys=made, lost=tuple(sorted(lost)))),))[
            -1
        ]
        for key in lost:
            keys.forget(key)
        self._keep(effects, replace(move, last=last.id, keyed=True))


def _is_undecided(entry: Entry, verdict: Verdict) -> bool:
    """Whether a refusal leaves the entry to another ledger, or to newer rules."""
    return verdict.code == Rejection.CARRIED or missing_type(entry, verdict.code)
