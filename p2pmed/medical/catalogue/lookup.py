"""Finds the row that a name or a code means exactly."""

from __future__ import annotations

import csv
import re
from collections.abc import Collection, Iterable, Iterator
from functools import cache, cached_property
from typing import Any, Final

import msgspec

from p2pmed.medical.catalogue.name_spelling import normalised_name
from p2pmed.medical.catalogue.rows import (
    LANGUAGES,
    OWN,
    PROBLEM_KINDS,
    ConceptRow,
    row_of,
    system_of,
)
from p2pmed.medical.catalogue.suggestions import Index
from p2pmed.medical.catalogue.suitability import ANYONE, SexAndAge
from p2pmed.medical.countries import GENERAL_COUNTRY, text_of
from p2pmed.medical.fhir.display.codes import codings_of, concept_text
from p2pmed.medical.fhir.display.parts import text_or_empty
from p2pmed.medical.fhir.repeats import cached_by_resource
from p2pmed.medical.record.typed.fields import ICD_10, LOINC, SNOMED_CT

SOURCE: Final = "p2pmed's starter set, made by a model: own names with bare standard codes"
_CREDITS: Final = {
    "": ("none", ""),
    ICD_10: ("WHO ICD-10, 2019", "WHO's terms for ICD-10"),
    LOINC: ("LOINC's core table", "LOINC licence, Regenstrief Institute"),
    SNOMED_CT: ("SNOMED CT Global Patient Set, 2019", "CC BY 4.0, SNOMED International"),
    "cm": ("ICD-10-CM; WHO's of 2019 has A97", "WHO's terms for ICD-10"),
    "icd quoted": ("ICD-10, as other software quotes it", "WHO's terms for ICD-10"),
    "quoted": ("SNOMED CT, as other software quotes it", "SNOMED International's terms"),
}
"""Where a starter row's code was looked up, and its licence."""
_ELSEWHERE: Final = {
    "dengue": "cm",
    "child-check-up": "icd quoted",
    "milk": "quoted",
    "done": "quoted",
    "not-done": "quoted",
}
_SYSTEMS: Final = {
    ICD_10: re.compile(r"^$|icd[-_ ]?10(?!.?pcs)|icd/release/10|^i10$|113883\.6\.(?:3|90)$"),
    LOINC: re.compile(r"^$|loinc|^ln$|113883\.6\.1$"),
    SNOMED_CT: re.compile(r"^$|snomed|^sct$|113883\.6\.96$"),
}
"""By address, by HL7 version 2's short name, or by OID."""


def _key(name: str) -> str:
    return normalised_name(name).replace(" ", "")


def standard_codes(concept: Any) -> Iterator[str]:
    """A FHIR concept's well-formed codes of ICD-10, LOINC and SNOMED CT."""
    for coding in codings_of(concept):
        code, system = (
            text_or_empty(coding.get("code")).upper(),
            text_or_empty(coding.get("system")).lower(),
        )
        if (shape := system_of(code)) and _SYSTEMS[shape].search(system):
            yield code


def concept_wording(concept: Any) -> str:
    """What the author wrote; earlier versions stored words such as ``T2DM`` as a code."""
    return concept_text(concept).removesuffix(" (ICD-10)")


class ConceptCatalogue:
    """Rows by id, name and code. A later row extends an earlier one of its id."""

    def __init__(self, rows: Iterable[ConceptRow], base: ConceptCatalogue | None = None) -> None:
        self.rows: dict[str, ConceptRow] = dict(base.rows) if base else {}
        self._names: dict[str, tuple[str, ...]] = dict(base._names) if base else {}
        self._codes: dict[str, str] = dict(base._codes) if base else {}
        self._also: dict[str, str] = dict(base._also) if base else {}
        self.defaults: set[str] = set(base.defaults) if base else set()
        """The ids of the rows that a later row may replace."""
        self._default_names: set[str] = set(base._default_names) if base else set()
        self._add(rows)

    def _add(self, rows: Iterable[ConceptRow]) -> None:
        for row in (each for each in rows if each.every_name or each.id in self.rows):
            if self._default_names:
                self._drop_defaults(row)
            self.rows[row.id] = _extended(self.rows[row.id], row) if row.id in self.rows else row
            for key in filter(None, map(_key, row.every_name)):
                if row.id not in (held := self._names.get(key, ())):
                    self._names[key] = (*held, row.id)
            self._codes.setdefault(row.code.replace(".", ""), row.id)
            self._also |= {code.replace(".", ""): row.id for code in row.also}

    def _drop_defaults(self, row: ConceptRow) -> None:
        """Free the id, code and names of ``row``, where a default has them."""
        if row.id in self.defaults and row.every_name:
            old = self.rows[row.id]
            if row.kind != old.kind or row.code not in ("", old.code):
                self._drop(old)
            elif row.code:  # the same illness: its translations stay
                self.rows[row.id] = msgspec.structs.replace(old, days=row.days)
                self.defaults.remove(row.id)
        if row.kind in PROBLEM_KINDS:  # a test or a service may share its name with an illness
            self._free_names(row)
        self._free_codes(row)

    def _free_codes(self, row: ConceptRow) -> None:
        wider = tuple(code.replace(".", "") for code in row.also)
        codes = (self.rows[each].code.replace(".", "") for each in sorted(self.defaults))
        included = [e for e in codes if e.startswith(wider)] if wider else []
        for code in (row.code.replace(".", ""), *included):
            if self._codes.get(code) in self.defaults:
                del self._codes[code]

    def _drop(self, default: ConceptRow) -> None:
        del self.rows[default.id]
        self.defaults.remove(default.id)
        self._codes = {code: each for code, each in self._codes.items() if each != default.id}
        self._free_names(default)

    def _free_names(self, row: ConceptRow) -> None:
        for key in sorted(self._default_names.intersection(map(_key, row.every_name))):
            self._default_names.remove(key)
            self._names[key] = self._names[key][1:]

    def with_defaults(self, rows: Iterable[ConceptRow]) -> ConceptCatalogue:
        """A catalogue with further problems and names, which give way to any later row.

        A county or clinic may have defined the same before they shipped, and its meaning stays.
        """
        made = self.extended(rows)
        made.defaults |= made.rows.keys() - self.rows.keys()
        made._default_names |= made._names.keys() - self._names.keys()
        return made

    def extended(self, rows: Iterable[ConceptRow]) -> ConceptCatalogue:
        """A catalogue with further rows."""
        return ConceptCatalogue(rows, self)

    def of(self, *kinds: str) -> list[ConceptRow]:
        """The rows of some kinds."""
        return [row for row in self.rows.values() if row.kind in kinds]

    def called(self, text: str, kinds: Collection[str]) -> list[ConceptRow]:
        """All rows of which ``text`` is exactly a name."""
        key = _key(text)
        ids = self._names.get(key) or self._names.get(re.sub(r"[1-9]\d?", "#", key), ())
        return [self.rows[each] for each in ids if self.rows[each].kind in kinds]

    def named(self, text: str, kinds: Collection[str]) -> ConceptRow | None:
        """The row of which ``text`` is exactly a name, if there is only one."""
        rows = self.called(text, kinds)
        return rows[0] if len(rows) == 1 else None

    def by_code(self, code: str) -> ConceptRow | None:
        """The first row with a standard code, or else the narrowest that includes it."""
        bare = code.replace(".", "")
        if bare and (found := self._codes.get(bare) or self._also.get(bare)):
            return self.rows[found]
        wider = range(len(bare) - 1, 2, -1) if system_of(code) == ICD_10 else ()
        return next(
            (self.rows[self._also[bare[:n]]] for n in wider if bare[:n] in self._also), None
        )

    @cached_by_resource
    def row_in(self, concept: Any, kinds: Collection[str]) -> ConceptRow | None:
        """The row of a FHIR concept: by its codes, or by a name that they do not contradict."""
        ids = (text_or_empty(e.get("code")) for e in codings_of(concept) if e.get("system") == OWN)
        codes, named = list(standard_codes(concept)), self.named(concept_wording(concept), kinds)
        if named and system_of(named.code) in map(system_of, codes) and named.code not in codes:
            named = None
        agreed = named if named and named.code in codes else None
        rows = (*map(self.rows.get, ids), agreed, *map(self.by_code, codes), named)
        return next((row for row in rows if row and row.kind in kinds), None)

    def concept(self, row: ConceptRow | None, text: str) -> dict[str, Any]:
        """A FHIR concept with the writer's words, and the row's codes if there is a row."""
        if row is None:
            return {"text": text}
        bare = text.strip("?？؟¿ ")
        is_plain = row in self.called(bare, [row.kind]) or normalised_name(
            row.name()
        ) in normalised_name(text)
        # Timelines show such a name beside the words.
        display = {} if is_plain else {"display": row.name(), "userSelected": True}
        system, first = system_of(row.code), shipped_catalogue().by_code(row.code)
        codings = [{"system": system, "code": row.code, **display}] if system else []
        # The standard code alone may not tell the row.
        if first is None or first.id != row.id or row.id in shipped_catalogue().defaults:
            codings.append({"system": OWN, "code": row.id, **display})
        return {"coding": codings, "text": text}

    def suggest(
        self, text: str, kinds: Collection[str], count: int = 8, who: SexAndAge = ANYONE
    ) -> list[ConceptRow]:
        """Rows that loose words may mean, the likeliest first. They are for a person to choose."""
        near = self.index.find(text, lambda e: e.kind in kinds and who.may_have(e.code), count)
        rows = (*self.called(text, kinds), *near)
        return list({row.id: row for row in rows}.values())[:count]

    @cached_property
    def index(self) -> Index:
        """Built at its first use, which takes some seconds for 20,000 rows."""
        return Index(self.rows.values())


def _extended(row: ConceptRow, by: ConceptRow) -> ConceptRow:
    said = {name: value for name, value in msgspec.structs.asdict(by).items() if value}
    renamed = (getattr(row, each) for each in LANGUAGES if each in said)
    names = tuple(filter(None, dict.fromkeys((*row.names, *renamed, *by.names))))
    kept = {"names": names, "also": (*row.also, *by.also), "code": row.code or by.code}
    return msgspec.structs.replace(row, **said | kept | {"kind": row.kind})


def shipped_catalogue(country: str = GENERAL_COUNTRY) -> ConceptCatalogue:
    """The rows that ship, with those of a country. No clinician has confirmed them."""
    return _shipped(country)


@cache
def _shipped(country: str) -> ConceptCatalogue:
    lines = csv.DictReader(text_of(country, "catalogue.csv").splitlines())
    if country == GENERAL_COUNTRY:
        more = csv.DictReader(text_of(country, "defaults.csv").splitlines())
        defaults = (_credited(each) if each["code"] else row_of(each) for each in more)
        return ConceptCatalogue(map(_credited, lines)).with_defaults(defaults)
    return shipped_catalogue().extended(map(row_of, lines))


def _credited(cells: dict[str, str]) -> ConceptRow:
    source, licence = _CREDITS[_ELSEWHERE.get(cells["id"]) or system_of(cells["code"])]
    licences = f"names: as p2pmed; code: {licence}" if licence else "as p2pmed"
    return row_of(cells | {"source": f"names: model-made; code: {source}", "licence": licences})
