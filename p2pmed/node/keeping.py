"""What a node keeps, for its services of care: logs, chains, files, and the rows of its own.

They reach the replica and its shell only by this: a replica that started again is another object.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from typing import TYPE_CHECKING, Any

from p2pmed.kinds.registry import Kind
from p2pmed.ledger.gaps import Gaps
from p2pmed.ledger.logs import Logs
from p2pmed.ledger.state import Readable, Verdict
from p2pmed.ledger.transaction import Entry, LaneKey
from p2pmed.mesh.machine import kind_under
from p2pmed.node.core.events import AboutFiles
from p2pmed.sync.attachments.engine import AttachmentEngine
from p2pmed.sync.attachments.events import AttachmentEvent
from p2pmed.sync.chains import Chains
from p2pmed.wire.codec import Wire

if TYPE_CHECKING:
    from p2pmed.node.core.county import AnchorWatch, VillageBlocks
    from p2pmed.node.home.config import Config
    from p2pmed.node.node import Node


class Keeping:
    """The part of ``NodeDesk`` that p2pmed's own services have beside ``medical/desk.py``."""

    def __init__(self, node: Node) -> None:
        self._node = node

    @property
    def logs(self) -> Logs:
        """What each device wrote, as far as it is here."""
        return self._node.inner.replica.logs

    @property
    def own_log(self) -> LaneKey:
        """The log that this device writes now."""
        return self._node.inner.replica.own.key

    async def flush(self) -> None:
        """Make durable what was staged on the node's disk. Raises ``StorageError``."""
        await self._node.inner.shell.flush()

    def verdict_of(self, entry: Entry) -> Verdict:
        """What the rules say of a transaction so far."""
        return self._node.inner.replica.overlay.verdict_of(entry)

    def is_doubtful(self, entry: Entry) -> bool:
        """Whether a thief may have written a transaction."""
        return self._node.inner.replica.anchoring.ended_logs.is_doubtful(entry)

    @property
    def gaps(self) -> Gaps:
        """Transactions that are awaited, or were deleted here."""
        return self._node.inner.replica.snapshots.gaps

    def ordered_since(self, lane: LaneKey, start: int) -> dict[bytes, Entry]:
        """Entries of a forked log from ``start`` on that the home ledger orders, by id."""
        home = self._node.inner.replica.home
        tip = home.chain.ordered_tip(lane) if home is not None else None
        found = self._node.inner.replica.logs.branch(lane, start, *tip) if tip else None
        return {entry.id: entry for entry in found or ()}

    @property
    def manifest(self) -> bytes:
        """The network's manifest as its authority signed it."""
        return self._node.inner.replica.identity.manifest_raw

    @property
    def so_far(self) -> Readable:
        """The state as it was last worked out, which may be behind what was written."""
        return self._node.inner.replica.overlay.so_far

    def follows(self, body: Wire) -> Callable[[Any, Readable], Iterable[bytes]]:
        """What transactions of the body's type come after (``Kind.follows``)."""
        return self._node.inner.replica.registry.of(body).follows

    @property
    def files(self) -> AttachmentEngine:
        """Which attachments are here, and which are awaited."""
        engine = self._node.inner.replica.attaching.engine
        assert engine is not None  # a node that was opened has files
        return engine

    def tell_files(self, event: AttachmentEvent) -> None:
        """Tell the attachments' engine what happened to a file, without waiting."""
        self._node.inner.shell.put(AboutFiles(event))

    @property
    def settings(self) -> Config:
        """The home's settings."""
        return self._node.inner.shell.config

    @property
    def scopes(self) -> Mapping[str, str]:
        """Qualifications that acts need, by the type of transaction."""
        return self._node.inner.replica.registry.scopes

    def kind(self, name: str, version: int) -> Kind[Any] | None:
        """A type of transaction as the home ledger's rules know it, or ``None``."""
        home = self._node.inner.replica.home
        rules = home.chain.rules if home else b""
        return kind_under(self._node.inner.replica.registry, rules, name, version)

    @property
    def chains(self) -> Chains:
        """Certified blocks of each ledger."""
        return self._node.inner.replica.chains

    @property
    def villages(self) -> VillageBlocks:
        """Blocks of other meshes, with what they order."""
        return self._node.inner.replica.villages

    @property
    def counties(self) -> Mapping[bytes, AnchorWatch]:
        """Counties' ledgers, and how far each was looked through."""
        return self._node.inner.replica.watches
