"""A short secret that a person remembers, made dear to guess: argon2id (RFC 9106).

Rule of this file: the cost is named beside what it protects and bounded on both sides, so that
a hostile value neither weakens nor stops a reader. It takes 0.1 s on purpose: a caller with an
event loop runs it in a worker.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator
from contextvars import ContextVar
from typing import Annotated, Final

import msgspec
from nacl import bindings
from nacl.exceptions import CryptoError

from p2pmed.errors import ConfigError
from p2pmed.sentences import say
from p2pmed.wire.codec import Wire
from p2pmed.wire.text import nfc_text

MIB: Final = 1024 * 1024
CHARS_MAX: Final = 256
MARK: Final = "\ufeff"
"""What some editors put before a text: no part of it."""


class Cost(Wire):
    """Passes and memory: at least what OWASP ASVS 5.0 (appendix C) allows."""

    passes: Annotated[int, msgspec.Meta(ge=2, le=10)]
    memory_mib: Annotated[int, msgspec.Meta(ge=19, le=255)]


USUAL_STRETCH_COST: Final = Cost(3, 64)
"""About 0.1 s on the clinic's laptop."""
CHEAP: Final = Cost(2, 19)
"""For tests and demonstrations."""


class StretchedKeys(dict[tuple[bytes, bytes, int, int], bytes]):
    """A cache of Argon2id-derived keys, by passphrase, salt, passes and memory size."""

    def __repr__(self) -> str:
        return f"<{len(self)} stretched keys>"


_known: ContextVar[list[StretchedKeys]] = ContextVar("stretched")


def spellings(passphrase: str, chars_max: int = CHARS_MAX) -> Iterator[str]:
    """``passphrase``, and what 0.1.0 took for them where an editor had saved them in a file: with
    its byte order mark, or the bytes of UTF-16. What was locked so opens for whoever types the
    words.
    """
    yield passphrase
    marked = [passphrase[1:] if passphrase.startswith(MARK) else MARK + passphrase]
    with contextlib.suppress(UnicodeEncodeError):
        plain = passphrase.removeprefix(MARK)
        marked += [
            (MARK + plain + end).encode("utf-16-le").decode("utf-8", "replace")
            for end in ("\r\n", "\n", "")
        ]
    yield from (each for each in marked if 0 < len(each) <= chars_max)


def stretch(passphrase: str, *, salt: bytes, cost: Cost) -> bytes:
    """32 bytes from ``passphrase`` (taken as NFC in UTF-8) and ``salt`` (16 bytes).

    Raises ``ConfigError`` if there are no words, too many, or no memory for it.
    """
    if not passphrase or len(passphrase) > CHARS_MAX:
        raise ConfigError(say("a PIN or passphrase has 1 to {0} characters", CHARS_MAX))
    try:
        encoded = nfc_text(passphrase).encode()
    except UnicodeEncodeError:
        # The error itself would carry the words.
        raise ConfigError("a PIN or passphrase that is not text") from None
    try:
        return argon2id(encoded, salt, cost.passes, cost.memory_mib * MIB)
    except CryptoError:
        raise ConfigError(
            say("this machine cannot spare {0} MiB of memory", cost.memory_mib),
            hint="close other programs and try again",
        ) from None


def argon2id(encoded: bytes, salt: bytes, passes: int, memory_bytes: int) -> bytes:
    """32 bytes, at a cost that the caller has bounded. Raises ``CryptoError`` without memory."""
    known, requested = _known.get(None), (encoded, salt, passes, memory_bytes)
    if known and requested in known[0]:
        return known[0][requested]
    key = bindings.crypto_pwhash_alg(32, *requested, bindings.crypto_pwhash_ALG_ARGON2ID13)
    if known:
        known[0][requested] = key
    return key


@contextlib.contextmanager
def once(keys: StretchedKeys | None = None) -> Iterator[Callable[[], None]]:
    """In this block the same words, salt and cost are stretched once.

    Its end forgets them, and so does the function that it gives. A block inside another shares
    the outer one's keys; an outermost block uses and adds to ``keys``, if given.
    """
    before = _known.get([])
    known = before[:1] or [StretchedKeys() if keys is None else keys]
    _known.set(known)
    try:
        yield known.clear
    finally:
        known.clear()  # also for tasks that began in the block
        _known.set(before)  # a token would refuse a block that another task ends
