"""Certificates on paper: a sick note, fitness for a purpose, one vaccination.

``papers.py`` knows what each shows and never shows, and signs it; whoever scans the code checks it
without a network. ``formatters.py`` is how people read the answers.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.exports import lazy_exports
from p2pmed.functions.function import Function

if TYPE_CHECKING:  # what other functions may import
    from p2pmed.medical.care.certificates.answers import Issued
    from p2pmed.medical.care.certificates.formatters import issued
    from p2pmed.medical.care.certificates.papers import check_birth, newborn_grams, vaccination_card

__all__ = ["FUNCTION", "Issued", "check_birth", "issued", "newborn_grams", "vaccination_card"]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())

FUNCTION: Final = Function(
    name="certificate",
    help="sick notes, fitness and vaccination certificates, which anybody can check",
    service="p2pmed.medical.care.certificates.service:Certificates",
    attribute="certificates",
    context="records",
    needs=("cards", "visits"),
    hooks=("withdrawal",),
    views=("p2pmed.medical.care.certificates.withdrawals:WITHDRAWALS",),
    pages=("p2pmed.medical.care.certificates.pages:add_certificates",),
)
