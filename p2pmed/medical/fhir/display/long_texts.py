"""Long texts that a resource carries: letters in attachments, a document's sections, a narrative.

Rule of this file: only what is text is shown as text; a picture or a PDF has its name. A narrative
that a machine made of the other elements repeats them, and is left out unless asked for. Pure.
"""

from __future__ import annotations

import binascii
from base64 import b64decode
from collections.abc import Iterator, Mapping
from contextlib import suppress
from html.parser import HTMLParser
from typing import Any, Final

from p2pmed.medical.fhir.display.codes import concept_text
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty

BLOCKS: Final = frozenset({"br", "div", "h1", "h2", "h3", "h4", "h5", "h6", "li", "p", "tr"})
"""Elements of a narrative (FHIR R4, Narrative) that begin a line."""
CHARSETS: Final = {"utf-8": "utf-8-sig", "us-ascii": "utf-8-sig", "gb2312": "gb18030"}
"""Character sets that are read as a wider one, since senders exceed them."""
ATTACHED: Final = "text"
NARRATIVE: Final = "in words"
UNTITLED: Final = (ATTACHED, NARRATIVE)
"""What stands for the title of a text that has none; a page shows no heading for it."""


def long_texts(members: Mapping[str, Any], *, generated: bool = False) -> Iterator[tuple[str, str]]:
    """The title of each text, and the text with its lines; ``generated`` narratives too."""
    yield from _sections(members)
    yield from _attached(members)
    for narrative in json_objects([members.get("text")]):
        is_wanted = generated or text_or_empty(narrative.get("status")) != "generated"
        if is_wanted and (text := _html_text(text_or_empty(narrative.get("div")))):
            yield NARRATIVE, text


def _sections(members: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    """A Composition's sections. Their narrative is the document, whoever made it."""
    waiting = [("", each) for each in reversed(json_objects(members.get("section")))]
    while waiting:
        above, section = waiting.pop()
        own = text_or_empty(section.get("title")) or concept_text(section.get("code"))
        title = ": ".join(filter(None, (above, own)))
        for narrative in json_objects([section.get("text")]):
            if text := _html_text(text_or_empty(narrative.get("div"))):
                yield title or ATTACHED, text
        waiting += ((title, each) for each in reversed(json_objects(section.get("section"))))


def _attached(value: Any) -> Iterator[tuple[str, str]]:
    if isinstance(value, list):
        for each in value:
            yield from _attached(each)
    if not isinstance(value, dict):
        return
    if text := attached_text(value):
        yield text_or_empty(value.get("title")) or ATTACHED, text
    for each in value.values():
        yield from _attached(each)


def attached_text(attachment: Mapping[str, Any]) -> str:
    """The words of an Attachment, in the character set that it names; empty if it is no text."""
    kind, *parameters = (
        each.strip() for each in text_or_empty(attachment.get("contentType")).split(";")
    )
    if not kind.lower().startswith("text/"):
        return ""
    named = (each.partition("=") for each in map(str.lower, parameters))
    charset = next((value.strip('"') for name, _, value in named if name == "charset"), "utf-8")
    with suppress(binascii.Error, ValueError, LookupError):
        raw = b64decode("".join(text_or_empty(attachment.get("data")).split()), validate=True)
        text = raw.decode(CHARSETS.get(charset, charset)).encode().decode()  # no lone surrogate
        return _html_text(text) if kind.lower() == "text/html" else text.strip()
    return ""


def is_only_text(value: Any) -> bool:
    """Whether an element is attachments that ``long_texts`` shows, and nothing else."""
    parts = json_objects(value if isinstance(value, list) else [value])
    files = json_objects([e["attachment"] if e.keys() == {"attachment"} else e for e in parts])
    return bool(files) and all(map(attached_text, files))


def _html_text(html: str) -> str:
    reader = _Narrative()
    reader.feed(html)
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
        self._parts.append(" ".join(data.splitlines()) + " ")

    def text(self) -> str:
        """All lines that have words."""
        lines = (" ".join(line.split()) for line in "".join(self._parts).split("\n"))
        return "\n".join(filter(None, lines))
