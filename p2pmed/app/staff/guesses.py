"""Counts wrong PINs and passphrases, for every page, command and route:
``staff_of(sessions).guesses``.

Rule of this file: one try runs at a time, and it is counted before the secret is looked at, so
neither parallel nor cancelled requests get more tries. Wrong PINs are counted on the disk and block
the PIN. Wrong passphrases are counted in memory and only slow further tries: a block would let
anybody who reaches the sign-in page shut the staff out permanently.
"""

from __future__ import annotations

import asyncio
import math
import time
from collections.abc import AsyncIterator, Callable, Hashable
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Final

from p2pmed.errors import INPUT_ERRORS, Locked
from p2pmed.sentences import error_sentence, say
from p2pmed.storage import staff_files

FREE_TRIES: Final = 10
WAIT_S: Final = 60
"""Between tries, after ``FREE_TRIES`` wrong passphrases in a row."""


class Guesses:
    """The wrong tries at each secret since it was last typed right."""

    def __init__(self, now: Callable[[], float] = time.monotonic) -> None:
        self._now = now
        self._wrong: dict[Hashable, tuple[int, float]] = {}
        """For each passphrase: how many tries failed, and when the last began."""
        self._lock = asyncio.Lock()

    @asynccontextmanager
    async def passphrase(self, of: Hashable) -> AsyncIterator[None]:
        """Try the passphrase ``of`` a person or a file in the block, which raises if it is wrong.

        Raises ``Locked``, without running the block, until the wait is over.
        """
        async with self._lock:
            count, last = self._wrong.get(of, (0, 0.0))
            if count >= FREE_TRIES and (left := last + WAIT_S - self._now()) > 0:
                raise Locked(
                    "too many wrong passphrases",
                    hint=say("try again in {0} s", math.ceil(left)),
                )
            self._wrong[of] = count + 1, self._now()
            try:
                yield
            except INPUT_ERRORS:  # a missing or damaged file, whose name is not worth keeping
                if not count:
                    del self._wrong[of]
                raise
            del self._wrong[of]

    @asynccontextmanager
    async def staff(self, home: Path, person: bytes, *, by_pin: bool) -> AsyncIterator[None]:
        """Try a staff member's PIN or passphrase in the block. Raises ``Locked``.

        The right passphrase also lifts the block of the PIN.
        """
        async with self._pin(home, person) if by_pin else self.passphrase(person):
            yield
        staff_files.forget_tries(home, person)

    @asynccontextmanager
    async def _pin(self, home: Path, person: bytes) -> AsyncIterator[None]:
        async with self._lock:
            left = staff_files.next_try(home, person)
            try:
                yield
            except Locked as locked:
                hint = say("1 try left") if left == 1 else say("{0} tries left", left)
                raise Locked(error_sentence(locked), hint=hint) from None
