"""Who belongs: the first entry of every author log, and the withdrawal of a credential.

Rule: what a key signed is judged by its place in the order, not by a clock.
A revocation therefore marks the member; entries ordered after it are ``author_revoked``.
It names one credential by its serial number, which a renewed credential survives, or the key
itself, which nothing survives (``identity/revocation.py``).

A revocation may be ordered before the log it speaks of is known here. It is then kept with the
standing of its author, and weighed when the log opens and the revoked device's place is known.

A device that comes with a revoked invitation is *turned away*: what it wrote is kept as lapsed
(``renewals.py``), and counts once a county admits that one device (edition 8).
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Annotated, Any, Final

import msgspec

from p2pmed.errors import CredentialError
from p2pmed.identity.credentials import (
    CREDENTIAL_BYTES_MAX,
    Credential,
    Verify,
    check_chain,
    issuers_in,
    place_covers,
)
from p2pmed.identity.enrolment import VOTE_KEYS_MAX
from p2pmed.identity.keys import unknown_device
from p2pmed.identity.manifest import Manifest
from p2pmed.identity.revocation import (
    EVERY_SERIAL,
    Revocation,
    RevocationFacts,
    RevocationReason,
    may_revoke,
)
from p2pmed.kinds.declarations import transaction
from p2pmed.kinds.entry_ids import OptionalEntryId
from p2pmed.kinds.fields import FieldFault, check_optional_id
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind, Member, always_urgent
from p2pmed.kinds.roles import SUPERVISOR_ROLES, Role, role_texts
from p2pmed.kinds.tables import Table
from p2pmed.kinds.traits import NotSealed, TransactionTrait
from p2pmed.ledger.state import Readable, View
from p2pmed.limits import CREDENTIAL_CHAIN_MAX
from p2pmed.mesh.root_tables import is_retired, note_top
from p2pmed.quorum.possession import ProvenKey, is_proven
from p2pmed.values import replace
from p2pmed.wire import cose
from p2pmed.wire.codec import Bytes16, Bytes32, NonNegativeInt, OptionalId, Text, TimeMs, Wire

__all__ = [
    "KINDS",
    "MEMBER_TABLE",
    "CredentialOpener",
    "Incarnation",
    "LogOpen",
    "Revocation",
    "device_incarnations",
    "forget_revocations",
    "is_cut_off",
    "is_withdrawn",
    "may_withdraw",
    "member",
    "member_of",
    "proves_keys",
    "revocation_facts",
    "vote_keys",
]

INVITATION: Final = "invitation"
"""The name in an invitation's credential."""
ADMIT: Final = "credential.admit"
ADMITS_SINCE: Final = 8
APART_SINCE: Final = 14
"""The edition from which a clinic's further laptop needs an admission to act for it."""
ORDERLY: Final = (RevocationReason.AFFILIATION_ENDED, RevocationReason.SUPERSEDED)
"""The reasons for a revocation that cast no doubt on what the device did before."""
CHAINS_CACHED_MAX: Final = 1_024
"""Verified chains remembered, so that a log is checked once and not on each overlay."""


class LogOpen(Wire):
    """``log.open``: the first entry of a device's transaction log; it proves who the device is."""

    chain: Annotated[
        tuple[Annotated[bytes, msgspec.Meta(max_length=CREDENTIAL_BYTES_MAX)], ...],
        msgspec.Meta(min_length=1, max_length=CREDENTIAL_CHAIN_MAX),
    ]
    """Credentials, the one issued by a root first, this device's own last."""
    previous: Annotated[bytes, msgspec.Meta(max_length=16)]
    """The device's incarnation before this one, or empty."""
    previous_seq: NonNegativeInt
    previous_head: OptionalEntryId
    """Id of the last entry known of that incarnation, or empty."""
    box_key: Bytes32
    """X25519 key to which others wrap; the device's own signed word."""
    vote_keys: Annotated[tuple[ProvenKey, ...], msgspec.Meta(max_length=VOTE_KEYS_MAX)]
    """Ed25519 keys for the coming epochs, in order, each proven to be this device's."""
    boot: NonNegativeInt
    """How often this device has opened a log."""

    def __post_init__(self) -> None:
        check_optional_id("previous_head", self.previous_head)
        if len(self.previous) not in (0, 16):
            raise FieldFault.of("previous", "neither empty nor 16 bytes")


class Incarnation(Wire):
    """One log of a device, as its first entry told."""

    opened_by: Bytes32
    previous: Annotated[bytes, msgspec.Meta(max_length=16)]
    previous_seq: NonNegativeInt
    previous_head: OptionalId
    vote_keys: tuple[Bytes32, ...]
    boot: NonNegativeInt
    time: TimeMs


class CredentialAdmit(Wire):
    """``credential.admit``: one credential holds, though its invitation was revoked."""

    device: Bytes32
    serial: Bytes16


class _RejectedRow(Wire):
    chain: tuple[bytes, ...]


class _Revoked(Wire):
    """A revocation or an admission, with the standing of its author at that time."""

    id: Bytes32
    roles: tuple[Text, ...]
    place: Text
    issuer: Bytes32


class FirstLaptop(Wire):
    """The first device that has started from a kit; empty until one has."""

    device: OptionalId


class Move(Wire):
    """The place in a device's credential, and that of the clinic which the device has joined."""

    enrolled: Text
    place: Text


class _Distrusted(Wire):
    """The key says it all."""


class _Retired(Wire):
    """The key says it all."""


class _NeedsAdmission(Wire):
    hlc: Annotated[int, msgspec.Meta(ge=0, le=2**62)]


_NEEDS_ADMISSION: Final = Table("needs_admission", _NeedsAdmission, b"cN")
"""Key: device key (32)."""
_RETIRED: Final = Table("retired_device", _Retired, b"cO")
"""Key: device key (32)."""
_DISTRUSTED: Final = Table("distrusted_device", _Distrusted, b"cD")
"""Key: device key (32)."""
NAMED_KITS: Final = Table("named_kit", FirstLaptop, b"cK")
"""Key: a kit that is named as a device's successor (32): ``successors.py``."""
MEMBER_TABLE: Final = Table("member", Member, b"mb")
"""Key: device key (32)."""
MOVES: Final = Table("moved_device", Move, b"cM")
"""Key: device key (32). ``colleagues.py`` writes it."""
_REVOKED: Final = Table("revocation", _Revoked, b"cr")
"""Key: device key (32) + revoking device (32) + serial (16)."""
_ADMITTED: Final = Table("admitted_credential", _Revoked, b"cA")
"""Key: device key (32) + serial (16) + admitting device (32)."""
_REJECTED: Final = Table("turned_away", _RejectedRow, b"cT")
"""Key: device key (32)."""
_INCARNATIONS: Final = Table("incarnation", Incarnation, b"in")
"""Key: device key (32) + incarnation (16)."""


class CredentialOpener:
    """Verifies a device's credential chain: the ``Member`` that it proves, or ``None``.

    It keeps a bounded cache of verified chains, and does not check expiry.
    """

    def __init__(
        self, manifest: Manifest, network_id: bytes, *, verify: Verify = cose.verify
    ) -> None:
        self._manifest = manifest
        self._network_id = network_id
        self._verify = verify
        self._known: dict[tuple[tuple[bytes, ...], bytes], Member | None] = {}

    def __call__(self, chain: tuple[bytes, ...], device: bytes) -> Member | None:
        """The member, if ``chain`` leads from a root of the network to ``device`` (32 bytes)."""
        question = (chain, device)
        if question not in self._known:
            if len(self._known) >= CHAINS_CACHED_MAX:
                self._known.clear()
            self._known[question] = self._open(chain, device)
        return self._known[question]

    def _open(self, chain: tuple[bytes, ...], device: bytes) -> Member | None:
        try:
            leaf = check_chain(
                chain,
                manifest=self._manifest,
                network_id=self._network_id,
                at_ms=None,
                verify=self._verify,
            )
        except CredentialError:
            return None
        if leaf.subject != device:
            return None  # somebody else's chain, replayed
        return member_of(leaf)


def member_of(credential: Credential) -> Member:
    """What a ledger remembers of a credential."""
    return Member(
        name=credential.name,
        roles=tuple(role.value for role in credential.roles),
        place=credential.place,
        box_key=credential.box_key,
        issuer=credential.issuer,
        serial=credential.serial,
        not_after=credential.not_after,
    )


def member(view: Readable, device: bytes) -> Member | None:
    """What this ledger knows of the device with this key."""
    return MEMBER_TABLE.get(view, device)


def as_enrolled(view: Readable, device: bytes, known: Member) -> Member:
    """A member at the place in its credential: joining a clinic changes nobody's power over it."""
    move = MOVES.get(view, device)
    return replace(known, place=move.enrolled) if move and move.place == known.place else known


def _as_moved(view: Readable, device: bytes, shown: Member) -> Member:
    move = MOVES.get(view, device)
    return replace(shown, place=move.place) if move and move.enrolled == shown.place else shown


def device_names(view: Readable, devices: Iterable[bytes]) -> str:
    """The devices' names."""
    return ", ".join(m.name if (m := member(view, e)) else unknown_device(e) for e in devices)


def device_incarnations(view: Readable, device: bytes) -> dict[bytes, Incarnation]:
    """The logs that a device has opened, by incarnation."""
    return dict(_INCARNATIONS.scan(view, device))


def vote_keys(view: Readable, device: bytes, incarnation: bytes) -> tuple[bytes, ...]:
    """The vote keys that a log published, in order of use; empty if it is unknown."""
    row = _INCARNATIONS.get(view, device, incarnation)
    return row.vote_keys if row else ()


def may_withdraw(author: bytes, author_member: Member, issuer: bytes, place: str) -> bool:
    """Whether ``author`` issued something at ``place`` itself, or supervises that place."""
    supervises = not SUPERVISOR_ROLES.isdisjoint(author_member.roles)
    return author == issuer or (supervises and place_covers(author_member.place, place))


def proves_keys(body: LogOpen, network: bytes, device: bytes) -> bool:
    """Whether ``device`` has the secret halves of the vote keys that its log publishes."""
    return all(
        is_proven(published, network=network, ledger=b"", device=device)
        for published in body.vote_keys
    )


def revocation_facts(key: bytes, known: Member) -> RevocationFacts:
    """What bears on revoking, of the member with this key."""
    return RevocationFacts(key=key, roles=known.roles, place=known.place, issuer=known.issuer)


def is_withdrawn(view: Readable, device: bytes, shown: Member) -> bool:
    """Whether a revocation that holds speaks of this credential, whatever log is here."""
    target = revocation_facts(device, as_enrolled(view, device, shown))
    for rest, row in _REVOKED.scan(view, device):
        author, serial = rest[:32], rest[32:]
        if serial not in (EVERY_SERIAL, shown.serial):
            continue
        revoker = RevocationFacts(key=author, roles=row.roles, place=row.place, issuer=row.issuer)
        if may_revoke(revoker, target):
            return True
    return False


def is_revoked(view: Readable, device: bytes) -> bool:
    """Whether this ledger knows the device, and has revoked its credential."""
    known = member(view, device)
    return known is not None and known.revoked


def is_distrusted(view: Readable, device: bytes) -> bool:
    """Whether a device was revoked as untrusted, such as stolen, rather than retired in order.

    Ledgers record that from edition 9 on.
    """
    return _DISTRUSTED.get(view, device) is not None and is_revoked(view, device)


def has_left_in_order(view: Readable, device: bytes) -> bool:
    """Whether a device was revoked for an orderly reason, under rules by which that means that
    nothing of it is missing: from edition 10 on.
    """
    return _RETIRED.get(view, device) is not None and is_revoked(view, device)


def revocations_of(view: Readable, device: bytes) -> list[bytes]:
    """The ids of all transactions that revoked the device: a province repeats a county's."""
    return [row.id for _, row in _REVOKED.scan(view, device)]


def all_revocations(view: Readable) -> Iterator[tuple[bytes, bytes]]:
    """Each revocation's device and id, also where it could not be weighed yet."""
    return ((key[:32], row.id) for key, row in _REVOKED.scan(view))


def revocation_of(view: Readable, device: bytes) -> bytes:
    """The id of a transaction that revoked the device; empty if none did."""
    return next((row.id for _, row in _REVOKED.scan(view, device)), b"")


def is_cut_off(view: Readable, device: bytes, shown: Member, chain: Sequence[bytes]) -> bool:
    """Whether who issued ``shown`` was revoked before its device wrote here under it.

    A thief of a county's key can write any date on a credential, and cannot have had a log of that
    device ordered before the theft was known.
    """
    known = member(view, device)
    if known is not None and not known.revoked and known.serial == shown.serial:
        return False
    links = _withdrawn_issuers(view, chain)
    return bool(links) and not (_is_invitation(links, shown) and _is_admitted(view, device, shown))


def _withdrawn_issuers(view: Readable, chain: Sequence[bytes]) -> list[Credential]:
    return [link for link in issuers_in(chain) if is_withdrawn(view, link.subject, member_of(link))]


def _is_invitation(links: Sequence[Credential], shown: Member) -> bool:
    """Whether ``links`` is nothing but the invitation that issued ``shown``."""
    return [(link.name, link.subject) for link in links] == [(INVITATION, shown.issuer)]


def _is_admitted(view: Readable, device: bytes, shown: Member) -> bool:
    return any(
        may_revoke(
            RevocationFacts(key=author, roles=row.roles, place=row.place, issuer=row.issuer),
            revocation_facts(device, shown),
        )
        for author, row in _ADMITTED.scan(view, device, shown.serial)
    )


def is_turned_away(view: Readable, device: bytes) -> bool:
    """Whether a device is refused only because its invitation was revoked before it was known."""
    row = _REJECTED.get(view, device)
    known = member(view, device) if row else None
    if row is None or known is None or not known.revoked:
        return False
    has_ended = is_withdrawn(view, device, known) or is_retired(view, row.chain)
    return not has_ended and _is_invitation(_withdrawn_issuers(view, row.chain), known)


def _has_ended(act: Act[LogOpen], view: View) -> bool:
    device, shown, chain = act.entry.author, act.member, act.body.chain
    if is_cut_off(view, device, shown, chain):
        return True
    return is_withdrawn(view, device, shown) or is_retired(view, chain)


def _check_open(act: Act[LogOpen], view: View) -> Checked:
    if act.entry.seq != 0:
        return Rejection.MALFORMED
    if not proves_keys(act.body, act.context.network, act.entry.author):
        return Rejection.VOTE_KEY_UNPROVEN
    known = member(view, act.entry.author)
    if known is not None and _has_ended(act, view):
        return Rejection.AUTHOR_REVOKED
    return None  # if unknown, it is noted as revoked: what follows says so, not "unknown"


def _apply_open(act: Act[LogOpen], view: View) -> None:
    body, device = act.body, act.entry.author
    known, shown, ended = member(view, device), act.member, _has_ended(act, view)
    if known is not None and not known.revoked and known.not_after > shown.not_after:
        shown = known  # an older credential shown again takes nothing back
    else:
        note_top(view, device, body.chain)
    revoked = ended if shown is act.member else is_withdrawn(view, device, shown)
    row = msgspec.structs.replace(shown, box_key=body.box_key, revoked=revoked)
    MEMBER_TABLE.put(view, _as_moved(view, device, row), device)
    _note_first_laptop(view, device, row)
    # A device has several logs, which may be executed in any order.
    if known is None or needs_admission_since(view, device):
        note_needs_admission(act, view, device)
    may_wait = ended and shown is act.member and act.edition >= ADMITS_SINCE
    if may_wait and _is_invitation(_withdrawn_issuers(view, body.chain), shown):
        _REJECTED.put(view, _RejectedRow(body.chain), device)
    opened = Incarnation(
        opened_by=act.entry.id,
        previous=body.previous,
        previous_seq=body.previous_seq,
        previous_head=body.previous_head,
        vote_keys=tuple(published.key for published in body.vote_keys),
        boot=body.boot,
        time=act.context.time_ms,
    )
    _INCARNATIONS.put(view, opened, device, act.entry.log_key.incarnation)


def note_needs_admission(act: Act[Any], view: View, device: bytes) -> None:
    """Record that from this entry on, a clinic's laptop has no rights by its place alone."""
    who = member(view, device)
    if act.edition < APART_SINCE or who is None or Role.CLINIC.value not in who.roles:
        return
    hlc = act.entry.envelope.hlc
    if not 0 < needs_admission_since(view, device) <= hlc:
        _NEEDS_ADMISSION.put(view, _NeedsAdmission(hlc), device)


def needs_admission_since(view: Readable, device: bytes) -> int:
    """When a clinic's laptop began, or was refused, by the hybrid clock; 0 if before edition 14."""
    row = _NEEDS_ADMISSION.get(view, device)
    return row.hlc if row else 0


def _note_first_laptop(view: View, device: bytes, row: Member) -> None:
    """Whoever finds a used kit and its slip later succeeds nobody."""
    kit = NAMED_KITS.get(view, row.issuer)
    if kit is not None and not kit.device and not row.revoked:
        NAMED_KITS.put(view, FirstLaptop(device), row.issuer)


def _check_revoke(act: Act[Revocation], view: View) -> Checked:
    device = act.body.subject
    target = member(view, device)
    if target is None:
        return None  # kept until the log opens: a revocation must not be lost by arriving early
    enrolled = as_enrolled(view, device, target)
    if not may_revoke(
        revocation_facts(act.entry.author, act.member), revocation_facts(device, enrolled)
    ):
        return Rejection.ISSUER_NOT_ABOVE
    return None


@transaction(
    "credential.revoke",
    Revocation,
    _check_revoke,
    urgent=always_urgent,
    everywhere=True,
    traits=(TransactionTrait.PROVINCE_WIDE,),
)
def base_revoke(act: Act[Revocation], view: View) -> None:
    """Refused `issuer_not_above` unless the author is the device itself, issued the credential, or
    supervises the device's roles in its place. Repeating it changes nothing; one that comes before
    the log it speaks of is weighed when that log opens.
    """
    device, serial, author = act.body.subject, act.body.serial, act.member
    row = _Revoked(id=act.entry.id, roles=author.roles, place=author.place, issuer=author.issuer)
    _REVOKED.put(view, row, device, act.entry.author, serial)
    target = member(view, device)
    if target is not None and serial in (EVERY_SERIAL, target.serial):
        MEMBER_TABLE.put(view, msgspec.structs.replace(target, revoked=True), device)


def revoke_with_reason(act: Act[Revocation], view: View) -> None:
    base_revoke.apply(act, view)
    if act.body.reason not in ORDERLY:
        _DISTRUSTED.put(view, _Distrusted(), act.body.subject)


def revoke_or_retire(act: Act[Revocation], view: View) -> None:
    revoke_with_reason(act, view)
    if act.body.reason in ORDERLY:
        _RETIRED.put(view, _Retired(), act.body.subject)


def _check_admit(act: Act[CredentialAdmit], view: View) -> Checked:
    device = act.body.device
    target = member(view, device)
    if target is None or may_revoke(
        revocation_facts(act.entry.author, act.member), revocation_facts(device, target)
    ):
        return None
    return Rejection.ISSUER_NOT_ABOVE


@transaction(
    ADMIT,
    CredentialAdmit,
    _check_admit,
    roles=role_texts(Role.AUTHORITY, Role.COUNTY),
    urgent=always_urgent,
    everywhere=True,
    since=ADMITS_SINCE,
)
def _admit(act: Act[CredentialAdmit], view: View) -> None:
    """Refused `issuer_not_above` unless the author may revoke the device. It undoes no revocation
    of the device itself, nor of a key above its invitation. One that comes before the device's log
    is weighed when that log opens.
    """
    device, serial, author = act.body.device, act.body.serial, act.member
    row = _Revoked(id=act.entry.id, roles=author.roles, place=author.place, issuer=author.issuer)
    _ADMITTED.put(view, row, device, serial, act.entry.author)
    target = member(view, device)
    if target is not None and target.serial == serial and is_turned_away(view, device):
        MEMBER_TABLE.put(view, msgspec.structs.replace(target, revoked=False), device)
        _REJECTED.delete(view, device)


def forget_revocations(view: View, authors: Collection[bytes]) -> None:
    """Take back what ``authors`` revoked: they never had the power to."""
    targets = []
    for key, _ in list(_REVOKED.scan(view)):
        device, author = key[:32], key[32:64]
        if author in authors:
            _REVOKED.delete(view, key)
            targets.append(device)
    for device in dict.fromkeys(targets):
        known = member(view, device)
        if known is not None and device not in authors:
            revoked = is_withdrawn(view, device, known)
            MEMBER_TABLE.put(view, msgspec.structs.replace(known, revoked=revoked), device)


_OPEN: Final = Kind(
    name="log.open",
    body=LogOpen,
    check=_check_open,
    apply=_apply_open,
    ordered=False,
    since=3,
    rules="Refused `author_unknown` if the credential chain does not lead from the authority "
    "to this device, `author_revoked` if that credential was revoked, or one above it before the "
    "device had a log here, `malformed` if it is not the first entry of its log, "
    "`vote_key_unproven` if a vote key did not sign for this device.",
    traits=(TransactionTrait.AUTOMATIC, NotSealed.PUBLIC),
)

KINDS: Final[tuple[Kind[Any], ...]] = (_OPEN, _admit)
"""``colleagues.py`` completes the revocation, and lists it."""
