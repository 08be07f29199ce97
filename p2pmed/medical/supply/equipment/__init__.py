"""Equipment: devices by their label, from the first day to the last.

Every event is a fact, and ``rules.py`` works out of all of them how a device stands: so nothing is
lost where two places were cut off from each other. ``service.py`` is ``node.equipment``.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.exports import lazy_exports
from p2pmed.functions.function import GOODS_DEVICE_ROLES, Function
from p2pmed.functions.hooks import Link, Switch

if TYPE_CHECKING:  # what other functions may import
    from p2pmed.medical.supply.equipment.rules import has_device_recalls, recalls_of_make

__all__ = ["FUNCTION", "has_device_recalls", "recalls_of_make"]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())

FUNCTION: Final = Function(
    name="equipment",
    help="medical equipment: faults, repairs, checks and moves",
    service="p2pmed.medical.supply.equipment.service:Equipment",
    attribute="equipment",
    public=True,
    places=GOODS_DEVICE_ROLES,
    kinds=("p2pmed.medical.supply.equipment.rules",),
    pages=("p2pmed.medical.supply.equipment.pages:add_equipment",),
    menu=(Link("/equipment", "Equipment", "storeroom"),),
    switch=Switch(used="device"),
)
