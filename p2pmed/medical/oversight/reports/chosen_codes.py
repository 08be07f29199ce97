"""Lists the codes that were chosen for waiting words, and takes a wrong choice back."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any, Final

from p2pmed.functions.views import OpenedRecord
from p2pmed.kinds.fields import DAY_MS
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.catalogue import shipped_catalogue
from p2pmed.medical.fhir.resources import read_resource
from p2pmed.medical.oversight.reports.facts import REPORT_FACTS_VIEW, ReportFact, facts_in
from p2pmed.medical.patient.importing import WayBack
from p2pmed.medical.record.access.record_batch import RecordBatch
from p2pmed.medical.record.records import RecordAmend, first_record_version
from p2pmed.values import Redacted

if TYPE_CHECKING:
    from p2pmed.medical.oversight.reports.context import ReportsContext

CODED: Final = "coded"
"""The reason of an amendment that gives waiting words their code."""
UNDO_DAYS: Final = 92


class CodedEntry(Redacted):
    """A record that was coded, with its resource as it was before."""

    patient: bytes
    record: bytes
    before: bytes


class CodingChoice(Redacted):
    """Words, and the entries in which they got the same codes."""

    words: str
    codes: tuple[str, ...]
    entries: tuple[CodedEntry, ...]


async def recent_choices(node: ReportsContext) -> list[CodingChoice]:
    """This facility's choices of the last ``UNDO_DAYS``, the newest first."""
    await node.views.refresh(REPORT_FACTS_VIEW)
    found = defaultdict(list)
    async for pair in node.desk.paced([*_amendments(node)], 4):
        async with node.reader.reading(pair):
            old, new = [await node.reader.open(each) for each in pair]
        if old and new:
            before, after = _facts(old.resource), _facts(new.resource)
            text = "; ".join(sorted(_waiting(before) - _waiting(after) or _waiting(before)))
            codes = tuple(sorted(_codes(after) - _codes(before)))
            coded = CodedEntry(pair[1].envelope.subject, pair[1].id, old.resource)
            found[text, codes].append(coded)
    return [CodingChoice(*key, tuple(entries)) for key, entries in found.items()]


async def undo_choice(node: ReportsContext, choice: CodingChoice) -> None:
    """Give each entry its earlier content again, so that its words wait to be coded."""
    sql = "SELECT record FROM report_further WHERE patient = ? AND origin = ?"
    for each in choice.entries:
        written, first = (
            RecordBatch(node, each.patient),
            first_record_version(node.state(), each.record),
        )
        written.add(each.before, instead=each.record, reason="corrected")
        for (further,) in node.views.query(REPORT_FACTS_VIEW, sql, (each.patient, first.hex())):
            written.withdraw(further, each.patient, reason="entered-in-error")
        [receipt] = await written.write()
        WayBack(node).follow(each.patient, each.record, receipt.id)
    await node.desk.flush()


def _amendments(node: ReportsContext) -> Iterator[tuple[Entry, Entry]]:
    """The version before and the current one, of each record whose last change was a coding."""
    sql = "SELECT record FROM report_amended WHERE written_ms >= ? ORDER BY written_ms DESC"
    for (record,) in node.views.query(
        REPORT_FACTS_VIEW, sql, (node.desk.now_ms() - UNDO_DAYS * DAY_MS,)
    ):
        new = node.find(record)
        body = node.body(new) if new else None
        is_coding = isinstance(body, RecordAmend) and body.reason == CODED
        if new and is_coding and (old := node.find(getattr(body, "supersedes", b""))):
            yield old, new


def _facts(raw: bytes) -> list[ReportFact]:
    ids: dict[str, Any] = {"id": b"", "first": b"", "patient": b"", "author": b""}
    kind = read_resource(raw).type
    return [
        *facts_in(OpenedRecord(**ids, type=kind, raw=raw, category="", written_ms=0, ours=True))
    ]


def _waiting(facts: list[ReportFact]) -> set[str]:
    return {each.text for each in facts if each.what == "uncoded"}


def _codes(facts: list[ReportFact]) -> set[str]:
    """The ids of the catalogue's rows, or else the codes."""
    chosen = (each for each in facts if each.what != "uncoded" and not each.is_proposed)
    codes = (code for each in chosen for code in ([each.row] if each.row else each.codes))
    return {row.id if (row := shipped_catalogue().by_code(code)) else code for code in codes}
