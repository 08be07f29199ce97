"""The stored rows of ``desk.held_back``, for erasure hooks, which have only the disk."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from p2pmed.ledger.transaction import Entry, open_entry
from p2pmed.world import Disk, Space, rows_under

PREFIX: Final = b"held."
NUMBER_BYTES: Final = 12
"""Of the random number by which a clinic's computers all know a waiting transaction."""


def number_in(key: bytes) -> bytes:
    """The number in the key of a waiting transaction's row; empty for any other local row."""
    return key.removeprefix(PREFIX)[:NUMBER_BYTES] if key.startswith(PREFIX) else b""


def overwrite(disk: Disk, subject: bytes, ciphertext_of: Callable[[Entry], bytes]) -> None:
    """Put zeros over the ciphertexts that wait under ``subject``.

    The rest of each transaction still enters the log.
    """
    for name, raw in list(rows_under(disk, Space.LOCAL, PREFIX)):
        entry = open_entry(raw, network=bytes(32))  # neither its id nor its signature is used
        if entry.envelope.subject == subject and (text := ciphertext_of(entry)):
            disk.stage(Space.LOCAL, PREFIX + name, raw.replace(text, bytes(len(text))))
