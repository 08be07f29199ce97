"""Writes the changed fields of a typed value into the stored FHIR, and leaves all else alone. Pure.

A typed value holds only a part of its resource. Each field owns some elements; a changed field
replaces those, with their codes and with what was derived from them.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final, TypeAlias

from p2pmed.errors import InvalidArgument
from p2pmed.medical.fhir.display.parts import json_objects
from p2pmed.medical.fhir.display.record_status import is_no_longer_current
from p2pmed.medical.fhir.json import encode_json, parse_json
from p2pmed.medical.fhir.reference_ranges import flags_after_correction
from p2pmed.medical.record.typed import documents, resources
from p2pmed.medical.record.typed.decoder import read_typed
from p2pmed.medical.record.typed.fields import VIAL, stored
from p2pmed.values import asdict

Members: TypeAlias = dict[str, Any]
Write: TypeAlias = Callable[[Members, Members], None]
"""Changes the stored members, given those of the new value alone."""

_ONLY_READ: Final = ("modifiers", "remarks", "order")


def is_correctable(value: object) -> bool:
    """Whether a value is of a typed class that programs may write."""
    return type(value) in _OWNED


def corrected(raw: bytes, value: Any) -> bytes:
    """The stored resource ``raw`` with the fields in which ``value`` differs from it.

    A value of another class replaces all of it. Raises ``InvalidTransaction``.
    """
    old: Any = read_typed(raw, value.patient)
    if type(old) is not type(value):
        return bytes(value.to_fhir())
    if value == old:
        return raw
    for name in _ONLY_READ:
        if getattr(value, name, ()) not in ((), getattr(old, name, ())):
            raise InvalidArgument.of(name, "it is only read: write the record as FHIR")
    fields = {name: each for name, each in asdict(value).items() if name not in _ONLY_READ}
    alone = stored(type(value), **fields).to_fhir()
    new = read_typed(alone, value.patient)  # a time or a code has several spellings
    members, given = parse_json(raw, "record"), parse_json(alone, "record")
    for name, write in _OWNED[type(value)].items():
        if getattr(old, name) not in (getattr(value, name), getattr(new, name)):
            write(members, given)
    if members == (before := parse_json(raw, "record")):
        return raw
    members.pop("text", None)  # the narrative tells the old values
    _drop_unused(members, before)
    if type(value) is resources.Observation:
        _judge_again(members, before)
    return encode_json(members)


def _drop_unused(members: Members, before: Members) -> None:
    """Drop the contained resources that only a replaced element named, such as its medicine."""
    now, then = encode_json(members), encode_json(before)
    names = (
        (each, encode_json(f"#{each.get('id')}")) for each in json_objects(members.get("contained"))
    )
    _put(members, "contained", [each for each, name in names if name in now or name not in then])


def _judge_again(members: Members, before: Members) -> None:
    """A flag was raised for the old value, and a panel's flag for its old parts."""

    def value_of(part: Members) -> Members:
        return {name: each for name, each in part.items() if name.startswith(("value", "comp"))}

    parts = json_objects(members.get("component")), json_objects(before.get("component"))
    pairs = [(new, old) for new in parts[0] for old in parts[1] if new["code"] == old.get("code")]
    for new, old in (*pairs, (members, before)):
        is_changed = value_of(new) != value_of(old) or new.get("code") != old.get("code")
        if is_changed and "interpretation" in old:
            new["interpretation"] = flags_after_correction(new, old)


# --- how a field is written ---------------------------------------------------------------------


def _put(members: Members, name: str, value: Any) -> None:
    """Set an element; FHIR has no empty ones."""
    if value in (None, [], {}):
        members.pop(name, None)
    else:
        members[name] = value


def _copy(members: Members, given: Members, path: str) -> None:
    """Replace what stands at a dotted path. ``0`` is a list's first item, and ``*`` any ending."""
    name, _, rest = path.partition(".")
    if not rest:
        stem = name.removesuffix("*")
        for each in [*(members | given)]:
            bare = each.removeprefix("_")  # a primitive's extensions, such as its translations
            if bare == name or (stem != name and bare.startswith(stem)):
                _put(members, each, given.get(each))
    elif rest.startswith("0"):
        own, new = (json_objects(each.get(name)) for each in (members, given))
        first, new_first = next(iter(own), {}), next(iter(new), {})
        if rest == "0":
            first = new_first
        else:
            _copy(first, new_first, rest.removeprefix("0."))
        _put(members, name, [each for each in (first, *own[1:]) if each])
    else:
        inner = members.get(name, {})
        _copy(inner, given.get(name, {}), rest)
        _put(members, name, inner)


def _owns(paths: str) -> Write:
    def write(members: Members, given: Members) -> None:
        for path in paths.split():
            _copy(members, given, path)

    return write


def _merged(
    kind: str, element: str, own: Sequence[Members], new: Sequence[Members], paths: str
) -> list[Members]:
    """A list's new items. An unchanged one stays whole; a changed one keeps all but ``paths``."""

    def read(item: Members) -> object:
        found: Any = read_typed(encode_json({"resourceType": kind, element: [item]}))
        return {name: each for name, each in asdict(found).items() if name not in _ONLY_READ}

    left, kept = list(own), dict[int, Members]()
    for at, item in enumerate(new):
        if same := next((each for each in left if read(each) == read(item)), None):
            left.remove(same)
            kept[at] = same
    # If as many have come as have gone, each is the correction of the one in its place.
    changed = [at for at in range(len(new)) if at not in kept]
    for at, item in zip(changed, left, strict=True) if len(changed) == len(left) else ():
        if item.get("code") == new[at].get("code"):
            _owns(paths)(item, new[at])
            kept[at] = item
    return [kept.get(at, item) for at, item in enumerate(new)]


def _items(element: str, paths: str = "*") -> Write:
    def write(members: Members, given: Members) -> None:
        own, new = (json_objects(each.get(element)) for each in (members, given))
        _put(members, element, _merged(members["resourceType"], element, own, new, paths))

    return write


def _phones(members: Members, given: Members) -> None:
    points, new = (json_objects(each.get("telecom")) for each in (members, given))
    others = [each for each in points if each.get("system", "") not in ("", "phone", "sms")]
    own = [each for each in points if each not in others]
    _put(members, "telecom", [*_merged("Patient", "telecom", own, new, "value"), *others])


def _reaction(members: Members, given: Members) -> None:
    """Only the first manifestation is the field's; a reaction cannot stay without any."""
    _copy(members, given, "reaction.0.manifestation.0")
    _put(
        members,
        "reaction",
        [e for e in json_objects(members.get("reaction")) if "manifestation" in e],
    )


def _substance(members: Members, given: Members) -> None:
    _owns("code category")(members, given)
    for reaction in json_objects(members.get("reaction")):
        reaction.pop("substance", None)


def _clinical_status(members: Members, given: Members) -> None:
    _copy(members, given, "clinicalStatus")
    if not is_no_longer_current(given):
        _copy(members, given, "abatement*")


def _certainty(members: Members, given: Members) -> None:
    _copy(members, given, "verificationStatus")
    if not ("clinicalStatus" in members and "clinicalStatus" in given):  # refuted, or no longer
        _copy(members, given, "clinicalStatus")


def _vial(members: Members, given: Members) -> None:
    others = [
        each for each in json_objects(members.get("identifier")) if each.get("system") != VIAL
    ]
    _put(members, "identifier", [*others, *given.get("identifier", ())])


def _time(name: str) -> Write:
    """The field is a time, or the start of a period whose end stays."""

    def write(members: Members, given: Members) -> None:
        if f"{name}Period" in members and f"{name}DateTime" in given:
            members[f"{name}Period"]["start"] = given[f"{name}DateTime"]
        else:
            _copy(members, given, f"{name}*")

    return write


_STATUS: Final = _owns("status statusReason")
_PERIOD: Final = {"period_start": _owns("period.start"), "period_end": _owns("period.end")}
_OWNED: Final[Mapping[type, Mapping[str, Write]]] = {
    resources.Demographics: {
        "names": _items("name", "family given text"),
        "gender": _owns("gender"),
        "birth_date": _owns("birthDate"),
        "phone": _phones,
        "phones": _phones,
        "address": _owns("address.0"),
        "identifiers": _items("identifier", "value system"),
        "died": _owns("deceased*"),
    },
    resources.Encounter: {
        **_PERIOD,
        "reason": _items("reasonCode"),
        "more_reasons": _items("reasonCode"),
        "status": _STATUS,
        "kind": _owns("class"),
    },
    resources.Observation: {
        "code": _owns("code referenceRange"),
        "value": _owns("value* dataAbsentReason"),
        "effective": _time("effective"),
        "category": _owns("category.0"),
        "components": _items("component", "value* dataAbsentReason"),
        "status": _STATUS,
    },
    resources.Condition: {
        "code": _owns("code"),
        "onset": _time("onset"),
        "clinical_status": _clinical_status,
        "certainty": _certainty,
        "recorded": _owns("recordedDate"),
    },
    resources.MedicationRequest: {
        "medication": _owns("medication*"),
        "authored": _owns("authoredOn"),
        "dosage": _owns("dosageInstruction"),
        "quantity": _owns("dispenseRequest.quantity"),
        "status": _STATUS,
    },
    resources.Immunization: {
        "vaccine": _owns("vaccineCode protocolApplied.0.targetDisease"),
        "occurred": _owns("occurrence*"),
        "lot": _owns("lotNumber expirationDate"),
        "dose": _owns("protocolApplied.0.doseNumber*"),
        "series": _owns("protocolApplied.0.series"),
        "site": _owns("site"),
        "by": _owns("performer.0.actor"),
        "place": _owns("location"),
        "vial": _vial,
        "source": _owns("reportOrigin primarySource"),
        "not_given": _STATUS,
        "note": _owns("note"),
    },
    resources.Procedure: {
        "code": _owns("code"),
        "performed": _time("performed"),
        "reason": _owns("reasonCode.0"),
        "status": _STATUS,
    },
    documents.AllergyIntolerance: {
        "substance": _substance,
        "reaction": _reaction,
        "criticality": _owns("criticality"),
        "clinical_status": _owns("clinicalStatus"),
        "recorded": _owns("recordedDate"),
        "certainty": _owns("verificationStatus"),
    },
    documents.MedicationStatement: {
        "medication": _owns("medication*"),
        "status": _STATUS,
        "effective": _time("effective"),
        "dosage": _owns("dosage"),
    },
    documents.DiagnosticReport: {
        "code": _owns("code"),
        "effective": _time("effective"),
        "conclusion": _owns("conclusion"),
        "diagnoses": _items("conclusionCode"),
        "service": _owns("category.0"),
        "status": _STATUS,
    },
    documents.DocumentReference: {
        "kind": _owns("type"),
        "content": _owns(
            " ".join(f"content.0.attachment.{e}" for e in ("data", "size", "hash", "url"))
        ),
        "media_type": _owns("content.0.attachment.contentType"),
        "title": _owns("content.0.attachment.title"),
        "made": _owns("content.0.attachment.creation date"),
    },
    documents.CarePlan: {
        **_PERIOD,
        "title": _owns("title"),
        "activities": _items("activity", "detail.description detail.code"),
        "category": _owns("category.0"),
        "status": _STATUS,
    },
}
