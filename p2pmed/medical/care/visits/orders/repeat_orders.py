"""Build orders that repeat a chart's medicines as last dispensed or prescribed. Pure.

The form's *Same* checkbox asks for these.
"""

from __future__ import annotations

from collections.abc import Container, Mapping, Sequence
from itertools import filterfalse
from typing import Any, TypeAlias

from p2pmed.errors import Invalid
from p2pmed.medical.care.prescriptions import is_own_request
from p2pmed.medical.fhir.common_elements import resource_status
from p2pmed.medical.fhir.display.values import dosage_text
from p2pmed.medical.fhir.dose_timing import figure, inner
from p2pmed.medical.patient.chart import (
    Chart,
    ChartItem,
    dosages_of,
    orders_of,
    without_extra_doses,
)
from p2pmed.medical.record.origins import is_dose_under_order
from p2pmed.medical.supply.medicines import (
    Frequency,
    MedicationOrder,
    MedicineLookup,
    MedicineOrder,
    Part,
    ProductOrder,
    StoredMedicine,
    Unit,
    booking_of,
    entered_in,
    is_deducted,
    is_dispense_done,
    is_free_text,
    is_repeatable,
    is_unedited,
    marks_of,
    medicine_order_in,
    read_medicine_order,
    stored_infusions,
    with_days,
)
from p2pmed.sentences import say
from p2pmed.values import replace

Members: TypeAlias = Mapping[str, Any]


def _unlisted(name: str, unit: Unit | None) -> None:
    return None


def _last(chart: Chart, name: str) -> ChartItem | None:
    known = (e for e in without_extra_doses(chart.medicines) if e.name == name)
    return max(known, key=lambda each: each.day, default=None)


def infusion_of(chart: Chart, name: str) -> str:
    """The infusion into which a medicine of the chart was last mixed; empty if into none."""
    last = _last(chart, name)
    return medicine_order_in(last.resource, name).order.added_to if last else ""


def additives_in(chart: Chart, name: str) -> list[str]:
    """The medicines that were mixed into the last supply of an infusion, and were not stopped."""
    bag = _last(chart, name)
    names = dict.fromkeys(each.name for each in without_extra_doses(chart.medicines))
    since = (e for each in names if bag and (e := _last(chart, each)) and e.day >= bag.day)
    return [e.name for e in since if not e.ended and infusion_of(chart, e.name) == name]


def repeats(
    chart: Chart,
    ticked: Sequence[str],
    stopped: Container[str] = (),
    new: Sequence[MedicationOrder] = (),
    row_of: MedicineLookup = _unlisted,
) -> list[Part]:
    """Build repeat orders for the chart's medicines that the user ticked as *Same*.

    An infusion is repeated whole, whichever of its parts is ticked.
    An additive that is ``stopped`` or replaced by one of ``new`` is left out. Raises
    ``Invalid`` for an additive whose bag is stopped.
    """
    replaced = {each.replaces: each.medicine for each in new}
    answered, found = marks_of(chart, ticked), dict[tuple[str, int], Part]()
    for name in ticked:
        bag = infusion_of(chart, name) or name
        if bag in stopped and bag != name:
            raise Invalid(say("{0} is added to the infusion {1}, which is stopped", name, bag))
        for part, (order, number) in _with_infusion(chart, name, bag, row_of):
            if part == name or not (part in stopped or part in replaced):
                into = order.added_to and replaced.get(order.added_to, order.added_to)
                again = replace(order, added_to=into, is_repeat=True, answered=answered)
                found[part, number] = Part(again, number)
    return [*found.values()]


def _with_infusion(
    chart: Chart, name: str, bag: str, row_of: MedicineLookup
) -> list[tuple[str, Part]]:
    """The repeats of a medicine and of the rest of its infusion, by their names on the chart."""
    parts = [bag, *additives_in(chart, bag)]
    if name not in parts:
        parts = [bag, name]
    elif several := _several_bags(chart, bag, row_of):
        return [(each.order.medicine, each) for each in several if each.order.medicine in parts]
    known = (each for each in parts if each == name or _last(chart, each))
    return [(each, Part(repeated(chart, each, row_of))) for each in known]


def _several_bags(chart: Chart, name: str, row_of: MedicineLookup) -> list[Part]:
    """The infusions of one name, if their last visit gave several: no additive changes its bag."""
    last = _last(chart, name)
    visit = last.resource.get("context") if last else None
    given = [e for _, e in chart.records if visit and e.get("context") == visit]
    given = [*filterfalse(is_dose_under_order, filter(is_dispense_done, given))]
    groups = ([given[at] for at in each] for each in stored_infusions(given))
    orders = [each for each in groups if medicine_order_in(each[0]).name == name]
    return _numbered(orders, row_of) if orders[1:] and max(map(len, orders)) > 1 else []


def _numbered(infusions: Sequence[Sequence[Members]], row_of: MedicineLookup) -> list[Part]:
    numbered = enumerate(infusions, 1)
    return [Part(_again(each, "", row_of), number) for number, some in numbered for each in some]


def _source(chart: Chart, name: str) -> ChartItem | None:
    """The record that says how a medicine was last ordered, handed out or said to be taken."""
    known = [e for e in without_extra_doses(chart.medicines) if e.name == name]
    given = [e for e in known if e.is_supply]
    here = max((e.day for e in given if not orders_of(e.resource)), default="")
    ordered = [e for e in known if e.day > here and _is_dosed_order(e)]
    return max(ordered or given or known, key=lambda each: each.day, default=None)


def _is_dosed_order(item: ChartItem) -> bool:
    is_open = resource_status(item.resource) in ("active", "completed")
    return item.is_order and is_open and bool(dosages_of(item.resource))


def words_only(chart: Chart, name: str, row_of: MedicineLookup = _unlisted) -> str:
    """A medicine's dosage in words, if no order can repeat it; else empty.

    So it is with another program's that was read only in part, and after the list has changed the
    product's strength or unit.
    """
    last = _source(chart, name)
    if last is None or not dosages_of(last.resource):
        return ""
    members = with_days(last.resource)
    stored = medicine_order_in(members, name, row_of)
    if stored.is_coded:
        is_same = _is_same_product(
            stored.order, read_medicine_order(entered_in(members, name), row_of)
        )
        is_same &= is_unedited(members, stored.order) or is_repeatable(members, stored)
    else:
        is_same = _is_ours(members) or is_repeatable(members, stored)
    return "" if is_same else dosage_text(dosages_of(members)) or "?"


def _is_same_product(given: MedicineOrder, now: ProductOrder) -> bool:
    """Whether the same dose is as much of the substance today, as far as both are known."""
    before, after = (each.product for each in (given, now.order))
    if given.dose is None or now.order.dose is None:
        return given.dose is None
    pairs = (
        (given.at_once(), now.order.at_once()),
        (given.at_once(iu=True), now.order.at_once(iu=True)),
        (before.parts, after.parts),
    )
    return all(old == new for old, new in pairs if old and new)


def _is_ours(members: Members) -> bool:
    """Whether p2pmed wrote it: as a prescription, out of the stock, or in its own sentences."""
    return is_free_text(members) or is_own_request(members) or is_deducted(members)


def repeated(chart: Chart, name: str, row_of: MedicineLookup = _unlisted) -> MedicationOrder:
    """The order that repeats a chart's medicine as it was last handed out or prescribed.

    Raises ``Invalid`` if its dosage stays words.
    """
    if words_only(chart, name, row_of):
        raise Invalid(say("{0}: its dosage cannot be copied. Choose Change, and enter it.", name))
    source = _source(chart, name)
    if source is None:
        return MedicationOrder(medicine=name)
    order = _again(source.resource, name, row_of)
    if not (source.is_order and dosages_of(source.resource)):
        return order
    if not is_own_request(source.resource):  # without its days, no pharmacy could fill it
        return replace(order, at_pharmacy=bool(order.days))
    return replace(order, at_pharmacy=True, amount=_prescribed(source.resource, order, row_of))


def _again(members: Members, name: str, row_of: MedicineLookup) -> MedicationOrder:
    """A record's order from today on, without its skin test, which was that day's.

    A lasting one that had steps goes on at its last dose.
    """
    order = replace(entered_in(members, name, row_of), start=None, skin_test=None)
    if order.lasting and order.steps:
        times = [*filter(None, (order.times, *(each.times for each in order.steps)))]
        days = order.days + sum(each.days for each in order.steps)
        last = {"dose": order.steps[-1].dose, "times": times[-1] if times else 0}
        order = replace(order, **last, days=days, steps=())
    return replace(
        order, amount=_dispensed_items(members, medicine_order_in(members, name, row_of), order)
    )


def _dispensed_items(
    members: Members, stored: StoredMedicine, order: MedicationOrder
) -> int | None:
    """The typed amount to hand out again; ``None`` leaves it to the dose."""
    if not (order.amount and (booking_of(members) or stored.is_coded)):
        return None
    is_typed = not (stored.gtin or orders_of(members)) and _is_rounded_up(
        order.amount, stored.order
    )
    return order.amount if is_typed or _needs_amount(order) else None


def _is_rounded_up(amount: int, order: MedicineOrder) -> bool:
    """More than the doses need, as a whole box is. Less was that day's shortage or leftovers."""
    return amount > order.proposed and not order.steps


def _prescribed(request: Members, order: MedicationOrder, row_of: MedicineLookup) -> int | None:
    """The prescribed amount, where no dose says it and it is counted as it was."""
    amount = inner(inner(request, "dispenseRequest"), "quantity")
    count, unit = (
        int(figure(amount.get("value"))),
        read_medicine_order(order, row_of).order.product.unit,
    )
    is_kept = _needs_amount(order) or _is_rounded_up(
        count, medicine_order_in(with_days(request), "", row_of).order
    )
    return count if count and amount.get("unit") == unit.word(count) and is_kept else None


def _needs_amount(order: MedicationOrder) -> bool:
    is_timed = order.days or order.frequency == Frequency.ONCE
    return (
        order.frequency == Frequency.AS_NEEDED or isinstance(order.dose, str | None) or not is_timed
    )
