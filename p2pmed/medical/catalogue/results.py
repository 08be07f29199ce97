"""What a test and its result mean: a row, with one of its results or a number in its unit."""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Mapping
from decimal import Decimal
from functools import cache
from typing import Any, Final

from p2pmed.medical.catalogue.lookup import Catalogue, standard_codes, starter, words_of
from p2pmed.medical.catalogue.rows import Row
from p2pmed.medical.catalogue.spelling import spelled
from p2pmed.medical.fhir.display.codes import codes_in
from p2pmed.medical.fhir.display.parts import objects, plain
from p2pmed.medical.fhir.display.specimens import SpecimenKind, specimen_kind, specimen_of
from p2pmed.medical.fhir.display.values import choice_text
from p2pmed.medical.fhir.reading import quantity_of
from p2pmed.medical.fhir.repeats import remembered
from p2pmed.medical.fhir.whole_reports import has_unread_fields
from p2pmed.medical.record.typed_fields import UCUM
from p2pmed.values import Discreet, replace

TESTS: Final = ("test", "service")
"""The kinds that may have a result."""
NOT_DONE: Final = "not-done"
"""A result that every one of them may have."""
NAME_CHARS_MAX: Final = 80
"""Of a name that no colon parts from its result."""
AS_TYPED: Final = "http://hl7.org/fhir/StructureDefinition/originalText"
UNIT_MATTERS: Final = frozenset({"creatinine"})
"""The medicine checks compare these, and one number is plausible in several of their units."""
_COLON: Final = re.compile(r"(?<!\d)[:：]|[:：](?!\d)|(?<![<>])=")
"""1:160 and 12:30 are one thing."""
_CHOICE: Final = re.compile(r"(.*?) ?\(#([a-z0-9._-]+)\)")
_POWER: Final = re.compile(r"^[×x*]?10[*^e]?(?=\d/)")
"""``×10^9/L`` and ``×10⁹/L`` are UCUM's ``10*9/L``."""
_NUMBER: Final = re.compile(
    r"([<>]=?)? ?(?![1-9]\d?\.\d{3}(?!\d))(\d{1,9}(?:\.\d{1,20}|,\d\d?)?) ?(\D.*)?"
)
"""1,200 and 1.200 may each be two different numbers, and are not taken."""


class Result(Discreet, kw_only=True):
    """A test as it was written, and what it counts as."""

    words: str
    said: str = ""
    """The result as it was written; empty until there is one."""
    row: Row | None = None
    codes: tuple[str, ...] = ()
    answer: Row | None = None
    """One of the row's ``results``, such as ``positive``."""
    value: Decimal | None = None
    """In the row's first unit."""
    comparator: str = ""
    """``<``, ``<=``, ``>=`` or ``>`` if the value is only a bound."""
    is_bare: bool = False
    """The number came without a unit, and the row's was assumed."""
    specimen: SpecimenKind = SpecimenKind.UNSAID
    """The kind of specimen, for a blood test only. With another specimen it is not that test."""

    @property
    def waits(self) -> bool:
        """Whether nobody has said which test it is, or what its result counts as."""
        if self.specimen is SpecimenKind.OTHER:
            return False
        if self.row is None:
            return not self.codes or self.answer is not None  # it may be one that is counted
        is_asked = bool(self.said and (self.row.results or self.row.units))
        return is_asked and self.answer is None and self.value is None

    @property
    def was_done(self) -> bool:
        """False if its result says that it was not."""
        return self.answer is None or self.answer.id != NOT_DONE

    @property
    def is_foreign(self) -> bool:
        """Whether it has a number or a text under another program's code, which no row has."""
        return bool(self.row is None and self.codes and self.said and not self.answer)

    def in_other_units(self) -> dict[str, Decimal]:
        """The plausible values of a bare number, by the other unit that may have been meant."""
        if not self.is_bare or self.row is None or self.value is None:
            return {}
        units = (each.partition("=") for each in self.row.units)
        values = {name: self.value * Decimal(by) for name, _, by in units if by}
        return {name: each for name, each in values.items() if _is_plausible(self.row, each)}

    def counts_as(self, language: str = "en") -> str:
        """Such as ``Haemoglobin: 9.5 g/dL``; empty while it waits."""
        if self.waits or self.row is None:
            return ""
        said = self.answer.name(language) if self.answer else self.said
        if self.value is not None:
            said = f"{self.comparator}{self.value:f} {unit_of(self.row)}"
        return f"{self.row.name(language)}: {said}".rstrip(": ")

    def members(self, catalogue: Catalogue) -> dict[str, Any]:
        """The ``code`` and the value of its Observation."""
        found: dict[str, Any] = {"code": catalogue.concept(self.row, self.words)}
        if self.answer:
            return found | {"valueCodeableConcept": catalogue.concept(self.answer, self.said)}
        if self.row is None or self.value is None:
            return found | ({"valueString": self.said} if self.said else {})
        unit = {"unit": unit_of(self.row), "system": UCUM, "code": self.row.units[0]}
        bound: dict[str, Any] = {"comparator": self.comparator} if self.comparator else {}
        if self.is_bare and self.row.id in UNIT_MATTERS:
            bound["extension"] = [{"url": AS_TYPED, "valueString": self.said}]
        if f"{self.value:f}" not in self.said.replace(",", "."):  # converted from another unit
            found["note"] = [{"text": self.said}]
        return found | {"valueQuantity": {"value": self.value, **bound, **unit}}


def unit_of(row: Row) -> str:
    """A test's unit as people write it; empty if it has none."""
    return re.sub("[{}_]", "", row.units[0]) if row.units else ""


def is_test(members: Mapping[str, Any]) -> bool:
    """Whether a resource is filed as a laboratory's."""
    return any("laboratory" in codes_in(each) for each in objects(members.get("category")))


def may_be_test(members: Mapping[str, Any]) -> bool:
    """Also of an Observation without a category, if its unit is one of a test's concentrations."""
    quantity = {} if members.get("category") else quantity_of(members) or {}
    return (
        is_test(members) or _unit(plain(quantity.get("code") or quantity.get("unit"))) in _units()
    )


@cache
def _units() -> frozenset[str]:
    units = (each.partition("=")[0] for row in starter().of("test") for each in row.units)
    return frozenset(_unit(each) for each in units if "/" in each)


def typed_result(catalogue: Catalogue, text: str) -> Result:
    """What ``Malaria test: negative`` means; either part may carry a choice, ``(#positive)``."""
    text = " ".join(text.split())
    name, said, *_ = (*map(str.strip, _COLON.split(text, maxsplit=1)), "")
    words, row = _chosen(catalogue, name or text, TESTS)
    if (row := row or catalogue.named(words, TESTS)) or said:
        return _result(catalogue, Result(words=words, said=said if name else "", row=row))
    unknown = Result(words=words)
    for cut in range(min(len(text), NAME_CHARS_MAX), 0, -1):
        if re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9]|-.", text[cut - 1 : cut + 1]):
            continue
        name, said = text[:cut].strip(), text[cut:].strip(" :：")
        if row := catalogue.named(name, TESTS):
            found = _result(catalogue, Result(words=name, said=said, row=row))
            if found.answer or found.value is not None or said[:1].isdecimal():
                return found
        elif text[cut - 1] in " :：" and catalogue.called(said, ("result",)):
            unknown = Result(words=name.rstrip(":："), said=said)
    return unknown


def result_in(catalogue: Catalogue, members: Mapping[str, Any]) -> Result:
    """Interpret a FHIR Observation as a test result, using the catalogue of known tests.

    It is one of those from ``observations_in``.
    """
    own = {name: each for name, each in members.items() if name == "code" or "value" in name}
    found = _result_in(catalogue, own)
    if has_unread_fields(members):
        found = Result(words=found.words, said=found.said, row=found.row, codes=found.codes)
    if "specimen" not in members or found.row is None or not _is_of_blood(found.row):
        return found
    if (kind := specimen_kind(specimen_of(members))) is SpecimenKind.OTHER:
        return Result(words=found.words, said=found.said, specimen=kind)
    return replace(found, specimen=kind)


def _is_of_blood(row: Row) -> bool:
    """Whether a row is a blood test: the starter set's numeric ones are, a county's unknown."""
    own = starter().rows.get(row.id)
    return bool(own and own.units)


@remembered
def _result_in(catalogue: Catalogue, members: Mapping[str, Any]) -> Result:
    said = str(choice_text(members, "value"))
    found = replace(_test_in(catalogue, members.get("code")), said=said)
    if not (found.row or found.codes or said):
        return typed_result(catalogue, found.words)
    if quantity := quantity_of(members):
        number = f"{plain(quantity.get('comparator'))}{quantity.get('value')}"
        number += "000" if "." in number else ""  # a stored 1.200 has no thousands
        unit = plain(quantity.get("code") or quantity.get("unit"))
        found = _result(catalogue, replace(found, said=f"{number} {unit}"))
        typed = (e for e in objects(quantity.get("extension")) if e.get("url") == AS_TYPED)
        was_bare = any(plain(each.get("valueString"))[-1:].isdecimal() for each in typed)
        return replace(found, said=said, is_bare=found.is_bare or was_bare)
    answer = catalogue.row_in(members.get("valueCodeableConcept"), ("result",))
    return _result(catalogue, replace(found, answer=answer))


@remembered
def _test_in(catalogue: Catalogue, concept: Any) -> Result:
    row, codes = catalogue.row_in(concept, TESTS), tuple(standard_codes(concept))
    return Result(words=words_of(concept), row=row, codes=codes)


def answers_in(catalogue: Catalogue, said: str) -> list[Row]:
    """The results that words name; also if they say it twice, as ``阳性(+)`` does."""
    if (found := catalogue.called(said, ("result",))) or not said.endswith((")", "）")):
        return found
    word, _, sign = unicodedata.normalize("NFKC", said)[:-1].partition("(")
    again = catalogue.called(sign, ("result",))
    return [each for each in catalogue.called(word.strip(), ("result",)) if each in again]


def _chosen(catalogue: Catalogue, text: str, kinds: tuple[str, ...]) -> tuple[str, Row | None]:
    match = _CHOICE.fullmatch(text)
    row = catalogue.rows.get(match[2]) if match else None
    return (match[1] or row.name(), row) if match and row and row.kind in kinds else (text, None)


def _result(catalogue: Catalogue, test: Result) -> Result:
    """With the row's code, and with what ``said`` means for this row."""
    row, (said, chosen) = test.row, _chosen(catalogue, test.said, ("result",))
    chosen = chosen or test.answer
    answers = [chosen] if chosen else answers_in(catalogue, said) if said else []
    answers = [
        each for each in answers if (each.id in (*row.results, NOT_DONE) if row else test.codes)
    ]
    codes = tuple(dict.fromkeys((*test.codes, *([row.code] if row and row.code else ()))))
    test = replace(test, said=said, codes=codes, answer=answers[0] if len(answers) == 1 else None)
    number = _NUMBER.fullmatch(unicodedata.normalize("NFKC", said).strip())
    if row is None or not row.units or number is None:
        return test
    value, unit = Decimal(number[2].replace(",", ".")), _unit(number[3] or "")
    factors = {_unit(name): by or "1" for name, _, by in (e.partition("=") for e in row.units)}
    may_be_bare = row.range or set(factors.values()) == {"1"}
    if unit in factors or (not unit and may_be_bare and _is_plausible(row, value)):
        return replace(
            test,
            value=Decimal(f"{(value * Decimal(factors.get(unit, 1))).normalize():f}"),
            comparator=number[1] or "",
            is_bare=not unit,
        )
    return test


def _is_plausible(row: Row, value: Decimal) -> bool:
    least, _, most = row.range.partition("-")
    return not most or Decimal(least) <= value <= Decimal(most)


def _unit(text: str) -> str:
    return _POWER.sub("10*", re.sub("[{}_ ]", "", spelled(text)))
