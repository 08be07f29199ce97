"""Which entries of a record repeat another one, and so are closed with it. Pure.

An entry repeats another if it names that one's id, or has the words of a diagnosis. A visit
and a planned visit only lose the reason that repeats a diagnosis: other places need their dates.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Final

from p2pmed.medical.fhir.display.codes import concept_text
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.fhir.secrecy import (
    STAY_OPEN,
    RestrictedWords,
    is_kept_off_sheets,
    restricted_category_in,
    with_restriction_choices,
)
from p2pmed.medical.patient.chart import LONGEST_DAYS, Heir, Says, names_illness, pregnancy_clues_in
from p2pmed.medical.record.origins import origin_event_in, resource_origin

VISITS: Final = ("Encounter", "Appointment")
OF_THE_CHART: Final = ("Condition", "MedicationStatement")
"""Types of an end. They open again with what they end, or it would seem to go on."""

REVEALING_MEMBERS: Final = (
    *("code", "event", "medicationCodeableConcept", "vaccineCode", "reasonCode"),
    *("valueString", "conclusion", "description", "comment", "note"),
)
"""The members whose words a letter may repeat."""
PHRASES_MAX: Final = 32
PHRASE_CHARS_MAX: Final = 10_000

Members = Mapping[str, Any]


class Source:
    """An entry that is closed or opened, with the ids of all its versions."""

    def __init__(self, members: Members, versions: Iterable[bytes]) -> None:
        self._members, self._kind = members, members.get("resourceType")
        self._ids = [each.hex().encode() for each in versions]
        if self._kind == "QuestionnaireResponse" and (name := text_or_empty(members.get("id"))):
            self._ids.append(f'"{self._kind}/{name}"'.encode())
        self._name = _text_of(members.get("code")) if self._kind == "Condition" else ""

    def is_repeated_by(self, members: Members, raw: bytes) -> bool:
        """Whether the whole of another entry is made of this one."""
        kind = members.get("resourceType")
        if kind in STAY_OPEN or kind in VISITS:
            return False
        is_same = kind == "Condition" and self._name and self._name == _text_of(members.get("code"))
        return bool(is_same) or any(each in raw for each in self._ids) or self._is_in(members)

    def is_in_booking(self, members: Members) -> bool:
        """Whether a booking, which cannot lose a reason as a visit does, repeats this entry."""
        return self._is_in(members) or self.taken_out_of(members) is not None

    def is_named_in(self, text: str) -> bool:
        """Whether a letter's text has this entry's name, result, reason or note as a whole."""
        said = " ".join(text.casefold().split())
        found = (each for each in _phrases(self._members) if each in said)
        return any(re.search(rf"(?<![a-z]){re.escape(each)}(?![a-z])", said) for each in found)

    def _is_in(self, members: Members) -> bool:
        """Whether this diagnosis stands in the texts of an entry that names no other secret."""
        with with_restriction_choices(close=[self._name]):
            is_closed = bool(self._name) and restricted_category_in(members) is not None
        return is_closed and restricted_category_in(members) is None

    def taken_out_of(self, members: Members) -> dict[str, Any] | None:
        """A visit without the reasons that repeat this entry; ``None`` if it has none."""
        reasons, names = json_objects(members.get("reasonCode")), self._reasons_in(members)
        rest = [each for each in reasons if _text_of(each) not in names]
        if members.get("resourceType") not in VISITS or len(rest) == len(reasons):
            return None
        without = {name: value for name, value in members.items() if name != "reasonCode"}
        return without | ({"reasonCode": rest} if rest else {})

    def _reasons_in(self, members: Members) -> list[str]:
        """A diagnosis is a reason anywhere; a visit's reasons, in the date that it planned."""
        if self._kind != "Encounter":
            return [self._name] if self._name else []
        times = [
            each for one in json_objects([self._members.get("period")]) for each in one.values()
        ]
        is_its = members.get("created") in times
        return [*map(_text_of, json_objects(self._members.get("reasonCode")))] if is_its else []


def _phrases(members: Members) -> list[str]:
    """What an entry says, without a closing remark in brackets, such as a reaction's vaccine."""
    values = (members.get(name) for name in REVEALING_MEMBERS)
    parts = [e for value in values for e in (value if isinstance(value, list) else [value])]
    texts = (
        _text_of({"text": each[:PHRASE_CHARS_MAX]} if isinstance(each, str) else each)
        for each in [*filter(None, parts)][:PHRASES_MAX]
    )
    return [each.rpartition(" (")[0] or each for each in texts if each]


def visits_of(members: Members) -> set[str]:
    """The references to the visit that an entry belongs to."""
    named = [
        members.get("encounter"),
        members.get("context"),
        *json_objects(members.get("implicated")),
    ]
    return {text_or_empty(each.get("reference")) for each in json_objects(named)} - {""}


def diagnosed_on(members: Members) -> str | None:
    """The day of a visit's diagnosis or reason, empty without one; ``None`` for other entries."""
    if _is_own_visit(members):
        return occurred_day(members) if "reasonCode" in members else None
    day = text_or_empty(members.get("recordedDate") or members.get("effectiveDateTime"))[:10]
    return day if names_illness(members) and visits_of(members) else None


def prescribed_before(entries: Sequence[Heir]) -> list[bytes]:
    """This facility's prescriptions on the day of a restricted diagnosis.

    One that was written before its visit cannot name it. One that names a visit for an open
    illness belongs to that, unless its medicine tells a restricted illness.
    """
    days = {diagnosed_on(each.members) for each in entries if each.restriction}
    orders = (e for e in entries if e.members.get("resourceType") == "MedicationRequest")
    own = (each for each in orders if not (each.is_foreign or each.is_settled))
    loose = [e for e in own if not visits_of(e.members) and occurred_day(e.members) in days]
    others = _open_visits(entries)
    return [each.names[0] for each in loose if not _belongs_to(each.members, others)]


def _open_visits(entries: Sequence[Heir]) -> set[str]:
    """The ids of the visits that have a diagnosis or a reason, and no restricted one."""
    named = [e for e in entries if not e.is_withdrawn and diagnosed_on(e.members) is not None]
    restricted = {origin_event_in(each.members) for each in named if each.restriction}
    return {origin_event_in(each.members) for each in named} - restricted - {""}


def _belongs_to(order: Members, visits: set[str]) -> bool:
    origin, name = resource_origin(order), concept_text(order.get("medicationCodeableConcept"))
    return not (
        visits.isdisjoint((origin.event, origin.follows)) or is_kept_off_sheets(name, order)
    )


def resembles(words: RestrictedWords, raw: bytes) -> bool:
    """Whether a resource has a word that begins like a restricted diagnosis, and no secret."""
    members = parse_json(raw, "record")
    with with_restriction_choices(), words.in_force():
        if restricted_category_in(members):
            return False
    return words.resemble(members)


def end_days(members: Members) -> list[int]:
    """The days on which an entry says that a pregnancy ended."""
    return [
        clue.day
        for clue in pregnancy_clues_in(b"", members)
        if clue.says is Says.ENDED and clue.day
    ]


def pregnancy_ended_by(end: Members, others: Mapping[bytes, Members]) -> set[bytes]:
    """The entries that speak for the pregnancy which ``end`` ends, and for no other."""
    days = end_days(end)
    if not days:
        return set()
    clues = [
        clue for record, members in others.items() for clue in pregnancy_clues_in(record, members)
    ]
    earlier = (e.day for e in clues if e.says is Says.ENDED and e.day < min(days))
    first = max([min(days) - LONGEST_DAYS - 1, *earlier])
    return {e.record for e in clues if e.says <= Says.PREGNANT and first < e.day <= max(days)}


def without_pregnancy(members: Members) -> dict[str, Any] | None:
    """A visit without the reasons that speak of a pregnancy; ``None`` if more of it does, or if
    another program wrote it: that must come out as it went in, so it is closed whole.
    """
    if not _is_own_visit(members):
        return None
    bare = {name: value for name, value in members.items() if name != "reasonCode"}
    if any(pregnancy_clues_in(b"", bare)):
        return None
    reasons = json_objects(members.get("reasonCode"))
    rest = [
        each for each in reasons if not any(pregnancy_clues_in(b"", bare | {"reasonCode": [each]}))
    ]
    return bare | ({"reasonCode": rest} if rest else {})


def _is_own_visit(members: Members) -> bool:
    """Whether it has the id and class that ``node.visits`` gives an Encounter."""
    kinds = [
        (each.get("code"), each.get("display")) for each in json_objects([members.get("class")])
    ]
    is_visit = members.get("resourceType") == "Encounter" and kinds == [("AMB", "Visit")]
    return is_visit and re.fullmatch("[0-9a-f]{32}", text_or_empty(members.get("id"))) is not None


def sent_to(members: Members) -> str | None:
    """The hospital of a booking, or the pharmacy of a prescription (empty: whichever has the
    sheet); ``None`` for other entries.
    """
    if members.get("resourceType") == "Appointment":
        actors = json_objects(
            [each.get("actor") for each in json_objects(members.get("participant"))]
        )
        return "".join(text_or_empty(each.get("display")) for each in actors if each.get("type"))
    if members.get("resourceType") != "MedicationRequest":
        return None
    requested = json_objects([members.get("dispenseRequest")])
    return "".join(
        text_or_empty(e.get("display"))
        for e in json_objects([e.get("performer") for e in requested])
    )


def _text_of(concept: Any) -> str:
    return " ".join(concept_text(concept).casefold().split())
