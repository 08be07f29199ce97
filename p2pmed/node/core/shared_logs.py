"""Which logs hold a record that was opened to another place: told to peers that leave them out.

A village's node follows the logs of its own place (``scope.py``). A record that is opened to it
stands in others, and so does the grant. But whoever could give it those logs holds the grant too,
and knows from the ledger whose the grantee's key is. So it tells the peer: follow these as well.

=====================================  ======================================================
about a patient                        a peer is told
=====================================  ======================================================
somebody at its place may read         the logs of all places that wrote about the patient:
                                       also their keys and staff are what a grant stands on
somebody at its place could read       the logs in which that was ended, or a record was
                                       destroyed, until it holds those words
=====================================  ======================================================

Rule: logs are named and nothing else. Whose record it is, the peer that is asked learns no more
than the clear part of the grant always said; and nobody is told but who leaves logs out.

Two places also get each other's logs for a year after one addressed an entry to the other
(``Kind.calls``), such as a prescription or a delivery. That is noted on the disk when it comes.

Nothing else lasts: a new channel, or a start, finds it out again.
Patients are looked at some at a time,
when something is written about them and once an hour, for leave that began or ended by itself.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from itertools import islice
from typing import TYPE_CHECKING, Final, TypeVar

from p2pmed.engine import Instant, earliest
from p2pmed.gossip.events import Grew, LeavesOut
from p2pmed.gossip.messages import PAGE_LANES_MAX
from p2pmed.gossip.scopes import opened_page
from p2pmed.identity.credentials import covers
from p2pmed.identity.sealing import box_id
from p2pmed.kinds.fields import DAY_MS
from p2pmed.ledger.state import Readable
from p2pmed.ledger.transaction import Entry, LaneKey
from p2pmed.mesh.membership import MEMBERS, member
from p2pmed.node.core.scope import is_for_all
from p2pmed.node.core.step import Turn
from p2pmed.values import Value
from p2pmed.world import Disk, Space, rows_under

if TYPE_CHECKING:
    from p2pmed.node.core.replica import Replica

ValueT = TypeVar("ValueT")

PATIENTS_MAX: Final = 16_384
"""Patients whose record is open to another place; of further ones nobody is told. So many wait to
be looked at, too; the walk finds the others."""
LOOK_MS: Final = 50
LOOK_PATIENTS: Final = 16
"""Looked at in one go: some milliseconds."""
TELL_MS: Final = 1_000
"""Between a change and a word to peers: a grant seldom comes alone."""
RETELL_MS: Final = 60_000
WALK_MS: Final = 250
WALK_PAUSE_MS: Final = 3_600_000
"""The walk over all grants takes 256 steps, and begins again after an hour."""
CALLED: Final = b"called."
"""In ``Space.LOCAL``, before a device (32) and a place: the last day that it addressed it (8)."""
CALLED_DAYS: Final = 366


class _Opened(Value):
    """A patient's record that others than its authors' places may read, or could."""

    to: tuple[str, ...]
    once: tuple[str, ...]
    written_at: tuple[str, ...]
    ended_in: tuple[tuple[LaneKey, int], ...]
    """Logs, with the seq after the last word that ends something."""


class Openings:
    """Driven by ``spreading.py``."""

    def __init__(self, node: Replica, disk: Disk) -> None:
        self._node = node
        self._disk = disk
        self._told: dict[bytes, tuple[LaneKey, ...]] = {}
        """By peer that leaves logs out: what it was told last."""
        self._opened: dict[bytes, _Opened] = {}
        self._look: dict[bytes, None] = {}
        self._homes: dict[bytes, str] = {}
        """Places of devices, by their key and by the ``box_id`` of their X25519 key."""
        self._homes_of = 0
        """How many logs there were then."""
        self._walked = 0
        self._look_at: Instant | None = None
        self._tell_at: Instant | None = None
        self._walk_at: Instant | None = None

    def __len__(self) -> int:
        return len(self._opened)

    @property
    def deadline(self) -> Instant | None:
        """When to go on; never while nobody leaves anything out."""
        return earliest(self._look_at, self._tell_at, self._walk_at) if self._told else None

    # --- what happens -----------------------------------------------------------------------

    def leaves_out(self, turn: Turn, told: LeavesOut) -> None:
        """A peer says what it follows."""
        if told.peer is not None and (told.authors or told.peer in self._told):
            self.begin(turn, told.peer)

    def begin(self, turn: Turn, peer: bytes) -> None:
        """Tell ``peer`` from now on which other logs concern it."""
        self._told.setdefault(peer, ())
        self._walk_at = self._walk_at or turn.now
        self._tell_at = earliest(self._tell_at, Instant(turn.now + TELL_MS))

    def peer_down(self, peer: bytes) -> None:
        """Its next channel starts from nothing."""
        self._told.pop(peer, None)

    def grew(self, turn: Turn, grown: Iterable[Grew]) -> None:
        """Entries are durable: look again at the patients that they are about."""
        for grew in grown:
            for lane, seq, _ in grew.entries:
                entry = self._node.logs.entry(lane, seq)
                if entry is not None and entry.kind in self._node.registry.calling:
                    self._note_call(turn, entry)
                if entry is None or not entry.envelope.subject or not self._told:
                    continue
                if (
                    entry.envelope.subject in self._opened
                    or entry.kind in self._node.registry.opening
                ):
                    self._note([entry.envelope.subject])
        if self._look:
            self._look_at = self._look_at or Instant(turn.now + LOOK_MS)

    def on_deadline(self, turn: Turn) -> None:
        """Walk, look and tell, a little of each."""
        if not self._told:
            return
        if turn.due(self._walk_at):
            self._walk(turn)
        if turn.due(self._look_at):
            for patient in list(self._look)[:LOOK_PATIENTS]:
                del self._look[patient]
                self._consider(turn, patient)
            self._look_at = Instant(turn.now + LOOK_MS) if self._look else None
        if turn.due(self._tell_at):
            self._tell_at = Instant(turn.now + RETELL_MS)
            self._tell_all(turn)

    def _walk(self, turn: Turn) -> None:
        """Look at a 256th of the patients."""
        first = bytes([self._walked])
        self._note(self._strangers(self._node.overlay.state(), first))
        self._note(each for each in self._opened if each.startswith(first))
        self._walked = (self._walked + 1) % 256
        self._walk_at = Instant(turn.now + (WALK_MS if self._walked else WALK_PAUSE_MS))
        if self._look:
            self._look_at = self._look_at or turn.now

    def _note(self, patients: Iterable[bytes]) -> None:
        """They are to be looked at, as far as there is room."""
        room = max(0, PATIENTS_MAX - len(self._look))
        self._look |= dict.fromkeys(islice(patients, room))

    # --- entries that are addressed to a place ----------------------------------------------

    def _note_call(self, turn: Turn, entry: Entry) -> None:
        """Keep the day on which the entry's author last addressed that place."""
        place = self._node.registry.called(entry)
        key = CALLED + entry.author + place.encode()
        day = (max(0, entry.envelope.wall) // DAY_MS).to_bytes(8, "big")
        if place and day > (self._disk.get(Space.LOCAL, key) or b""):
            self._disk.stage(Space.LOCAL, key, day)
            turn.staged = True
            self._tell_at = earliest(self._tell_at, Instant(turn.now + TELL_MS))

    def _calls(self) -> Iterator[tuple[str, str]]:
        """Pairs of places of which one addressed the other within a year, in both orders."""
        state = self._node.overlay.state()
        oldest = self._node.spreading.common_wall() // DAY_MS - CALLED_DAYS
        for key, day in rows_under(self._disk, Space.LOCAL, CALLED):
            by = member(state, key[:32]) if int.from_bytes(day, "big") >= oldest else None
            if by and not is_for_all(by.roles) and _apart(by.place, to := key[32:].decode()):
                yield from ((by.place, to), (to, by.place))

    # --- one patient ------------------------------------------------------------------------

    def _strangers(self, state: Readable, first: bytes) -> Iterator[bytes]:
        """Patients that begin with ``first`` and whose record was ever opened to another place."""
        for opening in self._node.registry.openings(state, first, None):
            if _apart(self._place(state, opening.by), self._place(state, opening.to)):
                yield opening.patient

    def _consider(self, turn: Turn, patient: bytes) -> None:
        """Find out to whom the record is open, and who wrote it."""
        state = self._node.overlay.state()
        if next(self._strangers(state, patient), None) is None:
            return  # read where it was written, as nearly all are; what was opened once stays so
        found = self._found(state, patient)
        if found == self._opened.get(patient):
            return
        if len(self._opened) < PATIENTS_MAX or patient in self._opened:
            self._opened[patient] = found
        self._tell_at = earliest(self._tell_at, Instant(turn.now + TELL_MS))

    def _found(self, state: Readable, patient: bytes) -> _Opened:
        to, once = self._readers(state, patient)
        places, ended = set(), {}
        for entry in self._node.subjects.about(patient):
            places.add(self._home(entry.author))
            if entry.kind in self._node.registry.ending:
                ended[entry.lane] = entry.seq + 1
        return _Opened(
            tuple(sorted(to)),
            tuple(sorted(once - to)),
            tuple(sorted(places - {""})),
            tuple(ended.items()),
        )

    def _readers(self, state: Readable, patient: bytes) -> tuple[frozenset[str], frozenset[str]]:
        """Places at which somebody may read now; and at which somebody ever could."""
        now = self._node.spreading.common_wall()
        opened = [
            (self._place(state, each.to), each.holds)
            for each in self._node.registry.openings(state, patient, now)
        ]
        may, ever = {place for place, holds in opened if holds}, {place for place, _ in opened}
        return frozenset(may) - {""}, frozenset(ever) - {""}

    def _place(self, state: Readable, who: str | bytes) -> str:
        """A place, or that of the facility or device whose key this is; or empty."""
        if isinstance(who, str):
            return who
        return self._home(who) or self._node.records.facility_of(state, who) or ""

    def _home(self, key: bytes) -> str:
        if key not in self._homes and self._homes_of != len(self._node.logs):
            self._homes_of = len(self._node.logs)
            for device, row in MEMBERS.scan(self._node.overlay.state()):
                self._homes[device] = self._homes[box_id(row.box_key)] = row.place
        return self._homes.get(key, "")

    # --- telling ----------------------------------------------------------------------------

    def _tell_all(self, turn: Turn) -> None:
        """Tell each peer the logs that concern it, if they are not what it was told."""
        # By place that may read, or once could: who wrote; and how far logs must have come there.
        written_at: dict[str, set[str]] = {}
        ended_in: dict[str, dict[LaneKey, int]] = {}
        for each in self._opened.values():
            for place in each.to:
                written_at.setdefault(place, set()).update(each.written_at)
            for place in each.once:
                ends = ended_in.setdefault(place, {})
                ends.update((lane, max(end, ends.get(lane, 0))) for lane, end in each.ended_in)
        for place, other in self._calls():
            written_at.setdefault(place, set()).add(other)
        for peer, before in self._told.items():
            device = self._node.trust.opener(self._node.links[peer], peer)
            if device is None or not device.place:
                continue
            places = set().union(*_within(device.place, written_at))
            unheard = {
                lane
                for ends in _within(device.place, ended_in)
                for lane, end in ends.items()
                if 0 < self._node.gossip.peer_next_seq(peer, lane) < end  # 0: it has not said yet
            }
            unshown = self._node.narrowed.logs_at(peer, sorted(places))
            known = dict.fromkeys((*self._node.gossip.scopes.hidden(peer), *before, *unshown))
            lanes = [each for each in known if each in unheard or self._home(each.author) in places]
            now = tuple(sorted(lanes)[:PAGE_LANES_MAX])
            if now != before:
                self._told[peer] = now
                turn.send(peer, opened_page(now), control=True)
                self._node.narrowed.show(turn, peer, now)


def _within(place: str, rows: Mapping[str, ValueT]) -> list[ValueT]:
    """Rows of the places that lie in ``place``."""
    return [row for other, row in rows.items() if covers(place, other)]


def _apart(one: str, other: str) -> bool:
    """Whether these are two places; empty is none."""
    return bool(one and other) and one != other
