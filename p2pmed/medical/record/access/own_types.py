"""Writes a value of an application's record type as FHIR, dated by this node's clock."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from p2pmed.medical.clinic_time import local_time
from p2pmed.medical.record.typed.record_types import require_declaration

if TYPE_CHECKING:
    from p2pmed.functions.desk import Desk


def own_record_fhir(
    desk: Desk, value: Any, patient: bytes, *, at: str = "", visit: str = ""
) -> bytes:
    """Encode ``value`` as a new FHIR record, dated ``at`` or else now.

    Raises ``Invalid`` for a wrong value.
    """
    now_ms = desk.now_ms()
    declared = require_declaration(type(value))
    return declared.to_fhir(
        value, patient, at=at or local_time(now_ms), written_ms=now_ms, visit=visit
    )
