"""What a stick holds and what a node has, for people and for the next export.

``since`` leaves out what a receiver has, told by the bundle that it was given, or by the list that
``bundle have --json`` or ``bundle inspect --json`` prints. A hole counts as lacking. The list also
says up to where the receiver executed ledgers, and whether its program takes a state from a stick.
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, Final

from p2pmed.errors import ConfigError
from p2pmed.ledger.transaction import LogKey
from p2pmed.node.ports import FilesOperatorPort
from p2pmed.replica.transfer.bundle import ENCRYPTED_VERSION, VERSION, BundleFault, BundleReader
from p2pmed.replica.transfer.bundle_summary import BundleSummary, inspect_bundle
from p2pmed.sentences import say
from p2pmed.values import Value, field
from p2pmed.wire.chunks import size_of_stored

READ_BYTES: Final = 256 * 1024
KNOWN_JSON_BYTES_MAX: Final = 64 * 1024 * 1024


class Known(Value):
    """What a receiver holds: the next seq of author logs, heights of ledgers, attachments."""

    author_logs: Mapping[LogKey, int] = field(default_factory=dict)
    ledgers: Mapping[bytes, int] = field(default_factory=dict)
    files: frozenset[bytes] = frozenset()
    """Attachments that are there whole."""
    executed: Mapping[bytes, int] = field(default_factory=dict)
    """Heights up to which ledgers are executed there."""
    reads: int = VERSION
    """The newest version of bundles that its program reads."""
    is_outdated: bool = False
    """Whether its own list says that its program cannot decrypt."""


NOTHING: Final = Known()


def inspect_file(
    path: Path, *, network: bytes | None = None, seeds: Sequence[bytes] = ()
) -> BundleSummary:
    """The table of contents of the bundle at ``path``; blocking. Raises ``ConfigError``."""
    return inspect_bundle(_chunks(path), network=network, seeds=seeds)


def network_of(path: Path) -> bytes:
    """The network that a bundle's header names, or nothing; blocking. Raises ``ConfigError``."""
    reader = BundleReader(None)
    reader.feed(next(_chunks(path), b""))
    return reader.header.network if reader.header else b""


def _chunks(path: Path) -> Iterator[bytes]:
    try:
        with path.open("rb") as file:
            while chunk := file.read(READ_BYTES):
                yield chunk
    except OSError as error:
        raise ConfigError(say("{0} cannot be read: {1}", path, error.strerror)) from None


def describe_fault(fault: BundleFault | None) -> dict[str, Any] | None:
    """Where and why reading stopped, as plain values."""
    if fault is None:
        return None
    return {"frame": fault.frame, "offset": fault.offset, "reason": fault.reason}


def describe_summary(summary: BundleSummary) -> dict[str, Any]:
    """A table of contents as plain values."""
    header = summary.header
    return {
        "status": summary.status.value,
        "fault": describe_fault(summary.fault),
        "network": header.network.hex() if header else None,
        "author": header.author.hex() if header else None,
        "created_ms": header.created if header else None,
        "frames": summary.frames,
        "bytes": summary.size,
        "entries": summary.entries,
        "encrypted_frames": summary.unopened,
        "logs": [
            {
                "author": log_key.author.hex(),
                "incarnation": log_key.incarnation.hex(),
                "start": span.start,
                "end": span.end,
                "entries": span.entries,
            }
            for log_key, span in sorted(summary.author_logs.items())
        ],
        "ledgers": [
            {
                "ledger": ledger.hex(),
                "lowest": span.lowest,
                "highest": span.highest,
                "blocks": span.blocks,
            }
            for ledger, span in sorted(summary.ledgers.items())
        ],
        "states": [
            {"ledger": ledger.hex(), "height": state.height, "whole": state.whole}
            for ledger, state in sorted(summary.states.items())
        ],
        "attachments": [
            file.hex() for file, size in sorted(summary.files.items()) if size_of_stored(size)
        ],
    }


def describe_known(node: FilesOperatorPort, *, attachments: bool = True) -> dict[str, Any]:
    """What a node holds, in the shape of ``describe_summary``: a list for the exporting node.

    A log counts up to the first entry that a snapshot left out: a stick may bring it.
    """
    holes, home = node.inner.core.gaps.holes, node.inner.core.home
    whole = {
        log_key: holes.get(log_key, (end,))[0] for log_key, end in node.inner.core.logs.frontier()
    }
    return {
        "network": node.network.hex(),
        "reads": ENCRYPTED_VERSION,
        "logs": [
            {
                "author": log_key.author.hex(),
                "incarnation": log_key.incarnation.hex(),
                "start": 0,
                "end": end,
                "entries": end,
            }
            for log_key, end in whole.items()
        ],
        "ledgers": [
            {
                "ledger": ledger.hex(),
                "lowest": 1,
                "highest": height,
                "blocks": height,
                "executed": home.chain.height if home and home.ledger == ledger else 0,
            }
            for ledger, height in node.inner.core.chains.heads()
        ],
        "attachments": [file.hex() for file, _ in node.desk.files.each_needed()]
        if attachments
        else [],
    }


def known_here(node: FilesOperatorPort) -> Known:
    """What a node holds of logs and ledgers."""
    return _known(describe_known(node, attachments=False))


def read_known(path: Path, network: bytes, seeds: Sequence[bytes] = ()) -> Known:
    """What the receiver of the bundle, or the writer of the list, at ``path`` has; blocking.

    ``seeds`` open an encrypted bundle.
    Raises ``ConfigError`` if it is neither, or of another network.
    """
    try:
        with path.open("rb") as file:
            head = file.read(1)
    except OSError as error:
        raise ConfigError(say("{0} cannot be read: {1}", path, error.strerror)) from None
    if head == b"{":
        listed = _read_list(path, network)
    else:
        summary = inspect_file(path, network=network, seeds=seeds)
        if summary.header is None:
            reason = summary.fault.reason if summary.fault else "it is empty"
            raise ConfigError(say("{0} tells nothing of what its receiver has: {1}", path, reason))
        listed = describe_summary(summary)
    try:
        return _known(listed)
    except KeyError, TypeError, ValueError:
        raise ConfigError(say("{0} is not a list that `p2pmed bundle have` prints", path)) from None


def _read_list(path: Path, network: bytes) -> dict[str, Any]:
    with path.open("rb") as file:
        raw = file.read(KNOWN_JSON_BYTES_MAX + 1)
    try:
        listed = json.loads(raw) if len(raw) <= KNOWN_JSON_BYTES_MAX else None
    except ValueError:
        listed = None
    if not isinstance(listed, dict):
        raise ConfigError(say("{0} is not a list that `p2pmed bundle have` prints", path))
    if listed.get("network") != network.hex():
        raise ConfigError(say("{0} is about another network", path))
    return listed


def _known(listed: Mapping[str, Any]) -> Known:
    """Gapless spans only: from a hole on, everything counts as lacking."""
    author_logs = {}
    for row in listed["logs"]:
        log_key = LogKey(bytes.fromhex(row["author"]), bytes.fromhex(row["incarnation"]))
        whole = row["entries"] >= row["end"] - row["start"]
        author_logs[log_key] = int(row["end"] if whole else row["start"])
    ledgers = {}
    for row in listed["ledgers"]:
        whole = row["blocks"] >= row["highest"] - row["lowest"] + 1
        ledgers[bytes.fromhex(row["ledger"])] = int(row["highest"] if whole else row["lowest"] - 1)
    files = frozenset(bytes.fromhex(name) for name in listed.get("attachments", ()))
    rows = {bytes.fromhex(row["ledger"]): row for row in listed["ledgers"]}
    executed = {ledger: int(row.get("executed", 0)) for ledger, row in rows.items()}
    reads = int(listed.get("reads", VERSION))
    is_outdated = "reads" in listed and reads < ENCRYPTED_VERSION
    return Known(author_logs, ledgers, files, executed, reads, is_outdated)
