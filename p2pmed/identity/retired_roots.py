"""Retired root keys as a file tells them to a reader without a ledger, and which credentials end.

Proof files, case files and enrolment answers are read where no ledger tells that a root was
retired. So who writes one wraps it with the statements it knows (``roots.py``), each of which
proves itself; where none is known the file stays as it always was.

Rule: a chain from a retired root counts if the roots that stayed kept it, and else does not. They
keep what a ledger had ordered before the theft, so no date on a credential matters. Whoever leaves
the statements out is not found out by the file: a reader who knows of a retirement brings it.
Byte-exact: ``spec/identity.md``, section 11.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Annotated, Final, Literal

import msgspec

from p2pmed.errors import DecodeError
from p2pmed.identity.credentials import Verify
from p2pmed.identity.manifest import Manifest
from p2pmed.identity.roots import SignedRootStatement, check_retirement, top_of, voters_after
from p2pmed.wire import cbor, codec, cose
from p2pmed.wire.codec import Wire
from p2pmed.wire.hashing import hash_bytes

FORMAT: Final = "p2pmed/1 retired roots"
RETIREMENTS_MAX: Final = 16
"""A network that lost so many roots to thieves founds another."""
_MARK: Final = b"\x83" + cbor.encode(FORMAT)
"""How a wrapped file begins, and no other."""

Statements = Annotated[
    tuple[SignedRootStatement, ...], msgspec.Meta(min_length=1, max_length=RETIREMENTS_MAX)
]


class Wrapped(Wire):
    """A file, and the retirements that its writer knew."""

    format: Literal["p2pmed/1 retired roots"]
    statements: Statements
    """The network's first one first."""
    content: bytes
    """The file as it would be without them."""


def wrap(content: bytes, statements: Sequence[SignedRootStatement]) -> bytes:
    """``content`` with ``statements``; as it is, if there are none."""
    if not statements:
        return content
    return codec.encode(
        Wrapped(format="p2pmed/1 retired roots", statements=tuple(statements), content=content)
    )


def unwrap(raw: bytes, *, limit: int) -> tuple[tuple[SignedRootStatement, ...], bytes]:
    """The statements around a file, none if it is not wrapped, and the file. ``DecodeError``."""
    if not raw.startswith(_MARK):
        return (), raw
    found = codec.decode(raw, Wrapped, limit=limit)
    if found.content.startswith(_MARK):
        raise DecodeError("retired roots that are told twice")
    return found.statements, found.content


class Roots:
    """A network's roots, by its manifest and every retirement that is known.

    ``known`` are statements that the reader brings; they go before those that a file ``told``.
    Raises ``CredentialError`` unless each holds after the one before it, from the first on.
    """

    def __init__(
        self,
        manifest: Manifest,
        network: bytes,
        *,
        told: Iterable[SignedRootStatement] = (),
        known: Iterable[SignedRootStatement] = (),
        verify: Verify = cose.verify,
    ) -> None:
        self.voters: tuple[bytes, ...] = manifest.root_keys
        self._kept: dict[bytes, frozenset[bytes]] = {}
        self._pages: set[bytes] = set()
        by_number = {each.says.number: each for each in (*told, *known)}
        for number, round_number in enumerate(sorted(by_number)):
            statement, voters = by_number[round_number], self.voters
            check_retirement(
                statement, network=network, voters=voters, number=number, verify=verify
            )
            says = statement.says
            self.voters = voters_after(says, voters, verify)
            self._kept[says.retired] = frozenset(says.kept)
            if says.successor:
                self._pages.add(hash_bytes(says.successor))

    @property
    def retired(self) -> tuple[bytes, ...]:
        """The keys that no longer count, in the order in which they were retired."""
        return tuple(self._kept)

    def ends(self, chain: Sequence[bytes]) -> bool:
        """Whether ``chain``, which holds otherwise, ended with its root. ``CredentialError``."""
        top = top_of(chain)
        kept = self._kept.get(top.root)
        return kept is not None and top.page not in kept and top.page not in self._pages
