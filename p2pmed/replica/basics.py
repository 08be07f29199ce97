"""What nearly every part of a node needs: who the node is, what it stores, and its peers.

Rule: no part that serves peers or villages is here. A part names each of those in its constructor.
"""

from __future__ import annotations

from collections.abc import Mapping

from p2pmed.kinds.registry import Registry
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.replica.county_sync.anchors.anchor_tracker import AnchorWatch
from p2pmed.replica.network.authentication import CredentialVerifier
from p2pmed.replica.ordering.ledgers import Ledgers
from p2pmed.replica.transfer.chains import LedgerChains
from p2pmed.values import Value


class NodeBasics(Value, kw_only=True):
    """None of these is replaced while a node runs, so a part may keep them."""

    me: bytes
    network: bytes
    registry: Registry
    logs: AuthorLogs
    chains: LedgerChains
    ledgers: Ledgers
    """Its ``home`` and ``overlay`` are replaced: ask for them each time."""
    watches: Mapping[bytes, AnchorWatch]
    """By county ledger that is carried here."""
    links: Mapping[bytes, tuple[bytes, ...]]
    """Connected peers, with their credential chains."""
    trust: CredentialVerifier
