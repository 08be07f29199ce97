"""Completes a resource's display, so that no word or quantity of it is left out. Pure.

``record.details`` words each element as a reader expects it, and passes over what it does not
expect, such as a note inside an activity. ``other_texts`` finds those by R4's own types.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import Any, Final

from p2pmed.medical.fhir.display.elements import element_texts
from p2pmed.medical.fhir.display.findings import WARNED
from p2pmed.medical.fhir.display.long_texts import attached_text, long_texts
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.display.record import (
    OWN,
    SAID_BESIDE,
    WHOSE,
    details,
    resource_description,
)
from p2pmed.medical.fhir.display.values import data_text, quantity_text
from p2pmed.medical.fhir.schema import element_types

Members = Mapping[str, Any]

SEARCHED_MAX: Final = 64 * 1024
"""Characters of what is shown in which a text is sought; beyond them it may be shown twice."""
QUANTITIES: Final = frozenset(
    {"Age", "Count", "Distance", "Duration", "Money", "Quantity", "SimpleQuantity"}
)
FOR_MACHINES: Final = frozenset({"id", "linkId", "reference", "version"})
"""Elements whose strings are not for people."""
SHOWN_APART: Final = frozenset({"Meta", "Narrative", "SampledData"})
"""Types that are no part of the record, or are shown as a long text or a curve."""
ROUTINE: Final = frozenset(
    {
        *SAID_BESIDE,
        *WHOSE,
        *("authoredOn", "basedOn", "category", "class", "code", "context", "effectiveDateTime"),
        *("encounter", "identifier", "issued", "performer", "recordedDate", "requester"),
        *("component", "interpretation", "referenceRange", "valueQuantity"),
    }
)
"""Elements that a line says in words of its own, or that do not change what it means."""


def other_texts(members: Members, shown: Iterable[tuple[str, str]]) -> Iterator[tuple[str, str]]:
    """The texts and quantities of a resource that are not in ``shown``, each with its name."""
    known = " ".join(" ".join(map(" ".join, shown)).split())[:SEARCHED_MAX].casefold()
    reported = set[tuple[str, str]]()
    for path, text in _texts(members):
        name = ", ".join(dict.fromkeys(map(element_texts, path)))
        if " ".join(text.split()).casefold() not in known and (name, text) not in reported:
            reported.add((name, text))
            yield name, text


def _texts(resource: Members) -> Iterator[tuple[tuple[str, ...], str]]:
    """Each text with the elements that lead to it, in the order of the resource."""
    waiting: list[tuple[tuple[str, ...], str, Any]] = [((), "Resource", resource)]
    while waiting:
        path, kind, value = waiting.pop()
        if isinstance(value, list):
            waiting += ((path, kind, each) for each in reversed(value))
        elif kind in ("string", "markdown"):
            yield path, text_or_empty(value)
        elif kind in QUANTITIES:
            yield path, quantity_text(value)
        elif isinstance(value, dict) and not _is_own(kind, value):
            if kind == "Resource":
                kind = text_or_empty(value.get("resourceType"))
                if path:
                    yield path, resource_description(value).line()
                    yield from ((path, text) for _, text in long_texts(value, generated=True))
            if limits := {name: value[name] for name in ("low", "high") if name in value}:
                yield path, data_text(limits)  # as one range, which ``details`` usually has
            types = element_types(kind)
            for name, inner in reversed(value.items()):
                of = "Element" if name.startswith("_") else types.get(name, "")
                is_apart = of in SHOWN_APART or name in limits
                if of and not is_apart and (of != "string" or name not in FOR_MACHINES):
                    is_wording = name in ("coding", "display", "text") and path
                    waiting.append((path if is_wording else (*path, name.lstrip("_")), of, inner))


def _is_own(kind: str, value: Members) -> bool:
    """Whether it is an extension, a number or a warning's code of this program's own."""
    if kind == "CodeableConcept":
        return value.get("text") == WARNED  # ``warning_heading`` words it
    return text_or_empty(value.get("system" if kind == "Identifier" else "url")).startswith(OWN)


def is_all_in(line: str, members: Members) -> bool:
    """Whether a resource's one line has all that a reader needs of it."""
    rest = {name: value for name, value in members.items() if name not in ROUTINE}
    if "…" in line or has_files(members) or any(long_texts(members, generated=True)):
        return False
    is_ambiguous = len(json_objects(members.get("referenceRange"))) > 1
    is_said = all(text in line for _, text in details(rest))
    return is_said and not is_ambiguous and not any(other_texts(rest, [("", line)]))


def has_files(members: Members) -> bool:
    """Whether a resource has a curve, or an attachment that is not shown as text."""
    waiting: list[Any] = [members]
    for each in waiting:  # it grows meanwhile
        if isinstance(each, list):
            waiting += each
        elif isinstance(each, dict):
            if "valueSampledData" in each or ("contentType" in each and not attached_text(each)):
                return True
            waiting += each.values()
    return False
