"""Terms, and lists of packs, as people write them in a spreadsheet."""

from __future__ import annotations

import re
from typing import Final

from p2pmed.errors import Invalid
from p2pmed.functions.desk import Desk
from p2pmed.functions.importing.cells import RowCells, invalid_cell_error
from p2pmed.functions.sheet_tables import LIST_LINES_MAX, Sheet
from p2pmed.functions.table_files import IgnoredContent
from p2pmed.functions.typed_numbers import typed_number
from p2pmed.kinds.fields import SET_82
from p2pmed.medical.insurance.rebates.contracts import LONG_RATES_MAX, SCALE, Pack, Rate
from p2pmed.medical.supply.products import gtin_in
from p2pmed.sentences import say


def read_rates(desk: Desk, text: str) -> tuple[str, tuple[Rate, ...], IgnoredContent]:
    """The currency and the rates of a table. Raises ``Invalid``."""
    table, rates = TERMS.find(text), dict[tuple[str, bytes, int], Rate]()
    first = table.rows[0]
    for line in table.rows:
        where = line.where
        if line.currency != first.currency:
            raise Invalid(say("{0}: a contract has one currency", where))
        if bool(line["customer"]) != bool(first["customer"]):
            raise Invalid(say("{0}: make separate offers for rebates and chargebacks", where))
        with line:
            customer = desk.device(line["customer"]) if line["customer"] else b""
            if (packs := line.count("from_packs") or 1) > 10**9:
                raise invalid_cell_error(where, "from_packs", line["from_packs"])
            if not 0 < (scaled := _scaled(where, line)) <= 2**60:
                raise Invalid(say("{0}: nothing would be paid for a pack, or too much", where))
        rate = Rate(gtin_in(line["gtin"], where), customer, packs, scaled)
        if rates.setdefault((rate.gtin, customer, packs), rate) is not rate:
            raise Invalid(say("{0}: {1} stands twice", where, rate.gtin))
    return first.currency, tuple(rates.values()), table.left_out


def _scaled(where: str, cells: RowCells) -> int:
    percent, names = cells["percent"].rstrip("% "), ("per_pack", "price", "contract_price")
    amounts = {name: each for name in names if (each := cells.amount(name)) is not None}
    given = {*amounts, *["percent"] * bool(percent)}
    if given in ({"per_pack"}, {"per_pack", "price"}):
        is_over = amounts["per_pack"] > amounts.get("price", amounts["per_pack"])
        return 0 if is_over else amounts["per_pack"] * SCALE
    if given == {"price", "contract_price"}:
        return (amounts["price"] - amounts["contract_price"]) * SCALE
    if given != {"price", "percent"}:
        raise Invalid(
            say("{0}: give per_pack, or price with either percent or contract_price", where)
        )
    share = typed_number(percent, where)
    is_bare_fraction = share is not None and share < 1 and "%" not in cells["percent"]
    if share is None or share > 100 or (share * 100).denominator != 1 or is_bare_fraction:
        raise Invalid(
            say("{0}: percent is not understood", where),
            hint="write 5 or 2.25; below 1 write it as text with its sign, such as 0.5%",
        )
    return amounts["price"] * int(share * 100)


def read_packs(text: str) -> list[Pack]:
    """The packs of a table, each once. Raises ``Invalid``."""
    packs: dict[Pack, None] = {}
    for line in PACKS.find(text).rows:
        pack = gtin_in(line["gtin"], where := line.where), line["serial"]
        if not re.fullmatch(SET_82, pack[1]):
            raise Invalid(say("{0}: this is no serial number", where))
        if pack in packs:
            raise Invalid(say("{0}: {1} stands twice", where, pack[1]))
        packs[pack] = None
    return list(packs)


TERMS: Final[Sheet] = Sheet(
    vocabulary="rebates",
    columns=(
        *("gtin", "currency", "per_pack", "price", "percent"),
        *("contract_price", "from_packs", "customer"),
    ),
    needed=("gtin", "currency"),
    example="gtin,currency,price,percent,from_packs\n09506000134352,CNY,250.00,2,1\n"
    "09506000134352,CNY,250.00,5,1000\n",
    lines_max=LONG_RATES_MAX,
    check=read_rates,
    loaded_by="rebates.offer",
    too_late=say("end the contract with `p2pmed rebates end`, and offer new terms"),
)
PACKS: Final[Sheet] = Sheet(
    vocabulary="rebates",
    columns=("gtin", "serial"),
    needed=("gtin", "serial"),
    example="gtin,serial\n09506000134352,A0001\n",
    lines_max=LIST_LINES_MAX,
    check=lambda desk, text: read_packs(text),
    too_late=say("only packs that really moved are paid; claim again for those that are missing"),
)
