"""Defects of the giver and the taker of a snapshot, as patches of real code (``planting.py``).

The village's states are small, so parts and pages are made smaller with them, and every seed lets
who missed some blocks begin with a snapshot: what is planted is the rule that each names.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from types import MappingProxyType
from typing import Any, Final

from p2pmed.ledger.parts import PartRef, pack, read_part
from p2pmed.sync.snapshots import PartRows
from p2pmed.testing.planting import Patch, Plant
from p2pmed.wire.hashing import hash_bytes


def _be(value: Any) -> Callable[[Any], Any]:
    """A constant instead of another."""
    return lambda _: value


def _nothing(_: Any) -> Any:
    return lambda *_given, **_named: None


def _yes(_: Any) -> Any:
    return lambda *_given, **_named: True


def _as_it_is(_: Any) -> Any:
    """What now stands where the part began."""

    def part(self: Any, ask: Any, *_: Any) -> PartRows:
        home = self._home()
        rows = [] if home is None else read_part(home.state.rows, ask.part.start)[0]
        return PartRows(hash=ask.part.hash, part=pack(rows))

    return part


def _unseen(original: Any) -> Any:
    """A part is taken for the one that was asked for."""

    def opened(raw: bytes, ref: Any) -> Any:
        return original(raw, PartRef(start=ref.start, hash=hash_bytes(raw)))

    return opened


_SMALL: Final = (
    Patch("p2pmed.testing.village", "EARLY_SHARE", _be(1.0)),
    Patch("p2pmed.sync.snapshots", "PARTS_A_PAGE", _be(1)),
    Patch("p2pmed.ledger.parts", "ROWS_A_PART", _be(16)),
)
_MOVING: Final = (
    Patch("p2pmed.ledger.parts:HeldState", "keep", _nothing),
    Patch("p2pmed.sync.snapshots:Giving", "_part", _as_it_is),
)
"""The state goes on under who reads it, and is given as it is by now."""

SNAPSHOTS: Final[Mapping[str, Plant]] = MappingProxyType(
    {
        "torn snapshot given": Plant(
            rule="a state stands still while a peer reads it",
            source="snapshot.md 3.4",
            promise="no honest peer is accused",
            found_within=40,
            patches=(*_SMALL, *_MOVING),
        ),
        "snapshot believed": Plant(
            rule="a state counts if its sum is the certified one",
            source="GHSA-g5xx-c4hv-9ccc",
            promise="final is true",
            found_within=40,
            patches=(
                *_SMALL,
                *_MOVING,
                Patch("p2pmed.sync.gathering", "open_part", _unseen),
                Patch("p2pmed.sync.gathering:Gathering", "_is_certified", _yes),
            ),
        ),
    }
)
