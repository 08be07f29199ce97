"""What the acts of arbitration answer. Money is in the currency's minor unit."""

from __future__ import annotations

from enum import StrEnum

from p2pmed.functions.completeness import PatientsAnswer
from p2pmed.functions.desk import Device
from p2pmed.functions.notes import NotedAnswer
from p2pmed.medical.insurance.arbitration.rules import Side
from p2pmed.values import Moment, Redacted, Value


class Stage(StrEnum):
    """What a dispute waits for."""

    PANEL = "panel"
    """The office must appoint arbiters."""
    ANSWER = "answer"
    """The other party has not answered, and still has time to."""
    VOTES = "votes"
    """The arbiters must vote."""
    DECIDED = "decided"
    """The parties may accept or appeal."""
    APPEALED = "appealed"
    """The office must appoint new arbiters."""
    TO_CLOSE = "to_close"
    """Nobody can appeal any more, and the office must close it."""
    NOT_KNOWN = "not_known"
    """The office has taken a later step, which rests on entries that have not come here yet."""
    CLOSED = "closed"
    WITHDRAWN = "withdrawn"
    UNREADABLE = "unreadable"
    """It was erased, has not fully arrived, or is closed to this reader."""


class Arbiter(Value, kw_only=True):
    """A person who has offered to arbitrate."""

    person: bytes
    name: str
    """The arbiter's name."""
    at: Device
    scopes: tuple[str, ...]
    """For which disputes the person is qualified now."""
    unfit: str = ""
    """Why the person may not decide the dispute that was asked about."""


class Arbiters(Value):
    """All who have offered to arbitrate."""

    arbiters: tuple[Arbiter, ...]


class CopiedRecord(Redacted, kw_only=True):
    """An entry of the patient's record that was handed in."""

    words: str
    """What the entry says."""
    written: Moment | None
    """When it was written."""
    genuine: bool | None
    """Whether it is what the ledger has; ``None`` if that entry is not on this device."""
    current: bool = True
    """``False`` if it was withdrawn or corrected since."""


class Evidence(Redacted, kw_only=True):
    """Something that a party said or did."""

    id: bytes
    by: Side
    """The side that it comes from."""
    step: str
    """``complaint``, ``evidence``, ``appeal``, ``accept`` or ``withdraw``."""
    at: Moment
    """When it was written."""
    arbiters_only: bool = False
    """Whether only the arbiters read it."""
    words: str | None = None
    """``None`` if this reader may not read it."""
    file: str = ""
    """The name of the file that came with it."""
    records: tuple[CopiedRecord, ...] = ()
    paid: int = 0
    """What was paid with it, in minor units."""


class Seat(Redacted, kw_only=True):
    """An arbiter of a panel. How others voted is shown once the panel has decided."""

    name: str
    """The arbiter's name."""
    voted: bool
    """Whether the arbiter has voted."""
    upheld: bool | None = None
    """Whether the vote upholds the complaint."""
    amount: int | None = None
    """What the vote grants, in minor units."""
    reasons: str = ""
    """The arbiter's reasons."""


class Panel(Redacted, kw_only=True):
    """The arbiters who were seated together."""

    seated: Moment
    """When it was seated."""
    appeal: bool
    """Whether it hears an appeal."""
    seats: tuple[Seat, ...]


class Decision(Redacted, kw_only=True):
    """What a majority of the last panel granted."""

    upheld: bool
    """Whether the complaint was upheld."""
    amount: int
    """What the insurer pays for the claim in all, or else what the provider pays the patient."""
    review: bool
    """Whether the panel asks for a review of qualifications."""
    at: Moment
    """When the last vote was cast."""
    appeal_until: Moment | None
    """Until when it can be appealed; ``None`` after an appeal."""


class DisputeLine(Redacted, kw_only=True):
    """A dispute in a list."""

    dispute: bytes
    about: str
    """``claim`` or ``operation``."""
    claimant: Side
    """The side that opened it."""
    respondent: Side
    """The side that it is against."""
    provider: str
    """The facility that it is about."""
    office: Device
    opened: Moment
    """When it was opened."""
    role: str
    """The reader's: a side, ``office`` or ``arbiter``."""
    stage: Stage
    """How far it has come."""
    overdue: bool
    """Whether its deadline has passed."""
    may: tuple[str, ...]
    """The acts that the reader can do now."""
    is_due: bool
    """Whether the dispute waits for this reader."""


class Disputes(PatientsAnswer, Redacted):
    """The disputes in which the reader has a part, those that wait for the reader first."""

    disputes: tuple[DisputeLine, ...]


class Dispute(DisputeLine, NotedAnswer, kw_only=True):
    """A dispute, as far as the reader may read it."""

    claim: bytes | None = None
    currency: str = ""
    before: int | None = None
    """What was paid before the dispute, in minor units."""
    sought: int | None = None
    """What the claimant asks for, in minor units."""
    facts: tuple[str, ...] = ()
    """What this device itself finds in the ledger about the claim or the operation."""
    evidence: tuple[Evidence, ...] = ()
    panels: tuple[Panel, ...] = ()
    decision: Decision | None = None
    consequence: tuple[str, ...] = ()
    """What follows from the decision, a sentence each."""


class SavedFile(NotedAnswer):
    """Where a file was written."""

    file: str
