"""Upgrade a ledger's rules: announce which this program knows, and propose newer ones.

Rule: a device says which rules it knows as soon as its program brings some that the ledger does not
name yet, and again when that has changed. Once every seat has said so, and every follower that was
heard lately (``followers.py``), the first seat in sight asks for the newest rules that all know.
Machines and topics wait for no follower, since it can go on without them (``rule_outlines.py``),
and they stay in the rules when programs drop them.
People need not wait (``p2pmed mesh update``). ``mesh/rule_changes.py`` has the ledger's side.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator
from contextlib import suppress
from itertools import takewhile
from typing import TYPE_CHECKING

from p2pmed.engine import Instant
from p2pmed.errors import REQUEST_ERRORS
from p2pmed.kinds.fields import DAY_MS
from p2pmed.kinds.registry import Registry
from p2pmed.ledger.epochs import epoch_of, next_epoch_of
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.mesh.machine import kinds_for_edition, rules_name
from p2pmed.mesh.outlines import (
    GROUPS_SINCE,
    SINCE,
    additions,
    foundation,
    is_missing_commands,
    next_rules,
)
from p2pmed.mesh.rule_changes import (
    READY,
    RULES_REPORTED_MAX,
    MeshReady,
    MeshRules,
    ready_for,
    rules_reported,
)
from p2pmed.mesh.seats import validator_keys
from p2pmed.replica.component import Component
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.events import BlockFinalized, Draft, LinkUp
from p2pmed.replica.ordering.followers import Followers
from p2pmed.replica.ordering.local_ledger import LocalLedger
from p2pmed.replica.ordering.stored_outlines import store_outline
from p2pmed.world import World

if TYPE_CHECKING:
    from p2pmed.replica.ordering.ledgers import Ledgers

LOOK_MS = 60_000
"""While newer rules wait, between two looks at the followers."""


class RuleUpgrades(Component):
    """What one node does about its home ledger's rules."""

    deadline: Instant | None = None

    def __init__(
        self,
        *,
        me: bytes,
        world: World,
        logs: AuthorLogs,
        registry: Registry,
        ledgers: Ledgers,
        links: Collection[bytes],
        write: Callable[[StepEffects, tuple[Draft, ...]], object],
    ) -> None:
        self._me = me
        self._disk = world.disk
        self._newer: tuple[bytes, tuple[bytes, ...]] = b"", ()
        """The ledger's rules at the last look, and those to which it could move."""
        self._registry = registry
        self._ledgers = ledgers
        self._links = links
        self._write = write
        self._epoch: int | None = None
        self._followers = Followers(world, logs, links)
        self._wall_ms = world.clock.wall_ms
        self._since: Instant | None = None
        """When this run first knew newer rules than the ledger's."""

    def newer(self) -> tuple[bytes, ...]:
        """Rules that this program knows and that are newer than the home ledger's."""
        name = home.chain.rules if (home := self._ledgers.home) else b""
        if self._newer[0] != name:
            rules = kinds_for_edition(self._registry, name)
            if rules is None or name in self._registry.assumed:
                return ()
            found = (rules_name(each.rules_hash) for each in self._newer_than(rules))
            self._newer = name, tuple(dict.fromkeys(found))
        return self._newer[1]

    def _newer_than(self, rules: Registry) -> Iterator[Registry]:
        """Rules made for this ledger's machines and topics, then this program's own editions."""
        own = self._registry
        is_own = rules.rules_hash in own.editions
        if not is_own or (rules.edition >= GROUPS_SINCE and additions(own)):
            for each in next_rules(own, rules):
                own.adopt(each)
                store_outline(self._disk, each)
                yield each
        editions = takewhile(lambda e: e.rules_hash != rules.rules_hash, own.editions.values())
        yield from (each for each in editions if is_own and additions(each) >= additions(rules))

    def successor_rules(self) -> bytes:
        """The rules with which this device alone continues its ledger: its own newest.

        They keep the ledger's machines and topics, which a command does not have.
        """
        home, own = self._ledgers.home, self._registry
        rules = kinds_for_edition(own, home.chain.rules) if home else None
        if not (home and rules) or home.lacks_rules or additions(rules) <= additions(own):
            return self._ledgers.machine.rules_hash
        return next(iter(self.newer()), home.chain.rules)

    def announced(self) -> tuple[bytes, ...]:
        """The rules that this device says it knows, the newest first."""
        home, known = self._ledgers.home, self._ledgers.machine.rules_known
        present = (home.chain.rules,) if home and not home.lacks_rules else ()
        return tuple(dict.fromkeys((*self.newer(), *present, *known)))[:RULES_REPORTED_MAX]

    def is_fit_to_vote(self, home: LocalLedger) -> bool:
        """Whether this program has all machines and commands of the ledger that a validator has."""
        rules = kinds_for_edition(self._registry, home.chain.rules)
        announced = {
            rules_reported(home.chain.state, validator) for validator in validator_keys(home.epoch)
        }
        is_whole = rules is not None and not is_missing_commands(self._registry, rules)
        return not home.assumes_rules and (is_whole or announced == {self.announced()})

    def _only_adds(self, home: LocalLedger, rules: bytes) -> bool:
        """Whether ``rules`` change only machines and topics, which followers need not have."""
        now, then = (kinds_for_edition(self._registry, each) for each in (home.chain.rules, rules))
        return bool(now and then and now.edition >= SINCE and foundation(now) == foundation(then))

    def behind(self) -> list[bytes]:
        """Seats that cannot vote: the ledger took newer rules, and they never said to know them."""
        home = self._ledgers.home
        if home is None or self.newer() or not self._has_changed():
            return []
        ready = ready_for(home.chain.state, home.epoch, home.chain.rules)
        # One that has just been added followed the ledger, and says so in a moment.
        before = home.chain.epochs.numbered(home.epoch.number - 1) or home.epoch
        return [
            e for e in validator_keys(home.epoch) if e not in ready and e in validator_keys(before)
        ]

    def _has_changed(self) -> bool:
        """Whether the ledger has other rules than it was founded with."""
        home = self._ledgers.home
        return home is not None and home.chain.rules != home.founding.genesis.rules

    def hear(self, effects: StepEffects, final: BlockFinalized) -> None:
        """Take a block: an epoch's first, and each in which a device says what it knows."""
        judged = zip(final.entries, final.verdicts, strict=True)
        # A follower's is always refused. A seat's refused word must not call for the next one.
        validators = validator_keys(self._ledgers.home.epoch) if self._ledgers.home else ()
        ready = any(
            entry.kind == READY and (verdict.applied or entry.author not in validators)
            for entry, verdict in judged
        )
        # With its first block a ledger can hear who knows newer rules than it was founded by; and a
        # change of seats may have taken the place of a change of rules that was due.
        home, before = self._ledgers.home, self._epoch
        epoch = epoch_of(home.chain.state) if home else None
        self._epoch = epoch.number if epoch else None
        if ready or final.height == 1 or self._epoch != before:
            self.tell(effects)

    def tell(self, effects: StepEffects) -> None:
        """Say what this program knows, if it is news; ask for newer rules, if it is time."""
        self.deadline, home = None, self._ledgers.home
        if home is None or home.halted or home.assumes_rules or not home.chain.height:
            return
        if newer := self.newer():
            self.deadline = Instant(effects.now + LOOK_MS)
            self._since = effects.now if self._since is None else self._since
            for device in self._links:
                self._followers.note(device)
        known = self.announced()
        drafts = [Draft(body=MeshReady(rules=known))] if self._has_news(home, known) else []
        if newer and home.seat is not None and (rules := self._due(effects, home)):
            drafts.append(Draft(body=MeshRules(epoch=home.epoch.number, rules=rules)))
        if drafts:
            effects.staged = True
            with suppress(*REQUEST_ERRORS):  # a log that forked takes nothing more
                self._write(effects, tuple(drafts))

    def _has_news(self, home: LocalLedger, known: tuple[bytes, ...]) -> bool:
        if home.seat is not None:
            announced = rules_reported(self._ledgers.overlay.state(), self._me)
            is_other = home.chain.rules != self._ledgers.machine.rules_hash
            return announced != known and bool(is_other or announced or self._has_changed())
        last = self._followers.announcement(self._me)
        if last and self._followers.rules_of(self._me) != known:
            return True
        # Daily, since a validator that began with a snapshot may lack older entries.
        is_recent = last and self._wall_ms() - last.envelope.wall < DAY_MS
        return bool(self.newer()) and not is_recent

    def _due(self, effects: StepEffects, home: LocalLedger) -> bytes:
        """The newest rules that all know, if this seat is to ask for them now."""
        state, validators = self._ledgers.overlay.state(), len(home.epoch.validators)
        if next_epoch_of(state) is not None or not self._is_first():
            return b""
        ready = [e for e in self.newer() if len(ready_for(state, home.epoch, e)) == validators]
        followers = self._followers.of(home) if ready else {}
        # After a start, who has long been silent gets the time to connect.
        is_early = effects.now < (self._since or 0) + LOOK_MS
        announced = [
            self._followers.rules_of(e) for e, received in followers.items() if received or is_early
        ]
        due = (e for e in ready if all(e in each for each in announced) or self._only_adds(home, e))
        return next(due, b"")

    def followers_seen(self) -> list[bytes]:
        """The devices that follow the home ledger without a vote, and were heard lately."""
        followers = self._followers.of(home) if (home := self._ledgers.home) else {}
        return [device for device, is_heard in followers.items() if is_heard]

    def awaited(self) -> list[bytes]:
        """The followers for whose update this program's newest rules wait."""
        home, newer = self._ledgers.home, self.newer()
        if home is None or not newer or self._only_adds(home, newer[0]):
            return []
        return [e for e in self.followers_seen() if newer[0] not in self._followers.rules_of(e)]

    def on_deadline(self, effects: StepEffects) -> None:
        """Look again: a follower may have been silent for long enough."""
        if effects.due(self.deadline):
            self.tell(effects)

    def peer_up(self, effects: StepEffects, up: LinkUp) -> None:
        """Note that a device was heard."""
        self._followers.note(up.peer)

    def peer_down(self, effects: StepEffects, peer: bytes) -> None:
        """Note until when a device was heard."""
        self._followers.note(peer)

    def _is_first(self) -> bool:
        """Whether no seat before ours is in sight: one word is enough."""
        home = self._ledgers.home
        assert home is not None
        present = (
            node for node in validator_keys(home.epoch) if node in self._links or node == self._me
        )
        return next(present) == self._me
