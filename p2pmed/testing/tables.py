"""Every map and queue of a node, found by walking from object to object.

A list of tables written by hand lacks the one that somebody adds tomorrow, and that is the one that
grows. So they are found, and ``bounds.py`` has to know a cap for each.

Rule: what can grow is what counts: dicts, lists, sets, deques and byte arrays that our own objects
hold. A frozen value is as large as on the day it was made; whoever keeps many is counted.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable, Iterator
from functools import cache
from itertools import islice
from typing import Any, Final

from p2pmed.values import Value
from p2pmed.wire.codec import Wire

LOOKED_MAX: Final = 16
"""Of what one table holds, so many are looked into: they are alike."""
PLAIN: Final = (str, bytes, int, float, bool, type(None), type)
TABLES: Final = (dict, list, set, deque, bytearray)


def tables(root: object) -> Iterator[tuple[str, int]]:
    """Name and size of each table that ``root`` reaches: ``gossip.tree.Tree.relayed``.

    A table in a table has the outer one's name and ``[]``. Objects of the simulator are none of the
    node's.
    """
    seen: set[int] = set()
    ahead: list[tuple[str, Any]] = [("", root)]
    while ahead:
        name, thing = ahead.pop()
        if id(thing) in seen:
            continue
        seen.add(id(thing))
        shape = _shape(thing.__class__)
        if shape.table:
            yield name, len(thing)
            within: Iterable[Any] = thing.values() if isinstance(thing, dict) else thing
            inside = f"{name}[]"
            ahead += [(inside, each) for each in islice(within, LOOKED_MAX) if _leads_on(each)]
        elif isinstance(thing, tuple):
            ahead += [(name, each) for each in islice(thing, LOOKED_MAX) if _leads_on(each)]
        elif shape.place:
            held = [(name, getattr(thing, name, None)) for name in shape.slots]
            held += getattr(thing, "__dict__", {}).items()
            ahead += [(f"{shape.place}.{name}", each) for name, each in held if _leads_on(each)]


class _Shape(Value):
    """What is to be looked at in the objects of one type."""

    leads_on: bool
    """Whether a table may be in it, or it is one."""
    table: bool = False
    place: str = ""
    """Module and class, if its objects are the node's own and can grow."""
    slots: tuple[str, ...] = ()


def _leads_on(thing: Any) -> bool:
    return _shape(thing.__class__).leads_on


@cache
def _shape(kind: type) -> _Shape:
    if issubclass(kind, PLAIN):
        return _Shape(leads_on=False)
    if issubclass(kind, TABLES) or issubclass(kind, tuple):
        return _Shape(leads_on=True, table=not issubclass(kind, tuple))
    package, _, module = kind.__module__.partition(".")
    if package != "p2pmed" or module.startswith("testing") or issubclass(kind, Value | Wire):
        return _Shape(leads_on=False)
    slots = [name for each in kind.__mro__ for name in each.__dict__.get("__slots__", ())]
    return _Shape(leads_on=True, place=f"{module}.{kind.__name__}", slots=tuple(slots))
