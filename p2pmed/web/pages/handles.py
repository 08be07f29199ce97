"""Names of patients in addresses: random, and good only while one person has the node unlocked.

A browser keeps the addresses that it opened, and a shared laptop shows them to whoever comes next.
So no address has a name, a card number or a pseudonym in it. Entries of a record, referrals and
shipments are named in the same way: their ids lead to a patient, too.
"""

from __future__ import annotations

import secrets

from p2pmed.errors import LocalProtocolError
from p2pmed.node.sessions import Sessions


class UnknownHandle(LocalProtocolError):
    """An address of an earlier session, or a mistyped one."""


class Handles:
    """Handles of patients in the session that is open."""

    def __init__(self, sessions: Sessions) -> None:
        self._sessions = sessions
        self._session = 0
        self._patients: dict[str, bytes] = {}
        self._handles: dict[bytes, str] = {}

    def handle(self, patient: bytes) -> str:
        """The handle of ``patient``, the same until the node locks."""
        self._renew()
        if patient not in self._handles:
            handle = secrets.token_urlsafe(12)
            self._handles[patient], self._patients[handle] = handle, patient
        return self._handles[patient]

    def __contains__(self, handle: str) -> bool:
        self._renew()
        return handle in self._patients

    def patient(self, handle: str) -> bytes:
        """Whose handle it is. Raises ``UnknownHandle``."""
        self._renew()
        if handle not in self._patients:
            raise UnknownHandle(
                "this page was opened before the screen was locked",
                hint="open it again; a person by card, name or telephone",
            )
        return self._patients[handle]

    def _renew(self) -> None:
        """Forget the handles of an earlier session."""
        if self._session != self._sessions.number:
            self._session = self._sessions.number
            self._patients.clear()
            self._handles.clear()
