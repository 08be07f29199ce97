"""Defects in ledger, chains, node and restart, as patches of real code (``planting.py``).

Each breaks one rule, and none is known to a checker. Where a rule is one that real systems broke,
``source`` names the report. What only a lie can show is in ``lie_defects.py``; defects made of
subclasses and engines, and the whole table, are in ``planted.py``.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from types import MappingProxyType
from typing import Any, Final

from p2pmed.consensus.interface import Certified
from p2pmed.ledger.logs import Lane
from p2pmed.ledger.lthash import EMPTY
from p2pmed.node.core.ledgers import HOME
from p2pmed.testing.planting import Patch, Plant
from p2pmed.values import replace
from p2pmed.world import Space

_CHAIN: Final = "p2pmed.ledger.chain:Chain"
_HOME: Final = "p2pmed.node.core.home_ledger:HomeLedger"
_LEDGERS: Final = "p2pmed.node.core.ledgers:Ledgers"
_STEP: Final = "p2pmed.node.core.step"
Make = Callable[[Any], Any]


def nothing(_: Any) -> Any:
    """Whatever was done is not done, and no objection raised."""
    return lambda *_given, **_named: None


def _yes(_: Any) -> Any:
    return lambda *_given, **_named: True


def _after(then: Callable[..., None]) -> Make:
    """The original, and ``then(self, *arguments)`` after it."""

    def make(original: Any) -> Any:
        def changed(self: Any, *given: Any, **named: Any) -> Any:
            result = original(self, *given, **named)
            then(self, *given, **named)
            return result

        return changed

    return make


# --- executing --------------------------------------------------------------------------------


def _forget_sum(chain: Any) -> None:
    chain._total = EMPTY


def _forget_time(chain: Any) -> None:
    chain.time_ms = chain.genesis.created


def _drop_verdicts(chain: Any, _block: Any, _certificate: Any, _tail: Any, done: Any) -> None:
    for entry in done.entries:
        chain._disk.stage(Space.VERDICT, chain.ledger + entry.id, None)


def _without_proof(original: Any) -> Any:
    def stage(self: Any, block: Any, _: Any, tail: Any, done: Any) -> None:
        original(self, block, None, tail, done)

    return stage


def _rows_come_later(original: Any) -> Any:
    """Rows of the state are staged with the block after theirs."""

    def write(self: Any, key: bytes, value: bytes | None) -> None:
        late = self.__dict__.setdefault("_late", [])
        late.append((key, value))
        self._keep(key, value)
        if len(late) > 8:
            original(self, *late.pop(0))

    return write


# --- chains from peers ------------------------------------------------------------------------


# --- logs -------------------------------------------------------------------------------------


class _Durable:
    """The own log as the disk has it, though more is staged."""

    def __init__(self, logs: Any) -> None:
        self._logs = logs

    def lane(self, key: Any) -> Any:
        lane = self._logs.lane(key)
        if lane is None or lane.durable_next in (0, lane.next_seq):
            return lane
        last = self._logs.entry(key, lane.durable_next - 1)
        return Lane(key, lane.number, lane.durable_next, lane.durable_next, last.id, lane.frozen)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._logs, name)

    def __iter__(self) -> Any:
        return iter(self._logs)


def _from_the_disk(original: Any) -> Any:
    def make(self: Any, *, logs: Any, **given: Any) -> None:
        original(self, logs=_Durable(logs), **given)

    return make


# --- the node ---------------------------------------------------------------------------------


def _covers_all(original: Any) -> Any:
    return lambda self, turn, token: original(self, turn, max(self._after, default=token))


def _home_not_kept(ledgers: Any, _turn: Any, _founding: Any) -> None:
    ledgers._world.disk.stage(Space.META, HOME, None)


def _half_the_rows(original: Any) -> Any:
    """Only the last of the engine's rows is read at a start (ava-labs/Simplex, PR 328)."""
    return lambda disk, epoch: dict(list(original(disk, epoch).items())[-1:])


def _deaf_engine(original: Any) -> Any:
    def run(self: Any, turn: Any, event: Any) -> None:
        if not isinstance(event, Certified):
            original(self, turn, event)

    return run


def _newer_rows_too(original: Any) -> Any:
    """A flush also drops what was written again since: the newer row is never written."""

    def done(self: Any, batch: Any) -> None:
        original(self, batch)
        for space, rows in batch.rows.items():
            again = [key for key in rows if key in self._open.get(space, ())]
            self._overlay[space].drop(again)
            for key in again:
                del self._open[space][key]

    return done


def _keeps_the_engine(original: Any) -> Any:
    """The engine of an epoch goes on in the next one."""

    def hand_over(self: Any, turn: Any) -> None:
        engine = self.engine
        original(self, turn)
        self.engine = engine

    return hand_over


def _one_block_late(original: Any) -> Any:
    """Who decides is taken from a height that is one too high."""
    return lambda self, epoch, height: original(self, epoch, height + 1)


def _offers_believed(original: Any) -> Any:
    """An offered block is taken like any other."""
    return lambda self, message, seat: self.on_append(message, seat)


def _told_at_once(_: Any) -> Any:
    return lambda turn, then: then(turn)


def defect(rule: str, source: str, promise: str, *patches: tuple[str, str, Make]) -> Plant:
    """A row: what the patches break, who says so, and the promise that breaks with it."""
    made = tuple(Patch(*patch) for patch in patches)
    return Plant(
        rule=rule,
        source=source,
        promise=promise,
        found_within=40,
        patches=made,
    )


def _in_raft(plant: Plant) -> Plant:
    return replace(plant, engine="raft")


PATCHED: Final[Mapping[str, Plant]] = MappingProxyType(
    {
        "order of arrival": defect(
            "the order inside a block is the same everywhere", "block.md 3", "progress",
            ("p2pmed.ledger.executing", "order_entries", lambda _: list),
        ),
        "references believed": defect(
            "what an entry refers to is ordered before it", "block.md 4", "final is true",
            (_CHAIN, "_is_ordered", _yes),
        ),
        "tips forgotten at a start": defect(
            "a ledger stands where it stood", "etcd-io/etcd#13766", "progress",
            (_CHAIN, "_load", _after(lambda chain: chain._tips.clear())),
        ),
        "state sum forgotten at a start": defect(
            "a ledger stands where it stood", "etcd-io/etcd#13766", "never halted",
            (_CHAIN, "_load", _after(_forget_sum)),
        ),
        "block time forgotten at a start": defect(
            "a ledger stands where it stood", "block.md 5", "never halted",
            (_CHAIN, "_load", _after(_forget_time)),
        ),
        "verdicts not kept": defect(
            "verdicts are in the block's commit", "storage.md 2", "one verdict",
            (_CHAIN, "_stage", _after(_drop_verdicts)),
        ),
        "proof not kept": defect(
            "a final block's certificate is on the disk", "bft.md 4",
            "final means certified", (_CHAIN, "_stage", _without_proof),
        ),
        "state in a later commit": defect(
            "block and state are one commit", "etcd-io/etcd#13766", "never halted",
            ("p2pmed.ledger.stored:DurableState", "write", _rows_come_later),
        ),
        "own log from the disk": defect(
            "an own entry follows the last one signed", "author-log.md", "what is written is taken",
            ("p2pmed.node.core.own_log:OwnLog", "__init__", _from_the_disk),
        ),
        "a flush covers what came later": defect(
            "a flush covers what was staged before it", "storage.md 2",
            "final means durable",
            ("p2pmed.node.core.step:Flushes", "done", _covers_all),
        ),
        "home not kept": defect(
            "the ledger a node lives in is on the disk", "founding.md", "nothing final is lost",
            (_LEDGERS, "_take_home", _after(_home_not_kept)),
        ),
        "only the last row read": defect(
            "an engine recovers from all its rows", "ava-labs/Simplex, PR 328", "one vote",
            ("p2pmed.node.core.home_ledger", "rows_of", _half_the_rows),
        ),
        "engine not told of sync": defect(
            "the engine learns what was decided elsewhere", "cometbft#3372", "progress",
            (_HOME, "run", _deaf_engine),
        ),
        "newer rows dropped": defect(
            "a flush drops only what it wrote", "storage.md 2", "a block has its bodies",
            ("p2pmed.storage.memory:StagedMap", "done", _newer_rows_too),
        ),
        "engine goes on after a seal": defect(
            "an epoch ends with its engine", "ava-labs/Simplex#551", "progress",
            (_HOME, "_hand_over", _keeps_the_engine),
        ),
        "next seats one block late": defect(
            "new seats decide from the block above the seal on", "block.md 9",
            "final means certified",
            ("p2pmed.ledger.epochs:Epochs", "stage", _one_block_late),
        ),
        "early block sent plainly": _in_raft(defect(
            "a block that no quorum holds travels as an offer", "raft.md 5.13",
            "a block has its bodies", ("p2pmed.node.core.proposing:Proposing", "is_spread", _yes),
        )),
        "offer taken without bodies": _in_raft(defect(
            "an offered block enters a log with its bodies", "raft.md 5.14",
            "a block has its bodies",
            ("p2pmed.consensus.raft.following:Following", "on_offer", _offers_believed),
        )),
        "shared commit not awaited": defect(
            "entries whose commit was put off are announced after it", "storage.md 2.4",
            "a copy is durable", (_STEP + ":Turn", "with_next_commit", _told_at_once),
        ),
    }
)  # fmt: skip
