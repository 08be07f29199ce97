"""Files that bring works: a FHIR package (``.tgz``), a Bundle, or one resource as JSON.

Rule: a package is read whole before anything of it is kept, and a fault names the file within it.
Nothing is unpacked to the disk. Implements what https://registry.fhir.org gives: a gzipped tar
whose ``package/`` holds ``package.json`` and a file for each resource; examples lie deeper.
"""

from __future__ import annotations

import gzip
import tarfile
import zlib
from collections.abc import Iterable, Iterator
from io import BytesIO
from typing import Final

import msgspec

from p2pmed.errors import ConfigError, Invalid, InvalidTransaction
from p2pmed.medical.care.terminology.resources import kind_of
from p2pmed.medical.fhir.json import typed
from p2pmed.sentences import say, sentence_of
from p2pmed.values import Value, replace
from p2pmed.wire.saved_text import MARKS, saved_text

FILE_BYTES_MAX: Final = 512 * 1024 * 1024
KEPT: Final = frozenset({"CodeSystem", "ValueSet", "ConceptMap", "Questionnaire", "PlanDefinition"})
"""Types that somebody here reads: a package of FHIR itself has thousands of others."""
UNPACKED_BYTES_MAX: Final = 2 * 1024 * 1024 * 1024
MEMBER_BYTES_MAX: Final = 256 * 1024 * 1024
"""Of one file in an archive; reading it takes twice as much for a moment."""
MEMBERS_MAX: Final = 100_000
HEAD_BYTES_MAX: Final = 64 * 1024
"""Between two files of an archive; ``tarfile`` reads a long name whole, whatever its length."""
_PAX_MAX: Final = 64
GZIP: Final = b"\x1f\x8b"


class _Manifest(Value):
    name: str = ""
    version: str = ""


class _Entry(Value):
    resource: msgspec.Raw = msgspec.Raw(b"")


class _Bundle(Value):
    entry: tuple[_Entry, ...] = ()


class Package(Value):
    """What a file holds: resources as their bytes, each with its type and the name of its file."""

    name: str
    """``name#version`` of a package; empty for a single resource."""
    resources: tuple[tuple[str, str, bytes], ...]
    left: int
    """Resources of types that nobody here reads."""


def work_bytes(raw: bytes) -> int:
    """The most that ``open_package`` may have to read: gzip packs up to 1,032 bytes into one."""
    return len(raw) * (1_032 if raw.startswith(GZIP) else 1)


def open_package(raw: bytes, file: str) -> Package:
    """Read ``raw``, which came from ``file``. Raises ``ConfigError`` that names what is broken."""
    try:
        if raw.startswith(GZIP):
            return _archive(raw, file)
        raw = _unmarked(raw, file)
        if kind_of(raw, file) != "Bundle":
            return _package("", [(file, raw)])
        entries = (bytes(each.resource) for each in typed(raw, _Bundle, file).entry)
        return _package(
            "", [(f"{file}: entry[{at}]", each) for at, each in enumerate(entries) if each]
        )
    except InvalidTransaction as error:
        raise Invalid(sentence_of(error), hint=error.hint) from None


def _unmarked(raw: bytes, file: str) -> bytes:
    """In UTF-8 without a byte order mark, however Windows saved it."""
    is_marked = raw.startswith(tuple(mark for mark, _ in MARKS))
    return saved_text(raw, file).encode() if is_marked else raw


def _package(name: str, files: Iterable[tuple[str, bytes]]) -> Package:
    """What is kept of some resources, each with the name of its file."""
    kept, left, size = [], 0, 0
    for file, content in files:
        if (kind := kind_of(content, file)) in KEPT:
            kept.append((kind, file, content))
            if (size := size + len(content)) > FILE_BYTES_MAX:
                raise _too_large(file, FILE_BYTES_MAX)
        else:
            left += 1
    return Package(name, tuple(kept), left)


def _archive(raw: bytes, file: str) -> Package:
    manifests: list[_Manifest] = []

    def resources() -> Iterator[tuple[str, bytes]]:
        for path, content in _members(raw, file):
            if path == "package/package.json":
                manifests.append(typed(_unmarked(content, file), _Manifest, f"{file}: {path}"))
            elif path.count("/") == 1 and not path.startswith("package/."):
                yield f"{file}: {path}", _unmarked(content, file)

    found = _package("", resources())
    if not manifests:
        raise Invalid(say("{0}: no package/package.json: not a FHIR package", file))
    return replace(found, name=f"{manifests[0].name}#{manifests[0].version}")


def _too_large(file: str, most: int) -> ConfigError:
    return Invalid(say("{0}: more than {1} bytes when unpacked", file, most))


class _Unpacked(gzip.GzipFile):
    """A stream that refuses to be read beyond ``end``."""

    end = HEAD_BYTES_MAX

    def read(self, size: int | None = -1) -> bytes:
        if self.tell() > self.end:
            raise tarfile.ReadError
        return super().read(size)


def _members(raw: bytes, file: str) -> Iterator[tuple[str, bytes]]:
    """JSON files of the archive, read in order. Each is measured before it is unpacked."""
    stream, size = _Unpacked(fileobj=BytesIO(raw)), 0
    try:
        with stream, tarfile.open(fileobj=stream, mode="r|") as archive:
            for number, member in enumerate(iter(archive.next, None), 1):
                path = member.name.removeprefix("./")
                size += member.size
                stream.end = member.offset_data + member.size + HEAD_BYTES_MAX
                if number > MEMBERS_MAX:
                    raise Invalid(say("more than {0} files", MEMBERS_MAX))
                if max(size, member.offset_data) > UNPACKED_BYTES_MAX:
                    raise _too_large(file, UNPACKED_BYTES_MAX)
                if len(member.pax_headers) > _PAX_MAX:  # global ones add up
                    raise tarfile.ReadError
                archive.members.clear()  # type: ignore[attr-defined]  # it would keep every head
                if member.isfile() and path.startswith("package/") and path.endswith(".json"):
                    if member.size > MEMBER_BYTES_MAX:
                        raise _too_large(f"{file}: {path}", MEMBER_BYTES_MAX)
                    content = archive.extractfile(member)
                    yield path, content.read() if content else b""
    except (tarfile.TarError, EOFError, OSError, zlib.error) as error:
        raise Invalid(
            say("{0}: damaged, or cut short", file), hint="copy or fetch it again"
        ) from error
