"""Recheck with the server whether this clinic may still read other clinics' patients' records.

The county is queried again whenever an access grant may have ended.
This covers each visitor whose record is readable here.

A visitor's record came as an answer, so no log brings the revocation of its grant. Revocations are
urgent, though, and a county tells them to each place that wrote about the patient. The village then
asks at once, and again after growing pauses: the county may have had it only ahead of its log. It
also asks when a line comes back, each hour, and by every drive.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Final

from p2pmed.engine import Instant
from p2pmed.identity.credentials import place_covers
from p2pmed.replica.basics import NodeBasics
from p2pmed.replica.component import Component
from p2pmed.replica.county_sync.questions.kept_answers import Kept, KeptAnswers
from p2pmed.replica.county_sync.questions.question_carrier import Questions
from p2pmed.replica.county_sync.scope import SyncScope
from p2pmed.replica.county_sync.urgent_entries import UrgentEntries
from p2pmed.replica.county_sync.whole_logs.shared_logs import SharedLogs
from p2pmed.replica.effects import StepEffects

if TYPE_CHECKING:
    from p2pmed.replica.events import LinkUp

PAUSE_MS_MIN: Final = 2_000
PAUSE_MS_MAX: Final = 3_600_000
STEP_MS: Final = 100
AT_ONCE: Final = 16
"""The most visitors that are checked in one step."""


class VisitorRights(Component):
    """Rechecks with the county that this facility may still read visiting patients' records."""

    def __init__(
        self,
        basics: NodeBasics,
        *,
        kept_answers: KeptAnswers,
        questions: Questions,
        scope: SyncScope,
        shared_logs: SharedLogs,
        urgent: UrgentEntries,
        is_placing: Callable[[], bool],
        now: Callable[[], Instant],
    ) -> None:
        self._links, self._ledgers = basics.links, basics.ledgers
        self._kept_answers, self._questions, self._scope = kept_answers, questions, scope
        self._shared_logs, self._urgent, self._is_placing = shared_logs, urgent, is_placing
        self._now = now
        self._urgent_seen = urgent.came
        self._due: Instant | None = None
        self._pause_ms = PAUSE_MS_MIN
        self._left: list[bytes] = []
        """The slots that this round has yet to look at."""

    @property
    def deadline(self) -> Instant | None:
        """The next time to recheck access to visiting patients' records.

        That is now, if an urgent entry has arrived.
        """
        is_new = self._urgent.came != self._urgent_seen
        return self._now() if is_new and self._kept_answers.kept else self._due

    def is_open(self, kept: Kept) -> bool:
        """Whether a cached response is a visiting patient's record that this clinic may read.

        Only a visitor who was treated here counts.
        """
        requested = kept.asked
        if not (requested.is_record and requested.is_lasting):
            return False
        state = self._kept_answers.over(self._ledgers.overlay.state())
        may, _ = self._shared_logs.readers(state, requested.subject)
        return any(place_covers(self._scope.own_place, place) for place in may)

    def peer_up(self, effects: StepEffects, up: LinkUp) -> None:
        """On reconnecting, check whether access to visiting patients' records has been revoked."""
        if self._kept_answers.kept:
            self._begin(effects)

    def _begin(self, effects: StepEffects) -> None:
        self._due, self._pause_ms, self._left = effects.now, PAUSE_MS_MIN, []

    def on_deadline(self, effects: StepEffects) -> None:
        """Query the county again about access to the next few visiting patients' records."""
        kept = self._kept_answers.kept
        if self._urgent.came != self._urgent_seen:
            self._urgent_seen = self._urgent.came
            self._begin(effects)
        if not effects.due(self._due):
            return
        self._left = self._left or [slot for slot, each in kept.items() if each.asked.is_lasting]
        if not self._left or not self._links or self._is_placing():
            self._due, self._left = None, []
            return
        for _ in range(AT_ONCE):
            if self._left and self._questions.may_send:
                found = kept.get(self._left.pop())
                if found and not self._questions.is_flying(found.slot) and self.is_open(found):
                    self._questions.request_again(effects, found)
        self._due = Instant(effects.now + (STEP_MS if self._left else self._pause_ms))
        if not self._left:
            self._pause_ms = min(4 * self._pause_ms, PAUSE_MS_MAX)
