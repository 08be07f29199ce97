"""``catalogue.define``: the rows and names that a county or a clinic adds to the catalogue."""

from __future__ import annotations

from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds.declarations import refuse_named_patient, transaction
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind
from p2pmed.kinds.tables import NewestWinsRow, Table, put_newest
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.catalogue.local_rows import AUTHORS, ROWS, key_of, new_version
from p2pmed.medical.catalogue.local_rows import ROWS_MAX as ROWS_MAX
from p2pmed.medical.catalogue.local_rows import CatalogueDefine as CatalogueDefine
from p2pmed.medical.catalogue.local_rows import DefinedRow as DefinedRow
from p2pmed.medical.catalogue.local_rows import rows_in as rows_in
from p2pmed.medical.catalogue.local_rows import stored_by as stored_by
from p2pmed.medical.catalogue.local_rows import versions_for as versions_for
from p2pmed.medical.record.keys.keyring import WrappedKeys
from p2pmed.medical.record.patients import WRAPS_MAX
from p2pmed.medical.record.traits import SealedFor
from p2pmed.wire.codec import Bytes32, Wire


class CatalogueSeal(Wire):
    """``catalogue.seal``: a ``CatalogueDefine`` that only the author's facility reads."""

    wraps: Annotated[tuple[WrappedKeys, ...], msgspec.Meta(min_length=1, max_length=WRAPS_MAX)]


class SealedRow(NewestWinsRow):
    """State of one ``catalogue.seal``."""

    author: Bytes32
    wraps: tuple[WrappedKeys, ...]


_SEALED: Final = Table("catalogue_sealed", SealedRow, b"Ks")
"""Key: the digest of the place (16) + the transaction (32)."""


def sealed_at(state: Readable, place: str) -> list[SealedRow]:
    """What the devices of one place have sealed, the oldest first."""
    return sorted((e for _, e in _SEALED.scan(state, key_of(place))), key=lambda e: (e.hlc, e.id))


def _check(act: Act[CatalogueDefine], view: View) -> Checked:
    is_wrong = act.entry.envelope.subject or (act.body.wording and len(act.body.rows) > 1)
    return Rejection.MALFORMED if is_wrong else None


@transaction(
    "catalogue.define",
    CatalogueDefine,
    _check,
    ordered=False,
    roles=AUTHORS,
    since=7,
)
def _define(act: Act[CatalogueDefine], view: View) -> None:
    """It names no patient, and holds at the author's place and those under it. Of a place's rows
    for one id, or for one wording, the newest counts.
    """
    entry, place, wording = act.entry, act.member.place, act.body.wording
    for row in act.body.rows:
        defined = DefinedRow(hlc=entry.envelope.hlc, id=entry.id, row=row)
        put_newest(ROWS, view, defined, key_of(place), key_of(f"={wording}" if wording else row.id))
    new_version(act, view)


@transaction(
    "catalogue.seal",
    CatalogueSeal,
    refuse_named_patient,
    ordered=False,
    roles=AUTHORS,
    since=8,
    traits=(SealedFor.ADMITTED,),
)
def _seal(act: Act[CatalogueSeal], view: View) -> None:
    """It names no patient, and holds at the devices that can open it."""
    entry = act.entry
    row = SealedRow(hlc=entry.envelope.hlc, id=entry.id, author=entry.author, wraps=act.body.wraps)
    _SEALED.put(view, row, key_of(act.member.place), entry.id)


KINDS: Final[tuple[Kind[Any], ...]] = (_define, _seal)
