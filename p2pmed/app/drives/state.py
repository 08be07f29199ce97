"""The state of the home ledger on a stick, for nodes that cannot execute what led to it.

Rule: a reader can use every frame as it comes. So the beginnings of all logs go first, then the
foundings, the state, the blocks that vouch for it, and what each of them orders; the logs follow.

The state stands still while it is written, as for a peer that reads it
(``replica/transfer/snapshot_server.py``): it costs memory for what changes meanwhile, and a stick
that takes too long for that is told.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING, Final

from p2pmed.errors import Conflict, Unavailable
from p2pmed.mesh.county import anchored_height
from p2pmed.node.joining.mesh_settlement import own_village
from p2pmed.replica.maintenance.snapshots import Snapshots
from p2pmed.replica.transfer.bundle import BundleWriter, OrderFrame, StateFrame
from p2pmed.replica.transfer.snapshot_server import (
    OrderRequest,
    Orders,
    Outline,
    OutlineAsk,
    PartAsk,
    PartRows,
)
from p2pmed.sentences import say
from p2pmed.world import Space

if TYPE_CHECKING:
    from p2pmed.node.ports import NodePort, OperatorPort

BATCH: Final = 16
"""Parts of a state, or pages of orderings, for one flush: a megabyte."""
FOLLOW_S: Final = 5.0


def line_of(node: NodePort) -> list[tuple[bytes, int]]:
    """The home ledger after those that it follows, the oldest first, each with its last height."""
    home = node.inner.core.home
    if home is None:
        return []
    elders = node.inner.core.ledgers.succession.elders(home.founding)
    return [*reversed(list(elders)), (home.ledger, home.chain.height)]


def wants_bodies(node: NodePort, executed: Mapping[bytes, int]) -> bool:
    """Whether entries are not here that a receiver needs to execute blocks above ``executed``."""
    for ledger, _ in reversed(line_of(node)):
        height = executed.get(ledger, 0)
        start, end = ledger + (height + 1).to_bytes(8, "big"), ledger + b"\xff" * 9
        if node.inner.world.disk.scan(Space.ORDER, start, end, limit=1):
            return True
        if height:
            return False
    return False


def is_state_due(node: NodePort) -> bool:
    """Whether a mesh without medicine has deleted what its county, or a first one, would run."""
    core = node.inner.core
    if node.has_medicine or core.home is None or core.scope.is_county:
        return False
    state = core.home.chain.state
    if not anchored_height(state, core.home.ledger):
        return wants_bodies(node, {})  # after a recovery the county may have had to rewind
    return wants_bodies(node, {each: anchored_height(state, each) for each, _ in line_of(node)})


def state_height(node: NodePort) -> int:
    """After which block the state is. Raises ``Conflict`` if there is none."""
    home = node.inner.core.home
    above = max(home.chain.height - 1, 0) if home else 0  # not the one held for the last export
    request = None if home is None else OutlineAsk(ledger=home.ledger, height=above, start=b"")
    page = request and _query(node, request)
    if not isinstance(page, Outline) or not page.height:
        raise Conflict(
            "this node has executed no ledger, so there is no state to give",
            hint="export without --snapshot",
        )
    return page.height


def _query(node: NodePort, request: OutlineAsk | PartAsk | OrderRequest) -> object:
    return node.inner.core.component(Snapshots).giving.answer(request, node.inner.world.clock.now())


def state_pieces(node: NodePort, writer: BundleWriter, height: int) -> Iterator[bytes]:
    """Every part of the state after ``height``."""
    assert node.ledger is not None  # it has a state
    start = b""
    while True:
        page = _query(node, OutlineAsk(ledger=node.ledger, height=height, start=start))
        assert isinstance(page, Outline)
        following = [*(part.start for part in page.parts[1:]), page.following]
        for part, after in zip(page.parts, following, strict=True):
            rows = _query(node, PartAsk(ledger=node.ledger, part=part))
            if page.height != height or not isinstance(rows, PartRows) or not rows.part:
                raise Unavailable(
                    "the ledger changed too much while its state was written",
                    hint="export to this computer's disk, and copy the file to the stick",
                )
            yield writer.state(StateFrame(node.ledger, height, part.start, after, rows.part))
        if not page.following:
            return
        start = page.following


def order_pieces(node: NodePort, writer: BundleWriter, ledger: bytes, top: int) -> Iterator[bytes]:
    """What the blocks of ``ledger`` up to ``top`` order."""
    low = 0
    while low < top:
        page = _query(node, OrderRequest(ledger=ledger, height=low))
        assert isinstance(page, Orders)
        orders = [ordering for ordering in page.orders if ordering.height <= top]
        if not orders:
            raise Unavailable(
                say("what block {0} orders is not known here yet", low + 1),
                hint="wait until this node has caught up, and export again",
            )
        yield writer.orders(ledger, orders)
        low = orders[-1].height


class StateReader:
    """Gives what a file has of a state to ``node``, a batch at a time."""

    def __init__(self, node: OperatorPort) -> None:
        self.frames: list[StateFrame | OrderFrame] = []
        """Read, and not given yet."""
        self._node = node
        self._filled_before = self._snapshots.backfill.from_files
        self._height_before = self._snapshots.state_import.height
        self._is_requesting = False
        self._offered = b""

    @property
    def _snapshots(self) -> Snapshots:
        return self._node.inner.core.component(Snapshots)

    @property
    def is_full(self) -> bool:
        """Whether it is time to ``flush``."""
        return len(self.frames) >= BATCH

    @property
    def ledger(self) -> str:
        """Whose state is being read."""
        return self.frames[0].ledger.hex() if self.frames else ""

    @property
    def filled(self) -> int:
        """Entries put where the state had left them out."""
        return self._snapshots.backfill.from_files - self._filled_before

    @property
    def height(self) -> int:
        """After which block the state is that was put in place; 0 if none was."""
        height = self._snapshots.state_import.height
        return height if height != self._height_before else 0

    @property
    def unused(self) -> str | None:
        """The ledger whose state the file has, if this node lives in none yet."""
        return self._offered.hex() if self._offered and self._node.ledger is None else None

    def is_needed(self) -> bool:
        """Whether to read the file once more: the node does not get on without its state."""
        requested, self._is_requesting = (
            self._is_requesting,
            self._is_requesting or self._snapshots.state_import.is_needed,
        )
        return self._is_requesting and not requested

    async def flush(self) -> int:
        """Give on what was read; as ``Node.import_state``."""
        frames, self.frames = self.frames, []
        if not frames:
            return 0
        node, is_first, self._offered = self._node, not self._offered, frames[0].ledger
        if is_first and node.ledger is None and own_village(node.sessions.folder):
            await node.inner.until(lambda: node.ledger, FOLLOW_S)  # the founding has just come
        waiting = await node.import_state(frames, needed=self._is_requesting)
        await node.inner.until(lambda: not node.inner.core.is_placing)  # the logs go on from it
        return waiting
