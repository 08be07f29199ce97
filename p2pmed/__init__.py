"""Village clinics form mesh ledgers on a LAN without internet, and sync with the county later.

>>> import p2pmed
>>> from p2pmed.medical import ClinicVisit, Measurements
>>> async def record_fever(patient: bytes) -> None:
...     async with p2pmed.open_node("clinic-a", passphrase="...") as node:
...         visit = ClinicVisit(complaints=("Fever",), measurements=Measurements(temperature=38.6))
...         saved = await node.visits.save(patient, visit)
...         await saved.receipt.final(timeout=5)

Heavy packages load when a node opens, not here.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from p2pmed import _bundle  # noqa: F401 (it names the applications that ship with p2pmed)
from p2pmed.errors import (
    Closed,
    CommandFailed,
    ConfigError,
    Conflict,
    CredentialError,
    DecodeError,
    Denied,
    DiskFull,
    Failed,
    InUse,
    Invalid,
    InvalidArgument,
    InvalidTransaction,
    LocalProtocolError,
    Locked,
    NotFound,
    OutOfReach,
    P2pmedError,
    RemoteProtocolError,
    StorageError,
    Unavailable,
)
from p2pmed.exports import lazy_exports

if TYPE_CHECKING:
    from p2pmed._bundle import Application, Node, NodeThread, connect, join, open_node
    from p2pmed.app.provisioning.kits.first_start import start_from_kit
    from p2pmed.app.provisioning.laptops.pairing_client import Pairing, pair
    from p2pmed.app.web.server import mount
    from p2pmed.functions.json_schemas import json_schema
    from p2pmed.functions.json_values import from_json, to_json
    from p2pmed.functions.notes import RequestNotes
    from p2pmed.functions.receipts import FinalPlace, Receipt
    from p2pmed.functions.roles import StaffRole
    from p2pmed.identity.persons import PersonKeys
    from p2pmed.ledger.state import View
    from p2pmed.mesh.machines.history import Compacted
    from p2pmed.mesh.machines.results import Answer, Outcome, Overturned, RowConflict, RowVersion
    from p2pmed.mesh.own_machine import Change, Lease, LeaseLost, Machine, Rows, command
    from p2pmed.node.admin.mesh_answers import Holding
    from p2pmed.node.admin.meshes import MeshEngine
    from p2pmed.node.home.config import Config
    from p2pmed.node.home.setup import answer_request, create_network, enrol, init_home
    from p2pmed.node.joining.invitations import invite
    from p2pmed.node.joining.issuing_keys import create_issuing_key
    from p2pmed.node.maps.results import MapChange, MapConflict, MapPage
    from p2pmed.node.maps.shared_map import SharedMap
    from p2pmed.node.node import Happening
    from p2pmed.node.status.neighbours import Neighbour, PeerBehind, PeerDown, PeerEqual, PeerUp
    from p2pmed.node.status.node_status import Status
    from p2pmed.node.status.status_types import (
        MeshDevice,
        MeshLearner,
        MeshMotion,
        MeshProgram,
        MeshSeat,
        MeshStatus,
        MeshWait,
        NamedLedger,
        OpenDiscrepancy,
    )
    from p2pmed.node.status.sync_status import SyncStatus
    from p2pmed.node.topics.files import Files
    from p2pmed.node.topics.live_topic import LiveTopic
    from p2pmed.node.topics.message import Message
    from p2pmed.node.topics.peer_questions import PeerQuestion
    from p2pmed.node.topics.topic import Topic
    from p2pmed.replica.events import Alarm, Draft
    from p2pmed.replica.membership.mesh_founding import MeshPolicy
    from p2pmed.wire.codec import Wire

try:  # written when the package is built or installed
    from p2pmed._version import __version__ as __version__
except ImportError:
    __version__ = "0+source"

__all__ = [
    "Alarm",
    "Answer",
    "Application",
    "Change",
    "Closed",
    "CommandFailed",
    "Compacted",
    "Config",
    "ConfigError",
    "Conflict",
    "CredentialError",
    "DecodeError",
    "Denied",
    "DiskFull",
    "Draft",
    "Failed",
    "Files",
    "FinalPlace",
    "Happening",
    "Holding",
    "InUse",
    "Invalid",
    "InvalidArgument",
    "InvalidTransaction",
    "Lease",
    "LeaseLost",
    "LiveTopic",
    "LocalProtocolError",
    "Locked",
    "Machine",
    "MapChange",
    "MapConflict",
    "MapPage",
    "MeshDevice",
    "MeshEngine",
    "MeshLearner",
    "MeshMotion",
    "MeshPolicy",
    "MeshProgram",
    "MeshSeat",
    "MeshStatus",
    "MeshWait",
    "Message",
    "NamedLedger",
    "Neighbour",
    "Node",
    "NodeThread",
    "NotFound",
    "OpenDiscrepancy",
    "OutOfReach",
    "Outcome",
    "Overturned",
    "P2pmedError",
    "Pairing",
    "PeerBehind",
    "PeerDown",
    "PeerEqual",
    "PeerQuestion",
    "PeerUp",
    "PersonKeys",
    "Receipt",
    "RemoteProtocolError",
    "RequestNotes",
    "RowConflict",
    "RowVersion",
    "Rows",
    "SharedMap",
    "StaffRole",
    "Status",
    "StorageError",
    "SyncStatus",
    "Topic",
    "Unavailable",
    "View",
    "Wire",
    "answer_request",
    "command",
    "connect",
    "create_issuing_key",
    "create_network",
    "enrol",
    "from_json",
    "init_home",
    "invite",
    "join",
    "json_schema",
    "mount",
    "open_node",
    "pair",
    "start_from_kit",
    "to_json",
]

if not TYPE_CHECKING:  # or type checkers would accept every misspelt name
    __getattr__ = lazy_exports(
        globals(),
        Application="p2pmed.node.application",
        Node="p2pmed.node.node",
        NodeThread="p2pmed.node.joining.node_thread",
        connect="p2pmed.node.lifecycle.connection",
        join="p2pmed.node.joining.join",
        open_node="p2pmed.node.node",
    )


def __dir__() -> list[str]:
    return sorted(__all__)
