"""Which examinations exist already, and whether this device can know it.

Rule of this file: what cannot be opened here may be the very result that is asked for, so it is
counted beside the answer: "none exists" is said only where all of the record is open. Implements
``spec/care.md``, section 4.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from functools import partial
from typing import TYPE_CHECKING, Final

from p2pmed.functions.desk import Desk
from p2pmed.functions.notes import NotedAnswer
from p2pmed.medical.care.referrals.exam_windows import windows_at
from p2pmed.medical.care.referrals.exams import Examined, Warned, newest_results, undated_codes
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.medical.record.timeline import TimelineMark
from p2pmed.mesh.membership import member
from p2pmed.values import Redacted

if TYPE_CHECKING:
    from p2pmed.medical.care.referrals.context import ReferralsContext

__all__ = ["Examinations", "examinations", "windows_here"]

RESULTS: Final = frozenset({"record.add", "record.amend", "result.return"})
"""Types of transactions that may hold an examination, also where they are closed."""


class Examinations(NotedAnswer, Redacted, kw_only=True):
    """What is known here of the examinations that somebody asked about."""

    warnings: tuple[Warned, ...]
    """Those with a result inside its window: ``exam.duplicate``."""
    older: tuple[Warned, ...]
    """Those whose newest result is older than its window."""
    undated: tuple[str, ...]
    """Codes with a result of which nobody knows when it was made, and no other."""
    missing: tuple[str, ...]
    """Codes of which no result is known here."""
    closed: int
    """Records of the patient that this device may not open."""
    absent: int
    """Records that are not on this device: pruned, or still being fetched."""

    @property
    def is_complete(self) -> bool:
        """Whether an examination that is not named here does not exist, as far as was recorded."""
        return not self.closed and not self.absent


def windows_here(desk: Desk) -> tuple[Mapping[str, int], int]:
    """The windows by code, and that of other codes, which hold at this device's place."""
    me = member(desk.state(), desk.key)
    return windows_at(desk.state(), me.place if me is not None else "")


async def examinations(
    node: ReferralsContext, patient: bytes, orders: Iterable[str], *, within: int | None = None
) -> Examinations:
    """What is known of ``orders`` (LOINC) for ``patient``, whom links may know by several
    pseudonyms; ``within`` days instead of the agreed windows. Reading is announced as any.
    """
    windows, others = windows_here(node.desk) if within is None else ({}, within)
    items = [
        item
        for item in await node.timelines.held_items(patient, person=True)
        if (entry := node.find(item.id)) is not None
        and entry.kind in RESULTS
        and not node.people.is_about(entry)
    ]
    results = [
        Examined(
            record=each.id,
            resource=each.resource,
            # A slip of the year would stand as new until that day: it was recorded when it was.
            occurred_ms=each.recorded_ms if TimelineMark.AHEAD in each.marks else each.occurred_ms,
        )
        for each in items
        if each.resource is not None and not each.retracted and not each.superseded
    ]
    wanted = tuple(dict.fromkeys(orders))
    size = sum(len(each.resource) for each in results)
    newest = partial(
        newest_results, now_ms=node.opener.now_ms(), windows=windows, default_days=others
    )
    found = await node.desk.by_size(size, newest, wanted, results)
    gaps = node.desk.gaps
    undated = await node.desk.by_size(size, undated_codes, wanted, results)
    known = {*undated, *(each.code for each in found)}
    return Examinations(
        warnings=tuple(each for each in found if each.is_recent),
        older=tuple(each for each in found if not each.is_recent),
        undated=undated,
        missing=tuple(code for code in wanted if code not in known),
        closed=sum(
            each.resource is None and TimelineMark.ERASED not in each.marks for each in items
        ),
        absent=sum(map(gaps.about, linked_pseudonyms(node.state(), patient)))
        + (gaps.is_awaiting or node.timelines.is_awaited(patient, items)),
    )
