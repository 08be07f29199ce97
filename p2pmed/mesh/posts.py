"""``topic.post``: a message of a topic. It writes no state: the author logs are the queue."""

from __future__ import annotations

from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds.registry import Kind
from p2pmed.kinds.traits import NotSealed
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
TOPICS: Final = (replace(POST, optional=True), replace(POSTS, optional=True))
"""For a medical node, whose ledger may have been founded without them."""
