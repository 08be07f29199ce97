"""The name of a drug or a device, kept beside the reference to it.

A Medication lies in the directory of one node, and whoever reads the patient's record may not have
it. So the record gets the name as ``display``, with an extension that says for which reference the
server added it. Pure. Implements ``spec/fhir-rest.md``, clause 10.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final

import msgspec

from p2pmed.medical.fhir.display.record import POINTERS, describe
from p2pmed.medical.fhir.json import parse

THINGS: Final = ("Medication", "Device", "Substance")
"""Types whose names are copied."""
ADDED: Final = "urn:p2pmed:display-of"

Members = dict[str, msgspec.Raw]


def _read(raw: bytes) -> Iterator[tuple[str, Members, str, str]]:
    """Each pointer's element, its members, its reference, and the one that it was named for."""
    members = msgspec.json.decode(raw, type=Members)
    for name in POINTERS:
        said = msgspec.json.decode(members[name]) if name in members else None
        if isinstance(said, dict) and "reference" in said:
            marks = (e.get("valueUri") for e in said.get("extension", ()) if e.get("url") == ADDED)
            pointer = msgspec.json.decode(members[name], type=Members)
            yield name, pointer, said["reference"], next(marks, None) or ""


def _replaced(raw: bytes, pointers: Mapping[str, Any]) -> bytes:
    if not pointers:
        return raw
    return msgspec.json.encode({**msgspec.json.decode(raw, type=Members), **pointers})


def _extensions(pointer: Members) -> list[msgspec.Raw]:
    """Those that the author wrote."""
    every = msgspec.json.decode(pointer.get("extension", b"[]"), type=list[msgspec.Raw])
    return [each for each in every if msgspec.json.decode(each).get("url") != ADDED]


def nameless(raw: bytes) -> list[str]:
    """A resource's references to what it is about that have no name beside them."""
    return [to for _, pointer, to, _ in _read(raw) if "display" not in pointer]


def with_names(raw: bytes, things: Mapping[str, bytes]) -> bytes:
    """A resource with the names of ``things``, which are resources by the references to them."""
    named = {}
    for name, pointer, to, _ in _read(raw):
        words = describe(parse(things[to], name)).what if to in things else ""
        if words and "display" not in pointer:
            marks = [*_extensions(pointer), {"url": ADDED, "valueUri": to}]
            named[name] = {**pointer, "display": words, "extension": marks}
    return _replaced(raw, named)


def without_names(raw: bytes, *, only_stale: bool = False) -> bytes:
    """A resource as its author wrote it; with ``only_stale`` a name stays unless its reference was
    changed.
    """
    if ADDED.encode() not in raw:
        return raw
    bare = {}
    for name, pointer, to, named_for in _read(raw):
        if named_for and not (only_stale and named_for == to):
            kept = {k: v for k, v in pointer.items() if k not in ("display", "extension")}
            others = _extensions(pointer)
            bare[name] = {**kept, **({"extension": others} if others else {})}
    return _replaced(raw, bare)
