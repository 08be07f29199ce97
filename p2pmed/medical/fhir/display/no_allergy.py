"""Entries about allergies that say that there is none: FHIR keeps them among the allergies.

Rule of this file: a code or the recorder's own words say it; whatever is not plainly "none" is an
allergy.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from p2pmed.medical.fhir.display.codes import concept_codes, concept_text

ALL: Final = "all"
TO_MEDICINES: Final = "medicine"
UNSAID: Final = "unsaid"
"""Nobody knows whether there is one, or of one thing only: nothing is said of others."""
NONE_KNOWN: Final = "716186003"
"""SNOMED CT: no known allergy."""
CODES: Final = {
    NONE_KNOWN: ALL,
    "160244002": ALL,  # what SNOMED CT had before
    "no-known-allergies": ALL,
    "409137002": TO_MEDICINES,
    "no-known-medication-allergies": TO_MEDICINES,
    "429625007": "food",
    "no-known-food-allergies": "food",
    "428607008": "surroundings",
    "no-known-environmental-allergies": "surroundings",
    "428197003": UNSAID,  # none to insects
    "716184000": UNSAID,  # none to latex
    "716220001": UNSAID,  # none to animals
    "no-allergy-info": UNSAID,
}
"""Codes of SNOMED CT and of the International Patient Summary, and of what there is none."""
SAYS_NONE: Final = frozenset(
    {
        *("none", "no", "nil", "nothing", "n/a", "na", "nka", "none known", "no allergy"),
        *("no allergies", "no known allergy", "no known allergies", "not allergic"),
        *("keine", "keine allergien", "keine allergien bekannt", "keine bekannten allergien"),
        *("aucune", "aucune allergie", "aucune allergie connue", "pas d'allergie"),
        *("ninguna", "sin alergias", "sin alergias conocidas", "niega alergias"),
        *("无", "無", "没有", "沒有", "无过敏", "没有过敏", "无过敏史", "不过敏", "否认过敏史"),
        *("لا", "لا يوجد", "لا شيء", "لا توجد", "لا حساسية", "لا توجد حساسية"),
    }
)
"""What people write where a substance would stand, when there is none."""
NO_MEDICINE: Final = frozenset(
    {
        *("nkda", "no drug allergies", "no known drug allergy", "no known drug allergies"),
        *("no known medication allergies", "no known medicine allergies", "无药物过敏"),
        *("无药物过敏史", "否认药物过敏史", "sin alergias a medicamentos"),
    }
)


def says_none(text: str) -> bool:
    """Whether ``text``, typed as a substance, says that there is none; an empty one does."""
    return _plain(text) in SAYS_NONE | NO_MEDICINE | {""}


def none_of(members: Mapping[str, Any]) -> str:
    """Of what an AllergyIntolerance says that there is no allergy; empty if it is one."""
    code = members.get("code")
    if found := next((CODES[each] for each in concept_codes(code) if each in CODES), ""):
        return found
    text = _plain(concept_text(code))
    return ALL if text in SAYS_NONE else TO_MEDICINES if text in NO_MEDICINE else ""


def _plain(text: str) -> str:
    return " ".join(text.casefold().split()).strip("-–—.。!")
