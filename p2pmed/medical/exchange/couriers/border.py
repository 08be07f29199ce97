"""Which logs and attachments a parcel takes into another county.

Rule: logs are gapless, so whole logs go or stay. Those go that the other place needs for the
records opened to it: as in ``core/shared_logs.py``, of all places that wrote about such a patient.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING

from p2pmed.identity.credentials import covers
from p2pmed.identity.sealing import box_id
from p2pmed.ledger.lane import is_anchor_log
from p2pmed.ledger.transaction import LaneKey
from p2pmed.medical.record.shredding import shreds
from p2pmed.mesh.files import FILES
from p2pmed.mesh.membership import MEMBERS
from p2pmed.node.core.scope import EVERYWHERE

if TYPE_CHECKING:
    from p2pmed.node.ports import Operator


async def staying(
    node: Operator, to: str, there: Mapping[LaneKey, int]
) -> tuple[frozenset[LaneKey], frozenset[bytes]]:
    """The logs and attachments that do not go to ``to``, whose logs reach as far as ``there``."""
    members = dict(MEMBERS.scan(node.state()))
    homes = {key: row.place for key, row in members.items()}
    homes |= {box_id(row.box_key): row.place for row in members.values()}
    places, ending = await _concerned(node, to, there, homes)
    places |= {homes.get(node.key, ""), *(each for each in homes.values() if covers(to, each))}

    def goes(lane: LaneKey) -> bool:
        by = members.get(lane.author)
        if lane.author == node.key or lane in ending:
            return True
        return by is not None and (by.place in places or not EVERYWHERE.isdisjoint(by.roles))

    lanes = (lane for lane, _ in node.desk.logs.frontier())
    state, files = node.state(), (name for name, _ in node.attachments.each_held())
    return (
        frozenset(lane for lane in lanes if is_anchor_log(lane) or not goes(lane)),
        frozenset(e for e in files if all(r.place not in places for _, r in FILES.scan(state, e))),
    )


async def _concerned(
    node: Operator, to: str, there: Mapping[LaneKey, int], homes: Mapping[bytes, str]
) -> tuple[set[str], set[LaneKey]]:
    """Places that wrote what ``to`` may read, and logs with an end of access that it lacks."""
    replica, now = node.inner.replica, node.desk.clock.wall_ms()
    places: set[str] = set()
    ending: set[LaneKey] = set()
    for first in range(256):
        await node.desk.give_way()
        state, holds = node.state(), dict[bytes, bool]()
        for each in replica.registry.openings(state, bytes([first]), now):
            place = each.to
            if isinstance(place, bytes):
                place = homes.get(place) or replica.records.facility_of(state, place) or ""
            if place and covers(to, place):
                holds[each.patient] = each.holds or holds.get(each.patient, False)
        for patient, may_read in holds.items():
            await node.desk.find_parts(patient)
            erasures = shreds(node.state(), patient).values()
            is_open = may_read and all(each.records for each in erasures)
            for entry in node.desk.about(patient):
                if is_open and entry.author in homes:
                    places.add(homes[entry.author])
                if entry.kind in replica.registry.ending and entry.seq >= there.get(entry.lane, 0):
                    ending.add(entry.lane)
    return places, ending
