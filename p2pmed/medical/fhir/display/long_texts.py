"""Long texts that a resource carries: letters in attachments, and what its author put into words.

Rule of this file: only what is text is shown as text; a picture or a PDF has its name. A narrative
that a machine made of the other elements repeats them, and is left out. Pure.
"""

from __future__ import annotations

import binascii
from base64 import b64decode
from collections.abc import Iterator, Mapping
from html.parser import HTMLParser
from typing import Any, Final

from p2pmed.medical.fhir.display.parts import plain

BLOCKS: Final = frozenset({"br", "div", "h1", "h2", "h3", "h4", "h5", "h6", "li", "p", "tr"})
"""Elements of a narrative (FHIR R4, Narrative) that begin a line."""


def long_texts(members: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    """The title of each text, and the text with its lines."""
    yield from _attached(members)
    narrative = members.get("text")
    if isinstance(narrative, dict) and plain(narrative.get("status")) != "generated":
        reader = _Narrative()
        reader.feed(plain(narrative.get("div")))
        reader.close()
        if text := reader.text():
            yield "in words", text


def _attached(value: Any) -> Iterator[tuple[str, str]]:
    if isinstance(value, list):
        for each in value:
            yield from _attached(each)
    if not isinstance(value, dict):
        return
    kind, data = plain(value.get("contentType")), value.get("data")
    if kind.startswith("text/") and isinstance(data, str):
        if text := _decoded(data, kind):
            yield plain(value.get("title")) or "text", text
        return
    for each in value.values():
        yield from _attached(each)


def _decoded(data: str, kind: str) -> str:
    try:
        text = b64decode("".join(data.split()), validate=True).decode("utf-8-sig")
    except (binascii.Error, ValueError):
        return ""
    if kind.partition(";")[0].strip() != "text/html":
        return text.strip()
    reader = _Narrative()
    reader.feed(text)
    reader.close()
    return reader.text()


class _Narrative(HTMLParser):
    """The words of XHTML, line by line."""

    def __init__(self) -> None:
        super().__init__(convert_charrefs=True)
        self._parts: list[str] = []

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        """Begin a line where a reader would see one."""
        self._parts.append("\n" if tag in BLOCKS else " " if tag in ("td", "th") else "")

    def handle_data(self, data: str) -> None:
        """Take the words."""
        self._parts.append(" ".join(data.split()) + " " if data.strip() else " ")

    def text(self) -> str:
        """All lines that have words."""
        lines = (" ".join(line.split()) for line in "".join(self._parts).split("\n"))
        return "\n".join(filter(None, lines))
