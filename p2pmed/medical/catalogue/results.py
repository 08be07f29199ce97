"""What a test and its result mean: a row, with one of its results or a number in its unit."""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Mapping
from decimal import Decimal
from functools import cache
from itertools import islice, zip_longest
from typing import Any, Final

from p2pmed.medical.catalogue.lookup import (
    ConceptCatalogue,
    concept_wording,
    shipped_catalogue,
    standard_codes,
)
from p2pmed.medical.catalogue.name_spelling import normalised_name
from p2pmed.medical.catalogue.rows import ConceptRow
from p2pmed.medical.fhir.common_elements import quantity_of
from p2pmed.medical.fhir.display.codes import concept_codes
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.display.specimens import SpecimenKind, specimen_kind, specimen_of
from p2pmed.medical.fhir.display.values import choice_text
from p2pmed.medical.fhir.json import decimal_of
from p2pmed.medical.fhir.repeats import cached_by_resource
from p2pmed.medical.fhir.whole_reports import has_unread_fields
from p2pmed.medical.record.typed.fields import UCUM, without_empty
from p2pmed.values import Redacted, replace

TEST_KINDS: Final = ("test", "service")
"""The kinds that may have a result."""
NOT_DONE: Final = "not-done"
"""A result that every one of them may have."""
NAME_CHARS_MAX: Final = 80
"""Of a name that no colon parts from its result."""
AS_TYPED: Final = "http://hl7.org/fhir/StructureDefinition/originalText"
WHOLE_NAME: Final = {"url": "urn:p2pmed:whole-name", "valueBoolean": True}
"""Marks the name of a pending test that would otherwise be read as a name with a result."""
VALUE_MAX: Final = 10**9
FAR_UNDER: Final = Decimal("0.5")
FAR_OVER: Final = Decimal("1.25")
"""A range only tells a number's unit, and a baby's haemoglobin or creatinine may lie outside it.
Beyond so many times its ends a result is asked about; model-made."""
UNIT_MATTERS: Final = frozenset({"creatinine"})
"""The medicine checks compare these, and one number is plausible in several of their units."""
_COLON: Final = re.compile(r"(?<!\d)[:：]|[:：](?!\d)|(?<![<>])=")
"""1:160 and 12:30 are one thing."""
_COLONS_MAX: Final = 4
_FIGURE: Final = re.compile(r"(?<![A-Za-z\d])\d")
"""The digit of CD8 is none."""
_DURATION: Final = re.compile(
    r"\d+ ?(?:(?:h|hrs?|hours?|min(?:ute)?s?)\b|小时|分钟)", re.IGNORECASE
)
"""When or for how long a sample is taken, which is part of a test's name."""
_NOT_YET: Final = frozenset(
    {
        "pending",
        "to be done",
        "awaited",
        "ordered",
        "sent",
        "待查",
        "待检",
        "pendiente",
        "en attente",
    }
)
_IN_RATIOS: Final = frozenset(
    """a g alb albumin globulin alt ast sgot sgpt got gpt bun urea cr creatinine protein na k sodium
    potassium ca p lh fsh cd4 cd8 ldl hdl tc tg t3 t4 tsh pt inr aptt bt ct fev1 fvc igg igm
    """.split()  # noqa: SIM905
)
"""What is measured in pairs, as in LH:FSH, beside the catalogue's tests; model-made."""
_OF_THE_SAMPLE: Final = re.compile(
    r"(?:non.?)?fasting|random|(?:pre|post).?(?:prandial|meal|op|dose)|(?:before|after) \w+|pp"
    r"|serum|plasma|urine|csf|venous|capillary|total|direct|indirect|free|morning|bedtime|repeat"
    r"|baseline|urgent|stat|routine|tomorrow|next \w+|à jeun|en ayunas|空腹|随机|餐[前后]|复查|صائم"
)
"""Which sample of a measured test is meant, and when; model-made."""
_FLAG: Final = re.compile(r"(?:very )?(?:low|high)|critical|normal|[hl]|[↑↓!*]+|偏?[高低]")
"""What a laboratory prints behind a value; model-made."""
_REMARK: Final = re.compile(r"[ ,;(（]+|(?=[↑↓!*])")
"""Where a remark may begin."""
_OTHER_VALUE: Final = frozenset({"urine", "csf", "direct", "indirect", "free", "baseline"})
"""Of ``_OF_THE_SAMPLE``: the number is then not the test's present value in blood."""
_SYMBOLS: Final = {"k": "potassium", "na": "sodium"}
"""As a whole name only: among other words they may be a vitamin, or "not available"."""
_CHOICE: Final = re.compile(r"(.*?) ?\(#([a-z0-9._-]+)\)")
_POWER: Final = re.compile(r"^[×x*]?10[*^e]?(?=\d/)")
"""``×10^9/L`` and ``×10⁹/L`` are UCUM's ``10*9/L``."""
_NUMBER: Final = re.compile(
    r"([<>]=?)? ?(?![1-9]\d?\.\d{3}(?!\d))(\d{1,9}(?:\.\d{1,20}|,\d\d?)?) ?(\D.*)?"
)
"""1,200 and 1.200 may each be two different numbers, and are not taken."""


class GivenNumber(Redacted):
    """A test's result as a number, in its writer's unit."""

    value: Decimal
    unit: str = ""
    comparator: str = ""

    @property
    def text(self) -> str:
        """As people read it."""
        return f"{self.comparator}{number_text(self.value)} {self.unit}".strip()

    def quantity(self) -> dict[str, Any]:
        """As a FHIR Quantity."""
        unit = {"unit": self.unit, "system": UCUM, "code": self.unit} if self.unit else {}
        return {"value": self.value, **without_empty(comparator=self.comparator or None), **unit}


class LabResult(Redacted, kw_only=True):
    """A test as it was written, and what it counts as."""

    words: str
    said: str = ""
    """The result as it was written; empty until there is one."""
    row: ConceptRow | None = None
    codes: tuple[str, ...] = ()
    answer: ConceptRow | None = None
    """One of the row's ``results``, such as ``positive``."""
    value: Decimal | None = None
    """In the row's first unit."""
    comparator: str = ""
    """``<``, ``<=``, ``>=`` or ``>`` if the value is only a bound."""
    is_bare: bool = False
    """The number came without a unit, and the row's was assumed."""
    specimen: SpecimenKind = SpecimenKind.UNSAID
    """The kind of specimen, for a blood test only. With another specimen it is not that test."""
    given: GivenNumber | None = None
    """The result, if it came as a number. It is stored so also where no row can compare it."""

    @property
    def line(self) -> str:
        """Its name and result as they were written."""
        return f"{self.words}: {self.said}" if self.said else self.words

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

    def is_far_out(self, limits: tuple[Decimal, Decimal] | None = None) -> bool:
        """Whether a result's number is beyond ``limits``, or else far beyond the test's range.

        A number without a unit is only if it is so in each of the row's units.
        """
        given = self.given or number_in_words(self.said)
        if self.row is None or given is None or given.comparator:
            return False
        if (limits := limits or _widened(self.row)) is None:
            return False
        units = [given.unit] if given.unit else [e.partition("=")[0] for e in self.row.units]
        factors = filter(None, map(_factors(self.row).get, map(_unit, units)))
        fits = [limits[0] <= given.value * Decimal(by) <= limits[1] for by in factors]
        return bool(fits) and not any(fits)

    def counts_as(self, language: str = "en") -> str:
        """Such as ``Haemoglobin: 9.5 g/dL``; empty while it waits."""
        if self.waits or self.row is None:
            return ""
        said = self.answer.name(language) if self.answer else self.said
        if self.value is not None:
            said = f"{self.comparator}{self.value:f} {unit_of(self.row)}"
        return f"{self.row.name(language)}: {said}".rstrip(": ")

    def members(self, catalogue: ConceptCatalogue) -> dict[str, Any]:
        """The ``code`` and the value of its Observation."""
        found: dict[str, Any] = {"code": catalogue.concept(self.row, self.words)}
        if self.answer:
            return found | {"valueCodeableConcept": catalogue.concept(self.answer, self.said)}
        if self.row is None or self.value is None:
            return found | self._as_given(catalogue)
        unit = {"unit": unit_of(self.row), "system": UCUM, "code": self.row.units[0]}
        bound: dict[str, Any] = {"comparator": self.comparator} if self.comparator else {}
        if self.is_bare and self.row.id in UNIT_MATTERS:
            bound["extension"] = [{"url": AS_TYPED, "valueString": self.said}]
        typed = re.findall(r"\d+(?:\.\d+)?", self.said.replace(",", "."))[:1]
        is_converted = abs(self.value) not in map(Decimal, typed)
        if is_converted or _without_remark(self.said) != self.said:
            found["note"] = [{"text": self.said}]
        return found | {"valueQuantity": {"value": self.value, **bound, **unit}}

    def _as_given(self, catalogue: ConceptCatalogue) -> dict[str, Any]:
        if self.given:
            return {"valueQuantity": self.given.quantity()}
        if self.said:
            return {"valueString": self.said}
        # Another catalogue may part a name where this one does not.
        may_be_line = _COLON.search(self.words) or is_line(catalogue, self.words)
        is_marked = self.row is None and may_be_line
        return {"code": {"extension": [WHOLE_NAME], "text": self.words}} if is_marked else {}


def number_text(number: float | Decimal) -> str:
    """Format a number so that its decimals cannot be misread as thousands."""
    text = f"{Decimal(str(number)):f}"
    return f"{text}0" if len(text.partition(".")[2]) == 3 else text


def unit_of(row: ConceptRow) -> str:
    """A test's unit as people write it; empty if it has none."""
    return re.sub("[{}_]", "", row.units[0]) if row.units else ""


def key_of_test(catalogue: ConceptCatalogue, row: str, name: str, result: str) -> tuple[str, ...]:
    """Equal for repeats of one test. X-rays of two parts differ only in their result."""
    known = catalogue.rows.get(row)
    if known is None or row == "other-test":
        return (name.casefold(),)
    return (row, result) if known.kind == "service" else (row,)


def is_lab_test(members: Mapping[str, Any]) -> bool:
    """Whether a resource is filed as a laboratory's."""
    return any(
        "laboratory" in concept_codes(each) for each in json_objects(members.get("category"))
    )


def may_be_test(members: Mapping[str, Any]) -> bool:
    """Also of an Observation without a category, if its unit is one of a test's concentrations."""
    quantity = {} if members.get("category") else quantity_of(members) or {}
    return (
        is_lab_test(members)
        or _unit(text_or_empty(quantity.get("code") or quantity.get("unit"))) in _units()
    )


@cache
def _units() -> frozenset[str]:
    units = (each.partition("=")[0] for row in shipped_catalogue().of("test") for each in row.units)
    return frozenset(_unit(each) for each in units if "/" in each)


def lab_result_of(
    catalogue: ConceptCatalogue, name: str | ConceptRow, value: GivenNumber | str = ""
) -> LabResult:
    """What a test and its result mean. The name is never split, and a number stays a number.

    Name and result may carry a choice, such as ``(#positive)``.
    """
    if isinstance(name, ConceptRow):
        test = LabResult(words=name.name(), row=name)
    else:
        words, row = _chosen(catalogue, " ".join(name.split()), TEST_KINDS)
        row = row or catalogue.named(_SYMBOLS.get(words.casefold(), words), TEST_KINDS)
        test = LabResult(words=words, row=row)
    if isinstance(value, str):
        return _result(catalogue, replace(test, said=" ".join(value.split())))
    return _with_number(_with_codes(replace(test, said=value.text, given=value)), value)


def parse_lab_result(catalogue: ConceptCatalogue, text: str) -> LabResult:
    """What a line such as ``Malaria test: negative`` means."""
    return lab_result_of(catalogue, *_apart(catalogue, text))


def named_test(catalogue: ConceptCatalogue, text: str) -> LabResult:
    """The test that some words are about, without a result."""
    return lab_result_of(catalogue, _apart(catalogue, text)[0])


def is_line(catalogue: ConceptCatalogue, name: str) -> bool:
    """Whether a test's name alone would be taken for a name with a result."""
    return bool(_apart(catalogue, name)[1])


def _apart(catalogue: ConceptCatalogue, text: str) -> tuple[str, str]:
    """The name and the result of a line. It is parted only before what can be a result."""
    text = " ".join(text.split())
    if (whole := _listed_name(catalogue, text)) is not None:
        return whole
    colons = [*islice(_COLON.finditer(text), _COLONS_MAX)]
    for colon, following in zip_longest(colons, colons[1:]):
        name, said = text[: colon.start()].strip(), text[colon.end() :].strip()
        next_words = text[colon.end() : following.start() if following else None]
        if not name:
            return text, ""
        if not said or _may_be_result(catalogue, name, next_words.strip()):
            return (name, said) if said else _one_part(catalogue, name)
    return _one_part(catalogue, text)


def _one_part(catalogue: ConceptCatalogue, text: str) -> tuple[str, str]:
    is_name = lab_result_of(catalogue, text).row is not None
    return (text, "") if is_name else _without_colon(catalogue, text) or (text, "")


def _listed_name(catalogue: ConceptCatalogue, text: str) -> tuple[str, str] | None:
    """A name of the catalogue that has a colon itself, and what follows it."""
    for colon in (None, *reversed([*_COLON.finditer(text, 0, NAME_CHARS_MAX)])):
        name, said = (text[: colon.start()], text[colon.end() :]) if colon else (text, "")
        if _COLON.search(name) and lab_result_of(catalogue, name).row:
            return name, said
    return None


def _may_be_result(catalogue: ConceptCatalogue, name: str, said: str) -> bool:
    """Any words can be a result, unless they are known to go on with a test's name."""
    test = lab_result_of(catalogue, name).row
    if said.strip().casefold() in _NOT_YET or (_DURATION.search(said) and not _has_figure(said)):
        return False
    if _has_figure(said) or answers_in(catalogue, said) or _CHOICE.fullmatch(said):
        return True
    if test and test.units and _OF_THE_SAMPLE.fullmatch(said.casefold()):
        return False
    is_ratio = normalised_name(said).endswith(
        tuple(map(normalised_name, shipped_catalogue().rows["ratio"].every_name))
    )
    return not (is_ratio or (_is_measured(catalogue, name) and _is_measured(catalogue, said)))


def _is_measured(catalogue: ConceptCatalogue, name: str) -> bool:
    row = catalogue.named(name, TEST_KINDS)
    return bool(row and row.units) or name.casefold().rpartition(" ")[2] in _IN_RATIOS


def _has_figure(said: str) -> bool:
    return _FIGURE.search(_DURATION.sub("", said)) is not None


def unparted_test(catalogue: ConceptCatalogue, test: LabResult) -> ConceptRow | None:
    """The listed test before the colon of a name that was kept whole: the rest may be a result."""
    name, *rest = _COLON.split(test.words, maxsplit=1)
    return catalogue.named(name, TEST_KINDS) if rest and not (test.row or test.said) else None


def _without_colon(catalogue: ConceptCatalogue, text: str) -> tuple[str, str] | None:
    """A test's name followed by its result, or other words followed by a usual result."""
    unknown = None
    for cut in range(min(len(text), NAME_CHARS_MAX), 0, -1):
        if re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9]|-.", text[cut - 1 : cut + 1]):
            continue
        name, said = text[:cut].strip(), text[cut:].strip(" :：")
        if row := catalogue.named(name, TEST_KINDS):
            found = lab_result_of(catalogue, row, said)
            is_number = said[:1].isdecimal() and _has_figure(said) and said != "1/2"  # HIV 1/2
            if found.answer or found.value is not None or is_number:
                return name, said
        elif text[cut - 1] in " :：" and catalogue.called(said, ("result",)):
            unknown = name.rstrip(":："), said
    return unknown


def lab_result_in(catalogue: ConceptCatalogue, members: Mapping[str, Any]) -> LabResult:
    """Interpret a FHIR Observation as a test result, using the catalogue of known tests.

    It is one of those from ``observations_in``.
    """
    own = {name: each for name, each in members.items() if name == "code" or "value" in name}
    found = _result_in(catalogue, own)
    if has_unread_fields(members):
        found = LabResult(words=found.words, said=found.said, row=found.row, codes=found.codes)
    if "specimen" not in members or found.row is None or not _is_of_blood(found.row):
        return found
    if (kind := specimen_kind(specimen_of(members))) is SpecimenKind.OTHER:
        return LabResult(words=found.words, said=found.said, specimen=kind)
    return replace(found, specimen=kind)


def _is_of_blood(row: ConceptRow) -> bool:
    """Whether a row is a blood test: the starter set's numeric ones are, a county's unknown."""
    own = shipped_catalogue().rows.get(row.id)
    return bool(own and own.units)


@cached_by_resource
def _result_in(catalogue: ConceptCatalogue, members: Mapping[str, Any]) -> LabResult:
    said = str(choice_text(members, "value"))
    found = replace(_test_in(catalogue, members.get("code")), said=said)
    if not (found.row or found.codes or said or _is_whole_name(members.get("code"))):
        return parse_lab_result(
            catalogue, found.words
        )  # early releases stored the line as the name
    if quantity := quantity_of(members):
        return _of_quantity(_with_codes(found), quantity)
    answer = catalogue.row_in(members.get("valueCodeableConcept"), ("result",))
    return _result(catalogue, replace(found, answer=answer))


def _is_whole_name(concept: Any) -> bool:
    marks = (e for each in json_objects([concept]) for e in json_objects(each.get("extension")))
    return WHOLE_NAME in marks


def _of_quantity(test: LabResult, quantity: Mapping[str, Any]) -> LabResult:
    if (value := decimal_of(quantity.get("value"))) is None:
        return test
    unit = text_or_empty(quantity.get("code") or quantity.get("unit"))
    given = GivenNumber(value, unit, text_or_empty(quantity.get("comparator")))
    test = _with_number(replace(test, given=given), given)
    typed = (e for e in json_objects(quantity.get("extension")) if e.get("url") == AS_TYPED)
    was_bare = any(text_or_empty(each.get("valueString"))[-1:].isdecimal() for each in typed)
    return replace(test, is_bare=test.is_bare or was_bare)


@cached_by_resource
def _test_in(catalogue: ConceptCatalogue, concept: Any) -> LabResult:
    row, codes = catalogue.row_in(concept, TEST_KINDS), tuple(standard_codes(concept))
    return LabResult(words=concept_wording(concept), row=row, codes=codes)


def answers_in(catalogue: ConceptCatalogue, said: str) -> list[ConceptRow]:
    """The results that words name; also if they say it twice, as ``阳性(+)`` does."""
    if (found := catalogue.called(said, ("result",))) or not said.endswith((")", "）")):
        return found
    word, _, sign = unicodedata.normalize("NFKC", said)[:-1].partition("(")
    again = catalogue.called(sign, ("result",))
    return [each for each in catalogue.called(word.strip(), ("result",)) if each in again]


def _chosen(
    catalogue: ConceptCatalogue, text: str, kinds: tuple[str, ...]
) -> tuple[str, ConceptRow | None]:
    match = _CHOICE.fullmatch(text)
    row = catalogue.rows.get(match[2]) if match else None
    return (match[1] or row.name(), row) if match and row and row.kind in kinds else (text, None)


def _result(catalogue: ConceptCatalogue, test: LabResult) -> LabResult:
    """With the row's code, and with what ``said`` means for this row."""
    row, (said, chosen) = test.row, _chosen(catalogue, test.said, ("result",))
    chosen = chosen or test.answer
    answers = [chosen] if chosen else answers_in(catalogue, said) if said else []
    answers = [
        each for each in answers if (each.id in (*row.results, NOT_DONE) if row else test.codes)
    ]
    test = replace(_with_codes(test), said=said, answer=answers[0] if len(answers) == 1 else None)
    number = number_in_words(_without_remark(said))
    return _with_number(test, number) if number else test


def _without_remark(said: str) -> str:
    """A result without last words that leave its number as it is, such as "fasting" or "low"."""
    for start in _REMARK.finditer(said, 0, NAME_CHARS_MAX):
        remark = said[start.end() :].rstrip(")）").casefold()
        is_of_sample = _OF_THE_SAMPLE.fullmatch(remark) and remark not in _OTHER_VALUE
        if is_of_sample or _FLAG.fullmatch(remark):
            return said[: start.start()]
    return said


def number_in_words(said: str) -> GivenNumber | None:
    """The number and unit of a result that somebody typed, such as ``<5 mg/L``."""
    if (number := _NUMBER.fullmatch(unicodedata.normalize("NFKC", said).strip())) is None:
        return None
    sign, digits, unit = number.groups("")
    return GivenNumber(Decimal(digits.replace(",", ".")), unit, sign)


def _with_codes(test: LabResult) -> LabResult:
    own = [test.row.code] if test.row and test.row.code else []
    return replace(test, codes=tuple(dict.fromkeys((*test.codes, *own))))


def _with_number(test: LabResult, given: GivenNumber) -> LabResult:
    """With the value in the row's unit, if the row knows the number's."""
    row, unit = test.row, _unit(given.unit)
    is_usual = 0 <= given.value < VALUE_MAX and given.comparator in ("", "<", "<=", ">=", ">")
    if row is None or not (row.units and is_usual):
        return test
    factors = _factors(row)
    may_be_bare = row.range or set(factors.values()) == {"1"}
    if unit in factors or (not unit and may_be_bare and _is_plausible(row, given.value)):
        value = Decimal(f"{(given.value * Decimal(factors.get(unit, 1))).normalize():f}")
        return replace(test, value=value, comparator=given.comparator, is_bare=not unit)
    return test


def _factors(row: ConceptRow) -> dict[str, str]:
    return {_unit(name): by or "1" for name, _, by in (e.partition("=") for e in row.units)}


def _widened(row: ConceptRow) -> tuple[Decimal, Decimal] | None:
    least, _, most = row.range.partition("-")
    return (Decimal(least) * FAR_UNDER, Decimal(most) * FAR_OVER) if most else None


def _is_plausible(row: ConceptRow, value: Decimal) -> bool:
    least, _, most = row.range.partition("-")
    return not most or Decimal(least) <= value <= Decimal(most)


def _unit(text: str) -> str:
    return _POWER.sub("10*", re.sub("[{}_ ]", "", normalised_name(text)))
