"""What the security labels of a resource (``meta.security``) ask for.

Rule of this file: a label is obeyed, never weighed. One that names a kind of secret leads to that
category; any other that may restrict (HL7's ``R`` and ``V``, taboo, what the patient asked to keep
back, a code that nobody here knows) leads to the narrowest audience there is, because whoever
wrote it could not foresee this program. Sources: HL7 v3 Confidentiality and ActCode (information
sensitivity policies), FHIR R4, Security Labels.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any, Final

from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.json import json_objects
from p2pmed.medical.fhir.types import SENSITIVE_CODES

LEVELS: Final = "ULMNRV"
"""HL7's confidentiality codes, from unrestricted to very restricted."""
NORMAL: Final = "N"
NARROWEST_CATEGORY: Final = Category.MENTAL_HEALTH
"""Open to the registering facility, and to whom the patient names. All sensitive categories
are; this is the one that HL7 names first for what is restricted."""
KEPT: Final = {
    Category.HIV_STI: "HIV",
    Category.MENTAL_HEALTH: "PSY",
    Category.REPRODUCTIVE: "SEX",
    Category.SUBSTANCE_USE: "ETH",
}
"""What says outside this program under which keys a record is kept."""
OURS: Final = {
    "system": "http://terminology.hl7.org/CodeSystem/v3-ActCode",
    "display": "kept so where it is from",
}
LEFT_OPEN: Final = {
    "system": "http://terminology.hl7.org/CodeSystem/v3-Confidentiality",
    "code": NORMAL,
    "display": OURS["display"],
}
"""The label of a resource that its writer left open, although its words would restrict it."""
_HARMLESS: Final = frozenset(LEVELS[: LEVELS.index(NORMAL) + 1])
_NO_SECRETS: Final = ("v3-ActReason", "v3-ObservationValue")
"""Code systems whose labels say for what data may be used, or how far it is trusted."""

Label = tuple[str, str]
"""System and code of a label; the system may be empty."""


def labelled_category(labels: Iterable[Label], *, named: bool = False) -> Category | None:
    """Under which category ``labels`` put a resource; ``None`` if they do not restrict it.

    ``named`` says that it is who somebody is: only a label that names its kind of secret moves
    that, or nobody could find the patient.
    """
    reported = list(labels)
    codes = {code for _, code in reported}
    for code, category in SENSITIVE_CODES.items():
        if code in codes:
            return category
    return NARROWEST_CATEGORY if not named and any(map(_restricts, reported)) else None


def labels_in(members: Mapping[str, Any]) -> list[Label]:
    """The labels of a resource and, of a document, what it says of its contents; one without a code
    by its words.
    """
    meta, level = members.get("meta"), members.get("confidentiality")
    labels = [*json_objects(meta.get("security"))] if isinstance(meta, dict) else []
    for concept in json_objects(members.get("securityLabel")):
        labels += json_objects(concept.get("coding")) or [{"display": concept.get("text", "")}]
    labels += [{"code": level}] if isinstance(level, str) else []
    return [
        (str(label.get("system", "")), str(label.get("code") or label.get("display", "")))
        for label in labels
    ]


def confidentiality(members: Mapping[str, Any]) -> str:
    """The level that a resource's labels ask for: a code of ``LEVELS``, ``N`` without labels."""
    found = [
        label[1] if label[1] in tuple(LEVELS) else "R" if _restricts(label) else "N"
        for label in labels_in(members)
    ]
    return max([NORMAL, *found], key=LEVELS.index)


def of_whole(document: Mapping[str, Any], head: Mapping[str, Any]) -> Category | None:
    """Under which category a bundle puts resources that say nothing themselves, by its own labels
    and those of ``head``, the Composition of a document.
    """
    return labelled_category([*labels_in(document), *labels_in(head)])


def with_category_label(members: Mapping[str, Any], category: Category) -> dict[str, Any]:
    """``members`` for readers elsewhere: what was put under the keys of a secret says so."""
    if category not in KEPT or labelled_category(labels_in(members)):
        return dict(members)
    return with_label(members, {**OURS, "code": KEPT[category]})


def with_label(members: Mapping[str, Any], label: Mapping[str, str]) -> dict[str, Any]:
    """Return a FHIR resource's fields with one security label added."""
    meta = members.get("meta", {})
    return {**members, "meta": {**meta, "security": [*meta.get("security", ()), label]}}


def is_left_open(members: Mapping[str, Any]) -> bool:
    """Whether a resource has the security label that marks it as deliberately unrestricted."""
    metas = json_objects([members.get("meta")])
    return any(LEFT_OPEN in json_objects(each.get("security")) for each in metas)


def category_meta(category: Category | None) -> dict[str, Any] | None:
    """The ``meta`` of a resource that belongs in a category of secrets; ``None`` for none."""
    return {"security": [{"system": OURS["system"], "code": KEPT[category]}]} if category else None


def as_written(members: Mapping[str, Any]) -> dict[str, Any]:
    """``members`` without what ``with_category_label`` added: a returning record is known again."""
    made = {**members, "meta": dict(members.get("meta", {}))}
    labels = made["meta"].pop("security", [])
    if rest := [label for label in labels if label.get("display") != OURS["display"]]:
        made["meta"]["security"] = rest
    if not made["meta"]:
        del made["meta"]
    return made


def without_secrecy(members: Mapping[str, Any]) -> dict[str, Any]:
    """``members`` without the labels that would close it."""
    made = dict(members)
    if not labelled_category(labels_in(members)):
        return made
    made.pop("securityLabel", None)
    made.pop("confidentiality", None)
    meta = {name: each for name, each in made.pop("meta", {}).items() if name != "security"}
    return {**made, "meta": meta} if meta else made


def _restricts(label: Label) -> bool:
    system, code = label
    return bool(code) and code not in _HARMLESS and not system.endswith(_NO_SECRETS)
