"""``topic.post``: a message of a topic. The author logs are the queue, and not the state."""

from __future__ import annotations

from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds.registry import Act, Kind
from p2pmed.kinds.retention import DAYS_MAX
from p2pmed.kinds.tables import Table
from p2pmed.kinds.traits import NotSealed
from p2pmed.ledger.state import Readable, View
from p2pmed.values import replace
from p2pmed.wire.codec import Wire
from p2pmed.wire.hashing import labelled_digest

NAME_CHARS_MAX: Final = 128
MESSAGE_BYTES_MAX: Final = 64 * 1024
GROUP_POSTS_MAX: Final = 256


class Post(Wire):
    """``topic.post``: bytes for everybody who subscribes to a topic."""

    topic: Annotated[str, msgspec.Meta(min_length=1, max_length=NAME_CHARS_MAX)]
    data: Annotated[bytes, msgspec.Meta(max_length=MESSAGE_BYTES_MAX)]


class Posts(Wire):
    """``topic.posts``: messages that waited together at their sender, in their order."""

    topic: Annotated[str, msgspec.Meta(min_length=1, max_length=NAME_CHARS_MAX)]
    data: Annotated[tuple[bytes, ...], msgspec.Meta(max_length=GROUP_POSTS_MAX)]


class KeptPosts(Wire):
    """``topic.posts`` 2: messages of a topic that has its own ``keep_days``."""

    topic: Annotated[str, msgspec.Meta(min_length=1, max_length=NAME_CHARS_MAX)]
    keep_days: Annotated[int, msgspec.Meta(ge=1, le=DAYS_MAX)]
    data: Annotated[tuple[bytes, ...], msgspec.Meta(max_length=GROUP_POSTS_MAX)]


class _Shortest(Wire):
    days: int


_SHORTEST: Final = Table("topic_days", _Shortest, b"Tk")
"""Key: the hash of a topic's name (32); that of the empty name stands for all topics."""


def shortest_keep_days(view: Readable, topic: str = "") -> int:
    """The lowest own ``keep_days`` that a topic, or any topic, has ever had; else ``DAYS_MAX``.

    A deleted message cannot say when it was due. With this a node knows what may be gone.
    """
    row = _SHORTEST.get(view, _topic_key(topic))
    return row.days if row else DAYS_MAX


def _topic_key(topic: str) -> bytes:
    return labelled_digest("topic name", topic.encode())


def _note_keep_days(act: Act[KeptPosts], view: View) -> None:
    for topic in (act.body.topic, ""):
        if act.body.keep_days < shortest_keep_days(view, topic):
            _SHORTEST.put(view, _Shortest(act.body.keep_days), _topic_key(topic))


def message_id(transaction: bytes, place: int) -> bytes:
    """The id of a transaction's message at ``place``; the first has the transaction's."""
    return labelled_digest("topic message", transaction + bytes([place])) if place else transaction


POST: Final = Kind(
    name="topic.post",
    body=Post,
    check=lambda action, view: None,
    apply=lambda action, view: None,
    ordered=False,
    prunable=True,
    rules="Any member may post. It changes no row.",
    traits=(NotSealed.PUBLIC,),
)
"""Not among the medical types, whose rules would get another hash."""
POSTS: Final[Kind[Any]] = replace(POST, name="topic.posts", body=Posts, since=7)
KEPT_POSTS: Final[Kind[Any]] = replace(
    POSTS,
    version=2,
    body=KeptPosts,
    apply=_note_keep_days,
    since=14,
    rules="Any member may post. It notes the lowest `keep_days` of its topic, and of all topics.",
)
POST_KINDS: Final = (POST, POSTS, KEPT_POSTS)
TOPICS: Final = tuple(replace(each, optional=True) for each in POST_KINDS)
"""For a medical node, whose ledger may have been founded without them."""
