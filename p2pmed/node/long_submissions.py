"""Signs a submission of thousands of entries a few at a time, so that votes go on meanwhile.

The entries count only if the log still ends where it did when the first was signed. Else they are
forgotten, and never leave the process: beside the log they would be a fork.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from typing import Final

from p2pmed.aio.turns import give_way
from p2pmed.ledger.drafts import Draft, LocalRows
from p2pmed.ledger.transaction import Entry
from p2pmed.node.core import events
from p2pmed.node.inner import Inner

LONG: Final = 64
"""Entries that are signed in one step: about 10 ms."""
HEAVY: Final = 8
"""The same for the parts of a long record, of 64 KiB each."""
HEAVY_BYTES: Final = 16 * 1024
TRIES: Final = 3
"""The node itself seldom writes in between; after so many times all is signed in one step."""


class Submissions:
    """Hands submissions to the core in the order in which they came."""

    def __init__(self, inner: Inner) -> None:
        self._inner = inner
        self._turn = asyncio.Lock()
        self._in_line = 0
        """Submissions that have the lock, or wait for it."""

    async def submit(self, drafts: tuple[Draft, ...], local: LocalRows | None) -> events.Reply:
        """Write ``drafts``, all or none; others wait while a long one is signed."""
        signed: tuple[Entry, ...] = ()
        step = HEAVY if any(map(_is_heavy, drafts)) else LONG
        if self._in_line or len(drafts) > step:
            self._in_line += 1
            try:
                async with self._turn:
                    signed = await self._signed(drafts, step) if len(drafts) > step else ()
            finally:
                self._in_line -= 1
        return await self._inner.ask(lambda request: events.Submit(request, drafts, local, signed))

    async def _signed(self, drafts: Sequence[Draft], step: int) -> tuple[Entry, ...]:
        for _ in range(TRIES):
            entries: list[Entry] = []
            while True:
                await give_way()
                self._inner.refuse_if_stopped()
                admission = self._inner.replica.admission
                if entries and not admission.is_next(entries[0]):
                    break
                if len(entries) == len(drafts):
                    return tuple(entries)
                entries += admission.sign(drafts, entries, step)
        return ()


def _is_heavy(draft: Draft) -> bool:
    data = getattr(draft.body, "data", None)
    return isinstance(data, bytes) and len(data) > HEAVY_BYTES
