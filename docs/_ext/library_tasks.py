"""The order of the library's reference: which calls and classes belong to which task."""

from __future__ import annotations

from pkgutil import resolve_name
from typing import Any

import p2pmed
from p2pmed.node.functions import all_functions

EVERYDAY_CALLS = {
    "start a node": ("invite", "join", "node.ended"),
    "patients and visits": (
        "node.patients.register",
        "node.search.find_people",
        "node.charts.show",
        "node.charts.find",
        "node.visits.save",
        "node.visits.read",
        "node.visits.amend",
        "node.medicines.add_allergy",
        "node.patients.changes",
    ),
    "share and sync records": (
        "node.facility.new_admission",
        "node.consent.grant",
        "node.referrals.send",
        "receipt.final",
        "node.sync.anchored",
    ),
    "serve requests": ("node.sessions.sign_in", "node.request", "to_json", "from_json"),
    "share your own data": ("node.map", "node.topic", "node.machine"),
}
"""These are shown in full, each under the name by which a program calls it."""

NAMES_BY_TASK = {
    "Run a node": ("Node", "open_node", "connect", "NodeThread", "Config", "mount"),
    "Follow a write": ("Receipt", "FinalPlace", "RequestNotes", "Happening"),
    "Handle errors": (
        *("P2pmedError", "Invalid", "InvalidArgument", "InvalidTransaction", "ConfigError"),
        *("NotFound", "Conflict", "InUse", "Denied", "Locked", "CredentialError"),
        *("Unavailable", "OutOfReach", "StorageError", "DiskFull", "Closed", "Failed"),
        *("LocalProtocolError", "RemoteProtocolError", "DecodeError"),
    ),
    "Use maps, topics and files": (
        *("SharedMap", "MapPage", "MapChange", "MapConflict"),
        *("Topic", "LiveTopic", "Message", "PeerQuestion", "Files"),
    ),
    "Write a state machine": (
        *("Machine", "command", "CommandFailed", "Rows", "Change", "Compacted", "Answer"),
        *("Lease", "LeaseLost", "Overturned", "Outcome", "RowConflict", "RowVersion"),
    ),
    "Watch peers and status": (
        *("Status", "SyncStatus", "Alarm", "OpenDiscrepancy"),
        *("Neighbour", "PeerUp", "PeerDown", "PeerBehind", "PeerEqual"),
        *("MeshStatus", "MeshSeat", "MeshLearner", "MeshDevice", "MeshMotion", "MeshProgram"),
        *("MeshWait", "NamedLedger"),
    ),
    "Enrol devices without an invitation": (
        *("create_network", "init_home", "answer_request", "enrol", "create_issuing_key"),
        *("pair", "Pairing", "start_from_kit", "MeshPolicy", "MeshEngine", "Holding"),
    ),
    "Extend a node": (
        *("Application", "Draft", "Wire", "View", "StaffRole", "PersonKeys", "json_schema"),
    ),
}
"""Exports of ``p2pmed``. One that is not named here is listed after these."""

CLASSES = {
    "node": "p2pmed:Node",
    "receipt": "p2pmed:Receipt",
    "node.sessions": "p2pmed.node.sessions:Sessions",
    "node.sync": "p2pmed.node.status.sync_status:Sync",
}
"""The objects of ``EVERYDAY_CALLS`` that are not the service of a function."""


def everyday_function(name: str) -> Any:
    """The function or method behind a name of ``EVERYDAY_CALLS``."""
    owner, _, member = name.rpartition(".")
    if not owner:
        return getattr(p2pmed, member)
    if owner in CLASSES:
        return getattr(resolve_name(CLASSES[owner]), member)
    attribute = owner.removeprefix("node.")
    [function] = (each for each in all_functions() if attribute in each.attributes)
    return getattr(function.load(), member)
