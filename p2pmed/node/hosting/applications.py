"""Checks an application's functions when its node opens, and contains their faults afterwards.

Hooks are named as text and load late, so without this check a misspelt erasure hook would first
show when a patient is erased.
"""

from __future__ import annotations

import asyncio
import inspect
import logging
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from operator import attrgetter
from typing import Any

from p2pmed.errors import ConfigError, StorageError, traceback_places
from p2pmed.functions.function import Function
from p2pmed.functions.hooks import TimelineSource, load
from p2pmed.functions.views import View
from p2pmed.ledger.transaction import Entry
from p2pmed.node.functions import all_functions
from p2pmed.node.hosting.services import PROTOCOLS
from p2pmed.sentences import say

log = logging.getLogger("p2pmed.node.applications")

TUPLES = ("aliases", "needs", "kinds", "tasks", "hears", "pages", "views", "local")


def checked(declared: Iterable[Function], *, medicine: bool) -> tuple[Function, ...]:
    """The functions without repeats. Raises ``ConfigError`` for the first wrong declaration."""
    functions: list[Function] = []
    for each in declared:
        if each not in functions:  # an entry point and ``functions=`` may both name one
            functions.append(each)
    services = {name: each for each in functions for name in each.attributes}
    owners: dict[str, Function] = {}
    for function in functions:
        for field, fault in _faults(function, services):
            raise _wrong(function, field, fault)
        for _, why in function.faulty_acts().values():
            log.warning("%s", why)
        for name in (*function.attributes, *(each.operation for each in function.acts())):
            if owners.setdefault(name, function) is not function:
                raise _wrong(function, name, f"{owners[name].service} has this name too")
    for own in all_functions(medicine=medicine) if functions else ():
        names = set(own.attributes)
        if any(own.name == each.name for each in functions):
            names |= {each.operation for each in own.acts()}
        for name in sorted(names & owners.keys()):
            # No refusal: a later p2pmed may take a name that an application already has.
            log.warning("%s: p2pmed has the name %r too, and yields it", owners[name].service, name)
    if any(each.views for each in functions):
        _check_view_names((*all_functions(medicine=medicine), *functions))
    return tuple(functions)


def _check_view_names(functions: Iterable[Function]) -> None:
    """Raise ``ConfigError`` if two views in one database share their name, or that of a table."""
    owners: dict[tuple[bool, str], tuple[View, str]] = {}
    for function in functions:
        for hook in function.views:
            view = load(hook)
            tables = (*view.tables, *dict(view.derived), *dict(view.terms))
            for name in (f"view {view.name!r}", *(f"table {each.lower()!r}" for each in tables)):
                first, where = owners.setdefault((view.is_public, name), (view, hook))
                if first is not view:
                    raise _wrong(function, "views", f"{where} has the {name} too")


def check_timeline_types(functions: Iterable[Function], is_known: Callable[[str], bool]) -> None:
    """Raise ``ConfigError`` if a timeline hook names a transaction type that nobody registered."""
    for function in functions:
        for kind in sorted(load(function.timeline).kinds) if function.timeline else ():
            if not is_known(kind):
                raise _wrong(function, "timeline", f"no transaction type is called {kind!r}")


def contained(receive: Callable[[Sequence[Entry]], None]) -> Callable[[Sequence[Entry]], None]:
    """Wrap an application's ``hears`` hook, so that an error is logged and the node goes on."""

    def heard(entries: Sequence[Entry]) -> None:
        try:
            receive(entries)
        except StorageError:
            raise
        except Exception as error:
            log.error(
                "a `hears` hook failed: %s at %s", type(error).__name__, traceback_places(error)
            )

    return heard


def log_failure(task: asyncio.Task[None]) -> None:
    """Log a background task that ended by an error; its message may name a patient, and is left."""
    if not task.cancelled() and (error := task.exception()):
        log.error(
            "a background task failed: %s at %s", type(error).__name__, traceback_places(error)
        )


def _wrong(function: Function, field: str, fault: str) -> ConfigError:
    """For the application's programmer; ``fault`` is not translated."""
    return ConfigError(say("{0}: {1}", f"Function {function.name!r}, {field}", fault))


def _faults(function: Function, services: Mapping[str, Function]) -> Iterator[tuple[str, str]]:
    """Each wrong field, with what is wrong. Later checks assume that earlier ones passed."""
    for field in TUPLES:
        if isinstance(value := getattr(function, field), str):
            yield field, f"expected a tuple: ({value!r},)"
    if function.context not in ("desk", *PROTOCOLS):
        yield "context", "expected 'desk' or 'records'"
    for module in function.kinds:
        _loaded(function, "kinds", f"{module}:KINDS")
    for module in function.local:
        _loaded(function, "local", f"{module}:__name__")
    for field, expected in (("views", View), ("timeline", TimelineSource)):
        for name in _names(function, field):
            if not isinstance(_loaded(function, field, name), expected):
                yield field, f"{name} is not a {expected.__name__}"
    for field in ("erase", "unfinished", "pages"):
        for name in _names(function, field):
            hook = _loaded(function, field, name)
            if hook is not None and not _is_plain(hook):
                yield field, f"{name} must be a function, without `async`"
    service = _loaded(function, "service", function.service)
    for operation in function.acts() if function.local else ():
        if not (operation.changes or operation.reads):
            yield (
                "local",
                f"give {operation.method} `does=...` if it changes rows, else `reads=True`",
            )
    for field in ("tasks", "hears"):
        for name in getattr(function, field):
            try:
                method = attrgetter(name)(service)
            except AttributeError:
                if "." not in name:  # a part of the service exists only once that is built
                    yield field, f"{function.service} has no method {name!r}"
                continue
            if field == "hears" and not _is_plain(method):
                yield field, f"{name} must be a method without `async`"
            if field == "tasks" and _is_plain(inspect.unwrap(method)):
                yield field, f"{name} must be an `async` method"
    given = function.needs if function.context == "desk" else ()
    try:
        inspect.signature(service).bind(None, **dict.fromkeys(given))
    except TypeError as error:
        yield "needs", f"{function.service} is given its context and {given}: {error}"
    if _needs_itself(function, services):
        yield "needs", "they lead back to this function; context='records' allows that"


def _names(function: Function, field: str) -> tuple[Any, ...]:
    value = getattr(function, field)
    return tuple(value) if isinstance(value, tuple | list) else (value,) if value else ()


def _is_plain(hook: object) -> bool:
    return callable(hook) and not inspect.iscoroutinefunction(hook)


def _loaded(function: Function, field: str, name: object) -> Any:
    """What a hook names; ``None`` for pages whose extra is not installed."""
    if not isinstance(name, str) or ":" not in name:
        raise _wrong(function, field, "expected text such as 'package.module:name'")
    try:
        return load(name)
    except (ImportError, AttributeError) as error:
        missing = error.name if isinstance(error, ModuleNotFoundError) else None
        if field == "pages" and missing in ("aiohttp", "jinja2", "markupsafe"):
            return None
        raise _wrong(function, field, f"cannot load {name}: {error}") from error


def _needs_itself(function: Function, services: Mapping[str, Function]) -> bool:
    """Whether building its service would never end: services beside a ``Desk`` are built first."""
    reached = [function]
    for each in reached:
        for name in each.needs if each.context == "desk" else ():
            if services.get(name) is function:
                return True
            if name in services and services[name] not in reached:
                reached.append(services[name])
    return False
