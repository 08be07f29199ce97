"""Hand out a medicine that was typed on a bill's form, with its checks and into the record."""

from __future__ import annotations

from p2pmed.errors import Conflict
from p2pmed.functions.partly_saved import recovered
from p2pmed.medical.insurance.cashier.answers import VisitBill
from p2pmed.medical.insurance.cashier.counter import BelongsInRecord, SoldItem
from p2pmed.medical.pages.form_page import TypedFormFields
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.pages.storeroom import ButtonResult, button_result
from p2pmed.medical.supply.medicines import Against, formatters
from p2pmed.sentences import say


async def add_medicine(
    site: Site, typed: TypedFormFields, refusal: BelongsInRecord
) -> ButtonResult:
    """Give the goods that a receipt refused, and leave the form ready to sign the longer bill."""
    if not (site.may("medicines.give") and refusal.goods.quantity):
        raise refusal
    recovered()
    patient, visit = (site.handles.patient(typed[each]) for each in ("patient", "bill"))
    before = await site.node.cashier.bill_of(patient, visit)
    try:
        lines = await _give(site, patient, refusal.goods, typed["other"])
    except Against as error:  # this form has no field for a reason or a second person
        raise Conflict(
            error.sentence, hint="to respond to this warning, open “Give medicine”"
        ) from None
    _keep_prices(typed, before, await site.node.cashier.bill_of(patient, visit))
    typed.update(other="", other_count="", other_price="", seen="")
    return ButtonResult(
        lines=(
            say("The medicine is in the record and on today’s bill. Now sign the receipt."),
            *lines,
        )
    )


async def _give(site: Site, patient: bytes, goods: SoldItem, scanned: str) -> tuple[str, ...]:
    """Return what the giver must know, such as the lot to take and what was not checked."""
    if goods.scan is None:
        give = site.node.medicines.give
        given = await give(patient, goods.item, quantity=goods.quantity, lot=goods.lot)
        lines, name = button_result(given, formatters.given).lines, given.check.medicine
        return tuple(each for each in lines if each not in (name, given.check.quantity))
    pack = await site.node.drugs.dispense(scanned, None, patient)
    if not pack.receipt.verdict.applied:
        raise Conflict(pack.receipt.meaning, code="refused")
    return tuple(say("not checked: {0}", say(each)) for each in pack.unchecked)


def _keep_prices(typed: TypedFormFields, before: VisitBill, after: VisitBill) -> None:
    """Name each typed price after its record, since the new line shifts the fields' numbers."""
    rows = [name.removeprefix("item") for name in typed if name.startswith("item")]
    known = {each.record for each in before.lines}
    for line in (each for each in after.lines if each.unpaid_units):
        if line.record not in known:
            typed[f"kept{line.record.hex()}"] = typed["other_price"]
        elif row := next((each for each in rows if typed[f"item{each}"] == line.item), ""):
            rows.remove(row)
            typed[f"kept{line.record.hex()}"] = typed[f"price{row}"]
