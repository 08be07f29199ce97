"""Gifts in words: how far each is, and what its giver may know."""

from __future__ import annotations

from collections import Counter
from collections.abc import Container, Iterable, Iterator, Mapping

from p2pmed.errors import NotFound
from p2pmed.functions.desk import Desk
from p2pmed.functions.typed_lookups import day_text
from p2pmed.medical.supply.shops import shop_of, store_place
from p2pmed.medical.supply.stockbook import (
    SHELF_END_KINDS,
    MovementEnd,
    MovementEndKind,
    StockItem,
    end_text,
    own_place,
    stock_balances_at,
    stock_item_of,
    stock_norm_value,
    stock_quantity_text,
)
from p2pmed.medical.supply.supplies.allocations import Allocation, allocations
from p2pmed.medical.supply.supplies.answers import Asking, Followed, Gift, Given, Spent
from p2pmed.medical.supply.supplies.donation_checks import findings
from p2pmed.medical.supply.supplies.donor_report import Group, expired_of, merged, used_of
from p2pmed.medical.supply.supplies.rules import GIFTS, REQUESTS, GiftPledge, GiftRow, received
from p2pmed.sentences import join_sentences, say


def gifts_here(desk: Desk) -> Iterator[Gift]:
    """Those for this place, and those of which it has some, or a quota."""
    place, state = own_place(desk), desk.state()
    near = {each.gift for each in stock_balances_at(state, store_place(desk))}
    for gift, row in GIFTS.scan(state):
        is_ours = row.pledge.place == place or gift in near or row.by == desk.key
        if is_ours or any(each.to.place == place for each in allocations(desk, gift)):
            yield gift_of(desk, gift, row)


def against(desk: Desk, pledge: GiftPledge) -> tuple[str, ...]:
    """What speaks against a gift today."""
    state, today = desk.state(), desk.days.this_day()
    days, weight = (
        stock_norm_value(state, "gift.days-to-expiry"),
        stock_norm_value(state, "gift.carton-kg"),
    )
    known = (stock_item_of(state, line.item) for line in pledge.lines)
    names = {item.item: item.name for item in known if item}
    return tuple(findings(pledge, today, days_to_expiry=days, carton_kg=weight, names=names))


def stores_at(place: str) -> tuple[MovementEnd, ...]:
    """The stores in which a gift to a facility may lie: its own, and its shop's."""
    return tuple(
        MovementEnd(place=each, kind=MovementEndKind.STORE) for each in (place, shop_of(place))
    )


def lots_of_gift(desk: Desk, gift: bytes, item: str, store: MovementEnd) -> Counter[str]:
    """By lot, how much of a gift's item the book has in a store."""
    held = stock_balances_at(desk.state(), store.place, item=item)
    return Counter({e.lot: e.quantity for e in held if (e.end, e.gift) == (store, gift)})


def gift_of(desk: Desk, gift: bytes, row: GiftRow) -> Gift:
    """One gift."""
    state, pledge = desk.state(), row.pledge
    rows, came, left, given = [], 0, 0, allocations(desk, gift)
    for line in pledge.lines:
        item = stock_item_of(state, line.item)
        stored = (lots_of_gift(desk, gift, line.item, each) for each in stores_at(pledge.place))
        there = sum(map(Counter.total, stored))
        got = received(state, gift, line.item, pledge.place)
        came, left = came + got, left + there
        rows.append(
            Given(
                item=item.name if item else line.item,
                code=line.item,
                pledged=stock_quantity_text(item, line.quantity),
                received=stock_quantity_text(item, got),
                allocated=_allocated(item, [e for e in given if e.item == line.item]),
                in_store=stock_quantity_text(item, there),
            )
        )
    if came:
        current = "received" if left > 0 else "used up"
    else:
        current = ("accepted" if row.accepted else "declined") if row.decided else "pledged"
    return Gift(
        id=gift,
        giver=pledge.giver,
        place=pledge.place,
        state=current,
        findings=() if row.decided else against(desk, pledge),
        items=tuple(rows),
        asking=tuple(_open_requests(desk, gift, {each.request for each in given})),
    )


def _allocated(item: StockItem | None, given: Iterable[Allocation]) -> str:
    """How much is allocated; what another ledger decides is named apart, with its place."""
    sums = Counter[str]()
    for each in given:
        sums[each.decided_at] += each.quantity
    parts = (
        say("{0} (decided at {1})", stock_quantity_text(item, many), place)
        if place
        else stock_quantity_text(item, many)
        for place, many in sorted(sums.items())
    )
    return (
        join_sentences(" + ", parts) if sums.keys() - {""} else stock_quantity_text(item, sums[""])
    )


def _open_requests(desk: Desk, gift: bytes, approved: Container[bytes]) -> Iterator[Asking]:
    state, staff = desk.state(), desk.staff()
    for request, row in REQUESTS.scan(state):
        said = row.request
        if said.pledge == gift and request not in approved:
            item = stock_item_of(state, said.item)
            yield Asking(
                id=request,
                item=item.name if item else said.item,
                quantity=stock_quantity_text(item, said.quantity),
                to=end_text(said.to, own_place(desk)),
                who=staff.get(row.who) or desk.describe(row.who).name or row.place,
            )


def followed(desk: Desk, gift: bytes, code: str) -> Followed:
    """What the giver may know of one item. Raises ``NotFound`` if it was not given."""
    state, row = desk.state(), GIFTS.get(desk.state(), gift)
    if row is None or code not in {line.item for line in row.pledge.lines}:
        raise NotFound.of("item", "this donation does not include that item")
    item = stock_item_of(state, code)
    held = [
        each
        for each in stock_balances_at(state, below=True)
        if (each.gift, each.item) == (gift, code)
    ]
    named, reported = used_of(state, gift, code)
    for group, quantity in merged(named, stock_norm_value(state, "gift.patients")).items():
        reported[group] = reported.get(group, 0) + quantity
    lying: dict[Group, int] = {}
    for each in held:
        if each.end.kind in (*SHELF_END_KINDS, MovementEndKind.WAY):
            group = Group(each.end.place, end_text(each.end, each.end.place))
            lying[group] = lying.get(group, 0) + each.quantity
    gone = Counter[MovementEndKind]()
    for each in held:
        gone[each.end.kind] += each.quantity
    expired = expired_of(state, gift, code)
    return Followed(
        giver=row.pledge.giver,
        item=item.name if item else code,
        received=stock_quantity_text(item, -gone[MovementEndKind.OUTSIDE]),
        in_store=tuple(_spent(item, lying)),
        used=tuple(_spent(item, reported)),
        expired=stock_quantity_text(item, expired),
        lost=stock_quantity_text(
            item, gone[MovementEndKind.LOSS] + gone[MovementEndKind.WASTE] - expired
        ),
    )


def _spent(item: StockItem | None, groups: Mapping[Group, int]) -> Iterator[Spent]:
    for group, quantity in sorted(groups.items(), key=lambda each: _order(each[0])):
        yield Spent(
            place=group.place,
            ward=group.ward,
            week=day_text(group.week) if group.week is not None else "",
            quantity=stock_quantity_text(item, quantity),
        )


def _order(group: Group) -> tuple[bool, str, str, int]:
    """Sums of what is left over come last."""
    return not group.place, group.place, group.ward, group.week or 10**9
