"""Who will read an entry, and closing or opening it by hand.

Its commands stand among those of patients. ``medical/fhir/secrecy.py`` says what is a secret.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.exports import lazy_exports
from p2pmed.functions.function import Function

if TYPE_CHECKING:  # what other functions may import
    from p2pmed.medical.patient.closing.answers import StillRead
    from p2pmed.medical.patient.closing.copies import diagnosed_on
    from p2pmed.medical.patient.closing.formatters import still_pregnant

__all__ = ["FUNCTION", "StillRead", "diagnosed_on", "still_pregnant"]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())

FUNCTION: Final = Function(
    name="patient",
    help="see who will read an entry, and make it confidential or visible",
    service="p2pmed.medical.patient.closing.service:Closing",
    attribute="closing",
    context="records",
    needs=("codes", "consultations", "linking", "referrals", "timelines"),
    hooks=("close_pregnancies", "collecting", "with_record"),
    pages=("p2pmed.medical.patient.closing.pages:add_closing",),
)
