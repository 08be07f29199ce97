"""Under which category a resource is kept: what a consent opens depends on it.

Rule of this file: what the resource says of itself comes first, a sensitivity label before all
else. Many laboratories and most old programs send results without a ``category``; those are
judged by what is there: a specimen, a LOINC code, the words of the code. Without a label,
``secrecy.py`` says whether its codes or words name a secret. Implements
``spec/records.md``, clauses 29 and 29.1.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Any, Final

from p2pmed.errors import InvalidTransaction
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.json import as_objects, as_text
from p2pmed.medical.fhir.labels import labelled_category, labels_in
from p2pmed.medical.fhir.secrecy import secret_in
from p2pmed.medical.fhir.types import CATEGORY_CODES, CATEGORY_OF, SENSITIVE_CODES
from p2pmed.sentences import say

FINDINGS: Final = frozenset({"Observation", "DiagnosticReport"})
"""Types that any department writes."""

_TESTS: Final = {
    "blood count": (
        "58410-2 57021-8 24317-0 718-7 20509-6 59260-0 30313-1 4544-3 20570-8 6690-2 26464-8 804-5 "
        "789-8 26453-1 777-3 26515-7 778-1 787-2 30428-7 785-6 786-4 788-0 21000-5 30385-9 32207-3 "
        "32623-1 770-8 751-8 26499-4 736-9 731-0 26474-7 5905-5 742-7 713-8 711-2 706-2 704-7 "
        "4537-7 30341-2 17849-1 14196-0"
    ),
    "blood group and clotting": (
        "882-1 883-9 10331-7 34532-2 5902-2 6301-6 34714-6 3173-2 14979-9 3255-7 48065-7 48066-5 "
        "30240-6"
    ),
    "sugar": (
        "2345-7 2339-0 2340-8 41653-7 1558-6 1518-0 1521-4 14749-6 15074-8 14771-0 4548-4 17856-6 "
        "59261-8"
    ),
    "kidneys and salts": (
        "2160-0 38483-4 14682-9 3094-0 6299-2 14937-7 22664-7 3084-1 14933-6 33914-3 48642-3 "
        "48643-1 62238-1 69405-9 2951-2 2947-0 2823-3 6298-4 2075-0 2069-3 2028-9 20565-8 1963-8 "
        "17861-6 49765-1 2000-8 2777-1 14879-1 19123-9 2601-3 33037-3 1863-0"
    ),
    "fats": (
        "2093-3 14647-2 35200-5 2085-9 14646-4 2089-1 13457-7 18262-6 22748-8 2571-8 14927-8 "
        "35217-9"
    ),
    "panels": (
        "24331-1 57698-3 51990-0 24320-4 24321-2 24323-8 24362-6 24325-3 24326-1 24356-8 24357-6"
    ),
    "liver": (
        "1742-6 1743-4 1744-2 1920-8 30239-8 6768-6 2324-2 1975-2 42719-5 14631-6 1968-7 14629-0 "
        "1751-7 61151-7 2885-2 10834-0 2532-0 1798-8 3040-3"
    ),
    "heart and inflammation": (
        "2157-6 10839-9 6598-7 49563-0 67151-1 89579-7 30934-4 33762-6 1988-5 30522-7 33959-8"
    ),
    "iron, vitamins, hormones": (
        "2276-4 2498-4 2500-7 2132-9 2284-8 1989-3 62292-8 3016-3 11580-8 3024-7 14920-3 3053-6 "
        "2106-3 2118-8 2110-5 19080-1 21198-7 2857-1"
    ),
    "urine and stool": (
        "5778-6 5767-9 32167-9 5811-5 2965-2 5803-2 2756-5 5804-0 20454-5 2887-8 5792-7 25428-4 "
        "2349-9 5797-6 2514-8 5794-3 5799-2 5802-4 5770-3 20505-4 5818-0 20405-7 5821-4 13945-1 "
        "9318-7 14959-1 14957-5 2335-8 14563-1 57905-2 10704-5 625-4"
    ),
    "infections": (
        "32700-7 51587-4 70569-9 11545-1 543-9 38379-4 5195-3 5196-1 65633-0 16128-1 13955-0 "
        "11259-9 7918-6 56888-1 75622-1 68961-2 20447-9 24467-3 20507-0 5292-8 24110-9 600-7 630-4 "
        "664-3 94500-6 94558-4 94309-2 80382-5 80383-3"
    ),
    "blood gases": "2744-1 2703-7 2019-8 1960-4 11555-0 11557-6 1925-7 2524-7",
}
LABORATORY_TESTS: Final = frozenset(code for codes in _TESTS.values() for code in codes.split())
"""LOINC codes of what a village's and a county's laboratory measure most."""

WORDS: Final = (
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
    found = _told(members, dot) or _judged(members) if name in FINDINGS else None
    return (secret_in(members) if words else None) or found or usual


def amended_category(before: Category | None, now: Category) -> Category:
    """Where a new version is kept: never under less than what it takes the place of was.

    Whoever filed the first version may have said more than the resource does.
    """
    sensitive = frozenset(SENSITIVE_CODES.values())
    less = now is Category.GENERAL or (before in sensitive and now not in sensitive)
    return before if before is not None and less else now


def _told(members: Mapping[str, Any], dot: str) -> Category | None:
    """What ``category`` says; a department before a mere kind of observation."""
    told = None
    for index, concept in enumerate(as_objects(members.get("category", []), f"{dot}category")):
        for code in _codes(concept.get("coding", []), f"{dot}category[{index}].coding"):
            if told in (None, Category.GENERAL):
                told = CATEGORY_CODES.get(code, told)
    return told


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
    return next((category for words, category in WORDS if words.search(display)), None)
