"""Under which category a resource is kept: what a consent opens depends on it.

Rule of this file: what the resource says of itself comes first, a sensitivity label before all
else. Many laboratories and most old programs send results without a ``category``; those are
judged by what is there: a specimen, a LOINC code, the words of the code. Without a label,
``secrecy.py`` says whether its codes or words name a secret. Implements
``spec/records.md``, clauses 29 and 29.1.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Mapping
from typing import Any, Final

from p2pmed.errors import InvalidTransaction
from p2pmed.medical.fhir.application_records import declared_category
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.json import as_objects, as_text
from p2pmed.medical.fhir.labels import labelled_category, labels_in
from p2pmed.medical.fhir.loinc import LABORATORY_TESTS, VITAL_SIGNS
from p2pmed.medical.fhir.secrecy import restricted_category_in
from p2pmed.medical.fhir.types import CATEGORY_CODES, CATEGORY_OF, SENSITIVE_CODES
from p2pmed.sentences import say

FINDINGS: Final = frozenset({"Observation", "DiagnosticReport"})
"""Types that any department writes."""

CATEGORY_PATTERNS: Final = (
    (
        re.compile(
            r"\b(?:in|of) (?:Blood|Serum|Plasma|Urine|Stool|Sputum|Saliva|Semen|Tissue|Isolate"
            r"|Specimen|Body fluid|Cerebral spinal fluid)\b"
        ),
        Category.LABORATORY,
    ),
    (re.compile(r"^(?:XR|CT|MRI?|US|MG|NM|PET|DXA) "), Category.IMAGING),
)
"""How LOINC names begin or go on, by class; with its capitals, for "in blood" says anybody."""
MEMBERS: Final = {"specimen": Category.LABORATORY, "imagingStudy": Category.IMAGING}
"""Elements that only one department's findings have."""
_OF_THE_BODY: Final = frozenset("mm[hg] mmhg /min cel [degf] kg [lb_av] cm kg/m2".split())  # noqa: SIM905
_CONCENTRATION: Final = re.compile(r"(?i).*/(?:[dmuµ]?l|mm3)")


def observation_category(code: Mapping[str, Any], units: Collection[str]) -> str:
    """``laboratory`` or ``vital-signs``, if an Observation's code or units tell; else empty."""
    if _judged({"code": code}) is Category.LABORATORY or any(map(_CONCENTRATION.fullmatch, units)):
        return "laboratory"
    is_listed = not VITAL_SIGNS.isdisjoint(_codes(code.get("coding", []), "code"))
    return "vital-signs" if is_listed or _OF_THE_BODY.intersection(map(str.lower, units)) else ""


def category_of(name: str, members: Mapping[str, Any], dot: str, *, words: bool = True) -> Category:
    """The category of a resource of the type ``name``; ``dot`` is the path before its members.
    Without ``words``, only a label closes it.

    Raises ``InvalidTransaction`` if a label or ``category`` is not as FHIR has it.
    """
    meta = members.get("meta", {})
    if not isinstance(meta, dict):
        raise InvalidTransaction(say("{0}meta: expected an object", dot))
    usual = CATEGORY_OF.get(name, Category.GENERAL)
    _check_labels(meta.get("security", []), f"{dot}meta.security")
    if labelled := labelled_category(labels_in(members), named=usual is Category.DEMOGRAPHICS):
        return labelled
    found = _stated_category(members, dot) or _judged(members) if name in FINDINGS else None
    found = found or declared_category(members)
    return (restricted_category_in(members) if words else None) or found or usual


def amended_category(before: Category | None, now: Category) -> Category:
    """Where a new version is kept: never under less than what it takes the place of was.

    Whoever filed the first version may have said more than the resource does.
    """
    sensitive = frozenset(SENSITIVE_CODES.values())
    less = now is Category.GENERAL or (before in sensitive and now not in sensitive)
    return before if before is not None and less else now


def _stated_category(members: Mapping[str, Any], dot: str) -> Category | None:
    """What ``category`` says; a department before a mere kind of observation."""
    reported = None
    for index, concept in enumerate(as_objects(members.get("category", []), f"{dot}category")):
        for code in _codes(concept.get("coding", []), f"{dot}category[{index}].coding"):
            if reported in (None, Category.GENERAL):
                reported = CATEGORY_CODES.get(code, reported)
    return reported


def _check_labels(value: Any, path: str) -> None:
    for index, label in enumerate(as_objects(value, path)):
        as_text(label.get("code", ""), f"{path}[{index}].code")


def _codes(value: Any, path: str) -> Iterator[str]:
    for index, coding in enumerate(as_objects(value, path)):
        if "code" in coding:
            yield as_text(coding["code"], f"{path}[{index}].code")


def _judged(members: Mapping[str, Any]) -> Category | None:
    """By what else is there. Refuses nothing: what was taken in before is read by this, too."""
    for member, category in MEMBERS.items():
        if members.get(member):
            return category
    code = members.get("code")
    codings = code.get("coding") if isinstance(code, dict) else None
    found = map(_class_of, codings if isinstance(codings, list) else ())
    return next(filter(None, found), None)


def _class_of(coding: Any) -> Category | None:
    """Of a test, by its LOINC code, or by the words of any system's."""
    if not isinstance(coding, dict):
        return None
    if str(coding.get("code")) in LABORATORY_TESTS:
        return Category.LABORATORY
    display = str(coding.get("display"))
    return next((category for words, category in CATEGORY_PATTERNS if words.search(display)), None)
