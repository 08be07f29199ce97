"""Beginning with a snapshot: a ledger's state, and the names of what led to it, from many peers.

``state_parts.py`` stores and proves what arrives, and ``consensus/transfer.py`` chooses whom to ask
for what. This module translates between that and the nodes' messages.

Then the state is put in place (``state_installer.py``), a few parts a commit, while the node lives
in no ledger. A row says so on the disk: a node that was switched off in between goes on with it.

Failure table: a peer that is silent or has nothing is passed over and asked again later; one that
gives what does not hold is dropped; an outline whose sum is wrong drops who gave it, and another
one is asked for, with the same parts where they are the same; a log that is here and is not the
one that the ledger ordered ends the attempt, and the node goes the ordinary way; so it does if
every peer has no state, or none above what is executed here.

Byte-exact: ``spec/snapshot.md``.
"""

from __future__ import annotations

from typing import Final

from p2pmed.consensus.transfer import (
    ExtraRequest,
    OutlinePage,
    OutlineRequest,
    PartRequest,
    SnapshotFetcher,
    TransferRequest,
    TransferTimes,
)
from p2pmed.engine import Instant
from p2pmed.errors import CredentialError, DecodeError
from p2pmed.ledger import lthash
from p2pmed.ledger.parts import PartRef
from p2pmed.replica.transfer.snapshot_server import (
    OrderRequest,
    Orders,
    Outline,
    OutlineAsk,
    PartAsk,
    PartRows,
)
from p2pmed.replica.transfer.state_parts import Gathering

REQUEST_MS: Final = 40_000
"""Patience with one answer: a full part at 30 kbit/s takes half of it."""
REST_MS: Final = 2_000
"""Before a peer that had nothing, or was silent, is asked again."""
LOOK_MS: Final = 500
"""Between looks at what has to come from elsewhere: blocks, and the first entries of logs."""

Ask = OutlineAsk | PartAsk | OrderRequest


class Blame(Exception):
    """``peer`` gave what cannot be."""

    def __init__(self, peer: bytes, reason: str) -> None:
        super().__init__(reason)
        self.peer = peer


class Joining:
    """One attempt. ``executed``: up to where the ledger is executed here, which is of no use.

    A node that ``is_astray`` cannot execute its way on, and says so by naming that height.
    """

    def __init__(self, gathered: Gathering, executed: int, *, is_astray: bool = False) -> None:
        self._above = executed if is_astray else 0
        self.gathered = gathered
        self._executed = executed
        times = TransferTimes(answer_ms=REQUEST_MS, rest_ms=REST_MS, look_ms=LOOK_MS)
        self._fetcher = SnapshotFetcher[bytes, PartRef](
            gathered, times, needs_extra=lambda: gathered.awaited is not None
        )

    # --- peers ------------------------------------------------------------------------------

    def up(self, peer: bytes) -> None:
        """It may be asked."""
        self._fetcher.up(peer)

    def down(self, peer: bytes) -> None:
        """No channel to it any more."""
        self._fetcher.down(peer)

    @property
    def is_vain(self) -> bool:
        """Whether all who may be asked said that they have no state that is of use here."""
        return self._fetcher.is_vain

    @property
    def deadline(self) -> Instant | None:
        """When somebody is late, may be asked again, or something may have come."""
        return self._fetcher.deadline

    def turn(self, now: Instant) -> list[tuple[bytes, Ask]]:
        """Whom to ask for what."""
        return [(peer, self._message(request)) for peer, request in self._fetcher.requests(now)]

    def _message(self, request: TransferRequest) -> Ask:
        state = self.gathered
        match request:
            case OutlineRequest(height, start):
                height = self._above if height is None else height
                return OutlineAsk(ledger=state.ledger, height=height, start=start)
            case PartRequest(name):
                return PartAsk(ledger=state.ledger, part=state.lacking[name])
        assert state.awaited is not None  # or there would be no extra request
        ledger, ordered = state.awaited
        return OrderRequest(ledger=ledger, height=ordered)

    # --- answers ----------------------------------------------------------------------------

    def hear(self, peer: bytes, message: Outline | PartRows | Orders, now: Instant) -> None:
        """Take an answer; what was not asked for is forgotten.

        Raises ``Blame`` and ``Forked``.
        """
        try:
            match message:
                case Outline():
                    self._on_outline(peer, message, now)
                case PartRows():
                    self._fetcher.take_part(peer, message.hash, message.part, now)
                case Orders():
                    self._on_orders(peer, message, now)
        except (DecodeError, CredentialError) as error:
            raise Blame(peer, str(error)) from None

    def _on_outline(self, peer: bytes, answer: Outline, now: Instant) -> None:
        page = None
        if (
            answer.ledger == self.gathered.ledger
            and answer.height > self._executed
            and answer.parts
        ):
            page = OutlinePage(answer.height, answer.start, answer.parts, answer.following)
        self._fetcher.take_outline(peer, page, now)

    def _on_orders(self, peer: bytes, answer: Orders, now: Instant) -> None:
        was_asked = self._fetcher.finish(peer, ExtraRequest, now, is_empty=not answer.orders)
        if was_asked and not self.gathered.lay(answer.ledger, answer.orders):
            self._fetcher.postpone(peer, now)

    # --- the end ----------------------------------------------------------------------------

    def proven(self) -> lthash.StateHash | None:
        """The sum of the state, once everything is here and holds; else ``None``.

        Raises ``Blame`` if the outline is of another state than the block says.
        """
        try:
            return self.gathered.proven()
        except CredentialError as error:
            giver = self._fetcher.giver or b""
            self._fetcher.leave_giver()
            raise Blame(giver, str(error)) from None
