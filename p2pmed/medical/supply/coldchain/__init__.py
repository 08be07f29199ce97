"""The cold chain: readings of thermometers, and what is held until somebody has looked at it.

Rule: held is not discarded. What was too warm or frozen is set aside, by limits that an authority
published; whom the limit names releases it, with the evidence that it asks for.

An ``ColdItem`` is one pack, by its serial, which stays held wherever it goes; or, without a serial,
all that a place has of a lot, as of vaccines. Other functions use:

================================  ================================================================
``holds_of(state, item, place)``  the holds of an item that are open, each with its cause; ``place``
                                  counts for a lot only
``is_discarded(state, ...)``      whether it was found to be spoilt; asked as ``holds_of``
``used_of(desk, item, place)``    how much of the time that its maker allows it has been warm
``ColdHold(items, reason)``       a transaction that holds by hand, as after an adverse event
``ColdDecide(...)``               a transaction that releases or discards
``KEEPERS``                       who knows what lies in a refrigerator. A function that keeps cold
                                  things adds its folder here. Its ``__init__`` then offers
                                  ``kept_cold(desk, since_ms, until_ms, shipped=False)``: every
                                  ``Stay`` of an ``ColdItem`` at this place between these moments,
                                  or on its way here
``ways_of(desk, item, place)``    offered by ``stockbook``: where a lot lay before, as ``Stage``
================================  ================================================================

How a product is kept is published with its name (``products.product_of(state, gtin).keeping``).

``limits.py`` is the published table, ``excursion_rules.py`` compares readings with it,
``loggers.py`` reads a logger's file, ``rows.py`` and ``rules.py`` are the state and the
transactions, ``service.py`` is ``node.cold``.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.exports import lazy_exports
from p2pmed.functions.function import GOODS_DEVICE_ROLES, Function

if TYPE_CHECKING:  # what other functions may import
    from p2pmed.medical.supply.coldchain.answers import ReadOut
    from p2pmed.medical.supply.coldchain.budgets import cold_lots, used_of
    from p2pmed.medical.supply.coldchain.limits import Effect, read_limits, who
    from p2pmed.medical.supply.coldchain.outreach_goods import ColdOutside, outside_until
    from p2pmed.medical.supply.coldchain.rows import (
        LIMITS,
        STAYS,
        ColdItem,
        Hold,
        HoldRow,
        Stage,
        Stay,
        holds_of,
        is_discarded,
        item_holds,
        limits_of,
        lot_holds,
    )
    from p2pmed.medical.supply.coldchain.rules import ColdDecide, ColdHold, ColdRefusal
    from p2pmed.medical.supply.coldchain.service import SensorEnding

__all__ = [
    "FUNCTION",
    "KEEPERS",
    "LIMITS",
    "STAYS",
    "ColdDecide",
    "ColdHold",
    "ColdItem",
    "ColdOutside",
    "ColdRefusal",
    "Effect",
    "Hold",
    "HoldRow",
    "ReadOut",
    "SensorEnding",
    "Stage",
    "Stay",
    "cold_lots",
    "holds_of",
    "is_discarded",
    "item_holds",
    "limits_of",
    "lot_holds",
    "outside_until",
    "read_limits",
    "used_of",
    "who",
]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())

KEEPERS: Final = ("drugs", "stockbook")
"""Functions that keep things cold, by their folders."""

FUNCTION: Final = Function(
    name="cold",
    help="cold chain: record temperatures, quarantine goods and release them",
    service="p2pmed.medical.supply.coldchain.service:ColdChain",
    attribute="coldchain",
    aliases=("cold",),
    public=True,
    places=GOODS_DEVICE_ROLES,
    kinds=(
        "p2pmed.medical.supply.coldchain.rules",
        "p2pmed.medical.supply.coldchain.outreach_goods",
    ),
    local=("p2pmed.medical.supply.coldchain.local_rows",),
)
