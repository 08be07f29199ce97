"""A module of ours in a process of its own, which answers requests over two pipes.

The child has no terminal and none of our variables, and ends with its pipe, however the parent
dies. It sends ``GREETING``; after that each request and answer is four bytes of length and a body.
"""

from __future__ import annotations

import os
import subprocess
import sys
import threading
from collections.abc import Callable
from contextlib import suppress
from typing import IO, Final

from p2pmed.system.processes import start

GREETING: Final = b"p2pmed answers\n"
"""What stands before it was printed by a ``sitecustomize`` or the like."""
HEAD_BYTES: Final = 4
FRAME_BYTES_MAX: Final = 2**31
LOOKS: Final = 10


class Child:
    """The parent's end. Everything blocks; any thread may ask. Raises ``OSError``."""

    def __init__(self, module: str, *, wait_s: float, bytes_max: int = FRAME_BYTES_MAX) -> None:
        if getattr(sys, "frozen", False) or not sys.executable:
            raise OSError("this program has no interpreter to start")
        kept = {name: each for name, each in os.environ.items() if not name.startswith("P2PMED_")}
        self.process = start(
            [sys.executable, "-P", "-m", module],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL,  # a traceback may quote a record
            env=kept | {"PYTHONPATH": os.pathsep.join(map(os.path.abspath, sys.path))},
            cwd=os.path.dirname(sys.executable),  # ours may be on a drive that is to be ejected
            orphan="left",  # the thread that starts it may end first
            apart=True,
        )
        assert self.process.stdin
        assert self.process.stdout
        self._requests, self._answers = self.process.stdin, self.process.stdout
        self._bytes_max, self._has_greeted, self._looks = bytes_max, False, 0
        self._request_lock, self._closed = threading.Lock(), threading.Event()
        threading.Thread(target=self._watch, args=(wait_s,), name=module, daemon=True).start()

    def ask(self, request: bytes) -> bytes:
        """The answer. A child that fails, or needs more than ``wait_s``, is ended for good."""
        with self._request_lock:
            self._looks = 0
            try:
                if not self._has_greeted:
                    self._has_greeted = any(line.endswith(GREETING) for line in self._answers)
                _send(self._requests, request)
                return _receive(self._answers, self._bytes_max)
            except OSError, ValueError, EOFError:
                with suppress(subprocess.TimeoutExpired):
                    self.process.wait(1)  # its own exit status may say why
                self.close()
        raise TimeoutError if self._looks > LOOKS else ConnectionError("the process has ended")

    def close(self) -> None:
        """Kill the process and wait until it is gone: the kernel wipes what it held."""
        self._closed.set()
        self.process.kill()
        self.process.wait()
        for pipe in (self._requests, self._answers):
            with suppress(OSError):
                pipe.close()

    def _watch(self, wait_s: float) -> None:
        """Pipes have no timeout on Windows. Looks are counted, so a machine's sleep is only one."""
        while not self._closed.wait(wait_s / LOOKS):
            self._looks += self._request_lock.locked()
            if self._looks > LOOKS:
                self.process.kill()


def serve(answer: Callable[[bytes], bytes], *, bytes_max: int = FRAME_BYTES_MAX) -> None:
    """The child's end: answer requests until the parent is gone."""
    sys.stdout.flush()
    with suppress(EOFError), open(os.dup(1), "wb", closefd=False) as answers:
        os.dup2(2, 1)  # a stray print is no answer
        answers.write(GREETING)
        answers.flush()
        while True:
            _send(answers, answer(_receive(sys.stdin.buffer, bytes_max)))


def _send(pipe: IO[bytes], body: bytes) -> None:
    pipe.write(len(body).to_bytes(HEAD_BYTES, "big") + body)
    pipe.flush()


def _receive(pipe: IO[bytes], bytes_max: int) -> bytes:
    head = pipe.read(HEAD_BYTES)
    size = int.from_bytes(head, "big")
    if len(head) < HEAD_BYTES or size > bytes_max or len(body := pipe.read(size)) < size:
        raise EOFError
    return body
