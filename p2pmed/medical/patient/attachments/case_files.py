"""Files that travel with a consultation: into the question or answer, and out into a folder.

Short ones are sealed into the case itself; of longer ones, which are not for every node's log, a
resource that opens them.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Sequence
from mimetypes import guess_type
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Final, Protocol, TypeAlias

from p2pmed.errors import REQUEST_ERRORS, Conflict, Invalid
from p2pmed.functions.function import Says
from p2pmed.functions.wide_parameters import OneOrMore
from p2pmed.medical.record.attachments import attached_in
from p2pmed.medical.record.keys.case_keys import Attachment
from p2pmed.storage.named_files import local_path
from p2pmed.storage.new_file import NewFile

if TYPE_CHECKING:
    from p2pmed.medical.context import Records
    from p2pmed.medical.patient.attachments.service import Attachments

    class _FilesContext(Records, Protocol):
        attachments: Attachments


FHIR_TYPE: Final = "application/fhir+json"
SHORT_BYTES_MAX: Final = 256 * 1024
UNKNOWN: Final = "application/octet-stream"


Files: TypeAlias = Annotated[
    OneOrMore[Attachment | Path],
    Says(
        help="an image or a document to attach",
        option="attach",
        metavar="FILE",
        form="path",
        items=32,
        find=local_path,
    ),
]


async def attached(
    node: _FilesContext, patient: bytes, given: Iterable[Attachment | Path]
) -> tuple[Attachment, ...]:
    """``given`` with each file as it is sealed. Raises what ``node.attachments`` raises."""
    found = []
    for each in given:
        if isinstance(each, Path):
            content = await asyncio.to_thread(_short, each)
            kind = guess_type(each.name)[0] or UNKNOWN
            if content is None:
                beside = await node.attachments.add(each)
                content, kind = beside.document(patient), FHIR_TYPE
            each = Attachment(name=each.name, type=kind, content=content)
        if not isinstance(each, Attachment):
            raise Invalid.of("attachments", "each is an Attachment or a Path")
        found.append(each)
    return tuple(found)


def _short(path: Path) -> bytes | None:
    """Blocking: all of a file, or ``None`` if it is too long to stand in every node's log."""
    with path.open("rb") as file:
        content = file.read(SHORT_BYTES_MAX + 1)
    return content if len(content) <= SHORT_BYTES_MAX else None


async def write_attached(
    node: _FilesContext, folder: Path, files: Sequence[Attachment]
) -> list[str]:
    """Write ``files`` into a folder, the longer ones too; the names of those that nobody here has.

    Raises ``ConfigError`` if the folder is not there, or a file of that name is.
    """
    await asyncio.to_thread(_write_all, folder, files)
    missing = []
    for number, each in enumerate(files, 1):
        for long in attached_in(each.content) if each.type == FHIR_TYPE else ():
            name = long.title or "file"
            try:
                await node.attachments.write(long.link, folder / _safe(number, name))
            except Invalid, Conflict:  # the folder is at fault, not the attachment
                raise
            except REQUEST_ERRORS:
                missing.append(name)
    return missing


def _safe(number: int, name: str) -> str:
    """A number before each name: two may be called alike, and none may leave the folder."""
    safe = "".join(c if c.isalnum() or c in "._-" else "_" for c in name)[-100:]
    return f"{number:02d}-{safe}"


def _write_all(folder: Path, files: Sequence[Attachment]) -> None:
    if not folder.is_dir():
        raise Invalid.of("into", "an existing folder is needed")
    for number, each in enumerate(files, 1):
        suffix = ".json" if each.type == FHIR_TYPE and not each.name.endswith(".json") else ""
        with NewFile(folder / _safe(number, each.name + suffix)) as file:
            file.write(each.content)
            file.keep()
