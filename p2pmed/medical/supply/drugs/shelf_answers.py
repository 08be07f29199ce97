"""What the acts of a shelf answer: counts, orders, what ends soon, who signed a hand-over."""

from __future__ import annotations

from p2pmed.functions.answers import Written
from p2pmed.functions.desk import Device
from p2pmed.medical.supply.drugs.answers import ShelfLot
from p2pmed.medical.supply.stockbook import Lying
from p2pmed.values import Moment, Value

__all__ = [
    "CountedShelf",
    "Ending",
    "HandedOver",
    "MovedPacks",
    "OrderLine",
    "OrderList",
    "Picked",
    "Picks",
    "Signature",
]


class CountedShelf(Written, kw_only=True):
    """What a count found."""

    counted: int
    """How many packs were counted."""
    book: int
    """Packs that the ledger had there; of an opened pack, tablets or doses."""
    missing: tuple[str, ...]
    """The serial numbers of the packs that were not found."""
    again: tuple[str, ...]
    """Packs that had been missing, and are there."""


class MovedPacks(Written, kw_only=True):
    """Packs that were taken back or destroyed."""

    packs: int
    do: str
    """What happens to them next."""


class Ending(Value, kw_only=True):
    """Lots that end soon, the first ones first."""

    until: str
    """The last day that was looked at."""
    lots: tuple[ShelfLot, ...]
    loose: tuple[Lying, ...] = ()
    """Such lots of goods without serial numbers."""


class OrderLine(Value, kw_only=True):
    """One product: what is there, what a month needs, and what to order."""

    gtin: str
    name: str
    """The product's name."""
    unit: str
    """What is counted; empty: packs."""
    stock: int
    """That may be given."""
    barred: int
    """That may not: expired, recalled, set aside."""
    coming: int
    """How much is on its way."""
    monthly: int | None
    """``None``: unknown, as nothing was ever there for a full month, or ``not_deducted``."""
    empty_days: int
    """Days without any."""
    order: int
    """How much to order."""
    packs: int
    """The same in whole packs."""
    now: bool
    """Under half a month is left."""
    code: str = ""
    """Of loose goods, their code in the stock book; ``packs`` is 0 if they come in none."""
    not_deducted: bool = False
    """The need is unknown, and patients got some that did not leave the stock book."""
    monthly_at_least: int = 0
    """If ``not_deducted``: what a month needs by the use that the book has."""
    order_at_least: int = 0
    """If ``not_deducted``: how much to order for that need."""


class OrderList(Value):
    """What to order, the most urgent first."""

    products: tuple[OrderLine, ...]
    behind: bool = False
    """There may be less: other computers book what patients got only after midnight."""


class Picked(Value, kw_only=True):
    """So much of one lot."""

    lot: str
    quantity: int
    """How much to take."""
    serials: tuple[str, ...]
    warm: int
    """For so many percent of the time that its maker allows it has been warm."""


class Picks(Value, kw_only=True):
    """Which packs to take from the shelf."""

    name: str
    """The product's name."""
    unit: str
    """What a pack's content is counted in."""
    lots: tuple[Picked, ...]
    short: int
    """How much is lacking."""


class Signature(Value, kw_only=True):
    """Who signed one side of a hand-over."""

    id: bytes
    by: Device
    at: Moment
    """When it was signed."""
    packs: int


class HandedOver(Value, kw_only=True):
    """A shipment as both sides signed it."""

    shipment: bytes
    to: Device
    sent: Signature
    received: tuple[Signature, ...]
    """More than one if it came in parts."""
    open: tuple[str, ...]
    """Serials of packs that nobody has received."""
