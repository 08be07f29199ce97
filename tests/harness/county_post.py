"""Carry entries between nodes without a network, so that a village gets only its own part.

A real county with a ledger stands between the places, and the product decides what each village
gets: the county writes its list of parts, as for a drive, and answers the village's questions.
Every other node takes everything.

Entries still travel only between nodes that meet, so a test can keep two places apart. For that, a
village passes on what it was offered and did not take.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable, Sequence
from functools import partial
from pathlib import Path
from unittest.mock import patch

from p2pmed.app.drives import notes, parts
from p2pmed.app.drives.quota import Quota
from p2pmed.ledger.author_log import copy_log_of, is_side_log
from p2pmed.ledger.transaction import LogKey
from p2pmed.medical.record.access.wanted_names import WantedNames
from p2pmed.mesh.copies import WANT
from p2pmed.node.node import Node
from p2pmed.replica.county_sync.copies.copy_keeper import CopyKeeper
from p2pmed.replica.county_sync.copies.copy_messages import Listing
from p2pmed.replica.county_sync.copies.copy_server import CopyServer
from p2pmed.replica.county_sync.questions.kept_answers import Kept
from p2pmed.replica.county_sync.whole_logs.shared_logs import SharedLogs
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.events import RunDriveStep
from p2pmed.values import replace
from p2pmed.wire import codec

Logs = dict[LogKey, Sequence[bytes]]
WAIT_S = 60


class CountyPost:
    """``open_county`` is called once, when a village first meets another place."""

    def __init__(self, open_county: Callable[[Node], Awaitable[Node]], folder: Path) -> None:
        self._open_county, self._bundle = open_county, folder / "county.bundle"
        self._county: Node | None = None
        self._offered: dict[bytes, Logs] = {}
        """By village."""

    async def meet(self, *nodes: Node) -> None:
        """Bring each node what concerns it of all that these nodes have."""
        for node in nodes:
            await _in_turn(node, lambda turn: None)  # a new node's first entry becomes durable
        logs = _longest(
            [*map(_logs_of, nodes), *(self._offered.get(each.key, {}) for each in nodes)]
        )
        everybody = nodes
        villages = [each for each in nodes if notes.part_wanted(each)]
        if villages and (self._county or len({each.desk.scope.own_place for each in nodes}) > 1):
            self._county = self._county or await self._open_county(villages[0])
            logs |= await self._at_county(self._county, nodes, logs)
            await self._to_villages(self._county, villages, logs)
            nodes = tuple(each for each in nodes if each not in villages)
        for node in nodes:
            await _take(node, logs)
        await _share_copies(everybody)

    async def _at_county(self, county: Node, nodes: Sequence[Node], logs: Logs) -> Logs:
        """The county executes these logs, and lists its places. Returns its own log."""
        core = county.inner.core
        await _take(county, logs)

        def note(turn: StepEffects) -> None:
            for each in nodes:
                core.device_news.note_stated(turn, each.key, each.desk.now_ms())
            places = [each.desk.scope.own_place for each in nodes]
            core.component(SharedLogs).note_for_drive(turn, places)

        await _in_turn(county, note)
        await county.inner.changes.until(lambda: not county.status()["pending"], WAIT_S)
        own = (log.key for log in core.logs.of_author(county.key) if not is_side_log(log.key))
        return {log_key: _read(county, log_key) for log_key in own}

    async def _to_villages(self, county: Node, villages: Sequence[Node], logs: Logs) -> None:
        for village in villages:
            await _meet_county(village, county)
            self._offered[village.key] = logs
        await self._one_round(county, villages, logs)
        # Keys that have just come give names, under which there may be prescriptions.
        if wants := await _new_wants(county, villages):
            await _take(county, wants)
            await self._one_round(county, villages, logs | wants)
        for village in villages:
            times = village.inner.core.sync_times
            await _in_turn(village, partial(times.note, time_ms=village.desk.now_ms()))
            await village.catch_up()

    async def _one_round(self, county: Node, villages: Sequence[Node], logs: Logs) -> None:
        await county.inner.changes.until(lambda: not county.status()["pending"], WAIT_S)
        listed = parts.PartList(county, [_visitor(each) for each in villages], Quota(2**30))
        with patch.object(CopyServer, "listings", _only_of(logs)):
            self._bundle.with_suffix(parts.SUFFIX).write_bytes(await listed.make())
        for village in villages:
            part = await parts.own_part(village, self._bundle, None)
            due, is_needed = part.author_logs, village.desk.scope.is_needed
            await _take(village, {e: raws for e, raws in logs.items() if e in due or is_needed(e)})
            await part.finish()
            await village.catch_up()


async def _share_copies(nodes: Sequence[Node]) -> None:
    """A node that has got a colleague's takes fetches what they name from that colleague."""
    for node in (each for each in nodes if each.desk.logs.copies.are_coming):
        keeper = node.inner.core.component(CopyKeeper)
        for copies in (each.desk.logs.copies for each in nodes if each is not node):
            raws = [entry.raw for entry in copies.between(0, copies.log_key.next_seq)]
            await _in_turn(node, partial(keeper.offer, raws=raws))
        await node.catch_up()


def _only_of(logs: Logs):
    """The county's listings without what it has from other meetings; they move no position."""
    listings = CopyServer.listings

    def only_these(server, place, known):
        for listing, entries in listings(server, place, {}):
            pairs = zip(listing.entries, entries, strict=True)
            if met := [e for e in pairs if e[1].seq < len(logs.get(e[1].log_key, ()))]:
                start = replace(listing.start, number=0)
                yield Listing(start, 0, tuple(e for e, _ in met)), [e for _, e in met]

    return only_these


async def _new_wants(county: Node, villages: Sequence[Node]) -> Logs:
    """The villages' copy logs that have an ``entry.want`` which the county lacks."""
    found: Logs = {}
    for village in villages:
        if village.sessions.unlocked and village.desk.syncs_by_need:
            await WantedNames(village).look_at_all()
        log_key, logs = copy_log_of(village.desk.own_log), village.desk.logs
        new = logs.entries(log_key, county.desk.logs.next_seq(log_key), logs.next_seq(log_key))
        if any(entry.kind == WANT for entry in new):
            found[log_key] = _read(village, log_key)
    return found


async def _meet_county(village: Node, county: Node) -> None:
    """From now on the county answers the village's questions at once; earlier ones it renews."""
    here, there = village.inner.core, county.inner.core

    def send(turn: StepEffects, kept: Kept, tries: int = 1) -> None:
        question = here.kept_answers.question(kept, village.desk.now_ms())
        if answer := there.questions.answering.answer(question):
            here.questions.take(turn, answer)

    if county.ledger not in here.watches:
        founding = codec.encode(there.chains.founding(county.ledger))
        await village.import_chain(county.ledger, founding, [])
        await _in_turn(village, here.questions.note_county)
    here.questions._send = send
    for kept in list(here.kept_answers.kept.values()):
        await _in_turn(village, partial(send, kept=kept))


def _visitor(village: Node) -> notes.Visitor:
    note = notes.own_note(village, None)
    held = {each.series: each.count for each in note.held}
    return notes.Visitor(village.key, village.desk.scope.own_place, note, held, note.place)


def _read(node: Node, log_key: LogKey) -> Sequence[bytes]:
    logs = node.inner.core.logs
    return logs.read(log_key, 0, logs.next_seq(log_key), bytes_max=2**30)


def _logs_of(node: Node) -> Logs:
    return {log_key: _read(node, log_key) for log_key, _ in node.inner.core.logs.frontier()}


def _longest(copies: Iterable[Logs]) -> Logs:
    found: Logs = {}
    for log_key, raws in (each for copy in copies for each in copy.items()):
        found[log_key] = max(found.get(log_key, ()), raws, key=len)
    return found


async def _take(node: Node, logs: Logs) -> None:
    for log_key, raws in logs.items():
        if new := raws[node.inner.core.logs.next_seq(log_key) :]:
            await node.import_entries(new)
    await node.catch_up()


async def _in_turn(node: Node, take: Callable[[StepEffects], None]) -> None:
    await node.inner.ask(partial(RunDriveStep, take=take))
