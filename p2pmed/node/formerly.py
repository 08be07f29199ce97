"""What version 0.1.0 had on the node itself: it works as it did, and its parts warn.

A type checker does not see the node's own parts here, because they are no promise.
"""

from __future__ import annotations

import warnings
from collections import deque
from collections.abc import Collection
from typing import TYPE_CHECKING, Any, Final

from p2pmed.node.core import events as node_events

if TYPE_CHECKING:
    from p2pmed.node.core.replica import Replica
    from p2pmed.node.inner import Inner

MOVED: Final = ("replica", "shell", "waiters", "world")


class Formerly:
    """The part of ``Node`` that hands on to ``node.inner``."""

    inner: Inner

    if not TYPE_CHECKING:

        def __getattr__(self, name: str) -> Any:
            if name not in MOVED:
                raise AttributeError(f"{type(self).__name__!r} object has no attribute {name!r}")
            text = f"node.{name} is p2pmed's own, and may change: node.inner.{name}"
            warnings.warn(text, DeprecationWarning, stacklevel=2)
            return getattr(self.inner, name)

    @property
    def alarms(self) -> deque[node_events.Alarm]:
        """The latest alarms, the newest last."""
        return self.inner.news.alarms

    def on_notice(self, notice: node_events.Notice) -> None:
        """Internal: the I/O driver reports an event of the core to the services."""
        self.inner.news.on_notice(notice)

    def on_reply(self, reply: node_events.Reply) -> None:
        """Internal: the I/O driver delivers the reply to a command."""
        self.inner.on_reply(reply)

    def on_renewed(self, replica: Replica, waiting: Collection[int]) -> None:
        """Internal: the I/O driver reports that the core was restarted from the disk."""
        self.inner.on_renewed(replica, waiting)

    def on_stopped(self, error: BaseException) -> None:
        """Internal: fail everything that waits for the node, which has stopped."""
        self.inner.on_stopped(error)
