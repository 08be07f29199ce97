"""The cases that a hospital wrote under a referral's key, where no view of records sees them."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.functions.views import OpenedRecord
from p2pmed.medical.care.referrals import ANSWERS
from p2pmed.medical.fhir.resources import read_resource
from p2pmed.medical.oversight.reports.facts import ReportFact, facts_in
from p2pmed.medical.patient.importing import CASES
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.oversight.reports.context import ReportsContext

PATIENTS_MAX: Final = 10_000
COUNTED: Final = ("illness", "denial", "cure", "test", "uncoded")


class Returned:
    """Keeps these facts for a session, so that a day's pages open each answer once."""

    def __init__(self, node: ReportsContext) -> None:
        self._node = node
        self._known: dict[bytes, tuple[object, list[ReportFact]]] = {}
        node.sessions._at_lock.append(self._known.clear)
        node.erasure.at_erasure.append(self._known.clear)

    async def returned_facts(self, patient: bytes) -> list[ReportFact]:
        """Hook: the diagnoses and tests among this facility's answers about a patient."""
        node, sql = self._node, "SELECT count(*) FROM referral_answer WHERE patient = ?"
        stamp = node.views.query(ANSWERS, sql, (patient,)), node.codes.catalogue()
        if (known := self._known.get(patient)) is None or known[0] != stamp:
            if len(self._known) > PATIENTS_MAX:
                self._known.clear()
            known = self._known[patient] = stamp, await _facts(node, patient)
        return known[1]


async def _facts(node: ReportsContext, patient: bytes) -> list[ReportFact]:
    with node.sessions.unattended():  # nothing of them is shown
        results = await node.hooks.results(patient)
    catalogue, found = node.codes.catalogue(), list[ReportFact]()

    def facts(record: OpenedRecord) -> list[ReportFact]:
        filed = replace(record, category=read_resource(record.raw).category.value)
        return [each for each in facts_in(filed, catalogue) if each.what in COUNTED]

    async for each in node.desk.paced(results, 16):
        entry = node.find(each.id) if each.kind in CASES else None
        if entry and clinic_of(node.desk).is_own(each.author):
            record = OpenedRecord(
                id=each.id,
                first=each.id,
                patient=patient,
                type=each.kind,
                raw=each.resource,
                category="",
                author=each.author,
                written_ms=entry.envelope.hlc >> 16,
                ours=True,
            )
            found += await node.desk.by_size(len(record.raw), facts, record)
    return found
