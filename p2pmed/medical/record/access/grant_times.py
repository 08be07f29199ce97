"""The moments at which this device's access to a patient changes by the clock alone."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

from p2pmed.medical.record.access.ended_access import current_decline
from p2pmed.medical.record.consent import active_grants
from p2pmed.medical.record.delegation import delegation_row

if TYPE_CHECKING:
    from p2pmed.medical.access_context import RecordAccess


def grant_times(node: RecordAccess, patient: bytes) -> Iterator[int]:
    """When this device's grants, and the delegations under which they were given, begin and end."""
    state, mine = node.state(), node.opener.secrets()
    for _, grant in no.later if (no := current_decline(node.desk, patient)) else ():
        yield grant.row.until  # it may be a linked registration's
    for grant in active_grants(state, patient, inherited=node.opener.inherited):
        if grant.row.grantee in mine:
            yield from (grant.row.since, grant.row.until)
            under = grant.row.under
            while under and (row := delegation_row(state, patient, under)):
                yield from (row.since, row.until)
                under = row.under
