"""Retiring a root key takes the other roots together, in turn, and nobody else."""

from __future__ import annotations

from typing import Any

import msgspec
import pytest

from p2pmed.errors import CredentialError
from p2pmed.identity.authority import CredentialIssuer
from p2pmed.identity.roots import (
    Retirement,
    SignedRootStatement,
    check_retirement,
    top_of,
    votes_needed,
    with_statement,
)
from p2pmed.wire import codec
from p2pmed.wire.hashing import hash_bytes


class Counted:
    """Entropy that repeats itself."""

    def __init__(self) -> None:
        self._count = 0

    def token(self, size: int) -> bytes:
        self._count += 1
        return hash_bytes(self._count.to_bytes(8, "big"))[:size]


@pytest.fixture
def desks() -> tuple[CredentialIssuer, ...]:
    return CredentialIssuer.create_network("Shan", created_ms=0, entropy=Counted(), roots=3).split()


def says(desks: tuple[CredentialIssuer, ...], **fields: Any) -> SignedRootStatement:
    values = {"number": 0, "retired": desks[0].key, "kept": (), "successor": b"", **fields}
    return SignedRootStatement(says=Retirement(network=desks[0].network_id, **values), words=())


def judge(
    desks: tuple[CredentialIssuer, ...], statement: SignedRootStatement, number: int = 0
) -> None:
    voters = desks[0].manifest.root_keys
    check_retirement(statement, network=desks[0].network_id, voters=voters, number=number)


def test_two_of_three_and_never_one() -> None:
    """A single root has no majority; of two, both are needed."""
    assert [votes_needed(roots) for roots in (1, 2, 3)] == [2, 2, 2]


def test_a_majority_retires_and_one_alone_does_not(desks: tuple[CredentialIssuer, ...]) -> None:
    """Words of two roots suffice, whichever; one that signs twice is one."""
    one = with_statement(with_statement(says(desks), desks[1]), desks[1])
    with pytest.raises(CredentialError, match="1 roots said it where 2 are needed"):
        judge(desks, one)
    judge(desks, with_statement(one, desks[2]))


def test_a_word_is_for_what_was_said(desks: tuple[CredentialIssuer, ...]) -> None:
    """Another root, list or turn under the same words is refused, and so is a stranger's word."""
    good = with_statement(with_statement(says(desks), desks[1]), desks[2])
    for change in ({"retired": desks[1].key}, {"kept": (bytes(32),)}):
        changed = msgspec.structs.replace(good.says, **change)
        with pytest.raises(CredentialError, match="does not hold"):
            judge(desks, msgspec.structs.replace(good, says=changed))
    with pytest.raises(CredentialError, match="out of its turn"):
        judge(desks, good, number=1)
    stranger = CredentialIssuer.create_network("Kayah", created_ms=0, entropy=Counted()).split()[0]
    other = msgspec.structs.replace(
        good, words=(*good.words[:1], *with_statement(good, stranger).words)
    )
    with pytest.raises(CredentialError, match="distinct roots"):
        judge(desks, other)


def test_who_is_no_root_cannot_be_retired(desks: tuple[CredentialIssuer, ...]) -> None:
    """And a list of kept pages has one spelling."""
    with pytest.raises(CredentialError, match="is no root"):
        judge(desks, says(desks, retired=bytes(32)))
    with pytest.raises(CredentialError, match="ascending"):
        judge(desks, says(desks, kept=(b"b" * 32, b"a" * 32)))
    with pytest.raises(CredentialError, match="does not begin with a credential"):
        top_of([b"rubbish"])


def test_the_bytes_are_frozen(desks: tuple[CredentialIssuer, ...]) -> None:
    """A statement that two roots signed in 2026 holds for ever."""
    signed = with_statement(with_statement(says(desks, kept=(b"k" * 32,)), desks[1]), desks[2])
    assert hash_bytes(codec.encode(signed)).hex() == (
        "83b78e7801e598a7239d89ad9bdea1ae9ba099608e61f185566cba2d5cbf9559"
    )
