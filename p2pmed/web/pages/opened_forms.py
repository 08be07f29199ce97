"""Which browser has a form open, and about whom, so that what it sends late is not lost.

Rule: this outlasts a session and a restart, and allows one thing: leaving a sealed draft of that
form. Nothing is read by it, and nothing enters a record. The disk has digests of cookie and address
only, as the name of an empty unfinished form, which is erased with its patient.
"""

from __future__ import annotations

from hashlib import sha256
from typing import Final

from p2pmed.node.node import Node

OPENED: Final = b"opened.."
DIGEST_BYTES: Final = 16
KEPT_MS: Final = 12 * 3_600_000
"""A working day."""


class OpenedForms:
    """The forms that staff have opened lately."""

    def __init__(self, node: Node) -> None:
        self._node = node

    async def note(self, cookie: str, path: str, patient: bytes) -> None:
        """A browser that is signed in has opened the form at ``path``."""
        self._expire()
        await self._node.visits.unfinished.keep(patient, {}, _of(cookie) + _form(path))

    def patient(self, cookie: str | None, path: str) -> bytes | None:
        """About whom this browser opened the form at ``path``, if it did. Without a ``cookie``,
        any browser: for somebody who is signed in.
        """
        self._expire()
        found = self._node.visits.unfinished.forms(OPENED if cookie is None else _of(cookie))
        return next((patient for patient, name in found if name.endswith(_form(path))), None)

    def forget(self, cookie: str) -> None:
        """The browser was locked by hand, or given to patients."""
        self._node.visits.unfinished.forget(_of(cookie))

    def _expire(self) -> None:
        self._node.visits.unfinished.forget(OPENED, older_ms=KEPT_MS)


def _of(cookie: str) -> bytes:
    return OPENED + _digest(cookie)


def _form(path: str) -> bytes:
    return _digest(path.removesuffix("/later"))


def _digest(text: str) -> bytes:
    return sha256(text.encode(errors="replace")).digest()[:DIGEST_BYTES]
