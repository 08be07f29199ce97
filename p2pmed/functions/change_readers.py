"""How a service waits for its node's changes, and reads the transactions that are new."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable, Iterator
from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from p2pmed.ledger.transaction import Entry


class ChangeNotifier(Protocol):
    """Wakes tasks when the node's state may have changed; ``aio/changes.py`` explains it."""

    count: int

    def announce(self) -> None: ...
    def is_past(self, moment: float) -> bool: ...
    async def after(self, seen: int) -> None: ...
    async def until(self, holds: Callable[[], object], seconds: float = ...) -> bool: ...
    async def eventually(self, holds: Callable[[], object]) -> None: ...
    def rounds(self, pause_s: float) -> AsyncIterator[None]: ...


class UnreadEntries(Protocol):
    """The stored transactions that one reader has not had yet."""

    def __iter__(self) -> Iterator[Entry]: ...
    def in_order(self) -> Iterator[Entry]: ...
    def cursor(self) -> bytes: ...
