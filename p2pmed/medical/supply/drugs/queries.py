"""What is asked of the drug tables: pedigree, stock, the reach of a recall, and "is it genuine?".

Rule: pure reads; the same state gives the same answer. A pack that this ledger never saw is
*unknown here*, never *false*: while a village is cut off, the commission may be on its way.

``verify_unit`` answers with the reason codes of GS1's Lightweight Verification Messaging 1.0.
"""

from __future__ import annotations

from bisect import insort
from collections import defaultdict
from enum import StrEnum
from typing import Final

from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.roles import Role
from p2pmed.ledger.state import Readable
from p2pmed.medical.record.clinic_laptops import are_kept_apart
from p2pmed.medical.supply.drugs.alerts import CALLS
from p2pmed.medical.supply.drugs.barred_packs import bars
from p2pmed.medical.supply.drugs.custody import one_shelf
from p2pmed.medical.supply.drugs.likeness import recalled_like, units_like
from p2pmed.medical.supply.drugs.refusals import DrugRefusal
from p2pmed.medical.supply.drugs.rivals import COPIES, dispensed_of
from p2pmed.medical.supply.drugs.rows import (
    GONE,
    LOT_TABLE,
    LOT_UNITS,
    OPENED_PACK_TABLE,
    PACK_HISTORY_TABLE,
    PACK_PART_TABLE,
    PACK_STOCK_TABLE,
    PACK_TABLE,
    Pack,
    PackRow,
    PackState,
    lot_key,
    pack_key,
)
from p2pmed.medical.supply.products import product_of
from p2pmed.medical.supply.shops import is_shop
from p2pmed.mesh.membership import MEMBER_TABLE, member
from p2pmed.values import Value


class VerifyReason(StrEnum):
    """Why a pack does not verify; GS1 Lightweight Verification Messaging 1.0, spelled exactly."""

    NO_MATCH_SERIAL = "No_match_GTIN_Serial"
    NO_MATCH_LOT = "No_match_GTIN_Serial_Lot"
    NO_MATCH_EXPIRY = "No_match_GTIN_Serial_Expiry"
    NO_MATCH_LOT_EXPIRY = "No_match_GTIN_Serial_Lot_Expiry"
    GTIN_NOT_FOUND = "GTIN_not_found"
    NO_REASON = "No_reason_provided"
    """No mismatch was found, but the pack must not be used; its ``status`` says why."""


class UnitStatus(StrEnum):
    """The status of a pack, as it is shown to people."""

    UNKNOWN_HERE = "unknown_here"
    HELD = "held"
    IN_TRANSIT = "in_transit"
    DISPENSED = "dispensed"
    EXPIRED = "expired"
    RECALLED = "recalled"
    SET_ASIDE = "set_aside"
    """Somebody has to check it first: it was too warm, or frozen."""
    SPOILT = "spoilt"
    UNRELEASED = "unreleased"
    """Its maker has not released the lot."""
    RETURNED = "returned"
    LOST = "lost"
    DESTROYED = "destroyed"


_ENDED: Final = {
    PackState.DISPENSED: UnitStatus.DISPENSED,
    PackState.RETURNED: UnitStatus.RETURNED,
    PackState.LOST: UnitStatus.LOST,
    PackState.DESTROYED: UnitStatus.DESTROYED,
}
_BARRED: Final[dict[str, UnitStatus]] = {
    Rejection.LOT_RECALLED.value: UnitStatus.RECALLED,
    Rejection.LOT_EXPIRED.value: UnitStatus.EXPIRED,
    DrugRefusal.PACK_SPOILT.value: UnitStatus.SPOILT,
    DrugRefusal.PACK_HELD.value: UnitStatus.SET_ASIDE,
    DrugRefusal.LOT_UNRELEASED.value: UnitStatus.UNRELEASED,
}
"""By what speaks against giving a pack, the gravest first."""


class UnitAnswer(Value, kw_only=True):
    """The result of verifying a pack, and where the ledger last saw it."""

    verified: bool
    reason: VerifyReason | None
    status: UnitStatus
    holder: bytes = b""
    """Device key of the last known owner; empty if unknown here."""
    last: bytes = b""
    """The transaction that last moved it."""
    by_maker: bool = False
    """Whether a manufacturer took it in as its own; without it nobody vouches for the pack but
    who wrote it down, and a forger can do so too."""
    lot: str = ""
    """As the ledger has it, whatever was asked."""
    like: tuple[str, ...] = ()
    """Serials of packs that an unknown one could mean: a person compares them with the print."""
    recalled_like: tuple[str, ...] = ()
    """Recalled lots that the pack's could be, spelled otherwise: it is not verified before
    somebody has looked."""


class LotReach(Value, kw_only=True):
    """The serial numbers of one lot's packs at one owner, by what became of them."""

    holder: bytes
    held: tuple[str, ...]
    in_transit: tuple[str, ...]
    dispensed: tuple[tuple[str, bytes], ...]
    """Serial and the transaction that handed it out, or a part of it: ``node.drugs.patient_of``
    says to whom, where this may be known."""
    gone: tuple[str, ...] = ()
    """Destroyed, lost, or taken back from a patient."""
    reached: int = 0
    """Of ``dispensed``, how many patients were reached after a recall."""


def pedigree(view: Readable, gtin: str, serial: str) -> tuple[bytes, ...]:
    """The transactions of a pack's life, in order; empty if it is unknown here."""
    rows = PACK_HISTORY_TABLE.scan(view, pack_key(gtin, serial), b"\x00")
    return tuple(row.id for _, row in rows)


def unit_status(view: Readable, gtin: str, serial: str, time_ms: int) -> UnitStatus:
    """A pack's standing at ``time_ms``; what is done outweighs what is due."""
    row = PACK_TABLE.get(view, pack_key(gtin, serial))
    return UnitStatus.UNKNOWN_HERE if row is None else _status(view, gtin, serial, row, time_ms)


def _status(view: Readable, gtin: str, serial: str, row: PackRow, time_ms: int) -> UnitStatus:
    if row.state in _ENDED:
        return _ENDED[row.state]
    barred = {bar.reason.value for bar in bars(view, gtin, serial, row, time_ms)}
    for reason, status in _BARRED.items():
        if reason in barred:
            return status
    return UnitStatus.IN_TRANSIT if row.state is PackState.IN_TRANSIT else UnitStatus.HELD


def stock(view: Readable, holder: bytes) -> tuple[tuple[Pack, str], ...]:
    """Packs that ``holder`` owns and their lots; those in transit are still the sender's."""
    return tuple(
        (Pack(gtin=key[:14].decode("ascii"), serial=key[14:].decode("ascii")), row.lot)
        for key, row in PACK_STOCK_TABLE.scan(view, holder)
    )


def left_in(view: Readable, pack: Pack) -> int:
    """How much is in a pack: tablets, doses. 0 if nobody has said what it holds."""
    opened = OPENED_PACK_TABLE.get(view, pack_key(pack.gtin, pack.serial))
    if opened is not None:
        return opened.left
    product = product_of(view, pack.gtin)
    return product.units if product is not None else 0


def devices_sharing_shelf(view: Readable, device: bytes) -> tuple[bytes, ...]:
    """The devices that share a shelf with ``device``, itself among them."""
    known = member(view, device)
    if known is None:
        return (device,)
    near = (key for key, row in MEMBER_TABLE.scan(view) if key == device or one_shelf(row, known))
    alike = (key for key in near if is_shop(view, key) == is_shop(view, device))
    return tuple(key for key in alike if not are_kept_apart(view, device, key))


def holders_of_lot(view: Readable, gtin: str, lot: str) -> tuple[LotReach, ...]:
    """Every owner that holds a pack of a lot or held it last: whom a recall must reach."""
    found: dict[bytes, dict[PackState, list[tuple[str, bytes]]]] = defaultdict(
        lambda: defaultdict(list)
    )
    for rest, _ in LOT_UNITS.scan(view, lot_key(gtin, lot), b"\x00"):
        serial = rest.decode("ascii")
        row = PACK_TABLE.get(view, pack_key(gtin, serial))
        assert row is not None  # written together
        states = found[row.holder]
        given = [part for part, _ in PACK_PART_TABLE.scan(view, pack_key(gtin, serial), b"\x00")]
        states[PackState.DISPENSED] += [(serial, part) for part in given]
        if row.state is not PackState.DISPENSED or not given:
            states[row.state].append((serial, row.last))
    for _, copy in COPIES.scan(view, gtin.encode("ascii")):
        if copy.lot == lot and copy.left != 0:
            insort(found[copy.holder][PackState.HELD], (copy.serial, b""))
    for serial, name, rival in dispensed_of(view, gtin, lot):
        if rival.refused:
            insort(found[rival.holder][PackState.DISPENSED], (serial, name))
    return tuple(
        LotReach(
            holder=holder,
            held=tuple(serial for serial, _ in states[PackState.HELD]),
            in_transit=tuple(serial for serial, _ in states[PackState.IN_TRANSIT]),
            dispensed=tuple(states[PackState.DISPENSED]),
            gone=tuple(serial for state in GONE for serial, _ in states[state]),
            reached=sum(
                call.reached
                for _, dispensed in states[PackState.DISPENSED]
                if (call := CALLS.get(view, dispensed)) is not None
            ),
        )
        for holder, states in sorted(found.items())
    )


_MISMATCH = {
    (True, False): VerifyReason.NO_MATCH_LOT,
    (False, True): VerifyReason.NO_MATCH_EXPIRY,
    (True, True): VerifyReason.NO_MATCH_LOT_EXPIRY,
}


def verify_unit(
    view: Readable,
    gtin: str,
    serial: str,
    lot: str,
    expiry: int,
    *,
    time_ms: int,
) -> UnitAnswer:
    """Check that a pack's four printed codes match its registration, and that it may be used.

    ``time_ms`` is the time of use, and ``expiry`` is in days since 1970.
    """
    row = PACK_TABLE.get(view, pack_key(gtin, serial))
    if row is None:
        known = next(iter(LOT_TABLE.scan(view, gtin.encode("ascii"))), None) is not None
        reason = VerifyReason.NO_MATCH_SERIAL if known else VerifyReason.GTIN_NOT_FOUND
        return UnitAnswer(
            verified=False,
            reason=reason,
            status=UnitStatus.UNKNOWN_HERE,
            like=units_like(view, gtin, serial),
        )
    status = _status(view, gtin, serial, row, time_ms)
    reason_or_none = _MISMATCH.get((row.lot != lot, row.expiry != expiry))
    recalled = recalled_like(view, gtin, row.lot)
    usable = status in (UnitStatus.HELD, UnitStatus.IN_TRANSIT) and not recalled
    if reason_or_none is None and not usable:
        reason_or_none = VerifyReason.NO_REASON
    return UnitAnswer(
        verified=reason_or_none is None,
        reason=reason_or_none,
        status=status,
        holder=row.holder,
        last=row.last,
        by_maker=row.by_maker and _makes_drugs(view, row.maker),
        lot=row.lot,
        recalled_like=recalled,
    )


def _makes_drugs(view: Readable, device: bytes) -> bool:
    """Whether its credential says so: anybody may call itself the maker of what it takes in."""
    known = member(view, device)
    return known is not None and Role.MANUFACTURER.value in known.roles
