"""What a program gets from a state machine, beside the values that its commands return."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Any, Literal

from p2pmed.errors import LocalProtocolError
from p2pmed.functions.receipts import Receipt
from p2pmed.values import Redacted


class Answer[R](Redacted, kw_only=True):
    """A command's result with its receipt, from ``machine.command.with_receipt(...)``."""

    value: R
    """What the command returned."""
    receipt: Receipt
    """Of the transaction that carried the call; it is final, and can become anchored."""


class Outcome(Redacted, kw_only=True):
    """The result of one run of a state machine's call, as shown in an ``Overturned`` report."""

    what: Literal["returned", "failed", "not run", "unknown"]
    """How it ended; ``unknown`` if the result was not kept, or cannot be decoded."""
    value: Any = None
    """What the command returned."""
    reason: str = ""
    """Why it failed."""

    def __repr__(self) -> str:
        return f"<Outcome {self.what}>"  # a value or a reason may name a patient


class RowVersion(Redacted, kw_only=True):
    """The value and write time of a state machine's row at one moment."""

    exists: bool
    """Whether the row existed at that moment."""
    value: Any = None
    """``None`` if it does not exist; plain JSON if this class cannot read it."""
    time_ms: int | None = None
    """When it was written or deleted, by its caller's clock; ``None`` if never, or not known."""


class RowConflict(Redacted, kw_only=True):
    """A row that a state machine call read or wrote differently when it was re-executed."""

    key: str
    """The row's key."""
    first: RowVersion | None
    """The row after the call's first run, or after a later lost call; ``None`` if not known."""
    other: RowVersion
    """The row as the other side had it, just before the call ran again."""
    now: RowVersion
    """The row after the call ran again. Later calls may have changed it."""
    current: RowVersion
    """The row as it stood when ``overturned()`` gave the call."""
    origin: Literal["computed", "replaced", "read", "unknown"] = "unknown"
    """Whether ``now`` was computed from the other side's rows, replaced its value unread, or was
    only read."""


class Overturned(Redacted, kw_only=True, dict=True):
    """A report of a state machine's call whose result a merge or a recovery may have changed."""

    discrepancy: bytes
    """The id (32 bytes) by which it is resolved; calls that a county reports together share it."""
    transaction: bytes
    """The id of the call's receipt."""
    device: bytes
    """The caller's key."""
    command: str
    """The name of the command that was called; empty for a row whose calls are deleted."""
    arguments: dict[str, Any]
    """The call's arguments, by name."""
    key: str
    """The key of ``Machine.once``, or empty."""
    first: Outcome
    """What the caller was answered."""
    now: Outcome
    """What the merged ledger, the recovered one or the county made of it."""
    rows: tuple[RowConflict, ...] = ()
    """The rows that differ, by key."""

    async def resolve(self) -> None:
        """Mark this merge conflict as resolved on all nodes, and wait until that is committed.

        It changes no row.
        Any member may call it, also again. Raises ``LocalProtocolError`` if the node has closed.
        """
        if (resolve := vars(self).get("_resolve")) is None:
            raise LocalProtocolError("only a call that `overturned()` gave can be resolved")
        await resolve(self.discrepancy)


def resolvable(call: Overturned, resolve: Callable[[bytes], Awaitable[None]]) -> Overturned:
    """Attach the callback to a conflict report that lets a program resolve it."""
    vars(call).update(_resolve=resolve)
    return call
