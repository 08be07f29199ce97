"""People whom a FHIR document mentions: its own patients, and others whom its resources name.

Rule: pure. A Patient may come several times, as versions or copies. One whom the server replaced
by another of the same document (``Patient.link``, ``replaced-by``) is that person, unless their
details speak against it: then a person is asked.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import filterfalse
from typing import Final

import msgspec
from msgspec.structs import replace

from p2pmed.errors import InvalidTransaction
from p2pmed.medical.fhir.json import decode_json_as
from p2pmed.medical.fhir.references import (
    Links,
    is_everywhere,
    is_made_up,
    parse_fhir_reference,
    reference_spellings,
)
from p2pmed.medical.fhir.resources import Bundle, BundleEntry
from p2pmed.medical.fhir.same_person import agreement, name_words, who
from p2pmed.medical.fhir.subject import patient_identifiers
from p2pmed.medical.fhir.versions import order
from p2pmed.sentences import say
from p2pmed.values import Redacted

REPLACED: Final = "replaced-by"


class _IdentifierJson(msgspec.Struct):
    system: str = ""
    value: str = ""


class _PatientJson(msgspec.Struct):
    id: str = ""
    identifier: list[_IdentifierJson] = []


class Person(Redacted, kw_only=True):
    """A Patient of the document."""

    index: int
    """Place among the document's resources."""
    names: tuple[str, ...]
    """What means this person in every document: addresses at a server, UUIDs."""
    bare: tuple[str, ...]
    """What means this person in this export only, such as ``Patient/1``."""
    numbers: tuple[str, ...]
    """``system|value``; several people may share one."""
    server: str
    """Where the Patient is from, or empty."""
    id: str
    alike: str
    """Id, birth date and name together; empty if one is missing."""
    identity: tuple[bytes, ...]
    """By what released versions told people apart."""
    proven: bool
    """Whether that identity is enough: it has a number with its system, or every word is alike."""
    first: int
    """Place of the first mention of this person: the newest version in a history, else a copy; of
    one who was merged into another, the place of that other.
    """
    former: tuple[Person, ...] = ()
    """Who was merged into this person."""
    doubt: bool = False
    """Merged into somebody of other details, or into several."""


class Outside(Redacted, kw_only=True):
    """A reference to a patient who is not in the document."""

    index: int
    """The first resource that has it."""
    path: str
    """Where it stands there."""
    name: str
    """Its full spelling; empty if there is only a number."""
    numbers: tuple[str, ...]
    """The numbers, as ``system|value``, that are given beside or instead."""
    display: str
    """What the person is called there."""
    day: str
    """When it was; a FHIR date, or empty."""
    must: bool
    """There is a reference, not only an identifier: it leads somewhere at the place it is from."""

    @property
    def key(self) -> tuple[str, ...]:
        """Equal for the same person."""
        return self.name, self.display, *self.numbers


def persons_of(bundle: Bundle, links: Links) -> tuple[Person, ...]:
    """The patients of a document in its order, but those last who were merged into another.

    Raises ``InvalidTransaction`` if two of one id are different people.
    """
    persons = [
        _person(index, entry, links)
        for index, entry in enumerate(bundle.entries)
        if entry.resource.type == "Patient"
    ]
    persons = _distinct(persons, bundle)
    into = dict(_replaced(persons, bundle, links))
    return _merged(persons, bundle, into) if into else tuple(persons)


def _replaced(persons: Sequence[Person], bundle: Bundle, links: Links) -> Iterator[tuple[int, int]]:
    """Places of those who were merged, each with that of whom they are now; -1: of several."""
    firsts = {person.index: person.first for person in persons}
    for person in persons:
        raw = bundle.entries[person.index].resource.raw
        if REPLACED.encode() not in raw or person.first != person.index:
            continue
        reported = [
            one for one in msgspec.json.decode(raw).get("link", ()) if one["type"] == REPLACED
        ]
        found = {links.find(one["other"].get("reference", ""), person.index) for one in reported}
        places = {firsts[one] for one in found if isinstance(one, int) and one in firsts}
        if places:
            yield person.index, places.pop() if len(places) == 1 else -1


def _merged(persons: Sequence[Person], bundle: Bundle, into: dict[int, int]) -> tuple[Person, ...]:
    known = {person.index: person for person in persons}
    ends = {}
    for place in into:
        end = place
        for _ in into:
            end = into.get(end, end)
        same = end >= 0 and end not in into  # a ring leads nowhere
        if same:
            raws = (bundle.entries[one].resource.raw for one in (place, end))
            same = agreement(*map(msgspec.json.decode, raws)) == "same"
        ends[place] = end if same else -1
    staying, gone = [], []
    for person in persons:
        end = ends.get(person.first, person.first)
        if end < 0:
            staying.append(replace(person, doubt=True))
        elif end != person.first:
            gone.append(replace(person, first=end))
        else:
            former = tuple(known[one] for one, to in ends.items() if to == person.index)
            staying.append(replace(person, former=former))
    return (*staying, *gone)


def _distinct(persons: Sequence[Person], bundle: Bundle) -> list[Person]:
    """Who comes again is the same person: in a history as a former version, else as a copy."""
    named: dict[tuple[int, str], Person] = {}
    found = []
    for person in persons:
        again = bundle.entries[person.index]
        # Two servers may each have a Patient/1, and so may two documents of one search.
        names = [(0, name) for name in person.names]
        names += [(again.within, name) for name in person.bare]
        same = next((named[name] for name in names if name in named), person)
        if same is not person:
            first = bundle.entries[same.index]
            versions = first.history and again.history
            versions = versions or bool(order(first.resource.raw, again.resource.raw))
            if not versions and first.resource.raw != again.resource.raw:
                raise InvalidTransaction(
                    say("{0}.id: two patients of the file have the same id", again.path),
                    hint="split it into one file per patient",
                )
        named.update(dict.fromkeys(names, same))
        found.append(replace(person, first=same.index))
    return found


def _person(index: int, entry: BundleEntry, links: Links) -> Person:
    resource = entry.resource
    read = decode_json_as(resource.raw, _PatientJson, entry.path)
    members = msgspec.json.decode(resource.raw)
    normalised = list(filterfalse(is_made_up, links.names(index)))
    pointer = parse_fhir_reference(entry.full_url or "")
    numbers = patient_identifiers(members)
    values = sorted(f"{one.system}|{one.value}".encode() for one in read.identifier if one.value)
    named = bool(read.id and values)
    return Person(
        index=index,
        names=tuple(dict.fromkeys(one for name in normalised for one in reference_spellings(name))),
        bare=tuple(name for name in normalised if not is_everywhere(name)),
        numbers=tuple(numbers),
        server=links.server(index),
        id=read.id or (pointer.id if pointer else ""),
        alike=who(members),
        identity=(b"named", read.id.encode(), *values) if named else (b"raw", resource.raw),
        proven=bool(numbers) if named else bool(name_words(members)),
        first=index,
    )


def own_name(reference: str) -> bytes | None:
    """The pseudonym in a reference that this library wrote: ``Patient/`` and 32 hex digits, or a
    UUID where the Patient has no id of its own (``file_export.py``).
    """
    digits = reference.removeprefix("Patient/")
    if digits.startswith("urn:uuid:"):
        digits = digits.removeprefix("urn:uuid:").replace("-", "")
    try:
        found = bytes.fromhex(digits)
    except ValueError:
        return None
    return found if len(found) == 16 else None
