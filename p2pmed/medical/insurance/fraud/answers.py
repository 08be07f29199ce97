"""What the search for fraud answers. Money is in the currency's minor unit."""

from __future__ import annotations

from p2pmed.functions.completeness import PatientsAnswer, reasons_from
from p2pmed.functions.desk import Device
from p2pmed.functions.incomplete import Incomplete
from p2pmed.medical.insurance.fraud.signs import Rule
from p2pmed.values import Moment, Redacted, Value


class Finding(Redacted, kw_only=True):
    """A sign of fraud or waste. It is advice, and proves nothing."""

    sign: bytes
    rule: Rule
    """The rule that found it."""
    place: str
    day: str
    score: int
    """It orders the list, and is no probability."""
    amount: int
    """The money concerned, in minor units."""
    currency: str
    why: str
    """What was found, for people."""
    excuse: str
    """An innocent explanation that the facts show."""
    claims: tuple[bytes, ...]
    """The last twenty; none for a place's pattern."""
    member: bytes | None
    """The insurer's pseudonym, if all claims are one member's."""
    confirmed: bool | None = None
    """What a person found; ``None`` until somebody has looked."""
    review: str = ""
    """What the reviewer wrote with ``fraud review --words``."""
    is_reversed: bool = False
    """Whether it rests on a reversed claim. It is then in the totals only once it is confirmed."""


class PlaceTotal(Value, kw_only=True):
    """How many signs of one rule a place has."""

    place: str
    rule: str
    """The rule that found them."""
    currency: str
    open: int
    """Unreviewed signs without an innocent explanation."""
    explained: int
    """Unreviewed signs for which the facts show an innocent explanation."""
    confirmed: int
    """Signs that were confirmed."""
    cleared: int
    """Signs that were cleared."""
    amount: int
    """The money concerned by open and confirmed signs, in minor units."""


class Summary(PatientsAnswer, Redacted, kw_only=True):
    """A search, without any claim or member."""

    by: Device
    at: Moment
    """When the search was made."""
    since: str
    """The first day searched."""
    until: str
    """The last day searched."""
    claims: int
    """How many claims were searched."""
    totals: tuple[PlaceTotal, ...]
    unchecked: dict[str, int]
    """For how many claims a rule lacked what it needs; under ``all``, those that did not open."""

    def _implied_reasons(self) -> tuple[Incomplete, ...]:
        return (*super()._implied_reasons(), *reasons_from(closed=self.unchecked.get("all", 0)))


class Findings(Summary, kw_only=True):
    """A search with its signs: open ones first, the highest score and amount first."""

    signs: tuple[Finding, ...]
    more: int = 0
    """How many further signs fit."""


class Summaries(Redacted):
    """The newest report of each insurer."""

    reports: tuple[Summary, ...]
