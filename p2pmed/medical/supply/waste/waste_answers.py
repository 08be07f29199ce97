"""Open bags and hand-overs in words, and what scales differ by."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from p2pmed.functions.desk import Desk
from p2pmed.functions.typed_lookups import moment_text
from p2pmed.identity.credentials import place_covers
from p2pmed.kinds.fields import DAY_MS
from p2pmed.medical.supply.stockbook import CLASSES, norms_under, stock_norm_value
from p2pmed.medical.supply.waste.answers import Bag, Bags, Trip, WasteClass
from p2pmed.medical.supply.waste.rules import BAGS, GIVEN, BagRow, Step, StepRow, steps_of
from p2pmed.medical.supply.waste.ways import Missing, Way, kilograms, same_sign, way_of
from p2pmed.values import replace

WEEKS_REPORTED = 8


def classes(desk: Desk) -> tuple[tuple[WasteClass, ...], bool]:
    """The published classes, and whether they are an authority's."""
    found, published = norms_under(desk.state(), CLASSES)
    reported = (WasteClass(name=name, colour=n.text, hours=n.value) for name, n in found.items())
    return tuple(reported), published


def open_bags(desk: Desk, place: str) -> list[tuple[bytes, BagRow, Way]]:
    """Bags that came from a place or are on their way to it, and are not closed; ``""``: all."""
    state, now = desk.state(), desk.now_ms()
    hours = {each.name: each.hours for each in classes(desk)[0]}
    found = []
    for bag, row in BAGS.scan(state):
        steps = steps_of(state, bag)
        if place in ("", row.place, *(step.to for step in steps), *(step.place for step in steps)):
            way = way_of(state, row, steps, hours=hours.get(row.seal.waste, 0), now_ms=now)
            if way.is_open:
                found.append((bag, row, way))
    return _numbered(found)


def _numbered(found: list[tuple[bytes, BagRow, Way]]) -> list[tuple[bytes, BagRow, Way]]:
    """The same number twice is two bags, and one of them needs another."""
    numbers = [row.seal.number for _, row, _ in found]
    return [
        (bag, row, replace(way, missing=(*way.missing, Missing.NUMBER)))
        if numbers.count(row.seal.number) > 1
        else (bag, row, way)
        for bag, row, way in found
    ]


def bags_at(desk: Desk, place: str, *, below: bool = False) -> Bags:
    """What is open, and what scales differ by; with ``below``, the bags of places within it too."""
    state = desk.state()
    found = open_bags(desk, place)
    if below:
        own = {bag for bag, _, _ in found}
        within = {row.place for _, row in BAGS.scan(state) if place_covers(place, row.place)} - {
            place
        }
        for each in sorted(within):
            found += (e for e in open_bags(desk, each) if e[1].place == each and e[0] not in own)
    reported = [
        Bag(
            id=bag,
            number=row.seal.number,
            waste=row.seal.waste,
            weight=kilograms(way.grams),
            place=row.place,
            room=row.seal.room,
            holder=way.holder,
            state=way.state,
            sealed=moment_text(row.seal.at),
            missing=tuple(each.value for each in way.missing),
        )
        for bag, row, way in found
    ]
    reported.sort(key=lambda each: (not each.missing, each.sealed, each.number))
    weeks = _scale(desk, place)
    one_sign = same_sign(weeks, stock_norm_value(state, "waste.weeks-of-one-sign"))
    known, published = classes(desk)
    return Bags(
        place=place,
        bags=tuple(reported),
        trips=tuple(_trips(desk, place)),
        scale=tuple(map(kilograms, weeks[-WEEKS_REPORTED:])),
        finding=(
            "Every week, the sender’s and the receiver’s weights differ in the same "
            "direction: check both scales."
        )
        if one_sign
        else "",
        classes=known,
        published=published,
    )


def _trips(desk: Desk, place: str) -> Iterator[Trip]:
    """Hand-overs of which some bags have not come."""
    state = desk.state()
    for give, row in GIVEN.scan(state):
        if place in (row.place, row.give.to):
            waiting = [bag for bag in row.give.bags if _is_awaited(steps_of(state, bag), give)]
            rows = [found for bag in waiting if (found := BAGS.get(state, bag))]
            if waiting:
                yield Trip(
                    id=give,
                    to=row.give.to,
                    place=row.place,
                    bags=len(waiting),
                    weight=kilograms(sum(each.seal.grams for each in rows)),
                )


def _is_awaited(steps: Sequence[StepRow], give: bytes) -> bool:
    """Whether a bag neither came with this hand-over, nor was replaced or explained."""
    came = any(each.step is Step.TAKEN and each.give == give for each in steps)
    return not came and not any(each.step in (Step.REPLACED, Step.SETTLED) for each in steps)


def _scale(desk: Desk, place: str) -> list[int]:
    """By week, what bags of a place weighed more or less when they came."""
    weeks: dict[int, int] = {}
    for bag, row in BAGS.scan(desk.state()):
        before = row.seal.grams
        for each in steps_of(desk.state(), bag) if row.place == place else ():
            if each.grams:
                week = (each.at // DAY_MS + 3) // 7
                weeks[week] = weeks.get(week, 0) + each.grams - before
                before = each.grams
    return [weeks[week] for week in sorted(weeks)]
