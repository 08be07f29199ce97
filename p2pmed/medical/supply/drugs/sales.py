"""Packs that are sold at the counter. A sale has no patient, so a name of its own stands in."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING

from p2pmed.errors import Conflict
from p2pmed.functions.desk import Desk
from p2pmed.medical.supply.drugs import dispensed_packs
from p2pmed.medical.supply.drugs.codes import PackCode
from p2pmed.medical.supply.drugs.pack_disposal import ReturnPack
from p2pmed.medical.supply.drugs.pack_trace import pack_recipient
from p2pmed.medical.supply.drugs.rows import PACK_TABLE, pack_key
from p2pmed.medical.supply.drugs.unlinkable_dispense import HandOver, is_for_customer
from p2pmed.sentences import say
from p2pmed.wire.codec import Wire

if TYPE_CHECKING:
    from p2pmed.medical.context import Records


def lot_of_pack(desk: Desk, code: PackCode) -> str:
    """The lot that the ledger has for a scanned pack; empty if it does not know the pack."""
    row = PACK_TABLE.get(desk.state(), pack_key(code.gtin, code.serial)) if code.serial else None
    return row.lot if row else ""


def pack_sale(node: Records, name: bytes, pack: PackCode) -> Wire:
    """The transaction that sells a pack. Raises ``Conflict`` if the ledger would refuse it."""
    body = dispensed_packs.written(node, name, pack).body
    if not (verdict := node.desk.held_back.verdict(body, name)).applied:
        raise Conflict(say("a pack cannot be handed out: {0}", node.desk.meaning(verdict.code)))
    return body


def is_sale(desk: Desk, dispensed: bytes) -> bool:
    """Whether a transaction of this place sold a pack at the counter, to nobody by name."""
    entry = desk.find(dispensed)
    if entry is None or not isinstance(body := desk.body(entry), HandOver):
        return False
    is_named = body.note or body.happened or is_for_customer(body, entry.envelope.subject)
    return not is_named and pack_recipient(desk, entry) is None


def sales_undone(desk: Desk, names: Iterable[bytes]) -> list[ReturnPack]:
    """The transactions that put back the packs which were sold under these names."""
    sold = (desk.body(entry) for name in names for entry in desk.about(name))
    return [
        ReturnPack(gtin=each.gtin, serial=each.serial, reason="undone", on_counter=True, part=b"")
        for each in sold
        if isinstance(each, HandOver)
    ]
