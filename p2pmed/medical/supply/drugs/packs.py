"""Packs of drugs, one by one: commissioned, dispensed, recalled; ``custody.py`` ships them.

Rule: a pack (GTIN and serial) has one owner at a time, and is dispensed at most once. Only its
holder's shelf ships or dispenses it, and nobody dispenses it after its expiry day (by block time)
or a recall. Identifiers are GS1's.

What a scanner saw is a fact even where the ledger says otherwise. A pack dispensed twice, or
dispensed where the ledger says it is not, or commissioned twice, is refused *and* opens a
discrepancy with the transaction it contradicts.

Custody (commission, ship, receive) and recalls act in every ledger that orders them, or no
pack could pass from the county's ledger into a village's. A dispense is a spending: it acts
only in the ledger it names, and at the county where that ledger's order is executed.

Rows are in ``rows.py``, questions in ``queries.py``.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds.concerns import CONCERNS_INVOLVED
from p2pmed.kinds.declarations import Family
from p2pmed.kinds.entry_ids import OptionalEntryId
from p2pmed.kinds.fields import (
    DAY_MS,
    CodeText,
    Day,
    FieldFault,
    Gtin,
    Lot,
    Serial,
    check_gtin,
    check_optional_id,
)
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind, Refusal, always_urgent
from p2pmed.kinds.roles import CARE_ROLES, OVERSEER_ROLES, Role, role_texts
from p2pmed.kinds.traits import EffectOnReads, TransactionTrait
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.record.traits import SealedFor
from p2pmed.medical.supply.drugs import rivals
from p2pmed.medical.supply.drugs.boxes import take_out
from p2pmed.medical.supply.drugs.custody import (
    PACKS_PER_ENTRY_MAX,
    STOCKISTS,
    move,
    rows_of,
    shares_shelf,
)
from p2pmed.medical.supply.drugs.refusals import DrugRefusal
from p2pmed.medical.supply.drugs.rows import (
    LOT_TABLE,
    LOT_UNITS,
    PACK_HISTORY_TABLE,
    PACK_STOCK_TABLE,
    PACK_TABLE,
    LotMark,
    LotRow,
    Pack,
    PackRow,
    PackState,
    PedigreeRow,
    last_pack_moves,
    lot_key,
    pack_key,
)
from p2pmed.medical.supply.products import is_maker
from p2pmed.mesh.discrepancies import record_discrepancy
from p2pmed.mesh.membership import member
from p2pmed.mesh.successors import acts_as_device
from p2pmed.values import replace
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes32, Wire

DISPENSE_SCOPE: Final = "dispense"
_transaction: Final = Family(everywhere=True, traits=(EffectOnReads.ADDS,))


class Commission(Wire):
    """``drug.commission``: registers new serialized packs, owned by the author."""

    gtin: Gtin
    lot: Lot
    expiry: Day
    """The last day on which they may be dispensed."""
    serials: Annotated[
        tuple[Serial, ...], msgspec.Meta(min_length=1, max_length=PACKS_PER_ENTRY_MAX)
    ]
    maker: Bytes32
    """The manufacturer's key."""

    def __post_init__(self) -> None:
        check_gtin(self.gtin)
        if len(set(self.serials)) < len(self.serials):
            raise FieldFault.of("serials", "a serial number is listed twice")


class Dispense(Wire):
    """``drug.dispense``: one pack was dispensed to the patient who is the transaction's subject."""

    gtin: Gtin
    serial: Serial
    prescription: OptionalEntryId = b""

    def __post_init__(self) -> None:
        check_gtin(self.gtin)
        check_optional_id("prescription", self.prescription)


class DispenseOnPrescription(Dispense):
    """How ``events(kinds=[Dispense])`` gives a ``prescription.give``."""

    def __post_init__(self) -> None:
        """It is never written, so it needs no GTIN."""


class Recall(Wire):
    """``drug.recall``: nothing of this lot may be dispensed any more."""

    gtin: Gtin
    lot: Lot
    reason: CodeText

    def __post_init__(self) -> None:
        check_gtin(self.gtin)


# --- commission ----------------------------------------------------------------------------


def _check_commission(act: Act[Commission], view: View, *, any_maker: bool = False) -> Checked:
    body = act.body
    makes = Role.MANUFACTURER.value in act.member.roles and act.entry.author == body.maker
    if makes and not is_maker(view, body.maker, body.gtin):
        return Rejection.NOT_THE_PARTY
    lot = LOT_TABLE.get(view, lot_key(body.gtin, body.lot))
    if (
        lot is not None
        and lot.maker
        and (
            lot.expiry != body.expiry
            or not (any_maker or acts_as_device(view, body.maker, lot.maker))
        )
    ):
        return Rejection.REFERENCE_MISMATCH
    for serial in body.serials:
        known = PACK_TABLE.get(view, pack_key(body.gtin, serial))
        if known is not None:
            return Refusal(reason=Rejection.UNIT_EXISTS, other=known.commission)
    return None


@_transaction(
    "drug.commission",
    Commission,
    _check_commission,
    prunable=True,
    changes=lambda body, state: len(body.serials),
    roles=STOCKISTS,
    title="registration of packs",
    concerns=CONCERNS_INVOLVED,
)
def base_commission(act: Act[Commission], view: View) -> None:
    """Refused `not_the_party` if a manufacturer calls itself the maker of another's GTIN,
    `reference_mismatch` if the lot is known with another maker or expiry, `unit_exists` (a
    discrepancy) if one of the packs is in the ledger. All or nothing, in its own ledger.
    """
    body, holder, entry_id = act.body, act.entry.author, act.entry.id
    named = lot_key(body.gtin, body.lot)
    lot = LOT_TABLE.get(view, named)
    if lot is None:
        lot = LotRow(maker=b"", expiry=0, recall=b"", recalled_by=b"", official=False)
    if not lot.maker:
        lot = msgspec.structs.replace(lot, maker=body.maker, expiry=body.expiry)
        LOT_TABLE.put(view, lot, named)
    row = PackRow(
        lot=body.lot,
        expiry=body.expiry,
        maker=body.maker,
        by_maker=holder == body.maker,
        commission=entry_id,
        state=PackState.HELD,
        holder=holder,
        last=entry_id,
        events=1,
    )
    # All rows of one commission are alike: encoded once, they cost a dictionary write each.
    unit, mark = codec.encode(row), codec.encode(LotMark(lot=body.lot))
    step = codec.encode(PedigreeRow(id=entry_id))
    for serial in body.serials:
        key = pack_key(body.gtin, serial)
        view.put(PACK_TABLE.key(key), unit)
        view.put(PACK_STOCK_TABLE.key(holder, key), mark)
        view.put(LOT_UNITS.key(named, b"\x00", serial.encode("ascii")), mark)
        view.put(PACK_HISTORY_TABLE.key(key, b"\x00", bytes(4)), step)


def _known_packs(body: Commission, state: Readable) -> dict[str, bytes]:
    """By serial, the commission of those packs that the ledger has already."""
    rows = ((serial, PACK_TABLE.get(state, pack_key(body.gtin, serial))) for serial in body.serials)
    return {serial: row.commission for serial, row in rows if row}


def _check_commission_7(act: Act[Commission], view: View) -> Checked:
    """Clinics name themselves where they know no maker. A rival's packs are kept."""
    body, entry = act.body, act.entry
    lot = LOT_TABLE.get(view, lot_key(body.gtin, body.lot))
    makers = (member(view, key) for key in (body.maker, lot.maker if lot else b""))
    any_maker = all(each and Role.MANUFACTURER.value not in each.roles for each in makers)
    fault = _check_commission(act, view, any_maker=any_maker)
    if not isinstance(fault, Refusal) or not rivals.is_foreign(act, view):
        return fault
    known = _known_packs(body, view)
    if not set(known.values()).isdisjoint(entry.envelope.refs):
        return fault  # its own ledger has refused it too
    for serial, first in known.items():
        key = pack_key(body.gtin, serial) + b"\x00"
        for other in (first, *dict(rivals.COPIES.scan(view, key))):
            record_discrepancy(view, fault.reason.value, other, entry.id, act.context.time_ms)
        copy = rivals.Copy(body.gtin, serial, body.lot, entry.author, None)
        rivals.COPIES.put(view, copy, key, entry.id)
    rest = tuple(serial for serial in body.serials if serial not in known)
    base_commission.apply(replace(act, body=msgspec.structs.replace(body, serials=rest)), view)
    return fault


# --- dispense and recall -------------------------------------------------------------------


def _before_dispense(body: Dispense, state: Readable) -> Iterator[bytes]:
    """How the pack came here, and the prescription."""
    yield from last_pack_moves(state, (Pack(gtin=body.gtin, serial=body.serial),))
    yield body.prescription


def check_pack(act: Act[Any], view: View) -> Checked:
    """Whether a pack can be where its author says: ``Dispense`` and what followed it."""
    body = act.body
    if not act.entry.envelope.subject:
        return Rejection.PATIENT_UNKNOWN
    row = PACK_TABLE.get(view, pack_key(body.gtin, body.serial))
    if row is None:
        return Rejection.UNIT_UNKNOWN
    if row.state is PackState.DISPENSED:
        return Refusal(reason=Rejection.UNIT_DISPENSED, other=row.last)
    if row.state in (PackState.RETURNED, PackState.DESTROYED):
        return Refusal(reason=DrugRefusal.PACK_GONE, other=row.last)
    if not shares_shelf(act, view, row.holder):
        # The pack was in somebody's hand all the same: a copy, a theft, or a forgotten receipt.
        return Refusal(reason=Rejection.UNIT_NOT_HELD, other=row.last)
    if row.state is PackState.IN_TRANSIT:
        return Rejection.UNIT_IN_TRANSIT
    return None


def _check_dispense(act: Act[Dispense], view: View) -> Checked:
    fault = check_pack(act, view)
    if fault is not None:
        return fault
    body, now = act.body, act.context.time_ms
    row = PACK_TABLE.get(view, pack_key(body.gtin, body.serial))
    assert row is not None  # the check has read it
    if now >= (row.expiry + 1) * DAY_MS:
        return Rejection.LOT_EXPIRED
    lot = LOT_TABLE.get(view, lot_key(body.gtin, row.lot))
    return Rejection.LOT_RECALLED if lot is not None and lot.recalled else None


def apply_dispense(act: Act[Any], view: View) -> None:
    """The pack leaves its box and its shelf."""
    packs = (Pack(gtin=act.body.gtin, serial=act.body.serial),)
    take_out(view, packs, alone=True)
    for key, row in rows_of(view, packs):
        PACK_STOCK_TABLE.delete(view, row.holder, key)
        move(view, key, row, act.entry.id, state=PackState.DISPENSED)


def _check_recall(act: Act[Recall], view: View) -> Checked:
    row = LOT_TABLE.get(view, lot_key(act.body.gtin, act.body.lot))
    if _seconds(act, row):
        return None
    if row is None or not OVERSEER_ROLES.isdisjoint(act.member.roles):
        return Rejection.LOT_ALREADY_RECALLED if row is not None and row.recalled else None
    if row.maker and not acts_as_device(view, act.entry.author, row.maker):
        return Rejection.NOT_THE_PARTY
    return Rejection.LOT_ALREADY_RECALLED if row.recalled else None


def _seconds(act: Act[Recall], row: LotRow | None) -> bool:
    """Whether another manufacturer recalled the lot before anybody knew who makes it."""
    if row is None or row.maker or row.official:
        return False
    return bool(row.recall) and row.recalled_by != act.entry.author


@_transaction(
    "drug.recall",
    Recall,
    _check_recall,
    alarm="recall",
    urgent=always_urgent,
    roles=OVERSEER_ROLES | role_texts(Role.MANUFACTURER),
    since=2,
    title="recall of a lot",
    traits=(TransactionTrait.PROVINCE_WIDE,),
)
def base_recall(act: Act[Recall], view: View) -> None:
    """Refused `not_the_party` when a manufacturer recalls another's lot, `lot_already_recalled`. A
    lot may be recalled before any pack of it is known.
    """
    named = lot_key(act.body.gtin, act.body.lot)
    row = LOT_TABLE.get(view, named)
    maker, author = row.maker if row else b"", act.entry.author
    recalled = LotRow(
        maker=maker,
        expiry=row.expiry if row else 0,
        recall=act.entry.id,
        recalled_by=maker if maker and acts_as_device(view, author, maker) else author,
        # Where two recall a lot that nobody knows, it is stopped whichever of them makes it.
        official=not OVERSEER_ROLES.isdisjoint(act.member.roles) or _seconds(act, row),
    )
    LOT_TABLE.put(view, recalled, named)


def _apply_recall_7(act: Act[Recall], view: View) -> None:
    """Hand-overs that were written after it may have arrived before it."""
    base_recall.apply(act, view)
    rivals.RECALLS.put(view, rivals.Written(rivals.written_ms(act)), act.entry.id)
    for _, name, row in list(rivals.dispensed_of(view, act.body.gtin, act.body.lot)):
        rivals.compare_with_recall(act, view, act.entry.id, name, row.written)


DISPENSE: Final = Kind(
    name="drug.dispense",
    scope="dispense",
    prunable=True,
    body=Dispense,
    check=_check_dispense,
    apply=apply_dispense,
    follows=_before_dispense,
    in_turn=True,
    roles=CARE_ROLES,
    since=4,
    rules="Refused for the acting person's `qualification_missing`, `qualification_suspended` "
    "or `qualification_expired` (scope `dispense`), `patient_unknown` without a subject, "
    "`unit_unknown`, `unit_dispensed` and `unit_not_held` (discrepancies), "
    "`unit_in_transit`, `lot_expired` after the expiry day by block time, `lot_recalled`.",
    title="hand-over of a pack",
    concerns=CONCERNS_INVOLVED,
    traits=(SealedFor.ADMITTED, EffectOnReads.ADDS, TransactionTrait.TOLD_IF_REFUSED),
)

KINDS: Final[tuple[Kind[Any], ...]] = (
    replace(
        base_commission,
        check=_check_commission_7,
        follows=lambda body, state: [*_known_packs(body, state).values()][:1],
        since=rivals.SINCE,
    ),
    DISPENSE,
    replace(base_recall, apply=_apply_recall_7, contradicts=True, since=rivals.SINCE),
)
