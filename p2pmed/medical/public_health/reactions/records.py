"""A suspected side effect as an AdverseEvent in the patient's record, and its view. Pure.

So a timeline shows it, its words close it, an erasure takes it, and a serious one bars the medicine
in the chart. An AdverseEvent that came by import or FHIR is counted in the same way.
"""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Iterator, Mapping
from enum import StrEnum
from typing import Any, Final

from p2pmed.functions.typed_lookups import day_text
from p2pmed.functions.views import OpenedRecord, Row, View
from p2pmed.medical.earlier.stored_english import read_stored_sentence
from p2pmed.medical.fhir.display.codes import concept_codes, concept_sentence, concept_text
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.display.record_status import belongs_in_summary
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.fhir.labels import category_meta
from p2pmed.medical.fhir.secrecy import hinted_restriction
from p2pmed.medical.patient.chart import event_texts, is_harmless, suspected
from p2pmed.medical.record.typed.fields import fhir_json, patient_reference, without_empty
from p2pmed.medical.supply.medicines import LOT, MEDICINE_LIST_SYSTEM, given_in
from p2pmed.medical.supply.typed_lots import normalised_lot
from p2pmed.sentences import first_term

NAME_CHARS_MAX: Final = 80
_NUMBER: Final = re.compile(r"(?:(?<![A-Z\d])|(?<=TEL))\d(?:[ ()./-]{0,2}\d){7,}(?![A-Z\d])")
_DATED: Final = re.compile(
    r"20\d\d[./-]?(?:0[1-9]|1[0-2])[\d./-]{2,8}|2\d(?:0[1-9]|1[0-2])[\d-]{4,5}"
)
_UNKNOWN: Final = re.compile(
    r"unknown|not.(?:known|asked|assessed|reported)|inconnu|desconocid|未知|不详"
    r"|\b(?:unk|asku|nask|nav|ni|261665006)\b",
    re.IGNORECASE,
)
_NO_ANSWER: Final = re.compile(
    r"[-–—?¿./ ]*(?:(?:(?:lot|batch) )?(?:unknown|unk|not.(?:known|recorded|available)|illegible)"
    r"|(?:don.?t|do not) know|none|nil|no (?:lot|batch)|n[/.]?[ak]|inconnue?|desconocid[oa]"
    r"|(?:批号)?(?:未知|不详|不明)|不知道|无|غير معروف|مجهول|မသိ(?:ပါ)?|haijulikani)?[-–—?؟。./ ]*",
    re.IGNORECASE,
)
_LABEL: Final = re.compile(
    r"(?:(?:LOTE?|BATCH)(?: ?(?:NUMBER|N[OR°]))?(?![A-Z])|B\.? ?NO(?![A-Z])|B/N(?![A-Z])"
    r"|(?:生产|产品)?批[号號]|#)[ .:#-]{0,4}(?=.*\d)"
)
_APART: Final = re.compile(r" (?:and|or|et|ou|y|o|&) |[;、，和或]|,(?!\d)", re.IGNORECASE)
_FREE_TEXT: Final = re.compile(r"@|[^\W\d]{3}[ .,]{1,3}[^\W\d]{3}|[\u4e00-\u9fff]{2}")


class Seriousness(StrEnum):
    """Why a side effect is serious, or that it is not."""

    NOT = "not-serious"
    HOSPITAL = "hospital"
    DANGER = "danger-to-life"
    DEATH = "death"
    DISABILITY = "disability"
    BIRTH_DEFECT = "birth-defect"
    IMPORTANT = "medically-important"


def event(
    patient: bytes, what: str, medicine: str, lot: str, serious: str, day: int, *, is_given: bool
) -> bytes:
    """An AdverseEvent; what nobody knows is left out. ``is_given``: the record has that lot."""
    named = without_empty(use="official" if is_given else None, system=LOT, value=lot)
    suspect = without_empty(display=medicine, identifier=named if lot else None)
    return fhir_json(
        resourceType="AdverseEvent",
        meta=category_meta(hinted_restriction(what)),
        actuality="actual",
        event={"text": event_texts(what, medicine, lot)},
        subject=patient_reference(patient),
        date=day_text(day),
        seriousness={"text": serious.replace("-", " ")} if serious else None,
        suspectEntity=[{"instance": suspect}] if suspect else None,
    )


def answered(text: str) -> str:
    """A medicine or a lot as it was typed; empty if it only says that nobody knows."""
    is_none = len(text) <= NAME_CHARS_MAX and _NO_ANSWER.fullmatch(
        unicodedata.normalize("NFKC", text.strip())
    )
    return "" if is_none else text.strip()


def lot_key(lot: str) -> str:
    """The number of a lot that was typed as an answer, with or without the word "lot"."""
    return normalised_lot(_without_label(answered(lot)))


def _without_label(lot: str) -> str:
    """A lot in capitals, without the word that a pack prints before it."""
    plainly = unicodedata.normalize("NFKC", lot).upper().strip()
    label = _LABEL.match(plainly)
    return plainly[label.end() :] if label else plainly


def may_name_somebody(lot: str) -> bool:
    """Whether what was typed as a lot may be a telephone, a name or an address.

    Many makers number their lots by year and month, so a long number that begins so is a lot.
    """
    plainly = _without_label(lot).replace("批号", "")
    numbers = ("".join(str(unicodedata.decimal(e, e)) for e in n) for n in _NUMBER.findall(plainly))
    return bool(_FREE_TEXT.search(plainly)) or not all(map(_DATED.fullmatch, numbers))


def after_vaccine(members: Mapping[str, Any]) -> Iterator[tuple[str, str, int]]:
    """The vaccine, the day of the dose and the gravity, if it is a report that came with a dose."""
    if members.get("resourceType") == "AdverseEvent":
        for each, name, _ in suspected(members):
            if each.get("type") == "Immunization":
                yield name, text_or_empty(members.get("date"))[:10], _serious(members) or 0


def given(members: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    """The medicine that a record says was handed out, with each of its lots."""
    found = given_in(members)
    if found is None or found[1]:
        return
    said = read_stored_sentence(concept_sentence(members.get("medicationCodeableConcept")), "given")
    if first_term(said, "pack"):
        yield str(first_term(said, "drug")), answered(str(first_term(said, "lot")))
        return
    codings = json_objects((members.get("medicationCodeableConcept") or {}).get("coding"))
    name = next(
        (
            text_or_empty(e.get("display"))
            for e in codings
            if e.get("system") == MEDICINE_LIST_SYSTEM
        ),
        found[0],
    )
    lots = [
        text_or_empty(e.get("value")) for e in json_objects(members.get("identifier")) if _is_lot(e)
    ]
    yield from ((name, answered(lot)) for lot in lots or [""])


def given_on(members: Mapping[str, Any]) -> str:
    """The day on which a record says that its medicine was handed out; empty if it says none."""
    return _day_of(members, "whenHandedOver", "effectiveDateTime")


def reports_in(members: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    """Each suspected medicine and the day, if it is a side effect that came with no dose."""
    if members.get("resourceType") == "AdverseEvent" and not any(after_vaccine(members)):
        names = [answered(name) for _, name, _ in suspected(members)]
        # A trial's safety report has that date and no suspect, and is not counted.
        for name in names or ([] if "recordedDate" in members else [""]):
            yield name, _day_of(members, "date")


def pieces(medicine: str) -> list[str]:
    """The parts of what may be a list of medicines."""
    return [each.strip() for each in _APART.split(medicine) if each.strip()]


def _day_of(members: Mapping[str, Any], *names: str) -> str:
    return next(filter(None, (text_or_empty(members.get(each))[:10] for each in names)), "")


def _is_lot(identifier: Mapping[str, Any]) -> bool:
    return bool(identifier.get("system") == LOT)


def gravity(said: str) -> int:
    """3 for a death, 2 for a danger to life, 1 for what else is serious, and 0."""
    if is_harmless(said):
        return 0
    if re.search(r"to.life|life.?threat", said, re.IGNORECASE):
        return 2
    return 3 if re.search(r"death|fatal", said, re.IGNORECASE) else 1


def _serious(members: Mapping[str, Any]) -> int | None:
    """The ``gravity``; an event that ended in death is serious, whatever else it says."""
    if "fatal" in concept_codes(members.get("outcome")):
        return gravity("death")
    concept = members.get("seriousness")
    if is_harmless(concept_text(concept), *concept_codes(concept)):
        return 0
    said = " ".join((concept_text(concept), *concept_codes(concept))).strip()
    return gravity(said) if said and not _UNKNOWN.search(said) else None


def _rows(record: OpenedRecord) -> Iterator[Row]:
    if record.type == "Patient":
        from p2pmed.medical.record.names.anonymiser import surely_of  # a start need not load it

        yield "reaction_names", "\n".join(surely_of(parse_json(record.raw, "record")))
    if record.type != "AdverseEvent":
        return
    members = parse_json(record.raw, "record")
    if members.get("actuality") == "potential" or not belongs_in_summary(members):
        return
    day = _day_of(members, "date", "detected", "recordedDate") or day_text(
        record.written_ms // 86_400_000
    )
    for each, name, batch in list(suspected(members)) or [({}, "", "")]:
        lots = (
            text_or_empty(e.get("value"))
            for e in json_objects([each.get("identifier")])
            if _is_lot(e)
        )
        medicine, lot = answered(" ".join(name.split())), answered("".join(lots) or batch)
        is_given = any(e.get("use") == "official" for e in json_objects([each.get("identifier")]))
        said = day, medicine[:NAME_CHARS_MAX], lot.upper()[:40], _serious(members)
        yield "reaction", *said, record.ours or record.taken_over, is_given


REACTIONS: Final = View(
    name="reactions",
    version=5,
    tables={
        "reaction": "day TEXT, medicine TEXT, lot TEXT, serious INT, is_own INT, is_given INT",
        "reaction_names": "terms TEXT",
    },
    record=_rows,
)
"""Only what ``is_own`` is counted, so that a county gets each report once.

``reaction_names`` are what must not go there with it: an imported event was not searched before.
"""
