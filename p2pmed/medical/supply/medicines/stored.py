"""Reads the product, order and amount from a stored FHIR medication resource. Pure.

The visit's sheet, the claim and the safety checks all ask here. What the record says counts before
what its name suggests, and an amount that it does not say is unknown.
"""

from __future__ import annotations

from collections.abc import Mapping
from fractions import Fraction
from typing import Any, Final

from p2pmed.medical.catalogue.medicines import codes_of
from p2pmed.medical.fhir.display.codes import concept_text, concept_words
from p2pmed.medical.fhir.display.parts import objects, plain
from p2pmed.medical.fhir.display.values import dosage_text, quantity_text
from p2pmed.medical.fhir.json import decimal_of
from p2pmed.medical.fhir.repeats import remembered
from p2pmed.medical.patient.chart.medicines import MEDICINE
from p2pmed.medical.patient.chart.treatments import start_of
from p2pmed.medical.record.access.recall_contacts import MEDICINE as LIST
from p2pmed.medical.stored_english import value_in
from p2pmed.medical.supply.medicines import starter
from p2pmed.medical.supply.medicines.dosage import wish_in
from p2pmed.medical.supply.medicines.orders import Intake, MedicineOrder
from p2pmed.medical.supply.medicines.quantities import Unit
from p2pmed.medical.supply.medicines.reading import RowOf, read_wish
from p2pmed.medical.supply.medicines.rules import Medicine
from p2pmed.medical.supply.medicines.wishes import Wish, read_line
from p2pmed.sentences import term_of
from p2pmed.values import Discreet, replace

PACK_SYSTEM: Final = "urn:p2pmed:pack"
"""Of a pack that a visit gave: its GTIN, a slash, and its serial."""
NAME_CHARS_MAX: Final = 200
COUNT_MAX: Final = 10**9
_OF_AN_ORDER: Final = (
    *(MEDICINE, "dosage", "dosageInstruction", "daysSupply", "quantity"),
    *("extension", "courseOfTherapyType"),
)
"""The FHIR elements that are read here. They are equal in each refill."""
_UNITS: Final = {unit.word(count): unit for unit in Unit for count in (1, 2)} | {"g": Unit.GRAM}


class StoredMedicine(Discreet, kw_only=True):
    """A medicine's product, order and amount, as read from a stored record."""

    name: str
    """The name as it was written, without the numbers of its pack."""
    product: str
    """The name without the figures of a typed line."""
    is_in_words: bool
    """The name holds directions that were not understood whole."""
    order: MedicineOrder
    substances: tuple[str, ...]
    """The substances in its row of the list."""
    directions: str
    """The record's own words, where the ``order`` has no dose."""
    quantity: int | None
    """How much was handed out; ``None`` if the record does not say, or it is no whole number."""
    weighed: Fraction | None
    """The exact amount of a formula's ingredient."""
    amount: str
    """The quantity in words, with its unit; empty if the record does not say."""
    gtin: str
    """The GTIN of a pack that was scanned in a visit."""

    @property
    def intake(self) -> Intake:
        """The amount of each substance in a day's doses."""
        return self.order.intake(self.substances)


def order_in(
    members: Mapping[str, Any], name: str = "", row_of: RowOf | None = None
) -> StoredMedicine:
    """Read the product, order and amount from a FHIR medication resource.

    ``row_of`` looks up a medicine that the starter list lacks.
    """
    packs = (e for e in objects(members.get("identifier")) if e.get("system") == PACK_SYSTEM)
    gtin = plain(next(packs, {}).get("value")).partition("/")[0]
    return _order_in(row_of, {e: members[e] for e in _OF_AN_ORDER if e in members}, name, gtin)


@remembered
def _order_in(
    row_of: RowOf | None, members: Mapping[str, Any], name: str, gtin: str
) -> StoredMedicine:
    concept = members.get(MEDICINE)
    name = name or value_in(concept_words(concept), "given", "drug") or concept_text(concept)
    rows, short = starter.medicines_by_code(), " ".join(name[:NAME_CHARS_MAX].split())
    coded = next(filter(None, map(rows.get, codes_of(concept, LIST))), None)

    def listed(text: str, unit: Unit | None) -> Medicine | None:
        if coded is None:
            return row_of(text, unit) if row_of else None
        is_line = text == short and read_line(Wish(medicine=text)).medicine != text
        return None if is_line and text != coded.name else coded

    read = read_wish(replace(wish_in(members, short), start=start_of(members)), listed)
    is_read = read.is_typed and not (read.unread_line or read.order.doubted)
    typed = read.order.amount if is_read and not gtin else read.order.quantity
    quantity, amount = _amount(members.get("quantity"), typed, read.order.product.unit)
    return StoredMedicine(
        name=name,
        product=read.wish.medicine if read.is_typed else name,
        is_in_words=read.is_typed and not is_read,
        order=read.order,
        substances=read.row.ingredients if read.row else (),
        directions="" if read.order.dose else dosage_text(members.get("dosageInstruction")),
        quantity=quantity,
        weighed=_weighed(members),
        amount=amount,
        gtin=gtin,
    )


def _weighed(members: Mapping[str, Any]) -> Fraction | None:
    counts = (decimal_of(each.get("value")) for each in objects([members.get("quantity")]))
    count = next(counts, None)
    is_ingredient = term_of(dosage_text(members.get("dosageInstruction")), "formula")
    return Fraction(count) if count and is_ingredient and 0 < count <= COUNT_MAX else None


def _amount(recorded: Any, typed: int, usual: Unit) -> tuple[int | None, str]:
    """The amount handed out, as a count and in words, in the record's own unit."""
    number = decimal_of(recorded.get("value")) if isinstance(recorded, dict) else None
    if number is None or not 0 <= number <= COUNT_MAX:
        return (typed, usual.many(typed)) if typed else (None, "")
    word = plain(recorded.get("unit") or recorded.get("code"))
    count = int(number) if number == int(number) else None
    unit = _UNITS.get(word.casefold()) if word else usual
    return count, unit.many(count) if unit and count is not None else quantity_text(recorded)
