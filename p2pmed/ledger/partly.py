"""Work that goes on while dropped entries (``history.py``) are out of reach, and knows it.

Rule: such an entry raises ``OutOfReach``, except in a block of ``partly``. There ``Logs.intact``
and ``Logs.find_intact`` pass over it as over a damaged one, and whoever opened the block must say
that the answer is incomplete. No other read passes over anything, so no core depends on a block.

Implements ``spec/store.md``, clause 7.7.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Final

from p2pmed.errors import OutOfReach
from p2pmed.values import MutableStruct


class Reach(MutableStruct):
    """One block, and what it has lacked."""

    goes_on: bool
    outer: Reach | None
    is_bound: bool
    """An operation has chosen ``goes_on``, also for those that it calls."""
    is_partial: bool = False
    place: bytes = b""
    """Of an entry that it lacked, where that is known."""


_REACH: Final[ContextVar[Reach | None]] = ContextVar("reach", default=None)


@contextmanager
def skipping_unreachable(goes_on: bool = True, *, binds: bool = False) -> Iterator[Reach]:
    """A block that passes over what is out of reach; without ``goes_on``, one that does not.

    Of nested blocks that are opened with ``binds``, the outermost decides.
    """
    outer = _REACH.get()
    if binds and outer is not None and outer.is_bound:
        goes_on = outer.goes_on
    token = _REACH.set(reach := Reach(goes_on, outer, binds or bool(outer and outer.is_bound)))
    try:
        yield reach
    finally:
        _REACH.reset(token)
        reach.goes_on = reach.is_bound = False  # for tasks that outlive the block
        reach.outer = None


def pass_over(place: bytes = b"") -> None:
    """Note that something is out of reach. Raises ``OutOfReach`` unless the work goes on."""
    reach = _REACH.get()
    if reach is None or not reach.goes_on:
        raise OutOfReach
    while reach is not None:
        reach.is_partial, reach.place = True, place or reach.place
        reach = reach.outer


def is_partial() -> bool:
    """Whether the running block has passed over something."""
    return (reach := _REACH.get()) is not None and reach.is_partial


@contextmanager
def or_later() -> Iterator[None]:
    """A block that stores what it derives: it ends where it lacks an entry, as ``pass_over``."""
    try:
        with skipping_unreachable(False):
            yield
    except OutOfReach:
        pass_over()
