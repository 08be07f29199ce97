"""Defects that only a lie can show, as patches of real code (``planting.py``).

An honest peer never sends what would betray them: they are looked for where one device does
nothing but lie (``liar_village.py``). None is known to a checker, nor to a lie.
"""

from __future__ import annotations

from collections.abc import Mapping
from types import MappingProxyType
from typing import Any, Final

import msgspec

from p2pmed.consensus.interface import Check, Evidence
from p2pmed.ledger.executing import Executed
from p2pmed.testing.defects import Make, defect, nothing
from p2pmed.testing.planting import Plant
from p2pmed.wire import codec

_CHAIN: Final = "p2pmed.ledger.chain:Chain"
_CHAINS: Final = "p2pmed.sync.chains"
_LOGS: Final = "p2pmed.ledger.logs:Logs"
_HOME: Final = "p2pmed.node.core.home_ledger:HomeLedger"
_PROVEN: Final = "p2pmed.node.core.proven_blocks:ProvenBlocks"
_LEDGERS: Final = "p2pmed.node.core.ledgers:Ledgers"
_BALLOTS: Final = "p2pmed.consensus.bft.ballots"


def _believes(*fields: str) -> Make:
    """A voter takes these fields of a summary from the proposer, where it should compare."""

    def make(original: Any) -> Any:
        def execute(self: Any, block: Any, body: Any, *grounds: Any) -> Any:
            done = original(self, block, body, *grounds)
            if isinstance(done, Executed):
                told = {name: getattr(body.summary, name) for name in fields}
                summary = msgspec.structs.replace(done.body.summary, **told)
                done.body = msgspec.structs.replace(done.body, summary=summary)
            return done

        return execute

    return make


def _only_one_branch(original: Any) -> Any:
    """A block that orders what is not here of a forked log is false, and not early."""

    def gather(self: Any, below: Any, body: Any) -> Any:
        found = original(self, below, body)
        lanes = [self._logs.lane(tip.lane) for tip in body.tips]
        forked = any(lane is not None and lane.frozen for lane in lanes)
        return Check.INVALID if found is Check.MISSING and forked else found

    return gather


def _taken_unchecked(original: Any) -> Any:
    return lambda self, token, good: original(self, token, (True,) * len(good))


def _parent_as_told(original: Any) -> Any:
    def check(self: Any, stored: Any, epoch: Any, _: bytes) -> Any:
        return original(self, stored, epoch, stored.block.header.parent)

    return check


def _content_as_told(original: Any) -> Any:
    from p2pmed.ledger.block import decode_body

    return lambda block: decode_body(block.content, limit=1 << 24)


def _a_lie_halts(original: Any) -> Any:
    """A peer's false block stops the ledger, as if it had been final."""
    from p2pmed.sync.chains import Faulty

    def carry_out(self: Any, turn: Any, effects: Any) -> None:
        effects = list(effects)
        original(self, turn, effects)
        if self.home is not None and any(isinstance(effect, Faulty) for effect in effects):
            self.home.halt(turn, "a block that does not hold")

    return carry_out


def _one_is_enough(_: Any) -> Any:
    """Final as soon as a block has come, and its proof later."""

    def run(self: Any) -> tuple[list[Any], int]:
        height, check = self._chain.height + 1, self._chain.check
        run = [each for each in self._next() if each.block.header.height == height][:1]
        return [each for each in run if check(each.block) is Check.VALID], 0

    return run


def _loose_too(original: Any) -> Any:
    """What no certificate speaks of is handed out as if one did."""
    from p2pmed.ledger.stored import StoredBlock
    from p2pmed.sync.chains import Verified

    def take(self: Any, ledger: bytes, known: Any, raws: Any) -> Any:
        taken, loose = original(self, ledger, known, raws)
        blocks = tuple(codec.decode(raw, StoredBlock) for raw in loose)
        return (Verified(ledger, blocks), []) if blocks else (taken, loose)

    return take


def _asserts_honesty(original: Any) -> Any:
    def perform(self: Any, turn: Any, effect: Any) -> None:
        assert not isinstance(effect, Evidence), "a validator that signs twice"
        original(self, turn, effect)

    return perform


FOR_LIARS: Final[Mapping[str, Plant]] = MappingProxyType(
    {
        "state root believed": defect(
            "a voter compares the state with its own", "block.md 4", "final is true",
            (_CHAIN, "_execute", _believes("state")),
        ),
        "verdicts believed": defect(
            "a voter compares the verdicts with its own", "block.md 4", "final is true",
            (_CHAIN, "_execute", _believes("verdicts")),
        ),
        "block time believed": defect(
            "block time follows from the readings", "block.md 5", "final is true",
            (_CHAIN, "_execute", _believes("time")),
        ),
        "entries believed": defect(
            "the summary names what the tips order", "block.md 4", "final is true",
            (_CHAIN, "_execute", _believes("entries")),
        ),
        "another branch taken for a lie": defect(
            "whose log forked is at fault, not who orders it", "author-log.md 5", "never halted",
            ("p2pmed.ledger.picking:Picker", "gather", _only_one_branch),
        ),
        "forks overlooked": defect(
            "a log with two entries for one place is frozen", "author-log.md", "bounded",
            (_LOGS, "freeze", nothing),
        ),
        "branches not asked for": defect(
            "what a block orders of a forked log is fetched", "author-log.md 5", "progress",
            ("p2pmed.node.core.admission:Admission", "seek_branches", nothing),
        ),
        "proof in sync believed": defect(
            "a certificate is checked before its block is taken", "tendermint#5139",
            "never halted", (_CHAINS, "check_proof", nothing),
        ),
        "parent in sync believed": defect(
            "a block names the one below", "chains.md 3", "never halted",
            (_CHAINS + ":Chains", "_check", _parent_as_told),
        ),
        "content in sync believed": defect(
            "a content is what its header says", "summit#173", "never halted",
            (_CHAINS, "_check_content", _content_as_told),
        ),
        "a lie halts the ledger": defect(
            "whose fault it is decides who is dropped", "ava-labs/Simplex#544", "never halted",
            (_LEDGERS, "_carry_out", _a_lie_halts),
        ),
        "entries unchecked": defect(
            "an entry's signature is checked before it is stored", "author-log.md",
            "nobody writes in another's name",
            ("p2pmed.ledger.intake:Intake", "checked", _taken_unchecked),
        ),
        "an assertion on equivocation": defect(
            "nothing a peer sends stops a node", "tempo#1579", "no crash of its own",
            (_HOME, "_perform", _asserts_honesty),
        ),
        "final before its proof came": defect(
            "an ancestor is final with its descendant", "chains.md 3", "final means certified",
            (_CHAINS + ":Chains", "_take", _loose_too), (_PROVEN, "next_run", _one_is_enough),
        ),
        "certificates unchecked": defect(
            "every signature of a certificate is checked", "cometbft#1749",
            "final means certified", (_BALLOTS, "check_certificate", nothing),
        ),
    }
)  # fmt: skip
