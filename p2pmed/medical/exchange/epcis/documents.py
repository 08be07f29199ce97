"""EPCIS documents as programs send them, and as they are given out.

Rule: an event leaves a document with all that it needs to stand alone: its own context. Numbers
keep their digits.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from decimal import Decimal
from typing import Any, Final

import msgspec

from p2pmed.functions.arguments import count_values
from p2pmed.medical.exchange.epcis.contexts import GS1_CONTEXT, merged
from p2pmed.medical.exchange.epcis.dialects import add_zone, respell
from p2pmed.medical.exchange.epcis.event_hash import event_hash
from p2pmed.medical.exchange.epcis.from_xml import document_from_xml
from p2pmed.medical.exchange.epcis.identifiers import canonical
from p2pmed.medical.exchange.epcis.members import JSON_LD_CONTEXT, EpcisFieldError, uri
from p2pmed.medical.exchange.epcis.schema import check_document, check_event, check_master_data
from p2pmed.medical.exchange.epcis.vocabulary import EVENT_TYPES, word
from p2pmed.sentences import say
from p2pmed.values import Value, field

MASTER_DATA: Final = "EPCISMasterData"
"""What a list of vocabularies is called that is kept like an event."""
DEPTH_MAX: Final = 32
EVENTS_MAX: Final = 2_000
"""Of one document."""
VALUES_MAX: Final = 1_000_000
"""Of JSON, counted by its commas and opening brackets before it is read."""
CONTEXT_BYTES_MAX: Final = 64 * 1024
"""Of a document's context: each of its events gets a copy."""
_ENCODER: Final = msgspec.json.Encoder(decimal_format="number")
_DECODER: Final = msgspec.json.Decoder(float_hook=Decimal)


class TooLarge(EpcisFieldError):
    """A document is beyond a bound."""


class Document(Value, kw_only=True):
    """What was sent, event by event."""

    events: tuple[Mapping[str, Any], ...]
    """Those that are as they should be, each with its context."""
    faults: tuple[EpcisFieldError, ...] = ()
    """Of the others."""
    vocabularies: list[Any] = field(default_factory=list)
    """Master data of places and products."""


def as_json(value: Any) -> bytes:
    """JSON, numbers with the digits that they came with."""
    return _ENCODER.encode(value)


def from_json(raw: bytes) -> Any:
    """The value. Raises ``EpcisFieldError``."""
    try:
        return _DECODER.decode(raw)
    except (msgspec.DecodeError, ValueError, RecursionError, ArithmeticError) as error:
        said = str(error).partition(" (")[0].removeprefix("JSON is ")
        raise EpcisFieldError(
            say("JSON: {0}", said), hint="a document in XML begins with <"
        ) from None


def read_document(raw: bytes, *, xml: bool = False) -> Document:
    """What a program sent: a document, or one event by itself. Raises ``EpcisFieldError`` if it is
    neither; events of a document that are not as they should be are told beside the others.
    """
    if not xml and count_values(raw) > VALUES_MAX:
        raise TooLarge(say("more than {0} values", VALUES_MAX), hint="send it in parts")
    document = document_from_xml(raw) if xml else from_json(raw)
    if isinstance(document, dict | list):
        _check_depth(document)
    if isinstance(document, dict) and "epcisBody" not in document and _is_event(document):
        respell(document, is_xml=False)
        check_event(document)
        return Document(events=(as_single_document(document, None),))
    add_zone(document, "creationDate", "Z")  # it is not kept
    check_document(document)
    body, at = document["epcisBody"], "epcisBody.eventList"
    vocabularies = document.get("epcisHeader", {}).get("epcisMasterData", {})
    if "queryResults" in body:
        body, at = (
            body["queryResults"]["resultsBody"],
            "epcisBody.queryResults.resultsBody.eventList",
        )
        vocabularies = body
    if len(body["eventList"]) > EVENTS_MAX:
        raise TooLarge(say("more than {0} events", EVENTS_MAX), hint="send them in parts")
    if len(as_json(document.get(JSON_LD_CONTEXT))) > CONTEXT_BYTES_MAX:
        raise TooLarge(say("more than {0} bytes", CONTEXT_BYTES_MAX), hint=JSON_LD_CONTEXT)
    events, faults = [], []
    for number, event in enumerate(body["eventList"]):
        try:
            respell(event, is_xml=xml)
            check_event(event, f"{at}[{number}]")
            events.append(as_single_document(event, document.get(JSON_LD_CONTEXT)))
        except EpcisFieldError as fault:
            faults.append(fault)
    return Document(
        events=tuple(events),
        faults=tuple(faults),
        vocabularies=vocabularies.get("vocabularyList", []),
    )


def read_kept(raw: bytes) -> dict[str, Any]:
    """An event or master data as the ledger has it: any member's program may have written it.

    Raises ``EpcisFieldError``.
    """
    kept = from_json(raw)
    if isinstance(kept, dict | list):
        _check_depth(kept)
    if isinstance(kept, dict) and kept.get("type") == MASTER_DATA:
        check_master_data(kept.get("vocabularyList"), "vocabularyList")
        return kept
    check_event(kept)
    uri(kept.get("eventID"), "eventID")
    return dict(kept)


def _is_event(document: Mapping[str, Any]) -> bool:
    return document.get("type") in EVENT_TYPES or "eventTime" in document


def _check_depth(value: Any, depth: int = 0) -> None:
    if depth > DEPTH_MAX:
        raise EpcisFieldError.of("document", "objects lie too deep within each other")
    for each in value.values() if isinstance(value, dict) else value:
        if isinstance(each, dict | list):
            _check_depth(each, depth + 1)


def as_single_document(event: Mapping[str, Any], context: Any) -> dict[str, Any]:
    """An event with the context of its document, and an id."""
    whole, _ = merged([event.get(JSON_LD_CONTEXT), context])
    alone = {
        JSON_LD_CONTEXT: whole,
        **{name: _with_json_terms(each) for name, each in event.items() if name != JSON_LD_CONTEXT},
    }
    return alone if "eventID" in alone else {**alone, "eventID": event_hash(alone)}


def _with_json_terms(value: Any) -> Any:
    """GS1's words as JSON has them; XML has URNs."""
    if isinstance(value, str):
        return word(value) if value.startswith("urn:epcglobal:cbv:") else value
    if isinstance(value, list):
        return list(map(_with_json_terms, value))
    if isinstance(value, dict):
        return {name: _with_json_terms(each) for name, each in value.items()}
    return value


def master_data(vocabularies: list[Any]) -> dict[str, Any]:
    """Vocabularies, to be kept like an event. Raises ``EpcisFieldError``."""
    check_master_data(vocabularies, "vocabularyList")
    return {JSON_LD_CONTEXT: [GS1_CONTEXT], "type": MASTER_DATA, "vocabularyList": vocabularies}


# --- giving out ----------------------------------------------------------------------------


def query_document(
    events: Sequence[Mapping[str, Any]], *, created: str, query: str, subscription: str = ""
) -> dict[str, Any]:
    """The answer to a query. Contexts stand at its head, or at each event where two disagree."""
    context, agree = merged(event.get(JSON_LD_CONTEXT) for event in events)
    listed = list(map(dict, events))
    if agree:
        listed = [_without_context(event) for event in events]
    else:
        context = [GS1_CONTEXT]
    return {
        JSON_LD_CONTEXT: context,
        "type": "EPCISQueryDocument",
        "schemaVersion": "2.0",
        "creationDate": created,
        "epcisBody": {
            "queryResults": {
                **({"subscriptionID": subscription} if subscription else {}),
                "queryName": query,
                "resultsBody": {"eventList": listed},
            }
        },
    }


def events_of(document: Mapping[str, Any]) -> Sequence[Mapping[str, Any]]:
    """Events of a query's answer."""
    results = document["epcisBody"]["queryResults"]["resultsBody"]
    found: list[Mapping[str, Any]] = results["eventList"]
    return found


def _without_context(event: Mapping[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in event.items() if name != JSON_LD_CONTEXT}


def as_links(value: Any) -> Any:
    """The same with GS1 Digital Links in the place of EPC URNs."""
    if isinstance(value, str):
        return canonical(value) if value.startswith("urn:epc:") else value
    if isinstance(value, list):
        return [as_links(each) for each in value]
    if isinstance(value, dict):
        return {name: as_links(each) for name, each in value.items()}
    return value
