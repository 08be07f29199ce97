"""What FHIR R4 says a resource is made of, and whether one is.

The table ``r4.txt`` beside this file lists every type with its elements; a
``msgspec.Struct`` is made of each when a resource first needs it, and decoding into it is the
check: nothing is kept of what it reads. Implements ``spec/records.md``, clauses 31 to
34: types of elements, how many, required ones, codes of required value sets, one value of a
choice, nothing empty, no unknown element.

What it does not check: profiles, value sets that are not required, invariants, and whether a
reference leads to the right type.
"""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Iterator
from functools import cache
from importlib.resources import files
from operator import attrgetter
from typing import Annotated, Any, Final, Literal

import msgspec
from msgspec import UNSET, Meta, UnsetType

from p2pmed.errors import InvalidTransaction
from p2pmed.medical.fhir.json import in_words, must_be_shallow, refuse_empty
from p2pmed.sentences import say
from p2pmed.values import Value

NESTED_MAX: Final = 8
"""Resources within resources: a bundle in a bundle, or contained; real ones have two or three."""

_YEAR: Final = "[0-9]{4}"
_LEAP: Final = "([0-9]{2}(0[48]|[2468][048]|[13579][26])|([02468][048]|[13579][26])00)"
_DAY: Final = (
    f"({_YEAR}-((0[13578]|1[02])-(0[1-9]|[12][0-9]|3[01])|(0[469]|11)-(0[1-9]|[12][0-9]|30)"
    f"|02-(0[1-9]|1[0-9]|2[0-8]))|{_LEAP}-02-29)"
)
"""A day that there was."""
_LONGER: Final = f"{_YEAR}(-(0[1-9]|1[0-2]))?"
"""A year, or a month of one."""
_TIME: Final = r"([01][0-9]|2[0-3]):[0-5][0-9]:([0-5][0-9]|60)(\.[0-9]+)?"
_ZONED: Final = f"T{_TIME}(Z|[+-]((0[0-9]|1[0-3]):[0-5][0-9]|14:00))"
_PATTERNS: Final = {
    "code": r"^\S+( \S+)*\Z",
    "date": rf"^({_DAY}|{_LONGER})\Z",
    "dateTime": rf"^({_DAY}({_ZONED})?|{_LONGER})\Z",
    "id": r"^[A-Za-z0-9\-.]{1,64}\Z",
    "instant": rf"^{_DAY}{_ZONED}\Z",
    "time": rf"^{_TIME}\Z",
    "uri": r"^\S+\Z",
}
_TEXT: Final = Annotated[str, Meta(min_length=1)]
_INTEGER_MAX: Final = 2**31 - 1
_PRIMITIVES: Final[dict[str, Any]] = {
    **dict.fromkeys(("base64Binary", "markdown", "string", "xhtml"), _TEXT),
    **{name: Annotated[str, Meta(pattern=pattern)] for name, pattern in _PATTERNS.items()},
    **dict.fromkeys(
        ("canonical", "oid", "url", "uuid"), Annotated[str, Meta(pattern=_PATTERNS["uri"])]
    ),
    "boolean": bool,
    "decimal": float,
    "integer": Annotated[int, Meta(ge=-(2**31), le=_INTEGER_MAX)],
    "positiveInt": Annotated[int, Meta(ge=1, le=_INTEGER_MAX)],
    "unsignedInt": Annotated[int, Meta(ge=0, le=_INTEGER_MAX)],
}
_ERROR_TEXTS: Final = (
    (re.compile(r"^Expected `array` of length >= 1$"), "an empty array"),
    (re.compile(r"^Expected `str` of length >= 1$"), "an empty text"),
    (re.compile(r"^Invalid enum value .*$", re.DOTALL), "not one of its codes"),
    *(
        (re.compile(re.escape(f"Expected `str` matching regex {pattern!r}")), f"not a FHIR {name}")
        for name, pattern in _PATTERNS.items()
    ),
)
"""What msgspec says, and what is said to people."""
_EMPTY: Final = re.compile(rb"\{\s*\}")
_UNKNOWN: Final = re.compile(r"^Object contains unknown field `(.*)`$", re.DOTALL)
_ELEMENT_NAME: Final = re.compile(r"_?[a-z][A-Za-z_]{0,63}", re.ASCII)
"""What may be repeated of a document: a word that could be an element's name, and nobody's."""


class _Element(Value):
    """A line of the table."""

    name: str
    needed: bool
    many: bool
    kinds: tuple[str, ...]

    @property
    def is_choice(self) -> bool:
        """It stands in a resource under the name of its type: ``valueQuantity``."""
        return self.name.endswith("[x]")

    def spelled(self) -> Iterator[tuple[str, str]]:
        """Each name under which it may stand, and the type that it then has."""
        for kind in self.kinds:
            bare = kind.partition("=")[0]
            suffix = bare[0].upper() + bare[1:]
            yield (self.name[:-3] + suffix if self.is_choice else self.name), kind


class _Table(Value):
    """``r4.txt``, read."""

    codes: dict[str, tuple[str, ...]]
    parents: dict[str, str]
    elements: dict[str, list[_Element]]


@cache
def _table() -> _Table:
    text = files("p2pmed.medical.fhir").joinpath("r4.txt").read_text("utf-8")
    table = _Table({}, {}, {})
    elements: list[_Element] = []
    for line in text.splitlines():
        first, *words = line.split()
        if line.startswith(" "):
            count, kinds = words
            most = count.endswith("*")
            elements.append(_Element(first, count[0] != "0", most, tuple(kinds.split("|"))))
        elif first == "=":
            table.codes[words[0]] = tuple(words[1:])
        elif first != "#":
            table.parents[first] = words[0]
            elements = table.elements[first] = []
    return table


@cache
def is_resource_type(name: str) -> bool:
    """Whether R4 has such a resource."""
    parent = _table().parents.get(name)
    return parent == "DomainResource" or (parent == "Resource" and name != "DomainResource")


def json_element_names(owner: str, name: str) -> list[tuple[str, str, bool]]:
    """How JSON spells the element ``name`` of a type, each with the type that it then has, and
    whether it is a list: a choice (``value``) has several. Empty if there is no such element.
    """
    table, names = _table(), (name, f"{name}[x]")
    while owner in table.parents:
        for element in table.elements[owner]:
            if element.name in names:
                many = element.many
                return [(at, kind.partition("=")[0], many) for at, kind in element.spelled()]
        owner = table.parents[owner]
    return []


@cache
def element_types(owner: str) -> dict[str, str]:
    """The type of each element of a type, by its name in JSON; empty for an unknown type."""
    table, found = _table(), dict[str, str]()
    while owner in table.parents:
        for element in table.elements[owner]:
            found |= {name: kind.partition("=")[0] for name, kind in element.spelled()}
        owner = table.parents[owner]
    return found


def needed(name: str) -> tuple[str, ...]:
    """The elements that a resource of a type must have, as JSON may spell them."""
    required = [element for element in _table().elements[name] if element.needed]
    return tuple(field for element in required for field, _ in element.spelled())


class _Types(dict[str, Any]):
    """A Struct for each type, made when it is first asked for.

    Annotations name types as ``T['Reference']``, which is looked up when a decoder is made: so
    types may contain each other.
    """

    def __missing__(self, name: str) -> Any:
        bare, _, bound = name.partition("=")
        made = _bound(self[bare], bound) if bound else _made(bare)
        return self.setdefault(name, made)


_T: Final = _Types()
_SCOPE: Final = {
    "T": _T,
    "Annotated": Annotated,
    "Meta": Meta,
    "Raw": msgspec.Raw,
    "UnsetType": UnsetType,
}


@cache
def _decoder(name: str) -> msgspec.json.Decoder[Any]:
    return msgspec.json.Decoder(_T[name])


def _made(name: str) -> type[msgspec.Struct]:
    """The Struct of a type of the table."""
    table = _table()
    parent = table.parents[name]
    fields: list[tuple[str, Any, Any]] = []
    rules: list[_Rule] = []
    if parent in ("Resource", "DomainResource"):
        fields.append(("resourceType", str | UnsetType, UNSET))
    for element in table.elements[name]:
        names, absent = [], []
        for field, kind in element.spelled():
            fields.append((field, _annotation(kind, many=element.many), UNSET))
            names.append(field)
            if kind.partition("=")[0] in _PRIMITIVES:
                # A primitive's id and extensions stand beside it; they may stand alone.
                beside = "list[T['Element'] | None]" if element.many else "T['Element']"
                fields.append((f"_{field}", f"{beside} | UnsetType", UNSET))
                absent += [f"_{field}"] if element.needed else []
        if element.needed:
            rules.append(_rule(element, names + absent, 1, len(names + absent)))
        if element.is_choice:
            rules.append(_rule(element, names, 0, 1))
    scope: dict[str, Any] = dict(_SCOPE)
    if rules:
        scope["__post_init__"] = _obey(tuple(rules))
    return msgspec.defstruct(
        name.replace(".", "_"),
        fields,
        bases=(_T[parent],) if parent != "-" else None,
        namespace=scope,
        forbid_unknown_fields=True,
        kw_only=True,
        gc=False,
    )


def _annotation(kind: str, *, many: bool) -> Any:
    """A field's type; as text where it names another type of the table."""
    bare, _, bound = kind.partition("=")
    if bare in _PRIMITIVES:
        one: Any = Literal[_table().codes[bound]] if bound else _PRIMITIVES[bare]
        return (Annotated[list[one | None], Meta(min_length=1)] if many else one) | UnsetType
    text = "Raw" if kind == "Resource" else f"T[{kind!r}]"
    return f"{f'Annotated[list[{text}], Meta(min_length=1)]' if many else text} | UnsetType"


# --- what a type alone cannot say -----------------------------------------------------------

_Rule = tuple[str, Callable[[Any], Any], int, int, int]
"""An element's name, the reader of its fields, how many these are, how few and many are set."""


def _rule(element: _Element, names: list[str], least: int, most: int) -> _Rule:
    # attrgetter gives no tuple for a single name.
    read = attrgetter(*names, *names[: len(names) == 1])
    twice = 2 if len(names) == 1 else 1
    return element.name, read, len(names) * twice, least, most * twice


def _obey(rules: tuple[_Rule, ...]) -> Callable[[Any], None]:
    def check(self: Any) -> None:
        for name, read, size, least, most in rules:
            there = size - read(self).count(UNSET)
            if there < least:
                raise ValueError(f"missing - at `$.{name}`")
            if there > most:
                raise ValueError(f"more than one value - at `$.{name}`")

    return check


def _bound(concept: type[msgspec.Struct], name: str) -> type[msgspec.Struct]:
    """A CodeableConcept one of whose codings is of a required value set."""
    codes = frozenset(_table().codes[name])

    def check(self: Any) -> None:
        codings = self.coding or ()
        if not any(f"{coding.system}|{coding.code}" in codes for coding in codings):
            raise ValueError("no coding of its required value set")

    scope = {**_SCOPE, "__post_init__": check}
    return msgspec.defstruct("Bound", [], bases=(concept,), namespace=scope, gc=False)


# --- a resource -------------------------------------------------------------------------------


def check_resource(raw: bytes, name: str, path: str = "", *, entries: bool = True) -> None:
    """Check a resource of type ``name``, and those that it carries.

    ``path`` names where it stands in a larger document; ``entries=False`` leaves out the
    resources of a bundle's entries. Raises ``InvalidTransaction`` that names the element.
    """
    if entries:  # else each is checked alone
        must_be_shallow(raw, path or name)
    try:
        _check(raw, name, path, entries=entries)
        if _EMPTY.search(raw):
            refuse_empty(json.loads(raw), path)
    except RecursionError:
        raise InvalidTransaction(say("{0}: nested too deep", path or name)) from None
    except msgspec.DecodeError, UnicodeDecodeError:  # in a member that the caller skipped
        raise InvalidTransaction(say("{0}: not JSON in UTF-8{1}", path or name, "")) from None


def _check(raw: bytes, name: str, path: str, *, entries: bool) -> None:
    waiting = [(raw, name, path, 0)]
    while waiting:
        raw, name, path, depth = waiting.pop()
        if depth > NESTED_MAX:
            raise InvalidTransaction(
                say("{0}: more than {1} resources in each other", path, NESTED_MAX)
            )
        try:
            read = _decoder(name).decode(raw)
        except msgspec.ValidationError as error:
            raise _complaint(str(error), name, path) from None
        for at, inner in _carried(read, entries=entries or depth > 0):
            place = f"{path}.{at}" if path else at
            kind = _type_of(inner, place)
            waiting.append((_about_outer(bytes(inner), kind, at), kind, place, depth + 1))


def _about_outer(raw: bytes, name: str, at: str) -> bytes:
    """A carried Provenance without a target is about what carries it: OpenMRS writes it so."""
    if name != "Provenance" or not at.startswith("contained") or b'"target"' in raw:
        return raw
    return b'{"target":[{"reference":"#"}],' + raw.lstrip()[1:]


class _Head(msgspec.Struct):
    resourceType: str = ""  # noqa: N815 (FHIR's own name)


def _type_of(raw: msgspec.Raw, path: str) -> str:
    try:
        name = msgspec.json.decode(raw, type=_Head).resourceType
    except msgspec.ValidationError:
        name = ""
    if not is_resource_type(name):
        raise InvalidTransaction(say("{0}.resourceType: not a resource type of FHIR R4", path))
    return name


def _carried(read: Any, *, entries: bool) -> Iterator[tuple[str, msgspec.Raw]]:
    """Resources within a resource, and where."""
    for index, inner in enumerate(getattr(read, "contained", None) or ()):
        yield f"contained[{index}]", inner
    for index, entry in enumerate(getattr(read, "entry", None) or ()):
        if isinstance(entry, _T["Bundle.entry"]):
            if entries and entry.resource:
                yield f"entry[{index}].resource", entry.resource
            if entry.response and entry.response.outcome:
                yield f"entry[{index}].response.outcome", entry.response.outcome
    parts = [("parameter", getattr(read, "parameter", None))]
    while parts:
        at, several = parts.pop()
        for index, part in enumerate(several or ()):
            if isinstance(part, _T["Parameters.parameter"]):
                parts.append((f"{at}[{index}].part", part.part))
                if part.resource:
                    yield f"{at}[{index}].resource", part.resource


# --- saying what is wrong ---------------------------------------------------------------------


def _complaint(text: str, name: str, path: str) -> InvalidTransaction:
    """msgspec's complaint in FHIR's words, the element's path in front."""
    what, *places = text.split(" - at `$")
    place = "".join(part.removesuffix("`") for part in reversed(places)).removeprefix(".")
    hint = ""
    if unknown := _UNKNOWN.match(what):
        named = _ELEMENT_NAME.fullmatch(unknown[1])
        place = ".".join(filter(None, (place, unknown[1] if named else "")))
        what = "no element that FHIR R4 has there" if named else "it has a member of no FHIR name"
    for pattern, words in _ERROR_TEXTS:
        if pattern.match(what):
            what = words
    if what == "not one of its codes":
        hint = "use one of: " + " ".join(codes_of(name, place))
    # The envelope names the patient, but what is exported must be FHIR for other programs too.
    if what == "missing" and place in ("patient", "subject"):
        hint = say(
            'add "{0}": {{"reference": "Patient/3f2a"}}; it is kept under whom you name', place
        )
    if what.startswith("not a FHIR date") or what.endswith("instant"):
        hint = "write 2026-12-23, or with a time and its zone 2026-12-23T08:30:00+08:00"
    what, quoted = in_words(what)
    what, hint = what.replace("`", ""), hint or quoted
    whole = ".".join(filter(None, (path, place))) or name
    return InvalidTransaction(say("{0}: {1}{2}", whole, what[:1].lower(), what[1:]), hint=hint)


def codes_of(name: str, place: str) -> tuple[str, ...]:
    """The codes that the element at ``place`` of a ``name`` may have; empty if any, or none."""
    return _table().codes.get(value_set_of(name, place), ())


def value_set_of(name: str, place: str) -> str:
    """The name of the value set that the element at ``place`` of a ``name`` is bound to, if any."""
    table = _table()
    bound = ""
    for step in re.sub(r"\[\d+\]", "", place).split("."):
        owners = [name]
        while owners[-1] in table.parents:
            owners.append(table.parents[owners[-1]])
        normalised = [
            kind
            for owner in owners
            for element in table.elements.get(owner, ())
            for field, kind in element.spelled()
            if field == step
        ]
        name, _, bound = normalised[0].partition("=") if normalised else ("", "", "")
    return bound


def masked(name: str) -> dict[str, Any]:
    """The elements that a type must have, each saying only that its value is withheld."""
    url = "http://hl7.org/fhir/StructureDefinition/data-absent-reason"
    absent = {"extension": [{"url": url, "valueCode": "masked"}]}
    found: dict[str, Any] = {}
    for element in (each for each in _table().elements[name] if each.needed):
        field, kind = next(element.spelled())
        if "unknown" in codes_of(name, field):
            found[field] = "unknown"
        elif (bare := kind.partition("=")[0]) in _PRIMITIVES:
            found[f"_{field}"] = [absent] if element.many else absent
        else:
            found[field] = [absent | masked(bare)] if element.many else absent | masked(bare)
    return found
