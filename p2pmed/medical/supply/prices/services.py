"""The list prices of the visit's fee, tests and other services, which are on no list of medicines.

Each stands under a code that is made of its name. Pure.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

FEE_CODE: Final = "service:fee"
TEST_LANGUAGES: Final = ("zh", "en", "es", "fr")
"""The languages of the names under which a test's price is looked for, in this order."""
_FEE_NAMES: Final = frozenset(
    {"consultation", "consultation fee", "consulta", "一般诊疗费", "诊疗费", "诊查费", "门诊诊查费"}
)
_UNITS: Final = frozenset({"次", "人次", "每次", "元/次", "项", "visit", "session", "service"})


def service_code(name: str) -> str:
    """The code under which the price of a service with this name stands."""
    text = " ".join(name.casefold().split())
    return FEE_CODE if text in _FEE_NAMES else f"service:{text}"


def is_service(name: str, cells: Iterable[str]) -> bool:
    """Whether a line of a price list is the fee, or is priced by the time that it is done."""
    return service_code(name) == FEE_CODE or not _UNITS.isdisjoint(map(str.casefold, cells))
