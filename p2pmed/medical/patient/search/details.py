"""Reads the details of many patients: from the view of names, or else from their records.

A copy in the view costs no unwrapping of a key. Implements ``spec/reads.md``, clause 10.1.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Final

from p2pmed.functions.purposes import reads_to
from p2pmed.medical.patient.search.names import NAMES, copies_of
from p2pmed.medical.record.access.copies import Copy, is_let_out, still_opens
from p2pmed.medical.record.access.people import Life, entries_of_histories
from p2pmed.medical.record.access.role_limit import role_limit

if TYPE_CHECKING:
    from p2pmed.medical.access_context import RecordAccess

AT_ONCE: Final = 128
"""Patients of a long list whom one audit entry announces."""
SLICE: Final = 16
"""Patients opened before other tasks get their turn."""


async def as_in_view(node: RecordAccess, patients: Sequence[bytes]) -> list[bytes]:
    """Those of whom this task reads what the view would have, if that is open.

    A card, an emergency or a passphrase opens more, and a role may open less.
    """
    if not (patients and node.views.is_open(NAMES)) or role_limit():
        return []
    await node.views.refresh(NAMES, patients=())
    beyond = node.opener.beyond_views()
    return [e for e in patients if e not in beyond and not node.opener.is_beyond_card(e)]


async def audited_details(
    node: RecordAccess,
    copies: Mapping[bytes, Copy],
    others: Iterable[bytes],
    read: Callable[[Life], Awaitable[bytes | None]],
) -> dict[bytes, bytes]:
    """Audit a list in one entry; returns those of its ``copies`` and ``others`` that are open."""
    before = node.views.deletions() if copies else None
    histories, found = node.people.lives(others), dict[bytes, bytes]()
    async with node.reader.reading_copies(list(copies.values()), entries_of_histories(histories)):
        async for patient, history in node.desk.paced(histories.items(), SLICE):
            if raw := await read(history):
                found[patient] = raw
    is_unchanged = copies and node.views.deletions() is before
    for patient, copy in copies.items():
        if (is_unchanged or still_opens(node, copy)) and is_let_out(node, copy):
            found[patient] = copy.raw
    return found


async def listed_details(node: RecordAccess, patients: Sequence[bytes]) -> dict[bytes, bytes]:
    """Read and audit the demographics of the patients in a list, without large photographs."""
    copies = copies_of(node, await as_in_view(node, patients))
    others = (each for each in patients if each not in copies)
    return await audited_details(node, copies, others, node.people.brief)


@reads_to("select")
async def compared_details(node: RecordAccess, patients: Sequence[bytes]) -> dict[bytes, bytes]:
    """The same for a comparison that shows none of them, and without what needs a passphrase."""
    copies = copies_of(node, await as_in_view(node, patients))
    found = {patient: copy.raw for patient, copy in copies.items()}
    if histories := {each: node.people.indexable(each) for each in patients if each not in found}:
        async with node.reader.reading(entries_of_histories(histories)):
            async for patient, history in node.desk.paced(histories.items(), SLICE):
                if raw := await node.people.brief(history):
                    found[patient] = raw
    return found
