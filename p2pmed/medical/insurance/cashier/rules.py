"""Patients' receipts in the ledger: numbered for each device, encrypted, and never changed.

Members see where and when a receipt was issued, for which claim, and whether it was cancelled.
Items and amounts are encrypted: under the claim's key, or else for the facility.
"""

from __future__ import annotations

from enum import StrEnum
from typing import Annotated, Any, Final, TypeAlias

import msgspec

from p2pmed.kinds.concerns import CONCERNS_INVOLVED
from p2pmed.kinds.declarations import transaction
from p2pmed.kinds.entry_ids import EntryId, OptionalEntryId, UndoneEntryId
from p2pmed.kinds.fields import Amount, CodeText, Currency, Day
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind
from p2pmed.kinds.roles import CARE_ROLES
from p2pmed.kinds.tables import Table
from p2pmed.kinds.traits import EffectOnReads, TransactionTrait
from p2pmed.ledger.state import View
from p2pmed.medical.insurance.parties import Readers
from p2pmed.medical.record.traits import HasPublicReason, MedicalTrait, SealedFor
from p2pmed.mesh.colleagues import is_at_facility
from p2pmed.wire.codec import Bytes16, Bytes32, NonNegativeInt, Text, TimeMs, Wire

LINES_MAX: Final = 200
Signed: TypeAlias = Annotated[int, msgspec.Meta(ge=-(2**60), le=2**60)]


class Method(StrEnum):
    """How a patient paid."""

    CASH = "cash"
    """Notes or coins."""
    MOBILE = "mobile"
    """Mobile money."""
    BANK = "bank"
    """A payment card or a bank transfer."""


class PaidLine(Wire):
    """One item. ``listed`` is for one unit, the other amounts are for the line."""

    item: Text
    name: Text
    quantity: NonNegativeInt
    listed: Amount | None
    insurer: Amount
    due: Amount | None
    """The patient's share, or the list price of all units."""
    paid: Signed


class ReceiptContent(Wire):
    """What a receipt says."""

    day: Day
    currency: Currency
    method: Method
    reference: Text
    before: Signed
    """What earlier receipts took for the same visit."""
    certain: bool
    lines: Annotated[tuple[PaidLine, ...], msgspec.Meta(min_length=1, max_length=LINES_MAX)]


class IssueReceipt(Wire):
    """``cashier.receipt``: the author's facility took money from a patient, or gave it back."""

    claim: OptionalEntryId
    visit: Bytes16
    """The same for all receipts of one visit; random for a sale at the counter."""
    once: Bytes16
    """The same for all receipts with one reference of an operator at this place; else random."""
    salt: Bytes16
    """With the claim's key it gives the receipt's."""
    readers: Readers
    sealed: bytes


class CancelReceipt(Wire):
    """``cashier.cancel``: a receipt was a mistake."""

    receipt: UndoneEntryId
    reason: CodeText


class SettleHandOver(Wire):
    """``cashier.settle``: a receipt that does not bear a hand-over's name counts for it."""

    name: Bytes16
    """What this place's receipts call the hand-over."""
    receipt: EntryId
    line: NonNegativeInt
    """The number of the receipt's line that belongs to the hand-over, from 1; 0 if none does."""
    sealed: bytes
    """A ``ReceiptShare``, under a key that is derived from the hand-over's secret name."""


class ReceiptShare(Wire):
    """What a receipt counts for on the bill of a hand-over."""

    currency: Currency
    line: PaidLine


class SettlementRow(Wire):
    """A settlement with its author, to whom its encryption is bound."""

    author: Bytes32
    body: SettleHandOver


class ReceiptRow(Wire):
    """A receipt with its issuer."""

    author: Bytes32
    place: Text
    number: NonNegativeInt
    time: TimeMs
    body: IssueReceipt


class CountRow(Wire):
    """How many receipts a device has issued."""

    count: NonNegativeInt


RECEIPTS: Final = Table("patient_receipt", ReceiptRow, b"Mr")
"""Key: its id (32)."""
COUNTS: Final = Table("receipt_count", CountRow, b"Mq")
"""Key: device (32) + its log's incarnation (16)."""
CANCELLED: Final = Table("receipt_cancelled", CancelReceipt, b"Mx")
"""Key: the receipt's id (32) + the cancellation's (32)."""
SETTLEMENTS: Final = Table("hand_over_settled", SettlementRow, b"Mg")
"""Key: the hand-over's name (16) + the settlement's id (32)."""
SETTLED_BY: Final = Table("receipt_settles", SettlementRow, b"Mi")
"""The same rows. Key: the receipt's id (32) + the settlement's (32)."""


@transaction(
    "cashier.receipt",
    IssueReceipt,
    lambda act, view: Rejection.MALFORMED if act.entry.envelope.subject else None,
    ordered=False,
    everywhere=True,
    roles=CARE_ROLES,
    since=6,
    title="receipt for a payment",
    concerns=CONCERNS_INVOLVED,
    traits=(
        SealedFor.FACILITY,
        EffectOnReads.ADDS,
        TransactionTrait.READ_TO_LOOK_BACK,
        MedicalTrait.COMPARED_APART,
    ),
)
def _issue(act: Act[IssueReceipt], view: View) -> None:
    """It names no patient, and gets the next number of its author's log."""
    entry = act.entry
    log = entry.author + entry.envelope.incarnation  # a restored device forgets its last numbers
    before = COUNTS.get(view, log)
    number = before.count + 1 if before else 1
    COUNTS.put(view, CountRow(number), log)
    row = ReceiptRow(entry.author, act.member.place, number, entry.envelope.wall, act.body)
    RECEIPTS.add(view, row, entry.id)


def _check_own_receipt(act: Act[CancelReceipt] | Act[SettleHandOver], view: View) -> Checked:
    row = RECEIPTS.get(view, act.body.receipt)
    if row is None:
        return Rejection.REFERENCE_MISMATCH
    is_own = row.author == act.entry.author or is_at_facility(view, act.member.place, row.place)
    return None if is_own else Rejection.NOT_THE_PARTY


@transaction(
    "cashier.settle",
    SettleHandOver,
    _check_own_receipt,
    follows=lambda body, state: (body.receipt,),
    ordered=False,
    everywhere=True,
    roles=CARE_ROLES,
    since=12,
    concerns=CONCERNS_INVOLVED,
    title="payment for a hand-over",
    traits=(SealedFor.NAMED, EffectOnReads.ADDS),
)
def _settle(act: Act[SettleHandOver], view: View) -> None:
    """Refused `reference_mismatch` for an unknown receipt, `not_the_party` for one of another
    place.
    """
    row = SettlementRow(act.entry.author, act.body)
    SETTLEMENTS.add(view, row, act.body.name, act.entry.id)
    SETTLED_BY.add(view, row, act.body.receipt, act.entry.id)


KINDS: Final[tuple[Kind[Any], ...]] = (
    _issue,
    _settle,
    Kind(
        name="cashier.cancel",
        body=CancelReceipt,
        check=_check_own_receipt,
        apply=lambda act, view: CANCELLED.add(view, act.body, act.body.receipt, act.entry.id),
        follows=lambda body, state: (body.receipt,),
        ordered=False,
        everywhere=True,
        roles=CARE_ROLES,
        since=6,
        rules="Refused `reference_mismatch` for an unknown receipt, `not_the_party` for one of "
        "another place.",
        title="cancellation of a receipt",
        concerns=CONCERNS_INVOLVED,
        traits=(HasPublicReason(), EffectOnReads.ADDS),
    ),
)
