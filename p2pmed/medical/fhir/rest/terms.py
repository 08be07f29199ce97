"""What a resource is found by: its values for each search parameter of its type.

Rule of this file: values are told by their shape, so that a Coding, an Identifier and a plain code
are all tokens; what cannot be read is left out, and refuses nothing: it was taken in before.
By R4, search.html.
"""

from __future__ import annotations

import math
import re
import unicodedata
from collections.abc import Callable, Iterator, Mapping
from functools import cache
from typing import Any, Final

from p2pmed.medical.fhir.rest.parameters import SYSTEMS, Parameter, parameters
from p2pmed.medical.fhir.rest.ranges import Begins, moments
from p2pmed.medical.fhir.schema import value_set_of
from p2pmed.values import Redacted

SUBJECTS: Final = frozenset({"patient", "subject"})
"""Parameters that lead to the patient in whose record a resource is."""
ACCENTS: Final = range(0x300, 0x370)
"""Marks of Latin, Greek and Cyrillic letters; those of Burmese or Hindi are vowels."""
TEXTS: Final = {
    "name": ("family", "given", "prefix", "suffix", "text"),
    "address": ("line", "city", "district", "state", "postalCode", "country", "text"),
}
HL7: Final = "http://hl7.org/fhir/"
TERMINOLOGY: Final = "http://terminology.hl7.org/CodeSystem/"
CODE_SYSTEMS: Final = {
    "care-plan-intent": f"{HL7}request-intent",
    "clinicalimpression-status": f"{HL7}event-status",
    "immunization-evaluation-status": f"{TERMINOLOGY}medication-admin-status",
    "immunization-status": f"{HL7}event-status",
    "medication-admin-status": f"{TERMINOLOGY}medication-admin-status",
    "medication-statement-status": f"{HL7}CodeSystem/medication-statement-status",
    "medication-status": f"{HL7}CodeSystem/medication-status",
    "medicationdispense-status": f"{TERMINOLOGY}medicationdispense-status",
    "medicationknowledge-status": f"{TERMINOLOGY}medicationknowledge-status",
    "medicationrequest-intent": f"{HL7}CodeSystem/medicationrequest-intent",
    "medicationrequest-status": f"{HL7}CodeSystem/medicationrequest-status",
    "task-intent": f"{HL7}request-intent",
    "v3-ConfidentialityClassification": f"{TERMINOLOGY}v3-Confidentiality",
}
"""The systems of plain codes by their value sets (R4 4.0.1); each other one that is searched by
has the name of its value set, and so has the intent ``unknown`` of a Task."""


class Terms(Redacted):
    """Everything a resource is found by; each row begins with the parameter's number."""

    tokens: list[tuple[int, str, str]]
    """System, or nothing, and code."""
    texts: list[tuple[int, str, str]]
    """Folded, and as it is written."""
    spans: list[tuple[int, float, float, str, str]]
    """From, up to, and the unit of an amount: ``system|code``, and as it is written."""
    links: list[tuple[int, str]]
    """References, as ``led`` gives them."""


def terms(
    members: Mapping[str, Any], begins: Begins, led: Callable[[str], str] = lambda name: name
) -> Terms:
    """What a resource is found by; ``led`` says where a reference of it leads, and by an empty name
    where its patient is who is named by a number only.
    """
    found = Terms([], [], [], [])
    for _ in add_terms(found, members, begins, led):
        pass
    return found


def add_terms(
    found: Terms, members: Mapping[str, Any], begins: Begins, led: Callable[[str], str]
) -> Iterator[None]:
    """As ``terms``, into ``found``; it yields before each value, so that its caller can pause."""
    resource = str(members.get("resourceType"))
    if resource == "Patient":  # R4 counts whoever lacks the element as living
        members = (
            members if "deceasedDateTime" in members else {"deceasedBoolean": False, **members}
        )
    for head, path, parameter in _ways(resource):
        if head not in members:
            continue
        number, kind = parameter.number, parameter.kind
        for value in values_at(members, path):
            yield
            if kind == "token":
                reported = _died(value) if parameter.name == "deceased" else _tokens(value)
                found.tokens.extend((number, *each) for each in reported)
                if isinstance(value, str) and (system := _system(resource, path, value)):
                    found.tokens.append((number, system, value))
            elif kind == "string":
                found.texts.extend((number, folded(each), each) for each in _texts(value))
            elif kind == "date" and (span := moments(value, begins)):
                found.spans.append((number, *span, "", ""))
            elif kind in ("quantity", "number"):
                found.spans.extend((number, *each) for each in _amounts(value))
            elif kind == "uri" and isinstance(value, str):
                found.tokens.append((number, "", value))
            elif kind == "reference":
                name = value.get("reference") if isinstance(value, dict) else value
                if name is None and parameter.name in SUBJECTS:  # it has a number only
                    name = led("") or None
                if isinstance(name, str):
                    found.links.append((number, led(name)))
                if isinstance(value, dict) and "identifier" in value:
                    found.tokens.extend((number, *each) for each in _tokens(value["identifier"]))


@cache
def _ways(kind: str) -> list[tuple[str, str, Parameter]]:
    """Each path of a type with its first member, and the parameter that it is of."""
    return [
        (re.split(r"[.\[]", path, maxsplit=1)[0], path, parameter)
        for parameter in parameters(kind).values()
        for path in parameter.paths
        if parameter.name not in SYSTEMS
    ]


_bound: Final = cache(value_set_of)


def _system(kind: str, path: str, code: str) -> str:
    """The system that a plain code has without saying so; empty if R4 names none."""
    name = _bound(kind, path.partition("[")[0])
    if (name, code) == ("task-intent", "unknown"):
        return HL7 + name
    return name and CODE_SYSTEMS.get(name, HL7 + name)


def values_at(members: Mapping[str, Any], path: str) -> Iterator[Any]:
    """The values at ``path``; those of lists one by one."""
    path, _, only = path.removesuffix("]").partition("[")
    found: list[Any] = [members]
    for step in path.split("."):
        found = [each[step] for each in found if isinstance(each, Mapping) and step in each]
        found = [
            item for each in found for item in (each if isinstance(each, list) else [each]) if item
            is not None
        ]  # fmt: skip
    name, _, wanted = only.partition("=")
    for each in found:
        if not only or (isinstance(each, Mapping) and each.get(name) == wanted):
            yield each


def folded(text: str) -> str:
    """As names are compared: without case, accents and double spaces."""
    plain = unicodedata.normalize("NFKD", text)
    plain = "".join(sign for sign in plain if ord(sign) not in ACCENTS)
    return " ".join(unicodedata.normalize("NFC", plain).casefold().split())


def _tokens(value: Any) -> Iterator[tuple[str, str]]:
    if isinstance(value, bool):
        yield "", "true" if value else "false"
    elif isinstance(value, str):
        yield "", value
    elif isinstance(value, dict):
        if "coding" in value:
            for coding in value["coding"] or ():
                yield from _tokens(coding)
            return
        code = value.get("code", value.get("value"))
        if isinstance(code, str):
            system = value.get("system")
            yield system if isinstance(system, str) else "", code


def _died(value: Any) -> Iterator[tuple[str, str]]:
    """``deceased``: a date says that somebody died, too."""
    yield "", "false" if value is False else "true"


def _texts(value: Any) -> Iterator[str]:
    """The parts of a name or an address; of a name that is one text, also each word."""
    if isinstance(value, str):
        yield value
        return
    if not isinstance(value, dict):
        return
    is_name = "family" in value or "given" in value
    for member in dict.fromkeys(part for parts in TEXTS.values() for part in parts):
        found = value.get(member)
        for each in found if isinstance(found, list) else [found]:
            if isinstance(each, str):
                yield each
                if member == "text" and not is_name and " " in each.strip():
                    yield from each.split()[1:]


def _amounts(value: Any) -> Iterator[tuple[float, float, str, str]]:
    if isinstance(value, int | float):
        yield float(value), float(value), "", ""
    if not isinstance(value, dict):
        return
    if "low" in value or "high" in value:
        ends = [value.get(name) or {} for name in ("low", "high")]
    else:
        ends = [value, value]
    low, high = (end.get("value") if isinstance(end, dict) else None for end in ends)
    if low is None and high is None:
        return
    sign = value.get("comparator")
    if sign in (">", ">=") and low is not None:
        low, high = math.nextafter(low, math.inf) if sign == ">" else low, None
    elif sign in ("<", "<=") and high is not None:
        low, high = None, math.nextafter(high, -math.inf) if sign == "<" else high
    unit = next((end for end in ends if isinstance(end, dict) and end), {})
    code = unit.get("code", unit.get("currency", ""))
    yield (
        -math.inf if low is None else float(low),
        math.inf if high is None else float(high),
        f"{unit.get('system', '')}|{code}",
        str(unit.get("unit", "")),
    )
