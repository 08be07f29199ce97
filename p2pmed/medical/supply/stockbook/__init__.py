"""Stock: one book of signed movements, which vaccines, supplies and waste share.

A movement says that so much of an item and lot went from one end to another. Ends are stores, teams
and wards, and also patients, waste, losses, the outside, and what is on its way to a place. So all
balances of an item add up to zero, in whatever order movements come. What has happened is never
refused: a negative balance asks for a count.

Another function uses it so:

* ``await record(desk, Asked(goods=..., quantity=..., source=..., target=...))`` writes one down and
  answers with what is left and what to look at. ``End(place, Kept.TEAM, "A")`` is an end.
* ``moves_per_donation(state, item=..., lot=..., quantity=..., source=..., target=..., reason=...)``
  makes the movements of a quantity, one for each gift in it.
* ``StockMove(day=..., moves=..., told=(), first=False)`` is the transaction. To move goods together
  with a record, write both by one ``node.submit_all``; ``StockUndo(moved=id, reason=...)`` takes
  all of it back.
* A type of its own can carry movements: its ``apply`` calls ``book``, its ``check`` ``keeps_all``.
* ``balance``, ``shelves``, ``stock_history`` and ``stock_item_of`` ask the state; ``counted`` says
  a quantity in the item's own words. A team spends only what was moved to it.
* ``usable_stock`` says what may be given today, and ``Orders`` what to order.
* ``stock_norm_value`` and ``norms_under`` have the numbers that an authority publishes, such as
  tolerances.

``rules.py`` has the types of transactions and their tables.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.exports import lazy_exports
from p2pmed.functions.function import GOODS_DEVICE_ROLES, Function
from p2pmed.functions.typed_lookups import own_place

if TYPE_CHECKING:  # what other functions may import
    from p2pmed.medical.supply.stockbook.answers import Lying, Moved
    from p2pmed.medical.supply.stockbook.book_spelling import BookLots, normalised_shelf_name
    from p2pmed.medical.supply.stockbook.box_counts import PackLoss
    from p2pmed.medical.supply.stockbook.boxes import boxed_products
    from p2pmed.medical.supply.stockbook.cold_chain_lots import (
        is_held,
        kept_cold,
        lots_to_give,
        missing_lot,
        which_lot,
        why_lot_unfit,
    )
    from p2pmed.medical.supply.stockbook.count_rules import newest_count
    from p2pmed.medical.supply.stockbook.counts import (
        DISPENSE_TIMES,
        DispensedAt,
        WaitingMove,
        counted_items,
        handed_at,
        has_timed_counts,
        settlements,
    )
    from p2pmed.medical.supply.stockbook.current_shelf import (
        BACK,
        UNBOOKED,
        Dispensing,
        LotPart,
        Return,
        Unbooked,
        ask_for_recount,
        counted_ms,
        dispensings,
        is_written_off,
        last_count,
        lots_at,
        may_book,
        repeated_bookings,
        returns,
        shelves_now,
        to_undo,
        unbooked,
        unbooked_moves,
    )
    from p2pmed.medical.supply.stockbook.flows import (
        RARE,
        Pending,
        measures,
        medicine_changes,
        own_sizes,
        pack_scales,
        stock_changes,
        with_joined,
    )
    from p2pmed.medical.supply.stockbook.formatters import moved as moved_lines
    from p2pmed.medical.supply.stockbook.lineage import (
        cite_deliveries,
        coded,
        warm_percent,
        ways_of,
    )
    from p2pmed.medical.supply.stockbook.lot_account import LotAccounts
    from p2pmed.medical.supply.stockbook.lot_allocation import moves_per_donation
    from p2pmed.medical.supply.stockbook.lot_names import NO_NUMBER, lot_number
    from p2pmed.medical.supply.stockbook.lot_packs import LotPacks, item_meant, lot_item
    from p2pmed.medical.supply.stockbook.movement_entry import (
        MoreThanBooked,
        MovementArguments,
        UnfitLot,
        ask_about_amount,
        ask_about_lot,
        record,
        without_redating,
    )
    from p2pmed.medical.supply.stockbook.norms import (
        CLASSES,
        is_published,
        norms_under,
        stock_norm_value,
    )
    from p2pmed.medical.supply.stockbook.orders import Orders
    from p2pmed.medical.supply.stockbook.own_packs import (
        items_used_here,
        own_size,
        packs_named,
        stock_item_at,
    )
    from p2pmed.medical.supply.stockbook.packs import in_lot_packs, name_item, pack_of
    from p2pmed.medical.supply.stockbook.patients import (
        had_before,
        patient_of,
        seal_for_place,
        sealed_patient,
    )
    from p2pmed.medical.supply.stockbook.published_norms import submit_stock_body
    from p2pmed.medical.supply.stockbook.quantities import (
        in_unit,
        is_pack_unit,
        pack_in,
        packs_and_singles,
        read_quantity,
        read_unit,
        stock_quantity_text,
    )
    from p2pmed.medical.supply.stockbook.queries import (
        LotOnShelf,
        balance,
        least_of,
        level_name,
        lot_expiry_day,
        rows_by_item,
        shelves,
        stock_history,
        stock_item_of,
        stock_items,
    )
    from p2pmed.medical.supply.stockbook.reasons import (
        BROUGHT_ALONG,
        REFUNDED,
        SCANNED,
        MovementReason,
    )
    from p2pmed.medical.supply.stockbook.rests import (
        EXTRA_DOSE,
        Rest,
        doses_from,
        new_rest,
        rest_changes,
        rest_entries,
        wasted_rest,
    )
    from p2pmed.medical.supply.stockbook.rules import (
        LOT_PACKS,
        SHELF_END_KINDS,
        STOCK_BOOK_TABLE,
        STOCK_COUNT_TABLE,
        STOCK_KEEPER_ROLES,
        BookRow,
        Held,
        MovementEnd,
        MovementEndKind,
        StockCount,
        StockItem,
        StockMove,
        StockMovement,
        StockUndo,
        Unit,
        answers_for,
        book,
        keeps,
        keeps_all,
        stock_balance_key,
        stock_balances_at,
    )
    from p2pmed.medical.supply.stockbook.second_signer import Second, Signed, second_signed, who
    from p2pmed.medical.supply.stockbook.shelf_notes import (
        may_lack_dispensings,
        notes_for,
        notify_new_readers,
        read_notes,
        read_some_notes,
    )
    from p2pmed.medical.supply.stockbook.short_names import NAME_CHARS_MAX, shortened
    from p2pmed.medical.supply.stockbook.stock_answers import expiring_here
    from p2pmed.medical.supply.stockbook.stock_lookup import (
        ItemWithLot,
        end_text,
        find_end,
        find_goods,
    )
    from p2pmed.medical.supply.stockbook.undeducted_medicines import (
        SUPPLIED,
        copy_recorded,
        last_days,
        supplied_row,
        times_by_item,
    )
    from p2pmed.medical.supply.stockbook.undoing import (
        UndoResult,
        UndoResults,
        note_counted,
        standing_entries,
    )
    from p2pmed.medical.supply.stockbook.usable import (
        NO_STOCK,
        in_store,
        usable_stock,
        without_opened,
    )
    from p2pmed.medical.supply.stockbook.views import (
        BOOK,
        DOSE_BYTES,
        NO_VIAL,
        bookings,
        cancelling,
        entries_of_lot,
        entries_since,
        first_days,
        is_dose,
        last_arrival,
        lots_after,
        moves_of_gift,
        moves_of_lot,
        number_of,
    )

__all__ = [
    "BACK",
    "BOOK",
    "BROUGHT_ALONG",
    "CLASSES",
    "DISPENSE_TIMES",
    "DOSE_BYTES",
    "EXTRA_DOSE",
    "FUNCTION",
    "LOT_PACKS",
    "NAME_CHARS_MAX",
    "NO_NUMBER",
    "NO_STOCK",
    "NO_VIAL",
    "RARE",
    "REFUNDED",
    "SCANNED",
    "SHELF_END_KINDS",
    "STOCK_BOOK_TABLE",
    "STOCK_COUNT_TABLE",
    "STOCK_KEEPER_ROLES",
    "SUPPLIED",
    "UNBOOKED",
    "BookLots",
    "BookRow",
    "DispensedAt",
    "Dispensing",
    "Held",
    "ItemWithLot",
    "LotAccounts",
    "LotOnShelf",
    "LotPacks",
    "LotPart",
    "Lying",
    "MoreThanBooked",
    "Moved",
    "MovementArguments",
    "MovementEnd",
    "MovementEndKind",
    "MovementReason",
    "Orders",
    "PackLoss",
    "Pending",
    "Rest",
    "Return",
    "Second",
    "Signed",
    "StockCount",
    "StockItem",
    "StockMove",
    "StockMovement",
    "StockUndo",
    "Unbooked",
    "UndoResult",
    "UndoResults",
    "UnfitLot",
    "Unit",
    "WaitingMove",
    "answers_for",
    "ask_about_amount",
    "ask_about_lot",
    "ask_for_recount",
    "balance",
    "book",
    "bookings",
    "boxed_products",
    "cancelling",
    "cite_deliveries",
    "coded",
    "copy_recorded",
    "counted_items",
    "counted_ms",
    "dispensings",
    "doses_from",
    "end_text",
    "entries_of_lot",
    "entries_since",
    "expiring_here",
    "find_end",
    "find_goods",
    "first_days",
    "had_before",
    "handed_at",
    "has_timed_counts",
    "in_lot_packs",
    "in_store",
    "in_unit",
    "is_dose",
    "is_held",
    "is_pack_unit",
    "is_published",
    "is_written_off",
    "item_meant",
    "items_used_here",
    "keeps",
    "keeps_all",
    "kept_cold",
    "last_arrival",
    "last_count",
    "last_days",
    "least_of",
    "level_name",
    "lot_expiry_day",
    "lot_item",
    "lot_number",
    "lots_after",
    "lots_at",
    "lots_to_give",
    "may_book",
    "may_lack_dispensings",
    "measures",
    "medicine_changes",
    "missing_lot",
    "moved_lines",
    "moves_of_gift",
    "moves_of_lot",
    "moves_per_donation",
    "name_item",
    "new_rest",
    "newest_count",
    "normalised_shelf_name",
    "norms_under",
    "note_counted",
    "notes_for",
    "notify_new_readers",
    "number_of",
    "own_place",
    "own_size",
    "own_sizes",
    "pack_in",
    "pack_of",
    "pack_scales",
    "packs_and_singles",
    "packs_named",
    "patient_of",
    "read_notes",
    "read_quantity",
    "read_some_notes",
    "read_unit",
    "record",
    "repeated_bookings",
    "rest_changes",
    "rest_entries",
    "returns",
    "rows_by_item",
    "seal_for_place",
    "sealed_patient",
    "second_signed",
    "settlements",
    "shelves",
    "shelves_now",
    "shortened",
    "standing_entries",
    "stock_balance_key",
    "stock_balances_at",
    "stock_changes",
    "stock_history",
    "stock_item_at",
    "stock_item_of",
    "stock_items",
    "stock_norm_value",
    "stock_quantity_text",
    "submit_stock_body",
    "supplied_row",
    "times_by_item",
    "to_undo",
    "unbooked",
    "unbooked_moves",
    "usable_stock",
    "warm_percent",
    "wasted_rest",
    "ways_of",
    "which_lot",
    "who",
    "why_lot_unfit",
    "with_joined",
    "without_opened",
    "without_redating",
]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())

FUNCTION: Final = Function(
    name="stock",
    help="stock by location: receive, move, count",
    service="p2pmed.medical.supply.stockbook.service:Stockbook",
    attribute="stockbook",
    aliases=("stock",),
    public=True,
    places=GOODS_DEVICE_ROLES,
    context="records",
    needs=("medicines",),
    kinds=(
        "p2pmed.medical.supply.shops",
        "p2pmed.medical.supply.stockbook.rules",
        "p2pmed.medical.supply.stockbook.count_rules",
    ),
    views=(
        "p2pmed.medical.supply.stockbook.views:BOOK",
        "p2pmed.medical.supply.stockbook.views:NAMED",
        "p2pmed.medical.supply.stockbook.views:CHANGES",
    ),
    has_state_views=True,
    local=tuple(
        f"p2pmed.medical.supply.stockbook.{e}"
        for e in ("counts", "shelf_notes", "undeducted_medicines", "current_shelf")
    ),
    undone="p2pmed.medical.supply.stockbook.views:is_taken_back",
    pages=("p2pmed.medical.supply.stockbook.pages:add_supplies",),
)
