"""The transaction that seals a period: where each log of some places stood at its end.

Rule: a log is a hash chain, so the id of one entry fixes all before it. No seal replaces another.
"""

from __future__ import annotations

from typing import Annotated, Any, Final

import msgspec

from p2pmed.identity.credentials import place_covers
from p2pmed.kinds.concerns import CONCERNS_INVOLVED
from p2pmed.kinds.declarations import transaction
from p2pmed.kinds.entry_ids import EntryId
from p2pmed.kinds.fields import CodeText
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind
from p2pmed.kinds.roles import CARE_ROLES, OVERSEER_ROLES
from p2pmed.kinds.tables import Table
from p2pmed.ledger.state import View
from p2pmed.wire.codec import Bytes16, Bytes32, NonNegativeInt, TimeMs, Wire

HEADS_MAX: Final = 400


class Head(Wire):
    """The last entry of one log that a seal covers."""

    author: Bytes32
    incarnation: Bytes16
    seq: NonNegativeInt
    id: EntryId


class ArchiveSeal(Wire, kw_only=True):
    """``archive.seal``: these were the logs of a place, and of those under it, until a moment."""

    period: CodeText
    place: Annotated[str, msgspec.Meta(max_length=256)]
    until: TimeMs
    heads: Annotated[tuple[Head, ...], msgspec.Meta(min_length=1, max_length=HEADS_MAX)]


class SealRow(Wire):
    """A seal, with its author and its hybrid clock."""

    seal: ArchiveSeal
    author: Bytes32
    hlc: Annotated[int, msgspec.Meta(ge=0, le=2**62)]


ARCHIVE_SEAL_TABLE: Final = Table("archive_seal", SealRow, b"Qs")
"""Key: period 00 id of the entry (32)."""


def _check(act: Act[ArchiveSeal], view: View) -> Checked:
    if act.entry.envelope.subject:
        return Rejection.MALFORMED
    own, place = act.member.place, act.body.place
    oversees = not OVERSEER_ROLES.isdisjoint(act.member.roles) and place_covers(own, place)
    return None if own == place or oversees else Rejection.NOT_THE_PARTY


@transaction(
    "archive.seal",
    ArchiveSeal,
    _check,
    ordered=False,
    roles=CARE_ROLES | OVERSEER_ROLES,
    since=6,
    concerns=CONCERNS_INVOLVED,
)
def _seal(act: Act[ArchiveSeal], view: View) -> None:
    """Refused `not_the_party` unless the place is the author's, or one that it oversees. Whether
    the logs agree with it is checked by each reader.
    """
    row = SealRow(seal=act.body, author=act.entry.author, hlc=act.entry.envelope.hlc)
    ARCHIVE_SEAL_TABLE.put(view, row, f"{act.body.period}\0".encode(), act.entry.id)


KINDS: Final[tuple[Kind[Any], ...]] = (_seal,)
