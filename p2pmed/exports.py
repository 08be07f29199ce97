"""Public names of a package, imported when first used so that importing the package is cheap."""

from __future__ import annotations

import gc
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext
from functools import cache, partial
from importlib import import_module
from types import CodeType, ModuleType
from typing import Any, Final

MANY_MODULES: Final = 50
_FROZEN: Final[set[bool]] = set()
BUNDLED: Final[dict[str, str]] = {}
"""The packages of the applications that ship with p2pmed, by name. ``_bundle.py`` fills it."""


def running_version() -> str:
    """``p2pmed.__version__``, for the modules below the package, which must not import it."""
    return str(sys.modules["p2pmed"].__version__)


def _has_frozen() -> bool:
    """A yes is remembered: to count the frozen objects takes as long as thirty imports."""
    if not _FROZEN and gc.get_freeze_count():
        _FROZEN.add(True)
    return bool(_FROZEN)


@contextmanager
def collector_paused() -> Iterator[bool]:
    """Look for no garbage during a block without ``await``; gives whether the collector was on."""
    collects = gc.isenabled()
    if collects:  # else another thread may be about to turn it on again
        gc.disable()
    try:
        yield collects
    finally:
        if collects:
            gc.enable()


@contextmanager
def loading(*, freezes: bool = False) -> Iterator[None]:
    """Look for no garbage while the block imports: what that makes stays.

    Searching it would be a tenth of a start. After many modules it is therefore moved unsearched to
    the oldest generation, unless the program has frozen objects of its own. With ``freezes`` all
    that exists is never searched again, so no secret may have been read yet.
    """
    before = len(sys.modules)
    with collector_paused() as collects:
        try:
            yield
        finally:
            if freezes:
                gc.freeze()
                _FROZEN.add(True)
            elif collects and len(sys.modules) - before >= MANY_MODULES and not _has_frozen():
                gc.freeze()
                gc.unfreeze()


def imported(name: str) -> ModuleType:
    """Import a module by name, pausing the garbage collector for speed while it first loads."""
    with nullcontext() if name in sys.modules else loading():
        return import_module(name)


def _imports_in(code: CodeType) -> dict[str, tuple[str, str]]:
    """The module and the name behind each name that compiled code imports with ``from``."""
    import dis

    found, module, name = {}, "", ""
    for each in dis.get_instructions(code):
        if each.opname == "IMPORT_NAME":
            module = each.argval
        elif each.opname == "IMPORT_FROM":
            name = each.argval
        elif each.opname == "STORE_NAME" and name:
            found[each.argval], name = (module, name), ""
    return found


def lazy_exports(package: dict[str, Any], **modules: str) -> Callable[[str], Any]:
    """A ``__getattr__`` for the package with these globals.

    It provides each name of ``__all__`` as the package imports it under ``if TYPE_CHECKING``, so
    programs get exactly what type checkers see. The package itself must call this.
    ``modules`` has the real module of each name that type checkers take from a stub.
    """
    code = sys._getframe(1).f_code  # a frozen program has no source to read them from
    origins = cache(partial(_imports_in, code))

    def get(name: str) -> Any:
        if name not in package["__all__"]:
            raise AttributeError(f"module {package['__name__']!r} has no attribute {name!r}")
        module, own = (modules[name], name) if name in modules else origins()[name]
        package[name] = getattr(imported(module), own)
        return package[name]

    return get
