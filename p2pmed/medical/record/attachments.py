"""Images, tracings and documents that belong to a record and lie outside the ledger.

Rule of this file: an attachment's secret is random, and stands in the sealed body of the record
that names it, nowhere else. Whoever may open the record (by a grant, a referral, a consultation)
opens its attachments and nothing more; when the record can no longer be opened, neither can they.
What other nodes store is ciphertext under a name that tells its size. Implements
``spec/attachments.md``, section 2.

The nonce of a chunk is a keyed hash of its place and its plaintext: a secret that comes twice (a
machine restored from a snapshot) still never pairs one nonce with two plaintexts.
"""

from __future__ import annotations

import re
from base64 import b64encode, urlsafe_b64decode, urlsafe_b64encode
from collections.abc import Iterator
from hashlib import blake2b
from typing import Annotated, Any, Final

import msgspec

from p2pmed.errors import DecodeError, InvalidTransaction
from p2pmed.identity import sealing
from p2pmed.kinds.fields import DAY_MS
from p2pmed.medical.record.typed.fields import (
    HL7_CODE_SYSTEMS,
    LOINC,
    Code,
    Coding,
    When,
    check_code,
    check_patient,
    check_text,
    coded,
    fhir_json,
    fhir_time,
    patient_reference,
)
from p2pmed.values import Redacted
from p2pmed.wire import cbor, codec
from p2pmed.wire.chunks import CHUNK_BYTES, FILE_BYTES_MAX, PAD_BYTES, chunk_count
from p2pmed.wire.codec import Bytes32, Wire
from p2pmed.wire.fragments import FRAGMENTS_MAX, Layout, fragment_size

VERSION, FRAGMENTS_VERSION = 1, 2
"""Of a link: to a file, and to one in fragments."""
NONCE_BYTES: Final = 24
PLAIN_BYTES: Final = CHUNK_BYTES - NONCE_BYTES - sealing.TAG_BYTES
"""Plaintext of a full chunk."""
ATTACHMENT_BYTES_MAX: Final = chunk_count(FILE_BYTES_MAX) * PLAIN_BYTES
"""Of plaintext: two gigabytes less a thousandth."""
SCHEME: Final = "p2pmed:file:"
UNKNOWN_TYPE: Final = "application/octet-stream"
DICOM: Final = "application/dicom"
LINK_BYTES_MAX: Final = 640
LATE_FILES_MS: Final = 90 * DAY_MS
"""So long after a referral or another place's entry, files travel though sharing has ended."""

_URL: Final = re.compile(rb'"p2pmed:file:[A-Za-z0-9_-]{80,860}"')


class Link(Wire):
    """What a record says of an attachment: where it is, and what opens it."""

    version: Annotated[int, msgspec.Meta(ge=VERSION, le=FRAGMENTS_VERSION)]
    suite: Annotated[int, msgspec.Meta(ge=sealing.SUITE, le=sealing.SUITE)]
    file: Bytes32
    """The name of its ciphertext (``wire/chunks.py``)."""
    size: Annotated[int, msgspec.Meta(ge=1, le=ATTACHMENT_BYTES_MAX)]
    """Bytes of plaintext."""
    secret: Bytes32

    @property
    def layout(self) -> Layout:
        """Where its sealed chunks are."""
        return Layout((self.file,), 1, sealed_size(self.size))

    @property
    def url(self) -> str:
        """As FHIR names it; it opens the attachment, so it belongs into sealed bodies only."""
        return SCHEME + urlsafe_b64encode(codec.encode(self)).decode("ascii").rstrip("=")


class FragmentsLink(Link):
    """An attachment whose ciphertext is in fragments; ``file`` is the name of the first."""

    needed: Annotated[int, msgspec.Meta(ge=2, le=FRAGMENTS_MAX - 1)]
    """How many of them give it back."""
    others: Annotated[tuple[Bytes32, ...], msgspec.Meta(max_length=FRAGMENTS_MAX - 1)]
    """The names of the others, in their order."""

    @property
    def layout(self) -> Layout:
        """Where its sealed chunks are."""
        size = fragment_size(sealed_size(self.size), self.needed)
        return Layout((self.file, *self.others), self.needed, size)


def link_to(files: tuple[bytes, ...], needed: int, size: int, secret: bytes) -> Link:
    """To one file, or to fragments of which ``needed`` give ``size`` bytes of plaintext back."""
    if len(files) == 1:
        return Link(version=VERSION, suite=sealing.SUITE, file=files[0], size=size, secret=secret)
    return FragmentsLink(
        version=FRAGMENTS_VERSION,
        suite=sealing.SUITE,
        file=files[0],
        size=size,
        secret=secret,
        needed=needed,
        others=files[1:],
    )


def read_link(url: str) -> Link:
    """The link that ``url`` spells. Raises ``DecodeError``."""
    text = url.removeprefix(SCHEME)
    if text == url or len(text) > LINK_BYTES_MAX * 4 // 3:
        raise DecodeError("not the URL of an attachment")
    try:
        raw = urlsafe_b64decode(text + "=" * (-len(text) % 4))
    except ValueError:
        raise DecodeError("not the URL of an attachment") from None
    kind, version = (Link, VERSION) if raw[1:2] == b"\x01" else (FragmentsLink, FRAGMENTS_VERSION)
    link = codec.decode(raw, kind, limit=LINK_BYTES_MAX)
    if link.version != version or link.url != url:
        raise DecodeError("an attachment's URL that is not in its one spelling")
    if link.layout.needed > len(link.layout.files):
        raise DecodeError("an attachment with fewer fragments than it needs")
    return link


def sealed_size(size: int) -> int:
    """How many bytes of ciphertext ``size`` bytes of plaintext become."""
    full, rest = divmod(size, PLAIN_BYTES)
    last = rest + CHUNK_BYTES - PLAIN_BYTES
    return full * CHUNK_BYTES + (last + -last % PAD_BYTES if rest else 0)


def plain_count(size: int) -> int:
    """How many chunks ``size`` bytes of plaintext are."""
    return -(-size // PLAIN_BYTES)


class ChunkCipher:
    """Seals and opens the chunks of one attachment."""

    def __init__(self, secret: bytes) -> None:
        derived = sealing.derive_hkdf(secret, salt=b"", info=b"p2pmed/1 file")
        self._key, self._nonce_key = derived[:32], derived[32:]

    def __repr__(self) -> str:
        return "<ChunkCipher>"

    def seal(self, index: int, plain: bytes) -> bytes:
        """Chunk ``index``; only the last one may be shorter than ``PLAIN_BYTES``."""
        length = len(plain) + CHUNK_BYTES - PLAIN_BYTES
        plain += bytes(-length % PAD_BYTES)
        place = index.to_bytes(8, "big")
        nonce = blake2b(place + plain, key=self._nonce_key, digest_size=NONCE_BYTES).digest()
        return nonce + sealing.seal(self._key, nonce, plain, _associated(index))

    def open(self, index: int, chunk: bytes) -> bytes:
        """Inverse of ``seal``, with the zeros that fill the last chunk. Raises ``DecodeError``."""
        nonce, sealed = chunk[:NONCE_BYTES], chunk[NONCE_BYTES:]
        return sealing.open_sealed(self._key, nonce, sealed, _associated(index))


def _associated(index: int) -> bytes:
    return cbor.encode([sealing.PROTOCOL, "file", sealing.SUITE, index])


class Attached(Redacted, kw_only=True):
    """An attachment as a record tells of it."""

    link: Link
    type: str
    """MIME type."""
    title: str = ""
    sha1: bytes = b""
    """SHA-1 of the plaintext, because FHIR asks for it; what protects is ``link.file``."""
    made: When | None = None

    def __post_init__(self) -> None:
        check_code(self.type, "Attached.type")
        check_text(self.title, "Attached.title", empty=True)
        if self.made is not None:
            fhir_time(self.made, "Attached.made")

    def _json_members(self) -> dict[str, object]:
        """Without the link: it holds the file's key, and a route would send that to a browser."""
        return {"type": self.type, "title": self.title, "bytes": self.link.size, "made": self.made}

    def to_attachment(self) -> dict[str, Any]:
        """The FHIR ``Attachment``, for a resource of your own.

        Its URL opens the file, so it belongs into sealed records only.
        """
        return {
            "contentType": self.type,
            "url": self.link.url,
            "size": self.link.size,
            **({"hash": b64encode(self.sha1).decode("ascii")} if self.sha1 else {}),
            **({"title": self.title} if self.title else {}),
            **({"creation": fhir_time(self.made, "Attached.made")} if self.made else {}),
        }

    def document(self, patient: bytes, *, kind: Code = "34109-9") -> bytes:
        """A FHIR ``DocumentReference`` to it; ``kind`` is a LOINC code, a note if not given."""
        check_patient(patient, "DocumentReference.patient")
        made = fhir_time(self.made, "Attached.made") if self.made else ""
        return fhir_json(
            resourceType="DocumentReference",
            status="current",
            type=coded(kind, LOINC, "DocumentReference.kind"),
            subject=patient_reference(patient),
            date=made if "T" in made else None,  # an instant; a bare date is in the attachment
            content=[{"attachment": self.to_attachment()}],
        )

    def media(self, patient: bytes) -> bytes:
        """A FHIR ``Media`` of it: a photo, a film, a sound."""
        check_patient(patient, "Media.patient")
        form = "audio" if self.type.startswith("audio/") else "image"
        form = "video" if self.type.startswith("video/") else form
        return fhir_json(
            resourceType="Media",
            status="completed",
            type=coded(
                Coding(form, HL7_CODE_SYSTEMS + "media-type"), HL7_CODE_SYSTEMS, "Media.type"
            ),
            subject=patient_reference(patient),
            createdDateTime=fhir_time(self.made, "Attached.made") if self.made else None,
            content=self.to_attachment(),
        )


def attached_in(resource: bytes) -> list[Attached]:
    """The attachments that a FHIR resource names, in their order; ill-made ones are left out."""
    if _URL.search(resource) is None:
        return []
    try:
        decoded = msgspec.json.decode(resource)
    except msgspec.DecodeError, RecursionError:
        return []
    found: dict[bytes, Attached] = {}
    for members in _objects(decoded):
        each = _read_attachment(members)
        if each is not None:
            found.setdefault(each.link.file, each)
    return list(found.values())


def _objects(value: Any) -> Iterator[dict[str, Any]]:
    waiting = [value]
    while waiting:
        each = waiting.pop()
        if isinstance(each, dict):
            yield each
            waiting.extend(reversed(each.values()))
        elif isinstance(each, list):
            waiting.extend(reversed(each))


def _read_attachment(members: dict[str, Any]) -> Attached | None:
    url, kind, title = members.get("url"), members.get("contentType"), members.get("title", "")
    if not isinstance(url, str) or not url.startswith(SCHEME):
        return None
    try:
        return Attached(link=read_link(url), type=kind or UNKNOWN_TYPE, title=title)
    except DecodeError, InvalidTransaction:
        return None
