"""What this device remembers of messages, as rows of ``Space.LOCAL``, and their erasure.

======  ==========================  ==========================================================
key     after it                    row
======  ==========================  ==========================================================
sms.m                               ``Modem``
sms.o   patient (16) + key (10)     its ``Fate`` (1), and since when (8). The key is a keyed hash
                                    of the occasion, and stands in the name of the spool's file
sms.c   the same                    what came of the call after a recall; it is kept for good
sms.k   patient (16) + key (10)     the same from the clinic's newest note, after its time (8)
sms.p   a log                       how far its notes are read
sms.t   a log                       the same for urgent texts
sms.i   keyed hash (10)             a message that came and is in no record, wrapped to the device
sms.w   the same hash               that this message has suspended the consents of its number
sms.b   the same hash               that it came without the headers that show a missing part
sms.s   the same hash               that the colleagues have it: ``TOLD`` from here, or a ``COPY``
sms.n   patient (16)                the patient's number, wrapped to the device
sms.x   hash (10)                   the same of an erased patient, until what came from it is gone
======  ==========================  ==========================================================
"""

from __future__ import annotations

from collections.abc import Iterator
from enum import IntEnum
from hashlib import blake2b
from typing import Final

from p2pmed.functions.hooks import Erased
from p2pmed.functions.local import LocalTable
from p2pmed.wire import codec
from p2pmed.wire.codec import Wire
from p2pmed.world import Disk

MODEM: Final = LocalTable(b"sms.m", erased="never")
OUT: Final = LocalTable(b"sms.o", erased="patient")
CALL: Final = LocalTable(b"sms.c", erased="patient")
NOTED_CALL: Final = LocalTable(b"sms.k", erased="patient")
POSITIONS: Final = LocalTable(b"sms.p", erased="never")
IN: Final = LocalTable(b"sms.i", erased="hook")
HEEDED: Final = LocalTable(b"sms.w", erased="hook")
BARE: Final = LocalTable(b"sms.b", erased="hook")
SHARED: Final = LocalTable(b"sms.s", erased="hook")
TEXT_POSITIONS: Final = LocalTable(b"sms.t", erased="never")
NUMBER: Final = LocalTable(b"sms.n", erased="patient")
ERASED: Final = LocalTable(b"sms.x", erased="hook")
KEY_BYTES: Final = 10
TOLD, COPY = b"told", b"copy"


class Modem(Wire):
    """Where the daemon's folders are, and between which hours messages leave."""

    folder: str
    from_hour: int
    until_hour: int


class Fate(IntEnum):
    """What became of a reminder."""

    QUEUED = 0
    SENT = 1
    FAILED = 2
    CALLED = 3
    WITHDRAWN = 4
    """Taken back before it left, since it was no longer due or allowed."""


def modem_of(disk: Disk) -> Modem | None:
    """The modem, if there is one."""
    raw = MODEM.get(disk)
    return codec.decode(raw, Modem) if raw else None


def fate_row(fate: Fate, now_ms: int) -> bytes:
    """The row of a reminder."""
    return bytes([fate]) + now_ms.to_bytes(8)


def fates(disk: Disk) -> Iterator[tuple[bytes, bytes, Fate, int]]:
    """Patient, key, fate and time of every reminder that is remembered."""
    for rest, raw in list(OUT.rows(disk)):
        yield rest[:-KEY_BYTES], rest[-KEY_BYTES:], Fate(raw[0]), int.from_bytes(raw[1:])


def erase(erased: Erased) -> None:
    """Delete the patient's files in the spool.

    What came from the patient is wrapped, and the node may be locked: the service deletes it as
    soon as somebody is signed in.
    """
    if not erased.wholly:
        return
    disk, patient = erased.disk, erased.patient
    keys = [key for key, _ in OUT.rows(disk, patient)]
    if keys and (modem := modem_of(disk)):
        from p2pmed.medical.care.messages.spool import Spool  # most nodes have no modem

        spool = Spool(modem.folder)
        spool.delete(*(path for key, (_, path) in spool.ours().items() if key in keys))
    if number := NUMBER.get(disk, patient):
        ERASED.put(disk, blake2b(number, digest_size=KEY_BYTES).digest(), number)
