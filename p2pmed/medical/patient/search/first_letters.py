"""Names of all whom this session may read, as first letters find them: for ``node.search``.

Rule of this file: it proposes, and an opened record decides, as with tokens. Names are read when
somebody first searches by one, and again when something may have changed them or who may read them.
They are in memory until the session ends; of many, a copy is kept in one sealed file of whoever
read them (``medical/record/access/index_file.py``). What was read is told as upkeep.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Iterable, Iterator
from datetime import date
from itertools import islice
from typing import TYPE_CHECKING, Final, TypeAlias

import msgspec

from p2pmed.ledger.transaction import Entry, LaneKey
from p2pmed.medical.fhir.display.stored import is_directory
from p2pmed.medical.record.access.index_file import IndexFile
from p2pmed.medical.record.access.people import entries_in
from p2pmed.medical.record.beginnings import asked_beginnings, begins
from p2pmed.medical.record.terms import birth_as_written, names_as_written

if TYPE_CHECKING:
    from p2pmed.medical.ports import Records

log = logging.getLogger("p2pmed.node")

Copy: TypeAlias = tuple[list[tuple[bytes, int]], dict[bytes, str], dict[bytes, str], list[bytes]]
"""The position in each log, names and birth dates by patient, and the unread patients."""

LAYOUT: Final = "3"
"""Another one after a change of ``written_names``: copies are then made again."""
AT_ONCE: Final = 32
SLICE: Final = 8
FOLLOWED_AT_ONCE: Final = 256
"""Entries of a log; to go through them takes as long as to read a few names."""
PATIENCE_S: Final = 2.0
"""For names that were not read yet; after that the reading goes on beside other work."""
MANY: Final = 1_000
MOMENT_S: Final = 0.1
"""Patience while many names are read, for whoever found somebody without them."""
KEPT_FROM: Final = 32
"""Names read since the last copy: fewer are soon read again."""
KEPT_AT_ONCE: Final = 2_048
"""A copy is made after so many, though more wait."""
CHANGING: Final = ("patient.", "access.", "facility.", "refer", "record.r", "record.s", "shred.")
"""How kinds begin after which a name may be another one, open or closed."""


class FirstLetters:
    """For one node."""

    def __init__(self, node: Records) -> None:
        self._node = node
        self._file = IndexFile(node, "names", LAYOUT)
        self._changing = asyncio.Lock()
        self._keeping = asyncio.Lock()
        self._reading: asyncio.Task[None] | None = None
        self.forget()
        node.erasure.at_erasure.append(self._erased)

    def _erased(self) -> None:
        """No copy keeps somebody who is being erased; the next reading makes another."""
        self._file.delete()
        self._new += KEPT_FROM

    def forget(self) -> None:
        """Drop all: the session is over."""
        if self._reading is not None:
            self._reading.cancel()
        self._reading = None
        self._names: dict[bytes, str] = {}
        """By patient; empty where it is closed."""
        self._births: dict[bytes, str] = {}
        """By patient, of those who have one."""
        self._waiting: dict[bytes, None] = {}
        self._in_hand: list[bytes] = []
        """The patients that are being read."""
        self._heard: dict[LaneKey, int] | None = None
        self._new = 0

    async def refresh(self, *, found: bool) -> int:
        """Read the names that are new; how many are left, if it takes long. May be cancelled: the
        reading goes on. ``found``: whoever asks has somebody to show meanwhile.
        """
        async with self._changing:
            if self._heard is None:
                await self._begin()
            await self._follow()
        if (self._waiting or self._new >= KEPT_FROM) and self._reading is None:
            with self._node.sessions.unattended():  # whoever is shown is opened, and told, again
                self._reading = asyncio.create_task(self._read())
            self._reading.add_done_callback(self._ended)
        if (reading := self._reading) is not None:
            patience = PATIENCE_S
            if len(self._waiting) > MANY:
                patience = self._node.sessions.patience(MOMENT_S if found else PATIENCE_S)
            await asyncio.wait({reading}, timeout=patience)
            if not reading.done() or reading.cancelled():
                self._node.sessions.must_be_open()
                if patience:  # a command on a stopped home ends now, and the next goes on
                    await self._keep()
                return max(1, len(self._waiting))
            reading.result()
        return 0

    def _ended(self, reading: asyncio.Task[None]) -> None:
        if reading is self._reading:
            self._reading = None
            if reading.cancelled() or reading.exception():  # the next who ask begin again
                self.forget()

    def proposed(self, asked: tuple[str, ...]) -> Iterator[bytes]:
        """Patients of whom a name has all the beginnings of ``asked_beginnings``."""
        for patient, names in self._names.items():
            if asked[0] in names and begins(asked, names):
                yield patient

    async def _read_all(self) -> None:
        while await self.refresh(found=False):
            if self._reading is not None:
                await asyncio.wait({self._reading}, timeout=PATIENCE_S)

    async def called(self, text: str) -> list[bytes]:
        """Whoever has a word of ``text`` in a name, or all of it however it is spaced; waits until
        all have been read.
        """
        await self._read_all()
        asked = asked_beginnings(text)
        return [
            patient
            for patient, names in self._names.items()
            if any(f"{each} " in names.replace("\n", " ") + " " for each in asked)
            or all(each.strip() in names.replace(" ", "") for each in asked)
        ]

    async def born_since(self, day: date) -> list[bytes]:
        """Those who can be born on a day or later; waits until all have been read."""
        await self._read_all()
        first = day.isoformat()
        return [who for who, birth in self._births.items() if birth >= first[: len(birth)]]

    async def _begin(self) -> None:
        """Start from the copy, if there is one."""
        session = self._node.sessions.number
        raw = await self._file.load()
        if session != self._node.sessions.number:  # it is another person's
            raw = b""
        if raw:
            heard, self._names, self._births, waiting = msgspec.msgpack.decode(raw, type=Copy)
            self._heard = {LaneKey.from_bytes(lane): seq for lane, seq in heard}
        else:
            self._heard = dict(self._node.desk.logs.frontier())
            waiting = self._node.patients.known()
        self._waiting = dict.fromkeys(waiting)

    async def _follow(self) -> None:
        """Note whose names are to be read again."""
        logs, heard = self._node.desk.logs, self._heard
        assert heard is not None  # it has begun
        for lane in list(logs):
            while (at := heard.get(lane.key, 0)) + FOLLOWED_AT_ONCE < lane.durable_next:
                self._note(logs.entries(lane.key, at, at + FOLLOWED_AT_ONCE))
                heard[lane.key] = at + FOLLOWED_AT_ONCE
                self._new += SLICE  # counts towards a copy, so the next session skips it
                await asyncio.sleep(0)
                if heard is not self._heard:  # the session ended
                    return
            # What is not on the disk yet is looked at too, and comes again.
            self._note(logs.entries(lane.key, at, lane.next_seq))
            heard[lane.key] = lane.durable_next

    def _note(self, entries: Iterable[Entry]) -> None:
        for entry in filter(self._may_rename, entries):
            if patient := entry.envelope.subject:
                self._waiting[patient] = None
            else:  # a facility's key, say
                closed = (each for each, names in self._names.items() if not names)
                self._waiting.update(dict.fromkeys(closed))

    def _may_rename(self, entry: Entry) -> bool:
        return entry.kind.startswith(CHANGING) or (
            entry.kind == "record.amend" and self._node.people.is_about(entry)
        )

    async def _read(self) -> None:
        names, waiting = self._names, self._waiting
        while waiting:
            self._in_hand = some = list(islice(waiting, AT_ONCE))
            for patient in some:  # who is changed from here on waits again
                del waiting[patient]
            lives = self._node.people.lives(some)
            async with self._node.reads.searched(entries_in(lives)):
                for number, (patient, life) in enumerate(lives.items()):
                    if number % SLICE == 0:
                        is_long = len(waiting) > MANY
                        await (self._node.sessions.give_way() if is_long else asyncio.sleep(0))
                    raw = self._node.people.read(life) or b""
                    known = raw if raw and not is_directory(raw) else b""
                    names[patient] = names_as_written(known) if known else ""
                    self._births.pop(patient, None)
                    if known and (birth := birth_as_written(known)):
                        self._births[patient] = birth
            self._in_hand = []
            self._new += len(some)
            if self._new >= KEPT_AT_ONCE:
                await self._keep()
        await self._keep()

    async def _keep(self) -> None:
        """Make a copy, if there is more to keep than in the last one."""
        if self._new < KEPT_FROM or self._keeping.locked():
            return
        self._new = 0
        heard = [(lane.to_bytes(), seq) for lane, seq in (self._heard or {}).items()]
        waiting = [*self._in_hand, *self._waiting]
        read, births = dict(self._names), dict(self._births)
        for patient in waiting:  # they may have been erased
            read.pop(patient, None)
            births.pop(patient, None)
        copied = msgspec.msgpack.encode((heard, read, births, waiting))
        try:
            async with self._keeping:
                await self._file.save(lambda: copied)
        except OSError as error:
            log.info("names are read again in the next session: %s", type(error).__name__)
