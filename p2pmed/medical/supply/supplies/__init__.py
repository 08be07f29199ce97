"""Supplies that somebody gives: pledged, accepted or declined, received, allocated and followed.

The goods are stock: movements in ``medical/supply/stockbook`` carry the pledge. This function has
what comes before them, and what the giver is told. ``donation_checks.py`` has the guidelines for
donations, ``donor_report.py`` the giver's report, ``rules.py`` the transactions and their tables.
``service.py`` is ``node.supplies``.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.exports import lazy_exports
from p2pmed.functions.function import GOODS_DEVICE_ROLES, Function
from p2pmed.functions.hooks import Link, Switch

if TYPE_CHECKING:  # what other functions may import
    from p2pmed.medical.supply.supplies.rules import ALLOCATE_SCOPE

__all__ = ["ALLOCATE_SCOPE", "FUNCTION"]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())

FUNCTION: Final = Function(
    name="supplies",
    help="record, accept, share out and track donations",
    service="p2pmed.medical.supply.supplies.service:Supplies",
    attribute="supplies",
    public=True,
    places=GOODS_DEVICE_ROLES,
    kinds=("p2pmed.medical.supply.supplies.rules",),
    views=("p2pmed.medical.supply.supplies.allocations:WRITTEN",),
    pages=("p2pmed.medical.supply.supplies.pages:add_gifts",),
    menu=(Link("/gifts", "Donations", "storeroom"),),
    switch=Switch(used="gift"),
)
