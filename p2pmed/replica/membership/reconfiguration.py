"""What a mesh does about its seats by itself: it dismisses who may not vote, and it elects.

A device whose credential was revoked, or that was proved to have lied, is no voice that a quorum
can count on. If its seat stood until somebody thinks of it, a mesh of four would stand still at the
next absence. So the other seats write the change that takes it (``mesh/seat_changes.py``). A
mesh with more members than seats elects: each device writes its ballot once a period, and the seats
have them counted when that would change anything (``mesh/elections.py``).

Rule: for the mesh one word is enough. The first seat in sight says it, and each after it only if a
while later it still has to be said. Nobody says the same twice in an epoch: what the ledger refused
is refused again. Between blocks nothing can have changed, so a mesh at rest does not look.

=====================================  ====================================================
what happens                           what follows
=====================================  ====================================================
the first in sight cannot write        the next one does, ``SLICE_MS`` later
two write at once, out of sight        the second is refused; the epoch is over
another change comes first             it is refused; the next epoch is looked at afresh
a seat that stays has no vote key      nobody writes until its device is back and has made some
no quorum is in sight                  the word waits in a log, and is not repeated
a restart                              it may be said once more
=====================================  ====================================================
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Final

from p2pmed.engine import Instant, earliest_deadline
from p2pmed.errors import REQUEST_ERRORS
from p2pmed.kinds.registry import Registry
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.epochs import next_epoch_of
from p2pmed.ledger.state import Readable
from p2pmed.mesh.elections import MeshElect, ballot_due, election_due, period_of
from p2pmed.mesh.machine import kinds_for_edition
from p2pmed.mesh.seat_changes import MeshChange, dismissal
from p2pmed.mesh.seats import STANDING, is_barred_from_voting, validator_keys
from p2pmed.replica import events
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.ordering.local_ledger import LocalLedger
from p2pmed.wire.codec import Wire
from p2pmed.world import Disk, Space

if TYPE_CHECKING:
    from p2pmed.replica.ordering.ledgers import Ledgers

LOOK_MS: Final = 1_000
"""After a block, until the seats are looked at: in a rush there are many blocks."""
SLICE_MS: Final = 5_000
"""How long each seat leaves it to the one before: a few blocks, over a thin line too."""
QUARANTINE: Final = (
    "a device broke the protocol, provably, and does not vote until a supervisor decides: "
    "see p2pmed evidence list"
)

VALIDATOR_OFFER: Final = b"seat offer"
"""Row of ``Space.LOCAL``: this device has offered itself only to fill a wanted number of seats."""

_Word = tuple[MeshChange | MeshElect | None, int]
"""A change of the seats, and the period in which it is due."""


class Reconfiguration:
    """What one device does for the seats of its home ledger."""

    def __init__(
        self,
        *,
        me: bytes,
        registry: Registry,
        ledgers: Ledgers,
        links: Collection[bytes],
        disk: Disk,
        write: Callable[[StepEffects, tuple[Draft, ...]], object],
    ) -> None:
        self.deadline: Instant | None = None
        """When to look next; ``None`` until a block is decided."""
        self._me = me
        self._registry = registry
        self._ledgers = ledgers
        self._links = links
        self._disk = disk
        self._write = write
        self._found: tuple[_Word, Instant] | None = None
        """What has to be said, and since when."""
        self._said: _Word | None = None
        self._voted = -1
        """The last period in which this device wrote a ballot by itself."""
        self._accused: list[bytes] = []
        """Devices in quarantine of which people were told."""

    def soon(self, effects: StepEffects) -> None:
        """A block was decided, or this node has just started: look before long."""
        self.deadline = earliest_deadline(self.deadline, Instant(effects.now + LOOK_MS))

    def look(self, effects: StepEffects) -> None:
        """Say what has to be said, if it is this device's turn."""
        self.deadline = None
        home = self._ledgers.home
        if home is None or home.halted or not home.chain.height:
            return
        state = home.chain.state
        self._alarm(effects, state)
        if is_barred_from_voting(state, self._me):
            return
        elects = kinds_for_edition(self._registry, home.chain.rules) is not None
        if elects:
            self._vote(effects, home)
        if home.seat is not None:
            self._speak(effects, home, elects=elects)

    def _alarm(self, effects: StepEffects, state: Readable) -> None:
        """Tell people of who is newly in quarantine: only they can end it."""
        accused = [device for device, row in STANDING.scan(state) if row.quarantined]
        for device in accused:
            if device not in self._accused:
                effects.notify(events.Alarm("quarantine", (device,), QUARANTINE))
        self._accused = accused

    def _vote(self, effects: StepEffects, home: LocalLedger) -> None:
        """Write the ballot of this period, once, unless a person's is on its way."""
        time_ms = home.chain.time_ms
        if self._voted == period_of(time_ms):
            return
        if self._disk.get(
            Space.LOCAL, VALIDATOR_OFFER
        ):  # a ballot would make it a candidate for more
            return
        due = partial(ballot_due, epoch=home.epoch, device=self._me, time_ms=time_ms)
        ballot = due(home.chain.state)
        if ballot is not None and due(self._ledgers.overlay.state()) is not None:
            self._voted = period_of(time_ms)
            self._say(effects, ballot)

    def _speak(self, effects: StepEffects, home: LocalLedger, *, elects: bool) -> None:
        """Have the seats changed, if that is due and no seat before this one does it."""
        state, epoch, time_ms = home.chain.state, home.epoch, home.chain.time_ms
        body = dismissal(state, epoch) or (election_due(state, epoch, time_ms) if elects else None)
        word = body, period_of(time_ms)
        if body is None or word == self._said:
            return
        if self._found is None or self._found[0] != word:
            self._found = word, effects.now
        at = Instant(self._found[1] + SLICE_MS * self._before_me(home))
        if at > effects.now:
            self.deadline = at
        elif not self._is_ending(home):
            self._said = word
            self._say(effects, body)

    def _say(self, effects: StepEffects, body: Wire) -> None:
        effects.staged = True
        with suppress(*REQUEST_ERRORS):  # a log that forked takes nothing more
            self._write(effects, (Draft(body=body),))

    def _is_ending(self, home: LocalLedger) -> bool:
        """Whether a change of this epoch is on its way already."""
        following = next_epoch_of(self._ledgers.overlay.state())
        return following is not None and following.number > home.epoch.number

    def _before_me(self, home: LocalLedger) -> int:
        """How many seats in sight speak before this one."""
        state, validators = home.chain.state, validator_keys(home.epoch)
        earlier = validators[: validators.index(self._me)]
        return sum(
            node in self._links and not is_barred_from_voting(state, node) for node in earlier
        )
