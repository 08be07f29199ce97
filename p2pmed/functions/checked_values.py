"""The base class for structured API arguments whose fields are validated by their type hints.

The same value is built from Python objects or from JSON: a list becomes a tuple, an object a nested
value, and an ISO text a date. A wrong field raises ``InvalidArgument`` that names it.
"""

from __future__ import annotations

import re
import typing
from collections.abc import Callable, Mapping, Set
from contextlib import suppress
from datetime import date, datetime
from functools import cache, partial
from typing import Any, Final, Self

from msgspec.structs import fields, force_setattr

from p2pmed.errors import InvalidArgument
from p2pmed.functions.parameters import Says, is_optional
from p2pmed.functions.program_arguments import converter, wrong_type
from p2pmed.sentences import say
from p2pmed.values import Redacted

_SURROGATE: Final = re.compile(r"[\ud800-\udfff]")


class CheckedValue(Redacted):
    """Base of a value whose fields are checked and converted by their annotations."""

    def __post_init__(self) -> None:
        for name, default, convert in _converters(type(self)):
            if (given := getattr(self, name)) is not default:
                found = convert(given)
                _must_be_unicode(name, found)
                force_setattr(self, name, tuple(found) if isinstance(found, list | Set) else found)

    @classmethod
    def from_argument(cls, name: str, given: object) -> Self:
        """Convert an argument to this class, from an instance, a JSON object or a string.

        A string stands for the only required field.
        Raises ``InvalidArgument`` that names the argument ``name``, or a field.
        """
        if isinstance(given, cls):
            return given
        needed = [each.name for each in fields(cls) if each.required]
        if isinstance(given, str) and len(needed) == 1:
            given = {needed[0]: given}
        if not isinstance(given, Mapping):
            raise wrong_type(name, say("a JSON object is needed"), given)
        if any(each not in cls.__struct_fields__ for each in given):
            hint = say("one of {0}", ", ".join(cls.__struct_fields__))
            raise InvalidArgument.of(name, say("no such field"), hint=hint)
        if missing := [each for each in needed if each not in given]:
            raise InvalidArgument(say("{0} is needed", missing[0]), code="required", field=name)
        return cls(**given)


@cache
def _converters(of: type[CheckedValue]) -> list[tuple[str, object, Callable[[Any], Any]]]:
    """Each field's name, default and converter. Other unions than dates are the class's job."""
    hints, found = typing.get_type_hints(of), list[tuple[str, object, Callable[[Any], Any]]]()
    for each in fields(of):
        hint, types = hints[each.name], typing.get_args(hints[each.name])
        convert = converter(each.name, hint, Says())
        if date in types:
            convert = partial(_date, each.name, datetime in types)
        if convert is not None:
            found.append((each.name, None if is_optional(hint) else each.default, convert))
    return found


def _must_be_unicode(name: str, found: object) -> None:
    """JSON can carry half of a surrogate pair, such as an emoji that was cut; no record can."""
    for each in found if isinstance(found, list | tuple) else (found,):
        if isinstance(each, str) and _SURROGATE.search(each):
            raise InvalidArgument.of(name, say("the text contains a broken character"))


def require_text(name: str, given: object) -> None:
    """Raise ``InvalidArgument`` unless the argument ``name`` is a text that can be stored."""
    if not isinstance(given, str):
        raise wrong_type(name, say("a text is needed"), given)
    if not given.isascii():
        _must_be_unicode(name, given)


def _date(name: str, has_time: bool, given: object) -> date:
    if isinstance(given, str):
        with suppress(ValueError):
            is_day = len(given) <= len("2027-03-31")
            given = (date if is_day else datetime).fromisoformat(given)
    if not isinstance(given, date):
        raise InvalidArgument.of(
            name, say("a date is needed, such as 2027-03-31"), code="wrong-type"
        )
    if has_time or not isinstance(given, datetime):
        return given
    return (given.astimezone() if given.tzinfo else given).date()  # the clinic's day, not UTC's
