"""The rows of the cold chain: published limits, thermometers, and what is held.

Rule: a hold is a row of its own for each cause. An item is held while one of them is open.
"""

from __future__ import annotations

from collections.abc import Iterator
from enum import IntEnum
from typing import Annotated, Final

import msgspec

from p2pmed.kinds.entry_ids import EntryId
from p2pmed.kinds.fields import CodeText, Gtin, Lot
from p2pmed.kinds.published_tables import PublishedTable
from p2pmed.kinds.tables import NewestWinsRow, Table
from p2pmed.ledger.state import Readable
from p2pmed.medical.supply.coldchain.excursion_rules import Running
from p2pmed.medical.supply.coldchain.heat import Warm, within, without
from p2pmed.medical.supply.coldchain.limits import LIMITS_MAX, Limit, Phase, Releaser
from p2pmed.medical.supply.coldchain.typed_temperatures import Typed
from p2pmed.medical.supply.products import Degrees
from p2pmed.values import Value
from p2pmed.wire.codec import Bytes32, OptionalId, Text, TimeMs, Wire

SERIAL: Final = r"\A[!\"%&'()*+,\-./0-9:;<=>?A-Z_a-z]{0,20}\Z"


class ColdItem(Wire):
    """What can be held: one pack, or all that a place has of a lot."""

    gtin: Gtin
    lot: Lot
    serial: Annotated[str, msgspec.Meta(pattern=SERIAL)] = ""
    """Of the one pack; empty: all of the lot at the place."""


class Stay(Wire):
    """That an item was at a place, or on its way there, between two moments."""

    item: ColdItem
    since: TimeMs
    until: TimeMs


class HoldStatus(IntEnum):
    """What was decided of a hold."""

    OPEN = 0
    RELEASED = 1
    DISCARDED = 2


class HoldRow(Wire):
    """That an item is set aside, and what ends that."""

    lot: Lot
    reason: CodeText
    place: Text
    by: Bytes32
    since: TimeMs
    releaser: Releaser
    evidence: Annotated[tuple[CodeText, ...], msgspec.Meta(max_length=8)]
    standing: HoldStatus
    decided: OptionalId


class Stage(Value):
    """That a lot may have lain at a place between two moments."""

    place: str
    since: int
    until: int


class Hold(Value, kw_only=True):
    """A hold, with its cause and its item."""

    cause: bytes
    """The transaction that holds it."""
    item: ColdItem
    place: str
    """Where a whole lot is held; empty for a pack."""
    row: HoldRow


class SensorRow(Wire):
    """The last that is known of a thermometer."""

    phase: Phase
    at: TimeMs
    degrees: Degrees
    running: tuple[Running, ...]
    ended: Annotated[str, msgspec.Meta(max_length=64)]
    """Why it is no longer read, as a code; empty while it is."""
    entry: EntryId
    typed: tuple[Typed, ...]
    """The last ones; none of a logger."""
    before: tuple[Running, ...]
    """What went on beyond limits at the first of them."""


class WarmRow(Wire):
    """How warm it was beside a thermometer, by one reading of it."""

    warm: tuple[Warm, ...]
    logged_since: TimeMs
    """From then on its logger's file says more than what people typed; 0: typed."""
    until: TimeMs


class StayRow(Wire):
    """That an item was beside a thermometer while it was warm there."""

    place: Text
    sensor: CodeText
    since: TimeMs
    until: TimeMs


class OutsideRow(Wire):
    """That a team took a lot out of the cold chain on purpose."""

    since: TimeMs
    until: TimeMs
    """What is left then is thrown away."""


class LimitsRow(NewestWinsRow):
    """The table that holds now."""

    limits: Annotated[tuple[Limit, ...], msgspec.Meta(max_length=LIMITS_MAX)]
    source: Text


HOLDS: Final = Table("cold_hold", HoldRow, b"ch")
"""Key: item (``item_key``) + the transaction that holds it (32)."""
SENSORS: Final = Table("cold_sensor", SensorRow, b"cs")
"""Key: place + 00 + name, and 00 for what its logger's file says."""
WARM: Final = Table("cold_warm", WarmRow, b"cw")
"""Key: place + 00 + name + 00 + the reading (32)."""
STAYS: Final = Table("cold_stay", StayRow, b"wt")
"""Key: item (``item_key``) + the reading (32)."""
OUTSIDE: Final = Table("cold_outside", OutsideRow, b"wo")
"""Key: item (``item_key``) + the team's name."""
LIMITS: Final = PublishedTable("cold_limits", LimitsRow, b"ct")
"""Key: empty: there is one."""


def item_key(item: ColdItem, place: str) -> bytes:
    """An item's name in keys: a pack's is the same at every place."""
    if item.serial:
        return f"{item.gtin}p{item.serial}\0".encode()
    return f"{item.gtin}l{item.lot}\0{place}\0".encode()


def sensor_key(place: str, name: str, *, logged: bool = False) -> bytes:
    """A thermometer's name in keys.

    What people type and what its logger kept are two rows, since each covers the whole time: a
    number typed at noon says nothing of the night that is in the logger's file.
    """
    return f"{place}\0{name}".encode() + b"\0" * logged


def item_holds(view: Readable, item: ColdItem, place: str) -> Iterator[tuple[bytes, HoldRow]]:
    """Every hold of exactly this item, also those that ended, by its cause."""
    yield from HOLDS.scan(view, item_key(item, place))


def known_holds(view: Readable, item: ColdItem, place: str) -> Iterator[tuple[bytes, HoldRow]]:
    """Every hold of an item, also those that ended; a pack's lot counts too."""
    yield from item_holds(view, item, place)
    if item.serial:
        yield from item_holds(view, ColdItem(gtin=item.gtin, lot=item.lot), place)


def holds_of(view: Readable, item: ColdItem, place: str) -> tuple[tuple[bytes, HoldRow], ...]:
    """The open holds of an item at a place, each with its cause; a pack's lot counts too."""
    return tuple(
        each for each in known_holds(view, item, place) if each[1].standing is HoldStatus.OPEN
    )


def lot_holds(view: Readable, item: ColdItem) -> Iterator[HoldRow]:
    """Holds of a whole lot at any place, unless it was found to be good."""
    for _, row in HOLDS.scan(view, f"{item.gtin}l{item.lot}\0".encode()):
        if row.standing is not HoldStatus.RELEASED:
            yield row


def is_discarded(view: Readable, item: ColdItem, place: str) -> bool:
    """Whether somebody found it spoilt."""
    return any(row.standing is HoldStatus.DISCARDED for _, row in known_holds(view, item, place))


def all_holds(view: Readable) -> Iterator[Hold]:
    """Every hold that is open, by item."""
    for key, row in HOLDS.scan(view):
        if row.standing is HoldStatus.OPEN:
            gtin, kind = key[:14].decode("ascii"), key[14:15]
            first, _, place = key[15:-33].partition(b"\0")
            name = first.decode("ascii")
            item = (
                ColdItem(gtin=gtin, lot=row.lot, serial=name)
                if kind == b"p"
                else ColdItem(gtin=gtin, lot=name)
            )
            yield Hold(cause=key[-32:], item=item, place=place.decode(), row=row)


def warm_times(
    view: Readable, item: ColdItem, place: str, since: int = 0, until: int = 2**62
) -> Iterator[Warm]:
    """When an item was warm at a place; a pack, at all places where it has been."""
    for reading, stay in STAYS.scan(view, item_key(item, place)):
        known = dict(WARM.scan(view, sensor_key(stay.place, stay.sensor), b"\0"))
        row = known[reading]
        logged = [(each.logged_since, each.until) for each in known.values() if each.logged_since]
        warm = within(row.warm, max(since, stay.since), min(until, stay.until))
        yield from warm if row.logged_since else without(warm, logged)


def limits_of(view: Readable) -> tuple[Limit, ...]:
    """The limits that hold now; none before an authority has published some."""
    row = LIMITS.get(view)
    return row.limits if row is not None else ()
