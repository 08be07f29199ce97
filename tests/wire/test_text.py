"""Text has one judge, whichever Unicode the running Python was built with."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
import unicodedata
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from p2pmed.errors import CredentialError, InvalidTransaction
from p2pmed.identity.credentials import check_passphrase
from p2pmed.wire import cbor, text

VECTORS = json.loads((Path(__file__).parents[1] / "vectors" / "text.json").read_text("utf-8"))
JUDGING = Path(__file__).with_name("judging.py")
each_case = pytest.mark.parametrize("case", VECTORS["cases"], ids=lambda case: case["why"])


def python(minor: int) -> str | None:
    """The Python 3.``minor`` of this machine, if it has one that starts."""
    if sys.version_info[1] == minor:
        return sys.executable
    pyenv = Path(os.environ.get("PYENV_ROOT", Path.home() / ".pyenv")) / "versions"
    places = [str(path) for path in pyenv.glob(f"3.{minor}.*/bin/python")]
    return next(iter(places), shutil.which(f"python3.{minor}"))


@each_case
@pytest.mark.promise("threats.md", "texts that look alike")
def test_text_is_written_in_the_form_of_unicode_16(case: dict[str, Any]) -> None:
    """What is signed now is in 16.0's NFC, and whatever else is refused before it is signed."""
    assert text.nfc_text(case["text"]) == case["composed"]
    if case["text"] == case["composed"]:
        assert cbor.decode(cbor.encode_new([case["text"]])) == [case["text"]]
    else:
        with pytest.raises(InvalidTransaction, match="NFC"):
            cbor.encode_new([case["text"]])


@each_case
def test_what_an_older_python_signed_is_read(case: dict[str, Any]) -> None:
    """Python 3.11 took characters it did not know as they came; such text stays valid."""
    assert text.is_composed(case["text"]) == case["read"]
    if case["read"]:
        assert cbor.decode(cbor.encode([case["text"]])) == [case["text"]]


@each_case
@pytest.mark.promise("threats.md", "texts that look alike")
def test_a_name_is_one_line_by_unicode_16(case: dict[str, Any]) -> None:
    """A clinic whose name one member accepts is accepted by all."""
    try:
        check_passphrase(case["text"], "")
    except CredentialError:
        assert not case["one_line"]
    else:
        assert case["one_line"]


@pytest.mark.parametrize("minor", [11, 12, 13, 14])
def test_every_python_judges_every_character_alike(minor: int) -> None:
    """All answers about all characters that 16.0 assigns have one digest under each Python."""
    found = python(minor)
    ran = found and subprocess.run([found, JUDGING], capture_output=True, text=True, check=False)
    if not ran or ran.returncode == 127:
        pytest.skip(f"no Python 3.{minor} here")
    assert (ran.stdout, ran.stderr) == (VECTORS["every_character"], "")


@given(st.text(st.characters(exclude_categories=["Cs", "Cn"]), max_size=12))
def test_what_this_python_knows_is_composed_as_it_does(words: str) -> None:
    """For characters that stood in Unicode 14.0 the answer is the interpreter's own."""
    old = "".join(piece for is_old, piece in text.newer_apart(words) if is_old)
    assert text.nfc_text(old) == unicodedata.normalize("NFC", old)
    assert text.is_composed(old) == unicodedata.is_normalized("NFC", old)
    assert text.is_printable(old) == old.isprintable()
