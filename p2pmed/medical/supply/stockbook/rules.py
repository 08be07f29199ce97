"""Stock as transactions: any order of them gives the same balances.

Rule: what has happened is never refused. A movement counts also if it makes a balance negative:
then something was not written down yet, and somebody has to count. It is refused only where its
author has nothing to do with the place: goods pass between places by ``MovementEndKind.WAY``, so
that each signs for its own shelves. Implements ``spec/stock.md``, clauses 1 to 7.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from enum import IntEnum
from typing import Annotated, Any, Final

import msgspec

from p2pmed.identity.credentials import place_covers
from p2pmed.kinds.concerns import CONCERNS_INVOLVED, Concerns, EntryReach
from p2pmed.kinds.declarations import Family
from p2pmed.kinds.entry_ids import OptionalNamedEntryId, UndoneEntryId
from p2pmed.kinds.fields import CodeText, Day
from p2pmed.kinds.published_tables import PublishedTable
from p2pmed.kinds.reasons import RefusalReason, Rejection
from p2pmed.kinds.registry import Act, Checked, Kind, Member, Refusal
from p2pmed.kinds.roles import STAFF, SUPERVISOR_ROLES, Role, role_texts
from p2pmed.kinds.tables import NewestWinsRow, Table, put_newest
from p2pmed.kinds.traits import EffectOnReads
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.record.named_things import PlaceKeys
from p2pmed.medical.record.traits import SealedFor
from p2pmed.medical.supply import shops
from p2pmed.medical.supply.shops import facility_of
from p2pmed.medical.supply.stockbook.norms import KINDS as NORM_KINDS
from p2pmed.values import Value
from p2pmed.wire.codec import Bytes32, NonNegativeInt, OptionalId, Wire
from p2pmed.wire.hashing import labelled_digest

# --- what is written of stock: movements, counts, and what an item is counted in --------------
# Everybody reads quantities and places. A patient is an end of a movement without a name: who it
# was is wrapped to the place that gave it (`StockMove.told`).

MOVES_MAX: Final = 200
QUANTITY_MAX: Final = 10**9
LOT_PACKS_MAX: Final = 16

Name = Annotated[str, msgspec.Meta(max_length=60, pattern=r"\A[^\x00-\x1f]*\Z")]
Line = Annotated[str, msgspec.Meta(max_length=160, pattern=r"\A[^\x00-\x1f]*\Z")]
PlaceName = Annotated[str, msgspec.Meta(max_length=256, pattern=r"\A[^\x00-\x1f]*\Z")]
Word = Annotated[str, msgspec.Meta(min_length=1, max_length=40, pattern=r"\A[^\x00-\x1f]*\Z")]
AnyLot = Annotated[str, msgspec.Meta(pattern=r"\A[!\"%&'()*+,\-./0-9:;<=>?A-Z_a-z]{0,20}\Z")]
"""A lot or serial as GS1 spells it; empty where the goods have none."""
Quantity = Annotated[int, msgspec.Meta(ge=1, le=QUANTITY_MAX)]
Hlc = Annotated[int, msgspec.Meta(ge=0, le=2**62)]
"""When an entry was written, by its envelope's hybrid clock."""


class MovementEndKind(IntEnum):
    """What an end of a movement is."""

    STORE = 0
    TEAM = 1
    WARD = 2
    PATIENT = 3
    """All patients of a place together."""
    WASTE = 4
    LOSS = 5
    """Lost, or found again; also what a count or a scale differs by."""
    OUTSIDE = 6
    """Whoever does not keep books here: suppliers and givers."""
    WAY = 7
    """On its way to a place, which has not received it yet."""


SHELF_END_KINDS: Final = (MovementEndKind.STORE, MovementEndKind.TEAM, MovementEndKind.WARD)
"""Where goods lie and can be counted."""


class MovementEnd(Wire):
    """Where goods come from or go to."""

    place: PlaceName
    """The facility that answers for it; of ``WAY``, the one that it goes to."""
    kind: MovementEndKind
    name: Name = ""
    """Which ward or team; of ``OUTSIDE``, an adopted village's facility, or one without p2pmed."""


class StockMovement(Wire):
    """So much of one thing went from one end to another."""

    item: CodeText
    lot: AnyLot
    quantity: Quantity
    """In the smallest unit: doses, tablets, gloves."""
    source: MovementEnd
    target: MovementEnd
    reason: CodeText
    gift: OptionalNamedEntryId
    """The pledge from which it comes; empty for what nobody gave."""
    expiry: Day
    """Of the lot, where the writer saw it; else 0."""
    evidence: Line
    """What shows it: the number of a delivery note, a test. It names no patient."""

    @property
    def fault(self) -> str:
        """Both ends are one, or nobody has it in hand."""
        if self.source == self.target:
            return "target: it comes from there"
        if self.source.kind is self.target.kind is MovementEndKind.WAY:
            return "target: what is on its way is received first"
        return "gift: neither empty nor 32 bytes" if len(self.gift) not in (0, 32) else ""


Moves = Annotated[tuple[StockMovement, ...], msgspec.Meta(max_length=MOVES_MAX)]


class StockMove(Wire):
    """``stock.move``: this went from one end to another."""

    day: Day
    """On which it happened."""
    moves: Annotated[tuple[StockMovement, ...], msgspec.Meta(min_length=1, max_length=MOVES_MAX)]
    told: PlaceKeys
    """The patient's pseudonym, for the place that gave it; empty if none got it."""
    first: bool
    """Whether that patient had nothing of this gift at this place before."""

    @property
    def fault(self) -> str:
        """Of any of them."""
        return _first_fault(self.moves)


class Counted(Wire):
    """So much lay there."""

    item: CodeText
    lot: AnyLot
    quantity: Annotated[int, msgspec.Meta(ge=0, le=QUANTITY_MAX)]


class StockCount(Wire):
    """``stock.count``: a shelf was counted; the differences are moves."""

    day: Day
    at: MovementEnd
    counted: Annotated[tuple[Counted, ...], msgspec.Meta(min_length=1, max_length=MOVES_MAX)]
    moves: Moves

    @property
    def fault(self) -> str:
        """Only shelves are counted."""
        if self.at.kind not in SHELF_END_KINDS:
            return "at: nothing can be counted there"
        return _first_fault(self.moves)


class TimedCount(StockCount):
    """``stock.count``, version 2: the shelf is these numbers, and what happened after them."""

    moment: Hlc
    """When it was counted, as a hybrid clock; 0 if that is when it was written."""


class StockUndo(Wire):
    """``stock.undo``: a movement or count was a mistake; all of it goes back."""

    moved: UndoneEntryId
    reason: CodeText


class StockLineUndo(Wire):
    """``stock.strike``: what an entry says of one lot was a mistake; its other lots stay."""

    moved: UndoneEntryId
    item: CodeText
    lot: AnyLot
    reason: CodeText


class Unit(Wire):
    """What an item is counted in: ``dose``, ``doses``, 1; or ``vial``, ``vials``, 10."""

    one: Word
    many: Word
    size: Quantity
    """Smallest units in it."""


class StockItem(Wire):
    """``stock.item``: what a code means, and what it is counted in."""

    item: CodeText
    name: Word
    units: Annotated[tuple[Unit, ...], msgspec.Meta(min_length=1, max_length=5)]
    """The smallest one first."""
    gtins: Annotated[tuple[CodeText, ...], msgspec.Meta(max_length=20)]
    """What scanners read on its packs."""

    @property
    def fault(self) -> str:
        """The first unit is the one that is counted."""
        return "units: the first one has the size 1" if self.units[0].size != 1 else ""


Packs = Annotated[tuple[Unit, ...], msgspec.Meta(min_length=1, max_length=LOT_PACKS_MAX)]


class PackedLot(Wire):
    """The packs of one lot. Two of one name mean that it has both sizes."""

    item: CodeText
    lot: AnyLot
    packs: Packs


class StockPacks(Wire):
    """``stock.packs``: the packs in which the author's place has these lots."""

    lots: Annotated[tuple[PackedLot, ...], msgspec.Meta(min_length=1, max_length=MOVES_MAX)]


class StockLevel(Wire):
    """``stock.level``: the author's place wants at least so much of an item in its store."""

    item: CodeText
    least: Annotated[int, msgspec.Meta(ge=0, le=QUANTITY_MAX)]


class StockRefusal(RefusalReason):
    """Why an entry about stock is refused. A movement that happened is not."""

    UNIT = (
        "stock_unit_differs",
        "This item is already counted in a different unit. To use the new unit, add an item with "
        "its own code.",
    )


def _first_fault(moves: tuple[StockMovement, ...]) -> str:
    return next((fault for move in moves if (fault := move.fault)), "")


# --- the rows that stock leaves in the state --------------------------------------------------
# Rule: balances are sums of what was moved, so they are alike in whatever order movements come.
# Over all ends, the balances of an item are zero.


class _Balance(Wire):
    quantity: Annotated[int, msgspec.Meta(ge=-(2**62), le=2**62)]


class BookRow(Wire):
    """One entry of the book: what moved, by whom, and whether it was taken back."""

    day: Day
    moves: Moves
    by: Bytes32
    """The device that wrote it."""
    hlc: Hlc
    patient: bool
    """Whether it names a patient to the place that wrote it."""
    first: bool
    """As ``StockMove.first``."""
    undone: OptionalId
    """What took it back."""


class _UndoneLine(Wire):
    moves: Moves


class _Mark(Wire):
    moves: NonNegativeInt


class CountRow(Wire):
    """When goods were last counted on a shelf."""

    day: Day
    hlc: Hlc
    id: Bytes32


class LotRow(NewestWinsRow):
    """What the newest writer who saw a lot said of its last day."""

    expiry: Day


class ItemRow(NewestWinsRow):
    """What a code means."""

    item: StockItem


class _PacksRow(NewestWinsRow):
    packs: Packs


class LevelRow(NewestWinsRow):
    """How much a place wants to have."""

    least: NonNegativeInt


def _is_own(author: Member, key: bytes) -> bool:
    return not STOCK_KEEPER_ROLES.isdisjoint(author.roles) and key.startswith(
        f"{author.place}\0".encode()
    )


_BALANCES: Final = Table("stock_balance", _Balance, b"kb")
"""Key: place 00 kind (1) name 00 item 00 lot 00 gift; no row is a balance of zero."""
STOCK_BOOK_TABLE: Final = Table("stock_book", BookRow, b"kn")
"""Key: id of the entry (32)."""
_LINES: Final = Table("stock_undone_line", _UndoneLine, b"kN")
"""Key: id of the entry (32) + ``line_id`` (32)."""
_DAYS: Final = Table("stock_day", _Mark, b"kd")
"""Key: place 00 day (4) + id of the entry (32)."""
STOCK_COUNT_TABLE: Final = Table("stock_count", CountRow, b"kc")
"""Key: as a balance, without the gift."""
LOTS: Final = Table("stock_lot", LotRow, b"kt")
"""Key: item 00 lot."""
ITEMS: Final = Table("stock_item", ItemRow, b"ki")
"""Key: the item's code."""
LOT_PACKS: Final = PublishedTable("stock_lot_packs", _PacksRow, b"kP", _is_own, since=11)
"""Key: place 00 item 00 lot."""
LEVELS: Final = Table("stock_level", LevelRow, b"kv")
"""Key: place 00 item."""


class Held(Value):
    """So much of one lot and gift at one end."""

    end: MovementEnd
    item: str
    lot: str
    gift: bytes
    quantity: int


def stock_balance_key(end: MovementEnd, item: str, lot: str, gift: bytes | None = None) -> bytes:
    """Of a balance; without the gift, what all of them begin with."""
    text = f"{end.place}\0{chr(end.kind)}{end.name}\0{item}\0{lot}\0"
    return text.encode() + (gift or b"")


def read_goods(key: bytes) -> tuple[MovementEnd, str, str, bytes]:
    """Inverse of ``stock_balance_key``."""
    place, rest = key.split(b"\0", 1)
    name, item, lot, gift = rest[1:].split(b"\0", 3)
    end = MovementEnd(place=place.decode(), kind=MovementEndKind(rest[0]), name=name.decode())
    return end, item.decode(), lot.decode(), gift


def stock_balances_at(
    state: Readable, place: str = "", *, below: bool = False, item: str = ""
) -> Iterator[Held]:
    """All balances of a place; also of those below it, as a county's. ``""`` with ``below``: all.

    Also those of its waste, losses and patients, and what is on its way there. ``item`` names one.
    """
    named = item.encode()
    under = ([f"{place}/"] if place else [""]) if below else []
    own = [] if below and not place else [f"{place}\0"]
    for first in (start.encode() for start in own + under):
        for key, row in (each for each in _BALANCES.scan(state, first) if named in each[0]):
            held = Held(*read_goods(first + key), row.quantity)
            if item in ("", held.item):
                yield held


def is_donated(state: Readable, end: MovementEnd, item: str, lot: str) -> bool:
    """Whether all that the book has of a lot at one end came as gifts."""
    rows = _BALANCES.scan(state, stock_balance_key(end, item, lot))
    gifts = [gift for gift, row in rows if row.quantity > 0]
    return bool(gifts) and all(gifts)


def lot_balance(state: Readable, end: MovementEnd, item: str, lot: str) -> int:
    """What the book has of one lot at one end, of all gifts together."""
    return sum(row.quantity for _, row in _BALANCES.scan(state, stock_balance_key(end, item, lot)))


def add(view: View, entry_id: bytes, row: BookRow) -> None:
    """Enter it into the book, once."""
    if STOCK_BOOK_TABLE.get(view, entry_id) is not None:
        return
    STOCK_BOOK_TABLE.put(view, row, entry_id)
    for place in dict.fromkeys(end.place for move in row.moves for end in _ends(move)):
        day = row.day.to_bytes(4, "big")
        _DAYS.put(view, _Mark(moves=len(row.moves)), f"{place}\0".encode(), day, entry_id)
    _sum(view, row.moves, 1)


def take_back(view: View, entry_id: bytes, by: bytes) -> None:
    """All of an entry goes back; a second time changes no sum."""
    row = STOCK_BOOK_TABLE.get(view, entry_id)
    if row is None:
        return
    if not row.undone:
        _sum(view, row.moves, -1)
    undone = min(row.undone or by, by)  # alike in any order
    STOCK_BOOK_TABLE.put(view, msgspec.structs.replace(row, undone=undone), entry_id)


def line_id(entry_id: bytes, item: str, lot: str) -> bytes:
    """The key in the book of a lot that was taken back out of an entry."""
    return labelled_digest("stock", entry_id + f"{item}\0{lot}".encode())


def _split_off(view: View, body: StockLineUndo) -> bytes:
    """Give one lot of an entry a row of its own, so that readers need not know of half entries."""
    key, row = line_id(body.moved, body.item, body.lot), STOCK_BOOK_TABLE.get(view, body.moved)
    assert row is not None
    own = tuple(each for each in row.moves if (each.item, each.lot) == (body.item, body.lot))
    if not own:  # it was split off before
        return key
    _LINES.put(view, _UndoneLine(moves=own), body.moved, key)
    rest = tuple(each for each in row.moves if each not in own)
    STOCK_BOOK_TABLE.put(view, msgspec.structs.replace(row, moves=rest), body.moved)
    if not row.undone:
        _sum(view, own, -1)
    add(view, key, msgspec.structs.replace(row, moves=own, undone=b""))
    return key


def days_of(state: Readable, place: str, since: int = 0) -> Iterator[tuple[int, bytes]]:
    """Day and id of each entry of the book that a place is part of, from a day on, by day."""
    for start in _starts(since):
        for rest, _ in _DAYS.scan(state, f"{place}\0".encode(), start):
            if (day := int.from_bytes((key := start + rest)[:4], "big")) >= since:
                yield day, key[4:]


def _starts(since: int) -> list[bytes]:
    """Prefixes of all days from ``since`` on, and of at most 255 before it."""
    if not 0 < since < 2**16:
        return [b""]
    near = [bytes([0, 0, each]) for each in range(since >> 8, 256)]
    return near + [bytes([0, each]) for each in range(1, 16)]  # a ``Day`` is below 2**20


def _sum(view: View, moves: tuple[StockMovement, ...], sign: int) -> None:
    for move in moves:
        for end, quantity in ((move.source, -move.quantity), (move.target, move.quantity)):
            key = stock_balance_key(end, move.item, move.lot, move.gift)
            row = _BALANCES.get(view, key)
            total = (row.quantity if row else 0) + sign * quantity
            if total:
                _BALANCES.put(view, _Balance(quantity=total), key)
            else:
                _BALANCES.delete(view, key)


def _ends(move: StockMovement) -> tuple[MovementEnd, MovementEnd]:
    return move.source, move.target


# --- the rules --------------------------------------------------------------------------------

STOCK_KEEPER_ROLES: Final[frozenset[str]] = STAFF | SUPERVISOR_ROLES | role_texts(Role.MANUFACTURER)
"""Who keeps stock."""
_transaction: Final = Family(roles=STOCK_KEEPER_ROLES, since=5, traits=(EffectOnReads.ADDS,))


def answers_for(author: Member, place: str) -> bool:
    """Whether a device writes for a place: its own, or one that it supervises."""
    supervises = not SUPERVISOR_ROLES.isdisjoint(author.roles)
    return author.place == place or (supervises and place_covers(author.place, place))


def keeps(act: Act[Any], *ends: MovementEnd) -> bool:
    """Whether the author answers for these ends; from edition 12, for a shop at its place too."""
    places = (shops.facility_in_edition(each.place, act.edition) for each in ends)
    return all(answers_for(act.member, place) for place in places)


def keeps_all(act: Act[Any], moves: tuple[StockMovement, ...]) -> bool:
    """Whether all that is moved lies with the author, or is on its way."""
    return keeps(
        act, *(end for move in moves for end in _ends(move) if end.kind is not MovementEndKind.WAY)
    )


def book(
    act: Act[Any],
    view: View,
    moves: tuple[StockMovement, ...],
    day: int,
    *,
    patient: bool = False,
    first: bool = False,
) -> None:
    """Enter movements under the entry that is applied; any type of transaction may."""
    envelope = act.entry.envelope
    row = BookRow(
        day=day,
        moves=moves,
        by=act.entry.author,
        hlc=envelope.hlc,
        patient=patient,
        first=first,
        undone=b"",
    )
    add(view, act.entry.id, row)
    shelves = [end for move in moves for end in _ends(move) if end.kind in SHELF_END_KINDS]
    shops.note_keeper(act, view, [end.place for end in shelves])
    for move in moves:
        if move.expiry:
            lot = LotRow(hlc=envelope.hlc, id=act.entry.id, expiry=move.expiry)
            put_newest(LOTS, view, lot, f"{move.item}\0{move.lot}".encode())


def _check_moves(act: Act[Any], view: View) -> Checked:
    if act.body.fault or act.entry.envelope.subject:
        return Rejection.MALFORMED
    return None if keeps_all(act, act.body.moves) else Rejection.NOT_THE_PARTY


def topics_of(body: StockMove) -> list[bytes]:
    """Deliveries to a place are a topic, so a sender hears that its goods have come."""
    ends = (end for move in body.moves for end in (move.source, move.target))
    return deliveries_to(end.place for end in ends if end.kind is MovementEndKind.WAY)


def deliveries_to(places: Iterable[str]) -> list[bytes]:
    """The topics of the deliveries to these places of the book."""
    facilities = dict.fromkeys(map(facility_of, places))
    return [b"on the way to the place " + each.encode() for each in facilities]


def _describing(body: StockMove, state: Readable) -> Iterator[bytes]:
    """The entries that give the expiry dates of a shipment's lots, and the sizes of their boxes."""
    for move in (each for each in body.moves if each.target.kind is MovementEndKind.WAY):
        lot, sender = f"{move.item}\0{move.lot}", facility_of(move.source.place)
        rows = LOTS.get(state, lot.encode()), LOT_PACKS.get(state, f"{sender}\0{lot}".encode())
        yield from (row.id for row in rows if row)


def _addressee(body: StockMove) -> str:
    """Where what was sent is awaited."""
    ways = (move.target.place for move in body.moves if move.target.kind is MovementEndKind.WAY)
    return facility_of(next(ways, ""))


@_transaction(
    "stock.move",
    StockMove,
    _check_moves,
    ordered=False,
    concerns=Concerns(
        reach=EntryReach.INVOLVED, to=_addressee, topics=topics_of, needs=_describing
    ),
    prunable=True,
    title="movement of stock",
    traits=(SealedFor.ADMITTED,),
)
def _move(act: Act[StockMove], view: View) -> None:
    """Refused `not_the_party` where the author answers for neither end's place; never for a
    balance. It names no subject.
    """
    body = act.body
    book(act, view, body.moves, body.day, patient=bool(body.told), first=body.first)


def check_count(act: Act[Any], view: View) -> Checked:
    """The rule of ``stock.count``, in each version."""
    fault = _check_moves(act, view)
    if fault is None and not keeps(act, act.body.at):
        return Rejection.NOT_THE_PARTY
    return fault


@_transaction(
    "stock.count",
    StockCount,
    check_count,
    ordered=False,
    prunable=True,
    title="count of the stock",
    concerns=CONCERNS_INVOLVED,
)
def _count(act: Act[StockCount], view: View) -> None:
    """Refused `not_the_party` unless the author answers for the shelf."""
    book_count(act, view)


def book_count(act: Act[Any], view: View) -> None:
    """Enter a count's differences, and note it as the last count of its lots."""
    body, entry = act.body, act.entry
    book(act, view, body.moves, body.day)
    row = CountRow(day=body.day, hlc=entry.envelope.hlc, id=entry.id)
    for each in body.counted:
        key = stock_balance_key(body.at, each.item, each.lot)
        known = STOCK_COUNT_TABLE.get(view, key)
        if known is None or (known.day, known.hlc, known.id) < (row.day, row.hlc, row.id):
            STOCK_COUNT_TABLE.put(view, row, key)


def _undone(body: StockUndo | StockLineUndo, state: Readable) -> Iterator[bytes]:
    """What it takes back comes first in every order."""
    yield body.moved


def _check_undo(act: Act[StockUndo], view: View) -> Checked:
    row = STOCK_BOOK_TABLE.get(view, act.body.moved)
    if row is None:
        return Rejection.REFERENCE_MISSING
    # Its lines that were taken back count too, so that the verdict is alike in any order.
    gone = (each for _, line in _LINES.scan(view, act.body.moved) for each in line.moves)
    return None if keeps_all(act, (*row.moves, *gone)) else Rejection.NOT_THE_PARTY


@_transaction(
    "stock.undo",
    StockUndo,
    _check_undo,
    follows=_undone,
    ordered=False,
    prunable=True,
    concerns=CONCERNS_INVOLVED,
)
def _undo(act: Act[StockUndo], view: View) -> None:
    """Refused `reference_missing` if there is no such entry in the book, `not_the_party` as that
    entry. A second one changes nothing.
    """
    take_back(view, act.body.moved, act.entry.id)


def _check_undo_line(act: Act[StockLineUndo], view: View) -> Checked:
    body = act.body
    row = STOCK_BOOK_TABLE.get(view, body.moved)
    if row is None:
        return Rejection.REFERENCE_MISSING
    # After a first such entry the lot has its own row, so the verdict is alike in any order.
    row = STOCK_BOOK_TABLE.get(view, line_id(body.moved, body.item, body.lot)) or row
    own = tuple(each for each in row.moves if (each.item, each.lot) == (body.item, body.lot))
    if not own:
        return Rejection.MALFORMED
    return None if keeps_all(act, own) else Rejection.NOT_THE_PARTY


@_transaction(
    "stock.strike",
    StockLineUndo,
    _check_undo_line,
    follows=_undone,
    ordered=False,
    prunable=True,
    since=11,
    concerns=CONCERNS_INVOLVED,
)
def _undo_line(act: Act[StockLineUndo], view: View) -> None:
    """Refused `reference_missing` without such an entry, `malformed` if it does not move that lot,
    `not_the_party` as that entry. A second one changes nothing.
    """
    take_back(view, _split_off(view, act.body), act.entry.id)


def _check_item(act: Act[StockItem], view: View) -> Checked:
    if act.body.fault:
        return Rejection.MALFORMED
    known = ITEMS.get(view, act.body.item.encode())
    if known is not None and known.item.units[0].one != act.body.units[0].one:
        return Refusal(reason=StockRefusal.UNIT, other=known.id)
    return None


@_transaction(
    "stock.item",
    StockItem,
    _check_item,
    everywhere=True,
    refusals=StockRefusal,
    title="new item of the stock",
)
def _item(act: Act[StockItem], view: View) -> None:
    """Refused `stock_unit_differs` (a discrepancy) if the item is counted in another smallest unit;
    its name and larger units can change.
    """
    row = ItemRow(hlc=act.entry.envelope.hlc, id=act.entry.id, item=act.body)
    put_newest(ITEMS, view, row, act.body.item.encode())


@_transaction("stock.level", StockLevel, ordered=False, concerns=CONCERNS_INVOLVED)
def _level(act: Act[StockLevel], view: View) -> None:
    """Never refused; it speaks of the author's place."""
    row = LevelRow(hlc=act.entry.envelope.hlc, id=act.entry.id, least=act.body.least)
    put_newest(LEVELS, view, row, f"{act.member.place}\0{act.body.item}".encode())


@_transaction("stock.packs", StockPacks, ordered=False, since=11, concerns=CONCERNS_INVOLVED)
def _packs(act: Act[StockPacks], view: View) -> None:
    """Never refused; it speaks of the author's place."""
    for each in act.body.lots:
        row = _PacksRow(hlc=act.entry.envelope.hlc, id=act.entry.id, packs=each.packs)
        put_newest(LOT_PACKS, view, row, f"{act.member.place}\0{each.item}\0{each.lot}".encode())


KINDS: Final[tuple[Kind[Any], ...]] = (
    *NORM_KINDS,
    _move,
    _count,
    _undo,
    _undo_line,
    _item,
    _level,
    _packs,
)
