"""Ids of events over HTTP: a cursor as it fits into a header that comes back.

Rule of this file: a log is named by as much of its name as tells it from the others here. An id of
another node, or of logs that are gone, is refused: a program that missed events must know.
"""

from __future__ import annotations

from base64 import urlsafe_b64decode, urlsafe_b64encode
from collections.abc import Iterable
from typing import Annotated, Final

import msgspec

from p2pmed.errors import DecodeError, Invalid
from p2pmed.wire import cbor, codec
from p2pmed.wire.codec import NonNegativeInt

CHARS_MAX: Final = 6_000
"""What servers and clients let through; enough for 250 logs."""
SHORT: Final = 4
"""Bytes of a device's key, and of its log's number."""

Name = Annotated[bytes, msgspec.Meta(min_length=2 * SHORT, max_length=2 * SHORT)]


def event_id(cursor: bytes) -> str:
    """The id of the event with this cursor; empty if it has none, or there are too many logs."""
    rows = codec.convert(cbor.decode_own(cursor), list[tuple[bytes, int]]) if cursor else ()
    text = urlsafe_b64encode(
        cbor.encode([[_short(log_key), seq] for log_key, seq in rows])
    ).decode()
    return text if rows and len(text) <= CHARS_MAX else ""


def read_event_id(text: str, logs: Iterable[bytes]) -> bytes:
    """The cursor behind an id, on a node with these ``logs``. Raises ``Invalid``."""
    names: dict[bytes, list[bytes]] = {}
    for log_key in logs:
        names.setdefault(_short(log_key), []).append(log_key)
    try:
        result = codec.convert(
            cbor.decode(urlsafe_b64decode(text)), list[tuple[Name, NonNegativeInt]]
        )
        rows = [(log_key, seq) for name, seq in result for (log_key,) in [names[name]]]
    except ValueError, KeyError, DecodeError:
        raise Invalid("Last-Event-ID: no id of an event of this node") from None
    return cbor.encode([[log_key, seq] for log_key, seq in rows])


def _short(log_key: bytes) -> bytes:
    return log_key[:SHORT] + log_key[32 : 32 + SHORT]
