"""What a process sees of the disk: a system service sees less than the command that asks it."""

from __future__ import annotations

import os
import sys
from pathlib import Path
from typing import Final

__all__ = ["PASSING", "view_of"]

PASSING: Final = "passing"
"""The folder of a home through which a command and its node pass files (``cli/passing.py``)."""


def view_of(path: Path) -> list[int]:
    """Device and inode of ``path``, or of the nearest folder above it that is there, and 1 if it
    is mounted read-only. Empty on a system that runs no service.
    """
    if sys.platform == "linux":
        for place in (path, *path.parents):
            try:
                found, flags = place.stat(), os.statvfs(place).f_flag
            except OSError:
                continue
            return [found.st_dev, found.st_ino, flags & os.ST_RDONLY]
    return []
