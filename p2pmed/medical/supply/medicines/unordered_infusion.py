"""Check an additive against an infusion that has no order of its own."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING

from p2pmed.medical.supply.medicines.checks import CheckedOrder
from p2pmed.medical.supply.medicines.ordered_product import ProductOrder
from p2pmed.medical.supply.medicines.patient_facts import PatientFacts, PatientMedicine
from p2pmed.sentences import say
from p2pmed.values import replace

if TYPE_CHECKING:
    pass


def with_infusion(
    known: tuple[PatientFacts, PatientFacts],
    name: str,
    products: Sequence[ProductOrder],
    named: Callable[[str], tuple[object, CheckedOrder]],
) -> tuple[tuple[PatientFacts, PatientFacts], tuple[str, ...]]:
    """An additive is compared with the infusion that it names, also if that has no order."""
    if not name or any(each.medicine == name for each in products):
        return known, ()
    bag = named(name)[1]
    if any(each.words[0] in bag.words for each in known[0].taken):
        return known, ()
    taken = PatientMedicine(words=bag.words, substances=bag.substances, days=None, is_beside=True)
    whole, shared = (replace(each, taken=(*each.taken, taken)) for each in known)
    why = say(
        "{0} is not recorded: enter it too, or it will not be deducted from the stock",
        name[:120],
    )
    return (whole, shared), (why,)
