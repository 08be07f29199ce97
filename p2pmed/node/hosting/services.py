"""Builds each function's service at first use, with its context and the services that it needs."""

from __future__ import annotations

import asyncio
from annotationlib import Format, get_annotations
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Sequence
from contextlib import suppress
from functools import cache, partial
from operator import attrgetter
from typing import TYPE_CHECKING, Any, Final, cast

from p2pmed.errors import NotFound
from p2pmed.functions.function import Function
from p2pmed.functions.hooks import load
from p2pmed.functions.local import LocalTable
from p2pmed.functions.program_arguments import check_public_methods
from p2pmed.node.functions import all_functions, not_offered
from p2pmed.node.hosting.bundled import RECORDS
from p2pmed.node.requests import ServiceHost
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.ledger.transaction import Entry
    from p2pmed.node.node import Node

LOOK_S: Final = 60.0
"""Between looks at the tables of ``Function.woken_by``."""


class Services:
    """The services of one node: p2pmed's own (``built_in``), and those of the program."""

    def __init__(self, node: Node, attributes: frozenset[str]) -> None:
        self._node = node
        self._attributes: Final = attributes
        self.built_in = tuple(all_functions(medicine=node.has_medicine))
        self._own = {name: each for each in self.built_in for name in each.attributes}
        # A program that has taken a built-in's name hides it, but not from built-in services.
        self._named = self._own | {n: each for each in node.functions for n in each.attributes}
        self._built: dict[Function, Any] = {}
        self._hosts: list[ServiceHost] = []
        self._used = defaultdict[Function, asyncio.Event](asyncio.Event)
        self._offered: tuple[object, tuple[Function, ...]] | None = None

    def attribute(self, name: str) -> Any:
        """The service that is ``node.<name>``, or ``None``."""
        function = self._own.get(name)
        return self.of(function) if function and name in self._attributes else None

    def attribute_names(self) -> set[str]:
        """The names for which ``attribute`` has a service."""
        return self._own.keys() & self._attributes

    def of(self, function: Function) -> Any:
        """A function's service. One that ``Node`` declares is kept there, as an attribute."""
        name = function.attribute
        is_attribute = name in self._attributes and self._own.get(name) is function
        built: dict[Any, Any] = vars(self._node) if is_attribute else self._built
        key = name if is_attribute else function
        if key not in built:
            given = function.needs if function.context == "desk" else ()
            needed = {each: self._needed(function, each) for each in given}
            if function not in self._node.functions:
                check_public_methods(cast("type", function.load()))
            built[key] = function.load()(self.context_of(function), **needed)
            self._hosts.append(ServiceHost(self._node, function, built[key]))
            built |= dict.fromkeys(function.aliases if is_attribute else (), built[key])
            self._used[function].set()
        return built[key]

    def context_of(self, function: Function) -> Any:
        if function.context == "desk":
            return self._node.desk
        find = partial(self._needed, function)
        return context_class(function.context)(self._node, function, find)

    def _needed(self, function: Function, name: str) -> Any:
        is_built_in = function not in self._node.functions
        if needed := (is_built_in and self._own.get(name)) or self._named.get(name):
            return self.of(needed)
        if is_built_in and hasattr(self._node, name):  # a part of the node, such as ``events``
            return getattr(self._node, name)
        raise NotFound(
            say("no function has a service called {0}", repr(name)), hint=function.service
        )

    def hooks(self, hook: str, functions: Iterable[Function]) -> list[Any]:
        """The methods that ``functions`` name for one hook."""
        return [self._hook(hook, each, name) for each in functions for name in getattr(each, hook)]

    def _hook(self, hook: str, function: Function, name: str) -> Any:
        if ":" in name:
            return partial(load(name), self.context_of(function))
        if not function.woken_by:
            return attrgetter(name)(self.of(function))
        late: Callable[..., Any] = (
            self._run_when_needed if hook == "tasks" else self._announce_if_built
        )
        return partial(late, function, name)

    async def _run_when_needed(self, function: Function, method: str) -> None:
        used = self._used[function]
        while not used.is_set() and not await self._has_rows(function):
            with suppress(TimeoutError):
                # ``wait_for`` loses a cancellation that comes together with the first use.
                async with asyncio.timeout(LOOK_S):
                    await used.wait()
        await attrgetter(method)(self.of(function))()

    def _announce_if_built(self, function: Function, method: str, entries: Sequence[Entry]) -> None:
        if self._used[function].is_set():
            attrgetter(method)(self.of(function))(entries)

    async def _has_rows(self, function: Function) -> bool:
        await self._node.catch_up()
        disk, state = self._node.desk.disk, self._node.state()
        return any(
            any(table.rows(disk) if isinstance(table, LocalTable) else table.scan(state))
            for table in map(load, function.woken_by)
        )

    def named(self, name: str) -> Any:
        """See ``Node.service``."""
        function = self._named.get(name)
        if function is None:
            if (found := getattr(self._node, name, None)) is not None:
                return found
            commands = [each for each in self._named.values() if each.name == name]
            if len(set(commands)) != 1:
                raise NotFound(say("no function has a service called {0}", repr(name)))
            function = commands[0]
        return self.serving(function)

    def built_in_named(self, name: str) -> Any:
        """p2pmed's own service of this name, also where an application has taken the name."""
        return self.serving(self._own[name])

    def serving(self, function: Function) -> Any:
        """A function's service. Raises ``ConfigError`` if this place does not offer it."""
        if function not in self._node.functions and not self._is_offered(function):
            raise not_offered(function.name)
        return self.of(function)

    def offered(self) -> tuple[Function, ...]:
        """See ``Node.offered``."""
        requested = self._roles(), self._node.desk.settings.functions
        if self._offered is None or self._offered[0] != requested:
            served = (each for each in self.built_in if each.is_served)
            self._offered = requested, tuple(each for each in served if each.is_offered(*requested))
        return (*self._offered[1], *self._node.functions)

    def _is_offered(self, function: Function) -> bool:
        return function.is_offered(self._roles(), self._node.desk.settings.functions)

    def _roles(self) -> Collection[str]:
        core = self._node.inner.core
        own = core.trust.opener(core.identity.chain, core.me)
        return own.roles if own else ()


def missing_attribute(node: Node, name: str) -> Any:
    """``node.<name>`` before it is built, or under an earlier name. Raises ``AttributeError``."""
    known = vars(node)
    if name in known.get("lazy", ()):
        return known.setdefault(name, node.lazy[name]())
    if "services" in known and (service := node.services.attribute(name)) is not None:
        return service
    without = "" if known.get("has_medicine", True) else " without medicine"
    raise AttributeError(f"{type(node).__name__!r} object{without} has no attribute {name!r}")


# --- builds the context that a function's service gets in place of the whole node -------------
# A context has the members of one protocol, the function's own service, and what the function names
# in `needs`. Anything else raises `AttributeError`. Members are looked up on each use, so two
# services may need each other. This keeps dependencies visible; it is no security boundary.

PROTOCOLS: Final = {
    "records": RECORDS,
    "machine": "p2pmed.node.ports:OperatorPort",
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
        for name in (*vars(each), *get_annotations(each, format=Format.FORWARDREF))
        if not name.startswith("_")
    )


@cache
def context_class(context: str) -> type[Context]:
    """A ``Context`` with a property for each member, which is faster than ``__getattr__``."""
    passed = {name: property(attrgetter(f"_whole.{name}")) for name in members(context)}
    return type(load(PROTOCOLS[context]).__name__, (Context,), {"__slots__": (), **passed})
