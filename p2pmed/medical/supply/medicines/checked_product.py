"""The extension by which a record says its product as it was checked. Pure.

The list's row may change, and another place may not have it. A record with this extension is read
by its codes and numbers alone.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping
from fractions import Fraction
from typing import Any, Final

from p2pmed.medical.fhir.display.checked_product import IN_NAME, PRODUCT, product_parts
from p2pmed.medical.fhir.display.parts import text_or_empty
from p2pmed.medical.fhir.dose_timing import figure, inner
from p2pmed.medical.supply.medicines.dosing.dosage import dose_in, dose_json
from p2pmed.medical.supply.medicines.dosing.quantities import Strength, Unit, json_decimal
from p2pmed.medical.supply.medicines.forms import FORM_NAMED, MedicineProduct, Route
from p2pmed.medical.supply.medicines.ordered_product import ProductOrder
from p2pmed.values import Redacted

_UNITS: Final = {each.value: each for each in Unit}


class CheckedProduct(Redacted, kw_only=True):
    """What the extension holds."""

    product: MedicineProduct
    substances: tuple[str, ...] = ()
    """Those of its row of the list, in the order of its strengths."""
    name: str = ""
    """The product's name, if the record's says more."""
    in_name: frozenset[str] = frozenset()
    """What the record's name says too: ``dosage``, ``days``, ``quantity``, or unread ``words``."""
    count: int = 0
    """Of a pack, the units that its line names."""
    is_line: bool = False
    """Its name was typed so, and was not made of its fields, as a pack's is."""


def checked_of(ordered: ProductOrder) -> CheckedProduct:
    """The product of an order that is about to be written."""
    words = {"words"} if ordered.is_in_words else set()
    return CheckedProduct(
        product=ordered.order.product,
        substances=ordered.row.ingredients if ordered.row else (),
        name=ordered.product if ordered.is_line else "",
        in_name=ordered.in_line | words,
        is_line=ordered.is_line,
    )


def product_json(checked: CheckedProduct, *, has_slots: bool = False) -> dict[str, Any]:
    """Build the extension; ``has_slots`` is for a record with doses such as 2-1-1."""
    parts = [{"url": name, f"value{kind}": each} for name, kind, each in _values(checked) if each]
    if has_slots:
        # 0.7.0 would repeat them as morning and evening. Without a unit it keeps the words.
        parts[0]["url"] = "countedIn"
    return {"url": PRODUCT, "extension": parts}


def _values(checked: CheckedProduct) -> Iterator[tuple[str, str, Any]]:
    one = checked.product
    yield "unit", "Code", one.unit.value
    yield "form", "Code", next(name for name, form in FORM_NAMED.items() if form == one.form)
    for name, strength in (("micrograms", one.strength), ("iu", one.iu)):
        yield name, "Decimal", strength and json_decimal(strength.micrograms)
        yield f"{name}InMl", "Decimal", strength and json_decimal(strength.ml or 0)
    yield from (("part", "Decimal", json_decimal(each)) for each in one.parts)
    yield "holds", "Quantity", one.holds and dose_json(one.holds)
    yield "vialMl", "Decimal", json_decimal(one.vial_ml or 0)
    yield "routes", "String", " ".join(one.routes)
    yield "takenWhole", "Boolean", one.is_taken_whole
    yield "oralByName", "Boolean", one.is_oral_by_name
    yield "countedSingly", "Boolean", one.is_counted_singly
    yield from (("substance", "Code", each) for each in checked.substances)
    yield "name", "String", str(checked.name)
    yield IN_NAME, "String", " ".join(sorted(checked.in_name))
    yield "count", "Integer", checked.count
    yield "typedLine", "Boolean", checked.is_line


def product_in(members: Mapping[str, Any]) -> CheckedProduct | None:
    """Read the extension; ``None`` if the record has none, or one that is not understood."""
    said = defaultdict[str, list[Any]](list)
    for name, value in product_parts(members):
        said[name].append(value)
    one = {name: values[0] for name, values in said.items()}
    unit = _UNITS.get(text_or_empty(one.get("unit", one.get("countedIn"))))
    form = FORM_NAMED.get(text_or_empty(one.get("form")))
    if unit is None or form is None:
        return None
    routes = text_or_empty(one.get("routes")).split()
    product = MedicineProduct(
        unit=unit,
        form=form,
        strength=_strength(one, "micrograms"),
        iu=_strength(one, "iu"),
        holds=dose_in(inner(one, "holds")),
        routes=tuple(Route(each) for each in routes if each in [*Route]),
        parts=tuple(map(figure, said["part"])),
        vial_ml=figure(one.get("vialMl")) or None,
        is_taken_whole=one.get("takenWhole") is True,
        is_oral_by_name=one.get("oralByName") is True,
        is_counted_singly=one.get("countedSingly") is True,
    )
    return CheckedProduct(
        product=product,
        substances=tuple(map(text_or_empty, said["substance"])),
        name=text_or_empty(one.get("name")),
        in_name=frozenset(text_or_empty(one.get(IN_NAME)).split()),
        count=int(figure(one.get("count"))),
        is_line=one.get("typedLine") is True,
    )


def _strength(said: Mapping[str, Any], name: str) -> Strength | None:
    much: Fraction = figure(said.get(name))
    return Strength(much, figure(said.get(f"{name}InMl")) or None) if much else None
