"""Anchor rounds: a county records how far it has each village's ledger, and villages verify it.

Rule: at a county, one round at a time: an anchor for each of many villages, written together, so
that one block certifies them all. The next round is planned when the last has its verdicts; an
anchor is executed when the village's blocks and their bodies are here. Everywhere else county
ledgers are watched, not executed, and what is believed of them is said in
``replica/county_sync/anchors/anchor_tracker.py``.

Failure table:

=====================================  =====================================================
an anchor that the county refused      tried again after a second, then 8 s, then each minute
a village's blocks or bodies missing   the anchor waits; its block is not voted for; what was let go
                                       of here is asked for again
a contradiction that a county found    kept until people decide, and told as an alarm
the own log forked, the ledger halted  nothing is anchored
=====================================  =====================================================
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from typing import Any, Final

from p2pmed.engine import Instant
from p2pmed.errors import OutOfReach
from p2pmed.gossip.messages import LogRange
from p2pmed.kinds.editions import is_applications
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Registry
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.genesis import FoundingProof, ledger_id
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.state import Layer
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.mesh.copies import TAKE, entries_taken_by
from p2pmed.mesh.county import (
    ANCHOR_TYPE,
    BLOCKS_PER_ANCHOR_MAX,
    ENTRIES_PER_ANCHOR_MAX,
    Anchor,
    CountyMachine,
    Refused,
    absorbing_ledger,
    anchored_height,
    is_closed,
    is_ordered_here,
)
from p2pmed.mesh.late_machine import LateMachine
from p2pmed.mesh.ledger_merge import IMPORT
from p2pmed.mesh.machine import MedicalMachine, kind_in_edition
from p2pmed.mesh.outcomes import RESUME_TYPE, is_spend, missing_type, outcome_of, waits_for_witness
from p2pmed.mesh.own_types import is_own_type
from p2pmed.mesh.postponed_steps import is_postponed
from p2pmed.mesh.reclaims import RECLAIM_TYPE
from p2pmed.replica import events
from p2pmed.replica.component import Component
from p2pmed.replica.county_sync.anchors.anchor_tracker import (
    COUNTY_ROLES,
    AnchorWatch,
    VillageBlocks,
    is_county,
)
from p2pmed.replica.county_sync.anchors.announced_logs import AnnouncedLogs
from p2pmed.replica.county_sync.anchors.followed_mesh import is_anchored_at_home, is_followed
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.logs.local_log import LocalLog
from p2pmed.replica.membership.revocation_cutoffs import RevocationCutoffs
from p2pmed.replica.network.authentication import CredentialVerifier
from p2pmed.replica.ordering.local_ledger import LocalLedger
from p2pmed.replica.transfer.chains import LedgerChains
from p2pmed.world import Disk, Space, World

ANCHOR_MS: Final = 1_000
"""How often a county looks for village blocks to execute."""
ROUND_VILLAGES_MAX: Final = 256
"""In one round. It also ends once its anchors cover as many entries as one of them may."""
ANCHOR_REFUSED_MS: Final = 60_000
"""After an anchor whose author is not heard, or several in a row that the county found wrong."""
MISMATCH_PAUSES_MS: Final = (ANCHOR_MS, 8 * ANCHOR_MS, ANCHOR_REFUSED_MS)
"""After the first, second and each further round in a row with a wrong anchor. One is no trouble:
an entry that is ordered between planning and deciding may change a verdict that it names."""
NO_CURE: Final = frozenset(
    {
        *(Rejection.AUTHOR_UNKNOWN, Rejection.AUTHOR_REVOKED, Rejection.AUTHOR_EXPIRED),
        Rejection.ROLE_MISSING,
    }
)
"""Verdicts on an anchor that the next one would get as well: each would call for another block."""
ALARM: Final = b"alarm"
"""Row of ``Space.LOCAL``, before two ids: a contradiction that a county told of."""
HAS_COUNTY: Final = b"has county"
"""Row of ``Space.LOCAL``, before a successor's id. It is written once, so that no receipt falls
back from final when a county appears."""
UNREADY_MAX: Final = 64
_REVIVED: Final = b"county revived."
"""Empty row of ``Space.LOCAL``, before the id of an entry that the county counts after all."""
ALARMS_MAX: Final = 1_024
"""Of them that are shown."""


class AnchorRounds(Component):
    """What is written and believed about anchors. ``write`` signs into the anchor log.

    ``fetch_back`` asks for entries that were deleted here; ``request_blocks`` asks a peer for a
    ledger up to a height.
    """

    def __init__(
        self,
        *,
        world: World,
        network: bytes,
        registry: Registry,
        machine: MedicalMachine,
        logs: AuthorLogs,
        own: LocalLog,
        chains: LedgerChains,
        village_blocks: VillageBlocks,
        watches: dict[bytes, AnchorWatch],
        trust: CredentialVerifier,
        home: Callable[[], LocalLedger | None],
        holds: Callable[[bytes, LogKey], int],
        write: Callable[[StepEffects, tuple[Draft, ...]], list[Entry]],
        fetch_back: Callable[[StepEffects, Sequence[LogRange]], None],
        request_blocks: Callable[[StepEffects, bytes, bytes, int], None],
        own_part: bool = False,
    ) -> None:
        self.fetch_back, self._request_blocks = fetch_back, request_blocks
        self._own_part = own_part
        self._disk = world.disk
        self._clock = world.clock
        self._network = network
        self.registry = registry
        self._logs = logs
        self._own = own, own.for_anchors()
        self._chains = chains
        self._trust = trust
        self._home = home
        self._write = write
        self._owed = AnnouncedLogs(world.disk, logs)
        self.village_blocks = village_blocks
        self.revocation_cutoffs = RevocationCutoffs(
            world.disk,
            network,
            logs,
            opened_by=trust.opened_by,
            ordered=self.village_blocks.before,
            holds=holds,
        )
        self.machine = CountyMachine(machine, self.village_blocks)
        """Plans a county's anchors."""
        self._medical = machine
        self.home_machine = LateMachine(machine, self.village_blocks, county=False)
        """Executes the home ledger."""
        self._wanted: dict[bytes, Entry] = {}
        """Entries that could not be executed for want of others, until those are asked for."""
        self.watches = watches
        """By county ledger that is carried here."""
        self.deadline: Instant | None = None
        """When a county looks at its villages next; ``None`` if nothing has come, or elsewhere."""
        self._writes = False
        """Whether the home ledger is a county's."""
        self._has_county = True
        """Whether a county was known when this node entered the successor that it lives in."""
        self._written: list[Entry] = []
        """The anchors last written here, until they have their verdicts."""
        self._mismatches = 0
        """Rounds in a row that had a wrong anchor."""
        self._due: dict[bytes, None] = {}
        """Villages that may have blocks to anchor; the one that has waited longest first."""
        self._is_behind = False
        """Whether the last round was full: the next one follows without a pause."""

    # --- at a county ------------------------------------------------------------------------

    def begin(self, founding: FoundingProof) -> LateMachine:
        """Return the state machine of a new home ledger; a county's looks for blocks to anchor."""
        self._writes = self.is_county(founding)
        if founding.genesis.predecessor:
            row = HAS_COUNTY + ledger_id(founding.genesis)
            if self._disk.get(Space.LOCAL, row) is None:
                is_restart = self._chains.is_restart(ledger_id(founding.genesis))
                waits = bool(self.watches) and not is_restart  # no other seat can have spent
                self._disk.stage(Space.LOCAL, row, bytes([waits]))
            self._has_county = self._disk.get(Space.LOCAL, row) != b"\0"
        self._due = dict.fromkeys(self._chains.ledgers if self._writes else ())
        self.deadline = self._clock.now() if self._writes else None
        self.home_machine = LateMachine(self._medical, self.village_blocks, county=self._writes)
        return self.home_machine

    def moved(self, ledger: bytes, now: Instant) -> None:
        """Blocks of a carried ledger have come."""
        if self._writes:
            self._due[ledger] = None
        self.soon(now)

    def soon(self, now: Instant) -> None:
        """A village's block, or what it orders, has come: it may call for an anchor."""
        if self._writes and self.deadline is None:
            self.deadline = Instant(now + (0 if self._is_behind else ANCHOR_MS))

    def on_deadline(self, effects: StepEffects) -> None:
        """Look whether a village has moved on, if it is time to."""
        if effects.due(self.deadline):
            self._anchor(effects)

    def _anchor(self, effects: StepEffects) -> None:
        """Write the next round of anchors, if villages have moved on.

        One at a time: the next when this one has its verdicts, which a decided block brings.
        """
        home = self._home()
        self.deadline, self._is_behind = None, False
        if home is None or home.halted:
            return
        state = home.chain.state
        for ledger in list(self._due):  # a successor waits for the last blocks of its elders
            while (founding := self._chains.founding(ledger)) and self._awaits_predecessor(
                ledger, home
            ):
                ledger = founding.genesis.predecessor
                self._due[ledger] = None
        self._due = {
            ledger: None
            for ledger in self._due
            if ledger not in self.watches
            and anchored_height(state, ledger) < self._chains.height(ledger)
        }
        if not self._may_write(effects, home):
            for ledger in self._due:
                self._fetch(effects, home, ledger)
        elif anchors := self._plan(effects, home):
            self._written = self._write(effects, tuple(Draft(body=anchor) for anchor in anchors))

    def _may_write(self, effects: StepEffects, home: LocalLedger) -> bool:
        """Whether this seat may write a round now; after a refusal without a cure it pauses."""
        if home.engine is None or any(log.frozen for log in self._own):
            return False
        verdicts = [home.chain.verdict_of(entry) for entry in self._written]
        if None in verdicts:
            return False
        self._written = []
        codes = {verdict.code for verdict in verdicts if verdict}
        if Rejection.ANCHOR_MISMATCH in codes:
            pause = MISMATCH_PAUSES_MS[min(self._mismatches, len(MISMATCH_PAUSES_MS) - 1)]
            self._mismatches += 1
            self.deadline = Instant(effects.now + pause)
        elif codes:
            self._mismatches = 0
        if not NO_CURE.isdisjoint(codes):
            self.deadline = Instant(effects.now + ANCHOR_REFUSED_MS)
        return self.deadline is None

    def _plan(self, effects: StepEffects, home: LocalLedger) -> list[Anchor]:
        """The anchors of one round, each planned on the state that those before it leave."""
        machine = self.machine.under(home.chain.rules) or self.machine
        layer, anchors, space = Layer(home.chain.state), list[Anchor](), ENTRIES_PER_ANCHOR_MAX

        # A mesh that has merged comes before the blocks of the one that took it in.
        for ledger in sorted(
            self._due, key=lambda at: not absorbing_ledger(self._chains.epoch(at))
        ):
            if space <= 0 or len(anchors) == ROUND_VILLAGES_MAX:
                self._is_behind = True
                break
            if self._awaits_predecessor(ledger, home) or not self._is_next_ordered(ledger, layer):
                continue
            height = self._chains.height(ledger)
            later = self._chains.successors(ledger).values()
            needed = max((each.genesis.predecessor_height for each in later), default=0)
            try:
                anchor = machine.plan(layer, self._network, ledger, height, needed=needed)
            except OutOfReach:  # its blocks came late; the others' anchors do not wait
                self.soon(effects.now)
                continue
            del self._due[ledger]
            if anchor is not None or machine.is_due(layer, ledger, height):
                self._due[ledger] = None  # behind all others
            if anchor is None:
                self._fetch(effects, home, ledger)
                continue
            anchors.append(anchor)
            covered = range(anchor.start + 1, anchor.height + 1)
            space -= sum(
                b.summary.count for at in covered if (b := self.village_blocks.body(ledger, at))
            )
            if absorbing_ledger(self._chains.epoch(ledger)) and anchor.height < height:
                break
        return anchors

    def _is_next_ordered(self, ledger: bytes, state: Layer) -> bool:
        """Whether the county has ordered the entries of a village's next block."""
        body = self.village_blocks.body(ledger, anchored_height(state, ledger) + 1)
        return body is not None and all(is_ordered_here(state, t.log_key, t.seq) for t in body.tips)

    def _fetch(self, effects: StepEffects, home: LocalLedger, ledger: bytes) -> None:
        """Get back what a village's next block orders: it may have come, and gone, before it."""
        following = anchored_height(home.chain.state, ledger) + 1
        self.fetch_back(effects, self.village_blocks.lacking(ledger, following))
        with suppress(OutOfReach):  # the line above has asked for it
            for block in self.village_blocks.blocks(ledger, following - 1, following):
                for wanted in self.machine.merged.lacking(block.entries, ledger, home.chain.state):
                    self.fetch_back(effects, self.village_blocks.lacking(*wanted))

    def _awaits_predecessor(self, ledger: bytes, home: LocalLedger) -> bool:
        """Whether the ledger that it follows is to be executed first: it begins with its state."""
        founding = self._chains.founding(ledger)
        genesis = founding.genesis if founding else None
        if genesis is None or not genesis.predecessor:
            return False
        predecessor, needed = genesis.predecessor, genesis.predecessor_height
        if self._chains.is_forked(predecessor):  # the successor may begin on the other branch
            needed = min(needed, self._chains.height(predecessor))
        return anchored_height(home.chain.state, predecessor) < needed

    def ready(self, entry: Entry) -> bool:
        """Whether all that executing ``entry`` reads is here: for an anchor, the village."""
        try:
            return self._is_ready(entry)
        except OutOfReach:
            return False

    def _is_ready(self, entry: Entry) -> bool:
        if entry.is_tombstone:  # under earlier rules a seat may be unable to read it
            home = self._home()
            return bool(home and kind_in_edition(self.registry, home.chain.rules, RECLAIM_TYPE, 1))
        if entry.kind in (RESUME_TYPE, RECLAIM_TYPE, IMPORT):
            return self._has_named(entry)
        if entry.kind != ANCHOR_TYPE or (self._own_part and not self._writes):
            return self.has_copies(entry)  # only a county executes the blocks of an anchor
        body = self.registry.body(entry)
        if not isinstance(body, Anchor) or self._needs_no_blocks(entry, body):
            return True
        home = self._home()
        if home is not None and body.start < anchored_height(home.chain.state, body.ledger):
            return True
        is_missing_blocks = self._writes and self._chains.height(body.ledger) < body.height
        if is_missing_blocks and len(self._wanted) < UNREADY_MAX:
            self._wanted[entry.id] = entry
        held, names = 0, False
        for block in self.village_blocks.blocks(body.ledger, body.start, body.height):
            held = block.height
            names |= any(each.kind in (RECLAIM_TYPE, IMPORT) for each in block.entries)
        return held == body.height and (not names or self._has_named(entry))

    def _needs_no_blocks(self, entry: Entry, anchor: Anchor) -> bool:
        if not 0 < anchor.height - anchor.start <= BLOCKS_PER_ANCHOR_MAX:
            return True  # refused whatever the village says
        # A following county's, whose blocks may be deleted.
        return anchor.ledger == entry.envelope.ledger and not self._writes

    def has_copies(self, entry: Entry) -> bool:
        """Whether the copies are here that executing ``entry`` reads, if it is a take."""
        if entry.envelope.kind != TAKE or self._writes:
            return True
        return all(self._logs.find_intact(each.id) for each in entries_taken_by(entry))

    def _has_named(self, entry: Entry) -> bool:
        """Whether the entries and blocks that it names are here; if not, they are wanted."""
        missing = next(self._missing(entry), None) is not None
        if missing and len(self._wanted) < UNREADY_MAX:
            self._wanted[entry.id] = entry
        return not missing

    def _missing(self, entry: Entry) -> Iterator[tuple[LogKey, int] | tuple[bytes, int]]:
        home = self._home()
        if home is not None:
            yield from self.home_machine.lacking(entry, home.chain.state, home.ledger)

    def fetch_wanted(self, effects: StepEffects) -> None:
        """Ask for deleted entries that an import or ``entry.resume`` needs.

        And ask an anchor's author for its blocks: pings name few villages at a time.
        """
        wanted, self._wanted = self._wanted, {}
        for entry in wanted.values():
            if isinstance(anchor := self.registry.body(entry), Anchor):
                self._request_blocks(effects, entry.author, anchor.ledger, anchor.height)
            for where, at in self._missing(entry):
                if isinstance(where, LogKey):
                    log_key = {"author": where.author, "incarnation": where.incarnation}
                    self.fetch_back(effects, [LogRange(**log_key, start=at, end=at + 1)])
                else:
                    self.fetch_back(effects, self.village_blocks.lacking(where, at))

    def is_halfway(self, entry: Entry) -> bool:
        """Whether a county is still to be told what comes before ``entry``.

        A village's ledger says so; of a clinic without one, and of a village whose founding has not
        come either, the van that left midway.
        """
        home, ledger = self._home(), entry.envelope.ledger
        if not self._writes or home is None or ledger == home.ledger:
            return False
        if self._chains.founding(ledger) is None:
            return self._owed.lacks()
        return self.village_blocks.lacks(ledger, entry)

    def is_missing_verdict(self, entry: Entry) -> bool:
        """Whether a county would execute an application's entry before its village's block came."""
        if not self._writes or (home := self._home()) is None:
            return False
        kind = self.registry.find(entry.kind, entry.envelope.kind_version)
        if kind is None or is_spend(kind) or not is_own_type(kind):  # a spend waits for its anchor
            return False
        ledger = entry.envelope.ledger
        if ledger in (b"", *self._chains.relatives(home.ledger)) or is_closed(
            home.chain.state, ledger
        ):
            return False
        return self.village_blocks.height_of(ledger, entry) is None

    def left(self, effects: StepEffects, claims: Iterable[tuple[LogKey, int]]) -> None:
        """A peer is gone, and with it what it said to hold of these logs beyond what is here."""
        if self._writes:
            self._owed.left(effects, claims)

    # --- at a village -----------------------------------------------------------------------

    def watch(self, ledger: bytes) -> None:
        """Follow the anchors of a known ledger, if it is a county's."""
        founding = self._chains.founding(ledger)
        if founding is not None and self.is_county(founding):
            self.watches[ledger] = AnchorWatch(
                ledger=ledger,
                disk=self._disk,
                logs=self._logs,
                chains=self._chains,
                villages=self.village_blocks,
                registry=self.registry,
                speaks=self._speaks_for_county,
            )

    def is_county(self, founding: FoundingProof) -> bool:
        """Whether a county's or hospital's devices alone founded it."""
        return is_county(founding, self._trust.roles_of)

    def _speaks_for_county(self, log_key: LogKey) -> bool:
        """Whether the log was opened with a county's or hospital's credential."""
        opening = self._logs.entry(log_key, 0)
        author = self._trust.opened_by(opening) if opening else None
        return author is not None and not COUNTY_ROLES.isdisjoint(author.roles)

    def advance(self, effects: StepEffects) -> None:
        """Take in what county ledgers have ordered, as far as it is here."""
        for ledger in sorted(self.watches):
            watch = self.watches[ledger]
            before = watch.height
            anchors = watch.advance()
            if watch.height == before:
                continue
            effects.staged = True
            moved = events.AnchorsMoved(ledger, watch.height)
            effects.when_durable(lambda later, moved=moved: later.notify(moved))  # type: ignore[misc]
            self.raise_alarms(effects, (each for anchor in anchors for each in anchor.refused))

    def announce_proven(self, effects: StepEffects, ledger: bytes, height: int) -> None:
        """Wake the receipts if this block's anchor was proven before the block itself came."""
        for county, watch in self.watches.items():
            if watch.awaited_height(ledger) == height:
                effects.notify(events.AnchorsMoved(county, watch.height))

    def raise_alarms(self, effects: StepEffects, refusals: Iterable[Refused]) -> None:
        """Keep the contradictions among a county's refusals until people decide; tell each once."""
        for each in refusals:
            key = ALARM + each.other + each.id
            if each.other and self._disk.get(Space.LOCAL, key) is None:
                self._disk.stage(Space.LOCAL, key, each.code.encode("utf-8"))
                effects.notify(events.Alarm("discrepancy", (each.other, each.id), each.code))

    # --- what is asked ----------------------------------------------------------------------

    def is_anchored(self, entry: Entry) -> bool:
        """Whether a county's certified ledger has ``entry``; ``anchor_tracker.py`` says how."""
        home = self._home()
        if home is not None and home.ledger in self.watches:
            ordered = home.chain.height_of(entry)
            if ordered is None or ordered > home.durable_height:
                return False
            state = home.chain.state
            if outcome_of(state, entry.id) is not None:
                return True
            if is_postponed(state, entry.id):
                return False
            first = self.village_blocks.first_verdict(home.ledger, entry.id)
            if first == Rejection.CARRIED and waits_for_witness(state, entry.id):
                return False
            if missing_type(entry, first):
                return self._is_local(entry) or self.was_anchored_before_resuming(
                    home.ledger, entry
                )
            height = anchored_height(state, entry.envelope.ledger)
            return self._is_executed(entry, home.ledger, height)
        return self._is_anchored_elsewhere(home, entry)

    def _is_anchored_elsewhere(self, home: LocalLedger | None, entry: Entry) -> bool:
        """The same at a node that is no county's."""
        if home is not None and not self.watches:
            return is_anchored_at_home(home, self.village_blocks, entry)
        return any(
            self._is_executed_by(watch, entry) or self._is_proven_by(watch, entry)
            for watch in self.watches.values()
        )

    def _is_proven_by(self, watch: AnchorWatch, entry: Entry) -> bool:
        if not watch.covers(entry, whatever_type=self._needs_no_type(entry)):
            return False
        ledger = entry.envelope.ledger
        if self._is_executed(entry, watch.ledger, watch.proven_height(ledger)):
            return True
        return bool(absorbing_ledger(self._chains.epoch(ledger))) and watch.covers_resuming(entry)

    def _is_executed_by(self, watch: AnchorWatch, entry: Entry) -> bool:
        if not watch.orders(entry):
            return False
        ledger = entry.envelope.ledger
        if not watch.knew(entry) and not self._needs_no_type(entry):
            return watch.has_resumed(entry) or self.was_anchored_before_resuming(
                watch.ledger, entry
            )
        if self._is_executed(entry, watch.ledger, watch.village_height(ledger)):
            return True
        return bool(absorbing_ledger(self._chains.epoch(ledger))) and watch.has_resumed(entry)

    def _needs_no_type(self, entry: Entry) -> bool:
        """Whether a county anchors it without knowing its type; it need not have a machine."""
        return entry.kind in self.registry.skippable or self._is_local(entry)

    def _is_local(self, entry: Entry) -> bool:
        """Whether it speaks of its own ledger only, so that a county has nothing to execute."""
        kind = self.registry.find(entry.kind, entry.envelope.kind_version)
        return kind is not None and (kind.local or entry.kind == IMPORT)

    def was_anchored_before_resuming(self, county: bytes, entry: Entry) -> bool:
        """Whether ``county`` executed a waiting spend by an anchor, under an edition before 6."""
        watch = self.watches.get(county)
        kind = self.registry.find(entry.kind, entry.envelope.kind_version)
        return watch is not None and is_spend(kind) and watch.anchored_before_resuming(entry)

    def _is_executed(self, entry: Entry, county: bytes, height: int) -> bool:
        """Whether an entry that ``county`` ordered counts there.

        What was written to be spent in a village's ledger counts with the anchor that covers
        the block which decided it; ``height`` is up to where that ledger is anchored.
        """
        ledger = entry.envelope.ledger
        kind = self.registry.find(entry.envelope.kind, entry.envelope.kind_version)
        spends = kind is not None and kind.ordered and not kind.everywhere
        if not spends or ledger in (b"", county):
            return True
        home = self._home()
        if home is not None and home.ledger == ledger:
            decided = home.chain.height_of(entry)
        else:
            decided = self.village_blocks.height_of(ledger, entry)
        if decided is None:  # a closed ledger's last words about its own seats count for nothing
            return self._is_local(entry) and bool(absorbing_ledger(self._chains.epoch(ledger)))
        return decided <= height

    def county_alarms(self) -> list[tuple[bytes, bytes, str]]:
        """As the function below, of this node."""
        return [each for each in county_alarms(self._disk) if not self.is_revived(each[1])]

    def note_revived(self, entry_id: bytes) -> None:
        """The county counts an entry after all; durable with the next commit."""
        self._disk.stage(Space.LOCAL, _REVIVED + entry_id, b"")

    def is_revived(self, entry_id: bytes) -> bool:
        """Whether the county counts an entry that one of its anchors may list as refused."""
        if (home := self._home()) is not None and home.ledger in self.watches:
            return (later := outcome_of(home.chain.state, entry_id)) is not None and later.applied
        return self._disk.get(Space.LOCAL, _REVIVED + entry_id) is not None

    def is_cosigned(self, entry: Entry) -> bool:
        """Whether ``entry`` of a successor ledger counts: what spends waits for a county's anchor.

        Survivors of a lost quorum know what they hold, not what the others spent meanwhile. Without
        a county nobody knows more, and a county need not know an application's types.
        """
        kind = self.registry.find(entry.envelope.kind, entry.envelope.kind_version)
        if kind is None or not is_spend(kind) or is_applications(kind) or not self._has_county:
            return True
        home = self._home()
        if home is not None and home.chain.height_of(entry) == 0:
            return True  # the predecessor's quorum made it final
        return self.is_home_anchored

    @property
    def is_home_anchored(self) -> bool:
        """Whether a county has executed a block of this node's own ledger."""
        home = self._home()
        return home is not None and any(
            watch.village_height(home.ledger) > 0 for watch in self.watches.values()
        )

    def village_progress(self) -> list[dict[str, Any]]:
        """Village ledgers known here: height here, and height executed by a county.

        At a county also whether an anchor is due, since blocks that order nothing but anchors wait,
        and how many records lack here of the next block to be executed.
        """
        home, found = self._home(), []
        for ledger, height in self._chains.heads():
            if ledger in self.watches:
                continue
            at_home = anchored_height(home.chain.state, ledger) if is_followed(home) and home else 0
            executed = max(
                (watch.village_height(ledger) for watch in self.watches.values()), default=at_home
            )
            row: dict[str, Any] = {"ledger": ledger.hex(), "height": height, "executed": executed}
            founding, known = self._chains.founding(ledger), self._medical.rules_known
            rules = self.village_blocks.editions(ledger)[-1][1]
            row["name"] = founding.genesis.name if founding else ""
            row["older_rules"] = rules in known[1:]
            row["merged_into"] = absorbing_ledger(self._chains.epoch(ledger)).hex() or None
            if home is not None and home.ledger in self.watches:
                state = home.chain.state
                row["executed"] = executed = anchored_height(state, ledger)
                row["due"], row["lacks"] = True, 0
                with suppress(OutOfReach):  # its next block orders what was dropped before it came
                    row["due"] = self.machine.is_due(state, ledger, height)
                    row["lacks"] = len(self.village_blocks.lacking(ledger, executed + 1))
            found.append(row)
        return found


def county_alarms(disk: Disk) -> list[tuple[bytes, bytes, str]]:
    """Contradictions that county ledgers told of: first id, second id, reason."""
    rows = disk.scan(Space.LOCAL, ALARM, b"alarn", limit=ALARMS_MAX)
    current = (row for row in rows if disk.get(Space.LOCAL, _REVIVED + row[0][37:69]) is None)
    return [(key[5:37], key[37:69], value.decode("utf-8")) for key, value in current]
