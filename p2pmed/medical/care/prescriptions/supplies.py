"""What is left on a prescription: worked out from all that was given, in whatever order it is told.

Rule: the same facts give the same answer, so villages that were cut off from each other agree as
soon as each has heard of the other. A prescription is one supply or several; the next one is due a
few days before the last runs out. What is owed of a supply that was begun is due at once.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final

from p2pmed.values import Value

EARLY_DAYS: Final = 7
"""So long before the last supply runs out the next one is due; a quarter of a short one."""
HOLD_DAYS: Final = 2
"""After which a pharmacy that says nothing more is not preparing it any more."""


class Supply(Value, kw_only=True):
    """What was prescribed."""

    quantity: int
    """Of one supply, in the smallest thing handed out."""
    supplies: int
    days: int
    """That one supply lasts; 0 if nobody can say."""


class Gift(Value):
    """That some of it was given."""

    day: int
    quantity: int


class RemainingSupply(Value, kw_only=True):
    """How far a prescription is used up on a day."""

    given: int
    left: int
    """Of the supply that is due. ``questions.allowed_now`` says how much of it may be given."""
    rest: int
    """In all, supplies to come included."""
    due: int | None
    """From which day the next supply may be given, if not now."""


def remaining_supply(of: Supply, gifts: Iterable[Gift], day: int) -> RemainingSupply:
    """What is left on ``day`` after ``gifts``, which are in the order of their days."""
    given, runs_out = 0, 0
    for gift in gifts:
        given += gift.quantity
        # In parts of a day, so that nothing is rounded before the end.
        runs_out = max(runs_out, gift.day * of.quantity) + gift.quantity * of.days
    rest = max(0, of.quantity * of.supplies - given)
    begun = given % of.quantity
    if not rest or begun or not given:
        return RemainingSupply(
            given=given, left=min(rest, of.quantity - begun), rest=rest, due=None
        )
    due = -(-runs_out // of.quantity) - min(EARLY_DAYS, of.days // 4)
    early = day < due
    left = 0 if early else of.quantity
    return RemainingSupply(given=given, left=left, rest=rest, due=due if early else None)


def excess(of: Supply, gifts: Sequence[Gift]) -> int | None:
    """Which of ``gifts``, in the order of their days, is the first that was too much."""
    for number, gift in enumerate(gifts):
        if gift.quantity > remaining_supply(of, gifts[:number], gift.day).left:
            return number
    return None
