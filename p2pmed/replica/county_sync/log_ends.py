"""Send and relay signed reports of log lengths, so the server knows which devices are in sync.

An idle laptop writes no entries, and behind a neighbour no validator sees its connection. So it
signs the time and the ends of its logs, and whoever holds the logs that far dates it by that
(``device_news.py``). A statement travels as a question that gets no answer, by line or by drive.

Rule: only a device's own signature makes its news newer. Implements ``spec/questions.md``, 7.7.
The server is the county's node.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import Final

from p2pmed.engine import Instant
from p2pmed.errors import DecodeError
from p2pmed.gossip.messages import Mark, mark
from p2pmed.mesh.membership import member
from p2pmed.mesh.news import AHEAD_MS
from p2pmed.replica.basics import NodeBasics
from p2pmed.replica.county_sync.device_news import LOOK_MS, SOON_MS, DeviceNews, last_entry_times
from p2pmed.replica.county_sync.questions import signed_answers
from p2pmed.replica.county_sync.questions.signed_answers import Question
from p2pmed.replica.county_sync.scope import SyncScope
from p2pmed.replica.effects import StepEffects
from p2pmed.wire import codec, cose
from p2pmed.wire.codec import TimeMs, Wire
from p2pmed.world import World

LOG_ENDS: Final = "log ends"
"""The question's topic, and the signature's purpose."""
REPEAT_MS: Final = 600_000
"""A device signs again when it has neither signed nor written for so long."""
STATEMENT_BYTES_MAX: Final = 16_384


class LogEnds(Wire):
    """A device's report of how long each of its transaction logs was at ``time``.

    All that the signer wrote before ``time`` lies below the marks in ``ends``.
    """

    time: TimeMs
    ends: tuple[Mark, ...]


class LogEndsRelay:
    """Signs reports of this device's transaction log lengths, and forwards other devices' too.

    It keeps the newest statement of each other device in memory.
    """

    def __init__(
        self,
        basics: NodeBasics,
        world: World,
        *,
        device_news: DeviceNews,
        scope: SyncScope,
        is_placing: Callable[[], bool],
    ) -> None:
        self._me, self._network, self._logs = basics.me, basics.network, basics.logs
        self._watches, self._links, self._trust = basics.watches, basics.links, basics.trust
        self._ledgers = basics.ledgers
        self._device_news, self._scope, self._is_placing = device_news, scope, is_placing
        self._disk, self._clock = world.disk, world.clock
        self.deadline: Instant | None = None
        self._looked_ms = self._signed_ms = 0
        self._kept: dict[bytes, Question] = {}
        self._waiting: dict[bytes, LogEnds] = {}
        """By signer, the statements whose entries have not all arrived."""

    def kept(self) -> Iterator[Question]:
        """Iterate over devices' signed statements of their log lengths, to relay to a county."""
        return iter(self._kept.values())

    def take(self, question: Question, peer: bytes = b"") -> bool:
        """Verify and store a device's signed statement of its log lengths; return whether kept.

        A member or ``peer`` must have signed it, and its date must not be in the future.
        """
        external = cose.external_data(LOG_ENDS, self._network)
        if len(question.has) > STATEMENT_BYTES_MAX:
            return False
        with suppress(DecodeError):
            signed = cose.open_signed(question.has, external=external)
            device, stated = signed.signer, codec.decode(signed.payload, LogEnds)
            is_known = device == peer or member(self._ledgers.overlay.state(), device) is not None
            if not is_known or self._trust.is_revoked(device):
                return False
            is_dated = stated.time <= self._clock.wall_ms() + AHEAD_MS
            if is_dated and cose.verify(device, signed.signature, signed.to_be_signed):
                self._kept[device] = Question(LOG_ENDS, (), 0, b"", question.has)
                self._waiting[device] = stated
                self.deadline = self.deadline or Instant(self._clock.now() + SOON_MS)
                return True
        return False

    def look(self, effects: StepEffects) -> Question | None:
        """Return a new signed statement of the lengths of this device's logs, if one is due.

        It also checks the pending statements of other devices.
        Devices whose entries have arrived are recorded as up to date.
        """
        now = self._clock.wall_ms()
        if not effects.due(self.deadline) and abs(now - self._looked_ms) < LOOK_MS:
            return None
        self.deadline, self._looked_ms = None, now
        self.note_arrived(effects)
        return self._signed() if self._is_due(now) else None

    def note_arrived(self, effects: StepEffects) -> None:
        """Mark a device as up to date once all entries that it claims to have written are here."""
        for device, stated in list(self._waiting.items()):
            if all(self._logs.next_seq(each.log_key) >= each.next_seq for each in stated.ends):
                del self._waiting[device]
                if self._device_news.keeps_news_of(device):
                    self._device_news.note_stated(effects, device, stated.time)

    def _is_due(self, now: int) -> bool:
        if not self._watches or self._device_news.is_county or self._is_placing():
            return False
        if 0 <= now - self._signed_ms < REPEAT_MS or not self.listeners():
            return False
        written, _ = last_entry_times(
            self._ledgers.overlay.state(), self._logs, self._disk, self._me
        )
        return not 0 <= now - written < REPEAT_MS

    def listeners(self) -> list[bytes]:
        """List the peers to which this device sends signed statements of its logs' lengths.

        Those are its facility's devices, or all peers if no county is connected.
        """
        has_line = bool(self._scope.counties())
        return [
            e for e in sorted(self._links) if not has_line or self._device_news.keeps_news_of(e)
        ]

    def _signed(self) -> Question:
        self._signed_ms = self._clock.wall_ms()
        ends = tuple(mark(log.key, log.durable_next) for log in self._device_news.logs_of(self._me))
        signed = signed_answers.sign(
            self._ledgers.identity, LOG_ENDS, LogEnds(self._ledgers.time.wall_ms(), ends)
        )
        return Question(LOG_ENDS, (), 0, b"", signed)
