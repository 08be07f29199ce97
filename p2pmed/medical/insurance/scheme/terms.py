"""A product: what it costs, what it covers, at which prices, and up to which limits.

Rule: pure. Money is in minor units, and days count from 1970.
"""

from __future__ import annotations

from collections.abc import Mapping
from enum import IntFlag
from fractions import Fraction
from functools import cached_property, lru_cache
from typing import Annotated, Final, Literal, TypeAlias

import msgspec

from p2pmed.kinds.fields import Amount, CodeText, Currency, Day
from p2pmed.wire.codec import Text, Wire
from p2pmed.wire.compressed_tables import compress, decompress

Percent: TypeAlias = Annotated[int, msgspec.Meta(ge=0, le=100)]
Count: TypeAlias = Annotated[int, msgspec.Meta(ge=0, le=100_000)]
Months: TypeAlias = Annotated[int, msgspec.Meta(ge=0, le=120)]
Care: TypeAlias = Literal["", "inpatient", "outpatient"]
"""Empty for both."""
VisitKind: TypeAlias = Literal["ordinary", "referral", "emergency"]
CLASSES: Final = ("surgery", "delivery", "antenatal", "admission", "consultation", "other", "visit")
"""A claim has the first of these that one of its lines has; a night makes an admission."""
KINDS: Final = (*CLASSES[:-1], "medicine", "test")
PER_MAX: Final = 10**9


class Who(IntFlag):
    """For whom an item is covered, numbered as in openIMIS."""

    MAN = 1
    WOMAN = 2
    ADULT = 4
    CHILD = 8
    ALL = 15


class Rate(Wire):
    """What is paid of an item. Of several that fit a claim, the one with most conditions counts."""

    percent: Percent = 100
    fixed: Amount | None = None
    """At most so much for each unit, before the percentage."""
    waiting_months: Months = 0
    units: Count | None = None
    """At most so many for a person in a policy's period."""
    outside_ceiling: bool = False
    child: bool | None = None
    visit: Text = ""
    level: Text = ""


class Item(Wire):
    """A medicine or a service with its usual price. Without a rate it is not covered."""

    code: CodeText
    name: Text
    price: Amount
    rates: tuple[Rate, ...] = ()
    kind: Text = ""
    care: Care = ""
    who: Annotated[int, msgspec.Meta(ge=0, le=15)] = 15
    gap_days: Count = 0
    """So many days lie between two uses."""
    also: tuple[Text, ...] = ()
    """Other codes and names by which records know it."""


class Price(Wire):
    """An item's price on one list, from a day on. ``*`` stands for all that the list lacks."""

    list: Text
    item: Text
    amount: Amount | None
    """``None``: no price is agreed."""
    since: Day = 0


class Place(Wire):
    """A provider that may sign the product."""

    path: Text
    level: Text = ""
    care: Care = ""
    list: Text = ""
    part: Percent = 0
    """Of each ceiling: what it may promise without hearing from the others."""


class Limit(Wire):
    """A co-payment, deductible, ceiling, or cap on the number of claims."""

    what: Literal["copayment", "deductible", "ceiling", "cap"]
    amount: Amount
    per: Literal["treatment", "person", "family"]
    care: Care = ""
    kind: Text = ""
    """The class of claims that it is about; empty for all."""
    level: Text = ""
    members: Count = 0
    """A family's ceiling is for so many, grows by ``extra`` for each further, up to ``most``."""
    extra: Amount = 0
    most: Amount = 0


class Dues(Wire):
    """The premium, and when cover begins."""

    lump_sum: Amount = 0
    lump_members: Count = 0
    """How many the lump sum is for; 0 for all."""
    per_adult: Amount = 0
    per_child: Amount = 0
    registration: Amount = 0
    """For a new policy only."""
    yearly_fee: Amount = 0
    most_members: Count = 0
    discount_percent: Percent = 0
    discount_months: Months = 0
    """The discount is for a renewal so many months before the policy ends."""
    months: Annotated[int, msgspec.Meta(ge=1, le=120)] = 12
    start_days: tuple[Annotated[str, msgspec.Meta(pattern=r"\A\d\d-\d\d\Z")], ...] = ()
    """Month and day; without them a policy begins on any day."""
    administration_months: Months = 0
    enrolment_grace_months: Months = 0
    """So long after a start day a family still joins from that day."""
    renewal_grace_days: Count = 0
    opens_percent: Percent = 100
    payment_grace_days: Count = 0
    """For so long after the start, ``opens_percent`` of the premium is enough."""


class Terms(Wire):
    """All that insurer and provider sign."""

    code: CodeText
    currency: Currency
    items: tuple[Item, ...]
    places: tuple[Place, ...]
    name: Text = ""
    version: Annotated[int, msgspec.Meta(ge=1, le=100_000)] = 1
    valid_from: Day = 0
    valid_to: Day = 0
    """The last day on which a policy may begin; 0 for none."""
    successor: Text = ""
    """The code of the product under which its policies are renewed."""
    dues: Dues = Dues()
    prices: tuple[Price, ...] = ()
    limits: tuple[Limit, ...] = ()
    excluded: tuple[Text, ...] = ()
    """How the codes of diagnoses begin for which nothing is paid."""
    home_part: Percent = 0
    """Of each ceiling: what the place that enrolled a family may promise besides its own part."""
    adult_age: Count = 18
    inpatient_levels: tuple[Text, ...] = ()
    """All care at these levels counts as inpatient for the limits; else a night decides."""
    claim_days: Count = 0
    object_days: Count = 30


class TermsByUnits(Terms):
    """Terms in which one unit of some items costs no whole amount. Releases before 0.8 do not see
    such a product, and so never read a pack's price as a tablet's.
    """

    per_units: tuple[tuple[CodeText, Annotated[int, msgspec.Meta(ge=2, le=PER_MAX)]], ...] = ()
    """Items' codes, each with the number of units that its prices and fixed amounts are for."""


class CoverTerms:
    """A product's terms with their look-ups, as one insurer published them."""

    def __init__(self, terms: Terms, insurer: bytes = b"", product: bytes = b"") -> None:
        self.terms, self.insurer, self.id = terms, insurer, product
        self.code, self.currency, self.object_days = terms.code, terms.currency, terms.object_days
        self.items: Mapping[str, Item] = {each.code: each for each in terms.items}
        self.places: Mapping[str, Place] = {each.path: each for each in terms.places}
        self._per = dict(terms.per_units) if isinstance(terms, TermsByUnits) else {}

    def per(self, item: str) -> int:
        """The number of units that an item's price is for."""
        return self._per.get(item, 1)

    @cached_property
    def _prices(self) -> Mapping[tuple[str, str], list[Price]]:
        found: dict[tuple[str, str], list[Price]] = {}
        for each in sorted(self.terms.prices, key=lambda each: -each.since):
            found.setdefault((each.list, each.item), []).append(each)
        return found

    @cached_property
    def meanings(self) -> Mapping[str, Mapping[str, Item]]:
        """For each code and name in lower case, the items that have it, by their codes."""
        found: dict[str, dict[str, Item]] = {}
        for item in self.terms.items:
            for word in (item.code, item.name, *item.also):
                found.setdefault(word.casefold(), {})[item.code] = item
        return found

    @cached_property
    def by_word(self) -> Mapping[str, Item]:
        """Items by their codes and names in lower case, without words that two of them share."""
        found = self.meanings
        return {word: next(iter(each.values())) for word, each in found.items() if len(each) == 1}

    def of_one(self, item: str, place: str, day: int) -> Fraction | None:
        """The exact agreed price of one unit of the item with this code, or ``None``."""
        price = (
            self.price(self.items[item], self.places[place], day) if place in self.places else None
        )
        return None if price is None else Fraction(price, self.per(item))

    def price(self, item: Item, place: Place, day: int) -> int | None:
        """The agreed price of ``per`` units there on that day, or ``None``."""
        for code in (item.code, "*"):
            for each in self._prices.get((place.list, code), ()):
                if each.since <= day:
                    return each.amount
        return item.price


def packed(terms: Terms) -> bytes:
    """The terms as a transaction carries them. Raises ``Invalid`` if they are too long."""
    return compress(terms)


@lru_cache(maxsize=16)
def unpacked(raw: bytes) -> Terms | None:
    """Inverse of ``packed``; ``None`` for bytes that are no terms."""
    return decompress(raw, Terms) or decompress(raw, TermsByUnits)
