"""The context for those helpers of prescriptions that a visit calls with its own."""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

from p2pmed.medical.context import Records

if TYPE_CHECKING:
    from p2pmed.medical.care.prescriptions.service import Prescriptions
    from p2pmed.medical.patient.chart import Charts
    from p2pmed.medical.patient.closing.service import Closing
    from p2pmed.medical.patient.timelines import Timelines
    from p2pmed.medical.supply.medicines.service import Medicines


class OrderingContext(Records, Protocol):
    """``Records``, with the services that both functions name in their ``needs``."""

    charts: Charts
    closing: Closing
    medicines: Medicines
    prescriptions: Prescriptions
    timelines: Timelines
