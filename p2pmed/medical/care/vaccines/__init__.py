"""Vaccines: who is due, what was given, and what is left in the vial.

``schedule.py`` is what an authority publishes, and ``table_file.py`` reads it from a file.
``engine.py`` judges doses and says when the next one is due. ``doses.py`` reads them from records,
``doubts.py`` asks before one is written, ``vaccination_status.py`` makes cards and lists. Doses are
a part of the patient's record, so ``medical/care/vaccines/service.py`` writes them.

``vials.py`` are open vials as transactions, ``vial_counts.py`` what a count means for the stock.
``dose_stock.py`` takes each dose off the shelf, and ``outreach.py`` adds up a day.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.exports import lazy_exports
from p2pmed.functions.function import MEDICINES, Function
from p2pmed.functions.hooks import Switch
from p2pmed.identity.roles import Role

if TYPE_CHECKING:  # what other functions may import
    from p2pmed.medical.care.vaccines.answers import AdverseEvent, Stand
    from p2pmed.medical.care.vaccines.doses import TD, Dose, dose_of
    from p2pmed.medical.care.vaccines.engine import Shot, Verdict, accepts, schedule_progress
    from p2pmed.medical.care.vaccines.events import SYMPTOMS_MAX, SeriousReaction
    from p2pmed.medical.care.vaccines.reactions import valid_reactions
    from p2pmed.medical.care.vaccines.schedule import Vaccine

__all__ = [
    "FUNCTION",
    "SYMPTOMS_MAX",
    "TD",
    "AdverseEvent",
    "Dose",
    "SeriousReaction",
    "Shot",
    "Stand",
    "Vaccine",
    "Verdict",
    "accepts",
    "dose_of",
    "schedule_progress",
    "valid_reactions",
]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())

FUNCTION: Final = Function(
    name="vaccines",
    help="vaccinations: who is due, doses given, vials, a signed card",
    service="p2pmed.medical.care.vaccines.service:Vaccines",
    attribute="vaccines",
    views=(
        "p2pmed.medical.care.vaccines.book:DOSES",
        "p2pmed.medical.care.vaccines.vial_view:OPENED_VIALS",
    ),
    has_state_views=True,
    local=("p2pmed.medical.care.vaccines.dose_stock",),
    places=MEDICINES,
    context="records",
    needs=("certificates", "charts", "erasure", "medicines", "visits"),
    kinds=(
        "p2pmed.medical.care.vaccines.schedule",
        "p2pmed.medical.care.vaccines.vials",
        "p2pmed.medical.care.vaccines.events",
    ),
    erase="p2pmed.medical.care.vaccines.event_service:erase",
    timeline="p2pmed.medical.care.vaccines.reactions:TIMELINE",
    pages=("p2pmed.medical.care.vaccines.pages:add_vaccines",),
    hooks=("has_schedule", "vaccine_order", "number_of"),
    switch=Switch(places=tuple(Role)),
)
