"""What this folder's service may use of its node. Written by ``make reference``."""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

from p2pmed.medical.context import Records

if TYPE_CHECKING:
    from p2pmed.medical.exchange.fhir_files.exchange import Exports, Imports
    from p2pmed.medical.exchange.intake.service import Intake
    from p2pmed.medical.patient.chart.service import Charts
    from p2pmed.medical.patient.closing.service import Closing
    from p2pmed.medical.patient.timelines.service import Timelines
    from p2pmed.medical.supply.medicines.service import Medicines


class ImportsContext(Records, Protocol):
    """``Records``, with the service ``imports`` and what its ``needs`` name."""

    closing: Closing
    imports: Imports
    intake: Intake
    medicines: Medicines
    timelines: Timelines


class ExportsContext(Records, Protocol):
    """``Records``, with the service ``exports`` and what its ``needs`` name."""

    charts: Charts
    exports: Exports
    timelines: Timelines
