"""What an event is found by: names of the query language, with their values.

Rule: an event and a question are spelled by the same functions, so that both meet. A field of an
extension is named by its whole namespace, whatever prefix its author gave it.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final, TypeAlias

from p2pmed.medical.exchange.epcis.contexts import expanded, prefixes
from p2pmed.medical.exchange.epcis.identifiers import canonical
from p2pmed.medical.exchange.epcis.members import JSON_LD_CONTEXT
from p2pmed.medical.exchange.epcis.times import parse_epcis_time
from p2pmed.medical.exchange.epcis.vocabulary import word

Term: TypeAlias = tuple[str, str, float | None]
"""Name, value as text, and as a number if it is one: of a moment, its milliseconds."""

TEXTS_MAX: Final = 512
"""Characters of a text that count."""
TEXT_FIELDS: Final = ("action", "bizStep", "disposition", "transformationID", "eventID")
PLACES: Final = ("readPoint", "bizLocation")
LISTS: Final[Mapping[str, tuple[str, ...]]] = {
    "epcList": ("epc", "anyEPC"),
    "childEPCs": ("epc", "anyEPC"),
    "inputEPCList": ("inputEPC", "anyEPC"),
    "outputEPCList": ("outputEPC", "anyEPC"),
}
QUANTITIES: Final[Mapping[str, tuple[str, ...]]] = {
    "quantityList": ("epcClass", "anyEPCClass"),
    "childQuantityList": ("epcClass", "anyEPCClass"),
    "inputQuantityList": ("inputEPCClass", "anyEPCClass"),
    "outputQuantityList": ("outputEPCClass", "anyEPCClass"),
}
PARTIES: Final = (
    ("bizTransactionList", "bizTransaction"),
    ("sourceList", "source"),
    ("destinationList", "destination"),
)
SENSED: Final = frozenset({"value", "minValue", "maxValue", "meanValue", "sDev", "percValue"})
"""Numbers that mean nothing without their unit."""


def normalised_value(value: Any) -> str:
    """A value as it is compared."""
    text = str(value).lower() if isinstance(value, bool) else str(value)
    return canonical(word(text))[:TEXTS_MAX]


def number_of(value: Any) -> float | None:
    """A value as it is ordered, if it can be."""
    if isinstance(value, bool):
        return None
    text = str(value)
    moment = parse_epcis_time(text)
    if moment is not None:
        return float(moment)
    try:
        return float(text) if len(text) <= 40 and text.isascii() and "_" not in text else None
    except ValueError:
        return None


def extension(name: str, known: Mapping[str, str]) -> str:
    """The whole name of an extension's field."""
    namespace, local = expanded(name, known)
    return f"{namespace.rstrip('#:/')}#{local}" if namespace else name


def _term(name: str, value: Any) -> Term:
    return name, normalised_value(value), number_of(value)


def terms(event: Mapping[str, Any]) -> Iterator[Term]:
    """All of an event that has its context; one may come twice."""
    known = prefixes(event.get(JSON_LD_CONTEXT))
    yield _term("eventType", event["type"])
    for name in TEXT_FIELDS:
        if name in event:
            yield _term(name, event[name])
    for name in PLACES:
        if name in event:
            yield _term(name, event[name]["id"])
            yield from _extensions(event[name], f"{name}_", known)
    for name in ("set", "unset"):
        for each in event.get("persistentDisposition", {}).get(name, ()):
            yield _term(f"persistentDisposition_{name}", each)
    yield from _goods(event)
    for name, member in PARTIES:
        for each in event.get(name, ()):
            yield _term(f"{member}_{word(each.get('type', ''))}", each[member])
    if declared := event.get("errorDeclaration"):
        yield _term("errorDeclaration", "true")
        yield _term("errorDeclarationTime", declared["declarationTime"])
        if "reason" in declared:
            yield _term("errorReason", declared["reason"])
        for each in declared.get("correctiveEventIDs", ()):
            yield _term("correctiveEventID", each)
        yield from _extensions(declared, "ERROR_DECLARATION_", known)
    for element in event.get("sensorElementList", ()):
        yield from _sensed(element, known)
    yield from _extensions(event.get("ilmd", {}), "ILMD_", known)
    yield from _extensions(event, "", known)


def _goods(event: Mapping[str, Any]) -> Iterator[Term]:
    if "parentID" in event:
        yield _term("parentID", event["parentID"])
        yield _term("anyEPC", event["parentID"])
    for name, found_by in LISTS.items():
        for each in event.get(name, ()):
            text = normalised_value(each)
            yield from ((term, text, None) for term in found_by)
    for name, found_by in QUANTITIES.items():
        for each in event.get(name, ()):
            text = normalised_value(each["epcClass"])
            yield from ((term, text, None) for term in found_by)
            if "quantity" in each:
                yield _term("quantity", each["quantity"])
                yield _term(f"quantity_{each.get('uom', '')}", each["quantity"])


def _sensed(element: Mapping[str, Any], known: Mapping[str, str]) -> Iterator[Term]:
    yield _term("sensorElementList", "true")
    metadata = element.get("sensorMetadata", {})
    for name, value in metadata.items():
        if ":" not in name:
            yield _term(name, value)
    yield from _extensions(metadata, "SENSORMETADATA_", known)
    for report in element["sensorReport"]:
        for name, value in report.items():
            if ":" not in name:
                yield _term(f"{name}_{report.get('uom', '')}" if name in SENSED else name, value)
        yield from _extensions(report, "SENSORREPORT_", known)
    yield from _extensions(element, "SENSORELEMENT_", known)


def _extensions(said: Mapping[str, Any], within: str, known: Mapping[str, str]) -> Iterator[Term]:
    """Fields with a prefix, and those within them."""
    for name, value in said.items():
        if ":" in name:
            yield from _extended(within, extension(name, known), value, known)


def _extended(within: str, name: str, value: Any, known: Mapping[str, str]) -> Iterator[Term]:
    if isinstance(value, list):
        for each in value:
            yield from _extended(within, name, each, known)
    elif isinstance(value, dict):
        yield within + name, "", None
        inner = within if within.startswith("INNER_") else f"INNER_{within}"
        for below, each in value.items():
            yield from _extended(inner, extension(below, known), each, known)
    else:
        yield _term(within + name, value)
