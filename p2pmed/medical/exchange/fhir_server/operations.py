"""Carries out the operations that ``medical/fhir/rest/operations.py`` lists."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final
from urllib.parse import urlencode

import msgspec

from p2pmed.errors import Invalid, InvalidTransaction, P2pmedError
from p2pmed.functions.purposes import reads_to
from p2pmed.medical.care.terminology import Code, Coding, TooCostly, UnknownCode
from p2pmed.medical.exchange.fhir_server.requests import moved_outcome
from p2pmed.medical.exchange.fhir_server.resource_writes import Writing
from p2pmed.medical.exchange.fhir_server.search_results import Searching
from p2pmed.medical.exchange.fhir_server.store import PATIENT, Store
from p2pmed.medical.fhir.json import decode_json_as
from p2pmed.medical.fhir.rest import sets
from p2pmed.medical.fhir.rest.outcomes import RestError, outcome, outcome_of
from p2pmed.medical.fhir.rest.parameters import resource_types
from p2pmed.medical.fhir.rest.search_parser import parse_search_pairs
from p2pmed.medical.fhir.rest.tables import record
from p2pmed.medical.patient.search.namesakes import namesakes
from p2pmed.sentences import say
from p2pmed.values import Redacted, Value, field, replace

if TYPE_CHECKING:
    from p2pmed.medical.node_types import Node

__all__ = ["GRADE", "GRADES", "Called", "CodeOperations", "Operations", "read_parameters"]


GRADES: Final = ((95, "certain"), (80, "probable"), (0, "possible"))
"""Words of R4 for how surely two are one person, by the score from which they are used."""
GRADE: Final = "http://hl7.org/fhir/StructureDefinition/match-grade"


class Operations:
    """The operations of the server, by their names."""

    def __init__(self, node: Node, store: Store, searching: Searching, writing: Writing) -> None:
        self._node = node
        self._store = store
        self._searching = searching
        self._writing = writing
        codes = CodeOperations(node)
        self.by_name: Final[Mapping[str, Callable[[Called], Awaitable[bytes]]]] = {
            "everything": self.everything,
            "summary": self.summary,
            "match": self.match,
            "lastn": self.lastn,
            "validate": self.validate,
            "lookup": codes.lookup,
            "expand": codes.expand,
            "validate-code": codes.validate,
            "translate": codes.translate,
        }

    async def everything(self, called: Called) -> bytes:
        """A searchset with all of a patient's record; in pages if ``_count`` is given."""
        row = await self._store.row(PATIENT, called.id)
        kinds = [kind for kind in called.values.get("_type", "").split(",") if kind]
        if unknown := set(kinds) - set(resource_types()):
            raise RestError(400, f"_type: {min(unknown)[:64]} is not kept here")
        if unknown := called.values.keys() - {"_type", "_since", "_count"}:
            raise RestError(400, f"{min(unknown)[:64]}: not known here", hint="_type _since _count")
        pairs = [("_include", "*")]
        if since := called.values.get("_since"):
            pairs.append(("_lastUpdated", f"ge{since}"))
        if count := called.values.get("_count"):
            pairs.append(("_count", count))
        search = parse_search_pairs(PATIENT, pairs)
        await self._store.index.whole([row.patient], restated=True)
        numbers = self._store.index.table.numbers(
            record(search, row.patient, kinds, self._store.index.begins)
        )
        if not count:
            search = replace(search, count=max(len(numbers), 1))
        address = f"{called.base}{PATIENT}/{called.id}/$everything"
        if called.values:
            address += f"?{urlencode(called.values)}"
        return await self._searching.listed(
            numbers, search, [row.patient], called.base, reader=called.reader, address=address
        )

    async def summary(self, called: Called) -> bytes:
        """An International Patient Summary; ``with-closed=true`` adds restricted entries."""
        row = await self._store.row(PATIENT, called.id)
        with_closed = called.values.get("with-closed") == "true"
        return (await self._node.summaries.assemble(row.patient, with_closed=with_closed)).document

    async def match(self, called: Called) -> bytes:
        """Patients who may be the person that was sent, the likeliest first."""
        if not called.resource:
            raise InvalidTransaction.of("resource", "a Patient is needed to look for")
        sent = await self._writing.checked(PATIENT, called.resource, called.base)
        count = called.values.get("count", "20")
        if not count.isdecimal():
            raise InvalidTransaction.of("count", "not a whole number", code="not-a-number")
        sure = called.values.get("onlyCertainMatches") == "true"
        entries = []
        with reads_to("select"):  # those who are given are audited as they are read
            alike = await namesakes(self._node, sent.raw)
        for found in alike[: int(count[:4])]:
            grade = next(word for least, word in GRADES if found.score >= least)
            if sure and grade != "certain":
                continue
            given = await self._store.read(PATIENT, found.patient.hex())
            search = {
                "extension": [{"url": GRADE, "valueCode": grade}],
                "mode": "match",
                "score": found.score / 100,
            }
            url = f"{called.base}{PATIENT}/{given.id}"
            entries.append(sets.entry(given.raw, url, search=search))
        return sets.written("searchset", entries, total=len(entries))

    async def lastn(self, called: Called) -> bytes:
        """A patient's latest Observations of each code."""
        return await self._searching.last(
            called.pairs, called.base, reader=called.reader, lenient=called.lenient
        )

    async def validate(self, called: Called) -> bytes:
        """An OperationOutcome that says whether a resource would be taken."""
        raw = called.resource
        if called.id and not raw:
            raw = (await self._store.read(called.type, called.id)).raw
        result: dict[str, Any]
        try:
            await self._writing.checked(called.type, raw, called.base)
            result = outcome("valid", severity="information", code="informational")
            if called.resource and called.type == "Patient":
                result = await moved_outcome(raw) or result
        except P2pmedError as error:
            result = outcome_of(error, called.type)
        return msgspec.json.encode(result)


# --- calls of operations, read: by an address, a Parameters resource, or a resource alone -----


class Called(Redacted, kw_only=True):
    """An operation, as it was called."""

    type: str
    id: str
    """Of the resource that it is asked of, or empty."""
    values: Mapping[str, str]
    """Parameters of the address, and simple ones of a Parameters resource."""
    pairs: Sequence[tuple[str, str]] = ()
    """The same, with those that the address has twice."""
    lenient: bool = False
    resource: bytes
    """The resource that was sent, if one was."""
    base: str
    reader: str
    now: str
    """As a FHIR instant."""


class _Parameter(Redacted, kw_only=True):
    name: str = ""
    resource: msgspec.Raw = msgspec.Raw(b"")
    valueBoolean: bool | None = None  # noqa: N815 (FHIR's own names)
    valueInteger: int | None = None  # noqa: N815
    valuePositiveInt: int | None = None  # noqa: N815
    valueString: str | None = None  # noqa: N815
    valueDate: str | None = None  # noqa: N815
    valueInstant: str | None = None  # noqa: N815
    valueCode: str | None = None  # noqa: N815
    valueUri: str | None = None  # noqa: N815
    valueUrl: str | None = None  # noqa: N815
    valueCoding: dict[str, str | bool] | None = None  # noqa: N815
    valueCodeableConcept: msgspec.Raw = msgspec.Raw(b"")  # noqa: N815

    @property
    def value(self) -> str | None:
        """The simple value, as an address spells it; a concept as JSON."""
        result = (self.valueString, self.valueDate, self.valueInstant, self.valueCode)
        for value in (*result, self.valueUri, self.valueUrl):
            if value is not None:
                return value
        if concept := bytes(self.valueCodeableConcept):
            return concept.decode(errors="replace")
        if self.valueBoolean is not None:
            return str(self.valueBoolean).lower()
        number = self.valuePositiveInt if self.valueInteger is None else self.valueInteger
        return None if number is None else str(number)


class _Parameters(Redacted):
    resourceType: str = ""  # noqa: N815
    parameter: list[_Parameter] = field(default_factory=list)


def read_parameters(raw: bytes) -> tuple[dict[str, str], bytes]:
    """Simple values by name, and the resource, of what was sent to an operation: a Parameters
    resource, the resource itself, or nothing. Raises ``InvalidTransaction``.
    """
    if not raw.strip():
        return {}, b""
    result = decode_json_as(raw, _Parameters, "")
    if result.resourceType != "Parameters":
        return {}, raw
    values = {each.name: each.value for each in result.parameter if each.value is not None}
    for each in result.parameter:  # a Coding says what ``system``, ``code`` and ``display`` do
        values |= {name: str(value) for name, value in (each.valueCoding or {}).items()}
    sent = next((bytes(each.resource) for each in result.parameter if bytes(each.resource)), b"")
    return values, sent


# --- terminology over FHIR: what `node.codes` knows, as the standard's operations tell it -----

COUNT_MAX: Final = 50
"""Codes that words find at most."""


class CodeOperations:
    """The terminology operations, answered by ``node.codes``."""

    def __init__(self, node: Node) -> None:
        self._node = node

    async def lookup(self, called: Called) -> bytes:
        """What a code means."""
        try:
            found = await self._node.codes.lookup(_needed(called, "code"), system=_system(called))
        except UnknownCode as error:
            raise RestError(404, str(error), hint=error.hint) from None
        names = [
            _part("designation", language=each.language, value=each.value) for each in found.names
        ]
        facts = [_part("property", code=each.name, value=each.value) for each in found.facts]
        result = {"name": found.source, "version": found.version, "display": found.display}
        return _parameters(result, *names, *facts)

    async def expand(self, called: Called) -> bytes:
        """The codes of a value set; with ``filter``, those that its words find."""
        url, values = _needed(called, "url"), called.values
        count, offset = _number(called, "count"), _number(called, "offset") or 0
        codes: tuple[Code, ...]
        if text := values.get("filter"):
            most = min(offset + (count or COUNT_MAX), COUNT_MAX)
            every = (await self._node.codes.find(text, within=url, count=most)).codes
            codes, total = every[offset:], len(every)
        else:
            active = values.get("activeOnly") == "true"
            try:
                found = await self._node.codes.expand(
                    url, count=count, offset=offset, active=active
                )
            except TooCostly as error:
                raise RestError(422, str(error), hint=error.hint, code="too-costly") from None
            codes, total = found.codes, found.total
        expansion: dict[str, Any] = {
            "timestamp": called.now,
            "total": total,
            "offset": offset,
            "contains": [_contained(each) for each in codes],
        }
        if not codes:
            del expansion["contains"]
        result = {
            "resourceType": "ValueSet",
            "url": url,
            "status": "active",
            "expansion": expansion,
        }
        return msgspec.json.encode(result)

    async def validate(self, called: Called) -> bytes:
        """Whether a code is one of its system, or belongs to a value set; of a concept, any."""
        within = _needed(called, "url") if called.type == "ValueSet" else ""
        every = [
            await self._node.codes.validate(
                each.code, system=each.system, within=within, display=each.display
            )
            for each in _requested_codes(called)
        ]
        found = next((each for each in every if each.result), every[0])
        words = {"message": found.message, "display": found.display}
        return _parameters({"result": found.result, **words})

    async def translate(self, called: Called) -> bytes:
        """What a code is in another system, by the maps that are loaded."""
        values = called.values
        found = await self._node.codes.translate(
            _needed(called, "code"),
            _needed(called, "system"),
            target=values.get("targetsystem", ""),
            by=values.get("url", ""),
        )
        matches = []
        for each in found.matches:
            parts: list[dict[str, Any]] = [{"name": "equivalence", "valueCode": each.equivalence}]
            if each.code:
                parts.append({"name": "concept", "valueCoding": _coding(each)})
            parts.append({"name": "source", "valueUri": each.map})
            matches.append({"name": "match", "part": parts})
        return _parameters({"result": found.result}, *matches)


def _needed(called: Called, name: str) -> str:
    if not called.values.get(name):
        raise Invalid(say("{0}: needed", name))
    return called.values[name]


class _Concept(Value):
    coding: tuple[Coding, ...] = ()


def _requested_codes(called: Called) -> list[Coding]:
    """The codes that ``$validate-code`` is asked about; at least one."""
    system, values = _system(called), called.values
    if "codeableConcept" not in values:
        code = _needed(called, "code")
        return [Coding(system=system, code=code, display=values.get("display", ""))]
    every = decode_json_as(values["codeableConcept"].encode(), _Concept, "codeableConcept").coding
    found = [each for each in every if each.code and system in ("", each.system)]
    if not 0 < len(found) <= COUNT_MAX:
        raise Invalid.of("codeableConcept.coding", "needed")
    return found


def _system(called: Called) -> str:
    """The code system: a CodeSystem is named by ``url``, too."""
    url = called.values.get("url", "") if called.type == "CodeSystem" else ""
    return called.values.get("system", url)


def _number(called: Called, name: str) -> int | None:
    text = called.values.get(name)
    if text is None:
        return None
    if not text.isdecimal() or not text.isascii() or len(text) > 9:
        raise Invalid(say("{0}: not a whole number", name), code="not-a-number")
    return int(text)


def _coding(code: Code) -> dict[str, str]:
    result = {"system": code.system, "code": code.code, "display": code.display}
    return {name: value for name, value in result.items() if value}


def _contained(code: Code) -> dict[str, Any]:
    marks = {"inactive": code.inactive, "abstract": code.abstract}
    return {**_coding(code), **{name: True for name, is_set in marks.items() if is_set}}


def _part(name: str, **values: str) -> dict[str, Any]:
    kinds = {"code": "valueCode", "language": "valueCode"}
    parts = [
        {"name": part, kinds.get(part, "valueString"): value}
        for part, value in values.items()
        if value
    ]
    return {"name": name, "part": parts}


def _parameters(values: Mapping[str, str | bool], *more: dict[str, Any]) -> bytes:
    result: list[dict[str, Any]] = [
        {"name": name, "valueBoolean" if isinstance(value, bool) else "valueString": value}
        for name, value in values.items()
        if value != ""
    ]
    return msgspec.json.encode({"resourceType": "Parameters", "parameter": [*result, *more]})
