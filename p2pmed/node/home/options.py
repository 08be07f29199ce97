"""The options that ``open_node`` and ``join`` share: their checks, and the settings they give."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, Literal, TypedDict

from msgspec.structs import force_setattr

from p2pmed.errors import ConfigError
from p2pmed.functions.function import Function
from p2pmed.kinds.registry import Kind
from p2pmed.kinds.retention import DAYS_MAX, Retention
from p2pmed.limits import VALIDATORS_MAX
from p2pmed.mesh.maps.rules import MAP_BROUGHT, MAP_WRITE
from p2pmed.mesh.posts import POST, POSTS, TOPICS
from p2pmed.node.application import Application
from p2pmed.node.home.config import Config, read_config
from p2pmed.node.joining import mesh_settlement
from p2pmed.sentences import say
from p2pmed.storage.files import HAS_TOPICS, replace_file
from p2pmed.storage.home import Home, HomeFile
from p2pmed.values import Value, replace
from p2pmed.wire import codec

if TYPE_CHECKING:
    from p2pmed.mesh.own_machine import Machine

KEEP_DAYS: Final = 30
MAX_MB: Final = 4_000
MB_MAX: Final = 100_000_000


class NetworkOptions(TypedDict, total=False):
    """Keyword arguments of ``open_node`` that ``join`` has too, with the same defaults."""

    machines: Iterable[type[Machine[Any]]]
    engine: Literal["bft", "raft"] | None
    seats: int | None
    vote: bool
    topics: bool
    keep_days: int
    max_mb: int
    port: int | None
    peers: Iterable[str]
    loopback: bool


class HostingOptions(TypedDict, total=False):
    """Keyword arguments that ``join`` passes on to ``open_node``."""

    kinds: Iterable[Kind[Any]]
    functions: Iterable[Function]
    applications: Iterable[Application]
    app: Any
    unlock: bool
    apart: bool
    idle_s: float | None
    commands: bool


class Options(Value):
    """``NetworkOptions`` with their defaults. Raises ``ConfigError`` if no node can run so."""

    machines: Iterable[type[Machine[Any]]] = ()
    engine: Literal["bft", "raft"] | None = None
    seats: int | None = None
    vote: bool = True
    topics: bool = False
    keep_days: int = KEEP_DAYS
    max_mb: int = MAX_MB
    port: int | None = None
    peers: Iterable[str] = ()
    loopback: bool = False

    def __post_init__(self) -> None:
        force_setattr(self, "machines", tuple(self.machines))
        if self.seats is not None:
            _check_range("seats", self.seats, VALIDATORS_MAX)
        _check_range("keep_days", self.keep_days, DAYS_MAX)
        _check_range("max_mb", self.max_mb, MB_MAX)
        if self.engine not in (None, "bft", "raft"):
            raise ConfigError('engine is "bft" or "raft"')
        for machine in self.machines:
            if not hasattr(machine, "kinds"):
                given = getattr(machine, "__name__", type(machine).__name__)
                raise ConfigError(say("{0} is no state machine", given))

    def applied(
        self, home: Home, config: Config | None, *, medicine: bool
    ) -> tuple[Config, list[Kind[Any]]]:
        """The node's settings, and the transaction types of its machines and topics."""
        config = self._reachable(config or read_config(home.read(HomeFile.CONFIG)))
        is_invited = _store_seats(home.path, self.seats, vote=self.vote)
        kinds = [kind for each in self.machines for kind in each.kinds()]
        kinds += TOPICS if medicine and _has_topics(home.path, wanted=self.topics) else ()
        is_chosen = self.topics or (self.keep_days, self.max_mb) != (KEEP_DAYS, MAX_MB)
        # A folder that `init` made deletes nothing unless it is asked to.
        if kinds or is_chosen or (is_invited and not medicine):
            expiring = [*kinds, MAP_WRITE, *(() if medicine else (*TOPICS, MAP_BROUGHT))]
            given = config.retention
            kept = retention(given, expiring, self.keep_days, medicine=medicine)
            config = replace(config, retention=replace(kept, max_mb=self.max_mb))
        return config, kinds

    def of_every_network(self) -> NetworkOptions:
        """Those that hold for a county's homes in its adopted villages too."""
        return NetworkOptions(
            machines=self.machines, topics=self.topics, keep_days=self.keep_days, max_mb=self.max_mb
        )

    def _reachable(self, config: Config) -> Config:
        peers = (self.peers,) if isinstance(self.peers, str) else self.peers
        config = replace(
            config,
            port=config.port if self.port is None else self.port,
            peers=(*config.peers, *peers),
            mesh=replace(config.mesh, engine=self.engine or config.mesh.engine),
        )
        return replace(config, host="127.0.0.1", loopback=True) if self.loopback else config


def _check_range(name: str, value: int, most: int) -> None:
    if not isinstance(value, int | float) or not 1 <= value <= most:
        raise ConfigError(say("{0} is a number from 1 to {1}", name, most), field=name)


def _has_topics(home: Path, *, wanted: bool) -> bool:
    """A folder keeps topics once it has had them, because its ledger's rules do."""
    if wanted and not (home / HAS_TOPICS).exists():
        replace_file(home / HAS_TOPICS, b"")
    return (home / HAS_TOPICS).exists()


def _store_seats(home: Path, seats: int | None, *, vote: bool) -> bool:
    """Let the folder remember ``seats``, if given. Returns whether it was invited or paired."""
    village = mesh_settlement.own_village(home)
    if village is None and (seats not in (None, 1) or not vote):
        raise ConfigError(
            "`seats` and `vote` are for a folder that was invited or paired",
            hint="add validators with `p2pmed mesh add`, or open the folder once with join()",
        )
    if village is not None and seats is not None and seats != village.seats:
        village = replace(village, seats=int(seats))
        replace_file(home / mesh_settlement.FILE, codec.encode(village))
    return village is not None


def retention(
    given: Retention,
    kinds: Collection[Kind[Any]],
    keep_days: int,
    *,
    medicine: bool,
) -> Retention:
    """Messages and commands expire everywhere, unless the logs hold what needs keepers."""
    own = {kind.name: keep_days for kind in kinds}
    if POSTS.name in own:
        own[POSTS.name] = given.days.get(POST.name, keep_days)
    needs_keepers = medicine or not given.days.keys() <= own.keys()
    return Retention(
        days=own | dict(given.days),
        keepers=given.keepers if needs_keepers else 0,
        may_have_fewer_keepers=bool(kinds),
    )
