"""What people type about stock: an item, a lot, an end of a movement.

Rule: one thing or a question. A scan says the item, the lot and the expiry date together.
"""

from __future__ import annotations

import re
from typing import Final

from p2pmed.errors import Conflict, Invalid, NotFound
from p2pmed.functions.desk import Desk
from p2pmed.functions.typed_lookups import own_place
from p2pmed.medical.countries import national_pack
from p2pmed.medical.supply.drugs import is_hibcc, pack_readings, typed_expiry
from p2pmed.medical.supply.medicines import code_for
from p2pmed.medical.supply.medicines.formulary import medicines_at
from p2pmed.medical.supply.shops import facility_of, shop_of, shops_at
from p2pmed.medical.supply.stockbook.answers import ON_ITS_WAY
from p2pmed.medical.supply.stockbook.book_spelling import BookLots, shelf_as_booked
from p2pmed.medical.supply.stockbook.own_packs import items_used_here, stock_item_at
from p2pmed.medical.supply.stockbook.queries import stock_item_of, stock_items
from p2pmed.medical.supply.stockbook.reasons import MovementReason
from p2pmed.medical.supply.stockbook.rules import MovementEnd, MovementEndKind, StockItem
from p2pmed.medical.supply.stockbook.short_names import NAME_CHARS_MAX
from p2pmed.sentences import say
from p2pmed.values import Value, replace

GTIN_DIGITS: Final = 14
REPORTED_MAX: Final = 5
_SCAN: Final = re.compile(r"\A(\(|\]|https?:|urn:|\d[\d -]{7,})", re.IGNORECASE)
_END: Final = re.compile(
    r"\A(ward(?=[ :])|team(?=[ :])|病区|小组)[ :：]*(.+)\Z", re.IGNORECASE | re.DOTALL
)
_OUTSIDE: Final = re.compile(r"\A(?:outside[ :]|外部)[ :：]*(\S.*)\Z", re.IGNORECASE | re.DOTALL)
_SUPPLIER: Final = ("supplier", "供应商")
_END_NAMES: Final = {
    "store": MovementEndKind.STORE,
    "waste": MovementEndKind.WASTE,
    "lost": MovementEndKind.LOSS,
    "outside": MovementEndKind.OUTSIDE,
    ON_ITS_WAY: MovementEndKind.WAY,
    **dict.fromkeys(_SUPPLIER, MovementEndKind.OUTSIDE),
    "仓库": MovementEndKind.STORE,
    "废物": MovementEndKind.WASTE,
    "丢失": MovementEndKind.LOSS,
    "外部": MovementEndKind.OUTSIDE,
}


class ItemWithLot(Value, kw_only=True):
    """An item, and what a scan or somebody said of its lot."""

    code: str
    item: StockItem | None
    """``None`` for what has no name yet."""
    lot: str = ""
    serial: str = ""
    expiry: int = 0

    @property
    def name(self) -> str:
        """For people."""
        return self.item.name if self.item else self.code


def find_goods(desk: Desk, text: str, lot: str = "", expiry: str = "") -> ItemWithLot:
    """The item that somebody names or scans.

    Raises ``Invalid`` or ``NotFound`` unless it is one.
    """
    refuse_hibcc(text)
    found = _scanned(desk, text) if _SCAN.match(text.strip()) else _named(desk, text)
    last = typed_expiry(expiry, desk.days) if expiry else found.expiry
    item = stock_item_at(desk, found.code)
    lot = BookLots(desk).spelt(found.code, lot, last) or found.lot  # a scanned one stays exact
    return replace(found, item=item, lot=lot, expiry=last)


def refuse_hibcc(text: str) -> None:
    """Raise ``Invalid`` that names the cause if ``text`` is a HIBCC label."""
    if is_hibcc(text):
        raise Invalid.of(
            "scan",
            "this kind of label (HIBCC) cannot be read here",
            hint="type the item and the lot as the pack shows them",
        )


def _scanned(desk: Desk, text: str) -> ItemWithLot:
    readings = pack_readings(text) if national_pack(text) or not text.strip().isdecimal() else ()
    if len(readings) > 1:
        raise Invalid.of(
            "scan",
            "the code can be read in more than one way",
            hint="type the item and the lot as the pack shows them",
        )
    typed = text.strip()
    gtin = readings[0].gtin if readings else typed.rjust(GTIN_DIGITS, "0")
    codes = [(each, (each.item, *each.gtins)) for each in stock_items(desk.state())]
    known = [each for each, names in codes if gtin in names or typed in names]
    if len(known) > 1:
        names = ", ".join(each.name for each in known[:REPORTED_MAX])
        raise Conflict.of("item", "this code belongs to {0}", names, hint="type which one it is")
    if not known:
        raise NotFound.of(
            "item",
            "{0} has not been given a name here yet",
            gtin,
            hint="name it first: `p2pmed stock item`",
        )
    code = readings[0] if readings else None
    return ItemWithLot(
        code=known[0].item,
        item=known[0],
        lot=code.lot if code else "",
        serial=code.serial if code else "",
        expiry=(code.expiry or 0) if code else 0,
    )


def _named(desk: Desk, text: str) -> ItemWithLot:
    wanted = text.strip().casefold()
    known = stock_item_of(desk.state(), text.strip())
    if known is None and len(wanted) > NAME_CHARS_MAX:  # its name in the book is shortened
        known = stock_item_of(desk.state(), code_for(" ".join(wanted.split())))
    if known is None and wanted:
        every = list(stock_items(desk.state()))
        same = [each for each in every if wanted in (each.item.casefold(), each.name.casefold())]
        same = _own_of(desk, same)
        like = same or [each for each in every if wanted in each.name.casefold()]
        if len(like) > 1:
            names = ", ".join(f"{each.name} ({each.item})" for each in like[:REPORTED_MAX])
            raise Invalid.of(
                "item", "{0} could be {1}", repr(text.strip()[:40]), names, code="ambiguous"
            )
        known = like[0] if like else _translated(desk, wanted)
    if known is None:
        raise NotFound.of(
            "item",
            "no item here is called {0}",
            repr(text.strip()[:40]),
            hint="name it first: `p2pmed stock item`",
        )
    return ItemWithLot(code=known.item, item=known)


def _own_of(desk: Desk, namesakes: list[StockItem]) -> list[StockItem]:
    """Places that worked apart may have given two items one name."""
    used = items_used_here(desk) if len(namesakes) > 1 else ()
    return [each for each in namesakes if each.item in used] or namesakes


def _translated(desk: Desk, wanted: str) -> StockItem | None:
    """The one medicine in the book that the list calls so in some language."""
    rows = medicines_at(desk.state(), own_place(desk)).values()
    codes = [e.code for e in rows if wanted in (each.name.casefold() for each in e.names)]
    booked = [item for code in codes if (item := stock_item_of(desk.state(), code))]
    return booked[0] if len(booked) == 1 else None


def find_end(desk: Desk, text: str, place: str) -> MovementEnd:
    """``store``, ``ward 2``, ``team A``, ``waste``, ``lost``, or another place, by its name.

    ``outside NAME`` is a place without p2pmed. Raises ``NotFound``.
    """
    typed = text.strip()
    kind = _END_NAMES.get(typed.casefold() or "store")
    if kind is not None:
        return MovementEnd(place=place, kind=kind)
    if named := _named_end(typed, place):
        return named if named.kind is MovementEndKind.OUTSIDE else shelf_as_booked(desk, named)
    shop = shop_of(place) if typed.casefold() in ("shop", "药店") else typed
    if shop not in (place, facility_of(shop)) and shops_at(desk.state(), facility_of(shop)):
        return MovementEnd(place=shop, kind=MovementEndKind.WAY)
    to = desk.facility(typed)
    if to in desk.adopted():
        return MovementEnd(place=place, kind=MovementEndKind.OUTSIDE, name=to[-60:])
    if to not in desk.places():
        hint = (
            "enter store, ward 2, team A, waste, lost, or another facility's name; if "
            "that facility does not use p2pmed, write outside before its name"
        )
        raise NotFound(say("no such place: {0}", repr(typed[:40])), hint=hint)
    return (
        MovementEnd(place=place, kind=MovementEndKind.STORE)
        if to == place
        else MovementEnd(place=to, kind=MovementEndKind.WAY)
    )


def _named_end(typed: str, place: str) -> MovementEnd | None:
    """A ward, a team, or a place without p2pmed."""
    if within := _END.match(typed):
        kind = (
            MovementEndKind.WARD
            if within[1].casefold() in ("ward", "病区")
            else MovementEndKind.TEAM
        )
        return MovementEnd(place=place, kind=kind, name=" ".join(within[2].split())[:60])
    if not (outside := _OUTSIDE.match(typed)):
        return None
    name = " ".join(outside[1].split())[:60]
    if name.casefold() in _END_NAMES or _END.match(name):  # the card would show it as a shelf
        raise NotFound(say("no such place: {0}", repr(typed[:40])))
    return MovementEnd(place=place, kind=MovementEndKind.OUTSIDE, name=name)


def reason_for(to: str, said: MovementReason | None) -> MovementReason | None:
    """The reason that was ``said``; else, what goes to the supplier is returned."""
    return said or (MovementReason.RETURNED if to.strip().casefold() in _SUPPLIER else None)


def end_text(end: MovementEnd, here: str = "") -> str:
    """An end in words; with its place, unless that is ``here``."""
    match end.kind:
        case MovementEndKind.WAY:
            return ON_ITS_WAY if end.place == here else f"on its way to {end.place}"
        case MovementEndKind.WARD | MovementEndKind.TEAM:
            word = f"{end.kind.name.lower()} {end.name}"
        case MovementEndKind.OUTSIDE if end.name:
            return end.name
        case MovementEndKind.LOSS:
            word = "lost"
        case MovementEndKind.PATIENT:
            word = "patients"
        case _:
            word = end.kind.name.lower()
    return word if end.place == here else f"{word} at {end.place}"
