"""Packs that change hands: shipped, received in whole or in part, taken back.

Rule: devices of one place that share a role share a shelf: the tills of a pharmacy. Each ships,
receives and dispenses what any of them has taken in; ``PackRow.holder`` is the device that did so.
A ward and the pharmacy of a hospital ship to each other.

What has come of a shipment is the addressee's (``PartialReceive``). The rest stays on its way until
it comes too, or its sender takes it back with the same ``drug.receive``.

A holder whose key was revoked cannot move its stock. Who shares its shelf does, or a supervisor.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds.concerns import Concerns, EntryReach
from p2pmed.kinds.declarations import transaction
from p2pmed.kinds.entry_ids import EntryId
from p2pmed.kinds.fields import FieldFault
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind, Member, Refusal
from p2pmed.kinds.roles import CARE_ROLES, Role, role_texts
from p2pmed.kinds.traits import EffectOnReads
from p2pmed.ledger.author_log import is_side_log
from p2pmed.ledger.state import Readable, View
from p2pmed.ledger.transaction import LogKey
from p2pmed.medical.supply.drugs.boxes import take_out
from p2pmed.medical.supply.drugs.notes_on_packs import notes_on
from p2pmed.medical.supply.drugs.refusals import DrugRefusal
from p2pmed.medical.supply.drugs.rows import (
    GONE,
    PACK_HISTORY_TABLE,
    PACK_STOCK_TABLE,
    PACK_TABLE,
    SHIPMENT_TABLE,
    LotMark,
    Pack,
    PackRow,
    PackState,
    PedigreeRow,
    ShipmentRow,
    last_pack_moves,
    pack_key,
)
from p2pmed.mesh.membership import device_incarnations, may_withdraw, member
from p2pmed.wire.codec import Bytes32, Wire

PACKS_PER_ENTRY_MAX: Final = 500
"""Packs named by one transaction: 500 longest ones are a fifth of an entry's size."""
STOCKISTS: Final = CARE_ROLES | role_texts(Role.MANUFACTURER, Role.COUNTY)

Keeps = Callable[[Act[Any], View, bytes], bool]
"""Whether an author may move what a device has taken in."""


class Ship(Wire):
    """``drug.ship``: sends packs to another member; its id identifies the shipment."""

    units: Annotated[tuple[Pack, ...], msgspec.Meta(min_length=1, max_length=PACKS_PER_ENTRY_MAX)]
    to: Bytes32
    """The addressee's device key."""

    def __post_init__(self) -> None:
        _check_once(self.units)


class Receive(Wire):
    """``drug.receive``: confirms that the rest of a shipment has arrived at its new owner.

    The new owner is the transaction's author.
    """

    shipment: EntryId


class PartialReceive(Wire):
    """``drug.receive``, version 2: confirms that some packs of a shipment have arrived."""

    shipment: EntryId
    units: Annotated[tuple[Pack, ...], msgspec.Meta(min_length=1, max_length=PACKS_PER_ENTRY_MAX)]

    def __post_init__(self) -> None:
        _check_once(self.units)


def _check_once(units: tuple[Pack, ...]) -> None:
    if len({(unit.gtin, unit.serial) for unit in units}) < len(units):
        raise FieldFault.of("units", "the same one is listed twice")


def one_shelf(one: Member, other: Member) -> bool:
    """Whether two devices stand at the same place with a role in common."""
    shared = not set(one.roles).isdisjoint(other.roles)
    return bool(one.place) and one.place == other.place and shared


def shares_shelf(act: Act[Any], view: View, holder: bytes) -> bool:
    """Whether the author is the holder, or shares its shelf."""
    if act.entry.author == holder:
        return True
    known = member(view, holder)
    return known is not None and one_shelf(act.member, known)


# --- a pack's next step --------------------------------------------------------------------


def rows_of(view: View, units: Iterable[Pack]) -> Iterator[tuple[bytes, PackRow]]:
    """Keys and rows of packs that a check has seen."""
    for unit in units:
        key = pack_key(unit.gtin, unit.serial)
        row = PACK_TABLE.get(view, key)
        assert row is not None
        yield key, row


def move(view: View, key: bytes, row: PackRow, entry_id: bytes, **changes: Any) -> None:
    """Write the next step of a pack's life."""
    new = msgspec.structs.replace(row, last=entry_id, events=row.events + 1, **changes)
    PACK_TABLE.put(view, new, key)
    PACK_HISTORY_TABLE.put(
        view, PedigreeRow(id=entry_id), key, b"\x00", row.events.to_bytes(4, "big")
    )


def hand_to(holder: bytes, view: View, units: tuple[Pack, ...], entry_id: bytes) -> None:
    """Put packs on the shelf of another device."""
    for key, row in rows_of(view, units):
        PACK_STOCK_TABLE.delete(view, row.holder, key)
        PACK_STOCK_TABLE.put(view, LotMark(lot=row.lot), holder, key)
        move(view, key, row, entry_id, state=PackState.HELD, holder=holder)
    take_out(view, units)


# --- ship ----------------------------------------------------------------------------------


def _before_ship(body: Ship, state: Readable) -> Iterator[bytes]:
    """The packs are here, and the addressee is known, before they leave."""
    yield from last_pack_moves(state, body.units)
    logs = device_incarnations(state, body.to).items()  # not every village holds a side log
    yield from (log.opened_by for name, log in logs if not is_side_log(LogKey(body.to, name)))


def _may_ship_for(act: Act[Ship], view: View, holder: bytes) -> bool:
    """For a holder whose key is revoked, a supervisor of its place."""
    known = member(view, holder)
    if known is None or not known.revoked:
        return False
    return may_withdraw(act.entry.author, act.member, known.issuer, known.place)


def _check_ship(act: Act[Ship], view: View) -> Checked:
    is_known = member(view, act.body.to) is not None
    return check_leaving(act, view, shares_shelf) if is_known else Rejection.MEMBER_UNKNOWN


def check_leaving(act: Act[Any], view: View, keeps: Keeps) -> Checked:
    """Whether the author may send these packs away."""
    rows = [PACK_TABLE.get(view, pack_key(unit.gtin, unit.serial)) for unit in act.body.units]
    known = [row for row in rows if row is not None]
    if len(known) < len(rows):
        return Rejection.UNIT_UNKNOWN
    if any(row.state is PackState.DISPENSED for row in known):
        return Rejection.UNIT_DISPENSED
    if any(row.state in GONE for row in known):
        return DrugRefusal.PACK_GONE
    holders = dict.fromkeys(row.holder for row in known)
    own = all(keeps(act, view, holder) for holder in holders)
    if not own and (len(holders) > 1 or not _may_ship_for(act, view, known[0].holder)):
        return Rejection.UNIT_NOT_HELD
    if any(row.state is PackState.IN_TRANSIT for row in known):
        return Rejection.UNIT_IN_TRANSIT
    return Rejection.REFERENCE_MISMATCH if act.body.to in holders else None


def packs_named(body: Any, state: Readable) -> int:
    """``Kind.changes`` of a transaction that lists its packs as ``units``."""
    return len(body.units)


@transaction(
    "drug.ship",
    Ship,
    _check_ship,
    prunable=True,
    follows=_before_ship,
    concerns=Concerns(
        reach=EntryReach.INVOLVED,
        to=lambda body: body.to,
        needs=lambda body, state: notes_on(state, body.units),
        is_traced=True,
    ),
    changes=packs_named,
    everywhere=True,
    in_turn=True,
    refusals=DrugRefusal,
    roles=STOCKISTS | role_texts(Role.AUTHORITY),
    since=4,
    title="shipment of packs",
    traits=(EffectOnReads.ADDS,),
)
def _ship(act: Act[Ship], view: View) -> None:
    """Refused `member_unknown`, `unit_unknown`, `unit_dispensed`, `unit_not_held` unless all packs
    are on the author's shelf or it supervises a revoked holder, `unit_in_transit`,
    `reference_mismatch` when sent to their holder, `pack_gone`. Recalled, expired and held packs
    may travel. A box stays packed if all that is in it is shipped.
    """
    body = act.body
    sender = act.entry.author
    for key, row in rows_of(view, body.units):
        sender = row.holder
        move(view, key, row, act.entry.id, state=PackState.IN_TRANSIT)
    take_out(view, body.units)
    shipment = ShipmentRow(sender=sender, to=body.to, units=body.units, received=b"")
    SHIPMENT_TABLE.put(view, shipment, act.entry.id)


# --- receive -------------------------------------------------------------------------------


def _check_receive(act: Act[Any], view: View) -> Checked:
    shipment = SHIPMENT_TABLE.get(view, act.body.shipment)
    if shipment is None:
        return Rejection.SHIPMENT_UNKNOWN
    if not shares_shelf(act, view, shipment.sender):
        if shipment.sender == shipment.to:
            return Refusal(reason=Rejection.SHIPMENT_RECEIVED, other=shipment.received)
        if not shares_shelf(act, view, shipment.to):
            return Rejection.SHIPMENT_NOT_FOR_US
    return Rejection.SHIPMENT_RECEIVED if shipment.received else None


def _check_part(act: Act[PartialReceive], view: View) -> Checked:
    fault = _check_receive(act, view)
    if fault is not None:
        return fault
    shipment = SHIPMENT_TABLE.get(view, act.body.shipment)
    assert shipment is not None  # the check has read it
    strange = set(act.body.units) - set(shipment.units)
    return Rejection.REFERENCE_MISMATCH if strange else None


def _packs_shipped(body: Receive, state: Readable) -> int:
    shipment = SHIPMENT_TABLE.get(state, body.shipment)
    return len(shipment.units) if shipment else 0


def _shipment(body: Any, state: Readable) -> tuple[bytes, ...]:
    """What a receipt follows."""
    return (body.shipment,)


def _apply_receive(act: Act[Any], view: View) -> None:
    body = act.body
    shipment = SHIPMENT_TABLE.get(view, body.shipment)
    assert shipment is not None  # the check has read it
    holder = act.entry.author
    come = body.units if isinstance(body, PartialReceive) else shipment.units
    hand_to(holder, view, come, act.entry.id)
    gone = frozenset(come)
    rest = tuple(unit for unit in shipment.units if unit not in gone)
    if rest:
        shipment = msgspec.structs.replace(shipment, units=rest)
    else:  # taken back, it says so: whoever claims to have received it contradicts the sender
        to = holder if shares_shelf(act, view, shipment.to) else shipment.sender
        shipment = msgspec.structs.replace(shipment, to=to, received=act.entry.id)
    SHIPMENT_TABLE.put(view, shipment, body.shipment)


_TRACED: Final = Concerns(reach=EntryReach.INVOLVED, is_traced=True)
_RECEIVE: Final = Kind(
    name="drug.receive",
    prunable=True,
    body=Receive,
    check=_check_receive,
    apply=_apply_receive,
    follows=_shipment,
    changes=_packs_shipped,
    everywhere=True,
    in_turn=True,
    roles=STOCKISTS,
    since=4,
    rules="The sender may take back what nobody has received. Refused `shipment_unknown`, "
    "`shipment_not_for_us`, `shipment_received` (a discrepancy if the sender took it back).",
    title="receipt of packs",
    concerns=_TRACED,
    traits=(EffectOnReads.ADDS,),
)

KINDS: Final[tuple[Kind[Any], ...]] = (
    _ship,
    _RECEIVE,
    Kind(
        name="drug.receive",
        prunable=True,
        version=2,
        body=PartialReceive,
        check=_check_part,
        apply=_apply_receive,
        follows=_shipment,
        changes=packs_named,
        everywhere=True,
        in_turn=True,
        roles=STOCKISTS,
        since=4,
        rules="As version 1, for some packs of the shipment; the rest stays on its way. Refused "
        "`reference_mismatch` for a pack that is not, or no longer, on its way in it.",
        concerns=_TRACED,
        traits=(EffectOnReads.ADDS,),
    ),
)
