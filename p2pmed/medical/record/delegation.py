"""Asking for leave to read, and giving somebody the right to give it.

Rule of this file: a *delegate* (the guardian of a child, the daughter of an old man) reads and
may grant, in a bounded chain: each link reaches no longer and less deep than the one before, and
is signed by the key of the link before, the first by the patient's own. So a clinic that holds
the keys cannot make itself a guardian. A *request* gives nothing; a grant that names it among its
``refs`` answers it. All are mergeable. Implements
``spec/records.md``, clauses 26.1 to 26.4.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Annotated, Any, Final

import msgspec

from p2pmed.identity.sealing import WRAP_BYTES, public_key_id
from p2pmed.kinds.concerns import Concerns
from p2pmed.kinds.declarations import Family
from p2pmed.kinds.entry_ids import OptionalEntryId
from p2pmed.kinds.fields import period_fault
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Kind, RecordOpening
from p2pmed.kinds.tables import Table
from p2pmed.kinds.traits import TransactionTrait
from p2pmed.ledger.state import Readable, View
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.record.grant_sources import giving
from p2pmed.medical.record.keys.keyring import WRAPPED_BYTES_MAX, WrappedKeys
from p2pmed.medical.record.patients import (
    GRANT_TABLE,
    GrantRow,
    check_about_patient,
    duplicate_reader_fault,
    granted,
    patient_keys,
    readers_fault,
)
from p2pmed.medical.record.proofs import Proof, is_proven, signed_message
from p2pmed.medical.record.scopes import Told
from p2pmed.medical.record.traits import ReadersChange, SealedFor
from p2pmed.wire.codec import ERASABLE, Bytes32, NonNegativeInt, OptionalId, Text, TimeMs, Wire
from p2pmed.wire.hashing import hash_bytes

DELEGATION_DEPTH_MAX: Final = 2
"""Links below the patient's own: the guardian, and the guardian's stand-in."""
DELEGATION_PURPOSE: Final = "FAMRQT"
"""HL7's code for what a family asks; the wrapped keys are bound to it."""
REQUEST_PURPOSE: Final = "request"
REPORTED_READERS_MAX: Final = 4


class AccessDelegate(Wire):
    """``access.delegate``: somebody may read, and grant in the patient's name."""

    grantee_key: Bytes32
    """X25519 public key of the delegate."""
    sign_key: Bytes32
    """Ed25519 public key of the delegate."""
    epoch: NonNegativeInt
    since: TimeMs
    until: TimeMs
    """0: open."""
    depth: Annotated[int, msgspec.Meta(ge=0, lt=DELEGATION_DEPTH_MAX)]
    """Further links that may hang on this one."""
    under: OptionalEntryId
    """The delegation that this one hangs on, or empty: the patient's own word."""
    wrapped: Annotated[bytes, msgspec.Meta(min_length=WRAP_BYTES, max_length=WRAPPED_BYTES_MAX)]
    told: Told
    proof: Proof

    @property
    def words(self) -> list[Any]:
        """What is signed: all but the signature."""
        return [
            self.grantee_key,
            self.sign_key,
            self.epoch,
            self.since,
            self.until,
            self.depth,
            self.under,
            hash_bytes(self.wrapped),
            hash_bytes(self.told),
        ]

    @property
    def fault(self) -> str:
        """See ``Wire.fault``."""
        return period_fault(self.since, self.until)


class AskedOf(WrappedKeys):
    """What a request says to one of those who can answer it."""

    wrapped: Annotated[
        bytes,
        msgspec.Meta(min_length=WRAP_BYTES, max_length=WRAPPED_BYTES_MAX, extra=ERASABLE),
    ]


class AccessRequest(Wire):
    """``access.request``: somebody asks to read."""

    requester_key: Bytes32
    """X25519 public key to which a grant shall be wrapped."""
    purpose: Annotated[str, msgspec.Meta(pattern=r"\A[A-Z]{2,16}\Z")]
    until: TimeMs
    wraps: Annotated[tuple[AskedOf, ...], msgspec.Meta(max_length=REPORTED_READERS_MAX)]
    """Which categories, and a line of words: for the patient, and for those who can answer."""

    @property
    def fault(self) -> str:
        """See ``Wire.fault``."""
        return readers_fault(self.wraps)


class DelegationRow(Wire):
    """State of a delegation; that it may read is the grant of the same id."""

    sign_key: Bytes32
    depth: NonNegativeInt
    since: TimeMs
    until: TimeMs
    under: OptionalId


class RequestRow(Wire):
    """State of a request."""

    author: Bytes32
    requester_key: Bytes32
    purpose: Text
    until: TimeMs
    answer: OptionalId
    """The smallest id of the grants that answer it, or empty."""


DELEGATIONS: Final = Table("delegation", DelegationRow, b"dg")
"""Key: pseudonym (16) + delegation (32)."""
REQUESTS: Final = Table("access_request", RequestRow, b"aq")
"""Key: pseudonym (16) + request (32)."""
_transaction: Final = Family(ordered=False, traits=(SealedFor.NAMED, TransactionTrait.AUTOMATIC))


def delegation_row(view: Readable, patient: bytes, delegation: bytes) -> DelegationRow | None:
    """The delegation of ``patient`` with this id, ended or not, or ``None``."""
    return DELEGATIONS.get(view, patient, delegation)


def delegation_holds(view: Readable, patient: bytes, under: bytes, at_ms: int | None) -> bool:
    """Whether what was given ``under`` a delegation still stands; always, if under none."""
    for _ in range(DELEGATION_DEPTH_MAX + 1):
        if not under:
            return True
        row = delegation_row(view, patient, under)
        grant = GRANT_TABLE.get(view, patient, under)
        if row is None or grant is None or grant.revoked:
            return False
        if at_ms is not None and not (row.since <= at_ms and (not row.until or at_ms < row.until)):
            return False
        under = row.under
    return False


def delegation_fault(
    entry: Entry, row: DelegationRow | None, since: int, until: int
) -> Rejection | None:
    """Why what ``entry`` gives under ``row`` goes too far, if it does."""
    if row is None:
        return Rejection.DELEGATION_UNKNOWN
    longer = bool(row.until) and (not until or until > row.until)
    return Rejection.DELEGATION_EXCEEDED if longer or since < row.since else None


def period_under(
    view: Readable, patient: bytes, under: bytes, period: tuple[int, int]
) -> tuple[int, int]:
    """When leave begins and ends that is given under a delegation: as it does, unless told."""
    row = delegation_row(view, patient, under) if under else None
    if row is None:
        return period
    return max(period[0], row.since), period[1] or row.until


def answer_requests(view: View, entry: Entry) -> None:
    """Note which requests a grant answers: those among its ``refs``."""
    patient = entry.envelope.subject
    for ref in entry.envelope.refs:
        row = REQUESTS.get(view, patient, ref)
        if row is not None:
            answer = min(row.answer or entry.id, entry.id)
            REQUESTS.put(view, msgspec.structs.replace(row, answer=answer), patient, ref)


def _check_delegate(act: Act[AccessDelegate], view: View) -> Rejection | None:
    if fault := check_about_patient(act, view):
        return fault
    body, patient = act.body, act.entry.envelope.subject
    if body.fault:
        return Rejection.MALFORMED
    message = signed_message("delegate", act.context.network, patient, body.words)
    if not body.under:
        current = patient_keys(view, patient)[-1]
        proven = is_proven(current.sign_key, body.proof, message)
        return None if proven else Rejection.PROOF_INVALID
    row = delegation_row(view, patient, body.under)
    if row is None:
        return Rejection.DELEGATION_UNKNOWN
    if body.under not in act.entry.envelope.refs:
        return Rejection.REFERENCE_MISSING
    if not is_proven(row.sign_key, body.proof, message):
        return Rejection.PROOF_INVALID
    if body.depth >= row.depth:
        return Rejection.DELEGATION_EXCEEDED
    return delegation_fault(act.entry, row, body.since, body.until)


@_transaction(
    "access.delegate",
    AccessDelegate,
    _check_delegate,
    concerns=Concerns(opens=granted),
    traits=(ReadersChange.GRANTED,),
)
def base_delegate(act: Act[AccessDelegate], view: View) -> None:
    """Refused unless the patient, or the delegation it hangs on, signed it and reaches at least as
    long and one link deeper.
    """
    body, entry = act.body, act.entry
    patient = entry.envelope.subject
    row = DelegationRow(
        sign_key=body.sign_key,
        depth=body.depth,
        since=body.since,
        until=body.until,
        under=body.under,
    )
    DELEGATIONS.put(view, row, patient, entry.id)
    grant = GrantRow(
        grantee=public_key_id(body.grantee_key),
        grantee_key=body.grantee_key,
        purpose=DELEGATION_PURPOSE,
        epoch=body.epoch,
        since=body.since,
        until=body.until,
        author=entry.author,
        entry=entry.id,
        under=body.under,
        proven=True,
    )
    GRANT_TABLE.put(view, grant, patient, entry.id)


def _check_request(act: Act[AccessRequest], view: View) -> Rejection | None:
    return check_about_patient(act, view) or duplicate_reader_fault(act.body.wraps)


def _requesting(state: Readable, first: bytes, at_ms: int | None) -> Iterator[RecordOpening]:
    """A request opens nothing, but the patient's own clinic must get it."""
    rows = REQUESTS.scan(state, first)
    return (RecordOpening((first + rest)[:16], row.author, "", False) for rest, row in rows)


@_transaction("access.request", AccessRequest, _check_request, concerns=Concerns(opens=_requesting))
def _request(act: Act[AccessRequest], view: View) -> None:
    """Refused unless the patient is registered."""
    body, entry = act.body, act.entry
    row = RequestRow(
        author=entry.author,
        requester_key=body.requester_key,
        purpose=body.purpose,
        until=body.until,
        answer=b"",
    )
    REQUESTS.put(view, row, entry.envelope.subject, entry.id)


KINDS: Final[tuple[Kind[Any], ...]] = (giving(base_delegate), _request)
