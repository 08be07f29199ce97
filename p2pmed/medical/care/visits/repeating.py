"""Build orders that repeat a chart's medicines as last dispensed or prescribed. Pure.

The form's *Same* checkbox asks for these.
"""

from __future__ import annotations

import re
from collections.abc import Container, Mapping, Sequence
from typing import Any

from p2pmed.errors import Invalid
from p2pmed.medical.care.prescriptions import is_own_request
from p2pmed.medical.fhir.display.parts import objects, worded
from p2pmed.medical.fhir.display.values import dosage_text
from p2pmed.medical.fhir.reading import status_of
from p2pmed.medical.patient.chart import Chart, Item, orders_of
from p2pmed.medical.patient.chart.medicines import dosages_of, ordered_days
from p2pmed.medical.patient.chart.treatments import says_lasting
from p2pmed.medical.supply.medicines.dosage import (
    days_json,
    further_directions,
    going_on,
    is_understood,
    wish_in,
)
from p2pmed.medical.supply.medicines.fhir import booking_of, is_deducted, is_handed_out
from p2pmed.medical.supply.medicines.infusions import stored_infusions
from p2pmed.medical.supply.medicines.orders import Frequency
from p2pmed.medical.supply.medicines.reading import product_of
from p2pmed.medical.supply.medicines.repeats import marks_of
from p2pmed.medical.supply.medicines.stored import order_in
from p2pmed.medical.supply.medicines.wishes import Wish
from p2pmed.sentences import Sentence, say
from p2pmed.values import replace


def _last(chart: Chart, name: str) -> Item | None:
    known = (e for e in (*chart.medicines.items, *chart.medicines.past) if e.name == name)
    return max(known, key=lambda each: each.day, default=None)


def infusion_of(chart: Chart, name: str) -> str:
    """The infusion into which a medicine of the chart was last mixed; empty if into none."""
    last = _last(chart, name)
    return wish_in(last.resource, name).added_to if last else ""


def additives_in(chart: Chart, name: str) -> list[str]:
    """The medicines that were mixed into the last supply of an infusion, and were not stopped."""
    bag = _last(chart, name)
    names = dict.fromkeys(each.name for each in (*chart.medicines.items, *chart.medicines.past))
    since = (e for each in names if bag and (e := _last(chart, each)) and e.day >= bag.day)
    return [e.name for e in since if not e.ended and wish_in(e.resource, e.name).added_to == name]


def repeats(
    chart: Chart, ticked: Sequence[str], stopped: Container[str] = (), new: Sequence[Wish] = ()
) -> list[Wish]:
    """Build repeat orders for the chart's medicines that the user ticked as *Same*.

    An infusion is repeated whole, whichever of its parts is ticked.
    An additive that is ``stopped`` or replaced by one of ``new`` is left out. Raises
    ``ConfigError`` for an additive whose bag is stopped.
    """
    replaced = {each.instead: each.medicine for each in new}
    answered = marks_of(chart, ticked)
    found: dict[tuple[str, int], Wish] = {}
    for name in ticked:
        bag = infusion_of(chart, name) or name
        if bag in stopped and bag != name:
            raise Invalid(say("{0} runs in {1}, which is stopped", name, bag))
        additives = additives_in(chart, bag)
        parts = [bag, *additives] if name in (bag, *additives) else [bag, name]
        wishes = _several_bags(chart, bag) if name in (bag, *additives) else []
        wishes = wishes or [repeated(chart, e) for e in parts if e == name or _last(chart, e)]
        for wish in wishes:
            part = wish.medicine
            if part == name or (part in parts and not (part in stopped or part in replaced)):
                into = wish.added_to and replaced.get(wish.added_to, wish.added_to)
                again = replace(wish, added_to=into, is_repeat=True, answered=answered)
                found[part, wish.infusion] = again
    return [*found.values()]


def _several_bags(chart: Chart, name: str) -> list[Wish]:
    """The infusions of one name, if their last visit gave several: no additive changes its bag."""
    last = _last(chart, name)
    visit = last.resource.get("context") if last else None
    given = [
        e for _, e in chart.records if visit and e.get("context") == visit and is_handed_out(e)
    ]
    orders = [[wish_in(given[at]) for at in each] for each in stored_infusions(given)]
    orders = [each for each in orders if each[0].medicine == name]
    if len(orders) < 2 or not any(each[1:] for each in orders):
        return []
    return [replace(e, infusion=number) for number, some in enumerate(orders, 1) for e in some]


def _source(chart: Chart, name: str) -> Item | None:
    """The record that says how a medicine was last ordered, handed out or said to be taken."""
    known = [e for e in (*chart.medicines.items, *chart.medicines.past) if e.name == name]
    given = [e for e in known if e.is_supply]
    here = max((e.day for e in given if not orders_of(e.resource)), default="")
    ordered = [e for e in known if e.day > here and _is_dosed_order(e)]
    return max(ordered or given or known, key=lambda each: each.day, default=None)


def _is_dosed_order(item: Item) -> bool:
    is_open = status_of(item.resource) in ("active", "completed")
    return item.is_order and is_open and bool(dosages_of(item.resource))


def words_only(chart: Chart, name: str) -> str:
    """Another program's dosage of a medicine, if no order of ours says the same; else empty."""
    last = _source(chart, name)
    if last is None or not dosages_of(last.resource) or _is_ours(last.resource):
        return ""
    members = _with_days(last.resource)
    if is_understood(members, order_in(members, name).order):
        return ""
    return dosage_text(dosages_of(members)) or "?"


def _is_ours(members: Mapping[str, Any]) -> bool:
    """Whether p2pmed wrote it: as a prescription, out of the stock, or in its own sentences."""
    texts = (worded(each, "text") for each in dosages_of(members))
    is_worded = any(isinstance(each, Sentence) for each in texts)
    return is_worded or is_own_request(members) or is_deducted(members)


def _with_days(members: Mapping[str, Any]) -> Mapping[str, Any]:
    days = ordered_days(members)
    return {**members, "daysSupply": days_json(days)} if days else members


def repeated(chart: Chart, name: str) -> Wish:
    """The order that repeats a chart's medicine as it was last handed out or prescribed.

    Raises ``ConfigError`` if its dosage stays words.
    """
    if words_only(chart, name):
        raise Invalid(say("{0}: its dosage cannot be copied. Choose Change, and enter it.", name))
    source = _source(chart, name)
    last = source.resource if source else {}
    if not dosages_of(last):  # a typed line says its dose itself
        wish = Wish(medicine=name, lasting=says_lasting(last))
    elif source and source.is_order:
        return _prescribed_again(last, name)
    else:
        wish = replace(going_on(wish_in(last, name)), start="")
        wish = wish if _is_ours(last) else replace(wish, directions=_sender_words(last, wish))
    is_counted = booking_of(last) and _needs_amount(wish)
    return replace(wish, quantity=_count_in(last.get("quantity"))) if is_counted else wish


def _sender_words(members: Mapping[str, Any], wish: Wish) -> str:
    """Another program's text goes along, since it may say more than its codes."""
    return ", ".join(dict.fromkeys(filter(None, (further_directions(members), wish.directions))))


def _prescribed_again(request: Mapping[str, Any], name: str) -> Wish:
    wish = replace(wish_in(_with_days(request), name), directions=further_directions(request))
    if not is_own_request(request):  # without its days, no pharmacy could fill it
        return replace(wish, elsewhere=bool(wish.days))
    supplies = (each.get("quantity") for each in objects([request.get("dispenseRequest")]))
    amount, wish = next(iter(objects([*supplies])), {}), replace(wish, elsewhere=True)
    count = _count_in(amount)
    is_same_unit = amount.get("unit") == product_of(None, name, wish.dose).unit.word(count)
    return replace(wish, quantity=count) if is_same_unit and _needs_amount(wish) else wish


def _count_in(quantity: Any) -> int:
    """The whole number of a FHIR Quantity; 0 if it has none."""
    count = next((str(each.get("value")) for each in objects([quantity])), "")
    return int(count) if re.fullmatch(r"[0-9]{1,6}", count) else 0


def _needs_amount(wish: Wish) -> bool:
    return wish.frequency == Frequency.AS_NEEDED or not (wish.dose and wish.days)
