"""Defects on purpose: each breaks one rule of the node, and the checkers must find each.

A simulator that finds nothing has proved nothing. Each defect is of a kind that real systems
had, and each is found by the general checkers of ``checkers.py``, which know nothing of it,
within ``found_within`` seeds of its scenario: ``p2pmed sim --planted all`` shows it.

Rule: production code has no switch. A defect is a subclass or an injected engine, reachable
through ``Simulation(planted=...)`` alone.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from types import MappingProxyType
from typing import Any, Final

from p2pmed.consensus.bft.engine import BftEngine
from p2pmed.consensus.interface import ConsensusEffect, ConsensusEngine, ConsensusEvent, Store
from p2pmed.consensus.raft.engine import RaftEngine
from p2pmed.engine import Instant, Persisted
from p2pmed.errors import DecodeError
from p2pmed.ledger.chain import Decided
from p2pmed.ledger.genesis import FoundingProof
from p2pmed.ledger.parts import PartRef, pack, read_part
from p2pmed.ledger.state import BlockContext, StateMachine, Verdict, View
from p2pmed.ledger.transaction import Entry
from p2pmed.quorum.certificate import Epoch
from p2pmed.replica import events
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.logs.admission import LogAdmission
from p2pmed.replica.ordering.ledgers import Ledgers
from p2pmed.replica.replica import Replica
from p2pmed.replica.transfer.snapshot_server import PartRows
from p2pmed.testing.defect_patches import (
    Defects,
    InjectedDefect,
    patch_around,
    patch_instead,
    patch_to_skip,
    set_to,
)
from p2pmed.testing.defects import PATCHED
from p2pmed.testing.lie_defects import FOR_FAULTY
from p2pmed.values import replace
from p2pmed.wire import codec
from p2pmed.wire.hashing import hash_bytes
from p2pmed.world import Clock

# --- snapshot defects -------------------------------------------------------------------------
# Defects of the giver and the taker of a snapshot, as patches of real code (`defect_patches.py`).
# The
# village's states are small, so parts and pages are made smaller with them, and every seed lets who
# missed some blocks begin with a snapshot: what is planted is the rule that each names.


_OWN: Final = Defects(found_within=30)


@patch_instead("p2pmed.replica.transfer.snapshot_server:Giving", "_part")
def _as_it_is(self: Any, request: Any, *_: Any) -> PartRows:
    """What now stands where the part began."""
    home = self._home()
    rows = [] if home is None else read_part(home.state.rows, request.part.start)[0]
    return PartRows(hash=request.part.hash, part=pack(rows))


_SMALL: Final = (
    set_to("p2pmed.testing.village", "EARLY_SHARE", 1.0),
    set_to("p2pmed.replica.transfer.snapshot_server", "PARTS_A_PAGE", 1),
    set_to("p2pmed.ledger.parts", "ROWS_A_PART", 16),
)
_MOVING: Final = (
    patch_to_skip("p2pmed.ledger.parts:HeldState", "keep"),
    _as_it_is,
)
"""The state goes on under who reads it, and is given as it is by now."""


@_OWN.add(
    "snapshot believed",
    "a state counts if its sum is the certified one",
    "GHSA-g5xx-c4hv-9ccc",
    "final is true",
    *_SMALL,
    *_MOVING,
    patch_to_skip("p2pmed.replica.transfer.state_parts:Gathering", "_is_certified", answer=True),
    found_within=40,
)
@patch_around("p2pmed.replica.transfer.state_parts", "open_part")
def _unseen(real: Any, raw: bytes, ref: Any) -> Any:
    """A part is taken for the one that was asked for."""
    return real(raw, PartRef(start=ref.start, hash=hash_bytes(raw)))


_OWN.add(
    "torn snapshot given",
    "a state stands still while a peer reads it",
    "snapshot.md 3.4",
    "no honest peer is accused",
    *_SMALL,
    *_MOVING,
    found_within=40,
)


# --- engines ----------------------------------------------------------------------------------


class _SmallEpoch(Epoch):
    """An epoch that asks for one vote too few."""

    @property
    def quorum(self) -> int:
        return super().quorum - 1


class _Hasty:
    """An engine whose votes are sent and counted before the flush that it asked for."""

    def __init__(self, inner: ConsensusEngine) -> None:
        self._inner = inner

    def __getattr__(self, name: str) -> Any:
        return getattr(self._inner, name)

    def step(self, event: ConsensusEvent, now: Instant) -> Sequence[ConsensusEffect]:
        return () if isinstance(event, Persisted) else self._at_once(event, now)

    def _at_once(self, event: ConsensusEvent, now: Instant) -> list[ConsensusEffect]:
        effects: list[ConsensusEffect] = []
        for effect in self._inner.step(event, now):
            effects.append(effect)
            if isinstance(effect, Store):
                effects += self._at_once(Persisted(effect.token), now)
        return effects


def _hasty_bft(**given: Any) -> ConsensusEngine:
    return _Hasty(BftEngine(**given))


def _hasty_raft(**given: Any) -> ConsensusEngine:
    return _Hasty(RaftEngine(**given))


def _small_quorum(**given: Any) -> ConsensusEngine:
    epoch = codec.decode(codec.encode(given["epoch"]), _SmallEpoch)
    return BftEngine(**{**given, "epoch": epoch})


def _small_majority(**given: Any) -> ConsensusEngine:
    epoch = codec.decode(codec.encode(given["epoch"]), _SmallEpoch)
    return RaftEngine(**{**given, "epoch": epoch})


def _amnesia(**given: Any) -> ConsensusEngine:
    return BftEngine(**{**given, "records": {}})


# --- parts of a node --------------------------------------------------------------------------


class _FinalTooSoon(Ledgers):
    """Says *final* in the step that decides."""

    def _on_decided(self, effects: StepEffects, decided: Decided) -> None:
        super()._on_decided(effects, decided)
        entries, verdicts = tuple(decided.entries), tuple(decided.verdicts)
        header = decided.header
        effects.notify(events.BlockFinalized(header.ledger, header.height, entries, verdicts))


class _StoredTooSoon(LogAdmission):
    """Answers a submit in the step that signs."""

    def _when_stored(
        self,
        effects: StepEffects,
        entries: list[Entry],
        source: bytes | None,
        request: int | None,
        error: DecodeError | None = None,
    ) -> None:
        if request is not None:
            effects.effects.append(events.Reply(request, entries=tuple(entries)))
        super()._when_stored(effects, entries, source, None, error)


class _SharedTooSoon(LogAdmission):
    """Counts its own entries as durable, and hands them on, in the step that took them."""

    def _when_stored(
        self,
        effects: StepEffects,
        entries: list[Entry],
        source: bytes | None,
        request: int | None,
        error: DecodeError | None = None,
    ) -> None:
        super()._when_stored(effects, entries, source, None, error)
        if source is None:
            effects.after.pop()(effects)
        if request is not None:
            reply = events.Reply(request, entries=tuple(entries), error=error)
            effects.when_durable(lambda later: later.effects.append(reply))


class _OwnTime:
    """Rules that read the node's own clock."""

    def __init__(self, inner: StateMachine, clock: Clock) -> None:
        self._inner = inner
        self._clock = clock

    @property
    def rules_hash(self) -> bytes:
        return self._inner.rules_hash

    @property
    def edition(self) -> int:
        return self._inner.edition

    @property
    def rules_known(self) -> tuple[bytes, ...]:
        return self._inner.rules_known

    def under(self, rules: bytes) -> StateMachine | None:
        inner = self._inner.under(rules)
        return None if inner is None else _OwnTime(inner, self._clock)

    def apply(self, entry: Entry, view: View, context: BlockContext) -> Verdict:
        own = replace(context, time_ms=self._clock.wall_ms())
        return self._inner.apply(entry, view, own)


class _RulesReadTheClock(Ledgers):
    """Judges by the time that the node believes it is."""

    def _machine_of(self, founding: FoundingProof) -> StateMachine:
        return _OwnTime(super()._machine_of(founding), self._world.clock)


def _node(
    *, ledgers: type[Ledgers] = Ledgers, admission: type[LogAdmission] = LogAdmission
) -> type[Replica]:
    """A node made of these parts."""

    class Made(Replica):
        ledgers_type = ledgers
        admission_type = admission

    return Made


_OWN.add(
    "vote before sync",
    "a vote is durable before it is sent",
    "bft.md 4; aptos-core#18298",
    "progress",
    engines={"bft": _hasty_bft},
)
_OWN.add(
    "ballot before sync",
    "a ballot and a log entry are durable before they are answered (Raft, 5.2)",
    "Raft, 5.2; PySyncObj#84, #201",
    "a block has its bodies",
    engine="raft",
    found_within=60,
    engines={"raft": _hasty_raft},
)
_OWN.add(
    "flush said too early",
    "the disk says durable when it is",
    "bft.md 4",
    "final means durable",
    early_flush=True,
)
_OWN.add(
    "forgotten votes",
    "votes are read back after a restart",
    "R11; tendermint#3295",
    "one vote",
    engines={"bft": _amnesia},
)
_OWN.add(
    "quorum one too small",
    "a certificate holds floor((n + f) / 2) + 1 votes",
    "bft.md 4",
    "final means certified",
    engines={"bft": _small_quorum},
    found_within=1,
)
_OWN.add(
    "majority one too small",
    "a certificate holds a majority's votes",
    "Raft, 5.2",
    "final means certified",
    engine="raft",
    engines={"raft": _small_majority},
)
_OWN.add(
    "final before durable",
    "block, state and certificate are flushed before anybody is told",
    "etcd-io/etcd#13766",
    "final means durable",
    replica=_node(ledgers=_FinalTooSoon),
)
_OWN.add(
    "stored before durable",
    "an entry is flushed before its submitter is told",
    "storage.md 2",
    "nothing acknowledged is lost",
    replica=_node(admission=_StoredTooSoon),
)
_OWN.add(
    "shared before durable",
    "an own entry is flushed before it is handed on, or counted as a block's body",
    "storage.md 2",
    "nobody writes in another's name",
    replica=_node(admission=_SharedTooSoon),
)
_OWN.add(
    "rules read the clock",
    "verdicts depend on the block's time alone",
    "tendermint#2840",
    "progress",
    replica=_node(ledgers=_RulesReadTheClock),
)


FOR_DICE: Final[Mapping[str, InjectedDefect]] = MappingProxyType({**PATCHED, **_OWN})
PLANTED: Final[Mapping[str, InjectedDefect]] = MappingProxyType({**FOR_DICE, **FOR_FAULTY})


def plant(name: str) -> InjectedDefect:
    """The defect called ``name``. Raises ``KeyError``."""
    return PLANTED[name]
