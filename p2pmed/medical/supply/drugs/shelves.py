"""A shelf, as people look after it: counted, kept filled, rid of what is old."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Annotated, Final

from p2pmed.errors import Conflict, Invalid, NotFound
from p2pmed.functions.argument_types import ReasonCode, When
from p2pmed.functions.function import Says, act
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import ALL_STAFF, STOCK_ROLES
from p2pmed.functions.typed_lookups import day_text, own_place, validated_body
from p2pmed.functions.wide_parameters import OneOrMore
from p2pmed.kinds.fields import check_body
from p2pmed.kinds.shown_things import Thing
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.supply.drugs import shelf_formatters as words
from p2pmed.medical.supply.drugs.argument_types import (
    Full,
    LotNumber,
    Scanned,
    SerialNumber,
    Shipment,
)
from p2pmed.medical.supply.drugs.box_service import scanned_packs
from p2pmed.medical.supply.drugs.codes import PackCode
from p2pmed.medical.supply.drugs.contents import CONTENTS, PackContents
from p2pmed.medical.supply.drugs.custody import PACKS_PER_ENTRY_MAX
from p2pmed.medical.supply.drugs.pack_disposal import (
    CountShelf,
    DestroyPacks,
    LooseCount,
    ReturnPack,
)
from p2pmed.medical.supply.drugs.pack_trace import lots_on
from p2pmed.medical.supply.drugs.queries import devices_sharing_shelf, left_in, stock
from p2pmed.medical.supply.drugs.questions import (
    ask_which_pack,
    full_size,
    pack_thing,
    parse_scanned_pack,
)
from p2pmed.medical.supply.drugs.rows import (
    OPENED_PACK_TABLE,
    PACK_TABLE,
    Pack,
    PackState,
    pack_key,
)
from p2pmed.medical.supply.drugs.shelf_answers import (
    CountedShelf,
    Ending,
    HandedOver,
    MovedPacks,
    OrderList,
    Picks,
)
from p2pmed.medical.supply.drugs.stock_lists import handed_over, picks
from p2pmed.medical.supply.medicines import units_in_pack
from p2pmed.medical.supply.stale_figures import is_behind
from p2pmed.medical.supply.stockbook import Orders, PackLoss, expiring_here, without_opened
from p2pmed.medical.supply.typed_lots import typed_lot_or_serial
from p2pmed.sentences import say
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.supply.drugs.context import DrugsContext

PACK: Final = "09506000134352"
SOON_DAYS: Final = 90
DESTROY: Final = "Returned medicines are destroyed: put it with the pharmaceutical waste."
BACK: Final = "It is on the shelf again."

Several = Annotated[
    tuple[str, ...], Says(metavar="SERIAL", items=PACKS_PER_ENTRY_MAX, together=True)
]


class Shelves:
    """What ``node.drugs`` does with a shelf."""

    def __init__(self, node: DrugsContext, orders: Callable[[], Orders]) -> None:
        self._node, self._desk = node, node.desk
        self._orders = orders

    def _loss(self, packs: Mapping[Pack, int | None]) -> PackLoss:
        return PackLoss(self._desk, self._node.medicines.loose, packs)

    def _on_shelf(self, gtin: str = "", lot: str = "") -> list[Pack]:
        """Packs that the ledger has on this shelf now, without those given since a count."""
        state = self._desk.state()
        held = []
        for device in devices_sharing_shelf(state, self._desk.key):
            for pack, its_lot in stock(state, device):
                row = PACK_TABLE.get(state, pack_key(pack.gtin, pack.serial))
                there = row is not None and row.state is PackState.HELD
                if there and gtin in ("", pack.gtin) and lot in ("", its_lot):
                    held.append(pack)
        return held

    @act(
        STOCK_ROLES,
        example=f"{PACK} L1 48 --missing A0007 A0009 --reason broken",
        words=words.counted_shelf,
    )
    async def count(
        self,
        gtin: Scanned,
        lot: LotNumber,
        packs: Annotated[int, Says(help="how many packs are on the shelf", limit=1_000_000)],
        *,
        missing: Annotated[Several, Says(help="packs that are missing from the shelf")] = (),
        found: Annotated[Several, Says(help="missing packs that have been found again")] = (),
        reason: Annotated[ReasonCode, Says(help="what explains the difference")] = "",
        at: When = None,
    ) -> CountedShelf:
        """Enter how many packs of a lot are on the shelf, and explain any difference.

        Raises ``Invalid`` or ``NotFound`` while the numbers do not fit: nothing is written then.
        """
        code = parse_scanned_pack(self._desk, gtin, lot=lot, needed=("lot",))
        book = self._on_shelf(code.gtin, code.lot)
        gone, back = map(typed_lot_or_serial, missing), tuple(map(typed_lot_or_serial, found))
        away = tuple(Pack(gtin=code.gtin, serial=serial) for serial in gone)
        if strange := [pack.serial for pack in away if pack not in book]:
            raise NotFound(
                say("pack {0} is not in this facility's stock records either", repr(strange[0])),
                hint="see `p2pmed trace`",
            )
        expected = len(book) - len(away) + len(back)
        if packs != expected:
            raise Conflict(
                say(
                    "the records have {0} packs of this lot here, and you counted {1}: {2}",
                    len(book),
                    packs,
                    say("which packs are missing?")
                    if packs < expected
                    else say("which packs are new?"),
                ),
                hint=(
                    "list the missing (--missing) or found packs (--found), and enter a reason "
                    "(--reason); receive new packs first"
                ),
            )
        new = tuple(Pack(gtin=code.gtin, serial=serial) for serial in back)
        return await self._counted(packs, book, away, new, reason, at)

    @act(
        STOCK_ROLES,
        example="'(01)09506000134352(21)A0001' --reason broken",
        words=words.counted_shelf,
    )
    async def stocktake(
        self,
        scans: Annotated[
            OneOrMore[str],
            Says(
                help="every pack on the shelf, as scanned",
                metavar="code",
                items=PACKS_PER_ENTRY_MAX,
            ),
        ],
        *,
        reason: Annotated[ReasonCode, Says(help="what explains the difference")] = "",
        at: When = None,
    ) -> CountedShelf:
        """Count the stock by scanning; a lot with no scanned pack is left out of the count.

        Raises ``Invalid`` or ``NotFound`` that names the differences, until there is a reason for
        them.
        """
        packs, boxes = scanned_packs(self._desk, scans)
        if boxes:
            raise Invalid("a box was scanned: open it, and scan what is inside")
        state, book = self._desk.state(), self._on_shelf()
        rows = {pack: PACK_TABLE.get(state, pack_key(pack.gtin, pack.serial)) for pack in packs}
        if unknown := [pack.serial for pack, row in rows.items() if row is None]:
            raise NotFound(
                say("pack {0} was never received into stock", repr(unknown[0])),
                hint="receive the pack into stock first",
            )
        lots = dict.fromkeys((pack.gtin, row.lot) for pack, row in rows.items() if row is not None)
        expected = [pack for gtin, lot in lots for pack in self._on_shelf(gtin, lot)]
        missing = tuple(pack for pack in expected if pack not in rows)
        lost = [
            pack for pack, row in rows.items() if row is not None and row.state is PackState.LOST
        ]
        elsewhere = [pack.serial for pack in rows if pack not in book and pack not in lost]
        if elsewhere:
            raise NotFound(
                say("according to the stock records, pack {0} is not here", repr(elsewhere[0])),
                hint="check it (`p2pmed drugs verify`), and leave it out of the count",
            )
        return await self._counted(len(packs), expected, missing, tuple(lost), reason, at)

    async def _counted(
        self,
        counted: int,
        book: Sequence[Pack],
        missing: tuple[Pack, ...],
        found: tuple[Pack, ...],
        reason: str,
        at: int | None,
    ) -> CountedShelf:
        gone, back = _serials(missing), _serials(found)
        loss = self._loss(dict.fromkeys(missing))
        if loss.explained and loss.explained == len(missing) + len(found):
            reason = reason or "given-by-name"
        if (missing or found) and not reason:
            hint = "check again, then enter the reason (--reason)"
            if not back:
                raise Invalid.of("missing", "{0}", ", ".join(gone), hint=hint)
            if not gone:
                raise Invalid(say("found again: {0}", ", ".join(back)), hint=hint)
            raise Invalid.of(
                "missing", "{0}; found again: {1}", ", ".join(gone), ", ".join(back), hint=hint
            )
        body = CountShelf(
            at=at or self._desk.now_ms(),
            counted=counted,
            missing=missing,
            found=found,
            loose=(),
            reason=reason or "no-difference",
        )
        receipt = await self._desk.submit(validated_body(lambda: body))
        if receipt.verdict.applied:
            await loss.book()
        return CountedShelf(
            receipt=receipt, counted=counted, book=len(book), missing=gone, again=back
        )

    @act(STOCK_ROLES, name="left", example=f"{PACK} A0001 77 spilled", words=words.counted_shelf)
    async def count_opened(
        self,
        gtin: Scanned,
        serial: SerialNumber,
        left: Annotated[
            int, Says(help="how many tablets or doses are left in the pack", limit=1_000_000)
        ],
        reason: ReasonCode,
        *,
        full: Full = 0,
    ) -> CountedShelf:
        """Count what is left in an opened pack, and explain what is missing."""
        code = parse_scanned_pack(self._desk, gtin, serial=serial, needed=("serial",))
        ask_which_pack(self._desk.state(), code)
        pack = Pack(gtin=code.gtin, serial=code.serial)
        state, key = self._desk.state(), pack_key(code.gtin, code.serial)
        book, loose = left_in(state, pack), LooseCount(unit=pack, left=left)
        body: CountShelf | PackContents = CountShelf(
            at=self._desk.now_ms(), counted=1, missing=(), found=(), loose=(loose,), reason=reason
        )
        is_sealed = (
            PACK_TABLE.get(state, key) is not None and OPENED_PACK_TABLE.get(state, key) is None
        )
        if is_sealed and self._desk.knows(CONTENTS, 1):  # it may have been opened in another mesh
            book = full_size(book, full or book or units_in_pack(self._desk, code.gtin))
            body = PackContents(unit=pack, size=book, left=left, reason=reason)
        loss = self._loss({pack: book - left})
        receipt = await self._desk.submit(validated_body(lambda: body))
        if receipt.verdict.applied:
            await loss.book()
        return CountedShelf(receipt=receipt, counted=left, book=book, missing=(), again=())

    @act(STOCK_ROLES, name="return", example=f"{PACK} A0001 not-needed", words=words.moved_packs)
    async def take_back(
        self,
        gtin: Scanned,
        serial: SerialNumber | None,
        reason: ReasonCode,
        *,
        on_counter: Annotated[
            bool, Says(help="the pack never left the counter, and goes back on the shelf")
        ] = False,
    ) -> MovedPacks:
        """Take a pack back from a patient, to be destroyed and never given to anyone else."""
        code = parse_scanned_pack(self._desk, gtin, serial=serial or "", needed=("serial",))
        requesting, thing = self._desk.asking, pack_thing(self._desk, code)
        await requesting.ask(thing, force=True)
        with requesting.reading(thing):
            ask_which_pack(self._desk.state(), code)
        body = validated_body(
            lambda: ReturnPack(
                gtin=code.gtin, serial=code.serial, reason=reason, on_counter=on_counter
            )
        )
        async with requesting.writing(thing) as written:
            written.append(await self._desk.submit(body))
        return MovedPacks(receipt=written[0], packs=1, do=BACK if on_counter else DESTROY)

    @act(STOCK_ROLES, example=f"{PACK} expired A0001 A0002", words=words.moved_packs)
    async def destroy(
        self,
        gtin: Scanned,
        reason: ReasonCode,
        serials: Annotated[
            OneOrMore[str],
            Says(
                metavar="serial", items=PACKS_PER_ENTRY_MAX, help="leave empty for the scanned pack"
            ),
        ] = (),
    ) -> MovedPacks:
        """Record that packs were destroyed."""
        code = parse_scanned_pack(self._desk, gtin)
        named = [*filter(None, [code.serial]), *map(typed_lot_or_serial, serials)]
        if not named:
            raise Invalid.of("serials", "which packs?")
        units = tuple(Pack(gtin=code.gtin, serial=serial) for serial in named)
        body = validated_body(lambda: DestroyPacks(units=units, reason=reason))
        check_body(body)
        receipts, own = list[Receipt](), list[Pack]()
        for pack in units:
            if thing := await self._taken_back(replace(code, serial=pack.serial)):
                async with self._desk.asking.writing(thing) as written:
                    written.append(await self._desk.submit(replace(body, units=(pack,))))
                receipts += written
            else:
                own.append(pack)
        if own:
            loss = self._loss(dict.fromkeys(own))
            receipts.append(await self._desk.submit(replace(body, units=tuple(own))))
            if receipts[-1].verdict.applied:
                await loss.book(were_here=True)
        return MovedPacks(receipt=receipts[-1], packs=len(units), do="")

    async def _taken_back(self, code: PackCode) -> Thing | None:
        """A pack of another place that a patient returned here: only the county has its row."""
        desk, thing = self._desk, pack_thing(self._desk, code)
        if not desk.asking.is_foreign(thing.kept_at):
            return None
        await desk.asking.ask(thing)
        with desk.asking.reading(thing):
            row = PACK_TABLE.get(desk.state(), pack_key(code.gtin, code.serial))
            return thing if row and clinic_of(desk).is_own(row.holder) else None

    @act(ALL_STAFF, words=words.ending)
    def expiring(
        self,
        *,
        days: Annotated[int, Says(help="how many days to look ahead", limit=3_660)] = SOON_DAYS,
    ) -> Ending:
        """List packs and loose goods here that expire soon or have expired."""
        until = day_text(self._desk.days.this_day() + days)
        lots = lots_on(self._desk, devices_sharing_shelf(self._desk.state(), self._desk.key))
        lots = without_opened(self._desk, lots, own_place(self._desk))
        soon = [e for e in lots if e.packs and e.expiry is not None and e.expiry <= until]
        return Ending(
            until=until,
            lots=tuple(sorted(soon, key=lambda lot: lot.expiry or "")),
            loose=expiring_here(self._desk, until),
        )

    @act(ALL_STAFF, words=words.order_list)
    def order(self) -> OrderList:
        """Suggest what to order, based on use in the last six full months."""
        lines = sorted(self._orders().whole(), key=lambda line: (not line.now, -line.order))
        return OrderList(tuple(lines), behind=bool(lines) and is_behind(self._desk))

    @act(ALL_STAFF, example=f"{PACK} 30 --days 30", words=words.picks)
    def pick(
        self,
        gtin: Scanned,
        quantity: Annotated[
            int, Says(help="how many tablets or doses are needed", limit=1_000_000)
        ],
        *,
        days: Annotated[int, Says(help="how many days the treatment takes", limit=1_000)] = 1,
    ) -> Picks:
        """Suggest packs to give: the first to expire, unless it expires during the treatment."""
        return picks(self._desk, parse_scanned_pack(self._desk, gtin).gtin, quantity, days)

    @act(ALL_STAFF, example="77c0", words=words.handed_over)
    def handover(self, shipment: Shipment) -> HandedOver:
        """Show a shipment's sender and receiver, and the packs that are still missing."""
        return handed_over(self._desk, shipment)


def _serials(packs: Iterable[Pack]) -> tuple[str, ...]:
    return tuple(pack.serial for pack in packs)
