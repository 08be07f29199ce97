"""One visit of a USB drive, which is a slow line: take in what it brings, and leave what is due.

``arrivals.py`` and ``departures.py`` have the two halves. Byte-exact: ``spec/drives.md``.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Mapping
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from p2pmed.aio.threads import in_thread
from p2pmed.app.drives import notes
from p2pmed.app.drives.arrivals import REFUSED, Arrival
from p2pmed.app.drives.contents import network_of
from p2pmed.app.drives.departures import leave
from p2pmed.app.drives.file_lists import leave_file_lists, take_file_list
from p2pmed.app.drives.questions import ANSWERS, take_answers
from p2pmed.app.drives.refusals import leave_refusals, take_refusal
from p2pmed.app.health.reports import report_health
from p2pmed.identity.keys import short_id
from p2pmed.mesh.county import anchored_height
from p2pmed.node.status.progress import Report, report_figures, silent
from p2pmed.replica.county_sync.whole_logs.shared_logs import SharedLogs
from p2pmed.replica.events import RunDriveStep
from p2pmed.sentences import join_sentences, say, say_check
from p2pmed.system.files import rename

if TYPE_CHECKING:
    from p2pmed.node.ports import FilesOperatorPort, OperatorPort

SUFFIX: Final = ".bundle"
QUIET_S: Final = 2.5
"""A county anchors, an issuer renews and a visit is linked within this time of the last change."""
LOOK_S: Final = 0.25
"""Between two looks for a change."""
ANSWER_S: Final = 60.0


async def exchange(
    node: FilesOperatorPort, folder: Path, report: Report = silent
) -> dict[str, Any]:
    """Import this device's part of the bundles in ``folder``; then replace its own.

    A bundle that is refused is named in the answer, and holds up no other. Raises as ``leave``.
    """
    await report_health(node)
    anchored = _anchored(node)
    arrivals = await take_in(node, folder, report)
    taken = _rows_of(arrivals)
    homes = {each.node.key: each.node for each in arrivals}
    for home in homes.values() or [node]:  # an adopted village's drive gets only its own network's
        own = own_file(home, folder)
        if taken:
            report(0, 0, what="waiting")
            await _answered(home)
        try:
            await _apply_answers(home, own)
            await _finish(arrivals)
        except REFUSED:
            damaged = Arrival(home, own.with_suffix(ANSWERS), is_own=False)
            taken.append(damaged.row())
        await take_file_list(home, own)
        left = await write_out(home, folder, [e for e in arrivals if e.node is home], report)
    if refusal := await take_refusal(node, own_file(node, folder), arrivals):
        taken = [row | {"more": False} for row in taken]
        left["refusal"] = refusal.as_dict()
    left |= {"place": node.desk.scope.own_place, "confirmed": _anchored(node) > anchored}
    return {"imported": taken, "file": str(own), **left, **_other_networks(arrivals)}


def _rows_of(arrivals: list[Arrival]) -> list[dict[str, Any]]:
    ours = (each for each in arrivals if not each.is_of_other_network)
    return [each.row() for each in ours if not each.is_own or each.entries_new]


def _other_networks(arrivals: list[Arrival]) -> dict[str, list[str]]:
    names = [each.file.name for each in arrivals if each.is_of_other_network]
    return {"other_networks": names} if names else {}


def _anchored(node: FilesOperatorPort) -> int:
    """The height up to which a county is known to have anchored this device's ledger."""
    home, counties = node.inner.core.home, node.desk.counties.values()
    if home is None:
        return 0
    at_home = anchored_height(home.chain.state, home.ledger)
    return max((each.village_height(home.ledger) for each in counties), default=at_home)


async def _apply_answers(node: OperatorPort, own: Path) -> None:
    if await take_answers(node, own):
        await _answered(node)  # a visit joins her record now, and this drive takes it home


async def _finish(arrivals: list[Arrival]) -> None:
    for each in arrivals:
        await each.take_late_files()
        await each.note_received()


async def take_in(node: FilesOperatorPort, folder: Path, report: Report = silent) -> list[Arrival]:
    """Import the bundles in ``folder``, a county's first.

    Its own is read too: after a restore it may be the only copy of what the lost disk held.
    """
    arrivals = [await _arrival(node, e) for e in await in_thread(_bundles_and_notes, folder)]
    due = sorted(arrivals, key=lambda each: not each.is_countys)
    for _ in arrivals:
        before = sum(each.entries_new for each in arrivals)
        for each in due:
            await each.take(lambda reported: report_figures(report, reported))
        brought = sum(each.entries_new for each in arrivals) > before
        due = [each for each in due if each.skipped and brought]  # one may continue another
    return arrivals


async def _arrival(node: FilesOperatorPort, file: Path) -> Arrival:
    """At the home of its network. Where only the note is left, its signature says which that is."""
    homes: list[FilesOperatorPort] = [*node.inner.adoptions.offices().values(), node]
    with suppress(*REFUSED):
        homes = [await home_for(node, file)]
    for home in homes:
        arrival = Arrival(home, file, is_own=file == own_file(home, file.parent))
        await arrival.read_note()
        if arrival.visitor:
            break
    return arrival


async def write_out(
    node: FilesOperatorPort, folder: Path, arrivals: list[Arrival], report: Report = silent
) -> dict[str, Any]:
    """Leave this device's files for those of ``arrivals``; as ``leave``."""
    own, openings = own_file(node, folder), node.inner.core.component(SharedLogs)
    if any(each.is_own and each.is_needed for each in arrivals):
        await in_thread(rename, own, own.with_stem(f"{own.stem}-{node.desk.now_ms()}"))
    note = partial(
        openings.note_for_drive, present=[e.visitor.place for e in arrivals if e.visitor]
    )
    await node.inner.ask(lambda request: RunDriveStep(request, note))
    await leave_refusals(node, arrivals)
    left = await leave(node, own, arrivals, lambda reported: report_figures(report, reported))
    await leave_file_lists(node, arrivals)
    return left


async def home_for(node: FilesOperatorPort, bundle: Path) -> FilesOperatorPort:
    """``node``, or its home in the adopted village that the bundle is from."""
    adopted = {each.network: each for each in node.inner.adoptions.offices().values()}
    return adopted.get(await in_thread(network_of, bundle), node) if adopted else node


def bundles_in(folder: Path) -> list[Path]:
    """The bundles at the top of a drive; blocking."""
    return sorted(folder.glob(f"[!.]*{SUFFIX}"))


def _bundles_and_notes(folder: Path) -> list[Path]:
    """Also the names of bundles of which only the note is left."""
    noted = (each.with_suffix(SUFFIX) for each in folder.glob(f"p2pmed-*{notes.SUFFIX}"))
    return sorted({*bundles_in(folder), *noted})


def own_file(node: OperatorPort, folder: Path) -> Path:
    """This device's bundle on a drive."""
    return folder / f"p2pmed-{short_id(node.key)[:9]}{SUFFIX}"


async def _answered(node: OperatorPort) -> None:
    """Wait until what came is in force, and the drive can take along what is written about it."""

    def progress() -> tuple[int, int, bool]:
        core = node.inner.core
        if core.home is None:
            return core.logs.grown, 0, False
        return core.logs.grown, core.home.chain.height, core.home.chain.patience.is_looking

    with suppress(TimeoutError):
        async with asyncio.timeout(ANSWER_S):
            step_s = min(LOOK_S, QUIET_S)
            before, quiet_s = None, 0.0
            while (now := progress()) != before or now[-1] or quiet_s < QUIET_S:
                quiet_s = step_s + (quiet_s if now == before and not now[-1] else 0)
                before = now
                await asyncio.sleep(step_s)


def _new_entries(rows: list[Mapping[str, Any]]) -> list[str]:
    """A line for each place that sent something; a drive may have several files of one."""
    counts = Counter[str]()
    for row in rows:
        counts[row["place"] or row["file"]] += row["entries_new"]
    lines = [say("records received from {0}: {1}", *each) for each in counts.items() if each[1]]
    revoked = dict.fromkeys(row["revoked"] for row in rows if "revoked" in row)
    lines += (say_check("CAREFUL: {0}", say("the laptop {0} is blocked", e)) for e in revoked)
    is_all_read = rows and all(row["whole"] for row in rows)
    return lines or ([say("the drive brought no new records")] if is_all_read else [])


def exchanged(answer: Mapping[str, Any]) -> list[str]:
    """What came and what was left on the drive, for people."""
    lines = _new_entries(answer["imported"])
    for row in answer["imported"]:
        name = row["place"] or row["file"]
        if not row["whole"]:
            lines.append(
                say_check("{0} was only partly imported: ask its sender for a new one", row["file"])
            )
        elif row["more"]:
            lines.append(
                say("{0} may have more records: they will come with the next exchange", name)
            )
    lines += map(_passed_over, answer.get("other_networks", ()))
    if answer.get("confirmed"):
        lines.append(say("the county has confirmed more of this facility's records"))
    if refusal := answer.get("refusal"):
        lines.append(say_check("CAREFUL: {0}", say("{0}; {1}", refusal["says"], refusal["do"])))
    return [*lines, *_left(answer)]


def _passed_over(file: str) -> str:
    return say("{0} is of another network, and was left as it is", file)


def _left(answer: Mapping[str, Any]) -> list[str]:
    lines = list[str]()
    if others := [each for each in answer["places"] if each != answer.get("place")]:
        lines.append(say("the drive has new records for: {0}", join_sentences(", ", others)))
    if count := answer.get("files_left"):
        lines.append(say("attached files that did not fit on the drive: {0}", count))
    if count := answer.get("files_awaited"):
        lines.append(
            say("files from other facilities that will come with a later exchange: {0}", count)
        )
    if older := answer.get("unencrypted_for"):
        lines.append(
            say_check(
                "the news for {0} is not encrypted: update the program there",
                join_sentences(", ", older),
            )
        )
    if answer.get("open_to_network"):
        lines.append(
            say("no county is known here yet, so any computer of this network can open the drive")
        )
    if not answer["fits"]:
        lines.append(
            say_check(
                "the drive is too small for all the records: the rest will go with the next "
                "exchanges"
            )
        )
    return [*lines, say("saved {0}: you can remove the drive now", answer["file"])]
