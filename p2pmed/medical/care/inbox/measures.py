"""Compares a result with what its sender says of it: flags, a range, or a word such as positive.

Pure. ``None`` always means that nothing could be compared, which is not the same as normal.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final

from p2pmed.medical.care.inbox.answers import InboxUrgency
from p2pmed.medical.catalogue import shipped_catalogue
from p2pmed.medical.catalogue.results import answers_in
from p2pmed.medical.fhir.display.codes import concept_text
from p2pmed.medical.fhir.display.parts import json_objects
from p2pmed.medical.fhir.reference_ranges import CRITICAL, is_out_of_range, normalised, words_of

Members = Mapping[str, Any]

NORMAL: Final = frozenset({"N", "NEG", "ND", "NR", "S", "-", "NORMAL", "正常", "阴性"})


def judged(part: Members) -> InboxUrgency | None:
    """The gravest that the flags and the value of an Observation, or of a component, say."""
    found = [*_flags(part)]
    found += (
        InboxUrgency.ABNORMAL if is_out else InboxUrgency.RESULT
        for is_out in (is_out_of_range(part), _is_positive(part))
        if is_out is not None
    )
    return min(found, key=lambda each: each.rank, default=None)


def _flags(part: Members) -> Iterator[InboxUrgency]:
    """A flag that is not known to mean normal was raised for a reason."""
    for flag in json_objects(part.get("interpretation")):
        words = words_of(flag)
        if any(map(CRITICAL.search, words)):
            yield InboxUrgency.CRITICAL
        elif words:
            yield InboxUrgency.ABNORMAL if NORMAL.isdisjoint(words) else InboxUrgency.RESULT


def _is_positive(part: Members) -> bool | None:
    coded = part.get("valueCodeableConcept")
    said = normalised(part.get("valueString") or concept_text(coded))
    rows = [
        *filter(None, [shipped_catalogue().row_in(coded, ("result",))]),
        *answers_in(shipped_catalogue(), said),
    ]
    names = {each.id for each in rows}
    if any(each in ("positive", "trace") or each.endswith("-plus") for each in names):
        return True
    expected = [normalised(each.get("text")) for each in json_objects(part.get("referenceRange"))]
    return False if names & {"negative", "none"} or (said and said in expected) else None
