"""Find the clinic's own results that answer a test which somebody else ordered. Pure.

Rule: an order is answered by the results of its test on the first day that has one, if they were
written after it. So history answers nothing, and neither does next year's result.
"""

from __future__ import annotations

from collections.abc import Container, Iterator, Mapping, Sequence
from typing import Any, Final, NamedTuple

from p2pmed.functions.views import OpenedRecord, Row
from p2pmed.medical.care.inbox.unshown import is_result
from p2pmed.medical.catalogue import is_lab_test, lab_result_in, shipped_catalogue
from p2pmed.medical.fhir.common_elements import resource_status
from p2pmed.medical.fhir.json import json_members_of
from p2pmed.medical.fhir.observations import observations_in
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.fhir.subject import names_own_patient
from p2pmed.medical.record.attendance import writer_name

TABLES: Final = {
    "inbox_test": (
        "kind TEXT, name TEXT, original TEXT, keys TEXT, day TEXT, writer TEXT, written_ms INT"
    ),
    "inbox_answer": "name TEXT, written_ms INT",
}


class OwnTest(NamedTuple):
    """A row of ``inbox_test``."""

    kind: str
    """``order``; ``result``; or ``amended``, a result in place of another writer's record."""
    name: str
    original: str
    keys: str
    """Its ``keys_of_test``, one on a line."""
    day: str
    writer: str
    written_ms: int


def is_pending(members: Mapping[str, Any]) -> bool:
    """Whether a resource is a test that was ordered here, and has no result yet."""
    is_ordered = is_lab_test(members) and resource_status(members) == "registered"
    return is_ordered and names_own_patient(members)


def keys_of_test(members: Mapping[str, Any]) -> set[str]:
    """The codes and names of a resource's tests: two of the same test share one."""
    tests = [lab_result_in(shipped_catalogue(), each) for each in observations_in(members)]
    rows = (f"#{each.row.id}" for each in tests if each.row)
    names = (" ".join(each.words.casefold().split()) for each in tests)
    return {*rows, *names, *(code for each in tests for code in each.codes)} - {""}


def view_rows(record: OpenedRecord) -> Iterator[Row]:
    """Yield the index row of one of this clinic's pending tests or results."""
    if not record.ours or "/" in record.type or b'"laboratory"' not in record.raw:
        return
    if is_pending(members := json_members_of(record.raw)):
        kind = "order"
    elif is_result(members):
        kind = "result" if record.first_writer == record.writer else "amended"
    else:
        return
    names, keys = (record.id.hex(), record.original.hex()), "\n".join(sorted(keys_of_test(members)))
    writer = writer_name(record.writer)
    yield "inbox_test", kind, *names, keys, occurred_day(members), writer, record.written_ms


def answers(rows: Sequence[Row], seen: Container[str]) -> list[OwnTest]:
    """One person's results that need *Seen* for the sake of their order, or have had it."""
    tests = [*map(OwnTest._make, rows)]
    found = {each for each in tests if each.kind == "amended"}
    for order in (each for each in tests if each.kind == "order"):
        found.update(_answers_by_others(order, tests))
    # One that was seen stays so when it is only coded.
    return sorted(e for e in found if e.original == e.name or e.original not in seen)


def _answers_by_others(order: OwnTest, tests: Sequence[OwnTest]) -> list[OwnTest]:
    results = [each for each in tests if _may_answer(each, order)]
    first = min((each.day for each in results), default="")
    return [each for each in results if each.day == first and each.writer != order.writer]


def _may_answer(result: OwnTest, order: OwnTest) -> bool:
    is_later = result.written_ms >= order.written_ms and result.day >= order.day
    shared = {*result.keys.splitlines()} & {*order.keys.splitlines()}
    return result.kind != "order" and is_later and bool(shared)
