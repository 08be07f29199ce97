"""The evidence in a page is found as a browser finds it."""

from __future__ import annotations

import pytest

from p2pmed.errors import DecodeError
from p2pmed.medical.runtime.proofs.evidence_page import as_named, read_evidence


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le", "utf-16-be"])
def test_a_page_that_an_editor_saved_in_another_encoding(tmp_path, encoding) -> None:
    """It is read whole, and refused if it was cut."""
    path = tmp_path / "proof.html"
    page = ("\ufeff" + as_named(path, b"proof").decode()).encode(encoding)
    path.write_bytes(page)
    assert read_evidence(path, 1_000_000, "proof") == b"proof"
    path.write_bytes(page[:101])
    with pytest.raises(DecodeError):
        read_evidence(path, 1_000_000, "proof")
