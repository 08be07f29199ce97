"""What is true of a patient on a day: age, pregnancy, weight, what must not be given, illnesses,
medicines, the latest results and measurements, and death.

Pure. Alarms, forms and checks ask here and keep no rules of their own. Records may come in any
order. Those of a later day make no pregnancy or weight; in the lists they stay, since a wrong clock
must hide no allergy. What no record says is unknown, and never "none".
No clinician has confirmed the periods and limits.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.exports import on_demand
from p2pmed.functions.function import Function

if TYPE_CHECKING:  # what other functions may import
    from p2pmed.medical.patient.chart.age import Age, age_of, spoken_age
    from p2pmed.medical.patient.chart.allergies import ALLERGY
    from p2pmed.medical.patient.chart.chart_builder import GONE, Chart, chart_of
    from p2pmed.medical.patient.chart.family import Relative
    from p2pmed.medical.patient.chart.inheritance import (
        Heir,
        follows_visit,
        has_medicines,
        inherited,
        names_illness,
        with_restriction,
        with_warnings,
    )
    from p2pmed.medical.patient.chart.medicines import HANDED_OUT, MEDICINES, orders_of
    from p2pmed.medical.patient.chart.origins import Origins, origins_of
    from p2pmed.medical.patient.chart.pregnancy import LONGEST_DAYS, Pregnancy, could_bear
    from p2pmed.medical.patient.chart.pregnancy_clues import PERIOD_WORDS, TICK_WORDS, TOLD_IN
    from p2pmed.medical.patient.chart.problems import problems_of
    from p2pmed.medical.patient.chart.record_status import Standing
    from p2pmed.medical.patient.chart.refills import ORDERS, OrderHistory
    from p2pmed.medical.patient.chart.sources import (
        BarReason,
        ChartItem,
        ChartItems,
        EndReason,
        FactState,
        SourceRecord,
        days_of,
        moment_of,
    )
    from p2pmed.medical.patient.chart.statuses import CHARTED, DATED, unlisted_standing
    from p2pmed.medical.patient.chart.weight import Weight

__all__ = [
    "ALLERGY",
    "CHARTED",
    "DATED",
    "FUNCTION",
    "GONE",
    "HANDED_OUT",
    "LONGEST_DAYS",
    "MEDICINES",
    "ORDERS",
    "PERIOD_WORDS",
    "TICK_WORDS",
    "TOLD_IN",
    "Age",
    "BarReason",
    "Chart",
    "ChartItem",
    "ChartItems",
    "EndReason",
    "FactState",
    "Heir",
    "OrderHistory",
    "Origins",
    "Pregnancy",
    "Relative",
    "SourceRecord",
    "Standing",
    "Weight",
    "age_of",
    "chart_of",
    "could_bear",
    "days_of",
    "follows_visit",
    "has_medicines",
    "inherited",
    "moment_of",
    "names_illness",
    "orders_of",
    "origins_of",
    "problems_of",
    "spoken_age",
    "unlisted_standing",
    "with_restriction",
    "with_warnings",
]
if not TYPE_CHECKING:
    __getattr__ = on_demand(globals())

FUNCTION: Final = Function(
    name="chart",
    help="show a patient's current chart",
    service="p2pmed.medical.patient.chart.service:Charts",
    attribute="charts",
    context="records",
    needs=("codes", "search", "timelines"),
    hooks=("_records_with", "_with_statuses"),
)
