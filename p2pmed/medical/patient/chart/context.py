"""What this folder's service may use of its node. Written by ``make reference``."""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

from p2pmed.medical.access_context import RecordAccess

if TYPE_CHECKING:
    from p2pmed.medical.care.terminology.service import Terminology
    from p2pmed.medical.patient.chart.service import Charts
    from p2pmed.medical.patient.search.service import Search
    from p2pmed.medical.patient.timelines.service import Timelines


class ChartsContext(RecordAccess, Protocol):
    """``RecordAccess``, with the service ``charts`` and what its ``needs`` name."""

    charts: Charts
    codes: Terminology
    search: Search
    timelines: Timelines
