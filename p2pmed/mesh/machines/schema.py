"""A machine's types as its ledger records them, and what may change between two of them.

A ledger has one *agreed* schema for each machine, which moves on when every seat has announced
the same newer one. Until then newer code *narrows* what it writes to the agreed types, so old and
new seats store the same bytes. ``conflict`` names a change for which that cannot work.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from enum import Enum
from functools import lru_cache
from itertools import product
from typing import Annotated, Any, Final

import msgspec
from msgspec import inspect as types

VERSION_MAX: Final = 65_535


class Type(msgspec.Struct, frozen=True, array_like=True, omit_defaults=True):
    """An annotation, as far as it shows in JSON."""

    kind: str
    """``any``, ``union``, ``object``, ``tuple``, ``list``, ``dict``, ``value`` or a scalar."""
    parts: tuple[Part, ...] = ()
    value: str | int | None = None
    """Of a literal, of an enum's member, or the tag of an object."""


class Part(msgspec.Struct, frozen=True, array_like=True):
    """A field, an argument, an element or an alternative."""

    name: str
    type: Type
    has_default: bool = False


class Schema(msgspec.Struct, frozen=True, array_like=True):
    """The types of one machine; a command's are its arguments and its result."""

    version: Annotated[int, msgspec.Meta(ge=1, le=VERSION_MAX)]
    rows: Type
    commands: dict[str, tuple[Type, Type]]


_ANY: Final = Type("any")
_SCALARS: Final[dict[str, tuple[type, ...]]] = {
    "int": (int,),
    "float": (int, float),
    "bool": (bool,),
    "none": (type(None),),
}
"""What JSON has for them; every other scalar is a text."""


@lru_cache(maxsize=32)
def read_schema(raw: bytes) -> Schema:
    """The schema in a ledger's row."""
    return msgspec.json.decode(raw, type=Schema)


def type_of(annotation: Any) -> Type:
    """Describe an annotation."""
    try:
        return _describe(types.type_info(annotation), ())
    except TypeError:
        return _ANY  # msgspec does not support it, which each call that uses it is told


def _describe(info: Any, within: tuple[type, ...]) -> Type:
    def one(kind: str, *infos: Any) -> Type:
        return Type(kind, tuple(Part("", _describe(each, within)) for each in infos))

    match info:
        case types.Metadata():
            return _describe(info.type, within)
        case types.UnionType():
            return one("union", *info.types)
        case types.LiteralType() | types.EnumType():
            found = info.values if isinstance(info, types.LiteralType) else info.cls
            values = (each.value if isinstance(each, Enum) else each for each in found)
            return Type("union", tuple(Part("", Type("value", value=each)) for each in values))
        case types.TupleType():
            return one("tuple", *info.item_types)
        case types.CollectionType():
            return one("list", info.item_type)
        case types.DictType():
            return one("dict", info.value_type)
        case types.AnyType() | types.CustomType() | types.RawType():
            return _ANY
    if not hasattr(info, "fields"):
        name = type(info).__name__.removesuffix("Type").lower()
        return Type("bytes" if name in ("bytearray", "memoryview") else name)
    is_array = isinstance(info, types.NamedTupleType) or getattr(info, "array_like", False)
    tag = getattr(info, "tag", None)
    if info.cls in within:
        return Type("again", value=within[::-1].index(info.cls))
    inner = (*within, info.cls)
    parts = [Part(f.encode_name, _describe(f.type, inner), not f.required) for f in info.fields]
    if tag is not None:
        parts.insert(0, Part(info.tag_field, Type("value", value=tag)))
    return Type("tuple" if is_array else "object", tuple(parts))


def _options(type_: Type) -> Iterator[Type]:
    if type_.kind != "union":
        yield type_
        return
    for part in type_.parts:
        yield from _options(part.type)


# --- changes ----------------------------------------------------------------------------------


def conflict(old: Schema, new: Schema) -> str:
    """The first change from ``old`` to ``new`` that cannot work, in words; empty if none."""
    if gone := sorted(old.commands.keys() - new.commands.keys()):
        return f"the command `{gone[0]}` is missing"
    if new.version != old.version:
        is_older = new.version < old.version
        return f"it has version {new.version}, and the network {old.version}" if is_older else ""
    pairs = [("rows", old.rows, new.rows)]
    for name, (takes, gives) in old.commands.items():
        pairs.append((f"{name}()", takes, new.commands[name][0]))
        pairs.append((f"{name}() result", gives, new.commands[name][1]))
    return next(filter(None, (type_conflict(*pair) for pair in pairs)), "")


def can_follow(own: bytes, theirs: bytes) -> bool:
    """Whether a class with the schema ``own`` can run all calls of one with the other, in full."""
    older, newer = read_schema(theirs), read_schema(own)
    return older.version == newer.version and not conflict(older, newer)


def type_conflict(where: str, old: Type, new: Type) -> str:
    """Why not every value of ``old`` is one of ``new``."""
    if old == new or "any" in (old.kind, new.kind):
        return ""  # what a value without an annotation holds, only the rows can show
    for was in _options(old):
        alike = [now for now in _options(new) if now.kind == was.kind != "value"]
        faults = [_conflict_in_parts(where, was, now) for now in alike]
        if faults and all(faults):
            return faults[0]
        if not faults and not _is_widened(was, new):
            shown = repr(was.value) if was.kind == "value" else was.kind
            return f"`{where}` no longer takes {shown}"
    return ""


def unknown_field(own: Type, newer: Type) -> str:
    """The path of a field that ``newer`` has and ``own`` lacks, with a leading dot; else empty."""
    for mine, theirs in product(_options(own), _options(newer)):
        if mine.kind != theirs.kind or _conflict_in_parts("", mine, theirs):
            continue  # another alternative
        known = {part.name or at: part.type for at, part in enumerate(mine.parts)}
        for at, part in enumerate(theirs.parts):
            inner, name = known.get(part.name or at), f".{part.name}" if part.name else ""
            if inner is None:
                return name or f".{at}"
            if path := unknown_field(inner, part.type):
                return name + path
    return ""


def _is_widened(was: Type, new: Type) -> bool:
    if was.kind == "value":
        return fits(was.value, new)
    return was.kind == "int" and any(now.kind == "float" for now in _options(new))


def _conflict_in_parts(where: str, old: Type, new: Type) -> str:
    names = [part.name for part in new.parts]
    left = dict(enumerate(new.parts))
    for place, was in enumerate(old.parts):
        named = names.index(was.name) if was.name and was.name in names else None
        at = named if old.kind == "object" else place
        path = f"{where}.{was.name}" if was.name else where
        if at is None or at not in left:
            return f"`{path}` is missing"
        if named not in (None, at):
            return f"`{path}` has moved"
        if fault := type_conflict(path, was.type, left.pop(at).type):
            return fault
    added = [part.name or str(at) for at, part in left.items() if not part.has_default]
    return f"`{where}.{added[0]}` is new and has no default" if added else ""


# --- values -----------------------------------------------------------------------------------


def narrow(raw: bytes, type_: Type) -> bytes:
    """JSON without the fields and arguments that ``type_`` does not have."""
    return msgspec.json.encode(_narrow(_spread(raw), type_, ()))


def _spread(raw: bytes | msgspec.Raw) -> Any:
    """Objects and arrays opened, scalars as they are spelt, all in their order."""
    first = bytes(memoryview(raw)[:1])
    if first == b"{":
        members = msgspec.json.decode(raw, type=dict[str, msgspec.Raw])
        return {name: _spread(each) for name, each in members.items()}
    if first == b"[":
        return [_spread(each) for each in msgspec.json.decode(raw, type=list[msgspec.Raw])]
    return msgspec.Raw(raw) if isinstance(raw, bytes) else raw


def _narrow(value: Any, type_: Type, within: tuple[Type, ...]) -> Any:
    if isinstance(value, msgspec.Raw):
        return value
    found, within = _option_for(msgspec.json.decode(msgspec.json.encode(value)), type_, within)
    if found is None or found.kind == "any":
        return value
    if isinstance(value, list):
        pairs = zip(value, _element_types(found, value), strict=False)
        return [_narrow(each, inner, within) for each, inner in pairs]
    names = value if found.kind == "dict" else [p.name for p in found.parts if p.name in value]
    return {name: _narrow(value[name], _field_type(found, name) or _ANY, within) for name in names}


def fits(value: Any, type_: Type, within: tuple[Type, ...] = ()) -> bool:
    """Whether code with this type understands all of a plain JSON value."""
    found, within = _option_for(value, type_, within)
    if found is None or found.kind == "any" or not isinstance(value, dict | list):
        return found is not None
    if isinstance(value, dict):
        inners = [_field_type(found, name) for name in value]
        value = list(value.values())
    else:
        inners = [*_element_types(found, value)]
    pairs = zip(value, inners, strict=False)
    return len(value) <= len(inners) and all(
        inner is not None and fits(each, inner, within) for each, inner in pairs
    )


def _element_types(type_: Type, value: Sequence[Any]) -> list[Type]:
    inner = [part.type for part in type_.parts]
    return inner * len(value) if type_.kind == "list" else inner


def _field_type(type_: Type, name: str) -> Type | None:
    return next((p.type for p in type_.parts if type_.kind == "dict" or p.name == name), None)


def _option_for(
    value: Any, type_: Type, within: tuple[Type, ...]
) -> tuple[Type | None, tuple[Type, ...]]:
    """The alternative that a plain JSON value belongs to, and the classes around its parts."""
    for option in _options(type_):
        found, around = option, within
        if option.kind == "again":
            at = len(within) - 1 - int(option.value or 0)
            found, around = within[at], within[:at]
        if _is_of(value, found):
            is_class = found.kind in ("object", "tuple") and any(p.name for p in found.parts)
            return found, (*around, found) if is_class else around
    return None, within


def _is_of(value: Any, type_: Type) -> bool:
    kind = type_.kind
    if kind in ("any", "value"):
        return kind == "any" or value == type_.value
    if not isinstance(value, dict | list):
        is_scalar = kind not in ("object", "dict", "tuple", "list")
        return is_scalar and type(value) in _SCALARS.get(kind, (str,))
    if kind not in (("object", "dict") if isinstance(value, dict) else ("tuple", "list")):
        return False
    tag = type_.parts[0] if kind in ("object", "tuple") and type_.parts else None
    if tag is None or tag.type.kind != "value":
        return True
    given = [value.get(tag.name)] if isinstance(value, dict) else value[:1]
    return given == [tag.type.value]
