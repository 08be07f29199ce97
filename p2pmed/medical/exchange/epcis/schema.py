"""The members that an EPCIS 2.0 document may have, and what each may hold.

Rule of this file: a fault names the member, as ``epcisBody.eventList[0].quantityList[1].quantity``.
The tables say the same as GS1's own JSON Schema; a test compares them. A member
that the standard does not have is an extension, and its name an address or begins with a prefix.

Four things are taken that the JSON Schema refuses, because they are in use: a lasting disposition
of any event, measured quantities that the vocabulary named otherwise in another edition, a sensor's
alarm without a quantity, and one field of GS1 US without its prefix.

No validator runs that schema here: for a missing ``epcList``, ``jsonschema-rs`` 0.68 names no
member, and quotes the whole event in English. ``jsonschema`` 4.26 takes a hundred times as long as
these tables, and without further packages checks no address or time.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Any, Final

from p2pmed.medical.exchange.epcis import vocabulary as cbv
from p2pmed.medical.exchange.epcis.members import (
    JSON_LD_CONTEXT,
    EpcisFieldError,
    Rule,
    context,
    either,
    is_uri,
    listed,
    matching,
    number,
    one_of,
    record,
    text,
    time,
    truth,
    uri,
    within,
)
from p2pmed.sentences import say

TOLERATED: Final = frozenset({"dropShipment"})
"""Of GS1 US's guideline for medicines; some converters from XML leave its prefix out."""
_OURS: Final = re.compile(r"urn:epcglobal:cbv|https?://ns\.gs1\.org/cbv/")
_QUANTITY: Final = re.compile(r"\A[A-Z][A-Za-z_]{2,63}\Z", re.ASCII)
_VOC: Final = re.compile(r"https?://(?:www\.)?gs1\.org/voc/")


# --- parts ---------------------------------------------------------------------------------


_URIS: Final = listed(uri)
_EPCS: Final = listed(uri, unique=True)
_UOM: Final = matching(r"\A[A-Z0-9]{2,3}\Z", "a unit's code such as KGM")
_QUANTITIES: Final = listed(
    record({"epcClass": uri, "quantity": number, "uom": _UOM}, ["epcClass"], names="none")
)
_DISPOSITION: Final = one_of(cbv.DISPOSITIONS, _OURS)
_SOME: Final = listed(_DISPOSITION, least=1, unique=True)
_PLACE: Final = record({"id": uri}, ["id"], names="any")
_PARTY: Final = one_of(cbv.PARTY_TYPES, _OURS)
_DEVICE: Final[Mapping[str, Rule]] = dict.fromkeys(
    ("deviceID", "deviceMetadata", "rawData", "dataProcessingMethod", "bizRules"), uri
)
_NUMBERS: Final[Mapping[str, Rule]] = dict.fromkeys(
    ("value", "minValue", "maxValue", "meanValue", "sDev", "percRank", "percValue"), number
)


def _measured(value: Any, at: str) -> None:
    if not is_uri(value) and not (isinstance(value, str) and _QUANTITY.match(value)):
        raise EpcisFieldError(say("{0}: no quantity such as Temperature, and no address", at))
    if _VOC.match(value):
        raise EpcisFieldError(
            say("{0}: write it without its address", at), hint="such as Temperature"
        )


_REPORT: Final = record(
    {
        **_DEVICE,
        **_NUMBERS,
        "type": _measured,
        "exception": one_of(cbv.SENSOR_ALERTS, _VOC),
        "time": time,
        "microorganism": uri,
        "chemicalSubstance": uri,
        "coordinateReferenceSystem": uri,
        "component": one_of(cbv.COMPONENTS, _OURS),
        "stringValue": text,
        "booleanValue": truth,
        "hexBinaryValue": matching(r"\A[A-Fa-f0-9]+\Z", "in hexadecimal digits"),
        "uriValue": uri,
        "uom": text,
    },
)


def _report(value: Any, at: str) -> None:
    _REPORT(value, at)
    if "type" not in value and "exception" not in value:
        raise EpcisFieldError(say("{0}.type: it is missing", at))


_SENSORS: Final = listed(
    record(
        {
            "sensorMetadata": record({**_DEVICE, "time": time, "startTime": time, "endTime": time}),
            "sensorReport": listed(
                _report,
                least=1,
            ),
        },
        ["sensorReport"],
    )
)


def _persistent(value: Any, at: str) -> None:
    record({"set": _SOME, "unset": _SOME}, names="none")(value, at)
    if not value:
        raise EpcisFieldError(say("{0}: neither set nor unset", at))


# --- events --------------------------------------------------------------------------------


_EVERY: Final[Mapping[str, Rule]] = {
    JSON_LD_CONTEXT: context,
    "type": text,
    "eventTime": time,
    "recordTime": time,
    "eventTimeZoneOffset": matching(
        r"\A[+-](?:(?:0\d|1[0-3]):[0-5]\d|14:00)\Z", "an offset such as +06:30"
    ),
    "eventID": uri,
    "certificationInfo": either(_URIS, uri),
    "errorDeclaration": record(
        {
            "declarationTime": time,
            "reason": one_of(cbv.ERROR_REASONS, _OURS),
            "correctiveEventIDs": _URIS,
        },
        ["declarationTime"],
    ),
}
_STEP: Final[Mapping[str, Rule]] = {
    **_EVERY,
    **dict.fromkeys(sorted(TOLERATED), text),
    "bizStep": one_of(cbv.BIZ_STEPS, _OURS),
    "disposition": _DISPOSITION,
    "persistentDisposition": _persistent,
    "readPoint": _PLACE,
    "bizLocation": _PLACE,
    "bizTransactionList": listed(
        record(
            {"type": one_of(cbv.TRANSACTION_TYPES, _OURS), "bizTransaction": uri},
            ["bizTransaction"],
            names="none",
        )
    ),
    "sourceList": listed(record({"type": _PARTY, "source": uri}, ["type", "source"], names="none")),
    "destinationList": listed(
        record({"type": _PARTY, "destination": uri}, ["type", "destination"], names="none")
    ),
    "sensorElementList": _SENSORS,
}
_ACTION: Final = one_of(("ADD", "OBSERVE", "DELETE"))
_ILMD: Final = record({})
_CHILDREN: Final[Mapping[str, Rule]] = {
    "action": _ACTION,
    "parentID": uri,
    "childEPCs": _URIS,
    "childQuantityList": _QUANTITIES,
}
_TIMES: Final = ("eventTime", "eventTimeZoneOffset")
EVENTS: Final[Mapping[str, Rule]] = {
    "ObjectEvent": record(
        {
            **_STEP,
            "action": _ACTION,
            "epcList": _EPCS,
            "quantityList": _QUANTITIES,
            "ilmd": _ILMD,
        },
        [*_TIMES, "action"],
    ),
    "AggregationEvent": record({**_STEP, **_CHILDREN}, [*_TIMES, "action"]),
    "AssociationEvent": record({**_STEP, **_CHILDREN}, [*_TIMES, "action", "parentID"]),
    "TransactionEvent": record(
        {
            **_STEP,
            "action": _ACTION,
            "parentID": uri,
            "epcList": _URIS,
            "quantityList": _QUANTITIES,
        },
        [*_TIMES, "action", "bizTransactionList"],
    ),
    "TransformationEvent": record(
        {
            **_STEP,
            "inputEPCList": _EPCS,
            "inputQuantityList": _QUANTITIES,
            "outputEPCList": _EPCS,
            "outputQuantityList": _QUANTITIES,
            "transformationID": uri,
            "ilmd": _ILMD,
        },
        _TIMES,
    ),
}
_OTHER: Final = record(
    {
        **_STEP,
        **_CHILDREN,
        **dict.fromkeys(("epcList", "inputEPCList", "outputEPCList"), _URIS),
        **dict.fromkeys(("quantityList", "inputQuantityList", "outputQuantityList"), _QUANTITIES),
        "transformationID": uri,
        "ilmd": _ILMD,
    },
    _TIMES,
    names="any",
)
"""Of a type with a prefix. What it calls as the standard does is found as the standard says."""

FIELDS: Final = frozenset(
    {*_STEP, *_CHILDREN, "epcList", "quantityList", "ilmd", "transformationID"}
    | {f"{side}{name}List" for side in ("input", "output") for name in ("EPC", "Quantity")}
)
"""The names that events of any type have."""


def check_event(event: Any, at: str = "") -> None:
    """Raises ``EpcisFieldError`` unless it is an event of EPCIS 2.0, or of a type with a prefix."""
    if not isinstance(event, dict):
        raise EpcisFieldError(say("{0}: not an object", at or "event"))
    kind = event.get("type")
    if not is_uri(kind) and (not isinstance(kind, str) or kind not in EVENTS):
        hint = say("one of {0}", ", ".join(cbv.EVENT_TYPES))
        raise EpcisFieldError(say("{0}: no type of events", within(at, "type")), hint=hint)
    EVENTS.get(str(kind), _OTHER)(event, at)
    for fault in _beside(event):
        raise EpcisFieldError(say("{0}", within(at, fault)))


def _beside(event: Mapping[str, Any]) -> Iterator[str]:
    """Members that cannot be, or must be, beside each other."""
    kind, action = event["type"], event.get("action")
    if kind == "ObjectEvent":
        sensed = event.get("sensorElementList") and "readPoint" in event
        if "epcList" not in event and not event.get("quantityList") and not sensed:
            yield "epcList: nothing says what this is about"
        if "ilmd" in event and action != "ADD":
            yield "ilmd: only where something is added"
    elif kind == "TransactionEvent":
        if not event["bizTransactionList"]:
            yield "bizTransactionList: it is empty"
        if "epcList" not in event and not event.get("quantityList") and action != "DELETE":
            yield "epcList: nothing says what this is about"
    elif kind in ("AggregationEvent", "AssociationEvent"):
        if not event.get("childEPCs") and not event.get("childQuantityList") and action != "DELETE":
            yield "childEPCs: nothing says what this is about"
    elif kind == "TransformationEvent":
        inputs = event.get("inputEPCList") or event.get("inputQuantityList")
        outputs = event.get("outputEPCList") or event.get("outputQuantityList")
        if not (inputs and outputs) and not ("transformationID" in event and (inputs or outputs)):
            yield "inputEPCList: it needs what went in and what came out, or a transformationID"


# --- documents -----------------------------------------------------------------------------


_ATTRIBUTE: Final = record({"id": uri}, ["id"], names="any")
_VOCABULARIES: Final = listed(
    record(
        {
            "type": uri,
            "vocabularyElementList": listed(
                record(
                    {"id": uri, "attributes": listed(_ATTRIBUTE), "children": _URIS},
                    ["id"],
                    names="any",
                )
            ),
        },
        ["type"],
        names="any",
    )
)
_MASTER: Final = record({"vocabularyList": _VOCABULARIES}, names="any")
_HEAD: Final[Mapping[str, Rule]] = {
    JSON_LD_CONTEXT: context,
    "id": uri,
    "type": text,
    "schemaVersion": matching(r"\A\d+(?:\.\d+)*\Z", "a version such as 2.0"),
    "creationDate": time,
}


def _any(value: Any, at: str) -> None:
    """Looked at by itself."""


DOCUMENTS: Final[Mapping[str, Rule]] = {
    "EPCISDocument": record(
        {
            **_HEAD,
            "instanceIdentifier": text,
            "sender": text,
            "receiver": text,
            "epcisHeader": record({"epcisMasterData": _MASTER}),
            "epcisBody": record({"eventList": listed(_any)}, ["eventList"], names="any"),
        },
        [JSON_LD_CONTEXT, "schemaVersion", "creationDate", "epcisBody"],
    ),
    "EPCISQueryDocument": record(
        {
            **_HEAD,
            "epcisBody": record(
                {
                    "queryResults": record(
                        {
                            "queryName": text,
                            "subscriptionID": text,
                            "resultsBody": record(
                                {"eventList": listed(_any), "vocabularyList": _VOCABULARIES},
                                ["eventList"],
                            ),
                        },
                        ["queryName", "resultsBody"],
                    )
                },
                ["queryResults"],
            ),
        },
        [JSON_LD_CONTEXT, "epcisBody"],
    ),
}


def check_document(document: Any) -> None:
    """Raises ``EpcisFieldError`` unless it is an EPCIS 2.0 document. Events: ``check_event``."""
    kind = document.get("type") if isinstance(document, dict) else None
    rule = DOCUMENTS.get(kind) if isinstance(kind, str) else None
    if rule is None:
        raise EpcisFieldError.of("type", "neither EPCISDocument nor EPCISQueryDocument")
    rule(document, "")


def check_master_data(vocabularies: Any, at: str) -> None:
    """Raises ``EpcisFieldError`` unless it is a list of vocabularies."""
    _VOCABULARIES(vocabularies, at)
