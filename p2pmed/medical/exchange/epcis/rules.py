"""What EPCIS leaves in the ledger: events as they were captured, and whose a location number is.

Rule: an event is what somebody saw, so it is kept whatever the ledger thinks of its packs. What it
moves is written beside it as the ledger's own transactions, which the event names. All members can
read events; nothing of a patient belongs in one.
"""

from __future__ import annotations

import zlib
from collections.abc import Iterator
from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds.concerns import CONCERNS_INVOLVED
from p2pmed.kinds.declarations import Family
from p2pmed.kinds.entry_ids import EntryId
from p2pmed.kinds.fields import FieldFault, gtin_check_digit
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Kind
from p2pmed.kinds.tables import Table
from p2pmed.kinds.traits import NotSealed
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.supply.drugs import shares_shelf
from p2pmed.mesh.membership import member
from p2pmed.wire.codec import TimeMs, Wire

EVENT_BYTES_MAX: Final = 1024 * 1024
"""Of an event in JSON: some 15,000 packs."""
PACKED_BYTES_MAX: Final = 64 * 1024
ACTS_MAX: Final = 800
"""That one event names: with it they fit one transaction of the ledger."""


class Captured(Wire):
    """``epcis.capture``: somebody saw this; or says this of places and products."""

    event: Annotated[bytes, msgspec.Meta(min_length=1, max_length=PACKED_BYTES_MAX)]
    """JSON with its own context, compressed (``packed``)."""
    acts: Annotated[tuple[EntryId, ...], msgspec.Meta(max_length=ACTS_MAX)] = ()
    """The ledger's transactions that say the same."""


class Location(Wire):
    """``epcis.location``: the author stands at the place of this number."""

    gln: Annotated[str, msgspec.Meta(pattern=r"\A[0-9]{13}\Z")]
    """GS1's Global Location Number."""

    def __post_init__(self) -> None:
        digits = len(self.gln) == 13 and self.gln.isascii() and self.gln.isdigit()
        if not digits or gtin_check_digit(f"0{self.gln[:12]}") != self.gln[12:]:
            raise FieldFault.of("gln", "not 13 digits with a right check digit")


class _Captured(Wire):
    written: TimeMs


class _GlnRow(Wire):
    gln: str


CAPTURED: Final = Table("epcis_event", _Captured, b"eh")
"""Key: id of the transaction (32)."""
_DEVICES: Final = Table("gln_device", _GlnRow, b"gn")
"""Key: GLN (13) + device (32)."""
_LOCATIONS: Final = Table("device_gln", _GlnRow, b"gd")
"""Key: device (32)."""
_transaction: Final = Family(since=5)


def packed(event: bytes) -> bytes:
    """JSON as the ledger keeps it."""
    return zlib.compress(event, 9)


def unpacked(raw: bytes) -> bytes:
    """The JSON again; empty if it is none, or longer than it may be."""
    reader = zlib.decompressobj()
    try:
        event = reader.decompress(raw, EVENT_BYTES_MAX)
    except zlib.error:
        return b""
    return event if reader.eof and not reader.unused_data else b""


def location_of(view: Readable, device: bytes) -> str:
    """The location number at which a device stands; empty if it said none."""
    row = _LOCATIONS.get(view, device)
    return row.gln if row else ""


def devices_at(view: Readable, gln: str) -> Iterator[bytes]:
    """Members that stand at a location number."""
    for device, _ in _DEVICES.scan(view, gln.encode("ascii")):
        known = member(view, device)
        if known is not None and not known.revoked:
            yield device


def _fine(act: Act[Captured], view: View) -> None:
    return None


@_transaction(
    "epcis.capture",
    Captured,
    _fine,
    ordered=False,
    prunable=True,
    concerns=CONCERNS_INVOLVED,
    traits=(NotSealed.PUBLIC,),
)
def _keep(act: Act[Captured], view: View) -> None:
    """Any member may say what it saw."""
    CAPTURED.put(view, _Captured(written=act.entry.envelope.wall), act.entry.id)


def _check_location(act: Act[Location], view: View) -> Rejection | None:
    others = devices_at(view, act.body.gln)
    return (
        None if all(shares_shelf(act, view, each) for each in others) else Rejection.NOT_THE_PARTY
    )


@_transaction("epcis.location", Location, _check_location, everywhere=True)
def _stand(act: Act[Location], view: View) -> None:
    """Refused `not_the_party` if a device of another shelf stands there."""
    device, row = act.entry.author, _GlnRow(gln=act.body.gln)
    before = _LOCATIONS.get(view, device)
    if before is not None:
        _DEVICES.delete(view, before.gln.encode("ascii"), device)
    _LOCATIONS.put(view, row, device)
    _DEVICES.put(view, row, row.gln.encode("ascii"), device)


KINDS: Final[tuple[Kind[Any], ...]] = (_keep, _stand)
