"""Reads HL7 v2 files message by message, so that memory use does not grow with their size."""

from __future__ import annotations

import codecs
import errno
import re
import signal
import sys
from collections.abc import AsyncGenerator, Iterator
from functools import partial
from itertools import chain, islice
from pathlib import Path
from typing import BinaryIO, Final

from p2pmed.aio.threads import in_thread
from p2pmed.errors import InvalidTransaction
from p2pmed.medical.exchange.hl7 import MESSAGE_BYTES_MAX, is_cut_off, messages_of
from p2pmed.wire.saved_text import marked_encoding

HEAD_BYTES: Final = 64 * 1024
"""A file without a segment in its first bytes, up to this many, is not HL7 v2."""
BROKEN_MAX: Final = 200
"""Broken messages of one file, after which the rest of it is not read."""
BATCH_MAX: Final = 64
TAIL_CHUNKS: Final = MESSAGE_BYTES_MAX // HEAD_BYTES + 1
_HEADER: Final = re.compile(rb"(?:^|[\r\n\x0b])(?:\xef\xbb\xbf)?MSH[^\w\s]")
_BEGINNING: Final = re.compile(rb"[\s\0\xef\xbb\xbf]*(?:[MFB][SH]|#|.?\Z)")
"""How a file may begin whose first message is still to come."""
_SEGMENT: Final = re.compile(rb"\b(?:MSH|PID|OBR|OBX)\|")


class NoHl7(InvalidTransaction):
    """The error for a file that is not HL7 v2."""


async def batches_in(path: Path) -> AsyncGenerator[list[bytes]]:
    """The messages of a file, a few at a time. Raises ``NoHl7`` or ``OSError``."""
    messages = _messages(path)
    while batch := await in_thread(partial(_batch, messages)):
        yield batch


def _batch(messages: Iterator[bytes]) -> list[bytes]:
    found, size = [], 0
    for each in messages:
        found.append(each)
        if len(found) >= BATCH_MAX or (size := size + len(each)) >= MESSAGE_BYTES_MAX:
            break
    return found


def _messages(path: Path) -> Iterator[bytes]:
    with path.open("rb") as file:
        head = next(_chunks(file), b"")
        if not head.strip():
            raise NoHl7("the file is empty", hint="copy it again")
        is_broken = _SEGMENT.search(head) and path.stat().st_size <= MESSAGE_BYTES_MAX
        if not (_HEADER.search(head) or is_broken):
            raise NoHl7.of("MSH", "missing")
        yield from messages_of(_chunks(file))


def _chunks(file: BinaryIO, start: int = 0) -> Iterator[bytes]:
    """Read a file in chunks from ``start`` on, as UTF-8 if its mark names UTF-16."""
    file.seek(0)
    mark, chunks = file.read(2), iter(partial(file.read, HEAD_BYTES), b"")
    if marked_encoding(mark) != "utf-16":
        file.seek(start)
        return chunks
    file.seek(max(start, len(mark)) & ~1)
    # Half a character stays invalid, so that its own message is refused for that.
    decoder = codecs.getincrementaldecoder("utf-16")("surrogatepass")
    return (
        decoder.decode(e).encode("utf-8", "surrogatepass")
        for e in chain([mark + next(chunks, b"")], chunks)
    )


def ends_too_soon(path: Path) -> bool:
    """Whether an HL7 v2 file is truncated in the middle of a segment or an MLLP frame.

    A file that is too short to be recognized is treated as HL7 v2.
    """
    with path.open("rb") as file:
        head, size = next(_chunks(file), b""), path.stat().st_size
        may_follow = size <= HEAD_BYTES and (_BEGINNING.match(head) or _SEGMENT.search(head))
        if not (may_follow or _HEADER.search(head)):
            return False
        return is_cut_off(
            b"".join(islice(_chunks(file, max(size - MESSAGE_BYTES_MAX, 0)), TAIL_CHUNKS))
        )


def is_being_written(path: Path) -> bool:
    """Whether a program has a file open for writing, as far as the system tells."""
    if sys.platform != "linux":
        return False
    import fcntl

    with path.open("rb") as file:
        try:  # a lease ends with ``file``; a writer would break it with SIGIO, which is fatal
            fcntl.fcntl(file, fcntl.F_SETSIG, signal.SIGURG)
            fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_RDLCK)
        except OSError as error:
            return error.errno == errno.EAGAIN
    return False
