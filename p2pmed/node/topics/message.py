"""``Message``: what the reader of a stored or a live topic gets."""

from __future__ import annotations

from typing import cast

from p2pmed.errors import ConfigError
from p2pmed.functions.checked_values import require_text
from p2pmed.mesh.posts import NAME_CHARS_MAX
from p2pmed.node.topics.typed_data import TypedData
from p2pmed.sentences import say
from p2pmed.values import Redacted
from p2pmed.wire.text import nfc_text


class Message[T](Redacted, kw_only=True, dict=True):
    """One message of a topic."""

    id: bytes
    """The same each time that it is delivered (32 bytes)."""
    device: bytes
    """The sender's key (32 bytes)."""
    sender: str
    """The name in the sender's credential; two devices may have the same."""
    data: bytes
    """The bytes that were published."""
    time_ms: int = 0
    """When it was published by its sender's clock, in milliseconds since 1970."""
    lost: int = 0
    """In a live topic: how many messages this reader has missed since the one before."""

    @property
    def value(self) -> T:
        """What was published, in the topic's type.

        Raises ``InvalidTransaction`` if its sender used another type; the subscription goes on.
        """
        typed: TypedData | None = vars(self).get("_typed")
        return cast("T", typed.decode(self.data) if typed else self.data)

    def __repr__(self) -> str:
        return f"<Message {self.id.hex()[:12]} from {self.sender!r}, {len(self.data)} bytes>"


def with_type[T](message: Message[T], typed: TypedData) -> Message[T]:
    """Let ``message.value`` decode by a topic's type."""
    vars(message)["_typed"] = typed
    return message


def topic_name(name: str) -> str:
    """Check a topic's name, and return it in Unicode form NFC."""
    require_text("name", name)
    if not 0 < len(composed := nfc_text(name)) <= NAME_CHARS_MAX:
        raise ConfigError(say("a topic's name has 1 to {0} characters", NAME_CHARS_MAX))
    return composed
