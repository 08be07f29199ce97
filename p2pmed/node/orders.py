"""What an operator orders of a node's core: meshes, imports, pruning, peers.

Each order is one command, sent through ``Inner.ask``. ``Node`` has them all, and so has the
context of a service about the node itself (``ports.Operator``).
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Literal, Protocol

from p2pmed.discovery.events import Source
from p2pmed.discovery.web_addresses import read_endpoint
from p2pmed.functions.program_arguments import checks_arguments
from p2pmed.ledger.genesis import Genesis
from p2pmed.node.home.config import DEFAULT_PORT
from p2pmed.replica import events as node_events
from p2pmed.replica.membership.bootstrap import Bootstrap
from p2pmed.replica.membership.mesh_founding import Propose
from p2pmed.replica.ordering.read_barriers import Unconfirmed
from p2pmed.replica.transfer.bundle import OrderFrame, StateFrame

if TYPE_CHECKING:
    from p2pmed.node.lifecycle.internals import Inner

BARRIER_TRY_S = 5
"""One question to the engine; engines answer sooner, so nothing is heard only when one is gone."""


class _TryAgain(Exception):
    """Nothing was heard of a question."""


def _is_executing(inner: Inner) -> bool:
    """Whether imported blocks are left: a long past is executed a part at a time."""
    return inner.core.home is not None and inner.core.home.rests


def _refuses_reads(inner: Inner) -> bool:
    """Whether the engine fails each read at once, as it does while it recovers lost votes."""
    home = inner.core.home
    return bool(home and home.engine and not home.halted and not home.engine.accepts_reads)


class Orders(Protocol):
    """Gives commands to a node's core, and awaits their outcome."""

    inner: Inner
    """Internal: the replica, and the shell that drives it."""

    # --- meshes and peers -----------------------------------------------------------------------

    @checks_arguments
    async def found_mesh(
        self,
        members: Iterable[bytes] = (),
        *,
        engine: Literal["bft", "raft"] = "bft",
        liars: int | None = None,
        name: str = "mesh",
        patience_s: int = 10,
        successor: bool = False,
    ) -> bytes:
        """Create a ledger with the connected devices ``members``, or alone; returns its id.

        The others sign by their policy (``mesh.auto``) or by their operator's approval
        (``accept_mesh``), for which ``patience_s`` leaves time. With ``successor`` it replaces this
        node's ledger, whose quorum is permanently lost: everybody needs an operator's approval, and
        what it spends stays provisional until a county anchors it. Raises ``Unavailable`` if
        somebody is not connected or does not sign in time.
        """
        propose = Propose(
            members=tuple(members),
            engine=engine,
            liars=liars,
            name=name,
            patience_ms=patience_s * 1_000,
            successor=successor,
        )
        founded = await self.inner.ask(lambda request: node_events.FoundMesh(request, propose))
        return founded.ledger

    def mesh_offers(self) -> list[tuple[bytes, Genesis]]:
        """Unanswered invitations to found a ledger: the proposer's key and the genesis of each."""
        return self.inner.core.component(Bootstrap).formation.offers()

    @checks_arguments
    async def accept_mesh(self, proposer: bytes) -> bytes:
        """Accept the invitation of ``proposer`` (a device key) to found a ledger; returns the
        ledger's id.

        Raises ``Unavailable`` if no such offer is open, or not all of them sign in time.
        """
        founded = await self.inner.ask(lambda request: node_events.AcceptOffer(request, proposer))
        return founded.ledger

    @checks_arguments
    async def follow(self, ledger: bytes) -> None:
        """Make a known ledger this node's own, as an observer that does not vote."""
        await self.inner.ask(lambda request: node_events.FollowLedger(request, ledger))

    async def resume_voting(self) -> None:
        """Let a node that was restored from a backup vote again.

        A restored node has forgotten what it signed after the backup was made; voting again too
        early can fork a ledger. Call it only when no other copy of this data folder runs and the
        ledger has caught up with its peers. It has no effect on a node whose voting is not
        suspended.
        """
        await self.inner.ask(node_events.ResumeVoting)

    async def read_barrier(self, *, timeout: float = 10.0) -> int:  # noqa: ASYNC109
        """Wait until ``state`` and ``final_state`` are linearizable; the height reached.

        What they show then includes everything that any node called final before this was called: a
        majority of the validators confirmed it, whatever their clocks say. For a decision that must
        not rest on yesterday's state (is this pack spent?); reading alone needs no barrier. Raises
        ``TimeoutError`` after ``timeout`` seconds without a quorum in reach, and
        ``Conflict`` if this node has no ledger or is not one of its validators. May be
        cancelled at any time. ``spec/raft.md``, section 9.
        """
        async with asyncio.timeout(timeout):
            while True:
                with suppress(Unconfirmed, _TryAgain):
                    return await self._confirmed_height()
                await self.inner.until(lambda: not _refuses_reads(self.inner))

    async def _confirmed_height(self) -> int:
        """One try: a new epoch or a restored voice forgets its readers."""
        try:
            async with asyncio.timeout(BARRIER_TRY_S):
                return (await self.inner.ask(node_events.ReadBarrier)).count
        except TimeoutError:
            raise _TryAgain from None

    def dial(self, address: str) -> None:
        """Try to reach a peer at ``host:port``, and after every start until it is forgotten.

        Without a port it is p2pmed's usual one. Raises ``ConfigError`` for what names no host.
        """
        self.inner.refuse_if_stopped()
        address = read_endpoint(address, default_port=DEFAULT_PORT).text
        self.inner.shell.addresses.keep(address)
        self.inner.shell.hint(address, Source.TYPED)

    # --- what the disk holds --------------------------------------------------------------------

    async def import_entries(self, entries: Sequence[bytes]) -> int:
        """Import transactions read from a file, durably; returns how many were new."""
        given = tuple(entries)
        reply = await self.inner.ask(lambda request: node_events.ImportEntries(request, given))
        return reply.count

    async def import_chain(self, ledger: bytes, founding: bytes, blocks: Sequence[bytes]) -> int:
        """Import certified blocks that were read from a file; returns how many were new."""
        inner = self.inner
        before = inner.core.chains.height(ledger)
        await self.inner.ask(
            lambda request: node_events.ImportChain(request, ledger, founding, tuple(blocks))
        )
        await inner.changes.until(lambda: not _is_executing(inner) or inner.shell.stopped.done())
        return inner.core.chains.height(ledger) - before

    async def import_state(
        self, frames: Sequence[StateFrame | OrderFrame], *, needed: bool = False
    ) -> int:
        """Import parts of a ledger's state snapshot from a file; pass none at its end.

        Returns how many must be imported again.

        Set ``needed`` if the transactions of its blocks cannot be obtained in any other way. Raises
        ``CredentialError`` or ``DecodeError`` if it is not the state that the ledger certified.
        """
        reply = await self.inner.ask(
            lambda request: node_events.ImportState(request, tuple(frames), needed)
        )
        inner = self.inner
        await inner.until(lambda: not (inner.core.is_placing or _is_executing(inner)))
        return reply.count

    async def prune(self, *, dry: bool = False) -> tuple[int, int]:
        """Delete transactions older than the ``retention`` setting from this disk; returns their
        number and bytes.

        This node keeps the ids, and the setting's ``keepers`` keep copies. With ``dry`` nothing is
        deleted, and the result is an estimate. If the call is cancelled, pruning continues. Raises
        ``Conflict`` if there is no ledger, or a pass is under way.
        """
        rules, home = self.inner.shell.config.retention, self.inner.core.home
        keepers = rules.keepers_among(len(home.epoch.validators) if home else 0)
        reply = await self.inner.ask(
            lambda request: node_events.Prune(request, rules.days, keepers, dry)
        )
        return reply.count, reply.size
