"""Whether a medicine is a course, which ends by its date, or a treatment that a person ends.

Rule: the record decides where it says. Where it does not, a medicine that is usually taken for
years, or a supply for four weeks or more, may be lasting, and is asked about. Any other is
only assumed to be over: the chart asks for a while about one that is no usual course, and the
safety checks name the assumption. Pure.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from p2pmed.medical.catalogue.medicines import ProductCode
from p2pmed.medical.fhir.display.codes import codings_of, concept_codes, concept_text
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty

COURSE: Final = "urn:p2pmed:course-of-therapy"
"""The extension of a MedicationDispense that holds a code of ``courseOfTherapyType``."""
_LASTING_WORDS: Final = ("continu", "chroni", "crónic", "long", "maintenance", "长期", "慢")
"""How a course of therapy begins that has only words; model-made."""
LONG_DAYS: Final = 28
PART_FILL: Final = {"system": "urn:p2pmed:fill", "code": "part"}
SUPPLY_DAYS: Final = {"": 1, "d": 1, "day": 1, "days": 1, "wk": 7, "weeks": 7, "mo": 30}
USUALLY_LASTING: Final = frozenset(
    {
        *("ace-inhibitor", "statin", "sulfonylurea", "glinide", "vitamin-k-antagonist"),
        *("warfarin", "clopidogrel", "digoxin", "isosorbide-mononitrate", "isosorbide-dinitrate"),
        *("amlodipine", "levamlodipine", "nifedipine", "nitrendipine", "felodipine", "methyldopa"),
        *("enalapril", "captopril", "losartan", "valsartan", "irbesartan", "reserpine"),
        *("atenolol", "bisoprolol", "metoprolol", "hydrochlorothiazide", "indapamide"),
        *("furosemide", "spironolactone", "potassium-sparing"),
        *("simvastatin", "atorvastatin", "rosuvastatin", "levothyroxine", "allopurinol"),
        *("insulin", "metformin", "gliclazide", "glipizide", "glimepiride", "glibenclamide"),
        *("acarbose", "budesonide", "beclometasone", "methotrexate", "tamsulosin"),
        *("carbamazepine", "phenytoin", "valproate", "lithium", "fluoxetine", "amitriptyline"),
        *("isoniazid", "rifampicin", "abacavir", "lamivudine", "tenofovir", "zidovudine"),
        *("efavirenz", "nevirapine", "dolutegravir", "pyrazinamide", "ethambutol"),
        *("phenobarbital", "haloperidol", "beta-blocker", "sertraline"),
    }
)
"""Substances and classes; model-made. It only decides about what a question is asked."""
SHORT_DAYS: Final = 7
USUALLY_A_COURSE: Final = frozenset(
    {
        *("penicillin", "cephalosporin", "macrolide", "quinolone", "tetracycline", "doxycycline"),
        *("amoxicillin", "metronidazole", "nitrofurantoin", "aciclovir", "primaquine", "nystatin"),
        *("paracetamol", "ibuprofen", "ors", "zinc", "clotrimazole", "miconazole", "mupirocin"),
    }
)
"""Even if they are supplied for more than ``SHORT_DAYS``; model-made."""


def says_lasting(members: Mapping[str, Any]) -> bool | None:
    """Whether a record calls its treatment lasting; ``None`` if it does not say."""
    ours = (
        e.get("valueCode") for e in json_objects(members.get("extension")) if e.get("url") == COURSE
    )
    codes = {*map(text_or_empty, ours), *concept_codes(members.get("courseOfTherapyType"))}
    if codes & {"continuous", "acute"}:
        return "continuous" in codes
    words = (concept_text(each) for each in json_objects([members.get("courseOfTherapyType")]))
    return any(each.casefold().startswith(_LASTING_WORDS) for each in words) or None


def may_last(said: bool | None, days: int | None, product: ProductCode) -> bool:
    """Whether a medicine goes on after a supply for ``days``, or may."""
    if said is not None:
        return said
    is_usual = not USUALLY_LASTING.isdisjoint(product.suspects | product.groups)
    return (is_usual and days != 1) or (days or 0) >= LONG_DAYS


def is_in_doubt(said: bool | None, days: int | None, product: ProductCode) -> bool:
    """Whether nothing speaks for a course either: not the record, its length or its substance."""
    return said is None and (days or 0) > SHORT_DAYS and not is_usually_a_course(product)


def is_usually_a_course(product: ProductCode) -> bool:
    """Whether a medicine is one of ``USUALLY_A_COURSE``."""
    return not USUALLY_A_COURSE.isdisjoint(product.suspects | product.groups)


def start_of(members: Mapping[str, Any]) -> str:
    """The day on which a medicine's first dosage begins; empty if its record does not say."""
    return _bound(json_objects(members.get("dosageInstruction"))[:1], "start")


def end_of(dosage: dict[str, Any]) -> str:
    """The last day of a dosage; empty if it does not say."""
    return _bound([dosage], "end")


def _bound(found: list[dict[str, Any]], which: str) -> str:
    for name in ("timing", "repeat", "boundsPeriod"):
        found = json_objects([each.get(name) for each in found])
    return next((text_or_empty(each.get(which))[:10] for each in found), "")


def is_part_fill(members: Mapping[str, Any]) -> bool:
    """Whether a MedicationDispense is only a part of a prescription's supply."""
    return "type" in members and PART_FILL in codings_of(members["type"])


def supply_days(members: Mapping[str, Any]) -> int | None:
    """For how many days a medicine was handed out, if its record says so."""
    if not isinstance(supply := members.get("daysSupply"), dict):
        return None
    unit = text_or_empty(supply.get("code")) or text_or_empty(supply.get("unit"))
    try:
        days = int(float(str(supply.get("value"))) * SUPPLY_DAYS[unit.lower()])
    except ValueError, OverflowError, KeyError:
        return None
    return days if days >= 0 else None
