"""What a node holds: everything, or its own place and what that needs.

A village that syncs with its county over 30 kbit/s has no use for the logs of fifty other villages.
With the setting ``mesh.hold`` a node fetches, beside its own log, those of devices of that place;
of those who oversee it (authority, county, regulator), because they appoint, anchor and recall; of
insurers; of the seats of its ledger; and whatever a block that it follows orders. Of every other
log it holds the first entry, which says whose it is. Urgent entries come all the same
(``replica/county_sync/urgent_entries.py``).

Whoever sends a patient here opens its records to this place, so the logs of the sender's place come
too: a referral travels ahead to everybody, as urgent entries do, and names the receiver. Of what
was opened to this place otherwise, the peers tell that hold it (``shared_logs.py``).

Rule: a scope decides what is *asked for*, and nothing else: what comes is kept, what is held is
told, and receipts count what peers themselves say they hold. Peers are told what is left out
(``gossip/scopes.py``). A county's own devices hold all. So a scope may be widened at any time, and
what is missing is fetched from then on.

With ``mesh.own_part`` it is not even told of the other logs (``filters.py``). That is how a new
clinic or pharmacy begins, with the place of its credential; while it knows no county, nobody could
send it a visitor's record, so it holds what its neighbours hold.

Once a county sends such a village single entries, it follows other places' logs only while that
county is out of reach (``replica/county_sync/copies/need_mode.py``).
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from typing import TYPE_CHECKING, Final

from p2pmed.gossip.scopes import NO_END
from p2pmed.gossip.sources import REQUEST_FIRST, REQUEST_NOTHING
from p2pmed.identity.credentials import place_covers
from p2pmed.kinds.registry import Member, Registry
from p2pmed.ledger.author_log import is_anchor_log, is_copy_log
from p2pmed.ledger.intake import Intake
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.state import Readable
from p2pmed.ledger.transaction import LogKey
from p2pmed.mesh.membership import MEMBER_TABLE
from p2pmed.replica.county_sync.anchors.anchor_tracker import COUNTY_ROLES, AnchorWatch
from p2pmed.replica.county_sync.moved_devices import MovedDevices
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.identity import NodeIdentity
from p2pmed.replica.membership.mesh_founding import MeshPolicy
from p2pmed.replica.network.authentication import CredentialVerifier
from p2pmed.world import Disk, Space

if TYPE_CHECKING:
    from p2pmed.replica.county_sync.copies.need_mode import SyncByNeed
    from p2pmed.replica.county_sync.urgent_entries import UrgentEntries
    from p2pmed.replica.county_sync.whole_logs.shared_logs import SharedLogs


EVERYWHERE: Final = frozenset({"authority", "regulator", "county"})
"""Roles whose logs everybody holds: control goes everywhere."""
HELD_BY_ALL: Final = EVERYWHERE | {"insurer"}
"""An insurer's log has the products, decisions and payments of places that it is not at."""
VILLAGE_ROLES: Final = frozenset({"clinic", "pharmacy"})
_ANSWERED: Final = b"answered."
"""In ``Space.LOCAL``, before a log of this place: the seq (8) below which its asks are answered."""


def is_for_all(roles: Collection[str]) -> bool:
    """Whether every village's own part has the logs of a device with these roles.

    A manufacturer's are among them, or no pack that it made could be received.
    """
    supplies = "manufacturer" in roles and VILLAGE_ROLES.isdisjoint(roles)
    return supplies or not HELD_BY_ALL.isdisjoint(roles)


class SyncScope:
    """The scope of one node."""

    def __init__(
        self,
        identity: NodeIdentity,
        disk: Disk,
        *,
        intake: Intake,
        links: Mapping[bytes, tuple[bytes, ...]],
        logs: AuthorLogs,
        me: bytes,
        moved_devices: MovedDevices,
        policy: MeshPolicy,
        registry: Registry,
        trust: CredentialVerifier,
        watches: Mapping[bytes, AnchorWatch],
        by_need: Callable[[], SyncByNeed],
        is_opened: Callable[[LogKey], bool],
        places_sent: Callable[[bytes], Iterable[str]],
        seats: Callable[[], Collection[bytes]],
        shared_logs: Callable[[], SharedLogs],
        state: Callable[[], Readable],
        urgent: Callable[[], UrgentEntries],
    ) -> None:
        self._intake, self._links, self._logs, self._me = intake, links, logs, me
        self._moved_devices, self._policy, self._registry = moved_devices, policy, registry
        self._trust, self._watches, self._by_need = trust, watches, by_need
        self._is_opened, self._places_sent, self._county_servers = is_opened, places_sent, seats
        self._shared_logs, self._state, self._urgent = shared_logs, state, urgent
        self._enrolled = trust.opener(identity.chain, me)
        self._disk = disk
        self._places: dict[LogKey, str | None] = {}
        """Logs whose first entry was looked at, and their place; ``None``: they go everywhere."""
        self._referrers_of: tuple[int, int] = (-1, 0)
        """How many urgent entries and logs had come when those were looked for."""
        self._referrers: tuple[str, ...] = ()
        """Places that sent patients here."""
        self.named: dict[LogKey, int] = {}
        """The marks that were reached last: neighbours without a road to the county need them."""
        self._named_by = b""
        self.locate()

    def locate(self) -> None:
        """Work out this device's place and what it holds: at the start, and after any move."""
        self._places.clear()
        me, hold = self._moved_devices.placed(self._me, self._enrolled), self._policy.hold
        self.roles, self.own_place = (me.roles, me.place) if me else ((), "")
        self.is_village = bool(self.own_place) and VILLAGE_ROLES.issuperset(self.roles)
        self.is_county = not COUNTY_ROLES.isdisjoint(self.roles)
        hold = hold or (self.own_place if self._policy.own_part and self.is_village else "")
        self.place = "" if self.is_county else hold
        """Empty if it holds everything."""

    @property
    def limited(self) -> bool:
        """Whether it leaves anything out."""
        return bool(self.place)

    @property
    def has_county(self) -> bool:
        """Whether a county's ledger is known here, or the settings name the place to hold."""
        return bool(self._watches or self._policy.hold)

    @property
    def held(self) -> str:
        """The place to which it keeps now; empty while it holds all that it meets."""
        return self.place if self.has_county else ""

    def counties(self) -> list[bytes]:
        """The connected peers that speak for a county or hospital."""
        roles = self._trust.roles_of
        return [p for p, chain in self._links.items() if COUNTY_ROLES & {*roles(chain)}]

    def is_served(self, peer: bytes) -> bool:
        """Whether this node is a county's, and ``peer`` is not connected as one of the county's."""
        return self.is_county and peer not in self.counties()

    def follows(self, patient: bytes) -> bool:
        """Whether peers send here what is written about ``patient``: the record is open here."""
        return any(place_covers(self.own_place, place) for place in self.readers(patient)[0])

    def readers(self, patient: bytes) -> tuple[frozenset[str], frozenset[str]]:
        """The places known here at which somebody may read a patient; and ever could."""
        return self._shared_logs().readers(self._state(), patient)

    def was_ever_open(self, patient: bytes) -> bool:
        """Whether somebody at a place that this device holds may read a patient, or ever could."""
        _, ever = self.readers(patient)
        return any(
            place_covers(at, place) for at in (self.place, self.own_place) if at for place in ever
        )

    def without_entries_of(self, patients: Collection[bytes]) -> set[str]:
        """The villages that sync by need, and that have had nothing to do with these patients."""
        state = self._state()
        shared, villages = self._shared_logs(), self._by_need().places()
        if self._by_need().is_on:  # it holds no other village's copy log
            members = (row for _, row in MEMBER_TABLE.scan(state))
            villages = {each.place for each in members if VILLAGE_ROLES.issuperset(each.roles)}
            villages -= {shared.home(validator) for validator in self._county_servers()}
        for patient in patients:
            villages -= shared.readers(state, patient)[1]
            villages -= {shared.home(each.author) for each in self._logs.about(patient)}
            villages -= {*self._places_sent(patient)}
        return villages - {self.own_place}

    def holds_whole_logs(self, device: bytes) -> bool:
        """Whether a device of such a village has said that it gets strangers' entries too."""
        return self._by_need().holds_whole_logs(device)

    def has_sharing_ended(self, patient: bytes) -> bool:
        """Whether copies about a patient once came here, and her record is no longer open here.

        The county is not asked about her then: a new grant would come by its list.
        """
        return any(self._logs.copies.about(patient)) and not self.follows(patient)

    def shared_patients(self, first: bytes) -> Iterator[bytes]:
        """The patients that begin with these bytes, and were ever open at another place too."""
        return self._shared_logs().shared(self._state(), first)

    def answered(self, log_key: LogKey) -> int:
        """Below which seq a county has answered a log's asks, and all that it named is here."""
        return int.from_bytes(self._disk.get(Space.LOCAL, _ANSWERED + log_key.to_bytes()) or b"")

    def settle(self, effects: StepEffects, by: Member | None, marks: Mapping[LogKey, int]) -> bool:
        """Note what the marks of ``by`` answer, if the logs reach them; whether that is new."""
        if by is None or (COUNTY_ROLES.isdisjoint(by.roles) and by.place != self.own_place):
            return False
        logs = ((self._logs.author_log(log_key), end) for log_key, end in marks.items())
        if not all(log and (log.frozen or log.next_seq >= end) for log, end in logs):
            return False
        own = (e for e in marks if self._shared_logs().home(e.author) == self.own_place)
        new = [log_key for log_key in own if marks[log_key] > max(1, self.answered(log_key))]
        for log_key in new:
            self._disk.stage(
                Space.LOCAL, _ANSWERED + log_key.to_bytes(), marks[log_key].to_bytes(8)
            )
            effects.staged = True
        is_source = bool(new) or by.box_key == self._named_by or by.place != self.own_place
        if is_source and marks != self.named:
            self.named, self._named_by = dict(marks), by.box_key
            return True
        return bool(new)

    def reaches(self, log_key: LogKey) -> int:
        """Where a log ends with what is on its way to the disk; or what gossip is to do instead."""
        reached = self._intake.reaches(log_key)
        if not self.place or self.holds(log_key):
            return reached
        return REQUEST_NOTHING if reached else REQUEST_FIRST

    def ceiling(self, log_key: LogKey) -> int:
        """The seq below which a log is fetched, if it is."""
        if not self.place or not self._by_need().is_served or self._is_villages(log_key):
            return NO_END
        return self._by_need().ceiling(log_key)

    def _is_villages(self, log_key: LogKey) -> bool:
        """Whether a log is this device's own, a validator's, or a colleague's."""
        if self._is_own_or_servers(log_key):
            return True
        author = self._moved_devices.author(self._logs.entry(log_key, 0))
        return author is not None and place_covers(self.place, author.place)

    def _is_own_or_servers(self, log_key: LogKey) -> bool:
        return log_key.author == self._me or log_key.author in self._county_servers()

    def is_needed(self, log_key: LogKey) -> bool:
        """Whether a log is this device's own, a seat's, or ordered further than it is here."""
        ordered = self._logs.ordered
        if (
            log_key in ordered
            and self._by_need().is_on
            and ordered[log_key] <= self._logs.next_seq(log_key)
        ):
            return self._is_own_or_servers(log_key)
        return self._is_own_or_servers(log_key) or log_key in ordered

    def holds(self, log_key: LogKey) -> bool:
        """Whether more of this log is to be fetched than its first entry."""
        if self._by_need().is_served:
            return self._intake.reaches(log_key) < self.ceiling(log_key)
        if self.is_needed(log_key):
            return True
        if self._policy.own_part and is_anchor_log(log_key):
            return False
        if is_copy_log(log_key) and self._policy.own_part and not self._by_need().is_possible:
            return self._is_villages(log_key)  # this ledger could not execute it
        return self._holds_whole(log_key)

    def _holds_whole(self, log_key: LogKey) -> bool:
        if not self.has_county:
            return True
        if log_key not in self._places:
            opening = self._logs.entry(log_key, 0)
            member = self._moved_devices.author(opening)
            if member is None:
                return False
            control = not HELD_BY_ALL.isdisjoint(member.roles)
            if self._policy.own_part:  # of hospitals it is told only of a county's seats
                control = is_for_all(member.roles) or not COUNTY_ROLES.isdisjoint(member.roles)
            self._places[log_key] = None if control else member.place
        place = self._places[log_key]
        if place is None or place_covers(self.place, place) or self._is_opened(log_key):
            return True
        now = self._urgent().came, len(self._logs)
        if self._referrers_of != now:
            self._referrers_of, self._referrers = now, tuple(self._find_referrers())
        return any(place_covers(each, place) for each in self._referrers)

    def _find_referrers(self) -> Iterator[str]:
        """Places whose referrals to this device's place are among the newest urgent entries."""
        for entry in self._urgent().entries():
            called = self._registry.called(entry)
            if not called or not place_covers(called, self.own_place):
                continue
            opening = self._logs.entry(entry.log_key, 0)
            sender = self._moved_devices.author(opening)
            if sender is not None:
                yield sender.place
