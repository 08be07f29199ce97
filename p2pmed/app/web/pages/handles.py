"""Names of patients in addresses, which open something only until their person signs out.

A browser keeps the addresses that it opened, and a shared laptop shows them to whoever comes next.
So no address has a name, a card number or a pseudonym in it. Entries of a record, referrals and
shipments are named in the same way: their ids lead to a patient, too.

A handle is the id and a mark of the sign-in, encrypted by a key of this device. One that has ended
still tells the node, and nobody else, whose draft a late form is.
"""

from __future__ import annotations

import re
from typing import Final

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESSIV

from p2pmed.errors import NotFound
from p2pmed.identity.sealing import derive_hkdf
from p2pmed.node.node import Node

LETTERS: Final = "bcdfghjklqrsvwxz"
"""In place of hex digits, so that a handle never spells a word or a number."""
MARK_BYTES: Final = 4
_HANDLE: Final = re.compile(f"(?<![a-z])(?:[{LETTERS}]{{2}}){{{16 + MARK_BYTES},}}(?![a-z])")
_HEX_TO_LETTERS: Final = str.maketrans("0123456789abcdef", LETTERS)
_READ: Final = str.maketrans(LETTERS, "0123456789abcdef")


class UnknownHandle(NotFound):
    """An address of an earlier sign-in, or a mistyped one."""


class Handles:
    """Makes and reads handles for the person whom the task serves."""

    def __init__(self, node: Node) -> None:
        self._sessions = node.sessions
        self._cipher = AESSIV(
            derive_hkdf(node.keys.signing_seed, salt=b"", info=b"p2pmed handles")[:32]
        )

    def handle(self, patient: bytes) -> str:
        """The handle of ``patient``, the same until this person signs out."""
        return self._cipher.encrypt(self._mark() + patient, None).hex().translate(_HEX_TO_LETTERS)

    def __contains__(self, handle: str) -> bool:
        return (
            self._sessions._current is not None and self._read(handle)[:MARK_BYTES] == self._mark()
        )

    def patient(self, handle: str) -> bytes:
        """Whose handle it is. Raises ``UnknownHandle``."""
        if handle not in self:
            raise UnknownHandle(
                "this page has expired, because the screen was locked after you opened it",
                hint="open the page again; find a patient by card, name or telephone",
            )
        return self._read(handle)[MARK_BYTES:]

    def named(self, text: str) -> list[bytes]:
        """The ids of all handles in ``text``, ended ones included."""
        return [raw[MARK_BYTES:] for raw in map(self._read, _HANDLE.findall(text)) if raw]

    def has_ended(self, text: str) -> bool:
        """Whether ``text`` holds a handle of another sign-in."""
        return self.renewed(text) != text

    def renewed(self, text: str) -> str:
        """``text`` with the handles of this sign-in."""

        def renew(found: re.Match[str]) -> str:
            raw = self._read(found[0])
            return self.handle(raw[MARK_BYTES:]) if raw else found[0]

        return _HANDLE.sub(renew, text)

    def lasting(self, text: str) -> bytes:
        """``text`` as it is the same for every sign-in: only for comparing, or for a digest."""
        plain = _HANDLE.sub(lambda found: self._read(found[0])[MARK_BYTES:].hex(), text)
        return plain.encode(errors="replace")

    def _mark(self) -> bytes:
        who = self._sessions._current
        return who.mark[:MARK_BYTES] if who else bytes(MARK_BYTES)

    def _read(self, handle: str) -> bytes:
        if not _HANDLE.fullmatch(handle):
            return b""
        try:
            return self._cipher.decrypt(bytes.fromhex(handle.translate(_READ)), None)
        except InvalidTag:
            return b""
