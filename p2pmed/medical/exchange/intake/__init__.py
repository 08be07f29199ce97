"""What a facility's own systems send: HL7 v2 sources, and whatever waits for a person's answer.

``store.py`` keeps sources and sealed messages, ``receiver.py`` and ``folders.py`` take them
in, ``patient_match.py`` finds a message's patient, ``message_import.py`` imports it, ``ties.py``
says which numbers a referred patient has, ``report_moves.py`` and ``strays.py`` deal with what was
filed elsewhere, and ``service.py`` is ``node.intake``.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.exports import lazy_exports
from p2pmed.functions.function import Function

if TYPE_CHECKING:  # what other functions may import
    from p2pmed.medical.exchange.intake.store import FHIR_DOOR

__all__ = ["FHIR_DOOR", "FUNCTION"]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())

FUNCTION: Final = Function(
    name="import",
    help="import files",
    service="p2pmed.medical.exchange.intake.service:Intake",
    attribute="intake",
    context="records",
    needs=(
        "closing",
        "codes",
        "erasure",
        "linking",
        "medicines",
        "referrals",
        "search",
        "timelines",
    ),
    tasks=("keep",),
    woken_by=(
        "p2pmed.medical.exchange.intake.rows:SOURCES",
        "p2pmed.medical.exchange.intake.rows:QUEUE",
        "p2pmed.medical.patient.importing.follow_ups:FOLLOW_UPS",
        "p2pmed.medical.record.referrals:REFERRAL_TABLE",
    ),
    local=(
        "p2pmed.medical.exchange.intake.rows",
        "p2pmed.medical.exchange.intake.store",
        "p2pmed.medical.patient.importing.follow_ups",
    ),
    erase="p2pmed.medical.exchange.intake.store:erase",
    pages=("p2pmed.medical.exchange.intake.pages:add_incoming",),
)
