"""What goes along with a referral: a key for each record that has one, and the rest in words.

Rule of this file: nothing that was chosen stays behind. A prescription, a pack, an answer or a
record under a linked pseudonym opens by keys that a referral does not hand over, so the letter says
what it says. Implements ``spec/care.md``, section 3.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING, Final

from p2pmed.medical.clinic_time import today
from p2pmed.medical.fhir.display.sections import SECTIONS, section_of
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.patient.timelines.wording import describe_items
from p2pmed.medical.record.access.lent_records import record_keys
from p2pmed.medical.record.case_keys import RecordKey

if TYPE_CHECKING:
    from p2pmed.medical.ports import Records

TITLES: Final = {section.name: section.title for section in SECTIONS}
LINE_CHARS_MAX: Final = 400


async def lend(
    node: Records, patient: bytes, records: Iterable[bytes]
) -> tuple[tuple[RecordKey, ...], tuple[str, ...]]:
    """Keys of ``records`` (transaction ids), and a line for each that goes along in words.

    Raises as ``record_keys``.
    """
    chosen = tuple(dict.fromkeys(records))
    apart = [name for name in chosen if _is_apart(node, patient, name)]
    said = {}
    if apart:
        # The whole record: one entry may name the medicine of another.
        items = await node.timelines.of(patient, person=True, bundles=True)
        said = await describe_items(node, items, today(node).isoformat())
    lines = []
    for name in apart:
        if name in said:
            told, members = said[name]
            title = TITLES.get(section_of(members)) or str(members.get("resourceType"))
            lines.append(f"{title}: {told.line(LINE_CHARS_MAX, before=occurred_day(members))}")
    in_words = said.keys() & set(apart)
    return record_keys(node, patient, (n for n in chosen if n not in in_words)), tuple(lines)


def _is_apart(node: Records, patient: bytes, record: bytes) -> bool:
    """Whether no key of ``patient``'s own records opens it."""
    entry, apart = node.find(record), node.timelines.apart.kinds
    return entry is not None and (entry.kind in apart or entry.envelope.subject != patient)
