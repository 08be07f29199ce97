"""The fields of an application's record type: their values as FHIR answers, and back. Pure.

Reading has two steps. ``stored_fields`` needs no class, and gives plain values by name.
``RecordField.read`` then converts one of them to the type that a class declares.
"""

from __future__ import annotations

import math
import typing
from collections.abc import Callable, Mapping
from contextlib import suppress
from datetime import UTC, date, datetime
from decimal import Decimal
from enum import Enum, Flag
from functools import partial
from types import NoneType, UnionType
from typing import Any, Final, Literal, NamedTuple

from p2pmed.functions.json_values import bare_annotation
from p2pmed.medical.fhir.application_records import SEVERAL_URL, extension_value
from p2pmed.medical.fhir.display.values import choice_text
from p2pmed.medical.fhir.json import JsonNumber, decimal_of, json_objects
from p2pmed.medical.record.typed.fields import (
    Coding,
    Quantity,
    check_text,
    codeable_concept,
    measured,
    refuse,
)
from p2pmed.medical.record.typed.fields import stored as read_unchecked
from p2pmed.sentences import say
from p2pmed.values import Value

type SingleValue = bool | int | Decimal | str | date | datetime | Quantity | Coding
type FieldValue = SingleValue | tuple[SingleValue, ...]
type Answer = dict[str, Any]

ITEMS_MAX: Final = 256
"""The most values that a list field can have."""
SUPPORTED: Final = (
    "bool, int, float, Decimal, str, date, datetime, Quantity, Coding, an Enum or a Literal; "
    "a tuple[X, ...] or list[X] of one of them; or any of these | None"
)
_FHIR_INTEGERS: Final = range(-(2**31), 2**31)


class _ValueType(NamedTuple):
    """How the values of one annotation are checked, stored and read."""

    expected: str
    """The type's name in the error message for a wrong value."""
    to_stored: Callable[[Any], SingleValue | None]
    """Converts a program's value for storing; returns ``None`` for a value of another type."""
    from_stored: Callable[[SingleValue], Any]
    """Converts a stored value back; returns ``None`` if this annotation cannot hold it."""


class RecordField(Value, kw_only=True):
    """One field of a record type."""

    name: str
    title: str
    """What pages call it."""
    path: str
    """What errors call it, such as ``Risk.level``."""
    value_type: _ValueType
    container: type[tuple[Any, ...] | list[Any]] | None
    """``tuple`` or ``list`` if it has several values."""
    is_required: bool
    """Whether a new record needs a value: the field has no default, and does not allow ``None``."""

    def item(self, value: object) -> dict[str, Any]:
        """The FHIR item that stores a value. Raises ``InvalidTransaction``, naming the field."""
        item: dict[str, Any] = {"linkId": self.name, "text": self.title}
        if self.container is None:
            stored = self.checked(value)
            answers = [] if stored == "" else [_answer(stored)]  # FHIR has no empty texts
        else:
            item["extension"] = [{"url": SEVERAL_URL, "valueBoolean": True}]
            answers = [*map(_answer, self._checked_list(value))]
        return item | {"answer": answers} if answers else item

    def checked(self, value: object) -> SingleValue:
        """The stored form of the field's value, or of one value of its list."""
        stored = self.value_type.to_stored(value)
        if stored is None:
            refuse(self.path, say("expected {0}", self.value_type.expected))
        if isinstance(stored, str):
            check_text(stored, self.path, empty=True)
        return stored

    def _checked_list(self, values: object) -> list[SingleValue]:
        if not isinstance(values, tuple | list) or len(values) > ITEMS_MAX:
            refuse(self.path, say("expected a list of at most {0} values", ITEMS_MAX))
        stored = [*map(self.checked, values)]
        if "" in stored:
            refuse(self.path, "empty")
        return stored

    def read(self, stored: FieldValue | None) -> Any:
        """A stored value as the declared type; ``None`` if there is none, or it does not fit."""
        if stored is None:
            return None
        if self.container is None:
            single = stored[0] if isinstance(stored, tuple) and len(stored) == 1 else stored
            return None if isinstance(single, tuple) else self.value_type.from_stored(single)
        values = [*map(self.value_type.from_stored, values_in(stored))]
        # Return no partial list: a reader would take it for the whole one.
        return None if any(each is None for each in values) else self.container(values)


def record_field(name: str, title: str, path: str, hint: Any, *, has_default: bool) -> RecordField:
    """Describe a field by its annotation. Raises ``TypeError`` if no record can store that."""
    hint = bare_annotation(hint)
    is_union = typing.get_origin(hint) in (typing.Union, UnionType)
    members = typing.get_args(hint) if is_union else (hint,)
    others = [bare_annotation(each) for each in members if each is not NoneType]
    container, single = _as_list(others[0]) if len(others) == 1 else (None, None)
    value_type = _value_type(single)
    if value_type is None:
        raise TypeError(f"{path}: a record cannot store {hint!r}; use {SUPPORTED}")
    return RecordField(
        name=name,
        title=title,
        path=path,
        value_type=value_type,
        container=container,
        is_required=not has_default and NoneType not in members,
    )


def _as_list(hint: Any) -> tuple[Any, Any]:
    """Split an annotation into its container (``None`` if it has none) and its item type."""
    origin, inside = typing.get_origin(hint), typing.get_args(hint)
    if origin is list or (origin is tuple and inside[1:] == (Ellipsis,)):
        return origin, bare_annotation(inside[0])
    return None, hint


def _value_type(hint: Any) -> _ValueType | None:
    if typing.get_origin(hint) is Literal:
        return _choices(typing.get_args(hint))
    if not isinstance(hint, type) or issubclass(hint, Flag):
        return None
    return _choices(tuple(hint)) if issubclass(hint, Enum) else _PLAIN_TYPES.get(hint)


def _choices(choices: tuple[Any, ...]) -> _ValueType | None:
    """The value type of an ``Enum`` or a ``Literal``; ``None`` if a choice cannot be stored."""
    pairs = [(each, _stored_choice(each)) for each in choices if each is not None]
    if not all(type(stored) in (str, int, bool) for _, stored in pairs):
        return None

    def to_stored(value: Any) -> SingleValue | None:
        # By type too, since ``True == 1``. A ``StrEnum`` may be given as its text.
        fitting = (
            stored for each, stored in pairs if isinstance(each, type(value)) and each == value
        )
        return next(fitting, None)

    def from_stored(value: SingleValue) -> Any:
        fitting = (
            each for each, stored in pairs if type(stored) is type(value) and stored == value
        )
        return next(fitting, None)

    return _ValueType(" | ".join(str(stored) for _, stored in pairs), to_stored, from_stored)


def _stored_choice(choice: Any) -> Any:
    """Return the stored form of an ``Enum`` member or a ``Literal`` value.

    A member is stored by name unless its value is a text, because ``auto()`` numbers can shift.
    """
    if not isinstance(choice, Enum):
        return choice
    return choice.value if isinstance(choice.value, str) else choice.name


def _exactly(wanted: type, value: Any) -> Any:
    """Return ``value`` if it has exactly the type ``wanted``, or else ``None``.

    ``isinstance`` would take a ``bool`` for an ``int``, and a ``datetime`` for a ``date``.
    """
    return value if type(value) is wanted else None


def _text(value: Any) -> str | None:
    return str.__str__(value) if isinstance(value, str) else None


def _whole_number(value: Any) -> int | None:
    is_whole = isinstance(value, int) and not isinstance(value, bool)
    return int(value) if is_whole and value.bit_length() < 64 else None


def _decimal(value: Any) -> Decimal | None:
    if isinstance(value, float):
        return decimal_of(float.__repr__(value)) if math.isfinite(value) else None
    is_number = isinstance(value, Decimal) or _whole_number(value) is not None
    return decimal_of(value) if is_number else None


def _read_whole_number(stored: SingleValue) -> int | None:
    if isinstance(stored, Decimal):
        return int(stored) if stored == stored.to_integral_value() else None
    return _whole_number(stored)


def _read_float(stored: SingleValue) -> float | None:
    number = _decimal(stored)
    return None if number is None else float(number)


def _aware_time(value: Any) -> datetime | None:
    return value if isinstance(value, datetime) and value.utcoffset() is not None else None


def _same_both_ways(wanted: type) -> _ValueType:
    return _ValueType(wanted.__name__, partial(_exactly, wanted), partial(_exactly, wanted))


_PLAIN_TYPES: Final[Mapping[type, _ValueType]] = {
    **{each: _same_both_ways(each) for each in (bool, date, Quantity, Coding)},
    str: _ValueType("str", _text, _text),
    int: _ValueType("int", _whole_number, _read_whole_number),
    float: _ValueType("float", _decimal, _read_float),
    Decimal: _ValueType("Decimal", _decimal, _decimal),
    datetime: _ValueType("datetime(..., tzinfo=...)", _aware_time, _aware_time),
}


def _answer(value: SingleValue) -> Answer:
    """A FHIR answer, with each decimal as a ``JsonNumber``."""
    match value:
        case str():
            return {"valueString": value}
        case bool():
            return {"valueBoolean": value}
        case int() if value in _FHIR_INTEGERS:
            return {"valueInteger": value}
        case int() | Decimal():
            return {"valueDecimal": JsonNumber(value)}
        case datetime():
            return {"valueDateTime": value.isoformat(timespec="microseconds")}
        case date():
            return {"valueDate": value.isoformat()}
        case Quantity():
            return {"valueQuantity": measured(value) | {"value": JsonNumber(value.value)}}
        case Coding():
            return {"valueCoding": codeable_concept(value)["coding"][0]}


def stored_fields(members: Mapping[str, Any]) -> dict[str, FieldValue]:
    """The fields that a record has, by name, as plain values."""
    fields = dict[str, FieldValue]()
    for item in json_objects(members.get("item")):
        values = tuple(map(_stored_value, json_objects(item.get("answer"))))
        is_list = values[1:] or extension_value(item, SEVERAL_URL, "valueBoolean")
        fields[str(item.get("linkId"))] = values if is_list else next(iter(values), "")
    return fields


def _stored_quantity(quantity: Mapping[str, Any]) -> Quantity | None:
    number = decimal_of(quantity.get("value"))
    if number is None:
        return None
    return read_unchecked(
        Quantity,
        value=int(number) if number.as_tuple().exponent == 0 else number,
        unit=quantity.get("code") or quantity.get("unit", ""),
        comparator=quantity.get("comparator", ""),
    )


def _stored_coding(coding: Mapping[str, Any]) -> Coding:
    names = ("code", "system", "display")
    return read_unchecked(Coding, **{name: coding.get(name, "") for name in names})


_PARSERS: Final[Mapping[str, Callable[[Any], SingleValue | None]]] = {
    "valueString": str,
    "valueQuantity": _stored_quantity,
    "valueCoding": _stored_coding,
    "valueBoolean": partial(_exactly, bool),
    "valueInteger": int,
    "valueDecimal": decimal_of,
    "valueDate": date.fromisoformat,
    "valueDateTime": datetime.fromisoformat,
}


def _stored_value(answer: Answer) -> SingleValue:
    """Parse a FHIR answer. One that no field type fits, such as a bare year, is read as text."""
    for name in answer.keys() & _PARSERS.keys():
        with suppress(ValueError):
            if (value := _PARSERS[name](answer[name])) is not None:
                return value
    return str(choice_text(answer, "value"))


def values_in(stored: FieldValue) -> tuple[SingleValue, ...]:
    """Return a field's values as a tuple, which is empty for an empty text or list."""
    if isinstance(stored, tuple):
        return stored
    return () if stored == "" else (stored,)


def comparable(value: SingleValue) -> str:
    """A text that is the same for equal values, such as 2, 2.0 and 2.00."""
    match value:
        case bool() | str():
            return repr(value)
        case int() | Decimal():
            return str(Decimal(value).as_integer_ratio())
        case datetime():
            return str(value - datetime.min.replace(tzinfo=value.tzinfo and UTC))
        case date():
            return value.isoformat()
        case Quantity():
            return f"{value.comparator}{comparable(value.value)} {value.unit}"
        case Coding():
            return f"{value.system}|{value.code}"
