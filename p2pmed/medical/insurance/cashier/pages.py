"""The cashier's web page: bills, sales, unpaid visits, takings and receipt verification."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from functools import partial
from typing import Any, Final

from aiohttp import web

from p2pmed.app.web.pages.square_codes import draw_square_code
from p2pmed.errors import Conflict, Denied, Invalid, NotFound
from p2pmed.functions.columns import INCOMPLETE, money_text, plain_money
from p2pmed.functions.importing.vocabulary import vocabulary
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.typed_lookups import day_text, own_place, parse_clinic_date
from p2pmed.kinds.roles import CARE_ROLES
from p2pmed.medical.care.visits.sheet_pages import show_sheet
from p2pmed.medical.insurance.cashier import formatters
from p2pmed.medical.insurance.cashier.added_medicine_pages import add_medicine
from p2pmed.medical.insurance.cashier.after_sale import AfterSale
from p2pmed.medical.insurance.cashier.answers import ReceiptLine
from p2pmed.medical.insurance.cashier.counter import BelongsInRecord
from p2pmed.medical.insurance.cashier.rules import LINES_MAX, Method
from p2pmed.medical.insurance.cashier.service import receipt_shown
from p2pmed.medical.insurance.cashier.unpaid_goods import DispensedToday
from p2pmed.medical.insurance.scheme import counted_name
from p2pmed.medical.pages.downloads import download
from p2pmed.medical.pages.form_page import FormPage, TypedFormFields, add_form
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.pages.storeroom import (
    ButtonResult,
    OperationButton,
    StoreroomForm,
    add_storeroom_page,
    asking_first,
    button_result,
)
from p2pmed.medical.pages.today import picked_day
from p2pmed.medical.record.access.shared_rows import shares_rows
from p2pmed.medical.supply.medicines import Unit
from p2pmed.medical.supply.medicines.formulary import choices_at
from p2pmed.medical.supply.prices import list_currency
from p2pmed.medical.supply.stale_figures import other_givers
from p2pmed.mesh.colleagues import has_lost_admission
from p2pmed.mesh.membership import member
from p2pmed.sentences import say

LINES: Final = 15
"""Of a sale's form. Each appears when the one above it is begun."""
_PAYS: Final = "pays "
"""Begins the name of a tick, before the handles of the hand-overs that it stands for."""
_MAY_BE_WRONG: Final = say(
    "This computer cannot open some of the records, so this total may be wrong."
)


def add_cashier(site: Site) -> None:
    """Register the routes of the cashier's web page, ``/cashier``.

    ``/sell`` has its sale's form alone, with all lines.
    It takes ``?claim=`` for one claim, ``?payer=&visit=`` for a visit's bill, ``?unpaid=`` and
    ``?month=`` for the lists, ``?handover=`` for a day's sheet,
    and ``?receipt=`` to print one again.
    ``?supply=`` shows the bill of a filled prescription.
    A receipt names nobody; ``payer`` says whose name to print on it.
    """

    async def shows(request: web.Request) -> dict[str, Any]:
        node = site.node
        await node.desk.catch_up()
        own = member(node.state(), node.key)
        takes = own is not None and not CARE_ROLES.isdisjoint(own.roles)
        known = {
            "takes": takes,
            "money": money_text,
            "words": formatters,
            "counted_name": counted_name,
        }
        known["absent"] = _absent(site)
        known["is_selling"] = request.path.endswith("/sell")
        if known["is_selling"]:
            nothing = dict.fromkeys(("payer", "visit", "again", "after"))
            return known | nothing | _sale_form(site, request, LINES)
        if listed := await _list(site, request.query):
            return known | listed | {"template": "cashier-lists.html"}
        return known | await _counter(site, request)

    selling = [
        OperationButton("cashier.sell", _sell, success=say("The receipt is signed.")),
        OperationButton("cashier.sell", _total, value="total"),
    ]
    add_storeroom_page(
        site, "/sell", "cashier.html", selling, shows, "item0", readers="cashier.sell"
    )
    buttons = [
        OperationButton("cashier.pay", _pay, success=say("The receipt is signed.")),
        OperationButton("cashier.take", _take, success=say("The receipt is signed.")),
        OperationButton(
            "cashier.paid-before",
            _paid_before,
            success=say("The medicines are marked as already paid."),
        ),
        *selling,
        OperationButton(
            "cashier.return",
            _return,
            success=say("The return is recorded, with a receipt for the refund."),
        ),
        OperationButton(
            "cashier.correct", _correct, success=say("A new receipt replaces the wrong one.")
        ),
        OperationButton("cashier.verify", _verify),
        asking_first(
            _cancel_result,
            OperationButton("cashier.cancel", _cancel, success=say("The receipt is cancelled.")),
        ),
    ]
    add_storeroom_page(
        site, "/cashier", "cashier.html", buttons, shows, "code", readers="cashier.day"
    )
    site.add("/cashier/takings.csv", partial(_takings_file, site), readers="cashier.month")
    path = "/p/{handle}/visit/pay"
    add_form(
        site,
        path,
        show_sheet,
        _pay_visit,
        of="visits",
        does="cashier.take",
        readers="visits.before",
    )
    add_form(site, "/p/{handle}/pay", _ask_amount, _pay_ahead, of="cashier", does="cashier.ahead")


async def _ask_amount(page: FormPage) -> web.StreamResponse:
    """An open bill that is here needs no payment ahead, so the page links to it."""
    node, bill = page.node, None
    with suppress(NotFound, Denied):
        bill = await node.cashier.bill_of(page.named())
    is_of_today = bill is not None and bill.day == day_text(node.desk.days.this_day())
    return page.show(
        "pay-ahead.html",
        person=await page.site.person(page.request, strip=True),
        bill=bill if bill and (bill.is_open or is_of_today) else None,
        currency=(bill and bill.currency) or list_currency(node.state(), own_place(node.desk)),
        methods=formatters.METHODS,
        has_colleagues=shares_rows(node.desk),
        today=day_text(node.desk.days.this_day()),
    )


async def _pay_ahead(page: FormPage) -> None:
    typed, how = page.typed, _how(page.typed)
    del how["over"]
    paid = await page.node.cashier.ahead(
        page.named(),
        typed["amount"],
        day=picked_day(typed["day"]),
        currency=typed["currency"],
        **how,
    )
    receipt, payer = page.site.handles.handle(paid.issued.id), page.request.match_info["handle"]
    raise web.HTTPSeeOther(f"/cashier?receipt={receipt}&payer={payer}")


async def _takings_file(site: Site, request: web.Request) -> web.StreamResponse:
    """A month's takings, with a line for each day, means of payment and currency."""
    month = await site.node.cashier.month(_day(site, request.query.get("month", "")))
    language = site.file_language(request)
    lines = [
        (one.day, each.method, plain_money(each.amount, each.currency), each.currency)
        for one in month.days
        for each in one.takings
    ]
    if month.closed:
        lines.append((site.words(request).gettext(_MAY_BE_WRONG), "", "", ""))
    table = vocabulary("takings", language).table(
        [("date", "method", "amount", "currency"), *lines]
    )
    return await download(
        table, language, "takings", "csv", period=month.first_day, is_template=True
    )


def _absent(site: Site) -> list[str]:
    """The names of this facility's other computers that are not connected."""
    desk = site.node.desk
    connected = desk.peers_with(desk.own_log, 0)
    others = (e for e in other_givers(desk, "") if not has_lost_admission(desk.state(), e))
    return sorted(desk.describe(each).name or "?" for each in others if each not in connected)


def _day(site: Site, typed: str) -> int | None:
    return parse_clinic_date(site.node.desk.days, typed, "date") if typed else None


async def _list(site: Site, requested: Mapping[str, str]) -> dict[str, Any]:
    cashier = site.node.cashier
    if "unpaid" in requested:
        return {"unpaid": await cashier.unpaid(since=_day(site, requested["unpaid"]))}
    if "handover" in requested:
        return {"handover": cashier.day(_day(site, requested["handover"]))}
    if "month" in requested:
        return {"month": await cashier.month(_day(site, requested["month"]))}
    if "supply" in requested:
        return {"bill": await cashier.bill_of_supply(site.handles.patient(requested["supply"]))}
    if "visit" in requested and "payer" in requested:
        patient, visit = (site.handles.patient(requested[each]) for each in ("payer", "visit"))
        return {"bill": await cashier.bill_of(patient, visit)}
    if "payer" in requested and "receipt" not in requested:
        return {"bill": await cashier.bill_of(site.handles.patient(requested["payer"]))}
    return {}


async def _counter(site: Site, request: web.Request) -> dict[str, Any]:
    cashier, requested = site.node.cashier, request.query
    claim, again = (
        site.handles.patient(requested[e]) if e in requested else b"" for e in ("claim", "receipt")
    )
    found = cashier.day(_day(site, requested.get("day", "")))
    payer = site.handles.patient(requested["payer"]) if again and "payer" in requested else b""
    with reads_to("list"):
        shares = [] if claim or again else cashier.open_bills()
        waiting = [(day, e, await cashier.bill_of_claim(e.claim or b"")) for day, e in shares]
    return {
        "payer": await _payer(site, payer) if payer else None,
        "bill": await cashier.due(claim) if claim else None,
        "visit": await cashier.bill_of_claim(claim) if claim else None,
        "again": cashier.receipt(again) if again else None,
        "after": await _after(site, again),
        "found": found,
        "waiting": waiting,
        **_sale_form(site, request, 1),
    }


def _sale_form(site: Site, request: web.Request, lines: int) -> dict[str, Any]:
    """What a sale's form and its receipt show."""
    node, place = site.node, own_place(site.node.desk)
    return {
        "items": node.cashier.items(),
        "offered": choices_at(node.state(), place, site.language(request)),
        "currency": node.cashier.usual_currency(),
        "lines": range(lines),
        "drawn": draw_square_code,
        "unit_for": partial(_unit_of, site),
    }


async def _after(site: Site, receipt: bytes) -> AfterSale | None:
    """``None`` for a receipt that was cancelled, or is another facility's."""
    with suppress(Conflict, Denied):
        return await site.node.cashier.after_sale(receipt) if receipt else None
    return None


def _unit_of(site: Site, claim: bytes | None, line: ReceiptLine, name: str) -> Unit | None:
    """A line's unit, which a receipt does not store, if a medicine's list price says it."""
    if not name or line.listed is None or line.item.isdecimal():
        return None
    medicines = site.node.medicines
    row = medicines.row_of(name)
    if row is None and claim:  # an insurer has its own names
        row = next(filter(None, map(medicines.rows().get, _codes_of(site, claim, line.item))), None)
    return row.unit if row else None


def _codes_of(site: Site, claim: bytes, code: str) -> tuple[str, ...]:
    """The other codes of an item in a claim's product."""
    book = site.node.scheme.book
    product = book.product(judged.product) if (judged := book.claim(claim)) else None
    return product.items[code].also if product and code in product.items else ()


async def _payer(site: Site, payer: bytes) -> object:
    if site.node.patients.is_known(payer):
        return (await site.node.visits._people([payer])).get(payer)
    return site.node.prescriptions.patient_named(payer)


async def _take(site: Site, typed: StoreroomForm) -> ButtonResult:
    try:
        return await _settle(site, typed)
    except BelongsInRecord as refusal:
        assert isinstance(typed, TypedFormFields)  # the page shows this form again
        return await add_medicine(site, typed, refusal)


async def _settle(site: Site, typed: StoreroomForm) -> ButtonResult:
    """Settle a visit's bill; a fee or a test whose price was left empty is free."""
    rows = [(typed[f"item{n}"], typed[f"price{n}"] or typed[f"free{n}"]) for n in range(LINES_MAX)]
    other = typed["other"], typed["other_count"], typed["other_price"]
    is_sold = typed["other"] and not typed["given"]
    rows += [] if is_sold else [other[::2]]
    answer = await site.node.cashier.take(
        site.handles.patient(typed["patient"]),
        visit=site.handles.patient(typed["bill"]),
        prices=tuple(":".join(row) for row in rows if any(row)),
        currency=typed["currency"],
        seen=typed["seen"],
        sold=(":".join(other),) if is_sold else (),
        amount=typed["paid_now"],
        lowered=typed["rest"] or "ask",
        **_how(typed),
    )
    return ButtonResult(done=True, lines=(*answer.goods, *answer.to_do))


async def _paid_before(site: Site, typed: StoreroomForm) -> ButtonResult:
    patient, visit = (site.handles.patient(typed[each]) for each in ("patient", "bill"))
    items = (typed["item"],) if typed["item"] else ()
    await site.node.cashier.paid_before(patient, visit=visit, items=items)
    return ButtonResult(done=True)


async def _pay_visit(page: FormPage) -> None:
    if (result := await _take(page.site, page.typed)).lines:
        if result.done:
            page.done()
        page.results["sold_goods"] = result.lines
        return
    query = f"?{page.request.query_string}" if page.request.query_string else ""
    raise web.HTTPSeeOther(f"/p/{page.request.match_info['handle']}/visit/slip{query}")


def _how(typed: StoreroomForm) -> dict[str, Any]:
    method = next((each for each in Method if each.value == typed["method"]), Method.CASH)
    return {"method": method, "reference": typed["reference"], "over": bool(typed["over"])}


async def _pay(site: Site, typed: StoreroomForm) -> ButtonResult:
    claim = site.handles.patient(typed["claim"])
    answer = await site.node.cashier.pay(claim, amount=typed["amount"], **_how(typed))
    receipts = [each for each in (answer.issued, answer.rest) if each]
    return ButtonResult(done=True, lines=answer.to_do, found=receipts)


def _sale_lines(typed: StoreroomForm) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """The lines that are filled in, and their lots. Raises ``Invalid`` if there is none."""
    rows = {n: [typed[f"{name}{n}"] for name in ("item", "count", "price")] for n in range(LINES)}
    if not (filled := [n for n, row in rows.items() if any(row)]):
        raise Invalid(say("Enter what is sold."))
    return tuple(":".join(rows[n]) for n in filled), tuple(typed[f"lot{n}"].strip() for n in filled)


async def _total(site: Site, typed: StoreroomForm) -> ButtonResult:
    (lines, lots), has_left = _sale_lines(typed), bool(typed["already_left"])
    return ButtonResult(
        found=await site.node.cashier.quote(lines, lots, typed["currency"], already_left=has_left)
    )


async def _sell(site: Site, typed: StoreroomForm) -> ButtonResult:
    lines, lots = _sale_lines(typed)
    try:
        answer = await site.node.cashier.sell(
            lines=lines,
            currency=typed["currency"],
            pays=_ticked_hand_overs(site, typed),
            already_left=bool(typed["already_left"]),
            new_sale=bool(typed["new_sale"]),
            lots=lots,
            other_medicine=bool(typed["other_medicine"]),
            short=bool(typed["short"]),
            **_how(typed),
        )
    except DispensedToday as asked:
        # Ticks take the place of the hint, which has ids.
        equal = [(e, await _payer(site, e.patient)) for e in asked.equal if e.patient]
        return ButtonResult(fault=Conflict(asked.sentence, code=asked.code), found=equal)
    return ButtonResult(done=True, lines=(*answer.goods, *answer.to_do), found=[answer.issued])


def _ticked_hand_overs(site: Site, typed: StoreroomForm) -> tuple[bytes, ...]:
    ticked = (name.split()[1:] for name in typed if name.startswith(_PAYS) and typed[name])
    return tuple(site.handles.patient(each) for some in ticked for each in some)


async def _return(site: Site, typed: StoreroomForm) -> ButtonResult:
    rows = ((n, typed[f"back{n}"].strip(), typed[f"refund{n}"]) for n in range(1, LINES_MAX))
    lines = {
        n: f"{n}:{count or 0}:{refund}" for n, count, refund in rows if count.strip("0") or refund
    }
    answer = await site.node.cashier.take_back(
        site.handles.patient(typed["receipt"]),
        lines=tuple(lines.values()) or ("1:0:",),  # which asks how many
        lots=tuple(typed[f"from{n}"] for n in lines),
        restock=typed["goods"] == "shelf",
        method=_how(typed)["method"] if typed["method"] else None,
        reference=typed["reference"],
    )
    return ButtonResult(done=True, lines=answer.goods, found=[answer.issued])


async def _correct(site: Site, typed: StoreroomForm) -> ButtonResult:
    answer = await site.node.cashier.correct(
        site.handles.patient(typed["receipt"]),
        prices=tuple(f"{n}:{e}" for n in range(1, LINES_MAX) if (e := typed[f"right{n}"].strip())),
        method=_how(typed)["method"] if typed["method"] else None,
        reference=typed["reference"],
        over=bool(typed["over"]),
    )
    return ButtonResult(done=True, found=[answer.issued, *answer.others])


async def _cancel_result(site: Site, typed: StoreroomForm) -> list[str]:
    """A bill that was paid on two computers has asked its own question."""
    sale = await _after(site, site.handles.patient(typed["receipt"])) if typed["asks"] else None
    return sale.cancel_result() if sale else []


async def _cancel(site: Site, typed: StoreroomForm) -> ButtonResult:
    answer = await site.node.cashier.cancel(site.handles.patient(typed["receipt"]), "typing-error")
    result = button_result(answer)
    return (
        ButtonResult(done=True, lines=answer.goods, found=answer.reversals)
        if result.done
        else result
    )


async def _verify(site: Site, typed: StoreroomForm) -> ButtonResult:
    desk = site.node.desk
    is_sure = await desk.asking.ask(receipt_shown(desk, typed["code"]), force=True)
    found = site.node.cashier.verify(typed["code"]).issued
    return ButtonResult(found=[found], fault=None if is_sure else Conflict(INCOMPLETE))
