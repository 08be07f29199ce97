"""Bootstrap a ledger among peers that have none: who is in sight, and the genesis they sign.

Rule: a node that has no home tells the founding core (``replica/membership/mesh_founding.py``) who
could vote, and carries out what that decides. The one open genesis is durable before it is signed,
so that a node never binds itself twice. What others offered waits on the disk for the operator's
word: it is said once, and people take longer to answer than a clinic's power may last.

Failure table:

=====================================  =====================================================
not all named nodes signed in time     the genesis is released, the operator's request refused
a founding that is wrong               whoever told it is dropped: to check it costs signatures
a home restored from a backup          may have signed what it forgot: it founds nothing
a founding under way                   the second proposal is refused, the first stays awaited
nobody is there, for days              nothing is due here until somebody comes
=====================================  =====================================================
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Final

from p2pmed.engine import DeadlineReached, Instant, earliest_deadline
from p2pmed.errors import Conflict, CredentialError, Unavailable
from p2pmed.kinds.registry import Registry
from p2pmed.ledger.genesis import FoundingProof, Genesis, ledger_id, sign_genesis
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.mesh.membership import LogOpen
from p2pmed.mesh.seats import keys_ahead
from p2pmed.replica import events
from p2pmed.replica.component import Component, MessageType
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.events import LinkUp
from p2pmed.replica.membership import mesh_founding as formation
from p2pmed.replica.membership.candidates import Candidates
from p2pmed.replica.membership.mesh_founding import (
    Formation,
    FormationMessage,
    GenesisConsent,
    GenesisDone,
    GenesisOffer,
    GenesisWithdraw,
    MeshPolicy,
    Neighbour,
)
from p2pmed.replica.network.authentication import CredentialVerifier
from p2pmed.replica.ordering.ledgers import GENESIS, Ledgers
from p2pmed.values import replace
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes32, NonNegativeInt, Wire
from p2pmed.world import Disk, Space, World

SIGHT_MS: Final = 500
"""How often a node without a ledger looks at who is in sight, while anybody is."""
KEEP_MS: Final = 1_000
"""Between two writes of what others offered."""
OFFERS: Final = b"offers"
"""Row of ``Space.LOCAL``: foundings that others offered and nobody here has answered."""


PROPOSED: Final = b"proposed"
"""Row of ``Space.LOCAL``: the last genesis proposed here, and how long it waits for the others."""


class _Proposed(Wire):
    """The row ``PROPOSED``."""

    ledger: Bytes32
    patience_ms: NonNegativeInt


class _Offers(Wire):
    """The row ``OFFERS``."""

    offers: tuple[tuple[Bytes32, Genesis], ...]
    """Proposer and genesis."""


def _read_offers(disk: Disk) -> dict[bytes, Genesis]:
    raw = disk.get(Space.LOCAL, OFFERS)
    return {} if raw is None else dict(codec.decode(raw, _Offers).offers)


def _read_open(disk: Disk, now: Instant) -> tuple[tuple[Genesis, Instant] | None, int]:
    """The one open genesis, since now, and how long its proposer waits if that is this node."""
    raw, own = disk.get(Space.LOCAL, GENESIS), disk.get(Space.LOCAL, PROPOSED)
    if raw is None:
        return None, 0
    genesis = codec.decode(raw, Genesis)
    proposed = None if own is None else codec.decode(own, _Proposed)
    is_ours = proposed is not None and proposed.ledger == ledger_id(genesis)
    return (genesis, now), proposed.patience_ms if proposed is not None and is_ours else 0


class Bootstrap(Component):
    """Drives the founding core. ``links`` are the connected peers with their chains.

    ``common_wall()`` is the time that most of them tell.
    """

    messages = (
        # Their signatures are checked at once.
        MessageType(GenesisOffer, price=128),
        MessageType(GenesisConsent, price=64),
        MessageType(GenesisDone, price=256),
        MessageType(GenesisWithdraw, price=64),
    )

    def __init__(
        self,
        *,
        world: World,
        policy: MeshPolicy,
        rules: tuple[bytes, ...],
        registry: Registry,
        logs: AuthorLogs,
        links: Mapping[bytes, tuple[bytes, ...]],
        trust: CredentialVerifier,
        ledgers: Ledgers,
        common_wall: Callable[[], int],
    ) -> None:
        identity = ledgers.identity
        now = world.clock.now()
        open_genesis, patience_ms = _read_open(world.disk, now)
        self.formation = Formation(
            me=identity.keys.node_id,
            network=identity.network,
            rules=rules,
            chain=identity.chain,
            policy=policy,
            entropy=world.entropy,
            open_genesis=open_genesis,
            patience_ms=patience_ms,
            offered=_read_offers(world.disk),
        )
        self._kept = self.formation.offers()
        """Offers as the disk has them, and when they may be written again."""
        self._keep_at = now
        self._world, self._newest_rules = world, rules[0]
        self._links = links
        self._ledgers = ledgers
        self._common_wall = common_wall
        self._me = identity.keys.node_id
        self._chain = identity.chain
        self._sight_at: Instant | None = now
        self._sights = Candidates(
            me=self._me,
            network=identity.network,
            logs=logs,
            registry=registry,
            roles_of=trust.roles_of,
        )
        self._request: int | None = None
        """The operator's word to found, while it waits for its answer."""

    @property
    def deadline(self) -> Instant | None:
        """When to look again, or to give a founding up; muted, it does neither."""
        if self._ledgers.identity.muted:
            return None
        return earliest_deadline(self._sight_at, self.formation.deadline)

    def on_deadline(self, effects: StepEffects) -> None:
        """Look who is in sight, and let the founding core act on time."""
        if effects.due(self._sight_at):
            self._sight_at = None
            self.look(effects)
        if effects.due(self.formation.deadline):
            self._form(effects, DeadlineReached())

    def settled(self) -> int | None:
        """There is a home, and nothing to found any more; returns the request that awaits it."""
        open_offer = self._world.disk.get(Space.LOCAL, GENESIS) is not None
        home = self._ledgers.home
        self.formation.settle(b"" if home is None else home.ledger, open_offer=open_offer)
        request, self._request = self._request, None
        return request

    # --- who is in sight --------------------------------------------------------------------

    def look(self, effects: StepEffects) -> None:
        """Tell the founding core who is in sight, if it may still found."""
        if self._ledgers.home is not None:
            if self.formation.proposes:  # a successor of it
                self._look(effects)
        else:
            self._look(effects)
            if self._links or self.formation.offers() != self._kept:
                self._sight_at = Instant(effects.now + SIGHT_MS)

    def _look(self, effects: StepEffects) -> None:
        home = self._ledgers.home
        self.formation.survives = None
        if home is not None:  # a successor may follow it
            known = home.chain
            self.formation.survives = (home.ledger, known.height, known.head_digest)
            self.formation.kept_ms = self._ledgers.time.kept_ms(known.time_ms)
        chains = self._ledgers.chains
        validators = {
            validator.node
            for ledger, _ in chains.heads()
            if (founding := chains.founding(ledger)) is not None
            for epoch in (founding.genesis, chains.epoch(ledger))
            if epoch is not None
            for validator in epoch.validators
        }
        nodes = []
        openings = self._sights.openings({self._me, *self._links})
        for node, opening in sorted(openings.items()):
            chain = self._chain if node == self._me else self._links[node]
            nodes.append(
                Neighbour(
                    node=node,
                    vote_key=self._vote_key_of(node, opening),
                    roles=self._sights.roles(node, chain),
                    free=home is not None or node not in validators,
                )
            )
        self._form(effects, formation.Neighbours(tuple(nodes)))

    def _vote_key_of(self, node: bytes, opening: LogOpen) -> bytes:
        """A key that no epoch of the home ledger has used."""
        home = self._ledgers.home
        ahead = keys_ahead(home.chain.state, node) if home is not None else ()
        return ahead[0] if ahead else opening.vote_keys[0].key

    # --- founding ---------------------------------------------------------------------------

    def peer_up(self, effects: StepEffects, up: LinkUp) -> None:
        """A candidate may have come into sight."""
        self.look(effects)

    def peer_down(self, effects: StepEffects, peer: bytes) -> None:
        """A candidate may have gone."""
        self.look(effects)

    def receive(self, effects: StepEffects, peer: bytes, message: FormationMessage) -> None:
        """A peer's word on a founding."""
        if self._ledgers.home is not None:
            self._look(effects)
        self._form(effects, formation.FromFounder(peer, message))

    def decide(
        self, effects: StepEffects, request: int, word: formation.Propose | formation.Accept
    ) -> None:
        """The operator's word: to found, or to accept an offer; answered when the ledger exists.

        Raises ``Conflict`` if this node may not found, or does so already.
        """
        home, restart = self._ledgers.home, self._ledgers.restart
        if home and isinstance(word, formation.Propose) and self._leaves_stranger(word):
            self._request = request
            restart.leave_alone(effects, home, word, self._newest_rules)
        else:
            self._decide(effects, request, word)

    def _leaves_stranger(self, word: formation.Propose) -> bool:
        """Whether a device in another place's ledger is told to found its own."""
        return not (word.successor or word.members) and self._ledgers.restart.is_in_strangers()

    def _decide(
        self, effects: StepEffects, request: int, word: formation.Propose | formation.Accept
    ) -> None:
        if self._ledgers.identity.muted and self._continues_orphan(word):
            self._ledgers.recovered(effects)
        if self._ledgers.identity.muted:
            raise Conflict(
                "this home was restored from a backup and may not found or vote",
                hint="read `p2pmed mesh resume --help`",
            )
        if isinstance(word, formation.Propose) and word.successor and not word.members:
            word = replace(word, rules=self._ledgers.rule_upgrades.successor_rules())
        self._look(effects)
        self._form(effects, word)  # raises if one is under way, which stays awaited
        self._request = request

    def _continues_orphan(self, word: formation.Propose | formation.Accept) -> bool:
        """Whether a request is to continue, alone, a ledger whose validators are all revoked.

        A restored node may: no vote that it has forgotten is for a ledger with a new nonce.
        """
        home = self._ledgers.home
        is_alone = isinstance(word, formation.Propose) and word.successor and not word.members
        return is_alone and home is not None and self._ledgers.succession.is_orphaned(home.ledger)

    def _form(self, effects: StepEffects, event: formation.FormationEvent) -> None:
        if self._ledgers.identity.muted:  # it may have signed a genesis that it does not remember
            return
        self.formation.announce_time(self._common_wall())
        for effect in self.formation.step(event, effects.now):
            match effect:
                case formation.SendFormation(peer, message):
                    effects.send(peer, message, control=True)
                case formation.Sign(genesis, patience_ms):
                    self._sign_genesis(effects, genesis, patience_ms)
                case formation.Release():
                    self._world.disk.stage(Space.LOCAL, GENESIS, None)
                    effects.staged = True
                    self._refuse(effects)
                case formation.Complete(founding):
                    translator = event.peer if isinstance(event, formation.FromFounder) else None
                    self._complete(effects, founding, translator)
        self._keep_offers(effects)

    def _keep_offers(self, effects: StepEffects) -> None:
        """What waits for a word is on the disk; whoever changes his mind often wears out none."""
        offers = self.formation.offers()
        if offers != self._kept and effects.now >= self._keep_at:
            self._kept, self._keep_at = offers, Instant(effects.now + KEEP_MS)
            row = codec.encode(_Offers(offers=tuple(offers))) if offers else None
            self._world.disk.stage(Space.LOCAL, OFFERS, row)
            effects.staged = True

    def _refuse(self, effects: StepEffects) -> None:
        request, self._request = self._request, None
        if request is not None:
            error = Unavailable(
                "not every named node signed the founding in time",
                hint="check with `p2pmed peers` that all are in sight and accept",
            )
            effects.effects.append(events.Reply(request, error=error))

    def _sign_genesis(self, effects: StepEffects, genesis: Genesis, patience_ms: int) -> None:
        own = codec.encode(_Proposed(ledger_id(genesis), patience_ms)) if patience_ms else None
        self._world.disk.stage(Space.LOCAL, GENESIS, codec.encode(genesis))
        self._world.disk.stage(Space.LOCAL, PROPOSED, own)
        seed = self._ledgers.identity.keys.signing_seed
        signed = formation.Signed(
            ledger_id(genesis), sign_genesis(genesis, seed=seed, node=self._me)
        )
        effects.when_durable(lambda later: self._form(later, signed))

    def _complete(self, effects: StepEffects, founding: FoundingProof, peer: bytes | None) -> None:
        """Take in a founding that ``peer`` says is complete."""
        try:
            self._ledgers.found(effects, founding)
        except CredentialError as error:
            if peer is not None:
                effects.drop(peer, str(error))  # to check it costs signatures: not again and again
