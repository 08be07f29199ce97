"""Public names of a package, imported when first used so that importing the package is cheap."""

from __future__ import annotations

import gc
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext
from functools import cache
from importlib import import_module
from itertools import chain
from types import ModuleType
from typing import Any, Final

MANY_MODULES: Final = 50


@contextmanager
def loading() -> Iterator[None]:
    """Look for no garbage while the block imports: what that makes stays.

    Searching it would be a tenth of a start. After many modules it is therefore moved unsearched to
    the oldest generation, unless the program has frozen objects of its own.
    """
    collects, before = gc.isenabled(), len(sys.modules)
    gc.disable()
    try:
        yield
    finally:
        if collects:
            if len(sys.modules) - before >= MANY_MODULES and not gc.get_freeze_count():
                gc.freeze()
                gc.unfreeze()
            gc.enable()


def imported(name: str) -> ModuleType:
    """Import a module by name, pausing the garbage collector for speed while it first loads."""
    with nullcontext() if name in sys.modules else loading():
        return import_module(name)


def on_demand(package: dict[str, Any]) -> Callable[[str], Any]:
    """A ``__getattr__`` for the package with these globals.

    It provides each name of ``__all__`` as the package imports it under ``if TYPE_CHECKING``, so
    programs get exactly what type checkers see.
    """

    @cache
    def origins() -> dict[str, tuple[str, str]]:
        import ast

        source = package["__loader__"].get_source(package["__name__"])
        guarded = (each.body for each in ast.parse(source).body if isinstance(each, ast.If))
        return {
            alias.asname or alias.name: (node.module or "", alias.name)
            for node in chain.from_iterable(guarded)
            if isinstance(node, ast.ImportFrom)
            for alias in node.names
        }

    def get(name: str) -> Any:
        if name not in package["__all__"]:
            raise AttributeError(f"module {package['__name__']!r} has no attribute {name!r}")
        module, own = origins()[name]
        package[name] = getattr(imported(module), own)
        return package[name]

    return get
