"""Restart a ledger whose only validator was restored from a backup.

The device cannot know which heights it signed after the backup, and nobody else can tell it. So it
never signs in that ledger again. It founds a successor with a new vote key at the last block that
it holds: a *restart*. The same ends a halt that 0.3.0 caused by signing on.

===========================================  ===================================================
what turns up later                          what follows
===========================================  ===================================================
its own entries from after the backup        records count at once; spends are reclaimed
blocks of the old ledger above the restart   they are carried, and a county executes them
another restart, lost with a second disk     the same
the old ledger, grown to several seats       it goes back there once one of them is connected
a device that followed the old ledger        it moves to the restart, executing again if need be
spends of a revoked device of the place      a validator of any successor reclaims them
===========================================  ===================================================

``mesh/reclaims.py`` has the rule for spends; ``spec/restore.md`` says why this is safe.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from contextlib import suppress
from functools import cached_property
from heapq import merge
from itertools import chain, islice
from typing import TYPE_CHECKING, Final

from p2pmed.engine import Entropy, Instant, earliest_deadline
from p2pmed.errors import REQUEST_ERRORS, Conflict, CorruptRow
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Registry
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.genesis import FoundingProof, Genesis, ledger_id, sign_genesis
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.stored_blocks import STATE_SUM
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.limits import REFS_MAX
from p2pmed.mesh.county import absorbing_ledger
from p2pmed.mesh.ledger_merge import admitted_ledgers
from p2pmed.mesh.machine import kinds_for_edition
from p2pmed.mesh.membership import all_revocations
from p2pmed.mesh.outcomes import outcome_of
from p2pmed.mesh.reclaims import EntryReclaim, inherits, is_reclaimable, reclaims
from p2pmed.mesh.seats import validator_keys
from p2pmed.quorum.certificate import Validator
from p2pmed.replica.component import Component
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.events import LinkUp
from p2pmed.replica.maintenance.damage import SIGNED, open_notes
from p2pmed.replica.membership.mesh_founding import Propose
from p2pmed.replica.membership.succession import CHOSEN
from p2pmed.replica.membership.vote_keys import WENT_BACK
from p2pmed.replica.ordering.local_ledger import LEDGER_FORKED, OTHER_RULES, PLACING, LocalLedger
from p2pmed.replica.transfer.state_parts import forget_orderings
from p2pmed.values import replace
from p2pmed.world import Disk, Space, rows_under

if TYPE_CHECKING:
    from p2pmed.replica.county_sync.anchors.rounds import AnchorRounds
    from p2pmed.replica.lost_work.deleted_calls import DeletedCalls
    from p2pmed.replica.ordering.ledgers import Ledgers

LOOK_MS: Final = 500
LISTEN_MS: Final = 3_000
"""How long a restored seat listens for neighbours that hold later blocks. Only to save work."""
CATCH_UP_MS: Final = 30_000
"""How long it waits for the next block that somebody claims to have."""
RECLAIM_MS: Final = 5_000
"""How long after a restart calls wait for its reclaims."""
READ_MAX: Final = 8 * REFS_MAX
"""Entries read in one turn."""
_READ: Final = b"reclaimed"
"""Row of ``Space.LOCAL``, before a home ledger and an incarnation: the next seq to look at (8)."""
_LEFT: Final = b"left a stranger"
"""Row of ``Space.LOCAL``: this device has left another place's ledger."""
_ALL: Final = 2**63
"""As that seq: the rest of the log is written for this home."""


class Restart(Component):
    """Restarts, the moves between them, and reclaims, for one device."""

    def __init__(
        self,
        *,
        disk: Disk,
        entropy: Entropy,
        logs: AuthorLogs,
        ledgers: Ledgers,
        anchoring: AnchorRounds,
        links: Collection[bytes],
        write: Callable[[StepEffects, tuple[Draft, ...]], Sequence[Entry]],
    ) -> None:
        self.deadline: Instant | None = None
        self._me = ledgers.identity.keys.node_id
        self._disk = disk
        self._entropy = entropy
        self._logs = logs
        self._ledgers = ledgers
        self._chains = ledgers.chains
        self._anchoring = anchoring
        self._links = links
        self._write = write
        self._went_back = disk.get(Space.LOCAL, WENT_BACK) is not None
        self._has_left = disk.get(Space.LOCAL, _LEFT) is not None
        self._waiting: tuple[bytes, int, Instant] | None = None
        """The ledger and height at which a restart is due, and since when."""
        self._last_reclaim: Entry | None = None
        self._reclaim_by = Instant(0)
        self.do_entries_expire = False
        """Whether deleted entries may be on no node any more; set by whoever makes the replica."""

    @cached_property
    def _deleted_calls(self) -> DeletedCalls:
        # Not imported before a rewind: a program without machines need not load their code.
        from p2pmed.replica.lost_work.deleted_calls import DeletedCalls

        return DeletedCalls(
            disk=self._disk,
            logs=self._logs,
            ledgers=self._ledgers,
            anchoring=self._anchoring,
            write=self._write,
        )

    def soon(self, effects: StepEffects) -> None:
        """Look before long, if this device was restored or its ledger has any successor."""
        home = self._ledgers.home
        if home is not None and (
            self._went_back
            or self._has_left
            or self.must_restart(home)
            or home.founding.genesis.predecessor
            or self._chains.successors(home.ledger)
        ):
            self.deadline = earliest_deadline(self.deadline, Instant(effects.now + LOOK_MS))

    def on_fork(self, effects: StepEffects, ledger: bytes) -> None:
        """A ledger has forked. If this device's spends are in it, all are to be read again."""
        home = self._ledgers.home
        if home is not None and ledger in self._chains.founded_by(self._me):
            for key, _ in rows_under(self._disk, Space.LOCAL, _READ + home.ledger):
                self._disk.stage(Space.LOCAL, _READ + home.ledger + key, None)
        self.soon(effects)

    def peer_up(self, effects: StepEffects, up: LinkUp) -> None:
        """A new peer may know that the ledger went on."""
        self.soon(effects)

    def on_deadline(self, effects: StepEffects) -> None:
        """Take the next step, if there is one."""
        if not effects.due(self.deadline):
            return
        self.deadline, home = None, self._ledgers.home
        if home is None:
            return
        if (other := self._living_relative(home)) is not None:
            with suppress(Conflict):  # it keeps its rows, and `mesh recover --rewind` says why
                self.rewind(effects, other, forget=home.seat is not None)
        elif self.must_restart(home):
            self._restart_when_due(effects, home)
        elif not home.halted:
            # The scrub repairs a rotten row, and a log that forked takes nothing more.
            with suppress(*REQUEST_ERRORS, CorruptRow):
                self._reclaim(effects, home)

    # --- the restart ------------------------------------------------------------------------

    def must_restart(self, home: LocalLedger) -> bool:
        """Whether this device is the only seat, and may have signed blocks that it lacks."""
        if home.seat is None or len(home.epoch.validators) > 1:
            return False
        return home.halted == LEDGER_FORKED or (
            home.muted and home.halted not in (OTHER_RULES, PLACING)
        )

    def _restart_when_due(self, effects: StepEffects, home: LocalLedger) -> None:
        height = home.chain.height
        if self._waiting is None or self._waiting[:2] != (home.ledger, height):
            self._waiting = home.ledger, height, effects.now
        is_behind = self._chains.claimed(home.ledger) > height or home.proven.following()
        is_due = effects.now - self._waiting[2] >= (CATCH_UP_MS if is_behind else LISTEN_MS)
        awaited = (space in SIGNED and not note for space, _, note in open_notes(self._disk))
        # A restart would give up final blocks that a copy, or the earlier class, can still save.
        may_be_saved = home.is_astray or (is_behind and any(awaited))
        if home.halted or (is_due and not may_be_saved):
            self.restart(effects, home)
        else:
            self.soon(effects)

    def restart(self, effects: StepEffects, home: LocalLedger) -> None:
        """Found the successor of ``home`` and live in it, in one commit."""
        genesis = replace(
            home.founding.genesis,
            rules=self._ledgers.rule_upgrades.successor_rules(),
            predecessor=home.ledger,
            predecessor_height=home.chain.height,
            predecessor_digest=home.chain.head_digest,
        )
        home.forget(home.epoch)
        self._found_alone(effects, genesis)

    # --- out of another place's ledger ------------------------------------------------------

    def is_in_strangers(self) -> bool:
        """Whether this device follows another place's ledger, without a seat or a move under way.

        Up to 0.6.0 a laptop did so unasked, if it met that ledger first.
        """
        home, ledgers = self._ledgers.home, self._ledgers
        if home is None or home.seat is not None or home.ledger in self._anchoring.watches:
            return False
        if not ledgers.succession.follows_by_itself:  # an invited device has a place of its own
            return False
        # A mesh that has taken this place's own in is no stranger.
        foundings = (self._chains.founding(e) for e in admitted_ledgers(home.chain.state))
        elders = (self._chains.founding(e) for e, _ in ledgers.succession.elders(home.founding))
        line = filter(None, (home.founding, *foundings, *elders))
        return ledgers.migration.move is None and all(map(ledgers.succession.is_strangers, line))

    def may_leave_for(self, founding: FoundingProof) -> bool:
        """Whether a known ledger is this place's own, and the home another place's."""
        succession, home = self._ledgers.succession, self._ledgers.home
        is_successor = home is not None and home.ledger in dict(succession.elders(founding))
        is_own = not succession.is_strangers(founding) and not self._anchoring.is_county(founding)
        return is_own and not is_successor and self.is_in_strangers()

    def leave_for(self, effects: StepEffects, founding: FoundingProof) -> None:
        """Live in this place's ledger. It orders this device's log again from its start."""
        self._note_leaving()
        self._ledgers.change_home(effects, founding)

    def _found_alone(self, effects: StepEffects, genesis: Genesis) -> None:
        """Found a ledger like ``genesis`` alone, and live in it, in one commit."""
        identity, time, home = self._ledgers.identity, self._ledgers.time, self._ledgers.home
        (vote,) = self._ledgers.validators.vote_keys.make(1, network=identity.network, ledger=b"")
        genesis = replace(
            genesis,
            liars=0,
            validators=(Validator(node=self._me, vote_key=vote.key),),
            created=max(time.wall_ms(), time.kept_ms(home.chain.time_ms if home else 0)),
            nonce=self._entropy.token(16),
        )
        signature = sign_genesis(genesis, seed=identity.keys.signing_seed, node=self._me)
        self._ledgers.recovered(effects)
        self._disk.stage(Space.LOCAL, CHOSEN, ledger_id(genesis))
        self._reclaim_by = Instant(effects.now + RECLAIM_MS)
        self._ledgers.begin_successor(
            effects, FoundingProof(genesis, (signature,), (identity.chain,))
        )

    def leave_alone(
        self, effects: StepEffects, home: LocalLedger, word: Propose, rules: bytes
    ) -> None:
        """Found this place's own ledger, which owes nothing to ``home``."""
        self._note_leaving()
        first = {"predecessor": b"", "predecessor_height": 0, "predecessor_digest": b""}
        genesis = replace(home.founding.genesis, name=word.name, engine=word.engine, **first)
        self._found_alone(effects, replace(genesis, rules=rules))

    def _note_leaving(self) -> None:
        """What it spent counts only in the ledger that it names, until it is reclaimed."""
        self._disk.stage(Space.LOCAL, _LEFT, b"")
        self._has_left = True

    # --- between restarts -------------------------------------------------------------------

    def _living_relative(self, home: LocalLedger) -> FoundingProof | None:
        """Another ledger of the same restarts in which this device's mesh goes on."""
        epoch = self._chains.epoch(home.ledger)
        if epoch is None or len(epoch.validators) > 1 or home.proven.end is not None:
            return None
        is_validator = validator_keys(epoch) == [self._me]
        for ledger in reversed(self._chains.relatives(home.ledger)):
            founding = self._chains.founding(ledger)
            assert founding is not None
            goes_on = (
                self._has_other_validators(ledger)
                if is_validator
                else self._is_later(home, founding)
            )
            if ledger != home.ledger and goes_on and self._ledgers.succession.holds_line(founding):
                return founding
        return None

    def _has_other_validators(self, ledger: bytes) -> bool:
        epoch = self._chains.epoch(ledger)
        return epoch is not None and any(node in self._links for node in validator_keys(epoch))

    def _is_later(self, home: LocalLedger, founding: FoundingProof) -> bool:
        """Whether a ledger outlived the home: it follows it, or orders more of this device."""
        ledger, elders = ledger_id(founding.genesis), self._ledgers.succession.elders
        if home.ledger in dict(elders(founding)):
            return True
        own = LogKey(self._me, self._ledgers.identity.incarnation)
        is_ahead = self._anchoring.village_blocks.ordered_next(
            ledger, own
        ) > home.chain.ordered_next(own)
        return is_ahead and ledger not in dict(elders(home.founding))

    def rewind(self, effects: StepEffects, target: FoundingProof, *, forget: bool = False) -> None:
        """Set out for ``target`` from the nearest ledger of its line whose state can lead there.

        Raises ``Conflict``, before anything is deleted, if work would be lost.
        """
        if self.do_entries_expire and self._ledgers.home is not None:
            self._deleted_calls.prepare(self._ledgers.home, target)
        name = ledger_id(target.genesis)
        line = [(name, _ALL), *self._ledgers.succession.elders(target)]
        for ledger, end in line:
            raw = self._disk.get(Space.META, STATE_SUM + ledger)
            if raw is not None and int.from_bytes(raw[-8:], "big") <= end:
                break
            self._forget_state(ledger)
        start = self._chains.founding(ledger)
        assert start is not None
        self._disk.stage(Space.LOCAL, CHOSEN, name)
        self._disk.stage(Space.LOCAL, WENT_BACK, b"1")
        self._ledgers.go_back(effects, start, forget=forget)
        self._went_back = True

    def _forget_state(self, ledger: bytes) -> None:
        self._disk.stage(Space.META, STATE_SUM + ledger, None)
        forget_orderings(self._disk, ledger)
        for space in (Space.STATE, Space.VERDICT):
            for key, _ in rows_under(self._disk, space, ledger):
                self._disk.stage(space, ledger + key, None)

    # --- reclaims ---------------------------------------------------------------------------

    def is_missing_own_spends(self, now: Instant) -> bool:
        """Whether a ledger restored from backup has yet to replay this device's latest dispenses.

        Until then a pack that was opened before the restart looks full.
        """
        home = self._ledgers.home
        return now < self._reclaim_by and home is not None and self.has_to_reclaim(home)

    def has_to_reclaim(self, home: LocalLedger) -> bool:
        """Whether it has yet to reclaim what its present log has for another ledger."""
        if not (self._has_left or self._follows_own(home)):
            return False
        if (last := self._last_reclaim) and last.seq >= home.chain.ordered_next(last.log_key):
            return True
        own = LogKey(self._me, self._ledgers.identity.incarnation)
        rules = kinds_for_edition(self._anchoring.registry, home.chain.rules)
        if rules is None or not reclaims(rules):
            return False
        return self._is_bringing_rows(home, rules) or self._has_unread(home, own)

    def _is_bringing_rows(self, home: LocalLedger, rules: Registry) -> bool:
        may_have_saved = self._went_back and self.do_entries_expire
        return may_have_saved and self._deleted_calls.is_busy(home, rules)

    def _has_unread(self, home: LocalLedger, own: LogKey) -> bool:
        """Once the present log is being read, its entries for the home itself do not count."""
        raw = self._disk.get(Space.LOCAL, _READ + home.ledger + own.incarnation)
        if raw is None:
            return self._logs.next_seq(own) > 0
        unread = self._logs.entries(own, int.from_bytes(raw, "big"), self._logs.next_seq(own))
        return any(each.envelope.ledger != home.ledger for each in unread)

    def _follows_own(self, home: LocalLedger) -> bool:
        """Whether the home is a successor in which this device has spends or calls to reclaim."""
        is_successor = bool(home.founding.genesis.predecessor)
        return is_successor and (self._went_back or self._keeps_calls(home))

    def _reclaim(self, effects: StepEffects, home: LocalLedger) -> None:
        """Read on in the logs, in the order of writing; reclaim what counts nowhere yet."""
        rules = kinds_for_edition(self._anchoring.registry, home.chain.rules)
        if rules is None or not reclaims(rules):
            return
        if self._is_bringing_rows(home, rules):
            self._deleted_calls.send_next(effects, home, rules)
        else:
            self._reclaim_unread(effects, home, rules)

    def _reclaim_unread(self, effects: StepEffects, home: LocalLedger, rules: Registry) -> None:
        is_own = any((self._went_back, self._has_left, self._chains.is_restart(home.ledger)))
        authors = self._lost_devices(home, rules)
        if is_own or self._keeps_calls(home):
            authors.add(self._me)
        unread = merge(*self._unread(home, sorted(authors)), key=lambda entry: entry.envelope.hlc)
        if not (entries := list(islice(unread, READ_MAX))):
            return
        genesis, elders = (
            home.founding.genesis,
            dict(self._ledgers.succession.elders(home.founding)),
        )

        def is_wanted(entry: Entry) -> bool:
            if entry.author != self._me:
                return entry.envelope.ledger in elders
            is_call = entry.kind in rules.skippable and entry.envelope.ledger == genesis.predecessor
            return is_own or is_call

        spends = [
            entry.id
            for entry in filter(is_wanted, entries)
            if is_reclaimable(rules, entry, home.ledger) and self._is_stranded(home, entry)
        ]
        runs = (tuple(spends[at : at + REFS_MAX]) for at in range(0, len(spends), REFS_MAX))
        if spends:
            drafts = tuple(Draft(body=EntryReclaim(), refs=run) for run in runs)
            self._last_reclaim = self._write(effects, drafts)[-1]
        for incarnation, last in {entry.log_key.incarnation: entry for entry in entries}.items():
            is_present = incarnation == self._ledgers.identity.incarnation
            seq = _ALL if is_present and last.envelope.ledger == home.ledger else last.seq + 1
            self._disk.stage(Space.LOCAL, _READ + home.ledger + incarnation, seq.to_bytes(8, "big"))
        effects.staged, self.deadline = True, Instant(effects.now + 1)

    def _keeps_calls(self, home: LocalLedger) -> bool:
        """Whether it is a successor that runs the machines' calls which the recovery lost."""
        genesis = home.founding.genesis
        first = genesis.predecessor and kinds_for_edition(self._anchoring.registry, genesis.rules)
        if not first or not first.skippable:
            return False
        from p2pmed.mesh.machines import answers

        return first.edition >= answers.SINCE

    def _lost_devices(self, home: LocalLedger, rules: Registry) -> set[bytes]:
        """The revoked devices of this place, if this one is a validator of a successor."""
        if home.seat is None or not home.founding.genesis.predecessor:
            return set()
        state = home.chain.state
        revoked = {device for device, _ in all_revocations(state)}
        return {each for each in revoked if inherits(rules, state, self._me, each)}

    def _unread(self, home: LocalLedger, authors: Iterable[bytes]) -> Iterator[Iterator[Entry]]:
        """Of each of their logs, what the home has ordered and was not read yet."""
        for log in chain.from_iterable(map(self._logs.of_author, authors)):
            raw = self._disk.get(Space.LOCAL, _READ + home.ledger + log.key.incarnation)
            start, end = int.from_bytes(raw or b"", "big"), home.chain.ordered_next(log.key)
            read = self._logs.entries if log.key.author == self._me else self._logs.undropped
            if start < end:
                yield read(log.key, start, end)

    def _is_stranded(self, home: LocalLedger, entry: Entry) -> bool:
        """Whether a spend would count nowhere, or not at a county, without a reclaim."""
        ledger, state = entry.envelope.ledger, home.chain.state
        if self._chains.is_forked(ledger):
            return True  # the county may hold the other branch
        if absorbing_ledger(self._chains.epoch(ledger)) or ledger in admitted_ledgers(state):
            return False  # a merge takes it in
        first = self._anchoring.village_blocks.first_verdict(home.ledger, entry.id)
        return first == Rejection.CARRIED and outcome_of(state, entry.id) is None
