"""Forms with many lines: a delivery and a count.

Each line is written by itself. A wrong one stays in the form with its reason, and the others leave
it, so that sending the form again writes nothing twice.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping, MutableMapping
from functools import partial
from typing import Final, TypeAlias

from p2pmed.errors import Conflict, Invalid, NotFound, P2pmedError
from p2pmed.functions.desk import Desk
from p2pmed.functions.sheet_files import csv_of
from p2pmed.functions.typed_lookups import own_place
from p2pmed.medical.pages.form_page import TypedFormFields
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.pages.storeroom import ButtonResult, StoreroomForm, button_result
from p2pmed.medical.supply.medicines import product_of
from p2pmed.medical.supply.medicines.formulary import as_item, fitting, medicines_at, unlisted
from p2pmed.medical.supply.shops import store_place
from p2pmed.medical.supply.stockbook import formatters
from p2pmed.medical.supply.stockbook.box_contents import name_strips, name_vials, read_box
from p2pmed.medical.supply.stockbook.current_shelf import shelves_now
from p2pmed.medical.supply.stockbook.far_counts import ask_about_shortage, ask_if_far
from p2pmed.medical.supply.stockbook.lot_names import NO_NUMBER
from p2pmed.medical.supply.stockbook.lot_packs import item_meant
from p2pmed.medical.supply.stockbook.monthly_tables import taken
from p2pmed.medical.supply.stockbook.own_packs import stock_item_at
from p2pmed.medical.supply.stockbook.quantities import pack_in, read_quantity
from p2pmed.medical.supply.stockbook.reasons import MovementReason
from p2pmed.medical.supply.stockbook.rules import MovementEnd
from p2pmed.medical.supply.stockbook.stock_lookup import find_end
from p2pmed.sentences import say
from p2pmed.values import Redacted, replace

DELIVERY_LINES: Final = 20
"""Those of an empty form; the page's script adds more."""
DELIVERY_LINES_MAX: Final = 500
LINE_FIELDS: Final = ("item", "quantity", "counted", "pack", "lot", "expiry", "sure", "new")
COUNTED: Final = "count "
"""How the name of a count's field begins; the item's code and the lot follow."""
COUNTED_SINGLY_MAX: Final = 20
"""More lots are written as one stock-take: each single count reads the whole store."""
_Lines: TypeAlias = Mapping[tuple[str, ...], Callable[[], Awaitable[ButtonResult]]]


class Partly(Redacted, kw_only=True):
    """What came of a form of which some lines are wrong."""

    written: ButtonResult
    faults: Mapping[str, P2pmedError]
    """By the field that begins the line."""


async def receive_line(site: Site, typed: StoreroomForm, *, sure: bool = False) -> ButtonResult:
    """A bare number counts what was picked beside it."""
    desk, quantity, row = (
        site.node.desk,
        typed["quantity"],
        site.node.medicines.row_of(typed["item"]),
    )
    is_box = typed["counted"] == "boxes"
    contents = read_box(desk, typed["pack"], row, is_box=is_box)
    if typed["counted"] in ("boxes", "bottles") and quantity[-1:].isdecimal():
        quantity = f"{quantity} {typed['counted']}"
    answer = await site.node.stock.receive(
        typed["item"],
        quantity,
        lot=typed["lot"],
        expiry=typed["expiry"],
        evidence=typed["evidence"],
        pack=contents.units if pack_in(quantity, None) and typed["counted"] != "single" else 0,
        sure=sure,
    )
    if row and is_box:
        await name_vials(desk, row.code, contents)
        await name_strips(desk, row.code, answer.lot, contents)
    return button_result(answer, formatters.moved)


def filled_fields(typed: StoreroomForm) -> list[str]:
    """List the names of the non-empty fields in a submitted stock delivery form.

    Those of rejected lines are an example.
    """
    names = (f"{name}{at}" for at in range(DELIVERY_LINES_MAX) for name in LINE_FIELDS)
    return [name for name in (*names, "evidence") if typed.get(name)]


async def receive_all(site: Site, typed: StoreroomForm) -> ButtonResult:
    """All lines of a delivery."""

    async def receive(line: StoreroomForm) -> ButtonResult:
        if not line["item"]:
            raise Invalid("the item's name is missing")
        if not line["counted"] and line["quantity"][-1:].isdecimal():
            raise Invalid("is the quantity in boxes, bottles or single units?")
        if line["new"] and not site.node.medicines.row_of(line["item"]):
            await site.node.medicines.add(line["item"], unit=product_of(None, line["item"]).unit)
        try:
            return await receive_line(
                site, line, sure=line["sure"] == f"{line['lot']}/{line['expiry']}"
            )
        except NotFound as error:
            raise _with_listed(site, line["item"], error) from None

    lines = {}
    for at in range(DELIVERY_LINES_MAX):
        line = TypedFormFields({name: typed[f"{name}{at}"] for name in LINE_FIELDS})
        if line["item"] or line["quantity"]:
            line["evidence"] = typed["evidence"]
            lines[tuple(f"{name}{at}" for name in LINE_FIELDS)] = partial(receive, line)
    return await _each(typed, lines)


def _with_listed(site: Site, name: str, error: NotFound) -> NotFound:
    """Propose the listed medicines that a name without its strength may mean."""
    like = fitting((e for e in site.node.medicines.rows().values() if not e.withdrawn), name)
    return NotFound(unlisted(like, name).sentence) if like else error


async def count_all(site: Site, typed: StoreroomForm) -> ButtonResult:
    """The lots of the store beside which a number was typed.

    A lot that has moved since the page was shown is refused: it may have been counted before that.
    """
    desk, names = site.node.desk, [e for e in typed if e.startswith(COUNTED) and typed[e]]
    store, table = find_end(desk, "store", store_place(desk)), [("item", "lot", "quantity")]
    (amounts, boxed), agreeing = _amounts(desk, store), list[str]()

    async def count(name: str) -> ButtonResult:
        code, _, lot = name.removeprefix(COUNTED).partition(" ")
        if typed[f"shown {name}"] not in ("", str(amounts.get((code, lot), 0))):
            raise Conflict("the stock changed while you counted: count the shelf again")
        sure = typed[f"sure {name}"] == typed[name]
        reason, book = shortage_reason(typed[f"why {name}"]), amounts.get((code, lot), 0)
        there, why = _checked_count(desk, (code, lot), typed[name], book, reason, sure=sure)
        if len(names) <= COUNTED_SINGLY_MAX or (code, lot) in boxed or why != MovementReason.COUNT:
            answer = await site.node.stock.count(
                code,
                typed[name],
                lot=lot or NO_NUMBER,
                reason=why,
                with_packs=True,
                sure=sure,
            )
            agreeing.extend([name] * (not answer.difference))
            return button_result(answer, formatters.counted if answer.difference else None)
        table.append((code, lot, str(there)))
        return ButtonResult(done=True)

    result = await _with_table(site, typed, {(e,): partial(count, e) for e in names}, table)
    return _with_agreeing(result, len(agreeing))


def _checked_count(
    desk: Desk,
    goods: tuple[str, str],
    text: str,
    book: int,
    reason: MovementReason | None,
    *,
    sure: bool,
) -> tuple[int, MovementReason]:
    """Read a line's number, and the reason to store. Raises ``Conflict`` with a question.

    It is asked beside its line, since a table's one question would hold all lines back.
    """
    code, lot = goods
    if (item := stock_item_at(desk, code)) is None:  # it may have come only in scanned boxes
        row = medicines_at(desk.state(), own_place(desk)).get(code)
        item = as_item(row) if row else None
    item = item and item_meant(desk, item, text, [lot])
    there = read_quantity(text, item)
    why = reason if reason and there < book else MovementReason.COUNT
    if not sure:
        ask_if_far(item, there, book, why)
    if reason is None:
        ask_about_shortage(item, there, book)
    return there, why


def shortage_reason(picked: str) -> MovementReason | None:
    """The reason that was picked for a shortage, if any was."""
    return next((each for each in MovementReason if each == picked), None)


def _with_agreeing(result: ButtonResult, count: int) -> ButtonResult:
    """One line for all lots that agree, so that a shortage stands out."""
    if not count:
        return result
    line = say("Lots that agree with the stock book: {0}", count)
    if isinstance(result.found, Partly):
        written = replace(result.found.written, lines=(*result.found.written.lines, line))
        return replace(result, found=replace(result.found, written=written))
    return replace(result, lines=(*result.lines, line))


def _amounts(
    desk: Desk, store: MovementEnd
) -> tuple[dict[tuple[str, str], int], set[tuple[str, str]]]:
    """By item and lot, the whole amounts in the store; and which lots have scanned boxes."""
    lots = {(e.item, e.lot): e for e in shelves_now(desk, store.place) if e.end == store}
    amounts = {goods: each.quantity + each.boxed for goods, each in lots.items()}
    return amounts, {goods for goods, each in lots.items() if each.boxes}


async def _with_table(
    site: Site, typed: StoreroomForm, lines: _Lines, table: list[tuple[str, str, str]]
) -> ButtonResult:
    """Write the lines of a count; those that only add themselves to ``table``, all together."""
    assert isinstance(typed, MutableMapping)
    sent, result = dict(typed), await _each(typed, lines)
    if not table[1:]:
        return result
    try:
        written = button_result(await site.node.stock.stocktake(csv_of(table), sure=True), taken)
    except P2pmedError:
        typed.update(sent)  # nothing that was typed is lost
        raise
    is_partly = isinstance(result.found, Partly)
    return replace(result, found=replace(result.found, written=written)) if is_partly else written


async def _each(typed: StoreroomForm, lines: _Lines) -> ButtonResult:
    """Write each line, which is named by its fields."""
    if not lines:
        raise Invalid("the quantity is missing", hint="write a whole number")
    assert isinstance(typed, MutableMapping)
    written, faults = list[str](), dict[str, P2pmedError]()
    for fields, write in lines.items():
        try:
            result = await write()
            if not result.done:
                raise Invalid(result.lines[0])
        except P2pmedError as error:
            faults[fields[0]] = error
        else:
            written += result.lines
            typed.update(dict.fromkeys(fields, ""))
    done = ButtonResult(done=len(faults) < len(lines), lines=tuple(written))
    if not faults:
        return done
    return ButtonResult(
        fault=next(iter(faults.values())), found=Partly(written=done, faults=faults)
    )
