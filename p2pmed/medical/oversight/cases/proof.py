"""One record's proof in one file: for a court's expert with public keys and no copy of anything.

It leads from the network's manifest to the ledger's founders, by handovers through every change
of members to the seats that made one block final, from there by Merkle paths to one signed
transaction and its verdict, and from its signature back to the manifest by its author's
credentials. It may add a county's anchor (a second ledger that vouches for the block), and, at
the word of a holder of the patient's keys, the content with the salt that proves its commitment.

Rules:

* Nothing in a file is taken on trust, every byte of it is covered by a signature or a hash, and
  one byte changed is a refusal. Only the network's id must be known from elsewhere.
* What is not proven is part of the answer (``Checked.limits``): a proof that says less than
  people think is worse than none.

Byte-exact: ``spec/proof.md``.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Annotated, Any, Final, Literal

import msgspec

from p2pmed.consensus.interface import header_digest
from p2pmed.errors import CredentialError, DecodeError
from p2pmed.identity.credentials import Credential
from p2pmed.identity.manifest import MANIFEST_BYTES_MAX
from p2pmed.identity.retired_roots import unwrap
from p2pmed.identity.roots import SignedRootStatement
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.roles import Role, role_texts
from p2pmed.ledger.genesis import ledger_id
from p2pmed.ledger.light import check_placed
from p2pmed.ledger.state import APPLIED
from p2pmed.ledger.transaction import Entry, open_entry
from p2pmed.limits import ENTRY_BYTES_MAX, RECORD_BYTES_MAX
from p2pmed.medical.record.patients import PatientRegister
from p2pmed.medical.record.records import RecordAdd, RecordAmend
from p2pmed.medical.record.sealed_body import SealedContent, commitment
from p2pmed.mesh.copies import entries_taken_by
from p2pmed.mesh.county import ANCHOR_TYPE, Anchor
from p2pmed.mesh.ground import Ground
from p2pmed.mesh.proofs import Anchored as Anchored
from p2pmed.mesh.proofs import Chain as Chain
from p2pmed.mesh.proofs import Ordered as Ordered
from p2pmed.quorum.certificate import VerifySignature
from p2pmed.values import Redacted, replace
from p2pmed.wire import codec, cose
from p2pmed.wire.codec import Bytes32, Wire

PROOF_BYTES_MAX: Final = RECORD_BYTES_MAX + 32 * 1024 * 1024
COUNTY_ROLES: Final = role_texts(Role.COUNTY, Role.HOSPITAL)
_ARRAY_OF_SEVEN: Final = b"\x87"

_SEALED: Final[dict[str, type[Any]]] = {
    "record.add": RecordAdd,
    "record.amend": RecordAmend,
    "patient.register": PatientRegister,
}
"""Kinds whose body holds a sealed resource."""


class Opened(Wire):
    """What the transaction commits to, shown by somebody who could read it."""

    salt: Bytes32
    resource: Annotated[bytes, msgspec.Meta(max_length=RECORD_BYTES_MAX)]


class RecordProof(Wire):
    """The file."""

    format: Literal["p2pmed/1 proof"]
    manifest: Annotated[bytes, msgspec.Meta(max_length=MANIFEST_BYTES_MAX)]
    record: Ordered
    anchored: Anchored | None
    opened: Opened | None


class CopyProof(RecordProof):
    """The file for another place's entry. Its ``record`` is the ``entry.take`` that names it."""

    entry: Annotated[bytes, msgspec.Meta(max_length=ENTRY_BYTES_MAX)]
    chain: Chain


class ProvenVerdict(Redacted, kw_only=True):
    """What was proven of one transaction in one ledger."""

    ledger: bytes
    name: str
    """The ledger's, as its founders called it."""
    engine: str
    entry: Entry
    author: Credential
    height: int
    time_ms: int
    """Block time: milliseconds since 1970, UTC."""
    verdict: str
    contradicts: bytes
    epoch: int
    signers: tuple[tuple[int, bytes], ...]
    """Seats that certified, and their devices."""
    seats: int
    quorum: int
    liars: int
    valid_then: bool
    """Whether block time lies in the validity of the author's credential."""


class Checked(Redacted, kw_only=True):
    """What a proof proves, and what it does not."""

    network: bytes
    network_name: str
    record: ProvenVerdict
    anchored: ProvenVerdict | None
    anchor_height: int | None
    """Height of the record's ledger up to which the county has executed it."""
    refused_by_county: str
    """The county's verdict if its anchor refuses this very transaction; else empty."""
    resource: bytes | None
    committed: bytes | None
    """The commitment, if the transaction carries a sealed resource."""
    retired: tuple[bytes, ...]
    """Root keys that were judged to no longer count."""
    limits: tuple[str, ...]
    """Sentences: what nobody should read into it."""
    pinned: bool
    """Whether the caller knew the network's id from elsewhere."""


def decode_proof(raw: bytes) -> RecordProof:
    """The file, nothing checked but its spelling. Raises ``DecodeError``."""
    form = CopyProof if raw.startswith(_ARRAY_OF_SEVEN) else RecordProof
    return codec.decode(raw, form, limit=PROOF_BYTES_MAX)


def check_proof(
    raw: bytes,
    *,
    network: bytes | None = None,
    retired: Sequence[SignedRootStatement] = (),
    verify: VerifySignature = cose.verify,
) -> Checked:
    """What the file ``raw`` proves; ``network`` is the id (32 bytes) known from elsewhere, and
    ``retired`` are the retirements of root keys that are.

    Raises ``DecodeError`` or ``CredentialError`` with one sentence if any part does not hold.
    """
    reported, content = unwrap(raw, limit=PROOF_BYTES_MAX)
    proof = decode_proof(content)
    ground = Ground(proof.manifest, network=network, told=reported, known=retired, verify=verify)
    record = _stand(ground, proof.record)
    if isinstance(proof, CopyProof):
        record = _taken(ground, proof, record)
    anchored, height, refused = None, None, ""
    if proof.anchored is not None:
        anchored, anchor = _vouch(ground, proof.anchored, proof.record)
        height = anchor.height
        refused = next((r.code for r in anchor.refused if r.id == record.entry.id), "")
    sealed = _sealed(record.entry)
    if proof.opened is not None:
        _check_opened(proof.opened, sealed)
    return Checked(
        network=ground.network,
        network_name=ground.manifest.name,
        record=record,
        anchored=anchored,
        anchor_height=height,
        refused_by_county=refused,
        resource=None if proof.opened is None else proof.opened.resource,
        committed=None if sealed is None else sealed.commitment,
        retired=ground.roots.retired,
        limits=_limits(proof, record, ground, pinned=network is not None),
        pinned=network is not None,
    )


def _stand(ground: Ground, ordered: Ordered) -> ProvenVerdict:
    """Check one transaction of one ledger. Raises ``CredentialError`` or ``DecodeError``."""
    founding, block = ordered.founding, ordered.block
    chain = ground.follow(founding)
    chain.verify(ordered.handovers, block)
    entry, author = _signed(ground, ordered.entry, ordered.chain)
    check_placed(ordered.placed, entry.id, block.summary)
    epoch, votes = chain.epoch, block.certificate.signers
    return ProvenVerdict(
        ledger=ledger_id(founding.genesis),
        name=founding.genesis.name,
        engine=founding.genesis.engine,
        entry=entry,
        author=author,
        height=block.header.height,
        time_ms=block.summary.time,
        verdict=ordered.placed.code,
        contradicts=ordered.placed.other,
        epoch=epoch.number,
        signers=tuple(
            (validator_index, validator.node)
            for validator_index, validator in enumerate(epoch.validators)
            if votes >> validator_index & 1
        ),
        seats=len(epoch.validators),
        quorum=epoch.quorum,
        liars=epoch.liars,
        valid_then=author.not_before <= block.summary.time < author.not_after,
    )


def _signed(ground: Ground, raw: bytes, chain: Chain) -> tuple[Entry, Credential]:
    """Check a transaction's signature and its author's credentials."""
    entry = open_entry(raw, network=ground.network)
    if not ground.verify(entry.author, entry.signature, entry.to_be_signed):
        raise CredentialError("the transaction's author did not sign it")
    author = ground.author(chain)
    if author.subject != entry.author:
        raise CredentialError("the credentials speak of another device than signed")
    return entry, author


def _taken(ground: Ground, proof: CopyProof, take: ProvenVerdict) -> ProvenVerdict:
    """Check that a take names the copy. No block holds a copy's verdict, so it is ``carried``."""
    entry, author = _signed(ground, proof.entry, proof.chain)
    if take.verdict != APPLIED or all(each.id != entry.id for each in entries_taken_by(take.entry)):
        raise CredentialError("a copy that the block does not take")
    return replace(
        take,
        entry=entry,
        author=author,
        verdict=Rejection.CARRIED.value,
        valid_then=author.not_before <= take.time_ms < author.not_after,
    )


def _vouch(ground: Ground, anchored: Anchored, record: Ordered) -> tuple[ProvenVerdict, Anchor]:
    """Check that a county's applied anchor covers the record's block."""
    current = _stand(ground, anchored.anchor)
    if current.entry.kind != ANCHOR_TYPE or current.verdict != APPLIED:
        raise CredentialError("what should be a county's anchor is none that was applied")
    if COUNTY_ROLES.isdisjoint(role.value for role in current.author.roles):
        raise CredentialError("an anchor by a device that speaks for no county")
    for founder in anchored.anchor.founding.chains:
        if COUNTY_ROLES.isdisjoint(r.value for r in ground.holder(founder).roles):
            raise CredentialError("an anchor in a mesh that no county founded")
    anchor = codec.convert(current.entry.envelope.body, Anchor)
    last = record.block.header
    if anchor.ledger != last.ledger or not anchor.start < last.height <= anchor.height:
        raise CredentialError("an anchor that does not cover the record's block")
    for header in anchored.headers:
        if header.parent != header_digest(last) or header.height != last.height + 1:
            raise CredentialError("headers up to the anchor that do not hang together")
        last = header
    if (last.height, header_digest(last)) != (anchor.height, anchor.head):
        raise CredentialError("an anchor of another block than the headers lead to")
    return current, anchor


def _sealed(entry: Entry) -> SealedContent | None:
    """The sealed resource in a transaction, if its kind has one and its body fits."""
    kind = _SEALED.get(entry.kind)
    if kind is None:
        return None
    try:
        body = codec.convert(entry.envelope.body, kind)
    except DecodeError:
        return None
    found: SealedContent = body.sealed
    return found


def _check_opened(opened: Opened, sealed: SealedContent | None) -> None:
    if sealed is None:
        raise CredentialError("content beside a transaction that commits to none")
    if commitment(opened.salt, opened.resource) != sealed.commitment:
        raise CredentialError("the content is not what the transaction commits to")


def _limits(
    proof: RecordProof, record: ProvenVerdict, ground: Ground, *, pinned: bool
) -> tuple[str, ...]:
    """What is not proven, in sentences, the weightiest first."""
    reported = [
        "that what was recorded is true: a signature says who wrote it, not that it happened",
        "that the named device was in its owner's hands",
        "that nothing later amended, retracted, revoked or contradicted it",
        f"that the mesh was honest: at most {record.liars} of its {record.seats} seats may lie",
        ground.limit(),
    ]
    if not pinned:
        reported.insert(0, "that this is your network: compare its id with one you trust")
    if proof.anchored is None:
        reported.append("that a county has it: the proof holds no anchor")
    else:
        reported.append(
            "that the county applied it: an anchor names refusals only of what is spent once, "
            "such as a dispensing or a claim"
        )
    if proof.opened is None:
        reported.append("what it says in a sealed part, if it has one: that was not opened")
    if record.entry.envelope.actor:
        reported.append("that the named person agreed: the device says so")
    return tuple(reported)
