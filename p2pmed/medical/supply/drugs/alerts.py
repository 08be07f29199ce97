"""Packs that were seen where they cannot be, and patients who were called after a recall.

Rule: a scan is a fact, and what it means depends on news that may still come. So the ledger keeps
it, and ``impossible`` works out what contradicts it: a shipment that is heard of later settles it
by itself, in every copy. Whom a place has called, only that place knows; others see how many.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from enum import Enum
from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds.concerns import CONCERNS_INVOLVED, Concerns, EntryReach
from p2pmed.kinds.declarations import Family
from p2pmed.kinds.entry_ids import EntryId
from p2pmed.kinds.fields import CodeText, Gtin, Serial, check_gtin
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind
from p2pmed.kinds.roles import CARE_ROLES
from p2pmed.kinds.tables import Table
from p2pmed.kinds.traits import EffectOnReads
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.record.keys.keyring import WrappedKeys
from p2pmed.medical.record.traits import SealedFor
from p2pmed.medical.supply.drugs.custody import STOCKISTS, one_shelf, shares_shelf
from p2pmed.medical.supply.drugs.rows import (
    LOT_TABLE,
    PACK_HISTORY_TABLE,
    PACK_TABLE,
    Pack,
    PackRow,
    PackState,
    last_pack_moves,
    lot_key,
    pack_key,
)
from p2pmed.mesh.discrepancies import Ruling, decide, discrepancy_id, is_discrepancy_decided
from p2pmed.mesh.membership import MEMBER_TABLE, member
from p2pmed.values import Value, replace
from p2pmed.wire.codec import Bytes32, OptionalId, Text, TimeMs, Wire

READERS_MAX: Final = 5
FOR_CLOSED_SINCE: Final = 6
"""The edition from which others tick off the calls of a place that has closed."""


class CallOutcome(Enum):
    """The outcome of calling a patient about a recalled medicine."""

    STOPPED = "stopped"
    WELL = "all-taken-well"
    ILL = "all-taken-ill"
    VISIT = "not-reached"
    """After three tries somebody goes there."""
    MOVED = "moved"
    """Another clinic was asked to call."""


REACHED: Final = (CallOutcome.STOPPED, CallOutcome.WELL, CallOutcome.ILL)


class SeenPack(Wire):
    """``drug.seen``: this pack is here, though the ledger has it elsewhere, or not yet at all."""

    gtin: Gtin
    serial: Serial

    def __post_init__(self) -> None:
        check_gtin(self.gtin)


class SettleSeen(Wire):
    """``drug.settle``: what it was: ``copy``, ``wrong-scan``, ``moved``, ``patient``."""

    seen: EntryId
    finding: CodeText


class CalledPatient(Wire):
    """``recall.called``: whoever got this pack of a recalled lot was called."""

    gtin: Gtin
    serial: Serial
    handed: EntryId
    """The transaction that handed it out."""
    reached: bool
    told: Annotated[tuple[WrappedKeys, ...], msgspec.Meta(max_length=READERS_MAX)]
    """What came of it, for this place only."""

    def __post_init__(self) -> None:
        check_gtin(self.gtin)


class SeenRow(Wire):
    """Where a pack was seen."""

    pack: Gtin
    serial: Serial
    place: Text
    by: Bytes32
    at: TimeMs
    settled: OptionalId
    finding: Annotated[str, msgspec.Meta(max_length=64)]


class CalledRow(Wire):
    """That somebody was called."""

    reached: bool
    entry: Bytes32


class Move(Value, kw_only=True):
    """One step of a pack."""

    at: int
    """By its writer's clock, in milliseconds since 1970."""
    place: str


class Seen(Value, kw_only=True):
    """A pack at an impossible place."""

    id: bytes
    gtin: str
    serial: str
    place: str
    """Where it was seen."""
    at: int
    holder: bytes
    """Who has it by the ledger, or gave it to a patient."""
    given: bool


SEEN: Final = Table("pack_seen", SeenRow, b"pv")
"""Key: the transaction (32)."""
CALLS: Final = Table("recall_call", CalledRow, b"rk")
"""Key: the transaction that handed a pack out (32)."""
_transaction: Final = Family(everywhere=True, since=5)


def is_elsewhere(view: Readable, row: PackRow, place: str) -> bool:
    """Whether a pack cannot be at ``place``: it lies on another shelf, or no longer exists.

    What a patient has may be anywhere, and so may what is on its way.
    """
    if row.state in (PackState.DESTROYED, PackState.RETURNED):
        return True
    holder = member(view, row.holder)
    return row.state is PackState.HELD and holder is not None and holder.place != place


def impossible(view: Readable, moves: Callable[[bytes], Move | None]) -> Iterator[Seen]:
    """Packs that were seen where the ledger, by all that it knows by now, does not have them.

    ``moves`` says when and where a transaction moved a pack, if it is here.
    """
    for entry_id, seen in SEEN.scan(view):
        key = pack_key(seen.pack, seen.serial)
        row = PACK_TABLE.get(view, key)
        if row is None or seen.settled:
            continue
        steps = [moves(step.id) for _, step in PACK_HISTORY_TABLE.scan(view, key, b"\x00")]
        later = [step for step in steps if step is not None and step.at > seen.at]
        if not _is_explained(view, row, seen.place, later):
            yield Seen(
                id=entry_id,
                gtin=seen.pack,
                serial=seen.serial,
                place=seen.place,
                at=seen.at,
                holder=row.holder,
                given=row.state is PackState.DISPENSED,
            )


def _is_explained(view: Readable, row: PackRow, place: str, later: Sequence[Move]) -> bool:
    """Whether a pack can have been at ``place``, by what was written after it was seen there."""
    if any(step.place == place for step in later):
        return True  # its receipt was written down afterwards
    if row.state is PackState.DISPENSED:  # did its patient bring it? Whoever scanned it knows
        holder = member(view, row.holder)
        return holder is None or holder.place == place
    return not is_elsewhere(view, row, place)


def _before_seen(body: SeenPack, state: Readable) -> Iterator[bytes]:
    yield from last_pack_moves(state, (Pack(gtin=body.gtin, serial=body.serial),))


def _seen_and_held(state: Readable, since_ms: int) -> Iterator[tuple[str, str]]:
    """Where a pack was seen, and where the ledger has it: both places are to be alerted."""
    for _, seen in SEEN.scan(state):
        row = (
            PACK_TABLE.get(state, pack_key(seen.pack, seen.serial)) if seen.at >= since_ms else None
        )
        if holder := row and member(state, row.holder):
            yield seen.place, holder.place


@_transaction(
    "drug.seen",
    SeenPack,
    follows=_before_seen,
    roles=STOCKISTS,
    concerns=Concerns(reach=EntryReach.INVOLVED, links=_seen_and_held),
    title="scan of a pack at another place",
    traits=(EffectOnReads.ADDS,),
)
def _seen(act: Act[SeenPack], view: View) -> None:
    """Never refused: news of the pack may come later."""
    seen = SeenRow(
        pack=act.body.gtin,
        serial=act.body.serial,
        place=act.member.place,
        by=act.entry.author,
        at=act.entry.envelope.wall,
        settled=b"",
        finding="",
    )
    SEEN.put(view, seen, act.entry.id)


def _before_settle(body: SettleSeen, state: Readable) -> Iterator[bytes]:
    yield body.seen


def _check_settle(act: Act[SettleSeen], view: View) -> Checked:
    row = SEEN.get(view, act.body.seen)
    if row is None:
        return Rejection.REFERENCE_MISSING
    return Rejection.DISCREPANCY_RESOLVED if row.settled else None


@_transaction(
    "drug.settle",
    SettleSeen,
    _check_settle,
    follows=_before_settle,
    roles=STOCKISTS,
    title="decision on a scanned pack",
    concerns=CONCERNS_INVOLVED,
    traits=(EffectOnReads.ADDS,),
)
def _settle(act: Act[SettleSeen], view: View) -> None:
    """Refused `reference_missing` without what was seen, and `discrepancy_resolved` for one that
    was settled.
    """
    row = SEEN.get(view, act.body.seen)
    assert row is not None  # the check has read it
    settled = msgspec.structs.replace(row, settled=act.entry.id, finding=act.body.finding)
    SEEN.put(view, settled, act.body.seen)


def _before_called(body: CalledPatient, state: Readable) -> Iterator[bytes]:
    yield body.handed


def _check_called(act: Act[CalledPatient], view: View) -> Checked:
    row = PACK_TABLE.get(view, pack_key(act.body.gtin, act.body.serial))
    if row is None:
        return Rejection.UNIT_UNKNOWN
    return None if shares_shelf(act, view, row.holder) else Rejection.UNIT_NOT_HELD


def _check_called_for_closed(act: Act[CalledPatient], view: View) -> Checked:
    """Others may call for a place that has closed."""
    fault = _check_called(act, view)
    row = PACK_TABLE.get(view, pack_key(act.body.gtin, act.body.serial))
    holder = member(view, row.holder) if fault and row else None
    if holder is None or not holder.revoked:
        return fault
    stays = any(one_shelf(each, holder) and not each.revoked for _, each in MEMBER_TABLE.scan(view))
    return fault if stays else None


@_transaction(
    "recall.called",
    CalledPatient,
    _check_called,
    follows=_before_called,
    roles=CARE_ROLES,
    concerns=CONCERNS_INVOLVED,
    traits=(SealedFor.ADMITTED,),
)
def base_called(act: Act[CalledPatient], view: View) -> None:
    """Refused `unit_unknown`, and `unit_not_held` for whom another place gave it. The last one
    counts. Once the patient was reached, the recall and the hand-over no longer contradict each
    other.

    That a patient has a recalled pack is settled once the patient was reached.
    """
    body, unit = act.body, PACK_TABLE.get(view, pack_key(act.body.gtin, act.body.serial))
    assert unit is not None  # the check has read it
    CALLS.put(view, CalledRow(body.reached, act.entry.id), body.handed)
    lot = LOT_TABLE.get(view, lot_key(body.gtin, unit.lot))
    if body.reached and lot is not None and lot.recall:
        name = discrepancy_id(lot.recall, body.handed)
        if not is_discrepancy_decided(view, name):
            decide(view, name, act.entry.id, Ruling.BOTH_STAND)


KINDS: Final[tuple[Kind[Any], ...]] = (
    _seen,
    _settle,
    replace(
        base_called,
        check=_check_called_for_closed,
        since=FOR_CLOSED_SINCE,
        rules="Refused `unit_unknown`, and `unit_not_held` for whom another place gave it, unless "
        "every device of that shelf is revoked. The last one counts. Once the patient was reached, "
        "the recall and the hand-over no longer contradict each other.",
    ),
)
