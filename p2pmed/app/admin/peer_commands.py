"""Other nodes: who is connected, where to dial, and how this one is found."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING, Annotated, Any, TypeAlias

from p2pmed.app.admin import peer_formatters as words
from p2pmed.discovery.doubles import DOUBLE_MS
from p2pmed.discovery.invitation import is_invitation, read_invitation, write_invitation
from p2pmed.discovery.records import network_tag
from p2pmed.discovery.web_addresses import read_endpoint
from p2pmed.errors import ConfigError
from p2pmed.functions.function import Says, act
from p2pmed.functions.roles import ADMIN_ROLES, ALL_STAFF
from p2pmed.identity.keys import short_id
from p2pmed.mesh.seats import validator_keys
from p2pmed.node.home.config import DEFAULT_PORT
from p2pmed.node.status.county_line import is_county_line, line_findings
from p2pmed.node.status.progress import progress_text
from p2pmed.replica.network.gossip import GossipDriver
from p2pmed.values import Value, asdict

if TYPE_CHECKING:
    from p2pmed.discovery.events import Listed
    from p2pmed.node.ports import OperatorPort
    from p2pmed.node.status.neighbours import Neighbour

ALARMS_MAX = 8
ROUTED_MAX = 2
"""IPv6 addresses in an invitation, beside link-local ones: a machine may have a dozen."""


class Text(Value):
    """An invitation, or figures."""

    text: str
    """The text."""


class Peers(Value, kw_only=True):
    """Who is connected, how well, and which addresses are dialled in vain."""

    peers: tuple[Mapping[str, Any], ...]
    """Each connected peer, with the fields of ``Neighbour`` except ``up_ms``, ``equal``, ``sent``
    and ``received``. It also has its ``short`` id, ``up_s``, ``in_step``, and how many entries are
    ``missing`` here and how many it ``lacks``."""
    catching_up: str
    """How far catching up has come; empty if it is not behind."""
    wall_ms: int
    """The time that the peers have in common, in milliseconds since 1970."""
    trying: tuple[Mapping[str, str], ...]
    """Each device that is dialled in vain, once: its newest ``address``, ``why``, and if they are
    known the ``cause`` and its ``name``. Its ``kind`` is ``line`` for a far address that a person
    gave, ``own`` for a near one or a device that this one works with, and else ``other``. ``also``
    has its other addresses, and ``finding`` the code of the finding that is about this line."""
    alarms: tuple[Mapping[str, Any], ...]
    """The newest alarms about a shared identity or address, each with ``kind``, ``text`` and
    ``ms_ago``."""
    discovery: str
    """How finding peers on the LAN fares."""


class Dialled(Value):
    """What is dialled from now on."""

    address: str
    """The first of the addresses."""
    addresses: tuple[str, ...]
    """All addresses that are dialled."""


class Forgotten(Value):
    """What is no longer dialled."""

    forgotten: tuple[str, ...]
    """The addresses."""


class Tried(Value):
    """What came of one try to connect."""

    address: str
    """The address that was tried."""
    why: str
    """Why it failed; empty if it did not."""
    cause: str = ""
    """Such as ``no line``, ``portal``, ``not running`` or ``stalls``, if the failure shows it."""


Address: TypeAlias = Annotated[
    str, Says(help="host:port, https://host, or what `peers --invite` shows", limit=512)
]


class Nearby:
    """``node.service("nearby")``: commands about other nodes."""

    def __init__(self, node: OperatorPort) -> None:
        self._node = node

    @act(ALL_STAFF, alone=True, words=words.peers)
    def peers(
        self,
        *,
        invite: Annotated[
            bool, Says(help="show where this node is, as a text and a QR code")
        ] = False,
    ) -> Peers | Text:
        """Who is connected, since when and how well."""
        if invite:
            return self._invitation()
        node, gossip = self._node, self._node.inner.core.gossip
        views = {view.peer: view for view in gossip.peers()}
        catching_up = gossip.catching_up()
        alarms = [
            {"kind": alarm.kind, "text": alarm.text, "ms_ago": ms_ago}
            for alarm, ms_ago in node.neighbours.lately(DOUBLE_MS)
            if alarm.kind in ("twin", "address")
        ]
        return Peers(
            peers=tuple(_described(peer, views.get(peer.device)) for peer in node.neighbours.now()),
            catching_up=progress_text(catching_up) if catching_up else "",
            wall_ms=node.inner.core.component(GossipDriver).common_wall(),
            trying=tuple(self._missing()),
            alarms=tuple(alarms[-ALARMS_MAX:]),
            discovery=node.inner.shell.discovery_status,
        )

    def _missing(self) -> Iterator[dict[str, str]]:
        node, shell = self._node, self._node.inner.shell
        failures, devices = shell.finder.failures, dict[object, list["Listed"]]()
        for each in shell.finder.listed():
            if each.address in failures:
                devices.setdefault(each.peer or each.address, []).append(each)
        finding = next((each.code for each in line_findings(node) if each.check == "county"), "")
        for addresses in devices.values():
            *others, shown = sorted(addresses, key=lambda each: each.is_typed)
            yield {
                "address": shown.address,
                "also": " ".join(each.address for each in others),
                "why": failures[shown.address],
                "cause": shell.links.cause_at(shown.address) or "",
                "name": node.desk.describe(shown.peer or b"").name or "",
                "kind": self._kind_of(shown),
                "finding": finding if is_county_line(node, shown) else "",
            }

    def _kind_of(self, listed: Listed) -> str:
        node, core = self._node, self._node.inner.core
        if listed.peer is not None and core.trust.is_revoked(listed.peer):
            return "other"
        if listed.is_typed:
            return "line" if listed.is_far else "own"
        validators = validator_keys(core.home.epoch) if core.home else ()
        is_colleague = listed.peer and node.desk.describe(listed.peer).place == core.scope.own_place
        return "own" if is_colleague or listed.peer in validators else "other"

    def _invitation(self) -> Text:
        """Where this node is, for another node of its network."""
        from p2pmed.aio.interfaces import reachable, routed_ipv6

        config = self._node.inner.shell.config
        links = reachable(config.host, nearby=config.loopback)
        is_county = self._node.desk.scope.is_county
        routed = () if config.loopback else routed_ipv6(config.host, is_public=is_county)
        hosts = [*routed[:ROUTED_MAX], *(address for link in links for address in link.addresses)]
        hosts.sort(key=lambda each: ":" in each)  # the first is tried first
        port = self._node.port or config.port
        if not hosts or not port:
            raise ConfigError(
                "this node has no address to be found at",
                hint="connect the cable or the Wi-Fi, and start the node",
            )
        return Text(write_invitation(network_tag(self._node.network), port, hosts))

    @act(ADMIN_ROLES, alone=True, example="192.168.1.5:7420", words=words.dialled, does="Save")
    async def dial(
        self, address: Address, *, forget: Annotated[bool, Says(help="no longer dial it")] = False
    ) -> Dialled | Forgotten:
        """Connect to a node by address or invitation, and remember it."""
        addresses = self._addresses(address)
        for each in addresses:
            (self._node.inner.shell.forget if forget else self._node.dial)(each)
        await self._node.inner.shell.flush()
        return Forgotten(addresses) if forget else Dialled(addresses[0], addresses)

    @act(ADMIN_ROLES, typed=False, does="Connect")
    async def attempt(self, address: Address) -> Tried:
        """Dial an address once, and say what came of it; nothing is remembered."""
        first = self._addresses(address)[0]
        shell = self._node.inner.shell
        why = await shell.finder.attempt(first)
        return Tried(first, why, (why and shell.links.cause_at(first)) or "")

    def _addresses(self, text: str) -> tuple[str, ...]:
        if is_invitation(text):
            return tuple(read_invitation(text, network_tag(self._node.network)))
        return (read_endpoint(text, default_port=DEFAULT_PORT).text,)

    @act(ALL_STAFF, alone=True, words=words.figures)
    def metrics(self) -> Text:
        """Print this computer's metrics for a scraper."""
        from p2pmed.app.health.metrics import metrics

        return Text(metrics(self._node))


def _described(peer: Neighbour, view: Any) -> dict[str, Any]:
    """One connected peer; ``view`` is what gossip knows of it."""
    reported = asdict(peer)
    return {
        name: reported[name]
        for name in reported
        if name not in ("up_ms", "equal", "sent", "received")
    } | {
        "short": short_id(peer.device),
        "name": peer.name or None,
        "up_s": peer.up_ms // 1_000,
        "in_step": peer.equal,
        "missing": view.missing if view else 0,
        "lacks": view.lacks if view else 0,
    }
