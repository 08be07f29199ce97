"""Closing a clinic: its patients, stock and seat go to another, before its device is revoked.

``holdings.py`` says what only some devices hold, by the ledger alone; ``patients.py`` and
``goods.py`` work out what is handed over; ``service.py`` is ``node.closure``.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.exports import lazy_exports
from p2pmed.functions.function import Function

if TYPE_CHECKING:  # what other functions may import
    from p2pmed.medical.oversight.closure.holdings import is_last_at_place, loose_goods

__all__ = ["FUNCTION", "is_last_at_place", "loose_goods"]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())

FUNCTION: Final = Function(
    name="closure",
    help="close this clinic, and hand over its patients and stock",
    service="p2pmed.medical.oversight.closure.service:Closure",
    attribute="closure",
    context="records",
    needs=("disputes", "equipment", "functions", "medicines", "mesh", "vaccines"),
    local=("p2pmed.medical.oversight.closure.patients",),
)
