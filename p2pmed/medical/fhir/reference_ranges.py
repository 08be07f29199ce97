"""Compares a result with its sender's reference range, and flags a corrected one. Pure."""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Mapping
from decimal import Decimal
from typing import Any, Final

from p2pmed.medical.fhir.display.codes import concept_codes, concept_text
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.json import decimal_of
from p2pmed.medical.fhir.observations import number_in

Members = Mapping[str, Any]

INTERPRETATION: Final = "http://terminology.hl7.org/CodeSystem/v3-ObservationInterpretation"
CRITICAL: Final = re.compile(
    r"^(AA|HH|LL|↑↑+|↓↓+|!+)$|(?<![非无未不低中])危|(?<![非无未不])危急"
    r"|(?<!NO[TN][ -])(?<!NON)(?<!NO )(CRIT(?!ERI)|PANIC)"
)
"""HL7's codes, and the words and arrows that laboratories send instead, unless they are denied.

低危 and 中危 are grades of a risk.
"""
_NUMBER: Final = r"([+-]?(?:\d{1,12}(?:\.\d{1,20}|,\d\d?(?!\d))?|\.\d{1,20}))"
_UNIT: Final = r"\s*([^\d\s.,:/+-].*)?"
_BOUND: Final = re.compile(rf"([<>≤≥]=?|)\s*{_NUMBER}{_UNIT}")
_BETWEEN: Final = re.compile(rf"{_NUMBER}\s*(?:-{{1,2}}|[~〜–—至]|to)\s*{_NUMBER}{_UNIT}")
_ENDLESS: Final = Decimal("Infinity")


def normalised(text: object) -> str:
    """A laboratory's text without wide characters and outer spaces."""
    return unicodedata.normalize("NFKC", text_or_empty(text)).strip()


def words_of(flag: Members) -> list[str]:
    """The codes and the text of one ``interpretation``, in capitals."""
    return [normalised(each).upper() for each in (*concept_codes(flag), concept_text(flag)) if each]


def flags_after_correction(new: Members, old: Members) -> list[Members]:
    """The ``interpretation`` of a result whose value was corrected, by its reference range.

    No record has the laboratory's alarm limits, so only a value further out is known to be beyond.
    """
    is_out, number = is_out_of_range(new), number_in(new)
    if is_out is None or number is None:
        return [{"text": "not compared"}]
    limits = _limits(_normal_ranges(new)[0], number.quantity)
    is_high = limits is not None and number.value >= limits[1]
    code = ("H" if is_high else "L") if is_out else "N"
    flag = {"coding": [{"system": INTERPRETATION, "code": code}]}
    if not is_out:
        return [flag]
    if limits and _is_still_critical(number.value, old, limits):
        return [*json_objects(old["interpretation"])]
    return [flag, {"text": "not compared with alarm limits"}]


def _is_still_critical(value: Decimal, old: Members, limits: tuple[Decimal, Decimal]) -> bool:
    """Whether the old value was flagged as critical, and ``value`` lies at least as far out."""
    if (before := number_in(old)) is None or not is_out_of_range(old):
        return False
    is_further = limits[1] <= before.value <= value or value <= before.value <= limits[0]
    words = (each for flag in json_objects(old.get("interpretation")) for each in words_of(flag))
    return is_further and any(map(CRITICAL.search, words))


def _normal_ranges(part: Members) -> list[dict[str, Any]]:
    """OpenMRS's range of the type ``absolute`` only says what can be typed."""
    kinds = [(e, words_of(e.get("type") or {})) for e in json_objects(part.get("referenceRange"))]
    normal = [each for each, kind in kinds if "NORMAL" in kind]
    return normal or [each for each, kind in kinds if "ABSOLUTE" not in kind]


def is_out_of_range(part: Members) -> bool | None:
    """Whether a result is outside its sender's one range. ``>50`` stands for all above 50."""
    ranges = _normal_ranges(part)
    if number := number_in(part):
        sign, value, quantity = number.comparator, number.value, number.quantity
    elif found := _BOUND.fullmatch(normalised(part.get("valueString"))):
        sign, value, quantity = found[1], _decimal(found[2]), {"unit": found[3] or ""}
    else:
        return None
    if len(ranges) != 1 or (limits := _limits(ranges[0], quantity)) is None:
        return None
    low, high = limits
    if sign[:1] in (">", "≥"):
        return True if value >= high else False if value >= low and high == _ENDLESS else None
    if sign[:1] in ("<", "≤"):
        return True if value <= low else False if value <= high and low <= 0 else None
    return not low <= value <= high


def _limits(limits: Members, quantity: Members) -> tuple[Decimal, Decimal] | None:
    """The ends of a range, if it has one and is in the unit of ``quantity``."""
    ends = [next(iter(json_objects([limits.get(name)])), {}) for name in ("low", "high")]
    low, high = (decimal_of(each.get("value")) for each in ends)
    if low is None and high is None:
        text = normalised(limits.get("text")).strip("()[]")
        if found := _BETWEEN.fullmatch(text):
            low, high = _decimal(found[1]), _decimal(found[2])
        elif (found := _BOUND.fullmatch(text)) and found[1]:
            low, high = (None, _decimal(found[2]))[:: 1 if found[1][0] in "<≤" else -1]
        else:
            return None
        ends = [{"unit": found[3]} if found[3] else {}]
    named = ((end, key) for end in ends for key in ("code", "unit") if key in end.keys() & quantity)
    if any(normalised(end[key]) != normalised(quantity[key]) for end, key in named):
        return None
    return -_ENDLESS if low is None else low, _ENDLESS if high is None else high


def _decimal(text: str) -> Decimal:
    return Decimal(text.replace(",", "."))
