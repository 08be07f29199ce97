"""Which act each page and its form stand for, so that staff roles hold on pages too."""

from __future__ import annotations

from collections.abc import Collection
from typing import Final

from p2pmed.functions.roles import ANYBODY, CARE, COUNTER, StaffRole
from p2pmed.node.access.staff_roles import allowed
from p2pmed.node.functions import functions

ACTS: Final = {
    **{link.path: link.act for each in functions() for link in each.menu if link.act},
    "/register": "patient.register",
    "/roster": "roster.add",
    "/p/{handle}/who": "patient.correct",
    "/p/{handle}/card": "card.issue",
    "/p/{handle}/arrive": "visits.arrive",
    "/p/{handle}/visit/next": "visits.plan",
    "/p/{handle}/audience": "visits.arrive",
    "/p/{handle}/end": "episodes.stop",
    "/p/{handle}/e/{entry}/move": "visits.move",
    "/p/{handle}/readings": "monitoring.record",
    "/p/{handle}/messages": "messages.agree",
    "/p/{handle}/takehome": "takehome.seal",
    "/today": "visits.call",
    "/appointments": "appointment.arrive",
    "/p/{handle}/book": "appointment.book",
    "/p/{handle}/claim": "claim.submit",
    "/p/{handle}/prescribe": "prescription.issue",
    "/p/{handle}/operate": "surgery.plan",
    "/p/{handle}/give": "medicines.give",
    "/p/{handle}/traditional": "traditional.record",
    "/outbreaks/people": "outbreaks.contact",
    "/starter": "medicines.adopt",
    "/starter/confirm": "medicines.confirm",
    "/dispense": "prescription.give",
    "/medicines": "drugs.commission",
    "/store": "drugs.ship",
    "/p/{handle}/emergency": "emergency.ask",
    "/p/{handle}/insure": "claim.submit",
    "/p/{handle}/insurance": "scheme.claim",
    "/shelf": "stock.move",
    "/sums": "sums.work",
    "/cold": "cold.read",
    "/supplies": "supplies.receive",
    "/gifts": "supplies.accept",
    "/equipment": "equipment.register",
    "/forms": "forms.load",
    "/mesh": "discrepancies.resolve",
    "/mesh/merge": "mesh.merge",
    "/couriers": "courier.pack",
    "/laptops": "laptops.open",
    "/arbitration/new": "arbitration.open",
    "/arbitration/d/{dispute}": "arbitration.evidence",
    "/payments/orders.csv": "payments.pay",
    "/payments/bank": "payments.reconcile",
    "/payments/quarters": "payments.seal",
    "/county": "claim.adjudicate",
}
OPEN: Final = frozenset(
    {"/find", "/codes", "/certificate", "/p/{handle}", "/patients", "/smart/authorize"}
    | {"/insurance", "/insurance/claim/{claim}", "/insurance/product/{product}"}
    | {"/drafts", "/emergencies", "/acts", "/tables/{operation}", "/acts/{operation}"}
)
"""Forms that only look something up; or whose pages hold each button against its act."""
CLINICAL: Final = (
    "/p/",
    "/ward",
    "/refer",
    "/consult",
    "/teaching",
    "/theatre",
    "/vaccines",
    "/phones",
    "/monitoring",
    "/outbreaks/",
    "/outcomes",
    "/reports",
    "/smart/",
)
"""How the addresses begin that show a record."""


MONEY: Final = ("/cashier", "/payments", "/rebates")


def act_of(path: str) -> str:
    """Empty if anybody may send the form; one that is not listed is for those who treat."""
    return "" if path in OPEN else ACTS.get(path, "visits.record")


def act_for(path: str, query: Collection[str]) -> str:
    """The act of a storeroom's form that gives something to a patient; else empty."""
    return "drugs.dispense" if path in ("/medicines", "/supplies") and "for" in query else ""


def readers_of(path: str) -> tuple[StaffRole, ...]:
    """The roles that may open a page: one about a patient or a case is for those who treat, or
    for those who may send its form.
    """
    if path in ACTS and path.startswith(
        ("/p/", "/messages", "/laptops", "/supervision", "/arbitration", "/fraud", *MONEY)
    ):
        return allowed(ACTS[path])
    if path == "/dispense":
        return COUNTER
    if path in ("/emergencies", "/totals", "/quality", "/quality/fhir", "/reactions", "/trials"):
        return CARE | {StaffRole.ADMINISTRATOR}
    return CARE if path.startswith(CLINICAL) else ANYBODY
