"""Prune old entries by type, after their retention, but never the last copies.

An entry becomes a stub (``ledger/stubs.py``) if all of this holds:

* its type may go (``Kind.prunable``) and has a retention, which nothing medical has by default;
* the home ledger made it final, or one that it follows, so many days ago, and it was written
  before that. A block's own time is too early while nobody has confirmed the date after a rest;
* where a county's ledger is known, that one has it too;
* no open contradiction names it; its log is not disputed; it is neither the first entry of its
  log, which says who writes, nor the last one that is ordered; an erasure finds no others by it;
* its *keepers* have it, each asked just now, and this node is none of them.

Keepers are the seats whose keys, hashed with the entry's id, come first: everybody works them out
alike, so two nodes never delete an entry because of each other. Where no keepers are wanted,
entries *expire* on every node, and by its trusted time: a ledger's time stands while nobody writes.

States: resting, or one pass over all logs, a stretch at a time: chosen, asked about, let go; then
over old blocks, whose certificates go where a later one proves them (``ledger/thin_blocks.py``).

Failure table: a keeper that is away, silent or without the entry keeps it here until another pass;
a node that has no ledger, or too few seats beside it, deletes nothing.
"""

from __future__ import annotations

from collections.abc import Iterator
from hashlib import blake2b
from typing import Final

from p2pmed.consensus.interface import Compact
from p2pmed.engine import Instant
from p2pmed.errors import Conflict, Invalid, OutOfReach
from p2pmed.ledger.author_log import AuthorLog
from p2pmed.ledger.block import decode_block_body
from p2pmed.ledger.block_order import ordering_of
from p2pmed.ledger.gaps import EntryStubs
from p2pmed.ledger.stored_blocks import StoredBlock, block_time_ms
from p2pmed.ledger.thin_blocks import spare_proofs
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.limits import BATCH_ENTRIES_MAX, BLOCK_CONTENT_BYTES_MAX
from p2pmed.mesh.discrepancies import open_discrepancies
from p2pmed.mesh.posts import KEPT_POSTS, KeptPosts, shortest_keep_days
from p2pmed.quorum.certificate import Epoch
from p2pmed.replica import events
from p2pmed.replica.basics import NodeBasics
from p2pmed.replica.component import Component, MessageType
from p2pmed.replica.county_sync.anchors.rounds import AnchorRounds
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.logs.erasure_hooks import RecordRules
from p2pmed.replica.logs.key_backfill import KeyBackfill
from p2pmed.replica.ordering.ledgers import Ledgers
from p2pmed.replica.ordering.local_ledger import LocalLedger
from p2pmed.replica.transfer.snapshot_server import KeepRequest, Kept
from p2pmed.sentences import say
from p2pmed.values import MutableStruct, field
from p2pmed.wire import codec
from p2pmed.world import Disk, Space

DAY_MS: Final = 86_400_000
REQUEST_MS: Final = 10_000


def keepers(epoch: Epoch, entry_id: bytes, copies: int) -> list[bytes]:
    """The devices that keep an entry when others delete it."""
    nodes = [validator.node for validator in epoch.validators]
    return sorted(nodes, key=lambda node: blake2b(entry_id + node, digest_size=16).digest())[
        :copies
    ]


class Expiry:
    """Tells what is so old that it may be on no node any more."""

    def __init__(self, ledgers: Ledgers) -> None:
        self._ledgers = ledgers
        self.days: int | None = None
        """``Retention.expiry_days``; set by whoever makes the replica."""
        self.purged_ms = 0
        """The time up to which a purge has deleted calls early."""

    def has_block_passed(self, stored: StoredBlock | None) -> bool:
        """Whether the entries of this block may have expired."""
        home = self._ledgers.home
        if self.days is None or stored is None or home is None:
            return False
        days = self.days
        if not home.halted:  # its state may be half replaced by a snapshot
            days = min(days, shortest_keep_days(home.chain.state))
        return self.is_older(stored, days) or block_time_ms(stored) <= self.purged_ms

    def is_older(self, stored: StoredBlock | None, days: int) -> bool:
        """Whether this block was made at least so many days ago."""
        then_ms = self._ledgers.time.wall_ms() - days * DAY_MS
        return stored is not None and block_time_ms(stored) <= then_ms

    def has_entry_passed(self, log_key: LogKey, seq: int) -> bool:
        """Whether the entry in this place may have expired."""
        home = self._ledgers.home
        if self.days is None or home is None:
            return False
        return self.has_block_passed(home.chain.block_of(log_key, seq))


class _Pass(MutableStruct):
    command: events.Prune
    now_ms: int
    """The ledger's newest time; where entries expire, this node's if that is later."""
    disputed: frozenset[bytes]
    author_logs: Iterator[AuthorLog]
    log_key: AuthorLog | None = None
    next_seq: int = 1
    chosen: list[Entry] = field(default_factory=list)
    asked: dict[bytes, bytes | None] = field(default_factory=dict)
    """By keeper, what it has of the stretch: a bit for each entry."""
    times: dict[tuple[bytes, int], int] = field(default_factory=dict)
    """Of blocks, by their ledger and height."""
    count: int = 0
    size: int = 0


def _fewest_days(work: _Pass) -> int:
    return min(work.command.keep.values(), default=0)


class Pruning(Component):
    """Runs one pruning pass at a time, on command."""

    messages = (
        MessageType(KeepRequest, "serve", price=64, is_retried=True),
        MessageType(Kept, price=0),
    )

    def __init__(
        self,
        basics: NodeBasics,
        *,
        disk: Disk,
        gaps: EntryStubs,
        anchoring: AnchorRounds,
        key_backfill: KeyBackfill,
        records: RecordRules,
    ) -> None:
        self._me = basics.me
        self._disk = disk
        self._logs = basics.logs
        self._gaps = gaps
        self._ledgers = basics.ledgers
        self._chains = basics.chains
        self._anchoring = anchoring
        self._links = basics.links
        self._must_keep = records.must_keep
        self._key_backfill = key_backfill
        self._registry = basics.registry
        self._pass: _Pass | None = None
        self.deadline: Instant | None = None

    # --- what is asked of this node -------------------------------------------------------------

    def serve(self, effects: StepEffects, peer: bytes, request: KeepRequest) -> None:
        """Tell a peer that is about to prune which of those entries are here."""
        effects.send(peer, self.answer(request), control=False)

    def answer(self, request: KeepRequest) -> Kept:
        """Which entries of a stretch are here: flushed, and with the loose key unless erased."""
        log_key = LogKey(request.author, request.incarnation)
        held = bytearray(BATCH_ENTRIES_MAX // 8)
        doubtful = (
            self._key_backfill.is_missing_any
        )  # else nothing need be decoded for anybody's question
        for place in range(BATCH_ENTRIES_MAX):
            seq = request.start + place
            if self._logs.read(log_key, seq, seq + 1, bytes_max=1):
                entry = self._logs.entry(log_key, seq) if doubtful else None
                if entry is None or not self._key_backfill.lacks(entry):
                    held[place // 8] |= 1 << place % 8
        return Kept(
            author=request.author,
            incarnation=request.incarnation,
            start=request.start,
            held=bytes(held),
        )

    def begin(self, effects: StepEffects, command: events.Prune) -> None:
        """Start a pass; answered at its end. Raises ``Conflict``."""
        home = self._ledgers.home
        if home is None or home.halted or home.chain.height == 0:
            raise Conflict("without a ledger nothing is final, and nothing is let go")
        if self._pass is not None:
            raise Conflict("old entries are being let go already")
        unknown = sorted(command.keep.keys() - self._registry.prunable)
        if unknown:
            raise Invalid(say("entries of the type {0} are kept permanently", repr(unknown[0])))
        if command.keep and len(home.epoch.validators) < command.copies:
            raise Conflict(
                "the ledger has fewer seats than copies are wanted, so nothing is let go"
            )
        rows = open_discrepancies(home.chain.state)
        disputed = frozenset(name for row in rows for name in (row.first, row.second))
        now_ms = max(home.chain.time_ms, 0 if command.copies else self._ledgers.time.wall_ms())
        self._pass = _Pass(command, now_ms, disputed, iter(self._logs))
        self._begin_purge(effects, self._pass, home)
        self.deadline = effects.now

    def _begin_purge(self, effects: StepEffects, work: _Pass, home: LocalLedger) -> None:
        """Count ages from the purge, and empty Raft's log, whose blocks have what calls wrote."""
        if work.command.purged_ms:
            work.now_ms = work.command.purged_ms
            home.run(effects, Compact(home.chain.height))

    # --- a pass -----------------------------------------------------------------------------------

    def on_deadline(self, effects: StepEffects) -> None:
        """Go on: with the next stretch, or without those who did not answer."""
        if self._pass is not None and effects.due(self.deadline):
            try:
                self._go(effects, self._pass)
            except OutOfReach:  # the next pass goes on
                self._end(effects, self._pass)

    def receive(self, effects: StepEffects, peer: bytes, answer: Kept) -> None:
        """A keeper says what it has; what was not asked for is forgotten."""
        work = self._pass
        if work is None or work.log_key is None or not work.chosen or peer not in work.asked:
            return
        log_key = LogKey(answer.author, answer.incarnation)
        if (log_key, answer.start) == (work.log_key.key, work.next_seq):
            work.asked[peer] = answer.held
            if all(held is not None for held in work.asked.values()):
                self._go(effects, work)

    def _go(self, effects: StepEffects, work: _Pass) -> None:
        home = self._ledgers.home
        if home is None or home.halted:
            self._end(effects, work)
            return
        if work.chosen:
            self._let_go(effects, work, home)
            work.next_seq += BATCH_ENTRIES_MAX
            work.chosen, work.asked = [], {}
        end = 0 if work.log_key is None else home.chain.ordered_next(work.log_key.key) - 1
        if work.next_seq >= end:
            work.log_key, work.next_seq = next(work.author_logs, None), 1
            self.deadline = effects.now
            if work.log_key is None:
                self._spare(effects, work, home)
            return
        assert work.log_key is not None
        stop = min(end, work.next_seq + BATCH_ENTRIES_MAX)
        shortest = min(shortest_keep_days(home.chain.state), _fewest_days(work)) * DAY_MS
        entries = (
            () if work.log_key.frozen else self._logs.entries(work.log_key.key, work.next_seq, stop)
        )
        for entry in entries:
            age_ms = self._age_ms(entry, work, home) if entry.kind in work.command.keep else -1
            if 0 <= age_ms < shortest:
                stop = end  # the rest of the log is younger still
                break
            if self._is_due(entry, age_ms, work, home):
                work.chosen.append(entry)
        if not work.chosen:
            work.next_seq = stop
            self.deadline = effects.now
            return
        self._send_request(effects, work, home)

    def _send_request(self, effects: StepEffects, work: _Pass, home: LocalLedger) -> None:
        """Ask the keepers of what was chosen; without them, only count."""
        assert work.log_key is not None
        copies = work.command.copies
        named = {
            node: None for entry in work.chosen for node in keepers(home.epoch, entry.id, copies)
        }
        work.asked = {} if work.command.dry else {n: None for n in named if n in self._links}
        key = work.log_key.key
        request = KeepRequest(author=key.author, incarnation=key.incarnation, start=work.next_seq)
        for peer in work.asked:
            effects.send(peer, request, control=False)
        self.deadline = Instant(effects.now + REQUEST_MS) if work.asked else effects.now

    def _age_ms(self, entry: Entry, work: _Pass, home: LocalLedger) -> int:
        """Since it became final; negative if it has not, or in a block from the future."""
        place = self._place_of(home, entry)
        if place is None:
            return -1
        if place not in work.times:
            stored = self._chains.block_at(*place)
            assert stored is not None  # it was decided here, or came with a snapshot
            noted_ms = 0 if work.command.purged_ms else self._ledgers.time.noted_final_ms(*place)
            work.times[place] = max(block_time_ms(stored), noted_ms)
        return work.now_ms - work.times[place]

    def _is_due(self, entry: Entry, age_ms: int, work: _Pass, home: LocalLedger) -> bool:
        days = self._keep_days(entry, work)
        if days is None or age_ms < days * DAY_MS or entry.id in work.disputed:
            return False
        if self._was_written_within(entry, days, work):
            return False
        if self._me in keepers(home.epoch, entry.id, work.command.copies):
            return False
        if self._must_keep(self._registry.body(entry)):
            return False
        return not self._anchoring.watches or self._anchoring.is_anchored(entry)

    def _keep_days(self, entry: Entry, work: _Pass) -> int | None:
        """The days of its type, or of its topic if that has its own; ``None`` if it stays."""
        days = work.command.keep.get(entry.kind)
        if days is None or entry.kind != KEPT_POSTS.name:
            return days
        body = self._registry.body(entry)
        return body.keep_days if isinstance(body, KeptPosts) else days

    def _was_written_within(self, entry: Entry, days: int, work: _Pass) -> bool:
        """Whether its author's clock makes it younger than that. A purge goes by blocks alone."""
        written_ms = self._ledgers.time.unless_future(entry.envelope.wall)
        is_kept_for_a_time = days > 0 and not work.command.purged_ms
        return is_kept_for_a_time and work.now_ms - written_ms < days * DAY_MS

    def _place_of(self, home: LocalLedger, entry: Entry) -> tuple[bytes, int] | None:
        """The block that made ``entry`` final: of the home, or of a ledger that it follows."""
        height = home.chain.height_of(entry)
        if height is None or height > home.durable_height:
            return None
        ledger, height = self._ledgers.migration.first_block(home, entry, height)
        return (ledger, height) if height else None

    def _let_go(self, effects: StepEffects, work: _Pass, home: LocalLedger) -> None:
        """Leave stubs for the chosen entries whose keepers all have them."""
        for entry in work.chosen:
            place = entry.seq - work.next_seq
            held = [
                work.asked.get(node) for node in keepers(home.epoch, entry.id, work.command.copies)
            ]
            safe = all(bits is not None and bits[place // 8] >> place % 8 & 1 for bits in held)
            if work.command.dry:
                work.size += len(entry.raw)
            elif safe and self._note_order(home, entry):
                work.size += self._gaps.prune(entry)
                effects.staged = True
            else:
                continue
            work.count += 1

    def _note_order(self, home: LocalLedger, entry: Entry) -> bool:
        """Keep what the entry's block orders by name: proofs of the others need it."""
        place = self._place_of(home, entry)
        stored = None if place is None else self._chains.block_at(*place)
        if place is None or stored is None:
            return False
        ledger, height = place
        key = ledger + height.to_bytes(8, "big")
        if self._disk.get(Space.ORDER, key) is None:
            body = decode_block_body(stored.block.content, limit=BLOCK_CONTENT_BYTES_MAX)
            ordering = ordering_of(self._disk, self._logs, ledger, height, body)
            if ordering is None:
                return False
            self._disk.stage(Space.ORDER, key, codec.encode(ordering))
        return True

    def _spare(self, effects: StepEffects, work: _Pass, home: LocalLedger) -> None:
        """Logs are done: drop what proves old blocks twice, a stretch at a time."""
        freed = None
        if not work.command.dry:
            line = [(home.ledger, home.durable_height)]
            line += self._ledgers.succession.elders(home.founding)
            each = (spare_proofs(self._disk, ledger, height) for ledger, height in line)
            freed = next((size for size in each if size is not None), None)
        if freed is None:
            self._end(effects, work)
        else:
            work.size += freed
            effects.staged = True

    def _end(self, effects: StepEffects, work: _Pass) -> None:
        self._pass = self.deadline = None
        reply = events.Reply(work.command.request, count=work.count, size=work.size)
        effects.when_durable(lambda later: later.effects.append(reply))
