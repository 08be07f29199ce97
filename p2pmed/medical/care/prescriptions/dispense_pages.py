"""Prescriptions at the counter: read the sheet, give all or part, print the label: ``/dispense``.

Rule: what is not to be given has no button to go on, and says what to do instead. The code of a
sheet opens the prescription, so it travels in forms and stands in no address.
"""

from __future__ import annotations

from contextlib import suppress
from functools import partial
from typing import Any

from aiohttp import web

from p2pmed.errors import Conflict, NotFound, P2pmedError
from p2pmed.functions.answers import Written
from p2pmed.functions.desk import Desk
from p2pmed.functions.typed_lookups import day_text, own_place
from p2pmed.functions.typed_numbers import count_or_all
from p2pmed.medical.care.prescriptions.answers import Gave, Shown
from p2pmed.medical.care.prescriptions.formatters import NO_ANSWER
from p2pmed.medical.care.prescriptions.questions import BoxUnseen
from p2pmed.medical.care.prescriptions.shelf_lots import (
    in_units,
    other_form_in_stock,
    proposed_lots,
    short_stock,
)
from p2pmed.medical.pages.desks import desks_of
from p2pmed.medical.pages.form_page import FormPage, add_form
from p2pmed.medical.pages.recalls import recalled_and_sold, recalled_on_shelf, recalled_to_call
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.supply.medicines import FREE_COMPLAINTS, Against, BarredLot, is_caveat
from p2pmed.medical.supply.shops import is_unanswered
from p2pmed.values import Redacted


class Done(Redacted, kw_only=True):
    """What came of the last press of a button."""

    what: str = ""
    """As a code of the template."""
    gave: Gave | None = None
    fault: P2pmedError | None = None
    asks_about_count: bool = False
    """An undo waits, because the lot was counted since."""

    @property
    def asks_for_box(self) -> bool:
        """Whether somebody has to look at the sheet first."""
        return isinstance(self.fault, BoxUnseen)

    @property
    def is_barred_lot(self) -> bool:
        """Whether only the lot was refused, so that another may be given."""
        return isinstance(self.fault, BarredLot)

    @property
    def against(self) -> Against | None:
        """An allergy that the prescriber has not answered for."""
        return self.fault if isinstance(self.fault, Against) else None


def add_dispensing(site: Site) -> None:
    """The page and its forms."""
    add_form(site, "/dispense", _page, _press, "code", of="prescription", does="prescription.give")


async def _press(page: FormPage) -> None:
    page.results["done"] = await _do(page)


async def _do(page: FormPage) -> Done:
    prescriptions, code, action = page.node.prescriptions, page.typed["code"], page.typed["act"]
    if action == "give":
        gave = await prescriptions.give(
            code,
            await _quantity(page),
            medicine=page.typed["medicine"],
            reason=page.typed["reason"],
            because=page.typed["because"],
            lot=page.typed["lot"].strip(),
            short=bool(page.typed["short"]),
            box_empty="empty" in page.typed,
            scan=tuple(filter(None, map(str.strip, page.typed["packs"].splitlines()))),
        )
        return _outcome("given", gave)
    if action == "hold":
        return _outcome("held", await prescriptions.hold(code))
    if action == "close":
        return _outcome("closed", await prescriptions.close(code, "not-wanted"))
    if action == "undo" and not page.typed["agreed"] and prescriptions.undo_result(code).counted:
        return Done(asks_about_count=True)
    if action in ("release", "undo"):
        written = prescriptions.release if action == "release" else prescriptions.undo
        return _outcome(action, Written(receipt=await written(code)))
    return Done()


async def _quantity(page: FormPage) -> int:
    node, typed, text = page.node, page.typed, page.typed["quantity"]
    # Scanned packs need not have the size of the loose boxes.
    if any(map(str.isalpha, text)) and not typed["packs"]:
        shown = await node.prescriptions.look_up(typed["code"])
        text = in_units(
            node.desk, node.medicines, shown, text, substitute=typed["medicine"], lot=typed["lot"]
        )
    return count_or_all(text)


def _outcome(what: str, answer: Written) -> Done:
    """Raises ``Conflict`` with the ledger's words where it refuses."""
    if not answer.receipt.verdict.applied:
        raise Conflict(answer.receipt.meaning, code="refused")
    return Done(what=what, gave=answer if isinstance(answer, Gave) else None)


async def _page(page: FormPage) -> web.StreamResponse:
    found: Shown | None = None
    if page.typed["code"]:
        try:
            found = await page.node.prescriptions.look_up(page.typed["code"])
        except P2pmedError as error:
            page.fault, page.results = page.fault or error, {}
    node = page.node
    lots, barred = await proposed_lots(node.desk, node.medicines, found) if found else ([], None)
    return page.show(
        "dispense.html",
        done=Done(fault=page.fault),
        rx=found,
        lots=lots,
        barred=barred,
        other_form=other_form_in_stock(node.medicines, found) if found else "",
        on_shelf=short_stock(node.desk, node.medicines, found) if found else None,
        **({} if page.typed["code"] else await _recalls(page.site)),
        asks_shop=is_unanswered(node.desk),
        no_answer=NO_ANSWER,
        is_for_prescriber=_is_for_prescriber,
        here=own_place(node.desk),
        is_on_counter=found is not None and _is_given_today(node.desk, found),
        undo_result=partial(_undo_result, page),
        waiting=None if found else await page.node.prescriptions.listed(),
    )


def _undo_result(page: FormPage) -> tuple[str, ...]:
    with suppress(NotFound):  # the ledger has refused the dispensing
        return page.node.prescriptions.undo_result(page.typed["code"]).lines
    return ()


def _is_given_today(desk: Desk, found: Shown) -> bool:
    """Whether its last supply was made here today, and so may still be taken back."""
    today = own_place(desk), day_text(desk.days.this_day())
    return any((each.place, each.day) == today for each in found.gifts[-1:])


def _is_for_prescriber(gap: str) -> bool:
    """A pharmacist can do nothing about these. An unconfirmed table was compared all the same."""
    return is_caveat(gap) or gap == FREE_COMPLAINTS


async def _recalls(site: Site) -> dict[str, Any]:
    """This is a pharmacist's first page. Those who use *Today* find the recalls there."""
    has_today = "/today" in desks_of(site.node)
    sold = await site.node.messages.recalled_sales()  # *Today* knows no customers
    if has_today and site.may("messages.due"):
        return {"sold_lots": sold}
    return {
        "sold_lots": sold,
        "sold_recalls": await recalled_and_sold(site.node) if site.may("drugs.patients") else (),
        "recalled_stock": recalled_on_shelf(site.node) if site.may("stock.move") else (),
        "recalled": recalled_to_call(site.node),
        "loose_lots": [e for e in await site.node.messages.recalled_goods() if e not in sold],
    }
