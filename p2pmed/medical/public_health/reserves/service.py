"""``node.reserves``: days left, stated needs, and transfers from proposal to receipt."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Annotated, Final

from p2pmed.errors import Conflict, Denied, Invalid, NotFound
from p2pmed.functions.function import Says, act
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import ADMIN_ROLES, ALL_STAFF, PRESCRIBER_ROLES, STOCK_ROLES
from p2pmed.functions.typed_lookups import find_by_digits, own_place, validated_body
from p2pmed.identity.credentials import place_covers
from p2pmed.kinds.roles import CARE_ROLES, SUPERVISOR_ROLES
from p2pmed.medical.public_health.reserves import formatters, stock_levels, transfer_plan
from p2pmed.medical.public_health.reserves.answers import AtHand, Proposal, Situation
from p2pmed.medical.public_health.reserves.rules import (
    NEEDS,
    TRANSFERS,
    ResourceCancel,
    ResourceNeed,
    ResourceTransfer,
    TransferRow,
)
from p2pmed.medical.supply import stockbook
from p2pmed.medical.supply.shops import facility_of, store_place
from p2pmed.medical.supply.stale_figures import is_behind
from p2pmed.medical.supply.stockbook import (
    Moved,
    MovementEnd,
    MovementEndKind,
    StockItem,
    in_lot_packs,
    read_quantity,
    stock_quantity_text,
)
from p2pmed.mesh.membership import MEMBER_TABLE, member
from p2pmed.sentences import say
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.public_health.reserves.context import ReservesContext

LITRES: Final = ("l", "litre", "liter", "litro", "升", "لتر")
MINUTES_A_DAY: Final = 24 * 60


_transfer = find_by_digits(TRANSFERS, "transfer", "see `p2pmed reserves show`")
Item = Annotated[str, Says(help="the item's name or code, or the scanned code", limit=512)]
Amount = Annotated[str, Says(help="such as 20, or 2 boxes", limit=80)]
Lot = Annotated[str, Says(help="as printed on the pack", limit=80)]
Place = Annotated[str, Says(limit=256)]
Order = Annotated[bytes, Says(help="its reference number", find=_transfer)]


class Reserves:
    """What places have in an emergency, and transfers between them."""

    def __init__(self, node: ReservesContext) -> None:
        self._node, self._desk = node, node.desk

    @property
    def is_officer(self) -> bool:
        """Whether this device may sign transfers."""
        me = member(self._desk.state(), self._desk.key)
        return me is not None and not SUPERVISOR_ROLES.isdisjoint(me.roles)

    @act(ALL_STAFF, words=formatters.situation)
    def show(
        self,
        item: Item = "",
        *,
        place: Annotated[
            Place, Says(help="only this area and its facilities, such as shan/mu")
        ] = "",
    ) -> Situation:
        """Show days of stock left at this place and those under it, with transfers."""
        desk, state = self._desk, self._desk.state()
        office = self._place(place, below=True) if place else own_place(desk)
        code = stockbook.find_goods(desk, item).code if item else ""
        orders = [e for e in stock_levels.transfers_under(desk, office) if code in ("", e.code)]
        members = [
            r
            for _, r in MEMBER_TABLE.scan(state)
            if place_covers(office, r.place) and not r.revoked
        ]
        found = [
            (level, line)
            for at in stock_levels.stores_under(desk, office)
            for level, line in stock_levels.levels_at(desk, at, self._node.medicines.loose, orders)
            if code in ("", line.code)
        ]
        treating = {row.place for row in members if not CARE_ROLES.isdisjoint(row.roles)}
        short, cover = (
            stockbook.stock_norm_value(state, f"resources.{e}-days") for e in ("short", "cover")
        )
        return Situation(
            place=office,
            at_hand=tuple(sorted((line for _, line in found), key=_by_urgency)),
            proposals=tuple(self._proposals(_of_facilities(found), short, cover))
            if len(treating) > 1
            else (),
            transfers=tuple(orders),
            unknown=tuple(sorted(treating - {line.place for _, line in found})),
            short_days=short,
            cover_days=cover,
            confirmed=all(
                stockbook.is_published(state, f"resources.{e}-days") for e in ("short", "cover")
            ),
            behind=is_behind(desk, office),
        )

    def _proposals(
        self, found: Sequence[tuple[transfer_plan.Level, AtHand]], short: int, cover: int
    ) -> Iterator[Proposal]:
        for code in sorted({line.code for _, line in found if line.short}):
            item = stockbook.stock_item_of(self._desk.state(), code)
            if item is None:
                continue  # packs with serial numbers are shipped one by one
            levels = [level for level, line in found if line.code == code]
            old = {line.place for _, line in found if line.code == code and line.old}
            step = min((e.size for e in item.units[1:]), default=1) if _is_gas(item) else 1
            for source, target, quantity in transfer_plan.transfers(levels, short, cover, step):
                yield Proposal(
                    code=code,
                    item=item.name,
                    quantity=quantity,
                    amount=stock_quantity_text(item, quantity),
                    source=source,
                    target=target,
                    old=source in old,
                )

    @act(STOCK_ROLES, example="oxygen --flow 20", reads_to="decide")
    async def need(
        self,
        item: Item,
        *,
        daily: Amount = "",
        flow: Annotated[
            int | None,
            Says(help="oxygen used by all patients together, in litres per minute", limit=100_000),
        ] = None,
        reserved: Amount = "",
    ) -> Receipt:
        """Enter how much is needed here each day, and how much is in use, such as beds."""
        desk, goods = self._desk, stockbook.find_goods(self._desk, item)
        if (daily and flow is not None) or not (daily or reserved or flow is not None):
            raise Invalid("state a daily need or a flow, or what is reserved")
        if flow is not None and not (goods.item and _is_gas(goods.item)):
            raise Invalid.of("flow", "this item is not counted in litres")
        name = stockbook.level_name(store_place(desk), goods.code)
        row = NEEDS.get(desk.state(), f"{own_place(desk)}\0{name}".encode())
        a_day, kept = (row.need.daily, row.need.reserved) if row else (0, 0)
        if daily or flow is not None:
            a_day = read_quantity(daily, goods.item) if flow is None else flow * MINUTES_A_DAY
        kept = read_quantity(reserved, goods.item) if reserved else kept
        body = ResourceNeed(item=name, day=desk.days.this_day(), daily=a_day, reserved=kept)
        return await desk.submit(validated_body(lambda: body))

    @act(PRESCRIBER_ROLES | ADMIN_ROLES, example="ors 200 shan/north shan/mu", reads_to="decide")
    async def sign(
        self,
        item: Item,
        quantity: Amount,
        source: Annotated[Place, Says(help="the facility that sends the goods")],
        target: Annotated[Place, Says(help="the facility that receives the goods")],
        *,
        anyway: Annotated[
            bool, Says(help="transfer even if the sender's stock falls below its minimum")
        ] = False,
    ) -> Receipt:
        """Order a transfer from one place to another; for a county or an authority."""
        if not self.is_officer:
            raise Denied(
                say("this needs one of these roles: {0}", ", ".join(sorted(SUPERVISOR_ROLES)))
            )
        desk, goods = self._desk, stockbook.find_goods(self._desk, item)
        many = read_quantity(quantity, goods.item)
        source, target = self._place(source), self._place(target)
        if not many or source == target:
            raise Invalid("a transfer needs a quantity and two different places")
        orders = stock_levels.transfers_under(desk, source)
        same = goods.code, source, target, many
        if any((e.code, e.source, e.target, e.to_send) == same for e in orders):
            raise Conflict("this transfer is signed already")
        levels = stock_levels.levels_at(desk, source, self._node.medicines.loose, orders)
        lines = (line for _, line in levels if line.code == goods.code)
        spare = sum(each.usable - each.reserved - each.minimum for each in lines)
        if many > spare and not anyway:
            raise Conflict(
                say("{0} has only {1} above its minimum", source, max(0, spare)),
                hint="order less, or add --anyway",
            )
        day = desk.days.this_day()
        body = ResourceTransfer(
            item=goods.code, day=day, quantity=many, source=source, target=target
        )
        return await desk.submit(validated_body(lambda: body))

    @act(STOCK_ROLES, example="3f2a91c7", words=stockbook.moved_lines)
    async def send(self, transfer: Order, quantity: Amount = "", *, lot: Lot = "") -> Moved:
        """Send the goods of a signed transfer from the store: all, or a part."""
        desk, row = self._desk, self._own(transfer, "source")
        rest = stock_levels.transfer_of(desk, transfer, row).to_send
        goods = stockbook.find_goods(desk, row.order.item, lot)
        store = MovementEnd(place=row.order.source, kind=MovementEndKind.STORE)
        goods = in_lot_packs(desk, goods, quantity, store)
        many = _part(quantity, goods.item, rest)
        lot = stockbook.which_lot(desk, goods, store)
        if why := stockbook.why_lot_unfit(desk, goods.code, lot):
            raise Invalid(why)
        there = self._node.medicines.loose.lying(store).get(goods.code, {}).get(lot, (0, 0))[0]
        if many > there:
            raise Conflict(
                say(
                    "the store has only {0} of this lot",
                    stock_quantity_text(goods.item, max(0, there)),
                ),
                hint="send a part, or count the store first",
            )
        return await self._node.stockbook.move(
            goods.code,
            str(many),
            row.order.target,
            lot=lot,
            evidence=stock_levels.evidence(transfer),
        )

    @act(STOCK_ROLES, example="3f2a91c7", words=stockbook.moved_lines)
    async def receive(self, transfer: Order, quantity: Amount = "", *, lot: Lot = "") -> Moved:
        """Confirm that the goods of a transfer have come: all of one lot, or a part."""
        row = self._own(transfer, "target")
        _, lots = stock_levels.carried(self._desk, transfer, row)
        goods = stockbook.find_goods(self._desk, row.order.item, lot)
        if lots and (goods.lot not in lots if lot else len(lots) > 1 and "" not in lots):
            raise Invalid.of("lot", "which one? There are {0}", ", ".join(lots))
        lot = goods.lot or min(lots, default="")
        way = MovementEnd(place=row.order.target, kind=MovementEndKind.WAY)
        goods = in_lot_packs(self._desk, replace(goods, lot=lot), quantity, way)
        many = _part(quantity, goods.item, lots.get(lot, 0))
        return await self._node.stockbook.receive(
            goods.code, str(many), lot=lot, sent=True, evidence=stock_levels.evidence(transfer)
        )

    @act(STOCK_ROLES, example='3f2a91c7 "the road is closed"', reads_to="decide")
    async def cancel(
        self,
        transfer: Order,
        reason: Annotated[str, Says(help="why the rest will not be sent", limit=160)],
    ) -> Receipt:
        """Cancel the unsent part of a transfer; for the health officer or the sender."""
        body = ResourceCancel(transfer=transfer, reason=reason.strip())
        return await self._desk.submit(validated_body(lambda: body))

    def _own(self, transfer: bytes, end: str) -> TransferRow:
        row = TRANSFERS.get(self._desk.state(), transfer)
        if row is None:
            raise NotFound.of("entry", "not found here")
        if (place := getattr(row.order, end)) != store_place(self._desk):
            is_shop = place == facility_of(store_place(self._desk))
            hint = "this computer keeps the shop's shelf: use the clinic's" if is_shop else ""
            raise Denied(say("only {0} can do this", place), hint=hint)
        return row

    def _place(self, text: str, *, below: bool = False) -> str:
        place = self._desk.facility(text)
        known = (row.place for _, row in MEMBER_TABLE.scan(self._desk.state()) if not row.revoked)
        if not any(place_covers(place, each) if below else place == each for each in known):
            raise NotFound(say("no place is called {0}", repr(text[:40])))
        return place


def _part(typed: str, item: StockItem | None, rest: int) -> int:
    many = read_quantity(typed, item) if typed else rest
    if not rest or many > rest:
        raise Conflict(
            say("only {0} of this transfer are due here", stock_quantity_text(item, rest))
        )
    return many


def _is_gas(item: StockItem) -> bool:
    return item.units[0].one.casefold().removesuffix("s") in LITRES


def _of_facilities(
    found: Sequence[tuple[transfer_plan.Level, AtHand]],
) -> list[tuple[transfer_plan.Level, AtHand]]:
    """Leave the shops out: no transfer can be ordered from or to one."""
    return [(level, line) for level, line in found if line.place == facility_of(line.place)]


def _by_urgency(line: AtHand) -> tuple[bool, bool, float, str, str]:
    return not line.short, line.days_left is None, line.days_left or 0, line.item, line.place
