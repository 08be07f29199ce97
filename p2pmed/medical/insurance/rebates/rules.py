"""Contracts in the ledger: an encrypted offer, and encrypted notes of its two parties.

Members see who has a contract with whom, and when one of them writes. The rules only keep others
from writing, so they hold in any order, and every ledger has the same rows.
"""

from __future__ import annotations

from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds.concerns import Concerns, EntryReach
from p2pmed.kinds.declarations import Family
from p2pmed.kinds.entry_ids import EntryId
from p2pmed.kinds.published_tables import Offers
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind, Member
from p2pmed.kinds.roles import CARE_ROLES, Role, role_texts
from p2pmed.kinds.tables import Table
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.insurance.parties import Readers
from p2pmed.medical.record.traits import SealedFor
from p2pmed.medical.supply.drugs import one_shelf
from p2pmed.mesh.membership import member
from p2pmed.wire.codec import Bytes32, Wire

TRADERS: Final = CARE_ROLES | role_texts(Role.MANUFACTURER, Role.COUNTY)


class RebateOffer(Wire):
    """``rebates.offer``: the author offers to pay another member by encrypted terms."""

    payee: Bytes32
    readers: Readers
    sealed: bytes


class RebateNote(Wire):
    """``rebates.note``: an acceptance, claim, answer, payment or end, encrypted."""

    contract: EntryId
    sealed: bytes


class ContractRow(Wire):
    """An offer and its author."""

    payer: Bytes32
    offer: RebateOffer


class NoteRow(Wire):
    """A note, and the side that wrote it."""

    author: Bytes32
    by_payer: bool
    hlc: Annotated[int, msgspec.Meta(ge=0, le=2**62)]
    sealed: bytes


def _is_answered(view: Readable, contract: bytes) -> bool:
    return any(not note.by_payer for _, note in NOTES.scan(view, contract))


CONTRACTS: Final = Offers("rebate_contract", ContractRow, b"Mc", lambda e: e.payer, _is_answered)
"""Key: the offer's id (32)."""
NOTES: Final = Table("rebate_note", NoteRow, b"Mn")
"""Key: the offer's id (32) + the note's id (32)."""
_transaction: Final = Family(
    ordered=False, everywhere=True, roles=TRADERS, since=6, traits=(SealedFor.NAMED,)
)


def acts_for(state: Readable, device: bytes, party: bytes) -> bool:
    """Whether a device is the party, or stands at its place with a role in common."""
    one: Member | None = member(state, device)
    other = member(state, party)
    return device == party or (one is not None and other is not None and one_shelf(one, other))


def _check_offer(act: Act[RebateOffer], view: View) -> Checked:
    return Rejection.REFERENCE_MISMATCH if act.body.payee == act.entry.author else None


def _parties(body: RebateOffer | RebateNote, state: Readable) -> list[bytes]:
    if isinstance(body, RebateOffer):
        return [body.payee]
    row = CONTRACTS.get(state, body.contract)
    return [row.payer, row.offer.payee] if row else []


_OF_PARTIES: Final = Concerns(reach=EntryReach.INVOLVED, readers=_parties)


@_transaction("rebates.offer", RebateOffer, _check_offer, concerns=_OF_PARTIES)
def _offer(act: Act[RebateOffer], view: View) -> None:
    """Refused `reference_mismatch` if it is addressed to its author."""
    CONTRACTS.add(view, ContractRow(payer=act.entry.author, offer=act.body), act.entry.id)


def _check_note(act: Act[RebateNote], view: View) -> Checked:
    row = CONTRACTS.get(view, act.body.contract)
    if row is None:
        return Rejection.REFERENCE_MISMATCH
    is_party = any(acts_for(view, act.entry.author, e) for e in (row.payer, row.offer.payee))
    return None if is_party else Rejection.NOT_THE_PARTY


@_transaction(
    "rebates.note",
    RebateNote,
    _check_note,
    follows=lambda body, state: (body.contract,),
    concerns=_OF_PARTIES,
)
def _note(act: Act[RebateNote], view: View) -> None:
    """Refused `reference_mismatch` for an unknown contract, `not_the_party` unless the author is
    one of its parties or shares a shelf with one.
    """
    row, author = CONTRACTS.get(view, act.body.contract), act.entry.author
    assert row is not None  # the check has read it
    by_payer = author != row.offer.payee and acts_for(view, author, row.payer)
    note = NoteRow(author, by_payer, act.entry.envelope.hlc, act.body.sealed)
    NOTES.add(view, note, act.body.contract, act.entry.id)


KINDS: Final[tuple[Kind[Any], ...]] = (_offer, _note)
