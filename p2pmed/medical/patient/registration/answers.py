"""What the acts about patients answer: for the requester, and for nobody's log."""

from __future__ import annotations

from typing import TYPE_CHECKING

from p2pmed.functions.answers import Written
from p2pmed.functions.completeness import PatientsAnswer
from p2pmed.medical.patient.closing import StillRead
from p2pmed.medical.patient.search import PersonFound
from p2pmed.values import Redacted

if TYPE_CHECKING:
    from p2pmed.functions.receipts import Receipt

__all__ = [
    "Added",
    "Alike",
    "Amended",
    "Corrected",
    "NewPatient",
    "PatientRow",
    "Patients",
    "Registered",
]


class Registered(Written, kw_only=True):
    """A patient who was registered."""

    patient: bytes
    birth_date: str
    """As it was understood: what was typed may be of another calendar, or an age."""
    recoverable: bool
    """Whether a new device could read this one's patients if this one were lost."""
    alike: tuple[PersonFound, ...]
    """Who was here already and may be the same person."""
    closed: tuple[str, ...] = ()
    """Texts that name a secret, and went into restricted notes instead of the details."""


class NewPatient(tuple[bytes, "Receipt"]):
    """What ``patients.register`` returns. It unpacks as the pseudonym and the receipt."""

    alike: tuple[PersonFound, ...] = ()
    """Who was here already and may be the same person, the likeliest first."""


class Alike(PatientsAnswer, Redacted):
    """Who is here already and may be the person who is to be registered."""

    alike: tuple[PersonFound, ...]


class Corrected(Written, kw_only=True):
    """Who a patient is from now on."""

    patient: bytes
    name: str
    """The patient's name."""
    birth_date: str
    gender: str
    died: str
    closed: tuple[str, ...] = ()
    """Texts that name a secret, and went into restricted notes instead of the details."""


class PatientRow(Redacted, kw_only=True):
    """A patient who is known here."""

    patient: bytes
    readable: bool
    """Whether this device may read who it is; else the rest is empty."""
    name: str
    """The patient's name."""
    birth_date: str
    gender: str
    died: str
    """A date, or ``yes``; empty where nothing says so."""
    catchment: str
    """The place to which the patient belongs."""
    erased: bool = False
    """Whether the record was erased, which is why nobody may read it."""
    stranger: bool = False
    """In a village: whether another place registered the patient, and has not shared her here."""


class Patients(PatientsAnswer, Redacted):
    """Patients, in the order of their pseudonyms."""

    patients: tuple[PatientRow, ...]
    more: bool = False
    """Whether the list goes on after this page."""


class Added(Written, kw_only=True):
    """What was added to a record."""

    category: str | None
    """Under whose keys it is kept; of a Bundle, all of them."""
    records: tuple[bytes, ...]
    """The ids of the new records."""
    referral: bytes
    """With which it was sent back to whoever referred the patient; else empty."""
    still_read: tuple[StillRead, ...] = ()
    """Entries that stay open, and speak for a pregnancy whose end was just closed."""


class Amended(Written, kw_only=True):
    """A new version of a record."""

    rivals: tuple[bytes, ...]
    """Other versions made of the same record: each stands until somebody retracts it."""
    still_read: tuple[StillRead, ...] = ()
    """Entries that stay open, and speak for a pregnancy whose end was just closed."""
