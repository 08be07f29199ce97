"""Protocols for what any service may ask of its node, with or without medicine."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from p2pmed.functions.desk import Clinical, Desk, OwnRecord
    from p2pmed.functions.receipts import FinalPlace, Receipt
    from p2pmed.identity.keys import DeviceKeys
    from p2pmed.ledger.drafts import Draft, LocalRows
    from p2pmed.ledger.state import Readable
    from p2pmed.ledger.transaction import Entry
    from p2pmed.wire.codec import Wire


class Ledger(Protocol):
    """Read access to transactions and to the state."""

    @property
    def desk(self) -> Desk:
        """The clock, randomness, look-ups and this device's own rows."""

    @property
    def key(self) -> bytes:
        """The device key (32 bytes)."""

    @property
    def network(self) -> bytes:
        """The network's id (32 bytes)."""

    @property
    def ledger(self) -> bytes | None:
        """The id of the ledger that this node belongs to, or ``None`` while there is none."""

    def state(self) -> Readable:
        """The ledger's current state, including transactions that are not final yet."""

    async def catch_up(self) -> None:
        """Bring the provisional state up to date in small steps, so that ``state`` does
        not block.
        """

    def find(self, entry_id: bytes) -> Entry | None:
        """A transaction by its id, or ``None`` if it is not here."""

    def body(self, entry: Entry) -> Wire | None:
        """The typed body of a transaction; ``None`` if its type is not known here."""

    def receipt(self, entry_id: bytes) -> Receipt:
        """The receipt of any transaction that is here. Raises ``NotFound`` if not."""

    def final_place(self, entry: Entry) -> FinalPlace | None:
        """The ledger, block and verdict with which a transaction became final, or ``None``."""

    def final_height(self, entry: Entry) -> int | None:
        """The block height at which a transaction became final, or ``None``; cheaper than
        ``final_place``.
        """


class Writing(Ledger, Protocol):
    """Read access, and submitting transactions in this device's name."""

    @property
    def keys(self) -> DeviceKeys:
        """The device's secret keys, which must never leave the process."""

    async def submit(
        self,
        body: Wire | Clinical | OwnRecord,
        *,
        patient: bytes = b"",
        refs: Sequence[bytes] = (),
        actor: bytes = b"",
    ) -> Receipt:
        """Write one transaction; returns when it is durable on this disk."""

    async def submit_drafts(
        self, drafts: Sequence[Draft], *, local: LocalRows | None = None
    ) -> list[Receipt]:
        """Write several transactions in order, all or none; durable on return."""

    @property
    def heard(self) -> asyncio.Event:
        """An event that is set at the node's next change."""

    async def news(self, heard: asyncio.Event) -> bool:
        """Wait for the event from ``heard``; ``False`` if the node was closed."""
