"""What the acts of referrals answer."""

from __future__ import annotations

from collections.abc import Mapping
from typing import ClassVar

from p2pmed.functions.answers import Written
from p2pmed.functions.completeness import PatientsAnswer
from p2pmed.functions.desk import Device
from p2pmed.functions.notes import NotedAnswer
from p2pmed.medical.care.inbox import InboxItem
from p2pmed.medical.care.referrals.chart_part import ChartPart
from p2pmed.medical.care.referrals.delivery import ReferralDelivery
from p2pmed.medical.care.referrals.exams import Warned
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.referrals import Urgency
from p2pmed.values import Moment, Redacted, Value, field

__all__ = [
    "AgreedWindows",
    "AllReferrals",
    "ChangedWindows",
    "ReferralCase",
    "ReferralOverview",
    "Sent",
    "Skimmed",
]


class Sent(Written, Redacted, kw_only=True):
    """A referral that was written, and what its sender should know."""

    named: ClassVar[str] = "referral"
    warnings: tuple[Warned, ...]
    """Examinations asked for whose result exists: ``exam.duplicate``."""
    says_who: bool = True
    """Whether the receiver can read who the patient is."""
    died: str = ""
    """When the patient died, as far as this device may read it: a date, or ``yes``."""
    until: Moment | None = None
    """When the receiver's access ends, if before the referral is closed."""
    left_out: tuple[str, ...] = ()
    """The names of the restricted entries that stay behind: current allergies, medicines and
    illnesses, and entries of a named visit."""
    has_unread: bool = False
    """Whether part of the record is closed to the sender or has not arrived, and so stays."""
    did_not_fit: int = 0
    """For how many entries the letter had no room."""
    undeliverable: str = ""
    """What to do, if the county refuses this patient: until then the receiver gets nothing."""
    is_after_withdrawal: bool = False
    """Whether the patient had ended the receiver's access, which this referral opens again."""


class ReferralOverview(Redacted, kw_only=True):
    """A summary of one referral: its patient, sender, receiver, urgency and status.

    The patient is included where this device may read her record.
    """

    referral: bytes
    patient: bytes
    by: Device = field(name="from")
    to: str
    """The receiving facility."""
    urgency: Urgency
    """How urgent it is."""
    accepted: bool
    """Whether the receiver has accepted it."""
    closed: bool
    """Whether it was closed."""
    results: int
    """How many entries came back, corrections included."""
    name: str
    """The patient's name."""
    birth_date: str
    gender: str
    died: str
    delivery: ReferralDelivery = ReferralDelivery.UNCONFIRMED
    """Whether the receiver has it."""
    closed_as: str = ""
    """The reason of its closing, such as ``cancelled`` or ``declined``, unless that is ``done``."""


class AllReferrals(PatientsAnswer, Redacted):
    """Referrals known here, open and urgent ones first."""

    referrals: tuple[ReferralOverview, ...]


class Skimmed(Redacted, kw_only=True):
    """The same records as a doctor skims them: of each the day, and what it says."""

    records: tuple[str, ...]
    """The records that came along."""
    returned: tuple[str, ...]
    """The results that came back."""


class ReferralCase(ReferralOverview, NotedAnswer, kw_only=True):
    """A referral with its letter, what came along, and what came back, as FHIR in JSON."""

    refusal: str
    """Why the letter is closed here."""
    reason: str | None
    """Why the patient is referred; ``None`` if the letter does not open here."""
    text: str | None
    """The letter's text as signed, but for lines that quote an entry which is now withheld."""
    categories: tuple[Category, ...]
    """The categories of the record that it shares."""
    orders: tuple[str, ...]
    """What is ordered."""
    records: tuple[str, ...]
    """The records that came along and still stand, each in its newest version."""
    returned: tuple[str, ...]
    """The results that came back."""
    described: Skimmed
    answer: tuple[InboxItem, ...] = ()
    """The inbox's items that answer it, in full; unlike ``returned``, withdrawn ones too."""
    changes: tuple[InboxItem, ...] = ()
    """The entries that have followed the letter, and those corrected, withdrawn or withheld."""
    follows: tuple[ChartPart, ...] = ()
    """The lists of her chart whose new entries the sender passes on now."""
    left_behind: tuple[str, ...] = ()
    """At the sender: the allergies, medicines and illnesses since the letter that have not gone."""
    others_behind: int = 0
    """At the sender: how many results, notes and files are newer than the letter, and stay here."""


class AgreedWindows(Value, kw_only=True):
    """For how many days a result makes another examination superfluous."""

    days: Mapping[str, int]
    """By LOINC code."""
    others: int
    """For every other code."""


class ChangedWindows(Written, kw_only=True):
    """The same, published for this device's place."""

    days: Mapping[str, int]
    """For how many days a result counts as recent, by LOINC code."""
    others: int
    """The window in days for all other tests."""
