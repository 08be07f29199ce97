"""Groups an infusion bag and its additives, to be given, blocked and undone as one order. Pure.

Each product has a record of its own, for stock and bill; an additive's record names its bag.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from datetime import date
from typing import Any, Final

from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.patient.chart import SourceRecord
from p2pmed.medical.supply.medicines.checks import SafetyFinding
from p2pmed.medical.supply.medicines.fhir import INFUSION
from p2pmed.medical.supply.medicines.gate import CheckedMedicine
from p2pmed.medical.supply.medicines.ordered_product import ProductOrder
from p2pmed.medical.supply.medicines.orders import Frequency, Schedule
from p2pmed.medical.supply.medicines.parts import grouped
from p2pmed.medical.supply.medicines.stored_medication import medicine_order_in
from p2pmed.medical.supply.medicines.tables import FindingLevel
from p2pmed.sentences import say
from p2pmed.values import asdict, replace

WAITS: Final = say("It waits for its infusion, which was not given.")
WAITS_FOR_ADDITIVE: Final = say("It waits for its additive, which was not given.")


def infusions_in(products: Sequence[ProductOrder]) -> list[list[int]]:
    """Group the indexes of products into orders: a bag with its additives, or one medicine."""
    return grouped([(each.medicine, each.added_to, each.infusion) for each in products])


def with_infusions(products: Sequence[ProductOrder]) -> list[ProductOrder]:
    """Medicines of one step, each additive running with the infusion among them."""
    bags = {at: products[bag].order for bag, *mixed in infusions_in(products) for at in mixed}
    runs = {at: Schedule(e.frequency, e.times, e.every, e.days) for at, e in bags.items()}
    return [running_with(each, runs.get(at)) for at, each in enumerate(products)]


def running_with(additive: ProductOrder, infusion: Schedule | None) -> ProductOrder:
    """An additive runs with its infusion, unless it has its own frequency or days."""
    own = additive.order
    if infusion is None or own.times or own.days or own.frequency or own.unread:
        return additive
    is_daily = infusion.frequency in (None, Frequency.DAILY)
    is_pair = infusion.frequency is Frequency.MORNING_AND_EVENING
    order = replace(own, **asdict(infusion), evening=own.dose if is_pair else None)
    said = {
        "frequency": "" if is_daily else infusion.frequency,
        "times": infusion.times * bool(order.frequency),
    }
    entered = replace(additive.entered, **asdict(infusion) | said)
    return replace(additive, order=order, entered=entered, in_line=additive.in_line - {"days"})


def with_whole_infusions(
    held: Sequence[CheckedMedicine], every: Sequence[CheckedMedicine]
) -> list[CheckedMedicine]:
    """Extend a list of blocked medicines with the other ingredients of the same infusions.

    Each is added with a reason.
    """
    found, products = [*held], [each.ordered for each in every]
    blocked = [each.ordered for each in held]
    for order in infusions_in(products):
        if any(products[at] in blocked for at in order):
            found += (waiting(every[at]) for at in order if products[at] not in blocked)
    return found


def waiting(part: CheckedMedicine) -> CheckedMedicine:
    """Block an infusion's bag or additive because a safety check blocked another of its parts."""
    text = WAITS if part.ordered.added_to else WAITS_FOR_ADDITIVE
    return replace(
        part, whole=part.whole.plus([SafetyFinding(level=FindingLevel.ASK, text=text)], ())
    )


def undone_with(
    record: bytes, given: Sequence[SourceRecord], product: Callable[[str], str]
) -> list[SourceRecord]:
    """Find the other dispensings of the same infusion, which must be undone with ``record``.

    Those are the parts of its infusion that were saved with it; and for a bag, the additives that
    were given later and have no other. ``product`` gives all names of a product the same text.
    """
    own = next((members for key, members in given if key == record), None)
    if own is None:
        return []
    beside = [each for each in given if _saved_with(own, each[1])]
    orders = ([beside[at] for at in each] for each in stored_infusions([e for _, e in beside]))
    order = next((each for each in orders if (record, own) in each), [(record, own)])
    bag, others = order[0][1], [each for each in given if each not in order]
    if not medicine_order_in(bag).order.added_to:
        name = product(medicine_order_in(bag).name)
        bags = [each for _, each in others if product(medicine_order_in(each).name) == name]
        order += (
            (key, each)
            for key, each in others
            if (into := medicine_order_in(each).order.added_to)
            and product(into) == name
            and _runs_at(bag, each)
            if not any(_runs_at(other, each) for other in bags)
        )
    return [each for each in order if each[0] != record]


def stored_infusions(given: Sequence[Mapping[str, Any]]) -> list[list[int]]:
    """Group one visit's stored dispensings into infusions and single medicines."""
    stored = [*map(medicine_order_in, given)]
    bags = [each.order.added_to for each in stored]
    # The name of a pack's record goes on with its dose.
    names = [next((e for e in bags if e and o.name.startswith(f"{e}, ")), o.name) for o in stored]
    return grouped([*zip(names, bags, map(_number_of, given), strict=True)])


def _number_of(dispense: Mapping[str, Any]) -> int:
    """The number that a stored part shares with the rest of its infusion; 0 if it has none."""
    ours = (e for e in json_objects(dispense.get("identifier")) if e.get("system") == INFUSION)
    said = text_or_empty(next(ours, {}).get("value"))
    with suppress(ValueError):
        return int.from_bytes(bytes.fromhex(said))
    return 0


def _saved_with(one: Mapping[str, Any], other: Mapping[str, Any]) -> bool:
    return one is other or bool(one.get("context") and one["context"] == other.get("context"))


def _runs_at(infusion: Mapping[str, Any], additive: Mapping[str, Any]) -> bool:
    """Whether the additive was begun on one of the infusion's days."""
    try:
        first, day = (date.fromisoformat(occurred_day(each)) for each in (infusion, additive))
    except ValueError:  # another program's record, without a full date
        return False
    return 0 <= (day - first).days < max(1, medicine_order_in(infusion).order.days)
