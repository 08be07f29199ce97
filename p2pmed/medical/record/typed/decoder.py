"""Read a stored FHIR resource as a typed value, whoever wrote it.

``read_typed`` gives what the class can hold, and never a default for what the resource does not
say: a missing text or code is empty. ``as_typed`` gives a value only if nothing at all is lost.
"""

from __future__ import annotations

from base64 import b64decode
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final, TypeAlias, cast

from msgspec import Struct
from msgspec.structs import asdict

from p2pmed.errors import InvalidTransaction
from p2pmed.medical.fhir.application_records import record_type_name
from p2pmed.medical.fhir.json import JsonNumber, canonical_json, decimal_of, parse_json
from p2pmed.medical.fhir.observations import IMPOSSIBLE
from p2pmed.medical.record.typed import documents, facts, resources
from p2pmed.medical.record.typed.fields import (
    ATC,
    CVX,
    DIED,
    DOSE_UNITS,
    ICD_10,
    LOINC,
    SNOMED_CT,
    VIAL,
    Code,
    Coding,
    Dosage,
    Identifier,
    PatientName,
    Quantity,
    stored,
)
from p2pmed.medical.record.typed.modifiers import with_modifiers
from p2pmed.medical.record.typed.record_types import read_own

if TYPE_CHECKING:
    from p2pmed.functions.desk import OwnRecord
    from p2pmed.medical.record.typed.resources import Clinical

Members: TypeAlias = Mapping[str, Any]
Read: TypeAlias = Callable[[Members], Any]


def read_typed(raw: bytes, patient: bytes = b"") -> Clinical | facts.Fact | OwnRecord | None:
    """The typed value of a FHIR resource about ``patient``; ``None`` if no class has its type.

    A record of an application's type is a ``QuestionnaireResponse`` unless this process has
    declared its class.
    """
    try:
        members = parse_json(raw, "record")
    except InvalidTransaction:
        return None
    is_own = isinstance(members, dict) and record_type_name(members)
    own: OwnRecord | None = read_own(members, patient or _patient(members)) if is_own else None
    return read_built_in(members, patient) if own is None else own


def read_built_in(members: Members, patient: bytes) -> Clinical | facts.Fact | None:
    """A parsed resource as the class that p2pmed has for its FHIR type, if it has one."""
    wanted = CLASSES.get(_text("resourceType")(members))
    if wanted is None:
        return None
    named = _with_contained(members, {_text("id")(e): e for e in _all(members, "contained")})
    values = with_modifiers(members, {key: read(named) for key, read in _FIELDS[wanted].items()})
    values["remarks"] = tuple(_remarks(members, values))
    return cast("Clinical", stored(wanted, patient=patient or _patient(members), **values))


def as_typed(raw: bytes) -> Clinical | None:
    """Parse FHIR JSON into a typed value, such as an ``Encounter`` or an ``Observation``.

    Returns ``None`` if that would lose information, or if there is no class for its type.
    """
    found: Any = read_typed(raw)
    with suppress(AttributeError, TypeError, ValueError, InvalidTransaction):
        checked: Clinical = type(found)(**asdict(found))
        if canonical_json(checked.to_fhir()) == canonical_json(raw):
            return checked
    return None


# --- FHIR's data types --------------------------------------------------------------------------


def _all(members: Any, paths: str) -> list[Any]:
    """What stands at the first of several dotted paths that has anything; lists are flattened."""
    for path in paths.split():
        found = [members]
        for name in path.split("."):
            inner = [each.get(name) for each in found if isinstance(each, dict)]
            found = [one for each in inner for one in (each if isinstance(each, list) else [each])]
        if found := [each for each in found if each is not None]:
            return found
    return []


def _with_contained(element: Any, contained: Mapping[str, Any]) -> Any:
    """A copy in which each reference to a contained resource has that resource's code and name."""
    if not contained or not isinstance(element, dict | list):
        return element
    if isinstance(element, list):
        return [_with_contained(each, contained) for each in element]
    if (reference := _text("reference")(element)).startswith("#") and reference[1:] in contained:
        held = contained[reference[1:]]
        parts = (_concept(each) for each in _all(held, "ingredient.itemCodeableConcept"))
        text = " + ".join(e if isinstance(e, str) else e.display or e.code for e in parts)
        name = _text("display")(element) or _text("code.text code.coding.display name.text")(held)
        name = name or _text("name")(held) or text
        return {"display": name, "coding": _all(held, "code.coding")}
    return {name: _with_contained(each, contained) for name, each in element.items()}


def _one(paths: str, convert: Callable[[Any], Any], absent: Any = None) -> Read:
    return lambda members: next(map(convert, _all(members, paths)), absent)


def _each(paths: str, convert: Callable[[Any], Any], start: int = 0) -> Read:
    return lambda members: tuple(map(convert, _all(members, paths)[start:]))


def _plain(value: Any) -> str:
    return str(value) if isinstance(value, str) else ""


def _text(paths: str, absent: str | None = "") -> Read:
    return _one(paths, _plain, absent)


def _joined(paths: str) -> Read:
    return lambda members: "; ".join(map(_plain, _all(members, paths)))


def _coding(coding: Any, text: str = "") -> Coding:
    code, system, display = (_text(name)(coding) for name in ("code", "system", "display"))
    return stored(Coding, code=code, system=system, display=text or display)


def _concept(concept: Any, usual: str = "") -> Code:
    """The code of the ``usual`` system, else the first, with the concept's words; or only those."""
    text = _text("text display reference")(concept)
    codings = [each for each in _all(concept, "coding") if _text("code")(each)]
    if not codings:
        return str(text or _text("coding.display")(concept))
    found = _coding(next((e for e in codings if e.get("system") == usual), codings[0]), text)
    return found.code if usual and found.system == usual and not found.display else found


def _code(paths: str, usual: str = "", absent: str | None = "") -> Read:
    return _one(paths, lambda concept: _concept(concept, usual), absent)


def _codes(paths: str, usual: str = "", start: int = 0) -> Read:
    return _each(paths, lambda concept: _concept(concept, usual), start)


def _quantity(measured: Any) -> Quantity | None:
    text = _text("value")(measured)
    if (number := decimal_of(JsonNumber(text)) if text else None) is None:
        return None
    is_counted = _text("system")(measured) == DOSE_UNITS  # it keeps its word, such as "tablets"
    return stored(
        Quantity,
        value=int(number) if text.lstrip("-").isdigit() else number,
        unit=_text("unit" if is_counted else "code unit currency")(measured),
        comparator=_text("comparator")(measured),
    )


def _value(members: Any) -> Quantity | Coding | str:
    """``value[x]``. What is neither number nor code is text; empty if there is none."""
    named = members.items() if isinstance(members, dict) else ()
    name, value = next((each for each in named if each[0].startswith("value")), ("", ""))
    if isinstance(value, JsonNumber):
        return _quantity({"value": value, "code": "1"}) or str(value)
    if isinstance(value, bool | str):
        return str(value).lower() if isinstance(value, bool) else value
    if name in ("valueRange", "valueRatio", "valuePeriod"):
        ends = (_one(paths, _end, "")(value) for paths in _ENDS)
        return (" / " if name == "valueRatio" else " .. ").join(ends)
    if name == "valueCoding":
        return _coding(value)
    return _quantity(value) or _concept(value)


_ENDS: Final = ("low numerator start", "high denominator end")


def _end(end: Any) -> str:
    found = _quantity(end)
    return f"{found.comparator}{found.value} {found.unit}".strip() if found else _plain(end)


def _patient(members: Members) -> bytes:
    named = _text("subject.reference patient.reference")(members).removeprefix("Patient/")
    with suppress(ValueError):
        return bytes.fromhex(named or _text("id")(members))
    return b""


# --- parts of single resources ------------------------------------------------------------------


def _name(name: Any) -> PatientName:
    family, given, text = _text("family")(name), _each("given", _plain)(name), _text("text")(name)
    return stored(PatientName, family=family, given=given, text=text)


def _phones(members: Members) -> tuple[str, ...]:
    points = _all(members, "telecom")
    return tuple(_text("value")(e) for e in points if _text("system")(e) in ("", "phone", "sms"))


def _address(address: Any) -> str:
    names = ("line", "city", "district", "state", "postalCode", "country")
    parts = (_plain(each) for name in names for each in _all(address, name))
    return str(_text("text")(address) or ", ".join(parts))


def _identifier(each: Any) -> Identifier:
    return stored(Identifier, value=_text("value")(each), system=_text("system")(each))


def _not_given(members: Members) -> str:
    status = _text("status")(members)
    why = _text("statusReason.text statusReason.coding.display statusReason.coding.code")(members)
    return "" if status == "completed" else str(why or status or "unknown")


def _vial(members: Members) -> str:
    numbers = map(_identifier, _all(members, "identifier"))
    return next((each.value for each in numbers if each.system == VIAL), "")


def _content(data: Any) -> bytes:
    with suppress(ValueError):
        return b64decode(_plain(data))
    return b""


def _component(part: Any) -> resources.Component:
    return stored(resources.Component, code=_code("code", LOINC)(part), value=_value(part))


def _whole(number: Any) -> int | None:
    return int(number) if _plain(number).isdecimal() and len(number) < 10 else None


def _period(name: str) -> Read:
    def read(dosage: Members) -> Quantity | None:
        value, unit = (_text(f"timing.repeat.{each}")(dosage) for each in (name, "periodUnit"))
        return _quantity({"value": value, "code": unit})

    return read


_DOSAGE: Final[Mapping[str, Read]] = {
    "text": _text("text"),
    "dose": _one("doseAndRate.doseQuantity doseAndRate.doseRange.low", _quantity),
    "dose_max": _one("doseAndRate.doseRange.high", _quantity),
    "times": _one("timing.repeat.frequency", _whole),
    "times_max": _one("timing.repeat.frequencyMax", _whole),
    "period": _period("period"),
    "period_max": _period("periodMax"),
    "when": _each("timing.repeat.when timing.repeat.timeOfDay", _plain),
    "weekdays": _each("timing.repeat.dayOfWeek", _plain),
    "count": _one("timing.repeat.count", _whole),
    "duration": _one("timing.repeat.boundsDuration", _quantity),
    "as_needed": lambda m: m.get("asNeededBoolean") is True or "asNeededCodeableConcept" in m,
    "route": _code("route", SNOMED_CT),
    "sequence": _one("sequence", _whole),
}
_OF_DOSAGE: Final = {
    "": {"text", "doseAndRate", "timing", "asNeededBoolean", "route", "sequence"},
    "doseAndRate": {"doseQuantity", "doseRange", "type"},
    "timing": {"repeat"},
    "timing.repeat": {"frequency", "frequencyMax", "period", "periodMax", "periodUnit"}
    | {"when", "timeOfDay", "dayOfWeek", "count", "boundsDuration"},
}
"""By path: the elements that ``_DOSAGE`` reads."""


def _dosage(members: Members) -> Dosage:
    unread = (
        name
        for path, known in _OF_DOSAGE.items()
        for element in (_all(members, path) if path else [members])
        if isinstance(element, dict)
        for name in element
        if name not in known and not name.startswith("_")
    )
    return Dosage(unread=tuple(unread), **{key: read(members) for key, read in _DOSAGE.items()})


def _order(members: Members) -> tuple[Dosage, ...]:
    given = [each for each in _all(members, "dosageInstruction") if isinstance(each, dict)]
    has_figures = any(each.keys() - {"text", "_text"} for each in given)
    return tuple(map(_dosage, given)) if has_figures else ()


def _claim_item(item: Any) -> facts.ClaimItem:
    return facts.ClaimItem(
        code=_code("productOrService")(item),
        quantity=_one("quantity", _quantity)(item),
        amount=_one("net", _quantity)(item),
    )


def _answers(parent: Any) -> Iterator[facts.FormAnswer]:
    for item in _all(parent, "item"):
        for answer in _all(item, "answer"):
            link_id, question = _text("linkId")(item), _text("text")(item)
            yield facts.FormAnswer(link_id=link_id, question=question, value=_value(answer))
            yield from _answers(answer)
        yield from _answers(item)


_REMARKS: Final = (
    *("note.text", "description", "statusReason.text", "substitution.reason.text"),
    *("dataAbsentReason.text", "component.dataAbsentReason.text"),
    *("device.display", "performer.display"),
)


def _remarks(members: Members, values: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    fields = (one for each in values.values() for one in (each if type(each) is tuple else [each]))
    held = [f"; {each}; " for each in fields if isinstance(each, str)]  # notes are joined so
    for path in _REMARKS:
        for text in map(_plain, _all(members, path)):
            if text and not any(f"; {text}; " in each for each in held):
                yield path.rpartition(".")[0] or path, text
    yield from _impossible_values(members)


def _impossible_values(members: Members) -> Iterator[tuple[str, str]]:
    for path in ("valueQuantity", "component.valueQuantity"):
        if IMPOSSIBLE in _all(members, f"{path}.extension.url"):
            yield path, "impossible"


def _fact(when: str, **fields: Read) -> dict[str, Read]:
    return {"status": _text("status actuality"), "when": _text(when), **fields}


_EFFECTIVE: Final = "effectiveDateTime effectivePeriod.start effectiveInstant"
_MEDICATION: Final = _code("medicationCodeableConcept medicationReference", ATC)

_FIELDS: Final[Mapping[type[Struct], Mapping[str, Read]]] = {
    resources.Demographics: {
        "names": _each("name", _name),
        "gender": _text("gender", "unknown"),
        "birth_date": _text("birthDate"),
        "phone": lambda members: next(iter(_phones(members)), ""),
        "phones": lambda members: _phones(members)[1:],
        "address": _one("address", _address, ""),
        "identifiers": _each("identifier", _identifier),
        "died": lambda m: DIED if m.get("deceasedBoolean") else _text("deceasedDateTime")(m),
    },
    resources.Encounter: {
        "period_start": _text("period.start"),
        "period_end": _text("period.end", None),
        "reason": _code("reasonCode", ICD_10, None),
        "more_reasons": _codes("reasonCode", ICD_10, 1),
        "status": _text("status"),
        "kind": _text("class.code"),
    },
    resources.Observation: {
        "code": _code("code", LOINC),
        "value": _value,
        "effective": _text(_EFFECTIVE),
        "category": _text("category.coding.code"),
        "components": _each("component", _component),
        "status": _text("status"),
    },
    resources.Condition: {
        "code": _code("code", ICD_10),
        "onset": _text("onsetDateTime onsetPeriod.start", None),
        "clinical_status": _text("clinicalStatus.coding.code"),
        "certainty": _text("verificationStatus.coding.code"),
        "recorded": _text("recordedDate", None),
    },
    resources.MedicationRequest: {
        "medication": _MEDICATION,
        "authored": _text("authoredOn"),
        "dosage": _joined("dosageInstruction.text"),
        "quantity": _one("dispenseRequest.quantity", _quantity),
        "status": _text("status"),
        "order": _order,
    },
    resources.Immunization: {
        "vaccine": _code("vaccineCode", CVX),
        "occurred": _text("occurrenceDateTime"),
        "lot": _text("lotNumber"),
        "dose": _one("protocolApplied.doseNumberPositiveInt", _whole),
        "series": _text("protocolApplied.series"),
        "site": _text("site.text site.coding.display"),
        "by": _text("performer.actor.display"),
        "place": _text("location.display"),
        "vial": _vial,
        "source": _text("reportOrigin.text reportOrigin.coding.display"),
        "not_given": _not_given,
        "note": _joined("note.text"),
    },
    resources.Procedure: {
        "code": _code("code", SNOMED_CT),
        "performed": _text("performedDateTime performedPeriod.start"),
        "reason": _code("reasonCode", ICD_10, None),
        "status": _text("status"),
    },
    documents.AllergyIntolerance: {
        "substance": _code("code", SNOMED_CT),
        "reaction": _code("reaction.manifestation", SNOMED_CT, None),
        "criticality": _text("criticality"),
        "clinical_status": _text("clinicalStatus.coding.code"),
        "recorded": _text("recordedDate", None),
        "certainty": _text("verificationStatus.coding.code"),
    },
    documents.MedicationStatement: {
        "medication": _MEDICATION,
        "status": _text("status"),
        "effective": _text(_EFFECTIVE, None),
        "dosage": _joined("dosage.text"),
    },
    documents.DiagnosticReport: {
        "code": _code("code", LOINC),
        "effective": _text(_EFFECTIVE),
        "conclusion": _text("conclusion"),
        "diagnoses": _codes("conclusionCode", SNOMED_CT),
        "service": _text("category.coding.code"),
        "status": _text("status"),
    },
    documents.DocumentReference: {
        "kind": _code("type", LOINC),
        "content": _one("content.attachment.data", _content, b""),
        "media_type": _text("content.attachment.contentType"),
        "title": _text("content.attachment.title"),
        "made": _text("content.attachment.creation", None),
    },
    documents.CarePlan: {
        "title": _text("title"),
        "activities": _each("activity.detail.description activity.detail.code.text", _plain),
        "period_start": _text("period.start"),
        "period_end": _text("period.end", None),
        "category": _code("category", SNOMED_CT, None),
        "status": _text("status"),
    },
    facts.MedicationDispense: _fact(
        "whenHandedOver",
        medication=_MEDICATION,
        quantity=_one("quantity", _quantity),
        days=_one("daysSupply", _quantity),
        dosage=_joined("dosageInstruction.text"),
        order=_order,
        prescription=_text(
            "authorizingPrescription.identifier.value authorizingPrescription.reference"
        ),
    ),
    facts.MedicationAdministration: _fact(
        _EFFECTIVE,
        medication=_MEDICATION,
        dose=_one("dosage.dose", _quantity),
        dosage=_text("dosage.text"),
    ),
    facts.ServiceRequest: _fact(
        "authoredOn occurrenceDateTime",
        code=_code("code"),
        priority=_text("priority"),
        performer=_text("performer.display performer.reference"),
        reasons=_codes("reasonCode", ICD_10),
        note=_joined("note.text"),
    ),
    facts.Claim: _fact("created", items=_each("item", _claim_item), total=_one("total", _quantity)),
    facts.Coverage: _fact(
        "period.start",
        payor=_text("payor.display payor.reference"),
        number=_text("subscriberId identifier.value"),
        until=_text("period.end"),
    ),
    facts.Appointment: _fact(
        "start requestedPeriod.start",
        end=_text("end requestedPeriod.end"),
        description=_text("description"),
        reasons=_codes("reasonCode", ICD_10),
    ),
    facts.Flag: _fact("period.start", code=_code("code")),
    facts.ClinicalImpression: _fact(f"{_EFFECTIVE} date", summary=_text("summary")),
    facts.Communication: _fact(
        "sent received",
        topic=_code("topic category"),
        texts=_each("payload.contentString note.text", _plain),
    ),
    facts.Task: _fact(
        "executionPeriod.start authoredOn", code=_code("code"), description=_text("description")
    ),
    facts.Consent: _fact(
        "dateTime", categories=_codes("category"), provision=_text("provision.type")
    ),
    facts.AdverseEvent: _fact(
        "date recordedDate",
        event=_code("event"),
        seriousness=_code("seriousness"),
        suspects=_each("suspectEntity.instance", _text("display reference identifier.value")),
    ),
    facts.DetectedIssue: _fact("identifiedDateTime", code=_code("code"), detail=_text("detail")),
    facts.QuestionnaireResponse: _fact(
        "authored", questionnaire=_text("questionnaire"), answers=lambda m: tuple(_answers(m))
    ),
    facts.Media: _fact(
        "createdDateTime",
        media_type=_text("content.contentType"),
        title=_text("content.title"),
        url=_text("content.url"),
    ),
    facts.RelatedPerson: _fact(
        "period.start",
        relationship=_code("relationship"),
        name=_text("name.text name.family"),
    ),
    facts.Device: _fact(
        "", kind=_code("type"), lot=_text("lotNumber"), serial=_text("serialNumber")
    ),
    facts.DeviceUseStatement: _fact(
        "timingDateTime timingPeriod.start recordedOn",
        device=_text("device.display device.reference"),
        lot=_text("contained.lotNumber"),
        serial=_text("contained.serialNumber"),
    ),
}

CLASSES: Final[Mapping[str, type[Struct]]] = {
    "Patient" if each is resources.Demographics else each.__name__: each for each in _FIELDS
}
"""By FHIR type."""
