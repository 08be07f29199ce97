"""A home's ledger followed from a checkpoint that somebody wrote down (``verify --checkpoint``).

The home may run meanwhile, and any ledger that it carries will do: so a county checks a village's.
"""

from __future__ import annotations

from pathlib import Path
from typing import Any

from p2pmed.consensus.interface import header_digest
from p2pmed.errors import ConfigError, CredentialError
from p2pmed.ledger.checkpoints import Mark, follow, mark_of, parse_mark
from p2pmed.ledger.epochs import Epochs
from p2pmed.ledger.genesis import FoundingProof
from p2pmed.ledger.history import History
from p2pmed.ledger.light import Checkpoint
from p2pmed.ledger.stored_blocks import STORED_BYTES_MAX, StoredBlock, carried_height
from p2pmed.node.hosting.bundled_applications import copies_at
from p2pmed.quorum.certificate import epoch_digest
from p2pmed.sentences import say
from p2pmed.storage.home import ReadOnlyDisk, look_into
from p2pmed.wire import codec
from p2pmed.world import Disk, Space


def audit_from(home: Path, text: str) -> dict[str, Any]:
    """Check a ledger of the home at ``home`` from the checkpoint ``text`` to its head.

    Blocking, some seconds for a year's blocks. Raises ``LocalProtocolError`` (no checkpoint, or
    one of what is not here), ``CredentialError`` (something does not hold), ``StorageError``.
    """
    mark = parse_mark(text)
    with look_into(home) as (near, _, _), copies_at(home) as copies:
        disk = ReadOnlyDisk(History(near, copies))
        start, head = _start(disk, mark), carried_height(disk, mark.ledger)
        found = follow(start, head, lambda height: _stored(disk, mark.ledger, height))
    return {
        "ledger": mark.ledger.hex(),
        "from_height": mark.height,
        "height": head,
        "epoch": found.end.epoch.number,
        "handovers": found.handovers,
        "signatures": found.signatures,
        "checkpoint": str(mark_of(found.end)),
    }


def _stored(disk: Disk, ledger: bytes, height: int) -> StoredBlock | None:
    raw = disk.get(Space.BLOCK, ledger + height.to_bytes(8, "big"))
    return None if raw is None else codec.decode(raw, StoredBlock, limit=STORED_BYTES_MAX)


def _start(disk: Disk, mark: Mark) -> Checkpoint:
    """What ``mark`` vouches for, if this home's ledger went through there."""
    name = mark.ledger.hex()[:12]
    raw = disk.get(Space.LEDGER, mark.ledger)
    if raw is None:
        raise ConfigError(
            say("the checkpoint is of ledger {0}, which this home does not keep", name),
            hint="`p2pmed status` names the ledgers that it keeps",
        )
    height, head = mark.height, carried_height(disk, mark.ledger)
    if height > head:
        raise ConfigError(
            say(
                "the checkpoint is of height {0}, and this home has ledger {1} up to {2}",
                height,
                name,
                head,
            ),
            hint="let the node catch up, or take an earlier checkpoint",
        )
    stored = _stored(disk, mark.ledger, height) if height else None
    here = header_digest(stored.block.header) if stored else mark.ledger if not height else None
    epoch = Epochs(disk, codec.decode(raw, FoundingProof).genesis.epoch()).at(height + 1)
    is_other = here not in (None, mark.digest)
    if is_other or epoch_digest(epoch) != mark.epoch:
        what = "another block" if is_other else "other seats"
        raise CredentialError(
            say(
                "the checkpoint names {0} at height {1} of ledger {2} than this home has",
                what,
                height,
                name,
            ),
            hint="compare it with its source, letter by letter; if it is right, this home's "
            "ledger is not theirs: keep the home as it is, and tell the network's authority",
        )
    return Checkpoint(epoch, height, mark.digest)
