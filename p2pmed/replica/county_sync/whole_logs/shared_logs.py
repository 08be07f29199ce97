"""Announce the logs that hold records shared with another place, to peers that filter them out.

A village's node follows the logs of its own place (``scope.py``). A record that is opened to it
stands in others, and so does the grant. But whoever could give it those logs holds the grant too,
and knows from the ledger whose the grantee's key is. So it tells the peer: follow these as well.
A village that syncs by need gets single entries from its county instead (``copy_server.py``).

The router's lists cannot answer this. They never take anything back, while a log must stop coming
when its reason ends; and they find a prescription by its reader's wants, which these peers do not
write. Both read the same declarations, and the router asks ``readers`` and ``place_of`` here.

=====================================  ======================================================
about a patient                        a peer is told
=====================================  ======================================================
somebody at its place may read         the logs of all places that wrote about the patient, or
                                       were given her record to treat her: also their keys and
                                       staff are what a grant stands on;
                                       none if she is its visitor
                                       (``replica/county_sync/questions/question_carrier.py``)
its place asked for logs about it, or  the logs of all places that wrote about it, signed it or
a sheet or pack (``mesh/county_requests.py``)     moved it, as far as they go
somebody at its place could read       the logs in which that was ended, or a record was
                                       destroyed, until it holds those words
it holds an entry, and something was   the logs of all places that wrote about the patient, until
erased, or a card lost                 it holds that word
somebody at its place may read, and a  the logs of that device's place, which tell whose key it is
revoked device has the newest keys     and what replaces it, until the keys are rotated
=====================================  ======================================================

Rule: logs are named and nothing else. Whose record it is, the peer that is asked learns no more
than the clear part of the grant always said; and nobody is told but who leaves logs out.

Two places also get each other's logs for a year after one addressed an entry to the other (``to``
in ``kinds/concerns.py``), such as a prescription or a delivery; so does each place whose entries
that one rests on, such as a pack's earlier holders. So do two whose entries contradict each other,
and all that have a part in a dispute (``joint``). That is noted on the disk when it comes. A hold
on a prescription goes one way (``one_way``). A pack that is seen at one place and held at another
connects them too (``links``).

A mark says how far a log speaks of such patients. Those of the peer's own logs rise only in a page
that lacks nothing, so a village knows when a record that it asked for is whole
(``SyncScope.settle``).

Nothing else lasts: a new channel, or a start, finds it out again.
Patients are looked at some at a time,
when something is written about them and once an hour, for leave that began or ended by itself.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from functools import partial
from itertools import islice
from typing import TYPE_CHECKING, Final

from p2pmed.engine import Instant, earliest_deadline
from p2pmed.errors import OutOfReach
from p2pmed.gossip.engine import GossipEngine
from p2pmed.gossip.events import Grew, LeavesOut
from p2pmed.gossip.messages import PAGE_LOGS_MAX
from p2pmed.gossip.scopes import opened_page
from p2pmed.identity.credentials import place_covers
from p2pmed.identity.sealing import public_key_id
from p2pmed.kinds.fields import DAY_MS
from p2pmed.ledger.author_log import is_copy_log, is_side_log
from p2pmed.ledger.state import Readable
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.mesh.county_requests import COUNTY_REQUEST, has_requested, requested_sources
from p2pmed.mesh.machine import kinds_for_edition
from p2pmed.mesh.membership import ADMIT, MEMBER_TABLE, member
from p2pmed.mesh.places import last_listed_ms, listed
from p2pmed.mesh.seats import validator_keys
from p2pmed.replica.basics import NodeBasics
from p2pmed.replica.component import Component
from p2pmed.replica.county_sync.moved_devices import MovedDevices
from p2pmed.replica.county_sync.scope import SyncScope, is_for_all
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.logs.erasure_hooks import RecordRules
from p2pmed.replica.logs.subject_index import Subjects
from p2pmed.values import MutableStruct, Value, field
from p2pmed.world import Disk, Space, rows_under

if TYPE_CHECKING:
    from p2pmed.replica.county_sync.copies.need_mode import SyncByNeed
    from p2pmed.replica.county_sync.whole_logs.filters import FilterServer


PATIENTS_MAX: Final = 65_536
"""Patients whose record is open to another place; of further ones nobody is told, and no ask counts
as answered. So many wait to be looked at, too; the walk finds the others."""
LOOK_MS: Final = 50
LOOK_PATIENTS: Final = 16
"""Looked at in one go: some milliseconds."""
ANNOUNCE_MS: Final = 1_000
"""Between a change and a word to peers: a grant seldom comes alone."""
RETELL_MS: Final = 60_000
WALK_MS: Final = 250
FIRST_WALK_STEPS: Final = 32
"""Taken at once in the first walk, until one finds a patient: asks wait for its end."""
WALK_PAUSE_MS: Final = 3_600_000
"""The walk over all grants takes 256 steps, and begins again after an hour."""
AT_ONCE_MAX: Final = 2_048
"""Up to this many transactions, a node looks at all its patients in one step."""
CALLED: Final = b"called."
"""In ``Space.LOCAL``, before a device (32) and a place: the last day that it addressed it (8).
In the device's stead stands the id of an entry that is rested on and has not come yet."""
ONE_WAY: Final = b"called one way."
"""The same for a ``one_way`` type: that place gets the device's logs, and sends none back."""
CALLED_DAYS: Final = 366
_REVOKE: Final = "credential.revoke"
_OF_KEYS: Final = (_REVOKE, "facility.key")
RESTS_ON_MAX: Final = 256
"""Entries that are read to find what an addressed one rests on."""


class _Opened(Value):
    """A patient's record that others than its authors' places may read, or could."""

    to: tuple[str, ...]
    once: tuple[str, ...]
    written_at: tuple[str, ...]
    written_in: tuple[tuple[LogKey, int], ...]
    """Logs, with the seq after their last entry about the patient."""
    ended_in: tuple[tuple[LogKey, int], ...]
    """Logs, with the seq after the last word that ends something."""
    withdrawn_from: tuple[tuple[LogKey, int], ...]
    """After an erasure or a lost card: logs, with the seq of their first such entry."""
    answering: tuple[str, ...]
    """Places that were given the record, and may have written without naming the patient."""

    @property
    def places(self) -> tuple[str, ...]:
        """Whom it concerns; an empty name stands for whoever holds what was withdrawn."""
        return (*self.to, *self.once, *[""] * bool(self.withdrawn_from))


class Concerns(MutableStruct):
    """By place that may read, or once could: who wrote, and how far logs must have come there."""

    is_whole: bool
    """Whether every patient that concerns anybody is in it."""
    written_at: dict[str, set[str]] = field(default_factory=dict)
    written_in: dict[str, dict[LogKey, int]] = field(default_factory=dict)
    ended_in: dict[str, dict[LogKey, int]] = field(default_factory=dict)
    withdrawn: list[_Opened] = field(default_factory=list)


class SharedLogs(Component):
    """Works out which logs each filtering peer needs, and announces them."""

    def __init__(
        self,
        basics: NodeBasics,
        disk: Disk,
        *,
        gossip: GossipEngine,
        moved_devices: MovedDevices,
        records: RecordRules,
        scope: SyncScope,
        subjects: Subjects,
        by_need: Callable[[], SyncByNeed],
        common_wall: Callable[[], int],
        county_ledgers: Callable[[], Iterable[bytes]],
        filter_server: Callable[[], FilterServer],
    ) -> None:
        self._registry, self._logs, self._chains = basics.registry, basics.logs, basics.chains
        self._links, self._ledgers = basics.links, basics.ledgers
        self._gossip, self._moved_devices, self._records = gossip, moved_devices, records
        self._scope, self._subjects, self._by_need = scope, subjects, by_need
        self._common_wall, self._county_ledgers = common_wall, county_ledgers
        self._filter_server = filter_server
        self._disk = disk
        self._announced: dict[bytes, dict[LogKey, int]] = {}
        """By peer that leaves logs out: what it was told last."""
        self._opened: dict[bytes, _Opened] = {}
        self._opened_to: dict[str, set[bytes]] = {}
        """Those patients by each place that may or could read; under "" those with a withdrawal."""
        self._changed: dict[bytes, None] | None = None
        """At a county that writes drives: the patients to look at for the next one."""
        self._listed_keys: dict[str, bytes | None] = {}
        """The facilities' keys when their drives were last here, until a device comes or goes."""
        self._look: dict[bytes, bool] = {}
        """Patients to look at, and whether answers wait for that."""
        self._homes: dict[bytes, str] = {}
        """Places of devices, by their key and by the ``public_key_id`` of their X25519 key."""
        self._homes_of = 0
        """How many logs there were then."""
        self._listed_places: dict[bytes, str] = {}
        """By ``public_key_id``, as the county listed them at ``_listed_ms``."""
        self._listed_ms = 0
        self._walked = 0
        """Steps of all walks so far."""
        self._list_at = Instant(0)
        self._look_at: Instant | None = None
        self._announce_at: Instant | None = None
        self._walk_at: Instant | None = None

    def __len__(self) -> int:
        return len(self._opened)

    @property
    def deadline(self) -> Instant | None:
        """When to go on; never while nobody leaves anything out."""
        return (
            earliest_deadline(self._look_at, self._announce_at, self._walk_at)
            if self._is_needed
            else None
        )

    @property
    def _is_needed(self) -> bool:
        return bool(self._announced) or self._changed is not None

    @property
    def _now(self) -> int:
        return self._common_wall()

    # --- what happens -----------------------------------------------------------------------

    def leaves_out(self, effects: StepEffects, announced: LeavesOut) -> None:
        """A peer says what it follows."""
        if announced.peer is not None and (announced.authors or announced.peer in self._announced):
            self.begin(effects, announced.peer)

    def begin(self, effects: StepEffects, peer: bytes) -> None:
        """Tell ``peer`` from now on which other logs concern it."""
        if self._filter_server().is_by_need(peer):
            return
        self._announced.setdefault(peer, {})
        self._walk_at = self._walk_at or effects.now
        self._announce_at = earliest_deadline(self._announce_at, Instant(effects.now + ANNOUNCE_MS))

    def end(self, effects: StepEffects, peer: bytes) -> None:
        """Tell ``peer`` of no further logs: it is sent single entries."""
        if self._announced.get(peer):
            effects.send(peer, opened_page({}), control=True)
        self.peer_down(effects, peer)

    def peer_down(self, effects: StepEffects, peer: bytes) -> None:
        """Its next channel starts from nothing."""
        self._announced.pop(peer, None)
        if (
            not self._is_needed
        ):  # nothing is noted from here on, so the next peer needs a first walk
            self._walked, self._walk_at = 0, None

    def grew(self, effects: StepEffects, grown: Iterable[Grew]) -> None:
        """Entries are durable: look again at the patients that they are about."""
        for grew in grown:
            for log_key, seq, _ in grew.entries:
                entry = self._logs.entry(log_key, seq)
                self._moved_devices.stored(effects, entry)
                if entry is not None and entry.kind in self._registry.calling:
                    self._note_call(effects, entry)
                if (
                    entry is not None
                    and entry.kind == COUNTY_REQUEST
                    and log_key.author in self._links
                ):
                    self.begin(effects, log_key.author)  # it may not have left anything out yet
                if seq == 0 or (entry and entry.kind in (_REVOKE, ADMIT)):  # the list of places
                    self._list_at, self._listed_keys = effects.now, {}
                    self._filter_server().list_soon(effects)
                    self._announce_at = earliest_deadline(
                        self._announce_at, Instant(effects.now + ANNOUNCE_MS)
                    )
                if entry is not None and entry.kind in _OF_KEYS and self._is_needed:
                    self._note(self._opened, is_awaited=False)
                if entry is None or not entry.envelope.subject or not self._is_needed:
                    continue
                kinds = self._registry.opening, self._registry.ending
                if entry.envelope.subject in self._opened or any(entry.kind in e for e in kinds):
                    self._note([entry.envelope.subject], is_awaited=True)
                    if self._changed is not None and len(self._changed) < PATIENTS_MAX:
                        self._changed[entry.envelope.subject] = None
        if self._look:
            self._look_at = self._look_at or Instant(effects.now + LOOK_MS)
        self.settle(effects)

    def forget_places(self, effects: StepEffects) -> None:
        """Work out again who needs which logs, after a device has joined or left a clinic."""
        self._homes, self._homes_of = {}, 0
        self._list_at, self._listed_keys = effects.now, {}
        self._note(list(self._opened), is_awaited=True)
        if self._changed is not None:
            self._changed |= dict.fromkeys(islice(self._opened, PATIENTS_MAX - len(self._changed)))
        self._look_at = self._announce_at = effects.now

    def settle(self, effects: StepEffects) -> None:
        """Logs or a peer's marks have come: note which asks are answered, and pass that on."""
        for peer, marks in self._gossip.scopes.opened.items() if self._scope.limited else ():
            if self._scope.settle(effects, self._moved_devices.peer(peer), marks):
                self._announce_at = effects.now

    def on_deadline(self, effects: StepEffects) -> None:
        """Walk, look and tell, a little of each."""
        if not self._is_needed:
            return
        if effects.due(self._walk_at):
            self._walk(effects)
        if effects.due(self._look_at):
            for patient in list(self._look)[:LOOK_PATIENTS]:
                del self._look[patient]
                if self._consider(patient):
                    self._announce_at = earliest_deadline(
                        self._announce_at, Instant(effects.now + ANNOUNCE_MS)
                    )
            self._look_at = Instant(effects.now + LOOK_MS) if self._look else None
        if effects.due(self._announce_at):
            self._announce_at = Instant(effects.now + RETELL_MS)
            if self._announced:
                self._announce_all(effects)
            if effects.due(self._list_at):
                self._list_at = Instant(effects.now + RETELL_MS)
                self._filter_server().list_places(effects)

    def _walk(self, effects: StepEffects) -> None:
        """Look at a 256th of the patients."""
        is_first = self._walked < 256
        for _ in range(FIRST_WALK_STEPS if is_first else 1):
            self._note(self._share(bytes([self._walked % 256])), is_awaited=is_first)
            self._walked += 1
            if len(self._look) >= LOOK_PATIENTS or self._walked == 256:
                break
        pause = LOOK_MS if is_first else WALK_MS
        self._walk_at = Instant(effects.now + (pause if self._walked % 256 else WALK_PAUSE_MS))
        if self._look:
            self._look_at = self._look_at or effects.now

    def _share(self, first: bytes) -> list[bytes]:
        """The patients that may concern another place, of those that begin with ``first``."""
        state = self._ledgers.overlay.state()
        known = (each for each in self._opened if each.startswith(first))
        return [*self._strangers(state, first), *known]

    def _note(self, patients: Iterable[bytes], *, is_awaited: bool) -> None:
        """They are to be looked at, as far as there is room."""
        for patient in islice(patients, max(0, PATIENTS_MAX - len(self._look))):
            self._look[patient] = is_awaited or self._look.get(patient, False)

    def look_at_all(self) -> Iterator[None]:
        """Walk now, for a drive; yields after each step."""
        is_small = sum(log.next_seq for log in self._logs) <= AT_ONCE_MAX
        for first in [b""] if is_small else (bytes([number]) for number in range(256)):
            for patient in dict.fromkeys(self._share(first)):
                self._consider(patient)
            yield

    def look_for(self, places: Collection[str]) -> Iterator[None]:
        """Bring up to date what concerns these places, for a drive; yields after each step.

        A county walks only for its first drive. From then on it keeps up as it does for a line.
        """
        changed = self._changed
        if self._scope.is_county:
            self._changed, self._walk_at = {}, self._walk_at or Instant(0)
        if changed is None or len(changed) == PATIENTS_MAX:
            yield from self.look_at_all() if places or self._changed is not None else ()
            return
        for patient in sorted({*changed, *self._concerning(places)}):  # permissions end by date
            self._consider(patient)
            yield

    def _concerning(self, wanted: Collection[str]) -> set[bytes]:
        """The patients that are or were open to these places."""
        return set().union(*(each for at in wanted for each in _within(at, self._opened_to)))

    def note_for_drive(self, effects: StepEffects, present: Iterable[str]) -> None:
        """Do now what a line waits for: note late sources, and write the list of places."""
        state = self._ledgers.overlay.state()
        self.note_late_sources(effects)
        keys = {
            at: self._records.facility_key(state, at) for at in (self._scope.own_place, *present)
        }
        if not keys.items() <= self._listed_keys.items():
            self._filter_server().list_places(effects)
            self._listed_keys |= keys

    # --- entries that are addressed to a place ----------------------------------------------

    def _note_call(self, effects: StepEffects, entry: Entry) -> None:
        """Keep the day on which the entry's author, and those before it, addressed that place."""
        start, to = entry.id, self._registry.addressee(entry)
        day = max(0, entry.envelope.wall) // DAY_MS
        self._note_joint(effects, entry, day)
        if isinstance(to, bytes) and (place := self._one_way_to(entry, to)):
            self._note_day(effects, ONE_WAY + entry.author + place.encode(), day)
            return
        if isinstance(to, bytes):  # an entry or an unknown device hears of the author
            self._filter_server().answered(entry.author, to)
            place = self._opened_at(to)
            start, to = (start, place) if place else (to, self._opened_at(entry.author))
        if to:
            self._note_sources(effects, start, to, day)

    def _note_joint(self, effects: StepEffects, entry: Entry, day: int) -> None:
        """Each place that has a part in a joint step needs the logs that the step rests on."""
        registry = self._registry
        if entry.kind not in registry.joint:
            return
        named = islice(self._earlier([entry.id]), 1 + len(entry.envelope.refs))
        steps = [step for _, step in named if step is not None]
        places = {*(self._opened_at(e.author) for e in steps), *map(registry.called, steps)}
        for place in sorted(places - {""}):
            self._note_sources(effects, entry.id, place, day)

    def _one_way_to(self, entry: Entry, answered: bytes) -> str:
        """The place of an entry that the author knew only by the county's answer; or empty."""
        kind = self._registry.find(entry.kind, entry.envelope.kind_version)
        is_one_way = (
            kind is not None and kind.concerns.one_way and answered not in entry.envelope.refs
        )
        at = self._logs.place(answered) if is_one_way else None
        return self._opened_at(at[0].author) if at else ""

    def contradicted(self, effects: StepEffects, pairs: Iterable[tuple[bytes, ...]]) -> None:
        """Two entries contradict each other: the place of each gets what the other rests on."""
        for pair in pairs:
            found = [self._logs.place(name) for name in pair]
            places = [self._opened_at(each[0].author) if each else "" for each in found]
            for name, place in zip(pair, reversed(places), strict=True) if _apart(*places) else ():
                self._note_sources(effects, name, place, self._now // DAY_MS)

    def _opened_at(self, device: bytes) -> str:
        """The place of a device, without working out the state; or empty."""
        logs = self._logs
        opening = next((logs.entry(each.key, 0) for each in logs.of_author(device)), None)
        known = self._moved_devices.author(opening)
        return known.place if known else ""

    def _rests_on(self, starts: Iterable[bytes]) -> dict[bytes, None]:
        """The authors of entries and of what they refer to, directly or not; else the name."""
        return {entry.author if entry else name: None for name, entry in self._earlier(starts)}

    def _earlier(self, starts: Iterable[bytes]) -> Iterator[tuple[bytes, Entry | None]]:
        """These entries and what they refer to, directly or not, each by name if it is here."""
        names = [*starts]
        for name in islice(names, RESTS_ON_MAX):
            try:
                entry = self._logs.find(name)
            except OutOfReach:  # noted as if it had not come: `note_late_sources` goes on from it
                entry = None
            yield name, entry
            names += [ref for ref in entry.envelope.refs if ref not in names] if entry else ()

    def _note_sources(self, effects: StepEffects, start: bytes, place: str, day: int) -> None:
        """Note that ``place`` needs the logs of an entry and of what it rests on."""
        for source in self._rests_on([start]):
            self._note_day(effects, CALLED + source + place.encode(), day)

    def _note_day(self, effects: StepEffects, key: bytes, day: int) -> None:
        if day.to_bytes(8) > (self._disk.get(Space.LOCAL, key) or b""):
            self._disk.stage(Space.LOCAL, key, day.to_bytes(8))
            effects.staged = True
            self._announce_at = earliest_deadline(
                self._announce_at, Instant(effects.now + ANNOUNCE_MS)
            )

    def note_late_sources(self, effects: StepEffects) -> None:
        """Go on from the entries that were rested on before they came."""
        for key, day in list(rows_under(self._disk, Space.LOCAL, CALLED)):
            with suppress(OutOfReach):
                if self._logs.find(key[:32]) is not None:
                    self._disk.stage(Space.LOCAL, CALLED + key, None)
                    self._note_sources(effects, key[:32], key[32:].decode(), int.from_bytes(day))
                    effects.staged = True

    def _calls(self, wanted: Collection[str] | None) -> Iterator[tuple[str, str]]:
        """Each place, with another whose logs it needs because of a call within a year."""
        state = self._ledgers.overlay.state()
        oldest = self._now // DAY_MS - CALLED_DAYS
        for prefix in (CALLED, ONE_WAY):
            for key, day in rows_under(self._disk, Space.LOCAL, prefix):
                to = self._moved_devices.forwarded(key[32:].decode())
                ends = to, self.home(key[:32])
                if wanted is not None and not any(
                    place_covers(at, e) for at in wanted for e in ends
                ):
                    continue
                by = member(state, key[:32]) if int.from_bytes(day, "big") >= oldest else None
                if by and not is_for_all(by.roles) and _apart(by.place, to):
                    yield to, by.place
                    if prefix == CALLED:
                        yield by.place, to

    def _linked(self) -> Iterator[tuple[str, str]]:
        """The same for the places that only the state connects (a type's ``links``)."""
        state, since_ms = self._ledgers.overlay.state(), self._now - CALLED_DAYS * DAY_MS
        for one, other in self._registry.linked_places(state, since_ms):
            if _apart(one, other):
                yield from ((one, other), (other, one))

    # --- one patient ------------------------------------------------------------------------

    def _strangers(self, state: Readable, first: bytes) -> Iterator[bytes]:
        """Subjects that begin with ``first``, ever open at two places or with a withdrawal."""
        yield from self._records.withdrawn(state, first)
        yield from self.shared(state, first)

    def shared(self, state: Readable, first: bytes) -> Iterator[bytes]:
        """Subjects that begin with ``first``, and were ever open at two places."""
        home: dict[bytes, str] = {}  # by a visitor's card, a place opens a record to itself
        for opening in self._registry.openings(state, first, self._now):
            for place in filter(None, (self.place_of(state, e) for e in (opening.by, opening.to))):
                if place != home.setdefault(opening.patient, place):
                    yield opening.patient

    def _consider(self, patient: bytes) -> bool:
        """Find out to whom the record is open, and who wrote it; whether that has changed."""
        state = self._ledgers.overlay.state()
        if next(self._strangers(state, patient), None) is None:
            return self._forget(patient)  # nearly all never were
        before, found = self._opened.get(patient), self._found(state, patient)
        if len(self._opened) < PATIENTS_MAX or before:
            self._forget(patient)
            self._opened[patient] = found
            for place in found.places:
                self._opened_to.setdefault(place, set()).add(patient)
        return found != before

    def _forget(self, patient: bytes) -> bool:
        """Whether the record was known as open to another place."""
        before = self._opened.pop(patient, None)
        for place in before.places if before else ():
            self._opened_to[place].discard(patient)
            if not self._opened_to[place]:
                del self._opened_to[place]
        return before is not None

    def _found(self, state: Readable, patient: bytes) -> _Opened:
        to, once = self.readers(state, patient)
        requested, visited = (
            requested_sources(state, patient, self._now),
            self._requesting_places(state, patient),
        )
        to, once = to - visited, once - visited
        begun, written, ended = dict[LogKey, int](), {}, {}
        for log_key, seq, kind in self._subjects.places(patient):
            if self.home(log_key.author) not in visited:
                begun.setdefault(log_key, seq)
            written[log_key] = seq + 1
            if kind in self._registry.ending:
                ended[log_key] = seq + 1
        if requested is not None:
            # What withdraws a paper need not name it, so these logs are needed to their ends.
            for log_key in self._logs_of(
                [*(each.author for each in written), *self._rests_on(requested)]
            ):
                if end := self._logs.next_seq(log_key):
                    written[log_key] = end
        lost = (self.place_of(state, key) for key in self._records.lost_readers(state, patient))
        return _Opened(
            tuple(sorted(to)),
            tuple(sorted(once - to)),
            tuple(sorted({*(self.home(log_key.author) for log_key in written), *lost} - {""})),
            tuple(written.items()),
            tuple(ended.items()),
            tuple(begun.items()) if any(self._records.withdrawn(state, patient)) else (),
            self._answering(state, patient),
        )

    def _answering(self, state: Readable, patient: bytes) -> tuple[str, ...]:
        openings = self._registry.openings(state, patient, None)
        return tuple(sorted({self.place_of(state, e.to) for e in openings if e.may_answer} - {""}))

    def _requesting_places(self, state: Readable, patient: bytes) -> set[str]:
        """The places that get a patient's record as an answer, and have not asked for logs."""
        return {
            place
            for place in self._records.visited(state, patient)
            if not has_requested(state, patient, place, self._now)
        }

    def _logs_of(self, sources: Iterable[bytes]) -> Iterator[LogKey]:
        """The logs of the places of these devices, or of entries that are out of reach."""
        logs = self._logs
        devices = {at[0].author if (at := logs.place(each)) else each for each in sources}
        yield from self._filter_server().logs_at(sorted({*map(self.home, devices)} - {""}))
        for device in sorted(devices):  # also those that go everywhere
            yield from (log.key for log in logs.of_author(device) if not is_side_log(log.key))

    def readers(self, state: Readable, patient: bytes) -> tuple[frozenset[str], frozenset[str]]:
        """Places at which somebody may read now; and at which somebody ever could."""
        opened = [
            (self.place_of(state, each.to), each.holds)
            for each in self._registry.openings(state, patient, self._now)
        ]
        may, ever = {place for place, holds in opened if holds}, {place for place, _ in opened}
        return frozenset(may) - {""}, frozenset(ever) - {""}

    def place_of(self, state: Readable, who: str | bytes) -> str:
        """A place, or that of the facility or device whose key this is; or empty."""
        if isinstance(who, str):
            return self._moved_devices.forwarded(who)
        return self.home(who) or self.place_of(
            state, self._records.facility_of(state, who) or self._listed_place(state, who)
        )

    def _listed_place(self, state: Readable, key: bytes) -> str:
        """A village may grant to a neighbour of which it has only the keys in its county's list."""
        if not self._scope.limited:
            return ""
        if self._listed_ms != (listed_ms := last_listed_ms(state)):
            rows = listed(state, self._logs).values()
            self._listed_places = {
                public_key_id(each): row.place for row in rows for each in row.keys
            }
            self._listed_ms = listed_ms
        return self._listed_places.get(key, "")

    @property
    def _known_logs(self) -> int:
        """Grows whenever a device may have become known."""
        return len(self._logs) + self._logs.copies.log_key.next_seq

    def home(self, key: bytes) -> str:
        """The place of the device with this key or ``public_key_id``; or empty."""
        if key not in self._homes and self._homes_of != self._known_logs:
            self._homes_of = self._known_logs
            for device, row in MEMBER_TABLE.scan(self._ledgers.overlay.state()):
                self._homes[device] = self._homes[public_key_id(row.box_key)] = row.place
        return self._homes.get(key, "")

    def addressed(self, place: str) -> list[str]:
        """Where an entry goes that is addressed to ``place``: if no device is there, within it."""
        if not place or place in (known := self._filter_server().all_places()):
            return [place] if place else []
        place = self._moved_devices.forwarded(place)
        return [each for each in known if place_covers(place, each)] or [place]

    # --- telling ----------------------------------------------------------------------------

    def concerns(self, places: Collection[str] | None = None) -> Concerns:
        """What the patients looked at, and the addressed entries, come to; for all, or these."""
        patients = list(self._opened) if places is None else []
        if places:
            patients = sorted(self._concerning(places) | self._opened_to.get("", set()))
        rules = (
            kinds_for_edition(self._registry, self._ledgers.home.chain.rules)
            if self._ledgers.home
            else self._registry
        )
        knows_all = rules is not None and rules.opening >= self._registry.opening
        found = Concerns(knows_all and len(self._opened) < PATIENTS_MAX)
        for each in map(self._opened.__getitem__, patients):
            for place in each.to:
                others = {*each.answering} - {place}
                found.written_at.setdefault(place, set()).update(each.written_at, others)
                _extend(found.written_in.setdefault(place, {}), each.written_in)
            for place in each.once:
                _extend(found.ended_in.setdefault(place, {}), each.ended_in)
            if each.withdrawn_from:
                found.withdrawn.append(each)
        for place, other in (*self._calls(places), *self._linked()):
            found.written_at.setdefault(place, set()).add(other)
        return found

    def told(self, peer: bytes) -> Iterable[LogKey]:
        """The logs of other places that ``peer`` was last told to follow."""
        return self._announced.get(peer, ())

    def owes_announcement(self, peer: bytes, now: Instant) -> bool:
        """Whether ``peer`` may be about to be told of further logs."""
        is_soon = self._announce_at is not None and self._announce_at <= now + ANNOUNCE_MS
        return peer in self._announced and (
            is_soon or self._walked < 256 or any(self._look.values())
        )

    def marks(
        self,
        concerns: Concerns,
        place: str,
        has: Callable[[LogKey], int],
        *also: str,
        named: Iterable[tuple[LogKey, int]] = (),
        with_copy_logs: bool = False,
    ) -> dict[LogKey, int]:
        """The logs that concern ``place``, which ``has`` each so far; and those of ``also``."""
        places = {*also}.union(*_within(place, concerns.written_at))
        marks = dict(named)
        for ends in _within(place, concerns.ended_in):  # 0: it has not said yet
            _extend(
                marks, ((log_key, 1) for log_key, end in ends.items() if 0 < has(log_key) < end)
            )
        for each in concerns.withdrawn:
            holds = any(has(log_key) > seq for log_key, seq in each.withdrawn_from)
            if holds and any(has(log_key) < end for log_key, end in each.ended_in):
                places.update(each.written_at)
        _extend(marks, ((log_key, 1) for log_key in self._filter_server().logs_at(sorted(places))))
        for ends in _within(place, concerns.written_in):
            _extend(marks, ends.items())
        if not with_copy_logs:  # a ledger before edition 12 would warn of their types
            marks = {e: end for e, end in marks.items() if not self._is_others_copy_log(e, place)}
        return self._with_own_ends(marks, place, is_whole=concerns.is_whole)

    def _with_own_ends(
        self, marks: dict[LogKey, int], place: str, *, is_whole: bool
    ) -> dict[LogKey, int]:
        """One page of marks; for a place's own logs they say how far all is told."""
        scope, is_whole = self._scope, is_whole and len(marks) <= PAGE_LOGS_MAX
        for log_key in [
            log_key for log_key in marks if place_covers(place, self.home(log_key.author))
        ]:
            sure = min(marks[log_key], scope.answered(log_key)) if scope.limited else marks[log_key]
            marks[log_key] = max(1, sure) if is_whole else 1
        return dict(sorted(marks.items())[:PAGE_LOGS_MAX])

    def _is_others_copy_log(self, log_key: LogKey, place: str) -> bool:
        return is_copy_log(log_key) and not place_covers(place, self.home(log_key.author))

    def _marks_for(
        self, peer: bytes, place: str, concerns: Concerns, *, is_validator: bool
    ) -> dict[LogKey, int]:
        own = self._scope.own_place
        has, is_near = partial(self._gossip.peer_next_seq, peer), is_validator or place == own
        named = self._by_need().unordered() if self._by_need().is_on else self._scope.named
        is_village = not self._scope.is_county
        marks = self.marks(
            concerns,
            place,
            has,
            *([own] if is_validator else []),  # a seat has to order what we write
            named=named.items() if is_near else (),
            with_copy_logs=is_village,
        )
        if place == own:
            return marks | self._by_need().marks_until_move_is_known(peer)
        if is_village and (mark := self._by_need().own_mark(peer, is_validator=is_validator)):
            marks |= {log_key: mark for log_key in marks if self.home(log_key.author) == own}
        return marks

    def _announce_all(self, effects: StepEffects) -> None:
        """Tell each peer the logs that concern it, if they are not what it was told."""
        self.note_late_sources(effects)
        concerns = self.concerns()
        if self._walked < 256 or any(self._look.values()):
            concerns.is_whole, self._announce_at = False, Instant(effects.now + ANNOUNCE_MS)
        epochs = filter(None, map(self._chains.epoch, self._county_ledgers()))
        validators = {validator for epoch in epochs for validator in validator_keys(epoch)}
        for peer, before in self._announced.items():
            device = self._moved_devices.peer(peer)
            if device is None or not device.place:
                continue
            has = partial(self._gossip.peer_next_seq, peer)
            now = self._marks_for(peer, device.place, concerns, is_validator=peer in validators)
            # A page can be lost, so one that is not acted on is said again each minute.
            is_behind = (has(log_key) < self._logs.next_seq(log_key) for log_key in now)
            if now != before or (effects.due(self._list_at) and any(is_behind)):
                self._announced[peer] = now
                effects.send(peer, opened_page(now), control=True)
                self._filter_server().show(effects, peer, now)


def _extend(ends: dict[LogKey, int], more: Iterable[tuple[LogKey, int]]) -> None:
    ends.update((log_key, max(end, ends.get(log_key, 0))) for log_key, end in more)


def _within[ValueT](place: str, rows: Mapping[str, ValueT]) -> list[ValueT]:
    """Rows of the places that lie in ``place``."""
    return [row for other, row in rows.items() if place_covers(place, other)]


def _apart(one: str, other: str) -> bool:
    """Whether these are two places; empty is none."""
    return bool(one and other) and one != other
