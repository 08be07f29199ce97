"""A county gives a village that gets whole logs the insurers' entries that concern it.

A village that syncs by need gets them as it gets everything else (``copy_server.py``).

The village keeps one question open, and writes what comes into its own log (``mesh/extracts.py``).
Byte-exact: ``spec/anchors.md``, section 6.

Rule: how far a village has come stands in its ledger's state and nowhere else. So whatever it
loses, by a restore or a revoked device, it asks for again.

Failure table: an answer that was not asked for is forgotten; one that cannot be written yet,
because the insurer is unknown here or the disk is full, is asked for again soon; a silent county
device is passed over after a minute.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from typing import Annotated, Final

import msgspec

from p2pmed.engine import Instant
from p2pmed.errors import DecodeError, OutOfReach
from p2pmed.identity.credentials import place_covers
from p2pmed.ledger.author_log import is_accounts_log, is_side_log
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.transaction import LogKey, open_entry
from p2pmed.mesh.extracts import Extract, addressed, extracted, is_extracted
from p2pmed.mesh.membership import device_incarnations, member
from p2pmed.quorum.certificate import VerifySignature
from p2pmed.replica.basics import NodeBasics
from p2pmed.replica.component import Component, MessageType
from p2pmed.replica.county_sync.copies.copy_messages import LOGS_MAX, ExtractsFrom
from p2pmed.replica.county_sync.copies.need_mode import SyncByNeed
from p2pmed.replica.county_sync.moved_devices import MovedDevices
from p2pmed.replica.county_sync.scope import SyncScope
from p2pmed.replica.county_sync.whole_logs.filters import FilterClient
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.logs.admission import LogAdmission
from p2pmed.replica.logs.local_log import LocalLog
from p2pmed.wire.codec import Text, Wire
from p2pmed.world import Disk

REQUEST_MS: Final = 60_000
AGAIN_MS: Final = 5_000
EXTRACTS_MAX: Final = 32
ANSWER_BYTES_MAX: Final = 16 * 1024
"""Extracts are added to an answer while it is smaller than this."""
WHOLE: Final = 2**53
"""As a number: the asker holds the log itself."""


class ExtractRequest(Wire, tag=26):
    """What concerns this place, as soon as there is any; of logs that are not named, all."""

    place: Text
    known: Annotated[tuple[ExtractsFrom, ...], msgspec.Meta(max_length=LOGS_MAX)]


class Extracts(Wire, tag=27):
    """The next ones, those of each log in their order."""

    extracts: Annotated[tuple[Extract, ...], msgspec.Meta(min_length=1, max_length=EXTRACTS_MAX)]


class ExtractServer(Component):
    """The county's side: answers from the final state of its own ledger."""

    messages = (MessageType(ExtractRequest, price=64, since=3, is_retried=True, is_read_only=True),)

    def __init__(self, basics: NodeBasics) -> None:
        self._logs, self._watches, self._ledgers = basics.logs, basics.watches, basics.ledgers
        self._requests: dict[bytes, ExtractRequest] = {}
        """By peer: its question, to which there is no answer yet."""

    def receive(self, effects: StepEffects, peer: bytes, request: ExtractRequest) -> None:
        """Answer now, or when there is something to tell."""
        self._requests[peer] = request
        with suppress(OutOfReach):
            if found := self._next(request):
                del self._requests[peer]
                effects.send(peer, Extracts(found), control=False)

    def tell(self, effects: StepEffects) -> None:
        """A block with entries of an accounts log is durable: answer whoever waits."""
        for peer, request in list(self._requests.items()):
            self.receive(effects, peer, request)

    def peer_down(self, effects: StepEffects, peer: bytes) -> None:
        """It asks again on its next channel."""
        self._requests.pop(peer, None)

    def _next(self, request: ExtractRequest) -> tuple[Extract, ...]:
        known = {LogKey(each.author, each.incarnation): each.number for each in request.known}
        found, size = list[Extract](), 0
        for each in self.since(request.place, known):
            found.append(each)
            size += len(each.entry)
            if size >= ANSWER_BYTES_MAX or len(found) == EXTRACTS_MAX:
                break
        return tuple(found)

    def since(self, place: str, known: Mapping[LogKey, int]) -> Iterator[Extract]:
        """What concerns a place, from the numbers in ``known`` on; nothing but at a county."""
        if self._ledgers.home is None or self._ledgers.home.ledger not in self._watches:
            return
        for log, number, row in addressed(self._ledgers.home.chain.state, place, known):
            if (entry := self._logs.find(row.id)) is None:
                return  # after a snapshot it may be on its way still
            yield Extract(place, log.incarnation, number, row.note, entry.raw)


class ExtractClient(Component):
    """The village's side; only with ``mesh.own_part``."""

    messages = (MessageType(Extracts, price=64, since=3),)

    def __init__(
        self,
        basics: NodeBasics,
        disk: Disk,
        verify: VerifySignature,
        *,
        admission: LogAdmission,
        by_need: SyncByNeed,
        filter_client: FilterClient,
        local_log: LocalLog,
        moved_devices: MovedDevices,
        scope: SyncScope,
    ) -> None:
        self._me, self._network, self._registry = basics.me, basics.network, basics.registry
        self._logs, self._trust, self._ledgers = basics.logs, basics.trust, basics.ledgers
        self._admission, self._by_need, self._filter_client = admission, by_need, filter_client
        self._local_log, self._moved_devices, self._scope = local_log, moved_devices, scope
        self._disk = disk
        self._verify = verify
        self.deadline: Instant | None = None
        """When to ask again."""
        self._requested: tuple[bytes, str] | None = None
        """Who was asked last, and for which place."""
        self._known: dict[LogKey, int] = {}
        self._round = 0
        """Which of the connected county devices is asked."""

    def on_deadline(self, effects: StepEffects) -> None:
        """Ask if no question is open; after a while again, and another device."""
        if effects.due(self.deadline):
            self.deadline = None
            self._round += 1
        if self.deadline is not None or not self._filter_client.neighbours:
            return
        if self._by_need.is_served:  # its lists have them
            self._requested = None
            return
        peers = self._filter_client.counties()
        me = self._moved_devices.placed(
            self._me, self._trust.opener(self._ledgers.identity.chain, self._me)
        )
        if peers and me is not None and self._ledgers.knows_extracts and not self._local_log.frozen:
            hold = self._filter_client.place
            place = hold if place_covers(hold, me.place) else me.place
            self._requested = peers[self._round % len(peers)], place
            self._known = extracted(self._ledgers.overlay.state(), place)
            self._send_request(effects)

    def peer_down(self, effects: StepEffects, peer: bytes) -> None:
        """The question ended with the channel."""
        if self._requested is not None and self._requested[0] == peer:
            self._requested = self.deadline = None

    def _send_request(self, effects: StepEffects) -> None:
        assert self._requested is not None
        held = {log.key: WHOLE for log in self._logs if is_accounts_log(log.key)}
        known = [ExtractsFrom(*log, number) for log, number in (self._known | held).items()]
        effects.send(
            self._requested[0],
            ExtractRequest(self._requested[1], tuple(known[:LOGS_MAX])),
            control=True,
        )
        self.deadline = Instant(effects.now + self._filter_client.patience_ms(REQUEST_MS))

    def receive(self, effects: StepEffects, peer: bytes, answer: Extracts) -> None:
        """Write what is new into the own log, and ask on."""
        if self._requested is None or not self._filter_client.is_county(peer):
            return
        drafts, is_whole = list[Draft](), False
        try:
            is_whole = all(self._take(each, self._requested[1], drafts) for each in answer.extracts)
        except DecodeError as error:
            self._trust.shun(effects, peer)
            effects.drop(peer, str(error))
        if (
            self._local_log.frozen
            or getattr(self._disk, "low", False)
            or not self._ledgers.knows_extracts
        ):
            is_whole = False
        elif drafts:
            self._admission.write(effects, tuple(drafts))
        if not is_whole:
            self.deadline = Instant(effects.now + AGAIN_MS)
        elif peer == self._requested[0]:
            self._send_request(effects)

    def lacking(self, place: str) -> tuple[ExtractsFrom, ...]:
        """For a drive: from where the place lacks extracts."""
        return tuple(ExtractsFrom(*log, number) for log, number in self._numbers(place).items())

    def _numbers(self, place: str) -> dict[LogKey, int]:
        held = {log.key: WHOLE for log in self._logs if is_accounts_log(log.key)}
        return extracted(self._ledgers.overlay.state(), place) | held

    def take_all(self, effects: StepEffects, place: str, extracts: Iterable[Extract]) -> None:
        """Write what is new of a drive's into the own log. Raises ``DecodeError``."""
        if (
            place == self._scope.own_place
            and self._ledgers.knows_extracts
            and not self._local_log.frozen
        ):
            self._known = self._numbers(place)
            for each in extracts:
                drafts: list[Draft] = []
                if self._take(each, place, drafts) and drafts:
                    self._admission.write(effects, tuple(drafts))

    def _take(self, given: Extract, place: str, drafts: list[Draft]) -> bool:
        """Add its draft if it is new; ``False`` if it has to wait. Raises ``DecodeError``."""
        state = self._ledgers.overlay.state()
        entry = open_entry(given.entry, network=self._network)
        if not self._verify(entry.author, entry.signature, entry.to_be_signed):
            raise DecodeError("an extract with a false signature")
        kind = self._registry.find(entry.kind, entry.envelope.kind_version)
        logs = device_incarnations(state, entry.author).items()
        opened = [row.opened_by for at, row in logs if not is_side_log(LogKey(entry.author, at))]
        author = member(state, entry.author) if opened else None
        if kind is None or kind.concerns.extract is None or author is None or given.place != place:
            return False
        log = LogKey(entry.author, given.incarnation)
        if given.number == self._known.get(log, 0):
            self._known[log] = given.number + 1
            if not is_extracted(state, place, log, given.number):
                wrap = kind.concerns.extract
                body = wrap(place, log.incarnation, given.number, given.note, given.entry)
                drafts.append(Draft(body=body, refs=(opened[0],)))
        return True
