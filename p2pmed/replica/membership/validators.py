"""The local ledger's validators from epoch to epoch, and the consensus messages between them.

Rule: an engine hears only messages of its own epoch, from who has a seat in it. Who speaks of an
epoch that is over is handed the seal that ended it; who speaks of a later one is asked for it.
A device keeps vote keys published ahead, so that its absence blocks no change.

And a seat of a Raft ledger is never silent for long. There only the leader's blocks and the others'
entries tell a clock, and the ledger's time runs ahead of the newest of the others by a day at most:
where one device does all the writing, time would stand still, and with it every expiry.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from p2pmed.consensus.interface import Receive, ValidatorAlive
from p2pmed.engine import Instant, earliest_deadline
from p2pmed.errors import REQUEST_ERRORS
from p2pmed.gossip.messages import Ping, Pong
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Registry
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.epochs import next_epoch_of
from p2pmed.ledger.execution import clock_in
from p2pmed.limits import HLC_AHEAD_MS_MAX, PEERS_MAX
from p2pmed.mesh.rule_changes import MeshReady
from p2pmed.mesh.seat_changes import KEYS_REPORTED_MAX, MeshChange, MeshKeys
from p2pmed.mesh.seats import STANDING, keys_ahead, keys_wanted, lost_validators, validator_keys
from p2pmed.quorum.certificate import Epoch
from p2pmed.replica import events
from p2pmed.replica.component import Component, MessageType
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.membership.reconfiguration import Reconfiguration
from p2pmed.replica.membership.vote_keys import VoteKeys
from p2pmed.replica.ordering.local_ledger import OTHER_RULES, ConsensusFrame, LocalLedger
from p2pmed.replica.transfer import chains as chain_events
from p2pmed.wire.codec import Wire
from p2pmed.world import Disk

if TYPE_CHECKING:
    from p2pmed.replica.ordering.ledgers import Ledgers

SEAL_MS: Final = 500
"""A peer that speaks of another epoch is answered so often: its engine says much at once."""
CLOCK_MS: Final = 6 * 3_600_000
"""How often a seat of a Raft ledger looks whether the others know its clock."""
assert 3 * CLOCK_MS < HLC_AHEAD_MS_MAX
ALIVE_MS: Final = 200
"""An engine is told so often that a seat lives: each word wakes it, and it thinks all through. What
silence is measured in, pings and their answers, it is always told."""


class Validators(Component):
    """The validator set of this node's ledger."""

    messages = (MessageType(ConsensusFrame, price=0, is_frequent=True),)

    def __init__(
        self,
        *,
        vote_keys: VoteKeys,
        registry: Registry,
        ledgers: Ledgers,
        links: Mapping[bytes, object],
        write: Callable[[StepEffects, tuple[Draft, ...]], object],
        wall_ms: Callable[[], int],
        disk: Disk,
    ) -> None:
        self.vote_keys = vote_keys
        self.seats: dict[bytes, int] = {}
        """Of the home's other validators, by node."""
        self._me = ledgers.identity.keys.node_id
        self._ledgers = ledgers
        self._links = links
        self._write = write
        self._wall_ms = wall_ms
        self._announced_at: dict[bytes, Instant] = {}
        """By peer: when it may be told again that one of us is in another epoch."""
        self._lived_at: dict[int, Instant] = {}
        """By seat: when the engine was last told that it lives."""
        self._requested = False
        """Whether another epoch was asked for because this one's engine has forgotten."""
        self._repeated = False
        """Whether keys were published again after a refusal; once an epoch, or it might not end."""
        self._awaits_keys = False
        """Whether this seat's request for another epoch was refused because a seat had no key."""
        self._clock_at: Instant | None = None
        """When to look whether the ledger knows this seat's clock."""
        self._tending = Reconfiguration(
            me=self._me, registry=registry, ledgers=ledgers, links=links, disk=disk, write=write
        )

    @property
    def deadline(self) -> Instant | None:
        """When to look whether something has to be said of the seats."""
        return earliest_deadline(self._clock_at, self._tending.deadline)

    def on_deadline(self, effects: StepEffects) -> None:
        """Say what is due, if anything is."""
        if effects.due(self._clock_at):
            self._announce_time(effects)
        if effects.due(self._tending.deadline):
            self._tending.look(effects)

    def take(self, home: LocalLedger) -> None:
        """Know who sits where in this epoch of the home ledger; who cannot judge it carries it."""
        self._lived_at, self._requested = {}, False  # its engine is a new one, and has heard nobody
        self._repeated = self._awaits_keys = False
        self.seats = {
            validator.node: validator_index
            for validator_index, validator in enumerate(home.epoch.validators)
            if validator.node != self._me
        }
        self._clock_at = Instant(0)
        if home.halted == OTHER_RULES:
            self._ledgers.chains.home = None  # its blocks are kept, for others and for the update

    def lives(self, effects: StepEffects, peer: bytes, message: Wire) -> None:
        """``peer`` said something that is not for the engine: if it has a seat, it lives."""
        home, validator = self._ledgers.home, self.seats.get(peer)
        if home is None or validator is None:
            return
        at = self._lived_at.get(validator)
        if at is None or effects.now - at >= ALIVE_MS or type(message) in (Ping, Pong):
            self._lived_at[validator] = effects.now
            home.run(effects, ValidatorAlive(validator))

    def receive(self, effects: StepEffects, peer: bytes, frame: ConsensusFrame) -> None:
        """An engine's message: for ours if it is of this epoch, else one of us is behind."""
        home = self._ledgers.home
        if home is None or frame.ledger != home.ledger:
            return
        if frame.epoch == home.epoch.number:
            validator = self.seats.get(peer)
            if validator is not None:
                home.run(effects, Receive(validator, frame.message))
        elif effects.now >= self._announced_at.get(peer, effects.now):
            if len(self._announced_at) > PEERS_MAX:
                self._announced_at.clear()
            self._announced_at[peer] = Instant(effects.now + SEAL_MS)
            if frame.epoch < home.epoch.number:
                self._offer_seal(effects, peer, frame.epoch)
            else:
                heads = ((home.ledger, self._ledgers.chains.height(home.ledger) + 1),)
                self._ledgers.hear(effects, chain_events.HeadsSeen(peer, heads))

    def _offer_seal(self, effects: StepEffects, peer: bytes, number: int) -> None:
        """Hand ``peer`` the seal that ended an epoch: whoever lacks it votes in vain."""
        home = self._ledgers.home
        assert home is not None
        begun = home.chain.epochs.begun_at(number + 1)
        offer = None if begun is None else self._ledgers.chains.offer(home.ledger, begun - 1)
        if offer is not None and peer in self._links:
            effects.send(peer, offer, control=False)

    def on_epoch(self, effects: StepEffects, old: Epoch, decided_here: bool) -> None:
        """The seal of ``old`` is durable, and the next epoch's engine runs if it has a seat."""
        home = self._ledgers.home
        assert home is not None
        self.take(home)
        self._announced_at = {}
        effects.notify(events.EpochBegun(home.ledger, home.epoch.number, home.seat))
        self.speak(effects)
        if not decided_here:
            return
        validators = {v.node for v in (*old.validators, *home.epoch.validators)}
        for peer in sorted(validators):
            if peer != self._me:
                self._offer_seal(effects, peer, old.number)

    def arrive(self, effects: StepEffects) -> None:
        """This node lives in another ledger now, perhaps again: it may have forgotten its votes."""
        if self._ledgers.identity.muted:
            self.publish_keys(effects)

    def speak(self, effects: StepEffects) -> None:
        """Publish what the mesh is to know of a seat: keys for coming epochs, and known rules."""
        self.publish_keys(effects)
        self._ledgers.rule_upgrades.tell(effects)
        self._tending.soon(effects)

    def _announce_time(self, effects: StepEffects) -> None:
        """Write something if a Raft ledger has not heard this seat's clock for long."""
        home = self._ledgers.home
        if home is None or home.seat is None or home.founding.genesis.engine != "raft":
            self._clock_at = None
            return
        self._clock_at = Instant(effects.now + CLOCK_MS)
        announced = clock_in(home.chain.state, self._me) or home.founding.genesis.created
        if home.halted or self._wall_ms() - announced < CLOCK_MS:
            return
        known = self._ledgers.rule_upgrades.announced()
        with suppress(*REQUEST_ERRORS):  # a log that forked takes nothing more
            self._write(effects, (Draft(body=MeshReady(rules=known)),))

    def is_keyless(self) -> bool:
        """Whether this node has a seat whose vote key is lost to it.

        The secret half is gone, or a Raft home has forgotten what it signed with it: by its own
        word, or because its engine found out.
        """
        home = self._ledgers.home
        if home is None or home.seat is None:
            return False
        lost = self._is_lost(home, home.epoch.validators[home.seat].vote_key)
        return lost or home.has_forgotten

    def look_back(self, effects: StepEffects, final: events.BlockFinalized) -> None:
        """A block was decided, and may have shown the engine that it has forgotten promises.

        Then it has no voice any more, and in the next epoch, with another key, it has.
        Or the block has refused vote keys on which this node's request for that epoch relied.
        Or it has brought the key of another seat, for lack of which that request was refused.
        """
        self._tending.soon(effects)
        home = self._ledgers.home
        if home is None or home.seat is None:
            return
        if not self._requested and home.has_forgotten:
            self._requested = True
            self.publish_keys(effects)
        elif not self._repeated and home.needs_fresh_key and self._refuses_own_keys(final):
            self._repeated = True
            self.publish_keys(effects)
        self._request_again(effects, home, final)

    def _request_again(
        self, effects: StepEffects, home: LocalLedger, final: events.BlockFinalized
    ) -> None:
        """Repeat a request for another epoch once every seat has a key for it."""
        self._awaits_keys |= any(
            entry.author == self._me
            and entry.kind == "mesh.change"
            and verdict.code == Rejection.VOTE_KEY_MISSING
            for entry, verdict in final.judged
        )
        state = home.chain.state
        if self._awaits_keys and all(
            keys_ahead(state, node) for node in validator_keys(home.epoch)
        ):
            self._awaits_keys = False
            if self.is_keyless():
                self.publish_keys(effects)

    def _refuses_own_keys(self, final: events.BlockFinalized) -> bool:
        return any(
            entry.author == self._me and entry.kind == "mesh.keys" and not verdict.applied
            for entry, verdict in final.judged
        )

    def _is_lost(self, home: LocalLedger, key: bytes) -> bool:
        return self.vote_keys.signer(key, fresh=home.needs_fresh_key) is None

    def _wants_keys(self, home: LocalLedger) -> bool:
        """Whether it has a seat, or may get one again and used its keys up while it was away."""
        state = home.chain.state
        had = STANDING.get(state, self._me) is not None
        return home.seat is not None or (had and not keys_ahead(state, self._me))

    def publish_keys(self, effects: StepEffects) -> None:
        """Publish vote keys until there are enough ahead, so that absence blocks no change.

        Published ones whose secret half is gone, as after an old backup was restored, are named
        as lost: the next epoch would seat a device that cannot vote. If that of this epoch is
        gone, people are told, and the same seats with fresh keys are asked for. A restored Raft
        home does so with all keys that it had: where the others are a quorum, it votes again
        without anybody's word. So does one whose engine found rows gone, with the key of this epoch
        alone: no other has signed anything. A restored BFT home recovers first (R12).
        """
        home = self._ledgers.home
        if home is None or home.halted or not self._wants_keys(home):
            return
        if home.needs_fresh_key and home.engine is not None:  # it votes with one
            self._ledgers.recovered(effects)
        keyless = self.is_keyless()
        if keyless:
            effects.notify(events.Alarm("vote_key_lost", (home.ledger,)))
        muted = self._ledgers.identity.muted
        if muted and home.founding.genesis.engine == "bft":
            return
        state = self._ledgers.overlay.state()
        ahead = keys_ahead(state, self._me)
        final = keys_ahead(home.chain.state, self._me)  # their secret halves are durable, or gone
        lost = [key for key in ahead if key in final and self._is_lost(home, key)]
        wanted = keys_wanted(home.epoch, home.founding.genesis.engine)
        missing = min(wanted - len(ahead) + len(lost), KEYS_REPORTED_MAX)
        if keyless and home.seat is not None and self._me not in lost_validators(state, home.epoch):
            lost.append(home.epoch.validators[home.seat].vote_key)
        drafts: list[Draft] = []
        if missing > 0 or lost:
            network = self._ledgers.identity.network
            made = self.vote_keys.make(
                max(0, missing), network=network, ledger=home.ledger, fresh=muted
            )
            drafts.append(Draft(body=MeshKeys(keys=made, lost=tuple(sorted({*lost})))))
        following = next_epoch_of(state)  # after a seal it is the one that has just begun
        if keyless and (following is None or following.number <= home.epoch.number):
            number, faulty_count = home.epoch.number, home.epoch.liars
            drafts.append(
                Draft(body=MeshChange(epoch=number, add=(), remove=(), liars=faulty_count))
            )
        if drafts:
            effects.staged = True
            with suppress(*REQUEST_ERRORS):  # a log that forked takes nothing more
                self._write(effects, tuple(drafts))
