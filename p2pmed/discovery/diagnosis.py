"""Why two nodes do not see each other: from what a probe found to a sentence for a person.

A probe knows single facts about one address (is there a way, does the machine answer on the LAN,
does the port, what came of the last handshake). Read together they leave one cause. The table
below is in the order in which causes hide each other: without a route nothing is known of a
firewall, and behind a firewall nothing of a credential.

Rule: what cannot be told apart from here is said as such.
"""

from __future__ import annotations

from collections.abc import Callable
from enum import StrEnum
from typing import Final

from p2pmed.values import Value


class Port(StrEnum):
    """What a connection to the port came to."""

    OPEN = "open"
    REFUSED = "refused"
    SILENT = "silent"
    """Nothing came back, or a router said that it would not."""


class Cause(StrEnum):
    """What is between two nodes."""

    NONE = "none"
    SELF = "self"
    NO_NAME = "no name"
    NO_ROUTE = "no route"
    OTHER_SUBNET = "other subnet"
    ISOLATION = "client isolation"
    ABSENT = "absent"
    FIREWALL = "firewall"
    NOT_RUNNING = "not running"
    OTHER_PROGRAM = "other program"
    OTHER_NETWORK = "other network"
    TWIN = "twin"
    REFUSED_BY_THEM = "refused by them"
    REFUSED_BY_US = "refused by us"
    TOO_OLD = "too old"
    PROXY = "proxy"
    CERTIFICATE = "certificate"
    NO_LINE = "no line"
    PORTAL = "portal"
    STALLS = "stalls"
    TURNED_AWAY = "turned away"
    FAILED = "failed"


class Probe(Value, kw_only=True):
    """What was found out about one address."""

    address: str
    resolved: bool = True
    """Whether its host name leads to an address."""
    ours: bool = False
    """Whether it is this machine's own."""
    routed: bool = True
    """Whether this machine knows a way there at all."""
    on_our_lan: bool = True
    """Whether it is in a network that one of our interfaces is in."""
    answers_lan: bool | None = None
    """Whether the machine answers on the LAN (ARP); ``None`` where that cannot be seen."""
    heard: bool = False
    """Whether its announcements arrive here."""
    port: Port = Port.OPEN
    handshake: str | None = None
    """Why the last dial failed; empty if it did not, ``None`` if no node tried."""
    by_proxy: bool = False
    """Whether it is dialled through a proxy, so that only a node's dial can tell anything."""
    cause: Cause | None = None
    """What a node's last dial has shown."""
    is_line: bool = False
    """Whether it is far, and no neighbour that merely got into another subnet."""


class Diagnosis(Value):
    """A cause, in plain words, and what to do."""

    cause: Cause
    says: str
    do: str = ""


Rule = tuple[Callable[[Probe], bool], Cause, str, str]


def _failed(*text: str) -> Callable[[Probe], bool]:
    return lambda probe: any(word in (probe.handshake or "") for word in text)


def _shown(cause: Cause) -> Callable[[Probe], bool]:
    return lambda probe: probe.cause is cause


def _is_line_down(probe: Probe) -> bool:
    is_silent = probe.port is Port.SILENT or not probe.resolved
    return probe.is_line and (is_silent or probe.cause is Cause.NO_LINE)


def _is_line_refused(probe: Probe) -> bool:
    return probe.is_line and (probe.port is Port.REFUSED or probe.cause is Cause.NOT_RUNNING)


def _is_reset_on_ipv6(probe: Probe) -> bool:
    return probe.cause is Cause.TURNED_AWAY and "[" in probe.address and not probe.on_our_lan


RULES: Final[tuple[Rule, ...]] = (
    (
        _is_line_down,
        Cause.NO_LINE,
        "nothing comes back: the line is down, or the machine there is off",
        "check the router, its cable and its data credit; if other sites answer, the machine there"
        " is off, or its firewall is closed",
    ),
    (
        _shown(Cause.PORTAL),
        Cause.PORTAL,
        "a web page answers in the node's place, as the sign-in page of a Wi-Fi or a provider does",
        "open any web page in a browser, and sign in or pay there; else check the address",
    ),
    (
        lambda probe: probe.cause is Cause.NOT_RUNNING and "status" in (probe.handshake or ""),
        Cause.NOT_RUNNING,
        "the web server there answers, but the node behind it is off",
        "have the node there started",
    ),
    (
        _is_line_refused,
        Cause.NOT_RUNNING,
        "the call is refused: no node listens there, or a sign-in page blocks the line",
        "open any web page, and sign in if it asks; otherwise have the node there started",
    ),
    (
        _shown(Cause.STALLS),
        Cause.STALLS,
        "a connection opens, and then nothing passes: large packets are lost, or the line or the"
        " machine there is too slow",
        "lower the MTU of the router's line, or tell whoever provides it",
    ),
    (
        _is_reset_on_ipv6,
        Cause.TURNED_AWAY,
        "the node there takes no callers from other IPv6 networks; a county's does from 0.7.0 on",
        'update it, or set `host = "::"` in its p2pmed.toml, which ends its IPv4',
    ),
    (
        lambda probe: not probe.resolved,
        Cause.NO_NAME,
        "no machine is known by this name",
        "give its IP address instead; `p2pmed peers --invite` at the other node shows it",
    ),
    (
        _failed("the proxy does not answer"),
        Cause.PROXY,
        "the proxy does not answer",
        "check the setting `proxy`",
    ),
    (
        _failed("the proxy answers 407"),
        Cause.PROXY,
        "the proxy wants a login",
        "put it into ~/.netrc of the account that runs the node",
    ),
    (
        _failed("the proxy answers 4"),
        Cause.PROXY,
        "the proxy refuses this address",
        "most proxies allow only port 443: dial the county's https:// address",
    ),
    (
        _failed("the proxy answers"),
        Cause.PROXY,
        "the proxy does not reach it",
        "check the address, and that the node there runs",
    ),
    (
        _failed("certificate not trusted: wrong name"),
        Cause.CERTIFICATE,
        "its certificate is for another name",
        "dial the name that the certificate has; if this address worked before, a sign-in page may"
        " be in the way: open any web page in a browser",
    ),
    (
        _failed("certificate not trusted: wrong date"),
        Cause.CERTIFICATE,
        "its certificate is not valid today",
        "check this computer's date, and whether a web page asks you to sign in; otherwise the"
        " county must renew its certificate",
    ),
    (
        _failed("certificate not trusted: unknown authority"),
        Cause.CERTIFICATE,
        "its certificate is not trusted: it is the county's own, or a sign-in page's",
        "open any web page, and sign in if it asks; otherwise put the certificate of the county's"
        " authority into the setting `ca_certificate`",
    ),
    (
        _failed("certificate not trusted"),
        Cause.CERTIFICATE,
        "its certificate is faulty",
        "at the county, `openssl verify` names the fault",
    ),
    (
        _failed("twin"),
        Cause.TWIN,
        "a node there has the very identity of this one: a home was copied",
        "stop one of the two, and enrol it in a new home: one identity on two machines is frozen",
    ),
    (
        _failed("another machine has this identity"),
        Cause.TWIN,
        "another machine with this node's identity is connected there: a home was copied",
        "stop one of the two, and enrol it in a new home: one identity on two machines is frozen",
    ),
    (
        lambda probe: probe.ours or probe.handshake == "self",
        Cause.SELF,
        "this is this machine's own address",
        "give the other node's address",
    ),
    (
        lambda probe: not probe.routed,
        Cause.NO_ROUTE,
        "this machine has no route there: no network that it is connected to leads to it",
        "connect the cable or the Wi-Fi, and look whether it got an address",
    ),
    (
        lambda probe: probe.port is Port.SILENT and not probe.on_our_lan,
        Cause.OTHER_SUBNET,
        "it is in another subnet than this machine, and nothing between lets us through",
        "put both on one Wi-Fi, or let the router pass TCP to its port; then type its address,"
        " for nodes find each other by themselves within one subnet only",
    ),
    (
        lambda probe: probe.port is Port.SILENT and probe.answers_lan is True,
        Cause.FIREWALL,
        "the machine is there, but a firewall drops what goes to its port",
        "let the firewall of that machine pass TCP to this port, and UDP 5353 and 7420",
    ),
    (
        lambda probe: probe.port is Port.SILENT and probe.heard,
        Cause.ISOLATION,
        "its announcements arrive here, but nothing that we send reaches it: the router keeps its"
        " Wi-Fi clients apart (client isolation)",
        "switch client isolation (AP isolation, guest network) off in the router, or use a cable",
    ),
    (
        lambda probe: probe.port is Port.SILENT,
        Cause.ABSENT,
        "nobody answers at this address: the machine is off or has another address now, or the"
        " router keeps its clients apart",
        "is that machine on, and is this the address that `p2pmed peers --invite` shows there?",
    ),
    (
        lambda probe: probe.port is Port.REFUSED or probe.cause is Cause.NOT_RUNNING,
        Cause.NOT_RUNNING,
        "the machine is there, but no node listens on this port",
        "start the node there, and look which port it uses",
    ),
    (
        _failed("a tag that does not hold"),
        Cause.OTHER_NETWORK,
        "the node there belongs to another network",
        "two nodes meet only if one authority enrolled both",
    ),
    (
        _failed("not a p2pmed node", "refused with status", "redirected"),
        Cause.OTHER_PROGRAM,
        "another program than p2pmed answers there",
        "look which port the node uses",
    ),
    (
        _failed("peer: program too old"),
        Cause.TOO_OLD,
        "this node's program is too old for the node there",
        "update it, and keep its home",
    ),
    (
        _failed("program too old"),
        Cause.TOO_OLD,
        "the node there runs a program that is too old for this one",
        "update it, and keep its home",
    ),
    (
        _failed("it did not accept our credential"),
        Cause.REFUSED_BY_THEM,
        "the node there refuses this node's credential: it was revoked, or this node broke the"
        " protocol a moment ago",
        "ask the authority; a revoked device is enrolled again, with a new home",
    ),
    (
        _failed("credential refused"),
        Cause.REFUSED_BY_US,
        "this node refuses the credential of the node there: it was revoked, or that node broke the"
        " protocol a moment ago",
        "if the device is a member still, it must be enrolled again",
    ),
    (
        lambda probe: probe.by_proxy and bool(probe.handshake),
        Cause.PROXY,
        "the proxy does not reach it",
        "check the address, and that the node there runs",
    ),
)
"""The first that applies is the cause."""


SILENCE_REASONS: Final = {"unreachable": "nobody answers", "timeout": "nobody answers in time"}
"""What the carrier says where no handshake began."""


def last_try(handshake: str, cause: str = "") -> str:
    """What came of a dial in vain, for a list of peers that were not probed."""
    shown = Cause(cause) if cause else None
    if handshake in SILENCE_REASONS and shown in (None, Cause.NO_LINE):
        return SILENCE_REASONS[handshake]
    return diagnose(Probe(address="", handshake=handshake, cause=shown)).says


def diagnose(probe: Probe) -> Diagnosis:
    """The one cause that the facts leave; ``Cause.NONE`` if nothing is in the way."""
    for applies, cause, says, do in RULES:
        if applies(probe):
            return Diagnosis(cause, says, do)
    if probe.cause is Cause.TURNED_AWAY and probe.handshake in (
        *SILENCE_REASONS,
        "connection lost",
    ):
        says = "the connection opens and is closed at once, there or on the way"
        return Diagnosis(
            Cause.FAILED, says, "check any proxy or tunnel, and that the node there runs"
        )
    if probe.handshake:
        says = f"it answers, but the last try ended so: {probe.handshake}"
        return Diagnosis(Cause.FAILED, says, "if it stays so, look at the log of the node there")
    if probe.handshake is None and probe.by_proxy:
        return Diagnosis(Cause.NONE, "not tried: start this home's node to dial it by the proxy")
    if probe.handshake is None:
        return Diagnosis(Cause.NONE, "it answers; start this home's node to meet it")
    return Diagnosis(Cause.NONE, "it answers, and both nodes accept each other")
