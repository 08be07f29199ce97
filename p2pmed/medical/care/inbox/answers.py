"""What the inbox answers."""

from __future__ import annotations

import re
from enum import StrEnum
from typing import Final

from p2pmed.functions.notes import NotedAnswer
from p2pmed.medical.record.timeline import TimelineMark
from p2pmed.values import Moment, Redacted

__all__ = ["Change", "Headline", "InboxItem", "InboxUrgency", "PatientInbox"]

_LETTERHEAD: Final = frozenset({"date", "kind", "status", "type", "when"})
"""A letter's elements that its line and its day stand for."""
_FILING: Final = frozenset({"at which visit", "kind", "kind of visit", "written down on"})
"""Elements that say only how a record is filed."""
_ORDINARY: Final = frozenset(
    {("now", "active"), *(("status", each) for each in ("completed", "final", "finished"))}
)
"""Statuses that a reader assumes."""
_IN_LINE: Final = frozenset(
    {"what", "result", "parts", "medicine", "quantity", "how to take it"}
    | {"status", "how sure", "summary", "reason"}
)
"""Elements that an item's line usually repeats."""
_TIMES: Final = frozenset({"when", "handed out on"})


class InboxUrgency(StrEnum):
    """How soon an item should be read; the members are in that order."""

    CRITICAL = "critical"
    ABNORMAL = "abnormal"
    TREATMENT = "treatment"
    """It may change what the clinic does: a medicine, an allergy, a letter, a correction."""
    UNCOMPARED = "uncompared"
    """A result that has no flag, and no range that it could be compared with."""
    RESULT = "result"
    OTHER = "other"

    @property
    def rank(self) -> int:
        """0 for the gravest."""
        return list(InboxUrgency).index(self)

    @property
    def level(self) -> str:
        """``first`` for what the day's list marks as *Read first*; else empty."""
        return "first" if self in (InboxUrgency.CRITICAL, InboxUrgency.ABNORMAL) else ""


class Change(StrEnum):
    """What the other facility did."""

    NEW = "new"
    CORRECTED = "corrected"
    WITHDRAWN = "withdrawn"
    CLOSED = "closed"
    """It answered a referral, and this device may not read the answer."""
    WITHHELD = "withheld"
    """It erased or restricted an entry that it had sent with a referral."""


class InboxItem(Redacted, kw_only=True):
    """One thing that another facility wrote, changed or withdrew, in full."""

    id: bytes
    """What ``visits.seen`` takes: the record, or the transaction that withdrew it."""
    record: bytes
    """The record whose words these are."""
    change: Change
    """What the other facility did."""
    gravity: InboxUrgency
    """How grave it is."""
    seen: bool
    """Whether somebody has marked it as seen."""
    type: str
    """The FHIR resource type."""
    place: str
    """The facility that wrote it; of an answer on paper, the hospital's name as it was typed."""
    on_paper: bool
    """Whether it came on paper."""
    written: Moment
    """When it was written."""
    day: str
    """When it happened, as a FHIR date; empty if it does not say."""
    text: str
    """What it says, in one line; of a withdrawal, what was withdrawn."""
    before: str
    """Of a correction, what the earlier version said."""
    reason: str
    """Why it was corrected or withdrawn."""
    marks: tuple[TimelineMark, ...]
    """Warnings about the record."""
    details: tuple[tuple[str, str], ...]
    """Each element's name and value."""
    texts: tuple[tuple[str, str], ...]
    """The title and words of each section, letter and narrative."""
    has_files: bool
    """Whether it has a picture, a curve or a file that is no text."""
    unrecorded_death: str = ""
    """The day, or ``yes``, if it reports a death that the patient's details lack."""
    was_sent: bool = False
    """Whether it is a change to an entry that went along with a referral."""
    letter: str = ""
    """Of a doctor's answer to a referral: its words, which are all that it says."""
    is_after_no: bool = False
    """Whether the patient has ended this clinic's access to the rest of her record."""

    @property
    def time(self) -> str:
        """The time of day at which it happened, such as ``13:17``; empty if it does not say."""
        times = (self._time_in(*each) for each in self.details)
        return next(filter(None, times), "")

    def _time_in(self, name: str, value: str) -> str:
        found = re.fullmatch(rf"(?:from )?{re.escape(self.day)} (\d\d:\d\d)", value)
        return found[1] if found and name in _TIMES else ""

    def _says_more(self, name: str, value: str) -> bool:
        """Whether an element tells what the item's line, day and time do not."""
        if name in _FILING or (name, value) in _ORDINARY:
            return False
        if name in _TIMES:
            return value != self.day and not (self.time and self._time_in(name, value) == self.time)
        is_in_line = re.search(rf"(?<![\w.]){re.escape(value)}(?![\w.])", self.text)
        return not (name in _IN_LINE and is_in_line)

    @property
    def findings(self) -> tuple[tuple[str, str], ...]:
        """The details that a page shows without a click, because the item's summary lacks them."""
        if self.was_sent:  # several stand above the referral's question
            return ()
        if self.change is Change.WITHDRAWN:  # its own status, such as "final", no longer holds
            return tuple(each for each in self.details if each[0] != "status")
        if self.type != "DocumentReference" and not self.on_paper:
            return tuple(each for each in self.details if self._says_more(*each))
        return self._letter_findings()

    def _letter_findings(self) -> tuple[tuple[str, str], ...]:
        shown = (self.text, *(text for _, text in self.texts))
        new = (each for each in self.details if not any(each[1] in text for text in shown))
        return tuple(each for each in new if each[0] not in _LETTERHEAD)


class PatientInbox(NotedAnswer, Redacted, kw_only=True):
    """One patient's items, the gravest first."""

    patient: bytes
    items: tuple[InboxItem, ...]
    of: int
    """How many there are, of which only the first are given."""


class Headline(Redacted, kw_only=True):
    """An unseen item as one line of the day's list."""

    id: bytes
    """What ``visits.seen`` takes."""
    text: str
    """The line."""
    gravity: InboxUrgency
    """How grave it is."""
    is_complete: bool
    """Whether ``text`` says all of it. If not, it is read in the patient's inbox."""
    is_after_no: bool = False
    """Whether the patient has ended this clinic's access to the rest of her record."""
    was_sent: bool = False
    """Whether it is a change to an entry that went along with a referral."""
