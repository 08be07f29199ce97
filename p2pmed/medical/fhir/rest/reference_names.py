"""The name of a drug or a device, kept beside the reference to it.

A Medication lies in the directory of one node, and whoever reads the patient's record may not have
it. So the record gets the name as ``display``, with an extension that says for which reference the
server added it. Pure. Implements ``spec/fhir-rest.md``, clause 10.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from typing import Any, Final

import msgspec

from p2pmed.medical.fhir.display.record import POINTERS, resource_description
from p2pmed.medical.fhir.json import encode_json, parse_json
from p2pmed.medical.fhir.references import Links, Place, reference_spellings
from p2pmed.values import Redacted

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
        words = resource_description(parse_json(things[to], name)).what if to in things else ""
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


# --- where the references of stored resources lead, by the names that they have here ----------
# Rule of this file: a resource keeps the references that its author wrote, such as `urn:uuid:` of a
# transaction or `Encounter/7` of another hospital. They are followed in the document that the
# resource came in, then among all names that mean one thing everywhere, and else left as they are.
# Pure. Implements `spec/fhir-rest.md`, clause 7.

_OWN: Final = re.compile(r"(?:Patient/[0-9a-f]{32}|[A-Z][A-Za-z]+/[0-9a-f]{64})")
VISIT: Final = re.compile("Encounter/[0-9a-f]{32}")
"""How the parts of a visit refer to it."""


class Named(Redacted, kw_only=True):
    """A resource, by its name here and those that it came with."""

    target: str
    """``Type/id`` here."""
    type: str
    id: str = ""
    """What it says of itself."""
    url: str = ""
    """Its ``fullUrl`` in the document."""
    document: bytes = b""
    """What the resources of one document have in common; empty for one that came alone."""


def is_own(name: str) -> bool:
    """Whether a relative reference is spelled as this server does it."""
    return _OWN.fullmatch(name) is not None


class Leading:
    """Resources that are looked at together, each with where its references lead."""

    def __init__(
        self, named: Sequence[Named], elsewhere: Callable[[Sequence[str]], str | None]
    ) -> None:
        self._named = named
        self._elsewhere = elsewhere
        together: dict[bytes | int, list[int]] = {}
        for number, each in enumerate(named):
            together.setdefault(each.document or number, []).append(number)
        self._places: dict[int, tuple[Links, Sequence[int], int]] = {}
        for numbers in together.values():
            found = (named[number] for number in numbers)
            links = Links([Place(url=each.url, type=each.type, id=each.id) for each in found])
            for index, number in enumerate(numbers):
                self._places[number] = links, numbers, index

    def names(self, number: int) -> tuple[str, ...]:
        """By what names others may refer to a resource, wherever they came from."""
        links, _, index = self._places[number]
        every = (name for own in links.names(index) for name in reference_spellings(own))
        return tuple(dict.fromkeys(every))

    def led(
        self, number: int, references: Sequence[str], patient: Mapping[str, str]
    ) -> dict[str, str]:
        """By reference as it is written: what leads to the same thing here, where it is another.

        ``patient`` is what the resource calls the person whose record it is in.
        """
        links, beside, index = self._places[number]
        found: dict[str, str] = {}
        for written in references:
            if written.startswith("#"):
                continue
            to: str | None = None
            place = links.find(written, index)
            if isinstance(place, int):
                to = self._named[beside[place]].target
            elif written in patient:
                to = patient[written]
            elif not is_own(written):
                to = self._elsewhere(reference_spellings(place) or (place,))
            if to is not None and to != written:
                found[written] = to
        return found


def by_identifier(raw: bytes, closed: Collection[str]) -> bytes:
    """A resource whose references to what is ``closed`` are identifiers, which lead nowhere."""

    def walked(value: Any) -> Any:
        if isinstance(value, list):
            return [walked(each) for each in value]
        if not isinstance(value, dict):
            return value
        members = {name: walked(each) for name, each in value.items()}
        if isinstance(to := members.get("reference"), str) and to in closed:
            del members["reference"]
            members.setdefault("identifier", {"system": "urn:p2pmed:reference", "value": to})
        return members

    return encode_json(walked(parse_json(raw, "record")))
