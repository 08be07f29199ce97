"""Recognises entries that say "none" or "not known" in a list of allergies, illnesses or medicines.

FHIR keeps them among the real entries. An entry that names a substance, an illness or a reaction is
a real one, whatever its code says, and so is one in words that are not known here.
The codes are those of SNOMED CT, the International Patient Summary and HL7.
The words are model-made.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Any, Final

from p2pmed.medical.fhir.display.codes import (
    CAUSE_OF_DEATH,
    codings_of,
    concept_codes,
    concept_text,
)
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty

ALL: Final = "all"
TO_MEDICINES: Final = "medicine"
UNSAID: Final = "unsaid"
"""The answer is unknown, or denies only one thing and says nothing of the others."""
WITHHELD: Final = "withheld"
"""There is an answer, which its sender has left out."""
NOT_KNOWN: Final = (UNSAID, WITHHELD)
NONE_KNOWN: Final = "716186003"
"""SNOMED CT: no known allergy."""

_ALLERGIES, _ILLNESSES, _MEDICINES, _ANY = "allergies", "illnesses", "medicines", ""
_LISTS: Final = {
    "AllergyIntolerance": _ALLERGIES,
    "Condition": _ILLNESSES,
    "MedicationStatement": _MEDICINES,
    "MedicationRequest": _MEDICINES,
    "MedicationDispense": _MEDICINES,
}
_CODES: Final = {
    NONE_KNOWN: (_ALLERGIES, ALL),
    "160244002": (_ALLERGIES, ALL),  # what SNOMED CT had before
    "no-known-allergies": (_ALLERGIES, ALL),
    "409137002": (_ALLERGIES, TO_MEDICINES),
    "no-known-medication-allergies": (_ALLERGIES, TO_MEDICINES),
    "429625007": (_ALLERGIES, "food"),
    "no-known-food-allergies": (_ALLERGIES, "food"),
    "428607008": (_ALLERGIES, "surroundings"),
    "no-known-environmental-allergies": (_ALLERGIES, "surroundings"),
    "428197003": (_ALLERGIES, UNSAID),  # none to insects
    "716184000": (_ALLERGIES, UNSAID),  # none to latex
    "1003774007": (_ALLERGIES, UNSAID),  # none to latex, too
    "716220001": (_ALLERGIES, UNSAID),  # none to animals
    "no-allergy-info": (_ALLERGIES, UNSAID),
    "160245001": (_ILLNESSES, ALL),  # no current problems or disability
    "no-known-problems": (_ILLNESSES, ALL),
    "396782006": (_ILLNESSES, UNSAID),  # past medical history unknown
    "no-problem-info": (_ILLNESSES, UNSAID),
    "787481004": (_MEDICINES, ALL),  # no known medications
    "1234391000168107": (_MEDICINES, ALL),  # the same in Australia's edition
    "no-known-medications": (_MEDICINES, ALL),
    "182904002": (_MEDICINES, UNSAID),  # drug treatment unknown
    "no-medication-info": (_MEDICINES, UNSAID),
    "1631000175102": (_ANY, UNSAID),  # patient not asked
    "1287211007": (_ANY, UNSAID),  # no information available
}
"""By code: the list that it is about, and what it says of that list."""
_SUMMARY_SYSTEMS: Final = ("/absent-unknown-uv-ips", ":2.16.840.1.113883.5.1150.1")
"""The ends of the addresses of the IPS's code system, whose other codes are about other lists."""
_MISSING_VALUE_SYSTEMS: Final = (
    *("/data-absent-reason", ":2.16.840.1.113883.4.642.4.1048", "/list-empty-reason"),
    *("/v3-NullFlavor", "/v3/NullFlavor", ":2.16.840.1.113883.5.1008"),
)
"""The ends of the addresses of code systems that only say why a value is missing.

Any text beside such a code is the value.
"""
_MISSING_VALUE_EXTENSIONS: Final = ("/data-absent-reason", "/iso21090-nullFlavor")
_UNKNOWN_VALUE: Final = "261665006"
"""SNOMED CT: unknown."""
_WITHHELD_VALUES: Final = frozenset({"masked", "not-permitted", "withheld", "MSK"})
_UNCODED_VALUES: Final = frozenset({"as-text", "OTH", "UNC"})
"""The value has no code, and may stand in the resource's narrative."""

_WORDS: Final = {
    (_ANY, ALL): """
        none, no, nil, nothing, n/a, na, none known, nil known, keine, aucun, aucune, ninguno,
        ninguna, 无, 無, 没有, 沒有, لا, لا يوجد, لا شيء, لا توجد""",
    (_ALLERGIES, ALL): """
        nka, no allergy, no allergies, no known allergy, no known allergies, not allergic,
        keine allergien, keine allergien bekannt, keine bekannten allergien, aucune allergie,
        aucune allergie connue, pas d'allergie, sin alergias, sin alergias conocidas,
        niega alergias, 无过敏, 没有过敏, 无过敏史, 不过敏, 否认过敏史, لا حساسية,
        لا توجد حساسية""",
    (_ALLERGIES, TO_MEDICINES): """
        nkda, no drug allergies, no known drug allergy, no known drug allergies,
        no known medication allergies, no known medicine allergies, 无药物过敏, 无药物过敏史,
        否认药物过敏史, sin alergias a medicamentos""",
    (_ALLERGIES, "food"): "no known food allergy, no known food allergies, no food allergies",
    (_ALLERGIES, "surroundings"): """
        no known environmental allergy, no known environmental allergies""",
    (_ILLNESSES, ALL): """
        no problems, no known problems, no current problems, no active problems,
        no known active problems, no known current problems, no current problems or disability,
        no known current problems or disability, no known conditions, no known illnesses,
        aucun problème connu, sin problemas conocidos, 无已知疾病, لا توجد أمراض معروفة""",
    (_MEDICINES, ALL): """
        no medication, no medications, no medicines, no meds, no known medications,
        no known medicines, no current medications, no current medicines, no regular medications,
        no known current medications, no known current medicines, keine medikamente,
        aucun médicament, aucun traitement, sin medicación, sin medicamentos, 无用药, 未用药,
        لا توجد أدوية""",
    (_ANY, UNSAID): """
        unknown, unk, not known, not asked, patient not asked, not on file, not recorded,
        not documented, not assessed, unable to assess, not available, asked but unknown,
        no information, no information available, no data, allergies unknown,
        allergy status unknown, no information about allergies, no information about problems,
        no information about current problems, no information about medications, unbekannt,
        nicht bekannt, inconnu, inconnue, non renseigné, non demandé, desconocido, desconocida,
        se desconoce, sin información, no preguntado, 不详, 不詳, 未知, 不清楚, 未询问,
        过敏史不详, 药物过敏史不详, 既往史不详, 用药不详, غير معروف, غير معروفة, لا توجد معلومات""",
    (_ANY, WITHHELD): "masked, withheld, information withheld",
}
_PHRASES: Final = {
    " ".join(phrase.split()): meaning
    for meaning, phrases in _WORDS.items()
    for phrase in phrases.split(",")
}
"""The list and the meaning, as in ``_CODES``, of each phrase that people write for a name."""
_NEGATION: Final = re.compile(
    r"\b(?:no|not|none|nil|nk\w+|den(?:y|ies|ied)|negative|kein\w*|nicht|aucun\w*|pas|sans|non|sin"
    r"|ning[uú]n\w*|niega|sem|não|nega|nenhum\w*|nessun\w*|geen|ing(?:en|a)|ikke|ei|brak|nie|žádn\w*"
    r"|nincs|nu|yok|tidak|không|hakuna|нет|не|δεν|لا|אין)\b|[无無没沒否不未]|なし|없|ไม่|မရှိ|नहीं"
)
_EXCEPTION: Final = re.compile(
    r"\b(?:except|but|other than|apart from|besides|außer|sauf|mais|excepto|salvo|pero|إلا|عدا)\b"
    r"|[除但]"
)


def says_none(text: str) -> bool:
    """Whether ``text``, typed as a substance, says that there is no allergy; an empty one does."""
    said = _for_list(_PHRASES.get(_plain(text)), _ALLERGIES)
    return said in (ALL, TO_MEDICINES) or not _plain(text)


def none_of(members: Mapping[str, Any]) -> str:
    """Return what an entry denies, such as ``ALL`` or ``TO_MEDICINES``; empty for a real entry.

    An entry that says "not known" gives one of ``NOT_KNOWN``.
    """
    listed = _LISTS.get(text_or_empty(members.get("resourceType")))
    if listed is None:
        return ""
    concept = _concept_in(members)
    said = _for_list(_meaning_of(concept), listed)
    if not said or _names_reaction(members):
        return ""
    # An entry with details, such as a dose, is a real one whose name is missing.
    is_name_missing = said in NOT_KNOWN and not any(map(_is_about_list, _codings_in(concept)))
    return "" if is_name_missing and _has_details(members) else said


def is_absence(members: Mapping[str, Any]) -> bool:
    """Whether an entry says "none" or "not known", and so is no allergy, illness or medicine."""
    return bool(none_of(members))


def names_nothing(concept: Any) -> bool:
    """Whether a CodeableConcept says "none" or "not known" in place of a name."""
    return isinstance(concept, dict) and _meaning_of(concept) is not None


def _concept_in(members: Mapping[str, Any]) -> Mapping[str, Any]:
    concept = members.get("code") or members.get("medicationCodeableConcept")
    if isinstance(concept, dict):
        return concept
    reference = members.get("medicationReference")
    if not isinstance(reference, dict):
        return {}
    for each in json_objects(members.get("contained")):
        if reference.get("reference") == f"#{each.get('id')}":
            return _concept_in({"code": each.get("code")})
    return {"text": reference.get("display"), "extension": reference.get("extension")}


def _for_list(meaning: tuple[str, str] | None, listed: str) -> str:
    """Return what ``meaning`` says about the list ``listed``.

    An answer about another list, such as "no known allergy" as a diagnosis, is ``UNSAID``.
    """
    if meaning is None:
        return ""
    about, said = meaning
    return said if about in (listed, _ANY) else UNSAID


def _meaning_of(concept: Mapping[str, Any]) -> tuple[str, str] | None:
    codings = _codings_in(concept)
    coded = [*filter(None, map(_coded_meaning, codings))]
    if not coded:
        return _PHRASES.get(_plain(concept_text(concept)))
    meaning = min(coded, key=lambda each: (each[1] != WITHHELD, each[1] == UNSAID))
    if not all(_restates(text, meaning) for text in _other_words(concept, codings)):
        return None
    worded = _PHRASES.get(_plain(text_or_empty(concept.get("text"))))
    is_only_uncoded = meaning[1] == UNSAID and not any(map(_is_about_list, codings))
    return worded if worded and is_only_uncoded else meaning


def _codings_in(concept: Mapping[str, Any]) -> list[dict[str, Any]]:
    """A concept's codings, with the extensions that stand in place of one."""
    codings = codings_of(concept)
    for holder in (concept, *codings):
        for each in json_objects(holder.get("extension")):
            if text_or_empty(each.get("url")).endswith(_MISSING_VALUE_EXTENSIONS):
                codings.append({"system": "/data-absent-reason", "code": each.get("valueCode")})
    return codings


def _coded_meaning(coding: Mapping[str, Any]) -> tuple[str, str] | None:
    code, system = text_or_empty(coding.get("code")), text_or_empty(coding.get("system"))
    if _is_about_list(coding):
        return _CODES.get(code, (_ANY, UNSAID))
    if code != _UNKNOWN_VALUE and not system.endswith(_MISSING_VALUE_SYSTEMS):
        return None
    if code == "nilknown":
        return _ANY, ALL
    return _ANY, WITHHELD if code in _WITHHELD_VALUES | _UNCODED_VALUES else UNSAID


def _is_about_list(coding: Mapping[str, Any]) -> bool:
    """Whether a code answers for a whole list, rather than for one entry's missing name."""
    is_of_summary = text_or_empty(coding.get("system")).endswith(_SUMMARY_SYSTEMS)
    return is_of_summary or text_or_empty(coding.get("code")) in _CODES


def _other_words(concept: Mapping[str, Any], codings: list[dict[str, Any]]) -> Iterator[str]:
    """What a concept says beside its codes for absence: its own text, and its other codings."""
    own = {_plain(concept_text(each)) for each in codings if _coded_meaning(each)}
    others = (each for each in codings if not _coded_meaning(each))
    texts = (text_or_empty(each.get("display") or each.get("code")) for each in others)
    for text in map(_plain, (text_or_empty(concept.get("text")), *texts)):
        if text and text not in own:
            yield text


def _restates(text: str, meaning: tuple[str, str]) -> bool:
    """Whether a text only repeats the meaning of its code.

    A denial may be in any language. The chart doubts one whose text mentions a medicine.
    """
    if text in _PHRASES:
        return True
    is_denial = meaning[1] not in NOT_KNOWN
    return is_denial and bool(_NEGATION.search(text)) and not _EXCEPTION.search(text)


def _names_reaction(members: Mapping[str, Any]) -> bool:
    """Whether an allergy entry describes a real reaction.

    FHIR requires a manifestation of each reaction, which some programs fill with "unknown".
    """
    for reaction in json_objects(members.get("reaction")):
        described = {"text": reaction.get("description")}
        parts = (reaction.get("substance"), described, *json_objects(reaction.get("manifestation")))
        if any(concept_text(each) and not names_nothing(each) for each in parts):
            return True
    return False


def _has_details(members: Mapping[str, Any]) -> bool:
    """Whether an entry without a name tells of a risk, a dose, a part of the body or a death."""
    notes = ({"text": each.get("text")} for each in json_objects(members.get("note")))
    dosages = json_objects(members.get("dosage") or members.get("dosageInstruction"))
    doses = ({"text": each.get("text")} for each in dosages)
    if any(concept_text(each) and not names_nothing(each) for each in (*notes, *doses)):
        return True
    categories = json_objects(members.get("category"))
    is_in_narrative = not _UNCODED_VALUES.isdisjoint(concept_codes(_concept_in(members)))
    return any(
        (
            members.get("criticality") == "high",
            is_in_narrative and "text" in members,
            any("doseAndRate" in each for each in dosages),
            "quantity" in members,
            "bodySite" in members,
            any(CAUSE_OF_DEATH in concept_codes(each) for each in categories),
        )
    )


def _plain(text: str) -> str:
    return " ".join(text.casefold().split()).strip("-–—.。!")
