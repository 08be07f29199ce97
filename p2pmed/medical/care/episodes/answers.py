"""What ``node.episodes`` answers."""

from __future__ import annotations

from p2pmed.functions.answers import Written
from p2pmed.medical.patient.closing import StillRead
from p2pmed.values import Redacted

__all__ = ["Born", "EpisodeEnded"]


class EpisodeEnded(Written, Redacted, kw_only=True):
    """An end that was recorded."""

    ended: tuple[str, ...]
    """What has ended, in the record's words."""
    cancelled: tuple[str, ...] = ()
    """Numbers of the medicine's prescriptions that were cancelled with it."""
    still_open: tuple[str, ...] = ()
    """Numbers of those that can still be filled: only the place that wrote one can cancel it."""
    takes: str = ""
    """The medicine that replaces it."""
    unchecked: tuple[str, ...] = ()
    """What could not be checked of that."""
    still_read: tuple[StillRead, ...] = ()
    """Entries that stay open, and speak for a pregnancy whose end was just closed."""


class Born(Written, Redacted, kw_only=True):
    """A birth that was recorded in the mother's record."""

    child: bytes
    """The newborn's pseudonym."""
    name: str
    """The child's name."""
    danger: tuple[str, ...] = ()
    """Why the child stands first among those who wait."""
