"""Defects in ledger, chains, node and restart, as patches of real code (``defect_patches.py``).

Each breaks one rule, and none is known to a checker. Where a rule is one that real systems broke,
``source`` names the report. What only a lie can show is in ``lie_defects.py``; defects made of
subclasses and engines, and the whole table, are in ``node_defects.py``.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Any, Final

from p2pmed.consensus.interface import Certified
from p2pmed.ledger.logs import AuthorLog
from p2pmed.ledger.lthash import EMPTY
from p2pmed.replica.ordering.ledgers import HOME
from p2pmed.testing.defect_patches import (
    Defects,
    Patch,
    patch_around,
    patch_instead,
    patch_to_skip,
    set_to,
)
from p2pmed.world import Space

_CHAIN: Final = "p2pmed.ledger.chain:Chain"
_RUNNER: Final = "p2pmed.consensus.runner:EngineRunner"
_LEDGERS: Final = "p2pmed.replica.ordering.ledgers:Ledgers"
_STEP: Final = "p2pmed.replica.effects"
PATCHED: Final = Defects(found_within=40)


def _after(owner: str, name: str) -> Callable[[Any], Patch]:
    """The decorated function is called after the real one, with the same arguments."""

    def changed(then: Any, real: Any, *given: Any, **named: Any) -> Any:
        result = real(*given, **named)
        then(*given, **named)
        return result

    return lambda then: patch_around(owner, name)(partial(changed, then))


# --- executing --------------------------------------------------------------------------------


@PATCHED.add(
    "tips forgotten at a start", "a ledger stands where it stood", "etcd-io/etcd#13766", "progress"
)
@_after(_CHAIN, "_load")
def _forget_tips(chain: Any) -> None:
    chain._tips.clear()


@PATCHED.add(
    "state sum forgotten at a start",
    "a ledger stands where it stood",
    "etcd-io/etcd#13766",
    "never halted",
)
@_after(_CHAIN, "_load")
def _forget_sum(chain: Any) -> None:
    chain._total = EMPTY


@PATCHED.add(
    "block time forgotten at a start",
    "a ledger stands where it stood",
    "block.md 5",
    "never halted",
)
@_after(_CHAIN, "_load")
def _forget_time(chain: Any) -> None:
    chain.time_ms = chain.genesis.created


@PATCHED.add(
    "verdicts not kept", "verdicts are in the block's commit", "storage.md 2", "one verdict"
)
@_after(_CHAIN, "_stage")
def _drop_verdicts(chain: Any, _block: Any, _certificate: Any, _tail: Any, done: Any) -> None:
    for entry in done.entries:
        chain._disk.stage(Space.VERDICT, chain.ledger + entry.id, None)


@PATCHED.add(
    "proof not kept",
    "a final block's certificate is on the disk",
    "bft.md 4",
    "final means certified",
)
@patch_around(_CHAIN, "_stage")
def _without_proof(real: Any, self: Any, block: Any, _: Any, tail: Any, done: Any) -> None:
    real(self, block, None, tail, done)


@PATCHED.add(
    "state in a later commit",
    "block and state are one commit",
    "etcd-io/etcd#13766",
    "never halted",
)
@patch_around("p2pmed.ledger.stored_blocks:StoredRows", "write")
def _rows_come_later(real: Any, self: Any, key: bytes, value: bytes | None) -> None:
    """Rows of the state are staged with the block after theirs."""
    late = self.__dict__.setdefault("_late", [])
    late.append((key, value))
    self._keep(key, value)
    if len(late) > 8:
        real(self, *late.pop(0))


# --- logs -------------------------------------------------------------------------------------


class _Durable:
    """The own log as the disk has it, though more is staged."""

    def __init__(self, logs: Any) -> None:
        self._logs = logs

    def author_log(self, key: Any) -> Any:
        author_log = self._logs.author_log(key)
        if author_log is None or author_log.durable_next in (0, author_log.next_seq):
            return author_log
        last = self._logs.entry(key, author_log.durable_next - 1)
        return AuthorLog(
            key,
            author_log.number,
            author_log.durable_next,
            author_log.durable_next,
            last.id,
            author_log.frozen,
        )

    def __getattr__(self, name: str) -> Any:
        return getattr(self._logs, name)

    def __iter__(self) -> Any:
        return iter(self._logs)


@PATCHED.add(
    "own log from the disk",
    "an own entry follows the last one signed",
    "author-log.md",
    "what is written is taken",
)
@patch_around("p2pmed.replica.logs.local_log:LocalLog", "__init__")
def _from_the_disk(real: Any, self: Any, *, logs: Any, **given: Any) -> None:
    real(self, logs=_Durable(logs), **given)


# --- the node ---------------------------------------------------------------------------------


@PATCHED.add(
    "a flush covers what came later",
    "a flush covers what was staged before it",
    "storage.md 2",
    "final means durable",
)
@patch_around("p2pmed.replica.effects:Flushes", "done")
def _covers_all(real: Any, self: Any, effects: Any, token: Any) -> Any:
    return real(self, effects, max(self._after, default=token))


@PATCHED.add(
    "home not kept",
    "the ledger a node lives in is on the disk",
    "founding.md",
    "nothing final is lost",
)
@_after(_LEDGERS, "_take_home")
def _home_not_kept(ledgers: Any, _turn: Any, _founding: Any) -> None:
    ledgers._world.disk.stage(Space.META, HOME, None)


@PATCHED.add(
    "only the last row read",
    "an engine recovers from all its rows",
    "ava-labs/Simplex, PR 328",
    "one vote",
)
@patch_around("p2pmed.replica.ordering.local_ledger", "rows_of")
def _half_the_rows(real: Any, disk: Any, epoch: Any) -> Any:
    """Only the last of the engine's rows is read at a start (ava-labs/Simplex, PR 328)."""
    return dict(list(real(disk, epoch).items())[-1:])


@PATCHED.add(
    "engine not told of sync",
    "the engine learns what was decided elsewhere",
    "cometbft#3372",
    "progress",
)
@patch_around(_RUNNER, "run")
def _deaf_engine(real: Any, self: Any, effects: Any, event: Any) -> None:
    if not isinstance(event, Certified):
        real(self, effects, event)


@PATCHED.add(
    "newer rows dropped",
    "a flush drops only what it wrote",
    "storage.md 2",
    "a block has its bodies",
)
@patch_around("p2pmed.storage.memory:StagedMap", "done")
def _newer_rows_too(real: Any, self: Any, batch: Any) -> None:
    """A flush also drops what was written again since: the newer row is never written."""
    real(self, batch)
    for space, rows in batch.rows.items():
        again = [key for key in rows if key in self._open.get(space, ())]
        self._overlay[space].drop(again)
        for key in again:
            del self._open[space][key]


@PATCHED.add(
    "engine goes on after a seal",
    "an epoch ends with its engine",
    "ava-labs/Simplex#551",
    "progress",
)
@patch_around(_RUNNER, "_hand_over")
def _keeps_the_engine(real: Any, self: Any, effects: Any) -> None:
    """The engine of an epoch goes on in the next one."""
    engine = self.engine
    real(self, effects)
    self.engine = engine


@PATCHED.add(
    "next seats one block late",
    "new seats decide from the block above the seal on",
    "block.md 9",
    "final means certified",
)
@patch_around("p2pmed.ledger.epochs:Epochs", "stage")
def _one_block_late(real: Any, self: Any, epoch: Any, height: Any) -> Any:
    """Who decides is taken from a height that is one too high."""
    return real(self, epoch, height + 1)


@PATCHED.add(
    "offer taken without bodies",
    "an offered block enters a log with its bodies",
    "raft.md 5.14",
    "a block has its bodies",
    engine="raft",
)
@patch_instead("p2pmed.consensus.raft.follower:Following", "on_offer")
def _offers_believed(self: Any, message: Any, validator: Any) -> Any:
    """An offered block is taken like any other."""
    return self.on_append(message, validator)


@PATCHED.add(
    "shared commit not awaited",
    "entries whose commit was put off are announced after it",
    "storage.md 2.4",
    "a copy is durable",
)
@patch_instead(_STEP + ":StepEffects", "with_next_commit")
def _reported_at_once(effects: Any, then: Any) -> Any:
    return then(effects)


PATCHED.add(
    "order of arrival",
    "the order inside a block is the same everywhere",
    "block.md 3",
    "progress",
    set_to("p2pmed.ledger.execution", "order_entries", list),
)
PATCHED.add(
    "references believed",
    "what an entry refers to is ordered before it",
    "block.md 4",
    "final is true",
    patch_to_skip(_CHAIN, "_is_ordered", answer=True),
)
PATCHED.add(
    "early block sent plainly",
    "a block that no quorum holds travels as an offer",
    "raft.md 5.13",
    "a block has its bodies",
    patch_to_skip("p2pmed.replica.ordering.proposals:Proposals", "is_spread", answer=True),
    engine="raft",
)
