"""Everything that travels between nodes: one union, told apart by integer tags.

Tags: 1 to 19 and 60 to 63 gossip, 20 to 29 chains and anchors, 30 to 39 founding, 40 consensus, 41
and 42 branches, 43 and 44 loose keys, 50 to 59 overlay, 64 to 66 urgent entries, 67 to 69
comparisons, 70 to 79 snapshots, 80 to 89 attachments.
"""

from __future__ import annotations

from typing import Final, TypeAlias

from p2pmed.gossip.messages import GossipMessage
from p2pmed.gossip.overlay_messages import OverlayMessage
from p2pmed.node.core.anchor_proofs import AnchorMessage
from p2pmed.node.core.branches import BranchAsk, BranchEntries
from p2pmed.node.core.comparing import CompareMessage
from p2pmed.node.core.extracts import ExtractMessage
from p2pmed.node.core.missing_keys import LooseAsk, LooseKeys
from p2pmed.node.core.own_part import OwnPartMessage
from p2pmed.node.core.urgent import UrgentMessage
from p2pmed.sync.attachments.messages import AttachmentMessage
from p2pmed.sync.chains import ChainMessage
from p2pmed.sync.founding import FormationMessage
from p2pmed.sync.snapshots import SnapshotMessage
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes32, Count, Wire


class ConsensusFrame(Wire, tag=40):
    """A message of an engine, opaque here; engines of two epochs never hear each other."""

    ledger: Bytes32
    epoch: Count
    message: bytes


NodeMessage: TypeAlias = (
    GossipMessage
    | OverlayMessage
    | ChainMessage
    | OwnPartMessage
    | AnchorMessage
    | ExtractMessage
    | FormationMessage
    | ConsensusFrame
    | BranchAsk
    | BranchEntries
    | LooseAsk
    | LooseKeys
    | AttachmentMessage
    | SnapshotMessage
    | UrgentMessage
    | CompareMessage
)

_MESSAGES: Final = codec.Tagged[NodeMessage](NodeMessage)


def decode_message(raw: bytes) -> NodeMessage:
    """The message that ``raw`` spells. Raises ``DecodeError``."""
    return _MESSAGES.decode(raw)
