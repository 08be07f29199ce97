"""What the search for fraud reads: claims without a name or a diagnosis, and the insurer's facts.

Money is in minor units, and days count from 1970. What is not known is ``None`` or missing, and the
rule that needs it says that it did not check.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator
from enum import StrEnum
from typing import Final

from p2pmed.medical.insurance.scheme import cost_of
from p2pmed.values import Redacted
from p2pmed.wire.codec import Wire

NO_END: Final = 10**6


class Line(Redacted, kw_only=True):
    """One item of a claim."""

    item: str
    kind: str
    """``medicine``, ``consultation``, ``surgery``, ``delivery``, ``admission``, ``test``, another,
    or empty if the product does not say."""
    units: int
    asked: int
    """For ``per`` units."""
    listed: int | None
    recorded: bool = True
    """Whether it came from the patient's record; ``False`` if a clerk added it."""
    per: int = 1

    @property
    def amount(self) -> int:
        """What the line costs, at no more than the list price."""
        price = self.asked if self.listed is None else min(self.asked, self.listed)
        return cost_of(self.units, price, self.per)


class Care(Redacted, kw_only=True):
    """One claim."""

    claim: bytes
    member: bytes
    """The insurer's own pseudonym."""
    family: bytes
    place: str
    level: str
    currency: str
    first: int
    last: int
    lines: tuple[Line, ...]
    referred: bool = False
    due: int = 0
    """What the patient was told to pay."""
    charged: int | None = None
    """What the patient paid, by the receipts."""

    @property
    def nights(self) -> int:
        """Spent at the place; the day of discharge has none."""
        return max(0, self.last - self.first)

    @property
    def amount(self) -> int:
        """What the claim costs, at no more than the list prices."""
        return sum(each.amount for each in self.lines)

    def items(self, kind: str) -> frozenset[str]:
        """Its items of one kind."""
        return frozenset(each.item for each in self.lines if each.kind == kind)


class FraudFactKind(StrEnum):
    """What a fact says."""

    BEDS = "beds"
    """Of a place: how many, counted on a day."""
    CLASS = "class-changed"
    OUTBREAK = "outbreak"
    STOCK_OUT = "stock-out"
    """Of a place: the value is the item."""
    PACKAGE = "package"
    """Of an item: the value is one of its parts."""
    DIED = "died"
    AWAY = "away"
    """A member was not at any clinic on these days, by the member's or an employer's word."""
    PHONE = "phone"
    """Of a member: equal values stand for one number; empty if few share it."""
    COMMON_PHONE = "village-phone"
    """Of such a value: it is a village's phone, or a clerk's filler."""


class Fact(Wire):
    """Something that the insurer knows beside the claims. A member is named in hex."""

    sort: FraudFactKind
    about: str
    value: str = ""
    first: int = 0
    last: int = NO_END


class Facts:
    """Facts, by what they say and are about."""

    def __init__(self, facts: Iterable[Fact] = ()) -> None:
        self._by: dict[FraudFactKind, dict[str, list[Fact]]] = {
            each: defaultdict(list) for each in FraudFactKind
        }
        for each in sorted(facts, key=lambda each: each.first):
            self._by[each.sort][each.about].append(each)

    def of(self, sort: FraudFactKind, about: str | bytes) -> list[Fact]:
        """The oldest first."""
        return self._by[sort].get(about.hex() if isinstance(about, bytes) else about, [])

    def on(self, sort: FraudFactKind, about: str | bytes, day: int) -> list[Fact]:
        """Those that hold on a day."""
        return [each for each in self.of(sort, about) if each.first <= day <= each.last]

    def every(self, sort: FraudFactKind) -> Iterator[tuple[str, list[Fact]]]:
        """All of one sort, by what they are about."""
        return iter(self._by[sort].items())

    def has(self, sort: FraudFactKind) -> bool:
        """Whether there is any of this sort."""
        return bool(self._by[sort])
