"""Terminology over FHIR: what ``node.codes`` knows, as the standard's operations tell it."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, Final

import msgspec

from p2pmed.errors import Invalid
from p2pmed.medical.care.terminology import Coding
from p2pmed.medical.care.terminology.answers import Code, TooCostly, UnknownCode
from p2pmed.medical.exchange.fhir_server.calls import Called
from p2pmed.medical.fhir.json import typed
from p2pmed.medical.fhir.rest.outcomes import RestError
from p2pmed.sentences import say
from p2pmed.values import Value

if TYPE_CHECKING:
    from p2pmed.node.node import Node

__all__ = ["CodeOperations"]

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
        told = {"name": found.source, "version": found.version, "display": found.display}
        return _parameters(told, *names, *facts)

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
        told = {"resourceType": "ValueSet", "url": url, "status": "active", "expansion": expansion}
        return msgspec.json.encode(told)

    async def validate(self, called: Called) -> bytes:
        """Whether a code is one of its system, or belongs to a value set; of a concept, any."""
        within = _needed(called, "url") if called.type == "ValueSet" else ""
        every = [
            await self._node.codes.validate(
                each.code, system=each.system, within=within, display=each.display
            )
            for each in _asked(called)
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


def _asked(called: Called) -> list[Coding]:
    """The codes that ``$validate-code`` is asked about; at least one."""
    system, values = _system(called), called.values
    if "codeableConcept" not in values:
        code = _needed(called, "code")
        return [Coding(system=system, code=code, display=values.get("display", ""))]
    every = typed(values["codeableConcept"].encode(), _Concept, "codeableConcept").coding
    found = [each for each in every if each.code and system in ("", each.system)]
    if not 0 < len(found) <= COUNT_MAX:
        raise Invalid("codeableConcept.coding: needed")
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
    told = {"system": code.system, "code": code.code, "display": code.display}
    return {name: value for name, value in told.items() if value}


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
    told: list[dict[str, Any]] = [
        {"name": name, "valueBoolean" if isinstance(value, bool) else "valueString": value}
        for name, value in values.items()
        if value != ""
    ]
    return msgspec.json.encode({"resourceType": "Parameters", "parameter": [*told, *more]})
