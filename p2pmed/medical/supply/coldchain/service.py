"""``node.cold``: thermometers are read, and what was too warm or frozen is held and decided.

A logger's file and a number that somebody typed count alike. What lies in the refrigerators is
asked of the functions that keep cold things (``KEEPERS``).
"""

from __future__ import annotations

from decimal import Decimal
from enum import Enum
from functools import partial
from typing import Annotated, Any, Final, TypeAlias

from p2pmed.errors import INPUT_ERRORS, Conflict, Invalid, InvalidArgument
from p2pmed.functions.argument_types import ReasonCode, When, reason_code
from p2pmed.functions.desk import Desk
from p2pmed.functions.function import Says, act
from p2pmed.functions.importing.loads import Choose, Load, begin, later_loads, take_back_first
from p2pmed.functions.importing.published_loads import write_table
from p2pmed.functions.roles import ALL_STAFF, STOCK_ROLES
from p2pmed.functions.sheet_tables import read_sheet
from p2pmed.functions.typed_dates import DateOrder
from p2pmed.functions.typed_lookups import own_place, parse_clinic_time, validated_body
from p2pmed.functions.wide_parameters import IdOrHex, OneOrMore
from p2pmed.medical.record.typed.fields import Quantity
from p2pmed.medical.supply.coldchain import formatters
from p2pmed.medical.supply.coldchain.answers import Overview, PublishedLimits, ReadOut, SetAside
from p2pmed.medical.supply.coldchain.budgets import WARM_TOO_LONG, here, spent
from p2pmed.medical.supply.coldchain.limits import Phase, read_limits, who
from p2pmed.medical.supply.coldchain.limits_sheet import SHEET
from p2pmed.medical.supply.coldchain.log_columns import Unit
from p2pmed.medical.supply.coldchain.loggers import FILE_CHARS_MAX, POSSIBLE, read_logger
from p2pmed.medical.supply.coldchain.reading_import import (
    Found,
    closing,
    file_read,
    fridges,
    limits_at,
    logged,
    read_out,
    summary_of,
    typed,
    withdrawal,
)
from p2pmed.medical.supply.coldchain.rows import ColdItem, limits_of
from p2pmed.medical.supply.coldchain.rules import (
    ITEMS_MAX,
    ColdDecide,
    ColdHold,
    ColdLimits,
    ColdWithdraw,
)
from p2pmed.medical.supply.coldchain.setting_aside import chosen, find_hold, held_items
from p2pmed.medical.supply.coldchain.typed_temperatures import Typed
from p2pmed.medical.supply.products import hundredths
from p2pmed.sentences import say, say_check
from p2pmed.values import replace
from p2pmed.wire import codec

Dates: TypeAlias = DateOrder
_EXAMPLE: Final = 'Quantity(value=4.5, unit="Cel")'
_UNITS: Final = {
    **dict.fromkeys(("cel", "°c", "c", "℃", "celsius"), Unit.CELSIUS),
    **dict.fromkeys(("[degf]", "°f", "f", "fahrenheit"), Unit.FAHRENHEIT),
}


class SensorEnding(Enum):
    """Why a thermometer is no longer read."""

    LOST = "sensor-lost"
    BROKEN = "sensor-broken"
    ARRIVED = "arrived"


def _hold(desk: Desk, text: str) -> bytes:
    return find_hold(desk.state(), text)


def typed_temperature(text: str) -> Quantity:
    """Parse degrees Celsius as people type them. Raises ``Invalid``."""
    return Quantity(value=Decimal(hundredths(text)) / 100, unit="Cel")


def _in_hundredths(field: str, given: object) -> int:
    """Convert a ``Quantity`` to hundredths of a degree Celsius. A bare number has no unit."""
    if not isinstance(given, Quantity):
        raise InvalidArgument(say("{0} is needed", _EXAMPLE), field=field)
    unit = _UNITS.get(given.unit.casefold())
    if unit is None or given.comparator:
        raise InvalidArgument(say("an exact number in {0} is needed", "Cel, [degF]"), field=field)
    if not POSSIBLE.start <= given.value * 100 < POSSIBLE.stop:
        raise InvalidArgument(say("{0} is not a temperature", str(given.value)), field=field)
    return unit.to_celsius(round(given.value * 100))


Sensor: TypeAlias = Annotated[
    ReasonCode,
    Says(help="the thermometer's name, such as fridge-1; use a separate name for each shipment"),
]
Temperature: TypeAlias = Annotated[
    Quantity, Says(metavar="DEGREES", find=lambda _, text: typed_temperature(text))
]
Shipment: TypeAlias = Annotated[
    bool, Says(help="the thermometer travelled with a shipment, so transport limits apply")
]
Kept: TypeAlias = Annotated[
    OneOrMore[str],
    Says(
        help="a bar code number or lot that was stored with this thermometer; all if empty",
        metavar="CODE",
        items=100,
    ),
]
HoldId: TypeAlias = Annotated[
    IdOrHex, Says(help="the hold's reference number: `cold list`", find=_hold)
]
Lots: TypeAlias = Annotated[
    OneOrMore[str], Says(help="a lot that was checked", option="lot", items=100)
]


class ColdChain:
    """``node.cold``: refrigerator temperatures, and the goods that are held after an excursion."""

    def __init__(self, desk: Desk) -> None:
        self._desk = desk

    def degrees(self, text: str) -> Quantity:
        """Parse a temperature that a person typed. Raises ``Invalid``."""
        return typed_temperature(text)

    def moment(self, text: str) -> int | None:
        """Parse a time that a person typed; ``None`` means now. Raises ``ConfigError``."""
        return parse_clinic_time(self._desk.days, text, "at") if text.strip() else None

    def sensor(self, text: str) -> str:
        """A thermometer's name as a code: "Fridge 1" is ``fridge-1``. Raises ``Invalid``."""
        try:
            return reason_code(text)
        except INPUT_ERRORS:
            raise Invalid(
                "a thermometer's name has Latin letters and digits, such as fridge-1",
                hint="write the name on the thermometer too",
            ) from None

    @act(STOCK_ROLES, example="fridge-1 4.5", words=formatters.read_out)
    async def read(
        self,
        sensor: Sensor,
        degrees: Annotated[Temperature, Says(help="the temperature, such as 4.5")],
        *,
        lowest: Annotated[
            Temperature | None,
            Says(
                help=(
                    "the lowest or highest temperature since the last reading, if the "
                    "thermometer shows it"
                )
            ),
        ] = None,
        highest: Annotated[Temperature | None, Says(help="since the last reading")] = None,
        at: When = None,
        shipment: Shipment = False,
        beside: Kept = (),
    ) -> ReadOut:
        """Record a refrigerator's temperature by hand.

        Twice a day is as good as a logger. In Python a temperature is a ``Quantity`` in ``Cel`` or
        ``[degF]``.
        """
        now = at or self._desk.now_ms()
        if now > self._desk.now_ms():
            raise Invalid.of("at", "that time is in the future")
        shown = _in_hundredths("degrees", degrees)
        new = Typed(
            at=now,
            degrees=shown,
            lowest=shown if lowest is None else min(_in_hundredths("lowest", lowest), shown),
            highest=shown if highest is None else max(_in_hundredths("highest", highest), shown),
        )
        phase = Phase.SHIPMENT if shipment else Phase.STORE
        return await self._write(typed(self._desk, sensor, new, phase, beside))

    @act(STOCK_ROLES, name="load", example="fridge-1 readings.csv", words=formatters.read_out)
    async def load(
        self,
        sensor: Sensor,
        file: Annotated[
            str,
            Says(
                form="table",
                limit=FILE_CHARS_MAX,
                help="the file exported by the temperature logger, with times and temperatures",
            ),
        ],
        *,
        dates: Annotated[
            Dates | None, Says(help="the date format, if the file does not show it")
        ] = None,
        column: Annotated[
            str, Says(help="the name or number of the temperature's column, if there are several")
        ] = "",
        unit: Annotated[Unit | None, Says(help="°C or °F, if the file does not say")] = None,
        shipment: Shipment = False,
        beside: Kept = (),
        choose: Choose = (),
    ) -> ReadOut:
        """Read a temperature logger's file."""
        run = begin(self._desk, "logger", file, choose)
        run.choices.source = sensor
        read = partial(read_logger, dates=dates, column=column, unit=unit, choices=run.choices)
        log = await self._desk.by_size(len(file), read, file, self._desk.days.clock_ms)
        readings = log.readings
        if readings[-1].at_ms > self._desk.now_ms() + 3_600_000:
            raise Invalid(
                "the logger's last readings are dated in the future",
                hint="check the date and time on the logger and on this computer",
            )
        phase = Phase.SHIPMENT if shipment else Phase.STORE
        found = await logged(self._desk, sensor, readings, phase, beside)
        run.summary, back = (
            summary_of(log, found),
            withdrawal(self._desk, sensor, readings[-1].at_ms),
        )
        async with run.writing(undo=codec.encode(back)):
            return replace(await self._write(found), file=file_read(log, found))

    async def take_back(self, load: Load) -> list[str]:
        """For ``node.tables``. Holds stay: a true excursion since then has added none."""
        for each in later_loads(self._desk, load):
            raise Conflict(take_back_first(each.id))
        await self._desk.submit(codec.decode(load.undo(self._desk), ColdWithdraw))
        stays = say_check("CAREFUL: goods in quarantine stay there until somebody releases them")
        return [say("Lines undone: {0}", load.summary.lines), *[stays] * bool(self.overview().held)]

    async def _write(self, found: Found) -> ReadOut:
        for body in found.bodies[:-1]:
            await self._desk.submit(validated_body(lambda body=body: body))  # type: ignore[misc]
        receipt = await self._desk.submit(validated_body(lambda: found.bodies[-1]))
        stays = [stay for body in found.bodies for stay in body.stays]
        spoilt = spent(self._desk, stays, own_place(self._desk))
        for at in range(0, len(spoilt), ITEMS_MAX):
            await self._desk.submit(
                ColdHold(
                    items=spoilt[at : at + ITEMS_MAX],
                    reason=WARM_TOO_LONG,
                    evidence=("maker-letter",),
                )
            )
        return read_out(self._desk, found, spoilt, receipt)

    @act(STOCK_ROLES, name="close", example="fridge-1 sensor-broken", words=formatters.read_out)
    async def close(
        self,
        sensor: Sensor,
        why: Annotated[SensorEnding, Says(help="why the thermometer is no longer used")],
    ) -> ReadOut:
        """Stop tracking a thermometer because it is lost or broken, or its shipment has arrived."""
        return await self._write(closing(self._desk, sensor, why.value))

    @act(ALL_STAFF, name="list", words=formatters.overview)
    def overview(self) -> Overview:
        """List this place's thermometers, and the goods that are quarantined."""
        state = self._desk.state()
        return Overview(
            fridges=tuple(fridges(self._desk)),
            held=held_items(state),
            unjudged=not limits_at(self._desk),
            warmed=here(self._desk, own_place(self._desk)),
        )

    @act(STOCK_ROLES, example="09506000134352 L1 adverse-event", words=formatters.set_aside)
    async def hold(
        self,
        gtin: Annotated[str, Says(help="the bar code number (14 digits)")],
        lot: Annotated[str, Says(help="the lot number on the pack")],
        reason: ReasonCode,
        *,
        serials: Annotated[
            OneOrMore[str],
            Says(
                option="serial",
                help="quarantine only this pack; if empty, the WHOLE lot",
                items=ITEMS_MAX,
            ),
        ] = (),
        spoilt: Annotated[
            bool,
            Says(help="the vial monitor is dark, or the goods froze: they can never be used"),
        ] = False,
    ) -> SetAside:
        """Quarantine a lot at this facility, or single packs of it."""
        items = tuple(ColdItem(gtin=gtin, lot=lot, serial=serial) for serial in serials or ("",))
        body = validated_body(lambda: ColdHold(items=items, reason=reason, spoilt=spoilt))
        return SetAside(receipt=await self._desk.submit(body), items=len(items))

    @act(STOCK_ROLES, example="3f2a shake-test", words=formatters.released)
    async def release(
        self,
        hold: HoldId,
        evidence: Annotated[
            ReasonCode, Says(help="what was checked: shake-test, heat-marks, maker-letter")
        ],
        *,
        lots: Lots = (),
    ) -> SetAside:
        """Release quarantined goods that were checked and are safe to use, lot by lot."""
        return await self._decide(hold, lots, evidence, evidence, discard=False)

    @act(STOCK_ROLES, example="3f2a frozen", words=formatters.discarded, does="Discard")
    async def discard(self, hold: HoldId, reason: ReasonCode, *, lots: Lots = ()) -> SetAside:
        """Discard quarantined goods that are spoilt."""
        return await self._decide(hold, lots, "", reason, discard=True)

    async def _decide(
        self, hold: bytes, lots: tuple[str, ...], evidence: str, reason: str, *, discard: bool
    ) -> SetAside:
        place, items = chosen(self._desk.state(), hold, lots)
        body = ColdDecide(
            cause=hold,
            items=items,
            place=place,
            discard=discard,
            evidence=evidence,
            reason=reason,
        )
        return SetAside(
            receipt=await self._desk.submit(validated_body(lambda: body)), items=len(items)
        )

    @act(STOCK_ROLES, name="limits", example="limits.json", words=formatters.published)
    async def publish(
        self,
        table: Annotated[
            dict[str, Any] | None,
            Says(form="json", sheet=SHEET, help="a table of limits; the WHO's limits if empty"),
        ] = None,
    ) -> PublishedLimits:
        """Publish the temperature limits beyond which goods are quarantined or a warning is shown.

        For an authority, a county or a regulator, which is responsible for them.
        """
        given = table if table is not None else who()
        self._desk.days.must_be_sure()
        found, left_out = await self._desk.reading(
            table, lambda _: read_sheet(given, SHEET, read_limits)
        )
        body = validated_body(lambda: ColdLimits(limits=found.limits, source=found.source))
        before = limits_of(self._desk.state()) or read_limits(who()).limits
        kept = {*map(formatters.threshold, found.limits)}
        dropped = tuple(
            e for e in dict.fromkeys(map(formatters.threshold, before)) if e not in kept
        )
        receipt = await write_table(
            self._desk, SHEET, [body], len(found.limits), warnings=formatters.dropped(dropped)
        )
        return PublishedLimits(
            receipt=receipt,
            limits=len(found.limits),
            source=found.source,
            left_out=left_out,
            dropped=dropped,
        )
