"""How an attachment is laid out over nodes: whole, or in fragments of which any few are enough.

Rule: a fragment is a file like any other to placement, caps, sticks and deletion. What is special
is here: which names are for which nodes, and which fragments a reader fetches. One that is held
whole is a layout of one file, of which one is needed.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine, Sequence
from typing import Any, Final

from p2pmed.errors import InvalidTransaction, LocalProtocolError
from p2pmed.medical.record.attachments import sealed_size
from p2pmed.sentences import say
from p2pmed.sync.attachments.engine import AttachmentEngine
from p2pmed.sync.attachments.placement import rank
from p2pmed.values import Value
from p2pmed.wire.fragments import FRAGMENTS_MAX, Layout, check_coder, fragment_size, has_coder

AT_ONCE: Final = 4
"""Fragments fetched side by side: half of what a node fetches at all."""


class Spread(Value):
    """Any ``needed`` of ``count`` files give an attachment back."""

    needed: int
    count: int

    @classmethod
    def of(cls, spread: tuple[int, int] | None, copies: int) -> Spread:
        """What a caller asked for. Raises ``InvalidTransaction``, or ``ConfigError``: no coder."""
        if spread is None:
            return WHOLE
        needed, count = spread
        if not 2 <= needed < count <= FRAGMENTS_MAX:
            raise InvalidTransaction(
                say("spread: any {0} of {1} fragments cannot be", needed, count),
                hint=say(
                    "at least 2 are needed, more are made, and at most {0}: 4/6", FRAGMENTS_MAX
                ),
            )
        if copies:
            raise InvalidTransaction(
                "spread: fragments have no copies", hint="give either `copies` or `spread`"
            )
        check_coder()
        return cls(needed, count)

    def size(self, plain: int) -> int:
        """Sealed bytes of each file, for ``plain`` bytes of plaintext."""
        sealed = sealed_size(plain)
        return sealed if self.count == 1 else fragment_size(sealed, self.needed)

    def lost_nodes(self, nodes: int) -> int:
        """How many of ``nodes`` may be lost, whichever they are, when each has its fragments."""
        return (self.count - self.needed) // -(-self.count // nodes)


WHOLE: Final = Spread(1, 1)


def fitting(nodes: Sequence[bytes], lot: bytes) -> Callable[[int, bytes], bool]:
    """Tells whether of ``nodes`` the one for the fragment at a place ranks first for a name.

    ``lot`` (32 random bytes) draws which of many nodes have a turn; few have several.
    """
    turns = rank(lot, nodes)
    return lambda place, name: rank(name, turns)[0] == turns[place % len(turns)]


async def fetch_layout(
    layout: Layout, engine: AttachmentEngine, fetch: Callable[[bytes], Coroutine[Any, Any, None]]
) -> None:
    """``fetch`` as many files as are needed: those that are here, then those in reach.

    If too few are in reach all others are waited for once, as ``fetch`` does, since nobody has said
    yet which will come. Raises ``LocalProtocolError`` if too few do, and ``ConfigError`` if they
    would be enough for a reader that had a coder.
    """
    held, sources = engine.held, engine.neighbours.sources
    usable = layout.files if has_coder() else layout.files[: layout.needed]
    waiting = sorted(usable, key=lambda file: file not in held)
    here, error = 0, None
    while here < layout.needed and waiting:
        lacking = layout.needed - here
        near = [file for file in waiting if file in held or sources(file)]
        batch = near[: min(AT_ONCE, lacking)] or waiting
        waiting = [file for file in waiting if file not in batch]
        errors = await _until(lacking, [fetch(file) for file in batch])
        here += errors.count(None)
        error = next((each for each in errors if each is not None), error)
    if here >= layout.needed:
        return
    assert error is not None
    if not isinstance(error, LocalProtocolError) or layout.needed == 1:
        raise error
    if sum(1 for file in layout.files if file in held or sources(file)) >= layout.needed:
        check_coder()
    raise LocalProtocolError(
        say(
            "of this attachment's {0} fragments {1} are needed, and {2} are in reach",
            len(layout.files),
            layout.needed,
            here,
        ),
        hint="connect more of the nodes that hold them",
    )


async def _until(wanted: int, fetches: Sequence[Coroutine[Any, Any, None]]) -> list[Any]:
    """``None`` or an error for each that ended before ``wanted`` had succeeded; others are left."""
    tasks = list(map(asyncio.ensure_future, fetches))
    ended: list[BaseException | None] = []
    try:
        for task in asyncio.as_completed(tasks):
            ended += await asyncio.gather(task, return_exceptions=True)
            if ended.count(None) >= wanted:
                break
    finally:
        for each in tasks:
            each.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
    return ended


def progress_of(layout: Layout, engine: AttachmentEngine, total: int) -> tuple[int, int]:
    """Chunks of an attachment that are here, and all ``total``."""
    if sum(file in engine.held for file in layout.files) >= layout.needed:
        return total, total
    found = [engine.fetching.progress(file) or (0, 0) for file in layout.files]
    here = sum(done for done, _ in found) + sum(
        -(-total // layout.needed) for file in layout.files if file in engine.held
    )
    return min(here, total - 1), total
