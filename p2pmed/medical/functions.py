"""The medical functions, each a folder of this package: a new one is added here, by its name."""

from __future__ import annotations

from collections.abc import Iterator
from importlib import import_module
from typing import Final

from p2pmed.functions.function import Function

FOLDERS: Final = (
    "care.visits",
    "care.inbox",
    "care.episodes",
    "care.vaccines",
    "care.phones",
    "care.certificates",
    "patient.registration",
    "patient.timelines",
    "patient.chart",
    "patient.gaps",
    "patient.consent",
    "patient.closing",
    "patient.summaries",
    "patient.disputes",
    "patient.cards",
    "patient.emergencies",
    "patient.audit",
    "oversight.qualifications",
    "patient.attachments",
    "patient.erasure",
    "patient.search",
    "patient.linking",
    "patient.roster",
    "care.referrals",
    "care.appointments",
    "care.consultations",
    "care.teaching",
    "care.traditional",
    "care.surgery",
    "oversight.cases",
    "supply.products",
    "supply.prices",
    "supply.coldchain",
    "supply.drugs",
    "exchange.epcis",
    "care.prescriptions",
    "supply.stockbook",
    "supply.medicines",
    "supply.supplies",
    "supply.equipment",
    "supply.waste",
    "oversight.discrepancies",
    "oversight.reports",
    "oversight.closure",
    "oversight.facility",
    "oversight.supervision",
    "public_health.reserves",
    "public_health.quality",
    "public_health.outbreaks",
    "public_health.sums",
    "public_health.feedback",
    "public_health.outcomes",
    "public_health.reactions",
    "public_health.trials",
    "insurance.claims",
    "insurance.scheme",
    "insurance.arbitration",
    "insurance.fraud",
    "insurance.cashier",
    "insurance.payments",
    "insurance.rebates",
    "care.terminology",
    "care.forms",
    "care.pathways",
    "care.monitoring",
    "care.messages",
    "care.takehome",
    "exchange.intake",
    "exchange.tables",
    "exchange.couriers",
    "exchange.province",
)


def functions() -> Iterator[Function]:
    """All of them, in the order in which help and pages list them."""
    for folder in FOLDERS:
        found: Function = import_module(f"p2pmed.medical.{folder}").FUNCTION
        yield found
