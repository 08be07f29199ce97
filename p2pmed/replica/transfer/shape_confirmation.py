"""Find out which field types an application's transactions have in this node's ledger.

A *shape* describes one transaction type, with the types of its fields. The hash of the ledger's
rules covers only the fields' names, so a class with a retyped field still matches it.

A validator that founded the ledger with a type, or voted it into the rules, *confirms* its own
shape. Every other node asks its peers, and prefers a confirmed shape to its own. A node passes a
shape on as confirmed only if it is, so a newcomer with a changed class misleads nobody. Implements
``spec/machines.md``, 9.11.
"""

from __future__ import annotations

from typing import Final

from p2pmed.engine import Instant
from p2pmed.mesh.machines.type_shapes import Shapes, shapes_of
from p2pmed.mesh.rule_changes import rules_reported
from p2pmed.mesh.seats import validator_keys
from p2pmed.replica.basics import NodeBasics
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.ordering.local_ledger import LocalLedger
from p2pmed.replica.ordering.stored_outlines import confirm_shapes, is_confirmed, stored_shapes

ASK_AGAIN_MS: Final = 1_000
ASKS_MAX: Final = 10
"""How often a peer that does not answer is asked."""


class ShapeConfirmation:
    """Decides whom to ask for the home ledger's shapes, and which answers count."""

    def __init__(self, basics: NodeBasics) -> None:
        self._me, self._registry, self._ledgers = basics.me, basics.registry, basics.ledgers
        self._disk = basics.ledgers.disk
        self._own = tuple(each.hashed for each in shapes_of(basics.registry))
        self._reviewed = b"", b""
        """The id of the ledger, and the hash of the rules, that ``_shapes`` belong to."""
        self._shapes: Shapes = ()
        self._is_confirmed = True
        self._asks_left: dict[bytes, int] = {}
        """For each peer that has not answered, how many more times it is asked."""
        self._ask_at = Instant(0)
        self._note_doubts()

    def _home(self) -> LocalLedger | None:
        home = self._ledgers.home
        return home if self._own and home is not None and not home.lacks_rules else None

    @property
    def needs_review(self) -> bool:
        """Whether the node has moved to another ledger, or the ledger to other rules."""
        home = self._home()
        return home is not None and (home.ledger, home.chain.rules) != self._reviewed

    @property
    def is_pending(self) -> bool:
        """Whether the ledger's field types are still to be reviewed, or awaited from a peer."""
        return self.needs_review or bool(self._asks_left)

    @property
    def deadline(self) -> Instant | None:
        """When there is something to review or to ask."""
        if self.needs_review:
            return Instant(0)
        return self._ask_at if self._asks_left else None

    def review(self, effects: StepEffects, peers: list[bytes]) -> bool:
        """Load the shapes of the current rules; return whether this node just confirmed them.

        If they stay unconfirmed, ``peers`` are to be asked.
        """
        home = self._home()
        assert home is not None
        shapes = stored_shapes(self._disk, home.chain.rules)
        was_confirmed = is_confirmed(self._disk, home.ledger, shapes)
        confirms = not was_confirmed and self._has_introduced_rules(home)
        if confirms:
            confirm_shapes(self._disk, home.ledger, shapes)
            effects.staged = True
        self._reviewed, self._shapes = (home.ledger, home.chain.rules), shapes
        self._is_confirmed = was_confirmed or confirms
        self._asks_left = {} if self._is_confirmed else dict.fromkeys(peers, ASKS_MAX)
        self._ask_at = effects.now
        self._note_doubts()
        return confirms

    def _has_introduced_rules(self, home: LocalLedger) -> bool:
        """Whether this node founded the ledger with its rules, or has just voted for them."""
        genesis, rules = home.founding.genesis, home.chain.rules
        if rules == genesis.rules:
            return self._me in validator_keys(genesis.epoch())
        has_seen_change = self._reviewed[0] == home.ledger
        is_validator = self._me in validator_keys(home.epoch)
        has_announced = rules in rules_reported(home.chain.state, self._me)
        return has_seen_change and is_validator and has_announced

    def due_requests(self, effects: StepEffects) -> list[tuple[bytes, bytes]]:
        """Return the requests for shapes that are due, each as a peer and the rules' hash.

        Each call that finds them due uses up one attempt for each peer.
        """
        if not self._asks_left or not effects.due(self._ask_at):
            return []
        self._asks_left = {peer: left - 1 for peer, left in self._asks_left.items() if left}
        self._ask_at = Instant(effects.now + ASK_AGAIN_MS)
        self._note_doubts()
        return [(peer, self._reviewed[1]) for peer in self._asks_left]

    def add_peer(self, peer: bytes, now: Instant) -> None:
        """Ask a new peer too, unless the shapes are confirmed."""
        if not self._is_confirmed:
            self._asks_left[peer], self._ask_at = ASKS_MAX, now
            self._note_doubts()

    def drop_peer(self, peer: bytes) -> None:
        """Wait no longer for a peer: it has answered, or is gone."""
        if self._asks_left.pop(peer, None) is not None:
            self._note_doubts()

    def take_answer(self, peer: bytes, rules: bytes) -> None:
        """Stop asking a peer that has answered, if ``rules`` is the hash that was asked about."""
        if rules == self._reviewed[1]:
            self.drop_peer(peer)

    def learn(self, effects: StepEffects, ledger: bytes, rules: bytes, shapes: Shapes) -> bool:
        """Store shapes that a peer has confirmed for ``ledger``; returns whether they count."""
        if self._is_confirmed or (ledger, rules) != self._reviewed:
            return False
        if {each.hashed for each in shapes} != {each.hashed for each in self._shapes}:
            return False
        confirm_shapes(self._disk, ledger, shapes)
        effects.staged = True
        self._is_confirmed, self._asks_left = True, {}
        self._note_doubts()
        return True

    def _note_doubts(self) -> None:
        """Tell the registry which of the application's types are still unconfirmed.

        Blocks can arrive before a peer's answer, and a different result for such a type must not
        halt the node. A type that the rules lack so far is unconfirmed too: the next block may add
        it.
        """
        settled = () if self._asks_left else {each.hashed for each in self._shapes}
        self._registry.unconfirmed = {each.name for each in self._own if each not in settled}
