"""Choose the attachments that a drive carries behind its entries (``spec/drives.md``).

Shared patients' files go first, a referral's before a grant's. A village also sends its own until
its county has confirmed them, and lists the shared files that it lacks, so that their holders leave
them.

Only a sealed record says whose a file is, so the router cannot. ``list_files`` tells it.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Final

import msgspec

from p2pmed.aio.threads import in_thread
from p2pmed.app.drives import notes, signed_file
from p2pmed.app.drives.arrivals import REFUSED, Arrival
from p2pmed.app.drives.bundle_export import space_for
from p2pmed.app.drives.copies import update_lists
from p2pmed.app.drives.encrypted_files import decrypt
from p2pmed.errors import StorageError
from p2pmed.mesh.membership import member
from p2pmed.replica.county_sync.anchors.anchor_tracker import COUNTY_ROLES
from p2pmed.replica.county_sync.copies.copy_server import CopyServer
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.events import RunDriveStep
from p2pmed.storage.new_file import write_new_file
from p2pmed.values import Value
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes32, Wire

if TYPE_CHECKING:
    from p2pmed.node.ports import FilesOperatorPort

SUFFIX: Final = ".lacks"
DOMAIN: Final = "drive lacks"
LACKING_MAX: Final = 1_024
MISSING_RECORDS_MAX: Final = 64


class _MissingFilesRow(Wire):
    files: Annotated[tuple[Bytes32, ...], msgspec.Meta(max_length=LACKING_MAX)]


class RecordFiles(Wire):
    """Files of a record, named by a place that can read the record."""

    record: Bytes32
    files: Annotated[tuple[Bytes32, ...], msgspec.Meta(max_length=LACKING_MAX)]


MissingFiles = Annotated[tuple[RecordFiles, ...], msgspec.Meta(max_length=MISSING_RECORDS_MAX)]


class DueFiles(Value):
    """Attachments with their sizes, the most needed first."""

    shared: dict[bytes, int]
    others: dict[bytes, int]
    lacking: tuple[bytes, ...]
    """The shared patients' files that are not here."""
    requested: dict[bytes, tuple[bytes, ...]]
    """By device: the files that it has asked for."""

    def counts(self, carried: int) -> dict[str, int]:
        """For the answer: how many stay behind and how many are awaited, if there are any."""
        left = len(self.shared) + len(self.others) - carried
        counts = {"files_left": left, "files_awaited": len(self.lacking)}
        return {name: count for name, count in counts.items() if count}

    def within(self, space: int) -> dict[bytes, int]:
        """Those that fit. The others leave half of the room to the next villages' entries."""
        first = dict(_fitting(self.shared.items(), space))
        space -= sum(map(space_for, first.values()))
        return first | dict(_fitting(self.others.items(), space // 2))


def _fitting(files: Iterable[tuple[bytes, int]], space: int) -> Iterator[tuple[bytes, int]]:
    for file, size in files:
        if space_for(size) <= space:
            space -= space_for(size)
            yield file, size


async def due_files(node: FilesOperatorPort, arrivals: Sequence[Arrival]) -> DueFiles:
    """What this device is to leave on a drive, if there is room."""
    held, is_county = node.desk.files.held, notes.is_county(node)
    by_device = await _requests(node, arrivals)
    requested = [file for files in by_device.values() for file in files]
    shared, own = list[bytes](), dict[bytes, None]()
    if not is_county:
        shared, own = await shared_files(node), dict.fromkeys(_not_at_county(node))
    first = {e: held[e] for e in (*requested, *(e for e in shared if e in own)) if e in held}
    return DueFiles(
        shared=first,
        others={each: held[each] for each in own if each not in first},
        lacking=tuple(each for each in shared if each not in held)[:LACKING_MAX],
        requested=by_device,
    )


async def shared_files(node: FilesOperatorPort, place: str = "") -> list[bytes]:
    """The files of the patients who are shared with ``place``, or with any place."""
    named = await node.attachments.shared_files(place) if node.has_medicine else {}
    return [*dict.fromkeys(file for files in named.values() for file in files)]


async def missing_by_record(node: FilesOperatorPort) -> MissingFiles:
    """List the shared attachments that this device lacks, by record, up to a parcel's limit."""
    named = await node.attachments.shared_files() if node.has_medicine else {}
    held = node.desk.files.held
    found = (
        RecordFiles(record, tuple(each for each in files if each not in held)[:LACKING_MAX])
        for record, files in named.items()
    )
    return tuple(each for each in found if each.files)[:MISSING_RECORDS_MAX]


async def list_files(
    node: FilesOperatorPort, place: str, requested: MissingFiles = ()
) -> tuple[bytes, ...]:
    """List for a place the shared files whose records go there, and return these files.

    ``requested`` are those that the place has named: a county's office cannot read the records.
    """
    named = await node.attachments.shared_files(place) if node.has_medicine else {}
    named = {**{each.record: each.files for each in requested}, **named}
    server, listed = node.inner.core.component(CopyServer), list[bytes]()

    def note(record: bytes, effects: StepEffects) -> None:
        listed.extend(server.list_files(effects, place, record, named[record]))

    if named:
        await update_lists(node)
    for record in named:
        await node.inner.ask(partial(RunDriveStep, take=partial(note, record)))
    return tuple(dict.fromkeys(listed))


def _not_at_county(node: FilesOperatorPort) -> Iterator[bytes]:
    """The files that this place has added, of which no county has reported a copy."""
    engine, state = node.desk.files, node.state()
    for file, _ in node.desk.files.each_needed():
        author = member(state, engine.copies.author_of(file))
        holders = (member(state, each) for each in engine.neighbours.having(file))
        is_there = any(
            e and not e.revoked and not COUNTY_ROLES.isdisjoint(e.roles) for e in holders
        )
        if author and author.place == node.desk.scope.own_place and not is_there:
            yield file


async def _requests(
    node: FilesOperatorPort, arrivals: Sequence[Arrival]
) -> dict[bytes, tuple[bytes, ...]]:
    return {
        each.visitor.device: await _requested_files(node, each)
        for each in arrivals
        if each.visitor and not each.is_own
    }


async def _requested_files(node: FilesOperatorPort, arrival: Arrival) -> tuple[bytes, ...]:
    """The files that a member has asked for; its next exchange replaces a damaged list."""
    with suppress(*REFUSED):
        if raw := decrypt(node, await signed_file.read_file(arrival.file.with_suffix(SUFFIX))):
            file = signed_file.opened(node, DOMAIN, raw)
            if file.by is not None and not file.is_revoked:
                return codec.decode(
                    file.contents, _MissingFilesRow, limit=signed_file.BYTES_MAX
                ).files
    return ()


async def leave_missing(
    node: FilesOperatorPort, own: Path, due: DueFiles, encrypt: Callable[[bytes], bytes]
) -> None:
    """Replace the list beside this device's bundle, ``own``."""
    path = own.with_suffix(SUFFIX)
    await in_thread(partial(path.unlink, missing_ok=True))
    if due.lacking:
        raw = encrypt(signed_file.signed(node, DOMAIN, _MissingFilesRow(due.lacking)))
        with suppress(StorageError):  # on a full drive, records go first
            await in_thread(partial(write_new_file, path, raw, force=True))
