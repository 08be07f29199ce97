"""Who has read what: every reading is announced before it, and can be looked up."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.exports import lazy_exports
from p2pmed.functions.function import Function

if TYPE_CHECKING:  # what other functions may import
    from p2pmed.medical.patient.audit.answers import ReadsOf
    from p2pmed.medical.patient.audit.changes import rights_changed
    from p2pmed.medical.patient.audit.formatters import PURPOSES, reads

__all__ = ["FUNCTION", "PURPOSES", "ReadsOf", "reads", "rights_changed"]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())

FUNCTION: Final = Function(
    name="audit",
    help="show who has read a patient's record",
    service="p2pmed.medical.patient.audit.service:Audit",
    attribute="audit",
    local=("p2pmed.medical.record.reads",),
    context="records",
)
