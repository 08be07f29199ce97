"""Work out which of its clinic's patients and keys have yet to reach this device."""

from __future__ import annotations

from typing import TYPE_CHECKING

from p2pmed.functions.incomplete import Incomplete
from p2pmed.functions.typed_lookups import own_place
from p2pmed.gossip.progress import NOTICED_ENTRIES
from p2pmed.medical.oversight.facility.applicants import is_waiting
from p2pmed.medical.oversight.facility.changes import count_erased_here
from p2pmed.medical.oversight.facility.newcomer import open_admission
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.mesh.membership import MEMBER_TABLE
from p2pmed.mesh.successors import succession_refs

if TYPE_CHECKING:
    from p2pmed.medical.oversight.facility.context import FacilitiesContext


async def awaited(node: FacilitiesContext) -> list[Incomplete]:
    """Find what this device waits for before it has all its clinic's patients."""
    lacks_records = _lacks_records(node)
    await node.catch_up()
    lacks_keys = _is_outside(node) or await count_to_come(node) > 0
    return _reasons(lacks_records=lacks_records, lacks_keys=lacks_keys)


def awaited_now(node: FacilitiesContext) -> list[Incomplete]:
    """As ``awaited``, without yielding to other tasks."""
    lacks_keys = _is_outside(node) or (
        _shares_patients(node) and (node.consent.own_place.awaits_any() or count_erased_here(node))
    )
    return _reasons(lacks_records=_lacks_records(node), lacks_keys=bool(lacks_keys))


def _reasons(*, lacks_records: bool, lacks_keys: bool) -> list[Incomplete]:
    lacking = {Incomplete.RECORDS_AWAITED: lacks_records, Incomplete.KEYS_AWAITED: lacks_keys}
    return [reason for reason, is_lacking in lacking.items() if is_lacking]


def _lacks_records(node: FacilitiesContext) -> bool:
    is_catching_up = node.desk.entries_to_come >= NOTICED_ENTRIES
    return node.desk.asking.awaits_records or is_catching_up or are_colleagues_ahead(node)


def _is_outside(node: FacilitiesContext) -> bool:
    return is_waiting(node.desk, node.desk.key) or open_admission(node.desk) is not None


def _shares_patients(node: FacilitiesContext) -> bool:
    return bool(own_place(node.desk)) and node.consent.facility.is_pooled()


def are_colleagues_ahead(node: FacilitiesContext) -> bool:
    """Whether a peer holds entries by this clinic's other devices that have not arrived here."""
    clinic = clinic_of(node.desk)
    return any(author in clinic for author in node.desk.authors_to_come())


def is_sole_successor(node: FacilitiesContext) -> bool:
    """Whether this device replaces its clinic's only laptop, and has that one's records."""
    desk, state = node.desk, node.state()
    if not succession_refs(state, node.key) or desk.asking.awaits_records or desk.entries_to_come:
        return False
    place = own_place(desk)
    working = (
        key for key, row in MEMBER_TABLE.scan(state) if row.place == place and not row.revoked
    )
    return all(key == node.key for key in working)


async def count_to_come(node: FacilitiesContext) -> int:
    """Count the colleagues' patients whose keys have not reached this device."""
    if not _shares_patients(node):
        return 0
    return await node.consent.own_place.count_awaited() + count_erased_here(node)
