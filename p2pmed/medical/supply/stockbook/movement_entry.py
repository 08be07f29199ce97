"""One movement: from what somebody said to an entry, and to what they should look at."""

from __future__ import annotations

from collections.abc import Iterator

from p2pmed.errors import Conflict, Invalid
from p2pmed.functions.desk import Desk
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.typed_lookups import day_text, validated_body
from p2pmed.medical.fhir.display import parts
from p2pmed.medical.supply.shops import store_place
from p2pmed.medical.supply.stockbook.answers import Moved
from p2pmed.medical.supply.stockbook.cold_chain_lots import missing_lot, which_lot, why_lot_unfit
from p2pmed.medical.supply.stockbook.current_shelf import amount_on, lots_at
from p2pmed.medical.supply.stockbook.formatters import end_name
from p2pmed.medical.supply.stockbook.lineage import cite_deliveries, cite_new_date
from p2pmed.medical.supply.stockbook.lot_allocation import moves_per_donation
from p2pmed.medical.supply.stockbook.lot_names import dated_lot, lot_apart
from p2pmed.medical.supply.stockbook.patients import had_before, seal_for_place
from p2pmed.medical.supply.stockbook.published_norms import submit_stock_body
from p2pmed.medical.supply.stockbook.quantities import stock_quantity_text
from p2pmed.medical.supply.stockbook.queries import balance, lot_expiry_day
from p2pmed.medical.supply.stockbook.reasons import MovementReason, usual_reason
from p2pmed.medical.supply.stockbook.rules import (
    SHELF_END_KINDS,
    MovementEnd,
    MovementEndKind,
    StockItem,
    StockMove,
)
from p2pmed.medical.supply.stockbook.sent_goods import came_by_note, note_with
from p2pmed.medical.supply.stockbook.stock_lookup import ItemWithLot, end_text
from p2pmed.medical.supply.stockbook.unnumbered_goods import by_expiry
from p2pmed.sentences import say, say_check
from p2pmed.values import Redacted, replace


class MovementArguments(Redacted, kw_only=True):
    """What is to be written down."""

    goods: ItemWithLot
    quantity: int
    source: MovementEnd
    target: MovementEnd
    gift: bytes | None = None
    """``None``: those that lie there, each with its share."""
    patient: bytes | None = None
    reason: MovementReason | None = None
    evidence: str = ""
    day: int | None = None
    happened: bool = False
    """It has gone already: also what nobody should use is written down."""


ALREADY_MOVED = say("if the goods were already moved there, confirm that to record it (--happened)")


class UnfitLot(Conflict):
    """Goods that are expired, held or recalled would be used, and nobody said that they were."""

    code = "unfit-lot"


class MoreThanBooked(UnfitLot):
    """More would leave a shelf than the book has, and nobody said that it has gone."""


class ExpiryInDoubt(Conflict):
    """A delivery's date contradicts the book, or has passed, and nobody has looked again."""

    code = "expiry-in-doubt"


def ask_if_too_many(desk: Desk, arguments: MovementArguments) -> None:
    """Raise ``Conflict`` before more leaves a shelf than it has: it may be a slip."""
    goods, shelf = arguments.goods, arguments.source
    is_fact = arguments.happened or arguments.day not in (None, desk.days.this_day())
    if (
        is_fact
        or arguments.patient
        or shelf.kind not in SHELF_END_KINDS
        or shelf == arguments.target
    ):
        return
    lots = by_expiry(desk, goods, shelf, is_for_use=True)
    there = (
        sum(lots.values()) if lots else amount_on(desk, shelf, goods.code, fit_lot(desk, arguments))
    )
    if goods.lot and there <= 0:
        ask_about_lot(desk, shelf, goods.code, fit_lot(desk, arguments), ALREADY_MOVED, "happened")
    ask_about_amount(goods.item, arguments.quantity, there, ALREADY_MOVED, "happened")


def ask_about_lot(
    desk: Desk, shelf: MovementEnd, item: str, lot: str, hint: str, field: str = "short"
) -> None:
    """Raise ``MoreThanBooked`` for a lot that a shelf lacks; the argument ``field`` allows it."""
    if question := missing_lot(lot, lots_at(desk, shelf, item).values()):
        raise MoreThanBooked(question, hint=hint, field=field)


def ask_about_amount(
    item: StockItem | None, quantity: int, there: int, hint: str, field: str = "short"
) -> None:
    """Raise ``MoreThanBooked`` for more than is ``there``; the argument ``field`` allows it."""
    if quantity > max(there, 0):
        amounts = (stock_quantity_text(item, each) for each in (quantity, there))
        raise MoreThanBooked(
            say(
                "That comes to {0}, but the stock book has only {1}. Is the number right?", *amounts
            ),
            hint=hint,
            field=field,
        )


def in_dated_lot(desk: Desk, goods: ItemWithLot) -> ItemWithLot:
    """Assign a delivery to the lot that the stock book keeps apart for its expiry date, if any."""
    state, dated = desk.state(), dated_lot(goods.lot, goods.expiry)
    is_other = goods.expiry not in (0, lot_expiry_day(state, goods.code, goods.lot))
    is_kept = is_other and lot_expiry_day(state, goods.code, dated) == goods.expiry
    return replace(goods, lot=dated) if is_kept else goods


def apart_by_date(desk: Desk, goods: ItemWithLot) -> ItemWithLot:
    """Give a delivery without a lot number a lot of its own, if earlier goods have another date."""
    known = lot_expiry_day(desk.state(), goods.code, "")
    # New goods without a date must not be expired on arrival.
    is_other = goods.expiry != known if goods.expiry else known < desk.days.this_day()
    is_apart = known and is_other and not goods.lot
    return replace(goods, lot=dated_lot("", goods.expiry)) if is_apart else goods


def without_redating(desk: Desk, goods: ItemWithLot) -> tuple[ItemWithLot, tuple[str, ...]]:
    """Keep goods apart whose date is not their lot's, with a warning that says so."""
    known = lot_expiry_day(desk.state(), goods.code, goods.lot)
    if not known or goods.expiry in (0, known):
        return goods, ()
    lot = lot_apart(goods.lot, goods.expiry)
    return replace(goods, lot=lot), (kept_apart(known, lot),)


def kept_apart(known: int, lot: str) -> str:
    """The finding about goods whose date is not the ``known`` one of their lot."""
    return say_check(
        "CAREFUL: this lot is on record with the expiry date {0}, so these goods are recorded "
        "separately as {1}",
        day_text(known),
        lot,
    )


def checked_dates(
    desk: Desk, goods: ItemWithLot, day: int | None, *, sure: bool, is_fact: bool
) -> tuple[ItemWithLot, tuple[str, ...]]:
    """A delivery's goods, and the warnings about their date. Raises ``ExpiryInDoubt``."""
    goods, apart = without_redating(desk, goods) if is_fact and not sure else (goods, ())
    doubts = tuple(_expiry_doubts(desk, goods, day))
    if doubts and not (sure or is_fact):
        hint = "check the packs: enter the right lot number, or confirm the date (--sure)"
        raise ExpiryInDoubt(parts.join_parts(" ", doubts), hint=hint)
    return goods, (*apart, *doubts)


def _expiry_doubts(desk: Desk, goods: ItemWithLot, day: int | None) -> Iterator[str]:
    """What to look at before goods are received on a day. The book keeps one date for a lot."""
    state, store = desk.state(), MovementEnd(place=store_place(desk), kind=MovementEndKind.STORE)
    known = lot_expiry_day(state, goods.code, goods.lot)
    is_shared = goods.lot or balance(state, store, goods.code, "") > 0
    day = desk.days.this_day() if day is None else day
    return date_doubts(known if is_shared else 0, goods.expiry, day, redates=True)


def date_doubts(known: int, typed: int, day: int, *, redates: bool) -> Iterator[str]:
    """What speaks against the ``typed`` date of goods that come on a day, of a ``known`` lot."""
    if known and typed not in (0, known):
        days = day_text(known), day_text(typed)
        yield (
            say(
                "This lot is on record with the expiry date {0}. The date {1} replaces that for "
                "the whole lot.",
                *days,
            )
            if redates
            else say(
                "This lot is on record with the expiry date {0}. Goods with the date {1} are "
                "recorded separately.",
                *days,
            )
        )
    if 0 < (last := typed or known) < day:
        yield say("This lot expired on {0}: none of it may be given.", day_text(last))


def _stated_expiry(desk: Desk, arguments: MovementArguments, lot: str) -> int:
    """A shipment states its lot's date, since its receiver gets no other movement of this place."""
    if arguments.goods.expiry or arguments.target.kind is not MovementEndKind.WAY:
        return arguments.goods.expiry
    return lot_expiry_day(desk.state(), arguments.goods.code, lot)


async def record(desk: Desk, arguments: MovementArguments) -> Moved:
    """Write it down. Raises ``Invalid`` or ``Conflict`` where something has to be said first."""
    is_arrival = (arguments.source.kind, arguments.target.kind) == (
        MovementEndKind.WAY,
        MovementEndKind.STORE,
    )
    if not (
        is_arrival
        and came_by_note(desk, arguments.goods.code, _lot(desk, arguments), arguments.quantity)
    ):
        return _movement_result(
            desk, arguments, await _write_and_cite(desk, _written(desk, arguments))
        )
    # Its note has brought it from outside, so the shipment ends there.
    outside = MovementEnd(place=arguments.target.place, kind=MovementEndKind.OUTSIDE)
    settled = _written(desk, replace(arguments, target=outside, reason=MovementReason.RECEIVED))
    moved = _movement_result(desk, arguments, await _write_and_cite(desk, settled))
    reported = say(
        "These goods were already received with a delivery note. If more has arrived, receive "
        "that too."
    )
    return replace(moved, warnings=(reported, *moved.warnings))


async def _write_and_cite(desk: Desk, body: StockMove) -> Receipt:
    """Write a movement of one lot, and see that other places get what they need of it."""
    move = body.moves[0]
    is_new_date = move.expiry not in (0, lot_expiry_day(desk.state(), move.item, move.lot))
    receipt = await submit_stock_body(desk, body)
    await cite_deliveries(desk, body)
    if is_new_date:
        await cite_new_date(desk, move, receipt.id)
    return receipt


def booked_by_note(desk: Desk, arguments: MovementArguments) -> Moved | None:
    """Answer with the entry of a delivery note, if that has booked this shipment already."""
    goods, place = arguments.goods, store_place(desk)
    found = note_with(
        desk, goods.code, _lot(desk, arguments), arguments.quantity, arguments.evidence
    )
    if found is None:
        return None
    reported = say(
        "These goods were already received with a delivery note. If these are additional goods, "
        "confirm that (--again)."
    )
    return Moved(
        receipt=desk.receipt(found[0]),
        item=goods.name,
        quantity=stock_quantity_text(goods.item, arguments.quantity),
        lot=found[1],
        source=end_text(arguments.source, place),
        target=end_text(arguments.target, place),
        left="",
        warnings=(reported,),
    )


def _written(desk: Desk, arguments: MovementArguments) -> StockMove:
    """The entry. Raises ``Invalid`` or ``Conflict`` where something has to be said first."""
    if not arguments.quantity:
        raise Invalid.of(
            "quantity", "it must be more than 0", hint="to correct the stock, count it"
        )
    if arguments.source == arguments.target:
        raise Conflict.of("to", "the goods are already in that place")
    why = arguments.reason or usual_reason(arguments.source, arguments.target)
    if why is None:
        raise Invalid.of(
            "reason",
            "why is it thrown away?",
            hint="give a reason: expired, broken, spoilt, opened or recalled",
        )
    today = desk.days.this_day()
    if arguments.day is not None and arguments.day > today:
        raise Invalid.of("day", "the date is in the future")
    lot = fit_lot(desk, arguments)
    moves = moves_per_donation(
        desk.state(),
        item=arguments.goods.code,
        lot=lot,
        quantity=arguments.quantity,
        source=arguments.source,
        target=arguments.target,
        reason=why,
        gift=arguments.gift,
        expiry=_stated_expiry(desk, arguments, lot),
        evidence=arguments.evidence,
    )
    gifts = [move.gift for move in moves if move.gift]
    place, patient = store_place(desk), arguments.patient
    return validated_body(
        lambda: StockMove(
            day=today if arguments.day is None else arguments.day,
            moves=moves,
            told=seal_for_place(desk, patient, place) if patient else (),
            first=bool(patient and gifts) and not had_before(desk, patient or b"", gifts, place),
        )
    )


def _movement_result(desk: Desk, arguments: MovementArguments, receipt: Receipt) -> Moved:
    """What went where, what is left, and what to look at."""
    goods, place = arguments.goods, store_place(desk)
    body = desk.body(entry) if (entry := desk.find(receipt.id)) else None
    lot = body.moves[0].lot if isinstance(body, StockMove) else goods.lot
    left = amount_on(desk, arguments.source, goods.code, lot)
    shelf = arguments.source.kind in SHELF_END_KINDS
    return Moved(
        receipt=receipt,
        item=goods.name,
        quantity=stock_quantity_text(goods.item, arguments.quantity),
        lot=lot,
        source=end_text(arguments.source, place),
        target="a patient" if arguments.patient else end_text(arguments.target, place),
        left=stock_quantity_text(goods.item, left) if shelf and left >= 0 else "",
        warnings=tuple(_warnings(desk, arguments, lot, left)),
    )


def fit_lot(desk: Desk, arguments: MovementArguments) -> str:
    """The lot that is meant. Raises ``UnfitLot`` if it is yet to go where nobody should use it."""
    lot, is_past = _lot(desk, arguments), arguments.day not in (None, desk.days.this_day())
    if not (arguments.happened or is_past) and (why := _unfit(desk, arguments, lot)):
        raise UnfitLot(why, hint=ALREADY_MOVED, field="happened")
    return lot


def _lot(desk: Desk, arguments: MovementArguments) -> str:
    if arguments.source.kind in (MovementEndKind.OUTSIDE, MovementEndKind.LOSS):
        return arguments.goods.lot
    return which_lot(desk, arguments.goods, arguments.source)


def _warnings(desk: Desk, arguments: MovementArguments, lot: str, left: int) -> Iterator[str]:
    at = end_name(end_text(arguments.source, store_place(desk)))
    if left < 0 and arguments.source.kind in SHELF_END_KINDS:
        more = stock_quantity_text(arguments.goods.item, -left)
        yield say(
            "This is {0} more than the stock book shows at {1}. Your entry is saved; count the "
            "stock there.",
            more,
            at,
        )
    if left < 0 and arguments.source.kind is MovementEndKind.WAY:
        yield (
            "More arrived than the sender has recorded. The sender's entry may not have "
            "reached this computer yet."
        )
    way = MovementEnd(place=store_place(desk), kind=MovementEndKind.WAY)
    if (
        arguments.source.kind is MovementEndKind.OUTSIDE
        and balance(desk.state(), way, arguments.goods.code) > 0
    ):
        yield (
            "Another facility has sent some of this item. If these are the same goods, undo this "
            "and receive that shipment."
        )
    if why := _unfit(desk, arguments, lot):
        yield why


def _unfit(desk: Desk, arguments: MovementArguments, lot: str) -> str:
    """Why goods should not go to where they are used; empty if they may."""
    is_used = arguments.target.kind in (
        MovementEndKind.PATIENT,
        MovementEndKind.WARD,
        MovementEndKind.TEAM,
    )
    is_used |= bool(arguments.target.name)  # no hold follows them to an adopted village
    return why_lot_unfit(desk, arguments.goods.code, lot) if is_used else ""
