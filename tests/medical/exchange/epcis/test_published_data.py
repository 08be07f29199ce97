"""What others published: OpenEPCIS' documents, GS1's schema, and the vectors of event hash ids."""

from __future__ import annotations

from itertools import chain
from pathlib import Path
from typing import Any

import pytest
from published import DATA

from p2pmed.medical.exchange.epcis.documents import (
    as_json,
    from_json,
    query_document,
    read_document,
)
from p2pmed.medical.exchange.epcis.event_hash import event_hash
from p2pmed.medical.exchange.epcis.members import EpcisFieldError
from p2pmed.medical.exchange.epcis.schema import check_document, check_event
from p2pmed.medical.exchange.epcis.to_xml import xml_document

FILES = sorted(each for each in (DATA / "openepcis").rglob("*.*") if each.is_file())
VECTORS = sorted((DATA / "epcis-event-hash").glob("*.hashes"))
TOLERATED = {
    "AggregationEvent_with_persistentDisposition.json",
    "GS1_US_Pharma_Example_2_2_1_1.epcis20.json",
    "SensorData_with_combined_events.json",
    "TransactionEvent_with_userExtensions.json",
}
"""Documents in use that GS1's schema refuses; the docstring of ``schema.py`` says why."""
IGNORED = {"example:testField1", "example:testField2"}
"""Fields that two of the vectors were made without, as their names say."""

pytestmark = pytest.mark.skipif(not FILES, reason="no EPCIS sample data; set P2PMED_DATA")


def test_valid_documents_are_read_and_invalid_ones_refused() -> None:
    """A refusal begins with the place of what is wrong."""
    for file in FILES:
        raw, invalid = file.read_bytes(), "Invalid" in file.parts
        try:
            document = read_document(raw, xml=file.suffix == ".xml")
            faults = document.faults
        except EpcisFieldError as fault:
            faults = (fault,)
        assert bool(faults) == invalid, (file.name, list(map(str, faults)))
        assert all(": " in str(fault) for fault in faults)


def test_events_are_the_same_after_a_journey_through_xml() -> None:
    """By their hash ids."""
    for file in FILES:
        if "Invalid" in file.parts:
            continue
        events = read_document(file.read_bytes(), xml=file.suffix == ".xml").events
        told = query_document(events, created="2026-03-01T10:00:00Z", query="all")
        back = read_document(xml_document(told), xml=True)
        assert list(map(event_hash, back.events)) == list(map(event_hash, events)), file.name


def test_the_tables_say_what_gs1_s_schema_says() -> None:
    """Also of documents with a member changed: every kind of value at every place."""
    jsonschema_rs = pytest.importorskip("jsonschema_rs", reason="comes with schemathesis")
    schema = from_json((DATA / "gs1-epcis" / "EPCIS-JSON-Schema.json").read_bytes())
    judge = jsonschema_rs.validator_for(schema, validate_formats=True)
    compared, seen = 0, set()
    for file in FILES:
        if file.suffix != ".json" or file.name in TOLERATED or "Queries" in file.parts:
            continue
        whole = from_json(file.read_bytes())
        for changed in chain([whole], spoiled(whole, seen)):
            plain = from_json(as_json(changed))
            assert ours(changed) == judge.is_valid(floats(plain)), (file.name, changed)
            compared += 1
    assert compared > 1_000


def ours(document: Any) -> bool:
    try:
        if "epcisBody" not in document:
            check_event(document)
            return "@context" in document
        check_document(document)
        body = document["epcisBody"]
        for event in body.get("eventList") or body["queryResults"]["resultsBody"]["eventList"]:
            check_event(event)
    except EpcisFieldError:
        return False
    return True


def floats(value: Any) -> Any:
    if isinstance(value, dict):
        return {name: floats(each) for name, each in value.items()}
    if isinstance(value, list):
        return [floats(each) for each in value]
    return float(value) if hasattr(value, "as_tuple") else value


def spoiled(document: dict[str, Any], seen: set[Any]) -> Any:
    """The document once for each member of its events and each value in its place; a member of a
    type of events once in all documents.
    """
    body = document.get("epcisBody", {})
    results = body.get("queryResults", {}).get("resultsBody", {})
    for event in body.get("eventList") or results.get("eventList", [document]):
        for holder, *path in list(members(event)):
            name, key = path[-1], (event["type"], *path)
            if key in seen or (name in ("type", "exception") and len(path) > 1):
                continue  # quantities have other names in use
            seen.add(key)
            before = holder[name]
            for other in ("shipping", "urn:x:y", "K", 5, [], {}, None, True):
                holder[name] = other
                yield document
            del holder[name]
            yield document
            holder[name] = before


def members(value: Any, *path: str) -> Any:
    """What holds each member, and the names that lead there."""
    for name, each in value.items() if isinstance(value, dict) else ():
        if ":" not in name and name != "@context":
            yield value, *path, name
            for inner in each if isinstance(each, list) else [each]:
                yield from members(inner, *path, name)


@pytest.mark.parametrize("file", VECTORS, ids=lambda file: file.stem)
def test_hash_ids_equal_the_published_ones(file: Path) -> None:
    """Of JSON and of XML, which say the same."""
    wanted, seen = file.read_text().split(), 0
    for kind in (".jsonld", ".xml"):
        source = file.with_suffix(kind)
        if source.exists():
            document = read_document(source.read_bytes(), xml=kind == ".xml")
            ignored = IGNORED if "IgnoreFields" in file.name else ()
            assert [event_hash(event, ignored) for event in document.events] == wanted
            seen += 1
    assert seen
