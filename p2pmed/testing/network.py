"""The network of a simulation: links that come and go, and what happens to messages on them.

Rules:

* A link joins two devices that reach each other *both* ways when it is made, because a
  handshake needs both. Afterwards one way may fail alone; the link stays until an end gives up.
* An end learns late that its link is gone (up to ``NOTICE_MS_MAX``), each end at its own time.
  What it sends meanwhile is lost without a word. A new link is told only after the old is down.
* Messages of one link arrive in order unless ``reorder`` is set; nothing outlives its link.
* Devices are numbers; sets are asked, never walked. All dice are handed in.

What is not modelled: the Noise channel and discovery, which have their own tests.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from random import Random
from typing import Final, Protocol

from p2pmed.limits import SEND_QUEUE_BYTES_MAX
from p2pmed.testing.clock import Agenda
from p2pmed.values import MutableStruct, field

DIAL_MS: Final = (20, 800)
"""How long after two devices reach each other they have a link."""
NOTICE_MS_MAX: Final = 4_000
DELAYED_MS: Final = 100
"""A message that takes longer counts as delayed."""
CLOG_BYTES_MAX: Final = 32 * 1024
"""What waits at a clogged link before the sender is told that its queue is full."""
FRAME_BYTES: Final = 35
"""What a message costs beside its own bytes: chunk, tag, WebSocket; IP is the line's business."""
CONSENSUS_HEAD: Final = b"\x84\x18\x28"
"""How a ``ConsensusFrame`` begins: an array of four, tag 40."""


class LinkFaults(MutableStruct, kw_only=True):
    """How the simulated network loses, duplicates and delays messages; rates are in per cent."""

    loss: int = 0
    """The percentage of messages that are lost."""
    duplicates: int = 0
    """The percentage of messages that arrive twice."""
    delay_ms: tuple[int, int] = (1, 5)
    """The shortest and longest delay of a message."""
    reorder: bool = False
    """Whether a later message may overtake an earlier one."""
    bytes_per_s: int = 0
    """What a link carries each way, one message after the other, control first; 0: any number."""


class Ends(Protocol):
    """What the network tells the devices; implemented by ``Simulation``."""

    def has_power(self, number: int) -> bool:
        """Whether the device is on."""

    def wants(self, number: int, peer: int) -> bool:
        """Whether the device would dial ``peer`` by itself."""

    def link_up(self, number: int, peer: int) -> None:
        """The device has a new link to ``peer``."""

    def link_down(self, number: int, peer: int) -> None:
        """The device finds its link to ``peer`` gone."""

    def frame(self, number: int, source: int, message: bytes) -> None:
        """A message came."""

    def refused(self, number: int, peer: int) -> None:
        """The queue to ``peer`` is full; a message that is not control was not taken."""


class _Clog(MutableStruct):
    """Messages that wait at one way of a link."""

    messages: list[tuple[int, bytes]] = field(default_factory=list)
    size: int = 0


class _Line(MutableStruct):
    """What waits at one way of a thin link."""

    control: deque[bytes] = field(default_factory=deque)
    bulk: deque[bytes] = field(default_factory=deque)
    size: int = 0
    busy: bool = False


class SimNetwork:
    """Every link between the devices of one simulation."""

    def __init__(
        self, agenda: Agenda, dice: Random, ends: Ends, struck: Callable[[str], None]
    ) -> None:
        self.faults = LinkFaults()
        self._agenda = agenda
        self._dice = dice
        self._ends = ends
        self._struck = struck
        self._groups: list[int] = []
        self._regions: list[int] = []
        self._blocked: set[tuple[int, int]] = set()
        self._apart: set[tuple[int, int]] = set()
        """Pairs that no cable joins, whatever else happens: twins share out the others."""
        self._muted: set[int] = set()
        self._clogs: dict[tuple[int, int], _Clog] = {}
        self._lines: dict[tuple[int, int], _Line] = {}
        self.carried: dict[tuple[int, int], int] = {}
        """Bytes that a thin link has carried each way, what a cut then lost included."""
        self._links: dict[tuple[int, int], int] = {}
        """Pair (smaller first) -> number of the link that carries messages now."""
        self._believed: dict[tuple[int, int], int] = {}
        """(end, far) -> number of the link that ``end`` thinks it has."""
        self._dialling: set[tuple[int, int]] = set()
        self._arrivals: dict[tuple[int, int], int] = {}
        self._made = 0

    def join(self) -> None:
        """One more device; they are numbered in the order of joining."""
        self._groups.append(0)
        self._regions.append(0)

    # --- reach ------------------------------------------------------------------------------

    def reaches(self, one: int, other: int) -> bool:
        """Whether a message could pass from ``one`` to ``other`` now, were there a link."""
        if one == other or (one, other) in self._blocked or _pair(one, other) in self._apart:
            return False
        return (
            self._together(one, other) and self._ends.has_power(one) and self._ends.has_power(other)
        )

    def _together(self, one: int, other: int) -> bool:
        return (
            self._regions[one] == self._regions[other] and self._groups[one] == self._groups[other]
        )

    def linked(self, one: int, other: int) -> bool:
        """Whether a link joins the two."""
        return _pair(one, other) in self._links

    def cut(self, groups: list[int]) -> None:
        """Only devices of one group reach each other; ``groups[number]`` is the device's."""
        self._groups = list(groups)
        self._settle()

    def separate(self, regions: list[int]) -> None:
        """As ``cut``, and no fault: no cable joins regions, and ``heal`` does not lay one."""
        self._regions = list(regions)
        self._settle()

    def block(self, one: int, other: int) -> None:
        """Nothing passes from ``one`` to ``other`` any more; the other way is as it was."""
        self._blocked.add((one, other))

    def unblock(self, one: int, other: int) -> None:
        """Messages from ``one`` to ``other`` pass again."""
        self._blocked.discard((one, other))
        self._dial(one, other)

    def keep_apart(self, one: int, other: int, *, apart: bool) -> None:
        """Whether no link may join the two; ``heal`` leaves it."""
        pair = _pair(one, other)
        if apart:
            self._apart.add(pair)
            self.unlink(one, other)
        else:
            self._apart.discard(pair)
            self._dial(one, other)

    def forget(self, end: int, far: int) -> bool:
        """``end`` takes another channel in place of the one to ``far``; whether it had one."""
        return self._believed.pop((end, far), None) is not None

    def believes(self, end: int, far: int) -> bool:
        """Whether ``end`` thinks that it has a link to ``far``."""
        return (end, far) in self._believed

    def heal(self) -> None:
        """All cables are in again, and nothing is blocked, clogged or muted."""
        self._groups = [0] * len(self._groups)
        self._blocked.clear()
        self._muted.clear()
        for way in list(self._clogs):
            self.unclog(*way)
        self._settle()

    def _settle(self) -> None:
        """Links follow reach."""
        for one in range(len(self._groups)):
            for other in range(one + 1, len(self._groups)):
                if not self._together(one, other):
                    self.unlink(one, other)
                else:
                    self._dial(one, other)

    def mute(self, number: int, *, muted: bool) -> None:
        """Whether the device's consensus messages are lost, while all else passes."""
        (self._muted.add if muted else self._muted.discard)(number)

    # --- links ------------------------------------------------------------------------------

    def dial_all(self, number: int) -> None:
        """Links to everybody in reach, soon."""
        for other in range(len(self._groups)):
            if other != number:
                self._dial(number, other)

    def dial(self, one: int, other: int) -> None:
        """``one`` asks for a link to ``other``; nothing comes of it if they do not reach."""
        self._dial(one, other, asked=True)

    def _dial(self, one: int, other: int, *, asked: bool = False) -> None:
        pair = _pair(one, other)
        if pair in self._links or pair in self._dialling:
            return
        if not (self.reaches(one, other) and self.reaches(other, one)):
            return
        self._dialling.add(pair)

        def answer() -> None:
            self._dialling.discard(pair)
            if asked or self._ends.wants(one, other) or self._ends.wants(other, one):
                self._link(*pair)

        self._agenda.at(self._dice.randint(*DIAL_MS), answer)

    def _link(self, one: int, other: int) -> None:
        pair = (one, other)
        both = self.reaches(one, other) and self.reaches(other, one)
        if pair in self._links or not both:
            return
        self._made += 1
        self._links[pair] = number = self._made
        for end, far in (pair, (other, one)):
            if self._believed.pop((end, far), None) is not None:
                self._ends.link_down(end, far)
        for end, far in (pair, (other, one)):
            if self._links.get(pair) == number and self._ends.has_power(end):
                self._believed[end, far] = number
                self._ends.link_up(end, far)

    def unlink(self, one: int, other: int, *, again: bool = True) -> None:
        """Nothing passes any more; the ends find out later, and then dial if ``again``."""
        pair = _pair(one, other)
        number = self._links.pop(pair, None)
        if number is None:
            return
        for way in (pair, (pair[1], pair[0])):
            self._clogs.pop(way, None)
            self._lines.pop(way, None)
            self._arrivals.pop(way, None)
            self._notice(*way, number, again=again)

    def _notice(self, end: int, far: int, number: int, *, again: bool) -> None:
        def notice() -> None:
            if self._believed.get((end, far)) == number:
                del self._believed[end, far]
                self._ends.link_down(end, far)
                if again:
                    self._dial(end, far)

        self._agenda.at(self._dice.randint(0, NOTICE_MS_MAX), notice)

    def drop(self, end: int, far: int, wait_ms: int) -> None:
        """``end`` closes its link to ``far`` on purpose; after ``wait_ms`` they dial again."""
        self.unlink(end, far, again=False)
        if self._believed.pop((end, far), None) is not None:
            self._ends.link_down(end, far)
        self._agenda.at(wait_ms, lambda: self._dial(end, far))

    def lose(self, number: int) -> None:
        """The device lost its power: it believes nothing any more."""
        for other in range(len(self._groups)):
            if other != number:
                self.unlink(number, other)
                self._believed.pop((number, other), None)

    # --- messages ---------------------------------------------------------------------------

    def send(self, source: int, target: int, message: bytes, *, control: bool) -> None:
        """Put one message on its way, with the faults of the day."""
        link = self._links.get(_pair(source, target))
        if link is None or self._believed.get((source, target)) != link:
            return
        way = (source, target)
        clog = self._clogs.get(way)
        if clog is not None:
            if clog.size + len(message) > CLOG_BYTES_MAX:
                self._struck("queue full")
                if not control:
                    self._ends.refused(source, target)
                return
            clog.messages.append((link, message))
            clog.size += len(message)
            return
        if source in self._muted and message.startswith(CONSENSUS_HEAD):
            return
        if self.faults.bytes_per_s:
            self._enqueue(way, link, message, control=control)
        else:
            self._carry(way, link, message)

    def _enqueue(self, way: tuple[int, int], link: int, message: bytes, *, control: bool) -> None:
        line = self._lines.setdefault(way, _Line())
        if not control and line.size + len(message) > SEND_QUEUE_BYTES_MAX:
            self._struck("queue full")
            self._ends.refused(*way)
            return
        (line.control if control else line.bulk).append(message)
        line.size += len(message)
        if not line.busy:
            self._transmit(way, link, line)

    def _transmit(self, way: tuple[int, int], link: int, line: _Line) -> None:
        """Put the next message on the line; it is on its way when its last byte has left."""
        queue = line.control or line.bulk
        line.busy = bool(queue)
        if not queue:
            return
        message = queue.popleft()
        size = len(message) + FRAME_BYTES
        line.size -= len(message)

        def sent() -> None:
            if self._lines.get(way) is line:
                self.carried[way] = self.carried.get(way, 0) + size
                self._carry(way, link, message)
                self._transmit(way, link, line)

        self._agenda.at(max(1, 1_000 * size // max(1, self.faults.bytes_per_s)), sent)

    def _carry(self, way: tuple[int, int], link: int, message: bytes) -> None:
        faults, dice = self.faults, self._dice
        if faults.loss and dice.randint(1, 100) <= faults.loss:
            self._struck("loss")
            return
        copies = 1
        if faults.duplicates and dice.randint(1, 100) <= faults.duplicates:
            self._struck("duplicate")
            copies = 2
        now = self._agenda.now
        for _ in range(copies):
            arrival = now + dice.randint(*faults.delay_ms)
            before = self._arrivals.get(way, 0)
            if arrival >= now + DELAYED_MS:
                self._struck("delay")
            if arrival < before and faults.reorder:
                self._struck("reorder")
            else:
                self._arrivals[way] = arrival = max(arrival, before)
            self._agenda.at(arrival - now, lambda: self._deliver(way, link, message))

    def _deliver(self, way: tuple[int, int], link: int, message: bytes) -> None:
        source, target = way
        if self._links.get(_pair(source, target)) != link or way in self._blocked:
            return
        if self._believed.get((target, source)) == link:
            self._ends.frame(target, source, message)

    def clog(self, one: int, other: int) -> None:
        """Messages from ``one`` to ``other`` wait from now on, as many as the queue holds."""
        self._clogs.setdefault((one, other), _Clog())

    def unclog(self, one: int, other: int) -> None:
        """What waited goes on, in order."""
        clog = self._clogs.pop((one, other), None)
        if clog is None:
            return
        for link, message in clog.messages:
            if self._links.get(_pair(one, other)) == link:
                self._carry((one, other), link, message)


def _pair(one: int, other: int) -> tuple[int, int]:
    return (one, other) if one < other else (other, one)
