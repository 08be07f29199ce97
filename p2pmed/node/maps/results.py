"""What a program gets from a shared map, beside its values."""

from p2pmed.values import Redacted


class MapPage[V](dict[str, V]):
    """The keys and values that ``SharedMap.read`` returns, in the order of the keys."""

    next_key: str | None = None
    """The ``start`` of the next page; ``None`` if ``limit`` left no key out."""
    cursor: bytes = b""
    """Pass it to ``SharedMap.watch`` to get every change that this page lacks."""
    conflicts: tuple[str, ...] = ()
    """The keys of this page that have an unsettled conflict."""


class MapChange[V](Redacted, kw_only=True):
    """A key of a shared map that has changed, with its current value; from ``SharedMap.watch``."""

    key: str
    """The key that changed."""
    value: V | None
    """The current value; ``None`` if the key is deleted."""
    deleted: bool
    """Whether the key is deleted."""
    has_conflict: bool
    """Whether ``SharedMap.conflicts`` has another value for the key."""
    cursor: bytes
    """Pass it to ``SharedMap.watch`` to resume after this change, also after a restart."""


class MapConflict[V](Redacted, kw_only=True):
    """A write that lost against one made at the same time elsewhere; from ``conflicts``."""

    value: V | None
    """What the key would show if this write had won; ``None`` for a deletion."""
    deleted: bool
    """Whether the write deleted the key."""
    fields: tuple[str, ...]
    """The fields in which it lost; empty if it lost as a whole."""
    device: bytes
    """The key of the device that wrote it (32 bytes)."""
    sender: str
    """The name of that device."""
    time_ms: int
    """When it was written, by that device's clock, in milliseconds since 1970."""
