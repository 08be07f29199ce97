"""Places whose last clinic was revoked, and the patients whom they left to this device.

Nothing marks a handover. A clinic takes over a patient if a place that has closed gave it a grant
without an end, when it closed or at any time before.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Collection, Iterable, Iterator
from typing import TYPE_CHECKING, Final

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.errors import Invalid
from p2pmed.functions.function import CLINIC_DEVICE_ROLES
from p2pmed.ledger.state import Readable
from p2pmed.medical.record.consent import Purpose
from p2pmed.medical.record.patients import GRANT_TABLE, REGISTRATION_PURPOSE
from p2pmed.mesh.membership import MEMBER_TABLE, member

if TYPE_CHECKING:
    from p2pmed.medical.access_context import RecordAccess
    from p2pmed.medical.record.access.opener import Opener

LASTING: Final = (REGISTRATION_PURPOSE, Purpose.TREATMENT.value)
"""Purposes of the grants by which a clinic cares for a patient."""


def closed_places(state: Readable) -> frozenset[str]:
    """Places that had a clinic or hospital, and whose devices of these roles are all revoked."""
    rows = [
        row
        for _, row in MEMBER_TABLE.scan(state)
        if not set(CLINIC_DEVICE_ROLES).isdisjoint(row.roles)
    ]
    return frozenset({row.place for row in rows} - {"", *(r.place for r in rows if not r.revoked)})


def is_at(state: Readable, device: bytes, places: Collection[str]) -> bool:
    """Whether a device belongs to one of ``places``."""
    row = member(state, device) if places else None
    return row is not None and row.place in places


def granted_at(state: Readable, places: Collection[str], prefix: bytes = b"") -> Iterator[bytes]:
    """Patients for whom one of ``places`` wrote a grant, and whose pseudonyms begin so."""
    devices = (
        {key for key, row in MEMBER_TABLE.scan(state) if row.place in places} if places else ()
    )
    rows = GRANT_TABLE.scan(state, prefix) if devices else ()
    return iter({(prefix + rest)[:16]: None for rest, row in rows if row.author in devices})


def is_taken_over(state: Readable, opener: Opener, patient: bytes, closed: Collection[str]) -> bool:
    """Whether this device reads a patient for good, by a grant of one of the ``closed`` places."""
    return bool(closed) and any(
        row.purpose in LASTING and not row.until and is_at(state, row.author, closed)
        for row in (grant.row for grant in opener.grants(patient))
    )


async def taken_over(node: RecordAccess, closed: Collection[str]) -> AsyncIterator[bytes]:
    """Every patient whom the ``closed`` places left to this device."""
    for first in range(256 if closed else 0):
        for patient in granted_at(node.state(), closed, bytes([first])):
            if is_taken_over(node.state(), node.opener, patient, closed):
                yield patient
            await yield_to_loop()


def refuse_revoked_addressees(state: Readable, bodies: Iterable[object]) -> None:
    """Raise ``Invalid`` if a transaction is addressed (``to``) to a revoked device.

    Every write goes through this check.
    """
    for to in (getattr(each, "to", None) for each in bodies):
        if isinstance(to, bytes) and len(to) == 32 and (row := member(state, to)) and row.revoked:
            raise Invalid.of("to", "{0} is blocked, and receives nothing", row.name)
