"""Finds drug packs that were dispensed but that the local ledger still counts as in stock.

Another ledger decides them, they came after their device's revocation, or they await a renewal.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Final

from p2pmed.functions.desk import Desk
from p2pmed.functions.views import Row, View
from p2pmed.ledger.state import VerdictStatus
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.supply.drugs.queries import devices_sharing_shelf
from p2pmed.medical.supply.drugs.rows import PACK_TABLE, PackRow, PackState, pack_key
from p2pmed.mesh.machines.villages import COUNTY_ROLES
from p2pmed.mesh.membership import member
from p2pmed.mesh.outcomes import entries_after_end
from p2pmed.mesh.renewals import all_lapsed, is_lapsed
from p2pmed.sentences import say
from p2pmed.values import Value

if TYPE_CHECKING:
    from p2pmed.node.desk import NodeDesk

BY_LOST_DEVICE: Final = say(
    "It may have been handed out: a computer that was lost wrote so, and that entry does not count."
)


def _rows(desk: Desk, entry: Entry) -> Iterator[Row]:
    body = desk.body(entry)
    yield "pack_handover", getattr(body, "gtin", ""), getattr(body, "serial", "")


HANDOVERS: Final = View(
    name="pack hand-overs",
    tables={"pack_handover": "gtin TEXT, serial TEXT"},
    indexes=("pack_handover (gtin, serial)",),
    kinds=("drug.dispense", "drug.part"),
    transaction=_rows,
    kept_only=True,
)


def dispensed_elsewhere(desk: Desk, gtin: str, serial: str, row: PackRow | None) -> list[Entry]:
    """Find records that another facility dispensed a drug pack still counted as in stock.

    Dispensings of parts of the pack count too.
    A county executes its villages' hand-overs, so it has none to look for.
    This ledger stores them, but has not applied them.
    """
    state = desk.state()
    if (
        row is None
        or row.state is not PackState.HELD
        or row.holder in devices_sharing_shelf(state, desk.key)
    ):
        return []
    if (me := member(state, desk.key)) is None or not COUNTY_ROLES.isdisjoint(me.roles):
        return []
    sql, shelf = (
        "SELECT key FROM pack_handover WHERE gtin = ? AND serial = ?",
        devices_sharing_shelf(state, row.holder),
    )
    found = (desk.find(name) for (name,) in desk.views.query(HANDOVERS, sql, (gtin, serial)))
    return [
        each
        for each in found
        if each and each.author in shelf and desk.verdict_status(each) is VerdictStatus.ELSEWHERE
    ]


class LateHandOver(Value, kw_only=True):
    """A dispensing record that arrived from a device after that device was revoked.

    Either staff or a thief wrote it.
    """

    entry: Entry
    gtin: str
    serial: str
    lot: str
    is_open: bool
    """Whether it is of a whole pack that the ledger has on the shelf, without a later step."""


def _doubt_about(desk: Desk, hand_over: bytes) -> str:
    """Say why a pack is still counted in spite of a late hand-over."""
    if is_lapsed(desk.state(), hand_over):
        return say(
            "It was handed out when the credential had expired; that counts after the renewal."
        )
    return BY_LOST_DEVICE


def _not_counted(desk: NodeDesk, device: bytes) -> list[Entry]:
    late = [*entries_after_end(desk.state(), desk.logs, device, HANDOVERS.kinds)]
    lapsed = (desk.find(name) for name, row in all_lapsed(desk.state()) if row.author == device)
    return late + [each for each in lapsed if each and each.kind in HANDOVERS.kinds]


def late_hand_overs(desk: NodeDesk, shelf: Sequence[bytes]) -> Iterator[LateHandOver]:
    """Find the drug dispensing records that were ignored for a revoked or expired computer."""
    state = desk.state()
    for device in shelf:
        for entry in _not_counted(desk, device):
            body = desk.body(entry)
            gtin, serial = getattr(body, "gtin", ""), getattr(body, "serial", "")
            row = PACK_TABLE.get(state, pack_key(gtin, serial)) if gtin and serial else None
            if row is None or row.holder not in shelf:
                continue
            # One that is decided elsewhere has not taken its pack from this ledger's stock either.
            if desk.receipt(entry.id).verdict.status is not VerdictStatus.APPLIED:
                last = desk.find(row.last)
                is_open = entry.kind == "drug.dispense" and row.state is PackState.HELD
                is_open &= last is None or last.envelope.hlc < entry.envelope.hlc
                yield LateHandOver(
                    entry=entry, gtin=gtin, serial=serial, lot=row.lot, is_open=is_open
                )


def dispensed_by_lost_device(desk: NodeDesk, gtin: str, serial: str) -> dict[bytes, str]:
    """Find a pack's hand-overs by revoked or expired computers, each with its warning."""
    late = late_hand_overs(desk, devices_sharing_shelf(desk.state(), desk.key))
    found = (e.entry.id for e in late if e.is_open and (e.gtin, e.serial) == (gtin, serial))
    return {each: _doubt_about(desk, each) for each in found}
