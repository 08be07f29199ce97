"""Converts results to JSON, and JSON to values, in the form that the HTTP interface uses."""

from __future__ import annotations

import dataclasses
import json
import typing
from collections.abc import Callable, Mapping, Sequence, Set
from contextlib import suppress
from datetime import date, datetime
from decimal import Decimal
from difflib import get_close_matches
from enum import Enum
from functools import cache
from types import NoneType, UnionType
from typing import Any, Final, cast

from msgspec import Struct
from msgspec.structs import asdict, fields

from p2pmed.errors import InvalidArgument, P2pmedError
from p2pmed.functions.answers import outcome, plain, written_choice
from p2pmed.functions.as_of import AS_OF_OWN_VIEW
from p2pmed.functions.checked_values import CheckedValue
from p2pmed.functions.notes import RequestNotes
from p2pmed.functions.program_arguments import wrong_type
from p2pmed.sentences import say
from p2pmed.values import IS_STORED, Moment

_FROM_TEXT: Final[Mapping[object, Callable[[str], object]]] = {
    bytes: bytes.fromhex,
    date: date.fromisoformat,
    datetime: datetime.fromisoformat,
    Moment: lambda text: Moment(datetime.fromisoformat(text).timestamp() * 1_000),
}


# Not ``msgspec.convert`` or ``to_builtins`` (0.23), here or for arguments and results: no hook is
# called for ``bytes``, so an id in hex is silently read as base64, as another id. Its errors have
# no field or template, and repeat the wrong key or choice, which may be a patient's name.
def to_json(value: object) -> Any:
    """Convert a result, value, receipt or error to dictionaries, lists, strings and numbers.

    The JSON is the same as that of the HTTP interface: ids are in hex, dates are in ISO 8601, and a
    result's notes, such as ``record_incomplete``, are among its members. Raises ``TypeError`` for
    an object that is not data.

    Example::

        chart = p2pmed.to_json(await node.charts.show(patient))
    """
    if value is None or type(value) in (str, int, float, bool):
        return value
    if isinstance(value, Mapping):
        return {str(plain(key)): to_json(each) for key, each in value.items()}
    if isinstance(value, tuple | list | Set):
        return [to_json(each) for each in value]
    found = plain(value)
    found = to_json(_other(value) if found is value else found)
    if isinstance(notes := getattr(value, "request_notes", None), RequestNotes):
        return _notes(notes) | found
    return found


def _other(value: Any) -> Any:
    """What only Python calls return."""
    if isinstance(value, str):
        return "".join(value)  # a translatable sentence
    if isinstance(value, P2pmedError):
        return {"title": str(value), "detail": value.hint, **value.values()}
    if hasattr(type(value), "verdict_here"):  # a receipt
        return outcome(value)
    if isinstance(value, Struct):
        return asdict(value)
    if dataclasses.is_dataclass(value):
        return {e.name: getattr(value, e.name) for e in dataclasses.fields(value) if e.repr}
    raise TypeError(f"a {type(value).__name__} has no JSON form")


def _notes(notes: RequestNotes) -> Any:
    reported = {
        name: each for name, each in asdict(notes).items() if each and each != AS_OF_OWN_VIEW
    }
    return to_json(reported.pop("others", {}) | reported)


def from_json[T](kind: type[T], data: object, *, stored: bool = False) -> T:
    """Build a typed value, such as a ``ClinicVisit`` or an ``Observation``, from JSON.

    - ``kind``: the class to build.
    - ``data``: the JSON, parsed or as text, in the form that ``to_json`` produces.
    - ``stored``: pass ``True`` for a record that you read earlier. It may lack fields that a new
      record needs, so only its types are checked.

    Raises ``InvalidArgument``, whose ``field`` names the wrong value, or the error that the class
    itself raises for a wrong value.

    Example::

        visit = p2pmed.from_json(ClinicVisit, {"complaints": ["Cough"]})
    """
    if isinstance(data, str | bytes):
        try:
            data = json.loads(data)
        except ValueError, RecursionError:
            raise wrong_type("data", say("a JSON object is needed"), data) from None
    token = IS_STORED.set(stored)
    try:
        return cast("T", _value(kind.__name__, kind, data))
    finally:
        IS_STORED.reset(token)


def bare_annotation(hint: Any) -> Any:
    """An annotation without ``type`` aliases, ``NewType`` and ``Annotated``."""
    if isinstance(hint, typing.TypeAliasType):
        return bare_annotation(hint.__value__)
    if isinstance(hint, typing.NewType):
        return bare_annotation(hint.__supertype__)
    is_annotated = typing.get_origin(hint) is typing.Annotated
    return bare_annotation(typing.get_args(hint)[0]) if is_annotated else hint


def _value(name: str, hint: Any, given: Any) -> Any:
    hint = bare_annotation(hint)
    origin, inside = typing.get_origin(hint), typing.get_args(hint)
    if origin in (typing.Union, UnionType):
        return _one_of(name, inside, given)
    if origin in (tuple, list, frozenset, Sequence):
        return _several(name, origin, inside, given)
    if origin in (dict, Mapping) and isinstance(given, Mapping):
        return {key: _value(name, inside[1], each) for key, each in given.items()}
    if isinstance(hint, type) and (issubclass(hint, Struct) or dataclasses.is_dataclass(hint)):
        return _struct(name, hint, given)
    if hint is Any or given in inside:  # the latter is a ``Literal``
        return given
    with suppress(ValueError, TypeError, KeyError, ArithmeticError):
        return _single(hint, given)
    raise wrong_type(name, say("a value is of the wrong type"), given)


def _single(hint: Any, given: Any) -> Any:
    if type(given) is hint:
        return given
    if issubclass(hint, Enum):
        return {written_choice(each): each for each in hint}[given]
    if hint in (Decimal, float) and not isinstance(given, bool):
        return hint(str(given))
    return _FROM_TEXT[hint](given)


def _one_of(name: str, hints: Sequence[Any], given: Any) -> Any:
    if type(given) in hints:
        return given
    errors = []
    for hint in (each for each in hints if each is not NoneType):
        try:
            return _value(name, hint, given)
        except InvalidArgument as error:
            errors.append(error)
    raise max(errors, key=lambda error: error.field != name)  # that of a field says more


def _several(name: str, origin: Any, inside: Sequence[Any], given: Any) -> Any:
    given = [given] if isinstance(given, str) else given
    is_fixed = origin is tuple and inside[-1] is not Ellipsis
    if not isinstance(given, list | tuple) or (is_fixed and len(given) != len(inside)):
        raise wrong_type(name, say("a list is needed"), given)
    items = (_value(name, inside[at if is_fixed else 0], each) for at, each in enumerate(given))
    return tuple(items) if origin is Sequence else origin(items)


def _struct(name: str, kind: Any, given: Any) -> Any:
    for key in given if isinstance(given, Mapping) else ():
        _refuse_misspelt(key, kind)
    if issubclass(kind, CheckedValue):
        return kind.from_argument(name, _with_parts(kind, given))
    if not isinstance(given, Mapping):
        raise wrong_type(name, say("a JSON object is needed"), given)
    declared = _fields(kind)
    if given.keys() - declared.keys():
        hint = say("one of {0}", ", ".join(declared))
        raise InvalidArgument.of(name, say("no such field"), hint=hint)
    values = {}
    for key, (own, declared_type, is_required) in declared.items():
        if key in given:
            values[own] = _value(key, declared_type, given[key])
        elif is_required:
            raise InvalidArgument(say("{0} is needed", key), code="required", field=key)
    return kind(**values)


def _with_parts(kind: type[CheckedValue], given: Any) -> Any:
    """Make the nested values first, so that an error has their path. ``null`` means left out."""
    if not isinstance(given, Mapping):
        return given
    found = {key: each for key, each in given.items() if each is not None}
    for key, (_, hint, _) in _fields(kind).items():
        part = (*typing.get_args(hint), hint)[0]  # of a tuple or an optional field, its class
        if key in found and hasattr(part, "from_argument"):
            found[key] = _part(key, part, found[key])
    return found


def _part(path: str, kind: type[CheckedValue], given: Any) -> Any:
    if isinstance(given, list):
        return [_part(f"{path}[{at}]", kind, each) for at, each in enumerate(given)]
    try:
        return _struct(path, kind, given) if isinstance(given, Mapping) else given
    except P2pmedError as error:
        error.field = path if error.field in ("", path) else f"{path}.{error.field}"
        raise


def _refuse_misspelt(key: object, kind: type) -> None:
    """Another unknown key is not repeated in the error, since it might be a patient's name."""
    names, typed = list(_fields(kind)), str(key)[:64]
    if key in names:
        return
    abbreviated = [each for each in names if len(typed) > 2 and each.startswith(typed)]
    if meant := get_close_matches(typed, names, cutoff=0.8) or abbreviated:
        hint = say("did you mean {0}?", ", ".join(meant))
        raise InvalidArgument(say("{0}: {1}", key, say("no such field")), hint=hint, field=str(key))


def has_default(field: dataclasses.Field[Any]) -> bool:
    """Whether a dataclass's field may be left out."""
    return any(each is not dataclasses.MISSING for each in (field.default, field.default_factory))


@cache
def _fields(kind: type) -> dict[str, tuple[str, Any, bool]]:
    """By name in JSON: each field's own name, its type, and whether it is required."""
    if dataclasses.is_dataclass(kind):
        hints = typing.get_type_hints(kind)
        given = (each for each in dataclasses.fields(kind) if each.init)
        return {each.name: (each.name, hints[each.name], not has_default(each)) for each in given}
    return {each.encode_name: (each.name, each.type, each.required) for each in fields(kind)}
