"""The index of a release: its packages one by one, so that a machine fetches only some.

The authority signs it like the release itself, with a hash of another purpose. It names each
wheel's bytes, and also its unpacked files, by which a machine knows that it has them installed.
Byte-exact: ``spec/attachments.md``, section 12.

Blocking: run it in a thread where there is an event loop.
"""

from __future__ import annotations

import re
import zlib
from collections.abc import Iterable
from email.parser import BytesHeaderParser
from pathlib import Path
from typing import Annotated, Final
from zipfile import BadZipFile, ZipFile

import msgspec

from p2pmed.app.updates.release_archive import FILES_MAX, NOT_SIGNED, WHEEL, wheels_in
from p2pmed.errors import DecodeError
from p2pmed.identity.release import Release
from p2pmed.values import replace
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes32, Wire
from p2pmed.wire.hashing import hash_bytes, labelled_digest

INDEX_BYTES_MAX: Final = 4 * 1024 * 1024
"""Unpacked; that of a drive for every system has a tenth of it."""
HEADERS: Final = frozenset(
    {"metadata-version", "name", "version", "requires-python", "requires-dist", "provides-extra"}
)
_METADATA: Final = re.compile(r"[^/]+\.dist-info/METADATA")
_OF_INSTALLER: Final = re.compile(
    r"[^/]+\.dist-info/(RECORD|INSTALLER|REQUESTED|direct_url\.json)|\.\./.*|(.*/)?__pycache__/.*"
)


class Package(Wire):
    """One wheel of a release."""

    name: Annotated[str, msgspec.Meta(max_length=200)]
    size: Annotated[int, msgspec.Meta(ge=1, le=2**31)]
    hash: Bytes32
    contents: Bytes32
    """The ``contents_hash`` of its files."""
    metadata: str
    """The headers by which pip chooses packages."""


class Index(Wire):
    """The packages of a release as one device offers them."""

    packages: Annotated[tuple[Package, ...], msgspec.Meta(max_length=FILES_MAX)]
    links: Annotated[tuple[str, ...], msgspec.Meta(max_length=FILES_MAX)]
    """Each one's attachment. They are not signed: what they bring is compared with its hash."""

    def packed(self) -> bytes:
        """Encode the release's index for sending."""
        return zlib.compress(codec.encode(self))


def is_content(path: str) -> bool:
    """Whether a path names a package's own file, and not a folder or what an installer writes."""
    return not path.endswith("/") and not _OF_INSTALLER.fullmatch(path)


def contents_hash(files: Iterable[tuple[str, bytes]]) -> bytes:
    """One hash of paths and their contents, in whatever order they come."""
    return hash_bytes(codec.encode(sorted((path, hash_bytes(raw)) for path, raw in files)))


def packages_in(folder: Path) -> tuple[Package, ...]:
    """Describe every wheel of a folder. Raises ``NotFound`` or ``OSError``."""
    return tuple(map(_described, wheels_in(folder)))


def _described(path: Path) -> Package:
    try:
        with ZipFile(path) as wheel:
            names = list(filter(is_content, wheel.namelist()))
            contents = contents_hash((name, wheel.read(name)) for name in names)
            raw = b"".join(map(wheel.read, filter(_METADATA.fullmatch, names)))
    except BadZipFile, zlib.error:  # pip refuses it on a machine that needs it
        contents, raw = bytes(32), b""
    headers = BytesHeaderParser().parsebytes(raw).items()
    metadata = "".join(f"{key}: {value}\n" for key, value in headers if key.lower() in HEADERS)
    return Package(
        path.name, path.stat().st_size, hash_bytes(path.read_bytes()), contents, metadata
    )


def index_release(release: Release, packages: tuple[Package, ...]) -> Release:
    """What an authority signs for the index of ``release``."""
    return replace(release, files=labelled_digest("p2pmed index", codec.encode(packages)))


def read_index(packed: bytes, signed: Release) -> Index:
    """Unpack an index. Raises ``DecodeError`` unless it is the one that was ``signed``."""
    try:
        index = codec.decode(
            zlib.decompressobj().decompress(packed, INDEX_BYTES_MAX), Index, limit=INDEX_BYTES_MAX
        )
    except zlib.error:
        raise DecodeError(NOT_SIGNED) from None
    is_signed = index_release(signed, index.packages) == signed
    are_wheels = all(WHEEL.fullmatch(each.name) for each in index.packages)
    if not (is_signed and are_wheels and len(index.links) == len(index.packages)):
        raise DecodeError(NOT_SIGNED)
    return index
