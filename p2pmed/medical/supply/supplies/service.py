"""``node.supplies``: gifts, from the pledge to the ward.

Rule: what is planned is refused with a sentence; what has happened is written down by
``node.stock``, which asks nobody for permission. The gift stays with the quantity wherever it goes.
"""

from __future__ import annotations

import re
from collections import Counter
from typing import Annotated, Final

from p2pmed.errors import Conflict, Invalid, NotFound
from p2pmed.functions.argument_types import Day
from p2pmed.functions.desk import Desk
from p2pmed.functions.function import Says, act
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import ALL_STAFF, STOCK_ROLES
from p2pmed.functions.typed_lookups import find_by_id_prefix, validated_body
from p2pmed.functions.wide_parameters import IdOrHex, OneOrMore, TextOrDate
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.supply.drugs import typed_expiry
from p2pmed.medical.supply.shops import store_place
from p2pmed.medical.supply.stockbook import (
    Moved,
    MovementArguments,
    MovementEnd,
    MovementEndKind,
    Second,
    end_text,
    find_end,
    find_goods,
    in_lot_packs,
    moved_lines,
    moves_of_gift,
    normalised_shelf_name,
    own_place,
    read_quantity,
    record,
    second_signed,
    stock_quantity_text,
    submit_stock_body,
    without_redating,
)
from p2pmed.medical.supply.supplies import formatters
from p2pmed.medical.supply.supplies.allocations import allocations
from p2pmed.medical.supply.supplies.answers import Allocated, Decided, Followed, Gifts, Pledge
from p2pmed.medical.supply.supplies.donation_answers import (
    against,
    followed,
    gifts_here,
    lots_of_gift,
    stores_at,
)
from p2pmed.medical.supply.supplies.rules import (
    GIFTS,
    REQUESTS,
    Fact,
    GiftAllocate,
    GiftDecide,
    GiftPledge,
    GiftRefusal,
    GiftRequest,
    GiftRow,
    Goods,
    Pledged,
    received,
)
from p2pmed.sentences import error_text, join_sentences, say
from p2pmed.values import replace

_LINE: Final = re.compile(r"\A(?P<item>[^=]+)=(?P<quantity>[^@]+)(?:@(?P<expiry>.+))?\Z", re.DOTALL)
SEE: Final = "see `p2pmed supplies gifts`"


def _gift(desk: Desk, text: str) -> bytes:
    return find_by_id_prefix((key for key, _ in GIFTS.scan(desk.state())), text, "gift", SEE)


def _request(desk: Desk, text: str) -> bytes:
    return find_by_id_prefix((key for key, _ in REQUESTS.scan(desk.state())), text, "request", SEE)


GiftId = Annotated[
    bytes, Says(help="the donation's reference number: `supplies gifts`", find=_gift)
]
Item = Annotated[str, Says(help="the item's name or code, or the scanned code", limit=512)]
Amount = Annotated[str, Says(help="such as 20, or 2 boxes", limit=80)]
EndTyped = Annotated[str, Says(help="ward 2, team A, or another place", limit=256)]


class Supplies:
    """``node.supplies``: pledge, accept, receive, allocate and follow donations."""

    def __init__(self, desk: Desk) -> None:
        self._desk = desk

    @act(ALL_STAFF, words=formatters.listed)
    def gifts(self) -> Gifts:
        """List donations to this facility, their status and requests."""
        return Gifts(tuple(gifts_here(self._desk)))

    @act(
        STOCK_ROLES, example='"Rotary Kengtung" net=200 --fact asked-for', words=formatters.pledged
    )
    async def pledge(
        self,
        giver: Annotated[str, Says(help="the organisation that donates the goods", limit=160)],
        items: Annotated[
            OneOrMore[str],
            Says(
                metavar="item",
                help="each item with its quantity, such as net=200; with an expiry date: "
                "soap=500@2028-06",
                items=100,
            ),
        ],
        *,
        goods: Annotated[
            Goods, Says(help="the kind of donation, which decides what must be checked")
        ] = Goods.SUPPLY,
        facts: Annotated[
            OneOrMore[Fact],
            Says(option="fact", help="what has been checked about the donation", items=20),
        ] = (),
        arrives: Annotated[Day, Says(help="the expected day of arrival")] = 0,
        carton_kg: Annotated[
            int, Says(help="the weight of the heaviest carton", limit=100_000)
        ] = 0,
        wards: Annotated[
            OneOrMore[str],
            Says(
                option="ward", help="the wards that may receive the donation, if not all", items=20
            ),
        ] = (),
        place: Annotated[
            str, Says(help="the facility that receives the donation; this one if empty")
        ] = "",
    ) -> Pledge:
        """Record a pledged donation before it is shipped."""
        desk = self._desk
        body = validated_body(
            lambda: GiftPledge(
                giver=giver.strip(),
                place=desk.facility(place) if place else own_place(desk),
                goods=goods,
                lines=tuple(map(self._line, items)),
                arrives=arrives,
                facts=tuple(dict.fromkeys(facts)),
                carton_kg=carton_kg,
                wards=wards,
            )
        )
        found = against(self._desk, body)
        return Pledge(receipt=await submit_stock_body(desk, body), giver=body.giver, findings=found)

    def _line(self, text: str) -> Pledged:
        found = _LINE.match(text.strip())
        if found is None:
            raise Invalid.of(
                "items", "{0} has no quantity", repr(text[:40]), hint="write it as net=200"
            )
        goods = find_goods(self._desk, found["item"])
        last = typed_expiry(found["expiry"], self._desk.days) if found["expiry"] else 0
        quantity = read_quantity(found["quantity"], goods.item)
        return Pledged(item=goods.code, quantity=quantity, expiry=last)

    @act(STOCK_ROLES, example="3f2a91c7", words=formatters.decided)
    async def accept(
        self,
        gift: GiftId,
        *,
        reason: Annotated[
            str, Says(help="needed if there is a warning about the donation", limit=160)
        ] = "",
    ) -> Decided:
        """Accept a donation; a reason is needed to override a warning."""
        row = self._row(gift)
        found = against(self._desk, row.pledge)
        if found and not reason.strip():
            raise Invalid(
                join_sentences(" ", map(error_text, found)),
                hint="decline the donation, or enter why you accept it despite the "
                "warning (--reason)",
            )
        return await self._decide(gift, row, accepted=True, reason=reason, found=found)

    @act(STOCK_ROLES, example='3f2a91c7 "nobody can repair it here"', words=formatters.decided)
    async def decline(
        self,
        gift: GiftId,
        reason: Annotated[str, Says(help="the donor will see this reason", limit=160)],
    ) -> Decided:
        """Decline a donation."""
        return await self._decide(gift, self._row(gift), accepted=False, reason=reason, found=())

    async def _decide(
        self, gift: bytes, row: GiftRow, *, accepted: bool, reason: str, found: tuple[str, ...]
    ) -> Decided:
        if row.decided:
            raise Conflict(GiftRefusal.DECIDED.meaning)
        body = validated_body(
            lambda: GiftDecide(pledge=gift, accepted=accepted, reason=reason.strip())
        )
        receipt = await submit_stock_body(self._desk, body)
        return Decided(receipt=receipt, giver=row.pledge.giver, accepted=accepted, findings=found)

    @act(STOCK_ROLES, example="3f2a91c7 net 200", words=moved_lines)
    async def receive(
        self,
        gift: GiftId,
        item: Item,
        quantity: Amount,
        *,
        lot: Annotated[str, Says(help="as printed on the pack", limit=80)] = "",
        expiry: Annotated[TextOrDate, Says(help="the expiry date, as printed on the pack")] = "",
        evidence: Annotated[str, Says(help="such as a delivery note's number", limit=160)] = "",
    ) -> Moved:
        """Receive part or all of a donation."""
        row, place = self._row(gift), own_place(self._desk)
        if not row.accepted:
            raise Conflict(GiftRefusal.NOT_ACCEPTED.meaning, hint="`p2pmed supplies accept`")
        if row.pledge.place != place:
            raise Invalid.of("gift", "this donation was made to {0}", row.pledge.place)
        goods = find_goods(self._desk, item, lot, expiry)
        if goods.code not in {line.item for line in row.pledge.lines}:
            raise NotFound.of(
                "item",
                "this donation does not include that item",
                hint="receive it as `stock receive`",
            )
        goods, apart = without_redating(self._desk, goods)
        requested = MovementArguments(
            goods=goods,
            quantity=read_quantity(quantity, goods.item),
            source=MovementEnd(place=place, kind=MovementEndKind.OUTSIDE),
            target=MovementEnd(place=store_place(self._desk), kind=MovementEndKind.STORE),
            gift=gift,
            evidence=evidence,
        )
        moved = await record(self._desk, requested)
        return replace(moved, warnings=(*moved.warnings, *apart))

    @act(STOCK_ROLES, example='3f2a91c7 net 20 "ward 2"')
    async def request(self, gift: GiftId, item: Item, quantity: Amount, to: EndTyped) -> Receipt:
        """Request part of a donation; another person approves it."""
        goods, end = find_goods(self._desk, item), self._end(to)
        wanted = read_quantity(quantity, goods.item)
        self._refuse_ward(self._row(gift), end)
        body = validated_body(
            lambda: GiftRequest(pledge=gift, item=goods.code, quantity=wanted, to=end)
        )
        return await submit_stock_body(self._desk, body)

    @act(STOCK_ROLES, example="77c0", words=formatters.allocated)
    async def approve(
        self,
        request: Annotated[IdOrHex, Says(help="the request's reference number", find=_request)],
        quantity: Annotated[
            str, Says(help="the quantity approved, if it is less than was requested", limit=80)
        ] = "",
        *,
        second: Second = (),
    ) -> Allocated:
        """Approve another person's request for part of a donation."""
        state = self._desk.state()
        row = REQUESTS.get(state, request)
        if row is None:
            raise NotFound("no such request is known here")
        said = row.request
        if any(each.request == request for each in allocations(self._desk, said.pledge)):
            raise Conflict(GiftRefusal.APPROVED.meaning)
        goods = find_goods(self._desk, said.item)
        wanted = read_quantity(quantity, goods.item) if quantity else said.quantity
        if wanted > said.quantity:
            raise Conflict.of(
                "quantity",
                "only {0} were requested",
                stock_quantity_text(goods.item, said.quantity),
            )
        return await self._allocate(said.pledge, said.item, wanted, said.to, request, second)

    @act(STOCK_ROLES, example="3f2a91c7 net 50 shan/north", words=formatters.allocated)
    async def quota(
        self,
        gift: GiftId,
        item: Item,
        quantity: Amount,
        place: Annotated[EndTyped, Says(help="the facility that receives the goods")],
    ) -> Allocated:
        """Give another facility a share of a donation, which it can use offline."""
        goods, end = find_goods(self._desk, item), self._end(place)
        if clinic_of(self._desk).has_place(end.place):
            raise Invalid.of(
                "place",
                "a quota can be given only to another facility",
                hint="a ward must send a request for its share",
            )
        wanted = read_quantity(quantity, goods.item)
        return await self._allocate(gift, goods.code, wanted, end, b"", ())

    async def _allocate(
        self,
        gift: bytes,
        item: str,
        quantity: int,
        to: MovementEnd,
        request: bytes,
        second: Second,
    ) -> Allocated:
        state, place = self._desk.state(), self._row(gift).pledge.place
        spent = sum(e.quantity for e in allocations(self._desk, gift) if e.item == item)
        left = received(state, gift, item, place) - spent
        goods = find_goods(self._desk, item)
        if quantity > left:
            raise Conflict.of(
                "quantity", "only {0} are left to share out", stock_quantity_text(goods.item, left)
            )
        body = validated_body(
            lambda: GiftAllocate(
                pledge=gift, item=item, quantity=quantity, to=to, request=request, signed=()
            )
        )
        return Allocated(
            receipt=await submit_stock_body(self._desk, second_signed(self._desk, body, second)),
            item=goods.name,
            quantity=stock_quantity_text(goods.item, quantity),
            to=end_text(to, own_place(self._desk)),
        )

    @act(STOCK_ROLES, example='3f2a91c7 net 20 "ward 2"', words=moved_lines)
    async def hand_out(self, gift: GiftId, item: Item, quantity: Amount, to: EndTyped) -> Moved:
        """Hand out donated goods that were approved, or are within this facility's quota."""
        desk, place = self._desk, own_place(self._desk)
        goods, end = find_goods(desk, item), find_end(desk, to, place)
        store = MovementEnd(place=store_place(desk), kind=MovementEndKind.STORE)
        lots = [*+lots_of_gift(desk, gift, goods.code, store)]
        if len(lots) == 1 and not goods.lot:  # bought lots may lie beside it
            goods = replace(goods, lot=lots[0])
        goods = in_lot_packs(desk, goods, quantity, store)
        wanted = read_quantity(quantity, goods.item)
        left = left_for(desk, gift, goods.code, place, end)
        if wanted > left:
            raise Conflict.of(
                "quantity",
                "only {0} of this donation are approved for that place",
                stock_quantity_text(goods.item, left),
                hint="request more with `p2pmed supplies request`; record goods that "
                "have already left with `p2pmed stock move`",
            )
        requested = MovementArguments(
            goods=goods, quantity=wanted, source=store, target=end, gift=gift
        )
        moved = await record(desk, requested)
        given = (e for e in allocations(desk, gift) if (e.item, e.to.place) == (goods.code, place))
        places = sorted({each.decided_at for each in given} - {""})
        unsure = (
            say("The quota is valid only once {0} has confirmed it.", each) for each in places
        )
        return replace(moved, warnings=(*moved.warnings, *unsure))

    @act(ALL_STAFF, example="3f2a91c7 net", words=formatters.followed)
    def follow(self, gift: GiftId, item: Item) -> Followed:
        """Show a donor in which wards and weeks a donation was used, without patients."""
        return followed(self._desk, gift, find_goods(self._desk, item).code)

    # --- how ------------------------------------------------------------------------------

    def _row(self, gift: bytes) -> GiftRow:
        row = GIFTS.get(self._desk.state(), gift)
        if row is None:
            raise NotFound(GiftRefusal.UNKNOWN.meaning)
        return row

    def _end(self, text: str) -> MovementEnd:
        """Where something is to be: of another place, its store."""
        return allotted_to(find_end(self._desk, text, own_place(self._desk)))

    def _refuse_ward(self, row: GiftRow, end: MovementEnd) -> None:
        wards = row.pledge.wards
        is_named = normalised_shelf_name(end.name) in map(normalised_shelf_name, wards)
        if wards and end.kind is MovementEndKind.WARD and not is_named:
            raise Invalid.of("to", "this donation is only for {0}", ", ".join(wards))


# --- how much of a gift may still go to a ward, by what was allocated and what went there -----
# Rule: what is allocated to a ward is for that ward. What is allocated to a place is a quota, from
# which it serves all its wards while nobody can be asked.


def given_out(desk: Desk, gift: bytes, item: str, place: str) -> Counter[MovementEnd]:
    """How much of a gift left the stores of a facility and its shop, by where it went."""
    stores, found = stores_at(place), Counter[MovementEnd]()
    for store in stores:
        for move in (e for _, row in moves_of_gift(desk, store.place, gift) for e in row.moves):
            to = allotted_to(move.target)
            if (move.gift, move.item, move.source) == (gift, item, store) and to not in stores:
                found[to] += move.quantity
    return found


def allotted_to(end: MovementEnd) -> MovementEnd:
    """The end for which something is allocated that goes there."""
    return (
        MovementEnd(place=end.place, kind=MovementEndKind.STORE)
        if end.kind is MovementEndKind.WAY
        else end
    )


def left_for(desk: Desk, gift: bytes, item: str, place: str, to: MovementEnd) -> int:
    """How much of a gift the store of ``place`` may still give there."""
    may, gone = Counter[MovementEnd](), given_out(desk, gift, item, place)
    for each in allocations(desk, gift):
        may[each.to] += each.quantity * (each.item == item)
    end, own = allotted_to(to), MovementEnd(place=place, kind=MovementEndKind.STORE)
    beyond = sum(max(0, quantity - may[at]) for at, quantity in gone.items() if at.place == place)
    quota = max(0, may[own] - beyond) if end.place == place else 0
    return max(0, may[end] - gone[end]) + quota
