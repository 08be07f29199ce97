"""The messages by which a village gets single entries from its county (``spec/copies.md``, 4).

The county first sends ids, and the village asks for the entries that it does not hold. So any
validator can serve it from any position, and nothing travels twice.
"""

from __future__ import annotations

from typing import Annotated, Final

import msgspec

from p2pmed.limits import ENTRY_BYTES_MAX
from p2pmed.mesh.copies import TAKEN_MAX
from p2pmed.mesh.extracts import Addressed
from p2pmed.wire.codec import Bytes16, Bytes32, NonNegativeInt, Wire

BY_NEED: Final = 6
"""The channel version from which on these messages may travel."""
NEIGHBOURS_LIST: Final = 7
"""The channel version from which on a village answers ``ListRequest`` too."""
FROM_NEIGHBOUR: Final = b"neighbour"
"""The note with which a take names a copy that no county has listed."""
BYTES_AT_ONCE: Final = 32 * 1024
"""Entries are added to a message while they are fewer bytes: at 40 kbit/s, what is awaited then
waits seven seconds for a backlog."""
LOGS_MAX: Final = 1_024


class ExtractsFrom(Wire):
    """The first number of a list or an accounts log that the asker lacks."""

    author: Bytes32
    incarnation: Bytes16
    number: NonNegativeInt


class ListRequest(Wire, tag=93):
    """Name the next entries for my place, as soon as there are any; of other lists, the first."""

    known: Annotated[tuple[ExtractsFrom, ...], msgspec.Meta(max_length=LOGS_MAX)]


class Listing(Wire, tag=94):
    """The entries of one list from ``start`` up to ``end``, without any that were deleted."""

    start: ExtractsFrom
    end: NonNegativeInt
    entries: Annotated[tuple[Addressed, ...], msgspec.Meta(max_length=TAKEN_MAX)]


class CopyRequest(Wire, tag=95):
    """Send these entries."""

    ids: Annotated[tuple[Bytes32, ...], msgspec.Meta(min_length=1, max_length=TAKEN_MAX)]


class CopiedEntries(Wire, tag=96):
    """The first of them that are here; none if none is."""

    entries: Annotated[
        tuple[Annotated[bytes, msgspec.Meta(min_length=1, max_length=ENTRY_BYTES_MAX)], ...],
        msgspec.Meta(max_length=TAKEN_MAX),
    ]
