"""Groups an infusion bag and its additives, to be given, blocked and undone as one order. Pure.

Each product has a record of its own, for stock and bill; an additive's record names its bag.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping, Sequence
from datetime import date
from typing import Any, Final

from p2pmed.medical.fhir.display.parts import objects, plain
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.patient.chart import Source
from p2pmed.medical.supply.medicines.checks import Finding
from p2pmed.medical.supply.medicines.dosage import wish_in
from p2pmed.medical.supply.medicines.fhir import INFUSION
from p2pmed.medical.supply.medicines.gate import Judged
from p2pmed.medical.supply.medicines.tables import Level
from p2pmed.medical.supply.medicines.wishes import Wish
from p2pmed.sentences import say
from p2pmed.values import replace

WAITS: Final = say("It waits for its infusion, which was not given.")
WAITS_FOR_ADDITIVE: Final = say("It waits for its additive, which was not given.")


def infusions_in(wishes: Sequence[Wish]) -> list[list[int]]:
    """Group requested medicines' indexes into orders: a bag with its additives, or one medicine.

    Of equal bags, an additive is in the one with its number, or else in the last one before it.
    """
    orders: dict[int, list[int]] = {at: [at] for at, e in enumerate(wishes) if not e.added_to}
    bags = [*orders]
    for at, each in enumerate(wishes):
        if each.added_to:
            named = [bag for bag in bags if wishes[bag].medicine == each.added_to]
            same = [bag for bag in named if wishes[bag].infusion == each.infusion != 0]
            named = same or named
            bag = max((bag for bag in named if bag < at), default=next(iter(named), at))
            orders.setdefault(bag, []).append(at)
    return [orders[at] for at in sorted(orders)]


def with_infusions(wishes: Sequence[Wish]) -> list[Wish]:
    """Medicines of one step, each additive running with the infusion among them."""
    bags = {at: wishes[bag] for bag, *mixed in infusions_in(wishes) for at in mixed}
    return [running_with(each, bags.get(at)) for at, each in enumerate(wishes)]


def running_with(additive: Wish, infusion: Wish | None) -> Wish:
    """An additive runs with its infusion, unless it has its own frequency or days."""
    if infusion is None or additive.times or additive.days or additive.frequency:
        return additive
    return replace(
        additive,
        frequency=infusion.frequency,
        times=infusion.times,
        every=infusion.every,
        days=infusion.days,
    )


def with_whole_infusions(held: Sequence[Judged], every: Sequence[Judged]) -> list[Judged]:
    """Extend a list of blocked medicines with the other ingredients of the same infusions.

    Each is added with a reason.
    """
    found, wishes = [*held], [each.asked or each.wish for each in every]
    names = [each.asked or each.wish for each in held]
    for order in infusions_in(wishes):
        if any(wishes[at] in names for at in order):
            found += (waiting(every[at]) for at in order if wishes[at] not in names)
    return found


def waiting(part: Judged) -> Judged:
    """Block an infusion's bag or additive because a safety check blocked another of its parts."""
    text = WAITS if (part.asked or part.wish).added_to else WAITS_FOR_ADDITIVE
    return replace(part, whole=part.whole.plus([Finding(level=Level.ASK, text=text)], ()))


def undone_with(
    record: bytes, given: Sequence[Source], product: Callable[[str], str]
) -> list[Source]:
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
    if not wish_in(bag).added_to:
        name = product(wish_in(bag).medicine)
        bags = [each for _, each in others if product(wish_in(each).medicine) == name]
        order += (
            (key, each)
            for key, each in others
            if (into := wish_in(each).added_to) and product(into) == name and _runs_at(bag, each)
            if not any(_runs_at(other, each) for other in bags)
        )
    return [each for each in order if each[0] != record]


def stored_infusions(given: Sequence[Mapping[str, Any]]) -> list[list[int]]:
    """Group one visit's stored dispensings into infusions and single medicines."""
    bags = [wish_in(each).added_to for each in given]
    names = [wish_in(each).medicine for each in given]
    # The name of a pack's record goes on with its dose and numbers.
    short = [next((e for e in bags if e and name.startswith(f"{e}, ")), name) for name in names]
    parts = zip(short, bags, map(_number_of, given), strict=True)
    return infusions_in([Wish(medicine=name, added_to=bag, infusion=n) for name, bag, n in parts])


def _number_of(dispense: Mapping[str, Any]) -> int:
    """The number that a stored part shares with the rest of its infusion; 0 if it has none."""
    ours = (e for e in objects(dispense.get("identifier")) if e.get("system") == INFUSION)
    said = plain(next(ours, {}).get("value"))
    return int(said, 16) if re.fullmatch(r"[0-9a-f]{8}", said) else 0


def _saved_with(one: Mapping[str, Any], other: Mapping[str, Any]) -> bool:
    return one is other or bool(one.get("context") and one["context"] == other.get("context"))


def _runs_at(infusion: Mapping[str, Any], additive: Mapping[str, Any]) -> bool:
    """Whether the additive was begun on one of the infusion's days."""
    try:
        first, day = (date.fromisoformat(occurred_day(each)) for each in (infusion, additive))
    except ValueError:  # another program's record, without a full date
        return False
    return 0 <= (day - first).days < max(1, wish_in(infusion).days)
