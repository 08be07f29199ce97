"""What is written of equipment: what a device is, and what happened to it."""

from __future__ import annotations

from enum import IntEnum
from typing import Annotated, Final

import msgspec

from p2pmed.kinds.fields import SET_82, Code, Day, Serial, gtin_check_digit
from p2pmed.wire.codec import Bytes32, Wire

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
    type: Code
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
            return "event: a technician releases it (device.release)"
        return "to: where was it sent?" if (self.event is Event.SENT) != bool(self.to) else ""


class DeviceRelease(Wire):
    """``device.release``: it works again, and somebody who can tell has looked."""

    udi: Udi
    day: Day
    note: Line
    checked: bool
    """Whether that was its safety check, too."""
    recalls: Annotated[tuple[Bytes32, ...], msgspec.Meta(max_length=RECALLS_MAX)] = ()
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
