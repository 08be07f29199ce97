"""A row of the catalogue, its standard codes, and how a spreadsheet's line becomes one."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Annotated, Any, Final, Literal, TypeAlias

import msgspec
from msgspec import Meta

from p2pmed.medical.record.typed.fields import ICD_10, LOINC, SNOMED_CT
from p2pmed.wire.codec import Wire

OWN: Final = "urn:p2pmed:catalogue"
"""The code system of the rows' ids."""
SUBSTANCE_SYSTEM: Final = "urn:p2pmed:substance"
"""That of the substances in a medicine."""
LANGUAGES: Final = ("en", "zh", "es", "fr", "ar")
PROBLEM_KINDS: Final = ("illness", "complaint", "outcome")
"""The kinds that may be a diagnosis, or the reason for a visit."""
ICD_CODE: Final = r"(?!B12)[A-Z](?:[0-9]{2}[0-9]{0,3}|[0-9][0-9A-Z]\.[0-9A-Z]{1,8})[*+†]?"
"""Neither T2DM nor the vitamin is one."""
_SHAPES: Final = {
    ICD_10: re.compile(ICD_CODE),
    LOINC: re.compile("(?:LA)?[0-9]{1,7}-[0-9]"),
    SNOMED_CT: re.compile("[0-9]{6,18}"),
}
_NUMBER: Final = r"[0-9]{1,9}(\.[0-9]{1,9})?"

RowKind: TypeAlias = Literal[
    "illness", "complaint", "outcome", "test", "result", "certainty", "allergen", "service", "item"
]
"""An ``item`` ties an insurer's item to the row or medicine that it is ``about``, or a clinic's
names of medicines to a substance."""
Id = Annotated[str, Meta(pattern=r"^[a-z0-9][a-z0-9._-]{0,63}\Z")]
Name = Annotated[str, Meta(max_length=160)]
Names = Annotated[tuple[Name, ...], Meta(max_length=64)]
_Unit = Annotated[str, Meta(pattern=rf"^[^=]{{1,32}}(={_NUMBER})?\Z")]


class ConceptRow(Wire, kw_only=True):
    """One concept. In a row that extends another of the same id, an empty field changes nothing."""

    id: Id
    kind: RowKind
    code: Name = ""
    """Of ICD-10, LOINC or SNOMED CT. Reports, outbreaks and claims count by it."""
    en: Name = ""
    zh: Name = ""
    es: Name = ""
    fr: Name = ""
    ar: Name = ""
    names: Names = ()
    """Further names, in any language; ``#`` stands for a whole number."""
    also: Names = ()
    """Further codes that mean it; one of ICD-10 includes those below it."""
    days: Annotated[int, Meta(ge=0, le=36_500)] = 0
    """How long it lasts after its last record; 0 until a record ends it."""
    notify: bool = False
    secret: Literal["", "hiv_sti", "mental_health", "reproductive", "substance_use"] = ""
    about: Names = ()
    """Of a test, the codes that a positive result confirms; of an allergy, the substance."""
    results: Names = ()
    """Of a test, the ids of its results."""
    units: Annotated[tuple[_Unit, ...], Meta(max_length=8)] = ()
    """Of a test, its unit by UCUM; then others, each with its factor: ``g/L=0.1``."""
    range: Annotated[str, Meta(pattern=rf"^({_NUMBER}-{_NUMBER})?\Z")] = ""
    """Numbers that are taken to be in the first unit. Without it, one of several must be typed."""
    source: Name = ""
    licence: Name = ""
    confirmed_by: Name = ""

    @property
    def every_name(self) -> tuple[str, ...]:
        """Its names, the English one first."""
        return tuple(filter(None, (self.en, self.zh, self.es, self.fr, self.ar, *self.names)))

    def name(self, language: str = "en") -> str:
        """Its name in a language, or else its first."""
        own = getattr(self, language[:2]) if language[:2] in LANGUAGES else ""
        return own or next(iter(self.every_name), self.id)


def system_of(code: str) -> str:
    """The code system in which a code has this shape; empty if there is none."""
    for system, shape in _SHAPES.items():
        if shape.fullmatch(code):
            return system
    return ""


def row_of(cells: Mapping[str, Any]) -> ConceptRow:
    """The row of a spreadsheet's line. Raises ``ValueError`` with the name of a wrong column."""
    fields = {}
    for name, kind in _FIELDS.items():
        if not (cell := cells.get(name)) and name not in ("id", "kind"):
            continue
        if name in ("names", "units", "also", "about", "results"):
            between = "[;；]" if name in ("names", "units") else r"[\s,;]"
            cell = [each.strip() for each in re.split(between, str(cell)) if each.strip()]
        elif name == "notify":
            cell = {"yes": True, "no": False}.get(str(cell).lower(), cell)
        try:
            fields[name] = msgspec.convert(cell, kind, strict=False)
        except msgspec.ValidationError:
            raise ValueError(name) from None
    return ConceptRow(**fields)


_FIELDS: Final = {each.name: each.type for each in msgspec.structs.fields(ConceptRow)}
