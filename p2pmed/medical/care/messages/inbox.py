"""Messages that come in: taken out of the spool at once, and filed when somebody is signed in.

A message stays on this device until it is in a record, or a person has dropped it. It leaves this
device's rows in the same commit in which it enters the record, so it is filed once. An urgent one
that waits for a person is copied to the clinic's other computers, until anybody sorts it.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Sequence
from datetime import datetime
from typing import TYPE_CHECKING, Final

from p2pmed.errors import INPUT_ERRORS, Conflict, Denied, Invalid
from p2pmed.functions.local import LocalTable
from p2pmed.kinds.fields import DAY_MS
from p2pmed.medical.care.messages import colleagues
from p2pmed.medical.care.messages import resources as fhir
from p2pmed.medical.care.messages.danger_words import is_about_the_frail, names_danger
from p2pmed.medical.care.messages.due_messages import AHEAD_DAYS, Occasions
from p2pmed.medical.care.messages.message_parser import dialled, is_same_number, understand
from p2pmed.medical.care.messages.resources import TEXTED
from p2pmed.medical.care.messages.rows import BARE, COPY, ERASED, HEEDED, IN, NUMBER, SHARED, TOLD
from p2pmed.medical.care.messages.spool import Arrived, Spool
from p2pmed.medical.care.monitoring import Line
from p2pmed.medical.care.visits import DAYS, KEPT, DayFactKind, DayList, VisitSubject, rows_of
from p2pmed.medical.clinic_time import local_time
from p2pmed.medical.record.access.record_batch import RecordBatch
from p2pmed.medical.record.access.shared_rows import read_rows
from p2pmed.medical.record.envelope import ReaderEnvelope
from p2pmed.system.local_time import local_datetime
from p2pmed.wire import codec

if TYPE_CHECKING:
    from p2pmed.medical.care.messages.context import MessagesContext

DOMAIN: Final = "text message"
WAITING_MAX: Final = 1_000
"""Further messages stay in the spool."""
DELAYED_DAYS: Final = 14
"""A network keeps a message no longer: an older date is a wrong clock's."""

NO_HEADERS: Final = LocalTable(b"sms without headers", erased="never")
"""Row of ``Space.LOCAL``: the format of the last message hides missing parts."""


class Inbox:
    """The messages that are in no record yet."""

    def __init__(self, node: MessagesContext, occasions: Occasions) -> None:
        self._node = node
        self._occasions = occasions
        self._tried: set[bytes] = set()
        """Those that wait for a person, as far as this session has found."""
        self.urgent: set[bytes] = set()
        """Of those, the ones that may be urgent."""
        node.sessions._at_lock += [self._tried.clear, self.urgent.clear]

    def keys(self) -> list[bytes]:
        """Of all messages that wait."""
        return [key for key, _ in IN.rows(self._node.desk.disk)]

    def has_work(self) -> bool:
        """Whether a message has not been looked at, or a patient was erased."""
        erased = ERASED.rows(self._node.desk.disk)
        return any(True for _ in erased) or not self._tried.issuperset(self.keys())

    async def collect(self, spool: Spool) -> None:
        """Move what has arrived out of the spool; the node may be locked. Raises ``OSError``."""
        desk = self._node.desk
        arrived = await asyncio.to_thread(list, spool.arrived(desk.clock.wall_ms()))
        arrived = arrived[: max(0, WAITING_MAX - len(self.keys()))] if arrived else []
        for message, parts, has_headers in arrived:
            key = self._occasions.key(parts[0].name, message.text)
            IN.put(desk.disk, key, self.sealed(codec.encode(message)))
            BARE.put(desk.disk, key, None if has_headers else b"\1")
            NO_HEADERS.put(desk.disk, b"", None if has_headers else b"\1")
        if arrived:
            await desk.flush()
            await asyncio.to_thread(spool.delete, *(e for _, parts, _ in arrived for e in parts))

    async def take_shared(self) -> None:
        """Take in the colleagues' urgent messages, and drop those that a colleague has sorted."""
        desk = self._node.desk
        await read_rows(self._node)
        for key, message in colleagues.new_urgent(self._node):
            IN.put(desk.disk, key, self.sealed(codec.encode(message)))
            SHARED.put(desk.disk, key, COPY)
        for key, _ in [*SHARED.rows(desk.disk)]:
            if colleagues.is_sorted(desk, key):
                self._unstage(key)

    def sealed(self, raw: bytes) -> bytes:
        """``raw``, wrapped to this device."""
        return ReaderEnvelope(DOMAIN, (self._node.network,)).wrap(self._node.keys.box_public, raw)

    def _opened(self, sealed: bytes) -> bytes:
        boxes = self._node.sessions._boxes().values()
        return ReaderEnvelope(DOMAIN, (self._node.network,)).unwrap(sealed, boxes) or b""

    def waiting(self, *, new: bool = False) -> dict[bytes, Arrived]:
        """By key, the oldest first; without text if it does not open. Raises ``Locked``."""
        found = {}
        for key, sealed in list(IN.rows(self._node.desk.disk)):
            if not (new and key in self._tried):
                raw = self._opened(sealed)
                closed = Arrived(sender="", sent="", came_ms=0, text="")
                found[key] = codec.decode(raw, Arrived) if raw else closed
        return dict(sorted(found.items(), key=lambda pair: (pair[1].sent, pair[1].came_ms)))

    async def drop(self, key: bytes) -> None:
        """Delete a message."""
        if SHARED.get(self._node.desk.disk, key):
            colleagues.announce_sorted(self._node.desk, key)
        self._unstage(key)
        await self._node.desk.flush()

    def _unstage(self, key: bytes) -> None:
        self.urgent.discard(key)
        for table in (IN, HEEDED, BARE, SHARED):
            table.put(self._node.desk.disk, key, None)

    async def forget_erased(self) -> None:
        """Delete what came from erased patients, unless another patient has the same number."""
        disk = self._node.desk.disk
        for rest, sealed in list(ERASED.rows(disk)):
            number = self._opened(sealed).decode()
            for key, message in () if self._occasions.holders(number) else self.waiting().items():
                if is_same_number(dialled(message.sender), number):
                    self._unstage(key)
            ERASED.put(disk, rest, None)
            disk.scrub()
            await self._node.desk.flush()

    def senders(self, message: Arrived) -> list[bytes]:
        """One registration of each person who has the sender's number."""
        occasions = self._occasions
        return list({occasions.names(e)[0]: e for e in occasions.holders(message.sender)}.values())

    async def is_doubted(self, message: Arrived) -> bool:
        """Whether somebody has the sender's number of whom it may not have been."""
        occasions, senders = self._occasions, self.senders(message)
        if names := [name for each in senders for name in occasions.names(each)]:
            await self._node.views.refresh(DAYS, patients=names)
        return any(occasions.is_doubted(e, message.sender, self.sent_ms(message)) for e in senders)

    def may_be_half(self, key: bytes, message: Arrived) -> bool:
        """Whether it has a reading, and nothing shows that words before it were not lost."""
        is_bare = BARE.get(self._node.desk.disk, key)
        return bool(is_bare and understand(message.text).numbers)

    async def sort(self) -> int:
        """File each new message whose number only one patient has; how many that were."""
        filed, desk = 0, self._node.desk
        for key, message in self.waiting(new=True).items():
            senders, shared = self.senders(message), SHARED.get(desk.disk, key)
            # Only the computer with the modem files by itself, or two would.
            if shared != COPY and await self._files_itself(key, message, senders):
                filed += 1
                continue
            number = dialled(message.sender).encode()
            for patient in senders:
                NUMBER.put(desk.disk, patient, self.sealed(number))
            await desk.flush()
            if shared or (number and await self._may_be_urgent(message, senders)):
                self.urgent.add(key)
                if not shared and await colleagues.announce_urgent(
                    self._node, key, message, senders
                ):
                    SHARED.put(desk.disk, key, TOLD)
            self._tried.add(key)
        return filed

    async def _files_itself(self, key: bytes, message: Arrived, senders: list[bytes]) -> bool:
        """Heed or file a message if no person must decide; whether it is gone from here."""
        said = understand(message.text)
        with contextlib.suppress(*INPUT_ERRORS, Denied):  # then it waits
            if said.wrong_number:
                await self._suspend(key, message)
            if said.stop and senders:
                await self._stop(senders)
                if said.is_whole:
                    await self.drop(key)
                    return True
            is_clear = len(senders) == 1 and not self.may_be_half(key, message)
            if is_clear and (said.wrong_number or not await self.is_doubted(message)):
                await self.file(key, message, senders[0])
                return True
        return False

    async def _may_be_urgent(self, message: Arrived, patients: Sequence[bytes]) -> bool:
        """By its words and numbers, for any of these patients; without one, for anybody."""
        watch, said, at_ms = self._node.monitoring, understand(message.text), self.sent_ms(message)
        lines = [Line({e: value}, at_ms) for e, value in (*said.numbers.items(), *said.perhaps)]
        people: list[bytes | None] = [*patients]
        if not people or is_about_the_frail(message.text):
            people.append(None)
        for patient in people:
            would_alarm, frail = await watch.foresee(patient, lines)
            if would_alarm or names_danger(message.text, frail=frail):
                return True
        return False

    async def _suspend(self, key: bytes, message: Arrived) -> None:
        """End messages to a wrong number; once, since a person may renew a consent meanwhile."""
        node, number = self._node, dialled(message.sender)
        if HEEDED.get(node.desk.disk, key):
            return
        now = local_time(node.desk.now_ms())
        for patient in self.senders(message):
            agreed = self._occasions.agreed(patient)
            if agreed and is_same_number(agreed.number, number):
                about = VisitSubject(patient=agreed.patient, visit="", at=now)
                written = RecordBatch(node, agreed.patient)
                written.add(fhir.consent(about, agreed.number, agreed.language, wrong=True))
                await written.write()
                await node.views.refresh(TEXTED, patients=[agreed.patient])
        HEEDED.put(node.desk.disk, key, b"\1")
        await node.desk.flush()

    async def _stop(self, patients: list[bytes]) -> None:
        """Whoever has the telephone ends the messages of all who share it."""
        now = local_time(self._node.desk.now_ms())
        for patient in patients:
            if (agreed := self._occasions.agreed(patient)) and agreed.number:
                about = VisitSubject(patient=agreed.patient, visit="", at=now)
                written = RecordBatch(self._node, agreed.patient)  # it holds if a link is undone
                written.add(fhir.consent(about, "", agreed.language))
                await written.write()
                await self._node.views.refresh(TEXTED, patients=[agreed.patient])

    async def file(self, key: bytes, message: Arrived, patient: bytes) -> None:
        """Put a message into a patient's record.

        Raises ``Invalid`` or ``Conflict`` or ``Denied``.
        """
        node, said, at_ms = self._node, understand(message.text), self.sent_ms(message)
        if said.stop:
            await self._stop([patient])
            if said.is_whole:
                await self.drop(key)
                return
        if not message.text.strip():
            raise Invalid.of(
                "words", "nothing is written", hint="call the sender, then discard the message"
            )
        understood = said.is_whole and (not said.yes or await self._confirms(patient, at_ms))
        if not understood:
            await self._must_be_listed(patient)
        written = RecordBatch(node, patient)
        written.local.append(IN.row(key, None))
        about = VisitSubject(patient=patient, visit="", at=local_time(at_ms))
        text = message.text.strip()
        if said.numbers:
            if said.says_more:
                written.add(fhir.incoming(about, text, understood=True))
            line = Line(said.numbers, at_ms)
            await node.monitoring.save(written, patient, [line], fhir.BY_TEXT.display)
        else:  # a number beside other words may be somebody else's, of another day, or no reading
            urgent = not understood and await self._may_be_urgent(message, [patient])
            written.add(fhir.incoming(about, text, understood=understood, urgent=urgent))
            await written.write()
        await self.drop(key)  # nothing was written if the record had these readings

    async def _must_be_listed(self, patient: bytes) -> None:
        """*Today* keeps a patient's last few questions: one more must not push out an open one."""
        facts = await self._node.visits._agenda.of(patient)
        requested = [each.record for each in facts if each.what is DayFactKind.ASKED and each.mine]
        rows = rows_of(facts, self._node.desk.days.this_day())
        is_open = (row.record == requested[-1] for row in rows if row.on is DayList.ASKED)
        if len(requested) >= KEPT[DayFactKind.ASKED] and any(is_open):
            raise Conflict("answer this patient’s earlier questions first")

    async def _confirms(self, patient: bytes, at_ms: int) -> bool:
        """Whether a yes answers the reminder of a visit that is still planned for that day."""
        sql = """SELECT written, name FROM text_told
            WHERE patient = ? AND occasion = 'visit' AND written > ?"""
        node, since = self._node, at_ms - (AHEAD_DAYS + 1) * DAY_MS
        names = self._occasions.names(patient)
        reported = [row for each in names for row in node.views.query(TEXTED, sql, [each, since])]
        if not reported:
            return False
        await node.views.refresh(DAYS, patients=names)
        due = self._occasions.planned(patient)
        return due is not None and due.name == max(reported)[1]

    def sent_ms(self, message: Arrived) -> int:
        """By the network's clock, if that can be; else when it came."""
        came = min(message.came_ms, self._node.desk.now_ms())
        with contextlib.suppress(ValueError, OverflowError, OSError):
            when = local_datetime(datetime.strptime(message.sent, "%Y%m%d_%H%M%S"))
            if 0 <= came - (sent := int(when.timestamp()) * 1_000) <= DELAYED_DAYS * DAY_MS:
                return sent
        return came
