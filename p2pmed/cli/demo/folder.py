"""Where the demonstration keeps its homes: a folder that goes with it, or one that was named.

Rule: a folder that nobody named is deleted however the demonstration ends. So a small process of
its own does it, which waits for ours to be gone: it outlives a closed terminal and a SIGKILL.
"""

from __future__ import annotations

import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from p2pmed.errors import ConfigError

DELETE: Final = """
import os, shutil, sys, time
sys.stdin.read()  # until nobody has the other end
for _ in range(300):  # nodes that end may still write
    shutil.rmtree(sys.argv[1], ignore_errors=True)
    if not os.path.exists(sys.argv[1]):
        break
    time.sleep(0.1)
"""


@contextmanager
def folder_for(named: Path | None) -> Iterator[Path]:
    """The folder ``named``, which is kept, or a new one for this block.

    Raises ``ConfigError`` if the named one holds anything.
    """
    if named is not None:
        if named.exists() and any(named.iterdir()):
            raise ConfigError(f"{named} is not empty", hint="name a new folder")
        named.mkdir(parents=True, exist_ok=True)
        yield named
        return
    folder = Path(tempfile.mkdtemp(prefix="p2pmed-demo-"))
    words = [sys.executable, "-I", "-S", "-c", DELETE, str(folder)]
    with subprocess.Popen(  # noqa: S603 (our own Python and words)
        words, stdin=subprocess.PIPE, cwd="/", start_new_session=True
    ):
        yield folder
