"""What ``node.reactions`` answers."""

from __future__ import annotations

from p2pmed.functions.answers import Written
from p2pmed.functions.completeness import PatientsAnswer
from p2pmed.functions.notes import NotedAnswer
from p2pmed.values import Redacted

__all__ = ["ReactionCount", "ReactionCounts", "ReactionKept", "ReactionsSent", "Suspects"]


class ReactionKept(Written, kw_only=True):
    """A report that is in the record."""

    medicine: str
    lot: str
    lacks: tuple[str, ...]
    """What should still be found out."""


class ReactionCount(Redacted, kw_only=True):
    """Reports about one lot of one medicine; an empty text is not known."""

    medicine: str
    lot: str
    reports: int
    """One for each person and day."""
    serious: int
    """How many of the reports are serious."""
    unjudged: int
    """Nobody said whether they are serious."""
    places: tuple[str, ...]
    """The places that reported."""


class ReactionCounts(PatientsAnswer, Redacted, kw_only=True):
    """Suspected side effects since a month, the serious ones first."""

    since: str
    """The first month that counts."""
    counts: tuple[ReactionCount, ...]
    closed: int
    """Records that did not open where they were counted."""
    silent: tuple[str, ...]
    """At a county: facilities from which no counts have come."""
    stale: tuple[str, ...] = ()
    """At a county: facilities whose last counts are more than two months old."""


class ReactionsSent(NotedAnswer, Redacted, kw_only=True):
    """Whether the county got new counts."""

    is_sent: bool
    """Whether new counts were sent."""


class Suspects(Redacted, kw_only=True):
    """What a patient's record says was handed out, the newest first."""

    given: tuple[tuple[str, str], ...]
    """Medicine and lot."""
