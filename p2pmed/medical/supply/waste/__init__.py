"""Medical waste: bags by class and weight, from the room to the plant.

What is in a bag is no longer stock: ``medical/supply/stockbook`` books it as ``waste``. A bag is
sealed once, and each hand-over has two signatures. ``ways.py`` works out what each bag lacks, and
whether weights agree. Classes and tolerances are published norms of stock.
``rules.py`` has the types of transactions, ``service.py`` is ``node.waste``.
"""

from __future__ import annotations

from typing import Final

from p2pmed.functions.function import GOODS_DEVICE_ROLES, Function
from p2pmed.functions.hooks import Link, Switch

FUNCTION: Final = Function(
    name="waste",
    help="bags of medical waste: seal, hand over, treat",
    service="p2pmed.medical.supply.waste.service:Waste",
    attribute="waste",
    public=True,
    places=GOODS_DEVICE_ROLES,
    kinds=("p2pmed.medical.supply.waste.rules",),
    pages=("p2pmed.medical.supply.waste.pages:add_waste",),
    unfinished="p2pmed.medical.supply.waste.service:unfinished",
    menu=(Link("/waste", "Waste", "storeroom"),),
    switch=Switch(used="waste_bag"),
)
