"""Letting go of a copy, never of the last.

Rule: a node drops a file only after ``copies`` others have *kept* it: each answered the question
of this very attempt, with a proof over a random chunk that it holds the bytes, and **nobody
answers so while it is deleting that file itself**.

Why that is enough, without clocks, leases or an order of nodes. Say that M kept a file for N, and
later drops it too. M was not deleting when it answered, so M's attempt begins after its answer,
which came after N's attempt had begun. So whoever a dropper relied on began to drop later than it
did, if ever; of all who drop, none of those that the last one relied on drops. ``copies`` nodes
remain, however long a message is late or a laptop sleeps.

Two that ask each other would refuse each other endlessly. So of those two the one that ranks
higher for the file gives its own attempt up first, and keeps the file.

Implements ``spec/attachments.md``, section 7.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import partial
from typing import Any, Final

from p2pmed.engine import Entropy, Instant
from p2pmed.replica.attachments.messages import Keep, RequestKeep
from p2pmed.replica.attachments.placement import rank
from p2pmed.replica.attachments.step import Jobs, Step
from p2pmed.values import MutableStruct, field
from p2pmed.wire.chunks import chunk_count, span
from p2pmed.wire.hashing import labelled_digest

RELEASES_MAX: Final = 8
PATIENCE_MS: Final = 30_000
"""For all answers to one attempt."""
REST_MS: Final = 120_000
RESTING_MAX: Final = 4_096
"""Files of which an attempt failed a moment ago."""
ANSWERS_MAX: Final = 4
"""Proofs for one peer that are being read from the disk."""


def keep_proof(attempt: bytes, chunk: bytes) -> bytes:
    """What only who holds ``chunk`` can say to ``attempt``."""
    return labelled_digest("p2pmed keep", attempt + chunk)


class _Attempt(MutableStruct):
    """One file that this node would like to drop."""

    nonce: bytes
    copies: int
    until: Instant
    proof: bytes
    kept: dict[bytes, None] = field(default_factory=dict)


class Releasing:
    """Attempts of this node, and its answers to those of others.

    ``held`` are the files here, by name with their sizes; ``let_go(step, file)`` drops one.
    """

    def __init__(
        self,
        *,
        me: bytes,
        held: Mapping[bytes, int],
        jobs: Jobs,
        entropy: Entropy,
        let_go: Callable[[Step, bytes], None],
    ) -> None:
        self._me, self._held, self._jobs, self._entropy = me, held, jobs, entropy
        self._let_go = let_go
        self._attempts: dict[bytes, _Attempt] = {}
        self._resting: dict[bytes, Instant] = {}
        self._answering: dict[bytes, int] = {}
        """By peer: proofs under way."""
        self._answered: dict[bytes, None] = {}
        """The last attempts of others. One may come by two gateways, and this is one copy."""

    def __contains__(self, file: bytes) -> bool:
        return file in self._attempts

    def __len__(self) -> int:
        return len(self._attempts)

    @property
    def deadline(self) -> Instant | None:
        """When an attempt has had its time."""
        return min(each.until for each in self._attempts.values()) if self._attempts else None

    # --- asking -------------------------------------------------------------------------------

    def may_try(self, file: bytes, now: Instant) -> bool:
        """Whether an attempt for ``file`` can begin."""
        rested = self._resting.get(file, now) <= now
        return rested and file not in self._attempts and len(self._attempts) < RELEASES_MAX

    def start(self, step: Step, file: bytes, copies: int, others: list[bytes]) -> None:
        """Ask ``others``, who say that they hold it, whether they keep it."""
        nonce, size = self._entropy.token(16), self._held[file]
        index = int.from_bytes(nonce, "big") % chunk_count(size)
        attempt = _Attempt(nonce, copies, Instant(step.now + PATIENCE_MS), b"")
        self._attempts[file] = attempt
        self._jobs.ask(
            step,
            lambda files: files.read(file, *span(size, index)),
            partial(self._proven, file, attempt, RequestKeep(file, nonce, index), others),
        )

    def _proven(
        self,
        file: bytes,
        attempt: _Attempt,
        question: RequestKeep,
        others: list[bytes],
        step: Step,
        chunk: Any,
    ) -> None:
        """What the right answer is was read from this node's copy."""
        if self._attempts.get(file) is not attempt:
            return
        if not isinstance(chunk, bytes) or not chunk:
            self._give_up(step, file)
            return
        attempt.proof = keep_proof(attempt.nonce, chunk)
        for peer in others:
            step.say(peer, question)

    def on_keep(self, step: Step, peer: bytes, answer: Keep) -> None:
        """An answer came; one to another attempt counts for nothing."""
        attempt = self._attempts.get(answer.file)
        if attempt is None or answer.attempt != attempt.nonce or not attempt.proof:
            return
        if answer.proof == attempt.proof:
            attempt.kept[peer] = None
        if len(attempt.kept) >= attempt.copies:
            del self._attempts[answer.file]
            self._let_go(step, answer.file)

    def _give_up(self, step: Step, file: bytes) -> None:
        if self._attempts.pop(file, None) is not None:
            while len(self._resting) >= RESTING_MAX:
                del self._resting[next(iter(self._resting))]
            self._resting[file] = Instant(step.now + REST_MS)

    def forget(self, file: bytes) -> None:
        """The file is gone, or rotten."""
        self._attempts.pop(file, None)

    def on_deadline(self, step: Step) -> None:
        """Keep what too few others keep."""
        for file in [file for file, each in self._attempts.items() if each.until <= step.now]:
            self._give_up(step, file)

    # --- answering ----------------------------------------------------------------------------

    def on_request(self, step: Step, peer: bytes, question: RequestKeep) -> None:
        """Keep the file for ``peer``, unless it is not here or this node is deleting it."""
        file, size = question.file, self._held.get(question.file)
        if file in self._attempts and rank(file, (self._me, peer))[0] == self._me:
            self._give_up(step, file)
        if size is None or file in self._attempts or question.index >= chunk_count(size):
            step.say(peer, Keep(file, question.attempt, b""))
            return
        if self._answering.get(peer, 0) >= ANSWERS_MAX:
            return  # it will ask again
        if (attempt := peer + question.attempt) in self._answered:
            return
        if len(self._answered) >= RESTING_MAX:
            del self._answered[next(iter(self._answered))]
        self._answered[attempt] = None
        self._answering[peer] = self._answering.get(peer, 0) + 1
        self._jobs.ask(
            step,
            lambda files: files.read(file, *span(size, question.index)),
            partial(self._answer, peer, question),
        )

    def _answer(self, peer: bytes, question: RequestKeep, step: Step, chunk: Any) -> None:
        self._answering[peer] -= 1
        if not self._answering[peer]:
            del self._answering[peer]
        file = question.file
        # Asked again: an attempt of our own may have begun while the disk was read.
        keeps = file in self._held and file not in self._attempts and isinstance(chunk, bytes)
        proof = keep_proof(question.attempt, chunk) if keeps and chunk else b""
        step.say(peer, Keep(file, question.attempt, proof))
