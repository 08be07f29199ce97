"""Show surgery reports in the patient's timeline."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Final

from p2pmed.functions.hooks import Result, TimelineSource
from p2pmed.ledger.transaction import Entry

if TYPE_CHECKING:
    from p2pmed.medical.care.surgery.context import SurgeryContext


async def _reports(
    node: SurgeryContext, patient: bytes, entries: Sequence[Entry]
) -> Sequence[Result]:
    return await node.surgery.reports(patient, entries)


TIMELINE: Final = TimelineSource(kinds=frozenset({"surgery.plan"}), open=_reports)
