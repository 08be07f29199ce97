"""Pass an insurer's medicines through the step of stock and price tables: this product, so many.

The product's code joins the item's other names, by which every facility's records find it.
"""

from __future__ import annotations

from p2pmed.functions.importing.column_mapping import MappedSheet, SheetRow
from p2pmed.medical.supply.medicines import without_pack
from p2pmed.medical.supply.medicines.table_import.known_products import KnownProducts
from p2pmed.medical.supply.medicines.table_import.table_products import ProductStep, TableOf


def name_products(table: MappedSheet, known: KnownProducts) -> None:
    """Write each medicine's listed code into ``also``, and its pack into ``per_units``."""
    if not (rows := [each for each in table.rows if _is_medicine(table, each, known)]):
        return
    table.places["amount"] = table.places["value"]  # as a price list calls it
    try:
        lines = ProductStep(table, known, TableOf.PRICES, of_insurer=True).run(rows)
    finally:
        del table.places["amount"]
    for line in lines:
        for row in line.rows:
            if line.product and line.product.code in known.rows:
                names = filter(None, (table.cell(row, "also"), line.product.code))
                _put(table, row, "also", ";".join(names))
            if line.size > 1 and not table.cell(row, "per_units"):
                _put(table, row, "per_units", str(line.size))


def counted_name(name: str, units: int) -> str:
    """An item's name beside a count of units, where ``0.5g*100片`` would read as so many packs."""
    return without_pack(name) if units > 1 else name


def _is_medicine(table: MappedSheet, row: SheetRow, known: KnownProducts) -> bool:
    name, kind = table.cell(row, "name"), table.cell(row, "kind").lower()
    codes = f"{table.cell(row, 'code')};{table.cell(row, 'also')}".split(";")
    # An item with a GTIN is priced and counted by the pack.
    has_gtin = any(len(e.strip()) == 14 and e.strip().isdecimal() for e in codes)
    if table.cell(row, "what").lower() != "item" or not name or has_gtin:
        return False
    if kind:
        return kind == "medicine"
    described = known.finder.describe(name)
    return bool(described.substances and described.has_strength)


def _put(table: MappedSheet, row: SheetRow, field: str, text: str) -> None:
    if not table.places[field]:
        table.add_column(field)
    row.cells[table.places[field][0]] = text
