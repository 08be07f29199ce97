"""Track when each device last synced its data, and record that in the county server's ledger.

``mesh/news.py`` defines the rows. The gaps that lost and restored devices leave are dated here too.

A validator notes what it sees itself, on a line or a drive, and writes it into its anchor log once
the row is an hour behind. So a connected device costs one renewal an hour, and a silent one none.
It dates a device behind a neighbour by that device's signed statements (``log_ends.py``). A village
notes the same of its own place's devices, and writes no row.

Rule: a time is written only after the ledger has ordered all that the device wrote before it. A
validator that has the row therefore has the entries.
"""

from __future__ import annotations

from collections.abc import Callable, Container, Iterator
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from p2pmed.engine import Instant
from p2pmed.errors import CorruptRow, DecodeError, OutOfReach
from p2pmed.gossip.engine import GossipEngine
from p2pmed.identity.revocation import Revocation
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.roles import CARE_ROLES
from p2pmed.ledger.author_log import AuthorLog, is_side_log
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.epochs import epoch_of
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.state import Readable
from p2pmed.ledger.stored_blocks import newest_time_ms
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.mesh.gap_answers import GapAnswers, LaterWork, gap_answers
from p2pmed.mesh.health import last_report
from p2pmed.mesh.machine import kind_in_edition
from p2pmed.mesh.membership import (
    MEMBER_TABLE,
    ORDERLY,
    all_revocations,
    has_left_in_order,
    is_revoked,
    member,
    revocations_of,
)
from p2pmed.mesh.news import (
    AHEAD_MS,
    DEVICE_NEWS,
    DEVICES_MAX,
    NEWS,
    CountyNews,
    DeviceLastSeen,
    NewsRow,
    is_misdated,
    news_of,
)
from p2pmed.mesh.outcomes import log_end
from p2pmed.mesh.restore_gaps import RESTORE_GAPS, LogGap
from p2pmed.mesh.seats import validator_keys
from p2pmed.replica.basics import NodeBasics
from p2pmed.replica.component import Component
from p2pmed.replica.county_sync.anchors.rounds import AnchorRounds
from p2pmed.replica.county_sync.scope import SyncScope
from p2pmed.replica.county_sync.whole_logs.filters import FilterServer
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.logs.admission import LogAdmission
from p2pmed.replica.logs.local_log import LocalLog
from p2pmed.replica.membership.misdated_restore import (
    first_after,
    first_set_back,
    is_before_all_logs,
)
from p2pmed.values import Value, replace
from p2pmed.wire import codec
from p2pmed.wire.codec import Text, TimeMs, Wire
from p2pmed.world import Disk, Space, World, rows_under

if TYPE_CHECKING:
    from p2pmed.replica import events

LINE_MS: Final = 60_000
"""A line may have been dead for so long before that is noticed."""
RENEW_MS: Final = 3_600_000
LOOK_MS: Final = 60_000
SOON_MS: Final = 1_000
OFFICE_ROLES: Final = frozenset({"county", "authority"})
"""The county's own roles. A device with no other writes only through the county's ledger."""
_SEEN: Final = b"heard from."
"""Key prefix in ``Space.LOCAL``, before a device: the time (8 bytes) for its next row."""
_OWN_GAPS: Final = b"own gaps"
"""Row of ``Space.LOCAL``: the ``LogGap`` of each of this home's latest restores."""
OWN_GAPS_MAX: Final = 16
LEAVE: Final = "mesh.leave"
LAST_MAX: Final = 16
"""A retired device's log may go on so far behind its ``LEAVE``, with reports and audits."""


class LostPeriod(Wire):
    """A period for which the entries of a facility's lost or restored device are missing."""

    place: Text
    since: TimeMs
    until: TimeMs


class DeviceGap(Value):
    """A lost period, with its device and what people have answered about it."""

    period: LostPeriod
    device: bytes
    answers: GapAnswers


def own_gaps_on(disk: Disk) -> tuple[LogGap, ...]:
    """The gaps of a home's own restores, which its ledger may not have yet."""
    with suppress(CorruptRow, DecodeError):  # the ledger has them too, as a rule
        if raw := disk.get(Space.LOCAL, _OWN_GAPS):
            return codec.decode(raw, tuple[LogGap, ...])
    return ()


def note_own_gap(disk: Disk, gap: LogGap) -> None:
    """Stage the gap of a restore, before the node begins."""
    disk.stage(Space.LOCAL, _OWN_GAPS, codec.encode([*own_gaps_on(disk), gap][-OWN_GAPS_MAX:]))


def last_news_from(state: Readable, disk: Disk, device: bytes) -> int:
    """Return the time of a device's last contact with the county's server; 0 if never."""
    row = DEVICE_NEWS.get(state, device) or NewsRow()
    return max(row.time, int.from_bytes(disk.get(Space.LOCAL, _SEEN + device) or b""))


def last_entry_times(
    state: Readable,
    logs: AuthorLogs,
    disk: Disk,
    device: bytes,
    end_of: Callable[[AuthorLog], int] = lambda log: log.next_seq,
) -> tuple[int, int]:
    """Return the timestamps of a device's last transaction and of its block; 0 where unknown.

    ``end_of`` says how many entries of a log to consider.
    """
    last: list[Entry] = []
    for log in logs.of_author(device):
        with suppress(OutOfReach, CorruptRow):
            last += filter(None, [logs.entry(log.key, end - 1)] if (end := end_of(log)) else ())
    if not last:
        return 0, 0
    entry, epoch = max(last, key=lambda each: each.envelope.wall), epoch_of(state)
    with suppress(OutOfReach, CorruptRow):
        run = (epoch.ledger if epoch else b"") + entry.log_key.to_bytes()
        for _, height in disk.scan(
            Space.TIP, run + entry.seq.to_bytes(8), run + b"\xff" * 9, limit=1
        ):
            return entry.envelope.wall, newest_time_ms(disk, run[:32], int.from_bytes(height))
    return entry.envelope.wall, 0


class DeviceNews(Component):
    """Tracks each device's last sync time and whether it is connected.

    It is available as ``core.device_news``.
    """

    def __init__(
        self,
        basics: NodeBasics,
        world: World,
        *,
        admission: LogAdmission,
        anchoring: AnchorRounds,
        filter_server: FilterServer,
        gossip: GossipEngine,
        local_log: LocalLog,
        scope: SyncScope,
        is_placing: Callable[[], bool],
    ) -> None:
        self._me, self._registry, self._logs = basics.me, basics.registry, basics.logs
        self._watches, self._links, self._trust = basics.watches, basics.links, basics.trust
        self._ledgers = basics.ledgers
        self._admission, self._anchoring, self._filter_server = admission, anchoring, filter_server
        self._gossip, self._local_log, self._scope = gossip, local_log, scope
        self._is_placing = is_placing
        self._disk, self._clock = world.disk, world.clock
        self.deadline: Instant | None = None
        self._looked_ms = 0
        self._epoch = b"", 0
        """The ledger and epoch of the last final block that had several validators."""
        self._offset_ms = self._clock.wall_ms() - self._clock.now()
        """The wall clock less the monotonic one, which stands still while the machine sleeps."""
        self._woke = Instant(0), 0
        """When that offset last grew by more than ``LINE_MS``, and by how much."""
        self._caught_up: set[bytes] = set()
        """Connected validators of whose logs nothing was missing at some time since."""
        self._renewed: dict[bytes, int] = {}
        """By device, the time that was last written here: a slow ledger clock may have cut it."""
        self._devices: dict[str, list[bytes]] = {}
        self._devices_of = -1
        """How many logs there were when ``_devices`` was made."""
        self.own_gaps = own_gaps_on(world.disk)
        self._has_gaps: tuple[object, bool] = None, False

    # --- this node ------------------------------------------------------------------------------

    @property
    def is_county(self) -> bool:
        """Whether this node's own state is a county's."""
        home = self._ledgers.home
        return home is not None and home.ledger in self._watches

    def is_current(self) -> bool:
        """Whether this node reaches a quorum of its ledger's validators, and has caught up."""
        home = self._ledgers.home
        if home is None or home.halted:
            return False
        validators = validator_keys(home.epoch)
        new = (each for each in validators if each in self._links and each not in self._caught_up)
        self._caught_up.update([each for each in new if self._has_caught_up_with(each)])
        return (
            sum(each == self._me or each in self._caught_up for each in validators)
            >= home.epoch.quorum
        )

    def _has_caught_up_with(self, peer: bytes) -> bool:
        logs = filter(None, map(self._logs.author_log, self._filter_server.of_counties()))
        growing = (e for e in logs if not e.frozen and not self._trust.is_revoked(e.key.author))
        announced = self._gossip.peer_next_seq
        return self.has_all_of(peer) and all(announced(peer, e.key) <= e.next_seq for e in growing)

    # --- one device -----------------------------------------------------------------------------

    def logs_of(self, device: bytes) -> list[AuthorLog]:
        """List a device's transaction logs, without those that hold only internal bookkeeping.

        Those are its anchor and accounting logs.
        """
        return [log for log in self._logs.of_author(device) if not is_side_log(log.key)]

    def has_all_of(self, device: bytes) -> bool:
        """Whether a device is connected, and all is here that it says it has written."""
        announced = self._gossip.peer_next_seq
        ends = [(announced(device, log.key), log.next_seq) for log in self.logs_of(device)]
        return any(theirs for theirs, _ in ends) and all(theirs <= ours for theirs, ours in ends)

    def is_linked(self, device: bytes) -> bool:
        """Whether a device is connected to this node, or to a validator that is."""
        row = DEVICE_NEWS.get(self._ledgers.overlay.state(), device)
        return device in self._links or (row is not None and row.linked_to in self._links)

    def time_of(self, device: bytes) -> int:
        """The time up to which everything that a device wrote has arrived; 0 if unknown."""
        now = self._clock.wall_ms()
        if device == self._me:
            return now
        received = last_news_from(self._final, self._disk, device)
        return self._dated(device, max(self.time_on_line(device), received))

    def time_on_line(self, device: bytes) -> int:
        """The same by its link alone: 0 unless all is here that it has announced on it."""
        has_all = device in self._links and self.has_all_of(device)
        return self._clock.wall_ms() - LINE_MS if has_all else 0

    @property
    def _final(self) -> Readable:
        home = self._ledgers.home
        return home.chain.state if home else self._ledgers.overlay.state()

    def _counted(self, log: AuthorLog) -> int:
        """How many entries of a log are news: not those that came after a revocation."""
        state = self._ledgers.overlay.state()
        if not log.next_seq or not is_revoked(state, log.key.author):
            return log.next_seq
        if (end := log_end(state, log.key)) is not None:
            return min(end, log.next_seq)
        # The whole log came afterwards, or the rules of that time kept no ends.
        if (last := self._logs.entry(log.key, log.next_seq - 1)) is None:
            return log.next_seq
        verdict = (
            self._ledgers.home and self._ledgers.home.chain.verdict_of(last)
        ) or self._ledgers.overlay.verdict_of(last)
        return 0 if verdict.code == Rejection.AUTHOR_REVOKED else log.next_seq

    def _dated(self, device: bytes, heard_ms: int) -> int:
        state, logs = self._ledgers.overlay.state(), self._logs
        written, arrived = last_entry_times(state, logs, self._disk, device, self._counted)
        return news_of(
            heard_ms=heard_ms,
            written_ms=written,
            arrived_ms=arrived,
            report=last_report(state, device),
            now_ms=self._clock.wall_ms(),
        )

    # --- one place ------------------------------------------------------------------------------

    def devices_at(self, place: str) -> list[bytes]:
        """The keys of a place's devices, revoked ones too."""
        if self._devices_of != len(self._logs) or place not in self._devices:
            self._devices_of, self._devices = len(self._logs), {}
            for device, row in MEMBER_TABLE.scan(self._ledgers.overlay.state()):
                self._devices.setdefault(row.place, []).append(device)
        return self._devices.get(place, [])

    def forget_places(self) -> None:
        """Drop the lists of each place's devices, after one has joined or left a clinic."""
        self._devices = {}

    def keeps_news_of(self, device: bytes) -> bool:
        """Whether this node tracks how up to date a device's log is.

        A county tracks all devices, and a village those of its own facility.
        """
        if self.is_county:
            return True
        place = self._scope.own_place
        row = member(self._ledgers.overlay.state(), device) if place and self._watches else None
        return row is not None and row.place == place

    def absent_colleagues(self) -> list[tuple[int, str]]:
        """List this facility's clinical devices whose data here is over an hour old.

        Each is given as the time up to which its entries have arrived, and its name.
        """
        return self.absent_at(self._scope.own_place) if self._watches else []

    def absent_at(self, place: str, end_ms: int = 0) -> list[tuple[int, str]]:
        """List a facility's absent devices likewise, also in a village without a county.

        Once ``end_ms`` has passed, one that left before it is absent at once.
        """
        found = []
        for device in self.devices_at(place) if place else ():
            if device != self._me and not self._trust.is_revoked(device):
                row = member(self._ledgers.overlay.state(), device)
                is_near = self.is_county and self.is_linked(device)  # its row lags by an hour
                if row and not CARE_ROLES.isdisjoint(row.roles) and not is_near:
                    found.append((self.time_of(device), row.name, device))
        return sorted((at, name) for at, name, e in found if self._is_absent(e, at, end_ms))

    def _is_absent(self, device: bytes, heard_ms: int, end_ms: int) -> bool:
        now = self._clock.wall_ms()
        has_missed_end = heard_ms < end_ms <= now and not self.time_on_line(device)
        return has_missed_end or now - heard_ms > RENEW_MS

    # --- gaps -----------------------------------------------------------------------------------

    @property
    def has_gaps(self) -> bool:
        """Whether any place has a gap that no answer has ended. Each chart of a list asks this."""
        logs = self._logs
        stamp = self._ledgers.overlay.state(), logs.grown, len(logs.ahead)
        if self._has_gaps[0] != stamp:
            self._has_gaps = stamp, any(self.lost_periods(None))
        return self._has_gaps[1]

    def lost_periods(self, places: Container[str] | None) -> Iterator[LostPeriod]:
        """Yield each period in which entries of these facilities' devices may be missing."""
        return (each.period for each in self.gaps(places))

    def gaps(self, places: Container[str] | None, *, ended: bool = False) -> Iterator[DeviceGap]:
        """Yield the gaps of some facilities, or of all; with ``ended`` also the ended ones."""
        state = self._ledgers.overlay.state()
        for device, incarnation, periods in self._losses(places):
            answers = gap_answers(state, device, incarnation)
            if ended or answers.later is not LaterWork.NOTHING:
                yield from (DeviceGap(each, device, answers) for each in periods)

    def _losses(
        self, places: Container[str] | None
    ) -> Iterator[tuple[bytes, bytes, Iterator[LostPeriod]]]:
        """Each revocation and restore: the device, a restore's new log, and what may be lost."""
        state = self._ledgers.overlay.state()

        def place_of(device: bytes) -> str:
            row = member(state, device)
            if row is None or OFFICE_ROLES.issuperset(row.roles):
                return ""
            return row.place if places is None or row.place in places else ""

        for device in dict.fromkeys(each for each, _ in all_revocations(state)):
            if place := place_of(device):
                yield device, b"", self._lost_with(device, place)
        gaps = {self._me + each.incarnation: each for each in self.own_gaps}
        for key, gap in (gaps | dict(RESTORE_GAPS.scan(state))).items():
            if place := place_of(key[:32]):
                yield key[:32], gap.incarnation, self._left_of(gap, key[:32], place)

    def _lost_with(self, device: bytes, place: str) -> Iterator[LostPeriod]:
        """From a lost or stolen device's last news until its revocation."""
        state = self._ledgers.overlay.state()
        names = revocations_of(state, device) if is_revoked(state, device) else ()
        found = [e for n in names if (e := self._logs.ahead.get(n) or self._logs.find_intact(n))]
        if not found or any(each.author == device for each in found):
            return
        until = min(
            self._anchoring.revocation_cutoffs.first_of(each).envelope.wall for each in found
        )
        if self._is_lost(device, found, until):
            yield LostPeriod(place, min(self.time_of(device), until - 1), until)

    def _is_lost(self, device: bytes, revocations: list[Entry], until: int) -> bool:
        state = self._ledgers.overlay.state()
        if gap_answers(state, device).rows:  # a person's word counts, whatever the reason
            return True
        if any(map(self._reports_loss, revocations)):
            # Only a line shows that nothing is missing: the device's own dates may be ahead.
            return last_news_from(self._final, self._disk, device) < until
        if has_left_in_order(state, device) or self.has_left(device):
            return False
        # Before edition 10 people gave an orderly reason for losses too.
        return until - self.time_of(device) > 5 * LINE_MS

    def has_left(self, device: bytes) -> bool:
        """Whether a device's log ends with its leaving the mesh."""
        for log in self.logs_of(device):
            end = log.next_seq
            with suppress(OutOfReach, CorruptRow):
                if any(self._logs.of_kinds(log.key, max(0, end - LAST_MAX), end, [LEAVE])):
                    return True
        return False

    def has_worked(self, device: bytes) -> bool:
        """Whether a device is known to have recorded anything about patients or goods."""
        with suppress(OutOfReach, CorruptRow):  # what cannot be read may be work
            for log in self.logs_of(device):
                kinds = (each.kind for each in self._logs.entries(log.key, 0, log.next_seq))
                if any(map(self._registry.is_work, kinds)):
                    return True
            return False
        return True

    def _reports_loss(self, revocation: Entry) -> bool:
        body = self._registry.body(revocation)
        return not (isinstance(body, Revocation) and body.reason in ORDERLY)

    def _left_of(self, gap: LogGap, device: bytes, place: str) -> Iterator[LostPeriod]:
        """What a restore's gap still is: a log has no holes, so it ends where entries came back."""
        logs = self._logs
        if gap.until <= gap.since:  # one of the two clocks was wrong
            dated = first_after(logs, LogKey(device, gap.incarnation), gap.since)
            if dated is None or not is_before_all_logs(logs, device, gap):
                yield LostPeriod(place, gap.until, dated.envelope.wall if dated else gap.since + 1)
                return
            gap = replace(gap, until=dated.envelope.wall)
        elif dated := first_set_back(logs, device, gap):
            gap = replace(gap, until=dated.envelope.wall)

        def end_of(log: AuthorLog) -> int:
            if is_side_log(log.key) or log.key.incarnation == gap.incarnation:
                return 0
            with suppress(OutOfReach, CorruptRow):
                if (first := logs.entry(log.key, 0)) and first.envelope.wall < gap.until:
                    return self._counted(log)
            return 0

        state, now = self._ledgers.overlay.state(), self._clock.wall_ms()
        written, arrived = last_entry_times(state, logs, self._disk, device, end_of)
        news = news_of(heard_ms=0, written_ms=written, arrived_ms=arrived, report=None, now_ms=now)
        if (since := max(gap.since, news)) < gap.until:
            yield LostPeriod(place, since, gap.until)

    # --- renewing the rows ----------------------------------------------------------------------

    def note_stated(self, effects: StepEffects, device: bytes, time_ms: int) -> None:
        """Record from a device's signed statement that its logs are complete up to ``time_ms``.

        The time is by that device's clock.
        """
        now, report = self._clock.wall_ms(), last_report(self._ledgers.overlay.state(), device)
        if time_ms <= now + AHEAD_MS and not is_misdated(report, now):
            self._note(effects, device, min(time_ms, now))
        self._soon(effects)

    def _note(self, effects: StepEffects, device: bytes, time_ms: int) -> None:
        received = last_news_from(self._final, self._disk, device)
        is_new = (
            time_ms > received or received > self._clock.wall_ms() + AHEAD_MS
        )  # a clock was ahead
        if is_new and not getattr(self._disk, "low", False):
            self._disk.stage(Space.LOCAL, _SEEN + device, time_ms.to_bytes(8))
            effects.staged = True

    def _line_time(self, peer: bytes) -> int:
        """When a connection last worked for certain; it may have died during a suspend."""
        now, before = self._clock.now(), self._offset_ms
        self._offset_ms = self._clock.wall_ms() - now
        if self._offset_ms - before > LINE_MS:
            self._woke = now, self._offset_ms - before
        (woke, slept_ms), time = self._woke, self._ledgers.time.wall_ms() - LINE_MS
        if now - woke > 2 * LINE_MS:
            return time
        received = (now - each.heard_ms_ago for each in self._gossip.peers() if each.peer == peer)
        if next(received, woke) > woke:
            return time
        self.deadline = self.deadline or Instant(now + SOON_MS)
        return time - slept_ms

    def _soon(self, effects: StepEffects) -> None:
        if self.is_county:
            self.deadline = self.deadline or Instant(effects.now + SOON_MS)

    def on_final(self, effects: StepEffects, final: events.BlockFinalized) -> None:
        """Schedule a connection status update if a decided block adds a device or validator."""
        if (home := self._ledgers.home) and len(home.epoch.validators) > 1:
            before, self._epoch = self._epoch, (home.ledger, home.epoch.number)
            if before != self._epoch or any(each.seq == 0 for each in final.entries):
                self._soon(effects)

    def peer_up(self, effects: StepEffects, up: events.LinkUp) -> None:
        """Schedule an update of the device status rows, so other validators see the connection."""
        self._soon(effects)

    def peer_down(self, effects: StepEffects, peer: bytes) -> None:
        """Record up to what time a disconnecting peer's entries have all arrived."""
        self._caught_up.discard(peer)
        if self.has_all_of(peer) and self.keeps_news_of(peer):
            # This node has just ended a revoked device's line itself, so that line was alive.
            is_cut = self._trust.is_revoked(peer)
            self._note(effects, peer, self._line_time(peer) + LINE_MS * is_cut)
        self._soon(effects)

    def on_deadline(self, effects: StepEffects) -> None:
        """Update the devices' last-sync times in the county's ledger, where an update is due.

        A county without connections has no timers that would call this.
        """
        now = self._clock.wall_ms()
        if not effects.due(self.deadline) and abs(now - self._looked_ms) < LOOK_MS:
            return
        self.deadline, self._looked_ms = None, now
        if self._may_write():
            with suppress(OutOfReach, CorruptRow):  # the next look tries again
                self._renew(effects)

    def _may_write(self) -> bool:
        home = self._ledgers.home
        if home is None or home.engine is None or not self.is_county or self._is_placing():
            return False
        is_frozen = self._local_log.frozen or self._local_log.for_anchors().frozen
        if is_frozen or getattr(self._disk, "low", False) or self._trust.is_revoked(self._me):
            return False
        knows_type = kind_in_edition(self._registry, home.chain.rules, NEWS, 1) is not None
        if (
            knows_type
            and not self.is_current()
            and self._links.keys() & {*validator_keys(home.epoch)}
        ):
            self.deadline = Instant(self._clock.now() + SOON_MS)  # it is catching up
        return knows_type and self.is_current()

    def _renew(self, effects: StepEffects) -> None:
        state = self._ledgers.overlay.state()
        seen = {key: int.from_bytes(raw) for key, raw in rows_under(self._disk, Space.LOCAL, _SEEN)}
        ours = (key for key, row in DEVICE_NEWS.scan(state) if row.linked_to == self._me)
        found = [
            self._next_row(device, seen.get(device, 0))
            for device in sorted({*self._links, *seen, *ours})
            if (row := member(state, device)) and not OFFICE_ROLES.issuperset(row.roles)
        ]
        if any(urgency > 1 for _, urgency in found):
            rows = [row for row, urgency in found if urgency][:DEVICES_MAX]
            self._renewed |= {each.device: each.time for each in rows}
            self._admission.write_anchors(effects, (Draft(body=CountyNews(tuple(rows))),))

    def _next_row(self, device: bytes, seen_ms: int) -> tuple[DeviceLastSeen, int]:
        """A device's next row, and its urgency: 2 is due, and 1 goes along with one that is."""
        home = self._ledgers.home
        assert home is not None  # it may write
        row = DEVICE_NEWS.get(self._ledgers.overlay.state(), device) or NewsRow()
        is_linked, now = device in self._links, self._ledgers.time.wall_ms()
        time = (
            self._line_time(device) if is_linked and self.has_all_of(device) else min(seen_ms, now)
        )
        is_ordered = all(home.chain.ordered_next(e.key) >= e.next_seq for e in self.logs_of(device))
        if not is_ordered and not self._trust.is_revoked(device):
            if time - self._dated(device, row.time) >= RENEW_MS:
                self.deadline = Instant(self._clock.now() + LOOK_MS)
            time = 0
        lead = time - max(row.time, self._renewed.get(device, 0))
        if lead >= RENEW_MS // 2:
            lead = min(lead, time - self._dated(device, 0))
        is_changed = row.linked_to == self._me
        if is_linked:
            is_changed = row.linked_to != self._me and row.linked_to not in self._links
        is_news = is_changed and (len(home.epoch.validators) > 1 or not is_linked)
        urgency = 2 if is_news or lead >= RENEW_MS else int(lead >= RENEW_MS // 2)
        return DeviceLastSeen(device, max(0, time), is_linked), urgency
