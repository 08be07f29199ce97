"""What acts about waste answer."""

from __future__ import annotations

from typing import ClassVar

from p2pmed.functions.answers import Written
from p2pmed.values import Value

__all__ = ["Bag", "Bags", "HandedOver", "Sealed", "Treated", "WasteClass"]


class WasteClass(Value, kw_only=True):
    """One class of waste."""

    name: str
    """The name that ``waste seal`` takes, such as ``sharps``."""
    colour: str
    """The colour of its bags."""
    hours: int
    """So long it may wait for treatment; 0: as long as it takes."""


class Sealed(Written, kw_only=True):
    """A bag was sealed."""

    named: ClassVar[str] = "bag"
    number: str
    """The bag's number."""
    weight: str
    """Its weight in kilograms."""
    colour: str
    """Of the bag that its class asks for."""
    until: str | None
    """When it has to be treated, in ISO 8601."""
    twice: bool
    """Whether another open bag has that number."""


class HandedOver(Written, kw_only=True):
    """Bags left or came."""

    named: ClassVar[str] = "hand_over"
    bags: int
    """How many bags."""
    weight: str
    """Their weight in kilograms."""
    to: str
    """Where they went, in words."""
    left: tuple[str, ...]
    """Numbers of bags that have not come yet."""
    missing: tuple[str, ...]
    """What keeps it open."""


class Treated(Written, kw_only=True):
    """Bags were treated."""

    bags: int
    """How many bags."""


class Bag(Value, kw_only=True):
    """One bag."""

    id: bytes
    number: str
    """The bag's number."""
    waste: str
    """Its class of waste."""
    weight: str
    """Its weight in kilograms."""
    place: str
    room: str
    """The room that it comes from."""
    holder: str
    """Who has it now."""
    state: str
    """Its last step, such as ``sealed``, ``given``, ``collected`` or ``treated``."""
    sealed: str
    """When, in ISO 8601."""
    missing: tuple[str, ...]
    """What keeps it open, each as a sentence."""


class Trip(Value, kw_only=True):
    """Bags that somebody was given and has not signed for."""

    id: bytes
    to: str
    """Who was given them."""
    place: str
    bags: int
    """How many bags."""
    weight: str
    """Their weight in kilograms."""


class Bags(Value, kw_only=True):
    """Bags that are not closed, those first that lack something."""

    place: str
    bags: tuple[Bag, ...]
    trips: tuple[Trip, ...]
    scale: tuple[str, ...]
    """By week, the newest last: what scales differed by, within the tolerance."""
    finding: str
    """If they differ in the same direction every week."""
    classes: tuple[WasteClass, ...]
    published: bool
    """Whether an authority published these classes."""
