"""Encode and decode the errors with which a program refuses a peer's request."""

from __future__ import annotations

from typing import Final

from p2pmed.errors import (
    INPUT_ERRORS,
    CommandFailed,
    ConfigError,
    DecodeError,
    Denied,
    InUse,
    InvalidArgument,
    InvalidTransaction,
    Locked,
    P2pmedError,
    Unavailable,
)
from p2pmed.replica.network.peer_questions import REFUSAL_CHARS_MAX, Refusal
from p2pmed.wire import codec

SENT_ERRORS: Final = (*INPUT_ERRORS, Denied, Locked, Unavailable)
"""The errors that are sent. A ``Closed`` or ``DiskFull`` would look like the asker's own."""

_SUBCLASSES: Final = (CommandFailed, ConfigError, InUse, InvalidArgument, InvalidTransaction)
_CLASSES: Final[dict[str, type[P2pmedError]]] = {
    each.__name__: each for each in (*SENT_ERRORS, *_SUBCLASSES)
}


def encode_error(error: P2pmedError) -> bytes:
    """Encode one of ``SENT_ERRORS``; an application's subclass becomes the library's base."""
    known = next(each for each in type(error).__mro__ if each in _CLASSES.values())
    # A subclass's constructor may not have called ours.
    code, field, hint = (getattr(error, name, "") for name in ("code", "field", "hint"))
    return codec.encode(Refusal(known.__name__, *map(_sendable, (code, field, error, hint))))


def _sendable(value: object) -> str:
    return str(value)[:REFUSAL_CHARS_MAX].encode(errors="replace").decode()


def decode_error(data: bytes) -> P2pmedError | None:
    """The error that a peer sent; ``None`` if it is unreadable, or of an unknown class."""
    try:
        sent = codec.decode(data, Refusal)
    except DecodeError:
        return None
    if sent.class_name not in _CLASSES:
        return None
    return _CLASSES[sent.class_name](sent.text, hint=sent.hint, code=sent.code, field=sent.field)
