"""The note that a device leaves beside its bundle: what it holds, and which part it wants.

It is to a drive what the first messages are to a line. Whoever finds it leaves the difference.
Byte-exact: ``spec/drives.md``.

Rule: a note only says what to leave out. One that is lost, old or false costs time, and no record.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Final

import msgspec

from p2pmed.aio.threads import in_thread
from p2pmed.app.drives import signed_file
from p2pmed.app.drives.copies import ANY_LISTS, BY_NEED
from p2pmed.app.drives.holdings import Holdings, Spans, all_held, end_of, is_held
from p2pmed.errors import CredentialError
from p2pmed.functions.local import LocalTable
from p2pmed.mesh.membership import member
from p2pmed.replica.county_sync.anchors.anchor_tracker import COUNTY_ROLES
from p2pmed.replica.county_sync.anchors.followed_mesh import is_written_by_following_county
from p2pmed.replica.county_sync.anchors.proofs import AnchorProofClient, AnchorRequest
from p2pmed.replica.county_sync.copies.copy_client import CopyClient
from p2pmed.replica.county_sync.copies.copy_messages import ExtractsFrom
from p2pmed.replica.county_sync.questions.question_carrier import Questions
from p2pmed.replica.county_sync.sync_times import SyncTimes
from p2pmed.replica.county_sync.whole_logs.extracts import ExtractClient
from p2pmed.replica.county_sync.whole_logs.filters import NAMED_MAX, FilterClient
from p2pmed.values import Value, replace
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes32, NonNegativeInt, Text, TimeMs, Wire

if TYPE_CHECKING:
    from p2pmed.node.ports import OperatorPort

SUFFIX: Final = ".note"
DOMAIN: Final = "drive note"
COUNTY_HOLDS: Final = LocalTable(b"drives.county holds.", erased="never")
"""One row: what the county's last note says that it holds of the series that are here."""
DECRYPTS: Final = b"opens encrypted bundles".ljust(40, b"\0")
"""Among a note's series: its writer can decrypt. Older programs ignore a name of this length."""


class _Held(Wire):
    series: Annotated[bytes, msgspec.Meta(min_length=32, max_length=48)]
    count: NonNegativeInt


class Note(Wire):
    """What a device says beside its bundle."""

    time: TimeMs
    held: tuple[_Held, ...]
    place: Text = ""
    """Whose part it wants; empty: everything."""
    ledgers: Annotated[tuple[Bytes32, ...], msgspec.Meta(max_length=NAMED_MAX)] = ()
    anchors: tuple[AnchorRequest, ...] = ()
    """From where it lacks anchors; of other ledgers it lacks all."""
    extracts: tuple[ExtractsFrom, ...] = ()
    is_county: bool = False
    wants: bool = True
    """``False`` if ``held`` has only the series of its readers, so that nobody writes for it."""
    readers: tuple[Bytes32, ...] = ()
    """The devices for which its bundle was written."""
    anchors_from: tuple[AnchorRequest, ...] = ()
    """Where the anchors in its list of parts begin."""
    fits: bool = True
    """Whether the drive had room for all that these devices lack."""
    seen: tuple[TimeMs, ...] = ()
    """The time of each reader's note."""
    absent: tuple[Bytes32, ...] = ()
    """The readers that did not visit in the drive's last round."""


class Visitor(Value):
    """Another device that has left its files on a drive."""

    device: bytes
    place: str
    """That of its credential."""
    note: Note
    held: Holdings
    part: str
    """The place whose part it may take; empty if it takes all of any bundle."""
    is_assumed: bool = False
    """Whether it left no note, and ``note`` stands for what its bundle shows."""
    is_absent: bool = False
    """Whether it missed the drive's last round, so that its note may be out of date."""
    decrypts: bool = False
    """Whether its files show a program that opens encrypted bundles."""
    chain: tuple[bytes, ...] = ()
    """The credentials of its note, which show a revocation even if its log is not here."""

    @property
    def takes_listings(self) -> bool:
        """Whether it can sync by need."""
        return BY_NEED in self.note.extracts

    @property
    def received_ms(self) -> int | None:
        """The time of its county's news; ``None`` if it takes no neighbour's listings."""
        return next((e.number for e in self.note.extracts if e.incarnation == ANY_LISTS), None)

    def marked(self, *, is_absent: bool) -> Visitor:
        """The same, known to be absent or not."""
        return replace(self, is_absent=is_absent)


def is_mark(position: ExtractsFrom) -> bool:
    """Whether an item of a note's ``extracts`` says what its writer can take."""
    return position.incarnation in (BY_NEED.incarnation, ANY_LISTS)


def is_county(node: OperatorPort) -> bool:
    """Whether a device of a county or hospital lives in a county's ledger."""
    core = node.inner.core
    return core.scope.is_county and core.component(Questions).answering.is_county


def part_wanted(node: OperatorPort) -> str:
    """The place whose part ``node`` takes from drives; empty if it takes everything."""
    core = node.inner.core
    return (
        "" if core.component(Questions).answering.is_county else core.component(FilterClient).place
    )


def own_note(node: OperatorPort, series: Iterable[bytes] | None) -> Note:
    """What ``node`` holds of these series, or of all; a log counts up to its first hole."""
    core, place = node.inner.core, part_wanted(node)
    holes = {log_key.to_bytes(): at[0] for log_key, at in core.gaps.holes.items()}
    named = all_held(node) if series is None else (e for e in series if is_held(node, e))
    return Note(
        time=node.desk.clock.wall_ms(),
        held=tuple(_Held(each, holes.get(each, end_of(node, each))) for each in named),
        place=place,
        ledgers=core.component(FilterClient).ledgers(),
        anchors=tuple(core.component(AnchorProofClient).lacking()) if place else (),
        extracts=_positions(node) if place else (),
        is_county=is_county(node),
        wants=series is None,
    )


def signed_note(node: OperatorPort, note: Note) -> bytes:
    """The bytes of this device's note on a drive."""
    return signed_file.signed(node, DOMAIN, replace(note, held=(*note.held, _Held(DECRYPTS, 0))))


def _positions(node: OperatorPort) -> tuple[ExtractsFrom, ...]:
    """From where ``node`` lacks a county's lists, or only the insurers' entries."""
    core = node.inner.core
    if core.by_need.is_possible:
        mark = ExtractsFrom(bytes(32), ANY_LISTS, core.component(SyncTimes).received_ms)
        marks = (BY_NEED, mark) if core.by_need.is_on else (BY_NEED,)
        return *marks, *core.component(CopyClient).positions()
    return core.component(ExtractClient).lacking(core.scope.own_place)


async def read_note(node: OperatorPort, bundle: Path) -> Visitor | None:
    """The device whose note lies beside ``bundle``, or ``None``.

    Raises ``ConfigError``, ``DecodeError`` or ``CredentialError`` if the note does not hold.
    """
    if (raw := await signed_file.read_file(bundle.with_suffix(SUFFIX))) is None:
        return None
    file = signed_file.opened(node, DOMAIN, raw)
    if file.by is None:
        raise CredentialError("a note by a device without a credential")
    note = await in_thread(lambda: codec.decode(file.contents, Note, limit=signed_file.BYTES_MAX))
    held = {e.series: e.count for e in note.held if len(e.series) in (32, 48)}
    decrypts = any(each.series == DECRYPTS for each in note.held)
    visitor = Visitor(file.signer, file.by.place, note, held, note.place)
    return replace(visitor, decrypts=decrypts, chain=file.chain)


def assumed(
    node: OperatorPort, author: bytes, spans: Spans, *, has_parts: bool, decrypts: bool
) -> Visitor | None:
    """The author of a whole bundle without a note, as versions up to 0.4.0 leave it.

    It keeps to its own part if it can (``has_parts``), and knows a county without its blocks.
    """
    core, held = node.inner.core, spans.after({})
    if (by := member(core.overlay.state(), author)) is None:
        return None
    heights = [held[each] for each in core.watches if each in held]
    part = by.place if has_parts and COUNTY_ROLES.isdisjoint(by.roles) else ""
    place = part if heights and not any(heights) else ""
    note = Note(0, (), place, is_county="county" in by.roles, readers=(node.key,))
    return Visitor(author, by.place, note, held, part, is_assumed=True, decrypts=decrypts)


async def county_holds(node: OperatorPort, visitors: Sequence[Visitor]) -> Holdings:
    """What the county holds, by its newest note for this device on the drive, or the last one."""
    disk = node.desk.disk
    follows = partial(is_written_by_following_county, node.state())
    readers = (each for each in visitors if node.key in each.note.readers)
    counties = [each for each in readers if each.note.is_county or follows(each.device)]
    if counties:
        newest = max(counties, key=lambda each: each.note.time)
        held = [_Held(each, count) for each, count in newest.held.items() if is_held(node, each)]
        COUNTY_HOLDS.put(disk, b"", codec.encode(held))
        await node.desk.flush()
    if (raw := COUNTY_HOLDS.get(disk)) is None:
        return {}
    rows = codec.decode(raw, tuple[_Held, ...], limit=signed_file.BYTES_MAX)
    return {each.series: each.count for each in rows}
