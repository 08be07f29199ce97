"""Builds the context that a function's service gets in place of the whole node.

A context has the members of one protocol, the function's own service, and what the function names
in ``needs``. Anything else raises ``AttributeError``. Members are looked up on each use, so two
services may need each other. This keeps dependencies visible; it is no security boundary.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import cache
from operator import attrgetter
from typing import Any, Final

from p2pmed.functions.function import Function
from p2pmed.functions.hooks import load
from p2pmed.node.bundled import RECORDS

PROTOCOLS: Final = {
    "records": RECORDS,
    "machine": "p2pmed.node.ports:Operator",
}
"""By the value of ``Function.context``."""


class Context:
    """One function's view of its node."""

    __slots__ = ("__find", "__function", "_whole")

    def __init__(self, node: object, function: Function, find: Callable[[str], Any]) -> None:
        self._whole = node
        self.__function = function
        self.__find = find

    def __getattr__(self, name: str) -> Any:
        function = self.__function
        if name in function.needs or name in function.attributes:
            return self.__find(name)
        if name in members(function.context):
            return getattr(self._whole, name)  # its property failed: raise the real error
        raise AttributeError(f"{function.service} uses {name!r}, which is not in its `needs`")


@cache
def members(context: str) -> frozenset[str]:
    """Names that a context offers without ``needs``."""
    return frozenset(
        name
        for each in load(PROTOCOLS[context]).__mro__
        for name in (*vars(each), *vars(each).get("__annotations__", ()))
        if not name.startswith("_")
    )


@cache
def context_class(context: str) -> type[Context]:
    """A ``Context`` with a property for each member, which is faster than ``__getattr__``."""
    passed = {name: property(attrgetter(f"_whole.{name}")) for name in members(context)}
    return type(load(PROTOCOLS[context]).__name__, (Context,), {"__slots__": (), **passed})
