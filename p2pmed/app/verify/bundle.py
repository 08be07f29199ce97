"""Checking a bundle from its bytes alone: no home and no passphrase is needed.

The network's manifest opens an export without an addressee. Of frames that are encrypted for named
devices only the checksums and the seal are checked, and a note says so.

The frames and the seal (``replica/transfer/bundle.py``), and what they carry: every entry's
spelling, place, link and signature; every founding's signatures, every block's link, content and
certificate. With the network's manifest it is also checked that each author and founder has a
credential of the network; without it that is said not to have been checked. The parts of a state
must sum up to what its block certifies.

A bundle may begin in the middle of a log or a ledger: the first link is then not checked.
Memory: one frame, and a record for each log and ledger, bounded like a node's.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Final

from p2pmed.app.verify.findings import Findings, log_name
from p2pmed.app.verify.ledgers import BlockChecks
from p2pmed.app.verify.logs import SignatureChecks
from p2pmed.consensus.interface import Block
from p2pmed.errors import ConfigError, CredentialError, DecodeError
from p2pmed.identity.credentials import check_chain, open_credential
from p2pmed.identity.device_wraps import network_seed
from p2pmed.identity.manifest import Manifest, open_manifest
from p2pmed.kinds.registry import Registry
from p2pmed.ledger import lthash
from p2pmed.ledger.copies import COPIES_LOG_KEY
from p2pmed.ledger.genesis import FoundingProof, check_founding, ledger_id
from p2pmed.ledger.parts import PartRef, open_part
from p2pmed.ledger.stored_blocks import Proof
from p2pmed.ledger.transaction import GENESIS_PREV, Entry, LogKey, open_entry
from p2pmed.limits import AUTHOR_LOGS_MAX, LEDGERS_MAX
from p2pmed.mesh.membership import LogOpen
from p2pmed.node.home.kinds import built_in_kinds
from p2pmed.replica.transfer.bundle import (
    AuthorLogFrame,
    BlockFrame,
    BundleFrame,
    BundleReader,
    BundleStatus,
    LedgerFrame,
    StateFrame,
)
from p2pmed.sentences import say
from p2pmed.values import MutableStruct
from p2pmed.wire import codec
from p2pmed.wire.hashing import hash_bytes

READ_BYTES: Final = 256 * 1024
DO_COPY: Final = "copy the file again, or ask its author for another one"
DO_FORGED: Final = "import refuses this part; ask its author, and keep the file as evidence"


class _Log(MutableStruct):
    next_seq: int
    head: bytes | None


class _State(MutableStruct):
    height: int
    following: bytes | None = b""
    """Where the next part begins; ``None`` after the last."""
    total: lthash.StateHash = lthash.EMPTY


class _BundleAudit:
    def __init__(self, findings: Findings, manifest: bytes | None) -> None:
        self._findings = findings
        self._manifest: Manifest | None = None
        self._network: bytes | None = None
        self._seeds: list[bytes] = []
        if manifest is not None:
            self._manifest, self._network = open_manifest(manifest)
            self._seeds.append(network_seed(self._manifest, self._network))
        self._registry = Registry(built_in_kinds(medicine=True))
        self._logs: dict[LogKey, _Log] = {}
        self._chains: dict[bytes, BlockChecks] = {}
        self._states: dict[bytes, _State] = {}
        """States that no block has vouched for yet."""
        self._frame = 0
        self._of = b""
        """The network that the header names."""

    def run(self, path: Path) -> None:
        reader = BundleReader(self._network, seeds=self._seeds)
        with SignatureChecks(self._bad_signature) as checks:
            try:
                with path.open("rb") as file:
                    while reader.fault is None and (chunk := file.read(READ_BYTES)):
                        frames = reader.feed(chunk)
                        if reader.header is not None:
                            self._of = reader.header.network
                        for frame in frames:
                            self._take(frame, checks)
                            self._frame += 1
            except OSError as error:
                if reader.offset == 0:
                    raise ConfigError(
                        say("{0} cannot be read: {1}", path, error.strerror)
                    ) from None
                self._findings.add(str(path), f"the medium fails: {error.strerror}", do=DO_COPY)
        status = reader.finish()
        self._end(reader, status, checks.count)

    def _end(self, reader: BundleReader, status: BundleStatus, signatures: int) -> None:
        counts = self._findings.counts
        counts["frames"], counts["bytes"] = reader.frames, reader.offset
        counts["logs"], counts["ledgers"] = len(self._logs), len(self._chains)
        counts["signatures"] += signatures + sum(c.signatures for c in self._chains.values())
        if reader.fault is not None:
            fault = reader.fault
            where = f"frame {fault.frame} at byte {fault.offset}"
            self._findings.add(where, f"{status.value}: {fault.reason}", do=DO_COPY)
        for ledger, chain in self._chains.items():
            if chain.unproven:
                what = f"no certificate proves its blocks from {chain.unproven[0]} on"
                self._findings.add(f"ledger {ledger.hex()[:12]}", what, do=DO_FORGED)
        for ledger in self._states:
            self._findings.notes.append(
                f"the state of ledger {ledger.hex()[:12]} was not compared: the block that vouches "
                "for it is in an earlier bundle"
            )
        if count := reader.decryption.unopened:
            self._findings.notes.append(
                f"encrypted frames whose contents were not checked: {count}; importing checks them"
            )
        if self._manifest is None:
            self._findings.notes.append(
                "whether authors and founders belong to the network was not checked: give --home "
                "or --manifest"
            )

    def _take(self, frame: BundleFrame, checks: SignatureChecks) -> None:
        if isinstance(frame, AuthorLogFrame) and frame.log_key != COPIES_LOG_KEY:
            self._author_log(frame, checks)
        elif isinstance(frame, LedgerFrame):
            self._founding(frame)
        elif isinstance(frame, BlockFrame):
            self._block(frame)
        elif isinstance(frame, StateFrame):
            self._part(frame)

    def _wrong(self, what: str, reason: str) -> None:
        self._findings.add(f"frame {self._frame}: {what}", reason, do=DO_FORGED)

    # --- logs -------------------------------------------------------------------------------

    def _author_log(self, frame: AuthorLogFrame, checks: SignatureChecks) -> None:
        for at, raw in enumerate(frame.entries):
            seq = frame.start + at
            name = f"{log_name(frame.log_key)}, entry {seq}"
            try:
                entry = open_entry(raw, network=self._of)
            except DecodeError as error:
                self._wrong(name, f"not spelled as an entry is: {error}")
                self._advance(frame.log_key, seq, None)
                continue
            self._findings.counts["entries"] += 1
            if entry.log_key != frame.log_key or entry.seq != seq:
                self._wrong(
                    name, f"the entry of {log_name(entry.log_key)}, {entry.seq} stands here"
                )
                self._advance(frame.log_key, seq, None)
                continue
            self._link(entry, name)
            checks.add(entry)

    def _link(self, entry: Entry, name: str) -> None:
        log = self._logs.get(entry.log_key)
        before = GENESIS_PREV if entry.seq == 0 else None
        if log is not None and log.next_seq == entry.seq:
            before = log.head
        if log is not None and entry.seq < log.next_seq:
            return  # a repetition, or the evidence of a fork: it stands for itself
        if before is not None and entry.envelope.prev != before:
            self._wrong(name, "it does not name the entry before it")
        if entry.seq == 0 and not self._opens(entry):
            self._wrong(name, "it shows no credential of this network")
        self._advance(entry.log_key, entry.seq, entry.link)

    def _advance(self, log_key: LogKey, seq: int, head: bytes | None) -> None:
        log = self._logs.get(log_key)
        if log is not None:
            log.next_seq, log.head = max(log.next_seq, seq + 1), head
        elif len(self._logs) < AUTHOR_LOGS_MAX:
            self._logs[log_key] = _Log(seq + 1, head)

    def _opens(self, entry: Entry) -> bool:
        body = self._registry.body(entry)
        if not isinstance(body, LogOpen):
            return False
        try:
            return self._device(body.chain) == entry.author
        except CredentialError:
            return False

    def _device(self, chain: Sequence[bytes]) -> bytes:
        """The device that a chain speaks of; its root is checked if the manifest is known."""
        if self._manifest is not None:
            leaf = check_chain(chain, manifest=self._manifest, network_id=self._of, at_ms=None)
        elif chain:
            leaf = open_credential(chain[-1], network_id=self._of)
        else:
            raise CredentialError("no credential was shown")
        return leaf.subject

    def _bad_signature(self, entry: Entry) -> None:
        where = f"{log_name(entry.log_key)}, entry {entry.seq}"
        self._findings.add(where, "its signature does not hold", do=DO_FORGED)

    # --- ledgers ----------------------------------------------------------------------------

    def _founding(self, frame: LedgerFrame) -> None:
        try:
            founding = codec.decode(frame.genesis, FoundingProof)
            check_founding(founding, network=self._of, open_chain=self._device)
        except (DecodeError, CredentialError) as error:
            self._wrong("a founding", str(error))
            return
        self._findings.counts["signatures"] += len(founding.signatures)
        ledger = ledger_id(founding.genesis)
        if ledger not in self._chains and len(self._chains) < LEDGERS_MAX:
            self._chains[ledger] = BlockChecks(founding.genesis.epoch(), parent=ledger)

    def _block(self, frame: BlockFrame) -> None:
        name = f"block {frame.height} of ledger {frame.ledger.hex()[:12]}"
        chain = self._chains.get(frame.ledger)
        if chain is None:
            self._wrong(name, "the founding of its ledger does not come before it")
            return
        self._findings.counts["blocks"] += 1
        if frame.height != chain.height + 1:
            chain.parent = None  # a bundle may begin in the middle
        try:
            block = codec.decode(frame.block, Block)
            raw = frame.certificate
            proof = codec.decode(raw, Proof) if raw else None
            if block.header.height != frame.height:
                raise CredentialError("its frame names another height")
            body = chain.take(block, proof)
            state = self._states.get(frame.ledger)
            if state is not None and (state.height, state.following) == (frame.height, None):
                del self._states[frame.ledger]
                if lthash.state_root(state.total) != body.summary.state:
                    raise CredentialError("the state in this file is not the one that it certifies")
        except (DecodeError, CredentialError) as error:
            chain.parent, chain.height = None, frame.height
            chain.unproven.clear()
            self._wrong(name, str(error))

    def _part(self, frame: StateFrame) -> None:
        name = f"the state of ledger {frame.ledger.hex()[:12]}"
        if not frame.start and (frame.ledger in self._states or len(self._states) < LEDGERS_MAX):
            self._states[frame.ledger] = _State(frame.height)
        state = self._states.get(frame.ledger)
        if state is None or (state.height, state.following) != (frame.height, frame.start):
            self._wrong(name, "a part that does not go on where the one before it ended")
            return
        ref = PartRef(start=frame.start, hash=hash_bytes(frame.part))
        try:
            _, total = open_part(frame.part, ref)
        except DecodeError as error:
            self._wrong(name, str(error))
            return
        state.total = lthash.add(state.total, total)
        state.following = frame.following or None
        self._findings.counts["state_parts"] += 1


def audit_bundle(
    path: Path,
    *,
    manifest: bytes | None = None,
    report: Callable[[str], None] = lambda stage: None,
) -> Findings:
    """Check the bundle at ``path``, against the network's signed ``manifest`` if there is one.

    Blocking. Raises ``ConfigError`` (no such file), ``DecodeError`` or ``CredentialError`` (of
    the manifest itself); whatever is wrong with the bundle is a finding.
    """
    findings = Findings()
    report("bundle")
    started = time.monotonic()
    _BundleAudit(findings, manifest).run(path)
    findings.counts["milliseconds"] = round((time.monotonic() - started) * 1_000)
    return findings
