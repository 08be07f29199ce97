"""What a peer may ask of a node beside gossip, before any of it is read, hashed or verified.

Gossip has its own budget (``gossip/admission.py``, whose units these are). Here is a second one for
all else, because eighty bytes can ask for ten milliseconds of work.

Rule: over budget a question is forgotten, and whoever asked asks again or somebody else. Answers
are free: they count only where something was asked. Votes are free too: engines bound them, and
only seats are heard. Each type of message is in one of the three tables; a test looks.
"""

from __future__ import annotations

from typing import Any, Final

from p2pmed.node.core.anchor_proofs import AnchorAsk, AnchorProofs
from p2pmed.node.core.branches import BranchAsk, BranchEntries
from p2pmed.node.core.comparing import Compare, Compared, CompareGive
from p2pmed.node.core.extracts import ExtractAsk, Extracts
from p2pmed.node.core.messages import ConsensusFrame
from p2pmed.node.core.missing_keys import LooseAsk, LooseKeys
from p2pmed.node.core.own_part import OnlyPlace, OnlyPlaceHeard
from p2pmed.node.core.urgent import UrgentAsk, UrgentEntry, UrgentNames
from p2pmed.sync.attachments import messages as attached
from p2pmed.sync.chains import ChainAsk, ChainBlocks
from p2pmed.sync.founding import GenesisConsent, GenesisDone, GenesisOffer, GenesisWithdraw
from p2pmed.sync.snapshots import (
    Bodies,
    BodyAsk,
    KeepAsk,
    Kept,
    OrderAsk,
    Orders,
    Outline,
    OutlineAsk,
    PartAsk,
    PartRows,
)

PRICES: Final[dict[type[Any], int]] = {
    # Read, packed and hashed: 8,000 rows, one part, a page of blocks, a batch of entries.
    OutlineAsk: 512,
    PartAsk: 64,
    OrderAsk: 256,
    BodyAsk: 64,
    KeepAsk: 64,
    ChainAsk: 64,
    BranchAsk: 64,
    LooseAsk: 64,
    AnchorAsk: 256,
    ExtractAsk: 64,
    OnlyPlace: 1_024,
    # The whole set of ids is summed up, or 256 of them looked for.
    Compare: 1_024,
    CompareGive: 64,
    # All names of files are sorted; or some noted on the disk, and copies thought over.
    attached.AskShelf: 256,
    attached.ShelfHead: 128,
    attached.AskKeep: 16,
    # Signatures are checked at once.
    GenesisOffer: 128,
    GenesisConsent: 64,
    GenesisDone: 256,
    GenesisWithdraw: 64,
    UrgentNames: 32,
    UrgentAsk: 32,
    UrgentEntry: 32,
    AnchorProofs: 64,
    Extracts: 64,
}

FREE: Final = frozenset(
    {
        *(ConsensusFrame, ChainBlocks, BranchEntries, LooseKeys, Compared, OnlyPlaceHeard),
        *(Outline, PartRows, Orders, Bodies, Kept),
        *(attached.ShelfPage, attached.AskBytes, attached.FileBytes, attached.Keep),
    }
)
"""Answers, votes, and bytes of files, of which few are read for a peer at once."""


def price(message: Any) -> int:
    """Units that ``message`` costs its sender; 0 also for gossip, which counts by itself."""
    return PRICES.get(type(message), 0)
