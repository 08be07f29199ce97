"""What this folder's service may use of its node. Written by ``make reference``."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Protocol

from p2pmed.medical.access_context import RecordAccess

if TYPE_CHECKING:
    from p2pmed.functions.function import Function
    from p2pmed.medical.care.terminology.service import Terminology
    from p2pmed.medical.patient.timelines.service import Timelines


class TimelinesContext(RecordAccess, Protocol):
    """``RecordAccess``, with the service ``timelines`` and what its ``needs`` name."""

    codes: Terminology
    functions: tuple[Function, ...]
    timelines: Timelines

    def context_of(self, function: Function) -> Any: ...
