"""``map.write``: the transaction that changes keys of a shared map.

It is unordered, so it counts as soon as it is stored. Executing it merges each write into its
key's row, which then has all that a later write needs: the transaction itself may expire.
"""

from enum import IntEnum
from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds.concerns import CONCERNS_LOCAL
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Kind
from p2pmed.kinds.traits import EffectOnReads, NotSealed
from p2pmed.ledger.state import View
from p2pmed.wire.codec import Bytes16, NonNegativeInt, Text, Wire

SINCE: Final = 14
NAME_CHARS_MAX: Final = 128
KEY_BYTES_MAX: Final = 128
VALUE_BYTES_MAX: Final = 16 * 1024
FIELDS_MAX: Final = 256
"""An object with more fields is merged as one value."""
GROUP_WRITES_MAX: Final = 256
WRITER_BYTES: Final = 8
SEEN_MAX: Final = 512
"""The most writers in a write's version vector; each restore makes a device a new writer."""

Writer = Annotated[bytes, msgspec.Meta(min_length=WRITER_BYTES, max_length=WRITER_BYTES)]
_Log = Annotated[bytes, msgspec.Meta(min_length=48, max_length=48)]


class Owner(Wire):
    """The village, or the county, whose maps a write belongs to."""

    place: Text
    is_county: bool


class Scope(IntEnum):
    """How much of a key a write replaces."""

    VALUE = 0
    """The whole value is deleted, or replaced by one that is not split into fields."""
    ALL_FIELDS = 1
    """The whole value is replaced by an object whose fields merge one by one."""
    SOME_FIELDS = 2
    """Only the fields that the write names."""


class KeyWrite(Wire):
    """One write of one key."""

    key: Annotated[str, msgspec.Meta(max_length=KEY_BYTES_MAX)]
    value: Annotated[bytes, msgspec.Meta(max_length=VALUE_BYTES_MAX)]
    """The whole value after the write, as JSON; empty for a deletion."""
    scope: Scope
    changed: Annotated[tuple[bytes, ...], msgspec.Meta(max_length=FIELDS_MAX)]
    """The changed fields' names, in UTF-8: as text they would be normalised, unlike ``value``."""
    seen: Annotated[tuple[tuple[Writer, NonNegativeInt], ...], msgspec.Meta(max_length=SEEN_MAX)]
    """Each other writer's last write of this key that the author had."""


class MapWrites(Wire):
    """``map.write``: writes of one map that waited together at their author, in their order."""

    owner: Owner
    name: Annotated[str, msgspec.Meta(min_length=1, max_length=NAME_CHARS_MAX)]
    writes: Annotated[tuple[KeyWrite, ...], msgspec.Meta(min_length=1, max_length=GROUP_WRITES_MAX)]


class BroughtKeys(Wire):
    """``map.brought``: keys of one map as they were in a ledger that the author has given up."""

    table: Bytes16
    logs: Annotated[tuple[tuple[_Log, NonNegativeInt], ...], msgspec.Meta(max_length=SEEN_MAX)]
    """The logs that had written to the map there, each with the seq of its last write."""
    keys: Annotated[tuple[tuple[str, bytes], ...], msgspec.Meta(max_length=GROUP_WRITES_MAX)]
    """Each key with its encoded ``KeyState``."""


def first_number(seq: int) -> int:
    """The number of the first write in the transaction at ``seq`` of its log."""
    return seq * GROUP_WRITES_MAX


def _check(act: Act[MapWrites], view: View) -> Rejection | None:
    from p2pmed.mesh.maps.execution import check_writes  # only a node with maps loads that

    return check_writes(act, view)


def _apply(act: Act[MapWrites], view: View) -> None:
    from p2pmed.mesh.maps.execution import apply_writes

    apply_writes(act, view)


MAP_WRITE: Final = Kind(
    name="map.write",
    body=MapWrites,
    check=_check,
    apply=_apply,
    ordered=False,
    prunable=True,
    since=SINCE,
    concerns=CONCERNS_LOCAL,
    changes=lambda body, state: len(body.writes) // 16,
    rules="Any member may write. A county's ledger refuses it `not_the_party` if it changes the "
    "county's own map, and its author is no county or hospital.",
    traits=(NotSealed.PUBLIC, EffectOnReads.NONE),
    title="change of shared data",
)


def _check_brought(act: Act[BroughtKeys], view: View) -> Rejection | None:
    from p2pmed.mesh.maps.brought_keys import check_brought

    return check_brought(act, view)


def _apply_brought(act: Act[BroughtKeys], view: View) -> None:
    from p2pmed.mesh.maps.brought_keys import apply_brought

    apply_brought(act, view)


MAP_BROUGHT: Final = Kind(
    name="map.brought",
    body=BroughtKeys,
    check=_check_brought,
    apply=_apply_brought,
    prunable=True,
    since=SINCE,
    concerns=CONCERNS_LOCAL,
    changes=lambda body, state: len(body.keys) // 16,
    rules="Written by a device that rewinds after its writes have expired. Refused `malformed` "
    "except in a recovered ledger that is no county's.",
    traits=(NotSealed.PUBLIC, EffectOnReads.NONE),
    title="recovery of shared data",
)

KINDS: Final[tuple[Kind[Any], ...]] = (MAP_WRITE, MAP_BROUGHT)
