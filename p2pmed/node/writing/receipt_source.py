"""Answers what a ``Receipt`` asks about its transaction."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from p2pmed.kinds.reasons import Rejection
from p2pmed.mesh.own_types import failure_of
from p2pmed.mesh.posts import message_id

if TYPE_CHECKING:
    from p2pmed.functions.receipts import FinalPlace
    from p2pmed.kinds.registry import Kind
    from p2pmed.ledger.state import Verdict
    from p2pmed.ledger.transaction import Entry
    from p2pmed.node.ports import OperatorPort


class NodeReceiptSource:
    """Holds the node and not its replica, which a merge replaces while receipts live on."""

    __slots__ = ("_node",)

    def __init__(self, node: OperatorPort) -> None:
        self._node = node

    def declared_kind(self, entry: Entry) -> Kind[Any] | None:
        return self._node.inner.core.registry.find(entry.kind, entry.envelope.kind_version)

    def message_id(self, entry: Entry, place: int) -> bytes:
        return message_id(entry.id, place)

    def refusal_text(self, entry: Entry, code: str) -> str:
        failure = failure_of(entry.id) if code == Rejection.MALFORMED else ""
        return failure or self._node.meaning(code)

    def copies(self, entry: Entry) -> int:
        return self._node.inner.core.gossip.holders(entry.log_key, entry.seq)

    def has_ledger(self) -> bool:
        return self._node.ledger is not None

    def final_place(self, entry: Entry) -> FinalPlace | None:
        return self._node.final_place(entry)

    def is_anchored(self, entry: Entry) -> bool:
        return self._node.is_anchored(entry)

    def provisional_verdict(self, entry: Entry) -> Verdict:
        return self._node.desk.verdict_of(entry)

    def county_verdict(self, entry: Entry, own: Verdict) -> Verdict | None:
        return self._node.desk.county_verdict(entry, own)

    async def fetch_county_verdict(self, entry: Entry) -> None:
        node = self._node
        kind = node.desk.kind(entry.kind, entry.envelope.kind_version)
        if kind and kind.ordered and not node.inner.core.county_verdicts.is_known(entry):
            await node.desk.asking.request_verdicts()

    async def until(
        self, entry: Entry, answered: Callable[[], bool], seconds: float | None, *, copies: bool
    ) -> None:
        self._node.inner.changes.must_be_own_loop()
        await self._node.inner.waiters.until(entry, answered, seconds, copies=copies)
