"""``node.equipment``: devices by their label, faults, repairs, checks and moves."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Annotated, Any, Final

from p2pmed.errors import Conflict, Invalid, NotFound
from p2pmed.functions.argument_types import Day
from p2pmed.functions.desk import Desk
from p2pmed.functions.function import Says, act
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import ALL_STAFF, STOCK_ROLES
from p2pmed.functions.typed_lookups import day_text, validated_body
from p2pmed.identity.credentials import place_covers
from p2pmed.kinds.roles import SUPERVISOR_ROLES
from p2pmed.kinds.shown_things import Thing
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.supply.drugs import pack_readings
from p2pmed.medical.supply.equipment import formatters
from p2pmed.medical.supply.equipment.answers import (
    Device,
    Devices,
    Happening,
    Noted,
    Registered,
    Shown,
)
from p2pmed.medical.supply.equipment.rules import (
    DEVICES,
    OUT_OF_USE,
    RECALLS_MAX,
    DeviceEvent,
    DeviceRecall,
    DeviceRegister,
    DeviceRelease,
    DeviceRow,
    EquipmentLifecycle,
    EquipmentStatus,
    Event,
    Udi,
    device_lifecycle,
    due_day,
    events_key,
    events_of,
    key_of,
    recalled_devices,
    recalls_of,
)
from p2pmed.medical.supply.stockbook import own_place, stock_norm_value, submit_stock_body
from p2pmed.medical.supply.typed_lots import typed_lot_or_serial
from p2pmed.mesh.membership import member
from p2pmed.mesh.questions import QuestionState
from p2pmed.sentences import say
from p2pmed.values import replace
from p2pmed.wire.codec import Wire

LETTERS: Final = "ABCDEFGHJKMNPQRSTUVWXYZ23456789"
"""None that is taken for another."""
SEE: Final = "see `p2pmed equipment list`"
REPORTED_MAX: Final = 5


def find_device(desk: Desk, text: str) -> Udi:
    """The device whose label, number or name somebody gives. Raises ``Invalid`` or ``NotFound``
    unless it is one.
    """
    typed = text.strip()
    known = [row.device for _, row in DEVICES.scan(desk.state())]
    found = [each for each in known if each.udi.serial.casefold() == typed.casefold()]
    found = found or [each for each in known if each.name.casefold() == typed.casefold()]
    if not found and typed.startswith(("(", "]", "01", "http", "urn")):
        wanted = [(code.gtin, code.serial) for code in pack_readings(typed) if code.serial]
        found = [each for each in known if (each.udi.gtin, each.udi.serial) in wanted]
    if len(found) > 1:
        names = ", ".join(
            f"{each.name} ({each.udi.gtin} {each.udi.serial})" for each in found[:REPORTED_MAX]
        )
        raise Invalid.of(
            "device",
            "several devices have this name: {0}",
            names,
            hint="scan its label",
            code="ambiguous",
        )
    if not found:
        raise NotFound.of("device", "no device with this number is registered", hint=SEE)
    return found[0].udi


def _shown(desk: Desk, device: str) -> Thing | None:
    try:
        udi = find_device(desk, device)
    except NotFound:  # only a label names one that is unknown here
        code = pack_readings(device.strip())[0]
        if not code.serial:
            return None
        udi = Udi(gtin=code.gtin, serial=code.serial)
    return _thing(desk, udi)


def _thing(desk: Desk, udi: Udi) -> Thing:
    with desk.asking.reading(None):
        events = events_of(desk.state(), udi)
    return Thing(
        topic="equipment",
        arguments=(udi.gtin.encode(), udi.serial.encode()),
        keys=(events_key(udi),),
        kept_at=events[-1].place if events else "",
    )


def look_up_device(lookup: QuestionState, arguments: Sequence[bytes]) -> None:
    """At a county: a device by GTIN and serial, and all that happened to it."""
    gtin, serial = (each.decode() for each in arguments)
    udi = Udi(gtin=gtin, serial=serial)
    DEVICES.get(lookup.state, key_of(udi))
    for event in events_of(lookup.state, udi)[-1:]:
        lookup.concerns(event.place)


DeviceTyped = Annotated[
    Udi, Says(help="the device's number, or its scanned code", find=find_device)
]
Note = Annotated[str, Says(help="in a few words; do not name any patient", limit=160)]
Ward = Annotated[str, Says(help="where the device is kept", limit=60)]


class Equipment:
    """``node.equipment``: medical devices with their faults, repairs, checks and moves."""

    def __init__(self, desk: Desk) -> None:
        self._desk = desk

    @act(ALL_STAFF, name="list", words=formatters.listed)
    def devices(
        self,
        place: Annotated[
            str, Says(help="another facility or area, including all facilities under it")
        ] = "",
    ) -> Devices:
        """List the devices here, starting with those that are out of use or need a check.

        A county sees those of all places below it.
        """
        at = self._desk.facility(place) if place else own_place(self._desk)
        own = member(self._desk.state(), self._desk.key)
        oversees = own is not None and not SUPERVISOR_ROLES.isdisjoint(own.roles)
        return devices_at(self._desk, at, below=bool(place) or oversees)

    def recalled_in_use(self) -> list[str]:
        """List the names of this facility's recalled medical equipment that is still in use."""
        state, place = self._desk.state(), own_place(self._desk)
        found = ((each.name, device_lifecycle(state, each.udi)) for each in recalled_devices(state))
        return [name for name, at in found if at.place == place and at.standing not in OUT_OF_USE]

    @act(ALL_STAFF, example="HR7K2M", words=formatters.shown, good="usable", shows=_shown)
    def show(self, device: DeviceTyped) -> Shown:
        """Show a device: whether it may be used, and all that happened to it."""
        with self._desk.asking.reading(_thing(self._desk, device)) as as_of:
            found = lifecycle_shown(self._desk, device)
        return replace(found, record_incomplete=not as_of.is_current, as_of=as_of)

    @act(
        STOCK_ROLES,
        example='"Vaccine refrigerator" refrigerator --litres 60',
        words=formatters.registered,
    )
    async def register(
        self,
        name: Annotated[str, Says(help="the name that staff use for the device", limit=160)],
        kind: Annotated[str, Says(help="such as refrigerator, ventilator, pump", limit=64)],
        scan: Annotated[
            str, Says(help="the scanned code on the device's label, if it has one", limit=512)
        ] = "",
        *,
        serial: Annotated[
            str, Says(help="as printed on the label, if there is no code to scan")
        ] = "",
        ward: Ward = "",
        months: Annotated[
            int, Says(help="months between checks, as the manufacturer recommends", limit=240)
        ] = 0,
        litres: Annotated[
            int, Says(help="the device's cold storage space, in litres", limit=100_000)
        ] = 0,
        made: Annotated[Day, Says(help="the date of manufacture")] = 0,
    ) -> Registered:
        """Register a device; one without a label gets a number."""
        desk = self._desk
        readings = pack_readings(scan) if scan.strip() else ()
        if len(readings) > 1:
            raise Invalid.of(
                "scan", "the code can be read in more than one way", hint="type its serial instead"
            )
        read = readings[0] if readings else None
        number = typed_lot_or_serial(serial) or (read.serial if read else "")
        if read and not number:
            raise Invalid.of(
                "serial",
                "the scanned code does not contain a serial number",
                hint="type the serial number from the label",
            )
        label, number = not number, number or self._new_number()
        body = validated_body(
            lambda: DeviceRegister(
                udi=Udi(gtin=read.gtin if read else "", serial=number),
                lot=read.lot if read else "",
                name=name.strip(),
                type=kind.strip().casefold().replace(" ", "-"),
                day=desk.days.this_day(),
                made=made,
                months=months,
                litres=litres,
                ward=ward,
            )
        )
        return Registered(receipt=await submit_stock_body(desk, body), number=number, label=label)

    def _new_number(self) -> str:
        drawn = self._desk.entropy.token(8)
        return "".join(LETTERS[each % len(LETTERS)] for each in drawn)

    @act(STOCK_ROLES, example='HR7K2M "does not cool"', words=formatters.noted)
    async def fault(self, device: DeviceTyped, what: Note) -> Noted:
        """Report a faulty device: nobody uses it until it was released."""
        return await self._note(device, Event.FAULT, note=what)

    @act(STOCK_ROLES, example='HR7K2M "compressor ordered"', words=formatters.noted)
    async def repair(self, device: DeviceTyped, what: Note = "") -> Noted:
        """Record that a device is being repaired."""
        return await self._note(device, Event.REPAIR, note=what)

    @act(STOCK_ROLES, example='HR7K2M "new compressor" --checked', words=formatters.noted)
    async def release(
        self,
        device: DeviceTyped,
        what: Annotated[str, Says(help="what was done", limit=160)],
        *,
        checked: Annotated[bool, Says(help="the device's safety check was done too")] = False,
        recalled: Annotated[
            bool,
            Says(
                help="the fault that caused the recall was repaired: the device may be used again"
            ),
        ] = False,
    ) -> Noted:
        """Put a repaired device back in use, once a technician confirms that it works."""
        state, row = self._desk.state(), DEVICES.get(self._desk.state(), key_of(device))
        recalls = recalls_of(state, row.device) if recalled and row is not None else {}
        if recalled and not recalls:
            raise NotFound.of("recalled", "no recall of this device is known here", hint=SEE)
        body = DeviceRelease(
            udi=device,
            day=self._desk.days.this_day(),
            note=what,
            checked=checked,
            recalls=tuple(recalls)[:RECALLS_MAX],
        )
        return await self._noted(device, body)

    @act(STOCK_ROLES, example="HR7K2M", words=formatters.noted)
    async def check(self, device: DeviceTyped, what: Note = "") -> Noted:
        """Record that a device passed its maintenance or safety check."""
        return await self._note(device, Event.CHECKED, note=what)

    @act(STOCK_ROLES, example="HR7K2M shan/north", words=formatters.noted)
    async def send(
        self, device: DeviceTyped, to: Annotated[str, Says(help="another facility", limit=256)]
    ) -> Noted:
        """Send a device to another facility, which must then record its arrival."""
        place = self._desk.facility(to)
        if clinic_of(self._desk).has_place(place):
            raise Conflict.of(
                "to",
                "the device is already at that place",
                hint="to move it to another room, use `p2pmed equipment take`",
            )
        if not self._desk.readers_at(place):
            raise NotFound.of("to", "no place {0} is known here", repr(to.strip()[:40]))
        return await self._note(device, Event.SENT, to=place)

    @act(STOCK_ROLES, example='HR7K2M "ward 2"', words=formatters.noted)
    async def take(self, device: DeviceTyped, ward: Ward = "") -> Noted:
        """Record that a device has arrived here, or has moved to another ward."""
        return await self._note(device, Event.TAKEN, ward=ward)

    @act(
        STOCK_ROLES,
        example='HR7K2M "beyond repair"',
        words=formatters.noted,
        does="Take out of use",
    )
    async def retire(self, device: DeviceTyped, why: Note) -> Noted:
        """Take a device out of use permanently."""
        return await self._note(device, Event.RETIRED, note=why)

    @act(STOCK_ROLES, example='09506000134352 "battery burns"')
    async def recall(
        self,
        gtin: Annotated[str, Says(help="the number under its bar code", limit=20)],
        why: Note,
        *,
        lot: Annotated[str, Says(help="all lots if empty", limit=80)] = "",
    ) -> Receipt:
        """Recall all devices of one model, at every facility; for its maker or an authority."""
        code = gtin.strip().rjust(14, "0")
        return await submit_stock_body(
            self._desk,
            validated_body(
                lambda: DeviceRecall(gtin=code, lot=typed_lot_or_serial(lot), reason=why)
            ),
        )

    # --- how ------------------------------------------------------------------------------

    async def _note(self, device: Udi, event: Event, **said: Any) -> Noted:
        fields = {"ward": "", "to": "", "note": "", **said}
        today = self._desk.days.this_day()
        return await self._noted(device, DeviceEvent(udi=device, event=event, day=today, **fields))

    async def _noted(self, device: Udi, body: Wire) -> Noted:
        receipt = await submit_stock_body(self._desk, validated_body(lambda: body))
        return Noted(receipt=receipt, device=self._device(device))

    def _device(self, device: Udi) -> Device:
        return device_of(self._desk, device)


# Devices in words: whether one may be used, and which need somebody.


def device_of(desk: Desk, udi: Udi) -> Device:
    """One that is registered."""
    row = DEVICES.get(desk.state(), key_of(udi))
    assert row is not None  # it was found
    return _device(desk, row, device_lifecycle(desk.state(), udi))


def _device(desk: Desk, row: DeviceRow, at: EquipmentLifecycle) -> Device:
    state, today, said = desk.state(), desk.days.this_day(), row.device
    due = due_day(at, said.months or stock_norm_value(state, f"device.months.{said.type}"))
    return Device(
        number=said.udi.serial,
        gtin=said.udi.gtin,
        name=said.name,
        type=said.type,
        place=at.place,
        ward=at.ward,
        state=at.standing.value,
        since=day_text(at.since),
        days=max(0, today - at.since),
        note=at.note,
        due=day_text(due) if due is not None else None,
        litres=said.litres,
        why_not=_why_not(at, due, today, "; ".join(recalls_of(state, said).values())),
        claimed=at.claimed,
    )


def _why_not(at: EquipmentLifecycle, due: int | None, today: int, recalled: str) -> str:
    if at.standing in OUT_OF_USE:
        since = say("{0} since {1}", say(at.standing.value), day_text(at.since))
        return say("{0}: {1}", since, at.note) if at.note else since
    if recalled:
        return say("its maker or an authority recalled it: {0}", recalled)
    return say("its check was due on {0}", day_text(due)) if due is not None and due < today else ""


def lifecycle_shown(desk: Desk, udi: Udi) -> Shown:
    """Its state and all that happened to it, the newest first."""
    device = device_of(desk, udi)
    steps = [
        Happening(
            day=day_text(each.day),
            event=each.event.name.lower().replace("_", " "),
            place=each.place,
            ward=each.ward or each.to,
            note=each.note,
        )
        for each in reversed(events_of(desk.state(), udi))
    ]
    return Shown(device=device, usable=not device.why_not, life=tuple(steps))


def devices_at(desk: Desk, place: str, *, below: bool) -> Devices:
    """Those that a place has or awaits; the longest out of use first, then the next checks."""
    state, today, found = desk.state(), desk.days.this_day(), []
    for _, row in DEVICES.scan(state):
        at = device_lifecycle(state, row.device.udi)
        near = (at.place, at.awaited, at.claimed)
        if any(each == place or (below and each and place_covers(place, each)) for each in near):
            found.append(_device(desk, row, at))
    found.sort(key=_urgency)
    broken = [
        each for each in found if each.state in (EquipmentStatus.FAULTY, EquipmentStatus.IN_REPAIR)
    ]
    working = (each.litres for each in found if not each.why_not)
    return Devices(
        place=place,
        devices=tuple(found),
        overdue=sum(1 for each in found if each.due and each.due < day_text(today)),
        long_faulty=sum(
            1 for each in broken if each.days > stock_norm_value(state, "device.faulty-days")
        ),
        litres=sum(working),
    )


def _urgency(device: Device) -> tuple[bool, bool, int, str, str]:
    retired = device.state == EquipmentStatus.RETIRED
    out = bool(device.why_not) and not retired
    return retired, not out, -device.days if out else 0, device.due or "9999", device.name
