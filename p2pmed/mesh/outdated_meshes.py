"""A county's list of the meshes whose rules do not let a laptop move to another place.

0.8.0 and 0.9.0 wait at an admission while it names one. This program writes only empty lists.
"""

from __future__ import annotations

from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds.declarations import refuse_named_patient, transaction
from p2pmed.kinds.registry import Act, Kind
from p2pmed.kinds.roles import Role, role_texts
from p2pmed.kinds.tables import NewestWinsRow, Table, put_newest
from p2pmed.kinds.traits import TransactionTrait
from p2pmed.ledger.state import View
from p2pmed.mesh.colleagues import SINCE
from p2pmed.wire.codec import Bytes32, Text, Wire

OUTDATED: Final = "county.outdated"
LISTED_MAX: Final = 8
"""One mesh is enough to wait for, so a short list does, and keeps an update cheap on the line."""


class OutdatedMesh(Wire):
    """A ledger under rules before edition 11, and the place of its founder."""

    ledger: Bytes32
    place: Text


class CountyOutdated(Wire):
    """``county.outdated``: these meshes have yet to be updated; empty once all are."""

    meshes: Annotated[tuple[OutdatedMesh, ...], msgspec.Meta(max_length=LISTED_MAX)]


class OutdatedList(NewestWinsRow):
    """What one device of a county listed last."""

    meshes: tuple[OutdatedMesh, ...]


LISTS: Final = Table("county_outdated", OutdatedList, b"fU")
"""Key: author (32)."""


@transaction(
    OUTDATED,
    CountyOutdated,
    refuse_named_patient,
    ordered=False,
    roles=role_texts(Role.COUNTY, Role.HOSPITAL),
    since=SINCE,
    traits=(TransactionTrait.AUTOMATIC,),
)
def _outdated(act: Act[CountyOutdated], view: View) -> None:
    """A county's validator writes it by itself. The newest counts."""
    entry = act.entry
    put_newest(
        LISTS, view, OutdatedList(entry.envelope.hlc, entry.id, act.body.meshes), entry.author
    )


KINDS: Final[tuple[Kind[Any], ...]] = (_outdated,)
