"""Transactions of reports: a county's definition, and a facility's sealed sums.

Rule: of each, the newest counts, so every order gives the same state.
"""

from __future__ import annotations

from functools import lru_cache
from typing import Annotated, Any, Final

import msgspec

from p2pmed.identity.credentials import place_covers
from p2pmed.kinds.concerns import CONCERNS_INVOLVED
from p2pmed.kinds.declarations import Family, refuse_named_patient, well_formed
from p2pmed.kinds.fields import CodeText, Day
from p2pmed.kinds.published_tables import PublishedTable
from p2pmed.kinds.registry import Act, Kind, Member
from p2pmed.kinds.roles import CARE_ROLES, SUPERVISOR_ROLES
from p2pmed.kinds.tables import NewestWinsRow, Table, put_newest
from p2pmed.kinds.traits import NotSealed
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.record.traits import SealedFor
from p2pmed.mesh.membership import APART_SINCE
from p2pmed.wire.codec import Bytes16, Bytes32, Wire
from p2pmed.wire.compressed_tables import compress, decompress, fits

LINES_MAX: Final = 150
LONG_LINES_MAX: Final = 2_000
COMPRESSED_BYTES_MAX: Final = 40 * 1024
"""Of a definition: each signed report repeats it, and needs room for its numbers."""
READERS_MAX: Final = 64
SEALED_BYTES_MAX: Final = 64 * 1024

assert COMPRESSED_BYTES_MAX < SEALED_BYTES_MAX

Word = Annotated[str, msgspec.Meta(min_length=1, max_length=40)]
Words = Annotated[tuple[Word, ...], msgspec.Meta(max_length=24)]


class Line(Wire, kw_only=True):
    """One row of a report; ``definitions.py`` says what its words mean."""

    row: CodeText
    label: Annotated[str, msgspec.Meta(max_length=80)]
    count: Word
    codes: Words = ()
    only: Words = ()
    ages: Words = ()
    by_sex: bool = False
    days: Annotated[int, msgspec.Meta(ge=0, le=3_660)] = 0
    """After so many days without a record, an illness is a new case; 0: as the chart says."""
    of: Annotated[str, msgspec.Meta(max_length=64)] = ""
    """The row of which this one is a share."""


class ReportDefine(Wire, kw_only=True):
    """``report.define``: the places under the author's count these rows from a day on."""

    weekly: bool
    calendar: Word
    since: Day
    lines: Annotated[tuple[Line, ...], msgspec.Meta(min_length=1, max_length=LINES_MAX)]


class LongReportDefine(ReportDefine, kw_only=True):
    """A statistical report's definition that has too many rows to be published uncompressed.

    Version 1 of ``report.define`` cannot hold it.
    """

    lines: Annotated[tuple[Line, ...], msgspec.Meta(min_length=1, max_length=LONG_LINES_MAX)]


class CompressedReportDefine(Wire):
    """The transaction that publishes a large statistical report's definition, compressed.

    It is version 2 of ``report.define``.
    """

    definition: Annotated[bytes, msgspec.Meta(max_length=COMPRESSED_BYTES_MAX)]

    @property
    def fault(self) -> str:
        """An error message if the bytes do not decompress to a report definition, else empty."""
        return "" if self.as_variant() else "definition: it cannot be read"

    def as_variant(self) -> ReportDefine | None:
        """Return the decompressed report definition.

        It has the form of a version 1 transaction.
        """
        return _decompressed(self.definition)


@lru_cache(maxsize=16)
def _decompressed(raw: bytes) -> ReportDefine | None:
    return decompress(raw, LongReportDefine)


def defining(definition: ReportDefine) -> Wire:
    """Build the transaction that publishes a report definition, compressed if necessary.

    Raises ``Invalid`` if it is too long.
    """
    if fits(definition, ReportDefine):
        return definition
    return CompressedReportDefine(compress(definition, COMPRESSED_BYTES_MAX))


class Wrap(Wire):
    """The key of the sums, for one reader."""

    reader: Bytes16
    key: Annotated[bytes, msgspec.Meta(max_length=128)]


class ReportSign(Wire, kw_only=True):
    """``report.sign``: the sums of the author's place for a period; they replace earlier ones."""

    period: CodeText
    revision: Annotated[int, msgspec.Meta(ge=1, le=10_000)]
    wraps: Annotated[tuple[Wrap, ...], msgspec.Meta(min_length=1, max_length=READERS_MAX)]
    sealed: Annotated[bytes, msgspec.Meta(max_length=SEALED_BYTES_MAX)]


class _DefinedRow(NewestWinsRow):
    definition: ReportDefine


class _CompressedRow(NewestWinsRow):
    definition: CompressedReportDefine


class SignedRow(NewestWinsRow):
    """A place's newest report of a period."""

    author: Bytes32
    report: ReportSign


def _is_own(member: Member, key: bytes) -> bool:
    return not SUPERVISOR_ROLES.isdisjoint(member.roles) and key[:-6] == member.place.encode()


_DEFINED: Final = PublishedTable("report_definition", _DefinedRow, b"Rd", _is_own)
"""Key: place 00 weekly (1) + first day (4)."""
_COMPRESSED: Final = PublishedTable(
    "long_report_definition", _CompressedRow, b"Rl", _is_own, since=9
)
"""The same key. Of a key that both tables have, the newer row counts."""
_SIGNED: Final = Table("report", SignedRow, b"Rs")
"""Key: period 00 place."""
_SIGNED_BY: Final = Table("report_by_device", SignedRow, b"RS")
"""Key: period 00 place 00 author (32). From edition 14 on, since two clinics may have one place."""
_transaction: Final = Family(ordered=False, since=6)


def definitions_for(state: Readable, place: str) -> list[ReportDefine]:
    """Those that were published for a place: the nearest office's first, of these the latest."""
    rows = [(row.hlc, row.id, key, row.definition) for key, row in _DEFINED.scan(state)]
    for key, row in _COMPRESSED.scan(state):
        if long := row.definition.as_variant():
            rows.append((row.hlc, row.id, key, long))
    newest = {key: definition for _, _, key, definition in sorted(rows, key=lambda e: e[:3])}
    found = [(key[:-6].decode(), newest[key]) for key in sorted(newest)]
    found.sort(key=lambda each: (len(each[0]), each[1].since), reverse=True)
    return [definition for office, definition in found if place_covers(office, place)]


def signed(state: Readable, period: str, place: str) -> SignedRow | None:
    """The highest revision that any device of a place has signed."""
    return next(iter(signed_at(state, period, place)), None)


def signed_at(state: Readable, period: str, place: str) -> list[SignedRow]:
    """The last report of each device at a place, the highest revision first."""
    key = f"{period}\0{place}".encode()
    rows = [row for _, row in _SIGNED_BY.scan(state, key, b"\0")]
    if earlier := _SIGNED.get(state, key):
        rows.append(earlier)
    return sorted(rows, key=_rank, reverse=True)


def places_signed(state: Readable, period: str, office: str) -> list[str]:
    """The places under an office that have signed a period."""
    start = f"{period}\0".encode()
    places = [key.decode() for key, _ in _SIGNED.scan(state, start)]
    places += [key[:-33].decode() for key, _ in _SIGNED_BY.scan(state, start)]
    return [place for place in dict.fromkeys(places) if place_covers(office, place)]


def _rank(row: SignedRow) -> tuple[int, int, bytes]:
    return row.report.revision, row.hlc, row.id


@_transaction("report.define", ReportDefine, refuse_named_patient, roles=SUPERVISOR_ROLES)
def _define(act: Act[ReportDefine], view: View) -> None:
    """It names no patient, and holds at the places under its author's."""
    row = _DefinedRow(hlc=act.entry.envelope.hlc, id=act.entry.id, definition=act.body)
    put_newest(_DEFINED, view, row, _key(act.member, act.body))


@_transaction(
    "report.define",
    CompressedReportDefine,
    well_formed,
    version=2,
    roles=SUPERVISOR_ROLES,
    since=9,
    traits=(NotSealed.PUBLIC,),
)
def _define_long(act: Act[CompressedReportDefine], view: View) -> None:
    """As version 1, for a longer definition; refused `malformed` if it cannot be read."""
    definition = act.body.as_variant()
    assert definition is not None  # the check has read it
    row = _CompressedRow(hlc=act.entry.envelope.hlc, id=act.entry.id, definition=act.body)
    put_newest(_COMPRESSED, view, row, _key(act.member, definition))


def _key(author: Member, definition: ReportDefine) -> bytes:
    place = f"{author.place}\0".encode()
    return place + bytes([definition.weekly]) + definition.since.to_bytes(4, "big")


@_transaction(
    "report.sign",
    ReportSign,
    refuse_named_patient,
    roles=CARE_ROLES,
    title="signing of a report",
    concerns=CONCERNS_INVOLVED,
    traits=(SealedFor.ADMITTED,),
)
def _sign(act: Act[ReportSign], view: View) -> None:
    """It names no patient, and speaks of its author's place. Of a period, the highest revision
    counts, and of equal ones the newest.
    """
    entry, body = act.entry, act.body
    row = SignedRow(hlc=entry.envelope.hlc, id=entry.id, author=entry.author, report=body)
    table = _SIGNED
    key = f"{body.period}\0{act.member.place}".encode()
    if act.edition >= APART_SINCE:
        table = _SIGNED_BY
        key += b"\0" + entry.author
    held = table.get(view, key)
    if held is None or _rank(held) < _rank(row):
        table.put(view, row, key)


KINDS: Final[tuple[Kind[Any], ...]] = (_define, _define_long, _sign)
