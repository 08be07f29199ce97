"""EPCIS in XML, of 1.0 to 2.0, as the JSON document that says the same.

Rule of this file: it moves names and values, and judges nothing: what comes out is looked at as any
other document. Entities are refused: a few bytes of them could fill the memory.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from decimal import Decimal, InvalidOperation
from typing import Any, Final
from xml.etree import ElementTree
from xml.parsers import expat

from p2pmed.medical.exchange.epcis.contexts import GS1_CONTEXT, PREFIXES
from p2pmed.medical.exchange.epcis.members import JSON_LD_CONTEXT, EpcisFieldError
from p2pmed.medical.exchange.epcis.vocabulary import EVENT_TYPES, word
from p2pmed.sentences import say

DOCUMENTS: Final = ("EPCISDocument", "EPCISQueryDocument", "EPCISMasterDataDocument")
WRAPPERS: Final = frozenset({"extension", "baseExtension"})
"""What XML puts around the fields that came with later versions."""
SCHEMA_INSTANCE: Final = "{http://www.w3.org/2001/XMLSchema-instance}"
ITEMS: Final[Mapping[str, str]] = {
    **dict.fromkeys(("epcList", "childEPCs", "inputEPCList", "outputEPCList"), "epc"),
    **dict.fromkeys(
        ("quantityList", "childQuantityList", "inputQuantityList", "outputQuantityList"),
        "quantityElement",
    ),
    "bizTransactionList": "bizTransaction",
    "sourceList": "source",
    "destinationList": "destination",
    "sensorElementList": "sensorElement",
    "correctiveEventIDs": "correctiveEventID",
}
SEVERAL: Final = frozenset({"sensorReport", "set", "unset"})
"""A list though nothing stands around it."""
OBJECTS: Final = frozenset(
    {"readPoint", "bizLocation", "errorDeclaration", "ilmd", "persistentDisposition"}
    | {"quantityElement", "sensorElement", "sensorMetadata", "sensorReport"}
)
NUMBERS: Final = frozenset(
    {"quantity", "value", "minValue", "maxValue", "meanValue", "sDev", "percRank", "percValue"}
)
VOCABULARY_FIELDS: Final = frozenset(
    {"bizStep", "disposition", "set", "unset", "type", "exception", "component", "reason"}
)
PARTS_MAX: Final = 400_000
"""Elements and attributes: each takes time and memory, however short it is."""
DEPTH_MAX: Final = 64
NAMESPACE_CHARS_MAX: Final = 256
"""It is spelled out in the name of each of its elements."""
SEARCHED: Final = frozenset({"EventList", "Vocabulary", "VocabularyElement"})
"""Looked for at any depth: one within another would be read once for each."""


class _Builder(ElementTree.TreeBuilder):
    """Notes prefixes, and refuses elements that lie too deep."""

    def __init__(self) -> None:
        super().__init__()
        self.prefixes: dict[str, str] = {}
        self._open: list[str] = []

    def start_ns(self, prefix: str, uri: str) -> None:
        self.prefixes.setdefault(uri, prefix)

    def start(self, tag: str, attributes: dict[str, str], /) -> ElementTree.Element:
        name = tag.rpartition("}")[2]
        if len(self._open) >= DEPTH_MAX or (name in SEARCHED and name in self._open):
            raise EpcisFieldError("XML: elements lie too deep within each other")
        self._open.append(name)
        return super().start(tag, attributes)

    def end(self, tag: str, /) -> ElementTree.Element:
        self._open.pop()
        return super().end(tag)


def document_from_xml(raw: bytes) -> dict[str, Any]:
    """Raises ``EpcisFieldError`` if it is no XML, or no document of EPCIS."""
    builder = _Builder()
    parser = ElementTree.XMLParser(target=builder)  # noqa: S314 (without entities)
    try:
        _check_bounds(raw)
        parser.feed(raw)
        root = parser.close()
    except (expat.ExpatError, ElementTree.ParseError) as error:
        line = error.lineno if isinstance(error, expat.ExpatError) else error.position[0]
        said = say("XML: not well formed at line {0}", line)
        raise EpcisFieldError(say("{0}: {1}", said, expat.ErrorString(error.code))) from None
    except (LookupError, ValueError) as error:
        if isinstance(error, EpcisFieldError):
            raise
        raise EpcisFieldError(say("XML: not well formed at line {0}", 1)) from None
    if _local(root) not in DOCUMENTS:
        raise EpcisFieldError("XML: neither EPCISDocument nor EPCISQueryDocument")
    try:
        return _Reader(builder.prefixes).document(root)
    except RecursionError:
        raise EpcisFieldError("XML: elements lie too deep within each other") from None


def _check_bounds(raw: bytes) -> None:
    """Refuse what would be much larger in memory than it is written, before any of it is built."""
    if raw.count(b"<") - raw.count(b"</") + raw.count(b'="') + raw.count(b"='") > PARTS_MAX:
        raise _too_many()
    parts = 0

    def declared(*declaration: Any) -> None:
        raise EpcisFieldError("XML: entities are not taken")

    def begun(name: str, attributes: dict[str, str]) -> None:
        nonlocal parts
        parts += 1 + len(attributes)
        if parts > PARTS_MAX:
            raise _too_many()
        for key, value in attributes.items():
            if key.startswith("xmlns") and max(len(key), len(value)) > NAMESPACE_CHARS_MAX:
                raise EpcisFieldError(
                    say("XML: a namespace of more than {0} characters", NAMESPACE_CHARS_MAX)
                )

    parser = expat.ParserCreate()
    parser.EntityDeclHandler = parser.AttlistDeclHandler = declared
    parser.StartElementHandler = begun
    parser.Parse(raw, True)


def _too_many() -> EpcisFieldError:
    return EpcisFieldError(
        f"XML: more than {PARTS_MAX} elements and attributes", hint="send it in parts"
    )


def _local(element: ElementTree.Element) -> str:
    return str(element.tag).rpartition("}")[2]


def _flat(element: ElementTree.Element) -> Iterator[ElementTree.Element]:
    """Its children, without what XML puts around later ones."""
    for child in element:
        if child.tag in WRAPPERS:
            yield from _flat(child)
        else:
            yield child


class _Reader:
    """With the prefixes of one document."""

    def __init__(self, prefixes: Mapping[str, str]) -> None:
        known = {uri.rstrip(":"): name for name, uri in PREFIXES.items()}
        self._prefixes = {**{uri: name for uri, name in prefixes.items() if name}, **known}
        self._spaces = {name: uri for uri, name in prefixes.items()}
        self._used: dict[str, str] = {}

    def document(self, root: ElementTree.Element) -> dict[str, Any]:
        """The same in JSON."""
        lists = [each for each in root.iter() if _local(each) == "EventList"]
        events = [self._event(each) for found in lists for each in _flat(found)]
        vocabularies = [_vocabulary(each) for each in root.iter("Vocabulary")]
        header = {"epcisHeader": {"epcisMasterData": {"vocabularyList": vocabularies}}}
        return {
            JSON_LD_CONTEXT: [GS1_CONTEXT, *([self._used] if self._used else [])],
            "type": "EPCISDocument",
            "schemaVersion": root.get("schemaVersion", ""),
            "creationDate": root.get("creationDate", ""),
            **(header if vocabularies else {}),
            "epcisBody": {"eventList": events},
        }

    def _event(self, element: ElementTree.Element) -> dict[str, Any]:
        kind = _local(element)
        if kind not in EVENT_TYPES and kind != element.tag:  # a maker's own type
            kind = self._name(str(element.tag))
        elif kind not in EVENT_TYPES:
            hint = say("one of {0}", ", ".join(EVENT_TYPES))
            raise EpcisFieldError(
                say("EventList: {0}: no type of events in XML", kind[:64]), hint=hint
            )
        return {"type": kind, **self._members(element)}

    def _members(self, element: ElementTree.Element) -> dict[str, Any]:
        said: dict[str, Any] = {
            self._name(name): self._attribute_value(self._name(name), value)
            for name, value in element.items()
            if not name.startswith(SCHEMA_INSTANCE)
        }
        for child in _flat(element):
            if child.get(f"{SCHEMA_INSTANCE}nil") == "true":
                continue
            name, value = self._name(str(child.tag)), self._value(child)
            if name in SEVERAL and name not in said:
                said[name] = [value]
            elif name in said:  # an extension that stands there several times
                if not isinstance(said[name], list):
                    said[name] = [said[name]]
                said[name].append(value)
            elif value not in ([], ""):
                said[name] = value
        return said

    def _attribute_value(self, name: str, text: str) -> Any:
        """An attribute; of a word with a prefix, that is noted, too."""
        prefix, colon, _ = text.partition(":")
        if (
            name in VOCABULARY_FIELDS
            and colon
            and prefix in self._spaces
            and prefix not in PREFIXES
        ):
            self._used[prefix] = self._spaces[prefix]
        return _plain(name, text)

    def _value(self, element: ElementTree.Element) -> Any:
        name, text = self._name(str(element.tag)), (element.text or "").strip()
        if name in ITEMS:
            return [self._value(each) for each in _flat(element)]
        if name in ("bizTransaction", "source", "destination"):
            kind = {"type": word(element.get("type", ""))} if element.get("type") else {}
            return {**kind, name: text}
        typed = all(each.startswith(SCHEMA_INSTANCE) for each, _ in element.items())
        if name in OBJECTS or len(element) or not typed:
            return {**self._members(element), **({"#text": text} if text else {})}
        return _plain(name, text)

    def _name(self, tag: str) -> str:
        """As JSON calls it: with the prefix that the document gives its namespace."""
        if not tag.startswith("{"):
            return tag
        uri, _, local = tag[1:].partition("}")
        prefix = self._prefixes.get(uri.rstrip(":")) or self._prefixes.setdefault(
            uri, f"ns{len(self._used) + 1}"
        )
        if PREFIXES.get(prefix, "").rstrip(":") != uri.rstrip(":"):
            self._used[prefix] = uri
        return f"{prefix}:{local}"


def _plain(name: str, text: str) -> Any:
    if name in NUMBERS:
        try:
            found = Decimal(text)
        except InvalidOperation:
            return text
        return found if found.is_finite() else text  # JSON has no other numbers
    if name == "booleanValue":
        return {"true": True, "1": True, "false": False, "0": False}.get(text, text)
    return word(text) if name in VOCABULARY_FIELDS else text


def _vocabulary(element: ElementTree.Element) -> dict[str, Any]:
    elements = []
    for each in element.iter("VocabularyElement"):
        attributes = [
            {"id": reported.get("id", ""), "attribute": (reported.text or "").strip()}
            for reported in each.iter("attribute")
        ]
        children = [(child.text or "").strip() for child in each.iterfind("children/id")]
        found: dict[str, Any] = {"id": each.get("id", ""), "attributes": attributes}
        elements.append({**found, **({"children": children} if children else {})})
    return {"type": element.get("type", ""), "vocabularyElementList": elements}
