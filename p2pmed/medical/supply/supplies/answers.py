"""What acts about gifts answer."""

from __future__ import annotations

from typing import ClassVar

from p2pmed.functions.answers import Written
from p2pmed.values import Value

__all__ = [
    "Allocated",
    "Asking",
    "Decided",
    "Followed",
    "Gift",
    "Gifts",
    "Given",
    "Pledge",
    "Spent",
]


class Pledge(Written, kw_only=True):
    """A gift was pledged."""

    named: ClassVar[str] = "gift"
    giver: str
    findings: tuple[str, ...]
    """What speaks against it, before anybody accepts it."""


class Decided(Written, kw_only=True):
    """A gift was accepted or declined."""

    giver: str
    accepted: bool
    """Whether it was accepted."""
    findings: tuple[str, ...]
    """What speaks against it all the same."""


class Given(Value, kw_only=True):
    """One item of a gift."""

    item: str
    code: str
    """The item's code."""
    pledged: str
    """How much was pledged, with its unit."""
    received: str
    """How much was received."""
    allocated: str
    """How much was allocated."""
    in_store: str
    """How much is in store."""


class Asking(Value, kw_only=True):
    """Somebody asks for some of a gift, and nobody has approved it."""

    id: bytes
    item: str
    quantity: str
    """How much, with its unit."""
    to: str
    """Where it should go."""
    who: str
    """Who asks."""


class Gift(Value, kw_only=True):
    """One gift, and how far it is."""

    id: bytes
    giver: str
    place: str
    state: str
    """``pledged``, ``declined``, ``accepted``, ``received`` or ``used up``."""
    findings: tuple[str, ...]
    """What speaks against it, while nobody has decided."""
    items: tuple[Given, ...]
    asking: tuple[Asking, ...]


class Gifts(Value):
    """Gifts that are known here."""

    gifts: tuple[Gift, ...]


class Allocated(Written, kw_only=True):
    """Some of a gift may go somewhere."""

    item: str
    quantity: str
    """How much, with its unit."""
    to: str
    """Where it may go."""


class Spent(Value, kw_only=True):
    """So much was used somewhere; empty: at other wards or places."""

    place: str
    ward: str
    """The ward."""
    week: str
    """Its Monday; empty: other weeks."""
    quantity: str
    """How much, with its unit."""


class Followed(Value, kw_only=True):
    """What a giver may know of a gift: no patient, and no group of a few."""

    giver: str
    item: str
    received: str
    """How much was received, with its unit."""
    in_store: tuple[Spent, ...]
    """How much is still in stock, by location."""
    used: tuple[Spent, ...]
    """How much was used, by ward or facility."""
    expired: str
    """How much of it expired."""
    lost: str
    """How much was lost otherwise."""
