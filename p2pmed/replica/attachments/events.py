"""What happens to the attachments of a node, and what they ask of its world.

``Files`` is the disk beside the database: its calls block, so they are effects (``Work``), and
what came of them comes back as ``Done``. Work about different chunks may be done in any order.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any, Protocol, TypeAlias

from p2pmed.engine import DeadlineReached
from p2pmed.replica.attachments.messages import AttachmentMessage
from p2pmed.values import Redacted, Value
from p2pmed.world import Disk


class Files(Protocol):
    """Files by name, whole or in parts (``storage/shelf.py``, ``testing/files.py``)."""

    def each_held(self) -> Iterator[tuple[bytes, int]]:
        """Every whole file, and how long its ciphertext is."""

    def scratch(self) -> Disk:
        """Empty rows for tables that are made again at each start."""

    def room(self) -> int:
        """Bytes that the disk has left for attachments."""

    def begin(self, file: bytes, size: int) -> tuple[bytes, tuple[int, ...]]:
        """Take the room; the tail, if it is here, and the chunks that are lacking."""

    def write(self, file: bytes, offset: int, piece: bytes) -> None:
        """Put verified bytes in their place."""

    def finish(self, file: bytes) -> None:
        """The file is whole; durable on return."""

    def read(self, file: bytes, offset: int, length: int) -> bytes:
        """Bytes of a file; none where there are none."""

    def check(self, file: bytes, size: int, first: int, count: int) -> bool:
        """Whether chunks are what they were."""

    def doubt(self, file: bytes) -> None:
        """Make a rotten file a part again."""

    def drop(self, file: bytes) -> None:
        """Delete what there is of it."""


# --- events in ------------------------------------------------------------------------------


class PeerUp(Value):
    """A channel to ``peer`` opened."""

    peer: bytes


class PeerDown(Value):
    """It is gone."""

    peer: bytes


class Received(Value):
    """A peer said something."""

    peer: bytes
    message: AttachmentMessage


class Listed(Value):
    """A drive says which ``files`` of these ``authors`` the device ``holder`` had at a time."""

    holder: bytes
    time_ms: int
    authors: frozenset[bytes]
    files: frozenset[bytes]


class Done(Redacted):
    """A ``Work`` was done; ``result`` is what it returned, or the exception."""

    token: int
    result: Any


class Wanted(Value):
    """Somebody wants ``copies`` of a file of ``size`` sealed bytes."""

    file: bytes
    size: int
    copies: int
    author: bytes = b""
    """The device that added it."""


class LeavesOut(Value):
    """``node``, a peer or this one, does not follow the logs of ``authors`` any further."""

    node: bytes
    authors: frozenset[bytes]


class Unwanted(Value):
    """Nobody wants it any more."""

    file: bytes


class Added(Value):
    """A file was made here, and is durable."""

    file: bytes
    size: int


class Moved(Value):
    """Files moved to a store, so there may be more room; it no longer has those in ``lost``."""

    lost: tuple[bytes, ...]


class Fetch(Value):
    """Somebody here wants to read a file, from chunk ``first`` on; answered when it is whole."""

    request: int
    file: bytes
    size: int
    first: int = 0


class Prefer(Value):
    """A reader is at chunk ``first`` of a file that is on its way."""

    file: bytes
    first: int


class FreeUpSpace(Value):
    """A file of ``size`` bytes is to be made here; answered when there is room, or cannot be."""

    request: int
    size: int


AttachmentEvent: TypeAlias = (
    PeerUp
    | PeerDown
    | Received
    | Done
    | Wanted
    | LeavesOut
    | Unwanted
    | Added
    | Moved
    | Fetch
    | Listed
    | Prefer
    | FreeUpSpace
    | DeadlineReached
)

# --- effects out ----------------------------------------------------------------------------


class Say(Value):
    """Send a message in the lowest lane; it may be lost."""

    peer: bytes
    message: AttachmentMessage


class Blame(Value):
    """The peer broke the protocol."""

    peer: bytes
    reason: str


class Work(Redacted):
    """Do this with the files, off the loop, then say ``Done``."""

    token: int
    do: Callable[[Files], Any]


class Staged(Value):
    """Rows were staged: they want a flush, and nothing waits for it."""


class Grown(Value):
    """More of a file is here: its readers may look."""

    file: bytes


class Answer(Value):
    """The answer to ``Fetch`` or ``FreeUpSpace``."""

    request: int
    error: Exception | None = None


AttachmentEffect: TypeAlias = Say | Blame | Work | Staged | Grown | Answer
