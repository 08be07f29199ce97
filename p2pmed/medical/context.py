"""``Records``: what every service that reads and writes patients' records may ask of its node.

A function that declares ``context="records"`` gets these members, its own service, and what its
``needs`` name. Those are typed in the ``context.py`` of its folder, which ``make reference``
writes. ``Node`` has all members and documents them.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

from p2pmed.medical.access_context import RecordAccess

if TYPE_CHECKING:
    from p2pmed.medical.patient.consent.service import Consent
    from p2pmed.medical.patient.registration.service import Registration


class Records(RecordAccess, Protocol):
    """What a service that reads and writes patients' records may use of its node."""

    consent: Consent
    patients: Registration
