"""Taking a bundle in: a file of unknown origin, a batch at a time, each batch durable.

Rules:

* Nothing of a frame is used before its checksum fits (``replica/transfer/bundle.py``), and nothing
  inside is
  believed before the node itself has checked it: entries go through ``Node.import_entries``,
  foundings and blocks through ``Node.import_chain``, as if a peer had sent them. What is new
  goes on to the peers from there.
* Idempotent and resumable: what is here already is passed over; after a break, begin again.
* Any order: what does not connect yet (a log whose beginning comes later in the file, a block
  before the bodies it orders) is tried again by reading the file again, while that brings
  anything new, ``PASSES_MAX`` times at most. What still lacks its predecessor waits
  (``early_entries.py``).
* A torn or damaged file gives all frames before the fault; another network's gives nothing.

* A state is taken where it is of use (``state_import.py``), and the entries that it leaves out are
  then filled in from the same file.

Failure table: a bad entry costs the rest of its log in this file, a bad block the rest of its
ledger, a bad founding that ledger, a bad state only itself; all else is taken, and what was refused
is told.

Memory: one frame, one batch, what waits, and at most ``REPORTED_MAX`` refusals.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import Any, BinaryIO, Final, Protocol

from p2pmed.aio.threads import in_thread
from p2pmed.app.drives.addressees import own_seeds
from p2pmed.app.drives.contents import READ_BYTES, describe_fault
from p2pmed.app.drives.early_entries import Early, release
from p2pmed.app.drives.state import StateReader
from p2pmed.app.drives.stored_files import AttachmentImport
from p2pmed.consensus.interface import Block
from p2pmed.errors import REQUEST_ERRORS, ConfigError, CredentialError, DecodeError
from p2pmed.ledger.copies import COPIES_LOG_KEY
from p2pmed.ledger.genesis import FoundingProof, ledger_id
from p2pmed.ledger.stored_blocks import STORED_BYTES_MAX, Proof, StoredBlock
from p2pmed.ledger.transaction import LogKey
from p2pmed.limits import BATCH_BYTES_MAX, BATCH_ENTRIES_MAX
from p2pmed.node.ports import FilesOperatorPort
from p2pmed.replica.county_sync.copies.copy_keeper import CopyKeeper
from p2pmed.replica.events import RunDriveStep
from p2pmed.replica.transfer.bundle import (
    AuthorLogFrame,
    BlockFrame,
    BundleFault,
    BundleFrame,
    BundleReader,
    BundleStatus,
    FileFrame,
    LedgerFrame,
    OrderFrame,
    StateFrame,
)
from p2pmed.replica.transfer.bundle_encryption import FrameDecryption
from p2pmed.sentences import say
from p2pmed.values import MutableStruct, field
from p2pmed.wire import codec

PASSES_MAX: Final = 8
"""Readings of one file; each must have brought something new to be followed by another."""
REPORTED_MAX: Final = 100
"""Refusals and gaps named one by one; beyond it they are counted."""
UNPROVEN_MAX: Final = 1_024
UNPROVEN_BYTES_MAX: Final = 16 * 1024 * 1024
"""Blocks waiting for the one whose certificate proves them."""
RUNS_ASIDE_MAX: Final = 16
RUN_ASIDE_MAX: Final = 8
"""Runs, and blocks in one, kept from one place of a file to another."""


class Contents(Protocol):
    """The bytes of a bundle, which can be read again from their beginning."""

    def read(self, size: int, /) -> bytes: ...
    def seek(self, offset: int, /) -> int: ...


class _Pass(MutableStruct):
    """What one reading of the file came to."""

    entries: int = 0
    blocks: int = 0
    waiting: int = 0
    """Entries and blocks that did not connect."""
    gaps: dict[str, dict[str, Any]] = field(default_factory=dict)
    refused: list[dict[str, Any]] = field(default_factory=list)
    early: Early = field(default_factory=Early)
    refusals: int = 0
    forked: int = 0
    stopped: dict[bytes, None] = field(default_factory=dict)
    """Ledgers with a refused block or founding."""


async def import_bundle(
    node: FilesOperatorPort,
    path: Path,
    *,
    unseal: Callable[[BinaryIO], Contents] = lambda file: file,
    report: Callable[[dict[str, Any]], None] = lambda progress: None,
    unfit: list[bytes] | None = None,
    only: Callable[[BundleFrame], bool] | None = None,
    on_keys: Callable[[FrameDecryption], None] = lambda keys: None,
) -> dict[str, Any]:
    """Take in the bundle at ``path``; what came of it, durable on return.

    ``status`` of the answer is ``complete``, ``torn``, ``damaged`` or ``refused``; ``fault`` says
    where reading stopped. Raises ``ConfigError`` (no such file), ``StorageError`` (our own
    disk). Cancelled: every batch until then is kept. ``unfit`` gets the names of the attachments
    for which there was no room. With ``only``, other frames are passed over.
    ``on_keys`` is told for whom the file is encrypted.
    """
    importer = _Importer(node, report)
    try:
        with path.open("rb") as stored:
            size = stored.seek(0, os.SEEK_END)
            stored.seek(0)
            file = unseal(stored)
            for number in range(PASSES_MAX):
                if number:
                    file.seek(0)
                before = importer.progress
                reader = await importer.read(file, size, only)
                if not importer.reads_again(before):
                    break
        await node.import_state(())
    except OSError as error:
        raise ConfigError(say("{0} cannot be read: {1}", path, error.strerror)) from None
    on_keys(reader.decryption)
    if unfit is not None:
        unfit += importer.files.unfit
    is_kept = importer.seen.early.keep(node)
    await release(node)
    return importer.describe(path, reader) | {"waiting_kept": is_kept}


def _early(frames: list[AuthorLogFrame], next_seqs: dict[LogKey, int]) -> Iterator[bool]:
    """Yield for each frame of log entries whether it arrived before the entries that precede it.

    Such a frame is passed over, and is not at fault if its log ends just below it afterwards.
    """
    reached = dict(next_seqs)
    for frame in frames:
        is_early = frame.start > reached[frame.log_key]
        if not is_early:
            reached[frame.log_key] = max(reached[frame.log_key], frame.start + len(frame.entries))
        yield is_early


class _Importer:
    """Feeds the frames of one file to one node."""

    def __init__(self, node: FilesOperatorPort, report: Callable[[dict[str, Any]], None]) -> None:
        self._node = node
        self._report = report
        self.seen = _Pass()
        self.new_entries = 0
        self.new_blocks = 0
        self.files = AttachmentImport(node)
        self._state = StateReader(node)
        self._frames: list[AuthorLogFrame] = []
        self._count = self._size = 0
        self._ledger = b""
        self._next_height = 0
        self._aside: dict[tuple[bytes, int], list[StoredBlock]] = {}
        """Runs without a certificate, by the ledger and height that may prove them."""
        self._blocks: list[StoredBlock] = []
        self._blocks_size = 0

    @property
    def progress(self) -> tuple[int, ...]:
        """Grows with whatever is taken."""
        return self.new_entries, self.new_blocks, self._state.filled, self._state.height

    def reads_again(self, before: tuple[int, ...]) -> bool:
        """Whether another reading may bring more than the one that began with ``before``."""
        return self._state.is_needed() or (self.seen.waiting > 0 and self.progress != before)

    async def read(
        self, file: Contents, size: int, only: Callable[[BundleFrame], bool] | None
    ) -> BundleReader:
        """One pass over the file."""
        self.seen = _Pass()
        self._ledger, self._blocks = b"", []
        reader = BundleReader(self._node.network, seeds=own_seeds(self._node))
        while reader.fault is None:
            try:
                chunk = await in_thread(file.read, READ_BYTES)
            except OSError as error:  # a stick pulled while we read: a good prefix, as any
                reader.finish()
                reason = f"the medium cannot be read further ({error.strerror})"
                reader.fault = BundleFault(reader.frames, reader.offset, reason)
                break
            if not chunk:
                break
            for frame in filter(only, reader.feed(chunk)):
                await self._take(frame)
            self._report({"what": "bytes read", "done": reader.offset, "of": size})
        await self._flush_entries()
        await self._flush_blocks()
        await self._flush_states()
        self._set_aside()
        reader.finish()
        return reader

    async def _take(self, frame: BundleFrame) -> None:
        if isinstance(frame, StateFrame | OrderFrame):
            await self._flush_entries()
            await self._flush_blocks()
            self._state.frames.append(frame)
            if self._state.is_full:
                await self._flush_states()
            return
        await self._flush_states()
        if isinstance(frame, AuthorLogFrame) and frame.log_key == COPIES_LOG_KEY:
            await self._flush_entries()  # the takes that name them
            await self._add_copies(frame)
        elif isinstance(frame, AuthorLogFrame):
            await self._flush_blocks()
            await self._add(frame)
        elif isinstance(frame, LedgerFrame):
            await self._flush_entries()
            await self._flush_blocks()
            await self._found(frame.genesis)
        elif isinstance(frame, BlockFrame):
            await self._flush_entries()
            await self._add_block(frame)
        elif isinstance(frame, FileFrame):
            await self._flush_entries()  # they tell which files are wanted
            await self._flush_blocks()
            await self.files.take(frame)

    # --- entries ----------------------------------------------------------------------------

    async def _add(self, frame: AuthorLogFrame) -> None:
        size = sum(map(len, frame.entries))
        full = self._count + len(frame.entries) > BATCH_ENTRIES_MAX
        if self._frames and (full or self._size + size > BATCH_BYTES_MAX):
            await self._flush_entries()
        self._frames.append(frame)
        self._count += len(frame.entries)
        self._size += size
        self.seen.entries += len(frame.entries)

    async def _add_copies(self, frame: AuthorLogFrame) -> None:
        inner = self._node.inner
        copies, keeper = inner.core.logs.copies.log_key, inner.core.component(CopyKeeper)
        before, offer = copies.next_seq, partial(keeper.offer, raws=frame.entries)
        try:
            await inner.ask(partial(RunDriveStep, take=offer))
        except DecodeError as error:
            self._refuse({"log": "", "incarnation": "", "seq": 0, "reason": str(error)})
        self.new_entries += copies.next_seq - before
        self.seen.entries += copies.next_seq - before

    async def _flush_entries(self) -> None:
        frames, self._frames = self._frames, []
        self._count = self._size = 0
        if not frames:
            return
        before = {frame.log_key: self._next_seq(frame.log_key) for frame in frames}
        try:
            self.new_entries += await self._offer(frames)
        except DecodeError:
            # One bad entry ends a batch: what stands in other frames is not its fault.
            reasons = [await self._offer_alone(frame) for frame in frames]
            self.new_entries += sum(
                self._next_seq(log_key) - seq for log_key, seq in before.items()
            )
        else:
            reasons = [""] * len(frames)
        for frame, reason, is_early in zip(frames, reasons, _early(frames, before), strict=True):
            self._judge(frame, reason, is_early=is_early)

    async def _offer(self, frames: list[AuthorLogFrame]) -> int:
        entries = [raw for frame in frames for raw in frame.entries]
        return await self._node.import_entries(entries)

    async def _offer_alone(self, frame: AuthorLogFrame) -> str:
        """Why not all of a frame was taken; empty if it was."""
        try:
            await self._offer([frame])
        except DecodeError as error:
            return str(error)
        return ""

    def _next_seq(self, log_key: LogKey) -> int:
        return self._node.inner.core.logs.next_seq(log_key)

    def _judge(self, frame: AuthorLogFrame, reason: str, *, is_early: bool) -> None:
        """What became of a frame, told by where its log ends now."""
        author_log = self._node.inner.core.logs.author_log(frame.log_key)
        next_seq = author_log.durable_next if author_log else 0
        end = frame.start + len(frame.entries)
        if author_log is not None and author_log.frozen:
            self.seen.forked += 1
        elif next_seq >= end and not reason:
            return
        elif next_seq < frame.start or (is_early and not reason):
            self.seen.early.add_entries(self._node, frame.entries)
            self._wait_for(
                frame.author.hex(), f"entries from {next_seq} on", end - frame.start, next_seq
            )
        else:
            self._refuse(
                {
                    "log": frame.author.hex(),
                    "incarnation": frame.incarnation.hex(),
                    "seq": min(next_seq, end - 1),
                    "reason": reason or "a signature or link that does not hold",
                }
            )

    def _wait_for(self, name: str, what: str, count: int, next_seq: int | None = None) -> None:
        self.seen.waiting += count
        if len(self.seen.gaps) < REPORTED_MAX:
            self.seen.gaps.setdefault(name, {"of": name, "lacks": what, "from": next_seq})

    def _refuse(self, refusal: dict[str, Any]) -> None:
        self.seen.refusals += 1
        if len(self.seen.refused) < REPORTED_MAX:
            self.seen.refused.append(refusal)

    # --- ledgers ----------------------------------------------------------------------------

    async def _found(self, raw: bytes) -> None:
        try:
            ledger = ledger_id(codec.decode(raw, FoundingProof).genesis)
            await self._node.import_chain(ledger, raw, ())
        except (DecodeError, CredentialError) as error:
            self._refuse({"ledger": None, "reason": f"a founding: {error}"})

    async def _add_block(self, frame: BlockFrame) -> None:
        follows = frame.ledger == self._ledger and frame.height == self._next_height
        if not follows or self._is_full():
            await self._flush_blocks()
        if not follows:
            self._set_aside()
            self._ledger = frame.ledger
            self._blocks = self._aside.pop((frame.ledger, frame.height), [])
            self._blocks_size = 0
        self._next_height = frame.height + 1
        self.seen.blocks += 1
        if frame.ledger in self.seen.stopped:
            return
        try:
            block = codec.decode(frame.block, Block)
            raw = frame.certificate
            proof = codec.decode(raw, Proof) if raw else None
            if (block.header.ledger, block.header.height) != (frame.ledger, frame.height):
                raise DecodeError("a block that is not the one its frame names")
        except DecodeError as error:
            self._stop(frame.ledger, frame.height, str(error))
            return
        stored = StoredBlock(block=block)
        if proof is not None:
            stored = StoredBlock(block=block, tail=proof.tail, certificate=proof.certificate)
        self._blocks.append(stored)
        self._blocks_size += len(frame.block) + len(raw)

    def _set_aside(self) -> None:
        """Blocks that are left over, because the one that proves them did not follow."""
        known = self._node.inner.core.chains.height(self._ledger)
        left = [stored for stored in self._blocks if stored.block.header.height > known]
        self._blocks = []
        if left:
            self._wait_for(self._ledger.hex(), "the certificate of its last blocks", len(left))
            if len(self._aside) < RUNS_ASIDE_MAX and len(left) <= RUN_ASIDE_MAX:
                self._aside[self._ledger, self._next_height] = left

    def _is_full(self) -> bool:
        return len(self._blocks) >= BATCH_ENTRIES_MAX or self._blocks_size >= STORED_BYTES_MAX

    def _stop(self, ledger: bytes, height: int, reason: str) -> None:
        self._refuse({"ledger": ledger.hex(), "height": height, "reason": reason})
        if len(self.seen.stopped) < REPORTED_MAX:
            self.seen.stopped[ledger] = None
        self._blocks = []

    async def _flush_blocks(self) -> None:
        """Hand over the blocks up to the last one with a certificate; keep the rest."""
        proven = [i for i, stored in enumerate(self._blocks, 1) if stored.certificate]
        if not proven:
            if len(self._blocks) > UNPROVEN_MAX or self._blocks_size > UNPROVEN_BYTES_MAX:
                height = self._blocks[0].block.header.height
                self._stop(self._ledger, height, "blocks without a certificate")
            return
        blocks, self._blocks = self._blocks[: proven[-1]], self._blocks[proven[-1] :]
        self._blocks_size = 0
        ledger, chains = self._ledger, self._node.inner.core.chains
        raws = [codec.encode(stored) for stored in blocks]
        try:
            self.new_blocks += await self._node.import_chain(ledger, b"", raws)
        except (DecodeError, CredentialError) as error:
            self._stop(ledger, chains.height(ledger) + 1, str(error))
            return
        height, top = chains.height(ledger), blocks[-1].block.header.height
        # A refusal says what to do, and no bundle can continue the other branch of a fork.
        if height < top and ledger not in chains.refused and not chains.is_forked(ledger):
            self.seen.early.add_blocks(blocks)
            self._wait_for(ledger.hex(), f"what block {height + 1} needs", top - height)

    async def _flush_states(self) -> None:
        ledger = self._state.ledger
        try:
            waiting = await self._state.flush()
        except (*REQUEST_ERRORS, DecodeError, CredentialError) as error:
            reason = f"its state: {error}" + (f" ({error.hint})" if error.hint else "")
            self._refuse({"ledger": ledger, "height": None, "reason": reason})
        else:
            if waiting:
                self._wait_for(ledger, "the blocks that vouch for its state", waiting)

    # --- the answer -------------------------------------------------------------------------

    def describe(self, path: Path, reader: BundleReader) -> dict[str, Any]:
        """What came of it, as plain values."""
        seen, header, home = self.seen, reader.header, self._node.inner.core.home
        return {
            "file": str(path),
            "status": reader.status.value,
            "complete": reader.status is BundleStatus.COMPLETE,
            "for_others": reader.decryption.is_for_others,
            "fault": describe_fault(reader.fault),
            "author": header.author.hex() if header else None,
            "created_ms": header.created if header else None,
            "frames": reader.frames,
            "bytes": reader.offset,
            "entries": seen.entries,
            "entries_new": self.new_entries + self._state.filled,
            "blocks": seen.blocks,
            "blocks_new": self.new_blocks,
            "state": self._state.height,
            "state_unused": self._state.unused,
            "waiting": seen.waiting,
            "gaps": list(seen.gaps.values()),
            "refused": seen.refused,
            "refusals": seen.refusals,
            "forked_logs": seen.forked,
            "attachments_new": self.files.new,
            "attachments_without_room": self.files.no_room,
            "halted": home.halted if home else "",
        }
