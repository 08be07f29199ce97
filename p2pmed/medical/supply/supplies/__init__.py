"""Supplies that somebody gives: pledged, accepted or declined, received, allocated and followed.

The goods are stock: movements in ``medical/supply/stockbook`` carry the pledge. This function has
what comes before them, and what the giver is told. ``judging.py`` has the guidelines for donations,
``sharing.py`` how much may still go where, ``following.py`` the giver's report. ``bodies.py`` and
``rules.py`` are the types of transactions, ``rows.py`` their tables, ``service.py`` is
``node.supplies``.
"""

from __future__ import annotations

from typing import Final

from p2pmed.functions.function import GOODS, Function
from p2pmed.functions.hooks import Link

__all__ = ["FUNCTION"]

FUNCTION: Final = Function(
    name="supplies",
    help="donations: pledge, accept, allocate, track",
    service="p2pmed.medical.supply.supplies.service:Supplies",
    attribute="supplies",
    public=True,
    places=GOODS,
    kinds=("p2pmed.medical.supply.supplies.rules",),
    pages=("p2pmed.medical.supply.supplies.pages:add_gifts",),
    menu=(Link("/gifts", "Gifts", "storeroom"),),
)
