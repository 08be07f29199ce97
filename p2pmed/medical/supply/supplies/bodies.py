"""What is written of a gift: pledged, accepted or declined, asked for, allocated.

That it came and where it went are movements of stock, which carry the id of the pledge.
"""

from __future__ import annotations

from enum import IntEnum, StrEnum
from typing import Annotated, Final

import msgspec

from p2pmed.kinds.fields import Code, Day, twice_fault
from p2pmed.kinds.reasons import RefusalReason
from p2pmed.medical.supply.stockbook import End, Signed
from p2pmed.wire.codec import Bytes32, OptionalId, Wire

LINES_MAX: Final = 100

Line = Annotated[str, msgspec.Meta(max_length=160, pattern=r"\A[^\x00-\x1f]*\Z")]
PlaceName = Annotated[str, msgspec.Meta(max_length=256, pattern=r"\A[^\x00-\x1f]*\Z")]
Quantity = Annotated[int, msgspec.Meta(ge=1, le=10**9)]


class Goods(IntEnum):
    """The kind of a donation; each kind needs different checks."""

    SUPPLY = 0
    MEDICINE = 1
    EQUIPMENT = 2


class Fact(StrEnum):
    """A check that somebody has made before a donation is accepted."""

    ASKED = "asked-for"
    LISTED = "on-national-list"
    QUALITY = "approved-quality"
    LABELLED = "readable-labels"
    UNUSED = "not-returned-by-patients"
    NO_SAMPLES = "no-free-samples"
    PACKED = "packing-list"
    VOLTAGE = "right-voltage"
    MANUAL = "manual"
    SPARES = "spare-parts"
    REPAIRER = "repairer"


class Pledged(Wire):
    """So much of one item."""

    item: Code
    quantity: Quantity
    expiry: Day
    """The earliest last day of use; 0 if it has none."""


class GiftPledge(Wire):
    """``gift.pledge``: somebody wants to give this."""

    giver: Annotated[Line, msgspec.Meta(min_length=2)]
    """An organisation; a person who gives is named only if they want to be."""
    place: PlaceName
    """To which it is given."""
    goods: Goods
    lines: Annotated[tuple[Pledged, ...], msgspec.Meta(min_length=1, max_length=LINES_MAX)]
    arrives: Day
    """When it is expected; 0 if nobody knows."""
    facts: Annotated[tuple[Fact, ...], msgspec.Meta(max_length=len(Fact))]
    carton_kg: Annotated[int, msgspec.Meta(ge=0, le=100_000)]
    """The heaviest carton; 0 if nobody knows."""
    wards: Annotated[tuple[Line, ...], msgspec.Meta(max_length=20)]
    """For which alone it is given; empty: any."""

    @property
    def fault(self) -> str:
        """An item that stands twice."""
        return twice_fault("lines", [each.item for each in self.lines])


class GiftDecide(Wire):
    """``gift.decide``: the place accepts it, or declines."""

    pledge: Bytes32
    accepted: bool
    reason: Line
    """Why it is declined, or accepted although something speaks against it."""


class GiftRequest(Wire):
    """``gift.request``: somebody asks for some of a gift."""

    pledge: Bytes32
    item: Code
    quantity: Quantity
    to: End


class GiftAllocate(Wire):
    """``gift.allocate``: so much of a gift may be used there.

    Without a request it is a quota that one place gives to another, for the time in which that is
    cut off.
    """

    pledge: Bytes32
    item: Code
    quantity: Quantity
    to: End
    request: OptionalId
    signed: Signed
    """Of the approver, where both are at one device."""


class GiftRefusal(RefusalReason):
    """Why a planned step with a gift is refused."""

    UNKNOWN = "gift_unknown", "No gift of this number is known."
    DECIDED = "gift_decided", "This gift was accepted or declined before."
    NOT_ACCEPTED = "gift_not_accepted", "Nobody has accepted this gift."
    OWN_REQUEST = (
        "gift_own_request",
        "Whoever asked for it cannot approve it: another person has to.",
    )
    APPROVED = "gift_approved", "This request was approved before."
    PURPOSE = "gift_purpose", "The gift was accepted for other wards."
    SPENT = (
        "gift_spent",
        "That is more than is left of this gift. What was allocated first stands; another place "
        "keeps what it used, and owes the stock.",
    )
