"""Where references between the records of one person lead.

Rule of this file: a reference is resolved in the document that its resource came in
(``fhir_references.Links``): ``Medication/1`` of one file is not ``Medication/1`` of another. Beyond
its document it leads to a record only if exactly one resource can be meant; else it leads nowhere.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from functools import cached_property
from typing import Any, Final, Protocol

from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.display.record import (
    POINTERS,
    Led,
    ResourceDescription,
    details,
    named,
    resource_description,
    resource_title,
)
from p2pmed.medical.fhir.display.specimens import specimen_name
from p2pmed.medical.fhir.observations import as_part
from p2pmed.medical.fhir.references import Links, Place
from p2pmed.values import Redacted

_POINTING: Final = (*POINTERS, "specimen", "contained")
_NAMELESS: Final = Links([Place(url="", type="", id="")])
"""Of a record that came alone, and to which nothing can refer."""


class Referred(Protocol):
    """What resolving needs of a record."""

    @property
    def record(self) -> bytes:
        """Its transaction's id."""

    @property
    def members(self) -> dict[str, Any]:
        """The resource's members."""

    @property
    def url(self) -> str:
        """The ``fullUrl`` it had in its document, or empty."""

    @property
    def document(self) -> bytes:
        """What the records of one document have in common; empty for one that came alone."""


class Filed(Redacted, kw_only=True):
    """A record that can be referred to."""

    record: bytes
    members: dict[str, Any]
    url: str = ""
    document: bytes = b""


class References[RecordT: Referred]:
    """The records of one person that stand, found by what others call them.

    ``others`` do not stand: they may refer to records, and none refers to them.
    """

    def __init__(self, records: Iterable[RecordT], others: Iterable[RecordT] = ()) -> None:
        self._others = {each.record: each for each in others}
        together: dict[bytes, list[RecordT]] = {}
        for each in records:
            together.setdefault(each.document or each.record, []).append(each)
        self._places: dict[bytes, tuple[Links, Sequence[RecordT], int]] = {}
        self._anywhere: dict[str, list[RecordT]] = {}
        for beside in together.values():
            if len(beside) == 1 and not beside[0].url and "id" not in beside[0].members:
                self._places[beside[0].record] = _NAMELESS, beside, 0
                continue
            links = Links([_place(each) for each in beside])
            for index, each in enumerate(beside):
                self._places[each.record] = links, beside, index
                uuid = f"urn:uuid:{each.members.get('id')}"
                for name in dict.fromkeys((*links.names(index), uuid)):
                    self._anywhere.setdefault(name, []).append(each)

    def lead(self, name: str, source: RecordT) -> RecordT | None:
        """The record that ``source`` means by the reference ``name``, if it can be only one."""
        full = name
        if source.record in self._places:
            links, beside, index = self._places[source.record]
            found = links.find(name, index)
            if isinstance(found, int):
                return beside[found]
            full = found
        meant = self._anywhere.get(full, [])
        return meant[-1] if meant and all(e.members == meant[0].members for e in meant) else None

    def describe(self, source: RecordT, today: str = "") -> ResourceDescription:
        """What a record says, drugs and devices that it refers to by their names."""
        return resource_description(self._in_context(source), self._led(source), today=today)

    def title(self, source: RecordT) -> str:
        """What a finding or a medicine is called in ``describe``."""
        return resource_title(self._in_context(source), self._led(source))

    def named(self, source: RecordT) -> dict[str, Any]:
        """Return a resource's fields, adding names to its drug, device and specimen references.

        A result has the time and specimen of its report or panel, unless it has its own.
        """
        if source.members.keys().isdisjoint(_POINTING) and source.record not in self._reports:
            return dict(source.members)  # most are such
        return named(self._in_context(source), self._led(source))

    def _in_context(self, source: RecordT) -> dict[str, Any]:
        members, report = source.members, self._reports.get(source.record)
        if "specimen" in members or "contained" in members:
            members = self._with_specimens(source)
        return as_part(members, self._with_specimens(report)) if report else members

    def _with_specimens(self, source: RecordT) -> dict[str, Any]:
        """A record's members with each specimen named, also in its contained resources."""

        def one(pointer: Any) -> Any:
            if isinstance(pointer, list):
                return [*map(one, json_objects(pointer))]
            name = text_or_empty(pointer.get("reference")) if isinstance(pointer, dict) else ""
            found = self.lead(name, source) if name and not name.startswith("#") else None
            words = specimen_name(found.members) if found else ""
            return {**pointer, "display": words} if words else pointer

        def own(each: dict[str, Any]) -> dict[str, Any]:
            return each | {"specimen": one(each["specimen"])} if "specimen" in each else each

        members = own(source.members)
        if "contained" not in members:
            return members
        return members | {"contained": [*map(own, json_objects(members["contained"]))]}

    @cached_property
    def _reports(self) -> dict[bytes, RecordT]:
        """By the record of a result, the report or panel that lists it; the last has a specimen."""
        records = [beside[index] for _, beside, index in self._places.values()]
        records.sort(key=lambda each: "specimen" in each.members)
        return {
            found.record: each
            for each in records
            for result in json_objects(each.members.get("result") or each.members.get("hasMember"))
            if (found := self.lead(text_or_empty(result.get("reference")), each))
        }

    def details(self, source: RecordT) -> list[tuple[str, str]]:
        """All that a record says, what it refers to by name."""
        return list(details(source.members, self._led(source)))

    def _led(self, source: RecordT) -> Led:
        def led(name: str) -> Mapping[str, Any] | None:
            found = self.lead(name, source)
            return None if found is None else found.members

        return led

    def __getitem__(self, record: bytes) -> RecordT:
        """A record by its id. Raises ``KeyError``."""
        if record in self._others:
            return self._others[record]
        _, beside, index = self._places[record]
        return beside[index]


def _place(record: Referred) -> Place:
    members = record.members
    return Place(
        url=record.url,
        type=text_or_empty(members.get("resourceType")),
        id=text_or_empty(members.get("id")),
    )
