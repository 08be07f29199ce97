"""What patient summaries are made of: resources that stand, headings, and who put them together.

Rule of this file: values, and how a moment and a name of an entry are spelled. Pure.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, Final

from p2pmed.medical.fhir.display.sections import Section
from p2pmed.medical.record.keys.category_keys import Category
from p2pmed.values import Redacted, Value
from p2pmed.wire.hashing import labelled_digest
from p2pmed.wire.text import printable

BRIEF_CHARS_MAX: Final = 60


class Kept(Redacted, kw_only=True):
    """A resource of the record that stands: neither retracted nor superseded."""

    record: bytes
    """Its transaction's id."""
    members: dict[str, Any]
    """As ``fhir_json.parse`` reads it: numbers keep their digits."""
    words: str = ""
    """What it says, instead of what ``medical/fhir/display`` says of it."""
    occurred_ms: int | None
    recorded_ms: int
    url: str = ""
    """The ``fullUrl`` it had in the document it came in, or empty."""
    document: bytes = b""
    """That document, if it came in one: references are resolved in it."""
    identifier: dict[str, Any] | None = None
    """The document's own identifier."""
    category: Category = Category.GENERAL
    """Under which keys it is kept."""
    marks: tuple[str, ...] = ()
    """What a reader must know of it."""

    @property
    def type(self) -> str:
        """The resource's type."""
        return str(self.members.get("resourceType", ""))

    @property
    def moment_ms(self) -> int:
        """When it happened, or was written down."""
        return self.recorded_ms if self.occurred_ms is None else self.occurred_ms


class Maker(Value, kw_only=True):
    """Who put the summary together."""

    device: bytes
    name: str
    place: str


class Heading(Redacted, kw_only=True):
    """A section as people read it."""

    section: Section
    lines: tuple[str, ...]
    records: tuple[bytes, ...]
    left_out: int
    """Older ones that are not in it."""
    briefs: tuple[str, ...] = ()
    """The lines in ``BRIEF_CHARS_MAX`` characters each, for a printed code."""
    said: tuple[str, ...] = ()
    """The lines as sentences that can be translated, unless they were shortened."""


def entry_url(where: bytes, what: bytes) -> str:
    """The ``fullUrl`` of an entry, from what it is and whose."""
    return f"urn:uuid:{uuid_of(labelled_digest('summary entry', where + what))}"


def uuid_of(found: bytes) -> str:
    """A UUID of version 8 (RFC 9562, 5.8) from a hash."""
    raw = bytearray(found[:16])
    raw[6], raw[8] = raw[6] & 0x0F | 0x80, raw[8] & 0x3F | 0x80
    text = raw.hex()
    return "-".join((text[:8], text[8:12], text[12:16], text[16:20], text[20:]))


# --- what machines wrote, as text for people: XHTML that shows words and can do nothing -------
# Rule of this file: every character that came from a record is escaped, those that XML cannot hold
# are dropped, and no attribute but the namespace is ever written. So nothing that somebody wrote
# into a record becomes a link, a script or a picture in another one's reader. Pure. Implements
# `spec/summary.md`, clause 9 (FHIR R4, Narrative: `txt-1`, `txt-2`).

LINE_CHARS_MAX: Final = 240
_NAMESPACE: Final = '<div xmlns="http://www.w3.org/1999/xhtml">'
_ESCAPES: Final = {"&": "&amp;", "<": "&lt;", ">": "&gt;", '"': "&quot;", "'": "&#39;"}


def plain_line(text: str) -> str:
    """One line of printable characters, at most ``LINE_CHARS_MAX``."""
    line = printable(" ".join(text.split()))
    return line if len(line) <= LINE_CHARS_MAX else line[: LINE_CHARS_MAX - 1] + "…"


def narrative(lines: Iterable[str], *, empty: str) -> dict[str, str]:
    """A FHIR Narrative with one list item a line, or the sentence ``empty``."""
    items = "".join(f"<li>{_escaped(line)}</li>" for line in lines)
    inside = f"<ul>{items}</ul>" if items else f"<p>{_escaped(empty)}</p>"
    return {"status": "generated", "div": f"{_NAMESPACE}{inside}</div>"}


def _escaped(text: str) -> str:
    # Half of a surrogate pair is printable to Python and nothing to XML.
    whole = (char for char in plain_line(text) if not 0xD800 <= ord(char) <= 0xDFFF)
    return "".join(_ESCAPES.get(char, char) for char in whole)
