"""Finds a person's newest record of each application type, and its terms in the index. Pure."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping
from hashlib import blake2b
from typing import TYPE_CHECKING, Any, NamedTuple

from p2pmed.errors import InvalidArgument
from p2pmed.medical.fhir.application_records import WRITTEN_URL, extension_value, record_type_name
from p2pmed.medical.fhir.common_elements import resource_status
from p2pmed.medical.fhir.json import decimal_of
from p2pmed.medical.patient.chart.terms import Topic
from p2pmed.medical.record.origins import origin_event_in
from p2pmed.medical.record.timeline import TimelineMark
from p2pmed.medical.record.typed.record_fields import (
    SingleValue,
    comparable,
    stored_fields,
    values_in,
)
from p2pmed.medical.record.typed.record_types import RecordType
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.medical.patient.chart.service import OpenedChart
    from p2pmed.medical.patient.timelines import TimelineItem


class Newest(NamedTuple):
    """The newest record of one type."""

    items: list[TimelineItem]
    """Usually one, but several if a visit has several or corrections conflict; newest first."""
    is_sure: bool
    """False if corrections conflict, or a later entry is unreadable and may be of this type."""


def newest_records(opened: OpenedChart) -> dict[str, Newest]:
    """Return the newest valid record of each type, by the type's name.

    Records are ordered by their own time, and then by when they were written.
    """
    standing = {
        record: members
        for record, members in opened.records
        if record_type_name(members) and resource_status(members) in ("completed", "amended")
    }
    first, by_type = dict[bytes, int](), defaultdict[str, list["TimelineItem"]](list)
    for position, item in enumerate(opened.items if standing else ()):
        first[item.id] = first.get(item.replaces, position)  # a correction does not make it newer
        if item.id in standing:
            by_type[record_type_name(standing[item.id])].append(item)
    return {name: _newest(opened, items, first) for name, items in by_type.items()}


def _newest(opened: OpenedChart, items: list[TimelineItem], first: Mapping[bytes, int]) -> Newest:
    """Pick the newest of one type's records.

    ``first`` has the position in the timeline of each record's first version.
    """
    members = opened.said.members

    def age(item: TimelineItem) -> tuple[object, ...]:
        return item.occurred_ms or 0, written_time(members[item.id]), first[item.id]

    # A laptop knew its earlier correction of a version, so its later one counts, with no conflict.
    by_age = sorted(items, key=age)
    counting = {(first[each.id], each.author): each.id for each in by_age}
    ordered = [e for e in reversed(by_age) if counting[first[e.id], e.author] == e.id]
    last = ordered[0]
    visit = origin_event_in(members[last.id])
    versions = [each for each in ordered if first[each.id] == first[last.id]]
    of_visit = [each for each in ordered if visit and origin_event_in(members[each.id]) == visit]
    is_sure = len(versions) == 1 and not _has_closed_since(opened, last.occurred_ms or 0)
    return Newest(of_visit or versions, is_sure)


def written_time(members: Mapping[str, Any]) -> object:
    """When a record's first version was written, as a number to sort by; 0 if it does not say."""
    return decimal_of(extension_value(members, WRITTEN_URL, "valueDecimal")) or 0


def _has_closed_since(opened: OpenedChart, since_ms: int) -> bool:
    later = (each for each in opened.items if each.recorded_ms >= since_ms)
    return any(each.resource is None and TimelineMark.ERASED not in each.marks for each in later)


def record_terms(members: Mapping[str, Any]) -> set[str]:
    """Return a record's search terms: one for its type, and one for each value of each field."""
    name = record_type_name(members)
    found = {_term(name)}
    for field, stored in stored_fields(members).items():
        found.update(_term(name, field, value) for value in values_in(stored) or ("",))
    return found


def asked_terms(declared: RecordType[Any], where: Mapping[str, object]) -> Iterator[str]:
    """Yield an index term for each field in ``where``, and then one for the record's type."""
    for name, value in where.items():
        field = declared.fields.get(name)
        if field is None:
            hint = say("one of {0}", ", ".join(declared.fields))
            raise InvalidArgument.of("where", say("no such field"), hint=hint)
        is_empty_list = field.container is not None and value in ((), [])
        yield _term(declared.name, name, "" if is_empty_list else field.checked(value))
    yield _term(declared.name)


def _term(name: str, field: str = "", value: SingleValue = "") -> str:
    """Make a search term for the index. It is a hash, since a value may be a long text."""
    text = repr((name, field, comparable(value)))
    return f"{Topic.NEWEST} {blake2b(text.encode(), digest_size=16).hexdigest()}"
