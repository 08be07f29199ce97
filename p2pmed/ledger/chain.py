"""One ledger on one node: builds, checks, executes and decides blocks.

The consensus engines' ``Application``. Blocks carry tips of author logs; bodies are already
here by gossip, and a block whose bodies are not is ``MISSING``, never voted for. Executing a
block gives the verdict root and the state root *after* it, which the header carries and every
voter compares. Executed blocks that are not decided yet stand as layers on the durable state.

``decide`` stages the block, its certificate, the state and the verdicts together, so that one
commit makes all of them durable or none.

A block that leaves a next epoch in the state is a *seal* (``epochs.py``). On a seal that is not
decided yet, nothing of the old epoch is ordered: BFT may put empty tails above it, which prove
it and are never decided themselves. On a decided seal stands the first block of the next epoch.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import partial

from p2pmed.consensus.interface import Block, BlockCheck, Content, Header, header_digest
from p2pmed.consensus.proofs import TAIL_MAX
from p2pmed.engine import Instant
from p2pmed.errors import DecodeError, InvariantError
from p2pmed.ledger import lthash
from p2pmed.ledger.backlog import Backlog
from p2pmed.ledger.block import (
    BlockBody,
    Summary,
    Tip,
    attach_effects,
    content_hash,
    decode_block_body,
    detach_effects,
    tips_root,
)
from p2pmed.ledger.block_order import is_ordered
from p2pmed.ledger.deferrals import Patience
from p2pmed.ledger.entry_choice import Picker
from p2pmed.ledger.epochs import Epochs, epoch_of, next_epoch_of, next_rules_of, noted_key
from p2pmed.ledger.execution import TIP_ROWS, Below, Executed, Executor, ordered_log_tip
from p2pmed.ledger.genesis import Genesis, ledger_id
from p2pmed.ledger.group_commit import GroupCommit
from p2pmed.ledger.logs import AuthorLog, AuthorLogs
from p2pmed.ledger.overlay import Waits
from p2pmed.ledger.state import Effects, Readable, StateMachine, Verdict, Weight, ordinary
from p2pmed.ledger.stored_blocks import STATE_SUM, STORED_BYTES_MAX, DurableState, StoredBlock
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.ledger.verdict_replay import EXECUTIONS_MAX, FAILURES_KEPT_SINCE, Replay
from p2pmed.limits import BLOCK_CONTENT_BYTES_MAX, PROPOSED_ENTRIES_MAX
from p2pmed.quorum.certificate import Certificate, Epoch
from p2pmed.values import Value
from p2pmed.wire import cbor, codec
from p2pmed.world import Disk, Space

_HEIGHT_BYTES = 8
_NOTED_AHEAD = 64
"""Each block replaces a noted header; so many of those rows are read in one query."""
AHEAD_MS_MAX = 1_000
"""How far a proposer may move block time beyond the clock of a seat that votes for it."""


class Decided(Value):
    """What a decided block brought."""

    header: Header
    summary: Summary
    entries: list[Entry]
    verdicts: list[Verdict]
    next_epoch: Epoch | None = None
    """Who decides from the next height on, if this block is a seal."""


def _count_kept(entries: list[Entry], replay: Replay, fits: bool) -> int:
    """How many of a new block's entries stay in it."""
    alike = replay.count_alike([each.id for each in entries]) if replay.refused else len(entries)
    return alike if fits else min(alike, max(1, len(entries) // 2))


class Chain:
    """One ledger.

    ``available(lane)`` is the seq below which enough nodes hold that log; ``ready(entry)`` says
    whether what the entry's execution reads outside the state is here. To who builds only matter
    ``seat``, the own one, and, for what waits, ``now``, ``heard``, ``halfway`` and ``waits``;
    also the entries' ``weight``.
    """

    def __init__(
        self,
        *,
        disk: Disk,
        logs: AuthorLogs,
        genesis: Genesis,
        machine: StateMachine,
        wall: Callable[[], int],
        available: Callable[[LogKey], int],
        ready: Callable[[Entry], bool] = lambda entry: True,
        seat: int = 0,
        now: Callable[[], Instant] | None = None,
        heard: Callable[[LogKey], int] = lambda log_key: 0,
        halfway: Callable[[Entry], bool] = lambda entry: False,
        is_missing_verdict: Callable[[Entry], bool] = lambda entry: False,
        has_failed: Callable[[bytes], bool] = lambda entry: False,
        waits: Waits | None = None,
        weight: Weight = ordinary,
    ) -> None:
        self.genesis = genesis
        self.ledger = ledger_id(genesis)
        self._disk = disk
        self._logs = logs
        self._wall = wall
        self._available = available
        self._waits = waits
        self._weight = weight
        self.seat = seat
        """The own one in ``epoch``, for who builds."""
        self.epoch = genesis.epoch()
        """Who decides the next block: after a decided seal, the next epoch."""
        self.epochs = Epochs(disk, self.epoch)
        self.patience = Patience(logs, now, heard, halfway, is_missing_verdict)
        self._unordered = Backlog(logs, self.ordered_next)
        # Under BFT a proposer that waits would lose its view.
        self.gathering = GroupCommit(weight, now if genesis.engine == "raft" else None)
        self._picker = Picker(
            logs, self._unordered, self._orderable, ready, self.patience, self.gathering.weight
        )
        self._machine_under = machine.under
        state = self.state = DurableState(disk, self.ledger)
        self._executor = Executor(
            genesis, machine, self._is_ordered, disk, lambda: state.packed.log
        )
        self._executed: dict[bytes, Executed] = {}
        self._built: Executed | None = None
        """The block last built here: not executed again when it comes back as a proposal."""
        self.differing: tuple[int, tuple[str, ...]] = (0, ())
        """Height and types of the last block that gave another result here than it states."""
        self.unexplained = 0
        """The height of the last such block that was too large to search
        (``verdict_replay.py``)."""
        self.has_failed = has_failed
        """Whether an error has refused a transaction: in its own ledger, or before an audit."""
        self.omitted_by = b""
        """That block's proposer, if it only left calls unrun; else empty."""
        self.disagreed = 0
        """The last height at which a proposer's commands gave another result than they do here."""
        self.head: Header | None = None
        self.head_certificate: Certificate | None = None
        self.time_ms = genesis.created
        self._total = lthash.EMPTY
        self._tips: dict[LogKey, int] = {}
        self._placed = LogKey(b"", b""), 0, -1, 0
        """The run of a log that ``height_of`` found last, and its height: it never changes."""
        self._last_runs: dict[LogKey, tuple[int, int, int]] = {}
        """By log: first seq, last seq and height of the run that was decided last."""
        self._load()

    def _load(self) -> None:
        """Stand where execution stood; blocks that were only carried lie above it."""
        raw = self._disk.get(Space.META, STATE_SUM + self.ledger)
        if raw is None:
            return
        self._total = lthash.from_bytes(raw[:-_HEIGHT_BYTES])
        height = int.from_bytes(raw[-_HEIGHT_BYTES:], "big")
        if height:  # else a successor that begins with its predecessor's state
            stored = self.block_at(height)
            if stored is None:
                raise InvariantError("a ledger whose last executed block is missing")
            self.head, self.head_certificate = stored.block.header, stored.certificate
            body = decode_block_body(stored.block.content, limit=BLOCK_CONTENT_BYTES_MAX)
            self.time_ms = body.summary.time
            self.epoch = next_epoch_of(self.state) or epoch_of(self.state) or self.epoch
        for key, value in self.state.scan(TIP_ROWS):
            self._tips[LogKey.from_bytes(key[2:])] = int.from_bytes(value[:8], "big")

    # --- questions ------------------------------------------------------------------------

    @property
    def height(self) -> int:
        """Of the last decided block; 0 at genesis."""
        return self.head.height if self.head else 0

    @property
    def head_digest(self) -> bytes:
        """Digest of the last decided header; the ledger id at genesis."""
        return header_digest(self.head) if self.head else self.ledger

    @property
    def state_root(self) -> bytes:
        """Commitment to the durable state."""
        return lthash.state_root(self._total)

    @property
    def rules(self) -> bytes:
        """Names the rules by which the next block is judged (32 bytes)."""
        first = self.genesis.rules
        return next_rules_of(self.state, first) if self.height else first

    @property
    def knows_rules(self) -> bool:
        """Whether this program can judge the next block."""
        return self._machine_under(self.rules) is not None

    def ordered_next(self, log_key: LogKey) -> int:
        """The first seq of ``log_key`` that no decided block orders."""
        return self._tips.get(log_key, 0)

    def ordered_tip(self, log_key: LogKey) -> tuple[int, bytes] | None:
        """Seq and id of the last entry of ``log_key`` that a decided block orders."""
        raw = self.state.get(TIP_ROWS + log_key.to_bytes())
        return (int.from_bytes(raw[:8], "big") - 1, raw[8:]) if raw is not None else None

    def _holds(self, entry: Entry) -> bool:
        """Whether a decided block orders ``entry`` itself."""
        if entry.seq >= self.ordered_next(entry.log_key):
            return False
        log = self._logs.author_log(entry.log_key)
        return log is None or not log.frozen or self._is_ordered(entry.id, self.state)

    def height_of(self, entry: Entry) -> int | None:
        """The height that ordered ``entry``, or ``None`` while it is not final here."""
        if not self._holds(entry):
            return None
        log_key, first, last, height = self._placed
        if log_key != entry.log_key or not first <= entry.seq <= last:
            last, height = self._run_of(entry.log_key, entry.seq)
            self._placed = entry.log_key, entry.seq, last, height
        return height

    def _run_of(self, log_key: LogKey, seq: int) -> tuple[int, int]:
        """Last seq and height of the run in which a place of a log was ordered."""
        first, last, height = self._last_runs.get(log_key, (0, -1, 0))
        if first <= seq <= last:
            return last, height
        log = self.ledger + log_key.to_bytes()
        rows = self._disk.scan(Space.TIP, log + seq.to_bytes(8, "big"), log + b"\xff" * 9, limit=1)
        return int.from_bytes(rows[0][0][-8:], "big"), int.from_bytes(rows[0][1], "big")

    def block_of(self, log_key: LogKey, seq: int) -> StoredBlock | None:
        """The block that ordered a place of a log, whether or not its entry is here."""
        is_ordered = seq < self.ordered_next(log_key)
        return self.block_at(self._run_of(log_key, seq)[1]) if is_ordered else None

    def verdict_of(self, entry: Entry) -> Verdict | None:
        """The verdict of a final entry; ``None`` while it is not final here."""
        if not self._holds(entry):
            return None
        raw = self._disk.get(Space.VERDICT, self.ledger + entry.id)
        if raw is None:
            return Verdict(code="applied")
        code, other = cbor.decode(raw)
        return Verdict(code=code, other=other)

    def weight_of(self, header: Header) -> int:
        """The weight of a block's entries; 0 unless it was just executed."""
        done = self._executed.get(header_digest(header))
        return sum(self._weight(entry, self.state) for entry in done.entries) if done else 0

    def waits_heavy(self, digest: bytes) -> bool:
        """Whether this block is not decided yet, and heavy entries fill it."""
        done = None if digest == self.head_digest else self._executed.get(digest)
        if done is None:
            return False
        return self.weight_of(done.header) - len(done.entries) >= PROPOSED_ENTRIES_MAX // 2

    def is_proposed(self, log_key: LogKey, end: int) -> bool:
        """Whether a block that was found valid, decided or not, orders ``log_key`` up to
        ``end``."""
        return any(
            ordered_log_tip(done.layer, log_key)[0] >= end for done in self._executed.values()
        )

    def block_at(self, height: int) -> StoredBlock | None:
        """A decided block, or ``None``."""
        raw = self._disk.get(Space.BLOCK, self.ledger + height.to_bytes(8, "big"))
        if raw is None:
            return None
        return codec.decode(raw, StoredBlock, limit=STORED_BYTES_MAX)

    # --- the engines' Application ---------------------------------------------------------

    def pending(self) -> bool:
        """Whether a log has grown, where enough nodes hold it, beyond what is decided.

        Not if its next entry waits: of all that wait for each other, one does not.
        """
        return any(self._is_pending(log_key) for log_key in self._unordered.author_logs())

    def _is_pending(self, author_log: AuthorLog) -> bool:
        start = self.ordered_next(author_log.key)
        if self._orderable(author_log) <= start:
            return False
        first = self._logs.entry(author_log.key, start)
        return first is None or self.patience.lacks(first, self.state) is None

    def _orderable(self, author_log: AuthorLog) -> int:
        """The seq below which ``author_log`` may be ordered now."""
        settled = self._settled(author_log)
        if (
            self._waits is None
            or not self._waits.some
            or settled <= self.ordered_next(author_log.key)
        ):
            return settled
        limit = self._waits.limit(author_log.key, self.ordered_next, self._reachable)
        return settled if limit is None else min(settled, limit)

    def _reachable(self, key: LogKey) -> int:
        """The seq below which a log could be ordered if no revocation mattered."""
        log_key, start = self._logs.author_log(key), self.ordered_next(key)
        if log_key is None or self._settled(log_key) <= start:
            return start
        first = self._logs.entry(key, start)
        waits = first is not None and self.patience.lacks(first, self.state) is not None
        return start if waits else self._settled(log_key)

    def _settled(self, author_log: AuthorLog) -> int:
        """The seq below which enough nodes hold ``author_log``, and nobody disputes it.

        A forked log is ordered up to its fork: nodes read different branches of it, and a block
        that ordered one would be refused by half of them, again and again.
        """
        available = self._available(author_log.key)
        return available if author_log.forked_at is None else min(available, author_log.forked_at)

    def build(
        self, parent: bytes, view: int, present: Callable[[], int | None] = lambda: None
    ) -> Content | None:
        """Content of a block on ``parent`` with all that fits; ``None`` if there is nothing.

        Empty content only where an undecided parent of an older view needs a descendant to
        become final: its own view ended without a quorum to finalise it. ``present`` gives the
        time on a quorum's clocks, if it is known.
        """
        grounds = self._grounds(parent)
        if grounds is None:
            return None
        below, epoch, sealed = grounds
        undecided = self._executed.get(parent) if parent != self.head_digest else None
        entries, tips = ([], []) if sealed else self._choose(below.state)
        if not entries:
            if undecided is None or not self._may_be_empty(view, undecided.header.view):
                return None
            if sealed and self._tail_length(parent) >= TAIL_MAX:
                return None
        clock, agreed = self._wall(), present()
        parent_header = undecided.header if undecided else self.head
        lost = view - (parent_header.view if parent_header else 0)
        omits = self.disagreed == below.height + 1 and self._may_omit(lost, epoch)
        while True:
            run = partial(
                self._executor.run,
                below,
                epoch,
                view=view,
                seat=self.seat,
                clock=clock,
                tips=tuple(tips),
                entries=entries,
                tail=sealed,
                present=None if agreed is None else min(agreed, clock),
            )
            built, replay = self._keeping_failures(run, omits)
            self._built = built
            bare = codec.encode(built.body)
            data = attach_effects(bare, built.effects or {})
            fits = len(data) <= BLOCK_CONTENT_BYTES_MAX
            count = _count_kept(entries, replay, fits)
            if count == len(entries):  # without its effects, followers run the code themselves
                self.gathering.built(built, below.state)
                return Content(hash=content_hash(built.body.summary), data=data if fits else bare)
            entries = entries[:count]
            last = {each.log_key: Tip(*each.log_key, each.seq, each.id) for each in entries}
            tips = [last[log_key] for log_key in sorted(last)]

    def _choose(self, state: Readable) -> tuple[list[Entry], list[Tip]]:
        entries, tips = self._picker.choose(state, self.gathering.served)
        return ([], []) if self.gathering.holds_back(entries, state) else (entries, tips)

    def _keeping_failures(
        self, run: Callable[..., Executed], omits: bool
    ) -> tuple[Executed, Replay]:
        """Execute a new block, refusing what another ledger has refused for an error."""
        built = run(effects=Effects(omits=omits), replay=(replay := Replay()))
        if failed := self._failed_elsewhere(built, replay):
            built = run(effects=Effects(omits=omits), replay=(replay := Replay(failed)))
        return built, replay

    def _failed_elsewhere(self, done: Executed, replay: Replay) -> frozenset[bytes]:
        machine = self._machine_under(self.rules) if replay.ran else None
        if machine is None or machine.edition < FAILURES_KEPT_SINCE:
            return frozenset()
        ran = (each.id for each in done.entries if each.id in replay.ran)
        return frozenset(filter(self.has_failed, ran))

    def is_timely(self, block: Block) -> bool:
        """Whether this node's clock bears out the time of a block that it found valid."""
        done = self._executed.get(header_digest(block.header))
        if done is None or not done.is_moved:
            return True
        return done.body.summary.time <= self._wall() + AHEAD_MS_MAX

    def check(self, block: Block, *, is_final: bool = False) -> BlockCheck:
        """Whether ``block`` may follow its parent. ``is_final``: a certificate proves it."""
        digest = header_digest(block.header)
        if digest in self._executed:
            return BlockCheck.VALID
        header = block.header
        try:
            content, effects = detach_effects(block.content)
            body = decode_block_body(content, limit=BLOCK_CONTENT_BYTES_MAX)
        except DecodeError:
            return BlockCheck.INVALID
        summary = body.summary
        if content_hash(summary) != header.content or tips_root(body.tips) != summary.tips:
            return BlockCheck.INVALID
        if not body.tips and not self._may_be_empty(header.view, header.parent_view):
            return BlockCheck.INVALID
        grounds = self._grounds(header.parent, header.epoch)
        if grounds is None:
            return BlockCheck.MISSING
        below, epoch, sealed = grounds
        if header.height != below.height + 1 or not self._is_of(header, epoch):
            return BlockCheck.INVALID
        if sealed and (body.tips or self._tail_length(header.parent) >= TAIL_MAX):
            return BlockCheck.INVALID
        built = self._built
        if built is not None and (built.header.parent, built.header.content) == (
            header.parent,
            header.content,
        ):
            built.header = header
            self._executed[digest] = built
            return BlockCheck.VALID
        executed = self._reproduce(block, body, grounds, effects, is_final)
        if isinstance(executed, BlockCheck):
            return executed
        executed.header = header
        self._executed[digest] = executed
        return BlockCheck.VALID

    def _reproduce(
        self,
        block: Block,
        body: BlockBody,
        grounds: tuple[Below, Epoch, bool],
        given: Mapping[bytes, bytes],
        is_final: bool,
    ) -> Executed | BlockCheck:
        """Execute a block, if that gives what it states.

        Under BFT a proposer may leave calls unrun once every validator has lost a view: calls that
        no quorum can reproduce must not hold up other transactions (``spec/machines.md``, 5).
        """
        header, validators, is_raft = (
            block.header,
            grounds[1].validators,
            self.genesis.engine == "raft",
        )

        def execute(replay: Replay) -> Executed | BlockCheck:
            return self._execute(block, body, *grounds, Effects(given, is_binding=is_raft), replay)

        done = self._as_first_judged(execute, body, is_final)
        if isinstance(done, BlockCheck):
            return done
        if given and done.effects is None:
            return BlockCheck.INVALID
        if done.body == body:
            return done
        self.omitted_by = b""
        if done.effects is not None:
            omitting = Effects(given, is_binding=is_raft, omits=True)
            again = self._execute(block, body, *grounds, omitting)
            if isinstance(again, Executed) and again.body == body:
                if self.disagreed != header.height:
                    self.omitted_by = validators[header.proposer].node
                if self._may_omit(header.view - header.parent_view, grounds[1]):
                    return again
        if not self.omitted_by:
            self.disagreed = header.height
        self.differing = header.height, tuple(sorted({each.kind for each in done.entries}))
        return BlockCheck.INVALID

    def _as_first_judged(
        self, execute: Callable[[Replay], Executed | BlockCheck], body: BlockBody, is_final: bool
    ) -> Executed | BlockCheck:
        """Execute a block, refusing what it refused for an error that has been mended since."""
        done = execute(first := Replay())
        if isinstance(done, BlockCheck) or done.body == body:
            return done
        if not is_final and self.genesis.engine == "bft":  # a proposer's word proves no error
            failed = self._failed_elsewhere(done, first)
            return execute(Replay(failed)) if failed else done
        tries = max(3, EXECUTIONS_MAX // max(1, len(done.entries), len(first.ran)))
        for number, failed in enumerate(first.candidates(self.has_failed)):
            if number == tries:
                self.unexplained = done.header.height
                break
            again = execute(Replay(failed))
            if isinstance(again, Executed) and again.body == body:
                return again
        return done

    def _may_omit(self, views: int, epoch: Epoch) -> bool:
        """Whether a block so many views after its parent may leave calls unrun."""
        return self.genesis.engine == "bft" and views > len(epoch.validators)

    def execute_again(self, block: Block, body: BlockBody) -> Summary | None:
        """What executing ``block`` gives, whatever it says itself; ``None`` if it cannot be."""
        grounds = self._grounds(block.header.parent, block.header.epoch)
        if grounds is None or block.header.proposer >= len(grounds[1].validators):
            return None
        executed = self._execute(block, body, *grounds)
        return None if isinstance(executed, BlockCheck) else executed.body.summary

    def bare(self, block: Block) -> Block:
        """A valid block as it is decided and stored: without its proposer's effects."""
        return Block(block.header, detach_effects(block.content)[0])

    def _execute(
        self,
        block: Block,
        body: BlockBody,
        below: Below,
        epoch: Epoch,
        sealed: bool,
        effects: Effects | None = None,
        replay: Replay | None = None,
    ) -> Executed | BlockCheck:
        entries = self._picker.gather(below.state, body)
        if isinstance(entries, BlockCheck):
            return entries
        return self._executor.run(
            below,
            epoch,
            view=block.header.view,
            seat=block.header.proposer,
            clock=body.summary.clock,
            tips=body.tips,
            entries=entries,
            tail=sealed,
            present=body.summary.time,
            effects=effects,
            replay=replay,
        )

    def _is_of(self, header: Header, epoch: Epoch) -> bool:
        """Whether the header names this ledger, ``epoch`` and a seat in it."""
        named = (header.ledger, header.epoch) == (self.ledger, epoch.number)
        return named and header.proposer < len(epoch.validators)

    def _tail_length(self, parent: bytes) -> int:
        """How many empty blocks stand on the undecided seal, up to and with ``parent``."""
        count = 0
        while (each := self._executed.get(parent)) is not None and not each.entries:
            parent, count = each.header.parent, count + 1
        return count

    def _may_be_empty(self, view: int, parent_view: int) -> bool:
        """Whether a block that orders nothing has a reason: views between it and its parent.

        Raft begins a term with an empty entry of its log and needs no empty block.
        """
        return self.genesis.engine == "bft" and view > parent_view + 1

    # --- deciding -------------------------------------------------------------------------

    def decide(
        self, block: Block, certificate: Certificate | None, tail: tuple[Header, ...] = ()
    ) -> Decided:
        """Stage ``block`` as the next decided one, with all that follows from it.

        A seal needs a certificate: its own, or that of the last of ``tail``. The caller has
        seen ``check`` answer ``VALID`` and holds the proof.
        Raises ``InvariantError`` if it does not extend the head: a fork is never applied.
        """
        digest = header_digest(block.header)
        if block.header.parent != self.head_digest or block.header.height != self.height + 1:
            raise InvariantError(f"block {block.header.height} does not extend the decided chain")
        executed = self._executed.get(digest)
        if executed is None:
            raise InvariantError(f"block {block.header.height} was decided without a check")
        following = executed.body.next_epoch
        if following is not None and certificate is None:
            raise InvariantError(f"seal {block.header.height} was decided without its proof")
        self._stage(block, certificate, tail, executed)
        self.head, self.head_certificate = block.header, certificate
        self.time_ms = executed.body.summary.time
        self._total = executed.total
        for tip in executed.body.tips:
            log_key = tip.log_key
            self._last_runs[log_key] = self.ordered_next(log_key), tip.seq, block.header.height
            self._tips[log_key] = tip.seq + 1
        self.patience.settle(executed.entries)
        self.gathering.decided(executed)
        for layer, below in ((executed.layer, self.state), (executed.stored, self.state.stored)):
            layer.below, layer.writes, layer.added = below, {}, {}
        self._forget_orphans(digest)
        if following is not None:
            self.epoch = following
            self.epochs.stage(following, block.header.height + 1)
            self._executed = {digest: executed}  # tails have said what they had to say
        return Decided(
            block.header,
            executed.body.summary,
            executed.entries,
            executed.verdicts,
            following,
        )

    def _stage(
        self,
        block: Block,
        certificate: Certificate | None,
        tail: tuple[Header, ...],
        done: Executed,
    ) -> None:
        height = block.header.height.to_bytes(8, "big")
        row = StoredBlock(block=block, tail=tail, certificate=certificate)
        self._disk.stage(Space.BLOCK, self.ledger + height, codec.encode(row))
        for tip in done.body.tips:
            key = self.ledger + tip.log_key.to_bytes() + tip.seq.to_bytes(8, "big")
            self._disk.stage(Space.TIP, key, height)
        for entry, verdict in zip(done.entries, done.verdicts, strict=True):
            if not verdict.applied:
                raw = cbor.encode([verdict.code, verdict.other])
                self._disk.stage(Space.VERDICT, self.ledger + entry.id, raw)
        self.state.advance(done.stored.writes, done.log)
        if (at := block.header.height) % _NOTED_AHEAD == 0:
            self.state.stored.load([noted_key(at + each) for each in range(_NOTED_AHEAD)])
        self._disk.stage(Space.META, STATE_SUM + self.ledger, lthash.to_bytes(done.total) + height)

    def _forget_orphans(self, decided: bytes) -> None:
        """Keep of the executed blocks only what descends from the decided one."""
        kept: dict[bytes, Executed] = {decided: self._executed[decided]}
        for digest, executed in sorted(
            self._executed.items(), key=lambda item: item[1].header.height
        ):
            if executed.header.parent in kept:
                kept[digest] = executed
        self._executed = kept

    # --- executing ------------------------------------------------------------------------

    def _grounds(
        self, parent: bytes, number: int | None = None
    ) -> tuple[Below, Epoch, bool] | None:
        """``parent`` executed, the epoch of a block on it, and whether that can only be a tail.

        On a seal that is not decided stands a tail, or, where ``number`` says so (blocks that
        are taken in together), the first block of the next epoch. ``None``: it is not here.
        """
        if parent == self.head_digest:
            state = self.state
            below = Below(parent, state, self.height, self.time_ms, self._total, state.stored)
            return below, self.epoch, False
        done = self._executed.get(parent)
        if done is None or done.header.height <= self.height:
            return None
        height, time_ms = done.header.height, done.body.summary.time
        below = Below(parent, done.layer, height, time_ms, done.total, done.stored, done.log)
        following = next_epoch_of(done.layer)
        if following is not None and following.number == number:
            return below, following, False
        return below, epoch_of(done.layer) or self.epoch, following is not None

    def _is_ordered(self, entry_id: bytes, state: Readable) -> bool:
        """Whether ``state`` orders this very entry, not only one in its place."""
        return is_ordered(self._disk, self._logs, entry_id, state)
