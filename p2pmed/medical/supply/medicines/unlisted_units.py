"""In what a medicine is counted that no list has, and whose name says a strength but no form. Pure.

Rule: a strength alone does not make tablets. The order, or the starter set, must tell the form.
"""

from __future__ import annotations

import re
from contextlib import suppress
from fractions import Fraction
from typing import Final

from p2pmed.errors import INPUT_ERRORS
from p2pmed.medical.countries import countries
from p2pmed.medical.countries.folders import brand_in
from p2pmed.medical.supply.medicines import starter
from p2pmed.medical.supply.medicines.dosing.quantities import (
    SWALLOWED_UNITS,
    Unit,
    strength_of,
    unit_in_medicine_name,
)
from p2pmed.medical.supply.medicines.forms import Route
from p2pmed.medical.supply.medicines.names import shipped_substances, substances_named_in
from p2pmed.medical.supply.medicines.orders import MedicineOrder

USUALLY_SWALLOWED: Final = frozenset(
    {
        *("atenolol", "calcium-carbonate", "chloroquine", "codeine", "dihydrocodeine"),
        *("griseofulvin", "lisinopril", "loperamide", "methotrexate", "naproxen", "phenytoin"),
        *("primaquine", "quinine", "tramadol", "valproate", "warfarin"),
    }
)
"""Of the starter set's substances that have no product there; model-made."""
_BY_MOUTH: Final = (Route.ORAL, Route.SUBLINGUAL)
_FROM_A_CONTAINER: Final = (Route.INHALED, Route.SKIN, Route.EYE, Route.EAR, Route.NOSE)
_OF_NO_PIECE: Final = re.compile(
    r"[%％]|\d/[\d.]+(?![\d./]| ?mg)|g ?/ ?(?:g|dose)\b", re.IGNORECASE
)
"""A concentration, or two strengths that are not in milligrams, as an inhaler's are."""
PIECES_AT_ONCE_MAX: Final = 4
"""A larger bare dose may well be milligrams, millilitres or units."""


def is_in_pieces(name: str, order: MedicineOrder) -> bool:
    """Whether an order's doses can be single pieces of a product whose form is unknown."""
    product, dose = order.product, order.dose
    if product.unit is not Unit.PIECE or product.routes or dose is None:
        return False
    if order.route in _FROM_A_CONTAINER or _may_be_measured(name):
        return False
    pieces = product.units(dose) or Fraction()
    if order.route in (Route.IM, Route.IV, Route.SC):
        # Without a strength it may be insulin, and the rest of a vial is thrown away.
        return bool(product.strength) and pieces in (1, 2)
    most = PIECES_AT_ONCE_MAX if product.strength else 2
    return 0 < pieces <= most and product.can_measure(pieces)


def _may_be_measured(name: str) -> bool:
    """Whether a bare dose of it may be puffs, drops, spoons or units of insulin."""
    return bool(brand_in(name) or _OF_NO_PIECE.search(name) or names_insulin(name))


def names_insulin(name: str) -> bool:
    """Whether a word of a name is a known brand or kind of insulin."""
    words = re.findall(r"[a-z]+|[^\W\da-z]+", name.casefold())
    called = (row for each in words for row in shipped_substances().called(each, ["allergen"]))
    return any(row.id == "insulin" for row in called)


def unit_of_unlisted(name: str, dose_words: str, route: str) -> Unit:
    """Tablets if it is known to be swallowed, else the unit of its dose, else pieces."""
    named = unit_in_medicine_name(dose_words)
    if named is not None and named in SWALLOWED_UNITS:
        return named
    if route in [*Route] and route not in _BY_MOUTH:
        return named or Unit.PIECE
    is_swallowed = _ships_as_tablets(name, is_by_mouth=route in _BY_MOUTH)
    return Unit.TABLET if is_swallowed else named or Unit.PIECE


def _ships_as_tablets(name: str, *, is_by_mouth: bool) -> bool:
    """Whether the starter set has it to swallow, and not also to inject; best in that strength."""
    named = (substances_named_in(name, starter.substances("", country)) for country in countries())
    codes = {each.code for each in next(filter(None, named), ())}
    rows = [e for e in starter.medicines_by_code().values() if {*e.ingredients} == codes]
    with suppress(*INPUT_ERRORS):  # a number that can be read in two ways
        strength = strength_of(name)
        rows = [each for each in rows if strength_of(each.strength) == strength] or rows
    units = {each.unit for each in rows}
    if not units:
        return bool(codes) and codes <= USUALLY_SWALLOWED
    return (is_by_mouth or Unit.AMPOULE not in units) and not units.isdisjoint(SWALLOWED_UNITS)
