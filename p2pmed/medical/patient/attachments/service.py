"""``node.attachments``: a patient's images and documents, stored as encrypted chunks.

Rule of this file: plaintext is in memory a few chunks at a time, whatever the file's size, and
never on the disk. A file is durable here before its ``attachment.add`` is written, and that before
``add`` returns; the record that names it (and holds its secret) is the caller's to write, or
``attach`` writes both. What a kill left without its entry goes at the next start.
Implements ``spec/attachments.md``, section 8. ``node.attachments``.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import (
    AsyncGenerator,
    AsyncIterable,
    AsyncIterator,
    Callable,
    Iterable,
    Sequence,
)
from contextlib import asynccontextmanager
from datetime import datetime
from itertools import islice
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any, BinaryIO, Final, Literal, TypeAlias

from p2pmed.aio.streams import resumable
from p2pmed.aio.threads import in_thread
from p2pmed.errors import (
    REQUEST_ERRORS,
    DecodeError,
    Invalid,
    InvalidTransaction,
    NotFound,
    Unavailable,
)
from p2pmed.functions.argument_types import Patient
from p2pmed.functions.columns import field_lines
from p2pmed.functions.desk import Desk
from p2pmed.functions.function import Says, act, counts_as_operation
from p2pmed.functions.lock_modes import TurnMode
from p2pmed.functions.partly_saved import note_saved_so_far
from p2pmed.functions.program_arguments import wrong_type
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.roles import ALL_STAFF, CARE
from p2pmed.functions.typed_lookups import find_by_id_prefix
from p2pmed.functions.wide_parameters import OneOrMore, TextOrDate
from p2pmed.kinds.concerns import topic_of
from p2pmed.kinds.traits import EffectOnReads
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.partly import skipping_unreachable
from p2pmed.limits import RECORD_BYTES_MAX
from p2pmed.medical.fhir.resources import has_media
from p2pmed.medical.patient.attachments.answers import (
    AllAttachments,
    AttachedFile,
    AttachmentRow,
    AttachmentStatus,
    DeletedFile,
    MendedFile,
    SavedFile,
    SpreadFile,
)
from p2pmed.medical.patient.attachments.formatters import listed
from p2pmed.medical.patient.attachments.shared_patients import shared_patients
from p2pmed.medical.patient.attachments.streams import (
    WHOLE,
    AttachmentReader,
    AttachmentWriter,
    Spread,
    blocks_in,
    blocks_of,
    fetch_layout,
    fitting,
    progress_of,
    size_of,
    type_named,
    type_of,
)
from p2pmed.medical.record.access.manual_restrictions import filing_as_chosen
from p2pmed.medical.record.access.record_category import carrying
from p2pmed.medical.record.access.returned_records import referral_for_return
from p2pmed.medical.record.attachments import (
    ATTACHMENT_BYTES_MAX,
    DICOM,
    Attached,
    ChunkCipher,
    Link,
    attached_in,
    link_to,
    plain_count,
    read_link,
    sealed_size,
)
from p2pmed.medical.record.consent import Purpose
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.medical.record.records import record_row
from p2pmed.medical.record.typed.fields import Code
from p2pmed.mesh.copies import EntryWant
from p2pmed.mesh.files import FILE_TABLE, AttachmentAdd, AttachmentDrop, are_dropped
from p2pmed.replica.attachments import events
from p2pmed.replica.attachments.engine import AttachmentEngine
from p2pmed.replica.attachments.file_client import NOBODY
from p2pmed.sentences import say
from p2pmed.storage.files import read_file
from p2pmed.storage.fragments import FragmentWriter, read_chunk, remake
from p2pmed.storage.named_files import given_path, local_path
from p2pmed.storage.new_file import NewFile
from p2pmed.storage.shelf import Incoming, Shelf
from p2pmed.wire.chunks import chunk_count, span, stored_bytes
from p2pmed.wire.fragments import check_coder

if TYPE_CHECKING:
    from p2pmed.functions.receipts import Receipt
    from p2pmed.medical.patient.attachments.context import AttachmentsContext


SPACE_STEP_BYTES: Final = 64 * 1024 * 1024
"""Room asked for at a time where nobody knows how long a source is."""

WRITE_BYTES: Final = 1024 * 1024
COUNTED_MAX: Final = 65_536
"""``status`` counts the copies of so many files; names are hashes, so it is a fair sample."""

Progress = Callable[[int, int], None]
"""Takes what is done and the whole, in bytes; the whole is 0 where nobody knows it."""


def silent(done: int, total: int) -> None:
    """Nobody looks."""


def _spread(desk: Desk, text: str) -> tuple[int, int] | None:
    if not text:
        return None
    match = re.fullmatch(r"(\d{1,3})/(\d{1,3})", text)
    if match is None:
        raise Invalid.of(
            "spread",
            "{0} must be two numbers, such as 4/6",
            repr(text),
            hint="4/6 splits the file into 6 parts, and any 4 of them can rebuild it",
        )
    return int(match[1]), int(match[2])


Source: TypeAlias = Path | str | bytes | BinaryIO | AsyncIterable[bytes]
Whereabouts: TypeAlias = Literal["deleted", "missing", "unknown", "only here", "copied", "county"]
Digits: TypeAlias = Annotated[str, Says(help="its reference number, from `attach list`")]
SPREAD_HELP = "split the file over several computers: with 4/6, any 4 of 6 can rebuild it"


class Attachments:
    """``node.attachments``: store and read patients' images and documents."""

    read_link = staticmethod(read_link)

    def __init__(self, node: AttachmentsContext, shelf: Shelf | None = None) -> None:
        self._node, self._shelf = node, node.desk.shelf if shelf is None else shelf
        self._grown = asyncio.Event()
        self._named: dict[bytes, tuple[object, list[tuple[bytes, Sequence[bytes]]]]] = {}
        """By referred patient, the state of her record and the files that it then named."""

    @property
    def _engine(self) -> AttachmentEngine:
        return self._node.desk.files

    # --- writing ----------------------------------------------------------------------------

    async def add(
        self,
        source: Source,
        *,
        type: str = "",
        title: str = "",
        made: str | datetime | None = None,
        copies: int = 0,
        spread: tuple[int, int] | None = None,
        report: Progress = silent,
    ) -> Attached:
        """Store an attachment from a path, bytes or a stream; durable here on return.

        Refer to the result from a record, or nobody can ever open it: put ``to_attachment()`` into
        a FHIR resource of yours, or submit ``document(patient)`` or ``media(patient)``. ``copies``
        overrides how many nodes store it. ``spread=(4, 6)`` erasure-codes it instead: 6 fragments
        on different nodes, of which any 4 restore the file. Raises ``InvalidTransaction`` (empty,
        too long, a wrong field), ``ConfigError`` (no such file, or no ``zfec``),
        ``Unavailable`` (no room), ``StorageError``. If it is cancelled or fails before its
        transactions are written, the next start removes what is left.
        """
        parts, total = Spread.of(spread, copies), 0
        own = None
        if isinstance(source, Path | str):
            path = given_path(source)
            total = await in_thread(size_of, path)
            title, type = title or path.name, type or await in_thread(type_of, path)
            source = own = blocks_of(path)
        elif not isinstance(source, AsyncIterable):
            total = len(source) if isinstance(source, bytes) else 0
            source = own = blocks_in(source)
        secret = self._node.desk.entropy.token(32)
        writer = AttachmentWriter(ChunkCipher(secret), self._creating(parts, total))
        try:
            files = await self._write(writer, source, total, parts, report)
        finally:
            await in_thread(writer.close)
            if own is not None:
                await own.aclose()
        type = type or type_named(title, writer.start)
        link = link_to(files, parts.needed, writer.size, secret)
        found = Attached(link=link, type=type, title=title, sha1=writer.sha1.digest(), made=made)
        size = link.layout.size
        for file in files:
            self._node.desk.announce_files(events.Added(file, size))
        usual = self._node.desk.settings.attachments.copies
        wanted = (copies or usual) if parts is WHOLE else 1
        added = [AttachmentAdd(file=file, size=size, copies=wanted) for file in files]
        await self._node.submit_drafts([Draft(body=body) for body in added])
        await in_thread(self._shelf.told, files)
        return found

    def _creating(self, parts: Spread, total: int) -> Callable[[], Incoming | FragmentWriter]:
        """What makes the file, or its fragments, for the nodes that are connected now."""
        labels = [self._node.desk.entropy.token(32) for _ in range(parts.count)]
        if parts is WHOLE:
            return lambda: self._shelf.create(labels[0])
        nodes = self._engine.copies.nodes_for(parts.size(total))
        fits = fitting(nodes, self._node.desk.entropy.token(32))
        return lambda: FragmentWriter(self._shelf, labels, parts.needed, fits)

    async def _write(
        self,
        writer: AttachmentWriter,
        source: AsyncIterable[bytes],
        total: int,
        parts: Spread,
        report: Progress,
    ) -> tuple[bytes, ...]:
        space = 0
        async for block in source:
            if not isinstance(block, bytes | bytearray | memoryview):  # a file in text mode
                raise wrong_type("source", say("bytes are needed"), block)
            writer.take(block)
            if writer.size > ATTACHMENT_BYTES_MAX:
                raise InvalidTransaction(
                    say("an attachment longer than {0} bytes", ATTACHMENT_BYTES_MAX),
                    code="too-long",
                )
            if writer.size > space:
                space = max(total, writer.size + (0 if total else SPACE_STEP_BYTES))
                await self._free_up_space(
                    parts.count * parts.size(min(space, ATTACHMENT_BYTES_MAX))
                )
            while writer.is_full:
                await in_thread(writer.flush)
                report(writer.size, total)
        if not writer.size:
            raise InvalidTransaction("the file is empty")
        files = await in_thread(writer.keep)
        report(writer.size, writer.size)
        return files

    async def _free_up_space(self, size: int) -> None:
        """For ``size`` sealed bytes."""
        needed = stored_bytes(size)
        await self._node.ask_files(lambda request: events.FreeUpSpace(request, needed))

    @counts_as_operation("attach_file", turn=TurnMode.NONE)
    async def attach(
        self,
        patient: Patient,
        source: Source,
        *,
        kind: Code = "",
        **options: Any,
    ) -> tuple[Attached, Receipt]:
        """Encrypt and store a file, and add a record about it to the patient's timeline.

        ``options`` are those of ``add``, such as ``title``.

        ``source`` is a path, bytes, an open binary file, or an asynchronous iterator of bytes.
        A ``Media`` for pictures, films and sounds, a ``DocumentReference`` for all else, or
        wherever ``kind`` (LOINC) says what it is. If its title, name or kind reveals a confidential
        condition, it is kept under that category. Raises as ``add`` and ``node.patients.add``.
        """
        if not self._node.opener.lent_records.way_back(patient):
            self._node.patients._ring(patient)  # before anything is stored
        name = Path(source).name if isinstance(source, Path | str) else ""
        restricted = await self._node.restricted.words(patient)
        category = restricted.hints_at(f"{options.get('title') or ''}; {name}; {kind}")
        goes_back = category and referral_for_return(self._node, patient, category)
        if category and not goes_back:
            self._node.patients._ring(patient).current(category)
        attached = await self.add(source, **options)
        note_saved_so_far(
            say("the file, which is not in any patient's record yet"), say("attach the file again")
        )
        is_media = attached.type.startswith(("image/", "audio/", "video/", DICOM)) and not kind
        record = (
            attached.media(patient)
            if is_media
            else attached.document(patient, **({"kind": kind} if kind else {}))
        )
        if goes_back:  # a referral's key has no categories, so a label keeps it restricted
            record, category = carrying(record, category), None
        return attached, await self._node.patients.add(record, patient=patient, category=category)

    async def drop(self, link: Link) -> None:
        """Allow every node to delete an attachment, including its last copy.

        Raises ``NotFound`` if no device of this facility added it.
        """
        state, files = self._node.state(), link.layout.files
        rows = [(file, *found) for file in files for found in FILE_TABLE.scan(state, file)]
        if not rows:
            raise NotFound("no such attachment is known here")
        for file, device, row in rows:
            if not row.dropped:
                await self._node.submit(AttachmentDrop(file=file, added_by=device))

    def is_dropped(self, link: Link) -> bool:
        """Whether every device that added an attachment has allowed its deletion."""
        return are_dropped(self._node.state(), link.layout.files)

    def refuse_deleted(self, link: Link) -> None:
        """Raise ``NotFound`` for a deleted attachment, so that nobody waits for it."""
        here, chunks = self.here(link)
        if here != chunks and self.is_dropped(link):
            raise NotFound(
                "that attachment was deleted from every computer",
                hint="whoever added it may still have a copy",
            )

    def whereabouts(self, link: Link) -> Whereabouts:
        """Where an attachment is, as far as is known here; its entry travels apart from it."""
        engine, layout = self._engine, link.layout
        if self.is_dropped(link):
            return "deleted"
        holders = [engine.neighbours.having(each) for each in layout.files]
        if sum(map(bool, holders)) >= layout.needed:
            at_county = (any(map(engine.copies.routes.sites.is_county, e)) for e in holders)
            return "county" if any(at_county) else "copied"
        # A laptop without the line does not hear who has another place's file.
        wish = engine.wanted.get(layout.files[0])
        if wish is None:
            return "unknown"
        is_heard = wish.author in engine.neighbours.linked()
        if not is_heard and engine.copies.routes.sites.is_foreign(engine.me, wish):
            return "unknown"
        return "only here" if any(each in engine.held for each in layout.files) else "missing"

    async def mend(self, link: Link) -> int:
        """Rebuild the fragments of an attachment that no node has any longer; returns how many.

        A node that was away for longer than ``patience_h`` counts as gone. Copies of an attachment
        that is held whole need no mending. Raises as ``fetch``, and ``ConfigError``: no ``zfec``.
        """
        layout, now = link.layout, self._node.desk.clock.now()
        known = self._engine.neighbours.holders
        lost = [f for f in layout.files if f not in self._engine.held and not known(f, now)]
        if layout.needed == 1 or not lost:
            return 0
        check_coder()
        await self._fetch(link)
        for file in lost:
            await self._free_up_space(layout.size)
            place, label = layout.files.index(file), self._node.desk.entropy.token(32)
            await in_thread(remake, self._shelf, layout, place, label)
            self._node.desk.announce_files(events.Added(file, layout.size))
        return len(lost)

    # --- reading ----------------------------------------------------------------------------

    async def of(self, patient: bytes) -> list[tuple[bytes, Attached]]:
        """The attachments of a patient's records that this device may read, with the records.

        The read is audited, as in ``node.patients.timeline``.
        """
        desk = self._node.desk
        # Another place's record may name a file of which this village has not heard yet.
        has_copies = any(
            any(desk.logs.copies.about(e)) for e in linked_pseudonyms(desk.state(), patient)
        )
        if not has_copies and next(FILE_TABLE.scan(desk.state()), None) is None:
            return []  # nothing need be read, and told of, to know that
        items = await self._node.timelines.held_items(patient)
        return [
            (item.id, attached)
            for item in items
            if item.resource is not None
            for attached in attached_in(item.resource)
        ]

    async def shared_files(self, place: str = "") -> dict[bytes, Sequence[bytes]]:
        """Internal: by record, the files of the patients shared with ``place``, or with any place.

        Those that went along with a referral come first. None while the node is locked.
        """
        node, along, others = self._node, dict[bytes, list[bytes]](), dict[bytes, list[bytes]]()
        patients = await shared_patients(node, place) if node.sessions.unlocked else {}
        for patient, sent in patients.items():
            for record, parts in await self._files_of(patient):
                (along if record in sent else others).setdefault(record, []).extend(parts)
        for files in (*along.values(), *others.values()):
            await self._ask_about(files)  # a file is taken in only once its entry is here
        return {**along, **others}

    async def _files_of(self, patient: bytes) -> list[tuple[bytes, Sequence[bytes]]]:
        """The files of each attachment that stands in a record. No person reads it.

        Each reading leaves audit entries for the next drive, so it is repeated only after a change.
        """
        node, desk = self._node, self._node.desk
        harmless = desk.types.having(EffectOnReads.NONE)
        with skipping_unreachable():
            entries = (*desk.about(patient), *desk.logs.copies.about(patient))
        stamp = node.sessions._number, sum(each.kind not in harmless for each in entries)
        if patient not in self._named or self._named[patient][0] != stamp:
            try:
                self._named[patient] = stamp, await self._read_files(patient)
            except REQUEST_ERRORS:  # closed to this device, or not here yet
                return []
        return [each for each in self._named[patient][1] if not are_dropped(node.state(), each[1])]

    async def _read_files(self, patient: bytes) -> list[tuple[bytes, Sequence[bytes]]]:
        with reads_to("select"), skipping_unreachable():
            items = await self._node.timelines.held_items(patient, purpose=Purpose.UPKEEP)
        now = (e for e in items if has_media(e.resource) and not (e.retracted or e.superseded))
        links = ((e.id, each.link) for e in now for each in attached_in(e.resource or b""))
        return [(record, link.layout.files) for record, link in links]

    @asynccontextmanager
    async def open(self, link: Link) -> AsyncIterator[AttachmentReader]:
        """Read an attachment, from this disk or while it comes from others.

        Raises ``Unavailable`` when reading if no reachable node has it. The download
        continues after the block is left.
        """
        if link.size > ATTACHMENT_BYTES_MAX:
            raise DecodeError("the file is too large to attach")
        fetching = asyncio.create_task(self._fetch(link))
        try:
            yield AttachmentReader(self, link, fetching)
        finally:
            fetching.cancel()
            await asyncio.gather(fetching, return_exceptions=True)

    async def _fetch(self, link: Link) -> None:
        layout = link.layout

        async def fetch(file: bytes) -> None:
            if file not in self._engine.held:
                await self._free_up_space(layout.size)
                await self._node.ask_files(
                    lambda requested: events.Fetch(requested, file, layout.size)
                )

        await self._ask_about(layout.files)
        try:
            await fetch_layout(layout, self._engine, fetch)
        except Unavailable as error:
            if error.args[0] != NOBODY or not self._is_without_line():
                raise
            hint = say(
                "connect to the county, or wait: a drive brings the files of a patient who is "
                "referred or shared"
            )
            raise Unavailable(NOBODY, hint=hint) from None

    def _is_without_line(self) -> bool:
        """Whether this is a village that cannot ask its county who holds a file."""
        desk = self._node.desk
        return desk.asking.has_county and not desk.scope.counties()

    async def _ask_about(self, files: Iterable[bytes]) -> None:
        """Ask the county who added another place's files, and to say when they are deleted."""
        desk = self._node.desk
        unknown = (
            e for e in files if desk.syncs_by_need and not any(FILE_TABLE.scan(desk.state(), e))
        )
        if topics := tuple(e for e in map(topic_of, unknown) if not desk.wants.is_wanted(e)):
            await desk.write_by_itself([Draft(body=EntryWant(topics, is_wanted=True))])

    async def fetch(self, link: Link, *, report: Progress = silent) -> None:
        """Download an attachment completely to this disk.

        Raises ``Unavailable`` as ``open``.
        """
        async with self.open(link) as reader:
            while not reader.is_whole:
                report(*reader.progress)
                await reader.more()
            report(link.size, link.size)

    async def write(self, link: Link, path: Path, *, report: Progress = silent) -> None:
        """Write an attachment to the new file ``path`` atomically, and flush it to the disk.

        Raises as ``AttachmentReader.read`` and ``NewFile``.
        """
        file = await in_thread(NewFile(path).__enter__)
        try:
            async with self.open(link) as reader:
                for at in range(0, reader.size, WRITE_BYTES):
                    await in_thread(file.write, await reader.read(at, WRITE_BYTES))
                    report(file.size, reader.size)
            await in_thread(file.keep)
        finally:
            await in_thread(file.__exit__, None, None, None)

    # --- for readers ------------------------------------------------------------------------

    def on_grown(self) -> None:
        """Wake the readers that wait for more of a file."""
        self._grown.set()
        self._grown = asyncio.Event()

    @property
    def grown(self) -> asyncio.Event:
        """An event that is set when more of any file arrives; get it before checking what
        is here.
        """
        return self._grown

    def sealed(self, link: Link, index: int) -> bytes:
        """Read the encrypted bytes at chunk ``index`` of a file, even if it has not arrived.

        Blocks.
        """
        start, length = span(sealed_size(link.size), index)
        if len(link.layout.files) == 1:
            return self._shelf.read(link.file, start, length)
        return read_chunk(self._shelf, link.layout, index)[:length]

    async def found_corrupt(self, link: Link) -> bool:
        """Check the copies of an attachment that does not open, and give up rotten ones."""
        size, held = link.layout.size, self._engine.held
        corrupt = [
            file
            for file in link.layout.files
            if file in held
            and not await in_thread(self._shelf.check, file, size, 0, chunk_count(size))
        ]
        self._node.desk.announce_files(events.Moved(tuple(corrupt)))
        return bool(corrupt)

    def prefer(self, link: Link, index: int) -> None:
        """Download an attachment from chunk ``index`` onwards first, for a waiting reader."""
        row = link.layout.place(index)[1]
        for file in link.layout.files:
            self._node.desk.announce_files(events.Prefer(file, row))

    def here(self, link: Link) -> tuple[int, int]:
        """How many chunks of a file are on this disk, and how many it has in all."""
        return progress_of(link.layout, self._engine, plain_count(link.size))

    # --- for bundles ------------------------------------------------------------------------

    def held(self) -> list[tuple[bytes, int]]:
        """The complete files on this disk that are still needed, with their sizes."""
        return list(self._engine.each_needed())

    # --- looking ----------------------------------------------------------------------------

    def outlook(self, link: Link) -> dict[str, int]:
        """For an erasure-coded attachment: how many fragments exist now, and for how many nodes.

        ``nodes_that_may_be_lost`` assumes that every node has received its fragments.
        """
        layout = link.layout
        nodes = len(self._engine.copies.nodes_for(layout.size))
        spread = Spread(layout.needed, len(layout.files))
        return {
            "fragments": spread.count,
            "fragments_needed": spread.needed,
            "nodes_in_sight": nodes,
            "nodes_that_may_be_lost": spread.lost_nodes(nodes),
        }

    @act(ALL_STAFF)
    def status(self) -> AttachmentStatus:
        """Show disk space, copies and transfers of attachments."""
        engine, now = self._engine, self._node.desk.clock.now()
        missing = unreachable = single = 0
        is_apart = self._is_without_line()
        for file, wish in islice(engine.wanted.pairs(), COUNTED_MAX):
            holders = len(engine.neighbours.holders(file, now)) + (file in engine.held)
            missing += 0 < holders < wish.copies
            unreachable += not holders
            # A drive tells a village only who holds the files that it has attached itself.
            is_unknown = is_apart and engine.copies.routes.sites.is_foreign(self._node.key, wish)
            single += not is_unknown and engine.copies.is_only_here(file, now)
        found = {
            "held": len(engine.held),
            "held_bytes": engine.used,
            "room_bytes": engine.room,
            "known": len(engine.wanted),
            "fewer_copies_than_wanted": missing,
            "held_by_nobody_known": unreachable,
            "only_copy_here": single,
            "held_for_updates": self._node.desk.files_of_updates(),
            "on_their_way": len(engine.fetching),
            "rotten_since_start": engine.rotten,
        } | ({"copies_counted_of": COUNTED_MAX} if len(engine.wanted) > COUNTED_MAX else {})
        return AttachmentStatus(found)

    @act(
        CARE,
        name="add",
        example="3f2a wound.jpg",
        words=field_lines,
        progress="report",
        within=filing_as_chosen,
        partly=True,
        reads_to="show",
    )
    async def attach_file(
        self,
        patient: Patient,
        file: Annotated[
            Path, Says(help="an image or a document to attach", form="path", find=local_path)
        ],
        *,
        title: Annotated[str, Says(help="a title to show; the file's name if empty")] = "",
        type: Annotated[
            str, Says(help="such as image/jpeg; taken from the file's name if empty")
        ] = "",
        kind: Annotated[
            str,
            Says(
                metavar="LOINC",
                help="a LOINC code for the kind of document, such as 11524-6 for an ECG",
            ),
        ] = "",
        made: Annotated[
            TextOrDate | None,
            Says(metavar="DATE", help="when the image was taken or the document was written"),
        ] = None,
        copies: Annotated[
            int, Says(metavar="N", help="how many computers should keep a copy", limit=16)
        ] = 0,
        spread: Annotated[
            tuple[int, int] | None, Says(metavar="K/M", help=SPREAD_HELP, find=_spread)
        ] = None,
        report: Annotated[Progress, Says(hidden=True)] = silent,
        close: OneOrMore[str] = (),
        leave_open: OneOrMore[str] = (),
    ) -> AttachedFile | SpreadFile:
        """Attach a file to a patient's record."""
        attached, receipt = await self.attach(
            patient,
            file,
            title=title,
            type=type,
            kind=kind,
            made=made,
            copies=copies,
            spread=spread,
            report=report,
        )
        name = attached.link.file
        if spread is None:
            return AttachedFile(receipt=receipt, attachment=name)
        return SpreadFile(receipt=receipt, attachment=name, **self.outlook(attached.link))

    @act(CARE, name="list", example="3f2a", reads=True, words=listed, reads_to="show")
    async def overview(self, patient: Patient) -> AllAttachments:
        """List a patient's attachments."""
        rows = {
            attached.link.file: (record, attached) for record, attached in await self.of(patient)
        }
        return AllAttachments(
            tuple(self._row(record, attached) for record, attached in rows.values())
        )

    def _row(self, record: bytes, attached: Attached) -> AttachmentRow:
        here, chunks = self.here(attached.link)
        row = record_row(self._node.state(), record)
        return AttachmentRow(
            attachment=attached.link.file,
            record=record,
            title=attached.title,
            type=attached.type,
            bytes=attached.link.size,
            here=here == chunks,
            deleted=self.is_dropped(attached.link),
            withdrawn=bool(row and row.retracted),
        )

    @act(
        CARE,
        name="get",
        example="3f2a 77c0 wound.jpg",
        reads=True,
        progress="report",
        reads_to="show",
    )
    async def save(
        self,
        patient: Annotated[str, Says(help="the patient's name, card number or reference number")],
        attachment: Digits,
        file: Annotated[Path, Says(help="the name of the new file", form="new", find=local_path)],
        *,
        resource: Annotated[
            Path | None,
            Says(
                metavar="FILE",
                help=(
                    "a FHIR file naming the attachment, as from `consult show --into`; the "
                    "patient is then ignored"
                ),
                form="path",
                find=local_path,
            ),
        ] = None,
        report: Annotated[Progress, Says(hidden=True)] = silent,
    ) -> SavedFile:
        """Save an attachment as a file.

        It is fetched from others if it is not here.
        """
        if resource is None:
            attached = await self._one(await self._node.desk.patient(patient), attachment)
        else:
            raw = await in_thread(read_file, resource)
            if raw is None or len(raw) > RECORD_BYTES_MAX:
                raise NotFound(say("no FHIR resource at {0}", resource))
            attached = _named(attached_in(raw), attachment)
        self.refuse_deleted(attached.link)
        await self.write(attached.link, file, report=report)
        return SavedFile(file=str(file), bytes=attached.link.size, type=attached.type)

    async def read(self, patient: Patient, attachment: bytes | str) -> bytes:
        """Return the decrypted bytes of an attachment; ``stream`` yields them in pieces."""
        return b"".join([block async for block in self._read_blocks(patient, attachment)])

    def stream(self, patient: bytes | str, attachment: bytes | str) -> AsyncGenerator[bytes]:
        """Iterate over the decrypted bytes of an attachment, fetching it first if necessary.

        ``attachment`` is the id that ``overview`` lists. Nothing is written to the disk
        unencrypted.
        """
        return resumable(self._read_blocks(patient, attachment), keeps_turn=True)

    async def _read_blocks(
        self, patient: bytes | str, attachment: bytes | str
    ) -> AsyncGenerator[bytes]:
        async with self.open(await self._link_to_read(patient, attachment)) as reader:
            async for block in reader:
                yield block

    @counts_as_operation("save")
    async def _link_to_read(self, patient: bytes | str, attachment: bytes | str) -> Link:
        who, digits = (e.hex() if isinstance(e, bytes) else e for e in (patient, attachment))
        link = (await self._one(await self._node.desk.patient(who), digits)).link
        self.refuse_deleted(link)
        return link

    @act(CARE, name="drop", example="3f2a 77c0", deletes=True, reads_to="show")
    async def delete(self, patient: Patient, attachment: Digits) -> DeletedFile:
        """Permanently delete an attachment on every computer.

        The entry that lists it stays, but the file can no longer be opened.
        """
        attached = await self._one(patient, attachment)
        await self.drop(attached.link)
        return DeletedFile(attached.link.file)

    @act(CARE, name="mend", example="3f2a 77c0", does="Make", reads_to="show")
    async def make_again(self, patient: Patient, attachment: Digits) -> MendedFile:
        """Rebuild the lost parts of an attached file."""
        attached = await self._one(patient, attachment)
        made = await self.mend(attached.link)
        return MendedFile(made_again=made, **self.outlook(attached.link))

    async def _one(self, patient: bytes, digits: str) -> Attached:
        return _named([attached for _, attached in await self.of(patient)], digits)


def _named(several: list[Attached], digits: str) -> Attached:
    """The one whose name begins so. Raises ``Invalid`` or ``NotFound``."""
    found = {each.link.file: each for each in several}
    return found[find_by_id_prefix(found, digits, "attachment", "see `p2pmed attach list`")]
