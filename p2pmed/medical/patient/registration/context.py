"""What this folder's service may use of its node. Written by ``make reference``."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Protocol

from p2pmed.medical.context import Records

if TYPE_CHECKING:
    from p2pmed.medical.patient.chart.service import Charts
    from p2pmed.medical.patient.linking.service import Linking
    from p2pmed.medical.patient.registration.service import Registration
    from p2pmed.medical.patient.search.service import Search
    from p2pmed.medical.patient.timelines.service import Timelines


class RegistrationContext(Records, Protocol):
    """``Records``, with the service ``registration`` and what its ``needs`` name."""

    charts: Charts
    linking: Linking
    registration: Registration
    search: Search
    timelines: Timelines

    def service(self, attribute: str) -> Any: ...
