"""The answer to a query in XML of EPCIS 2.0, for programs that do not read JSON.

Rule: an event that comes back through ``from_xml.py`` has the same hash id. What XML cannot say, a
name with a space for one, is refused and not left out.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import Any, Final
from xml.sax.saxutils import escape, quoteattr

from p2pmed.errors import InvalidTransaction
from p2pmed.medical.exchange.epcis.contexts import expanded, prefixes
from p2pmed.medical.exchange.epcis.from_xml import ITEMS
from p2pmed.medical.exchange.epcis.members import JSON_LD_CONTEXT
from p2pmed.medical.exchange.epcis.vocabulary import EVENT_TYPES, MEASUREMENTS, SENSOR_ALERTS, urn
from p2pmed.sentences import say

HEAD: Final = ("eventTime", "recordTime", "eventTimeZoneOffset", "eventID", "errorDeclaration")
TAIL: Final = (
    "sourceList",
    "destinationList",
    "sensorElementList",
    "persistentDisposition",
    "ilmd",
)
STEP: Final = ("bizStep", "disposition", "readPoint", "bizLocation")
BILLS: Final = "bizTransactionList"
ORDER: Final[Mapping[str, Sequence[str]]] = {
    "ObjectEvent": ("epcList", "action", *STEP, BILLS, "quantityList"),
    "AggregationEvent": ("parentID", "childEPCs", "action", *STEP, BILLS, "childQuantityList"),
    "AssociationEvent": ("parentID", "childEPCs", "childQuantityList", "action", *STEP, BILLS),
    "TransactionEvent": (BILLS, "parentID", "epcList", "action", *STEP, "quantityList"),
    "TransformationEvent": (
        *("inputEPCList", "inputQuantityList", "outputEPCList", "outputQuantityList"),
        *("transformationID", *STEP, BILLS),
    ),
}
"""As the XML schema has it; extensions come last."""
PARTS: Final[Mapping[str, Sequence[str]]] = {
    "errorDeclaration": ("declarationTime", "reason", "correctiveEventIDs"),
    "persistentDisposition": ("unset", "set"),
    "quantityElement": ("epcClass", "quantity", "uom"),
    "sensorElement": ("sensorMetadata", "sensorReport"),
}
ATTRIBUTES: Final = frozenset({"sensorMetadata", "sensorReport"})
"""Elements whose members are attributes."""
FAMILIES: Final = {
    "bizStep": "bizstep",
    "disposition": "disp",
    "set": "disp",
    "unset": "disp",
    "reason": "er",
    "component": "comp",
    "bizTransaction": "btt",
    "source": "sdt",
    "destination": "sdt",
}
MEASURED: Final = ("type", "exception")
KNOWN: Final = MEASUREMENTS | SENSOR_ALERTS
PARTIES: Final = ("bizTransaction", "source", "destination")
"""With their type beside them."""
_PREFIX: Final = re.compile(r'(?:[</ ]|(?:type|exception)=")([\w.-]+):[\w.-]+[ =>/"]')
"""Of names, and of what sensors measure."""
_NAME: Final = re.compile(r"\A(?:[^\W\d][\w.-]*:)?[^\W\d][\w.-]*\Z")


def xml_document(document: Mapping[str, Any]) -> bytes:
    """A query document in XML. Raises ``InvalidTransaction`` for what XML cannot say."""
    results = document["epcisBody"]["queryResults"]
    events = results["resultsBody"]["eventList"]
    reported = "".join(_event(each, document[JSON_LD_CONTEXT]) for each in events)
    subscription = results.get("subscriptionID", "")
    name = f"<subscriptionID>{escape(subscription)}</subscriptionID>" if subscription else ""
    return (
        '<?xml version="1.0" encoding="UTF-8"?>\n'
        '<epcisq:EPCISQueryDocument xmlns:epcisq="urn:epcglobal:epcis-query:xsd:2"'
        f' schemaVersion="2.0" creationDate={quoteattr(document["creationDate"])}><EPCISBody>'
        f"<epcisq:QueryResults><queryName>{escape(results['queryName'])}</queryName>"
        f"{name}<resultsBody><EventList>{reported}</EventList>"
        "</resultsBody></epcisq:QueryResults></EPCISBody></epcisq:EPCISQueryDocument>"
    ).encode()


def _event(event: Mapping[str, Any], context: Any) -> str:
    kind = event["type"]
    if kind not in EVENT_TYPES:
        raise InvalidTransaction(
            say("{0}: XML has no such type of events", kind), hint="ask for JSON"
        )
    known = prefixes(event.get(JSON_LD_CONTEXT, context))
    order = (*HEAD, "certificationInfo", *ORDER[kind], *TAIL)
    inner = "".join(_members(event, order, known, {JSON_LD_CONTEXT, "type"}))
    used = dict.fromkeys(_PREFIX.findall(inner))
    spaces = "".join(f" xmlns:{each}={quoteattr(known[each])}" for each in used if each in known)
    return f"<{kind}{spaces}>{inner}</{kind}>"


def _members(
    said: Mapping[str, Any],
    order: Iterable[str],
    known: Mapping[str, str],
    left_out: Collection[str] = (),
) -> Iterator[str]:
    names = [name for name in order if name in said]
    for name in (*names, *(each for each in said if each not in names and each not in left_out)):
        yield from _element(name, said[name], known)


def _element(name: str, value: Any, known: Mapping[str, str]) -> Iterator[str]:
    if not _NAME.match(name) or (":" in name and not expanded(name, known)[0]):
        raise InvalidTransaction(say("{0}: no name in XML", name[:64]), hint="ask for JSON")
    if isinstance(value, list) and name in ITEMS:
        inner = "".join(text for each in value for text in _element(ITEMS[name], each, known))
        yield f"<{name}>{inner}</{name}>"
    elif isinstance(value, list):
        for each in value:
            yield from _element(name, each, known)
    elif name in PARTIES:
        kind = f" type={quoteattr(urn(value['type'], FAMILIES[name]))}" if "type" in value else ""
        yield f"<{name}{kind}>{escape(str(value[name]))}</{name}>"
    elif isinstance(value, Mapping) and name in ATTRIBUTES:
        yield f"<{name}{''.join(_attributes(value, known))}/>"
    elif isinstance(value, Mapping):
        yield f"<{name}>{''.join(_members(value, PARTS.get(name, ()), known))}</{name}>"
    elif value is not None:
        yield f"<{name}>{escape(_text(name, value))}</{name}>"


def _attributes(said: Mapping[str, Any], known: Mapping[str, str]) -> Iterator[str]:
    for name, value in said.items():
        if isinstance(value, list | dict) or not _NAME.match(name):
            raise InvalidTransaction(
                say("{0}: XML cannot say it here", name[:64]), hint="ask for JSON"
            )
        text = _text(name, value)
        text = f"gs1:{text}" if name in MEASURED and text in KNOWN else text
        yield f" {name}={quoteattr(text)}"


def _text(name: str, value: Any) -> str:
    text = str(value).lower() if isinstance(value, bool) else str(value)
    return urn(text, FAMILIES[name]) if name in FAMILIES else text
