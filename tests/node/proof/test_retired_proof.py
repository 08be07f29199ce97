"""What a proof is worth once the root key is retired from which its credentials come."""

from __future__ import annotations

import pytest
from proof_story import ROOT, Land, full_proof, hash_bytes, public

from p2pmed.errors import CredentialError, DecodeError
from p2pmed.identity.authority import CredentialIssuer
from p2pmed.identity.retired_roots import unwrap, wrap
from p2pmed.identity.roots import Retirement, SignedRootStatement, with_statement
from p2pmed.medical.oversight.cases.proof import check_proof
from p2pmed.wire import codec

SPARES = hash_bytes(b"spare 1"), hash_bytes(b"spare 2")
LAND, PROOF = full_proof(Land(SPARES))
RAW = codec.encode(PROOF)


def retired(*kept: bytes, words: int = 2) -> SignedRootStatement:
    """The first root ends, but for some of its credentials."""
    says = Retirement(
        network=LAND.network,
        number=0,
        retired=public(ROOT),
        kept=tuple(map(hash_bytes, kept)),
        successor=b"",
    )
    statement = SignedRootStatement(says=says, words=())
    for seed in SPARES[:words]:
        statement = with_statement(
            statement, CredentialIssuer(seeds=(seed,), manifest_raw=LAND.manifest_raw)
        )
    return statement


def test_what_the_other_roots_keep_goes_on_to_prove() -> None:
    """The file names the retired key, and says by how many retirements it was judged."""
    found = check_proof(wrap(RAW, [retired(LAND.delegate)]), network=LAND.network)
    assert found.retired == (public(ROOT),)
    assert any("judged by 1 retirement" in limit for limit in found.limits)
    assert check_proof(RAW).retired == ()


def test_what_they_do_not_keep_proves_nothing() -> None:
    """A thief leaves the statement out of his file; then its reader brings it."""
    ended = retired()
    with pytest.raises(CredentialError, match="founders ended with a root key"):
        check_proof(wrap(RAW, [ended]))
    assert check_proof(RAW).record.verdict == "applied"
    with pytest.raises(CredentialError, match="founders ended with a root key"):
        check_proof(RAW, retired=[ended])
    with pytest.raises(CredentialError, match="founders ended with a root key"):
        check_proof(wrap(RAW, [retired(LAND.delegate)]), retired=[ended])


def test_one_root_alone_ends_nobody_elses_credentials() -> None:
    """A statement that does not hold refuses the file, whoever brings it."""
    with pytest.raises(CredentialError, match="1 roots said it"):
        check_proof(wrap(RAW, [retired(words=1)]))


def test_a_file_is_wrapped_once_and_only_if_there_is_something_to_tell() -> None:
    """Files without retirements stay as they were in version 0.1."""
    assert wrap(RAW, []) == RAW
    once = wrap(RAW, [retired()])
    assert unwrap(once, limit=1 << 24) == ((retired(),), RAW)
    with pytest.raises(DecodeError, match="twice"):
        unwrap(wrap(once, [retired()]), limit=1 << 24)
