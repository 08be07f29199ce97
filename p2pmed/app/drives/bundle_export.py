"""Carrying by hand: what a node writes to a stick, and what a stick's table of contents says.

The bytes are ``replica/transfer/bundle.py``'s; this is the glue between a node and a file. Taking a
bundle in is ``app/drives/bundle_import.py``.

Rules:

* What is exported is what was durable here when the export began: author logs with the evidence
  of forks, foundings, and certified blocks. All of it proves itself.
* Each frame is encrypted for its audience (``audiences.py``); a parcel encrypts the whole file.
* A bundle is complete or not there: temporary name, flush, read back, rename (``new_file.py``).
* What a receiver has is left out (``contents.py``).
* The state of the home ledger goes with it if that is asked for, or if the receiver says that it
  can use one and would not get what it needs to execute blocks (``state.py``).
* In a block frame, ``block`` and ``certificate`` are the encodings of ``Block`` and of
  ``ledger.stored.Proof``; the latter is empty where a later block's proves this one.

Memory: one page of entries and one mebibyte of pieces, whatever the size.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Container, Iterable, Iterator
from pathlib import Path
from typing import Any, Final, TypeAlias

from p2pmed.aio.threads import in_thread
from p2pmed.app.drives.audiences import DriveAudiences
from p2pmed.app.drives.contents import NOTHING, Known
from p2pmed.app.drives.copies import copies_behind
from p2pmed.app.drives.holdings import Spans, is_ledger
from p2pmed.app.drives.state import line_of, order_pieces, state_height, state_pieces, wants_bodies
from p2pmed.app.drives.stored_files import file_pieces
from p2pmed.identity.sealing import KEY_BYTES
from p2pmed.ledger.copies import COPIES_LOG_KEY
from p2pmed.ledger.stored_blocks import Proof, StoredBlock
from p2pmed.ledger.transaction import LogKey, open_entry
from p2pmed.limits import BATCH_BYTES_MAX, BATCH_ENTRIES_MAX
from p2pmed.node.ports import FilesOperatorPort, NodePort
from p2pmed.replica.transfer.bundle import SNAPSHOT_VERSION, BundleWriter, Counts, bundle_external
from p2pmed.replica.transfer.bundle_encryption import FrameEncryption
from p2pmed.storage.new_file import NewFile
from p2pmed.values import MutableStruct, field
from p2pmed.wire import codec, cose

WRITE_BYTES: Final = 1024 * 1024
"""Pieces are gathered to this size before a thread writes them."""

Progress: TypeAlias = "Callable[[dict[str, Any]], None]"


class _Plan(MutableStruct):
    """What an export will write, fixed when it begins."""

    state: int
    """After which block the home ledger's state is that goes with it; 0: none does."""
    author_logs: list[tuple[LogKey, int, int]]
    ledgers: list[tuple[bytes, int, int]]
    """Ledger, height known there, height here."""
    left_out: int = 0
    """Entries of which only the id is here."""
    audiences: DriveAudiences = field(default_factory=DriveAudiences)

    @property
    def counts(self) -> Counts:
        return Counts(
            author_logs=len(self.author_logs),
            entries=sum(end - start for _, start, end in self.author_logs),
            ledgers=len(self.ledgers),
            blocks=sum(top - low for _, low, top in self.ledgers),
        )


def _plan(node: NodePort, known: Known, first_only: Container[LogKey], *, snapshot: bool) -> _Plan:
    takes = known.reads >= SNAPSHOT_VERSION
    state = state_height(node) if snapshot or (takes and wants_bodies(node, known.executed)) else 0
    author_logs = []
    for log_key, end in node.inner.core.logs.frontier():
        end = min(end, 1) if log_key in first_only else end
        start = min(known.author_logs.get(log_key, 0), end)
        if start < end or node.inner.core.logs.carried_beside(log_key):
            author_logs.append((log_key, start, end))
    ledgers = []
    for ledger, top in node.inner.core.chains.heads():
        low = min(known.ledgers.get(ledger, 0), top)
        if low < top or ledger not in known.ledgers:
            ledgers.append((ledger, low, top))
    return _Plan(state, author_logs, ledgers)


def _plan_of(spans: Spans) -> _Plan:
    every = [(series, *span) for series, each in sorted(spans.of.items()) for span in each]
    author_logs = [
        (LogKey.from_bytes(e), start, end) for e, start, end in every if not is_ledger(e)
    ]
    return _Plan(0, author_logs, [each for each in every if is_ledger(each[0])])


async def export_bundle(
    node: FilesOperatorPort,
    path: Path,
    *,
    known: Known = NOTHING,
    spans: Spans | None = None,
    force: bool = False,
    files: Iterable[tuple[bytes, int]] = (),
    size_max: float = math.inf,
    snapshot: bool = False,
    first_only: Container[LogKey] = (),
    audiences: DriveAudiences | None = None,
    refuses_older: bool = False,
    seal: Callable[[bytes], bytes] = bytes,
    tail: Callable[[], bytes] = bytes,
    report: Progress = lambda progress: None,
) -> dict[str, Any]:
    """Write what ``node`` holds and ``known`` lacks to the new file ``path``; what was written.

    ``files`` are attachments with their sizes. They come last, so a torn bundle lacks them first,
    and each is left out if the bundle would then exceed ``size_max``.
    With ``snapshot`` the state of the home ledger too, for a device that begins with it.
    With ``spans`` it writes exactly those entries and blocks.
    Of the logs ``first_only`` it writes the first entry; all bytes pass through ``seal``.
    What ``tail`` gives then follows the bundle.
    Without ``audiences`` no frame is encrypted; ``refuses_older`` is as in ``BundleWriter``.
    Raises ``Conflict`` (it is there already and ``force`` is not given, not allowed),
    ``DiskFull`` or ``StorageError``; nothing of the file is then left. Cancelled, likewise.
    """
    plan = _plan_of(spans) if spans else _plan(node, known, first_only, snapshot=snapshot)
    counts, encryption = plan.counts, None
    if audiences is not None:
        plan.audiences, master = audiences, node.desk.entropy.token(KEY_BYTES)
        encryption = FrameEncryption(master, node.network, audiences.parties)
    writer = BundleWriter(
        lambda payload: cose.sign(
            payload,
            seed=node.keys.signing_seed,
            signer=node.key,
            external=bundle_external(node.network),
        ),
        network=node.network,
        author=node.key,
        created_ms=node.inner.world.clock.wall_ms(),
        counts=counts,
        snapshot=plan.state > 0,
        encryption=encryption,
        refuses_older=refuses_older,
    )
    sink = _Sink(await in_thread(NewFile(path, force=force).__enter__), report, seal)
    try:
        for piece in _pieces(node, plan, writer):
            await sink.put(piece)
        count = await _put_files(node, plan, files, size_max, writer, sink)
        await sink.put(writer.finish())
        await sink.flush()
        await in_thread(lambda: sink.file.write(tail()))
        await in_thread(sink.file.keep)
    finally:
        await in_thread(sink.file.__exit__, None, None, None)
    return {
        "file": str(path),
        "bytes": sink.file.size,
        "frames": writer.frames,
        "logs": counts.author_logs,
        "entries": counts.entries,
        "ledgers": counts.ledgers,
        "blocks": counts.blocks,
        "attachments": count,
        "state": plan.state,
        "begins": plan.state > 0 or known != NOTHING or not plan.left_out,
    }


class _Sink:
    """Gathers pieces until a thread may write them."""

    def __init__(self, file: NewFile, report: Progress, seal: Callable[[bytes], bytes]) -> None:
        self.file, self._report, self._seal = file, report, seal
        self._gathered: list[bytes] = []
        self._size = 0

    @property
    def size(self) -> int:
        """The bytes so far, written or not."""
        return self.file.size + self._size

    async def put(self, piece: bytes) -> None:
        """One more piece."""
        self._gathered.append(piece)
        self._size += len(piece)
        if self._size >= WRITE_BYTES:
            await self.flush()
            self._report({"what": "bytes written", "done": self.file.size})

    async def flush(self) -> None:
        """Write what was gathered."""
        gathered, self._gathered, self._size = self._gathered, [], 0
        await in_thread(lambda: self.file.write(self._seal(b"".join(gathered))))


def space_for(size: int) -> int:
    """An upper bound of what an attachment takes in a bundle, with its tail, frames and seal."""
    return size + size // 64 + 1024


def missing_files(node: FilesOperatorPort, known: Known = NOTHING) -> Iterator[tuple[bytes, int]]:
    """Every attachment that is here and wanted, but for those that the receiver has."""
    return (each for each in node.desk.files.each_needed() if each[0] not in known.files)


async def _put_files(
    node: FilesOperatorPort,
    plan: _Plan,
    files: Iterable[tuple[bytes, int]],
    size_max: float,
    writer: BundleWriter,
    sink: _Sink,
) -> int:
    count = 0
    for file, size in files:
        if sink.size + space_for(size) > size_max:
            continue
        writer.audience = plan.audiences.of_file(file)
        async for offset, data in file_pieces(node, file, size):
            await sink.put(writer.file(file, size, offset, data))
        count += 1
    return count


def _pieces(node: NodePort, plan: _Plan, writer: BundleWriter) -> Iterator[bytes]:
    yield writer.header()
    if plan.state:
        yield from _snapshot_pieces(node, plan, writer)
    for log_key, start, end in plan.author_logs:
        yield from _log_pieces(node, plan, writer, log_key, start, end)
    for ledger, low, top in plan.ledgers:
        yield from _ledger_pieces(node, plan, writer, ledger, low, top)


def _snapshot_pieces(node: NodePort, plan: _Plan, writer: BundleWriter) -> Iterator[bytes]:
    """The state and all that it needs to be proven, in an order in which it can be used at once."""
    writer.audience = plan.audiences.of_state()
    for log_key, start, _ in plan.author_logs:
        if not start:
            yield from writer.author_log(
                log_key, 0, node.inner.core.logs.read(log_key, 0, 1, bytes_max=1)
            )
    line = line_of(node)
    for ledger, _ in line:
        yield _founding_piece(node, writer, ledger)
    yield from state_pieces(node, writer, plan.state)
    vouching = dict(line)
    for ledger, low, top in plan.ledgers:
        if ledger in vouching:
            yield from _ledger_pieces(node, plan, writer, ledger, low, top)
    plan.ledgers = [each for each in plan.ledgers if each[0] not in vouching]
    vouching[line[-1][0]] = plan.state
    writer.audience = plan.audiences.of_state()
    for ledger, top in vouching.items():
        yield from order_pieces(node, writer, ledger, top)


def _log_pieces(
    node: NodePort, plan: _Plan, writer: BundleWriter, log_key: LogKey, start: int, end: int
) -> Iterator[bytes]:
    series = log_key.to_bytes()
    for low, high in plan.audiences.ranges(series, start, end):
        writer.audience = plan.audiences.of_position(series, low)
        yield from _entry_pieces(node, plan, writer, log_key, low, high)
    writer.audience = plan.audiences.of_series(series)
    for raw in node.inner.core.logs.carried_beside(log_key):  # each as a frame of its own
        yield from writer.author_log(log_key, open_entry(raw, network=node.network).seq, [raw])


def _entry_pieces(
    node: NodePort, plan: _Plan, writer: BundleWriter, log_key: LogKey, start: int, end: int
) -> Iterator[bytes]:
    logs = node.inner.core.logs
    while start < end:
        stop = min(end, start + BATCH_ENTRIES_MAX)
        raws = logs.read(log_key, start, stop, bytes_max=BATCH_BYTES_MAX)
        if raws:
            yield from writer.author_log(log_key, start, raws)
            yield from writer.author_log(
                COPIES_LOG_KEY, 0, copies_behind(logs, log_key, start, start + len(raws))
            )
        plan.left_out += not raws
        start += len(raws) or 1


def _founding_piece(node: NodePort, writer: BundleWriter, ledger: bytes) -> bytes:
    founding = node.inner.core.chains.founding(ledger)
    assert founding is not None  # only known ledgers are named
    return writer.ledger(codec.encode(founding))


def _ledger_pieces(
    node: NodePort, plan: _Plan, writer: BundleWriter, ledger: bytes, low: int, top: int
) -> Iterator[bytes]:
    """The founding, and blocks up to the last that a certificate proves."""
    chains = node.inner.core.chains
    writer.audience = plan.audiences.of_series(ledger)
    yield _founding_piece(node, writer, ledger)
    if ledger in plan.audiences.public:  # only its founding is
        writer.audience = plan.audiences.of_position(ledger, low)
    for seal in chains.seals(ledger, low):  # else a stranger could not check who decided later
        yield _proven_piece(writer, ledger, seal)
    unproven: list[tuple[int, bytes]] = []
    for height in range(low + 1, top + 1):
        stored = chains.block_at(ledger, height)
        if stored is None:
            return
        unproven.append((height, codec.encode(stored.block)))
        if stored.certificate is None:
            continue
        writer.audience = plan.audiences.of_position(ledger, height - 1)
        for at, block in unproven[:-1]:
            yield writer.block(ledger, at, block, b"")
        yield _proven_piece(writer, ledger, stored)
        unproven.clear()


def _proven_piece(writer: BundleWriter, ledger: bytes, stored: StoredBlock) -> bytes:
    """A block with its own certificate."""
    assert stored.certificate is not None
    proof = codec.encode(Proof(tail=stored.tail, certificate=stored.certificate))
    header = stored.block.header
    return writer.block(ledger, header.height, codec.encode(stored.block), proof)
