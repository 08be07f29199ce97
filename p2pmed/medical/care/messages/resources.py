"""Consent to messages, and the messages themselves, as FHIR R4; and the view of them. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final

from p2pmed.functions.views import OpenedRecord, View
from p2pmed.medical.care.messages.message_parser import DIGITS_MIN, dialled, is_same_number
from p2pmed.medical.care.messages.rows import Fate
from p2pmed.medical.care.messages.texts import Occasion, Tongue
from p2pmed.medical.care.visits import NEEDS_NO_ANSWER, VisitSubject
from p2pmed.medical.fhir.display.codes import concept_codes
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.display.sections import MESSAGES
from p2pmed.medical.fhir.display.stored_summary import death_of
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.record.implants import DEVICE_TYPES, implants_in
from p2pmed.medical.record.typed.fields import (
    HL7_CODE_SYSTEMS,
    Coding,
    codeable_concept,
    fhir_json,
    patient_reference,
)
from p2pmed.medical.supply.medicines import lots_in

BY_TEXT: Final = Coding("SMSWRIT", HL7_CODE_SYSTEMS + "v3-ParticipationMode", "Text message")
BY_PHONE: Final = Coding("PHONE", HL7_CODE_SYSTEMS + "v3-ParticipationMode", "Telephone")


def consent(about: VisitSubject, number: str, language: Tongue, *, wrong: bool = False) -> bytes:
    """That the patient agrees to messages to this number; without a number, no longer.

    ``wrong``: the patient has not refused, but the number is said to be somebody else's.
    """
    return fhir_json(
        resourceType="Consent",
        language=language.value,
        identifier=[{"system": MESSAGES, "value": number}] if number else None,
        status="inactive" if wrong else "active",
        scope=codeable_concept(Coding("patient-privacy", HL7_CODE_SYSTEMS + "consentscope")),
        category=[{"text": "Reminders by text message"}],
        patient=patient_reference(about.patient),
        dateTime=about.at,
        policy=[{"uri": MESSAGES}],
        provision={"type": "permit" if number else "deny"},
    )


def reminder(about: VisitSubject, occasion: Occasion, name: str, text: str, fate: Fate) -> bytes:
    """What the patient was told by a call or a message, or that the message did not leave."""
    has_failed = fate is Fate.FAILED
    return fhir_json(
        resourceType="Communication",
        identifier=[{"system": f"{MESSAGES}:{occasion}", "value": name}],
        status="not-done" if has_failed else "completed",
        category=[{**codeable_concept(NEEDS_NO_ANSWER), "text": "Reminder"}],
        medium=[codeable_concept(BY_PHONE if fate is Fate.CALLED else BY_TEXT)],
        subject=patient_reference(about.patient),
        recipient=[patient_reference(about.patient)],
        sent=about.at,
        payload=[{"contentString": text}],
    )


def incoming(about: VisitSubject, text: str, *, understood: bool, urgent: bool = False) -> bytes:
    """What the patient wrote; unless it was understood, it is a question on *Today*."""
    return fhir_json(
        resourceType="Communication",
        status="completed",
        category=[codeable_concept(NEEDS_NO_ANSWER)] if understood else None,
        priority="urgent" if urgent else None,
        medium=[codeable_concept(BY_TEXT)],
        subject=patient_reference(about.patient),
        sender=patient_reference(about.patient),
        sent=about.at,
        payload=[{"contentString": text}],
    )


def _numbers(patient: Mapping[str, Any]) -> list[str]:
    phones = (
        each for each in json_objects(patient.get("telecom")) if each.get("system") == "phone"
    )
    return [number for each in phones if (number := dialled(text_or_empty(each.get("value"))))]


def _phones(record: OpenedRecord, members: Mapping[str, Any]) -> Iterator[tuple[Any, ...]]:
    """``lacked``: the last correction after which the registration did not have the number."""
    since, died = record.corrected_ms or record.written_ms, bool(death_of(members))
    earlier = [(at, _numbers(parse_json(raw, "record"))) for at, raw in record.earlier]
    for number in _numbers(members):
        missed = (at for at, had in earlier if not any(is_same_number(number, e) for e in had))
        yield "text_phone", number[-DIGITS_MIN:], number, died, since, max(missed, default=0)


def _lots(record: OpenedRecord) -> Iterator[tuple[Any, ...]]:
    """A clinic also calls for what another place gave: it is the one that sees her."""
    if record.type == "MedicationDispense":
        is_own = record.ours or record.taken_over
        for each in lots_in(parse_json(record.raw, "record")):
            if not (is_own and each.is_pack):  # those are on the list of this shelf's packs
                yield "text_lot", each.code, each.name, each.lot, record.written_ms
    elif record.type in DEVICE_TYPES:
        implants = implants_in([parse_json(record.raw, "record")])
        yield from (("text_implant", e.gtin, e.name, e.lot, e.serial) for e in implants if e.gtin)


def _rows(record: OpenedRecord) -> Iterator[tuple[Any, ...]]:
    yield from _lots(record)
    if record.type not in ("Patient", "Consent", "Communication"):
        return
    members = parse_json(record.raw, "record")
    named = {
        text_or_empty(e.get("system")): text_or_empty(e.get("value"))
        for e in json_objects(members.get("identifier"))
    }
    if record.type == "Patient":
        yield from _phones(record, members)
    elif not record.ours:
        return
    elif record.type == "Consent":
        if {"uri": MESSAGES} in json_objects(members.get("policy")):
            language = text_or_empty(members.get("language"))
            is_known = language in tuple(Tongue) and members.get("status") == "active"
            number = dialled(named.get(MESSAGES, "")) if is_known else ""
            yield (
                "text_consent",
                number,
                language if is_known else Tongue.EN.value,
                record.written_ms,
            )
            if members.get("status") == "inactive":
                yield "text_wrong", record.id.hex()
    else:
        media = [
            code for each in json_objects(members.get("medium")) for code in concept_codes(each)
        ]
        fate = Fate.CALLED if BY_PHONE.code in media else Fate.SENT
        fate = Fate.FAILED if members.get("status") == "not-done" else fate
        for occasion in Occasion:
            if key := named.get(f"{MESSAGES}:{occasion}"):
                yield "text_told", key, occasion.value, record.written_ms, fate.value
        for each in json_objects(members.get("inResponseTo")):
            for name in json_objects([each.get("identifier")]):
                yield "text_answer", text_or_empty(name.get("value")), record.written_ms
        if BY_TEXT.code in media and "sender" in members:
            yield "text_came", record.id.hex()


TEXTED: Final = View(
    name="texted",
    version=7,
    tables={
        "text_phone": "tail TEXT, number TEXT, died INT, since INT, lacked INT",
        "text_consent": "number TEXT, language TEXT, written INT",
        "text_told": "name TEXT, occasion TEXT, written INT, fate INT",
        "text_answer": "question TEXT, written INT",
        "text_came": "name TEXT",
        "text_wrong": "name TEXT",
        "text_lot": "code TEXT, name TEXT, lot TEXT, written INT",
        "text_implant": "gtin TEXT, name TEXT, lot TEXT, serial TEXT",
    },
    indexes=(
        *("text_phone (tail)", "text_told (name)", "text_told (written)", "text_answer (written)"),
        *("text_came (name)", "text_lot (code, lot, written)"),
    ),
    record=_rows,
    ours_only=True,
)
