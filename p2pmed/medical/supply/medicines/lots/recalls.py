"""Recalls a lot of unserialised medicines, and warns if the inventory has no such lot."""

from __future__ import annotations

from collections import Counter
from functools import partial
from typing import Final

from p2pmed.errors import NotFound
from p2pmed.functions.desk import Desk
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.typed_lookups import validated_body
from p2pmed.kinds.roles import OVERSEER_ROLES
from p2pmed.medical.supply.medicines import starter
from p2pmed.medical.supply.medicines.lots.recalled_lots import Recalls, doubt_text
from p2pmed.medical.supply.medicines.names import OTHER_MEDICINE_CODE
from p2pmed.medical.supply.medicines.rules import (
    MedicineRecall,
    place_with_row,
    written_row,
)
from p2pmed.medical.supply.medicines.shared_answers import bodies_of, recalled_product
from p2pmed.medical.supply.medicines.table_import.known_products import KnownProducts
from p2pmed.medical.supply.shops import store_place
from p2pmed.medical.supply.stockbook import (
    SHELF_END_KINDS,
    Held,
    MovementEndKind,
    find_goods,
    lot_number,
    shelves_now,
    stock_balances_at,
    stock_item_of,
    stock_quantity_text,
)
from p2pmed.medical.supply.typed_lots import recalled_number, typed_lot
from p2pmed.mesh.membership import member
from p2pmed.request import running_call
from p2pmed.sentences import join_sentences, say, say_as
from p2pmed.wire.codec import Wire

LOTS_NAMED_MAX: Final = 20


async def recall_lot(desk: Desk, code: str, lot: str, reason: str, *, lifted: bool) -> Receipt:
    """Submit or lift the recall of a medicine's lot, with a warning if the lot is unknown.

    The warning goes into the running call's note ``no_match``.
    """
    body = validated_body(lambda: MedicineRecall(code, typed_lot(lot), reason, lifted))
    if not lifted and (call := running_call()) and (warning := _unknown_lot(desk, body)):
        call.notes["no_match"] = join_sentences("; ", [warning, *_in_doubt(desk, body)])
    reported = [] if lifted else _what_it_is(desk, code)
    return (await desk.submit_all([*reported, body]))[-1] if reported else await desk.submit(body)


def recall_result(desk: Desk, code: str, lot: str) -> list[str]:
    """The goods that a recall would stop at this place, and a warning if the lot is unknown."""
    recall = validated_body(lambda: MedicineRecall(code, typed_lot(lot), "other", False))
    recalls, amounts = Recalls(desk), Counter[str]()
    for each in shelves_now(desk, store_place(desk)):
        if recalls.is_same_lot((code, recall.lot), (each.item, each.lot)):
            amounts[each.item] += each.quantity + each.boxed
    lines = [
        say(
            "{0}, lot {1}: {2} in stock will be blocked.",
            say_as("medicine", recalls.name_of(item)),
            recall.lot,
            stock_quantity_text(stock_item_of(desk.state(), item), amount),
        )
        for item, amount in (+amounts).items()
    ]
    if unknown := _unknown_lot(desk, recall):
        return [unknown, say("If this lot arrives later, it is blocked.")]
    return [
        *lines,
        say("Patients who received this lot will be listed, so that you can call them."),
    ]


def is_a_name(text: str) -> bool:
    """Whether somebody has typed words, and no GTIN or scan."""
    return text[:1].isalpha() and not text.lower().startswith(("http", "urn:"))


def code_on_label(desk: Desk, text: str) -> str:
    """Find the stock item or medicine that a pack's label names. Raises ``NotFound``.

    A recall goes by substances, so any listed product of the same ones will do.
    """
    try:
        return find_goods(desk, text).code
    except NotFound:
        known = KnownProducts(desk)
        label = known.finder.describe(text)
        same = (
            e
            for e in known.rows.values()
            if {*e.ingredients} == label.substances - {OTHER_MEDICINE_CODE}
        )
        row = known.proposed(text, label, "", is_stock=True)
        if (row := row or next((each for each in same if each.ingredients), None)) is None:
            raise
        return row.code


def _what_it_is(desk: Desk, code: str) -> list[Wire]:
    """With an overseer's recall of one facility's own product go its name and substances."""
    state = desk.state()
    if not _oversees(desk) or written_row(state, "", code) or code in starter.medicines_by_code():
        return []
    there = Recalls(desk, place_with_row(state, code))
    return bodies_of(desk, [recalled_product(code, there.name_of(code), there.substances_of(code))])


def _in_doubt(desk: Desk, recall: MedicineRecall) -> list[str]:
    """The medicines of unknown substances that have the recalled number."""
    recalls, number = Recalls(desk), recalled_number(recall.lot)
    same = (e.item for e in _balances(desk) if recalled_number(lot_number(e.lot)) == number)
    unknown = [code for code in dict.fromkeys(same) if not recalls.substances_of(code)]
    name = recalls.name_of(recall.medicine)
    return [doubt_text(recall.lot, name, recalls.name_of(e)) for e in unknown[:LOTS_NAMED_MAX]]


def _balances(desk: Desk) -> list[Held]:
    """An overseer's recall holds everywhere, so it is compared with the lots of all places."""
    state = desk.state()
    return [
        *(
            stock_balances_at(state, below=True)
            if _oversees(desk)
            else stock_balances_at(state, store_place(desk))
        )
    ]


def _oversees(desk: Desk) -> bool:
    me = member(desk.state(), desk.key)
    return me is not None and not OVERSEER_ROLES.isdisjoint(me.roles)


def _unknown_lot(desk: Desk, recall: MedicineRecall) -> str:
    """A warning that names the lots in stock; empty if the book has had the recalled one."""
    recalls, balances = Recalls(desk), _balances(desk)
    is_meant = partial(recalls.is_same_medicine, recall.medicine)
    held = [each for each in balances if is_meant(each.item)]
    known = {recalled_number(name) for each in held for name in (each.lot, lot_number(each.lot))}
    if any(
        (recalled_number(recall.lot) in known, recalls.packs_of_lot(recall.medicine, recall.lot))
    ):
        return ""
    there = (
        each
        for each in held
        if each.quantity > 0 and each.end.kind in (*SHELF_END_KINDS, MovementEndKind.WAY)
    )
    lots = sorted({lot_number(each.lot) or "-" for each in there})
    if not lots:
        return say("the stock book has no lot {0} of this item, and no other", recall.lot)
    named = lots[:LOTS_NAMED_MAX] + ["…"] * (len(lots) > LOTS_NAMED_MAX)
    return say(
        "the stock book has no lot {0} of this item. It has: {1}",
        recall.lot,
        join_sentences(", ", named),
    )
