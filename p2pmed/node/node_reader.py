"""What a node knows at this moment: who it is, its transactions and their state, and its news.

``Node`` has all of it, and so has the context of a service about the node (``ports.Machine``).
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import AsyncGenerator, Iterable
from typing import TYPE_CHECKING, Protocol

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.aio.streams import resumable
from p2pmed.aio.write_locks import without_write_lock
from p2pmed.functions.program_arguments import id_in_hex
from p2pmed.functions.receipts import FinalPlace
from p2pmed.identity.keys import DeviceKeys
from p2pmed.kinds.reasons import Rejection
from p2pmed.ledger.state import Readable, Verdict
from p2pmed.ledger.transaction import Entry
from p2pmed.mesh.copies import copy_verdict
from p2pmed.mesh.departures import verdict_now
from p2pmed.mesh.message_ids import carrying
from p2pmed.mesh.outcomes import outcome_of
from p2pmed.mesh.posts import POSTS
from p2pmed.mesh.reclaims import RECLAIM_TYPE
from p2pmed.node.county_questions import with_answer
from p2pmed.replica import events as node_events
from p2pmed.replica.county_sync.anchors.rounds import AnchorRounds
from p2pmed.replica.county_sync.copies.copy_keeper import CopyKeeper
from p2pmed.replica.county_sync.urgent_entries import UrgentEntries
from p2pmed.replica.membership.migration import Migration
from p2pmed.replica.membership.restart import RECLAIM_MS, Restart
from p2pmed.values import replace
from p2pmed.wire.codec import Wire

if TYPE_CHECKING:
    from p2pmed.node.desk import NodeDesk
    from p2pmed.node.lifecycle.internals import Inner
    from p2pmed.node.lifecycle.news import Body_co, Happening
    from p2pmed.replica.ordering.local_ledger import LocalLedger

CATCH_UP_ENTRIES = 32
"""Transactions applied before other tasks get their turn: a few milliseconds."""


class Reading(Protocol):
    """Reads a node's own replica. Nothing here writes, or asks a peer."""

    inner: Inner
    """Internal: the replica, and the shell that drives it."""
    if TYPE_CHECKING:  # read-only, so that an application's node may have a desk that does more

        @property
        def desk(self) -> NodeDesk:
            """Internal: the context of services."""

    _last_final: tuple[Entry, LocalLedger, int, FinalPlace] | None = None
    """The last answer of ``final_place``, with the ledger and height at which it was given: the
    messages of a topic share one transaction."""

    # --- who ------------------------------------------------------------------------------------

    @property
    def key(self) -> bytes:
        """The device key (32 bytes)."""
        return self.inner.core.me

    @property
    def network(self) -> bytes:
        """The network's id (32 bytes)."""
        return self.inner.core.identity.network

    @property
    def is_practice(self) -> bool:
        """Whether this is a practice network, in which no patient is real."""
        return self.inner.core.identity.manifest.is_practice

    @property
    def keys(self) -> DeviceKeys:
        """The device's secret keys, which must never leave the process."""
        return self.inner.core.identity.keys

    @property
    def box_key(self) -> bytes:
        """The public key (32 bytes) by which others give this device access to a record."""
        return self.keys.box_public

    @property
    def port(self) -> int:
        """The port peers connect to."""
        return self.inner.shell.port

    @property
    def ledger(self) -> bytes | None:
        """The id of the ledger that this node belongs to, or ``None`` while there is none."""
        return self.inner.core.home.ledger if self.inner.core.home else None

    # --- transactions and state -----------------------------------------------------------------

    def state(self) -> Readable:
        """The ledger's current state, including transactions that are not final yet."""
        self.inner.changes.must_be_own_thread()
        core = self.inner.core
        state = core.kept_answers.over(self.desk.held_back.over(core.overlay.state()))
        return with_answer(self.desk, state)

    async def catch_up(self) -> None:
        """Bring the provisional state up to date in small steps, so that ``state`` does not block.

        Worth calling after many transactions came at once. May be cancelled at any time.
        """
        if self._is_missing_own_spends():
            await self.inner.until(lambda: not self._is_missing_own_spends(), RECLAIM_MS / 1_000)
        while self.inner.core.overlay.approach(CATCH_UP_ENTRIES):
            await yield_to_loop()

    def _is_missing_own_spends(self) -> bool:
        return self.inner.core.component(Restart).is_missing_own_spends(
            self.inner.world.clock.now()
        )

    def final_state(self) -> Readable:
        """The state with final transactions only; empty while the node has no ledger."""
        home = self.inner.core.home
        return home.chain.state if home else self.inner.core.ledgers.empty

    def body(self, entry: Entry) -> Wire | None:
        """The typed body of a transaction; ``None`` if its type is not known here."""
        return self.inner.core.registry.body(entry)

    def meaning(self, verdict: str) -> str:
        """Explain a refusal code in a sentence for people; empty for ``applied``."""
        return self.inner.core.registry.meaning(verdict)

    def find(self, entry_id: bytes | str) -> Entry | None:
        """A transaction by its id or its message's; ``None`` if it is not here or is damaged."""
        if isinstance(entry_id, str):  # too hot for ``checks_arguments``
            entry_id = id_in_hex("entry_id", entry_id)
        core = self.inner.core
        entry = core.logs.find_intact(entry_id) or core.kept_answers.find(entry_id)
        if entry is None and core.registry.find(POSTS.name, POSTS.version):
            return carrying(core.logs, entry_id, has_gaps=bool(self.desk.gaps.holes))
        return entry

    def urgent(self) -> list[Entry]:
        """Urgent transactions that were delivered early, before their author's preceding ones.

        They are not yet verified against the author's log, and have no receipt and no verdict.
        ``find`` returns each once that log has arrived.
        """
        return self.inner.core.component(UrgentEntries).ahead

    def final_place(self, entry: Entry) -> FinalPlace | None:
        """The ledger, block and verdict with which a transaction became final, or ``None``.

        The ledger is this node's own, or a former one for which the transaction was written.
        """
        place, core = self._ordered_place(entry), self.inner.core
        if place is None or entry.kind not in core.registry.clinic_changes:
            return place
        return replace(place, verdict=verdict_now(core.overlay.so_far, entry, place.verdict))

    def _ordered_place(self, entry: Entry) -> FinalPlace | None:
        core, last = self.inner.core, self._last_final
        if last and last[0] is entry and last[1] is core.home and last[2] == last[1].chain.height:
            return last[3]
        if reported := self._by_answer(entry) or self._as_copy(entry):
            return FinalPlace(*reported) if reported[1] else None
        found = core.component(Migration).final_place(entry, self._home_height(entry))
        if found is None or core.home is None:
            return None
        self._last_final = entry, core.home, core.home.chain.height, FinalPlace(*found)
        return self._last_final[3]

    def _by_answer(self, entry: Entry) -> tuple[bytes, int, Verdict] | None:
        """The county's ledger, height and verdict of a transaction that came only as its answer."""
        core = self.inner.core
        reported = core.kept_answers.verdict(entry.id)
        return reported if reported and not core.logs.has(entry.id) else None

    def _as_copy(self, entry: Entry) -> tuple[bytes, int, Verdict] | None:
        """This ledger, the height (0: not durable yet) and the verdict of a taken copy."""
        core, home = self.inner.core, self.inner.core.home
        if home is None or not self._may_be_copy(entry):
            return None
        if (row := copy_verdict(home.chain.state, entry.id)) is None:
            return None
        if row.code == Rejection.REFERENCE_MISSING and core.logs.place(entry.id):
            return None  # the verdict that it got with its log stands
        return home.ledger, row.height if row.height <= home.durable_height else 0, row.verdict

    def _may_be_copy(self, entry: Entry) -> bool:
        core = self.inner.core
        return core.logs.copies.log_key.next_seq > 0 and entry.envelope.ledger != self.ledger

    def final_height(self, entry: Entry) -> int | None:
        """The block height at which a transaction became final, or ``None``; cheaper than
        ``final_place``.
        """
        if reported := self._by_answer(entry) or self._as_copy(entry):
            return reported[1] or None
        home, height = self.inner.core.home, self._home_height(entry)
        if home and height == 0:
            _, height = self.inner.core.component(Migration).first_block(home, entry, 0)
        return height

    def _home_height(self, entry: Entry) -> int | None:
        home = self.inner.core.home
        height = home.chain.height_of(entry) if home else None
        if (
            home is None
            or height is None
            or height > max(home.durable_height, home.answered_height)
        ):
            return None
        succeeds, anchoring = (
            home.founding.genesis.predecessor,
            self.inner.core.component(AnchorRounds),
        )
        if succeeds and not anchoring.is_cosigned(entry):
            return None  # what a successor spends stays provisional until a county has seen it
        return height

    def is_anchored(self, entry: Entry) -> bool:
        """Whether a county's certified ledger includes a transaction."""
        reported = self._by_answer(entry)
        if reported:
            return bool(reported[1])
        if entry.id in self.inner.core.logs.copies:  # a county has what it has listed
            take = self.inner.core.component(CopyKeeper).neighbours_take(entry.id)
            return take is None or self.inner.core.is_anchored(take)
        return self.inner.core.is_anchored(entry) or self._is_anchored_by_reclaim(entry)

    def _is_anchored_by_reclaim(self, entry: Entry) -> bool:
        """Whether the county has the reclaim of a spend that its own ledger never ordered."""
        core = self.inner.core
        home = core.home
        if home is None or entry.envelope.ledger in (b"", home.ledger) or not core.watches:
            return False
        if outcome_of(home.chain.state, entry.id) is None:
            return False
        own = core.own_log
        start = entry.seq if entry.log_key == own else 0
        reclaims = core.logs.of_kinds(own, start, core.logs.next_seq(own), (RECLAIM_TYPE,))
        first = next((each for each in reclaims if entry.id in each.envelope.refs), None)
        return first is not None and core.is_anchored(first)

    # --- news -----------------------------------------------------------------------------------

    def events(
        self, *, kinds: Iterable[type[Body_co]] | None = None, cursor: bytes | None = None
    ) -> AsyncGenerator[Happening[Body_co]]:
        """Iterate over transactions and alarms as they happen, until the node closes.

        The stream starts now, or after ``cursor``. With ``kinds``, it yields only transactions with
        those body types, including later versions of them; alarms always come.

        Each transaction is reported as *stored* exactly once, however slowly you read, and also
        after a restart from its cursor. *Final* events and alarms are reported only from now on,
        and a reader that falls ``QUEUE_MAX`` of them behind is told only that it missed some.
        Raises the error that stops the node, if one does.
        """
        with self.inner.news.reading(None) as now:  # the generator only begins at its first step
            events = self.inner.news.events(kinds, now.cursor() if cursor is None else cursor)
        return resumable(events)

    @property
    def alarms(self) -> deque[node_events.Alarm]:
        """The latest alarms, the newest last."""
        return self.inner.news.alarms

    @property
    def heard(self) -> asyncio.Event:
        """An event that is set at the node's next change.

        Get it before checking a condition, then await ``news``.
        """
        return self.inner.news.heard

    async def news(self, heard: asyncio.Event) -> bool:
        """Wait for the event from ``heard``; ``False`` if the node was closed.

        Raises the error that stopped it.
        """
        async with without_write_lock():
            return await self.inner.news.after(heard)
