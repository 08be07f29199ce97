"""Price each charge of a bill as of the moment at which it was given.

Rule: a later price changes no earlier bill. A charge that had no price then takes the first
one that was listed or charged afterwards.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from fractions import Fraction
from functools import cache, partial
from typing import TYPE_CHECKING, Any, Final, TypeAlias

from p2pmed.functions.typed_lookups import clinic_day_at, own_place
from p2pmed.medical.care.visits import Charge, ChargedVisit, ChargeKind, day_of_care
from p2pmed.medical.catalogue.medicines import codes_of_system
from p2pmed.medical.countries import country_of
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.insurance.cashier.prices import (
    SalePrices,
    UnitPrices,
    contents_of,
    first_list_prices,
    priced_item,
)
from p2pmed.medical.insurance.cashier.receipts import ReceiptBook, price_name
from p2pmed.medical.insurance.cashier.visit_bill import PricedCharge, receipt_items
from p2pmed.medical.insurance.scheme import ListedCharge, VisitClaim, charged_ms
from p2pmed.medical.record.origins import original_order_id
from p2pmed.medical.supply.medicines import MEDICINE_LIST_SYSTEM, bill_name, donated_in, is_word_of
from p2pmed.medical.supply.medicines.formulary import meant, medicines_at
from p2pmed.medical.supply.prices import TEST_LANGUAGES, has_price_from, line_price, list_currency
from p2pmed.medical.supply.products import product_of
from p2pmed.values import Redacted, replace

if TYPE_CHECKING:
    from p2pmed.medical.insurance.cashier.context import CashierContext
    from p2pmed.medical.insurance.scheme import SchemeBook

Members: TypeAlias = Mapping[str, Any]
_GOODS: Final = (ChargeKind.MEDICINE, ChargeKind.DEVICE)
_OWN: Final = (ChargeKind.FEE, ChargeKind.NIGHTS)


class _Listing(Redacted):
    """When a charge was given, and its first list prices with the moment at which they began."""

    at_ms: int
    since: int
    prices: UnitPrices


class ChargePrices:
    """Prices charges during one request, and keeps what it has looked up."""

    def __init__(
        self, node: CashierContext, receipts: ReceiptBook, insurers: SchemeBook | None
    ) -> None:
        self._desk, self._receipts, self._insurers = node.desk, receipts, insurers
        self._medicines = [*medicines_at(node.desk.state(), own_place(node.desk)).values()]
        self._catalogue = node.codes.catalogue()
        self._sales = SalePrices(node, receipts)
        self._item = cache(partial(priced_item, rows=self._medicines))
        self._has_price_from = cache(partial(has_price_from, node.desk))

    def of(
        self,
        visit: ChargedVisit,
        reported: VisitClaim,
        secrets: Sequence[bytes],
        currency: str,
        *,
        is_fee_fixed: bool = False,
    ) -> tuple[str, list[PricedCharge]]:
        """The bill's currency and priced charges. ``secrets`` name it for receipts.

        With ``is_fee_fixed`` a receipt has paid or waived the fee, so no sales are read for it.
        """
        parts, charges = dict(visit.parts), []
        members = [parts.get(each.charge.record, {}) for each in reported.charges]
        listed = [
            self._listing(*e, visit, reported) for e in zip(reported.charges, members, strict=True)
        ]
        known = (currency, *(n for e in listed for n in e.prices), country_of(self._desk).currency)
        currency = next(filter(None, known), "") or self._sales.currency()
        currency = currency or list_currency(self._desk.state(), own_place(self._desk))
        for found, record, listing in zip(reported.charges, members, listed, strict=True):
            is_fixed = is_fee_fixed and found.charge.kind is ChargeKind.FEE
            priced = self._priced(found, listing, secrets, currency, is_fixed=is_fixed)
            priced = _less_donated(priced, donated_in(record))
            day = clinic_day_at(self._desk.days, listing.at_ms)
            if priced.listed is not None and self._has_price_from(day):
                last = self._listing_at(
                    found, record, reported, self._desk.days.begins_ms(day + 1) - 1
                )
                later = _less_donated(
                    self._priced(found, last, secrets, currency), donated_in(record)
                )
                priced = (
                    priced if later.proposed == priced.proposed else replace(priced, later=later)
                )
            charges.append(priced)
        return currency, charges

    def _listed(self, name: str, code: str, at_ms: int) -> tuple[int, UnitPrices]:
        return first_list_prices(self._desk, self._insurers, self._item(name, code=code), at_ms)

    def _listing(
        self, found: ListedCharge, members: Members, visit: ChargedVisit, reported: VisitClaim
    ) -> _Listing:
        charge, record, day = found.charge, visit.record, visit.first_day
        if charge.kind is not ChargeKind.TEST:  # a result may come long after it was ordered
            record, day = original_order_id(charge.record, members), day_of_care(members) or day
        return self._listing_at(found, members, reported, charged_ms(self._desk, record, day))

    def _listing_at(
        self, found: ListedCharge, members: Members, reported: VisitClaim, at_ms: int
    ) -> _Listing:
        charge = found.charge
        if charge.quantity is None:
            return _Listing(at_ms, at_ms, {})
        since, prices = (self._of_pack if charge.is_whole_pack else self._of_one)(
            charge, members, at_ms
        )
        requested = reported.prices.get(found.item)
        if (prices and since == at_ms) or requested is None or not found.units:
            return _Listing(at_ms, since, prices)
        bought = max(1, charge.quantity - donated_in(members))
        return _Listing(
            at_ms, at_ms, {reported.currency: Fraction(requested * found.units, bought)}
        )

    def _of_pack(self, charge: Charge, members: Members, at_ms: int) -> tuple[int, UnitPrices]:
        """A pack without a price costs what its contents do; a visit asks for a published one's."""
        since, prices = self._listed(charge.gtins[0], "", at_ms)
        if prices or (product_of(self._desk.state(), charge.gtins[0]) and not bill_name(members)):
            return since, prices
        medicine, units = contents_of(self._desk, charge.gtins[0], self._medicines)
        since, prices = self._listed(medicine, "", at_ms) if units else (at_ms, {})
        return since, {name: each * units for name, each in prices.items()}

    def _of_one(self, charge: Charge, members: Members, at_ms: int) -> tuple[int, UnitPrices]:
        code, is_new = (
            next(iter(codes_of_system(charge.concept, MEDICINE_LIST_SYSTEM)), ""),
            bool(bill_name(members)),
        )
        since, prices = self._by_name(charge, code, at_ms)
        if is_new and not code and self._is_in_other_unit(charge, members):
            prices = {}
        pack = product_of(self._desk.state(), charge.gtins[0]) if is_new and charge.gtins else None
        if prices or not (pack and pack.units):
            return since, prices
        since, prices = self._listed(charge.gtins[0], "", at_ms)
        return since, {name: Fraction(each, pack.units) for name, each in prices.items()}

    def _by_name(self, charge: Charge, code: str, at_ms: int) -> tuple[int, UnitPrices]:
        since, prices = self._listed(charge.name, code, at_ms)
        row = self._catalogue.rows.get(charge.row)
        if row is None and charge.kind is ChargeKind.PROCEDURE:
            row = self._catalogue.row_in(charge.concept, ("service",))
        if row and not prices:
            translated = (self._listed(row.name(each), "", at_ms) for each in TEST_LANGUAGES)
            since, prices = next((each for each in translated if each[1]), (since, prices))
        return since, prices

    def _is_in_other_unit(self, charge: Charge, members: Members) -> bool:
        """Whether a prescription counts millilitres, say, of what the list prices by the piece."""
        word = "".join(
            text_or_empty(each.get("unit")) for each in json_objects([members.get("quantity")])
        )
        rows = meant(self._medicines, charge.name)
        return bool(word and rows) and not any(is_word_of(word, each.unit) for each in rows)

    def _priced(
        self,
        found: ListedCharge,
        listing: _Listing,
        secrets: Sequence[bytes],
        currency: str,
        *,
        is_fixed: bool = False,
    ) -> PricedCharge:
        charge, listed, sold = found.charge, listing.prices.get(currency), None
        items = receipt_items(charge, secrets[0])
        if charge.kind is not ChargeKind.FEE and (listed is None or listing.since > listing.at_ms):
            sold = self._sales.line(items[0], currency, listing.at_ms)
        if listed is None and is_fixed:
            proposed: int | None = 0
        elif listed is None or (sold and sold[0] < listing.since):
            listed = None
            proposed = self._sales.amount(items[0], charge.quantity or 1, currency, listing.at_ms)
        else:
            proposed = line_price(listed, charge.exact)
        if proposed is None:
            self._receipts.looked_for(price_name(items[0]))
        is_named = self._is_named(found, is_priced=proposed is not None)
        return PricedCharge(
            found=found,
            name=items[-2] if is_named else "",
            items=(*(items if is_named else items[::-1]), *_other_items(charge, secrets[1:])),
            listed=listed,
            proposed=proposed,
        )

    def _is_named(self, found: ListedCharge, *, is_priced: bool) -> bool:
        """Staff who read no records see names on a list or a receipt, and goods they handle."""
        is_public = found.charge.kind in _OWN or bool(found.item) or is_priced
        is_seen = self._desk.reads_records() or (
            found.charge.kind in _GOODS and self._desk.handles_medicines()
        )
        return not found.charge.is_restricted and (is_public or is_seen)


def _less_donated(priced: PricedCharge, free: int) -> PricedCharge:
    """Nobody pays for the units that came from donated lots."""
    whole = priced.found.charge.exact
    if free >= whole:
        return replace(priced, proposed=0)
    if not (free and priced.proposed):
        return priced
    of_one = priced.listed or Fraction(priced.proposed, whole)
    return replace(priced, proposed=line_price(of_one, whole - free))


def _other_items(charge: Charge, secrets: Sequence[bytes]) -> list[str]:
    """What receipts call a charge under its visit's other secrets."""
    return [receipt_items(charge, each)[-1] for each in secrets]
