"""What is written of waste: bags that were sealed, handed over, taken and treated."""

from __future__ import annotations

from typing import Annotated, Final

import msgspec

from p2pmed.kinds.fields import Code, Serial, twice_fault
from p2pmed.medical.supply.stockbook import Signed
from p2pmed.wire.codec import Bytes32, OptionalId, TimeMs, Wire

BAGS_MAX: Final = 500

Line = Annotated[str, msgspec.Meta(max_length=160, pattern=r"\A[^\x00-\x1f]*\Z")]
Grams = Annotated[int, msgspec.Meta(ge=1, le=10_000_000)]
SomeGrams = Annotated[int, msgspec.Meta(ge=0, le=10_000_000)]
"""0: it was not weighed."""


class WasteSeal(Wire):
    """``waste.seal``: a bag or box is closed and weighed. The id names it; its number may be on
    another one by mistake.
    """

    number: Serial
    waste: Code
    """Its class, of the published table."""
    grams: Grams
    room: Line
    at: TimeMs
    replaces: OptionalId
    """The bag whose class, weight or number was wrong: nothing is changed after sealing."""

    @property
    def fault(self) -> str:
        """Of what it replaces."""
        return "replaces: neither empty nor 32 bytes" if len(self.replaces) not in (0, 32) else ""


class WasteGive(Wire):
    """``waste.give``: these bags leave; the first signature of a hand-over."""

    bags: Annotated[tuple[Bytes32, ...], msgspec.Meta(min_length=1, max_length=BAGS_MAX)]
    to: Annotated[Line, msgspec.Meta(min_length=1)]
    """A place, or a carrier by name or number plate."""
    at: TimeMs

    @property
    def fault(self) -> str:
        """A bag that stands twice."""
        return twice_fault("bags", self.bags)


class Weighed(Wire):
    """One bag as it came."""

    bag: Bytes32
    grams: SomeGrams


class WasteTake(Wire):
    """``waste.take``: these bags have come; the second signature, by another person."""

    give: Bytes32
    bags: Annotated[tuple[Weighed, ...], msgspec.Meta(min_length=1, max_length=BAGS_MAX)]
    grams: SomeGrams
    """Of all of them together, if they were weighed so."""
    at: TimeMs
    signed: Signed
    """Of whoever takes them, where both are at one device."""

    @property
    def fault(self) -> str:
        """A bag that stands twice."""
        return twice_fault("bags", [each.bag for each in self.bags])


class WasteSettle(Wire):
    """``waste.settle``: somebody has looked into what a bag lacks, and says what it was."""

    bag: Bytes32
    reason: Annotated[Line, msgspec.Meta(min_length=3)]
    at: TimeMs


class WasteTreat(Wire):
    """``waste.treat``: these bags are no longer dangerous."""

    bags: Annotated[tuple[Bytes32, ...], msgspec.Meta(min_length=1, max_length=BAGS_MAX)]
    how: Code
    """``burnt``, ``steam``, ``buried``."""
    at: TimeMs

    @property
    def fault(self) -> str:
        """A bag that stands twice."""
        return twice_fault("bags", self.bags)
