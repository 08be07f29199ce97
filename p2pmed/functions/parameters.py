"""One argument of an act: what its annotation says, and its value from what people type."""

from __future__ import annotations

import inspect
import typing
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from enum import Enum, IntEnum
from types import NoneType, UnionType
from typing import TYPE_CHECKING, Annotated, Any, Literal, TypeAlias

from p2pmed.errors import Invalid, NotFound
from p2pmed.exports import imported
from p2pmed.functions.answers import Json, schema, written_choice
from p2pmed.functions.arguments import Arguments
from p2pmed.functions.desk import Desk
from p2pmed.functions.typed_lookups import PLACE_NOT_HERE
from p2pmed.sentences import say
from p2pmed.values import Value
from p2pmed.wire.saved_text import without_mark

if TYPE_CHECKING:
    from p2pmed.functions.sheet_tables import Sheet
else:  # help() needs the name. An alias is evaluated on demand: a node starts without that module.
    type Sheet = imported("p2pmed.functions.sheet_tables").Sheet

Form: TypeAlias = Literal[
    "", "json", "text", "table", "bytes", "code", "path", "new", "secret", "card", "people"
]


class Says(Value, kw_only=True):
    """Annotates an operation's argument: its help text, and how typed text becomes its value."""

    help: str = ""
    """The argument's help text."""
    name: str = ""
    """What people and JSON call it, where the argument has another name."""
    label: str = ""
    """What a form calls its field, where the name would not say enough."""
    hidden: bool = False
    """For programs in Python only."""
    find: Callable[..., Any] | None = None
    """From the JSON value, after the desk, to the argument's; may be awaited. Raises
    ``ConfigError``."""
    takes: Callable[[Any], Any] | None = None
    """Of a text or a whole number: converts another object that a program gives, such as a
    quantity. If it returns ``None``, the usual checks apply."""
    of: str = ""
    """An argument before it, whose value ``find`` takes too: a record *of* a patient."""
    is_patient: bool = False
    """It is a pseudonym, and one that nobody has is ``NotFound``."""
    choices: Mapping[str, Any] | None = None
    """What may be typed, and what each means, where an enumeration has other names."""
    form: Form = ""
    """How each face brings it: a file's JSON or text, or its bytes in hex; a ``table`` as CSV, also
    from a workbook; a code that is scanned;
    a file on the node's own machine, by its path, or a ``new`` one that is written there; a PIN or
    passphrase, typed unseen; a patient's card (``card``, ``card_pin``); or people who sign by their
    key files (``person_files``, ``person_passphrases``)."""
    sheet: Sheet | None = None
    """Of ``table`` and ``json``: its columns, which give it a template and a preview on a page. In
    place of JSON a spreadsheet is then brought as ``{"csv": text}``."""
    roles: type[Enum] | None = None
    """Of ``people``: for what they sign (``person_roles``). Each is then a pair with the role."""
    file: str = ""
    """Of ``secret``: the flag that names a file with it, for programs that type nothing."""
    option: str = ""
    """The name of its flag, where it is not the argument's own, or a program gives it by place; a
    former name may follow it."""
    metavar: str = ""
    """The value's placeholder in a command's help; ``DATE``, ``TIME`` and ``WHEN`` also let a
    program pass a date."""
    limit: int = 4_096
    """Characters of a text, or the largest number."""
    items: int = 1_000
    """Of a list, at most."""
    seen_by: Literal["", "members", "readers", "county", "here"] = ""
    """Who reads it whatever it says: all ``members`` of the network, all ``readers`` of the record,
    the ``county`` to which it is reported, or all staff ``here``. Else it is sealed, and closed if
    it names a secret."""
    together: bool = False
    """Of a list that is named: several values may follow its flag."""
    check: Callable[[Any], object] | None = None
    """Raises for a value that nobody may give. Unlike ``find``, it also holds for a program that
    calls the method. It must stand in a type alias, such as ``CareReason``."""
    spelt: Callable[[str], str] | None = None
    """Normalises a text argument of a Python call, as ``find`` does for commands and pages."""
    begins: Callable[[Desk], str | Sequence[str]] | None = None
    """What its field on a form begins with: what the method takes if it is left out."""

    def __hash__(self) -> int:
        """Of what is text: ``choices`` have no hash, and ``X | None`` asks each type for one."""
        return hash((self.name, self.help))


class Parameter(Value, kw_only=True):
    """One argument of an act."""

    name: str
    argument: str
    """What the method calls it."""
    type: Any
    says: Says
    needed: bool
    default: Any
    named: bool
    many: bool

    @property
    def option(self) -> str:
        """What the command line calls it, without the dashes; empty if it is given by place."""
        one = self.name.removesuffix("s") if self.many else self.name
        return (self.says.option or one).replace("_", "-") if self.named or self.says.option else ""

    @property
    def pin(self) -> str:
        """Of a card, what its PIN is called: ``card_pin``, or ``guardian_pin``."""
        return f"{self.name.removesuffix('_card')}_pin"

    @property
    def is_decision(self) -> bool:
        """Whether it is a yes or no for which saying nothing is not a no."""
        return self.type is bool and self.default is None

    @property
    def is_path(self) -> bool:
        """Whether it names a file on the node's machine."""
        return self.says.form in ("path", "new")

    @property
    def is_local(self) -> bool:
        """Whether only a command on the node's machine can give it: it names files there."""
        return self.is_path or self.says.form == "people"

    @property
    def is_document(self) -> bool:
        """Whether it is a text that people mostly have as a file."""
        return self.says.form in ("text", "table", "json")

    @property
    def choices(self) -> list[str] | None:
        """All that can be given, if it is one of several."""
        if self.says.choices:
            return list(self.says.choices)
        if isinstance(self.type, type) and issubclass(self.type, Enum):
            return [_typed_choice(each) for each in self.type]
        return None

    @property
    def usual(self) -> str | int | None:
        """What it is if nothing is given, as people type it; ``None`` if that says nothing."""
        if isinstance(self.default, Enum):
            return _typed_choice(self.default)
        says = isinstance(self.default, str | int) and not isinstance(self.default, bool)
        return (self.default or None) if says and self.says.find is None else None

    async def take(self, desk: Desk, arguments: Arguments, taken: Mapping[str, Any]) -> Any:
        """The argument's value from what was asked, after those that were ``taken`` before it.

        Raises ``Invalid`` that names it.
        """
        whose = (taken[self.says.of],) if self.says.of else ()
        if self.says.form == "people":
            return await self._people(desk, arguments)
        if self.many:
            return await self._several(desk, arguments, *whose)
        blank = self.says.find is not None or self.says.form == "card"
        if not self.needed and arguments.is_left_out(self.name, blank=blank):
            return self.default
        if self.type is bool:
            return arguments.flag(self.name)
        if self.type is int and self.says.find is None:
            return arguments.number(self.name, high=self.says.limit)
        if self.says.form == "json":
            return await self._found(desk, arguments.object(self.name), *whose)
        if self.is_path:
            return await self._found(desk, arguments.path(self.name), *whose)
        if self.says.form == "card":
            shown = arguments.text(self.name), arguments.text(self.pin, "", limit=256)
            return await (self.says.find(desk, *shown) if self.says.find else desk.hand(*shown))
        return await self._found(desk, self._text(arguments), *whose)

    def _text(self, arguments: Arguments) -> str:
        """A document keeps its byte order mark, since it is signed as it came."""
        text = arguments.text(self.name, limit=self.says.limit)
        return without_mark(text) if self.says.form in ("table", "code") else text

    async def _several(self, desk: Desk, arguments: Arguments, *whose: Any) -> Any:
        if self.says.begins and arguments.is_left_out(self.name):  # unlike an empty list
            return self.default
        given = self._listed(arguments)
        if self.needed and not given:
            raise Invalid(say("{0}: at least one is needed", self.name), code="required")
        return tuple([await self._found(desk, each, *whose) for each in given])

    def check(self, value: Any) -> None:
        """Hold a value of a call against the limits that ``take`` enforces."""
        if (
            value is None
            or value == self.default
            or self.says.find
            or self.choices
            or self.is_local
        ):
            return
        if self.many:
            if self.type in (str, int) and isinstance(value, tuple | list):
                self._listed(Arguments({self.name: list(value)}))
        elif self.type is str and isinstance(value, str):
            Arguments({self.name: value}).text(self.name, limit=self.says.limit)
        elif self.type is int:
            Arguments({self.name: value}).number(self.name, high=self.says.limit)

    def _listed(self, arguments: Arguments) -> list[str] | list[int]:
        if self.type is int and self.says.find is None and self.choices is None:
            return arguments.numbers(self.name, count_max=self.says.items, high=self.says.limit)
        listed = arguments.paths if self.is_path else arguments.texts
        return listed(self.name, count_max=self.says.items)

    async def _people(self, desk: Desk, arguments: Arguments) -> tuple[Any, ...]:
        """Whose key files were given; as pairs with what each signs for, if that is asked."""
        most, roles = self.says.items, self.says.roles
        files = arguments.paths(self.name, count_max=most)
        passphrases = arguments.texts("person_passphrases", count_max=most)
        signed_for = arguments.texts("person_roles", count_max=most) if roles else files
        if not len(files) == len(passphrases) == len(signed_for):
            what = "a key file, a role and a passphrase" if roles else "a key file and a passphrase"
            raise Invalid(say("{0}: each person needs {1}", self.name, what))
        signed = [chosen(roles, each, "role") for each in signed_for] if roles else []
        people = [
            await desk.person(file, passphrase)
            for file, passphrase in zip(files, passphrases, strict=True)
        ]
        return tuple(zip(people, signed, strict=True)) if roles else tuple(people)

    async def _found(self, desk: Desk, given: Any, *whose: Any) -> Any:
        if self.says.find is not None:
            find = self.says.find
            if self.says.sheet:
                return await desk.reading(given, lambda there: find(there, given, *whose))
            try:
                found = find(desk, given, *whose)
            except NotFound as error:
                if error.code != PLACE_NOT_HERE:
                    raise
                await desk.asking.fetch_devices(desk.facility(given))
                found = find(desk, given, *whose)
            return await found if inspect.isawaitable(found) else found
        if self.choices is None:
            return given
        return chosen(self.says.choices or self.type, given, self.name)

    def schema(self) -> Json:
        """Of the JSON value that is asked for."""
        if self.says.form == "json":
            one: Json = {"type": "object"}
        elif self.says.find is not None or self.says.form:
            one = {"type": "string", "maxLength": self.says.limit}
        elif self.choices is not None:
            one = {"type": "string", "enum": self.choices}
        else:
            one = schema(self.type)
            if self.type is str:
                one["maxLength"] = self.says.limit
            if self.type is int:
                one |= {"minimum": 0, "maximum": self.says.limit}
        if self.says.help:
            one["description"] = self.says.help
        if self.many:
            least = {"minItems": 1} if self.needed else {}
            return {"type": "array", "items": one, **least, "maxItems": self.says.items}
        return one


def parameters_of(declared: inspect.Parameter, hint: Any) -> Iterator[Parameter]:
    """One argument, or those that ``**name: Unpack[...]`` stands for, which may all be left out."""
    if declared.kind is not declared.VAR_KEYWORD:
        yield _parameter(declared, hint)
        return
    (several,) = typing.get_args(hint)
    for name, each in typing.get_type_hints(several, include_extras=True).items():
        default = False if _unpacked(each)[0] is bool else None
        yield _parameter(inspect.Parameter(name, declared.KEYWORD_ONLY, default=default), each)


def _parameter(declared: inspect.Parameter, hint: Any) -> Parameter:
    """What a method's signature says of one argument."""
    kind, says = _unpacked(hint)
    many = typing.get_origin(kind) in (Sequence, Iterable) or Ellipsis in typing.get_args(kind)
    if many:
        kind, inner = _unpacked(typing.get_args(kind)[0])
        says = _joined(inner, says)
    if typing.get_origin(kind) is Literal:
        says = _joined(Says(choices={each: each for each in typing.get_args(kind)}), says)
    needed = declared.default is declared.empty and not is_optional(hint)
    return Parameter(
        name=says.name or declared.name,
        argument=declared.name,
        type=kind,
        says=says,
        needed=needed,
        default=None if declared.default is declared.empty else declared.default,
        named=declared.kind is declared.KEYWORD_ONLY,
        many=many,
    )


def is_optional(hint: Any) -> bool:
    """Whether the parameter accepts ``None``."""
    inside = typing.get_args(hint)
    return is_optional(inside[0]) if typing.get_origin(hint) is Annotated else NoneType in inside


def _typed_choice(choice: Enum) -> str:
    """As people type it: ``time-out``, where an answer says ``time_out``."""
    text = written_choice(choice)
    return text.replace("_", "-") if isinstance(choice, IntEnum) else text


def chosen(choices: type[Enum] | Mapping[str, Any], given: str, what: str) -> Any:
    """Convert a user's input string to the matching enum member or mapping value.

    Raises ``Invalid``, which lists all choices.
    """
    if isinstance(choices, Mapping):
        known = choices
    else:
        known = {_typed_choice(each): each for each in choices}
        for each in choices:
            if written_choice(each) == given:
                return each
    if given not in known:
        raise Invalid(
            say("{0}: no such choice", what),
            hint=say("one of {0}", ", ".join(known)),
            code="no-such-choice",
        )
    return known[given]


def _unpacked(hint: Any) -> tuple[Any, Says]:
    """A type without what is said of it, or of its being left out; and that, the last word last."""
    says = Says()
    while True:
        inside = typing.get_args(hint)
        if typing.get_origin(hint) is Annotated:
            hint, says = inside[0], says_in(hint, says)
        elif typing.get_origin(hint) in (typing.Union, UnionType) and NoneType in inside:
            hint = next(each for each in inside if each is not NoneType)
        else:  # only a program can give a file's bytes; all others give its text
            return str if hint == str | bytes else hint, says


def says_in(annotated: Any, outer: Says) -> Says:
    """Collect a parameter's help text and value limits from its ``Annotated`` metadata.

    They are merged with those in ``outer``.
    ``outer`` takes precedence.
    """
    for note in reversed(typing.get_args(annotated)[1:]):
        outer = _joined(note, outer) if isinstance(note, Says) else outer
    return outer


def _joined(inner: Says, outer: Says) -> Says:
    """Both, where ``outer`` says nothing else."""
    silent = Says()
    said = {
        name: value
        for name in Says.__struct_fields__
        if (value := getattr(outer, name)) != getattr(silent, name)
    }
    return Says(**{**{name: getattr(inner, name) for name in Says.__struct_fields__}, **said})
