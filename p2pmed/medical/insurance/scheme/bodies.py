"""A scheme's transactions, and what is sealed in them. None names a patient's record."""

from __future__ import annotations

from typing import Annotated, Final, TypeAlias

import msgspec

from p2pmed.kinds.fields import Amount, Code, Day, Pseudonym
from p2pmed.medical.insurance.scheme.pricing import Bill, Use
from p2pmed.medical.insurance.scheme.terms import PACKED_BYTES_MAX
from p2pmed.medical.record.keyring import Wrapped
from p2pmed.mesh.extracts import Extract
from p2pmed.wire.codec import ERASABLE, Bytes16, Bytes32, Text, Wire

MEMBERS_MAX: Final = 40
READERS_MAX: Final = 24
PLACES_MAX: Final = 64

Sealed: TypeAlias = Annotated[bytes, msgspec.Meta(max_length=32 * 1024)]
Told: TypeAlias = Annotated[tuple[Wrapped, ...], msgspec.Meta(min_length=1, max_length=READERS_MAX)]


class Insured(Wire):
    """Somebody who joins a policy."""

    name: Pseudonym
    door: Annotated[bytes, msgspec.Meta(max_length=256)]
    """The family's key, locked under the member's."""
    child: Annotated[bytes, msgspec.Meta(max_length=256)]
    """``Age``, locked under the family's key."""
    told: Wrapped
    """The family's key and the member's key for tags, for the insurer."""


Members: TypeAlias = Annotated[tuple[Insured, ...], msgspec.Meta(max_length=MEMBERS_MAX)]


class Age(Wire):
    """Tells a child's age in years, and only where the premium depends on it."""

    adult_from: Day
    """Periods that begin before this day cost a child's premium."""


class Award(Wire):
    """What an arbiter orders the insurer to owe for a claim, in all."""

    amount: Amount


class SchemeProduct(Wire):
    """``scheme.product``: the insurer offers these terms."""

    terms: Annotated[bytes, msgspec.Meta(max_length=PACKED_BYTES_MAX)]


class SchemeAgree(Wire):
    """``scheme.agree``: the author's place signs a product."""

    product: Bytes32


class SchemePolicy(Wire):
    """``scheme.policy``: a family is enrolled, or renews."""

    family: Bytes16
    product: Bytes32
    enrolled: Day
    start: Day
    members: Members


class SchemeMember(Wire):
    """``scheme.member``: people join a policy on a day, or leave it after that day."""

    family: Bytes16
    policy: Bytes32
    day: Day
    joins: Members = ()
    leaves: Annotated[tuple[Pseudonym, ...], msgspec.Meta(max_length=MEMBERS_MAX)] = ()


class SchemePremium(Wire):
    """``scheme.premium``: money was received for a policy, or paid back."""

    family: Bytes16
    policy: Bytes32
    day: Day
    amount: Annotated[int, msgspec.Meta(ge=-(2**53), le=2**53)]
    receipt: Code


class SchemeStanding(Wire):
    """``scheme.standing``: the insurer accepts an underpaid policy from a day, or ends one."""

    family: Bytes16
    policy: Bytes32
    day: Day
    ends: bool


class Claimed(Wire):
    """The sealed part of a claim."""

    product: Bytes32
    bill: Bill
    patient_pays: Annotated[int, msgspec.Meta(ge=0)]
    """What the patient was told."""
    family_key: Bytes32
    """With ``tag_key``, it lets every reader repeat the calculation."""
    tag_key: Bytes32
    closed: bool = False
    """Whether a line tells a secret of the record."""


class Taken(Wire):
    """What a claim takes of the family's limits; nothing once it is reversed."""

    use: Use | None


class Sums(Wire):
    """What a provider's books need of a decision. It says nothing of the care."""

    product: Bytes32
    calculation: int
    day: Day
    owed: Amount
    reserve: Amount


class Kept(Wire):
    """A claim's key and the record's pseudonym for one device; erased with the patient."""

    grantee: Bytes16
    wrapped: Annotated[bytes, msgspec.Meta(max_length=256, extra=ERASABLE)]


class SchemeClaim(Wire):
    """``scheme.claim``: a provider asks to be paid."""

    family: Bytes16
    insurer: Bytes32
    told: Told
    """The claim's key for the insurer, and the key of its ``Sums`` for the facility."""
    door: Annotated[bytes, msgspec.Meta(max_length=256)]
    """The same, locked under the member's key; random bytes if a line tells a secret."""
    claimed: Sealed
    taken: Sealed
    kept: Annotated[tuple[Kept, ...], msgspec.Meta(max_length=READERS_MAX)] = ()
    """For the facility. The ledger's state has no copy of it."""


class SchemeWithdraw(Wire):
    """``scheme.withdraw``: its provider takes a claim back."""

    family: Bytes16
    claim: Bytes32


class SchemeSettle(Wire):
    """``scheme.settle``: the insurer decides about a claim."""

    family: Bytes16
    claim: Bytes32
    turn: Annotated[int, msgspec.Meta(ge=0, le=2**31)]
    """How many decisions about the family's claims came before."""
    because: Annotated[bytes, msgspec.Meta(max_length=32)]
    decision: Sealed
    taken: Sealed
    sums: Annotated[bytes, msgspec.Meta(max_length=256)] = b""
    to: Annotated[tuple[Text, ...], msgspec.Meta(max_length=PLACES_MAX)] = ()
    """The places that have enrolled or treated the family."""


class SchemeExtract(Extract):
    """``scheme.extract``: a village's copy of a decision about a family that it treats."""


class SchemeReport(Wire):
    """``scheme.report``: a place has claimed all care up to a day, or is no longer waited for."""

    place: Text
    day: Day


class SchemeShow(Wire):
    """``scheme.show``: further readers are given a claim's key."""

    claim: Bytes32
    told: Told
