"""What this folder's service may use of its node. Written by ``make reference``."""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

from p2pmed.medical.context import Records

if TYPE_CHECKING:
    from p2pmed.medical.care.certificates.service import Certificates
    from p2pmed.medical.care.vaccines.service import Vaccines
    from p2pmed.medical.care.visits.service import Visits
    from p2pmed.medical.patient.chart.service import Charts
    from p2pmed.medical.patient.erasure.service import Erasure
    from p2pmed.medical.supply.medicines.service import Medicines


class VaccinesContext(Records, Protocol):
    """``Records``, with the service ``vaccines`` and what its ``needs`` name."""

    certificates: Certificates
    charts: Charts
    erasure: Erasure
    medicines: Medicines
    vaccines: Vaccines
    visits: Visits
