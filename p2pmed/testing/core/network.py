"""The wires of a simulated mesh: late, lost, twice, out of order, one way only, clogged.

Rule: wires join *places*, not seats. Two places may hold the same seat (a twin), and a cut
may separate them.
"""

from __future__ import annotations

import random
from collections.abc import Callable, Sequence
from typing import Final

from p2pmed.values import Mutable


class Weather(Mutable, kw_only=True):
    """How bad the wires and disks are; milliseconds, and chances from 0 to 1."""

    latency: tuple[int, int] = (1, 5)
    loss: float = 0.0
    duplication: float = 0.0
    in_order: bool = True
    """Whether a wire delivers in the order of sending, as a channel does."""
    stray: float = 0.0
    """How many messages come seconds late, while others pass them: terms end meanwhile."""
    flush: tuple[int, int] = (1, 5)


STRAY_MS: Final = (200, 4_000)
"""By how much more a stray message is late: up to a few elections."""

CALM = Weather()
"""What remains when faults have ceased."""

Deliver = Callable[[int, int, bytes], None]
After = Callable[..., None]


class Net:
    """Carries messages between places; ``deliver(sender, receiver, message)`` at the end."""

    def __init__(self, dice: random.Random, after: After, deliver: Deliver) -> None:
        self.weather = CALM
        self.counts = dict.fromkeys(("loss", "duplicate", "reorder", "stray"), 0)
        """How often each fault of a single message happened."""
        self._dice, self._after, self._deliver = dice, after, deliver
        self._cuts: dict[tuple[int, int], None] = {}
        self._clogs: dict[tuple[int, int], int] = {}
        self._held: dict[tuple[int, int], list[bytes]] = {}
        self._left: dict[tuple[int, int], int] = {}
        self._last: dict[tuple[int, int], int] = {}

    def is_cut(self, sender: int, receiver: int) -> bool:
        """Whether nothing passes from ``sender`` to ``receiver``."""
        return (sender, receiver) in self._cuts

    def cut(self, sender: int, receiver: int) -> None:
        """Nothing passes from now on, not even what is on its way."""
        self._cuts[sender, receiver] = None

    def join(self, sender: int, receiver: int) -> None:
        """Undo ``cut``."""
        self._cuts.pop((sender, receiver), None)

    def clog(self, sender: int, receiver: int, until: int) -> None:
        """What is sent from now on arrives after ``until``."""
        self._clogs[sender, receiver] = until

    def hold(self, sender: int, receiver: int) -> None:
        """What is sent from now on waits on its way, until ``held`` takes it."""
        self._held[sender, receiver] = []

    def held(self, sender: int, receiver: int) -> list[bytes]:
        """Hold nothing more; what waited, for ``bring``."""
        return self._held.pop((sender, receiver), [])

    def bring(self, sender: int, receiver: int, messages: Sequence[bytes]) -> None:
        """Deliver what was held, whatever became of the wire since."""
        for message in messages:
            self._after(1, self._deliver, sender, receiver, message)

    def snap(self, sender: int, receiver: int, count: int) -> None:
        """The wire breaks after ``count`` more messages."""
        self._left[sender, receiver] = count

    def heal(self) -> None:
        """No cut and no clog; what is held is lost."""
        for table in (self._cuts, self._clogs, self._held, self._left):
            table.clear()

    def send(self, now: int, sender: int, receiver: int, message: bytes) -> None:
        """Put ``message`` on the wire, with whatever the weather does to it."""
        wire = (sender, receiver)
        if wire in self._cuts:
            return
        if self._left and (left := self._left.get(wire)) is not None:
            if not left:
                return
            self._left[wire] = left - 1
        weather, dice = self.weather, self._dice
        if weather.loss and dice.random() < weather.loss:
            self.counts["loss"] += 1
            return
        self._put(wire, now, message)
        if weather.duplication and dice.random() < weather.duplication:
            self.counts["duplicate"] += 1
            self._put(wire, now, message)

    def _put(self, wire: tuple[int, int], now: int, message: bytes) -> None:
        if self._held and wire in self._held:
            self._held[wire].append(message)
            return
        weather = self.weather
        low, high = weather.latency
        at = now + low + int(self._dice.random() * (high - low + 1))
        if self._clogs:
            at += max(0, self._clogs.get(wire, 0) - now)
        if weather.stray and not weather.in_order and self._dice.random() < weather.stray:
            self.counts["stray"] += 1
            self._after(at - now + self._dice.randint(*STRAY_MS), self._arrive, wire, message)
            return
        last = self._last.get(wire, 0)
        if at < last:
            if weather.in_order:
                at = last
            else:
                self.counts["reorder"] += 1
        if at > last:
            self._last[wire] = at
        self._after(at - now, self._arrive, wire, message)

    def _arrive(self, wire: tuple[int, int], message: bytes) -> None:
        if wire not in self._cuts:
            self._deliver(wire[0], wire[1], message)
