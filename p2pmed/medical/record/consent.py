"""Leave to read: granted by wrapping keys, ended by a new epoch.

Rule of this file: a grant *is* its wrapped keys; the row in the state only says who was given
them. Which categories they open is not in clear. Grants and their revocation are mergeable:
concurrent revocations all take effect. Implements
``spec/records.md``, clauses 21 to 26.

The epoch rule: after a revocation, new records use keys of its epoch. Where two revocations
were made apart, each may have handed its new keys to the other's ex-reader;
``rotation_due`` says so until a revocation of a newer epoch settles it.

Who may author these says ``record/key_authority.py``: a key from a stranger would be a stranger's
key. All stay visible permanently under their author's signature. What is *proven* carries the
patient's own signature besides (card in hand), and a grant that or a delegate's
(``delegation.py``).
"""

from __future__ import annotations

from collections.abc import Container, Iterable
from enum import StrEnum
from typing import Annotated, Any, Final

import msgspec

from p2pmed.identity.sealing import WRAP_BYTES, public_key_id
from p2pmed.kinds.concerns import ENDING, Concerns
from p2pmed.kinds.declarations import Family
from p2pmed.kinds.entry_ids import OptionalEntryId, UndoneEntryId
from p2pmed.kinds.fields import period_fault
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Kind, always_urgent
from p2pmed.kinds.tables import Table
from p2pmed.kinds.traits import TransactionTrait
from p2pmed.ledger.state import Readable, View
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.record.delegation import (
    answer_requests,
    delegation_fault,
    delegation_holds,
    delegation_row,
)
from p2pmed.medical.record.facilities import current_facility_key, facility_of_key
from p2pmed.medical.record.grant_sources import (
    end_source,
    ended_with_guardians,
    ending,
    ending_with,
    giving,
)
from p2pmed.medical.record.key_authority import is_grantee, is_manager, is_reader
from p2pmed.medical.record.keys.keyring import WRAPPED_BYTES_MAX, WrappedKeys
from p2pmed.medical.record.keys.lost_keys import LostKeys, lost_keys
from p2pmed.medical.record.patients import (
    GRANT_TABLE,
    WRAPS_MAX,
    GrantRow,
    check_about_patient,
    duplicate_reader_fault,
    granted,
    patient_keys,
    readers_fault,
)
from p2pmed.medical.record.proofs import Proof, is_proven, signed_message
from p2pmed.medical.record.scopes import Told
from p2pmed.medical.record.traits import HasPublicReason, ReadersChange, SealedFor
from p2pmed.mesh.expulsions import is_expelled
from p2pmed.mesh.membership import member
from p2pmed.mesh.successors import acts_as_device
from p2pmed.values import Redacted
from p2pmed.wire import cbor, codec
from p2pmed.wire.codec import Bytes16, Bytes32, NonNegativeInt, TimeMs, Wire
from p2pmed.wire.hashing import hash_bytes

EPOCH_PURPOSE: Final = "epoch"
"""What a revocation's wraps to the survivors are bound to."""
GRANT_EPOCH_MAX: Final = 2**30
"""Half of what a revocation can name: no reader can hand on a leave that nobody can end."""


class Purpose(StrEnum):
    """Why somebody reads: codes of HL7's PurposeOfUse."""

    TREATMENT = "TREAT"
    EMERGENCY = "ETREAT"
    PAYMENT = "HPAYMT"
    RESEARCH = "HRESCH"
    PUBLIC_HEALTH = "PUBHLTH"
    FAMILY = "FAMRQT"
    PATIENT = "PATRQT"
    UPKEEP = "HSYSADMIN"
    """Nobody looks: an index is made, a late record is sealed again."""


ReasonCode = Annotated[str, msgspec.Meta(pattern=r"\A[a-z][a-z0-9-]{1,31}\Z")]
PurposeCode = Annotated[str, msgspec.Meta(pattern=r"\A[A-Z]{2,16}\Z")]


class AccessGrant(Wire):
    """``access.grant``: gives one reader the patient's keys of some categories."""

    grantee_key: Bytes32
    """X25519 public key of the reader, whose ``public_key_id`` is the grantee."""
    purpose: PurposeCode
    epoch: Annotated[int, msgspec.Meta(ge=0, le=GRANT_EPOCH_MAX)]
    """The newest epoch among the wrapped keys."""
    since: TimeMs
    until: TimeMs
    """0: open."""
    wrapped: Annotated[bytes, msgspec.Meta(min_length=WRAP_BYTES, max_length=WRAPPED_BYTES_MAX)]
    told: Told
    """Which categories: for managers of the patient's consent."""
    under: OptionalEntryId
    """The delegation by which the author acts, or empty."""
    proof: Proof
    """The patient's signature over ``words``, or the delegate's; or empty."""

    @property
    def words(self) -> list[Any]:
        """The bytes that the patient signs: every field but the signature."""
        return [
            self.grantee_key,
            self.purpose,
            self.epoch,
            self.since,
            self.until,
            hash_bytes(self.wrapped),
            hash_bytes(self.told),
            self.under,
        ]

    @property
    def fault(self) -> str:
        """Check the fields against each other: the invalid one and why, or empty."""
        return period_fault(self.since, self.until)


class AccessRevoke(Wire):
    """``access.revoke``: ends a grant, and gives new keys to the remaining readers."""

    grant: UndoneEntryId
    """Transaction id of the grant, or ``patients.registration_grant``."""
    epoch: Annotated[int, msgspec.Meta(ge=1, le=2**31)]
    wraps: Annotated[tuple[WrappedKeys, ...], msgspec.Meta(max_length=WRAPS_MAX)]
    proof: Proof
    """The patient's, or empty."""

    @property
    def words(self) -> list[Any]:
        """The bytes that the patient signs: every field but the signature."""
        return [self.grant, self.epoch, _hash_wraps(self.wraps)]

    @property
    def fault(self) -> str:
        """Check the fields against each other: the invalid one and why, or empty."""
        return readers_fault(self.wraps)


class AccessRotate(Wire):
    """``access.rotate``: replaces a patient's keys without ending any grant.

    It is written after a lost card or an emergency, for example. With the current key epoch, it
    gives existing readers further keys.
    """

    reason: ReasonCode
    epoch: Annotated[int, msgspec.Meta(ge=0, le=2**31)]
    wraps: Annotated[tuple[WrappedKeys, ...], msgspec.Meta(max_length=WRAPS_MAX)]
    proof: Proof
    """The patient's, or empty."""

    @property
    def words(self) -> list[Any]:
        """The bytes that the patient signs: every field but the signature."""
        return [self.reason, self.epoch, _hash_wraps(self.wraps)]

    @property
    def fault(self) -> str:
        """Check the fields against each other: the invalid one and why, or empty."""
        return readers_fault(self.wraps)


def _hash_wraps(wraps: tuple[WrappedKeys, ...]) -> bytes:
    return hash_bytes(cbor.encode([codec.plain(wrapped) for wrapped in wraps]))


class KeyedRow(Wire):
    """That a transaction hands out keys of an epoch: found without walking a life."""

    epoch: NonNegativeInt


class EpochRow(Wire):
    """State of a patient's newest epoch: the pseudonym's row."""

    epoch: NonNegativeInt
    recipients: tuple[Bytes16, ...]
    """All who were given keys of it by a revocation, in ascending order."""


EPOCHS: Final = Table("epoch", EpochRow, b"ep")
"""Key: pseudonym (16)."""
READER_LEFT: Final = "reader-left"
"""The reason of a rotation that a node makes by itself; it changes no lock."""
EPOCH_KEY_TABLE: Final = Table("epoch_keys", KeyedRow, b"ek")
"""Key: pseudonym (16) + id of what hands out keys of an epoch (32)."""
_transaction: Final = Family(ordered=False, traits=(SealedFor.NAMED, TransactionTrait.AUTOMATIC))


class Grant(Redacted, kw_only=True):
    """One grant of a patient, as the state has it."""

    id: bytes
    row: GrantRow


def grant_row(view: Readable, patient: bytes, grant: bytes) -> GrantRow | None:
    """The grant of ``patient`` with this id, revoked or not, or ``None``."""
    return GRANT_TABLE.get(view, patient, grant)


def patient_grants(view: Readable, patient: bytes) -> list[Grant]:
    """All grants of ``patient`` by id, revoked ones too."""
    return [Grant(id=grant, row=row) for grant, row in GRANT_TABLE.scan(view, patient)]


def grant_in_force(row: GrantRow, at_ms: int) -> bool:
    """Whether a grant holds at ``at_ms`` (milliseconds since 1970)."""
    started = row.since <= at_ms
    return started and not row.revoked and (row.until == 0 or at_ms < row.until)


def active_grants(
    view: Readable, patient: bytes, at_ms: int | None = None, *, inherited: Container[bytes] = ()
) -> list[Grant]:
    """List a patient's access grants that have not ended, or those in force at ``at_ms``.

    A grant ends when it is revoked, with the card, grant or delegation that it came from, and with
    its holder's membership, unless that has a successor. ``inherited`` are revoked devices' keys
    that the caller holds by right.
    """
    every = patient_grants(view, patient)
    if not every:
        return []
    ended = ended_with_devices(view, patient, every, lost_keys(view, inherited))
    if delegated := [n for each in every if each.row.under for n in (each.id, each.row.under)]:
        ended |= ended_with_guardians(view, patient, delegated)
    return [
        grant
        for grant in every
        if (not grant.row.revoked if at_ms is None else grant_in_force(grant.row, at_ms))
        and grant.id not in ended
        and delegation_holds(view, patient, grant.row.under, at_ms)
    ]


def ended_with_devices(
    view: Readable, patient: bytes, every: list[Grant], lost: LostKeys
) -> set[bytes]:
    """Find the ids of a patient's access grants that ended because a device was revoked.

    Those are the grants that revoked devices without a successor held, or that a stolen one passed
    on.
    """
    dead = lost.dead.difference(lost.succeeded)
    held = {each.id for each in every if each.row.grantee in dead}
    return held | _passed_on(view, patient, every, lost)


def _passed_on(view: Readable, patient: bytes, every: list[Grant], lost: LostKeys) -> set[bytes]:
    """What came from a stolen device's grants, but for what its successor has given."""
    stolen = {each.id for each in every if each.row.grantee in lost.distrusted}
    ended = ending_with(view, patient, stolen) if stolen else set()
    authors = ((each.id, member(view, each.row.author)) for each in every if each.id in ended)
    spared = {name for name, by in authors if by and by.box_key in lost.succeeded.values()}
    return ended - spared - ending_with(view, patient, spared) if spared else ended


def current_epoch(view: Readable, patient: bytes) -> int:
    """The epoch whose keys new records use; 0 until the first revocation."""
    row = _epoch_row(view, patient)
    return 0 if row is None else row.epoch


def rotation_due(view: Readable, patient: bytes, lost: LostKeys | None = None) -> bool:
    """Whether a patient's keys must be rotated, as when a former reader holds the newest ones.

    Rotation is also due if the key epoch has no keys.
    It is settled by a newer epoch. A facility's exposed key counts once it has been renewed.
    """
    every, lost = patient_grants(view, patient), lost_keys(view) if lost is None else lost
    ended = ended_with_devices(view, patient, every, lost)
    kept = {each.row.grantee for each in every if not each.row.revoked and each.id not in ended}
    heirs = {key: public_key_id(heir) for key, heir in lost.succeeded.items()}
    kept |= {heirs[each] for each in kept & heirs.keys()}
    kept -= {each for each in kept if each in lost.dead or is_outdated(view, each, lost)}
    return _has_left(view, patient, every, kept, lost)


def _has_left(
    view: Readable, patient: bytes, every: list[Grant], kept: set[bytes], lost: LostKeys
) -> bool:
    """Whether any other reader than those with the keys ``kept`` has the newest keys."""
    gone = [each.row for each in every if each.row.grantee not in kept]
    newest = _epoch_row(view, patient)
    if newest is None:
        return not all(row.revoked for row in gone)
    given = frozenset(newest.recipients)
    if not given or _are_unsafe(view, given, lost):
        return True
    heirs = map(public_key_id, filter(None, (lost.succeeded.get(row.grantee) for row in gone)))
    return not (given - kept).isdisjoint(heirs) or any(
        row.grantee in given or row.epoch >= newest.epoch for row in gone
    )


def _are_unsafe(view: Readable, keys: frozenset[bytes], lost: LostKeys) -> bool:
    return not keys.isdisjoint(lost.dead) or any(is_outdated(view, each, lost) for each in keys)


def successor_is_missing_keys(view: Readable, patient: bytes, lost: LostKeys, at_ms: int) -> bool:
    """Whether a patient's keys changed before the successor of one of her readers was known."""
    newest = _epoch_row(view, patient) if lost.succeeded else None
    for grant in active_grants(view, patient, at_ms) if newest else ():
        if newest and (heir := lost.succeeded.get(grant.row.grantee)):
            shared = current_facility_key(view, facility_of_key(view, grant.row.grantee) or "")
            if (
                public_key_id(heir) not in newest.recipients
                and public_key_id(shared or heir) not in newest.recipients
            ):
                return True
    return False


def is_outdated(view: Readable, key: bytes, lost: LostKeys) -> bool:
    """Whether a facility's encryption key is compromised, and has an uncompromised successor."""
    newest = (
        current_facility_key(view, facility_of_key(view, key) or "") if key in lost.exposed else b""
    )
    return bool(newest and public_key_id(newest) not in lost.exposed | lost.dead)


def request_rotation(view: View, patient: bytes) -> None:
    """Make ``rotation_due`` true after a grant ended without a revocation of its own."""
    if _epoch_row(view, patient) is None:
        EPOCHS.put(view, EpochRow(epoch=0, recipients=()), patient)


def _epoch_row(view: Readable, patient: bytes) -> EpochRow | None:
    return EPOCHS.get(view, patient)


def _check_grant(act: Act[AccessGrant], view: View) -> Rejection | None:
    if fault := check_about_patient(act, view):
        return fault
    body, patient = act.body, act.entry.envelope.subject
    if body.fault:
        return Rejection.MALFORMED
    message = signed_message("grant", act.context.network, patient, body.words)
    if body.under:
        row = delegation_row(view, patient, body.under)
        if row is not None and not is_proven(row.sign_key, body.proof, message):
            return Rejection.PROOF_INVALID
        return delegation_fault(act.entry, row, body.since, body.until)
    if body.proof:
        return None if _is_patients(act, view, "grant") else Rejection.PROOF_INVALID
    return None if is_reader(act, view) else Rejection.NOT_THE_PARTY


def _is_patients(act: Act[Any], view: View, purpose: str) -> bool:
    """Whether the patient signed. The current key only: who found a lost card must not give or
    end leave with it.
    """
    patient = act.entry.envelope.subject
    message = signed_message(purpose, act.context.network, patient, act.body.words)
    return is_proven(patient_keys(view, patient)[-1].sign_key, act.body.proof, message)


def _may_rotate(act: Act[Any], view: View, purpose: str) -> Rejection | None:
    """Why the author may not hand out keys of a new epoch, if so."""
    if act.body.proof:
        return None if _is_patients(act, view, purpose) else Rejection.PROOF_INVALID
    return None if is_manager(act, view) else Rejection.NOT_THE_PARTY


@_transaction(
    "access.grant",
    AccessGrant,
    _check_grant,
    concerns=Concerns(opens=granted),
    title="permission to read a record",
    traits=(ReadersChange.GRANTED,),
)
def base_grant(act: Act[AccessGrant], view: View) -> None:
    """Refused unless the patient is registered, the grant ends after it begins, and the patient or
    a delegate signed it or its author has leave.
    """
    body, entry = act.body, act.entry
    row = GrantRow(
        grantee=public_key_id(body.grantee_key),
        grantee_key=body.grantee_key,
        purpose=body.purpose,
        epoch=body.epoch,
        since=body.since,
        until=body.until,
        author=entry.author,
        entry=entry.id,
        under=body.under,
        proven=bool(body.proof),
    )
    GRANT_TABLE.put(view, row, entry.envelope.subject, entry.id)
    answer_requests(view, entry)


def _check_revoke(act: Act[AccessRevoke], view: View) -> Rejection | None:
    if fault := check_about_patient(act, view) or duplicate_reader_fault(act.body.wraps):
        return fault
    row = grant_row(view, act.entry.envelope.subject, act.body.grant)
    if row is None:
        # Its grant was refused, but records may be sealed under the keys that it hands out.
        has_keys = act.edition >= 8 and act.body.wraps and act.body.grant in act.entry.envelope.refs
        return _may_rotate(act, view, "revoke") if has_keys else Rejection.GRANT_UNKNOWN
    if row.entry not in act.entry.envelope.refs:
        return Rejection.REFERENCE_MISSING
    if act.body.epoch <= row.epoch:
        return Rejection.MALFORMED
    return _may_end(act, view, row)


def _may_end(act: Act[AccessRevoke], view: View, row: GrantRow) -> Rejection | None:
    if _is_against_own_clinic(act, view, row):
        return Rejection.NOT_THE_PARTY
    concerned = acts_as_device(view, act.entry.author, row.author) or is_grantee(
        view, act.member, row
    )
    if concerned and not act.body.wraps and not act.body.proof:
        return None  # one's own word, or one's own leave; it hands out no key
    return _may_rotate(act, view, "revoke")


def _is_against_own_clinic(act: Act[AccessRevoke], view: Readable, row: GrantRow) -> bool:
    """Whether a laptop that was put out ends its clinic's grant. None is before edition 12."""
    is_out = not act.body.proof and is_expelled(view, act.member)
    return is_out and facility_of_key(view, row.grantee) == act.member.place


@_transaction(
    "access.revoke",
    AccessRevoke,
    _check_revoke,
    concerns=ENDING,
    urgent=always_urgent,
    title="end of a permission to read",
    traits=(ReadersChange.REVOKED,),
)
def base_revoke(act: Act[AccessRevoke], view: View) -> None:
    """Refused unless it names a grant of the patient and an epoch newer than its keys, and the
    patient signed it or its author manages the patient's consent; without new keys who gave the
    grant, or was given it, may end it too.
    """
    patient, body = act.entry.envelope.subject, act.body
    if row := grant_row(view, patient, body.grant):
        GRANT_TABLE.put(view, msgspec.structs.replace(row, revoked=True), patient, body.grant)
    begin_epoch(view, act.entry, body.epoch, (each.grantee for each in body.wraps))


def _check_rotate(act: Act[AccessRotate], view: View) -> Rejection | None:
    fault = check_about_patient(act, view) or duplicate_reader_fault(act.body.wraps)
    return fault or _may_rotate(act, view, "rotate")


@_transaction(
    "access.rotate",
    AccessRotate,
    _check_rotate,
    title="change of a record's keys",
    traits=(HasPublicReason(), ReadersChange.REKEYED),
)
def _rotate(act: Act[AccessRotate], view: View) -> None:
    """Refused unless the patient signed it or its author manages the patient's consent."""
    begin_epoch(view, act.entry, act.body.epoch, (each.grantee for each in act.body.wraps))


def begin_epoch(view: View, entry: Entry, epoch: int, holders: Iterable[bytes]) -> None:
    """Note that a transaction hands out keys of an epoch, to the keys with these ids."""
    patient = entry.envelope.subject
    EPOCH_KEY_TABLE.put(view, KeyedRow(epoch=epoch), patient, entry.id)
    recipients = {*holders}
    newest = _epoch_row(view, patient)
    if newest is not None and newest.epoch > epoch:
        return
    if newest is not None and newest.epoch == epoch:
        recipients.update(newest.recipients)
    EPOCHS.put(view, EpochRow(epoch=epoch, recipients=tuple(sorted(recipients))), patient)


KINDS: Final[tuple[Kind[Any], ...]] = (
    giving(base_grant),
    ending(
        base_revoke, lambda act, view: end_source(view, act.entry.envelope.subject, act.body.grant)
    ),
    _rotate,
)
