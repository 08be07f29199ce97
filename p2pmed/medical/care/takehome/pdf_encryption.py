"""Encrypts a PDF under a random code: AES-256, revision 6 of the standard security handler.

Whoever has the file can guess without limit, and the format's key derivation is quick. So nobody
chooses the code, and a PIN or a birth date is never one: it is 16 random digits (53 bits), which
every phone's keyboard has.
"""

from __future__ import annotations

from io import BytesIO
from typing import Final

from p2pmed.engine import Entropy
from p2pmed.extras import OptionalExtra

DIGITS: Final = 16
GROUP: Final = 4


def new_code(entropy: Entropy) -> str:
    """Digits without spaces: some PDF readers try only the first of a file's two passwords."""
    return f"{int.from_bytes(entropy.token(32)) % 10**DIGITS:0{DIGITS}}"


def seal(document: bytes, code: str) -> bytes:
    """The PDF that opens by ``code``, also in groups of four digits. Raises ``ConfigError``."""
    try:
        from pypdf import PdfWriter
    except ImportError:
        raise OptionalExtra.SEALED.missing() from None
    writer, sealed = PdfWriter(clone_from=BytesIO(document)), BytesIO()
    writer.pdf_header = "%PDF-2.0"
    # A PDF has two passwords, and either opens it.
    digits = code.replace(" ", "")
    grouped = " ".join(digits[at : at + GROUP] for at in range(0, len(digits), GROUP))
    writer.encrypt(digits, owner_password=grouped, algorithm="AES-256")
    writer.write(sealed)
    return sealed.getvalue()
