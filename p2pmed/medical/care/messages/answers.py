"""What ``node.messages`` answers."""

from __future__ import annotations

from enum import StrEnum

from p2pmed.functions.completeness import PatientsAnswer
from p2pmed.functions.notes import NotedAnswer
from p2pmed.medical.care.messages.texts import Occasion, Tongue
from p2pmed.values import Moment, Redacted, Value

__all__ = [
    "Exchanged",
    "MessageConsent",
    "ModemStatus",
    "Occasion",
    "Reminder",
    "Reminders",
    "Sender",
    "Tongue",
    "Unsorted",
    "UnsortedMessage",
    "WhyCall",
]


class WhyCall(StrEnum):
    """Why a reminder is on the list."""

    NO_MODEM = "no-modem"
    NO_CONSENT = "no-consent"
    WRONG_NUMBER = "wrong-number"
    FAILED = "failed"
    MUST_SPEAK = "must-speak"
    """A message is not enough."""
    WILL_BE_SENT = "will-be-sent"
    """Nobody needs to call."""
    TOO_LATE = "too-late"
    """The hours for sending are over, and begin again only on the day itself."""


class Reminder(Redacted, kw_only=True):
    """Somebody who is to be told something."""

    patient: bytes
    name: str
    """The patient's name."""
    phone: str
    occasion: Occasion
    """What the reminder is about."""
    day: str
    """Of the visit or appointment; else empty."""
    why: WhyCall
    """Why somebody must call."""
    lot: str = ""
    """The recalled lot of loose goods; else empty."""
    product: str = ""
    """What she got of that lot; empty if it is restricted, or the user reads no records."""
    pack_lot: str = ""
    """The recalled lot of a pack that this facility gave; else empty."""


class Reminders(PatientsAnswer, Redacted, kw_only=True):
    """Everybody who has not been told yet, the most urgent first."""

    people: tuple[Reminder, ...]
    unread: int
    """Patients whose records are still being read, and who may be missing."""


class ModemStatus(Value, kw_only=True):
    """How messages fare at this device."""

    folder: str
    """Empty without a modem."""
    hours: tuple[int, int]
    """From and until which hour messages are sent."""
    unusable: str
    """A folder of the daemon's that is missing or closed to us."""
    queued: int
    """How many messages wait to be sent."""
    failed: int
    """In the last three days."""
    unsorted: int
    """Messages that came, and are in no record."""
    no_headers: bool = False
    """Whether the daemon saved the last message in a format that hides missing parts."""
    urgent: int = 0
    """Of those, how many may be urgent; 0 while the node is locked."""
    is_elsewhere: bool = False
    """Whether a connected computer of this clinic has a modem, and sends the reminders."""


class Exchanged(NotedAnswer, kw_only=True):
    """What one round did."""

    filed: int
    """How many incoming messages were filed."""
    handed_over: int
    """How many messages were handed to the modem."""
    modem: ModemStatus


class MessageConsent(NotedAnswer, Redacted, kw_only=True):
    """Whether a patient gets messages from this place."""

    number: str
    """Empty if not."""
    language: Tongue
    lapsed: bool = False
    """The patient agreed, but the number has changed or was found to be wrong."""


class Sender(Redacted, kw_only=True):
    """A patient who has the number from which a message came."""

    patient: bytes
    name: str
    """The patient's name."""
    birth_date: str


class UnsortedMessage(Redacted, kw_only=True):
    """A message of which a person must say whose it is."""

    message: bytes
    sender: str
    """The number from which it came."""
    came: Moment
    """When it was sent, if the network has said so."""
    text: str
    """What it says."""
    patients: tuple[Sender, ...]
    urgent: bool = False
    """Whether a word or a number in it may mean danger."""
    doubted: bool = False
    """Whether the number was called wrong, or may not have been the patient's when it was sent."""
    may_be_half: bool = False
    """Whether it is a reading that came without the headers that would show a lost first part."""


class Unsorted(PatientsAnswer, Redacted):
    """All such messages: those that may be urgent first, then the oldest."""

    messages: tuple[UnsortedMessage, ...]
