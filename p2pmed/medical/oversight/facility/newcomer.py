"""The newcomer's half of an admission: accept it, bring the stock along, and share one ledger."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from p2pmed.errors import REQUEST_ERRORS
from p2pmed.functions.typed_lookups import own_place
from p2pmed.identity.sealing import public_key_id
from p2pmed.ledger.drafts import Draft
from p2pmed.medical.insurance.scheme import SchemeReport
from p2pmed.medical.oversight.closure import is_last_at_place, loose_goods
from p2pmed.medical.oversight.facility.applicants import named_clinic
from p2pmed.medical.oversight.facility.rules import FacilityJoin, may_join, successions
from p2pmed.medical.record.access.parties import claimants
from p2pmed.medical.supply.shops import outsiders_shelf, store_place
from p2pmed.medical.supply.stockbook import (
    BROUGHT_ALONG,
    SHELF_END_KINDS,
    MovementEnd,
    MovementEndKind,
    MovementReason,
    StockMove,
    moves_per_donation,
    stock_balances_at,
)
from p2pmed.mesh.colleagues import JOIN, JOINED_FACILITY_TABLE, Admission, last_answer
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.oversight.facility.context import FacilitiesContext
    from p2pmed.node.desk import NodeDesk

FOR_EVER: Final = 10**6
"""The last day that a transaction can name."""


def open_admission(desk: NodeDesk) -> Admission | None:
    """The admission that this device has yet to accept, from the clinic that it named."""
    state, place = desk.state(), named_clinic(desk, desk.key)
    answer = last_answer(state, desk.key, place)
    if answer is None or not answer.key:
        return None
    accepted = JOINED_FACILITY_TABLE.get(state, desk.key, answer.admitter)
    if accepted is not None and accepted.hlc > answer.hlc:
        return None
    # Somebody who only claims that place is not the clinic that was meant.
    with suppress(*REQUEST_ERRORS):  # several claim it, and Today says so
        return answer if answer.admitter in claimants(desk, place, besides=desk.key) else None
    return None


def _open_succession(node: FacilitiesContext) -> Admission | None:
    """The county's order that this device replace a lost one, if it means to.

    Joining shares this device's patients, so the county's word alone is not enough.
    """
    for admission, old in successions(node.state(), node.key):
        is_named = named_clinic(node.desk, node.key) == old.place
        if old.revoked and (is_named or public_key_id(old.box_key) in node.sessions._boxes()):
            return admission
    return None


async def accept_admission(node: FacilitiesContext) -> None:
    """Join the clinic that has admitted this device, with the stock, in one commit."""
    desk = node.desk
    admission = open_admission(desk) or _open_succession(node) if desk.knows(JOIN, 1) else None
    if admission is None or not may_join(node.state(), node.key, admission):
        return
    former = desk.describe(node.key).place or ""
    was_last = former != admission.place and is_last_at_place(desk, [node.key], former)
    if former != admission.place:  # afterwards it can book nothing for its former place
        await node.medicines.book()
        await node.catch_up()
    before, after = _hand_over(node, former, admission.place) if was_last else ([], [])
    if former != admission.place:
        sent, received = _moving_drafts(desk, outsiders_shelf(former, node.key), admission.place)
        before += sent
        after += received
    join = Draft(body=FacilityJoin(admission.id, was_last), refs=(admission.id,))
    await node.submit_drafts([*before, join, *after])
    await node.catch_up()


async def bring_own_shelf(node: FacilitiesContext) -> None:
    """Move the goods that this laptop kept as an outsider to the shelf that it has now."""
    desk = node.desk
    former = outsiders_shelf(own_place(desk), node.key)
    shelved = (e for e in stock_balances_at(desk.state(), former) if e.end.kind in SHELF_END_KINDS)
    if not any(each.quantity > 0 for each in shelved) or store_place(desk) == former:
        return
    await node.medicines.book()
    await node.catch_up()
    sent, received = _moving_drafts(desk, former, store_place(desk))
    for pair in zip(sent, received, strict=True):
        await node.submit_drafts(pair)
    await node.catch_up()


def _moving_drafts(desk: NodeDesk, former: str, place: str) -> tuple[list[Draft], list[Draft]]:
    """The dispatches of all goods on one shelf, and their receipts on another."""
    pairs = list(_stock_moves(desk, former, place))
    return [Draft(body=sent) for sent, _ in pairs], [Draft(body=came) for _, came in pairs]


def _hand_over(node: FacilitiesContext, former: str, place: str) -> tuple[list[Draft], list[Draft]]:
    """The last transactions of the former place, and the first ones at the clinic."""
    sent, received = _moving_drafts(node.desk, former, place)
    if any(former in each.places for each in node.scheme.book.products()):
        sent.append(Draft(body=SchemeReport(former, FOR_EVER)))  # so no claim waits for that place
    return sent, received


def _stock_moves(desk: NodeDesk, former: str, place: str) -> Iterator[tuple[StockMove, StockMove]]:
    """For each lot, its dispatch from the former place and its receipt at the clinic."""
    today, way = desk.days.this_day(), MovementEnd(place=place, kind=MovementEndKind.WAY)
    for lot in loose_goods(desk, former):
        sent = moves_per_donation(
            desk.state(),
            item=lot.item,
            lot=lot.lot,
            quantity=lot.quantity,
            source=lot.end,
            target=way,
            reason=MovementReason.SENT,
            evidence=BROUGHT_ALONG,
        )
        shelf = replace(lot.end, place=place)
        received = tuple(
            replace(e, source=way, target=shelf, reason=MovementReason.RECEIVED) for e in sent
        )
        yield StockMove(today, sent, (), first=False), StockMove(today, received, (), first=False)
