"""Replication filters: a village asks for its own part of a county, and peers send it no more.

With ``mesh.hold`` alone a node still learns of every log and ledger in the county. With
``mesh.own_part`` it asks peers outside its village to leave out all that does not concern its
place. Such a peer then tells it of:

=================  ===========================================================================
logs               of the place; of authority, county, regulator, insurers, manufacturers and a
                   county's seats, but no anchor log and no accounts log (``extracts.py``); that
                   its ledgers order; that it holds already; that hold what was opened to the
                   place (``shared_logs.py``)
ledgers            those that it names, and what follows them; those founded at the place; those
                   that decide its holds; of a county's only the founding, for anchors come as
                   proofs (``replica/county_sync/anchors/proofs.py``)
attachments        those that the devices of these logs added
urgent entries     control facts; those of these logs, to the place, or about its patients
=================  ===========================================================================

A village that can take single entries asks by ``OnlyNeeded``. A county that lists for it
(``copy_server.py``) then tells it of no logs but those of its place, and those that it holds or
that its ledgers order.

Rule: this narrows what is *told*, by the receiver's own word, for as long as the channel lasts.
Nothing is believed or executed differently. Byte-exact: ``spec/anchors.md``.

Failure table: a peer that is too old for this tells everything, as with ``mesh.hold`` alone; a
request that was lost is repeated at the peer's next ping.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from itertools import chain, islice
from typing import TYPE_CHECKING, Annotated, Final

import msgspec

from p2pmed.engine import Instant, earliest_deadline
from p2pmed.errors import OutOfReach
from p2pmed.gossip.engine import GossipEngine
from p2pmed.gossip.events import GossipEvent, Grew, Show
from p2pmed.gossip.messages import HEADS_MAX, Have, HaveAt, Ping, Push
from p2pmed.gossip.overlay_messages import Relay
from p2pmed.identity.credentials import place_covers
from p2pmed.ledger.author_log import is_accounts_log, is_anchor_log, is_copy_log, is_side_log
from p2pmed.ledger.block import decode_block_body
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.stored_blocks import StoredBlock
from p2pmed.ledger.transaction import LogKey
from p2pmed.limits import BLOCK_CONTENT_BYTES_MAX
from p2pmed.mesh.county import absorbing_ledger, closed_ledgers
from p2pmed.mesh.invited_devices import is_invited
from p2pmed.mesh.ledger_merge import admitted_ledgers
from p2pmed.mesh.machine import kind_in_edition
from p2pmed.mesh.membership import member
from p2pmed.mesh.places import changes, listed, treating
from p2pmed.mesh.seats import validator_keys
from p2pmed.replica.basics import NodeBasics
from p2pmed.replica.component import Component, MessageType
from p2pmed.replica.county_sync.anchors.anchor_tracker import COUNTY_ROLES
from p2pmed.replica.county_sync.copies.copy_messages import BY_NEED, NEIGHBOURS_LIST
from p2pmed.replica.county_sync.moved_devices import MovedDevices
from p2pmed.replica.county_sync.routing import is_alert
from p2pmed.replica.county_sync.scope import SyncScope, is_for_all
from p2pmed.replica.county_sync.urgent_entries import UrgentEntries, UrgentNames
from p2pmed.replica.county_sync.whole_logs.shared_logs import SharedLogs
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.logs.admission import LogAdmission
from p2pmed.replica.logs.erasure_hooks import RecordRules
from p2pmed.replica.logs.local_log import LocalLog
from p2pmed.replica.membership.mesh_founding import MeshPolicy
from p2pmed.replica.transfer.chains import ChainBlocks, ChainRequest, LedgerChains
from p2pmed.values import MutableStruct, Value, field
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes32, Wire
from p2pmed.world import Disk, Space

if TYPE_CHECKING:
    from p2pmed.replica.county_sync.copies.copy_client import CopyClient
    from p2pmed.replica.county_sync.copies.copy_server import CopyServer
    from p2pmed.replica.county_sync.copies.need_mode import SyncByNeed
    from p2pmed.replica.events import BlockFinalized as FinalBlock
    from p2pmed.replica.events import LinkUp

OWN_PART: Final = 3
"""The channel version from which on these messages may travel."""
NAMED_MAX: Final = 8
"""Ledgers that a village names: its own, and those before, in and after it."""
DECIDING_MAX: Final = 4
LIST_SOON_MS: Final = 1_000
LIST_MS: Final = 60_000
FAR_REQUEST_MS: Final = 900_000
_NEWS: Final = (Ping, Have, HaveAt, Push, Relay, UrgentNames)
"""Messages that tell of logs and ledgers without being asked."""


class OnlyPlace(Wire, tag=22):
    """Tell me only what concerns this place and these ledgers; without a place, everything."""

    place: Annotated[str, msgspec.Meta(max_length=256)]
    ledgers: Annotated[tuple[Bytes32, ...], msgspec.Meta(max_length=NAMED_MAX)]


class OnlyPlaceReceived(Wire, tag=23):
    """From here on I do."""


class OnlyNeeded(OnlyPlace, tag=91):
    """The same; and list single entries for me in place of other places' logs, if you can."""


class OnlyNeededReceived(Wire, tag=92):
    """From here on I do. It is sent again when ``is_listing`` changes."""

    is_listing: bool


_EVERYTHING: Final = OnlyPlace("", ())


class Neighbour(Value):
    """A connected peer that knows these messages."""

    is_county: bool
    """Whether it speaks for a county or hospital."""
    is_outside: bool
    """Whether it does, or is of another place and on another network."""
    lacks_lists: bool = False
    """Whether it is of another village, and too old to list single entries."""


class FilterClient(Component):
    """The village's side: asks its peers for its own part."""

    messages = (
        MessageType(OnlyPlaceReceived, "confirm", price=0, since=OWN_PART),
        MessageType(OnlyNeededReceived, "confirm_need", price=0, since=BY_NEED),
    )

    def __init__(
        self,
        basics: NodeBasics,
        *,
        gossip: GossipEngine,
        moved_devices: MovedDevices,
        policy: MeshPolicy,
        scope: SyncScope,
        by_need: Callable[[], SyncByNeed],
        copy_client: Callable[[], CopyClient],
    ) -> None:
        self._logs, self._chains, self._watches = basics.logs, basics.chains, basics.watches
        self._trust, self._ledgers = basics.trust, basics.ledgers
        self._gossip, self._moved_devices, self._policy = gossip, moved_devices, policy
        self._scope, self._by_need, self._copy_client = scope, by_need, copy_client
        self.neighbours: dict[bytes, Neighbour] = {}
        self._requested: dict[bytes, OnlyPlace] = {}
        self._silent_peers: dict[bytes, None] = {}
        """Peers that have not confirmed yet: what they tell until then is of everybody."""
        self._is_listing: dict[bytes, bool] = {}
        """By peer that was sent ``OnlyNeeded``: its answer."""
        self._could_copy = False

    @property
    def place(self) -> str:
        """The place whose part this node asks for; empty if it does not ask."""
        return self._scope.place if self._policy.own_part else ""

    def ledgers(self) -> tuple[bytes, ...]:
        """The home ledger, those that it follows or took in, and those that it may go into."""
        ledgers, home = self._ledgers, self._ledgers.home
        if home is None or home.ledger in self._watches:
            return ()
        move, state = ledgers.migration.move, home.chain.state
        named = (
            home.ledger,
            absorbing_ledger(home.epoch),
            *((move.source, move.target) if move else ()),
            *(predecessor for predecessor, _ in ledgers.succession.elders(home.founding)),
            *admitted_ledgers(state),
            *closed_ledgers(state),
        )
        return tuple(dict.fromkeys(filter(None, named)))[:NAMED_MAX]

    def peer_up(self, effects: StepEffects, up: LinkUp) -> None:
        """Ask before anything else is said on the channel."""
        if not self.place:
            return
        peer = self._moved_devices.placed(up.peer, self._trust.opener(up.chain, up.peer))
        if peer is not None:
            is_county = not COUNTY_ROLES.isdisjoint(peer.roles)
            is_far = not up.near and not place_covers(self.place, peer.place)
            is_other = not is_county and not place_covers(self.place, peer.place)
            lacks_lists = is_other and up.version < NEIGHBOURS_LIST
            self.neighbours[up.peer] = Neighbour(is_county, is_county or is_far, lacks_lists)
            if is_other and not lacks_lists:
                self._copy_client().set_source(effects, up.peer, is_listing=True, is_county=False)
            self.renew(effects)

    def peer_down(self, effects: StepEffects, peer: bytes) -> None:
        """The channel is gone, and what was asked with it."""
        for table in (self.neighbours, self._requested, self._silent_peers):
            table.pop(peer, None)
        if self._is_listing.pop(peer, False):
            self._look_at_scope(effects)

    def renew(self, effects: StepEffects) -> None:
        """Tell peers outside what has changed. A seat of the home ledger tells everything."""
        home, validators = self._ledgers.home, self._ledgers.validators.seats
        is_village = home is None or home.ledger not in self._watches
        own = OnlyPlace(self.place, self.ledgers()) if is_village else _EVERYTHING
        self._could_copy = self._by_need().is_possible
        for peer, neighbour in self.neighbours.items():
            narrows = neighbour.is_county or (neighbour.is_outside and self._scope.has_county)
            self._send_request(
                effects, peer, own if narrows and peer not in validators else _EVERYTHING
            )

    def _send_request(self, effects: StepEffects, peer: bytes, wish: OnlyPlace) -> None:
        if wish.place and self.neighbours[peer].is_county and self._could_copy:
            wish = OnlyNeeded(wish.place, wish.ledgers)
        if wish == (before := self._requested.get(peer, _EVERYTHING)):
            return
        self._requested[peer] = wish
        effects.send(peer, wish, control=True)
        if not before.place:
            self._silent_peers[peer] = None
        if type(wish) is not type(before) and self.neighbours[peer].is_county:
            self._is_listing.pop(peer, None)
            self._copy_client().set_source(effects, peer, is_listing=False)
            self._look_at_scope(effects)

    def renew_if_changed(self, effects: StepEffects) -> None:
        """Ask again if the ledger has become able to take copies, or unable."""
        if self.neighbours and self._could_copy != self._by_need().is_possible:
            self.renew(effects)

    def listing_counties(self) -> list[bool]:
        """For each connected county device: whether it lists, or has yet to say that it cannot."""
        return [
            isinstance(self._requested.get(peer), OnlyNeeded) and self._is_listing.get(peer, True)
            for peer, each in self.neighbours.items()
            if each.is_county
        ]

    def _look_at_scope(self, effects: StepEffects) -> None:
        gossip = self._gossip
        gossip.scopes.stir()
        gossip.hasten((log.key for log in self._logs), effects.now)

    def is_county(self, peer: bytes) -> bool:
        """Whether ``peer`` speaks for a county or hospital, and was asked for the own part."""
        return self.is_narrowed(peer) and self.neighbours[peer].is_county

    def counties(self) -> list[bytes]:
        """Such peers; only the seats of counties' ledgers, if there are any among them."""
        peers = sorted(filter(self.is_county, self.neighbours))
        validators = county_servers(self._chains, self._watches) if len(peers) > 1 else []
        return [peer for peer in peers if peer in validators] or peers

    def patience_ms(self, usual_ms: int) -> int:
        """How long a question stays open before it is asked again, of the next county device.

        With one far line there is no next, and a channel loses a message only when a queue is full.
        """
        counties = [peer for peer, each in self.neighbours.items() if each.is_county]
        is_one_line = len(counties) == 1 and self._gossip.is_far(counties[0])
        return FAR_REQUEST_MS if is_one_line else usual_ms

    def is_narrowed(self, peer: bytes) -> bool:
        """Whether ``peer`` was asked to leave the others out."""
        return bool(self._requested.get(peer, _EVERYTHING).place)

    def confirm(self, effects: StepEffects, peer: bytes, message: OnlyPlaceReceived) -> None:
        """The peer applies the filter from here on."""
        self._silent_peers.pop(peer, None)

    def confirm_need(self, effects: StepEffects, peer: bytes, message: OnlyNeededReceived) -> None:
        """The peer applies the filter from here on, and says whether it lists."""
        self._silent_peers.pop(peer, None)
        if not isinstance(self._requested.get(peer), OnlyNeeded):
            return
        if self._is_listing.get(peer) != message.is_listing:
            self._is_listing[peer] = message.is_listing
            self._copy_client().set_source(effects, peer, is_listing=message.is_listing)
            self._look_at_scope(effects)
        if message.is_listing:
            self._by_need().begin(effects)
            self._by_need().connected_at = effects.now

    def passes_over(self, effects: StepEffects, peer: bytes, message: object) -> bool:
        """Whether ``message`` is to be forgotten: it left before the request had arrived."""
        if peer not in self._silent_peers:
            return False
        if isinstance(message, Ping):
            effects.send(peer, self._requested[peer], control=True)
        return isinstance(message, _NEWS)


class _Village(MutableStruct):
    """A peer that asked for its own part."""

    asked: OnlyPlace
    devices: dict[bytes, None] = field(default_factory=dict)
    """Those of its place."""
    deciding: tuple[bytes, ...] = ()
    """The ledgers of the entries that its devices answered last, the newest first."""
    is_by_need: bool = False
    """Whether it is sent single entries in place of other places' logs."""


class FilterServer(Component):
    """The county's side: applies each village's filter to what it is sent."""

    messages = (
        MessageType(OnlyPlace, price=1_024, since=OWN_PART),
        MessageType(OnlyNeeded, price=1_024, since=BY_NEED),
    )

    def __init__(
        self,
        basics: NodeBasics,
        disk: Disk,
        *,
        admission: LogAdmission,
        gossip: GossipEngine,
        local_log: LocalLog,
        moved_devices: MovedDevices,
        records: RecordRules,
        scope: SyncScope,
        shared_logs: SharedLogs,
        urgent: UrgentEntries,
        copy_server: Callable[[], CopyServer],
        spread: Callable[[StepEffects, GossipEvent], None],
    ) -> None:
        self._me, self._registry, self._logs = basics.me, basics.registry, basics.logs
        self._chains, self._watches, self._trust = basics.chains, basics.watches, basics.trust
        self._ledgers = basics.ledgers
        self._admission, self._gossip, self._local_log = admission, gossip, local_log
        self._moved_devices, self._records, self._scope = moved_devices, records, scope
        self._shared_logs, self._urgent, self._copy_server = shared_logs, urgent, copy_server
        self._spread = spread
        self._disk = disk
        self._villages: dict[bytes, _Village] = {}
        self._logs_at: dict[str | None, list[LogKey]] | None = None
        """By place; under ``None`` those that go everywhere. Made when the first peer asks."""
        self._could_serve = False
        self.deadline: Instant | None = None
        """When to write the list of places, while a village syncs by need."""

    def __contains__(self, peer: bytes) -> bool:
        return peer in self._villages

    def receive(self, effects: StepEffects, peer: bytes, requested: OnlyPlace) -> None:
        """Begin to leave out the others, or end it."""
        before = self._villages.pop(peer, None)
        is_by_need = self._can_list(requested)
        received = (
            OnlyNeededReceived(is_by_need)
            if isinstance(requested, OnlyNeeded)
            else OnlyPlaceReceived()
        )
        effects.send(peer, received, control=True)
        if not requested.place:
            self._spread(effects, Show(peer, None))
            return
        village = self._villages[peer] = _Village(requested, is_by_need=is_by_need)
        own = self._own_logs(village)
        ordered = (log_key for ledger in requested.ledgers for log_key in self.ordered_by(ledger))
        self.show(effects, peer, (*own, *(() if is_by_need else self.of_counties()), *ordered))
        if is_by_need:
            self._copy_server().begin(effects)
            self.list_soon(effects)
            self._shared_logs.end(effects, peer)
        elif before is None or before.is_by_need:
            self._shared_logs.begin(effects, peer)
        self._urgent.announce(effects, peer)

    def _can_list(self, requested: OnlyPlace) -> bool:
        return isinstance(requested, OnlyNeeded) and bool(requested.place) and self._can_serve

    @property
    def _can_serve(self) -> bool:
        return self._copy_server().can_serve

    def on_final(self, effects: StepEffects, final: FinalBlock) -> None:
        """The county's ledger may have begun, or have taken the rules that lists need."""
        if self._villages and self._could_serve != (can_serve := self._can_serve):
            self._could_serve = can_serve
            for peer, village in list(self._villages.items()):
                if village.is_by_need != self._can_list(village.asked):
                    self.receive(effects, peer, village.asked)

    def is_by_need(self, peer: bytes) -> bool:
        """Whether a peer is sent single entries in place of other places' logs."""
        return peer in self._villages and self._villages[peer].is_by_need

    def place_of(self, peer: bytes) -> str:
        """The place whose part a peer has asked for; empty if it has not."""
        return self._villages[peer].asked.place if peer in self._villages else ""

    def _own_logs(self, village: _Village) -> list[LogKey]:
        """Find the logs of a village's place, and note their devices."""
        found = (
            author_logs
            for place, author_logs in self._index().items()
            if _is_in(village.asked, place)
        )
        own = [log_key for author_logs in found for log_key in author_logs]
        village.devices = dict.fromkeys(log_key.author for log_key in own)
        return own

    def forget_places(self, effects: StepEffects) -> None:
        """Sort the logs by place again, after a device has joined or left a clinic."""
        self._logs_at = None
        self.list_soon(effects)
        for peer, village in self._villages.items():
            self.show(effects, peer, self._own_logs(village))

    def peer_down(self, effects: StepEffects, peer: bytes) -> None:
        """Its next channel asks again."""
        self._villages.pop(peer, None)

    # --- logs -------------------------------------------------------------------------------

    def show(self, turn: StepEffects, peer: bytes, author_logs: Iterable[LogKey]) -> None:
        """Tell ``peer`` of these logs too, if it is told of some only."""
        if peer in self._villages:
            self._spread(turn, Show(peer, tuple(author_logs)))

    def grew(self, effects: StepEffects, grown: Iterable[Grew]) -> None:
        """Entries are durable, and gossip is about to tell of them: place the new logs."""
        if self._logs_at is None:
            return
        for log_key in [log_key for grew in grown for log_key, seq, _ in grew.entries if seq == 0]:
            place = self._place_of(log_key)
            self._logs_at.setdefault(place, []).append(log_key)
            is_servers = not is_side_log(log_key) and log_key.author in self._county_server_keys()
            is_general = place is None or is_servers
            for peer, village in self._villages.items():
                if _is_in(village.asked, place):
                    village.devices[log_key.author] = None
                if (is_general and not village.is_by_need) or _is_in(village.asked, place):
                    self.show(effects, peer, (log_key,))

    def verified(self, effects: StepEffects, ledger: bytes, blocks: Sequence[StoredBlock]) -> None:
        """Blocks of a carried ledger have come: whoever lives in it needs what they order."""
        for peer, village in self._villages.items():
            if ledger in village.asked.ledgers:
                bodies = (
                    decode_block_body(b.block.content, limit=BLOCK_CONTENT_BYTES_MAX)
                    for b in blocks
                )
                self.show(effects, peer, (tip.log_key for body in bodies for tip in body.tips))

    def logs_at(self, places: Iterable[str]) -> list[LogKey]:
        """The logs of these places, but for those that go everywhere."""
        return [log_key for place in places for log_key in self._index().get(place, ())]

    def places(self) -> list[str]:
        """The places that have such logs."""
        return sorted(filter(None, self._index()))

    def all_places(self) -> list[str]:
        """Those places, and the offices' whose logs go everywhere."""
        home = self._shared_logs.home
        return [*self.places(), *(home(log_key.author) for log_key in self._index().get(None, ()))]

    def list_soon(self, effects: StepEffects) -> None:
        """A device has come, gone or moved."""
        if any(each.is_by_need for each in self._villages.values()):
            self.deadline = earliest_deadline(self.deadline, Instant(effects.now + LIST_SOON_MS))

    def on_deadline(self, effects: StepEffects) -> None:
        """Write what has changed in the list of places."""
        if effects.due(self.deadline):
            is_needed = any(each.is_by_need for each in self._villages.values())
            self.deadline = Instant(effects.now + LIST_MS) if is_needed else None
            self.list_places(effects)

    def list_places(self, effects: StepEffects) -> None:
        """At a seat of a county: write what has changed in its list of places."""
        home = self._ledgers.home
        if home is None or home.engine is None or self._local_log.frozen or not self._is_county():
            return
        is_known = kind_in_edition(self._registry, home.chain.rules, "county.places", 1) is not None
        if is_known and not getattr(self._disk, "low", False):
            state = self._ledgers.overlay.state()
            before = listed(state, self._logs, home.ledger)
            now = treating(
                state, self._records.facility_key, lambda e: is_invited(self._logs, e), self._logs
            )
            for body in changes(before, now):
                self._admission.write(effects, (Draft(body=body),))

    def _index(self) -> dict[str | None, list[LogKey]]:
        if self._logs_at is None:
            self._logs_at = {}
            for log in self._logs:
                if log.durable_next:
                    self._logs_at.setdefault(self._place_of(log.key), []).append(log.key)
        return self._logs_at

    def _place_of(self, log_key: LogKey) -> str | None:
        """``None`` for a log that goes everywhere; empty for one that belongs to no place."""
        if is_anchor_log(log_key):
            return ""
        if is_accounts_log(log_key) and (self._ledgers.knows_extracts or not self._is_county()):
            return ""
        known = (
            member(self._ledgers.home.chain.state, log_key.author) if self._ledgers.home else None
        )
        if known is None and (opening := self._logs.entry(log_key, 0)) is not None:
            known = self._trust.opened_by(opening)
        if (known := self._moved_devices.placed(log_key.author, known)) is None:
            return ""
        # An office's copy log is its own matter, and a ledger before edition 12 would warn of it.
        return None if is_for_all(known.roles) and not is_copy_log(log_key) else known.place

    def _county_server_keys(self) -> list[bytes]:
        return county_servers(self._chains, self._watches)

    def _is_county(self) -> bool:
        return self._ledgers.home is not None and self._ledgers.home.ledger in self._watches

    def of_counties(self) -> Iterator[LogKey]:
        """The logs that every village is told of. Without a county, no list names this device."""
        yield from self._index().get(None, ())
        for validator in self._county_server_keys() or [self._me] * self._scope.is_county:
            logs = self._logs.of_author(validator)
            yield from (log.key for log in logs if not is_side_log(log.key))

    def ordered_by(self, ledger: bytes) -> Iterator[LogKey]:
        """The logs of which a village's ledger has ordered anything."""
        start, end = ledger, ledger + b"\xff" * 57
        while ledger not in self._watches and (
            rows := self._disk.scan(Space.TIP, start, end, limit=1)
        ):
            yield LogKey.from_bytes(rows[0][0][32:])
            start = rows[0][0][:80] + b"\xff" * 9

    # --- ledgers and urgent entries ---------------------------------------------------------

    def answered(self, device: bytes, name: bytes) -> None:
        """``device`` answers that entry, as a hold does a prescription: it needs that ledger."""
        for village in self._villages.values():
            with suppress(OutOfReach):
                if device in village.devices and (entry := self._logs.find(name)):
                    ledgers = dict.fromkeys((entry.envelope.ledger, *village.deciding))
                    village.deciding = tuple(filter(None, ledgers))[:DECIDING_MAX]

    def heads(self, peer: bytes) -> list[tuple[bytes, int]] | None:
        """What pings tell ``peer`` of ledgers; ``None`` if it is told of all."""
        village, chains, counties = self._villages.get(peer), self._chains, self._watches
        if village is None:
            return None
        named = [ledger for ledger in village.asked.ledgers if chains.founding(ledger)]
        announced = chain(
            named[:1],
            sorted(counties)[: HEADS_MAX // 4],
            named,
            (heir for ledger in named for heir in chains.successors(ledger)),
            (each for ledger in village.deciding for each in self._going_on(ledger)),
            (ledger for device in village.devices for ledger in chains.founded_by(device)),
        )
        first = islice(dict.fromkeys(islice(announced, HEADS_MAX**2)), HEADS_MAX)
        return [(each, 0 if each in counties else chains.height(each)) for each in sorted(first)]

    def _going_on(self, ledger: bytes) -> list[bytes]:
        """A ledger, what it was restored as, and what that was merged into."""
        chains = self._chains
        line = chains.relatives(ledger)
        merged = (absorbing_ledger(chains.epoch(each)) for each in line)
        return [each for each in (*line, *merged) if each and chains.founding(each)]

    def answers(self, effects: StepEffects, peer: bytes, request: ChainRequest) -> bool:
        """Give such a peer a county's founding without its blocks; whether that was asked."""
        founding = self._chains.founding(request.ledger)
        if peer not in self._villages or request.ledger not in self._watches or not founding:
            return False
        effects.send(peer, ChainBlocks(request.ledger, codec.encode(founding), ()), control=False)
        return True

    def concerns(self, peer: bytes, name: bytes) -> bool:
        """Whether ``peer`` is told of the urgent entry with this name."""
        village = self._villages.get(peer)
        entry = None if village is None else self._urgent.find(name)
        if village is None or entry is None:
            return village is None
        if entry.author in village.devices or is_alert(self._registry, entry):
            return True
        if not village.is_by_need and entry.log_key not in self._gossip.scopes.untold(peer):
            return True
        way = self._copy_server().route_of(entry)
        if way.is_for_everybody or any(_is_in(village.asked, place) for place in way.places):
            return True
        subjects = entry.envelope.subject, *way.patients, *way.ended
        writers = (
            log_key.author for each in subjects for log_key in self._logs.writing_about(each)
        )
        return not village.devices.keys().isdisjoint(writers)


def county_servers(chains: LedgerChains, counties: Iterable[bytes]) -> list[bytes]:
    """The validators of the ledgers of these counties."""
    epochs = map(chains.epoch, sorted(counties))
    return [
        validator for epoch in epochs if epoch is not None for validator in validator_keys(epoch)
    ]


def _is_in(requested: OnlyPlace, place: str | None) -> bool:
    return place is not None and place_covers(requested.place, place)
