"""A stolen root key is retired by the others: what they say together, and when it counts.

Any one root may issue credentials, so a thief with one can make members. He cannot keep them: a
majority of the roots, and at least two, may retire a root. What it issued ends with it, but for
the credentials that the statement keeps, each by its hash, since a thief can copy a serial
number but not a signed page. In the retired root's place a *successor* may vote from then on; it
issues under a credential of another root, so that no reader of chains need know of all this.

Rule of this file: a statement counts once, at its place in the row of retirements; and one root
alone can say nothing here. With a single root there is no majority: spare roots are what makes a
theft repairable. Byte-exact: ``spec/identity.md``, section 10.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Annotated, Final

import msgspec

from p2pmed.errors import CredentialError, DecodeError
from p2pmed.identity.credentials import CREDENTIAL_BYTES_MAX, Verify, open_credential
from p2pmed.identity.manifest import ROOT_KEYS_MAX
from p2pmed.identity.persons import Countersignature, PersonKeys, check_countersignature
from p2pmed.sentences import say
from p2pmed.wire import codec, cose
from p2pmed.wire.codec import Bytes32, NonNegativeInt, Wire
from p2pmed.wire.hashing import hash_bytes, labelled_digest

if TYPE_CHECKING:
    from p2pmed.identity.authority import CredentialIssuer

PURPOSE: Final = "roots.retire"
KEPT_MAX: Final = 512
"""Credentials of one root that go on: counties, or the clinics of a small network."""


class Top(Wire):
    """Where a chain begins: the root that issued its first credential, and that page's hash."""

    root: Bytes32
    page: Bytes32


class Retirement(Wire):
    """What the roots say together."""

    network: Bytes32
    number: NonNegativeInt
    """How many retirements the network had before."""
    retired: Bytes32
    """The root key that no longer counts."""
    kept: Annotated[tuple[Bytes32, ...], msgspec.Meta(max_length=KEPT_MAX)]
    """Hashes of signed credentials that it issued and that go on, ascending."""
    successor: Annotated[bytes, msgspec.Meta(max_length=CREDENTIAL_BYTES_MAX)]
    """The signed credential, by another root, of the key that votes in its place; or empty."""


class SignedRootStatement(Wire):
    """A statement with the words given for it so far."""

    says: Retirement
    words: Annotated[tuple[Countersignature, ...], msgspec.Meta(max_length=ROOT_KEYS_MAX)]


def votes_needed(roots: int) -> int:
    """Of so many roots: more than half, and never one alone."""
    return max(2, roots // 2 + 1)


def top_of(chain: Sequence[bytes]) -> Top:
    """Where ``chain`` begins; the chain itself is judged elsewhere. ``CredentialError``."""
    try:
        signed = cose.open_signed(chain[0], external=b"", limit=CREDENTIAL_BYTES_MAX)
    except DecodeError, IndexError:
        raise CredentialError("a chain that does not begin with a credential") from None
    return Top(root=signed.signer, page=hash_bytes(chain[0]))


def with_statement(statement: SignedRootStatement, issuer: CredentialIssuer) -> SignedRootStatement:
    """The statement with the word of ``issuer``'s first key, once."""
    says = labelled_digest(PURPOSE, codec.encode(statement.says))
    signer = PersonKeys(issuer.seeds[0], issuer.seeds[0])
    word = signer.countersign(statement.says.network, PURPOSE, says)
    others = [each for each in statement.words if each.signer != word.signer]
    words = tuple(sorted([*others, word], key=lambda each: each.signer))
    return SignedRootStatement(says=statement.says, words=words)


def successor_of(says: Retirement, voters: Sequence[bytes], verify: Verify) -> bytes:
    """The key that votes from now on, or empty. Raises ``CredentialError``."""
    if not says.successor:
        return b""
    credential = open_credential(says.successor, network_id=says.network, verify=verify)
    if credential.issuer == says.retired or credential.issuer not in voters:
        raise CredentialError("the successor's credential is not by a root that stays")
    if credential.subject in voters:
        raise CredentialError("the successor is a root already")
    return credential.subject


def voters_after(says: Retirement, voters: Sequence[bytes], verify: Verify) -> tuple[bytes, ...]:
    """Who votes once ``says`` was executed. Raises ``CredentialError``."""
    heir = successor_of(says, voters, verify)
    return (*(key for key in voters if key != says.retired), *([heir] if heir else ()))


def check_retirement(
    statement: SignedRootStatement,
    *,
    network: bytes,
    voters: Sequence[bytes],
    number: int,
    verify: Verify = cose.verify,
) -> None:
    """Whether a majority of ``voters`` said this, as the network's retirement ``number``.

    Raises ``CredentialError`` with one sentence.
    """
    says = statement.says
    if says.network != network or says.number != number:
        raise CredentialError("a retirement of another network, or out of its turn")
    if says.retired not in voters:
        raise CredentialError("the key that shall be retired is no root")
    if list(says.kept) != sorted(set(says.kept)):
        raise CredentialError("kept credentials that are not distinct and ascending")
    successor_of(says, voters, verify)
    said = labelled_digest(PURPOSE, codec.encode(says))
    signers = [word.signer for word in statement.words]
    if signers != sorted(set(signers)) or not set(signers) <= set(voters):
        raise CredentialError("words that are not of distinct roots, in the order of their keys")
    for word in statement.words:
        check_countersignature(word, network, PURPOSE, said, verify=verify)
    if len(signers) < votes_needed(len(voters)):
        raise CredentialError(
            say("{0} roots said it where {1} are needed", len(signers), votes_needed(len(voters)))
        )
