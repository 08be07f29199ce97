"""The query language of EPCIS 2.0: parameters, as questions to the index.

Rule: a parameter that nobody knows is refused: without it the answer would hold more than was asked
for. Values of one parameter are alternatives; every parameter has to agree.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from difflib import get_close_matches
from typing import Any, Final

from p2pmed.errors import InvalidTransaction
from p2pmed.medical.exchange.epcis import vocabulary as cbv
from p2pmed.medical.exchange.epcis.contexts import prefixes
from p2pmed.medical.exchange.epcis.identifiers import pattern
from p2pmed.medical.exchange.epcis.members import JSON_LD_CONTEXT, is_uri
from p2pmed.medical.exchange.epcis.terms import extension, normalised_value, number_of
from p2pmed.medical.exchange.epcis.times import parse_epcis_time
from p2pmed.sentences import say
from p2pmed.values import Value

VALUES_MAX: Final = 1_000
OPERATORS: Final = {"EQ": "=", "GT": ">", "GE": ">=", "LT": "<", "LE": "<="}
TEXTS: Final[Mapping[str, frozenset[str] | None]] = {
    "action": frozenset({"ADD", "OBSERVE", "DELETE"}),
    "bizStep": cbv.BIZ_STEPS,
    "disposition": cbv.DISPOSITIONS,
    "persistentDisposition_set": cbv.DISPOSITIONS,
    "persistentDisposition_unset": cbv.DISPOSITIONS,
    "errorReason": cbv.ERROR_REASONS,
    "component": cbv.COMPONENTS,
    **dict.fromkeys(
        (
            *("readPoint", "bizLocation", "transformationID", "eventID", "correctiveEventID"),
            *("type", "deviceID", "deviceMetadata", "rawData", "dataProcessingMethod", "bizRules"),
            *("microorganism", "chemicalSubstance", "coordinateReferenceSystem", "exception"),
            *("stringValue", "booleanValue", "hexBinaryValue", "uriValue"),
        )
    ),
}
"""What ``EQ_`` compares, and the words that there are."""
GOODS: Final = (
    *("epc", "inputEPC", "outputEPC", "anyEPC", "parentID"),
    *("epcClass", "inputEPCClass", "outputEPCClass", "anyEPCClass"),
)
TIMES: Final = {
    **{name: name for name in ("eventTime", "recordTime", "time", "startTime", "endTime")},
    "errorDeclarationTime": "errorDeclarationTime",
    "errorDeclaration_Time": "errorDeclarationTime",
}
NUMBERS: Final = ("quantity", "value", "minValue", "maxValue", "meanValue", "sDev", "percValue")
SECTIONS: Final = (
    *("ILMD_", "ERROR_DECLARATION_", "readPoint_", "bizLocation_"),
    *("SENSORELEMENT_", "SENSORMETADATA_", "SENSORREPORT_"),
)
_PARAMETER: Final = re.compile(r"\A(EQ_ATTR|EQATTR|HASATTR|EXISTS|MATCH|EQ|GT|GE|LT|LE|WD)_(.+)\Z")
_PARTY: Final = re.compile(r"\A(bizTransaction|source|destination)_(.+)\Z")
_MEASURE: Final = re.compile(rf"\A({'|'.join(NUMBERS)})(?:_([A-Z0-9]{{2,4}}))?\Z")


class QueryFault(InvalidTransaction):
    """A parameter is not one, or its value cannot be; the message begins with its name."""


class Condition(Value):
    """SQL that an event's number stands in, and its values."""

    sql: str
    values: tuple[Any, ...]


class Query(Value, kw_only=True):
    """What was asked for."""

    conditions: tuple[Condition, ...] = ()
    order_by: str = ""
    """``eventTime``, ``recordTime`` or the whole name of a field; empty: as they came."""
    ascending: bool = False
    first: int | None = None
    """Only so many (``eventCountLimit``)."""
    at_most: int | None = None
    """Refuse to answer with more (``maxEventCount``)."""


def read_query(requested: Mapping[str, Any], spaces: Mapping[str, str] | None = None) -> Query:
    """Parameters by name; a value is a text, a number, or a list of them. ``spaces`` are namespaces
    by prefix, beside those of an ``@context`` within. Raises ``QueryFault``.
    """
    known = {**prefixes(requested.get(JSON_LD_CONTEXT)), **(spaces or {})}
    conditions, reported = [], {}
    for name, value in requested.items():
        if name in ("orderBy", "orderDirection", "eventCountLimit", "maxEventCount"):
            reported[name] = value
        elif name != JSON_LD_CONTEXT:
            conditions.append(_condition(name, value, known))
    if "eventCountLimit" in reported and "maxEventCount" in reported:
        raise QueryFault.of("maxEventCount", "not together with eventCountLimit")
    direction = str(reported.get("orderDirection", "DESC"))
    if direction not in ("ASC", "DESC"):
        raise QueryFault.of("orderDirection", "neither ASC nor DESC")
    order = str(reported.get("orderBy", ""))
    return Query(
        conditions=tuple(conditions),
        order_by=order if order in ("", "eventTime", "recordTime") else _whole(order, known),
        ascending=direction == "ASC",
        first=_count("eventCountLimit", reported),
        at_most=_count("maxEventCount", reported),
    )


def _count(name: str, result: Mapping[str, Any]) -> int | None:
    if name not in result:
        return None
    try:
        return max(0, int(str(result[name])))
    except ValueError:
        raise QueryFault(say("{0}: not a whole number", name)) from None


def _whole(name: str, known: Mapping[str, str]) -> str:
    """A field of an extension: ``ILMD_``, ``INNER_`` and the like, and the name with its
    namespace.
    """
    inner = "INNER_" if name.startswith("INNER_") else ""
    rest = name.removeprefix("INNER_")
    section = next((each for each in SECTIONS if rest.startswith(each)), "")
    field = rest.removeprefix(section)
    if is_uri(field) and field.partition(":")[0] not in known:
        namespace, _, local = field.rpartition("#")
        if not namespace:
            namespace, _, local = field.rpartition("/")
        return f"{inner}{section}{namespace.rstrip('#:/')}#{local}" if namespace else name
    return f"{inner}{section}{extension(field, known)}"


# --- conditions ----------------------------------------------------------------------------


def _condition(name: str, value: Any, known: Mapping[str, str]) -> Condition:
    if name == "eventType":
        return _among("eventType", _checked(name, _texts(name, value), frozenset(cbv.EVENT_TYPES)))
    found = _PARAMETER.match(name)
    if found is None:
        raise _unknown(name)
    operator, field = found.groups()
    if operator == "MATCH" and field in GOODS:
        return _matching(field, _texts(name, value))
    if operator == "WD" and field in ("readPoint", "bizLocation"):
        return _below(field, [normalised_value(each) for each in _texts(name, value)])
    if operator == "HASATTR" or operator in ("EQATTR", "EQ_ATTR"):
        return _described(operator, name, field, _texts(name, value))
    if operator == "EXISTS":
        return _existing(name, field, value, known)
    if operator not in OPERATORS:
        raise _unknown(name)
    if field in TIMES:
        return _timed(name, operator, TIMES[field], value)
    if measure := _MEASURE.match(field) or re.match(r"\A(percRank)()\Z", field):
        unit = f"_{measure[2]}" if measure[2] else ""
        return _measured(name, operator, measure[1] + unit, value)
    if operator == "EQ" and field in TEXTS:
        return _among(field, _checked(name, _texts(name, value), TEXTS[field]))
    if operator == "EQ" and (party := _PARTY.match(field)):
        return _among(f"{party[1]}_{cbv.word(party[2])}", _texts(name, value))
    if ":" in field or "#" in field:
        return _extended(name, operator, _whole(field, known), value)
    raise _unknown(name)


def _unknown(name: str) -> QueryFault:
    there = [
        "eventType",
        *(f"EQ_{each}" for each in TEXTS),
        *(f"MATCH_{each}" for each in GOODS),
        *(f"{operator}_{each}" for operator in ("GE", "LT") for each in TIMES),
        *("WD_readPoint", "WD_bizLocation", "orderBy", "eventCountLimit", "maxEventCount"),
    ]
    near = get_close_matches(name, there, 1)
    return QueryFault(f"{name[:64]}: no such parameter", hint=f"is it {near[0]}?" if near else "")


def _texts(name: str, value: Any) -> list[str]:
    """Alternatives; a text of several has ``|`` between them."""
    if isinstance(value, str):
        value = value.split("|")
    found = value if isinstance(value, list) else [value]
    if not found or len(found) > VALUES_MAX or any(isinstance(each, dict | list) for each in found):
        raise QueryFault(say("{0}: not a list of 1 to {1} values", name, VALUES_MAX))
    return [str(each).lower() if isinstance(each, bool) else str(each) for each in found]


def _checked(name: str, texts: list[str], words: frozenset[str] | None) -> list[str]:
    """Raises ``QueryFault`` for a bare word that there is not: it would find nothing, ever."""
    for text in texts:
        if words is not None and cbv.word(text) not in words and not is_uri(text):
            near = get_close_matches(text, words, 1)
            hint = (
                say("is it {0}?", near[0])
                if near
                else say("one of {0}", ", ".join(sorted(words)[:12]))
            )
            raise QueryFault(say("{0}: none of GS1's words", name), hint=hint)
    return texts


def _among(field: str, texts: Sequence[str]) -> Condition:
    marks = ", ".join("?" * len(texts))
    sql = f"SELECT n FROM term WHERE name = ? AND text IN ({marks})"
    return Condition(sql, (field, *map(normalised_value, texts)))


def _matching(field: str, texts: Sequence[str]) -> Condition:
    patterns = [found for text in texts if (found := pattern(text))]
    plain = _among(field, texts)
    globs = ["SELECT n FROM term WHERE name = ? AND text GLOB ?"] * len(patterns)
    values = [value for each in patterns for value in (field, each)]
    # SQLite joins at most 500 selects at one level.
    groups = (" UNION ".join(globs[at : at + 100]) for at in range(0, len(globs), 100))
    selects = [plain.sql, *(f"SELECT n FROM ({each})" for each in groups)]
    return Condition(" UNION ".join(selects), (*plain.values, *values))


def _below(field: str, texts: Sequence[str]) -> Condition:
    """At one of the places, or at one that master data puts below it."""
    marks = ", ".join(["(?)"] * len(texts))
    sql = (
        f"WITH RECURSIVE place(id) AS (VALUES {marks} "
        "UNION SELECT part FROM part JOIN place ON whole = id) "
        "SELECT n FROM term WHERE name = ? AND text IN (SELECT id FROM place)"
    )
    return Condition(f"SELECT n FROM ({sql})", (*texts, field))


def _described(operator: str, name: str, field: str, texts: Sequence[str]) -> Condition:
    """About something that master data describes so."""
    marks = ", ".join("?" * len(texts))
    sql = "SELECT n FROM term JOIN attribute ON element = text WHERE term.name = ? AND attribute."
    if operator == "HASATTR":
        return Condition(f"{sql}name IN ({marks})", (field, *texts))
    field, _, attribute = field.partition("_")
    if not attribute:
        raise QueryFault(say("{0}: which attribute?", name[:64]))
    return Condition(f"{sql}name = ? AND value IN ({marks})", (field, attribute, *texts))


def _existing(name: str, field: str, value: Any, known: Mapping[str, str]) -> Condition:
    if str(value).lower() not in ("true", "false", "", "none", "1", "0"):
        raise QueryFault(say("{0}: neither true nor false", name))
    if field not in ("errorDeclaration", "sensorElementList") and not {":", "#"} & set(field):
        raise _unknown(name)
    if str(value).lower() in ("false", "0"):  # as the standard has it: asks nothing
        return Condition("SELECT n FROM event", ())
    named = field if field in ("errorDeclaration", "sensorElementList") else _whole(field, known)
    return Condition("SELECT n FROM term WHERE name = ?", (named,))


def _timed(name: str, operator: str, field: str, value: Any) -> Condition:
    moment = parse_epcis_time(str(value).replace(" ", "+"))  # a plus sign that was not encoded
    if moment is None:
        raise QueryFault(say("{0}: not a moment such as 2026-07-22T06:45:00+02:00", name))
    if field in ("eventTime", "recordTime"):
        column = {"eventTime": "event_ms", "recordTime": "record_ms"}[field]
        return Condition(f"SELECT n FROM event WHERE {column} {OPERATORS[operator]} ?", (moment,))
    sql = f"SELECT n FROM term WHERE name = ? AND number {OPERATORS[operator]} ?"
    return Condition(sql, (field, moment))


def _measured(name: str, operator: str, field: str, value: Any) -> Condition:
    numbers = [number_of(each) for each in _texts(name, value)]
    if None in numbers or (operator != "EQ" and len(numbers) > 1):
        raise QueryFault(say("{0}: not a number", name))
    sign = "IN" if operator == "EQ" else OPERATORS[operator]
    either = f"number {sign} ({', '.join('?' * len(numbers))})"
    return Condition(f"SELECT n FROM term WHERE name = ? AND ({either})", (field, *numbers))


def _extended(name: str, operator: str, field: str, value: Any) -> Condition:
    texts = _texts(name, value)
    if operator == "EQ":
        return _among(field, texts)
    return _measured(name, operator, field, texts)


def question(query: Query) -> tuple[str, tuple[Any, ...]]:
    """SQL that gives the numbers of events, and its values."""
    where = " AND ".join(f"n IN ({each.sql})" for each in query.conditions) or "1"
    values = [value for each in query.conditions for value in each.values]
    direction = "ASC" if query.ascending else "DESC"
    match query.order_by:
        case "":
            by = "n"
        case "eventTime" | "recordTime":
            by = f"{query.order_by[:-4]}_ms {direction}, n"
        case field:
            found = "SELECT coalesce(number, text) FROM term WHERE name = ? AND n = event.n"
            by = f"({found} LIMIT 1) {direction}, n"
            values.append(field)
    return f"SELECT n FROM event WHERE {where} ORDER BY {by}", tuple(values)
