"""State how far this laptop held the log of one that has left (``mesh/departures.py``).

An entry's own time is its author's word, so each laptop notes when its colleagues' changes came.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from p2pmed.errors import StorageError
from p2pmed.functions.local import LocalTable
from p2pmed.kinds.registry import Member
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.medical.oversight.facility.rules import FacilityPoint
from p2pmed.medical.record.access import lookups
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.leaver_rules import RULES
from p2pmed.mesh.departures import LOGS_MAX, POINT, STATED, LogEnds
from p2pmed.mesh.expulsions import is_expelled, valid_expulsions
from p2pmed.mesh.lost_work import stolen_since
from p2pmed.mesh.membership import MEMBER_TABLE, is_distrusted, member

if TYPE_CHECKING:
    from p2pmed.medical.context import Records

ARRIVALS: Final = LocalTable(b"colleague changes came.", erased="never")
"""By log (48) and the first seq of some changes (8): their end (8), and when they came (8)."""
ENTRIES_AT_ONCE: Final = 256


def note_arrivals(node: Records, entries: Iterable[Entry]) -> None:
    """Note when changes came from other laptops of this place."""
    seqs, state = dict[LogKey, list[int]](), node.desk.so_far
    for entry in (e for e in entries if e.kind in RULES and e.author != node.key):
        seqs.setdefault(entry.log_key, []).append(entry.seq)
    me = member(state, node.key) if seqs else None
    for log_key, some in seqs.items():
        if me and (who := member(state, log_key.author)) and who.place == me.place:
            row = (max(some) + 1).to_bytes(8) + node.desk.now_ms().to_bytes(8)
            with suppress(StorageError):  # a full disk: the entries' own times remain
                ARRIVALS.put(node.desk.disk, log_key.to_bytes() + min(some).to_bytes(8), row)


def point_now(node: Records, device: bytes) -> list[Draft]:
    """Draft all that is held of a device's logs as its point; nothing under older rules."""
    ends = [(e, node.desk.logs.next_seq(e)) for e in _logs(node, device)]
    return [_draft(node, device, _ends(ends))] if node.desk.knows(POINT, 1) else []


async def due_points(node: Records) -> list[Draft]:
    """The statements that this laptop owes about the leavers that it has heard of."""
    state, clinic = node.state(), clinic_of(node.desk)
    if not (clinic.has_key and node.desk.knows(POINT, 1)) or is_distrusted(state, node.key):
        return []
    drafts = list[Draft]()
    for device, row in [pair for pair in MEMBER_TABLE.scan(state) if pair[1].place == clinic.place]:
        if is_expelled(node.state(), row):
            drafts += _of_put_out(node, device) or _of_earlier_put_out(node, device, row)
        if is_distrusted(node.state(), device) and clinic_of(node.desk).had(device):
            drafts += await _of_theft(node, device)
    return drafts


def _of_earlier_put_out(node: Records, device: bytes, who: Member) -> list[Draft]:
    """An update undoes nothing: of a put-out under older rules, all that has come counts."""
    is_own = any(row.by == node.key for row in valid_expulsions(node.state(), who))
    is_stated = any(STATED.scan(node.state(), device, b"\x00"))
    return point_now(node, device) if is_own and not is_stated else []


def _of_put_out(node: Records, device: bytes) -> list[Draft]:
    """What had come here before a colleague put the device out, if that colleague lacked it."""
    stated = dict(STATED.scan(node.state(), device, b"\x00"))
    if not stated or node.key in stated:
        return []
    put_out_ms = min(row.hlc for row in stated.values()) >> 16
    known = dict(sorted(pair for row in stated.values() for pair in row.ends or ()))
    ends = [
        (log_key, end)
        for log_key in _logs(node, device)
        for _, end, came_ms in _arrivals(node, log_key)
        if came_ms < put_out_ms and end > known.get(log_key.incarnation, 0)
    ]
    return [_draft(node, device, _ends(ends))] if ends else []


async def _of_theft(node: Records, device: bytes) -> list[Draft]:
    """What had come here before the time that the revoker gives, whenever that changes."""
    since_ms = stolen_since(node.state(), device) or 0
    stated = STATED.get(node.state(), device, b"\x01", node.key)
    if since_ms == (stated.since_ms if stated and stated.ends is not None else 0):
        return []
    if not since_ms:
        return [_draft(node, device, None, since_ms=stated.since_ms if stated else 0)]
    ends = [
        (log_key, await _held_before(node, log_key, since_ms)) for log_key in _logs(node, device)
    ]
    return [_draft(node, device, _ends(ends), since_ms=since_ms)]


async def _held_before(node: Records, log_key: LogKey, since_ms: int) -> int:
    logs = node.desk.logs
    late = (first for first, _, came_ms in _arrivals(node, log_key) if came_ms >= since_ms)
    end = min(late, default=logs.next_seq(log_key))
    while end:
        some = list(logs.entries(log_key, max(0, end - ENTRIES_AT_ONCE), end))
        first = next((each.seq for each in some if each.envelope.wall >= since_ms), None)
        if first is None:
            break
        end = first
        await node.desk.give_way()
    return end


def _arrivals(node: Records, log_key: LogKey) -> Iterator[tuple[int, int, int]]:
    for key, row in ARRIVALS.rows(node.desk.disk, log_key.to_bytes()):
        yield int.from_bytes(key[-8:]), int.from_bytes(row[:8]), int.from_bytes(row[8:])


def _logs(node: Records, device: bytes) -> list[LogKey]:
    return [each.key for each in node.desk.logs.of_author(device)]


def _ends(pairs: Iterable[tuple[LogKey, int]]) -> LogEnds:
    return tuple({log_key.incarnation: end for log_key, end in pairs}.items())[:LOGS_MAX]


def _draft(node: Records, device: bytes, ends: LogEnds | None, *, since_ms: int = 0) -> Draft:
    return Draft(body=FacilityPoint(device, ends, since_ms), refs=lookups.facility_refs(node))
