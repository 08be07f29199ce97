"""A county lists on a drive which of a village's attachments it holds (``spec/drives.md``).

The village remembers that as it does a list that came over a line, and deletes no copy for it.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from itertools import islice
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Final

import msgspec

from p2pmed.aio.threads import in_thread
from p2pmed.app.drives import notes, signed_file
from p2pmed.app.drives.addressees import is_outdated
from p2pmed.app.drives.arrivals import REFUSED, Arrival
from p2pmed.app.drives.encrypted_files import decrypt, encrypt_for
from p2pmed.app.drives.refusals import is_by_own_county
from p2pmed.errors import StorageError
from p2pmed.mesh.membership import MEMBER_TABLE
from p2pmed.replica.attachments.events import Listed
from p2pmed.replica.events import RunDriveStep
from p2pmed.replica.network.attachments import AttachmentDriver
from p2pmed.storage.new_file import write_new_file
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes32, TimeMs, Wire

if TYPE_CHECKING:
    from p2pmed.node.ports import OperatorPort

SUFFIX: Final = ".files"
DOMAIN: Final = "drive files"
FILES_MAX: Final = 16_384
"""Names in one list: 544 KiB. Further files stay unconfirmed."""


class _FileList(Wire):
    time: TimeMs
    authors: tuple[Bytes32, ...]
    files: Annotated[tuple[Bytes32, ...], msgspec.Meta(max_length=FILES_MAX)]


async def leave_file_lists(node: OperatorPort, arrivals: Sequence[Arrival]) -> None:
    """At a county: write a list for each village on the drive that has attached anything."""
    if not notes.is_county(node):
        return
    copies, authors_at = node.desk.files.copies, dict[str, list[bytes]]()
    for device, row in MEMBER_TABLE.scan(node.state()):
        if copies.shares.has_files(device):
            authors_at.setdefault(row.place, []).append(device)
    for each in arrivals:
        visitor = each.visitor
        if (
            not visitor
            or visitor.note.is_county
            or node.inner.core.trust.is_revoked(visitor.device)
        ):
            continue
        if authors := authors_at.get(visitor.place):
            files = (file for table in copies.held_of(authors) for file in table)
            now_ms = node.desk.clock.wall_ms()
            listed = _FileList(now_ms, tuple(authors), tuple(islice(files, FILES_MAX)))
            raw = _file_for(node, visitor.device, listed)
            with suppress(StorageError):  # on a full drive, records go first
                await in_thread(
                    partial(write_new_file, each.file.with_suffix(SUFFIX), raw, force=True)
                )


def _file_for(node: OperatorPort, device: bytes, listed: _FileList) -> bytes:
    raw = signed_file.signed(node, DOMAIN, listed)
    return raw if is_outdated(node, device) else encrypt_for(node, [device], raw)


async def take_file_list(node: OperatorPort, own: Path) -> None:
    """Read the list beside this device's bundle, ``own``; the next round replaces a damaged one."""
    with suppress(*REFUSED):
        if raw := decrypt(node, await signed_file.read_file(own.with_suffix(SUFFIX))):
            file = signed_file.opened(node, DOMAIN, raw)
            if is_by_own_county(node, file):
                said = codec.decode(file.contents, _FileList, limit=signed_file.BYTES_MAX)
                authors, files = frozenset(said.authors), frozenset(said.files)
                listed = Listed(file.signer, said.time, authors, files)
                take = partial(node.inner.core.component(AttachmentDriver).run, event=listed)
                await node.inner.ask(lambda request: RunDriveStep(request, take))
                await node.desk.flush()
