"""What ``node.vaccines`` does with vials: open, count, bring back, and add up a day."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Annotated, Final, TypeAlias, cast

from msgspec import structs

from p2pmed.errors import Conflict, Invalid
from p2pmed.functions.argument_types import When
from p2pmed.functions.columns import minute_text
from p2pmed.functions.desk import Desk
from p2pmed.functions.function import Says, act
from p2pmed.functions.roles import ALL_STAFF, CARE
from p2pmed.functions.typed_lookups import day_text, find_by_id_prefix, validated_body
from p2pmed.medical.care.vaccines import formatters
from p2pmed.medical.care.vaccines.answers import Evening, OpenedVial, OpenVial, OpenVials, TakenOut
from p2pmed.medical.care.vaccines.doubts import CheckFirst
from p2pmed.medical.care.vaccines.events import held_by_event
from p2pmed.medical.care.vaccines.outreach import vial_of
from p2pmed.medical.care.vaccines.outreach_vials import leaving, until_of
from p2pmed.medical.care.vaccines.schedule import Vaccine
from p2pmed.medical.care.vaccines.schedule_service import VaccineStore
from p2pmed.medical.care.vaccines.vial_counts import (
    booked_singles,
    count_of,
    deducts_each_dose,
    doses_of,
    moves_back,
    moves_of_singles,
    rest_back,
    rests_of,
    unrecorded,
)
from p2pmed.medical.care.vaccines.vial_view import vials_numbered, vials_open
from p2pmed.medical.care.vaccines.vials import VialCount, VialOpen, VialRow, vial_number
from p2pmed.medical.record.access.guard import has_named
from p2pmed.medical.supply.shops import facility_of, store_place
from p2pmed.medical.supply.stockbook import (
    BookLots,
    MovementEnd,
    StockMove,
    StockMovement,
    find_end,
    find_goods,
    is_held,
    lot_expiry_day,
    lots_at,
    missing_lot,
    shelves,
    stock_item_of,
    stock_items,
    stock_quantity_text,
    which_lot,
)
from p2pmed.sentences import error_text, say, say_as
from p2pmed.wire.codec import Wire

if TYPE_CHECKING:
    from p2pmed.node.desk import NodeDesk

OPEN_HOURS: Final = 6
"""For what is in no schedule."""
SESSION_HOURS: Final = 24
"""What is kept no longer than that is thrown away in the evening."""
HOUR_MS: Final = 3_600_000

Item: TypeAlias = Annotated[
    str, Says(seen_by="members", help="the vaccine's name or code, or the scanned code", limit=512)
]
Team: TypeAlias = Annotated[
    str, Says(seen_by="members", help="the outreach team; leave empty for the clinic", limit=60)
]
Because: TypeAlias = Annotated[
    str, Says(seen_by="members", help="why this is right despite the warning", limit=200)
]


class VialDesk:
    """The part of ``node.vaccines`` that needs no record, but for the number of doses drawn."""

    def __init__(
        self,
        desk: Desk,
        store: VaccineStore,
        drawn: Callable[[], Awaitable[Mapping[str, int]]],
        singles: Callable[[], Awaitable[Mapping[tuple[str, str], int]]],
        book_doses: Callable[[], Awaitable[None]],
    ) -> None:
        self._desk = desk
        self._store = store
        self._drawn = drawn
        self._singles = singles
        self._book_doses = book_doses

    def vaccine_in(self, item: str) -> Vaccine | None:
        """The vaccine that a stock item contains: ``mr`` and ``mr-5`` are measles-rubella."""
        found = (each for each in self._store.schedule if _is_of(item, each))
        return max(found, key=lambda each: len(each.code), default=None)  # hepb-birth is no hepb

    @act(CARE, name="open", example="mr --lot L7", words=formatters.opened)
    async def open_vial(
        self,
        item: Item,
        *,
        lot: Annotated[str, Says(help="as printed on the vial", limit=80, seen_by="members")] = "",
        team: Team = "",
        at: When = None,
        because: Because = "",
    ) -> OpenedVial:
        """Open a vial: its lot is used for the next doses, until the vial expires.

        Raises ``CheckFirst`` if its lot is held or has expired, and no reason was given.
        ``team`` names the outreach team whose stock has the vial, such as ``A``; without it, the
        vial comes from the clinic's store.
        """
        state = self._desk.state()
        goods = find_goods(self._desk, item, lot)
        holder = _holder(self._desk, team)
        lot = which_lot(self._desk, goods, holder)
        now = at or self._desk.now_ms()
        day = self._desk.days.begun(now) if at else self._desk.days.this_day()
        outside = until_of(self._desk, goods.code, lot, holder)
        over = [say("It was outside the cold chain until {0}.", minute_text(outside))] * (
            0 < outside < now
        )
        doubts = (*over, *self.lot_doubts(goods.code, lot, day))
        if not at and (
            question := missing_lot(lot, lots_at(self._desk, holder, goods.code).values())
        ):
            doubts += (question,)
        if doubts and not because.strip():
            raise CheckFirst(doubts)
        vaccine = self.vaccine_in(goods.code)
        hours = vaccine.open_hours if vaccine and not outside else OPEN_HOURS
        until = now + hours * HOUR_MS
        if hours > SESSION_HOURS:  # counted in days: the last one is used to its end
            until = self._desk.days.begins_ms(day + hours // 24 + 1) - 1
        if last := lot_expiry_day(state, goods.code, lot):
            until = max(now, min(until, self._desk.days.begins_ms(last + 1) - 1))
        body = VialOpen(
            item=goods.code,
            lot=lot,
            doses=vial_of(state, goods.code),
            day=day,
            at=now,
            until=until,
            holder=holder,
        )
        receipt = await self._desk.submit(validated_body(lambda: body))
        return OpenedVial(
            receipt=receipt,
            vial=vial_number(receipt.id),
            name=goods.name,
            lot=lot,
            doses=body.doses,
            until=minute_text(until),
            doubts=doubts,
        )

    @act(CARE, example="hpv --team A --peak-indicator", words=formatters.taken_out)
    async def outside(
        self,
        item: Item,
        *,
        team: Annotated[Team, Says(help="the outreach team that has the vials, such as A")],
        lot: Annotated[str, Says(help="as printed on the vial", limit=80, seen_by="members")] = "",
        peak_indicator: Annotated[
            bool,
            Says(help="an indicator that shows temperatures above 40 °C is stored with the vials"),
        ] = False,
    ) -> TakenOut:
        """Let a team keep its vials outside the cold chain, for as long as their label allows.

        Only once, and at up to 40 °C: check each vial's heat indicator before it is opened.
        """
        goods, holder = find_goods(self._desk, item, lot), _holder(self._desk, team)
        lot = which_lot(self._desk, goods, holder)
        if doubts := tuple(self.lot_doubts(goods.code, lot, self._desk.days.this_day())):
            raise CheckFirst(doubts)
        body = leaving(self._desk, goods.code, lot, holder)
        if not peak_indicator:
            raise Invalid(
                "put an indicator that changes above 40 °C next to the vials",
                hint="then confirm that you did (--peak-indicator)",
            )
        receipt = await self._desk.submit(validated_body(lambda: body))
        return TakenOut(
            receipt=receipt,
            name=goods.name,
            lot=lot,
            team=holder.name,
            until=minute_text(body.until),
        )

    def _spelt_as_booked(self, item: str, lot: str) -> list[tuple[str, str]]:
        """Each stock item that ``item`` may mean, with the lot as the book spells it."""
        vaccine, named = self.vaccine_in(item), [item]
        if vaccine and item == vaccine.code:
            items = (each.item for each in stock_items(self._desk.state()))
            named += [each for each in items if self.vaccine_in(each) == vaccine]
        lots = BookLots(self._desk)
        return [(each, lots.known(each, lot) or lot) for each in named]

    def lot_doubts(self, item: str, lot: str, day: int) -> Iterator[str]:
        """Reasons not to use a vaccine lot here.

        ``item`` is the stock item, or the vaccine's code if the vial size is unknown.
        """
        desk, vaccine = self._desk, self.vaccine_in(item)
        state, place = desk.state(), store_place(desk)
        goods = self._spelt_as_booked(item, lot)
        if vaccine and held_by_event(state, vaccine.code, lot, facility_of(place)):
            yield error_text(say("Lot {0} is held here: somebody fell ill after it.", lot))
        elif held := next(filter(None, (is_held(desk, *each, place) for each in goods)), ""):
            yield error_text(say("Lot {0} is set aside here: {1}.", lot, held))
        last = min(filter(None, (lot_expiry_day(state, *each) for each in goods)), default=0)
        if last and last < day:
            yield error_text(say("Lot {0} expired on {1}.", lot, day_text(last)))

    @act(ALL_STAFF, words=formatters.vials)
    async def vials(self) -> OpenVials:
        """List open vials, with the doses left in each."""
        drawn, now = await self._drawn(), self._desk.now_ms()
        rows = sorted(self.still_open(), key=lambda pair: pair[1].vial.at)
        return OpenVials(vials=tuple(self._shown(vial, row, drawn, now) for vial, row in rows))

    def numbered(self, number: str) -> list[tuple[bytes, VialRow]]:
        """The vials of this place on which a number is written, also those that have ended."""
        return vials_numbered(self._desk, store_place(self._desk), number)

    def still_open(self) -> list[tuple[bytes, VialRow]]:
        """The vials of this place that have not ended."""
        return vials_open(self._desk, store_place(self._desk))

    def _given(self, vial: bytes, row: VialRow, drawn: Mapping[str, int]) -> int:
        """By its last count, the records or the shelf, whichever knows of most."""
        return max(row.given, drawn.get(vial_number(vial), 0), doses_of(self._desk, vial, row))

    def _shown(self, vial: bytes, row: VialRow, drawn: Mapping[str, int], now: int) -> OpenVial:
        item, body = stock_item_of(self._desk.state(), row.vial.item), row.vial
        given = self._given(vial, row, drawn)
        return OpenVial(
            vial=vial_number(vial),
            item=body.item,
            name=item.name if item else body.item,
            lot=body.lot,
            doses=body.doses,
            left=max(0, body.doses - given - row.wasted),
            opened=minute_text(body.at),
            until=minute_text(body.until),
            over=now > body.until,
            team=row.holder.name,
            mine=row.by == self._desk.key,
        )

    @act(CARE, name="close", example="3f2a91c7", words=formatters.closed, does="Save")
    async def close_vial(
        self,
        vial: Annotated[
            str, Says(help="the vial's number, as shown by `vaccines vials`", limit=64)
        ],
        *,
        given: Annotated[
            int | None,
            Says(help="the number of doses given, if the records do not show it", limit=120),
        ] = None,
    ) -> Evening:
        """Throw an open vial away, or say that it is empty."""
        known = dict(self.still_open())
        found = find_by_id_prefix(known, vial, "vial", "see `p2pmed vaccines vials`")
        await self._book_doses()
        row, drawn = known[found], await self._drawn()
        recorded = self._given(found, row, drawn)
        count = recorded if given is None else given
        await self._count(found, row, count, ended=True, holder=row.holder, more=count - recorded)
        return Evening(thrown=(self._rest(row, row.vial.doses - count),), kept=(), sealed=())

    @act(CARE, example="--team A", words=formatters.closed, does="Save")
    async def evening(self, *, team: Team = "") -> Evening:
        """Close a day's vaccination session: discard what may not be kept, and return the rest.

        Unopened vials are returned in the number that the stock book has, so count them. ``team``
        names the outreach team whose session ends; without it, only the clinic's own session ends.
        """
        await self._book_doses()
        place, drawn, now = store_place(self._desk), await self._drawn(), self._desk.now_ms()
        holder, store = _holder(self._desk, team), _holder(self._desk, "")
        thrown, kept = list[str](), list[str]()
        for vial, row in self.still_open():
            if row.holder != holder:
                continue
            vaccine = self.vaccine_in(row.vial.item)
            hours = vaccine.open_hours if vaccine else OPEN_HOURS
            given = self._given(vial, row, drawn)
            left = row.vial.doses - given - row.wasted
            outside = until_of(self._desk, row.vial.item, row.vial.lot, holder)
            ended = left <= 0 or hours <= SESSION_HOURS or now > row.vial.until or bool(outside)
            if ended or (given, store) != (row.given, row.holder):
                await self._count(vial, row, given, ended=ended, holder=holder if ended else store)
            (thrown if ended else kept).append(self._rest(row, left))
        if not team:
            await self._book_singles(place)
        lots = list(moves_back(self._desk, holder, store)) if team else []
        ends = {lot: until_of(self._desk, lot[0].item, lot[0].lot, holder) for lot in lots}
        back = [lot for lot, until in ends.items() if not until]
        await self._bring_back(back)
        return Evening(
            thrown=tuple(thrown),
            kept=tuple(kept),
            sealed=tuple(map(self._amount, back)),
            outside=tuple(
                say("{0}, until {1}", self._amount(lot), minute_text(until))
                + (say(": THROW IT AWAY") if until < now else "")
                for lot, until in ends.items()
                if until
            ),
        )

    def _rest(self, row: VialRow, left: int) -> str:
        item = stock_item_of(self._desk.state(), row.vial.item)
        lot = say(", lot {0}", row.vial.lot) if row.vial.lot else ""
        name, left = say_as("name", item.name if item else row.vial.item), max(0, left)
        return say("{0}: {1} of {2} doses left", name + lot, left, row.vial.doses)

    async def _count(
        self,
        vial: bytes,
        row: VialRow,
        given: int,
        *,
        ended: bool,
        holder: MovementEnd,
        more: int = 0,
    ) -> None:
        """Write what became of a vial, and move its rest. ``more`` doses have no record."""
        state, day = self._desk.state(), self._desk.days.this_day()
        body = count_of(state, (vial, row), given, ended=ended, holder=holder, day=day)
        if not deducts_each_dose(self._desk):
            return await self._write(body)
        count = structs.replace(body, moves=unrecorded(state, row, more))
        return await self._write(count, *rests_of(self._desk, row, count))

    async def _write(self, count: VialCount, *rests: StockMove) -> None:
        body = validated_body(lambda: count)
        if await self._holds_back(body, *rests):
            return
        if rests:
            receipt, *_ = await self._desk.submit_all([body, *rests])
        else:
            receipt = await self._desk.submit(body)
        if not receipt.verdict.applied:
            raise Conflict(receipt.meaning, code="refused")

    async def recount(self, number: str, change: int) -> None:
        """Adjust the vaccine stock after correcting a dose that its vial's count has booked."""
        state, day = self._desk.state(), self._desk.days.this_day()
        for vial, row in self.numbered(number):
            if row.count:
                given, ended = max(0, row.given + change), row.ended
                await self._write(
                    count_of(state, (vial, row), given, ended=ended, holder=row.holder, day=day)
                )

    async def count_again(self, number: str, change: int) -> None:
        """Correct a vial's count for a dose that left the shelf by itself, or came back to it."""
        for vial, row in self.numbered(number):
            if row.count:
                given = max(row.given + change, doses_of(self._desk, vial, row))
                await self._count(vial, row, given, ended=row.ended, holder=row.holder)

    async def rebook(self, vaccine: str, lot: str, day: int, change: int) -> None:
        """Adjust the vaccine stock after a dose was corrected on a later day.

        It is for doses that came from no opened vial.
        """
        state, place = self._desk.state(), store_place(self._desk)
        booked = booked_singles(state, place, day)
        lots = [key for key, count in booked.items() if count > 0 and key[1] == lot]
        if change > 0 and booked:  # that evening is over, and will not book it any more
            lots += [(each.item, lot) for each in shelves(state, place) if each.lot == lot]
        for item, _ in lots:
            known = self.vaccine_in(item)
            if known is not None and known.code == vaccine:
                given = {(item, lot): booked[item, lot] + change}
                await self._move([*moves_of_singles(state, place, day, given)], day)
                return

    async def _book_singles(self, place: str) -> None:
        if deducts_each_dose(self._desk):
            return
        state, day, given = self._desk.state(), self._desk.days.this_day(), await self._singles()
        lots = {
            (each.item, each.lot): given[known.code, each.lot]
            for each in shelves(state, place)
            if (known := self.vaccine_in(each.item)) and (known.code, each.lot) in given
        }
        await self._move([*moves_of_singles(state, place, day, lots)])

    async def _bring_back(self, lots: Sequence[tuple[StockMovement, ...]]) -> None:
        if not deducts_each_dose(self._desk):
            await self._move(lots)
        elif bodies := [body for lot in lots for body in rest_back(self._desk, lot)]:
            await self._desk.submit_all(bodies)

    async def _move(
        self, lots: Sequence[tuple[StockMovement, ...]], day: int | None = None
    ) -> None:
        if lots:
            moves = tuple(move for lot in lots for move in lot)
            on = self._desk.days.this_day() if day is None else day
            body = StockMove(day=on, moves=moves, told=(), first=False)
            if not await self._holds_back(validated_body(lambda: body)):
                await self._desk.submit(body)

    async def _holds_back(self, *bodies: Wire) -> bool:
        """Beside the correction of a dose they would show whose it was, so they wait."""
        for body in bodies if has_named() else ():
            await cast("NodeDesk", self._desk).held_back.hold(body, b"")
        return has_named()

    def _amount(self, moves: tuple[StockMovement, ...]) -> str:
        item = stock_item_of(self._desk.state(), moves[0].item)
        lot = say(", lot {0}", moves[0].lot) if moves[0].lot else ""
        amount = stock_quantity_text(item, sum(move.quantity for move in moves))
        return say("{0}: {1}", say_as("name", item.name if item else moves[0].item) + lot, amount)


def _is_of(item: str, vaccine: Vaccine) -> bool:
    return item == vaccine.code or item.startswith(f"{vaccine.code}-")


def _holder(desk: Desk, team: str) -> MovementEnd:
    return find_end(desk, f"team {team}" if team.strip() else "store", store_place(desk))
