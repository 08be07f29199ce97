"""What acts answer: typed for programs, plain JSON values for everybody else.

An answer is a ``Value``; its fields are the JSON object's. An act that wrote a transaction answers
with ``Written`` or a subclass of it, which also tells how far the transaction has come.
"""

from __future__ import annotations

import types
import typing
from collections.abc import Mapping
from datetime import date, datetime
from decimal import Decimal
from enum import Enum, IntEnum
from functools import partial
from typing import Annotated, Any, ClassVar, Final, TypeAlias

from msgspec.structs import fields

from p2pmed.functions.as_of import AS_OF_OWN_VIEW, AsOf
from p2pmed.functions.columns import moment_text
from p2pmed.functions.notes import NotedAnswer
from p2pmed.functions.receipts import Receipt
from p2pmed.kinds.reasons import Rejection
from p2pmed.sentences import join_sentences, say, say_as
from p2pmed.values import Moment, Value

__all__ = ["Written", "Wrote", "outcome", "plain", "schema"]

Json: TypeAlias = dict[str, Any]


class Written(NotedAnswer, kw_only=True):
    """The result of an operation that wrote a transaction; subclass it to add fields."""

    named: ClassVar[str] = ""
    """Under which further name the answer gives the transaction's id, such as ``claim``."""
    receipt: Receipt
    """The receipt of the transaction that was written."""


class Wrote(Written, kw_only=True):
    """The answer of an act that returns a receipt; ``name`` is a further name for its id."""

    name: str = ""


def outcome(receipt: Receipt) -> Json:
    """How far a transaction has come, with its verdict in a sentence."""
    place, verdict = receipt.final_place, receipt.verdict
    meaning = receipt.meaning
    if verdict.code == Rejection.ROLE_MISSING.value:
        roles = join_sentences(", ", (say_as("name", each) for each in sorted(receipt.authors)))
        meaning = say(meaning) + say(" Let one of these write it: {0}.", roles)
    return {
        "id": receipt.id.hex(),
        "level": receipt.level,
        "verdict": verdict.code,
        "contradicts": verdict.other.hex() or None,
        "height": place.height if place else None,
        "ledger": place.ledger.hex() if place else None,
        "meaning": meaning,
    }


def notes_of(as_of: AsOf) -> Json:
    """What an operation adds to an answer that has no field for its source and date."""
    dated = {} if as_of == AS_OF_OWN_VIEW else {"as_of": plain(as_of)}
    return dated if as_of.is_current else {**dated, "record_incomplete": True}


def plain(value: Any) -> Any:
    """An answer as JSON values: bytes in hex, a choice by its name."""
    if value is None or type(value) in (str, int, bool):  # most of a long answer
        return value
    match value:
        case Wrote():
            reported = outcome(value.receipt)
            return {value.name: reported["id"], **reported} if value.name else reported
        case Written():
            reported = {name: plain(each) for name, each in _members(value)[1:]} | outcome(
                value.receipt
            )
            return {value.named: reported["id"], **reported} if value.named else reported
        case Value():
            return {name: plain(each) for name, each in _members(value)}
        case Moment():
            return moment_text(value)
        case bytes():
            return value.hex()
        case Decimal():
            return float(value)
        case date():
            return value.isoformat()
        case Enum():
            return written_choice(value)
        case Mapping():
            return {str(key): plain(each) for key, each in value.items()}
        case tuple() | list() | frozenset():
            return [plain(each) for each in value]
    return value


def _members(value: Value) -> list[tuple[str, Any]]:
    """Each field's name in JSON, and what it holds."""
    if own_form := getattr(value, "_json_members", None):
        return [*own_form().items()]
    names = zip(value.__struct_encode_fields__, value.__struct_fields__, strict=True)
    return [(name, getattr(value, own)) for name, own in names]


def written_choice(choice: Enum) -> str:
    """How people write one of several choices."""
    return choice.name.lower() if isinstance(choice, IntEnum) else str(choice.value)


# --- their schema --------------------------------------------------------------------------

_ID: Final = {"type": "string", "description": "in hex"}
_PLAIN: Final[Mapping[Any, Json]] = {
    str: {"type": "string"},
    int: {"type": "integer"},
    float: {"type": "number"},
    Decimal: {"type": "number"},
    date: {"type": "string", "format": "date"},
    datetime: {"type": "string", "format": "date-time"},
    bool: {"type": "boolean"},
    bytes: _ID,
    Moment: {"type": "string", "format": "date-time"},
    Any: {},
    type(None): {"type": "null"},
}
_OUTCOME: Final[Json] = {
    "id": _ID,
    "level": {"type": "string", "description": "stored, replicated(k), final or anchored"},
    "verdict": {"type": "string", "description": "applied, or the name of a refusal"},
    "contradicts": {
        "type": ["string", "null"],
        "description": "the id of a conflicting transaction",
    },
    "height": {"type": ["integer", "null"], "description": "the block in which it became final"},
    "ledger": {"type": ["string", "null"], "description": "the id of that block's ledger"},
    "meaning": {"type": "string", "description": "the refusal as a sentence"},
}


def schema(hint: Any, *, is_input: bool = False) -> Json:
    """The JSON schema of what ``plain`` makes of a value of this type.

    If it ``is_input``, fields with a default may be left out.
    """
    origin, inside = typing.get_origin(hint), typing.get_args(hint)
    part = partial(schema, is_input=is_input)
    if origin is Annotated:
        return part(inside[0])
    if origin in (typing.Union, types.UnionType):
        return {"anyOf": [part(each) for each in inside]}
    if origin is typing.Literal:
        return {"type": "string", "enum": list(inside)}
    if origin in (tuple, list, frozenset):
        return {"type": "array", "items": part(inside[0])}
    if origin is not None and issubclass(origin, Mapping):
        return {"type": "object", "additionalProperties": part(inside[1])}
    if isinstance(hint, type) and issubclass(hint, Mapping):
        return {"type": "object", "additionalProperties": {}}
    if isinstance(hint, type) and issubclass(hint, Enum):
        return {"type": "string", "enum": [written_choice(each) for each in hint]}
    if isinstance(hint, type) and issubclass(hint, Value):
        return _value_object(hint, is_input=is_input)
    return dict(_PLAIN.get(hint, {}))


def _value_object(of: type[Value], *, is_input: bool) -> Json:
    if not is_input:
        return _object(of)
    declared = fields(of)
    return {
        "title": of.__name__,
        "description": (of.__doc__ or "").partition("\n")[0].replace("``", "`"),
        "type": "object",
        "properties": {each.encode_name: schema(each.type, is_input=True) for each in declared},
        "required": [each.encode_name for each in declared if each.required],
        "additionalProperties": False,
    }


def _object(of: type[Value]) -> Json:
    if of is Wrote:
        of = Written
    # Of the class's names only its constants: a field may be called ``bytes``.
    constants = {name: getattr(of, name) for name in dir(of) if name.isupper()}
    hints = typing.get_type_hints(of, localns=constants, include_extras=True)
    names = dict(zip(of.__struct_encode_fields__, of.__struct_fields__, strict=True))
    if issubclass(of, Written):
        own = {name: schema(hints[at]) for name, at in names.items() if at != "receipt"}
        properties = ({of.named: _ID} if of.named else {}) | own | _OUTCOME
    else:
        properties = {name: schema(hints[at]) for name, at in names.items()}
    required = list(properties)
    return {"title": of.__name__, "type": "object", "properties": properties, "required": required}
