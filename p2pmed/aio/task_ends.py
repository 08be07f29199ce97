"""The error for callers that wait on a task which has ended without answering them."""

from __future__ import annotations

import asyncio

from p2pmed.errors import Failed


def error_for_callers(cause: BaseException) -> Exception:
    """``cause`` if it is an ordinary exception, or else ``Failed`` with the code ``task-ended``.

    A caller that got a cancellation or a ``SystemExit`` would take it for its own.
    """
    if isinstance(cause, Exception):
        return cause
    return Failed("the node failed to answer", code="task-ended")


def cause_of_end(task: asyncio.Task[None]) -> BaseException | None:
    """What ended a finished task; ``None`` if it returned."""
    return asyncio.CancelledError() if task.cancelled() else task.exception()
