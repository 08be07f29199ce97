"""The words of a record that wait to be coded, and the record with their codes. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from p2pmed.errors import Invalid, NotFound
from p2pmed.medical.catalogue import (
    Certainty,
    ConceptCatalogue,
    ConceptRow,
    diagnosis_in,
    lab_result_in,
    parse_lab_result,
    reasons_in,
    typed_diagnosis,
)
from p2pmed.medical.catalogue.choices import SUBSTANCES, chosen
from p2pmed.medical.catalogue.lookup import concept_wording
from p2pmed.medical.catalogue.proposals import proposed_problems
from p2pmed.medical.catalogue.results import may_be_test
from p2pmed.medical.catalogue.rows import OWN, SUBSTANCE_SYSTEM
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.common_elements import resource_status
from p2pmed.medical.fhir.display.absence import is_absence
from p2pmed.medical.fhir.display.codes import codings_of
from p2pmed.medical.fhir.display.parts import json_objects
from p2pmed.medical.fhir.display.sections import is_from_home
from p2pmed.medical.fhir.json import JsonNumber
from p2pmed.medical.fhir.labels import category_meta
from p2pmed.medical.record.typed.fields import ICD_10
from p2pmed.sentences import say

MEDICINE: Final = "medicationCodeableConcept"
TRADITIONAL: Final = "urn:p2pmed:traditional"
"""Diagnoses of this category have a classification of their own."""


def waiting_in(
    catalogue: ConceptCatalogue, members: Mapping[str, Any]
) -> Iterator[tuple[str, str]]:
    """The kind and the words of each reason, diagnosis or test that waits."""
    kind = members.get("resourceType")
    if kind == "Condition" and (found := diagnosis_in(catalogue, members)).waits:
        if _is_worth_coding(catalogue, members, found.words):
            yield "diagnosis", found.words
    elif kind == "Observation" and (
        may_be_test(members) or catalogue.row_in(members.get("code"), ["test"])
    ):
        test = lab_result_in(catalogue, members)
        if test.is_foreign and not is_from_home(members):
            yield "test", test.words  # once for all its results
        elif test.waits and not is_from_home(members):
            name = test.row.name() if test.row else test.words
            yield "test", f"{name}: {test.said}" if test.said else name
    elif kind == "Observation" or (kind == "Encounter" and resource_status(members) == "finished"):
        yield from (
            ("reason", e.words) for e in reasons_in(catalogue, members) if e.waits and e.words
        )


def _is_worth_coding(catalogue: ConceptCatalogue, members: Mapping[str, Any], words: str) -> bool:
    return bool(words) and needs_code(catalogue, members) and not is_absence(members)


def read_by_name(
    catalogue: ConceptCatalogue, members: Mapping[str, Any]
) -> Iterator[tuple[str, str]]:
    """The kind and the words of each diagnosis or reason that has no code, but a known name.

    Such words may have waited before the catalogue learnt them, so a person can still code them.
    """
    is_condition = members.get("resourceType") == "Condition"
    for concept in json_objects(
        [members.get("code")] if is_condition else members.get("reasonCode")
    ):
        if not codings_of(concept) and (found := diagnosis_in(catalogue, {"code": concept})).row:
            yield "diagnosis" if is_condition else "reason", found.words


def needs_code(catalogue: ConceptCatalogue, condition: Mapping[str, Any]) -> bool:
    """Whether an uncoded Condition is put before a person, and counts by a proposal until then.

    A traditional name is no illness of ICD-10. But one that may be notifiable is not passed over.
    """
    if TRADITIONAL not in str(condition.get("category")):
        return True
    return any(
        row.notify for row in proposed_problems(catalogue, concept_wording(condition.get("code")))
    )


def coded(
    catalogue: ConceptCatalogue,
    members: Mapping[str, Any],
    kind: str,
    text: str,
    picks: Sequence[str],
    certainty: str,
) -> Iterator[dict[str, Any]]:
    """The record's next version, and a further record for each further diagnosis in its words."""
    if kind in SUBSTANCES:
        yield from _substances(catalogue, members, text, picks)
        return
    texts = chosen(catalogue, kind, text, picks, certainty)
    bare = {name: value for name, value in members.items() if not name.startswith("value")}
    if kind == "test":
        test, before = parse_lab_result(catalogue, texts[0]), lab_result_in(catalogue, members)
        if before.is_foreign and test.row:  # each record keeps its own result
            code = _joined(members.get("code"), _chosen(test.row, text))
            yield _restricted({**members, "code": code}, test.row)
            return
        if test.waits:
            raise Invalid(say("say also what the result counts as"), hint="haemoglobin: 9.5 g/dL")
        said = test.members(catalogue)
        new = bare | said if test.answer or test.value is not None else dict(members)
        new["code"] = _joined(members.get("code"), said["code"] | {"text": before.words})
        if test.value is not None:
            new["valueQuantity"]["value"] = JsonNumber(f"{test.value:f}")
            new["note"] = [*json_objects(members.get("note")), {"text": text}]
        if test.said and members.get("status") == "registered":
            new["status"] = "final"
        yield _restricted(new, test.row)
        return
    meant = [typed_diagnosis(catalogue, each) for each in texts]
    meant.sort(key=lambda each: not (each.row and each.row.secret))  # it closes the old version
    if members["resourceType"] == "Encounter":
        others = [
            each
            for each in json_objects(members.get("reasonCode"))
            if concept_wording(each) != text
        ]
        reasons = [*others, *(each.as_reason(catalogue) for each in meant)]
        yield _restricted(bare | {"reasonCode": reasons}, meant[0].row)
        return
    for each in meant:
        if kind == "reason":
            new = bare | {"valueCodeableConcept": each.as_reason(catalogue)}
        else:
            new = bare | {"code": _joined(bare.get("code"), each.concept(catalogue))}
            if certainty or each.certainty is not Certainty.DIAGNOSED:
                new["verificationStatus"] = each.status
        yield _restricted(new, each.row)
        bare |= {"id": None, "identifier": None, "code": bare["code"] if kind == "reason" else None}


def _substances(
    catalogue: ConceptCatalogue, members: Mapping[str, Any], text: str, picks: Sequence[str]
) -> Iterator[dict[str, Any]]:
    """A medicine with all its substances; of an allergy, one entry for each."""
    rows = [
        row for e in picks if (row := catalogue.rows.get(e) or catalogue.named(e, ["allergen"]))
    ]
    if len(rows) < len(picks):
        raise NotFound(say("the catalogue has no such entry"), hint="`p2pmed reports uncoded`")
    if medicine := members.get(MEDICINE):
        codings = [{"system": SUBSTANCE_SYSTEM, "code": row.id} for row in rows]
        yield {**members, MEDICINE: medicine | {"coding": [*codings_of(medicine), *codings]}}
        return
    for row in rows:
        code = _joined(members.get("code"), catalogue.concept(row, f"{row.name()} ({text})"))
        yield {**members, "code": code}
        members = {k: v for k, v in members.items() if k not in ("id", "identifier", "code")}


def _chosen(row: ConceptRow, text: str) -> dict[str, Any]:
    """By the row's id alone: the sender's code of LOINC stays the only one."""
    return {"coding": [{"system": OWN, "code": row.id, "display": row.name()}], "text": text}


def _joined(old: Any, new: dict[str, Any]) -> dict[str, Any]:
    """Another program's codes stay; words that were stored as a code of ICD-10 do not."""
    kept = [e for e in codings_of(old) if e.get("system") != ICD_10 and e not in new["coding"]]
    return new | {"coding": [*new["coding"], *kept]}


def _restricted(members: dict[str, Any], row: ConceptRow | None) -> dict[str, Any]:
    if row and row.secret and (label := category_meta(Category(row.secret))):
        meta = members.get("meta") or {}
        members["meta"] = meta | {
            "security": [*json_objects(meta.get("security")), *label["security"]]
        }
    return {name: value for name, value in members.items() if value is not None}
