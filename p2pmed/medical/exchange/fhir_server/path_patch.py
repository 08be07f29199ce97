"""FHIRPath Patch (R4, fhirpatch.html): a Parameters resource whose operations name their places.

Rule: pure. A path must lead to exactly one place; only ``delete`` may find none. An operation that
does not fit refuses the whole patch.
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping, Sequence
from copy import deepcopy
from decimal import Decimal
from typing import Any

from p2pmed.errors import INPUT_ERRORS, Invalid, InvalidTransaction
from p2pmed.medical.care.forms import (
    FORM_STEPS_MAX,
    Budget,
    Tree,
    is_true_of,
    parsed,
    too_many_steps,
)
from p2pmed.medical.fhir.json import encode_json
from p2pmed.medical.fhir.rest.patches import STEPS_MAX
from p2pmed.medical.fhir.schema import json_element_names
from p2pmed.sentences import say
from p2pmed.values import Value


class _Place(Value):
    """Where a value stands, and its FHIR type."""

    holder: dict[str, Any]
    key: str
    at: int | None
    """Its index, in a list."""
    type: str
    owner: str = ""
    """The type of ``holder``."""
    name: str = ""
    """Of its element: ``value`` where the key is ``valueQuantity``."""

    @property
    def value(self) -> Any:
        found = self.holder[self.key]
        return found if self.at is None else found[self.at]


def is_path_patch(patch: Any) -> bool:
    """Whether a patch is of this kind."""
    return isinstance(patch, Mapping) and patch.get("resourceType") == "Parameters"


def path_patched(before: dict[str, Any], patch: Mapping[str, Any]) -> Any:
    """A resource with the operations applied. Raises ``InvalidTransaction`` that names one."""
    operations, budget = patch.get("parameter", []), Budget()
    if not isinstance(operations, list):
        raise InvalidTransaction.of("patch", "neither members to change nor steps")
    if len(operations) > STEPS_MAX:
        raise InvalidTransaction.of("patch", "{0}", too_many_steps(STEPS_MAX))
    top = _Place({"": deepcopy(before)}, "", None, before["resourceType"])
    for number, operation in enumerate(operations):
        try:
            _carry_out(top, operation, budget)
        except INPUT_ERRORS as error:
            raise InvalidTransaction(say("patch[{0}]: {1}", number, error)) from None
        except LookupError, ValueError, TypeError, AttributeError, RecursionError:
            raise InvalidTransaction(
                say("patch[{0}]: it does not fit the resource", number)
            ) from None
    return _without_empty(top.value)


def _carry_out(top: _Place, operation: Mapping[str, Any], budget: Budget) -> None:
    parts = {part["name"]: part for part in operation["part"]}
    if operation["name"] != "operation" or len(parts) < len(operation["part"]):
        raise ValueError
    kind = _said(parts["type"])[1]
    found = _places(parsed(_said(parts["path"])[1]), [top], budget)
    if kind in ("insert", "move"):
        _rearrange(found, parts)
    elif kind == "delete" and not found:
        return
    elif len(found) != 1:
        raise Invalid(say("its path finds {0} elements where one is needed", len(found)))
    elif kind == "add":
        _add(found[0].value, found[0].type, _said(parts["name"])[1], parts["value"])
    elif kind == "replace" and found[0].at is not None:
        _list_of(found)[found[0].at] = _made(parts["value"], found[0].type)
    elif kind == "replace":
        del found[0].holder[found[0].key]
        _add(found[0].holder, found[0].owner, found[0].name, parts["value"])
    elif kind == "delete" and found[0].at is not None:
        del _list_of(found)[found[0].at]
    elif kind == "delete" and found[0] is not top:
        del found[0].holder[found[0].key]
        found[0].holder.pop(f"_{found[0].key}", None)
    else:
        raise ValueError


def _list_of(found: Sequence[_Place]) -> list[Any]:
    """The one list in which all stand; one with extensions beside it would lose their order."""
    first = found[0]
    is_one = all(each.holder is first.holder and each.key == first.key for each in found)
    if first.at is None or not is_one or f"_{first.key}" in first.holder:
        raise ValueError
    listed: list[Any] = first.holder[first.key]
    return listed


def _rearrange(found: Sequence[_Place], parts: Mapping[str, Any]) -> None:
    listed = _list_of(found)
    if len(found) != len(listed):
        raise ValueError

    def index(name: str, last: int) -> int:
        return range(last + 1).index(int(_said(parts[name])[1]))

    if _said(parts["type"])[1] == "insert":
        listed.insert(index("index", len(listed)), _made(parts["value"], found[0].type))
    else:
        moved = listed.pop(index("source", len(listed) - 1))
        listed.insert(index("destination", len(listed)), moved)


def _said(part: Mapping[str, Any]) -> tuple[str, Any]:
    """The type and the value of a part that has one."""
    [(key, value)] = ((key, each) for key, each in part.items() if key.startswith("value"))
    return key.removeprefix("value"), value


def _made(part: Mapping[str, Any], type_: str) -> Any:
    """A part's value; that of a type without a name is put together from its parts."""
    if "part" not in part:
        return part["resource"] if "resource" in part else _said(part)[1]
    made: dict[str, Any] = {}
    for each in part["part"]:
        _add(made, type_, each["name"], each)
    return made


def _add(holder: dict[str, Any], owner: str, name: str, part: Mapping[str, Any]) -> None:
    ways = json_element_names(owner, name)
    if ways[1:]:  # a choice: the value's type says which
        if any(key in holder for key, _, _ in ways):
            raise ValueError
        ways = [way for way in ways if way[0] == name + _said(part)[0]]
    [(key, type_, many)] = ways
    if many:
        holder.setdefault(key, []).append(_made(part, type_))
    elif key in holder:
        raise ValueError
    else:
        holder[key] = _made(part, type_)


def _places(tree: Tree, focus: list[_Place], budget: Budget) -> list[_Place]:
    """Where a path leads. Raises ``ConfigError`` for what no patch needs."""
    budget.left -= 1 + len(focus)
    if budget.left < 0:
        raise too_many_steps(FORM_STEPS_MAX)
    match tree.kind, tree.name, tree.parts:
        case "path", _, (left, right):
            return _places(right, _places(left, focus, budget), budget)
        case "member", name, _:
            return [each for one in focus for each in _members(one, name)]
        case "operator", "[", (left, Tree(kind="literal", value=at)):
            return _places(left, focus, budget)[int(at) : int(at) + 1]
        case "function", "first" | "last", ():
            return focus[:1] if tree.name == "first" else focus[-1:]
        case "function", "ofType" | "as", (wanted,):
            return [each for each in focus if each.type.casefold() == wanted.name.casefold()]
        case "function", "extension", (Tree(kind="literal", value=url),):
            every = (each for one in focus for each in _members(one, "extension"))
            return [each for each in every if each.value.get("url") == url]
        case "function", "where", (condition,):
            return [each for each in focus if _fits(each, condition, budget)]
    raise Invalid(say("{0}() is not calculated here", tree.name[:64]))


def _fits(place: _Place, condition: Tree, budget: Budget) -> bool:
    raw = encode_json(place.value)
    budget.left -= len(raw) // 20
    return is_true_of(condition, json.loads(raw, parse_float=Decimal), budget)


def _members(one: _Place, name: str) -> Iterator[_Place]:
    if not one.key and name == one.type:
        yield one
        return
    ways = json_element_names(one.type, name)
    if not ways:  # or a slip in the path of ``delete`` would pass in silence
        raise Invalid(say("nothing is called {0}", repr(name[:64])))
    for key, type_, many in ways:
        if key in one.value:
            for at in range(len(one.value[key])) if many else (None,):
                yield _Place(one.value, key, at, type_, one.type, name)


def _without_empty(value: Any) -> Any:
    """FHIR has no empty object or list."""
    if isinstance(value, list):
        return [each for each in map(_without_empty, value) if each not in ({}, [])]
    if isinstance(value, dict):
        members = ((name, _without_empty(each)) for name, each in value.items())
        return {name: each for name, each in members if each not in ({}, [])}
    return value
