"""Remembers overridden safety warnings, so that an unchanged repeat order does not raise them.

The stored order keeps a mark of each finding that its reason answered. A finding may name a
restricted illness, and a pharmacy reads that order. So a mark is keyed with the patient's keys for
whatever the finding may rest on: each device that has them recognises it, and no other can test a
guess against it.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final, Protocol

from p2pmed.errors import Denied, NotFound
from p2pmed.medical.clinic_time import doubts_of_today
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.common_elements import resource_status
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.patient.chart import Chart, fills_order, without_extra_doses
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.medical.supply.medicines.chart_loader import has_restricted
from p2pmed.medical.supply.medicines.checks import SafetyFinding
from p2pmed.medical.supply.medicines.order_figures import slips
from p2pmed.medical.supply.medicines.tables import FindingLevel
from p2pmed.sentences import say
from p2pmed.values import replace
from p2pmed.wire import cbor

if TYPE_CHECKING:
    from p2pmed.functions.desk import Desk
    from p2pmed.medical.context import Records
    from p2pmed.medical.patient.chart import Charts, OpenedChart
    from p2pmed.medical.patient.timelines import Timelines
    from p2pmed.medical.record.keys.category_keys import CategoryKey
    from p2pmed.medical.supply.medicines.gate import CheckedMedicine
    from p2pmed.medical.supply.medicines.patient_facts import PatientFacts

    class _RepeatsContext(Records, Protocol):
        charts: Charts
        timelines: Timelines


ANSWERED: Final = "urn:p2pmed:answered"
"""The extension of a MedicationDispense or a MedicationRequest that holds the marks."""
MARK_BYTES: Final = 8
_NOT_CLINICAL: Final = (Category.INSURANCE, Category.CONSENT)


def _of_this_supply(
    node: _RepeatsContext, one: CheckedMedicine, of_day: list[SafetyFinding]
) -> set[str]:
    """The texts of the warnings whose answers do not hold for a repeat."""
    return {e.text for e in of_day if e not in slips(one.order)} | {*doubts_of_today(node)}


async def with_answers(
    node: _RepeatsContext,
    patient: bytes,
    one: CheckedMedicine,
    known: tuple[PatientFacts, PatientFacts],
    of_day: list[SafetyFinding],
    opened: OpenedChart | None,
) -> CheckedMedicine:
    """Downgrade to notes an order's safety warnings that were overridden at an earlier visit.

    ``known`` is by the whole record and by its open part. ``of_day`` are the findings about the
    lot and the entry. Like a doubt of the clock they hold for this supply only, unless they are
    about the order itself.
    """
    if one.ordered.given_with is not None:
        return replace(one, whole=replace(one.whole, found=()), marks=one.ordered.answered)
    if not one.against or not (every := _keys(node.desk, patient)):
        return one
    usual = [key for key in every if key.category not in RESTRICTED_CATEGORIES]
    ordered = "; ".join((one.text, *one.regimen.schedule(), str(one.regimen.days)))
    passing = _of_this_supply(node, one, of_day)
    found, marks = list[SafetyFinding](), list[str]()
    for each in one.whole.found:
        if each.level is FindingLevel.NOTE or each.text in passing:
            found.append(each)
            continue
        said = [*map(str, each.pair or (ordered, *(each.basis or [each.text]))), int(each.level)]
        both = [_mark(e, cbor.encode([known[1].likely_pregnant, *said])) for e in (usual, every)]
        is_secret = each not in one.shared.found and (
            known[0] != known[1] or await has_restricted(node, patient, opened)
        )
        marks.append(both[is_secret])
        found.append(answered_before(each) if {*both} & {*one.ordered.answered} else each)
    return replace(one, whole=replace(one.whole, found=tuple(found)), marks=tuple(marks))


def answered_before(finding: SafetyFinding) -> SafetyFinding:
    """Turn a safety warning that was overridden before into an informational note."""
    return SafetyFinding(
        level=FindingLevel.NOTE, text=say("Answered before: {0}", finding.text), is_aside=True
    )


def marks_json(marks: Sequence[str]) -> list[dict[str, str]]:
    """Build the FHIR extension that stores the fingerprints of overridden safety warnings."""
    return [{"url": ANSWERED, "valueString": " ".join(marks)}] if marks else []


def marks_in(members: Mapping[str, Any]) -> list[str]:
    """Read the fingerprints of overridden safety warnings from a stored order."""
    ours = (each for each in json_objects(members.get("extension")) if each.get("url") == ANSWERED)
    return [mark for each in ours for mark in text_or_empty(each.get("valueString")).split()]


def marks_of(chart: Chart, names: Iterable[str]) -> tuple[str, ...]:
    """Collect the fingerprints of the safety warnings overridden in a patient's latest orders.

    It covers the medicines in ``names`` and all current ones.
    A pharmacy's supply is no order: its prescription has the marks.
    """
    orders = [e for e in without_extra_doses(chart.medicines) if not fills_order(e.resource)]
    wanted = {*names, *(each.name for each in chart.medicines.items)}
    days = {e.name: e.day for e in sorted(orders, key=lambda e: e.day) if e.name in wanted}
    last = (e.resource for e in orders if days.get(e.name) == e.day)
    return tuple(
        sorted({m for e in last if resource_status(e) != "cancelled" for m in marks_in(e)})
    )


def _keys(desk: Desk, patient: bytes) -> list[CategoryKey]:
    """The patient's newest usable key of each clinical category; none after an erasure."""
    try:
        ring = desk.ring(patient)
    except Denied, NotFound:
        return []
    newest = {key.category: key for key in ring if key.key and key.category not in _NOT_CLINICAL}
    return [*newest.values()]


def _mark(keys: Sequence[CategoryKey], finding: bytes) -> str:
    for key in keys:
        finding = key.mac(cbor.encode(["p2pmed/1 answered", finding]))
    return finding[:MARK_BYTES].hex()
