"""Tests that wait for their result, and the visit that one result makes of theirs."""

from __future__ import annotations

from collections.abc import Mapping
from decimal import Decimal
from typing import TYPE_CHECKING, TypeAlias

from p2pmed.errors import Conflict, Invalid
from p2pmed.medical.care.inbox import is_pending, keys_of_test
from p2pmed.medical.care.visits.findings import read_test
from p2pmed.medical.care.visits.value import ClinicVisit, LabTest
from p2pmed.medical.catalogue import ConceptCatalogue, is_lab_test
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.patient.chart import chart_origins
from p2pmed.medical.record.typed.fields import Quantity
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.patient.chart import OpenedChart
    from p2pmed.medical.patient.timelines import TimelineItem

GivenResult: TypeAlias = Quantity | int | float | Decimal | str


def pending_tests(opened: OpenedChart) -> list[bytes]:
    """The records of this clinic's pending tests, but for those that a later result answers."""
    if not (orders := [record for record, members in opened.records if is_pending(members)]):
        return []
    items, visits = {each.id: each for each in opened.items}, chart_origins(opened).event
    own = (e for e in orders if e in visits and items[e].author in opened.own_devices)
    return [each for each in own if not _is_answered(opened, items, each)]


def _is_answered(opened: OpenedChart, items: Mapping[bytes, TimelineItem], order: bytes) -> bool:
    ordered, visits = opened.said.members[order], chart_origins(opened).event
    return any(
        items[record].recorded_ms > items[order].recorded_ms
        and occurred_day(members) >= occurred_day(ordered)
        and visits.get(record) != visits[order]
        and keys_of_test(members) & keys_of_test(ordered)
        for record, members in opened.records
        if is_lab_test(members) and not is_pending(members)
    )


def with_result(
    catalogue: ConceptCatalogue, visit: ClinicVisit, name: str, result: GivenResult
) -> ClinicVisit:
    """The visit with the result of its pending test ``name``, or else of its only one."""

    def meaning(text: str) -> object:
        return read_test(catalogue, LabTest(text, literal=True)).row or text.strip().casefold()

    pending = [each for each in visit.tests if each.result == ""]
    named = [each for each in pending if not name or meaning(each.name) == meaning(name)]
    if not named:
        raise Conflict("this test already has a result, or was not ordered", code="not-pending")
    if len({each.name for each in named}) > 1:
        raise Invalid.of("test", "several tests are waiting for a result: choose one")
    done = LabTest(named[0].name, result, named[0].restricted)
    if not str(done.result).strip():
        raise Invalid.of("result", "no result was entered")
    at = visit.tests.index(named[0])
    return replace(visit, tests=(*visit.tests[:at], done, *visit.tests[at + 1 :]))
