"""Files that people name: read whole, and never longer than what they hold can be.

An uploaded file has a path too, so that operations need not know where a file came from. That path
is on no disk: it opens only as ``given_path`` returns it, and only while its request lasts.
"""

from __future__ import annotations

import errno
import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from io import BytesIO
from pathlib import Path
from stat import S_IFREG
from typing import Final

from p2pmed.errors import ConfigError

IN_MEMORY: Final = "/dev/shm"  # noqa: S108 (a new private folder below it)
_UPLOADS: Final[dict[str, bytes]] = {}


class _Upload(type(Path())):  # type: ignore[misc]
    def open(self, mode: str = "rb", *_: object, **__: object) -> BytesIO:
        if mode != "rb" or not self.is_file():
            raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT))
        return BytesIO(_UPLOADS[str(self)])

    def stat(self, **_: object) -> os.stat_result:
        return os.stat_result((S_IFREG, 0, 0, 1, 0, 0, self.open().seek(0, os.SEEK_END), 0, 0, 0))

    def is_file(self, **_: object) -> bool:
        return str(self) in _UPLOADS

    exists = is_file


@contextmanager
def uploaded(name: str, content: bytes, *, real: bool = False) -> Iterator[Path]:
    """A path that ends in ``name`` and reads as ``content`` in this block.

    With ``real`` any code can open it, if the system has a folder in memory.
    """
    if real and sys.platform == "linux" and os.path.isdir(IN_MEMORY):
        from tempfile import TemporaryDirectory

        with TemporaryDirectory(prefix="p2pmed-", dir=IN_MEMORY) as folder:
            Path(folder, name).write_bytes(content)
            yield Path(folder, name)
        return
    path = _Upload(os.path.abspath(os.sep), f"upload-{os.urandom(8).hex()}/{name}")
    _UPLOADS[str(path)] = content
    try:
        yield path
    finally:
        del _UPLOADS[str(path)]


def given_path(named: str | Path) -> Path:
    """The path of a file on this machine, or of an upload."""
    return _Upload(named) if str(named) in _UPLOADS else Path(named)


def read_named_file(path: Path, bytes_max: int, what: str, hint: str = "") -> bytes:
    """All bytes of a file that somebody named. Raises ``OSError``; ``ConfigError`` if it is longer
    than any ``what``.
    """
    with path.open("rb") as file:
        content = file.read(bytes_max + 1)
    if len(content) > bytes_max:
        raise ConfigError(f"{path} is longer than any {what}", hint=hint)
    return content


def local_path(desk: object, text: str) -> Path:
    """For ``Says.find``: a file on this machine."""
    return given_path(text)
