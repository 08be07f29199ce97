"""Orders as a caller hands them in, read into products."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from p2pmed.medical.supply.medicines.order_reader import MedicineLookup, read_part
from p2pmed.medical.supply.medicines.order_values import MedicationOrder
from p2pmed.medical.supply.medicines.ordered_product import ProductOrder
from p2pmed.medical.supply.medicines.parts import parts_of_one


def products_in(
    given: Iterable[ProductOrder | MedicationOrder], row_of: MedicineLookup
) -> Iterator[ProductOrder]:
    """What was read already stays as it is."""
    for number, each in enumerate(given, 1):
        if isinstance(each, ProductOrder):
            yield each
            continue
        yield from (read_part(part, row_of) for part in parts_of_one(each, number))
