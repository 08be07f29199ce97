"""Defects that only a lie can show, as patches of real code (``defect_patches.py``).

An honest peer never sends what would betray them: they are looked for where one device does
nothing but lie (``faulty_village.py``). None is known to a checker, nor to a lie.
"""

from __future__ import annotations

from typing import Any, Final

import msgspec

from p2pmed.consensus.interface import BlockCheck, Evidence
from p2pmed.ledger.block import decode_block_body
from p2pmed.ledger.execution import Executed
from p2pmed.ledger.stored_blocks import StoredBlock
from p2pmed.replica.transfer.chains import Faulty, Verified
from p2pmed.testing.defect_patches import Defects, Patch, patch_around, patch_instead, patch_to_skip
from p2pmed.wire import codec

_CHAIN: Final = "p2pmed.ledger.chain:Chain"
_CHAINS: Final = "p2pmed.replica.transfer.chains"
_PROOFS: Final = "p2pmed.consensus.proofs"
_LOGS: Final = "p2pmed.ledger.logs:AuthorLogs"
_RUNNER: Final = "p2pmed.consensus.runner:EngineRunner"
_PROVEN: Final = "p2pmed.replica.ordering.catch_up:ProvenBlocks"
_LEDGERS: Final = "p2pmed.replica.ordering.ledgers:Ledgers"
_BALLOTS: Final = "p2pmed.consensus.bft.ballots"


FOR_FAULTY: Final = Defects(found_within=40)


def _believes(*fields: str) -> Patch:
    """A voter takes these fields of a summary from the proposer, where it should compare."""

    @patch_around(_CHAIN, "_execute")
    def execute(real: Any, self: Any, block: Any, body: Any, *grounds: Any) -> Any:
        done = real(self, block, body, *grounds)
        if isinstance(done, Executed):
            reported = {name: getattr(body.summary, name) for name in fields}
            summary = msgspec.structs.replace(done.body.summary, **reported)
            done.body = msgspec.structs.replace(done.body, summary=summary)
        return done

    return execute


@FOR_FAULTY.add(
    "another branch taken for a lie",
    "whose log forked is at fault, not who orders it",
    "author-log.md 5",
    "never halted",
)
@patch_around("p2pmed.ledger.entry_choice:Picker", "gather")
def _only_one_branch(real: Any, self: Any, below: Any, body: Any) -> Any:
    """A block that orders what is not here of a forked log is false, and not early."""
    found = real(self, below, body)
    author_logs = [self._logs.author_log(tip.log_key) for tip in body.tips]
    forked = any(log_key is not None and log_key.frozen for log_key in author_logs)
    return BlockCheck.INVALID if found is BlockCheck.MISSING and forked else found


@FOR_FAULTY.add(
    "entries unchecked",
    "an entry's signature is checked before it is stored",
    "author-log.md",
    "nobody writes in another's name",
)
@patch_around("p2pmed.ledger.intake:Intake", "checked")
def _taken_unchecked(real: Any, self: Any, token: Any, good: Any) -> Any:
    return real(self, token, (True,) * len(good))


@FOR_FAULTY.add(
    "parent in sync believed", "a block names the one below", "chains.md 3", "never halted"
)
@patch_around(_PROOFS, "check_block")
def _parent_as_reported(real: Any, stored: Any, epoch: Any, _: bytes, *rest: Any) -> Any:
    return real(stored, epoch, stored.block.header.parent, *rest)


@FOR_FAULTY.add(
    "content in sync believed", "a content is what its header says", "summit#173", "never halted"
)
@patch_instead(_CHAINS, "_check_content")
def _content_as_reported(block: Any) -> Any:
    return decode_block_body(block.content, limit=1 << 24)


@FOR_FAULTY.add(
    "a lie halts the ledger",
    "whose fault it is decides who is dropped",
    "ava-labs/Simplex#544",
    "never halted",
)
@patch_around(_LEDGERS, "_carry_out")
def _a_lie_halts(real: Any, self: Any, step_effects: Any, effects: Any) -> None:
    """A peer's false block stops the ledger, as if it had been final."""
    effects = list(effects)
    real(self, step_effects, effects)
    if self.home is not None and any(isinstance(effect, Faulty) for effect in effects):
        self.home.halt(step_effects, "a block that does not hold")


@patch_instead(_PROVEN, "next_run")
def _one_is_enough(self: Any) -> tuple[list[Any], int]:
    """Final as soon as a block has come, and its proof later."""
    height, check = self._chain.height + 1, self._chain.check
    run = [each for each in self._next() if each.block.header.height == height][:1]
    return [each for each in run if check(each.block) is BlockCheck.VALID], 0


@FOR_FAULTY.add(
    "final before its proof came",
    "an ancestor is final with its descendant",
    "chains.md 3",
    "final means certified",
    _one_is_enough,
)
@patch_around(_CHAINS + ":LedgerChains", "_take")
def _loose_too(real: Any, self: Any, ledger: bytes, known: Any, raws: Any) -> Any:
    """What no certificate speaks of is handed out as if one did."""
    taken, loose = real(self, ledger, known, raws)
    blocks = tuple(codec.decode(raw, StoredBlock) for raw in loose)
    return (Verified(ledger, blocks), []) if blocks else (taken, loose)


@FOR_FAULTY.add(
    "an assertion on equivocation",
    "nothing a peer sends stops a node",
    "tempo#1579",
    "no crash of its own",
)
@patch_around(_RUNNER, "_perform")
def _asserts_honesty(real: Any, self: Any, effects: Any, effect: Any) -> None:
    assert not isinstance(effect, Evidence), "a validator that signs twice"
    real(self, effects, effect)


FOR_FAULTY.add(
    "state root believed",
    "a voter compares the state with its own",
    "block.md 4",
    "final is true",
    _believes("state"),
)
FOR_FAULTY.add(
    "verdicts believed",
    "a voter compares the verdicts with its own",
    "block.md 4",
    "final is true",
    _believes("verdicts"),
)
FOR_FAULTY.add(
    "block time believed",
    "block time follows from the readings",
    "block.md 5",
    "final is true",
    _believes("time"),
)
FOR_FAULTY.add(
    "entries believed",
    "the summary names what the tips order",
    "block.md 4",
    "final is true",
    _believes("entries"),
)
FOR_FAULTY.add(
    "forks overlooked",
    "a log with two entries for one place is frozen",
    "author-log.md",
    "bounded",
    patch_to_skip(_LOGS, "freeze"),
)
FOR_FAULTY.add(
    "branches not asked for",
    "what a block orders of a forked log is fetched",
    "author-log.md 5",
    "progress",
    patch_to_skip("p2pmed.replica.logs.admission:LogAdmission", "seek_branches"),
)
FOR_FAULTY.add(
    "proof in sync believed",
    "a certificate is checked before its block is taken",
    "tendermint#5139",
    "never halted",
    patch_to_skip(_PROOFS, "check_proof"),
)
FOR_FAULTY.add(
    "certificates unchecked",
    "every signature of a certificate is checked",
    "cometbft#1749",
    "final means certified",
    patch_to_skip(_BALLOTS, "check_certificate"),
)
