"""What a maker writes of a lot: production and test records, and its release.

Rule: a record is committed as it is written, by the hash of its file, and names the one before it:
so none can be changed, left out or dated back later. A release names every record that was read for
it. One that comes afterwards stops the lot until it is released again. A lot without any record
needs no release: most makers do not write here.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds.declarations import Family
from p2pmed.kinds.entry_ids import EntryId, OptionalEntryId
from p2pmed.kinds.fields import CodeText, Gtin, Lot, check_gtin
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind
from p2pmed.kinds.roles import Role, role_texts
from p2pmed.kinds.tables import Table
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.supply.drugs.refusals import DrugRefusal
from p2pmed.medical.supply.drugs.rows import lot_key
from p2pmed.medical.supply.products import is_maker
from p2pmed.wire.codec import Bytes32, OptionalId, TimeMs, Wire

RECORDS_MAX: Final = 500
"""Of one lot."""


class LotRecord(Wire):
    """``lot.record``: this was written of a lot, in a file that its maker keeps."""

    gtin: Gtin
    lot: Lot
    step: CodeText
    """What was done: ``weighing``, ``sterility-test``."""
    digest: Bytes32
    """SHA-256 of the file."""
    previous: OptionalEntryId
    """The record before it, as its author knew it; empty for the first."""

    def __post_init__(self) -> None:
        check_gtin(self.gtin)


class LotRelease(Wire):
    """``lot.release``: these records were read, and the lot may be used."""

    gtin: Gtin
    lot: Lot
    records: Annotated[tuple[EntryId, ...], msgspec.Meta(min_length=1, max_length=RECORDS_MAX)]

    def __post_init__(self) -> None:
        check_gtin(self.gtin)


class RecordRow(Wire):
    """One record, and what released it."""

    step: CodeText
    digest: Bytes32
    previous: OptionalId
    by: Bytes32
    time: TimeMs
    release: OptionalId


_RECORDS: Final = Table("lot_record", RecordRow, b"lr")
"""Key: GTIN (14) + lot + 00 + the transaction (32)."""
_transaction: Final = Family(everywhere=True, roles=role_texts(Role.MANUFACTURER), since=5)


def records_of(view: Readable, gtin: str, lot: str) -> tuple[tuple[bytes, RecordRow], ...]:
    """All records of a lot, each after the one that it names."""
    rows = dict(_RECORDS.scan(view, lot_key(gtin, lot), b"\x00"))
    following: dict[bytes, list[bytes]] = {}
    for entry_id, row in rows.items():
        following.setdefault(row.previous if row.previous in rows else b"", []).append(entry_id)
    found, waiting = [], following.pop(b"", [])
    while waiting:
        entry_id = waiting.pop(0)
        found.append((entry_id, rows[entry_id]))
        waiting += following.pop(entry_id, [])
    return tuple(found)


def unread(view: Readable, gtin: str, lot: str) -> tuple[bytes, bytes] | None:
    """A record that no release names, with its author; ``None`` if the lot may be used."""
    for entry_id, row in _RECORDS.scan(view, lot_key(gtin, lot), b"\x00"):
        if not row.release:
            return entry_id, row.by
    return None


def _check_record(act: Act[LotRecord], view: View) -> Checked:
    return None if is_maker(view, act.entry.author, act.body.gtin) else Rejection.NOT_THE_PARTY


def _before_record(body: LotRecord, state: Readable) -> Iterator[bytes]:
    yield body.previous


@_transaction("lot.record", LotRecord, _check_record, follows=_before_record)
def _record(act: Act[LotRecord], view: View) -> None:
    """Refused `not_the_party` for a GTIN that belongs to another maker. A lot that was released is
    stopped by it until it is released again.
    """
    body = act.body
    row = RecordRow(
        step=body.step,
        digest=body.digest,
        previous=body.previous,
        by=act.entry.author,
        time=act.entry.envelope.wall,
        release=b"",
    )
    _RECORDS.put(view, row, lot_key(body.gtin, body.lot), b"\x00", act.entry.id)


def _before_release(body: LotRelease, state: Readable) -> tuple[bytes, ...]:
    return body.records


def _check_release(act: Act[LotRelease], view: View) -> Checked:
    body = act.body
    if not is_maker(view, act.entry.author, body.gtin):
        return Rejection.NOT_THE_PARTY
    known = dict(_RECORDS.scan(view, lot_key(body.gtin, body.lot), b"\x00"))
    if any(each not in known for each in body.records):
        return DrugRefusal.RECORD_UNKNOWN
    named = dict.fromkeys(body.records)
    return DrugRefusal.RECORDS_UNREAD if any(each not in named for each in known) else None


@_transaction(
    "lot.release",
    LotRelease,
    _check_release,
    scope="release",
    follows=_before_release,
    refusals=DrugRefusal,
)
def _release(act: Act[LotRelease], view: View) -> None:
    """Refused `not_the_party`, `record_unknown_here`, and `records_unread` unless it names every
    record of the lot.
    """
    named = lot_key(act.body.gtin, act.body.lot)
    for each in dict.fromkeys(act.body.records):
        row = _RECORDS.get(view, named, b"\x00", each)
        assert row is not None  # the check has read it
        released = msgspec.structs.replace(row, release=act.entry.id)
        _RECORDS.put(view, released, named, b"\x00", each)


KINDS: Final[tuple[Kind[Any], ...]] = (_record, _release)
