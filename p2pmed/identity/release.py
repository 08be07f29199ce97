"""A release of the program, signed by a network's authority: which files, and which version.

A device installs only what a root key of its own network has signed, whoever hands it over. The
roots are those of the manifest, so no further key has to be declared or kept.

Rule: the signature covers the network, the version, and the hash of all files together. Which of
two versions is newer is read from their numbers (``version_order``), so that a release signed long
ago cannot pass for an update.
"""

from __future__ import annotations

import re
from collections.abc import Collection
from typing import TYPE_CHECKING, Annotated, Final

import msgspec

from p2pmed.errors import CredentialError
from p2pmed.identity.persons import Countersignature, PersonKeys, check_countersignature
from p2pmed.wire import codec, cose
from p2pmed.wire.codec import Bytes32, Wire
from p2pmed.wire.hashing import labelled_digest

if TYPE_CHECKING:
    from p2pmed.identity.authority import CredentialIssuer
    from p2pmed.identity.credentials import Verify

PURPOSE: Final = "program.release"
VERSION_CHARS_MAX: Final = 32
_VERSION: Final = re.compile(
    r"(0|[1-9]\d{0,5})\.(0|[1-9]\d{0,5})\.(0|[1-9]\d{0,5})(?:\.dev(0|[1-9]\d{0,8}))?", re.ASCII
)
_FINISHED: Final = 10**9
"""In the place of a development number: a release comes after all that led to it."""


class Release(Wire):
    """What an authority signs."""

    network: Bytes32
    version: Annotated[str, msgspec.Meta(max_length=VERSION_CHARS_MAX)]
    files: Bytes32
    """BLAKE2b-256 of the packed files (``app/updates/release_archive.py``)."""
    size: Annotated[int, msgspec.Meta(ge=1, le=2**31)]
    """Of the packed files, in bytes."""


class ReleaseSigned(Wire):
    """A release with its signature."""

    says: Release
    word: Countersignature


def version_order(version: str) -> tuple[int, ...] | None:
    """Sorts versions, such as ``0.2.0.dev15`` before ``0.2.0``; ``None`` for other spellings."""
    found = _VERSION.fullmatch(version)
    if found is None:
        return None
    return tuple(_FINISHED if part is None else int(part) for part in found.groups())


def sign_release(says: Release, issuer: CredentialIssuer) -> ReleaseSigned:
    """The release with the signature of ``issuer``'s first key."""
    signer = PersonKeys(issuer.seeds[0], issuer.seeds[0])
    return ReleaseSigned(says=says, word=signer.countersign(says.network, PURPOSE, _digest(says)))


def check_release(
    release: ReleaseSigned,
    *,
    network: bytes,
    roots: Collection[bytes],
    verify: Verify = cose.verify,
) -> None:
    """Whether one of the network's ``roots`` signed it. Raises ``CredentialError``."""
    says = release.says
    if says.network != network:
        raise CredentialError("the release is signed for another network")
    if release.word.signer not in roots:
        raise CredentialError("the release is not signed by a root key of this network")
    if version_order(says.version) is None:
        raise CredentialError("the release has no version number")
    check_countersignature(release.word, network, PURPOSE, _digest(says), verify=verify)


def _digest(says: Release) -> bytes:
    return labelled_digest(PURPOSE, codec.encode(says))
