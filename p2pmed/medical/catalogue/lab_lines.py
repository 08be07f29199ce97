"""Split a typed line such as ``K 7.2`` into a test's name and its result. Pure.

Saving a line, offering suggestions for it and applying one all use this split.
"""

from __future__ import annotations

import re
from typing import Final

from p2pmed.medical.catalogue.lookup import ConceptCatalogue
from p2pmed.medical.catalogue.proposals import proposed_test
from p2pmed.medical.catalogue.results import LabResult, lab_result_of, parse_lab_result

_VALUE: Final = re.compile(
    r"(?<![\d.,/-])(?<!\d:)(?:(?<![A-Za-z])|(?=\d+[.,]\d))(?P<bound>[<>]=? ?)?(?P<whole>\d+)"
    r"(?P<decimals>[.,]\d+)? ?(?:(?P<unit>[^\s/]*[^\s\d/]/|×10)|(?P<percent>%)|(?P<end>$))?"
)
"""Matches a separate number and what follows it, but not the digits in B12 or 19-9."""
_NUMBERED: Final = re.compile(r"(?i)(?:^|\W)(?:ca|covid|hpv|il|ki|b|chem|factor|type|day|week)$")
"""Matches the end of a test name that a number continues, as in CA 125; model-made."""


def read_lab_line(catalogue: ConceptCatalogue, line: str) -> LabResult:
    """Read a line as a test, with its result if the line surely holds one."""
    test = parse_lab_result(catalogue, line)
    name, said, is_sure = value_in_name(catalogue, test)
    return lab_result_of(catalogue, name, said) if is_sure else test


def value_in_name(catalogue: ConceptCatalogue, test: LabResult) -> tuple[str, str, bool]:
    """Split a pending test's text into a name and a value, and say whether the value is certain.

    It is certain if it has a concentration's unit or a bound such as ``<``, or if it follows the
    name of a test that has units. The name keeps the catalogue row that was picked for the text.
    """
    if test.said or lab_result_of(catalogue, test.words).row:
        return "", "", False
    picked = f" (#{test.row.id})" if test.row else ""
    name, said, is_sure = _split_at_value(catalogue, test.words)
    return name + picked, said, is_sure


def _split_at_value(catalogue: ConceptCatalogue, words: str) -> tuple[str, str, bool]:
    for value in _VALUE.finditer(words):
        name, said = words[: value.start()].strip(" :："), words[value.start() :]
        is_number = value["decimals"] or value["percent"] or value["end"] is not None
        is_sure = value["unit"] or value["bound"] or (is_number and _is_measured(catalogue, name))
        if name and (is_sure or (is_number and not _goes_on_with_name(name, value))):
            return name, said, bool(is_sure)
    return "", "", False


def _is_measured(catalogue: ConceptCatalogue, name: str) -> bool:
    test = lab_result_of(catalogue, name)
    row = test.row or proposed_test(catalogue, test).row
    return bool(row and row.units)


def _goes_on_with_name(name: str, number: re.Match[str]) -> bool:
    """Whether a number is part of the test's name, as in Sputum 2 or CA 125."""
    is_whole = not (number["decimals"] or number["percent"])
    return is_whole and (len(number["whole"]) == 1 or _NUMBERED.search(name) is not None)
