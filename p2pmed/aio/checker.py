"""A process that checks signatures for a node under load: ``python -m p2pmed.aio.checker``.

A thread needs the interpreter lock for each signature, and gets it seldom while the event loop is
busy: it works when the loop waits, not beside it. A process takes a whole batch at once.

A request is marshalled checks, and its answer one byte for each: 1 if it holds. It gets no secret.
"""

from __future__ import annotations

import marshal
from collections.abc import Sequence
from typing import Final

from p2pmed.system.child import Child, serve
from p2pmed.wire import cose

WAIT_S: Final = 10.0
"""For its start, and for an answer."""


class Checker(Child):
    """The node's end. Everything blocks, and raises ``OSError`` if the process is of no use."""

    def __init__(self) -> None:
        super().__init__(__name__, wait_s=WAIT_S)
        self.verify(())  # until it is ready, threads do the work

    def verify(self, checks: Sequence[tuple[bytes, bytes, bytes]]) -> tuple[bool, ...]:
        """As ``cose.verify`` of each."""
        return tuple(answer == 1 for answer in self.ask(marshal.dumps(tuple(checks))))


def _answer(request: bytes) -> bytes:
    checks = marshal.loads(request)  # noqa: S302 (its parent made it)
    return bytes(cose.verify(*check) for check in checks)


if __name__ == "__main__":
    serve(_answer)
