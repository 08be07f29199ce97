"""Say how far this village had received the logs of a revoked laptop of its place, and by when.

An entry's own time is its author's word, and a thief can set a clock back. So a node also notes
when a colleague's entries came, if that was later. ``mesh/lost_work.py`` has the rules.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from p2pmed.engine import Instant, earliest_deadline
from p2pmed.errors import REQUEST_ERRORS, CorruptRow, OutOfReach
from p2pmed.ledger.author_log import is_side_log
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.mesh.copies import has_copies
from p2pmed.mesh.lost_work import STEPS_MAX, LogWitness, Received
from p2pmed.mesh.machine import kinds_for_edition
from p2pmed.mesh.outcomes import log_end
from p2pmed.replica.basics import NodeBasics
from p2pmed.replica.component import Component
from p2pmed.replica.county_sync.anchors.rounds import AnchorRounds
from p2pmed.replica.county_sync.device_news import DeviceNews
from p2pmed.replica.county_sync.scope import SyncScope
from p2pmed.replica.county_sync.whole_logs.shared_logs import SharedLogs
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.logs.admission import LogAdmission
from p2pmed.world import Space, World, rows_under

if TYPE_CHECKING:
    from p2pmed.replica.events import BlockFinalized as FinalBlock

LATE_MS: Final = 60_000
"""An entry that comes sooner after its own time needs no note."""
READ_MAX: Final = 4_096
"""Of a log's last entries; the earlier ones count as received with the first of those."""
_CAME: Final = b"came late "
"""Row of ``Space.LOCAL``, before a log (48) and a seq (8): when (8) the entries from there came."""
_SAID: Final = b"witnessed "
"""Row of ``Space.LOCAL``, before a log (48): the end (8) that this device has stated."""


class Witnessing(Component):
    """Writes ``log.witness`` once this village's ledger has ended a colleague's log."""

    def __init__(
        self,
        basics: NodeBasics,
        world: World,
        *,
        admission: LogAdmission,
        anchoring: AnchorRounds,
        device_news: DeviceNews,
        scope: SyncScope,
        shared_logs: SharedLogs,
    ) -> None:
        self._me, self._registry, self._logs = basics.me, basics.registry, basics.logs
        self._watches, self._trust, self._ledgers = basics.watches, basics.trust, basics.ledgers
        self._admission, self._anchoring, self._device_news = admission, anchoring, device_news
        self._scope, self._shared_logs = scope, shared_logs
        self._disk, self._clock = world.disk, world.clock
        self.deadline: Instant | None = None
        self._looked_under: bytes | None = None
        """The rules under which it has looked since the start."""

    def note_arrival(self, entries: Sequence[Entry]) -> None:
        """Stage when colleagues' entries are stored, if that is well after their own time."""
        now_ms = self._clock.wall_ms()
        late: dict[LogKey, int] = {}
        for entry in entries:
            if now_ms - entry.envelope.wall > LATE_MS and entry.author != self._me:
                late.setdefault(entry.log_key, entry.seq)
        for log_key, seq in late.items():
            if self._shared_logs.home(log_key.author) == self._scope.own_place:
                key = _CAME + log_key.to_bytes() + seq.to_bytes(8)
                self._disk.stage(Space.LOCAL, key, max(0, now_ms).to_bytes(8))

    def on_final(self, effects: StepEffects, final: FinalBlock) -> None:
        """Look after a revocation, a start, or a change of the rules."""
        home = self._ledgers.home
        is_news = any(entry.kind == "credential.revoke" for entry, _ in final.judged)
        if home and (is_news or home.chain.rules != self._looked_under):
            self._looked_under = home.chain.rules
            self.deadline = earliest_deadline(self.deadline, effects.now)

    def on_deadline(self, effects: StepEffects) -> None:
        """State each end that the revoker may not have."""
        if not effects.due(self.deadline):
            return
        self.deadline = None
        home = self._ledgers.home
        if home is None or home.ledger in self._watches or self._trust.is_revoked(self._me):
            return
        if has_copies(kinds_for_edition(self._registry, home.chain.rules)):
            with suppress(*REQUEST_ERRORS, OutOfReach, CorruptRow):  # the next start tries again
                for log_key, end in list(self._unstated()):
                    self._state_end(effects, log_key, end)

    def _unstated(self) -> Iterator[tuple[LogKey, int]]:
        assert self._ledgers.home is not None
        for device in self._device_news.devices_at(self._scope.own_place):
            for log in self._logs.of_author(device):
                end = (
                    0
                    if is_side_log(log.key)
                    else log_end(self._ledgers.home.chain.state, log.key) or 0
                )
                if end > int.from_bytes(self._disk.get(Space.LOCAL, _said(log.key)) or b""):
                    yield log.key, end

    def _state_end(self, effects: StepEffects, log_key: LogKey, end: int) -> None:
        start = max(self._anchoring.revocation_cutoffs.held_by_revoker(log_key), end - READ_MAX)
        steps = self._steps(log_key, self._logs.entries(log_key, start, end))
        if steps and (last := self._logs.id_at(log_key, steps[-1].end - 1)):
            body = LogWitness(log_key.author, log_key.incarnation, steps)
            self._admission.write(effects, (Draft(body=body, refs=(last,)),))
        self._disk.stage(Space.LOCAL, _said(log_key), end.to_bytes(8))
        effects.staged = True

    def _steps(self, log_key: LogKey, entries: Iterable[Entry]) -> tuple[Received, ...]:
        """By when each entry had come; of too many, some count as late as the next."""
        rows = rows_under(self._disk, Space.LOCAL, _CAME + log_key.to_bytes())
        notes = [(int.from_bytes(seq), int.from_bytes(time)) for seq, time in rows][::-1]
        steps, latest = list[Received](), 0
        for entry in entries:
            while notes and notes[-1][0] <= entry.seq:
                latest = max(latest, notes.pop()[1])
            latest = max(latest, entry.envelope.wall)
            steps.append(Received(entry.seq + 1, latest))
        stride = len(steps) // STEPS_MAX + 1
        return tuple(steps[::-stride][::-1])


def _said(log_key: LogKey) -> bytes:
    return _SAID + log_key.to_bytes()
