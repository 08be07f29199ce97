"""The stock's pages: the table, one item, a delivery and a count.

Rule: what has happened is written down, whatever the book says. ``/supplies?for=HANDLE`` gives to
one patient. The addresses of the tabs that the table replaced show it too, and take their forms.
"""

from __future__ import annotations

from collections import Counter
from functools import partial
from typing import Any, Final

from aiohttp import web

from p2pmed.app.web.pages.rights import may_write, place_named
from p2pmed.errors import Conflict, Invalid, NotFound
from p2pmed.functions.columns import money_text
from p2pmed.functions.desk import Desk
from p2pmed.functions.typed_lookups import day_text, own_place
from p2pmed.medical.pages.person import open_patient_for_page
from p2pmed.medical.pages.recalls import recall_doubts, recalled_to_call
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.pages.storeroom import (
    ButtonResult,
    OperationButton,
    StoreroomForm,
    add_storeroom_page,
    asking_first,
    button_result,
)
from p2pmed.medical.record.access.shared_rows import shares_rows
from p2pmed.medical.supply.drugs import full_months
from p2pmed.medical.supply.medicines import formatters
from p2pmed.medical.supply.medicines.lots.recalled_lots import Recalls
from p2pmed.medical.supply.shops import is_unanswered, shop_of, shops_at, store_place
from p2pmed.medical.supply.stockbook import MovementReason, stock_items
from p2pmed.medical.supply.stockbook.answers import ON_ITS_WAY, Lying, Moved, Step
from p2pmed.medical.supply.stockbook.current_shelf import lots_at, shelves_now, unbooked_moves
from p2pmed.medical.supply.stockbook.double_deliveries import answer_twice, entered_twice
from p2pmed.medical.supply.stockbook.doubts import join_twins, twin_lots
from p2pmed.medical.supply.stockbook.far_counts import ask_about_shortage
from p2pmed.medical.supply.stockbook.flows import measures, medicine_changes
from p2pmed.medical.supply.stockbook.formatters import end_name, late_move, lost_deductions, moved
from p2pmed.medical.supply.stockbook.lost_deductions import may_lack_deductions
from p2pmed.medical.supply.stockbook.lot_names import NO_NUMBER
from p2pmed.medical.supply.stockbook.lot_packs import item_meant, lot_item
from p2pmed.medical.supply.stockbook.month_pages import month_file
from p2pmed.medical.supply.stockbook.own_packs import stock_item_at
from p2pmed.medical.supply.stockbook.quantities import (
    in_unit,
    is_outer_pack,
    read_quantity,
    stock_quantity_text,
)
from p2pmed.medical.supply.stockbook.queries import stock_item_of
from p2pmed.medical.supply.stockbook.rules import STOCK_BOOK_TABLE
from p2pmed.medical.supply.stockbook.sent_goods import fate_of
from p2pmed.medical.supply.stockbook.sheet_pages import (
    DELIVERY_LINES,
    DELIVERY_LINES_MAX,
    count_all,
    filled_fields,
    receive_all,
    shortage_reason,
)
from p2pmed.medical.supply.stockbook.shelf_notes import absent_givers, may_lack_dispensings
from p2pmed.medical.supply.stockbook.stock_answers import not_counted_at
from p2pmed.medical.supply.stockbook.stock_lookup import end_text, find_end
from p2pmed.medical.supply.stockbook.stock_value import stock_value
from p2pmed.medical.supply.stockbook.table import StockLine, stock_table
from p2pmed.medical.supply.stockbook.undoing import UndoResults
from p2pmed.sentences import say
from p2pmed.values import replace
from p2pmed.wire.hashing import labelled_digest

STEPS: Final = 12
CODE_CHARS: Final = 40


def add_supplies(site: Site) -> None:
    """The pages and their forms."""

    async def supplies(request: web.Request) -> dict[str, Any]:
        if not (handle := request.query.get("for", "")):
            return await table_shown(site, request)
        return {
            "template": "give-supplies.html",
            "person": await open_patient_for_page(
                site.node, site.handles.patient(handle), handle, strip=True
            ),
            "lines": stock_table(site.node, site.language(request)),
            "medicines": site.node.medicines.rows(),
            "end_name": partial(end_name, name_of=partial(place_named, site.node)),
        }

    came = _while_on_its_way(
        OperationButton(
            "stock.receive",
            value="came",
            fixed={"sent": True},
            success=say("The delivery was added to the stock book."),
        )
    )
    undo, name = (
        asking_first(
            _counted_since, OperationButton("stock.undo", success=say("The stock entry is undone."))
        ),
        OperationButton(
            "stock.item", _name, value="name", success=say("The item was added to the stock book.")
        ),
    )
    of_lots = [
        OperationButton(
            "stock.move",
            _move,
            success=say("The movement of the goods was saved in the stock book."),
        ),
        OperationButton(
            "stock.move", _throw, value="waste", success=say("The goods were written off as waste.")
        ),
        OperationButton(
            "stock.move",
            _return,
            value="return",
            success=say("The return to the supplier is recorded."),
        ),
        OperationButton(
            "stock.count", _count, success=say("The count was saved in the stock book.")
        ),
        OperationButton(
            "stock.count",
            at="source",
            fixed={"reason": "used"},
            value="used",
            success=say("The count was saved in the stock book."),
        ),
        STOP_LOT,
        OperationButton("medicines.recall", _lift, value="lift"),
        OperationButton("stock.join", success=say("The item is linked to the medicine.")),
        OperationButton(
            "drugs.destroy", _destroy, success=say("The goods were written off as waste.")
        ),
        undo,
    ]
    receiving = [
        OperationButton(
            "stock.receive",
            receive_all,
            value="deliver",
            success=say("The delivery was added to the stock book."),
        ),
        came,
        name,
        ADD_MEDICINE,
    ]
    twice = [
        OperationButton("stock.move", partial(_answer_twice, e == "one"), value=e)
        for e in ("one", "two")
    ]
    receiving += twice
    join = OperationButton(
        "stock.move", _join_twins, value="twins", success=say("The two entries are now one lot.")
    )
    shop = [
        OperationButton(
            "stock.shop",
            value=each,
            fixed={"dispensary": each == "dispensary"},
            success=say("This pharmacy is set up."),
        )
        for each in ("shop", "dispensary")
    ]
    missing = OperationButton(
        "stock.move",
        value="missing",
        fixed={"to": "lost", "reason": "lost"},
        success=say("The goods were written off as lost."),
    )
    receiving.append(_while_on_its_way(missing))
    for path, template, buttons, shows, scan in (
        ("/stock", "stock.html", [undo, name, join, *twice, *shop], table_shown, "item"),
        ("/stock/item", "stock-item.html", of_lots, _item_shown, "item"),
        ("/stock/receive", "stock-receive.html", receiving, delivery_shown, "item0"),
    ):
        add_storeroom_page(
            site, path, template, buttons, partial(shows, site), scan, readers="stock.show"
        )
    site.add("/stock/month.csv", partial(month_file, site), readers="stock.show")
    buttons = [
        OperationButton("stock.receive", success=say("The delivery was added to the stock book.")),
        came,
        name,
        *of_lots,
    ]
    add_storeroom_page(
        site, "/supplies", "stock.html", buttons, supplies, "item", readers="stock.show"
    )


def _coming(site: Site) -> list[Lying]:
    """What is on its way here. Below 0, the goods have come before their sender's entry."""
    return [e for e in site.node.stock.show().lying if e.at == ON_ITS_WAY and e.quantity > 0]


def _while_on_its_way(button: OperationButton) -> OperationButton:
    """Make a button refuse a shipment that a note or a colleague has dealt with meanwhile."""

    async def press(site: Site, typed: StoreroomForm) -> ButtonResult:
        goods, shown = (typed["item"], typed["lot"]), typed["shown"][:12]
        left = sum(e.quantity for e in _coming(site) if (e.code, e.lot or NO_NUMBER) == goods)
        if shown.isdecimal() and left < int(shown):
            raise Conflict(
                "this shipment was already entered while you had this page open",
                hint="check the stock before you enter the shipment again",
            )
        return await button.press(site, typed)

    return OperationButton(button.operation, press, value=button.value, success=button.success)


def _worth(site: Site, lines: list[StockLine]) -> tuple[str, int]:
    sums, unpriced = stock_value(site.node.desk, lines, site.node.medicines.rows().values())
    return " + ".join(money_text(amount, currency) for currency, amount in sums.items()), unpriced


async def _with_colleagues_records(site: Site) -> None:
    """What another computer gave without lowering the stock is otherwise noted once an hour."""
    if shares_rows(site.node.desk):
        await site.node.medicines.loose.note_undeducted()


async def table_shown(site: Site, request: web.Request) -> dict[str, Any]:
    """What ``stock.html`` shows. A search also finds listed medicines that were never here."""
    node, language, text = site.node, site.language(request), request.query.get("q", "")[:80]
    await _with_colleagues_records(site)
    lines, never = stock_table(node, language), []
    if text or "all" in request.query:
        listed = node.medicines.find(text, language=language).medicines
        names, had = {each.shown for each in listed}, {each.name for each in lines}
        lines = [e for e in lines if e.name in names or text.casefold() in e.name.casefold()]
        never = [each for each in listed if each.shown not in had]
    late = not_counted_at(node.desk, store_place(node.desk))
    return {
        "q": text,
        "asks_shop": is_unanswered(node.desk),
        "lines": lines,
        "never": never,
        "worth": _worth(site, lines),
        "packs": node.drugs.stock(),
        "not_counted": [late_move(each.item, each.lot, each.amount, each.day) for each in late]
        + [lost_deductions()] * may_lack_deductions(node.desk, store_place(node.desk)),
        "is_behind": bool(lines) and may_lack_dispensings(site.node),
        "absent_givers": absent_givers(node),
        "alerts": node.drugs.alerts().packs,
        "recalled": recalled_to_call(node),
        "recall_doubts": recall_doubts(node),
        "twice": [*entered_twice(node.desk)],
        "twins": twin_lots(node.desk),
        "boxed": _boxed_lots(site),
        "steps": node.stock.book(steps=STEPS).steps,
        "undo_result": partial(_undo_result, UndoResults(node.desk), node.desk),
        "end_name": partial(end_name, name_of=partial(place_named, site.node)),
    }


async def _item_shown(site: Site, request: web.Request) -> dict[str, Any]:
    node, code = site.node, request.query.get("code", "")
    await _with_colleagues_records(site)
    lines = stock_table(node, site.language(request))
    line = next((each for each in lines if code in (each.code, *each.gtins)), None)
    if line is None:
        # Its only entry was taken back, or its last pack has gone.
        if stock_item_of(node.state(), code) or request.method == "POST":
            return {"template": "stock.html", **await table_shown(site, request)}
        if code:
            raise NotFound("The stock book is still empty.")
        raise web.HTTPSeeOther("/stock")
    is_booked = line.figures.code and not line.never_received
    return {
        "line": line,
        "is_medicine": line.code in node.medicines.rows(),
        "offered": node.medicines.find(language=site.language(request)).medicines,
        "is_boxed": line.code in node.medicines.rows() and is_outer_pack(line.figures.unit),
        "is_behind": may_lack_dispensings(site.node),
        "absent_givers": absent_givers(node),
        "may_recall": may_write(node, "drug.recall"),
        "places": _other_places(node.desk),
        "used": _used(site, line) if is_booked else (),
        "fate": partial(_fate, site),
        "steps": _movements(site, line.code) if is_booked else (),
        "undo_result": partial(_undo_result, UndoResults(node.desk), node.desk),
        "end_name": partial(end_name, name_of=partial(place_named, site.node)),
        "in_unit": in_unit,
    }


def _other_places(desk: Desk) -> list[str]:
    """Where goods can be sent, the shop beside this clinic included."""
    shop = [shop_of(own_place(desk))] if shops_at(desk.state(), own_place(desk)) else []
    return sorted({*desk.adopted(), *desk.places(), *shop} - {"", store_place(desk)})


def _used(site: Site, line: StockLine) -> list[str]:
    """What patients got of an item today, this month and last month, as reports count it."""
    desk, day = site.node.desk, site.node.desk.days.this_day()
    this = full_months(day)[1]
    last = full_months(this - 1)[1]
    changes = medicine_changes(desk, site.node.medicines.loose.pending(), last, day)[0]
    own = changes.get(line.code, ())
    spans = (day, day), (this, day), (last, this - 1)
    item = stock_item_of(desk.state(), line.code)
    item = item and replace(item, units=item.units[:1])  # its lots' boxes may differ
    return [stock_quantity_text(item, measures(own, *e)["used"] or 0) for e in spans]


def _movements(site: Site, code: str) -> list[Step]:
    """The book's last lines, and among them each day's hand-overs that it lacks so far."""
    desk, sums = site.node.desk, Counter[tuple[int, str, str]]()
    steps = site.node.stock.book(code, steps=STEPS).steps
    for each in unbooked_moves(desk, code):
        sums[each.day, end_text(each.goods[0], store_place(desk)), each.goods[2]] += each.quantity
    item = stock_item_of(desk.state(), code)
    waiting = (
        Step(
            id=b"",
            day=day_text(day),
            item=item.name if item else code,
            lot=lot,
            amount=stock_quantity_text(lot_item(desk, code, lot), abs(units)),
            source=shelf if units > 0 else "patients",
            target="patients" if units > 0 else shelf,
            reason=MovementReason.USED,
            evidence="",
            by=desk.describe(desk.key),
            undone=False,
            code=code,
            is_dispensing=True,
        )
        for (day, shelf, lot), units in sorted(sums.items())
        if units
    )
    return sorted((*waiting, *steps), key=lambda each: each.day, reverse=True)


def _fate(site: Site, step: Step) -> list[str] | None:
    """Of a line that sent goods, the amounts that are on their way and missing; empty for none."""
    desk, place = site.node.desk, step.target.partition("on its way to ")[2]
    found = fate_of(desk, place, step.code, step.lot) if place and not step.undone else None
    return (
        [stock_quantity_text(lot_item(desk, step.code, step.lot), e) if e else "" for e in found]
        if found
        else None
    )


def _boxed_lots(site: Site) -> dict[tuple[str, str], tuple[int, str, str]]:
    """By medicine and lot: the whole amount of a lot that has boxes, its words, and a GTIN."""
    desk, rows = site.node.desk, site.node.medicines.rows()
    lots = ((e, e.quantity + e.boxed) for e in shelves_now(desk, store_place(desk)) if e.boxed)
    return {(e.item, e.lot): (n, rows[e.item].unit.many(n), e.boxes[0].gtin) for e, n in lots}


async def _join_twins(site: Site, typed: StoreroomForm) -> ButtonResult:
    await join_twins(site.node, typed["item"], typed["lot"])
    return ButtonResult(done=True)


async def _answer_twice(is_one: bool, site: Site, typed: StoreroomForm) -> ButtonResult:
    for each in [*entered_twice(site.node.desk, typed["item"])]:
        if each.lot.lot == typed["lot"]:
            await answer_twice(site.node.desk, each, is_one=is_one)
    return ButtonResult(done=True)


async def delivery_shown(site: Site, request: web.Request) -> dict[str, Any]:
    """What ``stock-receive.html`` shows; ``taken`` is what came of a form about packs."""
    node, listed = site.node, site.node.medicines.rows()
    return {
        "line_count": DELIVERY_LINES,
        "filled_fields": filled_fields,
        "lines_max": DELIVERY_LINES_MAX,
        "offered": node.medicines.find(language=site.language(request)).medicines,
        "supplies": [each for each in stock_items(node.state()) if each.item not in listed],
        "coming": _coming(site),
        "shipments": node.drugs.stock().coming,
        "taken": None,
        "twice": [*entered_twice(node.desk)],
    }


async def _move(site: Site, typed: StoreroomForm) -> ButtonResult:
    patient = site.handles.patient(typed["for"]) if typed["for"] else None
    if not patient and not typed["to"]:
        raise Invalid("no destination was entered", hint="enter a ward, a team, or another place")
    answer = await site.node.stock.move(
        typed["item"],
        typed["quantity"],
        "" if patient else _target(site.node.desk, typed),
        source=typed["source"] or "store",
        patient=patient,
        lot=typed["lot"],
        happened=bool(typed["happened"]),
    )
    return button_result(answer, partial(moved, name_of=partial(place_named, site.node)))


def _target(desk: Desk, typed: StoreroomForm) -> str:
    """An unknown name may be mistyped, so it is not taken for a place without p2pmed."""
    to = f"{typed['kind']} {typed['to']}".strip()
    try:
        find_end(desk, to, store_place(desk))
    except NotFound as error:
        error.hint = say(
            "check the name, or choose “A facility that does not use p2pmed” under “Where to?”"
        )
        raise
    return to


async def _count(site: Site, typed: StoreroomForm) -> ButtonResult:
    """The loose goods of one lot."""
    desk, code, lot = site.node.desk, typed["item"], typed["lot"]
    store, reason = find_end(desk, "store", store_place(desk)), shortage_reason(typed["why"])
    lying = lots_at(desk, store, code).get("" if lot == NO_NUMBER else lot)
    is_sure, is_short = typed["sure"] == typed["quantity"], False
    if typed["source"] == "store" and lying and (item := stock_item_at(desk, code)):
        item = item_meant(desk, item, typed["quantity"], [lying.lot])
        there = read_quantity(typed["quantity"], item)
        is_short = there < lying.quantity
        if reason is None:
            ask_about_shortage(item, there, lying.quantity)
    fixed = {"reason": reason if is_short else "count", "with_packs": False, "sure": is_sure}
    return await OperationButton("stock.count", at="source", fixed=fixed).press(site, typed)


async def _counted_since(site: Site, typed: StoreroomForm) -> tuple[str, ...]:
    """The result of an undo that a later count is in the way of. The book shows that of others."""
    entry = site.handles.patient(typed["entry"]) if typed["entry"] in site.handles else b""
    result = site.node.stock.undo_result(entry, typed["item"], typed["lot"])
    return result.lines if result.counted else ()


def _undo_result(results: UndoResults, desk: Desk, step: Step) -> tuple[str, ...]:
    row = STOCK_BOOK_TABLE.get(desk.state(), step.id)
    line = () if step.goes_with else (step.code, step.lot)
    return results.of_entries({step.id: row}, *line).lines if row else ()


async def _stop_result(site: Site, typed: StoreroomForm) -> list[str]:
    """A lot's own page has shown the result beside its button."""
    if typed["source"] or not typed["lot"]:
        return []
    return site.node.medicines.recall_result(typed["item"], typed["lot"])


async def _stop(site: Site, typed: StoreroomForm) -> ButtonResult:
    fixed = {"reason": typed["reason"] or "other"}
    result = await OperationButton("medicines.recall", medicine="item", fixed=fixed).press(
        site, typed
    )
    stopped = say("Lot {0} is blocked: it can no longer be handed out or sold.", typed["lot"])
    return replace(result, lines=(stopped, *result.lines)) if result.done else result


async def _lift(site: Site, typed: StoreroomForm) -> ButtonResult:
    desk, code, lot = site.node.desk, typed["item"], typed["lot"]
    result = button_result(await site.node.medicines.recall(code, lot, "mistake", lifted=True))
    if result.done and Recalls(desk).of(code, lot):
        raise Conflict(say("Only the facility that recalled this lot can release it for use."))
    return (
        replace(result, lines=(say("Lot {0} may be given again.", lot),)) if result.done else result
    )


async def _return(site: Site, typed: StoreroomForm) -> ButtonResult:
    answer = await _write_off(site, typed, "outside", MovementReason.RETURNED)
    return button_result(replace(answer, target="supplier"), moved)


async def _throw(site: Site, typed: StoreroomForm) -> ButtonResult:
    if typed["reason"] not in tuple(MovementReason):
        raise Invalid("why is it thrown away?", hint="choose a reason")
    return button_result(
        await _write_off(site, typed, "waste", MovementReason(typed["reason"])), moved
    )


async def _destroy(site: Site, typed: StoreroomForm) -> ButtonResult:
    if not typed["reason"]:
        raise Invalid("why is it thrown away?", hint="choose a reason")
    serials = tuple(typed["serials"].replace(",", " ").split())
    answer = await site.node.drugs.destroy(typed["pack"], typed["reason"], serials)
    return button_result(answer, lambda result: [say("Packs thrown away: {0}", result["packs"])])


async def _write_off(site: Site, typed: StoreroomForm, to: str, reason: MovementReason) -> Moved:
    return await site.node.stock.move(
        typed["item"],
        typed["quantity"],
        to,
        source=typed["source"] or "store",
        lot=typed["lot"],
        reason=reason,
        happened=bool(typed["happened"]),
    )


async def _name(site: Site, typed: StoreroomForm) -> ButtonResult:
    """A new item; its code is made of its name."""
    name, packs = typed["name"], (typed["pack"],) if typed["pack"] else ()
    if not name:
        raise Invalid("the item's name is missing")
    latin = "".join(each if each.isascii() and each.isalnum() else " " for each in name.lower())
    answer = await site.node.stock.item(
        "-".join(latin.split())[:CODE_CHARS]
        or f"item-{labelled_digest('stock', name.encode()).hex()[:8]}",
        name,
        unit=typed["unit"] or "piece",
        packs=packs,
        gtins=tuple(typed["gtin"].split()),
    )
    return button_result(answer)


async def _add(site: Site, typed: StoreroomForm) -> ButtonResult:
    inside = tuple(filter(None, map(str.strip, typed["ingredients"].split(","))))
    return button_result(
        await site.node.medicines.add(typed["name"], ingredients=inside), formatters.listed
    )


ADD_MEDICINE: Final = OperationButton(
    "medicines.add", _add, success=say("The medicine was added to the list.")
)
COUNT_ALL: Final = OperationButton(
    "stock.count",
    count_all,
    value="count-all",
    success=say("The count was saved in the stock book."),
)
"""The button of the count's page, which ``drugs`` serves together with its count of packs."""
STOP_LOT: Final = asking_first(_stop_result, OperationButton("medicines.recall", _stop))
