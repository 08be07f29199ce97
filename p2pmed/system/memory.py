"""What a process can do so that its memory stays its own: no core files, no reading by others.

Rule of this file: best effort, told honestly. ``shield`` answers what was achieved, by name, and
never raises: a clinic's old kernel must not stop a node.

What Python cannot do: overwrite a ``bytes`` object, or know how many copies of it were made on
the way. Only the end of a process surely gives its memory back, which is why secrets that open
records live in one that can be ended (the key vault). Memory of this process that was swapped
out before it was locked, or a laptop that was put to sleep with its memory on disk, is the
operating system's: use an encrypted disk.
"""

from __future__ import annotations

import contextlib
import ctypes
import mmap
import os
import sys
from typing import Final

PR_SET_DUMPABLE: Final = 4
MCL_CURRENT: Final = 1
MCL_FUTURE: Final = 2
MCL_ONFAULT: Final = 4
"""Linux 4.4: a page is locked when it is first touched, so unused parts of libraries take none."""
FREE_MEMORY_BYTES: Final = 384 * 1024 * 1024
"""What a process must still be able to take once its memory is locked: stretching one passphrase
may need 255 MiB (``identity/key_stretching.py``)."""


def shield(*, lock_memory: bool = False) -> dict[str, bool]:
    """No core dumps, no attaching by other users' processes; with ``lock_memory``, no swap.

    By name: ``core`` (no core file), ``dumpable`` (Linux: neither dumped nor read by others than
    root), ``memory`` (locked into RAM).
    """
    done = {"core": False, "dumpable": False, "memory": False}
    if sys.platform == "win32":
        return done
    import resource

    with contextlib.suppress(OSError, ValueError):
        resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
        done["core"] = True
    done["dumpable"] = _prctl(PR_SET_DUMPABLE, 0)
    if lock_memory:
        done["memory"] = _lock_memory()
    return done


def limit(*, memory: int, seconds: int) -> None:
    """Bound this process's bytes and processor time. macOS enforces no bound on memory."""
    if sys.platform == "win32":
        from p2pmed.system.windows import JOB_MEMORY, JOB_TIME, put_in_job

        put_in_job(os.getpid(), JOB_MEMORY | JOB_TIME, memory=memory, seconds=seconds)
        return
    import resource

    limits = {resource.RLIMIT_CPU: seconds}
    if sys.platform != "darwin":
        limits[resource.RLIMIT_DATA] = memory
    for name, most in limits.items():
        most = min([most, *(e for e in resource.getrlimit(name) if e != resource.RLIM_INFINITY)])
        resource.setrlimit(name, (most, most))


def trim() -> None:
    """Give freed memory back to the kernel, where the C library can."""
    if sys.platform == "linux":
        with contextlib.suppress(OSError, AttributeError):
            ctypes.CDLL(None).malloc_trim(0)


def _prctl(option: int, value: int) -> bool:
    if not sys.platform.startswith("linux"):
        return False
    try:
        return bool(ctypes.CDLL(None, use_errno=True).prctl(option, value, 0, 0, 0) == 0)
    except OSError, AttributeError:
        return False


def _lock_memory() -> bool:
    """Lock what there is and what will be, or nothing.

    With ``MCL_FUTURE`` the kernel refuses memory beyond ``RLIMIT_MEMLOCK`` (mlockall(2)), so where
    that leaves no room to work in, the lock is taken back.
    """
    if sys.platform == "win32":
        return False
    import resource

    with contextlib.suppress(OSError, ValueError):
        _, most = resource.getrlimit(resource.RLIMIT_MEMLOCK)
        resource.setrlimit(resource.RLIMIT_MEMLOCK, (most, most))
    try:
        libc = ctypes.CDLL(None, use_errno=True)
        every = MCL_CURRENT | MCL_FUTURE
        is_locked = sys.platform == "linux" and libc.mlockall(every | MCL_ONFAULT) == 0
        if not is_locked and libc.mlockall(every) != 0:
            return False
    except OSError, AttributeError:
        return False
    try:  # memory that cannot be touched counts, and costs nothing
        mmap.mmap(
            -1, FREE_MEMORY_BYTES, flags=mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS, prot=0
        ).close()
    except OSError, ValueError:
        libc.munlockall()
        return False
    return True
