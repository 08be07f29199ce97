"""Windows: a program that starts when this account signs in, and again whenever it ends.

The account's ``Run`` key names a supervisor, which is this module. The program's command and its
secret are in a key of ours, encrypted for the account. Neither needs an administrator.
The supervisor ends, and the program with it, as soon as that value changes.
"""

from __future__ import annotations

import json
import subprocess
import sys
import time
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

from p2pmed.system.processes import start

RUN: Final = r"Software\Microsoft\Windows\CurrentVersion\Run"
OURS: Final = r"Software\p2pmed"
RESTART_S: Final = 5
LOG_BYTES_MAX: Final = 4 * 1024 * 1024

if sys.platform == "win32":
    import winreg

    from p2pmed.system.windows import protect

    def add(name: str, pythonw: Path, words: list[str], secret: str, log: Path) -> None:
        """Run ``words`` from now on, with ``secret`` on standard input. Raises ``OSError``."""
        supervisor = [str(pythonw), "-m", __name__, name]
        sealed = protect(json.dumps({"words": words, "secret": secret, "log": str(log)}).encode())
        for path, value in ((OURS, sealed.hex()), (RUN, subprocess.list2cmdline(supervisor))):
            with winreg.CreateKey(winreg.HKEY_CURRENT_USER, path) as key:
                winreg.SetValueEx(key, name, 0, winreg.REG_SZ, value)
                winreg.FlushKey(key)
        nowhere = dict[str, Any].fromkeys(("stdin", "stdout", "stderr"), subprocess.DEVNULL)
        subprocess.Popen(supervisor, cwd=pythonw.parent, **nowhere)

    def remove(name: str) -> bool:
        """Stop it, and start it no more; whether it was there."""
        was_there = bool(_sealed(name))
        for path in (RUN, OURS):
            with (
                suppress(FileNotFoundError),
                winreg.CreateKey(winreg.HKEY_CURRENT_USER, path) as key,
            ):
                winreg.DeleteValue(key, name)
        return was_there

    def entry(name: str) -> dict[str, Any]:
        """What ``add`` was given; empty if there is none, or the account's password was reset."""
        with suppress(OSError):
            return dict(json.loads(protect(bytes.fromhex(_sealed(name)), undo=True)))
        return {}

    def _sealed(name: str) -> str:
        with suppress(FileNotFoundError), winreg.OpenKey(winreg.HKEY_CURRENT_USER, OURS) as key:
            return str(winreg.QueryValueEx(key, name)[0])
        return ""

    def _supervise(name: str) -> None:
        sealed, told = _sealed(name), entry(name)
        while told and _sealed(name) == sealed:
            with suppress(OSError), open(told["log"], "ab") as log:  # the home may be away for now
                if log.tell() > LOG_BYTES_MAX:
                    log.truncate(log.seek(0))
                child = start(told["words"], given=told["secret"], log=log)
                while child.poll() is None and _sealed(name) == sealed:
                    time.sleep(1)
                child.kill()
            time.sleep(RESTART_S)

    if __name__ == "__main__":
        _supervise(sys.argv[1])
