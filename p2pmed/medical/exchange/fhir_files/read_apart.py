"""The documents of a large import are taken apart in a second process, on another core.

Rule: the result is that of ``read_document`` here. So whatever the child cannot read, or would read
without the writer's choices of secrecy, is read in this process. Documents pass through pipes only.
"""

from __future__ import annotations

import pickle
from contextlib import suppress
from os import cpu_count
from typing import Final, cast

from p2pmed.errors import P2pmedError
from p2pmed.medical.fhir.secrecy import has_choices
from p2pmed.medical.patient.importing import Document, read_document
from p2pmed.system.child import Child, serve

APART_AFTER_BYTES: Final = 2 * 1024 * 1024
"""Reading so much costs about as much as starting the child."""
WAIT_S: Final = 120.0


class Documents:
    """Reads the documents of one import. It blocks, so it is for a thread."""

    def __init__(self, server: str) -> None:
        self._server = server
        self._bytes = 0
        self._child: Child | None = None
        self._may_start = (cpu_count() or 1) > 1

    def start_if_large(self, size: int) -> None:
        """Count a document that has others behind it; on the loop's thread, as ``close`` is."""
        self._bytes += size
        if self._may_start and self._bytes >= APART_AFTER_BYTES:
            self._may_start = False
            with suppress(OSError):  # a frozen program has no interpreter to start
                self._child = Child("p2pmed.medical.exchange.fhir_files.read_apart", wait_s=WAIT_S)

    def read(self, raw: bytes) -> Document:
        """As ``read_document``, which leaves out what cannot be read."""
        if (child := self._child) and not has_choices():
            with suppress(OSError):  # it has ended
                if answer := child.ask(pickle.dumps((raw, self._server))):
                    return cast("Document", pickle.loads(answer))  # noqa: S301 (our own child)
        return read_document(raw, self._server, partly=True)

    def close(self) -> None:
        """End the child, if there is one."""
        if self._child:
            self._child.close()


def _answer(request: bytes) -> bytes:
    raw, server = pickle.loads(request)  # noqa: S301 (its parent made it)
    try:
        return pickle.dumps(read_document(raw, server, partly=True))
    except P2pmedError:
        return b""  # the parent raises it again


if __name__ == "__main__":
    serve(_answer)
