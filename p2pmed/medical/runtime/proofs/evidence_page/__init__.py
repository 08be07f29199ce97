"""A proof or an opened case as one HTML file that checks itself in a browser.

The page holds the file's bytes and the scripts of this folder. All that it shows is read from
those bytes after they were checked, and its policy lets it load and send nothing.
"""

from __future__ import annotations

import base64
import binascii
import json
import re
from hashlib import sha256
from importlib.resources import files
from pathlib import Path
from string import Template
from typing import Final

from p2pmed.errors import DecodeError
from p2pmed.medical.runtime.proofs.evidence_page.shapes import all_shapes
from p2pmed.storage.named_files import read_named_file
from p2pmed.wire.saved_text import marked_encoding

SCRIPTS: Final = ("formats.js", "ledger.js", "claims.js", "show.js")
ENDINGS: Final = (".html", ".htm")
HELD: Final = re.compile(rb'<script type="text/plain" id="evidence">([^<]*)</script>')
PAGE_BYTES: Final = 131_072
"""At most, beside the evidence."""


def as_named(path: Path, raw: bytes) -> bytes:
    """What a file of this name holds: a page with ``raw`` if it ends in ``.html``, else ``raw``."""
    if path.suffix.lower() not in ENDINGS:
        return raw
    folder = files(__name__)
    script = "\n".join(folder.joinpath(name).read_text("utf-8") for name in SCRIPTS)
    script += f"const SHAPES = {json.dumps(all_shapes())};\n"
    page = Template(folder.joinpath("page.html").read_text("utf-8")).substitute(
        script=script,
        script_hash=base64.b64encode(sha256(script.encode()).digest()).decode(),
        evidence=base64.encodebytes(raw).decode(),
    )
    return page.encode()


def read_evidence(path: Path, limit: int, what: str, hint: str = "") -> bytes:
    """The proof or case in a file, which may be a page; nothing else of a page is believed.

    Raises ``ConfigError`` or ``DecodeError``.
    """
    if path.suffix.lower() not in ENDINGS:
        return read_named_file(path, limit, what, hint)
    page = read_named_file(path, limit * 3 // 2 + PAGE_BYTES, what, hint)
    try:
        [text] = HELD.findall(page.decode(marked_encoding(page), "replace").encode())
        return base64.b64decode(text.translate(None, b" \t\n\r\v\f"), validate=True)
    except ValueError, binascii.Error:
        raise DecodeError("this page holds no evidence, or it was changed") from None
