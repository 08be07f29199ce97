"""Checking a whole home from its bytes: no key, no index trusted.

Order: the small files, SQLite's own check, every row's checksum, every author log, every ledger,
and the home ledger executed again from its genesis. Each says what is wrong, where, and what
to do (``findings.py``). The database is opened read only, in one transaction; a home whose node
runs is refused (verify a backup of it instead).

What no file can tell: that the newest entries are gone *together with* every trace of them (an
older image of the whole disk). The peers know.
"""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Iterable, Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import Any, Final

from p2pmed.app.verify.findings import DO_HOME, Findings
from p2pmed.app.verify.ledgers import Ledger, audit_ledgers
from p2pmed.app.verify.logs import audit_logs
from p2pmed.app.verify.replay import audit_home_ledger
from p2pmed.app.verify.source import Source, open_source
from p2pmed.errors import INPUT_ERRORS, CredentialError, DecodeError, InUse, P2pmedError
from p2pmed.identity.credentials import check_chain
from p2pmed.identity.keystore import open_keystore
from p2pmed.identity.manifest import Manifest, open_manifest
from p2pmed.kinds.registry import Kind, Registry
from p2pmed.ledger.transaction import Entry
from p2pmed.mesh.membership import CredentialOpener, LogOpen
from p2pmed.node.home.config import read_config
from p2pmed.node.home.kinds import built_in_kinds, discovered_kinds, has_medicine
from p2pmed.node.home.setup import read_chain
from p2pmed.node.hosting.bundled_applications import copies_at
from p2pmed.replica.county_sync.anchors.anchor_tracker import is_county
from p2pmed.replica.transfer.chains import LedgerChains
from p2pmed.replica.transfer.state_installer import is_placing
from p2pmed.sentences import error_sentence
from p2pmed.storage.files import read_file
from p2pmed.storage.home import DATABASE, HomeFile, lock_home
from p2pmed.wire import cbor
from p2pmed.world import Space

BOOT_FIELDS: Final = 5


def audit_home(
    home: Path,
    *,
    kinds: Iterable[Kind[Any]] = (),
    report: Callable[[str], None] = lambda stage: None,
) -> Findings:
    """Check the home at ``home``; ``kinds`` are transaction types of your own.

    Blocking, minutes for a large home. Raises ``ConfigError`` if there is no home, or its node
    runs; whatever else is wrong is a finding.
    """
    started = time.monotonic()
    findings = Findings()
    with ExitStack() as stack:
        writable = os.access(home, os.W_OK) or not home.is_dir()
        if writable:
            stack.enter_context(_locked(home))
        report("files")
        who = _files(home, findings)
        if not (home / DATABASE).exists():
            findings.notes.append("the home has never run: it has no database")
        elif (source := _open(home, findings, writable=writable)) is not None:
            stack.callback(source.close)
            if source.count(Space.HISTORY):
                source.reach(stack.enter_context(copies_at(home)))
            known = (*built_in_kinds(medicine=has_medicine(home)), *discovered_kinds(), *kinds)
            _database(source, findings, who, known, report)
    findings.counts["milliseconds"] = round((time.monotonic() - started) * 1_000)
    return findings


def _open(home: Path, findings: Findings, *, writable: bool) -> Source | None:
    """The database; SQLite makes files of its own beside it only if a log is to be read."""
    log = home / f"{DATABASE}-wal"
    has_log = log.exists() and log.stat().st_size > 0
    if has_log and not writable:
        findings.notes.append(
            "the newest rows were not checked: they are in a log that cannot be read where nothing "
            "can be written; copy the home elsewhere"
        )
    return open_source(home / DATABASE, findings, alone=not (has_log and writable))


def _locked(home: Path) -> Any:
    try:
        stack = ExitStack()
        stack.enter_context(lock_home(home))
    except InUse as error:
        raise InUse(
            error_sentence(error),
            hint="stop the node; or make a backup while it runs, restore that to another "
            "folder, and verify that",
        ) from None
    return stack


# --- the small files ------------------------------------------------------------------------


class _Who:
    """What the manifest lets us check."""

    def __init__(self, manifest: Manifest, network: bytes) -> None:
        self.manifest = manifest
        self.network = network
        self.opener = CredentialOpener(manifest, network)

    def roles(self, chain: Sequence[bytes]) -> tuple[str, ...]:
        """The roles that a chain shows. Raises ``CredentialError``."""
        leaf = self._leaf(chain)
        return tuple(role.value for role in leaf.roles)

    def device(self, chain: Sequence[bytes]) -> bytes:
        """The device that a chain speaks of. Raises ``CredentialError``."""
        subject: bytes = self._leaf(chain).subject
        return subject

    def _leaf(self, chain: Sequence[bytes]) -> Any:
        return check_chain(chain, manifest=self.manifest, network_id=self.network, at_ms=None)


def _files(home: Path, findings: Findings) -> _Who | None:
    """Every small file; ``None`` if there is no sound manifest to check the rest against."""
    who: _Who | None = None
    try:
        raw = read_file(home / HomeFile.MANIFEST)
        if raw is None:
            findings.notes.append("the home is not enrolled in a network")
            return None
        who = _Who(*open_manifest(raw))
        who.device(read_chain(home))
    except (DecodeError, CredentialError, P2pmedError) as error:
        findings.add("manifest" if who is None else "chain", str(error), do=DO_HOME)
    _keystore(home, findings)
    _settings(home, findings)
    _boot(home, findings)
    return who


def _keystore(home: Path, findings: Findings) -> None:
    """The keystore's spelling and checksum; whether a passphrase opens it, nobody asked."""
    raw = read_file(home / HomeFile.KEYSTORE)
    if raw is None:
        findings.add("keystore", "the file is missing", do=DO_HOME)
        return
    try:
        # An empty passphrase is refused after the file's own checks and before any cost.
        open_keystore(raw, "")
    except INPUT_ERRORS as error:
        if error.code == "damaged":
            findings.add("keystore", str(error), do=DO_HOME)


def _settings(home: Path, findings: Findings) -> None:
    try:
        read_config(read_file(home / HomeFile.CONFIG) or b"")
    except P2pmedError as error:
        do = error.hint or "correct it; it is for people to edit"
        findings.add("p2pmed.toml", str(error), do=do)


def _boot(home: Path, findings: Findings) -> None:
    """``spec/storage.md``, clause 4.4."""
    raw = read_file(home / "boot")
    if raw is None:
        findings.notes.append("no boot record: the next run starts a new log and does not vote")
        return
    try:
        fields = cbor.decode(raw)
        if not isinstance(fields, list) or len(fields) != BOOT_FIELDS:
            raise DecodeError("not a boot record")
    except DecodeError as error:
        findings.add(
            "boot", str(error), do="nothing: the next run starts a new log and does not vote"
        )


# --- the database ---------------------------------------------------------------------------


def _database(
    source: Source,
    findings: Findings,
    who: _Who | None,
    kinds: Iterable[Kind[Any]],
    report: Callable[[str], None],
) -> None:
    report("database")
    source.check_file()
    source.sweep()
    if who is None:
        findings.notes.append("logs and ledgers were not checked: there is no sound manifest")
        return
    registry = Registry(kinds)

    def valid_opening(entry: Entry) -> bool:
        body = registry.body(entry)
        return isinstance(body, LogOpen) and who.opener(body.chain, entry.author) is not None

    report("author logs")
    audit_logs(source, findings, network=who.network, valid_opening=valid_opening)
    report("ledgers")
    ledgers = audit_ledgers(source, findings, network=who.network, open_chain=who.device)
    report("home ledger")
    _home_ledger(source, findings, who, registry, ledgers)


def _home_ledger(
    source: Source,
    findings: Findings,
    who: _Who,
    registry: Registry,
    ledgers: dict[bytes, Ledger],
) -> None:
    home = source.get(Space.META, b"home")
    if home is None:
        if any(source.count(Space.STATE, ledger) for ledger in ledgers):
            findings.add("META: home", "there is a state and no home ledger that it is of")
        return
    ledger = ledgers.get(home)
    if ledger is None:
        findings.add(
            "META: home",
            f"the home ledger {home.hex()[:12]} has no founding here",
            at=(Space.META, b"home"),
        )
        return
    disk = _ReadOnly(source)
    if is_placing(disk):
        findings.notes.append(
            "the home ledger's state was not checked: a snapshot was being put in its place when"
            " the node stopped, and the next run goes on with that"
        )
        return
    try:
        chains = LedgerChains(disk=disk, network=who.network, open_chain=who.device)
    except (DecodeError, P2pmedError) as error:
        findings.notes.append(f"the home ledger was not executed again: {error}")
        return
    audit_home_ledger(
        source,
        findings,
        ledger,
        registry=registry,
        opener=who.opener,
        chains=chains,
        county=is_county(ledger.founding, who.roles),
    )


class _ReadOnly:
    """A ``world.Disk`` over the audited file; nothing is ever staged."""

    def __init__(self, source: Source) -> None:
        self.get = source.get
        self.scan = source.scan

    def stage(self, space: Space, key: bytes, value: bytes | None) -> None:
        """Never called: an audit writes nothing."""
        raise AssertionError

    def scrub(self) -> None:
        """Never called."""
        raise AssertionError
