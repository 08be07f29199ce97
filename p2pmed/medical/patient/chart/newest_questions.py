"""Answers a program's questions about the newest records of its own types."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING

from p2pmed.errors import InvalidArgument
from p2pmed.functions.completeness import reasons_from
from p2pmed.medical.fhir.display.stored_summary import describe_person
from p2pmed.medical.fhir.json import json_members_of
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.patient.chart.answers import NewestMatch, NewestMatches, NewestRecord
from p2pmed.medical.patient.chart.index import CLOSED, ChartIndex
from p2pmed.medical.patient.chart.newest_records import (
    asked_terms,
    newest_records,
    record_terms,
    written_time,
)
from p2pmed.medical.patient.chart.sources import FactState
from p2pmed.medical.patient.search import RecordFound, listed_details
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.medical.record.typed.record_types import RecordType, require_declaration
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.medical.patient.chart.context import ChartsContext
    from p2pmed.medical.patient.chart.service import OpenedChart


async def find[T](
    node: ChartsContext, wanted: type[T], where: object, limit: int, cursor: str
) -> NewestMatches[T]:
    """List the patients whose newest record of a type matches, for ``charts.find_newest``."""
    declared = require_declaration(wanted)
    if not isinstance(where, Mapping | None):
        raise InvalidArgument.of("where", say("expected {0}", '{"field": value}'))
    terms = [*asked_terms(declared, where or {})]

    def has_all_terms(found: RecordFound) -> bool:
        return record_terms(json_members_of(found.text.encode())).issuperset(terms)

    index = await ChartIndex.opened(node)
    page = await index.page(terms[:1], limit, cursor, by_person=True, only=has_all_terms)
    records = [_written_last(node, each) for each in page.groups]
    details = await listed_details(node, [each.patient for each in records])
    matches = [
        _match(node, declared, each, details.get(each.patient, b"{}"))
        async for each in node.desk.paced(records)
    ]
    return NewestMatches(
        patients=tuple(matches),
        more=bool(page.cursor),
        cursor=page.cursor,
        incomplete_because=reasons_from(closed=index.has(CLOSED)),
    )


def _written_last(node: ChartsContext, matches: Sequence[RecordFound]) -> RecordFound:
    """Of a person's matching records, the one that ``charts.newest`` would prefer."""

    def age(found: RecordFound) -> tuple[object, int]:
        entry = node.find(found.record)
        members = json_members_of(found.text.encode())
        return written_time(members), entry.envelope.hlc if entry else 0

    return max(matches, key=age) if len(matches) > 1 else matches[0]


def _match[T](
    node: ChartsContext, declared: RecordType[T], found: RecordFound, details: bytes
) -> NewestMatch[T]:
    who = describe_person(details)
    return NewestMatch(
        patient=found.patient,
        person=linked_pseudonyms(node.state(), found.patient),
        name=who["name"],
        birth_date=who["birth_date"],
        gender=who["gender"],
        died=who["died"],
        record=found.record,
        day=found.day,
        typed=declared.read(json_members_of(found.text.encode()), found.patient),
        is_sure=found.standing.is_sure,
        restricted=found.restricted,
    )


def of_patient[T](opened: OpenedChart, declared: RecordType[T]) -> NewestRecord[T]:
    """Return one patient's newest record of a type, for ``charts.newest``."""
    newest = newest_records(opened).get(declared.name)
    if newest is None:
        return NewestRecord(state=FactState.CLOSED if opened.has_closed else FactState.UNKNOWN)
    item = newest.items[0]
    members = opened.said.members[item.id]
    return NewestRecord(
        state=FactState.KNOWN if newest.is_sure and not opened.is_partial else FactState.MAYBE,
        typed=declared.read(members, item.patient),
        record=item.id,
        day=occurred_day(members),
        restricted=item.is_restricted,
    )
