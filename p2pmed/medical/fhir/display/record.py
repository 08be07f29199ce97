"""A FHIR resource in a line, and in full.

Rule of this file: a line has what the record is about, its value, and in brackets what a reader
must know first. Where there is no room for all, the words are cut, then the value; a number is
never cut in two, and the brackets stay whole.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any, Final

from p2pmed.functions.function import is_on_page
from p2pmed.medical.earlier.stored_english import read_stored_sentence
from p2pmed.medical.fhir.application_records import record_title
from p2pmed.medical.fhir.display.absence import is_absence, names_nothing
from p2pmed.medical.fhir.display.codes import codings_of, concept_sentence, concept_text
from p2pmed.medical.fhir.display.elements import element_texts
from p2pmed.medical.fhir.display.findings import (
    answered,
    components,
    findings,
    is_call,
    warned_of,
    warning_heading,
)
from p2pmed.medical.fhir.display.long_texts import is_only_text
from p2pmed.medical.fhir.display.names import person_name
from p2pmed.medical.fhir.display.parts import (
    join_parts,
    json_objects,
    member_text,
    one_line,
    text_or_empty,
)
from p2pmed.medical.fhir.display.record_status import (
    STATUSES,
    is_about_other_person,
    status_marks,
    status_text,
)
from p2pmed.medical.fhir.display.values import data_text, dosage_text
from p2pmed.sentences import Sentence, say, say_as, say_check
from p2pmed.values import Redacted

LINE_CHARS_MAX: Final = 480
"""A line on a screen or on paper, which may be broken into several."""
REGIMEN_CHARS_MAX: Final = 2_400
"""On a screen, a medicine with several dosages: the 20 steps of a taper fit."""
WORDS_CHARS_MIN: Final = 16
"""What is left of the words at least, before the value is cut; a sixth of a long line."""

Led = Callable[[str], Mapping[str, Any] | None]
"""Leads from a reference, as written, to the members of a resource."""

REPORTED_FIRST: Final = ("code", "vaccineCode", "medicationCodeableConcept")
POINTERS: Final = ("medicationReference", "device", "codeReference", "itemReference")
REPORTED_ELSE: Final = (
    *("event", "title", "type", "itemCodeableConcept", "serviceType", "category", "description"),
    "procedureCode",
    *("reasonCode", "scope", "class", "name"),
)
"""Members that say what a resource is about, the most telling first; ``POINTERS`` lead to it."""
MEMBER_LABELS: Final = {"medicationCodeableConcept": "given", "event": "event", "code": "request"}
"""Members in which earlier releases wrote sentences, and of which kind."""
CAME_FOR: Final = frozenset({"Appointment", "Encounter"})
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
CODES: Final = frozenset(
    {"actuality", "criticality", "gender", "intent", "priority", "seriousness", "severity"}
)
"""Members whose text is one of FHIR's codes."""
OWN: Final = "urn:p2pmed:"
"""Numbers that this program gives."""
_NUMBER_AT_END: Final = re.compile(r"[0-9][0-9.,:/-]*$")


class ResourceDescription(Redacted, kw_only=True):
    """What a resource says."""

    what: str
    """What it is about: a test, a drug, an illness; or empty."""
    value: str = ""
    """What was found, or how it is to be taken."""
    marks: tuple[str, ...] = ()
    """What a reader must know first: ``not done``, ``refuted``, ``stopped``."""
    about: str = ""
    """``what`` as a sentence, which a page can say in its language."""
    found: str = ""
    """``value`` likewise."""
    screen_chars: int = LINE_CHARS_MAX
    """The length of its ``sentence``, and of what is ``shown``."""

    def sentence(self, *, before: str = "", more: Sequence[str] = ()) -> str:
        """The same as ``line``, as a sentence; a value that is cut stands in it as plain text."""
        marks = join_parts(", ", (say_as("name", each) for each in (*self.marks, *more)))
        day, tail = before and say_as("day", before), marks and say("[{0}]", marks)
        line = self.line(self.screen_chars, before=before, more=more)

        def with_value(value: str) -> str:
            return join_parts(" ", (day, join_parts(": ", (self.about or self.what, value)), tail))

        if (whole := with_value(self.found or self.value)) == line:
            return whole
        cut = with_value(line.removesuffix(f" {tail}").partition(f"{self.what}: ")[2])
        return cut if cut == line else line

    def shown(self) -> str:
        """Its ``line``; while a page is served, as the sentence, which costs more."""
        return self.sentence() if is_on_page() else self.line(self.screen_chars)

    def line(
        self, length: int = LINE_CHARS_MAX, *, before: str = "", more: Iterable[str] = ()
    ) -> str:
        """All of it in ``length`` characters: a date ``before``, ``more`` marks at the end.

        It is longer only if the marks alone are.
        """
        marks = ", ".join((*self.marks, *more))
        tail = one_line(f"[{marks}]") if marks else ""
        space = length - sum(len(part) + 1 for part in (before, tail) if part)
        middle = _fitted(self.what, one_line(self.value), max(space, 0))
        return " ".join(filter(None, (before, middle, tail)))


def resource_description(
    members: Mapping[str, Any], led: Led = lambda _: None, *, today: str = ""
) -> ResourceDescription:
    """What a resource says; its numbers are as ``fhir_json.parse`` reads them.

    A person is called by the name that holds on ``today``, an ISO date.
    """
    marks = tuple(dict.fromkeys(status_marks(members)))
    if members.get("resourceType") in tuple(NAMED):
        named = members.get("name")
        what = named if type(named) is str else person_name(named, today)
        return ResourceDescription(what=one_line(what), about=one_line(what), marks=marks)
    about = _about(members, led)
    what = one_line(about)
    value = join_parts("; ", (part for part in dict.fromkeys(findings(members)) if part != what))
    if not what and not value:
        reported = {name: each for name, each in members.items() if name not in SAID_BESIDE}
        pairs = ((say_as("name", name), text) for name, text in details(reported, led))
        value = join_parts("; ", (join_parts(": ", each) for each in pairs))
    return ResourceDescription(
        what=what,
        value=str(value),
        marks=marks,
        about=about if about == what else what,
        found=value,
        screen_chars=REGIMEN_CHARS_MAX if _has_steps(members) else LINE_CHARS_MAX,
    )


def resource_title(members: Mapping[str, Any], led: Led) -> str:
    """``what`` of the description of anything but a named party, without wording its values."""
    return one_line(_about(members, led))


def _has_steps(members: Mapping[str, Any]) -> bool:
    return any(json_objects(members.get(name))[1:] for name in ("dosageInstruction", "dosage"))


def flag_texts(flag: Mapping[str, Any]) -> str:
    """What a Flag says; of a visit's, the signs and what was done."""
    return read_stored_sentence(concept_sentence(flag.get("code")), "flag")


def details(members: Mapping[str, Any], led: Led = lambda _: None) -> Iterator[tuple[str, str]]:
    """All that a resource says: each element's name in words, and its value.

    A form has a row for each answer, and a letter none for the text that is shown in full.
    """
    is_form = members.get("resourceType") == "QuestionnaireResponse"
    for name, value in members.items():
        if name in TECHNICAL or (name.startswith("_") and name[1:] in members):
            continue
        if name in WHOSE and _is_patient(value):
            continue
        is_titled = name == "questionnaire" and "_questionnaire" in members
        is_apart = (name == "item" or is_titled) if is_form else is_only_text(value)
        if is_apart:
            continue
        try:
            text = _written(name, value, members) or data_text(
                value
                if name in POINTERS and not _pointed(value, members, led)
                else _named(value, members, led)
            )
        except RecursionError:
            text = say("too many parts within each other to be shown")
        if text:
            yield element_texts(name.removeprefix("_")), text
    yield from answered(members) if is_form else ()


def _is_patient(value: Any) -> bool:
    """Whether a Reference leads to the patient whose record it is, not to a group or a device."""
    name = text_or_empty(value.get("reference")) if isinstance(value, dict) else ""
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
        return say_as("name", status_text(str(members.get("resourceType")), value))
    if name == "criticality" and value == "unable-to-assess":
        return say("cannot be judged")
    if name in CODES and (text := concept_text(value)):
        return say_as("name", text)
    if name == "component":
        return join_parts("; ", components(value))
    if name in ("description", "detail", "valueString"):
        return next(
            (each for each in findings(members) if each == value), member_text(members, name)
        )
    if name in (*REPORTED_FIRST, "event", "reasonCode", "reportOrigin", "serviceType", "type"):
        return (
            _member_label(value, name, members) if concept_text(value) == data_text(value) else ""
        )
    if isinstance(said := member_text(members, name), Sentence):
        return said
    return dosage_text(value) if name in ("dosage", "dosageInstruction") else ""


# --- what it is about -------------------------------------------------------------------------


COMPARED: Final = say("Entered on two computers")
"""What a Task is about that answers "once or twice?"."""


def _about(members: Mapping[str, Any], led: Led) -> str:
    if members.get("resourceType") == "FamilyMemberHistory":
        relative = concept_sentence(members.get("relationship"), "name") or say("a relative")
        return say("family history, {0}", relative)
    if is_call(members):  # its stored words read as an order, though the call was made
        return say("Telephone call")
    if members.get("resourceType") == "Task" and concept_text(members.get("code")) == COMPARED:
        return COMPARED
    found = _unnamed_allergen(members) or next(filter(None, _tellings(members, led)), "")
    site, whose = concept_text(members.get("bodySite")), _focus(members, led)
    more = join_parts(", ", (site, whose and say("of {0}, not of the patient", whose)))
    return say("{0} ({1})", found, more) if found and more else found


def _unnamed_allergen(members: Mapping[str, Any]) -> str:
    """What an allergy is to whose code says "none" or "not known"; empty for any other record."""
    if members.get("resourceType") != "AllergyIntolerance" or is_absence(members):
        return ""
    if not names_nothing(members.get("code")):
        return ""
    substances = (each.get("substance") for each in json_objects(members.get("reaction")))
    named = (concept_text(each) for each in substances if not names_nothing(each))
    return ", ".join(dict.fromkeys(filter(None, named))) or say("an unknown substance")


def _focus(members: Mapping[str, Any], led: Led) -> str:
    """Whom or what a finding is of, if not of the patient in whose record it stands."""
    if not is_about_other_person(members):
        return ""
    named = (_pointed(each, members, led) for each in json_objects(members.get("focus")))
    return ", ".join(filter(None, named)) or say("somebody or something else")


def _tellings(members: Mapping[str, Any], led: Led) -> Iterator[str]:
    """What says what a resource is about, the surest first."""
    yield record_title(members)
    yield from (_member_label(_first(members.get(name)), name, members) for name in REPORTED_FIRST)
    yield from (_pointed(members.get(name), members, led) for name in POINTERS)
    yield _device_name(members)
    yield _ingredients(members)
    reacted_to = map(
        concept_text, (e.get("substance") for e in json_objects(members.get("reaction")))
    )
    yield ", ".join(dict.fromkeys(filter(None, reacted_to)))
    goal = members.get("description")  # in words elsewhere, and then part of the value
    yield concept_text(goal) if isinstance(goal, dict) else ""
    for name in REPORTED_ELSE:  # somebody comes for all reasons that are written
        reported = members.get(name)
        if isinstance(reported, str) and isinstance(said := member_text(members, name), Sentence):
            yield said
        yield _member_label(reported if name == "reasonCode" else _first(reported), name, members)
    for name in POINTERS:
        pointer = members.get(name)
        if isinstance(pointer, dict) and (number := data_text(pointer)):
            yield say("{0}, whose name is not at hand", number)


def _first(value: Any) -> Any:
    """Of a list of concepts, the first that somebody put into words."""
    if not isinstance(value, list):
        return value
    return next(filter(_is_free_text, value), value[0] if value else "")


def _member_label(concept: Any, name: str, members: Mapping[str, Any]) -> str:
    """Of the member ``name``: a sentence of ours, or a name of the kind that stands there."""
    if not concept:
        return ""
    kind = str(members.get("resourceType"))
    if (kind, name) == ("Flag", "code"):
        return say_check(flag_texts(members))
    if (kind, name) == ("DetectedIssue", "code") and warned_of(members):
        return warning_heading(members)
    if name in MEMBER_LABELS and isinstance(
        said := read_stored_sentence(concept_sentence(concept), MEMBER_LABELS[name]), Sentence
    ):
        return said
    is_complaint = kind in CAME_FOR or (kind == "Condition" and codings_of(concept))
    return concept_sentence(concept, "complaint" if is_complaint else "entry")


def _is_free_text(concept: Any) -> bool:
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
    name, display = text_or_empty(value.get("reference")), text_or_empty(value.get("display"))
    carried = json_objects(members.get("contained"))
    found: Mapping[str, Any] | None = None
    if name.startswith("#"):
        found = next((each for each in carried if each.get("id") == name[1:]), None)
    elif name and not display:
        found = led(name)
    if found is None:
        return display
    # What it refers to in its turn stands beside it; without itself, or it could go on endlessly.
    beside = [each for each in carried if each is not found]
    return resource_description({"contained": beside, **found}).about or display


def named(members: Mapping[str, Any], led: Led) -> dict[str, Any]:
    """``members`` with the names of what they are about beside each Reference to it: for readers
    that have nothing else at hand.
    """
    made = dict(members)
    for name in POINTERS:
        if name in members and (words := _pointed(members[name], members, led)):
            made[name] = {**members[name], "display": str(words)}
    return made


def _device_name(members: Mapping[str, Any]) -> str:
    """A Device by its name for people, or by its model."""
    names = json_objects(members.get("deviceName"))
    names.sort(key=lambda name: name.get("type") != "user-friendly-name")
    named = next(filter(None, (text_or_empty(name.get("name")) for name in names)), "")
    return named or text_or_empty(members.get("modelNumber"))


def _ingredients(members: Mapping[str, Any]) -> str:
    """A Medication without a code by what is in it."""
    parts = []
    for each in json_objects(members.get("ingredient")):
        name = concept_text(each.get("itemCodeableConcept"))
        name = name or _pointed(each.get("itemReference"), members, lambda _: None)
        parts.append(" ".join(filter(None, (name, data_text(each.get("strength"))))))
    return " + ".join(filter(None, parts))


# --- one line ---------------------------------------------------------------------------------


def _fitted(what: str, value: str, space: int) -> str:
    """The words and the value in ``space`` characters, the value whole if that can be."""
    whole = f"{what}: {value}" if what and value else what or value
    if len(whole) > space and what and value:
        left = max(space - len(value) - 2, WORDS_CHARS_MIN, space // 6)
        return _cut(f"{_cut(what, left)}: {value}", space)
    return _cut(whole, space)


def _cut(text: str, length: int) -> str:
    """The beginning of ``text``, without a number of which a part would be missing."""
    if len(text) <= length:
        return text
    kept = text[: max(length - 1, 0)]
    if text[len(kept)] in "0123456789.,":
        kept = _NUMBER_AT_END.sub("", kept)
    return f"{kept.rstrip()}…"
