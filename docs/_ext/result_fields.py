"""The fields of operations' results, each with its JSON type and its meaning.

The type comes from the field's annotation. The meaning is the docstring below the field; without
one, that of the class which it holds; without that, what its name means throughout (``USUAL``).
"""

from __future__ import annotations

import ast
import inspect
import sys
import types
import typing
from collections.abc import Callable, Iterator, Mapping
from datetime import datetime
from enum import Enum
from functools import cache
from itertools import pairwise
from typing import Annotated, Any, NamedTuple

from p2pmed.functions.answers import Written, schema, written_choice
from p2pmed.values import AttributeDict, Value

USUAL = {
    "allergies": "The patient's allergies, in words.",
    "birth_date": "The date of birth.",
    "checked": "The safety checks that were made.",
    "confirmed_by": "Who has confirmed it; empty if nobody has.",
    "copyright": "Its publisher's notice of copyright.",
    "currency": "The currency's code, such as ``CNY``.",
    "day": "Its day, as YYYY-MM-DD.",
    "died": "The day of death, if the patient has died.",
    "display": "The code's name, for people.",
    "expired": "Whether the expiry date has passed.",
    "expiry": "The expiry date.",
    "file": "The file's path on the node's machine.",
    "folder": "The folder's path on the node's machine.",
    "gender": "The person's sex, as FHIR's ``gender``.",
    "giver": "Who gives the gift.",
    "gtin": "The product's GTIN.",
    "id": "Its id.",
    "illness": "The illness's code.",
    "is_over": "Whether the period has ended.",
    "item": "The item's name.",
    "label": "Its name, for people.",
    "language": "The language's code, such as ``zh``.",
    "level": "How far its transaction has come, as in a receipt.",
    "lot": "The lot number.",
    "medicine": "The medicine's name.",
    "name": "The name.",
    "note": "A remark, for people.",
    "notes": "Remarks, for people.",
    "packs": "How many packs.",
    "participant": "The participant's number.",
    "patient_name": "The patient's name.",
    "period": "The period's name.",
    "phone": "The telephone number.",
    "place": "The facility's place, such as ``shan/mu``.",
    "provider": "The facility that gave the care.",
    "purpose": "The purpose of use, such as ``TREAT``.",
    "quarter": "The quarter of the year.",
    "recalled": "Whether the lot is recalled.",
    "record_incomplete": 'Entries may be missing from what was read, so "none" does not mean no.',
    "serial": "The serial number.",
    "serials": "The packs' serial numbers.",
    "sex": "The person's sex, as FHIR's ``gender``.",
    "title": "Its title.",
    "unchecked": "The safety checks that could not be made.",
    "url": "Its canonical URL.",
    "version": "Its version.",
    "village": "The village's name.",
}
"""What a field of this name means, unless its docstring says more."""
USUAL_BYTES = {
    "ask": "The request's id.",
    "device": "The device's key.",
    "id": "Its id.",
    "patient": "The patient's pseudonym.",
    "person": "The person's key.",
    "surgery": "The operation's id.",
}
"""The same for bytes. Any other such field is named after what it is the id of."""

_FORMATS = {"date": "date", "date-time": "date and time"}


class Field(NamedTuple):
    name: str
    hint: Any
    meaning: str


def classes_in(hint: Any) -> Iterator[type]:
    """The classes with fields that an annotation names."""
    if isinstance(hint, type) and issubclass(hint, Value | AttributeDict):
        yield hint
    inside = typing.get_args(hint)
    for each in inside[:1] if typing.get_origin(hint) is Annotated else inside:
        yield from classes_in(each)


@cache
def fields_of(result: type) -> tuple[Field, ...]:
    """By their names in JSON, without those of a receipt."""
    hints = typing.get_type_hints(result, localns={})  # a field may be called ``bytes``
    if issubclass(result, Value):
        names = dict(zip(result.__struct_fields__, result.__struct_encode_fields__, strict=True))
    else:
        names = {name: name for name in hints if not name.startswith("_")}
    if issubclass(result, Written):
        del names["receipt"]
    written = {name: text for base in result.__mro__[::-1] for name, text in _docstrings(base)}
    return tuple(
        Field(shown, hints[name], written.get(name) or _usual(name, hints[name]))
        for name, shown in names.items()
    )


def choices_in(hint: Any) -> dict[str, Enum]:
    """The members of the enumerations that an annotation names, as a result writes them."""
    if isinstance(hint, type) and issubclass(hint, Enum):
        return {written_choice(each): each for each in hint}
    return {word: e for inner in typing.get_args(hint) for word, e in choices_in(inner).items()}


def choice_meanings(choices: Mapping[str, Any]) -> str:
    """Each choice that has a docstring, with its first paragraph."""
    members = ((word or '""', each) for word, each in choices.items() if isinstance(each, Enum))
    told = ((word, dict(_docstrings(type(each))).get(each.name)) for word, each in members)
    return " ".join(f"`{word}`: " + text.partition("\n\n")[0] for word, text in told if text)


def summary(result: type) -> str:
    """The first paragraph of a class's own docstring."""
    return (vars(result).get("__doc__") or "").partition("\n\n")[0]


def type_text(hint: Any, link: Callable[[type], str]) -> str:
    """An annotation as the JSON that ``answers.plain`` makes of it."""
    origin, inside = typing.get_origin(hint), typing.get_args(hint)
    if origin is Annotated:
        return type_text(inside[0], link)
    if origin in (typing.Union, types.UnionType):
        choices = dict.fromkeys(type_text(each, link) for each in inside)
        has_phrase = any(" " in each for each in choices)
        return (", or " if has_phrase else " or ").join(choices)
    if origin is tuple and Ellipsis not in inside:
        return f"list ({', '.join(_item_text(each, link) for each in inside)})"
    if origin in (tuple, list, frozenset):
        return f"list of {_item_text(inside[0], link)}"
    if isinstance(origin, type) and issubclass(origin, Mapping):
        return "object" if inside[1] is Any else f"object of {_item_text(inside[1], link)}"
    if hint in classes_in(hint):
        return link(hint)
    if hint is datetime:
        return _FORMATS["date-time"]
    return "hex" if hint is bytes else schema_text(schema(hint))


def _item_text(hint: Any, link: Callable[[type], str]) -> str:
    """The type of a container's item, in parentheses if it has alternatives."""
    text = type_text(hint, link)
    return f"({text})" if " or " in text or text.startswith("one of") else text


def schema_text(leaf: Mapping[str, Any]) -> str:
    """The type of a JSON schema that has no parts."""
    if "enum" in leaf:
        return "one of " + ", ".join(f"`{each}`" if each else '`""`' for each in leaf["enum"])
    kind = _FORMATS.get(leaf.get("format", "")) or leaf.get("type", "any")
    return kind if isinstance(kind, str) else " or ".join(kind)


def _usual(name: str, hint: Any) -> str:
    if held := next(classes_in(hint), None):
        is_list = typing.get_origin(hint) in (tuple, list, frozenset)
        return f"Each item: {summary(held)}" if is_list else summary(held)
    if hint in (bytes, bytes | None):
        return USUAL_BYTES.get(name, f"The {name.replace('_', ' ')}'s id.")
    return USUAL.get(name, "")


def _docstrings(base: type) -> Iterator[tuple[str, str]]:
    found = _classes_of(base.__module__).get(base.__name__)
    for field, after in pairwise(found.body if found else ()):
        match field, after:
            case ast.AnnAssign(target=ast.Name(name)), ast.Expr(ast.Constant(str(text))):
                yield name, text
            case ast.Assign(targets=[ast.Name(name)]), ast.Expr(ast.Constant(str(text))):
                yield name, text


@cache
def _classes_of(module: str) -> dict[str, ast.ClassDef]:
    source = inspect.getsource(sys.modules[module]) if module.startswith("p2pmed.") else ""
    return {each.name: each for each in ast.parse(source).body if isinstance(each, ast.ClassDef)}
