"""What a courier's parcel says of its sender, and what a device remembers of each other place.

Rule: a parcel holds all that the other place has not said it has. So a lost parcel needs no
replacement, and one that came whole settles all before it.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from functools import lru_cache
from typing import Annotated, Final

import msgspec

from p2pmed.aio.threads import in_thread_if_large
from p2pmed.app.drives.carried_files import MissingFiles
from p2pmed.app.drives.contents import Known
from p2pmed.app.drives.notes import Note
from p2pmed.app.drives.parcel import LABEL_BYTES_MAX
from p2pmed.functions.local import LocalTable
from p2pmed.ledger.transaction import LogKey
from p2pmed.limits import AUTHOR_LOGS_MAX
from p2pmed.medical.record.deliveries import note_delivered
from p2pmed.wire import codec
from p2pmed.wire.codec import (
    Bytes16,
    Bytes32,
    Labelled,
    NonNegativeInt,
    OptionalId,
    Text,
    TimeMs,
    Wire,
)
from p2pmed.world import Disk

PARCELS_MAX: Final = 64
"""Remembered for each place, in each direction."""
FILES_MAX: Final = 65_536
_PLACE: Final = LocalTable(b"courier place ", erased="never")
"""Row of ``Space.LOCAL``, before a place: a ``Route``."""
_SENT: Final = LocalTable(b"courier sent ", erased="never")
"""Before a place: a ``_Sent`` for each of the last parcels that it has not confirmed."""


class Reach(Wire):
    """How far a log goes."""

    author: Bytes32
    incarnation: Bytes16
    end: NonNegativeInt

    @property
    def log_key(self) -> LogKey:
        """The log."""
        return LogKey(self.author, self.incarnation)


LISTINGS: Final = Reach(bytes(32), b"listings".ljust(16, b"\0"), 1)
"""The last of a label's logs, if the annex has listings. It counts as lacking until they are taken,
so a program that cannot take them does not call the parcel whole."""
Reaches = Annotated[tuple[Reach, ...], msgspec.Meta(max_length=AUTHOR_LOGS_MAX)]


class Label(Labelled):
    """Signed by the device that packed a parcel."""

    label = "label"

    id: Bytes16
    made_ms: TimeMs
    hold: Text
    """The place whose logs alone it wants beside the county's; empty for all."""
    ledger: OptionalId
    """In which it lives."""
    logs: Reaches
    ledgers: Annotated[
        tuple[tuple[Bytes32, NonNegativeInt], ...], msgspec.Meta(max_length=AUTHOR_LOGS_MAX)
    ]
    files: Annotated[tuple[Bytes32, ...], msgspec.Meta(max_length=FILES_MAX)]
    carried: Annotated[tuple[NonNegativeInt, ...], msgspec.Meta(max_length=AUTHOR_LOGS_MAX)]
    """Which of ``logs`` the receiver should then have up to their ends, by their positions."""
    took: Annotated[tuple[Bytes16, ...], msgspec.Meta(max_length=PARCELS_MAX)]
    """The last parcels from the receiver's place that came whole."""
    no_room: NonNegativeInt = 0
    """Attachments from the receiver's place for which it had no room, and that it still lacks."""

    @property
    def known(self) -> Known:
        """What its sender has."""
        author_logs = {each.log_key: each.end for each in self.logs}
        return Known(author_logs, dict(self.ledgers), frozenset(self.files))


class Packed(Wire):
    """A parcel that was packed here, and is not known to have arrived."""

    id: Bytes16
    made_ms: TimeMs
    entries: NonNegativeInt
    own: Reaches
    """This device's logs at that time."""


class Route(Wire):
    """What passes between this device and one other place."""

    out: tuple[Packed, ...] = ()
    took: tuple[Bytes16, ...] = ()
    last: Label | None = None
    """Of the parcel that was taken in last, whole or not."""
    heard_ms: TimeMs = 0
    is_answered: bool = True
    """Whether a parcel was packed for that place since."""
    sender: tuple[Bytes32, Bytes32] | None = None
    """The device that packed ``last``, and its X25519 key: its log may not be here."""
    unfit: tuple[Bytes32, ...] = ()
    """Attachments from there for which there was no room."""
    sent: Reaches = ()
    """To a place in another county: all logs here when the last parcel was packed."""
    note: Note | None = None
    """From the annex of its last parcel that had one."""
    lacking: MissingFiles = ()
    """Likewise."""


class _Sent(Wire):
    id: Bytes16
    written: Reaches
    """How far the parcel has what this place wrote for the receiver."""


def note_sent(disk: Disk, place: str, label: Label, written: Mapping[LogKey, int]) -> None:
    """Stage how far a parcel covers this place's logs, which ended at ``written`` before it."""
    carried = {label.logs[at].log_key for at in label.carried}
    is_listed = LISTINGS.log_key in carried
    ends = tuple(Reach(*at, end) for at, end in written.items() if is_listed or at in carried)
    sent = (*_sent_to(disk, place), _Sent(label.id, ends))
    _SENT.put(disk, place.encode(), codec.encode(sent[-PARCELS_MAX:]))


def note_confirmed(disk: Disk, place: str, took: Collection[bytes]) -> None:
    """Stage what has arrived at a place with the parcels that it took whole."""
    sent = _sent_to(disk, place)
    if arrived := [each for each in sent if each.id in took]:
        for reach in (reach for each in arrived for reach in each.written):
            note_delivered(disk, place, reach.log_key, reach.end)
        left = sent[sent.index(arrived[-1]) + 1 :]
        _SENT.put(disk, place.encode(), codec.encode(left) if left else None)


def _sent_to(disk: Disk, place: str) -> tuple[_Sent, ...]:
    raw = _SENT.get(disk, place.encode())
    return codec.decode(raw, tuple[_Sent, ...], limit=len(raw)) if raw else ()


def routes(disk: Disk) -> Iterator[tuple[str, Route]]:
    """Every place with which parcels were exchanged."""
    for place, raw in _PLACE.rows(disk):
        yield place.decode(), _read(raw)


def route_to(disk: Disk, place: str) -> Route:
    """What is remembered of one place."""
    raw = _PLACE.get(disk, place.encode())
    return _read(raw) if raw else Route()


async def read_ahead(disk: Disk, place: str) -> None:
    """Decode a long route in a thread, so that ``route_to`` is quick."""
    if raw := _PLACE.get(disk, place.encode()):
        await in_thread_if_large(len(raw), _read, raw)


def keep(disk: Disk, place: str, route: Route) -> None:
    """Stage it."""
    _PLACE.put(disk, place.encode(), codec.encode(route))


@lru_cache(maxsize=2)  # one act asks several times, and a label may be megabytes
def _read(raw: bytes) -> Route:
    return codec.decode(raw, Route, limit=2 * LABEL_BYTES_MAX)
