"""What this folder's service may use of its node. Written by ``make reference``."""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

from p2pmed.medical.context import Records

if TYPE_CHECKING:
    from p2pmed.medical.care.surgery.service import Surgery
    from p2pmed.medical.patient.chart.service import Charts
    from p2pmed.medical.patient.timelines.service import Timelines
    from p2pmed.medical.supply.medicines.service import Medicines


class SurgeryContext(Records, Protocol):
    """``Records``, with the service ``surgery`` and what its ``needs`` name."""

    charts: Charts
    medicines: Medicines
    surgery: Surgery
    timelines: Timelines
