"""From readings to transactions: judged by the limits, with what lay beside the thermometer."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import zip_longest
from typing import Final

import msgspec

from p2pmed.errors import Conflict, Invalid, NotFound
from p2pmed.functions.columns import minute_text
from p2pmed.functions.desk import Desk
from p2pmed.functions.importing.choices import Summary
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.typed_lookups import own_place
from p2pmed.kinds.fields import DAY_MS
from p2pmed.medical.countries.adoption import adopted
from p2pmed.medical.supply.coldchain.answers import Beyond, FileRead, Fridge, ReadOut
from p2pmed.medical.supply.coldchain.budgets import all_bands, lay_beside, warm_and_there, warmed
from p2pmed.medical.supply.coldchain.excursion_rules import (
    Excursion,
    Reading,
    Span,
    gathered,
    judge,
    spans_of,
)
from p2pmed.medical.supply.coldchain.heat import Warm, warm_in
from p2pmed.medical.supply.coldchain.limits import Effect, Limit, Phase, read_limits, who
from p2pmed.medical.supply.coldchain.loggers import Log
from p2pmed.medical.supply.coldchain.rows import (
    SENSORS,
    WARM,
    ColdItem,
    HoldRow,
    HoldStatus,
    SensorRow,
    known_holds,
    limits_of,
    sensor_key,
)
from p2pmed.medical.supply.coldchain.rules import (
    EXCURSIONS_MAX,
    ITEMS_MAX,
    WARM_MAX,
    ColdRead,
    ColdWithdraw,
    Held,
)
from p2pmed.medical.supply.coldchain.typed_temperatures import (
    KEPT_MAX,
    Typed,
    spans_typed,
    with_typed,
)
from p2pmed.medical.supply.products import KEPT_COLD, product_of
from p2pmed.sentences import say, say_check
from p2pmed.values import Moment, Value

MINUTE_MS: Final = 60_000
LINES_REPORTED: Final = 8


class Found(Value, kw_only=True):
    """What is to be written of readings, and what people are told."""

    bodies: tuple[ColdRead, ...]
    """More than one where many things are held."""
    warned: int
    unknown: tuple[str, ...]
    known_until: int = 0
    """The last moment that a logger's earlier files told of."""


async def logged(
    desk: Desk, sensor: str, readings: Sequence[Reading], phase: Phase, beside: tuple[str, ...]
) -> Found:
    """Of a logger's file. Raises ``Conflict`` if it is the one that was read last.

    Which earlier times were read is not known, so all of the file is judged. What is held already,
    or was checked since, is not held again.
    """
    place, known = own_place(desk), _known(desk, sensor, logged=True)
    phase, size = known.phase if known else phase, 16 * len(readings)
    body, spans = await desk.by_size(size, _judged, sensor, readings, limits_at(desk), known, phase)
    warm = await desk.by_size(size, warm_in, spans, all_bands(desk))
    found = _with_items(desk, place, body, warm, beside)
    entry = desk.find(known.entry) if known else None
    if entry is not None and _is_repeated(desk.body(entry), found.bodies[-1]):
        raise Conflict("all of these readings have already been loaded")
    return msgspec.structs.replace(found, known_until=known.at if known else 0)


def _judged(
    sensor: str,
    readings: Sequence[Reading],
    limits: Sequence[Limit],
    known: SensorRow | None,
    phase: Phase,
) -> tuple[ColdRead, list[Span]]:
    """What a file's readings come to, and the times that are new. Pure."""
    first, last, spans = readings[0], readings[-1], list(spans_of(readings))
    excursions, running = judge(spans, limits, (), phase)
    if known is not None and known.at <= last.at_ms:
        fresh = [each for each in readings if each.at_ms > known.at]
        later = [*_until(known, fresh[0]), *spans_of(fresh)] if fresh else []
        spans = later if known.at < first.at_ms else spans
        continued, going_on = judge(later, limits, known.running, phase)
        excursions = _longest([*continued, *excursions])
        by_length = sorted((*running, *going_on), key=lambda each: each.beyond_ms)
        running = tuple({each.code: each for each in by_length}.values())
    seen = [(each.lowest, each.highest) for each in spans]
    seen += [(each.lowest, each.highest) for each in readings]
    body = ColdRead(
        sensor=sensor,
        phase=phase,
        since=spans[0].since if spans else last.at_ms,
        at=last.at_ms,
        degrees=last.highest,
        lowest=min(lowest for lowest, _ in seen),
        highest=max(highest for _, highest in seen),
        readings=len(readings),
        running=running,
        excursions=gathered(excursions, EXCURSIONS_MAX),
        items=(),
        logged=True,
        logged_since=max(
            (each.until for each in spans if each.until - each.since > DAY_MS),
            default=first.at_ms,
        ),
    )
    return body, spans


def _longest(excursions: Sequence[Excursion]) -> tuple[Excursion, ...]:
    """Of those that overlap and are beyond the same limit, the longest."""
    kept: list[Excursion] = []
    for each in sorted(excursions, key=lambda each: (each.limit.code, each.since)):
        if kept and kept[-1].limit == each.limit and each.since < kept[-1].until:
            kept[-1] = max(kept[-1], each, key=lambda one: (one.until, one.beyond_ms))
        else:
            kept.append(each)
    order = {each.limit.code: None for each in excursions}
    return tuple(each for code in order for each in kept if each.limit.code == code)


def _is_repeated(before: object, body: ColdRead) -> bool:
    """Whether ``body`` says nothing that the last entry did not, and holds nothing more."""
    return isinstance(before, ColdRead) and body == msgspec.structs.replace(before, items=())


def typed(desk: Desk, sensor: str, new: Typed, phase: Phase, beside: tuple[str, ...]) -> Found:
    """Of a number that somebody typed, perhaps after a newer one.

    Raises ``Invalid`` or ``Conflict`` if it was typed before, or is too old to be judged.
    """
    place, known = own_place(desk), _known(desk, sensor, logged=False)
    before = known.typed if known else ()
    if any(each.at == new.at for each in before):
        raise Conflict("a temperature has already been entered for that time")
    if len(before) == KEPT_MAX and new.at < before[0].at:
        raise Invalid(
            "that reading is too old to be checked against the limits",
            hint=(
                "if it was too warm or frozen, set aside the goods stored with the thermometer: "
                "`p2pmed cold hold`"
            ),
            code="too-long",
        )
    phase, limits = known.phase if known else phase, limits_at(desk)
    shown, ongoing = with_typed(before, new, known.before if known else (), limits, phase)
    spans = list(spans_typed(shown))
    found, running = judge(spans, limits, ongoing, phase)
    near = [each for each in spans if new.at in (each.since, each.until)]
    body = ColdRead(
        sensor=sensor,
        phase=phase,
        since=min((each.since for each in near), default=new.at),
        at=new.at,
        degrees=new.degrees,
        lowest=min((new.lowest, *(each.lowest for each in near))),
        highest=max((new.highest, *(each.highest for each in near))),
        readings=1,
        running=running,
        excursions=gathered([each for each in found if each.until >= new.at], EXCURSIONS_MAX),
        items=(),
        typed=new,
    )
    return _with_items(desk, place, body, warm_in(near, all_bands(desk)), beside)


def _known(desk: Desk, sensor: str, *, logged: bool) -> SensorRow | None:
    """The last that is known of a thermometer that is still read."""
    row = SENSORS.get(desk.state(), sensor_key(own_place(desk), sensor, logged=logged))
    return row if row is not None and not row.ended else None


def _until(known: SensorRow, first: Reading) -> Iterator[Span]:
    """The time between the last reading that is known and the first new one."""
    yield Span(since=known.at, until=first.at_ms, lowest=known.degrees, highest=known.degrees)


def _with_items(
    desk: Desk, place: str, body: ColdRead, warm: tuple[Warm, ...], beside: tuple[str, ...]
) -> Found:
    """As many entries as it takes to name what was there."""
    held, warned, unknown = _concerned(desk, place, body, beside)
    warm, stays, counts = warm_and_there(desk, body.phase, warm, beside)
    noted = [(one, two) for one in _parts(warm, WARM_MAX) for two in _parts(stays, ITEMS_MAX)]
    parts = zip_longest(_parts(held, ITEMS_MAX), noted, fillvalue=((), ()))
    bodies = (
        msgspec.structs.replace(
            body,
            items=items or (),
            warm=one,
            stays=two,
            logged_since=body.logged_since if counts else 0,
        )
        for items, (one, two) in parts
    )
    return Found(bodies=tuple(bodies), warned=warned, unknown=unknown)


def _parts[T](whole: tuple[T, ...], most: int) -> list[tuple[T, ...]]:
    return [whole[at : at + most] for at in range(0, len(whole), most)] or [()]


def _concerned(
    desk: Desk, place: str, body: ColdRead, beside: tuple[str, ...]
) -> tuple[tuple[Held, ...], int, tuple[str, ...]]:
    """What was beyond each limit, how much is only to be looked at, and GTINs without a word."""
    state, held, warned, unknown = desk.state(), list[Held](), set[ColdItem](), dict[str, bool]()
    for number, excursion in enumerate(body.excursions):
        stays = lay_beside(desk, body.phase, excursion.since, excursion.until, beside)
        for item in dict.fromkeys(stay.item for stay in stays):
            product = product_of(state, item.gtin)
            if product is None and not beside:
                unknown[item.gtin] = True  # on a shelf, or in the refrigerator? somebody has to say
                continue
            keeping = product.keeping if product and product.keeping else ()
            if not (keeping or beside) or not excursion.limit.is_about(keeping or (KEPT_COLD,)):
                continue
            if excursion.limit.effect is Effect.WARN:
                warned.add(item)
            elif not _is_held(desk, item, place, excursion):
                held.append(Held(excursion=number, item=item))
    return tuple(held), len(warned), tuple(unknown)


def _is_held(desk: Desk, item: ColdItem, place: str, excursion: Excursion) -> bool:
    """Whether the same limit holds it already, or a check came later: one is enough."""
    reason = excursion.limit.code
    holds = known_holds(desk.state(), item, place)
    return any(row.reason == reason and _covers(desk, row, excursion) for _, row in holds)


def _covers(desk: Desk, row: HoldRow, excursion: Excursion) -> bool:
    if row.standing is HoldStatus.OPEN:
        return True
    decision = desk.find(row.decided)
    return decision is not None and decision.envelope.hlc >> 16 >= excursion.until


def closing(desk: Desk, sensor: str, why: str) -> Found:
    """Record that a thermometer is no longer read. Raises ``NotFound`` if it is unknown."""
    place, state = own_place(desk), desk.state()
    rows = {
        logged: SENSORS.get(state, sensor_key(place, sensor, logged=logged))
        for logged in (False, True)
    }
    bodies = tuple(
        _ending(desk, sensor, row, why, logged=logged)
        for logged, row in rows.items()
        if row is not None and not row.ended
    )
    if not bodies:
        raise NotFound(
            say("no thermometer {0} is known here", repr(sensor)), hint="see `p2pmed cold list`"
        )
    return Found(bodies=bodies, warned=0, unknown=())


def _ending(desk: Desk, sensor: str, row: SensorRow, why: str, *, logged: bool) -> ColdRead:
    return ColdRead(
        sensor=sensor,
        phase=row.phase,
        since=row.at,
        at=max(row.at, desk.now_ms()),
        degrees=row.degrees,
        lowest=row.degrees,
        highest=row.degrees,
        readings=0,
        running=(),
        excursions=(),
        items=(),
        ended=why,
        logged=logged,
    )


# --- for people ---------------------------------------------------------------------------


def degrees_text(hundredths: int) -> str:
    """A temperature as people read it: 4.5 °C."""
    sign = "-" if hundredths < 0 else ""
    whole, rest = divmod(abs(hundredths), 100)
    part = f"{rest:02}".removesuffix("0")
    return f"{sign}{whole}.{part}\u00a0°C"


def read_out(desk: Desk, found: Found, spoilt: tuple[ColdItem, ...], receipt: Receipt) -> ReadOut:
    """What a reading came to; ``spoilt`` was warm for too long."""
    body = found.bodies[-1]
    aside = {held.item for each in found.bodies for held in each.items} | {*spoilt}
    older = (stay.item for each in found.bodies for stay in each.stays)
    shipped = body.phase is Phase.SHIPMENT and bool(body.excursions)
    return ReadOut(
        receipt=receipt,
        sensor=body.sensor,
        readings=body.readings,
        lowest=degrees_text(body.lowest),
        highest=degrees_text(body.highest),
        beyond=tuple(map(_beyond, body.excursions)),
        held=len(aside),
        warned=found.warned,
        unjudged=not limits_at(desk),
        unknown=found.unknown,
        warmed=warmed(desk, older, own_place(desk)),
        unnamed=shipped and not (aside or found.warned),
        outside=tuple(_outside(desk, body)),
    )


def file_read(log: Log, found: Found) -> FileRead:
    """What was taken of a logger's file, and what was left out."""
    return FileRead(
        taken=log.taken,
        since=Moment(log.readings[0].at_ms),
        until=Moment(log.readings[-1].at_ms),
        columns=log.columns,
        fahrenheit=log.fahrenheit,
        daily=log.daily,
        left_out=len(log.left_out),
        lines=log.left_out[:LINES_REPORTED],
        older=log.readings[0].at_ms < found.known_until,
    )


def summary_of(log: Log, found: Found) -> Summary:
    """What a logger's file comes to, for its preview."""
    lowest, highest = min(e.lowest for e in log.readings), max(e.highest for e in log.readings)
    held = len({each.item for body in found.bodies for each in body.items})
    reported = [say("lowest: {0}; highest: {1}", degrees_text(lowest), degrees_text(highest))]
    if log.spare:
        reported.append(say("columns that were not read: {0}", ", ".join(log.spare)))
    if beyond := ", ".join({each.limit.code: 0 for each in found.bodies[-1].excursions}):
        reported.append(
            say_check(
                "CAREFUL: outside the limits {0}; packs and lots to set aside: {1}", beyond, held
            )
        )
    return Summary(
        lines=log.taken,
        into=found.bodies[-1].sensor,
        first=minute_text(log.readings[0].at_ms)[:10],
        last=minute_text(log.readings[-1].at_ms)[:10],
        sums={"lowest": lowest, "highest": highest, "held": held},
        told=tuple(reported),
        rows=tuple(
            (minute_text(e.at_ms), degrees_text(e.lowest)) for e in log.readings[:LINES_REPORTED]
        ),
    )


def withdrawal(desk: Desk, sensor: str, at_ms: int) -> ColdWithdraw:
    """What takes back a file that ends at ``at_ms``; it is made before the file is written."""
    state, key = desk.state(), sensor_key(own_place(desk), sensor, logged=True)
    kept = tuple(reading for reading, row in WARM.scan(state, key) if row.until == at_ms)
    return ColdWithdraw(sensor, at_ms, kept, SENSORS.get(state, key))


def limits_at(desk: Desk) -> tuple[Limit, ...]:
    """The published limits; without any, those of the starter set if this place has adopted it."""
    published = limits_of(desk.state())
    if published or adopted(desk.state(), own_place(desk), "cold") is None:
        return published
    return read_limits(who()).limits


def _outside(desk: Desk, body: ColdRead) -> Iterator[str]:
    """Limits that a reading is beyond, and that no excursion names yet."""
    named = {each.limit.code for each in body.excursions}
    for each in limits_at(desk) if body.readings else ():
        is_beyond = each.is_beyond(body.lowest, body.highest)
        if is_beyond and each.phase in (Phase.ANY, body.phase) and each.code not in named:
            yield each.code


def _beyond(excursion: Excursion) -> Beyond:
    return Beyond(
        limit=excursion.limit.code,
        effect=excursion.limit.effect.name.lower(),
        since=Moment(excursion.since),
        until=Moment(excursion.until),
        minutes=excursion.beyond_ms // MINUTE_MS,
        lowest=degrees_text(excursion.lowest),
        highest=degrees_text(excursion.highest),
        do=excursion.limit.do,
    )


def fridges(desk: Desk) -> Iterator[Fridge]:
    """Thermometers of this place that are read, each as somebody last saw it."""
    now, place = desk.now_ms(), own_place(desk)
    limits = limits_at(desk)
    latest: dict[str, SensorRow] = {}
    for key, row in SENSORS.scan(desk.state(), sensor_key(place, "")):
        name = key.decode().removesuffix("\0")
        if not row.ended and (name not in latest or latest[name].at < row.at):
            latest[name] = row
    for name, row in latest.items():
        yield Fridge(
            sensor=name,
            read=Moment(row.at),
            degrees=degrees_text(row.degrees),
            silent=now - row.at > DAY_MS,
            beyond=tuple(
                each.code
                for each in limits
                if each.phase in (Phase.ANY, row.phase) and each.is_beyond(row.degrees, row.degrees)
            ),
        )
