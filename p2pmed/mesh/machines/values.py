"""A machine's arguments, rows and results as JSON with sorted keys, checked against annotations."""

from __future__ import annotations

import dataclasses
import math
import re
from collections.abc import Iterable
from functools import cache, cached_property
from itertools import accumulate, pairwise
from operator import contains
from types import UnionType
from typing import Any, Final, get_args, get_origin

import msgspec
from msgspec.inspect import Field, type_info

from p2pmed.errors import CommandFailed, InvalidTransaction
from p2pmed.sentences import say

VALUE_BYTES_MAX: Final = 16 * 1024
"""Of a row, of a result, and of the arguments of one call."""
DEPTH_MAX: Final = 32
"""Of nested values: where Python's own limit lies differs between versions."""

ENCODER: Final = msgspec.json.Encoder(order="deterministic")
_BINARY: Final = (bytes, bytearray, memoryview)
_PLAIN: Final[frozenset[type]] = frozenset({str, int, bool, type(None)})
_DIGITS_MAX: Final = 4_300
"""msgspec writes an integer that is longer with its sign, but does not read it."""
_STRINGS: Final = re.compile(rb'"(?:[^"\\]++|\\.)*+"?', re.DOTALL)
_BRACKETS: Final = re.compile(rb"[\[\]{}]")


class TooLarge(CommandFailed, ValueError):
    """A limit was exceeded. The text is part of the state, so it must never be reworded."""

    code = "too-large"

    def __init__(self, text: str, limit: int) -> None:
        super().__init__(text.format(limit))


def contains_itself(field: str) -> InvalidTransaction:
    """The caller's error for a value that ``Json.encode`` met with a ``RecursionError``.

    ``encode`` cannot raise it itself: what it raises within a command is part of the state.
    """
    return InvalidTransaction.of(field, say("a value contains itself, or is nested too deeply"))


class Json:
    """Writes and reads the values of one annotation."""

    def __init__(self, annotation: Any, bytes_max: int = VALUE_BYTES_MAX) -> None:
        self.annotation = annotation
        self._bytes_max = bytes_max
        self._plain_items: tuple[type, ...] | None = None
        """The types in the last tuple that was plain: a command's calls mostly have the same."""

    @cached_property
    def _decoder(self) -> msgspec.json.Decoder[Any]:
        return msgspec.json.Decoder(self.annotation)

    @cached_property
    def _plain(self) -> tuple[frozenset[type], list[frozenset[type]] | None]:
        """The plain types that fit whatever their value; and, of a tuple, those of each item."""
        annotation = self._decoder.type  # raises if msgspec cannot read it
        is_fixed = get_origin(annotation) is tuple and ... not in get_args(annotation)
        items = list(map(_plain_types, get_args(annotation))) if is_fixed else None
        return _plain_types(annotation), items

    @cached_property
    def is_mutable(self) -> bool:
        """Whether a value may be changed in place: anything but texts, numbers and bytes."""
        annotation = self.annotation
        named = get_args(annotation) if isinstance(annotation, UnionType) else (annotation,)
        return any(each not in (*_PLAIN, float, bytes) for each in named)

    def encode(self, value: Any) -> bytes:
        """JSON that reads back as the annotation."""
        raw, (types, items) = ENCODER.encode(value), self._plain
        if items is not None and type(value) is tuple:
            given = tuple(map(type, value))
            is_plain = given == self._plain_items or self._are_plain(given, items)
        else:
            is_plain = type(value) in types
        if is_plain and len(raw) <= _DIGITS_MAX:
            return raw
        back = self.decode(raw)
        if not _is_same_plain(value, back):
            _check_writable(value)
            # JSON alone takes bytes and their Base64 text for each other.
            plain = msgspec.to_builtins(value, builtin_types=_BINARY)
            msgspec.convert(plain, self.annotation, builtin_types=_BINARY)
        return raw

    def _are_plain(self, given: tuple[type, ...], items: list[frozenset[type]]) -> bool:
        if len(given) != len(items) or not all(map(contains, items, given, strict=True)):
            return False
        self._plain_items = given
        return True

    def decode(self, raw: bytes) -> Any:
        """The value of JSON that is within the limits."""
        if (size := len(raw)) > self._bytes_max:
            raise TooLarge("a value of more than {0} bytes", self._bytes_max)
        may_nest = size > DEPTH_MAX and (raw.find(b"[", 1) > 0 or raw.find(b"{", 1) > 0)
        if may_nest and raw.count(b"[") + raw.count(b"{") > DEPTH_MAX:  # slower than finding
            brackets = _BRACKETS.findall(_STRINGS.sub(b"", raw))
            depths = accumulate(1 if each in b"[{" else -1 for each in brackets)
            if max(depths, default=0) > DEPTH_MAX:
                raise TooLarge("a value nested more than {0} deep", DEPTH_MAX)
        return self._decoder.decode(raw)


def require_known_fields(argument: str, raw: bytes, json: Json) -> None:
    """Raise ``InvalidTransaction`` if reading ``raw`` as its type would drop one of its fields.

    Any object fits a class whose fields all have defaults, so a misspelt one would read as empty.
    """
    if b"{" in raw and _drops_fields(msgspec.json.decode(raw), json.decode(raw)):
        raise InvalidTransaction.of(argument, "a value has a field that its type lacks")


def _drops_fields(given: Any, read: Any) -> bool:
    if isinstance(given, list) and isinstance(read, list | tuple):
        return any(map(_drops_fields, given, read, strict=False))
    if not isinstance(given, dict):
        return False
    if isinstance(read, dict):
        inner = map(_drops_fields, given.values(), read.values(), strict=False)
        return len(read) < len(given) or any(inner)
    attributes = _attributes_by_stored_name(read.__class__)
    return any(
        name not in attributes or _drops_fields(part, getattr(read, attributes[name], None))
        for name, part in given.items()
    )


@cache
def _attributes_by_stored_name(record_class: Any) -> dict[str, str]:
    described = type_info(record_class)
    attributes = {each.encode_name: each.name for each in getattr(described, "fields", ())}
    if tag_field := getattr(described, "tag_field", None):
        attributes[tag_field] = tag_field
    return attributes


def without_defaults(value: Any) -> Any:
    """A value without the fields that have their default; ``1.0`` is ``1``."""
    if fields := _fields_of(value.__class__):
        named = ((each, getattr(value, each.name)) for each in fields)
        return {
            each.encode_name: without_defaults(part)
            for each, part in named
            if part != (each.default_factory() if callable(each.default_factory) else each.default)
        }
    if isinstance(value, dict):
        return {key: without_defaults(part) for key, part in value.items()}
    if isinstance(value, list | tuple | set | frozenset):
        parts = value if isinstance(value, list | tuple) else sorted(value)
        return [without_defaults(part) for part in parts]
    return int(value) if isinstance(value, float) and value.is_integer() else value


@cache
def _fields_of(kind: Any) -> tuple[Field, ...]:
    return getattr(type_info(kind), "fields", ())


def _plain_types(annotation: Any) -> frozenset[type]:
    """The plain types that an annotation names without a constraint."""
    named = get_args(annotation) if isinstance(annotation, UnionType) else (annotation,)
    return frozenset(each for each in _PLAIN if each in named or annotation is Any)


def _is_same_plain(value: Any, back: Any) -> bool:
    """Whether texts, integers and the like came back as such: then no further check can fail."""
    if type(value) is tuple and type(back) is tuple and len(value) == len(back):
        return all(map(_is_same_plain, value, back, strict=False))
    return type(value) is type(back) and type(value) in _PLAIN


def _check_writable(value: Any) -> None:
    """Refuse NaN, which would become None, and sets of sets, whose order differs between nodes."""
    if isinstance(value, float) and not math.isfinite(value):
        raise msgspec.ValidationError("Expected a finite `float`")
    if isinstance(value, set | frozenset) and not all(a < b for a, b in pairwise(sorted(value))):
        raise msgspec.ValidationError("Expected a `set` that can be sorted")
    for part in _parts(value):
        if type(part) not in _PLAIN:
            _check_writable(part)


def _parts(value: Any) -> Iterable[Any]:
    if isinstance(value, dict):
        return value.values()
    if isinstance(value, list | tuple | set | frozenset):
        return value
    if isinstance(value, msgspec.Struct):
        return msgspec.structs.astuple(value)
    fields = (
        dataclasses.fields(value)
        if dataclasses.is_dataclass(value)
        else getattr(value, "__attrs_attrs__", ())
    )
    return [getattr(value, field.name, None) for field in fields]
