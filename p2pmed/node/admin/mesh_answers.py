"""What ``node.mesh`` answers."""

from __future__ import annotations

from collections.abc import Mapping
from enum import StrEnum
from typing import Any

from p2pmed.functions.answers import Written
from p2pmed.values import Value

__all__ = [
    "Adopted",
    "Founded",
    "Held",
    "Holding",
    "HomeLedgerNow",
    "Joined",
    "MeshEngine",
    "Moved",
    "Offer",
    "Offers",
    "Recovered",
    "Resumed",
    "Villages",
]


class Holding(StrEnum):
    """Which places' transactions a device fetches: those that concern its own place, or all."""

    OWN = "own"
    """Its place's, and those that its patients and deliveries need."""
    ALL = "all"
    """Those of every place."""


class Held(Value):
    """Whose entries a device fetches."""

    now: Holding
    """What it fetches now."""
    after_restart: Holding
    """What it will fetch after a restart."""


class MeshEngine(StrEnum):
    """The consensus algorithm of a mesh: BFT or Raft."""

    BFT = "bft"
    """Some of its seats may lie."""
    RAFT = "raft"
    """None does."""


class Adopted(Value, kw_only=True):
    """A village that a county adopted."""

    name: str
    """Its key in ``node.mesh.adopted``."""
    home: str
    """The county's data folder in that village's network."""


class Founded(Value, kw_only=True):
    """A ledger that was founded."""

    ledger: bytes
    members: int
    """How many validators it has."""
    engine: MeshEngine
    """Its consensus engine."""


class HomeLedgerNow(Value):
    """The ledger in which this node lives now."""

    ledger: bytes


class Recovered(Value, kw_only=True):
    """The ledger that replaces one whose quorum was lost."""

    ledger: bytes
    founded: bool
    """Whether this device founded it; otherwise another one had."""
    others: tuple[str, ...]
    """Names of the connected devices that do not follow unasked: recover there, too."""


class Offer(Value, kw_only=True):
    """A founding that another device offered."""

    proposer: bytes
    """The key of the device that offered it."""
    name: str
    """The name that the mesh would have."""
    engine: str
    """The consensus engine."""
    members: int
    """How many validators it would have."""


class Offers(Value):
    """Those that nobody here has answered."""

    offers: tuple[Offer, ...]


class Villages(Value):
    """Ledgers that this node carries, and how far a county has executed each."""

    villages: tuple[Mapping[str, Any], ...]
    """Each has ``ledger``, ``name``, its ``height`` here, the height that a county has
    ``executed``, ``older_rules`` and ``merged_into``. A ledger of this network also has ``place``,
    ``founded`` and ``present``; one of an adopted network has ``adopted``. A county adds whether an
    anchor is ``due``, and how many entries the next block ``lacks``."""


class Resumed(Value, kw_only=True):
    """Whether a restored home votes."""

    was_muted: bool
    """Whether it was barred from voting before the call."""
    muted: bool
    """Whether it still is."""


class Joined(Written, kw_only=True):
    """The will to have a seat."""

    ledger: bytes


class Moved(Written, kw_only=True):
    """A change of the seats."""

    voices_missing: int
    """So many more seats must ask for the same."""
