"""Simplex with one mistake each in what it signs, keeps and remembers.

Each is a mistake of a real system or of the prototype; rules are those
of ``spec/bft.md``.
"""

from __future__ import annotations

from typing import Any, Final

from p2pmed.consensus.bft import ballots as ballots_module
from p2pmed.consensus.bft.ballots import SKIP_MAX, Ballots
from p2pmed.consensus.bft.engine import BftEngine
from p2pmed.consensus.bft.execution import Execution
from p2pmed.consensus.bft.first_vote import Greeting, Phase
from p2pmed.consensus.bft.journal import Journal, Memory
from p2pmed.consensus.bft.live import Footing, MissingCertificate, UndecidedChain
from p2pmed.consensus.bft.news import News
from p2pmed.consensus.bft.pacemaker import DELTA_MS, Pacemaker
from p2pmed.consensus.bft.proposals import Proposals
from p2pmed.consensus.bft.rounds import Rounds
from p2pmed.consensus.bft.tally import Ballot, Tally
from p2pmed.consensus.interface import BlockCheck, Header, Recovered, Store, header_digest
from p2pmed.errors import CredentialError
from p2pmed.quorum.certificate import Certificate, Epoch, vote_bytes
from p2pmed.testing.defect_patches import (
    Defects,
    Patch,
    patch_around,
    patch_instead,
    patch_to_skip,
    set_to,
)

BFT: Final = Defects(found_within=100)


def _one_less(real: Any) -> property:
    return property(lambda self: max(1, real.fget(self) - 1))


@BFT.add(
    "bft: finalize after nullify",
    "never both nullify and finalize (R5)",
    "ava-labs/Simplex#280",
    "not both",
)
@patch_instead(Ballots, "may_finalize")
def _finalize_after_nullify(self: Ballots, view: int) -> bool:
    mine = self._mine.get(view)
    return self._free(view) and (mine is None or mine.finalize is None)


def _nullify_after_finalize(self: Ballots, view: int) -> bool:
    mine = self._mine.get(view)
    return self._free(view) and (mine is None or not mine.nullified)


@BFT.add(
    "bft: nullify after finalize",
    "never both nullify and finalize (R6)",
    "ava-labs/Simplex#280",
    "not both",
    set_to(Ballots, "may_nullify", _nullify_after_finalize),
)
@patch_around(BftEngine, "_give_up")
def _late_timer(real: Any, self: BftEngine) -> None:
    """The timer of a view fires in the next one, and gives up what was voted to be final.

    Without the late timer the missing rule harms nothing: who votes to finalize has left the view.
    """
    ended = self._ballots.view - 1
    if ended > self._live.low:
        self._ballots.nullify(ended)
    real(self)


@patch_instead(Ballots, "may_notarize")
def _notarize_twice_may_notarize(self: Ballots, view: int) -> bool:
    mine = self._mine.get(view)
    fresh = mine is None or mine.notarize != self._live.proposals.get(view)
    gone = mine is not None and mine.nullified and not mine.in_advance
    return self._free(view) and fresh and not gone


@BFT.add(
    "bft: two notarize votes",
    "one notarize vote a view (R4)",
    "bft.md, 4",
    "one vote",
    _notarize_twice_may_notarize,
)
@patch_instead(Proposals, "keep")
def _notarize_twice(self: Proposals, block: Any) -> None:
    """The last proposal of a view wins, and is voted for."""
    digest = header_digest(block.header)
    self._live.proposals[block.header.view] = digest
    self._live.add_block(digest, block)


@BFT.add(
    "bft: vote sent before fsync",
    "a vote is durable before it is sent",
    "aptos-core#18298",
    "disk before wire",
)
@patch_instead(Ballots, "store")
def _before_the_flush(self: Ballots) -> None:
    if self._journal.urgent:
        token = self._held.hold(self._cast)
        self._cast = []
        self._outbox.put(Store(token=token, records=self._journal.take()))
        self.persisted(token)


@BFT.add(
    "bft: own vote counted before fsync",
    "an own vote counts after its flush (R7)",
    "bft.md, 4",
    "one vote",
    found_within=400,
)
@patch_around(Ballots, "cast")
def _counted_at_once(real: Any, self: Ballots, *given: Any) -> None:
    real(self, *given)
    self._release(self._cast[-1])


@BFT.add(
    "bft: flags dropped with the view",
    "what was signed is remembered until it is decided (R8)",
    "ava-labs/Simplex#280",
    "not both",
)
@patch_around(Rounds, "_enter")
def _flags_dropped(real: Any, self: Rounds, view: int, now: Any) -> None:
    """What was signed is forgotten when its view ends, not when it is decided."""
    real(self, view, now)
    self._ballots.drop(view - 1)


@BFT.add("bft: votes forgotten at restart", "votes are read back (R11)", "NodeDB#161", "one vote")
@patch_around(Journal, "recover")
def _no_votes(real: Any, self: Journal, records: Any, floor: int) -> Memory:
    recovered: Memory = real(self, records, floor)
    recovered.votes.clear()
    return recovered


@BFT.add(
    "bft: only the last row read",
    "all rows are read back (R11)",
    "ava-labs/Simplex PR#328",
    "one vote",
    found_within=400,
)
@patch_around(Journal, "recover")
def _only_the_last(real: Any, self: Journal, records: Any, floor: int) -> Memory:
    recovered: Memory = real(self, records, floor)
    del recovered.votes[:-1]
    del recovered.certificates[:-1]
    del recovered.blocks[:-1]
    return recovered


@BFT.add("bft: amnesia ignored", "who forgot votes after R12 only", "bft.md, 4", "one vote")
@patch_around(Greeting, "__init__")
def _amnesia_ignored(real: Any, self: Greeting, **given: Any) -> None:
    real(self, **{**given, "amnesic": False})
    if given["amnesic"]:
        self.phase = Phase.VOTING
        self._ballots.muted = False
        self._outbox.put(Recovered())


def _finish_with(bound_of: Any) -> Patch:
    """A recovery whose bound is ``bound_of(current, voted)``."""

    def finish(self: Greeting) -> None:
        if self.phase is Phase.RECOVERING:
            current = max(self._ballots.view, *(proven for proven, _ in self._answers.values()))
            voted = max(voted for _, voted in self._answers.values())
            bound = bound_of(current, voted)
            if bound:
                self._journal.abstain(bound, self._announced_decision)
                self._live.told = self._announced_decision
                self._ballots.abstain(bound)
            self._outbox.put(Recovered())
        self.phase = Phase.VOTING
        self._ballots.muted = False
        self._live.changed = True

    return set_to(Greeting, "_finish", finish)


def _bound(current: int, voted: int) -> int:
    return max(current, min(voted, current + SKIP_MAX)) + SKIP_MAX


BFT.add(
    "bft: quorum one too small",
    "q = floor((n + f) / 2) + 1",
    "bft.md, 1",
    "certificates",
    Patch(Epoch, "quorum", _one_less),
)
BFT.add(
    "bft: certificates not persisted",
    "blocks and certificates lie beside the vote (R4)",
    "bft.md, 4",
    "progress",
    patch_to_skip(Journal, "block"),
    patch_to_skip(Journal, "certificate"),
    found_within=400,
)
BFT.add(
    "bft: rows never deleted",
    "rows of decided views go",
    "bft.md, 4",
    "bounded",
    patch_to_skip(Journal, "forget"),
)
BFT.add(
    "bft: R12 without abstaining",
    "a recovered seat abstains (R12)",
    "bft.md, 4",
    "one vote",
    _finish_with(lambda current, voted: 0),
)
BFT.add(
    "bft: R12 with one reply",
    "q others answer (R12)",
    "bft.md, 4",
    "one vote",
    set_to(Greeting, "needed", property(lambda self: 1)),
    found_within=400,
)
BFT.add(
    "bft: R12 with V instead of V + 1",
    "abstain up to V + 1 (R12)",
    "bft.md, 4",
    "one vote",
    _finish_with(_bound),
    found_within=400,
)


# --- mistakes in what it believes, and in how long it waits --------------------------------


@BFT.add("bft: parent not notarized", "the parent is certified (R3)", "bft.md, 4", "admitted")
@patch_instead(UndecidedChain, "footing")
def _any_parent(self: UndecidedChain, header: Header) -> Any:
    if header.parent != self.tip_digest and header.parent not in self.blocks:
        return MissingCertificate(header.parent_view)
    return self.skipped(header)


@BFT.add(
    "bft: parent fields unchecked",
    "height and parent view follow the parent (R3)",
    "SeismicSystems/summit#173",
    "admitted",
)
@patch_around(UndecidedChain, "footing")
def _any_height(real: Any, self: UndecidedChain, header: Header) -> Any:
    found = real(self, header)
    if found is Footing.BROKEN and header.parent in (self.tip_digest, *self.blocks):
        return self.skipped(header)
    return found


@BFT.add(
    "bft: content not executed",
    "a vote only for what the application calls valid (R3)",
    "bft.md, 5",
    "exactly once",
)
@patch_instead(Execution, "_verdict")
def _unexecuted(self: Execution, digest: bytes, block: Any) -> BlockCheck:
    if self._application.check(block) is BlockCheck.MISSING:
        return BlockCheck.MISSING
    self._live.valid[digest] = None
    return BlockCheck.VALID


@BFT.add(
    "bft: duplicate signers counted",
    "a certificate names distinct signers",
    "certificate.md, 4",
    "certificates",
)
@patch_instead(ballots_module, "check_certificate")
def _signatures_counted(certificate: Certificate, epoch: Epoch, *, verify: Any) -> None:
    """As many signatures as a quorum; their signers are not looked at twice."""
    if len(certificate.signatures) < epoch.quorum:
        raise CredentialError("too few signatures")
    validators = [i for i in range(len(epoch.validators)) if certificate.signers >> i & 1]
    message = vote_bytes(
        certificate.ledger,
        certificate.epoch,
        certificate.kind,
        certificate.view,
        certificate.digest,
    )
    for index, signature in enumerate(certificate.signatures):
        validator_index = validators[min(index, len(validators) - 1)]
        if not verify(epoch.validators[validator_index].vote_key, signature, message):
            raise CredentialError("a false signature")


@BFT.add("bft: votes pooled", "votes count per block", "Rustchain#2256", "certificates")
@patch_around(Tally, "put")
def _pooled(real: Any, self: Tally, validator_index: int, ballot: Ballot) -> int:
    """Votes for one kind count together, whatever block they name."""
    real(self, validator_index, ballot)
    return len([key for key in self._slots if key[1] is ballot.kind])


@BFT.add(
    "bft: votes unverified", "a vote counts for its signer (R0)", "Rustchain#2256", "certificates"
)
@patch_around(Ballots, "__init__")
def _anybodys_votes(real: Any, self: Ballots, **given: Any) -> None:
    real(self, **{**given, "verify": lambda key, signature, message: True})


@BFT.add("bft: wrong seat accused", "evidence names who signed", "cometbft#1749", "evidence")
@patch_around(Ballots, "_accuse")
def _accuse_the_leader(
    real: Any, self: Ballots, validator_index: int, view: int, first: Any, second: Any
) -> None:
    real(self, self.leader(view), view, first, second)


@BFT.add(
    "bft: repetition is evidence", "the same vote twice is no lie (R0)", "cometbft#1749", "evidence"
)
@patch_instead(Tally, "rival")
def _repeated_is_rival(
    self: Tally, validator_index: int, kind: Any, digest: bytes
) -> Ballot | None:
    return self._slots.get((validator_index, kind))


@BFT.add(
    "bft: timeouts grow for hours",
    "waits fall back when a block is decided",
    "tendermint#1464",
    "progress",
    patch_to_skip(Pacemaker, "decided"),
    set_to(Pacemaker, "delta", property(lambda self: DELTA_MS << min(self._slow, 16))),
    found_within=400,
)
@patch_around(Pacemaker, "entered")
def _delta_for_ever(real: Any, self: Pacemaker, **given: Any) -> None:
    slow = self._slow
    real(self, **given)
    self._slow = max(self._slow, slow)


BFT.add(
    "bft: skipped views unchecked",
    "every skipped view is proved nullified (R3)",
    "bft.md, 4",
    "admitted",
    patch_to_skip(UndecidedChain, "skipped", Footing.READY),
)
BFT.add(
    "bft: certificates unverified",
    "every signature of a certificate is checked",
    "ava-labs/Simplex#544",
    "certificates",
    patch_to_skip(ballots_module, "check_certificate"),
)
BFT.add(
    "bft: leader never given up",
    "a view ends without its leader (R6)",
    "relab/hotstuff#106",
    "progress",
    patch_to_skip(Pacemaker, "give_up_at"),
)
BFT.add(
    "bft: nothing asked",
    "what is missing is asked for (R10)",
    "dbft#17",
    "progress",
    patch_to_skip(News, "ask"),
)
