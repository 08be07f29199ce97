"""Protocols for what any service may ask of its node, with or without medicine."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from p2pmed.aio.receipts import FinalPlace, Receipt
    from p2pmed.identity.keys import DeviceKeys
    from p2pmed.ledger.drafts import Draft, LocalRows
    from p2pmed.ledger.state import Readable
    from p2pmed.ledger.transaction import Entry
    from p2pmed.medical.record.typed import Clinical
    from p2pmed.node.desk import NodeDesk
    from p2pmed.wire.codec import Wire


class Ledger(Protocol):
    """Read access to transactions and to the state."""

    desk: NodeDesk

    @property
    def key(self) -> bytes: ...
    @property
    def network(self) -> bytes: ...
    @property
    def ledger(self) -> bytes | None: ...
    def state(self) -> Readable: ...
    async def catch_up(self) -> None: ...
    def find(self, entry_id: bytes) -> Entry | None: ...
    def body(self, entry: Entry) -> Wire | None: ...
    def receipt(self, entry_id: bytes) -> Receipt: ...
    def final_place(self, entry: Entry) -> FinalPlace | None: ...
    def final_height(self, entry: Entry) -> int | None: ...


class Writing(Ledger, Protocol):
    """Read access, and submitting transactions in this device's name."""

    @property
    def keys(self) -> DeviceKeys: ...
    async def submit(
        self,
        body: Wire | Clinical,
        *,
        patient: bytes = b"",
        refs: Sequence[bytes] = (),
        actor: bytes = b"",
    ) -> Receipt: ...
    async def submit_drafts(
        self, drafts: Sequence[Draft], *, local: LocalRows | None = None
    ) -> list[Receipt]: ...
    @property
    def heard(self) -> asyncio.Event: ...
    async def news(self, heard: asyncio.Event) -> bool: ...
