"""A FHIR resource in a line, and in full.

Rule of this file: a line has what the record is about, its value, and in brackets what a reader
must know first. Where there is no room for all, the words are cut, then the value; a number is
never cut in two, and the brackets stay whole.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, Final

from p2pmed.medical.fhir.display.codes import concept_text
from p2pmed.medical.fhir.display.elements import element_words
from p2pmed.medical.fhir.display.findings import components, findings
from p2pmed.medical.fhir.display.names import person_name
from p2pmed.medical.fhir.display.parts import objects, one_line, plain
from p2pmed.medical.fhir.display.standing import (
    STATUSES,
    is_of_another,
    standing_marks,
    status_text,
)
from p2pmed.medical.fhir.display.values import data_text, dosage_text
from p2pmed.values import Discreet

LINE_CHARS_MAX: Final = 480
"""A line on a screen or on paper, which may be broken into several."""
WORDS_CHARS_MIN: Final = 16
"""What is left of the words at least, before the value is cut."""

Led = Callable[[str], Mapping[str, Any] | None]
"""Leads from a reference, as written, to the members of a resource."""

TOLD_FIRST: Final = ("code", "vaccineCode", "medicationCodeableConcept")
POINTERS: Final = ("medicationReference", "device", "codeReference", "itemReference")
TOLD_ELSE: Final = (
    *("event", "title", "type", "itemCodeableConcept", "serviceType", "category", "description"),
    "procedureCode",
    *("reasonCode", "scope", "class", "name"),
)
"""Members that say what a resource is about, the most telling first; ``POINTERS`` lead to it."""
NAMED: Final = frozenset(
    {"Location", "Organization", "Patient", "Person", "Practitioner", "RelatedPerson"}
)
"""Resource types that a name says more of than a code."""
TECHNICAL: Final = frozenset(
    {
        *("contained", "extension", "id", "identifier", "implicitRules", "language", "meta"),
        *("modifierExtension", "resourceType", "text"),
    }
)
"""Members that are about the resource, not about what it says."""
WHOSE: Final = frozenset({"beneficiary", "for", "patient", "subject"})
"""Members that say whose record it is."""
REFERENCE: Final = frozenset({"display", "extension", "id", "identifier", "reference", "type"})
"""Members of a Reference."""
SAID_BESIDE: Final = frozenset({*STATUSES, "created", "date", "dateTime", "dateWritten", "intent"})
"""Members that a line says by its marks and its date."""
OWN: Final = "urn:p2pmed:"
"""Numbers that this program gives."""
_NUMBER_AT_END: Final = re.compile(r"[0-9][0-9.,:/-]*$")


class Described(Discreet, kw_only=True):
    """What a resource says."""

    what: str
    """What it is about: a test, a drug, an illness; or empty."""
    value: str = ""
    """What was found, or how it is to be taken."""
    marks: tuple[str, ...] = ()
    """What a reader must know first: ``not done``, ``refuted``, ``stopped``."""

    def line(
        self, length: int = LINE_CHARS_MAX, *, before: str = "", more: Iterable[str] = ()
    ) -> str:
        """All of it in ``length`` characters: a date ``before``, ``more`` marks at the end.

        It is longer only if the marks alone are.
        """
        marks = ", ".join((*self.marks, *more))
        tail = one_line(f"[{marks}]") if marks else ""
        room = length - sum(len(part) + 1 for part in (before, tail) if part)
        middle = _fitted(self.what, one_line(self.value), max(room, 0))
        return " ".join(filter(None, (before, middle, tail)))


def describe(
    members: Mapping[str, Any], led: Led = lambda _: None, *, today: str = ""
) -> Described:
    """What a resource says; its numbers are as ``fhir_json.parse`` reads them.

    A person is called by the name that holds on ``today``, an ISO date.
    """
    marks = tuple(dict.fromkeys(standing_marks(members)))
    if members.get("resourceType") in tuple(NAMED):
        named = members.get("name")
        what = named if type(named) is str else person_name(named, today)
        return Described(what=one_line(what), marks=marks)
    what = one_line(_about(members, led))
    value = "; ".join(part for part in dict.fromkeys(findings(members)) if part != what)
    if not what and not value:
        told = {name: each for name, each in members.items() if name not in SAID_BESIDE}
        value = "; ".join(f"{name}: {text}" for name, text in details(told, led))
    return Described(what=what, value=value, marks=marks)


def details(members: Mapping[str, Any], led: Led = lambda _: None) -> Iterator[tuple[str, str]]:
    """All that a resource says: each element's name in words, and its value."""
    for name, value in members.items():
        if name in TECHNICAL or (name.startswith("_") and name[1:] in members):
            continue
        if name in WHOSE and _is_patient(value):
            continue
        try:
            text = _written(name, value, members) or data_text(
                value
                if name in POINTERS and not _pointed(value, members, led)
                else _named(value, members, led)
            )
        except RecursionError:
            text = "too many parts within each other to be shown"
        if text:
            yield element_words(name.removeprefix("_")), text


def _is_patient(value: Any) -> bool:
    """Whether a Reference leads to the patient whose record it is, not to a group or a device."""
    name = plain(value.get("reference")) if isinstance(value, dict) else ""
    return not name or "Patient/" in name or name.startswith(("urn:", "#"))


def _named(value: Any, members: Mapping[str, Any], led: Led) -> Any:
    """``value`` with words in place of each Reference. One that has none is left out: it is a
    number of some computer's.
    """
    if isinstance(value, list):
        named = (_named(each, members, led) for each in value)
        return [each for each in named if each not in ("", {})]
    if not isinstance(value, dict):
        return value
    if value.keys() <= REFERENCE and not value.keys().isdisjoint({"identifier", "reference"}):
        own = OWN in str(value.get("identifier"))
        number = "" if own else data_text({**value, "reference": ""})
        return _pointed(value, members, led) or number
    found = {name: _named(each, members, led) for name, each in value.items()}
    lost = any(each == "" for each in found.values())
    return {} if lost and not found.keys() - {"actor", "status"} else found


def _written(name: str, value: Any, members: Mapping[str, Any]) -> str:
    """Parts that have words of their own."""
    if name in STATUSES:
        return status_text(str(members.get("resourceType")), value)
    if name == "criticality" and value == "unable-to-assess":
        return "cannot be judged"
    if name == "component":
        return "; ".join(components(value))
    return dosage_text(value) if name in ("dosage", "dosageInstruction") else ""


# --- what it is about -------------------------------------------------------------------------


def _about(members: Mapping[str, Any], led: Led) -> str:
    if members.get("resourceType") == "FamilyMemberHistory":
        return f"family history, {concept_text(members.get('relationship')) or 'a relative'}"
    found = next(filter(None, _tellings(members, led)), "")
    site, whose = concept_text(members.get("bodySite")), _focus(members, led)
    more = ", ".join(filter(None, (site, whose and f"of {whose}, not of the patient")))
    return f"{found} ({more})" if found and more else found


def _focus(members: Mapping[str, Any], led: Led) -> str:
    """Whom or what a finding is of, if not of the patient in whose record it stands."""
    if not is_of_another(members):
        return ""
    named = (_pointed(each, members, led) for each in objects(members.get("focus")))
    return ", ".join(filter(None, named)) or "somebody or something else"


def _tellings(members: Mapping[str, Any], led: Led) -> Iterator[str]:
    """What says what a resource is about, the surest first."""
    yield from (_first_words(members.get(name)) for name in TOLD_FIRST)
    yield from (_pointed(members.get(name), members, led) for name in POINTERS)
    yield _device_name(members)
    yield _ingredients(members)
    reacted_to = map(concept_text, (e.get("substance") for e in objects(members.get("reaction"))))
    yield ", ".join(dict.fromkeys(filter(None, reacted_to)))
    goal = members.get("description")  # in words elsewhere, and then part of the value
    yield concept_text(goal) if isinstance(goal, dict) else ""
    for name in TOLD_ELSE:  # somebody comes for all reasons that are written
        told = members.get(name)
        yield concept_text(told) if name == "reasonCode" else _first_words(told)
    for name in POINTERS:
        pointer = members.get(name)
        if isinstance(pointer, dict) and (number := data_text(pointer)):
            yield f"{number}, whose name is not at hand"


def _first_words(value: Any) -> str:
    """A concept's words; of a list, the first that somebody put into words."""
    if not isinstance(value, list):
        return concept_text(value)
    worded = (each for each in value if _is_worded(each))
    return concept_text(next(worded, value[0] if value else ""))


def _is_worded(concept: Any) -> bool:
    codings = concept.get("coding") if isinstance(concept, dict) else None
    listed = codings if isinstance(codings, list) else []
    return (isinstance(concept, dict) and "text" in concept) or any(
        isinstance(coding, dict) and "display" in coding for coding in listed
    )


def _pointed(value: Any, members: Mapping[str, Any], led: Led) -> str:
    """The words behind a Reference: what the resource carries, else the Reference's own, else
    those of the record that it leads to.
    """
    if not isinstance(value, dict) or not {"reference", "display"}.intersection(value):
        return ""
    name, display = plain(value.get("reference")), plain(value.get("display"))
    carried = objects(members.get("contained"))
    found: Mapping[str, Any] | None = None
    if name.startswith("#"):
        found = next((each for each in carried if each.get("id") == name[1:]), None)
    elif name and not display:
        found = led(name)
    if found is None:
        return display
    # What it refers to in its turn stands beside it; without itself, or it could go on endlessly.
    beside = [each for each in carried if each is not found]
    return describe({"contained": beside, **found}).what or display


def named(members: Mapping[str, Any], led: Led) -> dict[str, Any]:
    """``members`` with the names of what they are about beside each Reference to it: for readers
    that have nothing else at hand.
    """
    made = dict(members)
    for name in POINTERS:
        if words := _pointed(members.get(name), members, led):
            made[name] = {**members[name], "display": words}
    return made


def _device_name(members: Mapping[str, Any]) -> str:
    """A Device by its name for people, or by its model."""
    names = objects(members.get("deviceName"))
    names.sort(key=lambda name: name.get("type") != "user-friendly-name")
    named = next(filter(None, (plain(name.get("name")) for name in names)), "")
    return named or plain(members.get("modelNumber"))


def _ingredients(members: Mapping[str, Any]) -> str:
    """A Medication without a code by what is in it."""
    parts = []
    for each in objects(members.get("ingredient")):
        name = concept_text(each.get("itemCodeableConcept"))
        name = name or _pointed(each.get("itemReference"), members, lambda _: None)
        parts.append(" ".join(filter(None, (name, data_text(each.get("strength"))))))
    return " + ".join(filter(None, parts))


# --- one line ---------------------------------------------------------------------------------


def _fitted(what: str, value: str, room: int) -> str:
    """The words and the value in ``room`` characters, the value whole if that can be."""
    whole = f"{what}: {value}" if what and value else what or value
    if len(whole) > room and what and value:
        left = max(room - len(value) - 2, WORDS_CHARS_MIN)
        return _cut(f"{_cut(what, left)}: {value}", room)
    return _cut(whole, room)


def _cut(text: str, length: int) -> str:
    """The beginning of ``text``, without a number of which a part would be missing."""
    if len(text) <= length:
        return text
    kept = text[: max(length - 1, 0)]
    if text[len(kept)] in "0123456789.,":
        kept = _NUMBER_AT_END.sub("", kept)
    return f"{kept.rstrip()}…"
