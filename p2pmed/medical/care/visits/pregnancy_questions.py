"""What a visit's form and sheet propose about a pregnancy, without opening a restricted one."""

from __future__ import annotations

from datetime import timedelta
from typing import TYPE_CHECKING, Final

from p2pmed.medical.catalogue import ConceptCatalogue, LabResult, lab_result_in, parse_lab_result
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.patient.chart import Chart, FactState

if TYPE_CHECKING:
    from p2pmed.medical.care.visits.value import ClinicVisit
    from p2pmed.medical.patient.chart import OpenedChart

EARLY_DAYS: Final = 7
"""So long before its planned day, a pregnant woman's visit is taken for the antenatal contact."""


def is_contact_due(opened: OpenedChart, chart: Chart, planned: str) -> bool:
    """Whether an open entry says that she is pregnant, and no later contact is ``planned``."""
    is_near = planned <= str(chart.day + timedelta(EARLY_DAYS))
    return chart.pregnancy.state is FactState.KNOWN and _is_open(opened, chart) and is_near


def is_only_tested(opened: OpenedChart, chart: Chart, day: str) -> bool:
    """Whether a pregnancy test of that day was positive, and no open entry says so."""
    if chart.pregnancy.state is not FactState.KNOWN or _is_open(opened, chart):
        return False
    reported = (e for at, e in opened.records if at in chart.pregnancy.records)
    tests = (
        e for e in reported if e.get("resourceType") == "Observation" and occurred_day(e) == day
    )
    return any(_is_positive(lab_result_in(chart.catalogue, each)) for each in tests)


def has_positive_test(catalogue: ConceptCatalogue, visit: ClinicVisit) -> bool:
    """Whether a visit has a positive pregnancy test."""
    return any(_is_positive(parse_lab_result(catalogue, each.text)) for each in visit.tests)


def _is_open(opened: OpenedChart, chart: Chart) -> bool:
    return not opened.unrestricted.isdisjoint(chart.pregnancy.records)


def _is_positive(test: LabResult) -> bool:
    named = test.row and test.answer and (test.row.id, test.answer.id)
    return named == ("pregnancy-test", "positive")
