"""Earlier paths of modules: each gives the very same module as its new path, and warns."""

from __future__ import annotations

import sys
import warnings
from importlib import import_module
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any, Final

MOVED: Final = {
    "wording": "fhir.display",
    "fhir_rest": "fhir.rest",
    "access": "record.access",
    "vault": "record.vault",
    "patients": "patient.registration",
    "timelines": "patient.timelines",
    "search": "patient.search",
    "linking": "patient.linking",
    "patient_files": "patient.attachments",
    "importing": "patient.importing",
    "summaries": "patient.summaries",
    "consent": "patient.consent",
    "cards": "patient.cards",
    "emergencies": "patient.emergencies",
    "erasure": "patient.erasure",
    "audit": "patient.audit",
    "disputes": "patient.disputes",
    "products": "supply.products",
    "coldchain": "supply.coldchain",
    "drugs": "supply.drugs",
    "prices": "supply.prices",
    "stockbook": "supply.stockbook",
    "supplies": "supply.supplies",
    "equipment": "supply.equipment",
    "waste": "supply.waste",
    "terminology": "care.terminology",
    "forms": "care.forms",
    "visits": "care.visits",
    "prescriptions": "care.prescriptions",
    "vaccines": "care.vaccines",
    "referrals": "care.referrals",
    "appointments": "care.appointments",
    "consultations": "care.consultations",
    "surgery": "care.surgery",
    "pathways": "care.pathways",
    "certificates": "care.certificates",
    "phones": "care.phones",
    "claims": "insurance.claims",
    "qualifying": "oversight.qualifications",
    "cases": "oversight.cases",
    "contradictions": "oversight.discrepancies",
    "epcis": "exchange.epcis",
    "foreign": "exchange.health_cards",
}

MERGED: Final = {
    **{
        f"care.prescriptions.{name}": f"supply.medicines.{name}"
        for name in ("alike", "checks", "known", "quantities", "tables", "table_file")
    },
    "record.access.referred": "care.referrals.service",
    "care.surgery.operations": "care.surgery.service",
    "patient.attachments.attachments": "patient.attachments.service",
    "patient.cards.reader": "patient.cards.service",
    "patient.cards.cards": "patient.cards.service",
    "patient.consent.access": "patient.consent.service",
    "patient.emergencies.opening": "patient.emergencies.service",
    "patient.registration.records": "patient.registration.service",
    "patient.search.sealed": "patient.search.service",
    "patient.timelines.timeline": "patient.timelines.service",
    "care.appointments.booking": "care.appointments.service",
    "supply.drugs.counter": "supply.drugs.service",
    "care.prescriptions.prescribing": "care.prescriptions.service",
    "care.visits.before": "care.visits.service",
    "care.visits.questions": "care.visits.service",
    "care.vaccines.lists": "care.vaccines.service",
    "care.vaccines.records": "care.vaccines.service",
    "care.vaccines.giving": "care.vaccines.service",
}
"""Modules that became part of another."""


def new_name(name: str) -> str:
    """Where a module is now; empty if it has not moved."""
    parts = name.split(".")
    if parts[:2] != ["p2pmed", "medical"] or len(parts) < 3 or parts[2] not in MOVED:
        return ""
    inside = ".".join([MOVED[parts[2]], *parts[3:]])
    return f"p2pmed.medical.{MERGED.get(inside, inside)}"


class Finder:
    """Finds and loads modules by their earlier paths."""

    def find_spec(self, name: str, path: Any = None, target: Any = None) -> ModuleSpec | None:
        """A spec if ``name`` is an earlier path."""
        return ModuleSpec(name, self) if new_name(name) else None  # type: ignore[arg-type]

    def create_module(self, spec: ModuleSpec) -> None:
        """Use the default placeholder."""

    def exec_module(self, module: ModuleType) -> None:
        """Replace the placeholder with the moved module."""
        old = module.__name__
        warnings.warn(f"{old} is now {new_name(old)}", DeprecationWarning, stacklevel=2)
        sys.modules[old] = import_module(new_name(old))


sys.meta_path.insert(0, Finder())
