"""What a stopped node's disk says of it: its ``status``, without waking it.

Rule: read only, beside whoever has the home open, and without any key; rows are checked only where
the next opening would check them. So it costs no passphrase and does not count as a run. Who is
connected, and what is provisional, nobody can say of a node that rests.
"""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

from p2pmed.aio.clock import SystemClock
from p2pmed.app.health.observations import as_json, county_places, observe
from p2pmed.identity.credentials import open_credential
from p2pmed.identity.manifest import Manifest, open_manifest
from p2pmed.identity.roles import Role
from p2pmed.ledger import lthash
from p2pmed.ledger.author_log import AuthorLogRow
from p2pmed.ledger.epochs import Epochs
from p2pmed.ledger.execution import ordered_log_tip
from p2pmed.ledger.genesis import FoundingProof
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.stored_blocks import STATE_SUM, DurableState, carried_height
from p2pmed.ledger.transaction import LogKey
from p2pmed.mesh.discrepancies import discrepancy_id, is_discrepancy_decided, open_discrepancies
from p2pmed.mesh.membership import member
from p2pmed.node.home.config import read_config
from p2pmed.node.home.earlier_logs import former_logs
from p2pmed.node.home.kinds import has_medicine
from p2pmed.node.home.last_backup import backed_up, with_machine
from p2pmed.node.home.recovery_words import were_words_shown
from p2pmed.node.home.setup import read_chain
from p2pmed.replica.county_sync.anchors.anchor_tracker import COUNTY_ROLES
from p2pmed.replica.county_sync.anchors.rounds import county_alarms
from p2pmed.replica.county_sync.sync_times import Received, received_on
from p2pmed.replica.identity import MUTED
from p2pmed.replica.maintenance.findings import NodeFinding, facts_on_disk, judge, village_limit
from p2pmed.replica.membership.evidence import kept_evidence
from p2pmed.replica.ordering.block_time import TrustedTime
from p2pmed.replica.ordering.ledgers import HOME
from p2pmed.replica.ordering.local_ledger import LEDGER_FORKED, PLACING
from p2pmed.replica.transfer.chains import FORKED, LedgerChains
from p2pmed.replica.transfer.state_installer import is_placing
from p2pmed.storage.home import HomeFile, damaged_at_rest, look_into, read_home
from p2pmed.values import replace
from p2pmed.wire import codec
from p2pmed.world import Disk, Space, rows_under

_NO_CONSENSUS = {"consensus": None, "has_quorum": False, "is_leader": False, "waiting_calls": 0}
_NO_SESSION = {
    "locked": True,
    "staff": None,
    "person": None,
    "locks_in_s": None,
    "memory_locked": None,
    "why": "the node is not running",
}


def status_at_rest(folder: Path) -> dict[str, Any]:
    """As ``Node.status`` of the home ``folder``, which no node runs.

    Blocking. Raises ``ConfigError`` (no home, not enrolled, a wrong setting: with it the node would
    not start), ``StorageError``.
    """
    config = read_config(read_home(folder, HomeFile.CONFIG))
    manifest, network = open_manifest(read_home(folder, HomeFile.MANIFEST))
    device = open_credential(read_chain(folder)[-1], network_id=network).subject
    with look_into(folder) as (disk, incarnation, restored):
        author_logs = dict(_author_logs(disk))
        ledger = disk.get(Space.META, HOME)
        state = DurableState(disk, ledger or b"")
        ordered = {
            log_key: ordered_log_tip(state, log_key)[0] if ledger else 0 for log_key in author_logs
        }
        known = member(state, device)
        disputes = {(row.first, row.second) for row in open_discrepancies(state)}
        disputes |= {
            (first, second)
            for first, second, _ in county_alarms(disk)
            if not is_discrepancy_decided(state, discrepancy_id(first, second))
        }
        own = LogKey(device, incarnation)
        status: dict[str, Any] = {
            "running": False,
            "device": device.hex(),
            "network": network.hex(),
            "practice": manifest.is_practice,
            "port": 0,
            "peers": 0,
            "logs": len(author_logs),
            "entries": sum(author_logs.values()),
            "catching_up": "",
            "urgent": [],
            "own_next": author_logs.get(own, 0),
            "pending": sum(max(0, end - ordered[log_key]) for log_key, end in author_logs.items()),
            **_home(disk, ledger, device),
            "muted": restored or disk.get(Space.META, MUTED) is not None,
            "former_logs": former_logs(
                state, own, author_logs.get, lambda log_key: ordered.get(log_key, 0)
            ),
            "revoked": known is not None and known.revoked,
            **_NO_CONSENSUS,
            "ledgers": {
                name.hex(): carried_height(disk, name)
                for name, _ in rows_under(disk, Space.LEDGER, b"")
            },
            "discovery": "off",
            "received_ms": _received_ms(disk),
            "unanchored_ms": None,
            "discrepancies": len(disputes),
            "evidence": kept_evidence(disk),
            "recoverable": were_words_shown(folder, device),
            "backed_up": backed_up(folder),
            "session": dict(_NO_SESSION),
        }
        found = _findings(folder, disk, manifest, config.mesh.villages_max, status)
        status["findings"] = [each.as_dict() for each in found]
        return status | _places(folder, disk, state, network)


def _findings(
    folder: Path, disk: Disk, manifest: Manifest, villages_max: int, status: dict[str, Any]
) -> list[NodeFinding]:
    network, chain = bytes.fromhex(status["network"]), read_chain(folder)
    credential = open_credential(chain[-1], network_id=network)
    limit: tuple[NodeFinding, ...] = ()
    if not COUNTY_ROLES.isdisjoint(credential.roles):
        limit = tuple(village_limit(_chains(disk, credential.subject).villages, villages_max, []))
    now_ms, ledger = SystemClock().wall_ms(), disk.get(Space.META, HOME)
    facts = facts_on_disk(disk, now_ms=now_ms, network=network, chain=chain, home=ledger)
    rows = max(facts.damage.rows, len(damaged_at_rest(folder)) - facts.damage.lasting)
    facts = replace(
        facts,
        network_ms=manifest.created_ms,
        damage=replace(facts.damage, rows=rows),
        restored=facts.restored or status["muted"],
        recoverable=status["recoverable"] or not has_medicine(folder),
        has_medicine=has_medicine(folder),
        reported=limit,
        muted=status["muted"] and (ledger is None or status["seat"] is not None),
        **{name: status[name] for name in ("revoked", "halted", "discrepancies")},
    )
    return judge(with_machine(facts, folder, practice=manifest.is_practice))


def _places(folder: Path, disk: Disk, state: DurableState, network: bytes) -> dict[str, Any]:
    """What a county adds to its status."""
    own = open_credential(read_chain(folder)[-1], network_id=network)
    if Role.COUNTY not in own.roles or not has_medicine(folder):
        return {}
    devices = observe(state, AuthorLogs(disk, network), disk, own.subject)
    rows = county_places(devices, disk, state, own.place, TrustedTime(SystemClock(), disk))
    return {"places": as_json(rows)} if rows else {}


def _home(disk: Disk, ledger: bytes | None, device: bytes) -> dict[str, Any]:
    """The home ledger, as far as it is executed."""
    raw = disk.get(Space.LEDGER, ledger) if ledger else None
    if ledger is None or raw is None:
        names = ("ledger", "ledger_name", "engine", "seat", "state_root")
        return {**dict.fromkeys(names), "height": 0, "halted": ""}
    genesis = codec.decode(raw, FoundingProof).genesis
    total = disk.get(Space.META, STATE_SUM + ledger) or lthash.to_bytes(lthash.EMPTY) + bytes(8)
    height = int.from_bytes(total[-8:], "big")
    forked = disk.get(Space.LOCAL, FORKED + ledger) is not None
    earlier = _chains(disk, device).restarted_from(ledger) if genesis.predecessor else {}
    return {
        "ledger": ledger.hex(),
        "ledger_name": genesis.name,
        "engine": genesis.engine,
        "seat": Epochs(disk, genesis.epoch()).at(height + 1).index_of(device),
        "height": height + sum(earlier.values()),
        "state_root": lthash.state_root(lthash.from_bytes(total[:-8])).hex(),
        "halted": LEDGER_FORKED if forked else PLACING if is_placing(disk) else "",
    }


def _chains(disk: Disk, device: bytes) -> LedgerChains:
    """Only to be read: it could check nothing."""
    return LedgerChains(disk=disk, network=b"", open_chain=lambda _: b"", me=device)


def _received_ms(disk: Disk) -> int | None:
    return (received_on(disk) or Received()).time or None


def _author_logs(disk: Disk) -> Iterator[tuple[LogKey, int]]:
    """Author logs and their next seqs."""
    for key, raw in rows_under(disk, Space.LANE, b""):
        yield LogKey.from_bytes(key), codec.decode(raw, AuthorLogRow).next_seq
