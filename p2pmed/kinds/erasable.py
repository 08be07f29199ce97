"""What of a transaction can be erased afterwards: bytes masked with the entry's loose key.

Rule of this file: a field is erasable if its type says so (``codec.ERASABLE``), and no rule of any
kind reads more of it than its length. So a transaction whose loose key was destroyed gets the same
verdict everywhere as one that still has it, and says no more than random bytes would: also to
whoever holds every other key. Implements ``spec/erasure.md``, clauses 1 to 5.

The mask lies over what is there, sealed bodies and search tokens alike: it replaces no seal.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import lru_cache
from typing import Any, Final

from msgspec.inspect import Metadata, StructType, Type, UnionType, VarTupleType, type_info

from p2pmed.identity import sealing
from p2pmed.wire.codec import ERASABLE

EACH: Final = -1
"""In a path: every item of an array."""

_ARRAYS: Final = (list, tuple)
"""An array is a tuple in a body that is written, and a list in one that was read."""

Path = tuple[int, ...]


def has_erasable(body: Any, kind: type) -> bool:
    """Whether ``body`` (plain lists) of the type ``kind`` has bytes that can be erased."""
    return any(container[at] for container, at in _found(body, kind))


def masked(body: Any, kind: type, key: bytes) -> Any:
    """``body`` (plain lists) with its erasable bytes masked with ``key``; twice undoes it.

    ``key`` (32 bytes) is of one transaction, and used for nothing else.
    """
    copy = _copied(body) if type(body) is list else body
    _mask(_found(copy, kind), key)
    return copy


def masked_if_any(body: Any, kind: type, new_key: Callable[[], bytes]) -> tuple[Any, bytes]:
    """``masked`` with a new key, and that; ``body`` and no key if nothing can be erased."""
    copy = _copied(body) if type(body) is list else body
    found = _found(copy, kind)
    if not any(container[at] for container, at in found):
        return body, b""
    _mask(found, key := new_key())
    return copy, key


def _mask(found: list[tuple[list[Any], int]], key: bytes) -> None:
    clear = [container[at] for container, at in found]
    stream, start = sealing.mask(key, b"".join(clear)), 0
    for (container, at), part in zip(found, clear, strict=True):
        end = start + len(part)
        container[at], start = stream[start:end], end


def _found(body: Any, kind: type) -> list[tuple[list[Any], int]]:
    """Where the erasable bytes are; what does not fit the type is passed over: it is refused."""
    found: list[tuple[list[Any], int]] = []
    for path in _paths(kind):
        _walk(body, path, found)
    return found


def _walk(value: Any, path: Path, found: list[tuple[list[Any], int]]) -> None:
    """Add to ``found`` what is at ``path``; no generator, for each transaction goes through it."""
    for depth, at in enumerate(path, 1):
        if type(value) not in _ARRAYS:
            return
        if at == EACH:
            for each in range(len(value)):
                _walk(value, (each, *path[depth:]), found)
            return
        if at >= len(value):
            return
        if depth == len(path) and type(value[at]) is bytes:
            found.append((value, at))
        value = value[at]


def _copied(value: list[Any]) -> list[Any]:
    copy = [*value]
    for at, item in enumerate(copy):
        if type(item) in _ARRAYS:
            copy[at] = _copied(item) if item else []
    return copy


@lru_cache(maxsize=1_024)
def _paths(kind: type) -> tuple[Path, ...]:
    """Paths to erasable fields, worked out once a type."""
    return tuple(_below(type_info(kind), ()))


def _below(info: Type, path: Path) -> Iterator[Path]:
    if isinstance(info, Metadata):
        if info.extra == ERASABLE:
            yield path
        else:
            yield from _below(info.type, path)
    elif isinstance(info, StructType):
        for number, field in enumerate(info.fields):
            yield from _below(field.type, (*path, number))
    elif isinstance(info, VarTupleType):
        yield from _below(info.item_type, (*path, EACH))
    elif isinstance(info, UnionType):  # null, or an array
        for each in info.types:
            yield from _below(each, path)
