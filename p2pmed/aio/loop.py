"""Programs of ours choose the event loop, the garbage collector's pace and the threads' switch
interval here; the library never does.
"""

from __future__ import annotations

import asyncio
import gc
import sys
from collections.abc import Coroutine
from typing import Any, Final

GARBAGE_AFTER: Final = 10_000
"""New objects until garbage is looked for. Python's 700 looks so often among modules that are being
loaded, and stay, that it takes a third of a node's start."""
SWITCH_S: Final = 0.0002
"""How long the event loop waits for a busy thread to release the interpreter lock. It waits after
each query and system call, so Python's 5 ms can add up to a second in one step."""


def run[T](work: Coroutine[Any, Any, T]) -> T:
    """Run an asyncio program, on uvloop if it is installed, else on the standard event loop."""
    gc.freeze()  # what is loaded by now stays
    gc.set_threshold(GARBAGE_AFTER)
    sys.setswitchinterval(SWITCH_S)
    if sys.platform == "win32":
        from p2pmed.system.sockets import Proactor

        with asyncio.Runner(loop_factory=lambda: asyncio.ProactorEventLoop(Proactor())) as runner:
            return runner.run(work)
    try:
        from uvloop import run as run_on_uvloop
    except ImportError:
        pass  # running the work here would put this error before each of its tracebacks
    else:
        return run_on_uvloop(work)
    return asyncio.run(work)
