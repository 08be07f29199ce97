"""Values that stay inside a process: events, effects, plans, answers.

A dataclass writes its methods as text and compiles them: with some 300 of them that was a third
of the time in which a node starts, and making one cost as much as hashing an entry. These are
msgspec's Structs, whose methods are ready: 50 times cheaper to declare and 6 times to make.
``replace`` changes a copy. Dataclasses remain where a field must not be shown or compared.

What travels or is signed is a ``Wire`` (``wire/codec.py``).
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from contextvars import ContextVar
from importlib import import_module
from typing import TYPE_CHECKING, Any, ClassVar, Final, TypeAlias, TypeVar, dataclass_transform

from msgspec import Struct, field
from msgspec.structs import asdict, replace

__all__ = [
    "AttributeDict",
    "Moment",
    "MutableStruct",
    "Redacted",
    "Value",
    "asdict",
    "field",
    "replace",
]

_SCHEMAS: Final = "p2pmed.functions.json_schemas"
IS_STORED: Final = ContextVar("is_stored", default=False)
"""While it is set, typed records are made without the checks that hold for writers."""


@dataclass_transform(frozen_default=True, field_specifiers=(field,))
class Value(Struct, frozen=True):
    """Base of immutable results, which are compared and hashed by their fields."""

    if not TYPE_CHECKING:  # pydantic's hooks; by name, since nothing else here needs those layers

        @classmethod
        def __get_pydantic_core_schema__(cls, source: Any, handler: Any) -> Any:
            return import_module(_SCHEMAS).core_schema_of(cls)

        @classmethod
        def __get_pydantic_json_schema__(cls, core: Any, handler: Any) -> Any:
            of = "input" if handler.mode == "validation" else "output"
            return import_module(_SCHEMAS).json_schema(cls, of=of)


@dataclass_transform(frozen_default=True, field_specifiers=(field,))
class Redacted(Value):
    """A value that may hold what is a patient's, or secret: ``repr`` shows its type only."""

    def __repr__(self) -> str:
        return f"<{type(self).__name__}>"


T = TypeVar("T")
TupleOf: TypeAlias = tuple[T, ...]
NO_ITEMS: Final[Any] = ()

if TYPE_CHECKING:
    Read = TypeVar("Read")
    Given = TypeVar("Given")

    class Converted[Read, Given]:
        """To type checkers, a field that takes a ``Given`` and is then read as a ``Read``."""

        def __get__(self, value: object, owner: type | None = None) -> Read: ...
        def __set__(self, value: object, given: Given) -> None: ...

    Items: TypeAlias = Converted[tuple[T, ...], Sequence[T] | T]
    """A field that also takes a list, or a single item; its default is ``NO_ITEMS``."""
else:
    Items = TupleOf


class Moment(int):
    """Milliseconds since 1970 (UTC); people and JSON are told it as ISO 8601."""


class MutableStruct(Struct):
    """What one part notes and overwrites; it is never handed on."""


class AttributeDict(dict[str, Any]):
    """A ``dict`` whose keys are also attributes, which a subclass annotates."""

    _if_absent: ClassVar[Mapping[str, Callable[[], object]]] = {}
    """Makes the attribute for a key that the dictionary may leave out."""

    if not TYPE_CHECKING:  # or type checkers would accept every misspelt name

        def __getattr__(self, name: str) -> Any:
            if name in self:
                return self[name]
            if name in self._if_absent:
                return self._if_absent[name]()
            raise AttributeError(f"a status has no {name!r}")
