"""Gifts as transactions: a decision stands once, and a gift is allocated once.

Rule: only plans are refused. Goods of a gift that went elsewhere are movements of stock, and count.
An allocation acts in the ledger that it was written for and at its county: where two places that
were cut off from each other allocated the same nets, the first in the agreed order stands.
Implements ``spec/stock.md``, clauses 8 to 10.
"""

from __future__ import annotations

from collections.abc import Iterator
from enum import IntEnum, StrEnum
from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds.concerns import Concerns
from p2pmed.kinds.declarations import Family
from p2pmed.kinds.entry_ids import NamedEntryId, OptionalEntryId
from p2pmed.kinds.fields import CodeText, Day, duplicate_fault
from p2pmed.kinds.reasons import RefusalReason, Rejection
from p2pmed.kinds.registry import Act, Checked, Kind, Refusal
from p2pmed.kinds.tables import Table
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.supply.stockbook import (
    STOCK_KEEPER_ROLES,
    MovementEnd,
    MovementEndKind,
    Signed,
    answers_for,
    stock_balances_at,
    stock_history,
    who,
)
from p2pmed.mesh.qualifications import qualification_fault
from p2pmed.wire.codec import Bytes32, Labelled, OptionalId, Wire

# --- what is written of a gift: pledged, accepted or declined, asked for, allocated -----------
# That it came and where it went are movements of stock, which carry the id of the pledge.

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

    item: CodeText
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
        return duplicate_fault("lines", [each.item for each in self.lines])


class GiftDecide(Wire):
    """``gift.decide``: the place accepts it, or declines."""

    pledge: NamedEntryId
    accepted: bool
    reason: Line
    """Why it is declined, or accepted although something speaks against it."""


class GiftRequest(Wire):
    """``gift.request``: somebody asks for some of a gift."""

    pledge: NamedEntryId
    item: CodeText
    quantity: Quantity
    to: MovementEnd


class GiftAllocate(Labelled):
    """``gift.allocate``: so much of a gift may be used there.

    Without a request it is a quota that one place gives to another, for the time in which that is
    cut off.
    """

    label = "GiftAllocate"

    pledge: NamedEntryId
    item: CodeText
    quantity: Quantity
    to: MovementEnd
    request: OptionalEntryId
    signed: Signed
    """Of the approver, where both are at one device."""


class GiftRefusal(RefusalReason):
    """Why a planned step with a gift is refused."""

    UNKNOWN = "gift_unknown", "No donation with this number is known."
    DECIDED = "gift_decided", "This donation was already accepted or declined."
    NOT_ACCEPTED = "gift_not_accepted", "This donation has not been accepted yet."
    OWN_REQUEST = (
        "gift_own_request",
        "The person who made the request cannot approve it: another person must.",
    )
    APPROVED = "gift_approved", "This request was already approved."
    PURPOSE = "gift_purpose", "This donation was accepted for other wards only."
    SPENT = (
        "gift_spent",
        (
            "That is more than is left of this donation. The earlier allocation stays "
            "valid; a facility that has already used the goods owes them."
        ),
    )


# --- the rows that gifts leave in the state ---------------------------------------------------


class GiftRow(Wire):
    """One gift, and what was decided of it."""

    pledge: GiftPledge
    by: Bytes32
    decided: OptionalId
    accepted: bool
    reason: Line


class RequestRow(Wire):
    """Who asked for some of it."""

    request: GiftRequest
    who: Bytes32
    """The person, or the device that nobody had signed in to."""
    place: Line


class AllocatedRow(Wire):
    """What may be used where."""

    item: CodeText
    quantity: Quantity
    to: MovementEnd
    request: OptionalId
    by: Bytes32


GIFTS: Final = Table("gift", GiftRow, b"kg")
"""Key: id of the pledge (32)."""
REQUESTS: Final = Table("gift_request", RequestRow, b"kr")
"""Key: id of the request (32)."""
ALLOCATED: Final = Table("gift_allocated", AllocatedRow, b"ka")
"""Key: pledge (32) + id of the allocation (32)."""


def allocated(state: Readable, gift: bytes, item: str) -> list[tuple[bytes, AllocatedRow]]:
    """Allocations of an item of a gift, by id."""
    return [each for each in ALLOCATED.scan(state, gift) if each[1].item == item]


def received(state: Readable, gift: bytes, item: str, place: str) -> int:
    """How much of it came from outside to the place that it was given to."""
    outside = MovementEnd(place=place, kind=MovementEndKind.OUTSIDE)
    held = (each for each in stock_balances_at(state, place) if each.end == outside)
    return -sum(each.quantity for each in held if (each.item, each.gift) == (item, gift))


# --- the rules --------------------------------------------------------------------------------

ALLOCATE_SCOPE: Final = "allocate"
"""The qualification needed to approve how a gift is allocated."""
_transaction: Final = Family(since=5)


def _check_pledge(act: Act[GiftPledge], view: View) -> Checked:
    sound = not act.body.fault and not act.entry.envelope.subject
    return None if sound else Rejection.MALFORMED


def _recipient(body: GiftPledge) -> str:
    return body.place


@_transaction(
    "gift.pledge", GiftPledge, _check_pledge, ordered=False, concerns=Concerns(to=_recipient)
)
def _pledge(act: Act[GiftPledge], view: View) -> None:
    """Any member may pledge, for itself or for somebody who wrote or called."""
    row = GiftRow(pledge=act.body, by=act.entry.author, decided=b"", accepted=False, reason="")
    GIFTS.put(view, row, act.entry.id)


def _of_pledge(body: Any, state: Readable) -> Iterator[bytes]:
    """The pledge, and how it was decided."""
    yield body.pledge
    row = GIFTS.get(state, body.pledge)
    if row is not None:
        yield row.decided


def _check_decide(act: Act[GiftDecide], view: View) -> Checked:
    row = GIFTS.get(view, act.body.pledge)
    if row is None:
        return GiftRefusal.UNKNOWN
    if not answers_for(act.member, row.pledge.place):
        return Rejection.NOT_THE_PARTY
    if row.decided:
        return Refusal(reason=GiftRefusal.DECIDED, other=row.decided)
    return None


@_transaction(
    "gift.decide",
    GiftDecide,
    _check_decide,
    follows=_of_pledge,
    everywhere=True,
    roles=STOCK_KEEPER_ROLES,
    refusals=GiftRefusal,
    title="decision on a donation",
)
def _decide(act: Act[GiftDecide], view: View) -> None:
    """Refused `gift_unknown`, `not_the_party` unless the author answers for the place,
    `gift_decided` (a discrepancy) if that was done before.
    """
    row = GIFTS.get(view, act.body.pledge)
    assert row is not None  # the check has read it
    decided = msgspec.structs.replace(
        row, decided=act.entry.id, accepted=act.body.accepted, reason=act.body.reason
    )
    GIFTS.put(view, decided, act.body.pledge)


def _check_request(act: Act[GiftRequest], view: View) -> Checked:
    if GIFTS.get(view, act.body.pledge) is None:
        return GiftRefusal.UNKNOWN
    return None if answers_for(act.member, act.body.to.place) else Rejection.NOT_THE_PARTY


@_transaction(
    "gift.request",
    GiftRequest,
    _check_request,
    follows=_of_pledge,
    ordered=False,
    roles=STOCK_KEEPER_ROLES,
    refusals=GiftRefusal,
)
def _request(act: Act[GiftRequest], view: View) -> None:
    """Refused `gift_unknown`, `not_the_party` unless the author answers for where it is to go."""
    row = RequestRow(request=act.body, who=who(act) or b"", place=act.member.place)
    REQUESTS.put(view, row, act.entry.id)


def _before_allocate(body: GiftAllocate, state: Readable) -> Iterator[bytes]:
    """The pledge, its decision, the request and its approval, and what came of the gift."""
    yield from _of_pledge(body, state)
    yield body.request
    if body.request:
        same = allocated(state, body.pledge, body.item)
        yield from (name for name, each in same if each.request == body.request)
    row = GIFTS.get(state, body.pledge)
    for entry_id, came in stock_history(state, row.pledge.place) if row else ():
        if any(
            m.gift == body.pledge and m.source.kind is MovementEndKind.OUTSIDE for m in came.moves
        ):
            yield entry_id


def _check_allocate(act: Act[GiftAllocate], view: View) -> Checked:
    body = act.body
    row = GIFTS.get(view, body.pledge)
    if row is None:
        return GiftRefusal.UNKNOWN
    if not row.accepted:
        return GiftRefusal.NOT_ACCEPTED
    if not answers_for(act.member, row.pledge.place):
        return Rejection.NOT_THE_PARTY
    approver = who(act)
    if approver is None:
        return Rejection.SIGNATURE_WRONG
    if not _is_approved(act, view, approver):
        return GiftRefusal.OWN_REQUEST
    unfit = qualification_fault(view, approver, ALLOCATE_SCOPE, act.context.time_ms)
    if unfit is not None:
        return unfit
    if (
        row.pledge.wards
        and body.to.kind is MovementEndKind.WARD
        and body.to.name not in row.pledge.wards
    ):
        return GiftRefusal.PURPOSE
    before = allocated(view, body.pledge, body.item)
    same = [name for name, each in before if body.request and each.request == body.request]
    if same:
        return Refusal(reason=GiftRefusal.APPROVED, other=same[0])
    spent = sum(each.quantity for _, each in before)
    if spent + body.quantity > received(view, body.pledge, body.item, row.pledge.place):
        if not before:
            return GiftRefusal.SPENT  # so much has not come
        return Refusal(reason=GiftRefusal.SPENT, other=before[-1][0])
    return None


def _is_approved(act: Act[GiftAllocate], view: View, approver: bytes) -> bool:
    """Whether another person asked for it, or it is a quota for another place."""
    body = act.body
    if not body.request:
        return body.to.place != act.member.place
    requested = REQUESTS.get(view, body.request)
    if requested is None or requested.who == approver:
        return False
    said, same = requested.request, (body.pledge, body.item, body.to)
    return (said.pledge, said.item, said.to) == same and body.quantity <= said.quantity


def _quota_of(body: GiftAllocate) -> str:
    return body.to.place


@_transaction(
    "gift.allocate",
    GiftAllocate,
    _check_allocate,
    follows=_before_allocate,
    roles=STOCK_KEEPER_ROLES,
    concerns=Concerns(to=_quota_of),
    refusals=GiftRefusal,
    title="allocation of a donation",
)
def _allocate(act: Act[GiftAllocate], view: View) -> None:
    """Refused `gift_unknown`, `gift_not_accepted`, `not_the_party`, `gift_own_request` unless
    another person asked for it or it is a quota for another place, `gift_approved` (a discrepancy)
    for a request that was approved before, `signature_wrong`, the approver's
    `qualification_missing`, `qualification_suspended` or `qualification_expired` (to allocate),
    `gift_purpose`, `gift_spent` beyond what came of the gift (a discrepancy, if some was allocated
    before).
    """
    body = act.body
    row = AllocatedRow(
        item=body.item, quantity=body.quantity, to=body.to, request=body.request, by=who(act) or b""
    )
    ALLOCATED.put(view, row, body.pledge, act.entry.id)


KINDS: Final[tuple[Kind[Any], ...]] = (_pledge, _decide, _request, _allocate)
