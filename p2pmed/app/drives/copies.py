"""What a drive brings a village that syncs by need: its listings, with their entries.

They stand where a county puts an older village's extracts, so that older programs can still read
the rest of the file. Byte-exact: ``spec/copies.md``, section 7.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from typing import TYPE_CHECKING, Final

from p2pmed.app.drives.quota import Quota
from p2pmed.ledger.author_log import is_copy_log
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.transaction import LogKey, open_entry
from p2pmed.mesh.copies import entries_taken_by
from p2pmed.mesh.extracts import EXTRACTED_BYTES_MAX, Extract
from p2pmed.replica import events
from p2pmed.replica.county_sync.copies.copy_client import CopyClient
from p2pmed.replica.county_sync.copies.copy_messages import ExtractsFrom, Listing
from p2pmed.replica.county_sync.copies.copy_server import CopyServer
from p2pmed.replica.effects import StepEffects
from p2pmed.wire import codec
from p2pmed.wire.codec import Wire

if TYPE_CHECKING:
    from p2pmed.node.ports import OperatorPort

_MARK: Final = b"syncs by need".ljust(16, b"\0")
BY_NEED: Final = ExtractsFrom(bytes(32), _MARK, 0)
"""Among a note's positions: its writer can take listings."""
ANY_LISTS: Final = b"takes any lists".ljust(16, b"\0")
"""Among them, as an incarnation: it takes a neighbour's too. The number is its ``received_ms``."""
LISTING_S: Final = 600.0
"""How long a county waits for its lists to be up to date; the first time, it has to make them."""
_BEGIN, _END = b"\x00", b"\x01"
_BYTES_MAX: Final = 256 * 1024


class _Brought(Wire):
    listing: Listing
    entries: tuple[bytes, ...]


def is_listed(extracts: Sequence[Extract]) -> bool:
    """Whether a county has written listings for a place, and not extracts."""
    return bool(extracts) and extracts[0].incarnation == _MARK


async def update_lists(node: OperatorPort) -> bool:
    """Update this device's lists of entries for villages. Returns whether it finished in time."""
    server, began = node.inner.core.component(CopyServer), node.desk.clock.now()
    await node.inner.ask(lambda request: events.RunDriveStep(request, server.begin))
    is_done = await node.inner.until(lambda: server.complete_at >= began, LISTING_S)
    await node.desk.flush()  # a position is told only once it is on the disk
    return is_done


def listed_for(
    node: OperatorPort, place: str, known: dict[LogKey, int], quota: Quota, *, is_whole: bool
) -> tuple[list[Extract], int]:
    """A place's listings from these positions on, as far as there is room; and their entries."""
    found, count = [Extract(place, _MARK, 0, b"", _BEGIN)], 0
    for listing, entries in node.inner.core.component(CopyServer).listings(place, known):
        brought = _Brought(listing, tuple(each.raw for each in entries))
        if not list(quota.take([brought])):
            return found, count
        raw, count = codec.encode(brought), count + len(entries)
        starts = range(0, len(raw), EXTRACTED_BYTES_MAX)
        for number, at in enumerate(starts):  # its number: how many pieces are left, with itself
            piece = raw[at : at + EXTRACTED_BYTES_MAX]
            found.append(Extract(place, _MARK, len(starts) - number, b"", piece))
    if is_whole:
        found.append(Extract(place, _MARK, 0, b"", _END))
    return found, count


async def take_listed(node: OperatorPort, extracts: Sequence[Extract], *, is_county: bool) -> bool:
    """Take a place's listings; whether all has come that the county had. Raises ``DecodeError``."""
    core, taken = node.inner.core, list[bool]()

    def take(brought: _Brought, effects: StepEffects) -> None:
        entries = [open_entry(raw, network=node.network) for raw in brought.entries]
        client = core.component(CopyClient)
        taken.append(client.take_brought(effects, brought.listing, entries, is_county=is_county))

    if is_county:
        await node.inner.ask(partial(events.RunDriveStep, take=core.by_need.begin))
    for brought in _joined(extracts):
        await node.inner.ask(partial(events.RunDriveStep, take=partial(take, brought)))
    return all(taken) and extracts[-1].entry == _END


def _joined(extracts: Iterable[Extract]) -> Iterator[_Brought]:
    raw = b""
    for each in extracts:
        raw += each.entry if each.number else b""
        if each.number == 1:
            yield codec.decode(raw, _Brought, limit=_BYTES_MAX)
            raw = b""


def copies_behind(logs: AuthorLogs, log_key: LogKey, start: int, end: int) -> Iterator[bytes]:
    """The signed bytes of what a stretch of a copy log names; a bundle carries them behind it."""
    takes = logs.entries(log_key, start, end) if is_copy_log(log_key) else ()
    named = (each.id for take in takes for each in entries_taken_by(take))
    return (each.raw for each in map(logs.find_intact, named) if each is not None)
