"""What is left in an opened pack, said to every ledger: ``drug.contents``.

``drug.part`` counts only in the ledger that it names, so another mesh would take the pack for full.
Whoever ships an opened pack first says what is in it, and so does whoever finds a pack open.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds.concerns import Concerns, EntryReach
from p2pmed.kinds.declarations import transaction
from p2pmed.kinds.fields import CodeText
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind
from p2pmed.kinds.traits import EffectOnReads
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.supply.drugs.custody import STOCKISTS, shares_shelf
from p2pmed.medical.supply.drugs.notes_on_packs import contents_topic
from p2pmed.medical.supply.drugs.refusals import DrugRefusal
from p2pmed.medical.supply.drugs.rows import (
    GONE,
    OPENED_PACK_TABLE,
    PACK_TABLE,
    OpenedRow,
    Pack,
    PackState,
    Units,
    last_pack_moves,
    pack_key,
)
from p2pmed.wire.codec import Wire

CONTENTS: Final = "drug.contents"


class PackContents(Wire):
    """``drug.contents``: so much is left in an opened pack."""

    unit: Pack
    size: Units
    """How many were in the full pack."""
    left: Annotated[int, msgspec.Meta(ge=0, le=1_000_000)]
    reason: CodeText


def contents_of(state: Readable, packs: Iterable[Pack]) -> Iterator[PackContents]:
    """What to write before these packs are shipped: one for each that is open and on a shelf."""
    for pack in packs:
        key = pack_key(pack.gtin, pack.serial)
        opened, row = OPENED_PACK_TABLE.get(state, key), PACK_TABLE.get(state, key)
        if opened is not None and row is not None and row.state is PackState.HELD:
            yield PackContents(unit=pack, size=opened.size, left=opened.left, reason="shipped")


def _before(body: PackContents, state: Readable) -> Iterator[bytes]:
    yield from last_pack_moves(state, (body.unit,))


def _check(act: Act[PackContents], view: View) -> Checked:
    body, key = act.body, pack_key(act.body.unit.gtin, act.body.unit.serial)
    row, opened = PACK_TABLE.get(view, key), OPENED_PACK_TABLE.get(view, key)
    if row is None:
        return Rejection.UNIT_UNKNOWN
    if row.state is PackState.DISPENSED:
        return Rejection.UNIT_DISPENSED
    if row.state in GONE:
        return DrugRefusal.PACK_GONE
    if not shares_shelf(act, view, row.holder):
        return Rejection.UNIT_NOT_HELD
    if opened is not None and opened.size != body.size:
        return Rejection.REFERENCE_MISMATCH
    given = opened.given if opened is not None else 0
    return DrugRefusal.UNITS_OVER if body.left > body.size - given else None


@transaction(
    CONTENTS,
    PackContents,
    _check,
    prunable=True,
    follows=_before,
    everywhere=True,
    in_turn=True,
    roles=STOCKISTS,
    refusals=DrugRefusal,
    since=6,
    concerns=Concerns(reach=EntryReach.INVOLVED, topics=lambda body: [contents_topic(body.unit)]),
    traits=(EffectOnReads.ADDS,),
)
def _contents(act: Act[PackContents], view: View) -> None:
    """Refused `unit_unknown`, `unit_dispensed`, `pack_gone`, `unit_not_held`, `reference_mismatch`
    where the pack was opened with another size, and `units_over` where more is said than can be
    left in it. What another ledger gave of it counts as missing.
    """
    body, key = act.body, pack_key(act.body.unit.gtin, act.body.unit.serial)
    opened = OPENED_PACK_TABLE.get(view, key)
    if opened is not None or body.left < body.size:
        given = opened.given if opened is not None else 0
        missing = body.size - given - body.left
        OPENED_PACK_TABLE.put(view, OpenedRow(size=body.size, given=given, missing=missing), key)


KINDS: Final[tuple[Kind[Any], ...]] = (_contents,)
