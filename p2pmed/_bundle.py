"""The thin top: it tells the library which applications ship with it, and types them for programs.

Only ``p2pmed/__init__.py`` imports it. At run time the names below are the library's own objects;
a type checker sees them with the services that medicine gives a node, such as ``node.patients``.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from p2pmed.exports import BUNDLED

BUNDLED.update(app="p2pmed.app", medical="p2pmed.medical", county="p2pmed.county")

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine
    from contextlib import AbstractAsyncContextManager
    from typing import Any, ParamSpec

    from p2pmed.app.web.pages.frame import Frame
    from p2pmed.app.web.pages.site import Site
    from p2pmed.medical.node_types import Node
    from p2pmed.node import application, node
    from p2pmed.node.joining import join as joining
    from p2pmed.node.joining import node_thread

    __all__ = ["Application", "Node", "NodeThread", "connect", "join", "open_node"]

    P = ParamSpec("P")

    def _as_block[**P](
        opening: Callable[P, AbstractAsyncContextManager[node.Node]],
    ) -> Callable[P, AbstractAsyncContextManager[Node]]: ...

    def _as_call[**P](
        opening: Callable[P, AbstractAsyncContextManager[node.Node]],
    ) -> Callable[P, Coroutine[Any, Any, Node]]: ...

    open_node = _as_block(node.open_node)
    """Run a node from an enrolled data directory, until the ``async with`` block ends."""
    connect = _as_call(node.open_node)
    """Open the node in the folder ``home``, and keep it open until ``node.close()``."""
    join = _as_block(joining.join)
    """Join a network, and run this device's node until the ``async with`` block ends."""

    class Application(application.Application[Node]):
        """The hooks by which a program takes part in a node's life."""

        def frame(self, site: Site[Node]) -> Frame | None:
            """What every page has, such as menus; a node takes the first that is not ``None``."""

        def pages(self, site: Site[Node]) -> None:
            """Add pages, before those of the program's functions."""

    class NodeThread(node_thread.NodeThread[Node]):
        """Runs ``join(...)`` or ``open_node(...)`` in a background thread, until ``close``."""
