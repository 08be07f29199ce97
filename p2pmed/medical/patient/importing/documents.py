"""A FHIR document as an import sees it: its resources, and whom each is about.

Rule: pure; refuses what it cannot place rather than guess. A resource is about

1. itself, if it is a Patient;
2. the patient it refers to (``fhir_subject``): one of the document, by R4's rules
   (``fhir_references``), or one whom the node knows from before;
3. nobody, if it refers to a well, a group, a device or a donor: it belongs to the node's
   directory, which no grant opens;
4. else, if it names nobody, the document's only patient; where there is none or several, nobody.

What tells a person from others is the address at a server, or a number with its system: never a
bare ``Patient/1`` and never a bare number, which every hospital has.
"""

from __future__ import annotations

from codecs import BOM_UTF8
from collections.abc import Callable, Mapping, Sequence
from collections.abc import Set as AbstractSet
from datetime import date
from functools import cached_property
from typing import Any, Final, cast

import msgspec
from msgspec.structs import replace

from p2pmed.errors import InvalidTransaction
from p2pmed.limits import RECORD_BYTES_MAX
from p2pmed.medical.fhir.bundle_slices import WHOLE, closed, cut_out, split_bundle, split_lines
from p2pmed.medical.fhir.bundles import leaves_of
from p2pmed.medical.fhir.derived_findings import as_closed_as_sources
from p2pmed.medical.fhir.json import decode_json_as, parse_json
from p2pmed.medical.fhir.labels import KEPT, of_whole
from p2pmed.medical.fhir.references import Links, Place, read_search, reference_spellings
from p2pmed.medical.fhir.resources import Bundle, Resource, occurred_day
from p2pmed.medical.fhir.same_person import is_relative, name_words
from p2pmed.medical.fhir.subject import Named, patient_identifiers, subjects_of
from p2pmed.medical.fhir.types import ACTOR_FIELDS, CATEGORY_OF
from p2pmed.medical.patient.importing.mentions import Outside, Person, persons_of
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.past_dates import before_birth, dates_in, doubt_of
from p2pmed.sentences import say
from p2pmed.values import Redacted

_NOBODY: Final = -2
ENTRY_BYTES: Final = 8
"""One pass over a document does about as much for an entry as a parser does for so many bytes."""
_UNSAID: Final = -1


class _Head(msgspec.Struct):
    resourceType: str  # noqa: N815 (FHIR's own name)


class Document(Redacted, kw_only=True, dict=True):
    """One file's contents taken apart."""

    bundle: Bundle
    """A single resource is a bundle of one, with nothing around it."""
    persons: tuple[Person, ...]
    links: Links
    server: str
    """Where it is from, by the word of the person who imports it."""

    @property
    def work(self) -> int:
        """One pass over the entries, as a size for ``Desk.by_size``."""
        return len(self.bundle.entries) * ENTRY_BYTES

    @property
    def resources(self) -> list[Resource]:
        """All resources, in order."""
        return [entry.resource for entry in self.bundle.entries]

    @property
    def order(self) -> list[int]:
        """Places of the resources in the order of writing, patients first."""
        first = dict.fromkeys(person.index for person in self.persons)
        return [*first, *(i for i in range(len(self.bundle.entries)) if i not in first)]

    def subjects(
        self, pseudonyms: Mapping[int, bytes], known: Mapping[tuple[str, ...], bytes]
    ) -> list[bytes | None]:
        """Whom each resource is about; ``None``: nobody, or nobody who can be told.

        ``pseudonyms`` are those of the document's patients, by their place; ``known`` leads from
        the ``key`` of each of ``outside`` that is known to a pseudonym.
        """
        found: list[bytes | int | None] = []
        for meant in self.meant:
            if isinstance(meant, Outside):
                found.append(known.get(meant.key))
            else:
                found.append(pseudonyms.get(meant, meant))
        people = {one for one in found if isinstance(one, bytes)} | set(pseudonyms.values())
        only = people.pop() if len(people) == 1 and self.bundle.all_people else None
        return [
            one if isinstance(one, bytes) else only if one == _UNSAID else None for one in found
        ]

    def outside(self) -> list[Outside]:
        """References to patients who are not in the document, each once."""
        found = [meant for meant in self.meant if isinstance(meant, Outside)]
        return list({one.key: one for one in reversed(found)}.values())[::-1]

    def where(self, outside: Outside) -> str:
        """The first field that names a patient so, as a path in the document."""
        entry = self.bundle.entries[outside.index]
        return ".".join(filter(None, (entry.path, outside.path)))

    def without(self, outside: Sequence[Outside], reported: Sequence[str]) -> Document | None:
        """The document without the lines that refer to ``outside``, which are named as
        ``reported``; ``None`` if it is no document of lines, or nothing remains.
        """
        keys = {one.key for one in outside}
        gone = {
            index
            for index, meant in enumerate(self.meant)
            if isinstance(meant, Outside) and meant.key in keys
        }
        if not self.bundle.lines or len(gone) == len(self.bundle.entries):
            return None
        return self._rest(gone, reported)

    def misdated(self, births: Sequence[str], today: date, now_ms: int) -> list[str]:
        """What is dated in the future, or before its patient's birth, which ``births`` has for each
        resource. An archive may reach further back than anybody lives.
        """
        found = []
        for entry, born in zip(self.bundle.entries, births, strict=True):
            dates = dates_in(entry.resource.raw, entry.path)
            ahead = doubt_of((e for e in dates if e[1] >= str(today)), today=today, now_ms=now_ms)
            found += [error.sentence] if (error := ahead or before_birth(dates, born)) else []
        return found

    def without_erased(self, was_erased: Callable[[str, str], bool]) -> Document | None:
        """The document without what was erased here, by addresses that mean one thing everywhere;
        ``None`` if nothing remains. Raises ``InvalidTransaction`` if it cannot be told in part.
        """
        people = {
            person.index
            for person in self.persons
            if any(was_erased(name, "") for name in person.names)
        }
        all_people = len(people) == len(self.persons) > 0
        gone = {
            index
            for index, meant in enumerate(self.meant)
            if index in people
            or meant in people
            or (all_people and meant == _UNSAID)
            or (
                isinstance(meant, Outside)
                and any(was_erased(n, "") for n in reference_spellings(meant.name))
            )
            or was_erased(*self._address(index))
        }
        if not gone:
            return self
        if self.bundle.type in WHOLE:
            raise InvalidTransaction(
                "something in it was erased here, and it cannot be taken in without that",
                hint="--new takes it in all the same",
            )
        return None if len(gone) == len(self.bundle.entries) else self._rest(gone, ())

    def addresses(self) -> list[tuple[str, str]]:
        """What ``without_erased`` asks about resources; slow for a long document, and pure."""
        outside = {each.name for each in self.meant if isinstance(each, Outside)}
        own = map(self._address, range(len(self.bundle.entries)))
        return [
            *((each, "") for name in sorted(outside) for each in reference_spellings(name)),
            *own,
        ]

    def _address(self, index: int) -> tuple[str, str]:
        """Where a resource is at its server, and what it is called there."""
        entry = self.bundle.entries[index]
        name = f"{entry.resource.type}/{entry.resource.id}" if entry.resource.id else ""
        name = name or entry.full_url or ""
        return f"{self.links.server(index)}{name}", name

    def _rest(self, gone: AbstractSet[int], reported: Sequence[str]) -> Document:
        bundle, pieces = self.bundle, [self.bundle.pieces[0]]
        for index, piece in enumerate(bundle.pieces[1:]):
            if index in gone:
                before = pieces.pop()
                pieces.append(before + piece if bundle.lines else closed(before, piece))
            else:
                pieces.append(piece)
        rest = replace(
            bundle,
            entries=tuple(one for index, one in enumerate(bundle.entries) if index not in gone),
            pieces=tuple(pieces),
            faults=(*bundle.faults, *reported),
            all_people=bundle.all_people and gone.isdisjoint(one.index for one in self.persons),
        )
        return _document(rest, self.server)

    @cached_property
    def meant(self) -> list[int | Outside]:
        """List which patient each FHIR Bundle entry is about, by index or external reference."""
        places = _Places(self)
        meant = [places.whose(index) for index in range(len(self.bundle.entries))]
        # The well of a sample is as little the patient's as the sample.
        others = places.others
        return [
            _NOBODY if one == _UNSAID and index in others else one
            for index, one in enumerate(meant)
        ]


class _Places:
    """Whom the resources of a document name."""

    def __init__(self, document: Document) -> None:
        self._entries = document.bundle.entries
        self._links = document.links
        self._people = {person.index: person for person in document.persons}
        self.others: set[int] = set()
        """Places of what is a subject and no patient."""
        self._by_number: dict[str, int] = {}
        for person in document.persons:
            for number in person.numbers:
                if self._by_number.setdefault(number, person.first) != person.first:
                    self._by_number[number] = _NOBODY

    def whose(self, index: int) -> int | Outside:
        """A patient's place, ``_UNSAID`` or ``_NOBODY``, or a reference that leads out."""
        if index in self._people:
            return index
        resource = self._entries[index].resource
        if resource.type == "Group":
            return _NOBODY
        members = msgspec.json.decode(resource.raw)
        named = subjects_of(members)
        answers = {self._one(one, index, members) for one in named}
        if resource.type in ACTOR_FIELDS:  # who else takes part is nobody's subject
            answers = {one for one in answers if isinstance(one, int) and one in self._people}
        if not answers:
            return self._described(members)
        return answers.pop() if len(answers) == 1 else _NOBODY

    def _one(self, named: Named, index: int, members: Mapping[str, Any]) -> int | Outside:
        if named.type not in ("", "Patient"):
            found = self._links.find(named.reference, index)
            self.others.update([found] if isinstance(found, int) else [])
            return _NOBODY
        numbers = [named.number] if named.number else []
        name = ""
        if search := read_search(named.reference):
            numbers.append(search[1])
        elif named.reference.startswith("#"):
            inner = [one for one in members.get("contained", ()) if _is(one, named.reference[1:])]
            numbers += [number for one in inner for number in patient_identifiers(one)]
            if not numbers:
                return _NOBODY
        elif named.reference:
            found = self._links.find(named.reference, index)
            if isinstance(found, int):
                if found not in self._people:
                    self.others.add(found)
                    return _NOBODY
                self._must_agree(named, index, self._people[found])
                return found
            name = found
        here = {self._by_number[number] for number in numbers if number in self._by_number}
        if len(here) == 1 and (place := here.pop()) != _NOBODY:
            other = is_relative(named.display, self._who(place), occurred_day(members))
            return _NOBODY if other else place
        # A list of subjects (Account, Contract) may name parties of all kinds and places.
        must = bool(named.reference) and named.reference[0] != "#" and named.path[-1] != "]"
        numbers = [number for number in numbers if number]
        return Outside(
            index=index,
            path=named.path,
            name=name,
            numbers=tuple(numbers),
            display=named.display,
            day=occurred_day(members),
            must=must,
        )

    def _who(self, place: int) -> dict[str, Any]:
        return cast("dict[str, Any]", msgspec.json.decode(self._entries[place].resource.raw))

    def _must_agree(self, named: Named, index: int, person: Person) -> None:
        """A number beside the reference is not another's."""
        system = named.number.rpartition("|")[0]
        known = [one for one in person.numbers if one.rpartition("|")[0] == system]
        if named.number and known and named.number not in known:
            raise InvalidTransaction(
                say(
                    "{0}.{1}: its reference leads to one patient of the file, and its "
                    "identifier is not that patient's",
                    self._entries[index].path,
                    named.path,
                ),
                hint="ask the file's sender whom it is about",
            )

    def _described(self, members: Mapping[str, Any]) -> int:
        """Whom a resource is about that has no reference: by words, perhaps, or not at all."""
        subject = members.get("subject")
        if not isinstance(subject, dict) or len(self._people) != 1:
            return _UNSAID
        patient = self._who(next(iter(self._people)))
        display = str(subject.get("display", ""))
        if is_relative(display, patient, occurred_day(members)):
            return _NOBODY
        value = (subject.get("identifier") or {}).get("value")
        values = [one.get("value") for one in patient.get("identifier", ())]
        if value is not None and values:
            return _UNSAID if value in values else _NOBODY
        said = frozenset(display.casefold().split())
        return _UNSAID if not said or said & name_words(patient) else _NOBODY


def _is(contained: Any, name: str) -> bool:
    return (
        isinstance(contained, dict)
        and contained.get("id") == name
        and contained.get("resourceType") == "Patient"
    )


def read_document(raw: bytes, server: str = "", *, partly: bool = False) -> Document:
    """Take a FHIR bundle, or a single resource, apart.

    ``server`` names where it is from, if it does not say so itself; ``partly`` leaves out what
    cannot be (``split_bundle``). Raises ``InvalidTransaction`` that names the offending field.
    """
    if not raw.strip():
        raise InvalidTransaction("the file is empty", hint="copy it again")
    bundle = _labelled(_bundle(raw.removeprefix(BOM_UTF8), partly=partly))
    if raw.startswith(BOM_UTF8):
        first, *rest = bundle.pieces
        bundle = replace(bundle, pieces=("\ufeff" + first, *rest))
    if 2 * sum(map(len, bundle.pieces)) + 70 * len(bundle.entries) > RECORD_BYTES_MAX:
        raise InvalidTransaction(
            "the text between the bundle's resources is too long to be kept",
            hint="split it into smaller bundles",
            code="too-long",
        )
    return _document(bundle, server)


def _document(bundle: Bundle, server: str) -> Document:
    places = [
        Place(
            url=entry.full_url or "",
            type=entry.resource.type,
            id=entry.resource.id or "",
            within=entry.within,
        )
        for entry in bundle.entries
    ]
    links = Links(places, server)

    def find(reference: str, at: int) -> int | None:
        return place if isinstance(place := links.find(reference, at), int) else None

    filed = as_closed_as_sources([entry.resource for entry in bundle.entries], find)
    pairs = zip(bundle.entries, filed, strict=True)
    bundle = replace(bundle, entries=tuple(replace(entry, resource=each) for entry, each in pairs))
    return Document(bundle=bundle, persons=persons_of(bundle, links), links=links, server=server)


def _bundle(raw: bytes, *, partly: bool) -> Bundle:
    lines = split_lines(raw)
    if lines is not None:
        return lines
    kind = decode_json_as(raw, _Head, "").resourceType
    return split_bundle(raw, partly=partly) if kind == "Bundle" else cut_out(raw, leaves_of(raw))


def _labelled(bundle: Bundle) -> Bundle:
    """A bundle whose own label holds for its resources, unless one of them has it: then it is the
    sum of theirs.
    """
    entries = bundle.entries
    head: dict[str, Any] = {}
    if entries and entries[0].resource.type == "Composition":
        head = msgspec.json.decode(entries[0].resource.raw)
    if bundle.lines or not (head or any('"security"' in piece for piece in bundle.pieces)):
        return bundle
    around = parse_json("null".join(bundle.pieces), "document")
    category = of_whole(around if isinstance(around, dict) else {}, head)
    if category is None or any(entry.resource.category in KEPT for entry in entries[bool(head) :]):
        return bundle
    found = [
        entry
        if CATEGORY_OF.get(entry.resource.type) is Category.DEMOGRAPHICS
        else replace(entry, resource=replace(entry.resource, category=category))
        for entry in entries
    ]
    return replace(bundle, entries=tuple(found))
