"""A Bloom filter over the keys of the sorted tables: most keys that are asked for are new.

It lives in memory only and never forgets, so it can only cause a look that finds nothing.
"""

from __future__ import annotations

from array import array
from typing import Final

WORDS_MAX: Final = 4 * 1024 * 1024
"""32 MiB, for 32 million keys; with more keys, more looks find nothing."""
KEYS_A_WORD: Final = 8
"""When it is full, about one new key in thirty is taken for an old one."""

_BITS: Final = [1 << place for place in range(64)]
_PAIRS: Final = array("Q", (high | low for high in _BITS for low in _BITS))


class KeyFilter:
    """Four bits of one 64-bit word for each key, chosen by Python's own keyed hash."""

    __slots__ = ("_added", "_bits", "_count")

    def __init__(self, keys: int) -> None:
        self._count = min(WORDS_MAX, keys // KEYS_A_WORD + 1) | 1
        self._bits = array("Q", [0]) * self._count
        self._added = 0

    @property
    def is_full(self) -> bool:
        """Whether a larger one should take its place."""
        return self._count < WORDS_MAX and self._added > self._count * KEYS_A_WORD

    def may_hold(self, key: bytes) -> bool:
        """``False`` only if ``key`` was never added."""
        mixed = hash(key)
        bits = _PAIRS[mixed & 4_095] | _PAIRS[mixed >> 12 & 4_095]
        return self._bits[mixed % self._count] & bits == bits

    def add(self, key: bytes) -> bool:
        """Add ``key``; returns what ``may_hold`` said before."""
        mixed = hash(key)
        bits = _PAIRS[mixed & 4_095] | _PAIRS[mixed >> 12 & 4_095]
        at = mixed % self._count
        word = self._bits[at]
        if word & bits == bits:
            return True
        self._bits[at] = word | bits
        self._added += 1
        return False
