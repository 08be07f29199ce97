"""What the loader of tables asks of a node beyond ``Desk``: to rehearse a write, and to undo it."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Protocol

from p2pmed.functions.desk import Desk

if TYPE_CHECKING:
    from p2pmed.functions.receipts import Receipt
    from p2pmed.ledger.logs import AuthorLogs
    from p2pmed.ledger.state import Layer, Verdict
    from p2pmed.ledger.transaction import LogKey
    from p2pmed.wire.codec import Wire


class WriteRehearsal(Protocol):
    def rehearse(self, body: Wire, layer: Layer) -> Verdict: ...


class LoadingDesk(Desk, Protocol):
    @property
    def held_back(self) -> WriteRehearsal: ...
    @property
    def logs(self) -> AuthorLogs: ...
    @property
    def own_log(self) -> LogKey: ...
    async def flush(self) -> None: ...
    async def submit_all(
        self,
        bodies: Sequence[Wire],
        *,
        local: Callable[[int, bytes], tuple[bytes, bytes | None]] | None = None,
    ) -> Sequence[Receipt]: ...
