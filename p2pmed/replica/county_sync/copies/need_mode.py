"""Whether a village syncs by need, and how much of other places' logs it then still fetches.

A village changes over when its ledger has edition 12, which needs all its working devices, and a
county first says that it lists (``copy_server.py``). From then on another place's log is fetched
only as far as one of these needs it:

* a block of the village's own ledger, which a new laptop has to execute;
* a colleague, who holds entries that are not ordered yet;
* a neighbour that has long been without its county, or that writes for this village's ledger.

While no county is in reach, neighbours list for each other, so two places that meet can complete a
referral. Only beside an older one does the village then follow whole logs, as ``scope.py`` says.
Implements ``spec/copies.md``, section 6.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Final

from p2pmed.engine import Instant
from p2pmed.gossip.engine import GossipEngine
from p2pmed.gossip.scopes import NO_END
from p2pmed.identity.credentials import place_covers
from p2pmed.kinds.shown_things import Thing
from p2pmed.ledger.author_log import is_copy_log
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.mesh.colleagues import JOIN
from p2pmed.mesh.copies import TAKE, WANT, EntryWant, entries_taken_by, has_copies
from p2pmed.mesh.machine import kinds_for_edition
from p2pmed.mesh.membership import member
from p2pmed.mesh.questions import QuestionState
from p2pmed.mesh.seats import validator_keys
from p2pmed.replica.basics import NodeBasics
from p2pmed.replica.county_sync.anchors.anchor_tracker import COUNTY_ROLES, VillageBlocks
from p2pmed.replica.county_sync.copies.copy_messages import FROM_NEIGHBOUR, NEIGHBOURS_LIST
from p2pmed.replica.county_sync.moved_devices import MovedDevices
from p2pmed.replica.county_sync.scope import SyncScope
from p2pmed.replica.county_sync.whole_logs.filters import FilterClient, county_servers
from p2pmed.replica.county_sync.whole_logs.shared_logs import SharedLogs
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.membership.mesh_founding import MeshPolicy
from p2pmed.world import Disk, Space

if TYPE_CHECKING:
    from p2pmed.replica.county_sync.sync_times import SyncTimes

ALL_OF_IT: Final = NO_END - 1
"""As a peer's mark for a log of its own place: no county will pass that log's entries on."""
FOR_COUNTY: Final = NO_END - 2
"""The same from a neighbour that lists: it only needs its log carried to the county."""
CARRY_AFTER_MS: Final = 600_000
"""So long one village is without its county, and the other has it, before that one carries
its logs: after a restart of the county they do not come back together."""
ANNEXES_SINCE: Final = 13
"""Every device of a ledger with this edition reads a parcel's annex."""
LISTINGS_TOPIC: Final = "listings"
TAKES_LISTINGS: Final = b""
NEEDS_LOGS: Final = b"\x01"
"""The results of that topic: what a parcel for a place has to have."""
_CHANGED_OVER: Final = b"syncs by need"
"""Empty row of ``Space.LOCAL``: a county has listed for this device."""


def listings_thing() -> Thing:
    """The question which places take listings. A result stands under the name of each."""
    return Thing(topic=LISTINGS_TOPIC)


def _is_vouched(take: Entry) -> bool:
    return any(each.note != FROM_NEIGHBOUR for each in entries_taken_by(take))


class SyncByNeed:
    """``core.by_need``."""

    def __init__(
        self,
        basics: NodeBasics,
        disk: Disk,
        *,
        filter_client: FilterClient,
        gossip: GossipEngine,
        moved_devices: MovedDevices,
        policy: MeshPolicy,
        scope: SyncScope,
        shared_logs: SharedLogs,
        village_blocks: VillageBlocks,
        common_wall: Callable[[], int],
        now: Callable[[], Instant],
        on_begun: Callable[[StepEffects], None],
        sync_times: Callable[[], SyncTimes],
    ) -> None:
        self._registry, self._logs, self._chains = basics.registry, basics.logs, basics.chains
        self._watches, self._links, self._ledgers = basics.watches, basics.links, basics.ledgers
        self._filter_client, self._gossip = filter_client, gossip
        self._moved_devices, self._policy, self._scope = moved_devices, policy, scope
        self._shared_logs, self._village_blocks = shared_logs, village_blocks
        self._common_wall, self._now, self._on_begun = common_wall, now, on_begun
        self._sync_times = sync_times
        self._disk, self._me = disk, basics.me
        self._has_changed_over = disk.get(Space.LOCAL, _CHANGED_OVER) is not None
        self._ledger: tuple[object, bool] = None, False
        """The epoch that was looked at last, and whether its ledger can take copies."""
        self.connected_at = Instant(0)
        """When a county last said on a line that it lists."""

    @property
    def is_wanted(self) -> bool:
        """Whether this device holds only its own part."""
        return self._policy.own_part and self._scope.limited

    @property
    def is_possible(self) -> bool:
        """Whether this device holds only its own part, and its ledger can execute copies."""
        return self.is_wanted and self.can_copy

    @property
    def can_copy(self) -> bool:
        """Whether its ledger can execute copies. A village that holds all takes a parcel's."""
        home = self._ledgers.home
        if not (self.is_wanted or self._scope.is_village):
            return False
        if home is not None and self._ledger[0] is not home.epoch:
            state, rules = home.chain.state, kinds_for_edition(self._registry, home.chain.rules)
            validators = filter(None, (member(state, each) for each in validator_keys(home.epoch)))
            # A hospital that is a validator here orders all that it holds.
            is_villages = all(COUNTY_ROLES.isdisjoint(each.roles) for each in validators)
            is_known = home.chain.height > 0
            self._ledger = home.epoch if is_known else None, has_copies(rules) and is_villages
        return home is None or (self._ledger[1] and home.ledger not in self._watches)

    @property
    def is_on(self) -> bool:
        """Whether a county sends this village single entries, and not whole logs."""
        has_begun = self._has_changed_over or self._logs.copies.log_key.next_seq > 0
        return has_begun and self.is_possible

    def begin(self, effects: StepEffects) -> None:
        """A county lists for this device, by a line or a drive."""
        if not self._has_changed_over:
            self._has_changed_over = effects.staged = True
            self._disk.stage(Space.LOCAL, _CHANGED_OVER, b"")
        self._on_begun(effects)

    @property
    def is_served(self) -> bool:
        """Whether all who could bring this village other places' entries list them."""
        if not self.is_on:
            return False
        answers = self._filter_client.listing_counties()
        if answers or self._sync_times().is_fresh:
            return any(answers) or not answers
        return not any(each.lacks_lists for each in self._filter_client.neighbours.values())

    def places(self, only: str = "") -> set[str]:
        """The places that this device has seen take single entries on a county's word.

        One that holds all takes a parcel's entries too, but only as a neighbour's.
        """
        logs, home = self._logs, self._shared_logs.home
        author_logs = (log.key for log in logs if is_copy_log(log.key))
        return {
            home(e.author)
            for e in author_logs
            if only in ("", home(e.author))
            and any(map(_is_vouched, logs.of_kinds(e, 0, logs.next_seq(e), (TAKE,))))
        }

    def holds_whole_logs(self, device: bytes) -> bool:
        """Whether a device has said so (``holding_notice.py``), and not synced by need since."""
        copy_logs = (log.key for log in self._logs.of_author(device) if is_copy_log(log.key))
        newest = filter(None, map(self._newest_want_or_take, copy_logs))
        last = max(newest, key=lambda each: each.envelope.hlc, default=None)
        return last is not None and self._registry.body(last) == EntryWant((), is_wanted=True)

    def _newest_want_or_take(self, log_key: LogKey) -> Entry | None:
        logs = self._logs
        entries = (logs.entry(log_key, seq) for seq in reversed(range(logs.next_seq(log_key))))
        return next((e for e in entries if e and (e.kind == WANT or _is_vouched(e))), None)

    def look_up_listings(self, lookup: QuestionState, arguments: Sequence[bytes]) -> None:
        """The county's answer to ``listings_thing``."""
        for place, form in sorted(self.parcel_forms().items()):
            lookup.result(place.encode(), form)

    def parcel_forms(self) -> dict[str, bytes]:
        """By place, ``TAKES_LISTINGS`` or ``NEEDS_LOGS``, where its logs and ledgers here show it.

        A new village shows neither while its county's first answer is on the road.
        """
        takers, able, unable, new = self.places(), set[str](), set[str](), set[str]()
        for ledger, _ in self._chains.heads():
            epoch, editions = self._chains.epoch(ledger), self._village_blocks.editions(ledger)
            rules = kinds_for_edition(self._registry, editions[-1][1]) if editions else None
            if epoch is None or rules is None:
                continue
            places = {*map(self._shared_logs.home, validator_keys(epoch))}
            if is_new := rules.edition >= ANNEXES_SINCE:
                new |= places
            (able if is_new and not self._orders_countys_log(ledger) else unable).update(places)
        forms = dict.fromkeys(unable - able, NEEDS_LOGS)  # a place may have had an earlier ledger
        return forms | dict.fromkeys(new & takers, TAKES_LISTINGS)

    def _orders_countys_log(self, ledger: bytes) -> bool:
        """Whether a ledger has taken a county's whole log, as one does that holds everything."""
        validators = county_servers(self._chains, self._watches)
        logs = (log.key for validator in validators for log in self._logs.of_author(validator))
        return any(self._village_blocks.ordered_next(ledger, each) > 1 for each in logs)

    def ceiling(self, log_key: LogKey) -> int:
        """The seq below which a log of another place is fetched while ``is_served``."""
        ends = [
            self._village_blocks.ordered_next(e, log_key) for e in self._filter_client.ledgers()
        ]
        ends.append(self._logs.ordered.get(log_key, 0))  # by a block that is only proposed
        for peer, marks in self._gossip.scopes.opened.items():
            if log_key in marks and peer in self._links:
                ends.append(self._requested_by(peer, log_key, marks[log_key]))
        return max(ends)

    def _requested_by(self, peer: bytes, log_key: LogKey, mark: int) -> int:
        known = self._moved_devices.peer(peer)
        if known is None or not COUNTY_ROLES.isdisjoint(known.roles):
            return 0
        if place_covers(self._scope.place, known.place) or peer in self._ledgers.validators.seats:
            return mark
        is_its_own = self._shared_logs.home(log_key.author) == known.place
        is_due = mark == ALL_OF_IT or (mark == FOR_COUNTY and self._can_carry)
        return NO_END if is_due and is_its_own else 0

    @property
    def _can_carry(self) -> bool:
        return self._sync_times().is_fresh and self._now() >= self.connected_at + CARRY_AFTER_MS

    def own_mark(self, peer: bytes, *, is_validator: bool) -> int:
        """What another place's device is told of this village's logs; 0: it need not fetch them."""
        times = self._sync_times()
        if is_validator or times.is_fresh:
            return ALL_OF_IT if is_validator else 0
        if self._ledgers.versions.get(peer, 1) < NEIGHBOURS_LIST:
            return ALL_OF_IT
        is_long = self._common_wall() - times.received_ms >= CARRY_AFTER_MS
        return FOR_COUNTY if is_long else 0

    def marks_until_move_is_known(self, colleague: bytes) -> dict[LogKey, int]:
        """Ask a colleague to fetch this device's logs, if it lacks the entry that moved it here.

        Without that entry it takes this device for another place's, and would never fetch it.
        """
        if not self._moved_devices.has_moved(self._me):
            return {}
        own_logs = self._logs.of_author(self._me)
        for log in own_logs:
            held = self._gossip.peer_next_seq(colleague, log.key)
            if any(self._logs.of_kinds(log.key, held, log.durable_next, (JOIN,))):
                return {each.key: ALL_OF_IT for each in own_logs}
        return {}

    def unordered(self) -> dict[LogKey, int]:
        """The ends of the logs of which this device holds more than its ledger has ordered."""
        ordered = self._ledgers.overlay.ordered_next
        return {log.key: end for log in self._logs if (end := log.durable_next) > ordered(log.key)}
