"""Every message that travels between nodes, gathered from the components that declare them.

Messages are told apart by integer tags, which ``spec/index.md`` lists.
"""

from __future__ import annotations

import inspect
from collections.abc import Iterable
from functools import reduce
from importlib import import_module
from operator import or_
from typing import Any, Final

from p2pmed.errors import InvariantError
from p2pmed.gossip.admission import UNITS_BURST_MAX
from p2pmed.replica.component import Component, MessageType
from p2pmed.replica.components import COMPONENTS
from p2pmed.replica.ordering.local_ledger import ConsensusFrame
from p2pmed.sentences import say
from p2pmed.transport.proof import VERSIONS
from p2pmed.wire import codec
from p2pmed.wire.codec import Wire

__all__ = ["ConsensusFrame", "MessageTable", "NodeMessage", "decode_message", "table_of"]

RELEASED_TAGS: Final = {
    1: (*range(1, 9), 20, 21, *range(30, 34), *range(40, 45), *range(50, 87)),
    2: (9, 10, 11),
    3: (22, 23, 24, 25, 26, 27),
    4: (28, 29, 87, 88),
    5: (89, 90),
    6: (91, 92, 93, 94, 95, 96),
    7: (97, 98),
}
"""By released channel version, the messages that came with it. It gains no other."""


class MessageTable:
    """The messages of these components. Raises ``InvariantError`` if one cannot be handled."""

    def __init__(self, components: tuple[type[Component], ...]) -> None:
        self.declared: dict[type[Any], MessageType] = {}
        tags: set[Any] = set()
        for component in components:
            for message in component.messages:
                tag = message.type.__struct_config__.tag
                _require(tag not in tags, message.type, "has the tag of another message")
                _check_handler(message.type, getattr(component, message.handler, None))
                _check_version(message, tag)
                _check_price(message)
                tags.add(tag)
                self.declared[message.type] = message
        for defined in _tagged_types((*components, *self.declared)):
            _require(defined in self.declared, defined, "has no handler")
        self.union: Any = reduce(or_, self.declared)
        self.decode = codec.Tagged[Wire](self.union).decode
        """The message in these bytes. Raises ``DecodeError``."""

    def price(self, message: Wire) -> int:
        """Units of its sender's budget that ``message`` costs."""
        return self.declared[type(message)].price


def _check_handler(message: type[Wire], handler: Any) -> None:
    _require(inspect.isfunction(handler), message, "has no handler")
    fits = handler.__code__.co_argcount == 4 and not inspect.iscoroutinefunction(handler)
    _require(fits, message, f"needs a plain `def {handler.__name__}(self, turn, peer, message)`")


def _check_version(message: MessageType, tag: Any) -> None:
    """A released peer closes the channel on a message that it lacks."""
    unreleased = max(RELEASED_TAGS) + 1
    since = next((version for version, tags in RELEASED_TAGS.items() if tag in tags), unreleased)
    _require(message.since == since, message.type, f"needs `since={since}`")
    _require(since in VERSIONS, message.type, f"needs {since} in `transport.proof.VERSIONS`")


def _check_price(message: MessageType) -> None:
    """A frequent message takes a path without budgets; one above a full budget is never heard."""
    most = 0 if message.is_frequent else UNITS_BURST_MAX
    _require(0 <= message.price <= most, message.type, f"needs a price from 0 to {most}")


def _tagged_types(classes: Iterable[type[Any]]) -> list[type[Wire]]:
    """Every tagged type that the modules of ``classes`` define: each is meant to be a message."""
    return [
        each
        for module in dict.fromkeys(known.__module__ for known in classes)
        for each in vars(import_module(module)).values()
        if isinstance(each, type) and issubclass(each, Wire) and each.__module__ == module
        if each.__struct_config__.tag is not None
    ]


def _require(holds: bool, message: type[Wire], fault: str) -> None:
    if not holds:
        raise InvariantError(say("the message {0} {1}", message.__name__, fault))


_TABLES: Final[dict[tuple[type[Component], ...], MessageTable]] = {}


def table_of(components: Iterable[type[Component]]) -> MessageTable:
    """The table of these components, made once for all nodes of a process."""
    key = tuple(components)
    if key not in _TABLES:
        _TABLES[key] = MessageTable(key)
    return _TABLES[key]


_TABLE: Final = table_of(COMPONENTS)
NodeMessage: Final = _TABLE.union
"""The union of all messages."""
decode_message: Final = _TABLE.decode
