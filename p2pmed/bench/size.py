"""How much a run measures."""

from __future__ import annotations

from typing import Final

from p2pmed.values import Value


class SuiteSize(Value, kw_only=True):
    """Of a suite; ``engines`` and ``nodes`` may be chosen by hand."""

    seconds: float
    """Of each single step."""
    load_s: float
    """Of each load on a node or a mesh."""
    entries: int
    """Signed at the start, for the steps that need some."""
    stored: int
    """Transactions of the homes that are opened, fetched, carried."""
    gossip: int
    """Transactions that each node writes in the gossip bench."""
    imports: int = 5
    """Fresh interpreters whose imports are timed."""
    clients: int = 4
    """Submissions in flight at each node, where many are."""
    batch: int = 64
    """Transactions in each of them."""
    meshes: tuple[tuple[str, int], ...] = (("bft", 4), ("raft", 3))
    """Engine and number of nodes."""
    nodes: int = 4
    """Of the gossip bench and the idle mesh."""
    watch_s: float = 6.0
    """For how long finality is watched after a leader was killed; 0: none is."""
    idle_s: float = 10.0
    """For how long nothing is done: two signs of life on each channel, or none would be counted."""
    keys: int = 10_000
    """Of the map that is written offline."""
    patients: int = 1_000
    """Registered in the home of the records bench."""
    clinic: int = 360
    attendances: int = 3
    """Patients of the clinic bench's larger clinic, and the visits of each."""
    filled: str = ""
    """A folder that ``big_home`` has filled: the records bench measures a copy of it instead.
    The clicks and clinic benches fill it if they must, and leave it for the next run."""
    against: str = ""
    """A folder with another version's package, which is measured too."""
    pairs: int = 3
    """Its rounds."""
    calls: int = 100_000
    """Of each load on a state machine in ``p2pmed bench tables``: enough to include checkpoints."""
    lone: int = 200
    """Lone transactions whose bytes are counted: enough for some checkpoints."""
    residents: int = 500
    visits: int = 60
    """Patients that a village's clinic has, and those of its day."""
    imported: int = 5_000
    """Patients of the import whose bytes are counted: seven transactions each."""
    packs: int = 10_000
    """In the home of the supply bench."""
    claims: int = 2_000
    """Settled before the last one that the claims bench times."""
    life: int = 20_480
    """Transactions of a long life."""
    commands: tuple[int, int] = (2_000, 200_000)
    """Of a young state machine and of an old one."""
    villages: int = 20
    each: int = 200
    """Bundles that the county bench takes in, and transactions in each."""
    many: int = 1_000
    """Villages of the county that it compares with one of ten; 0: no comparison."""
    years: int = 10
    """Of the history that it compares with one year, for a village's drive."""
    drive: bool = False
    """Whether it measures only that drive."""
    postgres: bool = False
    """Whether it also takes the bundles in through gateways and PostgreSQL."""
    history: int = 0
    """Transactions of a seat that drops them, compared with ten times as many; 0: not measured."""


QUICK: Final = SuiteSize(seconds=0.15, load_s=2.0, entries=1_024, stored=4_000, gossip=1_000)
"""About a minute."""

OF_GOALS: Final = SuiteSize(
    seconds=0.6, load_s=5.0, entries=4_096, stored=30_000, gossip=4_000, watch_s=0, idle_s=0.5
)
"""Of ``p2pmed bench goals``."""

OF_TABLES: Final = SuiteSize(
    seconds=0.05, load_s=3.0, entries=256, stored=10_000, gossip=0, pairs=5, watch_s=3, each=500
)
"""Of ``p2pmed bench tables``: about 20 minutes on two cores."""

FULL: Final = SuiteSize(
    seconds=1.0,
    load_s=10.0,
    entries=8_192,
    stored=100_000,
    gossip=10_000,
    meshes=tuple((engine, nodes) for engine in ("bft", "raft") for nodes in (1, 3, 4, 7, 10, 13)),
    idle_s=30.0,
    patients=50_000,
    packs=100_000,
    claims=20_000,
    life=1_024_000,
    villages=200,
    each=5_000,
)
"""Some minutes; what the goals speak of."""
