"""Decide which logs and ledgers a device writes to a drive, and for whom.

Rule: a village writes its own mesh's news. What it holds of others it passes on only where the
drive shows that nobody else will, and never if another bundle there has it.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING

from p2pmed.app.drives import notes
from p2pmed.app.drives.addressees import county_devices
from p2pmed.app.drives.arrivals import Arrival
from p2pmed.app.drives.difference import Want
from p2pmed.app.drives.holdings import Holdings, all_held
from p2pmed.app.drives.notes import Visitor
from p2pmed.app.drives.parts import PartList
from p2pmed.errors import OutOfReach
from p2pmed.identity.credentials import place_covers
from p2pmed.replica.county_sync.anchors.followed_mesh import is_following_county
from p2pmed.replica.county_sync.whole_logs.filters import FilterClient
from p2pmed.replica.county_sync.whole_logs.shared_logs import SharedLogs

if TYPE_CHECKING:
    from p2pmed.node.ports import OperatorPort


async def wants_on(
    node: OperatorPort,
    arrivals: Sequence[Arrival],
    visitors: Sequence[Visitor],
    readers: Sequence[Visitor],
    listed: PartList,
) -> list[Want]:
    """What each reader is to get; at a village also what its county is."""
    if is_any_county(node):  # it counts on no other bundle
        return [due_to(node, each, listed) for each in readers]
    others = [each for each in arrivals if each.visitor and not each.is_own]
    counties, own = [each for each in visitors if each.note.is_county], _of_own_mesh(node)
    wants, ours = [], set(own)
    for reader in readers:
        due = due_to(node, reader, listed)
        is_only_road = not counties and node.key in reader.note.readers
        passes_on = is_only_road or reader.place == node.inner.core.scope.own_place
        series = [each for each in due.series if passes_on or each in ours]
        usable = (e for e in others if _can_take(reader, e))
        wants.append(Want(_after(usable, due.held), series, due.up_to, reader.is_absent))
    return [*wants, await _countys_want(node, others, visitors, own)]


async def _countys_want(
    node: OperatorPort, others: Sequence[Arrival], visitors: Sequence[Visitor], own: Sequence[bytes]
) -> Want:
    """What a village writes for its county; ``own`` are the series of its own mesh."""
    counties = [each for each in visitors if each.note.is_county]
    held = await notes.county_holds(node, visitors)
    has_said = any(node.key in each.note.readers for each in counties)
    series = list(dict.fromkeys((*own, *(all_held(node) if has_said else ()))))
    devices = county_devices(node)
    if counties:  # an earlier device of the county may be gone
        devices = [max(counties, key=lambda each: each.note.time).device]
    usable = (each for each in others if all(map(each.opens_all_for, devices)))
    return Want(_after(usable, held, but=set(own)), series)


def is_any_county(node: OperatorPort) -> bool:
    """Whether this is a county's device, also one that only follows a mesh without medicine."""
    return notes.is_county(node) or is_following_county(node.inner.core.scope.roles)


def gets_everything(node: OperatorPort, reader: Visitor) -> bool:
    """Whether a drive's reader gets all entries: it stores every place's data, or the writer's."""
    return not reader.note.place or place_covers(reader.note.place, node.inner.core.scope.own_place)


def due_to(node: OperatorPort, reader: Visitor, listed: PartList) -> Want:
    """All that a line would bring the reader."""
    core, series = node.inner.core, listed.series_for(reader)
    if gets_everything(node, reader):
        every = list(dict.fromkeys((*series, *all_held(node))))
        return Want(reader.held, every, is_absent=reader.is_absent)
    # One that left no note shows by taking a county's first block that it holds everything.
    up_to = dict.fromkeys(core.watches, int(reader.is_assumed)) | listed.ends_for(reader)
    return Want(reader.held, series, up_to, reader.is_absent)


def _can_take(reader: Visitor, bundle: Arrival) -> bool:
    """Whether the reader gets from another device's bundle all that concerns it."""
    if bundle.visitor and reader.device in bundle.visitor.note.readers:
        return True
    return not reader.part and bundle.opens_all_for(reader.device)


def _after(bundles: Iterable[Arrival], held: Holdings, but: Collection[bytes] = ()) -> Holdings:
    """What a holder of ``held`` has once it has read these bundles, ``but`` for some series."""
    after = held
    for each in bundles:
        after = each.spans.after(after)
    return {**after, **{each: held.get(each, 0) for each in but if each in after}}


def _of_own_mesh(node: OperatorPort) -> list[bytes]:
    """Its own logs; those of its place and of whoever writes for its ledgers; and these ledgers."""
    core = node.inner.core
    ledgers, place_of = core.component(FilterClient).ledgers(), core.component(SharedLogs).home
    authors = {node.key: None}
    for log_key, end in core.logs.frontier():
        with suppress(OutOfReach):
            last = core.logs.entry(log_key, end - 1) if end else None
            is_here = place_of(log_key.author) == core.scope.own_place
            if is_here or (last and last.envelope.ledger in ledgers):
                authors[log_key.author] = None
    logs = (log.key.to_bytes() for author in authors for log in core.logs.of_author(author))
    heirs = (heir for ledger in ledgers for heir in core.chains.successors(ledger))
    founded = (ledger for author in authors for ledger in core.chains.founded_by(author))
    every = dict.fromkeys((*logs, *ledgers, *heirs, *founded))
    return [each for each in every if each not in core.watches]
