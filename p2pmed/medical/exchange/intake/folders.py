"""Watch folders for HL7 v2 files, and delete each once its messages are stored encrypted.

A file that holds something else is not ours to destroy: ``sealed_files.py`` encrypts it.
"""

from __future__ import annotations

import errno
import os
import time
from collections.abc import Iterable
from contextlib import aclosing, suppress
from functools import partial
from pathlib import Path
from typing import Final, TypeAlias

from p2pmed.aio.threads import in_thread
from p2pmed.errors import InvalidTransaction
from p2pmed.medical.exchange.hl7 import CutOff, Unwanted
from p2pmed.medical.exchange.intake.files import (
    BROKEN_MAX,
    NoHl7,
    batches_in,
    ends_too_soon,
    is_being_written,
)
from p2pmed.medical.exchange.intake.held_messages import refusal_with_advice
from p2pmed.medical.exchange.intake.receiver import NoSpace, NotKept, Receiver
from p2pmed.medical.exchange.intake.sealed_files import SEALED, RefusedFile
from p2pmed.medical.exchange.intake.store import Source
from p2pmed.sentences import say
from p2pmed.storage.files import WRITABLE_FOLDERS
from p2pmed.values import MutableStruct

LOOK_S: Final = 2.0
"""A file is read once it has not changed between two looks."""
WHOLE_S: Final = 60.0
"""How long a file that does not change is given to become whole."""
STALLED_S: Final = 10.0
"""After this long, a file that is cut off is a fault of its source."""
UNFINISHED: Final = (".tmp", ".part", ".partial", ".filepart", ".crdownload")
FORMER_REFUSALS: Final = "refused"
"""The folder in which 0.5.0 left refused files, each with its reason in a file of this ending."""
FORMER_REASON: Final = ".why.txt"
BROKEN_OF_PEOPLE_MAX: Final = 900
"""Broken messages of one file, after which it is refused although they name patients."""
_State: TypeAlias = tuple[int, int]
"""When a file last changed, and its size."""


class _Watched(MutableStruct):
    state: _State
    since: float
    """The time since which the file has not changed, by the monotonic clock."""
    stored: int = 0
    """How many of its messages are sealed."""
    broken: int = 0
    """How many of those are broken."""
    is_stalled: bool = False
    """Whether it is cut off, and has not changed for ``STALLED_S``."""
    is_read: bool = False
    refusal: str = ""
    """Why the file is refused, until it has an encrypted copy."""


class Folders:
    """Polls the folders into which other systems drop HL7 v2 files, and queues those files."""

    def __init__(self, receiver: Receiver) -> None:
        self._receiver = receiver
        self._files: dict[Path, _Watched] = {}

    async def look(self, sources: Iterable[Source]) -> None:
        """Queue the files that have stopped growing and are whole, the oldest first."""
        before, now, fault = self._files, {}, ""
        for source in (each for each in sources if each.folder):
            try:
                found, fault = await in_thread(partial(_listed, source)), ""
            except OSError as error:
                found, fault = {}, refusal_with_advice(error)
            for path in sorted(found, key=lambda each: (found[each][0], each)):
                if path not in before or before[path].state != found[path]:
                    now[path] = _Watched(found[path], time.monotonic())
                    continue
                now[path] = before[path]
                try:
                    await self._take(path, source, now[path])
                    fault = fault or (_CUT_OFF if now[path].is_stalled else "")
                except FileNotFoundError:
                    continue
                except NoSpace as error:
                    fault = refusal_with_advice(error)
                except OSError as error:
                    fault = _READ_ONLY if error.errno == errno.EROFS else refusal_with_advice(error)
            self._receiver.faults[source.name, "folder"] = fault
        self._files = now

    async def _take(self, path: Path, source: Source, file: _Watched) -> None:
        """Queue a finished file's messages and remove it; if that fails, it is not reread."""
        if not file.is_read and path.parent != Path(source.folder):
            file.is_read = True
            file.refusal = "" if path.name.endswith(FORMER_REASON) else _REFUSED_BEFORE
        if not file.is_read:
            waited, file.is_stalled = time.monotonic() - file.since, False
            is_overdue = waited >= WHOLE_S
            if not is_overdue and await in_thread(partial(is_being_written, path)):
                return
            if (is_cut := await in_thread(partial(ends_too_soon, path))) and not is_overdue:
                file.is_stalled = waited >= STALLED_S and file.state[1] > 0
                return
            try:
                await self._read(path, source, file, is_cut=is_cut)
            except NoHl7 as error:
                self._receiver.note(source, error)
                file.refusal = str(error)
            file.is_read = True
        if file.refusal and file.state[1]:
            refused = RefusedFile(
                folder=os.fsencode(source.folder),
                name=os.fsencode(path.name),
                changed_ns=file.state[0],
                size=file.state[1],
            )
            await self._receiver.set_aside(path, refused, source, file.refusal)
            file.refusal = ""
        await in_thread(partial(_delete, path, file.state, source))

    async def _read(self, path: Path, source: Source, file: _Watched, *, is_cut: bool) -> None:
        """Queue a file's remaining messages. Raises ``NoSpace``, ``NoHl7`` or ``OSError``."""
        skipped, nameless, last = file.stored, 0, list[bytes]()
        async with aclosing(batches_in(path)) as batches:
            async for batch in batches:
                raws, skipped = [*last, *batch[skipped:]], max(skipped - len(batch), 0)
                last = [raws.pop()] if is_cut and raws else []
                errors = await self._queue(raws, source, file)
                file.stored += len(raws)
                file.broken += (broken := sum(not isinstance(e, Unwanted) for e in errors))
                nameless += min(broken, sum(b"\rPID" not in each for each in raws))
                if nameless > BROKEN_MAX or file.broken > BROKEN_OF_PEOPLE_MAX:
                    raise NoHl7(say("more than {0} messages of a file are broken", BROKEN_MAX))
        hint = say("end each segment with CR; if it is whole, press Try again")
        cut = CutOff(_CUT_OFF, hint=hint)
        await self._queue(last, source, file, cut)

    async def _queue(
        self, raws: list[bytes], source: Source, file: _Watched, refusal: CutOff | None = None
    ) -> list[InvalidTransaction]:
        """Queue messages. If a broken one is not kept, refuse the file: it has the only copy."""
        errors = await self._receiver.queue(raws, source, refusal=refusal)
        file.refusal = next(
            (refusal_with_advice(e) for e in errors if isinstance(e, NotKept)), file.refusal
        )
        return errors


_CUT_OFF: Final = say("the last message is cut off")
_REFUSED_BEFORE: Final = say("an earlier version refused it")
_READ_ONLY: Final = say(
    "the folder is read-only for this program; a service gets it among its ReadWritePaths by "
    "`p2pmed service install`"
)


def name_for_service(home: Path, sources: Iterable[Source]) -> None:
    """Save the list of HL7 import folders to which the system service needs write access.

    ``service install`` makes them writable.
    """
    text, file = "".join(f"{e.folder}\n" for e in sources if e.folder), home / WRITABLE_FOLDERS
    if text:
        file.write_text(text, encoding="utf-8")
    else:
        file.unlink(missing_ok=True)


def _listed(source: Source) -> dict[Path, _State]:
    """List the files of a folder that are to be read, and those that 0.5.0 refused."""
    folder, found = Path(source.folder), {}
    former = folder / FORMER_REFUSALS
    for path in (*folder.iterdir(), *(former.iterdir() if former.is_dir() else ())):
        is_meant = path.name[0] != "." and not path.name.lower().endswith((*UNFINISHED, SEALED))
        with suppress(FileNotFoundError):
            if is_meant and path.is_file():
                found[path] = (state := path.stat()).st_mtime_ns, state.st_size
    return found


def _delete(path: Path, read: _State, source: Source) -> None:
    """Delete a file unless it has grown since it was read, and 0.5.0's folder with its last."""
    if ((now := path.stat()).st_mtime_ns, now.st_size) == read:
        path.unlink()
        if path.parent != Path(source.folder):
            with suppress(OSError):
                path.parent.rmdir()
