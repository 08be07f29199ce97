"""A product as one spreadsheet: the column ``what`` says what each line is.

Rule: pure. Amounts are written in whole currency. A cell that means nothing on its line is refused
with the line's number, and nothing of the table is taken then.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable
from datetime import date
from fractions import Fraction
from functools import partial
from math import gcd
from typing import Any, Final

from p2pmed.errors import Invalid
from p2pmed.functions.columns import DECIMALS
from p2pmed.functions.desk import Desk
from p2pmed.functions.importing.cells import RowCells, one_of
from p2pmed.functions.importing.column_mapping import MappedSheet
from p2pmed.functions.sheet_tables import Sheet
from p2pmed.functions.table_files import IgnoredContent
from p2pmed.functions.typed_lookups import parse_clinic_date, validated_body
from p2pmed.functions.typed_numbers import decimal_mark, decimal_meanings
from p2pmed.kinds.roles import CARE_ROLES
from p2pmed.medical.insurance.scheme.claim_prices import CAPS, PRICE_MAX
from p2pmed.medical.insurance.scheme.item_products import name_products
from p2pmed.medical.insurance.scheme.terms import (
    CLASSES,
    KINDS,
    PER_MAX,
    Dues,
    Item,
    Limit,
    Place,
    Price,
    Rate,
    Terms,
    TermsByUnits,
    Who,
    packed,
)
from p2pmed.medical.supply.medicines.table_import.known_products import KnownProducts
from p2pmed.medical.supply.medicines.table_import.table_products import PACK_MAX
from p2pmed.mesh.membership import MEMBER_TABLE
from p2pmed.sentences import say
from p2pmed.values import replace
from p2pmed.wire.codec import Wire

LINES_MAX: Final = 20_000
RATES_MAX: Final = 24
_AMOUNTS: Final = ("lump_sum", "per_adult", "per_child", "registration", "yearly_fee")
_OF_DUES: Final = Dues.__struct_fields__
_OF_TERMS: Final = (
    *("name", "currency", "version", "valid_from", "valid_to", "successor", "home_part"),
    *("adult_age", "inpatient_levels", "claim_days", "object_days"),
)
_LIMITS: Final = ("copayment", "deductible", "ceiling", "cap")
_WHO: Final = {
    "men": Who.MAN,
    "women": Who.WOMAN,
    "adults": Who.ADULT,
    "children": Who.CHILD,
}
_CARE: Final = ("inpatient", "outpatient")
_VISITS: Final = ("ordinary", "referral", "emergency")


def _price(line: RowCells) -> int:
    found = line.amount("value", needed=True) or 0
    if found > PRICE_MAX:
        raise Invalid(say("this price is too high"))
    return found


def _below_one(line: RowCells) -> Fraction | None:
    """A medicine's price such as 0.035, in minor units. A larger one may mark its thousands so."""
    meant = decimal_meanings(line.text("value", needed=True), line.mark)
    if line["kind"].lower() != "medicine" or len(meant) != 1 or not 0 < meant[0] < 1:
        return None
    price = Fraction(meant[0].scaleb(DECIMALS.get(line.currency, 2)))
    return price.limit_denominator(PER_MAX // PACK_MAX)


def _made[WireT: Wire](of: Callable[..., WireT], **fields: Any) -> WireT:
    return validated_body(
        lambda: of(**{name: each for name, each in fields.items() if each is not None})
    )


class _Reading:
    """A product, as far as its lines are read."""

    def __init__(self, place: Callable[[str], str], day: Callable[[str, str], int]) -> None:
        self._place, self._day = place, day
        self.settings: dict[str, Any] = {}
        self.places: dict[str, Place] = {}
        self.items: dict[str, Item] = {}
        self.prices: dict[tuple[str, str, int], Price] = {}
        self._own_prices = defaultdict[str, list[tuple[str, str, int]]](list)
        self.limits: list[Limit] = []
        self.excluded: list[str] = []
        self.has_parts = False
        self.per: dict[str, int] = {}
        """By item, for how many units its amounts are."""
        self._scale: dict[str, int] = {}
        """By item, what makes its price whole: 2 for 0.035. Its other amounts grow alike."""

    def setting(self, what: str, line: RowCells) -> None:
        value: Any
        if what in _AMOUNTS:
            value = line.amount("value", needed=True)
        elif what in ("valid_from", "valid_to"):
            value = self._day(line.text("value", needed=True), what)
        elif what in ("start_days", "inpatient_levels"):
            value = line.words("value")
        elif what in ("product", "name", "currency", "successor"):
            value = line.text("value", needed=True)
        else:
            value = line.count("value", needed=True, sign="%")
        if what == "start_days" and not all(map(_is_start_day, value)):
            raise Invalid(say("a start day is written as month and day, such as 06-01"))
        name = {"product": "code"}.get(what, what)
        value = value.upper() if what == "currency" else value
        if what in _OF_DUES:
            _made(Dues, **{name: value})
        else:
            _made(Terms, **{"code": "a", "currency": "AAA", "items": (), "places": (), name: value})
        _once(self.settings, name, value)
        self.has_parts |= what == "home_part"

    def place(self, line: RowCells) -> None:
        path, part = self._place(line.text("code", needed=True)), line.percent()
        line.text("name")
        level, care, prices = line.text("level"), line.choice("care", _CARE), line.text("list")
        place = _made(Place, path=path, level=level, care=care, list=prices, part=part)
        _once(self.places, path, place)
        self.has_parts |= part is not None
        if (
            sum(each.part for each in self.places.values()) + self.settings.get("home_part", 0)
            > 100
        ):
            raise Invalid(say("the shares of a maximum payment add up to more than 100%"))

    def item(self, line: RowCells) -> None:
        who = Who(sum({_WHO[one_of("who", e.lower(), (*_WHO,))] for e in line.words("who")}))
        both = Who.MAN | Who.WOMAN, Who.ADULT | Who.CHILD
        rate = _rate(line) if line["percent"] else None
        if rate is None and any(line[each] for each in _OF_RATE):
            raise Invalid(say("{0} is needed", "percent"), code="required")
        item = _made(
            Item,
            code=(code := line.text("code", needed=True)),
            name=line.text("name") or code,
            price=self._item_price(code, line),
            rates=(_made(Rate, **rate),) if rate else (),
            kind=line.choice("kind", KINDS),
            care=line.choice("care", _CARE),
            who=sum((who & each or each).value for each in both),
            gap_days=line.count("gap_days"),
            also=line.words("also"),
        )
        _once(self.items, code, item)

    def _item_price(self, code: str, line: RowCells) -> int:
        if (per := line.count("per_units")) is not None and not 0 < per <= PACK_MAX:
            raise Invalid(say("{0}: not a whole number", "per_units"), field="per_units")
        price = _below_one(line) or Fraction(_price(line))
        self._scale[code], self.per[code] = price.denominator, price.denominator * (per or 1)
        return price.numerator

    def _reduce(self, item: Item) -> None:
        """Give an item's amounts for one unit if they stay whole: earlier releases read that."""
        scale, own = self._scale[item.code], self._own_prices[item.code]
        others = (*(each.fixed for each in item.rates), *(self.prices[e].amount for e in own))
        common = gcd(self.per[item.code], item.price, *(each * scale for each in others if each))
        common = common if common == self.per[item.code] else 1  # people know the pack's price

        def reduced(amount: int | None) -> int | None:
            return amount and amount * scale // common

        rates = tuple(replace(each, fixed=reduced(each.fixed)) for each in item.rates)
        self.items[item.code] = replace(item, price=item.price // common, rates=rates)
        self.per[item.code] //= common
        for key in own:
            self.prices[key] = replace(self.prices[key], amount=reduced(self.prices[key].amount))

    def rate(self, line: RowCells) -> None:
        code, who = self._known(line), line.choice("who", ("adults", "children"))
        when = {"visit": line.choice("visit", _VISITS), "level": self._level(line)}
        cells = {**_rate(line), **when, "child": who == "children" if who else None}
        given = {name: each for name, each in cells.items() if each is not None}
        covered = [each for each in self.items.values() if each.rates]
        for item in covered if code == "*" else [self.items[code]]:
            if not item.rates and "percent" not in given:
                raise Invalid(say("{0} is needed", "percent"), code="required")
            if len(item.rates) >= RATES_MAX:
                raise Invalid(say("an item has at most {0} rates", RATES_MAX))
            rate = replace(item.rates[0] if item.rates else Rate(), **given)
            self.items[item.code] = replace(item, rates=(*item.rates, rate))
        _made(Rate, **given)

    def price(self, line: RowCells) -> None:
        code, name, since = self._known(line), line.text("list"), line.text("from")
        if all(each.list != name for each in self.places.values()):
            raise Invalid(say("no place has the list {0}", repr(name)))
        is_none = line["value"].lower() == "none" and line.text("value")
        if code == "*" and not is_none:
            raise Invalid(say("the price of * can only be none"))
        day = self._day(since, "from") if since else 0
        price = Price(list=name, item=code, amount=None if is_none else _price(line), since=day)
        _once(self.prices, (name, code, day), price)
        self._own_prices[code].append((name, code, day))

    def limit(self, what: str, line: RowCells) -> None:
        is_cap, is_ceiling = what == "cap", what == "ceiling"
        pers = ("treatment",) * (not is_cap) + ("person", "family") * (what != "copayment")
        per = line.choice("per", pers, "treatment" if what == "copayment" else "")
        kind = line.choice("kind", (*CAPS,) if is_cap else CLASSES)
        if not per or (is_cap and not kind):
            raise Invalid(say("{0} is needed", "kind" if per else "per"), code="required")
        grows = is_ceiling and per == "family"
        limit = _made(
            Limit,
            what=what,
            amount=(line.count if is_cap else line.amount)("value", needed=True),
            per=per,
            care=line.choice("care", _CARE),
            kind=kind,
            level=self._level(line),
            members=line.count("members") if grows else None,
            extra=line.amount("per_further") if grows else None,
            most=line.amount("at_most") if grows else None,
        )
        self.limits.append(limit)

    def exclude(self, line: RowCells) -> None:
        line.text("name")
        self.excluded.append(line.text("code", needed=True).upper().replace(".", "")[:32])

    def _known(self, line: RowCells) -> str:
        code = line.text("code", needed=True)
        line.text("name")
        if code != "*" and code not in self.items:
            raise Invalid(say("no item has the code {0}", repr(code)))
        return code

    def _level(self, line: RowCells) -> str:
        level = line.text("level")
        if level and all(each.level != level for each in self.places.values()):
            raise Invalid(say("no place has the level {0}", repr(level)))
        return level

    def _kind_of_terms(self) -> Callable[..., Terms]:
        for item in [each for each in self.items.values() if self.per[each.code] > 1]:
            self._reduce(item)
        several = tuple((code, per) for code, per in self.per.items() if per > 1)
        return partial(TermsByUnits, per_units=several) if several else Terms

    def terms(self) -> Terms:
        found = {**self.settings, "product": self.settings.get("code")}
        for name in ("product", "currency", "place", "item"):
            if not {"place": self.places, "item": self.items}.get(name, found.get(name)):
                raise Invalid.of("table", "a line {0} is needed", repr(name))
        dues = {name: self.settings.pop(name) for name in _OF_DUES if name in self.settings}
        terms = self._kind_of_terms()(
            **self.settings,
            dues=Dues(**dues),
            items=tuple(self.items.values()),
            places=tuple(self.places.values()),
            prices=tuple(self.prices.values()),
            limits=tuple(self.limits),
            excluded=tuple(self.excluded),
        )
        return terms if self.has_parts else with_usual_parts(terms)


_OF_RATE: Final = ("most_per_unit", "waiting_months", "units", "outside_ceiling")


def _rate(line: RowCells) -> dict[str, Any]:
    outside = line.choice("outside_ceiling", ("yes", "no"))
    return {
        "percent": line.percent(),
        "fixed": line.amount("most_per_unit"),
        "waiting_months": line.count("waiting_months"),
        "units": line.count("units"),
        "outside_ceiling": outside == "yes" if outside else None,
    }


def _once(found: dict[Any, Any], key: Any, value: Any) -> None:
    if key in found:
        raise Invalid(say("an earlier line already has this"))
    found[key] = value


def _is_start_day(text: str) -> bool:
    try:
        return bool(date.fromisoformat(f"2001-{text}"))
    except ValueError:
        return False


def with_usual_parts(terms: Terms) -> Terms:
    """Half of each ceiling for the family's home place, and the rest in equal parts for all."""
    places = tuple(replace(each, part=50 // len(terms.places)) for each in terms.places)
    return replace(terms, places=places, home_part=100 - sum(each.part for each in places))


def read_terms(
    text: str, place: Callable[[str], str], day: Callable[[str, str], int]
) -> tuple[Terms, IgnoredContent]:
    """A product from its table; ``place`` and ``day`` read those cells. Raises ``Invalid``."""
    table, reading = SHEET.find(text), _Reading(place, day)
    for name in table.left_out.columns:
        if name.lower() not in ("note", "notes", "comment", "comments"):  # it may hold a limit
            hint = say("it may have {0}", ", ".join(SHEET.columns))
            raise Invalid.of("table", "nothing is called {0}", repr(name), hint=hint)
    rows = [(row.text("what").lower().replace(" ", "_"), row) for row in table.rows]
    currency = next((row["value"].upper() for what, row in rows if what == "currency"), "")
    if not currency:
        raise Invalid.of("table", "a line {0} is needed", repr("currency"))
    mark = decimal_mark(row["value"] for what, row in rows if what in ("item", "price"))
    others = ("place", "item", "rate", "price", "exclude")
    settings = ("product", *_OF_TERMS, *_OF_DUES)
    ranks = {what: at for at, what in enumerate((*others, *_LIMITS))}  # each may name those before
    for what, line in sorted(rows, key=lambda each: ranks.get(each[0], -1)):
        line.currency, line.mark = currency, mark
        with line:
            if what in others:
                getattr(reading, what)(line)
            elif what in _LIMITS or what in settings:
                (reading.limit if what in _LIMITS else reading.setting)(what, line)
            else:
                hint = say("it may have {0}", ", ".join((*others, *_LIMITS, *settings)))
                raise Invalid(say("nothing is called {0}", repr(what[:40])), hint=hint)
            for name in (name for name, cell in line.items() if cell and name not in line.taken):
                raise Invalid(say("{0} cannot be used on a line of the kind {1}", name, repr(what)))
    terms = reading.terms()
    packed(terms)
    return terms, table.left_out


def terms_at(desk: Desk, text: str) -> tuple[Terms, IgnoredContent]:
    """``read_terms`` with this node's places and calendar."""
    return read_terms(
        text, desk.facility, lambda cell, name: parse_clinic_date(desk.days, cell, name)
    )


def _preparing(desk: Desk) -> Callable[[MappedSheet], None]:
    known, members = KnownProducts(desk, with_shipped=True), MEMBER_TABLE.scan(desk.state())
    facilities = {row.place for _, row in members if not CARE_ROLES.isdisjoint(row.roles)}
    facilities |= {*desk.listed_places()}

    def prepare(table: MappedSheet) -> None:
        _ask_about_areas(table, facilities)
        name_products(table, known)

    return prepare


def _ask_about_areas(table: MappedSheet, facilities: set[str]) -> None:
    """An invited clinic stands below its invitation's place, for which nobody could sign."""
    for row in (each for each in table.rows if table.cell(each, "what").lower() == "place"):
        path = table.cell(row, "code")
        within = sorted(each for each in facilities if each.startswith(f"{path}/"))
        if within and path not in facilities:
            question = say("no facility has the place {0} itself: which one is meant?", path)
            only = "" if within[1:] else within[0]
            meant = table.choices.ask(
                f"place:{path}", question, (*within, path), only, holds_for="file"
            )
            row.cells[table.places["code"][0]] = meant or path


SHEET: Final = Sheet(
    vocabulary="scheme",
    columns=(
        *("what", "code", "name", "value", "percent", "kind", "per", "care", "who", "level"),
        *("visit", *_OF_RATE, "gap_days", "also", "list", "from"),
        *("members", "per_further", "at_most", "per_units"),
    ),
    needed=("what", "code", "value"),
    example="what,code,name,value,percent,kind,per,waiting_months\n"
    "product,,,basic\n"
    "currency,,,CNY\n"
    "lump_sum,,,100.00\n"
    "place,shan/mu\n"
    "ceiling,,,5000.00,,,family\n"
    "item,consult,Consultation,15.00,80,consultation\n"
    "item,xray,X-ray,60.00,50,test,,3\n",
    lines_max=LINES_MAX,
    check=terms_at,
    prepare_at=_preparing,
    loaded_by="scheme.publish",
    too_late=say("publish the corrected product with a higher version"),
)
