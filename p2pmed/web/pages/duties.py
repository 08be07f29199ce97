"""Which act each page's form stands for, so that staff roles hold on pages as everywhere else."""

from __future__ import annotations

from typing import Final

from p2pmed.node.functions import functions

ACTS: Final = {
    **{link.path: link.act for each in functions() for link in each.menu if link.act},
    "/register": "patient.register",
    "/p/{handle}/who": "patient.correct",
    "/p/{handle}/card": "card.issue",
    "/p/{handle}/arrive": "visits.arrive",
    "/p/{handle}/visit/next": "visits.plan",
    "/today": "visits.call",
    "/appointments": "appointment.arrive",
    "/p/{handle}/book": "appointment.book",
    "/p/{handle}/claim": "claim.submit",
    "/p/{handle}/prescribe": "prescription.issue",
    "/p/{handle}/operate": "surgery.plan",
    "/dispense": "prescription.give",
    "/medicines": "drugs.dispense",
    "/shelf": "stock.move",
    "/cold": "cold.read",
    "/supplies": "supplies.receive",
    "/gifts": "supplies.accept",
    "/equipment": "equipment.register",
    "/forms": "forms.load",
    "/mesh": "discrepancies.resolve",
    "/county": "claim.adjudicate",
}
OPEN: Final = frozenset(
    {"/find", "/codes", "/certificate", "/p/{handle}", "/patients", "/smart/authorize"}
    | {"/p/{handle}/audience", "/acts/{operation}"}
)
"""Forms that only look something up; the last is held against its own act."""


def act_of(path: str) -> str:
    """Empty if anybody may send the form; one that is not listed is for those who treat."""
    return "" if path in OPEN else ACTS.get(path, "visits.record")
