"""Follow the devices that have joined a clinic at another place, so that sync goes by that place.

The ledger's state has the moves (``mesh/colleagues.py``). Sync needs them before that state is
built, so a copy is kept on the disk.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Final

from p2pmed.engine import Instant
from p2pmed.kinds.registry import Member
from p2pmed.ledger.state import Readable
from p2pmed.ledger.transaction import Entry
from p2pmed.mesh.colleagues import ADMIT, JOIN, KEEP
from p2pmed.mesh.membership import MEMBER_TABLE, MOVES, Move
from p2pmed.replica.component import Component
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.network.authentication import CredentialVerifier
from p2pmed.replica.ordering.local_ledger import LocalLedger
from p2pmed.values import replace
from p2pmed.wire import codec
from p2pmed.world import Disk, Space, rows_under

if TYPE_CHECKING:
    from p2pmed.replica.events import BlockFinalized as FinalBlock

MOVED: Final = b"moved device."
"""In ``Space.LOCAL``, before a device (32): its ``Move``."""
LOOK_MS: Final = 10_000
"""Between two looks at the final state, which a snapshot or new rules can change."""
_MOVING: Final = frozenset({ADMIT, JOIN, KEEP})


class MovedDevices(Component):
    """Knows the present place of each device whose credential names another."""

    def __init__(
        self,
        disk: Disk,
        *,
        links: Mapping[bytes, tuple[bytes, ...]],
        trust: CredentialVerifier,
        home: Callable[[], LocalLedger | None],
        on_moved: Callable[[StepEffects], None],
        state: Callable[[], Readable],
    ) -> None:
        self._links, self._trust, self._home, self._on_moved = links, trust, home, on_moved
        self._state = state
        self._disk = disk
        rows = rows_under(disk, Space.LOCAL, MOVED)
        self._moves = {device: codec.decode(raw, Move) for device, raw in rows}
        self._vacated: dict[str, str] | None = None
        self._due: Instant | None = None
        self._look_at = Instant(0)

    @property
    def deadline(self) -> Instant | None:
        """When to read the moves from the state again."""
        return self._due

    def placed(self, device: bytes, enrolled: Member | None) -> Member | None:
        """A device's credential, with the place of the clinic that the device has joined."""
        move = self._moves.get(device)
        if move is None or enrolled is None or move.enrolled != enrolled.place:
            return enrolled
        return replace(enrolled, place=move.place)

    def has_moved(self, device: bytes) -> bool:
        """Whether a device has joined a clinic at another place than its credential names."""
        return device in self._moves

    def author(self, opening: Entry | None) -> Member | None:
        """Who began a log with this entry, at its present place."""
        return self.placed(opening.author, self._trust.opened_by(opening)) if opening else None

    def peer(self, peer: bytes) -> Member | None:
        """Who a connected peer is, at its present place."""
        return self.placed(peer, self._trust.opener(self._links[peer], peer))

    def forwarded(self, place: str) -> str:
        """Where entries go that were addressed to ``place``: to its clinic, if all have moved."""
        if self._vacated is None:
            self._vacated = {each.enrolled: each.place for each in self._moves.values()}
            self._vacated.pop("", None)
            for _, row in MEMBER_TABLE.scan(self._state()) if self._vacated else ():
                self._vacated.pop(row.place, None)
        return self._vacated.get(place, place)

    def stored(self, effects: StepEffects, entry: Entry | None) -> None:
        """Note that a transaction is durable; some may move a device."""
        kind = entry.kind if entry else ""
        if kind in _MOVING or (self._moves and kind == "credential.revoke"):
            self._due = effects.now
        elif kind == "log.open":  # a new device may have taken a place that was empty
            self._vacated = None

    def on_final(self, effects: StepEffects, final: FinalBlock) -> None:
        """Notice moves that came without their transactions, or were refused at first."""
        home = self._home()
        if home is not None and effects.due(self._look_at):
            self._look_at = Instant(effects.now + LOOK_MS)
            if dict(MOVES.scan(home.chain.state)) != self._moves:
                self._due = effects.now

    def on_deadline(self, effects: StepEffects) -> None:
        """Copy the moves, and make the parts of sync that remember places look again."""
        if not effects.due(self._due):
            return
        self._due = None
        before, self._moves = self._moves, dict(MOVES.scan(self._state()))
        if before == self._moves:
            return
        for device in before | self._moves:
            move = self._moves.get(device)
            self._disk.stage(Space.LOCAL, MOVED + device, codec.encode(move) if move else None)
        effects.staged, self._vacated = True, None
        self._on_moved(effects)
