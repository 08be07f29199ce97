"""Patients' cards: made, read, reported lost, and made again by custodians.

What a card is, and its rules, is in ``record/cards.py``.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.exports import lazy_exports
from p2pmed.functions.function import Function

if TYPE_CHECKING:  # what other functions may import
    from p2pmed.medical.patient.cards.service import Cards

__all__ = ["FUNCTION", "Cards"]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())

FUNCTION: Final = Function(
    name="card",
    help="patients' cards",
    service="p2pmed.medical.patient.cards.service:Cards",
    attribute="cards",
    context="records",
    needs=("charts", "emergency", "timelines"),
    hooks=("custodians.alone", "custodians.take_custody"),
    local=("p2pmed.medical.patient.cards.service",),
)
