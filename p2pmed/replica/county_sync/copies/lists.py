"""A county device's lists: for each place, the ids of the entries that concern it, in order.

The lists are this device's own index, and no part of a ledger. Each device numbers them in its own
way, under an id of its own; a village keeps one position for each.

Rows of ``Space.LOCAL``, after ``list ``:

==================================  ===============================================================
``id``                              the id of these lists (16)
``end `` + priority (1) + place     the length of a list (8)
``item `` + list (8) + number (8)   an entry's id
``has `` + place (8) + id           the priority with which the place was given that entry (1)
``under `` + topic (16) + id        nothing: the entry is about that topic, besides its subject
``follows `` + topic (16) + place   whether the place follows it now (1), and since which hybrid
                                    clock reading (8); with 0 it only did, and gets erasures
``cited `` + id                     the topics (16 each) whose followers are sent that entry, and
                                    what follows from it
``unplaced `` + id + key            nothing: the entry is for a key whose place is not known yet
``undone `` + id                    the ids of the entries that undo it
``behind `` + subject + place (8)   nothing: that entry is only on the place's second list
+ id
``routed `` + log (48)              how far that log has been gone through (8)
==================================  ===============================================================
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Final, NamedTuple

from p2pmed.ledger.transaction import LogKey
from p2pmed.replica.county_sync.routing import Priority
from p2pmed.wire.hashing import labelled_digest
from p2pmed.world import Disk, Space, rows_under

EVERYBODY: Final = ""
"""The place whose lists every village is sent."""
_ID, _END, _ITEM = b"list id", b"list end ", b"list item "
_CITED, _UNPLACED = b"list cited ", b"list unplaced "
_UNDONE, _BEHIND = b"list undone ", b"list behind "
_HAS, _UNDER, _FOLLOWS = b"list has ", b"list under ", b"list follows "
_READ: Final = b"list routed "
"""A release that routes further gives it another name, so that earlier entries go further too."""


class ListName(NamedTuple):
    """Which list. Names sort in the order in which the lists are sent."""

    priority: Priority
    place: str

    def to_bytes(self) -> bytes:
        """As in a row's key."""
        return bytes([self.priority]) + self.place.encode()


class Lists:
    """The rows of one device."""

    def __init__(self, disk: Disk) -> None:
        self._disk = disk
        self.id = disk.get(Space.LOCAL, _ID) or b""
        """Empty until a village has asked: the lists are made only where they are used."""
        self.ends = {
            ListName(Priority(key[0]), key[1:].decode()): int.from_bytes(raw)
            for key, raw in rows_under(disk, Space.LOCAL, _END)
        }
        rows = rows_under(disk, Space.LOCAL, _READ)
        self._read = {LogKey.from_bytes(key): int.from_bytes(raw) for key, raw in rows}
        self.grown: dict[str, None] = {}
        """The places whose lists have grown; whoever tells the villages empties it."""

    def begin(self, name: bytes) -> None:
        """Give new lists their id, which is random (16 bytes)."""
        self.id = name
        self._disk.stage(Space.LOCAL, _ID, name)

    def series(self, name: ListName, boot: bytes) -> LogKey:
        """What a village calls a list. After a restore, with another ``boot``, it is a new one."""
        return LogKey(
            bytes(32), labelled_digest("copy list", self.id + boot + name.to_bytes())[:16]
        )

    def read_to(self, log_key: LogKey) -> int:
        """The first entry of a log that has not been gone through."""
        return self._read.get(log_key, 0)

    def note_read(self, log_key: LogKey, end: int) -> None:
        """A log has been gone through up to ``end``."""
        self._read[log_key] = end
        self._disk.stage(Space.LOCAL, _READ + log_key.to_bytes(), end.to_bytes(8))

    # --- the lists --------------------------------------------------------------------------

    def names(self, is_wanted: Callable[[str], bool]) -> list[ListName]:
        """The lists of the wanted places, in the order of sending."""
        return sorted(e for e in self.ends if is_wanted(e.place))

    def has(self, name: ListName, entry_id: bytes) -> bool:
        """Whether the place is sent an entry by this list, or by one that goes before it."""
        for place in dict.fromkeys((name.place, EVERYBODY)):
            row = self._disk.get(Space.LOCAL, _HAS + _short(place.encode()) + entry_id)
            if row is not None and row[0] <= name.priority:
                return True
        return False

    def add(self, name: ListName, entry_id: bytes) -> None:
        """Append an entry to a list."""
        stage, key, number = self._disk.stage, name.to_bytes(), self.ends.get(name, 0)
        self.ends[name] = number + 1
        stage(Space.LOCAL, _ITEM + _short(key) + number.to_bytes(8), entry_id)
        stage(Space.LOCAL, _END + key, (number + 1).to_bytes(8))
        stage(Space.LOCAL, _HAS + _short(name.place.encode()) + entry_id, key[:1])
        self.grown[name.place] = None

    def items(self, name: ListName, start: int) -> Iterator[tuple[int, bytes]]:
        """Number and id of a list's entries from ``start`` on."""
        prefix = _ITEM + _short(name.to_bytes())
        for number in range(start, self.ends.get(name, 0)):
            if entry_id := self._disk.get(Space.LOCAL, prefix + number.to_bytes(8)):
                yield number, entry_id

    def holders(self, entry_id: bytes) -> list[str]:
        """The places that were sent an entry."""
        if self.has(ListName(Priority.REST, EVERYBODY), entry_id):
            return [EVERYBODY]
        places = dict.fromkeys(each.place for each in self.ends)
        return [each for each in places if self.has(ListName(Priority.REST, each), entry_id)]

    def note_undoing(self, undone: bytes, entry_id: bytes) -> None:
        """Remember that an entry undoes another, for the places that are sent that one later."""
        if entry_id not in (before := self.undoing(undone)):
            self._disk.stage(Space.LOCAL, _UNDONE + undone, b"".join((*before, entry_id)))

    def undoing(self, entry_id: bytes) -> list[bytes]:
        """The ids of the entries that undo one."""
        row = self._disk.get(Space.LOCAL, _UNDONE + entry_id) or b""
        return [row[at : at + 32] for at in range(0, len(row), 32)]

    def note_behind(self, subject: bytes, place: str, entry_id: bytes) -> None:
        """Remember that an entry about a subject waits on a place's second list."""
        self._disk.stage(Space.LOCAL, _behind(subject, place) + entry_id, b"")

    def behind(self, subject: bytes, place: str) -> list[bytes]:
        """The ids of those entries."""
        return [name for name, _ in rows_under(self._disk, Space.LOCAL, _behind(subject, place))]

    def forget_behind(self, subject: bytes, place: str, ids: list[bytes]) -> None:
        """They are on the first list now."""
        for entry_id in ids:
            self._disk.stage(Space.LOCAL, _behind(subject, place) + entry_id, None)

    # --- topics -----------------------------------------------------------------------------

    def file(self, topic: bytes, entry_id: bytes) -> None:
        """Keep an entry under a topic, for those who follow that later."""
        self._disk.stage(Space.LOCAL, _UNDER + topic + entry_id, b"")

    def cite(self, topic: bytes, entry_id: bytes) -> None:
        """Keep an entry under a topic, and remember that for what follows from the entry."""
        self.file(topic, entry_id)
        if topic not in (before := self.citing(entry_id)):
            self._disk.stage(Space.LOCAL, _CITED + entry_id, b"".join((*before, topic)))

    def citing(self, entry_id: bytes) -> list[bytes]:
        """The topics under which an entry was cited."""
        row = self._disk.get(Space.LOCAL, _CITED + entry_id) or b""
        return [row[at : at + 16] for at in range(0, len(row), 16)]

    def filed(self, topic: bytes) -> list[bytes]:
        """The ids of the entries that were kept under a topic."""
        return [name for name, _ in rows_under(self._disk, Space.LOCAL, _UNDER + topic)]

    def note_unplaced(self, entry_id: bytes, key: bytes, *, is_so: bool = True) -> None:
        """Note that an entry is for a key whose place is unknown; or that it is known now."""
        self._disk.stage(Space.LOCAL, _UNPLACED + entry_id + key, b"" if is_so else None)

    def unplaced(self) -> list[tuple[bytes, bytes]]:
        """Each such entry's id, with the key."""
        return [(e[:32], e[32:]) for e, _ in rows_under(self._disk, Space.LOCAL, _UNPLACED)]

    def followers(self, topic: bytes) -> dict[str, bool]:
        """Each place that ever followed a topic, and whether it does now."""
        rows = rows_under(self._disk, Space.LOCAL, _FOLLOWS + topic)
        return {place.decode(): bool(row[0]) for place, row in rows}

    def following(self, topic: bytes, place: str) -> tuple[bool, int]:
        """Whether a place follows a topic, and the hybrid clock of its last word on that, or 0."""
        row = self._disk.get(Space.LOCAL, _FOLLOWS + topic + place.encode()) or bytes(9)
        return bool(row[0]), int.from_bytes(row[1:])

    def set_following(self, topic: bytes, place: str, *, follows: bool, hlc: int = 0) -> None:
        """Note that a place follows a topic, or only did."""
        row = bytes([follows]) + hlc.to_bytes(8)
        self._disk.stage(Space.LOCAL, _FOLLOWS + topic + place.encode(), row)


def _behind(subject: bytes, place: str) -> bytes:
    return _BEHIND + subject + _short(place.encode())


def _short(name: bytes) -> bytes:
    return labelled_digest("copy list key", name)[:8]
