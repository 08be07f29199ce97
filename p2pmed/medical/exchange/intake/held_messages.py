"""Stores incoming messages that could not be imported, encrypted, for review by staff.

Unmatched and rejected messages form one item for each patient.
"""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Final

import msgspec

from p2pmed.errors import InvalidTransaction, P2pmedError
from p2pmed.medical.care.inbox import InboxUrgency
from p2pmed.medical.exchange.hl7 import MESSAGE_BYTES_MAX, CutOff, Unwanted, by_person
from p2pmed.medical.exchange.intake.contents import contents
from p2pmed.medical.exchange.intake.message_import import person_in
from p2pmed.medical.exchange.intake.sealed_files import RefusedFile, seal_file
from p2pmed.medical.exchange.intake.store import Header, Message, Source, Store
from p2pmed.medical.patient.importing import UnclearIdentity, divided, read_document
from p2pmed.sentences import say
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.exchange.intake.context import IntakeContext

CANDIDATES_MAX: Final = 8
TOO_MANY: Final = say("too many messages wait")


def refusal_with_advice(error: InvalidTransaction | OSError) -> str:
    """Why something was refused, with what to do; it holds nothing of a patient."""
    if isinstance(error, OSError):
        return error.strerror or type(error).__name__
    return f"{error}; {error.hint}" if error.hint else str(error)


class MessageHolder:
    """Stores incoming messages that could not be imported, for review by staff.

    They are durable after ``desk.flush``.
    """

    def __init__(self, node: IntakeContext, store: Store) -> None:
        self._node, self._store = node, store

    async def hold(self, message: Message, error: P2pmedError) -> None:
        """Queue a message that could not be imported for review by staff, with the reason.

        A FHIR document about several people is queued instead, as one Bundle for each.
        Raises ``Locked``.
        """
        if await self._queue_parts(message):
            return
        sealed = self._store.held(self._store.id_of(message))
        before = self._store.opened(sealed) if sealed else None
        requested = error if isinstance(error, UnclearIdentity) else UnclearIdentity(str(error))
        why, person = str(error), requested.person or message.person
        if any(each.hex()[:8] in why for each in requested.candidates):  # the page names them
            why = str(say("a known patient has this number or address, and other details"))
        gravity, lines = await self._contents(message, requested.filed)
        came_ms = (before or message).came_ms
        message = replace(message, raw=b"") if message.filed_for else message
        header = Header(
            came_ms=came_ms,
            size=len(message.raw),
            candidates=requested.candidates[:CANDIDATES_MAX],
            about=self._store.about(person),
            gravity=gravity,
            unlike=requested.unlike,
            is_open=requested.is_open,
            filed_for=message.filed_for,
            is_split=True,
        )
        await self._put(
            replace(message, why=why, person=person, lines=lines, came_ms=came_ms), header
        )

    async def _queue_parts(self, message: Message) -> bool:
        """Queue a FHIR document's part for each person; return whether it has several."""
        if message.format != "fhir" or message.filed_for:
            return False
        desk, store = self._node.desk, self._store
        parts = await desk.by_size(len(message.raw), _parts, message)
        async for raw, person in desk.paced(parts, 16):
            part = replace(message, raw=raw, person=person, why="", lines=())
            store.push(await desk.by_size(len(raw), store.sealed, part), person)
        if parts:
            store.release(store.id_of(message))
        return bool(parts)

    async def refuse_file(self, path: Path, file: RefusedFile, source: Source, why: str) -> None:
        """Store an encrypted copy of a refused file, and list it for review by staff.

        Raises ``OSError``.
        If no more refused items fit, one item stands for all further files of its folder.
        """
        raw, now = msgspec.msgpack.encode(file), self._node.desk.now_ms()
        kept = say("the file is kept encrypted; Try again puts it back with the ending .part")
        name = file.name.decode(errors="replace")
        message = Message(
            format="file",
            source=source.name,
            raw=raw,
            came_ms=now,
            why=f"{why}; {kept}",
            lines=(name,),
        )
        own = self._store.id_of(message)
        if not self._store.has_space_for_refused(len(raw), is_other=False):
            raw = msgspec.msgpack.encode(RefusedFile(folder=file.folder))
            message = replace(message, raw=raw, why=f"{TOO_MANY}; {kept}", lines=())
        await seal_file(self._node, path, file, self._store.id_of(message), own)
        header = Header(came_ms=now, size=len(raw), candidates=(), is_refused=True, is_split=True)
        await self._put(message, header)

    async def refuse(self, raw: bytes, source: Source, error: InvalidTransaction) -> bool:
        """Store a rejected HL7 message for review; return ``False`` if the queue is full.

        It also works on a locked node.
        """
        node, raw = self._node, raw[: MESSAGE_BYTES_MAX + 1]
        is_other = isinstance(error, Unwanted) and len(raw) <= MESSAGE_BYTES_MAX
        gravity, lines = (
            InboxUrgency.OTHER if is_other else InboxUrgency.UNCOMPARED,
            tuple[str, ...](),
        )
        if not self._store.has_space_for_refused(len(raw), is_other=is_other):
            return False
        person = await node.desk.by_size(len(raw), person_in, raw, source)
        message = Message(
            format="hl7", source=source.name, raw=raw, came_ms=node.desk.now_ms(), person=person
        )
        if isinstance(error, CutOff):  # a person can tell by these whether it is whole
            gravity, lines = await self._contents(message)
        header = Header(
            came_ms=message.came_ms,
            size=len(raw),
            candidates=(),
            about=self._store.about(person),
            gravity=gravity,
            is_refused=True,
            is_split=True,
        )
        await self._put(replace(message, why=refusal_with_advice(error), lines=lines), header)
        return True

    async def split_former(self) -> None:
        """Migrate messages that release 0.5.0 queued for review into one queue item per patient.

        Raises ``Locked``.
        """
        store = self._store
        async for name, header in self._node.desk.paced(store.waiting(), 16):
            sealed = b"" if header.is_split else store.held(name) or b""
            if not (message := store.opened(sealed) if sealed else None):
                continue
            if await self._queue_parts(message):
                continue
            raws = by_person(message.raw) if message.format == "hl7" else []
            if len(raws) < 2:
                store.hold(name, replace(header, is_split=True), sealed)
                continue
            people = [person_in(each, self._source(message)) for each in raws]
            first = people.index(message.person) if message.person in people else 0
            for raw, person in zip(raws[first:], people[first:], strict=True):  # the rest is filed
                question = UnclearIdentity(message.why).about(person, header.candidates)
                other = InvalidTransaction(say("it came with another patient's: try it again"))
                own = replace(message, raw=raw, person=person)
                await self.hold(own, question if person == message.person else other)
            store.release(name)

    def _source(self, message: Message) -> Source:
        return self._store.sources().get(message.source) or Source(name=message.source)

    async def _contents(
        self, message: Message, filed: tuple[bytes, ...] = ()
    ) -> tuple[InboxUrgency, tuple[str, ...]]:
        node = self._node
        about = message, self._source(message), node.medicines.tables, node.codes.catalogue()
        return await node.desk.by_size(
            sum(map(len, (message.raw, *filed))), contents, *about, filed
        )

    async def _put(self, message: Message, header: Header) -> None:
        sealed = await self._node.desk.by_size(len(message.raw), self._store.sealed, message)
        self._store.hold(self._store.id_of(message), header, sealed)


def _parts(message: Message) -> list[tuple[bytes, bytes]]:
    with suppress(P2pmedError):  # what cannot be read waits whole, with that reason
        return divided(read_document(message.raw, message.answers.server))
    return []
