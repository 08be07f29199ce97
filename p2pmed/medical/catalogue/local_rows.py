"""The rows that places have added to the catalogue, as the ledger keeps them."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Annotated, Any, Final, TypeAlias

import msgspec

from p2pmed.identity.credentials import place_covers
from p2pmed.kinds.published_tables import PublishedTable
from p2pmed.kinds.registry import Act, Member
from p2pmed.kinds.roles import Role, role_texts
from p2pmed.kinds.tables import NewestWinsRow, Table
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.catalogue.rows import ConceptRow, Name
from p2pmed.mesh.colleagues import facility_places
from p2pmed.mesh.membership import member
from p2pmed.wire.codec import Bytes32, Wire
from p2pmed.wire.hashing import labelled_digest

ROWS_MAX: Final = 100
AUTHORS: Final = role_texts(Role.CLINIC, Role.HOSPITAL, Role.COUNTY, Role.PHARMACY)


class CatalogueDefine(Wire, kw_only=True):
    """``catalogue.define``: rows that hold at the author's place and at those under it."""

    rows: Annotated[tuple[ConceptRow, ...], msgspec.Meta(min_length=1, max_length=ROWS_MAX)]
    wording: Name = ""
    """If given, its one row replaces the place's earlier row for this wording, not for its id."""


class _DefinedRow(NewestWinsRow):
    row: ConceptRow


DefinedRow: TypeAlias = _DefinedRow


class _VersionRow(Wire):
    """The exclusive or of the ids of a place's transactions: the same in any order."""

    ids: Bytes32


def _is_own(member: Member, key: bytes) -> bool:
    return not AUTHORS.isdisjoint(member.roles) and key.startswith(key_of(member.place))


def new_version(act: Act[Any], view: View) -> None:
    place = act.member.place.encode()
    held = _VERSIONS.get(view, place)
    ids = int.from_bytes(act.entry.id) ^ int.from_bytes(held.ids if held else b"")
    _VERSIONS.put(view, _VersionRow(ids.to_bytes(32)), place)


ROWS: Final = PublishedTable("catalogue_row", _DefinedRow, b"Kr", _is_own, new_version)
"""Key: the digests of the place, and of the wording or the row's id."""
ROWS_PREFIX: Final = ROWS.key()
_VERSIONS: Final = Table("catalogue_version", _VersionRow, b"Kv")
"""Key: place."""


def versions_for(state: Readable, place: str) -> dict[str, bytes]:
    """The places whose rows hold at ``place``, the widest first; a value changes with the rows."""
    found = {key.decode(): row.ids for key, row in _VERSIONS.scan(state)}
    brought = [each for each in facility_places(state, place)[1:] if each in found] if found else []
    offices = (each for each in sorted(found, key=len) if place_covers(each, place))
    return {office: found[office] for office in (*brought, *offices)}


def stored_by(state: Readable, office: str, part: bytes = b"") -> Iterator[DefinedRow]:
    """What one place has published; each byte names a ``part`` of it."""
    return (each for _, each in ROWS.scan(state, key_of(office), part))


def rows_in(stored: Iterable[DefinedRow]) -> list[ConceptRow]:
    """The oldest first."""
    return [each.row for each in sorted(stored, key=lambda each: (each.hlc, each.row.id))]


def may_define(state: Readable, device: bytes) -> bool:
    """Whether a device's roles let it add rows."""
    return (row := member(state, device)) is not None and not AUTHORS.isdisjoint(row.roles)


def row_for_place(state: Readable, place: str, row_id: str) -> ConceptRow | None:
    """The row with an id that the nearest of a place and those above it has written."""
    offices = reversed(versions_for(state, place))
    rows = (ROWS.get(state, key_of(office), key_of(row_id)) for office in offices)
    return next((each.row for each in rows if each), None)


def key_of(text: str) -> bytes:
    return labelled_digest("catalogue", text.encode())[:16]
