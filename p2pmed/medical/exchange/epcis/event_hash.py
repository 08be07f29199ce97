"""The hash id of an event: the same for everybody who knows it (CBV 2.0, section 8.9).

Rule: what an event says is hashed, spelled in one order and one way. Its id, the time at which it
was recorded and its error declaration are left out. The order of fields is the standard's; the test
vectors put ``certificationInfo`` after the time zone, though the standard's table forgets it.
"""

from __future__ import annotations

from collections.abc import Collection, Generator, Iterator, Mapping
from decimal import Decimal, InvalidOperation
from hashlib import sha256
from typing import Any, Final

from p2pmed.medical.exchange.epcis.contexts import expanded, prefixes
from p2pmed.medical.exchange.epcis.identifiers import canonical
from p2pmed.medical.exchange.epcis.members import JSON_LD_CONTEXT
from p2pmed.medical.exchange.epcis.times import epcis_time_text, parse_epcis_time
from p2pmed.medical.exchange.epcis.vocabulary import web_uri

ORDER: Final = (
    *("eventTime", "eventTimeZoneOffset", "certificationInfo", "parentID", "epcList"),
    *("inputEPCList", "childEPCs", "quantityList", "childQuantityList", "inputQuantityList"),
    *("outputEPCList", "outputQuantityList", "action", "transformationID", "bizStep"),
    *("disposition", "persistentDisposition", "readPoint", "bizLocation", "sensorElementList"),
)
"""What follows stands in the order of its letters."""
DEVICE: Final = ("deviceID", "deviceMetadata", "rawData", "dataProcessingMethod")
PARTS: Final[Mapping[str, tuple[str, ...]]] = {
    "": ("type", "bizTransaction", "source", "destination"),
    "quantityElement": ("epcClass", "quantity", "uom"),
    "persistentDisposition": ("set", "unset"),
    "readPoint": ("id",),
    "bizLocation": ("id",),
    "sensorElement": ("sensorMetadata", "sensorReport"),
    "sensorMetadata": ("time", "startTime", "endTime", *DEVICE, "bizRules"),
    "sensorReport": (
        *("type", "exception", *DEVICE, "time", "microorganism", "chemicalSubstance", "value"),
        *("component", "stringValue", "booleanValue", "hexBinaryValue", "uriValue", "minValue"),
        *("maxValue", "meanValue", "sDev", "percRank", "percValue", "uom"),
        "coordinateReferenceSystem",
    ),
}
ITEMS: Final[Mapping[str, str]] = {
    **dict.fromkeys(("epcList", "inputEPCList", "outputEPCList", "childEPCs"), "epc"),
    **dict.fromkeys(("quantityList", "childQuantityList"), "quantityElement"),
    **dict.fromkeys(("inputQuantityList", "outputQuantityList"), "quantityElement"),
    **dict.fromkeys(("bizTransactionList", "sourceList", "destinationList"), ""),
    "sensorElementList": "sensorElement",
}
"""What XML calls the members of a list."""
FAMILIES: Final[Mapping[tuple[str, str], str]] = {
    ("", "bizStep"): "BizStep",
    ("", "disposition"): "Disp",
    ("persistentDisposition", "set"): "Disp",
    ("persistentDisposition", "unset"): "Disp",
    ("bizTransactionList", "type"): "BTT",
    ("sourceList", "type"): "SDT",
    ("destinationList", "type"): "SDT",
    ("sensorReport", "component"): "Comp",
    ("sensorReport", "type"): "",
    ("sensorReport", "exception"): "",
}
TEXT: Final = "#text"
"""Of an element of XML that has attributes, too."""
TIMES: Final = frozenset({"eventTime", "time", "startTime", "endTime"})
LEFT_OUT: Final = frozenset(
    {
        JSON_LD_CONTEXT,
        "type",
        "recordTime",
        "eventID",
        "errorDeclaration",
        "rdfs:comment",
        "comment",
    }
)
ITEMS_AT_ONCE: Final = 500


def event_hash(event: Mapping[str, Any], ignored: Collection[str] = ()) -> str:
    """The hash id of an event that has its context; ``ignored`` are fields of extensions that are
    left out by agreement.
    """
    return f"ni:///sha-256;{sha256(pre_hash(event, ignored).encode()).hexdigest()}?ver=CBV2.0"


def pre_hash(event: Mapping[str, Any], ignored: Collection[str] = ()) -> str:
    """What is hashed."""
    return _pre_hash(event, ignored, _EventEncoder(prefixes(event.get(JSON_LD_CONTEXT))))


def pre_hash_in_steps(event: Mapping[str, Any]) -> Generator[tuple[()], None, str]:
    """Returns the same; pauses before each slice of a long list, with a view's empty row."""
    encoder = _EventEncoder(prefixes(event.get(JSON_LD_CONTEXT)))
    for name in ITEMS:
        items = event.get(name)
        if isinstance(items, list) and len(items) > ITEMS_AT_ONCE:
            texts = encoder.ahead[id(items)] = []
            for at in range(0, len(items), ITEMS_AT_ONCE):
                yield ()
                texts += encoder.items(name, items[at : at + ITEMS_AT_ONCE])
    return _pre_hash(event, (), encoder)


def _pre_hash(event: Mapping[str, Any], ignored: Collection[str], encoder: _EventEncoder) -> str:
    left_out = {*LEFT_OUT, *ignored}
    said = {name: value for name, value in event.items() if name not in left_out}
    return f"eventType={event['type']}{encoder.members(said, ORDER, '')}"


class _EventEncoder:
    """With the prefixes of one event."""

    def __init__(self, known: Mapping[str, str]) -> None:
        self._known = known
        self.ahead: dict[int, list[str]] = {}
        """The ``items`` of lists that are spelled already, by the identity of each list."""

    def items(self, name: str, values: list[Any]) -> list[str]:
        """The members of the list ``name``, spelled."""
        return [text for each in values for text in self._encoded_members(ITEMS[name], each, name)]

    def members(self, said: Mapping[str, Any], order: tuple[str, ...], within: str) -> str:
        """Those that have a place in the order, then the others by their letters."""
        first = [text for name in order if name in said for text in self._of(name, said, within)]
        names = [name for name in said if name not in order and name not in LEFT_OUT - {"type"}]
        return "".join(
            first + sorted(text for name in names for text in self._of(name, said, within))
        )

    def _of(self, name: str, said: Mapping[str, Any], within: str) -> list[str]:
        return sorted(self._encoded_members(name, said[name], within))

    def _encoded_members(self, name: str, value: Any, within: str) -> Iterator[str]:
        namespace, local = expanded(name, self._known)
        reported = f"{{{namespace}}}{local}" if namespace else name
        if isinstance(value, list) and name in ITEMS:
            inner = "".join(sorted(self.ahead.get(id(value)) or self.items(name, value)))
            if inner:
                yield name + inner
        elif isinstance(value, list):
            for each in value:
                yield from self._encoded_members(name, each, within)
        elif isinstance(value, dict):
            parts = {part: each for part, each in value.items() if part != TEXT}
            inner = self.members(parts, PARTS.get(name, ()), name or within)
            text = self._value(name, value.get(TEXT), within)
            if text or inner:
                yield f"{reported}{f'={text}' if text else ''}{inner}"
        elif text := self._value(name, value, within):
            yield f"{reported}={text}"

    def _value(self, name: str, value: Any, within: str) -> str:
        if value is None:
            return ""
        if isinstance(value, bool):
            return str(value).lower()
        text = str(value).strip()
        if name in TIMES:
            moment = parse_epcis_time(text)
            return text if moment is None else epcis_time_text(moment)
        family = FAMILIES.get((within, name))
        if family is not None:
            text = web_uri(text, family)
        namespace, local = expanded(text, self._known)
        return canonical(_plain_number(namespace + local))


def _plain_number(text: str) -> str:
    """A number without zeros that say nothing; any other text as it is."""
    if not text[:1].isdigit() and text[:1] not in "+-.":
        return text
    try:
        number = Decimal(text)
    except InvalidOperation:
        return text
    if not number.is_finite() or abs(number.adjusted()) > 30:
        return text
    plain = f"{number:f}"
    plain = plain.rstrip("0").rstrip(".") if "." in plain else plain
    return "0" if plain in ("-0", "") else plain
