"""What ``Node.status`` and ``Node.discrepancies`` tell."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from p2pmed.identity.keys import short_id
from p2pmed.ledger.transaction import Entry
from p2pmed.mesh.discrepancies import discrepancy_id, is_discrepancy_decided, open_discrepancies
from p2pmed.mesh.membership import member
from p2pmed.node.home.earlier_logs import former_logs
from p2pmed.node.joining.obstacles import has_quorum
from p2pmed.node.status.progress import progress_text
from p2pmed.node.status.status_types import OpenDiscrepancy, SessionStatus
from p2pmed.replica.county_sync.anchors.rounds import AnchorRounds
from p2pmed.replica.membership.evidence import EvidencePool
from p2pmed.values import AttributeDict, asdict

if TYPE_CHECKING:
    from p2pmed.node.node import Node


class Status(AttributeDict):
    """A node's status, from ``Node.status``: a ``dict`` whose keys are also typed attributes."""

    running: bool
    """Whether the node runs."""
    device: str
    """The device's key, in hex."""
    network: str
    """The network's id, in hex."""
    practice: bool
    """Whether it is a practice clinic with invented people."""
    port: int
    """The port on which it listens for peers."""
    peers: int
    """How many are connected."""
    logs: int
    """How many devices' logs it holds."""
    entries: int
    """How many transactions those logs have."""
    catching_up: str
    """Its progress in fetching from peers, for people; empty if it has all."""
    urgent: list[dict[str, Any]]
    """The urgent transactions, each with ``id``, ``kind``, ``from`` and ``wall``."""
    own_next: int
    """How many transactions its own log has."""
    pending: int
    """Transactions that no block orders yet."""
    ledger: str | None
    """The id of its ledger, in hex; ``None`` before one is founded."""
    ledger_name: str | None
    """That ledger's name."""
    engine: str | None
    """``bft`` or ``raft``."""
    seat: int | None
    """Its place among the validators; ``None`` if it is not one."""
    muted: bool
    """Whether it was restored from a backup, and so writes records but does not vote."""
    former_logs: dict[str, int]
    """After a restore: how many of its own transactions are ``remembered``, ``regained`` and
    ``missing``."""
    revoked: bool
    """Whether this device is revoked."""
    height: int
    """How many blocks it has executed."""
    state_root: str | None
    """The hash of the ledger's state, in hex."""
    consensus: dict[str, int | str] | None
    """The engine's own figures, such as its ``leader``."""
    has_quorum: bool
    """Whether enough validators to decide answer and can vote, this node included."""
    is_leader: bool
    """Whether it leads its Raft term or BFT view."""
    waiting_calls: int
    """Calls, reads and requests for leases of state machines that are not answered yet."""
    halted: str
    """Why the ledger has stopped; empty if it runs."""
    ledgers: dict[str, int]
    """The height of each ledger that it carries, by id."""
    discovery: str
    """The state of mDNS discovery, for people."""
    received_ms: int | None
    """All that the county had for this place at this time is here; see ``node.sync``."""
    unanchored_ms: int | None
    """When this place wrote its oldest entry that is not anchored."""
    discrepancies: int
    """How many discrepancies are open."""
    evidence: int
    """How many proofs of misbehaviour it holds."""
    recoverable: bool
    """Whether a new device could read its patients if it were lost."""
    backed_up: str | None
    """When it was last backed up, in ISO 8601."""
    session: SessionStatus
    """Who is signed in."""
    findings: list[dict[str, Any]]
    """What needs attention, each with ``check``, ``code``, ``level``, ``says`` and ``do``."""
    places: list[dict[str, Any]]
    """Only in the operation ``status`` at a county: each facility, with ``place``, ``name``,
    ``state``, ``link``, ``news_ms``, ``problems``, what to ``do``, and its ``devices``."""


def discrepancies_at(node: Node) -> list[OpenDiscrepancy]:
    core = node.inner.core
    found = {
        (row.first, row.second): {
            "reason": row.reason,
            "first": row.first.hex(),
            "second": row.second.hex(),
            "told_by": "ledger",
        }
        for row in open_discrepancies(node.state())
    }
    state = node.state()
    for first, second, reason in core.component(AnchorRounds).county_alarms():
        if is_discrepancy_decided(state, discrepancy_id(first, second)):
            continue
        found.setdefault(
            (first, second),
            {
                "reason": reason,
                "first": first.hex(),
                "second": second.hex(),
                "told_by": "county",
            },
        )
    return [OpenDiscrepancy(found[key]) for key in sorted(found)]


def status_of(node: Node) -> Status:
    core = node.inner.core
    home = core.home
    logs = core.logs
    entries = sum(next_seq for _, next_seq in logs.frontier())
    pending = height = 0
    if home is not None:
        chain = home.chain
        height = chain.height + sum(core.chains.restarted_from(home.ledger).values())
        pending = sum(
            max(0, next_seq - chain.ordered_next(log_key)) for log_key, next_seq in logs.frontier()
        )
    catching_up = core.gossip.catching_up()
    consensus = dict(home.engine.status()) if home and home.engine else None
    found = {
        "running": True,
        "device": node.key.hex(),
        "network": node.network.hex(),
        "practice": node.is_practice,
        "port": node.port,
        "peers": len(core.links),
        "logs": len(logs),
        "entries": entries,
        "catching_up": progress_text(catching_up) if catching_up else "",
        "urgent": [_urgent_row(node, entry) for entry in node.urgent()],
        "own_next": logs.next_seq(core.own_log),
        "pending": pending if home else entries,
        "ledger": home.ledger.hex() if home else None,
        "ledger_name": home.founding.genesis.name if home else None,
        "engine": home.founding.genesis.engine if home else None,
        "seat": home.seat if home else None,
        "muted": core.identity.muted,
        "former_logs": former_logs(
            node.state(),
            core.own_log,
            lambda log_key: log.durable_next if (log := logs.author_log(log_key)) else None,
            lambda log_key: home.chain.ordered_next(log_key) if home else 0,
        ),
        "revoked": core.trust.is_revoked(node.key),
        "height": height,
        "state_root": home.chain.state_root.hex() if home else None,
        "consensus": consensus,
        "has_quorum": has_quorum(node),
        "is_leader": bool(home and consensus and consensus.get("leader") == home.seat),
        "waiting_calls": sum(each.under_way for each in node.call_queues.values()),
        "halted": node.inner.halted or home.halted if home else "",
        "ledgers": {name.hex(): height for name, height in core.chains.heads()},
        "discovery": node.inner.shell.discovery_status,
        **asdict(node.sync.now()),
        "discrepancies": len(node.discrepancies()),
        "evidence": len(core.component(EvidencePool)),
        "recoverable": node.sessions._recoverable,
        "backed_up": node.sessions._backed_up,
        "session": SessionStatus(node.sessions._status()),
        "findings": [each.as_dict() for each in node.findings.now()],
    }
    return Status(found)


def _urgent_row(node: Node, entry: Entry) -> dict[str, Any]:
    author = member(node.state(), entry.author)
    return {
        "id": entry.id.hex(),
        "kind": entry.kind,
        "from": author.name if author else short_id(entry.author),
        "wall": entry.envelope.wall,
    }
