"""The part of ``p2pmed doctor`` that tells why two nodes do not see each other.

It listens for three seconds to nodes that announce themselves, and probes addresses: those that
were typed, those named by ``--peer``, and the newest one of each missing device. Of a far line it
shows the node's own last dial. ``discovery/diagnosis.py`` says what the facts mean.
"""

from __future__ import annotations

import argparse
import time
from collections.abc import Iterator, Mapping, Sequence
from itertools import filterfalse
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from p2pmed.app.admin.peer_formatters import alarm_text, names_of
from p2pmed.cli.session import call_node, run_async
from p2pmed.errors import counted_noun
from p2pmed.functions.columns import utc_text
from p2pmed.values import MutableStruct, Value, field, replace

if TYPE_CHECKING:
    from p2pmed.discovery.diagnosis import Probe

OK: Final = "ok"
WARN: Final = "warn"
FAIL: Final = "fail"
LISTEN_S: Final = 3.0
"""A node answers a first question, or a beacon, within a second or two."""
PROBES_MAX: Final = 8


class Line(Value):
    """One thing looked at."""

    check: str
    level: str
    says: str
    do: str = ""
    code: str = ""
    """Of a finding of the node itself."""
    repeats: str = ""
    """The code of a finding that is about the same thing."""


class Patient(MutableStruct):
    """What is known of the node when a check is asked."""

    parsed: argparse.Namespace
    home: Path
    running: bool = False
    status: Mapping[str, Any] | None = None
    told: Mapping[str, Any] = field(
        default_factory=lambda: {"peers": [], "trying": [], "alarms": [], "wall_ms": None}
    )
    """What the running node says of its neighbours."""
    sound: dict[str, str] = field(default_factory=dict)
    """By topic, what to say if the node has no finding about it."""
    config: Any = None
    network: bytes = b""
    roles: tuple[str, ...] = ()
    keys: Any = None
    """The device's, if its passphrase was given."""


def check_multicast(patient: Patient) -> Iterator[Line]:
    """Whether this machine can multicast at all."""
    from p2pmed.aio.probe import receives_own_multicast

    if not patient.config.discovery:
        do = "peers must be typed in p2pmed.toml, or with: p2pmed dial"
        yield Line("multicast", OK, "not used (discovery = false in p2pmed.toml)", do)
        return
    for address in [ip for link in _interfaces(patient) for ip, _ in link.ipv4]:
        if why := receives_own_multicast(address):
            do = "neighbours are found by the beacon at best; or type their addresses: p2pmed dial"
            yield Line("multicast", WARN, f"{address}: {why}", do)
        else:
            yield Line("multicast", OK, f"{address} hears itself")


def check_peers(patient: Patient) -> Iterator[Line]:
    """Who is there, who is not, and why."""
    result = patient.told
    received = _listen(patient) if patient.config.discovery and patient.network else []
    rows = result["peers"]
    if rows:
        yield Line("peers", OK, f"{len(rows)} connected: {', '.join(names_of(rows)[:8])}")
    yield from (
        Line("peers", WARN, alarm_text(alarm), "see p2pmed peers") for alarm in result["alarms"]
    )
    yield from _credentials(result, time.time_ns() // 1_000_000)
    yield from _filtered(received, has_ipv4=any(link.ipv4 for link in _interfaces(patient)))
    yield from _strangers(patient, received, alone=not rows)
    requested = {f"{address}:{node.port}" for node in received for address in node.addresses}
    addresses = _doubtful(patient, result, _ours(patient, received))
    yield from _probe(patient, addresses[:PROBES_MAX], frozenset(requested))
    if not rows and not received and not addresses:
        yield from _nobody(patient)


def without_repeats(lines: Sequence[Line]) -> Iterator[Line]:
    """A dead line has a finding and a failed dial; they make one line.

    Where the finding knows no cause, the dial's cause and advice are shown.
    """
    codes = {each.code for each in lines} - {""}
    for line in (each for each in lines if each.repeats not in codes):
        dials = [each for each in lines if line.code and each.repeats == line.code]
        if dials and line.code == "line_fails":
            says = "; ".join(each.says for each in (line, *dials))
            yield replace(line, says=says, do=dials[0].do)
        else:
            yield line


def _interfaces(patient: Patient) -> tuple[Any, ...]:
    from p2pmed.aio.interfaces import reachable

    return reachable(patient.config.host, nearby=patient.config.loopback)


def _port(patient: Patient) -> int:
    return int(patient.status["port"] if patient.status else patient.config.port)


def _listen(patient: Patient) -> list[Any]:
    """Who announces itself, but for this home's own node."""
    from p2pmed.aio.probe import listen_for_nodes
    from p2pmed.discovery.records import network_tag

    interfaces = _interfaces(patient)
    if not interfaces:
        return []
    own = {address for link in interfaces for address in link.addresses}
    port = _port(patient)
    received = run_async(
        listen_for_nodes(
            interfaces, tag=network_tag(patient.network), port=port or 1, seconds=LISTEN_S
        )
    )
    return [
        n for n in received if not (patient.running and n.port == port and own & {*n.addresses})
    ]


def _ours(patient: Patient, received: list[Any]) -> list[Any]:
    from p2pmed.discovery.records import network_tag

    return [node for node in received if node.tag == network_tag(patient.network)]


# --- what is known without a probe ------------------------------------------------------------


def common_ms(result: Mapping[str, Any], now_ms: int) -> int:
    """The time by this machine and its neighbours together: one clock may be years off."""
    return int(result["wall_ms"]) if result["peers"] else now_ms


def _credentials(result: Mapping[str, Any], now_ms: int) -> Iterator[Line]:
    """Who works with a credential that is over: its new records count for nothing."""
    now = common_ms(result, now_ms)
    for name, row in zip(names_of(result["peers"]), result["peers"], strict=True):
        if row["expires_ms"] < now:
            says = f"the credential of {name} ended {utc_text(row['expires_ms'])}"
            yield Line("peers", WARN, says, "it must ask the authority for a new one")


def _filtered(received: list[Any], *, has_ipv4: bool = True) -> Iterator[Line]:
    """Whether beacons pass where mDNS does not; it is listened for on IPv4 only."""
    if has_ipv4 and received and not any(node.by_mdns for node in received):
        says = "the network drops multicast DNS; nodes here find each other by the beacon"
        yield Line("multicast", WARN, says, "nothing need be done; UDP 7420 must stay open")


def _strangers(patient: Patient, received: list[Any], *, alone: bool) -> Iterator[Line]:
    others = len(received) - len(_ours(patient, received))
    if others and alone:
        do = "two nodes meet only if one authority enrolled both"
        yield Line(
            "peers", WARN, f"of another network on this LAN: {counted_noun(others, 'node')}", do
        )


def _nobody(patient: Patient) -> Iterator[Line]:
    port = _port(patient)
    if patient.config.discovery:
        says = f"nobody announced itself in {LISTEN_S:.0f} s"
    else:
        says = "discovery is off, so nobody was listened for"
    do = (
        "are the others running, on the same Wi-Fi? For one of them: p2pmed doctor --peer ADDRESS;"
        f" firewalls must pass UDP 5353 and 7420, and TCP {port or 'of the node'}"
    )
    # A county's villages are not on its LAN, and an absent validator has its own finding.
    is_expected = patient.running and "county" not in patient.roles
    yield Line("peers", WARN if is_expected else OK, says, do if is_expected else "")


# --- probes -----------------------------------------------------------------------------------


def _given_addresses(patient: Patient) -> list[str]:
    """The addresses of ``--peer``."""
    from p2pmed.discovery.invitation import is_invitation, read_invitation
    from p2pmed.discovery.records import network_tag

    requested: list[str] = []
    for text in patient.parsed.peer:
        if is_invitation(text) and patient.network:
            requested += read_invitation(text, network_tag(patient.network))
        else:
            requested.append(_address_text(text))
    return requested


def _address_text(address: str) -> str:
    from p2pmed.discovery.web_addresses import read_endpoint
    from p2pmed.node.home.config import DEFAULT_PORT

    return read_endpoint(address, default_port=DEFAULT_PORT).text


def _doubtful(patient: Patient, result: Mapping[str, Any], received: list[Any]) -> list[str]:
    """Addresses worth a line, the asked ones first, and one for each device."""
    from p2pmed.discovery.records import format_address

    announced = [[format_address(host, node.port) for host in node.addresses] for node in received]
    missing = [
        row["address"]
        for row in result["trying"]
        if row.get("kind") != "other" or any(row["address"] in each for each in announced)
    ]
    if result["peers"]:
        return list(dict.fromkeys([*_given_addresses(patient), *missing]))
    named = {*missing, *_other_addresses(result)}
    found = [each[0] for each in announced if each and named.isdisjoint(each)]
    typed = filterfalse(named.__contains__, map(_address_text, patient.config.peers))
    return list(dict.fromkeys([*_given_addresses(patient), *typed, *missing, *found]))


def _other_addresses(result: Mapping[str, Any]) -> list[str]:
    """Of the missing devices, beside the one that is shown for each."""
    return [each for row in result["trying"] for each in row.get("also", "").split()]


def _probe(patient: Patient, addresses: list[str], received: frozenset[str]) -> Iterator[Line]:
    """What is between this machine and each of ``addresses``; ``received`` announce themselves."""
    import asyncio

    from p2pmed.discovery.diagnosis import Cause, diagnose

    async def probe_all() -> list[Probe]:
        return await asyncio.gather(*(_look_at(patient, each) for each in addresses))

    rows = {row["address"]: row for row in patient.told["trying"]}
    for found in run_async(probe_all()) if addresses else ():
        diagnosis = diagnose(_dialled(patient, replace(found, heard=found.address in received)))
        level = OK if diagnosis.cause is Cause.NONE else WARN
        row = rows.get(found.address, {})
        who = f" ({row['name']})" if row.get("name") else ""
        is_repeat = (
            level == WARN and row.get("finding") and found.address not in _given_addresses(patient)
        )
        repeats = row["finding"] if is_repeat else ""
        says = f"{found.address}{who}: {diagnosis.says}"
        yield Line("peer", level, says, diagnosis.do, repeats=repeats)


async def _look_at(patient: Patient, address: str) -> Probe:
    """Probe an address; of a line, the node's last dial tells more, and at once."""
    from p2pmed.aio.probe import probe_address
    from p2pmed.discovery.diagnosis import Probe
    from p2pmed.discovery.web_addresses import read_endpoint

    rows = (row for row in patient.told["trying"] if row["address"] == address)
    row = next((each for each in rows if each.get("kind") == "line"), None)
    if row is not None and address not in _given_addresses(patient):
        line = Probe(address=address, on_our_lan=False, is_line=True)
        return _with_dial(line, row)
    found = await probe_address(address, _interfaces(patient), has_proxy=bool(patient.config.proxy))
    is_own = found.ours and read_endpoint(address).port == _port(patient)
    return replace(found, ours=is_own, is_line=found.is_line or row is not None)


def _dialled(patient: Patient, found: Probe) -> Probe:
    """Have the running node dial, unless the probe has shown why that is in vain."""
    from p2pmed.discovery.diagnosis import Port

    # A slow line outlasts the probe, and only the node's dial waits long enough.
    may_answer = found.port is Port.OPEN or (found.port is Port.SILENT and not found.on_our_lan)
    if patient.status is None or found.handshake or not (may_answer and found.routed):
        return found
    result = call_node(patient.parsed, "general.attempt", {"address": found.address})
    has_answered = result.get("cause") in ("stalls", "turned away")
    is_silent = result["why"] in ("timeout", "unreachable") and not has_answered
    return _with_dial(found if is_silent else replace(found, port=Port.OPEN), result)


def _with_dial(found: Probe, result: Mapping[str, Any]) -> Probe:
    from p2pmed.discovery.diagnosis import Cause

    cause = Cause(result["cause"]) if result.get("cause") else None
    return replace(found, handshake=result["why"], cause=cause)
