"""Windows: a program that starts with the machine, as this account, and again whenever it ends.

This module is its supervisor. The Task Scheduler starts one at boot, which only an administrator
may ask for, and the account's ``Run`` key starts one at sign-in. Whichever has the lock runs the
program. All of them end, and the program too, when the file with its command and secret changes.
"""

from __future__ import annotations

import json
import os
import sys
import time
from contextlib import suppress
from html import escape
from pathlib import Path
from typing import Final

from p2pmed.system import files
from p2pmed.system.processes import NO_STREAMS, run_each, start

RUN: Final = r"Software\Microsoft\Windows\CurrentVersion\Run"
RESTART_S: Final = 5
LOG_BYTES_MAX: Final = 4 * 1024 * 1024
TASK: Final = """<?xml version="1.0" encoding="UTF-16"?>
<Task version="1.2" xmlns="http://schemas.microsoft.com/windows/2004/02/mit/task">
  <Triggers><BootTrigger/></Triggers>
  <Principals><Principal><UserId>{}</UserId><LogonType>S4U</LogonType></Principal></Principals>
  <Settings>
    <MultipleInstancesPolicy>Parallel</MultipleInstancesPolicy>
    <DisallowStartIfOnBatteries>false</DisallowStartIfOnBatteries>
    <StopIfGoingOnBatteries>false</StopIfGoingOnBatteries>
    <ExecutionTimeLimit>PT0S</ExecutionTimeLimit>
    <Priority>4</Priority>
  </Settings>
  <Actions><Exec><Command>"{}"</Command><Arguments>{}</Arguments></Exec></Actions>
</Task>"""
"""S4U needs no password. By default a task has low priority, and ends on battery or after 72 h."""

if sys.platform == "win32":
    import winreg

    from p2pmed.system.windows import protect, user

    def add(name: str, pythonw: Path, words: list[str], secret: str, log: Path) -> bool:
        """Run ``words`` with ``secret`` on standard input; whether also before anybody signs in."""
        file, task = _file(name), _file(f"{name}.xml")
        file.parent.mkdir(exist_ok=True)
        files.make_private(file.parent)
        file.with_suffix(".lock").touch()
        arguments = f'-P -m {__name__} "{file}"'
        task.write_text(TASK.format(user(), escape(str(pythonw)), escape(arguments)), "utf-16")
        at_boot = not run_each([("schtasks", "/create", "/tn", name, "/xml", str(task), "/f")])
        reported = json.dumps({"words": words, "secret": secret, "log": str(log)}).encode()
        files.replace(
            file, protect(reported, machine=at_boot)
        )  # the account's key needs its password
        with winreg.CreateKey(winreg.HKEY_CURRENT_USER, RUN) as key:
            winreg.SetValueEx(key, name, 0, winreg.REG_SZ, f'"{pythonw}" {arguments}')
            winreg.FlushKey(key)
        run_each([("schtasks", "/run", "/tn", name)])  # Fast Startup resumes it, but is no boot
        supervisor = [str(pythonw), "-P", "-m", __name__, str(file)]
        start(supervisor, orphan="left", cwd=pythonw.parent, **NO_STREAMS)
        return at_boot

    def remove(name: str) -> bool:
        """Stop it for good; whether it was there. A task that may not be deleted starts nothing."""
        was_there = _file(name).exists()
        files.remove(_file(name))
        run_each([("schtasks", "/delete", "/tn", name, "/f")])
        with suppress(FileNotFoundError), winreg.CreateKey(winreg.HKEY_CURRENT_USER, RUN) as key:
            winreg.DeleteValue(key, name)
        return was_there

    def command_of(name: str) -> list[str]:
        """The words that it runs; none if there is no such program."""
        with suppress(OSError):  # also if the account's password was reset
            return [*json.loads(protect(_file(name).read_bytes(), undo=True))["words"]]
        return []

    def _file(name: str) -> Path:
        return Path(os.environ["LOCALAPPDATA"], "p2pmed", name)

    def _supervise(file: Path) -> None:
        def is_wanted() -> bool:
            return file.exists() and files.when_free(file.read_bytes) == sealed

        sealed, lock = file.read_bytes(), file.with_suffix(".lock")
        reported = json.loads(protect(sealed, undo=True))
        while is_wanted():
            with suppress(OSError), files.locked(lock), open(reported["log"], "ab") as log:
                if log.tell() > LOG_BYTES_MAX:
                    log.truncate(log.seek(0))
                child = start(reported["words"], given=reported["secret"], log=log)
                while child.poll() is None and is_wanted():
                    time.sleep(1)
                child.kill()
            time.sleep(RESTART_S)

    if __name__ == "__main__":
        _supervise(Path(sys.argv[1]))
