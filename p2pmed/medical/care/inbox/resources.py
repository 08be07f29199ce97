"""The inbox's own FHIR R4 resources: an answer on paper, and the Task that says "seen". Pure."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from p2pmed.medical.catalogue import is_lab_test
from p2pmed.medical.fhir.display.codes import codings_of, concept_codes, concept_text
from p2pmed.medical.fhir.display.findings import TASKS, WARNED
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.display.record_status import belongs_in_summary, is_about_other_person
from p2pmed.medical.fhir.display.stored_summary import death_of
from p2pmed.medical.fhir.json import encode_json, json_members_of
from p2pmed.medical.fhir.labels import category_meta
from p2pmed.medical.fhir.secrecy import restricted_category_of
from p2pmed.medical.record.typed.fields import (
    DIED,
    HL7_CODE_SYSTEMS,
    Coding,
    codeable_concept,
    fhir_json,
    patient_reference,
    record_named,
)
from p2pmed.sentences import say

Members = Mapping[str, Any]

ON_PAPER: Final = {"system": "urn:p2pmed:source", "code": "paper"}
"""The tag of a report that somebody copied from another facility's letter."""
BY_COLLEAGUE: Final = {"system": "urn:p2pmed:source", "code": "colleague"}
"""The tag of a result that somebody added to a colleague's visit."""
DEATHS: Final = frozenset({"exp", "419099009", "died", "expired", "死亡"})
"""FHIR's discharge disposition, SNOMED CT's *Dead*, and words that stand for them."""
ANSWER: Final = "Answer to the referral"
"""The name of a report that holds only a doctor's words."""
WORDS_MAX: Final = 240
OWN_TYPES: Final = frozenset({"DetectedIssue", "DiagnosticReport"})
"""The only types for which ``is_own_item`` can be true, but for a colleague's result."""


def paper_answer(patient: bytes, *, hospital: str, words: str, day: str, referral: bytes) -> bytes:
    """A hospital's answer that came on paper; ``referral`` is empty if the ledger has none.

    A hospital's name can tell a secret too, and then restricts the entry as its words would.
    """
    secret = (
        restricted_category_of(f"{hospital}; {words}") if restricted_category_of(hospital) else None
    )
    return fhir_json(
        resourceType="DiagnosticReport",
        meta={"tag": [ON_PAPER], **(category_meta(secret) or {})},
        basedOn=[record_named(referral)] if referral else None,
        status="final",
        category=[codeable_concept(Coding("OTH", f"{HL7_CODE_SYSTEMS}v2-0074", "Other"))],
        code={"text": ANSWER},
        subject=patient_reference(patient),
        effectiveDateTime=day,
        performer=[{"display": hospital}],
        conclusion=words,
    )


def answer_text(members: Members) -> str:
    """The words of a doctor's answer to a referral; empty for any other resource."""
    is_report = members.get("resourceType") == "DiagnosticReport" and "result" not in members
    is_answer = is_report and concept_text(members.get("code")) == ANSWER
    return text_or_empty(members.get("conclusion")) if is_answer else ""


def is_on_paper(members: Members) -> bool:
    """Whether ``paper_answer`` wrote it."""
    return _has_tag(members, ON_PAPER)


def _has_tag(members: Members, tag: Members) -> bool:
    return any(tag in json_objects(meta.get("tag")) for meta in json_objects([members.get("meta")]))


def as_colleagues(raw: bytes) -> bytes:
    """Tag a test's result as news for whoever saved its visit; any other resource stays."""
    members = json_members_of(raw)
    if not is_lab_test(members) or members.get("status") != "final":
        return raw
    meta = members.get("meta", {})
    return encode_json({**members, "meta": {**meta, "tag": [*meta.get("tag", ()), BY_COLLEAGUE]}})


def may_be_own_item(kind: str, raw: bytes) -> bool:
    """Whether ``is_own_item`` can be true of a resource, without parsing it."""
    return kind in OWN_TYPES or BY_COLLEAGUE["system"].encode() in raw


def paper_source(members: Members) -> tuple[str, str]:
    """The hospital of an answer on paper, and its referral's id in hex, if it has one."""
    hospital = next(
        (text_or_empty(each.get("display")) for each in json_objects(members.get("performer"))), ""
    )
    return hospital, next(map(_named, json_objects(members.get("basedOn"))), "")


def is_warning(members: Members) -> bool:
    """Whether it says that a medicine was given, ordered or taken against a warning."""
    is_issue = members.get("resourceType") == "DetectedIssue"
    return is_issue and concept_text(members.get("code")) == WARNED


def mentions_death(members: Members) -> bool:
    """Whether a Patient, the end of a stay, or a finding says that the patient has died."""
    ends = [
        each.get("dischargeDisposition") for each in json_objects([members.get("hospitalization")])
    ]
    if members.get("resourceType") in ("Condition", "Observation"):
        ends += (members.get("code"), members.get("valueCodeableConcept"))
    said = {word.lower() for each in ends for word in (*concept_codes(each), concept_text(each))}
    return bool(death_of(members)) or not said.isdisjoint(DEATHS)


def reported_death(members: Members) -> str:
    """The day of the death that a resource reports, ``DIED`` without one, or else nothing."""
    if (
        not mentions_death(members)
        or is_about_other_person(members)
        or not belongs_in_summary(members)
    ):
        return ""
    # A stay's first day, or the day of writing, is not that of the death.
    ends = [each.get("end") for each in json_objects([members.get("period")])]
    days = (*ends, members.get("effectiveDateTime"), members.get("onsetDateTime"))
    return (death_of(members) or next(filter(None, map(text_or_empty, days)), DIED))[:10]


def reported_first(members: Members, line: str) -> str:
    """A resource's line, with what it leaves out of a death or of a referral's answer."""
    if mentions_death(members) and members.get("resourceType") in ("Encounter", "Patient"):
        return say("Died: {0}", line)
    if members.get("resourceType") != "Task":
        return line
    words = [text_or_empty(each.get("text")) for each in json_objects(members.get("note"))]
    words += (
        text_or_empty(each.get("valueString")) for each in json_objects(members.get("output"))
    )
    more = shortened("; ".join(each for each in words if each not in line))
    return say("{0}: {1}", line, more) if more else line


def shortened(text: str) -> str:
    """Words that fit into a line; a number is not cut in two."""
    text = " ".join(text.split())
    return text if len(text) <= WORDS_MAX else text[:WORDS_MAX].rstrip("0123456789.,") + "…"


def is_own_item(members: Members) -> bool:
    """Whether a record is an item even though this facility wrote it."""
    return is_on_paper(members) or is_warning(members) or _has_tag(members, BY_COLLEAGUE)


def seen_record(members: Members) -> str:
    """The id, in hex, of the item that a Task marks as seen; empty for any other resource."""
    codings = codings_of(members.get("code")) if members.get("resourceType") == "Task" else []
    is_seen = any((each.get("system"), each.get("code")) == (TASKS, "seen") for each in codings)
    return next(map(_named, json_objects([members.get("focus")])), "") if is_seen else ""


def _named(pointer: Members) -> str:
    return next(
        (text_or_empty(each.get("value")) for each in json_objects([pointer.get("identifier")])), ""
    )
