"""Check and convert the arguments of a Python call by their annotations.

=================  ===========================================  ================================
annotation         also taken                                   refused, for example
=================  ===========================================  ================================
several of a type  a single one, as one item                    a ``dict``
``bool``           0 and 1; NumPy's ``bool_``                   ``"false"``
``bytes``          an id in hex; a document as text             other text
``str``            a number; an id as bytes; a date; a path     ``True``, a list
``int``            a date, where it is a day or a moment        ``"2"``, ``True``
``Path``           a text                                       a number
an enumeration     its value, or what people type for it        other text
=================  ===========================================  ================================

A table's empty cell (``""``, ``None`` or NaN) stands for the argument's default, if it has one.
Other annotations are left to the method. An application's operation gets the conversions, but only
a wrong truth value is refused for it.
"""

from __future__ import annotations

import builtins
import inspect
import re
import typing
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence, Set
from contextlib import suppress
from datetime import date, datetime, time, timedelta
from enum import Enum
from functools import cache, cached_property, partial, wraps
from math import isnan
from numbers import Number
from operator import is_
from types import NoneType, UnionType
from typing import Annotated, Any, Final, TypeAlias, cast

from p2pmed.errors import Invalid, InvalidArgument
from p2pmed.functions.calendars import DAY_ZERO, GregorianDate
from p2pmed.functions.parameters import Says, chosen, is_optional, says_in
from p2pmed.sentences import say
from p2pmed.wire.saved_text import decode_text_file, without_mark

Convert: TypeAlias = partial[Any]
"""A converter: one of the functions below, with all arguments bound but the value."""

_ID: Final = re.compile(r"(?:[0-9a-fA-F]{2}){8,64}")
_ID_BYTES: Final = (16, 32)
_SEVERAL: Final = (tuple, list, set, frozenset, Sequence, Iterable, Collection, Set)
_BYTES: Final = (bytes, bytearray, memoryview)
_CHECKED: Final = "__p2pmed_checked__"


class CheckedSignature:
    """Checks and converts one function's arguments; annotations are read at the first call."""

    def __init__(self, function: Callable[..., Any], *, is_built_in: bool = True) -> None:
        self._function = inspect.unwrap(function)
        self._is_built_in = is_built_in

    @cached_property
    def _declared(self) -> Mapping[str, inspect.Parameter]:
        return inspect.signature(self._function).parameters

    @cached_property
    def _places(self) -> list[str]:
        return [e.name for e in self._declared.values() if e.kind <= e.POSITIONAL_OR_KEYWORD]

    @cached_property
    def _hints(self) -> Mapping[str, Any]:
        """The type hint of each argument; a name imported only for type checkers is ``Any``."""
        hints: dict[str, Any] = {}
        for name, each in self._declared.items():
            hint = _evaluated(each.annotation, getattr(self._function, "__globals__", {}))
            if each.kind is each.VAR_KEYWORD and typing.get_origin(hint) is typing.Unpack:
                with suppress(NameError):
                    hints |= typing.get_type_hints(typing.get_args(hint)[0], include_extras=True)
            elif each.kind not in (each.VAR_KEYWORD, each.VAR_POSITIONAL):
                hints[name] = hint
        return hints

    @cached_property
    def _converters(self) -> Mapping[str, Convert]:
        found = {name: converter(name, hint, Says()) for name, hint in self._hints.items()}
        return {
            name: each if self._is_built_in or each.func is _flag else partial(_lenient, each)
            for name, each in found.items()
            if each is not None
        }

    @cached_property
    def _checked_places(self) -> list[tuple[int, str]]:
        return [(at, name) for at, name in enumerate(self._places) if name in self._converters]

    @cached_property
    def _needed(self) -> Collection[str]:
        """Arguments without a default, for which ``None`` cannot stand."""
        bare = (name for name, each in self._declared.items() if each.default is each.empty)
        return {name for name in bare if name in self._hints and not is_optional(self._hints[name])}

    @cached_property
    def _defaults(self) -> Mapping[str, Any]:
        """What an empty cell stands for. An application's operation gets the cell as it is."""
        declared = self._declared.values() if self._is_built_in else ()
        return {each.name: each.default for each in declared if each.default is not each.empty}

    def by_name(self, by_place: Sequence[Any], named: Mapping[str, Any]) -> dict[str, Any]:
        """Merge a call's positional and keyword arguments into one dict, by parameter name."""
        return {**dict(zip(self._places, by_place, strict=False)), **named}

    def converted(
        self, by_place: tuple[Any, ...], named: dict[str, Any]
    ) -> tuple[tuple[Any, ...], dict[str, Any]]:
        """Convert a call's arguments to their annotated types. Raises ``InvalidArgument``."""
        given = [*by_place]
        for at, name in self._checked_places:
            if at < len(given):
                given[at] = self._one(name, given[at])
        return (*given,), {k: self._one(k, e) for k, e in named.items()} if named else named

    def _one(self, name: str, value: Any) -> Any:
        convert = self._converters.get(name)
        # Where the annotation allows ``None``, that is a value of its own, and no empty cell.
        if convert is None or (value is None and is_optional(self._hints[name])):
            return value
        if name in self._defaults and _is_empty_cell(value, convert):
            return self._defaults[name]
        return value if value is None and name not in self._needed else convert(value)

    def check_names(self, named: Iterable[str]) -> None:
        """Raise ``TypeError`` for an unknown keyword that ``**kwargs`` would silently accept."""
        if named and any(each.kind is each.VAR_KEYWORD for each in self._declared.values()):
            check_names(f"{self._function.__qualname__}()", named, self._hints)


def checks_arguments[MethodT: Callable[..., Any]](function: MethodT) -> MethodT:
    """Decorate a plain function to check and convert its arguments by their annotations."""
    signature = CheckedSignature(function)

    @wraps(function)
    def called(*by_place: Any, **named: Any) -> Any:
        by_place, named = signature.converted(by_place, named)
        return function(*by_place, **named)

    @wraps(function)
    async def awaited(*by_place: Any, **named: Any) -> Any:
        by_place, named = signature.converted(by_place, named)
        return await function(*by_place, **named)

    checked = awaited if inspect.iscoroutinefunction(function) else called
    mark_checked(checked)
    return cast("MethodT", checked)


def mark_checked(function: Callable[..., Any]) -> None:
    """Tell ``check_public_methods`` that a function checks its arguments already."""
    setattr(function, _CHECKED, True)


@cache
def check_public_methods(service: type) -> None:
    """Make each public method of a built-in service's class check its arguments."""
    for name, method in list(vars(service).items()):
        is_plain = inspect.isfunction(method) and not inspect.isasyncgenfunction(method)
        if is_plain and not name.startswith("_") and not hasattr(method, _CHECKED):
            setattr(service, name, checks_arguments(method))


def id_in_hex(name: str, text: str) -> bytes:
    """Parse the hexadecimal argument ``name`` as an id. Raises ``InvalidArgument``."""
    return bytes(_bytes(name, Says(), text))


def check_names(method: str, given: Iterable[str], known: Collection[str]) -> None:
    """Raise ``TypeError`` for a misspelt name, also where ``**named`` would have taken it."""
    for name in given:
        if name not in known:
            from difflib import get_close_matches

            close = get_close_matches(name, known, 1)
            meant = f". Did you mean {close[0]!r}?" if close else ""
            raise TypeError(f"{method} got an unexpected keyword argument {name!r}{meant}")


# --- from an annotation to its converter -------------------------------------------------------


class _Unknown(dict[str, Any]):
    """A module's namespace for ``eval``, in which an undefined name means ``Any``."""

    def __missing__(self, name: str) -> Any:
        return getattr(builtins, name, Any)


def _evaluated(annotation: Any, names: Mapping[str, Any]) -> Any:
    if not isinstance(annotation, str):
        return annotation
    try:
        return eval(annotation, {}, _Unknown(names))  # noqa: S307 (the source's own annotation)
    except TypeError, AttributeError:
        return Any


def _members(hint: Any) -> list[Any]:
    """The types of a union, without ``None``."""
    is_union = typing.get_origin(hint) in (typing.Union, UnionType)
    return [e for e in typing.get_args(hint) if e is not NoneType] if is_union else [hint]


def _is_path_type(hint: Any) -> bool:
    return isinstance(hint, type) and hasattr(hint, "__fspath__")


def converter(name: str, hint: Any, says: Says) -> Convert | None:
    """Return a function that converts an argument to the type ``hint``, if there is one.

    ``None`` means that the method must convert the argument itself.
    """
    origin, inside = typing.get_origin(hint), typing.get_args(hint)
    if origin is Annotated:
        return converter(name, inside[0], says_in(hint, says))
    if (members := _members(hint)) != [hint]:
        if len(members) == 1:
            return converter(name, members[0], says)
        paths = [each for each in members if _is_path_type(each)]
        is_named = says.form in ("path", "new") and str not in members
        return partial(_path_if_text, paths[0]) if paths and is_named else None
    if origin in _SEVERAL and inside and (origin is not tuple or inside[-1] is Ellipsis):
        each = None if is_optional(inside[0]) else converter(name, inside[0], says)
        return partial(_several, name, origin, each)
    if isinstance(hint, type) and issubclass(hint, Enum):
        return partial(_choice, name, hint, says)
    if _is_path_type(hint):
        return partial(_path, name, hint)
    if isinstance(hint, type) and hasattr(hint, "from_argument"):  # a ``CheckedValue``
        return partial(hint.from_argument, name)
    plain: dict[type, Callable[..., Any]] = {
        bool: _flag,
        bytes: _bytes,
        str: _text,
        int: _whole_number,
    }
    convert = plain.get(hint) if isinstance(hint, type) else None
    return partial(convert, name, says) if convert else None


def _lenient(convert: Convert, value: Any) -> Any:
    """Convert what differs only in form, and leave all else as a released program gave it."""
    if convert.func in (_several, _bytes, _path) and isinstance(value, str):
        with suppress(Invalid):
            return convert(value)
    return value


def _is_empty_cell(value: Any, convert: Convert) -> bool:
    """Whether a value means "not given", as ``csv``, ``dict.get`` and pandas say it."""
    if isinstance(value, float):
        return isnan(value)
    # An empty text, id or list is a value of its own, which may clear a field.
    is_blank = value is None or (isinstance(value, str) and not value)
    return is_blank and convert.func in (_flag, _whole_number, _choice)


def wrong_type(name: str, fault: str, value: object) -> InvalidArgument:
    """Build the error for a wrong argument. It omits the value, which may be a patient's."""
    hint = say("a {0} was given", type(value).__name__)
    return InvalidArgument.of(name, fault, hint=hint, code="wrong-type")


def _several(name: str, origin: type, each: Convert | None, value: Any) -> Any:
    if each is None and type(value) in (tuple, list):
        return value
    container = origin if origin in (list, set, frozenset) else tuple
    if value is None or (isinstance(value, Mapping) and issubclass(origin, Sequence)):
        raise wrong_type(name, say("a list is needed"), value)
    if isinstance(value, (str, *_BYTES)):
        value = container([value] if value else [])
    elif not isinstance(value, Iterable):
        value = container([value])
    if each is None:
        return value
    given = list(value)
    items = [each(one) for one in given]
    is_same = not isinstance(value, Iterator) and all(map(is_, items, given, strict=False))
    return value if is_same else container(items)


def _flag(name: str, says: Says, value: Any) -> bool:
    # A text or a list has no ``__bool__`` of its own, and 2 or 0.5 is no answer.
    if hasattr(type(value), "__bool__") and not hasattr(value, "__len__") and value is not None:
        with suppress(TypeError):  # a table library's missing value is neither true nor false
            if value in (0, 1) or not isinstance(value, Number):
                return bool(value)
    raise wrong_type(name, say("true or false is needed"), value)


def _bytes(name: str, says: Says, value: Any) -> Any:
    if isinstance(value, _BYTES):
        return value
    if isinstance(value, str) and says.form == "text":
        return value.encode()
    if isinstance(value, str) and (not value or _ID.fullmatch(value)):
        return bytes.fromhex(value)
    raise wrong_type(name, say("bytes are needed, or a whole id in hex"), value)


def _taken(says: Says, value: Any) -> Any:
    return says.takes(value) if says.takes else None


def _decoded(name: str, says: Says, value: Any) -> Any:
    """A table's bytes are read as a feed's are: nobody would see a wrong guess."""
    if says.form == "table" and isinstance(value, bytes):
        return decode_text_file(value, name)
    is_marked = says.form in ("table", "code") and isinstance(value, str)
    return without_mark(value) if is_marked else value


def _text(name: str, says: Says, value: Any) -> Any:
    value = _decoded(name, says, value)
    if isinstance(value, str):
        return says.spelt(value) if says.spelt else value
    return value if hasattr(value, "__fspath__") else _as_text(name, says, value)


def _as_text(name: str, says: Says, value: Any) -> Any:
    if (taken := _taken(says, value)) is not None:
        return taken
    if isinstance(value, date):
        return GregorianDate(date.isoformat(value))
    if isinstance(value, Number) and not isinstance(value, bool):
        return str(value)
    if isinstance(value, bytes) and says.form in ("text", "code"):
        return value
    if isinstance(value, bytes) and len(value) in _ID_BYTES and not _is_text(value):
        return value.hex()
    raise wrong_type(name, say("a text is needed"), value)


def _path(name: str, path_type: type[Any], value: Any) -> Any:
    if isinstance(value, path_type) or value == "":  # ``Path("")`` would be the working folder
        return value
    if isinstance(value, str) or hasattr(value, "__fspath__"):
        return path_type(value)
    raise wrong_type(name, say("a text is needed"), value)


def _path_if_text(path_type: type[Any], value: Any) -> Any:
    return path_type(value) if isinstance(value, str) and value else value


def _is_text(raw: bytes) -> bool:
    try:
        return raw.decode().isprintable()
    except UnicodeDecodeError:
        return False


def _whole_number(name: str, says: Says, value: Any) -> Any:
    if (taken := _taken(says, value)) is not None:
        return taken
    if isinstance(value, date):
        return _from_date(name, says, value)
    if isinstance(value, Number) and not isinstance(value, bool):
        return value
    if says.metavar in ("DATE", "TIME", "WHEN"):
        raise wrong_type(name, say("a date object or a whole number is needed"), value)
    raise wrong_type(name, say("a whole number is needed"), value)


def _choice(name: str, choices: type[Enum], says: Says, value: Any) -> Any:
    with suppress(ValueError):
        return choices(value)
    if not isinstance(value, str):
        raise wrong_type(name, say("no such choice"), value)
    try:
        return chosen(says.choices or choices, value, name)
    except Invalid as error:
        raise InvalidArgument(
            error.sentence, hint=error.hint, code=error.code, field=name
        ) from None


def _from_date(name: str, says: Says, given: date) -> int:
    """A ``date`` or ``datetime`` as the day or the milliseconds that an argument takes.

    Days begin and end by this machine's time zone, which is the clinic's. Raises ``Invalid``.
    """
    is_moment = says.metavar == "TIME" or name.endswith(("_ms", "before"))
    if says.metavar not in ("DATE", "TIME", "WHEN"):
        raise InvalidArgument(say("{0} takes a number, not a date", name), field=name)
    if not is_moment:
        return given.toordinal() - DAY_ZERO.toordinal()
    if isinstance(given, datetime):
        return round(given.timestamp() * 1_000)
    ends = says.metavar == "DATE" and not name.startswith(("since", "before"))
    return round(datetime.combine(given + timedelta(days=ends), time()).timestamp() * 1_000) - ends
