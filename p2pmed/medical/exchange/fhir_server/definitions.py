"""Definitions that are loaded into the library, as resources: care pathways, for now.

Rule of this file: they are read and searched here, and loaded by ``node.pathways``, which says what
of one it does not understand. Public data: whoever may read anything may read them.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final
from urllib.parse import urlencode

import msgspec

from p2pmed.medical.care.terminology import TerminologyRow, loaded_terminologies
from p2pmed.medical.exchange.fhir_server.requests import (
    READS,
    Answer,
    FhirRequest,
    json_answer,
    one,
)
from p2pmed.medical.exchange.fhir_server.store import Given
from p2pmed.medical.fhir.rest import sets
from p2pmed.medical.fhir.rest.capability import DEFINITIONS
from p2pmed.medical.fhir.rest.outcomes import RestError
from p2pmed.medical.fhir.rest.parameters import RESULT
from p2pmed.medical.fhir.rest.search_parser import COUNT, COUNT_MAX
from p2pmed.medical.fhir.rest.served_resources import Version, given
from p2pmed.medical.fhir.rest.terms import folded
from p2pmed.sentences import say
from p2pmed.wire.hashing import labelled_digest

if TYPE_CHECKING:
    from p2pmed.medical.node_types import Node

AFTER: Final = "_after"
"""In a link to the next page: the id of the last one before it."""


class Definitions:
    """For one node."""

    def __init__(self, node: Node) -> None:
        self._node = node

    async def answer(self, call: FhirRequest) -> Answer:
        """Give one definition, or those that a search finds."""
        kind, *rest = call.path
        is_search = not rest or rest == ["_search"]
        if (call.method not in READS and rest != ["_search"]) or len(rest) > 1:
            raise RestError(
                405,
                f"{kind}: it is read and searched here",
                hint="`p2pmed pathways load` takes in another one",
            )
        every = await self._all(kind)
        if is_search:
            return json_answer(_found(call, every))
        for each in every:
            if each.id == rest[0]:
                return one(each, call.base)
        raise RestError(404, f"{kind}: there is none of this id")

    async def _all(self, kind: str) -> list[Given]:
        """The newest version of each, in the order of their ids."""
        found = await self._node.desk.library.read(
            lambda rows: tuple(loaded_terminologies(rows, "type = ? AND newest", (kind,)))
        )
        return sorted(map(_given, found), key=lambda each: each.id)


def _given(work: TerminologyRow) -> Given:
    name = labelled_digest("p2pmed library", f"{work.type} {work.url}".encode()).hex()
    version = labelled_digest("p2pmed version", work.body.encode()).hex()
    result = Version(type=work.type, id=name, version=version, updated_ms=work.loaded)
    return Given(
        type=work.type,
        id=name,
        version=version,
        updated_ms=work.loaded,
        raw=given(work.body.encode(), result),
    )


def _found(call: FhirRequest, every: list[Given]) -> bytes:
    kind, conditions, shape = call.path[0], [], {}
    for name, value in call.pairs:
        head, _, modifier = name.partition(":")
        if head in (AFTER, *RESULT):
            shape[head] = value
        elif head in DEFINITIONS[kind] and modifier in ("", "exact", "contains"):
            conditions.append((head, modifier, value))
        elif not call.lenient:
            known = " ".join(DEFINITIONS[kind])
            raise RestError(400, f"{name[:64]}: not known here", hint=say("there are: {0}", known))
    fits = [each for each in every if all(_has(each, *condition) for condition in conditions)]
    count = shape.get("_count", str(COUNT))
    if not count.isdecimal():
        raise RestError(400, "_count: not a whole number")
    page = [each for each in fits if each.id > shape.get(AFTER, "")]
    some = page[: min(int(count[:4]), COUNT_MAX)]
    links = [("self", _link(call, conditions))]
    if some and len(page) > len(some):
        links.append(
            ("next", _link(call, [*conditions, ("_count", "", count), (AFTER, "", some[-1].id)]))
        )
    entries = [sets.entry(each.raw, f"{call.base}{kind}/{each.id}", "match") for each in some]
    return sets.written("searchset", entries, total=len(fits), links=links)


def _has(each: Given, name: str, modifier: str, value: str) -> bool:
    """Whether a definition has one of the values, which commas divide."""
    said = str(each.id if name == "_id" else msgspec.json.decode(each.raw).get(name, ""))
    if DEFINITIONS[each.type][name] != "string" or modifier == "exact":
        return said in value.split(",")
    plain = folded(said)
    if modifier == "contains":
        return any(folded(one) in plain for one in value.split(","))
    return any(plain.startswith(folded(one)) for one in value.split(","))


def _link(call: FhirRequest, conditions: list[tuple[str, str, str]]) -> str:
    pairs = [
        (f"{name}:{modifier}" if modifier else name, value) for name, modifier, value in conditions
    ]
    query = urlencode(pairs)
    return f"{call.base}{call.path[0]}{'?' * bool(query)}{query}"
