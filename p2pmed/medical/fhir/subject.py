"""Whom a FHIR resource is about, as it says itself.

Rule of this file: pure, and nothing is guessed. A number proves something only together with its
``system`` (R4, Identifier.system: "we need to know what set we're dealing with"), and the bare
``Patient/1`` of somebody else's server proves nothing. Where the reference leads within a document
is found by ``fhir_references``.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Any, Final

from p2pmed.medical.fhir.references import parse_fhir_reference, read_search
from p2pmed.medical.fhir.types import ACTOR_FIELDS, PATIENT_FIELDS
from p2pmed.values import Redacted

NO_NUMBER: Final = frozenset(
    {
        *("na", "nan", "nil", "none", "null", "no", "unk", "unknown", "notknown", "notavailable"),
        *("pending", "tbd", "notapplicable", "0123456789", "1234567890", "12345678", "123456789"),
        *("inconnu", "aucun", "néant"),
        *("desconocido", "ninguno", "sinnumero", "unbekannt", "keine", "不详", "未知", "没有"),
    }
)
"""What stands where a number is missing, without spaces and signs, in small letters."""
SAME_DIGITS: Final = 6
"""111 may be somebody's number, and 999999 is nobody's."""


class Named(Redacted, kw_only=True):
    """One reference of a resource to whom it is about."""

    path: str
    """Where it stands, such as ``subject`` or ``participant[1].actor``."""
    reference: str
    """As written; empty if there is only a number."""
    number: str
    """``system|value``; empty without a system, which alone says whose numbers these are."""
    display: str
    """What it is called there, in words."""
    type: str
    """The type of what is referred to, empty if it is not said."""


def subjects_of(members: Mapping[str, Any]) -> list[Named]:
    """Whom or what the resource names as its subject; several for an account of a family."""
    for field in PATIENT_FIELDS:
        if found := list(_named(members.get(field), field)):
            return found
    found = []
    for field in ACTOR_FIELDS.get(str(members.get("resourceType")), ()):
        outer, _, inner = field.partition(".")
        items = members.get(outer)
        for index, item in enumerate(items if isinstance(items, list) else [items]):
            at = f"{outer}[{index}]" if isinstance(items, list) else outer
            actor = item.get(inner) if inner and isinstance(item, dict) else item
            found += _named(actor, f"{at}.{inner}" if inner else at)
    # Doctors and rooms take part too.
    return [one for one in found if one.type in ("", "Patient")]


def _named(value: Any, path: str) -> Iterator[Named]:
    if isinstance(value, list):
        for index, item in enumerate(value):
            yield from _named(item, f"{path}[{index}]")
    if not isinstance(value, dict):
        return
    reference = value.get("reference")
    reference = reference if type(reference) is str else ""
    number = _number(value.get("identifier"))
    if reference or number:
        pointer, search = parse_fhir_reference(reference), read_search(reference)
        kind = (pointer and pointer.type) or (search and search[0]) or value.get("type")
        yield Named(
            path=path,
            reference=reference,
            number=number,
            display=display if type(display := value.get("display")) is str else "",
            type=kind if isinstance(kind, str) else "",
        )


def patient_identifiers(patient: Mapping[str, Any]) -> list[str]:
    """The numbers of a Patient that tell people apart, each as ``system|value``."""
    found = patient.get("identifier")
    numbers = map(_number, found if isinstance(found, list) else ())
    return [number for number in dict.fromkeys(numbers) if number]


def _number(identifier: Any) -> str:
    match identifier:
        case {"system": str(system), "value": str(value)} if system.strip() and is_number(value):
            return f"{system}|{value}"
    return ""


def is_number(value: str) -> bool:
    """Whether a value can tell people apart: not what a clerk types where a number is demanded,
    such as 000000000, 999 or N/A.
    """
    plain = re.sub(r"[\W_]", "", value.casefold())
    same = len(set(plain)) == 1 and (plain[0] == "0" or len(plain) >= SAME_DIGITS)
    return bool(plain) and not same and plain not in NO_NUMBER


def names_own_patient(members: Mapping[str, Any]) -> bool:
    """Whether a record calls the patient as this program does: who waits at a hospital, and is
    planned there, waits in its export too.
    """
    named = [each.reference for each in subjects_of(members) if each.reference]
    return not named or any(re.fullmatch(r"Patient/[0-9a-f]{32}", each) for each in named)
