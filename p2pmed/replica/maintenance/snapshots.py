"""Serve snapshots, and start from one when this node is far behind its ledger.

States of the home: *executing*, the usual one; *joining*, while parts and orderings come and the
home goes on as it can; *placing*, while a proven state replaces the old one and nothing is
executed, voted on or shown of it; executing again, with the tail of the chain.

Which: the state of the home ledger; or, where that was given up and this node is to live in a
successor (``replica/membership/succession.py``), of the last one of these, in which it then
lives.

When: a peer claims ``BLOCKS_BEHIND`` blocks more than are executed here; or any more, and nothing
was executed for ``STUCK_MS``: what the next block orders may be pruned wherever one asks.
Where entries expire, as soon as the next block is that old. With an application's machines, if it
is a newcomer, or if their present code does not give what a certified block states. Also past a
ledger whose rules are unknown here, to its successor.

What is synced before what is said: a part of the new state before the next one is staged; its
sum, the ends of the logs and the holes in them in one commit, before a vote or a frontier rests on
it. The cores are ``replica/transfer/snapshot_client.py``, ``group_commit.py``,
``replica/transfer/state_installer.py`` and ``snapshots.py``.

Failure table: as theirs; who gave what does not hold is dropped and shunned; where nobody in reach
has a later state, blocks are executed one by one, and after ``HOLD_MS`` it is looked again.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator
from typing import Final

from p2pmed.engine import Instant, earliest_deadline
from p2pmed.gossip.events import Grew
from p2pmed.ledger import lthash
from p2pmed.ledger.gaps import EntryStubs
from p2pmed.ledger.stored_blocks import STATE_SUM, StoredRows, carried_height
from p2pmed.ledger.transaction import LogKey
from p2pmed.mesh.county import absorbing_ledger
from p2pmed.replica import events
from p2pmed.replica.basics import NodeBasics
from p2pmed.replica.component import Component, MessageType
from p2pmed.replica.county_sync.anchors.followed_mesh import is_following_county
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.events import LinkUp
from p2pmed.replica.logs.backfill import Backfill
from p2pmed.replica.maintenance.pruner import Expiry
from p2pmed.replica.maintenance.state_import import StateImport
from p2pmed.replica.ordering.ledgers import HOME
from p2pmed.replica.ordering.local_ledger import OTHER_RULES, PLACING, LocalLedger
from p2pmed.replica.transfer.snapshot_client import Blame, Joining
from p2pmed.replica.transfer.snapshot_server import (
    HOLD_MS,
    BodyRequest,
    ExecutedLedger,
    Giving,
    OrderRequest,
    Orders,
    Outline,
    OutlineAsk,
    PartAsk,
    PartRows,
)
from p2pmed.replica.transfer.state_installer import Placing
from p2pmed.replica.transfer.state_parts import Forked, Gathering, Line
from p2pmed.world import Disk, Space

BLOCKS_BEHIND: Final = 1_024
"""Executing fewer is sooner done than fetching a state."""
NEWCOMER_BLOCKS: Final = 16
"""A node with machines that has executed fewer takes a snapshot if it is as many behind."""
STUCK_MS: Final = 300_000
STARVED_MS: Final = 30_000
"""Without any new entry for so long, the calls that it lacks may have been purged."""
NEW_COUNTY_STARVED_MS: Final = 2_000
"""The same for a county that has just adopted a mesh, of whose past it knows nothing."""
LOOK_MS: Final = 250
"""Between two looks at what peers tell: each asks the disk, and a hostile member tells at will."""


class Snapshots(Component):
    """Gives snapshots, and begins with one."""

    messages = (
        MessageType(OutlineAsk, "serve", price=512, is_retried=True),
        MessageType(PartAsk, "serve", price=64),
        MessageType(OrderRequest, "serve", price=256, is_retried=True),
        MessageType(BodyRequest, "serve", price=64, is_retried=True, is_read_only=True),
        *(MessageType(each, price=0) for each in (Outline, PartRows, Orders)),
    )

    def __init__(
        self,
        basics: NodeBasics,
        *,
        disk: Disk,
        gaps: EntryStubs,
        expiry: Expiry,
        backfill: Backfill,
        roles: Callable[[], Collection[str]],
        on_placed: Callable[[StepEffects], None],
    ) -> None:
        self.gaps = gaps
        self.joining: Joining | None = None
        self.blocks_behind = BLOCKS_BEHIND
        """From how many on this node does not execute what it missed; may be set."""
        self._has_machines = bool(basics.registry.skippable)
        self._disk = disk
        self._logs = basics.logs
        self._chains = basics.chains
        self._trust = basics.trust
        self._ledgers = basics.ledgers
        self._links = basics.links
        self._roles = roles
        self._on_placed = on_placed
        self.giving = Giving(
            disk=disk, logs=basics.logs, home=self._executed_ledger, closed=self._closed
        )
        self.expiry, self.backfill = expiry, backfill
        self.state_import: StateImport = StateImport(basics.ledgers, self)
        self._placing: Placing | None = None
        self._fed: tuple[tuple[int, int], Instant] = (0, 0), Instant(0)
        """The height and the logs' growth while it was behind, and since when they are so."""
        self._fed_looked = Instant(0)
        self._moved: tuple[int, Instant] | None = None
        """Executed height, and since when it is that."""
        self._again_at = Instant(0)
        """Until when all is left to blocks: the next attempt would end as the last one did."""
        self._vain_until = Instant(0)
        """After no peer had a state: until when blocks are executed, as long as they can be."""
        self._look_at: Instant | None = None
        """Where entries expire: when to look at the next block, which comes after its height."""
        self._litter = bool(disk.scan(Space.PART, b"", b"\xff" * 33, limit=1))
        """Whether parts of an earlier attempt may lie on the disk."""

    def _executed_ledger(self) -> ExecutedLedger | None:
        home = self._ledgers.home
        if home is None or home.halted:
            return None
        elders = dict(self._ledgers.succession.elders(home.founding))
        return ExecutedLedger(home.ledger, home.chain.height, home.chain.state.stored, elders)

    def _closed(self) -> Iterator[ExecutedLedger]:
        """The last states of the ledgers that this node has left in merges.

        A device that was off meanwhile needs one if its class can no longer run their blocks.
        """
        for ledger in self._chains.ledgers if self._has_machines else ():
            founding, height = self._chains.founding(ledger), self._chains.height(ledger)
            if founding and absorbing_ledger(self._chains.epoch(ledger)):
                total = self._disk.get(Space.META, STATE_SUM + ledger) or b""
                if int.from_bytes(total[-8:]) == height:
                    elders = dict(self._ledgers.succession.elders(founding))
                    state = StoredRows(self._disk, ledger)
                    yield ExecutedLedger(ledger, height, state, elders, is_closed=True)

    @property
    def deadline(self) -> Instant | None:
        """The earliest of its cores'."""
        joining = self.joining.deadline if self.joining else None
        return earliest_deadline(
            self.giving.deadline,
            self._look_due,
            joining,
        )

    @property
    def _look_due(self) -> Instant | None:
        home = self._ledgers.home
        is_free = self.joining is None and self.state_import.gathered is None and bool(self._links)
        if home is not None and home.is_astray and is_free and not (home.halted or home.rests):
            return self._again_at
        return self._look_at

    def on_deadline(self, effects: StepEffects) -> None:
        """Let each core act that is due."""
        if effects.due(self.giving.deadline):
            self.giving.on_deadline(effects.now)
        if effects.due(self._look_due):
            self._look_at = None
            self.look(effects)
        if self.joining is not None and effects.due(self.joining.deadline):
            self._join(effects)

    @property
    def is_placing(self) -> bool:
        """Whether a state is being put in place, or is not durable yet."""
        return self._placing is not None

    def is_fetching(self, now: Instant) -> bool:
        """Whether a snapshot is being placed, or peers are asked for what it left out."""
        return self.is_placing or self.backfill.is_busy(now)

    def start(self, effects: StepEffects) -> None:
        """Go on with a state that was being put in place when the node was switched off."""
        home = self._ledgers.home
        if home is not None and home.halted == PLACING:
            self._place(effects)

    # --- peers ------------------------------------------------------------------------------

    def peer_up(self, effects: StepEffects, up: LinkUp) -> None:
        """A channel to a peer opened."""
        if self.joining is not None:
            self.joining.up(up.peer)
            self._join(effects)

    def peer_down(self, effects: StepEffects, peer: bytes) -> None:
        """It is gone."""
        if self.joining is not None:
            self.joining.down(peer)
            self._join(effects)

    def serve(
        self,
        effects: StepEffects,
        peer: bytes,
        request: OutlineAsk | PartAsk | OrderRequest | BodyRequest,
    ) -> None:
        """Send the piece of a snapshot that a peer asks for."""
        effects.send(peer, self.giving.answer(request, effects.now, peer), control=False)

    def receive(
        self, effects: StepEffects, peer: bytes, message: Outline | PartRows | Orders
    ) -> None:
        """Take a piece of the snapshot that this node is fetching."""
        if self.joining is not None:
            try:
                self.joining.hear(peer, message, effects.now)
            except Blame as blame:
                self._drop(effects, blame.peer, str(blame))
            except Forked:
                self._give_up(effects)
                self._again_at = Instant(effects.now + STUCK_MS)
            effects.staged = True
            self._join(effects)

    def _drop(self, effects: StepEffects, peer: bytes, reason: str) -> None:
        if peer in self._links:
            self._trust.shun(effects, peer)
            effects.drop(peer, reason)

    # --- joining ----------------------------------------------------------------------------

    def _is_missing_deleted(self, effects: StepEffects, home: LocalLedger) -> bool:
        """Whether the next block's entries may be on no node any more."""
        progress, (before, since) = (home.chain.height, self._logs.grown), self._fed
        if progress != before or effects.now - self._fed_looked > STARVED_MS // 2:
            self._fed = progress, (since := effects.now)  # also if it has only now fallen behind
        self._fed_looked = effects.now
        is_new_county = home.chain.height < NEWCOMER_BLOCKS and is_following_county(self._roles())
        patience_ms = NEW_COUNTY_STARVED_MS if is_new_county else STARVED_MS
        following = home.proven.following()
        # A purge deletes early, and so does a topic whose own ``keep_days`` is not known here yet.
        may_be_early = self._has_machines or self.expiry.is_older(following, 1)
        is_starved = may_be_early and effects.now - since >= patience_ms
        return is_starved or self.expiry.has_block_passed(following)

    def look(self, effects: StepEffects) -> None:
        """Peers told their heights: begin with a snapshot if this node is far behind."""
        home = self._ledgers.home
        if (
            home is None
            or self._is_halted(home)
            or home.rests
            or self.state_import.gathered is not None
        ):
            return  # while it rests, it executes what it has
        if self.joining is not None:
            self._look_further(effects, home)
            return
        again_at = self._again_at if home.is_astray else max(self._again_at, self._vain_until)
        if effects.now < again_at:
            if self.expiry.days is not None:
                self._look_at = again_at
            return
        self._again_at = Instant(effects.now + LOOK_MS)
        if getattr(self._disk, "low", False):
            return  # a full disk has no room for a second state
        height = home.chain.height
        if self._moved is None or self._moved[0] != height:
            self._moved = height, effects.now
        line = self._ledgers.succession.line(home)
        behind = sum(self._chains.claimed(ledger) for ledger, _ in line) - height
        stuck = behind > 0 and effects.now - self._moved[1] >= STUCK_MS
        if behind > 0 and self.expiry.days is not None:
            stuck = stuck or self._is_missing_deleted(effects, home)
            self._look_at = self._again_at
        if home.halted:  # only the successor's state leads on, once it has a block
            if self._chains.claimed(line[-1][0]):
                self._begin(effects, home, line)
            return
        carried = home.proven.carried - height if self._links else 0
        is_new = self._has_machines and height < NEWCOMER_BLOCKS <= max(behind, carried)
        if behind >= self.blocks_behind or stuck or is_new or home.is_astray:
            if is_new:
                home.proven.carried = height  # ``resume`` takes them up if no snapshot comes
            self._begin(effects, home, line)
        elif behind <= 0 and self._litter:
            self._sweep(effects)

    def _is_halted(self, home: LocalLedger) -> bool:
        """Unknown rules do not count if the ledger has a successor; newer ones keep a state."""
        if home.halted != OTHER_RULES:
            return bool(home.halted)
        last = self._chains.founding(self._ledgers.succession.line(home)[-1][0])
        if last is None or last == home.founding:
            return True
        return bool(home.chain.height) and self._ledgers.machine.under(last.genesis.rules) is None

    def _begin(self, effects: StepEffects, home: LocalLedger, line: Line) -> None:
        """Ask for the state of the last ledger of ``line``."""
        gathered = self.gather(effects, home, line)
        executed = home.chain.height if len(line) == 1 else 0
        self.joining = Joining(gathered, executed, is_astray=home.is_astray)
        for peer in self._links:
            self.joining.up(peer)
        self._join(effects)

    def gather(self, effects: StepEffects, home: LocalLedger, line: Line) -> Gathering:
        """What the state of the last ledger of ``line`` is gathered in, by whoever calls."""
        self.joining = None  # what it gathered is on the disk
        self._chains.home = None  # blocks are carried now: kept, and not executed one by one
        effects.staged = True
        return Gathering(
            disk=self._disk,
            logs=self._logs,
            line=line,
            block_at=self._chains.block_at,
            own=home.chain.state.stored.rows,
            executed=home.chain.height,
        )

    def _look_further(self, effects: StepEffects, home: LocalLedger) -> None:
        """The home's last blocks came meanwhile, and tell that it has a successor."""
        assert self.joining is not None
        known, line = self.joining.gathered.line, self._ledgers.succession.line(home)
        if line[0][0] == known[0][0] and line[-1][0] != known[-1][0]:
            self._begin(effects, home, line)

    def _join(self, effects: StepEffects) -> None:
        """Ask on; put the state in place when it is proven."""
        joining, home = self.joining, self._ledgers.home
        if joining is None or home is None:
            return
        state = joining.gathered
        moved = home.ledger != state.line[0][0]  # into a successor, meanwhile
        overtaken = home.ledger == state.ledger and 0 < state.height <= home.chain.height
        if moved or self._is_halted(home) or overtaken:
            self._give_up(effects)
            return
        more = self._chains.claimed(home.ledger) > self._chains.height(home.ledger)
        if joining.is_vain and not (more and self._ledgers.succession.is_open(home)):
            self._give_up(effects)
            self._again_at = Instant(effects.now + 4 * LOOK_MS)
            self._vain_until = Instant(0 if home.is_astray else effects.now + HOLD_MS)
            return
        try:
            total = joining.proven()
        except Blame as blame:
            self._drop(effects, blame.peer, str(blame))
            total = None
        if total is None:
            for peer, request in joining.turn(effects.now):
                effects.send(peer, request, control=False)
            return
        self.put(effects, state, total)

    def put(self, effects: StepEffects, state: Gathering, total: lthash.StateHash) -> None:
        """Put a proven state in the place of the old one."""
        home = self._ledgers.home
        assert home is not None  # its own state was compared with what came
        Placing.begin(self._disk, state.ledger, state.height, total, state.outline)
        self.joining = None
        home.retire(PLACING)
        self._ledgers.overlay = self._ledgers.make_overlay()
        self._place(effects)

    def _give_up(self, effects: StepEffects) -> None:
        """Go on the ordinary way."""
        if self.joining is not None:
            self.joining.gathered.forget()
            self.joining = None
            self.resume(effects)

    def resume(self, effects: StepEffects) -> None:
        """Execute blocks again, also those that were carried meanwhile."""
        home = self._ledgers.home
        if home is None:
            return
        self._litter = True
        self._moved = None
        self._chains.home = None if home.halted == OTHER_RULES else home.ledger
        home.proven.carried = carried_height(self._disk, home.ledger)
        effects.staged = effects.work = True

    def _sweep(self, effects: StepEffects) -> None:
        """Delete parts that nobody needs any more, some at a time."""
        rows = self._disk.scan(Space.PART, b"", b"\xff" * 33, limit=16)
        for key, _ in rows:
            self._disk.stage(Space.PART, key, None)
        self._litter = bool(rows)
        effects.staged = effects.staged or self._litter

    # --- placing ----------------------------------------------------------------------------

    def _place(self, effects: StepEffects) -> None:
        self._chains.home = None
        self._placing = Placing(self._disk, self._logs, self.gaps)
        effects.when_durable(self._place_on)

    def _place_on(self, effects: StepEffects) -> None:
        """Stage the next parts, or the end, when the last ones are on the disk."""
        placing = self._placing
        assert placing is not None
        if placing.slice():
            effects.when_durable(self._place_on)
            return
        grown = placing.finish()
        self._litter = True
        old, founding = self._ledgers.home, self._chains.founding(placing.ledger)
        assert old is not None  # it rests since the first part
        assert founding is not None  # its blocks vouched for the state
        if old.ledger != placing.ledger:
            self._disk.stage(Space.META, HOME, placing.ledger)
            effects.when_durable(self._announce_moved)
        self._ledgers.live_in(founding)
        self._forget_epochs()
        effects.when_durable(lambda later: self._live(later, placing, grown))

    def _forget_epochs(self) -> None:
        """Rows and vote keys of epochs that are over go; of this one every vote stays."""
        home = self._ledgers.home
        assert home is not None
        for number in range(home.epoch.number):
            if (epoch := home.chain.epochs.numbered(number)) is not None:
                home.forget(epoch)

    def _announce_moved(self, effects: StepEffects) -> None:
        home = self._ledgers.home
        assert home is not None
        effects.notify(events.LedgerFounded(home.ledger, home.seat))
        self._ledgers.validators.arrive(effects)

    def _live(
        self, effects: StepEffects, placing: Placing, grown: list[tuple[LogKey, int]]
    ) -> None:
        """The new state is durable: tell where the logs go on, and execute the tail."""
        self._placing = None
        home = self._ledgers.home
        assert home is not None
        for log_key, next_seq in grown:
            self._logs.settle(log_key, next_seq)
        if grown:
            effects.grown.append(Grew(tuple(grown), (), None))
        effects.notify(events.SnapshotPlaced(home.ledger, placing.height))
        effects.work = True
        self.backfill.wake(effects)
        self._on_placed(effects)
        self._ledgers.restart.soon(effects)  # in a successor, calls wait until it has looked
        self._ledgers.migration.soon(effects)  # the state may be the last of a merged ledger
        self._trust.review(effects, self._links)  # revocations came with the state
