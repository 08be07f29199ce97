"""Turn the unexpected end of a node's task into an error for the callers that wait on it."""

from __future__ import annotations

import asyncio

from p2pmed.errors import Failed


def error_for_callers(cause: BaseException) -> Exception:
    """Return the error that waiting callers get when ``cause`` has ended their task.

    An ordinary exception is passed on. Anything else becomes ``Failed``, because a caller that got
    a cancellation or a ``SystemExit`` would take it for its own.
    """
    if isinstance(cause, Exception):
        return cause
    return Failed("the node failed to answer", code="task-ended")


def cause_of_end(task: asyncio.Task[None]) -> BaseException | None:
    """Return the exception that ended a finished task, or ``None`` if it returned normally."""
    return asyncio.CancelledError() if task.cancelled() else task.exception()
