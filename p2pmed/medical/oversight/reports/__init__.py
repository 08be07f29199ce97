"""Registers and reports: what a clinic counts each week and month, and what its county adds up.

``facts.py`` is the view, ``events.py`` the counting rules, ``definitions.py`` what a report asks
for, ``tally.py`` and ``stock.py`` its numbers. ``rules.py`` and ``sealed_sums.py`` carry the sums
to the county; ``dhis2.py`` takes them on to a ministry. ``service.py`` is ``node.reports``, and
``coding_service.py`` its list *To be coded*.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.exports import lazy_exports
from p2pmed.functions.function import CLINIC_DEVICE_ROLES, Function
from p2pmed.identity.roles import Role

if TYPE_CHECKING:  # what other functions may import
    from p2pmed.medical.oversight.reports.answers import NotCounted
    from p2pmed.medical.oversight.reports.definitions import (
        OTHER,
        SHEET,
        WAITS,
        codes_in,
        has_illness,
        months_of,
        must_be_understood,
        read_lines,
    )
    from p2pmed.medical.oversight.reports.events import History, has_name, illness_of
    from p2pmed.medical.oversight.reports.facts import (
        FEVER,
        REPORT_FACTS_VIEW,
        Person,
        ReportFact,
        ordinal,
    )
    from p2pmed.medical.oversight.reports.formatters import uncounted_lines
    from p2pmed.medical.oversight.reports.periods import Period, period_named, period_on
    from p2pmed.medical.oversight.reports.rules import (
        COMPRESSED_BYTES_MAX,
        LONG_LINES_MAX,
        Line,
        ReportDefine,
        ReportSign,
        Wrap,
        signed,
    )
    from p2pmed.medical.oversight.reports.sealed_sums import Cell, Sums, noted
    from p2pmed.medical.oversight.reports.tally import Cells

__all__ = [
    "COMPRESSED_BYTES_MAX",
    "FEVER",
    "FUNCTION",
    "LONG_LINES_MAX",
    "OTHER",
    "REPORT_FACTS_VIEW",
    "SHEET",
    "WAITS",
    "Cell",
    "Cells",
    "History",
    "Line",
    "NotCounted",
    "Period",
    "Person",
    "ReportDefine",
    "ReportFact",
    "ReportSign",
    "Sums",
    "Wrap",
    "codes_in",
    "has_illness",
    "has_name",
    "illness_of",
    "months_of",
    "must_be_understood",
    "noted",
    "ordinal",
    "period_named",
    "period_on",
    "read_lines",
    "signed",
    "uncounted_lines",
]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())

FUNCTION: Final = Function(
    name="reports",
    help="the register; weekly and monthly reports; the county's totals; DHIS2",
    service="p2pmed.medical.oversight.reports.service:Reports",
    attribute="reports",
    places=(*CLINIC_DEVICE_ROLES, Role.COUNTY),
    context="records",
    needs=(
        "charts",
        "closing",
        "codes",
        "medicines",
        "phones",
        "prescriptions",
        "timelines",
        "vaccines",
    ),
    hooks=(
        "p2pmed.medical.oversight.reports.referred_cases:with_first_diagnosis",
        "p2pmed.medical.oversight.reports.undeducted_medicines:undeducted",
    ),
    kinds=("p2pmed.medical.oversight.reports.rules",),
    views=("p2pmed.medical.oversight.reports.facts:REPORT_FACTS_VIEW",),
    pages=(
        "p2pmed.medical.oversight.reports.pages:add_reports",
        "p2pmed.medical.oversight.reports.pages:add_coding",
    ),
)
