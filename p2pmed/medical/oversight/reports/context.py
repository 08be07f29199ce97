"""What this folder's service may use of its node. Written by ``make reference``."""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

from p2pmed.medical.context import Records

if TYPE_CHECKING:
    from p2pmed.medical.care.phones.service import Phones
    from p2pmed.medical.care.prescriptions.service import Prescriptions
    from p2pmed.medical.care.terminology.service import Terminology
    from p2pmed.medical.care.vaccines.service import Vaccines
    from p2pmed.medical.oversight.reports.service import Reports
    from p2pmed.medical.patient.chart.service import Charts
    from p2pmed.medical.patient.closing.service import Closing
    from p2pmed.medical.patient.timelines.service import Timelines
    from p2pmed.medical.supply.medicines.service import Medicines


class ReportsContext(Records, Protocol):
    """``Records``, with the service ``reports`` and what its ``needs`` name."""

    charts: Charts
    closing: Closing
    codes: Terminology
    medicines: Medicines
    phones: Phones
    prescriptions: Prescriptions
    reports: Reports
    timelines: Timelines
    vaccines: Vaccines
