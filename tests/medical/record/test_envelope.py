"""The one envelope writes the bytes that each function's own code wrote in 0.3.0."""

from __future__ import annotations

from p2pmed.identity import sealing
from p2pmed.medical.record.envelope import ReaderEnvelope

KEY, OTHER = bytes(range(32)), bytes(range(1, 33))


class Counting:
    def token(self, count: int) -> bytes:
        return bytes(range(count))


def test_sealed_bytes_are_nonce_and_padded_ciphertext() -> None:
    """Under another key or other associated data they do not open."""
    envelope, nonce = ReaderEnvelope(padding=64, associated=b"author"), bytes(range(24))
    padded = b"fee\x80".ljust(64, b"\0")
    raw = envelope.seal(KEY, b"fee", Counting())
    assert raw == nonce + sealing.seal(KEY, nonce, padded, b"author")
    assert envelope.must_open(KEY, raw) == b"fee"
    once = envelope.seal_once(KEY, b"fee")
    assert once == sealing.seal(KEY, bytes(24), padded, b"author")
    assert envelope.open_once(KEY, once) == b"fee"
    assert envelope.open_once(OTHER, once) is None
    assert ReaderEnvelope(padding=64, associated=b"copier").open_once(KEY, once) is None


def test_wrapped_bytes_open_for_their_reader_in_their_context() -> None:
    """One that was altered takes nothing away from the next."""
    envelope, public = ReaderEnvelope("money", (b"net",)), sealing.box_public(KEY)
    [sent] = envelope.wrap_for([public, public], b"key")
    assert sealing.unwrap(KEY, sent.wrapped, domain="money", context=(b"net",)) == b"key"
    secrets, altered = {sent.grantee: KEY}, type(sent)(sent.grantee, sent.wrapped[:-1] + b"?!")
    assert envelope.one_for([altered, sent], secrets) == b"key"
    assert envelope.one_for([sent], {sent.grantee: OTHER}) is None
    assert ReaderEnvelope("money", (b"other",)).one_for([sent], secrets) is None
