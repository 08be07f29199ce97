"""Transactions of outbreaks: a county's thresholds, and the steps of an alert.

Rule: each step repeats the whole alert and is judged by its author alone, so it counts in any
order, and ahead of its log. None names a patient.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import lru_cache
from typing import Annotated, Any, Final, Literal, TypeAlias

import msgspec

from p2pmed.identity.credentials import place_covers
from p2pmed.kinds.declarations import Family, refuse_named_patient, well_formed
from p2pmed.kinds.fields import CodeText, Day
from p2pmed.kinds.published_tables import PublishedTable
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind, Member
from p2pmed.kinds.roles import SUPERVISOR_ROLES, Role, role_texts
from p2pmed.kinds.tables import NewestWinsRow, Table, put_newest
from p2pmed.kinds.traits import NotSealed
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.oversight.reports import COMPRESSED_BYTES_MAX, LONG_LINES_MAX
from p2pmed.wire.codec import Bytes16, Wire
from p2pmed.wire.compressed_tables import compress, decompress, fits

THRESHOLDS_MAX: Final = 60
LONG_THRESHOLDS_MAX: Final = LONG_LINES_MAX
"""A week's counts are signed as a report, with a row for each illness."""
VILLAGES_MAX: Final = 500

Word = Annotated[str, msgspec.Meta(max_length=40)]
Label = Annotated[str, msgspec.Meta(min_length=1, max_length=80)]
Place = Annotated[str, msgspec.Meta(max_length=256)]
Number = Annotated[int, msgspec.Meta(ge=0, le=10**8)]
Level: TypeAlias = Literal["look", "warn"]
Step: TypeAlias = Literal["signal", "verified", "investigated", "true", "false", "unknown"]


class Threshold(Wire, kw_only=True):
    """One row of the table: what counts as a case, and when cases are a signal."""

    illness: CodeText
    label: Label
    count: Word
    codes: Annotated[tuple[Word, ...], msgspec.Meta(min_length=1, max_length=24)]
    words: Word = ""
    """The diagnosis must contain them."""
    age: Word = ""
    rule: Word
    number: Number
    people: Number = 0
    """If given, all villages are judged together, as an area of so many people."""
    level: Level
    follow: Annotated[int, msgspec.Meta(ge=0, le=60)] = 0
    """For how many days after the last exposure a contact is followed."""
    source: Annotated[str, msgspec.Meta(min_length=1, max_length=160)]


class OutbreakDefine(Wire, kw_only=True):
    """``outbreak.define``: the thresholds and villages of the places under the author's."""

    thresholds: Annotated[
        tuple[Threshold, ...], msgspec.Meta(min_length=1, max_length=THRESHOLDS_MAX)
    ]
    villages: Annotated[tuple[Label, ...], msgspec.Meta(max_length=VILLAGES_MAX)] = ()


class LongOutbreakDefine(OutbreakDefine, kw_only=True):
    """The transaction that publishes a long table of outbreak thresholds.

    Version 1 of ``outbreak.define`` holds only a short one.
    """

    thresholds: Annotated[
        tuple[Threshold, ...], msgspec.Meta(min_length=1, max_length=LONG_THRESHOLDS_MAX)
    ]


class CompressedOutbreakDefine(Wire):
    """``outbreak.define``, version 2: a long table of outbreak thresholds, compressed."""

    table: Annotated[bytes, msgspec.Meta(max_length=COMPRESSED_BYTES_MAX)]

    @property
    def fault(self) -> str:
        """An error message if the bytes do not decompress to a table of thresholds, else empty."""
        return "" if self.as_variant() else "table: it cannot be read"

    def as_variant(self) -> OutbreakDefine | None:
        """Return the decompressed table of outbreak alert thresholds.

        It has the form of a version 1 transaction.
        """
        return _decompressed(self.table)


@lru_cache(maxsize=8)
def _decompressed(raw: bytes) -> OutbreakDefine | None:
    return decompress(raw, LongOutbreakDefine)


def defining(table: OutbreakDefine) -> Wire:
    """Build the transaction that publishes outbreak thresholds, compressed if necessary.

    Raises ``Invalid`` if the table is too long.
    """
    if fits(table, OutbreakDefine):
        return table
    return CompressedOutbreakDefine(compress(table, COMPRESSED_BYTES_MAX))


class OutbreakAlert(Wire, kw_only=True):
    """``outbreak.alert``: one step in the life of an alert."""

    place: Place
    """Of the facility or office that raised it."""
    name: Bytes16
    step: Step
    level: Level
    illness: CodeText
    label: Label
    village: Place
    week: Day
    """The Monday of the week of its cases."""
    cases: Number
    deaths: Number


class _DefinedRow(NewestWinsRow):
    table: OutbreakDefine


class _CompressedRow(NewestWinsRow):
    table: CompressedOutbreakDefine


class StepRow(NewestWinsRow):
    """A step, and where it was signed."""

    signer: Place
    is_office: bool
    alert: OutbreakAlert


def _is_own(member: Member, key: bytes) -> bool:
    return not SUPERVISOR_ROLES.isdisjoint(member.roles) and key == member.place.encode()


DEFINED: Final = PublishedTable("outbreak_table", _DefinedRow, b"Ot", _is_own)
"""Key: place."""
_COMPRESSED: Final = PublishedTable("long_outbreak_table", _CompressedRow, b"Ol", _is_own, since=9)
"""Key: place. Of a place that both tables have, the newer row counts."""
STEPS: Final = Table("outbreak_step", StepRow, b"Oa")
"""Key: the transaction's id."""
_transaction: Final = Family(ordered=False, since=6)


def table_for(state: Readable, place: str) -> OutbreakDefine | None:
    """The newest table of the nearest office that has published one."""
    rows = [(row.hlc, row.id, key, row.table) for key, row in DEFINED.scan(state)]
    for key, row in _COMPRESSED.scan(state):
        if long := row.table.as_variant():
            rows.append((row.hlc, row.id, key, long))
    found = {key.decode(): table for _, _, key, table in sorted(rows, key=lambda e: e[:3])}
    offices = [office for office in found if place_covers(office, place)]
    return found[max(offices, key=len)] if offices else None


def steps(state: Readable) -> Iterator[StepRow]:
    """Of all alerts."""
    return (row for _, row in STEPS.scan(state))


@_transaction("outbreak.define", OutbreakDefine, refuse_named_patient, roles=SUPERVISOR_ROLES)
def _define(act: Act[OutbreakDefine], view: View) -> None:
    """It names no patient, and holds at the places under its author's. The newest counts."""
    row = _DefinedRow(hlc=act.entry.envelope.hlc, id=act.entry.id, table=act.body)
    put_newest(DEFINED, view, row, act.member.place.encode())


@_transaction(
    "outbreak.define",
    CompressedOutbreakDefine,
    well_formed,
    version=2,
    roles=SUPERVISOR_ROLES,
    since=9,
    traits=(NotSealed.PUBLIC,),
)
def _define_long(act: Act[CompressedOutbreakDefine], view: View) -> None:
    """As version 1, for a longer table; refused `malformed` if it cannot be read."""
    row = _CompressedRow(hlc=act.entry.envelope.hlc, id=act.entry.id, table=act.body)
    put_newest(_COMPRESSED, view, row, act.member.place.encode())


def _check_alert(act: Act[OutbreakAlert], view: View) -> Checked:
    if act.entry.envelope.subject:
        return Rejection.MALFORMED
    may = act.body.step == "verified" or place_covers(act.member.place, act.body.place)
    return None if may else Rejection.ROLE_MISSING


def _is_warning(body: OutbreakAlert) -> bool:
    return body.level == "warn"


@_transaction(
    "outbreak.alert",
    OutbreakAlert,
    _check_alert,
    everywhere=True,
    urgent=_is_warning,
    roles=role_texts(Role.CLINIC, Role.HOSPITAL, Role.COUNTY),
)
def _alert(act: Act[OutbreakAlert], view: View) -> None:
    """It names no patient. Any place may verify; other steps are refused as `role_missing` unless
    the alert's place is the author's or lies in it.
    """
    entry, member = act.entry, act.member
    is_office = Role.COUNTY.value in member.roles and place_covers(member.place, act.body.place)
    row = StepRow(
        hlc=entry.envelope.hlc,
        id=entry.id,
        signer=member.place,
        is_office=is_office,
        alert=act.body,
    )
    STEPS.put(view, row, entry.id)


KINDS: Final[tuple[Kind[Any], ...]] = (_define, _define_long, _alert)
