"""A parcel for a village that syncs by need has what a drive would bring it, and no stranger.

What stands beside a drive's bundle stands in the parcel's annex (``spec/parcel.md``).
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from p2pmed.aio.threads import in_thread
from p2pmed.app.drives import notes, parts, signed_file
from p2pmed.app.drives.carried_files import MissingFiles, list_files
from p2pmed.app.drives.contents import NOTHING, Known
from p2pmed.app.drives.copies import ANY_LISTS, BY_NEED
from p2pmed.app.drives.difference import difference
from p2pmed.app.drives.holdings import Spans
from p2pmed.app.drives.notes import Note, Visitor
from p2pmed.app.drives.quota import Quota
from p2pmed.app.drives.wants import due_to
from p2pmed.errors import DecodeError
from p2pmed.identity.credentials import place_covers
from p2pmed.ledger.transaction import LogKey
from p2pmed.medical.exchange.couriers.labels import LISTINGS, Label, Route
from p2pmed.mesh.membership import MEMBER_TABLE
from p2pmed.mesh.places import listed
from p2pmed.mesh.seats import validator_keys
from p2pmed.replica.county_sync.copies.copy_messages import ExtractsFrom
from p2pmed.replica.county_sync.copies.need_mode import listings_thing
from p2pmed.replica.county_sync.scope import VILLAGE_ROLES
from p2pmed.replica.events import RunDriveStep
from p2pmed.values import Value
from p2pmed.wire import codec
from p2pmed.wire.codec import TimeMs, Wire

if TYPE_CHECKING:
    from p2pmed.node.ports import FilesOperatorPort, OperatorPort

ANNEX: Final = "parcel annex"
_TAKES_ANY: Final = ExtractsFrom(bytes(32), ANY_LISTS, 0)


class Annex(Wire):
    """Signed by the device that packed a parcel."""

    note: Note
    """What it wants in the answer. The label says what it holds."""
    parts: bytes = b""
    """The signed list of parts, for a village that syncs by need."""
    received_ms: TimeMs = 0
    """All that the county had at this time was listed."""
    lacking: MissingFiles = ()
    """The files that it wants in the answer."""


class OwnPartParcel(Value):
    """What is packed for a village that syncs by need."""

    spans: Spans
    annex: Annex
    left_out: frozenset[LogKey]
    """The logs that do not go to their ends."""
    listed_count: int
    files: tuple[bytes, ...]
    """The attachments that are listed for it, the most needed first."""


def reader_at(node: OperatorPort, place: str, route: Route, known: Known) -> Visitor | None:
    """The place as a drive's reader, if it is to get single entries."""
    return _reader_with(node, place, route, known, _note_of(node, place, route))


async def first_annex(node: FilesOperatorPort, place: str, route: Route, space: int) -> Annex:
    """That of a parcel with whole logs.

    A neighbour that needed the logs, or that the county does not list, may sync by need by now. So
    it gets listings too, and takes whichever fits.
    """
    note = _first_note(place) if space and _is_unknown_neighbour(node, place, route) else None
    reader = _reader_with(node, place, route, NOTHING, note)
    if reader is None:
        return Annex(notes.own_note(node, ()))
    return (await own_part_for(node, reader, space)).annex


def _is_unknown_neighbour(node: OperatorPort, place: str, route: Route) -> bool:
    """Whether this village syncs by need, and has had no parcel of that other one."""
    there = (row for _, row in MEMBER_TABLE.scan(node.state()) if row.place == place)
    is_first = node.desk.syncs_by_need and route.last is None
    return is_first and all(VILLAGE_ROLES.issuperset(each.roles) for each in there)


def _first_note(place: str) -> Note:
    return Note(0, (), place, extracts=(BY_NEED, _TAKES_ANY))


def _reader_with(
    node: OperatorPort, place: str, route: Route, known: Known, note: Note | None
) -> Visitor | None:
    if note is None or not note.place or place_covers(note.place, node.desk.scope.own_place):
        return None
    if not known.author_logs:  # a new device there has none of the lists
        marks = tuple(each for each in note.extracts if notes.is_mark(each))
        note = replace(note, anchors=(), extracts=marks)
    held = {log_key.to_bytes(): end for log_key, end in known.author_logs.items()} | dict(
        known.ledgers
    )
    reader = Visitor(route.sender[0] if route.sender else b"", place, note, held, note.place)
    return reader if parts.can_list_for(node, reader) else None


def _note_of(node: OperatorPort, place: str, route: Route) -> Note | None:
    """What a place wants; ``None`` if it gets whole logs, as a member of this ledger does."""
    theirs, note = route.last, route.note
    if theirs is None:
        # A village that cannot take listings says so with a parcel. Strangers cannot be recalled.
        takes = node.desk.asking.takes_listings(place)
        is_listed = _is_village_of_county(node, place) if takes is None else takes
        return _first_note(place) if is_listed else None
    if theirs.ledger == node.ledger:
        return None
    if note and _awaits_first_list(note) and _is_village_of_county(node, place):
        return replace(note, extracts=(*note.extracts, _TAKES_ANY))
    if not theirs.hold:
        return None
    return _first_note(place) if note is None and node.desk.asking.takes_listings(place) else note


def _awaits_first_list(note: Note) -> bool:
    """Whether its writer can sync by need, and has not begun to."""
    return BY_NEED in note.extracts and all(e.incarnation != ANY_LISTS for e in note.extracts)


def _is_village_of_county(node: OperatorPort, place: str) -> bool:
    """Whether this device's county lists the place as a village, and it is in another ledger."""
    desk, home = node.desk, node.desk.local_ledger
    row = listed(node.state(), desk.logs).get(place)
    validators = (
        desk.describe(each).place for each in (validator_keys(home.epoch) if home else ())
    )
    return row is not None and VILLAGE_ROLES.issuperset(row.roles) and place not in validators


async def ask_about_listings(node: OperatorPort, place: str, route: Route) -> None:
    """Ask the county whether a neighbour takes listings, unless a parcel of its own has said so."""
    if _is_unknown_neighbour(node, place, route):
        await node.desk.asking.ask(listings_thing())


async def own_part_for(
    node: FilesOperatorPort, reader: Visitor, space: int, requested: MissingFiles = ()
) -> OwnPartParcel:
    """What a village lacks of its own part, in about ``space`` bytes."""
    desk = node.desk
    note = partial(desk.shared_logs.note_for_drive, present=[reader.place])
    await node.inner.ask(partial(RunDriveStep, take=note))
    received_ms = desk.sync_times.received_ms
    files = await list_files(node, reader.part, requested)
    part_list = parts.PartList(node, [reader], Quota(space // 2))
    raw = await part_list.make()
    want = due_to(node, reader, part_list)
    found = await difference(node, [want], space - len(raw), space - len(raw))
    for county in desk.counties:
        found.spans.add(county, 0, 0)
    own = replace(notes.own_note(node, ()), anchors_from=tuple(part_list.anchors_from.values()))
    ends = {each: want.up_to.get(each, 0) for each in want.series}
    short = (
        log_key for log_key, end in desk.logs.frontier() if ends.get(log_key.to_bytes(), 0) < end
    )
    annex = Annex(own, raw, received_ms if found.fits else 0)
    return OwnPartParcel(found.spans, annex, frozenset(short), part_list.entries_listed, files)


async def read_annex(node: OperatorPort, raw: bytes | None, sender: bytes) -> Annex | None:
    """``None`` if a parcel has none, or it is torn or not its sender's."""
    try:
        file = signed_file.opened(node, ANNEX, raw or b"")
        decode = partial(codec.decode, file.contents, Annex, limit=signed_file.BYTES_MAX)
        return await in_thread(decode) if file.signer == sender else None
    except DecodeError:
        return None


async def part_beside_logs(
    node: OperatorPort, label: Label, annex: Annex | None
) -> parts.OwnPart | None:
    """What this village takes of a parcel that has both whole logs and listings."""
    has_both = annex and annex.parts and LISTINGS not in label.logs
    if not (annex and has_both and node.desk.needs_no_whole_logs and label.ledger != node.ledger):
        return None
    return await parts.own_part_in(node, annex.parts, annex.note)


async def take_own_part(node: OperatorPort, label: Label, annex: Annex) -> bool:
    """Take the listings and anchors of an annex; whether all has come that was listed."""
    part = await parts.own_part_in(node, annex.parts, annex.note)
    if part is None:
        return False
    await part.finish()
    times = node.desk.sync_times
    if part.is_whole and part.is_vouched and label.ledger in times.counties():
        note = partial(times.note, time_ms=annex.received_ms)
        await node.inner.ask(partial(RunDriveStep, take=note))
    return part.is_whole
