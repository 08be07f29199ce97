"""What holds for a transaction type outside the ledger's rules, said by ``traits=(...)``.

A trait is any hashable value, so a package declares words of its own beside these, as
``medical/record/traits.py`` does. No verdict depends on one. ``Registry.having`` finds the types.
"""

from __future__ import annotations

import inspect
from collections.abc import Hashable, Iterable
from enum import Enum, auto
from functools import cache
from types import NoneType
from typing import Annotated, Any, Final, Literal, get_args, get_origin

import msgspec

from p2pmed.wire.codec import Wire

SHORT_BYTES: Final = 64
"""Ids, keys and signatures are no longer than this. A longer byte string may be sealed content."""
_PLAIN: Final = (int, str, Enum, NoneType)


class TransactionTrait(Enum):
    """The traits that every node knows."""

    AUTOMATIC = auto()
    """A node writes it without being told, so pages do not count it as a person's work."""
    UPKEEP = auto()
    """It keeps cards, logs, clocks or settings in order, and is no work on patients or goods.
    A spare laptop that wrote only such entries was never in use (``Registry.is_work``)."""
    TOLD_IF_REFUSED = auto()
    """If the county refuses it for its author's qualification, other places are still told that
    the goods may have been handed over. So nobody is asked to write it again."""
    READ_TO_LOOK_BACK = auto()
    """It comes with daily work, and no later work reads it. It is never deleted, but a county may
    move old entries into its store (``county/history_keeping.py``)."""
    PROVINCE_WIDE = auto()
    """A county passes it on to its province, and that to its other counties."""


class EffectOnReads(Enum):
    """What an entry does to what was read before. Without this, it may change any of that."""

    NONE = auto()
    """It changes no record and no permission."""
    ADDS = auto()
    """It may add to a patient's timeline, but changes no record in it, and no permission."""


class Readership(Enum):
    """Base class of the enums that say who can read the long byte strings in a type's body."""


class NotSealed(Readership):
    """Says that a type's long byte strings need no key."""

    PUBLIC = auto()
    """Every member may have them: proofs, packed tables, blind tags or an application's data."""


def require_readership(name: str, body: type[Wire], traits: Iterable[Hashable]) -> None:
    """Raise ``TypeError`` if a built-in type may have sealed content, and does not say for whom."""
    declared = {each for each in traits if isinstance(each, Readership)}
    if len(declared) > 1:
        raise TypeError(f"{name} names more than one readership")
    if not declared and (field := _opaque_field(body)):
        raise TypeError(
            f"{name} may have sealed content in `{field}`: say who can open it, by "
            "traits=(SealedFor...,), or declare NotSealed.PUBLIC"
        )


@cache
def _opaque_field(body: type[msgspec.Struct]) -> str:
    """The first field that can hold a long byte string, at any depth; empty if there is none."""
    # ``msgspec.inspect`` would do, but takes several times as long at each start.
    for base in body.__mro__:
        for field, hint in inspect.get_annotations(base, eval_str=True).items():
            if field in body.__struct_fields__ and _is_opaque(hint):
                return field
    return ""


def _is_opaque(hint: Any) -> bool:
    """Whether a field of this type can hold a long byte string; an unknown type can."""
    origin, inner = get_origin(hint), get_args(hint)
    if origin is Annotated:
        return _is_opaque(inner[0]) and not (inner[0] is bytes and any(map(_is_short, inner)))
    if inner:
        return origin is not Literal and any(_is_opaque(e) for e in inner if e is not ...)
    if isinstance(hint, type) and issubclass(hint, msgspec.Struct):
        return bool(_opaque_field(hint))
    return not (isinstance(hint, type) and issubclass(hint, _PLAIN))


def _is_short(note: object) -> bool:
    limit = note.max_length if isinstance(note, msgspec.Meta) else None
    return limit is not None and limit <= SHORT_BYTES
