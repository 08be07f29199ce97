"""Carry questions to a county and its answers back, over a line (``spec/questions.md``).

A device without a line of its own asks its neighbours, which pass the question on once.

Failure table: a question without an answer is sent again twice, and then waits for the next line or
drive; a piece that was not asked for is ignored; whoever sends a false answer loses its channel.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Annotated, Final

import msgspec

from p2pmed.engine import Instant, earliest_deadline
from p2pmed.errors import DecodeError
from p2pmed.gossip.engine import GossipEngine
from p2pmed.kinds.shown_things import Thing
from p2pmed.limits import BATCH_BYTES_MAX
from p2pmed.replica.basics import NodeBasics
from p2pmed.replica.component import Component, MessageType
from p2pmed.replica.county_sync.anchors.anchor_tracker import COUNTY_ROLES
from p2pmed.replica.county_sync.log_ends import LOG_ENDS, LogEndsRelay
from p2pmed.replica.county_sync.questions import county_verdicts as verdicts
from p2pmed.replica.county_sync.questions import signed_answers
from p2pmed.replica.county_sync.questions.answer_server import Answering
from p2pmed.replica.county_sync.questions.county_verdicts import CountyVerdicts
from p2pmed.replica.county_sync.questions.kept_answers import Kept, KeptAnswers
from p2pmed.replica.county_sync.questions.signed_answers import Answer, Question, Statement
from p2pmed.replica.county_sync.scope import SyncScope
from p2pmed.replica.effects import StepEffects
from p2pmed.values import MutableStruct, field
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes16, NonNegativeInt, Wire
from p2pmed.world import Space, World

if TYPE_CHECKING:
    from p2pmed.replica.events import LinkUp

QUESTIONS: Final = 4
"""The channel version from which on these messages may travel."""
PIECE_BYTES: Final = BATCH_BYTES_MAX // 4
"""Nine seconds at 30 kbit/s."""
RETRY_MS: Final = 15_000
FAR_RETRY_MS: Final = 60_000
"""A piece takes 33 s at 8 kbit/s, and the round trip may take 10 s."""
TRIES: Final = 3
FLYING_MAX: Final = 64
"""Questions on their way, and as many that are passed on for neighbours."""
SENDING_MAX: Final = 16
"""Long answers that a county keeps until their last piece is fetched."""
_ANSWERS: Final = b"county answers"
"""Row of ``Space.LOCAL``: a county that answers questions has been met."""


class QueryCounty(Wire, tag=28):
    """A question; without one, a request for the answer's piece at ``offset``."""

    number: Bytes16
    question: Question | None
    offset: NonNegativeInt
    is_passed_on: bool


class AnswerPiece(Wire, tag=29):
    """A piece of an encoded ``Answer``; with a ``size`` of 0, the sender has none."""

    number: Bytes16
    size: Annotated[int, msgspec.Meta(ge=0, le=signed_answers.ANSWER_BYTES_MAX)]
    offset: NonNegativeInt
    data: Annotated[bytes, msgspec.Meta(max_length=PIECE_BYTES)]


class _Flying(MutableStruct):
    """A question on its way."""

    slot: bytes
    peers: list[bytes]
    """The first is asked; the others are next."""
    due: Instant
    tries: int = 1
    got: bytearray = field(default_factory=bytearray)


class Questions(Component):
    """Asks, passes on and answers."""

    messages = (
        MessageType(
            QueryCounty, "serve", price=256, since=QUESTIONS, is_retried=True, is_read_only=True
        ),
        MessageType(AnswerPiece, "take_piece", price=0, since=QUESTIONS),
    )

    def __init__(
        self,
        basics: NodeBasics,
        world: World,
        *,
        answering: Answering,
        log_ends: LogEndsRelay,
        county_verdicts: CountyVerdicts,
        gossip: GossipEngine,
        kept_answers: KeptAnswers,
        scope: SyncScope,
    ) -> None:
        self._network, self._watches, self._links = basics.network, basics.watches, basics.links
        self._trust = basics.trust
        self._county_verdicts, self._gossip = county_verdicts, gossip
        self._kept_answers, self._scope = kept_answers, scope
        self._world = world
        self.answering, self.log_ends = answering, log_ends
        self._flying: dict[bytes, _Flying] = {}
        self._passed: dict[bytes, tuple[bytes, bytes]] = {}
        """By number: the neighbour that asked, and the county's device."""
        self._sending: dict[tuple[bytes, bytes], bytes] = {}

    @property
    def deadline(self) -> Instant | None:
        """The next time to retry an unanswered query, or to check devices' reported log lengths."""
        if not self._flying:
            return self.log_ends.deadline
        return earliest_deadline(
            self.log_ends.deadline, min(each.due for each in self._flying.values())
        )

    # --- asking -----------------------------------------------------------------------------

    def is_flying(self, slot: bytes) -> bool:
        """Whether an answer may come soon."""
        return any(each.slot == slot for each in self._flying.values())

    @property
    def has_met_county(self) -> bool:
        """Whether this village's county is known to answer questions."""
        return self._world.disk.get(Space.LOCAL, _ANSWERS) is not None

    def note_county(self, effects: StepEffects) -> None:
        """Remember that the county answers questions."""
        if not self.has_met_county and self.has_space:
            self._world.disk.stage(Space.LOCAL, _ANSWERS, b"")
            effects.staged = True

    @property
    def has_space(self) -> bool:
        """Whether the disk can take a question and its answer."""
        return not getattr(self._world.disk, "low", False)

    def ask(self, effects: StepEffects, thing: Thing) -> None:
        """Open a question, and send it if there is a line."""
        if self.has_space:
            effects.staged = True
            self._send(effects, self._kept_answers.note(thing, self._world.clock.wall_ms()))

    @property
    def may_send(self) -> bool:
        """Whether a background query may be sent: under half of the in-flight limit is in use.

        The other half is kept for users.
        """
        return 2 * len(self._flying) < FLYING_MAX

    def request_again(self, effects: StepEffects, kept: Kept) -> None:
        """Resend a stored query to the county's server, to refresh its cached response.

        The patient's card need not be scanned again.
        """
        self._send(effects, kept)

    def _counties(self) -> list[bytes]:
        """The connected devices that may answer: a county's before a hospital's."""
        able = self._scope.counties()
        return sorted(able, key=lambda e: ("county" not in self._trust.roles_of(self._links[e]), e))

    def _send(self, effects: StepEffects, kept: Kept, tries: int = 1) -> None:
        self._flying = {n: each for n, each in self._flying.items() if each.slot != kept.slot}
        peers = self._counties() or sorted(self._links)
        if peers and len(self._flying) < FLYING_MAX:
            first = (tries - 1) % len(peers)
            self._request_next(
                effects, _Flying(kept.slot, peers[first:] + peers[:first], effects.now, tries)
            )

    def _request_next(self, effects: StepEffects, flying: _Flying) -> None:
        if flying.peers and (kept := self._kept_answers.kept.get(flying.slot)):
            number = self._world.entropy.token(16)
            self._flying[number], flying.due = flying, self._due(effects, flying.peers[0])
            flying.got.clear()
            question = self._kept_answers.question(kept, self._world.clock.wall_ms())
            effects.send(flying.peers[0], QueryCounty(number, question, 0, False), control=False)

    def _due(self, effects: StepEffects, peer: bytes) -> Instant:
        """When to give up on a piece. Behind a neighbour there may be a far line too."""
        gossip = self._gossip
        may_be_far = gossip.is_far(peer) or gossip.overlay.has_uplink(peer)
        patience_ms = FAR_RETRY_MS if may_be_far else max(RETRY_MS, 8 * gossip.round_trip_ms(peer))
        return Instant(effects.now + patience_ms)

    def on_deadline(self, effects: StepEffects) -> None:
        """Retry timed-out queries, and report the lengths of this device's logs if that is due.

        A retry goes to another device if there is one.
        """
        if stated := self.log_ends.look(effects):
            self._announce(effects, stated, self.log_ends.listeners(), bool(self._counties()))
        for number, flying in list(self._flying.items()):
            if effects.due(flying.due):
                del self._flying[number]
                kept = self._kept_answers.kept.get(flying.slot)
                if kept is not None and flying.tries < TRIES:
                    self._send(effects, kept, flying.tries + 1)

    def _announce(
        self, effects: StepEffects, stated: Question, peers: list[bytes], is_last_hop: bool
    ) -> None:
        """Send a statement of log ends, which gets no answer."""
        number = stated.has[-16:]
        for peer in peers:
            effects.send(peer, QueryCounty(number, stated, 0, is_last_hop), control=False)

    def peer_up(self, effects: StepEffects, up: LinkUp) -> None:
        """A line to the county is back: ask what is open, the newest first."""
        if up.peer in self._counties() and not self.answering.is_county:
            self.note_county(effects)
            for stated in self.log_ends.kept():
                self._announce(effects, stated, [up.peer], is_last_hop=True)
            waiting = self._kept_answers.open_questions(self._world.clock.wall_ms())
            for kept in sorted(waiting, key=lambda each: -each.asked.time)[:FLYING_MAX]:
                if (
                    not kept.is_answered
                    or not kept.statement
                    or kept.statement.asked < kept.asked.time
                ):
                    self._send(effects, kept)

    def peer_down(self, effects: StepEffects, peer: bytes) -> None:
        """Resend to other peers the queries that a disconnected peer left unanswered."""
        self._sending = {key: raw for key, raw in self._sending.items() if key[0] != peer}
        for number, (requester, county) in list(self._passed.items()):
            if peer in (requester, county):
                del self._passed[number]
                if peer == county and requester in self._links:
                    effects.send(requester, AnswerPiece(number, 0, 0, b""), control=False)
        for number, flying in list(self._flying.items()):
            is_asked = flying.peers[0] == peer
            flying.peers = [each for each in flying.peers if each != peer]
            if is_asked:
                self._request_next(effects, self._flying.pop(number))

    def take_piece(self, effects: StepEffects, peer: bytes, piece: AnswerPiece) -> None:
        """Collect an answer, or pass it back to the neighbour that asked."""
        requester, county = self._passed.get(piece.number, (b"", b""))
        if county == peer:
            effects.send(requester, piece, control=False)
            return
        flying = self._flying.get(piece.number)
        if flying is None or flying.peers[0] != peer:
            return
        flying.got += piece.data
        if piece.data and len(flying.got) < piece.size:
            flying.due = self._due(effects, peer)
            effects.send(
                peer, QueryCounty(piece.number, None, len(flying.got), False), control=False
            )
            return
        del self._flying[piece.number]
        try:
            if piece.data and self._take_whole(effects, bytes(flying.got)):
                return
        except DecodeError as error:
            effects.drop(peer, str(error))
        del flying.peers[0]
        self._request_next(effects, flying)

    def _take_whole(self, effects: StepEffects, raw: bytes) -> bool:
        answer = codec.decode(raw, Answer, limit=signed_answers.ANSWER_BYTES_MAX)
        kept = self.take(effects, answer)
        if kept is not None and kept.lacking and answer.entries:
            self._send(effects, kept)
        return kept is not None

    def take(self, effects: StepEffects, answer: Answer) -> Kept | None:
        """Keep an answer to an open question. Raises ``DecodeError`` if no county signed it."""
        signer, by, payload = signed_answers.opened(
            answer.signed, answer.chain, signed_answers.DOMAIN, self._network, self._trust
        )
        if COUNTY_ROLES.isdisjoint(by.roles):
            raise DecodeError("an answer that no county signed")
        if self._trust.is_revoked(signer, answer.chain):
            return None
        statement = codec.decode(payload, Statement)
        self.note_county(effects)
        kept = self._kept_answers.asking(statement.question)
        if kept is None or not self.has_space or statement.ledger not in self._watches:
            return None
        if not self._kept_answers.take(kept, statement, answer.content, answer.entries):
            return None
        if kept.asked.topic == verdicts.TOPIC:
            self._county_verdicts.take(kept.content)
        effects.staged = True
        return kept

    # --- answering --------------------------------------------------------------------------

    def serve(self, effects: StepEffects, peer: bytes, request: QueryCounty) -> None:
        """Answer a peer's query if this node is a synced county server, or else forward it."""
        if request.question is not None and request.question.topic == LOG_ENDS:
            if self.log_ends.take(request.question, peer) and not request.is_passed_on:
                self._announce(effects, request.question, self._counties(), is_last_hop=True)
            return
        if (
            not self.answering.can_answer
            and not request.is_passed_on
            and self._pass_on(effects, peer, request)
        ):
            return
        raw = self._sending.pop((peer, request.number), b"")
        if request.question is not None:
            answer = self.answering.answer(request.question)
            raw = codec.encode(answer) if answer else b""
        data = raw[request.offset : request.offset + PIECE_BYTES]
        if request.offset + len(data) < len(raw):
            if len(self._sending) >= SENDING_MAX:
                del self._sending[next(iter(self._sending))]
            self._sending[peer, request.number] = raw
        effects.send(
            peer, AnswerPiece(request.number, len(raw), request.offset, data), control=False
        )

    def _pass_on(self, effects: StepEffects, peer: bytes, request: QueryCounty) -> bool:
        if request.question is not None and (counties := self._counties()):
            if len(self._passed) >= FLYING_MAX:
                del self._passed[next(iter(self._passed))]
            self._passed.setdefault(request.number, (peer, counties[0]))
        requester, county = self._passed.get(request.number, (b"", b""))
        if requester == peer:
            effects.send(county, msgspec.structs.replace(request, is_passed_on=True), control=False)
        return requester == peer
