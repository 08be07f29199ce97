"""Divides a FHIR document about several people into one Bundle for each. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from p2pmed.medical.fhir.json import encode_json, json_members_of
from p2pmed.medical.fhir.labels import with_category_label
from p2pmed.medical.fhir.rest.served_resources import references
from p2pmed.medical.patient.importing.documents import Document
from p2pmed.medical.patient.importing.filed_records import numbered_person
from p2pmed.medical.patient.importing.mentions import Outside


def divided(document: Document) -> list[tuple[bytes, bytes]]:
    """Split an imported FHIR Bundle that is about several people into one Bundle for each.

    Each is paired with her FHIR Patient. The list is empty if the Bundle is about one person.
    What is about nobody goes with each person whose resources refer to it, and else comes last.
    """
    entries, firsts = document.bundle.entries, {e.index: e.first for e in document.persons}
    groups: dict[object, list[int]] = {}
    people: dict[object, bytes] = {}
    for index, meant in enumerate(document.meant):
        if isinstance(meant, Outside):
            groups.setdefault(meant.key, []).append(index)
            people[meant.key] = numbered_person(meant.numbers)
        elif meant in firsts:
            groups.setdefault(firsts[meant], []).append(index)
            people[firsts[meant]] = entries[firsts[meant]].resource.raw
    if len(groups) < 2:
        return []
    shared = {*range(len(entries))}.difference(*groups.values())
    parts = [(_with_shared(document, groups[e], shared), people[e]) for e in groups]
    if left := shared.difference(*(places for places, _ in parts)):
        parts.append((_with_shared(document, sorted(left), shared), b""))
    return [(_bundle(document, places), person) for places, person in parts]


def _with_shared(document: Document, places: Sequence[int], shared: set[int]) -> list[int]:
    """Add to some resources the shared ones that they lead to, such as a drug or a doctor."""
    found, waiting = set(places), list(places)
    while waiting and shared:
        index = waiting.pop()
        for name in references(document.bundle.entries[index].resource.raw):
            to = document.links.find(name, index)
            if isinstance(to, int) and to in shared and to not in found:
                found.add(to)
                waiting.append(to)
    return sorted(found)


def _bundle(document: Document, places: Sequence[int]) -> bytes:
    """Write a Bundle of some resources, each labelled as the whole document restricted it."""
    bundle, listed = document.bundle, list[tuple[int, dict[str, Any]]]()
    for entry in (bundle.entries[each] for each in places):
        resource = with_category_label(json_members_of(entry.resource.raw), entry.resource.category)
        address = {"fullUrl": entry.full_url} if entry.full_url else {}
        listed.append((entry.index, address | {"resource": resource}))
    listed += ((e.index, {"request": {"method": "DELETE", "url": e.name}}) for e in bundle.deleted)
    kind = "history" if bundle.type == "history" else "batch" if bundle.deleted else "collection"
    entries = [entry for _, entry in sorted(listed, key=lambda each: each[0])]
    return encode_json({"resourceType": "Bundle", "type": kind, "entry": entries})
