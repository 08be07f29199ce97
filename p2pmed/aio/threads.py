"""Blocking work in a thread that is not left half done."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any, TypeVar

T = TypeVar("T")


async def in_thread(work: Callable[..., T], *arguments: Any) -> T:
    """Run blocking ``work`` in a thread, to its end even if we are cancelled meanwhile.

    A file must not be closed under a thread that still writes it.
    """
    task = asyncio.ensure_future(asyncio.to_thread(work, *arguments))
    try:
        return await asyncio.shield(task)
    except asyncio.CancelledError:
        await asyncio.wait([task])
        raise


LONG_BYTES = 16 * 1024
"""Input from this size on may take a parser more than some milliseconds."""


async def by_size(size: int, work: Callable[..., T], *arguments: Any) -> T:
    """Run the pure function ``work``: inline if ``size`` (in bytes) is small, else in a thread."""
    return work(*arguments) if size < LONG_BYTES else await in_thread(work, *arguments)
