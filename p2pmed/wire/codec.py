"""Typed values to bytes and back: msgspec Structs over strict CBOR.

A Struct that travels is ``frozen``, ``array_like`` and forbids unknown fields, so that a
message is a CBOR array with one spelling, and a wrong field is named by its path.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import lru_cache
from itertools import count
from typing import Annotated, Any, ClassVar, Final, dataclass_transform, get_args

import msgspec
from msgspec.inspect import StructType, Type, type_info

from p2pmed.errors import DecodeError
from p2pmed.limits import FRAME_BYTES_MAX, TEXT_CHARS_MAX
from p2pmed.sentences import english_of
from p2pmed.wire import cbor

FIRST_USES: Final = 8
CACHED_MAX: Final = 1_024
CACHED_BYTES_MAX: Final = 1_024
KINDS_MAX: Final = 1_024
_ARRAYS: Final = (list, tuple)
_WHOLE: Final[dict[Any, None]] = {}
"""Types that were found to have no field with a default."""
ERASABLE: Final = {"erasable": True}
"""``extra`` of a bytes field that is masked with its transaction's loose key, and erased with it:
``Annotated[bytes, msgspec.Meta(extra=ERASABLE)]``. Rules read no more of it than its length."""

Bytes16 = Annotated[bytes, msgspec.Meta(min_length=16, max_length=16)]
Bytes32 = Annotated[bytes, msgspec.Meta(min_length=32, max_length=32)]
Bytes64 = Annotated[bytes, msgspec.Meta(min_length=64, max_length=64)]
OptionalId = Annotated[bytes, msgspec.Meta(max_length=32)]
"""A hash or a public key, or empty; a length between is refused where it is used."""
NonNegativeInt = Annotated[int, msgspec.Meta(ge=0, le=2**53)]
TimeMs = Annotated[int, msgspec.Meta(ge=-(2**53), le=2**53)]
"""Milliseconds since 1970, UTC."""
Text = Annotated[str, msgspec.Meta(max_length=TEXT_CHARS_MAX)]


@dataclass_transform(frozen_default=True, field_specifiers=(msgspec.field,))
class Wire(msgspec.Struct, frozen=True, array_like=True, forbid_unknown_fields=True):
    """Base of transaction bodies and messages: a struct with one canonical CBOR encoding.

    ``repr`` shows the type only: contents may be a patient's.
    """

    def __repr__(self) -> str:
        return f"<{type(self).__name__}>"

    @property
    def fault(self) -> str:
        """Validate fields against each other: the invalid one and why, or empty if all are valid.

        It is called when a body is written, and by the ledger's rules, but not on decoding: a
        verdict must not depend on the version of the program that reads.
        """
        return ""


def plain(value: Any) -> Any:
    """A Struct as lists, integers, text and bytes, ready for ``cbor.encode``."""
    return msgspec.to_builtins(value, builtin_types=(bytes,), enc_hook=english_of)


def encode(value: Any) -> bytes:
    """The bytes of a Struct. Raises ``InvalidTransaction`` if a field cannot be spelled."""
    return cbor.encode(plain(value))


def convert[T](value: Any, kind: type[T]) -> T:
    """A decoded CBOR value as ``kind``; ``DecodeError`` names the offending path.

    A field with a default is optional for programs that write a Struct: an array that leaves it
    out is a second spelling, and refused.
    """
    try:
        made = msgspec.convert(value, kind, builtin_types=(bytes,))
    except msgspec.ValidationError as error:
        raise DecodeError(f"{_name(kind)}: {_without_contents(str(error))}") from None
    if kind not in _WHOLE and _is_cut(value, made, kind):
        raise DecodeError(f"{_name(kind)}: an array that leaves fields out")
    return made


def decode[T](raw: bytes, kind: type[T], *, limit: int = FRAME_BYTES_MAX) -> T:
    """The Struct that ``raw`` spells. Raises ``DecodeError``."""
    return convert(cbor.decode(raw, limit=limit), kind)


_decode_again: Final[Any] = lru_cache(maxsize=CACHED_MAX)(decode)


def decode_cached[T](raw: bytes, kind: type[T], *, limit: int) -> T:
    """As ``decode``, for what is no secret and is read by several steps in a row: blocks."""
    made: T = (_decode_again if len(raw) <= CACHED_BYTES_MAX else decode)(raw, kind, limit=limit)
    return made


class Labelled(Wire):
    """A struct whose ciphertext or signature also covers a label, so that it passes for no other.

    The label is stored, so it is a constant of its own: the class may be renamed.
    """

    label: ClassVar[str]


class Tagged[T]:
    """Decodes a union of Structs that integer tags tell apart: ``Tagged(A | B).decode(raw)``.

    For a Struct msgspec keeps what it worked out; for a union it works it out at each call,
    which costs ten times the decoding of a short message. So the tag chooses the Struct here.
    """

    def __init__(self, union: Any) -> None:
        self._union = union
        self._kinds = {kind.__struct_config__.tag: kind for kind in get_args(union)}
        if not all(type(tag) is int for tag in self._kinds):
            raise TypeError("a union whose members are not told apart by integer tags")

    def decode(self, raw: bytes) -> T:
        """The Struct that ``raw`` spells. Raises ``DecodeError``."""
        value = cbor.decode(raw)
        tag = value[0] if type(value) is list and value else None
        kind = self._kinds.get(tag) if type(tag) is int else None
        message: T = convert(value, self._union if kind is None else kind)
        return message


def _as_long(given: Any, made: Any) -> bool:
    """Whether every array of ``given`` has the length of the one that it was read as."""
    if not isinstance(made, _ARRAYS):
        return True
    if len(given) != len(made):
        return False
    for place, item in enumerate(made):
        if isinstance(item, _ARRAYS) and not _as_long(given[place], item):
            return False
    return True


def _is_cut(given: Any, made: Any, kind: Any) -> bool:
    """Whether an array left fields out. Both orders of asking give the same answer.

    Studying a type costs as much as comparing hundreds of values, and a start reads most types
    only once.
    """
    if next(_uses(kind)) < FIRST_USES:
        return not _as_long(given, plain(made)) and _may_be_cut(kind)
    if _may_be_cut(kind):
        return not _as_long(given, plain(made))
    if len(_WHOLE) < KINDS_MAX:
        _WHOLE[kind] = None
    return False


@lru_cache(maxsize=KINDS_MAX)
def _uses(kind: Any) -> Iterator[int]:
    return count()


@lru_cache(maxsize=KINDS_MAX)
def _may_be_cut(kind: Any) -> bool:
    """Whether ``kind`` or anything in it has a field with a default; worked out once a type."""
    waiting, seen = [type_info(kind)], []
    while waiting:
        info = waiting.pop()
        if isinstance(info, StructType):
            if info.cls in seen:
                continue
            seen.append(info.cls)
            if not all(field.required for field in info.fields):
                return True
            waiting += (field.type for field in info.fields)
        for name in ("type", "item_type", "key_type", "value_type"):
            inside = getattr(info, name, None)
            waiting += [inside] if isinstance(inside, Type) else []
        for name in ("types", "item_types"):
            waiting += getattr(info, name, ())
    return False


def _name(kind: Any) -> str:
    return getattr(kind, "__name__", "message")


def _without_contents(text: str) -> str:
    """msgspec quotes an unknown tag or enum value; keep the complaint, drop the value."""
    if text.startswith("Invalid "):
        head, _, path = text.rpartition(" - at ")
        return f"invalid value at {path}" if head else "invalid value"
    return text
