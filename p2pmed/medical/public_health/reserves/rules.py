"""Transactions of resources: a place's stated need, and an officer's order to transfer goods.

Rule: none of them moves anything. Goods move by the stock book, whose entries name the order.
"""

from __future__ import annotations

from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds.concerns import CONCERNS_INVOLVED, Concerns
from p2pmed.kinds.declarations import Family, refuse_named_patient
from p2pmed.kinds.entry_ids import UndoneEntryId
from p2pmed.kinds.fields import CodeText, Day
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind
from p2pmed.kinds.roles import SUPERVISOR_ROLES
from p2pmed.kinds.tables import NewestWinsRow, Table, put_newest
from p2pmed.ledger.state import View
from p2pmed.medical.supply.stockbook import STOCK_KEEPER_ROLES, answers_for
from p2pmed.wire.codec import Bytes32, Wire

Amount = Annotated[int, msgspec.Meta(ge=0, le=10**9)]
Text = Annotated[str, msgspec.Meta(min_length=1, max_length=256, pattern=r"\A[^\x00-\x1f]*\Z")]


class ResourceNeed(Wire, kw_only=True):
    """``resource.need``: the author's place needs so much a day, and has so much reserved."""

    item: CodeText
    day: Day
    daily: Amount
    reserved: Amount


class ResourceTransfer(Wire, kw_only=True):
    """``resource.transfer``: one place is to send so much of an item to another."""

    item: CodeText
    day: Day
    quantity: Annotated[int, msgspec.Meta(ge=1, le=10**9)]
    source: Text
    target: Text


class ResourceCancel(Wire, kw_only=True):
    """``resource.cancel``: what has not been sent of a transfer will not be."""

    transfer: UndoneEntryId
    reason: Text


class _NeedRow(NewestWinsRow):
    need: ResourceNeed


class TransferRow(Wire):
    """An order, and the device that signed it."""

    order: ResourceTransfer
    by: Bytes32


class _CancelRow(NewestWinsRow):
    reason: Text


NEEDS: Final = Table("resource_need", _NeedRow, b"Qn")
"""Key: place 00 item."""
TRANSFERS: Final = Table("resource_transfer", TransferRow, b"Qt")
"""Key: id of the entry (32)."""
CANCELLED: Final = Table("resource_cancel", _CancelRow, b"Qc")
"""Key: id of the transfer (32)."""
_transaction: Final = Family(ordered=False, since=6)


@_transaction(
    "resource.need",
    ResourceNeed,
    refuse_named_patient,
    roles=STOCK_KEEPER_ROLES,
    concerns=CONCERNS_INVOLVED,
)
def _need(act: Act[ResourceNeed], view: View) -> None:
    """It names no patient, and speaks of its author's place; the newest counts."""
    row = _NeedRow(hlc=act.entry.envelope.hlc, id=act.entry.id, need=act.body)
    put_newest(NEEDS, view, row, f"{act.member.place}\0{act.body.item}".encode())


def _check_transfer(act: Act[ResourceTransfer], view: View) -> Checked:
    body = act.body
    if act.entry.envelope.subject or body.source == body.target:
        return Rejection.MALFORMED
    is_theirs = answers_for(act.member, body.source) and answers_for(act.member, body.target)
    return None if is_theirs else Rejection.NOT_THE_PARTY


@_transaction(
    "resource.transfer",
    ResourceTransfer,
    _check_transfer,
    roles=SUPERVISOR_ROLES,
    concerns=Concerns(to=lambda body: body.source),
)
def _transfer(act: Act[ResourceTransfer], view: View) -> None:
    """Refused `not_the_party` unless the author supervises both places."""
    TRANSFERS.put(view, TransferRow(order=act.body, by=act.entry.author), act.entry.id)


def _check_cancel(act: Act[ResourceCancel], view: View) -> Checked:
    row = TRANSFERS.get(view, act.body.transfer)
    if act.entry.envelope.subject:
        return Rejection.MALFORMED
    if row is None:
        return Rejection.REFERENCE_MISSING
    return None if answers_for(act.member, row.order.source) else Rejection.NOT_THE_PARTY


@_transaction(
    "resource.cancel",
    ResourceCancel,
    _check_cancel,
    follows=lambda body, state: (body.transfer,),
    roles=STOCK_KEEPER_ROLES,
)
def _cancel(act: Act[ResourceCancel], view: View) -> None:
    """Refused `reference_missing` without the transfer, and `not_the_party` unless the author is
    the giver or supervises it.
    """
    row = _CancelRow(hlc=act.entry.envelope.hlc, id=act.entry.id, reason=act.body.reason)
    put_newest(CANCELLED, view, row, act.body.transfer)


KINDS: Final[tuple[Kind[Any], ...]] = (_need, _transfer, _cancel)
