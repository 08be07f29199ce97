"""The first half of a drive's visit: import one device's bundle, and read the files beside it."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from p2pmed.aio.threads import in_thread
from p2pmed.app.drives import notes, parts
from p2pmed.app.drives.addressees import network_key
from p2pmed.app.drives.bundle_import import import_bundle
from p2pmed.app.drives.contents import network_of
from p2pmed.app.drives.holdings import Spans, end_of, span_of
from p2pmed.app.drives.notes import Visitor
from p2pmed.app.drives.questions import DriveQuestions, read_questions
from p2pmed.errors import ConfigError, CredentialError, DecodeError
from p2pmed.gossip.messages import mark
from p2pmed.ledger.transaction import LogKey
from p2pmed.replica.county_sync.sync_times import SyncTimes
from p2pmed.replica.events import RunDriveStep
from p2pmed.replica.network.attachments import AttachmentDriver
from p2pmed.replica.transfer.bundle import BundleFrame, StateFrame
from p2pmed.replica.transfer.bundle_encryption import FrameDecryption
from p2pmed.replica.transfer.bundle_frames import FileFrame

if TYPE_CHECKING:
    from p2pmed.node.ports import FilesOperatorPort

REFUSED: Final = (ConfigError, CredentialError, DecodeError)
"""What a damaged or false file raises."""


class Arrival:
    """One bundle on a drive, with the files beside it. A fault in them holds up no other bundle."""

    def __init__(self, node: FilesOperatorPort, file: Path, *, is_own: bool) -> None:
        self.node, self.file, self.is_own = node, file, is_own
        self.visitor: Visitor | None = None
        """Who left it, if that is known."""
        self.questions: DriveQuestions | None = None
        self.spans = Spans()
        """All that this device can open in the bundle, also what is meant for others."""
        self.entries_new = 0
        self.is_whole = self.is_of_other_network = False
        self.skipped = False
        """Whether it has entries or blocks for this device whose predecessors are missing here."""
        self.is_needed = False
        """Whether it has such parts, and there was no room to keep them in the home."""
        self._has_note = self.has_bundle = self._is_partial = self._has_state = False
        self._taken, self._files = Spans(), set[bytes]()
        self._part: parts.OwnPart | None = None
        self._keys = FrameDecryption()

    def opens_all_for(self, device: bytes) -> bool:
        """Whether a device can read all of the bundle."""
        return any(map(self._keys.opens_all_for, (device, network_key(self.node))))

    @property
    def is_countys(self) -> bool:
        """Whether its note is a county's."""
        return self.visitor is not None and self.visitor.note.is_county

    @property
    def is_spent(self) -> bool:
        """Whether it is a village's, this device holds all of it, and its note can stand for it."""
        ends = ((series, spans[-1][1]) for series, spans in self.spans.of.items())
        is_read = self.has_bundle and self._has_note and self.is_whole
        is_villages = not (self.is_own or self.is_countys or self._keys.unopened)
        return is_read and is_villages and all(end_of(self.node, e) >= end for e, end in ends)

    @property
    def more(self) -> bool:
        """Whether its writer has more for this device, which a later round brings."""
        if self.visitor is None or self.visitor.is_assumed:
            return self.skipped
        note, node = self.visitor.note, self.node
        if node.key in note.readers:
            return self.skipped or not note.fits
        if self._keys.is_for_others and not (self._is_partial or note.is_county):
            return True  # its writer did not know this device yet
        if notes.is_county(node):
            return self.skipped or not (note.fits or note.is_county)
        return note.is_county or (self._is_partial and not node.desk.scope.has_county)

    def row(self) -> dict[str, Any]:
        """What came of it, as plain values."""
        return {
            "file": self.file.name,
            "entries_new": self.entries_new,
            "whole": self.is_whole,
            "more": self.more,
            "place": self.visitor.place if self.visitor else "",
            **self._revoked_sender(),
        }

    def _revoked_sender(self) -> dict[str, str]:
        # An old file stays on the drive for many rounds, and matters only when it brings news.
        visitor = self.visitor if self.entries_new else None
        if visitor and self.node.inner.core.trust.is_revoked(visitor.device):
            return {"revoked": self.node.desk.describe(visitor.device).name or visitor.place}
        return {}

    async def read_note(self) -> None:
        """Find out who left it."""
        self._has_note = await in_thread(self.file.with_suffix(notes.SUFFIX).is_file)
        self.has_bundle = await in_thread(self.file.is_file)
        with suppress(*REFUSED):
            self.visitor = await notes.read_note(self.node, self.file)
        if self.visitor is None and self.has_bundle:
            with suppress(*REFUSED):
                network = await in_thread(network_of, self.file)
                self.is_of_other_network = network not in (b"", self.node.network)

    async def take(self, report: Callable[[dict[str, Any]], None]) -> None:
        """Import this device's part of it. That may be repeated, once other bundles are in."""
        node, self.skipped, self.is_whole, self._taken = self.node, False, False, Spans()
        if not self.has_bundle:  # a county has deleted it, or its writer was interrupted
            self.is_whole = self.visitor is not None
            return
        with suppress(*REFUSED):
            part = await parts.own_part(
                node, self.file, self.visitor.note if self.visitor else None
            )
            self._is_partial, self._part = part is not None, part
            reported = await import_bundle(
                node,
                self.file,
                only=lambda frame: self._wants(frame, part),
                report=report,
                on_keys=self._note_keys,
            )
            self.entries_new += reported["entries_new"]
            self.is_needed = not reported["waiting_kept"]
            if part is not None:
                copies = node.desk.logs.copies.log_key
                before = copies.next_seq
                await part.finish()
                self.entries_new += copies.next_seq - before
            if reported["complete"] and not self._has_note:
                has_parts = await in_thread(self.file.with_suffix(parts.SUFFIX).is_file)
                author = bytes.fromhex(reported["author"])
                self.visitor = notes.assumed(
                    node, author, self.spans, has_parts=has_parts, decrypts=self._keys.is_encrypted
                )
            self.questions = await read_questions(node, self.file)
            left_out = (
                reported["refusals"]
                or reported["halted"]
                or (reported["waiting"] and not self.more)
            )
            is_note_damaged = self._has_note and self.visitor is None
            self.is_whole = reported["complete"] and not left_out and not is_note_damaged

    def _note_keys(self, keys: FrameDecryption) -> None:
        self._keys = keys

    async def take_late_files(self) -> None:
        """Import the attachments whose entries came after them, as copies or in another bundle."""
        await self.node.catch_up()
        engine, inner = self.node.desk.files, self.node.inner
        if unknown := [each for each in self._files if each not in engine.wanted]:
            look_up = partial(inner.core.component(AttachmentDriver).look_up, files=unknown)
            await inner.ask(partial(RunDriveStep, take=look_up))
        if any(each in engine.wanted and each not in engine.held for each in self._files):
            with suppress(*REFUSED):
                await import_bundle(self.node, self.file, only=lambda e: isinstance(e, FileFrame))

    async def note_received(self) -> None:
        """If a county left this for this device, and all that it names is here: note its time.

        Call it after the drive's answers were taken. Only a county that is current answers, so the
        time is no later than its last answer.
        """
        node, visitor = self.node, self.visitor
        if not (visitor and visitor.note.is_county and node.key in visitor.note.readers):
            return
        author_logs = {LogKey.from_bytes(e): end for e, end in visitor.held.items() if len(e) == 48}
        wanted = self._part.author_logs if self._part else author_logs
        marks = [
            mark(log_key, end) for log_key, end in author_logs.items() if log_key in wanted and end
        ]
        times = node.inner.core.component(SyncTimes)
        time_ms = min(visitor.note.time, node.inner.core.county_verdicts.answered_ms)
        if self._has_all and times.has_reached(marks):
            await node.inner.ask(partial(RunDriveStep, take=partial(times.note, time_ms=time_ms)))

    @property
    def _has_all(self) -> bool:
        return self.is_whole and self.has_bundle and (not self._part or self._part.is_whole)

    def _wants(self, frame: BundleFrame, part: parts.OwnPart | None) -> bool:
        """Whether to import a frame. What was written for readers that are further on is not."""
        if isinstance(frame, FileFrame):
            self._files.add(frame.file)
        self._has_state |= isinstance(frame, StateFrame)  # which bridges the holes in its logs
        if (span := span_of(frame)) is None:
            return True
        self.spans.add(*span)
        if part is not None and not part.has(frame):
            return False
        series, start, _ = span
        if self._has_note and not (self.is_own or self._has_state):
            if start > self._taken.reach(series, end_of(self.node, series)):
                self.skipped = True
                return False
            self._taken.add(*span)
        return True
