"""A ledger's state comes by stick to a device that nobody reaches, whose power goes and returns."""

from __future__ import annotations

from collections.abc import Callable, Iterator

from p2pmed.engine import Instant
from p2pmed.replica import events
from p2pmed.replica.transfer.bundle import OrderFrame, StateFrame
from p2pmed.replica.transfer.snapshot_server import (
    OrderRequest,
    Orders,
    Outline,
    OutlineAsk,
    PartAsk,
    PartRows,
)
from p2pmed.testing.simulation import SimNode, Simulation
from p2pmed.testing.village import Village
from p2pmed.wire import codec
from p2pmed.world import Space

Make = Callable[[int], events.Command]


class Stick:
    """What ``p2pmed bundle export --snapshot`` writes of a node's home ledger, as commands."""

    def __init__(self, simulation: Simulation, node: SimNode) -> None:
        assert node.home is not None
        assert node.replica is not None
        self.ledger, self.replica = node.home.ledger, node.replica
        self.founding = codec.encode(node.home.founding)
        self.now = Instant(simulation.now)
        rows = node.disk.durable_scan(Space.BLOCK, self.ledger)
        self.blocks = tuple(raw for _, raw in rows)
        first = self._outline(0, b"")
        self.height = first.height
        frames = [*self._parts(first), *self._orders()]
        self.frames = [tuple(frames[at : at + 2]) for at in range(0, len(frames), 2)]

    def _outline(self, height: int, start: bytes) -> Outline:
        ask = OutlineAsk(ledger=self.ledger, height=height, start=start)
        page = self.replica.snapshots.giving.answer(ask, self.now)
        assert isinstance(page, Outline)
        return page

    def _parts(self, page: Outline) -> Iterator[StateFrame]:
        while True:
            starts = [*(part.start for part in page.parts[1:]), page.following]
            for part, following in zip(page.parts, starts, strict=True):
                ask = PartAsk(ledger=self.ledger, part=part)
                rows = self.replica.snapshots.giving.answer(ask, self.now)
                assert isinstance(rows, PartRows)
                yield StateFrame(self.ledger, self.height, part.start, following, rows.part)
            if not page.following:
                return
            page = self._outline(self.height, page.following)

    def _orders(self) -> Iterator[OrderFrame]:
        low = 0
        while low < self.height:
            ask = OrderRequest(ledger=self.ledger, height=low)
            page = self.replica.snapshots.giving.answer(ask, self.now)
            assert isinstance(page, Orders)
            orders = tuple(each for each in page.orders if each.height <= self.height)
            yield OrderFrame(self.ledger, orders)
            low = orders[-1].height

    def entries(self, *, openings: bool) -> tuple[bytes, ...]:
        """The first entry of each log, or all."""
        logs = self.replica.logs
        return tuple(
            raw
            for log_key, end in logs.frontier()
            for raw in logs.read(log_key, 0, 1 if openings else end, bytes_max=1 << 24)
        )

    def commands(self) -> list[Make]:
        """In the order of the file."""
        ledger, founding, blocks = self.ledger, self.founding, self.blocks
        first, every = self.entries(openings=True), self.entries(openings=False)
        return [
            lambda n: events.ImportEntries(n, first),
            lambda n: events.ImportChain(n, ledger, founding, ()),
            lambda n: events.ImportState(n, self.frames[0], needed=True),
            lambda n: events.ImportChain(n, ledger, b"", blocks),
            *(
                lambda n, frames=frames: events.ImportState(n, frames, needed=True)
                for frames in self.frames[1:]
            ),
            lambda n: events.ImportState(n, (), needed=True),
            lambda n: events.ImportEntries(n, every),
        ]


def test_a_state_from_a_stick_outlives_power_cuts_at_every_step() -> None:
    """The device is switched off after one command more each time, and reads the file anew: it ends
    with the village's state, takes it over once, and goes on with the others when it meets them.
    """
    village = Village(1, blocks_behind=1 << 20)
    simulation = village.simulation
    simulation.suspects.clear()
    assert village.form()
    for _ in range(25):
        village.workload.write()
        simulation.run_for(150)
    assert simulation.run_until_settled(30_000)
    giver = village.nodes[0]
    stick = Stick(simulation, giver)
    late = simulation.add_node("late", roles=("insurer",))
    simulation.cut([late])
    simulation.crash(late)
    late.disk = type(late.disk)()  # nothing came before it was alone
    commands = stick.commands()
    for count in range(1, len(commands) + 1):
        simulation.start(late)
        for make in commands[:count]:
            request = simulation.command(late, make)
            assert simulation.run_until(lambda n=request: n in simulation.replies, 10_000)
            assert simulation.replies[request].error is None
        if count < len(commands):
            simulation.crash(late)
    assert simulation.run_until(lambda: late.height >= stick.height, 10_000)
    placed = [each for each in late.notices if isinstance(each, events.SnapshotPlaced)]
    assert [each.height for each in placed] == [stick.height]
    assert late.home is not None
    assert giver.home is not None
    assert late.home.chain.state_root == giver.home.chain.state_root
    simulation.cut()
    village.workload.write()
    assert simulation.run_until_settled(60_000)
    simulation.check_everywhere()
    assert not simulation.oracle.violations
