"""Prices as transactions: lists by place and period, and what was paid when packs moved.

Rule: a price belongs to a link of the chain, which is the transaction that moved a pack. It names
no patient: who got a pack is sealed, and what it cost is not.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from fractions import Fraction
from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds.concerns import CONCERNS_INVOLVED
from p2pmed.kinds.declarations import Family, transaction, well_formed
from p2pmed.kinds.entry_ids import EntryId, UndoneEntryId
from p2pmed.kinds.fields import (
    Amount,
    CodeText,
    Currency,
    Day,
    Gtin,
    check_gtin,
    gtin_check_digit,
    period_fault,
)
from p2pmed.kinds.published_tables import WITHDRAWN, PublishedTable
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind
from p2pmed.kinds.roles import CARE_ROLES, OVERSEER_ROLES, Role, role_texts
from p2pmed.kinds.tables import NewestWinsRow, Table, put_newest
from p2pmed.kinds.traits import EffectOnReads
from p2pmed.ledger.state import Readable, View
from p2pmed.mesh.successors import acts_as_device
from p2pmed.values import Value
from p2pmed.wire.codec import Bytes32, Text, TimeMs, Wire
from p2pmed.wire.hashing import labelled_digest

PRICES_MAX: Final = 500
"""In one transaction."""
PER_MAX: Final = 10**9


class ListPrice(Wire):
    """What a pack may cost at a place, for some time."""

    gtin: Gtin
    place: Text
    """With all that lies in it; empty: everywhere."""
    amount: Amount
    currency: Currency
    since: Day
    until: Day
    """The day after the last one; 0: until another price holds."""

    @property
    def fault(self) -> str:
        """A period that is over before it begins."""
        return period_fault(self.since, self.until)

    @property
    def of_one(self) -> Fraction:
        """The price of one pack or unit, as ``LoosePrice`` gives it."""
        return Fraction(self.amount)


class PriceList(Wire):
    """``price.list``: these prices hold."""

    prices: Annotated[tuple[ListPrice, ...], msgspec.Meta(min_length=1, max_length=PRICES_MAX)]

    @property
    def fault(self) -> str:
        """The first price that cannot be."""
        return next((each.fault for each in self.prices if each.fault), "")


class LoosePrice(Wire):
    """What so many units of a listed medicine may cost at a place, for some time."""

    code: CodeText
    per: Annotated[int, msgspec.Meta(ge=1, le=PER_MAX)]
    """How many tablets or other units the amount is for."""
    place: Text
    amount: Amount
    currency: Currency
    since: Day
    until: Day

    @property
    def fault(self) -> str:
        """A period that is over before it begins."""
        return period_fault(self.since, self.until)

    @property
    def of_one(self) -> Fraction:
        """The exact price of one unit."""
        return Fraction(self.amount, self.per)


class LoosePrices(Wire):
    """``price.loose``: these prices hold."""

    prices: Annotated[tuple[LoosePrice, ...], msgspec.Meta(min_length=1, max_length=PRICES_MAX)]

    @property
    def fault(self) -> str:
        """The first price that cannot be."""
        return next((each.fault for each in self.prices if each.fault), "")


class PriceMistake(Wire):
    """``price.mistake``: a price was mistyped, and another holds in its place for all its time."""

    gtin: Gtin
    """The pack's, or that of a medicine's unit."""
    entry: UndoneEntryId
    """The transaction that set the mistyped price."""
    wrong: LoosePrice
    right: LoosePrice
    """Its place is where the correction holds, and its first day the day of the correction."""


class MistakeRow(NewestWinsRow):
    """A mistake, with the time and the id of its transaction."""

    mistake: PriceMistake


class PaidPrice(Wire):
    """``price.paid``: what each pack of a product cost when it was moved."""

    gtin: Gtin
    link: EntryId
    """The transaction that moved it: a receipt, or a hand-over."""
    amount: Amount
    currency: Currency

    def __post_init__(self) -> None:
        check_gtin(self.gtin)


class PaidRow(Wire):
    """What was paid at a link."""

    amount: Amount
    currency: Currency
    place: Text
    by: Bytes32
    time: TimeMs


class _ListedRow(NewestWinsRow):
    price: ListPrice


class _LooseRow(NewestWinsRow):
    price: LoosePrice


_LOOSE: Final = PublishedTable("loose_price", _LooseRow, b"pL", since=10)
"""Key: code + 00 + place + 00 + first day (4)."""
_LISTED: Final = PublishedTable("list_price", _ListedRow, b"pl")
"""Key: GTIN (14) + place + 00 + first day (4)."""
_PAID: Final = Table("paid_price", PaidRow, b"py")
"""Key: GTIN (14) + the transaction that moved it (32)."""
_MISTAKES: Final = Table("price_mistake", MistakeRow, b"pm")
"""Key: GTIN (14) + the transaction that set the price (32) + the mistake's own (32)."""
_transaction: Final = Family(everywhere=True, since=5, traits=(EffectOnReads.ADDS,))


def listed_price(view: Readable, gtin: str, place: str, day: int) -> ListPrice | None:
    """The list price that holds at a place on a day: of the nearest place, the latest."""
    rows = (row for _, row in _LISTED.scan(view, gtin.encode("ascii")))
    found = max((e for e in rows if _holds(e.price, place, day)), key=_rank, default=None)
    return found.price if found else None


def loose_price(view: Readable, codes: Iterable[str], place: str, day: int) -> LoosePrice | None:
    """The same for units of a medicine that has these codes, by either type of transaction."""
    rows = _loose_rows(view, codes)
    found = max((e for e in rows if _holds(e.price, place, day)), key=_rank, default=None)
    return found.price if found else None


class PublishedPrice(Value):
    """A price, with the time and the id of its transaction."""

    hlc: int
    id: bytes
    price: ListPrice | LoosePrice


def published(view: Readable, gtin: str, codes: Iterable[str]) -> list[PublishedPrice]:
    """The prices of a pack, or else of a medicine, for all places and days."""
    if gtin:
        return [PublishedPrice(e.hlc, e.id, e.price) for _, e in _LISTED.scan(view, gtin.encode())]
    return [PublishedPrice(each.hlc, each.id, each.price) for each in _loose_rows(view, codes)]


def in_force(rows: Iterable[PublishedPrice], place: str, day: int) -> list[PublishedPrice]:
    """List the prices that hold at a place on a day; the first one counts."""
    return sorted((e for e in rows if _holds(e.price, place, day)), key=_rank, reverse=True)


def is_taken_back(view: Readable, price: ListPrice | LoosePrice, entry: bytes) -> bool:
    """Whether the price that a transaction published was withdrawn."""
    is_pack = isinstance(price, ListPrice)
    product = price.gtin if isinstance(price, ListPrice) else f"{price.code}\0"
    key = f"{product}{price.place}\0".encode() + price.since.to_bytes(4, "big")
    return WITHDRAWN.get(view, _LISTED.prefix if is_pack else _LOOSE.prefix, key, entry) is not None


def mistakes_at(view: Readable, place: str, *key: bytes) -> list[PriceMistake]:
    """The mistakes that are corrected for a place; of one price's, the last counts.

    ``key`` is a GTIN and the transaction that set its price.
    """
    rows = (row for _, row in _MISTAKES.scan(view, *key) if _is_for(row.mistake.right, place))
    return [each.mistake for each in sorted(rows, key=lambda each: (each.hlc, each.id))]


def product_key(price: ListPrice | LoosePrice) -> str:
    """The GTIN of a price's pack, or of one unit of its medicine."""
    return price.gtin if isinstance(price, ListPrice) else unit_gtin(price.code)


def price_days(view: Readable, gtin: str, codes: Iterable[str], place: str) -> list[int]:
    """The days on which a price of a pack, or else of a medicine, begins at a place, in order."""
    return _first_days(published(view, gtin, codes), place)


def first_priced_day(view: Readable, place: str) -> int | None:
    """The first day on which anything had a list price at a place."""
    days = _first_days((row for _, row in _LISTED.scan(view)), place)
    return min(days + _first_days((row for _, row in _LOOSE.scan(view)), place), default=None)


def list_currency(view: Readable, place: str, day: int | None = None) -> str:
    """The currency of a place's list prices, or of those of a day; empty for none, or several."""
    prices = [row.price for _, row in _LISTED.scan(view)] + [e.price for _, e in _LOOSE.scan(view)]
    currencies = {e.currency for e in prices if _holds(e, place, e.since if day is None else day)}
    return min(currencies) if len(currencies) == 1 else ""


def _first_days(rows: Iterable[_ListedRow | _LooseRow | PublishedPrice], place: str) -> list[int]:
    return sorted({e.price.since for e in rows if _holds(e.price, place, e.price.since)})


def _loose_rows(view: Readable, codes: Iterable[str]) -> list[_LooseRow]:
    rows = list[_LooseRow]()
    for code in codes:
        rows += (row for _, row in _LOOSE.scan(view, f"{code}\0".encode()))
        for _, row in _LISTED.scan(view, unit_gtin(code).encode("ascii")):
            _, *terms = msgspec.structs.astuple(row.price)
            rows.append(_LooseRow(row.hlc, row.id, LoosePrice(code, 1, *terms)))
    return rows


def unit_gtin(code: str) -> str:
    """The key in ``price.list`` of one unit of a medicine: a GTIN of GS1's range for local use."""
    first = f"029{int.from_bytes(labelled_digest('stock', code.encode()), 'big') % 10**10:010}"
    return first + gtin_check_digit(first)


def in_oldest_form(price: LoosePrice) -> ListPrice | LoosePrice:
    """A price that is a whole amount for one unit goes into ``price.list``, which all read."""
    if price.of_one.denominator != 1:
        return price
    terms = price.place, int(price.of_one), price.currency, price.since, price.until
    return ListPrice(unit_gtin(price.code), *terms)


def _holds(price: ListPrice | LoosePrice, place: str, day: int) -> bool:
    return _is_for(price, place) and price.since <= day and (not price.until or day < price.until)


def _is_for(price: ListPrice | LoosePrice, place: str) -> bool:
    return price.place in ("", place) or place.startswith(f"{price.place}/")


def _rank(row: _ListedRow | _LooseRow | PublishedPrice) -> tuple[int, int, int, bytes]:
    return len(row.price.place), row.price.since, row.hlc, row.id


def paid_at(view: Readable, gtin: str, link: bytes) -> PaidRow | None:
    """What a pack of the product cost at one link."""
    return _PAID.get(view, gtin.encode("ascii"), link)


def paid_for(view: Readable, gtin: str) -> Iterator[PaidRow]:
    """All that was ever paid for a product."""
    for _, row in _PAID.scan(view, gtin.encode("ascii")):
        yield row


@_transaction(
    "price.list",
    PriceList,
    well_formed,
    roles=OVERSEER_ROLES,
    by_colleagues=True,
    title="change of a price",
)
def _list(act: Act[PriceList], view: View) -> None:
    """Its periods must begin before they end. The latest price of the nearest place holds."""
    for each in act.body.prices:
        place, since = each.place.encode(), each.since.to_bytes(4, "big")
        row = _ListedRow(hlc=act.entry.envelope.hlc, id=act.entry.id, price=each)
        put_newest(_LISTED, view, row, each.gtin.encode("ascii"), place, b"\x00", since)


@transaction(
    "price.loose",
    LoosePrices,
    well_formed,
    everywhere=True,
    roles=OVERSEER_ROLES,
    by_colleagues=True,
    since=10,
    traits=(EffectOnReads.ADDS,),
)
def _loose(act: Act[LoosePrices], view: View) -> None:
    """Its periods must begin before they end. Of it and a price list, the latest price of the
    nearest place holds.
    """
    for each in act.body.prices:
        row = _LooseRow(hlc=act.entry.envelope.hlc, id=act.entry.id, price=each)
        key = f"{each.code}\0{each.place}\0".encode()
        put_newest(_LOOSE, view, row, key, each.since.to_bytes(4, "big"))


@transaction(
    "price.mistake",
    PriceMistake,
    everywhere=True,
    roles=OVERSEER_ROLES,
    by_colleagues=True,
    since=12,
    title="correction of a price",
    traits=(EffectOnReads.ADDS,),
)
def _mistake(act: Act[PriceMistake], view: View) -> None:
    """Of several corrections of one price for a place, the latest counts."""
    body, entry = act.body, act.entry
    row = MistakeRow(hlc=entry.envelope.hlc, id=entry.id, mistake=body)
    _MISTAKES.add(view, row, body.gtin.encode("ascii"), body.entry, entry.id)


def _check_paid(act: Act[PaidPrice], view: View) -> Checked:
    known = paid_at(view, act.body.gtin, act.body.link)
    is_anothers = known and not acts_as_device(view, act.entry.author, known.by)
    return Rejection.NOT_THE_PARTY if is_anothers else None


def _before_paid(body: PaidPrice, state: Readable) -> tuple[bytes, ...]:
    return (body.link,)


@_transaction(
    "price.paid",
    PaidPrice,
    _check_paid,
    follows=_before_paid,
    roles=CARE_ROLES | OVERSEER_ROLES | role_texts(Role.MANUFACTURER),
    concerns=CONCERNS_INVOLVED,
)
def _paid(act: Act[PaidPrice], view: View) -> None:
    """Refused `not_the_party` where somebody else has said what was paid."""
    body = act.body
    row = PaidRow(
        amount=body.amount,
        currency=body.currency,
        place=act.member.place,
        by=act.entry.author,
        time=act.entry.envelope.wall,
    )
    _PAID.put(view, row, body.gtin.encode("ascii"), body.link)


KINDS: Final[tuple[Kind[Any], ...]] = (_list, _paid, _loose, _mistake)
