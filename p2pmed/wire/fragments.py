"""A file in fragments, of which any few give all of it back (erasure coding).

Rule: a *stripe* is ``needed`` chunks of the file, side by side. The first ``needed`` fragments
have one chunk of each stripe as it is; each further one has what Reed-Solomon makes of them. So
a reader with the first ones needs no arithmetic, a chunk is found without reading others, and
a fragment is a file like any other, with a name that proves each of its chunks.

A fragment ends in a *number* of eight bytes, chosen by its maker: another number is another
name, and by the name it is decided who holds it. The length that follows from it tells fragments
from other files. Implements ``spec/attachments.md``, section 10.

The arithmetic is that of ``zfec``, the extra ``erasure``, loaded when it is needed.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final

from p2pmed.extras import OptionalExtra
from p2pmed.values import Value
from p2pmed.wire.chunks import CHUNK_BYTES, chunk_count

FRAGMENTS_MAX: Final = 16
"""As many as copies: a mesh has few nodes."""
NUMBER_BYTES: Final = 8


class Layout(Value):
    """Where the chunks of an attachment are: any ``needed`` of ``files`` have them all."""

    files: tuple[bytes, ...]
    needed: int
    size: int
    """Sealed bytes of each file."""

    def place(self, index: int) -> tuple[int, int]:
        """Which file has chunk ``index`` as it is, and its place there."""
        return index % self.needed, index // self.needed


def fragment_size(size: int, needed: int) -> int:
    """The length of each fragment of ``size`` bytes."""
    return -(-chunk_count(size) // needed) * CHUNK_BYTES + NUMBER_BYTES


def is_fragment(size: int) -> bool:
    """Whether a file of ``size`` sealed bytes is a fragment: others fill whole pages."""
    return size % CHUNK_BYTES == NUMBER_BYTES


def has_coder() -> bool:
    """Whether ``zfec`` is installed."""
    return OptionalExtra.ERASURE.is_installed


def check_coder() -> None:
    """Raises ``ConfigError`` that says what to install if ``zfec`` is not there."""
    if not has_coder():
        raise OptionalExtra.ERASURE.missing()


def code(stripe: Sequence[bytes], count: int) -> list[bytes]:
    """The blocks of ``count`` fragments, of a stripe of chunks of one length."""
    from zfec import Encoder

    return list(Encoder(len(stripe), count).encode(tuple(stripe)))


def restore(blocks: Mapping[int, bytes], count: int) -> list[bytes]:
    """The stripe, from as many blocks as it has chunks, by the place of their fragment."""
    from zfec import Decoder

    return list(Decoder(len(blocks), count).decode(tuple(blocks.values()), tuple(blocks)))
