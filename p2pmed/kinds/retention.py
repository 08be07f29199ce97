"""How long a node keeps old transactions.

Rule: only a type that says so (``Kind.prunable``) may go: nothing later rests on the bytes of an
old entry, its effect is in the ledger's state, and its id in the block. Keys, credentials, grants,
seats, recalls, contradictions and what decides them stay, whatever a setting says. Without a rule
nothing goes.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from p2pmed.values import Value, field

DAYS_MAX: Final = 36_500
KEEPERS_MAX: Final = 20
"""As many as there may be seats."""


class Retention(Value, kw_only=True):
    """One node's rules."""

    days: Mapping[str, int] = field(default_factory=dict)
    """By type, after how many days an entry may go; a type that is not named is kept."""
    keepers: int = 2
    """How many other devices must have an entry before it goes here.

    With 0, entries *expire*: every node deletes them. ``join`` sets that without medicine; a
    settings file cannot, since a county needs a village's whole log.
    """
    max_mb: int | None = None
    """The size of the database from which messages and commands are refused."""

    may_have_fewer_keepers: bool = False
    """Whether a mesh with fewer validators than ``keepers`` deletes too; ``join`` sets it."""

    def keepers_among(self, validator_count: int) -> int:
        """How many validators keep an entry, in a mesh that has so many now."""
        return min(self.keepers, validator_count) if self.may_have_fewer_keepers else self.keepers

    @property
    def expiry_days(self) -> int | None:
        """The age from which an entry may be on no node any more; ``None`` if keepers have all."""
        return None if self.keepers else min(self.days.values(), default=None)
