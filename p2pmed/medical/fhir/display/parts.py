"""Members of a resource as the type that they should have: what is not counts as not there."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any, Final

from p2pmed.medical.fhir.json import json_objects as json_objects
from p2pmed.sentences import Sentence, packed, say, unpacked
from p2pmed.wire.text import printable

SENTENCE: Final = "urn:p2pmed:sentence"
"""The extension of a text of ours that has its template and values (``spec/records.md``)."""


def text_or_empty(value: Any) -> str:
    """A text; empty for anything else, a ``JsonNumber`` too."""
    return value if type(value) is str else ""


def member_text(members: Mapping[str, Any], name: str) -> str:
    """The text of a member: a sentence that can be translated, if ``with_parts`` wrote it."""
    text, beside = text_or_empty(members.get(name)), members.get(f"_{name}")
    for each in json_objects(beside.get("extension")) if text and isinstance(beside, dict) else ():
        if each.get("url") == SENTENCE:
            return unpacked(text_or_empty(each.get("valueString")), text)
    return text


def with_parts(value: Any) -> Any:
    """Members to be stored: each sentence as its English, with its parts beside it."""
    if isinstance(value, list | tuple):
        return [*map(with_parts, value)]
    if not isinstance(value, dict):
        return str(value) if isinstance(value, Sentence) else value
    found = {name: with_parts(each) for name, each in value.items()}
    for name, each in value.items():
        if isinstance(each, Sentence) and (parts := packed(each)):
            found[f"_{name}"] = {"extension": [{"url": SENTENCE, "valueString": parts}]}
    return found


def is_parts(member: Any) -> bool:
    """Whether a member is only what ``with_parts`` puts beside a text."""
    found = json_objects(member.get("extension")) if isinstance(member, dict) else ()
    return [each.get("url") for each in found] == [SENTENCE] and len(member) == 1


def join_parts(between: str, parts: Iterable[str]) -> str:
    """Those that are not empty, in one text, which is a sentence if one of them is."""
    found = [*filter(None, parts)]
    if len(found) > 1 and any(isinstance(each, Sentence) for each in found):
        return say(between.join(f"{{{n}}}" for n in range(len(found))), *found)
    return found[0] if len(found) == 1 else between.join(found)


def stripped(text: str) -> str:
    """Without the spaces around it; a sentence of ours stays one."""
    return text if isinstance(text, Sentence) and text == text.strip() else text.strip()


def one_line(text: str) -> str:
    """On one line, without what could turn a terminal."""
    return printable(" ".join(text.split()))
