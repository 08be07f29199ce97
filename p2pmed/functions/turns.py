"""How an operation that changes something waits for the others (``docs/develop/turns.md``)."""

from __future__ import annotations

from enum import Enum, auto


class TurnMode(Enum):
    """What an operation declares by ``@act(turn=...)``."""

    ALONE = auto()
    """It waits for all earlier turns, and nothing runs beside it."""
    SHARED = auto()
    """It checks only its own subject and one common resource, so calls about others overlap."""
    NONE = auto()
    """It only adds, goes through all entries, waits for another system, or has a lock of its own.
    The operations that it calls take their own turns."""
