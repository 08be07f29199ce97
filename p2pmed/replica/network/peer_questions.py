"""An application's question to one connected peer, and its answer (``spec/questions.md``, 9).

The core only carries both to the shell (``node/topics/peer_questions.py``), and stores nothing.
"""

from __future__ import annotations

from typing import Annotated, Final

import msgspec

from p2pmed.replica import events
from p2pmed.replica.component import Component, MessageType
from p2pmed.replica.effects import StepEffects
from p2pmed.wire.codec import NonNegativeInt, Wire

SINCE: Final = 7
"""The channel version from which on these messages may travel."""
DATA_BYTES_MAX: Final = 64 * 1024
NAME_CHARS_MAX: Final = 128
REFUSAL_CHARS_MAX: Final = 1_024
ANSWERED, UNKNOWN, BUSY, FAILED, TOO_LARGE, UNREADABLE, REFUSED = range(7)
"""The outcomes."""

RefusalText = Annotated[str, msgspec.Meta(max_length=REFUSAL_CHARS_MAX)]
Data = Annotated[bytes, msgspec.Meta(max_length=DATA_BYTES_MAX)]


class PeerRequest(Wire, tag=97):
    """Answer this within so many milliseconds and bytes, please."""

    number: NonNegativeInt
    name: Annotated[str, msgspec.Meta(min_length=1, max_length=NAME_CHARS_MAX)]
    data: Data
    timeout_ms: NonNegativeInt
    max_bytes: NonNegativeInt


class PeerAnswer(Wire, tag=98):
    """The outcome of the question of this number; ``data`` has the answer or a ``Refusal``."""

    number: NonNegativeInt
    outcome: NonNegativeInt
    data: Data = b""


class Refusal(Wire):
    """An error that the answering program raised on purpose: the ``data`` of ``REFUSED``."""

    class_name: RefusalText
    code: RefusalText
    field: RefusalText
    text: RefusalText
    hint: RefusalText


class PeerQuestionRelay(Component):
    """Hands questions and answers to the shell."""

    messages = (
        MessageType(PeerRequest, price=1, since=SINCE),
        MessageType(PeerAnswer, price=0, since=SINCE, is_frequent=True),
    )

    def receive(self, effects: StepEffects, peer: bytes, message: PeerRequest | PeerAnswer) -> None:
        """Pass it on."""
        effects.notify(events.PeerSaid(peer, message))
