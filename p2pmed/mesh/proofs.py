"""Self-contained proofs that a ledger ordered a transaction: ``spec/proof.md``."""

from __future__ import annotations

from typing import Annotated, Final

import msgspec

from p2pmed.consensus.interface import Header
from p2pmed.identity.credentials import CREDENTIAL_BYTES_MAX
from p2pmed.ledger.genesis import FoundingProof
from p2pmed.ledger.light import Handover, LightBlock, Placed
from p2pmed.limits import CREDENTIAL_CHAIN_MAX, ENTRY_BYTES_MAX
from p2pmed.wire.codec import Wire

HANDOVERS_MAX: Final = 4_096
HEADERS_MAX: Final = 65_536
"""From a record's block up to the one that an anchor names."""

Chain = Annotated[
    tuple[Annotated[bytes, msgspec.Meta(max_length=CREDENTIAL_BYTES_MAX)], ...],
    msgspec.Meta(min_length=1, max_length=CREDENTIAL_CHAIN_MAX),
]
"""Credentials, the one issued by a root first."""


class Ordered(Wire):
    """That a ledger ordered a transaction, and what came of it."""

    founding: FoundingProof
    handovers: Annotated[tuple[Handover, ...], msgspec.Meta(max_length=HANDOVERS_MAX)]
    """From the first epoch to that of ``block``, in order."""
    block: LightBlock
    placed: Placed
    entry: Annotated[bytes, msgspec.Meta(max_length=ENTRY_BYTES_MAX)]
    """The transaction as it was signed."""
    chain: Chain
    """Its author's credentials."""


class Anchored(Wire):
    """That a county's ledger vouches for the block: an anchor at or above it."""

    headers: Annotated[tuple[Header, ...], msgspec.Meta(max_length=HEADERS_MAX)]
    """Of the record's ledger, above the record's block, up to the one that the anchor names."""
    anchor: Ordered
