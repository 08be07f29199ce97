"""What a diagnosis or the reason for a visit means: its row, its codes, and how certain it is."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from enum import StrEnum
from functools import cache
from typing import Any, Final

from p2pmed.medical.catalogue.lookup import (
    ConceptCatalogue,
    concept_wording,
    shipped_catalogue,
    standard_codes,
)
from p2pmed.medical.catalogue.name_spelling import normalised_name
from p2pmed.medical.catalogue.rows import ICD_CODE, OWN, PROBLEM_KINDS, ConceptRow, system_of
from p2pmed.medical.fhir.common_elements import resource_codes
from p2pmed.medical.fhir.display.codes import CAUSE_OF_DEATH, codings_of, concept_codes
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.repeats import cached_by_resource
from p2pmed.medical.record.typed.fields import HL7_CODE_SYSTEMS, ICD_10
from p2pmed.values import Redacted, replace


class Certainty(StrEnum):
    """How certain the writer of a diagnosis said it is."""

    DIAGNOSED = "diagnosed"
    """Neither doubted nor said to be confirmed."""
    SUSPECTED = "suspected"
    CONFIRMED = "confirmed"
    RULED_OUT = "ruled-out"


_STATUSES: Final = {
    **dict.fromkeys(("provisional", "differential", "unconfirmed"), Certainty.SUSPECTED),
    "confirmed": Certainty.CONFIRMED,
    "refuted": Certainty.RULED_OUT,
}
_CHOICE: Final = re.compile(
    rf"(?:(.*?) ?\()?(?:#([a-z0-9._-]*)|((?i:{ICD_CODE})))(?:, ({'|'.join(Certainty)}))?(?(1)\))"
)
"""A code or a row's id, alone or behind words: ``Gout (M10)``, ``AWD (#cholera, suspected)``."""
_VERTEBRA: Final = re.compile(r".+\([Tt]1[012]\)")
"""Behind words these are the last thoracic vertebrae, far more often than ICD-10's T10 to T12."""
_SIDE: Final = re.compile(r"^[左右双]侧?|[ ,，(（]*(?:[很极]?高|中|低)危组?[)）]?$")
"""The side before a Chinese name, or the risk group behind it: neither changes its code."""
VISIT_REASON_CODE: Final = "29299-5"
_OF_A_VISIT: Final = re.compile("Encounter/[0-9a-f]{32}")


class Diagnosis(Redacted, kw_only=True):
    """Words, and what they count as."""

    words: str
    row: ConceptRow | None = None
    codes: tuple[str, ...] = ()
    """Of ICD-10, and of SNOMED CT. A code of ICD-10 counts also where it has no row."""
    certainty: Certainty = Certainty.DIAGNOSED

    @property
    def waits(self) -> bool:
        """Whether nobody has said what it counts as."""
        return self.row is None and ICD_10 not in map(system_of, self.codes)

    @property
    def choice(self) -> str:
        """The text of which ``typed_diagnosis`` makes the same again."""
        meant = self._own_code or f"#{self.row.id if self.row else ''}"
        return f"{self.words} ({meant}, {self.certainty})"

    @property
    def _own_code(self) -> str:
        code = next((each for each in self.codes if system_of(each) == ICD_10), "")
        return "" if self.row and self.row.code == code else code

    def counts_as(self, language: str = "en") -> str:
        """Such as ``Cholera, suspected``; empty while it waits."""
        name, sure = (
            self.row.name(language) if self.row else "",
            shipped_catalogue().rows.get(self.certainty),
        )
        name = f"{name} {self._own_code}".strip()
        return "" if self.waits else f"{name}, {sure.name(language)}" if sure else name

    def concept(self, catalogue: ConceptCatalogue) -> dict[str, Any]:
        """The words and the code, as FHIR."""
        if not self.codes or (self.words and not self._own_code):
            name = self.row.en if self.row and self.row.kind == "complaint" else ""
            is_usual = name.casefold() == self.words.casefold()  # pages translate it so spelled
            return catalogue.concept(self.row, name if is_usual else self.words)
        coding = {"coding": [{"system": ICD_10, "code": self._own_code or self.codes[0]}]}
        return coding | {"text": self.words} if self.words else coding

    def as_reason(self, catalogue: ConceptCatalogue) -> dict[str, Any]:
        """The same for a visit's reason, which has no field for a certainty."""
        is_denied = self.certainty is Certainty.RULED_OUT
        return (
            catalogue.concept(catalogue.rows["other"], self.words)
            if is_denied
            else self.concept(catalogue)
        )

    @property
    def status(self) -> dict[str, Any] | None:
        """The certainty, as a Condition's ``verificationStatus``."""
        code = next((code for code, each in _STATUSES.items() if each is self.certainty), "")
        coding = {"system": f"{HL7_CODE_SYSTEMS}condition-ver-status", "code": code}
        chosen = {"userSelected": True} if self.certainty is Certainty.CONFIRMED else {}
        return {"coding": [coding | chosen]} if code else None


def typed_diagnosis(catalogue: ConceptCatalogue, text: str) -> Diagnosis:
    """What a text means by the choice that it carries, or by an exact name."""
    text = " ".join(text.split())
    match = _CHOICE.fullmatch(text)
    if match is None or _VERTEBRA.fullmatch(text):
        return _named(catalogue, text)
    words, row, code, sure = match.groups("")
    if not (code or row in catalogue.rows or (sure and not row)):
        return _named(catalogue, text)
    found = _coded(catalogue, words, row, code.upper(), Certainty(sure) if sure else None)
    if found is None:
        return Diagnosis(words=text)
    return found if found.words or code else replace(found, words=text)


def diagnosis_with(
    catalogue: ConceptCatalogue, text: str, code: str = "", certainty: Certainty | None = None
) -> Diagnosis:
    """What words mean beside a code of ICD-10, or ``#`` and a row's id. They are never split.

    With an unknown code, it waits.
    """
    text, match = " ".join(text.split()), _CHOICE.fullmatch(code)
    if not code:
        named = _named(catalogue, text)
        return replace(named, certainty=certainty or named.certainty)
    _, row, icd, _ = match.groups("") if match else ("",) * 4
    return _coded(catalogue, text, row, icd.upper(), certainty) or Diagnosis(words=text)


def _coded(
    catalogue: ConceptCatalogue, text: str, chosen: str, code: str, sure: Certainty | None
) -> Diagnosis | None:
    """``None`` if the code, or the ``chosen`` row's id, is not that of a problem."""
    named, row = _named(catalogue, text), catalogue.rows.get(chosen) or catalogue.by_code(code)
    own = named.row.code if named.row else None
    row = named.row if code and own == code else row
    # "Fever (T39.5)" is a temperature: the words name a row, and the code is of another chapter.
    is_strange = code and own is not None and not (row or sure) and own[:1] != code[0]
    if is_strange or (row and row.kind not in PROBLEM_KINDS):
        return None
    return _as_coded(named, row, code, sure)


def _as_coded(
    named: Diagnosis, row: ConceptRow | None, code: str, sure: Certainty | None
) -> Diagnosis:
    is_of_it = named.row == row or named.certainty is Certainty.SUSPECTED
    return Diagnosis(
        words=named.words or (row.name() if row and not code else ""),
        row=row,
        codes=(code,) if code else _codes(row),
        certainty=sure or (named.certainty if is_of_it else Certainty.DIAGNOSED),
    )


def diagnosis_in(catalogue: ConceptCatalogue, members: Mapping[str, Any]) -> Diagnosis:
    """What a stored Condition means; for any other concept, pass ``{"code": concept}``."""
    found = _meant(catalogue, members.get("code"))
    if "verificationStatus" not in members:
        return found
    visits = (
        text_or_empty(each.get("reference")) for each in json_objects([members.get("encounter")])
    )
    # Until 0.4.0 a visit wrote "confirmed" for whatever was typed without a question mark.
    is_default = any(map(_OF_A_VISIT.fullmatch, visits)) or found.certainty != "diagnosed"
    for coding in codings_of(members["verificationStatus"]):
        said = _STATUSES.get(text_or_empty(coding.get("code")))
        if said and (said != "confirmed" or coding.get("userSelected") or not is_default):
            return replace(found, certainty=said)
    return found


@cached_by_resource
def _meant(catalogue: ConceptCatalogue, concept: Any) -> Diagnosis:
    row, codes = catalogue.row_in(concept, PROBLEM_KINDS), tuple(standard_codes(concept))
    ids = (each.get("code") for each in codings_of(concept) if each.get("system") == OWN)
    if row and row.code and row.code not in codes and row.id in ids:
        codes = (row.code,)  # the row was chosen, and its code has been corrected since
    found = Diagnosis(words=concept_wording(concept), row=row, codes=codes)
    if (named := _named(catalogue, found.words)).row and named.row is row:
        found = replace(found, certainty=named.certainty)
    elif found.waits:
        found = named
    if ICD_10 not in map(system_of, codes):
        found = replace(found, codes=tuple(dict.fromkeys((*_codes(found.row), *codes))))
    return found


def reasons_in(catalogue: ConceptCatalogue, members: Mapping[str, Any]) -> list[Diagnosis]:
    """Why somebody came, by an Encounter or by the Observation that holds a restricted reason."""
    concepts = json_objects(members.get("reasonCode"))
    if VISIT_REASON_CODE in resource_codes(members):
        concepts = [members.get("valueCodeableConcept") or {"text": members.get("valueString")}]
    if not concepts:
        return []
    found = (diagnosis_in(catalogue, {"code": each}) for each in concepts)
    return [each for each in found if each.waits or each.certainty is not Certainty.RULED_OUT]


def is_cause_of_death(members: Mapping[str, Any]) -> bool:
    """Whether a Condition was recorded as what the patient died of."""
    return any(
        CAUSE_OF_DEATH in concept_codes(each) for each in json_objects(members.get("category"))
    )


def _codes(row: ConceptRow | None) -> tuple[str, ...]:
    return (row.code,) if row and row.code else ()


def _named(catalogue: ConceptCatalogue, text: str) -> Diagnosis:
    """A row's name, alone or beside a certainty's. Of other words only a doubt is kept."""
    sure = Certainty.DIAGNOSED
    for name, certainty in _readings(text):
        if row := catalogue.named(name, PROBLEM_KINDS) or catalogue.named(
            _SIDE.sub("", name), PROBLEM_KINDS
        ):
            return Diagnosis(words=text, row=row, codes=_codes(row), certainty=certainty)
        sure = certainty if certainty is Certainty.SUSPECTED else sure
    return Diagnosis(words=text, certainty=sure)


def _readings(phrase: str) -> Iterator[tuple[str, Certainty]]:
    yield phrase, Certainty.DIAGNOSED
    text = normalised_name(phrase)
    for certainty, pattern in _certainties():
        if (name := pattern.sub("", text)) != text:
            yield name, certainty


@cache
def _certainties() -> list[tuple[Certainty, re.Pattern[str]]]:
    """Each certainty's names, as whole words at either end of a text."""
    found, edge = [], "(?:(?<![a-z])|(?![a-z]))"
    for row in shipped_catalogue().of("certainty"):
        names = "|".join(
            map(re.escape, sorted(map(normalised_name, row.every_name), key=len)[::-1])
        )
        found.append(
            (Certainty(row.id), re.compile(rf"^(?:{names}){edge}|{edge}\(?(?:{names})\)?$"))
        )
    return found
