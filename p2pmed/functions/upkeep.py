"""When upkeep looks at the provisional state: if it may find something, and while no news comes.

That state costs the execution of all that is not final. In the middle of an import every entry of
it would be executed twice, here and when it is ordered; and most imports hold nothing that keys
have to turn for. So each sort of upkeep names the types that make it due, and waits for a pause.

What was refused when it came and is applied later, because something before it lacked, is found by
the look that comes in any case, ``LOOK_S_MAX`` after the last one.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Iterable
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from p2pmed.functions.ports import Writing
    from p2pmed.ledger.transaction import Entry

PAUSE_S: Final = 2.0
"""Without news: what comes in one breath is looked at once."""
BUSY_S_MAX: Final = 55.0
"""A link that never rests must not keep a patient's keys from turning."""
LOOK_S_MAX: Final = 3_600.0


class JobWaker:
    """Wakes a background job when transactions of certain types arrive.

    ``kinds`` are prefixes of those types' names.
    """

    def __init__(self, node: Writing, *kinds: str) -> None:
        self._node = node
        self._kinds = kinds
        self._stirred = True
        """Whether there may be something to do; at the start nobody knows."""

    def heard(self, entries: Iterable[Entry]) -> None:
        """Notify this background job that new transactions were stored."""
        if not self._stirred:
            kinds = {entry.envelope.kind: None for entry in entries}
            self._stirred = any(kind.startswith(self._kinds) for kind in kinds)

    def stir(self) -> None:
        """Mark work as pending, so that the job runs again after the node's next change."""
        self._stirred = True

    async def turns(self, pause_s: float) -> AsyncIterator[None]:
        """Yield each time the background job should run, with the state up to date.

        Ends when the node closes; may be cancelled at any time.
        """
        now = asyncio.get_running_loop().time
        latest = now()
        while True:
            change_event = self._node.heard
            if self._stirred or now() >= latest:
                self._stirred = False
                await self._node.catch_up()
                yield
                latest = now() + LOOK_S_MAX
            if not await self._lull(change_event, pause_s):
                return

    async def _lull(self, change_event: asyncio.Event, pause_s: float) -> bool:
        """Wait for news, then for a pause in it; ``False`` if the node was closed."""
        if not await self._node.news(change_event):
            return False
        now = asyncio.get_running_loop().time
        latest = now() + BUSY_S_MAX
        while change_event.is_set() and now() < latest:
            change_event = self._node.heard
            await asyncio.sleep(pause_s)
        return True
