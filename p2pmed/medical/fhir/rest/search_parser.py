"""A search as a client spells it, read: what must hold, and how the answer shall look.

Rule of this file: nothing that narrows a search is left out in silence. An unknown parameter
is refused, or reported in ``ignored`` if the client asked for lenient handling; an unknown modifier
is always refused. By R4, search.html, and by what clients in use send.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from typing import Final
from urllib.parse import parse_qsl

from p2pmed.errors import InvalidTransaction
from p2pmed.medical.fhir.rest.parameters import (
    RESULT,
    Parameter,
    by_element,
    parameters,
    resource_types,
)
from p2pmed.medical.fhir.schema import is_resource_type
from p2pmed.sentences import say
from p2pmed.values import Redacted, Value, replace

COUNT: Final = 50
COUNT_MAX: Final = 200
"""Matches of one page: each is opened, and announced to its patient."""
VALUES_MAX: Final = 500
"""Of one search, all parameters together."""
PARAMETERS_MAX: Final = 50
"""Different parameters of one search: each is a further pass over the index."""
CHAIN_MAX: Final = 3
QUERY_CHARS_MAX: Final = 256 * 1024
"""Of a search as it is spelled in an address or a form."""
HARMLESS: Final = frozenset({"_", "_totalMethod", "_containedType"})
"""Names that clients add, and that change no match."""
MODIFIERS: Final = {
    "token": ("not", "missing"),
    "string": ("exact", "contains", "missing"),
    "date": ("missing",),
    "reference": ("identifier", "missing"),
    "quantity": ("missing",),
    "number": ("missing",),
    "uri": ("missing",),
}
_HAS: Final = re.compile(r"_has:([A-Za-z]+):([\w-]+):(.+)")
_SPLIT: Final = {sign: re.compile(rf"(?<!\\)((?:\\\\)*){re.escape(sign)}") for sign in ",|"}


class Condition(Redacted, kw_only=True):
    """One parameter of a search: any of its values, and every condition."""

    parameter: Parameter
    modifier: str = ""
    values: tuple[str, ...] = ()
    """Still escaped, as FHIR does it."""
    through: str = ""
    """In a chain: the type that the reference leads to."""
    then: Condition | None = None
    """In a chain: what holds of that resource."""
    others: tuple[tuple[str, Condition], ...] = ()
    """In a chain that names no type: further types, each with what may hold of it instead."""
    of: str = ""
    """With ``_has``: the type that refers to the one that is searched for, by ``parameter``."""

    @property
    def is_positive(self) -> bool:
        """Whether it asks for what is there, and not for what is not."""
        return self.modifier != "not" and (self.modifier != "missing" or self.values == ("false",))


class Include(Value, kw_only=True):
    """What comes with the matches."""

    source: str
    """The type that refers; ``*``: any."""
    parameter: str
    """``*``: all references."""
    target: str = ""
    again: bool = False
    """Also of what is included itself."""


class Search(Redacted, kw_only=True):
    """A search, read."""

    type: str
    conditions: tuple[Condition, ...] = ()
    sort: tuple[tuple[Parameter, bool], ...] = ()
    """Each with whether it is descending."""
    count: int = COUNT
    include: tuple[Include, ...] = ()
    revinclude: tuple[Include, ...] = ()
    elements: tuple[str, ...] = ()
    summary: str = ""
    total: bool = False
    """The number of matches is told, however long counting takes."""
    used: tuple[tuple[str, str], ...] = ()
    """The parameters that were understood, for the link to the search itself."""
    ignored: tuple[str, ...] = ()
    """Names that narrow nothing here, though they were meant to."""
    withdrawn: bool = False
    """What was entered in error is found, too."""


def pairs_of(query: str) -> list[tuple[str, str]]:
    """The names and values of a query. Raises ``InvalidTransaction`` if it is too long."""
    if len(query) > QUERY_CHARS_MAX:
        raise InvalidTransaction(say("more than {0} bytes", QUERY_CHARS_MAX), hint="ask in parts")
    return parse_qsl(query, keep_blank_values=True)


def read_condition(kind: str, query: str, *, withdrawn: bool) -> Search:
    """The condition of a change: a query, ``Type?query``, or a whole address.

    Raises ``InvalidTransaction`` if any part of it would not count, even one without a value.
    """
    pairs = pairs_of(re.sub(rf"^(?:(?:[^?=]*/)?{re.escape(kind)}/?)?\?", "", query))
    search = parse_search_pairs(kind, pairs)
    for name, value in pairs:
        if not value and name not in RESULT and name not in HARMLESS:
            if name.partition(":")[0] not in parameters(kind):
                raise _unknown(kind, name)
            raise InvalidTransaction(say("{0}: it has no value", name.partition(":")[0]))
    return replace(search, withdrawn=withdrawn)


def parse_search_pairs(
    kind: str, pairs: Sequence[tuple[str, str]], *, lenient: bool = False
) -> Search:
    """What ``pairs`` of names and values ask of resources of the type ``kind``.

    Raises ``InvalidTransaction`` that names the parameter.
    """
    shape: dict[str, str] = {}
    includes: dict[str, list[Include]] = {"_include": [], "_revinclude": []}
    conditions: list[Condition] = []
    used: list[tuple[str, str]] = []
    ignored: list[str] = []
    if sum(value.count(",") + 1 for _, value in pairs) > VALUES_MAX:
        raise InvalidTransaction.of(
            "search", "more than {0} values", VALUES_MAX, hint="ask in parts"
        )
    if len({(name, value) for name, value in pairs if value}) > PARAMETERS_MAX:
        raise InvalidTransaction.of(
            "search", "more than {0} parameters", PARAMETERS_MAX, hint="ask in parts"
        )
    for name, value in pairs:
        head, _, modifier = name.partition(":")
        if (name, value) in used and head not in shape:  # said twice, it means the same
            continue
        if head in includes:
            includes[head].append(_include(name, value, again=modifier in ("iterate", "recurse")))
        elif head in RESULT:
            if head == "_sort" and modifier in ("asc", "desc"):  # as it was before R3
                value = f"-{value}" if modifier == "desc" else value
            shape[head] = f"{shape[head]},{value}" if head == "_sort" and head in shape else value
        elif not value or name in HARMLESS or (name, value) == ("_contained", "false"):
            continue
        elif condition := _condition(kind, name, value):
            conditions.append(condition)
        elif lenient:
            ignored.append(name)
            continue
        else:
            raise _unknown(kind, name)
        used.append((name, value))
    return Search(
        type=kind,
        conditions=tuple(conditions),
        sort=tuple(_sort(kind, shape.get("_sort", ""))),
        count=_count(shape.get("_count")),
        include=tuple(includes["_include"]),
        revinclude=tuple(includes["_revinclude"]),
        elements=tuple(filter(None, shape.get("_elements", "").split(","))),
        summary=_summary(shape.get("_summary", "")),
        total=shape.get("_total") == "accurate",
        used=tuple(used),
        ignored=tuple(ignored),
    )


def _unknown(kind: str, name: str) -> InvalidTransaction:
    said = name if re.fullmatch(r"[\w:.-]{1,64}", name) else "one of them"
    return InvalidTransaction(
        say("{0}: no parameter by which {1} is searched here", said, kind),
        hint=say(
            "there are: {0}; with the header `Prefer: handling=lenient` it is left out",
            " ".join(parameters(kind)),
        ),
    )


def _condition(kind: str, name: str, value: str, depth: int = 0) -> Condition | None:
    """What one parameter says; ``None`` if ``kind`` has no such parameter."""
    if depth > CHAIN_MAX:
        raise InvalidTransaction(say("{0}: a chain of more than {1}", name[:64], CHAIN_MAX))
    if found := _HAS.fullmatch(name):
        source, reference = parameters(found[1]), found[2]
        then = _condition(found[1], found[3], value, depth + 1)
        if reference not in source or source[reference].kind != "reference" or then is None:
            raise InvalidTransaction(
                say("{0}: no such reference, or nothing it is searched by", name[:64])
            )
        return Condition(parameter=source[reference], of=found[1], then=then)
    head, dot, rest = name.partition(".")
    head, _, modifier = head.partition(":")
    parameter = parameters(kind).get(head)
    if parameter is None:
        return None
    if dot:
        return _chain(parameter, modifier, rest, value, depth)
    is_type = parameter.kind == "reference" and is_resource_type(modifier)
    if modifier and not is_type and modifier not in MODIFIERS[parameter.kind]:
        raise InvalidTransaction(
            say("{0}: no such modifier of a {1}", head, parameter.kind),
            hint=say("there are: {0}", " ".join(MODIFIERS[parameter.kind])),
        )
    values = tuple(part for part in _split(value, ",") if part.strip(" |"))
    if not values or "\0" in value:
        raise InvalidTransaction(say("{0}: it has no value", head))
    if modifier == "missing" and value not in ("true", "false"):
        raise InvalidTransaction(say("{0}:missing: neither true nor false", head))
    if is_type:
        values = tuple(each if "/" in each else f"{modifier}/{each}" for each in values)
        modifier = ""
    return Condition(parameter=parameter, modifier=modifier, values=values)


def _chain(
    parameter: Parameter, through: str, rest: str, value: str, depth: int
) -> Condition | None:
    """``subject:Patient.name``, or ``patient.name``."""
    if parameter.kind != "reference":
        raise InvalidTransaction(say("{0}: it is no reference, and leads nowhere", parameter.name))
    head = re.split(r"[:.]", rest, maxsplit=1)[0]
    targets = (through,) if through else parameter.targets or resource_types()
    fitting = [each for each in targets if head in parameters(each)] or targets
    if len(fitting) > 1 and ("." in rest or head == "_has"):  # the ways would multiply
        raise InvalidTransaction(
            say("{0}: it leads to several types", parameter.name),
            hint=say("say to which: {0}:{1}.{2}", parameter.name, fitting[0], rest[:32]),
        )
    ways = []
    for kind in fitting:
        then = _condition(kind, rest, value, depth + 1)
        if then is None:
            raise _unknown(kind, rest)
        ways.append((kind, then))
    (through, first), *others = ways
    return Condition(parameter=parameter, through=through, then=first, others=tuple(others))


def _include(name: str, value: str, *, again: bool) -> Include:
    source, _, rest = value.partition(":")
    reference, _, target = rest.partition(":")
    if value == "*":
        return Include(source="*", parameter="*", again=again)
    found = by_element(source, reference)
    if reference != "*" and (found is None or found.kind != "reference"):
        raise InvalidTransaction(
            say("{0}: no reference of that name", name), hint="such as Observation:encounter"
        )
    called = found.name if found else "*"
    return Include(source=source, parameter=called, target=target, again=again)


def _sort(kind: str, text: str) -> Iterable[tuple[Parameter, bool]]:
    for name in dict.fromkeys(filter(None, text.split(","))):
        parameter = parameters(kind).get(name.removeprefix("-"))
        if parameter is None:
            raise InvalidTransaction("_sort: no parameter of that name", hint="such as -date")
        yield parameter, name.startswith("-")


def _count(text: str | None) -> int:
    if text is None:
        return COUNT
    if not text.isdecimal() or not text.isascii():
        raise InvalidTransaction("_count: not a whole number", code="not-a-number")
    return min(int(text[:9]), COUNT_MAX)


def _summary(text: str) -> str:
    if text not in ("", "true", "false", "data", "text", "count"):
        raise InvalidTransaction("_summary: use one of: true false data text count")
    return "" if text == "false" else text


def _split(text: str, sign: str) -> list[str]:
    """``text`` at each ``sign`` that is not escaped."""
    return _SPLIT[sign].sub("\\1\0", text).split("\0")


def escaped(text: str) -> str:
    """A text as one part of a value: what would divide it is escaped."""
    return re.sub(r"([\\,|$])", r"\\\1", text)


def unescaped(text: str) -> list[str]:
    """A value's parts, split at ``|``, without escapes."""
    return [re.sub(r"\\([\\,|$])", r"\1", part) for part in _split(text, "|")]
