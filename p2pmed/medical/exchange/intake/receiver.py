"""Receives HL7 v2 messages, and queues them for import, one item per patient.

A message is acknowledged, and its file deleted, only after the queue is flushed to the disk.
This works on a locked node too.
"""

from __future__ import annotations

import asyncio
import logging
import os
from collections import Counter
from collections.abc import Iterable, Sequence
from contextlib import AsyncExitStack
from datetime import datetime
from functools import partial
from itertools import islice
from pathlib import Path
from typing import TYPE_CHECKING, Final

from p2pmed.errors import InvalidTransaction, traceback_places
from p2pmed.medical.clinic_time import local_time
from p2pmed.medical.exchange.hl7 import (
    MESSAGE_BYTES_MAX,
    Unwanted,
    acknowledgements,
    by_person,
    codec_of,
    is_acknowledgement,
    messages_in,
)
from p2pmed.medical.exchange.intake.held_messages import (
    TOO_MANY,
    MessageHolder,
    refusal_with_advice,
)
from p2pmed.medical.exchange.intake.message_import import check_message
from p2pmed.medical.exchange.intake.mllp import listening
from p2pmed.medical.exchange.intake.sealed_files import RefusedFile, delete_files, restore_files
from p2pmed.medical.exchange.intake.store import Message, Source, Store
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.medical.exchange.intake.context import IntakeContext

FRAME_MESSAGES_MAX: Final = 5_000
"""The most messages in one MLLP frame, which may hold a batch."""

log = logging.getLogger("p2pmed.medical")


class NoSpace(Unwanted):
    """The queue is full; the sender should try again."""


class NotKept(InvalidTransaction):
    """The error for an invalid message that is dropped because the review queue is full."""


def no_room() -> NoSpace:
    """Build the error that refuses a message because the queue is full."""
    return NoSpace(TOO_MANY, hint="see `p2pmed import waiting`")


class Receiver:
    """Listens for HL7 v2 messages from all sending systems, and validates and queues them."""

    def __init__(self, node: IntakeContext, store: Store, arrived: asyncio.Event) -> None:
        self._node, self._store, self._arrived = node, store, arrived
        self._holder = MessageHolder(node, store)
        self._open: dict[Source, AsyncExitStack] = {}
        self._sealing = asyncio.Lock()
        """Held while an item's encrypted files change: it may stand for further ones."""
        self.faults: dict[tuple[str, str], str] = {}
        """By source, and ``port`` or ``folder``: why that cannot be used."""
        self.received, self.refused = Counter[str](), Counter[str]()
        self.last_refusal: dict[str, str] = {}

    async def checked(self, raw: bytes, source: Source) -> Message:
        """Validate a single-patient HL7 v2 message for import. Raises ``InvalidTransaction``."""
        check = partial(check_message, raw, source, is_practice=self._node.is_practice)
        try:
            person = await self._node.desk.by_size(len(raw), check)
        except InvalidTransaction:
            raise
        except Exception as error:  # one odd message must stop no other
            log.error(
                "a message was not read: %s at %s", type(error).__name__, traceback_places(error)
            )
            raise InvalidTransaction("this computer failed to import it") from None
        now = self._node.desk.now_ms()
        return Message(format="hl7", source=source.name, raw=raw, came_ms=now, person=person)

    async def queue(
        self,
        raws: Sequence[bytes],
        source: Source,
        *,
        refusal: InvalidTransaction | None = None,
    ) -> list[InvalidTransaction]:
        """Queue HL7 v2 messages on disk for import, and return the errors of rejected ones.

        With a ``refusal`` all are refused. Raises ``NoSpace``.
        Those are kept for review.
        """
        desk, errors = self._node.desk, list[InvalidTransaction]()
        if raws and not self._store.has_space(sum(map(len, raws))):
            raise no_room()
        async for raw in desk.paced((each for whole in raws for each in by_person(whole)), 8):
            try:
                if refusal:
                    raise refusal
                message = await self.checked(raw, source)
            except InvalidTransaction as error:
                is_kept = not raw or await self._holder.refuse(raw, source, error)
                is_lost = not is_kept and not isinstance(error, Unwanted)
                errors.append(NotKept(str(error), hint=error.hint) if is_lost else error)
                self.note(source, error)
                continue
            self._store.push(
                await desk.by_size(len(raw), self._store.sealed, message), message.person
            )
            self.received[source.name] += 1
        await desk.flush()
        self._arrived.set()
        return errors

    async def set_aside(self, path: Path, file: RefusedFile, source: Source, why: str) -> None:
        """Store an encrypted copy of a refused file durably. Raises ``OSError``."""
        async with self._sealing:
            await self._holder.refuse_file(path, file, source, why)
        await self._node.desk.flush()

    async def settle_files(self, item: bytes, file: RefusedFile, *, discard: bool) -> None:
        """Restore or delete quarantined import files, and remove them from the review queue."""
        folder = Path(os.fsdecode(file.folder))
        async with self._sealing:
            await (
                delete_files(folder, item) if discard else restore_files(self._node, folder, item)
            )
            self._store.release(item)

    def note(self, source: Source, error: InvalidTransaction) -> None:
        """Log and count a refused message, and remember the reason for its source."""
        log.warning("a message of the source %s was refused", source.name)
        self.refused[source.name] += 1
        self.last_refusal[source.name] = refusal_with_advice(error)

    # --- ports --------------------------------------------------------------------------------

    async def listen(self, sources: Iterable[Source]) -> None:
        """Listen for exactly these sources; a port that is taken is tried again at each call."""
        wanted = [each for each in sources if each.port]
        for gone in [each for each in self._open if each not in wanted]:
            await self._open.pop(gone).aclose()
        for each in (each for each in wanted if each not in self._open):
            stack, take = AsyncExitStack(), partial(self._answer, each)
            try:
                await stack.enter_async_context(listening(each.host, each.port, each.allow, take))
                self._open[each] = stack
                self.faults.pop((each.name, "port"), None)
            except OSError as error:
                self.faults[each.name, "port"] = refusal_with_advice(error)

    async def _answer(self, source: Source, frame: bytes) -> list[bytes]:
        raws = await self._node.desk.by_size(len(frame), _in_frame, frame)
        charset = codec_of(source.charset)
        if len(raws) == 1 and is_acknowledgement(raws[0], charset):
            return []
        try:
            if len(raws) > FRAME_MESSAGES_MAX:
                raise NoSpace(say("too many messages in one frame"), hint="send it in parts")
            errors = await self.queue(raws, source)
        except NoSpace as error:
            self.note(source, error)
            errors = [error]
        code = "A" if not errors else "R" if isinstance(errors[0], Unwanted) else "E"
        now, why = (
            local_time(self._node.desk.now_ms()),
            refusal_with_advice(errors[0]) if errors else "",
        )
        moment = datetime.fromisoformat(now)
        return acknowledgements(raws[0], charset, code, why, moment, both=source.both_acks)


def _in_frame(frame: bytes) -> list[bytes]:
    if len(frame) > MESSAGE_BYTES_MAX:
        return [frame]
    return [*islice(messages_in(frame), FRAME_MESSAGES_MAX + 1)] or [b""]
