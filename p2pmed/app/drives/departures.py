"""The second half of a drive's visit: leave what the others lack, a note, questions and answers.

A county writes only for the devices whose files are on the drive. Any other device also writes
for its county, which need not have seen this drive.

Rule: on a small drive a county first deletes the bundles that it has taken in, so it always has
room for its answer. ``space.py`` says how much each device may write.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from msgspec.structs import replace

from p2pmed.aio.threads import in_thread
from p2pmed.app.drives import notes, parts
from p2pmed.app.drives.addressees import remember_programs
from p2pmed.app.drives.arrivals import Arrival
from p2pmed.app.drives.bundle_export import export_bundle
from p2pmed.app.drives.carried_files import DueFiles, due_files, leave_missing, list_files
from p2pmed.app.drives.contents import Known
from p2pmed.app.drives.difference import Difference, Want, difference, founding_size
from p2pmed.app.drives.holdings import is_ledger
from p2pmed.app.drives.notes import Visitor
from p2pmed.app.drives.questions import ANSWERS, QUESTIONS, answers_file, questions_file
from p2pmed.app.drives.quota import Quota
from p2pmed.app.drives.readership import Readership
from p2pmed.app.drives.space import DriveAllowance, files_of, make_space
from p2pmed.app.drives.state import is_state_due
from p2pmed.app.drives.wants import wants_on
from p2pmed.errors import DiskFull
from p2pmed.ledger.transaction import LogKey
from p2pmed.storage.new_file import write_new_file

if TYPE_CHECKING:
    from p2pmed.node.ports import FilesOperatorPort, OperatorPort

FRAMING: Final = 384
"""What a bundle has beside its series and keys, at most."""


async def leave(
    node: FilesOperatorPort,
    own: Path,
    arrivals: Sequence[Arrival],
    report: Callable[[dict[str, Any]], None] = lambda progress: None,
) -> dict[str, Any]:
    """Replace this device's bundle ``own``, and the files beside it; what was written.

    Raises ``DiskFull`` if the drive has no room even for a note, and as ``export_bundle``.
    """
    remember_programs(node, (each.visitor for each in arrivals if each.visitor))
    await node.desk.flush()
    is_county, visitors = notes.is_county(node), _visitors(node, arrivals)
    due = await due_files(node, arrivals)
    spent = [each.file for each in arrivals if is_county and each.is_spent]
    to_come = None if is_county else _to_come(arrivals, visitors)
    is_short = any(not each.note.fits for each in visitors)
    space = await in_thread(partial(make_space, own, spent, to_come, is_short=is_short))
    while True:
        try:
            return await _write(node, own, arrivals, space, due, report)
        except DiskFull:  # a folder's entries take room too, and the block size may be a guess
            if not space.most:
                raise
            for file in files_of(own):
                await in_thread(partial(file.unlink, missing_ok=True))
            space = space.smaller()


async def _write(
    node: FilesOperatorPort,
    own: Path,
    arrivals: Sequence[Arrival],
    space: DriveAllowance,
    due: DueFiles,
    report: Callable[[dict[str, Any]], None],
) -> dict[str, Any]:
    """Write the files that ``space`` allows."""
    visitors, share = _visitors(node, arrivals), space.share
    readers = [each for each in visitors if _is_reader(node, each)]
    files, requested = dict[Path, bytes](), [(e, e.questions) for e in arrivals if e.questions]
    quotas = [
        Quota(share // 3, first=space.most // 2),
        Quota(share // 4, first=space.most // 4),
        *(Quota(share // 3 // len(requested)) for _ in requested),
    ]
    for (each, questions), quota in zip(requested, quotas[2:], strict=True):
        files[each.file.with_suffix(ANSWERS)] = await answers_file(node, questions, quota)
    counties = [each.device for each in visitors if each.note.is_county]
    if (raw := await questions_file(node, quotas[1], counties)) is not None:
        files[own.with_suffix(QUESTIONS)] = raw
    await _list_neighbours_files(node, readers)
    listed = parts.PartList(node, readers, quotas[0], goes_to_county=bool(counties))
    readership = Readership(node, visitors, readers)
    files[own.with_suffix(parts.SUFFIX)] = await listed.make(readership.addressees)

    wants = await wants_on(node, arrivals, visitors, readers, listed)
    note = notes.own_note(node, _named(node, visitors, wants))
    audiences = await readership.audiences(wants, due)
    found = await _fill(node, wants, space, files.values(), audiences.size)
    note = replace(
        note,
        readers=tuple(each.device for each in readers),
        seen=tuple(each.note.time for each in readers),
        absent=tuple(each.device for each in readers if each.is_absent),
        anchors_from=tuple(listed.anchors_from.values()),
        fits=found.fits and all(each.fits for each in quotas),
    )
    files = {own.with_suffix(notes.SUFFIX): notes.signed_note(node, note), **files}
    for path, raw in files.items():
        await in_thread(partial(write_new_file, path, raw, force=True))

    framed = found.size + FRAMING + audiences.size
    capacity = share - space.taken_by((*map(len, files.values()), framed))
    carried = due.within(_space_for_files(capacity, note, visitors))
    size = found.size + sum(carried.values())

    def written(result: dict[str, Any]) -> None:
        report(result | {"of": max(size, result["done"])})

    contents = _contents(node, wants, found)
    contents["audiences"] = audiences
    await export_bundle(node, own, files=carried.items(), force=True, report=written, **contents)
    await leave_missing(node, own, due, readership.encrypt_for_all)
    places = sorted({each.place for each in readers})
    return {"places": places, "fits": note.fits, **due.counts(len(carried))} | readership.describe()


async def _list_neighbours_files(node: FilesOperatorPort, readers: Sequence[Visitor]) -> None:
    """Only a county answers a want for a file's entry, so a village lists those unasked."""
    if not notes.is_county(node):
        for place in sorted({each.part for each in readers if parts.can_list_for(node, each)}):
            await list_files(node, place)


def _contents(node: OperatorPort, wants: Sequence[Want], found: Difference) -> dict[str, Any]:
    """What was chosen; but a state is of use only whole, and with all blocks that vouch for it."""
    if is_state_due(node):
        return {"known": _known_to_all(wants), "snapshot": True}
    return {"spans": found.spans}


def _known_to_all(wants: Sequence[Want]) -> Known:
    """What no reader lacks."""
    every = {series for want in wants for series in want.held}
    held = {series: min(want.held.get(series, 0) for want in wants) for series in every}
    author_logs = {
        LogKey.from_bytes(each): end for each, end in held.items() if not is_ledger(each)
    }
    return Known(author_logs, {each: height for each, height in held.items() if is_ledger(each)})


def _space_for_files(space: int, own: notes.Note, visitors: Sequence[Visitor]) -> int:
    """While the entries of anybody who still comes wait for room, no attachment takes any."""
    all_fit = own.fits and all(each.note.fits or each.is_absent for each in visitors)
    return space if all_fit else 0


async def _fill(
    node: OperatorPort,
    wants: Sequence[Want],
    space: DriveAllowance,
    files: Iterable[bytes],
    keys_size: int,
) -> Difference:
    """The bundle that fits beside these files. It always has the counties' foundings."""
    counties = list(node.inner.core.watches)
    taken = space.taken_by(map(len, files)) + FRAMING + keys_size
    taken += sum(founding_size(node, each) for each in counties)
    found = await difference(node, wants, space.share - taken, space.most - taken)
    for county in counties:
        found.spans.add(county, 0, 0)
    return found


def _visitors(node: OperatorPort, arrivals: Sequence[Arrival]) -> list[Visitor]:
    """The other devices on the drive that are not revoked; each once, by its newest note."""
    found = sorted(filter(None, (e.visitor for e in arrivals)), key=lambda each: each.note.time)
    newest = {each.device: each for each in found}
    own = newest.pop(node.key, None)
    others = [each for each in newest.values() if not _is_revoked(node, each)]
    absent = {device for each in others if each.note.is_county for device in each.note.absent}
    if own and notes.is_county(node):
        seen = dict(zip(own.note.readers, own.note.seen, strict=False))
        absent = {e.device for e in others if e.note.time and seen.get(e.device) == e.note.time}
        if len(absent) == len(others):  # the drive has not left yet
            absent = set(own.note.absent)
    return [each.marked(is_absent=each.device in absent) for each in others]


def _is_revoked(node: OperatorPort, visitor: Visitor) -> bool:
    """Its revocation may have come with this drive, after its note was read."""
    return node.inner.core.trust.is_revoked(visitor.device, visitor.chain)


def _to_come(arrivals: Sequence[Arrival], visitors: Sequence[Visitor]) -> dict[Path, bool] | None:
    """The villages that need room before the county's next visit; as ``make_space`` takes them."""
    if not any(each.note.is_county for each in visitors):
        return None
    expected = {each.device for each in visitors if not (each.note.is_county or each.is_absent)}
    return {
        each.file: not each.visitor.note.fits
        for each in arrivals
        if each.visitor and each.visitor.device in expected and not each.has_bundle
    }


def _is_reader(node: OperatorPort, visitor: Visitor) -> bool:
    """A village writes for its county in any case; two counties' devices only without a line."""
    if not visitor.note.is_county:
        return True
    return notes.is_county(node) and visitor.note.wants and not _is_linked(node, visitor)


def _is_linked(node: OperatorPort, visitor: Visitor) -> bool:
    return visitor.device in node.inner.core.links


def _named(
    node: OperatorPort, visitors: Sequence[Visitor], wants: Sequence[Want]
) -> list[bytes] | None:
    """The series in the note: at a county only its readers', unless it asks another county."""
    must_ask = any(each.note.is_county and not _is_linked(node, each) for each in visitors)
    if must_ask or not notes.is_county(node):
        return None
    return list(dict.fromkeys(each for want in wants for each in (*want.series, *want.held)))
