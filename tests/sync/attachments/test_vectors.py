"""What lasts and what travels: frozen bytes, and what no decoder lets in."""

from __future__ import annotations

import json
from base64 import urlsafe_b64encode
from pathlib import Path
from typing import Any

import pytest

from p2pmed.errors import DecodeError
from p2pmed.medical.record.attachments import PLAIN_BYTES, ChunkCipher, link_to, read_link
from p2pmed.replica.attachments.eviction import keep_proof
from p2pmed.replica.attachments.messages import (
    CHANGES_MAX,
    PAGE_FILES_MAX,
    AttachmentMessage,
    FileBytes,
    Keep,
    RequestBytes,
    RequestKeep,
    RequestShelf,
    ShelfHead,
    ShelfPage,
)
from p2pmed.replica.network.messages import decode_message
from p2pmed.wire import cbor, codec
from p2pmed.wire.chunks import chunk_hash, file_name, is_tail
from p2pmed.wire.fragments import Layout

VECTORS: dict[str, Any] = json.loads(
    (Path(__file__).parents[2] / "vectors" / "attachments.json").read_text(encoding="utf-8")
)
FILE = VECTORS["file"]
PLAIN = bytes(range(256)) * 300
CIPHER = ChunkCipher(bytes.fromhex(FILE["secret"]))
CHUNKS = [CIPHER.seal(at, PLAIN[at * PLAIN_BYTES : (at + 1) * PLAIN_BYTES]) for at in range(2)]
NAME = bytes.fromhex(FILE["name"])
A, B, C = (bytes([byte]) * 32 for byte in (0xAA, 0xBB, 0xCC))
ATTEMPT = b"\x0e" * 16

MESSAGES: dict[str, AttachmentMessage] = {
    "shelf head": ShelfHead(2, b"\x11" * 32, 1_000_000, True, (A,), (C,)),
    "shelf head of an empty node": ShelfHead(0, bytes(32), 0, False, (), ()),
    "ask shelf": RequestShelf(b""),
    "ask shelf after one": RequestShelf(A),
    "shelf page": ShelfPage((A, B), True),
    "ask bytes": RequestBytes(NAME, 65_536, 16_384),
    "file bytes": FileBytes(NAME, 65_536, b"some bytes"),
    "file bytes of who has none": FileBytes(NAME, 0, b""),
    "ask keep": RequestKeep(NAME, ATTEMPT, 1),
    "keep": Keep(NAME, ATTEMPT, keep_proof(ATTEMPT, CHUNKS[1])),
    "no keep": Keep(NAME, ATTEMPT, b""),
}


def test_a_file_has_the_bytes_and_the_name_of_the_page() -> None:
    """Sealed by clause 2.4, named by clause 1.3."""
    leaves = [chunk_hash(chunk) for chunk in CHUNKS]
    assert [leaf.hex() for leaf in leaves] == FILE["chunk_hashes"]
    assert CHUNKS[0][:64].hex() == FILE["first_chunk_begins"]
    assert CHUNKS[1][-64:].hex() == FILE["last_chunk_ends"]
    size = sum(map(len, CHUNKS))
    assert (size, file_name(size, leaves)) == (FILE["sealed_size"], NAME)
    assert not is_tail(NAME, size - 4_096, b"".join(leaves))


def test_the_link_opens_it() -> None:
    """The URL in a record holds name, size and secret."""
    link = read_link(FILE["url"])
    assert (link.file, link.size, link.secret.hex()) == (NAME, len(PLAIN), FILE["secret"])
    assert ChunkCipher(link.secret).open(0, CHUNKS[0]) == PLAIN[:PLAIN_BYTES]


def test_a_link_to_fragments_has_frozen_bytes() -> None:
    """It names all fragments, and how many of them are needed."""
    link = read_link(VECTORS["fragments"]["url"])
    assert link == link_to((A, B, C), 2, len(PLAIN), bytes.fromhex(FILE["secret"]))
    assert link.layout == Layout((A, B, C), 2, VECTORS["fragments"]["fragment_size"])


@pytest.mark.parametrize("others", [[], [B], [B] * 16])
def test_a_link_to_too_few_or_too_many_fragments_is_refused(others: list[bytes]) -> None:
    """Three are needed: fewer could never give the file back."""
    raw = cbor.encode([2, 1, A, len(PLAIN), bytes(32), 3, others])
    with pytest.raises(DecodeError):
        read_link("p2pmed:file:" + urlsafe_b64encode(raw).decode().rstrip("="))


@pytest.mark.parametrize("name", MESSAGES)
def test_messages_have_frozen_bytes(name: str) -> None:
    """Encoded and decoded, each message is what the vectors say."""
    raw = bytes.fromhex(VECTORS["messages"][name])
    assert codec.encode(MESSAGES[name]) == raw
    assert decode_message(raw) == MESSAGES[name]


@pytest.mark.parametrize(
    "wrong",
    [
        [80, 1, bytes(32), 0, False, [A] * (CHANGES_MAX + 1), []],
        [80, 1, bytes(31), 0, False, [], []],
        [82, [A] * (PAGE_FILES_MAX + 1), False],
        [83, A, 0, 0],
        [83, A, 0, 65_537],
        [83, A, 2**32, 1],
        [84, A, 0, bytes(65_537)],
        [85, A, ATTEMPT, 32_768],
        [86, A, ATTEMPT, bytes(33)],
        [87],
    ],
)
def test_what_is_beyond_a_limit_is_refused(wrong: list[Any]) -> None:
    """Before it costs anything."""
    with pytest.raises(DecodeError):
        decode_message(cbor.encode(wrong))
