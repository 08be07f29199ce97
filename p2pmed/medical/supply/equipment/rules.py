"""Equipment as transactions: facts about devices, in any order. Implements ``spec/stock.md``."""

from __future__ import annotations

from calendar import monthrange
from collections.abc import Iterable, Iterator
from datetime import date, timedelta
from enum import IntEnum, StrEnum
from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds.concerns import Concerns, EntryReach
from p2pmed.kinds.declarations import Family, well_formed
from p2pmed.kinds.entry_ids import EntryId
from p2pmed.kinds.fields import SET_82, CodeText, Day, Serial, gtin_check_digit
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind, always_urgent
from p2pmed.kinds.roles import OVERSEER_ROLES, Role, role_texts
from p2pmed.kinds.tables import NewestWinsRow, Table, put_newest
from p2pmed.kinds.traits import TransactionTrait
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.supply.products import is_maker
from p2pmed.medical.supply.stockbook import STOCK_KEEPER_ROLES
from p2pmed.values import Value, replace
from p2pmed.wire.codec import Bytes32, Wire

# --- what is written of equipment: what a device is, and what happened to it ------------------

MONTHS_MAX: Final = 240
RECALLS_MAX: Final = 20
_ANY: Final = SET_82.replace("{1,20}", "{0,20}")

Line = Annotated[str, msgspec.Meta(max_length=160, pattern=r"\A[^\x00-\x1f]*\Z")]
PlaceName = Annotated[str, msgspec.Meta(max_length=256, pattern=r"\A[^\x00-\x1f]*\Z")]
OptionalGtin = Annotated[str, msgspec.Meta(pattern=r"\A([0-9]{14})?\Z")]


def _gtin_fault(gtin: str) -> str:
    right = gtin_check_digit(gtin[:13]) == gtin[13:]
    return "" if right else "gtin: not 14 digits with a right check digit"


class Udi(Wire):
    """A medical device's Unique Device Identifier (UDI), assigned by its maker or by p2pmed."""

    gtin: OptionalGtin
    """Empty for a device that had no label and got a number here."""
    serial: Serial

    @property
    def fault(self) -> str:
        """The field whose check digit is wrong, if any."""
        return _gtin_fault(self.gtin) if self.gtin else ""


class Event(IntEnum):
    """What happens to a device."""

    TAKEN = 0
    """A place has it in hand."""
    SENT = 1
    """On its way to another place."""
    FAULT = 2
    REPAIR = 3
    """Somebody repairs it."""
    RELEASED = 4
    """It works again."""
    CHECKED = 5
    """It passed its maintenance or safety check."""
    RETIRED = 6


class DeviceRegister(Wire):
    """``device.register``: this device is here."""

    udi: Udi
    lot: Annotated[str, msgspec.Meta(pattern=_ANY)]
    name: Annotated[Line, msgspec.Meta(min_length=2)]
    type: CodeText
    """``defibrillator``: by which check intervals are published."""
    day: Day
    made: Day
    """0 if the label does not say."""
    months: Annotated[int, msgspec.Meta(ge=0, le=MONTHS_MAX)]
    """Between two checks, by its maker; 0: the published interval."""
    litres: Annotated[int, msgspec.Meta(ge=0, le=100_000)]
    """Of cold space; 0 if it cools nothing."""
    ward: Line

    @property
    def fault(self) -> str:
        """Of its label."""
        return self.udi.fault


class DeviceEvent(Wire):
    """``device.event``: something happened to it."""

    udi: Udi
    event: Event
    day: Day
    ward: Line
    """Where it stands now; empty where that is not known or not said."""
    to: PlaceName
    """The place that it was sent to."""
    note: Line
    """What is broken, or was done. It names no patient."""

    @property
    def fault(self) -> str:
        """Sent nowhere, or released by the wrong type."""
        if self.event is Event.RELEASED:
            return "event: a technician releases it"
        return "to: where was it sent?" if (self.event is Event.SENT) != bool(self.to) else ""


class DeviceRelease(Wire):
    """``device.release``: it works again, and somebody who can tell has looked."""

    udi: Udi
    day: Day
    note: Line
    checked: bool
    """Whether that was its safety check, too."""
    recalls: Annotated[tuple[EntryId, ...], msgspec.Meta(max_length=RECALLS_MAX)] = ()
    """For which it was repaired: they stop this device no longer."""


class DeviceRecall(Wire):
    """``device.recall``: nobody may use these until they were repaired or replaced."""

    gtin: Annotated[str, msgspec.Meta(pattern=r"\A[0-9]{14}\Z")]
    lot: Annotated[str, msgspec.Meta(pattern=_ANY)]
    """Empty: all lots."""
    reason: Line

    @property
    def fault(self) -> str:
        """A check digit that is wrong: it would recall nothing, or what somebody else makes."""
        return _gtin_fault(self.gtin)


# --- the life of a device, worked out from all that happened to it ----------------------------
# Rule: events are put in the order in which they were written, whatever order they come in. So a
# fault that a ward noted while it was cut off does not undo a later repair. A place that takes a
# device which nobody sent there claims it: both places are asked, and the last one to scan it has
# it.

EPOCH: Final = date(1970, 1, 1)


class EquipmentStatus(StrEnum):
    """Where a device is in its life."""

    IN_USE = "in use"
    SENT = "on its way"
    FAULTY = "faulty"
    IN_REPAIR = "in repair"
    RETIRED = "retired"


class Happened(Value, kw_only=True):
    """One event."""

    event: Event
    day: int
    place: str
    """Whose word it is."""
    ward: str = ""
    to: str = ""
    note: str = ""


class EquipmentLifecycle(Value, kw_only=True):
    """How a device stands after all events."""

    place: str = ""
    ward: str = ""
    standing: EquipmentStatus = EquipmentStatus.IN_USE
    since: int = 0
    """The day on which it began to stand like that."""
    note: str = ""
    checked: int = 0
    """The day of its last check, or of the first event."""
    awaited: str = ""
    """The place that it was sent to."""
    claimed: str = ""
    """The place that had it, and did not send it; empty if all is well."""


_NEXT: Final = {
    Event.FAULT: EquipmentStatus.FAULTY,
    Event.REPAIR: EquipmentStatus.IN_REPAIR,
    Event.RELEASED: EquipmentStatus.IN_USE,
    Event.RETIRED: EquipmentStatus.RETIRED,
}
OUT_OF_USE: Final = (EquipmentStatus.FAULTY, EquipmentStatus.IN_REPAIR, EquipmentStatus.RETIRED)


def lifecycle_of(events: Iterable[Happened]) -> EquipmentLifecycle:
    """Events in the order in which they were written."""
    lifecycle = EquipmentLifecycle()
    for number, each in enumerate(events):
        if number == 0:
            lifecycle = replace(lifecycle, checked=each.day, since=each.day)
        lifecycle = _after(lifecycle, each)
    return lifecycle


def _after(lifecycle: EquipmentLifecycle, happened: Happened) -> EquipmentLifecycle:
    day, event = happened.day, happened.event
    if event is Event.TAKEN:
        came = not lifecycle.place or lifecycle.awaited == happened.place
        claimed = (
            ""
            if came
            else lifecycle.claimed
            if lifecycle.place == happened.place
            else lifecycle.place
        )
        back = (
            EquipmentStatus.IN_USE
            if lifecycle.standing is EquipmentStatus.SENT
            else lifecycle.standing
        )
        return replace(
            lifecycle,
            place=happened.place,
            ward=happened.ward,
            standing=back,
            awaited="",
            claimed=claimed,
        )
    if event is Event.SENT and happened.place != lifecycle.place:
        gave = happened.place == lifecycle.claimed and happened.to == lifecycle.place
        return replace(lifecycle, claimed="") if gave else lifecycle
    if event is Event.SENT:
        status = lifecycle.standing if lifecycle.standing in OUT_OF_USE else EquipmentStatus.SENT
        return replace(lifecycle, awaited=happened.to, standing=status)
    if event is Event.CHECKED:
        return replace(lifecycle, checked=max(lifecycle.checked, day))
    after = _NEXT[event]
    if lifecycle.standing is EquipmentStatus.RETIRED and after in (
        EquipmentStatus.FAULTY,
        EquipmentStatus.IN_REPAIR,
    ):
        return lifecycle  # noted by somebody who had not heard of it
    # A device is out of use from the first fault on, also while somebody repairs it.
    still = after is lifecycle.standing or {after, lifecycle.standing} == {
        EquipmentStatus.FAULTY,
        EquipmentStatus.IN_REPAIR,
    }
    since = lifecycle.since if still else day
    return replace(lifecycle, standing=after, since=since, note=happened.note or lifecycle.note)


def due_day(lifecycle: EquipmentLifecycle, months: int) -> int | None:
    """The day of the next check; ``None`` if there is none."""
    if not months or lifecycle.standing is EquipmentStatus.RETIRED:
        return None
    last = EPOCH + timedelta(days=lifecycle.checked)
    at = last.year * 12 + last.month - 1 + months
    year, month = at // 12, at % 12 + 1
    day = min(last.day, monthrange(year, month)[1])
    return (date(year, month, day) - EPOCH).days


# --- the rules --------------------------------------------------------------------------------


class DeviceRow(NewestWinsRow):
    """What a device is, by whoever registered it last."""

    device: DeviceRegister


class EventRow(Wire):
    """One event."""

    event: Event
    day: Day
    place: PlaceName
    ward: Line
    to: PlaceName
    note: Line
    by: Bytes32


class _Recall(Wire):
    reason: Line


class _RepairRow(Wire):
    by: Bytes32


DEVICES: Final = Table("device", DeviceRow, b"ke")
"""Key: GTIN 00 serial."""
_EVENTS: Final = Table("device_event", EventRow, b"kf")
"""Key: GTIN 00 serial 00 hybrid clock (8) + id of the entry (32) + number (1)."""
_RECALLS: Final = Table("device_recall", _Recall, b"kx")
"""Key: GTIN 00 lot 00 + the recall (32)."""
_REPAIRS: Final = Table("device_mended", _RepairRow, b"ky")
"""Key: GTIN 00 serial 00 + the recall for which it was repaired (32)."""
_transaction: Final = Family(since=5)


def events_key(udi: Udi) -> bytes:
    """How the state's keys for a device's events begin."""
    return _EVENTS.key(key_of(udi), b"\0")


def key_of(udi: Udi) -> bytes:
    """Of a device."""
    return f"{udi.gtin}\0{udi.serial}".encode()


def events_of(state: Readable, udi: Udi) -> list[EventRow]:
    """All that happened to a device, in the order in which it was written."""
    return [row for _, row in _EVENTS.scan(state, key_of(udi), b"\0")]


def device_lifecycle(state: Readable, udi: Udi) -> EquipmentLifecycle:
    """How a device stands."""
    return lifecycle_of(
        Happened(
            event=row.event, day=row.day, place=row.place, ward=row.ward, to=row.to, note=row.note
        )
        for row in events_of(state, udi)
    )


def recalls_of(state: Readable, device: DeviceRegister) -> dict[bytes, str]:
    """Why a device was recalled, by recall; not those for which it was repaired."""
    recalls = recalls_of_make(state, device.udi.gtin, device.lot).items()
    return {
        recall: why
        for recall, why in recalls
        if _REPAIRS.get(state, key_of(device.udi), b"\0", recall) is None
    }


def recalled_devices(state: Readable) -> Iterator[DeviceRegister]:
    """Yield the recalled, unrepaired medical equipment of all facilities."""
    for gtin in dict.fromkeys(key.partition(b"\0")[0] for key, _ in _RECALLS.scan(state)):
        rows = DEVICES.scan(state, gtin + b"\0")
        yield from (row.device for _, row in rows if recalls_of(state, row.device))


def has_device_recalls(state: Readable) -> bool:
    """Whether any device was ever recalled as equipment."""
    return any(_RECALLS.scan(state))


def recalls_of_make(state: Readable, gtin: str, lot: str) -> dict[bytes, str]:
    """Map each equipment recall that covers a GTIN's lot, or all its lots, to its reason."""
    return {
        recall: row.reason or "recalled"
        for each in (dict.fromkeys((lot, "")) if gtin else ())
        for recall, row in _RECALLS.scan(state, f"{gtin}\0{each}\0".encode())
    }


def _note(act: Act[Any], view: View, number: int = 0, **fields: Any) -> None:
    usual: dict[str, Any] = {"ward": "", "to": "", "note": ""}
    row = EventRow(place=act.member.place, by=act.entry.author, **{**usual, **fields})
    clock = act.entry.envelope.hlc.to_bytes(8, "big")
    key = key_of(act.body.udi)
    _EVENTS.put(view, row, key, b"\0", clock, act.entry.id, bytes([number]))


def _lifecycle_topics(body: Any) -> list[bytes]:
    """A device's life is a topic, so whoever is sent the device learns of its faults."""
    return [b"life of the device " + key_of(body.udi)]


_OF_DEVICE: Final = Concerns(reach=EntryReach.INVOLVED, topics=_lifecycle_topics)


@_transaction(
    "device.register",
    DeviceRegister,
    well_formed,
    ordered=False,
    roles=STOCK_KEEPER_ROLES,
    concerns=_OF_DEVICE,
)
def _register(act: Act[DeviceRegister], view: View) -> None:
    """A device that two places register is claimed by both; the newest description counts."""
    body, entry = act.body, act.entry
    row = DeviceRow(hlc=entry.envelope.hlc, id=entry.id, device=body)
    put_newest(DEVICES, view, row, key_of(body.udi))
    _note(act, view, event=Event.TAKEN, day=body.day, ward=body.ward)


def _to(body: DeviceEvent) -> str:
    return body.to


def _registered(body: Any, state: Readable) -> Iterator[bytes]:
    """What the device is."""
    row = DEVICES.get(state, key_of(body.udi))
    if row is not None:
        yield row.id


@_transaction(
    "device.event",
    DeviceEvent,
    well_formed,
    follows=_registered,
    ordered=False,
    roles=STOCK_KEEPER_ROLES,
    concerns=Concerns(reach=EntryReach.INVOLVED, to=_to, topics=_lifecycle_topics),
)
def _event(act: Act[DeviceEvent], view: View) -> None:
    """Never refused: what happened to a device is worked out from all events."""
    body = act.body
    _note(act, view, event=body.event, day=body.day, ward=body.ward, to=body.to, note=body.note)


@_transaction(
    "device.release",
    DeviceRelease,
    well_formed,
    scope="repair",
    follows=_registered,
    ordered=False,
    roles=STOCK_KEEPER_ROLES,
    concerns=_OF_DEVICE,
)
def _release(act: Act[DeviceRelease], view: View) -> None:
    """Flagged if the acting person has no qualification to repair."""
    body = act.body
    _note(act, view, event=Event.RELEASED, day=body.day, note=body.note)
    if body.checked:
        _note(act, view, 1, event=Event.CHECKED, day=body.day)
    for recall in body.recalls:
        _REPAIRS.put(view, _RepairRow(by=act.entry.author), key_of(body.udi), b"\0", recall)


def _check_recall(act: Act[DeviceRecall], view: View) -> Checked:
    if act.body.fault:
        return Rejection.MALFORMED
    oversees = not OVERSEER_ROLES.isdisjoint(act.member.roles)
    if oversees or is_maker(view, act.entry.author, act.body.gtin):
        return None
    return Rejection.NOT_THE_PARTY


@_transaction(
    "device.recall",
    DeviceRecall,
    _check_recall,
    everywhere=True,
    alarm="recall",
    urgent=always_urgent,
    roles=OVERSEER_ROLES | role_texts(Role.MANUFACTURER),
    traits=(TransactionTrait.PROVINCE_WIDE,),
)
def _recall(act: Act[DeviceRecall], view: View) -> None:
    """Of one lot, or of all with that GTIN. Refused `not_the_party` where a manufacturer recalls
    what another one makes.
    """
    key = f"{act.body.gtin}\0{act.body.lot}\0".encode()
    _RECALLS.put(view, _Recall(reason=act.body.reason), key, act.entry.id)


KINDS: Final[tuple[Kind[Any], ...]] = (_register, _event, _release, _recall)
