"""Finds the latest result of each test, and the results that are not yet coded. Pure.

Rule: a doubt never clears. A result that is dated ahead, or whose specimen is unclear, can only
make the latest one worse. One of another specimen is not that test at all.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from datetime import date, timedelta
from fractions import Fraction
from typing import Any, Final

from p2pmed.medical.catalogue import (
    ConceptCatalogue,
    LabResult,
    is_lab_test,
    lab_result_in,
    shipped_catalogue,
)
from p2pmed.medical.catalogue.results import TEST_KINDS, answers_in, number_in_words, unparted_test
from p2pmed.medical.fhir.common_elements import quantity_of
from p2pmed.medical.fhir.display.parts import text_or_empty
from p2pmed.medical.fhir.display.specimens import SpecimenKind, specimen_kind, specimen_of
from p2pmed.medical.fhir.display.values import choice_text
from p2pmed.medical.fhir.repeats import caching_by_resource
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.fhir.whole_reports import has_unread_fields
from p2pmed.medical.patient.chart.sources import SourceRecord, resource_moment_ms
from p2pmed.values import Redacted, Value, replace

RECENT_DAYS: Final = 365
"""An older result still warns, and clears nothing."""
REPEAT_MS: Final = 3_600_000
"""Results within this interval of each other may come from one sample."""
BELOW: Final = Fraction(999, 1_000)
"""What is less than a limit is not the limit."""
_BEYOND: Final = {"<": BELOW, ">": 1 / BELOW}
LOW_IS_WORSE: Final = frozenset({"egfr", "haemoglobin", "platelets", "cd4-count"})
UNNAMED: Final = "?"
"""In place of a test's id: its name is no row's. An empty id is that of *Other test*."""
_OF_A_LABORATORY: Final = re.compile(r"(?i)/.?l\b|ml/min|inr|ratio|^1$")


class Measured(Redacted, kw_only=True):
    """A number, and when it was measured."""

    value: Fraction
    day: str
    clears: bool = True
    """Whether it can clear a check: recent, not in doubt, and no mere bound such as "under 60"."""
    may_be_outdated: bool = False
    """A result under an unknown code, which is no older, may be of the same test."""
    in_other_units: tuple[tuple[str, float], ...] = ()
    """If it came without a unit: each other one that may be meant, and the value then."""
    comparator: str = ""
    moment_ms: int = 0
    """When it was measured; 0 if only the day is known."""
    undated: tuple[Fraction, ...] = ()
    """Other results that may be newer: they have no date, or only this one's month or year."""

    @property
    def as_written(self) -> Fraction:
        """The result's number as it was written, without a sign such as ``<``."""
        return self.value / _BEYOND.get(self.comparator, 1)

    def is_newer_than(self, other: Measured) -> bool:
        """Whether this result is from a later day than ``other``, or a later sample that day."""
        if self.day != other.day:
            return self.day > other.day
        return 0 < other.moment_ms < self.moment_ms - REPEAT_MS


class UnreadResult(Redacted, kw_only=True):
    """A recent test result that cannot be interpreted automatically, as when it lacks a code."""

    test: str
    """The id of its row, if that is known."""
    words: str
    day: str
    record: bytes = b""
    is_number: bool = False
    has_unread_fields: bool = False
    """Whether it came with a field that nothing interprets, so that a code would not help."""


class LatestResults(Value, kw_only=True):
    """A patient's latest test results as of one day."""

    latest: Mapping[str, Measured]
    """The latest result by the id of a test's row, in the unit of the starter set."""
    records: Mapping[str, bytes]
    """The record of each result in ``latest``."""
    unread: tuple[UnreadResult, ...]


class _Sample(Redacted):
    day: str
    record: bytes
    observation: Mapping[str, Any]
    result: LabResult


@caching_by_resource()
def results_of(
    observations: Iterable[SourceRecord], today: date, catalogue: ConceptCatalogue
) -> LatestResults:
    """Find the latest result of each test among a chart's ``observations``."""
    since, newest_foreign = str(today - timedelta(RECENT_DAYS)), ""
    numbers, unread = dict[str, list[_Sample]](), list[UnreadResult]()
    for record, members in observations:
        is_laboratory = is_lab_test(members)
        if not (is_laboratory or "category" not in members or _may_be_test(catalogue, members)):
            continue
        result, day = _result(catalogue, members), occurred_day(members)
        is_other = bool(result.row and result.row.id == "other-test")
        test = result.row.id if result.row and not is_other else ""
        if said := _foreign(members, result, is_laboratory=is_laboratory):
            newest_foreign, words = max(newest_foreign, day or str(today)), f"{result.words} {said}"
            if (day or since) >= since and "ml/min" in words.casefold():
                unread.append(UnreadResult(test="egfr", words=words, day=day))
        waits = result.waits or (is_other and not result.codes)
        if result.value is not None:
            numbers.setdefault(test, []).append(_Sample(day, record, members, result))
        elif (
            waits
            and (test or is_laboratory)
            and (day or since) >= since
            and _is_open(members, result)
        ):
            words, test = (
                f"{result.words} {result.said}".strip(),
                test if result.row else _maybe(catalogue, result),
            )
            one = UnreadResult(test=test, words=words, day=day, record=record)
            unread.append(
                replace(
                    one, is_number=_is_number(result), has_unread_fields=has_unread_fields(members)
                )
            )
    chosen = {test: _latest(test, some, today) for test, some in numbers.items()}
    return LatestResults(
        latest={
            test: replace(one, may_be_outdated=bool(newest_foreign) and newest_foreign >= one.day)
            for test, (_, one) in chosen.items()
        },
        records={test: record for test, (record, _) in chosen.items()},
        unread=tuple(unread),
    )


def _maybe(catalogue: ConceptCatalogue, result: LabResult) -> str:
    """The id of the test that an uncoded name may tell a result of, as "eGFR: reduced" does."""
    row = unparted_test(catalogue, result)
    return row.id if row else UNNAMED


def _is_open(members: Mapping[str, Any], result: LabResult) -> bool:
    """Whether a check may need it. The checks compare numbers, and "negative" is none."""
    return _counts(members) and not (result.row is None and _is_negative(result))


def _is_negative(result: LabResult) -> bool:
    if result.said:
        return [each.id for each in answers_in(shipped_catalogue(), result.said)] == ["negative"]
    # Chinese parts no words: 头孢曲松皮试阴性.
    return result.words.endswith(shipped_catalogue().rows["negative"].name("zh"))


def _is_number(result: LabResult) -> bool:
    """A grade such as 2+ is none."""
    number = result.given or number_in_words(result.said)
    return number is not None and "+" not in number.unit


def _may_be_test(catalogue: ConceptCatalogue, members: Mapping[str, Any]) -> bool:
    """Whether an observation may be a test; a quick filter that skips most vital signs."""
    has_no_value = "valueQuantity" not in members and not _has_value(members)
    return has_no_value or catalogue.row_in(members.get("code"), TEST_KINDS) is not None


def _has_value(members: Mapping[str, Any]) -> bool:
    return any(name.startswith("value") for name in members)


def _counts(members: Mapping[str, Any]) -> bool:
    """Whether checks read an observation: not a panel's head, nor another specimen's value."""
    is_head = not members.keys().isdisjoint(("component", "hasMember"))
    if is_head and not _has_value(members):
        return False
    return specimen_kind(specimen_of(members)) is not SpecimenKind.OTHER


def _result(catalogue: ConceptCatalogue, members: Mapping[str, Any]) -> LabResult:
    """In the starter row's unit, which is that of the limits, whichever a county prefers."""
    result = lab_result_in(catalogue, members)
    own = shipped_catalogue().rows.get(result.row.id) if result.row else None
    if own and result.row and own.units[:1] != result.row.units[:1]:
        return lab_result_in(
            shipped_catalogue(), {**members, "code": shipped_catalogue().concept(own, result.words)}
        )
    return result


def _foreign(members: Mapping[str, Any], result: LabResult, *, is_laboratory: bool) -> str:
    """A number that no starter row reads, and that may be of any test; empty for all else.

    Other programs often leave the category out, so only another category excludes one.
    """
    is_read = result.row and result.row.id in shipped_catalogue().rows
    if is_read or (members.get("category") and not is_laboratory) or not _counts(members):
        return ""
    quantity = quantity_of(members) or {}
    unit = text_or_empty(quantity.get("code") or quantity.get("unit"))
    said = f"{quantity.get('value')} {unit}" if quantity else choice_text(members, "value")
    fits = is_laboratory or not unit or _OF_A_LABORATORY.search(unit)
    return said if fits and any(map(str.isdecimal, said)) else ""


def _latest(test: str, samples: Sequence[_Sample], today: date) -> tuple[bytes, Measured]:
    """Choose the worst of the newest sure result and all that may be as new, with its record."""

    def is_sure(each: _Sample) -> bool:
        return each.day <= str(today) and each.result.specimen is not SpecimenKind.UNCLEAR

    def badness(each: _Sample) -> tuple[Fraction, str, bytes]:
        return _value(each.result) * (-1 if test in LOW_IS_WORSE else 1), each.day, each.record

    day = max((each.day for each in samples if is_sure(each)), default="")
    if not any(map(is_sure, samples)):
        day = max((each.day for each in samples if each.day <= str(today)), default="")
    timed = [(resource_moment_ms(each.observation), each) for each in samples if each.day >= day]
    last = max((at for at, each in timed if each.day == day and is_sure(each)), default=0)
    rivals = [each for at, each in timed if not 0 < at < last - REPEAT_MS]
    worst, sign = max(rivals, key=badness), "<" if test in LOW_IS_WORSE else ">"
    is_recent = worst.day >= str(today - timedelta(RECENT_DAYS))
    return worst.record, Measured(
        value=_value(worst.result),
        day=worst.day,
        clears=is_recent and is_sure(worst) and sign not in worst.result.comparator,
        in_other_units=tuple((u, float(e)) for u, e in worst.result.in_other_units().items()),
        comparator=worst.result.comparator,
        moment_ms=resource_moment_ms(worst.observation),
        undated=tuple(_value(e.result) for e in samples if e.day < day and day.startswith(e.day)),
    )


def _value(result: LabResult) -> Fraction:
    return Fraction(result.value or 0) * _BEYOND.get(result.comparator, 1)
