"""Prescriptions that any pharmacy can fill, once: also where villages are cut off from each other.

``quantities.py`` says what a dose comes to, ``supplies.py`` what is left of a prescription.
``bodies.py`` and ``rules.py`` are the types of transactions, ``rows.py`` their tables.
``contents.py`` is what is sealed of it, ``sheet.py`` what is printed, ``fhir.py`` what other
people's software reads. ``checks.py`` is what speaks against a medicine, by tables or, with
``same_person.py``, by words. ``service.py`` is what a pharmacy does; the prescriber has the record
open, so that is done in ``medical/care/prescriptions/service.py``.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.exports import lazy_exports
from p2pmed.functions.function import MEDICINES, Function

if TYPE_CHECKING:  # what other functions may import
    from p2pmed.medical.care.prescriptions.answers import Line
    from p2pmed.medical.care.prescriptions.bodies import PrescriptionRefusal, PrescriptionRelease
    from p2pmed.medical.care.prescriptions.fhir import REQUEST, SYSTEM, is_own_request
    from p2pmed.medical.care.prescriptions.from_visit import VisitOrder
    from p2pmed.medical.care.prescriptions.hand_overs import (
        HAND_OVERS,
        Fill,
        billed_with,
        fill_of,
        fills_under,
        owners_of,
        packs_for,
        prescribed_for,
        written_here,
    )
    from p2pmed.medical.care.prescriptions.in_records import prescribed_here, prescriptions_of
    from p2pmed.medical.care.prescriptions.paper import (
        Paper,
        PaperLine,
        line_of,
        open_papers,
        papers_of,
        prescribed_line,
    )
    from p2pmed.medical.care.prescriptions.prescription_answer import OVER
    from p2pmed.medical.care.prescriptions.prescription_lookup import is_voided, void_tag
    from p2pmed.medical.care.prescriptions.rows import (
        PRESCRIPTIONS,
        Facts,
        State,
        prescription_facts,
        was_given,
    )
    from p2pmed.medical.care.prescriptions.sheet import number_of
    from p2pmed.medical.care.prescriptions.supplies import Gift, Supply, excess
    from p2pmed.medical.care.prescriptions.visit_cancellation import Voiding

__all__ = [
    "FUNCTION",
    "HAND_OVERS",
    "OVER",
    "PRESCRIPTIONS",
    "REQUEST",
    "SYSTEM",
    "Facts",
    "Fill",
    "Gift",
    "Line",
    "Paper",
    "PaperLine",
    "PrescriptionRefusal",
    "PrescriptionRelease",
    "State",
    "Supply",
    "VisitOrder",
    "Voiding",
    "billed_with",
    "excess",
    "fill_of",
    "fills_under",
    "is_own_request",
    "is_voided",
    "line_of",
    "number_of",
    "open_papers",
    "owners_of",
    "packs_for",
    "papers_of",
    "prescribed_for",
    "prescribed_here",
    "prescribed_line",
    "prescription_facts",
    "prescriptions_of",
    "void_tag",
    "was_given",
    "written_here",
]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())

FUNCTION: Final = Function(
    name="prescription",
    help="write, print, fill and cancel prescriptions",
    service="p2pmed.medical.care.prescriptions.service:Prescriptions",
    attribute="prescriptions",
    places=MEDICINES,
    context="records",
    needs=("charts", "closing", "drugs", "medicines", "search", "timelines"),
    kinds=("p2pmed.medical.care.prescriptions.rules", "p2pmed.medical.supply.medicines.tables"),
    pages=(
        "p2pmed.medical.care.prescriptions.pages:add_prescribing",
        "p2pmed.medical.care.prescriptions.dispense_pages:add_dispensing",
    ),
    views=("p2pmed.medical.care.prescriptions.hand_overs:HAND_OVERS",),
    tasks=("keep",),
    woken_by=("p2pmed.medical.care.prescriptions.visit_cancellation:VOIDED_HERE",),
    timeline="p2pmed.medical.care.prescriptions.in_records:TIMELINE",
    undone="p2pmed.medical.care.prescriptions.prescription_lookup:is_taken_back",
    local=("p2pmed.medical.care.prescriptions.visit_cancellation",),
    hooks=(
        "patient_named",
        "p2pmed.medical.care.prescriptions.in_records:patient_and_medicine",
        "p2pmed.medical.care.prescriptions.in_records:valid_sheet_keys",
        "p2pmed.medical.care.prescriptions.in_records:sheet_entries",
        "p2pmed.medical.care.prescriptions.in_records:revoked_sheets",
    ),
)
