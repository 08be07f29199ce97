"""A visit's diagnoses, tests and orders, read from texts as a nurse types them."""

from p2pmed.medical import MedicationOrder
from p2pmed.medical.care.visits import resources
from p2pmed.medical.catalogue import parse_lab_result, typed_diagnosis
from p2pmed.medical.supply.medicines import order_figures, order_reader
from p2pmed.medical.supply.medicines.earlier.old_orders import part_of
from p2pmed.medical.supply.medicines.forms import MedicineProduct
from p2pmed.medical.supply.medicines.gate import CheckedMedicine
from p2pmed.medical.supply.medicines.order_reader import MedicineLookup, read_part
from p2pmed.medical.supply.medicines.ordered_product import ProductOrder
from p2pmed.medical.supply.medicines.orders import MedicineOrder
from p2pmed.medical.supply.medicines.parts import Part
from p2pmed.medical.supply.medicines.wishes import Wish


def condition_of(about: resources.VisitSubject, line: str) -> bytes:
    return resources.condition(about, typed_diagnosis(about.catalogue, line))


def observation_of(about: resources.VisitSubject, line: str) -> bytes:
    return resources.lab_test(about, parse_lab_result(about.catalogue, line))


def read(given: Wish | MedicationOrder, row_of: MedicineLookup) -> ProductOrder:
    return read_part(part_of(given) if isinstance(given, Wish) else Part(given), row_of)


def planned(given: Wish | MedicationOrder, row_of: MedicineLookup) -> CheckedMedicine:
    """An order as the gate has it before any check."""
    return order_figures.planned(read(given, row_of))


def order_of(given: Wish | MedicationOrder, product: MedicineProduct) -> MedicineOrder:
    """What an order's fields mean for a product."""
    return order_reader.read_dosage(
        part_of(given).order if isinstance(given, Wish) else given, product
    )
