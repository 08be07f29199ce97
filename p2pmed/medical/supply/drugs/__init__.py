"""Packs of drugs from the maker to the patient: one owner at a time, and dispensed at most once.

``packs.py``, ``custody.py`` and ``unlinkable_dispense.py`` are the types of transactions,
``rows.py`` their tables, ``queries.py`` what is asked of these. ``codes.py`` reads what a scanner
typed, and ``questions.py`` asks a person where it could be several packs. ``service.py`` is what
people and programs do with packs, ``formatters.py`` how they read it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.exports import lazy_exports
from p2pmed.functions.function import GOODS_DEVICE_ROLES, Function

if TYPE_CHECKING:  # what other functions may import
    from p2pmed.medical.supply.drugs.alerts import REACHED
    from p2pmed.medical.supply.drugs.answers import LotAccount, ShelfLot, SoldOnDay
    from p2pmed.medical.supply.drugs.box_rules import PackBox, UnpackBox
    from p2pmed.medical.supply.drugs.codes import (
        PackCode,
        expiry_day,
        is_hibcc,
        pack_readings,
        typed_expiry,
    )
    from p2pmed.medical.supply.drugs.cold_chain_packs import kept_cold
    from p2pmed.medical.supply.drugs.contents import CONTENTS, PackContents, contents_of
    from p2pmed.medical.supply.drugs.county_lookups import look_up_pack
    from p2pmed.medical.supply.drugs.custody import (
        PACKS_PER_ENTRY_MAX,
        PartialReceive,
        Receive,
        Ship,
        one_shelf,
        shares_shelf,
    )
    from p2pmed.medical.supply.drugs.devices import (
        devices_among,
        implant_of,
        is_device,
        is_pack_of,
        is_recalled,
        take_from_shelf,
    )
    from p2pmed.medical.supply.drugs.dispensed_packs import (
        GTIN_SYSTEM,
        HANDED,
        KIND,
        PACK_SYSTEM,
        is_customer,
        taking_back,
    )
    from p2pmed.medical.supply.drugs.order_proposal import (
        COVER_MONTHS,
        MONTH_DAYS,
        WATCHED_DAYS,
        full_months,
        monthly_use,
        to_order,
    )
    from p2pmed.medical.supply.drugs.pack_disposal import DestroyPacks, ReturnPack
    from p2pmed.medical.supply.drugs.pack_notes import (
        DroppedPack,
        PackLine,
        copy_pack,
        drop_pack,
        has_packs,
        pack_lines,
    )
    from p2pmed.medical.supply.drugs.pack_trace import lot_standing, lots_on, pack_recipient
    from p2pmed.medical.supply.drugs.packs import (
        DISPENSE_SCOPE,
        Commission,
        Dispense,
        DispenseOnPrescription,
        Recall,
    )
    from p2pmed.medical.supply.drugs.queries import (
        UnitStatus,
        devices_sharing_shelf,
        holders_of_lot,
        left_in,
        pedigree,
        stock,
        unit_status,
    )
    from p2pmed.medical.supply.drugs.questions import (
        ask_which_lot,
        ask_which_pack,
        pack_shown,
        pack_thing,
        parse_scanned_pack,
    )
    from p2pmed.medical.supply.drugs.rows import (
        LOT_TABLE,
        LOT_UNITS,
        OPENED_PACK_TABLE,
        PACK_HISTORY_TABLE,
        PACK_PART_TABLE,
        PACK_TABLE,
        SHIPMENT_TABLE,
        Pack,
        PackState,
        lot_key,
        pack_key,
    )
    from p2pmed.medical.supply.drugs.sales import is_sale, lot_of_pack, pack_sale, sales_undone
    from p2pmed.medical.supply.drugs.service import Drugs
    from p2pmed.medical.supply.drugs.shelf_answers import OrderLine
    from p2pmed.medical.supply.drugs.stock_lists import (
        PackHolding,
        PackStay,
        gtins_at,
        opened_size,
        pack_stays,
        packs_at,
    )
    from p2pmed.medical.supply.drugs.transfers import Transfer, shipped_again
    from p2pmed.medical.supply.drugs.unlinkable_dispense import HandOver, PartOver, is_for_customer
    from p2pmed.medical.supply.drugs.views import packs_numbered, passing, recalled_lots, under_way

__all__ = [
    "CONTENTS",
    "COVER_MONTHS",
    "DISPENSE_SCOPE",
    "FUNCTION",
    "GTIN_SYSTEM",
    "HANDED",
    "KIND",
    "LOT_TABLE",
    "LOT_UNITS",
    "MONTH_DAYS",
    "OPENED_PACK_TABLE",
    "PACKS_PER_ENTRY_MAX",
    "PACK_HISTORY_TABLE",
    "PACK_PART_TABLE",
    "PACK_SYSTEM",
    "PACK_TABLE",
    "REACHED",
    "SHIPMENT_TABLE",
    "WATCHED_DAYS",
    "Commission",
    "DestroyPacks",
    "Dispense",
    "DispenseOnPrescription",
    "DroppedPack",
    "Drugs",
    "HandOver",
    "LotAccount",
    "OrderLine",
    "Pack",
    "PackBox",
    "PackCode",
    "PackContents",
    "PackHolding",
    "PackLine",
    "PackState",
    "PackStay",
    "PartOver",
    "PartialReceive",
    "Recall",
    "Receive",
    "ReturnPack",
    "ShelfLot",
    "Ship",
    "SoldOnDay",
    "Transfer",
    "UnitStatus",
    "UnpackBox",
    "ask_which_lot",
    "ask_which_pack",
    "contents_of",
    "copy_pack",
    "devices_among",
    "devices_sharing_shelf",
    "drop_pack",
    "expiry_day",
    "full_months",
    "gtins_at",
    "has_packs",
    "holders_of_lot",
    "implant_of",
    "is_customer",
    "is_device",
    "is_for_customer",
    "is_hibcc",
    "is_pack_of",
    "is_recalled",
    "is_sale",
    "kept_cold",
    "left_in",
    "look_up_pack",
    "lot_key",
    "lot_of_pack",
    "lot_standing",
    "lots_on",
    "monthly_use",
    "one_shelf",
    "opened_size",
    "pack_key",
    "pack_lines",
    "pack_readings",
    "pack_recipient",
    "pack_sale",
    "pack_shown",
    "pack_stays",
    "pack_thing",
    "packs_at",
    "packs_numbered",
    "parse_scanned_pack",
    "passing",
    "pedigree",
    "recalled_lots",
    "sales_undone",
    "shares_shelf",
    "shipped_again",
    "stock",
    "take_from_shelf",
    "taking_back",
    "to_order",
    "typed_expiry",
    "under_way",
    "unit_status",
]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())

FUNCTION: Final = Function(
    name="drugs",
    help="register, send, receive, dispense and recall packs",
    service="p2pmed.medical.supply.drugs.service:Drugs",
    attribute="drugs",
    public=True,
    places=GOODS_DEVICE_ROLES,
    context="records",
    needs=("medicines",),
    kinds=(
        "p2pmed.medical.supply.drugs.earlier.rules",
        "p2pmed.medical.supply.drugs.packs",
        "p2pmed.medical.supply.drugs.custody",
        "p2pmed.medical.supply.drugs.transfers",
        "p2pmed.medical.supply.drugs.dispense_rules",
        "p2pmed.medical.supply.drugs.expiry_correction",
        "p2pmed.medical.supply.drugs.box_rules",
        "p2pmed.medical.supply.drugs.lot_production",
        "p2pmed.medical.supply.drugs.pack_disposal",
        "p2pmed.medical.supply.drugs.contents",
        "p2pmed.medical.supply.drugs.alerts",
    ),
    pages=(
        "p2pmed.medical.supply.drugs.pages:add_medicines",
        "p2pmed.medical.supply.drugs.shelf_pages:add_shelf",
        "p2pmed.medical.supply.drugs.store_pages:add_store",
    ),
    views=(
        *(
            f"p2pmed.medical.supply.drugs.views:{e}"
            for e in ("PACKS", "UNDER_WAY", "SENT", "RECALLED")
        ),
        "p2pmed.medical.supply.drugs.unbooked_packs:HANDOVERS",
        "p2pmed.medical.supply.drugs.pack_history:COUNTS",
    ),
    local=("p2pmed.medical.supply.drugs.pack_notes",),
    has_state_views=True,
    timeline="p2pmed.medical.supply.drugs.dispensed_packs:TIMELINE",
    undone="p2pmed.medical.supply.drugs.dispense_reversal:is_taken_back",
    hooks=("lots_of_packs", "undoing"),
)
