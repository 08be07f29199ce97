"""What the ledger knows of attachments: that a file exists, how long it is, how many copies.

Rule of this file: nothing here tells whose attachment it is or what it shows; the record that
names it is sealed. ``attachment.add`` asks all nodes for copies, ``attachment.drop`` lets them go
of it for good. Both are mergeable: a device has one row for each file it added, so the order of
two devices' words does not matter. Implements ``spec/attachments.md``, section 3.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds.concerns import Concerns, EntryReach
from p2pmed.kinds.declarations import Family
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Kind
from p2pmed.kinds.tables import Table
from p2pmed.kinds.traits import EffectOnReads
from p2pmed.ledger.state import Readable, View
from p2pmed.mesh.colleagues import is_at_facility
from p2pmed.wire.chunks import FILE_BYTES_MAX, PAD_BYTES
from p2pmed.wire.codec import Bytes32, Text, Wire
from p2pmed.wire.fragments import is_fragment

COPIES_MAX: Final = 16

Size = Annotated[int, msgspec.Meta(ge=1, le=FILE_BYTES_MAX)]
Copies = Annotated[int, msgspec.Meta(ge=1, le=COPIES_MAX)]


class AttachmentAdd(Wire):
    """``attachment.add``: a file was stored, and others shall hold copies."""

    file: Bytes32
    size: Size
    """Of its ciphertext."""
    copies: Copies


class AttachmentDrop(Wire):
    """``attachment.drop``: nobody needs this file any more; every node may delete it."""

    file: Bytes32
    added_by: Bytes32
    """The device that added it: another of its facility may drop it too."""


class FileRow(Wire):
    """State of one file as one device added it."""

    size: Size
    copies: Copies
    place: Text
    dropped: bool


FILE_TABLE: Final = Table("file", FileRow, b"fl")
"""Key: name of an attachment's ciphertext (32) + device that added it (32)."""
_transaction: Final = Family(ordered=False)


def _check_add(act: Act[AttachmentAdd], view: View) -> Rejection | None:
    """Any member may; how much of others' it stores is each node's own cap."""
    return None


def are_dropped(state: Readable, files: Iterable[bytes]) -> bool:
    """Whether every device that added these files has allowed their deletion."""
    rows = [row for file in files for _, row in FILE_TABLE.scan(state, file)]
    return bool(rows) and all(row.dropped for row in rows)


def may_be_encrypted(size: int) -> bool:
    """Whether a file of this size may be a record's. Those of ``node.files`` are not padded."""
    return size % PAD_BYTES == 0 or is_fragment(size)


@_transaction(
    "attachment.add",
    AttachmentAdd,
    _check_add,
    # Only the sealed record names a patient's file, so a village asks for it when it opens that.
    concerns=Concerns(
        reach=EntryReach.INVOLVED,
        is_public=lambda body: not may_be_encrypted(body.size),
        topics=lambda body: [body.file],
    ),
    title="attached file",
    traits=(EffectOnReads.ADDS,),
)
def _add(act: Act[AttachmentAdd], view: View) -> None:
    """Never refused to a member; how much a node stores for others is its own setting."""
    body, author = act.body, act.entry.author
    row = FileRow(size=body.size, copies=body.copies, place=act.member.place, dropped=False)
    FILE_TABLE.put(view, row, body.file, author)


def _check_drop(act: Act[AttachmentDrop], view: View) -> Rejection | None:
    row = FILE_TABLE.get(view, act.body.file, act.body.added_by)
    if row is None:
        return Rejection.RECORD_UNKNOWN
    at_home = is_at_facility(view, act.member.place, row.place)
    ours = at_home or act.body.added_by == act.entry.author
    return None if ours else Rejection.NOT_THE_AUTHOR


@_transaction(
    "attachment.drop",
    AttachmentDrop,
    _check_drop,
    concerns=Concerns(topics=lambda body: [body.file]),
)
def _drop(act: Act[AttachmentDrop], view: View) -> None:
    """Refused `record_unknown` unless that device added the file, `not_the_author` unless written
    by it or at its facility.
    """
    row = FILE_TABLE.get(view, act.body.file, act.body.added_by)
    assert row is not None  # checked
    FILE_TABLE.put(
        view, msgspec.structs.replace(row, dropped=True), act.body.file, act.body.added_by
    )


KINDS: Final[tuple[Kind[Any], ...]] = (_add, _drop)
