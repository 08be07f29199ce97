"""Which root each member's credentials begin with, and which roots were retired.

Rule of this file: lookups and rows only, for ``membership.py``, which opens logs, and
``retirements.py``, which ends them. Implements ``spec/identity.md``, section 10.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Annotated, Final

import msgspec

from p2pmed.errors import CredentialError
from p2pmed.identity.manifest import ROOT_KEYS_MAX
from p2pmed.identity.roots import KEPT_MAX, Top, top_of
from p2pmed.kinds.tables import Table
from p2pmed.ledger.state import Readable, View
from p2pmed.wire.codec import Bytes32, NonNegativeInt, Wire


class RetiredRow(Wire):
    """State of a retired root."""

    kept: Annotated[tuple[Bytes32, ...], msgspec.Meta(max_length=KEPT_MAX)]
    """Hashes of those of its credentials that go on."""


class VotersRow(Wire):
    """State of the roots after a retirement."""

    number: NonNegativeInt
    """Retirements so far."""
    voters: Annotated[tuple[Bytes32, ...], msgspec.Meta(max_length=ROOT_KEYS_MAX)]
    pages: tuple[Bytes32, ...]
    """Hashes of the credentials under which successors issue: no retirement ends them."""


TOPS: Final = Table("top", Top, b"tp")
"""Key: device key (32)."""
RETIRED: Final = Table("retired_root", RetiredRow, b"rr")
"""Key: root key (32)."""
VOTERS: Final = Table("root_voters", VotersRow, b"ro")
"""Key: nothing: one row, from the first retirement on."""


def is_retired(view: Readable, chain: Sequence[bytes]) -> bool:
    """Whether ``chain`` begins with a credential that ended with its root."""
    try:
        top = top_of(chain)
    except CredentialError:
        return False  # no chain at all: others say so
    row = RETIRED.get(view, top.root)
    if row is None or top.page in row.kept:
        return False
    voters = VOTERS.get(view)
    return voters is None or top.page not in voters.pages


def note_top(view: View, device: bytes, chain: Sequence[bytes]) -> None:
    """Remember where a member's chain begins."""
    try:
        TOPS.put(view, top_of(chain), device)
    except CredentialError:
        return
