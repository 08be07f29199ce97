"""Patients as couriers: a referred patient carries a sealed bundle there, and another one back.

``labels.py`` is what two places tell each other, ``service.py`` packs and takes in. The file is a
parcel (``app/drives/parcel.py``) around an ordinary bundle. Nothing of it enters a ledger, so
nobody learns who carried it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.exports import lazy_exports
from p2pmed.functions.function import Function

if TYPE_CHECKING:  # what other functions may import
    from p2pmed.medical.exchange.couriers.labels import Reach, Reaches

__all__ = ["FUNCTION", "Reach", "Reaches"]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())

FUNCTION: Final = Function(
    name="courier",
    help="encrypted records files that patients carry between two facilities",
    service="p2pmed.medical.exchange.couriers.service:Couriers",
    attribute="couriers",
    local=("p2pmed.medical.exchange.couriers.labels", "p2pmed.medical.record.deliveries"),
    context="machine",
    needs=("attachments",),
    pages=("p2pmed.medical.pages.couriers:add_couriers",),
)
