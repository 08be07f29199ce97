"""Go on in a ledger whose rules have machines, commands or topics that this program lacks.

The ledger pauses at rules that are unknown here. This tries the outline that the folder has stored,
then asks the peers for theirs (``mesh/outlines.py``). Only if none fits is the ledger halted.

A folder of 0.4.0 stored no outline, so its rules may be beyond rebuilding. No block is ever
proposed or voted for under rules whose hash was not matched. While the other validators are a
quorum, the node follows them by assumed rules: each block's certificate checks the result. Else it
halts. Rules that a validator knew before 0.5.0 are not newer than this program's, so it can leave
them for a successor ledger (``spec/machines.md``, 9.5). It does so by itself once the other laptops
have answered that they lack those rules too.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable
from typing import Final

from p2pmed.engine import Instant
from p2pmed.kinds.editions import is_applications
from p2pmed.kinds.registry import Registry
from p2pmed.ledger.epochs import rules_of
from p2pmed.ledger.stored_blocks import carried_height
from p2pmed.mesh import outlines
from p2pmed.mesh.machine import kinds_for_edition
from p2pmed.mesh.machines import type_shapes
from p2pmed.mesh.machines.type_shapes import Shapes, TypeShape
from p2pmed.mesh.membership import device_names
from p2pmed.mesh.outlines import Outline
from p2pmed.mesh.rule_changes import rules_reported
from p2pmed.mesh.seats import validator_keys
from p2pmed.replica import events
from p2pmed.replica.basics import NodeBasics
from p2pmed.replica.component import Component, MessageType
from p2pmed.replica.county_sync.scope import SyncScope
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.events import LinkUp
from p2pmed.replica.ordering.local_ledger import OTHER_RULES, LocalLedger
from p2pmed.replica.ordering.stored_outlines import (
    is_confirmed,
    store_outline,
    stored_outline,
    stored_shapes,
)
from p2pmed.replica.transfer.shape_confirmation import ShapeConfirmation
from p2pmed.sentences import say
from p2pmed.wire.codec import Bytes32, NonNegativeInt, Wire
from p2pmed.world import Space

OUTLINES: Final = 4
"""The channel version from which on these messages may travel."""
SHAPES: Final = 8
"""The same for ``RulesShapes``."""
AGAIN_MS: Final = 1_000
REQUESTS_MAX: Final = 10
"""Of one peer that does not answer, before the ledger is called halted."""
RETRY_MS: Final = 15_000
"""Between asks of a node without rules: a peer may have learnt the rules since."""
GUESSES_KEPT: Final = 16
HALTED_PEERS_MAX: Final = 256
"""In a larger mesh, a person decides to leave lost rules."""
_RELEASED: Final = b"released rules"
"""In ``Space.LOCAL``, from the first opening by 0.5.0 or later: the rules that the earlier program
knew; empty if there were none."""
TYPES_LOST: Final = say(
    "the ledger's rules have a class or type that this program lacks: pass it again, or start the "
    "other laptops with this version; if that does not help, run `p2pmed mesh recover` on one "
    "validator, and leave that one running"
)


class RulesRequest(Wire, tag=87):
    """Asks which commands these rules have."""

    rules: Bytes32
    is_halted: bool = False
    """The sender has asked for them in vain, and casts no vote."""


class RulesOutline(Wire, tag=88):
    """The commands of the rules; none if the sender does not know them."""

    rules: Bytes32
    commands: Outline
    height: NonNegativeInt | None = None
    """If the sender neither knows nor assumes these rules: the height at which it stopped."""


class RulesShapes(Wire, tag=100):
    """The application's other types in the rules. It comes before the ``RulesOutline``."""

    rules: Bytes32
    commands: Outline
    shapes: Shapes
    confirmed_in: Bytes32 | None = None
    """The sender's ledger, if it is known to have these field types."""


class RuleOutlines(Component):
    """Remembers outlines, gives them to peers, and resumes the home ledger with one."""

    messages = (
        MessageType(RulesRequest, "answer", price=64, since=OUTLINES),
        MessageType(RulesOutline, "take", price=0, since=OUTLINES),
        MessageType(RulesShapes, "take_shapes", price=0, since=SHAPES),
    )

    def __init__(self, basics: NodeBasics, *, scope: SyncScope) -> None:
        self._me, self._registry, self._logs = basics.me, basics.registry, basics.logs
        self._chains, self._links, self._ledgers = basics.chains, basics.links, basics.ledgers
        self._scope = scope
        self._disk = basics.ledgers.disk
        self._sought = b""
        """The unknown rules for which the stored outlines were tried last."""
        self._requests: dict[bytes, int] = {}
        """How often each peer that has not answered may still be asked."""
        self._awaited: dict[bytes, bytes] = {}
        """By peer: the rules for which it was asked last, until it answers."""
        self._halted_peers: dict[bytes, int] = {}
        """The peers that lack the sought rules too, each with its height."""
        self._halted: dict[bytes, tuple[bytes, Instant]] = {}
        """By peer: the rules at which it is halted, and until when that is believed."""
        self._request_at = Instant(0)
        self._is_resuming = False
        self._announced: list[str] = []
        self._missing: list[str] = []
        """The machines for which the home ledger has a stand-in."""
        self._guessed = deque[tuple[bytes, Outline]](maxlen=GUESSES_KEPT)
        """The rules and outlines for which shapes were guessed in vain: peers answer again."""
        self._misfit, self._is_misfit_announced = "", True
        """How a class of this program differs from the ledger's type, if one does."""
        self._confirmation = ShapeConfirmation(basics)
        if any(map(is_applications, basics.registry)):
            for rules in basics.registry.editions.values():
                store_outline(self._disk, rules)

    def start(self) -> None:
        """As the node opens: rebuild the home ledger's rules from what the folder remembers."""
        self._note_released(self._ledgers.home)
        if (home := self._without_rules()) and (self._rebuild_alone(home) or self._assume(home)):
            self._ledgers.live_in(home.founding)
        if home := self._ledgers.home:
            self._compare_types(home.chain.rules)

    def ledger_shape(self, name: str, version: int) -> TypeShape | None:
        """An application's type as the home ledger has it; ``None`` if that is not known."""
        home = self._ledgers.home
        shapes = stored_shapes(self._disk, home.chain.rules) if home else ()
        return next((e for e in shapes if (e.name, e.version) == (name, version)), None)

    @property
    def awaits_shapes(self) -> bool:
        """Whether a peer's answer may change ``ledger_shape`` in a moment."""
        return self._confirmation.is_pending

    def _confirm_shapes(self, effects: StepEffects) -> None:
        """Confirm this node's shapes for the home ledger's rules, or ask the peers for theirs."""
        if self._confirmation.needs_review and (home := self._ledgers.home):
            peers = [peer for peer in self._links if effects.can_send(peer, RulesShapes)]
            if self._confirmation.review(effects, peers):
                self._spread_shapes(effects, home.chain.rules)
            self._compare_types(home.chain.rules)
        for peer, rules in self._confirmation.due_requests(effects):
            effects.send(peer, RulesRequest(rules), control=False)

    def _spread_shapes(self, effects: StepEffects, rules: bytes) -> None:
        """Tell all peers of shapes that were just confirmed: some may have asked too early."""
        if message := self._shapes_message(rules, stored_outline(self._disk, rules).commands):
            for peer in self._links:
                effects.send(peer, message, control=False)

    def _shapes_message(self, rules: bytes, commands: Outline) -> RulesShapes | None:
        home, shapes = self._ledgers.home, stored_shapes(self._disk, rules)
        if not shapes:
            return None
        ledger = home.ledger if home and is_confirmed(self._disk, home.ledger, shapes) else None
        return RulesShapes(rules, commands, shapes, ledger)

    def _compare_types(self, rules: bytes) -> None:
        """Note if a class of this program is not the one that these rules have."""
        shapes = stored_shapes(self._disk, rules)
        for shape in shapes:
            kind = type_shapes.declaration_for(self._registry, shape)
            if kind is None or type_shapes.shape_of(kind) == shape:
                continue
            self._registry.unfit.update(each.name for each in shapes)  # they may share tables
            if not self._misfit and (found := type_shapes.find_misfit(shape, kind)):
                self._misfit = f"the type {shape.name} does not fit its network: {found.text}"
                self._is_misfit_announced = False

    def _assume(self, home: LocalLedger) -> bool:
        """Follow by assumed rules, if they are those of 0.4.0 and others can decide by them."""
        if not self._is_released(home) or not self._others_decide(home, []):
            return False
        own = self._registry
        own.assumed[home.chain.rules] = outlines.assumed(own, home.chain.state)
        return True

    def _others_decide(self, home: LocalLedger, halted: list[bytes]) -> bool:
        return len({*validator_keys(home.epoch)} - {self._me, *halted}) >= home.epoch.quorum

    def _halt_without_quorum(self, effects: StepEffects) -> None:
        """Stop assuming rules when no quorum is left that knows them, so that heights stand."""
        home, ledgers = self._without_rules(), self._ledgers
        if home is None or home.halted:
            return
        if not self._others_decide(home, self.halted_validators(effects.now)):
            self._registry.assumed.clear()
            home.retire(OTHER_RULES)
            home.is_halt_unannounced = True
            ledgers.validators.take(home)
            ledgers.overlay = ledgers.make_overlay()

    def _note_released(self, home: LocalLedger | None) -> None:
        if self._disk.get(Space.LOCAL, _RELEASED) is not None:
            return
        known = b""
        if home is not None and (home.seat is not None or home.chain.height):
            state, rules = home.chain.state, home.chain.rules
            has_run = not home.chain.height or rules == rules_of(state, home.founding.genesis.rules)
            known = rules if has_run or rules in rules_reported(state, self._me) else b""
        self._disk.stage(Space.LOCAL, _RELEASED, known)

    def _is_released(self, home: LocalLedger) -> bool:
        return self._disk.get(Space.LOCAL, _RELEASED) == home.chain.rules

    def _missing_types(self, home: LocalLedger) -> list[str]:
        return stored_outline(self._disk, home.chain.rules).missing_types(self._registry)

    def advice(self) -> str:
        """What helps, if this node lacks rules that this folder once knew."""
        if (home := self._without_rules()) is None:
            return ""
        if names := self._missing_types(home):
            return say(
                "this program lacks the ledger's transaction types {0}: pass their `kinds` or "
                "function again; to go on without them, run `p2pmed mesh recover` on one "
                "validator, and leave that one running",
                ", ".join(names),
            )
        if not self._is_released(home):
            return ""
        if awaited := self._awaited_laptops(home):
            laptops = device_names(home.chain.state, awaited)
            return say("{0}; not yet seen with this version: {1}", TYPES_LOST, laptops)
        return TYPES_LOST

    def _awaited_laptops(self, home: LocalLedger) -> list[bytes]:
        """The validators, and followers heard lately, that have not said they lack the rules."""
        laptops = (*validator_keys(home.epoch), *self._ledgers.rule_upgrades.followers_seen())
        return [each for each in laptops if each != self._me and each not in self._halted_peers]

    @property
    def may_leave(self) -> bool:
        """Whether this node is a validator that may leave such rules for a successor ledger."""
        home = self._without_rules()
        return home is not None and home.seat is not None and bool(self.advice())

    def leaves_by_itself(self) -> bool:
        """Whether this node founds that successor, which cuts off no laptop and drops no record.

        A program with its own transaction types may be older than the one that wrote their rows.
        """
        home = self._without_rules()
        if home is None or not (home.halted and self.may_leave) or not self._is_founder(home):
            return False
        last = max(carried_height(self._disk, home.ledger), self._chains.claimed(home.ledger))
        if last > home.chain.height or self._chains.successors(home.ledger):
            return False
        own = self._registry
        unordered = (
            entry
            for log in self._logs
            if log.key.author in (self._me, *self._halted_peers)
            for entry in self._logs.entries(log.key, home.chain.ordered_next(log.key), log.next_seq)
        )
        if outlines.application_types(own) or self._missing_types(home):
            return False
        missing = (e.kind for e in unordered if not own.find(e.kind, e.envelope.kind_version))
        return all(kind.endswith(".calls.group") for kind in missing)  # nobody has their answers

    def _is_founder(self, home: LocalLedger) -> bool:
        """Whether all laptops lack the rules, and this is the first validator with all blocks.

        Where a validator may be faulty, the others do not follow one alone: a person must choose.
        """
        validators, heights = (
            validator_keys(home.epoch),
            {**self._halted_peers, self._me: home.chain.height},
        )
        if home.epoch.liars or self._awaited_laptops(home):
            return False
        return max(validators, key=heights.__getitem__) == self._me

    def lacks_rules(self, device: bytes) -> bool:
        """Whether a device is halted at the home's rules, as this one is."""
        return self._without_rules() is not None and (
            device == self._me or device in self._halted_peers
        )

    def _without_rules(self) -> LocalLedger | None:
        home = self._ledgers.home
        return home if home is not None and home.lacks_rules else None

    @property
    def is_seeking(self) -> bool:
        """Whether the home ledger is paused at unknown rules, and may go on in a moment."""
        if (home := self._without_rules()) is None:
            return False
        return self._is_resuming or bool(self._requests) or home.chain.rules != self._sought

    @property
    def deadline(self) -> Instant | None:
        """When there is something to try, to ask or to tell."""
        times = self._rules_deadline(), self._confirmation.deadline
        return min((each for each in times if each is not None), default=None)

    def _rules_deadline(self) -> Instant | None:
        home = self._without_rules()
        if self._missing != self._announced or not self._is_misfit_announced:
            return Instant(0)
        if home is None or self._is_resuming:
            return None
        if home.chain.rules != self._sought:
            return Instant(0)
        if home.is_halt_unannounced and not self._requests:
            return Instant(0)
        return self._request_at if self._requests or self._links else None

    def on_deadline(self, effects: StepEffects) -> None:
        """Try the outlines at hand, ask the peers, or give up."""
        self._confirm_shapes(effects)
        if not effects.due(self._rules_deadline()):
            return
        self._announce(effects)
        if (home := self._without_rules()) is None or self._is_resuming:
            return
        if home.chain.rules != self._sought:
            if self._rebuild_alone(home):
                self._resume(effects, home)
                return
            self._requests = dict.fromkeys(self._links, REQUESTS_MAX)
        self._requests = {peer: left - 1 for peer, left in self._requests.items() if left}
        self._request_at = Instant(effects.now + (AGAIN_MS if self._requests else RETRY_MS))
        for peer in self._requests or self._links:
            self._send_request(effects, peer, self._sought, is_halted=not self._requests)
        if not self._requests and home.is_halt_unannounced:
            home.is_halt_unannounced = False
            home.halt(effects, OTHER_RULES)

    def _announce(self, effects: StepEffects) -> None:
        if self._missing != self._announced:
            self._announced = self._missing
            if self._missing:
                machines = ", ".join(self._announced)
                text = f"the network runs machines that this program lacks: {machines}"
                effects.notify(events.Alarm("machine_missing", (), text))
        if not self._is_misfit_announced:
            self._is_misfit_announced = True
            effects.notify(events.Alarm("type_unfit", (), self._misfit))

    def peer_up(self, effects: StepEffects, up: LinkUp) -> None:
        """Ask a new peer too."""
        if up.version >= SHAPES:
            self._confirmation.add_peer(up.peer, effects.now)
        if self._without_rules():
            self._requests[up.peer], self._request_at = REQUESTS_MAX, effects.now
            self._halted_peers.pop(up.peer, None)  # after a restart it may have followed further

    def peer_down(self, effects: StepEffects, peer: bytes) -> None:
        """It will not answer."""
        self._confirmation.drop_peer(peer)
        self._requests.pop(peer, None)
        self._awaited.pop(peer, None)
        self._halted.pop(peer, None)

    def request_from_validators(self, effects: StepEffects, ledger: bytes) -> None:
        """Ask another ledger's validators for the outline of the rules that it was founded with."""
        founding, epoch = self._chains.founding(ledger), self._chains.epoch(ledger)
        if founding is None or epoch is None:
            return
        for peer in validator_keys(epoch):
            self._send_request(effects, peer, founding.genesis.rules)

    def _send_request(
        self, effects: StepEffects, peer: bytes, rules: bytes, *, is_halted: bool = False
    ) -> None:
        if peer in self._links:
            self._awaited[peer] = rules
            effects.send(peer, RulesRequest(rules, is_halted), control=False)

    def answer(self, effects: StepEffects, peer: bytes, request: RulesRequest) -> None:
        """Send the outline of rules that this folder has known."""
        own, rules = self._registry, request.rules
        if request.is_halted:
            self._halted[peer] = rules, Instant(effects.now + RETRY_MS + 5 * AGAIN_MS)
            self._halt_without_quorum(effects)
        if rules not in own.assumed and (known := kinds_for_edition(own, rules)) is not None:
            answer = RulesOutline(rules, outlines.outline_of(known)[: outlines.COMMANDS_MAX])
        else:
            commands = stored_outline(self._disk, rules).commands
            answer = RulesOutline(rules, commands, self._last_height(rules))
        if shapes := self._shapes_message(rules, answer.commands):
            effects.send(peer, shapes, control=False)
        effects.send(peer, answer, control=False)

    def _last_height(self, rules: bytes) -> int | None:
        """Where this node stopped in the ledger with these rules; ``None`` while it follows it.

        In a successor that is the inherited height: a lower one would make the asker a founder too.
        """
        if (home := self._ledgers.home) is None:
            return 0
        if home.chain.rules != rules and home.founding.genesis.predecessor:
            return home.founding.genesis.predecessor_height
        return None if home.assumes_rules else home.chain.height

    def take_shapes(self, effects: StepEffects, peer: bytes, answer: RulesShapes) -> None:
        """Store the shapes if they give the rules that were asked for; ``take`` then uses them.

        Field types that the peer has confirmed replace this node's unconfirmed ones.
        """
        ledger = answer.confirmed_in
        if ledger and self._confirmation.learn(effects, ledger, answer.rules, answer.shapes):
            self._compare_types(answer.rules)
            self._spread_shapes(effects, answer.rules)
        if self._awaited.get(peer) == answer.rules and not stored_shapes(self._disk, answer.rules):
            commands = [answer.commands]
            if found := outlines.rebuilt(self._registry, answer.rules, commands, (), answer.shapes):
                store_outline(self._disk, found)

    def take(self, effects: StepEffects, peer: bytes, answer: RulesOutline) -> None:
        """Rebuild the rules that were asked for, and resume the home ledger if they are its own."""
        self._confirmation.take_answer(peer, answer.rules)
        if self._awaited.get(peer) != answer.rules:
            return
        del self._awaited[peer]
        home = self._without_rules()
        if home is None or not answer.rules == self._sought == home.chain.rules:
            self._adopt(answer.rules, [answer.commands])
            return
        self._requests.pop(peer, None)
        self._halted_peers.pop(peer, None)
        if self._note_rebuilt(self._adopt(answer.rules, [answer.commands])):
            self._resume(effects, home)
        elif answer.height is not None and len(self._halted_peers) < HALTED_PEERS_MAX:
            self._halted_peers[peer] = answer.height
            self._ledgers.succeed(effects)

    def halted_validators(self, now: Instant) -> list[bytes]:
        """The validators known to lack the home ledger's rules: this one, and connected ones."""
        if (home := self._ledgers.home) is None:
            return []
        requested = {peer: rules for peer, (rules, until) in self._halted.items() if now < until}
        requested[self._me] = home.chain.rules if home.lacks_rules else b""
        return [
            each for each in validator_keys(home.epoch) if requested.get(each) == home.chain.rules
        ]

    def _adopt(
        self, rules: bytes, tried: Iterable[Outline], editions: tuple[int, ...] = ()
    ) -> Registry | None:
        tried = list(tried)
        found = outlines.rebuilt(self._registry, rules, tried, editions)
        if found is None and not editions:
            found = self._with_other_types(rules, tried)
        if found is not None:
            self._registry.adopt(found)
            self._registry.assumed.pop(rules, None)
            store_outline(self._disk, found)
            self._compare_types(rules)
        return found

    def _with_other_types(self, rules: bytes, tried: list[Outline]) -> Registry | None:
        """Rebuild rules in which an application's type has other fields than its class here."""
        own = self._registry
        if shapes := stored_shapes(self._disk, rules):
            return outlines.rebuilt(own, rules, tried, (), shapes)
        untried = [each for each in tried if (rules, each) not in self._guessed]
        self._guessed.extend((rules, each) for each in untried)
        for guess in type_shapes.guessed_shapes(own) if untried else ():
            if found := outlines.rebuilt(own, rules, untried, type_shapes.GUESSED_EDITIONS, guess):
                return found
        return None

    def _rebuild_alone(self, home: LocalLedger) -> bool:
        """Try the stored outline and this program's; for 0.4.0's rules, guess from the state."""
        self._sought, self._halted_peers = home.chain.rules, {}
        own = outlines.outline_of(self._registry)
        found = self._adopt(self._sought, [stored_outline(self._disk, self._sought).commands, own])
        is_county = found is None and self._scope.is_county
        if is_county and (found := outlines.part_named(self._registry, self._sought)):
            self._registry.adopt(found)
        if found is None and self._is_released(home):
            guessed = outlines.guesses(own, home.chain.state)
            found = self._adopt(self._sought, guessed, outlines.GUESSED_EDITIONS)
        return self._note_rebuilt(found)

    def _note_rebuilt(self, found: Registry | None) -> bool:
        if found is not None:
            self._requests, self._missing = {}, outlines.missing_machines(found)
        return found is not None

    def _resume(self, effects: StepEffects, home: LocalLedger) -> None:
        def then(later: StepEffects) -> None:
            self._is_resuming, ledgers = False, self._ledgers
            if self._ledgers.home is home and home.halted in ("", OTHER_RULES) and not home.engine:
                if home.halted:
                    ledgers.chains.home = home.ledger
                home.resume(later.now)
                ledgers.overlay = ledgers.make_overlay()
                ledgers.validators.speak(later)
                later.work = True

        self._is_resuming = True
        effects.when_durable(then)
