"""Programs of ours choose the event loop and the garbage collector's pace here; the library never
does.
"""

from __future__ import annotations

import asyncio
import gc
from collections.abc import Coroutine
from typing import Any, Final, TypeVar

T = TypeVar("T")

GARBAGE_AFTER: Final = 10_000
"""New objects until garbage is looked for. Python's 700 looks so often among modules that are being
loaded, and stay, that it takes a third of a node's start."""


def run(work: Coroutine[Any, Any, T]) -> T:
    """Run an asyncio program, on uvloop if it is installed, else on the standard event loop."""
    gc.freeze()  # what is loaded by now stays
    gc.set_threshold(GARBAGE_AFTER)
    try:
        import uvloop
    except ImportError:
        return asyncio.run(work)
    return uvloop.run(work)
