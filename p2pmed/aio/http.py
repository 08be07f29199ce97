"""aiohttp, imported when a socket needs it: it is a sixth of a command on a stopped home."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from p2pmed.exports import imported

__all__ = ["aiohttp", "web"]


class _AtFirstUse:
    """Stands for a module, which it imports when one of its names is asked for."""

    def __init__(self, module: str) -> None:
        self._module = module

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):  # tools that inspect objects ask for such names
            raise AttributeError(name)
        return getattr(imported(self._module), name)


if TYPE_CHECKING:
    import aiohttp
    from aiohttp import web
else:
    aiohttp, web = _AtFirstUse("aiohttp"), _AtFirstUse("aiohttp.web")
