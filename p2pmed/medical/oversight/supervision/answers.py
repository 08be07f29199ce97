"""What the supervisor's desk answers: staff and devices, never a patient."""

from __future__ import annotations

from p2pmed.functions.as_of import AS_OF_OWN_VIEW, AsOf
from p2pmed.functions.desk import Device
from p2pmed.medical.oversight.qualifications import KnownQualification
from p2pmed.values import Moment, Value

__all__ = ["Audited", "LateVisits", "Reader", "Seal", "Unqualified", "Unreviewed"]


class Reader(Value, kw_only=True):
    """What one person read at one device, for one purpose."""

    by: Device
    person: str
    """The name, else the first digits of the key; empty if nobody was signed in."""
    purpose: str
    readings: int
    """How many readings there were."""
    records: int
    """In the readings that tell their number."""
    unnamed: int
    """Readings of which only the patients can tell whose records were opened, and how many."""


class Unreviewed(Value, kw_only=True):
    """An emergency access that nobody has reviewed."""

    opening: bytes
    by: Device
    opened: Moment
    """When the record was opened."""
    overdue: bool
    """Whether the review is late."""
    refused: bool = False
    """The ledger does not count it, although the device may have opened the record."""


class Unqualified(Value, kw_only=True):
    """Acts that were recorded although their author was not qualified for them."""

    person: str
    """Who recorded them."""
    scope: str
    """The qualification that was missing."""
    acts: int
    """How many there were."""


class LateVisits(Value, kw_only=True):
    """Visits written down over two days later, by a place's signed report."""

    place: str
    visits: int | None
    """``None`` without a report that counts them."""


class Seal(Value, kw_only=True):
    """A seal, held against the logs on this device."""

    id: bytes
    place: str
    by: Device
    at: Moment
    """When it was written."""
    entries: int
    """All that it covers, since the logs began."""
    differs: tuple[Device, ...]
    """Their logs are not the sealed ones, or have forked."""
    lacking: tuple[Device, ...]
    """Their logs have not come this far here, so they were not checked."""
    late: tuple[Device, ...]
    late_entries: int
    """Dated in the sealed time, and not in the seal."""


class Audited(Value, kw_only=True):
    """A month at the places under this device's."""

    place: str
    period: str
    first: str
    """The month's first day."""
    last: str
    """Its last day."""
    is_over: bool
    all_readers: bool
    """False at a facility, where a device lists only its own readings."""
    readers: tuple[Reader, ...]
    unreviewed: tuple[Unreviewed, ...]
    """Of any month; and the refused ones of this month."""
    lapsed: tuple[KnownQualification, ...]
    """Expired, suspended or revoked now, and not replaced."""
    unqualified: tuple[Unqualified, ...]
    late_visits: tuple[LateVisits, ...]
    seals: tuple[Seal, ...]
    """The newest first."""
    as_of: AsOf = AS_OF_OWN_VIEW
    """Names the computers' losses and restores since the month began."""
    has_entries: bool = True
    """False if every log began after the month, so that there is nothing to seal."""
