"""One device of a simulation: its parts, its inbox, and the faults that it has now."""

from __future__ import annotations

from random import Random
from typing import Final, Literal

from p2pmed.engine import Instant
from p2pmed.kinds.registry import Registry
from p2pmed.replica import events
from p2pmed.replica.events import NodeEvent
from p2pmed.replica.membership.mesh_founding import MeshPolicy
from p2pmed.replica.ordering.local_ledger import LocalLedger
from p2pmed.replica.replica import NodeIdentity, Replica
from p2pmed.testing.clock import SimClock, SimEntropy
from p2pmed.testing.disk import SimDisk
from p2pmed.testing.files import SimFiles
from p2pmed.values import MutableStruct, field

FLUSH_MS: Final = (1, 5)
"""How long a healthy flush takes."""


class SimNode(MutableStruct, eq=False):
    """One simulated device; ``replica`` is ``None`` while it has no power."""

    name: str
    """Its name in the simulation."""
    number: int
    """Its position in the order in which devices were added."""
    identity: NodeIdentity
    """Its keys and credentials."""
    policy: MeshPolicy
    """When it founds or joins a mesh automatically."""
    clock: SimClock
    """Its simulated clock."""
    disk: SimDisk
    """Its simulated disk."""
    rng: Random
    """Its seeded random number generator."""
    entropy: SimEntropy
    """Its simulated source of secret random bytes."""
    files: SimFiles | None = None
    """Attachments, if the simulation has any."""
    site: int = 0
    """Which LAN it is on."""
    replica: Replica | None = None
    """The running node's core; ``None`` while it has no power."""
    life: int = 0
    """How often it was started; what was scheduled for an earlier life is void."""
    wake_at: Instant | None = None
    """When its next timer fires, if one is set."""
    waiting: list[int] = field(default_factory=list)
    """The ids of the flush requests that wait for the next disk flush."""
    flushing: bool = False
    """Whether a disk flush is in progress."""
    flush_ms: tuple[int, int] = FLUSH_MS
    """The shortest and longest duration of a disk flush."""
    flushes: int = 0
    """How many disk flushes have finished."""
    dies: Literal["", "in flush", "in vote", "after vote"] = ""
    """When the power goes: just before the next flush is done, or the next that holds a row of
    the consensus engine; or once that one was answered."""
    paused_until: int = 0
    """Until then the device stands still (``Simulation.pause``)."""
    held: list[NodeEvent] = field(default_factory=list)
    """Its inbox: what happened to it meanwhile, or in the same millisecond."""
    flushes_lie: bool = False
    """Whether the disk says *durable* before it is."""
    registry: Registry | None = None
    """The kinds of its own program, from its next start on; else those of the simulation."""
    notices: list[events.Notice] = field(default_factory=list)
    """All that the node told the application, in order, over all its lives."""
    stepping: bool = False
    """Whether it is handling an event now."""

    @property
    def key(self) -> bytes:
        """The device key."""
        return self.identity.keys.node_id

    @property
    def up(self) -> bool:
        """Whether it has power."""
        return self.replica is not None

    @property
    def home(self) -> LocalLedger | None:
        """The ledger that the node belongs to, if it is up and has one."""
        return self.replica.home if self.replica else None

    @property
    def core(self) -> Replica:
        """``replica``, of a node that must be up."""
        assert self.replica is not None
        return self.replica

    @property
    def mesh(self) -> LocalLedger:
        """``home``, of a node that must be up and have a ledger."""
        assert self.home is not None
        return self.home

    @property
    def height(self) -> int:
        """The height of the node's ledger; 0 without one."""
        return self.home.chain.height if self.home else 0

    def __repr__(self) -> str:
        return f"<SimNode {self.name}>"
