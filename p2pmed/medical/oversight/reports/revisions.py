"""Decide which signed reports of one place count, since two clinics may share a place.

A report replaces a lower revision of its own clinic. It replaces another clinic's only if it has
counted that clinic's entries, as the first one after an admission does. So each visit counts once.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence

from p2pmed.ledger.state import Readable
from p2pmed.medical.oversight.reports.rules import SignedRow
from p2pmed.medical.oversight.reports.sealed_sums import Sums
from p2pmed.medical.record.clinic_laptops import are_kept_apart, is_clinic_laptop, laptops_with
from p2pmed.mesh.membership import member, needs_admission_since


def counting_reports(
    state: Readable, rows: Sequence[SignedRow], opened: Callable[[SignedRow], Sums | None]
) -> list[SignedRow]:
    """The reports that no other replaces. ``rows`` are a place's, the highest revision first."""
    counting: list[SignedRow] = []
    for row in rows:
        if not any(_replaces(state, higher, row, opened) for higher in counting):
            counting.append(row)
    return counting


def _replaces(
    state: Readable, higher: SignedRow, lower: SignedRow, opened: Callable[[SignedRow], Sums | None]
) -> bool:
    authors = higher.author, lower.author
    if higher.author == lower.author or not _need_admission(state, authors):
        return True
    if are_kept_apart(state, *authors):
        return False
    if lower.author not in laptops_with(state, higher.author):
        return True  # one has taken the place of the other, which was lost
    # They are one clinic now, but each may have signed for itself before the admission.
    sums = opened(higher)
    if sums is None or not sums.read:
        return True
    return any(author == lower.author for author, _ in sums.read)


def _need_admission(state: Readable, devices: Sequence[bytes]) -> bool:
    are_laptops = all(is_clinic_laptop(member(state, each)) for each in devices)
    return are_laptops and any(needs_admission_since(state, each) for each in devices)
