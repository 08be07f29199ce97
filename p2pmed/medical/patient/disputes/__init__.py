"""What patients say is wrong in their records, and what was answered.

Its commands stand among those of patients. The rules are in ``record/disputes.py``.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.exports import lazy_exports
from p2pmed.functions.function import Function

if TYPE_CHECKING:  # what other functions may import
    from p2pmed.medical.patient.disputes.service import DisputeId

__all__ = ["FUNCTION", "DisputeId"]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())

FUNCTION: Final = Function(
    name="patient",
    help="patients' objections to entries in their records",
    service="p2pmed.medical.patient.disputes.service:Disputes",
    attribute="disputes",
    context="records",
)
