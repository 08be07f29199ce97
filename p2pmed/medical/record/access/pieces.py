"""What a sealed body needs to be there: its parts, and the loose keys of what carries it.

Rule of this file: what was erased says so. Without it a reader would be told that the author's
bytes are damaged, and look for a fault.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from p2pmed.errors import Denied, LocalProtocolError
from p2pmed.functions.desk import Desk
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.record.records import Part, Sealed

PARTS_SAMPLED: Final = 16


def must_be_whole(entry: Entry) -> None:
    """Raises ``Denied`` if what ``entry`` said was erased."""
    if entry.is_blank:
        raise Denied(
            "this was erased, and opens to nobody any more",
            hint="`p2pmed erase list` says by whom and why",
        )


def is_erased(desk: Desk, entry: Entry) -> bool:
    """Whether what ``entry`` said, or a part of it, was erased."""
    if entry.mark:
        return entry.is_blank
    sealed = getattr(desk.body(entry), "sealed", None)
    ids = sealed.parts if isinstance(sealed, Sealed) else ()
    # An erasure takes all parts, and reading a thousand of them would hold the loop.
    parts = map(desk.find, (*ids[: -1 : 1 + len(ids) // PARTS_SAMPLED], *ids[-1:]))
    return any(part is not None and part.is_blank for part in parts)


def parts_of(desk: Desk, ids: Sequence[bytes]) -> list[Part]:
    """The pieces of a long body. Raises ``LocalProtocolError`` if one is not here yet, ``Denied``
    if they were erased.
    """
    parts = []
    for part_id in ids:
        entry = desk.find(part_id)
        body = desk.body(entry) if entry else None
        if entry is None or not isinstance(body, Part):
            raise LocalProtocolError("a part of this record is not here yet")
        must_be_whole(entry)
        parts.append(body)
    return parts
