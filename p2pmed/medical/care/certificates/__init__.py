"""Certificates on paper: a sick note, fitness for a purpose, one vaccination.

``papers.py`` knows what each shows and never shows, and signs it; whoever scans the code checks it
without a network. ``words.py`` is how people read the answers.
"""

from __future__ import annotations

from typing import Final

from p2pmed.functions.function import Function

__all__ = ["FUNCTION"]

FUNCTION: Final = Function(
    name="certificate",
    help="sick notes, fitness and vaccinations on paper, checked by anybody",
    service="p2pmed.medical.care.certificates.service:Certificates",
    attribute="certificates",
    context="records",
    needs=("cards", "visits"),
    views=("p2pmed.medical.care.certificates.withdrawals:WITHDRAWALS",),
    pages=("p2pmed.medical.care.certificates.pages:add_certificates",),
)
