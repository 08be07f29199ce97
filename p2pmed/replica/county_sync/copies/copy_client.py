"""The village's side of sync by need: ask the county what concerns this place, and take it.

A device keeps one question open with each connected county device, and with each neighbour that
lists. It fetches the listed entries
that it lacks, and names them in an ``entry.take``. Byte-exact: ``spec/copies.md``.

Rule: a list's position moves in the commit that stores its entries and their take. So a power cut
or a restore loses both together, and the county lists them again. A copy that is here and that the
ledger has not executed, because its take was refused or came too early, is taken again.

Failure table: a listing that was not asked for is forgotten; one whose entries do not come, or that
cannot be written for a full disk, is asked for again.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from itertools import islice
from typing import TYPE_CHECKING, Final

from p2pmed.engine import Instant, earliest_deadline
from p2pmed.errors import CorruptRow, DecodeError, OutOfReach
from p2pmed.gossip.engine import GossipEngine
from p2pmed.ledger.author_log import is_accounts_log, is_copy_log, is_side_log
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.limits import REFS_MAX
from p2pmed.mesh.copies import TAKEN_MAX, WANT, EntryTake, copy_verdict, is_to_take, waiting_copies
from p2pmed.mesh.extracts import Addressed, extracted
from p2pmed.replica.basics import NodeBasics
from p2pmed.replica.component import Component, MessageType
from p2pmed.replica.county_sync.copies.copy_keeper import CopyKeeper
from p2pmed.replica.county_sync.copies.copy_messages import (
    BY_NEED,
    FROM_NEIGHBOUR,
    LOGS_MAX,
    CopyRequest,
    ExtractsFrom,
    Listing,
    ListRequest,
)
from p2pmed.replica.county_sync.copies.need_mode import SyncByNeed
from p2pmed.replica.county_sync.scope import SyncScope
from p2pmed.replica.county_sync.whole_logs.filters import FilterClient
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.logs.admission import LogAdmission
from p2pmed.replica.logs.key_backfill import KeyBackfill
from p2pmed.replica.logs.local_log import LocalLog
from p2pmed.replica.membership.revocation_cutoffs import HELD, REVOKE
from p2pmed.replica.ordering.provisional_state import TakingMachine
from p2pmed.values import MutableStruct
from p2pmed.world import Disk, Space, rows_under

if TYPE_CHECKING:
    from p2pmed.replica.events import BlockFinalized as FinalBlock

REQUEST_MS: Final = 60_000
NEIGHBOUR_REQUEST_MS: Final = 900_000
AGAIN_MS: Final = 5_000
STUCK_MS: Final = 60_000
"""So long a revocation waits for entries that the county announces, and that do not come."""
REVIEW_MS: Final = 1_000
"""Between a block and a look for copies that the ledger has not executed."""
RETAKE_MS: Final = 30_000
"""At least between two takes of such copies, so that a refused device does not fill its log."""
REVIEWED_AT_ONCE: Final = 256
_POSITION: Final = b"listed to "
"""Row of ``Space.LOCAL``, before a list (48): the first number that has not come (8)."""
_FINAL: Final = b"copies final"
"""Row of ``Space.LOCAL``: how many copies in a row (8) have a verdict of which ledger (32)."""


class _Source(MutableStruct):
    """A connected device that lists."""

    due: Instant
    is_county: bool
    is_put_off: bool = False
    """Whether it is a neighbour that was not asked, because this village did not sync by need."""
    listing: Listing | None = None
    """Its last answer, while entries of that are being fetched."""
    progress: tuple[tuple[int, int], Instant] | None = None
    """While a revocation waits: the entries missing and the copies held, and when it goes on."""


class CopyClient(Component):
    """Takes what a county lists for this place."""

    messages = (MessageType(Listing, price=32, since=BY_NEED),)

    def __init__(
        self,
        basics: NodeBasics,
        disk: Disk,
        *,
        admission: LogAdmission,
        by_need: SyncByNeed,
        copy_keeper: CopyKeeper,
        filter_client: FilterClient,
        gossip: GossipEngine,
        key_backfill: KeyBackfill,
        local_log: LocalLog,
        scope: SyncScope,
        is_placing: Callable[[], bool],
    ) -> None:
        self._me, self._logs, self._chains = basics.me, basics.logs, basics.chains
        self._watches, self._trust, self._ledgers = basics.watches, basics.trust, basics.ledgers
        self._admission, self._by_need, self._copy_keeper = admission, by_need, copy_keeper
        self._filter_client, self._gossip, self._key_backfill = filter_client, gossip, key_backfill
        self._local_log, self._scope, self._is_placing = local_log, scope, is_placing
        self._disk = disk
        rows = rows_under(disk, Space.LOCAL, _POSITION)
        self._positions = {LogKey.from_bytes(key): int.from_bytes(raw) for key, raw in rows}
        self._sources: dict[bytes, _Source] = {}
        final = disk.get(Space.LOCAL, _FINAL) or bytes(8)
        self._final, self._final_in = int.from_bytes(final[:8]), final[8:]
        self._review_at: Instant | None = (
            Instant(0) if basics.logs.copies.log_key.next_seq else None
        )
        self._retake_at = Instant(0)

    @property
    def deadline(self) -> Instant | None:
        """When to ask again, or to look for copies that the ledger has not executed."""
        return earliest_deadline(self._review_at, *(each.due for each in self._sources.values()))

    @property
    def final_count(self) -> int:
        """How many copies, from the first on, have their final verdict."""
        home = self._ledgers.home
        return self._final if home and home.ledger == self._final_in else 0

    @property
    def can_write(self) -> bool:
        """Whether this device may write into its copy log now."""
        if self._local_log.frozen or self._is_placing() or getattr(self._disk, "low", False):
            return False
        return not self._trust.is_revoked(self._me)

    @property
    def can_take(self) -> bool:
        """Whether this device may write a take now."""
        # A laptop that is about to join its village's ledger does not know yet what that has.
        home, known = self._ledgers.home, self._chains.ledgers
        is_joining = home is None and any(each not in self._watches for each in known)
        return self.can_write and self._by_need.can_copy and not is_joining

    def positions(self) -> tuple[ExtractsFrom, ...]:
        """From where this device lacks each list."""
        known = extracted(self._ledgers.overlay.state(), self._scope.place) | self._positions
        return tuple(ExtractsFrom(*each, number) for each, number in known.items())[-LOGS_MAX:]

    # --- by line ----------------------------------------------------------------------------

    def set_source(
        self, effects: StepEffects, peer: bytes, *, is_listing: bool, is_county: bool = True
    ) -> None:
        """A device lists for this village, or does not."""
        self._sources.pop(peer, None)
        if is_listing:
            self._sources[peer] = _Source(due=effects.now, is_county=is_county)

    def peer_down(self, effects: StepEffects, peer: bytes) -> None:
        """The question ended with the channel."""
        self._sources.pop(peer, None)

    def on_deadline(self, effects: StepEffects) -> None:
        """Repeat a question that has been open for long, and look for copies to take again."""
        for peer, source in self._sources.items():
            if effects.due(source.due):
                self._send_request(effects, peer)
        if effects.due(self._review_at):
            self._review_at = None
            with suppress(OutOfReach, CorruptRow):
                self._review(effects)

    def request_from_neighbours(self, effects: StepEffects) -> None:
        """Once the village syncs by need, a neighbour's referral comes only by its list."""
        for source in self._sources.values():
            if source.is_put_off and self._by_need.is_on:
                source.due = effects.now

    def _send_request(self, effects: StepEffects, peer: bytes) -> None:
        source = self._sources[peer]
        source.listing, source.due = None, Instant(effects.now + AGAIN_MS // 5)
        source.is_put_off = not (source.is_county or self._by_need.is_on)
        if source.is_put_off:
            source.due = Instant(effects.now + REQUEST_MS)
        elif self.can_take:
            patience_ms = self._filter_client.patience_ms(REQUEST_MS)
            source.due = Instant(
                effects.now + (patience_ms if source.is_county else NEIGHBOUR_REQUEST_MS)
            )
            effects.send(peer, ListRequest(self.positions()), control=True)

    def receive(self, effects: StepEffects, peer: bytes, listing: Listing) -> None:
        """Fetch what is new of a listing."""
        source = self._sources.get(peer)
        if source is not None and source.listing is None:
            source.listing = listing
            self.go_on(effects, peer, has_progressed=True)

    def awaited_from(self, peer: bytes) -> set[bytes]:
        """The ids that ``peer`` has listed, and that are being fetched."""
        listing = self._sources[peer].listing if peer in self._sources else None
        return {each.id for each in listing.entries} if listing else set()

    def go_on(self, effects: StepEffects, peer: bytes, *, has_progressed: bool) -> None:
        """Ask for what a listing still lacks; or take it, and ask for the next."""
        source, keeper = self._sources[peer], self._copy_keeper
        assert source.listing is not None
        missing = [each.id for each in source.listing.entries if keeper.lacks(each.id)]
        if missing and has_progressed:
            source.due = Instant(effects.now + REQUEST_MS)
            effects.send(peer, CopyRequest(tuple(missing)), control=False)
        elif not (missing or self._awaits_revoked_log(effects, peer)) and self.take(
            effects, source.listing, is_county=source.is_county
        ):
            self._send_request(effects, peer)
        else:
            source.listing, source.due = None, Instant(effects.now + AGAIN_MS)

    def _awaits_revoked_log(self, effects: StepEffects, peer: bytes) -> bool:
        """Whether a listing has a revocation, and this place's logs are still coming from ``peer``.

        Taken now, it would end a lost laptop's log before work that the county has.
        """
        source = self._sources[peer]
        listed = filter(None, (self._find(name) for name in self.awaited_from(peer)))
        missing, copies = self._gossip.missing(peer), self._logs.copies
        is_complete = self._gossip.knows_logs_of(peer) and not (missing or copies.are_coming)
        if is_complete or all(each.kind != REVOKE for each in listed):
            source.progress = None
            return False
        counts = missing, copies.log_key.next_seq
        if source.progress is None or source.progress[0] != counts:
            source.progress = counts, Instant(effects.now + STUCK_MS)
        return not effects.due(source.progress[1])

    # --- taking -----------------------------------------------------------------------------

    def take_brought(
        self, effects: StepEffects, listing: Listing, entries: Sequence[Entry], *, is_county: bool
    ) -> bool:
        """As ``take``, with the entries that a drive has brought. Raises ``DecodeError``."""
        keeper = self._copy_keeper
        for entry in entries:
            if keeper.lacks(entry.id):
                keeper.accept(effects, entry)
            else:
                effects.staged |= self._key_backfill.put_back(entry.id, entry.loose)
        if any(keeper.lacks(each.id) for each in listing.entries):
            raise DecodeError("a list of entries that the drive does not have")
        return self.take(effects, listing, is_county=is_county)

    def take(self, effects: StepEffects, listing: Listing, *, is_county: bool) -> bool:
        """Name a listing's entries in a take, and move on; ``False`` if that cannot be done now."""
        start = listing.start
        series = LogKey(start.author, start.incarnation)
        known = self._positions.get(series, start.number if is_accounts_log(series) else 0)
        if start.number > known or not self.can_take:
            return False
        new = [each for each in listing.entries if self._is_to_name(each.id)]
        if not is_county:
            new = [Addressed(e.id, FROM_NEIGHBOUR) for e in new if self._may_come_unvouched(e.id)]
        if new:
            self._write(effects, new)
        for each in listing.entries:
            self._copy_keeper.arrived.pop(each.id, None)
        self._positions[series] = end = max(known, listing.end)
        # One that holds all has passed over what only a county vouches for. Should it start
        # with its own part again, it needs that listed.
        if self._by_need.is_wanted:
            self._disk.stage(Space.LOCAL, _POSITION + series.to_bytes(), end.to_bytes(8))
        effects.staged = True
        return True

    def _find(self, entry_id: bytes) -> Entry | None:
        return self._copy_keeper.arrived.get(entry_id) or self._logs.find(entry_id)

    def _may_come_unvouched(self, entry_id: bytes) -> bool:
        """Only a county can say that an entry precedes a revocation, or answer a want."""
        entry = self._find(entry_id)
        assert entry is not None  # the listing is complete
        return not (is_side_log(entry.log_key) or self._trust.is_revoked(entry.author))

    def _is_to_name(self, entry_id: bytes) -> bool:
        entry = self._find(entry_id)
        assert entry is not None  # the listing is complete
        if entry.kind == WANT:  # naming it tells the colleagues that it is answered
            return not self._copy_keeper.wants.has_answer(entry_id)
        if self._ledgers.home is not None and entry.envelope.ledger == self._ledgers.home.ledger:
            return False
        is_ordered = (
            self._ledgers.home is not None and self._ledgers.home.chain.height_of(entry) is not None
        )
        return is_to_take(self._ledgers.overlay.state(), entry_id, is_ordered=is_ordered)

    def _write(self, effects: StepEffects, named: Sequence[Addressed]) -> None:
        entries = list(filter(None, (self._find(each.id) for each in named)))
        self._admission.observe(entries)
        draft = Draft(body=EntryTake(tuple(named)), refs=self._follows(entries))
        self._admission.write(effects, (draft,))
        self._copy_keeper.advance(effects)
        self._review_at = earliest_deadline(self._review_at, Instant(effects.now + REVIEW_MS))

    def _follows(self, entries: Sequence[Entry]) -> tuple[bytes, ...]:
        """Of each log the last entry that these copies rest on, unless it is final already."""
        ends = dict[LogKey, int]()
        # A thief could fork what a ``log.held`` names, and so hold up the revocation beside it.
        refs = (ref for each in entries if each.kind != HELD for ref in each.envelope.refs)
        for log_key, seq in filter(None, map(self._logs.place, refs)):
            ends[log_key] = max(seq + 1, ends.get(log_key, 0))
        for log in self._logs:
            is_others = is_copy_log(log.key) and log.key.author != self._me
            if is_others and not log.frozen and not self._trust.is_revoked(log.key.author):
                ends[log.key] = self._copy_keeper.kept_to(log.key)
        ordered = self._ledgers.home.chain.ordered_next if self._ledgers.home else lambda log_key: 0
        last = (
            self._logs.id_at(log_key, end - 1)
            for log_key, end in ends.items()
            if end > ordered(log_key)
        )
        return tuple(filter(None, last))[:REFS_MAX]

    # --- copies that the ledger has not executed --------------------------------------------

    def on_final(self, effects: StepEffects, final: FinalBlock) -> None:
        """Look soon at what the block has done to the copies."""
        self._filter_client.renew_if_changed(effects)
        self.request_from_neighbours(effects)
        if self._logs.copies.log_key.next_seq:
            self._review_at = earliest_deadline(self._review_at, Instant(effects.now + REVIEW_MS))

    def _review(self, effects: StepEffects) -> None:
        self._count_final(effects)
        if not self.can_take or self._logs.copies.are_coming:
            return
        if not (due := list(islice(self._unexecuted(), TAKEN_MAX))):
            return
        if effects.due(self._retake_at):
            self._write(effects, due)
            is_helped = copy_verdict(self._ledgers.overlay.state(), due[0].id) is not None
            self._retake_at = Instant(effects.now + (REVIEW_MS if is_helped else RETAKE_MS))
        self._review_at = earliest_deadline(self._review_at, self._retake_at)

    def _count_final(self, effects: StepEffects) -> None:
        home, copies = self._ledgers.home, self._logs.copies
        start = count = self.final_count
        while home and count < min(copies.log_key.durable_next, start + REVIEWED_AT_ONCE):
            if not self._has_verdict(count, is_final=True):
                break
            count += 1
        if home and count > start:
            self._final, self._final_in = count, home.ledger
            self._disk.stage(Space.LOCAL, _FINAL, count.to_bytes(8) + home.ledger)
            self._review_at = (
                Instant(effects.now + 1) if count < copies.log_key.durable_next else None
            )

    def _has_verdict(self, position: int, *, is_final: bool) -> bool:
        name = self._logs.copies.id_at(position)
        state = (
            self._ledgers.home.chain.state
            if is_final and self._ledgers.home
            else self._ledgers.overlay.state()
        )
        if name is None or copy_verdict(state, name) is not None or self._logs.place(name):
            return True
        entry = self._logs.find(name)
        return entry is None or (
            self._ledgers.home is not None and entry.envelope.ledger == self._ledgers.home.ledger
        )

    def _unexecuted(self) -> Iterator[Addressed]:
        state = self._ledgers.overlay.state()
        copies, start = self._logs.copies, self.final_count
        for position in range(start, min(copies.log_key.next_seq, start + REVIEWED_AT_ONCE)):
            if not self._has_verdict(position, is_final=False):
                yield self._copy_keeper.named_as(copies.id_at(position) or b"")
        if not isinstance(machine := self._ledgers.overlay.machine, TakingMachine):
            return
        found = ((self._logs.find(each.id), each) for each in waiting_copies(state))
        due = [(e.envelope.hlc, each) for e, each in found if e and machine.taker.is_due(e, state)]
        # In the order of their writing: a step need not name the one before it.
        yield from (each for _, each in sorted(due, key=lambda pair: pair[0]))
