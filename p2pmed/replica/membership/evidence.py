"""Evidence of Byzantine faults: made self-contained, verified, stored, and reported once.

The engine, the chains and the author logs find two statements that cannot stand together; here
they become a proof that a stranger can check (``ledger/evidence.py``): genesis, handovers and
both statements. It is kept on the disk before anything is said of it, told as an alarm, and
written into the own log as ``evidence.report``: from there it travels like any entry, to peers,
into bundles, to the county, also where the ledger that forked orders nothing any more.

Rule: nothing is kept or reported that does not hold when it is checked as a stranger would.
One proof of a case is enough; repeated evidence is dropped, after a restart too.

A ledger that forked has two sides, and each knows only how its own chain came about. So whoever
stores a report of such a fork adds what it knows of the views in question; if that names more of
the guilty, it reports in its turn. What two sides know together names at least f + 1.

Rows of ``Space.LOCAL``: ``evidence`` + place (32) + first of the guilty, or the ledger (32) ->
the encoded evidence; ``passed`` + ledger + view modulo 4,096 (2) -> the certificate that
nullified a view, or notarized the block that is final through it.

Failure table: a proof that does not hold, or lacks a handover, is dropped and the alarm stays;
one that is longer than a report is kept and exported as a file; a frozen own log reports nothing.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from typing import Any, Final

import msgspec

from p2pmed.consensus.interface import Decide, Header
from p2pmed.consensus.interface import Evidence as Accusation
from p2pmed.consensus.proofs import TAIL_MAX
from p2pmed.errors import REQUEST_ERRORS, CredentialError, DecodeError
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.epochs import Epochs
from p2pmed.ledger.evidence import (
    EVIDENCE_BYTES_MAX,
    LEDGER_FORK,
    LINKS_MAX,
    Branch,
    Case,
    Evidence,
    check_evidence,
    decode_evidence,
    log_fork,
)
from p2pmed.ledger.light import handovers_to
from p2pmed.ledger.state import Readable
from p2pmed.ledger.stored_blocks import StoredBlock
from p2pmed.ledger.transaction import Entry
from p2pmed.mesh.evidence import REPORT_BYTES_MAX, EvidenceReport, is_known, subjects
from p2pmed.quorum.certificate import Certificate, Epoch, VerifySignature
from p2pmed.replica import events
from p2pmed.replica.component import Component
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.transfer.chains import LedgerChains
from p2pmed.wire import codec
from p2pmed.world import Disk, Space

REPORT: Final = "evidence.report"
KEPT: Final = b"evidence"
PASSED: Final = b"passed"
PASSED_KEPT: Final = 4_096
"""Views of one ledger whose end is remembered: the newest, a kilobyte each at most."""
KEPT_MAX: Final = 1_024
"""Proofs that are kept and shown: one for each case of each device."""


class EvidencePool(Component):
    """This node's evidence. ``write`` signs drafts into its own log."""

    def __init__(
        self,
        *,
        disk: Disk,
        network: bytes,
        chains: LedgerChains,
        verify: VerifySignature,
        state: Callable[[], Readable],
        write: Callable[[StepEffects, tuple[Draft, ...]], Any],
        on_fork: Callable[[StepEffects, bytes], None] = lambda effects, ledger: None,
    ) -> None:
        self._disk = disk
        self._network = network
        self._chains = chains
        self._verify = verify
        self._state = state
        self._write = write
        self._on_fork = on_fork

    # --- what was found ---------------------------------------------------------------------

    def hear(self, effects: StepEffects, epoch: Epoch, found: Accusation | Decide) -> None:
        """From the home ledger's engine: two votes of one seat, or why views were passed over.

        How a view ended is kept for a while: if another block of it turns out to have been
        final elsewhere, that certificate names the faulty validators.
        """
        if isinstance(found, Decide):
            for certificate in found.way:
                key = _passed(epoch.ledger, certificate.view)
                self._disk.stage(Space.LOCAL, key, codec.encode(certificate))
                effects.staged = True
            return
        effects.notify(
            events.Alarm("equivocation", (epoch.validators[found.seat].node,), found.kind)
        )
        self._of_ledger(effects, epoch, found.kind, found.first, found.second)

    def ledger_fork(self, effects: StepEffects, first: StoredBlock, second: StoredBlock) -> None:
        """Two certified chains of one ledger: the one that is kept here, and another."""
        header = second.block.header
        epoch = self._epochs(header.ledger).numbered(header.epoch)
        branches = (self._branch(first), self._branch(second))
        if epoch is None or branches[0] is None or branches[1] is None:
            return  # the fork itself is kept by who found it
        raws = [codec.encode(branch) for branch in branches]
        views = [each.view for branch in branches if branch for each in branch.headers]
        links = self._passed(epoch, views)
        self._of_ledger(effects, epoch, LEDGER_FORK, raws[0], raws[1], links)

    def _passed(self, epoch: Epoch, views: Sequence[int]) -> tuple[Certificate, ...]:
        """What is kept of ``views``: how they ended."""
        found = []
        for view in dict.fromkeys(views):
            raw = self._disk.get(Space.LOCAL, _passed(epoch.ledger, view))
            certificate = None if raw is None else codec.decode(raw, Certificate)
            if certificate and (certificate.epoch, certificate.view) == (epoch.number, view):
                found.append(certificate)
        return tuple(found[-LINKS_MAX:])

    def log_fork(self, effects: StepEffects, mine: Entry, other: Entry) -> None:
        """Two entries of one author log."""
        self.keep(effects, log_fork(self._network, mine.blanked().raw, other.blanked().raw))

    def _of_ledger(
        self,
        effects: StepEffects,
        epoch: Epoch,
        kind: str,
        first: bytes,
        second: bytes,
        links: tuple[Certificate, ...] = (),
    ) -> None:
        founding = self._chains.founding(epoch.ledger)
        if founding is None:
            return
        epochs = self._epochs(epoch.ledger)
        try:
            handovers = handovers_to(epoch.number, epochs, self._stored(epoch.ledger))
        except REQUEST_ERRORS:
            return  # a ledger whose past was pruned: its own members still know the epoch
        evidence = Evidence(
            version=1,
            kind=kind,
            network=self._network,
            genesis=founding.genesis,
            founders=founding.signatures,
            handovers=handovers,
            first=first,
            second=second,
            links=links,
        )
        self.keep(effects, evidence)

    def _epochs(self, ledger: bytes) -> Epochs:
        founding = self._chains.founding(ledger)
        assert founding is not None  # blocks of unknown ledgers are not taken
        return Epochs(self._disk, founding.genesis.epoch())

    def _stored(self, ledger: bytes) -> Callable[[int], StoredBlock | None]:
        return lambda height: self._chains.block_at(ledger, height)

    def _branch(self, stored: StoredBlock) -> Branch | None:
        """A block with what makes it final, its own certificate or that of one above it here."""
        header, top = stored.block.header, stored
        above: list[Header] = []
        while top.certificate is None:
            following = self._chains.block_at(header.ledger, header.height + len(above) + 1)
            if following is None or len(above) >= TAIL_MAX // 2:
                return None
            above.append(following.block.header)
            top = following
        return Branch(header=header, above=(*above, *top.tail), votes=top.certificate)

    # --- what others found ------------------------------------------------------------------

    def told(self, effects: StepEffects, entries: Sequence[Entry]) -> None:
        """Reports were stored: join what they and this node know of a ledger's fork."""
        for entry in entries:
            if entry.kind != REPORT:
                continue
            try:
                evidence = decode_evidence(codec.convert(entry.envelope.body, EvidenceReport).proof)
                if evidence.kind == LEDGER_FORK and evidence.network == self._network:
                    self._join(effects, evidence)
            except CredentialError, DecodeError:
                continue  # whoever applies the entry refuses it

    def _join(self, effects: StepEffects, evidence: Evidence) -> None:
        case = check_evidence(evidence, verify=self._verify)
        assert case.epoch is not None  # a ledger's fork has one
        self._on_fork(effects, case.ledger)
        branches = [codec.decode(raw, Branch) for raw in (evidence.first, evidence.second)]
        views = [header.view for branch in branches for header in branch.headers]
        known = [*evidence.links, *self._passed(case.epoch, views)]
        for _, other in self.kept(case.place):
            known += [link for link in other.links if link.view in views]
        links = {(link.kind, link.view, link.digest): link for link in reversed(known)}
        joined = msgspec.structs.replace(evidence, links=tuple(links.values())[-LINKS_MAX:])
        if len(check_evidence(joined, verify=self._verify).guilty) > len(case.guilty):
            self.keep(effects, joined)
        else:
            self.keep(effects, evidence, tell=False)  # the other side's report may come yet

    # --- kept and told ----------------------------------------------------------------------

    def keep(self, effects: StepEffects, evidence: Evidence, *, tell: bool = True) -> Case | None:
        """Keep and report evidence that holds and is news; what it proves, or ``None``.

        Without ``tell`` it is only kept: somebody else has reported it.
        """
        try:
            case = check_evidence(evidence, verify=self._verify)
        except CredentialError, DecodeError:
            return None
        key = KEPT + case.place + subjects(case)[0]
        raw = codec.encode(evidence)
        if self._disk.get(Space.LOCAL, key) is not None or len(raw) > EVIDENCE_BYTES_MAX:
            return None
        self._disk.stage(Space.LOCAL, key, raw)
        effects.staged = True
        fits = len(raw) <= REPORT_BYTES_MAX
        if tell and fits and not is_known(self._state(), case):
            with suppress(*REQUEST_ERRORS):  # the own log forked: others will report
                self._write(effects, (Draft(body=EvidenceReport(proof=raw)),))
        return case

    def kept(self, place: bytes = b"") -> Iterator[tuple[bytes, Evidence]]:
        """Every proof that is kept, of one ``place`` or all, with its bytes, by their keys."""
        low = KEPT + place
        rows = self._disk.scan(Space.LOCAL, low, low + b"\xff" * 65, limit=KEPT_MAX)
        for _, raw in rows:
            yield raw, decode_evidence(raw)

    def __len__(self) -> int:
        return kept_evidence(self._disk)


def kept_evidence(disk: Disk) -> int:
    """How many proofs lie on a node's disk."""
    return len(disk.scan(Space.LOCAL, KEPT, KEPT + b"\xff" * 65, limit=KEPT_MAX))


def _passed(ledger: bytes, view: int) -> bytes:
    return PASSED + ledger + (view % PASSED_KEPT).to_bytes(2, "big")
