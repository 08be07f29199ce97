"""The rows that prescriptions leave in the state, and what they say together.

Rule: a row for each fact, under the id of the prescription. So what was given may be known before
the prescription is, where a pharmacy worked from the sheet.
"""

from __future__ import annotations

from enum import StrEnum
from typing import Annotated, Final

import msgspec

from p2pmed.kinds.fields import CodeText, Day
from p2pmed.kinds.tables import Table
from p2pmed.ledger.state import Readable
from p2pmed.medical.care.prescriptions.supplies import (
    HOLD_DAYS,
    Gift,
    RemainingSupply,
    Supply,
    remaining_supply,
)
from p2pmed.values import Value
from p2pmed.wire.codec import Bytes32, OptionalId, Text, Wire

Units = Annotated[int, msgspec.Meta(ge=1, le=1_000_000)]


class Terms(Wire):
    """What everybody may know of a prescription: how much, until when and where; not of what."""

    quantity: Units
    """Of one supply, in the smallest thing handed out."""
    supplies: Annotated[int, msgspec.Meta(ge=1, le=100)]
    days: Annotated[int, msgspec.Meta(ge=0, le=1_000)]
    """That one supply lasts; 0 if nobody can say."""
    written: Day
    until: Day
    """The last day on which it may be filled."""
    controlled: bool
    pharmacy: Text
    """The place that alone may fill it; empty: any."""

    @property
    def supply(self) -> Supply:
        """For ``supplies.py``."""
        return Supply(quantity=self.quantity, supplies=self.supplies, days=self.days)


class TermsRow(Wire):
    """One prescription."""

    terms: Terms
    by: Bytes32
    place: Text


class GivenRow(Wire):
    """That some of it was handed out."""

    by: Bytes32
    place: Text
    day: Day
    quantity: Units
    undone: OptionalId
    """What took it back while it was still on the counter."""
    undone_by: OptionalId
    """The device that wrote that."""


class HoldRow(Wire):
    """Who is preparing it."""

    by: Bytes32
    place: Text
    day: Day
    id: Bytes32


class EndRow(Wire):
    """That nothing more of it shall be given."""

    by: Bytes32
    place: Text
    day: Day
    cancelled: bool
    """By its prescriber; else a pharmacy closed what the patient did not want."""
    reason: CodeText


PRESCRIPTIONS: Final = Table("prescription", TermsRow, b"rx")
"""Key: id of the issue transaction (32)."""
GIVEN: Final = Table("prescription_given", GivenRow, b"rg")
"""Key: prescription (32) + id of the give transaction (32)."""
HELD: Final = Table("prescription_held", HoldRow, b"rh")
"""Key: prescription (32)."""
ENDED: Final = Table("prescription_ended", EndRow, b"re")
"""Key: prescription (32) + id of the end transaction (32)."""
VOIDED: Final = Table("prescription_voided", EndRow, b"rV")
"""Key: tag (16) + id of the void transaction (32)."""


class State(StrEnum):
    """Where a prescription is in its life."""

    ISSUED = "issued"
    HELD = "held"
    PART = "part"
    FILLED = "filled"
    CLOSED = "closed"
    CANCELLED = "cancelled"
    EXPIRED = "expired"


class Facts(Value, kw_only=True):
    """All that is known of one prescription."""

    id: bytes
    row: TermsRow | None
    """``None`` while only what was given is known."""
    written: tuple[tuple[bytes, GivenRow], ...]
    """All that was given, also what was taken back, in the order of its days."""
    held: HoldRow | None
    ended: tuple[tuple[bytes, EndRow], ...]

    @property
    def given(self) -> tuple[tuple[bytes, GivenRow], ...]:
        """What was not taken back."""
        return tuple(each for each in self.written if not each[1].undone)

    @property
    def gifts(self) -> list[Gift]:
        """For ``supplies.py``."""
        return [Gift(row.day, row.quantity) for _, row in self.given]

    def standing(self, day: int) -> RemainingSupply:
        """What is left on ``day``; the prescription must be known."""
        assert self.row is not None
        return remaining_supply(self.row.terms.supply, self.gifts, day)

    def is_owed_late(self, day: int) -> bool:
        """Whether it has expired while a begun supply was not complete, and nobody has ended it."""
        assert self.row is not None
        is_begun = self.standing(day).given % self.row.terms.quantity
        return bool(is_begun) and self.state(day) is State.EXPIRED

    def holder(self, day: int) -> HoldRow | None:
        """Who is preparing it on ``day``: who says nothing more is not, after ``HOLD_DAYS``."""
        return self.held if self.held and day <= self.held.day + HOLD_DAYS else None

    def state(self, day: int) -> State:
        """Where it is in its life on ``day``; the prescription must be known."""
        assert self.row is not None
        left = self.standing(day)
        if not left.rest:
            return State.FILLED
        if self.ended:
            cancelled = any(row.cancelled for _, row in self.ended)
            return State.CANCELLED if cancelled else State.CLOSED
        if day > self.row.terms.until:
            return State.EXPIRED
        if self.holder(day):
            return State.HELD
        return State.PART if left.given else State.ISSUED


def prescription_facts(view: Readable, prescription: bytes) -> Facts:
    """What the state has of a prescription."""
    return Facts(
        id=prescription,
        row=PRESCRIPTIONS.get(view, prescription),
        written=tuple(sorted(GIVEN.scan(view, prescription), key=_by_day)),
        held=HELD.get(view, prescription),
        ended=tuple(ENDED.scan(view, prescription)),
    )


def was_given(view: Readable, prescription: bytes) -> bool:
    """Whether a pharmacy has handed out any of a prescription."""
    return any(not row.undone for _, row in GIVEN.scan(view, prescription))


def _by_day(row: tuple[bytes, GivenRow]) -> tuple[int, bytes]:
    return row[1].day, row[0]
