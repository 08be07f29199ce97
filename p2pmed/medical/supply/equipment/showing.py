"""Devices in words: whether one may be used, and which need somebody."""

from __future__ import annotations

from p2pmed.functions.desk import Desk
from p2pmed.functions.finding import day_text
from p2pmed.identity.credentials import covers
from p2pmed.medical.supply.equipment.answers import Device, Devices, Happening, Shown
from p2pmed.medical.supply.equipment.bodies import Udi
from p2pmed.medical.supply.equipment.lives import OUT_OF_USE, Life, Standing, due_day
from p2pmed.medical.supply.equipment.rules import (
    DEVICES,
    DeviceRow,
    events_of,
    key_of,
    life,
    recalls_of,
)
from p2pmed.medical.supply.stockbook import norm


def device_of(desk: Desk, udi: Udi) -> Device:
    """One that is registered."""
    row = DEVICES.get(desk.state(), key_of(udi))
    assert row is not None  # it was found
    return _device(desk, row, life(desk.state(), udi))


def _device(desk: Desk, row: DeviceRow, at: Life) -> Device:
    state, today, said = desk.state(), desk.days.this_day(), row.device
    due = due_day(at, said.months or norm(state, f"device.months.{said.type}"))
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


def _why_not(at: Life, due: int | None, today: int, recalled: str) -> str:
    if at.standing in OUT_OF_USE:
        return f"{at.standing.value} since {day_text(at.since)}{at.note and f': {at.note}'}"
    if recalled:
        return f"its maker or an authority recalled it: {recalled}"
    return f"its check was due on {day_text(due)}" if due is not None and due < today else ""


def life_shown(desk: Desk, udi: Udi) -> Shown:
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
        at = life(state, row.device.udi)
        near = (at.place, at.awaited, at.claimed)
        if any(each == place or (below and each and covers(place, each)) for each in near):
            found.append(_device(desk, row, at))
    found.sort(key=_urgency)
    broken = [each for each in found if each.state in (Standing.FAULTY, Standing.IN_REPAIR)]
    working = (each.litres for each in found if not each.why_not)
    return Devices(
        place=place,
        devices=tuple(found),
        overdue=sum(1 for each in found if each.due and each.due < day_text(today)),
        long_faulty=sum(1 for each in broken if each.days > norm(state, "device.faulty-days")),
        litres=sum(working),
    )


def _urgency(device: Device) -> tuple[bool, bool, int, str, str]:
    retired = device.state == Standing.RETIRED
    out = bool(device.why_not) and not retired
    return retired, not out, -device.days if out else 0, device.due or "9999", device.name
