"""Take a name that was typed into an order form for the stocked product that it describes.

Rule: substances, strength and form must agree, as for a line of a table. The form's check shows the
product before it is saved. A brand, and a typed line with a dose, stay as they are.
"""

from __future__ import annotations

import re
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from p2pmed.errors import INPUT_ERRORS
from p2pmed.medical.care.visits.orders.medicine_fields import TypedFieldTexts, typed_field_lines
from p2pmed.medical.countries import GENERAL_COUNTRY
from p2pmed.medical.countries.folders import brand_in
from p2pmed.medical.supply.medicines import ProductFinder, Unit, read_name, starter
from p2pmed.medical.supply.medicines.formulary import name_like

if TYPE_CHECKING:
    from p2pmed.medical.supply.medicines import Medicine
    from p2pmed.medical.supply.medicines.service import Medicines

_GRAMS: Final = re.compile(r"(?<![a-z])(?:g|gram(?:me)?s?)\b|(?<![毫微])克", re.IGNORECASE)


def with_stocked_names(medicines: Medicines, typed: TypedFieldTexts) -> TypedFieldTexts:
    """The form with 苯磺酸氨氯地平片 5mg for 氨氯地平片 5mg, if that is on the shelf."""
    # A saved order keeps its name, and a text that is closed by hand is found by its words.
    if "medicine" not in typed or typed_field_lines(typed, "corrects", "close_text", "open_text"):
        return typed
    found = dict[str, str]()
    is_weighed = any(map(_GRAMS.search, typed_field_lines(typed, "dose", "unit")))
    for name in typed_field_lines(typed, "medicine"):
        with suppress(*INPUT_ERRORS):  # the check names the fault
            found[name] = _stocked(medicines, name, is_weighed=is_weighed)
    return {**typed, "medicine": [found.get(each.strip(), each) for each in typed["medicine"]]}


def _stocked(medicines: Medicines, name: str, *, is_weighed: bool) -> str:
    read = read_name(name, medicines.row_of)
    if read.row or read.is_line or brand_in(name):
        return name
    product = medicines.resolver().product(name)
    substances = {*(product.substances or product.suspects)}
    lying = medicines.loose.lying(medicines.loose.store)
    rows = (
        e for e in medicines.rows().values() if e.code in lying and {*e.ingredients} == substances
    )
    finder = ProductFinder(rows, medicines.tables)
    row = finder.fitting(finder.describe(name))
    if row is None and not is_weighed:  # a dose in grams needs the weight in the typed name
        row = _mixture_in_sachets(medicines, name)
    return name_like(row, name) if row else name


def _mixture_in_sachets(medicines: Medicines, name: str) -> Medicine | None:
    """The country's mixture whose box shows a sachet's weight, also if none is on the shelf.

    That weight is no strength. The general set's sachets are left out: they come in several sizes.
    """
    general = {each.code for each in starter.medicines("", GENERAL_COUNTRY)}
    sachets = (e for e in medicines.rows().values() if e.unit is Unit.SACHET and not e.withdrawn)
    rows = (e for e in sachets if not e.strength and e.code not in general)
    finder = ProductFinder(rows, medicines.tables)
    line = finder.describe(name)
    row = finder.fitting(line) if line.has_strength else None
    return row if row and not finder.has_strength(row) else None
