"""Serve and fetch anchors with their proofs: all that a village needs of a county's ledger.

One county block certifies the anchors of many villages. A village with ``mesh.own_part`` gets of it
the header, the certificate, and the Merkle paths of its own anchor and of that anchor's verdict. It
also gets other villages' anchors that refuse something for contradicting one of its transactions.

Rule: a proof counts only if the county's seats certified the block and the verdict is *applied*.
So it may come from anybody, and the devices of a village pass it on to each other. A question is
answered when there is something to tell, however long that takes. Byte-exact: ``spec/anchors.md``.

Failure table:

=====================================  =====================================================
a proof that does not hold             its sender is dropped and shunned
a question or an answer is lost        asked again after ``REQUEST_MS``, of the next county device
a neighbour withholds a proof          a county's device is asked from where *it* left off
an anchor of another block than ours   kept, and counts for nothing: the village has forked
=====================================  =====================================================
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from typing import Annotated, Final, TypeAlias

import msgspec

from p2pmed.consensus.interface import header_digest
from p2pmed.engine import Instant
from p2pmed.errors import REQUEST_ERRORS, CredentialError, DecodeError, OutOfReach
from p2pmed.gossip.messages import RawEntry
from p2pmed.ledger.author_log import is_accounts_log
from p2pmed.ledger.block import verdict_leaf
from p2pmed.ledger.block_order import ordering_of
from p2pmed.ledger.chain import Decided
from p2pmed.ledger.light import (
    Checkpoint,
    Handover,
    LightBlock,
    LightChain,
    Placed,
    check_placed,
    genesis_checkpoint,
    handovers_to,
    lighten,
)
from p2pmed.ledger.merkle import merkle_proof
from p2pmed.ledger.state import APPLIED
from p2pmed.ledger.transaction import Entry, open_entry
from p2pmed.ledger.transaction import Kind as KindName
from p2pmed.limits import BLOCK_ENTRIES_MAX
from p2pmed.mesh.county import ANCHOR_TYPE, Anchor
from p2pmed.quorum.certificate import VerifySignature
from p2pmed.replica import events
from p2pmed.replica.basics import NodeBasics
from p2pmed.replica.component import Component, MessageType
from p2pmed.replica.county_sync.anchors.anchor_tracker import VillageBlocks
from p2pmed.replica.county_sync.anchors.rounds import AnchorRounds
from p2pmed.replica.county_sync.whole_logs.extracts import ExtractServer
from p2pmed.replica.county_sync.whole_logs.filters import NAMED_MAX, FilterClient
from p2pmed.replica.effects import StepEffects
from p2pmed.values import Value
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes32, NonNegativeInt, Wire
from p2pmed.world import Disk, Space, rows_under

REQUEST_MS: Final = 60_000
PROOFS_MAX: Final = 8
ANSWER_BYTES_MAX: Final = 16 * 1024
"""Proofs are added to an answer while it is smaller than this."""
HANDOVERS_MAX: Final = 8
"""In one answer: with the longest tails 120 kB."""
KINDS_MAX: Final = 64
COUNTIES_MAX: Final = 4
REQUESTS_MAX: Final = COUNTIES_MAX * NAMED_MAX
"""Open questions of one peer."""
PLACE_BYTES: Final = 10
"""An anchor's place in a county's ledger: height (8) and index in the block (2)."""

_PROOF: Final = b"anchor proof"
"""Row of ``Space.LOCAL``, before county, village and place: a ``Proven``; empty where the county's
ledger is executed, and the proof is made when somebody asks."""
_HANDOVER: Final = b"anchor handover"
"""Row of ``Space.LOCAL``, before a county and the number (8) of the epoch that it begins."""
_ANNOUNCED_KEY: Final = b"anchor told"
"""Row of ``Space.LOCAL``, before county and village: the last place that a county's device gave."""


class Proven(Wire):
    """An anchor, and that a county's ledger applied it."""

    block: LightBlock
    placed: Placed
    entry: RawEntry
    waiting: Annotated[tuple[KindName, ...], msgspec.Meta(max_length=KINDS_MAX)] | None
    """Types that the county has ordered and cannot execute yet; ``None``: too many to name."""

    @property
    def place(self) -> bytes:
        """Where the anchor stands in the county's ledger."""
        return _place(self.block.header.height, self.placed.index)


class AnchorRequest(Wire, tag=24):
    """The anchors of ``county`` that concern ``village``, as soon as there are any ``after``."""

    county: Bytes32
    village: Bytes32
    after: Annotated[bytes, msgspec.Meta(max_length=PLACE_BYTES)]
    epoch: NonNegativeInt
    """Up to which the asker has followed the county's seats."""


class AnchorProofs(Wire, tag=25):
    """The next handovers that the proofs need, and the proofs in their order."""

    county: Bytes32
    village: Bytes32
    handovers: Annotated[tuple[Handover, ...], msgspec.Meta(max_length=HANDOVERS_MAX)]
    proofs: Annotated[tuple[Proven, ...], msgspec.Meta(max_length=PROOFS_MAX)]


_Pair: TypeAlias = tuple[bytes, bytes]
"""A county's ledger and a village's."""


class _Opened(Value):
    """A block of the home ledger, with the leaves of its two trees."""

    light: LightBlock
    ids: list[bytes]
    verdicts: list[bytes]


class AnchorProofServer(Component):
    """Answers questions: from the home ledger at a county, from kept proofs at a village."""

    messages = (MessageType(AnchorRequest, price=256, since=3),)

    def __init__(
        self,
        basics: NodeBasics,
        disk: Disk,
        *,
        extract_server: ExtractServer,
        village_blocks: VillageBlocks,
        on_contradicted: Callable[[StepEffects, Sequence[tuple[bytes, ...]]], None],
    ) -> None:
        self._registry, self._logs, self._chains = basics.registry, basics.logs, basics.chains
        self._watches, self._ledgers = basics.watches, basics.ledgers
        self._extract_server, self._village_blocks = extract_server, village_blocks
        self._on_contradicted = on_contradicted
        self._disk = disk
        self._requests: dict[bytes, dict[_Pair, AnchorRequest]] = {}
        """By peer: questions to which there is no answer yet."""
        self._opened: _Opened | None = None
        """The block last proven from: villages ask for the same one together."""

    def decided(self, effects: StepEffects, decided: Decided) -> None:
        """Stage whom the anchors of a county's own block concern; tell them once it is durable."""
        county, height, villages = decided.header.ledger, decided.header.height, set()
        if county not in self._watches:
            return
        for index, entry in enumerate(decided.entries):
            if entry.kind == ANCHOR_TYPE and decided.verdicts[index].applied:
                anchor = self._registry.body(entry)
                assert isinstance(anchor, Anchor)  # it was applied
                pairs = [(each.id, each.other) for each in anchor.refused if each.other]
                self._on_contradicted(effects, pairs)
                for village in self._concerned(anchor):
                    villages.add((county, village))
                    self._disk.stage(
                        Space.LOCAL, _PROOF + county + village + _place(height, index), b""
                    )
        if villages:
            effects.when_durable(lambda later: self.tell(later, villages))
        if any(is_accounts_log(entry.log_key) for entry in decided.entries):
            effects.when_durable(self._extract_server.tell)

    def _concerned(self, anchor: Anchor) -> dict[bytes, None]:
        """The anchor's village, and those whose transactions it found contradicted."""
        others = (self._contradicted(each.other) for each in anchor.refused if each.other)
        ledgers = (anchor.ledger, *(other.envelope.ledger for other in others if other))
        return dict.fromkeys(ledger for ledger in ledgers if len(ledger) == len(anchor.ledger))

    def _contradicted(self, name: bytes) -> Entry | None:
        """That entry; while it is out of reach, the last of its log, to name its village."""
        logs = self._logs
        try:
            return logs.find(name)
        except OutOfReach:
            place = logs.place(name)
            return logs.entry(place[0], logs.next_seq(place[0]) - 1) if place else None

    def tell(self, effects: StepEffects, news: set[_Pair]) -> None:
        """There are new proofs for these: answer whoever waits."""
        for peer, requests in self._requests.items():
            for request in [request for pair, request in requests.items() if pair in news]:
                self.receive(effects, peer, request)

    def receive(self, effects: StepEffects, peer: bytes, request: AnchorRequest) -> None:
        """Answer now, or when there is something to tell."""
        requests, pair = self._requests.setdefault(peer, {}), (request.county, request.village)
        requests.pop(pair, None)
        with suppress(OutOfReach):
            if (answer := self._answer(request)) is not None:
                effects.send(peer, answer, control=False)
                return
        requests[pair] = request
        if len(requests) > REQUESTS_MAX:
            del requests[next(iter(requests))]

    def peer_down(self, effects: StepEffects, peer: bytes) -> None:
        """It asks again on its next channel."""
        self._requests.pop(peer, None)

    def since(self, request: AnchorRequest) -> Iterator[AnchorProofs]:
        """For a drive: the answer to ``request``, and to each ask that would follow it."""
        while answer := self._answer(request):
            after = answer.proofs[-1].place if answer.proofs else request.after
            request = AnchorRequest(
                request.county, request.village, after, request.epoch + len(answer.handovers)
            )
            yield answer

    def _answer(self, request: AnchorRequest) -> AnchorProofs | None:
        proofs: list[Proven] = []
        size = work = 0
        for proof in self.proofs(request.county, request.village, request.after):
            proofs.append(proof)
            size += len(codec.encode(proof))
            work += proof.block.summary.count  # each block's entries are read and hashed
            if size >= ANSWER_BYTES_MAX or work >= BLOCK_ENTRIES_MAX or len(proofs) == PROOFS_MAX:
                break
        if not proofs:
            return None
        last = min(proofs[-1].block.header.epoch, request.epoch + HANDOVERS_MAX)
        handovers = (
            self.handovers(request.county, last)[request.epoch :] if last > request.epoch else ()
        )
        known = [
            each for each in proofs if each.block.header.epoch <= request.epoch + len(handovers)
        ]
        if not known and not handovers:
            return None
        return AnchorProofs(request.county, request.village, handovers, tuple(known))

    def proofs(self, county: bytes, village: bytes, after: bytes = b"") -> Iterator[Proven]:
        """The proofs that concern a village, in the county's order, from above a place."""
        prefix = _PROOF + county + village
        start, end = prefix + after + b"\x00", prefix + b"\xff" * (PLACE_BYTES + 1)
        while rows := self._disk.scan(Space.LOCAL, start, end, limit=PROOFS_MAX):
            for key, raw in rows:
                proof = codec.decode(raw, Proven) if raw else self._make(county, village, key)
                if proof is not None:
                    yield proof
            start = rows[-1][0] + b"\x00"

    def handovers(self, county: bytes, epoch: int) -> tuple[Handover, ...]:
        """A county's handovers up to ``epoch``, as far as they are here."""
        chains, kept = self._chains, kept_handovers(self._disk, county)
        epochs = chains.epochs(county)
        if len(kept) >= epoch or epochs is None:
            return kept[:epoch]
        try:
            return handovers_to(epoch, epochs, lambda at: chains.block_at(county, at))
        except REQUEST_ERRORS:
            return kept

    def _make(self, county: bytes, village: bytes, key: bytes) -> Proven | None:
        """The proof of the home ledger's anchor at a place; ``None`` if a piece is not here."""
        height, index = int.from_bytes(key[-PLACE_BYTES:-2], "big"), int.from_bytes(key[-2:], "big")
        home = self._ledgers.home
        if home is None or home.ledger != county or height > home.durable_height:
            return None
        if self._opened is None or self._opened.light.header.height != height:
            self._opened = self._open(county, height)
        block = self._opened
        entry = self._village_blocks.find(block.ids[index]) if block else None
        if block is None or entry is None:
            return None
        paths = (tuple(merkle_proof(leaves, index)) for leaves in (block.ids, block.verdicts))
        placed = Placed(index, next(paths), APPLIED, b"", next(paths))
        waiting = self._ledgers.deferred_entries.types_waiting(village)
        named = None if waiting is None or len(waiting) > KINDS_MAX else tuple(waiting)
        return Proven(block.light, placed, entry.raw, named)

    def _open(self, county: bytes, height: int) -> _Opened | None:
        light = lighten(lambda at: self._chains.block_at(county, at), height)
        body = self._village_blocks.body(county, height)
        ordering = ordering_of(self._disk, self._logs, county, height, body) if body else None
        if light is None or ordering is None:
            return None
        ids = ordering.names()
        return _Opened(light, ids, list(map(verdict_leaf, ids, ordering.verdicts(), strict=False)))


class AnchorProofClient(Component):
    """Asks for proofs, checks and keeps them; only with ``mesh.own_part``."""

    messages = (MessageType(AnchorProofs, price=64, since=3),)

    def __init__(
        self,
        basics: NodeBasics,
        disk: Disk,
        verify: VerifySignature,
        *,
        anchor_proof_server: AnchorProofServer,
        anchoring: AnchorRounds,
        filter_client: FilterClient,
    ) -> None:
        self._network, self._registry, self._logs = basics.network, basics.registry, basics.logs
        self._chains, self._watches, self._trust = basics.chains, basics.watches, basics.trust
        self._anchor_proof_server, self._anchoring = anchor_proof_server, anchoring
        self._filter_client = filter_client
        self._disk = disk
        self._verify = verify
        self.deadline: Instant | None = None
        """When to ask again."""
        self._requested: dict[tuple[bytes, bytes, bytes], None] = {}
        """Peer, county and village of each open question."""
        self._round = 0
        """Which of the connected county devices is asked."""

    def on_deadline(self, effects: StepEffects) -> None:
        """Ask for what is new here since the last time; after a while again, and others."""
        if effects.due(self.deadline):
            self.deadline, self._requested = None, {}
            self._round += 1
        if self._filter_client.neighbours:
            self._filter_client.renew(effects)
            self._request_all(effects)

    def peer_down(self, effects: StepEffects, peer: bytes) -> None:
        """Its questions ended with the channel."""
        self._requested = {each: None for each in self._requested if each[0] != peer}

    def lacking(self) -> Iterator[AnchorRequest]:
        """For a drive: where a county left off, for each ledger of which it gave proofs."""
        for county in sorted(self._watches):
            epoch = len(self._starts(county)) - 1
            for village, after in rows_under(self._disk, Space.LOCAL, _ANNOUNCED_KEY + county):
                yield AnchorRequest(county, village, after, epoch)

    def _request_all(self, effects: StepEffects) -> None:
        """Have a question open with one county device and with all inside the village."""
        filter_client = self._filter_client
        near = filter_client.neighbours
        counties = sorted(peer for peer, each in near.items() if each.is_county)
        peers = [peer for peer, each in near.items() if not each.is_outside]
        peers += [counties[self._round % len(counties)]] if counties else []
        for county in sorted(self._watches)[:COUNTIES_MAX] if peers else ():
            for village in filter_client.ledgers():
                for peer in peers:
                    if (peer, county, village) not in self._requested:
                        self._send_request(effects, peer, county, village)

    def _send_request(
        self, effects: StepEffects, peer: bytes, county: bytes, village: bytes
    ) -> None:
        if self._filter_client.neighbours[peer].is_county:
            after = self._disk.get(Space.LOCAL, _ANNOUNCED_KEY + county + village) or b""
        else:
            prefix = _PROOF + county + village
            end = prefix + b"\xff" * (PLACE_BYTES + 1)
            rows = self._disk.scan(Space.LOCAL, prefix, end, limit=1, reverse=True)
            after = rows[0][0][-PLACE_BYTES:] if rows else b""
        epoch = len(self._starts(county)) - 1
        self._requested[peer, county, village] = None
        self.deadline = self.deadline or Instant(
            effects.now + self._filter_client.patience_ms(REQUEST_MS)
        )
        effects.send(peer, AnchorRequest(county, village, after, epoch), control=True)

    def receive(self, effects: StepEffects, peer: bytes, answer: AnchorProofs) -> None:
        """Take what was asked for, and ask on if it brought anything."""
        county, village = answer.county, answer.village
        if (peer, county, village) not in self._requested:
            return
        try:
            self.take(effects, answer, is_county=self._filter_client.neighbours[peer].is_county)
        except (CredentialError, DecodeError) as error:
            self._trust.shun(effects, peer)
            effects.drop(peer, str(error))
            return
        self._send_request(effects, peer, county, village)

    def take(self, effects: StepEffects, answer: AnchorProofs, *, is_county: bool) -> None:
        """Check and keep what is new. Raises ``CredentialError`` or ``DecodeError``."""
        county, village = answer.county, answer.village
        starts = self._follow(effects, county, answer.handovers)
        for proof in answer.proofs:
            kept = self._disk.get(Space.LOCAL, _PROOF + county + village + proof.place)
            if kept is None or (is_county and kept != codec.encode(proof)):
                self._take(effects, (county, village), proof, starts)
        if answer.proofs and is_county:
            self._disk.stage(
                Space.LOCAL, _ANNOUNCED_KEY + county + village, answer.proofs[-1].place
            )
            effects.staged = True

    def _starts(self, county: bytes) -> list[Checkpoint]:
        """Where each epoch of a county begins, as far as they were followed."""
        founding = self._chains.founding(county)
        assert founding is not None  # it is watched
        return [
            genesis_checkpoint(founding.genesis.epoch()),
            *map(_start_after, kept_handovers(self._disk, county)),
        ]

    def _follow(
        self, effects: StepEffects, county: bytes, handovers: tuple[Handover, ...]
    ) -> list[Checkpoint]:
        """Check and keep the handovers that are new. Raises ``CredentialError``."""
        starts = self._starts(county)
        for handover in handovers:
            if handover.following.number >= len(starts):
                LightChain(starts[-1], verify=self._verify).hand_over(handover)
                key = _HANDOVER + county + len(starts).to_bytes(8, "big")
                self._disk.stage(Space.LOCAL, key, codec.encode(handover))
                starts.append(_start_after(handover))
                effects.staged = True
        return starts

    def _take(
        self, effects: StepEffects, pair: _Pair, proof: Proven, starts: list[Checkpoint]
    ) -> None:
        """Check and keep a proof. Raises ``CredentialError`` or ``DecodeError``."""
        (county, village) = pair
        anchor = self._check(proof, starts)
        if anchor.ledger != village and not any(each.other for each in anchor.refused):
            raise CredentialError("an anchor that concerns another village only")
        self._disk.stage(Space.LOCAL, _PROOF + county + village + proof.place, codec.encode(proof))
        if anchor.ledger == village:
            self._watches[county].note_proven(anchor, proof.waiting)
        self._anchoring.raise_alarms(
            effects,
            (
                each
                for each in anchor.refused
                if anchor.ledger == village or self._logs.place(each.other)
            ),
        )

        def then(later: StepEffects) -> None:
            later.notify(events.AnchorsMoved(county, proof.block.header.height))
            self._anchor_proof_server.tell(later, {pair})

        effects.when_durable(then)

    def _check(self, proof: Proven, starts: list[Checkpoint]) -> Anchor:
        header = proof.block.header
        if header.epoch >= len(starts):
            raise CredentialError("an anchor's proof without the handovers that lead to it")
        if header.epoch + 1 < len(starts) and header.height > starts[header.epoch + 1].height:
            raise CredentialError("a block above the seal of its epoch")
        LightChain(starts[header.epoch], verify=self._verify).check(proof.block)
        entry = open_entry(proof.entry, network=self._network)
        check_placed(proof.placed, entry.id, proof.block.summary)
        anchor = self._registry.body(entry)
        if not isinstance(anchor, Anchor) or proof.placed.code != APPLIED:
            raise CredentialError("what should be a county's anchor is none that was applied")
        return anchor


def kept_handovers(disk: Disk, county: bytes) -> tuple[Handover, ...]:
    """The handovers of a county that came with proofs, in their order."""
    rows = rows_under(disk, Space.LOCAL, _HANDOVER + county)
    return tuple(codec.decode(raw, Handover) for _, raw in rows)


def _start_after(handover: Handover) -> Checkpoint:
    seal = handover.seal.header
    return Checkpoint(handover.following, seal.height, header_digest(seal))


def _place(height: int, index: int) -> bytes:
    return height.to_bytes(8, "big") + index.to_bytes(2, "big")
